//! A simulated sensor that either measures a pass correctly or injects a fault, as a broken or malicious device would.
//! A pass is one trip of a container through the lane.

use std::sync::Arc;

use portcullis_client::device::{LaneSender, sign};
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
use crate::history::{Moment, SensorFault, SensorFaultEvent};

/// Number of earlier readings retained for replay faults.
const MAX_PAST_READINGS: usize = 16;
const FLOOD_REPEATS: u32 = 300;
/// Injected clock skew, in port time. Exceeds the skew allowed for a reading, but not the maximum age of evidence.
const CLOCK_SKEW_MS: u64 = 6 * 3600 * 1000;
/// The time that a slow trace detector needs for each swab, in sample periods.
const SLOW_SWAB_SAMPLES: u32 = 10;

/// Identifies the pass and modality to measure.
#[derive(Debug, Clone)]
pub(super) struct ScanTarget {
    pub(super) modality: Modality,
    pub(super) inspection: InspectionNo,
    pub(super) equipment: EquipmentId,
    pub(super) pass: PassNo,
}

/// Runs the scans of an attached sensor. Dropping it aborts the current scan.
#[derive(Default)]
pub(super) struct Sensor {
    current: Option<(InspectionNo, PassNo, AbortHandle)>,
    tasks: JoinSet<()>,
}

impl Sensor {
    /// Starts measuring a pass, aborting the previous one.
    pub(super) fn start(&mut self, device: &Arc<Device>, client: &mut Client, target: ScanTarget, to_lane: LaneSender) {
        if let Some((_, _, previous)) = self.current.take() {
            previous.abort();
        }
        while self.tasks.try_join_next().is_some() {}
        let draw = client.rng.random_range(0..1000);
        let winding_down = device.shared.is_winding_down();
        let fault = device
            .shared
            .options
            .misbehaviour
            .sensor_fault(draw)
            .filter(|_| !winding_down);
        device.shared.counts().record_event(&match fault {
            Some(fault) => format!("pass {}", fault.as_str()),
            None => "pass honest".to_owned(),
        });
        let (inspection, pass) = (target.inspection, target.pass);
        let can_replay = !device.state().past_readings.is_empty();
        let can_affect_whole_pass =
            |fault: SensorFault| fault.can_invalidate_pass() && (fault != SensorFault::Replay || can_replay);
        let scan = ScanTask {
            device: device.clone(),
            target,
            fault,
            affects_whole_pass: fault.is_some_and(can_affect_whole_pass) && draw % 2 == 0,
            fault_position: client.rng.random_range(1..6),
            to_lane,
        };
        let task = self.tasks.spawn(scan.run());
        self.current = Some((inspection, pass, task));
    }

    /// Stops measuring, because the lane has enough evidence or aborted the pass.
    pub(super) fn stop(&mut self, inspection: InspectionNo, to_lane: &LaneSender) {
        if let Some((inspection, pass, task)) = self.current.take_if(|current| current.0 == inspection) {
            task.abort();
            let to_lane = to_lane.clone();
            self.tasks.spawn(async move {
                to_lane.send(FromDevice::PassEnded { inspection, pass }).await;
            });
        }
    }
}

/// Sends one sensor's readings for one pass.
struct ScanTask {
    device: Arc<Device>,
    target: ScanTarget,
    fault: Option<SensorFault>,
    /// Whether the fault affects every reading, rather than only the one at `fault_position`.
    affects_whole_pass: bool,
    fault_position: u32,
    to_lane: LaneSender,
}

impl ScanTask {
    async fn run(self) {
        let shared = self.device.shared.clone();
        if self.fault == Some(SensorFault::Silence) {
            self.record_fault(0);
            return;
        }
        if self.fault == Some(SensorFault::Late) {
            self.record_fault(0);
            self.send_pass_ended().await;
        }
        let started = Instant::now();
        let time = shared.port_clock().await;
        if let Some(visit) = shared.plan.visit(&self.target.equipment) {
            let is_slow = shared.options.early_stops && self.target.modality == Modality::Trace;
            let portal_samples = shared.reading_source.sensors().pass_samples(visit);
            for (number, (sample, content)) in (1..).zip(shared.reading_source.readings(self.target.modality, visit)) {
                let sample = match is_slow && !content.precedes_pass() {
                    true => SampleNo(portal_samples + sample.0 * SLOW_SWAB_SAMPLES),
                    false => sample,
                };
                let due = started + time.real_duration(ReadingSource::captured_after_ms(sample));
                tokio::time::sleep_until(due).await;
                // The weighbridge and camera send a single reading, so any fault applies to that reading.
                let sends_single_reading = matches!(self.target.modality, Modality::Weighbridge | Modality::Ocr);
                let inject_fault = self.affects_whole_pass || sends_single_reading || number == self.fault_position;
                if !self.send_reading(sample, content, inject_fault, number == 1).await {
                    return;
                }
            }
        }
        self.send_pass_ended().await;
    }

