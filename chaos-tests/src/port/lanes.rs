//! Generates the port's lanes and device keys from the seed.

use std::collections::BTreeMap;

use ed25519_dalek::SigningKey;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, InvalidId, LaneId, TerminalId};
use portcullis_domain::lane::{DeviceKind, DeviceSpec, LaneSpec};
use portcullis_simulator::SensorSet;
use rand::Rng;

/// The terminal of the simulated port.
pub(super) const TERMINAL: &str = "T1";

/// A kind of sensor that the initial policy does not require. Faults in its scans must still be handled.
const OPTIONAL_MODALITY: Modality = Modality::Trace;

/// Generates `count` lanes and their device keys. Each has a controller, the required sensors and one optional sensor.
pub(super) fn generate(
    count: u32,
    rng: &mut impl Rng,
) -> Result<(Vec<LaneSpec>, BTreeMap<DeviceId, SigningKey>), InvalidId> {
    let mut keys = BTreeMap::new();
    let mut lanes = Vec::new();
    for lane in 1..=count {
        let controller = ("controller", DeviceKind::Controller);
        let modalities = SensorSet::Basic.modalities().iter().chain([&OPTIONAL_MODALITY]);
        let sensors = modalities.map(|modality| (modality.as_str(), DeviceKind::Sensor(*modality)));
        let mut devices = Vec::new();
        for (name, kind) in [controller].into_iter().chain(sensors) {
            let id = DeviceId::new(format!("lane-{lane}-{name}"))?;
            let mut secret = [0; 32];
            rng.fill_bytes(&mut secret);
            let key = SigningKey::from_bytes(&secret);
            devices.push(DeviceSpec {
                id: id.clone(),
                kind,
                public_key: key.verifying_key().to_bytes(),
            });
            keys.insert(id, key);
        }
        lanes.push(LaneSpec {
            id: LaneId(lane),
            terminal: TerminalId::new(TERMINAL)?,
            devices,
            nodes: Vec::new(),
            usual_pass_s: 90,
            scheduled: true,
        });
    }
    Ok((lanes, keys))
}
