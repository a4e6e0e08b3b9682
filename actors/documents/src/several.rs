//! Splits a field that holds several bills, seals or containers. A single number written in digit groups is not split.

use portcullis_domain::equipment::EquipmentId;

use crate::table::code;

/// Maximum number of containers in one field.
const CONTAINERS_MAX: usize = 200;
/// Separators that may also occur inside a number or name. They are tried in order, strongest first.
const SEPARATORS: [&str; 14] = [
    "|", " and ", " AND ", " und ", "&", "+", " / ", " - ", "\u{2013}", "\\", "/", ":", ". ", " ",
];

pub(crate) fn digits(text: &str) -> usize {
    text.bytes().filter(u8::is_ascii_digit).count()
}

/// Splits a field into bill or seal numbers, collapsing the whitespace in each.
pub(crate) fn numbers(text: &str) -> Vec<String> {
    let is_group =
        |(at, group): (usize, &str)| digits(group) == group.len() && (group.len() == 3 || (at == 0 && group.len() < 3));
    if text.contains(',') && text.len() > 7 && text.split(',').enumerate().all(is_group) {
        return vec![text.replace(',', "")];
    }
    let mut all = Vec::new();
    for part in text.split([',', ';', '\n', '\r', '、', '，', '；']) {
        let line = Vec::from_iter(code(part).split_whitespace()).join(" ");
        split(&line, &SEPARATORS, &mut all);
    }
    all
}

/// Returns whether there are several parts and each looks like a complete number.
fn are_whole(parts: &[&str]) -> bool {
    let is_whole = |part: &&str| {
        let is_alike = parts.iter().take(2).all(|other| other.get(..1) == part.get(..1));
        digits(part) >= 5
            || (digits(part) > 0 && part.starts_with(char::is_alphabetic) && (part.len() >= 6 || is_alike))
    };
    parts.len() > 1 && parts.iter().all(is_whole)
}

fn split(text: &str, separators: &[&str], all: &mut Vec<String>) {
    if !text.contains(|c: char| !c.is_alphanumeric()) {
        return all.extend((!text.is_empty()).then(|| text.to_owned()));
    }
    for (at, separator) in separators.iter().enumerate() {
        let parts = Vec::from_iter(text.split(separator).map(str::trim).filter(|part| !part.is_empty()));
        if are_whole(&parts) {
            return parts
                .into_iter()
                .for_each(|part| split(part, &separators[at + 1..], all));
        }
    }
    // In `EXL 260 0124 EXL 260 0125`, letters after digits and a gap begin the next number.
    let (mut parts, mut start, mut digits_end) = (Vec::new(), 0, None);
    for (at, c) in text.char_indices().filter(|(_, c)| c.is_alphanumeric()) {
        if let Some(end) = digits_end.filter(|end| *end < at && c.is_alphabetic()) {
            parts.push(&text[start..end]);
            start = at;
        }
        digits_end = c.is_ascii_digit().then_some(at + 1);
    }
    parts.push(&text[start..]);
    match are_whole(&parts) {
        true => all.extend(parts.into_iter().map(str::to_owned)),
        false => all.push(text.to_owned()),
    }
}

/// Expands the abbreviated numbers in a list such as `EXL2600124/25/26`. Full numbers are not yielded.
pub(crate) fn abbreviated(text: &str) -> impl Iterator<Item = String> {
    let mut whole = "";
    text.split(['/', ',', '&', '+']).map(str::trim).filter_map(move |part| {
        if digits(part) < part.len() || part.len() >= whole.len() {
            whole = part;
            return None;
        }
        let (stem, end) = whole.split_at_checked(whole.len() - part.len())?;
        (part.len() > 1 && whole.len() <= 35 && digits(end) == end.len()).then(|| format!("{stem}{part}"))
    })
}

/// Parses a field that consists solely of two or more ISO 6346 container numbers.
pub(crate) fn containers(text: &str) -> Option<Vec<EquipmentId>> {
    let text = code(Some(text).filter(|text| text.len() >= 22)?).to_uppercase();
    let words = text.split(|c: char| !c.is_alphanumeric());
    let joined = String::from_iter(words.filter(|word| !matches!(*word, "AND" | "UND")));
    let read = |number: &[u8]| {
        let number = std::str::from_utf8(number).ok()?;
        let (owner, serial) = number.split_at_checked(4)?;
        EquipmentId::new(number)
            .ok()
            .filter(|_| digits(owner) == 0 && digits(serial) == 7)
    };
    let all: Vec<_> = joined.as_bytes().chunks(11).map(read).collect::<Option<_>>()?;
    (2..=CONTAINERS_MAX).contains(&all.len()).then_some(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_separator_splits_numbers_and_groups_stay_together() {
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
                assert_eq!(numbers(&pair.join(separator)), pair, "{separator:?}");
            }
        }
        for one in [
            "EXLU 626 550 0153",
            "HBL/202701/000123",
            "EXL2600124/A",
            "123456-789012",
            "Smith & Sons",
        ] {
            assert_eq!(numbers(one), [one]);
        }
        assert_eq!(numbers("2,600,124"), ["2600124"]);
        assert_eq!(
            Vec::from_iter(abbreviated("EXL2600124/25/131")),
            ["EXL2600125", "EXL2600131"]
        );
    }
}
