//! Copying what belongs on this node and is not here: after another node was lost, when this one joined or was away, and of what
//! an earlier release kept once.
//!
//! The decision log names every reading, so a node goes through it and asks itself each time whether the reading is one of its
//! own and whether it is here. That yields to everything else: beside a busy log it hardly moves, and between copies it rests.
//! A standby copies every reading this way, and does not yield.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use portcullis_domain::health_alarms::is_running_full;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::replica_placement::{COPIES, Layout, readings_of};
use portcullis_transfer::Activity;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::Readings;
use super::progress::Progress;
use crate::blobs::Inventory;
use crate::catch_up::entries::read_entries;
use crate::catch_up::fetch::NoBlob;
use crate::decision_log::load::LogLoad;

/// Between two looks when nothing is left to do.
const LOOK: Duration = Duration::from_millis(500);
/// Before what no node gave is asked for again, and beside a busy log.
const RETRY: Duration = Duration::from_secs(2);
/// The longest rest between two pieces of work: a disk that is held up says nothing about the machine.
const REST_MAX: Duration = Duration::from_secs(1);
/// Entries that are looked through at once.
const ENTRIES: usize = 1024;
/// Readings that are copied at once, by number and by bytes; one more may come.
const BATCH: usize = 64;
const BATCH_BYTES: usize = 8 << 20;
/// After so many that nobody gave the rest waits for the next turn.
const UNANSWERED_MAX: usize = 16;
/// So many missing readings are noted before looking on.
const MISSING_MAX: usize = 100_000;
/// Before deleting is tried again where it failed.
const DELETE_AGAIN: Duration = Duration::from_secs(10);
/// Progress is written down when it is this old.
const SAVE_AFTER: Duration = Duration::from_secs(30);
/// A standby polls this often, and fetches up to this many readings at once to hide the latency of its link.
const STANDBY_POLL: Duration = Duration::from_millis(100);
const STANDBY_FETCHES: usize = 8;
/// After a slower round of fetches, the batch is stored and the next begins with one fetch. That leaves room for the log.
const SLOW_ROUND: Duration = Duration::from_secs(1);
/// An import does not reach a standby, so it requests a batch of the lost readings again this often.
const STANDBY_RETRY_LOST: Duration = Duration::from_secs(5);

impl Readings {
    /// Copies what is missing until stopped.
    pub(crate) async fn run(self, stop: CancellationToken) -> io::Result<()> {
        tokio::select! {
            () = self.copy_all() => {}
            () = stop.cancelled() => {}
        }
        Ok(())
    }

    async fn copy_all(&self) {
        let replica = &self.0.fetcher.replica;
        let (disk, path) = (self.0.disk.clone(), self.0.progress.clone());
        let read = replica.blocking.run(move || Ok(Progress::read(&*disk, &path))).await;
        let mut progress = read.unwrap_or_default();
        // A replica that has just started may not know the newest members yet.
        while replica.members.borrow().is_empty() || self.keepers().is_empty() {
            sleep(LOOK).await;
        }
        sleep(RETRY).await;
        let mut inventory = None;
        let mut load = LogLoad::new(replica.ledger.checkpoint().log_size);
        let mut saved = (Instant::now(), progress.told());
        let mut failed = None;
        let mut lost_checked = None;
        let mut rescan_until = 0;
        let mut lost_retried = (Instant::now(), None);
        loop {
            let since = Instant::now();
            let (layout, standby) = (self.own_layout(), self.is_standby());
            // After a start, lost readings are counted and not known by name.
            let forgotten = progress.lost > 0 && self.lost().is_empty();
            if layout != progress.layout || forgotten {
                tracing::info!(keepers = ?layout.nodes(), "looking for the readings that belong on this node");
                progress = progress.with(layout);
                self.lost().clear();
                rescan_until = replica.ledger.checkpoint().log_size;
                inventory = self.inventory().await;
            }
            let busy = load.busy(replica.ledger.checkpoint().log_size);
            // First, so that nothing is copied and then deleted.
            if failed.is_none_or(|at: Instant| at.elapsed() > DELETE_AGAIN) {
                failed = match self.delete_some(&mut progress).await {
                    Ok(()) => None,
                    Err(error) => {
                        tracing::warn!(%error, "cannot delete expired readings; will retry");
                        Some(Instant::now())
                    }
                };
            }
            self.queue_repairs(&mut progress).await;
            let looked = self.look_on(&mut progress, &mut inventory).await;
            if standby && progress.missing.is_empty() && lost_retried.0.elapsed() >= STANDBY_RETRY_LOST {
                let page = self.lost_page(lost_retried.1).into_iter().take(BATCH);
                progress
                    .missing
                    .extend(page.map(|(digest, inspection)| (inspection, digest)));
                lost_retried = (Instant::now(), progress.missing.back().map(|(_, digest)| *digest));
            }
            let copied = self.copy_some(&mut progress, standby).await;
            lost_checked = self.forget_found(&mut progress, lost_checked).await;
            if progress.checked >= rescan_until && progress.missing.is_empty() {
                progress.lost_before = 0;
            }
            let mut told = progress.told();
            if standby {
                // The voters count these.
                (told.alone, told.lost) = (0, 0);
            }
            if saved.0.elapsed() >= SAVE_AFTER && saved.1 != told {
                self.save(&progress).await;
                saved = (Instant::now(), told.clone());
            }
            self.0.copies.send_replace(told);
            let behind = looked && replica.ledger.checkpoint().log_size > progress.checked + ENTRIES as u64;
            let rest = match copied || behind {
                true if standby => Duration::ZERO,
                false if standby && progress.missing.is_empty() => STANDBY_POLL,
                _ if busy => RETRY,
                // Half of the time is for others.
                true => since.elapsed().min(REST_MAX),
                false if progress.missing.is_empty() => LOOK,
                false => RETRY,
            };
            sleep(rest).await;
        }
    }

