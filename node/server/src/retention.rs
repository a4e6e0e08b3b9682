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
use portcullis_domain::replica_placement::{Mention, mentioned, readings_of};
use portcullis_domain::retention::{DELETED_MAX, DeletionRule, Fate, Retention};
use portcullis_domain::version::Rule;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::actor_ports::unstamped;
use crate::archive::Archive;
use crate::closed::{self, CourseError, deletion};
use crate::heartbeat::Heartbeats;
use crate::tasks::while_leader;

const LOOK: Duration = Duration::from_secs(10);
const ENTRIES: usize = 1024;
/// Limits the disk load of scanning a long log.
const ENTRIES_MAX: u64 = 64 * 1024;
/// Containers per deletion when reclaiming disk space.
const SPACE_STEP: usize = 100;
/// Containers per deletion when archiving. Limited because their readings may be held in memory.
const ARCHIVE_STEP: usize = 50;
const UPLOADS: usize = 8;
/// The minimum time between deletions for space, so that the affected node can apply one and report its new free space.
const SPACE_REST: Duration = Duration::from_secs(30);
/// If this many deletions in a row free no space, other data is filling the disk and deleting more would not help.
const USELESS_MAX: u32 = 3;
/// The timeout for querying a node's deletion progress.
const ANSWER: Duration = Duration::from_secs(1);

/// Runs retention sweeps while this node leads, until `stop` is cancelled.
pub async fn watch(consensus: Consensus, heartbeats: Heartbeats, archive: Option<Archive>, stop: CancellationToken) {
    let work = |ended: CancellationToken| {
        let mut sweep = Sweep::new(consensus.clone(), Some(heartbeats.clone()), archive.clone());
        async move {
            while tokio::time::timeout(LOOK, ended.cancelled()).await.is_err() {
                ended.run_until_cancelled(sweep.look()).await;
            }
        }
    };
    while_leader(consensus.node(), consensus.leadership(), &stop, work).await;
}

