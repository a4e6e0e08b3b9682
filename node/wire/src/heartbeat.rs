//! Heartbeats between nodes: who is there, how far, how loaded, with which log.

use portcullis_domain::id::{
    BootId, ClusterId, CommandNo, DeviceId, Digest, Incarnation, LABEL_MAX, NodeId, Timestamp,
};
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::store_fault::{StoreCondition, StoreFault, StoreKind};
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::v1;
use prost::bytes::Bytes;

use crate::announcement::encode_digest;
use crate::invalid::{self, InvalidField, Within};

const CHECKPOINTS_MAX: usize = 16;
const ADDRESS_MAX: usize = 261;
/// The devices of a thousand lanes.
const ABSENT_MAX: usize = 32_768;

/// A heartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Heartbeat {
    /// The sender's cluster.
    pub cluster: ClusterId,
    /// The sender.
    pub node: NodeId,
    /// Its process.
    pub boot: BootId,
    /// The last command that it has applied.
    pub applied: CommandNo,
    /// Its decision log now.
    pub head: LogPoint,
    /// Roots at sizes where logs of different length can be compared, newest first.
    pub checkpoints: Vec<LogPoint>,
    /// The port's clock there.
    pub port_time: Timestamp,
    /// Its own clock, milliseconds since 1970-01-01T00:00:00Z.
    pub unix_time_ms: u64,
    /// What it carries.
    pub load: NodeLoad,
    /// Its Raft term.
    pub term: u64,
    /// It leads.
    pub leads: bool,
    /// Where clients reach it, `host:port`.
    pub address: String,
    /// Relative capacity for actors.
    pub capacity: u32,
    /// The incarnation of its data folder.
    pub incarnation: Incarnation,
    /// Highest cluster version it speaks.
    pub version: u32,
    /// Where it listens, `host:port`; empty if it does not say.
    pub listens_on: String,
    /// Devices of the lanes that it runs which are not attached.
    pub absent: Vec<DeviceId>,
    /// How it is doing.
    pub health: NodeHealth,
}

/// What a node reports about its health. Binaries before 0.3.0 report the default.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeHealth {
    /// Version of its binary.
    pub program: String,
    /// Why it cannot serve; empty if it is ready.
    pub not_ready: String,
    /// When its certificate chain expires, milliseconds since 1970.
    pub certificate_expires_ms: Option<u64>,
    /// Lost readings that it counts.
    pub readings_lost: u64,
    /// Its last write to the archive failed.
    pub archive_fails: bool,
    /// Background tasks that have panicked lately.
    pub failing_tasks: Vec<String>,
    /// The worst fault of each store that has one.
    pub store_faults: Vec<StoreFault>,
    /// Its replication lag, if it is a standby.
    pub lag: StandbyLag,
}

/// A standby has everything that the leader had this long ago, milliseconds. None until its copy was complete once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct StandbyLag {
    /// Of the decision log.
    pub log_ms: Option<u64>,
    /// Of personal records and keys.
    pub personal_ms: Option<u64>,
    /// Of raw readings.
    pub readings_ms: Option<u64>,
}

/// The decision log at a size.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogPoint {
    /// How many entries.
    pub size: u64,
    /// The root over them.
    pub root: Digest,
}

/// What a node carries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct NodeLoad {
    /// Actors it runs.
    pub actors: u32,
    /// Devices attached to it.
    pub devices: u32,
    /// Memory, bytes.
    pub memory_bytes: u64,
    /// Free on the disk of its data folder, bytes.
    pub disk_free_bytes: u64,
    /// Size of that disk, bytes; 0 if it does not say.
    pub disk_bytes: u64,
    /// The memory that its process may use, bytes; 0 if it does not say.
    pub memory_limit_bytes: u64,
}

/// What the receiver of a heartbeat answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeartbeatAnswer {
    /// Who answers.
    pub node: NodeId,
    /// Its process.
    pub boot: BootId,
    /// The port's clock there.
    pub port_time: Timestamp,
    /// Its own clock, milliseconds since 1970-01-01T00:00:00Z.
    pub unix_time_ms: u64,
}

