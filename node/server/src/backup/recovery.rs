//! Recovers from permanent quorum loss by creating a new cluster from the last node's data directory.

pub(super) mod promotion;

use std::path::Path;

use anyhow::{Context as _, ensure};
use portcullis_consensus::{Disk as _, StdDisk};
use portcullis_domain::id::{ClusterId, NodeId};
use portcullis_identity::authority::replace_secret;
use portcullis_identity::backup_key::BACKUP_KEY_FILE;
use portcullis_identity::recovery_key::WRAPPING_KEY_FILE;

use super::restore::link_all;
use super::{
    Backup, copy_file, create_private_dir, is_absent_or_empty, list_dir, offline_settings, open_history, read_owner,
    restore, snapshot_offline, write_manifest,
};

/// Creates the data directory of a new cluster's first node from a stopped node's directory, which is left unchanged.
/// `work_dir` must be an empty directory on the same disk.
///
/// Applies the node's whole Raft log, because the node cannot determine which of its last entries were committed. This
/// is safe: uncommitted entries were never acknowledged, and an unacknowledged write is allowed to take effect.
///
/// # Errors
/// Fails if the node is running, its data directory is corrupt, or `to` is not empty.
pub async fn recover(
    data_dir: &Path,
    work_dir: &Path,
    to: &Path,
    cluster: ClusterId,
    address: &str,
) -> anyhow::Result<(NodeId, Backup)> {
    let (old_cluster, node) = read_owner(data_dir)?;
    // Do not recover if a standby was already promoted: gateways would switch from the promoted cluster to this newer
    // one.
    crate::promotion::check_not_superseded(data_dir)?;
    ensure!(is_absent_or_empty(to)?, "{} is not empty; move it away", to.display());
    let lock = StdDisk.lock(&data_dir.join("LOCK"));
    let _lock = lock.with_context(|| format!("{} is in use; stop the node first", data_dir.display()))?;
    let (replay_dir, backup) = (work_dir.join("replayed"), work_dir.join("backup"));
    replay(data_dir, &replay_dir).await?;

    create_private_dir(&backup)?;
    super::copy_state(&replay_dir, &backup, false).await?;
    link_all(data_dir, &backup, "blobs")?;
    super::personal::back_up(data_dir, &backup)?;
    write_manifest(&backup, &open_history(&backup)?, old_cluster, node)?;
    let restored = restore(&backup, to, cluster, node, address)?;
    super::access_log::copy(data_dir, node, to)?;
    for file in [WRAPPING_KEY_FILE, BACKUP_KEY_FILE] {
        if let Ok(key) = std::fs::read_to_string(data_dir.join(file)) {
            replace_secret(&to.join(file), &key)?;
        }
    }
    Ok((node, restored))
}

/// Applies the whole Raft log of a locked data directory in `replay_dir`, and takes a snapshot there.
async fn replay(data_dir: &Path, replay_dir: &Path) -> anyhow::Result<()> {
    let (old_cluster, node) = read_owner(data_dir)?;
    for folder in ["meta", "raft"] {
        for name in list_dir(&data_dir.join(folder))? {
            let path = format!("{folder}/{name}");
            copy_file(&data_dir.join(&path), replay_dir, &path)?;
        }
    }
    link_all(data_dir, replay_dir, "snap")?;
    link_all(data_dir, replay_dir, "tlog")?;
    let mut replay_settings = offline_settings(replay_dir, old_cluster, node);
    replay_settings.commit_whole_log = true;
    snapshot_offline(replay_settings).await
}
