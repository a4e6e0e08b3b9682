//! Determines which raw readings a backup needs, verifies them, and fetches missing ones.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context as _;
use portcullis_consensus::{HistoryReader, NamedReadings, StdDisk, StoredReadings};
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::replica_placement::Mention;

use super::{BATCH_BYTES, RunningNodes};

/// Returns the readings that the log refers to from entry `from` onwards, excluding those deleted later.
pub(super) fn named(reader: &HistoryReader, from: u64) -> anyhow::Result<BTreeSet<(InspectionNo, Digest)>> {
    let (mut named, mut deleted) = (BTreeSet::new(), BTreeSet::new());
    for mention in reader.mentions_in(from..u64::MAX) {
        match mention? {
            Mention::Recorded(no, digests) => named.extend(digests.into_iter().map(|digest| (no, digest))),
            Mention::Deleted { inspections, .. } => deleted.extend(inspections),
            Mention::Closed(..) => {}
        }
    }
    named.retain(|(no, _)| !deleted.contains(no));
    Ok(named)
}

/// Reads every reading of a backup directory. A damaged one counts as missing.
pub(super) fn verified(backup: &Path, reader: &HistoryReader) -> anyhow::Result<NamedReadings> {
    let mut readings = reader.readings().context("looking for raw readings")?;
    let absent: BTreeSet<Digest> = readings.missing.iter().copied().collect();
    let stored = StoredReadings::open(Arc::new(StdDisk), backup)?;
    for (_, digest) in named(reader, 0)? {
        if !absent.contains(&digest) && stored.get(digest)?.is_none() {
            readings.missing.push(digest);
        }
    }
    Ok(readings)
}

/// Fetches the readings missing from the backup from running nodes. Returns the updated counts, and the error that
/// interrupted fetching, if any.
pub(super) async fn complete(
    backup: &Path,
    reader: &HistoryReader,
    nodes: &dyn RunningNodes,
) -> anyhow::Result<(NamedReadings, Option<String>)> {
    let mut readings = verified(backup, reader)?;
    let mut wanted = std::mem::take(&mut readings.missing).into_iter();
    let (mut found, mut bytes) = (Vec::new(), 0);
    let mut unasked = None;
    for digest in wanted.by_ref() {
        match nodes.readings(digest).await {
            Ok(Some(content)) => {
                bytes += content.len();
                found.push((digest, content));
            }
            Ok(None) => readings.missing.push(digest),
            Err(error) => {
                readings.missing.push(digest);
                unasked = Some(format!("{error:#}"));
                break;
            }
        }
        if bytes > BATCH_BYTES {
            bytes = 0;
            reader.add_readings(std::mem::take(&mut found))?;
        }
    }
    if !found.is_empty() {
        reader.add_readings(found)?;
    }
    readings.missing.extend(wanted);
    Ok((readings, unasked))
}
