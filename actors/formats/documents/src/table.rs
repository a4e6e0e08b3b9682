//! Reads tables from Excel workbooks or from text delimited by commas, semicolons, tabs or bars. Accepts a
//! title above the header, columns in any order, and a decimal point or comma.
//!
//! Columns are located by name, and the separator or sheet that yields those names is selected. An ambiguous number
//! such as `1.234` is resolved from the table's other numbers or rejected with its line number; it is never guessed.
#![allow(clippy::missing_errors_doc, reason = "the errors describe themselves")]

mod annotations;
pub(crate) mod dates;
pub mod devices;
mod header;
mod locale;
mod picture;
mod sheet;
mod split;
#[cfg(test)]
pub(crate) mod test_workbook;
mod totals;
mod workbook;

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::decimal::{DecimalError, DecimalMark, ascii_digits, infer_mark, normalize_decimal};
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::text_file::TextDecodeError;
use thiserror::Error;
use unicode_normalization::UnicodeNormalization as _;

use self::header::{Header, normalize_name};
pub use self::locale::Locale;
pub(crate) use self::sheet::{Sheet, no_header_error};
pub use self::totals::RunningSum;
pub(crate) use self::workbook::inflate_parts;

/// Candidate column separators, with their names for error messages.
const SEPARATORS: [(u8, &str); 4] = [(b',', "commas"), (b';', "semicolons"), (b'\t', "tabs"), (b'|', "bars")];

/// An error from reading a table or locating its required columns.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}", self.detail())]
pub enum TableError {
    /// Not text in a supported encoding.
    #[error(transparent)]
    Text(#[from] TextDecodeError),
    /// There is no header.
    Header {
        /// Some of the required columns.
        wanted: String,
        /// The first line, shortened.
        found: String,
    },
    /// Columns are missing.
    Column {
        /// The header's 1-based line number.
        line: u64,
        /// The missing columns.
        missing: String,
        /// The column separator.
        separator: &'static str,
        /// The columns found, truncated.
        found: String,
    },
    /// A row cannot be split into cells.
    Quotes(String),
    /// A row's length differs from the header's.
    Length {
        /// The 1-based line number.
        line: u64,
        /// The number of values in the row.
        found: usize,
        /// The number of columns in the header.
        wanted: usize,
        /// A hint at the likely cause.
        hint: &'static str,
    },
    /// The table mixes decimal points and decimal commas.
    Marks {
        /// A number with a point.
        point: Box<CellLocation>,
        /// A number with a comma.
        comma: Box<CellLocation>,
    },
    /// A file of another type.
    FileType(&'static str),
    /// A damaged workbook.
    Workbook(String),
    /// The workbook exceeds a size limit.
    WorkbookSize {
        /// The quantity that exceeds the limit.
        what: &'static str,
        /// The limit.
        limit: u64,
    },
    /// Columns are missing from the best-matching sheet.
    SheetColumn {
        /// Name of the sheet, shortened.
        sheet: String,
        /// The header's 1-based row number.
        line: u64,
        /// The missing columns.
        missing: String,
        /// The columns found, truncated.
        found: String,
    },
    /// Two sheets both have the required columns.
    Sheets(String, String),
    /// The text is not Unicode, and its code page is wrong or must be named.
    CodePage {
        /// The first line that is not UTF-8.
        line: usize,
        /// The office's code page, or the detected one.
        tried: &'static str,
    },
    /// The table has too many rows or columns.
    Limit {
        /// The quantity that exceeds the limit.
        what: &'static str,
        /// The limit.
        limit: usize,
    },
}

impl TableError {
    /// Returns the message in translatable form.
    pub fn detail(&self) -> Detail {
        match self {
            Self::Text(error) => error.detail(),
            Self::Header { wanted, found } => detail!("table-no-header", wanted, found = format!("{found:?}")),
            Self::Column {
                line,
                missing,
                separator,
                found,
            } => {
                let separator = Detail::from_phrase(separator);
                detail!("table-no-column", line, missing, separator, found)
            }
            Self::Quotes(quote) => detail!("table-quotes", quote),
            Self::Length {
                line,
                found,
                wanted,
                hint,
            } => detail!(
                "table-row-length",
                line,
                found,
                wanted,
                hint = Detail::from_phrase(hint)
            ),
            Self::Marks { point, comma } => detail!(
                "table-decimal-marks",
                point = point.detail(),
                comma = format!("{:?}", comma.value),
                line = comma.line,
                column = format!("{:?}", comma.column)
            ),
            Self::FileType(found) => detail!("table-file-type", found = Detail::from_phrase(found)),
            Self::Workbook(quote) => detail!("table-workbook-damaged", quote),
            Self::WorkbookSize { what, limit } => {
                detail!("table-workbook-limit", limit, what = Detail::from_phrase(what))
            }
            Self::SheetColumn {
                sheet,
                line,
                missing,
                found,
            } => detail!(
                "table-sheet-no-column",
                sheet = format!("{sheet:?}"),
                line,
                missing,
                found
            ),
            Self::Sheets(first, second) => detail!(
                "table-two-sheets",
                first = format!("{first:?}"),
                second = format!("{second:?}")
            ),
            Self::CodePage { line, tried } => detail!("table-code-page-unknown", line, tried),
            Self::Limit { what, limit } => detail!("list-limit", limit, what = Detail::from_phrase(what)),
        }
    }

    fn check_limit(count: usize, limit: usize, what: &'static str) -> Result<(), Self> {
        (count <= limit).then_some(()).ok_or(Self::Limit { what, limit })
    }

    /// Creates a `Length` error. Set `suspect_decimal_comma` if a decimal comma may have been mistaken for a column
    /// separator.
    pub(crate) fn row_length_mismatch(line: u64, found: usize, expected: usize, suspect_decimal_comma: bool) -> Self {
        let hint = match suspect_decimal_comma {
            true => detail!("reader-phrase-decimal-comma").to_phrase(),
            false => detail!("reader-phrase-check-separators").to_phrase(),
        };
        Self::Length {
            line,
            found,
            wanted: expected,
            hint,
        }
    }
}

/// A cell's location and content, for error messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CellLocation {
    /// The 1-based line number.
    pub line: u64,
    /// Name of the column.
    pub column: String,
    /// The cell's content, truncated.
    pub value: String,
}

impl CellLocation {
    pub(crate) fn detail(&self) -> Detail {
        let (column, value) = (format!("{:?}", self.column), format!("{:?}", self.value));
        detail!("table-cell", line = self.line, column, value)
    }
}

/// A parsed table that has all required columns.
#[derive(Debug)]
pub struct Table {
    /// The raw column names.
    header: Vec<String>,
    rows: Vec<(u64, csv::StringRecord)>,
    /// `None` for a workbook.
    separator: Option<u8>,
    decimal_mark: Option<DecimalMark>,
}

/// A row of a table.
#[derive(Debug, Clone, Copy)]
pub struct Row<'t> {
    /// The 1-based line number.
    pub line: u64,
    record: &'t csv::StringRecord,
    table: &'t Table,
}

