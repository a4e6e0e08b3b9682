//! Handles containers that left after the backup, under a release that the restore lost. Confirming the recovery closes
//! all their visits.

use std::collections::BTreeSet;

use crate::base::finding::FindingCode;
use crate::base::id::{EntryNo, InspectionNo, Timestamp};
use crate::cluster::alarm::AlarmKey;
use crate::cluster::recovery::Check;
use crate::freight::equipment::EquipmentId;
use crate::ledger::exits::UNREPORTED_GATE;
use crate::ledger::{Ledger, OpenReview};
use crate::log::event::{Actor, Event};
use crate::log::transitions::Spot;
use crate::screening::fusion::Reason;
use crate::screening::gate::Blocker;
use crate::screening::image_review::{ImageReview, ImageVerdict, ReviewGround};
use crate::screening::inspection::{Inspection, Ruling, Stage};
use crate::screening::policy::Tier;
use crate::screening::visit::{Closure, StopTarget};

/// Tolerance for gate report times, which come from the terminal's clock in whole minutes.
const GATE_CLOCK_MARGIN_MS: u64 = 5 * 60 * 1000;
const DATED: &str = "left between the backup and the restore";
const UNDATED: &str = "left at an unknown time; check that it was before the restore";

fn exit_check(inspection: InspectionNo, equipment: &EquipmentId) -> Check {
    let equipment = equipment.clone();
    Check::Exit { inspection, equipment }
}

fn is_doubted(review: &ImageReview) -> bool {
    review
        .all_readings()
        .any(|one| one.report.verdict != ImageVerdict::Clear)
}

fn is_among(case: &Inspection, stopped: &BTreeSet<StopTarget>) -> bool {
    let bills = case.possible_bills();
    stopped.iter().any(|target| match target {
        StopTarget::Container(equipment) => *equipment == case.equipment,
        StopTarget::Bill(number) => bills.iter().any(|bill| bill.may_be(number)),
    })
}

impl Ledger {
    /// Returns whether nothing is recorded against a container, apart from routine steps and an exit.
    pub(super) fn is_unsuspected(&self, case: &Inspection) -> bool {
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
            && case.attention.awaited.is_none()
            && case
                .adjudications
                .last()
                .is_none_or(|last| last.ruling == Ruling::Release)
            && case
                .conclusion
                .iter()
                .flat_map(|one| &one.verdict.reasons)
                .all(is_harmless)
            && case.completed_tier() <= Some(Tier::Release)
            && !case.visit.lane_work.needs_ruling
            && case
                .findings
                .iter()
                .all(|one| one.code != FindingCode::EvidenceAfterConclusion)
            && !case.image_reviews.iter().any(is_doubted)
            && case
                .causes()
                .all(|(blocker, _)| matches!(blocker, ImageReview | Scan | Screening | UnreleasedExit))
    }

    /// Returns the containers and bills reported as stopped by the former cluster.
    fn reported_stops(&self) -> BTreeSet<StopTarget> {
        let entries = self.recovery().into_iter().flat_map(|one| &one.entries);
        entries.filter_map(|entry| entry.lost.target()).collect()
    }

    /// Returns whether the cluster is frozen and `at` lies between the backup and the restore.
    pub(in crate::ledger) fn is_in_lost_period(&self, at: Timestamp) -> bool {
        self.checks().is_some_and(|(recovery, _)| {
            self.is_frozen() && at < recovery.at && recovery.restored_until.millis_since(at) <= GATE_CLOCK_MARGIN_MS
        })
    }

    /// Adds a recovery check for an unreleased exit. Must be called before the exit is applied. Returns false if the
    /// exit needs its own alarm instead.
    pub(in crate::ledger) fn list_exit(&mut self, spot: Spot, by: &Actor, no: InspectionNo, gate: &str) -> bool {
        let Some(case) = self.cases.get(no).filter(|_| self.is_frozen()).cloned() else {
            return false;
        };
        let check = exit_check(no, &case.equipment);
        let is_first = !case.left_unreleased() || (self.is_listed(&check) && self.is_outside(no));
        let Some(description) = self.describe_lost_exit(by, &case) else {
            return false;
        };
        if !is_first
            || gate.starts_with(UNREPORTED_GATE)
            || !self.is_unsuspected(&case)
            || is_among(&case, &self.reported_stops())
        {
            return false;
        }
        self.list_check(check.clone(), description);
        self.note_frozen_exit(spot, &case.equipment);
        self.is_listed(&check)
    }

