//! Finds the fewest identical lanes with which the planner keeps every deadline.

use crate::{Arrival, Conditions, DispatchStrategy, LaneModel};

/// A larger demand is played as this many longer passes, which bounds the time of a run.
const SIMULATED_PASSES_MAX: usize = 400;
/// A deadline leaves at least this long after the ready time. A shorter one would ask for a lane for each container.
const LEAD_TIME_MIN_MS: u64 = 30 * 60_000;

/// Passes that become ready together.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Demand {
    /// The earliest call-up, in milliseconds.
    pub ready_ms: u64,
    /// The deadline for the end of the passes, in milliseconds.
    pub due_ms: u64,
    /// The expected number of passes, which is a fraction for a container that may not be selected.
    pub passes: f64,
}

/// Returns the fewest lanes that meet `demand` in time. `cycle_ms` is a busy lane's time from one call-up to the next.
pub fn fewest_lanes(demand: &[Demand], cycle_ms: f64) -> u32 {
    let passes: f64 = demand.iter().map(|item| item.passes).sum();
    if passes <= 0.0 {
        return 0;
    }
    let count = (passes.round() as usize).clamp(1, SIMULATED_PASSES_MAX);
    let lane = LaneModel {
        can: Vec::new(),
        pass_ms: ((cycle_ms * passes / count as f64) as u64).max(1000),
        closures_ms: Vec::new(),
    };
    let arrivals = sample(demand, passes / count as f64, LEAD_TIME_MIN_MS.max(2 * lane.pass_ms));
    // Doubles the number of lanes until it is enough, and then bisects. A lane for each pass is always enough.
    let (mut too_few, mut enough) = (0, 1);
    while enough < count && !keeps_deadlines(&arrivals, &lane, enough) {
        (too_few, enough) = (enough, count.min(2 * enough));
    }
    while too_few + 1 < enough {
        let middle = too_few.midpoint(enough);
        match keeps_deadlines(&arrivals, &lane, middle) {
            true => enough = middle,
            false => too_few = middle,
        }
    }
    enough as u32
}

/// Returns one arrival for every `stride` passes, ordered by ready time.
fn sample(demand: &[Demand], stride: f64, lead_time_ms: u64) -> Vec<Arrival> {
    let mut demand = demand.to_vec();
    demand.sort_by_key(|item| (item.due_ms, item.ready_ms));
    let (mut arrivals, mut passes) = (Vec::new(), 0.0);
    for item in demand {
        passes += item.passes;
        let arrival = Arrival {
            ready_ms: item.ready_ms,
            due_ms: Some(item.due_ms.max(item.ready_ms + lead_time_ms)),
            needs: Vec::new(),
            priority: 0,
            effort: 1.0,
        };
        arrivals.resize((passes / stride).round() as usize, arrival);
    }
    arrivals.sort_by_key(|arrival| arrival.ready_ms);
    arrivals
}

fn keeps_deadlines(arrivals: &[Arrival], lane: &LaneModel, lanes: usize) -> bool {
    // Most counts that are too low cannot even hold the work, which needs no run.
    let first_ready_ms = arrivals.first().map_or(0, |arrival| arrival.ready_ms);
    let last_due_ms = arrivals.iter().filter_map(|arrival| arrival.due_ms).max().unwrap_or(0);
    if arrivals.len().div_ceil(lanes) as u64 * lane.pass_ms > last_due_ms - first_ready_ms {
        return false;
    }
    // The cycle includes the drive to the lane.
    let conditions = Conditions {
        drive_ms: 0,
        ..Conditions::STEADY
    };
    let stats = DispatchStrategy::Planner.run(arrivals, &vec![lane.clone(); lanes], conditions, 0);
    stats.report(DispatchStrategy::Planner.as_str()).late == Some(0.0)
}
