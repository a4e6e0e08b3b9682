//! An in-memory file system that tracks which data would survive a power loss.
//!
//! It follows a strict reading of POSIX. A file's content and length are durable once the file is synced. A create,
//! remove or rename is durable once its directory is synced. Unsynced changes may survive fully, partly or not at all:
//! any subset of a file's sectors, and any prefix of the directory changes.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::sync::Arc;

use rand::{Rng, RngExt};
use rustix::io::{Errno, Result};

/// The size of an atomic disk write, in bytes.
pub const SECTOR: usize = 512;
const PAGE_BYTES: usize = 4096;

/// An inode number.
pub type Ino = u64;
/// The root directory.
pub const ROOT: Ino = 1;

/// How a power loss affects unsynced changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    /// All unsynced changes are lost.
    Everything,
    /// A random subset of the sectors and a random prefix of the directory changes survive.
    Torn,
}

/// A file system image that stores both the current and the durable state.
#[derive(Debug)]
pub struct Image {
    nodes: BTreeMap<Ino, Node>,
    next_ino: Ino,
    /// Directory changes that have not been synced, oldest first.
    unsynced: Vec<DirChange>,
    ignore_syncs: bool,
    syncs: u64,
}

#[derive(Debug)]
enum Node {
    File(File),
    Directory(Directory),
}

#[derive(Debug, Default)]
struct File {
    current: Content,
    durable: Content,
    /// Pages that may differ between `current` and `durable`.
    dirty_pages: BTreeSet<u64>,
}

#[derive(Debug, Default, Clone)]
struct Content {
    length: u64,
    /// Pages that are not all zero.
    pages: BTreeMap<u64, Arc<[u8; PAGE_BYTES]>>,
}

#[derive(Debug, Default)]
struct Directory {
    current: BTreeMap<OsString, Ino>,
    durable: BTreeMap<OsString, Ino>,
}

/// A directory change: a removal (`from` only), a creation (`to` only) or a rename (both).
#[derive(Debug)]
struct DirChange {
    /// The entry to remove: its parent directory and its name.
    from: Option<(Ino, OsString)>,
    /// The entry to add: its parent directory, its name and the inode that it points to.
    to: Option<(Ino, OsString, Ino)>,
}

/// Metadata of a file or directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stat {
    /// The inode number.
    pub ino: Ino,
    /// Whether this is a directory.
    pub folder: bool,
    /// The file size in bytes, or the number of directory entries.
    pub length: u64,
    /// Allocated bytes, excluding holes.
    pub kept: u64,
}

impl Default for Image {
    fn default() -> Self {
        Self {
            nodes: BTreeMap::from([(ROOT, Node::Directory(Directory::default()))]),
            next_ino: ROOT + 1,
            unsynced: Vec::new(),
            ignore_syncs: false,
            syncs: 0,
        }
    }
}

impl Image {
    /// Sets whether syncs report success without making anything durable.
    pub fn set_ignore_syncs(&mut self, ignore: bool) {
        self.ignore_syncs = ignore;
    }

    /// Returns the number of file and directory syncs requested.
    pub fn syncs(&self) -> u64 {
        self.syncs
    }

    /// Returns the metadata of a file or directory.
    ///
    /// # Errors
    /// Fails if the inode does not exist. The other methods also fail if given a directory instead of a file, or vice
    /// versa.
    pub fn stat(&self, ino: Ino) -> Result<Stat> {
        let (folder, length, allocated) = match self.nodes.get(&ino).ok_or(Errno::NOENT)? {
            Node::File(file) => (false, file.current.length, file.current.pages.len() * PAGE_BYTES),
            Node::Directory(folder) => (true, folder.current.len() as u64, 0),
        };
        Ok(Stat {
            ino,
            folder,
            length,
            kept: allocated as u64,
        })
    }

    /// Resolves a directory entry to its inode.
    ///
    /// # Errors
    /// Fails if the entry does not exist.
    pub fn lookup(&self, dir: Ino, name: &OsStr) -> Result<Ino> {
        self.directory(dir)?.current.get(name).copied().ok_or(Errno::NOENT)
    }

