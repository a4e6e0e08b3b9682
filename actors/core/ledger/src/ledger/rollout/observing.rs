//! Observe-only lanes, whose conclusions are advisory. All other lanes are *enforcing*, and their conclusions are
//! binding.

use portcullis_domain::command::{ExternalBody, RolloutCommand};
use portcullis_domain::event::Event;
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{InspectionNo, LaneId};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Answer, Refusal};
use portcullis_domain::scans::FIRST_SCAN_PASS;

use crate::ledger::validation::check_reason;
use crate::ledger::{Decision, Ledger};

impl Ledger {
    /// Whether a lane only records and recommends, without sending barrier orders.
    pub fn is_observe_only(&self, lane: LaneId) -> bool {
        self.rollout.observing.contains_key(&lane)
    }

    /// Whether the conclusion for a container is only advisory.
    ///
    /// A hold, an unmet release condition or a rescan is binding on any lane. Otherwise a driver could evade it by
    /// choosing an observe-only lane. An unread image is not binding, because it can be reviewed later.
    pub(in crate::ledger) fn is_conclusion_advisory(&self, case: &Inspection) -> bool {
        if let Some(is_advisory) = self.legacy_is_conclusion_advisory(case) {
            return is_advisory;
        }
        if !self.may_be_advisory(case) || case.needs_officer_ignoring_image_review() {
            return false;
        }
        let pass_lane = case.stage.lane().filter(|_| !case.is_before_pass());
        // One enforcing lane makes the conclusion binding. Otherwise a driver could evade that conclusion by also
        // passing an observe-only lane.
        let mut lanes = case
            .scans
            .iter()
            .filter(|attached| !attached.detached)
            .map(|attached| self.lane_of_scan(&attached.scan));
        if !lanes.all(|lane| lane.is_some_and(|lane| self.is_observe_only(lane))) {
            return false;
        } else if pass_lane.is_none() && case.usable_scans().next().is_some() {
            return true;
        }
        self.is_pass_observed(case)
    }

    /// Whether any lane is observe-only, and the container has no hold, due control or rescan.
    pub(in crate::ledger) fn may_be_advisory(&self, case: &Inspection) -> bool {
        let targeting = &case.targeting;
        let binding = targeting.hold.is_some() || targeting.review_due || targeting.examination_due;
        !self.rollout.observing.is_empty() && !binding && case.second_look.is_none()
    }

    /// Whether the container's lane is observe-only or, if it is on none, all lanes of its terminal are.
    pub(in crate::ledger) fn is_pass_observed(&self, case: &Inspection) -> bool {
        match case.stage.lane().filter(|_| !case.is_before_pass()) {
            Some(lane) => self.is_observe_only(lane),
            // All passes were aborted or, before cluster version 6, the scan came from a scanner without a lane.
            None => self.only_observes(Some(&case.terminal)),
        }
    }

    /// Implements [`Self::inspections_to_review_if_enforcing`].
    pub(in crate::ledger) fn inspections_to_review_if_enforcing_ungated(&self, lane: LaneId) -> Vec<&Inspection> {
        let applies = self.is_observe_only(lane);
        let Some(spec) = self.lane(lane).filter(|_| applies).map(|record| &record.spec) else {
            return Vec::new();
        };
        let is_last_observing_lane = self
            .lanes()
            .all(|(id, other)| id == lane || other.spec.terminal != spec.terminal || !self.is_observe_only(id));
        let was_scanned = |case: &Inspection| {
            let mut scans = case.scans.iter().filter(|record| !record.detached);
            let mut readings = case
                .evidence
                .iter()
                .filter_map(|record| record.evidence.readings.as_ref());
            scans.any(|record| self.lane_of_scan(&record.scan) == Some(lane))
                || readings.any(|range| spec.devices.iter().any(|device| device.id == range.device))
        };
        self.inspections_from(InspectionNo(0))
            .map(|case| &**case)
            .filter(|case| case.stage == Stage::Observed && !case.is_exercise())
            .filter(|case| (is_last_observing_lane && case.terminal == spec.terminal) || was_scanned(case))
            .collect()
    }

    /// Returns the events to log before a command that removes an observe-only lane or switches it to enforcing.
    pub(in crate::ledger) fn observation_end_events(&self, body: &ExternalBody) -> Vec<Event> {
        let lane = match body {
            ExternalBody::RemoveLane { lane }
            | ExternalBody::Rollout(RolloutCommand::SetLaneMode {
                lane,
                observe_only: false,
                ..
            }) => Some(*lane),
            ExternalBody::Scan(command) => self.lane_removed_by(command),
            _ => None,
        };
        lane.into_iter()
            .flat_map(|lane| self.inspections_to_review_if_enforcing(lane))
            .map(|case| Event::ObservationEnded {
                inspection: case.no,
                equipment: case.equipment.clone(),
            })
            .collect()
    }

    /// Whether the container is blocked only by the automatic assessment of observe-only lanes. The port's existing
    /// process routinely lets such containers leave, so the first exit raises no alarm. The case stays in the officers'
    /// queue.
    pub(in crate::ledger) fn is_exit_expected(&self, case: &Inspection) -> bool {
        use Blocker::{ImageReview, SuspiciousScan, UnreleasedExit, UploadedScan};
        let mut scans = case.scans.iter().filter(|item| !item.detached);
        let blocked_only_by_scan = || {
            let mut blockers = self.release_blockers(case);
            blockers.retain(|item| {
                *item != Blocker::MissingEvidence || !(case.has_open_gaps() || case.has_disputed_image())
            });
            (blockers.contains(&SuspiciousScan) || blockers.contains(&UploadedScan) || case.has_suspicious_conclusion())
                && blockers.iter().all(|item| {
                    matches!(
                        item,
                        SuspiciousScan | UploadedScan | ImageReview | UnreleasedExit | Blocker::Decision
                    )
                })
        };
        // A hold from the time when the lane still enforced stays binding.
        let observed_at_conclusion = |lane: LaneId| {
            let since_and_conclusion = self.rollout.observing.get(&lane).zip(case.conclusion.as_ref());
            since_and_conclusion.is_some_and(|(since, conclusion)| *since < conclusion.entry)
        };
        let was_pass_observed = || {
            let pass_evidence = case.evidence.iter().filter(|item| item.pass < FIRST_SCAN_PASS);
            pass_evidence
                .filter_map(|item| item.evidence.readings.as_ref())
                .all(|range| {
                    self.lanes()
                        .any(|(id, lane)| lane.spec.device(&range.device).is_some() && observed_at_conclusion(id))
                })
        };
        !self.is_frozen()
            && (case.passes.0 == 0 || (case.passes.0 == 1 && case.pass_complete && was_pass_observed()))
            && (!case.left_unreleased() || self.is_duplicate_exit(case.no))
            && case.adjudications.is_empty()
            // No ruling is waiting for another officer.
            && case.attention.awaited.is_none()
            && (case.pass_complete || case.usable_scans().next().is_some())
            && !case.image_reviews.iter().any(|item| item.is_adverse())
            && scans.all(|item| self.lane_of_scan(&item.scan).is_some_and(observed_at_conclusion))
            && blocked_only_by_scan()
    }

    pub(super) fn set_lane_mode(&self, lane: LaneId, observe_only: bool, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        self.require_lane(lane)?;
        match self.is_observe_only(lane) == observe_only {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::LaneModeSet {
                lane,
                observe_only,
                reason,
            }),
        }
    }
}
