//! The handle of a node, and everything that one does with it. Uses all other folders; none of them uses it.
//!
//! | file | idea |
//! |---|---|
//! | `mod` | the handle: proposing, watching, stopping |
//! | `open` | from settings to a node that takes part |
//! | `read` | the ledger: as applied here, or with everything that was acknowledged before |
//! | `entries`, `lookup` | the decision log: by number, and by inspection, container and time |
//! | `readings` | raw readings: kept on two nodes, and given back |
//! | `membership`, `holding` | members and leadership; would the decision log survive without one |
//! | `scrub` | finding damage in bundles, readings and the newest snapshot |
//! | `status` | how the node is doing |
//! | `server`, `copies_server` | what other nodes ask of it |

mod copies_server;
pub(crate) mod entries;
pub(crate) mod holding;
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
use portcullis_domain::id::{Digest, Incarnation};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::outcome::Outcome;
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
use crate::proposals::queue::Room;
use crate::raft_log::LogStore;
use crate::raft_log::proposal::EncodedCommand;
use crate::readings::Readings;
use crate::settings::Settings;
use crate::state::replica::Replica;
use crate::state::roots::Agreement;
use crate::state::snapshotting;
use crate::state::state_machine::Raft;
use crate::storage::data_folder::DataFolder;

/// How long shutting down waits for its tasks.
const SHUTDOWN: Duration = Duration::from_secs(10);

/// The replicated core of one node. Clones are cheap and mean the same node.
#[derive(Clone)]
pub struct Consensus {
    inner: Arc<Inner>,
}

struct Inner {
    node: u64,
    incarnation: Incarnation,
    patience: Duration,
    /// How long a leader may trust that a quorum has confirmed it.
    lease: Duration,
    /// Until when this node has to keep what it may have promised a leader before it was restarted.
    promises_until: Option<Instant>,
    raft: Raft,
    replica: Arc<Replica>,
    proposer: Arc<Proposer>,
    peers: Peers,
    fetcher: Fetcher,
    index: Arc<Index>,
    leaf_cache: crate::LeafCache,
    readings: Readings,
    leadership: watch::Receiver<Leadership>,
    stop: CancellationToken,
    tasks: TaskTracker,
    held: Mutex<Option<Held>>,
}

/// What another process may use once this node has shut down.
struct Held {
    log: LogStore,
    _data_folder: DataFolder,
}

impl Drop for Held {
    fn drop(&mut self) {
        // Others may still hold the log; its writer must be gone before the lock of the folder is.
        self.log.end();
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
    /// Opens the node's folder, restores its state from snapshot and log, and takes part in the cluster as soon as
    /// [`Consensus::routes`] is mounted. Needs a tokio runtime.
    ///
    /// # Errors
    /// Everything that makes the folder unfit; each says what to do.
    pub fn open(settings: Settings, connector: Connector) -> BoxFuture<'static, Result<Self, OpenError>> {
        // In a box: else Raft would be compiled again with whoever awaits it.
        Box::pin(open::open(settings, connector))
    }

