//! Conversions for lane definitions and lane status.

use portcullis_domain::drift::{ChartKey, Charts};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{LaneId, NodeId};
use portcullis_domain::lane::{DEVICES_MAX, DeviceKind, DeviceSpec, Lane, LaneSpec};
use portcullis_domain::placement::Placement;
use portcullis_proto::v1 as pb;

use crate::invalid::{self, InvalidField};
use crate::vocabulary::{decode_modality, encode_modality};

/// The maximum number of nodes that a lane may list as wired to its hardware.
const NODES_MAX: usize = 64;

/// Decodes a lane's definition.
///
/// # Errors
/// Returns the first invalid field, with a path relative to the definition, such as `devices[2].public_key`.
pub fn decode_lane_spec(definition: pb::LaneDefinition) -> Result<LaneSpec, InvalidField> {
    let spec = LaneSpec {
        id: LaneId(definition.lane),
        terminal: invalid::parse("terminal", &definition.terminal)?,
        devices: invalid::bounded_list("devices", definition.devices, DEVICES_MAX, decode_device)?,
        nodes: invalid::bounded_list("nodes", definition.nodes, NODES_MAX, |node| Ok(NodeId(node)))?,
        usual_pass_s: invalid::positive("usual_pass_s", definition.usual_pass_s)?,
        scheduled: definition.scheduled,
    };
    spec.check().map_err(|error| InvalidField::new("devices", error.why))?;
    Ok(spec)
}

/// Encodes a lane's definition.
pub fn encode_lane_spec(spec: &LaneSpec) -> pb::LaneDefinition {
    pb::LaneDefinition {
        lane: spec.id.0,
        terminal: spec.terminal.to_string(),
        devices: spec.devices.iter().map(encode_device).collect(),
        nodes: spec.nodes.iter().map(|node| node.0).collect(),
        usual_pass_s: spec.usual_pass_s,
        scheduled: spec.scheduled,
    }
}

/// Encodes a lane's current state, including the node that runs it, its terminal's queue length and its drifting
/// devices.
pub fn encode_lane(lane: &Lane, placement: Option<&Placement>, queued: u32, charts: &Charts) -> pb::Lane {
    let drifting = lane.spec.devices.iter().filter(|device| {
        let chart = ChartKey::Device(device.id.clone());
        charts.active_alarm(&chart).is_some()
    });
    let live_placement = placement.filter(|placement| placement.live);
    pb::Lane {
        definition: Some(encode_lane_spec(&lane.spec)),
        open: lane.open,
        next_inspection: lane.next.map(|inspection| inspection.0),
        current_inspection: lane.current.map(|inspection| inspection.0),
        entry: lane.entry.0,
        node: live_placement.map(|placement| placement.node.0),
        epoch: placement.map_or(0, |placement| placement.epoch.0),
        queued,
        adrift: drifting.map(|device| device.id.to_string()).collect(),
        // Filled in by callers that have access to the decision log.
        changed_at_ms: 0,
        reason: String::new(),
        reason_by: String::new(),
        scanned: 0,
        observe_only: false,
        absent: Vec::new(),
        scanners: Vec::new(),
        duties: Vec::new(),
        calendar: None,
        cycle_s: None,
        obstacle: String::new(),
        obstacle_facts: None,
    }
}

fn decode_device(device: pb::Device) -> Result<DeviceSpec, InvalidField> {
    use pb::device::Kind;
    Ok(DeviceSpec {
        id: invalid::parse("id", &device.id)?,
        kind: match invalid::required("kind", device.kind)? {
            Kind::Sensor(modality) => DeviceKind::Sensor(decode_modality("sensor", modality)?),
            Kind::SensorKind(name) => DeviceKind::Sensor(Modality::Custom(invalid::parse("sensor_kind", &name)?)),
            Kind::Controller(true) => DeviceKind::Controller,
            Kind::Controller(false) => return Err(InvalidField::new("controller", "it can only be true")),
        },
        public_key: invalid::array("public_key", &device.public_key)?,
    })
}

fn encode_device(device: &DeviceSpec) -> pb::Device {
    use pb::device::Kind;
    let kind = match device.kind {
        DeviceKind::Sensor(Modality::Custom(name)) => Kind::SensorKind(name.to_string()),
        DeviceKind::Sensor(modality) => Kind::Sensor(encode_modality(modality) as i32),
        DeviceKind::Controller => Kind::Controller(true),
    };
    pb::Device {
        id: device.id.to_string(),
        kind: Some(kind),
        public_key: device.public_key.to_vec().into(),
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::{EntryNo, Epoch, InspectionNo};

    use super::*;
    use crate::samples;

    #[test]
    fn lane_spec_round_trips() {
        let spec = samples::lane_spec();
        assert_eq!(decode_lane_spec(encode_lane_spec(&spec)), Ok(spec));
    }

    #[test]
    fn errors_report_the_field_path() {
        let field = |corrupt: fn(&mut pb::LaneDefinition)| {
            let mut definition = encode_lane_spec(&samples::lane_spec());
            corrupt(&mut definition);
            decode_lane_spec(definition).unwrap_err().field
        };
        assert_eq!(field(|d| d.terminal.clear()), "terminal");
        assert_eq!(field(|d| d.usual_pass_s = 0), "usual_pass_s");
        assert_eq!(field(|d| d.devices[0].id.clear()), "devices[0].id");
        assert_eq!(field(|d| d.devices[0].kind = None), "devices[0].kind");
        assert_eq!(
            field(|d| d.devices[0].kind = Some(pb::device::Kind::Sensor(0))),
            "devices[0].sensor"
        );
        assert_eq!(
            field(|d| d.devices[1].public_key = vec![0; 31].into()),
            "devices[1].public_key"
        );
        assert_eq!(field(|d| d.devices = vec![d.devices[0].clone(); 2]), "devices");
        assert_eq!(field(|d| d.devices = vec![d.devices[0].clone(); 33]), "devices");
    }

    #[test]
    fn node_is_reported_only_for_a_live_placement() {
        let lane = Lane {
            spec: samples::lane_spec(),
            open: true,
            next: None,
            current: Some(InspectionNo(5)),
            entry: EntryNo(4),
        };
        let mut placement = samples::placement();
        assert_eq!(
            encode_lane(&lane, Some(&placement), 3, &Charts::default()).node,
            Some(placement.node.0)
        );
        placement.live = false;
        let encoded = encode_lane(&lane, Some(&placement), 3, &Charts::default());
        assert_eq!((encoded.node, Epoch(encoded.epoch)), (None, placement.epoch));
        assert_eq!(encode_lane(&lane, None, 3, &Charts::default()).epoch, 0);
    }
}
