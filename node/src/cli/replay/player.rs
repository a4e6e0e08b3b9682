//! Plays a recorded pass to a lane, over as many attachments and passes as it takes until there is a conclusion.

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

/// Readings that may wait to be sent. More would only be stale when the lane says stop.
const WAITING: usize = 16;
/// How often to look for the conclusion.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Between two tries to attach.
const PAUSE: Duration = Duration::from_millis(250);
/// How often to say that it is tried again.
const TELL_EVERY: Duration = Duration::from_secs(5);
/// The most refusals that are kept for the report.
const REFUSED_MAX: usize = 100;

/// What the devices of one replay share. A lane scans with the sensors that are attached when the container arrives, so it must not
/// arrive before all are.
pub(super) struct Crew {
    /// How many devices are not attached.
    absent: watch::Sender<usize>,
    /// When any of them last made progress.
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
        // The sender is ours, so the channel stays open.
        let _ = self.absent.subscribe().wait_for(|absent| *absent == 0).await;
    }
}

/// Counts a device as attached until it is dropped.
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

/// A device in front of its lane, with what it has to play.
pub(super) struct Player<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) device: Author,
    pub(super) lane: LaneId,
    pub(super) equipment: EquipmentId,
    /// The open inspection of the container.
    pub(super) inspection: u64,
    /// That inspection before the replay.
    pub(super) before: &'a v1::Inspection,
    pub(super) crew: &'a Crew,
    /// This device tells the lane that the container has arrived.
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

/// What became of a replay.
#[derive(Debug, Default)]
pub(super) struct ReplayResult {
    /// Samples sent in the last pass.
    pub(super) sent: usize,
    /// The lane had enough after this sample.
    pub(super) stopped: Option<u32>,
    /// Passes that were started.
    pub(super) passes: u32,
    /// What the lane did not take.
    pub(super) refused: Vec<v1::DeviceRefusal>,
    /// The last order to the barrier: open or not.
    pub(super) barrier: Option<bool>,
}

/// How far the pass is, as the device sees it.
enum Pass {
    /// It has not begun, or it broke off.
    Waiting,
    /// Samples are being sent.
    Running {
        inspection: InspectionNo,
        pass: PassNo,
        started: Instant,
        next: usize,
        port_us: u64,
    },
    /// Everything was said, except that it was.
    Ending { inspection: InspectionNo, pass: PassNo },
    /// The lane knows that everything was said.
    Ended,
}

/// Why an attachment ended.
enum Ended {
    /// The inspection has its conclusion.
    Concluded(Box<v1::GetInspectionResponse>),
    /// Attach again.
    Lost(String),
}

impl Player<'_> {
    /// Plays until there is a conclusion.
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

    /// One attachment, from the welcome to its end.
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
                    // While the cluster changes its leader nobody may answer; the next look is soon.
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

    /// Takes in what the lane says. True: the pass broke off, and the container has to be presented again.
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
            // Sample 0 says that the pass broke off: the container has to be scanned again.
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
                // That of the container before, which comes again with each attachment.
                Err(OrderRefusal::NotThere) => {}
                Err(stale) => remark(format!("Refused a barrier order: {stale}.")),
            },
            ToDevice::Refused {
                sequence,
                reason,
                detail,
            } => return self.refused(sequence, reason, detail, pass),
            ToDevice::Continue { .. } | ToDevice::CallUp { .. } => self.crew.progressed(),
            // Another container's, or of no concern to a device that is attached.
            ToDevice::Start { .. } | ToDevice::Welcome { .. } | ToDevice::Detached { .. } | ToDevice::PassReport(_) => {
            }
        }
        Ok(false)
    }

    fn refused(&mut self, sequence: u64, reason: DeviceReason, detail: String, pass: &Pass) -> Result<bool, Failure> {
        let signature = reason == DeviceReason::SignatureInvalid;
        // Without a pass it is the container that was refused; a refused sample costs certainty, not the pass.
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

    /// When there is something to say; none if there is not.
    fn due(&self, pass: &Pass) -> Option<Instant> {
        match pass {
            Pass::Waiting | Pass::Ended => None,
            Pass::Ending { .. } => Some(Instant::now()),
            Pass::Running { .. } if self.fast => Some(Instant::now()),
            // A sample is complete at the end of its slice.
            Pass::Running {
                started, next, port_us, ..
            } => {
                let slice = self.samples.get(*next).map_or(0, duration_us);
                Some(*started + self.clock.real(port_us.saturating_add(slice)))
            }
        }
    }

    /// The next thing to say in a pass; after the last sample, that it was the last.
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
            // Nothing is due then, so that nobody asks.
            Pass::Waiting | Pass::Ended => (InspectionNo(self.inspection), PassNo(0)),
        };
        *pass = Pass::Ended;
        FromDevice::PassEnded {
            inspection,
            pass: number,
        }
    }
}

/// How long a sample took. An image file does not say, so its strips are sent at once.
pub(super) fn duration_us(sample: &ReadingContent) -> u64 {
    match sample {
        ReadingContent::Radiation(sample) => sample.real_time_us,
        _ => 0,
    }
}

/// Room for one message, once it is due; never if nothing is. None if the stream is gone.
async fn when_due(to_lane: &ToLane, due: Option<Instant>) -> Option<Room<'_>> {
    match due {
        Some(due) => sleep_until(due).await,
        None => std::future::pending().await,
    }
    to_lane.room().await
}
