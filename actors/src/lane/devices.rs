//! Attaches and detaches a lane's devices, and exchanges messages with them.

use portcullis_domain::command::AbortCause;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, InspectionNo, PassNo};
use portcullis_domain::lane::{DeviceKind, DeviceSpec, Lane};
use portcullis_domain::message::{DeviceReason, ToDevice};
use portcullis_domain::reading::ReadingRejection;
use portcullis_ledger::DeviceMark;
use tokio::sync::mpsc;
use tracing::{debug, info};

use super::LaneActor;
use crate::pass::PassPhase;
use crate::sensor_session::{SensorSession, VerifiedReading};

/// A message from an attached device. Readings have already been through signature verification.
#[derive(Debug)]
pub(crate) enum DeviceInput {
    Reading(Box<VerifiedReading>),
    /// A reading with an invalid signature or an undecodable body.
    InvalidReading(ReadingRejection),
    /// The device reports a container at the lane's entrance.
    Arrived(EquipmentId),
    /// The sensor has sent all its readings for this pass.
    PassEnded(InspectionNo, PassNo),
}

/// A connected device. Dropping it closes the channel to the device.
pub(super) struct AttachedDevice {
    pub(super) spec: DeviceSpec,
    pub(super) connection_id: u64,
    pub(super) boot: u64,
    pub(super) outgoing: mpsc::Sender<ToDevice>,
    /// The last sequence number received since the most recent pass began, for gap detection.
    pub(super) last_sequence: Option<u64>,
}

impl LaneActor {
    /// Attaches a device, replacing any existing connection. Rejects a device that is not in the lane's definition or
    /// is already attached with a higher boot counter.
    pub(super) fn attach(&mut self, id: DeviceId, connection_id: u64, boot: u64, outgoing: mpsc::Sender<ToDevice>) {
        let ledger = self.context.ledger();
        let Some(spec) = ledger.lane(self.id).and_then(|lane| lane.spec.device(&id)).cloned() else {
            let reason = DeviceReason::UnknownDevice;
            let _ = outgoing.try_send(ToDevice::Detached { reason });
            return;
        };
        if let Some(old) = self.devices.get(&id) {
            if old.boot > boot {
                info!(device = %id, boot, attached = old.boot, "rejected a device with an older boot counter");
                let reason = DeviceReason::OlderStart;
                let _ = outgoing.try_send(ToDevice::Detached { reason });
                return;
            }
            let old_connection_id = old.connection_id;
            self.detach(&id, old_connection_id, DeviceReason::AttachedAgain);
        }
        let highest_seen = self
            .replay_marks
            .entry((id.clone(), spec.public_key))
            .or_insert(DeviceMark { boot: 0, sequence: 0 });
        *highest_seen = (*highest_seen).max(ledger.device_mark(&id).unwrap_or(*highest_seen));
        let pre_pass = self.pre_pass_buffers.entry(id.clone()).or_default();
        if highest_seen.boot != boot {
            pre_pass.sensor_restarted();
        }
        let welcome = ToDevice::Welcome {
            lane_epoch: self.context.epoch,
        };
        let device = AttachedDevice {
            spec,
            connection_id,
            boot,
            outgoing,
            last_sequence: None,
        };
        info!(device = %id, boot, "device attached");
        self.devices.insert(id.clone(), device);
        self.send(&id, welcome);
        // Repeat the call-up that the other devices have already received.
        if let Some(call_up) = self.call_up.as_ref().filter(|call_up| call_up.sent)
            && let Some(case) = ledger.inspection(call_up.inspection)
        {
            let call = self.call_up_message(call_up, &case.equipment);
            self.send(&id, call);
        }
        // A device that operates the barrier may have missed the order while it was detached.
        let operates_barrier = ledger
            .lane(self.id)
            .is_some_and(|lane| self.barrier_recipients(lane).contains(&id));
        if let Some(order) = self.barrier_order.as_mut().filter(|_| operates_barrier) {
            order.sent = false;
        }
    }

    /// Detaches a device, unless the connection has already been replaced. Aborts the pass if the device was still
    /// measuring.
    pub(super) fn detach(&mut self, id: &DeviceId, connection_id: u64, reason: DeviceReason) {
        if self
            .devices
            .get(id)
            .is_none_or(|device| device.connection_id != connection_id)
        {
            return;
        }
        let Some(device) = self.devices.remove(id) else { return };
        info!(device = %id, %reason, "device detached");
        let _ = device.outgoing.try_send(ToDevice::Detached { reason });
        let was_measuring = self.pass.as_ref().is_some_and(|pass| {
            pass.phase == PassPhase::Measuring && pass.sessions.get(id).is_some_and(|session| !session.ended)
        });
        if was_measuring {
            self.abort_pass(AbortCause::DeviceLost);
        }
    }

