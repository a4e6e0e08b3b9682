//! The `trader` table has one row per normalised name, which groups the records with that name.
//!
//! The index stores a pseudonym: 16 bits of a keyed hash of the name. It is deliberately short, so that a stale copy in
//! an index page cannot confirm a guess at an erased name. Collisions are resolved by comparing the names themselves,
//! which are stored in the `cell` table.

use std::collections::BTreeMap;

use rusqlite::params;

use crate::cells::{self, Cell, SMALL_CELL_MAX_BYTES};
use crate::error::Error;
use crate::key::{self, pseudonym};
use crate::name::normalize;
use crate::statements::Statements;

pub(crate) const SCHEMA: &str = "
    CREATE TABLE trader (
        no INTEGER PRIMARY KEY, pseudonym INTEGER NOT NULL, cell INTEGER NOT NULL, size INTEGER NOT NULL,
        visits INTEGER NOT NULL DEFAULT 0, examinations INTEGER NOT NULL DEFAULT 0, finds INTEGER NOT NULL DEFAULT 0
    );
    CREATE INDEX trader_by_pseudonym ON trader (pseudonym);";

/// Returns the normalised name (truncated to fit a small cell), its pseudonym, and the trader's row number if one
/// exists.
fn identify(sql: &mut Statements<'_>, key: &[u8], name: &str) -> Result<(Vec<u8>, u16, Option<i64>), Error> {
    let mut name = normalize(name).into_bytes();
    name.truncate(SMALL_CELL_MAX_BYTES);
    let pseudonym = pseudonym(key, &name);
    let trader = sql.first(
        "SELECT trader.no FROM by_pseudonym AS trader CROSS JOIN cell ON cell.no = trader.cell
         WHERE pseudonym = ? AND substr(data, 1, size) = ?",
        params![pseudonym, name],
        |row| row.get(0),
    )?;
    Ok((name, pseudonym, trader))
}

pub(crate) fn find(sql: &mut Statements<'_>, name: &str) -> Result<Option<i64>, Error> {
    let key = key::read(sql)?;
    identify(sql, &key, name).map(|(_, _, trader)| trader)
}

/// Finds and adds traders within one transaction, which must not erase any trader.
pub(crate) struct Writer {
    /// The pseudonym key. A read error is deferred, so that records without a name can be stored even if the key is
    /// corrupt.
    key: Result<Vec<u8>, Error>,
    /// Cache of row numbers by unnormalised name. Large traders appear many times in a manifest.
    seen: BTreeMap<String, i64>,
}

impl Writer {
    pub(crate) fn new(sql: &mut Statements<'_>) -> Self {
        let (key, seen) = (key::read(sql), BTreeMap::new());
        Self { key, seen }
    }

    pub(crate) fn find_or_add(
        &mut self,
        sql: &mut Statements<'_>,
        cells: &mut cells::Writer,
        name: String,
    ) -> Result<i64, Error> {
        if let Some(trader) = self.seen.get(&name) {
            return Ok(*trader);
        }
        let trader = match identify(sql, self.key.as_ref().map_err(Error::clone)?, &name)? {
            (_, _, Some(known)) => known,
            (normalised, pseudonym, None) => {
                let cell = cells.write(sql, &normalised)?;
                sql.insert(
                    "INSERT OR FAIL INTO trader (pseudonym, cell, size) VALUES (?, ?, ?)",
                    params![pseudonym, cell.no, cell.size],
                )?
            }
        };
        self.seen.insert(name, trader);
        Ok(trader)
    }
}

/// Erases a trader that has no record left.
pub(crate) fn erase_if_unused(sql: &mut Statements<'_>, trader: i64) -> Result<(), Error> {
    let unused = sql.first(
        "SELECT cell, size FROM trader WHERE no = ?1 AND NOT EXISTS (SELECT 1 FROM by_trader WHERE trader = ?1)",
        [trader],
        |row| {
            Ok(Cell {
                no: row.get(0)?,
                size: row.get(1)?,
            })
        },
    )?;
    let Some(cell) = unused else { return Ok(()) };
    cells::erase(sql, cell)?;
    sql.run("DELETE FROM trader WHERE no = ?", [trader])
}

/// Finds the traders whose normalised name contains `text` and that have at least one inspection. An exact match comes
/// first, then the traders with the most visits.
pub(crate) fn search(sql: &mut Statements<'_>, text: &str, max: u32) -> Result<Vec<i64>, Error> {
    sql.all(
        "SELECT trader.no FROM trader_totals AS trader CROSS JOIN cell ON cell.no = trader.cell
         WHERE instr(substr(data, 1, size), ?1) AND EXISTS (SELECT 1 FROM appearance_by_trader WHERE trader = trader.no)
         ORDER BY size = length(?1) DESC, visits DESC, data LIMIT ?2",
        params![normalize(text).into_bytes(), max],
        |row| row.get(0),
    )
}
