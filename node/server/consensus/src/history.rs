//! Offline access to a node's history (its decision log and snapshot): writes it to an empty data directory, or reads
//! and verifies it in a directory that is not in use.
//!
//! The log's entries are called leaves, and are stored in bundle files of 4096 leaves each. The writer produces full
//! bundles and a snapshot, as if a node had applied and then purged its whole Raft log. A node can open the result
//! directly. Benchmarks, backups and restores need this, because applying millions of inspections through consensus
//! takes hours.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use portcullis_domain::id::Digest;
use portcullis_ledger::Ledger;
use portcullis_ledger::replica_placement::{ReadingEvent, decode_reading_event};

use crate::blobs::Blobs;
use crate::decision_log::bundle::{BUNDLE_LEAVES, Bundle};
use crate::decision_log::bundle_store::BundleStore;
use crate::decision_log::log_size_and_root;
use crate::raft_log::types::{Member, Membership, StoredMembership, log_id};
use crate::settings::Settings;
use crate::snapshots::chunks::ChunkReader;
use crate::snapshots::content::SnapshotContent;
use crate::snapshots::{SnapshotError, Snapshots};
use crate::storage::data_folder::{DataFolder, DataFolderError, data_folder_owner};
use crate::storage::disk::Disk;

/// Number of bundles that are written and synced together.
const WRITE_BATCH_BUNDLES: usize = 8;

/// An error from writing or reading a history.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The data directory cannot be used.
    #[error(transparent)]
    DataFolder(#[from] DataFolderError),
    /// The directory already contains a node's state.
    #[error("{folder} already holds the state of a node; a history can only be written to an empty directory")]
    NotEmpty {
        /// The data directory.
        folder: PathBuf,
    },
    /// The directory contains no snapshot.
    #[error("{folder} holds no snapshot: it is not a data directory, or the node has not taken its first snapshot yet")]
    NoSnapshot {
        /// The data directory.
        folder: PathBuf,
    },
    /// No snapshot can be used.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// A file cannot be written or read, or is damaged.
    #[error("{0}")]
    File(io::Error),
    /// The members do not form a valid Raft membership.
    #[error("invalid cluster membership: {0}")]
    Members(String),
}

impl From<io::Error> for HistoryError {
    fn from(error: io::Error) -> Self {
        HistoryError::File(error)
    }
}

/// Writes a history of any length, buffering only a few bundles in memory. All methods block.
#[derive(Debug)]
pub struct HistoryWriter {
    data_folder: DataFolder,
    bundles: BundleStore,
    snapshots: Snapshots,
    roots: Vec<Digest>,
    /// Full bundles that are not written yet.
    pending_bundles: Vec<Bundle>,
    /// Leaves after the last full bundle.
    unbundled_leaves: Vec<Bytes>,
}

impl HistoryWriter {
    /// Initializes the data directory in `settings` for its node and cluster. The directory must be empty or not exist.
    ///
    /// # Errors
    /// Fails if the directory is not empty or cannot be created.
    pub fn create(settings: &Settings) -> Result<Self, HistoryError> {
        let disk = &settings.disk;
        let data_folder = DataFolder::open(disk, &settings.folder, settings.cluster, settings.node)?;
        for folder in [
            data_folder.bundle_dir(),
            data_folder.snapshot_dir(),
            data_folder.raft_dir(),
        ] {
            if !disk.list(&folder)?.is_empty() {
                return Err(HistoryError::NotEmpty {
                    folder: settings.folder.clone(),
                });
            }
        }
        Ok(HistoryWriter {
            bundles: BundleStore::open(Arc::clone(disk), data_folder.bundle_dir())?,
            snapshots: Snapshots::new(Arc::clone(disk), data_folder.snapshot_dir(), settings.cluster),
            data_folder,
            roots: Vec::new(),
            pending_bundles: Vec::new(),
            unbundled_leaves: Vec::new(),
        })
    }

