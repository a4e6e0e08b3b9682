//! The container that stands before the lane: its pass starts, it waits, or whoever reported it is told why not.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::command::ActorBody;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{DeviceId, InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::lane::{DeviceKind, Lane};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::message::DeviceReason;
use tokio::time::Instant;
use tracing::info;

use super::barrier::BarrierOrder;
use super::{LaneActor, LaneTicket};

/// How long a container that nobody knows may stand before that is said: an announcement may still be on its way to
/// this replica.
const UNKNOWN_GRACE: Duration = Duration::from_secs(1);

/// A container that stands before the lane.
pub(super) struct Arrival {
    pub(super) equipment: EquipmentId,
    pub(super) by: DeviceId,
    pub(super) since: Timestamp,
    pub(super) since_real: Instant,
    pub(super) not_before: Instant,
    pub(super) tries: u32,
}

impl LaneActor {
    pub(super) fn arrived(&mut self, by: &DeviceId, equipment: EquipmentId) {
        info!(%equipment, "container arrived at the lane");
        let now = Instant::now();
        let ledger = self.context.ledger();
        let gone = |order: &BarrierOrder| {
            let case = ledger.inspection(order.inspection);
            order.sent && case.is_none_or(|case| case.equipment != equipment)
        };
        if self.order.as_ref().is_some_and(gone) {
            // Another container stands there now: the order for the one before it must not be given again.
            self.order = None;
        }
        self.standing = Some(Arrival {
            equipment,
            by: by.clone(),
            since: self.context.now(),
            since_real: now,
            not_before: now,
            tries: 0,
        });
    }

    /// Nothing comes of the container that stands before the lane: whoever reported it is told why.
    pub(super) fn turn_away(&mut self, reason: DeviceReason, detail: String) {
        if let Some(standing) = self.standing.take() {
            self.refuse(&standing.by, 0, reason, detail);
        }
    }

    pub(super) fn receive_standing(&mut self, ledger: &Ledger, lane: &Lane) {
        let Some(standing) = &self.standing else { return };
        if self.is_pending(&[LaneTicket::Claim, LaneTicket::StartPass, LaneTicket::Abort])
            || Instant::now() < standing.not_before
        {
            return;
        }
        let equipment = standing.equipment.clone();
        let Some(case) = ledger.open_inspection(&equipment) else {
            if standing.since_real.elapsed() >= UNKNOWN_GRACE {
                self.turn_away(
                    DeviceReason::UnknownContainer,
                    format!("{equipment} has not been announced"),
                );
            }
            return;
        };
        if lane.current == Some(case.no) {
            self.standing = None;
        } else if let Some(pass) = self.pass.as_ref().filter(|pass| pass.is_repeat()) {
            // Another container waits until the lane is free.
            self.standing.take_if(|_| pass.inspection == case.no);
        } else if lane.open
            && !ledger.is_observe_only(self.id)
            && ledger.takes_repeat_pass(case)
            && !self.has_not_moved(ledger, lane, case)
            && self.may_scan()
        {
            if let Some(present) = self.ready_sensors(lane).filter(|_| lane.current.is_none()) {
                self.starting = present;
                self.begin_pass(ledger, lane, Arc::clone(case), case.next_scan_pass());
            }
        } else if let Some(order) = self
            .order
            .as_mut()
            .filter(|order| order.inspection == case.no && order.repeat.is_some())
        {
            order.sent = false;
            self.standing = None;
            self.order_barrier(ledger, lane);
        } else if case.conclusion.is_some() {
            // It was concluded while the lane changed hands: the order is due again, whoever was called up since.
            self.order = Some(self.new_order(case.no));
            self.standing = None;
            self.order_barrier(ledger, lane);
        } else if lane.current.is_some() {
            // It waits until the lane is free.
        } else if lane.next == Some(case.no) {
            self.start_pass(lane, case.no);
        } else if let Some(next) = lane.next {
            let detail = format!("{} has called up {next}, and {equipment} is {}", self.id, case.stage);
            self.turn_away(DeviceReason::NotCalledUp, detail);
        } else if !lane.open {
            self.turn_away(DeviceReason::LaneClosed, format!("{} is closed to containers", self.id));
        } else {
            self.claim(ledger, case);
        }
    }

    fn claim(&mut self, ledger: &Ledger, case: &Inspection) {
        let Some(standing) = &self.standing else { return };
        if ledger.awaits_manifest(case) {
            let detail = format!(
                "{} has no manifest; bring it once its goods are declared",
                case.equipment
            );
            return self.turn_away(DeviceReason::NotProfiled, detail);
        }
        if ledger.awaits_arrival(case) {
            let detail = format!("{} is an export; bring it once its gate-in is reported", case.equipment);
            return self.turn_away(DeviceReason::NotProfiled, detail);
        }
        // Selection follows the scoring of the manifest within moments.
        let stage = match ledger.awaits_selection(case) {
            true => Stage::Announced,
            false => case.stage,
        };
        match stage {
            // Also one that another lane has called up: it stands here and not there.
            Stage::Profiled | Stage::Queued | Stage::Assigned { .. } => {
                if self.has_quorum() {
                    info!(inspection = %case.no, equipment = %case.equipment, "claiming");
                    self.context
                        .submit(ActorBody::Claim { inspection: case.no }, LaneTicket::Claim);
                }
            }
            Stage::Announced => {
                if self.is_past(standing.since, standing.since_real, self.context.config.standing_ms) {
                    let detail = format!(
                        "the manifest of {} was not scored in time; report the arrival again",
                        case.equipment
                    );
                    self.turn_away(DeviceReason::NotProfiled, detail);
                }
            }
            stage => {
                let detail = format!("{} is {stage}", case.equipment);
                self.turn_away(DeviceReason::AssignedElsewhere, detail);
            }
        }
    }

    /// Whether a sensor is attached, or may still come.
    fn may_scan(&self) -> bool {
        let waits = |one: &Arrival| !self.is_past(one.since, one.since_real, self.context.config.sensors_ms);
        self.sensors().next().is_some() || self.standing.as_ref().is_some_and(waits)
    }

    /// The sensors with which a pass can start now.
    fn ready_sensors(&self, lane: &Lane) -> Option<BTreeSet<DeviceId>> {
        let standing = self.standing.as_ref()?;
        let present: BTreeSet<DeviceId> = self.sensors().map(|(id, ..)| id.clone()).collect();
        let all = lane
            .spec
            .devices
            .iter()
            .filter(|device| matches!(device.kind, DeviceKind::Sensor(_)))
            .all(|device| present.contains(&device.id));
        // A pass without one of its sensors may end in a needless review, so a lane that has just moved waits for them.
        let waited = self.is_past(standing.since, standing.since_real, self.context.config.sensors_ms);
        (!present.is_empty() && (all || waited) && self.has_quorum()).then_some(present)
    }

    fn start_pass(&mut self, lane: &Lane, inspection: InspectionNo) {
        if let Some(present) = self.ready_sensors(lane)
            && self
                .context
                .submit(ActorBody::StartPass { inspection }, LaneTicket::StartPass)
        {
            self.starting = present;
        }
    }
}
