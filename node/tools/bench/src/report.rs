//! Benchmark output: results, ratios and machine details. The serialized field names are part of the command's
//! interface.

use std::time::Duration;

use portcullis_command::layout::{Column, Layout};
use serde::Serialize;
use serde_json::{Value, json};

use super::machine::Machine;
use super::stages::StageLatencies;
use super::tally::Tally;

/// The result for one system under one workload.
#[derive(Debug, Clone, Serialize)]
pub(super) struct LoadResult {
    pub(super) system: String,
    pub(super) mode: String,
    /// The number of clients or, for a stream, of batches in flight.
    pub(super) clients: u32,
    /// Commands in one request.
    pub(super) batch: u32,
    /// Successful commands per second.
    pub(super) ops_per_s: f64,
    /// Latency from a request's scheduled send time to its response, in microseconds.
    pub(super) p50_us: u64,
    pub(super) p99_us: u64,
    pub(super) max_us: u64,
    /// The number of failed requests.
    pub(super) failed: u64,
    /// The error of the first failed request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) first_failure: Option<String>,
    /// Total server CPU time per command until the servers have caught up, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) server_cpu_us: Option<f64>,
    /// Load generator CPU time per command, in microseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) load_cpu_us: Option<f64>,
    /// Time from the end of the load until the servers have caught up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) catch_up_s: Option<f64>,
}

/// The Portcullis result divided by the baseline's.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Ratio {
    pub(super) mode: String,
    pub(super) clients: u32,
    pub(super) ops_per_s: f64,
    pub(super) p50: f64,
    pub(super) p99: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) server_cpu: Option<f64>,
}

/// How long writes paused during one system's failovers.
#[derive(Debug, Clone, Serialize)]
pub(super) struct PauseResult {
    pub(super) system: String,
    pub(super) mode: String,
    pub(super) rounds: u64,
    pub(super) p50_ms: f64,
    pub(super) p99_ms: f64,
    pub(super) max_ms: f64,
    /// The slowest 4 KiB write with fdatasync on the same disk during the run.
    pub(super) disk_max_ms: f64,
    /// Acknowledged writes.
    pub(super) acked: u64,
    /// Acknowledged writes that are missing at the end.
    pub(super) acked_lost: u64,
    /// Requests that took effect more than once.
    pub(super) applied_twice: u64,
    /// The number of requests that never succeeded.
    pub(super) failed: u64,
    pub(super) replicas_agree: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) first_failure: Option<String>,
    #[serde(skip)]
    pauses: Vec<Duration>,
}

/// The result rows of a benchmark.
#[derive(Debug, Clone, Serialize)]
#[serde(untagged)]
pub(super) enum Results {
    /// Throughput and latency.
    Load(Vec<LoadResult>),
    /// Write pauses during failovers.
    Pauses(Vec<PauseResult>),
}

/// The result of one round: request statistics, and the CPU time per command of the servers and the load generator.
pub(super) struct Round {
    pub(super) tally: Tally,
    pub(super) server_cpu_us: Option<f64>,
    pub(super) load_cpu_us: Option<f64>,
    pub(super) catch_up_s: Option<f64>,
}

/// The complete output of a benchmark.
#[derive(Debug, Clone)]
pub(super) struct Report {
    pub(super) rows: Results,
    pub(super) ratios: Vec<Ratio>,
    /// Commit latency by stage, for systems that report it.
    pub(super) stages: Vec<StageLatencies>,
    pub(super) machine: Machine,
    /// Failed correctness checks. The command fails if there are any.
    pub(super) violations: Vec<String>,
}

impl Round {
    pub(super) fn without_cpu(tally: Tally) -> Self {
        Self {
            tally,
            server_cpu_us: None,
            load_cpu_us: None,
            catch_up_s: None,
        }
    }
}