    /// Lists the entries of a directory.
    ///
    /// # Errors
    /// Fails if the directory does not exist.
    pub fn read_dir(&self, dir: Ino) -> Result<Vec<(OsString, Stat)>> {
        let dir = self.directory(dir)?;
        dir.current
            .iter()
            .map(|(name, ino)| Ok((name.clone(), self.stat(*ino)?)))
            .collect()
    }

    /// Creates an empty file or directory.
    ///
    /// # Errors
    /// Fails if the name already exists or the parent directory does not.
    pub fn create(&mut self, dir: Ino, name: &OsStr, is_dir: bool) -> Result<Ino> {
        if self.directory(dir)?.current.contains_key(name) {
            return Err(Errno::EXIST);
        }
        let ino = self.next_ino;
        self.next_ino += 1;
        let node = match is_dir {
            true => Node::Directory(Directory::default()),
            false => Node::File(File::default()),
        };
        self.nodes.insert(ino, node);
        self.apply_change(DirChange {
            from: None,
            to: Some((dir, name.to_owned(), ino)),
        });
        Ok(ino)
    }

    /// Removes a directory entry. The file remains readable through open handles.
    ///
    /// # Errors
    /// Fails if the entry is missing, does not match `is_dir`, or is a non-empty directory.
    pub fn remove(&mut self, dir: Ino, name: &OsStr, is_dir: bool) -> Result<()> {
        let ino = self.lookup(dir, name)?;
        match (&self.nodes[&ino], is_dir) {
            (Node::Directory(inner), true) if !inner.current.is_empty() => {
                return Err(Errno::NOTEMPTY);
            }
            (Node::Directory(_), false) => return Err(Errno::ISDIR),
            (Node::File(_), true) => return Err(Errno::NOTDIR),
            _ => {}
        }
        self.apply_change(DirChange {
            from: Some((dir, name.to_owned())),
            to: None,
        });
        Ok(())
    }

    /// Renames a file or directory, replacing any existing target.
    ///
    /// # Errors
    /// Fails if the source does not exist or the target is a non-empty directory.
    pub fn rename(&mut self, from: (Ino, &OsStr), to: (Ino, &OsStr)) -> Result<()> {
        let ino = self.lookup(from.0, from.1)?;
        self.directory(to.0)?;
        if let Ok(existing) = self.lookup(to.0, to.1)
            && matches!(&self.nodes[&existing], Node::Directory(inner) if !inner.current.is_empty())
        {
            return Err(Errno::NOTEMPTY);
        }
        self.apply_change(DirChange {
            from: Some((from.0, from.1.to_owned())),
            to: Some((to.0, to.1.to_owned(), ino)),
        });
        Ok(())
    }

    /// Reads `length` bytes at `offset`, or fewer at the end of the file.
    ///
    /// # Errors
    /// Fails if the file does not exist.
    pub fn read(&self, ino: Ino, offset: u64, length: usize) -> Result<Vec<u8>> {
        let Some(Node::File(file)) = self.nodes.get(&ino) else {
            return Err(Errno::NOENT);
        };
        Ok(file.current.read(offset, length))
    }

    /// Returns whether writing `length` bytes at `offset` would allocate new pages.
    ///
    /// # Errors
    /// Fails if the file does not exist.
    pub fn needs_new_pages(&self, ino: Ino, offset: u64, length: usize) -> Result<bool> {
        let Some(Node::File(file)) = self.nodes.get(&ino) else {
            return Err(Errno::NOENT);
        };
        let last = offset.saturating_add(length as u64).saturating_sub(1) / PAGE_BYTES as u64;
        let mut pages = offset / PAGE_BYTES as u64..=last;
        Ok(length > 0 && pages.any(|page| !file.current.pages.contains_key(&page)))
    }

    /// Writes at `offset`, extending the file if necessary.
    ///
    /// # Errors
    /// Fails if the file does not exist.
    pub fn write(&mut self, ino: Ino, offset: u64, bytes: &[u8]) -> Result<()> {
        let file = self.file(ino)?;
        file.dirty_pages.extend(file.current.write(offset, bytes));
        Ok(())
    }

