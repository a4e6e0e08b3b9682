//! On-disk state of a standby promotion, in which the standby starts a new cluster that supersedes the old one.
//!
//! | in the data directory | meaning |
//! |---|---|
//! | an exclusive lock on `raft/` | `cluster promote` is running, and the node stays closed until it exits |
//! | `promoted/` | the new cluster's files. Once this exists, the promotion is committed |
//! | `meta/promoted-from` | the ids of the clusters that this node has superseded |
//! | `meta/superseded` | this node's cluster was superseded, so it must not start |
//! | `meta/rehearsal` | this node was restored as a test copy, so it supersedes nothing |

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use portcullis_consensus::{Disk, StdDisk};
use portcullis_domain::id::{ClusterId, NodeId};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

/// How often the node and `cluster promote` check each other's locks.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(100);
const PROMOTED_DIR: &str = "promoted";
const INSTALLED_DIR: &str = "promoted.done";
const PROMOTED_FROM_FILE: &str = "meta/promoted-from";
const SUPERSEDED_FILE: &str = "meta/superseded";
const REHEARSAL_FILE: &str = "meta/rehearsal";
/// Error reason for rejecting a heartbeat from a superseded cluster.
const SUPERSEDED_REASON: &str = "CLUSTER_SUPERSEDED";

/// The promotion state of a running node.
#[derive(Debug, Clone, Default)]
pub(crate) struct PromotionState {
    /// None on a simulated disk.
    data_dir: Option<PathBuf>,
    former_clusters: Vec<ClusterId>,
    pub(crate) is_rehearsal: bool,
}

impl PromotionState {
    /// Waits for a running promotion and completes an interrupted one. Fails if the cluster was superseded.
    pub(crate) async fn open(disk: &dyn Disk, data_dir: &Path) -> anyhow::Result<Self> {
        if !disk.is_real() {
            return Ok(Self::default());
        }
        while is_paused(data_dir) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        if is_committed(data_dir) {
            let installed = StdDisk.lock(&data_dir.join("LOCK")).and_then(|_lock| install(data_dir));
            installed.with_context(|| format!("completing the promotion in {}", data_dir.display()))?;
        }
        check_not_superseded(data_dir)?;
        Ok(Self {
            data_dir: Some(data_dir.to_owned()),
            former_clusters: former_clusters(data_dir),
            is_rehearsal: disk.exists(&data_dir.join(REHEARSAL_FILE)),
        })
    }

    /// Returns whether this node was promoted from `cluster`.
    pub(crate) fn supersedes(&self, cluster: ClusterId) -> bool {
        self.former_clusters.contains(&cluster)
    }

