//! Decides which of the files that a poll found are new, rather than known, moved, or older than the gateway's first start.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_command::failure::Failure;
use portcullis_wire::scan::FILE_BYTES_MAX;

use super::index::Changes;
use super::journal::Journal;
use super::listing::{Entry, Listing};
use super::settings::Scanner;

/// Enters the moved and the old files in the journal. Returns the new files, and the number of old ones.
pub(super) fn classify<'a>(
    changes: &Changes,
    listing: &'a Listing,
    journal: &mut Journal,
    scanner: &Scanner,
) -> Result<(Vec<&'a Entry>, usize), Failure> {
    let at_start = if changes.is_first {
        journal.leave_out_old(listing)?
    } else {
        0
    };
    let found = changes
        .files
        .iter()
        .filter_map(|(name, arrived_ms)| Some((listing.get(name)?, *arrived_ms)));
    let (unknown, known): (Vec<_>, Vec<_>) = found.partition(|(entry, _)| journal.is_new(entry));
    journal.add_aliases(known.into_iter().map(|(entry, _)| entry))?;

    let (since_ms, is_complete) = (journal.since_ms, journal.has_listed(scanner));
    let (mut new, mut old, mut moved) = (Vec::new(), Vec::new(), Vec::new());
    for (entry, arrived_ms) in unknown {
        // Once the journal has the whole archive, an early time may just be a slow clock, unless the directory that brought the file
        // shows that the clock is right.
        let trusts_time = !is_complete || arrived_ms.is_some_and(|at| at >= since_ms);
        match journal.progress_by_alias(entry) {
            Some(progress) => moved.push((entry, progress)),
            None if trusts_time && entry.changed_ms.max(entry.written_ms) < since_ms => old.push((entry, 0)),
            None => new.push(entry),
        }
    }
    new.extend(take_lookalikes(&mut moved, listing, journal));
    moved.extend(&old);
    journal.add_files(&moved)?;
    Ok((new, at_start + old.len()))
}

/// Removes the files that only share their name, size and time with a delivered one, as uncompressed images can.
fn take_lookalikes<'a>(moved: &mut Vec<(&'a Entry, u64)>, listing: &Listing, journal: &Journal) -> Vec<&'a Entry> {
    let delivered = moved.iter().filter(|(_, progress)| *progress > 0);
    let times = BTreeSet::from_iter(delivered.map(|(entry, _)| entry.modified_ms));
    if times.is_empty() {
        return Vec::new();
    }
    let originals = listing
        .values()
        .filter(|entry| times.contains(&entry.modified_ms) && !journal.is_new(entry) && entry.path.exists());
    let originals = BTreeMap::from_iter(originals.map(|entry| (entry.alias(), entry)));
    let content = |entry: &Entry| entry.read_up_to(FILE_BYTES_MAX as u64).ok().flatten();
    let differs = |entry: &Entry| {
        let original = originals.get(&entry.alias());
        original.is_some_and(|original| content(original).is_none_or(|bytes| Some(bytes) != content(entry)))
    };
    moved
        .extract_if(.., |(entry, progress)| *progress > 0 && differs(entry))
        .map(|(entry, _)| entry)
        .collect()
}
