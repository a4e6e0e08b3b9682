//! A data directory's incarnation: a random ID generated on creation and stored in `meta/incarnation`.
//!
//! The cluster binds each node ID to an incarnation. A wiped directory gets a new incarnation, so a node that has lost
//! its votes cannot rejoin under its old identity.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use portcullis_domain::id::Incarnation;

use crate::storage::disk::Disk;
use crate::storage::remedy::remedy;

const FILE: &str = "incarnation";

/// Returns a data directory's incarnation, durably creating one if there is none. Used when a node must report its
/// incarnation before it may open the directory.
///
/// # Errors
/// Fails on an I/O error or if the file is malformed.
pub fn incarnation_of(disk: &Arc<dyn Disk>, folder: &Path) -> io::Result<Incarnation> {
    let meta = folder.join("meta");
    let result = disk.create_dir_all(&meta).and_then(|()| read_or_create(disk, &meta));
    result.map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => error,
        kind => io::Error::new(kind, format!("{error}; {}", remedy(&error))),
    })
}

/// Reads or creates the incarnation in an existing `meta` directory.
pub(crate) fn read_or_create(disk: &Arc<dyn Disk>, meta: &Path) -> io::Result<Incarnation> {
    let file = path(meta);
    if disk.exists(&file) {
        let bytes = disk.read(&file)?;
        let text = std::str::from_utf8(&bytes).unwrap_or_default();
        return text.trim().parse().map_err(|_| {
            let reason = "it does not hold 32 hex digits; put it back from a copy, or remove this node and join as \
                       a new one";
            io::Error::new(io::ErrorKind::InvalidData, reason)
        });
    }
    let incarnation = Incarnation(rand::random());
    disk.publish(&file, format!("{incarnation}\n").as_bytes())?;
    Ok(incarnation)
}

/// Returns the path of the incarnation file.
pub(crate) fn path(meta: &Path) -> PathBuf {
    meta.join(FILE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::disk::StdDisk;

    fn incarnation_of(folder: &Path) -> io::Result<Incarnation> {
        let disk: Arc<dyn Disk> = Arc::new(StdDisk);
        super::incarnation_of(&disk, folder)
    }

    #[test]
    fn incarnation_is_stable_until_the_directory_is_wiped() {
        let folder = tempfile::tempdir().unwrap();
        let first = incarnation_of(folder.path()).unwrap();
        assert_eq!(incarnation_of(folder.path()).unwrap(), first);
        std::fs::remove_dir_all(folder.path().join("meta")).unwrap();
        assert_ne!(incarnation_of(folder.path()).unwrap(), first);
    }

    #[test]
    fn malformed_file_is_rejected() {
        let folder = tempfile::tempdir().unwrap();
        incarnation_of(folder.path()).unwrap();
        std::fs::write(path(&folder.path().join("meta")), b"short").unwrap();
        let error = incarnation_of(folder.path()).unwrap_err();
        assert!(error.to_string().contains("32 hex digits"), "{error}");
    }
}