impl PauseResult {
    pub(super) fn new(system: &str, mode: &str) -> Self {
        Self {
            system: system.to_owned(),
            mode: mode.to_owned(),
            rounds: 0,
            p50_ms: 0.0,
            p99_ms: 0.0,
            max_ms: 0.0,
            disk_max_ms: 0.0,
            acked: 0,
            acked_lost: 0,
            applied_twice: 0,
            failed: 0,
            replicas_agree: false,
            first_failure: None,
            pauses: Vec::new(),
        }
    }

    /// Records a pause and updates the quantiles.
    pub(super) fn record(&mut self, pause: Duration) {
        self.pauses.push(pause);
        self.pauses.sort_unstable();
        self.rounds += 1;
        // Nearest-rank method: each quantile is an actual sample, even with few samples.
        let quantile_ms = |quantile: f64| {
            let rank = ((self.pauses.len() as f64 * quantile).ceil() as usize).max(1);
            to_ms(self.pauses[rank - 1])
        };
        (self.p50_ms, self.p99_ms, self.max_ms) = (quantile_ms(0.5), quantile_ms(0.99), quantile_ms(1.0));
    }

    pub(super) fn set_max_disk_latency(&mut self, longest: Duration) {
        self.disk_max_ms = to_ms(longest);
    }

    /// Returns a message for each failed correctness check.
    pub(super) fn violations(&self) -> Vec<String> {
        let mut violations = Vec::new();
        let mut report_if = |is_violated: bool, message: String| {
            if is_violated {
                violations.push(format!("{} {}: {message}", self.system, self.mode));
            }
        };
        report_if(
            self.acked_lost > 0,
            format!("{} acknowledged writes are lost", self.acked_lost),
        );
        report_if(
            self.applied_twice > 0,
            format!("{} writes took effect twice", self.applied_twice),
        );
        report_if(!self.replicas_agree, "the replicas differ".to_owned());
        let error = self.first_failure.as_deref().unwrap_or("no answer");
        report_if(self.failed > 0, format!("{} requests failed: {error}", self.failed));
        violations
    }
}

impl Results {
    /// Appends load results. Does nothing for the other variants.
    pub(super) fn extend_load_rows(&mut self, rows: impl IntoIterator<Item = LoadResult>) {
        if let Self::Load(existing) = self {
            existing.extend(rows);
        }
    }

    fn to_text(&self, layout: Layout) -> String {
        match self {
            Self::Load(results) => load_table(results, layout),
            Self::Pauses(results) => pause_table(results, layout),
        }
    }
}

impl LoadResult {
    /// Combines several rounds into one result. Each figure is the median over the rounds, except that `max_us` is the
    /// maximum and `failed` is the sum.
    pub(super) fn from_rounds(system: &str, mode: &str, clients: u32, batch: u32, rounds: &[Round]) -> Self {
        let median_of = |value: &dyn Fn(&Round) -> Option<f64>| median(rounds.iter().filter_map(value).collect());
        let round_to_u64 = |value: Option<f64>| value.unwrap_or(0.0).round() as u64;
        Self {
            system: system.to_owned(),
            mode: mode.to_owned(),
            clients,
            batch,
            ops_per_s: round_to_tenth(median_of(&|round| Some(round.tally.per_second())).unwrap_or(0.0)),
            p50_us: round_to_u64(median_of(&|round| Some(round.tally.latency_us(0.5) as f64))),
            p99_us: round_to_u64(median_of(&|round| Some(round.tally.latency_us(0.99) as f64))),
            max_us: rounds
                .iter()
                .map(|round| round.tally.max_latency_us())
                .max()
                .unwrap_or(0),
            failed: rounds.iter().map(|round| round.tally.failures()).sum(),
            first_failure: rounds
                .iter()
                .find(|round| round.tally.failures() > 0)
                .map(|round| round.tally.first_failure().to_owned()),
            server_cpu_us: median_of(&|round| round.server_cpu_us).map(round_to_tenth),
            load_cpu_us: median_of(&|round| round.load_cpu_us).map(round_to_tenth),
            catch_up_s: median_of(&|round| round.catch_up_s).map(round_to_tenth),
        }
    }
}

