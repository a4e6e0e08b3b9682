//! Classifies the files found by a poll as new, already known, moved, or older than the gateway's first start.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, UNIX_EPOCH};

use portcullis_command::failure::Failure;
use portcullis_wire::scan::FILE_BYTES_MAX;

use super::catalog::{Catalog, Change};
use super::journal::Journal;
use super::listing::Entry;
use super::settings::Scanner;

/// Bounds the memory of a first listing, in which every file is a change.
const BATCH_SIZE: usize = 2000;

/// Takes the catalog's changes, and records moved and old files in the journal. Returns the new files. Counts the old
/// ones in `skipped` even if the journal then fails, because the next listing finds them known.
pub(super) fn classify(
    is_first_listing: bool,
    catalog: &mut Catalog,
    journal: &mut Journal,
    scanner: &Scanner,
    skipped: &mut usize,
) -> Result<Vec<Entry>, Failure> {
    let mut new = Vec::new();
    if is_first_listing {
        *skipped += journal.skip_old_files(catalog)?;
    }
    loop {
        let changes = catalog.take_changes(BATCH_SIZE);
        if changes.is_empty() {
            return catalog.store.check().map(|()| new);
        }
        let new_in_batch = classify_batch(&changes, catalog, journal, scanner, skipped)?;
        new.extend(new_in_batch.into_iter().cloned());
    }
}

fn classify_batch<'a>(
    changes: &'a [Change],
    catalog: &Catalog,
    journal: &mut Journal,
    scanner: &Scanner,
    skipped: &mut usize,
) -> Result<Vec<&'a Entry>, Failure> {
    let found = changes.iter().map(|(entry, arrived_ms)| (entry, *arrived_ms));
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
    new.extend(take_false_matches(&mut moved, catalog, journal));
    catalog.store.check()?;
    moved.extend(&old);
    *skipped += old.len();
    journal.add_skipped_files(&moved)?;
    Ok(new)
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
fn take_false_matches<'a>(moved: &mut Vec<(&'a Entry, u64)>, catalog: &Catalog, journal: &Journal) -> Vec<&'a Entry> {
    let needs_content_check = |entry: &Entry, watermark: u64| watermark > 0 || entry.has_coarse_time();
    let to_check = moved
        .iter()
        .filter(|(entry, watermark)| needs_content_check(entry, *watermark));
    let keys = BTreeSet::from_iter(to_check.clone().map(|(entry, _)| entry.move_key()));
    let mut originals = BTreeMap::new();
    for (modified_ms, size) in BTreeSet::from_iter(to_check.map(|(entry, _)| (entry.modified_ms, entry.size))) {
        catalog.for_each_with_stamp(modified_ms, size, |entry| {
            let key = entry.move_key();
            if keys.contains(&key) && !journal.is_new(&entry) && entry.path.exists() {
                originals.insert(key, entry);
            }
        });
    }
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
