//! Which files of a scanner the cluster has. Losing an entry costs only a repeated request, which the cluster recognises.

use std::array::from_fn;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use portcullis_command::failure::Failure;
use portcullis_command::files;
use portcullis_domain::id::Digest;

use super::listing::{Entry, Listing, Stamp};
use super::sender::Registration;
use crate::state::{at, replace};

/// It is rewritten without deleted files once it has so many stamps more than twice the folder's files.
const SLACK: usize = 100_000;
/// How long before the last recorded scan a file may have been waiting in the folder.
const RESTORE_MARGIN_MS: u64 = 24 * 3_600_000;

/// On disk, each row is 16 bytes and a time: first the cluster and `since_ms`, then the entries of `done`.
#[derive(Debug)]
pub(super) struct Journal {
    path: PathBuf,
    /// Files that have not changed since this time are left out.
    pub(super) since_ms: u64,
    /// A digest of the cluster's id.
    cluster: Stamp,
    /// With the scanner's [`progress`] just before each was submitted; 0 for one that was left out.
    done: BTreeMap<Stamp, u64>,
    /// It was created now, and has not seen the folder yet.
    is_blank: bool,
    /// How often a restore has removed entries since it was opened.
    pub(super) rollbacks: u64,
}

/// It grows with each scan that the cluster records, and a restore sets it back. It is never 0.
fn progress(last_scan_at_ms: Option<u64>) -> u64 {
    last_scan_at_ms.unwrap_or(1)
}

fn encode<'a>(rows: impl IntoIterator<Item = (&'a Stamp, &'a u64)>) -> Vec<u8> {
    rows.into_iter()
        .flat_map(|(stamp, at)| stamp.iter().copied().chain(at.to_be_bytes()))
        .collect()
}

fn decode(row: &[u8; 24]) -> (Stamp, u64) {
    (from_fn(|at| row[at]), u64::from_be_bytes(from_fn(|at| row[16 + at])))
}

impl Journal {
    /// `since_ms` counts only for a new journal.
    pub(super) fn open(state_dir: &Path, scanner: &str, since_ms: u64) -> Result<Self, Failure> {
        // A scanner's name may have a slash.
        let path = state_dir.join(format!("{:.16}.journal", Digest::of(scanner.as_bytes()).to_string()));
        let is_blank = !path.exists();
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => encode([(&Stamp::default(), &since_ms)]),
            read => at(&path, "read the file", read)?,
        };
        // A crash may have torn the last row.
        let mut rows = bytes.as_chunks().0.iter().map(decode);
        let Some((cluster, since_ms)) = rows.next() else {
            return Err(files::failure(&path, "the journal is damaged").next("delete it; no scan is recorded twice"));
        };
        let journal = Self {
            path,
            since_ms,
            cluster,
            done: rows.collect(),
            is_blank,
            rollbacks: 0,
        };
        journal.rewrite().map(|()| journal)
    }

    fn rewrite(&self) -> Result<(), Failure> {
        replace(
            &self.path,
            &encode([(&self.cluster, &self.since_ms)].into_iter().chain(&self.done)),
        )
    }

    /// After a restore, forgets the files that the cluster may have lost, and returns their number.
    pub(super) fn follow(&mut self, registration: &Registration) -> Result<usize, Failure> {
        let (digest, before) = (Digest::of(registration.cluster_id.as_bytes()).0, self.done.len());
        if !digest.starts_with(&self.cluster) {
            if self.cluster == Stamp::default() {
                self.reach_back_to_restore(registration);
            }
            self.cluster = from_fn(|at| digest[at]);
            self.done.retain(|_, at| *at < progress(registration.restored_until_ms));
            self.rollbacks += u64::from(self.done.len() < before);
            self.rewrite()?;
        }
        Ok(before - self.done.len())
    }

    /// A journal that was lost with the cluster's machine starts where the restored cluster ends, however old the backup is.
    fn reach_back_to_restore(&mut self, registration: &Registration) {
        let last_scan = registration.restored_until_ms.and(registration.last_scan_at_ms);
        let since_ms = last_scan.map(|at| at.saturating_sub(RESTORE_MARGIN_MS));
        if let Some(since_ms) = since_ms.filter(|at| *at < self.since_ms) {
            self.since_ms = since_ms;
            self.done.clear();
            self.is_blank = true;
        }
    }

    /// At the first listing, enters the files from before the start, and returns their number. A later change of their owner or
    /// permissions then does not make them new.
    pub(super) fn leave_out_old(&mut self, listing: &Listing) -> Result<usize, Failure> {
        if !std::mem::take(&mut self.is_blank) {
            return Ok(0);
        }
        let old = listing.values().filter(|entry| entry.modified_ms < self.since_ms);
        self.done.extend(old.map(|entry| (entry.stamp, 0)));
        self.rewrite()?;
        Ok(self.done.len())
    }

    pub(super) fn is_new(&self, entry: &Entry) -> bool {
        entry.changed_ms >= self.since_ms && !self.contains(&entry.stamp)
    }

    pub(super) fn contains(&self, stamp: &Stamp) -> bool {
        self.done.contains_key(stamp)
    }

    /// `before` is from before their submission.
    pub(super) fn add(&mut self, stamps: Vec<Stamp>, before: &Registration) -> Result<(), Failure> {
        let rows = BTreeMap::from_iter(
            stamps
                .into_iter()
                .map(|stamp| (stamp, progress(before.last_scan_at_ms))),
        );
        self.append(rows)
    }

    /// Enters a log if all its records are entered. A restore that loses one of them then removes the log too.
    pub(super) fn add_log(&mut self, log: Stamp, mut records: impl Iterator<Item = Stamp>) -> Result<(), Failure> {
        if self.contains(&log) {
            return Ok(());
        }
        let latest = records.try_fold(0_u64, |latest, stamp| Some(latest.max(*self.done.get(&stamp)?)));
        latest.map_or(Ok(()), |at| self.append(BTreeMap::from([(log, at)])))
    }

    fn append(&mut self, rows: BTreeMap<Stamp, u64>) -> Result<(), Failure> {
        let file = File::options().append(true).open(&self.path);
        let appended = file.and_then(|mut file| file.write_all(&encode(&rows)));
        self.done.extend(rows);
        at(&self.path, "write the file", appended)
    }

    /// Keeps the listed files and the records of `logs`. An empty listing may be a share that is not mounted.
    pub(super) fn forget_deleted(&mut self, listing: &Listing, logs: &[&[Stamp]]) -> Result<(), Failure> {
        let live = listing.len() + logs.iter().map(|records| records.len()).sum::<usize>();
        if listing.is_empty() || self.done.len() < 2 * live + SLACK {
            return Ok(());
        }
        let stamps = listing.values().map(|entry| entry.stamp).chain(logs.concat());
        self.done = stamps
            .filter_map(|stamp| Some((stamp, *self.done.get(&stamp)?)))
            .collect();
        self.rewrite()
    }
}
