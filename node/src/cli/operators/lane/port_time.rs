//! Reads and prints the times of a lane's calendar in the port's time zone.

use jiff::civil::{DateTime, Time};
use jiff::tz::{AmbiguousOffset, TimeZone};
use jiff::{Timestamp, ToSpan as _, ZonedDateTime};
use portcullis_config::PortClosure;
use portcullis_proto::v1;

use crate::client::Cluster;
use crate::failure::Failure;
use crate::{duration, time};

const FORMS: &str =
    "use 14:00 or 2026-03-01T14:00 in the port's time zone, 2026-03-01T14:00+02:00, or +90m, +25h or +3d from now";

/// The port's time zone.
#[derive(Debug, Clone)]
pub(super) struct PortZone(TimeZone);

/// A time as the user wrote it.
#[derive(Debug, Clone, Copy)]
enum WrittenTime {
    /// Milliseconds since 1970.
    Instant(u64),
    Local(DateTime),
    TimeOfDay(Time),
}

impl PortZone {
    pub(super) fn named(name: &str) -> Result<Self, Failure> {
        let zone = TimeZone::get(if name.is_empty() { "UTC" } else { name });
        zone.map(Self).map_err(|_| {
            Failure::usage(
                "--endpoint",
                format!("the port's time zone {name:?} is unknown to this program"),
            )
            .with_hint("use the same release as the nodes")
        })
    }

    pub(super) async fn fetch(cluster: &Cluster) -> Result<Self, Failure> {
        Self::named(&cluster.call(&v1::GetLoginRequest::default()).await?.time_zone)
    }

    pub(super) fn name(&self) -> &str {
        self.0.iana_name().unwrap_or("UTC")
    }

    /// Formats a time in full: `Sun 2026-03-01 14:00 CET`.
    pub(super) fn long(&self, ms: u64) -> String {
        self.local(ms).strftime("%a %F %R %Z").to_string()
    }

    /// Formats a time within a few days of now: `Sun 14:00`.
    pub(super) fn short(&self, ms: u64) -> String {
        self.local(ms).strftime("%a %R").to_string()
    }

    /// Formats a time as an unambiguous argument: `2026-03-01T14:00+01:00`. Keeps any seconds and milliseconds.
    pub(super) fn argument(&self, ms: u64) -> String {
        let format = if ms.is_multiple_of(60_000) {
            "%FT%R%:z"
        } else {
            "%FT%T%.f%:z"
        };
        self.local(ms).strftime(format).to_string()
    }

    /// Returns the command that plans a closure or an opening.
    pub(super) fn period_command(&self, lane: u32, period: &v1::LanePeriod, now_ms: u64) -> String {
        let mut command = format!("portcullis lane {} {lane}", if period.open { "open" } else { "close" });
        if period.from_ms > now_ms {
            command += &format!(" --from {}", self.argument(period.from_ms));
        }
        format!("{command} --until {}", self.argument(period.until_ms))
    }

    /// Returns the start and the end of a closure's first occurrence that has not ended, like [`Self::period`].
    pub(super) fn next_closure(&self, closure: &PortClosure, now_ms: u64) -> Option<(u64, u64)> {
        let today = self.local(now_ms).date();
        let periods = closure.periods(today.saturating_sub(7.days())..today.saturating_add(8.days()), &self.0);
        let next = periods.into_iter().find(|period| period.until.0 > now_ms)?;
        Some((next.from.0.max(now_ms), next.until.0))
    }

