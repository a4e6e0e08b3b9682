//! All files under a scanner's folder, stored on disk with indexes for finding the other files of a scan.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};

use portcullis_scans::record::{container_numbers_in, glob_matches};
use rusqlite::{Row, ToSql, params};

use super::listing::{Entry, Fingerprint, Listing, ancestors};
use super::scratch::{Scratch, prefix_range, unsigned};

/// To find the other files of a scan, this many files are examined on each side of a new file, in mtime order.
const NEIGHBOURS_BY_TIME: usize = 128;
/// The number of files examined on each side of a new file, in name order.
const NEIGHBOURS_BY_NAME: usize = 32;
/// Several are examined, because the nearest match may be an image or report with "background" in its name.
const NEIGHBOURING_BACKGROUNDS: usize = 4;

/// An ordinary file's `series` is its directory. For a measurement of background radiation, see [`background_series`].
const SCHEMA: &str = "
    CREATE TABLE files (name TEXT UNIQUE, path, size, modified_ms, changed_ms, corrected_mtime_ms, fingerprint,
        seconds, nanos, first_modified_ms, lowercase, series);
    CREATE INDEX by_lowercase ON files (lowercase);
    CREATE INDEX by_series ON files (series, modified_ms, fingerprint);
    CREATE INDEX by_stamp ON files (modified_ms, size);
    CREATE TABLE changes (name TEXT PRIMARY KEY, arrived_ms) WITHOUT ROWID;";
const AROUND_NAME: [&str; 2] = [
    "SELECT * FROM files WHERE name < ? ORDER BY name DESC",
    "SELECT * FROM files WHERE name > ? ORDER BY name",
];
const AROUND_TIME: [&str; 2] = [
    "SELECT * FROM files WHERE series = ? AND (modified_ms, fingerprint) < (?, ?)
        ORDER BY modified_ms DESC, fingerprint DESC",
    "SELECT * FROM files WHERE series = ? AND (modified_ms, fingerprint) > (?, ?) ORDER BY modified_ms, fingerprint",
];

/// A new or changed file. One that arrived inside a new directory is paired with that directory's change time.
pub(super) type Change = (Entry, Option<u64>);

#[derive(Debug)]
pub(super) struct Catalog {
    pub(super) store: Scratch,
    len: usize,
}

fn decode(row: &Row<'_>) -> rusqlite::Result<Entry> {
    Ok(Entry {
        name: row.get(0)?,
        path: OsString::from_vec(row.get(1)?).into(),
        size: unsigned(row, 2)?,
        modified_ms: unsigned(row, 3)?,
        changed_ms: unsigned(row, 4)?,
        corrected_mtime_ms: unsigned(row, 5)?,
        fingerprint: row.get(6)?,
        exact_mtime: (row.get(7)?, row.get(8)?),
        first_modified_ms: unsigned(row, 9)?,
    })
}

/// Names the background files of a directory that have the same container numbers in their names. Unlike a directory, it
/// starts with a slash.
fn background_series(directory: &str, numbers: &[String]) -> String {
    format!("/{directory}{}", numbers.join(" "))
}

impl Default for Catalog {
    fn default() -> Self {
        Self {
            store: Scratch::new(SCHEMA),
            len: 0,
        }
    }
}

impl From<&Listing> for Catalog {
    fn from(listing: &Listing) -> Self {
        let mut catalog = Self::default();
        listing.values().for_each(|entry| catalog.insert(entry, None));
        catalog
    }
}

impl Catalog {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn get(&self, name: &str) -> Option<Entry> {
        self.store.first("SELECT * FROM files WHERE name = ?", [name], decode)
    }

    /// Of several matches, returns the one that was listed last.
    pub(super) fn get_ignoring_case(&self, name: &str) -> Option<Entry> {
        let sql = "SELECT * FROM files WHERE lowercase = ? ORDER BY rowid DESC";
        self.store.first(sql, [name.to_lowercase()], decode)
    }

    /// Returns the files whose lowercase name starts with `prefix`, keyed by that name.
    pub(super) fn with_lowercase_prefix(&self, prefix: &str) -> BTreeMap<String, Entry> {
        let sql = "SELECT * FROM files WHERE lowercase >= ? AND lowercase < ? ORDER BY lowercase, rowid";
        self.store.scan(sql, prefix_range(prefix), decode, |entries| {
            entries.map(|entry| (entry.name.to_lowercase(), entry)).collect()
        })
    }

    /// Visits the files with this modification time and size.
    pub(super) fn for_each_with_stamp(&self, modified_ms: u64, size: u64, visit: impl FnMut(Entry)) {
        let sql = "SELECT * FROM files WHERE modified_ms = ? AND size = ?";
        let stamp = [modified_ms, size].map(u64::cast_signed);
        self.store.scan(sql, stamp, decode, |entries| entries.for_each(visit));
    }

    /// Returns whether a file that was modified at or after `since_ms` matches. Tries the newest first.
    pub(super) fn any_modified_since(&self, since_ms: u64, is_match: impl FnMut(Entry) -> bool) -> bool {
        let sql = "SELECT * FROM files WHERE modified_ms >= ? ORDER BY modified_ms DESC";
        self.store.scan(sql, [since_ms.cast_signed()], decode, |mut entries| {
            Iterator::any(&mut entries, is_match)
        })
    }

    pub(super) fn for_each(&self, visit: impl FnMut(Entry)) {
        self.store
            .scan("SELECT * FROM files", [], decode, |entries| entries.for_each(visit));
    }

