//! Reads tables from Excel workbooks or from UTF-8 or UTF-16 text delimited by commas, semicolons or tabs. Accepts a
//! title above the header, columns in any order, and a decimal point or comma.
//!
//! Columns are located by name, and the separator or sheet that yields those names is selected. An ambiguous number
//! such as `1.234` is resolved from the table's other numbers or rejected with its line number; it is never guessed.
#![allow(clippy::missing_errors_doc, reason = "the errors describe themselves")]

mod annotations;
mod header;
mod picture;
mod sheet;
#[cfg(test)]
pub(crate) mod test_workbook;
mod workbook;

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::decimal::{DecimalError, DecimalMark, infer_mark, normalize_decimal};
use crate::file_type;
use portcullis_domain::text_file::{self, TextDecodeError};
use thiserror::Error;
use unicode_normalization::UnicodeNormalization as _;

use self::header::{Header, normalize_name};
pub(crate) use self::sheet::{Sheet, no_header_error, read_sheets};
pub(crate) use self::workbook::inflate_parts;

/// Candidate column separators, with their names for error messages.
const SEPARATORS: [(u8, &str); 4] = [(b',', "commas"), (b';', "semicolons"), (b'\t', "tabs"), (b'|', "bars")];

/// An error from reading a table or locating its required columns.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum TableError {
    /// Not text in a supported encoding.
    #[error(transparent)]
    Text(#[from] TextDecodeError),
    /// There is no header.
    #[error("there is no header with the columns {wanted}; the first line is {found:?}")]
    Header {
        /// Some of the required columns.
        wanted: String,
        /// The first line, shortened.
        found: String,
    },
    /// Columns are missing.
    #[error("line {line}: there is no column {missing}; the columns, separated by {separator}, are {found}")]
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
    #[error("{0}; check the quotes")]
    Quotes(String),
    /// A row's length differs from the header's.
    #[error("line {line} has {found} values and the header has {wanted} columns; {hint}")]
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
    #[error(
        "line {}, column {:?}: {:?} has a decimal point, but {:?} in line {}, column {:?} has a decimal comma; \
         use one decimal separator throughout",
        .point.line, .point.column, .point.value, .comma.value, .comma.line, .comma.column
    )]
    Marks {
        /// A number with a point.
        point: Box<CellLocation>,
        /// A number with a comma.
        comma: Box<CellLocation>,
    },
    /// A file of another type.
    #[error("this is {0}, not a table; provide a CSV file or an Excel workbook (.xlsx)")]
    FileType(&'static str),
    /// A damaged workbook.
    #[error("the Excel workbook cannot be read: {0}; save it again, or as CSV")]
    Workbook(String),
    /// The workbook exceeds a size limit.
    #[error("the Excel workbook has more than {limit} {what}; save the table as CSV")]
    WorkbookSize {
        /// The quantity that exceeds the limit.
        what: &'static str,
        /// The limit.
        limit: u64,
    },
    /// Columns are missing from the best-matching sheet.
    #[error("sheet {sheet:?}, row {line}: there is no column {missing}; the columns are {found}")]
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
    #[error(
        "the sheets {0:?} and {1:?} both have the columns, and only one table is read; remove one, even if it is hidden, or join them"
    )]
    Sheets(String, String),
}

