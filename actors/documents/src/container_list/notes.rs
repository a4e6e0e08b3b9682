//! Rows outside a table, such as a title block: labelled values, and free text.

use csv::StringRecord;
use portcullis_domain::manifest::PartyRole;

use super::columns::{Column, Meaning, among, unit, words};
use super::draft::Field;
use super::layout::filled;
use super::mapping::Mapping;
use super::values::{is_common, is_placeholder, trimmed};

/// What a label means. An amount outside the table is a total, and belongs to no container.
fn label(text: &str, mapping: &Mapping) -> Option<Meaning> {
    use Column::{Container, Irrelevant, MassUnit, Packages, Seal, SizeType, Status, Unknown};
    let meaning = mapping.meaning(text)?;
    let of_one = matches!(
        meaning.column,
        Container | Irrelevant | MassUnit | Packages | Seal | SizeType | Status | Unknown
    );
    (!of_one && !meaning.column.is_mass()).then_some(meaning)
}

/// The fields of a row: `Shipper: X` in one cell or two. Free text has no header, and the meaning `Unknown`.
pub(super) fn fields<'a>(sheet: usize, line: u64, row: &'a StringRecord, mapping: &Mapping) -> Vec<Field<'a>> {
    let split = |text: &'a str| {
        let (name, value) = text.split_once([':', '\u{ff1a}']).unwrap_or((text, ""));
        Some((label(name, mapping)?, trimmed(name), trimmed(value)))
    };
    let (mut fields, mut cells) = (Vec::new(), filled(row).peekable());
    let mut party: Option<PartyRole> = None;
    while let Some((column, text)) = cells.next() {
        let (mut meaning, header, text, column) = match split(text) {
            Some((meaning, header, "")) => {
                match cells.next_if(|(_, next)| !next.ends_with(':') && split(next).is_none()) {
                    Some((column, value)) => (meaning, header, value, column),
                    None => continue,
                }
            }
            Some((meaning, header, value)) => (meaning, header, value, column),
            None if is_common(text) || mapping.meaning(text).is_some() => continue,
            None => (Meaning::UNKNOWN, "", text, column),
        };
        match &mut meaning.column {
            Column::Party(role) => party = Some(*role),
            Column::Address(role) | Column::Country(role) => *role = role.or(party),
            _ => {}
        }
        let at = (sheet, line, column);
        fields.extend((!is_placeholder(text)).then_some(Field {
            meaning,
            header,
            text,
            at,
        }));
    }
    fields
}

/// The unit that a row such as "All weights in tonnes" gives to the masses of its sheet. Tons give no number.
pub(super) fn stated_unit(row: &StringRecord) -> Option<f64> {
    let words: Vec<String> = filled(row).flat_map(|(_, text)| words(text)).collect();
    let is_about_mass = words
        .iter()
        .any(|word| among("weight weights mass masses unit units", word));
    let is_plain = |word: &String| is_common(word) || unit(word).is_some() || among("ton tons stated given", word);
    let is_about_mass = is_about_mass && words.iter().all(is_plain);
    let tons = if words.iter().any(|word| word == "metric") {
        1e6
    } else {
        f64::NAN
    };
    // A unit after a number is that of a total.
    let mut pairs = words
        .windows(2)
        .filter(|pair| is_about_mass && !pair[0].ends_with(|c: char| c.is_ascii_digit()));
    pairs.find_map(|pair| unit(&pair[1]).or(among("ton tons", &pair[1]).then_some(tons)))
}
