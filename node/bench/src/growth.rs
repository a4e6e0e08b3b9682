//! `bench visits`: measures how a node's resource use grows with its history.
//!
//! The node processes all visits without a restart. At each measurement point (`--at`), a crash-consistent copy of its
//! data directory is taken. Recovery is measured on those copies afterwards, so that it does not count towards the cost
//! of a visit.

pub(super) mod node;
mod recovery;
mod traffic;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, ensure};
use portcullis_command::failure::Exit;
use portcullis_command::global::{GlobalOptions, print_document};
use portcullis_command::layout::{Column, Layout};
use serde::Serialize;
use serde_json::json;

use self::node::NodeRunner;
use self::recovery::Recovery;
use self::traffic::Traffic;
use super::cpu;
use super::harness::Harness;
use super::restart::dir_size;
use crate::args::VisitsBenchArgs;

/// Maximum number of visits averaged on each side of a measurement point.
const MAX_HALF_WINDOW: u32 = 10_000;

#[derive(Debug, Default, Serialize)]
struct Row {
    visits: u32,
    /// The visits over which the costs are averaged.
    window: Range<u32>,
    cpu_ms_per_visit: f64,
    written_kb_per_visit: f64,
    resident_mb: f64,
    /// By subdirectory of the data directory.
    disk_mb: BTreeMap<String, f64>,
    #[serde(flatten)]
    recovery: Recovery,
}

pub(super) async fn run(global: &GlobalOptions, args: &VisitsBenchArgs) -> anyhow::Result<ExitCode> {
    ensure!(
        !global.endpoints_given,
        "bench visits starts its own node: omit --endpoint"
    );
    ensure!(
        args.at.is_sorted_by(|a, b| a < b) && args.at.iter().all(|at| at % args.batch == 0),
        "--at: expected ascending multiples of --batch, which is {}",
        args.batch
    );
    let measured = Harness::run(args.dir.as_deref(), async |harness| {
        Ok((measure(harness, args).await?, harness.machine.clone()))
    });
    let Some((rows, machine)) = measured.await? else {
        return Ok(Exit::Interrupted.into());
    };
    let ratio =
        |metric: fn(&Row) -> f64| Some(metric(rows.last()?) / metric(rows.first()?)).filter(|ratio| ratio.is_finite());
    let (cpu, written) = (ratio(|row| row.cpu_ms_per_visit), ratio(|row| row.written_kb_per_visit));
    let format_ratio = |ratio: Option<f64>| {
        ratio.map_or("not measurable here".to_owned(), |ratio| {
            format!("{ratio:.2} times, last size against first")
        })
    };
    let mut summary = vec![
        ("CPU per visit", format_ratio(cpu)),
        ("writes per visit", format_ratio(written)),
    ];
    summary.extend(
        args.program
            .iter()
            .map(|program| ("node's binary", program.display().to_string())),
    );
    summary.extend(machine.summary_lines());
    let program = args.program.as_deref().map(Path::to_string_lossy);
    print_document(
        global,
        || json!({ "results": &rows, "cpu_ratio": cpu, "written_ratio": written, "program": program, "machine": &machine }),
        |layout| format!("{}\n\n{}", table(layout, &rows), layout.key_values(&summary)),
    )?;
    Ok(Exit::Ok.into())
}

/// Returns the averaging window around a measurement point, in whole batches. The window is wide because snapshots,
/// checkpoints and index merges come in bursts.
fn averaging_window(visits: u32, batch: u32) -> Range<u32> {
    let half_width = ((visits * 4 / 5).min(MAX_HALF_WINDOW) / batch).max(1) * batch;
    visits - half_width..visits + half_width
}

