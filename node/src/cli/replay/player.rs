//! Replays a recorded pass to a lane, reconnecting and repeating the pass until the inspection is concluded.

use std::cell::Cell;
use std::time::Duration;

use portcullis_client::device::{Attachment, Author, Detached, Room, ToLane};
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
use crate::cli::inspection::get;
use crate::client::{Cluster, stream_may_go_on};
use crate::failure::{CallKind, Exit, Failure, plain};
use crate::output::remark;

/// Maximum number of queued readings. A longer queue would only add stale readings when the lane stops the pass.
const WAITING: usize = 16;
const LOOK_EVERY: Duration = Duration::from_millis(200);
const PAUSE: Duration = Duration::from_millis(250);
/// Minimum time between "Reconnecting" messages.
const TELL_EVERY: Duration = Duration::from_secs(5);
const REFUSED_MAX: usize = 100;

/// State shared by the devices of one replay. A lane scans with the sensors that are attached when the container
/// arrives, so the arrival is reported only after all devices have attached.
pub(super) struct Crew {
    /// Number of devices that are not attached.
    absent: watch::Sender<usize>,
    /// The last time that any device made progress.
    progress: Cell<Instant>,
}

impl Crew {
    pub(super) fn of(devices: usize) -> Self {
        Self {
            absent: watch::Sender::new(devices),
            progress: Cell::new(Instant::now()),
        }
    }

    fn progressed(&self) {
        self.progress.set(Instant::now());
    }

    async fn complete(&self) {
        // `self` owns the sender, so the channel cannot close.
        let _ = self.absent.subscribe().wait_for(|absent| *absent == 0).await;
    }
}

/// Counts a device as attached for the lifetime of the guard.
struct Present<'a>(&'a Crew);

impl<'a> Present<'a> {
    fn new(crew: &'a Crew) -> Self {
        crew.absent.send_modify(|absent| *absent -= 1);
        Self(crew)
    }
}

impl Drop for Present<'_> {
    fn drop(&mut self) {
        self.0.absent.send_modify(|absent| *absent += 1);
    }
}

/// Replays the recording of one device to its lane.
pub(super) struct Player<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) device: Author,
    pub(super) lane: LaneId,
    pub(super) equipment: EquipmentId,
    /// Number of the container's open inspection.
    pub(super) inspection: u64,
    /// Snapshot of the inspection before the replay.
    pub(super) before: &'a v1::Inspection,
    pub(super) crew: &'a Crew,
    /// Whether this device reports the container's arrival to the lane.
    pub(super) leads: bool,
    /// Sent before each pass.
    pub(super) prelude: Vec<ReadingContent>,
    pub(super) samples: Vec<ReadingContent>,
    pub(super) clock: PortClock,
    pub(super) fast: bool,
    pub(super) patience: Duration,
    pub(super) barrier: BarrierGuard,
    pub(super) result: ReplayResult,
}

/// The outcome of a replay.
#[derive(Debug, Default)]
pub(super) struct ReplayResult {
    /// Samples sent in the last pass.
    pub(super) sent: usize,
    /// The sample after which the lane stopped the pass.
    pub(super) stopped: Option<u32>,
    /// Number of passes started.
    pub(super) passes: u32,
    /// Refusals received from the lane.
    pub(super) refused: Vec<v1::DeviceRefusal>,
    /// The last barrier order; `true` means open.
    pub(super) barrier: Option<bool>,
}

/// The state of the current pass on the device side.
enum Pass {
    /// The pass has not started, or was aborted.
    Waiting,
    /// Samples are being sent.
    Running {
        inspection: InspectionNo,
        pass: PassNo,
        started: Instant,
        next: usize,
        port_us: u64,
    },
    /// No more samples will be sent, but `PassEnded` is still pending.
    Ending { inspection: InspectionNo, pass: PassNo },
    /// `PassEnded` has been sent.
    Ended,
}

/// Why an attachment ended.
enum Ended {
    /// The inspection is concluded.
    Concluded(Box<v1::GetInspectionResponse>),
    /// The connection was lost for the given reason; the device should reattach.
    Lost(String),
}

