//! Persists the copy task's progress in a small file, so that a restart need not rescan the whole decision log.
//!
//! The file is only an optimization: if it is missing or corrupt, the scan restarts from the first entry.

use std::collections::VecDeque;
use std::path::Path;

use portcullis_domain::codec::{Canonical, CodecError, from_bytes, to_bytes};
use portcullis_domain::id::{Digest, InspectionNo, NodeId};
use portcullis_ledger::replica_placement::Layout;

use super::ReadingReplicationStatus;
use crate::storage::disk::Disk;

/// Progress of copying and deleting readings on this node.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct CopyProgress {
    /// The assignment of readings to nodes that the scan used. If it changes, other readings belong on this node, so
    /// the scan restarts.
    pub(super) layout: Layout,
    /// Number of decision log entries scanned.
    pub(super) scanned_entries: u64,
    /// The deletions in all log entries before this entry number have been applied.
    pub(super) deletion_cursor: u64,
    /// Readings whose only copy is on this node, because no other node stores readings.
    pub(super) unreplicated: u64,
    /// Readings that are missing from all nodes.
    pub(super) lost: u64,
    /// The lost count from before the scan restarted. It is reported until the rescan completes.
    pub(super) lost_before_rescan: u64,
    /// Readings assigned to this node that have not been copied yet.
    pub(super) missing: VecDeque<(InspectionNo, Digest)>,
}

/// The on-disk format, up to the layout, which older files lack. Uses tuples because they have a canonical encoding.
type StoredProgress = ((Vec<NodeId>, (u64, u64)), ((u64, u64), Vec<(InspectionNo, Digest)>));

impl CopyProgress {
    /// Restarts the scan for a new layout. Deletion progress is preserved.
    pub(super) fn restart_with(self, layout: Layout) -> Self {
        Self {
            layout,
            deletion_cursor: self.deletion_cursor,
            lost_before_rescan: self.lost.max(self.lost_before_rescan),
            ..Self::default()
        }
    }

    /// Returns the externally reported status.
    pub(super) fn status(&self) -> ReadingReplicationStatus {
        ReadingReplicationStatus {
            keepers: self.layout.nodes(),
            checked: self.scanned_entries,
            deleted: self.deletion_cursor,
            missing: self.missing.len() as u64,
            alone: self.unreplicated,
            lost: self.lost.max(self.lost_before_rescan),
        }
    }

    /// Loads the progress file. Returns the initial state if the file is missing or unreadable.
    pub(super) fn read(disk: &dyn Disk, path: &Path) -> Self {
        let Ok(bytes) = disk.read(path) else {
            return Self::default();
        };
        Self::decode(&bytes).unwrap_or_else(|error| {
            tracing::warn!(path = %path.display(), %error, "scanning the decision log again for missing readings");
            Self::default()
        })
    }

    /// Encodes the file: a digest of the content, followed by the content.
    pub(super) fn encode(&self) -> Vec<u8> {
        let missing = self.missing.iter().copied().collect();
        let stored: StoredProgress = (
            (self.layout.nodes(), (self.scanned_entries, self.deletion_cursor)),
            ((self.unreplicated, self.status().lost), missing),
        );
        let mut content = to_bytes(&stored);
        self.layout.put(&mut content);
        [&Digest::of(&content).0[..], &content].concat()
    }

    fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let verified = bytes
            .split_at_checked(32)
            .filter(|(digest, content)| Digest::of(content).0 == *digest);
        let (_, content) = verified.ok_or(CodecError::Invalid {
            what: "progress of copying",
            why: "its digest does not match".to_owned(),
        })?;
        let with_layout =
            || from_bytes::<(StoredProgress, Layout)>(content).map(|(stored, layout)| (stored, Some(layout)));
        let (stored, layout) = from_bytes::<StoredProgress>(content)
            .map(|stored| (stored, None))
            .or_else(|_| with_layout())?;
        let ((nodes, (scanned_entries, deletion_cursor)), ((unreplicated, lost), missing)) = stored;
        Ok(Self {
            layout: layout.unwrap_or_else(|| Layout::without_zones(nodes)),
            scanned_entries,
            deletion_cursor,
            unreplicated,
            lost,
            lost_before_rescan: 0,
            missing: missing.into(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulated_storage::SimulatedDisk;

    #[test]
    fn lost_count_is_reported_and_saved_during_a_rescan() {
        let before = CopyProgress {
            lost: 8,
            scanned_entries: 900,
            ..CopyProgress::default()
        };
        let restarted = before.restart_with(Layout::without_zones(vec![NodeId(1)]));
        assert_eq!((restarted.status().checked, restarted.status().lost), (0, 8));
        assert_eq!(CopyProgress::decode(&restarted.encode()).unwrap().lost, 8);
    }

    #[test]
    fn progress_round_trips_and_resets_if_the_file_is_corrupt() {
        let progress = CopyProgress {
            layout: Layout::without_zones(vec![NodeId(1), NodeId(4)]),
            scanned_entries: 900,
            deletion_cursor: 800,
            unreplicated: 3,
            lost: 1,
            lost_before_rescan: 0,
            missing: [(InspectionNo(7), Digest([8; 32]))].into(),
        };
        let disk = SimulatedDisk::default();
        let path = Path::new("/meta/copies");
        assert_eq!(CopyProgress::read(&disk, path), CopyProgress::default());
        let encoded = progress.encode();
        disk.put(path, encoded.clone());
        assert_eq!(CopyProgress::read(&disk, path), progress);
        for at in [0, 40, encoded.len() - 1] {
            let mut damaged = encoded.clone();
            damaged[at] ^= 4;
            disk.put(path, damaged);
            assert_eq!(CopyProgress::read(&disk, path), CopyProgress::default(), "byte {at}");
        }
        disk.put(path, encoded[..20].to_vec());
        assert_eq!(CopyProgress::read(&disk, path), CopyProgress::default());
    }
}
