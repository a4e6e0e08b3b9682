//! Preallocates and recycles the Raft log's segment files.
//!
//! A segment is named `<number>.log`, with 20 digits. The next segment's file is prepared before the current one is
//! full. It is zero-filled, so that the writer never waits for block allocation, and synced along with its directory,
//! so that later writes only need a data sync.
//!
//! A purged segment is renamed to `<number>.spare`, so that a later segment can reuse its blocks. Only its header is
//! wiped, because its old records are invalid under a new segment number.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread::JoinHandle;

use crate::raft_log::segment::FIRST_RECORD_OFFSET;
use crate::raft_log::settings::LogSettings;
use crate::storage::blocking::Blocking;
use crate::storage::disk::{Disk, RandomAccess};

const MAX_SPARE_FILES: usize = 2;
/// The size of the first segment. It is small, so that a lightly used log stays small. Each later segment is four times
/// the size of the previous one, up to the configured size.
const FIRST_SEGMENT_BYTES: u64 = 1 << 20;
/// Segment capacities and the end of each batch write are aligned to this size.
pub(super) const BLOCK_BYTES: u64 = 4096;

/// An open segment file.
pub(super) struct Segment {
    pub(super) number: u64,
    pub(super) path: PathBuf,
    /// File length in bytes.
    pub(super) capacity: u64,
    pub(super) file: Arc<dyn RandomAccess>,
}

/// A parsed file name in the log directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LogFileName {
    Segment(u64),
    Spare(u64),
}

impl LogFileName {
    pub(super) fn parse(name: &str) -> Option<Self> {
        let (digits, extension) = name.split_once('.')?;
        let number = Some(digits).filter(|digits| digits.len() == 20)?.parse().ok()?;
        match extension {
            "log" => Some(LogFileName::Segment(number)),
            "spare" => Some(LogFileName::Spare(number)),
            _ => None,
        }
    }

    pub(super) fn path(self, folder: &Path) -> PathBuf {
        folder.join(match self {
            LogFileName::Segment(number) => format!("{number:020}.log"),
            LogFileName::Spare(number) => format!("{number:020}.spare"),
        })
    }
}

/// Returns the capacity of segment `number` in bytes, enlarged if necessary to fit a record of `record_bytes`.
pub(super) fn segment_capacity(settings: &LogSettings, number: u64, record_bytes: u32) -> u64 {
    let uncapped_capacity = FIRST_SEGMENT_BYTES << (2 * number.saturating_sub(1).min(16));
    let default_capacity = uncapped_capacity.min(settings.segment_bytes).max(BLOCK_BYTES);
    let needed = u64::from(FIRST_RECORD_OFFSET) + u64::from(record_bytes);
    default_capacity.max(needed).next_multiple_of(BLOCK_BYTES)
}

/// The log directory, with its pool of spare files and its total size.
pub(super) struct LogDir {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    /// Numbers and lengths of the spare files.
    spares: Mutex<Vec<(u64, u64)>>,
    bytes: AtomicU64,
}

impl LogDir {
    pub(super) fn new(disk: Arc<dyn Disk>, path: PathBuf) -> Self {
        LogDir {
            disk,
            path,
            spares: Mutex::default(),
            bytes: AtomicU64::new(0),
        }
    }

