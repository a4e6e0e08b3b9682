//! Extracts file kinds, container numbers and dates from file names, paths and record fields.

use std::collections::BTreeSet;

use jiff::civil::Date;
use jiff::tz::TimeZone;
pub use portcullis_documents::tree::glob_matches;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::scan::FileKind;

/// The time from the start of a UTC date until that date has ended in every time zone.
const LATEST_DAY_END_MS: u64 = 36 * 3600 * 1000;
/// The shortest word that may be a misread container number: eleven characters, with two of them missing.
const MISREAD_LENGTH_MIN: usize = 9;

/// Infers a file's kind from its extension. All picture formats map to [`FileKind::Image`].
pub fn kind_from_extension(name: &str) -> FileKind {
    let name = name.to_ascii_lowercase();
    match name.trim_end_matches(".gz").rsplit('.').next() {
        Some("jpg" | "jpeg" | "png" | "pgm" | "tif" | "tiff" | "bmp" | "webp") => FileKind::Image,
        Some("n42") => FileKind::Portal,
        Some("xml" | "json" | "txt" | "csv") => FileKind::Record,
        _ => FileKind::Raw,
    }
}

/// Finds the container numbers in a text: three letters, `U` and seven digits, with optional separators. Check digits
/// need not be valid.
pub fn container_numbers_in(text: &str) -> Vec<String> {
    let bytes = text.to_ascii_uppercase().into_bytes();
    let number_at = |start: usize| {
        let (owner, rest) = bytes[start..].split_first_chunk::<4>()?;
        let serial = rest
            .iter()
            .take(10)
            .enumerate()
            .filter(|(_, byte)| !b" -_.".contains(byte));
        let serial = Vec::from_iter(serial.take(7));
        let is_number = owner.iter().all(u8::is_ascii_alphabetic)
            && owner[3] == b'U'
            && serial.len() == 7
            && serial.iter().all(|(_, byte)| byte.is_ascii_digit());
        let characters = owner.iter().chain(serial.iter().map(|(_, byte)| *byte));
        let number = is_number.then(|| characters.map(|byte| char::from(*byte)).collect::<String>())?;
        match rest[serial[6].0 + 1..] {
            // A digit may follow the number only if it starts a size and type code, such as 45G1.
            [b'2' | b'4', b'0'..=b'9', b'A'..=b'Z', ..] if is_valid_number(&number) => Some(number),
            [b'0'..=b'9', ..] => None,
            _ => Some(number),
        }
    };
    let mut numbers = Vec::from_iter((0..bytes.len()).filter_map(number_at));
    numbers.dedup();
    numbers
}

/// Finds the container numbers in a file's name, falling back to the nearest parent directory whose name has any.
pub fn container_numbers_in_path(path: &str) -> Vec<String> {
    path.rsplit('/')
        .map(container_numbers_in)
        .find(|numbers| !numbers.is_empty())
        .unwrap_or_default()
}

/// Finds the numbers that lack only their check digit, and returns them with it.
pub fn completed_numbers_in(text: &str) -> Vec<String> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric());
    let numbers = words.filter_map(|word| EquipmentId::new(word).ok()?.completed());
    let containers = numbers.map(|number| number.to_string());
    containers.filter(|number| number.as_bytes()[3] == b'U').collect()
}

pub(super) fn is_valid_number(text: &str) -> bool {
    EquipmentId::new(text).is_ok_and(|number| number.findings().is_empty())
}

/// Joins consecutive fields that together form one number, such as owner code, serial number and check digit. Drops
/// repeated results.
pub(super) fn join_number_parts<'a>(fields: impl Iterator<Item = &'a str>) -> Vec<String> {
    let (fields, mut texts, mut start) = (Vec::from_iter(fields), Vec::new(), 0);
    while start < fields.len() {
        let forms_number = |count: &usize| {
            fields.get(start..start + count).is_some_and(|parts| {
                let symbols = String::from_iter(parts.concat().chars().filter(|c| !" -".contains(*c)));
                // A `?` is an illegible digit.
                symbols.len() == 11
                    && parts[0].contains(char::is_alphabetic)
                    && !container_numbers_in(&symbols.replace('?', "0")).is_empty()
            })
        };
        let count = (1..=4).find(forms_number).unwrap_or(1);
        texts.push(fields[start..start + count].concat());
        start += count;
    }
    let mut seen = BTreeSet::new();
    texts.retain(|text| seen.insert(text.clone()));
    texts
}

