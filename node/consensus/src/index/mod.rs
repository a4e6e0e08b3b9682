//! Keeps the index store up to date by following the decision log from where the store was left.
//!
//! Neither start nor apply waits for it: the store is opened in the background, and what it holds is always a prefix of the
//! log, so a lost store is made again by the same loop, from number 0.
//!
//! | file | idea |
//! |---|---|
//! | `mod` | following the log |
//! | `by_inspection` | the entries about each inspection |
//! | `state_store` | the seam to the store, and its keys |
//! | `sled_store` | the store on sled |

pub(crate) mod by_inspection;
#[allow(clippy::disallowed_methods, reason = "sled does its own I/O")]
pub(crate) mod sled_store;
pub(crate) mod state_store;

use std::io;
use std::panic::AssertUnwindSafe;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use portcullis_domain::id::InspectionNo;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use crate::catch_up::entries::read_entries;
use crate::catch_up::fetch::Fetcher;
use crate::decision_log::load::LogLoad;
use crate::errors::ReadError;
use crate::index::by_inspection::PostingLists;
use crate::index::sled_store::{SledStore, mark_damaged, move_aside};
use crate::index::state_store::{StateStore, inspection_key};
use crate::state::checkpoint::Checkpoint;
use crate::state::replay_check::check_replay;
use crate::state::replica::Replica;
use crate::storage::remedy::remedy;

/// Entries in one batch. While the store is made again most inspections open and close within one, and are written once.
const BATCH: usize = 4 * 1024;
/// Entries asked for at once.
const READ: usize = 1024;
/// Time between batches, unless somebody waits: a batch costs wake-ups of several threads, a few entries more cost little.
const REST: Duration = Duration::from_millis(50);
/// Beside a busy log the index lags, and catches up in the next lull or when somebody asks it something: entries in one batch
/// then, and how many times as long as the batch took it rests after it.
const BUSY_BATCH: usize = 1024;
const BUSY_REST: u32 = 100;
/// The longest rest: a batch that the disk held up says nothing about the machine.
const REST_MAX: Duration = Duration::from_secs(3);
/// The store is made durable after this time or this many entries.
const FLUSH_AFTER: Duration = Duration::from_millis(500);
const FLUSH_ENTRIES: u64 = 10_000;
/// Pause before entries that could not be had are asked for again.
const RETRY: Duration = Duration::from_millis(500);
/// How long a question waits for the index to catch up.
const PATIENCE: Duration = Duration::from_secs(2);

/// Opens a store of indexes in a folder. Blocks.
pub type OpenStore = Arc<dyn Fn(&Path) -> io::Result<Arc<dyn StateStore>> + Send + Sync>;

/// The production store.
pub fn sled_opener() -> OpenStore {
    Arc::new(|folder| {
        let store = SledStore::open(folder)?;
        if let Err(error) = store.checkpoint().and_then(|_| state_store::indexed(&store)) {
            drop(store);
            let aside = move_aside(folder)?;
            tracing::error!(%error, aside = %aside.display(), "the index store is damaged; it was moved aside and is being rebuilt");
            return Ok(Arc::new(SledStore::open(folder)?));
        }
        Ok(Arc::new(store))
    })
}

/// The index of one replica.
pub(crate) struct Index {
    folder: PathBuf,
    open: OpenStore,
    store: Mutex<Option<Arc<dyn StateStore>>>,
    /// Entries that can be found; none while the store is being opened.
    indexed: watch::Sender<Option<u64>>,
    /// Somebody waits for the newest entries to be found.
    wanted: Notify,
}

/// What was written and is not durable yet.
struct Unflushed {
    since: Instant,
    entries: u64,
}

impl Index {
    pub(crate) fn new(folder: PathBuf, open: OpenStore) -> Self {
        Index {
            folder,
            open,
            store: Mutex::default(),
            indexed: watch::channel(None).0,
            wanted: Notify::new(),
        }
    }

