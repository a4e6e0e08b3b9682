//! Maintains an incremental listing of a folder. The amortised cost per poll is independent of the folder's size.
//!
//! Every poll checks the most recently changed files and directories. Directory timestamps are only an optimisation,
//! because network shares may cache, round or never update them. Round-robin sweeps eventually read every directory and
//! check every file, regardless of timestamps.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::ffi::OsString;
use std::fs::{self, Metadata};
use std::io::ErrorKind;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::os::unix::fs::{DirEntryExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use portcullis_command::failure::Failure;
use portcullis_command::{files, time};
use portcullis_scans::record::glob_matches;

use super::clock::{ServerClock, may_be_fresh};
use super::groups::may_start_scan;
use super::listing::{Entry, Listing, ancestors, changed_ms, split_path};
use super::skipped::is_skipped;
use crate::state::io_context;

/// The maximum number of files and directories: several months of output from a busy scanner.
const ENTRIES_MAX: usize = 2_000_000;
const MAX_RECENT_FILES: usize = 128;
const MAX_RECENT_DIRECTORIES: usize = 16;
/// Files that may be appended to. They have a separate recency list, so that images do not evict them.
const APPENDABLE_PATTERNS: [&str; 4] = ["*.csv", "*.dat", "*.log", "*.txt"];
const FILES_PER_POLL: usize = 500;
const DIRECTORY_STATS_PER_POLL: usize = 250;
const RETRIES_PER_POLL: usize = 50;
/// The average number of directory entries read per poll. The sweep over all directories has this budget. Each recently
/// changed directory has the same budget again, for re-reads while its timestamp stays unchanged.
const DIRECTORY_ENTRIES_PER_POLL: usize = 2000;
/// The cost of opening a directory, in directory entries.
const OPEN_COST: usize = 40;
/// A changed directory is re-read after this delay, because a second change may have the same timestamp. The FAT file
/// system rounds timestamps to 2 s.
const REREAD_DELAY: Duration = Duration::from_secs(3);
/// After an old file was overwritten, the scanner is assumed to reuse names for this long.
const NAME_REUSE_PERIOD: Duration = Duration::from_secs(3600);

#[derive(Debug, Default)]
pub(super) struct Index {
    pub(super) listing: Listing,
    pub(super) clock: ServerClock,
    /// An error for a directory that exceeds the depth limit. The caller reports and clears it.
    pub(super) depth_limit_error: Option<Failure>,
    max_depth: usize,
    ignore: Vec<String>,
    /// The folder's device and inode.
    root_identity: Option<(u64, u64)>,
    /// Keyed by relative path with a trailing slash. The root has the empty key.
    directories: BTreeMap<String, Directory>,
    /// Symlinks and unreadable entries, by relative path. Only directory keys end with a slash.
    failures: BTreeMap<String, (PathBuf, Failure)>,
    /// The most recently changed files: first the ordinary ones, then those that match `APPENDABLE_PATTERNS`.
    recent_files: [VecDeque<String>; 2],
    recent_directories: VecDeque<String>,
    sweeps: Sweeps,
    coverage: Coverage,
    poll_count: usize,
    changes: Changes,
}

/// The result of a poll.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// The folder was listed from scratch: at the start, or after it was mounted or replaced.
    pub(super) is_first_listing: bool,
    /// New and changed files. A file that arrived inside a new directory is paired with that directory's change time.
    pub(super) files: Vec<(String, Option<u64>)>,
}

#[derive(Debug)]
struct Directory {
    path: PathBuf,
    /// Maps each entry name to its inode and the number of the last poll that found it.
    names: HashMap<OsString, (u64, usize)>,
    timestamps: [i64; 4],
    device: u64,
    checked_at: Instant,
    read_at: Instant,
    read_in_poll: usize,
    read_again_at: Option<Instant>,
}

/// The last key that each sweep has visited.
#[derive(Debug, Default)]
struct Sweeps {
    file_cursor: String,
    directory_stat_cursor: String,
    directory_read_cursor: String,
    retry_cursor: String,
    /// The directory entries charged to the sweep budget. Directories are read whole, so any excess carries over to
    /// later polls.
    entries_charged: usize,
}

