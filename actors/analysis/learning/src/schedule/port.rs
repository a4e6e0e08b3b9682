//! A discrete-event simulation of containers queueing for lanes that can fail.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, VecDeque};

use portcullis_domain::id::{Epoch, LaneId, Timestamp};
use portcullis_domain::schedule::{
    CALL_UP_TIMEOUT_MS, CandidateLane, CycleMeter, PULL_FORWARD_MS, pause_after_absence_ms,
};

use super::arrivals::Arrival;
use super::dispatch::DispatchStrategy;
use super::lanes::{Conditions, LaneModel};
use super::{DispatchReport, WaitStats};
use crate::noise::SeededRng;

/// The random stream that decides on the absences of container 0. Each container has its own.
const FIRST_ABSENCE_STREAM: u64 = 1 << 32;
const MINUTE_MS: f64 = 60_000.0;
const DAY_MS: f64 = 86_400_000.0;
/// The simulation ends this long after the last arrival, even if containers are still waiting.
const DRAIN_TIMEOUT_MS: u64 = 2 * 86_400_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    /// The container joins the queue, for the first time or after an absence.
    ContainerArrived(usize),
    /// A truck has reached its lane, or a closure has ended.
    LaneMayStart,
    /// Holds the lane index and the container whose truck is absent.
    CallUpTimedOut(usize, usize),
    /// Holds the lane index and pass number.
    PassEnded(usize, u64),
    LaneFailed(usize),
    LaneRepaired(usize),
}

#[derive(Debug, Clone, Default)]
struct Lane {
    down: bool,
    /// The called-up container and the time it reaches the lane, which is `u64::MAX` for an absent truck.
    called_up: Option<(usize, u64)>,
    called_at: u64,
    /// The container being scanned and the start time of its pass.
    current: Option<(usize, u64)>,
    /// When the latest pass really ends, which no strategy knows.
    empty_at: u64,
    pass_number: u64,
    queue: VecDeque<usize>,
    meter: CycleMeter,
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
                max: quantile(1.0),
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
    conditions: Conditions,
    seed: u64,
    lanes: Vec<Lane>,
    /// Unassigned containers in arrival order.
    waiting: BTreeSet<usize>,
    events: BinaryHeap<Reverse<(u64, Event)>>,
    rng: SeededRng,
    stats: RunStats,
    /// Start time of each container's first pass.
    first_pass_at: Vec<Option<u64>>,
    /// The number of call-ups that each container has missed.
    absences: Vec<u32>,
}

