//! Manages the database's life cycle: one writer, any number of readers, and a reset if the database is missing or
//! corrupt.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError, RwLock};

use portcullis_domain::codec::CodecError;
use portcullis_domain::event::Leaf;
use rusqlite::{Connection, OpenFlags};

use crate::error::Error;
use crate::read::Reader;
use crate::write::{self, Cursor};

/// Raise this when the schema, the terms, the encoding of an inspection or its fact row changes. An index of another format is
/// rebuilt.
const FORMAT: i32 = 16;
const FILE: &str = "inspections.sqlite";
/// An inspection has a little over 2 kB, so pages of 4 kB would stay half empty.
const PAGE_BYTES: u32 = 8192;
/// This SQLite VFS keeps the WAL index on the heap. A memory-mapped index would crash the node when the disk is full or
/// failing.
const VFS: &str = "unix-excl";

/// `hour` stores the first and last inspection announced in each hour, which maps a date range to a range of row IDs.
/// In `terms`, search prefixes of 3 to 5 characters match most rows, so they have their own posting lists. For a longer
/// prefix, FTS5 merges the lists of all matching terms in memory on each query. `fact`, `event` and `shadow` are the
/// reporting tables. `image` and `load_node` serve the search for reference images.
///
/// Only recent inspections change, so ordinary merges soon drop their old terms. With `deletemerge`, FTS5 would merge
/// again after nearly every batch.
const SCHEMA: &str = "
    CREATE TABLE cursor (id INTEGER PRIMARY KEY, entry INTEGER NOT NULL, digest BLOB NOT NULL);
    CREATE TABLE inspection (
        no INTEGER PRIMARY KEY, announced_ms INTEGER NOT NULL, concluded INTEGER NOT NULL, status INTEGER NOT NULL,
        record BLOB NOT NULL
    );
    CREATE INDEX status ON inspection (status);
    CREATE TABLE hour (hour INTEGER PRIMARY KEY, first INTEGER NOT NULL, last INTEGER NOT NULL);
    CREATE INDEX concluded ON inspection (no) WHERE concluded;
    CREATE TABLE fact (no INTEGER PRIMARY KEY, active_ms INTEGER NOT NULL, record BLOB NOT NULL);
    CREATE INDEX active ON fact (active_ms);
    CREATE TABLE event (entry INTEGER PRIMARY KEY, record BLOB NOT NULL);
    CREATE TABLE shadow (policy BLOB, no INTEGER, record BLOB NOT NULL, PRIMARY KEY (policy, no)) WITHOUT ROWID;
    CREATE TABLE image (no INTEGER PRIMARY KEY, equipment TEXT NOT NULL, record BLOB NOT NULL);
    CREATE INDEX image_by_equipment ON image (equipment);
    CREATE TABLE load_node (id INTEGER PRIMARY KEY, record BLOB NOT NULL);
    CREATE VIRTUAL TABLE terms USING fts5 (
        goods, codes, content = '', contentless_delete = 1, prefix = '3 4 5', tokenize = 'unicode61 remove_diacritics 2'
    );
    INSERT INTO terms (terms, rank) VALUES ('deletemerge', 0);";

/// The search index in a directory.
#[derive(Debug)]
pub struct Index {
    directory: PathBuf,
    writer: Mutex<Option<Connection>>,
    /// Held shared by readers, and exclusively while the files are replaced.
    files_lock: RwLock<()>,
    damaged: AtomicBool,
}

impl Index {
    /// Creates a handle without accessing the disk.
    pub fn new(directory: &Path) -> Self {
        Self {
            directory: directory.to_owned(),
            writer: Mutex::default(),
            files_lock: RwLock::default(),
            damaged: AtomicBool::new(false),
        }
    }

    /// Opens the database for writing, or reopens it after an error, and returns its cursor. If the database is
    /// missing, corrupt or in another format, creates an empty one and returns `None`.
    ///
    /// # Errors
    /// Fails with [`Error::Storage`] if the directory is not writable.
    pub fn open(&self) -> Result<Option<Cursor>, Error> {
        let mut writer = self.writer();
        let _exclusive = self.files_lock.write().unwrap_or_else(PoisonError::into_inner);
        *writer = None;
        let (db, cursor) = match self.open_existing() {
            Err(Error::Damaged(_)) => (self.create()?, None),
            opened => opened?,
        };
        // A power loss may undo the last transactions. That is safe, because the cursor is rolled back with them.
        // Temporary files would put pages of the index outside the data directory.
        db.execute_batch(
            "PRAGMA synchronous = NORMAL; PRAGMA journal_size_limit = 16777216; PRAGMA temp_store = MEMORY;",
        )?;
        self.damaged.store(false, Ordering::Relaxed);
        *writer = Some(db);
        Ok(cursor)
    }

