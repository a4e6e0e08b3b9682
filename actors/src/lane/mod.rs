//! The lane actor, one per lane. Summons containers to the lane (a call-up), runs their passes (scan attempts), records
//! the evidence and controls the barrier.
//!
//! The actor is level-triggered: after every wake-up or message, [`LaneActor::reconcile`] compares the lane's ledger
//! state with what has been done so far. A lost message therefore causes only a delay, and a new owner of the lane can
//! continue from the ledger alone.
//!
//! A container goes through the submodules in this order: `call_up`, `arrival`, `pass_lifecycle` with `readings`, then
//! `barrier`. Separately, `records` interprets the files from installed scanners (standalone scanners that do not
//! stream readings) and matches them to containers.

mod arrival;
mod barrier;
mod call_up;
mod devices;
mod load;
mod pass_lifecycle;
mod readings;
mod records;
mod repeat_pass;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::command::{AbortCause, ActorBody};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Evidence;
use portcullis_domain::id::{DeviceId, InspectionNo, LaneId, PassNo, Timestamp};
use portcullis_domain::message::{DeviceReason, LaneLoad, Steer, ToDevice};
use portcullis_domain::outcome::Refusal;
use portcullis_ledger::DeviceMark;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tracing::{error, info};

use self::arrival::Arrival;
use self::barrier::BarrierOrder;
use self::call_up::CallUpState;
use self::devices::AttachedDevice;
pub(crate) use self::devices::DeviceInput;
use self::records::{RecordKey, RecordState, RecordTaskResult};
use crate::models::ModelCache;
use crate::pass::ActivePass;
use crate::runner::{ActorBehaviour, ActorContext, ExitReason};
use crate::sensor_session::PrePassBuffer;

/// An arrival is rejected once the ledger has refused this many attempts to claim the container or start its pass.
/// Refusals are retried because a concurrent schedule change can cause them.
const START_ATTEMPTS_MAX: u32 = 3;
/// Delay before retrying a refused command, so that the local replica can catch up.
const COMMAND_RETRY_DELAY: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(crate) enum LaneMessage {
    /// A device has connected.
    Attach {
        device: DeviceId,
        connection_id: u64,
        boot: u64,
        outgoing: mpsc::Sender<ToDevice>,
    },
    /// A device's connection was dropped.
    Detach { device: DeviceId, connection_id: u64 },
    /// A message from an attached device.
    Input {
        device: DeviceId,
        connection_id: u64,
        input: DeviceInput,
    },
    /// A request from the fusion shard to stop the pass early because the evidence is sufficient.
    EarlyStop(Steer),
    /// The readings of a pass are stored, and its external algorithms have returned or failed.
    ReadingsStored {
        inspection: InspectionNo,
        pass: PassNo,
        /// The evidence from the external algorithms.
        external_evidence: Vec<Evidence>,
    },
    /// The readings of a pass could not be stored in time.
    StoreTimedOut { inspection: InspectionNo, pass: PassNo },
    /// The result of interpreting an installed scanner's record against a container's declarations.
    RecordInterpreted(Box<RecordTaskResult>),
}

/// The purpose of a pending lane command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LaneCommandTag {
    /// Claims a container that arrived at this lane without a call-up.
    Claim,
    StartPass,
    RecordEvidence,
    Abort,
    OpenVisit,
    Align,
    RecordPass(RecordKey),
}

pub(crate) struct LaneArgs {
    pub(crate) lane: LaneId,
    /// Shared by all actors on this node.
    pub(crate) models: Arc<ModelCache>,
}

/// Drives the devices of one lane.
///
/// Lives until the ledger reassigns the lane under a new epoch. When it stops or crashes, the ledger requeues the
/// container of an unfinished pass, and the devices must attach to the successor.
pub(crate) struct LaneActor {
    context: ActorContext<Self>,
    id: LaneId,
    models: Arc<ModelCache>,
    devices: BTreeMap<DeviceId, AttachedDevice>,
    /// The highest boot and sequence number seen, here or in the ledger, per device and public key. Used to reject
    /// replayed readings.
    replay_marks: BTreeMap<(DeviceId, [u8; 32]), DeviceMark>,
    /// Each sensor's preparatory readings, such as background measurements, kept for the next pass.
    pre_pass_buffers: BTreeMap<DeviceId, PrePassBuffer>,
    call_up: Option<CallUpState>,
    arrival: Option<Arrival>,
    /// The container last reported at the lane, even if its arrival was rejected.
    last_arrived: Option<EquipmentId>,
    /// The sensors that were attached when the start of the pass was requested. The pass is aborted if one is missing
    /// when it begins.
    expected_sensors: BTreeSet<DeviceId>,
    pass: Option<ActivePass>,
    /// Prevents the same pass from being started twice.
    last_started_pass: Option<(InspectionNo, PassNo)>,
    /// The inspection that was on the lane at the previous reconciliation.
    last_seen_on_lane: Option<InspectionNo>,
    barrier_order: Option<BarrierOrder>,
    /// The earliest time to retry a refused abort.
    next_abort_at: Instant,
    /// The call-ups that have expired since the last answered one or the last extension.
    unanswered_call_ups: u8,
    /// Added to the timeout of call-ups after trucks came too late, so that a port with long drives keeps moving.
    call_up_extension_ms: u64,
    idle_since: Timestamp,
    last_report: Option<(LaneLoad, Instant)>,
    /// The earliest time to open another visit, so that the local replica can catch up with the previous one.
    next_visit_at: Instant,
    records: RecordState,
}

impl ActorBehaviour for LaneActor {
    type Message = LaneMessage;
    type CommandTag = LaneCommandTag;
    type Args = LaneArgs;

