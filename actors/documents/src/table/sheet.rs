//! Loads a whole worksheet or text file as rows of cells, for parsers that locate tables themselves.

use std::collections::BTreeMap;

use csv::StringRecord;
use portcullis_domain::text_file;

use super::annotations::Annotations;
use super::{SEPARATORS, TableError, header, reader, workbook};
use crate::file_type;

/// Number of rows sampled to detect a text file's separator.
const SAMPLE_ROWS: usize = 200;

/// A worksheet, or a text file.
#[derive(Debug, Default)]
pub(crate) struct Sheet {
    pub(crate) name: String,
    /// The 1-based position in the workbook.
    pub(crate) number: usize,
    pub(crate) hidden: bool,
    /// `None` for a workbook.
    pub(crate) separator: Option<u8>,
    /// The non-empty rows, with their 1-based line numbers.
    pub(crate) rows: Vec<(u64, StringRecord)>,
    /// The displayed text, such as `24.5 t`, of cells whose number format includes a unit. Keyed by (line, column).
    pub(crate) cells_with_unit_format: BTreeMap<(u64, usize), String>,
    pub(crate) annotations: Annotations,
}

/// Returns the non-empty sheets. A text file is split with the separator that gets the highest `score`.
pub(crate) fn read_sheets(bytes: &[u8], score: impl Fn(&Sheet) -> usize) -> Result<Vec<Sheet>, TableError> {
    let mut sheets = if file_type::detect(bytes) == Some(file_type::EXCEL_WORKBOOK) {
        workbook::read_sheets(bytes)?
    } else {
        let text = text_file::decode(bytes).map_err(|error| file_type_error(bytes).unwrap_or(error.into()))?;
        let score = |separator: &u8| parse_text(&text, *separator, SAMPLE_ROWS).map_or(0, |sample| score(&sample));
        let best = SEPARATORS
            .into_iter()
            .rev()
            .map(|(separator, _)| separator)
            .max_by_key(score);
        vec![parse_text(&text, best.unwrap_or(b','), usize::MAX)?]
    };
    sheets.retain(|sheet| {
        !sheet.rows.is_empty() || !sheet.annotations.floating_texts.is_empty() || !sheet.annotations.pictures.is_empty()
    });
    Ok(sheets)
}

/// Builds the error for a file in which no header was found.
pub(crate) fn no_header_error(bytes: &[u8], sheets: &[Sheet], required: &[&str]) -> TableError {
    let first = sheets
        .iter()
        .flat_map(|sheet| &sheet.rows)
        .take(1)
        .flat_map(|(_, row)| row);
    file_type_error(bytes).unwrap_or_else(|| header::not_found_error(required, &Vec::from_iter(first).join(", ")))
}

fn file_type_error(bytes: &[u8]) -> Option<TableError> {
    let name =
        file_type::detect(bytes).filter(|name| ![file_type::CSV_TABLE, file_type::EXCEL_WORKBOOK].contains(name));
    name.map(TableError::FileType)
}

fn parse_text(text: &str, separator: u8, limit: usize) -> Result<Sheet, TableError> {
    let (mut rows, mut line, mut offset) = (Vec::new(), 1, 0);
    let bytes = text.as_bytes();
    for row in reader(text, separator).into_records() {
        let row = row.map_err(|error| TableError::Quotes(error.to_string()))?;
        // The position that the CSV parser reports for a row lies before any blank lines that it skipped. Count those
        // line breaks too, to get the row's real line number.
        let start = row.position().map_or(0, |position| position.byte() as usize);
        while let Some(byte) = bytes
            .get(offset)
            .filter(|byte| offset < start || matches!(byte, b'\n' | b'\r'))
        {
            offset += 1;
            line += u64::from(*byte == b'\n' || (*byte == b'\r' && bytes.get(offset) != Some(&b'\n')));
        }
        if row.iter().any(|cell| !cell.trim().is_empty()) {
            rows.push((line, row));
        }
        if rows.len() == limit {
            break;
        }
    }
    Ok(Sheet {
        number: 1,
        separator: Some(separator),
        rows,
        ..Sheet::default()
    })
}
