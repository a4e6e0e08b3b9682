//! `[clock]`: the port's clock and time zone.

use portcullis_domain::id::Timestamp;

use crate::clock::PortClock;
use crate::convert::clamp_integer;
use crate::macros::table;
use crate::validator::Validator;

table! {
    pub(super) static CLOCK = "[clock]",
        "The port's clock. The same on every node. In a simulated port, port time = `origin_ms` + (real time - \
         `epoch_ms`) x `speed`. Omit these three keys for a real port, which uses real time.";

    // The raw form of the table, as serde reads and writes it.
    #[derive(Debug)]
    pub(crate) struct ClockShape {
        origin_ms: Option<u64> {
            Integer(0, i64::MAX), Absent("port time is real time"),
            "Port time at `epoch_ms`, milliseconds since 1970. Set both or neither.",
        }
        epoch_ms: Option<u64> {
            Integer(0, i64::MAX), Absent("port time is real time"),
            "Real time at which the port's clock showed `origin_ms`, milliseconds since 1970.",
        }
        speed: f64 {
            PositiveNumber(10_000.0), Value("1.0"),
            "Port seconds per real second. A value other than 1 needs `origin_ms` and `epoch_ms`; otherwise port time \
             would be off by centuries.",
        }
        pub(crate) time_zone: String {
            Text, Value("\"UTC\""),
            "The port's IANA time zone, such as `Europe/Berlin`. The web console shows local time next to UTC. \
             Lane calendars, EDIFACT times and e-mail use it too.",
        }
    }
}

pub(crate) fn validate(validator: &mut Validator<'_>, shape: &ClockShape) -> PortClock {
    if jiff::tz::TimeZone::get(&shape.time_zone).is_err() {
        let reason = format!(
            "the IANA time zone database has no {:?}; expected a name such as Europe/Berlin, or UTC",
            shape.time_zone
        );
        validator.reject("clock.time_zone", reason);
    }
    match (shape.origin_ms, shape.epoch_ms) {
        (Some(origin), Some(epoch_ms)) => {
            return PortClock {
                origin: Timestamp(origin),
                epoch_ms,
                speed: shape.speed,
            };
        }
        (Some(_), None) => validator.reject(
            "clock.origin_ms",
            "needs clock.epoch_ms: the real time that corresponds to this port time",
        ),
        (None, Some(_)) => validator.reject(
            "clock.epoch_ms",
            "needs clock.origin_ms: the port's time at that moment",
        ),
        (None, None) if shape.speed != 1.0 => validator.reject(
            "clock.speed",
            "needs clock.origin_ms and clock.epoch_ms: the moment from which the port's clock runs at this speed",
        ),
        (None, None) => {}
    }
    PortClock::REAL
}

impl ClockShape {
    pub(crate) fn new(clock: &PortClock, time_zone: &str) -> Self {
        let is_simulated = *clock != PortClock::REAL;
        Self {
            origin_ms: is_simulated.then_some(clamp_integer(clock.origin.0)),
            epoch_ms: is_simulated.then_some(clamp_integer(clock.epoch_ms)),
            speed: clock.speed,
            time_zone: time_zone.to_owned(),
        }
    }
}
