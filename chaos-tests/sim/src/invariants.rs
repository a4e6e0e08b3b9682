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
const DECLARED_WITHIN: Duration = Duration::from_secs(4);
/// A node that cannot serve must stop reporting ready within `liveness.down_ms` (2.5 s in `plan`), plus one heartbeat
/// and one polling interval.
const NOT_READY_WITHIN: Duration = Duration::from_secs(3);

/// Checks each sample against the state accumulated from earlier samples.
#[derive(Debug, Default)]
pub(crate) struct Invariants {
    /// For each decision log size, its root and the first node seen with it.
    roots: BTreeMap<u64, (Digest, u64)>,
    /// The previous sample of each node.
    last: BTreeMap<u64, NodeProgress>,
    heads: Vec<Head>,
    /// When each log size was first observed on any node.
    applied: BTreeMap<u64, Duration>,
    /// When each offline node stopped serving.
    away: BTreeMap<u64, Duration>,
    /// For each node without a quorum of running voters, when it lost the quorum.
    outnumbered: BTreeMap<u64, Duration>,
    /// The leader, its term, and the time since which it has had a quorum and only process faults have been active.
    steady: Option<(u64, u64, Duration)>,
    found: Vec<Violation>,
    looks: u64,
}

/// The results of all samples.
#[derive(Debug)]
pub(crate) struct Looked {
    pub(crate) found: Vec<Violation>,
    /// Every log head observed on any node.
    pub(crate) heads: Vec<Head>,
    /// When each log size was first observed on any node.
    pub(crate) applied: BTreeMap<u64, Duration>,
}

#[derive(Debug)]
struct NodeProgress {
    life: u64,
    term: u64,
    committed: Option<u64>,
    applied: Option<u64>,
    log_size: u64,
}

impl Invariants {
    /// Samples and checks all nodes. `only_process_faults` is true if no fault of another family is active.
    pub(crate) fn look(&mut self, world: &World, undisturbed: bool) {
        self.looks += 1;
        let statuses = world.statuses();
        for (id, status) in &statuses {
            let life = world.slots[id].machine.lives();
            self.order(*id, status, world.now());
            self.monotonic(*id, life, status, world.now());
            self.same(*id, status, world.now());
        }
        self.quorum(world, &statuses);
        self.declared(world, &statuses, undisturbed);
        self.readiness(world, &statuses);
    }

    /// P18: a node must stop reporting ready if it lacks an entry that another node has applied, or if no quorum of
    /// voters is running.
    fn readiness(&mut self, world: &World, statuses: &BTreeMap<u64, Status>) {
        let now = world.now();
        self.outnumbered.retain(|id, _| statuses.contains_key(id));
        for (id, status) in statuses {
            let running = status
                .voters
                .keys()
                .filter(|voter| statuses.contains_key(voter))
                .count();
            match 2 * running > status.voters.len() {
                true => drop(self.outnumbered.remove(id)),
                false => drop(self.outnumbered.entry(*id).or_insert(now)),
            }
            let behind = self
                .applied
                .range(status.log_size + 1..)
                .next()
                .map(|(_, at)| (*at, "has been behind"));
            let alone = self.outnumbered.get(id).map(|at| (*at, "has had no quorum"));
            let late = behind
                .into_iter()
                .chain(alone)
                .find(|(since, _)| now > *since + NOT_READY_WITHIN);
            if let Some((_, why)) = late.filter(|_| world.slots[id].machine.says_ready()) {
                self.add(
                    "P18",
                    now,
                    format!("node {id} {why} for {NOT_READY_WITHIN:?} but reports ready"),
                );
            }
        }
    }

    pub(crate) fn looks(&self) -> u64 {
        self.looks
    }

    pub(crate) fn looked(self) -> Looked {
        Looked {
            found: self.found,
            heads: self.heads,
            applied: self.applied,
        }
    }

    /// Returns `true` if no violation has been found so far.
    pub(crate) fn hold(&self) -> bool {
        self.found.is_empty()
    }

    fn add(&mut self, promise: &'static str, now: Duration, what: String) {
        self.found.push(Violation {
            promise,
            what: format!("at {:.3} s: {what}", now.as_secs_f64()),
        });
    }

