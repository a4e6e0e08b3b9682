//! The file system abstraction.
//!
//! The Raft log, snapshots, bundles and meta files go through [`Disk`], so that a simulation can drop writes that were
//! not fsynced. Only sled does its own I/O.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The file system operations needed for durable storage. All calls block.
pub trait Disk: fmt::Debug + Send + Sync + 'static {
    /// Creates a directory and its parents.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Returns the sorted names of the files in a directory.
    fn list(&self, path: &Path) -> io::Result<Vec<String>>;
    /// Reads a whole file.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>>;
    /// Reads `length` bytes from `offset`, or fewer at the end of the file.
    fn read_at(&self, path: &Path, offset: u64, length: usize) -> io::Result<Vec<u8>>;
    /// Returns the length of a file in bytes.
    fn len(&self, path: &Path) -> io::Result<u64>;
    /// Returns whether a file or directory exists.
    fn exists(&self, path: &Path) -> bool;
    /// Creates an empty file, replacing any existing one.
    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;
    /// Opens a file for random-access reads and writes, creating it if needed.
    fn open(&self, path: &Path) -> io::Result<Arc<dyn RandomAccess>>;
    /// Opens an existing file for reading. Works on a read-only mount.
    fn open_to_read(&self, path: &Path) -> io::Result<Arc<dyn RandomAccess>> {
        self.open(path)
    }
    /// Like [`open`](Disk::open), but preallocates `length` bytes of zeros, so that later writes need no block
    /// allocation.
    fn zeros(&self, path: &Path, length: u64) -> io::Result<Arc<dyn RandomAccess>> {
        let file = self.open(path)?;
        write_zeros(&*file, length, &vec![0; ZERO_CHUNK_BYTES.min(length as usize)], || ())?;
        Ok(file)
    }
    /// Renames a file, replacing any existing destination.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file.
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Makes creations, renames and removals in a directory durable.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;
    /// Locks a file exclusively until the guard is dropped, creating the file if needed. Fails with `WouldBlock` if
    /// this or another process holds the lock.
    fn lock(&self, path: &Path) -> io::Result<Lock>;

    /// Returns whether the files are visible to libraries that do their own I/O. False for a simulated disk.
    fn is_real(&self) -> bool {
        false
    }

    /// Returns the available and total bytes of the file system that holds a directory. The default is unlimited.
    fn space(&self, _folder: &Path) -> io::Result<(u64, u64)> {
        Ok((u64::MAX, u64::MAX))
    }

    /// Writes a file atomically and durably: writes a temporary file, fsyncs it, renames it, and fsyncs the directory.
    fn publish(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        let temporary = temporary_name(path);
        let written = self.create(&temporary).and_then(|mut file| {
            file.write(content)?;
            file.sync()
        });
        if let Err(error) = written.and_then(|()| self.rename(&temporary, path)) {
            // If this fails, the temporary file is removed at the next start.
            let _ = self.remove(&temporary);
            return Err(error);
        }
        match path.parent() {
            Some(folder) => self.sync_dir(folder),
            None => Ok(()),
        }
    }
}

/// Size of each write during preallocation.
const ZERO_CHUNK_BYTES: usize = 512 << 10;
/// Required alignment of buffers and file offsets for direct I/O.
const BLOCK_BYTES: usize = 4096;
/// Caps the pause between preallocation writes. The pause is proportional to the duration of the last write, so a disk
/// stall would otherwise make it far too long.
const MAX_PAUSE: Duration = Duration::from_millis(10);

fn write_zeros(file: &dyn RandomAccess, length: u64, zeros: &[u8], mut after_write: impl FnMut()) -> io::Result<()> {
    let mut offset = 0;
    while offset < length {
        let n = (length - offset).min(zeros.len() as u64);
        file.write_at(offset, &zeros[..n as usize])?;
        after_write();
        offset += n;
    }
    Ok(())
}

/// Opens a file for direct I/O, which bypasses the page cache.
#[cfg(target_os = "linux")]
fn open_direct(path: &Path) -> io::Result<File> {
    use std::os::unix::fs::OpenOptionsExt;

    let flags = rustix::fs::OFlags::DIRECT.bits() as i32;
    File::options().write(true).custom_flags(flags).open(path)
}

#[cfg(not(target_os = "linux"))]
fn open_direct(_: &Path) -> io::Result<File> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Holds a lock until it is dropped.
pub struct Lock {
    _held: Box<dyn Send + Sync>,
}

impl Lock {
    /// Wraps a guard that releases the lock when dropped.
    pub fn new(held: impl Send + Sync + 'static) -> Self {
        Lock { _held: Box::new(held) }
    }
}

impl fmt::Debug for Lock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Lock")
    }
}

