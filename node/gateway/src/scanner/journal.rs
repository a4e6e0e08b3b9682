//! A persistent record of the scanner files delivered to the cluster. Losing an entry only causes a duplicate request,
//! which the cluster detects.

use std::array::from_fn;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use portcullis_command::failure::Failure;
use portcullis_command::files;
use portcullis_domain::id::Digest;

use super::listing::{Entry, Fingerprint, Listing, fingerprint_of};
use super::sender::Registration;
use super::settings::Scanner;
use crate::state::{io_context, replace_file};

/// The journal is compacted once it has `2 * live + COMPACTION_SLACK` entries, where `live` is the number of files and
/// log records that still exist.
const COMPACTION_SLACK: usize = 100_000;
/// A new journal starts this long before a restored cluster's last scan, to cover files that were still pending.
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
    handled: BTreeMap<Fingerprint, u64>,
    /// Like `handled`, but with keys that stay the same when a file is moved to another directory. Also holds
    /// [`NO_FILES_MARKER`] and the [`listed_marker`].
    move_keys: BTreeMap<Fingerprint, u64>,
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

fn decode(row: &[u8; 24]) -> (Fingerprint, u64) {
    (
        from_fn(|index| row[index]),
        u64::from_be_bytes(from_fn(|index| row[16 + index])),
    )
}

