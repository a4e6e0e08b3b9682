//! Parses labelled values and free text in rows outside a table, such as a title block.

use csv::StringRecord;
use portcullis_domain::manifest::PartyRole;

use super::columns::{Column, ColumnMeaning, contains_word, parse_mass_unit};
use super::draft::Field;
use super::layout::non_empty_cells;
use super::mapping::{Mapping, header_key};
use super::values::{is_amount, is_boilerplate, is_placeholder, mentions_total, trimmed};
use crate::vocabulary::{self, words};

/// Returns the meaning of a label outside the table, if its value can apply to several containers. Masses and counts
/// are excluded: outside the table they are totals, which belong to no single container.
fn label_meaning(text: &str, mapping: &Mapping) -> Option<ColumnMeaning> {
    use Column::{Container, IgnoredCodes, Irrelevant, MassUnit, Packages, Seal, SizeType, Status, Unknown};
    let meaning = mapping.meaning(text)?;
    let is_table_only = matches!(
        meaning.column,
        IgnoredCodes | Container | Irrelevant | MassUnit | Packages | Seal | SizeType | Status | Unknown
    );
    (!is_table_only && !meaning.column.is_mass()).then_some(meaning)
}

/// Returns whether text outside a table is only a column's name. A company's name such as "State Bank" or "Global
/// Supplier" can also be parsed as one, and must still be screened.
pub(super) fn is_header_text(text: &str, mapping: &Mapping) -> bool {
    mapping.meaning(text).is_some_and(|meaning| {
        matches!(
            meaning.column.role(),
            None | Some(PartyRole::Consignee | PartyRole::Consignor | PartyRole::Notify)
        ) || Column::from_spelling(text).is_some()
            || mapping.entries.contains_key(&header_key(text))
            || ["word.name", "word.number", "word.label"]
                .iter()
                .any(|term| vocabulary::mentions(term, text))
    })
}

/// Parses a row into fields such as `Shipper: X`, written in one or two cells. Free text gets an empty header and the
/// meaning `Unknown`.
pub(super) fn parse_fields<'a>(sheet: usize, line: u64, row: &'a StringRecord, mapping: &Mapping) -> Vec<Field<'a>> {
    let split_label = |text: &'a str| {
        let (name, value) = text
            .split_once([':', '\u{ff1a}'])
            .or_else(|| is_header_text(text, mapping).then_some((text, "")))?;
        Some((label_meaning(name, mapping)?, trimmed(name), trimmed(value)))
    };
    let (mut fields, mut cells) = (Vec::new(), non_empty_cells(row).peekable());
    let mut preceding_role: Option<PartyRole> = None;
    while let Some((column, text)) = cells.next() {
        let (mut meaning, header, text, column) = match split_label(text) {
            Some((meaning, header, "")) => {
                match cells.next_if(|(_, next)| !next.ends_with(':') && split_label(next).is_none()) {
                    Some((column, value)) => (meaning, header, value, column),
                    None => continue,
                }
            }
            Some((meaning, header, value)) => (meaning, header, value, column),
            None if is_boilerplate(text)
                || (text.contains(char::is_numeric) && is_amount(text))
                || is_header_text(text, mapping) =>
            {
                continue;
            }
            None => (ColumnMeaning::UNKNOWN, "", text, column),
        };
        match &mut meaning.column {
            Column::Party(role) => preceding_role = Some(*role),
            Column::Address(role) | Column::Country(role) => *role = role.or(preceding_role),
            _ => {}
        }
        let position = (sheet, line, column);
        fields.extend((!is_placeholder(text)).then_some(Field {
            meaning,
            header,
            text,
            position,
        }));
    }
    fields
}

