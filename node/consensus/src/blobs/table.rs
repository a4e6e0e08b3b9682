//! The lookup table of a sealed pack, which maps digests to extents. It can be rebuilt from the pack.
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
use crate::storage::encoding::{invalid, short};

const MAGIC: &[u8; 4] = b"PBLT";
const FORMAT: u8 = 1;
const FIXED: usize = MAGIC.len() + 1 + 8;
/// Entries are bucketed by the first byte of their digest.
const GROUPS: usize = 256;
const HEAD: usize = FIXED + GROUPS * 8 + 4;
const ENTRY: usize = 32 + 4 + 4;

pub(super) fn file_name(number: u64) -> String {
    format!("{number:020}.table")
}

/// Parses the pack number from a table's file name.
pub(super) fn number_of(name: &str) -> Option<u64> {
    name.strip_suffix(".table")?.parse().ok()
}

/// Encodes the table file of pack `number`.
pub(super) fn encode(number: u64, extents: &Extents) -> Vec<u8> {
    let mut sorted: Vec<(&Digest, &Extent)> = extents.iter().collect();
    sorted.sort_unstable_by_key(|(digest, _)| digest.0);
    let mut entries = Vec::with_capacity(sorted.len() * ENTRY);
    for (digest, extent) in &sorted {
        entries.put_slice(&digest.0);
        entries.put_u32(extent.offset);
        entries.put_u32(extent.length);
    }
    let mut file = Vec::with_capacity(HEAD + entries.len());
    file.put_slice(MAGIC);
    file.put_u8(FORMAT);
    file.put_u64(number);
    let mut begin = 0;
    for group in 0..GROUPS {
        let end = sorted.partition_point(|(digest, _)| usize::from(digest.0[0]) <= group);
        file.put_u32(end as u32);
        file.put_u32(crc32fast::hash(&entries[begin * ENTRY..end * ENTRY]));
        begin = end;
    }
    let check = crc32fast::hash(&file);
    file.put_u32(check);
    file.put_slice(&entries);
    file
}

/// Reads and validates a table's header, and returns it without the checksum.
fn head(disk: &dyn Disk, path: &Path, number: u64) -> io::Result<Vec<u8>> {
    let mut head = disk.read_at(path, 0, HEAD)?;
    if head.len() != HEAD {
        return Err(invalid("the table is truncated"));
    }
    let check = head.split_off(HEAD - 4);
    if crc32fast::hash(&head) != (&check[..]).get_u32() {
        return Err(invalid("the table header is damaged"));
    }
    let mut begins = &head[..FIXED];
    if !begins.starts_with(MAGIC) || begins[4] != FORMAT {
        return Err(invalid("the table has an unsupported version"));
    }
    begins.advance(5);
    if begins.get_u64() != number {
        return Err(invalid("the table belongs to another pack"));
    }
    Ok(head)
}

/// Reads the locations of all blobs in the pack.
///
/// # Errors
/// Same as [`find`].
pub(super) fn extents(disk: &dyn Disk, path: &Path, number: u64) -> io::Result<Extents> {
    let head = head(disk, path, number)?;
    let mut ends = &head[FIXED..];
    let length = disk.len(path)?.saturating_sub(HEAD as u64);
    let entries = disk.read_at(path, HEAD as u64, length as usize)?;
    let mut begin = 0;
    while ends.has_remaining() {
        let (end, check) = (ends.get_u32() as usize * ENTRY, ends.get_u32());
        if entries.get(begin..end).map(crc32fast::hash) != Some(check) {
            return Err(invalid("entries of the table are damaged"));
        }
        begin = end;
    }
    let place = |mut entry: &[u8]| {
        let digest = Digest(entry[..32].try_into().ok()?);
        entry.advance(32);
        let (offset, length) = (entry.get_u32(), entry.get_u32());
        Some((digest, Extent { offset, length }))
    };
    Ok(entries[..begin].chunks_exact(ENTRY).filter_map(place).collect())
}

/// Looks up a blob's location.
///
/// # Errors
/// Fails with `InvalidData` if the table is damaged, or with the underlying I/O error.
pub(super) fn find(disk: &dyn Disk, path: &Path, number: u64, digest: Digest) -> io::Result<Option<Extent>> {
    let fixed = head(disk, path, number)?;
    let group = usize::from(digest.0[0]);
    let end_of = |group: usize| {
        let mut at = &fixed[FIXED + group * 8..];
        (at.get_u32() as usize, at.get_u32())
    };
    let begin = group.checked_sub(1).map_or(0, |before| end_of(before).0);
    let (end, check) = end_of(group);
    let length = end.saturating_sub(begin) * ENTRY;
    let entries = disk.read_at(path, (HEAD + begin * ENTRY) as u64, length)?;
    if entries.len() != length || crc32fast::hash(&entries) != check {
        return Err(invalid("entries of the table are damaged"));
    }
    let Some(mut entry) = entries.chunks_exact(ENTRY).find(|entry| entry[..32] == digest.0) else {
        return Ok(None);
    };
    entry.advance(32);
    Ok(Some(Extent {
        offset: entry.try_get_u32().map_err(short)?,
        length: entry.try_get_u32().map_err(short)?,
    }))
}
