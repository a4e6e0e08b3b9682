//! Incrementally exports the decision log to a lake.
//!
//! The inspection number determines which file of each table holds an inspection's rows. When new log entries refer to
//! an inspection, all of its rows are derived again and replace the old ones. The `inspections` table lists each
//! inspection's earlier entries, so the export needs no state outside the lake.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use portcullis_domain::event::Event;
use portcullis_domain::id::Digest;

use crate::cursor::{self, Cursor, PORTS};
use crate::error::{ExportError, LakeError};
use crate::log::{self, Log};
use crate::rows::{self, INSPECTIONS, TABLES};
use crate::store::{Lake, TableFile};
use crate::table::{Row, Table, Value};

/// Size of the range of inspection numbers in one file. An inspection takes the number of the command that created it,
/// and most commands create none, so a file covers only a few thousand containers. This value is part of the lake
/// format.
const NUMBERS_PER_FILE: u64 = 32_768;
/// Progress is saved after at most this many log entries, which bounds memory.
const BATCH_ENTRIES: u64 = 131_072;
/// A batch also ends once it has read this many bytes of the log.
const BATCH_BYTES: usize = 32 << 20;

/// Encoded log entries (the leaves of the log's Merkle tree), keyed by inspection number and then by entry number.
type LeavesByInspection = BTreeMap<u64, BTreeMap<u64, Bytes>>;

/// Export options.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// The port's name in the `ports` table. `None` keeps the current name.
    pub name: Option<String>,
    /// Archive the port's files and export the whole log again.
    pub rebuild: bool,
}

/// The progress or result of an export.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Summary {
    /// The ID with which the port's first cluster was bootstrapped. It does not change on a restore.
    pub port: String,
    /// Number of entries already exported when this run started.
    pub from: u64,
    /// Number of entries exported so far, including earlier runs.
    pub entries: u64,
    /// Number of entries in the log.
    pub head: u64,
    /// Number of data files written.
    pub files: u64,
    /// The directory below `_superseded` to which earlier files were moved.
    pub superseded: Option<String>,
}

/// Exports the log up to its current head, and calls `progress` after each batch. The export can be safely interrupted
/// at any point.
///
/// # Errors
/// Fails on a log or store error, or if `log` is not a continuation of the previously exported log.
pub async fn export<L: Log>(
    log: &L,
    lake: &Lake,
    options: &Options,
    mut progress: impl FnMut(&Summary),
) -> Result<Summary, ExportError<L::Error>> {
    let (cluster, head) = log.head().await.map_err(ExportError::Log)?;
    let port = match log::decode(0, &log::read_page(log, 0, 1).await?[0])?.event {
        Event::Founded { cluster, .. } => cluster.to_string(),
        _ => cluster.clone(),
    };
    let _lock = lake.lock(&port)?;
    let cursor_file = match lake.read(&PORTS, &port).await {
        Err(LakeError::File { .. }) if options.rebuild => lake.discard(&PORTS, &port).await?,
        other => other?,
    };
    let mut exporter = Exporter {
        log,
        lake,
        cursor: cursor_file.rows.first().map(Cursor::from_row).unwrap_or_default(),
        cursor_file,
        summary: Summary {
            port,
            head,
            ..Summary::default()
        },
    };
    exporter.begin(cluster, options).await?;
    while exporter.summary.entries < head {
        exporter.export_batch().await?;
        progress(&exporter.summary);
    }
    Ok(exporter.summary)
}

struct Exporter<'a, L> {
    log: &'a L,
    lake: &'a Lake,
    cursor: Cursor,
    cursor_file: TableFile,
    summary: Summary,
}

