//! Measures the raw latency of small synced disk writes. Every commit needs at least one such write.

use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::mpsc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::Context;
use hdrhistogram::Histogram;

const WRITE: usize = 4096;
/// The test file is preallocated for this many writes.
const WRITES: usize = 512;
const LONGEST: Duration = Duration::from_secs(1);
/// Pause between the writes of a [`DiskProbe`], so that it adds negligible load.
const REST: Duration = Duration::from_millis(5);

/// Latency of a 4 KiB write followed by fdatasync.
pub(super) struct SyncedWrites {
    pub(super) p50_us: u64,
    pub(super) p99_us: u64,
}

impl SyncedWrites {
    /// Writes sequentially to a preallocated file in `dir` for at most one second, then removes the file.
    ///
    /// # Errors
    /// Fails if the directory is not writable.
    pub(super) fn measure(dir: &Path) -> anyhow::Result<Self> {
        let whole = || -> std::io::Result<Self> {
            // Use a named file, because file systems need not persist an unlinked one.
            let named = tempfile::NamedTempFile::new_in(dir)?;
            let file = named.as_file();
            file.write_all_at(&vec![0; WRITE * WRITES], 0)?;
            file.sync_all()?;
            let mut took = Histogram::<u64>::new(3).unwrap_or_else(|_| unreachable!("precision 3 is valid"));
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

/// Samples disk latency in the background during a benchmark. It is a lower bound on commit latency at that moment.
pub(super) struct Watch {
    /// Dropping this sender stops the thread.
    _going: mpsc::Sender<()>,
    longest: JoinHandle<io::Result<Duration>>,
}

impl Watch {
    /// Starts probing with a temporary file in `dir`.
    ///
    /// # Errors
    /// Fails if the directory is not writable.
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

    /// Stops probing and returns the latency of the slowest write, including its fdatasync.
    ///
    /// # Errors
    /// Fails if a write failed.
    pub(super) fn longest(self) -> anyhow::Result<Duration> {
        let Self { _going: going, longest } = self;
        drop(going);
        let longest = longest
            .join()
            .map_err(|_| anyhow::anyhow!("the disk probe thread panicked"))?;
        longest.context("probing the disk")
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
