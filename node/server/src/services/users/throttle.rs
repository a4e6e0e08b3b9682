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

/// An IP address and an account.
type Key = (Option<IpAddr>, String);
/// The number of failures and the time of the last one.
type Counter = (u32, Instant);

#[derive(Default)]
pub(super) struct LoginThrottle(Mutex<BTreeMap<Key, Counter>>);

impl LoginThrottle {
    /// Counts an attempt as failed in advance, so that parallel attempts count too. The error is the remaining delay.
    pub(super) fn admit(&self, address: Option<IpAddr>, account: &str, now: Instant) -> Result<(), Duration> {
        let mut counters = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (address, account.to_owned());
        let account_deadline = backoff_deadline(counters.get(&key).copied(), FREE_ATTEMPTS_PER_ACCOUNT);
        let address_deadline = backoff_deadline(address_total(&counters, address), FREE_ATTEMPTS_PER_ADDRESS);
        if let Some(deadline) = account_deadline
            .max(address_deadline)
            .filter(|deadline| now < *deadline)
        {
            return Err(deadline - now);
        }
        counters.retain(|_, (_, last)| now.duration_since(*last) < COUNTER_TTL);
        let failures = counters.remove(&key).map_or(0, |(failures, _)| failures);
        // Evict the oldest counter. Evicting the lowest would let a full table forget each new guess at once.
        if counters.len() >= COUNTERS_MAX
            && let Some(evicted) = counters
                .iter()
                .min_by_key(|(_, (_, last))| *last)
                .map(|(key, _)| key.clone())
        {
            counters.remove(&evicted);
        }
        counters.insert(key, (failures.saturating_add(1), now));
        Ok(())
    }

    /// Forgets the failures of one account at one address. Those of other accounts still count against the address.
    pub(super) fn clear(&self, address: Option<IpAddr>, account: &str) {
        let mut counters = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        counters.remove(&(address, account.to_owned()));
    }
}

/// Sums the counters of an address. Each account's share is capped, so that one client with an outdated password cannot
/// delay a whole office behind one address.
fn address_total(counters: &BTreeMap<Key, Counter>, address: Option<IpAddr>) -> Option<Counter> {
    counters
        .range((address, String::new())..)
        .take_while(|((other, _), _)| *other == address)
        .map(|(_, &(failures, last))| (failures.min(FREE_ATTEMPTS_PER_ACCOUNT), last))
        .reduce(|(total, latest), (failures, last)| (total + failures, latest.max(last)))
}

/// Returns the earliest time for the next attempt, or `None` while free attempts remain.
fn backoff_deadline(counter: Option<Counter>, free_attempts: u32) -> Option<Instant> {
    let (failures, last) = counter?;
    let doublings = failures.checked_sub(free_attempts)?.min(DOUBLINGS_MAX);
    Some(last + Duration::from_secs(1_u64 << doublings))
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

    #[test]
    fn login_does_not_clear_failures_on_other_accounts() {
        let (throttle, now) = (LoginThrottle::default(), Instant::now());
        for name in 0..FREE_ATTEMPTS_PER_ADDRESS {
            throttle.admit(address(1), "ana", now).unwrap();
            throttle.clear(address(1), "ana");
            throttle.admit(address(1), &format!("user-{name}"), now).unwrap();
        }
        assert_eq!(throttle.admit(address(1), "ben", now), Err(SECOND));
        assert_eq!(throttle.admit(address(0), "ben", now), Ok(()));
    }

    #[test]
    fn typos_and_one_failing_client_never_delay_an_office_behind_one_address() {
        let (throttle, start) = (LoginThrottle::default(), Instant::now());
        for round in 0..300_u32 {
            let now = start + round * 300 * SECOND;
            for account in ["failing-client", &format!("mistyped-{round}"), "ana", "ana"] {
                assert_eq!(throttle.admit(address(1), account, now), Ok(()), "{account}");
            }
            throttle.clear(address(1), "ana");
        }
    }

    #[test]
    fn full_table_still_throttles_a_new_address() {
        let start = Instant::now();
        let counters = (0..COUNTERS_MAX).map(|name| ((address(2), name.to_string()), (2, start)));
        let (throttle, now) = (LoginThrottle(Mutex::new(counters.collect())), start + SECOND);
        let admitted = (0..100).filter(|name| throttle.admit(address(1), &format!("user-{name}"), now).is_ok());
        assert_eq!(admitted.count(), FREE_ATTEMPTS_PER_ADDRESS as usize);
        assert_eq!(throttle.0.lock().unwrap().len(), COUNTERS_MAX);
    }
}
