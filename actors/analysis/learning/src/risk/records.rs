//! Declarations with known outcomes, read from a table.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use portcullis_detectors::decimal::DecimalError;
use portcullis_detectors::risk::DeclaredItem;
use thiserror::Error;

use super::dates::{self, DateOrderError};
use portcullis_detectors::table::{Row, Table, TableError, excerpt};

/// The required columns. They may appear in any order, and extra columns are allowed.
pub const COLUMNS: [&str; 22] = [
    "Declaration ID",
    "Date",
    "Office ID",
    "Process Type",
    "Import Type",
    "Import Use",
    "Payment Type",
    "Mode of Transport",
    "Declarant ID",
    "Importer ID",
    "Seller ID",
    "Courier ID",
    "HS6 Code",
    "Country of Departure",
    "Country of Origin",
    "Tax Rate",
    "Tax Type",
    "Country of Origin Indicator",
    "Net Mass",
    "Item Price",
    "Fraud",
    "Critical Fraud",
];

/// An optional column. All its non-empty cells must have the same value.
const CURRENCY_COLUMN: &str = "Currency";

/// Maximum table size. Training holds all rows in memory.
const BYTES_MAX: u64 = 1 << 30;
/// Upper limit for quantities: a billion tonnes (in kg), or a trillion currency units.
const QUANTITY_MAX: f64 = 1e12;

/// A declared goods item with its inspection outcome.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// Declaration number.
    pub id: String,
    /// Declaration date as `YYYY-MM-DD`, which sorts chronologically.
    pub date: String,
    /// The declared item.
    pub item: DeclaredItem,
    /// Whether any fraud was found.
    pub fraud: bool,
    /// Whether the fraud was critical: drugs, weapons, counterfeit goods or false origin (class 2 in the Critical Fraud
    /// column).
    pub critical: bool,
}

