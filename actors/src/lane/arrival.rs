//! Handles a container that has arrived at the lane: starts its pass (scan attempt), lets it wait, or rejects the
//! arrival.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::command::ActorBody;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{DeviceId, InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::lane::{DeviceKind, Lane};
use portcullis_domain::message::DeviceReason;
use portcullis_ledger::Ledger;
use tokio::time::Instant;
use tracing::debug;

use super::barrier::BarrierOrder;
use super::{LaneActor, LaneCommandTag};

/// How long to wait before treating a container as unannounced, because its announcement may not have reached this
/// replica yet.
const UNKNOWN_CONTAINER_GRACE: Duration = Duration::from_secs(1);

/// A container waiting at the lane's entrance. It is cleared when the pass begins, a barrier order is reissued or the
/// arrival is rejected.
pub(super) struct Arrival {
    /// The container number.
    pub(super) equipment: EquipmentId,
    pub(super) reported_by: DeviceId,
    /// Arrival time on the port clock, which a simulation may accelerate.
    pub(super) arrived_at: Timestamp,
    /// The same moment in real time.
    pub(super) arrived_instant: Instant,
    /// The earliest time to retry after the ledger refused to assign the container to this lane or to start its pass.
    pub(super) retry_at: Instant,
    pub(super) refused_attempts: u32,
}

impl LaneActor {
    pub(super) fn handle_arrival(&mut self, reported_by: &DeviceId, equipment: EquipmentId) {
        debug!(%equipment, "container arrived at the lane");
        let now = Instant::now();
        let ledger = self.context.ledger();
        let is_superseded = |order: &BarrierOrder| {
            let case = ledger.inspection(order.inspection);
            order.sent && case.is_none_or(|case| case.equipment != equipment)
        };
        if self.barrier_order.as_ref().is_some_and(is_superseded) {
            // A different container is at the barrier now, so the previous order must not be resent.
            self.barrier_order = None;
        }
        self.last_arrived = Some(equipment.clone());
        self.arrival = Some(Arrival {
            equipment,
            reported_by: reported_by.clone(),
            arrived_at: self.context.now(),
            arrived_instant: now,
            retry_at: now,
            refused_attempts: 0,
        });
    }

    /// Discards the arrival and sends the reason to the device that reported it.
    pub(super) fn reject_arrival(&mut self, reason: DeviceReason, detail: String) {
        if let Some(arrival) = self.arrival.take() {
            self.send_refusal(&arrival.reported_by, 0, reason, detail);
        }
    }

    /// Takes the next step for the waiting container, if there is one.
    pub(super) fn reconcile_arrival(&mut self, ledger: &Ledger, lane: &Lane) {
        let Some(arrival) = &self.arrival else { return };
        if ledger.is_barrier_driven_by_scanners(lane) {
            // This lane's only sensors are standalone scanners, which deliver files and need no start signal. Clear the
            // barrier order so that a repeated arrival report reissues it.
            (self.arrival, self.barrier_order) = (None, None);
            return;
        }
        if self.is_pending(&[LaneCommandTag::Claim, LaneCommandTag::StartPass, LaneCommandTag::Abort])
            || Instant::now() < arrival.retry_at
        {
            return;
        }
        let equipment = arrival.equipment.clone();
        let Some(case) = ledger.open_inspection(&equipment) else {
            if arrival.arrived_instant.elapsed() >= UNKNOWN_CONTAINER_GRACE {
                self.handle_unannounced(ledger, lane, equipment);
            }
            return;
        };
        // A partial pass covers only some of the required sensors, because no single lane has them all. A repeat pass
        // scans a container that is already decided or has no manifest.
        let is_partial = ledger.accepts_partial_pass(lane, case);
        let is_undeclared = case.is_unannounced() || ledger.awaits_manifest(case);
        let is_repeat = (is_undeclared || !ledger.is_observe_only(self.id)) && ledger.accepts_repeat_pass(case);
        // Until its barrier order is sent, a container with a missing check is still waiting for its first result.
        let has_result = self.barrier_order.as_ref().is_some_and(|order| order.sent);
        let is_back_for_rescan = case.has_rescan_order() || (case.awaits_rescan() && has_result);
        if lane.current == Some(case.no) {
            self.arrival = None;
        } else if let Some(pass) = self.pass.as_ref().filter(|pass| pass.is_repeat()) {
            // Ignore a duplicate arrival of the container being scanned. Other containers wait until the lane is free.
            self.arrival.take_if(|_| pass.inspection == case.no);
        } else if lane.open
            && (is_partial || is_repeat)
            && (is_back_for_rescan || !self.has_not_moved(ledger, lane, case))
            && self.sensors_attached_or_expected()
        {
            // The container is already decided, has no documents or needs further lanes, so it is scanned without
            // having been called to this lane.
            if let Some(attached_sensors) = self.ready_sensors(lane).filter(|_| lane.current.is_none()) {
                self.expected_sensors = attached_sensors;
                self.begin_pass(ledger, lane, Arc::clone(case), case.next_scan_pass());
            }
        } else if let Some(order) = self
            .barrier_order
            .as_mut()
            .filter(|order| order.inspection == case.no && order.repeat_pass.is_some())
            .filter(|_| {
                !matches!(case.stage, Stage::Queued | Stage::Assigned { .. }) || case.is_unannounced() || is_partial
            })
        {
            // The container has not moved since its repeat pass, so resend the barrier order.
            order.sent = false;
            self.arrival = None;
            self.send_barrier_order(ledger, lane);
        } else if case.conclusion.is_some() {
            // The container may have been concluded while the lane's actor was being replaced. Reissue its barrier
            // order, even if another container has been called up since.
            self.barrier_order = Some(self.new_barrier_order(case.no));
            self.arrival = None;
            self.send_barrier_order(ledger, lane);
        } else if lane.current.is_some() {
            // Wait until the lane is free.
        } else if lane.next == Some(case.no) {
            self.request_pass_start(lane, case.no);
        } else if let Some(next) = lane.next {
            let detail = format!("{} has called up {next}, and {equipment} is {}", self.id, case.stage);
            if case.missed_call_ups() > 0 {
                self.extend_call_ups();
            }
            self.reject_arrival(DeviceReason::NotCalledUp, detail);
        } else if !lane.open {
            self.reject_arrival(DeviceReason::LaneClosed, format!("{} is closed to containers", self.id));
        } else if !self.sensors_attached_or_expected() {
            // Claiming the container again would keep it from the lanes that work.
            self.reject_arrival(DeviceReason::LaneUnable, format!("{} has no sensor attached", self.id));
        } else {
            self.claim(ledger, case);
        }
    }

