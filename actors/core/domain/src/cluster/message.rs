//! Messages exchanged between actors, and between lanes and devices, within or across nodes. Messages are a best-effort
//! fast path: anything that must not be lost is stored in the ledger.
//!
//! A *pass* is one attempt to scan a container on a lane. *Fusion* is the actor that combines the sensors' evidence. A
//! *placement* assigns an actor to a node, and its *epoch* increases each time the actor is placed again.

use crate::base::finding::Finding;
use crate::base::id::{DeviceId, EntryNo, Epoch, InspectionNo, LaneId, PassNo, SampleNo, Timestamp};
use crate::cluster::placement::ActorKey;
use crate::freight::equipment::EquipmentId;
pub use crate::sensing::device_reason::DeviceReason;
use crate::sensing::evidence::{DetectionCapability, Modality, Weights};
use crate::sensing::reading::SignedReading;

/// A message addressed to a specific placement of an actor.
#[derive(Debug, Clone, PartialEq)]
pub struct Envelope {
    /// The recipient.
    pub to: ActorKey,
    /// The recipient's epoch as known to the sender. An actor with a different epoch rejects the message.
    pub to_epoch: Epoch,
    /// The sender.
    pub from: ActorKey,
    /// W3C trace context, empty if none.
    pub traceparent: String,
    /// The payload.
    pub message: Message,
}

/// A message between actors. Losing any of these is safe.
#[derive(Debug, Clone, PartialEq)]
pub enum Message {
    /// Lane to fusion: one sensor's cumulative evidence, up to its latest sample.
    Feature(Feature),
    /// Fusion to lane: there is enough evidence to stop the pass.
    Steer(Steer),
    /// Lane to scheduler: the lane's current load.
    LaneLoad(LaneLoad),
}

/// One source's cumulative evidence after a sample of a running pass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Feature {
    /// The lane to reply to.
    pub lane: LaneId,
    /// The lane's epoch.
    pub lane_epoch: Epoch,
    /// The inspection.
    pub inspection: InspectionNo,
    /// The pass.
    pub pass: PassNo,
    /// The source device.
    pub device: DeviceId,
    /// The device's modality.
    pub modality: Modality,
    /// The latest sample included.
    pub sample: SampleNo,
    /// How well the sensor can see the load.
    pub ability: DetectionCapability,
    /// The cumulative weights of evidence.
    pub weights: Weights,
    /// True for this source's final message of the pass.
    pub last: bool,
    /// The number of sensors in the pass, which lets fusion detect when all have reported.
    pub sources: u32,
}

/// Fusion's instruction to a lane to end a pass early.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Steer {
    /// The inspection.
    pub inspection: InspectionNo,
    /// The pass.
    pub pass: PassNo,
    /// The sample after which the decision was made.
    pub sample: SampleNo,
    /// Whether to stop. Always true in practice, because lanes continue by default.
    pub stop: bool,
}

/// A lane actor's report of its load and attached devices.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LaneLoad {
    /// The reporting lane.
    pub lane: LaneId,
    /// The lane's placement epoch.
    pub epoch: Epoch,
    /// Modalities whose sensors are attached right now.
    pub live: Vec<Modality>,
    /// A controller is attached.
    pub controller: bool,
    /// The time at which the lane expects to be free, on the port's clock. In the past if the lane is idle.
    pub free_at: Timestamp,
    /// Mean time between the call-ups of the busy lane, in seconds on the port's clock.
    pub pass_s: u32,
}

/// A message from a device to its lane actor.
#[derive(Debug, Clone, PartialEq)]
pub enum FromDevice {
    /// A measurement.
    Reading(SignedReading),
    /// A container has arrived at the lane, whether or not it was called up.
    Arrived {
        /// The container number.
        equipment: EquipmentId,
    },
    /// The sensor has sent all its readings for this pass.
    PassEnded {
        /// The inspection.
        inspection: InspectionNo,
        /// The pass.
        pass: PassNo,
    },
}

/// Feedback to a sensor on how its readings in a pass were processed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PassReport {
    /// The inspection.
    pub inspection: InspectionNo,
    /// The pass.
    pub pass: PassNo,
    /// The pass was aborted: its evidence is ignored and the container is scanned again.
    pub broke_off: bool,
    /// The number of accepted readings, including those before the first sample.
    pub taken: u32,
    /// The rejected readings, grouped by reason.
    pub refused: Vec<RefusedReadings>,
    /// How well the sensor could see the load, or `None` if it produced no evidence.
    pub ability: Option<DetectionCapability>,
    /// Findings about the quality of the readings. Findings about the container are not disclosed to devices.
    pub findings: Vec<Finding>,
}

/// Readings of a pass that were refused for the same reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedReadings {
    /// The reason for rejection.
    pub reason: DeviceReason,
    /// The number of readings.
    pub count: u32,
    /// Human-readable details of the first rejection.
    pub detail: String,
}

/// A message from a lane actor to a device.
#[derive(Debug, Clone, PartialEq)]
pub enum ToDevice {
    /// The lane has accepted the device.
    Welcome {
        /// The lane's placement epoch.
        lane_epoch: Epoch,
    },
    /// Calls the next container to the lane.
    CallUp {
        /// The inspection.
        inspection: InspectionNo,
        /// The container.
        equipment: EquipmentId,
        /// The lane's placement epoch.
        lane_epoch: Epoch,
        /// The log entry that assigned the container to the lane.
        entry: EntryNo,
    },
    /// The pass has started, and the device should begin measuring.
    Start {
        /// The inspection.
        inspection: InspectionNo,
        /// The container.
        equipment: EquipmentId,
        /// The pass.
        pass: PassNo,
        /// The lane's placement epoch.
        lane_epoch: Epoch,
    },
    /// Acknowledges the readings so far. The device should continue measuring.
    Continue {
        /// The inspection.
        inspection: InspectionNo,
        /// The last acknowledged sample.
        sample: SampleNo,
    },
    /// The device should stop measuring, because there is enough evidence or the pass was aborted.
    Stop {
        /// The inspection.
        inspection: InspectionNo,
        /// The sample after which the decision was made.
        sample: SampleNo,
    },
    /// Orders the barrier to move, unless [`BarrierGuard`](crate::barrier::BarrierGuard) rejects the order.
    Barrier {
        /// If true, the barrier opens. Otherwise the exit stays closed and the container goes to the holding area.
        open: bool,
        /// The inspection.
        inspection: InspectionNo,
        /// The container.
        equipment: EquipmentId,
        /// The lane's placement epoch.
        lane_epoch: Epoch,
        /// The log entry of the conclusion.
        entry: EntryNo,
    },
    /// A reading or report was refused.
    Refused {
        /// The reading's sequence number, or 0 if the message was not a reading.
        sequence: u64,
        /// The reason for rejection.
        reason: DeviceReason,
        /// Human-readable details.
        detail: String,
    },
    /// The report on a finished pass.
    PassReport(PassReport),
    /// The lane has detached the device, which should attach again.
    Detached {
        /// The reason for detaching.
        reason: DeviceReason,
    },
}
