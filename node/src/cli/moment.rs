//! Parses the bounds of a period: a date, a time, or an age such as `7d`.

use super::request::may;
use super::search;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};

/// An absolute or relative time from the command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Moment {
    /// Milliseconds since the Unix epoch (1970).
    At(u64),
    /// Milliseconds before the current time on the port's clock.
    Ago(u64),
}

impl Moment {
    /// Parses the start of a period.
    pub(super) fn start(text: &str) -> Result<Self, String> {
        Self::read(text, search::start)
    }

    /// Parses the end of a period. A date includes that whole day.
    pub(super) fn end(text: &str) -> Result<Self, String> {
        Self::read(text, search::end)
    }

    fn read(text: &str, absolute: fn(&str) -> Result<u64, String>) -> Result<Self, String> {
        // Require a unit, because a bare number is more likely a year than a number of seconds.
        match crate::duration::parse_ahead(text).filter(|_| text.ends_with(char::is_alphabetic)) {
            Some(age) => Ok(Self::Ago(age)),
            None => absolute(text)
                .map(Self::At)
                .map_err(|expected| format!("{expected}, or an age such as 7d, 24h or 90m")),
        }
    }

    fn at(self, now: u64) -> u64 {
        match self {
            Self::At(ms) => ms,
            Self::Ago(age) => now.saturating_sub(age),
        }
    }
}

/// Converts `bounds` to milliseconds since the Unix epoch (1970). Queries the port's clock only if a bound is relative.
pub(super) async fn resolve<const N: usize>(
    cluster: &Cluster,
    moments: [Option<Moment>; N],
) -> Result<[Option<u64>; N], Failure> {
    let mut now = 0;
    if moments.iter().any(|moment| matches!(moment, Some(Moment::Ago(_)))) {
        if !may(cluster, "ClusterService/GetStatus").await? {
            let what = "an age counts back from the port's clock, which your roles may not read";
            return Err(Failure::new(Exit::Denied, what).next("give a date instead, such as 2026-12-01"));
        }
        now = cluster.status().await?.port_time_ms;
    }
    Ok(moments.map(|moment| moment.map(|moment| moment.at(now))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::DAY_MS;

    #[test]
    fn an_age_counts_back_from_the_given_clock_and_a_date_ignores_it() {
        let now = 10 * DAY_MS;
        assert_eq!(Moment::start("7d").unwrap().at(now), 3 * DAY_MS);
        assert_eq!(Moment::end("24h").unwrap().at(now), 9 * DAY_MS);
        assert_eq!(Moment::start("90m").unwrap().at(now), now - 5_400_000);
        assert_eq!(Moment::start("30d").unwrap().at(now), 0);
        assert_eq!(Moment::end("1970-01-02").unwrap().at(now), 2 * DAY_MS);
    }

    #[test]
    fn an_age_needs_a_known_unit() {
        for text in ["2026", "7w", "d", "-7d"] {
            assert!(Moment::start(text).unwrap_err().contains("7d"), "{text}");
        }
    }
}
