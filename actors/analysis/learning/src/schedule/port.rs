//! A discrete-event simulation of containers queueing for lanes that can fail.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, VecDeque};

use super::arrivals::{Arrival, LaneModel};
use super::dispatch::DispatchStrategy;
use super::{DispatchReport, WaitStats};
use crate::noise::SeededRng;

/// Time from a call-up (the instruction to drive to a lane) until the truck reaches that lane.
const DRIVE_MS: u64 = 30_000;
const MEAN_TIME_TO_FAILURE_MS: f64 = 8.0 * 3_600_000.0;
const MEAN_TIME_TO_REPAIR_MS: f64 = 20.0 * 60_000.0;
const MINUTE_MS: f64 = 60_000.0;
const DAY_MS: f64 = 86_400_000.0;
/// The simulation ends this long after the last arrival, even if containers are still waiting.
const DRAIN_TIMEOUT_MS: u64 = 2 * 86_400_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    ContainerArrived(usize),
    /// The called-up truck has reached the given lane.
    TruckAtLane(usize),
    /// Holds the lane index and pass number.
    PassEnded(usize, u64),
    LaneFailed(usize),
    LaneRepaired(usize),
}

#[derive(Debug, Clone, Default)]
struct Lane {
    down: bool,
    /// The called-up container and the time it reaches the lane.
    called_up: Option<(usize, u64)>,
    /// The container being scanned and the start time of its pass.
    current: Option<(usize, u64)>,
    pass_number: u64,
    queue: VecDeque<usize>,
}

/// Statistics accumulated over one or more runs.
#[derive(Debug, Clone, Default)]
pub(super) struct RunStats {
    waits_ms: Vec<u64>,
    with_deadline: u64,
    late: u64,
    idle_ms: f64,
    elapsed_ms: f64,
    call_ups: u64,
}

impl RunStats {
    pub(super) fn add(&mut self, other: Self) {
        self.waits_ms.extend(other.waits_ms);
        self.with_deadline += other.with_deadline;
        self.late += other.late;
        self.idle_ms += other.idle_ms;
        self.elapsed_ms += other.elapsed_ms;
        self.call_ups += other.call_ups;
    }

    pub(super) fn report(mut self, strategy: DispatchStrategy) -> DispatchReport {
        self.waits_ms.sort_unstable();
        let count = self.waits_ms.len();
        let quantile = |share: f64| {
            let index = ((count as f64 * share) as usize).min(count.saturating_sub(1));
            self.waits_ms.get(index).map_or(0.0, |wait| *wait as f64 / MINUTE_MS)
        };
        let sum: u64 = self.waits_ms.iter().sum();
        let strategy_name = strategy.as_str();
        let extra_call_ups_per_container = (self.call_ups as f64 / count.max(1) as f64 - 1.0).max(0.0);
        DispatchReport {
            sending: strategy_name,
            wait_minutes: WaitStats {
                mean: sum as f64 / count.max(1) as f64 / MINUTE_MS,
                p95: quantile(0.95),
                p99: quantile(0.99),
            },
            late: (self.with_deadline > 0).then(|| self.late as f64 / self.with_deadline as f64),
            idle_minutes_a_day: self.idle_ms / MINUTE_MS / (self.elapsed_ms / DAY_MS).max(f64::MIN_POSITIVE),
            moves: extra_call_ups_per_container,
        }
    }
}

/// The simulation state.
pub(super) struct Simulation<'a> {
    now: u64,
    arrivals: &'a [Arrival],
    models: &'a [LaneModel],
    lanes: Vec<Lane>,
    /// Unassigned containers in arrival order.
    waiting: BTreeSet<usize>,
    events: BinaryHeap<Reverse<(u64, Event)>>,
    rng: SeededRng,
    stats: RunStats,
    /// Start time of each container's first pass.
    first_pass_at: Vec<Option<u64>>,
}

