//! The sled implementation of the index store.
//!
//! sled's `flush` is not durable (on Linux it never calls fsync), so it is followed by `fdatasync` on a separate
//! descriptor for sled's data file. A store that is too damaged to open is moved aside and rebuilt.

use std::fs::File;
use std::io;
use std::panic::AssertUnwindSafe;
use std::path::{Path, PathBuf};
use std::sync::{PoisonError, RwLock, RwLockReadGuard};
use std::time::{Duration, Instant};

use crate::index::blocks::BlockTree;
use crate::index::state_store::{CHECKPOINT_KEY, StateBatch, StateStore};
use crate::state::checkpoint::Checkpoint;

/// The schema version. Each version uses its own tree, which is populated from the decision log.
const FORMAT: u32 = 3;
/// The tree of schema version 2, which has the same pairs, each under its own sled key.
const UNPACKED_TREE: &str = "state-2";
const CONVERSION_BATCH_PAIRS: usize = 16 * 1024;
/// A tree's name is this prefix followed by the schema version.
const TREE_PREFIX: &str = "state-";
/// Configured page cache size. sled evicts late, so it can hold several thousand pages more.
const CACHE_BYTES: u64 = 4 << 20;
/// How long opening waits for a store that is in use.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// An open sled database and the tree of the current schema version.
#[derive(Debug)]
pub(crate) struct SledStore {
    db: sled::Db,
    /// Locked, because a read takes several steps, between which no block may split.
    tree: RwLock<BlockTree>,
    file: File,
}

impl SledStore {
    /// Opens the store. A damaged store is moved aside and replaced with an empty one.
    ///
    /// Other failures, such as a full disk or a locked store, are returned, because a rebuild would not fix them.
    pub(crate) fn open(folder: &Path) -> io::Result<Self> {
        let marker = rebuild_marker(folder);
        if marker.exists() {
            if folder.exists() {
                let aside = move_aside(folder)?;
                tracing::error!(
                    folder = %folder.display(),
                    aside = %aside.display(),
                    "the index store failed before the last restart; it was moved aside and is being rebuilt from the \
                     decision log"
                );
            }
            std::fs::remove_file(&marker)?;
        }
        let until = Instant::now() + LOCK_TIMEOUT;
        let opened = loop {
            match Self::try_open(folder) {
                Err(OpenFailure::Locked(_)) if Instant::now() < until => std::thread::sleep(LOCK_TIMEOUT / 50),
                opened => break opened,
            }
        };
        match opened {
            Ok(store) => Ok(store),
            Err(OpenFailure::Damaged(error)) => {
                let aside = move_aside(folder)?;
                tracing::error!(
                    folder = %folder.display(),
                    aside = %aside.display(),
                    %error,
                    "the index store cannot be opened; it was moved aside and is being rebuilt from the decision log"
                );
                Self::try_open(folder).map_err(OpenFailure::into_error)
            }
            Err(failure) => Err(failure.into_error()),
        }
    }

    fn try_open(folder: &Path) -> Result<Self, OpenFailure> {
        let config = sled::Config::new()
            .path(folder)
            .cache_capacity(CACHE_BYTES)
            .flush_every_ms(None);
        // sled's recovery code can panic on a damaged store. Catch the panic, so that it does not stop the node.
        let opened = std::panic::catch_unwind(AssertUnwindSafe(|| {
            let db = config.open()?;
            let mut tree = BlockTree(db.open_tree(format!("{TREE_PREFIX}{FORMAT}"))?);
            convert_unpacked_tree(&db, &mut tree)?;
            drop_older_trees(&db)?;
            // Read the checkpoint now, to detect a damaged page early.
            tree.get(CHECKPOINT_KEY)?;
            Ok::<_, sled::Error>((db, tree))
        }));
        let (db, tree) = opened
            .map_err(|_| OpenFailure::Damaged(io::Error::other("sled panicked during recovery")))?
            .map_err(OpenFailure::classify)?;
        let file = File::open(folder.join("db")).map_err(OpenFailure::Io)?;
        // sled does not sync the directory after creating its files.
        File::open(folder)
            .and_then(|folder| folder.sync_all())
            .map_err(OpenFailure::Io)?;
        let tree = RwLock::new(tree);
        Ok(SledStore { db, tree, file })
    }

