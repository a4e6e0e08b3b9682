//! The directories of a scanner's folder and the names in each, stored on disk.

use std::ffi::{OsStr, OsString};
use std::fs::{self, Metadata};
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::{DirEntryExt as _, MetadataExt as _};
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use rusqlite::{Row, params};

use crate::scanner::scratch::{Scratch, prefix_range, unsigned};

/// A changed directory is re-read after this delay, because a second change may have the same timestamp. The FAT file
/// system rounds timestamps to 2 s.
pub(super) const REREAD_DELAY: Duration = Duration::from_secs(3);

const SCHEMA: &str = "
    CREATE TABLE directories (prefix TEXT PRIMARY KEY, path, name_count, mtime, mtime_nanos, ctime, ctime_nanos, device,
        checked_at, read_at, read_in_poll, read_again_at) WITHOUT ROWID;
    CREATE TABLE names (prefix TEXT, key, inode, name, PRIMARY KEY (prefix, key)) WITHOUT ROWID;";

/// Instants are stored as nanoseconds since this one.
static EPOCH: LazyLock<Instant> = LazyLock::new(Instant::now);

/// A keyed hash of a name. Reading a directory holds only these in memory.
pub(super) type NameKey = i64;

#[derive(Debug)]
pub(super) struct Directory {
    /// The relative path with a trailing slash. Empty for the root.
    pub(super) prefix: String,
    pub(super) path: PathBuf,
    pub(super) name_count: usize,
    pub(super) timestamps: [i64; 4],
    pub(super) device: u64,
    pub(super) checked_at: Instant,
    pub(super) read_at: Instant,
    pub(super) read_in_poll: usize,
    pub(super) read_again_at: Option<Instant>,
}

#[derive(Debug)]
pub(super) struct Directories {
    pub(super) store: Scratch,
    hasher: RandomState,
    len: usize,
}

pub(super) fn directory_timestamps(directory: &Metadata) -> [i64; 4] {
    [
        directory.mtime(),
        directory.mtime_nsec(),
        directory.ctime(),
        directory.ctime_nsec(),
    ]
}

fn decode(row: &Row<'_>) -> rusqlite::Result<Directory> {
    let instant = |nanos: i64| *EPOCH + Duration::from_nanos(nanos.cast_unsigned());
    Ok(Directory {
        prefix: row.get(0)?,
        path: OsString::from_vec(row.get(1)?).into(),
        name_count: row.get(2).map(isize::cast_unsigned)?,
        timestamps: [row.get(3)?, row.get(4)?, row.get(5)?, row.get(6)?],
        device: unsigned(row, 7)?,
        checked_at: instant(row.get(8)?),
        read_at: instant(row.get(9)?),
        read_in_poll: row.get(10).map(isize::cast_unsigned)?,
        read_again_at: row.get::<_, Option<i64>>(11)?.map(instant),
    })
}

impl Default for Directories {
    fn default() -> Self {
        LazyLock::force(&EPOCH);
        Self {
            store: Scratch::new(SCHEMA),
            hasher: RandomState::new(),
            len: 0,
        }
    }
}

impl Directories {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn get(&self, prefix: &str) -> Option<Directory> {
        self.store
            .first("SELECT * FROM directories WHERE prefix = ?", [prefix], decode)
    }

    /// Returns the directory after `cursor`, wrapping around, and moves the cursor to it.
    pub(super) fn next_after(&self, cursor: &mut String) -> Option<Directory> {
        let sql = "SELECT * FROM directories WHERE prefix > ? ORDER BY prefix";
        let next = self.store.first(sql, [&*cursor], decode).or_else(|| self.get(""))?;
        cursor.clone_from(&next.prefix);
        Some(next)
    }

    pub(super) fn earliest(&self, instant_of: impl Fn(Directory) -> Instant) -> Option<Instant> {
        self.store
            .scan("SELECT * FROM directories", [], decode, |all| all.map(instant_of).min())
    }

    /// Adds a directory that is not known yet.
    pub(super) fn add(&mut self, prefix: &str, path: PathBuf, metadata: &Metadata) {
        let now = Instant::now();
        self.len += 1;
        self.update(&Directory {
            prefix: prefix.to_owned(),
            path,
            name_count: 0,
            timestamps: directory_timestamps(metadata),
            device: metadata.dev(),
            checked_at: now,
            read_at: now,
            read_in_poll: 0,
            read_again_at: Some(now + REREAD_DELAY),
        });
    }

    pub(super) fn update(&mut self, directory: &Directory) {
        let nanos = |at: Instant| i64::try_from((at - *EPOCH).as_nanos()).unwrap_or(i64::MAX);
        let [mtime, mtime_nanos, ctime, ctime_nanos] = directory.timestamps;
        self.store.execute(
            "REPLACE INTO directories VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            params![
                directory.prefix,
                directory.path.as_os_str().as_bytes(),
                directory.name_count.cast_signed(),
                mtime,
                mtime_nanos,
                ctime,
                ctime_nanos,
                directory.device.cast_signed(),
                nanos(directory.checked_at),
                nanos(directory.read_at),
                directory.read_in_poll.cast_signed(),
                directory.read_again_at.map(nanos),
            ],
        );
    }

    /// Re-reads a directory and returns the names that are gone. New and replaced names are pushed to `added`, even if the
    /// read later fails.
    pub(super) fn read(&mut self, directory: &mut Directory, added: &mut Vec<NameKey>) -> io::Result<Vec<NameKey>> {
        let known: Vec<(NameKey, u64)> = self.store.all(
            "SELECT key, inode FROM names WHERE prefix = ? ORDER BY key",
            [&directory.prefix],
            |row| Ok((row.get(0)?, unsigned(row, 1)?)),
        );
        let mut found = vec![false; known.len()];
        directory.name_count = 0;
        for entry in fs::read_dir(&directory.path)? {
            let entry = entry?;
            let name = entry.file_name();
            let key = self.key_of(&name);
            directory.name_count += 1;
            if let Ok(at) = known.binary_search_by_key(&key, |(key, _)| *key) {
                found[at] = true;
                if known[at].1 == entry.ino() {
                    continue;
                }
            }
            let row = (&directory.prefix, key, entry.ino().cast_signed(), name.as_bytes());
            self.store.execute("REPLACE INTO names VALUES (?, ?, ?, ?)", row);
            added.push(key);
        }
        let gone = known.into_iter().zip(found).filter(|(_, is_found)| !is_found);
        Ok(gone.map(|((key, _), _)| key).collect())
    }

    fn key_of(&self, name: &OsStr) -> NameKey {
        self.hasher.hash_one(name).cast_signed()
    }

    pub(super) fn name(&self, prefix: &str, key: NameKey) -> Option<OsString> {
        let sql = "SELECT name FROM names WHERE prefix = ? AND key = ?";
        self.store
            .first(sql, (prefix, key), |row| row.get(0).map(OsString::from_vec))
    }

    pub(super) fn remove_name(&mut self, prefix: &str, name: &OsStr) {
        self.store.execute(
            "DELETE FROM names WHERE prefix = ? AND key = ?",
            (prefix, self.key_of(name)),
        );
    }

    pub(super) fn remove_tree(&mut self, prefix: &str) {
        let remove = |sql| self.store.execute(sql, prefix_range(prefix));
        remove("DELETE FROM names WHERE prefix >= ? AND prefix < ?");
        self.len -= remove("DELETE FROM directories WHERE prefix >= ? AND prefix < ?");
    }
}
