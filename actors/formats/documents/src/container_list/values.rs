//! Lenient parsers for cell values, accepting the spellings that people and spreadsheets use.

use std::borrow::Cow;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::manifest::PartyRole;
use portcullis_domain::routing::{Bill, Direction};
use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

use super::columns::{Column, contains_word, parse_mass_unit};
use crate::decimal::ascii_digits;
use crate::table::normalize_code;
use crate::unread::{self, Relevance};
use crate::vocabulary::{self, words};
use crate::{country, multi_value, tare};

/// Ports whose names look like a UN/LOCODE.
const PORT_NAMES: &str = "ALGER AQABA ARICA BASRA BEIRA BELEM BREST CADIZ COLON GABES GENES GENOA GENUA GHENT GIJON KRIBI \
    LAGOS LIMON MALMO MANTA NADOR NATAL PAITA PEMBA PERTH PORTO PRAIA ROUEN SINES SOHAR TOKIO TOKYO";

/// Trims whitespace, invisible characters and the NUL padding of fixed-width fields.
pub(super) fn trimmed(text: &str) -> &str {
    text.trim_matches(|c: char| {
        c.is_whitespace()
            || matches!(
                c,
                '\0' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{61c}' | '\u{feff}' | '\u{1a}'
            )
    })
}

/// Collapses whitespace to single spaces and composes accents.
pub(super) fn one_line(text: &str) -> String {
    multi_value::collapse_whitespace(&normalize_code(text))
}

/// Composes accents, because a decomposed one would split its word.
fn compose_accents(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        text.into()
    } else {
        Cow::Owned(text.nfc().collect())
    }
}

/// Returns whether a cell is a short phrase for `term`. Excludes country codes such as `NA`, and errors such as `#N/A`.
fn is_phrase_for(term: &str, text: &str) -> bool {
    (3..=30).contains(&text.len())
        && text
            .chars()
            .all(|c| !c.is_ascii() || c.is_ascii_alphabetic() || matches!(c, ' ' | '.' | '/' | '-'))
        && vocabulary::is(term, text)
}

/// Returns whether a cell is a placeholder for a missing value, such as `n/a`.
pub(super) fn is_placeholder(text: &str) -> bool {
    text.chars()
        .all(|c| matches!(c, '-' | '\u{2013}' | '\u{2014}' | '?' | '.' | '/'))
        || is_phrase_for("placeholder", text)
}

/// Returns whether a cell holds a spreadsheet formula error.
pub(super) fn is_formula_error(text: &str) -> bool {
    text.starts_with('#') && contains_word("#N/A #REF! #VALUE! #NAME? #DIV/0! #NULL! #NUM! #SPILL! #DATA!", text)
}

/// Returns whether a cell is a ditto mark, which repeats the cell above. Lower-case `do` is a ditto mark, but `DO` is a
/// country code.
pub(super) fn is_ditto(text: &str) -> bool {
    (text.len() <= 4 && contains_word("\" '' \u{3003} \u{201d} \u{201c} \u{201e} ,, -\"- -do- do.", text))
        || text == "do"
        || is_phrase_for("ditto", text)
}

/// Returns the role that a text such as `SAME AS CONSIGNEE` refers to. For a notify party, `SAME` alone means the
/// consignee.
pub(super) fn parse_same_as_role(text: &str, column: Column) -> Option<PartyRole> {
    let column_role = column.role().filter(|_| text.len() <= 40)?;
    let words = words(text);
    let rest = words
        .iter()
        .position(|word| word != "see" && !vocabulary::is_any(&["connective", "word.same", "word.as"], word));
    match &words[rest.unwrap_or(words.len())..] {
        rest if rest.len() == words.len() => None,
        rest if rest == ["above"] || (rest.is_empty() && vocabulary::mentions("word.same", text)) => {
            (column_role == PartyRole::Notify).then_some(PartyRole::Consignee)
        }
        rest if words
            .iter()
            .any(|word| vocabulary::is_any(&["word.same", "word.as"], word)) =>
        {
            Column::from_spelling(rest.join(" ").trim_end_matches(" party").trim_end_matches(" address"))?
                .role()
                .filter(|role| ![column_role, PartyRole::Other].contains(role))
        }
        _ => None,
    }
}

