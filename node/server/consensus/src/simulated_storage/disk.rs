//! An in-memory disk with fault injection and worst-case crash behaviour.
//!
//! A crash loses unsynced writes in 512-byte sectors, each independently and in no order. File systems journal
//! creations, renames and removals in order, so of those that were not synced, a crash keeps the oldest few and loses
//! the rest. Synced bytes survive once the sync has completed. Injectable faults: I/O errors, latency, a full disk, and
//! permanent disk failure.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use super::Random;
use super::file::File;
use crate::storage::blocking::Blocking;
use crate::storage::disk::{Disk, DiskFile, Lock, RandomAccess};

/// OS error codes (errno).
const EIO: i32 = 5;
const ENOSPC: i32 = 28;

/// Calls that can be made to fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskCall {
    /// A file write.
    Write,
    /// A file sync.
    Sync,
    /// A directory sync.
    SyncDir,
    /// A file read.
    Read,
}

/// Sync latency, drawn uniformly from a range.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Latency {
    /// The minimum.
    pub least: Duration,
    /// The maximum.
    pub most: Duration,
}

type SharedFile = Arc<Mutex<File>>;

/// Undo record of one call's directory changes, kept until they are certainly durable.
#[derive(Debug)]
struct JournalEntry {
    at: Duration,
    /// When the changes become durable, or `None` if no directory sync has been requested since.
    durable_at: Option<Duration>,
    previous_entries: Vec<(PathBuf, Option<SharedFile>)>,
}

/// An injected fault: which calls fail, and from when.
#[derive(Debug, Clone)]
struct Fault {
    call: DiskCall,
    /// Only files with this directory in their path.
    folder: Option<String>,
    successes_left: u64,
    /// Number of failures before the disk recovers.
    failures_left: u64,
    code: i32,
}

#[derive(Debug, Default)]
struct DiskState {
    files: BTreeMap<PathBuf, SharedFile>,
    journal: Vec<JournalEntry>,
    /// Number of crashes. Processes of an earlier generation are dead.
    generation: u64,
    fault: Option<Fault>,
    /// Failed calls so far.
    failure_count: u64,
    /// Counts of writes, syncs, directory syncs and reads.
    calls: [u64; 4],
    latency: Latency,
    random: Random,
    clock: Option<fn() -> Duration>,
    /// Maximum total size of all files, in bytes.
    capacity: Option<u64>,
    /// Mutating calls that remain before the disk dies.
    mutations_left: Option<u64>,
    locked: Weak<()>,
}

impl DiskState {
    /// Changes directory entries atomically.
    fn update_entries<const N: usize>(&mut self, changes: [(&Path, Option<SharedFile>); N]) {
        let clock = self.clock();
        self.journal
            .retain(|entry| entry.durable_at.is_none_or(|at| at > clock));
        let before = changes.map(|(path, file)| (path.to_owned(), self.set_entry(path, file)));
        self.journal.push(JournalEntry {
            at: self.now(),
            durable_at: None,
            previous_entries: before.into(),
        });
    }

    fn set_entry(&mut self, path: &Path, file: Option<SharedFile>) -> Option<SharedFile> {
        match file {
            Some(file) => self.files.insert(path.to_owned(), file),
            None => self.files.remove(path),
        }
    }

    fn clock(&self) -> Duration {
        self.clock.map_or(Duration::ZERO, |clock| clock())
    }

    /// Returns the simulated time of the current operation. This can be ahead of the clock, because a blocking task
    /// accumulates the latency of its disk calls and only sleeps for the total when it ends.
    fn now(&self) -> Duration {
        self.clock() + Blocking::accumulated_latency()
    }