    /// Describes the exit being reported, or returns `None` if it cannot have occurred between the backup and the
    /// restore.
    fn describe_lost_exit(&self, by: &Actor, case: &Inspection) -> Option<&'static str> {
        let ((recovery, _), Actor::External { principal, .. }) = (self.checks()?, by) else {
            return None;
        };
        let report = case
            .reports
            .last()
            .filter(|last| last.report.kind.is_exit() && last.at == self.now);
        if let Some(at) = report.and_then(|last| last.report.moved_at()) {
            return self.is_in_lost_period(at).then_some(DATED);
        }
        // People enter past exits, whereas gate systems report in real time. Without access control, names have no
        // `person/` or `system/` prefix.
        let may_be_past = match principal.as_str().split_once('/') {
            Some((kind, _)) => kind == "person",
            None => !case.scans.is_empty(),
        };
        (may_be_past && case.scans.iter().all(|one| one.scan.captured_at < recovery.at)).then_some(UNDATED)
    }

    /// Adds a recovery check for a released container whose resent exit ended its visit, if one of its images would
    /// otherwise be reviewed again.
    pub(in crate::ledger) fn list_departure(&mut self, no: InspectionNo, equipment: &EquipmentId) {
        let Some((recovery, _)) = self.checks().filter(|_| self.is_frozen()) else {
            return;
        };
        let ended_in_freeze = self
            .departures
            .within(equipment, self.now.millis_since(recovery.at), self.now)
            == Some(no);
        if ended_in_freeze && self.room.of_inspection(no).any(|open| self.exit_implies_verdict(open)) {
            self.list_check(exit_check(no, equipment), DATED);
        }
    }

    /// Returns whether the container could have left only after this image was cleared. With the drive-on setting or on
    /// an observe-only lane, trucks leave before the verdict. An ended visit does not record whether either applied, so
    /// its image is reviewed if that is possible.
    fn exit_implies_verdict(&self, open: &OpenReview) -> bool {
        let case = self.cases.get(open.inspection);
        let may_drive_on = open.review.task.ground == ReviewGround::DriveOn
            || (self.image_review_policy().drive_on && case.is_none_or(|case| case.conclusion.is_none()));
        let is_observed = case.map_or(!self.rollout.observing.is_empty(), |case| {
            let mut lanes = case.scans.iter().filter_map(|one| one.scan.origin.lane());
            case.rollout.observed || lanes.any(|lane| self.is_observe_only(lane))
        });
        !may_drive_on && !is_observed
    }

    fn may_settle(&self, no: InspectionNo, equipment: &EquipmentId) -> bool {
        let is_routine = match self.cases.get(no) {
            // Unscreened documents may still have a watch-list hit.
            Some(case) => {
                let is_screened = case.stage != Stage::Announced && !self.awaits_selection(case);
                is_screened && self.is_outside(no) && case.stage.lane().is_none() && self.is_unsuspected(case)
            }
            None => {
                self.hold_on(equipment).is_none() && !self.room.of_inspection(no).any(|open| is_doubted(&open.review))
            }
        };
        is_routine && !self.has_record_in_inbox(no) && !self.alarms.stands(&AlarmKey::Late(equipment.clone()))
    }

    /// Returns whether confirming the recovery will cancel this review, in which case it should not be allocated.
    pub(in crate::ledger) fn awaits_settlement(&self, review: EntryNo) -> bool {
        self.is_frozen()
            && self.open_review(review).is_some_and(|open| {
                self.is_listed(&exit_check(open.inspection, &open.equipment))
                    && self.exit_implies_verdict(open)
                    && self.may_settle(open.inspection, &open.equipment)
            })
    }

    /// Queues each accepted visit for closing, at the second confirmation. A container that has since become suspect
    /// gets its own alarm instead.
    pub(super) fn settle_exits(&mut self, spot: Spot) {
        let Some((_, checks)) = self.checks() else {
            return;
        };
        let (listed, stopped) = (checks.by_number.clone(), self.reported_stops());
        for (_, check) in listed {
            let Check::Exit { inspection, equipment } = check else {
                continue;
            };
            let was_stopped = match self.cases.get(inspection) {
                Some(case) => is_among(case, &stopped),
                None => stopped.contains(&StopTarget::Container(equipment.clone())),
            };
            if was_stopped || !self.may_settle(inspection, &equipment) {
                let detail =
                    format!("{equipment} ({inspection}) left and is not settled by the recovery; review its case");
                self.raise(AlarmKey::Exit(equipment), spot.entry, spot.at, detail);
                continue;
            }
            let cleared = self
                .room
                .of_inspection(inspection)
                .filter(|open| self.exit_implies_verdict(open));
            for review in Vec::from_iter(cleared.map(|open| open.review.id)) {
                self.room.cancel_with_visit(inspection, review);
            }
            if let Some(checks) = self.checks_mut() {
                checks.settling.insert(inspection);
            }
        }
    }

    /// Returns the next event that closes a settled visit. The event does not release the container.
    pub(in crate::ledger) fn settled_exit_entry_due(&mut self) -> Option<Event> {
        loop {
            let inspection = *self.checks()?.1.settling.get_min()?;
            if let Some(case) = self.cases.get(inspection) {
                return Some(Event::VisitClosed {
                    inspection,
                    equipment: case.equipment.clone(),
                    closure: Closure::LeftEarly,
                    cleared: false,
                });
            }
            self.checks_mut()?.settling.remove(&inspection);
        }
    }
}
