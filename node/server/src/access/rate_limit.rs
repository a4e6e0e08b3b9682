//! Per-caller rate limits and connection limits, so that a client that floods a node or leaks connections cannot starve the
//! lanes. Nodes are exempt, and so are callers that need no authentication.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use portcullis_domain::access::{Name, NameKind};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::{Authentication, Peer};

/// Idle callers are evicted once this many are tracked.
const EVICTION_THRESHOLD: usize = 1024;
/// An unauthenticated address gets the connection limit of this many callers: the browsers of an office share one address.
const CALLERS_PER_ADDRESS: usize = 8;
/// Sets the penalty for a refused call: at this many refusals per second, a caller has no tokens left for other calls.
const REFUSED_PER_SECOND: f64 = 20.0;

/// The key that a limit applies to: an authenticated name, or else an IP address.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum LimitKey {
    Named(Name),
    Address(IpAddr),
}

impl LimitKey {
    fn for_peer(peer: &Peer) -> Option<Self> {
        match &peer.proof {
            // Authentication is disabled for this connection.
            Authentication::Claimed => None,
            Authentication::Nobody => peer.address.map(|address| Self::Address(address.ip())),
            Authentication::Proved(name) => (name.kind != NameKind::Node).then(|| Self::Named(name.clone())),
        }
    }
}

/// A token-bucket rate limiter for each caller, with a burst of one second's calls. A refused call costs extra tokens.
#[derive(Debug, Clone)]
pub struct CallRateLimiter {
    per_second: f64,
    buckets: Arc<Mutex<HashMap<LimitKey, (f64, Instant)>>>,
}

impl CallRateLimiter {
    /// Allows each caller this many calls a second.
    pub fn new(per_second: u32) -> Self {
        Self {
            per_second: f64::from(per_second),
            buckets: Arc::default(),
        }
    }

    /// Takes one token, or returns the retry delay.
    pub fn try_acquire(&self, peer: &Peer) -> Result<(), Duration> {
        self.update(peer, |tokens| match tokens < 1.0 {
            true => Err(Duration::from_secs_f64((1.0 - tokens) / self.per_second)),
            false => Ok(tokens - 1.0),
        })
    }

    /// Charges a penalty for a refused call, to slow down retries.
    pub(crate) fn penalize(&self, peer: &Peer) {
        let _ = self.update(peer, |tokens| Ok(tokens - self.per_second / REFUSED_PER_SECOND));
    }

    /// Refills the caller's bucket and applies `update` to its tokens. An error leaves the bucket unchanged.
    fn update(&self, peer: &Peer, update: impl FnOnce(f64) -> Result<f64, Duration>) -> Result<(), Duration> {
        let Some(key) = LimitKey::for_peer(peer) else {
            return Ok(());
        };
        let now = Instant::now();
        let refilled = |(tokens, at): (f64, Instant)| {
            let added = now.duration_since(at).as_secs_f64() * self.per_second;
            (tokens + added).min(self.per_second)
        };
        let mut buckets = self.buckets.lock().unwrap_or_else(PoisonError::into_inner);
        if buckets.len() >= EVICTION_THRESHOLD && !buckets.contains_key(&key) {
            buckets.retain(|_, bucket| refilled(*bucket) < self.per_second);
        }
        let tokens = buckets.get(&key).map_or(self.per_second, |bucket| refilled(*bucket));
        buckets.insert(key, (update(tokens)?, now));
        Ok(())
    }
}

/// Limits the open connections of each caller.
#[derive(Debug, Clone)]
pub struct ConnectionLimiter {
    per_caller: usize,
    proxies: Arc<[IpAddr]>,
    open: Arc<Mutex<HashMap<LimitKey, Arc<Semaphore>>>>,
}

impl ConnectionLimiter {
    /// Allows each caller this many connections.
    pub fn new(per_caller: usize) -> Self {
        Self {
            per_caller,
            proxies: Arc::default(),
            open: Arc::default(),
        }
    }

    /// Allows each unauthenticated address this many connections, rounded down to a multiple of `CALLERS_PER_ADDRESS`.
    pub(super) fn per_address(connections: usize) -> Self {
        Self::new(connections / CALLERS_PER_ADDRESS)
    }

