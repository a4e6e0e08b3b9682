//! Classifies segment components as identifiers, vessels, personal data or code list names.

use portcullis_documents::unread::is_phrase;

use super::cuscar::is_container_number_text;
use super::parties::describes_goods;
use super::segment::{ComponentUsage, Segment, is_date, parse_millionths};
use crate::interchange::MessageType;

/// Tags of the segments that describe a party.
const PARTY_TAGS: [&str; 8] = ["NAD", "CTA", "COM", "FII", "PNA", "ADR", "NAT", "EMP"];
/// Reference qualifiers (code list 1153) that always belong to a party: tax, registration, account and passport
/// numbers, and licence plates.
const PARTY_REFERENCES: [&str; 9] = ["VA", "FC", "AHP", "GN", "XA", "ADE", "AIG", "ARJ", "ABZ"];
/// Reference qualifiers that belong to the cargo, voyage or document, even inside a party group.
const CARGO_REFERENCES: [&str; 10] = ["BM", "BH", "MB", "BN", "AAQ", "EQ", "HS", "VM", "VON", "ACW"];
/// A control reference with at most this many digits is taken to be a sequence counter rather than an identifier. Bill
/// of lading numbers have nine or more digits.
const COUNTER_DIGITS_MAX: usize = 8;
/// The agency code (code list 3055) of SMDG, the group that maintains EDIFACT guides and code lists for shipping.
const SMDG: &str = "306";

/// Tracks party groups within a message, to determine which segments may contain personal data.
#[derive(Debug, Default)]
pub(super) struct PersonalDataTracker {
    in_party_group: bool,
}

impl PersonalDataTracker {
    pub(super) fn next_is_personal(&mut self, segment: &Segment<'_>, message_type: MessageType) -> bool {
        let (tag, qualifier) = (segment.tag(), segment.peek(0, 0));
        self.in_party_group = match tag {
            "RFF" if matches!(qualifier, "BM" | "BH" | "MB") => false,
            "RFF" | "DOC" | "DTM" => self.in_party_group,
            _ => PARTY_TAGS.contains(&tag),
        };
        match tag {
            "RFF" => {
                PARTY_REFERENCES.contains(&qualifier) || (self.in_party_group && !CARGO_REFERENCES.contains(&qualifier))
            }
            "FTX" => !describes_goods(segment),
            "TDT" => !is_by_water(segment, message_type),
            "PCI" => true,
            _ => self.in_party_group,
        }
    }
}

/// Returns whether a TDT (transport details) segment describes water transport, based on its mode (UN Recommendation
/// 19) or, failing that, its stage. Stage 1 is inland transport.
fn is_by_water(tdt: &Segment<'_>, message_type: MessageType) -> bool {
    match (tdt.peek(2, 0).bytes().next(), tdt.peek(0, 0)) {
        (Some(b'2' | b'3'), _) => false,
        (Some(b'1' | b'8'), _) | (_, "20") => true,
        // Pre-carriage (10) and on-carriage (30) are mostly by road, so the vehicle must look like a vessel. Code list
        // 103 holds call signs, and 146 holds IMO numbers.
        (None, "10" | "30") if message_type != MessageType::Codeco => {
            let is_name = tdt.peek(7, 0).is_empty() && !tdt.peek(7, 3).contains(char::is_numeric);
            is_name
                || matches!(tdt.peek(7, 1), "103" | "146")
                || (tdt.peek(7, 0).len() == 7 && tdt.peek(7, 0).parse::<u32>().is_ok())
        }
        (None, stage) => stage != "1" && message_type != MessageType::Codeco,
        _ => false,
    }
}

