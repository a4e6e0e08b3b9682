//! Encodes reports as API messages.

use portcullis_proto::v1;
use portcullis_proto::v1::report_cell::Content;
use portcullis_reports::document::{Cell, ChartKind, Column, Document, Measure, Row, Section, Unit};

/// Encodes a report.
pub fn encode_report(document: Document) -> v1::Report {
    v1::Report {
        title: document.title,
        since_ms: document.from.0,
        until_ms: document.until.0,
        notes: document.notes,
        sections: document.sections.into_iter().map(encode_section).collect(),
    }
}

fn encode_section(section: Section) -> v1::ReportSection {
    let column = |Column { id, title, definition }| v1::ReportColumn { id, title, definition };
    let row = |row: Row| v1::ReportRow {
        id: row.id,
        title: row.title,
        definition: row.definition,
        cells: row.cells.into_iter().map(encode_cell).collect(),
    };
    v1::ReportSection {
        id: section.id,
        title: section.title,
        notes: section.notes,
        label: section.label,
        columns: section.columns.into_iter().map(column).collect(),
        rows: section.rows.into_iter().map(row).collect(),
        chart: section.chart.map(|chart| v1::ReportChart {
            time_series: chart.kind == ChartKind::Lines,
            columns: chart.columns,
        }),
    }
}

fn encode_cell(cell: Cell) -> v1::ReportCell {
    let content = match cell {
        Cell::Empty => None,
        Cell::Text(text) => Some(Content::Text(text)),
        Cell::Count(count) => Some(Content::Count(count)),
        Cell::Measure(measure) => Some(Content::Measure(encode_measure(measure))),
        Cell::TooFew { have, need } => Some(Content::TooFew(v1::ReportTooFew { have, need })),
        Cell::Suppressed => Some(Content::Suppressed(true)),
    };
    v1::ReportCell { content }
}

fn encode_measure(measure: Measure) -> v1::ReportMeasure {
    let unit = match measure.unit {
        Unit::Number => v1::ReportUnit::Unspecified,
        Unit::Share => v1::ReportUnit::Share,
        Unit::Seconds => v1::ReportUnit::Seconds,
        Unit::Money => v1::ReportUnit::Money,
    };
    v1::ReportMeasure {
        value: measure.value,
        unit: unit.into(),
        low: measure.interval.map(|(low, _)| low),
        high: measure.interval.map(|(_, high)| high),
        events: measure.events,
        total: measure.total,
    }
}
