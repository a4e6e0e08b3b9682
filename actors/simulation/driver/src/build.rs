//! Builds commands and values for a single-node cluster. Callers override individual fields with struct update syntax.

use std::fmt::Debug;
use std::str::FromStr;

use portcullis_domain::command::{ActorBody, ClusterCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality, ReadingRange, Step, ThreatFamily, Weights};
use portcullis_domain::id::{BootId, ClusterId, DeviceId, Digest, Epoch, LaneId, NodeId, SampleNo, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::lane::{DeviceKind, DeviceSpec, LaneSpec};
use portcullis_domain::manifest::{Announcement, GoodsItem, Manifest};
use portcullis_domain::placement::{ActorKey, FUSION_SHARDS};
use portcullis_domain::policy::Policy;
use portcullis_domain::version::Version;
use portcullis_ledger::Ledger;

/// The node that runs all actors.
pub const NODE: NodeId = NodeId(1);
/// The boot id of that node's process.
pub const BOOT: BootId = BootId(1);
/// The cluster id used in tests.
pub const CLUSTER: ClusterId = ClusterId([1; 16]);

pub(crate) fn parse<T: FromStr<Err: Debug>>(name: &str) -> T {
    name.parse().expect("the caller passes a valid name")
}

/// Returns the commands that bootstrap a cluster at version 1 and register its node with the newest binary.
pub fn bootstrap(cluster: ClusterId, policy: Policy) -> [ClusterCommand; 2] {
    let policy = policy.into();
    let node_up = ClusterCommand::NodeUp {
        node: NODE,
        boot: BOOT,
        expect: None,
        capacity: 100,
        version: Version::NEWEST.number(),
    };
    let create_cluster = ClusterCommand::Found { cluster, policy };
    [create_cluster, node_up]
}

/// Returns the commands that assign actors to the node: first all fusion shards (the actors that turn evidence into
/// verdicts), then `others`.
pub fn placements(others: impl IntoIterator<Item = ActorKey>) -> impl Iterator<Item = ClusterCommand> {
    let keys = (0..FUSION_SHARDS).map(ActorKey::Fusion).chain(others);
    keys.map(|key| ClusterCommand::Place {
        key,
        expect: Epoch::NONE,
        node: NODE,
        boot: BOOT,
    })
}

/// Returns the id of the lane's device of the given kind.
pub fn device_id(lane: LaneId, kind: DeviceKind) -> DeviceId {
    parse(&format!("{lane}-{kind}"))
}

/// Builds a scheduled lane with the given sensors and a controller.
pub fn lane(id: LaneId, terminal: &str, sensors: &[Modality]) -> LaneSpec {
    let kinds = sensors.iter().copied().map(DeviceKind::Sensor);
    let devices = kinds.chain([DeviceKind::Controller]).map(|kind| DeviceSpec {
        id: device_id(id, kind),
        kind,
        public_key: [1; 32],
    });
    LaneSpec {
        id,
        terminal: parse(terminal),
        devices: devices.collect(),
        nodes: Vec::new(),
        usual_pass_s: 60,
        scheduled: true,
    }
}

/// Builds an announcement without deadlines, priority or findings.
pub fn announcement(equipment: EquipmentId, terminal: &str, manifest: Manifest) -> Announcement {
    Announcement {
        equipment,
        terminal: parse(terminal),
        ready_at: None,
        due_at: None,
        priority: 0,
        manifest: manifest.into(),
        findings: Vec::new(),
    }
}

/// Builds the smallest manifest that declares goods.
pub fn coffee() -> Manifest {
    let coffee = GoodsItem {
        commodity_code: "090111".into(),
        ..GoodsItem::default()
    };
    Manifest {
        goods: vec![coffee],
        ..Manifest::default()
    }
}

/// Builds weights of evidence for narcotics only. `weight` is in milli-decibans.
pub fn narcotics_weights(weight: i32) -> Weights {
    Weights::ZERO.with_weight(ThreatFamily::Narcotics, weight)
}

/// Builds evidence with one unobstructed sample and no readings or findings.
pub fn evidence(modality: Modality, captured_at: Timestamp, weights: Weights) -> Evidence {
    Evidence {
        modality,
        readings: None,
        digest: Digest([2; 32]),
        interpreter: "test/1".to_owned(),
        score: None,
        gases: Vec::new(),
        captured_at,
        findings: Vec::new(),
        steps: vec![Step {
            sample: SampleNo(modality.is_measured().into()),
            ability: DetectionCapability::Clear,
            weights,
        }],
    }
}

/// Builds a range with one sensor reading. `sequence` must be new for the sensor, or the ledger refuses the reading as
/// a replay.
pub fn reading(lane: LaneId, modality: Modality, sequence: u64) -> ReadingRange {
    ReadingRange {
        device: device_id(lane, DeviceKind::Sensor(modality)),
        boot: 1,
        first: sequence,
        last: sequence,
    }
}

/// Builds the conclusion that the fusion shard would propose under the policy with this digest.
pub fn conclusion(ledger: &Ledger, case: &Inspection, policy_digest: Digest) -> ActorBody {
    let stored_policy = ledger
        .policy_by_digest(&policy_digest)
        .expect("the ledger has this policy");
    let case = case.with_evidence_for_policy(policy_digest);
    ActorBody::Conclude {
        inspection: case.no,
        policy: policy_digest,
        evidence: case.evidence_set(),
        verdict: ledger.compute_verdict(&case, stored_policy),
    }
}
