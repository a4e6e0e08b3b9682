//! Error types of the consensus API.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use crate::snapshots::SnapshotError;
use crate::storage::data_folder::DataFolderError;

/// An error that prevents a node from starting.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The data directory cannot be used.
    #[error(transparent)]
    DataFolder(#[from] DataFolderError),
    /// The newest snapshot is unusable, and falling back to an older snapshot would not help.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The newest snapshot is damaged, and its state cannot be rebuilt from an older snapshot and the Raft log.
    #[error(
        "{0}, and the Raft log cannot rebuild it from an earlier snapshot; remove this node from the cluster and add \
         a new one with a new id, or, if the data directory was just restored, restore it again; never put back an \
         older copy of a data directory: it lacks later entries and votes"
    )]
    NeededSnapshot(#[source] SnapshotError),
    /// Opening the Raft log failed with an I/O error. There is no sign of corruption.
    #[error(
        "the Raft log in {folder} cannot be opened: {source}; check the disk, its free space and the directory \
         permissions, then restart"
    )]
    LogIo {
        /// The Raft log directory.
        folder: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// Entries are missing between the newest snapshot and the start of the Raft log.
    #[error(
        "the Raft log was purged up to entry {purged}, but {}: the entries between are missing; put back the newest file of \
         {folder} if it was removed, otherwise remove this node from the cluster and add a new one with a new id",
        snapshot.map_or("there is no snapshot".to_owned(), |index| format!("the newest snapshot ends at entry {index}"))
    )]
    Gap {
        /// The snapshot directory.
        folder: PathBuf,
        /// Last entry removed from the Raft log.
        purged: u64,
        /// Last entry in the newest snapshot.
        snapshot: Option<u64>,
    },
    /// The Raft log is corrupt.
    #[error(
        "the Raft log in {folder} is damaged: {source}; this is not an incomplete write from a crash, which would \
         have been truncated; do not repair it by hand: remove this node from the cluster and add a new one with a \
         new id"
    )]
    Log {
        /// The Raft log directory.
        folder: PathBuf,
        /// A description of the corruption.
        source: io::Error,
    },
    /// The Raft log is intact, but incompatible with this binary.
    #[error("the Raft log in {folder} is incompatible with this binary: {source}")]
    LogForeign {
        /// The Raft log directory.
        folder: PathBuf,
        /// The incompatibility and its remedy.
        source: io::Error,
    },
    /// The decision log directory cannot be read.
    #[error(
        "the decision log in {folder} cannot be opened: {source}; check the disk and the directory permissions, then \
         restart"
    )]
    DecisionLog {
        /// The decision log directory.
        folder: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The local store of raw readings cannot be opened.
    #[error("{0}")]
    Blobs(#[source] io::Error),
    /// The state cannot be restored from the snapshot, bundles and Raft log.
    #[error(
        "the state of this node cannot be restored: {0}; if no remedy is given, restart; if the error persists, \
         remove this node from the cluster and add a new one with a new id"
    )]
    Restore(String),
    /// A setting is invalid.
    #[error("consensus settings: {0}")]
    Settings(String),
}

/// The reason that a command was definitely not applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NotAppliedReason {
    /// The proposal queue is full.
    Overloaded,
    /// There is no leader, or the leader is unreachable or has no quorum.
    NoLeader,
    /// The leader has lost its quorum, because of a network partition or because too many nodes are down.
    NoQuorum,
    /// The command's deadline expired while it was queued.
    Deadline,
    /// The command exceeds the size limit.
    TooLarge,
    /// The leader cannot decode the command, because it runs a different version.
    Unreadable,
}

impl NotAppliedReason {
    /// Returns the stable error code.
    pub fn as_str(self) -> &'static str {
        match self {
            NotAppliedReason::Overloaded => "OVERLOADED",
            NotAppliedReason::NoLeader => "NO_LEADER",
            NotAppliedReason::NoQuorum => "NO_QUORUM",
            NotAppliedReason::Deadline => "DEADLINE_BEFORE_SUBMIT",
            NotAppliedReason::TooLarge => "COMMAND_TOO_LARGE",
            NotAppliedReason::Unreadable => "COMMAND_UNREADABLE",
        }
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        [
            NotAppliedReason::Overloaded,
            NotAppliedReason::NoLeader,
            NotAppliedReason::NoQuorum,
            NotAppliedReason::Deadline,
            NotAppliedReason::TooLarge,
            NotAppliedReason::Unreadable,
        ]
        .into_iter()
        .find(|reason| reason.as_str() == text)
    }
}

/// An error from proposing a command.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// The command was not applied and never will be.
    #[error("not applied ({}): {detail}; {}", reason.as_str(), retry_advice(*retry_after))]
    NotApplied {
        /// The machine-readable cause.
        reason: NotAppliedReason,
        /// A human-readable explanation.
        detail: String,
        /// Suggested delay before retrying. Zero means that a retry cannot succeed.
        retry_after: Duration,
    },
    /// The command may have been applied, or may still be. Retry with the same request id.
    #[error("outcome unknown: {detail}")]
    Unknown {
        /// A human-readable explanation.
        detail: String,
    },
    /// This node has stopped. The command had no effect.
    #[error("this node has stopped: {detail}")]
    Stopped {
        /// The reason that the node stopped.
        detail: String,
    },
}