/// Tracks the time up to which the listing is known to be complete.
#[derive(Debug, Default)]
struct Coverage {
    /// Devices on which directory timestamps have been observed to update.
    devices_with_reliable_mtime: BTreeSet<u64>,
    /// Every directory entry that existed at this instant has been found.
    names_complete_at: Option<Instant>,
    /// Start times of the most recent polls, covering one full sweep of the files.
    file_sweep_poll_starts: VecDeque<Instant>,
    /// When the sweep last found that an old scan file had been overwritten.
    overwritten_at: Option<Instant>,
}

fn directory_timestamps(directory: &Metadata) -> [i64; 4] {
    [
        directory.mtime(),
        directory.mtime_nsec(),
        directory.ctime(),
        directory.ctime_nsec(),
    ]
}

/// Returns up to `count` keys after `cursor`, wrapping around, and moves the cursor to the last of them.
fn next_keys<T>(map: &BTreeMap<String, T>, cursor: &mut String, count: usize) -> Vec<String> {
    let after = map.range::<str, _>((Excluded(cursor.as_str()), Unbounded));
    let keys = Vec::from_iter(after.chain(map).take(count.min(map.len())).map(|(key, _)| key.clone()));
    *cursor = keys.last().cloned().unwrap_or_default();
    keys
}

fn keys_with_prefix<T>(map: &BTreeMap<String, T>, prefix: &str) -> Vec<String> {
    let keys = map.range::<str, _>((Included(prefix), Unbounded)).map(|(key, _)| key);
    keys.take_while(|key| key.starts_with(prefix)).cloned().collect()
}

/// Moves `newest` (latest first) to the front of `recent`, then deduplicates and truncates the list to `limit`.
fn promote<'a>(recent: &mut VecDeque<String>, newest: impl Iterator<Item = &'a str>, limit: usize) {
    let mut seen = BTreeSet::new();
    let names = newest.map(str::to_owned).chain(std::mem::take(recent));
    recent.extend(names.filter(|name| seen.insert(name.clone())).take(limit));
}

/// Lists a folder once, up to `depth` levels deep. Also returns the error for the first entry that could not be listed.
pub(super) fn list(folder: &Path, depth: usize, ignore: &[String]) -> Result<(Listing, Option<Failure>), Failure> {
    let mut index = Index::default();
    index.refresh(folder, depth, ignore, &Listing::default())?;
    let failure = index.first_failure().or(index.depth_limit_error);
    Ok((index.listing, failure))
}

impl Directory {
    fn new(path: PathBuf, metadata: &Metadata) -> Self {
        Self {
            path,
            names: HashMap::new(),
            timestamps: directory_timestamps(metadata),
            device: metadata.dev(),
            checked_at: Instant::now(),
            read_at: Instant::now(),
            read_in_poll: 0,
            read_again_at: Some(Instant::now() + REREAD_DELAY),
        }
    }

    /// Re-reads the directory and returns the removed names. New and replaced names are pushed to `added`, even if the
    /// read later fails.
    fn read(&mut self, poll: usize, added: &mut Vec<OsString>) -> std::io::Result<Vec<OsString>> {
        (self.read_in_poll, self.read_at) = (poll, Instant::now());
        self.read_again_at.take_if(|at| *at <= Instant::now());
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            let before = self.names.insert(entry.file_name(), (entry.ino(), poll));
            if before.is_none_or(|(inode, _)| inode != entry.ino()) {
                added.push(entry.file_name());
            }
        }
        let removed = self.names.extract_if(|_, (_, found_in)| *found_in != poll);
        Ok(removed.map(|(name, _)| name).collect())
    }
}

