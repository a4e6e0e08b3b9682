//! Parses the date and time formats found in spreadsheets. The order of day and month is never guessed.

use jiff::civil::{self, Date};
use portcullis_domain::id::Timestamp;

use crate::decimal::ascii_digits;
use crate::vocabulary;

/// Longer text is not a date.
const DATE_BYTES_MAX: usize = 200;
/// 1970-01-01 as a spreadsheet serial date, which counts days.
const EPOCH_SERIAL: f64 = 25_569.0;

/// Parses a date with an optional time, in UTC unless it has an offset. `day_first` disambiguates dates like
/// `01/02/2027`.
pub(crate) fn parse(text: &str, day_first: bool) -> Option<Timestamp> {
    let text = normalize(text)?;
    // Accept serial dates from the years 2000 to 2099.
    if let Ok(serial) = text.parse::<f64>()
        && (36_526.0..73_051.0).contains(&serial)
    {
        return Some(Timestamp(((serial - EPOCH_SERIAL) * 86_400.0).round() as u64 * 1_000));
    }
    let (date, seconds) = match text.find(':') {
        None => (text.as_str(), 0),
        Some(colon) => {
            let date = text[..colon].trim_end_matches(|c: char| c.is_ascii_digit());
            (date, parse_time(&text[date.len()..])?)
        }
    };
    let midnight = parse_date(date, day_first)?.duration_since(civil::date(1970, 1, 1));
    u64::try_from((midnight.as_secs() + seconds) * 1_000)
        .ok()
        .map(Timestamp)
}

/// Returns whether the day comes before the month. Returns `None` if the date is valid in both orders or in neither.
pub(crate) fn infer_day_first(text: &str) -> Option<bool> {
    let [day_first, month_first] = [true, false].map(|order| parse(text, order).is_some());
    (day_first != month_first).then_some(day_first)
}

/// Rewrites a date with a time of day as ISO 8601. The result has seconds or a zone only if `text` has them.
pub fn to_iso_time(text: &str, day_first: bool) -> Option<String> {
    let at = jiff::Timestamp::from_millisecond(parse(text, day_first)?.0.try_into().ok()?).ok()?;
    let text = normalize(text)?;
    let after_minutes = text.split_once(':')?.1.trim_start_matches(|c: char| c.is_ascii_digit());
    let format = if after_minutes.starts_with(':') {
        "%FT%T"
    } else {
        "%FT%R"
    };
    Some(format!(
        "{}{}",
        at.strftime(format),
        if has_zone(&text) { "Z" } else { "" }
    ))
}

/// Returns whether a date is followed by hours and minutes.
pub(crate) fn has_time_of_day(text: &str) -> bool {
    normalize(text).is_some_and(|text| text.contains(':'))
}

/// Returns whether a time of day is followed by a UTC offset.
pub(crate) fn has_zone(text: &str) -> bool {
    let text = normalize(text).unwrap_or_default();
    let after_hours = text.split_once(':').map_or("", |(_, rest)| rest);
    ["+", "-", "z", "utc", "gmt"]
        .iter()
        .any(|zone| after_hours.contains(zone))
}

/// Converts to lower case and ASCII digits, and `10h30` to `10:30`.
fn normalize(text: &str) -> Option<String> {
    let mut text = (text.len() <= DATE_BYTES_MAX).then(|| ascii_digits(text).to_ascii_lowercase())?;
    if let Some(at) = text
        .as_bytes()
        .windows(3)
        .position(|run| matches!(run, [b'0'..=b'9', b'h', b'0'..=b'9']))
    {
        text.replace_range(at + 1..at + 2, ":");
    }
    Some(text)
}

/// Returns the numbers and the month's name in a date, without weekdays, ordinal endings and words such as "de".
fn date_parts(text: &str) -> Vec<String> {
    let characters = Vec::from_iter(text.chars());
    let runs = characters.chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit());
    let parts = runs.map(|run| {
        let mut words = vocabulary::words(&String::from_iter(run));
        words.retain(|word| !vocabulary::is("date-filler", word));
        words.join(" ")
    });
    let mut parts = Vec::from_iter(parts.filter(|part| !part.is_empty()));
    // Before a complete date, this is Tuesday in French or Spanish, not March.
    if parts.len() == 4 && parts[0] == "mar" {
        parts.remove(0);
    }
    parts
}

fn parse_date(text: &str, day_first: bool) -> Option<Date> {
    let parts = date_parts(text);
    let parts = Vec::from_iter(parts.iter().map(String::as_str));
    let number = |part: &str| part.parse::<u16>().ok();
    let month = |part: &str| vocabulary::find("month", part).and_then(number);
    let (year, month, day) = match parts[..] {
        [compact] if compact.len() == 8 && compact.is_ascii() => {
            (&compact[..4], number(&compact[4..6])?, &compact[6..])
        }
        [year, middle, day] if year.len() == 4 && number(year).is_some() => {
            (year, month(middle).or(number(middle))?, day)
        }
        [day, name, year] | [name, day, year] if month(name).is_some() => (year, month(name)?, day),
        [day, month, year] if day_first => (year, number(month)?, day),
        [month, day, year] => (year, number(month)?, day),
        _ => return None,
    };
    let year = number(year)?.checked_add(if year.len() == 2 { 2_000 } else { 0 })?;
    let year = i16::try_from(year).ok().filter(|year| (2_000..2_100).contains(year))?;
    Date::new(year, month.try_into().ok()?, number(day)?.try_into().ok()?).ok()
}

/// Parses a time of day into seconds after midnight UTC.
fn parse_time(text: &str) -> Option<i64> {
    let (clock, rest) = text.split_at(
        text.find(|c: char| !matches!(c, '0'..='9' | ':' | '.'))
            .unwrap_or(text.len()),
    );
    let mut parts = clock
        .split('.')
        .next()?
        .split(':')
        .map(|part| part.parse::<u8>().ok().map(i64::from));
    let (hour, minute, second) = (parts.next()??, parts.next()??, parts.next().unwrap_or(Some(0))?);
    let (hour, offset) = match rest.trim() {
        "" | "z" | "utc" | "gmt" => (hour, 0),
        half if hour <= 12 && vocabulary::is("before-noon", half) => (hour % 12, 0),
        half if hour <= 12 && vocabulary::is("after-noon", half) => (hour % 12 + 12, 0),
        zone => {
            let digits = zone.strip_prefix(['+', '-'])?.replace(':', "");
            let digits = Some(digits).filter(|digits| matches!(digits.len(), 2 | 4))?;
            let hhmm = i64::from(
                format!("{digits:0<4}")
                    .parse::<u16>()
                    .ok()
                    .filter(|hhmm| *hhmm <= 1_400)?,
            );
            (
                hour,
                (hhmm / 100 * 60 + hhmm % 100) * if zone.starts_with('-') { -60 } else { 60 },
            )
        }
    };
    (hour < 24 && minute < 60 && second < 60).then_some(hour * 3_600 + minute * 60 + second - offset)
}
