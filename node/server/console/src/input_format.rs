//! Parses and formats the dates, times and decimal numbers in forms. Dates and times are in the port's time zone.

use jiff::Timestamp;
use jiff::civil::{Date, DateTime};

use crate::language::{format_date, format_number, language, port_time_zone};

/// Parses a date written as `2026-01-05` or `5.1.2026`. Rejects slashes, for which the order of day and month varies by
/// country.
pub(crate) fn parse_date(text: &str) -> Option<Date> {
    let parts: Vec<&str> = text.split(['-', '.']).collect();
    let [year, month, day] = match (&parts[..], text.contains('-'), text.contains('.')) {
        (&[year, month, day], true, false) | (&[day, month, year], false, true) => [year, month, day],
        _ => return None,
    };
    if year.len() != 4 || ![year, month, day].into_iter().all(is_digits) {
        return None;
    }
    let date = Date::new(year.parse().ok()?, month.parse().ok()?, day.parse().ok()?).ok()?;
    (1970..9000).contains(&date.year()).then_some(date)
}

/// Returns the start of the day in Unix milliseconds.
pub(crate) fn start_of_day_ms(date: Date) -> u64 {
    to_unix_ms(date.at(0, 0, 0, 0)).unwrap_or(0)
}

/// Returns the exclusive end of the day in Unix milliseconds.
pub(crate) fn end_of_day_ms(date: Date) -> u64 {
    date.tomorrow().map_or(u64::MAX, start_of_day_ms)
}

/// Parses a `datetime-local` field into milliseconds since 1970.
pub(crate) fn parse_datetime_ms(text: &str) -> Option<u64> {
    text.contains(':').then(|| to_unix_ms(text.parse().ok()?))?
}

/// Parses a `datetime-local` field into its first and last occurrence, which differ when the clocks go back. Rejects a
/// time that the clocks skip.
pub(crate) fn parse_datetime_occurrences(text: &str) -> Option<(u64, u64)> {
    let local: DateTime = text.parse().ok().filter(|_| text.contains(':'))?;
    let zone = port_time_zone();
    let first = zone.to_ambiguous_timestamp(local).earlier().ok()?;
    let last = zone.to_ambiguous_timestamp(local).later().ok()?;
    let to_ms = |at: Timestamp| u64::try_from(at.as_millisecond()).ok();
    to_ms(first)
        .zip(to_ms(last))
        .filter(|_| zone.to_datetime(first) == local)
}

/// Formats a time for a `datetime-local` field, to the minute.
pub(crate) fn format_datetime_field(at: u64) -> String {
    let at = i64::try_from(at)
        .ok()
        .and_then(|at| Timestamp::from_millisecond(at).ok());
    let local = port_time_zone().to_datetime(at.unwrap_or_default());
    local.strftime("%FT%R").to_string()
}

fn to_unix_ms(local: DateTime) -> Option<u64> {
    u64::try_from(port_time_zone().to_timestamp(local).ok()?.as_millisecond()).ok()
}

/// Formats a timestamp for tables, such as `2026-01-05 06:03`.
pub(crate) fn short_date(at: u64) -> String {
    let at = i64::try_from(at)
        .ok()
        .and_then(|at| Timestamp::from_millisecond(at).ok());
    let local = port_time_zone().to_datetime(at.unwrap_or_default());
    format!("{} {}", format_date(local.date()), local.strftime("%H:%M"))
}

/// Parses a number with at most `places` decimals into an integer scaled by `10^places`. Rejects commas, because
/// `1,200` is ambiguous.
pub(crate) fn parse_decimal(text: &str, places: u32) -> Option<u64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = format!("{whole}{fraction}");
    let missing_places = places.checked_sub(u32::try_from(fraction.len()).ok()?)?;
    is_digits(&digits).then(|| digits.parse::<u64>().ok()?.checked_mul(10_u64.pow(missing_places)))?
}

/// Formats a scaled integer for a form field. The inverse of [`parse_decimal`].
pub(crate) fn format_decimal_field(value: u64, places: u32) -> String {
    let (whole, fraction) = split_whole_and_fraction(value, places);
    format!("{whole}{}{fraction}", if fraction.is_empty() { "" } else { "." })
}

