//! Measures the decision log's growth rate, so that background work can back off under load.

use std::time::Duration;

use tokio::time::Instant;

/// Above this rate, the log counts as busy.
const BUSY_ENTRIES_PER_SEC: f64 = 1500.0;
/// A busy log stays busy above this rate. Otherwise one slow sample starts background work that keeps the rate low.
const STILL_BUSY_ENTRIES_PER_SEC: f64 = BUSY_ENTRIES_PER_SEC / 2.0;
/// Shorter intervals give no meaningful rate, and are rounded up to this value.
const MIN_SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

/// Estimates the log's growth rate from periodic samples of its size.
#[derive(Debug)]
pub struct LogLoad {
    size: u64,
    sampled_at: Instant,
    is_busy: bool,
}

impl LogLoad {
    /// Starts measuring at this size of the log.
    pub fn new(size: u64) -> Self {
        Self {
            size,
            sampled_at: Instant::now(),
            is_busy: false,
        }
    }

    /// Records the current log size and returns whether the log was busy since the previous sample.
    pub fn check_busy(&mut self, size: u64) -> bool {
        let previous = std::mem::replace(self, Self::new(size));
        let interval = (self.sampled_at - previous.sampled_at).max(MIN_SAMPLE_INTERVAL);
        let threshold = if previous.is_busy {
            STILL_BUSY_ENTRIES_PER_SEC
        } else {
            BUSY_ENTRIES_PER_SEC
        };
        self.is_busy = size.saturating_sub(previous.size) as f64 > threshold * interval.as_secs_f64();
        self.is_busy
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn busy_depends_on_rate_since_previous_sample() {
        let mut load = LogLoad::new(1000);
        tokio::time::advance(Duration::from_secs(2)).await;
        assert!(!load.check_busy(1000 + 2 * BUSY_ENTRIES_PER_SEC as u64));
        tokio::time::advance(Duration::from_secs(2)).await;
        assert!(load.check_busy(1000 + 4 * BUSY_ENTRIES_PER_SEC as u64 + 1));
        // A few entries between back-to-back samples must not count as a high rate.
        assert!(!load.check_busy(1000 + 4 * BUSY_ENTRIES_PER_SEC as u64 + 20));
        tokio::time::advance(Duration::from_secs(2)).await;
        assert!(!load.check_busy(500), "a snapshot of another ledger was installed");
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_log_stays_busy_until_its_rate_has_halved() {
        let (mut load, mut size) = (LogLoad::new(0), 0);
        for (rate, is_busy) in [(1000, false), (2000, true), (1000, true), (700, false), (1000, false)] {
            tokio::time::advance(Duration::from_secs(1)).await;
            size += rate;
            assert_eq!(load.check_busy(size), is_busy, "{rate}");
        }
    }
}
