//! Plays a terminal's days several times, with random traffic and cycles, and summarises the runs.

use portcullis_domain::id::{LaneId, Timestamp};
use portcullis_ledger::{OUTLOOK_MS, Workload, WorkloadLane};
use portcullis_scans::noise::SeededRng;

use super::Estimate;
use super::run::{Pace, Run, RunSetup};

/// The random stream of a run's traffic. The simulation uses others.
const TRAFFIC_STREAM: u64 = 7;

/// How a terminal is rehearsed.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct RehearsalPlan {
    /// The length of a run, in milliseconds.
    pub horizon_ms: u64,
    /// The length of each step of [`Rehearsal::queue`], in milliseconds.
    pub step_ms: u64,
    /// The share of call-ups to which no truck comes, below 1.
    pub absent_share: f64,
    /// The number of runs.
    pub runs: u64,
    /// The seed of the first run. Each further run takes the next.
    pub seed: u64,
}

/// The results of a terminal's runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rehearsal {
    /// The number of containers that need a scan.
    pub containers: Estimate,
    /// The mean time from being ready until the pass starts. A container that is left over waits until the end.
    pub mean_wait_ms: Estimate,
    /// The longest such time.
    pub longest_wait_ms: Estimate,
    /// The number of deadlines that pass before their scan ends. The service standard is the default deadline.
    pub missed: Estimate,
    /// The most containers that wait for a call-up at one time.
    pub longest_queue: Estimate,
    /// The number of containers that still wait for a call-up at the end.
    pub left_over: Estimate,
    /// The percentage of its open time in which each lane scans.
    pub lane_use_percent: Vec<(LaneId, Estimate)>,
    /// The longest queue of each step.
    pub queue: Vec<Estimate>,
}

/// The results of one run.
struct RunFigures {
    waits_ms: Vec<u64>,
    missed: u64,
    left_over: u64,
    lane_use_percent: Vec<(LaneId, u64)>,
    queue: Vec<u64>,
}

impl Rehearsal {
    /// Plays the runs. `draw` creates each one's workload from uniform random numbers, always with the same lanes.
    /// The same plan always gives the same results, with the median as the likely value.
    pub fn play(plan: &RehearsalPlan, draw: impl Fn(&mut dyn FnMut() -> f64) -> Workload) -> Self {
        let runs = Vec::from_iter((0..plan.runs).map(|run| {
            let seed = plan.seed.wrapping_add(run);
            let mut rng = SeededRng::new(seed, TRAFFIC_STREAM);
            RunFigures::play(&draw(&mut || rng.unit()), plan, seed)
        }));
        Self::of_runs(&runs, around_median)
    }

    /// Plays the runs of the workload's outlook, so that the figures that both have agree.
    pub fn of_outlook(workload: &Workload, step_ms: u64) -> Self {
        let runs = Pace::ALL.map(|pace| {
            let run = Run::play(workload, &workload.lanes, pace);
            RunFigures::of(workload, &run, OUTLOOK_MS, step_ms)
        });
        Self::of_runs(&runs, |values| Estimate::of(values.into_iter()))
    }

    fn of_runs(runs: &[RunFigures], estimate: fn(Vec<u64>) -> Estimate) -> Self {
        let summarise = |figure: &dyn Fn(&RunFigures) -> u64| estimate(runs.iter().map(figure).collect());
        let lanes = runs.iter().take(1).flat_map(|run| &run.lane_use_percent).enumerate();
        let steps = 0..runs.first().map_or(0, |run| run.queue.len());
        Self {
            containers: summarise(&|run| run.waits_ms.len() as u64),
            mean_wait_ms: summarise(&RunFigures::mean_wait_ms),
            longest_wait_ms: summarise(&|run| run.waits_ms.iter().copied().max().unwrap_or(0)),
            missed: summarise(&|run| run.missed),
            longest_queue: summarise(&|run| run.queue.iter().copied().max().unwrap_or(0)),
            left_over: summarise(&|run| run.left_over),
            lane_use_percent: lanes
                .map(|(index, (lane, _))| (*lane, summarise(&|run| run.lane_use_percent[index].1)))
                .collect(),
            queue: steps.map(|step| summarise(&|run| run.queue[step])).collect(),
        }
    }
}

impl RunFigures {
    fn play(workload: &Workload, plan: &RehearsalPlan, seed: u64) -> Self {
        let setup = RunSetup {
            pace: Pace::Likely,
            horizon_ms: plan.horizon_ms,
            random_cycles: true,
            absent_share: plan.absent_share,
            seed,
        };
        let run = Run::play_with(workload, &workload.lanes, setup);
        Self::of(workload, &run, plan.horizon_ms, plan.step_ms)
    }

    fn of(workload: &Workload, run: &Run<'_>, horizon_ms: u64, step_ms: u64) -> Self {
        let (mut waits_ms, mut busy_ms) = (Vec::new(), vec![0; workload.lanes.len()]);
        for (index, container) in workload.containers.iter().enumerate() {
            let pass = run.pass(index);
            let waits_until = pass.as_ref().map_or(run.end(), |(_, period)| period.start);
            waits_ms.push(waits_until.millis_since(container.waiting.ready_at));
            if let Some((lane, period)) = pass {
                busy_ms[lane] += period.end.millis_since(period.start);
            }
        }
        let step_starts = (workload.now.0..run.end().0).step_by(step_ms.max(1) as usize);
        let lanes = workload.lanes.iter().zip(busy_ms);
        Self {
            waits_ms,
            missed: run.coming_misses().count() as u64,
            left_over: run.waiting_at(run.end()),
            lane_use_percent: lanes
                .map(|(lane, busy_ms)| (lane.lane, use_percent(lane, busy_ms, horizon_ms)))
                .collect(),
            queue: step_starts
                .map(|start| run.longest_queue(Timestamp(start)..Timestamp(start + step_ms)))
                .collect(),
        }
    }

    fn mean_wait_ms(&self) -> u64 {
        self.waits_ms.iter().sum::<u64>() / self.waits_ms.len().max(1) as u64
    }
}

/// A pass may end after its lane has closed, so the result is capped.
fn use_percent(lane: &WorkloadLane, busy_ms: u64, horizon_ms: u64) -> u64 {
    let closures = lane.closures.iter();
    let closed_ms: u64 = closures.map(|closure| closure.until.millis_since(closure.from)).sum();
    let open_ms = horizon_ms.saturating_sub(closed_ms).max(1);
    ((100 * busy_ms + open_ms / 2) / open_ms).min(100)
}

fn around_median(mut values: Vec<u64>) -> Estimate {
    values.sort_unstable();
    let median = values.get(values.len() / 2).copied();
    Estimate::of(median.into_iter().chain(values))
}
