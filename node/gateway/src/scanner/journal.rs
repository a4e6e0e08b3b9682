//! Which files of a scanner the cluster has. Losing an entry costs only a repeated request, which the cluster recognises.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use portcullis_command::failure::Failure;
use portcullis_command::files;
use portcullis_domain::id::Digest;

use super::listing::{Entry, Listing, Stamp};
use crate::state::{at, replace};

/// It is rewritten without deleted files once it has so many stamps more than twice the folder's files.
const SLACK: usize = 100_000;

/// On disk: the start time as 16 bytes, then one stamp after the other.
#[derive(Debug)]
pub(super) struct Journal {
    path: PathBuf,
    /// Files that have not changed since this time are left out.
    pub(super) since_ms: u64,
    done: BTreeSet<Stamp>,
    /// It was created now, and has not seen the folder yet.
    is_blank: bool,
}

impl Journal {
    /// `since_ms` counts only for a new journal.
    pub(super) fn open(state_dir: &Path, scanner: &str, since_ms: u64) -> Result<Self, Failure> {
        // A scanner's name may have a slash.
        let path = state_dir.join(format!("{:.16}.journal", Digest::of(scanner.as_bytes()).to_string()));
        let is_blank = !path.exists();
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => u128::from(since_ms).to_be_bytes().into(),
            read => at(&path, "read the file", read)?,
        };
        // A crash may have torn the last stamp.
        let Some((since, done)) = bytes.as_chunks::<16>().0.split_first() else {
            return Err(files::failure(&path, "the journal is damaged").next("delete it; no scan is recorded twice"));
        };
        let journal = Self {
            path,
            since_ms: u128::from_be_bytes(*since) as u64,
            done: done.iter().copied().collect(),
            is_blank,
        };
        journal.rewrite().map(|()| journal)
    }

    fn rewrite(&self) -> Result<(), Failure> {
        let since = u128::from(self.since_ms).to_be_bytes();
        replace(
            &self.path,
            &Vec::from_iter([&since].into_iter().chain(&self.done).flatten().copied()),
        )
    }

    /// At the first listing, enters the files from before the start, and returns their number. A later change of their owner or
    /// permissions then does not make them new.
    pub(super) fn leave_out_old(&mut self, listing: &Listing) -> Result<usize, Failure> {
        if !std::mem::take(&mut self.is_blank) {
            return Ok(0);
        }
        let old = listing.values().filter(|entry| entry.modified_ms < self.since_ms);
        self.add(old.map(|entry| entry.stamp).collect())?;
        Ok(self.done.len())
    }

    pub(super) fn is_new(&self, entry: &Entry) -> bool {
        entry.changed_ms >= self.since_ms && !self.done.contains(&entry.stamp)
    }

    pub(super) fn add(&mut self, stamps: Vec<Stamp>) -> Result<(), Failure> {
        let file = File::options().append(true).open(&self.path);
        let appended = file.and_then(|mut file| file.write_all(stamps.as_flattened()));
        self.done.extend(stamps);
        at(&self.path, "write the file", appended)
    }

    /// An empty listing may be a share that is not mounted.
    pub(super) fn forget_deleted(&mut self, listing: &Listing) -> Result<(), Failure> {
        if listing.is_empty() || self.done.len() < 2 * listing.len() + SLACK {
            return Ok(());
        }
        let stamps = listing.values().map(|entry| entry.stamp);
        self.done = stamps.filter(|stamp| self.done.contains(stamp)).collect();
        self.rewrite()
    }
}
