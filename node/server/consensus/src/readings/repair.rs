//! Finds local readings that are corrupt or have disappeared, and queues them for the copy task.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_domain::id::{Digest, InspectionNo};
use tokio::time::{Instant, sleep};

use super::ReadingStore;
use super::progress::CopyProgress;
use crate::blobs::Blobs;

/// How long a scan waits for the copy task to reach the same log entry.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Repairs {
    /// Absent readings that are not yet queued for the copy task.
    detected: BTreeMap<Digest, InspectionNo>,
    /// Number of log entries covered by the scan that produced `detected`.
    scanned_entries: u64,
    /// Readings queued for the copy task, and not yet copied or counted as lost.
    queued: BTreeSet<Digest>,
    /// Previously queued readings that were still absent at the last scan. Prevents queuing a lost reading again.
    previously_queued: BTreeSet<Digest>,
}

impl ReadingStore {
    fn repairs(&self) -> MutexGuard<'_, Repairs> {
        self.0.repairs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn blobs(&self) -> &Blobs {
        &self.0.blobs
    }

    /// Returns whether a corrupt or vanished reading is waiting to be copied.
    pub(crate) fn awaits_repair(&self) -> bool {
        !self.repairs().queued.is_empty()
    }

    /// Finds readings that should be on this node but are absent, by rescanning the log entries that the copy task has
    /// already processed. After each step, sleeps for `pause_factor` times the step's duration.
    pub(crate) async fn find_absent(&self, pause_factor: u32) {
        let (mut rescan, mut inventory) = (
            CopyProgress::default().restart_with(self.own_layout()),
            self.inventory().await,
        );
        let (until, mut step_started) = (self.replication_status().checked, Instant::now());
        while rescan.scanned_entries < until && self.scan_next_entries(&mut rescan, &mut inventory).await {
            sleep(step_started.elapsed() * pause_factor).await;
            step_started = Instant::now();
        }
        // Wait for the copy task, so that a new reading that is still in transit does not count as damage.
        let caught_up = async {
            self.0
                .status_tx
                .subscribe()
                .wait_for(|status| status.checked >= rescan.scanned_entries)
                .await
                .is_ok()
        };
        let copy_task_caught_up = tokio::time::timeout(CATCH_UP_TIMEOUT, caught_up).await == Ok(true);
        let absent = self.still_absent(rescan.missing.into()).await;
        if copy_task_caught_up && rescan.layout == self.own_layout() {
            let absent = BTreeMap::from_iter(absent.into_iter().map(|(inspection, digest)| (digest, inspection)));
            let mut repairs = self.repairs();
            repairs.previously_queued.retain(|digest| absent.contains_key(digest));
            repairs.detected = absent;
            repairs.scanned_entries = rescan.scanned_entries;
        }
    }

    /// Adds the detected readings to `progress.missing`, and drops the repairs that the copy task has finished.
    pub(super) async fn queue_repairs(&self, progress: &mut CopyProgress) {
        let found = self.repairs().take_detected(progress);
        if found.is_empty() {
            return;
        }
        // Check again, because a reading that was still being copied during the scan has arrived by now.
        let absent = self.still_absent(found).await;
        let mut repairs = self.repairs();
        for (inspection, digest) in absent {
            if !self.lost_readings().contains_key(&digest) && repairs.previously_queued.insert(digest) {
                repairs.queued.insert(digest);
                progress.missing.push_back((inspection, digest));
            }
        }
    }
}

impl Repairs {
    /// Drops finished repairs, and takes the detected readings that are not already in `progress.missing`. Takes
    /// nothing until the copy task has scanned as far as the scan that detected them.
    fn take_detected(&mut self, progress: &CopyProgress) -> Vec<(InspectionNo, Digest)> {
        if self.detected.is_empty() && self.queued.is_empty() {
            return Vec::new();
        }
        let missing = BTreeSet::from_iter(progress.missing.iter().map(|(_, digest)| *digest));
        self.queued.retain(|digest| missing.contains(digest));
        // The copy task can be behind, because it restarts from the first entry when the membership changes.
        if progress.scanned_entries < self.scanned_entries {
            return Vec::new();
        }
        std::mem::take(&mut self.detected)
            .into_iter()
            .filter(|(digest, _)| !missing.contains(digest))
            .map(|(digest, inspection)| (inspection, digest))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use portcullis_domain::id::{ClusterId, NodeId};
    use portcullis_ledger::replica_placement::Layout;

    use super::*;
    use crate::{Consensus, Settings, blob_key, tcp_connector};

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn reading_stored_after_detection_is_not_repaired_or_fetched() {
        let folder = tempfile::tempdir().unwrap();
        let settings = Settings::new(folder.path(), ClusterId([9; 16]), 1, Arc::new(|| None));
        let node = Consensus::open(settings, tcp_connector()).await.unwrap();
        let (readings, content) = (node.readings(), Bytes::from_static(b"scan"));
        let (inspection, arrived, absent) = (InspectionNo(1), blob_key(&content), Digest([2; 32]));
        readings.repairs().detected = [(arrived, inspection), (absent, inspection)].into();
        readings.store_locally(vec![(arrived, content)]).await.unwrap();

        let mut progress = CopyProgress::default().restart_with(Layout::without_zones(vec![NodeId(1)]));
        readings.queue_repairs(&mut progress).await;
        assert_eq!(progress.missing, [(inspection, absent)]);

        // Without other nodes, every reading that is requested counts as lost.
        progress.missing.push_back((inspection, arrived));
        Box::pin(readings.copy_batch(&mut progress, false)).await;
        assert!(progress.missing.is_empty());
        assert_eq!(Vec::from_iter(readings.lost_readings().keys().copied()), [absent]);
        node.shutdown().await;
    }

    #[test]
    fn unscanned_or_queued_reading_is_not_treated_as_damaged() {
        let (inspection, pending, damaged) = (InspectionNo(1), Digest([1; 32]), Digest([2; 32]));
        let mut repairs = Repairs {
            detected: [(pending, inspection), (damaged, inspection)].into(),
            scanned_entries: 100,
            ..Repairs::default()
        };
        assert!(repairs.take_detected(&CopyProgress::default()).is_empty());
        let progress = CopyProgress {
            scanned_entries: 100,
            missing: [(inspection, pending)].into(),
            ..CopyProgress::default()
        };
        assert_eq!(repairs.take_detected(&progress), [(inspection, damaged)]);
    }
}
