//! Deletes the backups that are plain or have an earlier key, without losing what only they have.

use std::collections::BTreeSet;

use portcullis_consensus::HistoryReader;

use super::backup_record::root_of;
use super::prune::{GRACE_PERIOD_MS, delete_in_order};
use super::{BackupRecord, Store};
use crate::backup::readings::referenced_readings;

/// The folders of a root that go with its backups.
const DATA_FOLDERS: [&str; 4] = ["personal", "state", "readings", "tlog"];

impl Store {
    /// Deletes the cluster's other roots, once the key of `new_backup` is confirmed. Returns the number of deleted backups.
    pub(super) async fn retire_other_roots(
        &self,
        new_backup: &BackupRecord,
        backups: &[BackupRecord],
        reader: &HistoryReader,
    ) -> anyhow::Result<usize> {
        if new_backup.key_id.is_none() || self.has_unconfirmed_key() {
            return Ok(0);
        }
        let (cluster, mut pruned) = (&new_backup.cluster, 0);
        for key_id in self.roots(cluster).await? {
            let (root, old) = (
                root_of(cluster, key_id.as_deref()),
                backups.iter().filter(|backup| backup.key_id == key_id),
            );
            let old = Vec::from_iter(old);
            if key_id == new_backup.key_id || (key_id.is_some() && self.is_recent(&root, &old, new_backup).await?) {
                continue;
            }
            let sole_copies = self.sole_readings(&root, new_backup, reader).await?;
            if key_id.iter().any(|id| self.key_named(id).is_err()) && !sole_copies.is_empty() {
                let cause = format!("{root}, which has another key and readings that the newest backup lacks");
                self.protection_mut().delete_error.get_or_insert(cause);
            } else if self.copy_to_root(&sole_copies, &root, &new_backup.root()).await?
                && delete_in_order(self, old.iter().map(|backup| backup.key()).collect()).await
                && self.delete_root(cluster, key_id.as_deref(), new_backup).await?
            {
                pruned += old.len();
                continue;
            }
            self.protection_mut().unpruned = true;
        }
        Ok(pruned)
    }

    /// Returns whether another key may still be in use. A node's first backup with it has no record until it is complete.
    async fn is_recent(
        &self,
        root: &str,
        backups: &[&BackupRecord],
        new_backup: &BackupRecord,
    ) -> anyhow::Result<bool> {
        let written_ms = match backups.iter().map(|backup| backup.made_ms).max() {
            Some(made_ms) => Some(made_ms),
            None => (self.objects_under(root).await?.into_values())
                .map(|object| object.last_modified.timestamp_millis().unsigned_abs())
                .max(),
        };
        Ok(written_ms.is_some_and(|at_ms| new_backup.made_ms.saturating_sub(at_ms) < GRACE_PERIOD_MS))
    }

    /// Returns the readings under `root` that the log still refers to, and that `new_backup` lacks.
    async fn sole_readings(
        &self,
        root: &str,
        new_backup: &BackupRecord,
        reader: &HistoryReader,
    ) -> anyhow::Result<Vec<String>> {
        let mut lacking = BTreeSet::from_iter(new_backup.missing.iter().cloned());
        if new_backup.readings_through < new_backup.log_size {
            let referenced = referenced_readings(reader, 0)?.into_iter();
            lacking.extend(referenced.map(|(inspection, digest)| (inspection.0, digest.to_string())));
        }
        if lacking.is_empty() {
            return Ok(Vec::new());
        }
        let stored = self.objects_under(&format!("{root}/readings")).await?;
        let names = lacking
            .iter()
            .map(|(inspection, digest)| format!("{root}/readings/{inspection}/{digest}"));
        Ok(names.filter(|name| stored.contains_key(name)).collect())
    }

    /// Deletes a root whose records are gone, and returns whether that succeeded. Access logs are never pruned: plain
    /// ones move to the current key's root, and encrypted ones stay.
    pub(super) async fn delete_root(
        &self,
        cluster: &str,
        key_id: Option<&str>,
        new_backup: &BackupRecord,
    ) -> anyhow::Result<bool> {
        let root = root_of(cluster, key_id);
        for folder in DATA_FOLDERS {
            if !self.delete_folder(&format!("{root}/{folder}")).await? {
                return Ok(false);
            }
        }
        let Some(own_id) = new_backup.key_id.as_deref().filter(|_| key_id.is_none()) else {
            return Ok(true);
        };
        for folder in ["looks", "damaged"].map(|folder| format!("{root}/{folder}")) {
            let pieces = Vec::from_iter(self.objects_under(&folder).await?.into_keys());
            if !self
                .copy_to_root(&pieces, &root, &root_of(cluster, Some(own_id)))
                .await?
                || !self.delete_folder(&folder).await?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn delete_folder(&self, folder: &str) -> anyhow::Result<bool> {
        let is_gone = delete_in_order(self, self.objects_under(folder).await?.into_keys().collect()).await;
        // Only empty directories and interrupted uploads are left.
        let _ = self
            .directory_of(folder)
            .filter(|_| is_gone)
            .map(std::fs::remove_dir_all);
        Ok(is_gone)
    }

    /// Copies objects whose names have their checksum, unless they are there. Returns whether all have arrived.
    async fn copy_to_root(&self, names: &[String], from: &str, to: &str) -> anyhow::Result<bool> {
        for name in names {
            let target = name.replacen(from, to, 1);
            if self
                .get_or_empty_if_cold(&target)
                .await?
                .is_some_and(|existing| !existing.is_empty())
            {
                continue;
            }
            if self.is_cold(name).await {
                let cause = format!("{name}, which is in an archive tier and must be moved back to be encrypted");
                self.protection_mut().delete_error.get_or_insert(cause);
                return Ok(false);
            }
            let Some(content) = self.get(name).await? else { continue };
            self.put(&target, content.clone()).await?;
            anyhow::ensure!(
                self.get(&target).await? == Some(content),
                "{target} in {} differs from what was just written; check the store",
                self.url
            );
        }
        Ok(true)
    }
}
