//! A lane's weekly hours, and their text form: the basic part of OpenStreetMap's `opening_hours`.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use crate::base::codec::canonical;
use crate::base::id::InvalidId;

const DAY_MINUTES: u16 = 24 * 60;
const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = DAY_MINUTES as u64 * MINUTE_MS;
const DAYS: [&str; 7] = [
    "Monday",
    "Tuesday",
    "Wednesday",
    "Thursday",
    "Friday",
    "Saturday",
    "Sunday",
];
/// The index in [`DAYS`] of 1 January 1970.
const FIRST_WEEKDAY: u64 = 3;
const SPANS_PER_DAY_MAX: usize = 12;
const TEXT_BYTES_MAX: usize = 2_000;
const ALWAYS: &str = "24/7";
const EXAMPLE: &str = "write hours such as `Mo-Fr 08:00-18:00; Sa 08:00-12:00`, or `24/7`";

/// A start and an end, in minutes since midnight. A span that lasts into the next day ends after minute 1,440.
type Span = (u16, u16);

/// The hours at which a lane is open in every week, by the port's local clocks. The default is always.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WeeklyHours {
    /// The spans that start on each day, from Monday.
    days: Vec<Vec<Span>>,
}

canonical!(struct WeeklyHours { days });

impl Default for WeeklyHours {
    fn default() -> Self {
        Self {
            days: vec![vec![(0, DAY_MINUTES)]; DAYS.len()],
        }
    }
}

impl WeeklyHours {
    /// Returns whether these hours survive a round trip through their text. Decoded ones may not.
    pub fn is_valid(&self) -> bool {
        self.to_string().parse::<Self>().is_ok_and(|parsed| parsed == *self)
    }

    /// Returns whether the lane is open at a local time, in milliseconds since 1970.
    pub(super) fn contains(&self, local_ms: u64) -> bool {
        self.spans_near(local_ms..local_ms).any(|span| span.contains(&local_ms))
    }

    /// Returns at least the starts and ends that are within a range of local time.
    pub(super) fn edges(&self, local_ms: Range<u64>) -> impl Iterator<Item = u64> {
        self.spans_near(local_ms).flat_map(|span| [span.start, span.end])
    }

    /// Returns the spans that start on the days of a range of local time, or on the day before.
    fn spans_near(&self, local_ms: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let days = (local_ms.start / DAY_MS).saturating_sub(1)..=local_ms.end / DAY_MS;
        days.flat_map(|day| {
            let spans = self
                .days
                .get(((day + FIRST_WEEKDAY) % 7) as usize)
                .into_iter()
                .flatten();
            let at = move |minute: u16| (day * DAY_MS).saturating_add(u64::from(minute) * MINUTE_MS);
            spans.map(move |(start, end)| at(*start)..at(*end))
        })
    }
}

impl fmt::Display for WeeklyHours {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::default() {
            return f.write_str(ALWAYS);
        }
        let days = Vec::from_iter(DAYS.iter().map(|name| &name[..2]).zip(&self.days));
        let rules = days.chunk_by(|a, b| a.1 == b.1).filter_map(|equal_days| {
            let ((first, spans), (last, _)) = (equal_days.first()?, equal_days.last()?);
            let times = Vec::from_iter(spans.iter().map(format_span)).join(",");
            (!times.is_empty()).then(|| match first == last {
                true => format!("{first} {times}"),
                false => format!("{first}-{last} {times}"),
            })
        });
        f.write_str(&Vec::from_iter(rules).join("; "))
    }
}

/// Parses rules that are separated by semicolons. A rule has days, times or both, and replaces earlier rules for its
/// days. `off` in place of times closes the days.
impl FromStr for WeeklyHours {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        parse_rules(text).map_err(|cause| InvalidId::new("weekly hours", text, cause))
    }
}

fn format_span(&(start, end): &Span) -> String {
    let end = if end > DAY_MINUTES { end - DAY_MINUTES } else { end };
    format!("{:02}:{:02}-{:02}:{:02}", start / 60, start % 60, end / 60, end % 60)
}

fn parse_rules(text: &str) -> Result<WeeklyHours, String> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(format!("it is longer than {TEXT_BYTES_MAX} bytes"));
    }
    let mut days = vec![Vec::new(); DAYS.len()];
    let text = text.to_lowercase().replace('\u{2013}', "-").replace(ALWAYS, "0-24");
    for rule in text.split(';').map(str::trim).filter(|rule| !rule.is_empty()) {
        let (names, spans) = match (rule.strip_suffix("off"), rule.find(|c: char| c.is_ascii_digit())) {
            (Some(names), _) => (names, Vec::new()),
            (None, Some(times_at)) => (&rule[..times_at], parse_spans(&rule[times_at..])?),
            (None, None) => (rule, vec![(0, DAY_MINUTES)]),
        };
        for day in parse_days(names.trim())? {
            days[day].clone_from(&spans);
        }
    }
    match days.iter().all(Vec::is_empty) {
        true => Err(format!("the lane would never be open; close it instead, or {EXAMPLE}")),
        false => Ok(WeeklyHours { days }),
    }
}

/// Parses a list such as `mo,we-fr`. An empty one means every day, and a range may pass Sunday.
fn parse_days(names: &str) -> Result<Vec<usize>, String> {
    if names.is_empty() {
        return Ok((0..DAYS.len()).collect());
    }
    let mut days = Vec::new();
    for range in names.split(',') {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let (first, last) = (parse_day(first.trim())?, parse_day(last.trim())?);
        days.extend((0..=(last + 7 - first) % 7).map(|later| (first + later) % 7));
    }
    Ok(days)
}

fn parse_day(name: &str) -> Result<usize, String> {
    let is_named = |day: &&str| name.len() >= 2 && day.to_lowercase().starts_with(name);
    let day = DAYS.iter().position(is_named);
    day.ok_or_else(|| format!("{name:?} is not one of the days Mo, Tu, We, Th, Fr, Sa and Su; {EXAMPLE}"))
}

fn parse_spans(times: &str) -> Result<Vec<Span>, String> {
    let parse = |span: &str| {
        let invalid = || format!("{:?} is not a start and a different end; {EXAMPLE}", span.trim());
        parse_span(span).ok_or_else(invalid)
    };
    let mut spans = times.split(',').map(parse).collect::<Result<Vec<_>, _>>()?;
    spans.sort_unstable();
    spans.dedup();
    match spans.len() <= SPANS_PER_DAY_MAX {
        true => Ok(spans),
        false => Err(format!("a day has more than {SPANS_PER_DAY_MAX} times")),
    }
}

fn parse_span(span: &str) -> Option<Span> {
    let (start, end) = span.split_once('-')?;
    let (start, end) = (parse_minute(start.trim())?, parse_minute(end.trim())?);
    let is_valid = start < DAY_MINUTES && start != end;
    is_valid.then_some((start, if end < start { end + DAY_MINUTES } else { end }))
}

/// Parses `8`, `8:30` or `08:30`, up to `24:00`.
fn parse_minute(time: &str) -> Option<u16> {
    let (hour, minute) = time.split_once(':').unwrap_or((time, "00"));
    let has_two_digits = minute.len() == 2;
    let (hour, minute) = (
        u16::from(hour.parse::<u8>().ok()?),
        u16::from(minute.parse::<u8>().ok()?),
    );
    Some(hour * 60 + minute).filter(|total| has_two_digits && minute < 60 && *total <= DAY_MINUTES)
}
