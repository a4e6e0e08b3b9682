//! Bandwidth limits between machines. They apply at the receiver, so data queues as it does in large socket buffers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Host names of the sender and the receiver.
pub(crate) type Route = (String, String);

/// Bandwidth limits by route. All connections on a route share its limit.
#[derive(Debug, Clone, Default)]
pub(crate) struct BandwidthLimits(Arc<Mutex<BTreeMap<Route, Limit>>>);

#[derive(Debug)]
struct Limit {
    bytes_per_second: u64,
    /// When the bytes received so far will have been transferred at the limited rate. Measured from the start of the
    /// simulation, because a machine's own clock resets on restart.
    busy_until: Duration,
    throttled_bytes: u64,
}

impl BandwidthLimits {
    fn limits(&self) -> MutexGuard<'_, BTreeMap<Route, Limit>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_limit(&self, route: Route, bytes_per_second: u64) {
        let limit = Limit {
            bytes_per_second,
            busy_until: Duration::ZERO,
            throttled_bytes: 0,
        };
        self.limits().insert(route, limit);
    }

    /// Removes a limit and returns the number of bytes it throttled.
    pub(crate) fn remove_limit(&self, route: &Route) -> u64 {
        self.limits().remove(route).map_or(0, |limit| limit.throttled_bytes)
    }

    pub(crate) fn is_limited(&self, route: &Route) -> bool {
        self.limits().contains_key(route)
    }

    /// Accounts for received bytes, and returns how long their connection has to pause.
    pub(crate) fn consume(&self, route: &Route, bytes: u64) -> Duration {
        let now = turmoil::sim_elapsed().unwrap_or_default();
        self.limits().get_mut(route).map_or(Duration::ZERO, |limit| {
            limit.throttled_bytes += bytes;
            limit.busy_until =
                limit.busy_until.max(now) + Duration::from_micros(bytes * 1_000_000 / limit.bytes_per_second);
            limit.busy_until - now
        })
    }
}
