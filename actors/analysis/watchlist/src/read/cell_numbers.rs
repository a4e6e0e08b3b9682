//! Extracts identifiers from a field that may contain several, mixed with labels, countries and dates.

use super::{DateOrder, iso_date};

/// Short labels that would otherwise be mistaken for an identifier prefix such as "HRB". Longer words, and words with
/// lower-case letters, are always labels.
const SCHEME_LABELS: [&str; 18] = [
    "INN", "OGRN", "KPP", "OKPO", "TIN", "BIN", "BIC", "BIK", "VAT", "TAX", "LEI", "EORI", "USCC", "MMSI", "AND",
    "ИНН", "ОГРН", "КПП",
];
const MAX_PREFIX_CHARS: usize = 4;
/// The text between two labels may contain several numbers. One of them counts as an identifier on its own if it has at
/// least this many digits. The minimum is one lower (six) if the text has two or more numbers of six or more digits.
const MIN_IDENTIFIER_DIGITS: usize = 7;

/// Returns all identifiers in `field`, unnormalised. If the text can be split into identifiers in several ways, the
/// results of all of them are returned.
pub(crate) fn extract_identifiers(field: &str) -> Vec<String> {
    let has_bic = field.contains("SWIFT") || field.contains("BIC");
    let mut identifiers = Vec::new();
    let pieces = field.split([';', '|', '(', ')', '[', ']', ':', '=', '\n']);
    for piece in pieces.flat_map(|piece| piece.split(", ")) {
        let words = Vec::from_iter(piece.split_whitespace().flat_map(split_joined_labels));
        let words = Vec::from_iter(words.into_iter().filter(|word| word.contains(char::is_alphanumeric)));
        for words_between_labels in words.split(|word| is_label(word)) {
            let is_first = identifiers.is_empty();
            identifiers.extend(
                candidate_identifiers(words_between_labels)
                    .into_iter()
                    .filter(|candidate| is_first || !is_date(candidate)),
            );
        }
        let is_bic = |word: &&str| matches!(word.len(), 8 | 11) && word.bytes().all(|byte| byte.is_ascii_uppercase());
        identifiers.extend(
            words
                .into_iter()
                .filter(|word| has_bic && is_bic(word))
                .map(str::to_owned),
        );
    }
    identifiers
}

fn digit_count(text: &str) -> usize {
    text.chars().filter(|c| c.is_numeric()).count()
}

fn is_label(word: &str) -> bool {
    let word = word.trim_matches(|c: char| !c.is_alphanumeric());
    digit_count(word) == 0
        && (word.contains(char::is_lowercase)
            || word.chars().count() > MAX_PREFIX_CHARS
            || SCHEME_LABELS.contains(&word))
}

fn is_date(text: &str) -> bool {
    matches!(text.trim_end_matches('.').parse(), Ok(1900..2100_u16))
        || iso_date(&text.replace('.', "/"), DateOrder::DayFirst).is_some()
}

/// Splits a word such as "No.7700000016" or "7700000016OGRN" into leading label, number and trailing label.
fn split_joined_labels(word: &str) -> [&str; 3] {
    let is_text = |c: char| !c.is_numeric();
    let rest = word.trim_start_matches(is_text);
    let number = rest.trim_end_matches(is_text);
    if number.is_empty() || number.contains(char::is_alphabetic) {
        return ["", word, ""];
    }
    let (start, end) = (word.len() - rest.len(), word.len() - rest.len() + number.len());
    let is_joined = |label: &str| label.len() > 2 && is_label(label);
    let start = if digit_count(number) > MAX_PREFIX_CHARS && is_joined(&word[..start]) {
        start
    } else {
        0
    };
    let is_next_label = word[end..].len() > 2 && word[end..].starts_with(char::is_alphabetic);
    let end = if is_next_label || is_joined(&word[end..]) {
        end
    } else {
        word.len()
    };
    [&word[..start], &word[start..end], &word[end..]]
}

/// Returns the possible identifiers in the words between two labels. The words may be one number in digit groups,
/// several numbers, or a number next to an unknown abbreviation.
fn candidate_identifiers(words: &[&str]) -> Vec<String> {
    let parts = Vec::from_iter(words.iter().flat_map(|word| word.split(['/', ',', '&'])));
    let is_long = |part: &&&str| digit_count(part) >= MIN_IDENTIFIER_DIGITS - 1;
    let has_multiple_numbers = parts.iter().filter(is_long).count() > 1;
    let mut candidates = Vec::new();
    if words.iter().filter(is_long).count() < 2 {
        candidates.push(words.join(" "));
    }
    for with_prefix in words.chunk_by(|_, next| digit_count(next) > 0) {
        let without_prefix = &with_prefix[usize::from(digit_count(with_prefix[0]) == 0)..];
        if without_prefix.iter().filter(is_long).count() < 2
            && digit_count(&without_prefix.concat()) >= MIN_IDENTIFIER_DIGITS - usize::from(has_multiple_numbers)
        {
            candidates.extend([with_prefix.join(" "), without_prefix.join(" ")]);
        }
    }
    if has_multiple_numbers {
        candidates.extend(parts.iter().filter(is_long).map(|part| (*part).to_owned()));
    }
    candidates.retain(|candidate| digit_count(candidate) > 0);
    candidates.dedup();
    candidates
}
