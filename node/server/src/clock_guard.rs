//! Whether this node's clock may stamp the log: it is compared with those of the other voters again and again, so that a new leader
//! knows before its first command.

use std::cmp::Reverse;
use std::iter::once;
use std::sync::{Arc, Mutex, PoisonError};

use portcullis_domain::health_alarms::CLOCK_OFF_MS;
use portcullis_domain::id::Timestamp;
use tokio::time::Instant;

use crate::clock::PortTime;

/// A clock that jumped by more than this since it was compared stamps nothing until it was compared again.
const JUMP_MS: u64 = 250;

/// How this node's clock stands beside the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// The cluster goes by it.
    Right,
    /// The cluster goes by clocks that are so many milliseconds ahead of it, or behind if negative.
    Off(i64),
    /// Too few others have answered.
    Unknown,
}

/// A reading of a clock, and when it was taken.
#[derive(Debug, Clone, Copy)]
pub struct Shown {
    /// When, by a clock that nobody can set.
    pub at: Instant,
    /// Milliseconds since 1970-01-01T00:00:00Z.
    pub unix_ms: u64,
}

impl Shown {
    /// How far the clock is ahead of another one that shows `unix_ms` now, milliseconds, if nobody has set it since.
    pub fn ahead_of(&self, unix_ms: u64) -> i64 {
        let passed = u64::try_from(self.at.elapsed().as_millis()).unwrap_or(u64::MAX);
        let now = i64::try_from(self.unix_ms.saturating_add(passed)).unwrap_or(i64::MAX);
        now.saturating_sub(i64::try_from(unix_ms).unwrap_or(i64::MAX))
    }
}

/// The port's clock for stamping commands. Clones are the same.
#[derive(Debug, Clone)]
pub struct Stamps {
    port_time: PortTime,
    /// The clock when the cluster last went by it.
    right: Arc<Mutex<Option<Shown>>>,
    /// What the clocks showed that the cluster goes by, at the last comparison that told.
    agreed: Arc<Mutex<Option<Shown>>>,
}

impl Stamps {
    /// A clock that was not compared yet.
    pub fn new(port_time: PortTime) -> Self {
        Self {
            port_time,
            right: Arc::default(),
            agreed: Arc::default(),
        }
    }

    /// Now, in port time, if the cluster goes by this clock.
    pub fn now(&self) -> Option<Timestamp> {
        let unix_ms = self.port_time.unix_ms();
        self.goes_on(unix_ms).then(|| self.port_time.rate.port_time(unix_ms))
    }

    /// Whether the cluster went by this clock, and nobody has set it since.
    fn goes_on(&self, unix_ms: u64) -> bool {
        let right = *self.right.lock().unwrap_or_else(PoisonError::into_inner);
        right.is_some_and(|right| right.ahead_of(unix_ms).unsigned_abs() <= JUMP_MS)
    }

    /// Compares this clock with those of other voters, of which there are `voters` in all, this one included. `log`: the log's last
    /// time. `waited`: whoever has not answered by now will not do so soon.
    pub fn compare(&self, voters: usize, others: &[Shown], log: Timestamp, waited: bool) -> Standing {
        let unix_ms = self.port_time.unix_ms();
        let others: Vec<i64> = others.iter().map(|other| other.ahead_of(unix_ms)).collect();
        let from_log = |ahead: i64| {
            let there = self.port_time.rate.port_time(unix_ms.saturating_add_signed(ahead));
            there.0.abs_diff(log.0)
        };
        let mut standing = compare(voters, &others);
        if standing == Standing::Unknown && 2 * (others.len() + 1) > voters {
            standing = match self.goes_on(unix_ms) {
                true => Standing::Right,
                false if waited => nearest(&others, from_log),
                false => Standing::Unknown,
            };
        }
        let shown = |ahead: i64| {
            Some(Shown {
                at: Instant::now(),
                unix_ms: unix_ms.saturating_add_signed(ahead),
            })
        };
        let mut right = self.right.lock().unwrap_or_else(PoisonError::into_inner);
        let mut agreed = self.agreed.lock().unwrap_or_else(PoisonError::into_inner);
        match standing {
            Standing::Right => (*right, *agreed) = (shown(0), shown(0)),
            Standing::Off(ahead) => (*right, *agreed) = (None, shown(ahead)),
            // Time passes as it did.
            Standing::Unknown => {}
        }
        standing
    }
}

/// The port's clock as the cluster has it, also on a machine whose own is off: what readings of devices are held against. Between
/// comparisons it goes on by itself, so that no jump of the machine's clock shows.
#[derive(Debug, Clone)]
pub struct AgreedClock(pub Stamps);

impl portcullis_actors::Clock for AgreedClock {
    fn now(&self) -> Timestamp {
        let stamps = &self.0;
        let agreed = *stamps.agreed.lock().unwrap_or_else(PoisonError::into_inner);
        match agreed {
            Some(shown) => {
                let passed = u64::try_from(shown.at.elapsed().as_millis()).unwrap_or(u64::MAX);
                stamps.port_time.rate.port_time(shown.unix_ms.saturating_add(passed))
            }
            None => stamps.port_time.now(),
        }
    }
}

