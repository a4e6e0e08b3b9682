//! Invariants that must hold at all times, even during a fault. They are checked by sampling the status of all nodes at
//! once.

use std::collections::BTreeMap;
use std::time::Duration;

use portcullis_chaos::invariants::{Head, Violation};
use portcullis_consensus::Status;
use portcullis_domain::id::Digest;

use crate::world::World;

/// A stable leader with a quorum must declare an offline node down within this time: the timeout set in `plan`, plus a
/// margin.
const DECLARE_DOWN_DEADLINE: Duration = Duration::from_secs(4);
/// A node that cannot serve must stop reporting ready within `liveness.down_ms` (2.5 s in `plan`), plus one heartbeat
/// and one polling interval.
const NOT_READY_DEADLINE: Duration = Duration::from_secs(3);

/// Checks each sample against the state accumulated from earlier samples.
#[derive(Debug, Default)]
pub(crate) struct InvariantChecker {
    /// For each decision log size, its root and the first node seen with it.
    roots: BTreeMap<u64, (Digest, u64)>,
    /// The previous sample of each node.
    last_progress: BTreeMap<u64, NodeProgress>,
    heads: Vec<Head>,
    /// When each log size was first observed on any node.
    first_seen_at: BTreeMap<u64, Duration>,
    /// When each offline node stopped serving.
    offline_since: BTreeMap<u64, Duration>,
    /// For each node without a quorum of running voters, when it lost the quorum.
    no_quorum_since: BTreeMap<u64, Duration>,
    /// The leader, its term, and the start of its current stable period. A leader is stable while it has a quorum and
    /// no faults other than process faults are active.
    stable_leader: Option<(u64, u64, Duration)>,
    violations: Vec<Violation>,
    sample_count: u64,
}

/// The results of all samples.
#[derive(Debug)]
pub(crate) struct Observations {
    pub(crate) violations: Vec<Violation>,
    /// Every log head (size and Merkle root) observed on any node.
    pub(crate) heads: Vec<Head>,
    /// When each log size was first observed on any node.
    pub(crate) first_seen_at: BTreeMap<u64, Duration>,
}

#[derive(Debug)]
struct NodeProgress {
    incarnation: u64,
    term: u64,
    committed: Option<u64>,
    applied: Option<u64>,
    log_size: u64,
}

impl InvariantChecker {
    /// Samples and checks all nodes. `only_process_faults` is true if no fault of another family is active.
    pub(crate) fn check(&mut self, world: &World, only_process_faults: bool) {
        self.sample_count += 1;
        let statuses = world.statuses();
        for (id, status) in &statuses {
            let incarnation = world.slots[id].machine.incarnation_count();
            self.check_index_order(*id, status, world.now());
            self.check_monotonic(*id, incarnation, status, world.now());
            self.check_log_agreement(*id, status, world.now());
        }
        self.check_commit_quorum(world, &statuses);
        self.check_failure_detection(world, &statuses, only_process_faults);
        self.check_readiness(world, &statuses);
    }

    /// Checks that readiness is truthful (invariant P18): a node must stop reporting ready if it lacks an entry that
    /// another node has applied, or if no quorum of voters is running.
    fn check_readiness(&mut self, world: &World, statuses: &BTreeMap<u64, Status>) {
        let now = world.now();
        self.no_quorum_since.retain(|id, _| statuses.contains_key(id));
        for (id, status) in statuses {
            let running = status
                .voters
                .keys()
                .filter(|voter| statuses.contains_key(voter))
                .count();
            match 2 * running > status.voters.len() {
                true => drop(self.no_quorum_since.remove(id)),
                false => drop(self.no_quorum_since.entry(*id).or_insert(now)),
            }
            let behind = self
                .first_seen_at
                .range(status.log_size + 1..)
                .next()
                .map(|(_, at)| (*at, "has been behind"));
            let no_quorum = self.no_quorum_since.get(id).map(|at| (*at, "has had no quorum"));
            let overdue = behind
                .into_iter()
                .chain(no_quorum)
                .find(|(since, _)| now > *since + NOT_READY_DEADLINE);
            if let Some((_, reason)) = overdue.filter(|_| world.slots[id].machine.reports_ready()) {
                self.add_violation(
                    "P18",
                    now,
                    format!("node {id} {reason} for {NOT_READY_DEADLINE:?} but reports ready"),
                );
            }
        }
    }

    pub(crate) fn sample_count(&self) -> u64 {
        self.sample_count
    }

    pub(crate) fn into_observations(self) -> Observations {
        Observations {
            violations: self.violations,
            heads: self.heads,
            first_seen_at: self.first_seen_at,
        }
    }

    /// Returns `true` if no violation has been found so far.
    pub(crate) fn has_no_violations(&self) -> bool {
        self.violations.is_empty()
    }

    fn add_violation(&mut self, invariant: &'static str, now: Duration, message: String) {
        self.violations.push(Violation {
            promise: invariant,
            what: format!("at {:.3} s: {message}", now.as_secs_f64()),
        });
    }

