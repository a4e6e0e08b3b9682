//! Kinds of cargo documents, and the references that link later messages to earlier ones.

use crate::base::id::Digest;
use crate::freight::manifest::Manifest;

/// Prefix of a container list's `format`.
pub const LIST_FORMAT_PREFIX: &str = "container-list/";

/// Prefix of the `format` of every cargo manifest other than an EDIFACT CUSCAR message.
///
/// Clients can name their formats freely, so the prefix includes the product name to avoid collisions in existing logs.
pub const MANIFEST_FORMAT_PREFIX: &str = "portcullis-manifest/";
/// Length of a message's sender and voyage tags, in hexadecimal digits.
const TAG_DIGITS: usize = 6;

/// The kind of a manifest's source document. If a container has two manifests of the same kind, they describe different
/// goods. Two manifests of different kinds may describe the same goods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DocumentKind {
    /// A stowage plan, a discharge or loading list, an arrival report, or a list row without goods. Only supplies
    /// fields that other documents lack.
    Plan,
    /// A row of a list with goods.
    List,
    /// A carrier's cargo manifest.
    CargoManifest,
    /// A customs declaration, or anything else that was announced.
    Declaration,
}

impl DocumentKind {
    /// Classifies a manifest by the format of its source document.
    pub fn of(manifest: &Manifest) -> Self {
        match &manifest.document {
            None => Self::Declaration,
            Some(document) => match Self::from_format(&document.format) {
                Self::List if manifest.goods.is_empty() && manifest.parties.is_empty() => Self::Plan,
                kind => kind,
            },
        }
    }

    /// Classifies a format, regardless of the manifest's content.
    pub fn from_format(format: &str) -> Self {
        let plans = [
            "edifact/baplie/",
            "edifact/coprar/",
            "edifact/coarri/",
            "edifact/codeco/",
        ];
        if plans.iter().any(|plan| format.starts_with(plan)) {
            Self::Plan
        } else if format.starts_with("edifact/cuscar/") || format.starts_with(MANIFEST_FORMAT_PREFIX) {
            Self::CargoManifest
        } else if format.starts_with(LIST_FORMAT_PREFIX) {
            Self::List
        } else {
            Self::Declaration
        }
    }
}

/// The reference of an EDIFACT message: `NUMBER@SENDER.VOYAGE`, where sender and voyage are short hashes.
///
/// Senders choose and reuse their own numbers, so matching on the number alone would let one sender cancel another's
/// containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MessageReference<'a> {
    /// The document number. For a replacement message, this is the replaced number, `>` and the message's own number.
    /// Later messages may refer to either number.
    numbers: &'a str,
    sender: &'a str,
    voyage: Option<&'a str>,
}

impl<'a> MessageReference<'a> {
    /// Formats a reference. `issuer` combines the sender and the message type.
    pub fn format(numbers: &[&str], issuer: &str, voyage: Option<&str>) -> String {
        let tag = |text: &str| Digest::of(text.as_bytes()).to_string()[..TAG_DIGITS].to_owned();
        let clean = |number: &&str| number.chars().take(70).collect::<String>().replace('>', "_");
        let mut numbers: Vec<String> = numbers.iter().map(clean).collect();
        numbers.dedup();
        let voyage = voyage.map(|voyage| format!(".{}", tag(voyage)));
        format!("{}@{}{}", numbers.join(">"), tag(issuer), voyage.unwrap_or_default())
    }

    /// Parses a reference produced by [`Self::format`].
    pub fn parse(reference: &'a str) -> Option<Self> {
        let (numbers, tags) = reference.rsplit_once('@')?;
        let (sender, voyage) = tags.split_once('.').map_or((tags, None), |(a, b)| (a, Some(b)));
        (sender.len() == TAG_DIGITS).then_some(Self {
            numbers,
            sender,
            voyage,
        })
    }

    /// Returns the document numbers.
    pub fn numbers(self) -> impl Iterator<Item = &'a str> {
        self.numbers.split('>')
    }

    /// Returns the voyage tag, if the message had a voyage.
    pub fn voyage(self) -> Option<&'a str> {
        self.voyage
    }

    /// Returns whether both references have the same sender and message type.
    pub fn same_sender(self, other: MessageReference<'_>) -> bool {
        self.sender == other.sender
    }

    /// Returns whether both refer to the same document. Voyages are compared only if both have one.
    pub fn matches(self, other: MessageReference<'_>) -> bool {
        self.sender == other.sender
            && self.voyage.zip(other.voyage).is_none_or(|(one, other)| one == other)
            && self.numbers().any(|number| other.numbers().any(|one| one == number))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reference_matches_only_the_same_sender_and_voyage() {
        let stored = MessageReference::format(&["A", "B"], "MAEU CUSCAR", Some("OXYZ/12"));
        let matches_stored = |number, issuer, voyage| {
            let wanted = MessageReference::format(&[number], issuer, voyage);
            let [stored, wanted] = [&stored, &wanted].map(|one| MessageReference::parse(one).unwrap());
            stored.matches(wanted)
        };
        assert!(matches_stored("A", "MAEU CUSCAR", Some("OXYZ/12")) && matches_stored("B", "MAEU CUSCAR", None));
        assert!(!matches_stored("C", "MAEU CUSCAR", None) && !matches_stored("A>B", "MAEU CUSCAR", None));
        assert!(!matches_stored("A", "MSCU CUSCAR", None) && !matches_stored("A", "MAEU CUSCAR", Some("OXYZ/13")));
        assert_eq!(MessageReference::parse("2026-0001@3f"), None);
    }
}
