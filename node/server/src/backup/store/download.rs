//! Downloads a backup from a store into a backup directory, or restores it into a data directory.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use portcullis_consensus::{Blocking, Disk as _, HistoryReader, ReferencedReadings, StdDisk, blob_key};
use portcullis_domain::id::{ClusterId, Digest, InspectionNo, NodeId};
use portcullis_ledger::Ledger;
use tempfile::TempDir;

use super::backup_record::bundle_path;
use super::{BackupRecord, CONCURRENT_TRANSFERS, Store};
use crate::backup::readings::referenced_readings;
use crate::backup::restore::{RestoreTarget, link_all};
use crate::backup::{
    BATCH_BYTES, Backup, Manifest, access_log, create_private_dir, open_history, personal, write_manifest,
};

/// A backup whose log and snapshot are downloaded and verified.
struct Download {
    reader: Arc<HistoryReader>,
    /// Contains the directory of the personal data store.
    personal: TempDir,
    readings: ReferencedReadings,
    damage: Vec<String>,
}

/// Reads the log on a blocking thread, so that other transfers continue.
async fn scan_log<T: Send + 'static>(
    reader: &Arc<HistoryReader>,
    scan: fn(&HistoryReader) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let reader = Arc::clone(reader);
    Blocking::Threads.run(move || Ok(scan(&reader))).await?
}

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

    /// Downloads a backup into a new directory, in the format that [`create`](crate::backup::create) writes. Returns
    /// descriptions of corrupt or missing personal data and access log pieces.
    ///
    /// # Errors
    /// Fails if part of the log or the snapshot is missing or corrupt. Missing readings are only counted, by a later
    /// step.
    pub async fn download(&self, backup: &BackupRecord, to: &Path, with_readings: bool) -> anyhow::Result<Vec<String>> {
        let download = Box::pin(self.download_verified(backup, to, with_readings)).await?;
        personal::back_up(download.personal.path(), to)?;
        write_manifest(to, &download.reader, backup.cluster.parse()?, NodeId(backup.node))?;
        Ok(download.damage)
    }

    /// Returns the state in a backup, without downloading its log. Temporary files go to `scratch`.
    ///
    /// # Errors
    /// Fails if the snapshot is missing or corrupt.
    pub async fn read_ledger(&self, backup: &BackupRecord, scratch: &Path) -> anyhow::Result<Ledger> {
        let work = personal::private_temp_dir_in(scratch)?;
        let snapshot = self.download_snapshot(backup).await?;
        let reader = self.download_log(backup, snapshot, backup.bundles, work.path()).await?;
        Ok(reader.ledger().clone())
    }

    /// Like [`restore`](crate::backup::restore), for a backup in this store. The download goes to `scratch`, and is not
    /// copied again if that is on the file system of `data_dir`. The returned manifest lists no files.
    ///
    /// # Errors
    /// Fails if part of the log or the snapshot is missing or corrupt, or `data_dir` is not empty.
    pub async fn restore(
        &self,
        backup: &BackupRecord,
        scratch: &Path,
        data_dir: &Path,
        cluster: ClusterId,
        node: NodeId,
        address: &str,
    ) -> anyhow::Result<Backup> {
        let target = RestoreTarget {
            data_dir,
            cluster,
            node,
            address,
        };
        self.restore_to(backup, scratch, &target, false).await
    }

    /// A test restore leaves the readings out, and lists the other files in its manifest.
    pub(super) async fn restore_to(
        &self,
        backup: &BackupRecord,
        scratch: &Path,
        target: &RestoreTarget<'_>,
        is_test: bool,
    ) -> anyhow::Result<Backup> {
        let (cluster, node) = (backup.cluster.parse()?, NodeId(backup.node));
        target.validate(cluster)?;
        let work = personal::private_temp_dir_in(scratch)?;
        let Download {
            reader,
            personal,
            readings,
            mut damage,
        } = Box::pin(self.download_verified(backup, work.path(), !is_test)).await?;
        let mut files = BTreeMap::new();
        if is_test {
            personal::back_up(personal.path(), work.path())?;
            files = write_manifest(work.path(), &reader, cluster, node)?.files;
        }
        // A store that was built from verified records has no damage and no log position.
        if !backup.personal.is_empty() {
            damage.extend(personal::reset_copy(personal.path())?);
        }
        // The download may have taken hours, and a failed write removes the directory.
        target.validate(cluster)?;
        let missing_records = target.write(&reader, || {
            link_all(work.path(), target.data_dir, "tlog")?;
            link_all(work.path(), target.data_dir, "blobs")?;
            link_all(personal.path(), target.data_dir, portcullis_personal::DIRECTORY)?;
            personal.close()?;
            access_log::copy(work.path(), node, target.data_dir)
        })?;
        let ((size, root), command) = (reader.head(), reader.ledger().last_command_no());
        Ok(Backup {
            manifest: Manifest {
                cluster,
                node,
                size,
                root,
                command,
                files,
            },
            readings,
            unasked: None,
            personal: Some(missing_records),
            damage,
        })
    }

    /// Builds the personal data store while it downloads and verifies the rest.
    async fn download_verified(
        &self,
        backup: &BackupRecord,
        to: &Path,
        with_readings: bool,
    ) -> anyhow::Result<Download> {
        create_private_dir(to)?;
        // Start with the snapshot and the personal data, because pruning removes them soonest.
        let snapshot = self.download_snapshot(backup).await?;
        let log_and_readings = async {
            let reader = Arc::new(self.download_log(backup, snapshot, 0, to).await?);
            // This verifies every entry against the log's root.
            let count_readings = || scan_log(&reader, |reader| Ok(reader.referenced_readings()?));
            let mut readings = count_readings()
                .await
                .context("checking the decision log of the backup")?;
            if with_readings && readings.count > 0 {
                self.download_readings(backup, &reader, |batch| Ok(reader.add_readings(batch)?))
                    .await?;
                readings = count_readings().await?;
            }
            anyhow::Ok((reader, readings))
        };
        let (personal, log_and_readings) = futures::join!(self.download_personal(backup, to), log_and_readings);
        let (personal, mut damage) = personal?;
        ensure!(
            damage.is_empty() || self.get(&backup.key()).await?.is_some(),
            "backup {} was pruned during the download; run the command again",
            backup.id
        );
        let (reader, readings) = log_and_readings?;
        damage.extend(self.download_access_log(backup, to).await?);
        Ok(Download {
            reader,
            personal,
            readings,
            damage,
        })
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
        reader: &Arc<HistoryReader>,
        mut on_batch: impl FnMut(Vec<(Digest, Bytes)>) -> anyhow::Result<()>,
    ) -> anyhow::Result<ReferencedReadings> {
        let download = |(inspection, digest)| async move {
            anyhow::Ok((digest, self.download_reading(backup, inspection, digest).await?))
        };
        let mut downloads = stream::iter(scan_log(reader, |reader| referenced_readings(reader, 0)).await?)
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