    /// Returns the start and the end of a period, in milliseconds since 1970. It starts no earlier than `now_ms`.
    ///
    /// A time of day means its next occurrence. Two times of day mean the next such period that has not ended.
    pub(super) fn period(&self, from: Option<&str>, until: &str, now_ms: u64) -> Result<(u64, u64), Failure> {
        let start = from.map_or(Ok(WrittenTime::Instant(now_ms)), |text| parse("--from", text, now_ms))?;
        let end = parse("--until", until, now_ms)?;
        let now = self.local(now_ms).datetime();
        let (from_ms, until_ms) = match (start, end) {
            (WrittenTime::TimeOfDay(start), WrittenTime::TimeOfDay(end)) => {
                let end = next_occurrence(end, now);
                let start = next_occurrence(start, end.saturating_sub(1.day()));
                (self.instant("--from", start)?, self.instant("--until", end)?)
            }
            _ => {
                let from_ms = self.resolve("--from", start, now)?;
                let earliest_end = self.local(from_ms.max(now_ms)).datetime();
                (from_ms, self.resolve("--until", end, earliest_end)?)
            }
        };
        if until_ms <= from_ms.max(now_ms) {
            let bound = if from_ms > now_ms { "--from" } else { "the port's time" };
            let (until, earliest) = (self.long(until_ms), self.long(from_ms.max(now_ms)));
            let message = format!("{until} is not after {bound}, {earliest}");
            return Err(Failure::usage("--until", message).with_hint("give a later --until"));
        }
        Ok((from_ms.max(now_ms), until_ms))
    }

    fn resolve(&self, option: &str, written: WrittenTime, after: DateTime) -> Result<u64, Failure> {
        match written {
            WrittenTime::Instant(ms) => Ok(ms),
            WrittenTime::Local(local) => self.instant(option, local),
            // The current minute counts as a start.
            WrittenTime::TimeOfDay(time) if option == "--from" => {
                self.instant(option, next_occurrence(time, after.saturating_sub(1.minute())))
            }
            WrittenTime::TimeOfDay(time) => self.instant(option, next_occurrence(time, after)),
        }
    }

    /// Refuses a local time that the change to or from daylight saving time skips or repeats.
    fn instant(&self, option: &str, local: DateTime) -> Result<u64, Failure> {
        let (text, zone) = (local.strftime("%F %R"), self.name());
        let (problem, offsets) = match self.0.to_ambiguous_timestamp(local).offset() {
            AmbiguousOffset::Unambiguous { offset } => {
                let ms = offset
                    .to_timestamp(local)
                    .ok()
                    .and_then(|at| u64::try_from(at.as_millisecond()).ok());
                return ms.ok_or_else(|| Failure::usage(option, format!("{text} is out of range")).with_hint(FORMS));
            }
            AmbiguousOffset::Gap { before, after } => ("does not exist", [before, after]),
            AmbiguousOffset::Fold { before, after } => ("occurs twice", [before, after]),
        };
        let [first, second] = offsets.map(|offset| {
            let zoned = local.to_zoned_datetime(TimeZone::fixed(offset));
            zoned.map(|at| at.strftime("%FT%R%:z").to_string()).unwrap_or_default()
        });
        let failure = Failure::usage(option, format!("{text} {problem} in {zone}, because the clocks change"));
        Err(failure.with_hint(format!("give the offset: {first} or {second}")))
    }

    fn local(&self, ms: u64) -> ZonedDateTime {
        let instant = i64::try_from(ms)
            .ok()
            .and_then(|ms| Timestamp::from_millisecond(ms).ok());
        instant.unwrap_or(Timestamp::MAX).to_zoned_datetime(self.0.clone())
    }
}

fn parse(option: &str, text: &str, now_ms: u64) -> Result<WrittenTime, Failure> {
    let text = text.trim();
    let local_text = text.replacen(' ', "T", 1).to_ascii_uppercase();
    let local = ["%FT%R", "%FT%T%.f"]
        .into_iter()
        .find_map(|format| DateTime::strptime(format, &local_text).ok());
    let written = match text.strip_prefix('+') {
        Some(offset) => duration::parse_offset_ms(offset).map(|ms| WrittenTime::Instant(now_ms.saturating_add(ms))),
        None if text.eq_ignore_ascii_case("now") => Some(WrittenTime::Instant(now_ms)),
        None if text == "24:00" => Some(WrittenTime::TimeOfDay(Time::midnight())),
        None => (Time::strptime("%R", text).ok().map(WrittenTime::TimeOfDay))
            .or(local.map(WrittenTime::Local))
            .or(time::parse(text).map(WrittenTime::Instant)),
    };
    written.ok_or_else(|| Failure::usage(option, format!("{text:?} is not a time")).with_hint(FORMS))
}

