//! A container that needs no pass and stands before the lane all the same. It is scanned, because a later scan can revoke a release.

use portcullis_domain::inspection::Inspection;
use portcullis_domain::lane::Lane;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::scan::Origin;
use portcullis_domain::scans::{FIRST_SCAN_PASS, RecordedScan};

use super::barrier::BarrierOrder;
use super::{LaneActor, LaneTicket};
use crate::pass::Phase;

/// A truck that is reported this long after its barrier order has been away, in milliseconds of the port's clock.
const AWAY_AFTER_MS: u64 = 30 * 60 * 1000;

/// The repeat passes of a container that a lane has recorded.
fn repeat_passes(case: &Inspection) -> impl DoubleEndedIterator<Item = &RecordedScan> {
    case.scans
        .iter()
        .filter(|one| matches!(one.scan.origin, Origin::Lane(_)))
}

impl LaneActor {
    /// Whether a container has not moved since its last pass, so that only its barrier order is due again: nothing else has passed
    /// these sensors, and none of them has restarted.
    pub(super) fn has_not_moved(&self, ledger: &Ledger, lane: &Lane, case: &Inspection) -> bool {
        let mut recorded = case.evidence.iter();
        let Some(last) = recorded.rfind(|one| {
            one.evidence
                .readings
                .iter()
                .any(|range| lane.spec.device(&range.device).is_some())
        }) else {
            return false;
        };
        let order = self.order.as_ref().filter(|order| order.inspection == case.no);
        let is_due = match order {
            Some(order) => !order.sent || !self.is_past(order.since, order.since_real, AWAY_AFTER_MS),
            None => last.pass < FIRST_SCAN_PASS && repeat_passes(case).next().is_none(),
        };
        let of_pass = case.evidence.iter().filter(|one| one.pass == last.pass);
        is_due
            && of_pass.filter_map(|one| one.evidence.readings.as_ref()).all(|range| {
                let mark = ledger.device_mark(&range.device);
                let restarted = self
                    .devices
                    .get(&range.device)
                    .is_some_and(|device| device.boot != range.boot);
                !restarted && mark.is_none_or(|mark| (mark.boot, mark.sequence) <= (range.boot, range.last))
            })
    }

    /// Ends a repeat pass that the ledger has recorded or that was aborted. Returns whether it still runs.
    pub(super) fn follow_repeat_pass(&mut self, ledger: &Ledger) -> bool {
        let Some(pass) = &self.pass else { return false };
        let Some(case) = ledger.inspection(pass.inspection) else {
            // Its exit was reported meanwhile. The scan still counts.
            let is_recorded = pass.submitted && !self.is_pending(&[LaneTicket::Record]);
            return !is_recorded && !matches!(pass.phase, Phase::Aborting(_));
        };
        let new = repeat_passes(case).skip(repeat_passes(&pass.case).count());
        let own = new.filter(|one| one.scan.origin == Origin::Lane(self.id) && !one.evidence.is_empty());
        if let Some(scan) = own.last().filter(|_| pass.phase == Phase::Recording) {
            let repeat = Some((scan.entry, pass.case.stage));
            self.order = Some(BarrierOrder {
                repeat,
                ..self.new_order(case.no)
            });
            return false;
        }
        !matches!(pass.phase, Phase::Aborting(_))
    }
}
