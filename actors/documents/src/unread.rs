//! Accounts for a whole input (P20): a reader registers every place that has content, marks what it uses, and gets findings for the rest.

use std::collections::BTreeMap;

use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::{PARTIES_MAX, PartyDetails, TEXT_MAX};
use portcullis_domain::routing::{Bill, BillNo};

/// The most findings of each code that one account gives. The last one counts those that are left out.
const FINDINGS_MAX: usize = 10;

/// What unused content at a kind of place can be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relevance {
    /// It cannot affect screening, such as a telephone number or a stowage position. Only a reader's explicit list says so.
    Irrelevant,
    /// A value that names neither a party nor goods, such as a second mass. It is reported.
    Value,
    /// It may name a party or goods. It is reported, and keeps the container from a release without an officer.
    Text,
}

impl Relevance {
    /// For a place that the reader does not know: anything with a word of three letters may be a name. `MAEU123456` is no word.
    pub fn of_unknown(content: &str) -> Self {
        let is_word = |token: &str| {
            let letters_max = match token.bytes().filter(u8::is_ascii_digit).count() {
                0 => 2,
                1..=3 => 3,
                _ if token.contains(char::is_lowercase) => 4,
                _ => 7,
            };
            let mut runs = token.split(|c: char| !c.is_alphabetic());
            runs.any(|run| run.len() > letters_max || !run.is_ascii())
        };
        match content.split(|c: char| !c.is_alphanumeric()).any(is_word) {
            true => Self::Text,
            false => Self::Value,
        }
    }
}

/// The unused places of an input, or of the part of it that concerns one container. `P` identifies a place, in reading order.
#[derive(Debug, Clone)]
pub struct Account<P> {
    unused: BTreeMap<P, Relevance>,
}

impl<P> Default for Account<P> {
    fn default() -> Self {
        Self {
            unused: BTreeMap::new(),
        }
    }
}

impl<P: Ord> Account<P> {
    /// Registers a place that has content. It counts as unused until it is marked.
    pub fn register(&mut self, place: P, relevance: Relevance) {
        if relevance != Relevance::Irrelevant {
            self.unused.insert(place, relevance);
        }
    }

    /// What is registered for a place that is not marked as used.
    pub(crate) fn unused(&self, place: &P) -> Option<Relevance> {
        self.unused.get(place).copied()
    }

    /// Marks a place whose content is part of the result.
    pub fn mark_used(&mut self, place: &P) {
        self.unused.remove(place);
    }

    /// One finding for each kind of unused place, text first. `describe` gives its field, such as `FTX+AAA`, and its position, such
    /// as `segment 12`. Findings go into the log, which cannot be erased, so they never quote the content.
    pub fn findings(&self, describe: impl Fn(&P) -> (String, String)) -> Vec<Finding> {
        let kinds = [
            (
                Relevance::Text,
                FindingCode::TextUnread,
                "was not screened; read the original",
            ),
            (Relevance::Value, FindingCode::ElementUnused, "was not used"),
        ];
        let mut findings = Vec::new();
        for (relevance, code, what) in kinds {
            let mut fields: BTreeMap<String, (String, usize)> = BTreeMap::new();
            for (place, _) in self.unused.iter().filter(|(_, one)| **one == relevance) {
                let (field, position) = describe(place);
                fields.entry(field).or_insert((position, 0)).1 += 1;
            }
            let left_out = fields.len().saturating_sub(FINDINGS_MAX);
            for (at, (field, (position, count))) in fields.into_iter().take(FINDINGS_MAX).enumerate() {
                let more = match (count - 1, if at + 1 == FINDINGS_MAX { left_out } else { 0 }) {
                    (0, 0) => String::new(),
                    (more, 0) => format!(" (and {more} more)"),
                    (more, fields) => format!(" (and {more} more, and {fields} other fields)"),
                };
                findings.push(Finding::new(code, field, format!("{position}{more} {what}")));
            }
        }
        findings
    }
}

/// The words of a text that have three letters or more and no digit. `PO4711 AB` has none.
pub fn words(content: &str) -> impl Iterator<Item = &str> {
    let is_word = |word: &&str| word.chars().all(char::is_alphabetic) && (word.len() >= 3 || !word.is_ascii());
    content.split(|c: char| !c.is_alphanumeric()).filter(is_word)
}

/// Whether something is more than a code of three letters or a reference.
pub fn is_prose(content: &str) -> bool {
    words(content)
        .enumerate()
        .any(|(at, word)| at > 0 || word.len() > 3 || !word.is_ascii())
}

/// Whether it has several words between spaces, which an identifier has not.
pub fn is_phrase(content: &str) -> bool {
    content
        .split_whitespace()
        .filter(|part| words(part).next().is_some())
        .nth(1)
        .is_some()
}

/// Keeps at most `max` findings, and those about unread text before all others.
pub fn truncate(findings: &mut Vec<Finding>, max: usize) {
    if findings.len() > max {
        findings.sort_by_key(|finding| finding.code != FindingCode::TextUnread);
        findings.truncate(max);
    }
}

/// The finding about a text that is longer than a manifest may hold.
pub fn cut_off(field: &str) -> Finding {
    let detail = format!(
        "a text is longer than {TEXT_MAX} characters or bytes, and its end was not screened; read the original"
    );
    Finding::new(FindingCode::TextUnread, field, detail)
}

/// Keeps as many parties as a manifest may hold, and returns the finding if there were more.
pub fn limit_parties<T>(parties: &mut Vec<T>, field: &str) -> Option<Finding> {
    (parties.len() > PARTIES_MAX).then(|| {
        parties.truncate(PARTIES_MAX);
        let detail = format!("only the first {PARTIES_MAX} names and identifiers were screened; read the original");
        Finding::new(FindingCode::TextUnread, field, detail)
    })
}

/// The value of a party in at most [`TEXT_MAX`] bytes, and whether it is whole. The address is cut before the name.
pub fn party_value(party: PartyDetails<'_>) -> (String, bool) {
    fn cut(text: &str, bytes: usize) -> &str {
        (0..=bytes.min(text.len()))
            .rev()
            .find_map(|end| text.get(..end))
            .unwrap_or_default()
    }
    // Two separators and the country.
    let room = TEXT_MAX - 4;
    let name = cut(party.name, room);
    let fitted = PartyDetails {
        name,
        address: cut(party.address, room - name.len()),
        country: cut(party.country, 2),
    };
    (fitted.to_value(), fitted == party)
}

/// A bill of lading; none for a placeholder such as `1`, `000` or `TBA`, which would link unrelated containers.
pub fn bill(written: &str, house: bool) -> Option<Bill> {
    let number = BillNo::new(written).ok()?;
    let key = number.as_str().trim_start_matches('0');
    (key.len() >= 3 && key.bytes().any(|byte| byte.is_ascii_digit())).then_some(Bill { number, house })
}
