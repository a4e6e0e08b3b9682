//! Estimates of memory, so that a list that does not fit is refused before it is allocated. They err on the high side.

use std::io::Cursor;

use crate::list::{MAX_ENTRIES, MAX_FILE_BYTES, Watchlist};
use crate::read::is_xml;

/// The most memory that reading a file takes, in bytes: the resulting list included, the file itself not.
pub fn memory_to_read(file: &[u8]) -> u64 {
    let count = |wanted: &[u8]| file.iter().filter(|byte| wanted.contains(byte)).count() as u64;
    let size = file.len() as u64;
    if file.starts_with(b"PK\x03\x04") {
        let unpacked = zip::ZipArchive::new(Cursor::new(file))
            .ok()
            .and_then(|zip| zip.decompressed_size());
        let limit = MAX_FILE_BYTES as u64;
        8 * unpacked
            .map_or(30 * size, |size| u64::try_from(size).unwrap_or(limit))
            .min(limit)
    } else if is_xml(file) {
        3 * size + 130 * count(b"<") + 80 * count(b"=")
    } else {
        let rows = count(b"\n").max(count(b"\r")).min(MAX_ENTRIES as u64);
        2 * size + 450 * rows + 80 * count(b";|")
    }
}

/// The most memory that [`Index::new`](crate::Index::new) takes besides these lists, in bytes.
pub fn memory_to_index(lists: &[Watchlist]) -> u64 {
    let entries = lists.iter().flat_map(|list| &list.entries);
    let sizes = entries.map(|entry| {
        let names = entry.names.iter().map(|name| {
            // Each Chinese character is a word.
            let words = 1 + name
                .text
                .chars()
                .filter(|c| !c.is_alphanumeric() || *c >= '\u{3400}')
                .count();
            30 + 70 * words.min(32)
        });
        names.sum::<usize>() + 16 * entry.identifiers.len()
    });
    sizes.sum::<usize>() as u64
}
