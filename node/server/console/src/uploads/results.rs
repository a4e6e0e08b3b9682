//! Renders the per-container results of an uploaded list.

use std::collections::BTreeMap;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::ContainerOutcome as Outcome;

use crate::controls::case_link;
use crate::frame::{Frame, format_sentence};
use crate::language::{format_number, say};
use crate::verdict::finding;

const MAX_ROWS_SHOWN: usize = 1000;

/// Renders the count of each outcome and the result table. Rows that need attention come first.
pub(super) fn table(frame: &Frame, mut results: Vec<pb::ContainerResult>) -> Markup {
    let mut counts = BTreeMap::<String, u64>::new();
    for result in &results {
        *counts.entry(outcome_label(result)).or_default() += 1;
    }
    results.sort_by_key(|row| {
        (
            !matches!(row.outcome(), Outcome::Refused | Outcome::LeftUnreleased),
            row.refusal.is_none(),
        )
    });
    html! {
        div.notice #upload-summary role="status" { @for (label, count) in &counts { p { (label) ": " b { (format_number(*count)) } } } }
        @if results.len() > MAX_ROWS_SHOWN { p.m { (say!("upload-first-rows", count = MAX_ROWS_SHOWN)) } }
        table.compact #upload-results {
            thead { tr { th { (say!("container")) } th { (say!("upload-result")) } th { (say!("upload-remarks")) } } }
            tbody {
                @for result in results.iter().take(MAX_ROWS_SHOWN) {
                    tr { td { (link(frame, &result.equipment_id, result.inspection)) } td { (outcome_label(result)) } td { (remarks(result)) } }
                }
            }
        }
    }
}

/// Renders a container number, linked to its case if the user may open it.
pub(super) fn link(frame: &Frame, equipment: &str, inspection: Option<u64>) -> Markup {
    case_link(
        equipment,
        inspection.filter(|number| *number > 0 && frame.may_call("InspectionService/GetInspection")),
    )
}

pub(super) fn remarks(result: &pb::ContainerResult) -> Markup {
    html! {
        @if let Some(refusal) = &result.refusal {
            @let translated = refusal.facts.as_ref().and_then(crate::detail::translate);
            p lang=[translated.is_none().then_some("en")] { b { (format_sentence(translated.as_ref().unwrap_or(&refusal.detail))) } }
        }
        @if !result.unchanged_fields.is_empty() { p { (say!("upload-not-changed", fields = result.unchanged_fields.join(", "))) } }
        (findings(&result.findings))
    }
}

pub(super) fn findings(items: &[pb::Finding]) -> Markup {
    html! { @if !items.is_empty() { ul.notes.s { @for item in items { li { (finding(item)) @if !item.field.is_empty() { span.m { " (" (item.field) ")" } } } } } } }
}

fn outcome_label(result: &pb::ContainerResult) -> String {
    let reason = result.refusal.as_ref().map(|refusal| refusal.reason.as_str());
    match result.outcome() {
        Outcome::Refused => say!("upload-row-refused"),
        _ if result.duplicate => say!("upload-row-duplicate"),
        _ if reason == Some("AWAITS_BILL") => say!("upload-row-awaits-bill"),
        _ if reason == Some("BILL_CANCELLED") => say!("upload-row-withdrawn"),
        Outcome::Announced => say!("upload-row-new"),
        Outcome::Amended => say!("upload-row-updated"),
        Outcome::Unchanged => say!("upload-row-unchanged"),
        Outcome::Withdrawn => say!("upload-row-withdrawn"),
        Outcome::Departed => say!("upload-row-left"),
        Outcome::LeftUnreleased => say!("upload-row-unreleased"),
        Outcome::Moving => say!("upload-row-moving"),
        Outcome::Skipped | Outcome::Unspecified => say!("upload-row-skipped"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cargo_that_waits_for_its_bill_is_not_called_skipped() {
        let mut result = pb::ContainerResult::default();
        result.set_outcome(Outcome::Skipped);
        result.refusal.get_or_insert_default().reason = "AWAITS_BILL".to_owned();
        assert_eq!(outcome_label(&result), "Waits for its bill");
    }
}