    fn tree(&self) -> RwLockReadGuard<'_, BlockTree> {
        self.tree.read().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Copies the index of an earlier release, so that an upgrade needs no rebuild and keeps the checkpoint. An interrupted
/// copy is repeated at the next startup, because the old tree is only dropped afterwards.
fn convert_unpacked_tree(db: &sled::Db, tree: &mut BlockTree) -> sled::Result<()> {
    if !db.tree_names().contains(&UNPACKED_TREE.into()) {
        return Ok(());
    }
    let mut pairs = db.open_tree(UNPACKED_TREE)?.iter().peekable();
    while pairs.peek().is_some() {
        let batch = pairs
            .by_ref()
            .take(CONVERSION_BATCH_PAIRS)
            .collect::<sled::Result<Vec<_>>>()?;
        tree.insert_all(batch.iter().map(|(key, value)| (&key[..], &value[..])))?;
    }
    Ok(())
}

/// Drops the trees of older schema versions.
fn drop_older_trees(db: &sled::Db) -> sled::Result<()> {
    for name in db.tree_names() {
        let version = std::str::from_utf8(&name)
            .ok()
            .and_then(|name| name.strip_prefix(TREE_PREFIX));
        if version
            .and_then(|version| version.parse().ok())
            .is_some_and(|version: u32| version < FORMAT)
        {
            db.drop_tree(&name)?;
        }
    }
    Ok(())
}

enum OpenFailure {
    /// The store's content is corrupt.
    Damaged(io::Error),
    /// The store is open in another process, or is still being closed by this process.
    Locked(io::Error),
    /// A file system error.
    Io(io::Error),
}

impl OpenFailure {
    fn classify(error: sled::Error) -> Self {
        match error {
            sled::Error::Io(error) if error.to_string().contains("could not acquire lock") => {
                OpenFailure::Locked(error)
            }
            // An error with an OS code comes from the file system. One without comes from sled itself and indicates
            // corrupt data, so it falls through to `Damaged`.
            sled::Error::Io(error) if error.raw_os_error().is_some() && error.kind() != io::ErrorKind::IsADirectory => {
                OpenFailure::Io(error)
            }
            other => OpenFailure::Damaged(other.into()),
        }
    }

    fn into_error(self) -> io::Error {
        match self {
            OpenFailure::Damaged(error) | OpenFailure::Locked(error) | OpenFailure::Io(error) => error,
        }
    }
}

/// Returns the path of the marker file that requests a rebuild, next to the store's directory.
fn rebuild_marker(folder: &Path) -> PathBuf {
    let mut name = folder.as_os_str().to_owned();
    name.push(".rebuild");
    PathBuf::from(name)
}

/// Marks the store to be moved aside and rebuilt at the next startup.
pub(crate) fn mark_damaged(folder: &Path) {
    let marker = rebuild_marker(folder);
    if let Err(error) = File::create(&marker).and_then(|file| file.sync_all()) {
        tracing::warn!(%error, note = %marker.display(), "the next start will try the same index store again");
    }
}

/// Renames the directory to `<name>.damaged-<n>` and returns the new path.
pub(crate) fn move_aside(folder: &Path) -> io::Result<PathBuf> {
    for number in 1.. {
        let mut name = folder.as_os_str().to_owned();
        name.push(format!(".damaged-{number}"));
        let aside = PathBuf::from(name);
        if !aside.exists() {
            std::fs::rename(folder, &aside)?;
            return Ok(aside);
        }
    }
    unreachable!("there is always a number that is free")
}

impl StateStore for SledStore {
    fn checkpoint(&self) -> io::Result<Option<Checkpoint>> {
        self.get(CHECKPOINT_KEY)?
            .map(|bytes| Checkpoint::decode(&bytes))
            .transpose()
    }

    fn apply(&self, batch: StateBatch) -> io::Result<()> {
        let checkpoint = batch
            .checkpoint
            .map(|checkpoint| (CHECKPOINT_KEY.to_vec(), checkpoint.encode()));
        let pairs = batch.puts.iter().chain(&checkpoint);
        let mut tree = self.tree.write().unwrap_or_else(PoisonError::into_inner);
        tree.insert_all(pairs.map(|(key, value)| (&key[..], &value[..])))
    }

    fn flush(&self) -> io::Result<()> {
        self.db.flush()?;
        self.file.sync_data()
    }

    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        self.tree().get(key)
    }

    fn keys(&self, prefix: &[u8], from: &[u8], max: usize) -> io::Result<Vec<Vec<u8>>> {
        self.tree().keys(prefix, from, max)
    }

    fn last(&self, prefix: &[u8], end: &[u8]) -> io::Result<Option<Vec<u8>>> {
        Ok(self.tree().key_before(end)?.filter(|key| key.as_slice() >= prefix))
    }