impl TableError {
    /// Creates a `Length` error. Set `suspect_decimal_comma` if a decimal comma may have been mistaken for a column
    /// separator.
    pub(crate) fn row_length_mismatch(line: u64, found: usize, expected: usize, suspect_decimal_comma: bool) -> Self {
        let hint = match suspect_decimal_comma {
            true => "numbers with a decimal comma need semicolons between the columns, or quotes",
            false => "check quotes and separators",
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
        match file_type::detect(bytes) {
            Some(file_type::EXCEL_WORKBOOK) => Self::from_workbook(bytes, required),
            Some(file_type::CSV_TABLE) | None => Self::from_text(bytes, required),
            // Try parsing anyway: a title line may resemble another format's signature.
            Some(other) => Self::from_text(bytes, required).map_err(|error| match error {
                TableError::Text(_) | TableError::Header { .. } | TableError::Column { .. } => {
                    TableError::FileType(other)
                }
                error => error,
            }),
        }
    }

    fn from_workbook(bytes: &[u8], required: &[&str]) -> Result<Self, TableError> {
        let mut sheets = workbook::read_sheets(bytes)?;
        let candidates = sheets.iter().map(|sheet| sheet.rows.iter().cloned()).enumerate();
        let Some((sheet_index, header)) = Header::find(candidates, required) else {
            let first = sheets
                .iter()
                .flat_map(|sheet| &sheet.rows)
                .take(1)
                .flat_map(|(_, row)| row);
            return Err(header::not_found_error(required, &Vec::from_iter(first).join(", ")));
        };
        let mut sheet = sheets.swap_remove(sheet_index);
        if let Some(missing) = header.describe_missing_columns(required) {
            return Err(TableError::SheetColumn {
                sheet: excerpt(&sheet.name),
                line: header.line,
                missing,
                found: header.display_names(),
            });
        }
        let has_columns = |other: &&Sheet| {
            let found = Header::find([((), other.rows.iter().cloned())].into_iter(), required);
            found.is_some_and(|((), header)| header.describe_missing_columns(required).is_none())
        };
        if let Some(other) = sheets.iter().find(has_columns) {
            return Err(TableError::Sheets(excerpt(&sheet.name), excerpt(&other.name)));
        }
        Ok(Self {
            rows: sheet.rows.split_off(header.row + 1),
            header: header.names,
            separator: None,
            decimal_mark: None,
        })
    }

    fn from_text(bytes: &[u8], required: &[&str]) -> Result<Self, TableError> {
        let text = text_file::decode(bytes)?;
        let candidates = SEPARATORS.into_iter().map(|separator| {
            let rows = reader(&text, separator.0).into_records().map_while(Result::ok);
            (separator, rows.map(|row| (line_of(&row), row)))
        });
        let ((separator, separator_name), header) = Header::find(candidates, required)
            .ok_or_else(|| header::not_found_error(required, text.lines().next().unwrap_or_default()))?;
        if let Some(missing) = header.describe_missing_columns(required) {
            return Err(TableError::Column {
                line: header.line,
                missing,
                separator: separator_name,
                found: header.display_names(),
            });
        }
        let mut reader = reader(&text, separator);
        let mut rows = Vec::new();
        let columns = header.names.len();
        for row in reader.records().skip(header.row + 1) {
            let row = row.map_err(|error| TableError::Quotes(error.to_string()))?;
            if row.iter().all(|cell| cell.trim().is_empty()) {
                continue;
            }
            let line = line_of(&row);
            let has_extra_cells = row.iter().skip(columns).any(|cell| !cell.trim().is_empty());
            if row.len() < columns || has_extra_cells {
                return Err(TableError::row_length_mismatch(
                    line,
                    row.len(),
                    columns,
                    has_extra_cells && separator == b',',
                ));
            }
            rows.push((line, row));
        }
        Ok(Self {
            header: header.names,
            rows,
            separator: Some(separator),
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
        return Cow::Owned(text.nfkc().collect::<String>().trim().to_owned());
    }
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    match text.split_once(['.', ',']) {
        Some((whole, zeros)) if is_digits(whole) && is_digits(zeros) && zeros.bytes().all(|zero| zero == b'0') => {
            whole.into()
        }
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

fn line_of(row: &csv::StringRecord) -> u64 {
    row.position().map_or(0, csv::Position::line)
}

fn reader(text: &str, separator: u8) -> csv::Reader<&[u8]> {
    csv::ReaderBuilder::new()
        .delimiter(separator)
        .has_headers(false)
        .flexible(true)
        .from_reader(text.as_bytes())
}

/// Truncates a cell for an error message.
pub fn excerpt(text: &str) -> String {
    text.chars().take(40).collect()
}

// Former names, kept for compatibility with earlier releases.
#[doc(hidden)]
pub use self::{CellLocation as Place, excerpt as shortened};

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const COLUMNS: [&str; 3] = ["Name", "Net Mass", "Price"];

    /// Parses a table into (name, mass, price) rows.
    fn cells(bytes: &[u8]) -> Result<Vec<(String, f64, f64)>, TableError> {
        let mut table = Table::read(bytes, &COLUMNS)?;
        let indices = COLUMNS.map(|name| table.column(name).unwrap());
        table.infer_decimal_mark([indices[1], indices[2]].into_iter())?;
        let row = |row: Row<'_>| {
            (
                row.code(indices[0]).into_owned(),
                row.number(indices[1]).unwrap(),
                row.number(indices[2]).unwrap(),
            )
        };
        Ok(table.rows().map(row).collect())
    }

    #[test]
    fn export_variants_parse_to_the_same_table() {
        let clean = "Name,Net Mass,Price\nCafé,1234.5,6.5\nBE,2,0\n";
        let expected = vec![("Café".to_owned(), 1_234.5, 6.5), ("BE".to_owned(), 2.0, 0.0)];
        assert_eq!(cells(clean.as_bytes()).unwrap(), expected);
        let utf16: Vec<u8> = "\u{feff}Name\tNet Mass\tPrice\r\nCafé\t1234,5\t6,5\r\nBE\t2\t0\r\n"
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        let texts = [
            "\u{feff}Name;Net Mass;Price\r\nCafé;1234,5;6,5\r\nBE;2;0\r\n",
            "Price;Remark;Net Mass;NAME\n6.5;x;1234.5;Cafe\u{301}\n0;;2.0;BE\n",
            "sep=;\nname ;net_mass;price;\nCafé;1.234,5;6,5;\n;;;\n   \nBE;2;0;\n",
            "Export of 31 May,,\n,,\n\"Name\",\"Net Mass\",\"Price\"\n\"Café\",\"1,234.5\",\"6.5\"\nBE,2,0\n,,\n",
            "Name|Net Mass|Price\rCafé|1234.5|6.5\rBE|2|0",
            " Name, Net Mass, Price\n Café, 1234.5, 6.5\n BE, 2, 0",
            "Name;Net Mass;Price\nCafé;1\u{a0}234,5;6,5\nＢＥ;2;0",
        ];
        for bytes in texts.iter().map(|text| text.as_bytes()).chain([utf16.as_slice()]) {
            let found = cells(bytes).unwrap_or_else(|error| panic!("{}: {error}", String::from_utf8_lossy(bytes)));
            assert_eq!(found, expected, "{}", String::from_utf8_lossy(bytes));
        }
    }

    #[test]
    fn code_strips_zero_fraction() {
        let table = Table::read(b"Code\n11.0\n1.5\n00012\nA.0\n0.0\n", &["Code"]).unwrap();
        let codes: Vec<_> = table.rows().map(|row| row.code(0).into_owned()).collect();
        assert_eq!(codes, ["11", "1.5", "00012", "A.0", "0"]);
    }

    #[test]
    fn errors_explain_the_cause() {
        let message = |text: &str| cells(text.as_bytes()).unwrap_err().to_string();
        assert_eq!(
            message("Name;Net Mass\nA;1\n"),
            "line 1: there is no column \"Price\"; the columns, separated by semicolons, are Name, Net Mass"
        );
        assert!(message("a,b\n1,2\n").contains("no header with the columns \"Name\", \"Net Mass\", \"Price\""));
        assert!(message("").contains("the first line is \"\""));
        assert!(message("Name,Net Mass,Price\nA,1,5,2\n").contains("line 2 has 4 values"));
        assert!(message("Name,Net Mass,Price\nA,1,5,2\n").contains("decimal comma need semicolons"));
        assert!(message("Name,Net Mass,Price\nA,1\n").contains("line 2 has 2 values and the header has 3"));
        let mixed_marks = message("Name;Net Mass;Price\nA;1.5;2\nB;1;2,5\n");
        assert!(
            mixed_marks.contains("\"1.5\" has a decimal point, but \"2,5\" in line 3"),
            "{mixed_marks}"
        );
        let mut latin1 = b"Name,Net Mass,Price\nCaf".to_vec();
        latin1.extend(b"\xe9,1,2\n");
        assert!(cells(&latin1).unwrap_err().to_string().contains("line 2: byte 0xe9"));
    }

    #[test]
    fn error_identifies_wrong_file_type() {
        for (bytes, name) in [
            (&b"%PDF-1.7\n%\xe2\xe3"[..], "a PDF document"),
            (b"[\n {\"Name\": 1}]", "JSON"),
            (b"UNB+UNOA:2+A+B'", "an EDIFACT interchange"),
        ] {
            assert_eq!(cells(bytes), Err(TableError::FileType(name)));
        }
    }

    proptest! {
        #[test]
        fn arbitrary_tables_never_panic(text in "(Name|Net Mass|Price|[,;\t|]|[.,][0-9]{3}|[0-9]{1,4}|\"|\r?\n|sep=|\u{a0}|é){0,40}", is_utf16: bool) {
            let bytes: Vec<u8> = match is_utf16 {
                true => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
                false => text.into_bytes(),
            };
            if let Ok(mut table) = Table::read(&bytes, &["Name"]) {
                let _ = table.infer_decimal_mark(0..2);
                for row in table.rows() {
                    let _ = (row.code(0), row.number(1), row.cell_location(5));
                }
            }
        }
    }

    #[test]
    fn ambiguous_number_is_not_guessed() {
        let table = |text: &str| {
            let mut table = Table::read(text.as_bytes(), &["Mass"]).unwrap();
            table.infer_decimal_mark(std::iter::once(0)).unwrap();
            table.rows().map(|row| row.number(0)).collect::<Vec<_>>()
        };
        assert_eq!(table("Mass;X\n1.234;\n"), [Err(DecimalError::Ambiguous)]);
        assert_eq!(table("Mass;X\n1.234;\n6,5;\n"), [Ok(1_234.0), Ok(6.5)]);
        assert_eq!(table("Mass,X\n1.234,\n"), [Ok(1.234)]);
    }
}
