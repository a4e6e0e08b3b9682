//! Barrier control.
//!
//! A barrier order tells the barrier to open or to stay closed. The lane issues one when a container's verdict (its
//! conclusion) is committed, after a repeat pass (such as a scan of an already decided container), and when a container
//! is sent to another lane for a rescan. If the container's clearance changes before the next container arrives, for
//! example because an analyst clears its image, the lane issues another order.

use portcullis_domain::id::{EntryNo, InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::lane::Lane;
use portcullis_domain::message::ToDevice;
use portcullis_domain::policy::Tier;
use portcullis_ledger::Ledger;
use tokio::time::Instant;
use tracing::debug;

use super::LaneActor;

/// The lane's most recent barrier order, kept so that it can be resent.
pub(super) struct BarrierOrder {
    pub(super) inspection: InspectionNo,
    pub(super) sent: bool,
    /// Whether the barrier stayed closed only because releases are frozen, as they are after the cluster is restored
    /// from a backup. The order is resent when the freeze ends.
    pub(super) frozen: bool,
    /// The creation time on the port clock, which a simulation may accelerate.
    pub(super) created_at: Timestamp,
    /// The same moment in real time.
    pub(super) created_instant: Instant,
    /// For an order after a repeat pass: that pass's log entry, and the inspection's stage before it.
    pub(super) repeat_pass: Option<(EntryNo, Stage)>,
    /// Log entry of the last clearance change for which an order was sent.
    pub(super) sent_clearance_change: Option<EntryNo>,
}

impl LaneActor {
    pub(super) fn new_barrier_order(&self, inspection: InspectionNo) -> BarrierOrder {
        BarrierOrder {
            inspection,
            sent: false,
            frozen: false,
            created_at: self.context.now(),
            created_instant: Instant::now(),
            repeat_pass: None,
            sent_clearance_change: None,
        }
    }

    /// Prepares a barrier order when the ledger takes a container off the lane with a conclusion or for a rescan. An
    /// aborted pass gets no order. On a lane without streaming sensors, the order is prepared when the arrived
    /// container's first scanner record is committed.
    pub(super) fn reconcile_conclusion(&mut self, ledger: &Ledger, lane: &Lane) {
        if self.barrier_order.is_none()
            && self.arrival.is_none()
            && ledger.is_barrier_driven_by_scanners(lane)
            && let Some(case) = self
                .last_arrived
                .as_ref()
                .and_then(|equipment| ledger.open_inspection(equipment))
            && ledger.clearance_change_at_barrier(self.id, case.no).is_some()
        {
            self.barrier_order = Some(self.new_barrier_order(case.no));
        }
        if self.last_seen_on_lane == lane.current {
            return;
        }
        if let Some(inspection_no) = std::mem::replace(&mut self.last_seen_on_lane, lane.current)
            && ledger
                .inspection(inspection_no)
                .is_some_and(|case| deciding_entry(case).is_some())
        {
            self.barrier_order = Some(self.new_barrier_order(inspection_no));
        }
    }

    /// Sends the barrier order if it is due. The barrier moves only for committed decisions, and never while this node
    /// lacks a quorum.
    pub(super) fn send_barrier_order(&mut self, ledger: &Ledger, lane: &Lane) {
        let clearance_change = self
            .barrier_order
            .as_ref()
            .and_then(|order| ledger.inspection(order.inspection))
            .filter(|case| self.last_arrived.as_ref().is_none_or(|last| *last == case.equipment))
            .and_then(|case| ledger.clearance_change_at_barrier(self.id, case.no));
        // A container that has come back for a repeat pass gets its order after that pass.
        let is_idle = self.pass.is_none() && self.arrival.is_none();
        let is_due = |order: &&BarrierOrder| {
            !order.sent
                || (order.frozen && !ledger.is_frozen())
                || (is_idle && clearance_change > order.sent_clearance_change)
        };
        let Some(order) = self.barrier_order.as_ref().filter(is_due) else {
            return;
        };
        let Some(case) = ledger.inspection(order.inspection) else {
            // The inspection is closed, so there is no container to let through.
            self.barrier_order = None;
            return;
        };
        if case.is_exercise() || case.rollout.observed || ledger.is_observe_only(self.id) {
            // A container in an exercise is simulated, so it has no truck. If this lane is observe-only, or the
            // conclusion came from such a lane, the port's existing procedure controls the barrier.
            self.barrier_order = None;
            return;
        }
        let (entry, tier) = match (clearance_change, order.repeat_pass, deciding_entry(case)) {
            (Some(entry), ..) => (entry, (case.stage == Stage::Released).then_some(Tier::Release)),
            (None, ..) if ledger.is_barrier_driven_by_scanners(lane) => return,
            // After a repeat pass, open only if the container was already released and the new scan raises no suspicion.
            (None, Some((entry, stage_before)), _) => {
                let scan = case.scans.iter().find(|scan| scan.entry == entry);
                let scan = scan.filter(|_| stage_before == Stage::Released);
                (entry, scan.map(|scan| scan.suspicion))
            }
            (None, None, Some(entry)) => (
                entry,
                case.conclusion.as_ref().map(|conclusion| conclusion.verdict.tier),
            ),
            (None, None, None) => return,
        };
        // Even a container released before its pass must wait for the lane's remaining scanner records.
        if tier == Some(Tier::Release)
            && ledger.is_barrier_driven_by_scanners(lane)
            && ledger.awaits_records(case, self.context.now())
        {
            return;
        }
        let recipients = self.barrier_recipients(lane);
        if recipients.is_empty() || !self.has_quorum() {
            return;
        }
        let message = ToDevice::Barrier {
            // `mutant!(name, bug, normal)` evaluates to `normal`. Only mutation tests run the deliberate `bug`.
            open: portcullis_domain::mutant!(
                OpensForReview,
                tier <= Some(Tier::Review),
                tier == Some(Tier::Release) && ledger.may_leave(case),
            ),
            inspection: case.no,
            equipment: case.equipment.clone(),
            lane_epoch: self.context.epoch,
            entry,
        };
        debug!(inspection = %case.no, ?tier, entry = entry.0, "sending the barrier order");
        if let Some(order) = &mut self.barrier_order {
            (order.sent, order.frozen) = (true, ledger.is_blocked_by_freeze(case.stage));
            order.sent_clearance_change = clearance_change;
        }
        self.send_all(&recipients, &message);
    }
}

/// Returns the log entry that decides where a container goes after its pass: the conclusion or the rescan order
/// (`second_look`). Returns `None` if the pass was aborted.
fn deciding_entry(case: &Inspection) -> Option<EntryNo> {
    let concluded = case.conclusion.as_ref().map(|conclusion| conclusion.entry);
    let rescan = case.second_look.as_ref().filter(|rescan| rescan.after == case.passes);
    concluded.or(rescan.map(|rescan| rescan.entry))
}
