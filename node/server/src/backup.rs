//! Backs up a node's data directory, and restores it as the first node of a new cluster.
//!
//! A backup is a directory with the newest snapshot, all decision log bundles (files of consecutive log entries), the
//! raw readings, the personal data store, the access log, and a `manifest`. The manifest lists each file's size and
//! SHA-256, and the decision log's size and Merkle root. Every log entry (Merkle leaf) is verified when the backup is
//! created and again before it is restored.
//!
//! The node may keep running: the copied files are immutable or append-only, and the node first takes a snapshot.
//! Because a node stores only some of the readings, the rest are fetched from running nodes. Unavailable readings are
//! counted as missing.
//!
//! [`store`] implements incremental backups to an object store, and [`recover`] rebuilds a cluster from the last
//! surviving node's data directory.

mod access_log;
pub(crate) mod alarms;
pub(crate) mod current_state;
mod delta;
mod personal;
mod readings;
mod recovery;
mod restore;
mod salvage;
mod status;
pub mod store;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use bytes::Bytes;
use futures::future::BoxFuture;
use portcullis_consensus::{
    Connector, Consensus, DataFolderError, Disk, HistoryReader, HistoryWriter, Member, OpenError, ReferencedReadings,
    Settings, StdDisk, data_folder_owner,
};
use portcullis_domain::id::{ClusterId, CommandNo, Digest, NodeId, Timestamp};
use portcullis_ledger::Ledger;
use tonic::transport::Endpoint;

pub use self::personal::{MissingPersonalRecords, PersonalRecords, read_installation};
pub use self::recovery::promotion::Promotion;
pub use self::recovery::recover;
pub use self::restore::{read_ledger, restore};
pub use self::status::{
    last_off_site_ms, last_success_ms, note_device, note_erasure_blocked, note_failure, note_off_site,
    note_restore_test, note_success,
};
pub(crate) use self::status::{last_restore_test_ms, restore_test_failed};
use crate::access_log::AccessLogEntry;
use crate::archive::transfer::is_cold;
pub use crate::promotion::mark_as_rehearsal;

/// Name of the manifest file. It is written last, and marks the backup as complete.
pub const MANIFEST: &str = "manifest";
/// Subdirectory of the data directory with the cache for incremental backups, and the mirrors of other nodes' access logs.
const CACHE_DIR: &str = "backup-cache";
/// The backup format version.
const FORMAT_VERSION: u32 = 2;
/// Timeout for taking a snapshot that covers the whole log.
pub const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(600);

/// Free space that a backup's snapshot must leave for the node's log.
const SNAPSHOT_SPARE_BYTES: u64 = 16 << 20;

/// How long to wait for a running node to write the bundles that its snapshot refers to.
const BUNDLE_WAIT_TIMEOUT: Duration = Duration::from_secs(60);
const BUNDLE_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Describes the contents of a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manifest {
    /// The cluster that was backed up.
    pub cluster: ClusterId,
    /// The node that was backed up.
    pub node: NodeId,
    /// Number of leaves of the decision log.
    pub size: u64,
    /// Merkle root of the decision log.
    pub root: Digest,
    /// The last command of the ledger.
    pub command: CommandNo,
    /// All files, by path within the backup.
    pub files: BTreeMap<String, FileEntry>,
}

/// One file of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileEntry {
    /// The file's length in bytes.
    pub bytes: u64,
    /// SHA-256 of its content.
    pub sha256: Digest,
}

impl Manifest {
    /// Returns the total size of all files in bytes.
    pub fn bytes(&self) -> u64 {
        self.files.values().map(|file| file.bytes).sum()
    }

