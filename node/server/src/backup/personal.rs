//! The personal data store in backups. It is copied after the snapshot, so it has the records that the backed-up log refers to.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, ensure};
use portcullis_consensus::{Disk as _, HistoryReader, StdDisk};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::Digest;
use portcullis_domain::version::Rule;
use portcullis_personal::{BackupParts, Change, DIRECTORY, Record, Store};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::{Manifest, create_private_dir, list_dir, open_history, read_or_empty, salvage};
use crate::personal::store_changes_for;

const LOOKUP_BATCH_SIZE: usize = 4096;
/// A backup splits the store's SQLite files into parts of at most this size. A damaged part is padded to its original
/// size, so that later pages keep their offsets.
pub(super) const PART_BYTES: usize = 4 << 20;

/// Counts the personal records that a backup's log refers to but the backup does not contain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingPersonalRecords {
    /// The number of missing records.
    pub missing: u64,
    /// How many of the missing records were acknowledged as lost before the backup.
    pub acknowledged: u64,
}

impl MissingPersonalRecords {
    pub(super) fn new(missing: u64, reader: &HistoryReader) -> Self {
        let counts = reader.ledger().alarms().iter().filter_map(|(key, alarm)| match key {
            AlarmKey::LostPersonal(count) if alarm.acknowledged.is_some() => Some(*count),
            _ => None,
        });
        let acknowledged = counts.max().unwrap_or(0).min(missing);
        Self { missing, acknowledged }
    }

    /// Returns whether every missing record has been acknowledged as lost.
    pub fn is_complete(self) -> bool {
        self.missing <= self.acknowledged
    }
}

/// A temporary copy of the personal data store from a data directory or a backup. Deleted on drop.
#[derive(Debug)]
pub struct PersonalRecords {
    store: Store,
    /// The corruption that forced a salvage, if any.
    damage: Option<String>,
    _scratch: TempDir,
}

impl PersonalRecords {
    /// Copies a store into `scratch` and opens the copy. `from` is a stopped node's data directory, a backup directory,
    /// or a store that was moved aside. Returns `None` if `from` has no store.
    ///
    /// # Errors
    /// Fails if the store cannot be copied, or is too corrupt to yield any record.
    pub fn open(from: &Path, scratch: &Path) -> anyhow::Result<Option<Self>> {
        let inner = from.join(DIRECTORY);
        let directory = if inner.is_dir() { &inner } else { from };
        let (copy, mut found) = (private_temp_dir_in(scratch)?, false);
        let mut append = |name: &str, part: &[u8]| {
            found = true;
            let written = BackupParts::restore(&copy.path().join(DIRECTORY), name, part);
            written.with_context(|| format!("copying {} to {}", directory.display(), copy.path().display()))
        };
        let context = || format!("reading {}", directory.display());
        for name in list_dir(directory)?
            .iter()
            .filter(|name| BackupParts::is_valid_name(name))
        {
            append(name, &std::fs::read(directory.join(name)).with_context(context)?)?;
        }
        for part in BackupParts::read(directory).with_context(context)? {
            let (name, part) = part.with_context(context)?;
            append(&name, &part)?;
        }
        found.then(|| Self::from_copy(copy).with_context(context)).transpose()
    }

    pub(super) fn from_copy(copy: TempDir) -> anyhow::Result<Self> {
        let directory = copy.path().join(DIRECTORY);
        let damage = salvage::repair(&directory)?;
        let store = Store::open(&directory, rand::random())?;
        if let Some(damage) = &damage {
            ensure!(store.last_position()? > 0, "{damage}");
        }
        Ok(Self {
            store,
            damage,
            _scratch: copy,
        })
    }

    /// Returns a record's kind code and bytes, if it is stored and intact.
    ///
    /// # Errors
    /// Fails if the store is corrupt.
    pub fn get(&mut self, id: Digest) -> anyhow::Result<Option<(u8, Vec<u8>)>> {
        let record = self.store.get(id)?.found();
        Ok(record.map(|record| (record.kind().code(), record.bytes().to_vec())))
    }
}

/// Creates a temporary directory that only its owner can access.
pub(super) fn private_temp_dir_in(directory: &Path) -> anyhow::Result<TempDir> {
    let scratch = tempfile::Builder::new()
        .prefix("portcullis-work-")
        .tempdir_in(directory);
    let scratch = scratch.with_context(|| format!("creating a directory in {}", directory.display()))?;
    create_private_dir(scratch.path()).map(|()| scratch)
}

