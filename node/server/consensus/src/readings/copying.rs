//! Background replication of the readings that are assigned to this node but missing locally. Readings go missing when
//! another node is lost, when this node joins or has been down, or because an earlier release stored only one copy.
//!
//! The decision log references every reading, so each node scans the log for its own missing readings. This runs at low
//! priority: it nearly stops while the log is busy, and pauses between batches. A standby copies all readings this way,
//! without throttling.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_ledger::health_alarms::is_disk_nearly_full;
use portcullis_ledger::replica_placement::{DEFAULT_REPLICAS, Layout, readings_of};
use portcullis_transfer::Activity;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::ReadingStore;
use super::progress::CopyProgress;
use crate::blobs::Inventory;
use crate::catch_up::entries::read_entries;
use crate::catch_up::fetch::BlobFetchError;
use crate::decision_log::load::LogLoad;

const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Delay before retrying failed fetches. Also the pause between batches while the log is busy.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// Caps the pause after a batch, which may have been slowed by a disk stall rather than by load.
const MAX_PAUSE: Duration = Duration::from_secs(1);
const SCAN_BATCH_ENTRIES: usize = 1024;
/// A batch ends at this many readings or at `BATCH_BYTES`. It is fetched in rounds of concurrent requests, and the last
/// round may exceed either limit.
const BATCH_READINGS: usize = 64;
const BATCH_BYTES: usize = 8 << 20;
/// A batch ends early after this many readings were unavailable.
const MAX_FAILED_FETCHES: usize = 16;
/// Scanning pauses while this many missing readings are queued.
const MAX_QUEUED_READINGS: usize = 100_000;
const DELETE_RETRY_DELAY: Duration = Duration::from_secs(10);
/// Minimum time between writes of the progress file.
const SAVE_INTERVAL: Duration = Duration::from_secs(30);
/// How often an idle standby checks the log for new readings.
const STANDBY_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A standby fetches up to this many readings at once, to hide the latency of its link.
const STANDBY_MAX_CONCURRENCY: usize = 8;
/// If a round of fetches takes longer, the batch ends and concurrency drops back to 1. This leaves bandwidth for log
/// replication.
const SLOW_ROUND_THRESHOLD: Duration = Duration::from_secs(1);
/// An operator can import lost readings into the cluster, but imports are not sent to standbys. A standby therefore
/// tries to fetch a batch of its lost readings again at this interval.
const STANDBY_LOST_RETRY_INTERVAL: Duration = Duration::from_secs(5);

impl ReadingStore {
    /// Copies missing readings until `stop` is cancelled.
    pub(crate) async fn run(self, stop: CancellationToken) -> io::Result<()> {
        tokio::select! {
            () = self.copy_loop() => {}
            () = stop.cancelled() => {}
        }
        Ok(())
    }

