//! Normalises names (ignoring case, accents, spacing and punctuation) and finds them in free text.
//!
//! This is deliberately stricter than watch-list matching: an export or an erasure must not include a similar name.

use std::ops::Range;

use portcullis_domain::manifest::PartyDetails;
use unicode_normalization::char::decompose_compatible;

/// Shorter normalised names are not searched for in text, because they would match ordinary words.
const MIN_MENTION_BYTES: usize = 3;

/// Appends the normalised form of one character, which is empty for spaces, punctuation and accents.
fn fold(c: char, out: &mut String) {
    if c.is_ascii() {
        return out.extend(c.is_ascii_alphanumeric().then(|| c.to_ascii_lowercase()));
    }
    decompose_compatible(c, |part| {
        for lower in part.to_lowercase() {
            match lower {
                'ß' => out.push_str("ss"),
                'ς' => out.push('σ'),
                _ if lower.is_alphanumeric() => out.push(lower),
                // Keep Japanese voicing marks. Unlike accents, they turn one name into another.
                '\u{3099}' | '\u{309a}' => out.push(lower),
                _ => {}
            }
        }
    });
}

/// Normalises a name so that its different spellings compare equal. A party's address and country are dropped. A name
/// without letters or digits is only trimmed.
pub fn normalize(name: &str) -> String {
    let name = PartyDetails::parse(name).name;
    let mut folded = String::with_capacity(name.len());
    name.chars().for_each(|c| fold(c, &mut folded));
    if folded.is_empty() {
        name.trim().to_owned()
    } else {
        folded
    }
}

/// Whether the character continues a word, in a script that separates words by spaces.
fn is_word_char(c: char) -> bool {
    c.is_alphanumeric() && !matches!(c, '\u{0e00}'..='\u{109f}' | '\u{1780}'..='\u{17ff}' | '\u{2e80}'..='\u{d7ff}')
}

/// The byte ranges at which `text` contains `name` as whole words.
pub(crate) fn mentions(text: &str, name: &str) -> Vec<Range<usize>> {
    let name = normalize(name);
    if name.len() < MIN_MENTION_BYTES {
        return Vec::new();
    }
    // For each byte of `folded`, `origins` holds the byte range of the character in `text` that produced it.
    let (mut folded, mut origins) = (String::new(), Vec::new());
    for (offset, c) in text.char_indices() {
        fold(c, &mut folded);
        origins.resize(folded.len(), offset..offset + c.len_utf8());
    }
    let splits_word =
        |offset: usize| text[..offset].ends_with(is_word_char) && text[offset..].starts_with(is_word_char);
    let mut found: Vec<Range<usize>> = Vec::new();
    for (offset, _) in folded
        .char_indices()
        .filter(|(offset, _)| folded[*offset..].starts_with(&name))
    {
        let range = origins[offset].start..origins[offset + name.len() - 1].end;
        let overlaps = found.last().is_some_and(|last| last.end > range.start);
        if !overlaps && !splits_word(range.start) && !splits_word(range.end) {
            found.push(range);
        }
    }
    found
}

/// Replaces each mention of a name with its placeholder. If mentions overlap, the earliest wins, and the longest breaks
/// a tie.
pub fn redact(text: &str, names: &[(&str, &str)]) -> String {
    let mut found = Vec::new();
    for (name, placeholder) in names {
        found.extend(mentions(text, name).into_iter().map(|range| (range, *placeholder)));
    }
    found.sort_by_key(|(range, _)| (range.start, std::cmp::Reverse(range.end)));
    let (mut redacted, mut consumed) = (String::new(), 0);
    for (range, placeholder) in found {
        if range.start >= consumed {
            redacted.push_str(&text[consumed..range.start]);
            redacted.push_str(placeholder);
        }
        consumed = consumed.max(range.end);
    }
    redacted + &text[consumed..]
}

/// Converts text to Unicode NFC, so that it does not depend on the input method.
pub fn to_nfc(text: &str) -> String {
    unicode_normalization::UnicodeNormalization::nfc(text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalize_merges_spellings_but_not_similar_names() {
        assert_eq!(normalize("Müller & Söhne, S.A."), normalize(" MULLER SOHNE SA"));
        assert_eq!(normalize("Straße"), normalize("STRASSE"));
        assert_ne!(normalize("Muller SA"), normalize("Muller Ltd"));
        assert_ne!(normalize("王伟"), normalize("王薇"));
        assert_ne!(normalize("--"), normalize("?"));
    }

    #[test]
    fn party_address_is_ignored() {
        let (name, address, country) = ("Ana Núñez", "1 Quay Road", "ES");
        let value = PartyDetails { name, address, country }.to_value();
        assert_eq!(normalize(&value), normalize("ANA NUNEZ"));
        assert_eq!(redact("ask Ana Nunez", &[(&value, "[buyer]")]), "ask [buyer]");
        let record = crate::Record::new(crate::Kind::from_code(26).unwrap(), [1; 16], value.as_bytes());
        assert_eq!(record.subject().as_deref(), Some(name));
    }

    #[test]
    fn whole_words_are_redacted_in_any_spelling() {
        let names = [
            ("Ana", "[agent]"),
            ("Ana Núñez", "[importer]"),
            ("王伟", "[exporter]"),
            ("A", "[carrier]"),
        ];
        for (text, expected) in [
            ("called ANA  NUNEZ's office", "called [importer]'s office"),
            ("a banana for Ana, an analyst", "a banana for [agent], an analyst"),
            ("已联系王伟先生", "已联系[exporter]先生"),
            ("", ""),
        ] {
            assert_eq!(redact(text, &names), expected);
        }
    }
}
