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

use super::listing::{Entry, Listing, Stamp, stamp_of};
use super::sender::Registration;
use super::settings::Scanner;
use crate::state::{at, replace};

/// The journal is compacted once it has this many entries beyond twice the number of live files and log records.
const SLACK: usize = 100_000;
/// A new journal starts this long before a restored cluster's last scan, to cover files that were still pending.
const RESTORE_MARGIN_MS: u64 = 24 * 3_600_000;
/// Set in a row's timestamp if the row belongs to `aliases`.
const ALIAS_FLAG: u64 = 1 << 63;
/// A sentinel key in `aliases`, present until the journal sees its first file.
const BLANK: Stamp = [0xff; 16];

/// The journal of one scanner. Each row on disk is a 16-byte key and a timestamp. The first row holds `cluster` and
/// `since_ms`; the rest are entries of `done` and `aliases`.
#[derive(Debug)]
pub(super) struct Journal {
    path: PathBuf,
    /// The first listing skips files older than this.
    pub(super) since_ms: u64,
    /// A digest of the cluster's id.
    cluster: Stamp,
    /// Maps each handled file to the scanner's [`watermark`] just before submission, or to 0 if it was skipped as too
    /// old.
    done: BTreeMap<Stamp, u64>,
    /// Like `done`, but with keys that survive a move. Also holds [`NO_FILES_MARKER`] and the [`listed_marker`].
    aliases: BTreeMap<Stamp, u64>,
    /// Incremented whenever the cluster is restored or replaced, even if no entry is removed.
    pub(super) rollbacks: u64,
}

/// Returns a scanner's watermark, which advances with each scan that the cluster records and moves back on a restore.
/// Never 0.
fn progress(last_scan_at_ms: Option<u64>) -> u64 {
    last_scan_at_ms.unwrap_or(1)
}

/// Returns the sentinel key in `aliases` that marks the folder as fully listed. It depends on the settings, since a
/// change may reveal more old files.
fn listed_marker(scanner: &Scanner) -> Stamp {
    stamp_of(&format!(
        "listed\0{}\0{}",
        scanner.folder.display(),
        scanner.ignore.join("\0")
    ))
}

fn encode<'a>(rows: impl IntoIterator<Item = (&'a Stamp, &'a u64)>, flag: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    for (stamp, at) in rows {
        bytes.extend_from_slice(stamp);
        bytes.extend_from_slice(&(at | flag).to_be_bytes());
    }
    bytes
}

fn decode(row: &[u8; 24]) -> (Stamp, u64) {
    (from_fn(|at| row[at]), u64::from_be_bytes(from_fn(|at| row[16 + at])))
}

