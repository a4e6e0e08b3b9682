//! Finds local readings that are corrupt or have disappeared, and queues them for the copy task.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_domain::id::{Digest, InspectionNo};
use tokio::time::{Instant, sleep};

use super::Readings;
use super::progress::Progress;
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
    tried: BTreeSet<Digest>,
}

impl Readings {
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

    /// Rescans the entries that the copy task has processed. After each step, sleeps for `pause_factor` times the
    /// step's duration.
    pub(crate) async fn find_absent(&self, pause_factor: u32) {
        let (mut rescan, mut inventory) = (
            Progress::default().restart_with(self.own_layout()),
            self.inventory().await,
        );
        let (until, mut step_started) = (self.copies().checked, Instant::now());
        while rescan.checked < until && self.scan_next_entries(&mut rescan, &mut inventory).await {
            sleep(step_started.elapsed() * pause_factor).await;
            step_started = Instant::now();
        }
        // Wait for the copy task, so that a new reading that is still in transit does not count as damage.
        let caught_up = async {
            self.0
                .copies
                .subscribe()
                .wait_for(|copies| copies.checked >= rescan.checked)
                .await
                .is_ok()
        };
        let in_time = tokio::time::timeout(CATCH_UP_TIMEOUT, caught_up).await == Ok(true);
        let absent = self.still_absent(rescan.missing.into()).await;
        if in_time && rescan.layout == self.own_layout() {
            let absent = BTreeMap::from_iter(absent.into_iter().map(|(no, digest)| (digest, no)));
            let mut repairs = self.repairs();
            repairs.tried.retain(|digest| absent.contains_key(digest));
            repairs.detected = absent;
            repairs.scanned_entries = rescan.checked;
        }
    }

    /// Adds the detected readings to `progress.missing`, and drops the repairs that the copy task has finished.
    pub(super) async fn queue_repairs(&self, progress: &mut Progress) {
        let found = self.repairs().take_detected(progress);
        if found.is_empty() {
            return;
        }
        // A reading that was being copied during the scan has arrived by now.
        let absent = self.still_absent(found).await;
        let mut repairs = self.repairs();
        for (inspection, digest) in absent {
            if !self.lost().contains_key(&digest) && repairs.tried.insert(digest) {
                repairs.queued.insert(digest);
                progress.missing.push_back((inspection, digest));
            }
        }
    }
}

impl Repairs {
    /// Drops finished repairs, and takes the absent readings that the copy task has scanned past and has not already
    /// queued.
    fn take_detected(&mut self, progress: &Progress) -> Vec<(InspectionNo, Digest)> {
        if self.detected.is_empty() && self.queued.is_empty() {
            return Vec::new();
        }
        let missing = BTreeSet::from_iter(progress.missing.iter().map(|(_, digest)| *digest));
        self.queued.retain(|digest| missing.contains(digest));
        // The copy task restarts from the first entry when the membership changes.
        if progress.checked < self.scanned_entries {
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
    use portcullis_domain::replica_placement::Layout;

    use super::*;
    use crate::{Consensus, Settings, blob_key, tcp_connector};

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_reading_that_has_arrived_meanwhile_is_neither_repaired_nor_fetched() {
        let folder = tempfile::tempdir().unwrap();
        let settings = Settings::new(folder.path(), ClusterId([9; 16]), 1, Arc::new(|| None));
        let node = Consensus::open(settings, tcp_connector()).await.unwrap();
        let (readings, content) = (node.readings(), Bytes::from_static(b"scan"));
        let (case, arrived, absent) = (InspectionNo(1), blob_key(&content), Digest([2; 32]));
        readings.repairs().detected = [(arrived, case), (absent, case)].into();
        readings.store_locally(vec![(arrived, content)]).await.unwrap();

        let mut progress = Progress::default().restart_with(Layout::without_zones(vec![NodeId(1)]));
        readings.queue_repairs(&mut progress).await;
        assert_eq!(progress.missing, [(case, absent)]);

        // Without other nodes, every reading that is requested counts as lost.
        progress.missing.push_back((case, arrived));
        Box::pin(readings.copy_batch(&mut progress, false)).await;
        assert!(progress.missing.is_empty());
        assert_eq!(Vec::from_iter(readings.lost().keys().copied()), [absent]);
        node.shutdown().await;
    }

    #[test]
    fn a_reading_that_copying_has_yet_to_reach_or_fetch_is_not_damage() {
        let (case, pending, damaged) = (InspectionNo(1), Digest([1; 32]), Digest([2; 32]));
        let mut repairs = Repairs {
            detected: [(pending, case), (damaged, case)].into(),
            scanned_entries: 100,
            ..Repairs::default()
        };
        assert!(repairs.take_detected(&Progress::default()).is_empty());
        let progress = Progress {
            checked: 100,
            missing: [(case, pending)].into(),
            ..Progress::default()
        };
        assert_eq!(repairs.take_detected(&progress), [(case, damaged)]);
    }
}
