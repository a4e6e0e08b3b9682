//! Finds missing and corrupt records, so that they can be fetched from other nodes.

use portcullis_domain::id::Digest;
use rusqlite::params;

use super::Store;
use crate::error::Error;
use crate::record::Lookup;

/// Number of records that a scrub lists per query.
const SCRUB_BATCH_SIZE: u32 = 1024;

impl Store {
    /// Returns up to `max` records that the log refers to but this store lacks, with their positions (row numbers).
    /// Pass the last position as `after` to get the next page.
    pub fn missing_records(&self, after: i64, max: u32) -> Result<Vec<(i64, Digest)>, Error> {
        self.statements().all(
            "SELECT no, id FROM record WHERE cell IS NULL AND erased = 0 AND no > ? ORDER BY no LIMIT ?",
            params![after, max],
            |row| Ok((row.get(0)?, Digest(row.get(1)?))),
        )
    }

    /// Counts the [missing](Self::missing_records) records.
    pub fn missing_count(&self) -> Result<u64, Error> {
        self.missing_count_through(i64::MAX)
    }

    /// Counts the missing records up to and including `position`.
    pub fn missing_count_through(&self, position: i64) -> Result<u64, Error> {
        let count = "SELECT count(*) FROM record WHERE cell IS NULL AND erased = 0 AND no <= ?";
        Ok(self.db.query_row(count, [position], |row| row.get::<_, i64>(0))? as u64)
    }

    /// The position of the newest record, whether stored, missing or erased; 0 if there is none.
    pub fn last_position(&self) -> Result<i64, Error> {
        let last = "SELECT coalesce(max(no), 0) FROM record";
        Ok(self.db.query_row(last, [], |row| row.get(0))?)
    }

    /// Returns the subset of `ids` that is neither stored nor erased, regardless of how much of the log has been
    /// applied.
    pub fn absent_among(&self, ids: &[Digest]) -> Result<Vec<Digest>, Error> {
        let (mut sql, mut absent) = (self.statements(), Vec::new());
        for id in ids {
            let query =
                "SELECT 1 FROM by_id WHERE prefix = substr(?1, 1, 4) AND id = ?1 AND (cell IS NOT NULL OR erased)";
            if sql.first(query, [&id.0[..]], |_| Ok(()))?.is_none() {
                absent.push(*id);
            }
        }
        Ok(absent)
    }

    /// Checks every record against its hash. Drops corrupt records, as [`Self::get`] does, and returns their count.
    pub fn scrub(&mut self) -> Result<u64, Error> {
        let (mut after, mut damaged) = (0_i64, 0);
        loop {
            let page: Vec<(i64, Digest)> = self.statements().all(
                "SELECT no, id FROM record WHERE no > ? AND cell IS NOT NULL ORDER BY no LIMIT ?",
                params![after, SCRUB_BATCH_SIZE],
                |row| Ok((row.get(0)?, Digest(row.get(1)?))),
            )?;
            let Some((last, _)) = page.last() else {
                return Ok(damaged);
            };
            after = *last;
            for (_, id) in page {
                damaged += u64::from(self.get(id)? == Lookup::Missing);
            }
        }
    }
}
