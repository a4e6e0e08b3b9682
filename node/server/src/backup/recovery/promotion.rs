//! Promotion turns a standby into the first node of a new cluster, within its existing data directory. Only its Raft
//! state is replaced, so the history is neither copied nor indexed again.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use portcullis_consensus::{Disk as _, HistoryWriter, Lock, Member, StdDisk};
use portcullis_domain::id::{ClusterId, NodeId};
use portcullis_ledger::Ledger;
use tempfile::TempDir;

use super::replay;
use crate::backup::{access_log, copy_file, list_dir, offline_settings, open_history, read_owner};
use crate::promotion;

/// How long a running standby may take to close its data directory.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);
/// The work directory. It is inside the data directory, because that may be a mount point and a rename cannot cross
/// file systems.
const WORK_DIR: &str = "promoting";
const STAGING_DIR: &str = "new";

/// A prepared promotion. If it is dropped, the node continues as a standby.
#[derive(Debug)]
pub struct Promotion {
    /// The standby.
    pub node: NodeId,
    /// The cluster that the standby belongs to before the promotion.
    pub former: ClusterId,
    /// The latest state that the standby received from that cluster.
    pub ledger: Ledger,
    data_dir: PathBuf,
    // Drop order matters: the node reopens its data directory once `_pause` is released.
    work: TempDir,
    _lock: Lock,
    _pause: File,
}

impl Promotion {
    /// Pauses the standby if it is running, and stages the state of a new `cluster` in which the standby is the only
    /// voter, at `address`.
    ///
    /// # Errors
    /// Fails if the node is not a standby, does not pause, or lacks part of the decision log.
    pub async fn prepare(data_dir: &Path, cluster: ClusterId, address: &str) -> anyhow::Result<Self> {
        let (former, node) = read_owner(data_dir)?;
        let pause = promotion::pause_standby(data_dir).with_context(|| format!("locking {}", data_dir.display()))?;
        let lock = lock_when_closed(data_dir).await?;
        ensure!(
            !promotion::is_committed(data_dir),
            "{node} is already promoted; start it"
        );
        promotion::check_not_superseded(data_dir)?;
        // Remove leftovers from an interrupted attempt.
        let _ = fs::remove_dir_all(data_dir.join(WORK_DIR));
        let work = tempfile::Builder::new()
            .prefix(WORK_DIR)
            .rand_bytes(0)
            .tempdir_in(data_dir);
        let work = work.with_context(|| format!("creating a directory in {}", data_dir.display()))?;
        let (replayed, staged) = (work.path().join("replayed"), work.path().join(STAGING_DIR));
        replay(data_dir, &replayed).await?;

        let reader = open_history(&replayed)?;
        let ledger = reader.ledger().clone();
        ensure!(
            ledger.is_standby(node) && ledger.enrolment(node).is_some_and(|enrolment| !enrolment.removed),
            "{node} is not a standby, or has not received the log yet; use `cluster recover` or `cluster restore`"
        );
        let writer = HistoryWriter::continue_from(&offline_settings(&staged, cluster, node), &reader)?;
        writer.finish(
            &ledger.clone_for_restore(),
            BTreeMap::from([(node.0, Member::new(address))]),
        )?;
        // The replay may have completed decision log files (bundles) that the data directory lacks, so stage them too.
        for name in list_dir(&replayed.join("tlog"))? {
            let path = format!("tlog/{name}");
            if !data_dir.join(&path).exists() {
                copy_file(&replayed.join(&path), &staged, &path)?;
            }
        }
        // Preserve the lost nodes' access logs, which the standby's backups have mirrored.
        if access_log::all_day_files(data_dir, node)?
            .iter()
            .any(|file| file.node != node)
        {
            access_log::copy(data_dir, node, &staged)?;
        }
        promotion::record_former_cluster(data_dir, &staged, former)
            .with_context(|| format!("writing to {}", staged.display()))?;
        Ok(Self {
            node,
            former,
            ledger,
            data_dir: data_dir.to_owned(),
            work,
            _lock: lock,
            _pause: pause,
        })
    }

    /// Returns the staging directory. Its files must be owned by the user that runs the node.
    pub fn staging_dir(&self) -> PathBuf {
        self.work.path().join(STAGING_DIR)
    }

    /// Commits the promotion with one rename. A paused node then starts the new cluster.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn commit(self) -> anyhow::Result<()> {
        promotion::commit(&self.data_dir, &self.staging_dir())
            .with_context(|| format!("writing to {}", self.data_dir.display()))
    }
}

async fn lock_when_closed(data_dir: &Path) -> anyhow::Result<Lock> {
    let deadline = Instant::now() + CLOSE_TIMEOUT;
    loop {
        match StdDisk.lock(&data_dir.join("LOCK")) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                ensure!(
                    Instant::now() < deadline,
                    "{} is still in use; stop the node and retry",
                    data_dir.display()
                );
                tokio::time::sleep(promotion::POLL_INTERVAL).await;
            }
            locked => return locked.with_context(|| format!("locking {}", data_dir.display())),
        }
    }
}
