//! Parses the date and time formats found in spreadsheets. The order of day and month is never guessed.

use chrono::NaiveDate;
use portcullis_domain::id::Timestamp;

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
/// 1970-01-01 as a spreadsheet serial date, which counts days.
const EPOCH_SERIAL: f64 = 25_569.0;

/// Parses a date with an optional time, in UTC unless it has an offset. `day_first` disambiguates dates like
/// `01/02/2027`.
pub(super) fn parse(text: &str, day_first: bool) -> Option<Timestamp> {
    let text = text.to_ascii_lowercase();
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
            (date.trim_end_matches('t'), parse_time(&text[date.len()..])?)
        }
    };
    let midnight = parse_date(date, day_first)?.and_hms_opt(0, 0, 0)?.and_utc().timestamp();
    u64::try_from((midnight + seconds) * 1_000).ok().map(Timestamp)
}

/// Returns whether the day comes before the month. Returns `None` if the date is valid in both orders or in neither.
pub(super) fn infer_day_first(text: &str) -> Option<bool> {
    let [day_first, month_first] = [true, false].map(|order| parse(text, order).is_some());
    (day_first != month_first).then_some(day_first)
}

fn parse_date(text: &str, day_first: bool) -> Option<NaiveDate> {
    let is_weekday = |part: &str| {
        ["mon", "tue", "wed", "thu", "fri", "sat", "sun"]
            .iter()
            .any(|day| part.starts_with(day))
    };
    let parts = text.split(|c: char| !c.is_ascii_alphanumeric());
    let parts: Vec<&str> = parts.filter(|part| !part.is_empty() && !is_weekday(part)).collect();
    let month = |part: &str| {
        (1..)
            .zip(MONTHS)
            .find(|(_, name)| part.len() >= 3 && name.starts_with(part))
            .map(|(month_number, _)| month_number)
    };
    let number = |part: &str| {
        let without_ordinal_suffix = ["st", "nd", "rd", "th"]
            .iter()
            .find_map(|ending| part.strip_suffix(ending));
        without_ordinal_suffix.unwrap_or(part).parse::<u32>().ok()
    };
    let (year, month, day) = match parts[..] {
        [compact] if compact.len() == 8 => (&compact[..4], number(&compact[4..6])?, &compact[6..]),
        [year, middle, day]
            if year.len() == 4 && number(year).is_some() && year.ends_with(|c: char| c.is_ascii_digit()) =>
        {
            (year, month(middle).or(number(middle))?, day)
        }
        [day, name, year] | [name, day, year] if month(name).is_some() => (year, month(name)?, day),
        [day, month, year] if day_first => (year, number(month)?, day),
        [month, day, year] => (year, number(month)?, day),
        _ => return None,
    };
    let year = number(year)?.checked_add(if year.len() == 2 { 2_000 } else { 0 })?;
    NaiveDate::from_ymd_opt(
        i32::try_from(year).ok().filter(|year| (2_000..2_100).contains(year))?,
        month,
        number(day)?,
    )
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
        "am" if hour <= 12 => (hour % 12, 0),
        "pm" if hour <= 12 => (hour % 12 + 12, 0),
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
