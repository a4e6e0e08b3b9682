//! A pure planner that proposes container-to-lane assignments for the ledger to validate.
//!
//! The planner plays the whole queue forward: the lane that is free first takes the next container in calling order.
//! That order is priority, then deadlines that cannot wait, then the oldest (`queue.rs`). [`plan`] commits only the
//! next container of each lane, so a change of conditions needs no reassignment. [`plan_ahead`] returns the later ones too.
//!
//! `docs/adr/planner.md` gives the reasons.

mod capacity;
mod cycle;
mod queue;
mod window;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use self::capacity::{LaneTurns, Pass};
pub use self::cycle::CycleMeter;
use self::queue::Queue;
pub use self::window::CallUpWindow;
use crate::base::id::{CommandNo, Epoch, InspectionNo, LaneId, Timestamp};
use crate::sensing::evidence::Modality;

/// The default time for a truck to answer its call-up, before the lane calls another.
pub const CALL_UP_TIMEOUT_MS: u64 = 5 * 60_000;
/// A truck may be queueing behind the previous one, so its call-up lasts until the lane has been empty for this long.
pub const PULL_FORWARD_MS: u64 = 60_000;

/// A container that waits for a lane.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaitingContainer {
    /// The container's inspection.
    pub inspection: InspectionNo,
    /// The inspection's version. The assignment is valid only while it is unchanged.
    pub version: CommandNo,
    /// Higher goes first.
    pub priority: u8,
    /// When the container began to wait.
    pub ready_at: Timestamp,
    /// The deadline for the end of its pass.
    pub due_at: Option<Timestamp>,
    /// The modalities that the policy requires.
    pub needs: Vec<Modality>,
}

/// A lane eligible for assignments: open, placed on a node and controlled by the scheduler.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CandidateLane {
    /// The lane.
    pub lane: LaneId,
    /// The lane actor's epoch. The assignment is valid only while it is unchanged.
    pub epoch: Epoch,
    /// The modalities that the lane can currently measure.
    pub can: Vec<Modality>,
    /// When the lane is expected to have scanned the containers that it already has.
    pub free_at: Timestamp,
    /// The mean time from one call-up to the next while the lane is busy, in seconds. See [`CycleMeter`].
    pub pass_s: u32,
    /// Whether a container can be called up to the lane. A lane has one slot for its next container.
    pub slot_free: bool,
    /// The known periods in which the lane starts no pass, ordered by their start. They may overlap.
    pub closures: Vec<Range<Timestamp>>,
}

/// Tuning parameters of the planner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlannerConfig {
    /// The longest wait that the terminal accepts, in milliseconds.
    pub service_standard_ms: u64,
    /// How long before a limit a container should be scanned, in milliseconds.
    pub margin_ms: u64,
    /// The share of the lanes' capacity that known deadlines may count on, from 1 to 100 percent. The rest is a reserve
    /// for breakdowns and for deadlines that are not known yet.
    pub dependable_percent: u64,
}

impl Default for PlannerConfig {
    /// The standard is Rotterdam's. The margin covers an absent truck. The reserve covers as many new deadlines as are
    /// known, and the loss of every fifth lane.
    fn default() -> Self {
        Self {
            service_standard_ms: 36 * 3_600_000,
            margin_ms: 600_000,
            dependable_percent: 40,
        }
    }
}

/// A proposed assignment of a container to a lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Assignment {
    /// The container's inspection.
    pub inspection: InspectionNo,
    /// The inspection's version at planning time.
    pub expect: CommandNo,
    /// The lane.
    pub lane: LaneId,
    /// The lane's epoch at planning time.
    pub lane_epoch: Epoch,
}

/// A pass in the planner's play of the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlannedPass {
    /// The container and its lane.
    pub assignment: Assignment,
    /// The start of the pass.
    pub start: Timestamp,
    /// The end of the pass.
    pub end: Timestamp,
    /// Whether the lane can call up the container now.
    pub is_next: bool,
}

impl CandidateLane {
    /// Returns whether the lane has all these sensors.
    pub fn can_scan(&self, needs: &[Modality]) -> bool {
        needs.iter().all(|need| self.can.contains(need))
    }

    /// Returns the first time from `at` on that is in no closure.
    pub fn next_open(&self, mut at: Timestamp) -> Timestamp {
        for closure in &self.closures {
            if closure.contains(&at) {
                at = closure.end;
            }
        }
        at
    }

    /// Returns whether the lane can call up a container now, and start its pass before the next closure.
    pub fn can_call_up(&self, now: Timestamp) -> bool {
        let start = self.free_at.max(now);
        self.slot_free && self.next_open(now) == now && self.next_open(start) == start
    }

    fn cycle_ms(&self) -> u64 {
        u64::from(self.pass_s.max(1)) * 1000
    }
}

/// Returns how long a container is not called up after missing this many call-ups: 5 minutes, doubling up to 320, but
/// at most half the time that is left until its deadline.
pub fn pause_after_absence_ms(absences: u32, now: Timestamp, due_at: Option<Timestamp>) -> u64 {
    const FIRST_PAUSE_MS: u64 = 5 * 60_000;
    let left_ms = due_at
        .filter(|due_at| *due_at > now)
        .map_or(u64::MAX, |due_at| due_at.millis_since(now));
    (left_ms / 2).clamp(FIRST_PAUSE_MS, FIRST_PAUSE_MS << (absences.clamp(1, 7) - 1))
}