/// Returns the unerased records that the log refers to but `store` lacks, regardless of how far the store has followed
/// the log.
fn missing_record_ids(store: Option<&Store>, reader: &HistoryReader) -> anyhow::Result<BTreeSet<Digest>> {
    missing_record_ids_with(reader, |ids| {
        Ok(store.map_or_else(|| Ok(ids.to_vec()), |store| store.absent_among(ids))?)
    })
}

fn missing_record_ids_with(
    reader: &HistoryReader,
    filter_missing: impl Fn(&[Digest]) -> anyhow::Result<Vec<Digest>>,
) -> anyhow::Result<BTreeSet<Digest>> {
    let (mut missing, mut erased, mut referenced, mut erasure_enabled) =
        (BTreeSet::new(), BTreeSet::new(), Vec::new(), false);
    let mut collect_missing = |referenced: &mut Vec<Digest>| {
        let ids = std::mem::take(referenced);
        missing.extend(filter_missing(&ids)?);
        anyhow::Ok(())
    };
    for leaf in reader.leaves(0) {
        let (entry, bytes) = leaf?;
        let leaf: Leaf = codec::from_bytes(&bytes).with_context(|| format!("decoding entry {entry}"))?;
        if let Event::VersionActivated { version } = leaf.event {
            erasure_enabled = version >= Rule::PersonalDataIsErasable.since().number();
        }
        for change in store_changes_for(&leaf.event).into_iter().filter(|_| erasure_enabled) {
            match change {
                // The record belongs to an inspection (`Linked`), or to an owner such as a rule or a list (`Standing`).
                Change::Linked(_, id) | Change::Standing { id, .. } => referenced.push(id),
                // Erased records are subtracted from `missing` at the end. Remember only those that the store lacks,
                // since a stored record or tombstone is never in `missing`.
                Change::Erased(id) => erased.extend(filter_missing(&[id])?),
                _ => {}
            }
        }
        if referenced.len() >= LOOKUP_BATCH_SIZE {
            collect_missing(&mut referenced)?;
        }
    }
    collect_missing(&mut referenced)?;
    Ok(&missing - &erased)
}

/// Opens the store in a data directory, which no node may be using.
fn open_store(data_dir: &Path) -> anyhow::Result<Option<Store>> {
    let directory = data_dir.join(DIRECTORY);
    let store = directory.exists().then(|| Store::open(&directory, rand::random()));
    store
        .transpose()
        .with_context(|| format!("opening {}", directory.display()))
}

/// Returns the installation's content from a restored data directory that no node has opened. Returns `None` if the
/// cluster had stored none, or the backup lacks its record; the running node then reports it as lost.
///
/// # Errors
/// Fails if the snapshot or the personal data store cannot be read.
#[doc(hidden)]
pub fn read_installation(data_dir: &Path) -> anyhow::Result<Option<Vec<u8>>> {
    let record = open_history(data_dir)?.ledger().installation_record();
    let (Some(id), Some(mut store)) = (record, open_store(data_dir)?) else {
        return Ok(None);
    };
    let context = || format!("reading the installation in {}", data_dir.display());
    Ok(store.get(id).with_context(context)?.found().map(Record::into_content))
}

/// Verifies the store of a running or stopped node, and passes every readable record and tombstone to `visit`. Returns
/// the count of missing records and descriptions of any corruption. Call this after opening `reader`. A record stays in
/// the store until it is erased, so a later scan sees the records that `reader`'s log refers to.
pub(super) fn scan_store(
    data_dir: &Path,
    reader: &HistoryReader,
    mut visit: impl FnMut(Digest, Option<Record>) -> anyhow::Result<()>,
) -> anyhow::Result<(MissingPersonalRecords, Vec<String>)> {
    // Store only 64-bit ID prefixes, because there are tens of millions of records after a few years.
    let id_prefix = |id: &Digest| bytes::Buf::get_u64(&mut &id.0[..]);
    let (directory, mut present) = (data_dir.join(DIRECTORY), Vec::new());
    let read_error = salvage::read(&directory, |id, record| {
        present.push(id_prefix(&id));
        visit(id, record)
    })?;
    present.sort_unstable();
    let is_absent = |id: &Digest| present.binary_search(&id_prefix(id)).is_err();
    let missing = missing_record_ids_with(reader, |ids| Ok(ids.iter().copied().filter(is_absent).collect()))?;
    let damage = read_error.or_else(|| salvage::find_corruption(&directory));
    let damage = damage.map(|cause| format!("the personal data store {} is damaged ({cause})", directory.display()));
    Ok((
        MissingPersonalRecords::new(missing.len() as u64, reader),
        Vec::from_iter(damage),
    ))
}

