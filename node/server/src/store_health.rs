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
        let first_report = || {
            tracing::error!(
                store = store.directory(),
                ?condition,
                cause,
                "a store has a fault; see `portcullis cluster status`"
            );
            (StoreFault::new(store, condition, cause), now)
        };
        self.lock().entry((store, condition)).or_insert_with(first_report).1 = now;
    }

    /// Clears a fault unless it was reported within the last `quiet_period`.
    pub(crate) fn clear(&self, store: StoreKind, condition: StoreCondition, quiet_period: Duration) {
        let mut faults = self.lock();
        if faults
            .get(&(store, condition))
            .is_some_and(|(_, last)| last.elapsed() >= quiet_period)
        {
            faults.remove(&(store, condition));
            tracing::info!(store = store.directory(), ?condition, "store fault cleared");
        }
    }

    /// Records the result of checking the whole store, where `None` means no fault. Unlike `report`, this replaces an
    /// earlier cause, which may name a file that has since been repaired.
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
pub(crate) const FIRST_SCRUB_DELAY: Duration = Duration::from_secs(5);

/// Returns the pause before the next scrub: 1,000 times the last scrub's duration, clamped to between a minute and a
/// day.
pub(crate) fn scrub_interval(scrub_duration: Duration) -> Duration {
    (scrub_duration * 1000).clamp(Duration::from_secs(60), Duration::from_secs(24 * 3600))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn reports_worst_fault_with_first_cause_until_errors_stop() {
        let (health, store, quiet_period) = (StoreHealth::default(), StoreKind::Search, Duration::from_secs(10));
        health.report(store, StoreCondition::AlmostFull, "low");
        health.report(store, StoreCondition::Unwritable, "first");
        tokio::time::advance(quiet_period).await;
        health.report(store, StoreCondition::Unwritable, "second");
        for expected in ["first", "low"] {
            health.clear(store, StoreCondition::Unwritable, quiet_period);
            assert_eq!(
                Vec::from_iter(health.faults().into_iter().map(|fault| fault.cause)),
                [expected]
            );
            tokio::time::advance(quiet_period).await;
        }
    }
}
