//! Strategies for dispatching containers to lanes.

use portcullis_domain::id::{CommandNo, InspectionNo, Timestamp};
use portcullis_domain::schedule::{PlannerConfig, WaitingContainer, plan};

use super::arrivals::Arrival;
use super::port::Simulation;

/// A rule for assigning waiting containers to lanes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DispatchStrategy {
    /// The cluster's planner.
    Planner,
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
    /// All strategies, starting with the cluster's planner.
    pub(super) const ALL: [Self; 5] = [
        Self::Planner,
        Self::FirstCome,
        Self::EarliestDeadline,
        Self::ShortestQueue,
        Self::TwoChoices,
    ];

    /// Returns the name used in reports.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Planner => "planner",
            Self::FirstCome => "first come",
            Self::EarliestDeadline => "earliest deadline",
            Self::ShortestQueue => "shortest queue",
            Self::TwoChoices => "two choices",
        }
    }

    /// Assigns as many waiting containers as possible. If the strategy has a queue for each lane, each free lane then
    /// calls up (summons) the first container in its queue.
    pub(super) fn dispatch(self, simulation: &mut Simulation<'_>) {
        match self {
            Self::Planner => dispatch_with_planner(simulation),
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
    let (now, lanes) = (Timestamp(simulation.now_ms()), simulation.working_lanes());
    if !lanes.iter().any(|lane| lane.can_call_up(now)) {
        return;
    }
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
    for assignment in plan(now, &waiting, &lanes, &PlannerConfig::default()) {
        simulation.call_up(assignment.lane.0 as usize, assignment.inspection.0 as usize);
    }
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