impl Index {
    /// Polls the folder, always checking the files in `watched`. Changes found during a failed poll are returned by the
    /// next poll.
    pub(super) fn refresh(
        &mut self,
        folder: &Path,
        max_depth: usize,
        ignore: &[String],
        watched: &Listing,
    ) -> Result<Changes, Failure> {
        let metadata = io_context(folder, "list the directory", fs::metadata(folder))?;
        let root_identity = Some((metadata.dev(), metadata.ino()));
        if self.root_identity != root_identity {
            *self = Self {
                root_identity,
                max_depth,
                ignore: ignore.to_vec(),
                ..Self::default()
            };
            self.directories
                .insert(String::new(), Directory::new(folder.to_owned(), &metadata));
            self.changes.is_first_listing = true;
        }
        self.poll_count += 1;
        let started_at = Instant::now();
        self.check_directory("", &metadata, true);
        if let Some((_, failure)) = self.failures.get("") {
            return Err(failure.clone());
        }
        if self.poll_count > 1 {
            self.poll_directories();
            self.poll_files(watched);
        }
        if self.is_full() {
            *self = Self::default();
            let reason = format!("the folder has more than {ENTRIES_MAX} files");
            return Err(files::failure(folder, reason)
                .with_hint("move old scans elsewhere, or add their directories to `ignore`"));
        }
        self.update_recent();
        self.update_coverage(started_at);
        Ok(std::mem::take(&mut self.changes))
    }

    /// Returns an instant such that every file created before it has been found. If the scanner is known to reuse
    /// names, every file overwritten before it has been found too.
    pub(super) fn complete_until(&self) -> Option<Instant> {
        let coverage = &self.coverage;
        if coverage
            .overwritten_at
            .is_some_and(|at| at.elapsed() < NAME_REUSE_PERIOD)
        {
            return coverage
                .names_complete_at
                .min(coverage.file_sweep_poll_starts.front().copied());
        }
        coverage.names_complete_at
    }

    fn update_coverage(&mut self, started_at: Instant) {
        let coverage = &mut self.coverage;
        coverage.file_sweep_poll_starts.push_back(started_at);
        while coverage.file_sweep_poll_starts.len() > 1 + self.listing.by_name().len() / FILES_PER_POLL {
            coverage.file_sweep_poll_starts.pop_front();
        }
        if (self.poll_count - 1).is_multiple_of(1 + self.directories.len() / DIRECTORY_ENTRIES_PER_POLL) {
            let up_to_date_at = self.directories.values().map(|directory| {
                // An mtime without nanoseconds may be rounded, and so hide a second change until the re-read.
                let may_be_rounded = directory.read_again_at.is_some() && directory.timestamps[1] == 0;
                if coverage.devices_with_reliable_mtime.contains(&directory.device) && !may_be_rounded {
                    directory.read_at.max(directory.checked_at)
                } else {
                    directory.read_at
                }
            });
            coverage.names_complete_at = up_to_date_at.min();
        }
    }

    pub(super) fn first_failure(&self) -> Option<Failure> {
        self.failures.values().next().map(|(_, failure)| failure.clone())
    }

    pub(super) fn has_unreadable_directory(&self) -> bool {
        self.failures.keys().any(|name| name.ends_with('/'))
    }

    pub(super) fn is_recent(&self, entry: &Entry) -> bool {
        self.recent_files.iter().any(|names| names.contains(&entry.name))
    }

    fn is_full(&self) -> bool {
        self.listing.by_name().len() + self.directories.len() > ENTRIES_MAX
    }

    fn poll_directories(&mut self) {
        let recent = self.recent_directories.iter().flat_map(|prefix| ancestors(prefix));
        let recent = BTreeSet::from_iter(recent.map(str::to_owned));
        let mut due = recent.clone();
        due.extend(next_keys(
            &self.directories,
            &mut self.sweeps.directory_stat_cursor,
            DIRECTORY_STATS_PER_POLL,
        ));
        for prefix in due {
            if let Some((name, directory)) = prefix.strip_suffix('/').zip(self.directories.get(&prefix)) {
                let path = directory.path.clone();
                match fs::symlink_metadata(&path) {
                    Ok(metadata) if metadata.is_dir() => {
                        self.check_directory(&prefix, &metadata, recent.contains(&prefix))
                    }
                    _ => self.examine(name, path, None),
                }
            }
        }
        self.sweeps.entries_charged = self.sweeps.entries_charged.saturating_sub(DIRECTORY_ENTRIES_PER_POLL);
        for _ in 0..self.directories.len() {
            if self.sweeps.entries_charged >= DIRECTORY_ENTRIES_PER_POLL {
                break;
            }
            for prefix in next_keys(&self.directories, &mut self.sweeps.directory_read_cursor, 1) {
                let directory = &self.directories[&prefix];
                self.sweeps.entries_charged += OPEN_COST + directory.names.len();
                // Skip the root, which is always polled as recent, and any directory that has been replaced by a
                // symlink.
                if !prefix.is_empty() && !directory.path.is_symlink() {
                    self.read_directory(&prefix, None);
                }
            }
        }
    }

