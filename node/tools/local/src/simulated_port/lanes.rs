//! Definitions of simulated lanes, and the signing keys of their devices.

use std::collections::BTreeMap;

use ed25519_dalek::SigningKey;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, LaneId, TerminalId};
use portcullis_domain::lane::{DeviceKind, DeviceSpec, LaneSpec};
use portcullis_simulator::SensorSet;

use super::TERMINAL;

/// Number of regular lanes whose rescans one top-view lane can handle.
const LANES_PER_RESCAN_LANE: u32 = 3;

/// Defines `count` lanes, each with a controller and one sensor per modality of `sensor_set`, plus a spare lane whose
/// radiation portal is reserved for replaying recorded measurements. The full sensor set also adds top-view lanes for
/// rescans. Returns the lanes and their device keys.
pub fn demo_lanes(
    count: u32,
    sensor_set: SensorSet,
) -> anyhow::Result<(Vec<LaneSpec>, BTreeMap<DeviceId, SigningKey>)> {
    let mut keys = BTreeMap::new();
    let lanes = (1..=count).map(|lane| simulated_lane(TERMINAL, lane, sensor_set, &mut keys));
    let mut lanes: Vec<_> = lanes.collect::<Result<_, _>>()?;
    let spare_lane_devices = [Modality::Radiation, Modality::Radiography]
        .map(|modality| device(count + 1, DeviceKind::Sensor(modality), &mut keys));
    lanes.push(lane_spec(
        TERMINAL,
        count + 1,
        spare_lane_devices.into_iter().collect::<Result<_, _>>()?,
        false,
    )?);
    if sensor_set == SensorSet::Full {
        for lane in 1..=count.div_ceil(LANES_PER_RESCAN_LANE) {
            let top_view_sensors = SensorSet::Above;
            lanes.push(simulated_lane(TERMINAL, count + 1 + lane, top_view_sensors, &mut keys)?);
        }
    }
    Ok((lanes, keys))
}

/// Defines a lane with a controller and one sensor per modality of `sensor_set`. Adds their signing keys to `keys`.
pub fn simulated_lane(
    terminal: &str,
    lane: u32,
    sensor_set: SensorSet,
    keys: &mut BTreeMap<DeviceId, SigningKey>,
) -> anyhow::Result<LaneSpec> {
    let sensors = sensor_set.modalities().iter().copied().map(DeviceKind::Sensor);
    let kinds = std::iter::once(DeviceKind::Controller).chain(sensors);
    let devices = kinds.map(|kind| device(lane, kind, keys)).collect::<Result<_, _>>()?;
    lane_spec(terminal, lane, devices, true)
}

fn device(lane: u32, kind: DeviceKind, keys: &mut BTreeMap<DeviceId, SigningKey>) -> anyhow::Result<DeviceSpec> {
    let id = DeviceId::new(format!("lane-{lane}-{}", kind.as_str()))?;
    let key = SigningKey::from_bytes(&rand::random());
    let public_key = key.verifying_key().to_bytes();
    keys.insert(id.clone(), key);
    Ok(DeviceSpec { id, kind, public_key })
}

fn lane_spec(terminal: &str, lane: u32, devices: Vec<DeviceSpec>, scheduled: bool) -> anyhow::Result<LaneSpec> {
    Ok(LaneSpec {
        id: LaneId(lane),
        terminal: TerminalId::new(terminal)?,
        devices,
        nodes: Vec::new(),
        usual_pass_s: 90,
        scheduled,
    })
}
