//! Tracks a visit's outstanding scanning work (from cluster version 6): the advised lane, an ordered rescan and late
//! evidence.

use std::sync::Arc;

use crate::base::codec::{Canonical, CodecError, Reader, canonical, put_tagged, take_tagged};
use crate::base::id::{EntryNo, LaneId, Timestamp};
use crate::screening::fusion::{Reason, applicable_requirements};
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::policy::{Policy, Tier};
use crate::screening::scan_waiver::WaivedScan;
use crate::screening::schedule::{CallUpWindow, pause_after_absence_ms};
use crate::screening::targeting::AppliedUrgency;
use crate::sensing::evidence::Modality;

/// Marks the optional waiver. It precedes an `Option`, which starts with 0 or 1.
const WAIVED_SCAN_TAG: u8 = 0x80;
const SIGNED_OFF_TAG: u8 = 0x81;
const STATED_ARRIVAL_TAG: u8 = 0x82;
const LOAD_SINCE_TAG: u8 = 0x83;
const ABSENCES_TAG: u8 = 0x84;
const URGENCY_TAG: u8 = 0x8f;
const WINDOW_TAG: u8 = 0x85;
/// After more missed call-ups a container goes to the back of the queue, or those that never come would block it.
const EXCUSED_ABSENCES: u32 = 3;

/// A visit's outstanding scanning work. Empty before cluster version 6.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LaneWork {
    /// The lane that the scheduler advised, and when. Reset when that lane delivers a scan record, or when the
    /// container is called up to a lane.
    pub advised_lane: Option<(LaneId, Timestamp)>,
    /// The log entry and time of a rescan order. Cleared when the rescan completes or officers release or
    /// seize the container.
    pub rescan_order: Option<(EntryNo, Timestamp)>,
    pub completion: Option<Arc<EvidenceCompletion>>,
    /// Set when a new scan record invalidates a pending ruling. Only another ruling can then release the container
    /// (invariant P15).
    pub needs_ruling: bool,
    pub(crate) waived_scan: Option<Arc<WaivedScan>>,
    /// The due sensors that had not measured the container when officers released it.
    pub(crate) signed_off: Vec<Modality>,
    /// The time that a report states for the latest arrival. From cluster version 8.
    pub stated_arrival: Option<Timestamp>,
    /// Earlier scans may show another load. From cluster version 8.
    pub load_since: Option<Timestamp>,
    /// When the container began to wait, and how many call-ups it has missed since. From cluster version 8.
    pub(crate) absences: Option<(Timestamp, u32)>,
    /// Present once a rule has given the container a priority or a deadline. From cluster version 8.
    pub urgency: Option<AppliedUrgency>,
    /// The published call-up window. From cluster version 8.
    pub(crate) window: Option<CallUpWindow>,
}

impl Canonical for LaneWork {
    fn put(&self, out: &mut Vec<u8>) {
        put_tagged(WAIVED_SCAN_TAG, &self.waived_scan, out);
        put_tagged(SIGNED_OFF_TAG, &self.signed_off, out);
        put_tagged(STATED_ARRIVAL_TAG, &self.stated_arrival, out);
        put_tagged(LOAD_SINCE_TAG, &self.load_since, out);
        put_tagged(ABSENCES_TAG, &self.absences, out);
        put_tagged(WINDOW_TAG, &self.window, out);
        put_tagged(URGENCY_TAG, &self.urgency, out);
        self.advised_lane.put(out);
        self.rescan_order.put(out);
        self.completion.put(out);
        self.needs_ruling.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            waived_scan: take_tagged(WAIVED_SCAN_TAG, "waived scan", from)?,
            signed_off: take_tagged(SIGNED_OFF_TAG, "signed-off sensors", from)?,
            stated_arrival: take_tagged(STATED_ARRIVAL_TAG, "stated arrival", from)?,
            load_since: take_tagged(LOAD_SINCE_TAG, "time of the load", from)?,
            absences: take_tagged(ABSENCES_TAG, "missed call-ups", from)?,
            window: take_tagged(WINDOW_TAG, "call-up window", from)?,
            urgency: take_tagged(URGENCY_TAG, "urgency", from)?,
            advised_lane: Canonical::take(from)?,
            rescan_order: Canonical::take(from)?,
            completion: Canonical::take(from)?,
            needs_ruling: Canonical::take(from)?,
        })
    }
}

/// The result of scoring late evidence or a rescan. The original conclusion is unchanged, because an inspection is
/// concluded at most once (invariant P2).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EvidenceCompletion {
    /// Positions in [`Inspection::evidence`].
    pub(crate) evidence: Vec<u32>,
    /// The most severe tier among all such results since the last ruling, so that further rescans cannot lower it.
    pub(crate) tier: Tier,
    /// The number of rulings made before this result.
    pub(crate) prior_ruling_count: u32,
}

