//! Drill definitions. A drill file lists the faults to inject into a cluster, their targets, and the invariants
//! that must hold.

mod read;

use std::time::Duration;

use portcullis_domain::evidence::Modality;
use serde::Deserialize;

pub use self::read::{DrillFileError, drill_from_toml};

/// The kinds of alarms that faults can raise.
pub const FAULT_ALARMS: [&str; 4] = ["node", "clock", "disk", "lane"];

/// A parsed and validated drill file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrillFile {
    /// The drill's name.
    pub name: String,
    /// A human-readable description of what the drill demonstrates.
    pub about: String,
    /// The faults to inject, sorted by start time.
    pub faults: Vec<PlannedFault>,
    /// Simulated container traffic on dedicated lanes.
    pub lanes: Option<SimulatedLanes>,
    /// If true, the drill injects faults into the gateway of a simulated scanner. `faults` and `lanes` must then be
    /// empty.
    pub gateway: bool,
    /// The write load generated during the drill.
    pub load: WriteLoad,
    /// The steady state required before the first fault and after the last.
    pub steady: SteadyState,
    /// The conditions for aborting the drill and reverting its faults.
    pub guards: AbortConditions,
    /// The invariants that must hold.
    pub holds: DrillInvariants,
    /// The source text, which is recorded in the decision log.
    pub text: String,
}

/// The traffic sent through simulated lanes during a drill.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimulatedLanes {
    /// The number of simulated containers.
    pub containers: u32,
    /// The detector that misbehaves on each lane, and its fault.
    pub wrong: Option<(Modality, DetectorFault)>,
    /// Whether a simulated officer rules on each container.
    pub officer: bool,
}

/// A fault injected into a simulated detector.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DetectorFault {
    /// Sends no readings, but reports the end of each pass.
    Silent,
    /// Signs its readings with the wrong key.
    Forging,
    /// Sends readings that were captured before the detector was started.
    Replaying,
    /// Sends each measurement many times, each time as a new reading.
    Flooding,
}

/// One fault of a drill.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedFault {
    /// The fault to inject.
    pub does: FaultAction,
    /// The target node, nodes or lane.
    pub on: FaultTarget,
    /// The name or kind of the lane's device. Set only for [`FaultAction::FailingDevice`].
    pub device: Option<String>,
    /// The delay from the start of the drill.
    pub after: Duration,
    /// An event that the fault waits for, in addition to `after`.
    pub during: Option<FaultTrigger>,
    /// The duration of the fault. Zero for faults that terminate the process, and on the port's clock for a device.
    pub lasts: Duration,
}

/// An event that can trigger a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultTrigger {
    /// A simulated container is half scanned.
    Scan,
    /// The simulated officer sends a ruling.
    Ruling,
    /// Containers queue for the fault's lane.
    Peak,
}

/// A fault injected into a node, or through the nodes into a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultAction {
    /// The process exits immediately, and its supervisor restarts it.
    End,
    /// The process shuts down gracefully, as for an upgrade, and its supervisor restarts it.
    Stop,
    /// Disk writes fail to become durable. The node shuts down, and its supervisor restarts it.
    FailingDisk,
    /// The node and its peers reject each other's certificates, as if the node's certificate had expired.
    CertificateOver,
    /// The process is paused.
    Stall,
    /// The node is partitioned from its peers in both directions.
    CutOff,
    /// The node cannot reach its peers.
    Mute,
    /// The node's peers cannot reach it.
    Deaf,
    /// Requests to peers are delayed by this many milliseconds.
    SlowLink(u32),
    /// Disk operations are delayed by this many milliseconds.
    SlowDisk(u32),
    /// The disk is reported as full.
    FullDisk,
    /// The clock is skewed by this many milliseconds. Positive values put it ahead.
    ClockOff(i32),
    /// The node deletes its personal data store and exits, and its supervisor restarts it.
    LoseStore,
    /// A device of a lane stops working.
    FailingDevice,
}

impl FaultAction {
    /// Returns whether the fault terminates the node's process, which must then be restarted.
    pub fn ends_process(self) -> bool {
        matches!(self, Self::End | Self::Stop | Self::FailingDisk | Self::LoseStore)
    }

    /// Returns whether the fault makes the node temporarily unavailable to the cluster.
    pub fn makes_unavailable(self) -> bool {
        !matches!(
            self,
            Self::SlowLink(_) | Self::SlowDisk(_) | Self::FullDisk | Self::ClockOff(_) | Self::FailingDevice
        )
    }
}

