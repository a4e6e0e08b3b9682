//! The current or latest shadow or canary run, compared with the active policy.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use super::PAGE_PATH;
use crate::controls::{case_link, reason_form};
use crate::formatting::{format_number, format_one_decimal, hex, person_name, tier_badge, time};
use crate::frame::Frame;
use crate::input_format::{ppm_as_percent, short_date};
use crate::language::say;
use crate::verdict::reason_sentence;

const TIERS: [pb::Tier; 3] = [pb::Tier::Release, pb::Tier::Review, pb::Tier::Exam];

/// Describes which policy currently decides containers.
pub(super) fn summary(state: &pb::GetRolloutResponse) -> String {
    let active = &state.active_name;
    let Some(run) = &state.rollout else {
        return say!("rollout-none", active = active);
    };
    let name = &run.policy_name;
    match (run.state(), &run.canary) {
        (pb::RolloutState::Running, None) => say!("rollout-shadow-runs", name = name, active = active),
        (pb::RolloutState::Running, Some(canary)) => {
            let share = ppm_as_percent(canary.share_ppm);
            let lanes: Vec<_> = canary.lanes.iter().map(u32::to_string).collect();
            match lanes.is_empty() {
                true => say!("rollout-canary-runs", name = name, share = share, active = active),
                false => say!(
                    "rollout-canary-runs-on",
                    name = name,
                    share = share,
                    lanes = lanes.join(", "),
                    active = active
                ),
            }
        }
        (pb::RolloutState::RolledBackHigh, _) => say!("rollout-rolled-back-high", name = name, active = active),
        (pb::RolloutState::RolledBackLow, _) => say!("rollout-rolled-back-low", name = name, active = active),
        (pb::RolloutState::Activated, _) => say!("rollout-activated", name = name, active = active),
        _ => say!("rollout-ended", name = name, active = active),
    }
}

fn rate(part: u64, total: u64) -> String {
    match total {
        0 => "–".to_owned(),
        _ => format!("{} %", format_one_decimal(part as f64 * 100.0 / total as f64)),
    }
}

/// Renders a run. `active` names the policy that is active now. A finished run may have been compared with a different
/// policy, so the name is used only while the run is in progress.
pub(super) fn show(frame: &Frame, active: &str, run: &pb::Rollout) -> Markup {
    let running = run.state() == pb::RolloutState::Running;
    let baseline = if running {
        active.to_owned()
    } else {
        say!("rollout-active-then")
    };
    let render_change = |change: &pb::PolicyActivation| {
        html! { (short_date(change.at_ms)) ", " (person_name(&change.principal)) @if !change.reason.is_empty() { ": " (change.reason) } }
    };
    let totals = [
        (say!("rollout-compared"), format_number(run.containers)),
        (
            say!("rollout-held-by", name = &baseline),
            rate(run.active_held, run.containers),
        ),
        (
            say!("rollout-held-by", name = &run.policy_name),
            rate(run.candidate_held, run.containers),
        ),
        (say!("rollout-disagreements"), format_number(run.disagreed)),
    ];
    html! {
        section.rule #run {
            header { h2 { @if run.canary.is_some() { (say!("rollout-canary-run")) } @else { (say!("rollout-shadow-run")) } } }
            dl.totals { @for (label, value) in &totals { div { dt { (label) } dd { (value) } } } }
            // Counts the containers that the active policy holds as nuclear threats, but the candidate treats more
            // leniently.
            @if run.nuclear > 0 { p.problem { (say!("rollout-nuclear", count = run.nuclear)) } }
            dl.kv.gap {
                @if let Some(started) = &run.started {
                    dt { (say!("rollout-started")) } dd { (render_change(started)) }
                }
                @if let Some(ended) = &run.ended { dt { (say!("rollout-end")) } dd { (render_change(ended)) } }
                @if let Some(band) = run.canary.as_ref().and_then(|canary| canary.band) {
                    dt { (say!("rollout-rollback")) }
                    dd { (say!("rollout-band", low = ppm_as_percent(band.low_ppm), high = ppm_as_percent(band.high_ppm))) }
                }
                @if run.skipped > 0 { dt { (say!("rollout-skipped")) } dd { (format_number(run.skipped)) } }
            }
            (matrix(&baseline, run))
            @if running && frame.may_call("RolloutService/StopRollout") {
                details.more {
                    summary { (say!("rollout-stop")) }
                    (reason_form(frame, PAGE_PATH, &[("do", "stop".to_owned()), ("policy", hex(&run.policy_sha256))], &say!("rollout-stop-now")))
                }
            }
        }
        (disagreements(frame.now(), &baseline, run))
    }
}