/// An error reading a file of labelled declarations.
#[derive(Debug, Error)]
pub enum RecordsError {
    /// The file cannot be read.
    #[error("{file}: {source}")]
    File {
        /// The file name.
        file: String,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// The file exceeds the size limit.
    #[error("{file}: the file is larger than {BYTES_MAX} bytes; train on a subset of the declarations")]
    TooLarge {
        /// The file name.
        file: String,
    },
    /// The table is malformed or lacks a required column.
    #[error("{file}: {source}")]
    Table {
        /// The file name.
        file: String,
        /// The parse error.
        source: TableError,
    },
    /// A cell's value is invalid for its column.
    #[error("{file}, line {line}, column {column:?}: {found:?} is not {expected}")]
    Value {
        /// The file name.
        file: String,
        /// Line number, starting at 1.
        line: u64,
        /// Name of the column.
        column: &'static str,
        /// The cell's text, truncated if long.
        found: String,
        /// Description of the valid values.
        expected: &'static str,
    },
    /// A number or date is ambiguous.
    #[error("{file}, line {line}, column {column:?}: {found:?} could be {meanings}; {instead}")]
    Ambiguous {
        /// The file name.
        file: String,
        /// Line number, starting at 1.
        line: u64,
        /// Name of the column.
        column: &'static str,
        /// The cell's text, truncated if long.
        found: String,
        /// The possible interpretations, such as `1.234 or 1234`.
        meanings: String,
        /// Advice on writing the value unambiguously.
        instead: &'static str,
    },
}

/// Reads a file of declarations and sorts them by date. The sort is stable.
pub fn read_records(path: &Path) -> Result<Vec<Record>, RecordsError> {
    let name = path.display().to_string();
    let file = File::open(path).map_err(|source| RecordsError::File {
        file: name.clone(),
        source,
    })?;
    parse_records(file, &name)
}

/// Like [`read_records`], for any reader. `name` identifies the input in errors.
pub fn parse_records(input: impl Read, name: &str) -> Result<Vec<Record>, RecordsError> {
    let mut bytes = Vec::new();
    input
        .take(BYTES_MAX + 1)
        .read_to_end(&mut bytes)
        .map_err(|source| RecordsError::File {
            file: name.to_owned(),
            source,
        })?;
    if bytes.len() as u64 > BYTES_MAX {
        return Err(RecordsError::TooLarge { file: name.to_owned() });
    }
    let table_error = |source| RecordsError::Table {
        file: name.to_owned(),
        source,
    };
    let mut table = Table::read(&bytes, &COLUMNS).map_err(table_error)?;
    drop(bytes);
    let columns = COLUMNS.map(|column| table.column(column).unwrap_or_default());
    table
        .infer_decimal_mark(NUMERIC_INDICES.iter().map(|index| columns[*index]))
        .map_err(table_error)?;
    check_currency(&table, name)?;
    let cells = |row| Cells {
        row,
        columns: &columns,
        file: name,
    };
    let order = dates::infer_order(table.rows().map(|row| (row.line, row.text(columns[DATE_INDEX]))))
        .map_err(|error| date_order_error(&error, name))?;
    let mut records = Vec::new();
    for row in table.rows() {
        let cells = cells(row);
        let date = dates::normalize(row.text(columns[DATE_INDEX]), order)
            .ok_or_else(|| cells.invalid_value(DATE_INDEX, "a date such as 2020-01-31"))?;
        records.push(cells.record(date)?);
    }
    normalize_case(&mut records);
    records.sort_by(|a, b| a.date.cmp(&b.date));
    Ok(records)
}

/// Rejects mixed currencies, because the model compares prices without conversion.
fn check_currency(table: &Table, file: &str) -> Result<(), RecordsError> {
    let Some(column) = table.column(CURRENCY_COLUMN) else {
        return Ok(());
    };
    let mut rows_with_currency = table.rows().filter(|row| !row.text(column).is_empty());
    let first = rows_with_currency.next().map_or("", |row| row.text(column));
    match rows_with_currency.find(|row| !row.text(column).eq_ignore_ascii_case(first)) {
        None => Ok(()),
        Some(row) => Err(RecordsError::Value {
            file: file.to_owned(),
            line: row.line,
            column: CURRENCY_COLUMN,
            found: excerpt(row.text(column)),
            expected: "the currency of the previous rows; convert all prices to one currency",
        }),
    }
}

fn date_order_error(error: &DateOrderError, file: &str) -> RecordsError {
    let (file, column) = (file.to_owned(), COLUMNS[DATE_INDEX]);
    match error {
        DateOrderError::Ambiguous { line, found } => RecordsError::Ambiguous {
            file,
            line: *line,
            column,
            found: excerpt(found),
            meanings: "day-first or month-first".to_owned(),
            instead: "write dates as 2020-01-31",
        },
        DateOrderError::Inconsistent { line, found } => RecordsError::Value {
            file,
            line: *line,
            column,
            found: excerpt(found),
            expected: "in the format of the previous dates; write dates as 2020-01-31",
        },
    }
}

/// Index of the date in [`COLUMNS`].
const DATE_INDEX: usize = 1;
/// Index of the HS code in [`COLUMNS`].
const HS6_INDEX: usize = 12;
/// Indices in [`COLUMNS`] of the tax rate, net mass, price and the two fraud labels.
const NUMERIC_INDICES: [usize; 5] = [15, 18, 19, 20, 21];

/// The values of one row.
struct Cells<'a> {
    row: Row<'a>,
    /// The position in the table of each of [`COLUMNS`].
    columns: &'a [usize; COLUMNS.len()],
    file: &'a str,
}

