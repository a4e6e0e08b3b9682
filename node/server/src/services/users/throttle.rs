//! Exponential backoff after failed logins. Counters are per IP address, so an attacker cannot delay users at other
//! addresses. They exist only in this node's memory, so an attacker cannot grow the log either.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

const FREE_ATTEMPTS_PER_ACCOUNT: u32 = 5;
const FREE_ATTEMPTS_PER_ADDRESS: u32 = 30;
/// The delay starts at one second and doubles at most this many times.
const DOUBLINGS_MAX: u32 = 8;
const COUNTER_TTL: Duration = Duration::from_secs(3600);
const COUNTERS_MAX: usize = 10_000;

/// An IP address and an account. A key without an account counts all attempts from that address.
type Key = (Option<IpAddr>, Option<String>);

/// The number of failures and the time of the last one, by key.
#[derive(Default)]
pub(super) struct LoginThrottle(Mutex<BTreeMap<Key, (u32, Instant)>>);

fn keys_with_limits(address: Option<IpAddr>, account: &str) -> [(Key, u32); 2] {
    [
        ((address, Some(account.to_owned())), FREE_ATTEMPTS_PER_ACCOUNT),
        ((address, None), FREE_ATTEMPTS_PER_ADDRESS),
    ]
}

impl LoginThrottle {
    /// Counts an attempt as failed in advance, so that parallel attempts count too. The error is the remaining delay.
    pub(super) fn admit(&self, address: Option<IpAddr>, account: &str, now: Instant) -> Result<(), Duration> {
        let mut counters = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let keys = keys_with_limits(address, account);
        let deadlines = keys.iter().filter_map(|(key, free_attempts)| {
            let (failures, last) = *counters.get(key)?;
            Some(last + Duration::from_secs(1_u64 << failures.checked_sub(*free_attempts)?.min(DOUBLINGS_MAX)))
        });
        if let Some(deadline) = deadlines.max().filter(|deadline| now < *deadline) {
            return Err(deadline - now);
        }
        counters.retain(|_, (_, last)| now.duration_since(*last) < COUNTER_TTL);
        for (key, _) in keys {
            let failures = counters.remove(&key).map_or(0, |(failures, _)| failures);
            if counters.len() >= COUNTERS_MAX
                && let Some(evicted) = counters
                    .iter()
                    .min_by_key(|(_, counter)| **counter)
                    .map(|(key, _)| key.clone())
            {
                counters.remove(&evicted);
            }
            counters.insert(key, (failures.saturating_add(1), now));
        }
        Ok(())
    }

    pub(super) fn clear(&self, address: Option<IpAddr>, account: &str) {
        let mut counters = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for (key, _) in keys_with_limits(address, account) {
            counters.remove(&key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn address(host: u8) -> Option<IpAddr> {
        Some(IpAddr::from([192, 0, 2, host]))
    }

    #[test]
    fn backoff_grows_without_affecting_other_addresses() {
        let (throttle, now) = (LoginThrottle::default(), Instant::now());
        for _ in 0..FREE_ATTEMPTS_PER_ACCOUNT {
            throttle.admit(address(1), "ana", now).unwrap();
        }
        assert_eq!(throttle.admit(address(1), "ana", now), Err(SECOND));
        assert_eq!(throttle.admit(address(1), "ana", now + SECOND), Ok(()));
        assert_eq!(throttle.admit(address(2), "ana", now + SECOND), Ok(()));
        throttle.clear(address(2), "ana");
        assert_eq!(throttle.admit(address(1), "ana", now + SECOND), Err(2 * SECOND));
    }

    #[test]
    fn attempts_across_many_accounts_are_throttled() {
        let (throttle, now) = (LoginThrottle::default(), Instant::now());
        let admitted = (0..100).filter(|name| throttle.admit(address(1), &format!("user-{name}"), now).is_ok());
        assert_eq!(admitted.count(), FREE_ATTEMPTS_PER_ADDRESS as usize);
    }
}
