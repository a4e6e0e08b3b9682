//! Storage for Raft entries and votes: a write-ahead log of checksummed records in preallocated segment files.
//!
//! A single writer stores votes, entries, truncations and purges in the order that openraft requests them, with one
//! sync per batch.
//!
//! An appended entry is readable when `append` returns, and durable when its callback runs. A vote is durable when
//! `save_vote` returns. Truncations and purges are durable no later than subsequent writes. The committed index is only
//! a hint, and never triggers a sync.
//!
//! After a failed write or sync, the state on disk is unknown, so every later call fails.
//!
//! | module | purpose |
//! |---|---|
//! | `types` | openraft type configuration |
//! | `proposal` | encoding of an entry's commands |
//! | `record` | encoding of an entry's payload |
//! | `segment` | segment file format |
//! | `contents` | in-memory state and entry cache |
//! | `queue` | write queue shared by callers and the writer |
//! | `writer` | group commit |
//! | `files` | segment preallocation and recycling |
//! | `recovery` | replay at startup; torn writes versus corruption |
//! | `bit_flip` | distinguishes a bit flip from a torn write |
//! | `settings` | segment and cache sizes |

mod bit_flip;
mod contents;
mod files;
pub(crate) mod proposal;
mod queue;
pub(crate) mod record;
mod recovery;
mod segment;
pub(crate) mod settings;
#[cfg(test)]
mod tests;
#[allow(
    deprecated,
    reason = "openraft's macro names its own default runtime by its deprecated path"
)]
pub(crate) mod types;
mod writer;

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
use openraft::{LogState, OptionalSend};
use tokio::sync::{oneshot, watch};

use crate::raft_log::contents::Position;
use crate::raft_log::files::{LogDir, Segment, SegmentAllocator, file_error};
use crate::raft_log::queue::{QueueState, Waiter, WriteQueue};
use crate::raft_log::record::Record;
use crate::raft_log::segment::{Change, RecordHeader};
use crate::raft_log::settings::LogSettings;
use crate::raft_log::types::{Entry, LogId, TypeConfig, Vote};
use crate::raft_log::writer::Writer;
use crate::storage::blocking::Blocking;
use crate::storage::disk::Disk;
use crate::storage::encoding::invalid;

/// Size limit for one read of entries to replicate.
const MAX_READ_BYTES: usize = 1 << 20;
/// Upper bound for `segment_bytes`. Offsets are 32 bits wide and must also leave room for one large entry.
const MAX_SEGMENT_BYTES: u64 = 1 << 30;

/// A node's Raft log. Clones share the same log. The writer stops on [`LogStore::close`] or when the last clone is
/// dropped.
#[derive(Clone)]
pub(crate) struct LogStore {
    inner: Arc<LogStoreInner>,
}

struct LogStoreInner {
    queue: Arc<WriteQueue>,
    blocking: Blocking,
    thread: Mutex<Option<JoinHandle<()>>>,
    writer_exited: watch::Receiver<()>,
}

impl LogStore {
    /// Opens and replays the log in `folder`. A missing log is created, unless `must_exist` is set. Blocks. Requires a
    /// tokio runtime with [`Blocking::Inline`].
    ///
    /// A torn write at the end of the log is truncated. Any other damage fails with `InvalidData`.
    pub(crate) fn open(
        disk: &Arc<dyn Disk>,
        folder: &Path,
        settings: &LogSettings,
        must_exist: bool,
        blocking: Blocking,
    ) -> io::Result<Self> {
        let settings = LogSettings {
            segment_bytes: settings.segment_bytes.min(MAX_SEGMENT_BYTES),
            ..settings.clone()
        };
        let folder = Arc::new(LogDir::new(Arc::clone(disk), folder.to_owned()));
        let opened = recovery::open(disk, &folder, &settings, must_exist)?;
        let state = QueueState::new(settings.clone(), &opened);
        let queue = Arc::new(WriteQueue::new(state, Arc::clone(&folder), blocking));
        let allocator = SegmentAllocator::new(folder, blocking)?;
        let writer = Writer::new(Arc::clone(&queue), settings, allocator, &opened);
        let (alive, writer_exited) = watch::channel(());
        let thread = match blocking {
            Blocking::Inline => {
                tokio::spawn(async move {
                    writer.run_on_task().await;
                    drop(alive);
                });
                None
            }
            Blocking::Threads => {
                #[allow(clippy::disallowed_methods, reason = "the writer's own thread")]
                let thread = std::thread::Builder::new().name("raft-log".to_owned()).spawn(move || {
                    // Dropping this signals that the writer has released its files, even after a panic.
                    let _alive = alive;
                    writer.run_on_thread();
                })?;
                Some(thread)
            }
        };
        Ok(LogStore {
            inner: Arc::new(LogStoreInner {
                queue,
                blocking,
                thread: Mutex::new(thread),
                writer_exited,
            }),
        })
    }