    fn disk_bytes(&self) -> u64 {
        self.db.size_on_disk().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::equipment::EquipmentId;
    use portcullis_domain::id::Digest;

    use super::*;
    use crate::index::state_store::{container_prefix, inspection_key, number_at_end, numbered_key};

    fn batch() -> StateBatch {
        let prefix = || container_prefix(&EquipmentId::new("MSKU1234565").unwrap());
        StateBatch {
            puts: vec![
                (inspection_key(7), vec![0, 2]),
                (numbered_key(prefix(), 8), Vec::new()),
                (numbered_key(prefix(), 7), Vec::new()),
            ],
            checkpoint: Some(Checkpoint {
                raft_index: 9,
                log_size: 301,
                root: Digest([3; 32]),
            }),
        }
    }

    #[test]
    fn lookups_and_range_scans_work_after_reopening() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("sled");
        let store = SledStore::open(&path).unwrap();
        store.apply(batch()).unwrap();
        store.flush().unwrap();
        drop(store);

        let store = SledStore::open(&path).unwrap();
        assert_eq!(store.checkpoint().unwrap(), batch().checkpoint);
        assert_eq!(store.get(&inspection_key(7)).unwrap(), Some(vec![0, 2]));
        assert_eq!(store.get(&inspection_key(9)).unwrap(), None);
        let prefix = |container| container_prefix(&EquipmentId::new(container).unwrap());
        let numbers = |prefix: Vec<u8>, from| -> Vec<u64> {
            let keys = store.keys(&prefix, &numbered_key(prefix.clone(), from), 10).unwrap();
            keys.iter().map(|key| number_at_end(key).unwrap()).collect()
        };
        assert_eq!(numbers(prefix("MSKU1234565"), 0), [7, 8]);
        assert_eq!(numbers(prefix("MSKU1234565"), 8), [8]);
        assert_eq!(numbers(prefix("MSKU123456"), 0), [0; 0]);
        let last = |prefix: Vec<u8>, end| {
            let key = store.last(&prefix, &numbered_key(prefix.clone(), end)).unwrap();
            key.map(|key| number_at_end(&key).unwrap())
        };
        assert_eq!(last(prefix("MSKU1234565"), 9), Some(8));
        assert_eq!(last(prefix("MSKU1234565"), 8), Some(7));
        assert_eq!(last(prefix("MSKU1234565"), 7), None);
    }

    #[test]
    fn open_drops_only_trees_of_older_versions() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("sled");
        let store = SledStore::open(&path).unwrap();
        store.apply(batch()).unwrap();
        let newer = format!("state-{}", FORMAT + 1);
        for name in ["state-1", &newer, "another"] {
            store.db.open_tree(name).unwrap().insert(b"k", b"value").unwrap();
        }
        store.db.flush().unwrap();
        drop(store);

        for _ in 0..2 {
            let store = SledStore::open(&path).unwrap();
            let names: std::collections::BTreeSet<_> = store.db.tree_names().into_iter().collect();
            let has = |name: &str| names.contains(name.as_bytes());
            assert!(!has("state-1") && has(&newer) && has("another"), "{names:?}");
            assert_eq!(store.checkpoint().unwrap(), batch().checkpoint);
            store.flush().unwrap();
        }
    }

    #[test]
    fn index_of_an_earlier_release_is_converted_even_after_a_rollback() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("sled");
        let mut store = SledStore::open(&path).unwrap();
        for count in [100, CONVERSION_BATCH_PAIRS as u64 + 100] {
            let old = store.db.open_tree(UNPACKED_TREE).unwrap();
            for number in 0..count {
                old.insert(inspection_key(number), &count.to_be_bytes()).unwrap();
            }
            old.insert(CHECKPOINT_KEY, batch().checkpoint.unwrap().encode())
                .unwrap();
            store.flush().unwrap();
            drop((old, store));

            drop(SledStore::open(&path).unwrap());
            store = SledStore::open(&path).unwrap();
            assert_eq!(store.checkpoint().unwrap(), batch().checkpoint);
            assert_eq!(store.keys(b"i", b"i", usize::MAX).unwrap().len() as u64, count);
            assert_eq!(store.get(&inspection_key(7)).unwrap().unwrap(), count.to_be_bytes());
            assert!(!store.db.tree_names().contains(&UNPACKED_TREE.into()));
        }
    }

    #[test]
    fn damaged_store_is_moved_aside() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("sled");
        let store = SledStore::open(&path).unwrap();
        store.apply(batch()).unwrap();
        store.flush().unwrap();
        drop(store);
        std::fs::remove_file(path.join("db")).unwrap();
        std::fs::create_dir(path.join("db")).unwrap();

        let store = SledStore::open(&path).unwrap();
        assert_eq!(store.checkpoint().unwrap(), None);
        assert!(folder.path().join("sled.damaged-1").exists());
    }

    #[test]
    fn store_marked_as_damaged_is_moved_aside_on_open() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("sled");
        let store = SledStore::open(&path).unwrap();
        store.apply(batch()).unwrap();
        store.flush().unwrap();
        drop(store);
        mark_damaged(&path);

        let store = SledStore::open(&path).unwrap();
        assert_eq!(store.checkpoint().unwrap(), None);
        drop(store);
        SledStore::open(&path).unwrap();
        assert!(folder.path().join("sled.damaged-1").exists());
        assert!(!folder.path().join("sled.damaged-2").exists());
    }

    #[test]
    fn open_waits_for_a_briefly_locked_store() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("sled");
        let store = SledStore::open(&path).unwrap();
        store.apply(batch()).unwrap();
        store.flush().unwrap();
        let second = std::thread::spawn({
            let path = path.clone();
            move || SledStore::open(&path).unwrap()
        });
        // The second open succeeds after this drop, whether or not it has already hit the lock.
        std::thread::yield_now();
        drop(store);
        assert_eq!(second.join().unwrap().checkpoint().unwrap(), batch().checkpoint);
        assert!(!folder.path().join("sled.damaged-1").exists());
    }
}