async fn measure(harness: &mut Harness, args: &VisitsBenchArgs) -> anyhow::Result<Vec<Row>> {
    let mut rows = Vec::from_iter(args.at.iter().map(|&visits| Row {
        visits,
        window: averaging_window(visits, args.batch),
        ..Row::default()
    }));
    let total = rows.last().context("--at: expected a number of visits")?.window.end;
    harness.start_progress(u64::from(total / args.batch) + rows.len() as u64);
    let (node, dir) = (NodeRunner::new(args.program.as_deref())?, harness.dir().to_owned());
    let (live_dir, copy_dir) = (dir.join("live"), |visits: u32| dir.join(format!("at-{visits}")));
    let pid = node.start(harness, &live_dir, true).await?;
    let mut traffic = Traffic::prepare(&node.address).await?;
    let usage = || {
        cpu::process_time(pid)
            .zip(cpu::written_bytes(pid))
            .context("reading the node's CPU time and disk writes from /proc")
    };
    let mut before = usage()?;
    harness.set_message("visits");
    for visits_before_batch in (0..total).step_by(args.batch as usize) {
        traffic.run_visits(args.batch).await?;
        let visits_after_batch = visits_before_batch + args.batch;
        // At the edges of a window, wait for background work to finish, so that its cost counts towards the visits that
        // caused it.
        if rows
            .iter()
            .any(|row| [row.window.start, row.window.end].contains(&visits_after_batch))
        {
            harness.wait_until_idle().await;
        }
        let after = usage()?;
        for row in rows.iter_mut().filter(|row| row.window.contains(&visits_before_batch)) {
            let visits = row.window.len() as f64;
            row.cpu_ms_per_visit += after.0.saturating_sub(before.0).as_secs_f64() * 1e3 / visits;
            row.written_kb_per_visit += (after.1 - before.1) / 1e3 / visits;
        }
        before = after;
        if let Some(row) = rows.iter_mut().find(|row| row.visits == visits_after_batch) {
            row.resident_mb = cpu::resident_mb(pid).context("the node has exited")?;
            node::copy_data(harness, &live_dir, &copy_dir(visits_after_batch)).await?;
            row.disk_mb = subdirectory_sizes_mb(&copy_dir(visits_after_batch).join(node::DATA_DIR))?;
        }
        harness.advance_progress();
    }
    harness.set_message("restart, backup and restore");
    for row in &mut rows {
        row.recovery = recovery::measure(harness, &node, &mut traffic, &copy_dir(row.visits), row.visits).await?;
        harness.advance_progress();
    }
    Ok(rows)
}

fn subdirectory_sizes_mb(data: &Path) -> anyhow::Result<BTreeMap<String, f64>> {
    let mut stores = BTreeMap::new();
    for entry in std::fs::read_dir(data)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            stores.insert(
                entry.file_name().to_string_lossy().into_owned(),
                dir_size(&entry.path())? as f64 / 1e6,
            );
        }
    }
    Ok(stores)
}

/// Renders the results with one column per measurement point.
fn table(layout: Layout, rows: &[Row]) -> String {
    let mut lines = Vec::new();
    let mut add = |title: &str, decimals: usize, metric: &dyn Fn(&Row) -> f64| {
        let values = rows.iter().map(|row| format!("{:.decimals$}", metric(row)));
        lines.push(Vec::from_iter([title.to_owned()].into_iter().chain(values)));
    };
    add("CPU per visit, ms", 2, &|row| row.cpu_ms_per_visit);
    add("disk writes per visit, kB", 1, &|row| row.written_kb_per_visit);
    add("resident memory, MB", 0, &|row| row.resident_mb);
    for store in rows.last().into_iter().flat_map(|row| row.disk_mb.keys()) {
        add(&format!("disk: {store}, MB"), 1, &|row| {
            row.disk_mb.get(store).copied().unwrap_or(0.0)
        });
    }
    add("restart after a crash, s", 1, &|row| row.recovery.restart_s);
    add("full backup, s", 1, &|row| row.recovery.full_backup_s);
    add("full backup, MB", 1, &|row| row.recovery.full_backup_mb);
    add("incremental backup, mean s", 1, &|row| row.recovery.incremental_mean_s);
    add("incremental backup, mean MB", 2, &|row| {
        row.recovery.incremental_mean_mb
    });
    add("incremental backup, largest MB", 2, &|row| {
        row.recovery.incremental_max_mb
    });
    add("incremental backup, MB written by the node", 1, &|row| {
        row.recovery.incremental_node_written_mb
    });
    add("restore until serving, s", 1, &|row| row.recovery.restore_serving_s);
    add("restore until indexed, s", 1, &|row| row.recovery.restore_indexed_s);
    let titles = Vec::from_iter(rows.iter().map(|row| row.visits.to_string()));
    let mut columns = vec![Column::key("VISITS")];
    columns.extend(titles.iter().map(|title| Column::key(title).numeric()));
    layout.table(&columns, lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn window_is_centred_on_the_measurement_point() {
        assert_eq!(
            [1_000, 5_000, 50_000].map(|visits| averaging_window(visits, 1_000)),
            [0..2_000, 1_000..9_000, 40_000..60_000]
        );
    }
}
