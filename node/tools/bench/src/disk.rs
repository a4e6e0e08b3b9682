//! Measures the disk: the size of a directory, and the raw latency of the small synced writes that every commit needs.

use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::mpsc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::Context;
use hdrhistogram::Histogram;

const WRITE_BYTES: usize = 4096;
/// The test file is preallocated for this many writes.
const MAX_WRITES: usize = 512;
const MAX_DURATION: Duration = Duration::from_secs(1);
const MAX_LATENCY_US: u64 = 600_000_000;
/// Pause between the writes of a [`DiskProbe`], so that it adds negligible load.
const PROBE_INTERVAL: Duration = Duration::from_millis(5);

/// Latency of a 4 KiB write followed by fdatasync.
pub(super) struct SyncLatency {
    pub(super) p50_us: u64,
    pub(super) p99_us: u64,
}

impl SyncLatency {
    /// Writes sequentially to a preallocated file in `dir` for at most one second, then removes the file.
    ///
    /// # Errors
    /// Fails if the directory is not writable.
    pub(super) fn measure(dir: &Path) -> anyhow::Result<Self> {
        let run = || -> std::io::Result<Self> {
            // Use a named file, because file systems need not persist an unlinked one.
            let temp_file = tempfile::NamedTempFile::new_in(dir)?;
            let file = temp_file.as_file();
            file.write_all_at(&vec![0; WRITE_BYTES * MAX_WRITES], 0)?;
            file.sync_all()?;
            let mut latencies = latency_histogram();
            let started = Instant::now();
            for index in 0..MAX_WRITES {
                let before = Instant::now();
                file.write_all_at(
                    &[u8::try_from(index % 251).unwrap_or_default(); WRITE_BYTES],
                    (index * WRITE_BYTES) as u64,
                )?;
                file.sync_data()?;
                let us = u64::try_from(before.elapsed().as_micros()).unwrap_or(u64::MAX);
                latencies.saturating_record(us.max(1));
                if started.elapsed() > MAX_DURATION {
                    break;
                }
            }
            Ok(Self {
                p50_us: latencies.value_at_quantile(0.5),
                p99_us: latencies.value_at_quantile(0.99),
            })
        };
        run().with_context(|| format!("writing to {}", dir.display()))
    }
}

/// The bounds are explicit because `saturating_record` clamps values instead of resizing the histogram.
fn latency_histogram() -> Histogram<u64> {
    Histogram::new_with_bounds(1, MAX_LATENCY_US, 3).unwrap_or_else(|_| unreachable!("the bounds are valid"))
}

/// Samples disk latency in the background during a benchmark. Each sample is a lower bound on the commit latency at
/// that moment.
pub(super) struct DiskProbe {
    /// Dropping this sender stops the thread.
    _stop_tx: mpsc::Sender<()>,
    worker: JoinHandle<io::Result<Duration>>,
}

impl DiskProbe {
    /// Starts probing with a temporary file in `dir`.
    ///
    /// # Errors
    /// Fails if the directory is not writable.
    pub(super) fn start(dir: &Path) -> anyhow::Result<Self> {
        let create_file = || -> io::Result<_> {
            let temp_file = tempfile::NamedTempFile::new_in(dir)?;
            temp_file.as_file().write_all_at(&[0; WRITE_BYTES], 0)?;
            temp_file.as_file().sync_all()?;
            Ok(temp_file)
        };
        let temp_file = create_file().with_context(|| format!("writing to {}", dir.display()))?;
        let (stop_tx, stop_rx) = mpsc::channel::<()>();
        let worker = thread::spawn(move || {
            let mut max_latency = Duration::ZERO;
            while stop_rx.recv_timeout(PROBE_INTERVAL) == Err(mpsc::RecvTimeoutError::Timeout) {
                let before = Instant::now();
                temp_file.as_file().write_all_at(&[1; WRITE_BYTES], 0)?;
                temp_file.as_file().sync_data()?;
                max_latency = max_latency.max(before.elapsed());
            }
            Ok(max_latency)
        });
        Ok(Self {
            _stop_tx: stop_tx,
            worker,
        })
    }

    /// Stops probing and returns the latency of the slowest write, including its fdatasync.
    ///
    /// # Errors
    /// Fails if a write failed.
    pub(super) fn finish(self) -> anyhow::Result<Duration> {
        let Self {
            _stop_tx: stop_tx,
            worker,
        } = self;
        drop(stop_tx);
        let max_latency = worker
            .join()
            .map_err(|_| anyhow::anyhow!("the disk probe thread panicked"))?;
        max_latency.context("probing the disk")
    }
}

/// Returns the total size of all files under `dir`, in bytes.
pub(super) fn dir_size(dir: &Path) -> anyhow::Result<u64> {
    let mut bytes = 0;
    for entry in std::fs::read_dir(dir).with_context(|| format!("reading {}", dir.display()))? {
        let entry = entry?;
        let meta = entry.metadata()?;
        bytes += if meta.is_dir() {
            dir_size(&entry.path())?
        } else {
            meta.len()
        };
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probe_measures_latency_and_removes_its_file() {
        let dir = tempfile::tempdir().unwrap();
        let probe = DiskProbe::start(dir.path()).unwrap();
        thread::sleep(4 * PROBE_INTERVAL);
        assert!(probe.finish().unwrap() > Duration::ZERO);
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    #[test]
    fn histogram_records_slow_writes() {
        let mut latencies = latency_histogram();
        latencies.saturating_record(50_000);
        assert!((50_000..50_050).contains(&latencies.value_at_quantile(0.5)));
    }
}