fn agree(one: i64, other: i64) -> bool {
    one.abs_diff(other) <= CLOCK_OFF_MS
}

/// Judges by a majority of the voters that agree. `others`: how far their clocks are ahead of this one.
fn compare(voters: usize, others: &[i64]) -> Standing {
    let clocks = || once(0).chain(others.iter().copied());
    let majority = |clock: &i64| 2 * clocks().filter(|other| agree(*clock, *other)).count() > voters;
    match clocks().find(majority) {
        Some(0) => Standing::Right,
        Some(right) => Standing::Off(right),
        None => Standing::Unknown,
    }
}

/// Where no majority agrees: most clocks count, and of as many the one that is nearest to the log's last time.
fn nearest(others: &[i64], from_log: impl Fn(i64) -> u64) -> Standing {
    let clocks = || others.iter().copied().chain(once(0));
    let beside = |clock: i64| clocks().filter(|other| agree(clock, *other)).count();
    let best = clocks().max_by_key(|clock| (beside(*clock), Reverse(from_log(*clock))));
    match best {
        Some(best) if !agree(best, 0) => Standing::Off(best),
        _ => Standing::Right,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use portcullis_config::PortClock;

    use super::*;

    const NOW: u64 = 1_800_000_000_000;
    const HOUR: i64 = 3_600_000;

    /// A clock that shows what is stored there.
    fn clock() -> (Arc<AtomicU64>, Stamps) {
        let shows = Arc::new(AtomicU64::new(NOW));
        let wall = Arc::clone(&shows);
        let wall = Arc::new(move || wall.load(Ordering::Relaxed));
        (shows, Stamps::new(PortTime::by(PortClock::REAL, wall)))
    }

    fn ahead(ms: i64) -> Shown {
        Shown {
            at: Instant::now(),
            unix_ms: NOW.saturating_add_signed(ms),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn nothing_is_stamped_before_a_majority_agrees_with_the_clock() {
        let (_, stamps) = clock();
        assert_eq!(stamps.now(), None);
        assert_eq!(stamps.compare(3, &[], Timestamp(NOW), true), Standing::Unknown);
        assert_eq!(stamps.now(), None);
        assert_eq!(stamps.compare(3, &[ahead(900)], Timestamp(NOW), false), Standing::Right);
        assert_eq!(stamps.now(), Some(Timestamp(NOW)));
        let others = [ahead(-HOUR), ahead(-HOUR + 5)];
        assert_eq!(stamps.compare(3, &others, Timestamp(NOW), false), Standing::Off(-HOUR));
        assert_eq!(stamps.now(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_that_jumps_stamps_nothing_from_that_moment_on_also_by_readings_from_before() {
        let (shows, stamps) = clock();
        let others = [ahead(0), ahead(1)];
        assert_eq!(stamps.compare(3, &others, Timestamp(NOW), false), Standing::Right);
        for jump in [HOUR, -HOUR] {
            shows.store(NOW.saturating_add_signed(jump), Ordering::Relaxed);
            assert_eq!(stamps.now(), None, "{jump}");
        }
        assert_eq!(stamps.compare(3, &others, Timestamp(NOW), false), Standing::Off(HOUR));
    }

    #[tokio::test(start_paused = true)]
    async fn devices_are_held_against_the_clocks_that_the_cluster_goes_by() {
        use portcullis_actors::Clock as _;
        let (shows, stamps) = clock();
        let agreed = AgreedClock(stamps.clone());
        stamps.compare(3, &[ahead(HOUR), ahead(HOUR)], Timestamp(NOW), false);
        assert_eq!(agreed.now(), Timestamp(NOW.saturating_add_signed(HOUR)));
        shows.store(0, Ordering::Relaxed);
        tokio::time::advance(std::time::Duration::from_secs(1)).await;
        assert_eq!(agreed.now(), Timestamp(NOW.saturating_add_signed(HOUR) + 1_000));
    }

    #[tokio::test(start_paused = true)]
    async fn of_two_clocks_that_are_apart_the_one_nearer_to_the_log_counts_unless_a_majority_has_said_which() {
        for off in [HOUR, -HOUR] {
            let log = Timestamp(NOW - 60_000);
            let (_, right) = clock();
            assert_eq!(right.compare(3, &[ahead(off)], log, false), Standing::Unknown);
            assert_eq!(right.compare(3, &[ahead(off)], log, true), Standing::Right);
            let (shows, wrong) = clock();
            shows.store(NOW.saturating_add_signed(off), Ordering::Relaxed);
            assert_eq!(wrong.compare(3, &[ahead(0)], log, true), Standing::Off(-off));
        }
        let (_, known) = clock();
        known.compare(3, &[ahead(0), ahead(HOUR)], Timestamp(NOW), false);
        let silent_for_long = Timestamp(NOW - 7_200_000);
        assert_eq!(
            known.compare(3, &[ahead(-HOUR)], silent_for_long, true),
            Standing::Right
        );
    }
}
