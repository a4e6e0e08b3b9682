//! Candidate policies, their progress towards the activation requirements, and the forms to approve, run and activate
//! them.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::PAGE_PATH;
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, MAX_REASON_BYTES, READ_AFTER_WRITE, reason_form};
use crate::formatting::{format_duration, hex, person_name};
use crate::frame::{Frame, request_id_field};
use crate::input_format::{format_decimal_field, parse_decimal, ppm_as_percent};
use crate::language::say;

/// Returns a policy's share of second readings, and whether it scans every container. An empty digest selects the
/// active policy.
async fn settings(api: &ApiClient, digest: &[u8]) -> Result<(u32, bool), Status> {
    let request = pb::GetPolicyRequest {
        sha256: digest.to_vec().into(),
        consistency: READ_AFTER_WRITE,
    };
    let policy = api.policies().get_policy(request).await?.into_inner().policy;
    let policy = policy.unwrap_or_default();
    Ok((
        policy.image_review.map_or(0, |review| review.second_read_ppm),
        policy.selection.is_none(),
    ))
}

/// Returns, for each candidate, a warning if its settings differ from the active policy's. A candidate keeps the
/// settings from the time of its training, so activating it would undo a later change.
pub(super) async fn setting_warnings(
    api: &ApiClient,
    frame: &Frame,
    state: &pb::GetRolloutResponse,
) -> Result<Vec<Option<String>>, Status> {
    if state.candidates.is_empty() || state.active_name.is_empty() || !frame.may_call("PolicyService/GetPolicy") {
        return Ok(vec![None; state.candidates.len()]);
    }
    let (current, scans_all) = settings(api, &[]).await?;
    let mut warnings = Vec::new();
    for candidate in &state.candidates {
        let (new, will_scan_all) = settings(api, &candidate.policy_sha256).await?;
        let share = (new != current).then(|| {
            say!(
                "rollout-changes-share",
                current = ppm_as_percent(current),
                new = ppm_as_percent(new)
            )
        });
        let scope = (will_scan_all != scans_all).then(|| match will_scan_all {
            true => say!("rollout-scans-all"),
            false => say!("rollout-scans-listed"),
        });
        warnings.push(
            scope
                .into_iter()
                .chain(share)
                .reduce(|scope, share| format!("{scope} {share}")),
        );
    }
    Ok(warnings)
}

pub(super) fn render(
    frame: &Frame,
    state: &pb::GetRolloutResponse,
    warnings: &[Option<String>],
    draft: &FormDraft,
) -> Markup {
    let required = state.requirements.unwrap_or_default();
    html! {
        @for (candidate, warning) in state.candidates.iter().zip(warnings) { (panel(frame, state, candidate, warning.as_deref(), draft)) }
        details.more {
            summary { (say!("rollout-how-title")) }
            @if required == pb::RolloutRequirements::default() { p { (say!("rollout-no-checkpoints")) } }
            dl.kv.s {
                dt { (say!("rollout-how-propose")) } dd { code { "portcullis policy propose" } }
                dt { (say!("rollout-checkpoints")) } dd { code { "portcullis policy require" } }
            }
        }
    }
}

/// A requirement for activating a policy.
#[derive(Debug)]
struct Requirement {
    text: String,
    required: bool,
    met: bool,
}

