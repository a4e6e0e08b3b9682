//! Conservative estimates of memory use, so that an oversized list is rejected before it is loaded.

use std::io::Cursor;

use crate::list::{MAX_ENTRIES, MAX_FILE_BYTES, Watchlist};
use crate::read::is_xml;

/// Estimates the peak memory needed to parse `file`, in bytes. Includes the resulting list, but not the file itself.
pub fn memory_to_read(file: &[u8]) -> u64 {
    let count = |wanted: &[u8]| file.iter().filter(|byte| wanted.contains(byte)).count() as u64;
    let size = file.len() as u64;
    // An Excel workbook is a ZIP archive.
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

/// Estimates the peak memory that [`Index::new`](crate::Index::new) needs in addition to `lists`, in bytes.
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
