//! Validates sensor readings, adds them to the current pass and streams the interim results to the fusion shard.
//!
//! Rejections use the domain's [`ReadingRejection`] error, which carries the reason code for the device.

use std::sync::Arc;

use portcullis_detectors::DeclaredContainer;
use portcullis_domain::detail;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{DeviceId, InspectionNo, PassNo, SampleNo};
use portcullis_domain::message::{DeviceReason, Feature, Message, ToDevice};
use portcullis_domain::placement::{ActorKey, shard_of};
use portcullis_domain::reading::{CaptureTimeBounds, CurrentPass, ReadingRejection, SendingDevice};
use portcullis_ledger::DeviceMark;

use super::LaneActor;
use crate::pass::PassPhase;
use crate::sensor_session::{SENSOR_BYTES_MAX, VerifiedReading};

/// The lane acknowledges a sensor's readings once per this many samples.
const SAMPLES_PER_ACK: u32 = 4;

impl LaneActor {
    pub(super) fn handle_reading(&mut self, id: &DeviceId, reading: VerifiedReading) {
        let sequence = reading.reading.header.sequence;
        if let Err(rejection) = self.accept_reading(id, reading) {
            self.reject_reading(id, sequence, rejection);
        }
    }

    /// Checks a reading for replay, sensor kind and capture time, notes any sequence gap, and then accepts it.
    fn accept_reading(&mut self, id: &DeviceId, reading: VerifiedReading) -> Result<(), ReadingRejection> {
        let header = &reading.reading.header;
        let Some(device) = self.devices.get_mut(id) else {
            return Ok(());
        };
        let highest_seen = self
            .replay_marks
            .entry((id.clone(), device.spec.public_key))
            .or_insert(DeviceMark { boot: 0, sequence: 0 });
        let sender = SendingDevice {
            device: id,
            kind: device.spec.kind,
            boot: device.boot,
            seen: *highest_seen,
        };
        sender.check_not_replayed(header)?;
        *highest_seen = DeviceMark {
            boot: header.boot,
            sequence: header.sequence,
        };
        let sequence_before_gap = device.last_sequence.filter(|last| header.sequence > last + 1);
        device.last_sequence = Some(header.sequence);
        sender.check_kind(&reading.reading)?;
        let measuring = self.pass.as_ref().filter(|pass| pass.phase == PassPhase::Measuring);
        let time_bounds = CaptureTimeBounds {
            began: measuring.map(|pass| pass.started_at),
            now: self.context.now(),
            off_max_ms: self.context.config.capture_off_ms,
        };
        time_bounds.check(&reading.reading)?;
        if let (Some(last), Some(session)) = (sequence_before_gap, self.active_session(id)) {
            let detail = detail!("pass-readings-missing", first = last + 1, last = header.sequence - 1);
            // `mutant!(name, bug, normal)` evaluates to `normal`. Only mutation tests run the deliberate `bug`.
            portcullis_domain::mutant!(
                GapsOverlooked,
                (),
                session.mark_degraded(Finding::typed(FindingCode::ReadingGap, "sequence", detail)),
            );
        }
        if reading.reading.content.precedes_pass() {
            self.accept_pre_pass(id, reading)
        } else {
            self.accept_sample(id, reading)
        }
    }

    /// Adds a preparatory reading (background measurement, blank swab or document) to the current pass if the sensor
    /// has sent no sample yet. Otherwise buffers it for the next pass.
    fn accept_pre_pass(&mut self, id: &DeviceId, reading: VerifiedReading) -> Result<(), ReadingRejection> {
        let bytes_max = self.context.config.pass_bytes_max;
        let pass = self.pass.as_mut().filter(|pass| pass.phase == PassPhase::Measuring);
        let too_large = pass
            .as_ref()
            .is_some_and(|pass| !pass.has_room(id, &reading.signed, bytes_max));
        let session = pass
            .and_then(|pass| pass.sessions.get_mut(id))
            .filter(|session| !session.ended && session.last_sample == SampleNo(0));
        match session {
            Some(_) if too_large => return Err(pass_too_large(bytes_max)),
            Some(session) => session.push_pre_pass(reading),
            None => self.pre_pass_buffers.entry(id.clone()).or_default().push(reading),
        }
        Ok(())
    }

