//! Exports a report as CSV (RFC 4180), with one line per cell so that all sections share a header.

use portcullis_proto::v1 as pb;
use serde_json::Value;

use super::json;
use crate::formatting::iso;

/// Starts with a byte order mark, which Excel needs to detect UTF-8.
const HEADER: &str = "\u{feff}section,row,label,column,status,value,unit,low,high,events,total,text,definition\r\n";

/// Formats a report as CSV. Text is escaped against spreadsheet formula injection.
pub fn report_csv(report: &pb::Report) -> String {
    let mut csv = HEADER.to_owned();
    let note =
        |section: &str, row: &str, note: &str| format!("{},{row},,,note,,,,,,,{},\r\n", text(section), text(note));
    csv += &note("report", "title", &report.title);
    csv += &note("report", "since", &iso(report.since_ms));
    csv += &note("report", "until", &iso(report.until_ms));
    csv.extend(report.notes.iter().map(|note_text| note("report", "", note_text)));
    for section in &report.sections {
        csv.extend(section.notes.iter().map(|note_text| note(&section.id, "", note_text)));
        for row in &section.rows {
            for (column, cell) in section.columns.iter().zip(&row.cells) {
                let cell = json::cell(cell);
                let text_field = |name: &str| text(cell[name].as_str().unwrap_or_default());
                let number = |name: &str| match &cell[name] {
                    Value::Number(number) => number.to_string(),
                    _ => String::new(),
                };
                let fields = [
                    text(&section.id),
                    text(&row.id),
                    text(&row.title),
                    text(&column.id),
                    text_field("status"),
                    number("value"),
                    text_field("unit"),
                    number("low"),
                    number("high"),
                    number("events"),
                    number("total"),
                    text_field("value"),
                    text(format!("{} {}", row.definition, column.definition).trim()),
                ];
                csv += &(fields.join(",") + "\r\n");
            }
        }
    }
    csv
}

/// Escapes a CSV text field. Inserts an apostrophe before a character that could start a spreadsheet formula. This
/// applies at the start of the field and also after each semicolon, because spreadsheets in many locales split a line
/// at semicolons, even inside quotes.
pub fn text(value: &str) -> String {
    let (mut field, mut at_start) = (String::new(), true);
    for character in value.chars().map(|c| if c.is_control() { ' ' } else { c }) {
        if at_start && "=+-@\u{ff1d}\u{ff0b}\u{ff0d}\u{ff20}".contains(character) {
            field.push('\'');
        }
        at_start = character == ';' || (at_start && (character.is_whitespace() || character == '"'));
        field.push(character);
    }
    match field.contains([',', '"', ';']) {
        true => format!("\"{}\"", field.replace('"', "\"\"")),
        false => field,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::reports::sample_report;

    #[test]
    fn every_cell_is_a_line_with_its_counts_interval_and_definition() {
        let csv = report_csv(&sample_report("=1+1, \"x\""));
        let lines: Vec<_> = csv.lines().skip(4).collect();
        let expected = [
            "report,,,,note,,,,,,,Exercises are left out.,",
            r#"origin,a,"'=1+1, ""x""",examined,ok,1240,count,,,,,,"#,
            r#"origin,a,"'=1+1, ""x""",finds,ok,0.125,share,0.0419,0.268,5,40,,Finds per examination."#,
            "origin,b,B,examined,suppressed,,,,,,,,",
            "origin,b,B,finds,too_few,,,,,,3,,Finds per examination.",
            r#"origin,c,C,examined,ok,,text,,,,,"'=1+1, ""x""","#,
            "origin,c,C,finds,not_applicable,,,,,,,,Finds per examination.",
        ];
        assert_eq!(lines, expected);
    }

    proptest! {
        #[test]
        fn prevents_formula_injection_with_any_separator(value in "[=+@;a\"\t\r\n -]{0,12}") {
            let field = text(&value);
            for cell in field.split([';', '\t', '\r', '\n']) {
                prop_assert!(!cell.trim_start_matches([' ', '"']).starts_with(['=', '+', '-', '@']), "{field}");
            }
        }
    }
}
