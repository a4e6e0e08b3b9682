//! Creates a backup in a store.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context as _, bail, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use portcullis_consensus::{Disk as _, HistoryReader, StdDisk, StoredReadings};
use portcullis_domain::id::{Digest, InspectionNo};

use super::backup_record::{FORMAT_DELTAS, FORMAT_ENCRYPTED, root_of};
use super::baseline::Baseline;
use super::inventory::{Inventory, SUSPECT_FILE};
use super::personal_index::PersonalIndex;
use super::readings::ReadingsIndex;
use super::scrub::{Budget, scrub_objects};
use super::spool::Spool;
use super::{BackupRecord, CONCURRENT_TRANSFERS, Store, access_log, prune, state};
use crate::backup::current_state::State;
use crate::backup::{
    BUNDLE_POLL_INTERVAL, BUNDLE_WAIT_TIMEOUT, MissingPersonalRecords, RunningNodes, create_private_dir, read_owner,
    refresh_state, salvage, sync_from_peers,
};

/// An operator creates this object to accept an emptied bucket, like the file of the same name in a directory.
const NEW_STORE_MARKER: &str = "portcullis-new-store";

/// The result of one backup run.
#[derive(Debug)]
pub struct UploadReport {
    /// The backup.
    pub stored: BackupRecord,
    /// Bytes that were uploaded.
    pub uploaded: u64,
    /// Number of older backups that were deleted.
    pub pruned: usize,
    /// Keys of stored objects found to be missing or corrupt. This backup has replaced them, does not need them, or
    /// counts them as missing.
    pub lost_objects: Vec<String>,
    /// Number of stored readings left unverified because time ran out. The next backup continues with them.
    pub readings_unverified: u64,
    /// Descriptions of corruption found in the data directory.
    pub damage: Vec<String>,
}

impl Store {
    /// Backs a data directory up, and scrubs some of the objects that it shares with earlier backups. Unless personal
    /// data is damaged or missing, it then deletes older backups except the twelve newest and the last backup of each
    /// day within the past `keep_days` days.
    ///
    /// # Errors
    /// Fails if the node is running but unresponsive, its log or snapshot is corrupt, a bucket has lost all its
    /// backups, or a store operation fails.
    pub async fn create_backup(
        &self,
        data_dir: &Path,
        with_readings: bool,
        keep_days: u32,
        now_ms: u64,
        nodes: &dyn RunningNodes,
    ) -> anyhow::Result<UploadReport> {
        let (cluster, node) = read_owner(data_dir)?;
        let cache = self.cache_dir(data_dir);
        create_private_dir(&cache)?;
        let _lock = StdDisk.lock(&cache.join("LOCK")).with_context(|| {
            format!(
                "locking {}; if another backup of {node} to this store is running, wait for it",
                cache.display()
            )
        })?;
        let catalog = self.cached_catalog(&cluster.to_string(), Some(&cache)).await?;
        let is_emptied = catalog.backups.is_empty() && Box::pin(self.is_emptied_bucket(data_dir)).await?;
        // Write nothing, so that the deleted versions of a protected bucket can still be brought back.
        ensure!(
            !is_emptied || self.get(NEW_STORE_MARKER).await?.is_some(),
            "{} had backups and now has none; find out who deleted them, and undelete them if the bucket is versioned. \
             To start a new store there, create the object {NEW_STORE_MARKER} in it",
            self.url
        );
        let is_running = refresh_state(data_dir, cluster, node, || nodes.write_state_changes(node)).await?;
        let (reader, snapshot) = read_newest_state(data_dir, is_running).await?;
        let key_id = self.choose_key(data_dir, reader.ledger(), now_ms)?;
        ensure!(
            self.keys().is_some() || catalog.backups.iter().all(|backup| backup.key_id.is_none()),
            "the backups in {} are encrypted, and {node} has no backup key; start it beside another member, or run \
             `portcullis cluster backup-key --recovery-key FILE`",
            self.url
        );
        let previous = catalog
            .backups
            .iter()
            .rfind(|backup| backup.node == node.0 && backup.key_id == key_id);
        let inventory = Inventory::load(self, &root_of(&cluster.to_string(), key_id.as_deref()), &cache).await?;
        inventory.progress().lost.extend(catalog.damaged);
        let mut damage = Vec::new();
        if is_running {
            damage.extend(sync_from_peers(data_dir, node, nodes).await);
        }
        let (log_size, root) = reader.head();
        let mut backup = BackupRecord {
            format: key_id.as_ref().map_or(FORMAT_DELTAS, |_| FORMAT_ENCRYPTED),
            id: format!("{log_size:012}-{now_ms}-{}", node.0),
            cluster: cluster.to_string(),
            node: node.0,
            made_ms: now_ms,
            log_size,
            log_root: root.to_string(),
            owner: std::fs::read_to_string(data_dir.join("meta/node")).context("reading meta/node")?,
            snapshot: snapshot.relative_path(),
            bundles: reader.bundle_count(),
            readings_through: 0,
            missing: Vec::new(),
            personal: BTreeMap::new(),
            // The count of missing personal records, which `add_personal` fills in.
            personal_gap: None,
            segments: Vec::new(),
            state: None,
            access_log_bytes: 0,
            key_id,
        };
        let source = Source {
            data_dir,
            reader: &reader,
            previous,
            inventory: &inventory,
        };
        let mut baseline = Baseline::default();
        if let Some(previous) = previous.filter(|previous| previous.log_size <= log_size) {
            baseline = Baseline::load(&cache, previous).unwrap_or_default();
            let budget = Budget::for_downloads(self, now_ms.saturating_sub(previous.made_ms));
            let read_bundle = |number| source.read_bundle(number);
            scrub_objects(&inventory, previous, &mut baseline.scrub_cursor, budget, read_bundle).await?;
        }
        damage.extend(source.add_personal(&mut backup, &mut baseline.personal).await?);
        source.add_log(&backup).await?;
        if with_readings {
            Box::pin(source.add_readings(&mut backup, &mut baseline.readings, is_running, nodes)).await?;
        }
        backup.access_log_bytes =
            access_log::upload(&inventory, &backup, data_dir, &mut baseline.access_log, &mut damage).await?;
        backup.state = Some(state::upload(&inventory, &backup, previous, &snapshot.content).await?);
        self.commit(&inventory, &backup).await?;
        if is_emptied {
            self.delete(NEW_STORE_MARKER).await;
        }
        baseline.save(&cache, &backup);
        // A full disk must not fail the backup. The next one tries again.
        let _ = crate::backup::status::note_stored(data_dir, now_ms);
        self.protection_mut().has_erasures |= reader.ledger().has_deleted_readings();
        let superseded = std::mem::take(&mut inventory.progress().superseded);
        prune::delete_in_order(self, superseded).await;
        // A test restore may have requested a re-verification. It is now done, unless it covers readings and this
        // backup skipped them.
        if inventory
            .suspects
            .as_ref()
            .is_some_and(|readings| with_readings || readings.is_empty())
        {
            // If removal fails, the next backup merely verifies more objects.
            let _ = std::fs::remove_file(cache.join(SUSPECT_FILE));
        }
        state::cache_snapshot(&cache, &snapshot);
        let pruned = match damage.is_empty() && backup.is_complete() {
            true => prune::after_backup(&backup, &inventory, &reader, keep_days).await,
            false => Ok(0),
        };
        let pruned = pruned.with_context(|| {
            format!(
                "backup {} was written, but older backups could not be deleted",
                backup.id
            )
        })?;
        let progress = inventory.progress();
        Ok(UploadReport {
            stored: backup,
            uploaded: progress.uploaded_bytes,
            pruned,
            readings_unverified: progress.unverified.len() as u64,
            lost_objects: progress.lost.iter().cloned().collect(),
            damage,
        })
    }