/// The result of scanning the log for expired readings.
#[derive(Debug, Default)]
struct Due {
    /// The scan covered all entries before this one.
    until: u64,
    /// Each expired inspection with the digests of its readings.
    inspections: Vec<(InspectionNo, Vec<Digest>)>,
    /// Whether the scan found all expired readings, instead of stopping at a limit.
    all: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum Step {
    /// A deletion was committed at this entry.
    Deleted(EntryNo),
    Nothing,
    /// The scan is incomplete, or a step failed.
    Later,
}

/// A deletion that was made to reclaim disk space.
#[derive(Debug)]
struct MadeRoom {
    at: Instant,
    entry: EntryNo,
    /// The free space on the affected disk before the deletion.
    free: u64,
    /// The number of consecutive earlier deletions that freed no space.
    useless: u32,
}

/// Finds expired readings and proposes their deletion.
pub struct Sweep {
    consensus: Consensus,
    /// Provides the nodes' disk usage. If `None`, readings only expire by age.
    heartbeats: Option<Heartbeats>,
    archive: Option<Archive>,
    /// Used to avoid logging the same error repeatedly.
    said: Option<String>,
    /// Scan progress beyond the ledger's cursor: there was nothing to delete before these entries.
    nothing_before: BTreeMap<Fate, u64>,
    made_room: Option<MadeRoom>,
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
            said: None,
            nothing_before: BTreeMap::new(),
            made_room: None,
        }
    }

    async fn look(&mut self) {
        if let Some(rules) = self.by_age().await {
            self.make_room(&rules).await;
        }
    }

    /// Deletes a batch of readings that exceed their retention period. Returns the retention rules, or `None` if there
    /// are none or this node is not the leader.
    pub async fn by_age(&mut self) -> Option<Retention> {
        if !self.consensus.leads() {
            self.nothing_before.clear();
            return None;
        }
        let (rules, now, holds) = self.consensus.peek(|ledger| {
            let holds = ledger.holds(Rule::ReadingsHaveRules);
            (ledger.retention().0, ledger.now(), holds)
        });
        if !holds || rules == Retention::default() {
            return None;
        }
        for fate in Fate::ALL {
            if let Some((rule, before)) = rules.by_age(fate, now) {
                self.delete(rules.archive, fate, (rule, before), DELETED_MAX).await;
            }
        }
        Some(rules)
    }

    /// Deletes readings early while a disk has less free space than the rules require, unless deleting has stopped
    /// helping.
    async fn make_room(&mut self, rules: &Retention) {
        let Some((node, free)) = self.shortest(rules) else {
            self.made_room = None;
            return;
        };
        let mut useless = 0;
        if let Some(made) = &mut self.made_room {
            let copies = self.consensus.copies_of(node, ANSWER).await;
            let carried_out = copies
                .ok()
                .flatten()
                .is_some_and(|copies| copies.deleted > made.entry.0);
            if !carried_out || made.at.elapsed() < SPACE_REST {
                return;
            }
            useless = if free > made.free { 0 } else { made.useless + 1 };
            if useless > USELESS_MAX {
                return;
            }
            if useless == USELESS_MAX {
                tracing::warn!(%node, free, "deleting readings does not free the node's disk; other data is filling it");
                made.useless = useless;
                return;
            }
        }
        let now = self.consensus.view().ledger.now();
        for fate in Fate::ALL {
            let Some((rule, before)) = rules.by_space(fate, now) else {
                continue;
            };
            match self.delete(rules.archive, fate, (rule, before), SPACE_STEP).await {
                Step::Nothing => {}
                Step::Later => return,
                Step::Deleted(entry) => {
                    let at = Instant::now();
                    self.made_room = Some(MadeRoom {
                        at,
                        entry,
                        free,
                        useless,
                    });
                    return;
                }
            }
        }
    }

    /// Among live replicas below the free-space threshold, returns the node with the least space, and its free bytes.
    fn shortest(&self, rules: &Retention) -> Option<(NodeId, u64)> {
        let keepers = self.consensus.keepers().into_iter();
        let heartbeats = self.heartbeats.as_ref()?;
        let up = keepers.filter(|node| heartbeats.is_up(*node));
        let loads = up.filter_map(|node| Some((node, heartbeats.latest(node)?.load)));
        let short = loads.filter(|(_, load)| rules.is_short(load.disk_free_bytes, load.disk_bytes));
        short
            .map(|(node, load)| (node, load.disk_free_bytes))
            .min_by_key(|(_, free)| *free)
    }

    /// Proposes deleting the readings of up to `max` containers with this `fate` that left before `cutoff`. Archives
    /// them first if `archived` is set.
    async fn delete(
        &mut self,
        archived: bool,
        fate: Fate,
        (rule, before): (DeletionRule, Timestamp),
        max: usize,
    ) -> Step {
        let max = if archived { max.min(ARCHIVE_STEP) } else { max };
        let (swept, now) = self.consensus.peek(|ledger| (ledger.swept(fate), ledger.now()));
        let from = self.nothing_before.get(&fate).copied().unwrap_or(0).max(swept.0);
        let due = match due(&self.consensus, fate, from, (before, now), max).await {
            Ok(due) => due,
            Err(error) => {
                tracing::debug!(%error, "cannot determine which readings have expired; will retry");
                return Step::Later;
            }
        };
        if due.inspections.is_empty() {
            self.nothing_before.insert(fate, due.until);
            return if due.all { Step::Nothing } else { Step::Later };
        }
        if archived {
            let put = self.put_into_archive(fate, &due.inspections).await;
            if let Err(why) = put {
                if self.said.as_ref() != Some(&why) {
                    tracing::warn!(why, "readings stay on the nodes' disks until the archive accepts them");
                    self.said = Some(why);
                }
                return Step::Later;
            }
            self.said = None;
        }
        let containers = due.inspections.len();
        let command = ClusterCommand::DeleteReadings {
            fate,
            rule,
            from: swept,
            until: EntryNo(due.until),
            inspections: due.inspections.into_iter().map(|(inspection, _)| inspection).collect(),
            archived,
        };
        let command = unstamped(CommandBody::Cluster(command), String::new());
        match self.consensus.propose(vec![command]).await.pop() {
            Some(Ok(Outcome::Applied(Applied { entry: Some(entry), .. }))) => {
                tracing::info!(containers, %fate, %rule, archived, "readings have expired from the nodes' disks");
                Step::Deleted(entry)
            }
            answer => {
                tracing::debug!(?answer, "readings were not deleted now");
                Step::Later
            }
        }
    }

    async fn put_into_archive(&self, fate: Fate, inspections: &[(InspectionNo, Vec<Digest>)]) -> Result<(), String> {
        let archive = self.archive.as_ref().ok_or(
            "the retention rules require archiving, but this node has no archive configured: set archive.url on \
             every node",
        )?;
        let readings: Vec<(InspectionNo, Digest)> = inspections
            .iter()
            .flat_map(|(inspection, digests)| digests.iter().map(|digest| (*inspection, *digest)))
            .collect();
        let put = stream::iter(readings)
            .map(|(inspection, digest)| put_into(archive.clone(), self.consensus.clone(), fate, inspection, digest));
        put.buffer_unordered(UPLOADS).try_collect().await
    }
}