impl Table {
    /// Reads a table that has at least the `required` columns.
    pub fn read(bytes: &[u8], required: &[&str]) -> Result<Self, TableError> {
        Self::read_in(bytes, required, Locale::default())
    }

    /// Like [`Self::read`], in an office's code page.
    pub(crate) fn read_in(bytes: &[u8], required: &[&str], locale: Locale) -> Result<Self, TableError> {
        let score = |sheet: &Sheet| Header::find(sheet, required).map_or(0, |header| header.match_count);
        let sheets = Sheet::read_all(bytes, locale, usize::MAX, score)?;
        locale.reject_detected_code_page(bytes, &sheets)?;
        Self::from_sheets(bytes, sheets, required)
    }

    /// Selects the table with the `required` columns among the sheets of the file `bytes`.
    pub(crate) fn from_sheets(bytes: &[u8], mut sheets: Vec<Sheet>, required: &[&str]) -> Result<Self, TableError> {
        let headers = (0..sheets.len())
            .rev()
            .filter_map(|index| Some((index, Header::find(&sheets[index], required)?)));
        let best = headers.max_by_key(|(_, header)| header.match_count);
        let (index, header) = best.ok_or_else(|| no_header_error(bytes, &sheets, required))?;
        let mut sheet = sheets.swap_remove(index);
        if let Some(missing) = header.describe_missing_columns(required) {
            let (line, found) = (header.line, header.display_names());
            let error = match SEPARATORS.into_iter().find(|(byte, _)| sheet.separator == Some(*byte)) {
                Some((_, separator)) => TableError::Column {
                    line,
                    missing,
                    separator,
                    found,
                },
                None => TableError::SheetColumn {
                    sheet: excerpt(&sheet.name),
                    line,
                    missing,
                    found,
                },
            };
            return Err(sheet::file_type_error(bytes).unwrap_or(error));
        }
        let has_columns =
            |other: &&Sheet| Header::find(other, required).is_some_and(|found| found.match_count == required.len());
        if let Some(other) = sheets.iter().find(has_columns) {
            return Err(TableError::Sheets(excerpt(&sheet.name), excerpt(&other.name)));
        }
        let (rows, columns) = (sheet.rows.split_off(header.row + 1), header.names.len());
        for (line, row) in rows.iter().filter(|_| sheet.separator.is_some()) {
            let has_extra_cells = row.iter().skip(columns).any(|cell| !cell.trim().is_empty());
            if row.len() < columns || has_extra_cells {
                let suspect_decimal_comma = has_extra_cells && sheet.separator == Some(b',');
                return Err(TableError::row_length_mismatch(
                    *line,
                    row.len(),
                    columns,
                    suspect_decimal_comma,
                ));
            }
        }
        Ok(Self {
            header: header.names,
            rows,
            separator: sheet.separator,
            decimal_mark: None,
        })
    }