    /// Has commands applied, from any node, and returns the outcome of each, in their order. They are stamped by the leader;
    /// `Command::at` of what is given does not matter. They need not end up side by side in the log.
    ///
    /// # Errors
    /// For each command by itself; [`ProposeError::Unknown`] means that it may still take effect.
    pub fn propose(&self, commands: Vec<Command>) -> BoxFuture<'_, Vec<Result<Outcome, ProposeError>>> {
        Box::pin(async move { self.propose_within(commands, self.inner.patience).await })
    }

    /// Waits for places in the queue. For a stream of commands, which is made to wait before it sends more instead of being
    /// refused; streams together get half of the queue. `bytes`: what the commands have together.
    pub fn room(&self, commands: usize, bytes: usize) -> BoxFuture<'_, Room> {
        Box::pin(async move { self.inner.proposer.queue.room(commands, bytes).await })
    }

    /// Places in the queue for a stream of commands, as [`Consensus::room`] gives them, if they are free.
    pub fn room_now(&self, commands: usize, bytes: usize) -> Option<Room> {
        self.inner.proposer.queue.room_now(commands, bytes)
    }

    /// Like [`Consensus::propose`], with a deadline of its own.
    ///
    /// # Errors
    /// As there.
    pub fn propose_within(
        &self,
        mut commands: Vec<Command>,
        patience: Duration,
    ) -> BoxFuture<'_, Vec<Result<Outcome, ProposeError>>> {
        Box::pin(async move {
            let admission = Admission::of(&mut commands, |look| self.peek(look));
            let encoded = EncodedCommand::all(&commands);
            drop(commands);
            admission.answers(self.inner.proposer.queue.submit(encoded, patience, false).await)
        })
    }

    /// Looks something up in the newest state without freezing it, as [`Consensus::view`] does: for what is asked often and
    /// found at once. Applying waits meanwhile.
    pub fn peek<T>(&self, look: impl FnOnce(&Ledger) -> T) -> T {
        self.inner.replica.ledger.read(look)
    }

    /// Number of entries in the decision log, each time it has grown.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.inner.replica.changes.subscribe()
    }

    /// Index of the last applied Raft entry plus one, each time one was applied, also those without an entry in the decision
    /// log.
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.inner.replica.applied.subscribe()
    }

    /// Who leads, each time that changes.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.inner.leadership.clone()
    }

    /// Does this node lead, as far as it knows?
    pub fn leads(&self) -> bool {
        self.inner.leadership.borrow().leader == Some(self.inner.node)
    }

    /// This node's id.
    pub fn node(&self) -> u64 {
        self.inner.node
    }

    /// The incarnation of this node's data folder.
    pub fn incarnation(&self) -> Incarnation {
        self.inner.incarnation
    }

    /// Compares another replica's log with this one.
    pub fn check_root(&self, size: u64, root: &Digest) -> Agreement {
        self.inner.replica.check_root(size, root)
    }

    /// Takes a snapshot now instead of when it is due. Returns when there is one of everything that was applied at the call,
    /// which is up to the disk: the caller sets the deadline.
    ///
    /// # Errors
    /// When the node has stopped.
    pub fn snapshot(&self) -> BoxFuture<'_, Result<(), ChangeError>> {
        Box::pin(async move { snapshotting::take(&self.inner.raft, &self.inner.replica).await })
    }

    /// Resolves with the reason when this node cannot go on: a disk that fails, a file that is damaged, a replica that differs
    /// from what it was. The process has to stop then.
    pub fn fatal(&self) -> impl Future<Output = String> + Send + use<> {
        let mut fatal = self.inner.replica.fatal.subscribe();
        async move {
            loop {
                if let Some(reason) = &*fatal.borrow_and_update() {
                    return reason.clone();
                }
                if fatal.changed().await.is_err() {
                    // Shut down without a reason.
                    return std::future::pending().await;
                }
            }
        }
    }

    /// Makes this node stop for a reason that was found elsewhere, for example a root that differs from the majority's.
    pub fn stop_for(&self, reason: impl Into<String>) {
        self.inner.replica.stop_for(reason);
    }

    /// Stops everything and frees the folder. Proposals that wait get [`ProposeError::Unknown`] or
    /// [`ProposeError::Stopped`].
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let deadline = Instant::now() + SHUTDOWN;
            // First the tasks that use Raft, then Raft: what they ask then fails instead of hanging.
            self.inner.stop.cancel();
            if timeout_at(deadline, self.inner.raft.shutdown()).await.is_err() {
                tracing::warn!("Raft did not stop in time");
            }
            if timeout_at(deadline, self.inner.tasks.wait()).await.is_err() {
                tracing::warn!("tasks of consensus did not stop in time");
            }
            self.inner.index.close();
            let held = self.inner.held.lock().unwrap_or_else(PoisonError::into_inner).take();
            if let Some(held) = held
                && timeout_at(deadline, held.log.close()).await.is_err()
            {
                tracing::warn!(
                    "the Raft log did not close in time; its directory stays locked until the process exits"
                );
                std::mem::forget(held);
            }
        })
    }

    /// How long a caller waits who says nothing about it.
    fn patience(&self) -> Duration {
        self.inner.patience
    }

    fn lease(&self) -> Duration {
        self.inner.lease
    }

    /// Resolves when every lease has run out that this node granted before it was restarted: it has forgotten whom it promised
    /// not to elect another leader, and that leader may still answer reads on it.
    async fn keep_promises(&self) {
        if let Some(until) = self.inner.promises_until {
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

    pub(crate) fn readings(&self) -> &Readings {
        &self.inner.readings
    }

    fn stopped(&self) -> &CancellationToken {
        &self.inner.stop
    }

    fn raft_bytes(&self) -> u64 {
        let held = self.inner.held.lock().unwrap_or_else(PoisonError::into_inner);
        held.as_ref().map_or(0, |held| held.log.disk_bytes())
    }
}
