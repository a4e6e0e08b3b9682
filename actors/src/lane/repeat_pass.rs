//! Repeat passes: scans of a container that arrives at a lane although it is already decided, or not announced.
//!
//! Such a container is scanned anyway, because the scan can revoke a release or serve as the required scan if the
//! container is later selected for one.

use portcullis_domain::inspection::Inspection;
use portcullis_domain::lane::Lane;
use portcullis_domain::scan::Origin;
use portcullis_domain::scans::{FIRST_SCAN_PASS, RecordedScan};
use portcullis_ledger::Ledger;

use super::barrier::BarrierOrder;
use super::{LaneActor, LaneCommandTag};
use crate::pass::PassPhase;

/// A truck reported this long after its barrier order, in port time, is assumed to have left and returned.
const ASSUME_MOVED_AFTER_MS: u64 = 30 * 60 * 1000;

/// Returns the container's scans that came from a lane, which are its recorded repeat passes.
fn repeat_passes(case: &Inspection) -> impl DoubleEndedIterator<Item = &RecordedScan> {
    case.scans
        .iter()
        .filter(|recorded| matches!(recorded.scan.origin, Origin::Lane(_)))
}

impl LaneActor {
    /// Returns whether the container has stayed in place since its last pass, so that resending the barrier order is
    /// enough. This requires that the sensors have neither scanned another container nor restarted since.
    pub(super) fn has_not_moved(&self, ledger: &Ledger, lane: &Lane, case: &Inspection) -> bool {
        let mut all_evidence = case.evidence.iter();
        let Some(last_evidence) = all_evidence.rfind(|recorded| {
            recorded
                .evidence
                .readings
                .iter()
                .any(|range| lane.spec.device(&range.device).is_some())
        }) else {
            return false;
        };
        let order = self.barrier_order.as_ref().filter(|order| order.inspection == case.no);
        let order_still_applies = match order {
            Some(order) => {
                !order.sent || !self.has_timed_out(order.created_at, order.created_instant, ASSUME_MOVED_AFTER_MS)
            }
            // Pass numbers below `FIRST_SCAN_PASS` are regular passes.
            None => last_evidence.pass < FIRST_SCAN_PASS && repeat_passes(case).next().is_none(),
        };
        let pass_evidence = case
            .evidence
            .iter()
            .filter(|recorded| recorded.pass == last_evidence.pass);
        order_still_applies
            && pass_evidence
                .filter_map(|recorded| recorded.evidence.readings.as_ref())
                .all(|range| {
                    let last_recorded_reading = ledger.device_mark(&range.device);
                    let restarted = self
                        .devices
                        .get(&range.device)
                        .is_some_and(|device| device.boot != range.boot);
                    !restarted
                        && last_recorded_reading
                            .is_none_or(|last| (last.boot, last.sequence) <= (range.boot, range.last))
                })
    }

    /// Returns whether the repeat pass is still running, that is, neither recorded nor aborted. Prepares the barrier
    /// order once it is recorded.
    pub(super) fn reconcile_repeat_pass(&mut self, ledger: &Ledger) -> bool {
        let Some(pass) = &self.pass else { return false };
        let Some(case) = ledger.inspection(pass.inspection) else {
            // The container's departure was reported during the pass. The scan still counts.
            let is_recorded = pass.evidence_submitted && !self.is_pending(&[LaneCommandTag::RecordEvidence]);
            return !is_recorded && !matches!(pass.phase, PassPhase::Aborting(_));
        };
        let new_scans = repeat_passes(case).skip(repeat_passes(&pass.case).count());
        let own_scans =
            new_scans.filter(|recorded| recorded.scan.origin == Origin::Lane(self.id) && !recorded.evidence.is_empty());
        if let Some(scan) = own_scans.last().filter(|_| pass.phase == PassPhase::Recording) {
            // An undeclared container may have been released by documents that arrived during the pass.
            let stage = if pass.case.is_unannounced() || ledger.awaits_manifest(&pass.case) {
                case.stage
            } else {
                pass.case.stage
            };
            let repeat_pass = Some((scan.entry, stage));
            self.barrier_order = Some(BarrierOrder {
                repeat_pass,
                ..self.new_barrier_order(case.no)
            });
            return false;
        }
        !matches!(pass.phase, PassPhase::Aborting(_))
    }
}
