//! Containers that left after the backup, on a release that is lost. The confirmation of the recovery ends their visits together.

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

/// Gate reports give whole minutes, by the terminal's clock.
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
    /// Whether nothing is recorded against a container, apart from routine steps and an exit.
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

    /// The containers and bills that somebody has reported as stopped by the former cluster.
    fn reported_stops(&self) -> BTreeSet<StopTarget> {
        let entries = self.recovery().into_iter().flat_map(|one| &one.entries);
        entries.filter_map(|entry| entry.lost.target()).collect()
    }

    /// Whether the cluster is frozen, and a move at this time was between the backup and the restore.
    pub(in crate::ledger) fn is_in_lost_period(&self, at: Timestamp) -> bool {
        self.checks().is_some_and(|(recovery, _)| {
            self.is_frozen() && at < recovery.at && recovery.restored_until.millis_since(at) <= GATE_CLOCK_MARGIN_MS
        })
    }

    /// Lists an exit without a release, which is not applied yet. Returns false if it needs its own alarm.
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

    /// None unless the exit that is being reported may have been between the backup and the restore.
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
        // People enter past exits, whereas a gate's system reports what happens now. Without access control, names have no kind.
        let may_be_past = match principal.as_str().split_once('/') {
            Some((kind, _)) => kind == "person",
            None => !case.scans.is_empty(),
        };
        (may_be_past && case.scans.iter().all(|one| one.scan.captured_at < recovery.at)).then_some(UNDATED)
    }

    /// Lists a released container whose resent exit has ended its visit, if one of its images would be read again.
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

    /// Whether the container could leave only after this image was cleared. Under drive-on and on an observe-only lane, trucks
    /// leave before the verdict. An ended visit no longer says which applied, so its image is read if either may have.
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

    /// Whether the confirmation is going to cancel this review, so that no analyst should get it.
    pub(in crate::ledger) fn awaits_settlement(&self, review: EntryNo) -> bool {
        self.is_frozen()
            && self.open_review(review).is_some_and(|open| {
                self.is_listed(&exit_check(open.inspection, &open.equipment))
                    && self.exit_implies_verdict(open)
                    && self.may_settle(open.inspection, &open.equipment)
            })
    }

    /// At the second confirmation, queues the end of each accepted visit. A container with a suspicion by now gets its own alarm.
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

    /// The next entry that ends a settled visit. It releases nothing.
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