    fn poll_files(&mut self, watched: &Listing) {
        let mut due = BTreeSet::from_iter(next_keys(
            &self.failures,
            &mut self.sweeps.retry_cursor,
            RETRIES_PER_POLL,
        ));
        due.extend(
            self.recent_files
                .iter()
                .flatten()
                .chain(watched.by_name().keys())
                .cloned(),
        );
        let mut swept = next_keys(self.listing.by_name(), &mut self.sweeps.file_cursor, FILES_PER_POLL);
        swept.retain(|name| !due.contains(name));
        self.examine_known(due);
        let changes_before_sweep = self.changes.files.len();
        self.examine_known(swept);
        let mut overwritten = self.changes.files[changes_before_sweep..].iter();
        if overwritten.any(|(name, _)| self.listing.get(name).is_some_and(may_start_scan)) {
            self.coverage.overwritten_at = Some(Instant::now());
        }
    }

    fn examine_known(&mut self, names: impl IntoIterator<Item = String>) {
        for name in names {
            let listed = self.listing.get(&name).map(|entry| &entry.path);
            if let Some(path) = listed.or(self.failures.get(&name).map(|(path, _)| path)).cloned() {
                self.examine(name.trim_end_matches('/'), path, None);
            }
        }
    }

    fn update_recent(&mut self) {
        let mut changed = Vec::from_iter(self.changes.files.iter().filter_map(|(name, _)| self.listing.get(name)));
        if changed.is_empty() {
            return;
        }
        changed.sort_unstable_by_key(|entry| std::cmp::Reverse(entry.modified_ms));
        let names = || changed.iter().map(|entry| entry.name.as_str());
        for (recent, appendable) in self.recent_files.iter_mut().zip([false, true]) {
            let matching = names()
                .filter(|name| APPENDABLE_PATTERNS.iter().any(|pattern| glob_matches(pattern, name)) == appendable);
            promote(recent, matching, MAX_RECENT_FILES);
        }
        promote(
            &mut self.recent_directories,
            names().map(|name| split_path(name).0),
            MAX_RECENT_DIRECTORIES,
        );
    }

    /// Re-reads a known directory if it has changed or a periodic read is due.
    fn check_directory(&mut self, prefix: &str, metadata: &Metadata, is_recent: bool) {
        let Some(directory) = self.directories.get_mut(prefix) else {
            return;
        };
        if directory.read_in_poll == self.poll_count {
            return;
        }
        let (now, has_changed) = (Instant::now(), directory.timestamps != directory_timestamps(metadata));
        let is_same_device = std::mem::replace(&mut directory.device, metadata.dev()) == metadata.dev();
        if has_changed && is_same_device {
            self.coverage.devices_with_reliable_mtime.insert(directory.device);
            self.clock
                .observe(changed_ms(metadata), now - directory.checked_at, time::now());
            directory.read_again_at = Some(now + REREAD_DELAY);
        }
        (directory.timestamps, directory.checked_at) = (directory_timestamps(metadata), now);
        let is_due = directory.read_again_at.is_some_and(|at| at <= now)
            || (is_recent
                && self.poll_count - directory.read_in_poll > directory.names.len() / DIRECTORY_ENTRIES_PER_POLL);
        if has_changed || is_due || self.failures.contains_key(prefix) {
            self.read_directory(prefix, None);
        }
    }

