//! The only tables that hold personal data, laid out so that SQLite never leaves a stale copy.
//!
//! `secure_delete` zeroes deleted rows and freed pages, but not the bytes left behind when rows move between pages.
//! Values therefore must never move:
//! - A small value is a row of `cell`. Rows are only added at the end of that table, so existing rows stay in place. An
//!   erased row is overwritten with zeros of the same size, and reused through `free_cell`.
//! - A large value is a row of `large_cell`, prefixed with a page of zeros. That pushes the whole value into overflow
//!   pages, which never move.

use rusqlite::params;
use rusqlite::types::ValueRef::Blob;

use crate::error::Error;
use crate::statements::Statements;

/// Maximum size of a row of `cell`. Such a row fits in one page.
pub(crate) const SMALL_CELL_MAX_BYTES: usize = 2048;
const SMALL_CELL_MIN_BYTES: usize = 64;
/// The length of the zero prefix of a large value: one page. SQLite stores less than that of a row in the B-tree page
/// itself, and the rest in overflow pages.
const PADDING_BYTES: usize = 4096;

pub(crate) const SCHEMA: &str = "
    CREATE TABLE cell (no INTEGER PRIMARY KEY, data BLOB NOT NULL);
    CREATE TABLE free_cell (capacity INTEGER, no INTEGER, PRIMARY KEY (capacity, no)) WITHOUT ROWID;
    CREATE TABLE large_cell (no INTEGER PRIMARY KEY, data BLOB NOT NULL);";

const OVERWRITE_CELL: &str = "UPDATE cell SET data = ? WHERE no = ?";

/// The location of a stored value. `size` determines the table.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Cell {
    pub(crate) no: i64,
    pub(crate) size: u32,
}

/// Returns the size of the `cell` row for a value, or `None` if the value belongs in `large_cell`.
fn capacity(size: u32) -> Option<u32> {
    (size as usize <= SMALL_CELL_MAX_BYTES).then(|| size.next_power_of_two().max(SMALL_CELL_MIN_BYTES as u32))
}

/// Stores values, and returns their locations in the same order.
pub(crate) fn write<'v>(sql: &mut Statements<'_>, values: impl Iterator<Item = &'v [u8]>) -> Result<Vec<Cell>, Error> {
    let (mut cells, mut appended) = (Vec::new(), Vec::new());
    // Bit mask of the capacities (powers of two) that have no free cell left.
    let mut exhausted_capacities = 0;
    for value in values {
        let size = u32::try_from(value.len()).map_err(|_| Error::Storage("a record is too large".to_owned()))?;
        let Some(capacity) = capacity(size) else {
            let padded = [&[0; PADDING_BYTES][..], value].concat();
            let no = sql.insert("INSERT INTO large_cell (data) VALUES (?)", [padded])?;
            cells.push(Cell { no, size });
            continue;
        };
        let mut data = vec![0; capacity as usize];
        data[..value.len()].copy_from_slice(value);
        let find_free = "SELECT no FROM free_cell WHERE capacity = ? LIMIT 1";
        if exhausted_capacities & capacity == 0
            && let Some(no) = sql.first(find_free, [capacity], |row| row.get(0))?
        {
            let claim_free = "DELETE FROM free_cell WHERE capacity = ? AND no = ?";
            sql.run(claim_free, params![capacity, no])?;
            sql.run(OVERWRITE_CELL, params![data, no])?;
            cells.push(Cell { no, size });
        } else {
            exhausted_capacities |= capacity;
            appended.push((cells.len(), data));
            cells.push(Cell { no: 0, size });
        }
    }
    let rows = appended.iter().map(|(_, data)| [Blob(data)]);
    let first_no = sql.append_rows("INSERT OR FAIL INTO cell (data) {rows}", rows)?;
    for (no, (index, _)) in (first_no..).zip(appended) {
        cells[index].no = no;
    }
    Ok(cells)
}

pub(crate) fn read(sql: &mut Statements<'_>, cell: Cell) -> Result<Vec<u8>, Error> {
    let (query, skipped) = match capacity(cell.size) {
        Some(_) => ("SELECT data FROM cell WHERE no = ?", 0),
        None => ("SELECT data FROM large_cell WHERE no = ?", PADDING_BYTES),
    };
    let mut data: Vec<u8> = sql.first(query, [cell.no], |row| row.get(0))?.unwrap_or_default();
    data.drain(..skipped.min(data.len()));
    data.truncate(cell.size as usize);
    Ok(data)
}

pub(crate) fn erase(sql: &mut Statements<'_>, cell: Cell) -> Result<(), Error> {
    let Some(capacity) = capacity(cell.size) else {
        return sql.run("DELETE FROM large_cell WHERE no = ?", [cell.no]);
    };
    sql.run(OVERWRITE_CELL, params![vec![0_u8; capacity as usize], cell.no])?;
    sql.run("INSERT INTO free_cell VALUES (?, ?)", params![capacity, cell.no])
}
