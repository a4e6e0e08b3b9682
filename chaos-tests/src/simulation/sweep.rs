//! Runs a range of seeds in parallel, one process per core.

use std::time::{Duration, Instant};

use futures::StreamExt as _;

use super::outcome::Outcome;
use super::process::Simulator;
use super::summary::Summary;

/// The seeds to run and when to stop.
#[derive(Debug, Clone)]
pub struct Sweep {
    /// The first seed.
    pub first: u64,
    /// Number of seeds, or `None` for no limit.
    pub seeds: Option<u64>,
    /// Whether to stop at the first failing seed.
    pub until_failure: bool,
    /// No new seed is started after this much time.
    pub at_most: Option<Duration>,
}

/// Runs the seeds and calls `on_outcome` as each one finishes.
///
/// # Errors
/// Fails if the simulator cannot be run. Invariant violations are reported in the summary instead.
pub async fn sweep(
    simulator: &Simulator,
    plan: &Sweep,
    mut on_outcome: impl FnMut(&Outcome),
) -> anyhow::Result<Summary> {
    let started = Instant::now();
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let kinds = simulator.fault_kinds().await?;
    let mut summary = Summary::new(kinds, simulator.coverage_points().await?, cores);
    let end = plan.seeds.map_or(u64::MAX, |seeds| plan.first.saturating_add(seeds));
    let seeds = (plan.first..end).take_while(|_| plan.at_most.is_none_or(|limit| started.elapsed() < limit));
    let runs = futures::stream::iter(seeds).map(|seed| simulator.run(seed, None, None));
    let mut runs = std::pin::pin!(runs.buffer_unordered(cores));
    while let Some(outcome) = runs.next().await {
        let outcome = outcome?;
        on_outcome(&outcome);
        let failed = !outcome.violations.is_empty();
        summary.add(outcome);
        if failed && plan.until_failure {
            break;
        }
    }
    summary.finish(started.elapsed());
    Ok(summary)
}
