//! A temporary SQLite database for tables that grow with a scanner's archive. It stays in memory until it outgrows its
//! cache, and the operating system deletes it when the process ends.

use std::cell::{Cell, OnceCell};
use std::path::Path;

use portcullis_command::failure::{Exit, Failure};
use portcullis_command::files;
use rusqlite::{Connection, Params, Row};

const CACHE_KIB: u32 = 4096;
/// Without commits, modified pages would crowd all others out of the cache.
const WRITES_PER_COMMIT: u64 = 1000;

pub(super) type Decode<T> = fn(&Row<'_>) -> rusqlite::Result<T>;

/// After the first error, writes do nothing and queries find nothing. Call [`Scratch::check`] before acting on a result.
#[derive(Debug)]
pub(super) struct Scratch {
    connection: Option<Connection>,
    error: OnceCell<rusqlite::Error>,
    writes: Cell<u64>,
}

/// Puts this process's temporary databases in `directory`. The system's default may be read-only or in memory.
pub(super) fn set_directory(directory: &Path) -> Result<(), Failure> {
    Connection::open_in_memory()
        .and_then(|connection| connection.pragma_update(None, "temp_store_directory", directory.to_string_lossy()))
        .map_err(|error| files::failure(directory, format!("cannot hold temporary files: {error}")))
}

impl Scratch {
    pub(super) fn new(schema: &str) -> Self {
        let setup = format!("PRAGMA journal_mode = OFF; PRAGMA cache_size = -{CACHE_KIB}; BEGIN; {schema}");
        let opened = Connection::open("").and_then(|connection| {
            connection.set_prepared_statement_cache_capacity(32);
            connection.execute_batch(&setup).map(|()| connection)
        });
        let (connection, error) = match opened {
            Ok(connection) => (Some(connection), OnceCell::new()),
            Err(error) => (None, error.into()),
        };
        Self {
            connection,
            error,
            writes: Cell::new(0),
        }
    }

    /// Fails if any statement has failed. The database must then be rebuilt.
    pub(super) fn check(&self) -> Result<(), Failure> {
        self.error.get().map_or(Ok(()), |error| {
            Err(Failure::new(
                Exit::Error,
                format!("cannot store the list of the folder's files: {error}"),
            )
            .with_hint("free disk space in the gateway's state_dir, or in TMPDIR for `scanner submit`"))
        })
    }

    fn attempt<T: Default>(&self, work: impl FnOnce(&Connection) -> rusqlite::Result<T>) -> T {
        let Some(connection) = self.connection.as_ref().filter(|_| self.error.get().is_none()) else {
            return T::default();
        };
        work(connection).unwrap_or_else(|error| {
            self.error.get_or_init(|| error);
            T::default()
        })
    }

    /// Returns the number of changed rows.
    pub(super) fn execute(&self, sql: &str, params: impl Params) -> usize {
        self.attempt(|connection| {
            self.writes.update(|count| count + 1);
            if self.writes.get().is_multiple_of(WRITES_PER_COMMIT) {
                connection.execute_batch("COMMIT; BEGIN")?;
            }
            connection.prepare_cached(sql)?.execute(params)
        })
    }

    /// Streams a query's rows to `consume`.
    pub(super) fn scan<T, R: Default>(
        &self,
        sql: &str,
        params: impl Params,
        decode: Decode<T>,
        consume: impl FnOnce(&mut dyn Iterator<Item = T>) -> R,
    ) -> R {
        self.attempt(|connection| {
            let mut statement = connection.prepare_cached(sql)?;
            let rows = statement.query_map(params, decode)?;
            let mut rows = rows.map_while(|row| row.map_err(|error| self.error.set(error)).ok());
            Ok(consume(&mut rows))
        })
    }

    pub(super) fn all<T>(&self, sql: &str, params: impl Params, decode: Decode<T>) -> Vec<T> {
        self.scan(sql, params, decode, |rows| rows.collect())
    }

    pub(super) fn first<T>(&self, sql: &str, params: impl Params, decode: Decode<T>) -> Option<T> {
        self.scan(sql, params, decode, |rows| rows.next())
    }

    /// Makes the database fail as on a full disk once it needs another page.
    #[cfg(test)]
    pub(super) fn fill_disk(&self) {
        self.first("PRAGMA max_page_count = 1", [], |_| Ok(()));
    }
}

/// Reads a number that was stored with `cast_signed`.
pub(super) fn unsigned(row: &Row<'_>, column: usize) -> rusqlite::Result<u64> {
    row.get(column).map(i64::cast_unsigned)
}

/// Returns the half-open range of the keys that start with `prefix`, whose last character is ASCII punctuation.
pub(super) fn prefix_range(prefix: &str) -> [String; 2] {
    let mut end = prefix.to_owned();
    let successor = end.pop().and_then(|last| char::from_u32(u32::from(last) + 1));
    end.extend(successor);
    [prefix.to_owned(), end]
}
