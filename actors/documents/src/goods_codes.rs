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
    let item = |code: &str, dangerous_goods| GoodsItem {
        commodity_code: code.into(),
        dangerous_goods,
        gross_mass_g: main_item.gross_mass_g.map(|_| 0),
        net_mass_g: main_item.net_mass_g.map(|_| 0),
        packages: main_item.packages.map(|_| 0),
        amount: None,
        ..main_item.clone()
    };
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
        .map(|code| item(code, None))
        .chain(numbers.map(|number| item(&main_item.commodity_code, Some(*number))))
    {
        if !items.contains(&item) {
            items.push(item);
        }
    }
    items
}
