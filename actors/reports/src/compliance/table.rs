//! Helpers for building the compliance report's text tables.

use portcullis_domain::event::Actor;
use portcullis_domain::id::{Digest, EntryNo, Timestamp};

use crate::document::{Cell, Column, Row, Section};
use crate::period::format_time;

pub(super) const NOT_RECORDED: &str = "not recorded";

/// Creates a text cell. A blank value is shown as "not recorded".
pub(super) fn text(value: impl ToString) -> Cell {
    let value = value.to_string();
    Cell::Text(if value.trim().is_empty() {
        NOT_RECORDED.to_owned()
    } else {
        value
    })
}

/// Joins the items with semicolons, or returns `fallback` if there are none.
pub(super) fn join_or(items: impl IntoIterator<Item = impl ToString>, fallback: &str) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    if items.is_empty() {
        fallback.to_owned()
    } else {
        items.join("; ")
    }
}

pub(super) fn short_digest(digest: &Digest) -> String {
    digest.to_string()[..12].to_owned()
}

pub(super) fn actor_name(actor: &Actor) -> String {
    match actor {
        Actor::External { principal, .. } => principal.to_string(),
        _ => "the cluster".to_owned(),
    }
}

/// Formats the actor, time, log entry and reason of an action.
pub(super) fn attribution(actor: &Actor, at: Timestamp, entry: EntryNo, reason: &str) -> String {
    let reason = if reason.is_empty() {
        String::new()
    } else {
        format!(": {reason}")
    };
    format!(
        "{} on {} (entry {}){reason}",
        actor_name(actor),
        format_time(at),
        entry.0
    )
}

/// Derives a snake_case ID from a title. Titles that were reworded after a release keep their original IDs.
pub(super) fn id_from_title(title: &str) -> String {
    let title = match title {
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
pub(super) fn table(id: &str, title: &str, note: &str, headings: &[&str], rows: Vec<Row>) -> Section {
    let mut notes = Vec::from_iter((!note.is_empty()).then(|| note.to_owned()));
    let mut section = Section {
        id: id.to_owned(),
        title: title.to_owned(),
        ..Section::default()
    };
    match headings.split_first() {
        Some((label, columns)) if !rows.is_empty() => {
            section.label = (*label).to_owned();
            section.columns = columns
                .iter()
                .map(|heading| Column::new(id_from_title(heading), *heading, ""))
                .collect();
        }
        _ => notes.push("None.".to_owned()),
    }
    Section { notes, rows, ..section }
}

/// Builds a table of labelled values. Blank values are shown as "not recorded".
pub(super) fn key_value_table(id: &str, title: &str, note: &str, entries: Vec<(&str, String)>) -> Section {
    let row = |(label, value): (&str, String)| Row::new(id_from_title(label), label, vec![text(value)]);
    table(
        id,
        title,
        note,
        &["Item", "Record"],
        entries.into_iter().map(row).collect(),
    )
}
