//! Replays a recorded pass to a lane, reconnecting and repeating the pass until the inspection is concluded.

use std::cell::Cell;
use std::time::Duration;

use portcullis_client::device::{Attachment, Detached, LaneSender, ReadingSigner, SendPermit};
use portcullis_domain::barrier::{BarrierGuard, OrderRefusal};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{InspectionNo, LaneId, PassNo, SampleNo};
use portcullis_domain::message::{DeviceReason, FromDevice, ToDevice};
use portcullis_domain::reading::ReadingContent;
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use portcullis_wire::device::Hello;
use portcullis_wire::vocabulary::encode_device_reason;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};
use tonic::{Code, Status};

use super::port_clock::PortClock;
use crate::client::{Cluster, is_stream_retryable};
use crate::failure::{CallKind, Exit, Failure, sanitize_text};
use crate::output::print_stderr;

/// Maximum number of queued readings. A longer queue would only add stale readings when the lane stops the pass.
const SEND_QUEUE_CAPACITY: usize = 16;
const CONCLUSION_POLL_INTERVAL: Duration = Duration::from_millis(200);
const RECONNECT_DELAY: Duration = Duration::from_millis(250);
/// Minimum time between "Reconnecting" messages.
const RECONNECT_NOTICE_INTERVAL: Duration = Duration::from_secs(5);
const MAX_REPORTED_REFUSALS: usize = 100;

/// State shared by the devices of one replay. A lane scans with the sensors that are attached when the container
/// arrives, so the arrival is reported only after all devices have attached.
pub(super) struct DeviceGroup {
    /// Number of devices that are not attached.
    unattached_count: watch::Sender<usize>,
    /// The last time that any device made progress.
    last_progress: Cell<Instant>,
}

impl DeviceGroup {
    pub(super) fn new(devices: usize) -> Self {
        Self {
            unattached_count: watch::Sender::new(devices),
            last_progress: Cell::new(Instant::now()),
        }
    }

    fn record_progress(&self) {
        self.last_progress.set(Instant::now());
    }

    async fn wait_all_attached(&self) {
        // `self` owns the sender, so the channel cannot close.
        let _ = self.unattached_count.subscribe().wait_for(|count| *count == 0).await;
    }
}

/// Counts a device as attached for the lifetime of the guard.
struct AttachedGuard<'a>(&'a DeviceGroup);

impl<'a> AttachedGuard<'a> {
    fn new(group: &'a DeviceGroup) -> Self {
        group.unattached_count.send_modify(|count| *count -= 1);
        Self(group)
    }
}

impl Drop for AttachedGuard<'_> {
    fn drop(&mut self) {
        self.0.unattached_count.send_modify(|count| *count += 1);
    }
}

/// Replays the recording of one device to its lane.
pub(super) struct Player<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) signer: ReadingSigner,
    pub(super) lane: LaneId,
    pub(super) equipment: EquipmentId,
    /// Number of the container's open inspection.
    pub(super) inspection: u64,
    /// Snapshot of the inspection before the replay.
    pub(super) inspection_before: &'a v1::Inspection,
    pub(super) group: &'a DeviceGroup,
    /// Whether this device reports the container's arrival to the lane.
    pub(super) reports_arrival: bool,
    /// Sent before each pass.
    pub(super) prelude: Vec<ReadingContent>,
    pub(super) samples: Vec<ReadingContent>,
    pub(super) clock: PortClock,
    pub(super) fast: bool,
    pub(super) idle_timeout: Duration,
    pub(super) barrier: BarrierGuard,
    pub(super) result: ReplayResult,
}

/// The outcome of a replay.
#[derive(Debug, Default)]
pub(super) struct ReplayResult {
    /// Samples sent in the last pass.
    pub(super) samples_sent: usize,
    /// The sample after which the lane stopped the pass.
    pub(super) stopped_after_sample: Option<u32>,
    /// Number of passes started.
    pub(super) passes: u32,
    /// Refusals received from the lane.
    pub(super) refusals: Vec<v1::DeviceRefusal>,
    /// The last barrier order; `true` means open.
    pub(super) barrier_open: Option<bool>,
}

