//! Corrects the times of files for a file server whose clock is wrong.

use std::time::Duration;

/// The longest usual delay between a change on the server and the poll that finds it.
const DELAY_MAX_MS: u64 = 60_000;
/// A smaller lag may come from a client's cache.
const LAG_MIN_MS: u64 = 10 * 60_000;

/// The largest difference between two time zones.
const ZONES_APART_MS: u64 = 26 * 3_600_000;

/// Whether a file of the first listing may be dated by its arrival. An archive with times in the future must not pass for today's scans.
pub(super) fn may_be_fresh(ctime_s: i64, now_ms: u64) -> bool {
    ctime_s.saturating_mul(1000).abs_diff(now_ms.cast_signed()) <= ZONES_APART_MS
}

#[derive(Debug, Default)]
pub(super) struct ServerClock {
    lag_ms: u64,
    /// The first correction, as the file's time less the gateway's.
    offset_ms: Option<i64>,
    has_warned: bool,
}

impl ServerClock {
    /// Takes the time of a directory that changed within the last `interval`. A file's time would not do, because copies keep it.
    pub(super) fn observe(&mut self, changed_ms: u64, interval: Duration, now_ms: u64) {
        if interval <= Duration::from_millis(DELAY_MAX_MS) {
            self.lag_ms = now_ms.saturating_sub(changed_ms);
        }
    }

    /// Returns when a file that was found now was written, by the gateway's clock.
    pub(super) fn correct(&mut self, modified_ms: u64, now_ms: u64) -> u64 {
        let is_ahead = modified_ms > now_ms + DELAY_MAX_MS;
        let is_behind =
            self.lag_ms >= LAG_MIN_MS && modified_ms.saturating_add(self.lag_ms).abs_diff(now_ms) <= DELAY_MAX_MS;
        if !is_ahead && !is_behind {
            return modified_ms;
        }
        self.offset_ms
            .get_or_insert(modified_ms.wrapping_sub(now_ms).cast_signed());
        now_ms
    }

    /// Returns a warning once, after the first correction.
    pub(super) fn take_warning(&mut self) -> Option<String> {
        let minutes = self.offset_ms.filter(|_| !self.has_warned)? / 60_000;
        self.has_warned = true;
        Some(format!(
            "the times of new files are off by {minutes:+} min, so they are dated by their arrival. Check the clocks of the file \
             server and the scanner."
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_changed_days_from_now_is_not_fresh() {
        let fresh = [0, 99, 101, 200].map(|hours| may_be_fresh(hours * 3600, 100 * 3_600_000));
        assert_eq!(fresh, [false, true, true, false]);
    }

    #[test]
    fn a_slow_clock_is_corrected_but_an_old_copy_or_an_outage_is_not() {
        let (mut clock, [old, server, now]) = (ServerClock::default(), [1, 5, 9].map(|days: u64| days * 86_400_000));
        clock.observe(server, Duration::from_millis(now - server), now);
        assert_eq!((clock.correct(server, now), clock.take_warning()), (server, None));
        clock.observe(server, Duration::from_secs(1), now);
        assert_eq!([old, server].map(|at| clock.correct(at, now)), [old, now]);
        assert!(clock.take_warning().unwrap().contains("-5760 min"));
        clock.observe(now, Duration::from_secs(1), now);
        assert_eq!((clock.correct(server, now), clock.take_warning()), (server, None));
    }
}
