//! Rate limiting for repeated log messages.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Allows one message per interval, and counts the suppressed ones. Clones share their state.
#[derive(Debug, Clone)]
pub struct LogThrottle {
    interval: Duration,
    /// When the last message was allowed, and how many were suppressed since.
    last: Arc<Mutex<Option<(Instant, u64)>>>,
}

impl LogThrottle {
    /// Allows one message per `interval`.
    pub fn every(interval: Duration) -> Self {
        Self {
            interval,
            last: Arc::default(),
        }
    }

    /// If a message may be logged now, returns how many were suppressed since the last one.
    pub fn try_acquire(&self) -> Option<u64> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let suppressed = match &mut *last {
            Some((at, suppressed)) if at.elapsed() < self.interval => {
                *suppressed += 1;
                return None;
            }
            other => other.take().map_or(0, |(_, suppressed)| suppressed),
        };
        *last = Some((Instant::now(), 0));
        Some(suppressed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn suppressed_messages_are_counted_until_the_interval_has_passed() {
        let throttle = LogThrottle::every(Duration::from_secs(10));
        assert_eq!(
            [
                throttle.try_acquire(),
                throttle.try_acquire(),
                throttle.clone().try_acquire()
            ],
            [Some(0), None, None]
        );
        tokio::time::advance(Duration::from_secs(10)).await;
        assert_eq!([throttle.try_acquire(), throttle.try_acquire()], [Some(2), None]);
    }
}