/// Yields the vessel numbers, call signs and names in a segment, and marks them as used.
pub(super) fn vessels<'a>(segment: &'a Segment<'_>) -> impl Iterator<Item = &'a str> {
    // Each tuple is (element, component, minimum length). A value below the minimum length is a code, not a vessel.
    // BAPLIE 1.5 has the vessel in the fourth element.
    let positions: &[(usize, usize, usize)] = match (segment.tag(), segment.peek(0, 0)) {
        _ if segment.is_personal => &[],
        ("TDT", _) if segment.peek(7, 3).is_empty() => &[(7, 0, 1), (7, 2, 4), (7, 4, 4), (3, 0, 4), (3, 3, 1)],
        ("TDT", _) => &[(7, 0, 1), (7, 3, 1)],
        ("RFF", "VM" | "IMO") => &[(0, 1, 1)],
        _ => &[],
    };
    positions
        .iter()
        .filter(|(element, component, length)| segment.peek(*element, *component).len() >= *length)
        .map(|(element, component, _)| segment.text(*element, *component, usize::MAX))
}

/// Returns whether a component may hold an identifier: it has a digit, and is not the date, number or code expected at
/// that position.
pub(super) fn may_be_identifier(
    segment: &Segment<'_>,
    position: (usize, usize),
    text: &str,
    usage: ComponentUsage,
) -> bool {
    if text.len() < 6 || !text.bytes().any(|byte| byte.is_ascii_digit()) {
        return false;
    }
    let is_digits_up_to = |max_len: usize| text.len() <= max_len && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_commodity = || {
        let code = text.replace(['.', ' '], "");
        matches!(code.len(), 6 | 8 | 10) && code.bytes().all(|byte| byte.is_ascii_digit())
    };
    let is_expected = match (segment.tag(), segment.peek(0, 0), position) {
        ("DTM", _, (0, 1)) => is_date(text, segment.peek(0, 2)),
        ("UNB" | "UNG", _, (3, 0)) => is_date(text, ""),
        ("MEA", _, (2, 1..=3))
        | ("MOA" | "QTY" | "CNT", _, (0, 1))
        | ("DIM" | "RNG", _, (1, 1..=3))
        | ("TMP" | "GID" | "SGP", _, (1, 0)) => parse_millionths(text.trim_start_matches(['-', '+'])).is_some(),
        ("LOC", "147", (1, 0)) => is_digits_up_to(7),
        ("CST", _, (1..=5, 0)) | ("RFF", "HS", (0, 1)) => is_commodity(),
        ("PIA", _, (element, 0)) => segment.peek(element, 1) == "HS" && is_commodity(),
        // Version codes, such as SMDG22.
        ("UNH", _, (1, 4)) | ("UNG", _, (6, 2)) => text.len() == 6,
        ("UNB" | "UNG", _, (4, 0)) | ("UNH", _, (0, 0)) | ("UNT" | "UNE" | "UNZ", _, (0 | 1, 0)) => {
            is_digits_up_to(COUNTER_DIGITS_MAX)
        }
        ("CNI" | "GID", _, (0, 0)) => is_digits_up_to(6),
        // Passwords must not be copied anywhere.
        ("UNB", _, (5, 0)) | ("UNG", _, (7, 0)) => true,
        // Already used as a container number.
        ("EQD", _, (1, 0)) | ("SGP", _, (0, 0)) | ("RFF", "AAQ" | "EQ", (0, 1)) => usage == ComponentUsage::Text,
        ("FTX", "TRA", (3, 0)) => is_container_number_text(segment),
        _ => false,
    };
    !is_expected
}

/// Returns whether an element's code is from an SMDG code list.
pub(super) fn is_smdg_code(segment: &Segment<'_>, element: usize) -> bool {
    segment.peek(element, 2) == SMDG || matches!(segment.peek(element, 1), "LINES" | "TERMINALS")
}

/// Returns whether a component is an SMDG code or a code list name (data element 1131, between a code and its agency).
pub(super) fn is_code_word(segment: &Segment<'_>, (element, component): (usize, usize), text: &str) -> bool {
    let is_free_text = matches!((segment.tag(), element), ("FTX", 3) | ("NAD", 2..) | ("PCI" | "CTA", 1));
    let has_agency = || {
        let agency = segment.peek(element, 2);
        agency == "ZZZ" || (agency.len() <= 3 && agency.parse::<u16>().is_ok())
    };
    component <= 1
        && (4..=17).contains(&text.len())
        && !is_free_text
        && (is_smdg_code(segment, element) || (component == 1 && has_agency()))
        && !is_phrase(text)
}