/// A file that is being written.
pub trait DiskFile: Send {
    /// Appends bytes.
    fn write(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Blocks until all written data is durable.
    fn sync(&mut self) -> io::Result<()>;
}

/// A random-access file that threads can share. The handle stays valid after the file is renamed or removed.
pub trait RandomAccess: Send + Sync {
    /// Reads `length` bytes from `offset`, or fewer at the end of the file.
    fn read_at(&self, offset: u64, length: usize) -> io::Result<Vec<u8>>;
    /// Writes all bytes at `offset`, extending the file if needed.
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()>;
    /// Blocks until all written data and the file's length are durable.
    fn sync_data(&self) -> io::Result<()>;
}

/// Suffix of incomplete files, which are removed at startup.
pub(crate) const TEMP_SUFFIX: &str = ".tmp";

/// Returns a temporary path that is unique within this process, because two writers may publish the same file
/// concurrently.
pub(crate) fn temporary_name(path: &Path) -> std::path::PathBuf {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{}{TEMP_SUFFIX}", NEXT.fetch_add(1, Ordering::Relaxed)));
    name.into()
}

/// The real file system.
#[derive(Debug, Clone, Copy, Default)]
pub struct StdDisk;

impl Disk for StdDisk {
    fn is_real(&self) -> bool {
        true
    }

    fn space(&self, folder: &Path) -> io::Result<(u64, u64)> {
        let disk = rustix::fs::statvfs(folder)?;
        Ok((disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(path)? {
            // This crate creates only UTF-8 names, so skip any others.
            if let Ok(name) = entry?.file_name().into_string() {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        fs::read(path)
    }

    fn read_at(&self, path: &Path, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let mut file = File::open(path)?;
        file.seek(SeekFrom::Start(offset))?;
        let mut bytes = Vec::with_capacity(length);
        file.take(length as u64).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn len(&self, path: &Path) -> io::Result<u64> {
        Ok(fs::metadata(path)?.len())
    }

    fn exists(&self, path: &Path) -> bool {
        path.exists()
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(File::create(path)?))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn RandomAccess>> {
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)?;
        Ok(Arc::new(file))
    }

    fn open_to_read(&self, path: &Path) -> io::Result<Arc<dyn RandomAccess>> {
        Ok(Arc::new(File::open(path)?))
    }

    /// Uses direct I/O where supported, because copying zeros into the page cache is too slow for a busy log. Pauses
    /// after each chunk, so that a log sync does not queue behind the whole preallocation.
    fn zeros(&self, path: &Path, length: u64) -> io::Result<Arc<dyn RandomAccess>> {
        let file = self.open(path)?;
        let zeros = vec![0; ZERO_CHUNK_BYTES.min(length as usize) + BLOCK_BYTES];
        let aligned_start = zeros.as_ptr().align_offset(BLOCK_BYTES).min(BLOCK_BYTES);
        let zeros = &zeros[aligned_start..aligned_start + ZERO_CHUNK_BYTES.min(length as usize)];
        let mut chunk_started = Instant::now();
        let pause = || {
            std::thread::sleep((chunk_started.elapsed() * 2).min(MAX_PAUSE));
            chunk_started = Instant::now();
        };
        // Fall back to buffered I/O. Some file systems reject direct I/O on open, others on write.
        if open_direct(path)
            .and_then(|direct| write_zeros(&direct, length, zeros, pause))
            .is_err()
        {
            write_zeros(&*file, length, zeros, || ())?;
        }
        Ok(file)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        File::open(path)?.sync_all()
    }

    fn lock(&self, path: &Path) -> io::Result<Lock> {
        let file = File::options().create(true).truncate(false).write(true).open(path)?;
        file.try_lock()?;
        Ok(Lock::new(file))
    }
}

impl DiskFile for File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_all(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.sync_data()
    }
}

impl RandomAccess for File {
    fn read_at(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        let mut filled = 0;
        while filled < length {
            match FileExt::read_at(self, &mut bytes[filled..], offset + filled as u64) {
                Ok(0) => break,
                Ok(n) => filled += n,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        bytes.truncate(filled);
        Ok(bytes)
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.write_all_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        File::sync_data(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preallocated_file_is_zeroed_and_writable() {
        let folder = tempfile::tempdir().unwrap();
        // One block, several chunks, and an unaligned length that direct I/O rejects.
        for length in [BLOCK_BYTES, 2 * ZERO_CHUNK_BYTES + BLOCK_BYTES, 1000] {
            let path = folder.path().join(length.to_string());
            let file = StdDisk.zeros(&path, length as u64).unwrap();
            file.write_at(3, b"log").unwrap();
            let mut expected = vec![0; length];
            expected[3..6].copy_from_slice(b"log");
            assert_eq!(StdDisk.read(&path).unwrap(), expected);
        }
    }
}
