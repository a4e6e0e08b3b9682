//! Operator advice for file system errors.

use std::io;

/// Returns advice to append to the error's message.
pub(crate) fn remedy(error: &io::Error) -> &'static str {
    use io::ErrorKind as Kind;
    match error.kind() {
        Kind::StorageFull | Kind::QuotaExceeded => {
            "the disk is full: free space on it (never by removing files from the data directory), then restart"
        }
        Kind::ReadOnlyFilesystem => {
            "the file system is read-only: check the system log for disk errors, mount it writable, then restart"
        }
        Kind::PermissionDenied => {
            "the user that the node runs as lacks permission: correct the owner and permissions of the data \
             directory, then restart"
        }
        Kind::AlreadyExists | Kind::NotADirectory => {
            "a file exists where a directory is needed: move it away or choose another data folder"
        }
        Kind::NotFound => "it was removed while the node was running: restart the node",
        Kind::TooManyLinks | Kind::InvalidFilename => "choose another data folder",
        _ => "check the system log for disk errors, then restart",
    }
}