/// Splits lines such as `Notify: X` off a table cell. Returns the preceding text, the labelled fields, and whether the
/// split is unambiguous. A label without a value, or an unlabelled line after a label, is ambiguous.
pub(super) fn split_labelled_lines<'a>(cell: Field<'a>, mapping: &Mapping) -> (&'a str, Vec<Field<'a>>, bool) {
    let (mut end, mut fields, mut is_unambiguous) = (0, Vec::new(), true);
    for line in cell.text.split_inclusive('\n') {
        let field = line.split_once([':', '\u{ff1a}']).and_then(|(name, value)| {
            let meaning = label_meaning(name, mapping)
                .filter(|matched| matches!(matched.column, Column::Party(_) | Column::Address(_) | Column::Remarks))?;
            Some(Field {
                meaning,
                text: trimmed(value),
                ..cell
            })
        });
        match field {
            Some(field) => fields.push(field),
            None if fields.is_empty() => end += line.len(),
            None => is_unambiguous &= trimmed(line).is_empty(),
        }
    }
    is_unambiguous &= fields.iter().all(|field| !field.text.is_empty());
    fields.retain(|field| !is_placeholder(field.text));
    (trimmed(&cell.text[..end]), fields, is_unambiguous)
}

/// Joins a row's non-empty cells with spaces.
pub(super) fn join_cells(row: &StringRecord) -> String {
    Vec::from_iter(non_empty_cells(row).map(|(_, text)| text)).join(" ")
}

/// Parses a note such as "All weights in tonnes" into grams per unit. Returns NaN for an unknown unit, and for "tons"
/// without "metric", which may be short or long tons.
pub(super) fn parse_unit_note(text: &str) -> Option<f64> {
    const MASS_WORDS: &[&str] = &["word.mass", "word.masses"];
    const UNIT_WORDS: &[&str] = &["word.unit"];
    let words = words(text);
    let has_word_from = |terms| words.iter().any(|word| vocabulary::is_any(terms, word));
    let is_expected_word = |word: &String| {
        is_boilerplate(word)
            || parse_mass_unit(word).is_some()
            || contains_word("ton tons", word)
            || vocabulary::is_any(
                &["word.mass", "word.masses", "word.unit", "word.stated", "word.in"],
                word,
            )
    };
    let (last, leading_words) = words
        .split_last()
        .filter(|_| has_word_from(MASS_WORDS) || has_word_from(UNIT_WORDS))?;
    let all_expected = words.iter().all(is_expected_word);
    let grams_per_ton = if words.iter().any(|word| word == "metric") {
        1e6
    } else {
        f64::NAN
    };
    // A unit that follows a number belongs to a total.
    let mut pairs = words.windows(2).filter(|pair| match all_expected {
        true => !pair[0].ends_with(|c: char| c.is_ascii_digit()),
        false => {
            has_word_from(MASS_WORDS)
                && (vocabulary::is("word.in", &pair[0]) || contains_word("metric short long", &pair[0]))
        }
    });
    let known_unit = pairs
        .find_map(|pair| parse_mass_unit(&pair[1]).or(contains_word("ton tons", &pair[1]).then_some(grams_per_ton)));
    let last_word_is_unit = leading_words.last().is_some_and(|word| {
        vocabulary::is_any(&["word.in", "word.unit"], word)
            || (vocabulary::is_any(MASS_WORDS, word) && text.ends_with(')'))
    });
    let has_unknown_unit = last_word_is_unit
        && has_word_from(MASS_WORDS)
        && leading_words.iter().all(is_expected_word)
        && last.chars().all(char::is_alphabetic)
        && (last.len() < 3 || !is_boilerplate(last));
    known_unit.or(has_unknown_unit.then_some(f64::NAN))
}

/// Returns the default mass unit declared by a footer or cover sheet row. Ignores totals and other tables' headers.
pub(super) fn default_unit(row: &StringRecord) -> Option<f64> {
    let text = join_cells(row);
    let applies_to_all_masses = || {
        non_empty_cells(row).count() == 1
            || words(&text)
                .iter()
                .any(|word| word != "units" && vocabulary::is_any(&["word.masses", "word.unit"], word))
    };
    let is_amount = || !vocabulary::mentions("word.masses", &text) && text.contains(char::is_numeric);
    parse_unit_note(&text).filter(|_| applies_to_all_masses() && !is_amount() && !mentions_total(&text))
}

/// Returns the unit on which all notes agree, NaN if they conflict, or `None` if there are none.
pub(super) fn common_unit(units: impl IntoIterator<Item = f64>) -> Option<f64> {
    units
        .into_iter()
        .reduce(|first, other| if first == other { first } else { f64::NAN })
}