    /// Returns the raw column names.
    pub fn header(&self) -> &[String] {
        &self.header
    }

    /// Returns the index of each column, keyed by its name in lower case without spaces.
    pub fn column_indices(&self) -> BTreeMap<String, usize> {
        let names = self.header.iter().map(|name| normalize_name(name)).enumerate().rev();
        names.map(|(index, name)| (name, index)).collect()
    }

    /// Returns the index of the column called `name`.
    pub fn column(&self, name: &str) -> Option<usize> {
        let wanted = normalize_name(name);
        self.header.iter().position(|found| normalize_name(found) == wanted)
    }

    /// Iterates over the non-empty rows.
    pub fn rows(&self) -> impl Iterator<Item = Row<'_>> {
        self.rows.iter().map(|(line, record)| Row {
            line: *line,
            record,
            table: self,
        })
    }

    /// Infers the table's decimal mark from the numbers in `columns`.
    pub fn infer_decimal_mark(&mut self, columns: impl Iterator<Item = usize> + Clone) -> Result<(), TableError> {
        let (mut first_point_cell, mut first_comma_cell) = (None, None);
        for row in self.rows() {
            for column in columns.clone() {
                let first_cell = match infer_mark(row.text(column)) {
                    Some(DecimalMark::Point) => &mut first_point_cell,
                    Some(DecimalMark::Comma) => &mut first_comma_cell,
                    None => continue,
                };
                if first_cell.is_none() {
                    *first_cell = Some(row.cell_location(column));
                }
            }
            if first_point_cell.is_some() && first_comma_cell.is_some() {
                break;
            }
        }
        self.decimal_mark = decimal_mark(first_point_cell, first_comma_cell, self.separator)?;
        Ok(())
    }
}

impl<'t> Row<'t> {
    /// Returns a cell's text, trimmed of whitespace and the NUL padding of fixed-width fields.
    pub fn text(self, column: usize) -> &'t str {
        let is_padding = |c: char| c.is_whitespace() || c == '\0';
        self.record.get(column).unwrap_or_default().trim_matches(is_padding)
    }

    /// Parses a cell as a number.
    pub fn number(self, column: usize) -> Result<f64, DecimalError> {
        normalize_decimal(self.text(column), self.table.decimal_mark)?
            .parse()
            .map_err(|_| DecimalError::Number)
    }

    /// Returns a cell as a normalised identifier or code. Composes accents, converts full-width characters, and strips
    /// the `.0` that spreadsheets append to numeric cells.
    pub fn code(self, column: usize) -> Cow<'t, str> {
        normalize_code(self.text(column))
    }

    /// Returns a cell's location and content, for an error message.
    pub fn cell_location(self, column: usize) -> CellLocation {
        CellLocation {
            line: self.line,
            column: self.table.header.get(column).cloned().unwrap_or_default(),
            value: excerpt(self.text(column)),
        }
    }
}

/// Normalises `text` as described for [`Row::code`].
pub(crate) fn normalize_code(text: &str) -> Cow<'_, str> {
    if !text.is_ascii() {
        return Cow::Owned(ascii_digits(text).nfkc().collect::<String>().trim().to_owned());
    }
    let (whole, rest) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    match rest.as_bytes() {
        [b'.' | b',', b'0', zeros @ ..] if !whole.is_empty() && zeros.iter().all(|zero| *zero == b'0') => whole.into(),
        _ => text.into(),
    }
}

/// Determines a file's decimal mark. `point` is the first cell that clearly uses a decimal point, and `comma` is the
/// first that clearly uses a decimal comma.
pub(crate) fn decimal_mark(
    point: Option<CellLocation>,
    comma: Option<CellLocation>,
    separator: Option<u8>,
) -> Result<Option<DecimalMark>, TableError> {
    match (point, comma) {
        (Some(point), Some(comma)) => Err(TableError::Marks {
            point: Box::new(point),
            comma: Box::new(comma),
        }),
        (Some(_), None) => Ok(Some(DecimalMark::Point)),
        (None, Some(_)) => Ok(Some(DecimalMark::Comma)),
        // Files with decimal commas do not use the comma as a column separator.
        (None, None) => Ok((separator == Some(b',')).then_some(DecimalMark::Point)),
    }
}

/// Truncates a cell for an error message.
pub fn excerpt(text: &str) -> String {
    text.chars().take(40).collect()
}

#[cfg(test)]
mod tests;
