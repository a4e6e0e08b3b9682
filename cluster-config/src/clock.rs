//! Converts between real time and the port's clock, which can run at a different speed in simulations.

use std::time::Duration;

use portcullis_domain::id::Timestamp;

/// Port time = `origin` + (real time - `epoch_ms`) x `speed`.
///
/// The port's deadlines and ages use this clock. Cluster timers always use real time, regardless of `speed`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct PortClock {
    /// The port's time at `epoch_ms`.
    pub origin: Timestamp,
    /// The real time that corresponds to `origin`, in milliseconds since 1970-01-01T00:00:00Z.
    pub epoch_ms: u64,
    /// Port seconds per real second. Must be above 0 and at most 10,000.
    pub speed: f64,
}

impl PortClock {
    /// The clock for which port time equals real time.
    pub const REAL: Self = Self {
        origin: Timestamp(0),
        epoch_ms: 0,
        speed: 1.0,
    };

    /// Converts real time, in milliseconds since 1970, to port time. Saturates at the bounds of a timestamp.
    #[must_use]
    pub fn port_time(&self, real_ms: u64) -> Timestamp {
        let (is_after_epoch, elapsed) = match real_ms.checked_sub(self.epoch_ms) {
            Some(elapsed) => (true, elapsed),
            None => (false, self.epoch_ms - real_ms),
        };
        let elapsed = self.scaled(elapsed);
        Timestamp(if is_after_epoch {
            self.origin.0.saturating_add(elapsed)
        } else {
            self.origin.0.saturating_sub(elapsed)
        })
    }

    /// Converts a real duration to milliseconds on the port's clock.
    #[must_use]
    pub fn port_ms(&self, real: Duration) -> u64 {
        self.scaled(u64::try_from(real.as_millis()).unwrap_or(u64::MAX))
    }

    /// Converts port time to real time, in nanoseconds since 1970.
    #[must_use]
    pub fn real_nanos(&self, at: Timestamp) -> u64 {
        let port_ms = at.0 as f64 - self.origin.0 as f64;
        let elapsed_nanos = port_ms / self.speed * 1e6;
        match self.speed == 1.0 {
            true => (at.0.saturating_sub(self.origin.0) + self.epoch_ms).saturating_mul(1_000_000),
            false => (self.epoch_ms as f64 * 1e6 + elapsed_nanos) as u64,
        }
    }

    /// Returns the real duration in which `port_ms` milliseconds elapse on the port's clock.
    #[must_use]
    pub fn real_duration(&self, port_ms: u64) -> Duration {
        Duration::try_from_secs_f64(port_ms as f64 / 1000.0 / self.speed).unwrap_or(Duration::MAX)
    }

    /// Multiplies by `speed`. The usual speed of 1 bypasses floating point, which cannot represent all 64-bit integers.
    fn scaled(&self, real_ms: u64) -> u64 {
        if self.speed == 1.0 {
            real_ms
        } else {
            (real_ms as f64 * self.speed) as u64
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn by_default_port_time_is_real_time_to_the_millisecond() {
        for real in [0, 1, 1_700_000_000_123, u64::MAX] {
            assert_eq!(PortClock::REAL.port_time(real), Timestamp(real));
        }
    }

    #[test]
    fn a_faster_clock_starts_at_its_origin_and_runs_at_its_speed() {
        let clock = PortClock {
            origin: Timestamp(5_000),
            epoch_ms: 1_000,
            speed: 60.0,
        };
        assert_eq!(clock.port_time(1_000), Timestamp(5_000));
        assert_eq!(clock.port_time(2_000), Timestamp(65_000));
        assert_eq!(clock.port_time(950), Timestamp(2_000));
        assert_eq!(clock.real_duration(60_000), Duration::from_secs(1));
    }

    #[test]
    fn out_of_range_times_saturate() {
        let clock = PortClock {
            origin: Timestamp(5_000),
            epoch_ms: 1_000,
            speed: 10_000.0,
        };
        assert_eq!(clock.port_time(u64::MAX), Timestamp(u64::MAX));
        assert_eq!(clock.port_time(0), Timestamp::ZERO);
        let slow = PortClock { speed: 1e-300, ..clock };
        assert_eq!(slow.real_duration(u64::MAX), Duration::MAX);
    }
}
