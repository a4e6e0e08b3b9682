//! A time of day that recurs in a time zone.

use jiff::Timestamp;
use jiff::civil::Time;
use jiff::tz::TimeZone;

/// A local time of day, such as that of the nightly backup.
#[derive(Debug, Clone)]
pub struct DailyTime {
    time: Time,
    zone: TimeZone,
}

impl DailyTime {
    /// Parses a time in `HH:MM` format and an IANA time zone name.
    ///
    /// # Errors
    /// Fails if the time or the zone is invalid. The message identifies the invalid value.
    pub fn new(time: &str, zone: &str) -> Result<Self, String> {
        let parts = time.trim().split_once(':');
        let parsed = parts.and_then(|(hour, minute)| Time::new(hour.parse().ok()?, minute.parse().ok()?, 0, 0).ok());
        Ok(Self {
            time: parsed.ok_or_else(|| format!("{time:?} is not a time of day such as 02:30"))?,
            zone: TimeZone::get(zone).map_err(|_| format!("{zone:?} is not a time zone such as Europe/Berlin"))?,
        })
    }

    /// Returns the latest occurrence at or before `now_ms`, in milliseconds since 1970. There is exactly one occurrence
    /// per day, even across daylight saving transitions.
    pub fn latest_ms(&self, now_ms: u64) -> Option<u64> {
        let now = Timestamp::from_millisecond(i64::try_from(now_ms).ok()?).ok()?;
        let today = self.zone.to_datetime(now).date();
        [today, today.yesterday().ok()?].into_iter().find_map(|day| {
            let at = self.zone.to_timestamp(day.to_datetime(self.time)).ok()?;
            u64::try_from(at.as_millisecond()).ok().filter(|at| *at <= now_ms)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_daily_time_occurs_once_when_the_clocks_change() {
        let ms = |text: &str| u64::try_from(text.parse::<Timestamp>().unwrap().as_millisecond()).unwrap();
        let daily = DailyTime::new("2:30", "Europe/Berlin").unwrap();
        for (now, latest) in [
            ("2026-01-10T01:29:00Z", "2026-01-09T01:30:00Z"),
            ("2026-03-29T06:00:00Z", "2026-03-29T01:30:00Z"),
            ("2026-10-25T06:00:00Z", "2026-10-25T00:30:00Z"),
        ] {
            assert_eq!(daily.latest_ms(ms(now)), Some(ms(latest)), "{now}");
        }
        assert!(DailyTime::new("24:00", "UTC").is_err() && DailyTime::new("02:30", "Berlin").is_err());
    }
}
