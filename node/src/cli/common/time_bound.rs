//! Parses the bounds of a period: a date, a time, or an age such as `7d`.

use super::request::may_call;
use crate::cli::officers::search;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};

/// An absolute or relative time from the command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TimeBound {
    /// Milliseconds since the Unix epoch (1970).
    At(u64),
    /// Milliseconds before the current time on the port's clock.
    Ago(u64),
}

impl TimeBound {
    /// Parses the start of a period.
    pub(crate) fn parse_start(text: &str) -> Result<Self, String> {
        Self::parse(text, search::parse_range_start)
    }

    /// Parses the end of a period. A date includes that whole day.
    pub(crate) fn parse_end(text: &str) -> Result<Self, String> {
        Self::parse(text, search::parse_range_end)
    }

    fn parse(text: &str, parse_absolute: fn(&str) -> Result<u64, String>) -> Result<Self, String> {
        // Require a unit, because a bare number is more likely a year than a number of seconds.
        match crate::duration::parse_offset_ms(text).filter(|_| text.ends_with(char::is_alphabetic)) {
            Some(age) => Ok(Self::Ago(age)),
            None => parse_absolute(text)
                .map(Self::At)
                .map_err(|expected| format!("{expected}, or an age such as 7d, 24h or 90m")),
        }
    }

    fn to_unix_ms(self, now: u64) -> u64 {
        match self {
            Self::At(ms) => ms,
            Self::Ago(age) => now.saturating_sub(age),
        }
    }
}

/// Converts `bounds` to milliseconds since the Unix epoch (1970). Queries the port's clock only if a bound is relative.
pub(crate) async fn resolve<const N: usize>(
    cluster: &Cluster,
    bounds: [Option<TimeBound>; N],
) -> Result<[Option<u64>; N], Failure> {
    let mut now = 0;
    if bounds.iter().any(|bound| matches!(bound, Some(TimeBound::Ago(_)))) {
        if !may_call(cluster, "ClusterService/GetStatus").await? {
            let message = "an age counts back from the port's clock, which your roles may not read";
            return Err(Failure::new(Exit::Denied, message).with_hint("give a date instead, such as 2026-12-01"));
        }
        now = cluster.status().await?.port_time_ms;
    }
    Ok(bounds.map(|bound| bound.map(|bound| bound.to_unix_ms(now))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::DAY_MS;

    #[test]
    fn ages_are_relative_to_now_and_dates_are_absolute() {
        let now = 10 * DAY_MS;
        assert_eq!(TimeBound::parse_start("7d").unwrap().to_unix_ms(now), 3 * DAY_MS);
        assert_eq!(TimeBound::parse_end("24h").unwrap().to_unix_ms(now), 9 * DAY_MS);
        assert_eq!(TimeBound::parse_start("90m").unwrap().to_unix_ms(now), now - 5_400_000);
        assert_eq!(TimeBound::parse_start("30d").unwrap().to_unix_ms(now), 0);
        assert_eq!(TimeBound::parse_end("1970-01-02").unwrap().to_unix_ms(now), 2 * DAY_MS);
    }

    #[test]
    fn an_age_needs_a_known_unit() {
        for text in ["2026", "7w", "d", "-7d"] {
            assert!(TimeBound::parse_start(text).unwrap_err().contains("7d"), "{text}");
        }
    }
}
