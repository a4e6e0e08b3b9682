//! Hands a running node's current state to a backup, through the data directory.
//!
//! A snapshot has tens of megabytes, and a backup may run every minute. So the node writes only a delta against its
//! newest snapshot, and takes a new snapshot once that delta is large. Only backups read the delta.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use bytes::{Buf as _, Bytes};
use portcullis_consensus::{Blocking, Consensus, Disk as _, StdDisk};
use portcullis_domain::id::Digest;
use tokio::sync::Mutex;

use super::{delta, newest_snapshot, read_or_empty, snapshot_index};

/// The Raft indexes of the state and of its base snapshot, each a big-endian u64, the delta, and a SHA-256 of all three.
const CHANGES_FILE: &str = "snap/changes";
/// A delta may have this fraction of the state's size. At 3,000 visits a day and a backup a minute, that spreads a
/// snapshot's cost over about as many bytes as the deltas take.
const MAX_DELTA_DIVISOR: usize = 32;
const SMALL_DELTA_BYTES: usize = 256 << 10;
const CHECKSUM_BYTES: usize = 32;

/// Makes a repeated request wait for the write that is under way.
static WRITING: Mutex<()> = Mutex::const_new(());

/// Writes the node's state, unless the disk has it up to the Raft index `position`. Returns whether it now has.
pub(crate) async fn write(
    consensus: Consensus,
    data_dir: PathBuf,
    position: u64,
    changes_only: bool,
) -> anyhow::Result<bool> {
    let _writing = WRITING.lock().await;
    let has_snapshot = || consensus.status().snapshot.unwrap_or(0) >= position;
    if has_snapshot() || (changes_only && changes_index(&data_dir) >= Some(position)) {
        return Ok(true);
    }
    if changes_only {
        let (index, content) = consensus.encode_snapshot().await?;
        let written = Blocking::Threads.run(move || Ok(write_changes(&data_dir, index, &content)));
        if written.await?? {
            return Ok(index >= position);
        }
    }
    consensus.take_snapshot().await?;
    Ok(has_snapshot())
}

/// Returns `None` also for a damaged file, so that the node replaces it.
fn changes_index(data_dir: &Path) -> Option<u64> {
    read_changes(data_dir).ok()?.as_slice().try_get_u64().ok()
}

/// Returns the verified content of [`CHANGES_FILE`] without its checksum, or nothing if there is no such file.
fn read_changes(data_dir: &Path) -> anyhow::Result<Vec<u8>> {
    let path = data_dir.join(CHANGES_FILE);
    let mut file = read_or_empty(&path)?;
    if !file.is_empty() {
        let checksum = file.split_off(file.len().saturating_sub(CHECKSUM_BYTES));
        anyhow::ensure!(checksum == Digest::of(&file).0, damage_message(&path));
    }
    Ok(file)
}

fn damage_message(path: &Path) -> String {
    format!("{} is damaged; delete it, and back up again", path.display())
}

/// Returns `false`, and writes nothing, if the state needs a new snapshot.
fn write_changes(data_dir: &Path, index: u64, content: &[u8]) -> anyhow::Result<bool> {
    let Ok(base) = State::read(data_dir, false) else {
        return Ok(false);
    };
    let changes = delta::between(&base.content, content);
    if changes.len() > (content.len() / MAX_DELTA_DIVISOR).max(SMALL_DELTA_BYTES) {
        return Ok(false);
    }
    let path = data_dir.join(CHANGES_FILE);
    let mut file = [&index.to_be_bytes()[..], &base.index.to_be_bytes(), &changes].concat();
    let checksum = Digest::of(&file);
    file.extend(checksum.0);
    let written = StdDisk.publish(&path, &file);
    written.with_context(|| format!("writing {}", path.display()))?;
    Ok(true)
}

/// The newest state in a data directory, as a snapshot. Its checksums are not verified yet.
pub(super) struct State {
    index: u64,
    /// The content of the snapshot's file.
    pub(super) content: Bytes,
    /// The snapshot that has this content, or that `changes` apply to.
    pub(super) base: PathBuf,
    pub(super) changes: Option<Vec<u8>>,
}

