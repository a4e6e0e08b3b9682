//! Reads the sheets of an Excel workbook as rows of text, with bounded memory.

use std::io::{self, Cursor, Read as _};

use calamine::{DataRef, Reader as _, Xlsx, XlsxError};
use csv::StringRecord;

use super::check_limit;
use super::table::Row;
use crate::error::ListError;
use crate::list::MAX_FILE_BYTES;

/// Includes the empty cells before a row's last value.
const MAX_CELLS: usize = 16_000_000;
const MAX_SHEETS: usize = 256;

/// A worksheet without its empty rows.
pub(super) struct Sheet {
    pub(super) name: String,
    pub(super) rows: Vec<Row>,
}

pub(super) fn sheets(bytes: &[u8]) -> Result<Vec<Sheet>, ListError> {
    check_archive(bytes)?;
    let mut workbook = Xlsx::new(Cursor::new(bytes)).map_err(damaged)?;
    let names = workbook.sheet_names();
    check_limit(names.len(), MAX_SHEETS, "sheets")?;
    let (mut cell_count, mut text_bytes) = (0_usize, 0);
    let mut sheets = Vec::new();
    for name in names {
        let mut reader = match workbook.worksheet_cells_reader(&name) {
            Err(XlsxError::NotAWorksheet(_)) => continue,
            reader => reader.map_err(damaged)?,
        };
        let mut rows: Vec<Row> = Vec::new();
        while let Some(cell) = reader.next_cell().map_err(damaged)? {
            let text = match cell.get_value() {
                DataRef::SharedString(text) => (*text).to_owned(),
                DataRef::String(text) => text.clone(),
                DataRef::Int(number) => number.to_string(),
                DataRef::Float(number) => number.to_string(),
                DataRef::Bool(value) => value.to_string(),
                _ => continue,
            };
            text_bytes += text.len();
            check_limit(text_bytes, MAX_FILE_BYTES, "bytes of text")?;
            if text.trim().is_empty() {
                continue;
            }
            let (line, column) = (u64::from(cell.get_position().0) + 1, cell.get_position().1 as usize);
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
                return Err(damaged(format!("the cells of row {line} are out of order")));
            };
            let gap = column - row.cells.len();
            cell_count = cell_count.saturating_add(gap + 1);
            check_limit(cell_count, MAX_CELLS, "cells")?;
            row.cells.extend(std::iter::repeat_n("", gap));
            row.cells.push_field(&text);
        }
        sheets.push(Sheet { name, rows });
    }
    Ok(sheets)
}

/// Unpacks every member once, which verifies its checksum and measures its real size.
fn check_archive(bytes: &[u8]) -> Result<(), ListError> {
    let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).map_err(damaged)?;
    if archive.index_for_name("xl/workbook.xml").is_none() {
        return Err(ListError::Unsupported(
            "it is a ZIP archive and not an xlsx workbook".to_owned(),
        ));
    }
    let mut unpacked = 0;
    for index in 0..archive.len() {
        let mut member = archive
            .by_index(index)
            .map_err(damaged)?
            .take(MAX_FILE_BYTES as u64 + 1);
        unpacked += io::copy(&mut member, &mut io::sink()).map_err(damaged)? as usize;
        check_limit(unpacked, MAX_FILE_BYTES, "bytes when unpacked")?;
    }
    Ok(())
}

fn damaged(error: impl std::fmt::Display) -> ListError {
    ListError::Workbook(error.to_string().chars().take(200).collect())
}