/// Reads a heartbeat.
///
/// # Errors
/// Names the first field that cannot be.
pub fn decode_heartbeat(heartbeat: pb::BeatRequest) -> Result<Heartbeat, InvalidField> {
    let load = heartbeat.load.unwrap_or_default();
    Ok(Heartbeat {
        cluster: invalid::cluster_id("cluster_id", &heartbeat.cluster_id)?,
        node: NodeId(heartbeat.node),
        boot: invalid::boot("boot", heartbeat.boot)?,
        applied: CommandNo(heartbeat.applied_command),
        head: decode_log_point(invalid::required("head", heartbeat.head)?).within("head")?,
        checkpoints: invalid::list("checkpoints", heartbeat.checkpoints, CHECKPOINTS_MAX, decode_log_point)?,
        port_time: Timestamp(heartbeat.port_time_ms),
        unix_time_ms: heartbeat.unix_time_ms,
        load: NodeLoad {
            actors: load.actors,
            devices: load.devices,
            memory_bytes: load.memory_bytes,
            disk_free_bytes: load.disk_free_bytes,
            disk_bytes: load.disk_bytes,
            memory_limit_bytes: load.memory_limit_bytes,
        },
        term: heartbeat.term,
        leads: heartbeat.leads,
        address: invalid::text("address", heartbeat.address, ADDRESS_MAX)?,
        capacity: heartbeat.capacity,
        incarnation: Incarnation(invalid::cluster_id("incarnation", &heartbeat.incarnation)?.0),
        version: heartbeat.version,
        listens_on: invalid::text("listens_on", heartbeat.listens_on, ADDRESS_MAX)?,
        absent: invalid::list("absent_devices", heartbeat.absent_devices, ABSENT_MAX, |device| {
            invalid::parse("", &device)
        })?,
        health: NodeHealth {
            program: invalid::text("program", heartbeat.program, LABEL_MAX)?,
            not_ready: invalid::text("not_ready", heartbeat.not_ready, TEXT_MAX)?,
            certificate_expires_ms: heartbeat.certificate_expires_ms,
            readings_lost: heartbeat.readings_lost,
            archive_fails: heartbeat.archive_fails,
            failing_tasks: heartbeat.failing_tasks,
            store_faults: heartbeat.store_faults.iter().filter_map(decode_store_fault).collect(),
            lag: StandbyLag {
                log_ms: heartbeat.log_lag_ms,
                personal_ms: heartbeat.personal_lag_ms,
                readings_ms: heartbeat.readings_lag_ms,
            },
        },
    })
}

/// Writes a heartbeat.
pub fn encode_heartbeat(heartbeat: &Heartbeat) -> pb::BeatRequest {
    let NodeLoad {
        actors,
        devices,
        memory_bytes,
        disk_free_bytes,
        disk_bytes,
        memory_limit_bytes,
    } = heartbeat.load;
    pb::BeatRequest {
        cluster_id: Bytes::copy_from_slice(&heartbeat.cluster.0),
        node: heartbeat.node.0,
        boot: heartbeat.boot.0,
        applied_command: heartbeat.applied.0,
        head: Some(encode_log_point(&heartbeat.head)),
        checkpoints: heartbeat.checkpoints.iter().map(encode_log_point).collect(),
        port_time_ms: heartbeat.port_time.0,
        unix_time_ms: heartbeat.unix_time_ms,
        load: Some(pb::BeatLoad {
            actors,
            devices,
            memory_bytes,
            disk_free_bytes,
            disk_bytes,
            memory_limit_bytes,
        }),
        term: heartbeat.term,
        leads: heartbeat.leads,
        address: heartbeat.address.clone(),
        capacity: heartbeat.capacity,
        incarnation: Bytes::copy_from_slice(&heartbeat.incarnation.0),
        version: heartbeat.version,
        listens_on: heartbeat.listens_on.clone(),
        absent_devices: heartbeat.absent.iter().map(ToString::to_string).collect(),
        program: heartbeat.health.program.clone(),
        not_ready: heartbeat.health.not_ready.clone(),
        certificate_expires_ms: heartbeat.health.certificate_expires_ms,
        readings_lost: heartbeat.health.readings_lost,
        archive_fails: heartbeat.health.archive_fails,
        failing_tasks: heartbeat.health.failing_tasks.clone(),
        store_faults: encode_store_faults(heartbeat.node, &heartbeat.health.store_faults),
        log_lag_ms: heartbeat.health.lag.log_ms,
        personal_lag_ms: heartbeat.health.lag.personal_ms,
        readings_lag_ms: heartbeat.health.lag.readings_ms,
    }
}

