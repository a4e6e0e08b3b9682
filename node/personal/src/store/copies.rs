//! The records that the log refers to and the store lacks.

use portcullis_domain::id::Digest;
use rusqlite::params;

use super::Store;
use crate::error::Error;
use crate::record::Lookup;

/// Records that a scrub lists at a time.
const SCRUB_PAGE: u32 = 1024;

impl Store {
    /// Up to `max` records that the log refers to and this store lacks, each with the position to continue `after`.
    pub fn wanted(&self, after: i64, max: u32) -> Result<Vec<(i64, Digest)>, Error> {
        self.statements().all(
            "SELECT no, id FROM record WHERE cell IS NULL AND erased = 0 AND no > ? ORDER BY no LIMIT ?",
            params![after, max],
            |row| Ok((row.get(0)?, Digest(row.get(1)?))),
        )
    }

    /// How many records are [wanted](Self::wanted).
    pub fn wanted_count(&self) -> Result<u64, Error> {
        self.wanted_through(i64::MAX)
    }

    /// The same up to a position.
    pub fn wanted_through(&self, position: i64) -> Result<u64, Error> {
        let count = "SELECT count(*) FROM record WHERE cell IS NULL AND erased = 0 AND no <= ?";
        Ok(self.db.query_row(count, [position], |row| row.get::<_, i64>(0))? as u64)
    }

    /// The position of the newest record, whether stored, wanted or erased; 0 if there is none.
    pub fn last_position(&self) -> Result<i64, Error> {
        let last = "SELECT coalesce(max(no), 0) FROM record";
        Ok(self.db.query_row(last, [], |row| row.get(0))?)
    }

    /// Those of `ids` that are neither stored nor erased, whatever this store knows of the log.
    pub fn lacking(&self, ids: &[Digest]) -> Result<Vec<Digest>, Error> {
        let (mut sql, mut lacking) = (self.statements(), Vec::new());
        for id in ids {
            let settled =
                "SELECT 1 FROM by_id WHERE prefix = substr(?1, 1, 4) AND id = ?1 AND (cell IS NOT NULL OR erased)";
            if sql.first(settled, [&id.0[..]], |_| Ok(()))?.is_none() {
                lacking.push(*id);
            }
        }
        Ok(lacking)
    }

    /// Checks every record against its commitment. Drops those that do not match, as [`Self::get`] does, and returns their number.
    pub fn scrub(&mut self) -> Result<u64, Error> {
        let (mut after, mut damaged) = (0_i64, 0);
        loop {
            let page: Vec<(i64, Digest)> = self.statements().all(
                "SELECT no, id FROM record WHERE no > ? AND cell IS NOT NULL ORDER BY no LIMIT ?",
                params![after, SCRUB_PAGE],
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
