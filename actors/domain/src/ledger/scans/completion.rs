//! Evidence that completes a conclusion, from cluster version 6: a late record of a required sensor, a good image in place of a defective
//! file, or a rescan that an officer ordered.
//!
//! The ledger weighs it in the command that records its last piece. It can supply what was missing, but never lifts a suspicion.
//! A rescan that lacks the record of an optional device is completed by its fusion shard, once the wait for that record is over.

use super::{EVIDENCE_MAX, SCANS_MAX};
use crate::base::id::{InspectionNo, PassNo, Timestamp};
use crate::base::refusal::{Refusal, RefusalReason};
use crate::base::version::Rule;
use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};
use crate::log::event::Event;
use crate::log::outcome::Answer;
use crate::screening::drift::ChartKey;
use crate::screening::fusion::{FusionRule, Reason};
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::scans::RecordedScan;

impl Inspection {
    /// The evidence of its conclusion with that of the later scans that count. A rescan replaces all earlier measurements.
    pub(super) fn completed_evidence_set(&self, counts: impl Fn(&RecordedScan) -> bool) -> Vec<u32> {
        let mut set = Vec::from_iter(self.conclusion.iter().flat_map(|one| &one.evidence).copied());
        set.retain(|at| !self.awaits_rescan() || self.evidence[*at as usize].pass == PassNo(0));
        let is_sound = |at: &u32| !self.is_defective_image(self.evidence[*at as usize].evidence.digest);
        set.retain(is_sound);
        let mut set = self.supplemented(
            set,
            self.scans
                .iter()
                .filter(|one| self.flaw_of(one).is_none() && counts(one)),
        );
        set.retain(is_sound);
        set
    }
}

impl Ledger {
    pub(super) fn is_from_enforcing_lane(&self, one: &RecordedScan) -> bool {
        one.scan.origin.lane().is_none_or(|lane| !self.is_observe_only(lane))
    }

    pub(in crate::ledger) fn order_rescan(&self, case: &Inspection, reason: String) -> Result<Decision, Refusal> {
        if case.awaits_rescan() {
            return Decision::nothing_new(Answer::Done);
        } else if case.is_simulated() || case.scans.len() >= SCANS_MAX || case.evidence.len() >= EVIDENCE_MAX {
            let why = format!("{} cannot take another scan; refer it for an examination", case.no);
            return refuse(RefusalReason::WrongStage, "inspection", why);
        } else if case.awaited(self.now).is_some() {
            // The order would discard that ruling, and a clean rescan could then release the container (P15).
            let why = format!("a ruling on {} awaits another officer; decide that first", case.no);
            return refuse(RefusalReason::ControlOutstanding, "inspection", why);
        }
        Decision::event(Event::RescanOrdered {
            inspection: case.no,
            equipment: case.equipment.clone(),
            reason,
        })
    }

    /// Queues an inspection that is about to get a scan for [`Self::completion_entry_due`]. If a ruling is pending, officers have the
    /// case, and a late record does not take it from them.
    pub(super) fn recheck_completion(&mut self, no: InspectionNo) {
        let is_with_officers = |case: &Inspection| case.awaited(self.now).is_some() && !case.awaits_rescan();
        if self.holds(Rule::EvidenceIsAwaited) && self.cases.get(no).is_some_and(|case| !is_with_officers(case)) {
            self.scans.traffic.completion_checks.insert(no);
        }
    }

    /// Queues the rescans that wait for an optional record, before a scanner is changed or removed. They may then have nothing to wait for.
    pub(super) fn recheck_deferred_rescans(&mut self) {
        let deferred = self
            .inspections_from(InspectionNo(0))
            .filter(|case| self.deferred_completion(case).is_some());
        for no in Vec::from_iter(deferred.map(|case| case.no)) {
            self.recheck_completion(no);
        }
    }

    /// The next entry that completes a container's evidence. It comes after all entries that could stop the container.
    pub(in crate::ledger) fn completion_entry_due(&mut self) -> Option<Event> {
        while let Some(&no) = self.scans.traffic.completion_checks.get_min() {
            if let due @ Some(_) =
                self.completion_of(no, &self.charts.adrift(), |scan| self.is_from_enforcing_lane(scan))
                && self.cases.get(no).is_none_or(|case| !self.is_rescan_partial(case))
            {
                return due;
            }
            self.scans.traffic.completion_checks.remove(&no);
        }
        None
    }

    fn is_rescan_partial(&self, case: &Inspection) -> bool {
        case.awaits_rescan() && self.lacks_record_of_pass(case)
    }

    /// The completion of a rescan that has all required sensors, but lacks an optional one.
    pub(in crate::ledger) fn deferred_completion(&self, case: &Inspection) -> Option<Event> {
        if !self.is_rescan_partial(case) {
            return None;
        }
        self.completion_of(case.no, &self.charts.adrift(), |scan| self.is_from_enforcing_lane(scan))
    }

    /// Whether a fusion shard should propose `CompleteRescan` at `now`.
    pub fn is_ready_to_complete_rescan(&self, case: &Inspection, now: Timestamp) -> bool {
        self.deferred_completion(case).is_some() && !self.awaits_records(case, now)
    }

    pub(in crate::ledger) fn complete_rescan(&self, no: InspectionNo) -> Result<Decision, Refusal> {
        match self.deferred_completion(self.known_inspection(no)?) {
            Some(event) => Decision::event(event),
            None => refuse(
                RefusalReason::StalePlan,
                "inspection",
                format!("{no} has no rescan that lacks only optional records"),
            ),
        }
    }

    /// None unless the container waits for evidence, and has all of it now from scans that count.
    pub(in crate::ledger) fn completion_of(
        &self,
        no: InspectionNo,
        drifting: &[ChartKey],
        counts: impl Fn(&RecordedScan) -> bool,
    ) -> Option<Event> {
        let case = self
            .cases
            .get(no)
            .filter(|case| (case.awaits_rescan() || case.awaits_late_evidence()) && !self.has_record_in_inbox(no))?;
        let ((digest, active), positions) = (self.policy()?, case.completed_evidence_set(counts));
        let evidence = case.evidence_at(&positions);
        let has = |sensor| evidence.iter().any(|one| one.modality == sensor);
        let mut policy = case.policy_for(active).into_owned();
        let is_complete = if case.awaits_rescan() {
            let further = Vec::from_iter(active.required.iter().filter(|one| !policy.required.contains(one)));
            policy.required.extend(further.into_iter().cloned());
            evidence.iter().any(|one| one.modality.is_measured()) && case.rescan_sensors(active).into_iter().all(has)
        } else {
            let mut reasons = case.conclusion.iter().flat_map(|one| &one.verdict.reasons);
            reasons.all(|reason| !matches!(reason, Reason::Missing { modality, .. } | Reason::NotSeen { modality, .. } if !has(*modality)))
        };
        if !is_complete {
            return None;
        }
        let verdict = FusionRule::AllEvidence.judge(&policy, &case.as_case(&evidence, self.now, drifting));
        let mut after = Inspection::clone(case);
        after.complete_evidence(positions.clone(), verdict.tier);
        Some(Event::EvidenceCompleted {
            inspection: no,
            equipment: case.equipment.clone(),
            policy: digest,
            evidence: positions,
            verdict,
            released: after.stage == Stage::UnderReview && after.causes().next().is_none() && self.was_approved(&after),
        })
    }
}
