//! What the disk does by itself: small synced writes, as every commit needs at least one.

use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::mpsc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::Context;
use hdrhistogram::Histogram;

/// Bytes of a write.
const WRITE: usize = 4096;
/// Writes to the file, which is as long as they need.
const WRITES: usize = 512;
/// No more writes after this time.
const LONGEST: Duration = Duration::from_secs(1);
/// Rest between the writes of a [`Watch`], so that it is no load.
const REST: Duration = Duration::from_millis(5);

/// How long writes of 4 KiB with fdatasync took.
pub(super) struct SyncedWrites {
    pub(super) p50_us: u64,
    pub(super) p99_us: u64,
}

impl SyncedWrites {
    /// Writes into a preallocated file in `dir`, one after the other, for at most a second; removes the file.
    ///
    /// # Errors
    /// When the directory cannot be written to.
    pub(super) fn measure(dir: &Path) -> anyhow::Result<Self> {
        let whole = || -> std::io::Result<Self> {
            // With a name: of a file without one, file systems need not keep anything.
            let named = tempfile::NamedTempFile::new_in(dir)?;
            let file = named.as_file();
            file.write_all_at(&vec![0; WRITE * WRITES], 0)?;
            file.sync_all()?;
            let mut took = Histogram::<u64>::new(3).unwrap_or_else(|_| unreachable!("three digits are allowed"));
            let begin = Instant::now();
            for index in 0..WRITES {
                let before = Instant::now();
                file.write_all_at(
                    &[u8::try_from(index % 251).unwrap_or_default(); WRITE],
                    (index * WRITE) as u64,
                )?;
                file.sync_data()?;
                let us = u64::try_from(before.elapsed().as_micros()).unwrap_or(u64::MAX);
                took.saturating_record(us.max(1));
                if begin.elapsed() > LONGEST {
                    break;
                }
            }
            Ok(Self {
                p50_us: took.value_at_quantile(0.5),
                p99_us: took.value_at_quantile(0.99),
            })
        };
        whole().with_context(|| format!("writing to {}", dir.display()))
    }
}

/// Writes to the disk now and then while something else is measured there: nobody's commit is faster than the disk just then.
pub(super) struct Watch {
    /// Dropped to end it.
    _going: mpsc::Sender<()>,
    longest: JoinHandle<io::Result<Duration>>,
}

impl Watch {
    /// Begins, in a file of its own in `dir`.
    ///
    /// # Errors
    /// When the directory cannot be written to.
    pub(super) fn start(dir: &Path) -> anyhow::Result<Self> {
        let begin = || -> io::Result<_> {
            let named = tempfile::NamedTempFile::new_in(dir)?;
            named.as_file().write_all_at(&[0; WRITE], 0)?;
            named.as_file().sync_all()?;
            Ok(named)
        };
        let named = begin().with_context(|| format!("writing to {}", dir.display()))?;
        let (going, ended) = mpsc::channel::<()>();
        let longest = thread::spawn(move || {
            let mut longest = Duration::ZERO;
            while ended.recv_timeout(REST) == Err(mpsc::RecvTimeoutError::Timeout) {
                let before = Instant::now();
                named.as_file().write_all_at(&[1; WRITE], 0)?;
                named.as_file().sync_data()?;
                longest = longest.max(before.elapsed());
            }
            Ok(longest)
        });
        Ok(Self { _going: going, longest })
    }

    /// Ends, and says how long the longest write with its fdatasync took.
    ///
    /// # Errors
    /// When a write failed.
    pub(super) fn longest(self) -> anyhow::Result<Duration> {
        let Self { _going: going, longest } = self;
        drop(going);
        let longest = longest
            .join()
            .map_err(|_| anyhow::anyhow!("the thread that watched the disk panicked"))?;
        longest.context("watching the disk")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watched_disk_has_written_something_and_keeps_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let watch = Watch::start(dir.path()).unwrap();
        thread::sleep(4 * REST);
        assert!(watch.longest().unwrap() > Duration::ZERO);
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