    fn to_text(&self) -> String {
        let Self {
            cluster,
            node,
            size,
            root,
            command,
            files,
        } = self;
        let mut text = format!(
            "portcullis-backup {FORMAT_VERSION}\ncluster {cluster}\nnode {}\ncommand {}\nlog {size} {root}\n",
            node.0, command.0
        );
        for (path, file) in files {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "file {} {} {path}", file.sha256, file.bytes);
        }
        text
    }

    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let mut value = |name: &str| lines.next()?.strip_prefix(name)?.strip_prefix(' ').map(str::to_owned);
        let format: u32 = value("portcullis-backup")?.parse().ok()?;
        let cluster = value("cluster")?.parse().ok()?;
        let node = NodeId(value("node")?.parse().ok()?);
        let command = CommandNo(value("command")?.parse().ok()?);
        let log = value("log")?;
        let (size, root) = log.split_once(' ')?;
        let mut files = BTreeMap::new();
        for line in lines {
            let mut words = line.strip_prefix("file ")?.splitn(3, ' ');
            let sha256 = words.next()?.parse().ok()?;
            let bytes = words.next()?.parse().ok()?;
            files.insert(words.next()?.to_owned(), FileEntry { bytes, sha256 });
        }
        (format == FORMAT_VERSION).then_some(Self {
            cluster,
            node,
            size: size.parse().ok()?,
            root: root.parse().ok()?,
            command,
            files,
        })
    }
}

/// Fetched readings are written in batches of this size.
const BATCH_BYTES: usize = 32 << 20;

/// The operations that a backup needs from the running cluster.
pub trait RunningNodes: Sync {
    /// Fetches a reading by digest. Returns `None` if no node has it, and fails if no node is reachable.
    fn readings(&self, digest: Digest) -> BoxFuture<'_, anyhow::Result<Option<Bytes>>>;
    /// Requests that a node write a snapshot of its current state.
    fn write_state(&self, node: NodeId) -> BoxFuture<'_, anyhow::Result<()>>;
    /// Like [`Self::write_state`], but the node may write only the changes since its newest snapshot.
    fn write_state_changes(&self, node: NodeId) -> BoxFuture<'_, anyhow::Result<()>> {
        self.write_state(node)
    }
    /// Gives a node time to fetch its missing personal records, and returns how many it still lacks, including lost
    /// ones. Returns `None` if that is unknown.
    fn missing_personal_records(&self, _node: NodeId) -> BoxFuture<'_, Option<u64>> {
        Box::pin(std::future::ready(None))
    }
    /// The members whose access log can be read now.
    fn responding(&self) -> BoxFuture<'_, Vec<NodeId>> {
        Box::pin(std::future::ready(Vec::new()))
    }
    /// Returns a member's access log from `since_ms` (milliseconds since 1970) onwards, or nothing if it cannot be read
    /// completely.
    fn access_log(&self, _node: NodeId, _since_ms: u64) -> BoxFuture<'_, Vec<AccessLogEntry>> {
        Box::pin(std::future::ready(Vec::new()))
    }
}

/// The result of creating, checking or restoring a backup.
#[derive(Debug)]
pub struct Backup {
    /// The backup's contents.
    pub manifest: Manifest,
    /// The readings that the backup's decision log refers to.
    pub readings: ReferencedReadings,
    /// The error that prevented fetching missing readings from other nodes, if any.
    pub unasked: Option<String>,
    /// The personal records missing from the backup; `None` if they could not be counted.
    pub personal: Option<MissingPersonalRecords>,
    /// Descriptions of skipped corruption outside the decision log and the snapshot.
    pub damage: Vec<String>,
}

/// Backs up a node's data directory into a new directory. Includes all entries that the node has seen committed and, if
/// `with_readings` is set, the whole cluster's readings.
///
/// # Errors
/// Fails if the node is running but unresponsive, its data is corrupt, or the backup cannot be written.
pub async fn create(
    data_dir: &Path,
    to: &Path,
    with_readings: bool,
    nodes: &dyn RunningNodes,
) -> anyhow::Result<Backup> {
    let (cluster, node) = read_owner(data_dir)?;
    ensure!(
        is_absent_or_empty(to)?,
        "--to: {} is not empty; specify a directory that does not exist yet",
        to.display()
    );
    let is_running = refresh_state(data_dir, cluster, node, || nodes.write_state(node)).await?;
    let result = async {
        create_private_dir(to)?;
        copy_state(data_dir, to, is_running).await?;
        let reader = open_history(to)?;
        let mirror_error = if is_running {
            sync_from_peers(data_dir, node, nodes).await
        } else {
            None
        };
        let (missing_records, mut damage) = personal::scan_store(data_dir, &reader, |_, _| Ok(()))?;
        drop(reader);
        personal::back_up(data_dir, to)?;
        damage.extend(
            access_log::copy(data_dir, node, to)
                .err()
                .map(access_log::incomplete_warning)
                .or(mirror_error),
        );
        let backup = finish_backup(data_dir, to, cluster, node, with_readings.then_some(nodes)).await?;
        anyhow::Ok(Backup {
            personal: Some(missing_records),
            damage,
            ..backup
        })
    };
    let result = result.await;
    if result.is_err() {
        // Remove the partial backup, which would block a retry.
        let _ = std::fs::remove_dir_all(to);
    }
    result.with_context(|| format!("backing up {} to {}", data_dir.display(), to.display()))
}

