//! Implements openraft's state machine: applies committed entries to the ledger and returns their outcomes.
//!
//! The ledger is held in memory. The Raft log, snapshots and bundles (the files of the decision log) are on disk. After
//! a restart, the newest snapshot is loaded and the Raft log is replayed on top of it. `replay_check` verifies that
//! this reproduces the state from before the restart.

use std::io;
use std::sync::Arc;

use futures::{Stream, StreamExt};
use openraft::entry::RaftEntry;
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, Snapshot};
use portcullis_ledger::Ledger;
use tokio::time::Instant;

use crate::decision_log::bundle::{BUNDLE_LEAVES, HashedLeaf};
use crate::decision_log::log_size_and_root;
use crate::raft_log::types::{ApplyTiming, EntryOutcomes, LogId, Payload, SnapshotMeta, StoredMembership, TypeConfig};
use crate::snapshots::SnapshotFile;
use crate::snapshots::content::SnapshotContent;
use crate::state::members::Members;
use crate::state::replica::Replica;
use crate::storage::encoding::invalid;

/// After this many commands, `apply` publishes the results, responds to the callers and yields. Responding wakes other
/// tasks, such as Raft's own. Tokio does not let other threads steal a task that this thread has just woken, so that
/// task cannot run until `apply` yields.
const COMMANDS_PER_YIELD: usize = 128;

/// The openraft handle for this crate's log and state machine.
pub(crate) type Raft = openraft::Raft<TypeConfig, StateMachine>;

/// The state machine, owned by openraft. Other components read the shared [`Replica`].
#[derive(Debug)]
pub(crate) struct StateMachine {
    replica: Arc<Replica>,
    last_applied: Option<LogId>,
    membership: StoredMembership,
    /// Set only for openraft's test suite, which applies non-consecutive entries.
    #[cfg(test)]
    pub(crate) allow_gaps: bool,
}

impl StateMachine {
    /// Creates a state machine from a loaded snapshot, or from empty content on the first start.
    pub(crate) fn new(replica: Arc<Replica>, content: SnapshotContent) -> io::Result<Self> {
        let SnapshotContent {
            last_log_id: last_applied,
            membership,
            ledger,
            bundle_roots,
            unbundled_leaves,
        } = content;
        replica.decision_log.install(bundle_roots, unbundled_leaves)?;
        replica.install(ledger, last_applied);
        replica.members.send_replace(Members::from_stored(&membership));
        Ok(StateMachine {
            replica,
            last_applied,
            membership,
            #[cfg(test)]
            allow_gaps: false,
        })
    }

    /// Creates an empty state machine that stores its files in `folder`, which must be empty.
    #[cfg(test)]
    pub(crate) fn for_test(folder: &std::path::Path) -> Self {
        use portcullis_domain::id::ClusterId;

        use crate::decision_log::DecisionLog;
        use crate::snapshots::Snapshots;
        use crate::storage::blocking::Blocking;
        use crate::storage::disk::StdDisk;

        let disk = Arc::new(StdDisk);
        let decision_log = DecisionLog::open(disk.clone(), folder.to_owned()).unwrap();
        let snapshots = Snapshots::new(disk, folder.to_owned(), ClusterId([1; 16]));
        let content = SnapshotContent::empty();
        let (ledger, last) = (content.ledger.clone(), content.last_log_id);
        let replica = Replica::new(ledger, last, decision_log, snapshots, Blocking::Threads);
        StateMachine::new(Arc::new(replica), content).unwrap()
    }

    async fn apply_payload(&mut self, payload: Payload) -> io::Result<EntryOutcomes> {
        match payload {
            EntryPayload::Blank => {
                self.replica.ledger.update(self.last_applied, |_| ());
                Ok(EntryOutcomes::default())
            }
            EntryPayload::Membership(membership) => {
                self.replica.ledger.update(self.last_applied, |_| ());
                self.membership = StoredMembership::new(self.last_applied, membership);
                self.replica
                    .members
                    .send_replace(Members::from_stored(&self.membership));
                Ok(EntryOutcomes::default())
            }
            EntryPayload::Normal(proposal) => {
                let commands = proposal.commands().map_err(|error| {
                    invalid(format!(
                        "committed entry {} cannot be read: {error}; a newer version of the program may have written it, \
                         start that version",
                        self.last_applied.map_or(0, |id| id.index)
                    ))
                })?;
                // `mutant!` injects a deliberate bug for mutation testing. Production uses `commands` as is.
                #[allow(clippy::redundant_locals, reason = "redundant only in builds without mutants")]
                let commands: Vec<_> = portcullis_domain::mutant!(
                    OrderOfItsOwn,
                    // Hash map iteration order is nondeterministic.
                    (0..)
                        .zip(commands)
                        .collect::<std::collections::HashMap<u64, _>>()
                        .into_values()
                        .collect(),
                    commands,
                );
                let replica = &self.replica;
                let draws = replica
                    .own_draws
                    .verify(replica.blocking, &replica.ledger, &commands)
                    .await;
                let apply = |ledger: &mut Ledger| {
                    let (outcomes, leaves) = ledger.apply_all_with_draws(commands, &draws);
                    self.replica.decision_log.append(HashedLeaf::split_batch(leaves));
                    (outcomes, log_size_and_root(ledger))
                };
                let (outcomes, (size, root)) = self.replica.ledger.update(self.last_applied, apply);
                self.replica.record_root(size, root);
                Ok(EntryOutcomes { outcomes, timing: None })
            }
        }
    }

