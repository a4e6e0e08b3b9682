//! Tracks one model's health from probe results, request outcomes and latency.

use std::collections::BTreeMap;
use std::time::Duration;

use portcullis_detectors::algorithm::{Cause, Failure};
use tokio::time::Instant;

use crate::telemetry::metric::Spread;

/// Consecutive failures after which a model is unhealthy.
const PROBES_FAILED: u32 = 2;
const REQUESTS_FAILED: u32 = 3;
/// Request failures must expire: once a node's lanes have moved away, no successful request would reset them.
const REMEMBERED: Duration = Duration::from_secs(600);
const LATENCY_BOUNDS_S: &[f64] = &[0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0];

#[derive(Debug)]
pub(super) struct Health {
    /// Whether a policy currently uses the model.
    pub(super) in_use: bool,
    pub(super) outcomes: BTreeMap<&'static str, u64>,
    pub(super) latency: Spread,
    probes: Option<Streak>,
    requests: Option<Streak>,
}

#[derive(Debug)]
struct Streak {
    count: u32,
    last: Failure,
    at: Instant,
}

impl Default for Health {
    fn default() -> Self {
        Self {
            in_use: false,
            outcomes: BTreeMap::from([("ok", 0)]),
            latency: Spread::over(LATENCY_BOUNDS_S),
            probes: None,
            requests: None,
        }
    }
}

fn extend(streak: &mut Option<Streak>, failure: Option<Failure>) {
    let count = streak.as_ref().map_or(1, |streak| streak.count.saturating_add(1));
    let at = Instant::now();
    *streak = failure.map(|last| Streak { count, last, at });
}

impl Health {
    pub(super) fn probed(&mut self, failure: Option<Failure>) {
        self.in_use = true;
        let recovered = failure.is_none() && self.probes.is_some();
        extend(&mut self.probes, failure);
        if recovered {
            self.requests = None;
        }
    }

    pub(super) fn requested(&mut self, outcome: Result<Duration, &Failure>) {
        let word = outcome.map_or_else(|failure| failure.cause.as_str(), |_| "ok");
        *self.outcomes.entry(word).or_default() += 1;
        if let Ok(latency) = outcome {
            self.latency.add(latency.as_secs_f64(), None);
        }
        extend(&mut self.requests, outcome.err().cloned());
    }

    /// Marks the model as unused and clears its failures.
    pub(super) fn retire(&mut self) {
        (self.in_use, self.probes, self.requests) = (false, None, None);
    }

    /// Returns the latest failure if the model is unhealthy.
    pub(super) fn problem(&self) -> Option<&Failure> {
        let requests = self.requests.as_ref();
        let requests = requests.filter(|streak| streak.count >= REQUESTS_FAILED && streak.at.elapsed() < REMEMBERED);
        self.failed_probes().or(requests).map(|streak| &streak.last)
    }

    /// Whether the circuit breaker is open. Only a stalled server makes lanes wait; other failures return at once.
    pub(super) fn is_stalled(&self) -> bool {
        self.failed_probes()
            .is_some_and(|streak| streak.last.cause == Cause::Timeout)
    }

    fn failed_probes(&self) -> Option<&Streak> {
        self.probes.as_ref().filter(|streak| streak.count >= PROBES_FAILED)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_breaker_opens_after_two_timed_out_probes_and_closes_with_one_that_succeeds() {
        let (mut health, timeout) = (Health::default(), Cause::Timeout.because("late"));
        health.probed(Some(timeout.clone()));
        assert!(!health.is_stalled() && health.problem().is_none());
        health.probed(Some(timeout.clone()));
        assert!(health.is_stalled());
        for _ in 0..REQUESTS_FAILED {
            health.requested(Err(&timeout));
        }
        health.probed(None);
        assert!(!health.is_stalled() && health.problem().is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_ready_model_that_keeps_returning_nan_is_out_of_order_for_a_while() {
        let (mut health, nan) = (Health::default(), Cause::BadOutput.because("NaN"));
        for _ in 0..REQUESTS_FAILED {
            assert_eq!(health.problem(), None);
            health.requested(Err(&nan));
            health.probed(None);
        }
        assert_eq!((health.problem(), health.is_stalled()), (Some(&nan), false));
        tokio::time::advance(REMEMBERED).await;
        assert_eq!(health.problem(), None);
    }
}
