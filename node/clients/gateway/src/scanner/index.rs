//! Maintains an incremental listing of a folder. The amortised cost per poll is independent of the folder's size.
//!
//! Every poll checks the most recently changed files and directories. Directory timestamps are only an optimisation,
//! because network shares may cache, round or never update them. Round-robin sweeps eventually read every directory and
//! check every file, regardless of timestamps.

mod directories;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, Metadata};
use std::io::ErrorKind;
use std::ops::Bound::{Excluded, Unbounded};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use portcullis_command::failure::Failure;
use portcullis_command::{files, time};
use portcullis_scans::record::glob_matches;

use self::directories::{Directories, Directory, REREAD_DELAY, directory_timestamps};
use super::catalog::Catalog;
use super::clock::{ServerClock, may_be_fresh};
use super::groups::may_start_scan;
use super::listing::{Entry, Listing, ancestors, changed_ms, split_path};
use super::scratch::prefix_range;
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
/// After an old file was overwritten, the scanner is assumed to reuse names for this long.
const NAME_REUSE_PERIOD: Duration = Duration::from_secs(3600);

#[derive(Debug, Default)]
pub(super) struct Index {
    pub(super) catalog: Catalog,
    pub(super) clock: ServerClock,
    /// An error for a directory that exceeds the depth limit. The caller reports and clears it.
    pub(super) depth_limit_error: Option<Failure>,
    max_depth: usize,
    ignore: Vec<String>,
    /// The folder's device and inode.
    root_identity: Option<(u64, u64)>,
    directories: Directories,
    /// Symlinks and unreadable entries, by relative path. Only directory keys end with a slash.
    failures: BTreeMap<String, (PathBuf, Failure)>,
    /// The most recently changed files: first the ordinary ones, then those that match `APPENDABLE_PATTERNS`.
    recent_files: [VecDeque<String>; 2],
    recent_directories: VecDeque<String>,
    sweeps: Sweeps,
    coverage: Coverage,
    poll_count: usize,
    /// The folder is being listed from scratch: at the start, or after it was mounted or replaced.
    is_first_listing: bool,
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

/// Returns up to `count` keys after `cursor`, wrapping around, and moves the cursor to the last of them.
fn next_keys<T>(map: &BTreeMap<String, T>, cursor: &mut String, count: usize) -> Vec<String> {
    let after = map.range::<str, _>((Excluded(cursor.as_str()), Unbounded));
    let keys = Vec::from_iter(after.chain(map).take(count.min(map.len())).map(|(key, _)| key.clone()));
    *cursor = keys.last().cloned().unwrap_or_default();
    keys
}

/// Moves `newest` (latest first) to the front of `recent`, then deduplicates and truncates the list to `limit`.
fn promote(recent: &mut VecDeque<String>, newest: Vec<String>, limit: usize) {
    if newest.is_empty() {
        return;
    }
    let mut seen = BTreeSet::new();
    let names = newest.into_iter().chain(std::mem::take(recent));
    recent.extend(names.filter(|name| seen.insert(name.clone())).take(limit));
}

/// Lists a folder once, up to `depth` levels deep. Also returns the error for the first entry that could not be listed.
pub(super) fn list(folder: &Path, depth: usize, ignore: &[String]) -> Result<(Listing, Option<Failure>), Failure> {
    let mut index = Index::default();
    index.refresh(folder, depth, ignore, &Listing::default())?;
    let failure = index.first_failure().or(index.depth_limit_error);
    let mut listing = Listing::default();
    index.catalog.for_each(|entry| listing.extend([entry]));
    index.catalog.store.check()?;
    Ok((listing, failure))
}

impl Index {
    /// Polls the folder, always checking the files in `watched`. Changes accumulate in the catalog until they are taken.
    /// Returns whether the folder was listed from scratch.
    pub(super) fn refresh(
        &mut self,
        folder: &Path,
        max_depth: usize,
        ignore: &[String],
        watched: &Listing,
    ) -> Result<bool, Failure> {
        let metadata = io_context(folder, "list the directory", fs::metadata(folder))?;
        let root_identity = Some((metadata.dev(), metadata.ino()));
        if self.root_identity != root_identity || self.check().is_err() {
            *self = Self {
                root_identity,
                max_depth,
                ignore: ignore.to_vec(),
                ..Self::default()
            };
            self.directories.add("", folder.to_owned(), &metadata);
            self.is_first_listing = true;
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
        self.check()?;
        Ok(std::mem::take(&mut self.is_first_listing))
    }

    /// Fails if the listing could not be stored or read. The next poll then lists the folder from scratch.
    pub(super) fn check(&self) -> Result<(), Failure> {
        self.catalog.store.check().and(self.directories.store.check())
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
        while coverage.file_sweep_poll_starts.len() > 1 + self.catalog.len() / FILES_PER_POLL {
            coverage.file_sweep_poll_starts.pop_front();
        }
        if (self.poll_count - 1).is_multiple_of(1 + self.directories.len() / DIRECTORY_ENTRIES_PER_POLL) {
            coverage.names_complete_at = self.directories.earliest(|directory| {
                // An mtime without nanoseconds may be rounded, and so hide a second change until the re-read.
                let may_be_rounded = directory.read_again_at.is_some() && directory.timestamps[1] == 0;
                if coverage.devices_with_reliable_mtime.contains(&directory.device) && !may_be_rounded {
                    directory.read_at.max(directory.checked_at)
                } else {
                    directory.read_at
                }
            });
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
        self.catalog.len() + self.directories.len() > ENTRIES_MAX
    }

    fn poll_directories(&mut self) {
        let recent = self.recent_directories.iter().flat_map(|prefix| ancestors(prefix));
        let recent = BTreeSet::from_iter(recent.map(str::to_owned));
        let mut due = recent.clone();
        for _ in 0..DIRECTORY_STATS_PER_POLL.min(self.directories.len()) {
            let next = self.directories.next_after(&mut self.sweeps.directory_stat_cursor);
            due.extend(next.map(|directory| directory.prefix));
        }
        for prefix in due {
            if let Some((name, Directory { path, .. })) = prefix.strip_suffix('/').zip(self.directories.get(&prefix)) {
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
            if let Some(directory) = self.directories.next_after(&mut self.sweeps.directory_read_cursor) {
                self.sweeps.entries_charged += OPEN_COST + directory.name_count;
                // Skip the root, which is always polled as recent, and any directory that has been replaced by a
                // symlink.
                if !directory.prefix.is_empty() && !directory.path.is_symlink() {
                    self.read_directory(&directory.prefix, None);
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
                .chain(watched.values().map(|entry| &entry.name))
                .cloned(),
        );
        for entry in self.catalog.next_files(&mut self.sweeps.file_cursor, FILES_PER_POLL) {
            let is_due = due.remove(&entry.name);
            if self.reexamine(&entry) && !is_due && may_start_scan(&entry) {
                self.coverage.overwritten_at = Some(Instant::now());
            }
        }
        for name in due {
            if let Some(entry) = self.catalog.get(&name) {
                self.reexamine(&entry);
            } else if let Some((path, _)) = self.failures.get(&name) {
                self.examine(name.trim_end_matches('/'), path.clone(), None);
            }
        }
    }

    /// Checks a listed file, and returns whether it was overwritten.
    fn reexamine(&mut self, entry: &Entry) -> bool {
        if fs::symlink_metadata(&entry.path).is_ok_and(|file| file.is_file() && entry.is_current(&file)) {
            self.failures.remove(&entry.name);
            return false;
        }
        self.examine(&entry.name, entry.path.clone(), None);
        let current = self.catalog.get(&entry.name);
        current.is_some_and(|current| current.fingerprint != entry.fingerprint)
    }

    fn update_recent(&mut self) {
        let (mut files, mut directories) = ([Vec::new(), Vec::new()], Vec::<String>::new());
        self.catalog.for_each_changed_name(|name| {
            let directory = split_path(&name).0;
            if directories.len() < MAX_RECENT_DIRECTORIES && !directories.iter().any(|known| known == directory) {
                directories.push(directory.to_owned());
            }
            let is_appendable = APPENDABLE_PATTERNS.iter().any(|pattern| glob_matches(pattern, &name));
            let newest = &mut files[usize::from(is_appendable)];
            if newest.len() < MAX_RECENT_FILES {
                newest.push(name);
            }
        });
        for (recent, newest) in self.recent_files.iter_mut().zip(files) {
            promote(recent, newest, MAX_RECENT_FILES);
        }
        promote(&mut self.recent_directories, directories, MAX_RECENT_DIRECTORIES);
    }

    /// Re-reads a known directory if it has changed or a periodic read is due.
    fn check_directory(&mut self, prefix: &str, metadata: &Metadata, is_recent: bool) {
        let Some(mut directory) = self.directories.get(prefix) else {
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
        self.directories.update(&directory);
        let is_due = directory.read_again_at.is_some_and(|at| at <= now)
            || (is_recent
                && self.poll_count - directory.read_in_poll > directory.name_count / DIRECTORY_ENTRIES_PER_POLL);
        if has_changed || is_due || self.failures.contains_key(prefix) {
            self.read_directory(prefix, None);
        }
    }

    fn read_directory(&mut self, prefix: &str, arrived_ms: Option<u64>) {
        let Some(mut directory) = self.directories.get(prefix) else {
            return;
        };
        if directory.read_in_poll == self.poll_count {
            return;
        }
        let (path, mut added) = (directory.path.clone(), Vec::new());
        (directory.read_in_poll, directory.read_at) = (self.poll_count, Instant::now());
        directory.read_again_at.take_if(|at| *at <= Instant::now());
        let result = self.directories.read(&mut directory, &mut added);
        self.directories.update(&directory);
        let removed = match result {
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
        for key in removed {
            let Some(file_name) = self.directories.name(prefix, key) else {
                continue;
            };
            self.remove(
                &format!("{prefix}{}", file_name.to_string_lossy()),
                &path.join(&file_name),
            );
        }
        for key in added {
            let Some(file_name) = self.directories.name(prefix, key) else {
                continue;
            };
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
                let listed = self.catalog.get(name);
                if listed.as_ref().is_none_or(|entry| !entry.is_current(&file)) {
                    self.remove_tree(name);
                    let mut entry = Entry::new(path, name.to_owned(), &file);
                    if !self.is_first_listing || may_be_fresh(file.ctime(), time::now()) {
                        entry.corrected_mtime_ms = self.clock.correct(entry.modified_ms, time::now());
                    }
                    entry.first_modified_ms = listed.map_or(entry.modified_ms, |listed| listed.first_modified_ms);
                    self.catalog.insert(&entry, arrived_ms);
                }
            }
            Ok(directory) if directory.is_dir() => {
                self.catalog.remove(name);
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
        if self.directories.get(prefix).is_some() {
            self.check_directory(prefix, metadata, true);
        } else if prefix.matches('/').count() > self.max_depth {
            let reason = format!(
                "not screened, because it is more than {} directories deep",
                self.max_depth
            );
            self.depth_limit_error =
                Some(files::failure(&path, reason).with_hint("move its scans up, or add it to `ignore`"));
        } else {
            self.directories.add(prefix, path, metadata);
            let is_new_directory = !self.is_first_listing;
            if is_new_directory {
                promote(
                    &mut self.recent_directories,
                    vec![prefix.to_owned()],
                    MAX_RECENT_DIRECTORIES,
                );
            }
            self.read_directory(prefix, arrived_ms.or(is_new_directory.then(|| changed_ms(metadata))));
        }
    }

    /// Removes an entry from the index and from its parent's cached names, so that it is re-examined if it is still on
    /// disk.
    fn remove(&mut self, name: &str, path: &Path) {
        self.catalog.remove(name);
        self.failures.remove(name);
        self.remove_tree(name);
        if let Some(file_name) = path.file_name() {
            self.directories.remove_name(split_path(name).0, file_name);
        }
    }

    fn remove_tree(&mut self, name: &str) {
        let prefix = format!("{name}/");
        if self.directories.get(&prefix).is_none() {
            return;
        }
        self.directories.remove_tree(&prefix);
        self.catalog.remove_tree(&prefix);
        let [start, end] = prefix_range(&prefix);
        for key in Vec::from_iter(self.failures.range(start..end).map(|(key, _)| key.clone())) {
            self.failures.remove(&key);
        }
    }
}

#[cfg(test)]
mod tests;
