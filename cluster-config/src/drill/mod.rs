//! Drills as files: what a cluster does to itself, to whom, and what has to hold meanwhile.

mod read;

use std::time::Duration;

use portcullis_domain::evidence::Modality;
use serde::Deserialize;

pub use self::read::{DrillFileError, drill_from_toml};

/// The kinds of alarms that faults can raise.
pub const FAULT_ALARMS: [&str; 4] = ["node", "clock", "disk", "lane"];

/// A drill.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrillFile {
    /// What it is called.
    pub name: String,
    /// What it shows, for people.
    pub about: String,
    /// What is done to nodes, by when it begins.
    pub faults: Vec<PlannedFault>,
    /// Simulated containers on lanes of their own.
    pub lanes: Option<SimulatedLanes>,
    /// Whether it runs the faults of a simulated scanner's gateway, in place of `faults` and `lanes`.
    pub gateway: bool,
    /// What is written meanwhile.
    pub load: Load,
    /// How the cluster has to be before the first fault, and after the last.
    pub steady: Steady,
    /// When everything is taken back.
    pub guards: Guards,
    /// What has to hold.
    pub holds: Holds,
    /// Its text, which goes into the decision log.
    pub text: String,
}

/// Simulated containers that come to simulated lanes while a drill is under way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimulatedLanes {
    /// How many.
    pub containers: u32,
    /// What a detector of each lane does wrong.
    pub wrong: Option<(Modality, Wrong)>,
    /// A simulated officer rules on each container.
    pub officer: bool,
}

/// What a detector does wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Wrong {
    /// It measures nothing, and says after each pass that it is done.
    Silent,
    /// What it sends is signed by somebody else.
    Forging,
    /// It sends what was measured before it was started.
    Replaying,
    /// It sends everything many times over, as new.
    Flooding,
}

/// One fault of a drill.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedFault {
    /// What is done.
    pub does: Does,
    /// To whom.
    pub on: On,
    /// So long after the drill has begun.
    pub after: Duration,
    /// And not before this happens on a simulated lane.
    pub during: Option<Moment>,
    /// For so long. Nothing for a process that ends.
    pub lasts: Duration,
}

/// What a fault can wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Moment {
    /// A container is half scanned.
    Scan,
    /// An officer sends a ruling.
    Ruling,
}

/// What is done to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Does {
    /// It ends at once, and its supervisor starts it again.
    End,
    /// It stops in order, as for an upgrade, and its supervisor starts it again.
    Stop,
    /// Its disk makes nothing durable. It stops itself, and its supervisor starts it again.
    FailingDisk,
    /// It and the others do not take each other's certificates, as when its own has ended.
    CertificateOver,
    /// It stands still.
    Stall,
    /// Nothing gets from it to the others, nor back.
    CutOff,
    /// It reaches no other node.
    Mute,
    /// No other node reaches it.
    Deaf,
    /// What it asks of the others arrives so much later, milliseconds.
    SlowLink(u32),
    /// Its disk takes so much longer, milliseconds.
    SlowDisk(u32),
    /// Its disk says that it is full.
    FullDisk,
    /// Its clock is so far off, milliseconds, ahead if positive.
    ClockOff(i32),
    /// It deletes its personal data store and ends. Its supervisor starts it again.
    LoseStore,
}

impl Does {
    /// Whether the node's process ends, so that somebody has to start it again.
    pub fn ends_process(self) -> bool {
        matches!(self, Self::End | Self::Stop | Self::FailingDisk | Self::LoseStore)
    }

    /// Whether the cluster is without the node for a while.
    pub fn takes_away(self) -> bool {
        !matches!(
            self,
            Self::SlowLink(_) | Self::SlowDisk(_) | Self::FullDisk | Self::ClockOff(_)
        )
    }
}

/// Whom a fault is for, at the moment it begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub enum On {
    /// The node that leads.
    Leader,
    /// One that does not.
    Follower,
    /// The one that runs a simulated lane.
    LaneHost,
    /// All of them at once.
    EveryNode,
    /// All of them, one after the other.
    EachNode,
    /// The one of this number.
    Node(u64),
}

impl TryFrom<String> for On {
    type Error = String;

    fn try_from(word: String) -> Result<Self, String> {
        let number = word.strip_prefix("node-").and_then(|number| number.parse().ok());
        match (word.as_str(), number) {
            ("leader", _) => Ok(Self::Leader),
            ("follower", _) => Ok(Self::Follower),
            ("lane-host", _) => Ok(Self::LaneHost),
            ("every-node", _) => Ok(Self::EveryNode),
            ("each-node", _) => Ok(Self::EachNode),
            (_, Some(number)) => Ok(Self::Node(number)),
            _ => Err(format!(
                "{word:?} is not leader, follower, lane-host, every-node, each-node, or a node such as node-2"
            )),
        }
    }
}

/// What is written while a drill is under way.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Load {
    /// Signs of life a second, at most.
    pub writes_per_s: u32,
}

impl Default for Load {
    fn default() -> Self {
        Self { writes_per_s: 20 }
    }
}

/// How a cluster is when nothing is wrong with it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Steady {
    /// Half of the writes are acknowledged within this time, milliseconds.
    pub answers_within_ms: u32,
}

impl Default for Steady {
    fn default() -> Self {
        Self { answers_within_ms: 500 }
    }
}

/// When a drill stops itself, beside what stops every drill.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Guards {
    /// When nothing is acknowledged for so much longer than has to hold, seconds.
    pub patience_s: u32,
}

impl Default for Guards {
    fn default() -> Self {
        Self { patience_s: 5 }
    }
}

/// What has to hold in a drill, beside that nothing acknowledged is lost.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Holds {
    /// The longest time in which nothing was acknowledged, milliseconds.
    pub silent_at_most_ms: u32,
    /// So long after the last fault every node serves again, seconds.
    pub back_within_s: u32,
    /// Kinds of alarms that have to be raised.
    #[serde(default)]
    pub alarms: Vec<String>,
    /// The longest that a lane of the port is without a node or one of its devices, seconds.
    #[serde(default = "lane_stands_at_most_s")]
    pub lane_stands_at_most_s: u32,
}

fn lane_stands_at_most_s() -> u32 {
    15
}

macro_rules! shipped {
    ($($name:literal),+ $(,)?) => { &[$(include_str!(concat!("../../drills/", $name, ".toml"))),+] };
}

/// The drills that ship, as files.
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
    "gateway-faults",
    "detector-silent",
    "detector-forging",
    "detector-replaying",
    "detector-flooding",
];
