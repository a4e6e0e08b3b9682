//! A simulated sensor that either measures a pass correctly or injects a fault, as a broken or malicious device would.

use std::sync::Arc;

use portcullis_client::device::{ToLane, sign};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{InspectionNo, PassNo, SampleNo, Timestamp};
use portcullis_domain::message::FromDevice;
use portcullis_domain::reading::{Reading, ReadingContent, ReadingHeader, SignedReading};
use portcullis_simulator::ReadingSource;
use rand::RngExt as _;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::Instant;

use super::client::Client;
use super::device::Device;
use crate::history::{Misdeed, Moment, Wrong};

/// Number of earlier readings retained for replay faults.
const KEPT: usize = 16;
const FLOOD: u32 = 300;
/// Injected clock skew, in port time. Exceeds the skew allowed for a reading, but not the maximum age of evidence.
const OFF_MS: u64 = 6 * 3600 * 1000;

/// Identifies the pass and modality to measure.
#[derive(Debug, Clone)]
pub(super) struct About {
    pub(super) modality: Modality,
    pub(super) inspection: InspectionNo,
    pub(super) equipment: EquipmentId,
    pub(super) pass: PassNo,
}

/// Runs the scans of an attached sensor. Dropping it aborts the current scan.
#[derive(Default)]
pub(super) struct Measuring {
    now: Option<(InspectionNo, PassNo, AbortHandle)>,
    tasks: JoinSet<()>,
}

impl Measuring {
    /// Starts measuring a pass, aborting the previous one.
    pub(super) fn start(&mut self, device: &Arc<Device>, client: &mut Client, about: About, to_lane: ToLane) {
        if let Some((_, _, former)) = self.now.take() {
            former.abort();
        }
        while self.tasks.try_join_next().is_some() {}
        let draw = client.rng.random_range(0..1000);
        let calm = device.shared.is_calm();
        let misdeed = device.shared.options.misbehaviour.misdeed(draw).filter(|_| !calm);
        device.shared.counts().happened(&match misdeed {
            Some(misdeed) => format!("pass {}", misdeed.as_str()),
            None => "pass honest".to_owned(),
        });
        let (inspection, pass) = (about.inspection, about.pass);
        let has_past = !device.memory().past.is_empty();
        let can_spoil_all = |misdeed: Misdeed| misdeed.can_spoil_all() && (misdeed != Misdeed::Replay || has_past);
        let work = Work {
            device: device.clone(),
            about,
            misdeed,
            all: misdeed.is_some_and(can_spoil_all) && draw % 2 == 0,
            at: client.rng.random_range(1..6),
            to_lane,
        };
        let task = self.tasks.spawn(work.run());
        self.now = Some((inspection, pass, task));
    }

    /// Stops measuring, because the lane has enough evidence or aborted the pass.
    pub(super) fn stop(&mut self, inspection: InspectionNo, to_lane: &ToLane) {
        if let Some((inspection, pass, task)) = self.now.take_if(|now| now.0 == inspection) {
            task.abort();
            let to_lane = to_lane.clone();
            self.tasks.spawn(async move {
                to_lane.say(FromDevice::PassEnded { inspection, pass }).await;
            });
        }
    }
}

/// Sends one sensor's readings for one pass.
struct Work {
    device: Arc<Device>,
    about: About,
    misdeed: Option<Misdeed>,
    /// Whether the fault affects every reading, rather than only the one at `fault_position`.
    all: bool,
    at: u32,
    to_lane: ToLane,
}

impl Work {
    async fn run(self) {
        let shared = self.device.shared.clone();
        if self.misdeed == Some(Misdeed::Silence) {
            self.put_down(0);
            return;
        }
        if self.misdeed == Some(Misdeed::Late) {
            self.put_down(0);
            self.end().await;
        }
        let begun = Instant::now();
        let time = shared.time().await;
        if let Some(visit) = shared.plan.visit(&self.about.equipment) {
            for (number, (sample, content)) in (1..).zip(shared.source.readings(self.about.modality, visit)) {
                let due = begun + time.real_wait(ReadingSource::captured_after_ms(sample));
                tokio::time::sleep_until(due).await;
                // The weighbridge and camera send a single reading, so any fault applies to that reading.
                let single = matches!(self.about.modality, Modality::Weighbridge | Modality::Ocr);
                let here = self.all || single || number == self.at;
                if !self.read(sample, content, here, number == 1).await {
                    return;
                }
            }
        }
        self.end().await;
    }