impl Cells<'_> {
    fn text(&self, index: usize) -> &str {
        self.row.text(self.columns[index])
    }

    /// Reads an identifier or code.
    fn code(&self, index: usize) -> String {
        self.row.code(self.columns[index]).into_owned()
    }

    /// Reads a two-letter country code, which may be empty.
    fn country(&self, index: usize) -> Result<String, RecordsError> {
        let code = self.code(index).to_ascii_uppercase();
        let is_valid = code.is_empty() || (code.len() == 2 && code.bytes().all(|byte| byte.is_ascii_uppercase()));
        is_valid
            .then_some(code)
            .ok_or_else(|| self.invalid_value(index, "a two-letter country code"))
    }

    /// Reads a six-digit HS code, restoring the leading zero that spreadsheets drop.
    fn hs6(&self) -> String {
        let code = self.code(HS6_INDEX);
        let is_numeric = code.bytes().all(|byte| byte.is_ascii_digit());
        if is_numeric && code.len() == 5 {
            format!("0{code}")
        } else {
            code
        }
    }

    fn invalid_value(&self, index: usize, expected: &'static str) -> RecordsError {
        RecordsError::Value {
            file: self.file.to_owned(),
            line: self.row.line,
            column: COLUMNS.get(index).copied().unwrap_or_default(),
            found: excerpt(self.text(index)),
            expected,
        }
    }

    fn number(&self, index: usize, expected: &'static str) -> Result<f64, RecordsError> {
        self.row.number(self.columns[index]).map_err(|error| match error {
            DecimalError::Number => self.invalid_value(index, expected),
            DecimalError::Ambiguous => {
                let found = excerpt(self.text(index));
                RecordsError::Ambiguous {
                    file: self.file.to_owned(),
                    line: self.row.line,
                    column: COLUMNS.get(index).copied().unwrap_or_default(),
                    meanings: format!("{} or {}", found.replace(['.', ','], ""), found.replace(',', ".")),
                    found,
                    instead: "write numbers without thousands separators, and separate the columns with commas",
                }
            }
        })
    }

    /// Reads a quantity in thousandths. An empty cell counts as 0.
    fn thousandths(&self, index: usize) -> Result<u64, RecordsError> {
        const EXPECTED: &str = "a number from 0 to 1,000,000,000,000";
        if self.text(index).is_empty() {
            return Ok(0);
        }
        match self.number(index, EXPECTED)? {
            value if (0.0..=QUANTITY_MAX).contains(&value) => Ok((value * 1000.0).round() as u64),
            _ => Err(self.invalid_value(index, EXPECTED)),
        }
    }

    fn integer_up_to(&self, index: usize, max: u8, expected: &'static str) -> Result<u8, RecordsError> {
        let value = self.number(index, expected)?;
        let found = (0..=max).find(|class| f64::from(*class) == value);
        found.ok_or_else(|| self.invalid_value(index, expected))
    }

    fn record(&self, date: String) -> Result<Record, RecordsError> {
        let tax_rate = u32::try_from(self.thousandths(15)?).map_err(|_| self.invalid_value(15, "a rate in percent"))?;
        Ok(Record {
            id: self.code(0),
            date,
            item: DeclaredItem {
                office: self.code(2),
                process_type: self.code(3),
                import_type: self.code(4),
                import_use: self.code(5),
                payment_type: self.code(6),
                transport_mode: self.code(7),
                declarant: self.code(8),
                importer: self.code(9),
                seller: self.code(10),
                courier: self.code(11),
                hs6: self.hs6(),
                departure: self.country(13)?,
                origin: self.country(14)?,
                tax_rate,
                tax_type: self.code(16),
                origin_mark: self.code(17),
                net_mass_g: self.thousandths(18)?,
                price: self.thousandths(19)?,
            },
            fraud: self.integer_up_to(20, 1, "0 (no fraud) or 1 (fraud)")? == 1,
            critical: self.integer_up_to(21, 2, "0, 1 or 2 (critical)")? == 2,
        })
    }
}