    fn store(&self) -> Option<Arc<dyn StateStore>> {
        self.store.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Lets go of the store, so that another process can open it.
    pub(crate) fn close(&self) {
        let store = self.store.lock().unwrap_or_else(PoisonError::into_inner).take();
        // sled writes once more when it is dropped, and panics if that fails. A node with a disk that has failed would hang
        // there instead of ending.
        if std::panic::catch_unwind(AssertUnwindSafe(|| drop(store))).is_err() {
            tracing::warn!(folder = %self.folder.display(), "the index store could not be closed cleanly");
        }
    }

    pub(crate) fn disk_bytes(&self) -> u64 {
        self.store().map_or(0, |store| store.disk_bytes())
    }

    /// Opens the store and follows the log until stopped. An error of the store is final for the node, and so is a replica
    /// that is not what it was when the store was last written.
    pub(crate) async fn run(self: Arc<Self>, fetcher: Fetcher, stop: CancellationToken) -> io::Result<()> {
        let replica = Arc::clone(&fetcher.replica);
        let noted = self.open(&replica).await?;
        let compare = async {
            match noted {
                Some(noted) => check_replay(Arc::clone(&replica), noted, stop.clone()).await,
                None => Ok(()),
            }
        };
        tokio::try_join!(compare, self.follow(&fetcher, &stop))?;
        Ok(())
    }

    async fn open(&self, replica: &Replica) -> io::Result<Option<Checkpoint>> {
        let (open, folder) = (Arc::clone(&self.open), self.folder.clone());
        let opening = move || {
            let store = open(&folder)?;
            let checkpoint = store.checkpoint()?;
            let indexed = state_store::indexed(&*store)?;
            Ok((store, checkpoint, indexed))
        };
        let since = Instant::now();
        let (store, checkpoint, indexed) = replica.blocking.run(opening).await.map_err(|error| {
            io::Error::new(
                error.kind(),
                format!(
                    "the index store {} cannot be opened: {error}; check the disk, its free space and the directory \
                     permissions, then restart; the index can be rebuilt, so it is safe to move the directory aside",
                    self.folder.display()
                ),
            )
        })?;
        tracing::info!(
            ms = since.elapsed().as_millis(),
            entries = indexed,
            "the index store is open"
        );
        *self.store.lock().unwrap_or_else(PoisonError::into_inner) = Some(store);
        self.indexed.send_replace(Some(indexed));
        Ok(checkpoint)
    }

    async fn follow(&self, fetcher: &Fetcher, stop: &CancellationToken) -> io::Result<()> {
        let replica = &*fetcher.replica;
        let mut applied = replica.applied.subscribe();
        // What was replayed before this began has to be indexed also when nothing new is applied.
        applied.mark_changed();
        let mut posting_lists = PostingLists::default();
        let mut unflushed: Option<Unflushed> = None;
        let mut load = LogLoad::new(replica.ledger.checkpoint().log_size);
        let mut asked = false;
        loop {
            let behind = self.indexed() < replica.ledger.checkpoint().log_size;
            let retry_at = behind.then(|| Instant::now() + RETRY);
            let flush_at = unflushed.as_ref().map(|unflushed| unflushed.since + FLUSH_AFTER);
            tokio::select! {
                changed = applied.changed() => if changed.is_err() { break },
                () = sleep_until(flush_at) => {}
                () = sleep_until(retry_at) => {}
                () = std::future::ready(()), if asked && behind => {}
                () = stop.cancelled() => break,
            }
            let begun = Instant::now();
            let head = replica.ledger.checkpoint();
            // Bundles that are being fetched come first too: until they are here this replica cannot answer for its log.
            let fetching = !replica.decision_log.bundles.missing(1).is_empty();
            let busy = (load.busy(head.log_size) || fetching) && !asked;
            let most = if busy { BUSY_BATCH } else { BATCH };
            // The other way round, the store is ahead of what has been replayed so far.
            while self.indexed() <= head.log_size {
                let from = self.indexed();
                let (kept, written) = self.step(fetcher, stop, posting_lists, head, most).await?;
                posting_lists = kept;
                let Some(checkpoint) = written else { break };
                let sum = unflushed.get_or_insert_with(|| Unflushed {
                    since: Instant::now(),
                    entries: 0,
                });
                sum.entries += self.indexed() - from;
                // Also while the store is made again from number 0, so that it goes on from there after the next start.
                if unflushed.take_if(|sum| sum.entries >= FLUSH_ENTRIES).is_some() {
                    self.flush(replica).await?;
                }
                if checkpoint.is_some() || busy {
                    break;
                }
            }
            if unflushed.take_if(|sum| sum.since.elapsed() >= FLUSH_AFTER).is_some() {
                self.flush(replica).await?;
            }
            // The log does not wait for the index, so the index must not take the machine from the log.
            let rest = if busy { begun.elapsed() * BUSY_REST } else { REST };
            tokio::select! {
                () = tokio::time::sleep(rest.clamp(REST, REST_MAX)) => asked = false,
                () = self.wanted.notified() => asked = true,
                () = stop.cancelled() => break,
            }
        }
        match unflushed {
            Some(_) => self.flush(replica).await,
            None => Ok(()),
        }
    }

    /// How many entries can be found.
    pub(crate) fn indexed(&self) -> u64 {
        self.indexed.borrow().unwrap_or(0)
    }

    async fn flush(&self, replica: &Replica) -> io::Result<()> {
        if let Some(store) = self.store() {
            let flushed = replica.blocking.run(move || store.flush()).await;
            self.noted(flushed)?;
        }
        Ok(())
    }

    /// Says which folder failed and what to do. Leaves a note for the next start when the store itself seems damaged: it is made
    /// again then, instead of failing in the same way for ever.
    fn noted<T>(&self, result: io::Result<T>) -> io::Result<T> {
        use io::ErrorKind::{PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull};
        result.map_err(|error| {
            let what_next = match error.kind() {
                StorageFull | QuotaExceeded | ReadOnlyFilesystem | PermissionDenied => remedy(&error),
                _ => {
                    mark_damaged(&self.folder);
                    "restart the node to rebuild the index from the decision log"
                }
            };
            let text = format!(
                "cannot write the index in {}: {error}; {what_next}",
                self.folder.display()
            );
            io::Error::new(error.kind(), text)
        })
    }

    /// Writes one batch of entries towards the head, with a checkpoint when it gets there. `None` when it had to stop or
    /// entries cannot be had now.
    async fn step(
        &self,
        fetcher: &Fetcher,
        stop: &CancellationToken,
        mut posting_lists: PostingLists,
        head: Checkpoint,
        most: usize,
    ) -> io::Result<(PostingLists, Option<Option<Checkpoint>>)> {
        let from = self.indexed();
        let mut entries: Vec<(u64, Bytes)> = Vec::new();
        let mut next = from;
        while next < head.log_size && entries.len() < most {
            let want = usize::try_from(head.log_size - next)
                .unwrap_or(READ)
                .min(READ)
                .min(most);
            let read = tokio::select! {
                read = read_entries(fetcher, next, want) => read,
                () = stop.cancelled() => return Ok((posting_lists, None)),
            };
            match read {
                Ok(read) => entries.extend(read),
                Err(ReadError::Storage(error)) => return Err(io::Error::other(error)),
                Err(error) if entries.is_empty() => {
                    tracing::warn!(%error, "the index is waiting for decision log entries");
                    return Ok((posting_lists, None));
                }
                // What there is goes in first.
                Err(_) => break,
            }
            next = from + entries.len() as u64;
        }
        let checkpoint = (next == head.log_size).then_some(head);
        let Some(store) = self.store() else {
            return Ok((posting_lists, None));
        };
        let writing = move || {
            let mut batch = posting_lists.index(&*store, &entries)?;
            batch.checkpoint = checkpoint;
            store.apply(batch)?;
            Ok(posting_lists)
        };
        let written = fetcher.replica.blocking.run(writing).await;
        let posting_lists = self.noted(written)?;
        self.indexed.send_replace(Some(next));
        Ok((posting_lists, Some(checkpoint)))
    }

    /// Numbers of all entries about an inspection, ascending.
    pub(crate) async fn course(&self, replica: &Replica, inspection: InspectionNo) -> Result<Vec<u64>, ReadError> {
        let store = self.current(replica).await?;
        let look = move || by_inspection::entries(&store.get(&inspection_key(inspection.0))?.unwrap_or_default());
        let entries = replica.blocking.run(look).await;
        entries.map_err(|error| ReadError::Storage(error.to_string()))
    }

    /// The store, once everything in the current view can be found in it.
    pub(crate) async fn current(&self, replica: &Replica) -> Result<Arc<dyn StateStore>, ReadError> {
        let size = replica.ledger.checkpoint().log_size;
        let mut indexed = self.indexed.subscribe();
        self.wanted.notify_one();
        let reached = indexed.wait_for(|indexed| indexed.is_some_and(|indexed| indexed >= size));
        match timeout(PATIENCE, reached).await {
            Ok(Ok(_)) => self.store().ok_or(ReadError::Stopped),
            Ok(Err(_)) => Err(ReadError::Stopped),
            Err(_) => Err(ReadError::IndexBehind {
                indexed: *self.indexed.borrow(),
                size,
            }),
        }
    }
}

impl std::fmt::Debug for Index {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Index")
            .field("folder", &self.folder)
            .finish_non_exhaustive()
    }
}

async fn sleep_until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}