/// Renders the container counts by baseline tier and candidate tier.
fn matrix(baseline: &str, run: &pb::Rollout) -> Markup {
    let count = |active: pb::Tier, candidate: pb::Tier| {
        let pair = run
            .counts
            .iter()
            .find(|entry| (entry.active(), entry.candidate()) == (active, candidate));
        pair.map_or(0, |entry| entry.containers)
    };
    html! {
        table.gap.figures.matrix {
            caption { (say!("rollout-matrix", active = baseline, name = &run.policy_name)) }
            thead { tr { td {} @for candidate in TIERS { th.r scope="col" { (tier_badge(candidate)) } } } }
            tbody {
                @for active in TIERS {
                    tr {
                        th scope="row" { (tier_badge(active)) }
                        @for candidate in TIERS {
                            @let count = count(active, candidate);
                            td.r.differs[active != candidate && count > 0] { (format_number(count)) }
                        }
                    }
                }
            }
        }
    }
}

fn disagreements(now: u64, baseline: &str, run: &pb::Rollout) -> Markup {
    html! {
        section.rule #disagreements {
            header { h2 { (say!("rollout-latest-disagreements")) } }
            @if run.disagreements.is_empty() { p.m { (say!("rollout-agree")) } } @else {
                table.stack.hitlist {
                    thead { tr { th { (say!("holds-container")) } th { (baseline) } th { (run.policy_name) } th { (say!("rollout-because")) } } }
                    tbody {
                        @for disagreement in &run.disagreements {
                            tr {
                                td { (case_link(&disagreement.equipment_id, Some(disagreement.inspection))) " " span.m.s { (time(disagreement.at_ms, now)) } }
                                td data-label=(baseline) { (tier_badge(disagreement.active())) }
                                td data-label=(run.policy_name) { (tier_badge(disagreement.candidate())) }
                                td { @if disagreement.nuclear { b.tag.alert { (say!("rollout-nuclear-tag")) } " " } @if let Some(reason) = &disagreement.reason { (reason_sentence(reason, None)) } }
                            }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_names_the_deciding_policy() {
        let summarize = |state: pb::RolloutState, lanes: Option<Vec<u32>>| {
            let canary = lanes.map(|lanes| pb::Canary {
                share_ppm: 125_000,
                lanes,
                band: None,
            });
            summary(&pb::GetRolloutResponse {
                active_name: "old".to_owned(),
                rollout: Some(pb::Rollout {
                    policy_name: "new".to_owned(),
                    state: state.into(),
                    canary,
                    ..Default::default()
                }),
                ..Default::default()
            })
        };
        assert!(summarize(pb::RolloutState::Running, None).contains("“old” decides every container"));
        let canary = summarize(pb::RolloutState::Running, Some(vec![2, 3]));
        assert!(
            canary.contains("“new” decides 12.5 % of the containers on lanes 2, 3"),
            "{canary}"
        );
        assert!(summarize(pb::RolloutState::RolledBackHigh, Some(Vec::new())).contains("rolled back"));
    }

    #[test]
    fn a_disagreement_names_the_suspicion_instead_of_its_score() {
        let score = pb::reason::ScoreReached {
            family: pb::ThreatFamily::Narcotics.into(),
            ..Default::default()
        };
        let run = pb::Rollout {
            disagreements: vec![pb::PolicyComparison {
                reason: Some(pb::Reason {
                    reason: Some(pb::reason::Reason::ScoreReached(score)),
                    ..Default::default()
                }),
                ..Default::default()
            }],
            ..Default::default()
        };
        let page = disagreements(0, "old", &run).into_string();
        assert!(page.contains("High risk score: possible narcotics."), "{page}");
    }
}
