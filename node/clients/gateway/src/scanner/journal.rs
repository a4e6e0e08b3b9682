//! A persistent record of the scanner files delivered to the cluster. Losing an entry only causes a duplicate request,
//! which the cluster detects.

mod table;

use std::array::from_fn;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Write as _};
use std::path::{Path, PathBuf};

use portcullis_command::failure::Failure;
use portcullis_command::files;
use portcullis_domain::id::Digest;

use self::table::Table;
use super::catalog::Catalog;
use super::listing::{Entry, Fingerprint, fingerprint_of};
use super::sender::Registration;
use super::settings::Scanner;
use crate::state::{io_context, replace_file_with};

/// The journal is compacted once it has `2 * live + COMPACTION_SLACK` entries, where `live` is the number of files and
/// log records that still exist.
const COMPACTION_SLACK: usize = 100_000;
/// A new journal that replaces another starts this long before its last scan, to cover files that were still pending.
const RESTORE_MARGIN_MS: u64 = 24 * 3_600_000;
/// Set in a row's timestamp if the row belongs to `move_keys`.
const MOVE_KEY_FLAG: u64 = 1 << 63;
/// A sentinel key in `move_keys`, present until the journal sees its first file.
const NO_FILES_MARKER: Fingerprint = [0xff; 16];

/// The journal of one scanner. Each row on disk is a 16-byte key and a timestamp. The first row holds `cluster` and
/// `since_ms`; the rest are entries of `handled` and `move_keys`.
#[derive(Debug)]
pub(super) struct Journal {
    path: PathBuf,
    /// The first listing skips files older than this.
    pub(super) since_ms: u64,
    /// A digest of the cluster's id.
    cluster: Fingerprint,
    /// Maps each handled file to the scanner's [`watermark`] just before submission, or to 0 if it was skipped as too
    /// old.
    handled: Table,
    /// Like `handled`, but with keys that stay the same when a file is moved to another directory. Also holds
    /// [`NO_FILES_MARKER`] and the [`listed_marker`].
    move_keys: Table,
    /// Incremented whenever the cluster is restored or replaced, even if no entry is removed.
    pub(super) rollbacks: u64,
}

/// Returns a scanner's watermark: the time at which the cluster recorded its latest scan, or 1 if there is none. It
/// advances with each scan and moves back on a restore, which shows which files the cluster may have lost. It is never
/// 0, because 0 marks skipped files.
fn watermark(last_scan_at_ms: Option<u64>) -> u64 {
    last_scan_at_ms.unwrap_or(1)
}

/// Returns the sentinel key in `move_keys` that marks the folder as fully listed. The key depends on the folder's path
/// and the `ignore` patterns, because changing either setting may reveal more old files.
fn listed_marker(scanner: &Scanner) -> Fingerprint {
    fingerprint_of(&format!(
        "listed\0{}\0{}",
        scanner.folder.display(),
        scanner.ignore.join("\0")
    ))
}

fn encode<'a>(rows: impl IntoIterator<Item = (&'a Fingerprint, &'a u64)>, flag: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    for (key, value) in rows {
        bytes.extend_from_slice(key);
        bytes.extend_from_slice(&(value | flag).to_be_bytes());
    }
    bytes
}

/// Returns `None` at the end of the file. A crash may have torn the last row.
fn read_row(file: &mut impl Read) -> io::Result<Option<(Fingerprint, u64)>> {
    let (mut key, mut value) = ([0; 16], [0; 8]);
    match file.read_exact(&mut key).and_then(|()| file.read_exact(&mut value)) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
        read => read.map(|()| Some((key, u64::from_be_bytes(value)))),
    }
}

impl Journal {
    /// Opens or creates a scanner's journal. `since_ms` applies only to a new journal.
    pub(super) fn open(state_dir: &Path, scanner: &str, since_ms: u64) -> Result<Self, Failure> {
        // Hash the scanner name, since it may contain a slash.
        let path = state_dir.join(format!("{:.16}.journal", Digest::of(scanner.as_bytes()).to_string()));
        Self::load(path, since_ms)
    }

