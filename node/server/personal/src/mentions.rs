//! The index for finding documents by name. It maps a name's pseudonym (a short keyed hash) to the `DocumentNames`
//! records that contain the name.

use std::collections::BTreeSet;

use portcullis_domain::id::Digest;
use rusqlite::types::ValueRef::Integer;

use crate::error::Error;
use crate::key;
use crate::postings::{self, Space};
use crate::record::{Kind, Record};
use crate::statements::Statements;

pub(crate) const SCHEMA: &str = "
    CREATE TABLE IF NOT EXISTS mention (pseudonym INTEGER, record INTEGER, PRIMARY KEY (pseudonym, record)) WITHOUT ROWID;
    CREATE INDEX IF NOT EXISTS mention_by_record ON mention (record);";

/// Parses a [`Kind::DocumentNames`] record into the document's digest and its names.
pub(crate) fn parse_document_names(record: &Record) -> Option<(Digest, impl Iterator<Item = &[u8]>)> {
    let (document, names) = record.content().split_first_chunk()?;
    let names = names.split(|byte| *byte == b'\n').filter(|name| !name.is_empty());
    (record.kind() == Kind::DocumentNames).then_some((Digest(*document), names))
}

/// Indexes newly stored `DocumentNames` records, given with their row numbers. Ignores other kinds.
pub(crate) fn index<'r>(
    sql: &mut Statements<'_>,
    records: impl Iterator<Item = (i64, &'r Record)>,
) -> Result<(), Error> {
    let mut mentions = BTreeSet::new();
    for (no, record) in records {
        if let Some((_, names)) = parse_document_names(record) {
            let key = key::read(sql)?;
            mentions.extend(names.map(|name| [no, key::pseudonym(&key, name).into()]));
        }
    }
    let rows = mentions.iter().map(|mention| mention.map(Integer));
    sql.run_for_rows("INSERT OR IGNORE INTO mention (record, pseudonym) {rows}", rows)?;
    let by_pseudonym = mentions.into_iter().map(|[no, pseudonym]| (pseudonym, no));
    postings::add(sql, Space::RecordByMention, by_pseudonym)
}

/// Returns whether every name in a `DocumentNames` record is indexed. A record of any other kind must have no index
/// entries.
pub(crate) fn is_indexed(sql: &mut Statements<'_>, record_no: i64, record: &Record) -> Result<bool, Error> {
    let indexed = sql.all("SELECT pseudonym FROM mention WHERE record = ?", [record_no], |row| {
        row.get::<_, u16>(0)
    })?;
    let Some((_, mut names)) = parse_document_names(record) else {
        return Ok(indexed.is_empty());
    };
    let (key, indexed) = (key::read(sql)?, BTreeSet::from_iter(indexed));
    Ok(names.all(|name| indexed.contains(&key::pseudonym(&key, name))))
}
