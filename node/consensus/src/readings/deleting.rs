//! What the port's rules no longer keep: the decision log says whose readings, and each node deletes what it has of them.

use std::collections::HashSet;

use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::replica_placement::{COPIES, Mention, mentioned};

use super::Readings;
use super::progress::Progress;
use crate::catch_up::entries::read_entries;
use crate::errors::ReadError;

/// Entries that are looked through at once.
const ENTRIES: usize = 4096;

impl Readings {
    /// Goes on through the log to the next entry that deletes readings, and does what it says; or over some thousand others.
    pub(super) async fn delete_some(&self, progress: &mut Progress) -> Result<(), ReadError> {
        let size = self.0.fetcher.replica.ledger.checkpoint().log_size;
        if !self.deletes() {
            // A deletion that comes now comes after this entry.
            progress.deleted = size;
            return Ok(());
        }
        for (entry, leaf) in read_entries(&self.0.fetcher, progress.deleted, ENTRIES).await? {
            // What cannot be read is told by whoever looks for missing readings.
            if let Ok(Some(Mention::Deleted { inspections, .. })) = mentioned(&leaf) {
                let removed = self.delete(&inspections).await?;
                if removed > 0 {
                    let containers = inspections.len();
                    tracing::info!(readings = removed, containers, "deleted by the port's rules");
                }
                if progress.layout.nodes().len() < COPIES {
                    progress.alone = progress.alone.saturating_sub(removed);
                }
                progress.deleted = entry + 1;
                return Ok(());
            }
            progress.deleted = entry + 1;
        }
        Ok(())
    }

    /// Whether the readings of an inspection were deleted: nothing about an inspection comes after that.
    pub(super) async fn is_deleted(&self, inspection: InspectionNo) -> Result<bool, ReadError> {
        if !self.deletes() {
            return Ok(false);
        }
        match self.course(inspection).await?.last() {
            Some(last) => Ok(matches!(self.mention(*last).await?, Some(Mention::Deleted { .. }))),
            None => Ok(false),
        }
    }

    /// Leaves out what was deleted.
    pub(super) async fn not_deleted(
        &self,
        readings: Vec<(InspectionNo, Digest)>,
    ) -> Result<Vec<(InspectionNo, Digest)>, ReadError> {
        let mut kept = Vec::with_capacity(readings.len());
        let mut last = None;
        for (inspection, digest) in readings {
            let gone = match last {
                Some((of, gone)) if of == inspection => gone,
                _ => self.is_deleted(inspection).await?,
            };
            last = Some((inspection, gone));
            if !gone {
                kept.push((inspection, digest));
            }
        }
        Ok(kept)
    }

    fn deletes(&self) -> bool {
        self.0.fetcher.replica.ledger.read(Ledger::has_deleted_readings)
    }

    /// Deletes what is here of the readings of inspections, and says how many that were.
    async fn delete(&self, inspections: &[InspectionNo]) -> Result<u64, ReadError> {
        let mut gone: HashSet<Digest> = HashSet::new();
        for inspection in inspections {
            for entry in self.course(*inspection).await? {
                if let Some(Mention::Recorded(_, digests)) = self.mention(entry).await? {
                    gone.extend(digests);
                }
            }
        }
        let blobs = self.0.blobs.clone();
        let removed = self.0.fetcher.replica.blocking.run(move || blobs.remove(&gone)).await;
        removed.map_err(|error| ReadError::Storage(error.to_string()))
    }

    async fn course(&self, inspection: InspectionNo) -> Result<Vec<u64>, ReadError> {
        self.0.index.course(&self.0.fetcher.replica, inspection).await
    }

    async fn mention(&self, entry: u64) -> Result<Option<Mention>, ReadError> {
        let leaves = read_entries(&self.0.fetcher, entry, 1).await?;
        let Some((_, leaf)) = leaves.first() else {
            return Ok(None);
        };
        mentioned(leaf).map_err(|error| ReadError::Storage(format!("entry {entry}: {error}")))
    }
}