fn evaluate_requirements(required: &pb::RolloutRequirements, candidate: &pb::PolicyCandidate) -> [Requirement; 5] {
    let (time, count) = (candidate.shadow_ms, candidate.shadow_containers);
    let approvers: Vec<_> = candidate
        .approvals
        .iter()
        .map(|approval| person_name(&approval.principal))
        .collect();
    [
        Requirement {
            text: match &candidate.evaluation {
                Some(result) => say!(
                    "rollout-evaluated",
                    held = result.held,
                    // The number of compliant containers that the candidate was tested on.
                    honest = result.honest,
                    detected = result.detected,
                    threats = result.threats
                ),
                None => say!("rollout-not-evaluated"),
            },
            required: required.evaluation,
            met: candidate.evaluation.is_some(),
        },
        Requirement {
            text: match required.shadow_ms {
                0 => say!("rollout-shadow-time", time = format_duration(time)),
                minimum => say!(
                    "rollout-shadow-time-of",
                    time = format_duration(time),
                    wanted = format_duration(minimum)
                ),
            },
            required: required.shadow_ms > 0,
            met: time >= required.shadow_ms.max(1),
        },
        Requirement {
            text: match required.shadow_containers {
                0 => say!("rollout-shadow-count", count = count),
                minimum => say!("rollout-shadow-count-of", count = count, wanted = minimum),
            },
            required: required.shadow_containers > 0,
            met: count >= required.shadow_containers.max(1),
        },
        Requirement {
            text: match approvers.is_empty() {
                true => say!("rollout-not-approved"),
                false => say!("rollout-approved-by", who = approvers.join(", ")),
            },
            required: required.second_approver,
            met: !approvers.is_empty(),
        },
        Requirement {
            text: match candidate.fairness {
                Some(result) => say!(
                    "rollout-fairness",
                    count = result.containers,
                    disparities = result.disparities
                ),
                None => say!("rollout-no-fairness"),
            },
            required: required.fairness_containers > 0,
            met: (candidate.fairness)
                .is_some_and(|result| result.disparities == 0 && result.containers >= required.fairness_containers),
        },
    ]
}

fn panel(
    frame: &Frame,
    state: &pb::GetRolloutResponse,
    candidate: &pb::PolicyCandidate,
    warning: Option<&str>,
    draft: &FormDraft,
) -> Markup {
    let digest = hex(&candidate.policy_sha256);
    let running = state
        .rollout
        .as_ref()
        .filter(|run| run.state() == pb::RolloutState::Running);
    let may_start = frame.may_call("RolloutService/StartRollout")
        && running.is_none_or(|run| run.policy_sha256 == candidate.policy_sha256);
    // An office with one lane is offered a canary only after it has started one on the command line.
    let uses_canaries = frame.has_several_lanes() || state.rollout.as_ref().is_some_and(|run| run.canary.is_some());
    let hidden_fields = |action: &str| [("do", action.to_owned()), ("policy", digest.clone())];
    let submitted = Some(draft).filter(|draft| draft.get("do") == "canary" && draft.get("policy") == digest);
    html! {
        section.panel.candidate id=(format!("policy-{digest}")) {
            h2.free { (say!("rollout-candidate", name = &candidate.policy_name)) " " code.m { (digest[..digest.len().min(12)]) } }
            @if let Some(warning) = warning { p.soon { (warning) } }
            ul.checkpoints aria-label=(say!("rollout-checkpoints")) {
                @for requirement in evaluate_requirements(&state.requirements.unwrap_or_default(), candidate) {
                    li {
                        @match (requirement.required, requirement.met) {
                            (true, true) => b.tag { (say!("rollout-met")) },
                            (true, false) => b.tag.warn { (say!("rollout-unmet")) },
                            (false, _) => span.tag.m { (say!("rollout-optional")) },
                        }
                        span { (requirement.text) }
                    }
                }
            }
            @if frame.may_call("RolloutService/ApprovePolicy") {
                details.more { summary { (say!("rollout-approve")) } (reason_form(frame, PAGE_PATH, &hidden_fields("approve"), &say!("rollout-approve-now"))) }
            }
            @if may_start && running.is_none_or(|run| run.canary.is_some()) {
                details.more { summary { (say!("rollout-run-shadow")) } (reason_form(frame, PAGE_PATH, &hidden_fields("shadow"), &say!("rollout-start-shadow"))) }
            }
            @if may_start && uses_canaries && candidate.unmet.is_empty() {
                details.more open[submitted.is_some()] {
                    summary { (say!("rollout-run-canary")) }
                    (canary_form(frame, &hidden_fields("canary"), submitted.unwrap_or(&default_canary_draft(candidate))))
                }
            }
            @if frame.may_call("PolicyService/ActivatePolicy") && candidate.unmet.is_empty() {
                details.more { summary { (say!("rollout-activate")) } (reason_form(frame, PAGE_PATH, &hidden_fields("activate"), &say!("rollout-activate-now"))) }
            }
        }
    }
}