    fn load(path: PathBuf, since_ms: u64) -> Result<Self, Failure> {
        let mut journal = Self {
            path,
            since_ms,
            cluster: Fingerprint::default(),
            handled: Table::default(),
            move_keys: Table::default(),
            rollbacks: 0,
        };
        match File::open(&journal.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                journal.move_keys.insert(NO_FILES_MARKER, 0);
            }
            opened => journal.read_rows(io_context(&journal.path, "read the file", opened)?)?,
        }
        journal.rewrite().map(|()| journal)
    }

    fn read_rows(&mut self, file: File) -> Result<(), Failure> {
        let mut file = BufReader::new(file);
        let mut next_row = || io_context(&self.path, "read the file", read_row(&mut file));
        (self.cluster, self.since_ms) = next_row()?.ok_or_else(|| {
            files::failure(&self.path, "the journal is damaged").with_hint("delete it; no scan is recorded twice")
        })?;
        while let Some((key, value)) = next_row()? {
            match value.checked_sub(MOVE_KEY_FLAG) {
                Some(value) => self.move_keys.insert(key, value),
                None => self.handled.insert(key, value),
            };
        }
        Ok(())
    }

    /// Fails if a lookup table has failed, which makes every file look new. Nothing is written in that state.
    pub(super) fn check(&self) -> Result<(), Failure> {
        self.handled.store.check().and(self.move_keys.store.check())
    }

    /// Rebuilds failed lookup tables from the file. This counts as a rollback, because it drops unwritten entries.
    pub(super) fn reload_if_failed(&mut self) -> Result<(), Failure> {
        if self.check().is_err() {
            *self = Self {
                rollbacks: self.rollbacks + 1,
                ..Self::load(self.path.clone(), self.since_ms)?
            };
        }
        Ok(())
    }

    fn rewrite(&self) -> Result<(), Failure> {
        let write_rows = |file: &File| {
            let mut file = BufWriter::new(file);
            file.write_all(&encode([(&self.cluster, &self.since_ms)], 0))?;
            for (table, flag) in [(&self.handled, 0), (&self.move_keys, MOVE_KEY_FLAG)] {
                table.try_for_each(|key, value| file.write_all(&encode([(&key, &value)], flag)))?;
            }
            self.check().map_err(|failure| io::Error::other(failure.what))?;
            file.flush()
        };
        replace_file_with(&self.path, write_rows)
    }

    /// Returns the path of the file that records where the folder is mounted.
    pub(super) fn mount_file(&self) -> PathBuf {
        self.path.with_extension("mount")
    }

    /// Returns whether all entries were written by 0.5.0 or earlier, and none of their files has been listed since.
    pub(super) fn has_only_legacy_rows(&self) -> bool {
        self.move_keys.len() == 0 && self.handled.len() > 0
    }

    /// Binds the journal to the registration's cluster. After a restore, removes the entries that the cluster may have
    /// lost and returns their number.
    pub(super) fn bind_to_cluster(&mut self, registration: &Registration) -> Result<usize, Failure> {
        let (digest, previous_len) = (Digest::of(registration.cluster_id.as_bytes()).0, self.handled.len());
        if !digest.starts_with(&self.cluster) {
            if self.cluster == Fingerprint::default() {
                self.rewind_to_backup(registration);
            }
            let has_changed = self.cluster != Fingerprint::default() || registration.restored_until_ms.is_some();
            self.cluster = from_fn(|at| digest[at]);
            self.handled.retain_below(watermark(registration.restored_until_ms));
            self.move_keys.retain_below(watermark(registration.restored_until_ms));
            self.rollbacks += u64::from(has_changed || self.handled.len() < previous_len);
            self.rewrite()?;
        }
        Ok(previous_len - self.handled.len())
    }

    /// Moves a new journal's start back to the restored cluster's last scan, however old the backup is. This handles a
    /// journal that was lost along with the cluster's machine.
    fn rewind_to_backup(&mut self, registration: &Registration) {
        self.rewind(registration.restored_until_ms.and(registration.last_scan_at_ms));
    }

    /// Moves a new journal's start back to the last delivery of another member's gateway, however long none has run.
    /// Must be called before [`bind_to_cluster`](Self::bind_to_cluster).
    pub(super) fn rewind_for_takeover(&mut self, registration: &Registration, now_ms: u64) {
        if self.cluster == Fingerprint::default() {
            let delivered_until = registration
                .delivery_lag
                .map(|lag| now_ms.saturating_sub(lag.as_millis() as u64));
            self.rewind(delivered_until.into_iter().chain(registration.last_scan_at_ms).min());
        }
    }

    fn rewind(&mut self, last_scan: Option<u64>) {
        let since_ms = last_scan.map(|at| at.saturating_sub(RESTORE_MARGIN_MS));
        if let Some(since_ms) = since_ms.filter(|at| *at < self.since_ms) {
            self.since_ms = since_ms;
            (self.handled, self.move_keys) = Default::default();
            self.move_keys.insert(NO_FILES_MARKER, 0);
            self.rollbacks += 1;
        }
    }

    /// On the first listing, records files older than `since_ms` as skipped and returns their number. Later owner or
    /// permission changes then cannot make them look new.
    pub(super) fn skip_old_files(&mut self, catalog: &Catalog) -> Result<usize, Failure> {
        // An empty folder may be a mount point whose share is not mounted yet.
        if catalog.len() == 0 || self.move_keys.get(&NO_FILES_MARKER).is_none() {
            return Ok(0);
        }
        catalog.for_each(|entry| {
            if entry.modified_ms < self.since_ms {
                self.handled.insert(entry.fingerprint, 0);
            }
        });
        catalog.store.check()?;
        self.move_keys.remove(&NO_FILES_MARKER);
        self.rewrite()?;
        Ok(self.handled.len())
    }

    /// Returns whether the folder has never been listed, even as an empty folder.
    pub(super) fn is_unused(&self) -> bool {
        self.move_keys.len() == 1 && self.move_keys.get(&NO_FILES_MARKER).is_some()
    }

    pub(super) fn has_seen_files(&self) -> bool {
        self.move_keys.get(&NO_FILES_MARKER).is_none()
    }

    pub(super) fn is_fully_listed(&self, scanner: &Scanner) -> bool {
        self.move_keys.get(&listed_marker(scanner)).is_some()
    }

    /// Records that every directory was readable and that all old files are in the journal.
    pub(super) fn mark_fully_listed(&mut self, scanner: &Scanner, has_files: bool) -> Result<(), Failure> {
        let saw_first_files = has_files && self.move_keys.remove(&NO_FILES_MARKER);
        if self.move_keys.insert(listed_marker(scanner), 0) || saw_first_files {
            self.rewrite()?;
        }
        Ok(())
    }

    pub(super) fn is_new(&self, entry: &Entry) -> bool {
        !self.contains(&entry.fingerprint)
    }

    /// Returns whether the file was submitted while the scanner's [`watermark`] was below `until_ms`.
    pub(super) fn was_submitted_before(&self, entry: &Entry, until_ms: u64) -> bool {
        self.handled
            .get(&entry.fingerprint)
            .is_some_and(|at| (1..until_ms).contains(&at))
    }

    /// Returns the [`watermark`] of a file that was recorded under another path.
    pub(super) fn watermark_before_move(&self, entry: &Entry) -> Option<u64> {
        self.move_keys
            .get(&entry.move_key())
            .or_else(|| self.move_keys.get(&entry.skipped_file_move_key()))
    }

    /// Records files that need no submission, each with its [`watermark`].
    pub(super) fn add_skipped_files(&mut self, files: &[(&Entry, u64)]) -> Result<(), Failure> {
        self.append(
            files
                .iter()
                .map(|(entry, file_watermark)| (entry.fingerprint, *file_watermark))
                .collect(),
        )?;
        self.add_move_keys(files.iter().map(|(entry, _)| *entry))
    }

    /// Adds move keys for already recorded files, so that they are recognised after a move.
    pub(super) fn add_move_keys<'a>(&mut self, files: impl IntoIterator<Item = &'a Entry>) -> Result<(), Failure> {
        let rows = BTreeMap::from_iter(files.into_iter().filter_map(|entry| self.index_move_key(entry)));
        self.append_bytes(&encode(&rows, MOVE_KEY_FLAG))
    }

    /// Adds a recorded file to `move_keys`. Returns the row unless it was already there.
    fn index_move_key(&mut self, entry: &Entry) -> Option<(Fingerprint, u64)> {
        let file_watermark = self.handled.get(&entry.fingerprint)?;
        let move_key = match file_watermark {
            0 => entry.skipped_file_move_key(),
            _ => entry.move_key(),
        };
        if self
            .move_keys
            .get(&move_key)
            .is_some_and(|known| known >= file_watermark)
        {
            return None;
        }
        self.move_keys.insert(move_key, file_watermark);
        Some((move_key, file_watermark))
    }

    pub(super) fn contains(&self, fingerprint: &Fingerprint) -> bool {
        self.handled.get(fingerprint).is_some()
    }

    /// Records submitted files. `registration` must have been fetched before the submission.
    pub(super) fn add_submitted(
        &mut self,
        fingerprints: Vec<Fingerprint>,
        registration: &Registration,
    ) -> Result<(), Failure> {
        let rows = BTreeMap::from_iter(
            fingerprints
                .into_iter()
                .map(|key| (key, watermark(registration.last_scan_at_ms))),
        );
        self.append(rows)
    }

    /// Marks a log file as handled if all its records have been handled. The file gets the latest of their watermarks,
    /// so a restore that loses any of the records also removes the file's entry.
    pub(super) fn add_log(
        &mut self,
        log: Fingerprint,
        mut records: impl Iterator<Item = Fingerprint>,
    ) -> Result<(), Failure> {
        if self.contains(&log) {
            return Ok(());
        }
        let latest = records.try_fold(0_u64, |latest, key| Some(latest.max(self.handled.get(&key)?)));
        latest.map_or(Ok(()), |at| self.append(BTreeMap::from([(log, at)])))
    }

    fn append(&mut self, rows: BTreeMap<Fingerprint, u64>) -> Result<(), Failure> {
        let appended = self.append_bytes(&encode(&rows, 0));
        for (key, value) in rows {
            self.handled.insert(key, value);
        }
        appended
    }

    fn append_bytes(&self, bytes: &[u8]) -> Result<(), Failure> {
        self.check()?;
        if bytes.is_empty() {
            return Ok(());
        }
        let file = File::options().append(true).open(&self.path);
        io_context(
            &self.path,
            "write the file",
            file.and_then(|mut file| file.write_all(bytes)),
        )
    }

    /// Drops entries for deleted files once enough have accumulated. Retains the listed files, the records in `logs`,
    /// and the move keys of skipped files, which may reappear.
    pub(super) fn compact(&mut self, catalog: &Catalog, logs: &[&[Fingerprint]]) -> Result<(), Failure> {
        let live = catalog.len() + logs.iter().map(|records| records.len()).sum::<usize>();
        if catalog.len() == 0 || self.handled.len() < 2 * live + COMPACTION_SLACK {
            return Ok(());
        }
        let mut retained = Table::default();
        let mut retain = |key: Fingerprint| {
            if let Some(value) = self.handled.get(&key) {
                retained.insert(key, value);
            }
        };
        catalog.for_each(|entry| retain(entry.fingerprint));
        logs.concat().into_iter().for_each(retain);
        catalog.store.check().and(self.check())?;
        self.handled = retained;
        self.move_keys.retain_below(1);
        catalog.for_each(|entry| {
            self.index_move_key(&entry);
        });
        catalog.store.check()?;
        self.rewrite()
    }

    #[cfg(test)]
    pub(super) fn fill_disk(&self) {
        self.handled.store.fill_disk();
    }
}
