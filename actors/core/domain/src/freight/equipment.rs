//! Equipment ids and their validation against ISO 6346 and EN 13044.
//!
//! Real declarations contain ids such as `DM1234`, and real containers have non-standard check digits. A non-standard
//! id therefore only produces a finding. Only malformed input is rejected.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use crate::base::codec::{self, Canonical, CodecError, Reader};
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::InvalidId;
use crate::detail::Value;

/// The longest id that customs data may carry (WCO Data Model: `an..17`, up to 17 alphanumeric characters).
pub const EQUIPMENT_ID_MAX: usize = 17;

/// The id of a container, trailer or swap body: 1 to 17 letters or digits, upper case.
///
/// Stored inline because it is the key of the ledger's ordered map of open inspections, where a heap-allocated key
/// would cost a cache miss per comparison.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct EquipmentId {
    text: [u8; EQUIPMENT_ID_MAX],
    len: u8,
}

impl EquipmentId {
    /// Parses an id, dropping separators (`MSKU 123456-5`) and invisible characters from copy and paste. Converts
    /// full-width letters and digits to ASCII.
    ///
    /// # Errors
    /// Fails if the id is empty, exceeds 17 characters, or contains anything but the letters A to Z, digits, spaces,
    /// dashes and slashes.
    pub fn new(text: &str) -> Result<Self, InvalidId> {
        const ID_KIND: &str = "equipment id";
        let mut id = Self {
            text: [0; EQUIPMENT_ID_MAX],
            len: 0,
        };
        for input_char in text.chars() {
            let c = match input_char {
                'a'..='z' | 'A'..='Z' | '0'..='9' => input_char.to_ascii_uppercase() as u8,
                ' ' | '-' | '/' => continue,
                other => match full_width_to_ascii(other) {
                    Some(c) if c.is_ascii_alphanumeric() => c.to_ascii_uppercase() as u8,
                    _ if is_separator(other) => continue,
                    _ => {
                        // Include the code point, because letters of other scripts can look like Latin ones.
                        let code_point = u32::from(other);
                        let reason =
                            format!("character {other:?} (U+{code_point:04X}) is not a letter from A to Z or a digit");
                        return Err(InvalidId::new(ID_KIND, text, reason));
                    }
                },
            };
            match id.text.get_mut(usize::from(id.len)) {
                Some(slot) => *slot = c,
                None => {
                    return Err(InvalidId::new(
                        ID_KIND,
                        text,
                        format!("it is longer than {EQUIPMENT_ID_MAX} characters"),
                    ));
                }
            }
            id.len += 1;
        }
        if id.len == 0 {
            return Err(InvalidId::new(ID_KIND, text, "it is empty"));
        }
        Ok(id)
    }

    /// Returns the normalised id.
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.text[..usize::from(self.len)]).expect("the id is ASCII")
    }

    /// Returns whether this is a [placeholder](crate::scan::placeholder_number) for a record without a number.
    pub fn is_placeholder(&self) -> bool {
        let digits = self.as_str().strip_prefix("NOID");
        digits.is_some_and(|digits| digits.len() == 13 && digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
    }

    /// Returns the number with its check digit, if only that is missing.
    pub fn completed(&self) -> Option<Self> {
        match Iso6346::parse(self.as_str()) {
            Iso6346::Number {
                expected, found: None, ..
            } => Self::new(&format!("{self}{expected}")).ok(),
            _ => None,
        }
    }

    /// Returns the valid numbers that differ in one character, if this one has 11 characters and is not valid itself.
    pub fn corrections(&self) -> Vec<Self> {
        let is_mistyped = self.len == 11 && !self.findings().is_empty();
        let positions = (0..usize::from(self.len)).filter(|_| is_mistyped);
        let changes = positions.flat_map(|at| (b'0'..=b'9').chain(b'A'..=b'Z').map(move |byte| (at, byte)));
        let changed = changes.map(|(at, byte)| {
            let mut number = self.clone();
            number.text[at] = byte;
            number
        });
        changed.filter(|number| number.findings().is_empty()).collect()
    }

    /// Returns one finding per deviation from ISO 6346 and EN 13044. A valid container, swap body or semi-trailer
    /// number has none.
    pub fn findings(&self) -> Vec<Finding> {
        self.deviations_from(&[ISO_6346_CATEGORIES, EN_13044_CATEGORIES].concat())
    }

    /// Returns the deviations from ISO 6346 alone, which does not cover swap bodies or semi-trailers. Logs of cluster
    /// version 1 store this result for each container, so it must never change.
    pub fn findings_of_version_1(&self) -> Vec<Finding> {
        self.deviations_from(ISO_6346_CATEGORIES)
    }

    fn deviations_from(&self, categories: &[char]) -> Vec<Finding> {
        match Iso6346::parse(self.as_str()) {
            Iso6346::Other => vec![Finding::typed(
                FindingCode::EquipmentIdShape,
                "equipment_id",
                detail!("equipment-id-shape", equipment = self),
            )],
            Iso6346::Number {
                category,
                expected,
                found,
            } => {
                let mut findings = Vec::new();
                if !categories.contains(&category) {
                    let (last, others) = categories.split_last().expect("a standard has categories");
                    findings.push(Finding::typed(
                        FindingCode::EquipmentCategory,
                        "equipment_id",
                        detail!(
                            "equipment-category-unknown",
                            category,
                            equipment = self,
                            allowed = Value::names(others),
                            last_allowed = last
                        ),
                    ));
                }
                match found {
                    None => findings.push(Finding::typed(
                        FindingCode::CheckDigitMissing,
                        "equipment_id",
                        detail!("equipment-check-digit-missing", equipment = self, expected),
                    )),
                    Some(digit) if digit != expected => findings.push(Finding::typed(
                        FindingCode::CheckDigitWrong,
                        "equipment_id",
                        detail!("equipment-check-digit-wrong", equipment = self, digit, expected),
                    )),
                    Some(_) => {}
                }
                findings
            }
        }
    }
}

