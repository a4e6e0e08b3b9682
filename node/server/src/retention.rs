//! Deletes raw readings that have expired under the port's retention rules.
//!
//! The leader scans the decision log for containers that left before the cutoff, archives their readings if archiving
//! is enabled, and proposes the deletion. Each node deletes its copies when it reaches that log entry.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use portcullis_consensus::Consensus;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::id::{Digest, EntryNo, InspectionNo, NodeId, Timestamp};
use portcullis_domain::outcome::{Applied, Outcome};
use portcullis_domain::retention::{DELETION_BATCH_MAX, DeletionRule, Fate, Retention};
use portcullis_ledger::replica_placement::{ReadingEvent, decode_reading_event, readings_of};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::actor_ports::command_without_timestamp;
use crate::archive::Archive;
use crate::closed::{self, LoadEventsError, readings_deletion};
use crate::heartbeat::Heartbeats;
use crate::tasks::while_leader;

const SWEEP_INTERVAL: Duration = Duration::from_secs(10);
const READ_BATCH_ENTRIES: usize = 1024;
/// Limits the disk load of scanning a long log.
const MAX_ENTRIES_PER_SCAN: u64 = 64 * 1024;
/// Closed inspections that are checked for readings together. Most share their pages of the log.
const CLOSURES_PER_LOOKUP: usize = 512;
/// Containers per deletion when reclaiming disk space.
const RECLAIM_BATCH_SIZE: usize = 100;
/// Containers per deletion when archiving. Limited because their readings may be held in memory.
const ARCHIVE_BATCH_SIZE: usize = 50;
const MAX_CONCURRENT_UPLOADS: usize = 8;
/// The minimum time between deletions that reclaim disk space. It lets the affected node apply the previous deletion
/// and report its new free space.
const RECLAIM_COOLDOWN: Duration = Duration::from_secs(30);
/// If this many deletions in a row free no space, other data is filling the disk and deleting more would not help.
const MAX_INEFFECTIVE_RECLAIMS: u32 = 3;
/// The timeout for querying a node's deletion progress.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs retention sweeps while this node leads, until `stop` is cancelled.
pub(crate) async fn run_sweeps(
    consensus: Consensus,
    heartbeats: Heartbeats,
    archive: Option<Archive>,
    stop: CancellationToken,
) {
    let work = |term_stop: CancellationToken| {
        let mut sweep = Sweep::new(consensus.clone(), Some(heartbeats.clone()), archive.clone());
        async move {
            while tokio::time::timeout(SWEEP_INTERVAL, term_stop.cancelled())
                .await
                .is_err()
            {
                term_stop.run_until_cancelled(sweep.run_once()).await;
            }
        }
    };
    while_leader(consensus.node(), consensus.leadership(), &stop, work).await;
}

/// The result of scanning the log for expired readings.
#[derive(Debug, Default)]
struct ExpiredBatch {
    /// The scan covered all entries before this one.
    until: u64,
    /// Each expired inspection with the digests of its readings.
    inspections: Vec<(InspectionNo, Vec<Digest>)>,
    /// Whether the scan found all expired readings, instead of stopping at a limit.
    complete: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum DeleteOutcome {
    /// A deletion was committed at this entry.
    Deleted(EntryNo),
    NothingExpired,
    /// The scan is incomplete, or a step failed.
    RetryLater,
}

/// A deletion that was made to reclaim disk space.
#[derive(Debug)]
struct Reclaim {
    at: Instant,
    entry: EntryNo,
    /// The free space on the affected disk before the deletion.
    free_bytes: u64,
    /// The number of consecutive earlier deletions that freed no space.
    ineffective_count: u32,
}

/// Finds expired readings and proposes their deletion.
pub struct Sweep {
    consensus: Consensus,
    /// Provides the nodes' disk usage. If `None`, readings only expire by age.
    heartbeats: Option<Heartbeats>,
    archive: Option<Archive>,
    /// Used to avoid logging the same error repeatedly.
    last_archive_error: Option<String>,
    /// For each container outcome (released, held or seized), the log entry before which the scan found nothing to
    /// delete. It can be ahead of the ledger's deletion cursor.
    scanned_until: BTreeMap<Fate, u64>,
    last_reclaim: Option<Reclaim>,
}

impl fmt::Debug for Sweep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sweep").finish_non_exhaustive()
    }
}

