//! Parses fields with one or more commodity codes or UN (dangerous goods) numbers. A goods item holds only one code and
//! one UN number, so each additional value gets an extra item.

use portcullis_domain::manifest::GoodsItem;
use portcullis_domain::routing::search_key;

use crate::multi_value::digit_count;
use crate::table::normalize_code;

/// Maximum number of commodity codes per row or goods item. The same limit applies separately to UN numbers.
pub const CODES_MAX: usize = 100;
/// Placeholders that mean "no code", normalised with `search_key`.
const PLACEHOLDERS: &str = "N NA NO NIL NONE NULL FALSE TBA TBC TBD TBN UNKNOWN PENDING NOTAPPLICABLE NOTAVAILABLE NONDG NODG NOTDG NDG NONHAZ \
    NONHAZARDOUS NOTHAZARDOUS NONDANGEROUS NOTDANGEROUS NOTRESTRICTED NOTREGULATED NONIMO NEIN \u{2013} \u{2014} 无";
/// Labels and conjunctions that may appear next to codes.
const LABELS: &str = "UN HS HTS CODE CODES NO NR AND UND OR CLASS CL IMO IMDG PG I II III PGI PGII PGIII LQ";

fn is_empty_or_listed(list: &str, word: &str) -> bool {
    word.is_empty() || list.split(' ').any(|entry| entry.eq_ignore_ascii_case(word))
}

/// Returns whether a field is empty or a placeholder such as `N/A`.
pub fn is_placeholder_code(text: &str) -> bool {
    is_empty_or_listed(PLACEHOLDERS, search_key(text).trim_start_matches('0'))
}

/// Returns the UN numbers in a field, and whether the whole field was parsed.
pub fn un_numbers(text: &str) -> (Vec<u16>, bool) {
    let text = normalize_code(text).to_uppercase();
    if is_placeholder_code(&text) {
        return (Vec::new(), true);
    } else if let Ok(number @ 1..=9999) = text.trim_start_matches("UN").trim().parse::<u16>() {
        return (vec![number], true);
    }
    let (mut numbers, mut is_fully_parsed) = (Vec::new(), true);
    for word in text
        .split(|c: char| !c.is_alphanumeric())
        .flat_map(|word| word.split("UN"))
    {
        match word.parse::<u16>() {
            Ok(number @ 1..) if word.len() == 4 => numbers.push(number),
            // Allow labels and the parts of a hazard class such as 1.4S.
            _ => is_fully_parsed &= is_empty_or_listed(LABELS, word) || (digit_count(word) == 1 && word.len() <= 2),
        }
    }
    is_fully_parsed &= !numbers.is_empty();
    (numbers, is_fully_parsed)
}

/// Returns the commodity codes in a field, including their dots, and whether the whole field was parsed.
pub fn commodity_codes(text: &str) -> (Vec<String>, bool) {
    let is_decimal = |(whole, rest): (&str, &str)| (3..=4).contains(&whole.len()) && rest.len() <= 2;
    if is_placeholder_code(text) {
        return (Vec::new(), true);
    } else if digit_count(text) == text.len()
        || (digit_count(text) + 1 == text.len() && text.split_once(['.', ',']).is_some_and(is_decimal))
    {
        return (vec![text.to_owned()], true);
    }
    let text = normalize_code(text);
    let mut is_fully_parsed = text
        .split(|c: char| !c.is_alphabetic())
        .all(|word| is_empty_or_listed(LABELS, word));
    let mut all_codes = Vec::new();
    for part in text.split(|c: char| !matches!(c, '0'..='9' | '.' | ' ' | '-')) {
        let groups = Vec::from_iter(part.split([' ', '-', '.']).filter(|group| !group.is_empty()));
        let is_single_code = digit_count(part) <= 11
            && groups
                .iter()
                .skip(1)
                .all(|group| group.len() <= 4 || groups[0].len() <= 4);
        let codes = Vec::from_iter(
            groups
                .chunk_by(|_, next| is_single_code || next.len() < 4)
                .map(|code| code.join(".")),
        );
        let min_digits = if is_single_code { 4 } else { 5 };
        if codes.iter().all(|code| digit_count(code) >= min_digits) {
            all_codes.extend(codes);
        } else if let Some(codes) = part
            .split_whitespace()
            .map(|code| (digit_count(code) >= 6).then(|| code.replace('-', ".")))
            .collect::<Option<Vec<_>>>()
        {
            all_codes.extend(codes);
        } else {
            is_fully_parsed = false;
        }
    }
    is_fully_parsed &= !all_codes.is_empty();
    (all_codes, is_fully_parsed)
}

/// Creates an extra item for each code and UN number that `main_item` does not already have. The whole mass stays with
/// `main_item`.
pub fn extra_items(main_item: &GoodsItem, codes: &[String], un_numbers: &[u16]) -> Vec<GoodsItem> {
    let codes = codes
        .iter()
        .take(CODES_MAX)
        .filter(|code| !main_item.commodity_code.starts_with(code.as_str()));
    let numbers = un_numbers
        .iter()
        .take(CODES_MAX)
        .filter(|number| main_item.dangerous_goods != Some(**number));
    let mut items = Vec::new();
    for item in codes
        .map(|code| main_item.with_further_code(code, None))
        .chain(numbers.map(|number| main_item.with_further_code(&main_item.commodity_code, Some(*number))))
    {
        if !items.contains(&item) {
            items.push(item);
        }
    }
    items
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use portcullis_domain::goods_text::GoodsText;

    use crate::test_data;

    /// Each labelled code, after the index of its description among the file's distinct ones. Model-labelled.
    const CODES: &str = "8:8302 14:841420 23:68022190 34:62059090 36:29081900 37:29157090 38:61149090 55:2202909090 \
        56:2202909090 59:87032290 65:120190 66:120190 68:12010090 71:12010090 75:12010090 \
        77:12010090 81:12010090 85:540720 87:540720 88:540720 90:540720 91:540720 94:12019000 \
        99:12019000 102:12019000 103:12019000 104:12019000 108:12019000 115:68022190 119:732690 \
        121:870830 125:6110303059 126:848310 131:848350 132:400942 135:6302600020 137:6302600020 \
        137:5702491080 138:9403609000 140:32041630 144:9503009900 146:9503009900 148:8204110030 \
        149:8204110030 154:8431390050";

    #[test]
    fn labelled_codes_are_found_in_real_descriptions() {
        let Some(bytes) = test_data::load("manifests-real/ams-joined.csv") else {
            return;
        };
        let (mut seen, mut found) = (BTreeSet::new(), Vec::new());
        for row in csv::Reader::from_reader(&bytes[..]).records() {
            let (index, description) = (seen.len(), &row.unwrap()[3]);
            if seen.insert(Vec::from_iter(description.split_whitespace()).join(" ")) {
                let text = GoodsText::read(description);
                found.extend(text.commodity_codes().iter().map(|code| format!("{index}:{code}")));
                assert!(text.un_numbers().is_empty(), "{index}");
            }
        }
        assert_eq!(found.join(" "), CODES);
    }
}