    async fn copy_loop(&self) {
        let replica = &self.0.fetcher.replica;
        let (disk, path) = (self.0.disk.clone(), self.0.progress_path.clone());
        let read = replica
            .blocking
            .run(move || Ok(CopyProgress::read(&*disk, &path)))
            .await;
        let mut progress = read.unwrap_or_default();
        // A replica that has just started may not know the newest members yet.
        while replica.members.borrow().is_empty() || self.replica_nodes().is_empty() {
            sleep(IDLE_POLL_INTERVAL).await;
        }
        sleep(RETRY_DELAY).await;
        let mut inventory = None;
        let mut load = LogLoad::new(replica.ledger.checkpoint().log_size);
        let (mut saved_at, mut saved_status) = (Instant::now(), progress.status());
        let mut delete_failed_at = None;
        let mut lost_recheck_cursor = None;
        let mut rescan_until = 0;
        let (mut lost_retried_at, mut lost_retry_cursor) = (Instant::now(), None);
        loop {
            let iteration_started = Instant::now();
            let (layout, standby) = (self.own_layout(), self.is_standby());
            // After a restart, only the number of lost readings is known, so scan the log again to recover their
            // digests.
            let lost_digests_unknown = progress.lost > 0 && self.lost_readings().is_empty();
            if layout != progress.layout || lost_digests_unknown {
                tracing::info!(keepers = ?layout.nodes(), "looking for the readings that belong on this node");
                progress = progress.restart_with(layout);
                self.lost_readings().clear();
                rescan_until = replica.ledger.checkpoint().log_size;
                inventory = self.inventory().await;
            }
            let busy = load.check_busy(replica.ledger.checkpoint().log_size);
            // Delete first, to avoid copying expired readings.
            if delete_failed_at.is_none_or(|at: Instant| at.elapsed() > DELETE_RETRY_DELAY) {
                delete_failed_at = match self.apply_next_deletion(&mut progress).await {
                    Ok(()) => None,
                    Err(error) => {
                        tracing::warn!(%error, "cannot delete expired readings; will retry");
                        Some(Instant::now())
                    }
                };
            }
            self.queue_repairs(&mut progress).await;
            let scanned = self.scan_next_entries(&mut progress, &mut inventory).await;
            if standby && progress.missing.is_empty() && lost_retried_at.elapsed() >= STANDBY_LOST_RETRY_INTERVAL {
                let page = self
                    .lost_readings_page(lost_retry_cursor)
                    .into_iter()
                    .take(BATCH_READINGS);
                progress
                    .missing
                    .extend(page.map(|(digest, inspection)| (inspection, digest)));
                (lost_retried_at, lost_retry_cursor) =
                    (Instant::now(), progress.missing.back().map(|(_, digest)| *digest));
            }
            let copied = self.copy_batch(&mut progress, standby).await;
            lost_recheck_cursor = self.recheck_lost(&mut progress, lost_recheck_cursor).await;
            if progress.scanned_entries >= rescan_until && progress.missing.is_empty() {
                progress.lost_before_rescan = 0;
            }
            let mut status = progress.status();
            if standby {
                // Only voters report the readings that have a single copy (`alone`) or none (`lost`).
                (status.alone, status.lost) = (0, 0);
            }
            if saved_at.elapsed() >= SAVE_INTERVAL && saved_status != status {
                self.save_progress(&progress).await;
                (saved_at, saved_status) = (Instant::now(), status.clone());
            }
            self.0.status_tx.send_replace(status);
            let behind =
                scanned && replica.ledger.checkpoint().log_size > progress.scanned_entries + SCAN_BATCH_ENTRIES as u64;
            let pause = match copied || behind {
                true if standby => Duration::ZERO,
                false if standby && progress.missing.is_empty() => STANDBY_POLL_INTERVAL,
                _ if busy => RETRY_DELAY,
                // Limit copying to a 50% duty cycle.
                true => iteration_started.elapsed().min(MAX_PAUSE),
                false if progress.missing.is_empty() => IDLE_POLL_INTERVAL,
                false => RETRY_DELAY,
            };
            sleep(pause).await;
        }
    }

    fn is_standby(&self) -> bool {
        self.0
            .fetcher
            .replica
            .ledger
            .read(|ledger| ledger.is_standby(self.0.node_id))
    }

    /// Returns the layout that assigns readings to this node. A standby is assigned all readings.
    pub(super) fn own_layout(&self) -> Layout {
        match self.is_standby() {
            true => Layout::without_zones(vec![self.0.node_id]),
            false => self.layout(),
        }
    }

    /// Returns a snapshot of the locally stored digests, for bulk lookups.
    pub(super) async fn inventory(&self) -> Option<Inventory> {
        let blobs = self.0.blobs.clone();
        let inventory = self.0.fetcher.replica.blocking.run(move || blobs.inventory()).await;
        inventory
            .inspect_err(|error| tracing::warn!(%error, "falling back to looking up readings individually"))
            .ok()
    }

