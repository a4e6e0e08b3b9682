//! The pack format: an append-only file of blobs.
//!
//! ```text
//! "PBLP"  u8 format  u64 number
//! any number of   u32 length   32 bytes SHA-256 of the content   u32 CRC-32 (IEEE) of length and SHA-256   content
//! ```
//! Integers are big-endian. In format 2 the content may be compressed (see `compression.rs`), and `length` is the
//! stored length. After a corrupt region, a reader finds the next record by searching for a header with a valid CRC, so
//! only the blobs in that region are lost.

use std::collections::HashMap;
use std::io;
use std::path::Path;

use bytes::{Buf, BufMut};
use portcullis_domain::id::Digest;

use super::compression;
use crate::storage::disk::{Disk, RandomAccess};
use crate::storage::encoding::invalid;

/// Maximum size of a blob, in bytes.
pub const MAX_BLOB_BYTES: usize = 32 << 20;

pub(super) const HEADER_BYTES: usize = MAGIC.len() + 1 + 8;
const MAGIC: &[u8; 4] = b"PBLP";

/// The encoding of the blobs in a pack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Format {
    /// Uncompressed.
    Plain = 1,
    /// Each blob is compressed if that saves space.
    Compressed = 2,
}

const RECORD_HEADER_BYTES: usize = 4 + 32 + 4;
/// Read size when searching a damaged pack for the next record.
const RECOVERY_SCAN_BYTES: usize = 1 << 20;

/// The location of a blob's content within its pack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Extent {
    pub(super) offset: u32,
    pub(super) length: u32,
}

pub(super) type Extents = HashMap<Digest, Extent>;

pub(super) fn file_name(number: u64) -> String {
    format!("{number:020}.pack")
}

/// Parses the pack number from a file name.
pub(super) fn parse_file_name(name: &str) -> Option<u64> {
    name.strip_suffix(".pack")?.parse().ok()
}

pub(super) fn encode_header(number: u64, format: Format) -> Vec<u8> {
    let mut header = MAGIC.to_vec();
    header.put_u8(format as u8);
    header.put_u64(number);
    header
}

/// Returns the size of a blob's record, including its header.
pub(super) fn record_bytes(content: &[u8]) -> u64 {
    (RECORD_HEADER_BYTES + content.len()) as u64
}

/// Appends a record to `out`, a buffer that will be written at `file_offset`, and returns the content's location.
/// `content` must already be in its stored form.
pub(super) fn encode_record(out: &mut Vec<u8>, file_offset: u64, digest: Digest, content: &[u8]) -> io::Result<Extent> {
    let too_large = |_| invalid("a blob or a pack is larger than 4 GiB");
    let length = u32::try_from(content.len()).map_err(too_large)?;
    let offset = u32::try_from(file_offset + (out.len() + RECORD_HEADER_BYTES) as u64).map_err(too_large)?;
    let begin = out.len();
    out.put_u32(length);
    out.put_slice(&digest.0);
    let checksum = crc32fast::hash(&out[begin..]);
    out.put_u32(checksum);
    out.put_slice(content);
    Ok(Extent { offset, length })
}

/// The intact blobs and any damage found in a pack.
#[derive(Debug, Default)]
pub(super) struct PackScan {
    pub(super) extents: Extents,
    /// File length in bytes.
    pub(super) length: u64,
    /// Offset of the first byte that is not part of a valid header or record.
    pub(super) first_invalid_offset: Option<u64>,
}

/// Indexes a pack by reading all of it. Skips damaged records and resumes at the next intact one.
///
/// # Errors
/// Fails if the file cannot be opened or has a newer format than this binary supports.
pub(super) fn scan(disk: &dyn Disk, path: &Path, number: u64) -> io::Result<PackScan> {
    let file = disk.open_to_read(path)?;
    let mut scanned = PackScan {
        length: disk.len(path)?,
        ..PackScan::default()
    };
    let header = file.read_at(0, HEADER_BYTES)?;
    if ![Format::Plain, Format::Compressed]
        .iter()
        .any(|format| header == encode_header(number, *format))
    {
        let newest = Format::Compressed as u8;
        if header.len() == HEADER_BYTES && header.starts_with(MAGIC) && header[4] > newest {
            return Err(invalid(format!(
                "it has format {}, but this binary supports up to {newest}: start the newer version that wrote it",
                header[4]
            )));
        }
        scanned.first_invalid_offset = Some(0);
    }
    let mut offset = HEADER_BYTES as u64;
    while offset < scanned.length {
        match blob_at(&*file, offset, scanned.length) {
            Ok(Some((digest, extent, end))) => {
                scanned.extents.insert(digest, extent);
                offset = end;
            }
            // After a read error, later parts of the file may still be readable.
            Ok(None) | Err(_) => {
                scanned.first_invalid_offset.get_or_insert(offset);
                match next_blob(&*file, offset + 1, scanned.length) {
                    Some(next) => offset = next,
                    None => break,
                }
            }
        }
    }
    Ok(scanned)
}

/// Returns the digest, extent and end offset of the intact blob whose record starts at `start`, if any.
fn blob_at(file: &dyn RandomAccess, start: u64, file_length: u64) -> io::Result<Option<(Digest, Extent, u64)>> {
    let Some((digest, size)) = parse_record_header(&file.read_at(start, RECORD_HEADER_BYTES)?) else {
        return Ok(None);
    };
    let content_start = start + RECORD_HEADER_BYTES as u64;
    let end = content_start + u64::from(size);
    let Ok(offset) = u32::try_from(content_start) else {
        return Ok(None);
    };
    if end > file_length || compression::decode_verified(file.read_at(content_start, size as usize)?, digest).is_none()
    {
        return Ok(None);
    }
    Ok(Some((digest, Extent { offset, length: size }, end)))
}

/// Returns the offset of the first intact record at or after `from`.
fn next_blob(file: &dyn RandomAccess, from: u64, file_length: u64) -> Option<u64> {
    let mut begin = from;
    while begin + (RECORD_HEADER_BYTES as u64) < file_length {
        if let Ok(window) = file.read_at(begin, RECOVERY_SCAN_BYTES + RECORD_HEADER_BYTES) {
            for (offset, bytes) in (0_u64..).zip(window.windows(RECORD_HEADER_BYTES)) {
                // The first byte is the high byte of the length. Checking it rules out most offsets before the checksum
                // is computed.
                let plausible = bytes[0] <= (MAX_BLOB_BYTES >> 24) as u8;
                if plausible
                    && parse_record_header(bytes).is_some()
                    && matches!(blob_at(file, begin + offset, file_length), Ok(Some(_)))
                {
                    return Some(begin + offset);
                }
            }
        }
        begin += RECOVERY_SCAN_BYTES as u64;
    }
    None
}

/// Parses the digest and content length from a record header. Returns `None` if the header is invalid.
fn parse_record_header(mut bytes: &[u8]) -> Option<(Digest, u32)> {
    let checksum = crc32fast::hash(bytes.get(..RECORD_HEADER_BYTES - 4)?);
    let length = bytes.get_u32();
    let mut digest = [0; 32];
    bytes.copy_to_slice(&mut digest);
    (bytes.try_get_u32().ok()? == checksum).then_some((Digest(digest), length))
}
