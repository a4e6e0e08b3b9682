//! Runs SQL through the connection's statement cache. Most statements take longer to prepare than to execute.

use rusqlite::types::ValueRef;
use rusqlite::{CachedStatement, Connection, OptionalExtension as _, Params, Row, params_from_iter};

use crate::error::Error;

/// Large enough to cache every distinct statement that the store uses.
pub(crate) const CACHE_CAPACITY: usize = 256;
/// The numbers of rows that one statement may take. Each number needs a prepared statement of its own.
const ROWS_PER_STATEMENT: [usize; 3] = [64, 8, 1];

/// Converts numbers to rows of one column.
pub(crate) fn column<'a>(numbers: impl IntoIterator<Item = &'a i64>) -> impl Iterator<Item = [ValueRef<'a>; 1]> {
    numbers.into_iter().map(|no| [ValueRef::Integer(*no)])
}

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

    /// Runs `sql` for all `rows`, in order, and returns its results. `{rows}` in `sql` stands for a `VALUES` clause.
    /// This is several times faster than a statement per row, because SQLite keeps its cursors open and positioned.
    pub(crate) fn all_for_rows<'v, T, const COLUMNS: usize>(
        &mut self,
        sql: &'static str,
        rows: impl IntoIterator<Item = [ValueRef<'v>; COLUMNS]>,
        mut read: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
    ) -> Result<Vec<T>, Error> {
        let (rows, mut results) = (Vec::from_iter(rows), Vec::new());
        let mut remaining = &rows[..];
        for count in ROWS_PER_STATEMENT {
            if remaining.len() < count {
                continue;
            }
            let row = format!("({})", ["?"; COLUMNS].join(","));
            let values = format!("VALUES {}", vec![row.as_str(); count].join(","));
            let mut statement = self.db.prepare_cached(&sql.replace("{rows}", &values))?;
            while let Some((chunk, rest)) = remaining.split_at_checked(count) {
                for result in statement.query_map(params_from_iter(chunk.as_flattened()), &mut read)? {
                    results.push(result?);
                }
                remaining = rest;
            }
        }
        Ok(results)
    }

    /// Like [`Self::all_for_rows`], for a statement without results.
    pub(crate) fn run_for_rows<'v, const COLUMNS: usize>(
        &mut self,
        sql: &'static str,
        rows: impl IntoIterator<Item = [ValueRef<'v>; COLUMNS]>,
    ) -> Result<(), Error> {
        self.all_for_rows(sql, rows, |_| Ok(())).map(drop)
    }

    /// Inserts rows at the end of a table, where they get consecutive ids. Returns the first id.
    pub(crate) fn append_rows<'v, const COLUMNS: usize>(
        &mut self,
        sql: &'static str,
        rows: impl ExactSizeIterator<Item = [ValueRef<'v>; COLUMNS]>,
    ) -> Result<i64, Error> {
        let count = rows.len() as i64;
        self.run_for_rows(sql, rows)?;
        Ok(self.db.last_insert_rowid() - count + 1)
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