    /// Counts a call, and fails it if an injected fault applies.
    fn record_call(&mut self, call: DiskCall, path: &Path) -> io::Result<()> {
        self.calls[call as usize] += 1;
        if call != DiskCall::Read {
            self.record_mutation()?;
        }
        if call == DiskCall::Read && self.mutations_left == Some(0) {
            return Err(io::Error::from_raw_os_error(EIO));
        }
        let Some(fault) = &mut self.fault else {
            return Ok(());
        };
        let applies = fault.call == call
            && fault
                .folder
                .as_ref()
                .is_none_or(|folder| path.components().any(|part| part.as_os_str() == folder.as_str()));
        if !applies {
            return Ok(());
        }
        if let Some(remaining) = fault.successes_left.checked_sub(1) {
            fault.successes_left = remaining;
            return Ok(());
        }
        let code = fault.code;
        fault.failures_left -= 1;
        if fault.failures_left == 0 {
            self.fault = None;
        }
        self.failure_count += 1;
        Err(io::Error::from_raw_os_error(code))
    }

    /// Counts a mutating call against `mutations_left`; fails if the disk is dead.
    fn record_mutation(&mut self) -> io::Result<()> {
        match &mut self.mutations_left {
            Some(0) => Err(io::Error::from_raw_os_error(EIO)),
            Some(mutations_left) => {
                *mutations_left -= 1;
                Ok(())
            }
            None => Ok(()),
        }
    }

    fn check_capacity(&mut self, additional_bytes: usize) -> io::Result<()> {
        let Some(capacity) = self.capacity else {
            return Ok(());
        };
        let used: usize = self.files.values().map(|file| lock(file).len()).sum();
        if (used + additional_bytes) as u64 > capacity {
            self.failure_count += 1;
            return Err(io::Error::from_raw_os_error(ENOSPC));
        }
        Ok(())
    }
}

fn lock(file: &SharedFile) -> MutexGuard<'_, File> {
    file.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The simulated disk. Clones share its state.
#[derive(Debug, Clone, Default)]
pub struct SimulatedDisk {
    state: Arc<Mutex<DiskState>>,
    /// The generation of this handle; `None` for the test's own handle, which survives crashes.
    generation: Option<u64>,
}

impl SimulatedDisk {
    /// A handle for a process that starts now. A crash invalidates it.
    pub fn process_handle(&self) -> Self {
        SimulatedDisk {
            state: Arc::clone(&self.state),
            generation: Some(self.lock().generation),
        }
    }

    /// Adds latency to syncs, measured by `clock`.
    pub fn enable_latency(&self, latency: Latency, clock: fn() -> Duration, seed: u64) {
        let mut state = self.lock();
        state.latency = latency;
        state.clock = Some(clock);
        state.random = Random(seed);
    }

    /// Changes the sync latency and keeps the clock.
    pub fn set_latency(&self, latency: Latency) {
        self.lock().latency = latency;
    }

    /// Kills the process, as `kill -9` does: its writes survive.
    pub fn kill_process(&self) {
        let mut state = self.lock();
        state.generation += 1;
        state.locked = Weak::new();
    }

    /// Simulates power loss. Processes and their open files are dead; the seed decides which unsynced data survives.
    pub fn crash(&self, seed: u64) {
        self.crash_at(seed, Duration::MAX);
    }

    /// Like `crash`, but the power fails at time `now` on the disk's clock. Syncs that are in progress at that time may
    /// have had no effect. Operations with a later simulated time are undone.
    pub fn crash_at(&self, seed: u64, now: Duration) {
        let mut random = Random(seed);
        let mut state = self.lock();
        state.generation += 1;
        state.locked = Weak::new();
        state.fault = None;
        state.mutations_left = None;
        let happened = |entry: &JournalEntry| entry.at <= now;
        let unsynced = |entry: &JournalEntry| happened(entry) && entry.durable_at.is_none_or(|at| at > now);
        let mut changes_to_keep =
            random.below(state.journal.iter().filter(|change| unsynced(change)).count() as u64 + 1);
        let mut lost = Vec::new();
        for entry in std::mem::take(&mut state.journal) {
            if unsynced(&entry) && changes_to_keep > 0 {
                changes_to_keep -= 1;
            } else if unsynced(&entry) || !happened(&entry) {
                lost.extend(entry.previous_entries);
            }
        }
        for (path, before) in lost.into_iter().rev() {
            state.set_entry(&path, before);
        }
        for file in state.files.values() {
            lock(file).crash(&mut random, now);
        }
    }