/// The state of the current pass on the device side.
enum PassState {
    /// The pass has not started, or was aborted.
    Waiting,
    /// Samples are being sent.
    Running {
        inspection: InspectionNo,
        pass: PassNo,
        started: Instant,
        next_sample: usize,
        elapsed_port_us: u64,
    },
    /// No more samples will be sent, but `PassEnded` is still pending.
    Ending { inspection: InspectionNo, pass: PassNo },
    /// `PassEnded` has been sent.
    Ended,
}

/// The reason why an attachment (the device's connection to its lane) ended.
enum AttachmentEnd {
    /// The inspection is concluded.
    Concluded(Box<v1::GetInspectionResponse>),
    /// The connection was lost for the given reason; the device should reattach.
    Lost(String),
}

impl Player<'_> {
    /// Replays the recording until the inspection is concluded, reconnecting as needed.
    pub(super) async fn play(mut self) -> Result<(ReplayResult, v1::GetInspectionResponse), Failure> {
        let mut last_notice: Option<Instant> = None;
        let mut node_index = 0;
        loop {
            let reason = match self.attach(node_index).await {
                Err(status) if is_stream_retryable(&status) => status.message().to_owned(),
                Err(status) => return Err(Failure::from_status(&status, CallKind::Read)),
                Ok(attachment) => match self.run_attachment(attachment).await? {
                    AttachmentEnd::Concluded(case) => return Ok((self.result, *case)),
                    AttachmentEnd::Lost(reason) => reason,
                },
            };
            if self.group.last_progress.get().elapsed() > self.idle_timeout {
                return Err(self.timeout_failure(&reason));
            }
            if last_notice.is_none_or(|last_notice| last_notice.elapsed() > RECONNECT_NOTICE_INTERVAL) {
                print_stderr(format!("Reconnecting ({}) ...", sanitize_text(&reason)));
                last_notice = Some(Instant::now());
            }
            node_index += 1;
            sleep(RECONNECT_DELAY).await;
        }
    }

    fn timeout_failure(&self, reason: &str) -> Failure {
        let passes = self.result.passes;
        Failure::new(
            Exit::Unreachable,
            format!("no progress for {} s: {reason}", self.idle_timeout.as_secs()),
        )
        .with_field(format!("{} of {}, after {passes} passes", self.signer.id(), self.lane))
        .with_hint(format!(
            "check the container's stage: portcullis inspection show {}",
            self.inspection
        ))
        .with_hint("check the lane: portcullis lane ls; or wait longer with --patience")
    }

    async fn attach(&self, node_index: usize) -> Result<Attachment, Status> {
        let (channel, address) = self.cluster.connect(node_index).await?;
        let hello = Hello {
            lane: self.lane,
            device: self.signer.id().clone(),
            boot: self.signer.boot(),
            // If another node runs the lane, let this node relay the connection.
            home_only: false,
            pass_reports: false,
        };
        let attached = Attachment::open(channel, hello, SEND_QUEUE_CAPACITY, self.cluster.timeout()).await;
        attached.map_err(|status| match status.code() {
            Code::DeadlineExceeded => Status::deadline_exceeded(format!("{address} did not accept the device in time")),
            _ => status,
        })
    }

    /// Runs the message loop of one attachment until it ends.
    async fn run_attachment(&mut self, mut attachment: Attachment) -> Result<AttachmentEnd, Failure> {
        let to_lane = attachment.sender();
        let mut pass = PassState::Waiting;
        let mut poll_timer = tokio::time::interval(CONCLUSION_POLL_INTERVAL);
        let group = self.group;
        let (mut attached, mut arrival_pending) = (None, false);
        loop {
            let due = self.next_send_time(&pass);
            tokio::select! {
                message = attachment.next() => match message {
                    Ok(ToDevice::Welcome { .. }) => {
                        group.record_progress();
                        self.send_prelude(&to_lane).await;
                        attached.get_or_insert_with(|| AttachedGuard::new(group));
                        arrival_pending = self.reports_arrival;
                    }
                    Ok(message) => {
                        let aborted = self.handle_message(message, &mut pass)?;
                        if aborted {
                            self.send_prelude(&to_lane).await;
                            arrival_pending = self.reports_arrival;
                        }
                    }
                    Err(Detached::ByLane(reason)) => return Ok(AttachmentEnd::Lost(reason.to_string())),
                    Err(Detached::Lost(status)) if is_stream_retryable(&status) => {
                        return Ok(AttachmentEnd::Lost(status.message().to_owned()));
                    }
                    Err(Detached::Lost(status)) => return Err(Failure::from_status(&status, CallKind::Read)),
                },
                () = group.wait_all_attached(), if arrival_pending => {
                    arrival_pending = false;
                    to_lane.send(FromDevice::Arrived { equipment: self.equipment.clone() }).await;
                }
                permit = reserve_when_due(&to_lane, due) => {
                    let Some(permit) = permit else { return Ok(AttachmentEnd::Lost("the stream broke".to_owned())) };
                    group.record_progress();
                    permit.send(self.next_message(&mut pass));
                }
                _ = poll_timer.tick(), if self.result.passes > 0 || !self.reports_arrival => {
                    // A local read, because waiting for a quorum would hold up the samples.
                    let request = v1::GetInspectionRequest {
                        target: Some(Target::Inspection(self.inspection)),
                        consistency: v1::Consistency::Local.into(),
                        view: v1::InspectionView::Full.into(),
                    };
                    // Ignore errors, which are expected during a leader election; the next poll retries.
                    if let Ok(case) = self.cluster.call(&request).await
                        && case.inspection.as_ref().is_some_and(|case| super::has_new_pass(self.inspection_before, case))
                    {
                        return Ok(AttachmentEnd::Concluded(Box::new(case)));
                    }
                }
                () = sleep_until(group.last_progress.get() + self.idle_timeout) => {
                    // Another device may have made progress meanwhile.
                    if group.last_progress.get().elapsed() < self.idle_timeout {
                        continue;
                    }
                    let stall_reason = match pass {
                        PassState::Waiting => "the lane did not start the pass",
                        PassState::Running { .. } | PassState::Ending { .. } => "the lane did not accept samples",
                        PassState::Ended => "the pass ended without a recommendation",
                    };
                    return Err(self.timeout_failure(stall_reason));
                }
            }
        }
    }

    async fn send_prelude(&mut self, to_lane: &LaneSender) {
        for content in self.prelude.iter().cloned() {
            let now = self.clock.time_at(Instant::now());
            let reading = self
                .signer
                .sign_next_reading(content, now, None, Some(&self.equipment), SampleNo(0));
            to_lane.send(FromDevice::Reading(reading)).await;
        }
    }

    /// Handles a message from the lane. Returns `true` if the pass was aborted and the arrival must be reported again.
    fn handle_message(&mut self, message: ToDevice, pass: &mut PassState) -> Result<bool, Failure> {
        match message {
            ToDevice::Start {
                inspection,
                equipment,
                pass: number,
                ..
            } if equipment == self.equipment => {
                self.group.record_progress();
                self.result.passes += 1;
                self.result.samples_sent = 0;
                self.result.stopped_after_sample = None;
                *pass = PassState::Running {
                    inspection,
                    pass: number,
                    started: Instant::now(),
                    next_sample: 0,
                    elapsed_port_us: 0,
                };
            }
            // A stop at sample 0 aborts the pass, so the container must be scanned again.
            ToDevice::Stop {
                inspection,
                sample: SampleNo(0),
            } if inspection.0 == self.inspection => {
                let was_started = !matches!(pass, PassState::Waiting);
                *pass = PassState::Waiting;
                return Ok(was_started);
            }
            ToDevice::Stop { inspection, sample } => {
                if let PassState::Running {
                    inspection: running,
                    pass: number,
                    ..
                } = *pass
                    && running == inspection
                {
                    self.group.record_progress();
                    self.result.stopped_after_sample = Some(sample.0);
                    *pass = PassState::Ending {
                        inspection,
                        pass: number,
                    };
                }
            }
            ToDevice::Barrier {
                open,
                equipment,
                lane_epoch,
                entry,
                ..
            } => match self
                .barrier
                .validate_order(lane_epoch, entry, equipment == self.equipment)
            {
                Ok(()) => self.result.barrier_open = Some(open),
                // The order is for the previous container; the lane resends it on every attachment.
                Err(OrderRefusal::NotThere) => {}
                Err(stale) => print_stderr(format!("Refused a barrier order: {stale}.")),
            },
            ToDevice::Refused {
                sequence,
                reason,
                detail,
            } => return self.handle_refusal(sequence, reason, detail, pass),
            ToDevice::Continue { .. } | ToDevice::CallUp { .. } => self.group.record_progress(),
            // These messages are for another container, or need no action here.
            ToDevice::Start { .. } | ToDevice::Welcome { .. } | ToDevice::Detached { .. } | ToDevice::PassReport(_) => {
            }
        }
        Ok(false)
    }

    fn handle_refusal(
        &mut self,
        sequence: u64,
        reason: DeviceReason,
        detail: String,
        pass: &PassState,
    ) -> Result<bool, Failure> {
        let bad_signature = reason == DeviceReason::SignatureInvalid;
        // Sequence number 0 means that the refused message was not a reading. Outside a pass, such a refusal rejects
        // the container and is fatal. A refused sample only weakens the evidence, so the pass continues.
        if bad_signature || (sequence == 0 && matches!(pass, PassState::Waiting)) {
            let (exit, field) = match reason {
                DeviceReason::SignatureInvalid => (Exit::Denied, "signature"),
                DeviceReason::UnknownContainer => (Exit::NotFound, "equipment_id"),
                _ => (Exit::Precondition, "equipment_id"),
            };
            let mut failure = Failure::new(exit, detail).with_field(field);
            failure.next.push(format!(
                "check the container's stage: portcullis inspection show {}",
                self.inspection
            ));
            failure.reason = Some(reason.to_string());
            return Err(failure);
        }
        if self.result.refusals.len() < MAX_REPORTED_REFUSALS {
            self.result.refusals.push(v1::DeviceRefusal {
                sequence,
                reason: reason.to_string(),
                detail,
                code: encode_device_reason(&reason) as i32,
            });
        }
        Ok(false)
    }

    /// Returns when the next message is due, or `None` if there is nothing to send.
    fn next_send_time(&self, pass: &PassState) -> Option<Instant> {
        match pass {
            PassState::Waiting | PassState::Ended => None,
            PassState::Ending { .. } => Some(Instant::now()),
            PassState::Running { .. } if self.fast => Some(Instant::now()),
            // A sample is sent at the end of its measurement interval.
            PassState::Running {
                started,
                next_sample,
                elapsed_port_us,
                ..
            } => {
                let sample_us = self.samples.get(*next_sample).map_or(0, duration_us);
                Some(*started + self.clock.real_duration(elapsed_port_us.saturating_add(sample_us)))
            }
        }
    }

    /// Advances the pass and returns its next sample, or `PassEnded` after the last sample.
    fn next_message(&mut self, pass: &mut PassState) -> FromDevice {
        if let PassState::Running {
            inspection,
            pass: number,
            started,
            next_sample,
            elapsed_port_us,
        } = pass
            && let Some(sample) = self.samples.get(*next_sample)
        {
            *elapsed_port_us = elapsed_port_us.saturating_add(duration_us(sample));
            *next_sample += 1;
            self.result.samples_sent = *next_sample;
            let captured_at = if self.fast {
                self.clock.time_at(Instant::now())
            } else {
                self.clock
                    .time_at(*started + self.clock.real_duration(*elapsed_port_us))
            };
            let sample_no = SampleNo(u32::try_from(*next_sample).unwrap_or(u32::MAX));
            let content = sample.clone();
            let (pass_id, equipment) = (Some((*inspection, *number)), Some(&self.equipment));
            let reading = self
                .signer
                .sign_next_reading(content, captured_at, pass_id, equipment, sample_no);
            return FromDevice::Reading(reading);
        }
        let (inspection, number) = match pass {
            PassState::Running { inspection, pass, .. } | PassState::Ending { inspection, pass } => {
                (*inspection, *pass)
            }
            // Not reached: `next_send_time` returns `None` in these states.
            PassState::Waiting | PassState::Ended => (InspectionNo(self.inspection), PassNo(0)),
        };
        *pass = PassState::Ended;
        FromDevice::PassEnded {
            inspection,
            pass: number,
        }
    }
}

/// Returns a sample's duration in microseconds. Image files have no timing, so their strips are sent without delay.
pub(super) fn duration_us(sample: &ReadingContent) -> u64 {
    match sample {
        ReadingContent::Radiation(sample) => sample.real_time_us,
        _ => 0,
    }
}

/// Waits until `due` (forever if `None`), then reserves a slot in the send queue. Returns `None` if the stream is
/// closed.
async fn reserve_when_due(to_lane: &LaneSender, due: Option<Instant>) -> Option<SendPermit<'_>> {
    match due {
        Some(due) => sleep_until(due).await,
        None => std::future::pending().await,
    }
    to_lane.reserve().await
}
