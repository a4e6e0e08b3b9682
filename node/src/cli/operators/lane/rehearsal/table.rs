//! Lays a comparison out as a table for each terminal, or as JSON.

use std::collections::BTreeSet;

use portcullis_planning::outlook::{Estimate, Rehearsal};
use serde_json::{Value, json};

use super::{Comparison, Played};
use crate::cli::operators::lane::port_time::format_minutes;
use crate::failure::sanitize_text;
use crate::layout::{Column, Layout, or_dash};

/// A figure's JSON key, its title, its unit, and where it is in the results.
type Figure = (&'static str, &'static str, Unit, fn(&Rehearsal) -> Estimate);

const FIGURES: [Figure; 6] = [
    ("containers", "Containers to scan", Unit::Count, |all| all.containers),
    ("mean_wait_ms", "Mean wait", Unit::Millis, |all| all.mean_wait_ms),
    ("longest_wait_ms", "Longest wait", Unit::Millis, |all| {
        all.longest_wait_ms
    }),
    ("missed_deadlines", "Missed deadlines", Unit::Count, |all| all.missed),
    ("longest_queue", "Longest queue", Unit::Count, |all| all.longest_queue),
    ("left_over", "Left over", Unit::Count, |all| all.left_over),
];

#[derive(Debug, Clone, Copy)]
pub(super) enum Unit {
    Count,
    Millis,
    Percent,
}

/// One figure in each scenario. A scenario may lack a lane.
pub(super) struct Row {
    pub(super) title: String,
    pub(super) unit: Unit,
    pub(super) cells: Vec<Option<Estimate>>,
}

/// Returns the rows of one terminal's table.
pub(super) fn rows(scenarios: &[&Played]) -> Vec<Row> {
    let results = Vec::from_iter(scenarios.iter().map(|played| &played.rehearsal));
    let mut rows = Vec::from_iter(FIGURES.map(|(_, title, unit, figure)| Row {
        title: title.to_owned(),
        unit,
        cells: results.iter().map(|all| Some(figure(all))).collect(),
    }));
    let uses = results.iter().flat_map(|all| &all.lane_use_percent);
    for lane in BTreeSet::from_iter(uses.map(|(lane, _)| *lane)) {
        let cells = results.iter().map(|all| {
            let found = all.lane_use_percent.iter().find(|(other, _)| *other == lane);
            found.map(|(_, percent)| *percent)
        });
        rows.push(Row {
            title: format!("Use of {lane}"),
            unit: Unit::Percent,
            cells: cells.collect(),
        });
    }
    rows
}

pub(super) fn render(comparison: &Comparison, layout: Layout) -> String {
    let mut parts = Vec::new();
    for (terminal, scenarios) in comparison.terminals() {
        let names = Vec::from_iter(scenarios.iter().map(|played| sanitize_text(&played.name)));
        let mut columns = vec![Column::key(terminal)];
        columns.extend(names.iter().map(|name| Column::key(name).wrapping()));
        let rows = rows(&scenarios).into_iter().map(|Row { title, unit, cells }| {
            let cells = cells
                .into_iter()
                .map(|cell| or_dash(cell.map(|value| unit.range(value))));
            std::iter::once(title).chain(cells).collect()
        });
        parts.push(layout.table(&columns, rows.collect()));
    }
    if !comparison.commands.is_empty() {
        // Commands are not wrapped, so that they can be copied.
        parts.push(layout.section("To apply it", |_| comparison.commands.join("\n")));
    }
    let assumptions = Vec::from_iter(comparison.assumptions.iter().map(|line| sanitize_text(line)));
    parts.push(layout.section("Assumptions", |layout| layout.bullets(&assumptions)));
    Vec::from_iter(parts.iter().map(|part| part.trim_matches('\n'))).join("\n\n")
}

impl Unit {
    fn range(self, Estimate { low, likely, high }: Estimate) -> String {
        let [low, likely, high] = [low, likely, high].map(|value| match self {
            Self::Count => value.to_string(),
            Self::Millis => format_minutes(value + 30_000),
            Self::Percent => format!("{value} %"),
        });
        if low == high {
            likely
        } else {
            format!("{likely} ({low} to {high})")
        }
    }
}

pub(super) fn to_json(comparison: &Comparison) -> Value {
    json!({
        "results": Vec::from_iter(comparison.played.iter().map(played_json)),
        "runs": comparison.runs,
        "seed": comparison.seed,
        "queue_step_ms": comparison.step_ms,
        "assumptions": comparison.assumptions,
        "commands": comparison.commands,
    })
}

fn played_json(played: &Played) -> Value {
    let lanes = played.rehearsal.lane_use_percent.iter();
    let lanes = lanes.map(|(lane, percent)| json!({ "lane": lane.0, "use_percent": estimate_json(percent) }));
    let mut result = json!({
        "file": played.file.as_ref().map(|file| file.to_string_lossy()),
        "changed": played.is_changed,
        "terminal": played.terminal,
        "from_ms": played.period.start.0,
        "until_ms": played.period.end.0,
        "lanes": Vec::from_iter(lanes),
        "queue": Vec::from_iter(played.rehearsal.queue.iter().map(estimate_json)),
    });
    for (key, _, _, figure) in FIGURES {
        result[key] = estimate_json(&figure(&played.rehearsal));
    }
    result
}

fn estimate_json(estimate: &Estimate) -> Value {
    json!({ "low": estimate.low, "likely": estimate.likely, "high": estimate.high })
}
