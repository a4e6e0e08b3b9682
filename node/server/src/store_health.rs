//! Tracks faults in this node's stores. Heartbeats report them to `cluster status` and to the leader, which raises
//! alarms.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_domain::store_fault::{StoreCondition, StoreFault, StoreKind};
use tokio::time::Instant;

/// Each fault with the time of its last report.
type Faults = BTreeMap<(StoreKind, StoreCondition), (StoreFault, Instant)>;

/// The active store faults of one process. Clones share state.
#[derive(Debug, Clone, Default)]
pub(crate) struct StoreHealth(Arc<Mutex<Faults>>);

impl StoreHealth {
    fn lock(&self) -> MutexGuard<'_, Faults> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a fault. Repeated reports retain the first cause, so that varying error texts do not raise the alarm
    /// again.
    pub(crate) fn report(&self, store: StoreKind, condition: StoreCondition, cause: &str) {
        let now = Instant::now();
        let first = || {
            tracing::error!(
                store = store.directory(),
                ?condition,
                cause,
                "a store has a fault; see `portcullis cluster status`"
            );
            (StoreFault::new(store, condition, cause), now)
        };
        self.lock().entry((store, condition)).or_insert_with(first).1 = now;
    }

    /// Clears a fault unless it was reported within the last `quiet_period`.
    pub(crate) fn clear(&self, store: StoreKind, condition: StoreCondition, quiet: Duration) {
        let mut faults = self.lock();
        if faults
            .get(&(store, condition))
            .is_some_and(|(_, last)| last.elapsed() >= quiet)
        {
            faults.remove(&(store, condition));
            tracing::info!(store = store.directory(), ?condition, "store fault cleared");
        }
    }

    /// Records the result of a complete check. Its cause replaces an earlier one, which may name a file that was repaired.
    pub(crate) fn set(&self, store: StoreKind, condition: StoreCondition, cause: Option<&str>) {
        let Some(cause) = cause else {
            return self.clear(store, condition, Duration::ZERO);
        };
        self.report(store, condition, cause);
        self.lock().insert(
            (store, condition),
            (StoreFault::new(store, condition, cause), Instant::now()),
        );
    }

    /// Returns the most severe fault of each store.
    pub(crate) fn faults(&self) -> Vec<StoreFault> {
        let mut faults = Vec::from_iter(self.lock().values().map(|(fault, _)| fault.clone()));
        faults.dedup_by_key(|fault| fault.store);
        faults
    }
}

/// Delays the first scrub so that it does not compete with startup.
pub(crate) const FIRST_SCRUB_AFTER: Duration = Duration::from_secs(5);

/// Returns the pause before the next scrub: 1,000 times the last scrub's duration, clamped to between a minute and a
/// day.
pub(crate) fn scrub_interval(took: Duration) -> Duration {
    (took * 1000).clamp(Duration::from_secs(60), Duration::from_secs(24 * 3600))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_worst_fault_shows_with_its_first_cause_until_errors_have_stopped() {
        let (health, store, quiet) = (StoreHealth::default(), StoreKind::Search, Duration::from_secs(10));
        health.report(store, StoreCondition::AlmostFull, "low");
        health.report(store, StoreCondition::Unwritable, "first");
        tokio::time::advance(quiet).await;
        health.report(store, StoreCondition::Unwritable, "second");
        for shown in ["first", "low"] {
            health.clear(store, StoreCondition::Unwritable, quiet);
            assert_eq!(
                Vec::from_iter(health.faults().into_iter().map(|fault| fault.cause)),
                [shown]
            );
            tokio::time::advance(quiet).await;
        }
    }
}