    /// Checks that purged entries are covered by a snapshot, and applied entries by the log or a snapshot. Source:
    /// Ongaro, "Consensus: Bridging Theory and Practice", 2014, figure 3.2.
    fn order(&mut self, id: u64, status: &Status, now: Duration) {
        let Status {
            purged,
            snapshot,
            applied,
            last_index,
            ..
        } = status;
        if purged > snapshot {
            self.add(
                "raft",
                now,
                format!("node {id} purged {purged:?}, its snapshot reaches {snapshot:?}"),
            );
        }
        // A snapshot that is being installed may be ahead of both the applied index and the log.
        if applied > last_index && applied > snapshot {
            self.add(
                "raft",
                now,
                format!("node {id} applied {applied:?}, its log ends at {last_index:?}"),
            );
        }
    }

    /// Checks that the term, commit index, applied index and log size never decrease within one incarnation.
    fn monotonic(&mut self, id: u64, life: u64, status: &Status, now: Duration) {
        let seen = NodeProgress {
            life,
            term: status.term,
            committed: status.committed,
            applied: status.applied,
            log_size: status.log_size,
        };
        let before = self.last.get(&id).filter(|before| before.life == life);
        let went_back = before.and_then(|before| {
            [
                ("term", Some(before.term), Some(seen.term)),
                ("committed", before.committed, seen.committed),
                ("applied", before.applied, seen.applied),
                ("log size", Some(before.log_size), Some(seen.log_size)),
            ]
            .into_iter()
            .find(|(_, before, now)| before > now)
        });
        if let Some((what, before, then)) = went_back {
            self.add(
                "raft",
                now,
                format!("node {id}: {what} went from {before:?} to {then:?}"),
            );
        }
        self.last.insert(id, seen);
    }

    /// Checks that logs of the same size have the same root.
    fn same(&mut self, id: u64, status: &Status, now: Duration) {
        match self.roots.get(&status.log_size) {
            None => {
                self.roots.insert(status.log_size, (status.log_root, id));
                self.applied.insert(status.log_size, now);
                self.heads.push(Head {
                    node: id,
                    size: status.log_size,
                    root: status.log_root,
                });
            }
            Some((root, first)) if *root != status.log_root => {
                let (root, first) = (*root, *first);
                let size = status.log_size;
                self.add(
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
    fn quorum(&mut self, world: &World, statuses: &BTreeMap<u64, Status>) {
        let now = world.now();
        let Some(newest) = statuses.values().max_by_key(|status| status.committed) else {
            return;
        };
        let voters: Vec<u64> = newest.voters.keys().copied().collect();
        let taken = |id: &u64| world.slots.get(id).is_some_and(|slot| slot.spoiled);
        let lacks = |id: &&u64| {
            let status = statuses.get(id).filter(|_| !taken(id));
            status.is_some_and(|status| status.last_index < newest.committed && status.snapshot < newest.committed)
        };
        let lacking: Vec<&u64> = voters.iter().filter(lacks).collect();
        if !voters.is_empty() && lacking.len() * 2 >= voters.len() && newest.committed.is_some() {
            let what = format!(
                "entry {:?} is committed, but missing on {lacking:?} (voters: {voters:?})",
                newest.committed
            );
            self.add("raft", now, what);
        }
    }

    /// Checks that an offline node is declared down in time, so that its lanes and shards can move.
    fn declared(&mut self, world: &World, statuses: &BTreeMap<u64, Status>, undisturbed: bool) {
        let now = world.now();
        let members = world.members();
        self.away
            .retain(|id, _| members.contains(id) && !statuses.contains_key(id));
        for id in members.iter().filter(|id| !statuses.contains_key(id)) {
            self.away.entry(*id).or_insert(now);
        }
        let leader = world.leader().and_then(|leader| statuses.get_key_value(&leader));
        let steady = leader.filter(|(_, status)| {
            let there = status.voters.keys().filter(|id| statuses.contains_key(id)).count();
            undisturbed && there * 2 > status.voters.len()
        });
        let Some((leader, status)) = steady else {
            self.steady = None;
            return;
        };
        let since = match self.steady {
            Some((same, term, since)) if (same, term) == (*leader, status.term) => since,
            _ => now,
        };
        self.steady = Some((*leader, status.term, since));
        let late = |away: &Duration| now > since.max(*away) + DECLARED_WITHIN;
        let silent = self.away.iter().filter(|(_, away)| late(away));
        let counted_on = silent.filter(|(id, _)| world.is_used(**id)).map(|(id, _)| *id);
        for id in counted_on.collect::<Vec<u64>>() {
            self.add(
                "P10",
                now,
                format!("node {id} has been offline for {DECLARED_WITHIN:?}, but is still marked up"),
            );
        }
    }
}
