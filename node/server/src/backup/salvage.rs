//! Builds a personal data store from single records: those of a backup, or those that a damaged store still yields.

use std::path::Path;

use anyhow::{Context as _, ensure};
use portcullis_consensus::{Disk as _, StdDisk};
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_personal::{Change, Cursor, Error, Lookup, Record, Store};

use super::BATCH_BYTES;

/// Writes a new store, which has not followed any log yet.
pub(super) struct Builder {
    store: Store,
    records: Vec<Record>,
    tombstones: Vec<(Timestamp, Change)>,
    bytes: usize,
}

impl Builder {
    pub(super) fn create(directory: &Path) -> anyhow::Result<Self> {
        let store =
            Store::open(directory, rand::random()).with_context(|| format!("creating {}", directory.display()))?;
        Ok(Self {
            store,
            records: Vec::new(),
            tombstones: Vec::new(),
            bytes: 0,
        })
    }

    /// Switches to the store format of cluster version 5.
    pub(super) fn upgraded(mut self) -> anyhow::Result<Self> {
        self.store.upgrade()?;
        Ok(self)
    }

    /// Adds a record, or else a tombstone.
    pub(super) fn add(&mut self, id: Digest, record: Option<Record>) -> anyhow::Result<()> {
        self.bytes += size_of::<Record>() + record.as_ref().map_or(0, |record| record.bytes().len());
        match record {
            Some(record) => self.records.push(record),
            None => self.tombstones.push((Timestamp::ZERO, Change::Erased(id))),
        }
        if self.bytes >= BATCH_BYTES {
            self.flush()
        } else {
            Ok(())
        }
    }

    fn flush(&mut self) -> anyhow::Result<()> {
        self.bytes = 0;
        self.store
            .apply(&std::mem::take(&mut self.tombstones), Cursor::default())?;
        Ok(self.store.put(&std::mem::take(&mut self.records))?)
    }

    pub(super) fn finish(mut self) -> anyhow::Result<()> {
        self.flush()?;
        ensure!(self.store.checkpoint()?, "the new personal data store is in use");
        Ok(())
    }
}

/// The cause alone: the error's own advice is about a node.
fn cause(error: Error) -> String {
    match error {
        Error::Damaged(why) | Error::Storage(why) => why,
        other => other.to_string(),
    }
}

/// Checks the pages, the key and the records of the store in `directory`, which a node may be using, and says what is wrong.
pub(super) fn damage_of(directory: &Path) -> Option<String> {
    match Store::read_only(directory).and_then(|store| store.map_or(Ok(Vec::new()), |store| store.check())) {
        Ok(records) if records.is_empty() => None,
        Ok(records) => Some(format!("{} records do not match their commitments", records.len())),
        Err(error) => Some(cause(error)),
    }
}

/// Passes every readable record and tombstone to `take`. Returns why it could not read on, if so; only `take` causes an error.
pub(super) fn read(
    directory: &Path,
    mut take: impl FnMut(Digest, Option<Record>) -> anyhow::Result<()>,
) -> anyhow::Result<Option<String>> {
    let mut taken = Ok(());
    let each = |id, record: Lookup<Record>| {
        if taken.is_ok() && record != Lookup::Missing {
            taken = take(id, record.found());
        }
        Ok(())
    };
    let read = Store::read_only(directory).and_then(|store| store.map(|store| store.salvage(each)).transpose());
    taken.map(|()| read.err().map(cause))
}

/// Replaces a copy of a store, if it is damaged, by one with its readable records. Returns what was wrong.
pub(super) fn repair(directory: &Path) -> anyhow::Result<Option<String>> {
    let Some(why) = damage_of(directory) else {
        return Ok(None);
    };
    let new = directory.with_extension("salvaged");
    let (mut builder, mut count) = (Builder::create(&new)?, 0_u64);
    read(directory, |id, record| {
        count += u64::from(record.is_some());
        builder.add(id, record)
    })?;
    builder.finish()?;
    std::fs::remove_dir_all(directory)
        .and_then(|()| std::fs::rename(&new, directory))
        .and_then(|()| directory.parent().map_or(Ok(()), |parent| StdDisk.sync_dir(parent)))
        .with_context(|| format!("replacing {}", directory.display()))?;
    Ok(Some(format!(
        "the personal data store is damaged ({why}); {count} records were salvaged"
    )))
}
