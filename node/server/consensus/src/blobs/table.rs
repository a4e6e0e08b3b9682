//! The lookup table of a sealed pack (a blob file that is no longer appended to). It maps each blob's digest to its
//! offset and length, and can be rebuilt from the pack.
//!
//! ```text
//! "PBLT"  u8 format 1  u64 number of the pack
//! 256 x (u32 cumulative entry count, u32 CRC-32 (IEEE) of the bucket), one bucket per first digest byte
//! u32 CRC-32 of the preceding bytes
//! entries sorted by digest: 32 bytes digest, u32 offset, u32 length
//! ```
//! Integers are big-endian. A lookup takes two reads of a few kilobytes, regardless of pack size, and needs no
//! in-memory index.

use std::io;
use std::path::Path;

use bytes::{Buf, BufMut};
use portcullis_domain::id::Digest;

use super::pack::{Extent, Extents};
use crate::storage::disk::Disk;
use crate::storage::encoding::{invalid, truncated_field};

const MAGIC: &[u8; 4] = b"PBLT";
const FORMAT: u8 = 1;
const PREAMBLE_BYTES: usize = MAGIC.len() + 1 + 8;
/// Entries are bucketed by the first byte of their digest.
const BUCKET_COUNT: usize = 256;
const HEADER_BYTES: usize = PREAMBLE_BYTES + BUCKET_COUNT * 8 + 4;
const ENTRY_BYTES: usize = 32 + 4 + 4;

pub(super) fn file_name(number: u64) -> String {
    format!("{number:020}.table")
}

/// Parses the pack number from a table's file name.
pub(super) fn parse_file_name(name: &str) -> Option<u64> {
    name.strip_suffix(".table")?.parse().ok()
}

/// Encodes the table file of pack `number`.
pub(super) fn encode(number: u64, extents: &Extents) -> Vec<u8> {
    let mut sorted: Vec<(&Digest, &Extent)> = extents.iter().collect();
    sorted.sort_unstable_by_key(|(digest, _)| digest.0);
    let mut entries = Vec::with_capacity(sorted.len() * ENTRY_BYTES);
    for (digest, extent) in &sorted {
        entries.put_slice(&digest.0);
        entries.put_u32(extent.offset);
        entries.put_u32(extent.length);
    }
    let mut file = Vec::with_capacity(HEADER_BYTES + entries.len());
    file.put_slice(MAGIC);
    file.put_u8(FORMAT);
    file.put_u64(number);
    let mut begin = 0;
    for bucket in 0..BUCKET_COUNT {
        let end = sorted.partition_point(|(digest, _)| usize::from(digest.0[0]) <= bucket);
        file.put_u32(end as u32);
        file.put_u32(crc32fast::hash(&entries[begin * ENTRY_BYTES..end * ENTRY_BYTES]));
        begin = end;
    }
    let checksum = crc32fast::hash(&file);
    file.put_u32(checksum);
    file.put_slice(&entries);
    file
}

/// Reads and validates a table's header, and returns it without the checksum.
fn read_header(disk: &dyn Disk, path: &Path, number: u64) -> io::Result<Vec<u8>> {
    let mut header = disk.read_at(path, 0, HEADER_BYTES)?;
    if header.len() != HEADER_BYTES {
        return Err(invalid("the table is truncated"));
    }
    let checksum = header.split_off(HEADER_BYTES - 4);
    if crc32fast::hash(&header) != (&checksum[..]).get_u32() {
        return Err(invalid("the table header is damaged"));
    }
    let mut preamble = &header[..PREAMBLE_BYTES];
    if !preamble.starts_with(MAGIC) || preamble[4] != FORMAT {
        return Err(invalid("the table has an unsupported version"));
    }
    preamble.advance(5);
    if preamble.get_u64() != number {
        return Err(invalid("the table belongs to another pack"));
    }
    Ok(header)
}

/// Reads the locations of all blobs in the pack.
///
/// # Errors
/// Same as [`find`].
pub(super) fn extents(disk: &dyn Disk, path: &Path, number: u64) -> io::Result<Extents> {
    let header = read_header(disk, path, number)?;
    let mut buckets = &header[PREAMBLE_BYTES..];
    let length = disk.len(path)?.saturating_sub(HEADER_BYTES as u64);
    let entries = disk.read_at(path, HEADER_BYTES as u64, length as usize)?;
    let mut begin = 0;
    while buckets.has_remaining() {
        let (end, checksum) = (buckets.get_u32() as usize * ENTRY_BYTES, buckets.get_u32());
        if entries.get(begin..end).map(crc32fast::hash) != Some(checksum) {
            return Err(invalid("entries of the table are damaged"));
        }
        begin = end;
    }
    let parse_entry = |mut entry: &[u8]| {
        let digest = Digest(entry[..32].try_into().ok()?);
        entry.advance(32);
        let (offset, length) = (entry.get_u32(), entry.get_u32());
        Some((digest, Extent { offset, length }))
    };
    Ok(entries[..begin]
        .chunks_exact(ENTRY_BYTES)
        .filter_map(parse_entry)
        .collect())
}

/// Looks up a blob's location.
///
/// # Errors
/// Fails with `InvalidData` if the table is damaged, or with the underlying I/O error.
pub(super) fn find(disk: &dyn Disk, path: &Path, number: u64, digest: Digest) -> io::Result<Option<Extent>> {
    let header = read_header(disk, path, number)?;
    let bucket = usize::from(digest.0[0]);
    let end_and_checksum = |bucket: usize| {
        let mut slot = &header[PREAMBLE_BYTES + bucket * 8..];
        (slot.get_u32() as usize, slot.get_u32())
    };
    let begin = bucket.checked_sub(1).map_or(0, |previous| end_and_checksum(previous).0);
    let (end, checksum) = end_and_checksum(bucket);
    let length = end.saturating_sub(begin) * ENTRY_BYTES;
    let entries = disk.read_at(path, (HEADER_BYTES + begin * ENTRY_BYTES) as u64, length)?;
    if entries.len() != length || crc32fast::hash(&entries) != checksum {
        return Err(invalid("entries of the table are damaged"));
    }
    let Some(mut entry) = entries.chunks_exact(ENTRY_BYTES).find(|entry| entry[..32] == digest.0) else {
        return Ok(None);
    };
    entry.advance(32);
    Ok(Some(Extent {
        offset: entry.try_get_u32().map_err(truncated_field)?,
        length: entry.try_get_u32().map_err(truncated_field)?,
    }))
}
