//! The measurements that a visit is still owed from cluster version 6: its advised lane, an ordered rescan, and late evidence.

use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::id::{EntryNo, LaneId, Timestamp};
use crate::screening::fusion::{Reason, required_of};
use crate::screening::inspection::Inspection;
use crate::screening::policy::{Policy, Tier};
use crate::sensing::evidence::Modality;

/// Empty before cluster version 6.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LaneWork {
    /// The lane that the scheduler has advised, and when. A record from that lane ends it, and so does a call-up.
    pub(crate) advice: Option<(LaneId, Timestamp)>,
    /// The entry and time of an officer's order, until the rescan is complete or officers release the container.
    pub(crate) rescan: Option<(EntryNo, Timestamp)>,
    pub(crate) completion: Option<Arc<Completion>>,
    /// A record has discarded a pending ruling, so only another ruling can release the container (P15).
    pub(crate) needs_ruling: bool,
}

canonical!(struct LaneWork { advice, rescan, completion, needs_ruling });

/// The result of weighing late evidence or a rescan. The conclusion stays as it was (P2).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Completion {
    /// Positions in [`Inspection::evidence`].
    pub(crate) evidence: Vec<u32>,
    /// The worst tier of the completions since the last ruling, so that further rescans cannot lower it.
    pub(crate) tier: Tier,
    /// The number of rulings before it.
    pub(crate) rulings: u32,
}

canonical!(struct Completion { evidence, tier, rulings });

impl Inspection {
    /// Whether an officer has ordered a rescan that is not complete yet.
    pub fn awaits_rescan(&self) -> bool {
        self.visit.lane_work.rescan.is_some()
    }

    /// The sensors of an ordered rescan: those of a full scan, even if its selection needed fewer.
    pub(crate) fn rescan_sensors(&self, policy: &Policy) -> Vec<Modality> {
        let own = self.policy_for(policy);
        let required = required_of(policy, &self.manifest).chain(required_of(&own, &self.manifest));
        let mut sensors = Vec::from_iter(required.map(|one| policy.sensor_for(one.modality)));
        sensors.retain(|sensor| sensor.is_measured());
        sensors.sort_unstable();
        sensors.dedup();
        sensors
    }

    /// The tier of the evidence that was completed since the last ruling.
    pub(crate) fn completed_tier(&self) -> Option<Tier> {
        let completion = self.visit.lane_work.completion.as_ref()?;
        (completion.rulings as usize == self.adjudications.len()).then_some(completion.tier)
    }

    /// Whether its conclusion has nothing against it but missing evidence, or a defective image file.
    pub(crate) fn lacked_only_evidence(&self) -> bool {
        self.conclusion.as_ref().is_some_and(|conclusion| {
            let reasons = conclusion.verdict.without_outstanding().reasons;
            reasons.iter().all(|reason| match reason {
                Reason::NotSeen { modality, .. } => {
                    let mut weighed = self.evidence_at(&conclusion.evidence).into_iter();
                    weighed.any(|one| one.modality == *modality && self.is_defective_image(one.digest))
                }
                other => matches!(other, Reason::Missing { .. }),
            })
        })
    }

    /// Whether a late record could still settle its case without an officer.
    pub(crate) fn awaits_late_evidence(&self) -> bool {
        self.is_undecided() && self.visit.lane_work.completion.is_none() && self.lacked_only_evidence()
    }
}
