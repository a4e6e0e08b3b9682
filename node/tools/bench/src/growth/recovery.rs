//! Times a restart, full and incremental backups, and a restore.

use std::path::Path;

use anyhow::Context;
use serde::Serialize;
use tokio::time::Instant;

use super::node::{DATA_DIR, NodeRunner};
use super::traffic::Traffic;
use crate::cpu::{resident_mb, written_bytes};
use crate::harness::Harness;

const INCREMENTAL_BACKUPS: u32 = 8;
/// Five minutes of traffic at 3,000 visits per day.
const VISITS_BETWEEN_BACKUPS: u32 = 10;

#[derive(Debug, Default, Serialize)]
pub(super) struct Recovery {
    /// Time from process start to the first linearizable read: the mean of `restarts_s`.
    pub(super) restart_s: f64,
    /// One time for each copy of the data.
    pub(super) restarts_s: Vec<f64>,
    /// Resident memory once a restarted node is idle.
    pub(super) restarted_resident_mb: f64,
    pub(super) full_backup_s: f64,
    pub(super) full_backup_mb: f64,
    pub(super) incremental_mean_s: f64,
    pub(super) incremental_mean_mb: f64,
    pub(super) incremental_max_mb: f64,
    /// The node's mean disk writes per incremental backup, including the visits since the previous backup.
    pub(super) incremental_node_written_mb: f64,
    /// The mean disk writes of `cluster backup` itself, including those to the store.
    pub(super) incremental_command_written_mb: f64,
    /// Time from the start of `cluster restore` to the first linearizable read.
    pub(super) restore_serving_s: Option<f64>,
    /// Time from the start of `cluster restore` until `cluster wait` succeeds and a search finds the last visit.
    pub(super) restore_indexed_s: Option<f64>,
}

/// Restarts the node on the copy of the data in `dir`, which contains `visits` visits.
pub(super) async fn restart(
    harness: &mut Harness,
    node: &NodeRunner,
    traffic: &mut Traffic<'_>,
    dir: &Path,
    visits: u32,
    measured: &mut Recovery,
) -> anyhow::Result<()> {
    harness.systems[0].stop().await;
    traffic.rewind(visits)?;
    let started = Instant::now();
    node.start(harness, dir, false).await?;
    // No container awaits selection, so this returns as soon as the node serves a linearizable read.
    traffic.wait_until_selected().await?;
    measured.restarts_s.push(started.elapsed().as_secs_f64());
    measured.restart_s = measured.restarts_s.iter().sum::<f64>() / measured.restarts_s.len() as f64;
    Ok(())
}

/// Makes a full backup and incremental backups of the node that was restarted in `dir`.
pub(super) async fn back_up(
    harness: &mut Harness,
    node: &NodeRunner,
    traffic: &mut Traffic<'_>,
    dir: &Path,
    measured: &mut Recovery,
) -> anyhow::Result<()> {
    node.run_cluster_command(dir, &["wait"]).await?;
    traffic.ensure_indexed().await?;
    harness.wait_until_idle().await;
    let pid = harness.systems[0].server(1)?.pid().context("the node has exited")?;
    measured.restarted_resident_mb = resident_mb(pid).context("the node has exited")?;

    std::fs::create_dir(dir.join("store")).context("creating the backup store")?;
    let store = store_url(dir);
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
    let written = |pid| written_bytes(pid).context("the node has exited");
    let (node_before, commands_before) = (written(pid)?, written(std::process::id())?);
    for _ in 0..INCREMENTAL_BACKUPS {
        traffic.run_batch(VISITS_BETWEEN_BACKUPS).await?;
        let (seconds, mb) = back_up().await?;
        measured.incremental_mean_s += seconds / f64::from(INCREMENTAL_BACKUPS);
        measured.incremental_mean_mb += mb / f64::from(INCREMENTAL_BACKUPS);
        measured.incremental_max_mb = measured.incremental_max_mb.max(mb);
    }
    let mean_mb = |bytes: f64| bytes / 1e6 / f64::from(INCREMENTAL_BACKUPS);
    measured.incremental_node_written_mb = mean_mb(written(pid)? - node_before);
    measured.incremental_command_written_mb = mean_mb(written(std::process::id())? - commands_before);
    Ok(())
}

/// Restores the last backup that was made in `dir`.
pub(super) async fn restore(
    harness: &mut Harness,
    node: &NodeRunner,
    traffic: &Traffic<'_>,
    dir: &Path,
    measured: &mut Recovery,
) -> anyhow::Result<()> {
    harness.systems[0].stop().await;
    let (restored, started) = (dir.join("restored"), Instant::now());
    std::fs::create_dir(&restored).context("creating the directory of the restored node")?;
    let restore = [
        "restore",
        "--from",
        &store_url(dir),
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
    measured.restore_serving_s = Some(started.elapsed().as_secs_f64());
    node.run_cluster_command(&restored, &["wait"]).await?;
    traffic.ensure_indexed().await?;
    measured.restore_indexed_s = Some(started.elapsed().as_secs_f64());
    Ok(())
}

fn store_url(dir: &Path) -> String {
    format!("file://{}/store", dir.display())
}
