//! Tracks one model's health from probe results, request outcomes and latency.

use std::collections::BTreeMap;
use std::time::Duration;

use portcullis_detectors::algorithm::{Cause, Failure};
use tokio::time::Instant;

use crate::telemetry::metric::HistogramData;

/// Consecutive failed probes after which a model is unhealthy.
const PROBE_FAILURE_THRESHOLD: u32 = 2;
/// Consecutive failed requests after which a model is unhealthy.
const REQUEST_FAILURE_THRESHOLD: u32 = 3;
/// Request failures must expire: once a node's lanes have moved away, no successful request would reset them.
const REQUEST_FAILURE_TTL: Duration = Duration::from_secs(600);
const LATENCY_BOUNDS_S: &[f64] = &[0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0];

#[derive(Debug)]
pub(super) struct Health {
    /// Whether a policy currently uses the model.
    pub(super) in_use: bool,
    pub(super) outcomes: BTreeMap<&'static str, u64>,
    pub(super) latency: HistogramData,
    probe_failures: Option<FailureStreak>,
    request_failures: Option<FailureStreak>,
}

#[derive(Debug)]
struct FailureStreak {
    count: u32,
    last: Failure,
    at: Instant,
}

impl Default for Health {
    fn default() -> Self {
        Self {
            in_use: false,
            outcomes: BTreeMap::from([("ok", 0)]),
            latency: HistogramData::with_bounds(LATENCY_BOUNDS_S),
            probe_failures: None,
            request_failures: None,
        }
    }
}

fn update_streak(streak: &mut Option<FailureStreak>, failure: Option<Failure>) {
    let count = streak.as_ref().map_or(1, |streak| streak.count.saturating_add(1));
    let at = Instant::now();
    *streak = failure.map(|last| FailureStreak { count, last, at });
}

impl Health {
    pub(super) fn record_probe(&mut self, failure: Option<Failure>) {
        self.in_use = true;
        let recovered = failure.is_none() && self.probe_failures.is_some();
        update_streak(&mut self.probe_failures, failure);
        if recovered {
            self.request_failures = None;
        }
    }

    pub(super) fn record_request(&mut self, outcome: Result<Duration, &Failure>) {
        let label = outcome.map_or_else(|failure| failure.cause.as_str(), |_| "ok");
        *self.outcomes.entry(label).or_default() += 1;
        if let Ok(latency) = outcome {
            self.latency.add(latency.as_secs_f64(), None);
        }
        update_streak(&mut self.request_failures, outcome.err().cloned());
    }

    /// Marks the model as unused and clears its failures.
    pub(super) fn retire(&mut self) {
        (self.in_use, self.probe_failures, self.request_failures) = (false, None, None);
    }

    /// Returns the latest failure if the model is unhealthy.
    pub(super) fn problem(&self) -> Option<&Failure> {
        let requests = self.request_failures.as_ref();
        let requests = requests
            .filter(|streak| streak.count >= REQUEST_FAILURE_THRESHOLD && streak.at.elapsed() < REQUEST_FAILURE_TTL);
        self.failed_probes().or(requests).map(|streak| &streak.last)
    }

    /// Whether the circuit breaker is open. It opens only when probes time out. A request to a stalled server would
    /// make a lane wait, whereas other failures return at once.
    pub(super) fn is_stalled(&self) -> bool {
        self.failed_probes()
            .is_some_and(|streak| streak.last.cause == Cause::Timeout)
    }

    fn failed_probes(&self) -> Option<&FailureStreak> {
        self.probe_failures
            .as_ref()
            .filter(|streak| streak.count >= PROBE_FAILURE_THRESHOLD)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn breaker_opens_after_two_probe_timeouts_and_closes_on_success() {
        let (mut health, timeout) = (Health::default(), Cause::Timeout.with_detail("late"));
        health.record_probe(Some(timeout.clone()));
        assert!(!health.is_stalled() && health.problem().is_none());
        health.record_probe(Some(timeout.clone()));
        assert!(health.is_stalled());
        for _ in 0..REQUEST_FAILURE_THRESHOLD {
            health.record_request(Err(&timeout));
        }
        health.record_probe(None);
        assert!(!health.is_stalled() && health.problem().is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn repeated_nan_marks_a_ready_model_unhealthy_until_failures_expire() {
        let (mut health, nan) = (Health::default(), Cause::BadOutput.with_detail("NaN"));
        for _ in 0..REQUEST_FAILURE_THRESHOLD {
            assert_eq!(health.problem(), None);
            health.record_request(Err(&nan));
            health.record_probe(None);
        }
        assert_eq!((health.problem(), health.is_stalled()), (Some(&nan), false));
        tokio::time::advance(REQUEST_FAILURE_TTL).await;
        assert_eq!(health.problem(), None);
    }
}
