//! The `Consensus` handle and its methods. This is the crate's top layer: the other modules do not depend on it.
//!
//! | module | purpose |
//! |---|---|
//! | `mod` | proposals, subscriptions and shutdown |
//! | `open` | node startup |
//! | `read` | local and linearizable ledger reads |
//! | `entries`, `lookup` | decision log reads by number, inspection, container and time |
//! | `readings` | replicated storage of raw readings |
//! | `membership`, `log_coverage` | membership changes, their safety check, and leadership transfer |
//! | `scrub` | finding damage in bundles, readings and the newest snapshot |
//! | `status` | node status |
//! | `server`, `copies_server` | gRPC services for peers |

mod copies_server;
pub(crate) mod entries;
pub(crate) mod log_coverage;
pub(crate) mod lookup;
pub(crate) mod membership;
mod open;
pub(crate) mod proof;
pub(crate) mod read;
mod readings;
mod scrub;
pub(crate) mod server;
pub(crate) mod status;

use std::fmt;
use std::future::Future;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::BoxFuture;
use portcullis_domain::command::Command;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{Digest, Incarnation, InspectionNo};
use portcullis_domain::outcome::Outcome;
use portcullis_domain::selection::draw::{self, SecretKey};
use portcullis_ledger::Ledger;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::catch_up::fetch::Fetcher;
use crate::errors::{ChangeError, OpenError, ProposeError};
use crate::index::Index;
use crate::network::leadership::Leadership;
use crate::network::peers::{Connector, Peers};
use crate::proposals::admission::Admission;
use crate::proposals::proposer::Proposer;
use crate::proposals::queue::QueuePermit;
use crate::raft_log::LogStore;
use crate::raft_log::proposal::EncodedCommand;
use crate::readings::ReadingStore;
use crate::settings::Settings;
use crate::state::replica::Replica;
use crate::state::roots::RootComparison;
use crate::state::snapshotting;
use crate::state::state_machine::Raft;
use crate::storage::data_folder::DataFolder;

/// How long shutdown waits for Raft, the background tasks and the log.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// Handle to a node's replicated state. Clones are cheap and refer to the same node.
#[derive(Clone)]
pub struct Consensus {
    inner: Arc<Inner>,
}

struct Inner {
    node: u64,
    incarnation: Incarnation,
    default_timeout: Duration,
    /// Whether a proposal has seen the newest cluster version active.
    is_newest_version: std::sync::atomic::AtomicBool,
    /// How long a leader's lease lasts after a quorum has acknowledged it.
    lease: Duration,
    /// The time by which every leader lease that this node granted before its restart has expired.
    prior_lease_expiry: Option<Instant>,
    raft: Raft,
    replica: Arc<Replica>,
    proposer: Arc<Proposer>,
    peers: Peers,
    fetcher: Fetcher,
    index: Arc<Index>,
    leaf_cache: crate::LeafCache,
    readings: ReadingStore,
    leadership: watch::Receiver<Leadership>,
    /// Keeps other changes of voters out of a transfer of the sole vote, which takes two steps.
    voter_change: tokio::sync::Mutex<()>,
    stop: CancellationToken,
    tasks: TaskTracker,
    storage: Mutex<Option<LockedStorage>>,
}

/// Storage that stays locked against other processes until this node shuts down.
struct LockedStorage {
    log: LogStore,
    _data_folder: DataFolder,
}

impl Drop for LockedStorage {
    fn drop(&mut self) {
        // Clones of the log may still exist. Stop its writer before the directory lock is released.
        self.log.close_blocking();
    }
}

impl fmt::Debug for Consensus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Consensus")
            .field("node", &self.inner.node)
            .finish_non_exhaustive()
    }
}

