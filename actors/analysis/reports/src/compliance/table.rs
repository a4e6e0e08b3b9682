//! Helpers for building the compliance report's text tables.

use std::collections::BTreeMap;

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, ToValue, Value};
use portcullis_domain::event::Actor;
use portcullis_domain::id::{Digest, EntryNo, Timestamp};

use crate::document::{Column, Row, Section};
use crate::period::format_time;
use crate::texts::{keyword, render, verbatim};

pub(super) fn not_recorded() -> Detail {
    detail!("report-value-not-recorded")
}

pub(super) fn none() -> Detail {
    detail!("report-value-none")
}

pub(super) fn number(value: impl ToValue) -> Detail {
    detail!("report-number", value)
}

pub(super) fn percent(ppm: u32) -> Detail {
    detail!("report-percent", percent = Value::number(f64::from(ppm) / 10_000.0))
}

pub(super) fn lane_mode(observe_only: bool) -> Detail {
    match observe_only {
        true => detail!("report-value-observe-only"),
        false => detail!("report-value-enforcing"),
    }
}

/// Creates a row of text cells. A blank value is shown as "not recorded".
pub(super) fn text_row(id: impl Into<String>, title: Detail, cells: impl IntoIterator<Item = Detail>) -> Row {
    let cells = cells.into_iter().map(|cell| match render(&cell).trim() {
        "" => not_recorded(),
        _ => cell,
    });
    Row::typed(id, title, cells.collect())
}

/// Joins the items with semicolons, or returns `fallback` if there are none.
pub(super) fn join_or(items: impl IntoIterator<Item = impl ToValue>, fallback: Detail) -> Detail {
    let items = Value::list("; ", items);
    match items.items() {
        [] => fallback,
        _ => detail!("report-list", items),
    }
}

pub(super) fn counts_by_kind(counts: &BTreeMap<&str, u64>) -> Detail {
    let item = |(kind, value): (&&str, &u64)| detail!("report-labelled", label = keyword(kind), value);
    join_or(counts.iter().map(item), none())
}

pub(super) fn short_digest(digest: &Digest) -> String {
    digest.to_string()[..12].to_owned()
}

pub(super) fn actor_name(actor: &Actor) -> Detail {
    match actor {
        Actor::External { principal, .. } => verbatim(principal),
        _ => detail!("report-value-the-cluster"),
    }
}

/// Formats the actor, time, log entry and reason of an action.
pub(super) fn attribution(actor: &Actor, at: Timestamp, entry: EntryNo, reason: &str) -> Detail {
    let (actor, time) = (actor_name(actor), format_time(at));
    let label = detail!("report-attribution", actor, time, entry = entry.0);
    match reason {
        "" => label,
        value => detail!("report-labelled", label, value),
    }
}

/// Derives a snake_case ID from a title. Titles that were reworded after a release keep their original IDs.
pub(super) fn id_from_title(title: &Detail) -> String {
    let english = render(title);
    let title = match english.as_str() {
        "Notified" => "announced",
        "Decisions by officers in the period" => "rulings_by_officers_in_the_period",
        "Decisions that need two officers" => "rulings_that_need_two_officers",
        other => other,
    };
    let words = title.split(|c: char| !c.is_ascii_alphanumeric());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    words.join("_").to_ascii_lowercase()
}

/// Builds a table section. The first heading belongs to the row label column. An empty table is replaced by the note
/// "None.".
pub(super) fn table(
    id: &str,
    title: Detail,
    note: impl Into<Option<Detail>>,
    headings: &[Detail],
    rows: Vec<Row>,
) -> Section {
    let note: Option<Detail> = note.into();
    let column = |heading: &Detail| Column::typed(id_from_title(heading), heading.clone(), None);
    match headings.split_first() {
        Some((label, columns)) if !rows.is_empty() => Section {
            columns: columns.iter().map(column).collect(),
            rows,
            ..Section::typed(id, title, label.clone(), note)
        },
        _ => Section::typed(id, title, None, note).with_notes([detail!("report-empty-table-note")]),
    }
}

/// Builds a table of labelled values. Blank values are shown as "not recorded".
pub(super) fn key_value_table(
    id: &str,
    title: Detail,
    note: impl Into<Option<Detail>>,
    entries: Vec<(Detail, Detail)>,
) -> Section {
    let row = |(label, value): (Detail, Detail)| text_row(id_from_title(&label), label, [value]);
    table(
        id,
        title,
        note,
        &[detail!("report-item"), detail!("report-record")],
        entries.into_iter().map(row).collect(),
    )
}