impl Ratio {
    /// Divides `ours` by `other`.
    pub(super) fn between(ours: &LoadResult, other: &LoadResult) -> Self {
        let divide = |a: f64, b: f64| (a / b.max(f64::MIN_POSITIVE) * 1000.0).round() / 1000.0;
        Self {
            mode: ours.mode.clone(),
            clients: ours.clients,
            ops_per_s: divide(ours.ops_per_s, other.ops_per_s),
            p50: divide(ours.p50_us as f64, other.p50_us as f64),
            p99: divide(ours.p99_us as f64, other.p99_us as f64),
            server_cpu: ours.server_cpu_us.zip(other.server_cpu_us).map(|(a, b)| divide(a, b)),
        }
    }
}

impl Report {
    pub(super) fn new(machine: Machine) -> Self {
        Self {
            rows: Results::Load(Vec::new()),
            ratios: Vec::new(),
            stages: Vec::new(),
            machine,
            violations: Vec::new(),
        }
    }

    pub(super) fn to_json(&self) -> Value {
        json!({ "rows": self.rows, "ratios": self.ratios, "stages": self.stages, "machine": self.machine })
    }

    pub(super) fn to_text(&self, layout: Layout) -> String {
        let mut parts = vec![self.rows.to_text(layout)];
        if !self.ratios.is_empty() {
            parts.push(ratio_table(&self.ratios, layout));
        }
        if !self.stages.is_empty() {
            parts.push(stage_table(&self.stages, layout));
        }
        parts.push(layout.key_values(&self.machine.summary_lines()));
        parts.join("\n\n")
    }
}

fn ratio_table(ratios: &[Ratio], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("PORTCULLIS / OTHER"),
        Column::key("CLIENTS").numeric(),
        Column::key("PER SECOND").numeric(),
        Column::main("P50").numeric(),
        Column::main("P99").numeric(),
        Column::main("SERVER CPU").numeric(),
    ];
    let rows = ratios.iter().map(|ratio| {
        let [rate, p50, p99] = [ratio.ops_per_s, ratio.p50, ratio.p99].map(|value| format!("{value:.2}"));
        let cpu = ratio.server_cpu.map_or(String::new(), |value| format!("{value:.2}"));
        vec![ratio.mode.clone(), ratio.clients.to_string(), rate, p50, p99, cpu]
    });
    layout.table(&COLUMNS, rows.collect())
}

/// Formats microseconds as milliseconds.
fn format_ms(us: u64) -> String {
    format!("{:.2}", us as f64 / 1000.0)
}

fn load_table(results: &[LoadResult], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 12] = [
        Column::key("SYSTEM"),
        Column::key("MODE"),
        Column::key("CLIENTS").numeric(),
        Column::key("PER SECOND").numeric(),
        Column::main("P50 MS").numeric(),
        Column::main("P99 MS").numeric(),
        Column::main("FAILED").numeric(),
        Column::extra("MAX MS").numeric(),
        Column::extra("BATCH").numeric(),
        Column::extra("SERVER CPU US").numeric(),
        Column::extra("CLIENT CPU US").numeric(),
        Column::extra("CATCH-UP S").numeric(),
    ];
    let or_dash = |value: Option<f64>| value.map_or("-".to_owned(), |value| format!("{value:.1}"));
    let rows = results.iter().map(|result| {
        vec![
            result.system.clone(),
            result.mode.clone(),
            result.clients.to_string(),
            format!("{:.0}", result.ops_per_s),
            format_ms(result.p50_us),
            format_ms(result.p99_us),
            result.failed.to_string(),
            format_ms(result.max_us),
            result.batch.to_string(),
            or_dash(result.server_cpu_us),
            or_dash(result.load_cpu_us),
            or_dash(result.catch_up_s),
        ]
    });
    let mut lines = vec![layout.table(&COLUMNS, rows.collect())];
    for result in results {
        if let Some(error) = &result.first_failure {
            let line = format!("First failure of {} {}: {error}", result.system, result.mode);
            lines.push(layout.paragraph(&line));
        }
    }
    lines.join("\n")
}