/// Returns whether a number or code cell contains words that may identify a party or goods. False for `INV 2027-1`.
pub(super) fn has_prose(text: &str) -> bool {
    let text = &*compose_accents(text);
    let has_number = text.bytes().filter(u8::is_ascii_digit).count() >= 3;
    let mut words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| {
        Relevance::of_unknown_field(word) == Relevance::Text
            && !vocabulary::is_any(&["word.common", "word.package", "word.harmless", "total"], word)
    });
    let is_code_prefix =
        |word: &str| has_number && word.len() <= 4 && word.bytes().all(|byte| byte.is_ascii_uppercase());
    words.any(|word| !is_code_prefix(word))
        || (unread::is_phrase(text) && text.split_whitespace().filter(|word| is_code_prefix(word)).count() > 1)
}

/// Returns whether `text` is safe to store as a reference. Possible names are excluded because the decision log cannot
/// be erased.
pub(super) fn is_storable_reference(text: &str) -> bool {
    !unread::is_phrase(text)
        && (text.contains(|c: char| c.is_ascii_digit())
            || !(unread::is_prose(text) || text.contains(char::is_whitespace)))
}

/// Splits a cell into bills of lading. Yields each part with its parsed bill, or with `None` for a phrase or
/// placeholder.
pub(super) fn parse_bills(text: &str, is_house_bill: bool) -> impl Iterator<Item = (String, Option<Bill>)> {
    multi_value::split_numbers(text).into_iter().map(move |part| {
        let bill = unread::parse_bill(&part, is_house_bill).filter(|_| is_storable_reference(&part));
        (part, bill)
    })
}

/// Returns whether a cell in a unit column holds a count or a package type rather than a mass unit.
pub(super) fn is_count(text: &str) -> bool {
    !text.contains(char::is_alphabetic)
        || vocabulary::is("word.package", text)
        || contains_word("ea each pc pce set sets", text)
}

/// Returns whether `text` contains only numbers, codes and common title words.
pub(super) fn is_boilerplate(text: &str) -> bool {
    let is_common = |word: &String| {
        (word.is_ascii() && (word.len() < 3 || word.contains(|c: char| c.is_ascii_digit())))
            || vocabulary::is_any(&["word.common", "total"], word)
    };
    words(text).iter().all(is_common)
}

/// Returns whether `text` contains a word such as "total".
pub(super) fn mentions_total(text: &str) -> bool {
    text.split(char::is_numeric)
        .any(|part| !part.is_empty() && vocabulary::mentions("total", part))
}

/// Counts the words with at least three letters and no digits. A code has at most one such word.
pub(super) fn count_long_words(text: &str) -> usize {
    let text = compose_accents(text);
    let words = text.split(|c: char| !c.is_alphanumeric());
    words
        .filter(|word| word.len() >= 3 && word.chars().all(char::is_alphabetic))
        .count()
}

/// Parses a container number. Stricter than `EquipmentId`, which accepts any 17 letters and digits, so that footnotes,
/// dates and totals are rejected.
pub(super) fn parse_container_number(text: &str) -> Option<EquipmentId> {
    let id = EquipmentId::new(&normalize_code(text)).ok()?;
    let digits = id.as_str().bytes().filter(u8::is_ascii_digit).count();
    let is_label = mentions_total(text) || (text.matches(['-', '/']).count() == 2 && digits == id.as_str().len());
    (id.as_str().len() <= 12 && digits >= 4 && !is_label).then_some(id)
}

