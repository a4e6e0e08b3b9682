//! The shifts and hours of the port's time zone.

use jiff::tz::TimeZone;
use jiff::{SignedDuration, ZonedDateTime};
use portcullis_domain::id::Timestamp;

use super::Settings;
use crate::period::{DAY_MS, HOUR_MS, Period};
use crate::source::Error;

/// The longest month, which includes the end of daylight saving time.
const LENGTH_MAX_MS: u64 = 31 * DAY_MS + HOUR_MS;

/// The time that a shift report covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Span {
    /// The current shift. During its first hour, the last shift, which is being handed over.
    Latest,
    /// From the start of the shift that was running just before this time, until this time.
    Until(Timestamp),
    /// Any period of at most 31 days.
    Period(Period),
}

impl Span {
    /// Returns the latest time at which the period can end.
    pub(super) fn end(self, now: Timestamp) -> Timestamp {
        match self {
            Self::Latest => now.plus_millis(1),
            Self::Until(until) | Self::Period(Period { until, .. }) => until,
        }
    }

    /// Returns the period. A port has no shift before `founded_at`.
    pub(super) fn resolve(self, settings: &Settings, founded_at: Timestamp, now: Timestamp) -> Result<Period, Error> {
        let current = shift_until(self.end(now), settings);
        match self {
            Self::Latest if current.millis() <= HOUR_MS && founded_at < current.from => {
                Ok(shift_until(current.from, settings))
            }
            Self::Latest | Self::Until(_) => Ok(current),
            Self::Period(period) if period.millis() <= LENGTH_MAX_MS => Ok(period),
            Self::Period(_) => Err(Error::invalid_request(
                "since_ms",
                "a shift report covers at most 31 days; give a later start",
            )),
        }
    }
}

fn local(at: Timestamp, zone: &TimeZone) -> ZonedDateTime {
    let instant = i64::try_from(at.0).ok().map(jiff::Timestamp::from_millisecond);
    instant
        .and_then(Result::ok)
        .unwrap_or(jiff::Timestamp::MAX)
        .to_zoned_datetime(zone.clone())
}

/// Shifts start at fixed local hours, so one is longer or shorter when the clocks change.
fn shift_until(until: Timestamp, settings: &Settings) -> Period {
    let midnight = local(until, &settings.time_zone).datetime().start_of_day();
    let hours = (-48..24).step_by(settings.shift_hours.max(1) as usize);
    let starts = hours.filter_map(|hour: i64| {
        let start = midnight.checked_add(SignedDuration::from_hours(hour + i64::from(settings.start_hour)));
        let start = settings.time_zone.to_timestamp(start.ok()?).ok()?;
        u64::try_from(start.as_millisecond()).ok().map(Timestamp)
    });
    let from = starts.filter(|start| *start < until).max().unwrap_or(Timestamp::ZERO);
    Period { from, until }
}

/// Splits `period` at each full hour of local time.
pub(super) fn hours(period: Period, zone: &TimeZone) -> Vec<Period> {
    let (mut hours, mut from) = (Vec::new(), period.from);
    while from < period.until {
        let offset_ms = i64::from(local(from, zone).offset().seconds()) * 1000;
        let into_hour_ms = from.0.saturating_add_signed(offset_ms) % HOUR_MS;
        let until = from.plus_millis(HOUR_MS - into_hour_ms).min(period.until);
        hours.push(Period { from, until });
        from = until;
    }
    hours
}

/// Formats a local time, such as `2026-12-31 23:59`.
pub(super) fn format_local(at: Timestamp, zone: &TimeZone) -> String {
    local(at, zone).strftime("%F %R").to_string()
}
