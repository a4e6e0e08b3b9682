//! The Raft log and the vote: one stream of checksummed records in segments that are made ahead.
//!
//! Votes, entries, truncations and purges are written in the order in which openraft asked for them, by one writer that syncs
//! once for all that has gathered. What is promised to openraft: an appended entry is readable when `append` returns and
//! durable when its callback runs; a vote is durable when its call returns; truncations and purges are durable no later than
//! what is asked for after them; the committed index is a hint and costs no sync. A failed write or sync is final: every
//! later call fails, because nobody knows what the disk holds.
//!
//! | file | idea |
//! |---|---|
//! | `types` | the types that openraft is instantiated with |
//! | `proposal` | the commands of one entry as bytes |
//! | `record` | an entry as bytes |
//! | `segment` | a file as bytes |
//! | `contents` | what the log holds, with its newest entries |
//! | `queue` | what waits to be written, and the lock |
//! | `writer` | batches and syncs |
//! | `files` | segments made ahead and used again |
//! | `recovery` | opening: what a crash can leave, and what is damage |
//! | `bit_flip` | telling a flipped bit from a torn write |
//! | `settings` | sizes |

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
use crate::raft_log::files::{Folder, Helper, Segment, within};
use crate::raft_log::queue::{QueueState, Waiter, WriteQueue};
use crate::raft_log::record::Record;
use crate::raft_log::segment::{Change, RecordHeader};
use crate::raft_log::settings::LogSettings;
use crate::raft_log::types::{Entry, LogId, TypeConfig, Vote};
use crate::raft_log::writer::Writer;
use crate::storage::blocking::Blocking;
use crate::storage::disk::Disk;
use crate::storage::encoding::invalid;

/// The most that one read for replication returns, bytes of payload.
const READ_BYTES: usize = 1 << 20;
/// Largest `segment_bytes`: offsets have 32 bits, and one large entry may come on top.
const SEGMENT_MAX: u64 = 1 << 30;

/// The log of one node. Clones share it. Its writer ends with [`LogStore::close`] or when the last clone is dropped.
#[derive(Clone)]
pub(crate) struct LogStore {
    owner: Arc<Owner>,
}

struct Owner {
    queue: Arc<WriteQueue>,
    blocking: Blocking,
    thread: Mutex<Option<JoinHandle<()>>>,
    ended: watch::Receiver<()>,
}

impl LogStore {
    /// Opens the log in a folder, or makes it where none was `begun` before. Replays it, so this blocks. With
    /// [`Blocking::Inline`] it needs a tokio runtime.
    ///
    /// What a crash left unfinished at the very end is removed; any other damage is an error of kind `InvalidData`.
    pub(crate) fn open(
        disk: &Arc<dyn Disk>,
        folder: &Path,
        settings: &LogSettings,
        begun: bool,
        blocking: Blocking,
    ) -> io::Result<Self> {
        let settings = LogSettings {
            segment_bytes: settings.segment_bytes.min(SEGMENT_MAX),
            ..settings.clone()
        };
        let folder = Arc::new(Folder::new(Arc::clone(disk), folder.to_owned()));
        let opened = recovery::open(disk, &folder, &settings, begun)?;
        let state = QueueState::new(settings.clone(), &opened);
        let queue = Arc::new(WriteQueue::new(state, Arc::clone(&folder), blocking));
        let helper = Helper::new(folder, blocking)?;
        let writer = Writer::new(Arc::clone(&queue), settings, helper, &opened);
        let (alive, ended) = watch::channel(());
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
                    // Told when the writer is gone with all of its files, also after a panic.
                    let _alive = alive;
                    writer.run_on_thread();
                })?;
                Some(thread)
            }
        };
        Ok(LogStore {
            owner: Arc::new(Owner {
                queue,
                blocking,
                thread: Mutex::new(thread),
                ended,
            }),
        })
    }

    /// Bytes on disk, files kept for later use included.
    pub(crate) fn disk_bytes(&self) -> u64 {
        self.owner.queue.folder.bytes()
    }

    /// Index of the last entry that was removed behind a snapshot, and index of the last entry of all.
    pub(crate) fn reach(&self) -> io::Result<(Option<u64>, Option<u64>)> {
        let reach = |state: &mut QueueState| (state.contents.purged, state.contents.last());
        let (purged, last) = self.owner.queue.look(reach)?;
        Ok((purged.map(|id| id.index), last.map(|id| id.index)))
    }

    /// Takes every entry for committed, so that all of them are applied at this start. Only for a copy that rejoins no cluster.
    pub(crate) fn commit_all(&self) -> io::Result<()> {
        self.owner.queue.look(|state| state.hint = state.contents.last())
    }

    /// Whether nothing was ever written: no entry and no vote.
    pub(crate) fn is_blank(&self) -> io::Result<bool> {
        let blank = |state: &mut QueueState| {
            let contents = &state.contents;
            contents.vote.is_none() && contents.purged.is_none() && contents.last().is_none()
        };
        self.owner.queue.look(blank)
    }

    /// Writes and syncs what is queued and ends the writer; later calls fail. Returns when no file of the log is in use any
    /// more, but for reads that have begun.
    pub(crate) async fn close(&self) {
        self.owner.queue.close();
        let mut ended = self.owner.ended.clone();
        // An error is the end of the sender, which is what is waited for.
        while ended.changed().await.is_ok() {}
    }

    /// Like [`LogStore::close`] for where nothing can be awaited: waits for a writer that is a thread.
    pub(crate) fn end(&self) {
        self.owner.end();
    }

    /// Reads entries that may be on disk only.
    async fn fetch(&self, found: Vec<StoredEntry>) -> io::Result<Vec<Entry>> {
        if found
            .iter()
            .all(|found| matches!(found.content, EntrySource::Cached(_)))
        {
            return found.into_iter().map(StoredEntry::entry).collect();
        }
        let read = move || found.into_iter().map(StoredEntry::entry).collect();
        self.owner.blocking.run(read).await
    }
}