    /// Sends a message that must not be lost. Detaches the device if its channel is full or closed.
    fn send(&mut self, id: &DeviceId, message: ToDevice) {
        let Some(device) = self.devices.get(id) else { return };
        debug!(device = %id, payload = ?message, "sending to device");
        if device.outgoing.try_send(message).is_err() {
            let connection_id = device.connection_id;
            self.detach(id, connection_id, DeviceReason::DeviceSlow);
        }
    }

    pub(super) fn send_all(&mut self, ids: &[DeviceId], message: &ToDevice) {
        for id in ids {
            self.send(id, message.clone());
        }
    }

    /// Sends a message, dropping it if the device's channel is full or closed.
    pub(super) fn send_best_effort(&self, id: &DeviceId, message: ToDevice) {
        if let Some(device) = self.devices.get(id) {
            let _ = device.outgoing.try_send(message);
        }
    }

    /// Notifies a device that its message was refused. `sequence` is 0 if there is no trusted sequence number.
    pub(super) fn send_refusal(&self, id: &DeviceId, sequence: u64, reason: DeviceReason, detail: String) {
        info!(device = %id, sequence, %reason, detail, "refused");
        self.send_best_effort(
            id,
            ToDevice::Refused {
                sequence,
                reason,
                detail,
            },
        );
    }

    /// Rejects a reading. If the sensor is in a pass, the rejection is also recorded in its evidence.
    pub(super) fn reject_reading(&mut self, id: &DeviceId, sequence: u64, rejection: ReadingRejection) {
        if let Some(session) = self.active_session(id) {
            session.record_rejection(&rejection);
        }
        self.send_refusal(id, sequence, rejection.reason, rejection.detail);
    }

    /// Returns the attached sensors, that is, all devices but the controllers.
    pub(super) fn sensors(&self) -> impl Iterator<Item = (&DeviceId, &AttachedDevice, Modality)> {
        self.devices.iter().filter_map(|(id, device)| match device.spec.kind {
            DeviceKind::Sensor(modality) => Some((id, device, modality)),
            DeviceKind::Controller => None,
        })
    }

    /// Returns the attached controllers, or all attached devices if the lane's definition has no controller.
    pub(super) fn barrier_recipients(&self, lane: &Lane) -> Vec<DeviceId> {
        let has_controller = lane
            .spec
            .devices
            .iter()
            .any(|device| device.kind == DeviceKind::Controller);
        self.devices
            .iter()
            .filter(|(_, device)| !has_controller || device.spec.kind == DeviceKind::Controller)
            .map(|(id, _)| id.clone())
            .collect()
    }

    pub(super) fn handle_device_input(&mut self, id: &DeviceId, connection_id: u64, input: DeviceInput) {
        if self
            .devices
            .get(id)
            .is_none_or(|device| device.connection_id != connection_id)
        {
            return;
        }
        match input {
            DeviceInput::Reading(reading) => self.handle_reading(id, *reading),
            DeviceInput::InvalidReading(rejection) => self.reject_reading(id, 0, rejection),
            DeviceInput::Arrived(equipment) => self.handle_arrival(id, equipment),
            DeviceInput::PassEnded(inspection, pass) => self.handle_sensor_end(id, inspection, pass),
        }
    }

    /// Returns the device's session if it is still measuring in the current pass.
    pub(super) fn active_session(&mut self, id: &DeviceId) -> Option<&mut SensorSession> {
        let pass = self.pass.as_mut().filter(|pass| pass.phase == PassPhase::Measuring)?;
        pass.sessions.get_mut(id).filter(|session| !session.ended)
    }

    /// Detaches the devices that were changed in or removed from the lane's definition.
    pub(super) fn detach_redefined_devices(&mut self, lane: &Lane) {
        let changed: Vec<(DeviceId, u64)> = self
            .devices
            .iter()
            .filter(|(id, device)| lane.spec.device(id) != Some(&device.spec))
            .map(|(id, device)| (id.clone(), device.connection_id))
            .collect();
        for (id, connection_id) in changed {
            self.detach(&id, connection_id, DeviceReason::LaneRedefined);
        }
    }
}
