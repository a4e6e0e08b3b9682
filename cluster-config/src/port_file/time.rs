//! The local times of a port file, which occur once or every week.

use std::ops::{Range, RangeInclusive};
use std::str::FromStr;

use jiff::ToSpan as _;
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use portcullis_domain::calendar::{LaneCalendar, LanePeriod, UtcOffsets, WeeklyHours};
use portcullis_domain::id::Timestamp;

pub(super) const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
/// 5 January 1970.
const FIRST_MONDAY_MS: u64 = 4 * DAY_MS;
const YEARS: RangeInclusive<i16> = 2000..=2099;
const FORMS: &str = "expected a local time such as \"2027-03-01 06:00\", \"Mo,We-Fr 06:00\" or \"06:00\"";

/// A time by the port's local clocks. One that they skip means the hour after, and one that they repeat means the first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PortTime {
    /// A date from 2000 to 2099, and a time of day.
    Once(DateTime),
    /// A time of day on some days of every week.
    Weekly {
        /// Whether it occurs on each day, from Monday. At least one is true.
        days: [bool; 7],
        /// The time of day.
        time: Time,
    },
}

/// A closure or an extra opening of a lane, which may repeat every week.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortClosure {
    from: PortTime,
    until: PortTime,
    reason: String,
    open: bool,
}

/// A date without a time of day means its start, and days without one mean theirs.
impl FromStr for PortTime {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        parse_dated(text).or_else(|| parse_weekly(text)).ok_or(FORMS)
    }
}

impl PortTime {
    /// Returns its date, if it has one.
    pub fn date(self) -> Option<Date> {
        match self {
            Self::Once(at) => Some(at.date()),
            Self::Weekly { .. } => None,
        }
    }

    /// Returns its date, or else the first day from `earliest` on which it occurs.
    pub fn day_from(self, earliest: Date) -> Date {
        let week = earliest..earliest.saturating_add(7.days());
        self.occurrences(week).first().map_or(earliest, |at| at.date())
    }

    /// Returns the occurrences of a weekly time on `dates`, or the single one of a dated time, whenever that is.
    pub(super) fn occurrences(self, dates: Range<Date>) -> Vec<DateTime> {
        match self {
            Self::Once(at) => vec![at],
            Self::Weekly { days, time } => {
                let dates = dates.start.series(1.day()).take_while(|date| *date < dates.end);
                dates
                    .filter(|date| days[date.weekday().to_monday_zero_offset() as usize])
                    .map(|date| date.to_datetime(time))
                    .collect()
            }
        }
    }
}

impl PortClosure {
    /// Creates a closure. An `until` without a date means its first occurrence after each start.
    ///
    /// # Errors
    /// Fails if `until` has a date, and `from` has none or is not earlier.
    pub fn new(from: PortTime, until: PortTime, reason: String) -> Result<Self, &'static str> {
        match (from, until) {
            (PortTime::Once(start), PortTime::Once(end)) if end <= start => Err("the end is not after the start"),
            (PortTime::Weekly { .. }, PortTime::Once(_)) => Err("the end has a date, so give the start one too"),
            _ => Ok(Self {
                from,
                until,
                reason,
                open: false,
            }),
        }
    }

    /// Makes it an extra opening if `open` is true.
    #[must_use]
    pub fn with_open(self, open: bool) -> Self {
        Self { open, ..self }
    }

    /// Returns the periods of at least those occurrences that start on `dates`.
    pub fn periods(&self, dates: Range<Date>, zone: &TimeZone) -> Vec<LanePeriod> {
        let periods = self.from.occurrences(dates).into_iter().filter_map(|start| {
            let ends = self
                .until
                .occurrences(start.date()..start.date().saturating_add(8.days()));
            Some(LanePeriod {
                from: instant(start, zone),
                until: instant(ends.into_iter().find(|end| *end > start)?, zone),
                open: self.open,
                reason: self.reason.clone(),
            })
        });
        periods.filter(|period| period.from < period.until).collect()
    }
}

fn parse_dated(text: &str) -> Option<PortTime> {
    let text = text.replacen(' ', "T", 1);
    let timed = ["%FT%R", "%FT%T"].map(|format| DateTime::strptime(format, &text).ok());
    let midnight = Date::strptime("%F", &text).map(|date| date.to_datetime(Time::midnight()));
    let at = timed.into_iter().flatten().next().or(midnight.ok())?;
    YEARS.contains(&at.year()).then_some(PortTime::Once(at))
}

fn parse_weekly(text: &str) -> Option<PortTime> {
    let (names, time) = text.split_at(text.find(|c: char| c.is_ascii_digit()).unwrap_or(text.len()));
    let time = match time {
        "" if !names.is_empty() => Time::midnight(),
        time => Time::strptime("%R", time).ok()?,
    };
    // The days have the same form as in weekly hours.
    let calendar = calendar_with(format!("{names} 00:00-24:00").parse().ok()?);
    let utc = UtcOffsets(vec![(Timestamp::ZERO, 0)]);
    let days = std::array::from_fn(|day| calendar.is_open(Timestamp(FIRST_MONDAY_MS + day as u64 * DAY_MS), &utc));
    (!names.contains(';')).then_some(PortTime::Weekly { days, time })
}

pub(super) fn calendar_with(hours: WeeklyHours) -> LaneCalendar {
    LaneCalendar {
        hours,
        ..LaneCalendar::default()
    }
}

pub(super) fn instant(local: DateTime, zone: &TimeZone) -> Timestamp {
    to_timestamp(zone.to_timestamp(local).unwrap_or_default())
}

/// Returns the zone's offsets from UTC during a period.
pub fn utc_offsets(zone: &TimeZone, period: &Range<Timestamp>) -> UtcOffsets {
    let start = jiff::Timestamp::from_millisecond(period.start.0 as i64).unwrap_or_default();
    let changes = zone
        .following(start)
        .map(|change| (to_timestamp(change.timestamp()), change.offset().seconds()))
        .take_while(|(at, _)| *at < period.end);
    let first = (period.start, zone.to_offset(start).seconds());
    UtcOffsets(std::iter::once(first).chain(changes).collect())
}

fn to_timestamp(at: jiff::Timestamp) -> Timestamp {
    Timestamp(at.as_millisecond().try_into().unwrap_or(0))
}