impl Journal {
    /// Opens or creates a scanner's journal. `since_ms` applies only to a new journal.
    pub(super) fn open(state_dir: &Path, scanner: &str, since_ms: u64) -> Result<Self, Failure> {
        // Hash the scanner name, since it may contain a slash.
        let path = state_dir.join(format!("{:.16}.journal", Digest::of(scanner.as_bytes()).to_string()));
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => encode(
                [(&Fingerprint::default(), &since_ms), (&NO_FILES_MARKER, &MOVE_KEY_FLAG)],
                0,
            ),
            read => io_context(&path, "read the file", read)?,
        };
        // A crash may have torn the last row.
        let mut rows = bytes.as_chunks().0.iter().map(decode);
        let Some((cluster, since_ms)) = rows.next() else {
            return Err(
                files::failure(&path, "the journal is damaged").with_hint("delete it; no scan is recorded twice")
            );
        };
        let (handled, move_keys): (Vec<_>, Vec<_>) = rows.partition(|(_, value)| *value < MOVE_KEY_FLAG);
        let journal = Self {
            path,
            since_ms,
            cluster,
            handled: handled.into_iter().collect(),
            move_keys: move_keys
                .into_iter()
                .map(|(key, value)| (key, value - MOVE_KEY_FLAG))
                .collect(),
            rollbacks: 0,
        };
        journal.rewrite().map(|()| journal)
    }

    fn rewrite(&self) -> Result<(), Failure> {
        let rows = encode([(&self.cluster, &self.since_ms)].into_iter().chain(&self.handled), 0);
        replace_file(&self.path, &[rows, encode(&self.move_keys, MOVE_KEY_FLAG)].concat())
    }

    /// Returns the path of the file that records where the folder is mounted.
    pub(super) fn mount_file(&self) -> PathBuf {
        self.path.with_extension("mount")
    }

    /// Returns whether all entries were written by 0.5.0 or earlier, and none of their files has been listed since.
    pub(super) fn has_only_legacy_rows(&self) -> bool {
        self.move_keys.is_empty() && !self.handled.is_empty()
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
            self.handled
                .retain(|_, at| *at < watermark(registration.restored_until_ms));
            self.move_keys
                .retain(|_, at| *at < watermark(registration.restored_until_ms));
            self.rollbacks += u64::from(has_changed || self.handled.len() < previous_len);
            self.rewrite()?;
        }
        Ok(previous_len - self.handled.len())
    }

    /// Moves a new journal's start back to the restored cluster's last scan, however old the backup is. This handles a
    /// journal that was lost along with the cluster's machine.
    fn rewind_to_backup(&mut self, registration: &Registration) {
        let last_scan = registration.restored_until_ms.and(registration.last_scan_at_ms);
        let since_ms = last_scan.map(|at| at.saturating_sub(RESTORE_MARGIN_MS));
        if let Some(since_ms) = since_ms.filter(|at| *at < self.since_ms) {
            self.since_ms = since_ms;
            self.handled.clear();
            self.move_keys = BTreeMap::from([(NO_FILES_MARKER, 0)]);
            self.rollbacks += 1;
        }
    }

    /// On the first listing, records files older than `since_ms` as skipped and returns their number. Later owner or
    /// permission changes then cannot make them look new.
    pub(super) fn skip_old_files(&mut self, listing: &Listing) -> Result<usize, Failure> {
        // An empty folder may be a mount point whose share is not mounted yet.
        if listing.by_name().is_empty() || self.move_keys.remove(&NO_FILES_MARKER).is_none() {
            return Ok(0);
        }
        let old = listing.values().filter(|entry| entry.modified_ms < self.since_ms);
        self.handled.extend(old.map(|entry| (entry.fingerprint, 0)));
        self.rewrite()?;
        Ok(self.handled.len())
    }

    /// Returns whether the folder has never been listed, even as an empty folder.
    pub(super) fn is_unused(&self) -> bool {
        self.move_keys.len() == 1 && self.move_keys.contains_key(&NO_FILES_MARKER)
    }

    pub(super) fn is_fully_listed(&self, scanner: &Scanner) -> bool {
        self.move_keys.contains_key(&listed_marker(scanner))
    }

    /// Records that every directory was readable and that all old files are in the journal.
    pub(super) fn mark_fully_listed(&mut self, scanner: &Scanner, has_files: bool) -> Result<(), Failure> {
        let saw_first_files = has_files && self.move_keys.remove(&NO_FILES_MARKER).is_some();
        if self.move_keys.insert(listed_marker(scanner), 0).is_none() || saw_first_files {
            self.rewrite()?;
        }
        Ok(())
    }

    pub(super) fn is_new(&self, entry: &Entry) -> bool {
        !self.contains(&entry.fingerprint)
    }

    /// Returns the [`watermark`] of a file that was recorded under another path.
    pub(super) fn watermark_before_move(&self, entry: &Entry) -> Option<u64> {
        self.move_keys
            .get(&entry.move_key())
            .or_else(|| self.move_keys.get(&entry.skipped_file_move_key()))
            .copied()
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
        let mut bytes = Vec::new();
        for entry in files {
            let Some(&file_watermark) = self.handled.get(&entry.fingerprint) else {
                continue;
            };
            let move_key = if file_watermark == 0 {
                entry.skipped_file_move_key()
            } else {
                entry.move_key()
            };
            if self
                .move_keys
                .get(&move_key)
                .is_none_or(|known| *known < file_watermark)
            {
                self.move_keys.insert(move_key, file_watermark);
                bytes.extend(encode([(&move_key, &file_watermark)], MOVE_KEY_FLAG));
            }
        }
        self.append_bytes(&bytes)
    }

    pub(super) fn contains(&self, fingerprint: &Fingerprint) -> bool {
        self.handled.contains_key(fingerprint)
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
        let latest = records.try_fold(0_u64, |latest, key| Some(latest.max(*self.handled.get(&key)?)));
        latest.map_or(Ok(()), |at| self.append(BTreeMap::from([(log, at)])))
    }

    fn append(&mut self, rows: BTreeMap<Fingerprint, u64>) -> Result<(), Failure> {
        let appended = self.append_bytes(&encode(&rows, 0));
        self.handled.extend(rows);
        appended
    }

    fn append_bytes(&self, bytes: &[u8]) -> Result<(), Failure> {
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
    pub(super) fn compact(&mut self, listing: &Listing, logs: &[&[Fingerprint]]) -> Result<(), Failure> {
        let live = listing.by_name().len() + logs.iter().map(|records| records.len()).sum::<usize>();
        if listing.by_name().is_empty() || self.handled.len() < 2 * live + COMPACTION_SLACK {
            return Ok(());
        }
        let live_keys = listing.values().map(|entry| entry.fingerprint).chain(logs.concat());
        self.handled = live_keys
            .filter_map(|key| Some((key, *self.handled.get(&key)?)))
            .collect();
        self.move_keys.retain(|_, at| *at == 0);
        self.rewrite()?;
        self.add_move_keys(listing.values())
    }
}