    /// Resolves when `cluster promote` waits for this node to close its data directory.
    pub(crate) async fn promotion_requested(&self, is_standby: impl Fn() -> bool) {
        let Some(data_dir) = &self.data_dir else {
            return std::future::pending().await;
        };
        while !(is_standby() && is_paused(data_dir)) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// If `status` is a peer's [`superseded_error`], writes the marker that prevents this node from restarting and
    /// returns the shutdown reason.
    pub(crate) fn record_if_superseded(&self, status: &Status) -> Option<String> {
        status
            .get_details_error_info()
            .filter(|info| info.reason == SUPERSEDED_REASON)?;
        if let Some(data_dir) = &self.data_dir
            && let Err(error) = StdDisk.publish(&data_dir.join(SUPERSEDED_FILE), status.message().as_bytes())
        {
            tracing::error!(%error, "cannot write {SUPERSEDED_FILE}; disable this node's service");
        }
        Some(status.message().to_owned())
    }
}

/// Builds the error that the promoted `node` of `cluster` returns to nodes of a superseded cluster.
pub(crate) fn superseded_error(node: NodeId, cluster: ClusterId) -> Status {
    let message = format!(
        "this node's cluster was superseded by cluster {cluster} when the standby {node} was promoted. Move the data \
         directory aside for `cluster import`, and join that cluster with a new node id (docs/standby.md)"
    );
    portcullis_wire::status::denied(Code::FailedPrecondition, SUPERSEDED_REASON, &message)
}

pub(crate) fn check_not_superseded(data_dir: &Path) -> anyhow::Result<()> {
    let marker = data_dir.join(SUPERSEDED_FILE);
    if marker.exists() {
        let reason = fs::read_to_string(&marker).unwrap_or_else(|error| error.to_string());
        bail!("{}: {reason}", marker.display());
    }
    Ok(())
}

/// Takes the lock that makes a standby close its data directory. The directory stays closed until the returned file is
/// dropped.
pub(crate) fn pause_standby(data_dir: &Path) -> io::Result<File> {
    let directory = File::open(data_dir.join("raft"))?;
    directory.lock().map(|()| directory)
}

fn is_paused(data_dir: &Path) -> bool {
    let directory = File::open(data_dir.join("raft"));
    directory.is_ok_and(|directory| matches!(directory.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

fn former_clusters(data_dir: &Path) -> Vec<ClusterId> {
    let text = fs::read_to_string(data_dir.join(PROMOTED_FROM_FILE)).unwrap_or_default();
    text.lines().filter_map(|line| line.parse().ok()).collect()
}

/// Records in the `staged` directory that this node supersedes `former`.
pub(crate) fn record_former_cluster(data_dir: &Path, staged: &Path, former: ClusterId) -> io::Result<()> {
    let ids = former_clusters(data_dir).into_iter().chain([former]);
    let lines = String::from_iter(ids.map(|id| id.to_string() + "\n"));
    StdDisk.publish(&staged.join(PROMOTED_FROM_FILE), lines.as_bytes())
}

/// Marks a restored data directory as a test copy, which the original cluster does not take for its successor.
///
/// # Errors
/// Fails if the directory cannot be written.
pub fn mark_as_rehearsal(data_dir: &Path) -> anyhow::Result<()> {
    let path = data_dir.join(REHEARSAL_FILE);
    StdDisk
        .publish(&path, b"")
        .with_context(|| format!("writing {}", path.display()))
}

/// Commits a promotion. The node installs the `staged` files when it opens its data directory.
pub(crate) fn commit(data_dir: &Path, staged: &Path) -> io::Result<()> {
    fs::rename(staged, data_dir.join(PROMOTED_DIR))?;
    StdDisk.sync_dir(data_dir)
}

pub(crate) fn is_committed(data_dir: &Path) -> bool {
    data_dir.join(PROMOTED_DIR).exists()
}

/// Replaces the Raft state with that of the new cluster. Idempotent, so that it can be repeated after a crash.
fn install(data_dir: &Path) -> io::Result<()> {
    let staged = data_dir.join(PROMOTED_DIR);
    // `tlog` holds the decision log, and `looks` holds the access log.
    for directory in ["raft", "snap", "tlog", "looks", "meta"] {
        let (from, to) = (staged.join(directory), data_dir.join(directory));
        if !from.exists() {
            continue;
        }
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&to)?;
        for name in StdDisk.list(&to)? {
            if matches!(
                (directory, name.as_str()),
                ("raft" | "snap", _) | ("meta", "raft" | "copies")
            ) && to.join(&name).is_file()
            {
                fs::remove_file(to.join(name))?;
            }
        }
        for name in StdDisk.list(&from)? {
            StdDisk.publish(&to.join(&name), &fs::read(from.join(&name))?)?;
        }
        StdDisk.sync_dir(&to)?;
    }
    // Rename before deleting, so that a crash cannot leave a partly deleted `promoted/` for the next start to install.
    let installed = data_dir.join(INSTALLED_DIR);
    let _ = fs::remove_dir_all(&installed);
    fs::rename(staged, &installed)?;
    StdDisk.sync_dir(data_dir)?;
    fs::remove_dir_all(installed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(root: &Path, files: &[&str], content: &str) {
        for directory in ["raft", "snap", "tlog", "meta"] {
            fs::create_dir_all(root.join(directory)).unwrap();
        }
        for file in files {
            fs::write(root.join(file), content).unwrap();
        }
    }

    #[tokio::test]
    async fn an_interrupted_promotion_is_completed_by_the_next_start() {
        let temporary = tempfile::tempdir().unwrap();
        let (data, staged, former) = (temporary.path(), temporary.path().join("new"), ClusterId([1; 16]));
        write(
            data,
            &["raft/1.log", "snap/9.snap", "tlog/0.bundle", "meta/raft"],
            "old",
        );
        write(&staged, &["snap/7.snap", "tlog/1.bundle", "meta/node"], "new");
        record_former_cluster(data, &staged, former).unwrap();
        commit(data, &staged).unwrap();
        // A directory in place of the file makes the last step fail.
        fs::create_dir(data.join("meta/node")).unwrap();
        PromotionState::open(&StdDisk, data).await.unwrap_err();
        fs::remove_dir(data.join("meta/node")).unwrap();

        let opened = PromotionState::open(&StdDisk, data).await.unwrap();
        assert!(opened.supersedes(former) && !opened.supersedes(ClusterId([2; 16])) && !is_committed(data));
        let remaining = ["raft", "snap", "tlog", "meta"].map(|name| StdDisk.list(&data.join(name)).unwrap().join(" "));
        assert_eq!(remaining, ["", "7.snap", "0.bundle 1.bundle", "node promoted-from"]);
    }

    #[tokio::test]
    async fn only_a_superseded_error_prevents_restart() {
        let data = tempfile::tempdir().unwrap();
        write(data.path(), &[], "");
        let node = PromotionState::open(&StdDisk, data.path()).await.unwrap();
        assert_eq!(
            node.record_if_superseded(&Status::failed_precondition("another cluster")),
            None
        );
        PromotionState::open(&StdDisk, data.path()).await.unwrap();
        assert!(
            node.record_if_superseded(&superseded_error(NodeId(4), ClusterId([2; 16])))
                .is_some()
        );
        let error = PromotionState::open(&StdDisk, data.path())
            .await
            .unwrap_err()
            .to_string();
        assert!(error.contains("node-4 was promoted"), "{error}");
    }
}
