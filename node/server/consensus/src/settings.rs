//! Consensus settings of a node.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use openraft::{Config, SnapshotPolicy};
use portcullis_domain::id::ClusterId;

use crate::errors::OpenError;
use crate::index::{StoreOpener, sled_opener};
use crate::proposals::append::Clock;
use crate::raft_log::settings::LogSettings;
use crate::storage::blocking::Blocking;
use crate::storage::disk::{Disk, StdDisk};

/// Heartbeat and election timeouts, in real time.
///
/// After a failed leader's last heartbeat, followers wait `election_max` for its lease to expire, and then between
/// `election_min` and `election_max` before starting an election.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// The heartbeat interval.
    pub heartbeat: Duration,
    /// Minimum election timeout, and the timeout of a heartbeat.
    pub election_min: Duration,
    /// Maximum election timeout, and the duration of the leader lease.
    pub election_max: Duration,
}

impl Timing {
    /// Returns how long a leader may serve reads after a quorum confirmed it. This is 90% of the time for which
    /// followers reject elections, which tolerates a 10% difference in clock rates.
    pub(crate) fn lease(&self) -> Duration {
        self.election_max * 9 / 10
    }
}

impl Default for Timing {
    /// Suitable even for several nodes on one small machine. Failover takes about 1 s.
    fn default() -> Self {
        Timing {
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(400),
            election_max: Duration::from_millis(600),
        }
    }
}

/// Settings of one node.
#[derive(Clone)]
pub struct Settings {
    /// The node's data directory. Created if it does not exist.
    pub folder: PathBuf,
    /// The cluster that the node belongs to.
    pub cluster: ClusterId,
    /// The node's ID, starting at 1. Never reused for another data directory.
    pub node: u64,
    /// The clock that timestamps commands while this node is the leader.
    pub clock: Clock,
    /// Heartbeat and election timeouts.
    pub timing: Timing,
    /// Raft log settings.
    pub log: LogSettings,
    /// Number of Raft or decision log entries between snapshots. Under heavy write load, the interval grows up to ten
    /// times as many Raft entries.
    pub snapshot_every: u64,
    /// Number of Raft entries retained before a snapshot, so that a briefly offline follower can catch up from the log.
    /// Fewer are retained if they exceed 64 MiB. The log always reaches back to the previous snapshot, as a fallback
    /// if the newest is lost.
    pub keep_entries: u64,
    /// Default timeout for a proposal's outcome.
    pub patience: Duration,
    /// Maximum number of queued and in-flight commands on this node; more are rejected. A command takes one extra slot
    /// per 4 KiB of its size.
    pub queue: usize,
    /// The file system for all storage except sled.
    pub disk: Arc<dyn Disk>,
    /// Where blocking work is run.
    pub blocking: Blocking,
    /// Applies the whole Raft log at startup, including entries not known to be committed. Used to recover from a copy
    /// of the last surviving node's data directory. That node's last entries may be committed without it knowing,
    /// because a follower only learns of a commit with the leader's next message. Must never be set for a cluster
    /// member.
    pub commit_whole_log: bool,
    /// Opens the index store.
    pub open_store: StoreOpener,
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settings")
            .field("folder", &self.folder)
            .field("cluster", &self.cluster)
            .field("node", &self.node)
            .field("timing", &self.timing)
            .finish_non_exhaustive()
    }
}

impl Settings {
    /// Returns the default settings.
    pub fn new(folder: impl Into<PathBuf>, cluster: ClusterId, node: u64, clock: Clock) -> Self {
        Settings {
            folder: folder.into(),
            cluster,
            node,
            clock,
            timing: Timing::default(),
            log: LogSettings::default(),
            snapshot_every: 10_000,
            keep_entries: 12_500,
            patience: Duration::from_secs(5),
            queue: 16_384,
            disk: Arc::new(StdDisk),
            blocking: Blocking::Threads,
            commit_whole_log: false,
            open_store: sled_opener(),
        }
    }

    pub(crate) fn raft_config(&self) -> Result<Config, OpenError> {
        let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let heartbeat = millis(self.timing.heartbeat);
        let election_min = millis(self.timing.election_min);
        let election_max = millis(self.timing.election_max);
        if heartbeat == 0 || self.snapshot_every == 0 || self.queue == 0 {
            return Err(OpenError::Settings(
                "heartbeat, snapshot_every and queue must be above zero".to_owned(),
            ));
        }
        // Skip heartbeats while entries are being replicated, unless the longer gap between messages could trigger a
        // follower's election timeout.
        let margin = (heartbeat / 5).max(1);
        let suppress_heartbeats = election_min > 2 * heartbeat + margin;
        Config {
            cluster_name: self.cluster.to_string(),
            heartbeat_interval: heartbeat,
            heartbeat_min_interval: suppress_heartbeats.then_some(heartbeat),
            election_timeout_min: election_min,
            election_timeout_max: election_max,
            enable_pre_vote: Some(true),
            // Elections are enabled later, once any leader lease granted before the restart has expired. See
            // `Consensus::wait_for_prior_leases`.
            enable_elect: false,
            // A restarted leader must be elected again. Otherwise it could serve requests before its state has caught
            // up.
            enable_leader_restore: Some(false),
            // Recovers from a one-way partition in which the leader reaches the followers but they cannot reach it.
            quorum_loss_probe_interval: Some(2 * election_max),
            max_payload_entries: 1024,
            // Snapshots are taken by `snapshotting`.
            snapshot_policy: SnapshotPolicy::Never,
            // Entries are removed by `purge`.
            max_in_snapshot_log_to_keep: u64::MAX,
            replication_lag_threshold: self.snapshot_every.saturating_add(self.keep_entries).saturating_mul(4),
            // An idle timeout, not a limit on the whole transfer: the receiver reports progress every second.
            install_snapshot_timeout: 20_000,
            backoff: Some("10ms 20ms ...200ms".to_owned()),
            ..Config::default()
        }
        .validate()
        .map_err(|error| OpenError::Settings(error.to_string()))
    }
}
