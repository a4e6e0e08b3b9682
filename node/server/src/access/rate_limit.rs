//! How much of a node one caller may take: a program that asks without end, or that never closes a connection, must leave the rest to the
//! lanes. Nodes are not held to it, and neither is whoever needs no name.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use portcullis_domain::access::{Name, NameKind};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::{Peer, Proof};

/// So many who take nothing any more are remembered before they are looked for.
const REMEMBERED: usize = 1024;
/// An address without a name has the connections of so many callers: an office of browsers shares one.
const BEHIND_ONE_ADDRESS: usize = 8;
/// So many refused calls a second empty what somebody may ask.
const REFUSED_PER_SECOND: f64 = 20.0;

/// Who takes something.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Taker {
    Named(Name),
    From(IpAddr),
}

impl Taker {
    fn of(peer: &Peer) -> Option<Self> {
        match &peer.proof {
            Proof::Claimed => None,
            Proof::Nobody => peer.address.map(|address| Self::From(address.ip())),
            Proof::Proved(name) => (name.kind != NameKind::Node).then(|| Self::Named(name.clone())),
        }
    }
}

/// Calls that each may make: so many a second, and as many at once after a second of silence. A refused one counts as many.
#[derive(Debug, Clone)]
pub struct Calls {
    per_second: f64,
    left: Arc<Mutex<HashMap<Taker, (f64, Instant)>>>,
}

impl Calls {
    /// This many a second.
    pub fn new(per_second: u32) -> Self {
        Self {
            per_second: f64::from(per_second),
            left: Arc::default(),
        }
    }

    /// Takes one call, or says when there is one again.
    pub fn take(&self, peer: &Peer) -> Result<(), Duration> {
        self.change(peer, |left| match left < 1.0 {
            true => Err(Duration::from_secs_f64((1.0 - left) / self.per_second)),
            false => Ok(left - 1.0),
        })
    }

    /// Takes for a call that was refused what makes its repetition slow.
    pub fn refused(&self, peer: &Peer) {
        let _ = self.change(peer, |left| Ok(left - self.per_second / REFUSED_PER_SECOND));
    }

    /// Changes how many calls somebody has left, unless there is a reason against it.
    fn change(&self, peer: &Peer, change: impl FnOnce(f64) -> Result<f64, Duration>) -> Result<(), Duration> {
        let Some(taker) = Taker::of(peer) else { return Ok(()) };
        let now = Instant::now();
        let grown = |(left, at): (f64, Instant)| {
            let grown = now.duration_since(at).as_secs_f64() * self.per_second;
            (left + grown).min(self.per_second)
        };
        let mut all = self.left.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() >= REMEMBERED && !all.contains_key(&taker) {
            all.retain(|_, before| grown(*before) < self.per_second);
        }
        let left = all.get(&taker).map_or(self.per_second, |before| grown(*before));
        all.insert(taker, (change(left)?, now));
        Ok(())
    }
}

/// Connections that each may have open.
#[derive(Debug, Clone)]
pub struct Connections {
    each: usize,
    proxies: Arc<[IpAddr]>,
    open: Arc<Mutex<HashMap<Taker, Arc<Semaphore>>>>,
}

impl Connections {
    /// So many for each.
    pub fn new(each: usize) -> Self {
        Self {
            each,
            proxies: Arc::default(),
            open: Arc::default(),
        }
    }

    /// Without a limit for these reverse proxies, which speak for many.
    #[must_use]
    pub fn behind(self, proxies: &[IpAddr]) -> Self {
        Self {
            proxies: proxies.into(),
            ..self
        }
    }

    fn places_of(&self, taker: &Taker) -> usize {
        match taker {
            Taker::Named(_) => self.each,
            Taker::From(_) => self.each * BEHIND_ONE_ADDRESS,
        }
    }

    /// A place that is free again when it is dropped.
    ///
    /// # Errors
    /// When the caller has all of them.
    pub fn take(&self, peer: &Peer) -> Result<Option<OwnedSemaphorePermit>, TooMany> {
        let is_proxy =
            |taker: &Taker| matches!(taker, Taker::From(address) if self.proxies.contains(&address.to_canonical()));
        let Some(taker) = Taker::of(peer).filter(|taker| !is_proxy(taker)) else {
            return Ok(None);
        };
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if open.len() >= REMEMBERED && !open.contains_key(&taker) {
            open.retain(|taker, places| places.available_permits() < self.places_of(taker));
        }
        let count = self.places_of(&taker);
        let places = open.entry(taker).or_insert_with(|| Arc::new(Semaphore::new(count)));
        Arc::clone(places).try_acquire_owned().map(Some).map_err(|_| TooMany)
    }
}

/// Somebody has all connections that one caller may have.
#[derive(Debug, thiserror::Error)]
#[error("the caller has reached its connection limit (limits.connections_each)")]
pub struct TooMany;

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(name: &str) -> Peer {
        Peer {
            address: None,
            encrypted: true,
            proof: Proof::Proved(name.parse().unwrap()),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_asks_too_often_waits_and_nobody_else_does() {
        let calls = Calls::new(100);
        let broken = peer("system/broken");
        let taken = (0..1000).take_while(|_| calls.take(&broken).is_ok()).count();
        assert_eq!(taken, 100);
        let wait = calls.take(&broken).unwrap_err();
        assert!(wait <= Duration::from_millis(10), "{wait:?}");
        calls.take(&peer("device/l1-radiation")).unwrap();
        for _ in 0..1000 {
            calls.take(&peer("node/2")).unwrap();
        }
        tokio::time::advance(Duration::from_millis(11)).await;
        calls.take(&broken).unwrap();
        calls.take(&broken).unwrap_err();
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_is_refused_again_and_again_comes_through_twenty_times_a_second() {
        let calls = Calls::new(500);
        let stubborn = peer("person/eve");
        let mut asked = 0;
        for _ in 0..10_000 {
            if calls.take(&stubborn).is_ok() {
                asked += 1;
                calls.refused(&stubborn);
            }
            tokio::time::advance(Duration::from_millis(1)).await;
        }
        assert!((200..=225).contains(&asked), "{asked} in 10 s");
    }

    #[test]
    fn a_closed_connection_makes_room_for_the_next() {
        let connections = Connections::new(2);
        let tos = peer("system/tos-1");
        let first = connections.take(&tos).unwrap();
        let _second = connections.take(&tos).unwrap();
        connections.take(&tos).unwrap_err();
        connections.take(&peer("system/tos-2")).unwrap();
        drop(first);
        connections.take(&tos).unwrap();
    }

    #[test]
    fn those_who_are_gone_are_forgotten() {
        let (calls, connections) = (Calls::new(1_000_000), Connections::new(1));
        for number in 0..REMEMBERED * 3 {
            let passing = peer(&format!("system/s{number}"));
            calls.take(&passing).unwrap();
            drop(connections.take(&passing).unwrap());
        }
        assert!(connections.open.lock().unwrap().len() <= REMEMBERED);
    }
}