    /// Truncates a file, or extends it with zeros.
    ///
    /// # Errors
    /// Fails if the file does not exist.
    pub fn set_length(&mut self, ino: Ino, length: u64) -> Result<()> {
        let file = self.file(ino)?;
        file.dirty_pages.extend(file.current.set_length(length));
        Ok(())
    }

    /// Makes content and length of a file durable.
    ///
    /// # Errors
    /// Fails if the file does not exist.
    pub fn sync_file(&mut self, ino: Ino) -> Result<()> {
        self.syncs += 1;
        let ignore_syncs = self.ignore_syncs;
        let file = self.file(ino)?;
        if !ignore_syncs {
            for page in std::mem::take(&mut file.dirty_pages) {
                match file.current.pages.get(&page) {
                    Some(bytes) => file.durable.pages.insert(page, bytes.clone()),
                    None => file.durable.pages.remove(&page),
                };
            }
            file.durable.length = file.current.length;
        }
        Ok(())
    }

    /// Makes a directory's entries durable. A rename across directories becomes durable atomically.
    ///
    /// # Errors
    /// Fails if the directory does not exist.
    pub fn sync_dir(&mut self, ino: Ino) -> Result<()> {
        self.syncs += 1;
        self.directory(ino)?;
        if !self.ignore_syncs {
            let (synced, others) = std::mem::take(&mut self.unsynced)
                .into_iter()
                .partition::<Vec<_>, _>(|change| change.affects(ino));
            self.unsynced = others;
            for change in synced {
                self.make_durable(&change);
            }
        }
        Ok(())
    }

    /// Simulates a power loss. Durable data survives, and `loss` determines which unsynced changes also survive.
    pub fn lose_power(&mut self, loss: Loss, rng: &mut impl Rng) {
        let unsynced = std::mem::take(&mut self.unsynced);
        let surviving_changes = match loss {
            Loss::Everything => 0,
            Loss::Torn => rng.random_range(0..=unsynced.len()),
        };
        for change in &unsynced[..surviving_changes] {
            self.make_durable(change);
        }
        for node in self.nodes.values_mut() {
            match node {
                Node::Directory(dir) => dir.current = dir.durable.clone(),
                Node::File(file) => file.lose_power(loss, rng),
            }
        }
        // Drop the inodes that are no longer reachable from the root.
        let mut reachable = BTreeSet::from([ROOT]);
        let mut to_visit = vec![ROOT];
        while let Some(ino) = to_visit.pop() {
            if let Some(Node::Directory(dir)) = self.nodes.get(&ino) {
                to_visit.extend(dir.durable.values().copied().filter(|ino| reachable.insert(*ino)));
            }
        }
        self.nodes.retain(|ino, _| reachable.contains(ino));
    }

    fn directory(&self, ino: Ino) -> Result<&Directory> {
        match self.nodes.get(&ino).ok_or(Errno::NOENT)? {
            Node::Directory(dir) => Ok(dir),
            Node::File(_) => Err(Errno::NOTDIR),
        }
    }

    fn file(&mut self, ino: Ino) -> Result<&mut File> {
        match self.nodes.get_mut(&ino).ok_or(Errno::NOENT)? {
            Node::File(file) => Ok(file),
            Node::Directory(_) => Err(Errno::ISDIR),
        }
    }

    fn apply_change(&mut self, change: DirChange) {
        change.apply(&mut self.nodes, |dir| &mut dir.current);
        self.unsynced.push(change);
    }

    fn make_durable(&mut self, change: &DirChange) {
        change.apply(&mut self.nodes, |dir| &mut dir.durable);
    }
}

impl DirChange {
    fn affects(&self, dir: Ino) -> bool {
        self.from.as_ref().is_some_and(|(parent, _)| *parent == dir)
            || self.to.as_ref().is_some_and(|(parent, ..)| *parent == dir)
    }

    fn apply(&self, nodes: &mut BTreeMap<Ino, Node>, entries: fn(&mut Directory) -> &mut BTreeMap<OsString, Ino>) {
        if let Some((dir, name)) = &self.from
            && let Some(Node::Directory(dir)) = nodes.get_mut(dir)
        {
            entries(dir).remove(name);
        }
        if let Some((dir, name, ino)) = &self.to
            && let Some(Node::Directory(dir)) = nodes.get_mut(dir)
        {
            entries(dir).insert(name.clone(), *ino);
        }
    }
}

