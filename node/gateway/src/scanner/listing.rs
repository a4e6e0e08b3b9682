//! An in-memory listing of the files under a scanner's folder. Only listed files are ever opened and symlinks are not
//! followed, so a path in a record cannot escape the folder.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, Metadata};
use std::io::{self, Read as _};
use std::ops::Bound::{Excluded, Unbounded};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::PathBuf;
use std::sync::Arc;

use portcullis_domain::id::Digest;
use portcullis_scans::record::{container_numbers_in, container_numbers_in_path, glob_matches};
use rustix::fs::OFlags;

/// To find the other files of a scan, this many files are examined on each side of a new file, in mtime order.
const NEIGHBOURS_BY_TIME: usize = 128;
/// The number of files examined on each side of a new file, in name order.
const NEIGHBOURS_BY_NAME: usize = 32;

/// Identifies one version of a file, or of a record in a log.
pub(super) type Fingerprint = [u8; 16];

/// A file's metadata at the time it was listed.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) path: PathBuf,
    /// The path relative to the scanner's folder.
    pub(super) name: String,
    pub(super) size: u64,
    pub(super) modified_ms: u64,
    /// The later of mtime and ctime. Copies often preserve the mtime of their source.
    pub(super) changed_ms: u64,
    /// The modification time, corrected for clock skew.
    pub(super) corrected_mtime_ms: u64,
    pub(super) fingerprint: Fingerprint,
    /// The exact modification time, in seconds and nanoseconds.
    exact_mtime: (i64, i64),
    /// The modification time when this process first listed the file, before any rewrites.
    first_modified_ms: u64,
}

pub(super) type ByName = BTreeMap<String, Arc<Entry>>;
/// Groups the files in `Listing::by_time`. An ordinary file has the key `(directory, None)`. A radiation portal's
/// measurement of background radiation has `(directory, Some(container numbers in the file name))`.
type TimeIndexKey = (String, Option<Vec<String>>);

/// Files by relative path, with secondary indexes for finding the other files of a scan.
#[derive(Debug, Default)]
pub(super) struct Listing {
    by_name: ByName,
    by_lowercase: ByName,
    by_time: BTreeMap<TimeIndexKey, BTreeMap<(u64, Fingerprint), Arc<Entry>>>,
}

pub(super) fn fingerprint_of(text: &str) -> Fingerprint {
    Digest::of(text.as_bytes()).0.first_chunk().copied().unwrap_or_default()
}

fn to_ms(seconds: i64, nanos: i64) -> u64 {
    u64::try_from(seconds.saturating_mul(1000).saturating_add(nanos / 1_000_000)).unwrap_or(0)
}

pub(super) fn changed_ms(file: &Metadata) -> u64 {
    to_ms(file.mtime(), file.mtime_nsec()).max(to_ms(file.ctime(), file.ctime_nsec()))
}

/// Splits a path after its last slash.
pub(super) fn split_path(name: &str) -> (&str, &str) {
    name.split_at(name.rfind('/').map_or(0, |at| at + 1))
}

/// Yields each parent directory of `name` with a trailing slash, followed by the root as `""`.
pub(super) fn ancestors(name: &str) -> impl Iterator<Item = &str> {
    name.match_indices('/').map(move |(at, _)| &name[..=at]).chain([""])
}

impl Entry {
    pub(super) fn new(path: PathBuf, name: String, file: &Metadata) -> Self {
        let (seconds, nanos) = (file.mtime(), file.mtime_nsec());
        let modified_ms = to_ms(seconds, nanos);
        Self {
            // Excludes the inode, which changes when a network share is remounted.
            fingerprint: fingerprint_of(&format!("{name} {} {seconds} {nanos}", file.len())),
            path,
            name,
            size: file.len(),
            modified_ms,
            changed_ms: changed_ms(file),
            corrected_mtime_ms: modified_ms,
            exact_mtime: (seconds, nanos),
            first_modified_ms: modified_ms,
        }
    }

    pub(super) fn is_current(&self, file: &Metadata) -> bool {
        self.size == file.len() && self.exact_mtime == (file.mtime(), file.mtime_nsec())
    }

    /// Returns whether the mtime is a whole second, which makes collisions with other files likely.
    pub(super) fn has_coarse_time(&self) -> bool {
        self.exact_mtime.1 == 0
    }

    /// Returns a key that recognises the file after a move to another directory, unless the move changes the container
    /// numbers in its path.
    pub(super) fn move_key(&self) -> Fingerprint {
        let ((seconds, nanos), numbers) = (self.exact_mtime, container_numbers_in_path(&self.name).join(" "));
        fingerprint_of(&format!(
            "/{numbers}/{} {} {seconds} {nanos}",
            self.split_path().1,
            self.size
        ))
    }

    /// Like `move_key`, for a file that was skipped as too old. If the mtime has sub-second precision, the key leaves
    /// out the name, so it also survives a rename.
    pub(super) fn skipped_file_move_key(&self) -> Fingerprint {
        match self.exact_mtime {
            (_, 0) => self.move_key(),
            (seconds, nanos) => fingerprint_of(&format!("/{} {seconds} {nanos}", self.size)),
        }
    }

    fn time_index_key(&self) -> TimeIndexKey {
        let (directory, file_name) = self.split_path();
        (
            directory.to_owned(),
            glob_matches("*background*", file_name).then(|| container_numbers_in(file_name)),
        )
    }

    /// Returns the directory (with a trailing slash) and the file name.
    pub(super) fn split_path(&self) -> (&str, &str) {
        split_path(&self.name)
    }