/// Category letters of ISO 6346: container, detachable gear, trailer or chassis.
const ISO_6346_CATEGORIES: &[char] = &['U', 'J', 'Z'];
/// Category letters of the ILU codes (EN 13044) of swap bodies and semi-trailers. These use the ISO 6346 check digit.
const EN_13044_CATEGORIES: &[char] = &['A', 'B', 'D', 'E', 'K'];

/// Converts a full-width character, as typed on East Asian keyboards, to ASCII.
fn full_width_to_ascii(c: char) -> Option<char> {
    const FULL_WIDTH_OFFSET: u32 = 0xfee0;
    matches!(c, '\u{ff01}'..='\u{ff5e}').then(|| char::from_u32(u32::from(c) - FULL_WIDTH_OFFSET))?
}

/// Returns whether `c` is whitespace, a dash or an invisible formatting character.
fn is_separator(c: char) -> bool {
    let dash = matches!(c, '\u{2010}'..='\u{2015}' | '\u{2212}' | '\u{ff0d}' | '\u{ff0f}');
    let invisible = matches!(
        c,
        '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}'
    );
    c.is_whitespace() || dash || invisible
}

/// Lexicographic order. Compares the ids as integers, which avoids a function call per comparison.
impl Ord for EquipmentId {
    fn cmp(&self, other: &Self) -> Ordering {
        // Ids are zero-padded, so a prefix sorts before a longer id.
        let sort_key = |id: &Self| {
            let [first @ .., last] = id.text;
            (u128::from_be_bytes(first), last)
        };
        sort_key(self).cmp(&sort_key(other))
    }
}

impl PartialOrd for EquipmentId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for EquipmentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for EquipmentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EquipmentId({})", self.as_str())
    }
}

impl FromStr for EquipmentId {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        Self::new(text)
    }
}

impl Canonical for EquipmentId {
    fn put(&self, out: &mut Vec<u8>) {
        codec::put_text(self.as_str(), out);
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let text = from.take_str()?;
        let id = Self::new(text).map_err(|error| CodecError::Invalid {
            what: "equipment id",
            why: error.why,
        })?;
        if id.as_str() != text {
            return Err(CodecError::Invalid {
                what: "equipment id",
                why: "it is not in normal form".to_owned(),
            });
        }
        Ok(id)
    }
}

/// An id parsed according to ISO 6346.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Iso6346 {
    /// Four letters and six digits, with or without a check digit.
    Number {
        /// The fourth letter: U container, J detachable gear, Z trailer or chassis; others for swap bodies.
        category: char,
        /// The computed check digit.
        expected: u8,
        /// The check digit in the id, if any.
        found: Option<u8>,
    },
    /// Anything else.
    Other,
}

impl Iso6346 {
    /// Parses a normalised id.
    pub fn parse(id: &str) -> Self {
        let bytes = id.as_bytes();
        let well_formed = matches!(bytes.len(), 10 | 11)
            && bytes[..4].iter().all(u8::is_ascii_uppercase)
            && bytes[4..].iter().all(u8::is_ascii_digit);
        if !well_formed {
            return Self::Other;
        }
        Self::Number {
            category: char::from(bytes[3]),
            expected: check_digit(&bytes[..10]),
            found: bytes.get(10).map(|digit| digit - b'0'),
        }
    }
}

/// Computes the ISO 6346 check digit of four letters and six digits: the sum of value x 2^position, mod 11, mod 10.
/// Letter values start at 10 and skip multiples of 11. A remainder of 10 becomes 0 and does occur on real containers.
fn check_digit(first_ten: &[u8]) -> u8 {
    let sum: u32 = first_ten
        .iter()
        .enumerate()
        .map(|(position, byte)| character_value(*byte) << position)
        .sum();
    u8::try_from(sum % 11 % 10).unwrap_or(0)
}