    /// Returns whether this is a bucket that has received a backup of `data_dir`, and now holds none of any cluster.
    /// The command checks a directory itself, together with its mount.
    async fn is_emptied_bucket(&self, data_dir: &Path) -> anyhow::Result<bool> {
        if self.is_directory() || !self.was_used_by(data_dir) {
            return Ok(false);
        }
        let catalog = self.full_catalog().await?;
        Ok(catalog.backups.is_empty() && catalog.damaged.is_empty())
    }

    /// Writes the backup's record. Deletes it again if a lifecycle rule or another node's pruning has meanwhile removed
    /// a required object.
    async fn commit(&self, inventory: &Inventory<'_>, backup: &BackupRecord) -> anyhow::Result<()> {
        inventory.put(&backup.key(), backup.to_json()?.into()).await?;
        let mut needed: BTreeSet<String> = backup.prunable_keys().collect();
        needed.extend((0..backup.bundles).map(|number| backup.bundle_key(number)));
        let listed = inventory.list_after_upload(&backup.root()).await?;
        if let Some(key) = needed.iter().find(|key| !listed.contains_key(*key)) {
            self.delete(&backup.key()).await;
            bail!("{key} was deleted from {} during the backup; run it again", self.url);
        }
        Ok(())
    }
}

/// The data directory that is being uploaded.
struct Source<'a> {
    data_dir: &'a Path,
    reader: &'a HistoryReader,
    /// This node's previous backup.
    previous: Option<&'a BackupRecord>,
    inventory: &'a Inventory<'a>,
}

