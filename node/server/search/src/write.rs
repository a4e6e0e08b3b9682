//! Applies decision log entries to the index.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::codec::CodecError;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{Digest, EntryNo, InspectionNo};
use portcullis_reports::facts::TrackedInspection;
use rusqlite::{Connection, OptionalExtension as _};

use crate::error::Error;
use crate::terms::Terms;
use crate::{facts, images, record, status};

/// The resolution of the table `hour`.
pub(crate) const HOUR_MS: i64 = 3_600_000;
/// Changed rows are flushed once they exceed this size in memory.
const FLUSH_THRESHOLD_BYTES: usize = 16 << 20;

/// The index's position in the decision log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cursor {
    /// The last entry that was applied.
    pub entry: u64,
    /// SHA-256 of that entry, used to detect that the log has been replaced.
    pub digest: Digest,
}

pub(crate) fn cursor(db: &Connection) -> Result<Option<Cursor>, Error> {
    let row = db.query_row("SELECT entry, digest FROM cursor", [], |row| {
        Ok(Cursor {
            entry: row.get::<_, i64>(0)?.cast_unsigned(),
            digest: Digest(row.get(1)?),
        })
    });
    Ok(row.optional()?)
}

/// Applies entries and moves the cursor in one transaction. Entries up to the cursor are ignored.
pub(crate) fn append(
    db: &mut Connection,
    entries: &[(u64, impl AsRef<[u8]>)],
    decode: impl Fn(u64, &[u8]) -> Result<Leaf, CodecError>,
) -> Result<(), Error> {
    let transaction = db.transaction()?;
    let applied = cursor(&transaction)?.map(|cursor| cursor.entry);
    let entries = &entries[entries.partition_point(|(entry, _)| Some(*entry) <= applied)..];
    let Some((last, last_bytes)) = entries.last() else {
        return Ok(());
    };
    let mut pending = WriteBuffer::default();
    for (entry, bytes) in entries {
        let leaf = decode(*entry, bytes.as_ref()).map_err(|source| Error::Entry { entry: *entry, source })?;
        pending.bytes += bytes.as_ref().len();
        pending.apply(&transaction, EntryNo(*entry), leaf)?;
        if pending.bytes > FLUSH_THRESHOLD_BYTES {
            std::mem::take(&mut pending).flush(&transaction)?;
        }
    }
    pending.flush(&transaction)?;
    transaction
        .prepare_cached("REPLACE INTO cursor (id, entry, digest) VALUES (0, ?, ?)")?
        .execute((last.cast_signed(), Digest::of(last_bytes.as_ref()).0))?;
    Ok(transaction.commit()?)
}

/// Buffers changed inspections, each with its currently indexed terms. During a rebuild, most inspections open and
/// close while buffered, so they are written only once.
#[derive(Default)]
struct WriteBuffer {
    rows: BTreeMap<InspectionNo, (TrackedInspection, Option<Terms>)>,
    /// The inspections whose raw readings were deleted without being archived.
    deleted: BTreeSet<InspectionNo>,
    bytes: usize,
}

impl WriteBuffer {
    fn apply(&mut self, db: &Connection, entry: EntryNo, leaf: Leaf) -> Result<(), Error> {
        if matches!(leaf.event, Event::Announced { .. }) {
            self.rows
                .extend(TrackedInspection::open(entry, leaf).map(|tracked| (tracked.case.no, (tracked, None))));
            return Ok(());
        }
        facts::store_event(db, entry, &leaf)?;
        if let Event::ReadingsDeleted {
            inspections,
            archived: false,
            ..
        } = &leaf.event
        {
            self.deleted.extend(inspections);
        }
        let subjects = leaf.event.subjects().inspections;
        for (no, leaf) in subjects.iter().zip(std::iter::repeat_n(leaf, subjects.len())) {
            if let Some(case) = self.load(db, *no)? {
                case.advance(entry, leaf);
            }
        }
        Ok(())
    }

    fn load(&mut self, db: &Connection, no: InspectionNo) -> Result<Option<&mut TrackedInspection>, Error> {
        let (case, _) = match self.rows.entry(no) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(slot) => {
                let mut select = db.prepare_cached(
                    "SELECT inspection.record, fact.record FROM inspection LEFT JOIN fact USING (no) WHERE no = ?",
                )?;
                let found = select.query_row([no.0.cast_signed()], |row| <(Vec<u8>, Option<Vec<u8>>)>::try_from(row));
                let Some((bytes, fact)) = found.optional()? else {
                    return Ok(None);
                };
                self.bytes += bytes.len();
                let case = record::decode(&bytes)?;
                let terms = Terms::from_inspection(&case);
                let facts = fact.map(|fact| facts::decode(&fact)).transpose()?;
                slot.insert((TrackedInspection::resume(case, facts), Some(terms)))
            }
        };
        Ok(Some(case))
    }

    fn flush(self, db: &Connection) -> Result<(), Error> {
        // On a table with an index, `REPLACE` first copies each page that it changes into a statement journal.
        let mut upsert_inspection = db.prepare_cached(
            "INSERT INTO inspection (no, announced_ms, concluded, status, record) VALUES (?1, ?2, ?3, ?4, ?5)
             ON CONFLICT DO UPDATE SET announced_ms = ?2, concluded = ?3, status = ?4, record = ?5",
        )?;
        let mut upsert_hour = db.prepare_cached(
            "INSERT INTO hour (hour, first, last) VALUES (?1, ?2, ?2) ON CONFLICT DO UPDATE SET last = ?2",
        )?;
        for (no, (TrackedInspection { case, .. }, indexed_terms)) in &self.rows {
            let (no, announced) = (
                no.0.cast_signed(),
                i64::try_from(case.announced_at.0).unwrap_or(i64::MAX),
            );
            let is_concluded = case.conclusion.is_some();
            upsert_inspection.execute((no, announced, is_concluded, status::of(case), record::encode(case)))?;
            images::store(db, case, self.deleted.contains(&case.no))?;
            if indexed_terms.is_none() {
                upsert_hour.execute((announced / HOUR_MS, no))?;
            }
        }
        facts::store(db, self.rows.iter().map(|(no, (tracked, _))| (*no, tracked.facts())))?;
        let mut delete = db.prepare_cached("DELETE FROM terms WHERE rowid = ?")?;
        let mut insert = db.prepare_cached("INSERT INTO terms (rowid, goods, codes) VALUES (?, ?, ?)")?;
        for (no, (TrackedInspection { case, .. }, indexed_terms)) in &self.rows {
            let terms = Terms::from_inspection(case);
            match indexed_terms {
                Some(indexed_terms) if *indexed_terms == terms => continue,
                Some(_) => drop(delete.execute([no.0.cast_signed()])?),
                None => {}
            }
            insert.execute((no.0.cast_signed(), terms.goods, terms.codes))?;
        }
        Ok(())
    }
}