/// The target of a fault, resolved when the fault starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub enum FaultTarget {
    /// The Raft leader.
    Leader,
    /// A follower.
    Follower,
    /// The node that runs a simulated lane.
    LaneHost,
    /// The member that runs the scanner gateway.
    GatewayHost,
    /// All nodes simultaneously.
    EveryNode,
    /// All nodes, one at a time.
    EachNode,
    /// The node with this id.
    Node(u64),
    /// The port's lane with this number, or the node that runs it.
    Lane(u32),
    /// A working lane at the terminal with the longest queue, or the node that runs it.
    BusiestLane,
}

impl FaultTarget {
    /// Returns whether the target is one of the port's own lanes.
    pub fn is_lane(self) -> bool {
        matches!(self, Self::Lane(_) | Self::BusiestLane)
    }
}

impl TryFrom<String> for FaultTarget {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        if let Some(lane) = text.strip_prefix("lane-").and_then(|number| number.parse().ok()) {
            return Ok(Self::Lane(lane));
        }
        let number = text.strip_prefix("node-").and_then(|number| number.parse::<u64>().ok());
        match (text.as_str(), number) {
            ("leader", _) => Ok(Self::Leader),
            ("follower", _) => Ok(Self::Follower),
            ("lane-host", _) => Ok(Self::LaneHost),
            ("gateway-host", _) => Ok(Self::GatewayHost),
            ("every-node", _) => Ok(Self::EveryNode),
            ("each-node", _) => Ok(Self::EachNode),
            ("busiest-lane", _) => Ok(Self::BusiestLane),
            (_, Some(number @ 1..)) => Ok(Self::Node(number)),
            _ => Err(format!(
                "{text:?} is not leader, follower, lane-host, gateway-host, every-node, each-node, busiest-lane, \
                 a node such as node-2, or a lane such as lane-3"
            )),
        }
    }
}

/// The write load generated during a drill.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct WriteLoad {
    /// The maximum number of probe writes per second.
    pub writes_per_s: u32,
}

impl Default for WriteLoad {
    fn default() -> Self {
        Self { writes_per_s: 20 }
    }
}

/// The steady-state criteria that a healthy cluster must meet.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SteadyState {
    /// The maximum median write latency, in milliseconds.
    pub answers_within_ms: u32,
}

impl Default for SteadyState {
    fn default() -> Self {
        Self { answers_within_ms: 500 }
    }
}

/// A drill's abort conditions, in addition to those that apply to every drill.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct AbortConditions {
    /// The drill aborts if an outage lasts this many seconds longer than the drill's invariants allow.
    pub patience_s: u32,
}

impl Default for AbortConditions {
    fn default() -> Self {
        Self { patience_s: 5 }
    }
}

/// A drill's invariants, in addition to the invariant that no acknowledged write is lost.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DrillInvariants {
    /// The maximum time without an acknowledged write, in milliseconds.
    pub silent_at_most_ms: u32,
    /// The maximum time from the last fault until every node is serving again, in seconds.
    pub back_within_s: u32,
    /// The kinds of alarms that must be raised.
    #[serde(default)]
    pub alarms: Vec<String>,
    /// The maximum time that any of the port's lanes may lack a node or a device, in seconds.
    #[serde(default = "lane_stands_at_most_s")]
    pub lane_stands_at_most_s: u32,
    /// Whether other lanes must take the work of a lane whose device fails.
    #[serde(default)]
    pub work_moves: bool,
    /// Whether the outlook must report that such a lane cannot take work.
    #[serde(default)]
    pub outlook_notices: bool,
}

/// The default for the longest time that a lane may be out of service, in seconds.
fn lane_stands_at_most_s() -> u32 {
    15
}

macro_rules! shipped {
    ($($name:literal),+ $(,)?) => { &[$(include_str!(concat!("../../drills/", $name, ".toml"))),+] };
}

/// The TOML sources of the built-in drills.
pub const SHIPPED_DRILLS: &[&str] = shipped![
    "leader-lost",
    "leader-lost-twice",
    "leader-stalled",
    "leader-cut-off",
    "leader-mute",
    "leader-deaf",
    "leader-lost-on-slow-connections",
    "follower-lost",
    "follower-stalled",
    "follower-cut-off",
    "follower-mute",
    "follower-deaf",
    "connection-flaps",
    "slow-connections",
    "slow-connection-of-the-leader",
    "slow-disk-of-the-leader",
    "slow-disks",
    "full-disk",
    "failing-disk",
    "personal-data-lost",
    "clock-ahead",
    "clock-behind",
    "certificate-over",
    "rolling-restart",
    "rolling-upgrade",
    "total-restart",
    "lane-host-lost",
    "leader-lost-in-a-scan",
    "leader-lost-in-a-ruling",
    "x-ray-lost-at-the-peak",
    "gateway-faults",
    "gateway-machine-lost",
    "detector-silent",
    "detector-forging",
    "detector-replaying",
    "detector-flooding",
];
