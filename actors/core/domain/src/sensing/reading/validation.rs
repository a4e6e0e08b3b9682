//! Validation of readings. A lane accepts a reading only if it belongs to the sending device, is not a replay, has the device's
//! modality, is within the clock skew limit and belongs to the current pass.

use super::{Reading, ReadingHeader};
use crate::base::id::{DeviceId, InspectionNo, PassNo, Timestamp};
use crate::freight::equipment::EquipmentId;
use crate::sensing::device_mark::DeviceMark;
use crate::sensing::device_reason::DeviceReason;
use crate::sensing::lane::DeviceKind;

/// The maximum clock skew of a capture time, in milliseconds of the port's clock. A capture time may be at most this
/// far ahead of that clock, and at most this long before the pass began. Readings that are meant to precede a pass,
/// such as radiation backgrounds, may be older.
pub const CAPTURE_SKEW_MAX_MS: u64 = 5 * 60 * 1000;

/// Why a reading is rejected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadingRejection {
    /// The reason code sent to the device.
    pub reason: DeviceReason,
    /// A human-readable explanation.
    pub detail: String,
}

impl ReadingRejection {
    /// Creates a rejection.
    pub fn new(reason: DeviceReason, detail: impl Into<String>) -> Self {
        Self {
            reason,
            detail: detail.into(),
        }
    }
}

/// The lane's state for an attached device.
#[derive(Debug, Clone, Copy)]
pub struct SendingDevice<'a> {
    /// Its id.
    pub device: &'a DeviceId,
    /// Its configured kind.
    pub kind: DeviceKind,
    /// The boot number with which it attached.
    pub boot: u64,
    /// The high-water mark of its readings.
    pub seen: DeviceMark,
}

impl SendingDevice<'_> {
    /// Checks that a reading belongs to this device and is newer than all seen so far.
    ///
    /// # Errors
    /// Fails if the reading is from another device or boot, or is a replay.
    pub fn check_not_replayed(&self, header: &ReadingHeader) -> Result<(), ReadingRejection> {
        if header.device != *self.device {
            let detail = format!("it is of {}, this is {}", header.device, self.device);
            return Err(ReadingRejection::new(DeviceReason::ReadingOfAnotherDevice, detail));
        }
        let mark = DeviceMark {
            boot: header.boot,
            sequence: header.sequence,
        };
        let same_boot = header.boot == self.boot;
        // Production builds use the last argument of `mutant!`. The one before it is a bug for mutation tests.
        let is_new = mutant!(
            OldStartsTaken,
            !same_boot || mark > self.seen,
            same_boot && mark > self.seen
        );
        if is_new {
            return Ok(());
        }
        let detail = format!(
            "start {} number {} is not after start {} number {}, or not of the start that attached ({})",
            header.boot, header.sequence, self.seen.boot, self.seen.sequence, self.boot
        );
        Err(ReadingRejection::new(DeviceReason::ReadingReplayed, detail))
    }

    /// Checks that the device is configured for the reading's modality.
    ///
    /// # Errors
    /// Fails if the device is a controller, or a sensor of another modality.
    pub fn check_kind(&self, reading: &Reading) -> Result<(), ReadingRejection> {
        let DeviceKind::Sensor(modality) = self.kind else {
            let detail = format!("{} controls the lane and measures nothing", self.device);
            return Err(ReadingRejection::new(DeviceReason::NotASensor, detail));
        };
        if reading.content.is_valid_for(modality) {
            return Ok(());
        }
        let detail = format!("{} is configured as {modality}", self.device);
        Err(ReadingRejection::new(DeviceReason::WrongModality, detail))
    }
}

/// The bounds for capture times, on the port's clock.
#[derive(Debug, Clone, Copy)]
pub struct CaptureTimeBounds {
    /// When the current pass began; `None` between passes.
    pub began: Option<Timestamp>,
    /// The current time.
    pub now: Timestamp,
    /// The allowed clock skew, normally [`CAPTURE_SKEW_MAX_MS`]. It may be larger if the port's clock runs faster than
    /// real time, because message latency then looks like a larger skew.
    pub off_max_ms: u64,
}

impl CaptureTimeBounds {
    /// Checks that a reading's capture time is plausible.
    ///
    /// # Errors
    /// Fails if the clock skew exceeds the limit. The error includes the measured skew.
    pub fn check(&self, reading: &Reading) -> Result<(), ReadingRejection> {
        let captured_at = reading.header.captured_at;
        let ahead_ms = captured_at.millis_since(self.now);
        let before_pass_ms = self
            .began
            .filter(|_| !reading.content.precedes_pass())
            .map_or(0, |began| began.millis_since(captured_at));
        let skewed = ahead_ms.max(before_pass_ms) > self.off_max_ms;
        if !mutant!(ClocksUnchecked, false, skewed) {
            return Ok(());
        }
        let skew = match before_pass_ms {
            0 => format!("{} s ahead of the port's clock", ahead_ms / 1000),
            _ => format!("{} s before the pass began", before_pass_ms / 1000),
        };
        let detail = format!(
            "it was captured {skew}, at {} ms; the port's clock shows {} ms, and {} s are allowed",
            captured_at.0,
            self.now.0,
            self.off_max_ms / 1000
        );
        Err(ReadingRejection::new(DeviceReason::ClockOff, detail))
    }
}

