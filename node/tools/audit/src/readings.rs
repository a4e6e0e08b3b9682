//! Verifies that raw readings are signed by the device recorded in the log and belong to the same container as their
//! evidence.

use std::collections::BTreeMap;

use ed25519_dalek::{Signature, VerifyingKey};
use portcullis_domain::codec::from_bytes;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::ReadingRange;
use portcullis_domain::id::{DeviceId, InspectionNo, PassNo};

use portcullis_domain::lane::LaneSpec;
use portcullis_domain::reading::{CurrentPass, SignedReading};
use portcullis_wire::reading::decode_reading;

/// The current and previous key of each device. A key can change during a pass, so the previous key stays valid until
/// the next evidence from that device has been logged.
#[derive(Debug, Default)]
pub(crate) struct DeviceKeys(BTreeMap<DeviceId, ([u8; 32], Option<[u8; 32]>)>);

impl DeviceKeys {
    pub(crate) fn register_lane(&mut self, lane: &LaneSpec) {
        for device in &lane.devices {
            let (current, previous) = self.0.entry(device.id.clone()).or_insert((device.public_key, None));
            if *current != device.public_key {
                *previous = Some(std::mem::replace(current, device.public_key));
            }
        }
    }

    /// Call this after recording evidence from the device.
    pub(crate) fn expire_previous_key(&mut self, device: &DeviceId) {
        if let Some((_, previous)) = self.0.get_mut(device) {
            *previous = None;
        }
    }

    /// Verifies the readings behind one piece of evidence and returns their count. `pass` is `None` for evidence after
    /// the conclusion.
    pub(crate) fn verify_readings(
        &self,
        stored: &[u8],
        range: &ReadingRange,
        (inspection, equipment, latest_pass): (InspectionNo, &EquipmentId, PassNo),
        pass: Option<PassNo>,
    ) -> Result<u64, String> {
        let device = &range.device;
        let device_keys = self.0.get(device);
        let (current, previous) = device_keys.ok_or_else(|| format!("no entry before it gives the key of {device}"))?;
        let keys = [current].into_iter().chain(previous);
        let keys: Vec<_> = keys.filter_map(|key| VerifyingKey::from_bytes(key).ok()).collect();
        let readings: Vec<SignedReading> =
            from_bytes(stored).map_err(|error| format!("the readings of {device} cannot be read: {error}"))?;
        let mut sequences = Vec::with_capacity(readings.len());
        for (number, signed) in (1..).zip(&readings) {
            let reading_error = |problem: String| format!("reading {number} of {device} {problem}");
            let digest = signed.digest();
            let verifies = |signature| keys.iter().any(|key| key.verify_strict(&digest.0, &signature).is_ok());
            if !Signature::from_slice(&signed.signature).is_ok_and(verifies) {
                return Err(reading_error("is not signed with the key of that device".to_owned()));
            }
            let reading =
                decode_reading(&signed.body).map_err(|error| reading_error(format!("cannot be read: {error}")))?;
            let header = &reading.header;
            if (&header.device, header.boot) != (device, range.boot) {
                return Err(reading_error(
                    "is from another device, or another boot of the same device".to_owned(),
                ));
            }
            let expected_pass = CurrentPass {
                inspection,
                pass: pass.or(header.pass).unwrap_or(latest_pass),
                equipment,
            };
            if !reading.content.precedes_pass() && expected_pass.check(header).is_err() {
                let problem = format!("is not about this pass of {equipment} ({inspection})");
                return Err(reading_error(problem));
            }
            sequences.push(header.sequence);
        }
        match (sequences.first(), sequences.iter().max()) == (Some(&range.first), Some(&range.last)) {
            true => Ok(readings.len() as u64),
            false => Err(format!(
                "the readings of {device} are not numbers {} to {}, as the entry says",
                range.first, range.last
            )),
        }
    }
}
