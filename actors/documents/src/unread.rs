//! Accounts for a whole input (P20): a reader registers every place that has content, marks what it uses, and gets findings for the rest.

use std::collections::BTreeMap;

use portcullis_domain::finding::{Finding, FindingCode};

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
    /// For a place that the reader does not know: anything with a word of three letters may be a name.
    pub fn of_unknown(content: &str) -> Self {
        let mut words = content.split(|c: char| !c.is_alphabetic());
        match words.any(|word| word.chars().count() >= 3 || !word.is_ascii()) {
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

    /// Marks a place whose content is part of the result.
    pub fn mark_used(&mut self, place: &P) {
        self.unused.remove(place);
    }

    /// One finding for each kind of unused place, text first. `describe` gives its field, such as `FTX+AAA`, and its position, such
    /// as `segment 12`. Findings go into the log, which cannot be erased, so they never quote the content.
    pub fn findings(&self, describe: impl Fn(&P) -> (String, String)) -> Vec<Finding> {
        let kinds = [
            (Relevance::Text, FindingCode::TextUnread, "was not screened; read the original"),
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
