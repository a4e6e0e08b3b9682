//! The pseudonym key and its checksum. Names are indexed by pseudonym, a 16-bit hash of this key and the name. Without
//! the checksum, a corrupt key would make lookups by name silently find nothing.
//!
//! The checksum is in a separate table, which releases up to 0.4.0 ignore. All other keys are stored as records, and a
//! record is already verified against its hash when it is read.

use portcullis_domain::id::Digest;

use crate::error::Error;
use crate::statements::Statements;

pub(crate) const SCHEMA: &str = "CREATE TABLE IF NOT EXISTS key_checksum (sha256 BLOB NOT NULL);";

/// Reads the key and verifies its checksum.
pub(crate) fn read(sql: &mut Statements<'_>) -> Result<Vec<u8>, Error> {
    let stored: Option<(Vec<u8>, Vec<u8>)> =
        sql.first("SELECT key, sha256 FROM state, key_checksum", [], |row| row.try_into())?;
    match stored {
        Some((key, checksum)) if checksum == Digest::of(&key).0 => Ok(key),
        Some(_) => Err(Error::Damaged(
            "the pseudonym key does not match its checksum".to_owned(),
        )),
        None => Err(Error::Damaged(
            "the pseudonym key does not match the stored names".to_owned(),
        )),
    }
}

pub(crate) fn pseudonym(key: &[u8], normalised: &[u8]) -> u16 {
    let Digest([high, low, ..]) = Digest::of(&[key, normalised].concat());
    u16::from_be_bytes([high, low])
}

/// Adds the checksum if the store has none, unless the oldest stored pseudonyms no longer match the key.
pub(crate) fn add_checksum(sql: &mut Statements<'_>) -> Result<(), Error> {
    let key_without_checksum_query = "SELECT key FROM state WHERE NOT EXISTS (SELECT 1 FROM key_checksum)";
    let Some(key) = sql.first(key_without_checksum_query, [], |row| row.get::<_, Vec<u8>>(0))? else {
        return Ok(());
    };
    let oldest_traders: Vec<(u16, Vec<u8>)> = sql.all(
        "SELECT pseudonym, substr(data, 1, size) FROM trader CROSS JOIN cell ON cell.no = trader.cell
         WHERE size > 0 ORDER BY trader.no LIMIT 64",
        [],
        |row| row.try_into(),
    )?;
    if oldest_traders
        .iter()
        .all(|(stored, name)| *stored == pseudonym(&key, name))
    {
        sql.run("INSERT INTO key_checksum VALUES (?)", [&Digest::of(&key).0[..]])?;
    }
    Ok(())
}

/// Like `add_checksum`, but uses an in-memory table, for read-only connections.
pub(crate) fn add_temporary_checksum(sql: &mut Statements<'_>) -> Result<(), Error> {
    if sql
        .first(
            "SELECT 1 FROM sqlite_schema WHERE name = 'key_checksum'",
            [],
            |_| Ok(()),
        )?
        .is_none()
    {
        sql.run("CREATE TEMP TABLE key_checksum (sha256 BLOB NOT NULL)", [])?;
        add_checksum(sql)?;
    }
    Ok(())
}
