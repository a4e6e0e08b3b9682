//! Renders the per-container results of an uploaded list.

use std::collections::BTreeMap;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::ContainerOutcome as Outcome;

use crate::controls::case_link;
use crate::frame::{Frame, sentence};
use crate::language::{number, say};
use crate::verdict::finding;

const ROWS_SHOWN: usize = 1000;

/// Renders the count of each outcome and the result table. Rows that need attention come first.
pub(super) fn table(frame: &Frame, mut results: Vec<pb::ContainerResult>) -> Markup {
    let mut counts = BTreeMap::<String, u64>::new();
    for result in &results {
        *counts.entry(outcome(result)).or_default() += 1;
    }
    results.sort_by_key(|one| {
        (
            !matches!(one.outcome(), Outcome::Refused | Outcome::LeftUnreleased),
            one.refusal.is_none(),
        )
    });
    html! {
        div.notice #upload-summary role="status" { @for (what, count) in &counts { p { (what) ": " b { (number(*count)) } } } }
        @if results.len() > ROWS_SHOWN { p.m { (say!("upload-first-rows", count = ROWS_SHOWN)) } }
        table.compact #upload-results {
            thead { tr { th { (say!("container")) } th { (say!("upload-result")) } th { (say!("upload-remarks")) } } }
            tbody {
                @for result in results.iter().take(ROWS_SHOWN) {
                    tr { td { (link(frame, &result.equipment_id, result.inspection)) } td { (outcome(result)) } td { (remarks(result)) } }
                }
            }
        }
    }
}

/// Renders a container number, linked to its case if the user may open it.
pub(super) fn link(frame: &Frame, equipment: &str, inspection: Option<u64>) -> Markup {
    case_link(
        equipment,
        inspection.filter(|no| *no > 0 && frame.may("InspectionService/GetInspection")),
    )
}

pub(super) fn remarks(result: &pb::ContainerResult) -> Markup {
    html! {
        @if let Some(refusal) = &result.refusal { p lang="en" { b { (sentence(&refusal.detail)) } } }
        @if !result.unchanged_fields.is_empty() { p { (say!("upload-not-changed", fields = result.unchanged_fields.join(", "))) } }
        (findings(&result.findings))
    }
}

pub(super) fn findings(all: &[pb::Finding]) -> Markup {
    html! { @if !all.is_empty() { ul.notes.s { @for one in all { li { (finding(one)) @if !one.field.is_empty() { span.m { " (" (one.field) ")" } } } } } } }
}

fn outcome(result: &pb::ContainerResult) -> String {
    match result.outcome() {
        Outcome::Refused => say!("upload-row-refused"),
        _ if result.duplicate => say!("upload-row-duplicate"),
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