/// Prefills the range of hold rates outside which the canary is rolled back, using the interval from the candidate's
/// evaluation.
fn default_canary_draft(candidate: &pb::PolicyCandidate) -> FormDraft {
    let band = candidate.evaluation.as_ref().and_then(|evaluation| evaluation.interval);
    let fields = band
        .iter()
        .flat_map(|band| [("low", band.low_ppm), ("high", band.high_ppm)]);
    FormDraft::new(
        fields
            .map(|(name, ppm)| (name.to_owned(), format_decimal_field(ppm.into(), 4)))
            .collect(),
    )
}

fn canary_form(frame: &Frame, hidden: &[(&str, String)], draft: &FormDraft) -> Markup {
    html! {
        form.stacked method="post" action=(PAGE_PATH) {
            (request_id_field())
            @for (name, value) in hidden { input type="hidden" name=(name) value=(value); }
            div.halves {
                (draft.number_input("share", &say!("rollout-share"), "0.0001"))
                (draft.text_input("lanes", &say!("rollout-lanes"), 200, false))
                (draft.number_input("low", &say!("rollout-low"), "0.0001"))
                (draft.number_input("high", &say!("rollout-high"), "0.0001"))
            }
            (draft.text_input("reason", &say!("input-reason-for-the-log"), MAX_REASON_BYTES, true))
            (frame.name_field())
            p.s.m { (say!("rollout-canary-means")) }
            div { button { (say!("rollout-start-canary")) } }
        }
    }
}

pub(super) fn parse_canary(draft: &FormDraft) -> Result<pb::Canary, FormError> {
    let ppm = |name: &str, label: String| {
        let ppm = parse_decimal(draft.get(name), 4).and_then(|ppm| u32::try_from(ppm).ok());
        ppm.filter(|ppm| *ppm <= 1_000_000)
            .ok_or_else(|| FormError::Input(say!("rollout-no-percentage", field = label)))
    };
    let lanes = draft.get("lanes").split([',', ' ']).filter(|lane| !lane.is_empty());
    let lanes: Result<_, _> = lanes.map(str::parse).collect();
    Ok(pb::Canary {
        share_ppm: ppm("share", say!("rollout-share"))?,
        lanes: lanes.map_err(|_| FormError::Input(say!("rollout-no-lanes")))?,
        band: Some(pb::HoldRateBand {
            low_ppm: ppm("low", say!("rollout-low"))?,
            high_ppm: ppm("high", say!("rollout-high"))?,
        }),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controls::draft;

    #[test]
    fn parses_canary_percentages_and_lanes() {
        let fields = [("share", "12.5"), ("lanes", "2, 3"), ("low", "0"), ("high", "15")];
        let parsed = parse_canary(&draft(&fields)).ok().unwrap();
        assert_eq!(
            (parsed.share_ppm, parsed.lanes, parsed.band.unwrap().high_ppm),
            (125_000, vec![2, 3], 150_000)
        );
        for change in [("share", "101"), ("share", ""), ("lanes", "two")] {
            assert!(
                parse_canary(&draft(&[&[change], &fields[..]].concat())).is_err(),
                "{change:?}"
            );
        }
    }

    #[test]
    fn one_lane_is_offered_a_canary_only_after_it_has_run_one() {
        let frame = Frame::for_test("person/ada", &["RolloutService/StartRollout"]);
        for (canary, is_offered) in [(None, false), (Some(pb::Canary::default()), true)] {
            let state = pb::GetRolloutResponse {
                rollout: Some(pb::Rollout {
                    canary,
                    ..Default::default()
                }),
                ..Default::default()
            };
            let rendered = panel(&frame, &state, &pb::PolicyCandidate::default(), None, &draft(&[])).into_string();
            assert_eq!(rendered.contains("Start canary"), is_offered, "{rendered}");
        }
    }

    #[test]
    fn requirement_is_met_at_its_minimum() {
        let required = pb::RolloutRequirements {
            shadow_ms: 1000,
            shadow_containers: 50,
            ..Default::default()
        };
        let candidate = pb::PolicyCandidate {
            shadow_ms: 1000,
            shadow_containers: 49,
            ..Default::default()
        };
        let states =
            evaluate_requirements(&required, &candidate).map(|requirement| (requirement.required, requirement.met));
        assert_eq!(
            states,
            [
                (false, false),
                (true, true),
                (true, false),
                (false, false),
                (false, false)
            ]
        );
    }
}
