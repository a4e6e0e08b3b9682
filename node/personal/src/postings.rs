//! One log-structured merge tree that stores all indexes whose keys are random. A posting is one index entry: a key, a
//! value, and a `space` number that identifies the index.
//!
//! In a large B-tree, each insert with a random key rewrites a different page. Instead, triggers add postings to level
//! 0, which is small. When a level is full, a range of adjacent postings moves to the next level, so that many postings
//! share a page write. A lookup probes every level. Levels are numbered 0, -1, -2 and so on, so that a scan returns a
//! key's postings oldest first.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use rusqlite::types::Value;
use rusqlite::{Connection, params};

use crate::error::Error;
use crate::statements::Statements;

/// The number of postings at which level 0 is full. Smaller in unit tests, so that they exercise more levels.
const LEVEL_0_CAPACITY: i64 = if cfg!(test) { 16 } else { 16_384 };
/// The capacity ratio between consecutive levels.
const FANOUT: i64 = 8;
/// Number of changed rows between calls to [`merge`].
pub(crate) const MERGE_INTERVAL_ROWS: u64 = LEVEL_0_CAPACITY as u64 / 2;

/// A level's `size` is an upper bound, because deletions do not lower it. Its next merge starts at `next_space` and `next_key`.
const SCHEMA: &str = "
    CREATE TABLE level (
        no INTEGER PRIMARY KEY, size INTEGER NOT NULL, next_space INTEGER NOT NULL DEFAULT 0, next_key NOT NULL DEFAULT 0
    );
    CREATE TABLE posting (
        level INTEGER, space INTEGER, key INTEGER, value INTEGER, PRIMARY KEY (level, space, key, value)
    ) WITHOUT ROWID;
    CREATE VIEW lookup AS SELECT space, key, value FROM level CROSS JOIN posting ON posting.level = level.no;";

/// An index on `table`. `column` names the key column, and `value` names the column that a lookup returns. `space`
/// distinguishes this index's postings from those of the other indexes.
struct Index {
    space: u8,
    table: &'static str,
    column: &'static str,
    value: &'static str,
}

const INDEXES: [Index; 5] = [
    Index::new(1, "record", "id", "no"),
    Index::new(2, "record", "trader", "no"),
    Index::new(3, "appearance", "trader", "inspection"),
    Index::new(4, "mention", "pseudonym", "record"),
    Index::new(5, "trader", "pseudonym", "no"),
];

impl Index {
    const fn new(space: u8, table: &'static str, column: &'static str, value: &'static str) -> Self {
        Self {
            space,
            table,
            column,
            value,
        }
    }

    /// The space, key and value of a row's posting, as SQL. A record's `id`, which is a hash, is indexed by its first
    /// four bytes.
    fn posting(&self, row: &str) -> String {
        let Self {
            space, column, value, ..
        } = self;
        match *column {
            "id" => format!("{space}, substr({row}.id, 1, 4), {row}.{value}"),
            _ => format!("{space}, {row}.{column}, {row}.{value}"),
        }
    }

    /// Returns the SQL, without the leading `SELECT`, that yields the postings of all rows.
    fn postings(&self) -> String {
        let Self { table, column, .. } = self;
        format!("{} FROM {table} WHERE {column} IS NOT NULL", self.posting(table))
    }

    fn triggers(&self) -> String {
        let (Self { table, column, .. }, old, new) = (self, self.posting("OLD"), self.posting("NEW"));
        let add = format!("WHEN NEW.{column} IS NOT NULL BEGIN INSERT OR FAIL INTO posting VALUES (0, {new}); END");
        let remove = format!(
            "BEGIN DELETE FROM posting WHERE level IN (SELECT no FROM level) AND (space, key, value) = ({old}); END"
        );
        format!(
            "CREATE TRIGGER {table}_{column}_inserted AFTER INSERT ON {table} {add};
             CREATE TRIGGER {table}_{column}_deleted AFTER DELETE ON {table} {remove};
             CREATE TRIGGER {table}_{column}_updating BEFORE UPDATE OF {column} ON {table} {remove};
             CREATE TRIGGER {table}_{column}_updated AFTER UPDATE OF {column} ON {table} {add};"
        )
    }
}

fn capacity(level: i32) -> i64 {
    LEVEL_0_CAPACITY.saturating_mul(FANOUT.saturating_pow(level.unsigned_abs()))
}

/// Builds the tree from the B-tree indexes of format 1, which are sorted already.
pub(crate) fn create(db: &Connection) -> Result<(), Error> {
    db.execute_batch(SCHEMA)?;
    let (mut size, mut level) = (0, 0);
    for index in &INDEXES {
        let count = format!("SELECT count(*) FROM (SELECT {})", index.postings());
        size += db.query_row(&count, [], |row| row.get::<_, i64>(0))?;
    }
    while capacity(level) < size {
        level -= 1;
    }
    db.execute(
        "INSERT OR IGNORE INTO level (no, size) VALUES (?, ?), (0, 0)",
        params![level, size],
    )?;
    for index in &INDEXES {
        let fill = format!(
            "INSERT OR FAIL INTO posting SELECT ?, {} ORDER BY {}",
            index.postings(),
            index.column
        );
        db.execute(&fill, [level])?;
    }
    Ok(())
}

