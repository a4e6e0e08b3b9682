//! A file format of checksummed chunks, written and read in one pass with bounded memory.
//!
//! ```text
//! any number of   u32 length, not 0   u32 CRC-32 (IEEE) of the bytes   bytes
//! u32 0
//! 32 bytes SHA-256 of all preceding bytes
//! ```
//! Integers are big-endian. The CRCs detect and locate corruption early; the SHA-256 detects removed, reordered or
//! replaced chunks.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use sha2::{Digest as _, Sha256};

use crate::storage::disk::{Disk, DiskFile};
use crate::storage::encoding::invalid;

pub(crate) const MAX_CHUNK_BYTES: usize = 1 << 20;
const HEADER_BYTES: usize = 8;
const DIGEST_BYTES: usize = 32;

/// Writes a chunked file.
pub(crate) struct ChunkWriter<'a> {
    file: Box<dyn DiskFile + 'a>,
    /// The chunk being filled.
    chunk: Vec<u8>,
    hasher: Sha256,
}

struct MemoryFile<'a>(&'a mut Vec<u8>);

impl DiskFile for MemoryFile<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> ChunkWriter<'a> {
    /// Creates a writer that appends the file's content to `content`.
    pub(crate) fn in_memory(content: &'a mut Vec<u8>) -> Self {
        Self::new(Box::new(MemoryFile(content)))
    }

    /// Creates a writer. The file must be empty.
    pub(crate) fn new(file: Box<dyn DiskFile + 'a>) -> Self {
        ChunkWriter {
            file,
            chunk: Vec::new(),
            hasher: Sha256::new(),
        }
    }

    pub(crate) fn write(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let (fitting, rest) = bytes.split_at(bytes.len().min(MAX_CHUNK_BYTES - self.chunk.len()));
            self.chunk.extend_from_slice(fitting);
            bytes = rest;
            if self.chunk.len() == MAX_CHUNK_BYTES {
                self.end_chunk()?;
            }
        }
        Ok(())
    }

    /// Writes out the current chunk, so that the next write starts a new one.
    pub(crate) fn end_chunk(&mut self) -> io::Result<()> {
        if self.chunk.is_empty() {
            return Ok(());
        }
        let mut header = [0; HEADER_BYTES];
        header[..4].copy_from_slice(&(self.chunk.len() as u32).to_be_bytes());
        header[4..].copy_from_slice(&crc32fast::hash(&self.chunk).to_be_bytes());
        for bytes in [&header[..], &self.chunk] {
            self.hasher.update(bytes);
            self.file.write(bytes)?;
        }
        self.chunk.clear();
        Ok(())
    }

    /// Writes the trailer and syncs the file.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.end_chunk()?;
        let end = [0; 4];
        self.hasher.update(end);
        self.file.write(&end)?;
        self.file.write(&self.hasher.finalize())?;
        // `mutant!` injects a deliberate bug for mutation testing. Production evaluates only the last argument.
        portcullis_domain::mutant!(SnapshotUnsynced, Ok(()), self.file.sync())
    }
}

enum Source {
    File(Arc<dyn Disk>, PathBuf),
    Memory(Bytes),
}

/// Reads and verifies a chunked file.
pub(crate) struct ChunkReader {
    source: Source,
    offset: u64,
    hasher: Sha256,
}

impl ChunkReader {
    pub(crate) fn new(disk: Arc<dyn Disk>, path: &Path) -> Self {
        Self::from_source(Source::File(disk, path.to_owned()))
    }

    /// Creates a reader of a file's `content`.
    pub(crate) fn in_memory(content: Bytes) -> Self {
        Self::from_source(Source::Memory(content))
    }

    fn from_source(source: Source) -> Self {
        ChunkReader {
            source,
            offset: 0,
            hasher: Sha256::new(),
        }
    }

    /// The size of the whole file in bytes.
    pub(crate) fn file_len(&self) -> io::Result<usize> {
        match &self.source {
            Source::File(disk, path) => usize::try_from(disk.len(path)?).map_err(io::Error::other),
            Source::Memory(content) => Ok(content.len()),
        }
    }

