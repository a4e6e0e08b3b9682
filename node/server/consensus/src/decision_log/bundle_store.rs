//! On-disk storage of bundles, which are files of 4096 decision log entries (leaves). Tracks which bundles are present
//! and their Merkle roots, and reads them one page of 256 leaves at a time.
//!
//! The roots of all full bundles are held in memory (32 bytes per 4096 leaves). They come from snapshots and applied
//! entries, never from the files, so every file is verified against this replica's own ledger.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use portcullis_domain::id::Digest;

use crate::decision_log::bundle::{BUNDLE_LEAVES, Bundle, BundleHeader, HEADER_BYTES, PAGE_LEAVES};
use crate::storage::disk::{Disk, temporary_name};
use crate::storage::encoding::invalid;
use crate::storage::remedy::remedy;

const MAX_CACHED_PAGES: usize = 64;

/// A directory of bundle files with a page cache.
#[derive(Debug)]
pub(crate) struct BundleStore {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    inventory: Mutex<Inventory>,
    cache: Mutex<VecDeque<(u64, Arc<Vec<Bytes>>)>>,
}

#[derive(Debug, Default)]
struct Inventory {
    /// Root of each full bundle, by number.
    roots: Vec<Digest>,
    /// Numbers of the bundles on disk.
    present: BTreeSet<u64>,
    /// All bundles below this number are present, so the search for missing bundles starts here.
    present_below: u64,
    /// A description of the fault for each bundle whose last read failed.
    faults: BTreeMap<u64, String>,
}

impl BundleStore {
    /// Lists the directory without reading any file. Bundles are verified when they are read.
    pub(crate) fn open(disk: Arc<dyn Disk>, folder: PathBuf) -> io::Result<Self> {
        let present = disk
            .list(&folder)?
            .iter()
            .filter_map(|name| Bundle::parse_file_name(name))
            .collect();
        Ok(BundleStore {
            disk,
            folder,
            inventory: Mutex::new(Inventory {
                present,
                ..Inventory::default()
            }),
            cache: Mutex::default(),
        })
    }

    fn inventory(&self) -> MutexGuard<'_, Inventory> {
        // Poisoning can be ignored, because no update can panic halfway.
        self.inventory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns how many full bundles are known, whether they are on disk or still have to be fetched. The next bundle
    /// to write gets this number.
    pub(crate) fn count(&self) -> u64 {
        self.inventory().roots.len() as u64
    }

    /// Replaces the roots with those from a snapshot.
    pub(crate) fn reset(&self, roots: Vec<Digest>) {
        let mut inventory = self.inventory();
        inventory.roots = roots;
        inventory.present_below = 0;
    }

    /// Returns the roots of up to `count` bundles, starting at bundle 0.
    pub(crate) fn roots(&self, count: u64) -> Vec<Digest> {
        let inventory = self.inventory();
        let count = inventory.roots.len().min(count as usize);
        inventory.roots[..count].to_vec()
    }

    /// Returns the root of a full bundle.
    pub(crate) fn root(&self, number: u64) -> Option<Digest> {
        self.inventory().roots.get(number as usize).copied()
    }

    pub(crate) fn contains(&self, number: u64) -> bool {
        self.inventory().present.contains(&number)
    }

    /// Returns the first contiguous range of missing bundles, limited to `max` bundles.
    pub(crate) fn first_missing_range(&self, max: u64) -> std::ops::Range<u64> {
        let mut inventory = self.inventory();
        let count = inventory.roots.len() as u64;
        while inventory.present_below < count && inventory.present.contains(&inventory.present_below) {
            inventory.present_below += 1;
        }
        let first = inventory.present_below;
        let end = inventory.present.range(first..).next().copied().unwrap_or(count);
        first..end.min(count).min(first.saturating_add(max))
    }

    /// Returns the number of known bundles that are not on disk.
    pub(crate) fn missing_count(&self) -> u64 {
        let inventory = self.inventory();
        let count = inventory.roots.len() as u64;
        count - inventory.present.range(..count).count() as u64
    }

    /// Appends the roots of newly durable bundles, skipping any that a concurrently installed snapshot has already
    /// added.
    pub(crate) fn append_roots(&self, written: &[(u64, Digest)]) {
        let mut inventory = self.inventory();
        for (number, root) in written {
            if *number == inventory.roots.len() as u64 {
                inventory.roots.push(*root);
            }
        }
    }

    /// Writes bundles durably, with one sync per file and one for the directory. Skips bundles that are already
    /// present.
    pub(crate) fn write(&self, bundles: &[Bundle]) -> io::Result<()> {
        let mut temp_paths = Vec::new();
        let written = self.write_all(bundles, &mut temp_paths);
        if written.is_err() {
            for file in temp_paths {
                // Best effort: leftover files are removed at the next startup.
                let _ = self.disk.remove(&file);
            }
        }
        written
    }