impl Player<'_> {
    /// Replays the recording until the inspection is concluded, reconnecting as needed.
    pub(super) async fn play(mut self) -> Result<(ReplayResult, v1::GetInspectionResponse), Failure> {
        let mut told: Option<Instant> = None;
        let mut node = 0;
        loop {
            let why = match self.attach(node).await {
                Err(status) if stream_may_go_on(&status) => status.message().to_owned(),
                Err(status) => return Err(Failure::of_status(&status, CallKind::Read)),
                Ok(attachment) => match self.perform(attachment).await? {
                    Ended::Concluded(case) => return Ok((self.result, *case)),
                    Ended::Lost(why) => why,
                },
            };
            if self.crew.progress.get().elapsed() > self.patience {
                return Err(self.gave_up(&why));
            }
            if told.is_none_or(|told| told.elapsed() > TELL_EVERY) {
                remark(format!("Reconnecting ({}) ...", plain(&why)));
                told = Some(Instant::now());
            }
            node += 1;
            sleep(PAUSE).await;
        }
    }

    fn gave_up(&self, why: &str) -> Failure {
        let passes = self.result.passes;
        Failure::new(
            Exit::Unreachable,
            format!("no progress for {} s: {why}", self.patience.as_secs()),
        )
        .field(format!("{} of {}, after {passes} passes", self.device.id(), self.lane))
        .next(format!(
            "check the container's stage: portcullis inspection show {}",
            self.inspection
        ))
        .next("check the lane: portcullis lane ls; or wait longer with --patience")
    }

    async fn attach(&self, node: usize) -> Result<Attachment, Status> {
        let (channel, address) = self.cluster.connect(node).await?;
        let hello = Hello {
            lane: self.lane,
            device: self.device.id().clone(),
            boot: self.device.boot(),
            home_only: false,
            pass_reports: false,
        };
        let attached = Attachment::open(channel, hello, WAITING, self.cluster.timeout()).await;
        attached.map_err(|status| match status.code() {
            Code::DeadlineExceeded => Status::deadline_exceeded(format!("{address} did not accept the device in time")),
            _ => status,
        })
    }

    /// Runs the message loop of one attachment until it ends.
    async fn perform(&mut self, mut attachment: Attachment) -> Result<Ended, Failure> {
        let to_lane = attachment.to_lane();
        let mut pass = Pass::Waiting;
        let mut look = tokio::time::interval(LOOK_EVERY);
        let crew = self.crew;
        let (mut present, mut arrives) = (None, false);
        loop {
            let due = self.due(&pass);
            tokio::select! {
                message = attachment.next() => match message {
                    Ok(ToDevice::Welcome { .. }) => {
                        crew.progressed();
                        self.send_prelude(&to_lane).await;
                        present.get_or_insert_with(|| Present::new(crew));
                        arrives = self.leads;
                    }
                    Ok(message) => {
                        let again = self.hear(message, &mut pass)?;
                        if again {
                            self.send_prelude(&to_lane).await;
                            arrives = self.leads;
                        }
                    }
                    Err(Detached::ByLane(reason)) => return Ok(Ended::Lost(reason.to_string())),
                    Err(Detached::Lost(status)) if stream_may_go_on(&status) => {
                        return Ok(Ended::Lost(status.message().to_owned()));
                    }
                    Err(Detached::Lost(status)) => return Err(Failure::of_status(&status, CallKind::Read)),
                },
                () = crew.complete(), if arrives => {
                    arrives = false;
                    to_lane.say(FromDevice::Arrived { equipment: self.equipment.clone() }).await;
                }
                room = when_due(&to_lane, due) => {
                    let Some(room) = room else { return Ok(Ended::Lost("the stream broke".to_owned())) };
                    crew.progressed();
                    room.say(self.say(&mut pass));
                }
                _ = look.tick(), if self.result.passes > 0 || !self.leads => {
                    let target = Target::Inspection(self.inspection);
                    // Ignore errors, which are expected during a leader election; the next poll retries.
                    if let Ok(case) = get(self.cluster, target, v1::InspectionView::Full).await
                        && case.inspection.as_ref().is_some_and(|case| super::has_passed(self.before, case))
                    {
                        return Ok(Ended::Concluded(Box::new(case)));
                    }
                }
                () = sleep_until(crew.progress.get() + self.patience) => {
                    // Another device may have made progress meanwhile.
                    if crew.progress.get().elapsed() < self.patience {
                        continue;
                    }
                    let waits_for = match pass {
                        Pass::Waiting => "the lane did not start the pass",
                        Pass::Running { .. } | Pass::Ending { .. } => "the lane did not accept samples",
                        Pass::Ended => "the pass ended without a recommendation",
                    };
                    return Err(self.gave_up(waits_for));
                }
            }
        }
    }

    async fn send_prelude(&mut self, to_lane: &ToLane) {
        for content in self.prelude.iter().cloned() {
            let now = self.clock.at(Instant::now());
            let reading = self
                .device
                .reading(content, now, None, Some(&self.equipment), SampleNo(0));
            to_lane.say(FromDevice::Reading(reading)).await;
        }
    }

    /// Handles a message from the lane. Returns `true` if the pass was aborted and the arrival must be reported again.
    fn hear(&mut self, message: ToDevice, pass: &mut Pass) -> Result<bool, Failure> {
        match message {
            ToDevice::Start {
                inspection,
                equipment,
                pass: number,
                ..
            } if equipment == self.equipment => {
                self.crew.progressed();
                self.result.passes += 1;
                self.result.sent = 0;
                self.result.stopped = None;
                *pass = Pass::Running {
                    inspection,
                    pass: number,
                    started: Instant::now(),
                    next: 0,
                    port_us: 0,
                };
            }
            // A stop at sample 0 aborts the pass, so the container must be scanned again.
            ToDevice::Stop {
                inspection,
                sample: SampleNo(0),
            } if inspection.0 == self.inspection => {
                let began = !matches!(pass, Pass::Waiting);
                *pass = Pass::Waiting;
                return Ok(began);
            }
            ToDevice::Stop { inspection, sample } => {
                if let Pass::Running {
                    inspection: running,
                    pass: number,
                    ..
                } = *pass
                    && running == inspection
                {
                    self.crew.progressed();
                    self.result.stopped = Some(sample.0);
                    *pass = Pass::Ending {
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
            } => match self.barrier.judge(lane_epoch, entry, equipment == self.equipment) {
                Ok(()) => self.result.barrier = Some(open),
                // The order is for the previous container; the lane resends it on every attachment.
                Err(OrderRefusal::NotThere) => {}
                Err(stale) => remark(format!("Refused a barrier order: {stale}.")),
            },
            ToDevice::Refused {
                sequence,
                reason,
                detail,
            } => return self.refused(sequence, reason, detail, pass),
            ToDevice::Continue { .. } | ToDevice::CallUp { .. } => self.crew.progressed(),
            // These messages are for another container, or need no action here.
            ToDevice::Start { .. } | ToDevice::Welcome { .. } | ToDevice::Detached { .. } | ToDevice::PassReport(_) => {
            }
        }
        Ok(false)
    }

    fn refused(&mut self, sequence: u64, reason: DeviceReason, detail: String, pass: &Pass) -> Result<bool, Failure> {
        let signature = reason == DeviceReason::SignatureInvalid;
        // A refusal outside a pass rejects the container and is fatal. A refused sample only weakens the evidence, so
        // the pass continues.
        if signature || (sequence == 0 && matches!(pass, Pass::Waiting)) {
            let (exit, field) = match reason {
                DeviceReason::SignatureInvalid => (Exit::Denied, "signature"),
                DeviceReason::UnknownContainer => (Exit::NotFound, "equipment_id"),
                _ => (Exit::Precondition, "equipment_id"),
            };
            let mut failure = Failure::new(exit, detail).field(field);
            failure.next.push(format!(
                "check the container's stage: portcullis inspection show {}",
                self.inspection
            ));
            failure.reason = Some(reason.to_string());
            return Err(failure);
        }
        if self.result.refused.len() < REFUSED_MAX {
            self.result.refused.push(v1::DeviceRefusal {
                sequence,
                reason: reason.to_string(),
                detail,
                code: encode_device_reason(&reason) as i32,
            });
        }
        Ok(false)
    }

    /// Returns when the next message is due, or `None` if there is nothing to send.
    fn due(&self, pass: &Pass) -> Option<Instant> {
        match pass {
            Pass::Waiting | Pass::Ended => None,
            Pass::Ending { .. } => Some(Instant::now()),
            Pass::Running { .. } if self.fast => Some(Instant::now()),
            // A sample is sent at the end of its measurement interval.
            Pass::Running {
                started, next, port_us, ..
            } => {
                let slice = self.samples.get(*next).map_or(0, duration_us);
                Some(*started + self.clock.real(port_us.saturating_add(slice)))
            }
        }
    }

    /// Advances the pass and returns its next sample, or `PassEnded` after the last sample.
    fn say(&mut self, pass: &mut Pass) -> FromDevice {
        if let Pass::Running {
            inspection,
            pass: number,
            started,
            next,
            port_us,
        } = pass
            && let Some(sample) = self.samples.get(*next)
        {
            *port_us = port_us.saturating_add(duration_us(sample));
            *next += 1;
            self.result.sent = *next;
            let captured_at = if self.fast {
                self.clock.at(Instant::now())
            } else {
                self.clock.at(*started + self.clock.real(*port_us))
            };
            let sample_no = SampleNo(u32::try_from(*next).unwrap_or(u32::MAX));
            let content = sample.clone();
            let (about, equipment) = (Some((*inspection, *number)), Some(&self.equipment));
            let reading = self.device.reading(content, captured_at, about, equipment, sample_no);
            return FromDevice::Reading(reading);
        }
        let (inspection, number) = match pass {
            Pass::Running { inspection, pass, .. } | Pass::Ending { inspection, pass } => (*inspection, *pass),
            // Not reached: `next_send_time` returns `None` in these states.
            Pass::Waiting | Pass::Ended => (InspectionNo(self.inspection), PassNo(0)),
        };
        *pass = Pass::Ended;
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
async fn when_due(to_lane: &ToLane, due: Option<Instant>) -> Option<Room<'_>> {
    match due {
        Some(due) => sleep_until(due).await,
        None => std::future::pending().await,
    }
    to_lane.room().await
}