    /// Returns the next chunk, or `None` at the end of the file once the SHA-256 has been verified.
    ///
    /// # Errors
    /// Fails on an I/O error, or with `InvalidData` if the file is corrupt.
    pub(crate) fn next_chunk(&mut self) -> io::Result<Option<Bytes>> {
        let at = self.offset;
        let bytes: Bytes = match &self.source {
            Source::File(disk, path) => disk.read_at(path, at, HEADER_BYTES + MAX_CHUNK_BYTES)?.into(),
            Source::Memory(content) => content.slice(at as usize..),
        };
        let truncated = || invalid(format!("it is truncated after byte {at}"));
        let length = match bytes.first_chunk::<4>() {
            Some(length) => u32::from_be_bytes(*length) as usize,
            None => return Err(truncated()),
        };
        if length == 0 {
            self.hasher.update([0; 4]);
            let digest = self.hasher.clone().finalize();
            return match &bytes[4..] {
                rest if rest.len() < DIGEST_BYTES => Err(truncated()),
                rest if rest[..DIGEST_BYTES] != digest[..] => {
                    Err(invalid("the trailing SHA-256 does not match its content"))
                }
                rest if rest.len() > DIGEST_BYTES => Err(invalid("it has trailing bytes")),
                _ => Ok(None),
            };
        }
        if length > MAX_CHUNK_BYTES {
            return Err(invalid(format!("byte {at} is not the start of a chunk")));
        }
        let Some(chunk) = bytes.get(HEADER_BYTES..HEADER_BYTES + length) else {
            return Err(truncated());
        };
        let crc = crc32fast::hash(chunk).to_be_bytes();
        if bytes[4..HEADER_BYTES] != crc {
            return Err(invalid(format!("the CRC of the chunk at byte {at} is wrong")));
        }
        self.hasher.update(&bytes[..HEADER_BYTES + length]);
        self.offset += (HEADER_BYTES + length) as u64;
        Ok(Some(bytes.slice(HEADER_BYTES..HEADER_BYTES + length)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::disk::StdDisk;

    fn read(path: &Path) -> io::Result<Vec<Bytes>> {
        let mut reader = ChunkReader::new(Arc::new(StdDisk), path);
        std::iter::from_fn(|| reader.next_chunk().transpose()).collect()
    }

    #[test]
    fn round_trips_and_detects_corruption() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let mut writer = ChunkWriter::new(StdDisk.create(&path).unwrap());
        writer.write(b"head").unwrap();
        writer.end_chunk().unwrap();
        let body: Vec<u8> = (0..MAX_CHUNK_BYTES + 5000).map(|i| (i % 251) as u8).collect();
        for part in body.chunks(70_000) {
            writer.write(part).unwrap();
        }
        writer.finish().unwrap();
        let chunks = read(&path).unwrap();
        assert_eq!(&chunks[0][..], b"head");
        assert_eq!(chunks[1].len(), MAX_CHUNK_BYTES);
        assert_eq!(chunks[1..].concat(), body);

        let intact = std::fs::read(&path).unwrap();
        let assert_rejected = |bytes: &[u8]| {
            std::fs::write(&path, bytes).unwrap();
            assert_eq!(read(&path).unwrap_err().kind(), io::ErrorKind::InvalidData);
        };
        for at in (0..intact.len()).step_by(9973).chain(intact.len() - 40..intact.len()) {
            let mut changed = intact.clone();
            changed[at] ^= 1;
            assert_rejected(&changed);
            assert_rejected(&intact[..at]);
        }
        assert_rejected(&[&intact[..], b"x"].concat());
        // Swap two chunks, each with a valid CRC.
        let second_chunk_at = 8 + 4;
        let mut swapped = intact[second_chunk_at..second_chunk_at + 8 + MAX_CHUNK_BYTES].to_vec();
        swapped.extend(&intact[..second_chunk_at]);
        swapped.extend(&intact[second_chunk_at + 8 + MAX_CHUNK_BYTES..]);
        assert_rejected(&swapped);
    }
}
