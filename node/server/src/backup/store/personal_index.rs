//! Maps the rows of the personal data store to the segments of a backup, and repacks only the segments that changed.
//!
//! New rows are added at the end. An older row changes only if a log entry names it, or while it is provisional: missing
//! or unreferenced. Every other row is final. If a repacked segment no longer has the same final rows, the store is
//! damaged or was replaced, and the caller starts again with an empty index.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::Path;

use anyhow::Context as _;
use portcullis_consensus::HistoryReader;
use portcullis_domain::codec;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::Digest;
use portcullis_domain::version::Rule;
use portcullis_personal::{Change, Error, Store};
use serde::{Deserialize, Serialize};

use super::segments::{Packer, digest_prefix};
use super::spool::Spool;
use crate::personal::store_changes_for;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct PersonalIndex {
    store_instance: [u8; 32],
    /// The next log entry that the store was to apply.
    store_cursor: u64,
    /// The next log entry to read.
    pub(super) log_size: u64,
    /// Whether the log has reached the cluster version with personal records.
    linking: bool,
    segments: Vec<Segment>,
    /// The checksum of the rows after the last segment, which every backup repacks.
    tail_checksum: u64,
    last_final_row: i64,
    /// Each provisional row, with its ID's prefix and whether it has content.
    provisional: BTreeSet<(i64, u64, bool)>,
    /// The records that the log refers to, until they are packed as final rows.
    pending_references: BTreeSet<[u8; 32]>,
    /// The records that the log has erased, until they are packed as tombstones.
    pending_erasures: BTreeSet<[u8; 32]>,
    pub(super) has_tombstones: bool,
}

#[derive(Clone, Serialize, Deserialize)]
struct Segment {
    last_row: i64,
    sha256: String,
    /// The XOR of the ID prefixes of the final rows.
    checksum: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RowState {
    Provisional,
    Final,
    Tombstone,
}

/// The result of updating an index.
#[derive(Default)]
pub(super) struct Update {
    pub(super) index: PersonalIndex,
    /// The SHA-256 of each segment of the backup, including the tail.
    pub(super) segments: Vec<String>,
    /// The number of records that the log refers to but the backup lacks.
    pub(super) missing: u64,
    /// Why the store could not be read, or does not match the previous index.
    pub(super) error: Option<Error>,
    /// The rows that were read. Holds only ID prefixes, because a first backup may read tens of millions.
    packed: Vec<(u64, RowState)>,
}

impl PersonalIndex {
    /// Adds the changed segments of the store in `directory` to `spool`, and those that the backup store has lost.
    pub(super) fn update(&self, directory: &Path, reader: &HistoryReader, spool: &mut Spool) -> anyhow::Result<Update> {
        let (mut update, mut changed) = (Update::default(), Vec::new());
        if !self.segments.is_empty() {
            self.visit_changes(reader, |id, _| changed.push(id))?;
        }
        match Store::read_only(directory) {
            Ok(Some(store)) => update.pack(&store, self, &changed, spool),
            Ok(None) => update.require(self.last_final_row == 0),
            Err(error) => update.error = Some(error),
        }
        update.packed.sort_unstable();
        let (index, packed) = (&mut update.index, &update.packed);
        let state = |id| {
            let found = packed.binary_search_by_key(&digest_prefix(id), |(prefix, _)| *prefix);
            found.ok().map(|at| packed[at].1)
        };
        index.linking = self.visit_changes(reader, |id, is_erasure| {
            if is_erasure && state(id) != Some(RowState::Tombstone) {
                index.pending_erasures.insert(id.0);
            } else if state(id) < Some(RowState::Final) {
                index.pending_references.insert(id.0);
            }
        })?;
        index.log_size = reader.head().0;
        let required = index.pending_references.difference(&index.pending_erasures);
        update.missing = required.filter(|id| state(Digest(**id)).is_none()).count() as u64;
        Ok(update)
    }