/// Simulates all arrivals under one dispatch strategy.
pub(super) fn run(strategy: DispatchStrategy, arrivals: &[Arrival], models: &[LaneModel], seed: u64) -> RunStats {
    let end_ms = arrivals.last().map_or(0, |arrival| arrival.ready_ms) + DRAIN_TIMEOUT_MS;
    let mut simulation = Simulation {
        now: 0,
        arrivals,
        models,
        lanes: vec![Lane::default(); models.len()],
        waiting: BTreeSet::new(),
        events: BinaryHeap::new(),
        rng: SeededRng::new(seed, 4),
        stats: RunStats::default(),
        first_pass_at: vec![None; arrivals.len()],
    };
    // Schedule failures up front, so that they are identical for every strategy.
    for lane in 0..models.len() {
        let mut failure_rng = SeededRng::new(seed, 100 + lane as u64);
        let mut exponential = |mean: f64| (-mean * libm::log(1.0 - failure_rng.unit())) as u64 + 1;
        let mut at = exponential(MEAN_TIME_TO_FAILURE_MS);
        while at < end_ms {
            simulation.events.push(Reverse((at, Event::LaneFailed(lane))));
            at += exponential(MEAN_TIME_TO_REPAIR_MS);
            simulation.events.push(Reverse((at, Event::LaneRepaired(lane))));
            at += exponential(MEAN_TIME_TO_FAILURE_MS);
        }
    }
    for (number, arrival) in arrivals.iter().enumerate() {
        simulation
            .events
            .push(Reverse((arrival.ready_ms, Event::ContainerArrived(number))));
    }
    let mut completed = 0;
    while let Some(Reverse((at, event))) = simulation.events.pop() {
        if at > end_ms || completed == arrivals.len() {
            break;
        }
        simulation.advance_to(at);
        completed += usize::from(simulation.handle_event(event));
        strategy.dispatch(&mut simulation);
        simulation.start_passes();
    }
    simulation.finish()
}

impl<'a> Simulation<'a> {
    fn advance_to(&mut self, to: u64) {
        let elapsed = (to - self.now) as f64;
        let is_idle_despite_work = |lane: usize| {
            let Lane {
                down,
                called_up,
                current,
                ..
            } = &self.lanes[lane];
            let is_compatible = |container: &usize| self.can_scan(lane, *container);
            let queued = || self.lanes.iter().flat_map(|lane| &lane.queue).any(is_compatible);
            !down && called_up.is_none() && current.is_none() && (self.waiting.iter().any(is_compatible) || queued())
        };
        let idle_lanes = if elapsed > 0.0 {
            (0..self.lanes.len()).filter(|lane| is_idle_despite_work(*lane)).count()
        } else {
            0
        };
        self.stats.idle_ms += elapsed * idle_lanes as f64;
        self.stats.elapsed_ms += elapsed;
        self.now = to;
    }

    /// Applies an event. Returns `true` if it completed a container's scan.
    fn handle_event(&mut self, event: Event) -> bool {
        match event {
            Event::ContainerArrived(container) => self.add_waiting(container),
            Event::TruckAtLane(_) => {}
            Event::PassEnded(lane, pass) => {
                if self.lanes[lane].pass_number != pass {
                    return false;
                }
                if let Some((container, _)) = self.lanes[lane].current.take() {
                    self.record_outcome(container, Some(self.now));
                    return true;
                }
            }
            Event::LaneFailed(lane) => {
                let failed = Lane {
                    down: true,
                    // Invalidates the pending `PassEnded` event of any pass in progress.
                    pass_number: self.lanes[lane].pass_number + 1,
                    ..Lane::default()
                };
                let Lane {
                    called_up,
                    current,
                    queue,
                    ..
                } = std::mem::replace(&mut self.lanes[lane], failed);
                let requeued = current.into_iter().chain(called_up).map(|(container, _)| container);
                self.waiting.extend(requeued.chain(queue));
            }
            Event::LaneRepaired(lane) => self.lanes[lane].down = false,
        }
        false
    }

    fn start_passes(&mut self) {
        for (number, lane) in self.lanes.iter_mut().enumerate() {
            let arrival = lane.called_up.filter(|(_, arrival)| *arrival <= self.now);
            let Some((container, _)) = arrival.filter(|_| lane.current.is_none()) else {
                continue;
            };
            lane.called_up = None;
            lane.current = Some((container, self.now));
            lane.pass_number += 1;
            self.first_pass_at[container].get_or_insert(self.now);
            let duration_ms = self.models[number].pass_ms as f64 * self.arrivals[container].effort;
            let end_event = Event::PassEnded(number, lane.pass_number);
            self.events
                .push(Reverse((self.now + duration_ms as u64 + 1, end_event)));
        }
    }