/// The container and pass currently in the lane.
#[derive(Debug, Clone, Copy)]
pub struct CurrentPass<'a> {
    /// The inspection.
    pub inspection: InspectionNo,
    /// The pass.
    pub pass: PassNo,
    /// The container.
    pub equipment: &'a EquipmentId,
}

impl CurrentPass<'_> {
    /// Checks that a reading belongs to the current inspection and pass. The container number and pass are checked only
    /// if the header has them.
    ///
    /// # Errors
    /// Fails on a mismatch. The error names the current container or pass.
    pub fn check(&self, header: &ReadingHeader) -> Result<(), ReadingRejection> {
        let container_matches = header
            .equipment
            .as_ref()
            .is_none_or(|reported| reported == self.equipment);
        if header.inspection != Some(self.inspection) || !container_matches {
            let detail = format!("in the lane is {} ({})", self.equipment, self.inspection);
            return Err(ReadingRejection::new(DeviceReason::ReadingForAnotherContainer, detail));
        }
        match header.pass {
            Some(reported) if reported != self.pass => {
                let detail = format!("it is of pass {reported}, and pass {} is under way", self.pass);
                Err(ReadingRejection::new(DeviceReason::ReadingOfAnotherPass, detail))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::SampleNo;
    use crate::sensing::evidence::Modality;
    use crate::sensing::reading::{RadiationSample, ReadingContent};

    const MINUTE: u64 = 60 * 1000;

    fn reading(captured_at: u64, content: fn(RadiationSample) -> ReadingContent) -> Reading {
        Reading {
            header: ReadingHeader {
                device: DeviceId::new("rpm-1").unwrap(),
                boot: 3,
                sequence: 7,
                captured_at: Timestamp(captured_at),
                inspection: Some(InspectionNo(9)),
                pass: Some(PassNo(2)),
                equipment: None,
                sample: SampleNo(1),
            },
            content: content(RadiationSample::default()),
        }
    }

    #[test]
    fn limits_clock_skew_but_accepts_old_backgrounds() {
        let times = CaptureTimeBounds {
            began: Some(Timestamp(100 * MINUTE)),
            now: Timestamp(110 * MINUTE),
            off_max_ms: CAPTURE_SKEW_MAX_MS,
        };
        let reason = |minute: u64, content| {
            times
                .check(&reading(minute * MINUTE, content))
                .err()
                .map(|error| error.reason)
        };
        for minute in [95, 100, 110, 115] {
            assert_eq!(reason(minute, ReadingContent::Radiation), None, "{minute}");
        }
        for minute in [0, 94, 116, 500_000] {
            assert_eq!(
                reason(minute, ReadingContent::Radiation),
                Some(DeviceReason::ClockOff),
                "{minute}"
            );
        }
        assert_eq!(reason(0, ReadingContent::RadiationBackground), None);
        assert_eq!(
            reason(116, ReadingContent::RadiationBackground),
            Some(DeviceReason::ClockOff)
        );
    }

    #[test]
    fn rejects_replay_wrong_boot_and_wrong_modality() {
        let device = DeviceId::new("rpm-1").unwrap();
        let sender = |boot, seen: (u64, u64), kind| SendingDevice {
            device: &device,
            kind,
            boot,
            seen: DeviceMark {
                boot: seen.0,
                sequence: seen.1,
            },
        };
        let portal = DeviceKind::Sensor(Modality::Radiation);
        let sample = reading(0, ReadingContent::Radiation);
        let replay_error = |boot, seen| {
            sender(boot, seen, portal)
                .check_not_replayed(&sample.header)
                .err()
                .map(|error| error.reason)
        };
        assert_eq!(replay_error(3, (3, 6)), None);
        assert_eq!(replay_error(3, (2, 900)), None);
        for (boot, seen) in [(3, (3, 7)), (4, (3, 6)), (3, (4, 0))] {
            assert_eq!(
                replay_error(boot, seen),
                Some(DeviceReason::ReadingReplayed),
                "{boot} {seen:?}"
            );
        }
        let kind_error = |kind| {
            sender(3, (0, 0), kind)
                .check_kind(&sample)
                .err()
                .map(|error| error.reason)
        };
        assert_eq!(kind_error(portal), None);
        assert_eq!(
            kind_error(DeviceKind::Sensor(Modality::Ocr)),
            Some(DeviceReason::WrongModality)
        );
        assert_eq!(kind_error(DeviceKind::Controller), Some(DeviceReason::NotASensor));
    }

    #[test]
    fn rejects_wrong_pass_but_accepts_omitted_pass() {
        let equipment = EquipmentId::new("MSKU1234565").unwrap();
        let current_pass = |inspection, pass| CurrentPass {
            inspection: InspectionNo(inspection),
            pass: PassNo(pass),
            equipment: &equipment,
        };
        let mut header = reading(0, ReadingContent::Radiation).header;
        let reason = |current_pass: CurrentPass<'_>, header: &ReadingHeader| {
            current_pass.check(header).err().map(|error| error.reason)
        };
        assert_eq!(reason(current_pass(9, 2), &header), None);
        assert_eq!(
            reason(current_pass(9, 3), &header),
            Some(DeviceReason::ReadingOfAnotherPass)
        );
        assert_eq!(
            reason(current_pass(8, 2), &header),
            Some(DeviceReason::ReadingForAnotherContainer)
        );
        header.pass = None;
        assert_eq!(reason(current_pass(9, 3), &header), None);
    }
}
