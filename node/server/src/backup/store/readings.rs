//! Finds the raw readings that a backup must upload, and scrubs those that earlier backups uploaded. A store may hold
//! millions, so they are listed only for a first backup or after damage.

use std::collections::BTreeSet;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use futures::future::try_join_all;
use portcullis_consensus::HistoryReader;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_ledger::replica_placement::{ReadingEvent, decode_reading_event};
use serde::{Deserialize, Serialize};

use super::inventory::Inventory;
use super::scrub::Budget;
use super::{BackupRecord, DAY_MS};
use crate::backup::readings::referenced_readings;

/// Append-only cache file with the numbers of the inspections whose readings were deleted.
const DELETED_FILE: &str = "deleted";
/// The presence of every reading is probed once in this period.
const PROBE_PERIOD_MS: u64 = 7 * DAY_MS;
/// Above this number of pending readings, a listing replaces a request for each.
const PENDING_UNLISTED_MAX: usize = 1000;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct ReadingsIndex {
    /// The store has the readings of this many log entries, except for pending and deleted ones.
    log_size: u64,
    updated_ms: u64,
    /// The readings that no node had, or that are stored but not verified yet, as (inspection, digest).
    pending: BTreeSet<(u64, [u8; 32])>,
    #[serde(skip)]
    deleted: BTreeSet<u64>,
    /// The length and SHA-256 of the valid part of [`DELETED_FILE`].
    deleted_file: (usize, [u8; 32]),
    /// The first log entry with a stored reading.
    oldest_entry: u64,
    /// The log entry at which [`Check::Presence`] continues.
    presence_cursor: u64,
    /// The log entry at which [`Check::Content`] continues.
    content_cursor: u64,
}

#[derive(Clone, Copy)]
enum Check {
    /// Probes the oldest readings, which a lifecycle rule would expire or archive first.
    Oldest,
    Presence,
    Content,
}

impl ReadingsIndex {
    /// Advances to the end of the log, and returns the readings that the store may lack. The caller then calls `finish`.
    pub(super) async fn update(
        &mut self,
        inventory: &Inventory<'_>,
        backup: &BackupRecord,
        reader: &HistoryReader,
    ) -> anyhow::Result<BTreeSet<(InspectionNo, Digest)>> {
        let mut required = self.read_new_entries(&inventory.cache.join(DELETED_FILE), reader)?;
        let mut intact = inventory.suspects.as_ref().is_none_or(BTreeSet::is_empty);
        for check in [Check::Oldest, Check::Presence, Check::Content] {
            intact &= self.scrub(check, inventory, backup, reader).await?;
        }
        if !intact || self.log_size == 0 || self.pending.len() > PENDING_UNLISTED_MAX {
            inventory.list_readings(&backup.root()).await?;
        }
        if !intact {
            for (inspection, digest) in referenced_readings(reader, 0)? {
                if required.insert((inspection, digest)) {
                    inventory.assume_verified(&backup.reading_key(inspection, digest));
                }
            }
        }
        (self.log_size, self.updated_ms) = (backup.log_size, backup.made_ms);
        Ok(required)
    }

    /// Records the readings that stay pending after the upload, and finds the oldest stored reading.
    pub(super) fn finish(&mut self, pending: BTreeSet<(u64, [u8; 32])>, reader: &HistoryReader) -> anyhow::Result<()> {
        // A reading that was pending may be older than all others.
        let from = if self.pending.is_subset(&pending) {
            self.oldest_entry
        } else {
            0
        };
        (self.pending, self.oldest_entry) = (pending, self.log_size);
        for leaf in reader.leaves(from) {
            let (entry, leaf) = leaf?;
            if !self.stored_readings(&leaf)?.is_empty() {
                self.oldest_entry = entry;
                break;
            }
        }
        Ok(())
    }

    fn stored_readings(&self, leaf: &[u8]) -> anyhow::Result<Vec<(InspectionNo, Digest)>> {
        let Some(ReadingEvent::Recorded(no, mut digests)) = decode_reading_event(leaf)? else {
            return Ok(Vec::new());
        };
        digests.retain(|digest| !self.deleted.contains(&no.0) && !self.pending.contains(&(no.0, digest.0)));
        Ok(digests.into_iter().map(|digest| (no, digest)).collect())
    }