/// Finds the ISO 6346 container numbers in `text`.
pub(super) fn find_container_numbers(text: &str) -> impl Iterator<Item = EquipmentId> {
    text.as_bytes()
        .windows(4)
        .enumerate()
        .filter_map(move |(start, owner)| {
            let is_owner_code = owner.iter().all(u8::is_ascii_alphabetic) && owner[3].eq_ignore_ascii_case(&b'U');
            let rest = text.get(start + 4..).filter(|_| is_owner_code)?.bytes().take(11);
            // More than seven digits indicate a bill of lading number.
            if rest.clone().take_while(u8::is_ascii_digit).count() > 7 {
                return None;
            }
            let rest = rest.take_while(|byte| matches!(byte, b'0'..=b'9' | b' ' | b'-'));
            let digits: String = rest.filter(u8::is_ascii_digit).take(7).map(char::from).collect();
            EquipmentId::new(&format!("{}{digits}", &text[start..start + 4]))
                .ok()
                .filter(|_| digits.len() == 7)
        })
}

/// Strips a leading or trailing mass unit. Returns the remaining text and the unit in grams.
pub(super) fn split_unit(text: &str) -> (&str, Option<f64>) {
    let end = text.trim_end_matches(|c: char| !c.is_numeric()).len();
    let start = text.find(char::is_numeric).unwrap_or(0);
    match (&text[..start], &text[end..]) {
        ("", "") => (text, None),
        (before, "") if before.ends_with(' ') && !before.contains('-') && parse_mass_unit(before).is_some() => {
            (&text[start..], parse_mass_unit(before))
        }
        (_, after) => parse_mass_unit(after).map_or((text, None), |grams| (&text[..end], Some(grams))),
    }
}

/// Returns whether a cell has no letters other than a unit or a package type.
pub(super) fn is_amount(text: &str) -> bool {
    !strip_package_type(split_unit(text).0).contains(char::is_alphabetic)
}

/// Strips a trailing package type from a count.
pub(super) fn strip_package_type(text: &str) -> &str {
    let number = text.trim_end_matches(|c: char| c.is_alphabetic() || is_combining_mark(c));
    if vocabulary::is("word.package", &text[number.len()..]) {
        number
    } else {
        text
    }
}

/// Parses an HS code, restoring the zeros that a spreadsheet drops from numeric cells (`90111`, `901.1`). The flag is
/// true if a leading zero was restored.
pub(super) fn parse_hs_code(text: &str) -> Option<(String, bool)> {
    let text = &*ascii_digits(text);
    let digits = match text.split_once(['.', ',']) {
        Some((heading, rest)) if (3..=4).contains(&heading.len()) && (1..=2).contains(&rest.len()) && rest != "0" => {
            format!("{heading}{rest:0<2}")
        }
        _ => normalize_code(text).replace(['.', ' '], ""),
    };
    let lacks_leading_zero = digits.len() % 2 == 1 && digits.len() < 10 && !digits.starts_with('0');
    let valid = (1..=14).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_digit());
    valid.then(|| {
        (
            format!("{}{digits}", if lacks_leading_zero { "0" } else { "" }),
            lacks_leading_zero,
        )
    })
}

/// Parses an ISO 6346 size and type code, or a trade abbreviation such as `40'HC`.
pub(super) fn parse_size_type(text: &str) -> Option<String> {
    let mut words = words(text);
    words.retain(|word| !vocabulary::is("word.feet", word));
    let text = words.concat().to_uppercase().replace("FT", "");
    if let Some(length) = tare::length_code(&text) {
        return Some(length.to_owned());
    }
    let (length, kind) = text.split_at_checked(2)?;
    let (is_high_cube, kind) = match kind {
        "GP" | "DV" | "DC" | "DRY" | "ST" | "STD" | "SD" => (false, "G1"),
        "HC" | "HQ" | "HIGHCUBE" => (true, "G1"),
        "RF" | "RE" | "REEFER" => (false, "R1"),
        "RH" | "HR" | "RQ" | "HCRF" => (true, "R1"),
        "OT" | "OPENTOP" => (false, "U1"),
        "FR" | "FLATRACK" => (false, "P1"),
        "TK" | "TANK" => (false, "T1"),
        _ => (false, ""),
    };
    // A leading 45 means 45 feet only in a high-cube abbreviation such as 45HC. 45GP and 45RE stay unchanged, because
    // they are already ISO 6346 group codes, in which 45 means a 40-foot high cube.
    let size = match (length, is_high_cube) {
        ("20", false) => "22",
        ("20", true) => "25",
        ("40", false) => "42",
        ("40", true) => "45",
        ("45", true) => "L5",
        _ => "",
    };
    match size.is_empty() || kind.is_empty() {
        true => (text.len() == 4 && text.is_ascii() && text.contains(|c: char| c.is_ascii_digit())).then_some(text),
        false => Some(format!("{size}{kind}")),
    }
}