impl Owner {
    fn end(&self) {
        self.queue.close();
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(thread) = thread {
            // A panic there has been printed, and everybody who waited was told.
            let _ = thread.join();
        }
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        self.end();
    }
}

/// An entry of a read.
struct StoredEntry {
    id: LogId,
    content: EntrySource,
}

enum EntrySource {
    Cached(Record),
    OnDisk(Arc<Segment>, Position, u32),
}

impl StoredEntry {
    fn of(state: &QueueState, slot: &contents::Slot) -> io::Result<Self> {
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

    fn entry(self) -> io::Result<Entry> {
        let record = match self.content {
            EntrySource::Cached(record) => record,
            EntrySource::OnDisk(segment, position, length) => read(&segment, position, length, self.id)?,
        };
        Ok(Entry::new(self.id, record.payload()?))
    }
}

fn read(segment: &Segment, position: Position, length: u32, id: LogId) -> io::Result<Record> {
    let Segment { number, path, file, .. } = segment;
    let bytes = file
        .read_at(u64::from(position.offset), length as usize)
        .map_err(|error| within("cannot read", path, error))?;
    let head = RecordHeader::at(&bytes, *number, position.offset);
    match head.map(|head| head.change(&bytes)).transpose()?.flatten() {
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
        let found = self.owner.queue.look(|state| {
            let slots = state.contents.range(from, to);
            slots
                .map(|slot| StoredEntry::of(state, slot))
                .collect::<io::Result<Vec<_>>>()
        });
        self.fetch(found??).await
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let found = self.owner.queue.look(|state| {
            let mut bytes = 0;
            let slots = state.contents.range(start, end).enumerate();
            // At least one, however large: an empty answer would stall replication.
            let slots = slots.take_while(|(at, slot)| {
                bytes += slot.length as usize;
                *at == 0 || bytes <= READ_BYTES
            });
            slots
                .map(|(_, slot)| StoredEntry::of(state, slot))
                .collect::<io::Result<Vec<_>>>()
        });
        self.fetch(found??).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        self.owner.queue.look(|state| state.contents.vote)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        self.owner.queue.look(|state| LogState {
            last_purged_log_id: state.contents.purged,
            last_log_id: state.contents.last(),
        })
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let (done, durable) = oneshot::channel();
        self.owner.queue.change(|state| {
            portcullis_domain::mutant!(
                VoteForgotten,
                state.contents.vote = Some(*vote),
                state.push(Change::Vote(*vote))?
            );
            state.wait(Waiter::Change(done));
            Ok(())
        })?;
        // Whoever waits is told, also when the writer fails.
        durable.await.unwrap_or_else(|_| Err(invalid("the log forgot a vote")))
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.owner.queue.look(|state| {
            // A hint for the next start. After a snapshot was installed it can lie outside of the log: then it is not needed.
            if committed > state.hint && committed <= state.contents.last() {
                state.hint = committed;
            }
        })
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        self.owner.queue.look(|state| state.hint)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.owner.queue.change(|state| {
            for entry in entries {
                state.push(Change::Entry(entry.log_id(), Record::of(&entry.payload)))?;
            }
            state.wait(Waiter::Append(callback));
            Ok(())
        })
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.owner.queue.change(|state| {
            if state.contents.last().map(|id| id.index) <= last.map(|id| id.index) {
                return Ok(());
            }
            state.push(Change::Truncate(last))
        })
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.owner.queue.change(|state| {
            if Some(upto.index) <= state.contents.purged.map(|id| id.index) {
                return Ok(());
            }
            #[allow(clippy::redundant_locals, reason = "it is one only where nothing is planted")]
            let upto = portcullis_domain::mutant!(
                PurgesTooMuch,
                {
                    let more = state.contents.range(upto.index + 1, upto.index + 2).next();
                    more.map_or(upto, |slot| slot.id)
                },
                upto
            );
            state.push(Change::Purge(upto))?;
            state.release();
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