impl File {
    fn lose_power(&mut self, loss: Loss, rng: &mut impl Rng) {
        let dirty_pages = std::mem::take(&mut self.dirty_pages);
        if loss == Loss::Torn {
            // Vary the probability, so that files survive fully, partly or not at all.
            let survival_rate = [0.0, 0.1, 0.5, 0.9, 1.0][rng.random_range(0..5)];
            let length = match rng.random_bool(survival_rate) {
                true => self.current.length,
                false => self.durable.length,
            };
            for page in dirty_pages {
                let start = page * PAGE_BYTES as u64;
                let new = self.current.read_page(page);
                for sector in (0..PAGE_BYTES).step_by(SECTOR) {
                    if rng.random_bool(survival_rate) {
                        self.durable.write(start + sector as u64, &new[sector..sector + SECTOR]);
                    }
                }
            }
            self.durable.set_length(length);
        }
        self.current = self.durable.clone();
    }
}

impl Content {
    fn read_page(&self, page: u64) -> [u8; PAGE_BYTES] {
        self.pages.get(&page).map_or([0; PAGE_BYTES], |bytes| **bytes)
    }

    fn read(&self, offset: u64, length: usize) -> Vec<u8> {
        let end = self.length.min(offset.saturating_add(length as u64));
        let mut bytes = Vec::with_capacity(length);
        let mut position = offset;
        while position < end {
            let page_offset = usize::try_from(position % PAGE_BYTES as u64).expect("smaller than a page");
            let chunk_len = (PAGE_BYTES - page_offset).min(usize::try_from(end - position).unwrap_or(PAGE_BYTES));
            match self.pages.get(&(position / PAGE_BYTES as u64)) {
                Some(page) => bytes.extend_from_slice(&page[page_offset..page_offset + chunk_len]),
                None => bytes.resize(bytes.len() + chunk_len, 0),
            }
            position += chunk_len as u64;
        }
        bytes
    }

    /// Returns the numbers of the modified pages.
    fn write(&mut self, offset: u64, bytes: &[u8]) -> Vec<u64> {
        let mut touched = Vec::new();
        let mut written = 0;
        while written < bytes.len() {
            let position = offset + written as u64;
            let page_offset = usize::try_from(position % PAGE_BYTES as u64).expect("smaller than a page");
            let chunk_len = (PAGE_BYTES - page_offset).min(bytes.len() - written);
            let number = position / PAGE_BYTES as u64;
            let page = self.pages.entry(number).or_insert_with(|| Arc::new([0; PAGE_BYTES]));
            Arc::make_mut(page)[page_offset..page_offset + chunk_len]
                .copy_from_slice(&bytes[written..written + chunk_len]);
            if page.iter().all(|byte| *byte == 0) {
                self.pages.remove(&number);
            }
            touched.push(number);
            written += chunk_len;
        }
        self.length = self.length.max(offset + bytes.len() as u64);
        touched
    }