    /// Like [`Self::create`], but continues the history of `reader`. Existing bundles are not copied: the caller must
    /// put them in place.
    ///
    /// # Errors
    /// Same as `create`. Also fails if a bundle is missing from the reader's directory.
    pub fn continue_from(settings: &Settings, reader: &HistoryReader) -> Result<Self, HistoryError> {
        let mut names = (0..reader.bundle_count()).map(Bundle::file_name);
        if let Some(name) = names.find(|name| !reader.disk.exists(&reader.folder.join("tlog").join(name))) {
            let message = format!(
                "the decision log is incomplete: tlog/{name} is missing; copy it from a backup, or restore one"
            );
            return Err(io::Error::new(io::ErrorKind::NotFound, message).into());
        }
        Ok(Self {
            roots: reader.content.bundle_roots.clone(),
            unbundled_leaves: reader.content.unbundled_leaves.clone(),
            ..Self::create(settings)?
        })
    }

    /// Number of leaves so far.
    pub fn size(&self) -> u64 {
        self.roots.len() as u64 * BUNDLE_LEAVES + self.unbundled_leaves.len() as u64
    }

    /// Adds the canonical bytes of the next leaf.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn push(&mut self, leaf: Bytes) -> Result<(), HistoryError> {
        self.unbundled_leaves.push(leaf);
        if self.unbundled_leaves.len() as u64 == BUNDLE_LEAVES {
            let bundle = Bundle::from_leaves(self.roots.len() as u64, &self.unbundled_leaves);
            self.unbundled_leaves.clear();
            self.roots.push(bundle.root);
            self.pending_bundles.push(bundle);
            if self.pending_bundles.len() == WRITE_BATCH_BUNDLES {
                self.flush_bundles()?;
            }
        }
        Ok(())
    }

    fn flush_bundles(&mut self) -> Result<(), HistoryError> {
        self.bundles.write(&self.pending_bundles)?;
        self.pending_bundles.clear();
        Ok(())
    }

    /// Writes the snapshot and unlocks the directory. The Raft log is left empty and continues after the snapshot.
    ///
    /// `ledger` must have produced exactly the pushed leaves, and `members` become the voters. All directories of one
    /// cluster must be finished with the same ledger and members.
    ///
    /// # Errors
    /// Fails if the leaves do not match the ledger, or on a disk error.
    pub fn finish(mut self, ledger: &Ledger, members: BTreeMap<u64, Member>) -> Result<(), HistoryError> {
        self.flush_bundles()?;
        let (size, _) = log_size_and_root(ledger);
        // There is no real Raft log, so make up its last log id. Pretend that each leaf took one Raft entry, all in
        // term 0, before the first election.
        let last_log_id = Some(log_id(0, 0, size));
        let voters: BTreeSet<u64> = members.keys().copied().collect();
        let membership =
            Membership::new(vec![voters], members).map_err(|error| HistoryError::Members(error.to_string()))?;
        self.snapshots.write(&SnapshotContent {
            last_log_id,
            membership: StoredMembership::new(last_log_id, membership),
            ledger: ledger.clone(),
            bundle_roots: self.roots,
            unbundled_leaves: self.unbundled_leaves,
        })?;
        drop(self.data_folder);
        Ok(())
    }
}

/// The raw readings that a decision log references, excluding those deleted by the retention rules.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReferencedReadings {
    /// Number of referenced readings.
    pub count: u64,
    /// Referenced readings that are not in the directory.
    pub missing: Vec<Digest>,
}

/// Reads a history up to the newest snapshot, without modifying it. Later Raft entries are ignored. All methods block.
#[derive(Debug)]
pub struct HistoryReader {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    bundles: BundleStore,
    content: SnapshotContent,
}

impl HistoryReader {
    /// Opens the newest intact snapshot.
    ///
    /// # Errors
    /// Fails if there is no intact snapshot.
    pub fn open(disk: Arc<dyn Disk>, folder: &Path) -> Result<Self, HistoryError> {
        let no_snapshot = || HistoryError::NoSnapshot {
            folder: folder.to_owned(),
        };
        let (cluster, _) = data_folder_owner(&*disk, folder).ok_or_else(no_snapshot)?;
        let newest = Snapshots::new(Arc::clone(&disk), folder.join("snap"), cluster).newest()?;
        let content = match (newest.snapshot, newest.damaged.into_iter().next()) {
            (Some((content, _)), _) => content,
            (None, Some(damaged)) => return Err(damaged.into()),
            (None, None) => return Err(no_snapshot()),
        };
        Self::with_content(disk, folder, content)
    }