impl Source<'_> {
    fn read_bundle(&self, number: u64) -> anyhow::Result<Vec<u8>> {
        let path = self.reader.verified_bundle_path(number)?;
        std::fs::read(self.data_dir.join(&path)).with_context(|| format!("reading {path}"))
    }

    async fn add_log(&self, backup: &BackupRecord) -> anyhow::Result<()> {
        for number in 0..backup.bundles {
            let key = backup.bundle_key(number);
            if self.previous.is_some_and(|previous| number < previous.bundles) {
                self.inventory.mark_lost_if_absent(&key);
            }
            if !self.inventory.is_verified(&key) {
                let content = self.read_bundle(number)?;
                self.inventory.ensure_uploaded(&key, content.into()).await?;
            }
        }
        Ok(())
    }

    /// Uploads the personal data and returns descriptions of any corruption.
    async fn add_personal(&self, backup: &mut BackupRecord, index: &mut PersonalIndex) -> anyhow::Result<Vec<String>> {
        let mut spool = Spool::new()?;
        if let Some(previous) = self.previous {
            for sha256 in &previous.segments {
                if self.inventory.is_still_intact(&previous.personal_key(sha256)).await? {
                    spool.uploaded.insert(sha256.clone());
                }
            }
        }
        let damage = self.spool_personal_records(backup, index, &mut spool)?;
        for sha256 in &backup.segments {
            if let Some(content) = spool.read(sha256)? {
                self.inventory
                    .ensure_uploaded(&backup.personal_key(sha256), content.into())
                    .await?;
            }
        }
        Ok(damage)
    }

    /// Reads only the changed records. Reads and checks the whole store if `index` is empty or anything is amiss.
    fn spool_personal_records(
        &self,
        backup: &mut BackupRecord,
        index: &mut PersonalIndex,
        spool: &mut Spool,
    ) -> anyhow::Result<Vec<String>> {
        let (directory, old) = (
            self.data_dir.join(portcullis_personal::DIRECTORY),
            std::mem::take(index),
        );
        let update = old.update(&directory, self.reader, spool)?;
        backup.personal_gap = Some(MissingPersonalRecords::new(update.missing, self.reader));
        backup.segments = update.segments;
        self.inventory.store.protection_mut().has_erasures |= update.index.has_tombstones;
        if old.log_size == 0 {
            if let Some(cause) = salvage::find_corruption(&directory).or(update.error.map(|error| error.to_string())) {
                let directory = directory.display();
                return Ok(vec![format!(
                    "the personal data store {directory} is damaged ({cause})"
                )]);
            }
        } else if update.error.is_some() || !backup.is_complete() {
            return self.spool_personal_records(backup, index, spool);
        }
        *index = update.index;
        Ok(Vec::new())
    }

    async fn add_readings(
        &self,
        backup: &mut BackupRecord,
        index: &mut ReadingsIndex,
        is_running: bool,
        nodes: &dyn RunningNodes,
    ) -> anyhow::Result<()> {
        // Fetch a running node's readings through its API, not from its files.
        let local = (!is_running)
            .then(|| StoredReadings::open(Arc::new(StdDisk), self.data_dir))
            .transpose()?;
        let required = index.update(self.inventory, backup, self.reader).await?;
        let (record, local) = (&*backup, local.as_ref());
        // Returns the reading if it stays pending, and whether it is missing.
        let upload = |(inspection, digest): (InspectionNo, Digest)| async move {
            let key = record.reading_key(inspection, digest);
            if self.inventory.is_intact(&key, digest).await? {
                let is_unverified = self.inventory.progress().unverified.contains(&key);
                return Ok(is_unverified.then_some((inspection, digest, false)));
            }
            let content = match local.map(|local| local.get(digest)).transpose()?.flatten() {
                Some(content) => Some(content),
                None if local.is_some() => nodes.readings(digest).await.unwrap_or_default(),
                None => nodes.readings(digest).await.context("fetching raw readings")?,
            };
            match content {
                Some(content) => self.inventory.put(&key, content).await.map(|()| None),
                None => anyhow::Ok(Some((inspection, digest, true))),
            }
        };
        let pending: Vec<_> = stream::iter(required)
            .map(upload)
            .buffered(CONCURRENT_TRANSFERS)
            .try_collect()
            .await?;
        let mut still_pending = BTreeSet::new();
        for (inspection, digest, is_missing) in pending.into_iter().flatten() {
            still_pending.insert((inspection.0, digest.0));
            backup
                .missing
                .extend(is_missing.then(|| (inspection.0, digest.to_string())));
        }
        backup.readings_through = backup.log_size;
        index.finish(still_pending, self.reader)
    }
}

/// Returns the newest state and a reader for it. Retries for a running node, which may replace its snapshot or still be
/// writing its last bundle.
async fn read_newest_state(data_dir: &Path, is_running: bool) -> anyhow::Result<(HistoryReader, State)> {
    let read = || {
        let state = State::read(data_dir, is_running)?;
        let reader = HistoryReader::with_snapshot(Arc::new(StdDisk), data_dir, state.content.clone(), &state.base)?;
        if let Some(last) = reader.bundle_count().checked_sub(1) {
            reader.verified_bundle_path(last)?;
        }
        Ok((reader, state))
    };
    let deadline = Instant::now() + BUNDLE_WAIT_TIMEOUT;
    loop {
        match read() {
            Err(_) if is_running && Instant::now() < deadline => tokio::time::sleep(BUNDLE_POLL_INTERVAL).await,
            read => return read,
        }
    }
}
