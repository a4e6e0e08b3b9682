//! The `trader` table has one row per normalised name, which groups the records with that name.
//!
//! The index stores a pseudonym: 16 bits of a keyed hash of the name. It is deliberately short, so that a stale copy in
//! an index page cannot confirm a guess at an erased name. Collisions are resolved by comparing the names themselves,
//! which are stored in the `cell` table.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::params;
use rusqlite::types::ValueRef::{Blob, Integer};

use crate::cells::{self, Cell, SMALL_CELL_MAX_BYTES};
use crate::error::Error;
use crate::key::{self, pseudonym};
use crate::name::normalize;
use crate::postings::{self, Space};
use crate::record::Record;
use crate::statements::{Statements, column};

pub(crate) const SCHEMA: &str = "
    CREATE TABLE trader (
        no INTEGER PRIMARY KEY, pseudonym INTEGER NOT NULL, cell INTEGER NOT NULL, size INTEGER NOT NULL,
        visits INTEGER NOT NULL DEFAULT 0, examinations INTEGER NOT NULL DEFAULT 0, finds INTEGER NOT NULL DEFAULT 0
    );
    CREATE INDEX trader_by_pseudonym ON trader (pseudonym);";

/// A pseudonym and its normalised name, truncated to fit a small cell.
type Identity = (u16, Vec<u8>);

fn identity(key: &[u8], name: &str) -> Identity {
    let mut name = normalize(name).into_bytes();
    name.truncate(SMALL_CELL_MAX_BYTES);
    (pseudonym(key, &name), name)
}

/// Returns the row number of each trader that exists. Comparing sizes first saves reading most colliding names.
fn find_all(sql: &mut Statements<'_>, identities: &[&Identity]) -> Result<Vec<Option<i64>>, Error> {
    let rows = (0..).zip(identities);
    let found: Vec<(u32, i64)> = sql.all_for_rows(
        "SELECT column1, trader.no FROM ({rows}) CROSS JOIN by_pseudonym AS trader CROSS JOIN cell ON cell.no = trader.cell
         WHERE pseudonym = column2 AND size = length(column3) AND substr(data, 1, size) = column3",
        rows.map(|(index, (pseudonym, name))| [Integer(index), Integer((*pseudonym).into()), Blob(name)]),
        |row| row.try_into(),
    )?;
    let mut numbers = vec![None; identities.len()];
    for (index, no) in found {
        numbers[index as usize].get_or_insert(no);
    }
    Ok(numbers)
}

pub(crate) fn find(sql: &mut Statements<'_>, name: &str) -> Result<Option<i64>, Error> {
    let identity = identity(&key::read(sql)?, name);
    Ok(find_all(sql, &[&identity])?[0])
}

/// Returns the trader of each record that has a name, and adds those that are new.
pub(crate) fn find_or_add(sql: &mut Statements<'_>, records: &[&Record]) -> Result<Vec<Option<i64>>, Error> {
    let names = Vec::from_iter(records.iter().map(|record| record.subject()));
    // Records without a name can be stored even if the key is corrupt.
    if names.iter().all(Option::is_none) {
        return Ok(vec![None; names.len()]);
    }
    let (key, mut spellings) = (key::read(sql)?, BTreeMap::new());
    for name in names.iter().flatten() {
        spellings.entry(name).or_insert_with(|| identity(&key, name));
    }
    let identities = Vec::from_iter(BTreeSet::from_iter(spellings.values()));
    let mut numbers = BTreeMap::from_iter(identities.iter().copied().zip(find_all(sql, &identities)?));
    let new = Vec::from_iter(
        numbers
            .iter()
            .filter(|(_, no)| no.is_none())
            .map(|(identity, _)| *identity),
    );
    let pseudonyms = || new.iter().map(|(pseudonym, _)| i64::from(*pseudonym));
    let rows = pseudonyms().zip(cells::write(sql, new.iter().map(|(_, name)| &name[..]))?);
    let first_no = sql.append_rows(
        "INSERT OR FAIL INTO trader (pseudonym, cell, size) {rows}",
        rows.map(|(pseudonym, cell)| [pseudonym, cell.no, cell.size.into()].map(Integer)),
    )?;
    postings::add(sql, Space::TraderByPseudonym, pseudonyms().zip(first_no..))?;
    numbers.extend(new.into_iter().zip((first_no..).map(Some)));
    Ok(Vec::from_iter(
        names.iter().map(|name| numbers[&spellings[name.as_ref()?]]),
    ))
}

/// Erases those of `traders` that have no record left.
pub(crate) fn erase_unused(sql: &mut Statements<'_>, traders: &BTreeSet<i64>) -> Result<(), Error> {
    let unused: Vec<(i64, i64, i64, u32)> = sql.all_for_rows(
        "SELECT pseudonym, no, cell, size FROM ({rows}) CROSS JOIN trader ON no = column1
         WHERE NOT EXISTS (SELECT 1 FROM by_trader WHERE by_trader.trader = column1)",
        column(traders),
        |row| row.try_into(),
    )?;
    let has_visit_buffer = postings::are_in_use(sql)?;
    for &(_, trader, no, size) in &unused {
        cells::erase(sql, Cell { no, size })?;
        sql.run("DELETE FROM trader WHERE no = ?", [trader])?;
        if has_visit_buffer {
            sql.run("DELETE FROM visit_buffer WHERE trader = ?", [trader])?;
        }
    }
    let by_pseudonym = unused.iter().map(|&(pseudonym, trader, ..)| (pseudonym, trader));
    postings::remove(sql, Space::TraderByPseudonym, by_pseudonym)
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
