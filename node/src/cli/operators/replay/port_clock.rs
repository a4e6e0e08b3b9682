//! A device's local copy of the port clock. It is synchronised with the cluster once, then advances at the port clock's
//! speed.

use std::time::Duration;

use portcullis_domain::id::Timestamp;
use tokio::time::Instant;

/// Converts between real time and port time, which can run faster in simulations.
#[derive(Debug, Clone, Copy)]
pub(super) struct PortClock {
    start_time: Timestamp,
    synced_at: Instant,
    speed_permille: u32,
}

impl PortClock {
    /// Creates a clock that starts at `at_ms`. A `speed_permille` of 1000 is real time, and 0 is treated as 1000.
    pub(super) fn new(at_ms: u64, speed_permille: u32) -> Self {
        let speed_permille = if speed_permille == 0 { 1000 } else { speed_permille };
        Self {
            start_time: Timestamp(at_ms),
            synced_at: Instant::now(),
            speed_permille,
        }
    }

    /// Returns the port time at `moment`.
    pub(super) fn time_at(&self, moment: Instant) -> Timestamp {
        let real_us = u64::try_from(moment.saturating_duration_since(self.synced_at).as_micros()).unwrap_or(u64::MAX);
        let port_ms = u128::from(real_us) * u128::from(self.speed_permille) / 1_000_000;
        self.start_time.plus_millis(u64::try_from(port_ms).unwrap_or(u64::MAX))
    }

    /// Converts microseconds of port time to a real duration.
    pub(super) fn real_duration(&self, port_us: u64) -> Duration {
        let real_us = u128::from(port_us) * 1000 / u128::from(self.speed_permille);
        Duration::from_micros(u64::try_from(real_us).unwrap_or(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_advances_at_port_speed() {
        let clock = PortClock::new(1_000_000, 60_000);
        assert_eq!(clock.time_at(clock.synced_at), Timestamp(1_000_000));
        assert_eq!(
            clock.time_at(clock.synced_at + Duration::from_millis(500)),
            Timestamp(1_030_000)
        );
        assert_eq!(clock.real_duration(30_000_000), Duration::from_millis(500));
    }

    #[test]
    fn zero_speed_means_real_time() {
        assert_eq!(PortClock::new(0, 0).real_duration(250_000), Duration::from_millis(250));
    }
}