    /// Makes the next [`Self::open`] start from an empty database.
    pub fn discard(&self) {
        self.damaged.store(true, Ordering::Relaxed);
    }

    /// Atomically applies consecutive entries of the decision log, skipping those that are already indexed.
    /// `decode` returns the leaf for an entry's number and bytes.
    ///
    /// # Errors
    /// Fails if an entry cannot be decoded or written. After any error, call [`Self::open`] and resume from the
    /// returned cursor.
    pub fn append(
        &self,
        entries: &[(u64, impl AsRef<[u8]>)],
        decode: impl Fn(u64, &[u8]) -> Result<Leaf, CodecError>,
    ) -> Result<(), Error> {
        let mut writer = self.writer();
        let db = writer
            .as_mut()
            .ok_or_else(|| Error::Storage("it is not open".to_owned()))?;
        self.with_damage_check(|| write::append(db, entries, decode))
    }

    /// Runs queries on one snapshot. Readers and the writer do not wait for each other.
    ///
    /// # Errors
    /// Fails if `read` fails, or with [`Error::Damaged`] if the database is missing or was discarded.
    pub fn read<T>(&self, read: impl FnOnce(&Reader<'_>) -> Result<T, Error>) -> Result<T, Error> {
        let _shared = self.files_lock.read().unwrap_or_else(PoisonError::into_inner);
        self.with_damage_check(|| {
            let mut db = self.connect(OpenFlags::empty())?;
            let snapshot = db.transaction()?;
            read(&Reader(&snapshot))
        })
    }

    /// Checks the integrity of every page, and discards the index if it is corrupt.
    ///
    /// # Errors
    /// Fails with [`Error::Damaged`], which describes the first problem found.
    pub fn check(&self) -> Result<(), Error> {
        self.read(|reader| {
            let check_result: String = reader.0.query_row("PRAGMA quick_check(1)", [], |row| row.get(0))?;
            if check_result == "ok" {
                Ok(())
            } else {
                Err(Error::Damaged(check_result))
            }
        })
    }

    /// Runs `work` unless the database is missing or discarded. Discards the database if `work` reports corruption.
    fn with_damage_check<T>(&self, work: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
        let result = self.ensure_intact().and_then(|()| work());
        if matches!(result, Err(Error::Damaged(_))) {
            self.discard();
        }
        result
    }

    fn ensure_intact(&self) -> Result<(), Error> {
        if !self.directory.join(FILE).try_exists()? {
            return Err(Error::Damaged(format!("{FILE} is not in {}", self.directory.display())));
        }
        match self.damaged.load(Ordering::Relaxed) {
            true => Err(Error::Damaged("it was discarded".to_owned())),
            false => Ok(()),
        }
    }

    fn open_existing(&self) -> Result<(Connection, Option<Cursor>), Error> {
        self.ensure_intact()?;
        let db = self.connect(OpenFlags::empty())?;
        let format: i32 = db.pragma_query_value(None, "user_version", |row| row.get(0))?;
        if format != FORMAT {
            return Err(Error::Damaged(format!("it has format {format}, not {FORMAT}")));
        }
        let cursor = write::cursor(&db)?;
        Ok((db, cursor))
    }

    fn create(&self) -> Result<Connection, Error> {
        std::fs::create_dir_all(&self.directory)?;
        // Remove only the files, because the directory may be a mount point or a symlink to another disk.
        for suffix in ["", "-wal", "-journal"] {
            match std::fs::remove_file(self.directory.join(format!("{FILE}{suffix}"))) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error.into()),
                _ => {}
            }
        }
        let db = self.connect(OpenFlags::SQLITE_OPEN_CREATE)?;
        db.execute_batch(&format!(
            "PRAGMA page_size = {PAGE_BYTES}; PRAGMA synchronous = NORMAL; PRAGMA journal_mode = WAL;
             BEGIN; {SCHEMA} PRAGMA user_version = {FORMAT}; COMMIT;"
        ))?;
        Ok(db)
    }

    fn connect(&self, extra_flags: OpenFlags) -> rusqlite::Result<Connection> {
        let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX | extra_flags;
        Connection::open_with_flags_and_vfs(self.directory.join(FILE), flags, VFS)
    }

    fn writer(&self) -> MutexGuard<'_, Option<Connection>> {
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