    fn is_standby(&self) -> bool {
        self.0
            .fetcher
            .replica
            .ledger
            .read(|ledger| ledger.is_standby(self.0.me))
    }

    /// The layout that says which readings belong here: on a standby, all.
    pub(super) fn own_layout(&self) -> Layout {
        match self.is_standby() {
            true => Layout::without_zones(vec![self.0.me]),
            false => self.layout(),
        }
    }

    /// Everything that is here, to look much up in.
    pub(super) async fn inventory(&self) -> Option<Inventory> {
        let blobs = self.0.blobs.clone();
        let taken = self.0.fetcher.replica.blocking.run(move || blobs.inventory()).await;
        taken
            .inspect_err(|error| tracing::warn!(%error, "falling back to looking up readings individually"))
            .ok()
    }

    /// Looks through the next entries. False if there are none, or too much is missing already.
    pub(super) async fn look_on(&self, progress: &mut Progress, inventory: &mut Option<Inventory>) -> bool {
        if progress.missing.len() >= MISSING_MAX {
            return false;
        }
        let entries = match read_entries(&self.0.fetcher, progress.checked, ENTRIES).await {
            Ok(entries) if entries.is_empty() => {
                // What comes from now on is found among the newest.
                *inventory = None;
                return false;
            }
            Ok(entries) => entries,
            Err(error) => {
                tracing::debug!(%error, "cannot scan the decision log now");
                return false;
            }
        };
        let mut own = Vec::new();
        let mut next = progress.checked;
        for (entry, leaf) in entries {
            next = entry + 1;
            match readings_of(&leaf) {
                Ok(Some((inspection, digests))) => {
                    let order = progress.layout.ranked(inspection);
                    if order
                        .iter()
                        .take(progress.layout.copies())
                        .any(|node| *node == self.0.me)
                    {
                        own.extend(digests.into_iter().map(|digest| (inspection, digest)));
                    }
                }
                Ok(None) => {}
                Err(error) => tracing::error!(entry, %error, "an entry of the decision log cannot be read"),
            }
        }
        let count = own.len() as u64;
        if let Some(inventory) = &*inventory {
            own.retain(|(_, digest)| !inventory.has(*digest));
        }
        let blobs = self.0.blobs.clone();
        let missing = self.0.fetcher.replica.blocking.run(move || {
            let mut missing = Vec::new();
            for (inspection, digest) in own {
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
        let here = count - missing.len() as u64;
        match self.not_deleted(missing).await {
            Ok(missing) => {
                if progress.layout.copies() < COPIES {
                    progress.alone += here;
                }
                progress.missing.extend(missing);
                progress.checked = next;
                true
            }
            Err(error) => {
                tracing::debug!(%error, "cannot determine which readings are retained; will retry");
                false
            }
        }
    }

    /// Whether the disk has room for copies. New readings are kept in any case; old ones must not be what fills it.
    async fn has_room(&self) -> bool {
        let (disk, path) = (self.0.disk.clone(), self.0.progress.clone());
        let space = move || disk.space(path.parent().unwrap_or(&path));
        match self.0.fetcher.replica.blocking.run(space).await {
            Ok((free, total)) => !is_running_full(free, total),
            Err(_) => true,
        }
    }

    /// Leaves out the readings that have arrived since they were found missing.
    pub(super) async fn still_absent(&self, readings: Vec<(InspectionNo, Digest)>) -> Vec<(InspectionNo, Digest)> {
        let (blobs, mut absent) = (self.0.blobs.clone(), readings.clone());
        let checked = self.0.fetcher.replica.blocking.run(move || {
            absent.retain(|(_, digest)| !blobs.has(*digest).unwrap_or(false));
            Ok(absent)
        });
        checked.await.unwrap_or(readings)
    }

    /// Copies some of what is missing. False if nothing came of it.
    pub(super) async fn copy_some(&self, progress: &mut Progress, standby: bool) -> bool {
        if progress.missing.is_empty() || !self.has_room().await {
            return false;
        }
        let mut copied: Vec<(Digest, Bytes)> = Vec::new();
        let mut from = Vec::new();
        let mut lost: Vec<(InspectionNo, Digest)> = Vec::new();
        let mut unanswered = VecDeque::new();
        let mut concurrency = 1;
        while copied.len() < BATCH && copied.iter().map(|(_, content)| content.len()).sum::<usize>() < BATCH_BYTES {
            let count = progress.missing.len().min(concurrency);
            if count == 0 || unanswered.len() >= UNANSWERED_MAX {
                break;
            }
            let next = match self
                .not_deleted(progress.missing.range(..count).copied().collect())
                .await
            {
                Ok(next) => next,
                Err(error) => {
                    tracing::debug!(%error, "cannot determine which readings are retained; will retry");
                    break;
                }
            };
            progress.missing.drain(..count);
            // Several entries can name one reading, such as a scan of two containers.
            let mut next = self.still_absent(next).await;
            let mut requested = BTreeSet::from_iter(copied.iter().map(|(digest, _)| *digest));
            next.retain(|(_, digest)| requested.insert(*digest));
            let (activity, start) = (Activity::default(), Instant::now());
            let fetches = Vec::from_iter(next.iter().map(|(_, digest)| self.0.fetcher.blob(*digest, &activity)));
            for (fetched, (inspection, digest)) in join_all(fetches).await.into_iter().zip(next) {
                match fetched {
                    Ok(content) => {
                        copied.push((digest, content));
                        from.push(inspection);
                    }
                    Err(NoBlob::Nowhere) if self.lost().contains_key(&digest) => {}
                    Err(NoBlob::Nowhere) => lost.push((inspection, digest)),
                    Err(NoBlob::Unanswered(detail)) => {
                        tracing::debug!(%inspection, %digest, detail, "a reading cannot be copied now");
                        unanswered.push_back((inspection, digest));
                    }
                }
            }
            if start.elapsed() > SLOW_ROUND && !copied.is_empty() {
                break;
            }
            if standby {
                concurrency = (2 * concurrency).min(STANDBY_FETCHES);
            }
        }
        // Others first: it may take long until the node is back that has it.
        progress.missing.append(&mut unanswered);
        if let Some((first, _)) = lost.first() {
            tracing::error!(inspection = %first, readings = lost.len(), "readings are on no node any more");
            // One of the nodes that lack it counts it.
            for (inspection, digest) in &lost {
                if progress.layout.ranked(*inspection).first() == Some(&self.0.me) {
                    self.count_lost(progress, *inspection, *digest);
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
        match self.keep_here(copied).await {
            Ok(()) => {
                if progress.layout.copies() < COPIES {
                    progress.alone += count as u64;
                }
                tracing::info!(count, left = progress.missing.len(), "copied readings to this node");
                true
            }
            Err(error) => {
                tracing::warn!(error, "cannot store copied readings");
                progress.missing.extend(from.into_iter().zip(digests));
                false
            }
        }
    }

    async fn save(&self, progress: &Progress) {
        let (disk, path, content) = (self.0.disk.clone(), self.0.progress.clone(), progress.encode());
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