fn read_owner(data_dir: &Path) -> anyhow::Result<(ClusterId, NodeId)> {
    data_folder_owner(&StdDisk, data_dir).with_context(|| {
        format!(
            "{} is not the data directory of a node; check --data-dir or node.data_dir",
            data_dir.display()
        )
    })
}

/// Brings the state in the data directory up to date, with `request_write` if its node is running. Returns whether it is.
async fn refresh_state<'a>(
    data_dir: &Path,
    cluster: ClusterId,
    node: NodeId,
    request_write: impl FnOnce() -> BoxFuture<'a, anyhow::Result<()>>,
) -> anyhow::Result<bool> {
    match snapshot_offline(offline_settings(data_dir, cluster, node)).await {
        Err(error) if is_in_use(&error) => {
            if let Ok((free, 1..)) = StdDisk.space(data_dir) {
                ensure_room_for_snapshot(data_dir, free)?;
            }
            let written = request_write().await;
            written.with_context(|| format!("{node} is running, but the request to write a snapshot failed"))?;
            Ok(true)
        }
        result => result.map(|()| false),
    }
}

/// Fails unless `free_bytes` fit another snapshot, because a node stops if it cannot write one.
fn ensure_room_for_snapshot(data_dir: &Path, free_bytes: u64) -> anyhow::Result<()> {
    let newest = newest_snapshot(data_dir).ok();
    let snapshot_bytes = newest.and_then(|name| StdDisk.len(&data_dir.join("snap").join(name)).ok());
    let needed = snapshot_bytes.unwrap_or(0) + SNAPSHOT_SPARE_BYTES;
    ensure!(
        free_bytes >= needed,
        "the node's disk is too full for a backup; free at least {} MB on it, but delete nothing in {}",
        (needed - free_bytes).div_ceil(1_000_000),
        data_dir.display()
    );
    Ok(())
}

/// Creates a directory with mode 0700, because a backup contains sensitive data: cargo manifests, rulings and readings.
fn create_private_dir(folder: &Path) -> anyhow::Result<()> {
    let created = StdDisk.create_dir_all(folder);
    let created =
        created.and_then(|()| std::fs::set_permissions(folder, std::os::unix::fs::PermissionsExt::from_mode(0o700)));
    created.with_context(|| format!("creating {}", folder.display()))
}

/// Waits for a running node to fetch its missing personal records, and mirrors the other nodes' access logs. Returns a
/// warning if mirroring fails.
async fn sync_from_peers(data_dir: &Path, node: NodeId, nodes: &dyn RunningNodes) -> Option<String> {
    // Ignore the node's count, which omits undetected corruption. The backup counts the records as it reads them.
    nodes.missing_personal_records(node).await;
    access_log::mirror(data_dir, node, nodes)
        .await
        .err()
        .map(access_log::incomplete_warning)
}

/// Returns whether the error means that a running node has locked the data directory.
fn is_in_use(error: &anyhow::Error) -> bool {
    matches!(
        error.downcast_ref(),
        Some(OpenError::DataFolder(DataFolderError::Locked { .. }))
    )
}

