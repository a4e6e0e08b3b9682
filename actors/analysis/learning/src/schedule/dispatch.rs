//! Strategies for dispatching containers to lanes.

use portcullis_domain::id::{CommandNo, Epoch, InspectionNo, LaneId, Timestamp};
use portcullis_domain::schedule::{CandidateLane, PlannerConfig, WaitingContainer, plan};

use super::port::Simulation;

/// A rule for assigning waiting containers to lanes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DispatchStrategy {
    /// The cluster's planner. Assigns containers in deadline order to the lane with the earliest expected completion,
    /// and makes each assignment final as late as possible.
    Planner,
    /// A lane with a free slot takes the earliest compatible arrival.
    FirstCome,
    /// Each container joins the shortest compatible queue on arrival.
    ShortestQueue,
    /// Like `ShortestQueue`, but compares only two randomly chosen lanes.
    TwoChoices,
}

impl DispatchStrategy {
    /// All strategies, starting with the cluster's planner.
    pub(super) const ALL: [Self; 4] = [Self::Planner, Self::FirstCome, Self::ShortestQueue, Self::TwoChoices];

    /// Returns the name used in reports.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Planner => "planner",
            Self::FirstCome => "first come",
            Self::ShortestQueue => "shortest queue",
            Self::TwoChoices => "two choices",
        }
    }

    /// Assigns as many waiting containers as possible. If the strategy has a queue for each lane, each free lane then
    /// calls up (summons) the first container in its queue.
    pub(super) fn dispatch(self, simulation: &mut Simulation<'_>) {
        match self {
            Self::Planner => dispatch_with_planner(simulation),
            Self::FirstCome => dispatch_first_come(simulation),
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
    let waiting: Vec<WaitingContainer> = simulation
        .waiting()
        .map(|(number, arrival)| WaitingContainer {
            inspection: InspectionNo(number as u64),
            version: CommandNo(0),
            priority: arrival.priority,
            ready_at: Timestamp(arrival.ready_ms),
            due_at: arrival.due_ms.map(Timestamp),
            needs: arrival.needs.clone(),
        })
        .collect();
    let lanes: Vec<CandidateLane> = simulation
        .working_lanes()
        .map(|(lane, model, free_at_ms, slot_free)| CandidateLane {
            lane: LaneId(lane as u32),
            epoch: Epoch(1),
            // The modalities that the lane supports.
            can: model.can.clone(),
            free_at: Timestamp(free_at_ms),
            pass_s: (model.pass_ms / 1_000) as u32,
            slot_free,
            closures: Vec::new(),
        })
        .collect();
    if waiting.is_empty() || !lanes.iter().any(|lane| lane.slot_free) {
        return;
    }
    for assignment in plan(
        Timestamp(simulation.now_ms()),
        &waiting,
        &lanes,
        &PlannerConfig::default(),
    ) {
        simulation.call_up(assignment.lane.0 as usize, assignment.inspection.0 as usize);
    }
}

fn dispatch_first_come(simulation: &mut Simulation<'_>) {
    let mut free_lanes: Vec<(u64, usize)> = simulation
        .working_lanes()
        .filter(|(_, _, _, slot_free)| *slot_free)
        .map(|(lane, _, free_at_ms, _)| (free_at_ms, lane))
        .collect();
    free_lanes.sort_unstable();
    for (_, lane) in free_lanes {
        let first = simulation
            .waiting()
            .map(|(container, _)| container)
            .find(|container| simulation.can_scan(lane, *container));
        if let Some(container) = first {
            simulation.call_up(lane, container);
        }
    }
}