/// Creates the triggers that keep the postings up to date.
pub(crate) fn create_triggers(db: &Connection) -> Result<(), Error> {
    Ok(db.execute_batch(&String::from_iter(INDEXES.iter().map(Index::triggers)))?)
}

/// Flushes level 0 if it is full, and cascades each deeper level's excess to the next. The work per call is bounded,
/// because each level passes on at most about as many postings as it receives.
pub(crate) fn merge(sql: &mut Statements<'_>) -> Result<(), Error> {
    if count(sql, 0)? < LEVEL_0_CAPACITY {
        return Ok(());
    }
    add_buffered_visits(sql)?;
    let (mut level, mut excess) = (0, i64::MAX);
    while excess > 0 {
        let moved = move_down(sql, level, excess)?;
        level -= 1;
        let grow =
            "INSERT INTO level (no, size) VALUES (?1, ?2) ON CONFLICT DO UPDATE SET size = size + ?2 RETURNING size";
        let size: Option<i64> = sql.first(grow, params![level, moved], |row| row.get(0))?;
        excess = size.unwrap_or(0).saturating_sub(capacity(level));
    }
    Ok(())
}

fn count(sql: &mut Statements<'_>, level: i32) -> Result<i64, Error> {
    let count = sql.first("SELECT count(*) FROM posting WHERE level = ?", [level], |row| {
        row.get(0)
    })?;
    Ok(count.unwrap_or(0))
}

/// Moves up to `max` postings to the next level, from where the last merge ended, and returns their number.
fn move_down(sql: &mut Statements<'_>, level: i32, max: i64) -> Result<i64, Error> {
    let state: Option<(i64, i64, Value)> = sql.first(
        "SELECT size, next_space, next_key FROM level WHERE no = ?",
        [level],
        |row| row.try_into(),
    )?;
    let (size, space, key) = state.ok_or_else(|| Error::Damaged("a level of its index is missing".to_owned()))?;
    let end: Option<(i64, Value, i64)> = sql.first(
        "SELECT space, key, value FROM posting WHERE level = ? AND (space, key) >= (?, ?)
         ORDER BY space, key, value LIMIT 1 OFFSET ?",
        params![level, space, key, max],
        |row| row.try_into(),
    )?;
    let reaches_end_of_level = end.is_none();
    let (end_space, end_key, end_value) = end.unwrap_or((i64::MAX, Value::Integer(0), 0));
    // Inserting and deleting is twice as fast as updating the `level` column.
    let range = params![level, space, key, end_space, end_key, end_value];
    sql.run(
        "INSERT OR FAIL INTO posting SELECT level - 1, space, key, value FROM posting
         WHERE level = ? AND (space, key) >= (?, ?) AND (space, key, value) < (?, ?, ?)",
        range,
    )?;
    let moved = sql.update(
        "DELETE FROM posting WHERE level = ? AND (space, key) >= (?, ?) AND (space, key, value) < (?, ?, ?)",
        range,
    )?;
    let (size, next_space) = if reaches_end_of_level {
        (count(sql, level)?, 0)
    } else {
        (size.saturating_sub(moved), end_space)
    };
    sql.run(
        "UPDATE level SET size = ?, next_space = ?, next_key = ? WHERE no = ?",
        params![size, next_space, end_key, level],
    )?;
    Ok(moved)
}

/// Adds the buffered visit counts to `trader` once the buffer is full. They are buffered because updates to `trader`
/// also hit random pages.
fn add_buffered_visits(sql: &mut Statements<'_>) -> Result<(), Error> {
    if sql.first("SELECT count(*) FROM visit_buffer", [], |row| row.get(0))? < Some(LEVEL_0_CAPACITY) {
        return Ok(());
    }
    sql.run(
        "UPDATE OR FAIL trader SET visits = visits + (SELECT added FROM visit_buffer WHERE visit_buffer.trader = trader.no)
         WHERE no IN (SELECT trader FROM visit_buffer)",
        [],
    )?;
    sql.run("DELETE FROM visit_buffer", [])
}

/// Whether the postings are exactly those of the tables' rows. SQLite's integrity check covers only its own indexes.
pub(crate) fn is_consistent(db: &Connection) -> Result<bool, Error> {
    let expected = INDEXES
        .map(|index| format!("SELECT {}", index.postings()))
        .join(" UNION ALL ");
    Ok(checksum(db, &expected)? == checksum(db, "SELECT space, key, value FROM lookup")?)
}

/// Computes an order-independent checksum of the postings that `query` returns.
fn checksum(db: &Connection, query: &str) -> Result<u64, Error> {
    let (mut statement, mut sum) = (db.prepare(query)?, 0_u64);
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        let mut hasher = DefaultHasher::new();
        for column in 0..3_usize {
            let field = row.get_ref(column)?;
            (field.as_i64().ok(), field.as_blob().ok()).hash(&mut hasher);
        }
        sum = sum.wrapping_add(hasher.finish());
    }
    Ok(sum)
}