impl Consensus {
    /// Opens the data directory and restores the state from the snapshot and Raft log. The node participates in the
    /// cluster once [`Consensus::routes`] is mounted. Requires a tokio runtime.
    ///
    /// # Errors
    /// Fails if the data directory is unusable. The error includes a remedy.
    pub fn open(settings: Settings, connector: Connector) -> BoxFuture<'static, Result<Self, OpenError>> {
        // Boxed so that Raft's futures are not recompiled in every calling crate.
        Box::pin(open::open(settings, connector))
    }

    /// Proposes commands from any node and returns their outcomes in the same order. The leader overwrites
    /// `Command::at` with its own timestamp. The commands are not necessarily adjacent in the log.
    ///
    /// # Errors
    /// Each command fails independently. After [`ProposeError::Unknown`], the command may still take effect.
    pub fn propose(&self, commands: Vec<Command>) -> BoxFuture<'_, Vec<Result<Outcome, ProposeError>>> {
        Box::pin(async move { self.propose_within(commands, self.inner.default_timeout).await })
    }

    /// Waits for queue capacity for `commands` commands totalling `bytes`. Streaming clients use this to get
    /// back-pressure instead of rejections. All streams together may use half of the queue.
    pub fn reserve_queue(&self, commands: usize, bytes: usize) -> BoxFuture<'_, QueuePermit> {
        Box::pin(async move { self.inner.proposer.queue.reserve(commands, bytes).await })
    }

    /// Like [`Consensus::reserve_queue`], but returns `None` instead of waiting.
    pub fn try_reserve_queue(&self, commands: usize, bytes: usize) -> Option<QueuePermit> {
        self.inner.proposer.queue.try_reserve(commands, bytes)
    }

    /// Like [`Consensus::propose`], with an explicit timeout.
    ///
    /// # Errors
    /// Same as `propose`.
    pub fn propose_within(
        &self,
        mut commands: Vec<Command>,
        timeout: Duration,
    ) -> BoxFuture<'_, Vec<Result<Outcome, ProposeError>>> {
        Box::pin(async move {
            let admission = Admission::filter_commands(&mut commands, &self.inner.is_newest_version, |read| {
                self.with_ledger(read)
            });
            let encoded = EncodedCommand::encode_all(&commands);
            drop(commands);
            admission.merge_results(self.inner.proposer.queue.submit(encoded, timeout, false).await)
        })
    }

    /// Proves the random draws of `visits` in parallel. This node then applies them without verifying them. Returns no
    /// proofs if the runtime is shutting down.
    pub fn prove_draws(
        &self,
        key: SecretKey,
        visits: Vec<(EquipmentId, InspectionNo)>,
    ) -> BoxFuture<'_, Vec<draw::Proof>> {
        let replica = self.replica();
        Box::pin(async move { replica.own_draws.prove(replica.blocking, &key, &visits).await })
    }

    /// Runs `read` on the latest ledger state, without creating an immutable view as [`Consensus::view`] does. Use this
    /// for frequent, short lookups: it blocks the state machine while it runs.
    pub fn with_ledger<T>(&self, read: impl FnOnce(&Ledger) -> T) -> T {
        self.inner.replica.ledger.read(read)
    }

    /// Subscribes to the number of entries in the decision log.
    pub fn watch_log_size(&self) -> watch::Receiver<u64> {
        self.inner.replica.log_size.subscribe()
    }

    /// Subscribes to the last applied Raft index plus one. This also advances for Raft entries that add nothing to the
    /// decision log.
    pub fn watch_applied(&self) -> watch::Receiver<u64> {
        self.inner.replica.applied.subscribe()
    }

    /// Subscribes to leadership changes.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.inner.leadership.clone()
    }

    /// Returns whether this node considers itself the leader.
    pub fn is_leader(&self) -> bool {
        self.inner.leadership.borrow().leader == Some(self.inner.node)
    }

    /// This node's id.
    pub fn node(&self) -> u64 {
        self.inner.node
    }

    /// Returns the random id of this node's data directory, which changes if the directory is wiped.
    pub fn incarnation(&self) -> Incarnation {
        self.inner.incarnation
    }

    /// Compares another replica's Merkle `root` with the root that this replica's decision log had at `size` entries.
    pub fn check_root(&self, size: u64, root: &Digest) -> RootComparison {
        self.inner.replica.check_root(size, root)
    }

    /// Triggers a snapshot and waits until one covers everything applied before the call. The duration depends on the
    /// disk, so the caller should apply a timeout.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub fn take_snapshot(&self) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move { snapshotting::take(&self.inner.raft, &self.inner.replica).await })
    }

    /// Returns the Raft index and the file content of a snapshot of the current state, without storing it.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    #[doc(hidden)]
    pub fn encode_snapshot(&self) -> BoxFuture<'_, std::io::Result<(u64, Vec<u8>)>> {
        Box::pin(snapshotting::encode(&self.inner.raft))
    }

    /// Resolves with the reason for a fatal error, such as a disk failure, a damaged file or a diverged replica. The
    /// process must then exit.
    pub fn wait_for_fatal_error(&self) -> impl Future<Output = String> + Send + use<> {
        let mut fatal = self.inner.replica.fatal.subscribe();
        async move {
            loop {
                if let Some(reason) = &*fatal.borrow_and_update() {
                    return reason.clone();
                }
                if fatal.changed().await.is_err() {
                    // The node shut down cleanly, so never resolve.
                    return std::future::pending().await;
                }
            }
        }
    }

    /// Reports a fatal error detected outside this crate, such as a log root that differs from the majority's.
    pub fn report_fatal_error(&self, reason: impl Into<String>) {
        self.inner.replica.set_fatal(reason);
    }

    /// Stops all tasks and unlocks the data directory. Pending proposals fail with [`ProposeError::Unknown`] or
    /// [`ProposeError::Stopped`].
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let deadline = Instant::now() + SHUTDOWN_TIMEOUT;
            // Cancel the tasks, then stop Raft, so that their pending Raft calls fail instead of hanging.
            self.inner.stop.cancel();
            if timeout_at(deadline, self.inner.raft.shutdown()).await.is_err() {
                tracing::warn!("Raft did not stop in time");
            }
            if timeout_at(deadline, self.inner.tasks.wait()).await.is_err() {
                tracing::warn!("tasks of consensus did not stop in time");
            }
            self.inner.index.close();
            let storage = self.inner.storage.lock().unwrap_or_else(PoisonError::into_inner).take();
            if let Some(storage) = storage
                && timeout_at(deadline, storage.log.close()).await.is_err()
            {
                tracing::warn!(
                    "the Raft log did not close in time; its directory stays locked until the process exits"
                );
                std::mem::forget(storage);
            }
        })
    }

    fn default_timeout(&self) -> Duration {
        self.inner.default_timeout
    }

    fn lease(&self) -> Duration {
        self.inner.lease
    }

    /// Waits until any leader lease granted before this node's restart has expired. Leases are not persisted, so voting
    /// earlier could elect a new leader while the old one still serves lease reads.
    async fn wait_for_prior_leases(&self) {
        if let Some(until) = self.inner.prior_lease_expiry {
            tokio::time::sleep_until(until).await;
        }
    }

    fn raft(&self) -> &Raft {
        &self.inner.raft
    }

    fn replica(&self) -> &Arc<Replica> {
        &self.inner.replica
    }

    fn proposer(&self) -> &Proposer {
        &self.inner.proposer
    }

    fn peers(&self) -> &Peers {
        &self.inner.peers
    }

    pub(crate) fn fetcher(&self) -> &Fetcher {
        &self.inner.fetcher
    }

    fn index(&self) -> &Arc<Index> {
        &self.inner.index
    }

    pub(crate) fn readings(&self) -> &ReadingStore {
        &self.inner.readings
    }

    fn stop_token(&self) -> &CancellationToken {
        &self.inner.stop
    }

    fn raft_bytes(&self) -> u64 {
        let storage = self.inner.storage.lock().unwrap_or_else(PoisonError::into_inner);
        storage.as_ref().map_or(0, |storage| storage.log.disk_bytes())
    }
}
