//! Manages the snapshot directory. A node starts from the newest snapshot; the previous one is retained as a fallback
//! in case the newest is lost.
//!
//! | file | purpose |
//! |---|---|
//! | `mod` | the snapshot directory |
//! | `content` | snapshot content and encoding |
//! | `chunks` | the checksummed file format |

pub(crate) mod chunks;
pub(crate) mod content;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use portcullis_domain::id::ClusterId;

use crate::raft_log::types::LogId;
use crate::snapshots::chunks::{ChunkReader, ChunkWriter};
use crate::snapshots::content::{LoadError, SnapshotContent};
use crate::storage::disk::{Disk, TEMP_SUFFIX, temporary_name};
use crate::storage::remedy::remedy;

const RETAINED_SNAPSHOTS: usize = 2;
const SNAPSHOT_SUFFIX: &str = ".snap";
/// Appended to the name of a quarantined snapshot.
const DAMAGED_SUFFIX: &str = ".damaged";

/// The handle by which openraft refers to a snapshot on disk.
#[derive(Debug, Clone)]
pub(crate) struct SnapshotFile {
    pub(crate) path: PathBuf,
    /// The decoded content, if the file was just read for installation.
    pub(crate) content: Option<Arc<SnapshotContent>>,
}

impl SnapshotFile {
    pub(crate) fn from_path(path: PathBuf) -> Self {
        SnapshotFile { path, content: None }
    }
}

/// An error loading a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The snapshot is corrupt.
    #[error("the snapshot {path} is damaged: {source}")]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The corruption that was detected.
        source: io::Error,
    },
    /// The snapshot was written by an incompatible version.
    #[error(
        "the snapshot {path} cannot be decoded: {why}; its checksum is valid, so another version wrote it: start that \
         version"
    )]
    Version {
        /// The file.
        path: PathBuf,
        /// The reason why decoding failed.
        why: String,
    },
    /// The snapshot belongs to another cluster.
    #[error(
        "the snapshot {path} belongs to cluster {found}, but this node belongs to {wanted}; move it away and restart"
    )]
    Foreign {
        /// The file.
        path: PathBuf,
        /// Cluster id in the file.
        found: ClusterId,
        /// Cluster id of this node.
        wanted: ClusterId,
    },
    /// Reading the snapshot failed.
    #[error("the snapshot {path} cannot be read: {source}; {}", remedy(source))]
    Disk {
        /// The file or directory.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
}

/// The result of searching for a snapshot to start from.
#[derive(Debug, Default)]
pub(crate) struct SnapshotScan {
    /// The newest intact snapshot.
    pub(crate) snapshot: Option<(SnapshotContent, SnapshotFile)>,
    /// Errors for newer snapshots that are corrupt.
    pub(crate) damaged: Vec<SnapshotError>,
}

impl SnapshotScan {
    /// Returns the Raft index of the newest corrupt snapshot.
    pub(crate) fn newest_damaged_index(&self) -> Option<u64> {
        let indexes = self.damaged.iter().filter_map(|error| match error {
            SnapshotError::Damaged { path, .. } => index_of(path.file_name()?.to_str()?),
            _ => None,
        });
        indexes.max()
    }
}

/// The snapshot directory.
#[derive(Debug, Clone)]
pub(crate) struct Snapshots {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    cluster: ClusterId,
}

impl Snapshots {
    pub(crate) fn new(disk: Arc<dyn Disk>, folder: PathBuf, cluster: ClusterId) -> Self {
        Snapshots { disk, folder, cluster }
    }

    /// Returns the newest intact snapshot and any newer corrupt ones. The caller must check that the Raft log reaches
    /// back to the intact snapshot.
    pub(crate) fn newest(&self) -> Result<SnapshotScan, SnapshotError> {
        let mut newest = SnapshotScan::default();
        let names = self.names().map_err(|source| SnapshotError::Disk {
            path: self.folder.clone(),
            source,
        })?;
        for name in names.iter().rev() {
            let path = self.folder.join(name);
            match self.read(&path) {
                Ok(content) => {
                    newest.snapshot = Some((content, SnapshotFile::from_path(path)));
                    break;
                }
                Err(damaged @ SnapshotError::Damaged { .. }) => newest.damaged.push(damaged),
                Err(other) => return Err(other),
            }
        }
        Ok(newest)
    }

