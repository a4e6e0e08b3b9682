//! The raw readings behind conclusions, each on the disks of two or more nodes.
//!
//! Which ones is a rule of the domain ([`Layout`]) that every node follows by itself. New readings are there before the evidence
//! that names them is recorded. What a node has to have and lacks, because another one was lost, joined or was away, it finds in
//! the decision log and copies from whoever has it.
//!
//! | file | idea |
//! |---|---|
//! | `mod` | reading them back, from here or elsewhere |
//! | `keep` | new ones, on the nodes that they belong on |
//! | `copying` | old ones that belong here and are missing |
//! | `deleting` | what the port's rules no longer keep |
//! | `lost` | what no node has, until it is imported |
//! | `progress` | how far copying is, across restarts |
//! | `repair` | readings that were here and are damaged or gone |

mod copying;
mod deleting;
mod keep;
mod lost;
mod progress;
mod repair;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use portcullis_domain::id::{Digest, InspectionNo, NodeId};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::replica_placement::Layout;
use portcullis_transfer::Activity;
use tokio::sync::watch;
use tokio_util::task::TaskTracker;

use crate::blobs::Blobs;
use crate::catch_up::fetch::{Fetcher, NoBlob};
use crate::index::Index;
use crate::proposals::append::Clock;
use crate::storage::disk::Disk;

pub(crate) use self::lost::PAGE as LOST_PAGE;

/// How far a node is with the readings that it has to have.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Copies {
    /// The nodes on which readings are kept, as this one sees it.
    pub keepers: Vec<NodeId>,
    /// Entries of the decision log that were looked through for readings that belong here.
    pub checked: u64,
    /// Entries whose deletions were carried out here.
    pub deleted: u64,
    /// Of those that belong here, so many are still to be copied.
    pub missing: u64,
    /// So many are here alone, because no other node keeps readings.
    pub alone: u64,
    /// So many are on no node any more. Of the nodes that each belongs on, the first counts it.
    pub lost: u64,
}

/// The readings of one node. Clones are the same.
#[derive(Clone)]
pub(crate) struct Readings(Arc<Inner>);

struct Inner {
    me: NodeId,
    blobs: Blobs,
    fetcher: Fetcher,
    index: Arc<Index>,
    clock: Clock,
    disk: Arc<dyn Disk>,
    /// Where `progress` is kept.
    progress: PathBuf,
    tasks: TaskTracker,
    copies: watch::Sender<Copies>,
    /// The lost readings that this node counts, as far as they are remembered.
    lost: Mutex<BTreeMap<Digest, InspectionNo>>,
    repairs: Mutex<repair::Repairs>,
}

impl Readings {
    pub(crate) fn new(
        blobs: Blobs,
        fetcher: Fetcher,
        index: Arc<Index>,
        clock: Clock,
        disk: Arc<dyn Disk>,
        progress: PathBuf,
        tasks: TaskTracker,
    ) -> Self {
        Self(Arc::new(Inner {
            me: NodeId(fetcher.peers.node()),
            blobs,
            fetcher,
            index,
            clock,
            disk,
            progress,
            tasks,
            copies: watch::channel(Copies::default()).0,
            lost: Mutex::default(),
            repairs: Mutex::default(),
        }))
    }

    /// How far this node is.
    pub(crate) fn copies(&self) -> Copies {
        self.0.copies.borrow().clone()
    }

    /// What is on this node's disk; `None` when it is not here, or not whole any more.
    pub(crate) async fn here(&self, digest: Digest) -> io::Result<Option<Bytes>> {
        let blobs = self.0.blobs.clone();
        self.0.fetcher.replica.blocking.run(move || blobs.get(digest)).await
    }

    /// From this node's disk, or else from another node.
    pub(crate) async fn get(&self, digest: Digest) -> io::Result<Result<Bytes, NoBlob>> {
        // A disk that cannot read it is one more reason to ask the others.
        let here = self.here(digest).await;
        if let Ok(Some(content)) = here {
            return Ok(Ok(content));
        }
        let elsewhere = self.0.fetcher.blob(digest, &Activity::default()).await;
        match (here, elsewhere) {
            (Err(error), Err(_)) => Err(error),
            (_, elsewhere) => Ok(elsewhere),
        }
    }

    /// Nodes on which readings are kept now.
    pub(crate) fn keepers(&self) -> Vec<NodeId> {
        self.layout().nodes()
    }

    /// The same with their zones and the number of copies.
    pub(crate) fn layout(&self) -> Layout {
        let now = (self.0.clock)();
        let replica = &self.0.fetcher.replica;
        // A clock that may not stamp the log is not asked for ages either.
        let layout = |ledger: &Ledger| Layout::of(ledger, now.unwrap_or_else(|| ledger.now()));
        replica.ledger.read(layout)
    }
}