    /// Visits the pending records and those in new log entries, with whether each is erased. Returns the new `linking`.
    fn visit_changes(&self, reader: &HistoryReader, mut visit: impl FnMut(Digest, bool)) -> anyhow::Result<bool> {
        self.pending_references.iter().for_each(|id| visit(Digest(*id), false));
        self.pending_erasures.iter().for_each(|id| visit(Digest(*id), true));
        let mut linking = self.linking;
        for leaf in reader.leaves(self.log_size) {
            let (entry, bytes) = leaf?;
            let leaf: Leaf = codec::from_bytes(&bytes).with_context(|| format!("decoding entry {entry}"))?;
            if let Event::VersionActivated { version } = leaf.event {
                linking = version >= Rule::PersonalDataIsErasable.since().number();
            }
            for change in store_changes_for(&leaf.event).into_iter().filter(|_| linking) {
                match change {
                    Change::Linked(_, id) | Change::Standing { id, .. } => visit(id, false),
                    Change::Erased(id) => visit(id, true),
                    _ => {}
                }
            }
        }
        Ok(linking)
    }

    fn is_provisional(&self, row: i64) -> bool {
        self.provisional
            .range((row, 0, false)..=(row, u64::MAX, true))
            .next()
            .is_some()
    }
}

impl Update {
    fn require(&mut self, is_consistent: bool) {
        if !is_consistent && self.error.is_none() {
            self.error = Some(Error::Damaged("records are unreadable or gone".to_owned()));
        }
    }

    /// Continues after errors, so that a backup of a damaged store has all readable records.
    fn pack(&mut self, store: &Store, old: &PersonalIndex, changed: &[Digest], spool: &mut Spool) {
        (self.index.last_final_row, self.index.has_tombstones) = (old.last_final_row, old.has_tombstones);
        let changed_rows = self.find_changed_rows(store, old, changed);
        let changed_rows = changed_rows
            .map_err(|error| self.error = Some(error))
            .unwrap_or_default();
        let mut first_row = 1;
        for segment in &old.segments {
            let rows = first_row..=segment.last_row;
            first_row = segment.last_row + 1;
            if changed_rows.range(rows.clone()).next().is_none() && spool.contains(&segment.sha256) {
                self.index.segments.push(segment.clone());
                continue;
            }
            let (rest, last_row, checksum) = self.repack(store, old, rows, segment.checksum, spool);
            let sha256 = rest.finish().map(|content| spool.add(&content));
            self.index.segments.extend(sha256.map(|sha256| Segment {
                last_row,
                sha256,
                checksum,
            }));
        }
        let (rest, _, checksum) = self.repack(store, old, first_row..=i64::MAX, old.tail_checksum, spool);
        self.index.tail_checksum = checksum;
        let full_segments = self.index.segments.iter().map(|segment| segment.sha256.clone());
        self.segments = full_segments
            .chain(rest.tail().map(|content| spool.add(content)))
            .collect();
    }

    fn find_changed_rows(
        &mut self,
        store: &Store,
        old: &PersonalIndex,
        ids: &[Digest],
    ) -> Result<BTreeSet<i64>, Error> {
        let (index, provisional) = (&mut self.index, store.provisional_records()?.into_iter());
        (index.store_instance, index.store_cursor) = (store.instance_id()?.0, store.cursor()?.next);
        index.provisional = provisional
            .map(|(row, id, stored)| (row, digest_prefix(id), stored))
            .collect();
        let mut rows = BTreeSet::from_iter(
            index
                .provisional
                .symmetric_difference(&old.provisional)
                .map(|(row, ..)| *row),
        );
        // Always reread the last final row, to detect a store that has lost its newest rows.
        rows.insert(old.last_final_row);
        for id in ids {
            rows.extend(store.stored_position(*id)?);
        }
        let is_same_store = index.store_instance == old.store_instance && index.store_cursor >= old.store_cursor;
        self.require(is_same_store || old.log_size == 0);
        Ok(rows)
    }