    /// The size of a snapshot in bytes.
    pub(crate) fn size(&self, file: &SnapshotFile) -> io::Result<u64> {
        self.disk.len(&file.path)
    }

    /// Returns the Raft index of the newest snapshot on disk that is older than `index`.
    pub(crate) fn previous_index(&self, index: u64) -> io::Result<Option<u64>> {
        let names = self.names()?;
        let indexes = names.iter().filter_map(|name| index_of(name));
        Ok(indexes.filter(|older| *older < index).max())
    }

    /// Renames corrupt snapshots, so that they are neither loaded again nor counted as retained.
    pub(crate) fn quarantine(&self, damaged: &[SnapshotError]) -> io::Result<()> {
        for error in damaged {
            if let SnapshotError::Damaged { path, source } = error {
                tracing::error!(
                    path = %path.display(),
                    %source,
                    "a snapshot is damaged and is set aside; the node starts from the one before it and the Raft log"
                );
                let mut quarantined = path.as_os_str().to_owned();
                quarantined.push(DAMAGED_SUFFIX);
                self.disk.rename(path, Path::new(&quarantined))?;
            }
        }
        Ok(())
    }

    /// Checks the checksums of a snapshot file, without building its ledger in memory.
    pub(crate) fn verify(&self, path: &Path) -> io::Result<()> {
        let mut chunks = ChunkReader::new(Arc::clone(&self.disk), path);
        while chunks.next_chunk()?.is_some() {}
        Ok(())
    }

    /// Reads and checks a snapshot file.
    pub(crate) fn read(&self, path: &Path) -> Result<SnapshotContent, SnapshotError> {
        self.decode(ChunkReader::new(Arc::clone(&self.disk), path), path)
    }

    /// Decodes and checks the snapshot that `reader` yields. Errors name `path`.
    pub(crate) fn decode(&self, reader: ChunkReader, path: &Path) -> Result<SnapshotContent, SnapshotError> {
        SnapshotContent::read(reader, self.cluster).map_err(|error| {
            let path = path.to_owned();
            match error {
                LoadError::Damaged(source) => SnapshotError::Damaged { path, source },
                LoadError::Version(why) => SnapshotError::Version { path, why },
                LoadError::ForeignCluster(found) => SnapshotError::Foreign {
                    path,
                    found,
                    wanted: self.cluster,
                },
                LoadError::Disk(source) => SnapshotError::Disk { path, source },
            }
        })
    }

    /// Returns the bytes that [`Self::write`] would write.
    pub(crate) fn encode(&self, content: &SnapshotContent) -> io::Result<Vec<u8>> {
        let mut file = Vec::new();
        content.write(ChunkWriter::in_memory(&mut file), self.cluster)?;
        Ok(file)
    }

    /// Writes a snapshot durably and prunes old ones.
    pub(crate) fn write(&self, content: &SnapshotContent) -> io::Result<SnapshotFile> {
        let path = self.path(content.last_log_id);
        let temp_path = temporary_name(&path);
        let written = self
            .disk
            .create(&temp_path)
            .and_then(|file| content.write(ChunkWriter::new(file), self.cluster))
            .and_then(|()| self.disk.rename(&temp_path, &path))
            .and_then(|()| self.disk.sync_dir(&self.folder));
        if let Err(error) = written {
            // If this fails, the temporary file is removed at the next start.
            let _ = self.disk.remove(&temp_path);
            return Err(io::Error::new(
                error.kind(),
                format!(
                    "the snapshot {} cannot be written: {error}; {}",
                    path.display(),
                    remedy(&error)
                ),
            ));
        }
        self.prune()?;
        Ok(SnapshotFile::from_path(path))
    }

    /// Renames a received snapshot to its final path. Its content must already be synced.
    pub(crate) fn adopt(&self, last: Option<LogId>, received: &Path) -> io::Result<SnapshotFile> {
        let path = self.path(last);
        if path != received {
            self.disk.rename(received, &path)?;
            self.disk.sync_dir(&self.folder)?;
        }
        self.prune()?;
        Ok(SnapshotFile::from_path(path))
    }

