//! Prepared statements that are reused within one transaction. Preparing takes longer than most of them run.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use rusqlite::{Connection, OptionalExtension as _, Params, Row, Statement};

use crate::error::Error;

pub(crate) struct Statements<'a> {
    db: &'a Connection,
    prepared: BTreeMap<&'static str, Statement<'a>>,
}

impl<'a> Statements<'a> {
    pub(crate) fn new(db: &'a Connection) -> Self {
        Self {
            db,
            prepared: BTreeMap::new(),
        }
    }

    fn prepare(&mut self, sql: &'static str) -> Result<&mut Statement<'a>, Error> {
        Ok(match self.prepared.entry(sql) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(self.db.prepare(sql)?),
        })
    }

    pub(crate) fn run(&mut self, sql: &'static str, parameters: impl Params) -> Result<(), Error> {
        Ok(self.prepare(sql)?.execute(parameters).map(drop)?)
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