/// Splits a record's container field into numbers. Operators may type both numbers of a trailer into one field, or add
/// a size code or remark.
pub(super) fn parse_container_field(text: String) -> Vec<String> {
    let mut numbers = container_numbers_in(&text);
    if numbers.is_empty() || is_valid_number(&text) {
        return vec![text];
    }
    // A misread second number must not be discarded as a remark.
    let is_misread = |word: &&str| {
        word.len() >= MISREAD_LENGTH_MIN
            && matches!(word.as_bytes(), [b'A'..=b'Z', _, _, b'U', serial @ ..] if serial.iter().any(u8::is_ascii_digit))
            && numbers
                .iter()
                .all(|number| !number.starts_with(word) && !word.contains(number))
    };
    let text = text.to_ascii_uppercase();
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"?*".contains(c));
    let misread = Vec::from_iter(words.filter(is_misread).map(str::to_owned));
    numbers.extend(misread);
    numbers
}

/// Finds a date in the file name or, failing that, in the directory names. Returns the latest time at which that date
/// ends in any time zone, in milliseconds since 1970.
pub fn end_of_date_in(path: &str) -> Option<u64> {
    let (directories, name) = path.rsplit_once('/').unwrap_or(("", path));
    let date = date_in(name)
        .or_else(|| separated_date_in(name))
        .or_else(|| date_in(directories).max(separated_date_in(directories)))
        .or_else(|| end_of_month_in(directories))?;
    let start = TimeZone::UTC.to_timestamp(date.into()).ok()?;
    Some(u64::try_from(start.as_millisecond()).ok()? + LATEST_DAY_END_MS)
}

fn parse_date(year: &str, month: &str, day: &str) -> Option<Date> {
    let is_plausible = year.len() == 4 && year.starts_with("20") && month.len() <= 2 && day.len() <= 2;
    Date::new(year.parse().ok()?, month.parse().ok()?, day.parse().ok()?)
        .ok()
        .filter(|_| is_plausible)
}

/// Finds dates such as 2026/3/1, 2026/0301, 202603/01 and 01.03.2026. If the text is ambiguous, returns the latest
/// interpretation, so that a new scan never looks old.
fn separated_date_in(text: &str) -> Option<Date> {
    let mut dates = Vec::new();
    // Accept only `/`, `-` and `.`, because other separators are also used in counters and times of day.
    for run in text.split(|c: char| !c.is_ascii_alphanumeric() && !"/-.".contains(c)) {
        let parts = Vec::from_iter(run.split(['/', '-', '.']));
        for triple in parts.windows(3) {
            let (first, second, third) = (triple[0], triple[1], triple[2]);
            dates.extend([
                parse_date(first, second, third),
                parse_date(third, second, first),
                parse_date(third, first, second),
            ]);
        }
        for pair in Vec::from_iter(run.split('/')).windows(2) {
            if matches!((pair[0].len(), pair[1].len()), (4, 4) | (6, 2)) {
                dates.push(date_in(&pair.concat()));
            }
        }
    }
    dates.into_iter().flatten().max()
}

/// Returns the last day of a month written as 2026/03 or 2026-03.
fn end_of_month_in(directories: &str) -> Option<Date> {
    let parts = Vec::from_iter(directories.split(['/', '-']));
    let months = parts.windows(2).filter(|pair| pair[1].len() == 2);
    months
        .filter_map(|pair| parse_date(pair[0], pair[1], "1"))
        .max()
        .map(Date::last_of_month)
}

pub(super) fn date_in(name: &str) -> Option<Date> {
    let starts = name.match_indices("20").map(|(offset, _)| offset);
    let starts = starts.filter(|offset| !name[..*offset].ends_with(|before: char| before.is_ascii_alphanumeric()));
    let date_at = |offset: usize| {
        let formats = [("%Y%m%d", 8), ("%Y-%m-%d", 10), ("%Y_%m_%d", 10), ("%Y.%m.%d", 10)];
        formats.into_iter().find_map(|(format, length)| {
            let text = name.get(offset..offset + length)?;
            // `strptime` also accepts blanks and single digits, so require an exact round trip.
            Date::strptime(format, text)
                .ok()
                .filter(|date| date.strftime(format).to_string() == text)
        })
    };
    // Take the latest date, because a time of day such as 201105 (20:11:05) can be mistaken for the start of a date in
    // May 2011.
    starts.filter_map(date_at).max()
}
