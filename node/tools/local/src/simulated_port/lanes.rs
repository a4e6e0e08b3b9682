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
const USUAL_PASS_S: u32 = 90;
/// The mean time that a simulated truck takes to reach its lane.
const IDENTICAL_LANES_PASS_S: u32 = 75;

/// Lane definitions, with the signing keys of their devices.
#[derive(Default)]
pub struct SimulatedLanes {
    /// The definitions.
    pub specs: Vec<LaneSpec>,
    /// The keys.
    pub keys: BTreeMap<DeviceId, SigningKey>,
}

impl SimulatedLanes {
    /// Adds a scheduled lane with a controller and `sensors`.
    pub fn add(&mut self, terminal: &str, lane: LaneId, sensors: &[Modality], usual_pass_s: u32) -> anyhow::Result<()> {
        let spec = scheduled_lane(terminal, lane.0, sensors, &mut self.keys)?;
        self.specs.push(LaneSpec { usual_pass_s, ..spec });
        Ok(())
    }

    /// Adds an unscheduled lane after the last one. Its portal and X-ray are for replaying recorded measurements.
    pub fn add_spare(&mut self) -> anyhow::Result<LaneId> {
        let lane = self.next_id();
        let devices = [Modality::Radiation, Modality::Radiography]
            .map(|modality| device(lane.0, DeviceKind::Sensor(modality), &mut self.keys));
        let devices = devices.into_iter().collect::<Result<_, _>>()?;
        self.specs.push(lane_spec(TERMINAL, lane.0, devices, false)?);
        Ok(lane)
    }

    /// Returns the number after the highest.
    pub fn next_id(&self) -> LaneId {
        let highest = self.specs.iter().map(|spec| spec.id.0).max();
        LaneId(highest.unwrap_or(0).saturating_add(1))
    }
}

/// Defines `count` identical lanes, and then a spare one. The full sensor set also adds top-view lanes for rescans.
pub fn demo_lanes(count: u32, sensor_set: SensorSet) -> anyhow::Result<SimulatedLanes> {
    let mut lanes = SimulatedLanes::default();
    for _ in 0..count {
        lanes.add(
            TERMINAL,
            lanes.next_id(),
            sensor_set.modalities(),
            IDENTICAL_LANES_PASS_S,
        )?;
    }
    lanes.add_spare()?;
    if sensor_set == SensorSet::Full {
        for _ in 0..count.div_ceil(LANES_PER_RESCAN_LANE) {
            lanes.add(
                TERMINAL,
                lanes.next_id(),
                SensorSet::Above.modalities(),
                IDENTICAL_LANES_PASS_S,
            )?;
        }
    }
    Ok(lanes)
}

/// Defines a lane with a controller and one sensor per modality of `sensor_set`. Adds their signing keys to `keys`.
pub fn simulated_lane(
    terminal: &str,
    lane: u32,
    sensor_set: SensorSet,
    keys: &mut BTreeMap<DeviceId, SigningKey>,
) -> anyhow::Result<LaneSpec> {
    scheduled_lane(terminal, lane, sensor_set.modalities(), keys)
}

fn scheduled_lane(
    terminal: &str,
    lane: u32,
    sensors: &[Modality],
    keys: &mut BTreeMap<DeviceId, SigningKey>,
) -> anyhow::Result<LaneSpec> {
    let kinds = std::iter::once(DeviceKind::Controller).chain(sensors.iter().copied().map(DeviceKind::Sensor));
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
        usual_pass_s: USUAL_PASS_S,
        scheduled,
    })
}
