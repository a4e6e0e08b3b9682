//! A lookup table for the journal's rows, stored on disk and rebuilt from the journal at each start.

use crate::scanner::listing::Fingerprint;
use crate::scanner::scratch::{Scratch, unsigned};

/// Maps keys to watermarks.
#[derive(Debug)]
pub(super) struct Table {
    pub(super) store: Scratch,
    len: usize,
}

impl Default for Table {
    fn default() -> Self {
        Self {
            store: Scratch::new("CREATE TABLE journal (key BLOB PRIMARY KEY, watermark) WITHOUT ROWID;"),
            len: 0,
        }
    }
}

impl Table {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn get(&self, key: &Fingerprint) -> Option<u64> {
        self.store
            .first("SELECT watermark FROM journal WHERE key = ?", [key], |row| {
                unsigned(row, 0)
            })
    }

    /// Returns whether the key is new.
    pub(super) fn insert(&mut self, key: Fingerprint, watermark: u64) -> bool {
        let row = (key, watermark.cast_signed());
        let is_new = self.store.execute("INSERT OR IGNORE INTO journal VALUES (?, ?)", row) > 0;
        if is_new {
            self.len += 1;
        } else {
            self.store
                .execute("UPDATE journal SET watermark = ?2 WHERE key = ?1", row);
        }
        is_new
    }

    /// Returns whether the key was present.
    pub(super) fn remove(&mut self, key: &Fingerprint) -> bool {
        let removed = self.store.execute("DELETE FROM journal WHERE key = ?", [key]);
        self.len -= removed;
        removed > 0
    }

    pub(super) fn retain_below(&mut self, watermark: u64) {
        self.len -= self
            .store
            .execute("DELETE FROM journal WHERE watermark >= ?", [watermark.cast_signed()]);
    }

    /// Visits the rows in key order.
    pub(super) fn try_for_each<E>(&self, mut visit: impl FnMut(Fingerprint, u64) -> Result<(), E>) -> Result<(), E> {
        let error = self.store.scan(
            "SELECT * FROM journal ORDER BY key",
            [],
            |row| Ok((row.get(0)?, unsigned(row, 1)?)),
            |rows| rows.map(|(key, watermark)| visit(key, watermark)).find_map(Result::err),
        );
        error.map_or(Ok(()), Err)
    }
}
