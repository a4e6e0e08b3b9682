//! Corrects file timestamps for clock skew on the file server.

use std::time::Duration;

/// The maximum expected delay between a change on the server and the poll that detects it.
const MAX_POLL_DELAY_MS: u64 = 60_000;
/// Smaller lags are not corrected, because client-side caching can cause them.
const MIN_CORRECTED_LAG_MS: u64 = 10 * 60_000;

/// The largest difference between two time zones.
const MAX_ZONE_DIFFERENCE_MS: u64 = 26 * 3_600_000;

/// Returns whether a file in the first listing may have just been written, so that its time may be corrected.
/// Correction dates a file to now, so without this check, old files with timestamps far in the future would be treated
/// as today's scans.
pub(super) fn may_be_fresh(ctime_s: i64, now_ms: u64) -> bool {
    ctime_s.saturating_mul(1000).abs_diff(now_ms.cast_signed()) <= MAX_ZONE_DIFFERENCE_MS
}

#[derive(Debug, Default)]
pub(super) struct ServerClock {
    lag_ms: u64,
    /// The offset of the first corrected file: its mtime minus the gateway's time.
    offset_ms: Option<i64>,
    has_warned: bool,
}

impl ServerClock {
    /// Measures how far the server's clock is behind, given a directory that changed within the last `interval`.
    /// `changed_ms` is the server's timestamp for that change. File timestamps are unsuitable, because a copied file
    /// keeps those of its source.
    pub(super) fn observe(&mut self, changed_ms: u64, interval: Duration, now_ms: u64) {
        if interval <= Duration::from_millis(MAX_POLL_DELAY_MS) {
            self.lag_ms = now_ms.saturating_sub(changed_ms);
        }
    }

    /// Returns the write time of a newly found file on the gateway's clock.
    pub(super) fn correct(&mut self, modified_ms: u64, now_ms: u64) -> u64 {
        let is_ahead = modified_ms > now_ms + MAX_POLL_DELAY_MS;
        let is_behind = self.lag_ms >= MIN_CORRECTED_LAG_MS
            && modified_ms.saturating_add(self.lag_ms).abs_diff(now_ms) <= MAX_POLL_DELAY_MS;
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
    fn ctime_days_away_from_now_is_not_fresh() {
        let fresh = [0, 99, 101, 200].map(|hours| may_be_fresh(hours * 3600, 100 * 3_600_000));
        assert_eq!(fresh, [false, true, true, false]);
    }

    #[test]
    fn corrects_slow_clock_but_not_old_copies_or_outages() {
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
