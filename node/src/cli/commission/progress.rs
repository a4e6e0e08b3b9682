//! Reports progress through several steps: as a bar on a terminal, otherwise as periodic log lines.

use std::cell::RefCell;
use std::io::IsTerminal as _;
use std::time::{Duration, Instant};

use crate::cli::learning::Progress;
use crate::output::remark;

/// Minimum interval between log lines for the same step.
const LINE_EVERY: Duration = Duration::from_secs(15);

/// The current step's name, its progress bar, and the time of its last log line.
pub(in crate::cli) struct Steps(RefCell<Option<(&'static str, Progress, Instant)>>);

impl Steps {
    pub(in crate::cli) fn new() -> Self {
        Self(RefCell::new(None))
    }

    pub(in crate::cli) fn at(&self, step: &'static str, done: u64, of: u64) {
        let mut current = self.0.borrow_mut();
        current.take_if(|(name, ..)| *name != step);
        let begins = current.is_none();
        let (_, bar, said) = current.get_or_insert_with(|| (step, Progress::new(step), Instant::now()));
        bar.at(done, of);
        if !std::io::stderr().is_terminal() && (begins || said.elapsed() >= LINE_EVERY) {
            remark(format!("{step}: {done} of {of}"));
            *said = Instant::now();
        }
    }
}
