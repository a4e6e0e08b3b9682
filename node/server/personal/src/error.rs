//! The store's error type.

use portcullis_domain::id::Digest;
use rusqlite::ErrorCode;

/// An error reading or writing the store. No variant contains personal data.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// The database is corrupt or was written by a newer release. It is never replaced automatically, because it may
    /// hold the last copy of a record.
    #[error(
        "the personal data store is damaged ({0}); stop the node and move `personal` out of its data directory, so that it refills \
         from the other nodes, or restore a backup"
    )]
    Damaged(String),
    /// The disk is full or failing. A retry may succeed.
    #[error("the personal data store cannot be used: {0}; check the free space and permissions of the data directory")]
    Storage(String),
    /// A record is malformed, or does not match its commitment (the hash that identifies it).
    #[error("record {0} does not match its commitment, or is malformed")]
    Mismatch(Digest),
}

impl From<rusqlite::Error> for Error {
    fn from(error: rusqlite::Error) -> Self {
        match error.sqlite_error_code() {
            // An error without an SQLite code means that a row was missing or a column had the wrong type.
            Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase) | None => Self::Damaged(error.to_string()),
            Some(_) => Self::Storage(error.to_string()),
        }
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        Self::Storage(error.to_string())
    }
}