impl Sweep {
    /// Creates a sweep that starts at the ledger's cursor.
    pub fn new(consensus: Consensus, heartbeats: Option<Heartbeats>, archive: Option<Archive>) -> Self {
        Self {
            consensus,
            heartbeats,
            archive,
            last_archive_error: None,
            scanned_until: BTreeMap::new(),
            last_reclaim: None,
        }
    }

    async fn run_once(&mut self) {
        if let Some(rules) = self.expire_by_age().await {
            self.reclaim_space(&rules).await;
        }
    }

    /// Deletes a batch of readings that exceed their retention period. Returns the retention rules, or `None` if there
    /// are none or this node is not the leader.
    pub async fn expire_by_age(&mut self) -> Option<Retention> {
        if !self.consensus.is_leader() {
            self.scanned_until.clear();
            return None;
        }
        let (rules, now) = self
            .consensus
            .with_ledger(|ledger| (ledger.retention().0, ledger.now()));
        if rules == Retention::default() {
            return None;
        }
        for fate in Fate::ALL {
            if let Some((rule, cutoff)) = rules.age_rule(fate, now) {
                self.delete(rules.archive, fate, (rule, cutoff), DELETION_BATCH_MAX)
                    .await;
            }
        }
        Some(rules)
    }

    /// Deletes readings early while a disk has less free space than the rules require, unless deleting has stopped
    /// helping.
    async fn reclaim_space(&mut self, rules: &Retention) {
        let Some((node, free_bytes)) = self.fullest_node(rules) else {
            self.last_reclaim = None;
            return;
        };
        let mut ineffective_count = 0;
        if let Some(previous) = &mut self.last_reclaim {
            let progress = self
                .consensus
                .reading_replication_status_of(node, PROGRESS_TIMEOUT)
                .await;
            // `deleted` is the log position up to which the node has applied deletions.
            let applied = progress.is_ok_and(|progress| progress.deleted > previous.entry.0);
            if !applied || previous.at.elapsed() < RECLAIM_COOLDOWN {
                return;
            }
            ineffective_count = if free_bytes > previous.free_bytes {
                0
            } else {
                previous.ineffective_count + 1
            };
            if ineffective_count > MAX_INEFFECTIVE_RECLAIMS {
                return;
            }
            if ineffective_count == MAX_INEFFECTIVE_RECLAIMS {
                tracing::warn!(%node, free = free_bytes, "deleting readings does not free the node's disk; other data is filling it");
                previous.ineffective_count = ineffective_count;
                return;
            }
        }
        let now = self.consensus.view().ledger.now();
        for fate in Fate::ALL {
            let Some((rule, cutoff)) = rules.low_space_rule(fate, now) else {
                continue;
            };
            match self
                .delete(rules.archive, fate, (rule, cutoff), RECLAIM_BATCH_SIZE)
                .await
            {
                DeleteOutcome::NothingExpired => {}
                DeleteOutcome::RetryLater => return,
                DeleteOutcome::Deleted(entry) => {
                    let at = Instant::now();
                    self.last_reclaim = Some(Reclaim {
                        at,
                        entry,
                        free_bytes,
                        ineffective_count,
                    });
                    return;
                }
            }
        }
    }

    /// Among live replicas below the free-space threshold, returns the node with the least space, and its free bytes.
    fn fullest_node(&self, rules: &Retention) -> Option<(NodeId, u64)> {
        let replicas = self.consensus.reading_replicas().into_iter();
        let heartbeats = self.heartbeats.as_ref()?;
        let up = replicas.filter(|node| heartbeats.is_up(*node));
        let loads = up.filter_map(|node| Some((node, heartbeats.latest(node)?.load)));
        let low_on_space = loads.filter(|(_, load)| rules.is_low_on_space(load.disk_free_bytes, load.disk_bytes));
        low_on_space
            .map(|(node, load)| (node, load.disk_free_bytes))
            .min_by_key(|(_, free)| *free)
    }