    /// Exempts these reverse proxies, which carry many callers.
    #[must_use]
    pub(crate) fn with_trusted_proxies(self, proxies: &[IpAddr]) -> Self {
        Self {
            proxies: proxies.into(),
            ..self
        }
    }

    fn limit_for(&self, key: &LimitKey) -> usize {
        match key {
            LimitKey::Named(_) => self.per_caller,
            LimitKey::Address(_) => self.per_caller * CALLERS_PER_ADDRESS,
        }
    }

    /// Acquires a connection permit, which is released on drop.
    ///
    /// # Errors
    /// Fails if the caller has reached its limit.
    pub fn try_acquire(&self, peer: &Peer) -> Result<Option<OwnedSemaphorePermit>, TooManyConnections> {
        let is_proxy = |key: &LimitKey| matches!(key, LimitKey::Address(address) if self.proxies.contains(&address.to_canonical()));
        let Some(key) = LimitKey::for_peer(peer).filter(|key| !is_proxy(key)) else {
            return Ok(None);
        };
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if open.len() >= EVICTION_THRESHOLD && !open.contains_key(&key) {
            open.retain(|key, permits| permits.available_permits() < self.limit_for(key));
        }
        let count = self.limit_for(&key);
        let permits = open.entry(key).or_insert_with(|| Arc::new(Semaphore::new(count)));
        Arc::clone(permits)
            .try_acquire_owned()
            .map(Some)
            .map_err(|_| TooManyConnections)
    }
}

/// The caller has reached its connection limit.
#[derive(Debug, thiserror::Error)]
#[error("the caller has reached its connection limit (limits.connections_each)")]
pub struct TooManyConnections;

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(name: &str) -> Peer {
        Peer {
            address: None,
            encrypted: true,
            is_stranger: false,
            proof: Authentication::Proved(name.parse().unwrap()),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn rate_limit_affects_only_the_flooding_caller() {
        let calls = CallRateLimiter::new(100);
        let broken = peer("system/broken");
        let taken = (0..1000).take_while(|_| calls.try_acquire(&broken).is_ok()).count();
        assert_eq!(taken, 100);
        let wait = calls.try_acquire(&broken).unwrap_err();
        assert!(wait <= Duration::from_millis(10), "{wait:?}");
        calls.try_acquire(&peer("device/l1-radiation")).unwrap();
        for _ in 0..1000 {
            calls.try_acquire(&peer("node/2")).unwrap();
        }
        tokio::time::advance(Duration::from_millis(11)).await;
        calls.try_acquire(&broken).unwrap();
        calls.try_acquire(&broken).unwrap_err();
    }

    #[tokio::test(start_paused = true)]
    async fn denied_calls_are_limited_to_twenty_per_second() {
        let calls = CallRateLimiter::new(500);
        let caller = peer("person/eve");
        let mut admitted = 0;
        for _ in 0..10_000 {
            if calls.try_acquire(&caller).is_ok() {
                admitted += 1;
                calls.penalize(&caller);
            }
            tokio::time::advance(Duration::from_millis(1)).await;
        }
        assert!((200..=225).contains(&admitted), "{admitted} in 10 s");
    }

    #[test]
    fn closing_a_connection_releases_its_permit() {
        let connections = ConnectionLimiter::new(2);
        let tos = peer("system/tos-1");
        let first = connections.try_acquire(&tos).unwrap();
        let _second = connections.try_acquire(&tos).unwrap();
        connections.try_acquire(&tos).unwrap_err();
        connections.try_acquire(&peer("system/tos-2")).unwrap();
        drop(first);
        connections.try_acquire(&tos).unwrap();
    }

    #[test]
    fn idle_callers_are_evicted() {
        let (calls, connections) = (CallRateLimiter::new(1_000_000), ConnectionLimiter::new(1));
        for number in 0..EVICTION_THRESHOLD * 3 {
            let caller = peer(&format!("system/s{number}"));
            calls.try_acquire(&caller).unwrap();
            drop(connections.try_acquire(&caller).unwrap());
        }
        assert!(connections.open.lock().unwrap().len() <= EVICTION_THRESHOLD);
    }
}
