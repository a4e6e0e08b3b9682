//! Determines which raw readings a backup needs, verifies them, and fetches missing ones.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context as _;
use portcullis_consensus::{HistoryReader, ReferencedReadings, StdDisk, StoredReadings};
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_ledger::replica_placement::ReadingEvent;

use super::{BATCH_BYTES, RunningNodes};

/// Returns the readings that the log refers to from entry `from` onwards, excluding those deleted later.
pub(super) fn referenced_readings(
    reader: &HistoryReader,
    from: u64,
) -> anyhow::Result<BTreeSet<(InspectionNo, Digest)>> {
    let (mut referenced, mut deleted) = (BTreeSet::new(), BTreeSet::new());
    for event in reader.reading_refs_in(from..u64::MAX) {
        match event? {
            ReadingEvent::Recorded(inspection, digests) => {
                referenced.extend(digests.into_iter().map(|digest| (inspection, digest)))
            }
            ReadingEvent::Deleted { inspections, .. } => deleted.extend(inspections),
            ReadingEvent::Closed(..) => {}
        }
    }
    referenced.retain(|(inspection, _)| !deleted.contains(inspection));
    Ok(referenced)
}

/// Reads every reading of a backup directory. A damaged one counts as missing.
pub(super) fn verify_readings(backup: &Path, reader: &HistoryReader) -> anyhow::Result<ReferencedReadings> {
    let mut readings = reader.referenced_readings().context("looking for raw readings")?;
    let absent: BTreeSet<Digest> = readings.missing.iter().copied().collect();
    let stored = StoredReadings::open(Arc::new(StdDisk), backup)?;
    for (_, digest) in referenced_readings(reader, 0)? {
        if !absent.contains(&digest) && stored.get(digest)?.is_none() {
            readings.missing.push(digest);
        }
    }
    Ok(readings)
}

/// Fetches the readings missing from the backup from running nodes. Returns the updated counts, and the error that
/// interrupted fetching, if any.
pub(super) async fn fetch_missing(
    backup: &Path,
    reader: &HistoryReader,
    nodes: &dyn RunningNodes,
) -> anyhow::Result<(ReferencedReadings, Option<String>)> {
    let mut readings = verify_readings(backup, reader)?;
    let mut pending = std::mem::take(&mut readings.missing).into_iter();
    let (mut batch, mut bytes) = (Vec::new(), 0);
    let mut fetch_error = None;
    for digest in pending.by_ref() {
        match nodes.readings(digest).await {
            Ok(Some(content)) => {
                bytes += content.len();
                batch.push((digest, content));
            }
            Ok(None) => readings.missing.push(digest),
            Err(error) => {
                readings.missing.push(digest);
                fetch_error = Some(format!("{error:#}"));
                break;
            }
        }
        if bytes > BATCH_BYTES {
            bytes = 0;
            reader.add_readings(std::mem::take(&mut batch))?;
        }
    }
    if !batch.is_empty() {
        reader.add_readings(batch)?;
    }
    readings.missing.extend(pending);
    Ok((readings, fetch_error))
}