/// Simulates all arrivals, which are ordered by their ready time, under one dispatch strategy.
pub(super) fn run(
    strategy: DispatchStrategy,
    arrivals: &[Arrival],
    models: &[LaneModel],
    conditions: Conditions,
    seed: u64,
) -> RunStats {
    let start_ms = arrivals.first().map_or(0, |arrival| arrival.ready_ms);
    let end_ms = arrivals.last().map_or(0, |arrival| arrival.ready_ms) + DRAIN_TIMEOUT_MS;
    let mut simulation = Simulation {
        now: start_ms,
        arrivals,
        models,
        conditions,
        seed,
        lanes: vec![Lane::default(); models.len()],
        waiting: BTreeSet::new(),
        events: BinaryHeap::new(),
        rng: SeededRng::new(seed, 4),
        stats: RunStats::default(),
        first_pass_at: vec![None; arrivals.len()],
        absences: vec![0; arrivals.len()],
    };
    // Schedule failures up front, so that they are identical for every strategy.
    for (lane, period) in conditions.breakdowns.draw(arrivals, models.len(), end_ms, seed) {
        simulation.schedule(period.start, Event::LaneFailed(lane));
        simulation.schedule(period.end, Event::LaneRepaired(lane));
    }
    for closure in models.iter().flat_map(|model| &model.closures_ms) {
        simulation.schedule(closure.end.max(start_ms), Event::LaneMayStart);
    }
    for (number, arrival) in arrivals.iter().enumerate() {
        simulation.schedule(arrival.ready_ms, Event::ContainerArrived(number));
    }
    let mut completed = 0;
    while let Some(&Reverse((at, event))) = simulation.events.peek() {
        if at > end_ms || completed == arrivals.len() {
            break;
        }
        simulation.events.pop();
        simulation.advance_to(at);
        completed += usize::from(simulation.handle_event(event));
        // Containers that arrive together are dispatched together.
        if simulation
            .events
            .peek()
            .is_some_and(|Reverse((next_at, _))| *next_at == at)
        {
            continue;
        }
        simulation.start_passes();
        strategy.dispatch(&mut simulation);
        simulation.measure_cycles();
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
            let is_open = !down && self.models[lane].next_open_ms(self.now) == self.now;
            is_open && called_up.is_none() && current.is_none() && (self.waiting.iter().any(is_compatible) || queued())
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
            Event::LaneMayStart => {}
            Event::CallUpTimedOut(lane, container) => {
                if self.lanes[lane].called_up == Some((container, u64::MAX)) {
                    self.lanes[lane].called_up = None;
                    self.absences[container] += 1;
                    let back_at = self.now + pause_after_absence_ms(self.absences[container]);
                    self.schedule(back_at, Event::ContainerArrived(container));
                }
            }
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
                    meter: self.lanes[lane].meter.clone(),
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
            let effort = if self.conditions.random_cycles {
                self.arrivals[container].effort
            } else {
                1.0
            };
            let duration_ms = self.models[number].pass_ms as f64 * effort;
            let end_event = Event::PassEnded(number, lane.pass_number);
            lane.empty_at = self.now + (duration_ms as u64).max(1);
            self.events.push(Reverse((lane.empty_at, end_event)));
        }
    }

    /// Feeds each lane's meter as a lane actor does.
    fn measure_cycles(&mut self) {
        for lane in &mut self.lanes {
            if lane.called_up.is_none() {
                lane.meter.record_idle();
            } else if lane.current.is_some_and(|(_, since)| since == self.now) {
                lane.meter.record_busy_call_up(Timestamp(self.now));
            }
        }
    }

    fn schedule(&mut self, at: u64, event: Event) {
        self.events.push(Reverse((at, event)));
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
        let pausing = self.events.iter().filter_map(|Reverse((_, event))| match event {
            Event::ContainerArrived(container) => Some(*container),
            _ => None,
        });
        let remaining: Vec<usize> = self.waiting.iter().copied().chain(on_lanes).chain(pausing).collect();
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
        self.models[lane].can_scan(&self.arrivals[container])
    }

    /// Returns the lanes that have not broken down, as the scheduler would see them. A lane's id is its index.
    pub(super) fn working_lanes(&self) -> Vec<CandidateLane> {
        let lanes = (0..).zip(self.lanes.iter().zip(self.models));
        let candidates = lanes.filter(|(_, (lane, _))| !lane.down).map(|(id, (lane, model))| {
            let pass_s = lane.meter.mean_s().unwrap_or((model.pass_ms / 1_000) as u32);
            let cycle_ms = u64::from(pass_s) * 1_000;
            let pass_ends_at = lane.current.map_or(0, |(_, since)| since + cycle_ms);
            let free_at = match lane.called_up {
                Some(_) => pass_ends_at.max(lane.called_at) + cycle_ms,
                None => pass_ends_at.max(self.now),
            };
            let closures = model.closures_ms.iter().filter(|closure| closure.end > self.now);
            CandidateLane {
                lane: LaneId(id),
                epoch: Epoch(1),
                can: model.can.clone(),
                free_at: Timestamp(free_at),
                pass_s,
                slot_free: lane.called_up.is_none(),
                closures: closures
                    .map(|closure| Timestamp(closure.start)..Timestamp(closure.end))
                    .collect(),
            }
        });
        candidates.collect()
    }

    /// Returns the lanes that can call up a container now, starting with the one that is free first.
    pub(super) fn calling_lanes(&self) -> Vec<usize> {
        let mut lanes = self.working_lanes();
        lanes.retain(|lane| lane.can_call_up(Timestamp(self.now)));
        lanes.sort_by_key(|lane| lane.free_at);
        lanes.iter().map(|lane| lane.lane.0 as usize).collect()
    }

    pub(super) fn compatible_lanes(&self, container: usize) -> Vec<usize> {
        let is_open = |lane: &usize| !self.lanes[*lane].down && self.models[*lane].next_open_ms(self.now) == self.now;
        let open = (0..self.lanes.len()).filter(is_open);
        open.filter(|lane| self.can_scan(*lane, container)).collect()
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
        for lane in self.calling_lanes() {
            if let Some(container) = self.lanes[lane].queue.pop_front() {
                self.call_up(lane, container);
            }
        }
    }

    pub(super) fn call_up(&mut self, lane: usize, container: usize) {
        self.waiting.remove(&container);
        self.stats.call_ups += 1;
        let (arrives_at, event_at, event) = match self.is_absent(container) {
            true => {
                let timeout_at = (self.now + CALL_UP_TIMEOUT_MS).max(self.lanes[lane].empty_at + PULL_FORWARD_MS);
                (u64::MAX, timeout_at, Event::CallUpTimedOut(lane, container))
            }
            false => {
                let arrives_at = self.now + self.conditions.drive_ms;
                (arrives_at, arrives_at, Event::LaneMayStart)
            }
        };
        self.lanes[lane].called_up = Some((container, arrives_at));
        self.lanes[lane].called_at = self.now;
        self.schedule(event_at, event);
    }

    /// Returns whether the truck misses its next call-up. The result is the same under every strategy.
    fn is_absent(&self, container: usize) -> bool {
        let mut rng = SeededRng::new(self.seed, FIRST_ABSENCE_STREAM + container as u64);
        (0..=self.absences[container]).all(|_| rng.chance(self.conditions.absent_share))
    }
}
