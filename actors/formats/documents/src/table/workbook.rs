//! Reads the sheets of an Excel workbook (`.xlsx`) as rows of text, within resource limits.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::{Cursor, Read as _};

use crate::decimal::infer_mark;
use calamine::{DataRef, ExcelDateTime, Reader as _, SheetVisible, Xlsx, XlsxError};
use csv::StringRecord;
use flate2::bufread::DeflateDecoder;

use super::annotations::Package;
use super::{Sheet, TableError};

/// Maximum uncompressed size of a workbook, and maximum total size of its cell texts, in bytes.
pub(super) const UNPACKED_BYTES_MAX: u64 = 128 << 20;
/// Maximum number of cells, including empty ones before the end of a row.
const CELLS_MAX: u64 = 16 << 20;
/// Maximum number of XML elements other than rows and cells. All shared strings and styles are loaded before the first
/// row, at up to 170 bytes each.
const OTHER_ELEMENTS_MAX: u64 = 2_000_000;
/// Maximum number of files in the archive.
const ARCHIVE_ENTRIES_MAX: u64 = 4_096;
/// Maximum number of sheets.
const SHEETS_MAX: u64 = 256;
/// The serial number of 10000-01-01, the first date that Excel cannot display.
const DATE_SERIAL_END: f64 = 2_958_466.0;

type TimeFormat = fn(&ExcelDateTime) -> String;

/// Tracks usage of a resource against a limit.
pub(super) struct Budget {
    resource: &'static str,
    limit: u64,
    spent: u64,
}

impl Budget {
    pub(super) fn new(limit: u64, resource: &'static str) -> Self {
        Self {
            resource,
            limit,
            spent: 0,
        }
    }

    pub(super) fn spend(&mut self, amount: u64) -> Result<(), TableError> {
        self.spent = self.spent.saturating_add(amount);
        let Self { resource, limit, spent } = *self;
        (spent <= limit)
            .then_some(())
            .ok_or(TableError::WorkbookSize { what: resource, limit })
    }
}

/// Reads all worksheets, in order. `rows_max` limits their rows together, apart from the first of each.
pub(super) fn read_sheets(bytes: &[u8], rows_max: usize, format_time: TimeFormat) -> Result<Vec<Sheet>, TableError> {
    check_unpacked_size(bytes, UNPACKED_BYTES_MAX)?;
    let mut workbook = Xlsx::new(Cursor::new(bytes)).map_err(workbook_error)?;
    let names = workbook.sheet_names();
    Budget::new(SHEETS_MAX, "sheets").spend(names.len() as u64)?;
    let mut cell_budget = Budget::new(CELLS_MAX, "cells");
    let mut text_budget = Budget::new(UNPACKED_BYTES_MAX, "bytes of text");
    let (mut sheets, mut row_count) = (Vec::new(), 0);
    let mut package = Package::open(bytes)?;
    let is_hidden = |sheet: &calamine::Sheet| sheet.visible != SheetVisible::Visible;
    let hidden: Vec<bool> = workbook.sheets_metadata().iter().map(is_hidden).collect();
    for (index, (name, hidden)) in names.into_iter().zip(hidden).enumerate() {
        // Stream the cells: loading a dense range would allocate everything up to the furthest cell.
        let mut reader = match workbook.worksheet_cells_reader(&name) {
            Err(XlsxError::NotAWorksheet(_)) => continue,
            reader => reader.map_err(workbook_error)?,
        };
        let annotations = package.annotations(&name)?;
        let mut rows: Vec<(u64, StringRecord)> = Vec::new();
        let (mut units_by_style, mut cells_with_unit_format) = (BTreeMap::new(), BTreeMap::new());
        while let Some((cell, style)) = reader.next_cell_with_style_id().map_err(workbook_error)? {
            cell_budget.spend(1)?;
            let text = cell_text(cell.get_value(), format_time);
            text_budget.spend(text.len() as u64)?;
            let (line, column) = (u64::from(cell.get_position().0) + 1, cell.get_position().1 as usize);
            let note = annotations.cell_notes.get(&(line, column));
            let is_placeholder = text == "0" && note.is_some_and(String::is_empty);
            if text.trim().is_empty() || is_placeholder {
                continue;
            }
            if rows.last().is_none_or(|(last, _)| *last < line) {
                row_count += usize::from(!rows.is_empty());
                TableError::check_limit(row_count, rows_max, "rows")?;
                rows.push((line, StringRecord::new()));
            }
            let Some((_, row)) = rows
                .last_mut()
                .filter(|(last, row)| *last == line && row.len() <= column)
            else {
                return Err(TableError::Workbook(format!(
                    "the cells of row {line} are out of order"
                )));
            };
            let gap = column - row.len();
            cell_budget.spend(gap as u64)?;
            row.extend(std::iter::repeat_n("", gap));
            row.push_field(&text);
            if let (DataRef::Float(value), Some(cell_style)) = (cell.get_value(), reader.styles().get(style))
                && let Some(format) = &cell_style.number_format
                && let Some((divisor, unit)) = units_by_style
                    .entry(style)
                    .or_insert_with(|| parse_format_unit(&format.format_code))
            {
                let displayed_text = format!("{} {unit}", format_number(value / *divisor));
                text_budget.spend(displayed_text.len() as u64 + 64)?;
                cells_with_unit_format.insert((line, column), displayed_text);
            }
        }
        sheets.push(Sheet {
            name,
            number: index + 1,
            hidden,
            separator: None,
            code_page: None,
            rows,
            cells_with_unit_format,
            annotations,
        });
    }
    Ok(sheets)
}

