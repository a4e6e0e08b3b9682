//! Maintains each trader's inspections and totals.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::types::ValueRef::Integer;

use crate::error::Error;
use crate::postings::{self, Space};
use crate::statements::{Statements, column};

/// Pairs of an inspection and a trader that it names.
type Appearances = BTreeSet<(i64, i64)>;

fn inspections(pairs: &Appearances) -> BTreeSet<i64> {
    pairs.iter().map(|(inspection, _)| *inspection).collect()
}

fn by_trader(pairs: &Appearances) -> impl Iterator<Item = (i64, i64)> {
    pairs.iter().map(|&(inspection, trader)| (trader, inspection))
}

pub(super) fn find(sql: &mut Statements<'_>, inspections: &BTreeSet<i64>) -> Result<Appearances, Error> {
    let query = "SELECT inspection, trader FROM ({rows}) CROSS JOIN appearance ON inspection = column1";
    let found = sql.all_for_rows(query, column(inspections), |row| row.try_into())?;
    Ok(BTreeSet::from_iter(found))
}

/// Adds the pairs that are new. A pair needs both a party's record and its link, which can arrive in either order.
pub(super) fn add(sql: &mut Statements<'_>, pairs: Appearances) -> Result<(), Error> {
    let new = &pairs - &find(sql, &inspections(&pairs))?;
    let rows = new.iter().map(|&(no, trader)| [Integer(no), Integer(trader)]);
    sql.run_for_rows("INSERT OR FAIL INTO appearance (inspection, trader) {rows}", rows)?;
    postings::add(sql, Space::InspectionByTrader, by_trader(&new))?;
    add_to_totals(sql, &new, 1)
}

/// Removes pairs, all of which must exist.
pub(super) fn remove(sql: &mut Statements<'_>, pairs: &Appearances) -> Result<(), Error> {
    for pair in pairs {
        sql.run("DELETE FROM appearance WHERE inspection = ? AND trader = ?", *pair)?;
    }
    postings::remove(sql, Space::InspectionByTrader, by_trader(pairs))?;
    add_to_totals(sql, pairs, -1)
}

/// Adds each inspection's outcome to its trader's totals, or subtracts it if `sign` is -1.
pub(super) fn add_to_totals(sql: &mut Statements<'_>, pairs: &Appearances, sign: i64) -> Result<(), Error> {
    let counted: Vec<(i64, bool, i64)> = sql.all_for_rows(
        "SELECT inspection, examined, found FROM ({rows}) CROSS JOIN visit ON inspection = column1 WHERE counted",
        column(&inspections(pairs)),
        |row| row.try_into(),
    )?;
    let mut added_visits = BTreeMap::<i64, i64>::new();
    for (inspection, examined, found) in counted {
        for &(_, trader) in pairs.range((inspection, i64::MIN)..=(inspection, i64::MAX)) {
            *added_visits.entry(trader).or_default() += sign;
            if examined {
                let add = "UPDATE OR FAIL trader SET examinations = examinations + ?, finds = finds + ? WHERE no = ?";
                sql.run(add, [sign, sign * found, trader])?;
            }
        }
    }
    let add = match postings::are_in_use(sql)? {
        true => "INSERT OR FAIL INTO visit_buffer {rows} ON CONFLICT DO UPDATE SET added = added + excluded.added",
        false => "UPDATE OR FAIL trader SET visits = visits + column2 FROM ({rows}) WHERE no = column1",
    };
    let rows = added_visits
        .into_iter()
        .map(|(trader, added)| [Integer(trader), Integer(added)]);
    sql.run_for_rows(add, rows)
}
