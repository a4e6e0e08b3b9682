//! Splits a field that holds several bills, seals or containers. A single number written in digit groups is not split.

use portcullis_domain::equipment::EquipmentId;

use crate::table::normalize_code;

/// Maximum number of containers in one field.
const CONTAINERS_MAX: usize = 200;
/// Separators that may also occur inside a number or name. They are tried in order, starting with those most likely to
/// separate two values.
const SEPARATORS: [&str; 14] = [
    "|", " and ", " AND ", " und ", "&", "+", " / ", " - ", "\u{2013}", "\\", "/", ":", ". ", " ",
];

pub(crate) fn digit_count(text: &str) -> usize {
    text.bytes().filter(u8::is_ascii_digit).count()
}

/// Replaces each run of whitespace with one space, and trims both ends.
pub(crate) fn collapse_whitespace(text: &str) -> String {
    let mut line = String::with_capacity(text.len() + 1);
    for word in text.split_whitespace() {
        line.push_str(word);
        line.push(' ');
    }
    line.pop();
    line
}

/// Splits a field into bill or seal numbers, collapsing the whitespace in each.
pub(crate) fn split_numbers(text: &str) -> Vec<String> {
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return vec![text.to_owned()];
    }
    let is_thousands_group = |(index, group): (usize, &str)| {
        digit_count(group) == group.len() && (group.len() == 3 || (index == 0 && group.len() < 3))
    };
    if text.contains(',') && text.len() > 7 && text.split(',').enumerate().all(is_thousands_group) {
        return vec![text.replace(',', "")];
    }
    let mut values = Vec::new();
    for part in text.split([',', ';', '\n', '\r', '、', '，', '；']) {
        let line = collapse_whitespace(&normalize_code(part));
        split(&line, &SEPARATORS, &mut values);
    }
    values
}

/// Returns whether there are several parts and each looks like a complete number.
fn are_complete_numbers(parts: &[&str]) -> bool {
    let is_complete = |part: &&str| {
        let has_same_initial = parts.iter().take(2).all(|other| other.get(..1) == part.get(..1));
        digit_count(part) >= 5
            || (digit_count(part) > 0 && part.starts_with(char::is_alphabetic) && (part.len() >= 6 || has_same_initial))
    };
    parts.len() > 1 && parts.iter().all(is_complete)
}

fn split(text: &str, separators: &[&str], values: &mut Vec<String>) {
    if !text.contains(|c: char| !c.is_alphanumeric()) {
        return values.extend((!text.is_empty()).then(|| text.to_owned()));
    }
    for (index, separator) in separators.iter().enumerate() {
        let parts = Vec::from_iter(text.split(separator).map(str::trim).filter(|part| !part.is_empty()));
        if are_complete_numbers(&parts) {
            return parts
                .into_iter()
                .for_each(|part| split(part, &separators[index + 1..], values));
        }
    }
    // A new number starts where a letter follows a digit with a gap between them, as at the second `EXL` in `EXL 260
    // 0124 EXL 260 0125`.
    let (mut parts, mut start, mut digits_end) = (Vec::new(), 0, None);
    for (index, c) in text.char_indices().filter(|(_, c)| c.is_alphanumeric()) {
        if let Some(end) = digits_end.filter(|end| *end < index && c.is_alphabetic()) {
            parts.push(&text[start..end]);
            start = index;
        }
        digits_end = c.is_ascii_digit().then_some(index + 1);
    }
    parts.push(&text[start..]);
    match are_complete_numbers(&parts) {
        true => values.extend(parts.into_iter().map(str::to_owned)),
        false => values.push(text.to_owned()),
    }
}

/// Expands the abbreviated numbers in a list: `EXL2600124/25/26` yields `EXL2600125` and `EXL2600126`. Numbers that are
/// already written in full are skipped.
pub(crate) fn expand_abbreviated(text: &str) -> impl Iterator<Item = String> {
    let mut full_number = "";
    text.split(['/', ',', '&', '+']).map(str::trim).filter_map(move |part| {
        if digit_count(part) < part.len() || part.len() >= full_number.len() {
            full_number = part;
            return None;
        }
        let (stem, end) = full_number.split_at_checked(full_number.len() - part.len())?;
        (part.len() > 1 && full_number.len() <= 35 && digit_count(end) == end.len()).then(|| format!("{stem}{part}"))
    })
}

/// Parses a field that consists solely of two or more ISO 6346 container numbers.
pub(crate) fn split_containers(text: &str) -> Option<Vec<EquipmentId>> {
    split_container_parts(text)?.into_iter().map(Result::ok).collect()
}

/// Like [`split_containers`], but returns the text of each number that is cut off or too long. One number must be whole.
pub(crate) fn split_container_parts(text: &str) -> Option<Vec<Result<EquipmentId, String>>> {
    const NUMBER_CHARS: usize = 11;
    let text = normalize_code(Some(text).filter(|text| text.len() > NUMBER_CHARS + 4)?).to_uppercase();
    let words = text.split(|c: char| !c.is_alphanumeric());
    let joined = String::from_iter(words.filter(|word| !matches!(*word, "AND" | "UND")));
    let numbers = joined
        .as_bytes()
        .chunk_by(|last, next| !last.is_ascii_digit() || next.is_ascii_digit());
    let parse = |number: &[u8]| {
        let number = std::str::from_utf8(number).ok()?;
        let id = EquipmentId::new(number).ok()?;
        match (number.len() - digit_count(number), digit_count(number)) {
            (4, 7) => Some(Ok(id)),
            (..=4, ..=8) => Some(Err(number.to_owned())),
            _ => None,
        }
    };
    let parts: Vec<_> = numbers.map(parse).collect::<Option<_>>()?;
    ((2..=CONTAINERS_MAX).contains(&parts.len()) && parts.iter().any(Result::is_ok)).then_some(parts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits_on_separators_but_not_within_a_number() {
        for pair in [
            ["EXL2600124", "ABC77001"],
            ["EXL 260 0124", "EXL 260 0125"],
            ["2600124", "2600125"],
            ["SHA/26001", "SHA/26002"],
            ["S1", "S2"],
        ] {
            for separator in [
                ",", "; ", "/", " / ", " ", "\t", "\r\n", "|", " & ", "+", " and ", " - ", "、", "／",
            ] {
                assert_eq!(split_numbers(&pair.join(separator)), pair, "{separator:?}");
            }
        }
        for single_value in [
            "EXLU 626 550 0153",
            "HBL/202701/000123",
            "EXL2600124/A",
            "123456-789012",
            "Smith & Sons",
        ] {
            assert_eq!(split_numbers(single_value), [single_value]);
        }
        assert_eq!(split_numbers("2,600,124"), ["2600124"]);
        assert_eq!(
            Vec::from_iter(expand_abbreviated("EXL2600124/25/131")),
            ["EXL2600125", "EXL2600131"]
        );
    }
}