/// Extracts the divisor and unit text from a number format such as `0.0" t"`. Each comma after the digits divides by
/// 1,000.
fn parse_format_unit(format: &str) -> Option<(f64, String)> {
    let (mut unit, mut digits, mut chars) = (String::new(), String::new(), format.chars());
    while let Some(c) = chars.next() {
        match c {
            ';' => break,
            '"' => unit.extend(chars.by_ref().take_while(|c| *c != '"')),
            '\\' => unit.extend(chars.next()),
            '_' | '*' => drop(chars.next()),
            '[' => drop(chars.find(|c| *c == ']')),
            '0' | '#' | '?' | ',' => digits.push(c),
            't' | 'T' | 'k' | 'K' | 'g' if !format.contains("General") => unit.push(c),
            _ => {}
        }
    }
    let divisor = digits
        .chars()
        .rev()
        .take_while(|c| *c == ',')
        .fold(1.0, |divisor, _| divisor * 1e3);
    unit.contains(char::is_alphabetic)
        .then(|| (divisor, unit.trim().to_owned()))
}

pub(super) fn workbook_error(error: impl std::fmt::Display) -> TableError {
    TableError::Workbook(error.to_string().chars().take(200).collect())
}

/// Yields the data that follows each local file header in a ZIP archive.
fn packed_parts(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    const SIGNATURE: &[u8] = b"PK\x03\x04";
    /// The fixed part of a local file header, which ends with the lengths of the name and of the extra field.
    const HEADER_BYTES: usize = 30;
    let headers = bytes
        .windows(HEADER_BYTES)
        .enumerate()
        .filter(|(_, header)| header.starts_with(SIGNATURE));
    headers.map(move |(offset, header)| {
        let length = |offset: usize| usize::from(u16::from_le_bytes([header[offset], header[offset + 1]]));
        bytes
            .get(offset + HEADER_BYTES + length(26) + length(28)..)
            .unwrap_or_default()
    })
}

/// Decompresses and visits the parts of a possibly damaged archive, up to the size and entry limits.
pub(crate) fn inflate_parts(bytes: &[u8], mut visit: impl FnMut(&[u8])) {
    let mut remaining = UNPACKED_BYTES_MAX;
    for data in packed_parts(bytes).take(ARCHIVE_ENTRIES_MAX as usize) {
        let (mut decoder, mut part) = (DeflateDecoder::new(data), Vec::new());
        // Ignore errors and use the data decoded so far.
        let _ = decoder.by_ref().take(remaining).read_to_end(&mut part);
        remaining = remaining.saturating_sub(decoder.total_out().max(decoder.total_in()));
        visit(&part);
    }
}

