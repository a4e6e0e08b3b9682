//! Resolves the timestamps in a radiation portal's daily log file, which often lack a date and a time zone.

use jiff::civil::{Date, Time};
use jiff::tz::{Offset, TimeZone};
use jiff::{Span, Timestamp};

use crate::record::names::date_in;
use crate::record::time::EARLIEST_TIME_MS;

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const DAY_MS: i64 = 24 * HOUR_MS;
/// If the time of day jumps back by more than this, a new day has started. A smaller jump is a clock correction or the
/// end of daylight saving time.
const STEP_BACK_MAX_MS: i64 = 2 * HOUR_MS;
/// A portal's clock may be this far ahead of the file server's.
const CLOCK_LEAD_MAX_MS: i64 = 2 * HOUR_MS;
/// Lines this close to midnight may be out of order, or in the next day's file.
const MIDNIGHT_MARGIN_MS: i64 = 5 * MINUTE_MS;

/// A timestamp as it appears in the file: `15-05-05.173`, `15:05:05` or `2016-06-01 15:05:05.173 -07`.
#[derive(Debug, Clone, Copy)]
pub(super) struct RawTime {
    date: Option<Date>,
    time: Time,
    offset: Option<Offset>,
}

/// A raw timestamp with context from the preceding lines.
#[derive(Debug, Clone, Copy)]
pub(super) struct LineTime {
    raw: RawTime,
    /// The number of midnights since the first line.
    day: i64,
    /// Whether the clock was set back earlier on this day. If so, an ambiguous local time resolves to its second
    /// occurrence.
    was_set_back: bool,
}

/// Tracks the current time while a file is read line by line.
#[derive(Debug, Clone)]
pub(super) struct Clock {
    zone: Option<TimeZone>,
    date_in_name: Option<Date>,
    first: Option<LineTime>,
    pub(super) latest: Option<LineTime>,
}

impl RawTime {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (date, rest) = match text.split_once([' ', 'T']) {
            Some((date, rest)) if date.len() == 10 && !date.contains([':', '.']) => (Some(date.parse().ok()?), rest),
            _ => (None, text),
        };
        let (hour, rest) = rest.split_once([':', '-'])?;
        let (minute, rest) = rest.split_once([':', '-'])?;
        let (second, offset) = rest.split_at(rest.find([' ', '+', '-', 'Z']).unwrap_or(rest.len()));
        let offset = match offset.trim() {
            "" => None,
            "Z" => Some(Offset::UTC),
            text => {
                let padded = format!("{:0<5}", text.replace(':', ""));
                Some(
                    jiff::fmt::strtime::parse("%z", padded)
                        .ok()?
                        .offset()
                        .filter(|_| text.len() >= 3)?,
                )
            }
        };
        let time = format!("{hour:0>2}:{minute}:{second}")
            .parse()
            .ok()
            .filter(|_| !hour.is_empty())?;
        Some(Self { date, time, offset })
    }

    fn ms_of_day(self) -> i64 {
        self.time.duration_since(Time::midnight()).as_millis() as i64
    }
}

impl LineTime {
    /// Returns the milliseconds since `earlier`, according to the portal's clock.
    pub(super) fn ms_since(self, earlier: Self) -> i64 {
        (self.day - earlier.day) * DAY_MS + self.raw.ms_of_day() - earlier.raw.ms_of_day()
    }
}

fn add_days(date: Date, days: i64) -> Option<Date> {
    date.checked_add(Span::new().try_days(days).ok()?).ok()
}

impl Clock {
    pub(super) fn new(file_name: &str, zone: Option<TimeZone>) -> Self {
        Self {
            zone,
            date_in_name: date_in(file_name),
            first: None,
            latest: None,
        }
    }

    pub(super) fn advance(&mut self, mut raw: RawTime) {
        let (mut day, mut was_set_back) = (0, false);
        if let Some(latest) = self.latest {
            // A truncated line may be missing only its UTC offset, so reuse the previous offset.
            raw.offset = raw.offset.or(latest.raw.offset);
            let step_ms = raw.ms_of_day() - latest.raw.ms_of_day();
            day =
                latest.day + i64::from(step_ms < -STEP_BACK_MAX_MS) - i64::from(step_ms > DAY_MS - MIDNIGHT_MARGIN_MS);
            was_set_back = day == latest.day && (latest.was_set_back || step_ms < -HOUR_MS / 2);
        }
        self.latest = Some(LineTime { raw, day, was_set_back });
        self.first = self.first.or(self.latest);
    }

    pub(super) fn assumes_utc(&self) -> bool {
        self.zone.is_none() && self.latest.is_some_and(|latest| latest.raw.offset.is_none())
    }

    /// Converts a line's time to milliseconds since 1970. Returns `None` if the result is implausible.
    pub(super) fn resolve(&self, at: LineTime, modified_ms: u64) -> Option<u64> {
        let zone = at
            .raw
            .offset
            .map(TimeZone::fixed)
            .or_else(|| self.zone.clone())
            .unwrap_or(TimeZone::UTC);
        let date = match at.raw.date {
            Some(date) => date,
            None => add_days(self.first_date(&zone, i64::try_from(modified_ms).ok()?)?, at.day)?,
        };
        let local = zone.to_ambiguous_timestamp(date.to_datetime(at.raw.time));
        let moment = if at.was_set_back {
            local.later()
        } else {
            local.compatible()
        };
        u64::try_from(moment.ok()?.as_millisecond())
            .ok()
            .filter(|ms| *ms >= EARLIEST_TIME_MS)
    }

    /// Infers the date of the file's first line.
    fn first_date(&self, zone: &TimeZone, modified_ms: i64) -> Option<Date> {
        let (first, latest) = (self.first?, self.latest?);
        let latest_plausible =
            zone.to_datetime(Timestamp::from_millisecond(modified_ms.saturating_add(CLOCK_LEAD_MAX_MS)).ok()?);
        let Some(name_date) = self.date_in_name else {
            return add_days(
                latest_plausible.date(),
                -latest.day - i64::from(latest.raw.time > latest_plausible.time()),
            );
        };
        // A file may start with the last lines of the previous day. Assume so if those lines would otherwise be in the
        // future, or if most of the file would fall after the date in its name.
        let starts_on_previous_day = first.raw.ms_of_day() > DAY_MS - MIDNIGHT_MARGIN_MS
            && (name_date.to_datetime(first.raw.time) > latest_plausible || latest.ms_since(first) > DAY_MS / 2);
        add_days(name_date, -i64::from(starts_on_previous_day))
    }
}
