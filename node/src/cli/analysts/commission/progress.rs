//! Reports progress through several steps: as a bar on a terminal, otherwise as periodic log lines.

use std::cell::RefCell;
use std::io::IsTerminal as _;
use std::time::{Duration, Instant};

use crate::cli::analysts::learning::Progress;
use crate::output::print_stderr;

/// Minimum interval between log lines for the same step.
const LOG_INTERVAL: Duration = Duration::from_secs(15);

/// The current step's name, its progress bar, and the time of its last log line.
pub(crate) struct StepProgress(RefCell<Option<(&'static str, Progress, Instant)>>);

impl StepProgress {
    pub(crate) fn new() -> Self {
        Self(RefCell::new(None))
    }

    pub(crate) fn update(&self, step: &'static str, done: u64, total: u64) {
        let mut current = self.0.borrow_mut();
        current.take_if(|(name, ..)| *name != step);
        let is_new_step = current.is_none();
        let (_, bar, last_logged) = current.get_or_insert_with(|| (step, Progress::new(step), Instant::now()));
        bar.update(done, total);
        if !std::io::stderr().is_terminal() && (is_new_step || last_logged.elapsed() >= LOG_INTERVAL) {
            print_stderr(format!("{step}: {done} of {total}"));
            *last_logged = Instant::now();
        }
    }
}
