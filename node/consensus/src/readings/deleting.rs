//! Enforces the retention rules: the decision log names the inspections whose readings have expired, and each node
//! deletes its copies.

use std::collections::HashSet;

use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::replica_placement::{COPIES, Mention, mentioned};

use super::Readings;
use super::progress::Progress;
use crate::catch_up::entries::read_entries;
use crate::errors::ReadError;

/// Log entries scanned in one step.
const SCAN_BATCH_ENTRIES: usize = 4096;

impl Readings {
    /// Scans one batch of log entries, stopping after it has applied the first deletion.
    pub(super) async fn apply_next_deletion(&self, progress: &mut Progress) -> Result<(), ReadError> {
        let size = self.0.fetcher.replica.ledger.checkpoint().log_size;
        if !self.has_deletions() {
            // `size` was read first, so a concurrent deletion is logged after it and is not skipped.
            progress.deleted = size;
            return Ok(());
        }
        for (entry, leaf) in read_entries(&self.0.fetcher, progress.deleted, SCAN_BATCH_ENTRIES).await? {
            // Undecodable entries are reported by the scan for missing readings.
            if let Ok(Some(Mention::Deleted { inspections, .. })) = mentioned(&leaf) {
                let removed = self.delete(&inspections).await?;
                if removed > 0 {
                    let containers = inspections.len();
                    tracing::info!(
                        readings = removed,
                        containers,
                        "deleted readings under the retention rules"
                    );
                }
                if progress.layout.nodes().len() < COPIES {
                    progress.unreplicated = progress.unreplicated.saturating_sub(removed);
                }
                progress.deleted = entry + 1;
                return Ok(());
            }
            progress.deleted = entry + 1;
        }
        Ok(())
    }

    /// Returns whether an inspection's readings were deleted. Assumes that a deletion is the inspection's last log
    /// entry.
    pub(super) async fn is_deleted(&self, inspection: InspectionNo) -> Result<bool, ReadError> {
        if !self.has_deletions() {
            return Ok(false);
        }
        match self.inspection_entries(inspection).await?.last() {
            Some(last) => Ok(matches!(self.mention_at(*last).await?, Some(Mention::Deleted { .. }))),
            None => Ok(false),
        }
    }

    /// Filters out the readings that were deleted.
    pub(super) async fn exclude_deleted(
        &self,
        readings: Vec<(InspectionNo, Digest)>,
    ) -> Result<Vec<(InspectionNo, Digest)>, ReadError> {
        let mut kept = Vec::with_capacity(readings.len());
        let mut last = None;
        for (inspection, digest) in readings {
            let deleted = match last {
                Some((previous, deleted)) if previous == inspection => deleted,
                _ => self.is_deleted(inspection).await?,
            };
            last = Some((inspection, deleted));
            if !deleted {
                kept.push((inspection, digest));
            }
        }
        Ok(kept)
    }

    fn has_deletions(&self) -> bool {
        self.0.fetcher.replica.ledger.read(Ledger::has_deleted_readings)
    }

    /// Deletes the local copies of the inspections' readings and returns how many were removed.
    async fn delete(&self, inspections: &[InspectionNo]) -> Result<u64, ReadError> {
        let mut expired: HashSet<Digest> = HashSet::new();
        for inspection in inspections {
            for entry in self.inspection_entries(*inspection).await? {
                if let Some(Mention::Recorded(_, digests)) = self.mention_at(entry).await? {
                    expired.extend(digests);
                }
            }
        }
        let blobs = self.0.blobs.clone();
        let removed = self
            .0
            .fetcher
            .replica
            .blocking
            .run(move || blobs.remove(&expired))
            .await;
        removed.map_err(|error| ReadError::Storage(error.to_string()))
    }

    async fn inspection_entries(&self, inspection: InspectionNo) -> Result<Vec<u64>, ReadError> {
        self.0
            .index
            .inspection_entries(&self.0.fetcher.replica, inspection)
            .await
    }

    async fn mention_at(&self, entry: u64) -> Result<Option<Mention>, ReadError> {
        let leaves = read_entries(&self.0.fetcher, entry, 1).await?;
        let Some((_, leaf)) = leaves.first() else {
            return Ok(None);
        };
        mentioned(leaf).map_err(|error| ReadError::Storage(format!("entry {entry}: {error}")))
    }
}