    /// Checks that purged entries are covered by a snapshot, and applied entries by the log or a snapshot. Source:
    /// Ongaro, "Consensus: Bridging Theory and Practice", 2014, figure 3.2.
    fn check_index_order(&mut self, id: u64, status: &Status, now: Duration) {
        let Status {
            purged,
            snapshot,
            applied,
            last_index,
            ..
        } = status;
        if purged > snapshot {
            self.add_violation(
                "raft",
                now,
                format!("node {id} purged {purged:?}, its snapshot reaches {snapshot:?}"),
            );
        }
        // A snapshot that is being installed may be ahead of both the applied index and the log.
        if applied > last_index && applied > snapshot {
            self.add_violation(
                "raft",
                now,
                format!("node {id} applied {applied:?}, its log ends at {last_index:?}"),
            );
        }
    }

    /// Checks that the term, commit index, applied index and log size never decrease within one incarnation, that is,
    /// between two restarts of a node.
    fn check_monotonic(&mut self, id: u64, incarnation: u64, status: &Status, now: Duration) {
        let current = NodeProgress {
            incarnation,
            term: status.term,
            committed: status.committed,
            applied: status.applied,
            log_size: status.log_size,
        };
        let before = self
            .last_progress
            .get(&id)
            .filter(|before| before.incarnation == incarnation);
        let regression = before.and_then(|before| {
            [
                ("term", Some(before.term), Some(current.term)),
                ("committed", before.committed, current.committed),
                ("applied", before.applied, current.applied),
                ("log size", Some(before.log_size), Some(current.log_size)),
            ]
            .into_iter()
            .find(|(_, before, now)| before > now)
        });
        if let Some((field, before, after)) = regression {
            self.add_violation(
                "raft",
                now,
                format!("node {id}: {field} went from {before:?} to {after:?}"),
            );
        }
        self.last_progress.insert(id, current);
    }

    /// Checks that logs of the same size have the same root.
    fn check_log_agreement(&mut self, id: u64, status: &Status, now: Duration) {
        match self.roots.get(&status.log_size) {
            None => {
                self.roots.insert(status.log_size, (status.log_root, id));
                self.first_seen_at.insert(status.log_size, now);
                self.heads.push(Head {
                    node: id,
                    size: status.log_size,
                    root: status.log_root,
                });
            }
            Some((root, first)) if *root != status.log_root => {
                let (root, first) = (*root, *first);
                let size = status.log_size;
                self.add_violation(
                    "P6",
                    now,
                    format!(
                        "at {size} entries node {id} has root {}, node {first} had {root}",
                        status.log_root
                    ),
                );
            }
            Some(_) => {}
        }
    }

    /// Checks that committed entries are on a quorum of voters. Voters that are offline or lost their data are assumed
    /// to have stored them.
    fn check_commit_quorum(&mut self, world: &World, statuses: &BTreeMap<u64, Status>) {
        let now = world.now();
        let Some(most_advanced) = statuses.values().max_by_key(|status| status.committed) else {
            return;
        };
        let voters: Vec<u64> = most_advanced.voters.keys().copied().collect();
        let lost_data = |id: &u64| world.slots.get(id).is_some_and(|slot| slot.data_lost);
        let lacks_committed_entry = |id: &&u64| {
            let status = statuses.get(id).filter(|_| !lost_data(id));
            status.is_some_and(|status| {
                status.last_index < most_advanced.committed && status.snapshot < most_advanced.committed
            })
        };
        let lacking: Vec<&u64> = voters.iter().filter(lacks_committed_entry).collect();
        if !voters.is_empty() && lacking.len() * 2 >= voters.len() && most_advanced.committed.is_some() {
            let message = format!(
                "entry {:?} is committed, but missing on {lacking:?} (voters: {voters:?})",
                most_advanced.committed
            );
            self.add_violation("raft", now, message);
        }
    }

    /// Checks that an offline node is declared down in time, so that its lanes and shards can move.
    fn check_failure_detection(&mut self, world: &World, statuses: &BTreeMap<u64, Status>, only_process_faults: bool) {
        let now = world.now();
        let members = world.members();
        self.offline_since
            .retain(|id, _| members.contains(id) && !statuses.contains_key(id));
        for id in members.iter().filter(|id| !statuses.contains_key(id)) {
            self.offline_since.entry(*id).or_insert(now);
        }
        let leader = world.leader().and_then(|leader| statuses.get_key_value(&leader));
        let stable_leader = leader.filter(|(_, status)| {
            let running = status.voters.keys().filter(|id| statuses.contains_key(id)).count();
            only_process_faults && running * 2 > status.voters.len()
        });
        let Some((leader, status)) = stable_leader else {
            self.stable_leader = None;
            return;
        };
        let since = match self.stable_leader {
            Some((previous_leader, term, since)) if (previous_leader, term) == (*leader, status.term) => since,
            _ => now,
        };
        self.stable_leader = Some((*leader, status.term, since));
        let is_overdue = |offline_since: &Duration| now > since.max(*offline_since) + DECLARE_DOWN_DEADLINE;
        let overdue = self
            .offline_since
            .iter()
            .filter(|(_, offline_since)| is_overdue(offline_since));
        let still_marked_up = overdue.filter(|(id, _)| world.is_marked_up(**id)).map(|(id, _)| *id);
        for id in still_marked_up.collect::<Vec<u64>>() {
            self.add_violation(
                "P10",
                now,
                format!("node {id} has been offline for {DECLARE_DOWN_DEADLINE:?}, but is still marked up"),
            );
        }
    }
}
