//! Accessors for data that several kinds of event contain.

use std::sync::Arc;

use super::{Event, Leaf};
use crate::base::codec::{Canonical as _, CodecError, Reader};
use crate::base::id::{Digest, InspectionNo};
use crate::screening::policy::Policy;
use crate::sensing::evidence::Evidence;

/// The encoding tags of the events that change the configuration: `Founded`, `VersionActivated`, `LaneDefined`,
/// `PolicyAdded`, `PolicyActivated`, `PolicyAdopted`, `RuleAdded`, `RuleRetired`, `DrawKeySet`, `PolicyProposed`,
/// `ScannerDefined`, `RecoveryStarted`, `RecoveryConfirmed` and `ScannerInstalled`.
const CONFIGURATION_TAGS: [u8; 14] = [1, 5, 10, 13, 14, 15, 81, 82, 90, 96, 153, 163, 165, 201];

impl Event {
    /// The tags of the events that affect raw readings: see
    /// `decode_reading_event`.
    pub const READING_EVENT_TAGS: [u8; 8] = [26, 29, 31, 33, 61, 145, 155, 215];

    /// Returns the inspection that this event closes, if any.
    pub fn closed_inspection(&self) -> Option<InspectionNo> {
        match self {
            Self::Departed { inspection, .. }
            | Self::Withdrawn { inspection, .. }
            | Self::VisitClosed { inspection, .. } => Some(*inspection),
            _ => None,
        }
    }

    /// Returns the full policy embedded in this event, if any.
    pub fn policy(&self) -> Option<&Arc<Policy>> {
        match self {
            Self::Founded { policy, .. }
            | Self::PolicyAdded { policy }
            | Self::PolicyAdopted { policy, .. }
            | Self::PolicyProposed { policy, .. } => Some(policy),
            _ => None,
        }
    }

    /// Returns the evidence in this event.
    pub fn evidence(&self) -> &[Evidence] {
        match self {
            Self::Profiled { evidence, .. } => std::slice::from_ref(evidence),
            Self::EvidenceRecorded { evidence, .. }
            | Self::EvidenceAfterConclusion { evidence, .. }
            | Self::CanaryAssessed { evidence, .. } => evidence,
            Self::ScanRecorded { analysis, .. } => &analysis.evidence,
            _ => &[],
        }
    }

    /// Returns the digests of the raw readings that this event records.
    pub fn readings(&self) -> Vec<Digest> {
        let scan_file_digests = match self {
            Self::EvidenceRecorded { .. } | Self::EvidenceAfterConclusion { .. } => None,
            Self::RecordReceived { scan, .. } | Self::ScanRecorded { scan, .. } => Some(scan.reading_digests()),
            _ => return Vec::new(),
        };
        let measured = self.evidence().iter().filter(|evidence| evidence.readings.is_some());
        measured
            .map(|evidence| evidence.digest)
            .chain(scan_file_digests.into_iter().flatten())
            .collect()
    }

    /// Returns whether an encoded log entry (leaf) configures a cluster version, policy, lane, scanner, targeting rule,
    /// release freeze or random draw key. Does not decode the event.
    ///
    /// # Errors
    /// Fails if the bytes do not start with a valid leaf header.
    pub fn is_configuration(leaf: &[u8]) -> Result<bool, CodecError> {
        let reader = &mut Reader::new(leaf);
        Leaf::skip_to_event(reader)?;
        Ok(CONFIGURATION_TAGS.contains(&u8::take(reader)?))
    }
}
