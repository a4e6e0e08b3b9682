//! Measures the decision log's growth rate, so that background work can back off under load.

use std::time::Duration;

use tokio::time::Instant;

/// Above this rate, the log counts as busy.
const BUSY_ENTRIES_PER_SEC: f64 = 1500.0;
/// Shorter intervals give no meaningful rate, and are rounded up to this value.
const MIN_SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

/// Estimates the log's growth rate from periodic samples of its size.
#[derive(Debug)]
pub struct LogLoad {
    size: u64,
    sampled_at: Instant,
}

impl LogLoad {
    /// Starts measuring at this size of the log.
    pub fn new(size: u64) -> Self {
        let sampled_at = Instant::now();
        Self { size, sampled_at }
    }

    /// Records the current log size and returns whether the log was busy since the previous sample.
    pub fn check_busy(&mut self, size: u64) -> bool {
        let previous_sample = std::mem::replace(self, Self::new(size));
        let new_entries = size.saturating_sub(previous_sample.size) as f64;
        new_entries
            > BUSY_ENTRIES_PER_SEC
                * (self.sampled_at - previous_sample.sampled_at)
                    .max(MIN_SAMPLE_INTERVAL)
                    .as_secs_f64()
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
}
