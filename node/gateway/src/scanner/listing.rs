//! The files below a scanner's folder. Only files in a listing are ever opened, and it follows no links, so a path in a record
//! cannot leave the folder.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io::{self, Read as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use portcullis_command::failure::Failure;
use portcullis_command::files;
use portcullis_domain::id::Digest;
use portcullis_scans::record::matches;
use rustix::fs::OFlags;

use crate::state::at;

/// The most entries of a folder: some months of a busy scanner.
const ENTRIES_MAX: usize = 2_000_000;
/// Hidden files, a file system's own directories, and the names under which programs write a file before they rename it.
const SKIPPED: [&str; 9] = [
    ".*",
    "lost+found",
    "system volume information",
    "$recycle.bin",
    "*.tmp",
    "*.temp",
    "*.part",
    "*.partial",
    "*.filepart",
];

/// Identifies one state of one file, or of one record in a log.
pub(super) type Stamp = [u8; 16];

/// A file, as it was when it was listed.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) path: PathBuf,
    /// Its path from the folder.
    pub(super) name: String,
    pub(super) size: u64,
    pub(super) modified_ms: u64,
    /// When it appeared or changed. Copies often keep the modification time of their source.
    pub(super) changed_ms: u64,
    pub(super) stamp: Stamp,
}

/// By the path from the folder.
pub(super) type Listing = BTreeMap<String, Entry>;

impl Entry {
    fn new(path: PathBuf, name: String, file: &Metadata) -> Self {
        let ms =
            |seconds: i64, nanos: i64| u64::try_from(seconds.saturating_mul(1000).saturating_add(nanos / 1_000_000));
        let modified_ms = ms(file.mtime(), file.mtime_nsec()).unwrap_or(0);
        // Without the inode, which a network share changes when it is mounted again.
        let facts = Digest::of(format!("{name} {} {} {}", file.len(), file.mtime(), file.mtime_nsec()).as_bytes());
        Self {
            path,
            name,
            size: file.len(),
            modified_ms,
            changed_ms: modified_ms.max(ms(file.ctime(), file.ctime_nsec()).unwrap_or(0)),
            stamp: std::array::from_fn(|at| facts.0[at]),
        }
    }

    /// Its directory with a final slash, and its own name.
    pub(super) fn split(&self) -> (&str, &str) {
        self.name.split_at(self.name.rfind('/').map_or(0, |at| at + 1))
    }

    /// None if it is gone.
    pub(super) fn open(&self) -> io::Result<Option<File>> {
        let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
        match File::options().read(true).custom_flags(flags).open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            opened => opened.map(Some),
        }
    }

    /// Its bytes; none if it has changed since it was listed.
    pub(super) fn read(&self) -> io::Result<Option<Vec<u8>>> {
        self.read_up_to(self.size)
    }

    /// The same for its first bytes.
    pub(super) fn read_up_to(&self, limit: u64) -> io::Result<Option<Vec<u8>>> {
        let Some(file) = self.open()? else { return Ok(None) };
        let mut bytes = Vec::new();
        (&file).take(limit).read_to_end(&mut bytes)?;
        let now = Self::new(PathBuf::new(), self.name.clone(), &file.metadata()?);
        Ok((now.stamp == self.stamp).then_some(bytes))
    }
}

/// Lists a folder down to `depth` directories below it. Also returns the first directory that could not be listed.
pub(super) fn list(folder: &Path, depth: usize, ignore: &[String]) -> Result<(Listing, Option<Failure>), Failure> {
    let (mut listing, mut failure, mut count) = (Listing::new(), None, 0);
    let mut waiting = vec![(folder.to_owned(), String::new(), depth)];
    while let Some((directory, prefix, depth)) = waiting.pop() {
        let entries = match fs::read_dir(&directory) {
            Err(error) if !prefix.is_empty() && error.kind() == io::ErrorKind::NotFound => continue,
            listed => at(&directory, "list the directory", listed),
        };
        let entries = match entries {
            Ok(entries) => entries,
            Err(unlisted) if prefix.is_empty() => return Err(unlisted),
            Err(unlisted) => {
                failure.get_or_insert(unlisted);
                continue;
            }
        };
        for entry in entries {
            let entry = at(&directory, "list the directory", entry)?;
            count += 1;
            if count > ENTRIES_MAX {
                let why = format!("the folder has more than {ENTRIES_MAX} files");
                return Err(
                    files::failure(folder, why).next("move old scans elsewhere, or add their directories to `ignore`")
                );
            }
            let own = entry.file_name().to_string_lossy().into_owned();
            let mut patterns = SKIPPED.into_iter().chain(ignore.iter().map(String::as_str));
            if patterns.any(|pattern| matches(pattern, &own)) {
                continue;
            }
            let name = format!("{prefix}{own}");
            match entry.metadata() {
                Ok(file) if file.is_dir() && depth > 0 => waiting.push((entry.path(), name + "/", depth - 1)),
                Ok(file) if file.is_file() => drop(listing.insert(name.clone(), Entry::new(entry.path(), name, &file))),
                Ok(file) if file.is_symlink() => {
                    let link = || {
                        files::failure(&entry.path(), "links are not followed")
                            .next("copy the file, or add it to `ignore`")
                    };
                    failure.get_or_insert_with(link);
                }
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    failure = failure.or(at::<()>(&entry.path(), "read the file", Err(error)).err());
                }
                // It may have been renamed meanwhile.
                _ => {}
            }
        }
    }
    Ok((listing, failure))
}