/// Returns the assignments to commit now, at most one per lane.
pub fn plan(
    now: Timestamp,
    waiting: &[WaitingContainer],
    lanes: &[CandidateLane],
    config: &PlannerConfig,
) -> Vec<Assignment> {
    let passes = plan_ahead(now, waiting, lanes, config, 0).into_iter();
    passes.filter(|pass| pass.is_next).map(|pass| pass.assignment).collect()
}

/// Plays the queue in calling order, until each lane that can call up has a container and there are `passes_min` passes.
pub fn plan_ahead(
    now: Timestamp,
    waiting: &[WaitingContainer],
    lanes: &[CandidateLane],
    config: &PlannerConfig,
    passes_min: usize,
) -> Vec<PlannedPass> {
    let mut can_call_up = Vec::from_iter(lanes.iter().map(|lane| lane.can_call_up(now)));
    let mut starts = first_starts(now, lanes);
    let mut passes = Vec::new();
    let is_complete = |count: usize, can_call_up: &[bool]| count >= passes_min && !can_call_up.contains(&true);
    for rank in ranks(now, waiting, lanes, config) {
        if is_complete(passes.len(), &can_call_up) {
            break;
        }
        let mut queue = Queue::new(&rank, lanes, &starts, config);
        let mut turns = LaneTurns::new(lanes, &starts);
        while !is_complete(passes.len(), &can_call_up)
            && let Some((container, pass)) = next_pass(&mut queue, &mut turns, &mut starts)
        {
            passes.push(PlannedPass {
                assignment: Assignment {
                    inspection: container.inspection,
                    expect: container.version,
                    lane: lanes[pass.lane].lane,
                    lane_epoch: lanes[pass.lane].epoch,
                },
                start: pass.start,
                end: pass.end,
                is_next: std::mem::take(&mut can_call_up[pass.lane]),
            });
        }
    }
    passes
}

/// Gives the next container to the first lane that can scan one, and advances that lane's entry in `starts`.
fn next_pass<'a>(
    queue: &mut Queue<'a>,
    turns: &mut LaneTurns<'_>,
    starts: &mut [Timestamp],
) -> Option<(&'a WaitingContainer, Pass)> {
    while let Some(pass) = turns.pop() {
        if let Some(container) = queue.take(pass) {
            starts[pass.lane] = turns.push_after(pass);
            return Some((container, pass));
        }
    }
    None
}

/// Returns when each lane can start its next pass.
fn first_starts(now: Timestamp, lanes: &[CandidateLane]) -> Vec<Timestamp> {
    let calling = lanes.iter().filter(|lane| lane.can_call_up(now));
    let last_calling_start = calling.map(|lane| lane.free_at).fold(now, Ord::max);
    let first_start = |lane: &CandidateLane| match lane.slot_free || lane.free_at > now {
        true => lane.next_open(lane.free_at.max(now)),
        // The lane is stalled, for example by an absent truck, so no container should be left waiting for it.
        false => lane.next_open(last_calling_start.plus_millis(lane.cycle_ms())),
    };
    lanes.iter().map(first_start).collect()
}

/// Splits the queue into the groups that are served one after the other, each with its oldest container first: the
/// containers that would otherwise starve, and then one group for each priority.
fn ranks<'a>(
    now: Timestamp,
    waiting: &'a [WaitingContainer],
    lanes: &[CandidateLane],
    config: &PlannerConfig,
) -> Vec<Vec<&'a WaitingContainer>> {
    let has_waited = |container: &WaitingContainer, limit_ms: u64| {
        now.millis_since(container.ready_at) >= limit_ms && lanes.iter().any(|lane| lane.can_scan(&container.needs))
    };
    // A few containers at the service standard delay the others by less than the margin. Many mean that capacity is
    // short, as after a closed weekend. Putting them all first would then lose every deadline, so they wait longer.
    let standard_ms = config.service_standard_ms.saturating_sub(config.margin_ms);
    let passes_in_margin: u64 = lanes
        .iter()
        .map(|lane| config.margin_ms.div_ceil(lane.cycle_ms()))
        .sum();
    let at_standard = waiting.iter().filter(|container| has_waited(container, standard_ms));
    let limit_ms = match at_standard.count() as u64 <= passes_in_margin {
        true => standard_ms,
        false => standard_ms.saturating_mul(2),
    };
    let mut ranks: BTreeMap<Reverse<u16>, Vec<&WaitingContainer>> = BTreeMap::new();
    for container in waiting {
        let rank = match has_waited(container, limit_ms) {
            true => u16::MAX,
            false => container.priority.into(),
        };
        ranks.entry(Reverse(rank)).or_default().push(container);
    }
    for rank in ranks.values_mut() {
        rank.sort_unstable_by_key(|container| (container.ready_at, container.inspection));
    }
    ranks.into_values().collect()
}