/// Copies the newest snapshot and the bundles that it refers to, and verifies the copy. Retries for a running node,
/// which may still be writing the last bundle.
async fn copy_state(data_dir: &Path, to: &Path, is_running: bool) -> anyhow::Result<()> {
    copy_file(&data_dir.join("meta/node"), to, "meta/node")?;
    let snapshot = newest_snapshot(data_dir)?;
    copy_file(&data_dir.join("snap").join(&snapshot), to, &format!("snap/{snapshot}"))?;
    let deadline = Instant::now() + BUNDLE_WAIT_TIMEOUT;
    loop {
        for name in list_dir(&data_dir.join("tlog"))? {
            let path = format!("tlog/{name}");
            if name.ends_with(".bundle") && !to.join(&path).exists() {
                copy_file(&data_dir.join(&path), to, &path)?;
            }
        }
        let Err(error) = open_history(to)?.verify() else {
            return Ok(());
        };
        if is_running && Instant::now() < deadline {
            tokio::time::sleep(BUNDLE_POLL_INTERVAL).await;
            continue;
        }
        // If the source is corrupt, report that instead, because it is the source that needs repair.
        open_history(data_dir)?.verify()?;
        bail!("the copy differs from the original; check the system log for disk errors: {error}");
    }
}

/// Adds the readings to the copied state if `nodes` is given, and writes the manifest.
async fn finish_backup(
    data_dir: &Path,
    to: &Path,
    cluster: ClusterId,
    node: NodeId,
    nodes: Option<&dyn RunningNodes>,
) -> anyhow::Result<Backup> {
    if nodes.is_some() {
        for name in list_dir(&data_dir.join("blobs"))? {
            let path = format!("blobs/{name}");
            match copy_file(&data_dir.join(&path), to, &path) {
                // Retention has just deleted this file, after moving its remaining readings elsewhere.
                Err(error) if is_not_found(&error) => {}
                copied => copied?,
            }
        }
    }
    let reader = open_history(to)?;
    let (readings, fetch_error) = match nodes {
        Some(nodes) => readings::fetch_missing(to, &reader, nodes).await?,
        None => (reader.referenced_readings()?, None),
    };
    Ok(Backup {
        manifest: write_manifest(to, &reader, cluster, node)?,
        readings,
        unasked: fetch_error,
        personal: None,
        damage: Vec::new(),
    })
}

/// Writes the manifest for the files in `to`, which completes the backup.
fn write_manifest(to: &Path, reader: &HistoryReader, cluster: ClusterId, node: NodeId) -> anyhow::Result<Manifest> {
    let (size, root) = reader.head();
    let mut files = BTreeMap::new();
    for folder in [
        "meta",
        "snap",
        "tlog",
        "blobs",
        access_log::DIRECTORY,
        portcullis_personal::DIRECTORY,
    ] {
        for name in list_dir(&to.join(folder))? {
            let path = format!("{folder}/{name}");
            files.insert(path.clone(), file_entry(&to.join(&path))?);
        }
    }
    let manifest = Manifest {
        cluster,
        node,
        size,
        root,
        command: reader.ledger().last_command_no(),
        files,
    };
    let path = to.join(MANIFEST);
    StdDisk
        .publish(&path, manifest.to_text().as_bytes())
        .with_context(|| format!("writing {}", path.display()))?;
    Ok(manifest)
}

fn is_not_found(error: &anyhow::Error) -> bool {
    let cause = error.root_cause().downcast_ref::<io::Error>();
    cause.is_some_and(|error| error.kind() == io::ErrorKind::NotFound)
}

/// Verifies every file of a backup against the manifest, and every leaf against the Merkle root.
///
/// # Errors
/// Fails if a file is missing or corrupt.
pub fn verify(from: &Path) -> anyhow::Result<Manifest> {
    let (manifest, _, damage) = verify_restorable(from)?;
    ensure!(
        damage.is_empty(),
        "{}. Its log and state can be restored",
        damage.join("; ")
    );
    Ok(manifest)
}

