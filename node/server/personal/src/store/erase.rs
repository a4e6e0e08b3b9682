//! Erases and deletes records in batches, one table at a time.

use std::collections::BTreeSet;

use portcullis_domain::id::Digest;
use rusqlite::types::ValueRef::Integer;

use super::{appearances, insert, rows};
use crate::cells::{self, Cell};
use crate::error::Error;
use crate::postings::{self, Space};
use crate::statements::{Statements, column};
use crate::traders;

/// Replaces records with tombstones, and removes their links.
pub(super) fn leave_tombstones(sql: &mut Statements<'_>, ids: &[Digest]) -> Result<(), Error> {
    let mut records = rows::find(sql, &ids.iter().copied().collect())?;
    insert::add_missing(sql, ids.iter().copied(), &mut records)?;
    let numbers = BTreeSet::from_iter(records.values().map(|record| record.no));
    contents(sql, &numbers)?;
    let linked = "SELECT inspection FROM ({rows}) CROSS JOIN link ON record = column1";
    let inspections = sql.all_for_rows(linked, column(&numbers), |row| row.get::<_, i64>(0))?;
    for statement in [
        "UPDATE OR FAIL record SET erased = 1 WHERE no IN ({rows})",
        "DELETE FROM link WHERE record IN ({rows})",
        "DELETE FROM standing WHERE record IN ({rows})",
    ] {
        sql.run_for_rows(statement, column(&numbers))?;
    }
    sql.run_for_rows(
        "UPDATE OR FAIL visit SET live = 0
         WHERE inspection IN ({rows}) AND NOT EXISTS (SELECT 1 FROM link WHERE link.inspection = visit.inspection)",
        column(&BTreeSet::from_iter(inspections)),
    )
}

/// Deletes records, given with their row numbers, without leaving tombstones.
pub(super) fn delete_rows(sql: &mut Statements<'_>, records: &[(Digest, i64)]) -> Result<(), Error> {
    let numbers = BTreeSet::from_iter(records.iter().map(|(_, no)| *no));
    contents(sql, &numbers)?;
    sql.run_for_rows("DELETE FROM record WHERE no IN ({rows})", column(&numbers))?;
    let by_id = records.iter().map(|(id, no)| (postings::id_key(id), *no));
    postings::remove(sql, Space::RecordById, by_id)
}

/// Erases the contents of records, and each trader that has no other record. Keeps the records' rows.
pub(super) fn contents(sql: &mut Statements<'_>, numbers: &BTreeSet<i64>) -> Result<(), Error> {
    let stored: Vec<(i64, i64, u32, Option<i64>)> = sql.all_for_rows(
        "SELECT no, cell, size, trader FROM ({rows}) CROSS JOIN record ON no = column1 WHERE cell IS NOT NULL",
        column(numbers),
        |row| row.try_into(),
    )?;
    if stored.is_empty() {
        return Ok(());
    }
    let mut by_trader = Vec::new();
    for (record, no, size, trader) in stored {
        cells::erase(sql, Cell { no, size })?;
        by_trader.extend(trader.map(|trader| (trader, record)));
    }
    let clear = "UPDATE OR FAIL record SET cell = NULL, size = NULL, trader = NULL WHERE no IN ({rows})";
    sql.run_for_rows(clear, column(numbers))?;
    postings::remove(sql, Space::RecordByTrader, by_trader.iter().copied())?;
    let delete_mentions = "DELETE FROM mention WHERE record IN ({rows}) RETURNING pseudonym, record";
    let mentions = sql.all_for_rows(delete_mentions, column(numbers), |row| row.try_into())?;
    postings::remove(sql, Space::RecordByMention, mentions.into_iter())?;
    let no_longer_named = sql.all_for_rows(
        "SELECT inspection, trader FROM ({rows}) CROSS JOIN link ON link.record = column2
         CROSS JOIN appearance USING (inspection) WHERE trader = column1 AND NOT EXISTS (
             SELECT 1 FROM link AS other CROSS JOIN record ON record.no = other.record
             WHERE other.inspection = appearance.inspection AND record.trader = appearance.trader AND kind > 16
         )",
        by_trader
            .iter()
            .map(|&(trader, record)| [Integer(trader), Integer(record)]),
        |row| row.try_into(),
    )?;
    appearances::remove(sql, &BTreeSet::from_iter(no_longer_named))?;
    traders::erase_unused(sql, &by_trader.iter().map(|(trader, _)| *trader).collect())
}