    /// Loads and extends `deleted`, and returns the new and pending readings. Starts afresh if the file is damaged.
    fn read_new_entries(
        &mut self,
        file: &Path,
        reader: &HistoryReader,
    ) -> anyhow::Result<BTreeSet<(InspectionNo, Digest)>> {
        let mut deleted = std::fs::read(file).unwrap_or_default();
        deleted.truncate(self.deleted_file.0);
        if Digest::of(&deleted).0 != self.deleted_file.1 {
            (*self, deleted) = Default::default();
        }
        let mut readings = BTreeSet::from_iter(
            self.pending
                .iter()
                .map(|(no, digest)| (InspectionNo(*no), Digest(*digest))),
        );
        for event in reader.reading_refs_in(self.log_size..u64::MAX) {
            match event? {
                ReadingEvent::Recorded(no, digests) => readings.extend(digests.into_iter().map(|digest| (no, digest))),
                ReadingEvent::Deleted { inspections, .. } => {
                    deleted.extend(inspections.iter().flat_map(|no| no.0.to_be_bytes()))
                }
                ReadingEvent::Closed(..) => {}
            }
        }
        let (start, _) = std::mem::replace(&mut self.deleted_file, (deleted.len(), Digest::of(&deleted).0));
        let file = std::fs::File::options()
            .create(true)
            .write(true)
            .truncate(false)
            .open(file);
        // The next backup detects a failed write by the checksum.
        let _ = file.and_then(|file| file.write_all_at(&deleted[start..], start as u64));
        self.deleted = deleted.as_chunks().0.iter().copied().map(u64::from_be_bytes).collect();
        readings.retain(|(no, _)| !self.deleted.contains(&no.0));
        Ok(readings)
    }

    /// Continues a check until its budget is spent. Returns whether the checked readings are intact.
    async fn scrub(
        &mut self,
        check: Check,
        inventory: &Inventory<'_>,
        backup: &BackupRecord,
        reader: &HistoryReader,
    ) -> anyhow::Result<bool> {
        let (oldest, elapsed_ms) = (self.oldest_entry, backup.made_ms.saturating_sub(self.updated_ms));
        // Includes the log's growth, or the cursor might never reach the end.
        let entries_due =
            (self.log_size - oldest).saturating_mul(elapsed_ms) / PROBE_PERIOD_MS + (backup.log_size - self.log_size);
        let (cursor, mut budget) = match check {
            Check::Oldest => (oldest, Budget::new(1, elapsed_ms)),
            Check::Presence => (self.presence_cursor, Budget::new(entries_due + 1, elapsed_ms)),
            Check::Content => (self.content_cursor, Budget::for_downloads(inventory.store, elapsed_ms)),
        };
        let (start, mut intact) = (cursor.max(oldest), true);
        let leaves = |from: u64, to: u64| reader.leaves(from).take((to - from) as usize);
        let check_reading = |(inspection, digest): (InspectionNo, Digest)| async move {
            let key = backup.reading_key(inspection, digest);
            match check {
                Check::Content => inventory.verify(&key, digest).await,
                Check::Oldest | Check::Presence => inventory.probe(&key, digest).await,
            }
        };
        for leaf in leaves(start, self.log_size).chain(leaves(oldest, start)) {
            let ((entry, leaf), mut cost) = (leaf?, 1);
            let sizes = try_join_all(self.stored_readings(&leaf)?.into_iter().map(check_reading)).await?;
            intact &= !sizes.contains(&None);
            match check {
                Check::Oldest => cost = sizes.len() as u64,
                Check::Presence => self.presence_cursor = entry + 1,
                Check::Content => {
                    self.content_cursor = entry + 1;
                    cost = leaf.len() as u64 + sizes.into_iter().flatten().sum::<u64>();
                }
            }
            if !budget.spend(cost) {
                break;
            }
        }
        Ok(intact)
    }
}
