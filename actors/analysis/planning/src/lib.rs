//! Simulates lane queues: for a terminal's [`outlook`], and to compare the cluster's planner with simpler strategies.
//!
//! Recorded or generated arrivals are dispatched to lanes that support different modalities, close and fail. Every
//! strategy gets the same arrivals, pass durations, failures and absent trucks. As in production, the next container is
//! called to a lane while the current one is being scanned.

mod arrivals;
mod bound;
mod dispatch;
pub mod duties;
mod lanes;
pub mod outlook;
mod port;
mod sizing;

use serde::Serialize;

pub use arrivals::{Arrival, InputError, Traffic, read_arrivals};
pub use dispatch::DispatchStrategy;
pub use lanes::{Breakdowns, Conditions, LaneModel, read_lanes};
pub use sizing::{Demand, fewest_lanes};

/// Results for one dispatch strategy.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct DispatchReport {
    /// Name of the dispatch strategy.
    pub sending: &'static str,
    /// Time from when a container is ready until its pass starts, in minutes.
    pub wait_minutes: WaitStats,
    /// Share of containers with a deadline that missed it. `None` if no container has a deadline.
    pub late: Option<f64>,
    /// Minutes per day that lanes were idle while a compatible container was waiting, summed over all lanes.
    pub idle_minutes_a_day: f64,
    /// Mean number of times that a container was called to a lane again, because its lane failed or its truck was
    /// absent. The new lane may be the same one.
    pub moves: f64,
}

/// Waiting time statistics, in minutes.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct WaitStats {
    /// The mean.
    pub mean: f64,
    /// The 95th percentile.
    pub p95: f64,
    /// The 99th percentile.
    pub p99: f64,
    /// The longest.
    pub max: f64,
}

/// Simulation results for all dispatch strategies.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ScheduleReport {
    /// Number of arrivals in the largest run.
    pub containers: u64,
    /// Number of runs, each with its own seed. Statistics are pooled over all runs.
    pub runs: u64,
    /// Number of lanes.
    pub lanes: u64,
    /// A lower bound on `late` for any plan under [`Conditions::STEADY`]. `None` if no container has a deadline.
    pub late_bound: Option<f64>,
    /// Results per strategy, starting with the cluster's planner.
    pub by_sending: Vec<DispatchReport>,
}

/// Simulates every `(seed, arrivals)` run under every dispatch strategy. Runs differ in their seeds, and in their
/// arrivals if those are generated.
pub fn compare_strategies(runs: &[(u64, Vec<Arrival>)], lanes: &[LaneModel], conditions: Conditions) -> ScheduleReport {
    let by_strategy = DispatchStrategy::ALL.map(|strategy| {
        let mut stats = port::RunStats::default();
        for (seed, arrivals) in runs {
            stats.add(strategy.run(arrivals, lanes, conditions, *seed));
        }
        stats.report(strategy.as_str())
    });
    let all_arrivals = runs.iter().flat_map(|(_, arrivals)| arrivals);
    let deadlines = all_arrivals.filter(|arrival| arrival.due_ms.is_some()).count();
    let fewest_missed: usize = runs
        .iter()
        .map(|(_, arrivals)| bound::fewest_missed(arrivals, lanes))
        .sum();
    ScheduleReport {
        containers: runs
            .iter()
            .map(|(_, arrivals)| arrivals.len() as u64)
            .max()
            .unwrap_or(0),
        runs: runs.len() as u64,
        lanes: lanes.len() as u64,
        late_bound: (deadlines > 0).then(|| fewest_missed as f64 / deadlines as f64),
        by_sending: by_strategy.to_vec(),
    }
}

#[cfg(test)]
mod tests;