/// Reads the answer to a heartbeat.
///
/// # Errors
/// When the boot id is missing.
pub fn decode_heartbeat_answer(answer: pb::BeatResponse) -> Result<HeartbeatAnswer, InvalidField> {
    Ok(HeartbeatAnswer {
        node: NodeId(answer.node),
        boot: invalid::boot("boot", answer.boot)?,
        port_time: Timestamp(answer.port_time_ms),
        unix_time_ms: answer.unix_time_ms,
    })
}

/// Writes the answer to a heartbeat.
pub fn encode_heartbeat_answer(answer: &HeartbeatAnswer) -> pb::BeatResponse {
    pb::BeatResponse {
        node: answer.node.0,
        boot: answer.boot.0,
        port_time_ms: answer.port_time.0,
        unix_time_ms: answer.unix_time_ms,
    }
}

/// None for a store of a newer release, whose heartbeats must still count.
fn decode_store_fault(fault: &v1::StoreFault) -> Option<StoreFault> {
    let condition = match fault.condition() {
        v1::StoreCondition::Damaged | v1::StoreCondition::Unspecified => StoreCondition::Damaged,
        v1::StoreCondition::Unwritable => StoreCondition::Unwritable,
        v1::StoreCondition::AlmostFull => StoreCondition::AlmostFull,
    };
    Some(StoreFault::new(
        StoreKind::of_directory(&fault.store)?,
        condition,
        &fault.cause,
    ))
}

pub(crate) fn encode_store_faults(node: NodeId, faults: &[StoreFault]) -> Vec<v1::StoreFault> {
    let encode = |fault: &StoreFault| v1::StoreFault {
        store: fault.store.directory().to_owned(),
        condition: match fault.condition {
            StoreCondition::Damaged => v1::StoreCondition::Damaged,
            StoreCondition::Unwritable => v1::StoreCondition::Unwritable,
            StoreCondition::AlmostFull => v1::StoreCondition::AlmostFull,
        }
        .into(),
        cause: fault.cause.clone(),
        description: fault.describe(node),
    };
    faults.iter().map(encode).collect()
}

fn decode_log_point(point: pb::LogPoint) -> Result<LogPoint, InvalidField> {
    Ok(LogPoint {
        size: point.size,
        root: invalid::digest("root", &point.root)?,
    })
}

fn encode_log_point(point: &LogPoint) -> pb::LogPoint {
    pb::LogPoint {
        size: point.size,
        root: encode_digest(&point.root),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples;

    #[test]
    fn heartbeats_and_answers_read_back() {
        let heartbeat = samples::heartbeat();
        assert_eq!(decode_heartbeat(encode_heartbeat(&heartbeat)), Ok(heartbeat));
        let answer = HeartbeatAnswer {
            node: NodeId(2),
            boot: BootId(9),
            port_time: Timestamp(7),
            unix_time_ms: 8,
        };
        assert_eq!(decode_heartbeat_answer(encode_heartbeat_answer(&answer)), Ok(answer));
    }

    #[test]
    fn each_bad_field_is_named_by_its_path() {
        let field = |spoil: fn(&mut pb::BeatRequest)| {
            let mut heartbeat = encode_heartbeat(&samples::heartbeat());
            spoil(&mut heartbeat);
            decode_heartbeat(heartbeat).unwrap_err().field
        };
        assert_eq!(
            field(|heartbeat| heartbeat.cluster_id = Bytes::from_static(b"short")),
            "cluster_id"
        );
        assert_eq!(field(|heartbeat| heartbeat.boot = 0), "boot");
        assert_eq!(field(|heartbeat| heartbeat.head = None), "head");
        assert_eq!(
            field(|heartbeat| heartbeat.head.as_mut().unwrap().root.clear()),
            "head.root"
        );
        assert_eq!(
            field(|heartbeat| heartbeat.checkpoints[0].root.clear()),
            "checkpoints[0].root"
        );
        assert_eq!(field(|heartbeat| heartbeat.address = "x".repeat(262)), "address");
        assert_eq!(
            decode_heartbeat_answer(pb::BeatResponse::default()).unwrap_err().field,
            "boot"
        );
    }
}
