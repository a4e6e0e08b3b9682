//! Adds records in batches, one table at a time.

use std::collections::BTreeSet;

use portcullis_domain::id::Digest;
use rusqlite::params;
use rusqlite::types::ValueRef::{Blob, Integer, Null};

use super::{appearances, rows};
use crate::error::Error;
use crate::postings::{self, Space};
use crate::record::{Kind, Record};
use crate::statements::Statements;
use crate::{cells, mentions, traders};

/// Stores and indexes the records that are neither stored nor erased. New rows keep the order of `records`.
pub(super) fn add_records(sql: &mut Statements<'_>, mut records: Vec<&Record>) -> Result<(), Error> {
    let mut ids = BTreeSet::new();
    records.retain(|record| ids.insert(record.id()));
    let known = rows::find(sql, &ids)?;
    records.retain(|record| !known.get(&record.id()).is_some_and(|row| row.stored || row.erased));
    let traders = traders::find_or_add(sql, &records)?;
    let cells = cells::write(sql, records.iter().map(|record| record.bytes()))?;

    let (mut new, mut stored, mut linked_parties) = (Vec::new(), Vec::new(), Vec::new());
    for ((record, cell), trader) in records.into_iter().zip(cells).zip(traders) {
        let Some(missing) = known.get(&record.id()) else {
            new.push((record.id(), record, cell, trader));
            continue;
        };
        sql.run(
            "UPDATE OR FAIL record SET kind = ?, cell = ?, size = ?, trader = ? WHERE no = ?",
            params![record.kind().code(), cell.no, cell.size, trader, missing.no],
        )?;
        stored.push((missing.no, record, trader));
        if let (Kind::Party(_), Some(trader)) = (record.kind(), trader) {
            linked_parties.push([Integer(missing.no), Integer(trader)]);
        }
    }
    let first_no = sql.append_rows(
        "INSERT OR FAIL INTO record (id, kind, cell, size, trader) {rows}",
        new.iter().map(|(id, record, cell, trader)| {
            let (kind, size) = (Integer(record.kind().code().into()), Integer(cell.size.into()));
            [Blob(&id.0), kind, Integer(cell.no), size, trader.map_or(Null, Integer)]
        }),
    )?;
    let keys = new.iter().map(|(id, ..)| postings::id_key(id));
    postings::add(sql, Space::RecordById, keys.zip(first_no..))?;
    stored.extend(
        (first_no..)
            .zip(new)
            .map(|(no, (_, record, _, trader))| (no, record, trader)),
    );

    let by_trader = stored.iter().filter_map(|(no, _, trader)| Some(((*trader)?, *no)));
    postings::add(sql, Space::RecordByTrader, by_trader)?;
    mentions::index(sql, stored.iter().map(|(no, record, _)| (*no, *record)))?;
    let linked = sql.all_for_rows(
        "SELECT inspection, column2 FROM ({rows}) CROSS JOIN link ON record = column1",
        linked_parties,
        |row| row.try_into(),
    )?;
    appearances::add(sql, BTreeSet::from_iter(linked))
}

/// Adds a row without content for each of `ids` that is not in `known`, and adds it to `known` too.
pub(super) fn add_missing(
    sql: &mut Statements<'_>,
    ids: impl Iterator<Item = Digest>,
    known: &mut rows::RecordStates,
) -> Result<(), Error> {
    let mut seen = BTreeSet::new();
    let missing = Vec::from_iter(ids.filter(|id| !known.contains_key(id) && seen.insert(*id)));
    let rows = missing.iter().map(|id| [Blob(&id.0)]);
    let first_no = sql.append_rows("INSERT OR FAIL INTO record (id) {rows}", rows)?;
    for (no, id) in (first_no..).zip(&missing) {
        known.entry(*id).or_default().no = no;
    }
    let keys = missing.iter().map(postings::id_key);
    postings::add(sql, Space::RecordById, keys.zip(first_no..))
}
