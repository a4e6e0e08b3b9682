//! Looking again: the step between letting a container go and asking an officer.
//!
//! What the first look left doubtful, or could not see, often shows at once from another side. The policy says with what such
//! containers are looked at again, and from which odds on it is worth the minutes; the engine proposes it, the ledger grants it,
//! and the container is called up once more. It counts together with the first look. A port without such a lane loses nothing:
//! there the first look decides alone.

use crate::base::codec::canonical;
use crate::base::id::{EntryNo, PassNo, Timestamp};
use crate::screening::fusion::{Case, Reason, Verdict};
use crate::screening::policy::{Policy, Tier};
use crate::sensing::evidence::Modality;

pub use crate::screening::policy::rescan::LookAgain;

/// A second look that was granted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecondLook {
    /// With what.
    pub with: Modality,
    /// The pass that it comes after, whose evidence counts as well.
    pub after: PassNo,
    /// What was known then, and would have followed.
    pub verdict: Verdict,
    /// When it was granted.
    pub at: Timestamp,
    /// Until when it is waited for.
    pub ends: Timestamp,
    /// The log entry that granted it.
    pub entry: EntryNo,
}

canonical!(struct SecondLook { with, after, verdict, at, ends, entry });

/// With what a container should be looked at again before this verdict on its first look becomes a conclusion; none if that would
/// tell nothing or is not worth it. A view of one more side changes nothing about other people's papers, a wrong number or a
/// detector adrift.
pub fn worth_another(policy: &Policy, case: &Case<'_>, verdict: &Verdict) -> Option<LookAgain> {
    let again = policy.look_again?;
    let scanned = case
        .evidence
        .iter()
        .any(|evidence| evidence.modality != Modality::Manifest);
    let tells = |reason: &Reason| match reason {
        // A rescan uses a built-in sensor, which says nothing about a custom family.
        Reason::Score { family, tier, .. } => *tier == Tier::Review && family.custom().is_none(),
        Reason::Missing { modality, .. } | Reason::NotSeen { modality, .. } => *modality == again.makes_up_for,
        Reason::NothingAgainst => true,
        Reason::Stale { .. } | Reason::Found { .. } | Reason::PassesExhausted { .. } | Reason::Drifting { .. } => false,
    };
    let doubtful = verdict.tier > Tier::Release || verdict.scores.0.iter().any(|score| *score >= again.from);
    (scanned && doubtful && !again.is_among(case.evidence) && verdict.reasons.iter().all(tells)).then_some(again)
}