/// Parses a full/empty status, returning true for empty. Yes and no are accepted only under a header such as "Empty".
pub(super) fn parse_empty_status(text: &str, header: &str) -> Option<bool> {
    let text = normalize_code(Some(text).filter(|text| !text.contains('?'))?);
    if let Some(status) = vocabulary::find_under("status", &text, header) {
        return Some(status == "empty");
    }
    let asks_if_empty = vocabulary::find("status", header).filter(|_| words(header).len() == 1)? == "empty";
    vocabulary::is_any(&["yes", "no"], &text).then(|| vocabulary::is("yes", &text) == asks_if_empty)
}

pub(super) fn parse_direction(text: &str) -> Option<Direction> {
    vocabulary::find("direction", text)?.parse().ok()
}

/// Parses a UN/LOCODE, either on its own or in brackets after the port name.
pub(super) fn parse_locode(text: &str) -> Option<String> {
    let inner = text.strip_suffix(')').and_then(|text| text.rsplit_once('('));
    let inner = inner
        .filter(|(name, _)| count_long_words(name) <= 2)
        .map_or(text, |(_, code)| code);
    let code = normalize_code(inner).replace(' ', "");
    let is_uniform_case = code == code.to_uppercase() || code == code.to_lowercase();
    let code = code.to_uppercase();
    let valid =
        code.len() == 5 && code.bytes().all(|byte| byte.is_ascii_alphanumeric()) && country::is_known(&code[..2]);
    (valid && is_uniform_case && !contains_word(PORT_NAMES, &code)).then_some(code)
}

/// Parses an IMO number with a correct check digit, or a call sign. Rejects hazard classes, which also appear under the
/// header "IMO".
pub(super) fn parse_vessel_id(text: &str) -> Option<String> {
    let text = normalize_code(text).to_uppercase();
    let id = text.trim_start_matches("IMO").trim();
    let digits: Vec<u32> = id.chars().filter_map(|c| c.to_digit(10)).collect();
    let valid = match digits.len() == id.len() {
        true => id.len() == 7 && digits.iter().zip((2..=7).rev()).map(|(a, b)| a * b).sum::<u32>() % 10 == digits[6],
        false => (4..=7).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_alphanumeric()) && id != "FALSE",
    };
    valid.then(|| id.to_owned())
}

/// Splits `NORDIC STAR / 042W` and `NORDIC STAR V.042W`.
pub(super) fn split_vessel_and_voyage(text: &str) -> (&str, &str) {
    match text.rsplit_once([' ', '/']) {
        Some((vessel, voyage)) if voyage.contains(|c: char| c.is_ascii_digit()) => {
            let vessel = vessel.trim_end_matches([' ', '/', '-', ',']);
            let vessel = [" V.", " Voy.", " VOY"]
                .iter()
                .fold(vessel, |name, mark| name.trim_end_matches(mark));
            (vessel, voyage.trim_start_matches("V."))
        }
        _ => (text, ""),
    }
}

/// Truncates `text` to at most `max_bytes`, at a character boundary.
pub(super) fn truncate(text: &str, max_bytes: usize) -> &str {
    let end = (0..=max_bytes.min(text.len()))
        .rev()
        .find(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}
