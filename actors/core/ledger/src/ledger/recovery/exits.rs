//! Handles containers that left after the backup, under a release that the restore lost. Confirming the recovery closes
//! all their visits.
//!
//! If nothing makes the container suspect, its exit gets a *check*, which is an entry in the list that officers
//! confirm. To *settle* an exit is to close its visit at that confirmation.

use std::collections::BTreeSet;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::fusion::Reason;
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{EntryNo, InspectionNo, Timestamp};
use portcullis_domain::image_review::{ImageReview, ImageVerdict, ReviewGround};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::recovery::Check;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::visit::{Closure, StopTarget};

use crate::ledger::{Ledger, OpenReview};

/// Tolerance for gate report times, which come from the terminal's clock in whole minutes.
const GATE_CLOCK_MARGIN_MS: u64 = 5 * 60 * 1000;
const DATED_EXIT_DESCRIPTION: &str = "left between the backup and the restore";
const UNDATED_EXIT_DESCRIPTION: &str = "left at an unknown time; check that it was before the restore";

fn exit_check(inspection: InspectionNo, equipment: &EquipmentId) -> Check {
    let equipment = equipment.clone();
    Check::Exit { inspection, equipment }
}

fn has_adverse_reading(review: &ImageReview) -> bool {
    review
        .all_readings()
        .any(|reading| reading.report.verdict != ImageVerdict::Clear)
}

fn matches_any_target(case: &Inspection, stopped: &BTreeSet<StopTarget>) -> bool {
    let bills = case.possible_bills();
    stopped.iter().any(|target| match target {
        StopTarget::Container(equipment) => *equipment == case.equipment,
        StopTarget::Bill(number) => bills.iter().any(|bill| bill.is_compatible_with(number)),
    })
}

impl Ledger {
    /// Returns whether nothing is recorded against a container, apart from routine steps and an exit.
    pub(super) fn has_no_suspicion(&self, case: &Inspection) -> bool {
        use Blocker::{ImageReview, Scan, Screening, UnreleasedExit};
        let is_harmless = |reason: &Reason| match reason {
            Reason::Found {
                code: FindingCode::ReleaseBlocked | FindingCode::LeftUnreleased,
                ..
            } => true,
            other => other.tier() == Tier::Release,
        };
        !matches!(case.stage, Stage::Held | Stage::Seized)
            && self.hold_on(&case.equipment).is_none()
            && case.suspicion() == Tier::Release
            // No ruling is waiting for another officer.
            && case.attention.awaited.is_none()
            && case
                .adjudications
                .last()
                .is_none_or(|last| last.ruling == Ruling::Release)
            && case
                .conclusion
                .iter()
                .flat_map(|item| &item.verdict.reasons)
                .all(is_harmless)
            && case.completed_evidence_tier() <= Some(Tier::Release)
            && !case.visit.lane_work.needs_ruling
            && case
                .findings
                .iter()
                .all(|item| item.code != FindingCode::EvidenceAfterConclusion)
            && !case.image_reviews.iter().any(has_adverse_reading)
            && case
                .blocker_counts()
                .all(|(blocker, _)| matches!(blocker, ImageReview | Scan | Screening | UnreleasedExit))
    }

    /// Returns the containers and bills reported as stopped by the former cluster.
    fn reported_stops(&self) -> BTreeSet<StopTarget> {
        let entries = self.recovery().into_iter().flat_map(|recovery| &recovery.entries);
        entries.filter_map(|entry| entry.lost.target()).collect()
    }

    /// Returns whether the cluster is frozen and `at` lies between the backup and the restore.
    pub(in crate::ledger) fn is_in_lost_period(&self, at: Timestamp) -> bool {
        self.recovery_with_checks().is_some_and(|(recovery, _)| {
            self.is_frozen() && at < recovery.at && recovery.restored_until.millis_since(at) <= GATE_CLOCK_MARGIN_MS
        })
    }

    /// Adds a recovery check for an unreleased exit. Must be called before the exit is applied. Returns false if the
    /// exit needs its own alarm instead.
    pub(in crate::ledger) fn add_exit_check(&mut self, position: LogPosition, by: &Actor, no: InspectionNo) -> bool {
        let Some(case) = self.cases.get(no).filter(|_| self.is_frozen()).cloned() else {
            return false;
        };
        let check = exit_check(no, &case.equipment);
        let is_first_exit = !case.left_unreleased() || (self.has_recovery_check(&check) && self.is_outside_port(no));
        let Some(description) = self.describe_lost_exit(by, &case) else {
            return false;
        };
        if !is_first_exit || !self.has_no_suspicion(&case) || matches_any_target(&case, &self.reported_stops()) {
            return false;
        }
        self.add_recovery_check(check.clone(), description);
        self.raise_frozen_exit_alarm(position, &case.equipment);
        self.has_recovery_check(&check)
    }

