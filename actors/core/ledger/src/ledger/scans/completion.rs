//! Completes a conclusion with later evidence: a late record from a required sensor, a good image that replaces a
//! defective file, or a rescan ordered by an officer. Applies from cluster version 6.
//!
//! The ledger evaluates the combined evidence as part of the command that records the last missing piece. Late evidence
//! can fill a gap, but never clears a suspicion. If a rescan lacks an optional device's record, a fusion shard (an
//! actor that proposes verdicts) completes the rescan once the wait for that record times out.

use portcullis_domain::drift::ChartKey;
use portcullis_domain::event::Event;
use portcullis_domain::fusion::{FusionRule, Reason};
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::scans::RecordedScan;

use super::{EVIDENCE_MAX, SCANS_MAX};
use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};

impl Ledger {
    pub(super) fn is_from_enforcing_lane(&self, recorded: &RecordedScan) -> bool {
        recorded
            .scan
            .origin
            .lane()
            .is_none_or(|lane| !self.is_observe_only(lane))
    }

    pub(in crate::ledger) fn order_rescan(&self, case: &Inspection, reason: String) -> Result<Decision, Refusal> {
        if case.has_rescan_order() {
            return Decision::no_change(Answer::Done);
        } else if case.is_exercise() || case.scans.len() >= SCANS_MAX || case.evidence.len() >= EVIDENCE_MAX {
            let detail = detail!("rescan-limit", inspection = case.no);
            return refuse(RefusalReason::WrongStage, "inspection", detail);
        } else if case.pending_ruling(self.now).is_some() {
            // A rescan order would discard the pending ruling, and a clean rescan could then release the container
            // without the second officer's decision (violating invariant P15).
            let detail = detail!("rescan-ruling-pending", inspection = case.no);
            return refuse(RefusalReason::ControlOutstanding, "inspection", detail);
        }
        Decision::event(Event::RescanOrdered {
            inspection: case.no,
            equipment: case.equipment.clone(),
            reason,
        })
    }

    /// Queues an inspection for [`Self::next_completion_event`] before a scan is added to it. Skips cases with a
    /// pending ruling, because a late record must not override the officers.
    pub(super) fn recheck_completion(&mut self, no: InspectionNo) {
        let has_pending_ruling = |case: &Inspection| {
            case.pending_ruling(self.now).is_some() && !case.has_rescan_order() && !case.has_open_gaps()
        };
        if self.cases.get(no).is_some_and(|case| !has_pending_ruling(case)) {
            self.scans.traffic.completion_checks.insert(no);
        }
    }

    /// Queues the rescans that are waiting for an optional record. Called before a scanner is changed or removed, which
    /// may end their wait.
    pub(super) fn recheck_deferred_rescans(&mut self) {
        let deferred = self
            .inspections_from(InspectionNo(0))
            .filter(|case| self.deferred_completion(case).is_some());
        for no in Vec::from_iter(deferred.map(|case| case.no)) {
            self.recheck_completion(no);
        }
    }

    /// Returns the next event that completes a container's evidence. It is logged after all events that could block the
    /// container.
    pub(in crate::ledger) fn next_completion_event(&mut self) -> Option<Event> {
        while let Some(&no) = self.scans.traffic.completion_checks.get_min() {
            if let event @ Some(_) = self.completion_event(no, &self.drift_charts.drifting(), |scan| {
                self.is_from_enforcing_lane(scan)
            }) && self.cases.get(no).is_none_or(|case| !self.is_rescan_partial(case))
            {
                return event;
            }
            self.scans.traffic.completion_checks.remove(&no);
        }
        None
    }

    fn is_rescan_partial(&self, case: &Inspection) -> bool {
        case.awaits_rescan() && self.lacks_record_of_pass(case)
    }

    /// Returns the completion event for a rescan that covers all required sensors but lacks an optional one.
    pub(in crate::ledger) fn deferred_completion(&self, case: &Inspection) -> Option<Event> {
        if !self.is_rescan_partial(case) {
            return None;
        }
        self.completion_event(case.no, &self.drift_charts.drifting(), |scan| {
            self.is_from_enforcing_lane(scan)
        })
    }

    /// Whether a fusion shard should propose `CompleteRescan` at `now`.
    pub fn is_ready_to_complete_rescan(&self, case: &Inspection, now: Timestamp) -> bool {
        self.deferred_completion(case).is_some() && !self.awaits_records(case, now)
    }

    pub(in crate::ledger) fn complete_rescan(&self, no: InspectionNo) -> Result<Decision, Refusal> {
        match self.deferred_completion(self.require_inspection(no)?) {
            Some(event) => Decision::event(event),
            None => refuse(
                RefusalReason::StalePlan,
                "inspection",
                detail!("rescan-not-completable", inspection = no),
            ),
        }
    }

    /// Returns the `EvidenceCompleted` event if the container was waiting for evidence and the scans accepted by
    /// `is_eligible` now supply all of it.
    pub(in crate::ledger) fn completion_event(
        &self,
        no: InspectionNo,
        drifting: &[ChartKey],
        is_eligible: impl Fn(&RecordedScan) -> bool,
    ) -> Option<Event> {
        let case = self
            .cases
            .get(no)
            .filter(|case| case.has_rescan_order() || case.has_open_gaps() || case.awaits_late_evidence())
            .filter(|_| !self.awaits_lane_actor(no))?;
        let ((policy_digest, active_policy), evidence_indices) =
            (self.policy()?, case.completed_evidence_set(is_eligible));
        let evidence = case.evidence_at(&evidence_indices);
        let has_sensor = |sensor| evidence.iter().any(|item| item.modality == sensor);
        let mut policy = case.policy_for(active_policy).into_owned();
        let is_complete = if case.has_rescan_order() {
            let extra_requirements = Vec::from_iter(
                active_policy
                    .required
                    .iter()
                    .filter(|item| !policy.required.contains(item)),
            );
            policy.required.extend(extra_requirements.into_iter().cloned());
            evidence.iter().any(|item| item.modality.is_measured())
                && case.rescan_sensors(active_policy).into_iter().all(has_sensor)
        } else if case.has_open_gaps() {
            case.required_gaps().all(has_sensor)
        } else {
            let mut reasons = case.conclusion.iter().flat_map(|item| &item.verdict.reasons);
            // Every sensor whose evidence was missing or inconclusive (`NotSeen`) must now have evidence.
            reasons.all(|reason| !matches!(reason, Reason::Missing { modality, .. } | Reason::NotSeen { modality, .. } if !has_sensor(*modality)))
        };
        if !is_complete {
            return None;
        }
        let verdict = FusionRule::AllEvidence.judge(&policy, &case.as_fusion_case(&evidence, self.now, drifting));
        if !self.find_gaps(case, &verdict, &evidence_indices, Vec::new()).is_empty() {
            return None;
        }
        let mut completed_case = Inspection::clone(case);
        completed_case.complete_evidence(evidence_indices.clone(), verdict.tier);
        Some(Event::EvidenceCompleted {
            inspection: no,
            equipment: case.equipment.clone(),
            policy: policy_digest,
            evidence: evidence_indices,
            verdict,
            released: completed_case.stage == Stage::UnderReview
                && completed_case.blocker_counts().next().is_none()
                && !self.lacks_required_check(&completed_case)
                && !self.is_stopped_without_goods(&completed_case)
                && self.has_valid_release_approval(&completed_case),
        })
    }
}
