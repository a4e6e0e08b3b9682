//! Clock skew guard: decides whether this node's clock may timestamp the log. The clock is compared periodically with those of
//! the other voters, so that a new leader knows the result before its first command.

use std::cmp::Reverse;
use std::iter::once;
use std::sync::{Arc, Mutex, PoisonError};

use portcullis_domain::id::Timestamp;
use portcullis_ledger::health_alarms::MAX_CLOCK_SKEW_MS;
use tokio::time::Instant;

use crate::clock::PortTime;

/// A clock that jumped by more than this since the last comparison issues no timestamps until the next comparison.
const MAX_JUMP_MS: u64 = 250;

/// The skew of this node's clock relative to the other voters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClockStatus {
    /// The cluster trusts this clock.
    Right,
    /// Skewed: the trusted clocks are this many milliseconds ahead of it, or behind if negative.
    Off(i64),
    /// Too few voters have responded.
    Unknown,
}

/// A wall-clock sample, and when it was taken.
#[derive(Debug, Clone, Copy)]
pub struct ClockSample {
    /// When it was taken, by the monotonic clock.
    pub at: Instant,
    /// Milliseconds since 1970-01-01T00:00:00Z.
    pub unix_ms: u64,
}

impl ClockSample {
    /// Returns how many milliseconds the sampled clock is ahead of a clock that now reads `unix_ms`, assuming that the
    /// sampled clock has not jumped since.
    pub(crate) fn millis_ahead_of(&self, unix_ms: u64) -> i64 {
        let elapsed = u64::try_from(self.at.elapsed().as_millis()).unwrap_or(u64::MAX);
        let now = i64::try_from(self.unix_ms.saturating_add(elapsed)).unwrap_or(i64::MAX);
        now.saturating_sub(i64::try_from(unix_ms).unwrap_or(i64::MAX))
    }
}

/// The port's clock for timestamping commands. Clones share state.
#[derive(Debug, Clone)]
pub struct GuardedClock {
    port_time: PortTime,
    /// A sample of this clock from when it was last trusted.
    trusted: Arc<Mutex<Option<ClockSample>>>,
    /// A sample of the trusted clocks from the last conclusive comparison.
    agreed: Arc<Mutex<Option<ClockSample>>>,
}

impl GuardedClock {
    /// Creates a clock that is untrusted until a comparison succeeds.
    pub fn new(port_time: PortTime) -> Self {
        Self {
            port_time,
            trusted: Arc::default(),
            agreed: Arc::default(),
        }
    }

    /// The current port time, if the cluster trusts this clock.
    pub fn now(&self) -> Option<Timestamp> {
        let unix_ms = self.port_time.unix_ms();
        self.is_trusted(unix_ms).then(|| self.port_time.rate.port_time(unix_ms))
    }

    /// Whether this clock was trusted and has not jumped since.
    fn is_trusted(&self, unix_ms: u64) -> bool {
        let trusted = *self.trusted.lock().unwrap_or_else(PoisonError::into_inner);
        trusted.is_some_and(|sample| sample.millis_ahead_of(unix_ms).unsigned_abs() <= MAX_JUMP_MS)
    }

    /// Compares this clock with those of the other voters. `voters` counts all voters, including this node. `log_time`
    /// is the log's last timestamp, and `timed_out` means that the wait for further responses is over.
    pub fn compare(&self, voters: usize, others: &[ClockSample], log_time: Timestamp, timed_out: bool) -> ClockStatus {
        let unix_ms = self.port_time.unix_ms();
        let peer_offsets_ms: Vec<i64> = others.iter().map(|other| other.millis_ahead_of(unix_ms)).collect();
        let distance_from_log = |offset_ms: i64| {
            let skewed_time = self.port_time.rate.port_time(unix_ms.saturating_add_signed(offset_ms));
            skewed_time.0.abs_diff(log_time.0)
        };
        let mut status = compare_with_quorum(voters, &peer_offsets_ms);
        let majority_responded = 2 * (peer_offsets_ms.len() + 1) > voters;
        if status == ClockStatus::Unknown && majority_responded {
            status = match self.is_trusted(unix_ms) {
                true => ClockStatus::Right,
                false if timed_out => compare_without_quorum(&peer_offsets_ms, distance_from_log),
                false => ClockStatus::Unknown,
            };
        }
        let sample = |offset_ms: i64| {
            Some(ClockSample {
                at: Instant::now(),
                unix_ms: unix_ms.saturating_add_signed(offset_ms),
            })
        };
        let mut trusted = self.trusted.lock().unwrap_or_else(PoisonError::into_inner);
        let mut agreed = self.agreed.lock().unwrap_or_else(PoisonError::into_inner);
        match status {
            ClockStatus::Right => (*trusted, *agreed) = (sample(0), sample(0)),
            ClockStatus::Off(offset_ms) => (*trusted, *agreed) = (None, sample(offset_ms)),
            // Inconclusive: keep the previous samples.
            ClockStatus::Unknown => {}
        }
        status
    }
}

/// The port's clock as agreed by the cluster, even on a machine with clock skew. Device readings are checked against it. Between
/// comparisons it advances monotonically, so jumps of the machine's clock do not affect it.
#[derive(Debug, Clone)]
pub struct AgreedClock(pub GuardedClock);

impl portcullis_actors::Clock for AgreedClock {
    fn now(&self) -> Timestamp {
        let guarded = &self.0;
        let agreed = *guarded.agreed.lock().unwrap_or_else(PoisonError::into_inner);
        match agreed {
            Some(sample) => {
                let elapsed = u64::try_from(sample.at.elapsed().as_millis()).unwrap_or(u64::MAX);
                guarded.port_time.rate.port_time(sample.unix_ms.saturating_add(elapsed))
            }
            None => guarded.port_time.now(),
        }
    }
}

