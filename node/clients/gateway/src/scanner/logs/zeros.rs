//! Tracks the runs of zeros in a log.
//!
//! A log starts with zeros if it was truncated while its writer kept its position. Elsewhere, zeros are data that a
//! network share has not delivered yet, data lost in a power cut, or space that the writer has reserved.

use std::fs::File;
use std::io;
use std::ops::Range;

use super::read_at;

/// UTF-16 text has shorter runs.
const RUN_BYTES_MIN: u64 = 4;
/// Only the latest runs are read again, and only this much at each of their ends.
const RUNS_MAX: usize = 16;
const PROBE_BYTES: u64 = 32 << 10;

#[derive(Debug, Default)]
pub(super) struct ZeroRuns {
    /// Runs that data follows.
    closed: Vec<Range<u64>>,
    /// The zeros at the end of the data read so far.
    trailing: Range<u64>,
}

impl ZeroRuns {
    /// Also returns the offset at which the file's text starts.
    pub(super) fn skip_leading(file: &File, size: u64) -> io::Result<(Self, u64)> {
        let mut start = 0;
        while start < size {
            let chunk = read_at(file, start, PROBE_BYTES.min(size - start))?;
            let count = chunk.iter().take_while(|byte| **byte == 0).count();
            start += count as u64;
            if count < chunk.len() {
                break;
            }
        }
        let start = if start < RUN_BYTES_MIN { 0 } else { start };
        Ok((
            Self {
                closed: Vec::new(),
                trailing: 0..start,
            },
            start,
        ))
    }

    /// Records the runs in the next chunk, which starts at `offset`.
    pub(super) fn find(&mut self, chunk: &[u8], offset: u64) {
        for (end, byte) in (offset + 1..).zip(chunk) {
            if *byte != 0 {
                if self.has_trailing_run() {
                    self.closed.push(self.trailing.clone());
                }
                self.trailing.start = end;
            }
            self.trailing.end = end;
        }
        self.closed.drain(..self.closed.len().saturating_sub(RUNS_MAX));
    }

    fn has_trailing_run(&self) -> bool {
        self.trailing.end - self.trailing.start >= RUN_BYTES_MIN
    }

    pub(super) fn any(&self) -> bool {
        self.has_trailing_run() || !self.closed.is_empty()
    }

    /// Returns whether a run has data on both sides.
    pub(super) fn has_gap(&self) -> bool {
        self.closed.iter().any(|run| run.start > 0)
    }

    /// Returns whether data has appeared in a run since it was read.
    pub(super) fn any_filled(&self, file: &File) -> bool {
        self.closed.iter().chain([&self.trailing]).any(|run| {
            let length = PROBE_BYTES.min(run.end - run.start);
            let has_data =
                |offset| read_at(file, offset, length).is_ok_and(|bytes| bytes.iter().any(|byte| *byte != 0));
            has_data(run.start) || has_data(run.end - length)
        })
    }
}
