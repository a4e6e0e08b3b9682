//! The Raft log's in-memory state: the vote, the log bounds, each entry's position, and a cache of the newest entries.
//!
//! Live writes and recovery both go through this code, so they produce the same state.

use std::collections::VecDeque;
use std::io;

use crate::raft_log::record::Record;
use crate::raft_log::segment::{Change, SegmentHeader};
use crate::raft_log::types::{LogId, Vote};
use crate::storage::encoding::invalid;

/// A record's position on disk. Positions increase in write order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    /// Number of the segment.
    pub(super) segment: u64,
    /// Byte offset within the segment.
    pub(super) offset: u32,
}

/// An entry's id, location and cached record.
#[derive(Debug, Clone)]
pub(super) struct Slot {
    pub(super) id: LogId,
    pub(super) position: Position,
    /// Size of the record on disk, in bytes.
    pub(super) length: u32,
    /// `None` once evicted from the cache.
    pub(super) record: Option<Record>,
}

/// The log state that results from applying a sequence of changes.
#[derive(Debug, Default, Clone)]
pub(super) struct LogContents {
    pub(super) vote: Option<Vote>,
    pub(super) purged: Option<LogId>,
    pub(super) committed: Option<LogId>,
    /// Id of the entry before the first slot. Exceeds `purged` only during recovery, if earlier segments have been
    /// deleted.
    prev_log_id: Option<LogId>,
    slots: VecDeque<Slot>,
    /// Number of leading slots whose records have been evicted.
    evicted: usize,
    pub(super) cached_bytes: usize,
}

impl LogContents {
    /// Returns the state at the start of a segment.
    pub(super) fn from_header(header: &SegmentHeader) -> Self {
        LogContents {
            vote: header.vote,
            purged: header.purged,
            committed: header.committed,
            prev_log_id: header.last,
            ..LogContents::default()
        }
    }

    /// Builds the header for a new segment from the current state.
    pub(super) fn header(&self, number: u64, capacity: u64) -> SegmentHeader {
        SegmentHeader {
            number,
            capacity,
            previous_end: (0, 0),
            vote: self.vote,
            purged: self.purged,
            last: self.last_log_id(),
            committed: self.committed,
        }
    }

    /// Returns the id of the last entry, even if it was purged.
    pub(super) fn last_log_id(&self) -> Option<LogId> {
        self.slots.back().map_or(self.prev_log_id, |slot| Some(slot.id))
    }

    /// Returns the segment of the first unpurged entry.
    pub(super) fn first_segment(&self) -> Option<u64> {
        self.slots.front().map(|slot| slot.position.segment)
    }

    /// Detects data loss during recovery. If entries precede the first slot but were never purged, their segment is
    /// missing, and this returns the id of the last of them.
    pub(super) fn last_missing(&self) -> Option<LogId> {
        self.prev_log_id
            .filter(|prev| self.purged.is_none_or(|purged| purged.index < prev.index))
    }

    /// Applies a change whose record is at `position`.
    pub(super) fn apply(&mut self, change: &Change, position: Position) -> io::Result<()> {
        match change {
            Change::Entry(id, record) => self.append(*id, record.clone(), position, change.len()?),
            Change::Vote(vote) => {
                self.vote = Some(*vote);
                Ok(())
            }
            Change::Truncate(after) => {
                self.truncate(*after);
                Ok(())
            }
            Change::Purge(upto) => {
                self.purge(*upto);
                Ok(())
            }
            Change::Committed(id) => {
                self.committed = Some(*id);
                Ok(())
            }
            Change::SyncMark => Ok(()),
        }
    }

    fn append(&mut self, id: LogId, record: Record, position: Position, length: u32) -> io::Result<()> {
        let in_sequence = match (self.slots.back(), self.prev_log_id) {
            (Some(last), _) => id.index == last.id.index + 1,
            (None, Some(prev)) => id.index > prev.index,
            (None, None) => true,
        };
        if !in_sequence {
            let last = self.last_log_id().map_or(0, |id| id.index);
            return Err(invalid(format!("entry {} cannot follow entry {last}", id.index)));
        }
        self.cached_bytes += record.len();
        self.slots.push_back(Slot {
            id,
            position,
            length,
            record: Some(record),
        });
        Ok(())
    }

    fn truncate(&mut self, after: Option<LogId>) {
        let next = after.map_or(0, |id| id.index + 1);
        while self.slots.back().is_some_and(|slot| slot.id.index >= next)
            && let Some(slot) = self.slots.pop_back()
        {
            self.cached_bytes -= slot.record.as_ref().map_or(0, Record::len);
        }
        self.evicted = self.evicted.min(self.slots.len());
        if self.prev_log_id.is_some_and(|prev| prev.index >= next) {
            self.prev_log_id = after;
        }
    }

