//! Renders a case's release gate: the list of conditions that still block its release. Each entry shows who can resolve
//! the condition, and a link to do so. The node computes the entries.

use std::collections::BTreeSet;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::headline::Status;

use crate::controls::{SCAN_WAIVERS_PATH, url_with_query};
use crate::formatting::{FAMILIES, agency_label, capitalize, lowercase_mid_sentence, threat_family_label};
use crate::frame::{Frame, RECOVERY_PATH};
use crate::language::{say, translate_code};
use crate::selection::falls_under_tier;
use crate::verdict;

/// Whether the gate has an entry of this kind.
pub(crate) fn has_condition(case: &pb::Inspection, kind: &str) -> bool {
    case.release_gate.iter().any(|entry| entry.kind == kind)
}

/// Returns whether there is a customs hold on the container itself. `on_hold` also covers other agencies' holds and
/// holds on bills.
pub(crate) fn has_customs_hold(case: &pb::Inspection) -> bool {
    case.on_hold && (has_condition(case, "hold") || !has_condition(case, "agency_hold"))
}

/// Returns whether a release needs two officers regardless of the policy, because of a find, an alarm, an analyst's
/// verdict, a check that was not made, or an ordered NQR check or rescan.
pub(crate) fn needs_two_officers(case: &pb::Inspection) -> bool {
    [
        "find",
        "radiation",
        "nqr_alarm",
        "nqr_check",
        "suspicious_image",
        "unreadable_image",
        "missing_evidence",
        "opaque_load",
        "rescan",
    ]
    .iter()
    .any(|kind| has_condition(case, kind))
}

/// Returns a sentence listing the entries that an emergency release would override, if any.
pub(crate) fn emergency_override_summary(case: &pb::Inspection) -> Option<String> {
    let entries = case.release_gate.iter().filter(|entry| entry.emergency_overrides);
    let names: Vec<_> = entries
        .map(|entry| lowercase_mid_sentence(&condition_name(entry)))
        .collect();
    (!names.is_empty()).then(|| say!("emergency-overrides", entries = names.join(", ")))
}

/// Returns the label for a group in `ListCasesResponse.reasons`.
pub(crate) fn reason_name(kind: &str) -> String {
    match (kind, kind.strip_prefix("threat:")) {
        (_, Some(name)) => {
            let built_in = FAMILIES.iter().find(|(keyword, _)| *keyword == name);
            say!(
                "backlog-threat",
                family = built_in.map_or_else(
                    || name.to_owned(),
                    |(_, threat)| lowercase_mid_sentence(&threat_family_label(*threat))
                )
            )
        }
        ("evidence", _) => say!("backlog-evidence"),
        ("finding", _) => say!("backlog-finding"),
        _ => translate_code("gate", kind, "").unwrap_or_else(|| capitalize(&kind.replace('_', " "))),
    }
}

/// Returns whether the entry stands for the decision on the recommendation. So does the suspicion from a called-up pass,
/// which has no scan of its own to link to.
pub(crate) fn is_decision(case: &pb::Inspection, kind: &str) -> bool {
    kind == "decision" || (kind == "suspicious_scan" && case.scans.is_empty())
}

fn condition_name(entry: &pb::GateEntry) -> String {
    translate_code("gate", &entry.kind, "").unwrap_or_else(|| entry.description.trim_end_matches('.').to_owned())
}