    /// Sends one reading. Returns false if the connection to the lane is closed.
    async fn read(&self, sample: SampleNo, content: ReadingContent, here: bool, first: bool) -> bool {
        let misdeed = self.misdeed.filter(|_| here);
        let device = &self.device;
        let now = device.shared.time().await.now();
        let (boot, sequence) = {
            let mut memory = device.memory();
            if misdeed == Some(Misdeed::Gap) {
                memory.sequence += 3;
            }
            memory.sequence += 1;
            (memory.boot, memory.sequence)
        };
        let background = content.precedes_pass();
        let captured_at = match misdeed {
            Some(Misdeed::WrongClock) if self.at.is_multiple_of(2) => now.plus_millis(OFF_MS),
            Some(Misdeed::WrongClock) => Timestamp(now.0.saturating_sub(OFF_MS)),
            _ => now,
        };
        let reading = Reading {
            header: ReadingHeader {
                device: device.id.clone(),
                boot: match misdeed {
                    Some(Misdeed::OldBoot) => boot.saturating_sub(1),
                    _ => boot,
                },
                sequence,
                captured_at,
                inspection: (!background).then_some(self.about.inspection),
                pass: (!background).then_some(self.about.pass),
                equipment: (!background).then(|| self.about.equipment.clone()),
                sample: if background { SampleNo(0) } else { sample },
            },
            content,
        };
        let mut signed = sign(&device.key, &reading);
        if self.all {
            return self.spoil(signed, background, sample).await;
        }
        let mut times = 1;
        match misdeed {
            Some(Misdeed::Forge) => {
                forge(&mut signed);
                self.put_down(sequence);
            }
            // Skipped sequence numbers before the first reading of a pass do not count as a gap.
            Some(Misdeed::Gap) if !first => self.put_down(sequence - 1),
            Some(Misdeed::Replay) => {
                self.put_down(sequence);
                let old = device.memory().past.front().cloned();
                if let Some(old) = old
                    && !self.to_lane.say(FromDevice::Reading(old)).await
                {
                    return false;
                }
            }
            Some(Misdeed::Duplicate) => {
                self.put_down(sequence);
                times = 2;
            }
            Some(Misdeed::Flood) => {
                self.put_down(sequence);
                times = FLOOD;
            }
            Some(Misdeed::WrongClock | Misdeed::OldBoot) => self.put_down(sequence),
            _ => {}
        }
        if !background {
            self.keep(&signed);
        }
        for _ in 0..times {
            if !self.to_lane.say(FromDevice::Reading(signed.clone())).await {
                return false;
            }
        }
        true
    }

    /// Sends a reading of a pass in which every reading is faulty. The caller has already applied header faults.
    async fn spoil(&self, mut signed: SignedReading, background: bool, sample: SampleNo) -> bool {
        match self.misdeed {
            Some(Misdeed::Forge) => forge(&mut signed),
            Some(Misdeed::Replay) => {
                let past = &self.device.memory().past;
                if let Some(old) = past.get(sample.0 as usize % past.len().max(1)) {
                    signed = old.clone();
                }
            }
            _ => {}
        }
        let said = self.to_lane.say(FromDevice::Reading(signed)).await;
        // Record the fault only once a faulty sample is queued ahead of the end of the pass. A pass that ends earlier
        // is unaffected.
        if said && !background && sample == SampleNo(1) {
            self.put_down(0);
        }
        said
    }

    fn keep(&self, signed: &SignedReading) {
        let past = &mut self.device.memory().past;
        past.push_back(signed.clone());
        if past.len() > KEPT {
            past.pop_front();
        }
    }

    fn put_down(&self, sequence: u64) {
        let Some(misdeed) = self.misdeed else { return };
        let boot = self.device.memory().boot;
        self.device.shared.recorder.wrong(Wrong {
            at: Moment::default(),
            device: self.device.id.clone(),
            inspection: self.about.inspection,
            pass: self.about.pass,
            misdeed,
            boot,
            sequence,
            all: self.all,
        });
    }

    async fn end(&self) {
        let ended = FromDevice::PassEnded {
            inspection: self.about.inspection,
            pass: self.about.pass,
        };
        self.to_lane.say(ended).await;
    }
}

fn forge(signed: &mut SignedReading) {
    if let Some(first) = signed.signature.first_mut() {
        *first ^= 0x40;
    }
}