impl State {
    /// Reads the newest snapshot or, if `with_changes` is set and they are newer, the changes.
    pub(super) fn read(data_dir: &Path, with_changes: bool) -> anyhow::Result<Self> {
        let path = data_dir.join(CHANGES_FILE);
        let file = if with_changes {
            read_changes(data_dir)?
        } else {
            Vec::new()
        };
        let newest_index = snapshot_index(&newest_snapshot(data_dir)?).unwrap_or(0);
        let mut rest = file.as_slice();
        let (index, base_index, changes) = match (rest.try_get_u64(), rest.try_get_u64()) {
            (Ok(index), Ok(base_index)) if index > newest_index => (index, base_index, Some(rest.to_vec())),
            _ => (newest_index, newest_index, None),
        };
        let base = data_dir.join(snapshot_path(base_index));
        let mut content = std::fs::read(&base).with_context(|| format!("reading {}", base.display()))?;
        if let Some(changes) = &changes {
            content = delta::apply(&content, changes).with_context(|| damage_message(&path))?;
        }
        Ok(Self {
            index,
            content: content.into(),
            base,
            changes,
        })
    }

    /// The path that this snapshot has in a restored data directory.
    pub(super) fn relative_path(&self) -> String {
        snapshot_path(self.index)
    }
}

fn snapshot_path(index: u64) -> String {
    format!("snap/{index:020}.snap")
}

#[cfg(test)]
mod tests {
    use rand::prelude::*;

    use super::*;

    /// Returns a data directory with a snapshot of 1 MB at index 5, and that snapshot.
    fn data_dir_with_snapshot() -> (tempfile::TempDir, Vec<u8>) {
        let (data_dir, mut snapshot) = (tempfile::tempdir().unwrap(), vec![0; 1_000_000]);
        StdRng::seed_from_u64(1).fill_bytes(&mut snapshot);
        std::fs::create_dir(data_dir.path().join("snap")).unwrap();
        std::fs::write(data_dir.path().join(snapshot_path(5)), &snapshot).unwrap();
        (data_dir, snapshot)
    }

    #[test]
    fn a_small_change_costs_a_small_write_and_reads_back_as_a_snapshot() {
        let (data_dir, snapshot) = data_dir_with_snapshot();
        let current = [&snapshot[..300_000], b"a new hold", &snapshot[300_000..]].concat();
        assert!(write_changes(data_dir.path(), 9, &current).unwrap());
        assert!(StdDisk.len(&data_dir.path().join(CHANGES_FILE)).unwrap() < 1_000);
        assert_eq!(changes_index(data_dir.path()), Some(9));
        let state = State::read(data_dir.path(), true).unwrap();
        assert!(state.content == current && state.relative_path() == snapshot_path(9));
    }

    #[test]
    fn changes_are_used_until_a_snapshot_covers_them() {
        let (data_dir, snapshot) = data_dir_with_snapshot();
        assert!(write_changes(data_dir.path(), 9, &snapshot[1..]).unwrap());
        for (index, expected) in [(7, &snapshot[1..]), (9, &b"newer"[..])] {
            std::fs::write(data_dir.path().join(snapshot_path(index)), "newer").unwrap();
            assert!(
                State::read(data_dir.path(), true).unwrap().content == expected,
                "{index}"
            );
        }
    }

    #[test]
    fn damaged_changes_are_never_used() {
        let (data_dir, snapshot) = data_dir_with_snapshot();
        assert!(write_changes(data_dir.path(), 9, &snapshot[1..]).unwrap());
        let path = data_dir.path().join(CHANGES_FILE);
        let intact = std::fs::read(&path).unwrap();
        for position in 0..intact.len() {
            let mut flipped = intact.clone();
            flipped[position] ^= 1;
            for damaged in [&flipped[..], &intact[..position.max(1)]] {
                std::fs::write(&path, damaged).unwrap();
                assert_eq!(changes_index(data_dir.path()), None, "{position}");
                let error = State::read(data_dir.path(), true).err().unwrap().to_string();
                assert!(error.contains("snap/changes is damaged"), "{error}");
            }
        }
    }

    #[test]
    fn a_large_change_or_a_missing_base_needs_a_snapshot() {
        let (data_dir, mut snapshot) = data_dir_with_snapshot();
        snapshot[..300_000].reverse();
        assert!(!write_changes(data_dir.path(), 9, &snapshot).unwrap());
        std::fs::remove_file(data_dir.path().join(snapshot_path(5))).unwrap();
        assert!(!write_changes(data_dir.path(), 9, b"small").unwrap());
        assert_eq!(changes_index(data_dir.path()), None);
    }
}
