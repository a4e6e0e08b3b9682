//! Watches the local ledger replica and wakes the actors affected by each change. Also drives their timers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use portcullis_domain::id::{CommandNo, EntryNo, InspectionNo, LaneId, TerminalId};
use portcullis_domain::placement::{ActorKey, NodeRecord, Placement, shard_of};
use portcullis_ledger::Ledger;
use tokio::time::MissedTickBehavior;

use crate::directory::ActorDirectory;
use crate::reconciler::ReconcilerHandle;
use crate::services::HostServices;

/// How often lanes and the placement actor are woken to check their timeouts.
const TICK_INTERVAL: Duration = Duration::from_millis(100);
/// Once in this many ticks, all actors and the reconciler are woken even if nothing has changed.
const TICKS_PER_FULL_WAKE: u32 = 10;

/// Detects changes to lanes by remembering their state at the previous call.
#[derive(Default)]
pub(crate) struct LaneTracker(BTreeMap<LaneId, LaneSnapshot>);

/// The mutable part of a lane's ledger state.
#[derive(PartialEq, Eq)]
pub(crate) struct LaneSnapshot {
    /// The lane's latest log entry.
    entry: EntryNo,
    open: bool,
    /// The container that has been summoned next, and the container now on the lane.
    inspections: [Option<InspectionNo>; 2],
}

impl LaneTracker {
    /// Returns the lanes that changed since the previous call, or that hold an inspection in `changed`, which must be
    /// sorted.
    pub(crate) fn affected_lanes(&mut self, ledger: &Ledger, changed: &[InspectionNo]) -> BTreeSet<LaneId> {
        let mut affected = BTreeSet::new();
        for (id, lane) in ledger.lanes() {
            let snapshot = LaneSnapshot {
                entry: lane.entry,
                open: lane.open,
                inspections: [lane.next, lane.current],
            };
            let has_changed = |inspection_no: &InspectionNo| changed.binary_search(inspection_no).is_ok();
            if self.0.get(&id) != Some(&snapshot) || snapshot.inspections.iter().flatten().any(has_changed) {
                self.0.insert(id, snapshot);
                affected.insert(id);
            }
        }
        affected
    }
}

/// Detects changes to the ledger state that determines which actors run where.
#[derive(Default)]
struct PlacementTracker {
    bootstrapped: bool,
    nodes: Vec<NodeRecord>,
    placements: Vec<Placement>,
}

impl PlacementTracker {
    /// Records the current state and returns whether it differs from that of the previous call.
    fn update(&mut self, ledger: &Ledger) -> bool {
        let same = self.bootstrapped == ledger.cluster().is_some()
            && self.nodes.iter().eq(ledger.nodes().map(|(_, node)| node))
            && self
                .placements
                .iter()
                .eq(ledger.placements().map(|(_, placement)| placement));
        if !same {
            self.bootstrapped = ledger.cluster().is_some();
            self.nodes = ledger.nodes().map(|(_, node)| node.clone()).collect();
            self.placements = ledger.placements().map(|(_, placement)| *placement).collect();
        }
        !same
    }
}

/// The ledger changes between two positions of a [`LedgerCursor`].
#[derive(Default)]
struct ChangeSet {
    /// The modified inspections, sorted.
    changed: Vec<InspectionNo>,
    /// The same inspections by terminal. A `Vec` suffices, because a sea port has few terminals.
    by_terminal: Vec<(TerminalId, Vec<InspectionNo>)>,
    lanes: BTreeSet<LaneId>,
    /// The lanes that have scanner records (delivered files) to interpret.
    lanes_with_records: BTreeSet<LaneId>,
    placements_changed: bool,
}

impl ChangeSet {
    fn changed_in_terminal(&self, terminal: &TerminalId) -> &[InspectionNo] {
        let found = self.by_terminal.iter().find(|(id, _)| id == terminal);
        found.map_or(&[], |(_, changed)| changed)
    }
}

/// The ledger state that the watcher has already processed.
#[derive(Default)]
struct LedgerCursor {
    last_command_no: CommandNo,
    lanes: LaneTracker,
    placements: PlacementTracker,
}

