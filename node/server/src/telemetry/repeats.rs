//! Rate-limits identical warnings and errors, and counts the suppressed lines.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use tracing::Level;

use super::line::LogLine;

/// An identical line is logged at most once per interval.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);
const MAX_TRACKED_LINES: usize = 1_000;

/// Maps a line's hash to the time it was last logged and the number of repeats suppressed since.
#[derive(Debug, Default)]
pub(super) struct RepeatFilter(Mutex<HashMap<u64, (Instant, u64)>>);

impl RepeatFilter {
    /// Returns `None` if `line` should be suppressed, and otherwise the number of repeats suppressed since it was last
    /// logged.
    pub(super) fn admit(&self, line: &LogLine) -> Option<u64> {
        if line.level > Level::WARN {
            return Some(0);
        }
        let mut hasher = DefaultHasher::new();
        let fields = &line.about;
        (line.target, &line.message, fields).hash(&mut hasher);
        let key = hasher.finish();
        let mut recent = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((logged_at, suppressed)) = recent.get_mut(&key) {
            if logged_at.elapsed() < REPEAT_INTERVAL {
                *suppressed += 1;
                return None;
            }
            *logged_at = Instant::now();
            return Some(std::mem::take(suppressed));
        }
        if recent.len() >= MAX_TRACKED_LINES {
            recent.retain(|_, (logged_at, _)| logged_at.elapsed() < REPEAT_INTERVAL);
        }
        if recent.len() < MAX_TRACKED_LINES {
            recent.insert(key, (Instant::now(), 0));
        }
        Some(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(level: Level, lane: &str) -> LogLine {
        LogLine {
            level,
            target: "portcullis",
            message: "a lane is silent".to_owned(),
            about: vec![("lane", lane.to_owned())],
        }
    }

    #[tokio::test(start_paused = true)]
    async fn identical_warnings_are_logged_once_a_minute_with_a_count() {
        let repeats = RepeatFilter::default();
        let warning = line(Level::WARN, "1");
        assert_eq!([0; 3].map(|_| repeats.admit(&warning)), [Some(0), None, None]);
        assert_eq!(repeats.admit(&line(Level::WARN, "2")), Some(0));
        tokio::time::advance(REPEAT_INTERVAL).await;
        assert_eq!([0; 2].map(|_| repeats.admit(&warning)), [Some(2), None]);
    }

    #[tokio::test(start_paused = true)]
    async fn info_lines_and_distinct_errors_are_never_suppressed() {
        let repeats = RepeatFilter::default();
        assert_eq!([0; 2].map(|_| repeats.admit(&line(Level::INFO, "1"))), [Some(0); 2]);
        for lane in 0..3 * MAX_TRACKED_LINES {
            assert_eq!(repeats.admit(&line(Level::ERROR, &lane.to_string())), Some(0));
        }
    }
}