fn stage_table(stages: &[StageLatencies], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("TIME ON THE LEADER, US"),
        Column::key("QUEUE").numeric(),
        Column::key("AGREE").numeric(),
        Column::key("APPLY").numeric(),
        Column::key("ANSWER").numeric(),
        Column::extra("COMMANDS PER ENTRY").numeric(),
    ];
    let rows = stages.iter().map(|row| {
        let times = [
            row.queue_us,
            row.agree_us,
            row.apply_us,
            row.answer_us,
            row.commands_per_entry,
        ];
        let clients = std::iter::once(format!("{} clients", row.clients));
        clients.chain(times.map(|value| format!("{value:.1}"))).collect()
    });
    layout.table(&COLUMNS, rows.collect())
}

/// Converts to milliseconds, rounded to two decimals.
fn to_ms(time: Duration) -> f64 {
    (time.as_secs_f64() * 100_000.0).round() / 100.0
}

fn pause_table(results: &[PauseResult], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 12] = [
        Column::key("SYSTEM"),
        Column::key("MODE"),
        Column::key("P50 MS").numeric(),
        Column::key("MAX MS").numeric(),
        Column::main("P99 MS").numeric(),
        Column::main("LOST").numeric(),
        Column::main("FAILED").numeric(),
        Column::main("REPLICAS"),
        Column::extra("ROUNDS").numeric(),
        Column::extra("WRITES").numeric(),
        Column::extra("APPLIED TWICE").numeric(),
        Column::extra("DISK MAX MS").numeric(),
    ];
    let rows = results.iter().map(|result| {
        vec![
            result.system.clone(),
            result.mode.clone(),
            format!("{:.1}", result.p50_ms),
            format!("{:.1}", result.max_ms),
            format!("{:.1}", result.p99_ms),
            result.acked_lost.to_string(),
            result.failed.to_string(),
            if result.replicas_agree { "agree" } else { "DIFFER" }.to_owned(),
            result.rounds.to_string(),
            result.acked.to_string(),
            result.applied_twice.to_string(),
            format!("{:.1}", result.disk_max_ms),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

/// Returns the median, averaging the two middle values if the count is even.
fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    let (upper, lower) = (values.len() / 2, values.len().checked_sub(1)? / 2);
    Some((values[lower] + values[upper]) / 2.0)
}

fn round_to_tenth(value: f64) -> f64 {
    (value * 10.0).round() / 10.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_table_shows_milliseconds_and_first_failure() {
        let result = LoadResult {
            system: "portcullis".to_owned(),
            mode: "commit".to_owned(),
            clients: 64,
            batch: 1,
            ops_per_s: 4688.2,
            p50_us: 13_204,
            p99_us: 31_000,
            max_us: 90_000,
            failed: 1,
            first_failure: Some("no answer".to_owned()),
            server_cpu_us: Some(65.2),
            load_cpu_us: None,
            catch_up_s: None,
        };
        let expected = "\
SYSTEM      MODE    CLIENTS  PER SECOND  P50 MS  P99 MS  FAILED  MAX MS  BATCH
portcullis  commit       64        4688   13.20   31.00       1   90.00      1
(no room for SERVER CPU US; -o json has everything)
First failure of portcullis commit: no answer";
        assert_eq!(load_table(&[result], Layout::terminal(80)), expected);
    }

    #[test]
    fn median_of_empty_odd_and_even_input() {
        assert_eq!(median(vec![]), None);
        assert_eq!(median(vec![3.0]), Some(3.0));
        assert_eq!(median(vec![9.0, 1.0]), Some(5.0));
        assert_eq!(median(vec![9.0, 1.0, 2.0]), Some(2.0));
    }
}
