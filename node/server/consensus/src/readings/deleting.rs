//! Enforces the retention rules: the decision log names the inspections whose readings have expired, and each node
//! deletes its copies.

use std::collections::HashSet;

use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_ledger::Ledger;
use portcullis_ledger::replica_placement::{DEFAULT_REPLICAS, ReadingEvent, decode_reading_event};

use super::ReadingStore;
use super::progress::CopyProgress;
use crate::catch_up::entries::read_entries;
use crate::errors::ReadError;

/// Log entries scanned in one step.
const SCAN_BATCH_ENTRIES: usize = 4096;

impl ReadingStore {
    /// Scans one batch of log entries, stopping after it has applied the first deletion.
    pub(super) async fn apply_next_deletion(&self, progress: &mut CopyProgress) -> Result<(), ReadError> {
        let size = self.0.fetcher.replica.ledger.checkpoint().log_size;
        if !self.has_deletions() {
            // `size` was read before the check. A deletion that is logged after the check is therefore at entry `size`
            // or later, and is not skipped.
            progress.deletion_cursor = size;
            return Ok(());
        }
        for (entry, leaf) in read_entries(&self.0.fetcher, progress.deletion_cursor, SCAN_BATCH_ENTRIES).await? {
            // Undecodable entries are reported by the scan for missing readings.
            if let Ok(Some(ReadingEvent::Deleted { inspections, .. })) = decode_reading_event(&leaf) {
                let removed = self.delete(&inspections).await?;
                if removed > 0 {
                    let containers = inspections.len();
                    tracing::info!(
                        readings = removed,
                        containers,
                        "deleted readings under the retention rules"
                    );
                }
                if progress.layout.nodes().len() < DEFAULT_REPLICAS {
                    progress.unreplicated = progress.unreplicated.saturating_sub(removed);
                }
                progress.deletion_cursor = entry + 1;
                return Ok(());
            }
            progress.deletion_cursor = entry + 1;
        }
        Ok(())
    }

    /// Returns whether an inspection's readings were deleted.
    pub(super) async fn is_deleted(&self, inspection: InspectionNo) -> Result<bool, ReadError> {
        if !self.has_deletions() {
            return Ok(false);
        }
        let entries = self.inspection_entries(inspection).await?;
        deleted_since_last_recording(entries, |entry| self.reading_event_at(entry)).await
    }

    /// Filters out the readings that were deleted.
    pub(super) async fn exclude_deleted(
        &self,
        readings: Vec<(InspectionNo, Digest)>,
    ) -> Result<Vec<(InspectionNo, Digest)>, ReadError> {
        let mut kept = Vec::with_capacity(readings.len());
        let mut previous_lookup = None;
        for (inspection, digest) in readings {
            let deleted = match previous_lookup {
                Some((previous, deleted)) if previous == inspection => deleted,
                _ => self.is_deleted(inspection).await?,
            };
            previous_lookup = Some((inspection, deleted));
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
                if let Some(ReadingEvent::Recorded(_, digests)) = self.reading_event_at(entry).await? {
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

    async fn reading_event_at(&self, entry: u64) -> Result<Option<ReadingEvent>, ReadError> {
        let leaves = read_entries(&self.0.fetcher, entry, 1).await?;
        let Some((_, leaf)) = leaves.first() else {
            return Ok(None);
        };
        decode_reading_event(leaf).map_err(|error| ReadError::Storage(format!("entry {entry}: {error}")))
    }
}

/// Returns whether an inspection's readings were deleted after they were last recorded. Searches its log `entries`
/// backwards. Checking only the last entry is not enough, because corrections and late reports can follow a deletion.
async fn deleted_since_last_recording<F>(
    entries: Vec<u64>,
    reading_event_at: impl Fn(u64) -> F,
) -> Result<bool, ReadError>
where
    F: Future<Output = Result<Option<ReadingEvent>, ReadError>>,
{
    for entry in entries.into_iter().rev() {
        match reading_event_at(entry).await? {
            Some(ReadingEvent::Deleted { .. }) => return Ok(true),
            Some(ReadingEvent::Recorded(..)) => return Ok(false),
            Some(ReadingEvent::Closed(..)) | None => {}
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::Timestamp;

    use super::*;

    #[tokio::test]
    async fn a_later_correction_does_not_hide_a_deletion() {
        const RECORDED: u64 = 0;
        const CLOSED: u64 = 1;
        const DELETED: u64 = 2;
        const CORRECTED: u64 = 3;
        let reading_event_at = |entry: u64| {
            std::future::ready(Ok(match entry {
                RECORDED => Some(ReadingEvent::Recorded(InspectionNo(1), Vec::new())),
                CLOSED => Some(ReadingEvent::Closed(InspectionNo(1), Timestamp::ZERO)),
                DELETED => Some(ReadingEvent::Deleted {
                    inspections: vec![InspectionNo(1)],
                    archived: false,
                }),
                _ => None,
            }))
        };
        for (entries, expected) in [
            (vec![RECORDED, CLOSED, DELETED, CORRECTED], true),
            (vec![RECORDED, CLOSED, DELETED], true),
            (vec![RECORDED, CLOSED, CORRECTED], false),
            (vec![], false),
        ] {
            let deleted = deleted_since_last_recording(entries.clone(), reading_event_at)
                .await
                .unwrap();
            assert_eq!(deleted, expected, "{entries:?}");
        }
    }
}
