//! Rate-limits identical warnings and errors, and counts the suppressed lines.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use tracing::Level;

use super::line::Line;

/// An identical line is logged at most once per interval.
const EVERY: Duration = Duration::from_secs(60);
const MAX: usize = 1_000;

/// Maps a line's hash to the time it was last logged and the number of repeats suppressed since.
#[derive(Debug, Default)]
pub(super) struct Repeats(Mutex<HashMap<u64, (Instant, u64)>>);

impl Repeats {
    /// Returns `None` if `line` should be suppressed, and otherwise the number of repeats suppressed since it was last
    /// logged.
    pub(super) fn of(&self, line: &Line) -> Option<u64> {
        if line.level > Level::WARN {
            return Some(0);
        }
        let mut hasher = DefaultHasher::new();
        (line.target, &line.message, &line.about).hash(&mut hasher);
        let same = hasher.finish();
        let mut said = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((at, more)) = said.get_mut(&same) {
            if at.elapsed() < EVERY {
                *more += 1;
                return None;
            }
            *at = Instant::now();
            return Some(std::mem::take(more));
        }
        if said.len() >= MAX {
            said.retain(|_, (at, _)| at.elapsed() < EVERY);
        }
        if said.len() < MAX {
            said.insert(same, (Instant::now(), 0));
        }
        Some(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(level: Level, lane: &str) -> Line {
        Line {
            level,
            target: "portcullis",
            message: "a lane is silent".to_owned(),
            about: vec![("lane", lane.to_owned())],
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_same_warning_is_said_once_a_minute_with_a_count() {
        let repeats = Repeats::default();
        let warning = line(Level::WARN, "1");
        assert_eq!([0; 3].map(|_| repeats.of(&warning)), [Some(0), None, None]);
        assert_eq!(repeats.of(&line(Level::WARN, "2")), Some(0));
        tokio::time::advance(EVERY).await;
        assert_eq!([0; 2].map(|_| repeats.of(&warning)), [Some(2), None]);
    }

    #[tokio::test(start_paused = true)]
    async fn what_is_no_warning_is_said_each_time_and_many_different_ones_are_too() {
        let repeats = Repeats::default();
        assert_eq!([0; 2].map(|_| repeats.of(&line(Level::INFO, "1"))), [Some(0); 2]);
        for lane in 0..3 * MAX {
            assert_eq!(repeats.of(&line(Level::ERROR, &lane.to_string())), Some(0));
        }
    }
}