fn character_value(byte: u8) -> u32 {
    match byte {
        b'0'..=b'9' => u32::from(byte - b'0'),
        letter => {
            let value_without_skips = u32::from(letter - b'A') + 10;
            value_without_skips + (value_without_skips - 1) / 10
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn ids_sort_lexicographically(one in "[A-C0-9]{1,17}", other in "[A-C0-9]{1,17}") {
            let id = |text: &str| EquipmentId::new(text).unwrap();
            prop_assert_eq!(id(&one).cmp(&id(&other)), one.cmp(&other));
        }
    }

    fn finding_codes(id: &str) -> Vec<FindingCode> {
        EquipmentId::new(id)
            .unwrap()
            .findings()
            .into_iter()
            .map(|f| f.code)
            .collect()
    }

    #[test]
    fn letter_values_skip_the_multiples_of_eleven() {
        let values: Vec<u32> = (b'A'..=b'Z').map(character_value).collect();
        assert_eq!(values[0], 10);
        assert_eq!(values[1], 12);
        assert_eq!(values[10], 21);
        assert_eq!(values[11], 23);
        assert_eq!(values[20], 32);
        assert_eq!(values[21], 34);
        assert_eq!(values[25], 38);
        assert!(values.iter().all(|value| value % 11 != 0));
    }

    #[test]
    fn valid_ids_have_no_findings_even_with_remainder_ten() {
        for id in ["CBHU6192031", "FSCU8710190", "TEMU3412100", "msku 123456-5"] {
            assert_eq!(finding_codes(id), [], "{id}");
        }
    }

    #[test]
    fn deviations_are_findings_and_not_refusals() {
        assert_eq!(finding_codes("CONU1234567"), [FindingCode::CheckDigitWrong]);
        assert_eq!(
            finding_codes("MSTI6415664"),
            [FindingCode::EquipmentCategory, FindingCode::CheckDigitWrong]
        );
        assert_eq!(finding_codes("MSKU123456"), [FindingCode::CheckDigitMissing]);
        assert_eq!(finding_codes("DM1234"), [FindingCode::EquipmentIdShape]);
    }

    #[test]
    fn accepts_swap_body_and_semi_trailer_categories() {
        for id in [
            "HGKA1234566",
            "HGKB1234561",
            "HGKD1234562",
            "HGKE1234568",
            "HGKK1234567",
        ] {
            let expected = check_digit(&id.as_bytes()[..10]);
            let id = format!("{}{expected}", &id[..10]);
            assert_eq!(finding_codes(&id), [], "{id}");
            let recorded = EquipmentId::new(&id).unwrap().findings_of_version_1();
            assert_eq!(recorded.len(), 1, "must match logs of cluster version 1");
            assert!(recorded[0].detail.ends_with("is not U, J or Z"), "{}", recorded[0]);
        }
        assert_eq!(finding_codes("HGKA1234566"), []);
        assert_eq!(finding_codes("HGKA1234567"), [FindingCode::CheckDigitWrong]);
        let finding = &EquipmentId::new("HGKC1234563").unwrap().findings()[0];
        assert!(finding.detail.ends_with("is not U, J, Z, A, B, D, E or K"), "{finding}");
    }

    #[test]
    fn normalises_separators_and_invisible_characters() {
        for id in [
            "NBSU 100002\u{a0}2",
            "NBSU\u{200b}1000022",
            "\u{feff}NBSU1000022\u{200e}",
            "\u{202d}NBSU 100002 2\u{202c}",
            "NBSU\u{2011}100002\u{2013}2",
            "NBSU\u{ad}100002\t2\r\n",
            "ＮＢＳＵ　１００００２－２",
            "ｎｂｓｕ1000022",
        ] {
            assert_eq!(EquipmentId::new(id).unwrap().as_str(), "NBSU1000022", "{id:?}");
        }
    }

    #[test]
    fn rejects_only_malformed_ids() {
        for id in [
            "",
            " - ",
            "\u{200b}",
            "ABCDEFGHIJKLMNOPQR",
            "MSKU\u{7}123",
            "MSKU,123456",
            "ÄBCU123",
            "MSKU１２．５",
        ] {
            assert!(EquipmentId::new(id).is_err(), "{id:?}");
        }
        let cyrillic = EquipmentId::new("СBHU6192031").unwrap_err().to_string();
        assert!(
            cyrillic.contains("'С' (U+0421) is not a letter from A to Z"),
            "{cyrillic}"
        );
        assert!(EquipmentId::new("ABCDEFGHIJKLMNOPQ").is_ok());
    }
}