/// Formats a scaled integer with the separators of the user's language.
pub(crate) fn localize_decimal(value: u64, places: u32) -> String {
    let (whole, fraction) = split_whole_and_fraction(value, places);
    let point = if fraction.is_empty() {
        ""
    } else {
        language().decimal_mark()
    };
    format!("{}{point}{fraction}", format_number(whole))
}

/// Formats parts per million as a percentage.
pub(crate) fn ppm_as_percent(ppm: u32) -> String {
    format!("{} %", localize_decimal(ppm.into(), 4))
}

fn split_whole_and_fraction(value: u64, places: u32) -> (u64, String) {
    let unit = 10_u64.pow(places);
    let fraction = format!("{:01$}", value % unit, places as usize);
    (value / unit, fraction.trim_end_matches('0').to_owned())
}

pub(crate) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Checks a container number in any case or spacing. Returns `None` unless it has four letters and seven digits.
pub(crate) fn has_valid_check_digit(container: &str) -> Option<bool> {
    let characters = container.bytes().filter(|byte| !b" -/".contains(byte));
    let number = Vec::from_iter(characters.map(|byte| byte.to_ascii_uppercase()));
    let is_standard = number.len() == 11
        && number[..4].iter().all(u8::is_ascii_uppercase)
        && number[4..].iter().all(u8::is_ascii_digit);
    is_standard.then(|| check_digit(&number[..10]) == u32::from(number[10] - b'0'))
}

/// Computes the ISO 6346 check digit. Letter values start at 10 and skip multiples of 11.
fn check_digit(number: &[u8]) -> u32 {
    let value = |byte: u8| match byte {
        b'0'..=b'9' => u32::from(byte - b'0'),
        _ => u32::from(byte - b'A') + 10 + u32::from(byte - b'A').div_ceil(10),
    };
    let sum: u32 = (0..).zip(number).map(|(position, byte)| value(*byte) << position).sum();
    sum % 11 % 10
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::language::in_german;

    #[test]
    fn parses_both_date_formats_in_the_port_time_zone() {
        let day = parse_date("2026-01-05").unwrap();
        assert_eq!(
            (parse_date("5.1.2026"), parse_date("05.01.2026")),
            (Some(day), Some(day))
        );
        for invalid in [
            "1/5/2026",
            "5.1.26",
            "2026-02-30",
            "2026-01",
            "2026.01.05",
            "5-1-2026",
            "2026-+1-05",
        ] {
            assert_eq!(parse_date(invalid), None, "{invalid}");
        }
        assert_eq!(
            (start_of_day_ms(day), end_of_day_ms(day)),
            (1_767_571_200_000, 1_767_657_600_000)
        );
        assert_eq!(in_german(|| start_of_day_ms(day)), 1_767_571_200_000 - 3_600_000);
        let morning = in_german(|| parse_datetime_ms("2026-01-05T07:30")).unwrap();
        assert_eq!(short_date(morning), "2026-01-05 06:30");
        assert_eq!(
            (parse_datetime_ms("2026-01-05"), parse_datetime_ms("1960-01-01T00:00")),
            (None, None)
        );
    }

    #[test]
    fn parses_decimals_exactly_or_rejects_them() {
        assert_eq!(
            [parse_decimal("12.5", 3), parse_decimal(".05", 2), parse_decimal("7", 0)],
            [Some(12_500), Some(5), Some(7)]
        );
        for invalid in [
            "1,200",
            "1.2345",
            "-1",
            "+1",
            "1e3",
            ".",
            "",
            "1.2.3",
            "99999999999999999",
        ] {
            assert_eq!(parse_decimal(invalid, 3), None, "{invalid}");
        }
        assert_eq!(localize_decimal(1_234_500, 3), "1,234.5");
        assert_eq!(
            in_german(|| (localize_decimal(1_234_500, 3), ppm_as_percent(5_000))),
            ("1.234,5".into(), "0,5 %".into())
        );
    }

    proptest! {
        #[test]
        fn decimal_field_round_trips(value: u64, places in 0_u32..4) {
            prop_assert_eq!(parse_decimal(&format_decimal_field(value, places), places), Some(value));
        }

        #[test]
        fn every_accepted_day_ends_after_it_starts(text in "[0-9]{1,5}[-.][0-9ä]{1,2}[-.][0-9]{1,5}") {
            prop_assert!(parse_date(&text).is_none_or(|day| start_of_day_ms(day) < end_of_day_ms(day)));
        }
    }
}
