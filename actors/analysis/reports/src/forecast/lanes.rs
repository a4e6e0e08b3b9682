//! Collects the passes that each terminal must make in each shift, and asks the simulator how many lanes they need.

use std::collections::BTreeMap;

use portcullis_domain::id::{TerminalId, Timestamp};
use portcullis_planning::{Demand, fewest_lanes};

use super::arrivals::ShiftForecast;
use crate::facts::Facts;
use crate::period::Period;
use crate::stats::MIN_OBSERVATIONS;

/// Containers that are not announced yet arrive evenly over a shift, in this many steps.
const EVEN_FLOW_STEPS: u64 = 96;

/// A lane's time from one call-up to the next while it is busy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LaneCycle {
    /// The lane's terminal.
    pub terminal: TerminalId,
    /// The measured time, or else the configured one, in seconds.
    pub cycle_s: u32,
}

/// The containers that still need a lane, and the passes that past arrivals needed.
#[derive(Debug, Default)]
pub(super) struct LaneDemand {
    terminals: BTreeMap<TerminalId, TerminalDemand>,
    /// The number of decided containers in the history.
    decided: u64,
}

#[derive(Debug, Default)]
struct TerminalDemand {
    pending: Vec<PendingContainer>,
    past_passes: u64,
}

#[derive(Debug)]
struct PendingContainer {
    ready_at: Timestamp,
    due_at: Option<Timestamp>,
    /// If not, its selection is still open.
    is_selected: bool,
}

/// The needs of one shift.
#[derive(Debug)]
pub(super) struct LaneNeeds {
    pub(super) likely: ShiftLanes,
    /// The needs at both ends of the arrivals' prediction interval. Without one, `likely` covers only the announced
    /// containers.
    pub(super) range: Option<[ShiftLanes; 2]>,
}

/// The passes and lanes of one shift, for one number of arrivals.
#[derive(Debug, Default)]
pub(super) struct ShiftLanes {
    pub(super) passes: f64,
    pub(super) by_terminal: BTreeMap<TerminalId, u32>,
}

impl LaneDemand {
    pub(super) fn add(&mut self, row: &Facts, history: Period) {
        let (lane_use, timeline) = (&row.lane_use, &row.timeline);
        let is_decided = row.is_decided() || row.examination.is_some();
        let terminal = self.terminals.entry(row.terminal.clone()).or_default();
        if is_decided && history.contains(timeline.ready_at) {
            self.decided += 1;
            terminal.past_passes += u64::from(timeline.passes.max(timeline.lane.is_some().into()));
        }
        if row.needs_lane_at(history.until) {
            terminal.pending.push(PendingContainer {
                ready_at: timeline.ready_at.max(history.until),
                due_at: lane_use.due_at.filter(|due_at| *due_at > history.until),
                is_selected: lane_use.selected || !lane_use.waits.is_empty(),
            });
        }
    }

    /// Returns the passes that a past arrival needed on average. Without a history, every container needs one.
    pub(super) fn passes_per_arrival(&self) -> f64 {
        let passes: u64 = self.terminals.values().map(|terminal| terminal.past_passes).sum();
        match self.decided {
            ..MIN_OBSERVATIONS => 1.0,
            decided => passes as f64 / decided as f64,
        }
    }

    /// Returns what a shift needs from `now` on, or `None` if nothing is known of it or the port has no lanes.
    pub(super) fn needs(
        &self,
        forecast: &ShiftForecast,
        now: Timestamp,
        lanes: &[LaneCycle],
        utilisation: f64,
    ) -> Option<LaneNeeds> {
        let rest = Period {
            from: forecast.start.max(now),
            until: forecast.start.plus_millis(forecast.length_ms),
        };
        let size = |arrivals| self.size(forecast, arrivals, rest, lanes, utilisation);
        let prediction = forecast.arrivals.ok().filter(|_| self.decided >= MIN_OBSERVATIONS);
        let needs = LaneNeeds {
            likely: size(prediction.map_or(0.0, |known| known.value)),
            range: prediction.map(|known| [known.interval.0, known.interval.1].map(size)),
        };
        (!lanes.is_empty() && (needs.range.is_some() || needs.likely.passes > 0.0)).then_some(needs)
    }

    /// Sizes the rest of a shift, in which `arrivals` containers arrive, including those that are announced.
    fn size(
        &self,
        forecast: &ShiftForecast,
        arrivals: f64,
        rest: Period,
        lanes: &[LaneCycle],
        utilisation: f64,
    ) -> ShiftLanes {
        let unannounced = (arrivals - forecast.announced as f64).max(0.0);
        let (mut sized, passes_per_arrival) = (ShiftLanes::default(), self.passes_per_arrival());
        for (name, terminal) in &self.terminals {
            let later_passes = unannounced * terminal.past_passes as f64 / self.decided.max(1) as f64;
            let mut demand = terminal.demand(rest, passes_per_arrival, later_passes);
            let passes: f64 = demand.iter().map(|item| item.passes).sum();
            let Some(cycle_ms) = mean_cycle_ms(lanes, name).filter(|_| passes > 0.0) else {
                continue;
            };
            // A peak late in the shift cannot be scanned by its end, so it gets half a shift.
            let mean_ready_ms = demand.iter().map(|item| item.ready_ms as f64 * item.passes / passes);
            let cleared_ms = (mean_ready_ms.sum::<f64>() as u64 + forecast.length_ms / 2).max(rest.until.0);
            demand
                .iter_mut()
                .for_each(|item| item.due_ms = item.due_ms.min(cleared_ms));
            sized.passes += passes;
            sized
                .by_terminal
                .insert(name.clone(), fewest_lanes(&demand, cycle_ms / utilisation));
        }
        sized
    }
}

impl TerminalDemand {
    fn demand(&self, rest: Period, passes_per_arrival: f64, later_passes: f64) -> Vec<Demand> {
        let pending = self.pending.iter().filter(|item| rest.contains(item.ready_at));
        let announced = pending.map(|item| Demand {
            ready_ms: item.ready_at.0,
            due_ms: item.due_at.map_or(u64::MAX, |at| at.0),
            passes: if item.is_selected { 1.0 } else { passes_per_arrival },
        });
        let later = rest.split_evenly(EVEN_FLOW_STEPS).map(|step| Demand {
            ready_ms: step.from.0,
            due_ms: u64::MAX,
            passes: later_passes / EVEN_FLOW_STEPS as f64,
        });
        announced.chain(later).collect()
    }
}

impl ShiftLanes {
    pub(super) fn total(&self) -> u32 {
        self.by_terminal.values().sum()
    }
}

/// Returns the cycle at the mean rate of the terminal's lanes, or of the port's if the terminal has none.
fn mean_cycle_ms(lanes: &[LaneCycle], terminal: &TerminalId) -> Option<f64> {
    let has_lanes = lanes.iter().any(|lane| lane.terminal == *terminal);
    let lanes = lanes.iter().filter(|lane| !has_lanes || lane.terminal == *terminal);
    let rates = Vec::from_iter(lanes.map(|lane| 1.0 / f64::from(lane.cycle_s.max(1))));
    (!rates.is_empty()).then(|| 1000.0 * rates.len() as f64 / rates.iter().sum::<f64>())
}