/// Rejects an archive that decompresses to more than `limit` bytes, or to too many elements. Declared sizes are
/// untrusted, so the data after every local file header is inflated and counted.
fn check_unpacked_size(bytes: &[u8], limit: u64) -> Result<(), TableError> {
    let mut entry_budget = Budget::new(ARCHIVE_ENTRIES_MAX, "parts");
    let mut size_budget = Budget::new(limit, "bytes when unpacked");
    let mut element_budget = Budget::new(OTHER_ELEMENTS_MAX, "elements");
    size_budget.spend(bytes.len() as u64)?;
    element_budget.spend(count_other_elements(bytes))?;
    let mut part = Vec::new();
    for data in packed_parts(bytes) {
        entry_budget.spend(1)?;
        let mut decoder = DeflateDecoder::new(data);
        part.clear();
        // An uncompressed entry fails to inflate, but was already counted with the archive.
        let _ = decoder.by_ref().take(limit + 1).read_to_end(&mut part);
        size_budget.spend(decoder.total_out().max(decoder.total_in()))?;
        element_budget.spend(count_other_elements(&part))?;
    }
    Ok(())
}

/// Counts the start tags that are not those of a row, a cell or its content.
fn count_other_elements(xml: &[u8]) -> u64 {
    let names = xml.split(|byte| *byte == b'<').skip(1).filter_map(|tag| {
        let name = tag.split(|byte| matches!(byte, 0..=b' ' | b'/' | b'>')).next()?;
        name.rsplit(|byte| *byte == b':').next()
    });
    let others = names.filter(|name| !matches!(*name, b"" | b"row" | b"c" | b"v" | b"f" | b"is" | b"t"));
    others.count() as u64
}

/// Formats a cell as it would appear in a CSV file. Formulas yield their cached value.
fn cell_text<'c>(cell: &'c DataRef<'_>, format_time: TimeFormat) -> Cow<'c, str> {
    match cell {
        DataRef::Empty => "".into(),
        DataRef::SharedString(text) => (*text).into(),
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => text.into(),
        DataRef::Bool(value) => u8::from(*value).to_string().into(),
        DataRef::Int(value) => value.to_string().into(),
        DataRef::Float(value) => format_number(*value).into(),
        DataRef::DateTime(value) => format_time(value).into(),
        DataRef::Error(error) => error.to_string().into(),
    }
}

/// Formats a number unambiguously: 1.234 gets a trailing zero, so that its point is not read as a thousands separator.
fn format_number(value: f64) -> String {
    let text = value.to_string();
    match text.contains('.') && infer_mark(&text).is_none() {
        true => text + "0",
        false => text,
    }
}

/// Formats a date as ISO 8601. A duration, or a time without a date, is formatted in seconds.
pub(super) fn format_datetime(value: &ExcelDateTime) -> String {
    let days = value.as_f64();
    if value.is_duration() || !(1.0..DATE_SERIAL_END).contains(&days) {
        return format_number((days * 86_400_000.0).round() / 1_000.0);
    }
    match value.to_ymd_hms_milli() {
        (year, month, day, 0, 0, 0, _) => format!("{year:04}-{month:02}-{day:02}"),
        (year, month, day, hour, minute, second, _) => {
            format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}")
        }
    }
}

