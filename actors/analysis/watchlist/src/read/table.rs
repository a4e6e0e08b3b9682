//! Delimited text: finds the separator and the header, and reads the rows one at a time.

use std::io::Read as _;

use csv::StringRecord;

use crate::error::ListError;

/// The candidate separators. The first (0x1F) never occurs in text, so it keeps "Acme, Inc." in one cell of a
/// single-column table.
const SEPARATORS: [u8; 5] = [0x1f, b',', b';', b'\t', b'|'];
/// The header must be within this many rows; a title may precede it.
const HEADER_SEARCH_ROWS: usize = 20;
const MAX_COLUMNS: usize = 1_000;
/// Appended to the input to detect an unclosed quote. Normally the sentinel is parsed as a row of its own, but after an
/// unclosed quote it becomes part of the quoted cell.
const SENTINEL: &str = "\n\u{1}";

/// A row with its 1-based line number.
#[derive(Debug, Clone)]
pub(crate) struct Row {
    pub(crate) line: u64,
    pub(crate) cells: StringRecord,
}

impl Row {
    /// Returns the trimmed cell, or an empty string if the column or cell is absent.
    pub(crate) fn get(&self, column: impl Into<Option<usize>>) -> &str {
        column
            .into()
            .and_then(|column| self.cells.get(column))
            .unwrap_or_default()
            .trim()
    }

    pub(crate) fn error(&self, problem: String) -> ListError {
        ListError::Row {
            line: self.line,
            problem,
        }
    }
}

/// The header row of a table.
pub(crate) struct Header {
    pub(crate) row: Row,
    /// Column names as lower-case ASCII letters and digits.
    pub(crate) names: Vec<String>,
    known_count: usize,
}

impl Header {
    /// Returns the first row with at least two known column names, or else the first row with one.
    pub(crate) fn find(rows: impl Iterator<Item = Row>, is_known: impl Fn(&str) -> bool) -> Option<Self> {
        let headers = rows
            .take(HEADER_SEARCH_ROWS)
            .filter(|row| row.cells.len() <= MAX_COLUMNS)
            .map(|row| {
                let names: Vec<String> = row.cells.iter().map(normalize_header).collect();
                let known_count = names.iter().filter(|name| is_known(name)).count();
                Self {
                    row,
                    names,
                    known_count,
                }
            });
        headers
            .filter(|header| header.known_count > 0)
            .min_by_key(|header| header.known_count < 2)
    }

    /// Returns the column index of the first of `names` that is present.
    pub(crate) fn position(&self, names: &[&str]) -> Option<usize> {
        names
            .iter()
            .find_map(|wanted| self.names.iter().position(|name| name == wanted))
    }
}

pub(crate) fn normalize_header(name: &str) -> String {
    let mut name = any_ascii::any_ascii(&String::from_iter(name.chars().take(100)));
    name.retain(|c| c.is_ascii_alphanumeric());
    name.to_ascii_lowercase()
}

/// Delimited text with a header.
pub(crate) struct Table<'t> {
    pub(crate) text: &'t str,
    pub(crate) header: Header,
    separator: u8,
}

impl<'t> Table<'t> {
    /// Chooses the separator that yields the most known column names.
    pub(crate) fn find(text: &'t str, is_known: impl Fn(&str) -> bool) -> Option<Self> {
        let tables = SEPARATORS.into_iter().filter_map(|separator| {
            let header = Header::find(rows(text, separator).map_while(Result::ok), &is_known)?;
            Some(Self {
                text,
                header,
                separator,
            })
        });
        tables.min_by_key(|table| (std::cmp::Reverse(table.header.known_count), table.header.row.line))
    }

    /// Returns the non-blank rows below the header.
    pub(crate) fn rows(&self) -> impl Iterator<Item = Result<Row, ListError>> {
        rows(self.text, self.separator).filter(|row| !row.as_ref().is_ok_and(|row| row.line <= self.header.row.line))
    }

    /// Returns the non-blank rows above the header.
    pub(crate) fn rows_above_header(&self) -> impl Iterator<Item = Row> {
        let rows = rows(self.text, self.separator).map_while(Result::ok);
        rows.take_while(|row| row.line < self.header.row.line)
    }

    /// Like [`Self::rows`], but every row must have a cell for each column.
    pub(crate) fn full_width_rows(&self) -> impl Iterator<Item = Result<Row, ListError>> {
        require_width(self.rows(), self.header.names.len())
    }
}

/// Parses the non-blank rows of `text`.
pub(crate) fn rows(text: &str, separator: u8) -> impl Iterator<Item = Result<Row, ListError>> {
    let mut records = csv::ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(separator)
        .from_reader(text.as_bytes().chain(SENTINEL.as_bytes()))
        .into_records()
        .peekable();
    // Count lines here, because the `csv` crate's line numbers ignore blank lines before a row and lag behind after
    // CRLF.
    let (mut line, mut counted_bytes) = (1, 0);
    std::iter::from_fn(move || {
        loop {
            let cells = match records.next()? {
                Ok(cells) => cells,
                Err(error) => {
                    return Some(Err(ListError::Row {
                        line,
                        problem: error.to_string(),
                    }));
                }
            };
            let bytes = text.as_bytes();
            let mut start = cells
                .position()
                .map_or(counted_bytes, |position| position.byte() as usize);
            while matches!(bytes.get(start), Some(b'\r' | b'\n')) {
                start += 1;
            }
            let is_break = |offset: &usize| match bytes.get(*offset) {
                Some(b'\r') => bytes.get(offset + 1) != Some(&b'\n'),
                byte => byte == Some(&b'\n'),
            };
            line += (counted_bytes..start).filter(is_break).count() as u64;
            counted_bytes = start;
            if records.peek().is_none() {
                let cause = format!("the quote opened in line {line} is never closed");
                return cells
                    .as_slice()
                    .ends_with(SENTINEL)
                    .then_some(Err(ListError::Truncated(cause)));
            }
            if !cells.as_slice().trim().is_empty() {
                return Some(Ok(Row { line, cells }));
            }
        }
    })
}

/// Rejects rows with too few cells or with surplus values. A short last row means that the file is truncated.
pub(crate) fn require_width(
    rows: impl Iterator<Item = Result<Row, ListError>>,
    width: usize,
) -> impl Iterator<Item = Result<Row, ListError>> {
    let mut rows = rows.peekable();
    std::iter::from_fn(move || {
        Some(rows.next()?.and_then(|row| {
            if row.cells.len() >= width && !has_extra_values(&row, width) {
                Ok(row)
            } else {
                let last = rows.peek().is_none();
                Err(width_error(&row, width, last))
            }
        }))
    })
}

pub(crate) fn has_extra_values(row: &Row, width: usize) -> bool {
    row.cells.iter().skip(width).any(|cell| !cell.trim().is_empty())
}

pub(crate) fn width_error(row: &Row, width: usize, is_last_row: bool) -> ListError {
    let found = row.cells.len();
    if is_last_row && found < width {
        ListError::Truncated(format!(
            "the last row (line {}) has {found} of {width} columns",
            row.line
        ))
    } else {
        row.error(format!(
            "expected {width} columns and found {found}; put quotes around values that contain the separator"
        ))
    }
}