    fn write_all(&self, bundles: &[Bundle], temp_paths: &mut Vec<PathBuf>) -> io::Result<()> {
        let write_error = |path: &Path| {
            let path = path.to_owned();
            move |error: io::Error| with_context(&error, "cannot be written", &path)
        };
        let mut destinations = Vec::new();
        let mut open_files = Vec::new();
        for bundle in bundles.iter().filter(|bundle| !self.contains(bundle.number)) {
            let path = self.path(bundle.number);
            let temp_path = temporary_name(&path);
            let mut file = self.disk.create(&temp_path).map_err(write_error(&path))?;
            temp_paths.push(temp_path);
            file.write(&bundle.file).map_err(write_error(&path))?;
            open_files.push(file);
            destinations.push((bundle.number, path));
        }
        // Sync only after all files are written, so that the disk can flush them together.
        for (file, (_, path)) in open_files.iter_mut().zip(&destinations) {
            file.sync().map_err(write_error(path))?;
        }
        drop(open_files);
        for (temp_path, (_, path)) in temp_paths.iter().zip(&destinations) {
            self.disk.rename(temp_path, path).map_err(write_error(path))?;
        }
        if !destinations.is_empty() {
            self.disk.sync_dir(&self.folder).map_err(write_error(&self.folder))?;
        }
        self.inventory()
            .present
            .extend(destinations.iter().map(|(number, _)| *number));
        Ok(())
    }

    /// Returns a stored bundle's root according to its file header.
    pub(crate) fn root_on_disk(&self, number: u64) -> io::Result<Digest> {
        self.read_header(number).map(|header| header.root)
    }

    /// Returns the page that contains entry `leaf`. Its bundle must be present.
    pub(crate) fn page_of(&self, leaf: u64) -> io::Result<Arc<Vec<Bytes>>> {
        let page = leaf / PAGE_LEAVES;
        let cache = || self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, leaves)) = cache().iter().find(|(number, _)| *number == page) {
            return Ok(Arc::clone(leaves));
        }
        let number = leaf / BUNDLE_LEAVES;
        let header = self.read_header(number)?;
        if let Some(expected) = self.root(number)
            && header.root != expected
        {
            return Err(self.report_damage(number, &header.root_mismatch(&expected)));
        }
        let index = (leaf % BUNDLE_LEAVES / PAGE_LEAVES) as usize;
        let (offset, length) = header.page_extent(index);
        let path = self.path(number);
        let bytes = self
            .disk
            .read_at(&path, offset, length)
            .map_err(|error| with_context(&error, "cannot be read", &path))?;
        let leaves = header
            .decode_page(index, bytes.into())
            .map_err(|error| self.report_damage(number, &error))?;
        let leaves = Arc::new(leaves);
        let mut cache = cache();
        if cache.len() == MAX_CACHED_PAGES {
            cache.pop_back();
        }
        cache.push_front((page, Arc::clone(&leaves)));
        Ok(leaves)
    }

    /// Reads a bundle file, or returns `None` if it is not present. The caller must verify the content.
    pub(crate) fn read_file(&self, number: u64) -> io::Result<Option<Bytes>> {
        if !self.contains(number) {
            return Ok(None);
        }
        let path = self.path(number);
        let bytes = self
            .disk
            .read(&path)
            .map_err(|error| with_context(&error, "cannot be read", &path))?;
        Ok(Some(bytes.into()))
    }

    /// Reads a whole bundle and verifies it against the `expected` root.
    pub(crate) fn verify(&self, number: u64, expected: Digest) -> io::Result<Bundle> {
        let file = self.read_file(number)?.ok_or_else(|| {
            invalid(format!(
                "the decision-log bundle {} is missing; copy the file from another node (all nodes have the same one)",
                self.path(number).display()
            ))
        })?;
        Bundle::verify(number, expected, file).map_err(|error| self.report_damage(number, &error))
    }

    /// Records or clears a bundle's fault.
    pub(crate) fn set_fault(&self, number: u64, fault: Option<String>) {
        match fault {
            Some(fault) => self.inventory().faults.insert(number, fault),
            None => self.inventory().faults.remove(&number),
        };
    }

    /// Returns the first bundle known to be damaged or missing, with a description that includes its file name.
    pub(crate) fn first_fault(&self) -> Option<(u64, String)> {
        let inventory = self.inventory();
        let (number, fault) = inventory.faults.first_key_value()?;
        Some((*number, format!("{} {fault}", Bundle::file_name(*number))))
    }

    fn read_header(&self, number: u64) -> io::Result<BundleHeader> {
        let path = self.path(number);
        let bytes = self
            .disk
            .read_at(&path, 0, HEADER_BYTES)
            .map_err(|error| with_context(&error, "cannot be read", &path))?;
        BundleHeader::decode(number, &bytes).map_err(|error| self.report_damage(number, &error))
    }

    pub(crate) fn path(&self, number: u64) -> PathBuf {
        self.folder.join(Bundle::file_name(number))
    }

    fn report_damage(&self, number: u64, error: &io::Error) -> io::Error {
        self.set_fault(number, Some("fails its checksum".to_owned()));
        invalid(format!(
            "the decision-log bundle {} is damaged: {error}; move the file away and restart: the node then fetches it \
             from another node (all nodes have the same file; a single-node cluster needs it from a backup)",
            self.path(number).display()
        ))
    }
}