fn agree(left: i64, right: i64) -> bool {
    left.abs_diff(right) <= MAX_CLOCK_SKEW_MS
}

/// Compares this clock with a quorum of voters whose clocks agree. `peer_offsets_ms` holds the other clocks' offsets
/// from this one, positive if ahead.
fn compare_with_quorum(voters: usize, peer_offsets_ms: &[i64]) -> ClockStatus {
    let clocks = || once(0).chain(peer_offsets_ms.iter().copied());
    let has_quorum = |clock: &i64| 2 * clocks().filter(|other| agree(*clock, *other)).count() > voters;
    match clocks().find(has_quorum) {
        Some(0) => ClockStatus::Right,
        Some(skew) => ClockStatus::Off(skew),
        None => ClockStatus::Unknown,
    }
}

/// Fallback when no quorum agrees: the largest agreeing group wins, and a tie goes to the clock nearest the log's last timestamp.
fn compare_without_quorum(peer_offsets_ms: &[i64], distance_from_log: impl Fn(i64) -> u64) -> ClockStatus {
    let clocks = || peer_offsets_ms.iter().copied().chain(once(0));
    let agreeing = |clock: i64| clocks().filter(|other| agree(clock, *other)).count();
    let best = clocks().max_by_key(|clock| (agreeing(*clock), Reverse(distance_from_log(*clock))));
    match best {
        Some(best) if !agree(best, 0) => ClockStatus::Off(best),
        _ => ClockStatus::Right,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use portcullis_config::PortClock;

    use super::*;

    const NOW: u64 = 1_800_000_000_000;
    const HOUR: i64 = 3_600_000;

    /// A mock clock that reads the returned atomic.
    fn clock() -> (Arc<AtomicU64>, GuardedClock) {
        let wall_ms = Arc::new(AtomicU64::new(NOW));
        let wall = Arc::clone(&wall_ms);
        let wall = Arc::new(move || wall.load(Ordering::Relaxed));
        (
            wall_ms,
            GuardedClock::new(PortTime::with_wall_clock(PortClock::REAL, wall)),
        )
    }

    fn sample_ahead_by(ms: i64) -> ClockSample {
        ClockSample {
            at: Instant::now(),
            unix_ms: NOW.saturating_add_signed(ms),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn issues_timestamps_only_while_a_quorum_agrees() {
        let (_, guarded) = clock();
        assert_eq!(guarded.now(), None);
        assert_eq!(guarded.compare(3, &[], Timestamp(NOW), true), ClockStatus::Unknown);
        assert_eq!(guarded.now(), None);
        assert_eq!(
            guarded.compare(3, &[sample_ahead_by(900)], Timestamp(NOW), false),
            ClockStatus::Right
        );
        assert_eq!(guarded.now(), Some(Timestamp(NOW)));
        let others = [sample_ahead_by(-HOUR), sample_ahead_by(-HOUR + 5)];
        assert_eq!(
            guarded.compare(3, &others, Timestamp(NOW), false),
            ClockStatus::Off(-HOUR)
        );
        assert_eq!(guarded.now(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn clock_jump_is_detected_immediately_and_against_earlier_samples() {
        let (wall_ms, guarded) = clock();
        let others = [sample_ahead_by(0), sample_ahead_by(1)];
        assert_eq!(guarded.compare(3, &others, Timestamp(NOW), false), ClockStatus::Right);
        for jump in [HOUR, -HOUR] {
            wall_ms.store(NOW.saturating_add_signed(jump), Ordering::Relaxed);
            assert_eq!(guarded.now(), None, "{jump}");
        }
        assert_eq!(
            guarded.compare(3, &others, Timestamp(NOW), false),
            ClockStatus::Off(HOUR)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn agreed_clock_follows_the_cluster_despite_local_skew() {
        use portcullis_actors::Clock as _;
        let (wall_ms, guarded) = clock();
        let agreed = AgreedClock(guarded.clone());
        guarded.compare(
            3,
            &[sample_ahead_by(HOUR), sample_ahead_by(HOUR)],
            Timestamp(NOW),
            false,
        );
        assert_eq!(agreed.now(), Timestamp(NOW.saturating_add_signed(HOUR)));
        wall_ms.store(0, Ordering::Relaxed);
        tokio::time::advance(std::time::Duration::from_secs(1)).await;
        assert_eq!(agreed.now(), Timestamp(NOW.saturating_add_signed(HOUR) + 1_000));
    }

    #[tokio::test(start_paused = true)]
    async fn tie_goes_to_the_trusted_clock_or_else_the_one_nearest_log_time() {
        for skew in [HOUR, -HOUR] {
            let log = Timestamp(NOW - 60_000);
            let (_, accurate) = clock();
            assert_eq!(
                accurate.compare(3, &[sample_ahead_by(skew)], log, false),
                ClockStatus::Unknown
            );
            assert_eq!(
                accurate.compare(3, &[sample_ahead_by(skew)], log, true),
                ClockStatus::Right
            );
            let (wall_ms, skewed) = clock();
            wall_ms.store(NOW.saturating_add_signed(skew), Ordering::Relaxed);
            assert_eq!(
                skewed.compare(3, &[sample_ahead_by(0)], log, true),
                ClockStatus::Off(-skew)
            );
        }
        let (_, trusted) = clock();
        trusted.compare(3, &[sample_ahead_by(0), sample_ahead_by(HOUR)], Timestamp(NOW), false);
        let stale_log_time = Timestamp(NOW - 7_200_000);
        assert_eq!(
            trusted.compare(3, &[sample_ahead_by(-HOUR)], stale_log_time, true),
            ClockStatus::Right
        );
    }
}