    fn record_outcome(&mut self, container: usize, completed_at: Option<u64>) {
        let Arrival { ready_ms, due_ms, .. } = self.arrivals[container];
        let began = self.first_pass_at[container].unwrap_or(self.now);
        self.stats.waits_ms.push(began.saturating_sub(ready_ms));
        if let Some(due) = due_ms {
            self.stats.with_deadline += 1;
            self.stats.late += u64::from(completed_at.is_none_or(|completed_at| completed_at > due));
        }
    }

    /// Records all remaining containers as never completed, and returns the statistics.
    fn finish(mut self) -> RunStats {
        let lanes = std::mem::take(&mut self.lanes);
        let on_lanes = lanes.into_iter().flat_map(|lane| {
            let active = lane
                .called_up
                .into_iter()
                .chain(lane.current)
                .map(|(container, _)| container);
            active.chain(lane.queue).collect::<Vec<_>>()
        });
        let remaining: Vec<usize> = self.waiting.iter().copied().chain(on_lanes).collect();
        for container in remaining {
            self.record_outcome(container, None);
        }
        self.stats
    }

    // Interface for dispatch strategies.

    pub(super) fn now_ms(&self) -> u64 {
        self.now
    }

    pub(super) fn waiting(&self) -> impl Iterator<Item = (usize, &'a Arrival)> + '_ {
        self.waiting.iter().map(|number| (*number, &self.arrivals[*number]))
    }

    pub(super) fn take_waiting(&mut self) -> BTreeSet<usize> {
        std::mem::take(&mut self.waiting)
    }

    pub(super) fn add_waiting(&mut self, container: usize) {
        self.waiting.insert(container);
    }

    pub(super) fn can_scan(&self, lane: usize, container: usize) -> bool {
        let supported_modalities = &self.models[lane].can;
        self.arrivals[container]
            .needs
            .iter()
            .all(|need| supported_modalities.contains(need))
    }

    /// Yields `(index, model, time at which the lane is expected to be free, whether it can call up a container)` for
    /// each working lane.
    pub(super) fn working_lanes(&self) -> impl Iterator<Item = (usize, &'a LaneModel, u64, bool)> + '_ {
        let working = self
            .lanes
            .iter()
            .zip(self.models)
            .enumerate()
            .filter(|(_, (lane, _))| !lane.down);
        working.map(|(number, (lane, model))| {
            let pass_ends_at = lane
                .current
                .map_or(self.now, |(_, since)| (since + model.pass_ms).max(self.now));
            let free_at = pass_ends_at + lane.called_up.map_or(0, |_| model.pass_ms);
            (number, model, free_at, lane.called_up.is_none())
        })
    }

    pub(super) fn compatible_lanes(&self, container: usize) -> Vec<usize> {
        let working = self.working_lanes().map(|(lane, ..)| lane);
        working.filter(|lane| self.can_scan(*lane, container)).collect()
    }

    pub(super) fn sample_two(&mut self, lanes: &[usize]) -> Vec<usize> {
        let first = (self.rng.unit() * lanes.len() as f64) as usize;
        let other = (first + 1 + (self.rng.unit() * (lanes.len() - 1) as f64) as usize) % lanes.len();
        [first, other]
            .into_iter()
            .filter_map(|index| lanes.get(index).copied())
            .collect()
    }

    /// Returns the number of containers queued, called up or being scanned at `lane`.
    pub(super) fn lane_load(&self, lane: usize) -> usize {
        let Lane {
            called_up,
            current,
            queue,
            ..
        } = &self.lanes[lane];
        queue.len() + usize::from(called_up.is_some()) + usize::from(current.is_some())
    }

    pub(super) fn queue_at(&mut self, lane: usize, container: usize) {
        self.lanes[lane].queue.push_back(container);
    }

    pub(super) fn take_from_queues(&mut self) {
        for lane in 0..self.lanes.len() {
            if self.lanes[lane].called_up.is_none()
                && let Some(container) = self.lanes[lane].queue.pop_front()
            {
                self.call_up(lane, container);
            }
        }
    }

    pub(super) fn call_up(&mut self, lane: usize, container: usize) {
        self.waiting.remove(&container);
        self.stats.call_ups += 1;
        let arrives_at = self.now + DRIVE_MS;
        self.lanes[lane].called_up = Some((container, arrives_at));
        self.events.push(Reverse((arrives_at, Event::TruckAtLane(lane))));
    }
}