    /// Scans the next log entries and queues this node's missing readings. Returns `false` at the end of the log, on an
    /// error, or if the queue is full.
    pub(super) async fn scan_next_entries(
        &self,
        progress: &mut CopyProgress,
        inventory: &mut Option<Inventory>,
    ) -> bool {
        if progress.missing.len() >= MAX_QUEUED_READINGS {
            return false;
        }
        let entries = match read_entries(&self.0.fetcher, progress.scanned_entries, SCAN_BATCH_ENTRIES).await {
            Ok(entries) if entries.is_empty() => {
                // The scan has caught up, so the inventory is no longer needed. Later readings are in the newest blob
                // files, where individual lookups are cheap.
                *inventory = None;
                return false;
            }
            Ok(entries) => entries,
            Err(error) => {
                tracing::debug!(%error, "cannot scan the decision log now");
                return false;
            }
        };
        let mut assigned = Vec::new();
        let mut next = progress.scanned_entries;
        for (entry, leaf) in entries {
            next = entry + 1;
            match readings_of(&leaf) {
                Ok(Some((inspection, digests))) => {
                    let preferred_nodes = progress.layout.preference_list(inspection);
                    if preferred_nodes
                        .iter()
                        .take(progress.layout.copies())
                        .any(|node| *node == self.0.node_id)
                    {
                        assigned.extend(digests.into_iter().map(|digest| (inspection, digest)));
                    }
                }
                Ok(None) => {}
                Err(error) => tracing::error!(entry, %error, "an entry of the decision log cannot be read"),
            }
        }
        let count = assigned.len() as u64;
        if let Some(inventory) = &*inventory {
            assigned.retain(|(_, digest)| !inventory.has(*digest));
        }
        let blobs = self.0.blobs.clone();
        let missing = self.0.fetcher.replica.blocking.run(move || {
            let mut missing = Vec::new();
            for (inspection, digest) in assigned {
                if !blobs.has(digest)? {
                    missing.push((inspection, digest));
                }
            }
            Ok(missing)
        });
        let missing = match missing.await {
            Ok(missing) => missing,
            Err(error) => {
                tracing::warn!(%error, "cannot determine which readings are stored on this node");
                return false;
            }
        };
        let present = count - missing.len() as u64;
        match self.exclude_deleted(missing).await {
            Ok(missing) => {
                if progress.layout.copies() < DEFAULT_REPLICAS {
                    progress.unreplicated += present;
                }
                progress.missing.extend(missing);
                progress.scanned_entries = next;
                true
            }
            Err(error) => {
                tracing::debug!(%error, "cannot determine which readings are retained; will retry");
                false
            }
        }
    }

    /// Returns whether the disk has space for background copies. These must not fill the disk, because new readings are
    /// stored unconditionally.
    async fn has_disk_space(&self) -> bool {
        let (disk, path) = (self.0.disk.clone(), self.0.progress_path.clone());
        let space = move || disk.space(path.parent().unwrap_or(&path));
        match self.0.fetcher.replica.blocking.run(space).await {
            Ok((free, total)) => !is_disk_nearly_full(free, total),
            Err(_) => true,
        }
    }

    /// Filters out the readings that have arrived since they were found missing.
    pub(super) async fn still_absent(&self, readings: Vec<(InspectionNo, Digest)>) -> Vec<(InspectionNo, Digest)> {
        let (blobs, mut absent) = (self.0.blobs.clone(), readings.clone());
        let checked = self.0.fetcher.replica.blocking.run(move || {
            absent.retain(|(_, digest)| !blobs.has(*digest).unwrap_or(false));
            Ok(absent)
        });
        checked.await.unwrap_or(readings)
    }