    /// Describes the exit being reported, or returns `None` if it cannot have occurred between the backup and the
    /// restore.
    fn describe_lost_exit(&self, by: &Actor, case: &Inspection) -> Option<&'static str> {
        let ((recovery, _), Actor::External { principal, .. }) = (self.recovery_with_checks()?, by) else {
            return None;
        };
        let report = case
            .reports
            .last()
            .filter(|last| last.report.kind.is_exit() && last.at == self.now);
        if let Some(at) = report.and_then(|last| last.report.moved_at()) {
            return self.is_in_lost_period(at).then_some(DATED_EXIT_DESCRIPTION);
        }
        // The report has no time. A person may be entering an exit from before the restore, whereas a gate system
        // reports exits as they happen. The prefix `person/` or `system/` distinguishes the two, but names have no
        // prefix if access control is off.
        let may_be_past = match principal.as_str().split_once('/') {
            Some((kind, _)) => kind == "person" || self.is_root_resending_exits(principal),
            None => !case.scans.is_empty(),
        };
        (may_be_past
            && case
                .scans
                .iter()
                .all(|recorded| recorded.scan.captured_at < recovery.at))
        .then_some(UNDATED_EXIT_DESCRIPTION)
    }

    /// Adds a recovery check for a released container whose resent exit ended its visit, if one of its images would
    /// otherwise be reviewed again.
    pub(in crate::ledger) fn add_departure_check(&mut self, no: InspectionNo, equipment: &EquipmentId) {
        let Some((recovery, _)) = self.recovery_with_checks().filter(|_| self.is_frozen()) else {
            return;
        };
        let ended_in_freeze = self
            .departures
            .departed_within(equipment, self.now.millis_since(recovery.at), self.now)
            == Some(no);
        if ended_in_freeze
            && self
                .image_reviews
                .reviews_of(no)
                .any(|open| self.exit_implies_verdict(open))
        {
            self.add_recovery_check(exit_check(no, equipment), DATED_EXIT_DESCRIPTION);
        }
    }

    /// Returns whether the container could have left only after this image was cleared. Trucks can leave before the
    /// verdict under the policy's `drive_on` setting, during a `DriveOn` review, or on an observe-only lane. An ended
    /// visit does not record whether one of these cases applied. If one could have, this returns false, so that the
    /// image is reviewed.
    fn exit_implies_verdict(&self, open: &OpenReview) -> bool {
        let case = self.cases.get(open.inspection);
        let may_drive_on = open.review.task.ground == ReviewGround::DriveOn
            || (self.image_review_policy().drive_on && case.is_none_or(|case| case.conclusion.is_none()));
        let is_observed = case.map_or(!self.rollout.observing.is_empty(), |case| {
            let mut lanes = case.scans.iter().filter_map(|recorded| recorded.scan.origin.lane());
            case.rollout.observed || lanes.any(|lane| self.is_observe_only(lane))
        });
        !may_drive_on && !is_observed
    }

    fn may_settle_exit(&self, no: InspectionNo, equipment: &EquipmentId) -> bool {
        let is_routine = match self.cases.get(no) {
            // Unscreened documents may still have a watch-list hit.
            Some(case) => {
                let is_screened = case.stage != Stage::Announced && !self.awaits_selection(case);
                is_screened && self.is_outside_port(no) && case.stage.lane().is_none() && self.has_no_suspicion(case)
            }
            None => {
                self.hold_on(equipment).is_none()
                    && !self
                        .image_reviews
                        .reviews_of(no)
                        .any(|open| has_adverse_reading(&open.review))
            }
        };
        is_routine && !self.has_record_in_inbox(no) && !self.alarms.is_raised(&AlarmKey::Late(equipment.clone()))
    }

    /// Returns whether confirming the recovery will cancel this review, in which case it should not be allocated.
    pub(in crate::ledger) fn will_be_cancelled_by_recovery(&self, review: EntryNo) -> bool {
        self.is_frozen()
            && self.open_review(review).is_some_and(|open| {
                self.has_recovery_check(&exit_check(open.inspection, &open.equipment))
                    && self.exit_implies_verdict(open)
                    && self.may_settle_exit(open.inspection, &open.equipment)
            })
    }

    /// Queues each accepted visit for closing, at the second confirmation. A container that has since become suspect
    /// gets its own alarm instead.
    pub(super) fn settle_exits(&mut self, position: LogPosition) {
        let Some((_, checks)) = self.recovery_with_checks() else {
            return;
        };
        let (all_checks, stopped) = (checks.by_number.clone(), self.reported_stops());
        for (_, check) in all_checks {
            let Check::Exit { inspection, equipment } = check else {
                continue;
            };
            let was_stopped = match self.cases.get(inspection) {
                Some(case) => matches_any_target(case, &stopped),
                None => stopped.contains(&StopTarget::Container(equipment.clone())),
            };
            if was_stopped || !self.may_settle_exit(inspection, &equipment) {
                let detail = detail!("recovery-exit-unsettled", container = equipment, inspection);
                self.raise_or_renew_alarm(AlarmKey::Exit(equipment), position.entry, position.at, detail);
                continue;
            }
            let implicitly_cleared = self
                .image_reviews
                .reviews_of(inspection)
                .filter(|open| self.exit_implies_verdict(open));
            for review in Vec::from_iter(implicitly_cleared.map(|open| open.review.id)) {
                self.image_reviews.cancel_with_visit(inspection, review);
            }
            if let Some(checks) = self.recovery_checks_mut() {
                checks.visits_to_close.insert(inspection);
            }
        }
    }

    /// Returns the next event that closes a settled visit. The event does not release the container.
    pub(in crate::ledger) fn next_settled_exit_event(&mut self) -> Option<Event> {
        loop {
            let inspection = *self.recovery_with_checks()?.1.visits_to_close.get_min()?;
            if let Some(case) = self.cases.get(inspection) {
                return Some(Event::VisitClosed {
                    inspection,
                    equipment: case.equipment.clone(),
                    closure: Closure::LeftEarly,
                    cleared: false,
                });
            }
            self.recovery_checks_mut()?.visits_to_close.remove(&inspection);
        }
    }
}