    /// Lets `successes_left` more calls of this kind succeed. All further ones fail with the OS error `code`.
    pub fn fail(&self, call: DiskCall, successes_left: u64, code: i32) {
        self.fail_in(None, call, successes_left, u64::MAX, code);
    }

    /// Like `fail`, but only for files in a directory of this name, and only `times` times.
    pub fn fail_in(&self, folder: Option<&str>, call: DiskCall, successes_left: u64, times: u64, code: i32) {
        self.lock().fault = Some(Fault {
            call,
            folder: folder.map(str::to_owned),
            successes_left,
            failures_left: times.max(1),
            code,
        });
    }

    /// The disk dies after `calls` more mutating calls: all later ones fail, until a crash.
    pub fn die_after(&self, calls: u64) {
        self.lock().mutations_left = Some(calls);
    }

    /// Whether the disk has died.
    pub fn is_dead(&self) -> bool {
        self.lock().mutations_left == Some(0)
    }

    /// Sets the capacity, in bytes.
    pub fn set_capacity(&self, capacity: Option<u64>) {
        self.lock().capacity = capacity;
    }

    /// Clears the injected failures and the capacity limit.
    pub fn heal(&self) {
        let mut state = self.lock();
        state.fault = None;
        state.capacity = None;
        state.mutations_left = None;
    }

    /// Number of injected failures so far.
    pub fn failure_count(&self) -> u64 {
        self.lock().failure_count
    }

    /// Number of calls of this kind so far.
    pub fn call_count(&self, call: DiskCall) -> u64 {
        self.lock().calls[call as usize]
    }

    /// Bytes in all files.
    pub fn used_bytes(&self) -> u64 {
        let state = self.lock();
        state.files.values().map(|file| lock(file).len() as u64).sum()
    }

    /// All files.
    pub fn files(&self) -> Vec<PathBuf> {
        self.lock().files.keys().cloned().collect()
    }

    /// A copy of the disk in which all files are durable.
    pub fn copy(&self) -> Self {
        let copy = SimulatedDisk::default();
        for (path, file) in &self.lock().files {
            copy.put(path, lock(file).content().to_vec());
        }
        copy
    }

    /// Creates or replaces a file, durably.
    pub fn put(&self, path: &Path, content: Vec<u8>) {
        let file = File::durable(content);
        self.lock().files.insert(path.to_owned(), Arc::new(Mutex::new(file)));
    }

    /// Removes all files, durably.
    pub fn wipe(&self) {
        let mut state = self.lock();
        state.files.clear();
        state.journal.clear();
    }

    fn lock(&self) -> MutexGuard<'_, DiskState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the disk's state; fails if this handle's process is dead.
    fn lock_if_alive(&self) -> io::Result<MutexGuard<'_, DiskState>> {
        let state = self.lock();
        match self.generation {
            Some(generation) if generation != state.generation => Err(io::Error::other("the power was cut")),
            _ => Ok(state),
        }
    }

    fn find(&self, path: &Path) -> io::Result<SharedFile> {
        self.lock_if_alive()?
            .files
            .get(path)
            .cloned()
            .ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn handle(&self, path: &Path, file: SharedFile) -> Handle {
        Handle {
            disk: self.clone(),
            path: path.to_owned(),
            file,
        }
    }
}

