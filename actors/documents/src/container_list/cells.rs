//! The values in one row of a container list. Findings name the cell and never quote it: it may hold a name.

use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::TEXT_MAX;

use super::ListError;
use super::columns::{Column, unit};
use crate::country;
use crate::decimal::NotPlain;
use crate::table::Row;

/// More than any container or its goods weigh, grams.
const MASS_MAX_G: f64 = 200e6;

/// A column of the table: what it holds, where it is, and the grams of its unit.
pub(super) type Placed = (Column, usize, Option<f64>);

pub(super) struct Cells<'t> {
    pub(super) row: Row<'t>,
    pub(super) columns: &'t [Placed],
    pub(super) findings: Vec<Finding>,
}

/// A cell's number and the unit after it, if there is one.
pub(super) fn split_unit(text: &str) -> (&str, Option<f64>) {
    let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    match unit(&text[number.len()..]) {
        Some(grams) => (number.trim_end(), Some(grams)),
        None => (text, None),
    }
}

fn is_filled(text: &str) -> bool {
    !["", "-", "\u{2013}", "n/a", "#n/a", "null"]
        .iter()
        .any(|none| text.eq_ignore_ascii_case(none))
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

impl<'t> Cells<'t> {
    /// The cells of this kind that have a value.
    pub(super) fn filled(&self, wanted: Column) -> impl Iterator<Item = Placed> + use<'t> {
        let row = self.row;
        let columns = self.columns.iter().copied();
        columns.filter(move |(column, at, _)| *column == wanted && is_filled(row.text(*at)))
    }

    pub(super) fn note(&mut self, code: FindingCode, at: usize, detail: &str) {
        let column = self.row.place(at).column;
        self.findings.push(Finding::new(code, column, detail));
    }

    /// Identifiers and names, cut to the limit of a manifest.
    pub(super) fn codes(&self, column: Column) -> Vec<String> {
        let cut = |(_, at, _): Placed| {
            let text = self.row.code(at);
            let end = (0..=TEXT_MAX.min(text.len()))
                .rev()
                .find(|end| text.is_char_boundary(*end));
            text[..end.unwrap_or(0)].to_owned()
        };
        self.filled(column).map(cut).filter(|text| !text.is_empty()).collect()
    }

    pub(super) fn description(&mut self) -> String {
        let cells: Vec<Placed> = self.filled(Column::Goods).collect();
        let texts: Vec<_> = cells.iter().map(|(_, at, _)| self.row.code(*at)).collect();
        let whole = texts
            .iter()
            .flat_map(|text| text.split_whitespace())
            .collect::<Vec<_>>()
            .join(" ");
        let cut: String = whole.chars().take(TEXT_MAX).collect();
        if let Some((_, at, _)) = cells.first().filter(|_| cut.len() < whole.len()) {
            self.note(FindingCode::ValueUnreadable, *at, "cut at 512 characters");
        }
        cut
    }

    /// Reads the first cell of a kind, or notes that it is not `expected`.
    fn parse<T>(&mut self, column: Column, expected: &str, read: impl FnOnce(&str) -> Option<T>) -> Option<T> {
        let (_, at, _) = self.filled(column).next()?;
        let value = read(&self.row.code(at).to_uppercase());
        if value.is_none() {
            self.note(
                FindingCode::ValueUnreadable,
                at,
                &format!("ignored: it is not {expected}"),
            );
        }
        value
    }

    /// Kilograms unless the cell or the header names another unit.
    pub(super) fn grams(&mut self, column: Column) -> Result<Option<u64>, ListError> {
        let Some((_, at, of_header)) = self.filled(column).next() else {
            return Ok(None);
        };
        let (number, of_cell) = split_unit(self.row.text(at));
        let grams = match self.row.number_in(number) {
            Err(NotPlain::Ambiguous) => return Err(ListError::Ambiguous(self.row.place(at))),
            number => number.ok().map(|number| number * of_cell.or(of_header).unwrap_or(1e3)),
        };
        let grams = grams.filter(|grams| (0.0..=MASS_MAX_G).contains(grams));
        if grams.is_none() {
            self.note(
                FindingCode::ValueUnreadable,
                at,
                "ignored: it is not a mass of up to 200 t",
            );
        }
        #[allow(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "its range was checked"
        )]
        Ok(grams.map(|grams| grams.round() as u64))
    }

    /// Restores the zeros that a spreadsheet drops from a code that it takes for a number: `90111`, `901.1`.
    pub(super) fn hs_code(&mut self) -> String {
        let Some((_, at, _)) = self.filled(Column::HsCode).next() else {
            return String::new();
        };
        let text = self.row.text(at);
        let digits = match text.split_once(['.', ',']) {
            Some((heading, rest))
                if (3..=4).contains(&heading.len()) && (1..=2).contains(&rest.len()) && rest != "0" =>
            {
                format!("{heading}{rest:0<2}")
            }
            _ => self.row.code(at).replace(['.', ' '], ""),
        };
        if !is_digits(&digits) || digits.len() > 14 {
            self.note(
                FindingCode::ValueUnreadable,
                at,
                "ignored: it is not one commodity code",
            );
            return String::new();
        }
        if digits.len() % 2 == 1 && digits.len() < 10 && !digits.starts_with('0') {
            self.note(FindingCode::ValueSpelling, at, "a leading zero was restored");
            return format!("0{digits}");
        }
        digits
    }

    pub(super) fn un_number(&mut self) -> Option<u16> {
        let number = |text: &str| text.trim_start_matches("UN").trim().parse().ok();
        self.parse(Column::UnNumber, "one UN number", |text| {
            number(text).filter(|no| (1..=9999).contains(no))
        })
    }

    pub(super) fn packages(&mut self) -> Option<u32> {
        let (_, at, _) = self.filled(Column::Packages).next()?;
        let whole = self
            .row
            .number(at)
            .ok()
            .and_then(|count| count.to_string().parse().ok());
        self.parse(Column::Packages, "a whole number", |_| whole)
    }

    pub(super) fn country(&mut self, column: Column) -> String {
        let code = |text: &str| country::is_known(text).then(|| text.to_owned());
        self.parse(column, "a two-letter country code", code)
            .unwrap_or_default()
    }

    pub(super) fn size_type(&mut self) -> String {
        let code = |text: &str| {
            let code = text.replace(['\'', ' '], "");
            (code.len() == 4 && code.bytes().all(|byte| byte.is_ascii_alphanumeric())).then_some(code)
        };
        self.parse(Column::SizeType, "a size and type such as 45G1", code)
            .unwrap_or_default()
    }

    /// Yes and no count only under the header "Empty".
    pub(super) fn is_empty(&mut self) -> bool {
        let header = self
            .filled(Column::Status)
            .next()
            .map(|(_, at, _)| self.row.place(at).column);
        let asks = header.is_some_and(|header| header.trim_end_matches('?').eq_ignore_ascii_case("empty"));
        let status = |text: &str| match text {
            "E" | "EMPTY" | "MT" | "MTY" => Some(true),
            "F" | "FULL" | "FCL" | "LCL" | "LADEN" => Some(false),
            "Y" | "YES" | "TRUE" | "1" if asks => Some(true),
            "N" | "NO" | "FALSE" | "0" if asks => Some(false),
            _ => None,
        };
        self.parse(Column::Status, "full or empty", status).unwrap_or(false)
    }
}