    /// Packs `rows` into segments. Returns the entries after the last full segment, their last row and their checksum.
    fn repack(
        &mut self,
        store: &Store,
        old: &PersonalIndex,
        rows: RangeInclusive<i64>,
        mut old_checksum: u64,
        spool: &mut Spool,
    ) -> (Packer, i64, u64) {
        let (mut packer, mut last_row, mut checksum) = (Packer::default(), 0, 0);
        let skipped = store.salvage_range(rows, |row, id, record| {
            let (index, prefix, record) = (&mut self.index, digest_prefix(id), record.found());
            if row <= old.last_final_row && !old.is_provisional(row) {
                old_checksum ^= prefix;
            }
            let state = match record {
                None => RowState::Tombstone,
                Some(_) if index.is_provisional(row) => RowState::Provisional,
                Some(_) => RowState::Final,
            };
            if state != RowState::Provisional {
                checksum ^= prefix;
                index.last_final_row = index.last_final_row.max(row);
            }
            index.has_tombstones |= state == RowState::Tombstone;
            self.packed.push((prefix, state));
            last_row = row;
            if let Some(content) = packer.push(id, record.as_ref()) {
                let (sha256, checksum) = (spool.add(&content), std::mem::take(&mut checksum));
                index.segments.push(Segment {
                    last_row,
                    sha256,
                    checksum,
                });
            }
            Ok(())
        });
        match skipped {
            Ok(skipped) => self.require(skipped == 0 && old_checksum == 0),
            Err(error) => self.error = Some(error),
        }
        (packer, last_row, checksum)
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::{InspectionNo, Timestamp};
    use portcullis_personal::{Cursor, Kind, Record};
    use rand::prelude::*;

    use super::super::segments::unpack;
    use super::*;

    fn note(number: u128) -> Record {
        Record::new(Kind::Note, number.to_be_bytes(), &[b'x'; 20_000])
    }

    fn link(store: &mut Store, id: Digest) {
        store
            .apply(
                &[(Timestamp(1), Change::Linked(InspectionNo(1), id))],
                Cursor::default(),
            )
            .unwrap();
    }

    fn erase(store: &mut Store, id: Digest) {
        store
            .apply(&[(Timestamp(1), Change::Erased(id))], Cursor::default())
            .unwrap();
    }

    fn store_of(key: u8, numbers: impl Iterator<Item = u128>) -> Store {
        let mut store = Store::in_memory([key; 32]).unwrap();
        store.upgrade().unwrap();
        for record in numbers.map(note) {
            store.put([&record]).unwrap();
            link(&mut store, record.id());
        }
        store
    }

    fn pack(store: &Store, old: &Update, changed: &[Digest], spool: &mut Spool) -> Update {
        let mut update = Update::default();
        update.pack(store, &old.index, changed, spool);
        update.index.log_size = 1;
        update
    }

    #[test]
    fn rows_read_do_not_grow_with_the_store() {
        let rows_read = [300, 1500].map(|count| {
            let (mut store, spool) = (store_of(1, (1..count).rev()), &mut Spool::new().unwrap());
            let first = pack(&store, &Update::default(), &[], spool);
            store.put([&note(0)]).unwrap();
            erase(&mut store, note(150).id());
            pack(&store, &first, &[note(150).id()], spool).packed.len()
        });
        assert_eq!(rows_read[0], rows_read[1]);
    }

    #[test]
    fn segments_equal_the_store_after_erasures_late_arrivals_and_deletions() {
        let (mut store, spool) = (store_of(1, 0..40), &mut Spool::new().unwrap());
        let (mut random, mut update) = (StdRng::seed_from_u64(1), Update::default());
        for round in 0..60 {
            let mut logged = Vec::new();
            for _ in 0..8 {
                let (record, action) = (note(random.random_range(20..160)), random.random_range(0..20));
                match action {
                    0 | 1 => erase(&mut store, record.id()),
                    2..=7 => link(&mut store, record.id()),
                    8 => store.delete_unreferenced(&store.unreferenced().unwrap()).unwrap(),
                    _ => store.put([&record]).unwrap(),
                }
                logged.extend((action < 8).then_some(record.id()));
            }
            update = pack(&store, &update, &logged, spool);
            assert!(update.error.is_none(), "{round}: {:?}", update.error);
            let content = Vec::from_iter(
                update
                    .segments
                    .iter()
                    .map(|sha256| spool.read(sha256).unwrap().unwrap()),
            )
            .concat();
            let mut entries = unpack(&content);
            let compared = store.salvage(|id, record| {
                assert!(entries.next() == Some((id, record.found())), "{round}");
                Ok(())
            });
            assert!(compared.unwrap() == 0 && entries.next().is_none(), "{round}");
        }
        assert!(update.index.segments.len() > 1);
    }

    #[test]
    fn replaced_or_rolled_back_store_invalidates_the_index() {
        let spool = &mut Spool::new().unwrap();
        let first = pack(&store_of(1, 0..100), &Update::default(), &[], spool);
        for store in [store_of(2, 0..100), store_of(1, 0..99), store_of(1, (0..100).rev())] {
            assert!(pack(&store, &first, &[], spool).error.is_some());
        }
    }
}
