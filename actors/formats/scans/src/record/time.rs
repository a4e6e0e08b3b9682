//! Parses a record's capture time.

use portcullis_documents::decimal::ascii_digits;
use portcullis_documents::table::Locale;
use portcullis_documents::table::devices::to_iso_time;

use super::Mapping;

/// Earlier times are rejected, because devices whose clock was never set write the year 1970 or 0001.
pub(super) const EARLIEST_TIME_MS: u64 = 100_000_000_000;
const UNREADABLE: &str = "the capture time cannot be read; set time_format in the mapping";

impl Mapping {
    /// Returns the time since 1970 and the length of the interval that it stands for, in milliseconds.
    pub(super) fn capture_time(&self, text: &str) -> Result<(u64, u32), &'static str> {
        let parse = |text: &str, format: Option<&str>| {
            let at_ms = self.parse_time(text, format)?;
            let span_ms = at_ms.is_multiple_of(60_000).then(|| coarse_time_ms(text, format));
            Ok((at_ms, span_ms.flatten().unwrap_or(0)))
        };
        let text = ascii_digits(text);
        match parse(&text, self.time_format.as_deref()) {
            Err(UNREADABLE) => parse(&self.rewrite_as_iso(&text)?, None),
            result => result,
        }
    }

    /// Reads the forms that lists use. This also covers a workbook's date cells, to which `time_format` does not apply.
    fn rewrite_as_iso(&self, text: &str) -> Result<String, &'static str> {
        if let Some(day_first) = Locale::new(None, self.date_order.as_deref())?.day_first(None) {
            return to_iso_time(text, day_first).ok_or(UNREADABLE);
        }
        // A device may put a year of two digits first or last.
        let has_full_year = text
            .split(|c: char| !c.is_ascii_digit())
            .any(|run| run.len() >= 4 && run.starts_with("20"));
        match [true, false].map(|day_first| to_iso_time(text, day_first).filter(|_| has_full_year)) {
            [Some(one), Some(other)] if one == other => Ok(one),
            _ if self.time_format.is_some() => Err(UNREADABLE),
            [Some(_), Some(_)] => Err(
                "the capture time may start with the day or the month; set date_order or time_format in the mapping",
            ),
            [one, other] => one.or(other).ok_or(UNREADABLE),
        }
    }

    fn parse_time(&self, text: &str, format: Option<&str>) -> Result<u64, &'static str> {
        let (absolute, local) = match format {
            Some(format) => {
                let parts = jiff::fmt::strtime::parse(format, text).map_err(|_| UNREADABLE)?;
                (parts.to_timestamp().ok(), parts.to_datetime().ok())
            }
            None => (text.parse().ok(), text.parse().ok()),
        };
        let moment: jiff::Timestamp = match (absolute, local) {
            (Some(absolute), _) => absolute,
            (None, None) => return Err(UNREADABLE),
            (None, Some(local)) => {
                let zone = self
                    .zone()
                    .ok_or("the capture time has no zone; set time_zone in the mapping")?;
                zone.to_timestamp(local).map_err(|_| UNREADABLE)?
            }
        };
        let ms = u64::try_from(moment.as_millisecond()).ok();
        ms.filter(|ms| *ms >= EARLIEST_TIME_MS)
            .ok_or("the capture time is implausible; check the scanner's clock")
    }
}

/// Returns the length of the interval that a time without seconds stands for.
fn coarse_time_ms(text: &str, format: Option<&str>) -> Option<u32> {
    let field_count = match format {
        Some(format) if format.contains("%s") => return None,
        Some(format) => {
            let parts = jiff::fmt::strtime::parse(format, text).ok()?;
            [parts.hour(), parts.minute(), parts.second()].iter().flatten().count()
        }
        None => {
            let time = text.split_once(['T', 't', ' ']).map_or("", |(_, time)| time);
            time.chars()
                .filter(|c| *c != ':')
                .take_while(char::is_ascii_digit)
                .count()
                / 2
        }
    };
    [86_400_000, 3_600_000, 60_000].get(field_count).copied()
}
