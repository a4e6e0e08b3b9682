//! The results of `bench visits`. The serialized field names are part of the command's interface.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use portcullis_command::layout::{Column, Layout};
use serde::Serialize;

use super::recovery::Recovery;

/// By this day, the ledger has begun to forget ended visits, and personal data is erased.
pub(super) const STEADY_FROM_DAY: f64 = 35.0;

/// The results at one measurement point.
#[derive(Debug, Default, Serialize)]
pub(super) struct Row {
    pub(super) visits: u32,
    /// Days since the first arrival, with a calendar.
    pub(super) days: Option<f64>,
    pub(super) open_visits: f64,
    /// Decision log entries by kind.
    pub(super) events: BTreeMap<String, f64>,
    /// The visits over which the costs are averaged.
    pub(super) window: Range<u32>,
    pub(super) snapshots_in_window: u32,
    pub(super) cpu_ms_per_visit: f64,
    pub(super) written_kb_per_visit: f64,
    /// The mean over the window.
    pub(super) resident_mean_mb: f64,
    /// The peak since the node started.
    pub(super) resident_peak_mb: f64,
    pub(super) resident_mb: f64,
    /// `resident_mb` by part: the node's estimates, `mapped_files`, and the remainder as `other`.
    pub(super) memory_mb: BTreeMap<String, f64>,
    /// The number of items in memory, by part. Empty if the binary does not report them.
    pub(super) memory_items: BTreeMap<String, f64>,
    /// By subdirectory of the data directory.
    pub(super) disk_mb: BTreeMap<String, f64>,
    #[serde(flatten)]
    pub(super) recovery: Recovery,
}

/// Returns the position of the first row that is old enough to be compared with the last.
pub(super) fn first_steady(rows: &[Row]) -> Option<usize> {
    let (_, earlier) = rows.split_last()?;
    earlier.iter().position(|row| row.days >= Some(STEADY_FROM_DAY))
}

/// Returns the JSON key, the title and the value of each ratio between the last measurement point and the first.
pub(super) fn ratios(rows: &[Row]) -> [(&'static str, &'static str, Option<f64>); 6] {
    let ratio =
        |metric: fn(&Row) -> f64| Some(metric(rows.last()?) / metric(rows.first()?)).filter(|ratio| ratio.is_finite());
    let backup_time = ratio(|row| row.recovery.incremental_mean_s);
    let backup_writes =
        ratio(|row| row.recovery.incremental_node_written_mb + row.recovery.incremental_command_written_mb);
    [
        ("cpu_ratio", "CPU per visit", ratio(|row| row.cpu_ms_per_visit)),
        (
            "written_ratio",
            "writes per visit",
            ratio(|row| row.written_kb_per_visit),
        ),
        ("memory_ratio", "memory", ratio(|row| row.resident_mean_mb)),
        ("restart_ratio", "restart", ratio(|row| row.recovery.restart_s)),
        ("incremental_time_ratio", "incremental backup, time", backup_time),
        ("incremental_written_ratio", "incremental backup, writes", backup_writes),
    ]
}

/// Renders the results with one column per measurement point.
pub(super) fn table(layout: Layout, rows: &[Row]) -> String {
    let mut table = Table {
        rows,
        lines: Vec::new(),
    };
    table.add("days", 1, |row| row.days);
    table.add("open visits", 0, |row| row.open_visits);
    for kind in [
        "scan_recorded",
        "adjudicated",
        "readings_deleted",
        "personal_data_erased",
    ] {
        table.add(&format!("log entries: {kind}"), 0, |row| row.events.get(kind).copied());
    }
    table.add("snapshots in the window", 0, |row| f64::from(row.snapshots_in_window));
    table.add("CPU per visit, ms", 2, |row| row.cpu_ms_per_visit);
    table.add("disk writes per visit, kB", 1, |row| row.written_kb_per_visit);
    table.add("memory, mean MB", 0, |row| row.resident_mean_mb);
    table.add("memory, peak MB", 0, |row| row.resident_peak_mb);
    table.add("memory after a restart, MB", 0, |row| {
        row.recovery.restarted_resident_mb
    });
    table.add("resident memory, MB", 0, |row| row.resident_mb);
    table.add_parts("memory", "MB", 1, |row| &row.memory_mb);
    table.add_parts("memory", "items", 0, |row| &row.memory_items);
    table.add_parts("disk", "MB", 1, |row| &row.disk_mb);
    table.add("restart after a crash, mean s", 1, |row| row.recovery.restart_s);
    table.add("restart after a crash, longest s", 1, |row| {
        row.recovery.restarts_s.iter().copied().reduce(f64::max)
    });
    table.add("full backup, s", 1, |row| row.recovery.full_backup_s);
    table.add("full backup, MB", 1, |row| row.recovery.full_backup_mb);
    table.add("incremental backup, mean s", 2, |row| row.recovery.incremental_mean_s);
    table.add("incremental backup, mean MB", 2, |row| row.recovery.incremental_mean_mb);
    table.add("incremental backup, largest MB", 2, |row| {
        row.recovery.incremental_max_mb
    });
    table.add("incremental backup, MB written by the node", 1, |row| {
        row.recovery.incremental_node_written_mb
    });
    table.add("incremental backup, MB written by the command", 1, |row| {
        row.recovery.incremental_command_written_mb
    });
    table.add("restore until serving, s", 1, |row| row.recovery.restore_serving_s);
    table.add("restore until indexed, s", 1, |row| row.recovery.restore_indexed_s);
    let titles = Vec::from_iter(rows.iter().map(|row| row.visits.to_string()));
    let mut columns = vec![Column::key("VISITS")];
    columns.extend(titles.iter().map(|title| Column::key(title).numeric()));
    layout.table(&columns, table.lines)
}

struct Table<'a> {
    rows: &'a [Row],
    lines: Vec<Vec<String>>,
}

impl Table<'_> {
    fn add<T: Into<Option<f64>>>(&mut self, title: &str, decimals: usize, metric: impl Fn(&Row) -> T) {
        let values = self.rows.iter().map(|row| metric(row).into());
        let cells = values.map(|value| value.map_or("-".to_owned(), |value| format!("{value:.decimals$}")));
        self.lines.push([title.to_owned()].into_iter().chain(cells).collect());
    }

    /// Adds a line for each part that any row has.
    fn add_parts(&mut self, title: &str, unit: &str, decimals: usize, parts: fn(&Row) -> &BTreeMap<String, f64>) {
        for part in BTreeSet::from_iter(self.rows.iter().flat_map(|row| parts(row).keys())) {
            self.add(&format!("{title}: {part}, {unit}"), decimals, |row| {
                parts(row).get(part).copied()
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_is_measured_from_day_35() {
        let first_of = |days: &[f64]| {
            let rows = days.iter().map(|&days| Row {
                days: Some(days),
                ..Row::default()
            });
            first_steady(&Vec::from_iter(rows))
        };
        assert_eq!(first_of(&[9.7, 36.3, 50.0, 69.7]), Some(1));
        assert_eq!(first_of(&[9.7, 69.7]), None);
        assert_eq!(first_steady(&[Row::default(), Row::default()]), None);
    }
}
