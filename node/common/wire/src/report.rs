//! Encodes reports as API messages.

use portcullis_proto::v1;
use portcullis_proto::v1::report_cell::Content;
use portcullis_reports::document::{Cell, ChartKind, Column, Document, Measure, Row, Section, Unit};

use crate::detail::encode_detail;

/// Encodes a report.
pub fn encode_report(document: Document) -> v1::Report {
    v1::Report {
        title: document.title,
        title_facts: document.title_facts.as_ref().map(encode_detail),
        since_ms: document.from.0,
        until_ms: document.until.0,
        notes: document.notes,
        note_facts: document.note_facts.iter().map(encode_detail).collect(),
        sections: document.sections.into_iter().map(encode_section).collect(),
    }
}

fn encode_section(section: Section) -> v1::ReportSection {
    let column = |column: Column| v1::ReportColumn {
        id: column.id,
        title: column.title,
        title_facts: column.title_facts.as_ref().map(encode_detail),
        definition: column.definition,
        definition_facts: column.definition_facts.as_ref().map(encode_detail),
    };
    v1::ReportSection {
        id: section.id,
        title: section.title,
        title_facts: section.title_facts.as_ref().map(encode_detail),
        notes: section.notes,
        note_facts: section.note_facts.iter().map(encode_detail).collect(),
        label: section.label,
        label_facts: section.label_facts.as_ref().map(encode_detail),
        columns: section.columns.into_iter().map(column).collect(),
        rows: section.rows.into_iter().map(encode_row).collect(),
        chart: section.chart.map(|chart| v1::ReportChart {
            time_series: chart.kind == ChartKind::Lines,
            columns: chart.columns,
        }),
    }
}

fn encode_row(row: Row) -> v1::ReportRow {
    let mut facts = row.cell_facts.into_iter();
    let cell = |cell| encode_cell(cell, facts.next().flatten().as_ref().map(encode_detail));
    v1::ReportRow {
        id: row.id,
        title: row.title,
        title_facts: row.title_facts.as_ref().map(encode_detail),
        definition: row.definition,
        definition_facts: row.definition_facts.as_ref().map(encode_detail),
        cells: row.cells.into_iter().map(cell).collect(),
    }
}

fn encode_cell(cell: Cell, text_facts: Option<v1::Detail>) -> v1::ReportCell {
    let content = match cell {
        Cell::Empty => None,
        Cell::Text(text) => Some(Content::Text(text)),
        Cell::Count(count) => Some(Content::Count(count)),
        Cell::Measure(measure) => Some(Content::Measure(encode_measure(measure))),
        Cell::TooFew { have, need } => Some(Content::TooFew(v1::ReportTooFew { have, need })),
        Cell::Suppressed => Some(Content::Suppressed(true)),
    };
    v1::ReportCell { content, text_facts }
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
