//! A pure planner that proposes container-to-lane assignments for the ledger to validate.
//!
//! The planner plays the whole queue forward: the lane that is free first takes the next container in calling order.
//! That order is priority, then deadlines that cannot wait, then the oldest (`queue.rs`). [`plan`] commits only the
//! next container of each lane, so a change of conditions needs no reassignment. [`forecast`] plays on to the end.
//!
//! `docs/adr/planner.md` gives the reasons.

mod capacity;
mod cycle;
mod queue;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use self::capacity::{LaneTurns, Pass};
pub use self::cycle::CycleMeter;
use self::queue::Queue;
use crate::base::id::{CommandNo, Epoch, InspectionNo, LaneId, Timestamp};
use crate::sensing::evidence::Modality;

/// The scheduler orders the queue afresh for every call-up. To bound its cost, a forecast does so about this often.
const FORECAST_REORDERINGS: usize = 32;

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

/// A container's expected turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExpectedCallUp {
    /// The container's inspection.
    pub inspection: InspectionNo,
    /// The lane.
    pub lane: LaneId,
    /// The time of the call-up, which is when the pass before it starts.
    pub called_at: Timestamp,
    /// The end of its pass.
    pub scanned_at: Timestamp,
}

/// What happens to the queue if no container joins it and the lanes keep their rates.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Forecast {
    /// The call-ups in calling order. Containers that no lane can scan have none.
    pub call_ups: Vec<ExpectedCallUp>,
    /// The containers that are scanned after their deadline or never, in ascending order.
    pub lost_deadlines: Vec<InspectionNo>,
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

/// Returns how long a container is not called up after missing this many call-ups: 5 minutes, doubling up to 320.
pub fn pause_after_absence_ms(absences: u32) -> u64 {
    (5 * 60_000) << (absences.clamp(1, 7) - 1)
}

/// Returns the assignments to commit now, at most one per lane.
pub fn plan(
    now: Timestamp,
    waiting: &[WaitingContainer],
    lanes: &[CandidateLane],
    config: &PlannerConfig,
) -> Vec<Assignment> {
    let mut can_call_up = Vec::from_iter(lanes.iter().map(|lane| lane.can_call_up(now)));
    let mut starts = first_starts(now, lanes);
    let mut assignments = Vec::new();
    for rank in ranks(now, waiting, lanes, config) {
        if !can_call_up.contains(&true) {
            break;
        }
        let mut queue = Queue::new(&rank, lanes, &starts, config);
        let mut turns = LaneTurns::new(lanes, &starts);
        while can_call_up.contains(&true)
            && let Some((container, pass)) = next_pass(&mut queue, &mut turns, &mut starts)
        {
            if std::mem::take(&mut can_call_up[pass.lane]) {
                assignments.push(Assignment {
                    inspection: container.inspection,
                    expect: container.version,
                    lane: lanes[pass.lane].lane,
                    lane_epoch: lanes[pass.lane].epoch,
                });
            }
        }
    }
    assignments
}

/// Returns each container's expected call-up, and the deadlines that the lanes cannot keep.
pub fn forecast(
    now: Timestamp,
    waiting: &[WaitingContainer],
    lanes: &[CandidateLane],
    config: &PlannerConfig,
) -> Forecast {
    let mut starts = first_starts(now, lanes);
    let mut next_call_at = Vec::from_iter(lanes.iter().zip(&starts).map(|(lane, start)| {
        let current_pass_start = Timestamp(start.0.saturating_sub(lane.cycle_ms()));
        if lane.slot_free {
            now
        } else {
            current_pass_start.max(now)
        }
    }));
    let passes_per_order = lanes.len().max(waiting.len() / FORECAST_REORDERINGS);
    let mut forecast = Forecast::default();
    for mut rank in ranks(now, waiting, lanes, config) {
        loop {
            let mut queue = Queue::new(&rank, lanes, &starts, config);
            let mut turns = LaneTurns::new(lanes, &starts);
            let passes = std::iter::from_fn(|| next_pass(&mut queue, &mut turns, &mut starts));
            let called_before = forecast.call_ups.len();
            for (container, pass) in passes.take(passes_per_order) {
                let lane = &lanes[pass.lane];
                let called_at = std::mem::replace(&mut next_call_at[pass.lane], pass.start);
                let is_interrupted = |closure: &Range<Timestamp>| called_at < closure.end && closure.end <= pass.start;
                forecast.call_ups.push(ExpectedCallUp {
                    inspection: container.inspection,
                    lane: lane.lane,
                    called_at: if lane.closures.iter().any(is_interrupted) {
                        pass.start
                    } else {
                        called_at
                    },
                    scanned_at: pass.end,
                });
                if container.due_at.is_some_and(|due_at| due_at < pass.end) {
                    forecast.lost_deadlines.push(container.inspection);
                }
            }
            rank = queue.into_remaining();
            if forecast.call_ups.len() == called_before {
                break;
            }
        }
        let never_scanned = rank.iter().filter(|container| container.due_at.is_some());
        forecast
            .lost_deadlines
            .extend(never_scanned.map(|container| container.inspection));
    }
    forecast.call_ups.sort_by_key(|call_up| call_up.called_at);
    forecast.lost_deadlines.sort_unstable();
    forecast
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