/// Adds the file path and a remedy to an I/O error.
fn with_context(error: &io::Error, problem: &str, path: &Path) -> io::Error {
    io::Error::new(
        error.kind(),
        format!(
            "the decision-log file {} {problem}: {error}; {}",
            path.display(),
            remedy(error)
        ),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::disk::StdDisk;
    use crate::storage::faulty_disk::{FaultyDisk, Operation};

    fn bundle(number: u64) -> Bundle {
        let leaves: Vec<Bytes> = (0..BUNDLE_LEAVES)
            .map(|leaf| Bytes::from(format!("leaf {}", number * BUNDLE_LEAVES + leaf)))
            .collect();
        Bundle::from_leaves(number, &leaves)
    }

    fn open(folder: &Path, disk: impl Disk) -> BundleStore {
        let bundles = BundleStore::open(Arc::new(disk), folder.to_owned()).unwrap();
        bundles.reset((0..3).map(|number| bundle(number).root).collect());
        bundles
    }

    #[test]
    fn batch_write_skips_existing_bundles() {
        let folder = tempfile::tempdir().unwrap();
        let bundles = open(folder.path(), StdDisk);
        bundles.write(&[bundle(1)]).unwrap();
        std::fs::write(bundles.path(1), b"not touched").unwrap();
        bundles.write(&[bundle(0), bundle(1), bundle(2)]).unwrap();
        assert_eq!(std::fs::read(bundles.path(1)).unwrap(), b"not touched");
        assert_eq!(bundles.missing_count(), 0);
        let reopened = open(folder.path(), StdDisk);
        assert!(reopened.first_missing_range(9).is_empty());
        assert_eq!(reopened.verify(2, bundle(2).root).unwrap(), bundle(2));
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 3);
    }

    #[test]
    fn reading_damaged_bundle_reports_cause_and_remedy() {
        let folder = tempfile::tempdir().unwrap();
        open(folder.path(), StdDisk).write(&[bundle(0), bundle(1)]).unwrap();
        let file = open(folder.path(), StdDisk).path(1);
        let intact = std::fs::read(&file).unwrap();
        let mut flipped = intact.clone();
        flipped[HEADER_BYTES + 100] ^= 1;
        let foreign = {
            let leaves: Vec<Bytes> = (0..BUNDLE_LEAVES).map(|_| Bytes::from_static(b"another log")).collect();
            Bundle::from_leaves(1, &leaves).file
        };
        for (bytes, cause) in [
            (&flipped[..], "do not have the root"),
            (&intact[..HEADER_BYTES + 100], "bytes left"),
            (&intact[..100], "cut off"),
            (&[][..], "cut off"),
            (&foreign[..], "but the log expects"),
            (
                &std::fs::read(open(folder.path(), StdDisk).path(0)).unwrap()[..],
                "bundle 0, not 1",
            ),
        ] {
            std::fs::write(&file, bytes).unwrap();
            let error = open(folder.path(), StdDisk)
                .page_of(BUNDLE_LEAVES + 1)
                .unwrap_err()
                .to_string();
            assert!(
                error.contains("1.bundle is damaged") && error.contains(cause) && error.contains("move the file away"),
                "{error}"
            );
        }
    }

    #[test]
    fn disk_errors_include_remedy_and_leave_no_partial_files() {
        use io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem, StorageFull};
        for (operation, kind, advice) in [
            (Operation::Write, StorageFull, "free space"),
            (Operation::Sync, StorageFull, "free space"),
            (Operation::Rename, ReadOnlyFilesystem, "mount it writable"),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let bundles = open(folder.path(), FaultyDisk(operation, kind));
            let error = bundles.write(&[bundle(0), bundle(1)]).unwrap_err();
            assert_eq!(error.kind(), kind);
            assert!(
                error.to_string().contains(advice) && error.to_string().contains("0.bundle"),
                "{error}"
            );
            assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "{operation:?}");
            assert_eq!(bundles.missing_count(), 3);
        }
        let folder = tempfile::tempdir().unwrap();
        open(folder.path(), StdDisk).write(&[bundle(0)]).unwrap();
        let failing = open(folder.path(), FaultyDisk(Operation::Read, PermissionDenied));
        let error = failing.page_of(5).unwrap_err().to_string();
        assert!(error.contains("owner and permissions"), "{error}");
        std::fs::remove_file(failing.path(0)).unwrap();
        let error = open(folder.path(), StdDisk)
            .verify(0, bundle(0).root)
            .unwrap_err()
            .to_string();
        assert!(error.contains("0.bundle is missing"), "{error}");
    }
}