    /// Sends one reading. Returns false if the connection to the lane is closed.
    async fn send_reading(
        &self,
        sample: SampleNo,
        content: ReadingContent,
        inject_fault: bool,
        is_first: bool,
    ) -> bool {
        let fault = self.fault.filter(|_| inject_fault);
        let device = &self.device;
        let now = device.shared.port_clock().await.now();
        let (boot, sequence) = {
            let mut state = device.state();
            if fault == Some(SensorFault::Gap) {
                state.sequence += 3;
            }
            state.sequence += 1;
            (state.boot, state.sequence)
        };
        let is_background = content.precedes_pass();
        let captured_at = match fault {
            Some(SensorFault::WrongClock) if self.fault_position.is_multiple_of(2) => now.plus_millis(CLOCK_SKEW_MS),
            Some(SensorFault::WrongClock) => Timestamp(now.0.saturating_sub(CLOCK_SKEW_MS)),
            _ => now,
        };
        let reading = Reading {
            header: ReadingHeader {
                device: device.id.clone(),
                boot: match fault {
                    Some(SensorFault::OldBoot) => boot.saturating_sub(1),
                    _ => boot,
                },
                sequence,
                captured_at,
                inspection: (!is_background).then_some(self.target.inspection),
                pass: (!is_background).then_some(self.target.pass),
                equipment: (!is_background).then(|| self.target.equipment.clone()),
                sample: if is_background { SampleNo(0) } else { sample },
            },
            content,
        };
        let mut signed = sign(&device.key, &reading);
        if self.affects_whole_pass {
            return self.send_corrupted(signed, is_background, sample).await;
        }
        let mut send_count = 1;
        match fault {
            Some(SensorFault::Forge) => {
                corrupt_signature(&mut signed);
                self.record_fault(sequence);
            }
            // Skipped sequence numbers before the first reading of a pass do not count as a gap.
            Some(SensorFault::Gap) if !is_first => self.record_fault(sequence - 1),
            Some(SensorFault::Replay) => {
                self.record_fault(sequence);
                let old = device.state().past_readings.front().cloned();
                if let Some(old) = old
                    && !self.to_lane.send(FromDevice::Reading(old)).await
                {
                    return false;
                }
            }
            Some(SensorFault::Duplicate) => {
                self.record_fault(sequence);
                send_count = 2;
            }
            Some(SensorFault::Flood) => {
                self.record_fault(sequence);
                send_count = FLOOD_REPEATS;
            }
            Some(SensorFault::WrongClock | SensorFault::OldBoot) => self.record_fault(sequence),
            _ => {}
        }
        if !is_background {
            self.retain_for_replay(&signed);
        }
        for _ in 0..send_count {
            if !self.to_lane.send(FromDevice::Reading(signed.clone())).await {
                return false;
            }
        }
        true
    }

    /// Sends a reading of a pass in which every reading is faulty. The caller has already applied header faults.
    async fn send_corrupted(&self, mut signed: SignedReading, is_background: bool, sample: SampleNo) -> bool {
        match self.fault {
            Some(SensorFault::Forge) => corrupt_signature(&mut signed),
            Some(SensorFault::Replay) => {
                let past = &self.device.state().past_readings;
                if let Some(old) = past.get(sample.0 as usize % past.len().max(1)) {
                    signed = old.clone();
                }
            }
            _ => {}
        }
        let sent = self.to_lane.send(FromDevice::Reading(signed)).await;
        // Record the fault only after the first faulty sample has been queued ahead of `PassEnded`. If the pass ends
        // before that sample, the fault has not affected it.
        if sent && !is_background && sample == SampleNo(1) {
            self.record_fault(0);
        }
        sent
    }

    fn retain_for_replay(&self, signed: &SignedReading) {
        let past = &mut self.device.state().past_readings;
        past.push_back(signed.clone());
        if past.len() > MAX_PAST_READINGS {
            past.pop_front();
        }
    }

    fn record_fault(&self, sequence: u64) {
        let Some(fault) = self.fault else { return };
        let boot = self.device.state().boot;
        self.device.shared.recorder.record_sensor_fault(SensorFaultEvent {
            at: Moment::default(),
            device: self.device.id.clone(),
            inspection: self.target.inspection,
            pass: self.target.pass,
            misdeed: fault,
            boot,
            sequence,
            all: self.affects_whole_pass,
        });
    }

    async fn send_pass_ended(&self) {
        let ended = FromDevice::PassEnded {
            inspection: self.target.inspection,
            pass: self.target.pass,
        };
        self.to_lane.send(ended).await;
    }
}

fn corrupt_signature(signed: &mut SignedReading) {
    if let Some(first) = signed.signature.first_mut() {
        *first ^= 0x40;
    }
}
