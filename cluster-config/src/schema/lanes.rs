//! `[[lanes]]`: the screening lanes and their devices.

use std::collections::BTreeMap;

use portcullis_domain::id::{DeviceId, LaneId, NodeId, TerminalId};
use portcullis_domain::lane::{DEVICES_MAX, DeviceKind, DeviceSpec, LaneSpec};

use super::cluster::ClusterShape;
use super::node::NodeShape;
use crate::convert::clamp_integer;
use crate::macros::table;
use crate::validator::Validator;

table! {
    pub(super) static LANES = "[[lanes]]",
        "The screening lanes, one table each. A node submits them to the cluster when its file has changed; after \
         that, the cluster's own definitions apply (`portcullis lane`).";

    // The raw form of the table, as serde reads and writes it.
    #[derive(Debug)]
    pub(crate) struct LaneShape {
        id: u32 {
            Integer(1, 4_294_967_295), Required,
            "Lane number, unique in the cluster.",
        }
        terminal: String {
            Text, Required,
            "The lane's terminal: 1 to 64 visible ASCII characters. Each terminal has its own scheduler.",
        }
        nodes: Vec<u64> {
            PositiveIntegers, Value("[]"),
            "Nodes wired to the lane's hardware, which are preferred for running it. Any node runs it if the list is \
             empty or none of them is up.",
        }
        usual_pass_s: u32 {
            Integer(1, 86_400), Value("120"),
            "Typical duration of a pass, in seconds of the port's clock. The scheduler's initial estimate.",
        }
        scheduled: bool {
            Bool, Value("true"),
            "The scheduler calls containers up to this lane. If false, the lane only claims containers that arrive at \
             it.",
        }
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        devices: Vec<DeviceShape> {
            Tables(&DEVICES), Absent("no devices"),
            "The lane's detectors and controller, at most 32.",
        }
    }
}

table! {
    static DEVICES = "[[lanes.devices]]", "The devices of the preceding lane, one table each.";

    #[derive(Debug)]
    struct DeviceShape {
        id: String {
            Text, Required,
            "The id that the device reports: 1 to 64 visible ASCII characters, unique in the cluster.",
        }
        kind: String {
            Text, Required,
            "The modality that it measures: `radiography`, `radiation`, `magnetometer`, `nqr`, `trace`, `weighbridge`, \
             `ocr`, `radiography_above`, or `custom:NAME` for a sensor kind that the policy defines. Or `controller`, \
             for the device that shows the call-up, reports the truck and moves the barrier.",
        }
        public_key: String {
            Text, Required,
            "The device's Ed25519 public key, 32 bytes in hex. Readings whose signature does not verify are refused.",
        }
    }
}

/// Maps each id seen so far to the config key that set it, to report duplicates.
#[derive(Default)]
struct UsedIds {
    lanes: BTreeMap<u32, String>,
    devices: BTreeMap<String, String>,
}

pub(crate) fn validate(
    validator: &mut Validator<'_>,
    shapes: &[LaneShape],
    cluster: &ClusterShape,
    local_node: &NodeShape,
) -> Vec<LaneSpec> {
    let mut used = UsedIds::default();
    let mut lanes = Vec::new();
    for (index, shape) in shapes.iter().enumerate() {
        let key = format!("lanes[{index}]");
        if let Some(first) = used.lanes.insert(shape.id, format!("{key}.id")) {
            validator.reject_duplicate(&format!("{key}.id"), &first);
        }
        for node in &shape.nodes {
            let known = local_node.id == Some(*node)
                || !cluster.join.is_empty()
                || cluster.peers.iter().any(|peer| peer.id == *node);
            if !known {
                validator.reject(&format!("{key}.nodes"), format!("node {node} is not in cluster.peers"));
            }
        }
        let terminal = validator.ok_or_reject(&format!("{key}.terminal"), TerminalId::new(shape.terminal.as_str()));
        let devices = validate_devices(validator, &key, shape, &mut used);
        let Some(terminal) = terminal else { continue };
        let lane = LaneSpec {
            id: LaneId(shape.id),
            terminal,
            devices,
            nodes: shape.nodes.iter().copied().map(NodeId).collect(),
            usual_pass_s: shape.usual_pass_s,
            scheduled: shape.scheduled,
        };
        // Run the domain's own check only if nothing has failed so far. It would repeat the problems found above, but
        // without their exact keys.
        if validator.problems.is_empty() {
            validator.ok_or_reject(&format!("{key}.id"), lane.check());
        }
        lanes.push(lane);
    }
    lanes.sort_by_key(|lane| lane.id);
    lanes
}

fn validate_devices(
    validator: &mut Validator<'_>,
    lane_key: &str,
    lane: &LaneShape,
    used: &mut UsedIds,
) -> Vec<DeviceSpec> {
    if lane.devices.len() > DEVICES_MAX {
        let count = lane.devices.len();
        validator.reject(
            &format!("{lane_key}.id"),
            format!("the lane has {count} devices, at most {DEVICES_MAX} are allowed"),
        );
    }
    let mut devices = Vec::new();
    for (index, shape) in lane.devices.iter().enumerate() {
        let key = format!("{lane_key}.devices[{index}]");
        if let Some(first) = used.devices.insert(shape.id.clone(), format!("{key}.id")) {
            validator.reject_duplicate(&format!("{key}.id"), &first);
        }
        devices.extend(validate_device(validator, &key, shape));
    }
    devices
}

fn validate_device(validator: &mut Validator<'_>, key: &str, shape: &DeviceShape) -> Option<DeviceSpec> {
    let id = validator.ok_or_reject(&format!("{key}.id"), DeviceId::new(shape.id.as_str()));
    let kind = validator.ok_or_reject(&format!("{key}.kind"), shape.kind.parse::<DeviceKind>());
    let mut public_key = [0; 32];
    if hex::decode_to_slice(&shape.public_key, &mut public_key).is_err() {
        validator.reject(
            &format!("{key}.public_key"),
            "expected an Ed25519 public key: 32 bytes, so 64 hex digits",
        );
        return None;
    }
    Some(DeviceSpec {
        id: id?,
        kind: kind?,
        public_key,
    })
}

impl From<&LaneSpec> for LaneShape {
    fn from(lane: &LaneSpec) -> Self {
        Self {
            id: lane.id.0,
            terminal: lane.terminal.to_string(),
            nodes: lane.nodes.iter().map(|node| clamp_integer(node.0)).collect(),
            usual_pass_s: lane.usual_pass_s,
            scheduled: lane.scheduled,
            devices: lane.devices.iter().map(DeviceShape::from).collect(),
        }
    }
}

impl From<&DeviceSpec> for DeviceShape {
    fn from(device: &DeviceSpec) -> Self {
        Self {
            id: device.id.to_string(),
            kind: device.kind.to_string(),
            public_key: hex::encode(device.public_key),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reference_lists_every_device_kind() {
        let kind = DEVICES.keys.iter().find(|key| key.name == "kind").unwrap();
        for word in DeviceKind::KEYWORDS {
            assert!(kind.about.contains(&format!("`{word}`")), "{word}");
        }
    }
}
