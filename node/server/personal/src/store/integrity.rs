//! Detects corruption and salvages records from a damaged store. Neither modifies the store.

use std::ops::RangeInclusive;
use std::path::Path;

use portcullis_domain::id::Digest;
use rusqlite::Row;

use super::{Store, format};
use crate::cells::{self, Cell, SMALL_CELL_MAX_BYTES};
use crate::error::Error;
use crate::record::{Lookup, Record};
use crate::statements::Statements;
use crate::{files, key, mentions, postings, traders};

/// Salvaging stops after this many consecutive unreadable row numbers. One interior B-tree page covers fewer rows, so
/// salvaging gets past a single damaged page.
const MAX_UNREADABLE_ROWS: u32 = 1 << 16;

/// Checks that every cell (a row that holds personal data) belongs to a record, a trader or the free list, since an
/// orphaned cell would never be erased. The references to cells must match the cells in count and in the sum of their
/// IDs.
const CELLS_ARE_OWNED: &str = "
    SELECT (SELECT count(*), total(no) FROM cell) = (SELECT count(*), total(cell) FROM (
        SELECT cell FROM record WHERE size <= ?1 UNION ALL SELECT cell FROM trader UNION ALL SELECT no FROM free_cell
    )) AND (SELECT count(*), total(no) FROM large_cell) = (SELECT count(*), total(cell) FROM record WHERE size > ?1)
    AND NOT EXISTS (SELECT 1 FROM free_cell CROSS JOIN cell USING (no) WHERE data != zeroblob(capacity))
    AND NOT EXISTS (SELECT 1 FROM record WHERE erased AND cell IS NOT NULL)
    AND NOT EXISTS (SELECT 1 FROM trader WHERE NOT EXISTS (SELECT 1 FROM by_trader WHERE by_trader.trader = trader.no))";
/// Each pair of related records is stored in both directions, so the two columns must have the same sum.
const PAIRS_ARE_MUTUAL: &str = "SELECT total(record) = total(other) FROM pair";

/// A row of the table `record`.
struct RecordRow {
    no: i64,
    id: Digest,
    erased: bool,
    content: Option<(u8, Cell)>,
    trader: Option<i64>,
}

impl RecordRow {
    fn first_after(sql: &mut Statements<'_>, position: i64) -> Result<Option<Self>, Error> {
        let query = "SELECT no, id, erased, kind, cell, size, trader FROM record WHERE no > ? ORDER BY no LIMIT 1";
        match sql.first(query, [position], Self::from_row)? {
            Some(entry) if entry.no <= position => Err(Error::Damaged("its records are out of order".to_owned())),
            entry => Ok(entry),
        }
    }

    fn from_row(row: &Row<'_>) -> rusqlite::Result<Self> {
        let content = match row.get(4)? {
            Some(no) => Some((row.get(3)?, Cell { no, size: row.get(5)? })),
            None => None,
        };
        Ok(Self {
            no: row.get(0)?,
            id: Digest(row.get(1)?),
            erased: row.get(2)?,
            content,
            trader: row.get(6)?,
        })
    }

    fn read(&self, sql: &mut Statements<'_>) -> Result<Lookup<Record>, Error> {
        match self.content {
            Some((kind, cell)) => Record::verified(self.id, kind, cells::read(sql, cell)?).map(Lookup::Found),
            None if self.erased => Ok(Lookup::Erased),
            None => Ok(Lookup::Missing),
        }
    }

    /// Returns whether the record is indexed under its names, so that an erasure would find it.
    fn is_indexed(&self, sql: &mut Statements<'_>, record: &Record) -> Result<bool, Error> {
        match record.subject() {
            Some(name) => Ok(self.trader.is_some() && traders::find(sql, &name)? == self.trader),
            None => Ok(self.trader.is_none() && mentions::is_indexed(sql, self.no, record)?),
        }
    }
}

fn ensure(intact: bool, damage: &str) -> Result<(), Error> {
    intact.then_some(()).ok_or_else(|| Error::Damaged(damage.to_owned()))
}

impl Store {
    /// Verifies the whole store. Returns the records whose content does not match their hash, which [`Self::get`] would
    /// drop.
    ///
    /// # Errors
    /// Fails with [`Error::Damaged`] if a page, the pseudonym key or an index is corrupt.
    pub fn check(&self) -> Result<Vec<Digest>, Error> {
        self.check_structure()?;
        self.check_records(1..=i64::MAX)
    }

