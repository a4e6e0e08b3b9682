//! Finds the cells that a finding refers to. Findings hold only positions, because the decision log cannot be erased.

use csv::StringRecord;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::Finding;

use super::columns::column_letters;
use super::layout::{header_rows, non_empty_cells};
use super::{Mapping, ROWS_MAX};
use crate::salvage::whole_container_numbers;
use crate::table::{Locale, Sheet, excerpt};

/// Returns whether `text` contains the container's number, in any case and with any punctuation.
pub fn mentions(text: &str, container: &EquipmentId) -> bool {
    let text = crate::decimal::ascii_digits(text).replace(|c: char| !c.is_ascii_alphanumeric(), "");
    text.to_ascii_uppercase().contains(container.as_str())
}

/// Returns a finding's numeric argument, such as `line`, from any depth of its detail.
pub fn number_in(finding: &Finding, name: &str) -> Option<usize> {
    fn search(detail: &Detail, name: &str) -> Option<usize> {
        let mut nested = detail.arguments().iter().filter_map(|(_, value)| value.as_detail());
        let own = detail.get(name).and_then(|value| value.as_number());
        own.or_else(|| nested.find_map(|detail| search(detail, name)))
    }
    search(finding.facts.as_ref()?, name)
}

/// Returns the place and text of up to `max` cells for each finding about `container`: those of the finding's column, or
/// whole rows if it names no column. It needs no column mapping, because none is stored with an original.
pub fn cells(
    bytes: &[u8],
    locale: Locale,
    container: &EquipmentId,
    findings: &[Finding],
    max: usize,
) -> Vec<Vec<(String, String)>> {
    let score_separator = |sheet: &Sheet| match header_rows(sheet, &Mapping::default()).first() {
        Some((_, recognised_count)) => usize::MAX / 2 + recognised_count,
        None => header(sheet).map_or(0, StringRecord::len),
    };
    let sheets = Sheet::read_all(bytes, locale, ROWS_MAX, score_separator).unwrap_or_default();
    let mut quotes = vec![Vec::new(); findings.len()];
    for sheet in &sheets {
        let (sheet_field, sheet_place) = match sheets.len() {
            1 => Default::default(),
            _ => (
                format!("sheet {}, ", sheet.number),
                format!("{}!", excerpt(&sheet.name)),
            ),
        };
        let own_rows = rows_of(sheet, container);
        for (finding, quote) in findings.iter().zip(&mut quotes) {
            let field = finding.field.strip_prefix(&sheet_field).unwrap_or(&finding.field);
            if !field.starts_with("sheet ") {
                let cells = sheet_cells(sheet, &own_rows, field, number_in(finding, "line")).take(max - quote.len());
                quote.extend(cells.map(|(place, text)| (format!("{sheet_place}{place}"), text.to_owned())));
            }
        }
    }
    quotes
}

/// Returns whether `text` contains any container number.
pub fn has_number(text: &str) -> bool {
    !whole_container_numbers(text).is_empty()
}

/// Returns the fullest row above the first container number.
fn header(sheet: &Sheet) -> Option<&StringRecord> {
    let rows = sheet.rows.iter().map(|(_, row)| row);
    rows.take_while(|row| !row.iter().any(has_number))
        .max_by_key(|row| non_empty_cells(row).count())
}

/// Marks the rows that name the container, and the rows without a number that follow them.
fn rows_of(sheet: &Sheet, container: &EquipmentId) -> Vec<bool> {
    let mut is_own = false;
    Vec::from_iter(sheet.rows.iter().map(|(_, row)| {
        is_own = mentions(row.as_slice(), container) || (is_own && !row.iter().any(has_number));
        is_own
    }))
}

fn sheet_cells<'a>(
    sheet: &'a Sheet,
    own_rows: &'a [bool],
    field: &'a str,
    named_line: Option<usize>,
) -> impl Iterator<Item = (String, &'a str)> {
    let header = header(sheet);
    let named_column = header.and_then(|row| row.iter().position(|name| name.trim() == field));
    let is_text_box = field == "text box";
    let is_quoted = move |column: usize| match field.strip_prefix("column ") {
        Some(letters) => letters == column_letters(column),
        None => !is_text_box && named_column.is_none_or(|named| named == column),
    };
    let rows = sheet.rows.iter().zip(own_rows);
    let rows = rows.filter(move |((line, _), is_own)| **is_own || named_line == Some(*line as usize));
    let cells = rows.flat_map(move |((line, row), _)| {
        let notes = sheet.annotations.cell_notes.range((*line, 0)..(*line + 1, 0));
        let notes = notes.map(|((_, column), note)| (*column, note.as_str()));
        (row.iter().enumerate().chain(notes))
            .filter(move |(column, text)| !text.trim().is_empty() && is_quoted(*column))
            .map(move |(column, text)| {
                let name = excerpt(header.and_then(|row| row.get(column)).unwrap_or_default());
                (format!("{}{line} {name}", column_letters(column)), text)
            })
    });
    let boxes = sheet.annotations.floating_texts.iter().filter(move |_| is_text_box);
    cells.chain(boxes.map(|text| (String::new(), text.as_str())))
}
