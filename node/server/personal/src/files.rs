//! Opens and checkpoints the store's files, and copies them for online backups.
//!
//! Only a checkpoint writes to the database file, and it holds the directory's lock exclusively. A backup holds that lock shared,
//! so it sees a database file that does not change and a WAL that only grows.

use std::fs::{DirBuilder, File, TryLockError};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;

use rusqlite::config::DbConfig;
use rusqlite::{Connection, OpenFlags};

use crate::error::Error;

/// The store's directory within a data directory or a backup.
pub const DIRECTORY: &str = "personal";
const DATABASE: &str = "records.sqlite";
const WAL: &str = "records.sqlite-wal";
/// This SQLite VFS keeps the WAL index on the heap. A memory-mapped index would crash the node when the disk is full or
/// failing.
const VFS: &str = "unix-excl";
/// Maximum size of one backup part.
const PART_BYTES: u64 = 4 << 20;

/// Opens an owner-only file for appending, creating it and its directory if needed. SQLite gives the WAL the same
/// permissions.
fn append_to(directory: &Path, name: &str) -> io::Result<File> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    File::options()
        .create(true)
        .append(true)
        .mode(0o600)
        .open(directory.join(name))
}

pub(crate) fn connect(directory: &Path) -> Result<Connection, Error> {
    if !directory.join(DATABASE).try_exists()? {
        append_to(directory, DATABASE)?;
        for created in directory.ancestors().take(2).filter(|path| path.is_dir()) {
            File::open(created)?.sync_all()?;
        }
    }
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let db = Connection::open_with_flags_and_vfs(directory.join(DATABASE), flags, VFS)?;
    db.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    db.execute_batch("PRAGMA page_size = 4096; PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; PRAGMA temp_store = MEMORY;")?;
    Ok(db)
}

/// Connects without SQLite's locks, which the node holds. The shared lock of the directory keeps the files consistent instead.
pub(crate) fn connect_read_only(directory: &Path) -> Result<Option<(Connection, File)>, Error> {
    if !directory.join(DATABASE).try_exists()? {
        return Ok(None);
    }
    let lock = File::open(directory)?;
    lock.lock_shared()?;
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let db = Connection::open_with_flags_and_vfs(directory.join(DATABASE), flags, "unix-none")?;
    db.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    // With `writable_schema`, SQLite also reads a truncated file.
    db.execute_batch("PRAGMA locking_mode = EXCLUSIVE; PRAGMA writable_schema = ON; PRAGMA temp_store = MEMORY;")?;
    Ok(Some((db, lock)))
}

/// Prevents checkpoints of an existing store until the returned lock is dropped. A checkpoint would otherwise wait for
/// the reader and stall writes.
pub(crate) fn lock_for_reading(directory: &Path) -> Result<File, Error> {
    if let Some(name) = [DATABASE, WAL]
        .iter()
        .find(|name| matches!(directory.join(name).try_exists(), Ok(false)))
    {
        return Err(Error::Damaged(format!("{name} is missing")));
    }
    let lock = File::open(directory)?;
    lock.lock_shared()?;
    Ok(lock)
}

pub(crate) fn wal_bytes(directory: &Path) -> u64 {
    std::fs::metadata(directory.join(WAL)).map_or(0, |wal| wal.len())
}

/// Moves the WAL's contents into the database file and truncates the WAL. Returns `false` if a backup is reading the
/// files.
pub(crate) fn checkpoint(db: &Connection, directory: &Path) -> Result<bool, Error> {
    let lock = File::open(directory)?;
    match lock.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Ok(false),
        Err(TryLockError::Error(error)) => return Err(error.into()),
    }
    let busy: bool = db.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get(0))?;
    // SQLite does not sync the truncation, so a power loss could undo it. Opening and closing the WAL here is safe,
    // because SQLite holds no POSIX lock on that file.
    File::open(directory.join(WAL))?.sync_all()?;
    Ok(!busy)
}

/// An iterator over a consistent copy of a store, split into named parts. The store may be in use. The iterator blocks
/// checkpoints, so erased data stays in the store's files until the iterator is dropped.
#[derive(Debug)]
pub struct BackupParts {
    _lock: Option<File>,
    /// The remaining files in reverse order, each with the number of parts read so far.
    files: Vec<(&'static str, io::Take<File>, u64)>,
}

impl BackupParts {
    /// Starts reading the store in `directory`. Yields no parts if the store does not exist. Must not be called by the
    /// process that has the store open.
    ///
    /// # Errors
    /// Fails if the store's files cannot be opened.
    pub fn read(directory: &Path) -> io::Result<Self> {
        let open = |path: &Path| match File::open(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            opened => opened.map(Some),
        };
        let (lock, mut files) = (open(directory)?, Vec::new());
        if let Some(lock) = &lock {
            lock.lock_shared()?;
            for name in [WAL, DATABASE] {
                if let Some(file) = open(&directory.join(name))? {
                    let length = file.metadata()?.len();
                    files.push((name, file.take(length), 0));
                }
            }
        }
        Ok(Self { _lock: lock, files })
    }

    /// Returns whether `name` is a valid part name. Valid part names are safe to use as file names.
    pub fn is_valid_name(name: &str) -> bool {
        file_name_of_part(name).is_some()
    }

    /// Appends a part to the store being restored in `directory`. Parts must be passed in name order.
    ///
    /// # Errors
    /// Fails if `name` is not a valid part name or the file cannot be written.
    pub fn restore(directory: &Path, name: &str, part: &[u8]) -> io::Result<()> {
        let file =
            file_name_of_part(name).ok_or_else(|| io::Error::other(format!("{name} is not a part of the store")))?;
        let mut file = append_to(directory, file)?;
        file.write_all(part)?;
        file.sync_all()
    }
}

fn file_name_of_part(part: &str) -> Option<&str> {
    let (file, number) = part.rsplit_once('.')?;
    ([DATABASE, WAL].contains(&file) && number.parse::<u64>().is_ok()).then_some(file)
}

impl Iterator for BackupParts {
    type Item = io::Result<(String, Vec<u8>)>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let (name, file, count) = self.files.last_mut()?;
            let mut part = Vec::new();
            match file.take(PART_BYTES).read_to_end(&mut part) {
                Ok(0) => drop(self.files.pop()),
                Ok(_) => {
                    *count += 1;
                    return Some(Ok((format!("{name}.{count:08}"), part)));
                }
                Err(error) => return Some(Err(error)),
            }
        }
    }
}
