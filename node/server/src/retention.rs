//! Raw readings that the port's rules no longer keep. The leader goes through the decision log for containers that left long enough
//! ago, puts their readings into the archive if the port has one, and says whose readings go; each node deletes what it has of
//! them as it comes to that entry.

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

/// Between two looks.
const LOOK: Duration = Duration::from_secs(10);
/// Entries that are read at once.
const ENTRIES: usize = 1024;
/// Entries that are gone through in one look, so that a long log does not keep the disk busy.
const ENTRIES_MAX: u64 = 64 * 1024;
/// So many containers give their readings for lack of space at once.
const SPACE_STEP: usize = 100;
/// So many containers are put into the archive at once, as long as their readings may be in memory.
const ARCHIVE_STEP: usize = 50;
/// Readings that go there at the same time.
const UPLOADS: usize = 8;
/// Before more go, the node whose disk is short has carried that out and has had time to say what is free now.
const SPACE_REST: Duration = Duration::from_secs(30);
/// After so many steps that freed nothing something else fills the disk, and deleting more would not help.
const USELESS_MAX: u32 = 3;
/// How long a node may take to say how far it is.
const ANSWER: Duration = Duration::from_secs(1);

/// Works whenever this node leads, until `stop`.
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

/// Readings that may go.
#[derive(Debug, Default)]
struct Due {
    /// Nothing before this entry stays.
    until: u64,
    /// Whose, and which.
    inspections: Vec<(InspectionNo, Vec<Digest>)>,
    /// There are no others.
    all: bool,
}

/// What came of looking for readings that may go.
#[derive(Debug, PartialEq, Eq)]
enum Step {
    /// This entry deletes some.
    Deleted(EntryNo),
    /// There are none.
    Nothing,
    /// It is not known yet.
    Later,
}

/// Readings went for lack of space.
#[derive(Debug)]
struct MadeRoom {
    at: Instant,
    entry: EntryNo,
    /// On the disk that was short, bytes, before that.
    free: u64,
    /// How often that did not change it.
    useless: u32,
}

/// Finds readings that are not kept any longer, and has them deleted.
pub struct Sweep {
    consensus: Consensus,
    /// Without them nothing is known of other nodes' disks.
    heartbeats: Option<Heartbeats>,
    archive: Option<Archive>,
    /// Why the archive did not take readings, as it was last told.
    said: Option<String>,
    /// Up to which entry there was nothing to delete, besides what the ledger knows.
    nothing_before: BTreeMap<Fate, u64>,
    made_room: Option<MadeRoom>,
}

impl fmt::Debug for Sweep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sweep").finish_non_exhaustive()
    }
}

impl Sweep {
    /// Nothing was looked at yet.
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

    /// Has the oldest deleted if this node leads. Returns the rules that the port has, if any.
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

    /// Deletes some readings early if a disk has less free than the port wants, as long as that helps.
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

    /// The node that keeps readings, is up and has the least free of those that have less than the port wants.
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

    /// Has the readings of such containers that left before a time deleted, at most `max` of them; puts them into the archive before.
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
            // Nobody will ever have them: the others need not wait for that.
            tracing::error!(%inspection, %digest, "readings are on no node any more and cannot be archived");
            Ok(())
        }
        Err(error) => Err(error.to_string()),
    }
}

/// Goes through the log from an entry on for closed inspections whose container had this fate and left before a time.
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
                // What was stamped in the future by a wrong clock would hold everything up until then: it is kept.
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

/// The readings of a closed inspection that are kept, if its container had this fate.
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
    // The log also names the files that an update of a scan has replaced.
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