impl LedgerCursor {
    /// Moves the cursor to the current state of `ledger` and returns the changes in between.
    fn advance(&mut self, ledger: &Ledger) -> ChangeSet {
        let mut change_set = ChangeSet::default();
        for case in ledger.changed_since(self.last_command_no) {
            change_set.changed.push(case.no);
            let by_terminal = &mut change_set.by_terminal;
            match by_terminal.iter_mut().find(|(terminal, _)| *terminal == case.terminal) {
                Some((_, changed)) => changed.push(case.no),
                None => by_terminal.push((case.terminal.clone(), vec![case.no])),
            }
        }
        change_set.changed.sort_unstable();
        change_set.lanes = self.lanes.affected_lanes(ledger, &change_set.changed);
        change_set.lanes_with_records = ledger.lanes_with_records().collect();
        change_set.placements_changed = self.placements.update(ledger);
        self.last_command_no = ledger.last_command_no();
        change_set
    }
}

/// Wakes actors on ledger changes, quorum changes and timer ticks. Runs until its task is aborted.
pub(crate) async fn run_watcher(services: HostServices, directory: ActorDirectory, reconciler: ReconcilerHandle) {
    let mut changes = services.ledger.changes();
    let mut quorum = services.quorum.changes();
    let mut tick = tokio::time::interval(TICK_INTERVAL);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut cursor = LedgerCursor {
        last_command_no: services.ledger.ledger().last_command_no(),
        ..LedgerCursor::default()
    };
    let mut ticks = 0_u32;
    let (mut ledger_channel_open, mut quorum_channel_open) = (true, true);
    loop {
        tokio::select! {
            changed = changes.changed(), if ledger_channel_open => {
                ledger_channel_open = changed.is_ok();
                let mut change_set = ChangeSet::default();
                services.ledger.peek(&mut |ledger| change_set = cursor.advance(ledger));
                wake_affected_actors(&change_set, &directory);
                if change_set.placements_changed {
                    reconciler.wake();
                }
            }
            changed = quorum.changed(), if quorum_channel_open => {
                quorum_channel_open = changed.is_ok();
                wake_lanes(&directory);
            }
            _ = tick.tick() => {
                ticks = ticks.wrapping_add(1);
                if ticks.is_multiple_of(TICKS_PER_FULL_WAKE) {
                    for (_, entry) in directory.all() {
                        entry.wake(&[]);
                    }
                    reconciler.wake();
                } else {
                    for (key, entry) in directory.all() {
                        if matches!(key, ActorKey::Lane(_) | ActorKey::Placement) {
                            entry.wake(&[]);
                        }
                    }
                }
            }
        }
    }
}

fn wake_lanes(directory: &ActorDirectory) {
    for (key, entry) in directory.all() {
        if matches!(key, ActorKey::Lane(_)) {
            entry.wake(&[]);
        }
    }
}

/// Wakes only the affected actors: with many lanes, waking all of them would spend most of the time on actors that have
/// nothing to do.
///
/// Fusion shards and schedulers receive their changed inspections. Lanes read the ledger themselves, and notice any
/// other change on the next tick.
fn wake_affected_actors(change_set: &ChangeSet, directory: &ActorDirectory) {
    for (key, entry) in directory.all() {
        match &key {
            ActorKey::Lane(id) => {
                if change_set.lanes.contains(id) || change_set.lanes_with_records.contains(id) {
                    entry.wake(&[]);
                }
            }
            ActorKey::Fusion(shard) => {
                let changed = change_set.changed.iter().copied();
                let changed: Vec<_> = changed
                    .filter(|inspection_no| shard_of(*inspection_no) == *shard)
                    .collect();
                if !changed.is_empty() {
                    entry.wake(&changed);
                }
            }
            ActorKey::Scheduler(terminal) => {
                let changed = change_set.changed_in_terminal(terminal);
                // A lane or placement change matters too: a lane may now have a free slot or a running actor.
                if !changed.is_empty() || !change_set.lanes.is_empty() || change_set.placements_changed {
                    entry.wake(changed);
                }
            }
            ActorKey::Placement => {}
        }
    }
}
