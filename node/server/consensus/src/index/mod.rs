//! Maintains the index store by following the decision log from the last indexed entry.
//!
//! Indexing runs in the background and delays neither startup nor the state machine. The store always covers a prefix
//! of the log, so the same loop rebuilds a lost store from entry 0.
//!
//! | module | purpose |
//! |---|---|
//! | `mod` | the indexing loop |
//! | `by_inspection` | posting lists of each inspection's entries |
//! | `state_store` | the storage trait and key layout |
//! | `sled_store` | the sled implementation |
//! | `blocks` | packing of many keys into one sled value |

mod blocks;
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
use crate::decision_log::leaf_cache::LeafCache;
use crate::decision_log::load::LogLoad;
use crate::errors::ReadError;
use crate::index::sled_store::{SledStore, mark_damaged, move_aside};
use crate::index::state_store::{StateStore, inspection_key};
use crate::state::checkpoint::Checkpoint;
use crate::state::replay_check::check_replay;
use crate::state::replica::Replica;
use crate::storage::disk::Disk;
use crate::storage::remedy::remedy;

/// Large, so that a rebuild rewrites each block of the store only a few times. The entries take about 10 MB.
const BATCH_ENTRIES: usize = 32 * 1024;
const ENTRIES_PER_READ: usize = 1024;
/// Pause between batches, unless a query is waiting. Each batch wakes several threads, whereas extra entries in a batch
/// are cheap.
const MIN_PAUSE: Duration = Duration::from_millis(50);
/// The smaller batch size used while the log is busy. The indexer catches up when the load drops or a query arrives.
const BUSY_BATCH_ENTRIES: usize = 1024;
/// While the log is busy, the indexer pauses after each batch for this multiple of the batch's duration.
const BUSY_PAUSE_FACTOR: u32 = 100;
/// Caps the pause, because a batch may have been slowed by a disk stall rather than by load.
const MAX_PAUSE: Duration = Duration::from_secs(3);
/// The store is flushed after this time or after `FLUSH_ENTRIES` entries, whichever comes first.
const FLUSH_AFTER: Duration = Duration::from_millis(500);
const FLUSH_ENTRIES: u64 = 10_000;
/// Delay before retrying a read of unavailable entries.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// After a full disk, indexing resumes once this much is free.
const RESUME_MIN_FREE_BYTES: u64 = 16 << 20;
const FREE_SPACE_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// How long a query waits for the index to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// A blocking function that opens an index store in a directory.
pub type StoreOpener = Arc<dyn Fn(&Path) -> io::Result<Arc<dyn StateStore>> + Send + Sync>;