    /// Returns the size on disk in bytes, including spare and preallocated files.
    pub(crate) fn disk_bytes(&self) -> u64 {
        self.inner.queue.folder.bytes()
    }

    /// Returns the size of the entries that are cached in memory.
    pub(crate) fn cached_bytes(&self) -> usize {
        self.inner
            .queue
            .with_state(|state| state.contents.cached_bytes)
            .unwrap_or(0)
    }

    /// Returns the highest index that must be purged for the rest of the log to fit in `max_bytes`. Returns `None` if
    /// the log fits, or has failed.
    pub(crate) fn last_index_beyond(&self, max_bytes: u64) -> Option<u64> {
        self.inner
            .queue
            .with_state(|state| state.contents.last_index_beyond(max_bytes))
            .ok()?
    }

    /// Returns the last purged index and the last log index.
    pub(crate) fn index_bounds(&self) -> io::Result<(Option<u64>, Option<u64>)> {
        let bounds = |state: &mut QueueState| (state.contents.purged, state.contents.last_log_id());
        let (purged, last) = self.inner.queue.with_state(bounds)?;
        Ok((purged.map(|id| id.index), last.map(|id| id.index)))
    }

    /// Marks every entry as committed, so that all are applied during this startup. Only safe for a copy of a data
    /// directory that will never rejoin its cluster.
    pub(crate) fn commit_all(&self) -> io::Result<()> {
        self.inner
            .queue
            .with_state(|state| state.commit_hint = state.contents.last_log_id())
    }

    /// Returns whether no entry or vote was ever written.
    pub(crate) fn is_blank(&self) -> io::Result<bool> {
        let blank = |state: &mut QueueState| {
            let contents = &state.contents;
            contents.vote.is_none() && contents.purged.is_none() && contents.last_log_id().is_none()
        };
        self.inner.queue.with_state(blank)
    }

    /// Writes and syncs the queued changes, then stops the writer. Later calls fail. Once this returns, only reads
    /// already in progress still use the log's files.
    pub(crate) async fn close(&self) {
        self.inner.queue.close();
        let mut writer_exited = self.inner.writer_exited.clone();
        // `changed` fails once the writer has exited and dropped the sender.
        while writer_exited.changed().await.is_ok() {}
    }

    /// The synchronous form of [`LogStore::close`]. Only waits for the writer if it runs on a thread.
    pub(crate) fn close_blocking(&self) {
        self.inner.close_blocking();
    }

    /// Loads entries from the cache or, if they were evicted, from disk.
    async fn load_entries(&self, found: Vec<StoredEntry>) -> io::Result<Vec<Entry>> {
        if found
            .iter()
            .all(|found| matches!(found.content, EntrySource::Cached(_)))
        {
            return found.into_iter().map(StoredEntry::load).collect();
        }
        let read = move || found.into_iter().map(StoredEntry::load).collect();
        self.inner.blocking.run(read).await
    }
}

impl LogStoreInner {
    fn close_blocking(&self) {
        self.queue.close();
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(thread) = thread {
            // Ignore a panic: it has already been printed, and all waiters have received an error.
            let _ = thread.join();
        }
    }
}

impl Drop for LogStoreInner {
    fn drop(&mut self) {
        self.close_blocking();
    }
}

/// An entry that has been located, and can be loaded without holding the lock.
struct StoredEntry {
    id: LogId,
    content: EntrySource,
}

enum EntrySource {
    Cached(Record),
    OnDisk(Arc<Segment>, Position, u32),
}

impl StoredEntry {
    fn locate(state: &QueueState, slot: &contents::Slot) -> io::Result<Self> {
        let content = match &slot.record {
            Some(record) => EntrySource::Cached(record.clone()),
            None => {
                let segment = state.segments.get(&slot.position.segment);
                let segment = segment.ok_or_else(|| invalid(format!("entry {} is in no segment", slot.id.index)))?;
                EntrySource::OnDisk(Arc::clone(segment), slot.position, slot.length)
            }
        };
        Ok(StoredEntry { id: slot.id, content })
    }

