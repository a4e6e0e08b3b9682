//! The barrier: it is ordered once for each conclusion or repeat pass that is committed, and once for a second look, which is elsewhere.

use portcullis_domain::id::{EntryNo, InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::lane::Lane;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::message::ToDevice;
use portcullis_domain::policy::Tier;
use tokio::time::Instant;
use tracing::info;

use super::LaneActor;

/// The last order for the barrier.
pub(super) struct BarrierOrder {
    pub(super) inspection: InspectionNo,
    pub(super) sent: bool,
    /// Only the freeze kept the barrier closed, so the order is due again once that ends.
    pub(super) frozen: bool,
    pub(super) since: Timestamp,
    pub(super) since_real: Instant,
    /// The entry of the repeat pass that it follows, and the stage before that pass.
    pub(super) repeat: Option<(EntryNo, Stage)>,
}

impl LaneActor {
    pub(super) fn new_order(&self, inspection: InspectionNo) -> BarrierOrder {
        BarrierOrder {
            inspection,
            sent: false,
            frozen: false,
            since: self.context.now(),
            since_real: Instant::now(),
            repeat: None,
        }
    }

    /// A container that has left the lane in the ledger has a conclusion, is to be looked at again, or its pass broke off.
    pub(super) fn follow_conclusion(&mut self, ledger: &Ledger, lane: &Lane) {
        if self.on_lane == lane.current {
            return;
        }
        if let Some(no) = std::mem::replace(&mut self.on_lane, lane.current)
            && ledger.inspection(no).is_some_and(|case| ordered_by(case).is_some())
        {
            self.order = Some(self.new_order(no));
        }
    }

    /// The barrier moves for what is committed only, and never while this node may be cut off.
    pub(super) fn order_barrier(&mut self, ledger: &Ledger, lane: &Lane) {
        let is_due = |order: &&BarrierOrder| !order.sent || (order.frozen && !ledger.is_frozen());
        let Some(order) = self.order.as_ref().filter(is_due) else {
            return;
        };
        let Some(case) = ledger.inspection(order.inspection) else {
            // It has left the port: there is nothing to let through any more.
            self.order = None;
            return;
        };
        if case.is_simulated() || case.rollout.observed || ledger.is_observe_only(self.id) {
            // An exercise has no truck, and the barrier of an observe-only lane belongs to the port's other process.
            self.order = None;
            return;
        }
        let (entry, tier) = match (order.repeat, ordered_by(case)) {
            // It opens only for a container that was released before the pass, and that this scan has not stopped.
            (Some((entry, before)), _) => {
                let scan = case.scans.iter().find(|scan| scan.entry == entry);
                (
                    entry,
                    scan.filter(|_| before == Stage::Released).map(|scan| scan.verdict.tier),
                )
            }
            (None, Some(entry)) => (
                entry,
                case.conclusion.as_ref().map(|conclusion| conclusion.verdict.tier),
            ),
            (None, None) => return,
        };
        let ends = self.barrier_ends(lane);
        if ends.is_empty() || !self.has_quorum() {
            return;
        }
        let message = ToDevice::Barrier {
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
        info!(inspection = %case.no, ?tier, entry = entry.0, "ordering the barrier");
        if let Some(order) = &mut self.order {
            (order.sent, order.frozen) = (true, ledger.freezes(case.stage));
        }
        self.send_all(&ends, &message);
    }
}

/// The log entry that says where a container goes from a lane; none if its pass broke off.
fn ordered_by(case: &Inspection) -> Option<EntryNo> {
    let concluded = case.conclusion.as_ref().map(|conclusion| conclusion.entry);
    let again = case.second_look.as_ref().filter(|look| look.after == case.passes);
    concluded.or(again.map(|look| look.entry))
}
