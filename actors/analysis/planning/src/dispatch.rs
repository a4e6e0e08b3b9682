//! Strategies for dispatching containers to lanes.

use portcullis_domain::id::{CommandNo, InspectionNo, LaneId, Timestamp};
use portcullis_domain::schedule::{PlannedPass, WaitingContainer, plan, plan_ahead};

use crate::arrivals::Arrival;
use crate::lanes::{Conditions, LaneModel};
use crate::port::{RunStats, Simulation};

/// A run ends this long after the last arrival, even if containers are still waiting.
const DRAIN_TIMEOUT_MS: u64 = 2 * 86_400_000;
/// A batch covers this much of each lane's work, and an urgent arrival waits at most this long for the next one. It is
/// half the planner's margin.
const BATCH_MS: u64 = 5 * 60_000;
/// A batch also covers one in this many waiting containers, so that a run takes time in proportion to its containers.
const BATCHES_PER_QUEUE: usize = 64;

/// A rule for assigning waiting containers to lanes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DispatchStrategy {
    /// The cluster's planner.
    Planner,
    /// The cluster's planner, asked for several call-ups at once. It is much faster for a long queue.
    PlannerInBatches,
    /// A lane with a free slot takes the earliest compatible arrival.
    FirstCome,
    /// A lane with a free slot takes the earliest compatible deadline, even a lost one, or else the earliest arrival.
    EarliestDeadline,
    /// Each container joins the shortest compatible queue on arrival.
    ShortestQueue,
    /// Like `ShortestQueue`, but compares only two randomly chosen lanes.
    TwoChoices,
}

impl DispatchStrategy {
    /// The compared strategies, starting with the cluster's planner.
    pub(crate) const ALL: [Self; 5] = [
        Self::Planner,
        Self::FirstCome,
        Self::EarliestDeadline,
        Self::ShortestQueue,
        Self::TwoChoices,
    ];

    /// Returns the name used in reports.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Planner | Self::PlannerInBatches => "planner",
            Self::FirstCome => "first come",
            Self::EarliestDeadline => "earliest deadline",
            Self::ShortestQueue => "shortest queue",
            Self::TwoChoices => "two choices",
        }
    }

    /// Simulates all arrivals, which are ordered by their ready time.
    pub(crate) fn run(self, arrivals: &[Arrival], models: &[LaneModel], conditions: Conditions, seed: u64) -> RunStats {
        let start_ms = arrivals.first().map_or(0, |arrival| arrival.ready_ms);
        let end_ms = arrivals.last().map_or(0, |arrival| arrival.ready_ms) + DRAIN_TIMEOUT_MS;
        let mut simulation = Simulation::new(arrivals, models, conditions, start_ms..end_ms, seed);
        simulation.play(|simulation| self.dispatch(simulation));
        simulation.into_stats()
    }

    /// Assigns as many waiting containers as possible. If the strategy has a queue for each lane, each free lane then
    /// calls up (summons) the first container in its queue.
    pub(crate) fn dispatch(self, simulation: &mut Simulation<'_>) {
        match self {
            Self::Planner => dispatch_with_planner(simulation),
            Self::PlannerInBatches => dispatch_in_batches(simulation),
            Self::FirstCome => dispatch_in_order(simulation, |arrival| arrival.ready_ms),
            Self::EarliestDeadline => dispatch_in_order(simulation, |arrival| arrival.due_ms.unwrap_or(u64::MAX)),
            Self::ShortestQueue | Self::TwoChoices => {
                for container in simulation.take_waiting() {
                    let candidates = simulation.compatible_lanes(container);
                    let candidates = match (self, candidates.len()) {
                        (Self::TwoChoices, 3..) => simulation.sample_two(&candidates),
                        _ => candidates,
                    };
                    match candidates
                        .into_iter()
                        .min_by_key(|lane| (simulation.lane_load(*lane), *lane))
                    {
                        Some(lane) => simulation.queue_at(lane, container),
                        None => simulation.add_waiting(container),
                    }
                }
                simulation.take_from_queues();
            }
        }
    }
}

fn dispatch_with_planner(simulation: &mut Simulation<'_>) {
    if simulation.calling_lanes().is_empty() {
        return;
    }
    let (now, lanes) = (Timestamp(simulation.now_ms()), simulation.working_lanes());
    for assignment in plan(now, &waiting_containers(simulation), &lanes, &simulation.config) {
        simulation.call_up(assignment.lane.0 as usize, assignment.inspection.0 as usize);
    }
}

fn dispatch_in_batches(simulation: &mut Simulation<'_>) {
    let (now, calling) = (Timestamp(simulation.now_ms()), simulation.calling_lanes());
    let is_outdated = (simulation.unplanned_urgency_since).is_some_and(|since| since + BATCH_MS <= now.0);
    if (is_outdated && !calling.is_empty()) || simulation.has_unplanned_work(&calling) {
        simulation.dissolve_queues();
        simulation.unplanned_urgency_since = None;
        let (waiting, lanes) = (waiting_containers(simulation), simulation.working_lanes());
        let open = lanes.iter().filter(|lane| lane.next_open(now) == now);
        let in_batch: u64 = open
            .map(|lane| 1 + BATCH_MS / 1_000 / u64::from(lane.pass_s.max(1)))
            .sum();
        let passes = (in_batch as usize).max(waiting.len() / BATCHES_PER_QUEUE);
        let planned = plan_ahead(now, &waiting, &lanes, &simulation.config, passes);
        // A container that is left for a lane after its closure must stay free for the others.
        let starts_soon = |lane: LaneId, start: Timestamp| {
            let mut closures = lanes
                .iter()
                .filter(|known| known.lane == lane)
                .flat_map(|known| &known.closures);
            closures
                .all(|closure| closure.is_empty() || closure.start > start || closure.end <= now.plus_millis(BATCH_MS))
        };
        for PlannedPass { assignment, start, .. } in planned {
            if starts_soon(assignment.lane, start) {
                simulation.queue_at(assignment.lane.0 as usize, assignment.inspection.0 as usize);
            }
        }
    }
    simulation.take_from_queues();
}

fn waiting_containers(simulation: &Simulation<'_>) -> Vec<WaitingContainer> {
    let containers = simulation.waiting().map(|(number, arrival)| WaitingContainer {
        inspection: InspectionNo(number as u64),
        version: CommandNo(0),
        priority: arrival.priority,
        ready_at: Timestamp(arrival.ready_ms),
        due_at: arrival.due_ms.map(Timestamp),
        needs: arrival.needs.clone(),
    });
    containers.collect()
}

/// Gives each lane with a free slot the compatible container with the lowest key.
fn dispatch_in_order(simulation: &mut Simulation<'_>, key: fn(&Arrival) -> u64) {
    for lane in simulation.calling_lanes() {
        let compatible = simulation
            .waiting()
            .filter(|(container, _)| simulation.can_scan(lane, *container));
        if let Some((container, _)) = compatible.min_by_key(|(_, arrival)| key(arrival)) {
            simulation.call_up(lane, container);
        }
    }
}
