//! Renders a comparison as a report page, with a chart of each terminal's queue.

use portcullis_console::report_html;
use portcullis_planning::outlook::Estimate;
use portcullis_proto::v1;
use portcullis_proto::v1::report_cell::Content;

use super::table::{Row, Unit, rows};
use super::{Comparison, HOUR_MS, Played};
use crate::cli::operators::lane::port_time::format_minutes;

pub(super) fn render(comparison: &Comparison) -> String {
    let (mut sections, mut queues) = (Vec::new(), Vec::new());
    let step_ms = comparison.step_ms;
    for (terminal, scenarios) in comparison.terminals() {
        let (id, title) = (format!("figures:{terminal}"), terminal.to_string());
        sections.push(section(id, title, &scenarios, rows(&scenarios)));
        let title = format!("{terminal}: the longest queue in each {}", format_minutes(step_ms));
        let queue_rows = queue_rows(&scenarios, step_ms);
        let mut queue = section(format!("queue:{terminal}"), title, &scenarios, queue_rows);
        queue.chart = Some(v1::ReportChart {
            time_series: true,
            columns: queue.columns.iter().map(|column| column.id.clone()).collect(),
        });
        queues.push(queue);
    }
    sections.push(v1::ReportSection {
        id: "assumptions".to_owned(),
        title: "Assumptions".to_owned(),
        notes: comparison.assumptions.clone(),
        ..Default::default()
    });
    sections.extend(queues);
    let periods = comparison.played.iter().map(|played| &played.period);
    report_html(&v1::Report {
        title: "Rehearsal of the lanes".to_owned(),
        since_ms: periods.clone().map(|period| period.start.0).min().unwrap_or(0),
        until_ms: periods.map(|period| period.end.0).max().unwrap_or(0),
        sections,
        ..Default::default()
    })
}

/// Returns a row for each step. Scenarios that start at different times are aligned by their hours.
fn queue_rows(scenarios: &[&Played], step_ms: u64) -> Vec<Row> {
    let Some(first) = scenarios.first() else {
        return Vec::new();
    };
    let start_together = scenarios.iter().all(|played| played.period == first.period);
    let steps = (0..first.rehearsal.queue.len()).map(|step| Row {
        title: match start_together {
            true => first.zone.long(first.period.start.0 + step as u64 * step_ms),
            false => format!("Hour {}", step as u64 * step_ms / HOUR_MS),
        },
        unit: Unit::Count,
        cells: Vec::from_iter(scenarios.iter().map(|played| played.rehearsal.queue.get(step).copied())),
    });
    steps.collect()
}

fn section(id: String, title: String, scenarios: &[&Played], rows: Vec<Row>) -> v1::ReportSection {
    let columns = scenarios.iter().enumerate().map(|(index, played)| v1::ReportColumn {
        id: index.to_string(),
        title: played.name.clone(),
        ..Default::default()
    });
    let rows = rows.into_iter().map(|Row { title, unit, cells }| v1::ReportRow {
        title,
        cells: Vec::from_iter(cells.into_iter().map(|value| v1::ReportCell {
            content: value.map(|value| Content::Measure(measure(value, unit))),
            ..Default::default()
        })),
        ..Default::default()
    });
    v1::ReportSection {
        id,
        title,
        columns: columns.collect(),
        rows: rows.collect(),
        ..Default::default()
    }
}

fn measure(Estimate { low, likely, high }: Estimate, unit: Unit) -> v1::ReportMeasure {
    let (unit, divisor) = match unit {
        Unit::Count => (v1::ReportUnit::Unspecified, 1.0),
        Unit::Millis => (v1::ReportUnit::Seconds, 1_000.0),
        Unit::Percent => (v1::ReportUnit::Share, 100.0),
    };
    v1::ReportMeasure {
        value: likely as f64 / divisor,
        unit: unit.into(),
        low: (low < high).then_some(low as f64 / divisor),
        high: (low < high).then_some(high as f64 / divisor),
        ..Default::default()
    }
}