    /// Returns the total size of all files in bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Initializes the size and the spare pool from the files found during recovery.
    pub(super) fn register_existing(&self, segment_bytes: u64, spares: Vec<(u64, u64)>) {
        let spare_bytes: u64 = spares.iter().map(|(_, length)| length).sum();
        self.bytes.store(segment_bytes + spare_bytes, Ordering::Relaxed);
        *self.spares.lock().unwrap_or_else(PoisonError::into_inner) = spares;
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Creates or recycles a durable segment file that contains no valid records. Blocks.
    pub(super) fn prepare(&self, number: u64, capacity: u64) -> io::Result<Segment> {
        let path = LogFileName::Segment(number).path(&self.path);
        let spare = {
            let mut spares = self.spares.lock().unwrap_or_else(PoisonError::into_inner);
            let same_size_index = spares.iter().position(|(_, length)| *length == capacity);
            same_size_index.map(|at| spares.swap_remove(at).0)
        };
        let prepared = match spare {
            Some(spare) => self.reuse(spare, &path),
            None => self.create_zeroed(&path, capacity),
        };
        let file = prepared.and_then(|file| {
            file.sync_data()?;
            self.disk.sync_dir(&self.path)?;
            Ok(file)
        });
        let file = file.map_err(|error| file_error("cannot create", &path, error))?;
        Ok(Segment {
            number,
            path,
            capacity,
            file,
        })
    }

    fn reuse(&self, spare: u64, path: &Path) -> io::Result<Arc<dyn RandomAccess>> {
        self.disk.rename(&LogFileName::Spare(spare).path(&self.path), path)?;
        let file = self.disk.open(path)?;
        file.write_at(0, &[0; FIRST_RECORD_OFFSET as usize])?;
        Ok(file)
    }

    fn create_zeroed(&self, path: &Path, capacity: u64) -> io::Result<Arc<dyn RandomAccess>> {
        let file = self.disk.zeros(path, capacity).inspect_err(|_| {
            // Free the space of the partial file. If this fails too, the file is removed at the next startup.
            let _ = self.disk.remove(path);
        })?;
        self.bytes.fetch_add(capacity, Ordering::Relaxed);
        Ok(file)
    }

    /// Recycles or deletes fully purged segments.
    pub(super) fn retire(&self, segments: Vec<Arc<Segment>>) -> io::Result<()> {
        for segment in segments {
            let Segment {
                number, path, capacity, ..
            } = &*segment;
            let mut spares = self.spares.lock().unwrap_or_else(PoisonError::into_inner);
            // Do not recycle a file that a reader still holds, because it would be overwritten.
            let retired = if spares.len() < MAX_SPARE_FILES && Arc::strong_count(&segment) == 1 {
                let renamed = self.disk.rename(path, &LogFileName::Spare(*number).path(&self.path));
                renamed.map(|()| spares.push((*number, *capacity)))
            } else {
                let removed = self.disk.remove(path);
                removed.map(|()| {
                    self.bytes.fetch_sub(*capacity, Ordering::Relaxed);
                })
            };
            retired.map_err(|error| file_error("cannot remove", path, error))?;
        }
        Ok(())
    }
}

/// Adds the failed action and the file path to an I/O error.
pub(super) fn file_error(action: &str, path: &Path, error: io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{action} {}: {error}", path.display()))
}

enum Job {
    Prepare {
        number: u64,
        capacity: u64,
        done: mpsc::Sender<io::Result<Segment>>,
    },
    Retire(Vec<Arc<Segment>>),
}

/// Prepares and retires segment files on a background thread, or inline with `Blocking::Inline`.
pub(super) struct SegmentAllocator {
    folder: Arc<LogDir>,
    thread: Option<(mpsc::Sender<Job>, JoinHandle<()>)>,
    pending: Option<mpsc::Receiver<io::Result<Segment>>>,
}

impl SegmentAllocator {
    pub(super) fn new(folder: Arc<LogDir>, blocking: Blocking) -> io::Result<Self> {
        let thread = match blocking {
            Blocking::Inline => None,
            Blocking::Threads => {
                let (jobs, queue) = mpsc::channel();
                let folder = Arc::clone(&folder);
                #[allow(clippy::disallowed_methods, reason = "the allocator's own thread")]
                let thread = std::thread::Builder::new()
                    .name("raft-log-files".to_owned())
                    .spawn(move || queue.into_iter().for_each(|job| run_job(&folder, job)))?;
                Some((jobs, thread))
            }
        };
        Ok(SegmentAllocator {
            folder,
            thread,
            pending: None,
        })
    }

    /// Starts preparing a segment file, unless one is already pending.
    pub(super) fn prepare(&mut self, number: u64, capacity: u64) {
        if self.pending.is_none() {
            let (done, pending) = mpsc::channel();
            self.pending = Some(pending);
            self.submit(Job::Prepare { number, capacity, done });
        }
    }

    /// Returns the file for a segment. Waits for the pending file if there is one, and otherwise creates it on this
    /// thread.
    pub(super) fn take_segment(&mut self, number: u64, capacity: u64) -> io::Result<Segment> {
        let pending = self.pending.take();
        match pending.and_then(|pending| pending.recv().ok()) {
            Some(Ok(segment)) if segment.number == number && segment.capacity == capacity => Ok(segment),
            // Create the file now. Either none was prepared, or the prepared file is too small for a large entry, or
            // preparing it failed. A failure is worth retrying, because disk space may have been freed since.
            _ => {
                let path = LogFileName::Segment(number).path(self.folder.path());
                if self.folder.disk.exists(&path) {
                    self.folder.discard(&path)?;
                }
                self.folder.prepare(number, capacity)
            }
        }
    }

    /// Schedules segments for recycling or deletion. The purge of all their entries must be durable.
    pub(super) fn retire(&self, segments: Vec<Arc<Segment>>) {
        self.submit(Job::Retire(segments));
    }

    fn submit(&self, job: Job) {
        match &self.thread {
            // The thread runs until this sender is dropped.
            Some((jobs, _)) => drop(jobs.send(job)),
            None => run_job(&self.folder, job),
        }
    }
}

impl LogDir {
    /// Deletes an unused segment file.
    pub(super) fn discard(&self, path: &Path) -> io::Result<()> {
        let length = self.disk.len(path)?;
        self.disk
            .remove(path)
            .map_err(|error| file_error("cannot remove", path, error))?;
        self.bytes.fetch_sub(length.min(self.bytes()), Ordering::Relaxed);
        Ok(())
    }
}

impl Drop for SegmentAllocator {
    fn drop(&mut self) {
        if let Some((jobs, thread)) = self.thread.take() {
            drop(jobs);
            // Ignore a panic: it has already been printed, and `take_segment` falls back to creating the file itself.
            let _ = thread.join();
        }
    }
}

fn run_job(folder: &LogDir, job: Job) {
    match job {
        Job::Prepare { number, capacity, done } => {
            // The receiver is gone if the log is closing.
            let _ = done.send(folder.prepare(number, capacity));
        }
        Job::Retire(segments) => {
            // Leftover files only waste space, and are retried at the next startup.
            if let Err(error) = folder.retire(segments) {
                tracing::warn!(%error, "cannot remove obsolete Raft log files");
            }
        }
    }
}