    /// Like [`Self::open`], but uses `snapshot`, the content of a snapshot file. Errors about it name `path`.
    ///
    /// # Errors
    /// Fails if the snapshot is damaged or belongs to another cluster.
    #[doc(hidden)]
    pub fn with_snapshot(
        disk: Arc<dyn Disk>,
        folder: &Path,
        snapshot: Bytes,
        path: &Path,
    ) -> Result<Self, HistoryError> {
        let (cluster, _) = data_folder_owner(&*disk, folder).ok_or_else(|| HistoryError::NoSnapshot {
            folder: folder.to_owned(),
        })?;
        let snapshots = Snapshots::new(Arc::clone(&disk), folder.join("snap"), cluster);
        let content = snapshots.decode(ChunkReader::in_memory(snapshot), path)?;
        Self::with_content(disk, folder, content)
    }

    fn with_content(disk: Arc<dyn Disk>, folder: &Path, content: SnapshotContent) -> Result<Self, HistoryError> {
        let bundles = BundleStore::open(Arc::clone(&disk), folder.join("tlog"))?;
        Ok(HistoryReader {
            disk,
            folder: folder.to_owned(),
            bundles,
            content,
        })
    }

    /// Returns the ledger stored in the snapshot.
    pub fn ledger(&self) -> &Ledger {
        &self.content.ledger
    }

    /// Returns the log's size and Merkle root.
    pub fn head(&self) -> (u64, Digest) {
        log_size_and_root(&self.content.ledger)
    }