    fn start(context: ActorContext<Self>, LaneArgs { lane: id, models }: LaneArgs) -> Self {
        Self {
            context,
            id,
            models,
            devices: BTreeMap::new(),
            replay_marks: BTreeMap::new(),
            pre_pass_buffers: BTreeMap::new(),
            call_up: None,
            arrival: None,
            last_arrived: None,
            expected_sensors: BTreeSet::new(),
            pass: None,
            last_started_pass: None,
            last_seen_on_lane: None,
            barrier_order: None,
            next_abort_at: Instant::now(),
            unanswered_call_ups: 0,
            call_up_extension_ms: 0,
            idle_since: Timestamp::ZERO,
            last_report: None,
            next_visit_at: Instant::now(),
            records: RecordState::new(),
        }
    }

    fn context(&mut self) -> &mut ActorContext<Self> {
        &mut self.context
    }

    fn on_wake(&mut self, _: BTreeSet<InspectionNo>) -> Result<(), ExitReason> {
        self.reconcile();
        Ok(())
    }

    fn on_message(&mut self, message: LaneMessage) -> Result<(), ExitReason> {
        match message {
            LaneMessage::Attach {
                device,
                connection_id,
                boot,
                outgoing,
            } => self.attach(device, connection_id, boot, outgoing),
            LaneMessage::Detach { device, connection_id } => {
                self.detach(&device, connection_id, DeviceReason::DeviceGone)
            }
            LaneMessage::Input {
                device,
                connection_id,
                input,
            } => self.handle_device_input(&device, connection_id, input),
            LaneMessage::EarlyStop(stop_request) => self.handle_early_stop(stop_request),
            LaneMessage::ReadingsStored {
                inspection,
                pass,
                external_evidence,
            } => self.record_evidence(inspection, pass, external_evidence),
            LaneMessage::StoreTimedOut { inspection, pass } => self.handle_store_timeout(inspection, pass),
            LaneMessage::RecordInterpreted(result) => self.record_pass(*result),
        }
        self.reconcile();
        Ok(())
    }

    fn on_refusal(&mut self, tag: LaneCommandTag, refusal: Refusal) -> Result<(), ExitReason> {
        match tag {
            LaneCommandTag::Claim | LaneCommandTag::StartPass => {
                self.expected_sensors.clear();
                if let Some(arrival) = &mut self.arrival {
                    arrival.refused_attempts += 1;
                    arrival.retry_at = Instant::now() + COMMAND_RETRY_DELAY;
                    if arrival.refused_attempts >= START_ATTEMPTS_MAX {
                        self.reject_arrival(refusal.reason.as_str().into(), refusal.detail);
                    }
                }
            }
            LaneCommandTag::RecordEvidence => {
                // Either the pass is already over, which the ledger will show, or this evidence can never be recorded.
                error!(%refusal, "evidence refused");
                self.abort_pass(AbortCause::DeviceLost);
            }
            // The containers seen on the lane, or their declarations, have changed since the command was built. The
            // work is still pending, so a later reconciliation retries it.
            LaneCommandTag::OpenVisit | LaneCommandTag::RecordPass(_) => {
                info!(%refusal, "a record or visit was refused")
            }
            // The local replica is about to show the newer record, and wakes the lane.
            LaneCommandTag::Align => return Ok(()),
            LaneCommandTag::Abort => {
                // The pass or call-up may already be over. Let the local replica catch up before retrying.
                self.next_abort_at = Instant::now() + COMMAND_RETRY_DELAY;
            }
        }
        self.reconcile();
        Ok(())
    }

    fn on_stop(&mut self) {
        for device in self.devices.values() {
            let _ = device.outgoing.try_send(ToDevice::Detached {
                reason: DeviceReason::LaneMoved,
            });
        }
    }
}

// Helpers shared by the submodules.
impl LaneActor {
    /// Takes whatever actions the lane's current ledger state calls for. Safe to call repeatedly.
    fn reconcile(&mut self) {
        let ledger = self.context.ledger();
        let Some(lane) = ledger.lane(self.id) else { return };
        self.detach_redefined_devices(lane);
        self.reconcile_pass(&ledger, lane);
        self.reconcile_conclusion(&ledger, lane);
        self.send_barrier_order(&ledger, lane);
        self.reconcile_call_up(&ledger, lane);
        self.reconcile_arrival(&ledger, lane);
        self.reconcile_records(&ledger);
        self.report_load(lane);
    }

    /// Returns whether a command with one of these tags is pending.
    fn is_pending(&self, tags: &[LaneCommandTag]) -> bool {
        self.context.commands.pending().any(|tag| tags.contains(tag))
    }

    /// Proposes opening a visit for an unannounced container. Safe to call repeatedly.
    fn open_visit(&mut self, equipment: EquipmentId) {
        if Instant::now() >= self.next_visit_at && !self.is_pending(&[LaneCommandTag::OpenVisit]) {
            self.next_visit_at = Instant::now() + COMMAND_RETRY_DELAY;
            self.context
                .submit(ActorBody::OpenVisit { equipment }, LaneCommandTag::OpenVisit);
        }
    }

    fn may_abort(&self) -> bool {
        Instant::now() >= self.next_abort_at && !self.is_pending(&[LaneCommandTag::Abort])
    }

    fn has_quorum(&self) -> bool {
        self.context.services.quorum.has_quorum()
    }

    /// Returns whether both `limit_ms` of port time and the configured minimum of real time have elapsed.
    fn has_timed_out(&self, since: Timestamp, since_instant: Instant, limit_ms: u64) -> bool {
        self.context.now().millis_since(since) >= limit_ms && since_instant.elapsed() >= self.context.config.least_wait
    }
}
