//! Exponential backoff: the delay before each retry.

use std::time::Duration;

/// A delay that doubles with each failed attempt, from `initial` up to `max`. It has no jitter, because this crate draws no
/// random numbers; a caller that needs jitter scales the delay itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backoff {
    initial: Duration,
    max: Duration,
    attempts: u32,
}

impl Backoff {
    /// Creates a backoff with no recorded failures.
    pub const fn new(initial: Duration, max: Duration) -> Self {
        Self {
            initial,
            max,
            attempts: 0,
        }
    }

    /// The first delay.
    pub const fn initial(&self) -> Duration {
        self.initial
    }

    /// The longest delay.
    pub const fn max(&self) -> Duration {
        self.max
    }

    /// Returns the delay after `attempts` earlier retries, for callers that track the count themselves.
    pub fn delay(&self, attempts: u32) -> Duration {
        self.initial
            .saturating_mul(2_u32.saturating_pow(attempts))
            .min(self.max)
    }

    /// Counts a failure, and returns the delay before its retry.
    pub fn next_delay(&mut self) -> Duration {
        let delay = self.delay(self.attempts);
        self.attempts = self.attempts.saturating_add(1);
        delay
    }

    /// Resets to the initial delay. Call this after a success.
    pub fn reset(&mut self) {
        self.attempts = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BACKOFF: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(30));

    #[test]
    fn delay_doubles_up_to_max_and_resets() {
        let mut backoff = BACKOFF;
        assert_eq!([(); 5].map(|()| backoff.next_delay().as_millis()), [5, 10, 20, 30, 30]);
        backoff.reset();
        assert_eq!(backoff.next_delay(), BACKOFF.initial());
    }

    #[test]
    fn large_attempt_counts_do_not_overflow() {
        assert_eq!(BACKOFF.delay(u32::MAX), BACKOFF.max());
        assert_eq!(Backoff::new(Duration::MAX, Duration::MAX).delay(40), Duration::MAX);
    }
}
