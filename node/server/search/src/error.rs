//! The search index's error type.

use portcullis_domain::codec::CodecError;
use rusqlite::ErrorCode;

/// An error reading or writing the index.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The database was deleted or is corrupt. The next [`crate::Index::open`] starts an empty one.
    #[error("the search index is missing or damaged ({0}); it will be rebuilt from the decision log")]
    Damaged(String),
    /// An entry of the decision log cannot be decoded.
    #[error("entry {entry} of the decision log cannot be decoded: {source}")]
    Entry {
        /// The entry's position in the log.
        entry: u64,
        /// The decoding error.
        source: CodecError,
    },
    /// The caller cancelled the report.
    #[error("the report was cancelled")]
    Cancelled,
    /// The disk is full or failing, or the database is locked. A retry may succeed.
    #[error("the search index cannot be used: {0}; check the free space and permissions of the data directory")]
    Storage(String),
}

impl From<rusqlite::Error> for Error {
    fn from(error: rusqlite::Error) -> Self {
        match error.sqlite_error_code() {
            // An error without an SQLite code means that a column held a value of the wrong type.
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
