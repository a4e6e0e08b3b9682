//! What sensors measure: a reading is taken if it is new and belongs here, and fusion hears what it adds to what is known.

use std::sync::Arc;

use portcullis_detectors::Declared;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{DeviceId, InspectionNo, PassNo, SampleNo};
use portcullis_domain::ledger::DeviceMark;
use portcullis_domain::message::{DeviceReason, Feature, Message, ToDevice};
use portcullis_domain::placement::{ActorKey, shard_of};
use portcullis_domain::reading::{CaptureTimes, InLane, Sender, Untaken};

use super::LaneActor;
use crate::pass::Phase;
use crate::source::{Authentic, SOURCE_BYTES_MAX};

/// A sensor hears after so many samples that they are taken in.
const CONTINUE_EVERY: u32 = 4;

impl LaneActor {
    pub(super) fn take_reading(&mut self, id: &DeviceId, reading: Authentic) {
        let sequence = reading.reading.header.sequence;
        if let Err(why) = self.take_new(id, reading) {
            self.refuse_reading(id, sequence, why);
        }
    }

    fn take_new(&mut self, id: &DeviceId, reading: Authentic) -> Result<(), Untaken> {
        let header = &reading.reading.header;
        let Some(device) = self.devices.get_mut(id) else {
            return Ok(());
        };
        let mark = self
            .marks
            .entry((id.clone(), device.spec.public_key))
            .or_insert(DeviceMark { boot: 0, sequence: 0 });
        let sender = Sender {
            device: id,
            kind: device.spec.kind,
            boot: device.boot,
            seen: *mark,
        };
        sender.check_new(header)?;
        *mark = DeviceMark {
            boot: header.boot,
            sequence: header.sequence,
        };
        let gap = device.last.filter(|last| header.sequence > last + 1);
        device.last = Some(header.sequence);
        sender.check_kind(&reading.reading)?;
        let measuring = self.pass.as_ref().filter(|pass| pass.phase == Phase::Measuring);
        let times = CaptureTimes {
            began: measuring.map(|pass| pass.started_at),
            now: self.context.now(),
            off_max_ms: self.context.config.capture_off_ms,
        };
        times.check(&reading.reading)?;
        if let (Some(last), Some(source)) = (gap, self.source(id)) {
            let detail = format!("sequence numbers {} to {} are missing", last + 1, header.sequence - 1);
            portcullis_domain::mutant!(
                GapsOverlooked,
                (),
                source.doubt(Finding::new(FindingCode::ReadingGap, "sequence", detail)),
            );
        }
        if reading.reading.content.precedes_pass() {
            self.take_prelude(id, reading)
        } else {
            self.take_sample(id, reading)
        }
    }

    fn take_prelude(&mut self, id: &DeviceId, reading: Authentic) -> Result<(), Untaken> {
        let bytes_max = self.context.config.pass_bytes_max;
        let pass = self.pass.as_mut().filter(|pass| pass.phase == Phase::Measuring);
        let too_large = pass
            .as_ref()
            .is_some_and(|pass| !pass.has_room(id, &reading.signed, bytes_max));
        let source = pass
            .and_then(|pass| pass.sources.get_mut(id))
            .filter(|source| !source.ended && source.last_sample == SampleNo(0));
        match source {
            Some(_) if too_large => return Err(pass_too_large(bytes_max)),
            Some(source) => source.take_prelude(reading),
            None => self.preludes.entry(id.clone()).or_default().push(reading),
        }
        Ok(())
    }

    fn take_sample(&mut self, id: &DeviceId, reading: Authentic) -> Result<(), Untaken> {
        let bytes_max = self.context.config.pass_bytes_max;
        let running = self.pass.as_mut().filter(|pass| pass.phase == Phase::Measuring);
        let Some(pass) = running else {
            let detail = format!("no pass is in progress on {}", self.id);
            return Err(Untaken::new(DeviceReason::NoPass, detail));
        };
        let (inspection, no, taken) = (pass.inspection, pass.pass, reading.reading.header.sample);
        let in_lane = InLane {
            inspection,
            pass: no,
            equipment: &pass.equipment,
        };
        in_lane.check(&reading.reading.header)?;
        let too_large = !pass.has_room(id, &reading.signed, bytes_max);
        let sources = u32::try_from(pass.sources.len()).unwrap_or(u32::MAX);
        let case = Arc::clone(&pass.case);
        let Some(source) = pass.sources.get_mut(id).filter(|source| !source.ended) else {
            let detail = format!("{id} is not part of this pass, or has already ended it");
            return Err(Untaken::new(DeviceReason::NoPass, detail));
        };
        if too_large {
            return Err(pass_too_large(bytes_max));
        }
        if taken < source.last_sample {
            let detail = format!("sample {taken} arrived after sample {}", source.last_sample);
            return Err(Untaken::new(DeviceReason::SampleOutOfOrder, detail));
        }
        let declared = Declared {
            manifest: &case.manifest,
            equipment: &case.equipment,
        };
        let prelude = self.preludes.entry(id.clone()).or_default();
        source.take_sample(reading, declared, prelude);
        let acknowledge = taken.0 >= source.told.0.saturating_add(CONTINUE_EVERY);
        if acknowledge {
            source.told = taken;
        }
        let feature = self.feature(inspection, no, id, sources, false);
        if acknowledge {
            let go_on = ToDevice::Continue {
                inspection,
                sample: taken,
            };
            self.hint(id, go_on);
        }
        self.tell_fusion(feature);
        Ok(())
    }

    pub(super) fn feature(
        &self,
        inspection: InspectionNo,
        pass: PassNo,
        device: &DeviceId,
        sources: u32,
        last: bool,
    ) -> Option<Feature> {
        // A repeat pass is never cut short.
        let source = self
            .pass
            .as_ref()
            .filter(|pass| !pass.is_repeat())?
            .sources
            .get(device)?;
        let (ability, weights) = source.knowledge();
        Some(Feature {
            lane: self.id,
            lane_epoch: self.context.epoch,
            inspection,
            pass,
            device: device.clone(),
            modality: source.modality,
            sample: source.last_sample,
            ability,
            weights,
            last,
            sources,
        })
    }

    pub(super) fn tell_fusion(&self, feature: Option<Feature>) {
        if let Some(feature) = feature {
            let to = ActorKey::Fusion(shard_of(feature.inspection));
            self.context.tell(&to, Message::Feature(feature));
        }
    }
}

fn pass_too_large(bytes_max: usize) -> Untaken {
    let detail =
        format!("the readings of one pass are limited to {bytes_max} bytes in total and {SOURCE_BYTES_MAX} per sensor");
    Untaken::new(DeviceReason::PassTooLarge, detail)
}
