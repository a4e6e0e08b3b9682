//! Erasable reasons. A node *seals* a reason before it proposes the command: the text goes to the personal data store,
//! and the command's field gets a reference to it, `[reason:COMMITMENT]`. The ledger treats a reference like any text.
//!
//! Reasons about cargo, parties, rules and watch lists are sealed. Those about equipment, settings and staff accounts
//! are not, and neither is that of an erasure, which must identify the request for good.

use crate::base::id::Digest;
use crate::cluster::alarm::AlarmKey;
use crate::log::command::{CallChange, ExternalBody};
use crate::screening::ruling::FirstRuling;
use crate::screening::scan_waiver::WaivedScan;
use crate::screening::visit::Closure;

/// The start of every reference.
pub const PREFIX: &str = "[reason:";
const SUFFIX: char = ']';

/// Returns the text that stands for the reason in the record `id`.
pub fn reference(id: Digest) -> String {
    format!("{PREFIX}{id}{SUFFIX}")
}

/// Returns the record that `reason` refers to, if it is sealed.
pub fn record_of(reason: &str) -> Option<Digest> {
    split_reference(reason).and_then(|(id, rest)| rest.is_empty().then_some(id))
}

fn split_reference(text: &str) -> Option<(Digest, &str)> {
    let (digits, rest) = text.strip_prefix(PREFIX)?.split_at_checked(2 * size_of::<Digest>())?;
    Some((digits.parse().ok()?, rest.strip_prefix(SUFFIX)?))
}

/// Replaces each reference in `text` for which `replacement` returns a text. Replacements are not searched again.
pub fn replace_references(mut text: &str, mut replacement: impl FnMut(Digest) -> Option<String>) -> String {
    let mut result = String::with_capacity(text.len());
    while let Some(start) = text.find(PREFIX) {
        let (before, candidate) = text.split_at(start);
        let replaced = split_reference(candidate).and_then(|(id, rest)| Some((replacement(id)?, rest)));
        let (inserted, rest) = replaced.unwrap_or_else(|| (PREFIX.to_owned(), &candidate[PREFIX.len()..]));
        result.extend([before, &inserted]);
        text = rest;
    }
    result + text
}

/// A field that the tables of commands and events can declare `erasable`.
pub(crate) trait ErasableReason {
    fn reason(&self) -> Option<&str>;
}

/// An erasable field of a command, which a node replaces with a reference.
pub(crate) trait SealableReason {
    fn reason_mut(&mut self) -> Option<&mut String>;
}

impl ErasableReason for String {
    fn reason(&self) -> Option<&str> {
        Some(self)
    }
}

impl SealableReason for String {
    fn reason_mut(&mut self) -> Option<&mut String> {
        Some(self)
    }
}

impl<T: ErasableReason> ErasableReason for Option<T> {
    fn reason(&self) -> Option<&str> {
        self.as_ref()?.reason()
    }
}

impl SealableReason for Option<String> {
    fn reason_mut(&mut self) -> Option<&mut String> {
        self.as_mut()
    }
}

impl ErasableReason for CallChange {
    fn reason(&self) -> Option<&str> {
        Some(&self.reason)
    }
}

impl SealableReason for CallChange {
    fn reason_mut(&mut self) -> Option<&mut String> {
        Some(&mut self.reason)
    }
}

impl ErasableReason for FirstRuling {
    fn reason(&self) -> Option<&str> {
        Some(&self.adjudication.reason)
    }
}

impl ErasableReason for WaivedScan {
    fn reason(&self) -> Option<&str> {
        Some(&self.reason)
    }
}

impl ErasableReason for Closure {
    fn reason(&self) -> Option<&str> {
        match self {
            Self::Officer(reason) => Some(reason),
            _ => None,
        }
    }
}

impl AlarmKey {
    /// Whether a response to the alarm may describe cargo or a party.
    pub(crate) fn is_about_container(&self) -> bool {
        matches!(
            self,
            Self::Exit(_)
                | Self::Alone(_)
                | Self::Radiation(_)
                | Self::Late(_)
                | Self::Manifest(_)
                | Self::Storage(_)
                | Self::Transit(_)
                | Self::Collector(_)
                | Self::Scan(_)
        )
    }
}

impl ExternalBody {
    /// Returns the reason that a node seals, if this command has one.
    pub fn erasable_reason_mut(&mut self) -> Option<&mut String> {
        self.reason_mut()
    }

    /// Returns a copy whose reference names no record, if the reason is sealed. Each retry is sealed with a new salt.
    pub fn without_reason_record(&self) -> Option<Self> {
        self.reason().and_then(record_of)?;
        let mut copy = self.clone();
        PREFIX.clone_into(copy.erasable_reason_mut()?);
        Some(copy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::InspectionNo;
    use crate::log::command::VisitCommand;

    #[test]
    fn only_whole_known_references_are_replaced_and_only_once() {
        let (known, unknown) = (reference(Digest([1; 32])), reference(Digest([2; 32])));
        let damaged = format!("{PREFIX}{} {}", "é".repeat(40), &known[..known.len() - 1]);
        let replace = |text: &str| replace_references(text, |id| (id.0[0] == 1).then(|| format!("<{known}>")));
        assert_eq!(replace(&damaged), damaged);
        assert_eq!(
            replace(&format!("{PREFIX}{known}, {unknown}")),
            format!("{PREFIX}<{known}>, {unknown}")
        );
        assert_eq!(record_of(&known), Some(Digest([1; 32])));
        assert_eq!(record_of(&format!("{known}.")), None);
    }

    #[test]
    fn retries_are_equal_whatever_their_salt() {
        let close = |reason| {
            let inspection = InspectionNo(4);
            ExternalBody::Visit(VisitCommand::Close { inspection, reason }).without_reason_record()
        };
        let first = close(reference(Digest([1; 32])));
        assert!(first.is_some() && first == close(reference(Digest([2; 32]))));
        assert_eq!(close("never landed".to_owned()), None);
    }
}
