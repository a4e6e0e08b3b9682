//! Suspends the release of a container that is seen on a lane until the lane's due devices have measured it, and then
//! restores it. Applies from cluster version 8, whose verdicts are the first to mark a device as due.

use portcullis_domain::event::Event;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};

use crate::ledger::Ledger;

impl Ledger {
    /// Queues a changed inspection for [`Self::next_due_check_event`] if it has begun or ceased to wait for its lane
    /// or for missing input.
    pub(in crate::ledger) fn track_due_checks(&mut self, no: InspectionNo, was_suspended: bool) {
        let has_changed = |case: &Inspection| match case.lacks_due_check() {
            true => case.stage == Stage::Released,
            false => was_suspended,
        };
        if self.cases.get(no).is_some_and(|case| has_changed(case)) {
            self.scans.traffic.due_checks.insert(no);
        }
    }

    /// Whether the end of a hold or another cause must not release the container yet, because its lane has a record that
    /// may count against it. [`Self::next_due_check_event`] releases it afterwards.
    pub(in crate::ledger) fn defers_release(&self, no: InspectionNo) -> bool {
        self.aligns_records() && self.awaits_lane_actor(no)
    }

    /// Returns the next event that suspends or restores a release. It is logged after all events that could block it.
    pub(in crate::ledger) fn next_due_check_event(&mut self) -> Option<Event> {
        while let Some(no) = self.scans.traffic.due_checks.remove_min() {
            let Some(case) = self.cases.get(no) else { continue };
            if let Some(event) = self.due_check_event(case) {
                return Some(event);
            } else if case.stage == Stage::UnderReview && self.awaits_lane_actor(no) {
                self.scans.traffic.waiting.entry(no).or_default().has_completed_checks = true;
            }
        }
        None
    }

    pub(in crate::ledger) fn due_check_event(&self, case: &Inspection) -> Option<Event> {
        let released = match case.stage {
            Stage::Released if case.lacks_due_check() => false,
            _ if self.is_releasable_without_officer(case) && !self.awaits_lane_actor(case.no) => true,
            _ => return None,
        };
        Some(Event::ChecksChanged {
            inspection: case.no,
            equipment: case.equipment.clone(),
            released,
        })
    }

    /// Whether a case is stopped and needs an officer, as opposed to an analyst, a due record, a document or another
    /// scan.
    pub fn awaits_officer(&self, case: &Inspection, now: Timestamp) -> bool {
        let awaits_lane = || {
            case.awaits_only_due_checks()
                && (self.awaits_records(case, now)
                    || (case.awaits_rescan() && self.can_fill_gaps_on(case, |lane| lane.open)))
        };
        let awaits_port = || {
            case.awaits_only_input_or_rescan()
                && (!case.awaits_rescan() || self.can_fill_gaps_on(case, |lane| lane.open))
        };
        matches!(case.stage, Stage::UnderReview | Stage::Held)
            && !case.awaits_only_analyst()
            && !awaits_lane()
            && !awaits_port()
    }
}
