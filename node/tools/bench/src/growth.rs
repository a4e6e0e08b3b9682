//! `bench visits`: measures how a node's resource use grows with its history.
//!
//! The node processes all visits without a restart. Around each measurement point (`--at`), crash-consistent copies of
//! its data directory are taken. Recovery is measured on those copies afterwards, so that it does not count towards the
//! cost of a visit.

mod calendar;
mod messages;
pub(super) mod node;
mod recovery;
mod results;
mod traffic;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context, ensure};
use portcullis_command::failure::Exit;
use portcullis_command::global::{GlobalOptions, print_document};
use serde_json::json;

use self::calendar::Calendar;
use self::node::NodeRunner;
use self::results::{Row, STEADY_FROM_DAY, table};
use self::traffic::Traffic;
use super::catch_up::cpu_time_when_caught_up;
use super::cpu;
use super::disk::dir_size;
use super::harness::Harness;
use super::metrics::Metrics;
use crate::args::VisitsBenchArgs;

/// Maximum number of visits averaged on each side of a measurement point.
const MAX_HALF_WINDOW: u32 = 10_000;
/// Where in a window the node crashes, in percent. A restart replays the log since the last snapshot, so the gaps are
/// uneven: equal gaps could match the interval of snapshots.
const CRASH_PERCENTAGES: [u32; 5] = [5, 30, 50, 65, 100];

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
    ensure!(
        args.restore_at.iter().all(|visits| args.at.contains(visits)),
        "--restore-at: expected values of --at"
    );
    let measured = Harness::run(args.dir.as_deref(), async |harness| {
        Ok((measure(harness, args).await?, harness.machine.clone()))
    });
    let Some((rows, mut machine)) = measured.await? else {
        return Ok(Exit::Interrupted.into());
    };
    let base = results::first_steady(&rows).unwrap_or_else(|| {
        machine.warnings.push(format!(
            "no size before the last reaches day {STEADY_FROM_DAY} of --per-day, so the ratios compare a node that erases nothing yet"
        ));
        0
    });
    let (ratios, base_visits) = (results::ratios(&rows[base..]), rows[base].visits);
    let format_ratio = |ratio: Option<f64>| {
        ratio.map_or("not measurable here".to_owned(), |ratio| {
            format!("{ratio:.2} times, last size against {base_visits}")
        })
    };
    let mut summary = Vec::from(ratios.map(|(_, title, ratio)| (title, format_ratio(ratio))));
    if rows.iter().all(|row| row.memory_items.is_empty()) {
        summary.push(("memory by part", "not reported by this binary".to_owned()));
    }
    summary.extend(
        args.program
            .iter()
            .map(|program| ("node's binary", program.display().to_string())),
    );
    summary.extend(machine.summary_lines());
    let program = args.program.as_deref().map(Path::to_string_lossy);
    let mut document = json!({ "results": &rows, "ratios_from": base_visits, "program": program, "machine": &machine });
    for (key, _, ratio) in ratios {
        document[key] = json!(ratio);
    }
    print_document(
        global,
        || document,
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

/// Returns the numbers of visits after which the data is copied, in whole batches. They include the window's centre.
fn crash_points(window: &Range<u32>, batch: u32) -> BTreeSet<u32> {
    let batches = (window.end - window.start) / batch;
    BTreeSet::from(CRASH_PERCENTAGES.map(|percent| window.start + (batches * percent).div_ceil(100) * batch))
}

/// Returns the directory for the copy after `visits` visits. Rows share no copies, even if their windows overlap.
fn copy_dir(harness: &Harness, row: &Row, visits: u32) -> PathBuf {
    harness.dir().join(match visits == row.visits {
        true => format!("at-{visits}"),
        false => format!("at-{}-crash-{visits}", row.visits),
    })
}

async fn measure(harness: &mut Harness, args: &VisitsBenchArgs) -> anyhow::Result<Vec<Row>> {
    let mut rows = Vec::from_iter(args.at.iter().map(|&visits| {
        Row {
            visits,
            days: args
                .per_day
                .map(|per_day| f64::from(visits) / f64::from(per_day) + f64::from(args.stay_days)),
            window: averaging_window(visits, args.batch),
            ..Row::default()
        }
    }));
    let total = rows.last().context("--at: expected a number of visits")?.window.end;
    harness.start_progress(u64::from(total / args.batch) + rows.len() as u64);
    let mut node = NodeRunner::new(args.program.as_deref())?;
    if let Some(per_day) = args.per_day {
        node.calendar = Some(Calendar::new(per_day, harness.dir())?);
    }
    let live_dir = harness.dir().join("live");
    let pid = node.start(harness, &live_dir, true).await?;
    let mut traffic = Traffic::prepare(&node, args).await?;
    while traffic.vacancies() > 0 {
        harness.report_progress(&format!("filling the port: {} containers to go", traffic.vacancies()));
        traffic.run_batch(traffic.vacancies().min(args.batch)).await?;
    }
    let usage = || {
        cpu::process_time(pid)
            .zip(cpu::written_bytes(pid))
            .context("reading the node's CPU time and disk writes from /proc")
    };
    let (started, mut before, mut snapshot_before) = (Instant::now(), usage()?, newest_snapshot(&live_dir));
    for visits_before_batch in (0..total).step_by(args.batch as usize) {
        traffic.run_batch(args.batch).await?;
        let visits_after_batch = visits_before_batch + args.batch;
        // At the edges of a window, wait for background work to finish, so that its cost counts towards the visits that
        // caused it.
        let is_edge = |row: &Row| [row.window.start, row.window.end].contains(&visits_after_batch);
        let caught_up_cpu = match rows.iter().any(is_edge) {
            true => cpu_time_when_caught_up(&mut harness.systems[0]).await?,
            false => None,
        };
        let (mut after, snapshot) = (usage()?, newest_snapshot(&live_dir));
        after.0 = caught_up_cpu.unwrap_or(after.0);
        let resident_mb = cpu::resident_mb(pid).context("the node has exited")?;
        let mut is_scraped = caught_up_cpu.is_some();
        for row in rows.iter_mut().filter(|row| row.window.contains(&visits_before_batch)) {
            let visits = row.window.len() as f64;
            row.cpu_ms_per_visit += after.0.saturating_sub(before.0).as_secs_f64() * 1e3 / visits;
            row.written_kb_per_visit += (after.1 - before.1) / 1e3 / visits;
            row.resident_mean_mb += resident_mb * f64::from(args.batch) / visits;
            row.snapshots_in_window += u32::from(snapshot != snapshot_before);
            if row.visits == visits_after_batch {
                let mapped_files_mb = record_memory(row, pid).context("the node has exited")?;
                record_metrics(row, &Metrics::scrape(&node.address).await?, mapped_files_mb);
                is_scraped = true;
            }
            if crash_points(&row.window, args.batch).contains(&visits_after_batch) {
                let copy = copy_dir(harness, row, visits_after_batch);
                node::copy_data(harness, &live_dir, &copy).await?;
            }
        }
        harness.report_progress(&format!(
            "{visits_after_batch} of {total} visits in {} s; node: {} s of CPU, {resident_mb:.0} MB",
            started.elapsed().as_secs(),
            after.0.as_secs()
        ));
        // A scrape makes the node measure its ledger, which is no cost of a visit.
        (before, snapshot_before) = (if is_scraped { usage()? } else { after }, snapshot);
        harness.advance_progress();
    }
    for row in &mut rows {
        measure_copies(harness, &node, &mut traffic, args, row).await?;
        harness.advance_progress();
    }
    Ok(rows)
}

/// Records the node's resident memory, and returns the part of it that maps files. Returns `None` if it has exited.
fn record_memory(row: &mut Row, pid: u32) -> Option<f64> {
    (row.resident_mb, row.resident_peak_mb) = (cpu::resident_mb(pid)?, cpu::peak_resident_mb(pid)?);
    cpu::mapped_files_mb(pid)
}

/// Records what the node holds at a measurement point.
fn record_metrics(row: &mut Row, metrics: &Metrics, mapped_files_mb: f64) {
    row.open_visits = metrics
        .by_label("portcullis_inspections")
        .values()
        .fold(0.0, |sum, count| sum + count);
    row.events = metrics.by_label("portcullis_events_total");
    row.memory_items = metrics.by_label("portcullis_memory_items");
    let parts = metrics.by_label("portcullis_memory_part_bytes").into_iter();
    row.memory_mb = parts.map(|(part, bytes)| (part, bytes / 1e6)).collect();
    row.memory_mb.insert("mapped_files".to_owned(), mapped_files_mb);
    let remainder_mb = row.resident_mb - row.memory_mb.values().sum::<f64>();
    *row.memory_mb.entry("other".to_owned()).or_default() += remainder_mb;
}

/// Measures a restart on each of a row's copies, and backups and a restore on the copy from its measurement point.
async fn measure_copies(
    harness: &mut Harness,
    node: &NodeRunner,
    traffic: &mut Traffic<'_>,
    args: &VisitsBenchArgs,
    row: &mut Row,
) -> anyhow::Result<()> {
    row.disk_mb = subdirectory_sizes_mb(&copy_dir(harness, row, row.visits).join(node::DATA_DIR))?;
    for visits in crash_points(&row.window, args.batch) {
        let dir = copy_dir(harness, row, visits);
        harness.report_progress(&format!("restart at {visits} visits"));
        recovery::restart(harness, node, traffic, &dir, visits, &mut row.recovery).await?;
        if visits != row.visits {
            harness.systems[0].stop().await;
            std::fs::remove_dir_all(&dir).with_context(|| format!("removing {}", dir.display()))?;
            continue;
        }
        harness.report_progress(&format!("backups at {visits} visits"));
        recovery::back_up(harness, node, traffic, &dir, &mut row.recovery).await?;
        if !args.no_restore && (args.restore_at.is_empty() || args.restore_at.contains(&visits)) {
            harness.report_progress(&format!("restore at {visits} visits"));
            recovery::restore(harness, node, traffic, &dir, &mut row.recovery).await?;
        }
    }
    Ok(())
}

/// Returns the newest snapshot file of the node in `dir`. Their names sort by Raft index.
fn newest_snapshot(dir: &Path) -> Option<PathBuf> {
    let entries = std::fs::read_dir(dir.join(node::DATA_DIR).join("snap")).ok()?;
    let files = entries.flatten().map(|entry| entry.path());
    files.filter(|file| file.extension() == Some("snap".as_ref())).max()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crashes_are_spread_over_the_window_and_include_its_centre() {
        assert_eq!(
            crash_points(&(10_000..30_000), 1_000),
            [11_000, 16_000, 20_000, 23_000, 30_000].into()
        );
        assert_eq!(crash_points(&(0..200), 100), [100, 200].into());
    }

    #[test]
    fn window_is_centred_on_the_measurement_point() {
        assert_eq!(
            [1_000, 5_000, 50_000].map(|visits| averaging_window(visits, 1_000)),
            [0..2_000, 1_000..9_000, 40_000..60_000]
        );
    }
}
