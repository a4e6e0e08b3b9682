//! A replica's shared state: the current ledger, the decision log, and any fatal error.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use portcullis_domain::id::Digest;
use portcullis_domain::merkle::Frontier;
use portcullis_ledger::Ledger;
use tokio::sync::watch;

use crate::decision_log::DecisionLog;
use crate::decision_log::log_size_and_root;
use crate::raft_log::types::{LogId, SnapshotMeta};
use crate::snapshots::{SnapshotFile, Snapshots};
use crate::state::current_ledger::CurrentLedger;
use crate::state::draws::OwnDraws;
use crate::state::members::Members;
use crate::state::roots::{RecentRoots, RootComparison};
use crate::storage::blocking::Blocking;

/// State that the apply task writes and the rest of the node reads.
#[derive(Debug)]
pub(crate) struct Replica {
    pub(crate) ledger: CurrentLedger,
    pub(crate) own_draws: OwnDraws,
    /// Raft entries applied: the index of the last one plus one.
    pub(crate) applied: watch::Sender<u64>,
    /// Number of entries in the decision log.
    pub(crate) log_size: watch::Sender<u64>,
    /// The applied Raft membership.
    pub(crate) members: watch::Sender<Members>,
    pub(crate) decision_log: Arc<DecisionLog>,
    pub(crate) snapshots: Snapshots,
    pub(crate) blocking: Blocking,
    /// Set to the reason when the node must stop.
    pub(crate) fatal: watch::Sender<Option<String>>,
    /// The frontier of the decision log's Merkle tree, which is the set of subtree roots needed to extend it. Taken
    /// from the snapshot that this process started from or last installed.
    base_frontier: Mutex<Frontier>,
    /// Raft index of the newest snapshot built by this process; 0 before the first.
    pub(crate) last_built_snapshot: watch::Sender<u64>,
    roots: Mutex<RecentRoots>,
    current_snapshot: Mutex<Option<(SnapshotMeta, SnapshotFile)>>,
}

impl Replica {
    pub(crate) fn new(
        ledger: Ledger,
        last_applied: Option<LogId>,
        decision_log: DecisionLog,
        snapshots: Snapshots,
        blocking: Blocking,
    ) -> Self {
        let (size, root) = log_size_and_root(&ledger);
        let replica = Replica {
            applied: watch::channel(0).0,
            members: watch::channel(Members::default()).0,
            log_size: watch::channel(size).0,
            ledger: CurrentLedger::new(ledger, last_applied),
            own_draws: OwnDraws::default(),
            decision_log: Arc::new(decision_log),
            snapshots,
            blocking,
            fatal: watch::channel(None).0,
            base_frontier: Mutex::default(),
            last_built_snapshot: watch::channel(0).0,
            roots: Mutex::default(),
            current_snapshot: Mutex::default(),
        };
        replica.record_root(size, root);
        replica
    }

    /// Notifies watchers that the entries up to `last_applied` have been applied.
    pub(crate) fn notify_applied(&self, last_applied: Option<LogId>) {
        let size = self.decision_log.size();
        self.applied.send_replace(last_applied.map_or(0, |id| id.index + 1));
        self.log_size.send_if_modified(|current| {
            let grown = *current != size;
            *current = size;
            grown
        });
    }

    /// Installs a snapshot's ledger and returns the previous ledger.
    pub(crate) fn install(&self, ledger: Ledger, last_applied: Option<LogId>) -> Ledger {
        let (size, root) = log_size_and_root(&ledger);
        self.set_base_frontier(ledger.log().clone());
        self.record_root(size, root);
        let previous = self.ledger.replace(ledger, last_applied);
        self.notify_applied(last_applied);
        previous
    }

    pub(crate) fn base_frontier(&self) -> Frontier {
        lock(&self.base_frontier).clone()
    }

    pub(crate) fn set_base_frontier(&self, frontier: Frontier) {
        *lock(&self.base_frontier) = frontier;
    }

    pub(crate) fn record_root(&self, size: u64, root: Digest) {
        lock(&self.roots).push(size, root);
    }

    pub(crate) fn check_root(&self, size: u64, root: &Digest) -> RootComparison {
        lock(&self.roots).check(size, root)
    }

    pub(crate) fn current_snapshot(&self) -> Option<(SnapshotMeta, SnapshotFile)> {
        lock(&self.current_snapshot).clone()
    }

    /// Records a snapshot as the current one, unless a newer one is already recorded.
    pub(crate) fn set_current_snapshot(&self, meta: SnapshotMeta, file: SnapshotFile) {
        let mut current = lock(&self.current_snapshot);
        if current
            .as_ref()
            .is_none_or(|(old, _)| old.last_log_id <= meta.last_log_id)
        {
            *current = Some((meta, file));
        }
    }

    /// Signals that the node must stop. Only the first reason is recorded.
    pub(crate) fn set_fatal(&self, reason: impl Into<String>) {
        self.fatal.send_if_modified(|current| {
            let first = current.is_none();
            if first {
                *current = Some(reason.into());
            }
            first
        });
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // Poisoning is harmless: no update of the guarded data can panic halfway.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
