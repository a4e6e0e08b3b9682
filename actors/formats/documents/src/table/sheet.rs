//! Loads a whole worksheet or text file as rows of cells, for parsers that locate tables themselves.

use std::collections::BTreeMap;

use csv::StringRecord;
use portcullis_domain::detail;
use portcullis_domain::finding::{Finding, FindingCode};

use super::annotations::Annotations;
use super::split::Splitter;
use super::{Locale, SEPARATORS, TableError, header, workbook};
use crate::file_type;

/// Number of rows sampled to detect a text file's separator.
const SAMPLE_ROWS: usize = 200;
/// Leaves room for a spectrum with one column per channel.
const COLUMNS_MAX: usize = 100_000;

/// A worksheet, or a text file.
#[derive(Debug, Default)]
pub(crate) struct Sheet {
    pub(crate) name: String,
    /// The 1-based position in the workbook.
    pub(crate) number: usize,
    pub(crate) hidden: bool,
    /// `None` for a workbook.
    pub(crate) separator: Option<u8>,
    /// The code page of a text file that is not Unicode.
    pub(crate) code_page: Option<&'static str>,
    /// The non-empty rows, with their 1-based line numbers.
    pub(crate) rows: Vec<(u64, StringRecord)>,
    /// The displayed text, such as `24.5 t`, of cells whose number format includes a unit. Keyed by (line, column).
    pub(crate) cells_with_unit_format: BTreeMap<(u64, usize), String>,
    pub(crate) annotations: Annotations,
}

impl Sheet {
    /// Returns the non-empty sheets. A text file is split with the separator that gets the highest `score`. Fails as soon
    /// as there are more than `rows_max` rows, not counting the first of each sheet.
    pub(crate) fn read_all(
        bytes: &[u8],
        locale: Locale,
        rows_max: usize,
        score: impl Fn(&Self) -> usize,
    ) -> Result<Vec<Self>, TableError> {
        let mut sheets = if file_type::detect(bytes) == Some(file_type::EXCEL_WORKBOOK) {
            workbook::read_sheets(bytes, rows_max, workbook::format_datetime)?
        } else {
            let (text, code_page) = locale
                .decode(bytes)
                .map_err(|error| file_type_error(bytes).unwrap_or(error))?;
            let score = |separator: &u8| parse_text(&text, *separator, SAMPLE_ROWS).map_or(0, |sample| score(&sample));
            let best = SEPARATORS
                .into_iter()
                .rev()
                .map(|(separator, _)| separator)
                .max_by_key(score);
            let sheet = parse_text(&text, best.unwrap_or(b','), rows_max.saturating_add(2))?;
            TableError::check_limit(sheet.rows.len().saturating_sub(1), rows_max, "rows")?;
            vec![Self { code_page, ..sheet }]
        };
        sheets.retain(|sheet| {
            !sheet.rows.is_empty()
                || !sheet.annotations.floating_texts.is_empty()
                || !sheet.annotations.pictures.is_empty()
        });
        Ok(sheets)
    }

    /// Returns a note that names the code page, unless the file is in Unicode.
    pub(crate) fn encoding_finding(&self) -> Option<Finding> {
        let detail = detail!("table-code-page", code_page = self.code_page?);
        Some(Finding::typed(FindingCode::ValueSpelling, "file", detail))
    }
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

pub(super) fn file_type_error(bytes: &[u8]) -> Option<TableError> {
    let name =
        file_type::detect(bytes).filter(|name| ![file_type::CSV_TABLE, file_type::EXCEL_WORKBOOK].contains(name));
    name.map(TableError::FileType)
}

fn parse_text(text: &str, separator: u8, limit: usize) -> Result<Sheet, TableError> {
    let mut splitter = Splitter {
        rest: text.trim_start_matches('\u{feff}'),
        separator: separator.into(),
        skips_padding: false,
    };
    let (mut rows, mut next_line, mut cells) = (Vec::new(), 1, StringRecord::new());
    while !splitter.rest.is_empty() && rows.len() < limit {
        let line = next_line;
        cells.clear();
        splitter.read_row(|cell| cells.extend((cells.len() <= COLUMNS_MAX).then_some(cell)));
        TableError::check_limit(cells.len(), COLUMNS_MAX, "columns")?;
        let content = cells.as_slice();
        let quoted_line_breaks = match content.matches('\r').count() + content.matches('\n').count() {
            0 => 0,
            count => count - content.matches("\r\n").count(),
        };
        next_line += 1 + quoted_line_breaks as u64;
        if !content.trim().is_empty() {
            // A clone would have the capacity of the widest row so far.
            let mut row = StringRecord::with_capacity(content.len(), cells.len());
            row.extend(&cells);
            rows.push((line, row));
        }
    }
    Ok(Sheet {
        number: 1,
        separator: Some(separator),
        rows,
        ..Sheet::default()
    })
}