    /// Returns up to `count` files after the name `cursor`, wrapping around, and moves the cursor to the last of them.
    pub(super) fn next_files(&self, cursor: &mut String, count: usize) -> Vec<Entry> {
        let mut files = Vec::new();
        for after in [cursor.as_str(), ""] {
            let missing = count.min(self.len) - files.len();
            self.store.scan(AROUND_NAME[1], [after], decode, |entries| {
                files.extend(entries.take(missing))
            });
        }
        *cursor = files.last().map(|entry| entry.name.clone()).unwrap_or_default();
        files
    }

    /// Adds or replaces a file, and records that as a [`Change`].
    pub(super) fn insert(&mut self, entry: &Entry, arrived_ms: Option<u64>) {
        self.remove(&entry.name);
        let (directory, file_name) = entry.split_path();
        let series = match glob_matches("*background*", file_name) {
            true => background_series(directory, &container_numbers_in(file_name)),
            false => directory.to_owned(),
        };
        self.len += self.store.execute(
            "INSERT INTO files VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            params![
                entry.name,
                entry.path.as_os_str().as_bytes(),
                entry.size.cast_signed(),
                entry.modified_ms.cast_signed(),
                entry.changed_ms.cast_signed(),
                entry.corrected_mtime_ms.cast_signed(),
                entry.fingerprint,
                entry.exact_mtime.0,
                entry.exact_mtime.1,
                entry.first_modified_ms.cast_signed(),
                entry.name.to_lowercase(),
                series,
            ],
        );
        let change = (&entry.name, arrived_ms.map(u64::cast_signed));
        self.store.execute("REPLACE INTO changes VALUES (?, ?)", change);
    }

    pub(super) fn remove(&mut self, name: &str) {
        self.len -= self.store.execute("DELETE FROM files WHERE name = ?", [name]);
    }

    pub(super) fn remove_tree(&mut self, prefix: &str) {
        self.len -= self
            .store
            .execute("DELETE FROM files WHERE name >= ? AND name < ?", prefix_range(prefix));
    }

    /// Visits the names of the changed files, most recently modified first.
    pub(super) fn for_each_changed_name(&self, visit: impl FnMut(String)) {
        let sql = "SELECT name FROM changes CROSS JOIN files USING (name) ORDER BY modified_ms DESC";
        self.store
            .scan(sql, [], |row| row.get(0), |names| names.for_each(visit));
    }

    /// Removes and returns up to `count` changes.
    pub(super) fn take_changes(&mut self, count: usize) -> Vec<Change> {
        let changes: Vec<Change> = self.store.scan(
            "SELECT files.*, arrived_ms FROM changes CROSS JOIN files USING (name) ORDER BY changes.name",
            [],
            |row| Ok((decode(row)?, row.get::<_, Option<i64>>(12)?.map(i64::cast_unsigned))),
            |changes| changes.take(count).collect(),
        );
        if let Some((last, _)) = changes.last() {
            self.store.execute("DELETE FROM changes WHERE name <= ?", [&last.name]);
        }
        changes
    }

    /// Returns `new` and the files that may belong to the same scans. These are the neighbours in the same and parent
    /// directories, and the background radiation files that are closest in time.
    pub(super) fn with_neighbours(&self, new: &[&Entry]) -> Listing {
        let new_fingerprints = BTreeSet::from_iter(new.iter().map(|entry| entry.fingerprint));
        // Stops early at a new file, since that file's own search covers the rest.
        let around = |queries: [&str; 2], key: &[&dyn ToSql], count: usize| {
            let is_old = |entry: &Entry| !new_fingerprints.contains(&entry.fingerprint);
            let mut found = Vec::new();
            for sql in queries {
                self.store.scan(sql, key, decode, |entries| {
                    found.extend(entries.take(count).take_while(is_old))
                });
            }
            found
        };
        let by_time = |series: &str, at_ms: u64, fingerprint: Fingerprint, count: usize| {
            around(AROUND_TIME, params![series, at_ms.cast_signed(), fingerprint], count)
        };
        let mut nearby = Listing::from_iter(new.iter().copied().cloned());
        for entry in new {
            for directory in ancestors(&entry.name) {
                let name = format!("{directory}{}", entry.split_path().1);
                let by_name = around(AROUND_NAME, params![name], NEIGHBOURS_BY_NAME);
                nearby.extend(by_name.into_iter().filter(|other| other.split_path().0 == directory));
                for at_ms in BTreeSet::from([entry.modified_ms, entry.first_modified_ms]) {
                    nearby.extend(by_time(directory, at_ms, entry.fingerprint, NEIGHBOURS_BY_TIME));
                }
            }
        }
        if self.has_backgrounds() {
            for entry in Vec::from_iter(nearby.values().cloned()) {
                let (directory, file_name) = entry.split_path();
                for numbers in BTreeSet::from([container_numbers_in(file_name), Vec::new()]) {
                    let series = background_series(directory, &numbers);
                    nearby.extend(by_time(
                        &series,
                        entry.modified_ms,
                        entry.fingerprint,
                        NEIGHBOURING_BACKGROUNDS,
                    ));
                }
            }
        }
        nearby
    }

    fn has_backgrounds(&self) -> bool {
        let sql = "SELECT 1 FROM files WHERE series >= ? AND series < ?";
        self.store.first(sql, prefix_range("/"), |_| Ok(())).is_some()
    }
}
