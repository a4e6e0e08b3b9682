//! Node status for monitoring.

use std::collections::BTreeMap;
use std::sync::PoisonError;
use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use portcullis_domain::id::Digest;

use crate::consensus::Consensus;
use crate::proposals::stages::CommitStages;
use crate::raft_log::types::Member;

/// A node's state at one moment. The fields from `last_index` to `purged` are indexes into the Raft log, whereas
/// `log_size` and `indexed` count decision log entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    /// This node's id.
    pub node: u64,
    /// The leader, if this node knows one.
    pub leader: Option<u64>,
    /// The newest term seen.
    pub term: u64,
    /// "Leader", "Follower", "Candidate", "Learner" or "Shutdown".
    pub role: String,
    /// Last entry in the Raft log.
    pub last_index: Option<u64>,
    /// Last entry known to be committed.
    pub committed: Option<u64>,
    /// Last entry applied.
    pub applied: Option<u64>,
    /// Last entry in the newest snapshot.
    pub snapshot: Option<u64>,
    /// Last entry removed from the Raft log.
    pub purged: Option<u64>,
    /// Number of entries in the decision log.
    pub log_size: u64,
    /// Merkle root of the decision log.
    pub log_root: Digest,
    /// Number of indexed entries. Below `log_size` while the index is being rebuilt or lags behind a busy log.
    pub indexed: u64,
    /// The number of the oldest bundle (file) of the decision log that this node lacks.
    pub missing_bundle: Option<u64>,
    /// Voting members.
    pub voters: BTreeMap<u64, Member>,
    /// Non-voting members.
    pub learners: BTreeMap<u64, Member>,
    /// Leader only: time since a quorum last acknowledged it.
    pub quorum_age: Option<Duration>,
    /// Leader only: the highest index known to be replicated to each peer.
    pub matched: BTreeMap<u64, Option<u64>>,
    /// Bytes of the Raft log on disk.
    pub raft_bytes: u64,
    /// Bytes of the index store on disk.
    pub index_bytes: u64,
    /// The fatal error that requires the node to stop, if any.
    pub fatal: Option<String>,
}

impl Consensus {
    /// Returns the latency of each commit stage, measured while this node was the leader.
    pub fn commit_stages(&self) -> CommitStages {
        self.proposer().appender.meters.read()
    }

    /// Returns the name and size in bytes of each cache that tracks its size.
    pub fn cache_sizes(&self) -> Vec<(&'static str, usize)> {
        let storage = self.inner.storage.lock().unwrap_or_else(PoisonError::into_inner);
        vec![
            (
                "raft_log",
                storage.as_ref().map_or(0, |storage| storage.log.cached_bytes()),
            ),
            ("decision_log", self.replica().decision_log.tail_bytes()),
            ("reading_filters", self.readings().filter_bytes()),
        ]
    }

    /// Returns this node's current status.
    pub fn status(&self) -> Status {
        let view = self.view();
        let metrics = self.raft().metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        let member = |id: u64| (id, membership.get_node(&id).cloned().unwrap_or_default());
        Status {
            node: metrics.id,
            leader: metrics.current_leader,
            term: metrics.current_term,
            role: format!("{:?}", metrics.state),
            last_index: metrics.last_log_index,
            committed: metrics.local_committed.map(|id| id.index),
            applied: metrics.last_applied.map(|id| id.index),
            snapshot: metrics.snapshot.map(|id| id.index),
            purged: metrics.purged.map(|id| id.index),
            log_size: view.log_size,
            log_root: view.root,
            indexed: self.index().indexed_count(),
            missing_bundle: self.replica().decision_log.bundles.first_missing_range(1).next(),
            voters: membership.voter_ids().map(member).collect(),
            learners: membership.non_write_voter_ids().map(member).collect(),
            quorum_age: metrics.last_quorum_acked.map(|at| at.elapsed()),
            matched: metrics
                .replication
                .unwrap_or_default()
                .into_iter()
                .map(|(id, matched)| (id, matched.map(|id| id.index)))
                .collect(),
            raft_bytes: self.raft_bytes(),
            index_bytes: self.index().disk_bytes(),
            fatal: self.replica().fatal.borrow().clone(),
        }
    }
}