impl<L: Log> Exporter<'_, L> {
    /// Determines the entry to resume from. After a restore the export starts over, because the lake may have rows from
    /// entries that the backup lacked.
    async fn begin(&mut self, cluster: String, options: &Options) -> Result<(), ExportError<L::Error>> {
        let is_same_cluster = self.cursor.cluster == cluster;
        let resume_from = match self.cursor.entries.filter(|_| !options.rebuild) {
            Some(entries) if is_same_cluster && self.last_entry_matches(entries).await? => Some(entries),
            Some(_) if is_same_cluster || !self.is_restored_from(&self.cursor.cluster).await? => {
                let cluster = self.cursor.cluster.clone();
                return Err(LakeError::Diverged { cluster }.into());
            }
            _ => None,
        };
        self.cursor.name = options.name.clone().or(self.cursor.name.take());
        if resume_from.is_none() {
            let former_cluster = self.cursor_file.exists().then(|| self.cursor.cluster.clone());
            let archive_label = former_cluster.clone().unwrap_or_else(|| cluster.clone());
            (self.cursor.cluster, self.cursor.entries) = (archive_label.clone(), None);
            self.save_cursor().await?;
            for table in TABLES {
                self.lake.archive(table, &self.summary.port, &archive_label).await?;
            }
            self.summary.superseded = former_cluster;
            self.cursor = Cursor {
                name: self.cursor.name.take(),
                cluster,
                entries: Some(0),
                ..Cursor::default()
            };
        }
        let from = resume_from.unwrap_or(0);
        (self.summary.from, self.summary.entries) = (from, from);
        Ok(self.save_cursor().await?)
    }

    async fn last_entry_matches(&self, entries: u64) -> Result<bool, ExportError<L::Error>> {
        let Some(last) = entries.checked_sub(1) else {
            return Ok(true);
        };
        let leaves = self.log.leaves(last, 1).await.map_err(ExportError::Log)?;
        Ok(leaves.first().map(|leaf| Digest::of(leaf).to_string()) == self.cursor.last_sha256)
    }

    async fn is_restored_from(&self, cluster: &str) -> Result<bool, ExportError<L::Error>> {
        let mut entry = 0;
        while entry < self.summary.head {
            for leaf in log::read_page(self.log, entry, self.summary.head).await? {
                if matches!(log::decode(entry, &leaf)?.event, Event::Restored { former, .. } if former.to_string() == cluster)
                {
                    return Ok(true);
                }
                entry += 1;
            }
        }
        Ok(false)
    }

    async fn save_cursor(&mut self) -> Result<(), LakeError> {
        let rows = vec![cursor::row(&self.summary.port, &self.cursor)];
        if rows != self.cursor_file.rows {
            self.cursor_file.rows = rows;
            self.lake.write(&mut self.cursor_file).await?;
        }
        Ok(())
    }

    async fn export_batch(&mut self) -> Result<(), ExportError<L::Error>> {
        let (mut entry, mut bytes) = (self.summary.entries, 0);
        let end = self.summary.head.min(entry + BATCH_ENTRIES);
        let mut files: BTreeMap<u64, LeavesByInspection> = BTreeMap::new();
        while entry < end && bytes < BATCH_BYTES {
            let page = log::read_page(self.log, entry, end).await?;
            self.cursor.last_sha256 = page.last().map(|leaf| Digest::of(leaf).to_string());
            for encoded in page {
                let leaf = log::decode(entry, &encoded)?;
                // Retention events change no row, and would cause every old file to be rewritten.
                if !matches!(leaf.event, Event::ReadingsDeleted { .. }) {
                    for inspection in leaf.event.subjects().inspections {
                        let by_inspection = files.entry(inspection.0 / NUMBERS_PER_FILE).or_default();
                        by_inspection
                            .entry(inspection.0)
                            .or_default()
                            .insert(entry, encoded.clone());
                    }
                }
                self.cursor.last_at = Some(leaf.at);
                (entry, bytes) = (entry + 1, bytes + encoded.len());
            }
        }
        for (file, by_inspection) in files {
            self.update_files(file, by_inspection).await?;
        }
        (self.cursor.entries, self.summary.entries) = (Some(entry), entry);
        Ok(self.save_cursor().await?)
    }

    /// Replaces the rows of the given inspections in one file of each table.
    async fn update_files(
        &mut self,
        file: u64,
        mut by_inspection: LeavesByInspection,
    ) -> Result<(), ExportError<L::Error>> {
        let name = format!("{}-{:012}", self.summary.port, file * NUMBERS_PER_FILE);
        // `inspections` is read last and written first, so it is never older than the other files, even with a
        // concurrent export. This prevents a row from reverting to an earlier state.
        let mut files = Vec::new();
        for table in TABLES.into_iter().rev() {
            files.insert(0, self.lake.read(table, &name).await?);
        }
        let mut earlier_entries: Vec<(u64, u64)> = Vec::new();
        for row in &files[0].rows {
            let inspection = inspection_of(&INSPECTIONS, row);
            if let Some(known) = by_inspection.get(&inspection) {
                let entries = INSPECTIONS.get(row, "entries").items().iter().filter_map(Value::number);
                let missing = entries.filter(|entry| !known.contains_key(entry));
                earlier_entries.extend(missing.map(|entry| (inspection, entry)));
            }
        }
        let entries_to_read: BTreeSet<u64> = earlier_entries.iter().map(|(_, entry)| *entry).collect();
        let leaves = log::read_entries(self.log, entries_to_read).await?;
        for (inspection, entry) in earlier_entries {
            let leaf = leaves.get(&entry).map(|leaf| (entry, leaf.clone()));
            by_inspection.entry(inspection).or_default().extend(leaf);
        }
        let mut derived: [Vec<Row>; TABLES.len()] = Default::default();
        for leaves in by_inspection.values() {
            let leaves = leaves
                .iter()
                .map(|(entry, leaf)| Ok((*entry, log::decode(*entry, leaf)?)));
            let rows = rows::from_leaves(&self.summary.port, leaves.collect::<Result<Vec<_>, LakeError>>()?);
            for (table_rows, rows) in derived.iter_mut().zip(rows.into_iter().flatten()) {
                table_rows.extend(rows);
            }
        }
        for ((table, mut file), new_rows) in TABLES.into_iter().zip(files).zip(derived) {
            let is_replaced = |row: &Row| by_inspection.contains_key(&inspection_of(table, row));
            // Empty files are written too, because query engines fail on a table with no files.
            if file.exists() && file.rows.iter().filter(|row| is_replaced(row)).eq(&new_rows) {
                continue;
            }
            file.rows.retain(|row| !is_replaced(row));
            file.rows.extend(new_rows);
            file.rows.sort_by_key(|row| inspection_of(table, row));
            self.lake.write(&mut file).await?;
            self.summary.files += 1;
        }
        Ok(())
    }
}

fn inspection_of(table: &Table, row: &Row) -> u64 {
    table.get(row, "inspection").number().unwrap_or_default()
}
