//! What the name of a file says: its kind, its containers and its date.

use jiff::civil::Date;
use jiff::tz::TimeZone;
use portcullis_domain::scan::FileKind;

/// A day has ended in every time zone this long after its start in UTC, in milliseconds.
const DAY_OVER_MS: u64 = 36 * 3600 * 1000;

/// What a file holds, by its extension. Every picture counts as [`FileKind::Image`].
pub fn kind_of(name: &str) -> FileKind {
    let name = name.to_ascii_lowercase();
    match name.trim_end_matches(".gz").rsplit('.').next() {
        Some("jpg" | "jpeg" | "png" | "pgm" | "tif" | "tiff" | "bmp" | "webp") => FileKind::Image,
        Some("n42") => FileKind::Portal,
        Some("xml" | "json" | "txt" | "csv") => FileKind::Record,
        _ => FileKind::Raw,
    }
}

/// The container numbers in a file name: three letters, U, and seven digits, which separators may divide. Check digits may be wrong.
pub fn numbers_in(name: &str) -> Vec<String> {
    let bytes = name.to_ascii_uppercase().into_bytes();
    let number_at = |start: usize| {
        let (owner, rest) = bytes[start..].split_first_chunk::<4>()?;
        let serial = rest
            .iter()
            .take(9)
            .enumerate()
            .filter(|(_, byte)| !b" -_".contains(byte));
        let serial = Vec::from_iter(serial.take(7));
        let is_number = owner.iter().all(u8::is_ascii_alphabetic)
            && owner[3] == b'U'
            && serial.len() == 7
            && serial.iter().all(|(_, byte)| byte.is_ascii_digit())
            && !rest.get(serial[6].0 + 1).is_some_and(u8::is_ascii_digit);
        let characters = owner.iter().chain(serial.iter().map(|(_, byte)| *byte));
        is_number.then(|| characters.map(|byte| char::from(*byte)).collect::<String>())
    };
    let mut numbers = Vec::from_iter((0..bytes.len()).filter_map(number_at));
    numbers.dedup();
    numbers
}

/// Whether a text matches a pattern, in which `*` stands for any characters. ASCII case is ignored.
pub fn matches(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else {
        return pattern.eq_ignore_ascii_case(text);
    };
    let (rest, text) = (rest.to_ascii_lowercase(), text.to_ascii_lowercase());
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", &rest));
    let inner = text
        .strip_prefix(&first.to_ascii_lowercase())
        .and_then(|text| text.strip_suffix(last));
    let after = |text, part| str::split_once(text, part).map(|(_, after)| after);
    inner.is_some_and(|inner| middle.split('*').try_fold(inner, after).is_some())
}

/// The latest moment of the date in a file name, such as 20260301 or 2026-03-01, in milliseconds since 1970.
pub fn end_of_date_in(name: &str) -> Option<u64> {
    let start = TimeZone::UTC.to_timestamp(date_in(name)?.into()).ok()?;
    Some(u64::try_from(start.as_millisecond()).ok()? + DAY_OVER_MS)
}

pub(super) fn date_in(name: &str) -> Option<Date> {
    let starts = name.match_indices("20").map(|(at, _)| at);
    let starts = starts.filter(|at| !name[..*at].ends_with(|before: char| before.is_ascii_alphanumeric()));
    let date_at = |at: usize| {
        let formats = [("%Y%m%d", 8), ("%Y-%m-%d", 10), ("%Y_%m_%d", 10), ("%Y.%m.%d", 10)];
        formats.into_iter().find_map(|(format, length)| {
            let text = name.get(at..at + length)?;
            // The parser also takes blanks and single digits.
            Date::strptime(format, text)
                .ok()
                .filter(|date| date.strftime(format).to_string() == text)
        })
    };
    // A time of day such as 201105 can look like the start of an earlier date.
    starts.filter_map(date_at).max()
}
