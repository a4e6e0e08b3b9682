//! Times a restart, full and incremental backups, and a restore.

use std::path::Path;

use anyhow::Context;
use serde::Serialize;
use tokio::time::Instant;

use super::node::{DATA_DIR, NodeRunner};
use super::traffic::Traffic;
use crate::cpu::written_bytes;
use crate::harness::Harness;

const INCREMENTAL_BACKUPS: u32 = 8;
/// Five minutes of traffic at 3,000 visits per day.
const VISITS_BETWEEN_BACKUPS: u32 = 10;

#[derive(Debug, Default, Serialize)]
pub(super) struct Recovery {
    /// Time from process start to the first linearizable read.
    pub(super) restart_s: f64,
    pub(super) full_backup_s: f64,
    pub(super) full_backup_mb: f64,
    pub(super) incremental_mean_s: f64,
    pub(super) incremental_mean_mb: f64,
    pub(super) incremental_max_mb: f64,
    /// The node's mean disk writes per incremental backup, including the visits since the previous backup.
    pub(super) incremental_node_written_mb: f64,
    /// Time from the start of `cluster restore` to the first linearizable read.
    pub(super) restore_serving_s: f64,
    /// Time from the start of `cluster restore` until `cluster wait` succeeds and a search finds the last visit.
    pub(super) restore_indexed_s: f64,
}

/// Measures recovery from the copy of the data in `dir`, which contains `visits` visits.
pub(super) async fn measure(
    harness: &mut Harness,
    node: &NodeRunner,
    traffic: &mut Traffic,
    dir: &Path,
    visits: u32,
) -> anyhow::Result<Recovery> {
    let mut measured = Recovery::default();
    harness.systems[0].stop().await;
    let started = Instant::now();
    let pid = node.start(harness, dir, false).await?;
    // No container awaits selection, so this returns as soon as the node serves a linearizable read.
    traffic.wait_until_selected().await?;
    measured.restart_s = started.elapsed().as_secs_f64();
    node.run_cluster_command(dir, &["wait"]).await?;
    traffic.ensure_indexed(visits - 1).await?;
    harness.wait_until_idle().await;

    std::fs::create_dir(dir.join("store")).context("creating the backup store")?;
    let store = format!("file://{}/store", dir.display());
    let back_up = async || {
        let started = Instant::now();
        let backup = node
            .run_cluster_command(dir, &["backup", "--data-dir", DATA_DIR, "--to", &store])
            .await?;
        let bytes = backup["uploaded_bytes"]
            .as_f64()
            .context("the backup does not report `uploaded_bytes`")?;
        anyhow::Ok((started.elapsed().as_secs_f64(), bytes / 1e6))
    };
    (measured.full_backup_s, measured.full_backup_mb) = back_up().await?;
    let written = || written_bytes(pid).context("the node has exited");
    let before = written()?;
    for _ in 0..INCREMENTAL_BACKUPS {
        traffic.run_visits(VISITS_BETWEEN_BACKUPS).await?;
        let (seconds, mb) = back_up().await?;
        measured.incremental_mean_s += seconds / f64::from(INCREMENTAL_BACKUPS);
        measured.incremental_mean_mb += mb / f64::from(INCREMENTAL_BACKUPS);
        measured.incremental_max_mb = measured.incremental_max_mb.max(mb);
    }
    measured.incremental_node_written_mb = (written()? - before) / 1e6 / f64::from(INCREMENTAL_BACKUPS);

    harness.systems[0].stop().await;
    let (restored, started) = (dir.join("restored"), Instant::now());
    std::fs::create_dir(&restored).context("creating the directory of the restored node")?;
    let restore = [
        "restore",
        "--from",
        &store,
        "--data-dir",
        DATA_DIR,
        "--node-id",
        "1",
        "--address",
        &node.address,
    ];
    node.run_cluster_command(&restored, &restore).await?;
    node.start(harness, &restored, false).await?;
    traffic.wait_until_selected().await?;
    measured.restore_serving_s = started.elapsed().as_secs_f64();
    node.run_cluster_command(&restored, &["wait"]).await?;
    traffic.ensure_indexed(traffic.visits() - 1).await?;
    measured.restore_indexed_s = started.elapsed().as_secs_f64();
    Ok(measured)
}