    /// Proposes deleting the readings of up to `max` containers with this `fate` that left before `cutoff`. Archives
    /// them first if `archived` is set.
    async fn delete(
        &mut self,
        archived: bool,
        fate: Fate,
        (rule, cutoff): (DeletionRule, Timestamp),
        max: usize,
    ) -> DeleteOutcome {
        let max = if archived { max.min(ARCHIVE_BATCH_SIZE) } else { max };
        let (cursor, now) = self
            .consensus
            .with_ledger(|ledger| (ledger.deletion_cursor(fate), ledger.now()));
        let from = self.scanned_until.get(&fate).copied().unwrap_or(0).max(cursor.0);
        let expired = match find_expired(&self.consensus, fate, from, (cutoff, now), max).await {
            Ok(expired) => expired,
            Err(error) => {
                tracing::debug!(%error, "cannot determine which readings have expired; will retry");
                return DeleteOutcome::RetryLater;
            }
        };
        if expired.inspections.is_empty() {
            self.scanned_until.insert(fate, expired.until);
            return if expired.complete {
                DeleteOutcome::NothingExpired
            } else {
                DeleteOutcome::RetryLater
            };
        }
        if archived {
            let uploaded = self.archive_readings(fate, &expired.inspections).await;
            if let Err(reason) = uploaded {
                if self.last_archive_error.as_ref() != Some(&reason) {
                    tracing::warn!(
                        why = reason,
                        "readings stay on the nodes' disks until the archive accepts them"
                    );
                    self.last_archive_error = Some(reason);
                }
                return DeleteOutcome::RetryLater;
            }
            self.last_archive_error = None;
        }
        let containers = expired.inspections.len();
        let command = ClusterCommand::DeleteReadings {
            fate,
            rule,
            from: cursor,
            until: EntryNo(expired.until),
            inspections: expired
                .inspections
                .into_iter()
                .map(|(inspection, _)| inspection)
                .collect(),
            archived,
        };
        let command = command_without_timestamp(CommandBody::Cluster(command), String::new());
        match self.consensus.propose(vec![command]).await.pop() {
            Some(Ok(Outcome::Applied(Applied { entry: Some(entry), .. }))) => {
                tracing::info!(containers, %fate, %rule, archived, "readings have expired from the nodes' disks");
                DeleteOutcome::Deleted(entry)
            }
            outcome => {
                tracing::debug!(answer = ?outcome, "readings were not deleted now");
                DeleteOutcome::RetryLater
            }
        }
    }

    async fn archive_readings(&self, fate: Fate, inspections: &[(InspectionNo, Vec<Digest>)]) -> Result<(), String> {
        let archive = self.archive.as_ref().ok_or(
            "the retention rules require archiving, but this node has no archive configured: set archive.url on \
             every node",
        )?;
        let readings: Vec<(InspectionNo, Digest)> = inspections
            .iter()
            .flat_map(|(inspection, digests)| digests.iter().map(|digest| (*inspection, *digest)))
            .collect();
        let uploads = stream::iter(readings).map(|(inspection, digest)| {
            archive_reading(archive.clone(), self.consensus.clone(), fate, inspection, digest)
        });
        uploads.buffer_unordered(MAX_CONCURRENT_UPLOADS).try_collect().await
    }
}

async fn archive_reading(
    archive: Archive,
    consensus: Consensus,
    fate: Fate,
    inspection: InspectionNo,
    digest: Digest,
) -> Result<(), String> {
    match consensus.reading(digest).await {
        Ok(Some(content)) => archive.put(fate, digest, content).await,
        Ok(None) => {
            // This reading is permanently lost, so it must not block the rest of the batch.
            tracing::error!(%inspection, %digest, "readings are missing from all nodes and cannot be archived");
            Ok(())
        }
        Err(error) => Err(error.to_string()),
    }
}