    /// Publishes the applied state before responding, so that callers can read their own writes.
    fn publish_and_respond(&self, started_at: Instant, waiting: &mut Vec<(ApplyResponder<TypeConfig>, EntryOutcomes)>) {
        self.replica.notify_applied(self.last_applied);
        let published_at = Instant::now();
        for (responder, mut outcomes) in waiting.drain(..) {
            outcomes.timing = Some(ApplyTiming {
                started_at,
                published_at,
            });
            responder.send(outcomes);
        }
    }

    /// Rejects a gap in the log, because a skipped entry would silently corrupt all later state.
    fn check_consecutive(&self, index: u64) -> io::Result<()> {
        #[cfg(test)]
        if self.allow_gaps {
            return Ok(());
        }
        let next = self.last_applied.map_or(0, |id| id.index + 1);
        if index == next {
            return Ok(());
        }
        Err(invalid(format!(
            "Raft entry {index} is to be applied, but the next is {next}: entries between the snapshot and the Raft log are \
             missing; remove this node from the cluster and add a new one with a new id"
        )))
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.last_applied, self.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        self.replica.decision_log.wait_for_writer().await?;
        let mut started_at = Instant::now();
        let mut waiting = Vec::new();
        let mut commands_since_yield = 0;
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            self.check_consecutive(entry.index())?;
            self.last_applied = Some(entry.log_id());
            let response = self.apply_payload(entry.payload).await?;
            commands_since_yield += response.outcomes.len().max(1);
            if let Some(responder) = responder {
                waiting.push((responder, response));
            }
            if commands_since_yield >= COMMANDS_PER_YIELD {
                commands_since_yield = 0;
                self.publish_and_respond(started_at, &mut waiting);
                tokio::task::yield_now().await;
                started_at = Instant::now();
            }
        }
        if commands_since_yield > 0 {
            self.publish_and_respond(started_at, &mut waiting);
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, _force: bool) -> Option<SnapshotBuilder> {
        Some(self.get_snapshot_builder().await)
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder {
            replica: Arc::clone(&self.replica),
            content: SnapshotContent {
                last_log_id: self.last_applied,
                membership: self.membership.clone(),
                ledger: self.replica.ledger.clone_ledger(),
                // The builder fills these in, once the last full bundle is durable.
                bundle_roots: Vec::new(),
                unbundled_leaves: self.replica.decision_log.unbundled_leaves(),
            },
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, file: SnapshotFile) -> io::Result<()> {
        let replica = Arc::clone(&self.replica);
        let expected = meta.clone();
        // Renaming the snapshot is the commit point and must come first. A crash before it leaves the old state; a
        // crash after it leaves the new state, and older Raft entries are then ignored.
        let (content, file) = self
            .replica
            .blocking
            .run(move || {
                let content = match file.content {
                    Some(content) => Arc::unwrap_or_clone(content),
                    None => replica.snapshots.read(&file.path).map_err(io::Error::other)?,
                };
                if content.meta() != expected {
                    return Err(invalid(format!(
                        "the snapshot holds {}, but {expected} was announced",
                        content.meta()
                    )));
                }
                let file = replica.snapshots.adopt(expected.last_log_id, &file.path)?;
                Ok((content, file))
            })
            .await?;
        self.replica
            .decision_log
            .install(content.bundle_roots, content.unbundled_leaves)?;
        self.last_applied = content.last_log_id;
        self.membership = content.membership;
        self.replica
            .members
            .send_replace(Members::from_stored(&self.membership));
        self.replica.set_current_snapshot(meta.clone(), file);
        let old_ledger = self.replica.install(content.ledger, content.last_log_id);
        let drop_old_ledger = move || {
            drop(old_ledger);
            Ok(())
        };
        self.replica.blocking.run(drop_old_ledger).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<RaftSnapshot>> {
        Ok(self
            .replica
            .current_snapshot()
            .map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

pub(crate) type RaftSnapshot = openraft::alias::SnapshotOf<TypeConfig, SnapshotFile>;

/// Writes a point-in-time copy of the state to a snapshot file.
#[derive(Debug)]
pub(crate) struct SnapshotBuilder {
    replica: Arc<Replica>,
    content: SnapshotContent,
}

impl SnapshotBuilder {
    /// Returns the snapshot's Raft index and the content of its file, without storing it.
    pub(crate) async fn encode(self) -> io::Result<(u64, Vec<u8>)> {
        let content = self.content_with_bundle_roots().await?;
        let (index, snapshots) = (
            content.last_log_id.map_or(0, |id| id.index),
            self.replica.snapshots.clone(),
        );
        let file = self.replica.blocking.run(move || snapshots.encode(&content)).await?;
        Ok((index, file))
    }

    async fn content_with_bundle_roots(&self) -> io::Result<SnapshotContent> {
        // A snapshot holds only the roots of full bundles, not their entries. Once it exists, the Raft log may be
        // purged, so those bundles must be durable first.
        let (size, _) = log_size_and_root(&self.content.ledger);
        self.replica
            .decision_log
            .wait_until_durable(size / BUNDLE_LEAVES)
            .await?;

        let mut content = self.content.clone();
        content.bundle_roots = self.replica.decision_log.bundles.roots(size / BUNDLE_LEAVES);
        Ok(content)
    }
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> io::Result<RaftSnapshot> {
        let content = self.content_with_bundle_roots().await?;
        let replica = Arc::clone(&self.replica);
        let meta = content.meta();
        let snapshot = self
            .replica
            .blocking
            .run(move || replica.snapshots.write(&content))
            .await?;
        self.replica.set_current_snapshot(meta.clone(), snapshot.clone());
        self.replica
            .last_built_snapshot
            .send_replace(self.content.last_log_id.map_or(0, |id| id.index));
        Ok(Snapshot { meta, snapshot })
    }
}

#[cfg(test)]
mod tests {
    use futures::stream;
    use openraft::entry::RaftEntry as _;

    use super::*;
    use crate::raft_log::types::{Entry, Proposal, log_id};

    async fn apply(machine: &mut StateMachine, index: u64, payload: Payload) -> io::Result<()> {
        let entry = Entry::new(log_id(1, 1, index), payload);
        machine.apply(stream::iter([Ok((entry, None))])).await
    }

    #[tokio::test]
    async fn snapshot_with_mismatched_metadata_is_not_installed() {
        let folder = tempfile::tempdir().unwrap();
        let mut machine = StateMachine::for_test(folder.path());
        apply(&mut machine, 0, EntryPayload::Blank).await.unwrap();
        let received = folder.path().join("incoming-0.tmp");
        let written = machine.replica.snapshots.write(&SnapshotContent::empty()).unwrap();
        std::fs::rename(written.path, &received).unwrap();
        let announced = SnapshotMeta {
            last_log_id: Some(log_id(1, 1, 7)),
            ..SnapshotContent::empty().meta()
        };
        let file = SnapshotFile::from_path(received.clone());
        let error = Box::pin(machine.install_snapshot(&announced, file)).await.unwrap_err();
        assert!(error.to_string().contains("was announced"), "{error}");
        assert_eq!(machine.last_applied, Some(log_id(1, 1, 0)));
        assert!(received.exists() && machine.replica.snapshots.newest().unwrap().snapshot.is_none());
    }

    #[tokio::test]
    async fn non_consecutive_entry_is_rejected() {
        let folder = tempfile::tempdir().unwrap();
        let mut machine = StateMachine::for_test(folder.path());
        apply(&mut machine, 0, EntryPayload::Blank).await.unwrap();
        let error = apply(&mut machine, 2, EntryPayload::Blank).await.unwrap_err();
        assert!(error.to_string().contains("the next is 1"), "{error}");
    }

    #[tokio::test]
    async fn a_committed_entry_that_cannot_be_read_stops_the_node() {
        let folder = tempfile::tempdir().unwrap();
        let mut machine = StateMachine::for_test(folder.path());
        let newer = EntryPayload::Normal(Proposal(bytes::Bytes::from_static(&[0, 1, 0, 0, 0, 3, 255, 1, 2])));
        let error = apply(&mut machine, 0, newer).await.unwrap_err();
        assert!(error.to_string().contains("a newer version of the program"), "{error}");
    }
}