    fn purge(&mut self, upto: LogId) {
        if self.purged.is_some_and(|purged| purged.index >= upto.index) {
            return;
        }
        self.purged = Some(upto);
        while self.slots.front().is_some_and(|slot| slot.id.index <= upto.index)
            && let Some(slot) = self.slots.pop_front()
        {
            self.cached_bytes -= slot.record.as_ref().map_or(0, Record::len);
            self.evicted = self.evicted.saturating_sub(1);
            self.prev_log_id = Some(slot.id);
        }
        if self.prev_log_id.is_none_or(|prev| prev.index <= upto.index) {
            self.prev_log_id = Some(upto);
        }
    }

    /// Evicts the oldest cached records until at most `limit` bytes remain. Records at or after `end` are never
    /// evicted.
    pub(super) fn evict(&mut self, limit: usize, end: Position) {
        while self.cached_bytes > limit
            && let Some(slot) = self.slots.get_mut(self.evicted)
            && slot.position < end
        {
            self.cached_bytes -= slot.record.take().as_ref().map_or(0, Record::len);
            self.evicted += 1;
        }
    }

    /// Returns the highest index that must be purged for the rest of the log to fit in `max_bytes`.
    pub(super) fn last_index_beyond(&self, max_bytes: u64) -> Option<u64> {
        let mut bytes = 0;
        let slot = self.slots.iter().rfind(|slot| {
            bytes += u64::from(slot.length);
            bytes > max_bytes
        });
        slot.map(|slot| slot.id.index)
    }

    /// Entries with `from <= index < to`.
    pub(super) fn range(&self, from: u64, to: u64) -> impl Iterator<Item = &Slot> {
        let first = self.slots.front().map_or(0, |slot| slot.id.index);
        let slot_index = |index: u64| (index.saturating_sub(first) as usize).min(self.slots.len());
        let (start, end) = (slot_index(from), slot_index(to));
        self.slots.range(start..end.max(start))
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::raft_log::types::{Proposal, log_id};

    fn log_with_entries(entries: u64) -> LogContents {
        let mut contents = LogContents::default();
        for number in 0..entries {
            add(&mut contents, number).unwrap();
        }
        contents
    }

    fn add(contents: &mut LogContents, number: u64) -> io::Result<()> {
        let payload = EntryPayload::Normal(Proposal(vec![0; 10].into()));
        let position = Position {
            segment: 1 + number / 10,
            offset: number as u32,
        };
        contents.apply(
            &Change::Entry(log_id(1, 1, number), Record::from_payload(&payload)),
            position,
        )
    }

    fn indexes(contents: &LogContents, from: u64, to: u64) -> Vec<u64> {
        contents.range(from, to).map(|slot| slot.id.index).collect()
    }

    #[test]
    fn out_of_sequence_append_is_rejected() {
        let mut contents = log_with_entries(3);
        assert!(add(&mut contents, 4).is_err());
        assert!(add(&mut contents, 2).is_err());
        add(&mut contents, 3).unwrap();
    }

    #[test]
    fn eviction_respects_size_limit_and_end_position() {
        let mut contents = log_with_entries(20);
        let end = Position { segment: 1, offset: 5 };
        contents.evict(150, end);
        assert_eq!(contents.range(0, 20).filter(|slot| slot.record.is_none()).count(), 5);
        contents.evict(100, Position { segment: 9, offset: 0 });
        assert_eq!(contents.cached_bytes, 100);
        contents.purge(log_id(1, 1, 12));
        contents.truncate(Some(log_id(1, 1, 15)));
        assert_eq!(contents.cached_bytes, 30);
        assert_eq!(indexes(&contents, 0, 100), [13, 14, 15]);
        assert_eq!(contents.first_segment(), Some(2));
    }

    #[test]
    fn size_limit_keeps_the_newest_entries_that_fit() {
        let contents = log_with_entries(20);
        let length = u64::from(contents.slots[0].length);
        assert_eq!(
            [0, 5 * length, 20 * length].map(|bytes| contents.last_index_beyond(bytes)),
            [Some(19), Some(14), None]
        );
    }

    #[test]
    fn purging_past_the_end_empties_and_advances_the_log() {
        let mut contents = log_with_entries(3);
        contents.purge(log_id(2, 1, 50));
        assert_eq!(contents.last_log_id(), Some(log_id(2, 1, 50)));
        assert!(indexes(&contents, 0, 100).is_empty());
        add(&mut contents, 51).unwrap();
        // The purge point never moves backwards.
        contents.purge(log_id(1, 1, 10));
        assert_eq!(contents.purged, Some(log_id(2, 1, 50)));
    }

    #[test]
    fn entries_of_deleted_segments_are_missing_until_purged() {
        let mut contents = LogContents::from_header(&log_with_entries(10).header(2, 4096));
        assert_eq!(contents.last_missing(), Some(log_id(1, 1, 9)));
        contents.truncate(Some(log_id(1, 1, 7)));
        assert_eq!(contents.last_missing(), Some(log_id(1, 1, 7)));
        contents.purge(log_id(1, 1, 7));
        assert_eq!(contents.last_missing(), None);
    }
}
