//! Reads container numbers from pasted text, a CSV file or a workbook, with or without a header.

use std::collections::BTreeSet;

use portcullis_domain::equipment::EquipmentId;

use crate::salvage::container_numbers;
use crate::table::{TableError, read_sheets};

const EXCERPT_CHARS: usize = 120;

/// A container number, or a piece of text without a valid number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NumberRow {
    /// The 1-based line number.
    pub line: u64,
    /// The container number, or `None` for a title, header or garbled number.
    pub number: Option<EquipmentId>,
    /// An excerpt from the start of the line, or the garbled number.
    pub text: String,
}

/// Returns a row for each distinct container, garbled number and line without a number. Stops after the line that takes
/// the row count above `limit`.
///
/// # Errors
/// Fails if the file is neither text nor a readable workbook.
pub fn read(bytes: &[u8], limit: usize) -> Result<Vec<NumberRow>, TableError> {
    let (mut rows, mut seen) = (Vec::new(), BTreeSet::new());
    // The cells are joined before searching, so the choice of separator does not matter.
    for (line, cells) in read_sheets(bytes, |_| 0)?.into_iter().flat_map(|sheet| sheet.rows) {
        let text = Vec::from_iter(cells.iter().map(str::trim).filter(|cell| !cell.is_empty())).join(", ");
        let row = |number: Option<EquipmentId>, text: &str| NumberRow {
            line,
            number,
            text: text.chars().take(EXCERPT_CHARS).collect(),
        };
        let numbers = container_numbers(text.as_bytes());
        let new_numbers = numbers.iter().filter(|number| seen.insert(EquipmentId::clone(number)));
        rows.extend(new_numbers.map(|number| row(Some(number.clone()), &text)));
        if numbers.is_empty() {
            rows.push(row(None, &text));
        } else {
            let upper = text.to_ascii_uppercase();
            let words = upper.split(|c: char| !c.is_ascii_alphanumeric());
            rows.extend(
                words
                    .filter(|word| is_garbled(word, &numbers))
                    .map(|word| row(None, word)),
            );
        }
        if rows.len() > limit {
            break;
        }
    }
    Ok(rows)
}

/// Returns whether `word` resembles a container number but is not a prefix of any entry in `numbers`, which must be
/// sorted.
fn is_garbled(word: &str, numbers: &[EquipmentId]) -> bool {
    let next = numbers.get(numbers.partition_point(|number| number.as_str() < word));
    (9..=12).contains(&word.len())
        && matches!(word.as_bytes(), [_, _, _, b'U', serial @ ..] if serial.iter().any(u8::is_ascii_digit))
        && next.is_none_or(|number| !number.as_str().starts_with(word))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::test_workbook::workbook;

    fn rows(bytes: &[u8]) -> Vec<String> {
        let show = |row: NumberRow| row.number.map_or(format!("?{}", row.text), |number| number.to_string());
        read(bytes, 10).unwrap().into_iter().map(show).collect()
    }

    #[test]
    fn spelling_separator_and_encoding_do_not_matter() {
        let utf16 = Vec::from_iter("\u{feff}MSKU1234565\r\n".encode_utf16().flat_map(u16::to_le_bytes));
        let xlsx = workbook(&["<row><c t=\"inlineStr\"><is><t>MSKU1234565</t></is></c></row>"]);
        for bytes in [
            &b"msku 123456-5"[..],
            b"7;MSKU123456-5;out\n\nMSKU1234565",
            &utf16,
            &xlsx,
        ] {
            assert_eq!(rows(bytes), ["MSKU1234565"]);
        }
    }

    #[test]
    fn a_header_and_a_garbled_number_are_reported() {
        assert_eq!(
            rows(b"Container\nMSKU1234565 TCLU76543"),
            ["?Container", "MSKU1234565", "?TCLU76543"]
        );
    }
}