/// Replaces values in a column that differ only in case with their most frequent spelling. Ties are broken
/// alphabetically.
fn normalize_case(records: &mut [Record]) {
    let fields: [fn(&mut DeclaredItem) -> &mut String; 12] = [
        |item| &mut item.office,
        |item| &mut item.process_type,
        |item| &mut item.import_type,
        |item| &mut item.import_use,
        |item| &mut item.payment_type,
        |item| &mut item.transport_mode,
        |item| &mut item.declarant,
        |item| &mut item.importer,
        |item| &mut item.seller,
        |item| &mut item.courier,
        |item| &mut item.tax_type,
        |item| &mut item.origin_mark,
    ];
    for field in fields {
        let mut spellings: BTreeMap<String, BTreeMap<String, u32>> = BTreeMap::new();
        for record in &mut *records {
            let value = field(&mut record.item);
            // Track only codes that occur with a lowercase letter. Nearly all codes consist of uppercase letters and
            // digits, and so have only one spelling.
            if value.chars().any(char::is_lowercase) {
                spellings.entry(value.to_uppercase()).or_default();
            }
        }
        if spellings.is_empty() {
            continue;
        }
        for record in &mut *records {
            let value = field(&mut record.item);
            if let Some(counts) = spellings.get_mut(&value.to_uppercase()) {
                *counts.entry(value.clone()).or_default() += 1;
            }
        }
        let most_frequent = |counts: &BTreeMap<String, u32>| {
            let max_count = counts.values().max()?;
            counts
                .iter()
                .find(|(_, count)| *count == max_count)
                .map(|(spelling, _)| spelling.clone())
        };
        let canonical: BTreeMap<String, String> = spellings
            .iter()
            .filter_map(|(folded, counts)| Some((folded.clone(), most_frequent(counts)?)))
            .collect();
        for record in &mut *records {
            let value = field(&mut record.item);
            if let Some(spelling) = canonical.get(&value.to_uppercase()) {
                value.clone_from(spelling);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROW: &str =
        "00012345,2020-01-01,30,B,11,21,11,10,ZZR1LT6,QLRUBN9,,,010129,BE,BE,0.5,FEU1,G,0.0,0.08000000000000003,1,2";

    fn csv(rows: &[&str]) -> String {
        format!("{}\n{}\n", COLUMNS.join(","), rows.join("\n"))
    }

    fn error_message(text: &str) -> String {
        parse_records(text.as_bytes(), "x.csv").unwrap_err().to_string()
    }

    #[test]
    fn preserves_leading_zeros_and_empty_cells() {
        let records = parse_records(csv(&[ROW]).as_bytes(), "x.csv").unwrap();
        let record = records.first().unwrap();
        assert_eq!((record.id.as_str(), record.item.hs6.as_str()), ("00012345", "010129"));
        assert_eq!((record.item.seller.as_str(), record.item.net_mass_g), ("", 0));
        assert_eq!((record.item.price, record.item.tax_rate), (80, 500));
        assert!(record.fraud && record.critical);
    }

    #[test]
    fn accepts_bom_and_crlf() {
        let plain = csv(&[ROW]);
        let with_bom = format!("\u{feff}{}", plain.replace('\n', "\r\n"));
        assert_eq!(
            parse_records(plain.as_bytes(), "x").unwrap(),
            parse_records(with_bom.as_bytes(), "x").unwrap()
        );
    }

    #[test]
    fn sorts_rows_by_date() {
        let later = ROW.replace("2020-01-01", "2020-03-01");
        let records = parse_records(csv(&[&later, ROW]).as_bytes(), "x").unwrap();
        let days: Vec<&str> = records.iter().map(|record| record.date.as_str()).collect();
        assert_eq!(days, ["2020-01-01", "2020-03-01"]);
    }

    #[test]
    fn error_reports_file_line_and_column() {
        let text = csv(&[ROW, &ROW.replace("0.08000000000000003", "cheap")]);
        assert_eq!(
            error_message(&text),
            "x.csv, line 3, column \"Item Price\": \"cheap\" is not a number from 0 to 1,000,000,000,000"
        );
        assert!(error_message(&csv(&[&ROW.replace(",1,2", ",1,3")])).contains("line 2, column \"Critical Fraud\""));
        assert!(error_message(&csv(&[&ROW.replace("2020-01-01", "1 Jan 2020")])).contains("column \"Date\""));
        assert!(error_message(&csv(&[&ROW.replace("0.5,", "-1,")])).contains("column \"Tax Rate\""));
        assert!(error_message(&csv(&[&ROW.replace("0.0,", "NaN,")])).contains("column \"Net Mass\""));
    }

    #[test]
    fn missing_column_error_lists_available_columns() {
        let text = csv(&[ROW]).replace("Office ID", "Port");
        let missing = error_message(&text);
        assert!(
            missing.starts_with(
                "x.csv: line 1: there is no column \"Office ID\"; the columns, separated by commas, are Declaration ID, Date, Port"
            ),
            "{missing}"
        );
        assert!(error_message("").contains("there is no header with the columns \"Declaration ID\""));
    }

    #[test]
    fn rejects_mixed_currencies() {
        let csv_with_currency = |second: &str| format!("{},Currency\n{ROW},KRW\n{ROW},{second}\n", COLUMNS.join(","));
        assert_eq!(
            parse_records(csv_with_currency("krw").as_bytes(), "x").unwrap().len(),
            2
        );
        assert!(
            error_message(&csv_with_currency("USD"))
                .contains("line 3, column \"Currency\": \"USD\" is not the currency")
        );
    }

    #[test]
    fn short_row_error_reports_line() {
        assert!(error_message(&csv(&[ROW, "1,2,3"])).contains("line 3 has 3 values"));
    }

    /// Converts CSV to the format that spreadsheets export in decimal-comma locales.
    fn with_decimal_commas(text: &str) -> String {
        text.replace(',', ";").replace('.', ",")
    }

    #[test]
    fn spreadsheet_reformatting_yields_same_records() {
        let second = "7,2020-02-03,40,B,11,21,11,40,SWF9S4X,7jd1s2x,8WDKMC6,,690722,CN,CN,8.0,A,Y,11352.5,375751.2,0,0";
        let third = "8,2020-02-14,40,B,11,21,11,40,SWF9S4X,7JD1S2X,8WDKMC6,,690722,CN,CN,8.0,A,Y,11352.5,375751.2,0,0";
        let clean = csv(&[ROW, &second.replace("7jd1s2x", "7JD1S2X"), third]);
        let read = |text: &str| parse_records(text.as_bytes(), "x").unwrap_or_else(|error| panic!("{text}\n{error}"));
        let expected = read(&clean);
        let reversed: Vec<String> = clean
            .lines()
            .map(|line| line.split(',').rev().chain(["more"]).collect::<Vec<_>>().join(","))
            .collect();
        for changed in [
            csv(&[ROW, second, third]),
            with_decimal_commas(&clean),
            format!("\u{feff}sep=;\r\n{}", with_decimal_commas(&clean).replace('\n', "\r\n")),
            reversed.join("\n"),
            clean.replace(",010129,", ",10129,"),
            clean
                .replace(",1,2\n", ",1.0,2.0\n")
                .replace(",30,B,11,", ",30.0,B,11.0,"),
            clean.replace(",BE,BE,", ",be,Be,"),
            clean
                .replace("2020-01-01", "2020/01/01")
                .replace("2020-02-03", "2020-02-03 00:00:00"),
            clean
                .replace("2020-01-01", "01/01/2020")
                .replace("2020-02-03", "03/02/2020")
                .replace("2020-02-14", "14/02/2020"),
            clean
                .replace("2020-01-01", "1/1/2020")
                .replace("2020-02-03", "2/3/2020")
                .replace("2020-02-14", "2/14/2020"),
            clean.replace("2020-02-14", "14.02.2020"),
            clean.to_uppercase(),
        ] {
            assert_eq!(read(&changed), expected, "{changed}");
        }
    }

    #[test]
    fn rejects_ambiguous_values_with_hint() {
        let day = error_message(&csv(&[&ROW.replace("2020-01-01", "02/01/2020")]));
        assert!(
            day.contains("\"02/01/2020\" could be day-first or month-first"),
            "{day}"
        );
        assert!(day.ends_with("write dates as 2020-01-31"), "{day}");
        let mass = with_decimal_commas(&csv(&[&ROW
            .replace("0.5,", "5,")
            .replace("0.0,0.08000000000000003", "1.234,10")]));
        let mass = error_message(&mass);
        assert!(mass.contains("\"1,234\" could be 1234 or 1.234"), "{mass}");
        let mixed_date_orders = csv(&[
            &ROW.replace("2020-01-01", "13/01/2020"),
            &ROW.replace("2020-01-01", "01/13/2020"),
        ]);
        assert!(
            error_message(&mixed_date_orders).contains("line 3, column \"Date\": \"01/13/2020\" is not in the format")
        );
        assert!(error_message(&csv(&[&ROW.replace(",BE,BE,", ",BE.,BE,")])).contains("a two-letter country code"));
    }
}