impl Journal {
    /// Opens or creates a scanner's journal. `since_ms` applies only to a new journal.
    pub(super) fn open(state_dir: &Path, scanner: &str, since_ms: u64) -> Result<Self, Failure> {
        // Hash the scanner name, since it may contain a slash.
        let path = state_dir.join(format!("{:.16}.journal", Digest::of(scanner.as_bytes()).to_string()));
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                encode([(&Stamp::default(), &since_ms), (&BLANK, &ALIAS_FLAG)], 0)
            }
            read => at(&path, "read the file", read)?,
        };
        // A crash may have torn the last row.
        let mut rows = bytes.as_chunks().0.iter().map(decode);
        let Some((cluster, since_ms)) = rows.next() else {
            return Err(files::failure(&path, "the journal is damaged").next("delete it; no scan is recorded twice"));
        };
        let (done, aliases): (Vec<_>, Vec<_>) = rows.partition(|(_, at)| *at < ALIAS_FLAG);
        let journal = Self {
            path,
            since_ms,
            cluster,
            done: done.into_iter().collect(),
            aliases: aliases.into_iter().map(|(key, at)| (key, at - ALIAS_FLAG)).collect(),
            rollbacks: 0,
        };
        journal.rewrite().map(|()| journal)
    }

    fn rewrite(&self) -> Result<(), Failure> {
        let rows = encode([(&self.cluster, &self.since_ms)].into_iter().chain(&self.done), 0);
        replace(&self.path, &[rows, encode(&self.aliases, ALIAS_FLAG)].concat())
    }

    /// Returns the path of the file that records where the folder is mounted.
    pub(super) fn mount_file(&self) -> PathBuf {
        self.path.with_extension("mount")
    }

    /// Returns whether all entries were written by 0.5.0 or earlier, and none of their files has been listed since.
    pub(super) fn has_only_legacy_rows(&self) -> bool {
        self.aliases.is_empty() && !self.done.is_empty()
    }

    /// Binds the journal to the registration's cluster. After a restore, removes the entries that the cluster may have
    /// lost and returns their number.
    pub(super) fn follow(&mut self, registration: &Registration) -> Result<usize, Failure> {
        let (digest, before) = (Digest::of(registration.cluster_id.as_bytes()).0, self.done.len());
        if !digest.starts_with(&self.cluster) {
            if self.cluster == Stamp::default() {
                self.reach_back_to_restore(registration);
            }
            let has_changed = self.cluster != Stamp::default() || registration.restored_until_ms.is_some();
            self.cluster = from_fn(|at| digest[at]);
            self.done.retain(|_, at| *at < progress(registration.restored_until_ms));
            self.aliases
                .retain(|_, at| *at < progress(registration.restored_until_ms));
            self.rollbacks += u64::from(has_changed || self.done.len() < before);
            self.rewrite()?;
        }
        Ok(before - self.done.len())
    }

    /// Moves a new journal's start back to the restored cluster's last scan, however old the backup is. This handles a
    /// journal that was lost along with the cluster's machine.
    fn reach_back_to_restore(&mut self, registration: &Registration) {
        let last_scan = registration.restored_until_ms.and(registration.last_scan_at_ms);
        let since_ms = last_scan.map(|at| at.saturating_sub(RESTORE_MARGIN_MS));
        if let Some(since_ms) = since_ms.filter(|at| *at < self.since_ms) {
            self.since_ms = since_ms;
            self.done.clear();
            self.aliases = BTreeMap::from([(BLANK, 0)]);
            self.rollbacks += 1;
        }
    }

    /// On the first listing, records files older than `since_ms` as skipped and returns their number. Later owner or
    /// permission changes then cannot make them look new.
    pub(super) fn leave_out_old(&mut self, listing: &Listing) -> Result<usize, Failure> {
        // An empty folder may be a mount point whose share is not mounted yet.
        if listing.by_name().is_empty() || self.aliases.remove(&BLANK).is_none() {
            return Ok(0);
        }
        let old = listing.values().filter(|entry| entry.modified_ms < self.since_ms);
        self.done.extend(old.map(|entry| (entry.stamp, 0)));
        self.rewrite()?;
        Ok(self.done.len())
    }

    /// Returns whether the folder has never been listed, even as an empty folder.
    pub(super) fn is_unused(&self) -> bool {
        self.aliases.len() == 1 && self.aliases.contains_key(&BLANK)
    }

    pub(super) fn has_listed(&self, scanner: &Scanner) -> bool {
        self.aliases.contains_key(&listed_marker(scanner))
    }

    /// Records that every directory was readable and that all old files are in the journal.
    pub(super) fn note_listed(&mut self, scanner: &Scanner, has_files: bool) -> Result<(), Failure> {
        let was_blank = has_files && self.aliases.remove(&BLANK).is_some();
        if self.aliases.insert(listed_marker(scanner), 0).is_none() || was_blank {
            self.rewrite()?;
        }
        Ok(())
    }

    pub(super) fn is_new(&self, entry: &Entry) -> bool {
        !self.contains(&entry.stamp)
    }

    /// Returns the [`watermark`] of a file that was recorded under another path.
    pub(super) fn progress_by_alias(&self, entry: &Entry) -> Option<u64> {
        self.aliases
            .get(&entry.alias())
            .or_else(|| self.aliases.get(&entry.archive_alias()))
            .copied()
    }

    /// Records files that need no submission, each with its [`watermark`].
    pub(super) fn add_files(&mut self, files: &[(&Entry, u64)]) -> Result<(), Failure> {
        self.append(files.iter().map(|(entry, at)| (entry.stamp, *at)).collect())?;
        self.add_aliases(files.iter().map(|(entry, _)| *entry))
    }

    /// Adds aliases for already recorded files, so that they are recognised after a move.
    pub(super) fn add_aliases<'a>(&mut self, files: impl IntoIterator<Item = &'a Entry>) -> Result<(), Failure> {
        let mut bytes = Vec::new();
        for entry in files {
            let Some(&at) = self.done.get(&entry.stamp) else {
                continue;
            };
            let alias = if at == 0 { entry.archive_alias() } else { entry.alias() };
            if self.aliases.get(&alias).is_none_or(|known| *known < at) {
                self.aliases.insert(alias, at);
                bytes.extend(encode([(&alias, &at)], ALIAS_FLAG));
            }
        }
        self.append_bytes(&bytes)
    }

    pub(super) fn contains(&self, stamp: &Stamp) -> bool {
        self.done.contains_key(stamp)
    }

    /// Records submitted files. `registration` must have been fetched before the submission.
    pub(super) fn add(&mut self, stamps: Vec<Stamp>, before: &Registration) -> Result<(), Failure> {
        let rows = BTreeMap::from_iter(
            stamps
                .into_iter()
                .map(|stamp| (stamp, progress(before.last_scan_at_ms))),
        );
        self.append(rows)
    }

    /// Marks a log file as done if all its records are. Uses their latest watermark, so that a restore that loses any
    /// record also removes the log's entry.
    pub(super) fn add_log(&mut self, log: Stamp, mut records: impl Iterator<Item = Stamp>) -> Result<(), Failure> {
        if self.contains(&log) {
            return Ok(());
        }
        let latest = records.try_fold(0_u64, |latest, stamp| Some(latest.max(*self.done.get(&stamp)?)));
        latest.map_or(Ok(()), |at| self.append(BTreeMap::from([(log, at)])))
    }

    fn append(&mut self, rows: BTreeMap<Stamp, u64>) -> Result<(), Failure> {
        let appended = self.append_bytes(&encode(&rows, 0));
        self.done.extend(rows);
        appended
    }

    fn append_bytes(&self, bytes: &[u8]) -> Result<(), Failure> {
        if bytes.is_empty() {
            return Ok(());
        }
        let file = File::options().append(true).open(&self.path);
        at(
            &self.path,
            "write the file",
            file.and_then(|mut file| file.write_all(bytes)),
        )
    }

    /// Drops entries for deleted files once enough have accumulated. Retains the listed files, the records in `logs`,
    /// and the aliases of skipped files, which may reappear.
    pub(super) fn forget_deleted(&mut self, listing: &Listing, logs: &[&[Stamp]]) -> Result<(), Failure> {
        let live = listing.by_name().len() + logs.iter().map(|records| records.len()).sum::<usize>();
        if listing.by_name().is_empty() || self.done.len() < 2 * live + SLACK {
            return Ok(());
        }
        let stamps = listing.values().map(|entry| entry.stamp).chain(logs.concat());
        self.done = stamps
            .filter_map(|stamp| Some((stamp, *self.done.get(&stamp)?)))
            .collect();
        self.aliases.retain(|_, at| *at == 0);
        self.rewrite()?;
        self.add_aliases(listing.values())
    }
}
