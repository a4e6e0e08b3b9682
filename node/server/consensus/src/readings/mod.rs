//! Replicated storage for the raw readings that conclusions are based on. Each reading is stored on two or more nodes.
//!
//! Every node computes the placement independently from the domain's [`Layout`]. New readings are replicated before the
//! evidence that refers to them is recorded. After a node is lost, joins or was offline, each node scans the decision
//! log for assigned readings that it lacks and copies them from its peers.
//!
//! | file | purpose |
//! |---|---|
//! | `mod` | reads from the local disk or a peer |
//! | `replicate` | stores new readings on their assigned nodes |
//! | `copying` | fetches older readings that are assigned to this node but missing |
//! | `deleting` | enforces the retention rules |
//! | `lost` | tracks readings that no node has, until they are imported |
//! | `progress` | persists the copy task's progress across restarts |
//! | `repair` | finds local readings that are corrupt or have disappeared |

mod copying;
mod deleting;
mod lost;
mod progress;
mod repair;
mod replicate;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use portcullis_domain::id::{Digest, InspectionNo, NodeId};
use portcullis_ledger::Ledger;
use portcullis_ledger::replica_placement::Layout;
use portcullis_transfer::Activity;
use tokio::sync::watch;
use tokio_util::task::TaskTracker;

use crate::blobs::Blobs;
use crate::catch_up::fetch::{BlobFetchError, Fetcher};
use crate::index::Index;
use crate::proposals::append::Clock;
use crate::storage::disk::Disk;

pub(crate) use self::lost::PAGE_SIZE as LOST_PAGE;

/// Replication status of the readings assigned to a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReadingReplicationStatus {
    /// The nodes that store readings, in this node's view.
    pub keepers: Vec<NodeId>,
    /// Number of decision log entries scanned for readings assigned to this node.
    pub checked: u64,
    /// This node has applied the deletions in all log entries before this entry number.
    pub deleted: u64,
    /// Number of assigned readings that still have to be copied.
    pub missing: u64,
    /// Number of readings whose only copy is on this node, because no other node stores readings.
    pub alone: u64,
    /// Number of readings that no node has any more. Each is counted only by the first node that it is assigned to.
    pub lost: u64,
}

/// A node's reading store. Clones share its state.
#[derive(Clone)]
pub(crate) struct ReadingStore(Arc<Inner>);

struct Inner {
    node_id: NodeId,
    blobs: Blobs,
    fetcher: Fetcher,
    index: Arc<Index>,
    clock: Clock,
    disk: Arc<dyn Disk>,
    progress_path: PathBuf,
    tasks: TaskTracker,
    status_tx: watch::Sender<ReadingReplicationStatus>,
    /// The lost readings that this node counts, up to a size limit.
    lost: Mutex<BTreeMap<Digest, InspectionNo>>,
    repairs: Mutex<repair::Repairs>,
}

impl ReadingStore {
    pub(crate) fn new(
        blobs: Blobs,
        fetcher: Fetcher,
        index: Arc<Index>,
        clock: Clock,
        disk: Arc<dyn Disk>,
        progress_path: PathBuf,
        tasks: TaskTracker,
    ) -> Self {
        Self(Arc::new(Inner {
            node_id: NodeId(fetcher.peers.node()),
            blobs,
            fetcher,
            index,
            clock,
            disk,
            progress_path,
            tasks,
            status_tx: watch::channel(ReadingReplicationStatus::default()).0,
            lost: Mutex::default(),
            repairs: Mutex::default(),
        }))
    }

    pub(crate) fn filter_bytes(&self) -> usize {
        self.0.blobs.filter_bytes()
    }

    /// Returns this node's replication status.
    pub(crate) fn replication_status(&self) -> ReadingReplicationStatus {
        self.0.status_tx.borrow().clone()
    }

    /// Reads a reading from the local disk. Returns `None` if it is absent or corrupt.
    pub(crate) async fn get_local(&self, digest: Digest) -> io::Result<Option<Bytes>> {
        let blobs = self.0.blobs.clone();
        self.0.fetcher.replica.blocking.run(move || blobs.get(digest)).await
    }

    /// Reads a reading from the local disk, falling back to other nodes.
    pub(crate) async fn get(&self, digest: Digest) -> io::Result<Result<Bytes, BlobFetchError>> {
        // Fall back to the peers on a local I/O error too.
        let local = self.get_local(digest).await;
        if let Ok(Some(content)) = local {
            return Ok(Ok(content));
        }
        let remote = self.0.fetcher.fetch_blob(digest, &Activity::default()).await;
        match (local, remote) {
            (Err(error), Err(_)) => Err(error),
            (_, remote) => Ok(remote),
        }
    }

    /// Returns the nodes that currently store readings.
    pub(crate) fn replica_nodes(&self) -> Vec<NodeId> {
        self.layout().nodes()
    }

    /// Returns the nodes that currently store readings, with their zones and the replication factor.
    pub(crate) fn layout(&self) -> Layout {
        let now = (self.0.clock)();
        let replica = &self.0.fetcher.replica;
        // The layout depends on the current time. While the clock is not trusted, use the latest timestamp in the log.
        let layout = |ledger: &Ledger| Layout::of(ledger, now.unwrap_or_else(|| ledger.now()));
        replica.ledger.read(layout)
    }
}