    /// Iterates over entry numbers and leaves in order, starting at `from`. Each bundle is fully verified against the
    /// log's root before any of its leaves is yielded. The iterator ends after an error.
    pub fn leaves(&self, from: u64) -> impl Iterator<Item = Result<(u64, Bytes), HistoryError>> + '_ {
        let mut number = from / BUNDLE_LEAVES;
        let mut skip = (from % BUNDLE_LEAVES) as usize;
        let mut buffered = Vec::new().into_iter();
        let mut finished = false;
        std::iter::from_fn(move || {
            loop {
                if let Some(leaf) = buffered.next() {
                    return Some(Ok(leaf));
                }
                if finished {
                    return None;
                }
                match self.bundle_leaves(number) {
                    Ok(leaves) => {
                        finished = leaves.len() as u64 != BUNDLE_LEAVES;
                        let numbered: Vec<_> = (number * BUNDLE_LEAVES..).zip(leaves).skip(skip).collect();
                        buffered = numbered.into_iter();
                        (number, skip) = (number + 1, 0);
                    }
                    Err(error) => {
                        finished = true;
                        return Some(Err(error.into()));
                    }
                }
            }
        })
    }

    /// Returns the number of full bundles.
    pub fn bundle_count(&self) -> u64 {
        self.content.bundle_roots.len() as u64
    }

    /// Checks a full bundle against the root of the log, and returns its path relative to the data directory.
    ///
    /// # Errors
    /// Fails if the bundle is missing or damaged.
    pub fn verified_bundle_path(&self, number: u64) -> Result<String, HistoryError> {
        let root = self.content.bundle_roots.get(number as usize);
        let root = root.ok_or_else(|| io::Error::other(format!("the log has no bundle {number}")))?;
        self.bundles.verify(number, *root)?;
        Ok(format!("tlog/{}", Bundle::file_name(number)))
    }

    /// Returns the leaves of a full bundle, or of the partial bundle at the end of the log.
    fn bundle_leaves(&self, number: u64) -> io::Result<Vec<Bytes>> {
        match self.content.bundle_roots.get(number as usize) {
            Some(root) => self.bundles.verify(number, *root)?.leaves(),
            None if number == self.content.bundle_roots.len() as u64 => Ok(self.content.unbundled_leaves.clone()),
            None => Ok(Vec::new()),
        }
    }

    /// Iterates over the log's references to raw readings.
    fn reading_refs(&self) -> impl Iterator<Item = Result<ReadingEvent, HistoryError>> + '_ {
        self.reading_refs_in(0..u64::MAX)
    }

    /// Iterates over the references to raw readings in a range of entries.
    pub fn reading_refs_in(
        &self,
        entries: Range<u64>,
    ) -> impl Iterator<Item = Result<ReadingEvent, HistoryError>> + '_ {
        let count = usize::try_from(entries.end.saturating_sub(entries.start)).unwrap_or(usize::MAX);
        self.leaves(entries.start).take(count).filter_map(|leaf| {
            let reading_ref = leaf.and_then(|(entry, leaf)| {
                let reading_ref = decode_reading_event(&leaf);
                reading_ref.map_err(|error| io::Error::other(format!("entry {entry}: {error}")).into())
            });
            reading_ref.transpose()
        })
    }

    /// Counts the retained raw readings that the log references, and lists those missing from the directory. Reads all
    /// bundles.
    ///
    /// # Errors
    /// Fails if a bundle is missing or damaged, or the blob store cannot be read.
    pub fn referenced_readings(&self) -> Result<ReferencedReadings, HistoryError> {
        let blobs = self.blobs()?;
        let inventory = blobs.inventory()?;
        let mut readings = ReferencedReadings::default();
        let mut deleted = BTreeSet::new();
        if self.ledger().has_deleted_readings() {
            for reading_ref in self.reading_refs() {
                if let ReadingEvent::Deleted { inspections, .. } = reading_ref? {
                    deleted.extend(inspections);
                }
            }
        }
        for reading_ref in self.reading_refs() {
            let ReadingEvent::Recorded(inspection, digests) = reading_ref? else {
                continue;
            };
            if deleted.contains(&inspection) {
                continue;
            }
            for digest in digests {
                readings.count += 1;
                if !inventory.has(digest) && !blobs.has(digest)? {
                    readings.missing.push(digest);
                }
            }
        }
        Ok(readings)
    }

    /// Adds readings to the directory. Each must be paired with its SHA-256.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn add_readings(&self, readings: Vec<(Digest, Bytes)>) -> Result<(), HistoryError> {
        Ok(self.blobs()?.put_blocking(readings)?)
    }

    fn blobs(&self) -> io::Result<Blobs> {
        let folder = self.folder.join("blobs");
        self.disk.create_dir_all(&folder)?;
        Blobs::open(Arc::clone(&self.disk), folder)
    }

    /// Verifies every leaf against the ledger's Merkle root. Reads all bundles.
    ///
    /// # Errors
    /// Fails at the first missing or damaged bundle. The error includes a remedy.
    pub fn verify(&self) -> Result<(), HistoryError> {
        for (number, root) in (0..).zip(&self.content.bundle_roots) {
            self.bundles.verify(number, *root)?;
        }
        // The leaves after the last full bundle were verified when the snapshot was loaded.
        Ok(())
    }
}

/// Offline access to the raw readings in a backup or an unused data directory. All methods block.
#[derive(Debug, Clone)]
pub struct StoredReadings(Blobs);

impl StoredReadings {
    /// Opens the blob store of a data directory or backup.
    ///
    /// # Errors
    /// Fails if the blob store is missing or unreadable.
    pub fn open(disk: Arc<dyn Disk>, folder: &Path) -> io::Result<Self> {
        Blobs::open(disk, folder.join("blobs")).map(Self)
    }

    /// Stores readings under their digests. No node may be using the directory.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn add(&self, readings: Vec<(Digest, Bytes)>) -> io::Result<()> {
        self.0.put_blocking(readings)
    }

    /// Returns the readings stored under `digest`, or `None` if they are missing or damaged.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn get(&self, digest: Digest) -> io::Result<Option<Bytes>> {
        self.0.get(digest)
    }
}
