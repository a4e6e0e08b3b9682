//! Downloads personal records from a store's backups, including to fill gaps in a restored directory or a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Context as _;
use bytes::Bytes;
use portcullis_consensus::Blocking;
use portcullis_personal::{BackupParts, DIRECTORY};
use tempfile::TempDir;
use tokio::sync::mpsc;

use super::backup_record::matches_digest_in_key;
use super::{BackupRecord, Store, segments};
use crate::backup::personal::{IncompleteStore, PART_BYTES, private_temp_dir_in};
use crate::backup::salvage::Builder;
use crate::backup::{Backup, PersonalRecords};

/// A backup packs personal records into objects called segments. Its last segments, about this many bytes, are
/// downloaded first. They change with every backup, so they are pruned soonest.
const TAIL_BYTES: usize = 4 << 20;
/// Downloaded segments that may wait for the thread that builds the store.
const QUEUED_SEGMENTS: usize = 32;

impl Store {
    /// Writes a backup's personal data store into a new directory in `scratch`. Also returns which objects are damaged or missing.
    pub(super) async fn download_personal(
        &self,
        backup: &BackupRecord,
        scratch: &Path,
    ) -> anyhow::Result<(TempDir, Vec<String>)> {
        let (copy, mut damaged) = (private_temp_dir_in(scratch)?, Vec::new());
        let directory = copy.path().join(DIRECTORY);
        for (name, digest) in &backup.personal {
            let key = backup.personal_key(digest);
            let mut part = Vec::from(self.get(&key).await?.unwrap_or_default());
            if !matches_digest_in_key(&key, &part) {
                part.resize(PART_BYTES, 0);
                damaged.push(key);
            }
            BackupParts::restore(&directory, name, &part)
                .with_context(|| format!("writing to {}", directory.display()))?;
        }
        if !backup.segments.is_empty() {
            let (sender, receiver) = mpsc::channel(QUEUED_SEGMENTS);
            let (downloaded, built) = futures::join!(
                self.download_segments(backup, sender),
                Blocking::Threads.run(move || Ok(build_store(&directory, receiver)))
            );
            damaged.extend(built??);
            downloaded?;
        }
        let damage = damaged
            .iter()
            .map(|key| format!("{key} is missing or damaged in {}", self.url));
        Ok((copy, damage.collect()))
    }

    /// Sends each segment with its key, in order. Ends early if the receiver has failed.
    async fn download_segments(&self, backup: &BackupRecord, to: mpsc::Sender<(String, Bytes)>) -> anyhow::Result<()> {
        let (mut tail, mut bytes) = (BTreeMap::new(), 0);
        for digest in backup.segments.iter().rev() {
            let segment = self.get(&backup.personal_key(digest)).await?.unwrap_or_default();
            bytes += segment.len();
            tail.insert(digest, segment);
            if bytes >= TAIL_BYTES {
                break;
            }
        }
        for digest in &backup.segments {
            let key = backup.personal_key(digest);
            let segment = match tail.remove(digest) {
                Some(segment) => segment,
                None => self.get(&key).await?.unwrap_or_default(),
            };
            if to.send((key, segment)).await.is_err() {
                break;
            }
        }
        Ok(())
    }

    /// Downloads the readable personal records of a backup into `scratch`.
    ///
    /// # Errors
    /// Fails if the records cannot be downloaded.
    pub async fn personal_records(&self, backup: &BackupRecord, scratch: &Path) -> anyhow::Result<PersonalRecords> {
        PersonalRecords::from_copy(self.download_personal(backup, scratch).await?.0)
    }

    /// Returns the backups to search for personal records, newest first. Each omits the segments that a newer backup
    /// already has, so it is valid only as input to [`personal_records`](Self::personal_records).
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub async fn personal_record_sources(&self) -> anyhow::Result<Vec<BackupRecord>> {
        let mut backups = self.list_readable().await?;
        backups.reverse();
        let mut seen = BTreeSet::new();
        backups.retain_mut(|backup| {
            let unseen_keys: BTreeSet<String> = backup.personal_keys().filter(|key| seen.insert(key.clone())).collect();
            let segments = std::mem::take(&mut backup.segments).into_iter();
            backup.segments = segments
                .filter(|digest| unseen_keys.contains(&backup.personal_key(digest)))
                .collect();
            !unseen_keys.is_empty()
        });
        Ok(backups)
    }

    /// Fills a restored data directory's missing personal records from the store's other backups. Returns a message for
    /// each backup that supplied records or could not be read.
    ///
    /// # Errors
    /// Fails if the store cannot be listed or the data directory cannot be read.
    pub async fn fill_missing_records(
        &self,
        restored: &mut Backup,
        data_dir: &Path,
        scratch: &Path,
    ) -> anyhow::Result<Vec<String>> {
        let Some(counts) = restored.personal.as_mut().filter(|counts| counts.missing > 0) else {
            return Ok(Vec::new());
        };
        let (mut incomplete, mut notes) = (IncompleteStore::open(data_dir)?, Vec::new());
        for backup in self.personal_record_sources().await? {
            let records = self.personal_records(&backup, scratch).await;
            let filled = records.and_then(|mut records| incomplete.fill_from(&mut records));
            let before = std::mem::replace(&mut counts.missing, incomplete.missing.len() as u64);
            match (filled, before.saturating_sub(counts.missing)) {
                (Err(error), _) => notes.push(format!("backup {} could not be used: {error:#}", backup.id)),
                (Ok(()), 0) => {}
                (Ok(()), recovered) => notes.push(format!("{recovered} are from backup {}", backup.id)),
            }
            if counts.missing == 0 {
                break;
            }
        }
        Ok(notes)
    }
}

/// Builds a store from segments, and returns the keys of the damaged ones.
fn build_store(directory: &Path, mut downloads: mpsc::Receiver<(String, Bytes)>) -> anyhow::Result<Vec<String>> {
    let (mut builder, mut damaged) = (Builder::create(directory)?.upgraded()?, Vec::new());
    while let Some((key, segment)) = downloads.blocking_recv() {
        let intact = matches_digest_in_key(&key, &segment);
        // Tombstones have no checksum of their own, so ignore those in a damaged segment.
        for (id, record) in segments::unpack(&segment).filter(|(_, record)| intact || record.is_some()) {
            builder.add(id, record)?;
        }
        damaged.extend((!intact).then_some(key));
    }
    builder.finish().map(|()| damaged)
}