/// Counts the missing records in a backup directory, and describes any corruption.
pub(super) fn scan_backup(
    backup: &Path,
    reader: &HistoryReader,
) -> anyhow::Result<(MissingPersonalRecords, Vec<String>)> {
    let records = PersonalRecords::open(backup, &std::env::temp_dir())?;
    let missing_records = count_missing(records.as_ref().map(|records| &records.store), reader)?;
    Ok((
        missing_records,
        Vec::from_iter(records.and_then(|records| records.damage)),
    ))
}

/// Counts the records missing from a freshly restored data directory.
pub(super) fn count_missing_after_restore(
    data_dir: &Path,
    reader: &HistoryReader,
) -> anyhow::Result<MissingPersonalRecords> {
    count_missing(open_store(data_dir)?.as_ref(), reader)
}

fn count_missing(store: Option<&Store>, reader: &HistoryReader) -> anyhow::Result<MissingPersonalRecords> {
    Ok(MissingPersonalRecords::new(
        missing_record_ids(store, reader)?.len() as u64,
        reader,
    ))
}

/// The store of a freshly restored data directory, with the IDs of its missing records.
pub(super) struct IncompleteStore {
    store: Store,
    pub(super) missing: BTreeSet<Digest>,
}

impl IncompleteStore {
    pub(super) fn open(data_dir: &Path) -> anyhow::Result<Self> {
        let store = Store::open(&data_dir.join(DIRECTORY), rand::random())?;
        let missing = missing_record_ids(Some(&store), &open_history(data_dir)?)?;
        Ok(Self { store, missing })
    }

    /// Copies the missing records that are available in `source`.
    pub(super) fn fill_from(&mut self, source: &mut PersonalRecords) -> anyhow::Result<()> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        let mut ids = self.missing.clone().into_iter().peekable();
        while let Some(id) = ids.next() {
            let record = source.store.get(id)?.found();
            bytes += record.as_ref().map_or(0, |record| record.bytes().len());
            batch.extend(record);
            if bytes >= super::BATCH_BYTES || ids.peek().is_none() {
                self.store.put(&batch)?;
                bytes = 0;
                for record in batch.drain(..) {
                    self.missing.remove(&record.id());
                }
            }
        }
        ensure!(self.store.checkpoint()?, "the restored store is in use");
        Ok(())
    }
}

/// Iterates over the named parts of a running or stopped node's store. A data directory from an older release has none.
pub(super) fn parts(
    data_dir: &Path,
) -> anyhow::Result<impl Iterator<Item = anyhow::Result<(String, Vec<u8>)>> + use<>> {
    let directory = data_dir.join(DIRECTORY);
    let description = format!("reading {}", directory.display());
    let parts = BackupParts::read(&directory).context(description.clone())?;
    Ok(parts.map(move |part| part.context(description.clone())))
}

/// Writes a part into the directory of a backup.
fn add_part(backup: &Path, name: &str, part: &[u8]) -> anyhow::Result<()> {
    let directory = backup.join(DIRECTORY);
    create_private_dir(&directory)?;
    let path = directory.join(name);
    StdDisk
        .publish(&path, part)
        .with_context(|| format!("writing {}", path.display()))
}

pub(super) fn back_up(data_dir: &Path, backup: &Path) -> anyhow::Result<()> {
    parts(data_dir)?.try_for_each(|part| part.and_then(|(name, part)| add_part(backup, &name, &part)))
}

/// Reassembles the store from a backup's parts. Returns a warning if records had to be salvaged.
pub(super) fn restore(backup: &Path, manifest: &Manifest, data_dir: &Path) -> anyhow::Result<Option<String>> {
    let directory = data_dir.join(DIRECTORY);
    for (path, file) in &manifest.files {
        if let Some((DIRECTORY, name)) = path.split_once('/') {
            let mut part = read_or_empty(&backup.join(path))?;
            part.resize(PART_BYTES.min(file.bytes as usize), 0);
            BackupParts::restore(&directory, name, &part)
                .with_context(|| format!("restoring {path} to {}", directory.display()))?;
        }
    }
    reset_copy(data_dir)
}

/// Checks a store that was copied page by page, and returns a warning if records had to be salvaged. The store may be
/// ahead of the backed-up log, so its log position is reset and the new node relinks the records.
pub(super) fn reset_copy(data_dir: &Path) -> anyhow::Result<Option<String>> {
    let damage = salvage::repair(&data_dir.join(DIRECTORY))?;
    if let Some(mut store) = open_store(data_dir)? {
        store.reset_log_state()?;
    }
    Ok(damage)
}
