//! Reads the sheets of an Excel workbook as rows of text, with bounded memory.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Cursor, Read as _};

use calamine::{DataRef, Reader as _, Xlsx, XlsxError};
use csv::StringRecord;

use super::table::Row;
use super::{check_limit, quoted};
use crate::error::ListError;
use crate::list::MAX_FILE_BYTES;

/// The maximum number of cells in a workbook, including empty cells before a row's last value.
const MAX_CELLS: usize = 16_000_000;
const MAX_SHEETS: usize = 256;
/// The placeholder for an error, a date, or a formula that was saved without its result.
pub(super) const UNREADABLE_CELL: &str = "\u{fffc}";
/// Spreadsheets store 15 significant digits, so numbers this large may have been rounded.
const ROUNDING_THRESHOLD: f64 = 1e15;
const MAX_FORMAT_BYTES: usize = 100;

/// A worksheet without its empty rows.
pub(super) struct Sheet {
    pub(super) name: String,
    pub(super) rows: Vec<Row>,
}

pub(super) fn read_sheets(bytes: &[u8], warnings: &mut Vec<String>) -> Result<Vec<Sheet>, ListError> {
    check_archive(bytes)?;
    let mut workbook = Xlsx::new(Cursor::new(bytes)).map_err(workbook_error)?;
    let names = workbook.sheet_names();
    check_limit(names.len(), MAX_SHEETS, "sheets")?;
    let (mut cell_count, mut text_bytes) = (0_usize, 0);
    let mut sheets = Vec::new();
    for name in names {
        let mut reader = match workbook.worksheet_cells_reader(&name) {
            Err(XlsxError::NotAWorksheet(_)) => continue,
            reader => reader.map_err(workbook_error)?,
        };
        // The cell reader returns either formulas or styles, so two passes are needed. Read errors are reported by the
        // second pass.
        let mut uncalculated = BTreeSet::new();
        while let Ok(Some(cell)) = reader.next_cell_with_formula_metadata() {
            // Writers that do not evaluate formulas save either no result or 0.
            if cell.formula.is_some() && matches!(cell.value, DataRef::Empty | DataRef::Float(0.0)) {
                uncalculated.insert(cell.pos);
            }
        }
        drop(reader);
        let mut reader = workbook.worksheet_cells_reader(&name).map_err(workbook_error)?;
        let (mut rows, mut rounded_line_by_column): (Vec<Row>, _) = (Vec::new(), BTreeMap::new());
        while let Some((cell, style)) = reader.next_cell_with_style_id().map_err(workbook_error)? {
            let (line, column) = (u64::from(cell.get_position().0) + 1, cell.get_position().1 as usize);
            let text = match cell.get_value() {
                _ if uncalculated.contains(&cell.get_position()) => UNREADABLE_CELL.to_owned(),
                DataRef::SharedString(text) => (*text).to_owned(),
                DataRef::String(text) => text.clone(),
                DataRef::Int(number) => number.to_string(),
                DataRef::Float(number) => {
                    if *number >= ROUNDING_THRESHOLD {
                        rounded_line_by_column.entry(column + 1).or_insert(line);
                    }
                    let format = reader
                        .styles()
                        .get(style)
                        .and_then(|style| style.number_format.as_ref());
                    let digits = number.to_string();
                    format
                        .and_then(|format| apply_number_format(&digits, &format.format_code))
                        .unwrap_or(digits)
                }
                DataRef::Bool(value) => value.to_string(),
                DataRef::Empty => continue,
                _ => UNREADABLE_CELL.to_owned(),
            };
            text_bytes += text.len();
            check_limit(text_bytes, MAX_FILE_BYTES, "bytes of text")?;
            if text.trim().is_empty() {
                continue;
            }
            if rows.last().is_none_or(|row| row.line < line) {
                rows.push(Row {
                    line,
                    cells: StringRecord::new(),
                });
            }
            let Some(row) = rows
                .last_mut()
                .filter(|row| row.line == line && row.cells.len() <= column)
            else {
                return Err(workbook_error(format!("the cells of row {line} are out of order")));
            };
            let gap = column - row.cells.len();
            cell_count = cell_count.saturating_add(gap + 1);
            check_limit(cell_count, MAX_CELLS, "cells")?;
            row.cells.extend(std::iter::repeat_n("", gap));
            row.cells.push_field(&text);
        }
        warnings.extend(rounded_line_by_column.iter().map(|(column, line)| {
            let problem =
                "a spreadsheet rounds numbers of over 15 digits; format the column as text and enter them again";
            format!("sheet {}, row {line}, column {column}: {problem}", quoted(&name))
        }));
        sheets.push(Sheet { name, rows });
    }
    Ok(sheets)
}

/// Formats an integer with the leading zeros and literal letters of a number format such as `"DE"000-000`.
fn apply_number_format(digits: &str, format: &str) -> Option<String> {
    if format.len() > MAX_FORMAT_BYTES || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let (mut prefix, mut suffix, mut width, mut chars) = (String::new(), String::new(), 0, format.chars());
    while let Some(c) = chars.next() {
        let literal = if width == 0 { &mut prefix } else { &mut suffix };
        match c {
            ';' => break,
            '.' if format.matches('.').count() == 1 || format.contains(';') => break,
            '0' => width += 1,
            '"' => literal.extend(chars.by_ref().take_while(|c| *c != '"')),
            '\\' => literal.extend(chars.next()),
            '_' | '*' => _ = chars.next(),
            '[' => _ = chars.find(|c| *c == ']'),
            _ => {}
        }
    }
    let shown = format!("{prefix}{digits:0>width$}{suffix}");
    (width > 1).then(|| shown.replace(|c: char| !c.is_alphanumeric(), ""))
}

/// Unpacks every member once, which verifies its checksum and measures its real size.
fn check_archive(bytes: &[u8]) -> Result<(), ListError> {
    let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).map_err(workbook_error)?;
    if archive.index_for_name("xl/workbook.xml").is_none() {
        return Err(ListError::Unsupported(
            "it is a ZIP archive and not an xlsx workbook".to_owned(),
        ));
    }
    let mut unpacked = 0;
    for index in 0..archive.len() {
        let mut member = archive
            .by_index(index)
            .map_err(workbook_error)?
            .take(MAX_FILE_BYTES as u64 + 1);
        unpacked += io::copy(&mut member, &mut io::sink()).map_err(workbook_error)? as usize;
        check_limit(unpacked, MAX_FILE_BYTES, "bytes when unpacked")?;
    }
    Ok(())
}

fn workbook_error(error: impl std::fmt::Display) -> ListError {
    ListError::Workbook(error.to_string().chars().take(200).collect())
}