    /// Copies one batch of missing readings. Returns whether it made progress.
    pub(super) async fn copy_batch(&self, progress: &mut CopyProgress, standby: bool) -> bool {
        if progress.missing.is_empty() || !self.has_disk_space().await {
            return false;
        }
        let mut copied: Vec<(Digest, Bytes)> = Vec::new();
        let mut copied_inspections = Vec::new();
        let mut lost: Vec<(InspectionNo, Digest)> = Vec::new();
        let mut unavailable = VecDeque::new();
        let mut concurrency = 1;
        while copied.len() < BATCH_READINGS
            && copied.iter().map(|(_, content)| content.len()).sum::<usize>() < BATCH_BYTES
        {
            let count = progress.missing.len().min(concurrency);
            if count == 0 || unavailable.len() >= MAX_FAILED_FETCHES {
                break;
            }
            let to_fetch = match self
                .exclude_deleted(progress.missing.range(..count).copied().collect())
                .await
            {
                Ok(to_fetch) => to_fetch,
                Err(error) => {
                    tracing::debug!(%error, "cannot determine which readings are retained; will retry");
                    break;
                }
            };
            progress.missing.drain(..count);
            // Several entries can reference the same reading, such as a scan of two containers.
            let mut to_fetch = self.still_absent(to_fetch).await;
            let mut requested = BTreeSet::from_iter(copied.iter().map(|(digest, _)| *digest));
            to_fetch.retain(|(_, digest)| requested.insert(*digest));
            let (activity, start) = (Activity::default(), Instant::now());
            let fetches = Vec::from_iter(
                to_fetch
                    .iter()
                    .map(|(_, digest)| self.0.fetcher.fetch_blob(*digest, &activity)),
            );
            for (fetched, (inspection, digest)) in join_all(fetches).await.into_iter().zip(to_fetch) {
                match fetched {
                    Ok(content) => {
                        copied.push((digest, content));
                        copied_inspections.push(inspection);
                    }
                    Err(BlobFetchError::NotFound) if self.lost_readings().contains_key(&digest) => {}
                    Err(BlobFetchError::NotFound) => lost.push((inspection, digest)),
                    Err(BlobFetchError::Unavailable(detail)) => {
                        tracing::debug!(%inspection, %digest, detail, "a reading cannot be copied now");
                        unavailable.push_back((inspection, digest));
                    }
                }
            }
            if start.elapsed() > SLOW_ROUND_THRESHOLD && !copied.is_empty() {
                break;
            }
            if standby {
                concurrency = (2 * concurrency).min(STANDBY_MAX_CONCURRENCY);
            }
        }
        // Retry these last, because the node that has them may be down for a long time.
        progress.missing.append(&mut unavailable);
        if let Some((first, _)) = lost.first() {
            tracing::error!(inspection = %first, readings = lost.len(), "readings are missing from all nodes");
            // Only the first node in a reading's preference list counts it as lost, to avoid double counting.
            for (inspection, digest) in &lost {
                if progress.layout.preference_list(*inspection).first() == Some(&self.0.node_id) {
                    self.mark_lost(progress, *inspection, *digest);
                }
            }
        }
        if copied.is_empty() {
            return !lost.is_empty();
        }
        let (count, digests) = (
            copied.len(),
            copied.iter().map(|(digest, _)| *digest).collect::<Vec<_>>(),
        );
        match self.store_locally(copied).await {
            Ok(()) => {
                if progress.layout.copies() < DEFAULT_REPLICAS {
                    progress.unreplicated += count as u64;
                }
                tracing::info!(count, left = progress.missing.len(), "copied readings to this node");
                true
            }
            Err(error) => {
                tracing::warn!(error, "cannot store copied readings");
                progress.missing.extend(copied_inspections.into_iter().zip(digests));
                false
            }
        }
    }

    async fn save_progress(&self, progress: &CopyProgress) {
        let (disk, path, content) = (self.0.disk.clone(), self.0.progress_path.clone(), progress.encode());
        let saved = self
            .0
            .fetcher
            .replica
            .blocking
            .run(move || disk.publish(&path, &content));
        if let Err(error) = saved.await {
            tracing::warn!(%error, "cannot save the progress of copying readings");
        }
    }
}
