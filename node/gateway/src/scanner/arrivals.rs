//! Classifies the files found by a poll as new, already known, moved, or older than the gateway's first start.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, UNIX_EPOCH};

use portcullis_command::failure::Failure;
use portcullis_wire::scan::FILE_BYTES_MAX;

use super::index::Changes;
use super::journal::Journal;
use super::listing::{Entry, Listing};
use super::settings::Scanner;

/// Records moved and old files in the journal. Returns the new files and the number of old files skipped.
pub(super) fn classify<'a>(
    changes: &Changes,
    listing: &'a Listing,
    journal: &mut Journal,
    scanner: &Scanner,
) -> Result<(Vec<&'a Entry>, usize), Failure> {
    let skipped_at_start = if changes.is_first_listing {
        journal.skip_old_files(listing)?
    } else {
        0
    };
    let found = changes
        .files
        .iter()
        .filter_map(|(name, arrived_ms)| Some((listing.get(name)?, *arrived_ms)));
    let (unknown, known): (Vec<_>, Vec<_>) = found.partition(|(entry, _)| journal.is_new(entry));
    journal.add_move_keys(known.into_iter().map(|(entry, _)| entry))?;

    let (since_ms, is_fully_listed) = (journal.since_ms, journal.is_fully_listed(scanner));
    let (mut new, mut old, mut moved) = (Vec::new(), Vec::new(), Vec::new());
    for (entry, arrived_ms) in unknown {
        // Decide whether an old timestamp really means an old file. It does until the folder has been fully listed
        // once. After that, the journal knows all old files, so an unknown one may be a new scan stamped by a slow
        // clock. The exception is a file in an old directory that was moved in recently: the recent time of the move
        // shows that the clock is correct.
        let trusts_time =
            !is_fully_listed || (arrived_ms.is_some_and(|at| at >= since_ms) && is_in_old_directory(entry, since_ms));
        // A match means that the journal knows the file under another path. The watermark is 0 if the file was skipped
        // as too old, and positive if it was submitted.
        match journal.watermark_before_move(entry) {
            // A device without a clock gives every file the same old timestamp, so a match does not prove a move.
            Some(1..) if entry.has_coarse_time() && entry.modified_ms < since_ms => new.push(entry),
            Some(watermark) => moved.push((entry, watermark)),
            None if trusts_time && entry.changed_ms.max(entry.corrected_mtime_ms) < since_ms => old.push((entry, 0)),
            None => new.push(entry),
        }
    }
    new.extend(take_false_matches(&mut moved, listing, journal));
    moved.extend(&old);
    journal.add_skipped_files(&moved)?;
    Ok((new, skipped_at_start + old.len()))
}

/// Returns whether the parent directory's mtime predates `since_ms`. Moving a directory preserves its mtime, but
/// creating a file in it does not.
fn is_in_old_directory(entry: &Entry, since_ms: u64) -> bool {
    let modified = entry
        .path
        .parent()
        .and_then(|path| path.metadata().ok()?.modified().ok());
    modified.is_some_and(|at| at < UNIX_EPOCH + Duration::from_millis(since_ms))
}

/// Removes and returns the files in `moved` that match a known file's name, size and mtime but differ in content. This
/// can happen with uncompressed images, whose size does not depend on what they show.
fn take_false_matches<'a>(moved: &mut Vec<(&'a Entry, u64)>, listing: &Listing, journal: &Journal) -> Vec<&'a Entry> {
    let needs_content_check = |entry: &Entry, watermark: u64| watermark > 0 || entry.has_coarse_time();
    let to_check = moved
        .iter()
        .filter(|(entry, watermark)| needs_content_check(entry, *watermark));
    let times = BTreeSet::from_iter(to_check.map(|(entry, _)| entry.modified_ms));
    if times.is_empty() {
        return Vec::new();
    }
    let originals = listing
        .values()
        .filter(|entry| times.contains(&entry.modified_ms) && !journal.is_new(entry) && entry.path.exists());
    let originals = BTreeMap::from_iter(originals.map(|entry| (entry.move_key(), entry)));
    let content = |entry: &Entry| entry.read_up_to(FILE_BYTES_MAX as u64).ok().flatten();
    let differs = |entry: &Entry| {
        let original = originals.get(&entry.move_key());
        original.is_some_and(|original| content(original).is_none_or(|bytes| Some(bytes) != content(entry)))
    };
    moved
        .extract_if(.., |(entry, watermark)| {
            needs_content_check(entry, *watermark) && differs(entry)
        })
        .map(|(entry, _)| entry)
        .collect()
}
