//! Collects throughput, latency and failure statistics for a measurement window.

use std::time::Duration;

use hdrhistogram::Histogram;
use tokio::time::Instant;

/// Upper bound of the latency histogram, in microseconds.
const MAX_LATENCY_US: u64 = 600_000_000;

/// Statistics for one round of a benchmark. Latency covers every request that was due to be sent within the window,
/// even if its response arrived later. Throughput counts only responses that arrived within the window.
pub(super) struct Tally {
    pub(super) from: Instant,
    pub(super) until: Instant,
    completed_in_window: u64,
    latencies_us: Histogram<u64>,
    failed: u64,
    first_failure: Option<String>,
}

impl Default for Tally {
    fn default() -> Self {
        Self::new(Instant::now(), Instant::now())
    }
}

impl Tally {
    /// Creates an empty tally for the window `from..until`.
    pub(super) fn new(from: Instant, until: Instant) -> Self {
        Self {
            from,
            until,
            completed_in_window: 0,
            latencies_us: Histogram::new_with_bounds(1, MAX_LATENCY_US, 3)
                .unwrap_or_else(|_| unreachable!("the bounds and precision are valid")),
            failed: 0,
            first_failure: None,
        }
    }

    /// Records `count` successful commands that were due to be sent at `due` and completed at `done`.
    pub(super) fn record_success(&mut self, due: Instant, done: Instant, count: u64) {
        if done >= self.from && done < self.until {
            self.completed_in_window += count;
        }
        if due >= self.from && due < self.until {
            let latency = done.saturating_duration_since(due);
            let latency_us = u64::try_from(latency.as_micros()).unwrap_or(MAX_LATENCY_US);
            self.latencies_us.saturating_record_n(latency_us.max(1), count);
        }
    }

    /// Records an operation that completed at `at` with a known latency.
    pub(super) fn record_latency(&mut self, at: Instant, latency: Duration) {
        self.completed_in_window += u64::from(at >= self.from && at < self.until);
        let us = u64::try_from(latency.as_micros()).unwrap_or(MAX_LATENCY_US);
        self.latencies_us.saturating_record(us.max(1));
    }

    /// Records `count` failed requests. Only the first error is retained.
    pub(super) fn record_failure(&mut self, count: u64, error: String) {
        self.failed += count;
        self.first_failure.get_or_insert(error);
    }

    /// Merges another tally for the same window.
    pub(super) fn merge(&mut self, other: Self) {
        self.completed_in_window += other.completed_in_window;
        // Cannot fail, because both histograms have the same bounds.
        let _ = self.latencies_us.add(&other.latencies_us);
        if let Some(error) = other.first_failure {
            self.record_failure(other.failed, error);
        }
    }

    /// Returns the number of successes within the window.
    pub(super) fn successes(&self) -> u64 {
        self.completed_in_window
    }

    /// Returns the number of failed requests.
    pub(super) fn failures(&self) -> u64 {
        self.failed
    }

    /// Returns the error of the first failed request.
    pub(super) fn first_failure(&self) -> &str {
        self.first_failure.as_deref().unwrap_or("none failed")
    }

    /// Returns the number of successes per second.
    pub(super) fn per_second(&self) -> f64 {
        self.completed_in_window as f64 / self.window_length().as_secs_f64()
    }

    /// Returns the latency at `quantile` (0 to 1), in microseconds.
    pub(super) fn latency_us(&self, quantile: f64) -> u64 {
        self.latencies_us.value_at_quantile(quantile)
    }

    pub(super) fn max_latency_us(&self) -> u64 {
        self.latencies_us.max()
    }

    fn window_length(&self) -> Duration {
        self.until.saturating_duration_since(self.from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_responses_count_towards_latency_but_not_throughput() {
        let begin = Instant::now();
        let at = |ms| begin + Duration::from_millis(ms);
        let mut tally = Tally::new(at(100), at(1100));
        tally.record_success(at(50), at(60), 1);
        tally.record_success(at(99), at(101), 1);
        tally.record_success(at(200), at(210), 2);
        tally.record_success(at(1000), at(3000), 1);
        tally.record_failure(3, "gone".to_owned());
        tally.record_failure(1, "later".to_owned());
        assert_eq!((tally.successes(), tally.per_second()), (3, 3.0));
        assert_eq!((tally.failures(), tally.first_failure()), (4, "gone"));
        assert!(
            (9_990..=10_010).contains(&tally.latency_us(0.5)),
            "{}",
            tally.latency_us(0.5)
        );
        assert!(
            (1_990_000..=2_010_000).contains(&tally.max_latency_us()),
            "{}",
            tally.max_latency_us()
        );
    }
}