/// Scans the log, starting at entry `from`, for closed inspections with this `fate` whose container left before
/// `cutoff`.
async fn find_expired(
    consensus: &Consensus,
    fate: Fate,
    from: u64,
    (cutoff, now): (Timestamp, Timestamp),
    max: usize,
) -> Result<ExpiredBatch, String> {
    let mut expired = ExpiredBatch {
        until: from,
        ..ExpiredBatch::default()
    };
    loop {
        let closures = scan_closures(consensus, &mut expired, from + MAX_ENTRIES_PER_SCAN, (cutoff, now)).await?;
        if closures.is_empty() {
            return Ok(expired);
        }
        // Most containers are never scanned, and need not be rebuilt to learn their fate.
        let inspections = closures.iter().map(|(_, inspection)| *inspection).collect();
        let with_readings = consensus.inspections_with_readings(inspections).await;
        let with_readings = with_readings.map_err(|error| error.to_string())?;
        for (entry, inspection) in closures {
            if !with_readings.contains(&inspection) {
                continue;
            }
            let readings = retained_readings(consensus, inspection, fate).await?;
            if readings.is_empty() {
                continue;
            }
            if expired.inspections.len() == max {
                (expired.until, expired.complete) = (entry, false);
                return Ok(expired);
            }
            expired.inspections.push((inspection, readings));
        }
    }
}

/// Advances `scan` over the next inspections that closed before `cutoff`, and returns each with its closing entry.
/// Returns none once the scan is complete or has reached entry `end`.
async fn scan_closures(
    consensus: &Consensus,
    scan: &mut ExpiredBatch,
    end: u64,
    (cutoff, now): (Timestamp, Timestamp),
) -> Result<Vec<(u64, InspectionNo)>, String> {
    let mut closures = Vec::new();
    while !scan.complete && scan.until < end && closures.len() < CLOSURES_PER_LOOKUP {
        let entries = consensus.entries(scan.until, READ_BATCH_ENTRIES).await;
        let entries = entries.map_err(|error| error.to_string())?;
        scan.complete = entries.is_empty();
        for (entry, leaf) in entries {
            // A future timestamp from a skewed clock would block the sweep until that time. Skip the inspection and
            // retain its readings.
            if let Some(ReadingEvent::Closed(inspection, at)) =
                decode_reading_event(&leaf).map_err(|error| error.to_string())?
                && at <= now
            {
                if at >= cutoff {
                    scan.complete = true;
                    break;
                }
                closures.push((entry, inspection));
            }
            scan.until = entry + 1;
        }
    }
    Ok(closures)
}

/// Returns the digests of a closed inspection's readings. Empty if its fate differs or they were already deleted.
async fn retained_readings(consensus: &Consensus, inspection: InspectionNo, fate: Fate) -> Result<Vec<Digest>, String> {
    let (closed, history) = match closed::load_inspection(consensus, inspection).await {
        Ok(Some(closed)) => closed,
        Ok(None) => return Ok(Vec::new()),
        Err(LoadEventsError::Damaged(error)) => {
            tracing::warn!(%inspection, error, "keeping the inspection's readings: its outcome cannot be read");
            return Ok(Vec::new());
        }
        Err(LoadEventsError::Read(error)) => return Err(error.to_string()),
    };
    if Fate::of(&closed) != fate || readings_deletion(&history).is_some() {
        return Ok(Vec::new());
    }
    // Collect digests from the log, which also lists files that a scan update replaced.
    let mut digests = Vec::new();
    for (_, leaf) in &history {
        digests.extend(
            readings_of(leaf)
                .map_err(|error| error.to_string())?
                .into_iter()
                .flat_map(|(_, referenced)| referenced),
        );
    }
    digests.sort_unstable();
    digests.dedup();
    Ok(digests)
}
