//! Recognises a column's meaning from its header.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use super::columns::{Column, ColumnMeaning, contains_word, parse_mass_unit};
use crate::vocabulary::{self, words};

const HEADER_BYTES_MAX: usize = 160;
const HEADER_WORDS_MAX: usize = 10;
/// The terms that may accompany a role in a header. The first four may also be attached to another word.
const ATTRIBUTES: [&str; 7] = [
    "word.number",
    "word.name",
    "word.address",
    "word.country",
    "word.phone",
    "word.identity",
    "connective",
];

/// Words that may start or end a header, with their terms.
static AFFIXES: LazyLock<Vec<(String, &str)>> = LazyLock::new(|| {
    let affixes = vocabulary::spellings().filter(|spelling| ATTRIBUTES[..4].contains(&spelling.term));
    Vec::from_iter(BTreeSet::from_iter(
        affixes.map(|spelling| (words(spelling.text).join(" "), spelling.term)),
    ))
});

fn column_by_name(words: &[String]) -> Option<Column> {
    let text = words.join(" ");
    let unnumbered = text.trim_end_matches(|c: char| c.is_ascii_digit() || c == ' ');
    // Only columns that may repeat can be numbered, so "Seal 2" matches but "Weight 10" does not.
    Column::from_spelling(&text)
        .or_else(|| {
            Column::from_spelling(Some(unnumbered).filter(|stem| *stem != text)?).filter(|column| column.may_repeat())
        })
        .or_else(|| column_with_affix(unnumbered))
}

/// Parses a header such as "Container No.", "N° du conteneur" or "Empfängeradresse".
fn column_with_affix(text: &str) -> Option<Column> {
    AFFIXES.iter().find_map(|(affix, term)| {
        let stem = text
            .strip_suffix(affix.as_str())
            .or_else(|| text.strip_prefix(affix.as_str()))?;
        if affix.len() == 1 && stem.trim() == stem {
            return None;
        }
        let column = Column::from_spelling(stem).or_else(|| {
            let words = stem
                .split_whitespace()
                .skip_while(|word| vocabulary::is("connective", word));
            Column::from_spelling(&Vec::from_iter(words).join(" "))
        })?;
        // An affix must not change the meaning: "Cargo name" is a goods description, but "Cargo No." is not.
        match (*term, column) {
            ("word.address", Column::Party(role)) => Some(Column::Address(Some(role))),
            ("word.country", Column::Party(role)) => Some(Column::Country(Some(role))),
            ("word.name", _) if !column.is_mass() && !column.is_ignored() => Some(column),
            ("word.number", _) if !column.is_mass() && column != Column::Goods => Some(column),
            _ => None,
        }
    })
}

/// Parses a header that says the same twice, such as "Poids brut / Gross weight".
fn bilingual_column(words: &[String]) -> Option<Column> {
    (1..words.len())
        .filter(|middle| (words.len() - middle).abs_diff(*middle) <= 3)
        .find_map(|middle| {
            column_by_name(&words[..middle]).filter(|column| column_by_name(&words[middle..]) == Some(*column))
        })
}

/// Parses a header made of a role and its attributes, such as "Notify party 2 address" or "Pays du destinataire".
fn parse_party_header(words: &[String]) -> Option<Column> {
    let stems = Vec::from_iter(
        words
            .iter()
            .map(|word| word.trim_end_matches(|c: char| c.is_ascii_digit())),
    );
    let is_attribute = |word: &str| word.is_empty() || vocabulary::is_any(&ATTRIBUTES, word);
    let last_start = stems.iter().position(|word| !is_attribute(word)).unwrap_or(0);
    let first_end = stems.iter().rposition(|word| !is_attribute(word)).unwrap_or(0) + 1;
    let mut spans = (0..=last_start).flat_map(|start| (first_end..=words.len()).map(move |end| start..end));
    let role = spans.find_map(|span| column_by_name(&words[span])?.role())?;
    let has = |term| stems.iter().any(|word| vocabulary::is(term, word));
    Some(match () {
        () if has("word.name") => Column::Party(role),
        () if has("word.address") => Column::Address(Some(role)),
        () if has("word.country") => Column::Country(Some(role)),
        () if has("word.phone") => Column::Irrelevant,
        () => Column::Party(role),
    })
}