    fn load(self) -> io::Result<Entry> {
        let record = match self.content {
            EntrySource::Cached(record) => record,
            EntrySource::OnDisk(segment, position, length) => read_record(&segment, position, length, self.id)?,
        };
        Ok(Entry::new(self.id, record.payload()?))
    }
}

fn read_record(segment: &Segment, position: Position, length: u32, id: LogId) -> io::Result<Record> {
    let Segment { number, path, file, .. } = segment;
    let bytes = file
        .read_at(u64::from(position.offset), length as usize)
        .map_err(|error| file_error("cannot read", path, error))?;
    let header = RecordHeader::parse(&bytes, *number, position.offset);
    match header.map(|header| header.decode_change(&bytes)).transpose()?.flatten() {
        Some(Change::Entry(found, record)) if found == id => Ok(record),
        _ => Err(invalid(format!(
            "the Raft log is damaged: {} at offset {}: entry {} is missing; remove this node from the cluster and add \
             a new one with a new id",
            path.display(),
            position.offset,
            id.index
        ))),
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB>(&mut self, range: RB) -> io::Result<Vec<Entry>>
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (from, to) = half_open(&range);
        let found = self.inner.queue.with_state(|state| {
            let slots = state.contents.range(from, to);
            slots
                .map(|slot| StoredEntry::locate(state, slot))
                .collect::<io::Result<Vec<_>>>()
        });
        self.load_entries(found??).await
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let found = self.inner.queue.with_state(|state| {
            let mut bytes = 0;
            let slots = state.contents.range(start, end).enumerate();
            // Return at least one entry, however large, because an empty result would stall replication.
            let slots = slots.take_while(|(at, slot)| {
                bytes += slot.length as usize;
                *at == 0 || bytes <= MAX_READ_BYTES
            });
            slots
                .map(|(_, slot)| StoredEntry::locate(state, slot))
                .collect::<io::Result<Vec<_>>>()
        });
        self.load_entries(found??).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        self.inner.queue.with_state(|state| state.contents.vote)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        self.inner.queue.with_state(|state| LogState {
            last_purged_log_id: state.contents.purged,
            last_log_id: state.contents.last_log_id(),
        })
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let (done, durable) = oneshot::channel();
        self.inner.queue.modify(|state| {
            // `mutant!` injects a deliberate bug for mutation testing. Production evaluates only the last argument.
            portcullis_domain::mutant!(
                VoteForgotten,
                state.contents.vote = Some(*vote),
                state.push(Change::Vote(*vote))?
            );
            state.request_sync(Waiter::Vote(done));
            Ok(())
        })?;
        // Waiters always receive a result, even if the writer fails.
        durable
            .await
            .unwrap_or_else(|_| Err(invalid("the vote write was dropped")))
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.inner.queue.with_state(|state| {
            // The committed id is only a hint for the next startup. After a snapshot install it can be past the end of
            // the log. It is ignored in that case, because the snapshot already covers it.
            if committed > state.commit_hint && committed <= state.contents.last_log_id() {
                state.commit_hint = committed;
            }
        })
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        self.inner.queue.with_state(|state| state.commit_hint)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.inner.queue.modify(|state| {
            for entry in entries {
                state.push(Change::Entry(entry.log_id(), Record::from_payload(&entry.payload)))?;
            }
            state.request_sync(Waiter::Append(callback));
            Ok(())
        })
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.inner.queue.modify(|state| {
            if state.contents.last_log_id().map(|id| id.index) <= last.map(|id| id.index) {
                return Ok(());
            }
            state.push(Change::Truncate(last))
        })
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.inner.queue.modify(|state| {
            if Some(upto.index) <= state.contents.purged.map(|id| id.index) {
                return Ok(());
            }
            #[allow(clippy::redundant_locals, reason = "only redundant in builds without mutants")]
            let upto = portcullis_domain::mutant!(
                PurgesTooMuch,
                {
                    let next_slot = state.contents.range(upto.index + 1, upto.index + 2).next();
                    next_slot.map_or(upto, |slot| slot.id)
                },
                upto
            );
            state.push(Change::Purge(upto))?;
            state.retire_purged_segments();
            Ok(())
        })
    }
}

fn half_open(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let from = match range.start_bound() {
        Bound::Included(index) => *index,
        Bound::Excluded(index) => index + 1,
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(index) => index.saturating_add(1),
        Bound::Excluded(index) => *index,
        Bound::Unbounded => u64::MAX,
    };
    (from, to.max(from))
}
