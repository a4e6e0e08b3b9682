//! Export errors. After any of them the lake stays readable, and the next export resumes.

/// An error accessing the lake or processing log entries.
#[derive(Debug, thiserror::Error)]
pub enum LakeError {
    /// An object store operation failed.
    #[error("cannot {action} {path}: {source}")]
    Store {
        /// The operation, as a verb for the error message.
        action: &'static str,
        /// The file's path within the lake.
        path: String,
        /// The store's error.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// Another export of the same port is running concurrently.
    #[error("another export of this port is writing to the lake")]
    Busy,
    /// A file is corrupt, or its columns differ from those that this version writes.
    #[error("{path} is not a file of this version of the lake: {why}")]
    File {
        /// The file's path within the lake.
        path: String,
        /// The cause.
        why: String,
    },
    /// The current log is not a continuation of the log that was previously exported.
    #[error("the lake has this port's rows from cluster {cluster}, whose log differs from this one")]
    Diverged {
        /// The ID of the previously exported cluster.
        cluster: String,
    },
    /// An entry is missing or cannot be decoded.
    #[error("cannot read entry {entry} of the log: {why}")]
    Entry {
        /// The entry's position in the log.
        entry: u64,
        /// The cause.
        why: String,
    },
}

/// An export failure. `E` is the error type of the log source.
#[derive(Debug)]
pub enum ExportError<E> {
    /// The log could not be read.
    Log(E),
    /// Any other failure.
    Lake(LakeError),
}

impl<E> From<LakeError> for ExportError<E> {
    fn from(error: LakeError) -> Self {
        Self::Lake(error)
    }
}
