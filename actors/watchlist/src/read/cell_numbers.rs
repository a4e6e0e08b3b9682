//! Extracts identifiers from a field that may contain several, mixed with labels, countries and dates.

use super::{DateOrder, iso_date};

/// Short labels that would otherwise be mistaken for an identifier prefix such as "HRB". Longer words, and words with
/// lower-case letters, are always labels.
const SCHEMES: [&str; 18] = [
    "INN", "OGRN", "KPP", "OKPO", "TIN", "BIN", "BIC", "BIK", "VAT", "TAX", "LEI", "EORI", "USCC", "MMSI", "AND",
    "ИНН", "ОГРН", "КПП",
];
const MAX_PREFIX: usize = 4;
/// The minimum number of digits for part of a value to count as a complete identifier. If a value has several such
/// parts, one digit fewer is enough.
const WHOLE: usize = 7;

/// Returns all identifiers in `field`, unnormalised. An ambiguous value yields every possible interpretation.
pub(crate) fn numbers(field: &str) -> Vec<String> {
    let has_bic = field.contains("SWIFT") || field.contains("BIC");
    let mut numbers = Vec::new();
    let pieces = field.split([';', '|', '(', ')', '[', ']', ':', '=', '\n']);
    for piece in pieces.flat_map(|piece| piece.split(", ")) {
        let words = Vec::from_iter(piece.split_whitespace().flat_map(without_joined_labels));
        let words = Vec::from_iter(words.into_iter().filter(|word| word.contains(char::is_alphanumeric)));
        for value in words.split(|word| is_label(word)) {
            let is_first = numbers.is_empty();
            numbers.extend(readings(value).into_iter().filter(|one| is_first || !is_date(one)));
        }
        let is_bic = |word: &&str| matches!(word.len(), 8 | 11) && word.bytes().all(|byte| byte.is_ascii_uppercase());
        numbers.extend(
            words
                .into_iter()
                .filter(|word| has_bic && is_bic(word))
                .map(str::to_owned),
        );
    }
    numbers
}

fn digits(text: &str) -> usize {
    text.chars().filter(|c| c.is_numeric()).count()
}

fn is_label(word: &str) -> bool {
    let word = word.trim_matches(|c: char| !c.is_alphanumeric());
    digits(word) == 0
        && (word.contains(char::is_lowercase) || word.chars().count() > MAX_PREFIX || SCHEMES.contains(&word))
}

fn is_date(text: &str) -> bool {
    matches!(text.trim_end_matches('.').parse(), Ok(1900..2100_u16))
        || iso_date(&text.replace('.', "/"), DateOrder::DayFirst).is_some()
}

/// Splits a word such as "No.7700000016" or "7700000016OGRN" into leading label, number and trailing label.
fn without_joined_labels(word: &str) -> [&str; 3] {
    let is_text = |c: char| !c.is_numeric();
    let rest = word.trim_start_matches(is_text);
    let number = rest.trim_end_matches(is_text);
    if number.is_empty() || number.contains(char::is_alphabetic) {
        return ["", word, ""];
    }
    let (start, end) = (word.len() - rest.len(), word.len() - rest.len() + number.len());
    let is_joined = |label: &str| label.len() > 2 && is_label(label);
    let start = if digits(number) > MAX_PREFIX && is_joined(&word[..start]) {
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
fn readings(words: &[&str]) -> Vec<String> {
    let parts = Vec::from_iter(words.iter().flat_map(|word| word.split(['/', ',', '&'])));
    let is_long = |part: &&&str| digits(part) >= WHOLE - 1;
    let are_several = parts.iter().filter(is_long).count() > 1;
    let mut readings = Vec::new();
    if words.iter().filter(is_long).count() < 2 {
        readings.push(words.join(" "));
    }
    for prefixed in words.chunk_by(|_, next| digits(next) > 0) {
        let bare = &prefixed[usize::from(digits(prefixed[0]) == 0)..];
        if bare.iter().filter(is_long).count() < 2 && digits(&bare.concat()) >= WHOLE - usize::from(are_several) {
            readings.extend([prefixed.join(" "), bare.join(" ")]);
        }
    }
    if are_several {
        readings.extend(parts.iter().filter(is_long).map(|part| (*part).to_owned()));
    }
    readings.retain(|reading| digits(reading) > 0);
    readings.dedup();
    readings
}
