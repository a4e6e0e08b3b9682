//! Describes a list's columns, so that a clerk can choose their meanings even if the list is refused.

use std::collections::BTreeSet;

use super::columns::{Column, column_letters};
use super::layout::{cell, header_rows, non_empty_cells, parse_columns};
use super::mapping::{Mapping, can_be_ignored, header_key};
use super::values::find_container_numbers;
use super::{COLUMNS_SHOWN_MAX, ROWS_MAX};
use crate::table::{Sheet, excerpt};
use crate::unread::Relevance;

/// A longer header is named by its position.
const HEADER_BYTES_MAX: usize = 200;

/// A column of a list, and how it is understood.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ColumnPreview {
    /// The column's name in a [`Mapping`]: its header, or a position such as `column H` if that is blank or repeated.
    pub name: String,
    /// Spreadsheet column letters, such as `AB`.
    pub letter: String,
    /// Header text, joined if it spans several rows.
    pub header: String,
    /// The start of the first cell with words, or else of the first with a value. May be personal data.
    pub sample: String,
    /// One of [`Mapping::meanings`].
    pub meaning: String,
    /// Whether the meaning has the content screened, as goods, a party, an address or remarks.
    pub is_screened: bool,
    /// Whether a mapping may ignore the column.
    pub can_be_ignored: bool,
}

/// Guesses an unrecognised header: the fullest row above the first container number, and its number of cells.
fn guess_header(sheet: &Sheet) -> Option<(usize, usize)> {
    let has_container = |text| find_container_numbers(text).next().is_some();
    let end = sheet.rows.iter().position(|(_, row)| row.iter().any(has_container))?;
    let widths = sheet.rows[..end].iter().map(|(_, row)| non_empty_cells(row).count());
    widths.enumerate().rev().max_by_key(|(_, width)| *width)
}

/// Returns the columns of all visible tables, each name once. The result is empty if the file is not a table.
pub fn preview_columns(bytes: &[u8], mapping: &Mapping) -> Vec<ColumnPreview> {
    let score = |sheet: &Sheet| match header_rows(sheet, mapping).first() {
        Some((_, recognised_count)) => usize::MAX / 2 + recognised_count,
        None => guess_header(sheet).map_or(0, |(_, width)| width),
    };
    let sheets = Sheet::read_all(bytes, mapping.locale, ROWS_MAX, score).unwrap_or_default();
    let (mut previews, mut seen) = (Vec::new(), BTreeSet::new());
    for sheet in sheets.iter().filter(|sheet| !sheet.hidden) {
        let mut headers = header_rows(sheet, mapping);
        if headers.is_empty() {
            headers.extend(guess_header(sheet));
        }
        let ends = headers
            .iter()
            .skip(1)
            .map(|(index, _)| *index)
            .chain([sheet.rows.len()]);
        for ((start, _), end) in headers.iter().zip(ends) {
            let (rows, columns) = parse_columns(sheet, *start, 0, mapping);
            let keys = Vec::from_iter(columns.iter().map(|(header, _)| header_key(header)));
            for (index, (header, meaning)) in columns.iter().enumerate() {
                let letter = column_letters(index);
                let is_named = (1..=HEADER_BYTES_MAX).contains(&header.len())
                    && keys.iter().filter(|key| **key == keys[index]).count() == 1;
                let name = if is_named {
                    header.clone()
                } else {
                    format!("column {letter}")
                };
                let mut cells = sheet.rows[rows.end.min(end)..end]
                    .iter()
                    .map(|(_, row)| cell(row, index));
                let sample = cells
                    .clone()
                    .find(|text| Relevance::of_unknown_field(text) == Relevance::Text)
                    .or_else(|| cells.find(|text| !text.is_empty()));
                if previews.len() == COLUMNS_SHOWN_MAX {
                    return previews;
                } else if (sample.is_some() || !header.is_empty()) && seen.insert(header_key(&name)) {
                    previews.push(ColumnPreview {
                        name,
                        letter,
                        header: if is_named { header.clone() } else { excerpt(header) },
                        sample: excerpt(sample.unwrap_or_default()),
                        meaning: meaning.to_string(),
                        is_screened: meaning.column.is_screened()
                            || matches!(meaning.column, Column::Address(_) | Column::Remarks),
                        can_be_ignored: can_be_ignored(header),
                    });
                }
            }
        }
    }
    previews
}