impl Disk for SimulatedDisk {
    fn create_dir_all(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }
    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        let state = self.lock_if_alive()?;
        let names = state.files.keys().filter(|name| name.parent() == Some(path));
        let names = names.filter_map(|name| name.file_name()?.to_str());
        Ok(names.map(str::to_owned).collect())
    }
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.lock_if_alive()?.record_call(DiskCall::Read, path)?;
        Ok(lock(&self.find(path)?).content().to_vec())
    }
    fn read_at(&self, path: &Path, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        self.handle(path, self.find(path)?).read_at(offset, length)
    }
    fn len(&self, path: &Path) -> io::Result<u64> {
        Ok(lock(&self.find(path)?).len() as u64)
    }
    fn exists(&self, path: &Path) -> bool {
        // A directory exists as long as it contains a file.
        self.lock_if_alive().is_ok_and(|state| {
            let mut from = state.files.range(path.to_owned()..);
            from.next().is_some_and(|(name, _)| name.starts_with(path))
        })
    }
    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let file = SharedFile::default();
        let mut state = self.lock_if_alive()?;
        state.record_mutation()?;
        state.check_capacity(1)?;
        state.update_entries([(path, Some(Arc::clone(&file)))]);
        drop(state);
        Ok(Box::new(self.handle(path, file)))
    }
    fn open(&self, path: &Path) -> io::Result<Arc<dyn RandomAccess>> {
        let found = match self.find(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.create(path)?;
                self.find(path)?
            }
            found => found?,
        };
        Ok(Arc::new(self.handle(path, found)))
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.lock_if_alive()?;
        let file = state.files.get(from).cloned().ok_or(io::ErrorKind::NotFound)?;
        state.record_mutation()?;
        state.update_entries([(from, None), (to, Some(file))]);
        Ok(())
    }
    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut state = self.lock_if_alive()?;
        if !state.files.contains_key(path) {
            return Err(io::ErrorKind::NotFound.into());
        }
        state.record_mutation()?;
        state.update_entries([(path, None)]);
        Ok(())
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        let mut state = self.lock_if_alive()?;
        state.record_call(DiskCall::SyncDir, path)?;
        let now = state.now();
        for entry in &mut state.journal {
            entry.durable_at = Some(entry.durable_at.map_or(now, |at| at.min(now)));
        }
        Ok(())
    }
    fn lock(&self, _: &Path) -> io::Result<Lock> {
        let mut state = self.lock_if_alive()?;
        if state.locked.strong_count() > 0 {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let held = Arc::new(());
        state.locked = Arc::downgrade(&held);
        Ok(Lock::new(held))
    }
}

struct Handle {
    disk: SimulatedDisk,
    path: PathBuf,
    file: SharedFile,
}

impl Handle {
    fn write_to(&self, offset: Option<u64>, bytes: &[u8]) -> io::Result<()> {
        let mut state = self.disk.lock_if_alive()?;
        state.record_call(DiskCall::Write, &self.path)?;
        let length = lock(&self.file).len();
        let offset = offset.map_or(length, |offset| offset as usize);
        state.check_capacity((offset + bytes.len()).saturating_sub(length))?;
        lock(&self.file).write_at(state.now(), offset, bytes);
        Ok(())
    }
}

impl RandomAccess for Handle {
    fn read_at(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        self.disk.lock_if_alive()?.record_call(DiskCall::Read, &self.path)?;
        let file = lock(&self.file);
        let start = (offset as usize).min(file.len());
        let end = (start + length).min(file.len());
        Ok(file.content()[start..end].to_vec())
    }
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.write_to(Some(offset), bytes)
    }
    fn sync_data(&self) -> io::Result<()> {
        let mut state = self.disk.lock_if_alive()?;
        state.record_call(DiskCall::Sync, &self.path)?;
        let Latency {
            least: min_latency,
            most: max_latency,
        } = state.latency;
        let range = max_latency.saturating_sub(min_latency).as_micros() as u64;
        let duration = match max_latency.is_zero() {
            true => Duration::ZERO,
            false => min_latency + Duration::from_micros(state.random.below(range + 1)),
        };
        let (clock, now) = (state.clock(), state.now());
        lock(&self.file).sync(clock, now, now + duration);
        Blocking::add_latency(duration);
        Ok(())
    }
}

impl DiskFile for Handle {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_to(None, bytes)
    }
    fn sync(&mut self) -> io::Result<()> {
        self.sync_data()
    }
}