    fn read_directory(&mut self, prefix: &str, arrived_ms: Option<u64>) {
        let Some(directory) = self.directories.get_mut(prefix) else {
            return;
        };
        if directory.read_in_poll == self.poll_count {
            return;
        }
        let (path, mut added) = (directory.path.clone(), Vec::new());
        let removed = match directory.read(self.poll_count, &mut added) {
            Err(error) if error.kind() == ErrorKind::NotFound && !prefix.is_empty() => {
                return self.remove(prefix.trim_end_matches('/'), &path);
            }
            result => io_context(&path, "list the directory", result),
        };
        self.failures.remove(prefix);
        let removed = removed.unwrap_or_else(|failure| {
            self.failures.insert(prefix.to_owned(), (path.clone(), failure));
            Vec::new()
        });
        for file_name in removed {
            self.remove(
                &format!("{prefix}{}", file_name.to_string_lossy()),
                &path.join(&file_name),
            );
        }
        for file_name in added {
            let text = file_name.to_string_lossy();
            if !self.is_full() && !is_skipped(&text, &self.ignore) {
                self.examine(&format!("{prefix}{text}"), path.join(&file_name), arrived_ms);
            }
        }
    }

    /// Updates the index for one directory entry of any type.
    fn examine(&mut self, name: &str, path: PathBuf, arrived_ms: Option<u64>) {
        self.failures.remove(name);
        let metadata = match fs::symlink_metadata(&path) {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                return self.remove(name, &path);
            }
            result => io_context(&path, "read the file", result),
        };
        match metadata {
            Ok(file) if file.is_file() => {
                if self.listing.get(name).is_none_or(|entry| !entry.is_current(&file)) {
                    self.remove_tree(name);
                    let mut entry = Entry::new(path, name.to_owned(), &file);
                    if !self.changes.is_first_listing || may_be_fresh(file.ctime(), time::now()) {
                        entry.corrected_mtime_ms = self.clock.correct(entry.modified_ms, time::now());
                    }
                    self.listing.insert(entry);
                    self.changes.files.push((name.to_owned(), arrived_ms));
                }
            }
            Ok(directory) if directory.is_dir() => {
                self.listing.remove(name);
                self.visit_directory(&format!("{name}/"), path, &directory, arrived_ms);
            }
            Ok(other) => {
                self.remove(name, &path);
                if other.is_symlink() {
                    let failure = files::failure(&path, "links are not followed")
                        .with_hint("copy the file, or add it to `ignore`");
                    self.failures.insert(name.to_owned(), (path, failure));
                }
            }
            Err(failure) => drop(self.failures.insert(name.to_owned(), (path, failure))),
        }
    }

    fn visit_directory(&mut self, prefix: &str, path: PathBuf, metadata: &Metadata, arrived_ms: Option<u64>) {
        if self.directories.contains_key(prefix) {
            self.check_directory(prefix, metadata, true);
        } else if prefix.matches('/').count() > self.max_depth {
            let reason = format!(
                "not screened, because it is more than {} directories deep",
                self.max_depth
            );
            self.depth_limit_error =
                Some(files::failure(&path, reason).with_hint("move its scans up, or add it to `ignore`"));
        } else {
            self.directories
                .insert(prefix.to_owned(), Directory::new(path, metadata));
            let is_new_directory = !self.changes.is_first_listing;
            if is_new_directory {
                promote(
                    &mut self.recent_directories,
                    [prefix].into_iter(),
                    MAX_RECENT_DIRECTORIES,
                );
            }
            self.read_directory(prefix, arrived_ms.or(is_new_directory.then(|| changed_ms(metadata))));
        }
    }

    /// Removes an entry from the index and from its parent's cached names, so that it is re-examined if it is still on
    /// disk.
    fn remove(&mut self, name: &str, path: &Path) {
        self.listing.remove(name);
        self.failures.remove(name);
        self.remove_tree(name);
        if let Some((directory, file_name)) = self.directories.get_mut(split_path(name).0).zip(path.file_name()) {
            directory.names.remove(file_name);
        }
    }

    fn remove_tree(&mut self, name: &str) {
        let prefix = format!("{name}/");
        if !self.directories.contains_key(&prefix) {
            return;
        }
        for key in keys_with_prefix(&self.directories, &prefix) {
            self.directories.remove(&key);
        }
        for key in keys_with_prefix(&self.failures, &prefix) {
            self.failures.remove(&key);
        }
        for key in keys_with_prefix(self.listing.by_name(), &prefix) {
            self.listing.remove(&key);
        }
    }
}

#[cfg(test)]
mod tests;