    /// Returns the numbers of the modified pages.
    fn set_length(&mut self, length: u64) -> Vec<u64> {
        let mut touched = Vec::new();
        if length < self.length {
            let first = length.div_ceil(PAGE_BYTES as u64);
            touched.extend(self.pages.split_off(&first).into_keys());
            let page_offset = usize::try_from(length % PAGE_BYTES as u64).expect("smaller than a page");
            let last = length / PAGE_BYTES as u64;
            if page_offset > 0
                && let Some(page) = self.pages.get_mut(&last)
            {
                Arc::make_mut(page)[page_offset..].fill(0);
                touched.push(last);
            }
        }
        self.length = length;
        touched
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    use super::*;

    fn rng() -> ChaCha8Rng {
        ChaCha8Rng::seed_from_u64(7)
    }

    fn name(text: &str) -> &OsStr {
        OsStr::new(text)
    }

    fn read_all(image: &Image, ino: Ino) -> Vec<u8> {
        let length = image.stat(ino).unwrap().length;
        image.read(ino, 0, usize::try_from(length).unwrap()).unwrap()
    }

    #[test]
    fn only_synced_data_in_a_synced_directory_survives_power_loss() {
        let mut image = Image::default();
        let kept = image.create(ROOT, name("kept"), false).unwrap();
        image.write(kept, 0, b"first").unwrap();
        image.sync_file(kept).unwrap();
        image.sync_dir(ROOT).unwrap();
        image.write(kept, 5, b" second").unwrap();
        let nameless = image.create(ROOT, name("nameless"), false).unwrap();
        image.write(nameless, 0, b"content without a durable name").unwrap();
        image.sync_file(nameless).unwrap();

        image.lose_power(Loss::Everything, &mut rng());
        assert_eq!(read_all(&image, kept), b"first");
        assert!(image.lookup(ROOT, name("nameless")).is_err());
    }

    #[test]
    fn rename_is_atomic_and_durable_only_after_a_directory_sync() {
        let mut image = Image::default();
        let [one, two] = ["one", "two"].map(|folder| image.create(ROOT, name(folder), true).unwrap());
        let file = image.create(one, name("a"), false).unwrap();
        for folder in [ROOT, one, two] {
            image.sync_dir(folder).unwrap();
        }
        image.rename((one, name("a")), (two, name("b"))).unwrap();
        image.lose_power(Loss::Everything, &mut rng());
        assert_eq!(image.lookup(one, name("a")).unwrap(), file);

        image.rename((one, name("a")), (two, name("b"))).unwrap();
        image.sync_dir(two).unwrap();
        image.lose_power(Loss::Everything, &mut rng());
        assert!(image.lookup(one, name("a")).is_err());
        assert_eq!(image.lookup(two, name("b")).unwrap(), file);
    }

    #[test]
    fn torn_writes_mix_old_and_new_sectors() {
        let mut seen = BTreeSet::new();
        for seed in 0..50 {
            let mut image = Image::default();
            let file = image.create(ROOT, name("log"), false).unwrap();
            image.write(file, 0, &[1; 8 * SECTOR]).unwrap();
            image.sync_file(file).unwrap();
            image.sync_dir(ROOT).unwrap();
            image.write(file, 0, &[2; 8 * SECTOR]).unwrap();
            image.lose_power(Loss::Torn, &mut ChaCha8Rng::seed_from_u64(seed));
            let content = read_all(&image, file);
            for sector in content.chunks(SECTOR) {
                assert!(sector.iter().all(|byte| *byte == sector[0]), "sector writes are atomic");
            }
            seen.insert(content.iter().filter(|byte| **byte == 2).count() / SECTOR);
        }
        assert!(seen.len() > 4, "{seen:?}");
        assert!(seen.contains(&0) && seen.contains(&8), "{seen:?}");
    }

    #[test]
    fn ignoring_syncs_loses_acknowledged_writes() {
        let mut image = Image::default();
        let file = image.create(ROOT, name("log"), false).unwrap();
        image.sync_dir(ROOT).unwrap();
        image.set_ignore_syncs(true);
        image.write(file, 0, b"acknowledged").unwrap();
        image.sync_file(file).unwrap();
        image.lose_power(Loss::Everything, &mut rng());
        assert_eq!(read_all(&image, file), b"");
    }

    #[test]
    fn reads_match_writes_across_pages_holes_and_truncations() {
        let mut image = Image::default();
        let file = image.create(ROOT, name("log"), false).unwrap();
        let mut model = Vec::new();
        let mut rng = rng();
        for _ in 0..300 {
            if rng.random_bool(0.2) {
                let length = rng.random_range(0..40_000);
                model.resize(length, 0);
                image.set_length(file, length as u64).unwrap();
            } else {
                let offset = rng.random_range(0..30_000);
                let bytes = vec![rng.random_range(0..3_u8); rng.random_range(1..9000)];
                if model.len() < offset + bytes.len() {
                    model.resize(offset + bytes.len(), 0);
                }
                model[offset..offset + bytes.len()].copy_from_slice(&bytes);
                image.write(file, offset as u64, &bytes).unwrap();
            }
            if rng.random_bool(0.3) {
                image.sync_file(file).unwrap();
                image.sync_dir(ROOT).unwrap();
                image.lose_power(Loss::Torn, &mut rng);
            }
            assert!(read_all(&image, file) == model);
        }
    }
}