/// Formats a date, a time of day or both as ISO 8601. Second 0 is left out, since the device may record only minutes.
pub(super) fn format_clock_time(value: &ExcelDateTime) -> String {
    let text = match (value.as_f64() * 86_400.0).round() as u64 {
        seconds @ ..86_400 => format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60),
        _ => format_datetime(value),
    };
    text.strip_suffix(":00").unwrap_or(&text).to_owned()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::Table;
    use super::super::test_workbook::{workbook, zip};
    use super::*;

    const TITLE: &str = "<row r='1'><c r='A1' t='inlineStr'><is><t>Export</t></is></c></row>";
    const TABLE: &str = "<row r='3'><c r='B3' t='s'><v>0</v></c><c r='C3' t='inlineStr'><is><t>Mass</t></is></c>\
        <c r='D3' t='inlineStr'><is><t>Day</t></is></c></row>\
        <row r='4'><c r='B4'><v>11</v></c><c r='C4'><f>A1/2</f><v>1.234</v></c><c r='D4' s='1'><v>43832</v></c></row>\
        <row r='6'><c r='B6' t='b'><v>1</v></c><c r='C6'><v>2E3</v></c></row>";

    #[test]
    fn reads_values_and_row_numbers_from_matching_sheet() {
        let bytes = workbook(&[TITLE, &format!("{TITLE}{TABLE}")]);
        let mut table = Table::read(&bytes, &["Name", "Mass", "Day"]).unwrap();
        table.infer_decimal_mark(std::iter::once(2)).unwrap();
        let rows = table
            .rows()
            .map(|row| (row.line, row.text(1), row.number(2), row.text(3)));
        assert_eq!(
            Vec::from_iter(rows),
            [(4, "11", Ok(1.234), "2020-01-02"), (6, "1", Ok(2_000.0), "")]
        );
    }

    #[test]
    fn errors_identify_the_sheet_corruption_or_limit() {
        let message = |bytes: &[u8]| Table::read(bytes, &["Name", "Price"]).unwrap_err().to_string();
        let bytes = workbook(&[TITLE, TABLE]);
        assert_eq!(
            message(&bytes),
            "sheet \"S2\", row 3: there is no column \"Price\"; the columns are Name, Mass, Day"
        );
        assert!(message(&workbook(&[TITLE])).contains("the first line is \"Export\""));
        assert!(message(&bytes[..bytes.len() - 30]).contains("the Excel workbook cannot be read"));
        assert!(message(&workbook(&[&format!("{TABLE}{TITLE}")])).contains("row 1 are out of order"));
        let wide_rows: String = (1..1_100)
            .map(|n| format!("<row r='{n}'><c r='XFD{n}'><v>1</v></c></row>"))
            .collect();
        assert!(message(&workbook(&[&wide_rows])).contains("more than 16777216 cells"));
    }

    #[test]
    fn two_matching_sheets_are_an_error() {
        let error = Table::read(&workbook(&[TABLE, TITLE, TABLE]), &["Name"]).unwrap_err();
        assert_eq!(error, TableError::Sheets("S1".to_owned(), "S3".to_owned()));
    }

    #[test]
    fn size_limit_applies_to_decompressed_data() {
        let bomb = zip(&[("xl/sharedStrings.xml".to_owned(), " ".repeat(200_000))]);
        assert!(bomb.len() < 10_000 && check_unpacked_size(&bomb, 210_000).is_ok());
        assert!(matches!(
            check_unpacked_size(&bomb, 100_000),
            Err(TableError::WorkbookSize { .. })
        ));
    }

    #[test]
    fn styles_are_counted_before_they_are_loaded() {
        let styles = "<x:xf/>".repeat(OTHER_ELEMENTS_MAX as usize + 1);
        let error = Table::read(&workbook(&[&styles]), &["Name"]).unwrap_err();
        assert!(error.to_string().contains("more than 2000000 elements"), "{error}");
        assert_eq!(count_other_elements(TABLE.as_bytes()), 0);
    }

    #[test]
    fn a_workbook_is_read_as_a_container_list() {
        let cell = |at: &str, text: &str| format!("<c r='{at}' t='inlineStr'><is><t>{text}</t></is></c>");
        let header = [
            cell("A3", "Container No."),
            cell("B3", "Weight (t)"),
            cell("C3", "HS code"),
        ]
        .concat();
        let number = cell("A4", "MSKU1234565");
        let rows = format!(
            "{TITLE}<row r='3'>{header}</row><row r='4'>{number}<c r='B4'><v>1.234</v></c><c r='C4'><v>90111</v></c></row>"
        );
        let list = crate::container_list::read(&workbook(&[&rows]), || [0; 16]).unwrap();
        let item = &list.rows[0].container.as_ref().unwrap().manifest.goods[0];
        assert_eq!(
            (item.gross_mass_g, item.commodity_code.as_str()),
            (Some(1_234_000), "090111")
        );
    }

    proptest! {
        #[test]
        fn mutated_sheets_never_panic(at in 0..TABLE.len(), len in 0_usize..8, text in "[0-9]{0,12}|[A-Z]{0,9}|[ -~]{0,6}") {
            let rows = format!("{}{text}{}", &TABLE[..at], &TABLE[(at + len).min(TABLE.len())..]);
            let _ = Table::read(&workbook(&[&rows]), &["Name"]);
        }
    }
}
