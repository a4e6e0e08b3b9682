//! Runs SQL through the connection's statement cache. Most statements take longer to prepare than to execute.

use rusqlite::{CachedStatement, Connection, OptionalExtension as _, Params, Row};

use crate::error::Error;

/// Large enough to cache every distinct statement that the store uses.
pub(crate) const CACHE_CAPACITY: usize = 256;

pub(crate) struct Statements<'a> {
    db: &'a Connection,
}

impl<'a> Statements<'a> {
    pub(crate) fn new(db: &'a Connection) -> Self {
        Self { db }
    }

    fn prepare(&mut self, sql: &'static str) -> Result<CachedStatement<'a>, Error> {
        Ok(self.db.prepare_cached(sql)?)
    }

    pub(crate) fn run(&mut self, sql: &'static str, parameters: impl Params) -> Result<(), Error> {
        Ok(self.prepare(sql)?.execute(parameters).map(drop)?)
    }

    /// Returns the number of changed rows.
    pub(crate) fn update(&mut self, sql: &'static str, parameters: impl Params) -> Result<i64, Error> {
        Ok(self.prepare(sql)?.execute(parameters)? as i64)
    }

    /// Returns the id of the new row.
    pub(crate) fn insert(&mut self, sql: &'static str, parameters: impl Params) -> Result<i64, Error> {
        self.run(sql, parameters).map(|()| self.db.last_insert_rowid())
    }

    pub(crate) fn first<T>(
        &mut self,
        sql: &'static str,
        parameters: impl Params,
        read: impl FnOnce(&Row<'_>) -> rusqlite::Result<T>,
    ) -> Result<Option<T>, Error> {
        Ok(self.prepare(sql)?.query_row(parameters, read).optional()?)
    }

    pub(crate) fn all<T>(
        &mut self,
        sql: &'static str,
        parameters: impl Params,
        read: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
    ) -> Result<Vec<T>, Error> {
        Ok(self
            .prepare(sql)?
            .query_map(parameters, read)?
            .collect::<Result<_, _>>()?)
    }
}