canonical!(struct EvidenceCompletion { evidence, tier, prior_ruling_count });

impl Inspection {
    /// Returns when the container began to wait for a lane. Its first missed call-ups postpone only `ready_at`.
    pub fn waiting_since(&self) -> Timestamp {
        match self.visit.lane_work.absences {
            Some((since, ..=EXCUSED_ABSENCES)) => since,
            _ => self.ready_at,
        }
    }

    /// Returns how many call-ups the container has missed since it began to wait.
    pub fn missed_call_ups(&self) -> u32 {
        self.visit.lane_work.absences.map_or(0, |(_, count)| count)
    }

    /// Returns whether the container may still be called up or advised to a lane for its first conclusion.
    pub fn awaits_call_up(&self) -> bool {
        self.is_waiting() && self.visit.lane_work.advised_lane.is_none()
    }

    /// Returns the published window of a container that awaits its call-up.
    pub fn call_up_window(&self) -> Option<CallUpWindow> {
        self.visit.lane_work.window.filter(|_| self.awaits_call_up())
    }

    /// Counts a missed call-up, and returns the pause before the next one, in milliseconds.
    pub(crate) fn record_absence(&mut self, now: Timestamp) -> u64 {
        let count = self.missed_call_ups().saturating_add(1);
        self.visit.lane_work.absences = Some((self.waiting_since(), count));
        pause_after_absence_ms(count, now, self.due_at)
    }

    /// Whether a decided container has to pass a lane again: by an officer's order, or because a required or due check
    /// was not made. Without an order, a container that is held or has a radiation alarm stays where it is.
    pub fn awaits_rescan(&self) -> bool {
        self.awaits_required_rescan() || (self.may_pass_again() && self.needs_pass_for_due_check())
    }

    /// Like [`Self::awaits_rescan`] without due checks, which depend on the flaws of records.
    pub(crate) fn awaits_required_rescan(&self) -> bool {
        self.has_rescan_order() || (self.may_pass_again() && self.has_open_gaps())
    }

    fn may_pass_again(&self) -> bool {
        self.stage == Stage::UnderReview && self.visit.stops.is_empty() && self.radiation_alarm().is_none()
    }

    /// Whether a rescan is ordered and not complete yet.
    pub fn has_rescan_order(&self) -> bool {
        self.visit.lane_work.rescan_order.is_some()
    }

    /// Returns the sensors for a rescan. An ordered one is a full scan, even if the selection required fewer sensors.
    pub fn rescan_sensors(&self, policy: &Policy) -> Vec<Modality> {
        if !self.has_rescan_order() {
            let required = self.required_gaps().map(|modality| policy.sensor_for(modality));
            return required.chain(self.missing_due_sensors()).collect();
        }
        let case_policy = self.policy_for(policy);
        let required = applicable_requirements(policy, &self.manifest)
            .chain(applicable_requirements(&case_policy, &self.manifest));
        let mut sensors = Vec::from_iter(required.map(|requirement| policy.sensor_for(requirement.modality)));
        sensors.retain(|sensor| sensor.is_measured());
        sensors.sort_unstable();
        sensors.dedup();
        sensors
    }

    /// Returns the tier from late evidence or rescans completed since the last ruling.
    pub fn completed_evidence_tier(&self) -> Option<Tier> {
        let completion = self.visit.lane_work.completion.as_ref()?;
        (completion.prior_ruling_count as usize == self.adjudications.len()).then_some(completion.tier)
    }

    /// Returns whether the conclusion's only reasons are missing or faulty evidence.
    pub fn was_held_only_for_missing_evidence(&self) -> bool {
        self.conclusion.as_ref().is_some_and(|conclusion| {
            let reasons = conclusion.verdict.without_outstanding_controls().reasons;
            reasons.iter().all(|reason| match reason {
                _ if self.required_gaps().any(|sensor| reason.unmet_sensor() == Some(sensor)) => true,
                // The required evidence exists but is inconclusive.
                Reason::NotSeen { modality, .. } => {
                    let mut used = self.evidence_at(&conclusion.evidence).into_iter();
                    used.any(|evidence| evidence.modality == *modality && self.is_defective_image(evidence.digest))
                }
                other => matches!(other, Reason::Missing { .. }),
            })
        })
    }

    /// Returns whether a late record could still resolve the case without an officer.
    pub fn awaits_late_evidence(&self) -> bool {
        self.is_undecided() && self.visit.lane_work.completion.is_none() && self.was_held_only_for_missing_evidence()
    }
}
