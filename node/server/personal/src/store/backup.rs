//! Queries that let an incremental backup find the changed records without reading the others.

use portcullis_domain::id::Digest;

use super::Store;
use crate::error::Error;
use crate::key;

impl Store {
    /// Returns a value that changes when the store is replaced, which gives its records new positions.
    pub fn instance_id(&self) -> Result<Digest, Error> {
        Ok(Digest::of(&key::read(&mut self.statements())?))
    }

    /// Returns the position of a stored record or a tombstone.
    pub fn stored_position(&self, id: Digest) -> Result<Option<i64>, Error> {
        let query = "SELECT no FROM by_id WHERE prefix = substr(?1, 1, 4) AND id = ?1 AND (cell IS NOT NULL OR erased)";
        self.statements().first(query, [&id.0[..]], |row| row.get(0))
    }

    /// Returns the records that can change without a log entry: missing ones may arrive, and unreferenced ones may be
    /// deleted. Each has its position, its ID and whether its content is stored.
    pub fn provisional_records(&self) -> Result<Vec<(i64, Digest, bool)>, Error> {
        self.statements().all(
            "SELECT no, id, 0 FROM record WHERE cell IS NULL AND erased = 0
             UNION ALL SELECT no, id, 1 FROM record WHERE referenced = 0 AND erased = 0 AND cell IS NOT NULL",
            [],
            |row| Ok((row.get(0)?, Digest(row.get(1)?), row.get(2)?)),
        )
    }
}
