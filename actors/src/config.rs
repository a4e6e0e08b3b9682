//! Host configuration.
//!
//! Fields in milliseconds use port time ([`Clock`](crate::Clock)), which a simulation may accelerate. `Duration` fields
//! use real time.

use std::time::Duration;

use portcullis_domain::id::{BootId, NodeId};
use portcullis_domain::reading::CAPTURE_SKEW_MAX_MS;
use portcullis_domain::schedule::CALL_UP_TIMEOUT_MS;

/// Identifies one run of a node's process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProcessIdentity {
    /// The node id, which is stable across restarts.
    pub node: NodeId,
    /// The boot id, which is new for each start of the process.
    pub boot: BootId,
}

/// Timeouts and limits of a [`Host`](crate::Host).
#[derive(Debug, Clone)]
pub struct HostConfig {
    /// The identity of this process.
    pub identity: ProcessIdentity,
    /// This node's share of actors, relative to other nodes. A node with capacity 0 hosts none.
    pub capacity: u32,
    /// The highest cluster version that this process supports.
    pub version: u32,
    /// After this long without a heartbeat, a node receives no new actors but keeps its current ones.
    pub suspect_after: Duration,
    /// After this long without a heartbeat, the leader declares a node down.
    pub down_after: Duration,
    /// Timeout for a container to arrive after being called to its lane, in port time.
    pub call_up_ms: u64,
    /// Timeout of a pass, as a multiple of the lane's usual pass duration.
    pub pass_factor: u64,
    /// How long a container that has arrived at a lane waits for its manifest to be scored, in port time.
    pub standing_ms: u64,
    /// How long a container that has arrived at a lane waits for missing sensors to attach, in port time.
    pub sensors_ms: u64,
    /// Maximum clock skew of a reading's capture time, in port time.
    pub capture_off_ms: u64,
    /// Lower bound in real time for every port-time timeout, so that an accelerated clock cannot trigger a timeout
    /// before the cluster has had time to react.
    pub least_wait: Duration,
    /// Maximum total size of the readings of one pass.
    pub pass_bytes_max: usize,
    /// Mailbox capacity of each actor, in messages.
    pub mailbox: usize,
    /// Maximum number of queued messages per device.
    pub device_mailbox: usize,
    /// Shutdown timeout per actor. An actor that has not finished its current message by then is killed.
    pub stop_within: Duration,
}

impl HostConfig {
    /// Returns the default configuration for a process.
    pub fn new(identity: ProcessIdentity) -> Self {
        Self {
            identity,
            capacity: 100,
            version: 1,
            suspect_after: Duration::from_secs(1),
            down_after: Duration::from_secs(5),
            call_up_ms: CALL_UP_TIMEOUT_MS,
            pass_factor: 10,
            standing_ms: 10 * 60 * 1000,
            sensors_ms: 2 * 60 * 1000,
            capture_off_ms: CAPTURE_SKEW_MAX_MS,
            least_wait: Duration::from_secs(10),
            pass_bytes_max: 64 << 20,
            mailbox: 256,
            device_mailbox: 32,
            stop_within: Duration::from_secs(5),
        }
    }
}
