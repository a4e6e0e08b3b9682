//! The metadata of the files under a scanner's folder. Only listed files are ever opened and symlinks are not
//! followed, so a path in a record cannot escape the folder.

use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io::{self, Read as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::PathBuf;

use portcullis_domain::id::Digest;
use portcullis_scans::record::container_numbers_in_path;
use rustix::fs::OFlags;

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
    pub(super) exact_mtime: (i64, i64),
    /// The modification time when this process first listed the file, before any rewrites.
    pub(super) first_modified_ms: u64,
}

/// The files that are being worked on, in memory and by relative path.
#[derive(Debug, Default)]
pub(super) struct Listing {
    by_name: BTreeMap<String, Entry>,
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

impl Listing {
    pub(super) fn get(&self, name: &str) -> Option<&Entry> {
        self.by_name.get(name)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &Entry> {
        self.by_name.values()
    }
}

impl Extend<Entry> for Listing {
    fn extend<I: IntoIterator<Item = Entry>>(&mut self, entries: I) {
        self.by_name
            .extend(entries.into_iter().map(|entry| (entry.name.clone(), entry)));
    }
}

impl FromIterator<Entry> for Listing {
    fn from_iter<I: IntoIterator<Item = Entry>>(entries: I) -> Self {
        let mut listing = Self::default();
        listing.extend(entries);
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