/// Returns the opener for the sled store used in production.
pub fn sled_opener() -> StoreOpener {
    Arc::new(|folder| {
        let store = SledStore::open(folder)?;
        if let Err(error) = store.checkpoint().and_then(|_| state_store::indexed_count(&store)) {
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
    open_store: StoreOpener,
    /// Only measures free space, because the store does its own I/O.
    disk: Arc<dyn Disk>,
    leaf_cache: LeafCache,
    store: Mutex<Option<Arc<dyn StateStore>>>,
    /// Number of indexed entries, or `None` while the store is being opened.
    indexed: watch::Sender<Option<u64>>,
    /// Wakes the indexer when a query needs the newest entries.
    query_waiting: Notify,
}

/// Tracks the writes since the last flush.
struct Unflushed {
    since: Instant,
    entries: u64,
}

impl Index {
    pub(crate) fn new(folder: PathBuf, open_store: StoreOpener, disk: Arc<dyn Disk>, leaf_cache: LeafCache) -> Self {
        Index {
            folder,
            open_store,
            disk,
            leaf_cache,
            store: Mutex::default(),
            indexed: watch::channel(None).0,
            query_waiting: Notify::new(),
        }
    }

    fn store(&self) -> Option<Arc<dyn StateStore>> {
        self.store.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Closes the store, so that another process can open it.
    pub(crate) fn close(&self) {
        let store = self.store.lock().unwrap_or_else(PoisonError::into_inner).take();
        // sled writes on drop and panics if the write fails. Without catching that, a node with a failed disk would
        // hang instead of exiting.
        if std::panic::catch_unwind(AssertUnwindSafe(|| drop(store))).is_err() {
            tracing::warn!(folder = %self.folder.display(), "the index store could not be closed cleanly");
        }
    }

    pub(crate) fn disk_bytes(&self) -> u64 {
        self.store().map_or(0, |store| store.disk_bytes())
    }

    /// Opens the store and follows the log until `stop` is cancelled. A full disk only pauses indexing. Other store
    /// errors are fatal for the node, as is a mismatch between the replayed log and the store's checkpoint.
    pub(crate) async fn run(self: Arc<Self>, fetcher: Fetcher, stop: CancellationToken) -> io::Result<()> {
        loop {
            match Box::pin(self.open_and_follow(&fetcher, &stop)).await {
                Err(error) if error.kind() == io::ErrorKind::StorageFull => {}
                result => return result,
            }
            tracing::warn!(
                folder = %self.folder.display(),
                "the disk is full, so the index of timelines and closed cases is paused; free space, and it resumes"
            );
            if stop
                .run_until_cancelled(self.wait_for_space(&fetcher.replica))
                .await
                .is_none()
            {
                return Ok(());
            }
            // After a failed write, sled refuses all others until it is opened again.
            self.indexed.send_replace(None);
            let index = Arc::clone(&self);
            let closing = move || {
                index.close();
                Ok(())
            };
            fetcher.replica.blocking.run(closing).await?;
        }
    }

    async fn wait_for_space(&self, replica: &Replica) {
        loop {
            tokio::time::sleep(FREE_SPACE_POLL_INTERVAL).await;
            let (disk, folder) = (Arc::clone(&self.disk), self.folder.clone());
            // The store's own directory may not exist yet.
            let measure = move || {
                disk.space(&folder)
                    .or_else(|_| disk.space(folder.parent().unwrap_or(&folder)))
            };
            let space = replica.blocking.run(measure).await;
            if space.is_ok_and(|(free, _)| free >= RESUME_MIN_FREE_BYTES) {
                return;
            }
        }
    }

    async fn open_and_follow(&self, fetcher: &Fetcher, stop: &CancellationToken) -> io::Result<()> {
        let replica = Arc::clone(&fetcher.replica);
        let checkpoint = self.open(&replica).await?;
        let replay_check = async {
            match checkpoint {
                Some(checkpoint) => check_replay(Arc::clone(&replica), checkpoint, stop.clone()).await,
                None => Ok(()),
            }
        };
        tokio::try_join!(replay_check, self.follow_log(fetcher, stop))?;
        Ok(())
    }

    async fn open(&self, replica: &Replica) -> io::Result<Option<Checkpoint>> {
        let (open, folder) = (Arc::clone(&self.open_store), self.folder.clone());
        let opening = move || {
            let store = open(&folder)?;
            let checkpoint = store.checkpoint()?;
            let indexed = state_store::indexed_count(&*store)?;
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

    async fn follow_log(&self, fetcher: &Fetcher, stop: &CancellationToken) -> io::Result<()> {
        let replica = &*fetcher.replica;
        let mut applied = replica.applied.subscribe();
        // Index the entries that were already replayed, even if nothing new is applied.
        applied.mark_changed();
        let mut unflushed: Option<Unflushed> = None;
        let mut load = LogLoad::new(replica.ledger.checkpoint().log_size);
        let mut query_waiting = false;
        loop {
            let behind = self.indexed_count() < replica.ledger.checkpoint().log_size;
            let retry_at = behind.then(|| Instant::now() + RETRY_DELAY);
            let flush_at = unflushed.as_ref().map(|unflushed| unflushed.since + FLUSH_AFTER);
            tokio::select! {
                changed = applied.changed() => if changed.is_err() { break },
                () = sleep_until(flush_at) => {}
                () = sleep_until(retry_at) => {}
                () = std::future::ready(()), if query_waiting && behind => {}
                () = stop.cancelled() => break,
            }
            let started = Instant::now();
            let head = replica.ledger.checkpoint();
            // Also slow down while missing log files (bundles) are being downloaded, because the replica cannot serve
            // its whole log until it has them.
            let fetching = !replica.decision_log.bundles.first_missing_range(1).is_empty();
            let busy = (load.check_busy(head.log_size) || fetching) && !query_waiting;
            let max_entries = if busy { BUSY_BATCH_ENTRIES } else { BATCH_ENTRIES };
            // After a restart, the store can be ahead of the log until the replay catches up. This loop does not run
            // during that time.
            while self.indexed_count() <= head.log_size {
                let from = self.indexed_count();
                let written = self.index_batch(fetcher, stop, head, max_entries).await?;
                let Some(checkpoint) = written else { break };
                let pending = unflushed.get_or_insert_with(|| Unflushed {
                    since: Instant::now(),
                    entries: 0,
                });
                pending.entries += self.indexed_count() - from;
                // Flush during a rebuild too, so that it can resume after a restart.
                if unflushed.take_if(|pending| pending.entries >= FLUSH_ENTRIES).is_some() {
                    self.flush(replica).await?;
                }
                if checkpoint.is_some() || busy {
                    break;
                }
            }
            if unflushed
                .take_if(|pending| pending.since.elapsed() >= FLUSH_AFTER)
                .is_some()
            {
                self.flush(replica).await?;
            }
            // Commits do not depend on the index, so indexing can pause to leave CPU and disk time for commits.
            let pause = if busy {
                started.elapsed() * BUSY_PAUSE_FACTOR
            } else {
                MIN_PAUSE
            };
            tokio::select! {
                () = tokio::time::sleep(pause.clamp(MIN_PAUSE, MAX_PAUSE)) => query_waiting = false,
                () = self.query_waiting.notified() => query_waiting = true,
                () = stop.cancelled() => break,
            }
        }
        match unflushed {
            Some(_) => self.flush(replica).await,
            None => Ok(()),
        }
    }

    /// Returns the number of indexed entries.
    pub(crate) fn indexed_count(&self) -> u64 {
        self.indexed.borrow().unwrap_or(0)
    }

    async fn flush(&self, replica: &Replica) -> io::Result<()> {
        if let Some(store) = self.store() {
            let flushed = replica.blocking.run(move || store.flush()).await;
            self.check_write(flushed)?;
        }
        Ok(())
    }

    /// Adds the directory and a remedy to a write error. If the store itself appears damaged, marks it for a rebuild at
    /// the next startup, so that the failure does not repeat forever.
    fn check_write<T>(&self, result: io::Result<T>) -> io::Result<T> {
        use io::ErrorKind::{PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull};
        result.map_err(|error| {
            let advice = match error.kind() {
                StorageFull | QuotaExceeded | ReadOnlyFilesystem | PermissionDenied => remedy(&error),
                _ => {
                    mark_damaged(&self.folder);
                    "restart the node to rebuild the index from the decision log"
                }
            };
            let text = format!("cannot write the index in {}: {error}; {advice}", self.folder.display());
            io::Error::new(error.kind(), text)
        })
    }

    /// Indexes one batch of entries, and stores a checkpoint if the batch reaches `head`.
    ///
    /// Returns `None` if nothing was written, because the node is stopping or the entries are unavailable. Otherwise
    /// the result holds the stored checkpoint, if there is one.
    async fn index_batch(
        &self,
        fetcher: &Fetcher,
        stop: &CancellationToken,
        head: Checkpoint,
        max_entries: usize,
    ) -> io::Result<Option<Option<Checkpoint>>> {
        let from = self.indexed_count();
        let mut entries: Vec<(u64, Bytes)> = Vec::new();
        let mut next = from;
        while next < head.log_size && entries.len() < max_entries {
            let entries_to_read = usize::try_from(head.log_size - next)
                .unwrap_or(ENTRIES_PER_READ)
                .min(ENTRIES_PER_READ)
                .min(max_entries);
            let read = tokio::select! {
                read = read_entries(fetcher, next, entries_to_read) => read,
                () = stop.cancelled() => return Ok(None),
            };
            match read {
                Ok(read) => entries.extend(read),
                Err(ReadError::Storage(error)) => return Err(io::Error::other(error)),
                Err(error) if entries.is_empty() => {
                    tracing::warn!(%error, "the index is waiting for decision log entries");
                    return Ok(None);
                }
                // Index the entries read so far.
                Err(_) => break,
            }
            next = from + entries.len() as u64;
        }
        let checkpoint = (next == head.log_size).then_some(head);
        let Some(store) = self.store() else {
            return Ok(None);
        };
        let leaf_cache = self.leaf_cache.clone();
        let writing = move || {
            let mut batch = by_inspection::build_batch(&*store, &entries, &leaf_cache)?;
            batch.checkpoint = checkpoint;
            store.apply(batch)
        };
        let written = fetcher.replica.blocking.run(writing).await;
        self.check_write(written)?;
        self.indexed.send_replace(Some(next));
        Ok(Some(checkpoint))
    }

    /// Returns the numbers of all entries about an inspection, in ascending order.
    pub(crate) async fn inspection_entries(
        &self,
        replica: &Replica,
        inspection: InspectionNo,
    ) -> Result<Vec<u64>, ReadError> {
        let store = self.caught_up_store(replica).await?;
        let query =
            move || by_inspection::decode_postings(&store.get(&inspection_key(inspection.0))?.unwrap_or_default());
        let entries = replica.blocking.run(query).await;
        entries.map_err(|error| ReadError::Storage(error.to_string()))
    }

    /// Waits until the index covers every entry that this replica has applied, then returns the store.
    pub(crate) async fn caught_up_store(&self, replica: &Replica) -> Result<Arc<dyn StateStore>, ReadError> {
        let size = replica.ledger.checkpoint().log_size;
        let mut indexed = self.indexed.subscribe();
        self.query_waiting.notify_one();
        let reached = indexed.wait_for(|indexed| indexed.is_some_and(|indexed| indexed >= size));
        match timeout(CATCH_UP_TIMEOUT, reached).await {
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
