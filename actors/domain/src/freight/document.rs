//! The kinds of documents that describe a container, and the references by which later messages find earlier ones.

use crate::base::id::Digest;
use crate::base::refusal::{Refusal, RefusalReason};
use crate::base::version::Rule;
use crate::freight::manifest::Manifest;

/// The `format` of a container list begins with this.
pub const LIST_FORMAT: &str = "container-list/";
/// The `format` of every cargo manifest other than CUSCAR begins with this. It needs cluster version 6.
///
/// Clients have always been free to name their formats. The product's name keeps it apart from theirs in existing logs.
pub const MANIFEST_FORMAT: &str = "portcullis-manifest/";
/// Hexadecimal digits of the tags for a message's sender and voyage.
const TAG_DIGITS: usize = 6;

/// What a manifest was read from. Manifests of one kind describe different goods; those of different kinds may describe the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DocumentKind {
    /// A stowage plan, a discharge or loading list, a report of an arrival, or a row of a list without goods. It only fills gaps in the others.
    Plan,
    /// A row of a list with goods.
    List,
    /// A carrier's cargo manifest.
    CargoManifest,
    /// A customs declaration, or anything else that was announced.
    Declaration,
}

impl DocumentKind {
    /// The kind of a manifest, by the format of its document.
    pub fn of(manifest: &Manifest) -> Self {
        match &manifest.document {
            None => Self::Declaration,
            Some(document) => match Self::of_format(&document.format) {
                Self::List if manifest.goods.is_empty() && manifest.parties.is_empty() => Self::Plan,
                kind => kind,
            },
        }
    }

    /// The kind that a format has, whatever the manifest says.
    pub fn of_format(format: &str) -> Self {
        let plans = [
            "edifact/baplie/",
            "edifact/coprar/",
            "edifact/coarri/",
            "edifact/codeco/",
        ];
        if plans.iter().any(|plan| format.starts_with(plan)) {
            Self::Plan
        } else if format.starts_with("edifact/cuscar/") || format.starts_with(MANIFEST_FORMAT) {
            Self::CargoManifest
        } else if format.starts_with(LIST_FORMAT) {
            Self::List
        } else {
            Self::Declaration
        }
    }
}

/// Refuses a format that older nodes would take for a declaration.
///
/// # Errors
/// Names the cluster version that the format needs.
pub fn check_format(format: &str, cluster_version: u32) -> Result<(), Refusal> {
    let needed = Rule::HouseBillsAreAwaited.since().number();
    let Some(name) = format
        .strip_prefix(MANIFEST_FORMAT)
        .filter(|_| cluster_version < needed)
    else {
        return Ok(());
    };
    let detail = format!(
        "a manifest in the format {name} needs cluster version {needed}, and {cluster_version} is active; finish the \
         upgrade (`cluster upgrade status`), or send a CUSCAR or a list"
    );
    Err(Refusal::new(RefusalReason::VersionNotActive, "content", detail))
}

/// The reference of an EDIFACT message: `NUMBER@SENDER.VOYAGE`, where sender and voyage are short hashes.
///
/// Senders choose their numbers and reuse them, so a number alone would let one cancel another's containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MessageReference<'a> {
    /// One number, or `EARLIER>OWN` for a message that replaced another: later ones may name either.
    numbers: &'a str,
    sender: &'a str,
    voyage: Option<&'a str>,
}

impl<'a> MessageReference<'a> {
    /// Writes a reference. `issuer` is the sender together with the message type.
    pub fn write(numbers: &[&str], issuer: &str, voyage: Option<&str>) -> String {
        let tag = |text: &str| Digest::of(text.as_bytes()).to_string()[..TAG_DIGITS].to_owned();
        let clean = |number: &&str| number.chars().take(70).collect::<String>().replace('>', "_");
        let mut numbers: Vec<String> = numbers.iter().map(clean).collect();
        numbers.dedup();
        let voyage = voyage.map(|voyage| format!(".{}", tag(voyage)));
        format!("{}@{}{}", numbers.join(">"), tag(issuer), voyage.unwrap_or_default())
    }

    /// Reads what [`Self::write`] wrote.
    pub fn read(reference: &'a str) -> Option<Self> {
        let (numbers, tags) = reference.rsplit_once('@')?;
        let (sender, voyage) = tags.split_once('.').map_or((tags, None), |(a, b)| (a, Some(b)));
        (sender.len() == TAG_DIGITS).then_some(Self {
            numbers,
            sender,
            voyage,
        })
    }

    /// The document numbers in it.
    pub fn numbers(self) -> impl Iterator<Item = &'a str> {
        self.numbers.split('>')
    }

    /// The tag of its voyage, if the message stated one.
    pub(crate) fn voyage(self) -> Option<&'a str> {
        self.voyage
    }

    /// Whether one sender wrote both, as messages of one type.
    pub(crate) fn same_sender(self, other: MessageReference<'_>) -> bool {
        self.sender == other.sender
    }

    /// Whether both name one document. A voyage counts only if both state one.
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
    fn a_message_finds_only_its_own_senders_document_of_the_same_voyage() {
        let stored = MessageReference::write(&["A", "B"], "MAEU CUSCAR", Some("OXYZ/12"));
        let finds = |number, issuer, voyage| {
            let wanted = MessageReference::write(&[number], issuer, voyage);
            let [stored, wanted] = [&stored, &wanted].map(|one| MessageReference::read(one).unwrap());
            stored.matches(wanted)
        };
        assert!(finds("A", "MAEU CUSCAR", Some("OXYZ/12")) && finds("B", "MAEU CUSCAR", None));
        assert!(!finds("C", "MAEU CUSCAR", None) && !finds("A>B", "MAEU CUSCAR", None));
        assert!(!finds("A", "MSCU CUSCAR", None) && !finds("A", "MAEU CUSCAR", Some("OXYZ/13")));
        assert_eq!(MessageReference::read("2026-0001@3f"), None);
    }
}
