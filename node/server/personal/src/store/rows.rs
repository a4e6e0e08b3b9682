//! Looks up the rows of many records at once.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::id::Digest;
use rusqlite::Row;
use rusqlite::types::ValueRef::Blob;

use crate::error::Error;
use crate::postings::ID_PREFIX_BYTES;
use crate::statements::Statements;

/// The columns of `record` that storing and linking depend on.
#[derive(Default)]
pub(super) struct RecordState {
    pub(super) no: i64,
    pub(super) stored: bool,
    pub(super) referenced: bool,
    pub(super) erased: bool,
    /// The trader of a stored party record. `None` for a watch-list hit.
    pub(super) party: Option<i64>,
}

pub(super) type RecordStates = BTreeMap<Digest, RecordState>;

fn state_from_row(row: &Row<'_>) -> rusqlite::Result<(Digest, RecordState)> {
    let state = RecordState {
        no: row.get(1)?,
        stored: row.get(2)?,
        referenced: row.get(3)?,
        erased: row.get(4)?,
        party: row.get(5)?,
    };
    Ok((Digest(row.get(0)?), state))
}

/// Returns the state of each record in `ids` that has a row.
pub(super) fn find(sql: &mut Statements<'_>, ids: &BTreeSet<Digest>) -> Result<RecordStates, Error> {
    let found = sql.all_for_rows(
        "SELECT id, no, cell IS NOT NULL, referenced, erased, iif(kind > 16, trader, NULL)
         FROM ({rows}) CROSS JOIN by_id ON prefix = column1 AND id = column2",
        ids.iter().map(|id| [Blob(&id.0[..ID_PREFIX_BYTES]), Blob(&id.0)]),
        state_from_row,
    )?;
    Ok(BTreeMap::from_iter(found))
}

/// Like [`find`], for the records that the next log entries refer to. Most of them are the oldest unreferenced records,
/// whose rows are adjacent and need no index lookup.
pub(super) fn find_for_linking(sql: &mut Statements<'_>, mut ids: BTreeSet<Digest>) -> Result<RecordStates, Error> {
    let mut found = sql.all(
        "SELECT id, no, cell IS NOT NULL, 0, 0, iif(kind > 16, trader, NULL)
         FROM record WHERE referenced = 0 AND erased = 0 ORDER BY no LIMIT ?",
        [ids.len() as i64],
        state_from_row,
    )?;
    found.retain(|(id, _)| ids.remove(id));
    found.extend(find(sql, &ids)?);
    Ok(BTreeMap::from_iter(found))
}