    /// Opens the file, or returns `None` if it no longer exists.
    pub(super) fn open(&self) -> io::Result<Option<File>> {
        let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
        match File::options().read(true).custom_flags(flags).open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            opened => opened.map(Some),
        }
    }

    /// Reads the file, or returns `None` if it has changed or disappeared since it was listed.
    pub(super) fn read(&self) -> io::Result<Option<Vec<u8>>> {
        self.read_up_to(self.size)
    }

    /// Like `read`, but reads at most `limit` bytes.
    pub(super) fn read_up_to(&self, limit: u64) -> io::Result<Option<Vec<u8>>> {
        let Some(file) = self.open()? else { return Ok(None) };
        let mut bytes = Vec::new();
        (&file).take(limit).read_to_end(&mut bytes)?;
        Ok(self.is_current(&file.metadata()?).then_some(bytes))
    }
}

/// Returns up to `count` files on each side of `key`. Stops early at a file in `new`, since that file's own search
/// covers the rest.
fn neighbours<'a, K: Ord>(
    files: &'a BTreeMap<K, Arc<Entry>>,
    key: &K,
    count: usize,
    new: &BTreeSet<Fingerprint>,
) -> Vec<&'a Entry> {
    let is_old = |entry: &&Entry| !new.contains(&entry.fingerprint);
    let before = files
        .range::<K, _>((Unbounded, Excluded(key)))
        .rev()
        .map(|(_, entry)| &**entry);
    let after = files
        .range::<K, _>((Excluded(key), Unbounded))
        .map(|(_, entry)| &**entry);
    before
        .take(count)
        .take_while(is_old)
        .chain(after.take(count).take_while(is_old))
        .collect()
}

impl Listing {
    pub(super) fn by_name(&self) -> &ByName {
        &self.by_name
    }

    pub(super) fn by_lowercase(&self) -> &ByName {
        &self.by_lowercase
    }

    pub(super) fn get(&self, name: &str) -> Option<&Entry> {
        self.by_name.get(name).map(Arc::as_ref)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &Entry> {
        self.by_name.values().map(Arc::as_ref)
    }

    pub(super) fn insert(&mut self, mut entry: Entry) {
        if let Some(before) = self.remove(&entry.name) {
            entry.first_modified_ms = before.first_modified_ms;
        }
        let entry = Arc::new(entry);
        let bucket = self.by_time.entry(entry.time_index_key()).or_default();
        bucket.insert((entry.modified_ms, entry.fingerprint), Arc::clone(&entry));
        self.by_lowercase.insert(entry.name.to_lowercase(), Arc::clone(&entry));
        self.by_name.insert(entry.name.clone(), entry);
    }

    pub(super) fn remove(&mut self, name: &str) -> Option<Arc<Entry>> {
        let entry = self.by_name.remove(name)?;
        let (lowercase, index_key) = (name.to_lowercase(), entry.time_index_key());
        if self
            .by_lowercase
            .get(&lowercase)
            .is_some_and(|indexed| indexed.name == name)
        {
            self.by_lowercase.remove(&lowercase);
        }
        if let Some(files) = self.by_time.get_mut(&index_key) {
            files.remove(&(entry.modified_ms, entry.fingerprint));
            if files.is_empty() {
                self.by_time.remove(&index_key);
            }
        }
        Some(entry)
    }

    /// Returns `new` and the files that may belong to the same scans, sorted by name. These are the neighbours in the
    /// same and parent directories, and the background radiation files that are closest in time.
    pub(super) fn with_neighbours<'a>(&'a self, new: &[&'a Entry]) -> Vec<&'a Entry> {
        let new_fingerprints = BTreeSet::from_iter(new.iter().map(|entry| entry.fingerprint));
        let by_time = |index_key: TimeIndexKey, key: (u64, Fingerprint), count: usize| {
            let files = self.by_time.get(&index_key);
            files
                .map(|files| neighbours(files, &key, count, &new_fingerprints))
                .unwrap_or_default()
        };
        let keyed_by_name = |entry: &'a Entry| (entry.name.as_str(), entry);
        let mut nearby = BTreeMap::from_iter(new.iter().copied().map(keyed_by_name));
        for entry in new {
            for directory in ancestors(&entry.name) {
                let name = format!("{directory}{}", entry.split_path().1);
                let mut found = neighbours(&self.by_name, &name, NEIGHBOURS_BY_NAME, &new_fingerprints);
                found.retain(|other| other.split_path().0 == directory);
                for at in BTreeSet::from([entry.modified_ms, entry.first_modified_ms]) {
                    found.extend(by_time(
                        (directory.to_owned(), None),
                        (at, entry.fingerprint),
                        NEIGHBOURS_BY_TIME,
                    ));
                }
                nearby.extend(found.into_iter().map(keyed_by_name));
            }
        }
        for entry in Vec::from_iter(nearby.values().copied()) {
            let (directory, file_name) = entry.split_path();
            for numbers in [container_numbers_in(file_name), Vec::new()] {
                // Take several, because the nearest match may be an image or report with "background" in its name.
                let found = by_time(
                    (directory.to_owned(), Some(numbers)),
                    (entry.modified_ms, entry.fingerprint),
                    4,
                );
                nearby.extend(found.into_iter().map(keyed_by_name));
            }
        }
        nearby.into_values().collect()
    }
}

impl<'a> FromIterator<&'a Entry> for Listing {
    fn from_iter<I: IntoIterator<Item = &'a Entry>>(entries: I) -> Self {
        let mut listing = Self::default();
        entries.into_iter().for_each(|entry| listing.insert(entry.clone()));
        listing
    }
}

#[cfg(test)]
impl std::ops::Index<&str> for Listing {
    type Output = Entry;

    fn index(&self, name: &str) -> &Entry {
        &self.by_name[name]
    }
}