    /// Opens a visit for an unannounced container so that it is scanned.
    ///
    /// Rejects the arrival if the lane cannot scan, if the number is invalid (the controller can read it again), or if
    /// the container has just left (the report may be a duplicate).
    fn handle_unannounced(&mut self, ledger: &Ledger, lane: &Lane, equipment: EquipmentId) {
        let can_scan = lane.open && self.sensors().next().is_some();
        if !can_scan || !equipment.findings().is_empty() || ledger.visit_at(&equipment, self.context.now()).is_some() {
            self.reject_arrival(
                DeviceReason::UnknownContainer,
                format!("{equipment} has not been announced"),
            );
        } else if self.has_quorum() {
            self.open_visit(equipment);
        }
    }

    /// Proposes assigning a container to this lane without a call-up, or rejects the arrival if the container is not
    /// eligible.
    fn claim(&mut self, ledger: &Ledger, case: &Inspection) {
        let Some(arrival) = &self.arrival else { return };
        if ledger.awaits_manifest(case) {
            let detail = format!(
                "{} {}; bring it once its goods are declared",
                case.equipment,
                if case.lacks_goods_declaration() {
                    "has no manifest"
                } else {
                    "awaits its house bills"
                }
            );
            return self.reject_arrival(DeviceReason::NotProfiled, detail);
        }
        if ledger.awaits_arrival(case) {
            let detail = format!("{} is an export; bring it once its gate-in is reported", case.equipment);
            return self.reject_arrival(DeviceReason::NotProfiled, detail);
        }
        // Selection (deciding whether a scan is needed) runs right after manifest scoring, so treat a pending selection
        // like an unscored manifest.
        let stage = match ledger.awaits_selection(case) {
            true => Stage::Announced,
            false => case.stage,
        };
        match stage {
            // This includes a container called up by another lane, since it is physically here.
            Stage::Profiled | Stage::Queued | Stage::Assigned { .. } => {
                if self.has_quorum() {
                    debug!(inspection = %case.no, equipment = %case.equipment, "claiming the container");
                    self.context
                        .submit(ActorBody::Claim { inspection: case.no }, LaneCommandTag::Claim);
                }
            }
            Stage::Announced => {
                let scoring_timeout_ms = self.context.config.standing_ms;
                if self.has_timed_out(arrival.arrived_at, arrival.arrived_instant, scoring_timeout_ms) {
                    let detail = format!(
                        "the manifest of {} was not scored in time; report the arrival again",
                        case.equipment
                    );
                    self.reject_arrival(DeviceReason::NotProfiled, detail);
                }
            }
            stage => {
                let detail = format!("{} is {stage}", case.equipment);
                self.reject_arrival(DeviceReason::AssignedElsewhere, detail);
            }
        }
    }

    /// Returns whether a sensor is attached, or the wait for sensors has not timed out yet.
    fn sensors_attached_or_expected(&self) -> bool {
        let still_waiting = |arrival: &Arrival| {
            !self.has_timed_out(
                arrival.arrived_at,
                arrival.arrived_instant,
                self.context.config.sensors_ms,
            )
        };
        self.sensors().next().is_some() || self.arrival.as_ref().is_some_and(still_waiting)
    }

    /// Returns the attached sensors if a pass can start now.
    fn ready_sensors(&self, lane: &Lane) -> Option<BTreeSet<DeviceId>> {
        let arrival = self.arrival.as_ref()?;
        let attached_sensors: BTreeSet<DeviceId> = self.sensors().map(|(id, ..)| id.clone()).collect();
        let all_attached = lane
            .spec
            .devices
            .iter()
            .filter(|device| matches!(device.kind, DeviceKind::Sensor(_)))
            .all(|device| attached_sensors.contains(&device.id));
        // A missing sensor can cause an unnecessary review, so wait for all to attach, for example after the lane moved
        // to another node.
        let wait_expired = self.has_timed_out(
            arrival.arrived_at,
            arrival.arrived_instant,
            self.context.config.sensors_ms,
        );
        (!attached_sensors.is_empty() && (all_attached || wait_expired) && self.has_quorum())
            .then_some(attached_sensors)
    }

    fn request_pass_start(&mut self, lane: &Lane, inspection: InspectionNo) {
        if let Some(attached_sensors) = self.ready_sensors(lane)
            && self
                .context
                .submit(ActorBody::StartPass { inspection }, LaneCommandTag::StartPass)
        {
            self.expected_sensors = attached_sensors;
        }
    }
}