    /// Returns a temporary path for a snapshot that is being received.
    pub(crate) fn incoming_path(&self, transfer_id: u64) -> PathBuf {
        self.folder.join(format!("incoming-{transfer_id}{TEMP_SUFFIX}"))
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    pub(crate) fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    fn path(&self, last: Option<LogId>) -> PathBuf {
        self.folder
            .join(format!("{:020}{SNAPSHOT_SUFFIX}", last.map_or(0, |id| id.index)))
    }

    fn names(&self) -> io::Result<Vec<String>> {
        let mut names = self.disk.list(&self.folder)?;
        names.retain(|name| name.ends_with(SNAPSHOT_SUFFIX));
        Ok(names)
    }

    fn prune(&self) -> io::Result<()> {
        let names = self.names()?;
        for name in names.iter().rev().skip(RETAINED_SNAPSHOTS) {
            self.disk.remove(&self.folder.join(name))?;
        }
        Ok(())
    }
}

/// Parses the Raft index from a snapshot's file name.
fn index_of(name: &str) -> Option<u64> {
    name.strip_suffix(SNAPSHOT_SUFFIX)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use portcullis_domain::command::{ClusterCommand, Command, CommandBody};
    use portcullis_domain::id::Digest;
    use portcullis_domain::id::{BootId, NodeId, Timestamp};
    use portcullis_domain::policy::Policy;
    use portcullis_ledger::Ledger;

    use super::*;
    use crate::decision_log::bundle::{BUNDLE_LEAVES, Bundle};
    use crate::raft_log::types::{StoredMembership, log_id};
    use crate::storage::disk::StdDisk;
    use crate::storage::faulty_disk::{FaultyDisk, Operation};

    const CLUSTER: ClusterId = ClusterId([1; 16]);

    fn snapshots(folder: &Path, disk: impl Disk, cluster: ClusterId) -> Snapshots {
        Snapshots::new(Arc::new(disk), folder.to_owned(), cluster)
    }

    /// Builds snapshot content whose decision log has `leaves` entries.
    fn content(leaves: u64) -> SnapshotContent {
        let mut ledger = Ledger::new();
        let mut bytes: Vec<Bytes> = Vec::new();
        for number in 0..leaves {
            let body = match number {
                // `Found` creates (founds) the cluster.
                0 => ClusterCommand::Found {
                    cluster: CLUSTER,
                    policy: Policy::initial().into(),
                },
                _ => ClusterCommand::NodeUp {
                    node: NodeId(number),
                    boot: BootId(number),
                    expect: None,
                    capacity: 1,
                    version: 1,
                },
            };
            let command = Command {
                at: Timestamp(1),
                traceparent: String::new(),
                body: CommandBody::Cluster(body),
            };
            bytes.push(ledger.apply(command).entry.unwrap().bytes.into());
        }
        let full_bundles = bytes.chunks_exact(BUNDLE_LEAVES as usize);
        let unbundled_leaves = full_bundles.remainder().to_vec();
        let bundle_roots: Vec<Digest> = (0..)
            .zip(full_bundles)
            .map(|(number, leaves)| Bundle::from_leaves(number, leaves).root)
            .collect();
        SnapshotContent {
            last_log_id: Some(log_id(1, 1, leaves)),
            membership: StoredMembership::default(),
            ledger,
            bundle_roots,
            unbundled_leaves,
        }
    }

    #[test]
    fn snapshot_round_trips() {
        let folder = tempfile::tempdir().unwrap();
        let snapshots = snapshots(folder.path(), StdDisk, CLUSTER);
        for leaves in [0, 1, BUNDLE_LEAVES - 1, BUNDLE_LEAVES, 2 * BUNDLE_LEAVES + 3] {
            let content = content(leaves);
            let file = snapshots.write(&content).unwrap();
            let encoded = snapshots.encode(&content).unwrap();
            assert_eq!(encoded, std::fs::read(&file.path).unwrap());
            let decoded = snapshots.decode(ChunkReader::in_memory(encoded.into()), &file.path);
            assert_eq!(decoded.unwrap().ledger, content.ledger);
            let loaded = snapshots.read(&file.path).unwrap();
            assert_eq!(loaded.meta(), content.meta());
            assert_eq!(loaded.ledger, content.ledger);
            assert_eq!(
                (loaded.bundle_roots, loaded.unbundled_leaves),
                (content.bundle_roots, content.unbundled_leaves)
            );
        }
        let files = std::fs::read_dir(folder.path()).unwrap().count();
        assert_eq!(files, RETAINED_SNAPSHOTS);
    }

    #[test]
    fn write_rejects_roots_or_leaves_that_do_not_match_the_ledger() {
        let folder = tempfile::tempdir().unwrap();
        let snapshots = snapshots(folder.path(), StdDisk, CLUSTER);
        let valid = content(BUNDLE_LEAVES + 2);
        let mut other_root = valid.clone();
        other_root.bundle_roots[0] = Digest::of(b"other");
        let mut missing_leaf = valid.clone();
        missing_leaf.unbundled_leaves.pop();
        for bad in [other_root, missing_leaf] {
            let error = snapshots.write(&bad).unwrap_err();
            assert!(error.to_string().contains("are not the decision log"), "{error}");
        }
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
    }

    #[test]
    fn falls_back_to_the_previous_snapshot_if_the_newest_is_corrupt() {
        let folder = tempfile::tempdir().unwrap();
        let snapshots = snapshots(folder.path(), StdDisk, CLUSTER);
        assert!(snapshots.newest().unwrap().snapshot.is_none());
        let older_snapshot = snapshots.write(&content(5)).unwrap();
        let newest = snapshots.write(&content(9)).unwrap();
        assert_eq!(snapshots.previous_index(9).unwrap(), Some(5));
        assert_eq!(snapshots.previous_index(5).unwrap(), None);
        let intact = std::fs::read(&newest.path).unwrap();
        let mut flipped = intact.clone();
        flipped[intact.len() / 2] ^= 1;
        for damage in [&flipped[..], &intact[..intact.len() / 2], b""] {
            std::fs::write(&newest.path, damage).unwrap();
            let found = snapshots.newest().unwrap();
            assert_eq!(found.snapshot.unwrap().1.path, older_snapshot.path);
            let message = found.damaged[0].to_string();
            assert!(
                message.contains("is damaged") && message.contains(newest.path.to_str().unwrap()),
                "{message}"
            );
        }
        let damaged = snapshots.newest().unwrap().damaged;
        snapshots.quarantine(&damaged).unwrap();
        let found = snapshots.newest().unwrap();
        assert!(found.damaged.is_empty() && found.snapshot.unwrap().1.path == older_snapshot.path);
    }

    #[test]
    fn snapshot_of_another_cluster_or_version_fails_without_fallback() {
        let folder = tempfile::tempdir().unwrap();
        let ours = snapshots(folder.path(), StdDisk, CLUSTER);
        ours.write(&content(5)).unwrap();
        let file = snapshots(folder.path(), StdDisk, ClusterId([9; 16]))
            .write(&content(9))
            .unwrap();
        let error = ours.newest().unwrap_err().to_string();
        assert!(error.contains("belongs to cluster 0909"), "{error}");

        // Simulate a later version: valid checksums, but an unknown format number.
        let mut out = ChunkWriter::new(StdDisk.create(&file.path).unwrap());
        out.write(b"PSNP\x03\x00\x00").unwrap();
        out.finish().unwrap();
        let error = ours.newest().unwrap_err().to_string();
        assert!(
            error.contains("format 3") && error.contains("start that version"),
            "{error}"
        );
    }

    #[test]
    fn disk_error_includes_advice_and_preserves_the_old_snapshot() {
        use io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem, StorageFull};
        for (operation, kind, advice) in [
            (Operation::Write, StorageFull, "free space"),
            (Operation::Sync, StorageFull, "free space"),
            (Operation::Rename, ReadOnlyFilesystem, "mount it writable"),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let old = snapshots(folder.path(), StdDisk, CLUSTER).write(&content(5)).unwrap();
            let failing = snapshots(folder.path(), FaultyDisk(operation, kind), CLUSTER);
            let error = failing.write(&content(9)).unwrap_err();
            assert_eq!(error.kind(), kind);
            assert!(error.to_string().contains(advice), "{error}");
            assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1, "{operation:?}");
            assert_eq!(failing.newest().unwrap().snapshot.unwrap().1.path, old.path);
        }
        let folder = tempfile::tempdir().unwrap();
        snapshots(folder.path(), StdDisk, CLUSTER).write(&content(5)).unwrap();
        for operation in [Operation::List, Operation::Read] {
            let failing = snapshots(folder.path(), FaultyDisk(operation, PermissionDenied), CLUSTER);
            let error = failing.newest().unwrap_err().to_string();
            assert!(error.contains("owner and permissions"), "{error}");
        }
    }
}
