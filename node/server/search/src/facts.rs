//! Writes the reporting tables: one fact row per inspection, the administrative events, and the decisions (tiers)
//! proposed by shadow policies, which are evaluated without taking effect.

use portcullis_domain::codec::{self, Canonical};
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_reports::facts::Facts;
use portcullis_reports::source::is_administrative;
use rusqlite::Connection;

use crate::error::Error;

/// Stores the log entry `leaf` for reporting if it is a shadow comparison or an administrative event.
pub(crate) fn store_event(db: &Connection, entry: EntryNo, leaf: &Leaf) -> Result<(), Error> {
    if let Event::ShadowCompared { policy, comparisons } = &leaf.event {
        let mut insert = db.prepare_cached("REPLACE INTO shadow (policy, no, record) VALUES (?, ?, ?)")?;
        for (no, tier) in comparisons
            .iter()
            .filter_map(|comparison| Some((comparison.inspection, comparison.candidate?)))
        {
            insert.execute((policy.0, no.0.cast_signed(), encode(&tier)))?;
        }
    } else if is_administrative(&leaf.event) {
        db.execute(
            "INSERT INTO event (entry, record) VALUES (?, ?)",
            (entry.0.cast_signed(), encode(leaf)),
        )?;
    }
    Ok(())
}

/// Writes the fact row of each inspection, or deletes it if the facts are `None`, as they are for an exercise.
pub(crate) fn store(db: &Connection, rows: impl Iterator<Item = (InspectionNo, Option<Facts>)>) -> Result<(), Error> {
    let mut upsert = db.prepare_cached(
        "INSERT INTO fact (no, active_ms, record) VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET active_ms = ?2, record = ?3",
    )?;
    for (no, facts) in rows {
        match facts {
            Some(facts) => upsert.execute((
                no.0.cast_signed(),
                saturating_i64(facts.last_active_at().0),
                encode(&facts),
            ))?,
            None => db.execute("DELETE FROM fact WHERE no = ?", [no.0.cast_signed()])?,
        };
    }
    Ok(())
}

/// Computes an FNV-1a variant over 64-bit words to detect corruption. SQLite has no checksums, and SHA-256 would
/// dominate a report's run time.
fn checksum(bytes: &[u8]) -> [u8; 8] {
    let (words, rest) = bytes.as_chunks::<8>();
    let words = words.iter().map(|word| u64::from_le_bytes(*word));
    let all = words.chain(rest.iter().copied().map(u64::from));
    let mix = |sum: u64, word: u64| (sum ^ word).wrapping_mul(0x100_0000_01b3).rotate_left(29);
    all.fold(0xcbf2_9ce4_8422_2325, mix).to_le_bytes()
}

pub(crate) fn encode(value: &impl Canonical) -> Vec<u8> {
    with_checksum(codec::to_bytes(value))
}

pub(crate) fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.extend(checksum(&bytes));
    bytes
}

pub(crate) fn decode<T: Canonical>(bytes: &[u8]) -> Result<T, Error> {
    codec::from_bytes(verified(bytes)?).map_err(|error| Error::Damaged(error.to_string()))
}

/// Verifies and removes a row's checksum.
pub(crate) fn verified(bytes: &[u8]) -> Result<&[u8], Error> {
    let (content, _) = bytes
        .split_last_chunk()
        .filter(|(content, sum)| checksum(content) == **sum)
        .ok_or_else(|| Error::Damaged("a row has a wrong checksum".to_owned()))?;
    Ok(content)
}

pub(crate) fn saturating_i64(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}
