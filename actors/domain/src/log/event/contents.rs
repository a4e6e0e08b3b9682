//! What events of several kinds have in common.

use std::sync::Arc;

use super::Event;
use crate::auth::actor::Actor;
use crate::base::codec::{Canonical as _, CodecError, Reader};
use crate::base::id::{CommandNo, Digest, InspectionNo, Timestamp};
use crate::screening::policy::Policy;
use crate::sensing::evidence::Evidence;

/// `Founded`, `VersionActivated`, `LaneDefined`, `PolicyAdded`, `PolicyActivated`, `PolicyAdopted`, `RuleAdded`, `RuleRetired`,
/// `DrawKeySet`, `PolicyProposed`, `ScannerDefined`, `RecoveryStarted`, `RecoveryConfirmed` and `ScannerInstalled`.
const CONFIGURATION: [u8; 14] = [1, 5, 10, 13, 14, 15, 81, 82, 90, 96, 153, 163, 165, 201];

impl Event {
    /// The tags of the events that say something about readings: see [`mentioned`](crate::replica_placement::mentioned).
    pub(crate) const MENTION_READINGS: [u8; 8] = [26, 29, 31, 33, 61, 145, 155, 215];

    /// The inspection that it closes, if any.
    pub fn closes(&self) -> Option<InspectionNo> {
        match self {
            Self::Departed { inspection, .. }
            | Self::Withdrawn { inspection, .. }
            | Self::VisitClosed { inspection, .. } => Some(*inspection),
            _ => None,
        }
    }

    /// The policy that it holds in full.
    pub fn policy(&self) -> Option<&Arc<Policy>> {
        match self {
            Self::Founded { policy, .. }
            | Self::PolicyAdded { policy }
            | Self::PolicyAdopted { policy, .. }
            | Self::PolicyProposed { policy, .. } => Some(policy),
            _ => None,
        }
    }

    /// The evidence that it holds.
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

    /// The raw readings that it records.
    pub fn readings(&self) -> Vec<Digest> {
        let originals = match self {
            Self::EvidenceRecorded { .. } | Self::EvidenceAfterConclusion { .. } => None,
            Self::RecordReceived { scan, .. } | Self::ScanRecorded { scan, .. } => Some(scan.readings()),
            _ => return Vec::new(),
        };
        let measured = self.evidence().iter().filter(|one| one.readings.is_some());
        measured
            .map(|one| one.digest)
            .chain(originals.into_iter().flatten())
            .collect()
    }

    /// Whether a leaf sets a version, a policy, a lane, a scanner, a targeting rule, the freeze or the key of the draw. The event is not decoded.
    ///
    /// # Errors
    /// When the bytes do not begin like a leaf.
    pub fn is_configuration(leaf: &[u8]) -> Result<bool, CodecError> {
        let from = &mut Reader::new(leaf);
        u8::skip(from)?;
        CommandNo::skip(from)?;
        Timestamp::skip(from)?;
        Actor::skip(from)?;
        Ok(CONFIGURATION.contains(&u8::take(from)?))
    }
}
