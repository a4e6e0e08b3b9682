//! Limits and retries an actor's background analyses of stored readings.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures::FutureExt as _;
use tokio::time::{Instant, timeout};

use crate::services::BlobError;

/// Two jobs may run at once, so that one slow job does not delay all the others.
const CONCURRENT_MAX: usize = 2;
/// Time limit for one job. Allows for fetching files from another node, waiting for a busy decoder, and running
/// external algorithms.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Delay after a job's first attempt. Doubles with each further attempt.
const RETRY_DELAY: Duration = Duration::from_millis(500);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(60);

/// Tracks running and recently attempted jobs. The backoff also applies after success, because a job still appears
/// pending until its result reaches the local replica, and stays pending if the ledger refuses the result.
pub(crate) struct AnalysisJobs<K> {
    running: BTreeSet<K>,
    /// The number of attempts, and the earliest time for the next one.
    attempted: BTreeMap<K, (u32, Instant)>,
}

impl<K: Ord> AnalysisJobs<K> {
    pub(crate) fn new() -> Self {
        Self {
            running: BTreeSet::new(),
            attempted: BTreeMap::new(),
        }
    }

    pub(crate) fn has_capacity(&self) -> bool {
        self.running.len() < CONCURRENT_MAX
    }

    /// Marks a job as running. Returns `false` if it cannot start yet.
    pub(crate) fn try_start(&mut self, key: K) -> bool {
        let is_due = self
            .attempted
            .get(&key)
            .is_none_or(|(_, not_before)| *not_before <= Instant::now());
        is_due && self.has_capacity() && self.running.insert(key)
    }

    /// Marks a job as finished and returns its attempt count.
    pub(crate) fn finish(&mut self, key: K) -> u32 {
        self.running.remove(&key);
        let previous_attempts = self.attempted.get(&key).map_or(0, |(attempts, _)| *attempts);
        self.attempted
            .retain(|_, (_, not_before)| not_before.elapsed() < 2 * TIMEOUT);
        let delay = RETRY_DELAY
            .saturating_mul(2_u32.saturating_pow(previous_attempts))
            .min(RETRY_DELAY_MAX);
        self.attempted
            .insert(key, (previous_attempts + 1, Instant::now() + delay));
        previous_attempts + 1
    }
}

/// Turns a timeout or a decoder's panic into an error, so that the job always ends.
pub(crate) async fn run_guarded<T>(job: impl Future<Output = Result<T, BlobError>>) -> Result<T, BlobError> {
    match timeout(TIMEOUT, AssertUnwindSafe(job).catch_unwind()).await {
        Ok(Ok(result)) => result,
        Ok(Err(_)) => Err(BlobError("the analysis crashed".to_owned())),
        Err(_) => Err(BlobError("the analysis timed out".to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn failing_job_backs_off_exponentially_and_frees_its_slot() {
        let mut jobs = AnalysisJobs::new();
        assert_eq!([1, 1, 2, 3].map(|key| jobs.try_start(key)), [true, false, true, false]);
        for (attempt, delay_ms) in [(1, 500), (2, 1000), (3, 2000)] {
            assert_eq!(jobs.finish(1), attempt);
            tokio::time::advance(Duration::from_millis(delay_ms - 1)).await;
            assert!(jobs.has_capacity() && !jobs.try_start(1));
            tokio::time::advance(Duration::from_millis(1)).await;
            assert!(jobs.try_start(1));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_job_that_panics_or_hangs_ends_with_an_error() {
        assert_eq!(
            run_guarded::<()>(async { panic!("a broken decoder") })
                .await
                .unwrap_err()
                .0,
            "the analysis crashed"
        );
        assert_eq!(
            run_guarded::<()>(std::future::pending()).await.unwrap_err().0,
            "the analysis timed out"
        );
    }
}
