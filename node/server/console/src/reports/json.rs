//! Exports a report as JSON. Cells are keyed by column id, and values are plain numbers.

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_cell::Content;
use serde_json::{Map, Value, json};

use crate::formatting::iso;

/// Converts a report to JSON. Every cell has a `status`. Its `value` is set for `ok`, and null for `too_few`,
/// `suppressed` and `not_applicable`.
pub fn report_json(report: &pb::Report) -> Value {
    json!({
        "title": report.title,
        "since": iso(report.since_ms),
        "until": iso(report.until_ms),
        "notes": report.notes,
        "sections": report.sections.iter().map(section).collect::<Value>(),
    })
}

fn section(section: &pb::ReportSection) -> Value {
    let column = |spec: &pb::ReportColumn| json!({ "id": spec.id, "title": spec.title, "definition": spec.definition });
    let row = |row: &pb::ReportRow| {
        let ids = section.columns.iter().map(|column| column.id.clone());
        let cells: Map<String, Value> = ids.zip(row.cells.iter().map(cell)).collect();
        json!({ "id": row.id, "title": row.title, "definition": row.definition, "cells": cells })
    };
    json!({
        "id": section.id,
        "title": section.title,
        "notes": section.notes,
        "columns": section.columns.iter().map(column).collect::<Value>(),
        "rows": section.rows.iter().map(row).collect::<Value>(),
    })
}

pub(super) fn cell(cell: &pb::ReportCell) -> Value {
    match &cell.content {
        None => json!({ "status": "not_applicable", "value": null }),
        Some(Content::Suppressed(_)) => json!({ "status": "suppressed", "value": null }),
        Some(Content::TooFew(too_few)) => {
            json!({ "status": "too_few", "value": null, "total": too_few.have, "needed": too_few.need })
        }
        Some(Content::Text(text)) => json!({ "status": "ok", "value": text, "unit": "text" }),
        Some(Content::Count(count)) => json!({ "status": "ok", "value": count, "unit": "count" }),
        Some(Content::Measure(measure)) => json!({
            "status": "ok",
            "value": measure.value,
            "unit": match measure.unit() {
                pb::ReportUnit::Unspecified => "number",
                pb::ReportUnit::Share => "share",
                pb::ReportUnit::Seconds => "seconds",
                pb::ReportUnit::Money => "money",
            },
            "low": measure.low,
            "high": measure.high,
            "events": measure.events,
            "total": measure.total,
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_keyed_by_column_and_missing_values_are_null() {
        let report = report_json(&crate::reports::sample_report("A"));
        let rows = &report["sections"][0]["rows"];
        assert_eq!(rows[0]["cells"]["examined"]["value"], 1240);
        assert_eq!(
            rows[0]["cells"]["finds"],
            json!({ "status": "ok", "value": 0.125, "unit": "share", "low": 0.0419, "high": 0.268, "events": 5, "total": 40 })
        );
        assert_eq!(
            rows[1]["cells"]["examined"],
            json!({ "status": "suppressed", "value": null })
        );
        assert_eq!(rows[1]["cells"]["finds"]["status"], "too_few");
    }
}
