//! Downloads a backup from a store into a backup directory.

use std::path::Path;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use portcullis_consensus::{Disk as _, HistoryReader, ReferencedReadings, StdDisk, blob_key};
use portcullis_domain::id::{ClusterId, Digest, InspectionNo, NodeId};

use super::backup_record::bundle_path;
use super::{BackupRecord, CONCURRENT_TRANSFERS, Store};
use crate::backup::readings::referenced_readings;
use crate::backup::{BATCH_BYTES, create_private_dir, open_history, personal, write_manifest};

impl Store {
    /// Downloads a reading of the backup's cluster. Returns `None` if it is missing or corrupt.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub async fn download_reading(
        &self,
        backup: &BackupRecord,
        inspection: InspectionNo,
        digest: Digest,
    ) -> anyhow::Result<Option<Bytes>> {
        let content = self.get(&backup.reading_key(inspection, digest)).await?;
        Ok(content.filter(|content| blob_key(content) == digest))
    }

    /// Like [`download`](Self::download), but tolerates no damage.
    ///
    /// # Errors
    /// Fails if anything other than a reading is missing or corrupt.
    pub async fn download_strict(&self, backup: &BackupRecord, to: &Path) -> anyhow::Result<()> {
        let damage = self.download(backup, to, true).await?;
        ensure!(damage.is_empty(), "{}; use another backup", damage.join("; "));
        Ok(())
    }

    /// Downloads a backup into a new directory, in the format that [`create`](crate::backup::create) writes. Returns
    /// descriptions of corrupt or missing personal data and access log pieces.
    ///
    /// # Errors
    /// Fails if part of the log or the snapshot is missing or corrupt. Missing readings are only counted, by a later
    /// step.
    pub async fn download(&self, backup: &BackupRecord, to: &Path, with_readings: bool) -> anyhow::Result<Vec<String>> {
        create_private_dir(to)?;
        // Download the snapshot and the personal data first, because pruning removes them soonest.
        let snapshot = self.download_snapshot(backup).await?;
        let (personal_store_copy, mut damage) = self.download_personal(backup, to).await?;
        ensure!(
            damage.is_empty() || self.get(&backup.key()).await?.is_some(),
            "backup {} was pruned during the download; run the command again",
            backup.id
        );
        personal::back_up(personal_store_copy.path(), to)?;
        drop(personal_store_copy);
        let reader = self.download_log(backup, snapshot, 0, to).await?;
        damage.extend(self.download_access_log(backup, to).await?);
        if with_readings {
            self.download_readings(backup, &reader, |batch| Ok(reader.add_readings(batch)?))
                .await?;
        }
        write_manifest(to, &reader, backup.cluster.parse()?, NodeId(backup.node))?;
        Ok(damage)
    }

    /// Writes the snapshot, and downloads the log from `first_bundle` onwards. A bundle is a file of consecutive log
    /// entries.
    async fn download_log(
        &self,
        backup: &BackupRecord,
        snapshot: Bytes,
        first_bundle: u64,
        to: &Path,
    ) -> anyhow::Result<HistoryReader> {
        for folder in ["meta", "snap", "tlog"] {
            create_private_dir(&to.join(folder))?;
        }
        let write = |path: &str, content: &[u8]| {
            let path = to.join(path);
            StdDisk
                .publish(&path, content)
                .with_context(|| format!("writing {}", path.display()))
        };
        write("meta/node", backup.owner.as_bytes())?;
        write(&backup.snapshot, &snapshot)?;
        let download_bundle = |number| async move {
            write(
                &bundle_path(number),
                &self.get_required(&backup.bundle_key(number)).await?,
            )
        };
        stream::iter(first_bundle..backup.bundles)
            .map(download_bundle)
            .buffered(CONCURRENT_TRANSFERS)
            .try_collect::<()>()
            .await?;
        let reader = open_history(to)?;
        let (size, root) = reader.head();
        ensure!(
            size == backup.log_size && root.to_string() == backup.log_root,
            "the state in backup {} belongs to a different backup; use another backup",
            backup.id
        );
        Ok(reader)
    }

    /// Downloads and verifies the readings that the log refers to, and passes them to `on_batch`.
    pub(super) async fn download_readings(
        &self,
        backup: &BackupRecord,
        reader: &HistoryReader,
        mut on_batch: impl FnMut(Vec<(Digest, Bytes)>) -> anyhow::Result<()>,
    ) -> anyhow::Result<ReferencedReadings> {
        let download = |(inspection, digest)| async move {
            anyhow::Ok((digest, self.download_reading(backup, inspection, digest).await?))
        };
        let mut downloads = stream::iter(referenced_readings(reader, 0)?)
            .map(download)
            .buffered(CONCURRENT_TRANSFERS);
        let (mut readings, mut batch, mut bytes) = (ReferencedReadings::default(), Vec::new(), 0);
        while let Some((digest, content)) = downloads.try_next().await? {
            readings.count += 1;
            let Some(content) = content else {
                readings.missing.push(digest);
                continue;
            };
            bytes += content.len();
            batch.push((digest, content));
            if bytes > BATCH_BYTES {
                bytes = 0;
                on_batch(std::mem::take(&mut batch))?;
            }
        }
        if !batch.is_empty() {
            on_batch(batch)?;
        }
        Ok(readings)
    }

    /// Finds the cluster's backup with the longest log, and downloads its snapshot and the bundles that `restored`
    /// lacks into `work`. Returns the backup's ID and a reader for the entries after `restored`, or `None` if no backup
    /// has a longer log.
    ///
    /// # Errors
    /// Fails if the store cannot be read or that backup is corrupt.
    pub async fn download_log_after(
        &self,
        cluster: ClusterId,
        restored: &HistoryReader,
        work: &Path,
    ) -> anyhow::Result<Option<(String, HistoryReader)>> {
        let catalog = self.catalog(&cluster.to_string()).await?;
        let Some(backup) = catalog
            .backups
            .last()
            .filter(|backup| backup.log_size > restored.head().0)
        else {
            return catalog.check_newest(&self.url).map(|()| None);
        };
        Ok(Some((
            backup.id.clone(),
            self.download_log(
                backup,
                self.download_snapshot(backup).await?,
                restored.bundle_count(),
                work,
            )
            .await?,
        )))
    }
}