/// Like [`verify`], but returns the damage to personal data and the access log, which does not prevent a restore.
fn verify_restorable(from: &Path) -> anyhow::Result<(Manifest, HistoryReader, Vec<String>)> {
    let path = from.join(MANIFEST);
    let text = std::fs::read_to_string(&path).with_context(|| format!("--from: reading {}", path.display()))?;
    let manifest = Manifest::parse(&text).with_context(|| {
        format!(
            "{} is damaged or was written by another version; use that version, or another backup",
            path.display()
        )
    })?;
    let mut damage = Vec::new();
    for (name, expected) in &manifest.files {
        let path = from.join(name);
        if let Some((portcullis_personal::DIRECTORY | access_log::DIRECTORY, _)) = name.split_once('/') {
            if Digest::of(&read_or_empty(&path)?) != expected.sha256 {
                damage.push(format!("{} is damaged or missing", path.display()));
            }
            continue;
        }
        let found = file_entry(&path)?;
        ensure!(
            found == *expected,
            "{} is damaged: it has {} bytes and SHA-256 {}, the manifest says {} bytes and {}; use another backup",
            path.display(),
            found.bytes,
            found.sha256,
            expected.bytes,
            expected.sha256
        );
    }
    let reader = open_history(from)?;
    ensure!(
        reader.head() == (manifest.size, manifest.root),
        "{} does not belong to these files: it names another decision log; use another backup",
        path.display()
    );
    reader.verify().context("checking the decision log of the backup")?;
    Ok((manifest, reader, damage))
}

/// Checks a backup like [`verify`], and counts its readings and personal records. Copies the personal records to the
/// temporary directory to read them.
///
/// # Errors
/// Fails in the same cases as [`verify`].
pub fn check(from: &Path) -> anyhow::Result<Backup> {
    let (manifest, reader) = (verify(from)?, open_history(from)?);
    let (missing_records, damage) = personal::scan_backup(from, &reader).context("checking the personal data")?;
    Ok(Backup {
        manifest,
        readings: readings::verify_readings(from, &reader)?,
        unasked: None,
        personal: Some(missing_records),
        damage,
    })
}

/// Returns whether an error was caused by the backup's content, rather than by permissions, a full disk or the network.
pub fn is_caused_by_corruption(error: &anyhow::Error) -> bool {
    use io::ErrorKind::{InvalidData, NotFound, UnexpectedEof};
    let is_environment_error = |cause: &(dyn std::error::Error + 'static)| {
        let io = cause.downcast_ref::<io::Error>();
        io.is_some_and(|error| !matches!(error.kind(), InvalidData | NotFound | UnexpectedEof))
            || cause
                .downcast_ref::<object_store::Error>()
                .is_some_and(|error| !is_cold(error))
            || matches!(cause.downcast_ref(), Some(portcullis_personal::Error::Storage(_)))
    };
    !error.chain().any(is_environment_error)
}

/// Creates the data directory for the first node of a new, empty cluster. A node with `cluster.bootstrap` set would
/// bootstrap again if it later lost its directory; a node created this way does not.
///
/// # Errors
/// Fails if the directory is not empty or cannot be written.
pub fn init_first_node(data_dir: &Path, cluster: ClusterId, node: NodeId, address: &str) -> anyhow::Result<()> {
    ensure!(
        is_absent_or_empty(data_dir)?,
        "{} is not empty; move it away",
        data_dir.display()
    );
    let members = BTreeMap::from([(node.0, Member::new(address))]);
    Ok(HistoryWriter::create(&offline_settings(data_dir, cluster, node))?.finish(&Ledger::new(), members)?)
}

/// Opens a stopped node without network access and snapshots all entries that it has seen committed.
async fn snapshot_offline(settings: Settings) -> anyhow::Result<()> {
    let offline_connector: Connector = Arc::new(|_, _| Endpoint::from_static("http://0.0.0.0:0").connect_lazy());
    let consensus = Consensus::open(settings, offline_connector)
        .await
        .context("opening the data directory")?;
    let snapshot = async {
        if consensus.status().applied.is_none() {
            bail!("--data-dir: the node has not been part of a cluster yet; there is nothing to back up");
        }
        loop {
            // A single-node cluster may elect itself meanwhile and commit more entries.
            consensus
                .take_snapshot()
                .await
                .context("the data directory cannot be backed up")?;
            let status = consensus.status();
            if status.snapshot >= status.applied {
                return Ok(());
            }
        }
    };
    let snapshot = tokio::time::timeout(SNAPSHOT_TIMEOUT, snapshot).await;
    consensus.shutdown().await;
    snapshot.context("the snapshot was not finished in time")?
}

fn offline_settings(data_dir: &Path, cluster: ClusterId, node: NodeId) -> Settings {
    Settings::new(data_dir, cluster, node.0, Arc::new(|| Some(Timestamp::ZERO)))
}