    /// Runs the part of [`Self::check`] that covers pages, indexes and the key.
    pub fn check_structure(&self) -> Result<(), Error> {
        let snapshot = self.db.unchecked_transaction()?;
        let sql = &mut Statements::new(&snapshot);
        let integrity_result: String = snapshot.query_row("PRAGMA integrity_check(1)", [], |row| row.get(0))?;
        ensure(
            integrity_result == "ok",
            &format!(
                "integrity check failed ({})",
                integrity_result.lines().last().unwrap_or_default()
            ),
        )?;
        // The node may have upgraded the store since this connection was opened.
        format::create_views(&snapshot)?;
        let indexed = format::version(&snapshot)? != format::POSTINGS || postings::is_consistent(&snapshot)?;
        ensure(indexed, "its indexes do not match its tables")?;
        key::read(sql)?;
        let owned = snapshot.query_row(CELLS_ARE_OWNED, [SMALL_CELL_MAX_BYTES as u32], |row| row.get(0))?;
        ensure(owned, "it holds data that belongs to no record")?;
        let mutual = snapshot.query_row(PAIRS_ARE_MUTUAL, [], |row| row.get(0))?;
        ensure(mutual, "the index of aliases is inconsistent")
    }

    /// Runs the part of [`Self::check`] that covers the records at these positions.
    pub fn check_records(&self, positions: RangeInclusive<i64>) -> Result<Vec<Digest>, Error> {
        let snapshot = self.db.unchecked_transaction()?;
        format::create_views(&snapshot)?;
        let sql = &mut Statements::new(&snapshot);
        let (mut position, mut mismatched) = (positions.start().saturating_sub(1), Vec::new());
        while let Some(entry) = RecordRow::first_after(sql, position)?.filter(|entry| positions.contains(&entry.no)) {
            position = entry.no;
            match entry.read(sql) {
                Ok(Lookup::Found(record)) => {
                    ensure(entry.is_indexed(sql, &record)?, "the index of names misses a record")?
                }
                Ok(Lookup::Erased | Lookup::Missing) => {}
                Err(Error::Mismatch(id)) => mismatched.push(id),
                Err(error) => return Err(error),
            }
        }
        Ok(mismatched)
    }

    /// Runs [`Self::check`] on a store that this process already has open. Uses a separate connection, which bypasses
    /// the main connection's cache and does not delay its writes.
    pub fn check_files(directory: &Path) -> Result<Vec<Digest>, Error> {
        Self::read_files(directory, Self::check)
    }

    /// Calls `read` with a separate connection, as [`Self::check_files`] does.
    pub fn read_files<T>(directory: &Path, read: impl FnOnce(&Self) -> Result<T, Error>) -> Result<T, Error> {
        let reader = Self {
            _lock: Some(files::lock_for_reading(directory)?),
            db: files::connect(directory)?,
            directory: None,
        };
        read(&reader)
    }

    /// Passes every intact record and every tombstone to `visit`, oldest first. Returns the number of corrupt records
    /// and unreadable ranges skipped.
    pub fn salvage(&self, mut visit: impl FnMut(Digest, Lookup<Record>) -> Result<(), Error>) -> Result<u64, Error> {
        self.salvage_range(1..=i64::MAX, |_, id, found| visit(id, found))
    }