impl ColumnMeaning {
    /// Parses a header, or returns `None` if it is not recognised.
    pub(crate) fn from_header(name: &str) -> Option<Self> {
        // Text with more than two digits, such as "HBL260012", is a value and not a header.
        if name.len() > HEADER_BYTES_MAX || name.matches(char::is_numeric).count() > 2 {
            return None;
        } else if name.trim() == "#" {
            return Some(Self::new(Column::IgnoredCodes));
        }
        let words = Some(words(name)).filter(|words| words.len() <= HEADER_WORDS_MAX)?;
        let meaning = Self::from_words(name, words.clone());
        if meaning.is_some() || name.is_ascii() {
            return meaning;
        }
        // An unknown non-Latin part of a bilingual header is used only for the mass unit. An unknown unit makes the whole
        // column unknown.
        let (words, mut non_latin): (Vec<_>, Vec<_>) = words.into_iter().partition(|word| word.is_ascii());
        let mut meaning = Self::from_words(name, words)?;
        if meaning.column.is_mass() && meaning.grams_per_unit.is_none() {
            non_latin.retain(|word| !vocabulary::is_any(&["word.mass", "word.in"], word));
            if !non_latin.is_empty() {
                meaning.grams_per_unit = Some(non_latin.iter().find_map(|word| parse_mass_unit(word))?);
            }
        }
        Some(meaning)
    }

    fn from_words(name: &str, mut words: Vec<String>) -> Option<Self> {
        // "G.W. (t)" has the same letters as "G.Wt.", so check for a delimited unit first.
        let unit_split = name
            .rsplit_once(['(', '['])
            .or_else(|| name.trim().rsplit_once([' ', '_', '/', ',', '-', '\n']));
        if let Some((mass, grams)) = unit_split.and_then(|(mass, last)| Some((mass, parse_mass_unit(last)?)))
            && let Some(column) = column_by_name(&self::words(mass)).filter(|column| column.is_mass())
        {
            let grams = Some(grams);
            return Some(Self {
                column,
                grams_per_unit: grams,
            });
        }
        if let Some(column) = column_by_name(&words)
            .or_else(|| parse_party_header(&words))
            .or_else(|| bilingual_column(&words))
        {
            return Some(Self::new(column));
        }
        words.retain(|word| !contains_word("total metric", word) && !vocabulary::is("word.in", word));
        let mass_column = |words: &[String]| {
            let reversed = || column_by_name(&Vec::from_iter(words.iter().rev().cloned()));
            match words {
                [] => Some(Column::Gross),
                words => column_by_name(words)
                    .or_else(reversed)
                    .or_else(|| bilingual_column(words))
                    .filter(|column| column.is_mass()),
            }
        };
        let with_unit = (0..words.len()).rev().find_map(|index| {
            let metric_ton_grams =
                (contains_word("ton tons", &words[index]) && name.to_lowercase().contains("metric")).then_some(1e6);
            let grams = Some(parse_mass_unit(&words[index]).or(metric_ton_grams)?);
            let rest = [&words[..index], &words[index + 1..]].concat();
            // "MT" alone may also mean "empty".
            let column = mass_column(&rest).filter(|_| !rest.is_empty() || words[index].starts_with(['k', 'l']))?;
            Some(Self {
                column,
                grams_per_unit: grams,
            })
        });
        with_unit.or_else(|| mass_column(&words).filter(|_| !words.is_empty()).map(Self::new))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unit_is_separated_from_abbreviated_header() {
        for (header, expected) in [
            ("G.W. (t)", "gross mass (t)"),
            ("GW [T]", "gross mass (t)"),
            ("N.W. t", "net mass (t)"),
            ("gw_t", "gross mass (t)"),
            ("G.Wt.", "gross mass"),
            ("G.W.T", "gross mass"),
        ] {
            assert_eq!(
                ColumnMeaning::from_header(header).unwrap().to_string(),
                expected,
                "{header}"
            );
        }
    }
}
