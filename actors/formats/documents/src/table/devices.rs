//! The table reader's interface for the tables of weighbridges and cameras. Those files keep growing, and an invalid row
//! must not affect the others, so their rows are read one at a time.

use super::split::Splitter;
use super::workbook::{self, Budget};
use super::{SEPARATORS, TableError, sheet};
use crate::vocabulary;

pub use super::dates::to_iso_time;

const WORKBOOK_ROWS_MAX: usize = 250_000;
const WORKBOOK_TEXT_BYTES_MAX: u64 = 64 << 20;

/// Yields the column separators that occur in a line.
pub fn separators_in(line: &str) -> impl Iterator<Item = char> {
    let separators = SEPARATORS.into_iter().map(|(separator, _)| char::from(separator));
    separators.filter(move |separator| line.contains(*separator))
}

/// Splits a row into trimmed cells. Returns `None` if the row ends inside quotes.
pub fn split_row(text: &str, separator: char) -> Option<Vec<String>> {
    let (mut splitter, mut cells) = (
        Splitter {
            rest: text,
            separator,
            skips_padding: true,
        },
        Vec::new(),
    );
    splitter
        .read_row(|cell| cells.push(cell.trim().to_owned()))
        .then_some(cells)
}

/// Returns whether a word of `text` means "total" in a known language.
pub fn mentions_total(text: &str) -> bool {
    vocabulary::mentions("total", text) || vocabulary::mentions("ticket-total", text)
}

/// Returns the symbol of the unit of mass that `text` names in a known language, such as `kg`.
pub fn mass_unit(text: &str) -> Option<&'static str> {
    vocabulary::find("unit", text)
}

/// Returns a key that is the same for all translations of a column's name. The name may end with `unit`, but with no
/// other unit.
pub fn column_meaning(name: &str, unit: Option<&str>) -> Option<&'static str> {
    let mut words = vocabulary::words(name);
    words.pop_if(|word| unit.is_some() && mass_unit(word) == unit);
    words.retain(|word| !vocabulary::is("word.number", word));
    let start = words.iter().position(|word| !vocabulary::is("connective", word))?;
    vocabulary::find("ticket", &words[start..].join(" "))
}

/// Converts a workbook's tables to CSV, each from its header to the end of its sheet. The rows of the first table keep
/// their line numbers. Hidden rows are included, since a filter does not undo a weighing.
pub fn workbook_to_csv(bytes: &[u8], is_header: impl Fn(&str) -> bool) -> Result<String, TableError> {
    sheet::file_type_error(bytes).map_or(Ok(()), Err)?;
    let (mut text, mut line_count) = (String::new(), 0);
    let mut budget = Budget::new(WORKBOOK_TEXT_BYTES_MAX, "bytes of text");
    for sheet in workbook::read_sheets(bytes, WORKBOOK_ROWS_MAX, workbook::format_clock_time)? {
        let mut width = None;
        for (line, row) in &sheet.rows {
            let cell = |column| match sheet.cells_with_unit_format.get(&(*line, column)) {
                Some(displayed) => quote(displayed),
                None => quote(row.get(column).unwrap_or_default()),
            };
            let join = |width: usize| Vec::from_iter((0..width).map(cell)).join(",");
            if is_header(&join(row.len())) {
                width = Some(row.len());
            }
            let Some(cells) = width.map(join) else { continue };
            let blank_lines = line.saturating_sub(line_count + 1);
            budget.spend(blank_lines + cells.len() as u64)?;
            text.extend(["\n".repeat(blank_lines as usize).as_str(), &cells, "\n"]);
            line_count += blank_lines + 1;
        }
    }
    Ok(text)
}

fn quote(cell: &str) -> String {
    let cell = cell.replace(['\r', '\n'], " ");
    if cell.contains([',', '"']) {
        format!("\"{}\"", cell.replace('"', "\"\""))
    } else {
        cell
    }
}