/// Renders the open conditions. `finds` summarizes the examination's finds, and is empty if the user may not see them.
pub(crate) fn render_conditions(frame: &Frame, case: &pb::Inspection, policy: &pb::Policy, finds: &str) -> Markup {
    let holds = case.visit.iter().flat_map(|visit| &visit.holds);
    let agencies = BTreeSet::from_iter(holds.map(|hold| agency_label(hold.agency())));
    let agencies = Vec::from_iter(agencies).join(", ");
    // One decision resolves both the analyst's suspicion and the automatic one, so they share an entry.
    let is_merged = has_condition(case, "suspicious_image") && has_condition(case, "suspicious_scan");
    let entries = case
        .release_gate
        .iter()
        .filter(|entry| !is_merged || entry.kind != "suspicious_scan");
    html! {
        @if !case.release_gate.is_empty() {
            section.notice.gate #gate aria-labelledby="gate-title" {
                div.gate-heading {
                    h2 #gate-title { (say!("release-gate")) }
                    @if let Some(instruction) = case.instruction { p #instruction { (instruction_sentence(instruction)) } }
                }
                ul {
                    @for entry in entries {
                        @let is_untranslated = translate_code("gate", &entry.kind, "").is_none();
                        li data-kind=(entry.kind) {
                            p lang=[is_untranslated.then_some("en")] {
                                b {
                                    (condition_name(entry))
                                    @if entry.kind == "find" && !finds.is_empty() { ": " (finds) }
                                    @if entry.kind == "agency_hold" && !agencies.is_empty() { ": " (agencies) }
                                    "."
                                }
                                " " (next_step_text(case, entry))
                                @if is_merged && entry.kind == "suspicious_image" && !case.scans.is_empty() { " " a.noprint href="#scans" { (say!("scans-title", count = case.scans.len())) } }
                                @if let Some((address, label)) = resolution_link(frame, case, &entry.kind) { " " a.noprint href=(address) { (label) } }
                            }
                            @if let Some(resolver) = resolver_label(case, policy, entry) {
                                span.tag { span.vh { (say!("release-gate-closed-by")) " " } (resolver) }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn instruction_sentence(instruction: pb::Instruction) -> String {
    use pb::instruction::Action;
    match (instruction.action(), instruction.lane.map(|lane| lane.to_string())) {
        (Action::GoToLane, Some(lane)) => say!("instruction-lane", lane = lane),
        (Action::GoToLane, None) => say!("instruction-any-lane"),
        (Action::ScanAgain, Some(lane)) => say!("instruction-rescan-lane", lane = lane),
        (Action::ScanAgain, None) => say!("instruction-rescan"),
        (Action::GoToExamination, _) => say!("instruction-examination"),
        (Action::Leave, _) => say!("instruction-leave"),
        (Action::Wait | Action::Unspecified, _) => say!("instruction-wait"),
    }
}

/// Returns the next step for an entry. For a `decision` entry, prefers the headline's more specific text.
fn next_step_text(case: &pb::Inspection, entry: &pb::GateEntry) -> String {
    verdict::next_step(case)
        .filter(|_| is_decision(case, &entry.kind) && (entry.kind == "decision" || case.release_gate.len() == 1))
        .map(|step| capitalize(&step))
        .or_else(|| translate_code("gate-step", &entry.kind, ""))
        .unwrap_or_else(|| entry.next_step.clone())
}

/// Returns who can resolve an entry of the release gate, accounting for a second officer required by the policy or by
/// another entry.
pub fn resolvable_by<'a>(case: &pb::Inspection, policy: &pb::Policy, entry: &'a pb::GateEntry) -> &'a str {
    // Each rule requires two officers for one ruling on cases with a given recommendation (`concluded`).
    let mut rules = policy.two_officers.iter();
    let policy_requires_two =
        rules.any(|rule| rule.ruling() == pb::Ruling::Release && falls_under_tier(case, rule.concluded()));
    match entry.closed_by.as_str() {
        "officer"
            if !["examination", "nqr_check"].contains(&entry.kind.as_str())
                && (policy_requires_two || needs_two_officers(case)) =>
        {
            "two_officers"
        }
        resolver => resolver,
    }
}

fn resolver_label(case: &pb::Inspection, policy: &pb::Policy, entry: &pb::GateEntry) -> Option<String> {
    let resolver = Some(resolvable_by(case, policy, entry)).filter(|resolver| !resolver.is_empty())?;
    Some(translate_code("gate-by", resolver, "").unwrap_or_else(|| capitalize(&resolver.replace('_', " "))))
}

/// Returns the URL and label of the place to resolve an entry, if the user has access.
fn resolution_link(frame: &Frame, case: &pb::Inspection, kind: &str) -> Option<(String, String)> {
    let can_decide = frame.may_call("InspectionService/Adjudicate") && frame.is_officer_at(&case.terminal);
    let can_examine = frame.may_call("ExaminationService/RecordExamination");
    let unexamined = case.headline.as_ref().map(pb::Headline::status) == Some(Status::Examination);
    let examination = || (format!("/examinations/{}", case.number), say!("step-open-examination"));
    let kind = if is_decision(case, kind) { "decision" } else { kind };
    Some(match kind {
        "watchlist_hit" if frame.may_call("WatchlistService/ListHits") => {
            ("#hits".to_owned(), say!("release-gate-hit"))
        }
        "examination" | "nqr_check" if can_examine => examination(),
        "decision" if can_examine && unexamined => examination(),
        "hold" if can_decide => ("#decide".to_owned(), say!("action-lift-hold")),
        "agency_hold" | "other_port" if case.visit.is_some() => ("#visit".to_owned(), say!("visit-title")),
        "frozen" if frame.has_customs_role() => (RECOVERY_PATH.to_owned(), say!("recovery-link")),
        "scan" if can_decide && case.exercise.is_none() => {
            let query = [("terminal", case.terminal.as_str()), ("containers", &case.equipment_id)];
            (url_with_query(SCAN_WAIVERS_PATH, &query), say!("waivers-link"))
        }
        "image_review" => ("#image-reviews".to_owned(), say!("verdicts-title")),
        "unread_value" => ("#checks".to_owned(), say!("checks-title")),
        "identity" => ("#scans".to_owned(), say!("scan-identify")),
        "suspicious_scan" | "uploaded_scan" => ("#scans".to_owned(), say!("scans-title", count = case.scans.len())),
        "related_find" => {
            let find = case.visit.as_ref()?.related_find.as_ref()?;
            (format!("/case/{}", find.inspection), say!("release-gate-find"))
        }
        "seizure" if can_decide => ("#decide".to_owned(), say!("action-reverse")),
        "find" | "radiation" | "nqr_alarm" | "unreleased_exit" | "contradiction" | "unread_text" | "document_check"
        | "unscreened" | "suspicious_image" | "unreadable_image" | "missing_evidence" | "house_bills" | "decision"
        | "doubt" | "opaque_load" | "awaited_input"
            if can_decide && matches!(case.stage(), pb::Stage::UnderReview | pb::Stage::Held) =>
        {
            ("#decide".to_owned(), say!("decide"))
        }
        _ => return None,
    })
}

/// Builds a case with release gate entries of the given kinds.
#[cfg(test)]
pub(crate) fn case_with_gate(stage: pb::Stage, kinds: &[&str]) -> pb::Inspection {
    let entry = |kind: &&str| pb::GateEntry {
        kind: (*kind).to_owned(),
        description: format!("<{kind}> is open."),
        closed_by: "officer".to_owned(),
        next_step: "Close it.".to_owned(),
        emergency_overrides: ["find", "radiation", "watchlist_hit", "manifest"].contains(kind),
    };
    pb::Inspection {
        number: 7,
        stage: stage.into(),
        release_gate: kinds.iter().map(entry).collect(),
        ..pb::Inspection::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn translates_and_links_entries_and_falls_back_to_api_text() {
        let case = case_with_gate(pb::Stage::Held, &["find", "watchlist_hit", "quota"]);
        let render = |methods: &[&str]| {
            let frame = Frame::for_test("person/ana", methods);
            in_german(|| render_conditions(&frame, &case, &pb::Policy::default(), "<b>cocaine")).into_string()
        };
        let linked = render(&["WatchlistService/ListHits"]);
        for part in [
            "Fund bei der Beschau: &lt;b&gt;cocaine.",
            "href=\"#hits\"",
            "<p lang=\"en\"><b>&lt;quota&gt; is open.</b> Close it.",
        ] {
            assert!(linked.contains(part), "{part}: {linked}");
        }
        assert!(!render(&[]).contains("href"));
    }

    #[test]
    fn agency_hold_names_its_agency_and_is_not_a_customs_hold() {
        let mut case = case_with_gate(
            pb::Stage::UnderReview,
            &["agency_hold", "related_find", "unread_text", "other_port"],
        );
        case.on_hold = true;
        case.release_gate[0].closed_by = "agency".to_owned();
        case.visit.get_or_insert_default().holds.push(pb::AgencyHold {
            agency: pb::Agency::Police.into(),
            ..pb::AgencyHold::default()
        });
        let rendered =
            in_german(|| render_conditions(&Frame::for_test("", &[]), &case, &pb::Policy::default(), "")).into_string();
        assert!(
            rendered.contains(": Polizei.") && rendered.contains("2 Personen der Behörde"),
            "{rendered}"
        );
        assert!(!rendered.contains("lang=") && !has_customs_hold(&case), "{rendered}");
    }

    #[test]
    fn the_emergency_option_names_only_what_it_overrides() {
        let case = case_with_gate(pb::Stage::Held, &["radiation", "watchlist_hit", "contradiction"]);
        let plain = case_with_gate(pb::Stage::Held, &["decision"]);
        assert!(
            needs_two_officers(&case) && !needs_two_officers(&plain) && emergency_override_summary(&plain).is_none()
        );
        assert_eq!(
            emergency_override_summary(&case).unwrap(),
            "An emergency release overrides: radiation alarm, watch-list hit."
        );
    }

    #[test]
    fn status_shows_awaiting_manifest() {
        let mut case = case_with_gate(pb::Stage::Profiled, &["manifest"]);
        case.headline = Some(pb::Headline {
            status: Status::Announced.into(),
            ..pb::Headline::default()
        });
        assert_eq!(verdict::status(&case), "Awaiting manifest");
    }

    #[test]
    fn merges_analyst_and_automatic_suspicions() {
        let render = |kinds: &[&str]| {
            render_conditions(
                &Frame::default(),
                &pb::Inspection {
                    scans: vec![pb::Scan::default()],
                    ..case_with_gate(pb::Stage::Held, kinds)
                },
                &pb::Policy::default(),
                "",
            )
            .into_string()
        };
        let both = render(&["suspicious_image", "suspicious_scan"]);
        assert!(both.matches("<li").count() == 1 && both.contains("#scans"), "{both}");
        assert!(render(&["suspicious_scan"]).contains("Suspicious scan"));
        assert!(!render(&["suspicious_image"]).contains("#scans"));
        let live_pass = case_with_gate(pb::Stage::Held, &["suspicious_scan"]);
        let page = render_conditions(&Frame::default(), &live_pass, &pb::Policy::default(), "").into_string();
        assert!(page.contains("Suspicious scan") && !page.contains("#scans"), "{page}");
    }
}