async fn put_into(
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
            tracing::error!(%inspection, %digest, "readings are on no node any more and cannot be archived");
            Ok(())
        }
        Err(error) => Err(error.to_string()),
    }
}

/// Scans the log, starting at entry `from`, for closed inspections with this `fate` whose container left before
/// `cutoff`.
async fn due(
    consensus: &Consensus,
    fate: Fate,
    from: u64,
    (before, now): (Timestamp, Timestamp),
    max: usize,
) -> Result<Due, String> {
    let mut due = Due {
        until: from,
        ..Due::default()
    };
    while due.until < from + ENTRIES_MAX {
        let entries = consensus.entries(due.until, ENTRIES).await;
        let entries = entries.map_err(|error| error.to_string())?;
        if entries.is_empty() {
            due.all = true;
            return Ok(due);
        }
        for (entry, leaf) in entries {
            if let Some(Mention::Closed(inspection, at)) = mentioned(&leaf).map_err(|error| error.to_string())? {
                // A future timestamp from a skewed clock would block the sweep until that time. Skip the inspection and
                // retain its readings.
                let stamped_right = at <= now;
                if stamped_right && at >= before {
                    due.all = true;
                    return Ok(due);
                }
                let readings = match stamped_right {
                    true => readings(consensus, inspection, fate).await?,
                    false => Vec::new(),
                };
                if !readings.is_empty() {
                    if due.inspections.len() == max {
                        return Ok(due);
                    }
                    due.inspections.push((inspection, readings));
                }
            }
            due.until = entry + 1;
        }
    }
    Ok(due)
}

/// Returns the digests of a closed inspection's readings. Empty if its fate differs or they were already deleted.
async fn readings(consensus: &Consensus, inspection: InspectionNo, fate: Fate) -> Result<Vec<Digest>, String> {
    let (closed, course) = match closed::read(consensus, inspection).await {
        Ok(Some(closed)) => closed,
        Ok(None) => return Ok(Vec::new()),
        Err(CourseError::Damaged(error)) => {
            tracing::warn!(%inspection, error, "keeping the inspection's readings: its outcome cannot be read");
            return Ok(Vec::new());
        }
        Err(CourseError::Read(error)) => return Err(error.to_string()),
    };
    if Fate::of(&closed) != fate || deletion(&course).is_some() {
        return Ok(Vec::new());
    }
    // Collect digests from the log, which also lists files that a scan update replaced.
    let mut digests = Vec::new();
    for (_, leaf) in &course {
        digests.extend(
            readings_of(leaf)
                .map_err(|error| error.to_string())?
                .into_iter()
                .flat_map(|(_, named)| named),
        );
    }
    digests.sort_unstable();
    digests.dedup();
    Ok(digests)
}