    /// Like [`Self::salvage`], for the records at these positions. Also passes each record's position.
    pub fn salvage_range(
        &self,
        positions: RangeInclusive<i64>,
        mut visit: impl FnMut(i64, Digest, Lookup<Record>) -> Result<(), Error>,
    ) -> Result<u64, Error> {
        let (sql, mut consecutive_unreadable, mut skipped) = (&mut self.statements(), 0, 0);
        let mut position = positions.start().saturating_sub(1);
        while consecutive_unreadable < MAX_UNREADABLE_ROWS {
            let entry = match RecordRow::first_after(sql, position) {
                Ok(Some(entry)) if positions.contains(&entry.no) => entry,
                Ok(_) => break,
                Err(Error::Damaged(_)) => {
                    skipped += u64::from(consecutive_unreadable == 0);
                    (position, consecutive_unreadable) = (position.saturating_add(1), consecutive_unreadable + 1);
                    continue;
                }
                Err(error) => return Err(error),
            };
            (position, consecutive_unreadable) = (entry.no, 0);
            match entry.read(sql) {
                Ok(Lookup::Missing) => {}
                Ok(found) => visit(entry.no, entry.id, found)?,
                Err(Error::Damaged(_) | Error::Mismatch(_)) => skipped += 1,
                Err(error) => return Err(error),
            }
        }
        Ok(skipped)
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::{InspectionNo, Timestamp};
    use portcullis_domain::manifest::PartyRole;
    use tempfile::TempDir;

    use super::*;
    use crate::{Change, Cursor, Kind};

    /// Creates a store with 300 parties (the last one erased), followed by a key, a photo, a blank party and a
    /// document.
    fn populated_store() -> (TempDir, Store, Vec<Record>) {
        let directory = tempfile::tempdir().unwrap();
        let mut store = Store::open(directory.path(), [1; 32]).unwrap();
        let party = |n| {
            Record::new(
                Kind::Party(PartyRole::Importer),
                [2; 16],
                format!("Trader {n}").as_bytes(),
            )
        };
        let (mut records, document) = (
            Vec::from_iter((0..300).map(party)),
            Record::document(b"manifest".to_vec()),
        );
        records.push(Record::new(Kind::DrawKey, [3; 16], &[4; 32]));
        records.push(Record::new(Kind::Photo, [5; 16], &[6; 9000]));
        records.push(Record::new(Kind::Party(PartyRole::Other), [7; 16], b" "));
        records.extend([Record::document_names(&document, ["Trader 0"]).unwrap(), document]);
        store.put(&records).unwrap();
        let links = records
            .iter()
            .map(|record| Change::Linked(InspectionNo(1), record.id()));
        let other_changes = [
            Change::Paired(records[0].id(), records[1].id()),
            Change::Erased(records[299].id()),
        ];
        let changes = Vec::from_iter(links.chain(other_changes).map(|change| (Timestamp(1), change)));
        store.apply(&changes, Cursor::default()).unwrap();
        assert!(store.checkpoint().unwrap());
        assert_eq!(Store::check_files(directory.path()).unwrap(), []);
        (directory, store, records)
    }

    #[test]
    fn check_detects_corruption_that_would_hide_a_name_from_erasure() {
        for (change, cause) in [
            ("UPDATE state SET key = zeroblob(32)", "checksum"),
            (
                "UPDATE trader SET pseudonym = pseudonym + 1 WHERE no = 200",
                "index of names",
            ),
            ("UPDATE record SET kind = 3 WHERE no = 7", "index of names"),
            ("DELETE FROM mention", "index of names"),
            ("DELETE FROM pair WHERE record = 1", "aliases"),
            ("UPDATE record SET cell = cell + 1 WHERE no = 7", "no record"),
            ("UPDATE record SET erased = 1 WHERE no = 7", "no record"),
            (
                "UPDATE cell SET data = x'41' WHERE no IN (SELECT no FROM free_cell)",
                "no record",
            ),
        ] {
            let (directory, store, _) = populated_store();
            store.db.execute_batch(change).unwrap();
            let result = Store::check_files(directory.path());
            assert!(
                matches!(&result, Err(Error::Damaged(reason)) if reason.contains(cause)),
                "{change}: {result:?}"
            );
        }
    }

    #[test]
    fn corrupt_secret_key_is_detected_and_marked_for_refetch() {
        let (_directory, mut store, records) = populated_store();
        let change = "UPDATE cell SET data = zeroblob(64) WHERE no = (SELECT cell FROM record WHERE kind = 5)";
        store.db.execute_batch(change).unwrap();
        assert_eq!(store.check().unwrap(), [records[300].id()]);
        assert_eq!(store.get(records[300].id()).unwrap(), Lookup::Missing);
        assert_eq!((store.check().unwrap().len(), store.missing_count().unwrap()), (0, 1));
    }

    #[test]
    fn legacy_store_gets_checksum_only_if_key_matches_pseudonyms() {
        for (change, intact) in [("", true), ("UPDATE state SET key = zeroblob(32)", false)] {
            let (directory, store, records) = populated_store();
            store
                .db
                .execute_batch(&format!("DROP TABLE key_checksum; {change}"))
                .unwrap();
            drop(store);
            assert_eq!(
                Store::read_only(directory.path()).unwrap().unwrap().check().is_ok(),
                intact
            );
            let mut store = Store::open(directory.path(), [9; 32]).unwrap();
            assert_eq!(
                (store.check().is_ok(), store.records_about("Trader 5").is_ok()),
                (intact, intact)
            );
            assert_eq!(store.get(records[5].id()).unwrap().found().as_ref(), Some(&records[5]));
            store.put([&Record::new(Kind::Note, [8; 16], b"a tip")]).unwrap();
        }
    }

    #[test]
    fn zeroed_page_is_detected_and_most_records_are_salvaged() {
        let (directory, store, records) = populated_store();
        drop(store);
        let (original, mut critical_pages) = (std::fs::read(directory.path().join("records.sqlite")).unwrap(), 0);
        for page in 0..original.len() / 4096 {
            let (copy, mut bytes) = (tempfile::tempdir().unwrap(), original.clone());
            bytes[page * 4096..][..4096].fill(0);
            std::fs::write(copy.path().join("records.sqlite"), &bytes).unwrap();
            let mut target = Store::in_memory([2; 32]).unwrap();
            if let Ok(store) = Store::open(copy.path(), [9; 32]) {
                assert!(
                    bytes == original || !store.check().is_ok_and(|bad| bad.is_empty()),
                    "page {page}"
                );
                let skipped = store
                    .salvage(|id, found| match found.found() {
                        Some(record) => target.put([&record]),
                        None => target.apply(&[(Timestamp(1), Change::Erased(id))], Cursor::default()),
                    })
                    .unwrap();
                let absent = target
                    .absent_among(&Vec::from_iter(records.iter().map(Record::id)))
                    .unwrap();
                assert!(absent.is_empty() || skipped > 0, "page {page}");
            }
            assert_eq!(target.check().unwrap(), []);
            critical_pages += usize::from(target.last_position().unwrap() < 200);
        }
        assert!(
            critical_pages <= 5,
            "only the schema and the roots of two tables are needed, not {critical_pages} pages"
        );
    }
}