fn open_history(folder: &Path) -> anyhow::Result<HistoryReader> {
    // A short log has no bundles yet, and some copy tools drop empty directories.
    StdDisk
        .create_dir_all(&folder.join("tlog"))
        .with_context(|| format!("creating {}", folder.join("tlog").display()))?;
    HistoryReader::open(Arc::new(StdDisk), folder).with_context(|| format!("reading {}", folder.display()))
}

/// Returns whether a directory is absent or empty.
fn is_absent_or_empty(folder: &Path) -> anyhow::Result<bool> {
    if !folder.exists() {
        return Ok(true);
    }
    // The root of a new ext4 volume has this directory.
    Ok(list_dir(folder)?.iter().all(|name| name == "lost+found"))
}

/// Returns the sorted names in a directory, or an empty list if it does not exist.
fn list_dir(folder: &Path) -> anyhow::Result<Vec<String>> {
    if !folder.exists() {
        return Ok(Vec::new());
    }
    let mut names = StdDisk
        .list(folder)
        .with_context(|| format!("listing {}", folder.display()))?;
    names.sort();
    Ok(names)
}

/// Parses the Raft index in a snapshot's file name.
fn snapshot_index(name: &str) -> Option<u64> {
    name.strip_suffix(".snap")?.parse().ok()
}

fn newest_snapshot(data_dir: &Path) -> anyhow::Result<String> {
    let folder = data_dir.join("snap");
    let newest = list_dir(&folder)?
        .into_iter()
        .filter_map(|name| Some((snapshot_index(&name)?, name)))
        .max();
    let (_, name) = newest.with_context(|| format!("there is no snapshot in {}", folder.display()))?;
    Ok(name)
}

/// Reads a file, treating a missing file as empty.
fn read_or_empty(path: &Path) -> anyhow::Result<Vec<u8>> {
    match std::fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        read => read.with_context(|| format!("reading {}", path.display())),
    }
}

/// Computes a file's length and digest.
fn file_entry(path: &Path) -> anyhow::Result<FileEntry> {
    let content = std::fs::read(path).with_context(|| format!("reading {}", path.display()))?;
    Ok(FileEntry {
        bytes: content.len() as u64,
        sha256: Digest::of(&content),
    })
}

/// Copies a file durably.
fn copy_file(source: &Path, to: &Path, name: &str) -> anyhow::Result<()> {
    let content = std::fs::read(source).with_context(|| format!("reading {}", source.display()))?;
    let target: PathBuf = to.join(name);
    if let Some(parent) = target.parent() {
        StdDisk
            .create_dir_all(parent)
            .with_context(|| format!("creating {}", parent.display()))?;
    }
    StdDisk
        .publish(&target, &content)
        .with_context(|| format!("writing {}", target.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_needs_room_for_another_snapshot() {
        let data_dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(data_dir.path().join("snap")).unwrap();
        std::fs::write(data_dir.path().join("snap/7.snap"), [0; 100]).unwrap();
        assert!(ensure_room_for_snapshot(data_dir.path(), SNAPSHOT_SPARE_BYTES + 100).is_ok());
        let error = ensure_room_for_snapshot(data_dir.path(), SNAPSHOT_SPARE_BYTES + 99).unwrap_err();
        assert!(error.to_string().contains("free at least 1 MB"), "{error}");
    }

    #[test]
    fn manifest_round_trips_and_rejects_malformed_text() {
        let manifest = Manifest {
            cluster: ClusterId([7; 16]),
            node: NodeId(3),
            size: 300,
            root: Digest::of(b"root"),
            command: CommandNo(310),
            files: BTreeMap::from([(
                "tlog/0.bundle".to_owned(),
                FileEntry {
                    bytes: 9,
                    sha256: Digest::of(b"bundle"),
                },
            )]),
        };
        let text = manifest.to_text();
        assert_eq!(Manifest::parse(&text), Some(manifest));
        for (old, new) in [
            ("backup 2", "backup 3"),
            ("log 300", "log x"),
            ("file ", "fill "),
            ("node 3\n", ""),
        ] {
            assert_eq!(Manifest::parse(&text.replace(old, new)), None, "{new}");
        }
    }
}