    /// Adds a sample to the current pass. Fails if it belongs to another pass, is out of order or exceeds a size limit.
    fn accept_sample(&mut self, id: &DeviceId, reading: VerifiedReading) -> Result<(), ReadingRejection> {
        let bytes_max = self.context.config.pass_bytes_max;
        let running = self.pass.as_mut().filter(|pass| pass.phase == PassPhase::Measuring);
        let Some(pass) = running else {
            let detail = format!("no pass is in progress on {}", self.id);
            return Err(ReadingRejection::new(DeviceReason::NoPass, detail));
        };
        let (inspection, pass_no, sample) = (pass.inspection, pass.pass, reading.reading.header.sample);
        let current_pass = CurrentPass {
            inspection,
            pass: pass_no,
            equipment: &pass.equipment,
        };
        current_pass.check(&reading.reading.header)?;
        let too_large = !pass.has_room(id, &reading.signed, bytes_max);
        let sensor_count = u32::try_from(pass.sessions.len()).unwrap_or(u32::MAX);
        let case = Arc::clone(&pass.case);
        let Some(session) = pass.sessions.get_mut(id).filter(|session| !session.ended) else {
            let detail = format!("{id} is not part of this pass, or has already ended it");
            return Err(ReadingRejection::new(DeviceReason::NoPass, detail));
        };
        if too_large {
            return Err(pass_too_large(bytes_max));
        }
        if sample < session.last_sample {
            let detail = format!("sample {sample} arrived after sample {}", session.last_sample);
            return Err(ReadingRejection::new(DeviceReason::SampleOutOfOrder, detail));
        }
        let declared = DeclaredContainer {
            manifest: &case.manifest,
            equipment: &case.equipment,
        };
        let pre_pass = self.pre_pass_buffers.entry(id.clone()).or_default();
        session.push_sample(reading, declared, pre_pass);
        let acknowledge = sample.0 >= session.acknowledged_through.0.saturating_add(SAMPLES_PER_ACK);
        if acknowledge {
            session.acknowledged_through = sample;
        }
        let interim_result = self.interim_result(inspection, pass_no, id, sensor_count, false);
        if acknowledge {
            let ack = ToDevice::Continue { inspection, sample };
            self.send_best_effort(id, ack);
        }
        self.send_to_fusion(interim_result);
        Ok(())
    }

    /// Builds the message that carries a sensor's latest result to the fusion shard. `last` marks its final result.
    pub(super) fn interim_result(
        &self,
        inspection: InspectionNo,
        pass: PassNo,
        device: &DeviceId,
        sensor_count: u32,
        last: bool,
    ) -> Option<Feature> {
        // A repeat pass (such as a scan of an already decided container) is never stopped early, so fusion needs no
        // interim results.
        let session = self
            .pass
            .as_ref()
            .filter(|pass| !pass.is_repeat())?
            .sessions
            .get(device)?;
        let (ability, weights) = session.latest_result();
        Some(Feature {
            lane: self.id,
            lane_epoch: self.context.epoch,
            inspection,
            pass,
            device: device.clone(),
            modality: session.modality,
            sample: session.last_sample,
            ability,
            weights,
            last,
            sources: sensor_count,
        })
    }

    pub(super) fn send_to_fusion(&self, interim_result: Option<Feature>) {
        if let Some(interim_result) = interim_result {
            let fusion_shard = ActorKey::Fusion(shard_of(interim_result.inspection));
            self.context.send(&fusion_shard, Message::Feature(interim_result));
        }
    }
}

fn pass_too_large(bytes_max: usize) -> ReadingRejection {
    let detail =
        format!("the readings of one pass are limited to {bytes_max} bytes in total and {SENSOR_BYTES_MAX} per sensor");
    ReadingRejection::new(DeviceReason::PassTooLarge, detail)
}