fn retry_advice(retry_after: Duration) -> String {
    match retry_after.is_zero() {
        true => "retrying the same request will not help".to_owned(),
        false => format!("try again in {} ms", retry_after.as_millis()),
    }
}

impl OpenError {
    /// Classifies a failure to open the Raft log.
    pub(crate) fn from_log_error(folder: PathBuf, source: io::Error) -> Self {
        match source.kind() {
            io::ErrorKind::InvalidData => OpenError::Log { folder, source },
            io::ErrorKind::Unsupported if source.raw_os_error().is_none() => OpenError::LogForeign { folder, source },
            _ => OpenError::LogIo { folder, source },
        }
    }
}

impl ProposeError {
    pub(crate) fn not_applied(reason: NotAppliedReason, detail: impl Into<String>) -> Self {
        let retry_after = match reason {
            NotAppliedReason::Overloaded => Duration::from_millis(50),
            NotAppliedReason::NoLeader | NotAppliedReason::NoQuorum | NotAppliedReason::Deadline => {
                Duration::from_millis(100)
            }
            NotAppliedReason::TooLarge | NotAppliedReason::Unreadable => Duration::ZERO,
        };
        ProposeError::NotApplied {
            reason,
            detail: detail.into(),
            retry_after,
        }
    }

    pub(crate) fn unknown(detail: impl Into<String>) -> Self {
        ProposeError::Unknown { detail: detail.into() }
    }

    pub(crate) fn stopped(detail: impl Into<String>) -> Self {
        ProposeError::Stopped { detail: detail.into() }
    }
}

/// An error from reading the ledger, the decision log or raw readings.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// No leader with a quorum confirmed the read in time.
    #[error("no leader with a quorum confirmed the read within {} ms; try again", waited.as_millis())]
    NoQuorum {
        /// Time spent before giving up.
        waited: Duration,
    },
    /// The decision log file (bundle) that holds the entry is missing on this replica, and no peer supplied it.
    #[error(
        "entry {entry} of the decision log is not on this node yet and no other node supplied it: {detail}; try \
         again or use another node"
    )]
    NotHere {
        /// The requested entry number.
        entry: u64,
        /// The errors from the peers.
        detail: String,
    },
    /// The index is still being opened after startup, or is being rebuilt from the log.
    #[error(
        "the index of this node is {}; try again in a moment or use another node",
        indexed.map_or("being opened".to_owned(), |indexed| format!("being built: {indexed} of {size} entries are indexed"))
    )]
    IndexBehind {
        /// Number of indexed entries, or `None` while the index is being opened.
        indexed: Option<u64>,
        /// Entries in the log.
        size: u64,
    },
    /// No node supplied the readings, and a node that may have them did not respond.
    #[error("the readings are on a node that does not answer now: {detail}; try again when it is back")]
    ReadingAway {
        /// The errors from the peers.
        detail: String,
    },
    /// Stored data is corrupt or unreadable.
    #[error("{0}")]
    Storage(String),
    /// This node has stopped.
    #[error("this node has stopped")]
    Stopped,
}

/// An error from a membership change or leadership transfer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// Only the leader can do this.
    #[error("this node is not the leader; the leader is {}", leader.map_or("unknown".to_owned(), |id| format!("node {id}")))]
    NotLeader {
        /// The current leader, if known.
        leader: Option<u64>,
    },
    /// The change timed out, but may still complete.
    #[error("not finished within {} ms; it may still complete", waited.as_millis())]
    Deadline {
        /// The timeout that expired.
        waited: Duration,
    },
    /// The target of a leadership transfer did not take over in time.
    #[error(
        "node {to} did not become leader within {} ms; this node has stepped down and serves no requests until a new \
         leader is elected, which takes one election timeout",
        waited.as_millis()
    )]
    NotTaken {
        /// The target node.
        to: u64,
        /// The timeout that expired.
        waited: Duration,
    },
    /// This node lost leadership before the change was committed, so the outcome is unknown.
    #[error("the leader changed before the change was committed, so the outcome is unknown; check the voters first")]
    Unknown,
    /// The change was rejected.
    #[error("refused: {0}")]
    Refused(String),
    /// This node has stopped.
    #[error("this node has stopped: {0}")]
    Stopped(String),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_transient_errors_suggest_a_retry() {
        let permanent = ProposeError::not_applied(NotAppliedReason::TooLarge, "it has 5 bytes").to_string();
        assert!(!permanent.contains("try again"), "{permanent}");
        let transient = ProposeError::not_applied(NotAppliedReason::Overloaded, "full").to_string();
        assert!(transient.ends_with("try again in 50 ms"), "{transient}");
    }

    #[test]
    fn distinguishes_log_corruption_from_disk_errors() {
        let classify = |source: io::Error| OpenError::from_log_error(PathBuf::from("raft"), source);
        let damaged = classify(io::Error::new(io::ErrorKind::InvalidData, "checksum"));
        assert!(damaged.to_string().contains("is damaged"), "{damaged}");
        let newer = classify(io::Error::new(io::ErrorKind::Unsupported, "format 9"));
        assert!(
            newer.to_string().contains("incompatible with this binary: format 9"),
            "{newer}"
        );
        let full = classify(io::ErrorKind::StorageFull.into());
        assert!(full.to_string().contains("free space"), "{full}");
    }
}
