//! Extracts possible identifiers from any field of a document. Every extracted identifier is checked against the holds
//! and watch lists.

use std::ops::RangeInclusive;

use crate::base::text::Text;
use crate::freight::routing::search_key;

/// Maximum number of references per container and document.
pub const REFERENCES_MAX: usize = 4000;
/// Length of a reference, in letters and digits. Shorter values are codes, counts and masses.
const REFERENCE_LENGTH: RangeInclusive<usize> = 6..=35;
/// Maximum number of groups in a number such as `EXLU 626 550 0153`.
const GROUPS_MAX: usize = 4;

/// Returns the search keys in `value` that could identify a bill, vessel, seal or company: each word, each
/// slash-separated part of a word, and each run of words that looks like one grouped number. The result may contain
/// duplicates.
pub fn references_in(value: &str) -> Vec<Text> {
    let has_digit = |text: &str| text.bytes().any(|byte| byte.is_ascii_digit());
    if value.len() < *REFERENCE_LENGTH.start() || !has_digit(value) {
        return Vec::new();
    }
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && !matches!(c, '-' | '.' | '/');
    let words = Vec::from_iter(value.split(is_separator).filter(|word| !word.is_empty()));
    let mut keys = Vec::new();
    for (index, word) in words.iter().enumerate() {
        let mut key = search_key(word);
        keys.push(key.clone());
        if key.len() < word.len() {
            keys.extend(word.split('/').chain(word.split(['/', '.', '-'])).map(search_key));
        }
        // A grouped number starts with digits, or with a short carrier or country code.
        if has_digit(word) || key.len() <= 4 {
            for group in words[index + 1..]
                .iter()
                .take(GROUPS_MAX - 1)
                .take_while(|next| has_digit(next))
            {
                key.push_str(&search_key(group));
                keys.push(key.clone());
            }
        }
    }
    keys.retain(|key| REFERENCE_LENGTH.contains(&key.len()) && has_digit(key));
    keys.into_iter().map(Text::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extracts_numbers_from_surrounding_text() {
        for value in [
            "exl2600124",
            "EXL-260.0124",
            "EXL 260 0124",
            "see B/L no.EXL2600124, thanks",
            "EXL2600123/EXL-2600124",
            "提单EXL2600124",
        ] {
            assert!(references_in(value).contains(&"EXL2600124".into()), "{value}");
        }
        for value in ["ROTTERDAM", "24000", "45G1", "ceramic tiles, 20 pallets"] {
            assert!(references_in(value).is_empty(), "{value}");
        }
    }
}
