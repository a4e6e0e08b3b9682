//! Writes the data directory of a new cluster's first node. The node builds its indexes after it has started.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use portcullis_consensus::{Disk as _, HistoryReader, HistoryWriter, Member, StdDisk};
use portcullis_domain::id::{ClusterId, NodeId};
use portcullis_ledger::Ledger;

use super::{
    Backup, MissingPersonalRecords, access_log, copy_file, create_private_dir, is_absent_or_empty, list_dir,
    offline_settings, personal, verify_restorable,
};

/// The node that a restore creates.
pub(super) struct RestoreTarget<'a> {
    pub(super) data_dir: &'a Path,
    pub(super) cluster: ClusterId,
    pub(super) node: NodeId,
    pub(super) address: &'a str,
}

impl RestoreTarget<'_> {
    pub(super) fn validate(&self, former_cluster: ClusterId) -> anyhow::Result<()> {
        ensure!(
            self.cluster != former_cluster,
            "--cluster-id: a restored cluster needs a new id, different from that of the backed-up cluster"
        );
        ensure!(
            is_absent_or_empty(self.data_dir)?,
            "--data-dir: {} is not empty; specify a directory that does not exist yet",
            self.data_dir.display()
        );
        Ok(())
    }

    /// Writes a data directory that continues the verified log of `reader`. `add_files` must put the log's bundles, the
    /// readings, the personal data and the access log in place. The snapshot comes last, and completes the directory.
    pub(super) fn write(
        &self,
        reader: &HistoryReader,
        add_files: impl FnOnce() -> anyhow::Result<()>,
    ) -> anyhow::Result<MissingPersonalRecords> {
        let write = || {
            let writer =
                HistoryWriter::continue_from(&offline_settings(self.data_dir, self.cluster, self.node), reader)?;
            add_files()?;
            let members = BTreeMap::from([(self.node.0, Member::new(self.address))]);
            writer.finish(&reader.ledger().clone_for_restore(), members)?;
            personal::count_missing_after_restore(self.data_dir, reader)
        };
        // Remove a partial directory, which would look like a node that lost its data.
        write().inspect_err(|_| drop(std::fs::remove_dir_all(self.data_dir)))
    }
}

/// Returns the state in a backup directory, without verifying its log.
///
/// # Errors
/// Fails if the snapshot is missing or corrupt.
pub fn read_ledger(from: &Path) -> anyhow::Result<Ledger> {
    // The verification names the damaged file.
    let reader =
        HistoryReader::open(Arc::new(StdDisk), from).or_else(|_| verify_restorable(from).map(|verified| verified.1))?;
    Ok(reader.ledger().clone())
}

/// Restores a backup into the data directory of a new cluster's first node. The new cluster continues the backup's log.
///
/// # Errors
/// Fails if the log, the snapshot or a readings file is corrupt, or `data_dir` is not empty.
pub fn restore(
    from: &Path,
    data_dir: &Path,
    cluster: ClusterId,
    node: NodeId,
    address: &str,
) -> anyhow::Result<Backup> {
    let (manifest, reader, mut damage) = verify_restorable(from)?;
    let target = RestoreTarget {
        data_dir,
        cluster,
        node,
        address,
    };
    target.validate(manifest.cluster)?;
    let readings = reader.referenced_readings().context("looking for raw readings")?;
    let missing_records = target.write(&reader, || {
        // The backup of a running node may have further bundles, which the snapshot does not cover.
        for number in 0..reader.bundle_count() {
            let name = reader.verified_bundle_path(number)?;
            copy_file(&from.join(&name), data_dir, &name)?;
        }
        for name in manifest.files.keys().filter(|name| name.starts_with("blobs/")) {
            copy_file(&from.join(name), data_dir, name)?;
        }
        damage.extend(personal::restore(from, &manifest, data_dir)?);
        access_log::copy(from, manifest.node, data_dir)
    })?;
    Ok(Backup {
        manifest,
        readings,
        unasked: None,
        personal: Some(missing_records),
        damage,
    })
}

/// Durably hard-links the files of a subdirectory into `to`, or copies them if linking fails. The caller must not
/// change them in `from`.
pub(super) fn link_all(from: &Path, to: &Path, folder: &str) -> anyhow::Result<()> {
    let (from, to) = (from.join(folder), to.join(folder));
    create_private_dir(&to)?;
    for name in list_dir(&from)? {
        let (source, target) = (from.join(&name), to.join(&name));
        std::fs::hard_link(&source, &target)
            .or_else(|_| copy_to_new_file(&source, &target))
            .and_then(|()| File::open(&target)?.sync_all())
            .with_context(|| format!("copying {} to {}", source.display(), target.display()))?;
    }
    StdDisk
        .sync_dir(&to)
        .with_context(|| format!("writing {}", to.display()))
}

/// An existing target may be a link to `source`, so it is replaced instead of overwritten.
fn copy_to_new_file(source: &Path, target: &Path) -> std::io::Result<()> {
    if target.try_exists()? {
        std::fs::remove_file(target)?;
    }
    std::fs::copy(source, target).map(drop)
}
