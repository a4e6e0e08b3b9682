//! Erasable reasons. A node *seals* a reason before it proposes the command: the text goes to the personal data store,
//! and the command's field gets a reference to it, `[reason:COMMITMENT]`. The ledger treats a reference like any text.
//!
//! Reasons about cargo, parties, rules and watch lists are sealed. Those about equipment, settings and staff accounts
//! are not, and neither is that of an erasure, which must identify the request for good.

use crate::base::id::Digest;
use crate::cluster::alarm::AlarmKey;
use crate::log::command::{CallChange, ExternalBody, TargetingCommand, VisitCommand};
use crate::log::event::Event;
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

/// Borrows a command's erasable reason, shared or mutably like `$body`. Each event that logs one of these reasons must
/// be listed in [`Event::reason_records`], or nodes delete its record as unreferenced.
macro_rules! erasable_reason {
    ($body:expr) => {
        match $body {
            ExternalBody::Adjudicate { reason, .. }
            | ExternalBody::Decide { reason, .. }
            | ExternalBody::Withdraw { reason, .. }
            | ExternalBody::AuthorizeRemoval { reason, .. }
            | ExternalBody::Targeting(
                TargetingCommand::Refer { reason, .. }
                | TargetingCommand::Approve { reason, .. }
                | TargetingCommand::Reject { reason, .. }
                | TargetingCommand::RetireRule { reason, .. }
                | TargetingCommand::RemoveList { reason, .. }
                | TargetingCommand::SetLegalHold { reason, .. }
                | TargetingCommand::ChangeScanWaiver { reason, .. }
                | TargetingCommand::RecordExamination {
                    correction: Some(reason),
                    ..
                },
            )
            | ExternalBody::Visit(
                VisitCommand::PermitMove { reason, .. }
                | VisitCommand::CancelPermit { reason, .. }
                | VisitCommand::LiftStop { reason, .. }
                | VisitCommand::Close { reason, .. }
                | VisitCommand::WithdrawCause { reason, .. }
                | VisitCommand::RetractExit { reason, .. }
                | VisitCommand::ChangeCall(CallChange { reason, .. }),
            ) => Some(reason),
            ExternalBody::AcknowledgeAlarm { alarm, reason } | ExternalBody::ShelveAlarm { alarm, reason, .. } => {
                is_about_container(alarm).then_some(reason)
            }
            _ => None,
        }
    };
}

fn is_about_container(alarm: &AlarmKey) -> bool {
    use AlarmKey as A;
    matches!(
        alarm,
        A::Exit(_)
            | A::Alone(_)
            | A::Radiation(_)
            | A::Late(_)
            | A::Manifest(_)
            | A::Storage(_)
            | A::Transit(_)
            | A::Collector(_)
            | A::Scan(_)
    )
}

impl ExternalBody {
    /// Returns the reason that a node seals, if this command has one.
    pub fn erasable_reason_mut(&mut self) -> Option<&mut String> {
        erasable_reason!(self)
    }

    /// Returns a copy whose reference names no record, if the reason is sealed. Each retry is sealed with a new salt.
    pub(crate) fn without_reason_record(&self) -> Option<Self> {
        erasable_reason!(self).and_then(|reason| record_of(reason))?;
        let mut copy = self.clone();
        PREFIX.clone_into(copy.erasable_reason_mut()?);
        Some(copy)
    }
}

impl Event {
    /// Returns the records of this event's sealed reasons.
    pub fn reason_records(&self) -> impl Iterator<Item = Digest> {
        let first_ruling = match self {
            Self::RulingsDiffer { first, .. } | Self::Ruled { first: Some(first), .. } => {
                Some(&first.adjudication.reason)
            }
            _ => None,
        };
        let own = match self {
            Self::Adjudicated { reason, .. }
            | Self::RulingsDiffer { reason, .. }
            | Self::Ruled { reason, .. }
            | Self::Withdrawn { reason, .. }
            | Self::RemovalAuthorized { reason, .. }
            | Self::Selected { reason, .. }
            | Self::RescanOrdered { reason, .. }
            | Self::ApprovalRequested { reason, .. }
            | Self::Approved { reason, .. }
            | Self::RequestRejected { reason, .. }
            | Self::RuleRetired { reason, .. }
            | Self::ListRemoved { reason, .. }
            | Self::LegalHoldSet { reason, .. }
            | Self::ScanWaiverChanged { reason, .. }
            | Self::MovePermitted { reason, .. }
            | Self::PermitCancelled { reason, .. }
            | Self::StopLiftRequested { reason, .. }
            | Self::StopLifted { reason, .. }
            | Self::WithdrawalRequested { reason, .. }
            | Self::CauseWithdrawn { reason, .. }
            | Self::ExitRetracted { reason, .. }
            | Self::AlarmAcknowledged { reason, .. }
            | Self::AlarmShelved { reason, .. }
            | Self::ExaminationRecorded {
                correction: Some(reason),
                ..
            }
            | Self::VisitClosed {
                closure: Closure::Officer(reason),
                ..
            } => Some(reason),
            Self::ScanWaived { waived, .. } => Some(&waived.reason),
            _ => None,
        };
        first_ruling
            .into_iter()
            .chain(own)
            .filter_map(|reason| record_of(reason))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::InspectionNo;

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