/// Returns the first local time after `after` at which the clock shows `time`.
fn next_occurrence(time: Time, after: DateTime) -> DateTime {
    let same_day = after.date().to_datetime(time);
    if same_day > after {
        same_day
    } else {
        same_day.saturating_add(1.day())
    }
}

/// Formats a duration to the minute: `36 h`, `2 h 30 min` or `5 min`.
pub(super) fn format_minutes(ms: u64) -> String {
    match (ms / 3_600_000, ms / 60_000 % 60) {
        (0, minutes) => format!("{minutes} min"),
        (hours, 0) => format!("{hours} h"),
        (hours, minutes) => format!("{hours} h {minutes} min"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failure::Exit;

    fn period(now: &str, from: Option<&str>, until: &str) -> Result<String, Failure> {
        let zone = PortZone::named("Europe/Berlin")?;
        let (from_ms, until_ms) = zone.period(from, until, time::parse(now).unwrap())?;
        assert_eq!(time::parse(&zone.argument(from_ms)), Some(from_ms));
        Ok(format!("{} {}", zone.argument(from_ms), zone.argument(until_ms)))
    }

    #[test]
    fn local_times_are_in_the_ports_zone_and_a_time_of_day_is_the_next_one() {
        for (from, until, expected) in [
            (None, "+90m", "2026-03-01T14:02+01:00 2026-03-01T15:32+01:00"),
            (None, "06:00", "2026-03-01T14:02+01:00 2026-03-02T06:00+01:00"),
            (Some("15:00"), "24:00", "2026-03-01T15:00+01:00 2026-03-02T00:00+01:00"),
            (Some("14:00"), "16:00", "2026-03-01T14:02+01:00 2026-03-01T16:00+01:00"),
            (Some("02:00"), "04:00", "2026-03-02T02:00+01:00 2026-03-02T04:00+01:00"),
            (Some("22:00"), "06:00", "2026-03-01T22:00+01:00 2026-03-02T06:00+01:00"),
            (Some("02:00"), "+1d", "2026-03-02T02:00+01:00 2026-03-02T14:02+01:00"),
            (
                Some("2026-07-01 08:00"),
                "09:30",
                "2026-07-01T08:00+02:00 2026-07-01T09:30+02:00",
            ),
            (
                Some("2026-07-01T08:00:01.5Z"),
                "2026-07-01T12:00",
                "2026-07-01T10:00:01.5+02:00 2026-07-01T12:00+02:00",
            ),
        ] {
            assert_eq!(period("2026-03-01T13:02Z", from, until).unwrap(), expected);
        }
    }

    #[test]
    fn a_skipped_or_repeated_hour_needs_an_offset() {
        for (now, until, problem, choice) in [
            ("2026-03-28T20:00Z", "02:30", "does not exist", "2026-03-29T02:30+02:00"),
            (
                "2026-10-01T20:00Z",
                "2026-10-25 02:30",
                "occurs twice",
                "2026-10-25T02:30+01:00",
            ),
        ] {
            let failure = format!("{:?}", period(now, None, until).unwrap_err());
            assert!(failure.contains(problem) && failure.contains(choice), "{failure}");
            assert!(period(now, None, choice).is_ok());
        }
    }

    #[test]
    fn a_bad_time_or_an_empty_period_names_its_option() {
        for (from, until, option) in [
            (Some("soon"), "+1h", "--from"),
            (Some("1969-01-01 00:00"), "+1h", "--from"),
            (None, "25:00", "--until"),
            (None, "2026-03-02", "--until"),
            (None, "2026-02-28 10:00", "--until"),
            (Some("+2h"), "+1h", "--until"),
        ] {
            let failure = period("2026-03-01T13:02Z", from, until).unwrap_err();
            assert_eq!(
                (failure.exit, failure.field.as_deref()),
                (Exit::Usage, Some(option)),
                "{until}"
            );
        }
    }
}
