//! A discrete-event simulation of containers queueing for lanes that can fail.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};
use std::ops::Range;

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{Epoch, LaneId, Timestamp};
use portcullis_domain::schedule::{
    CALL_UP_TIMEOUT_MS, CandidateLane, CycleMeter, PULL_FORWARD_MS, PlannerConfig, pause_after_absence_ms,
};

use crate::arrivals::Arrival;
use crate::lanes::{Conditions, LaneModel};
use crate::{DispatchReport, WaitStats};
use portcullis_scans::noise::SeededRng;

/// The random stream that decides on the absences of container 0. Each container has its own.
const FIRST_ABSENCE_STREAM: u64 = 1 << 32;
const MINUTE_MS: f64 = 60_000.0;
const DAY_MS: f64 = 86_400_000.0;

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
    /// The number of the latest pass that `meter` has counted.
    measured_pass: u64,
}

/// Statistics accumulated over one or more runs.
#[derive(Debug, Clone, Default)]
pub(crate) struct RunStats {
    waits_ms: Vec<u64>,
    with_deadline: u64,
    late: u64,
    idle_ms: f64,
    elapsed_ms: f64,
    call_ups: u64,
}

impl RunStats {
    pub(crate) fn add(&mut self, other: Self) {
        self.waits_ms.extend(other.waits_ms);
        self.with_deadline += other.with_deadline;
        self.late += other.late;
        self.idle_ms += other.idle_ms;
        self.elapsed_ms += other.elapsed_ms;
        self.call_ups += other.call_ups;
    }

    pub(crate) fn report(mut self, strategy_name: &'static str) -> DispatchReport {
        self.waits_ms.sort_unstable();
        let count = self.waits_ms.len();
        let quantile = |share: f64| {
            let index = ((count as f64 * share) as usize).min(count.saturating_sub(1));
            self.waits_ms.get(index).map_or(0.0, |wait| *wait as f64 / MINUTE_MS)
        };
        let sum: u64 = self.waits_ms.iter().sum();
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

/// What became of one container.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Turn {
    /// Its latest call-up.
    pub(crate) call_up: Option<CallUp>,
    pub(crate) first_pass_at: Option<u64>,
    pub(crate) scanned_at: Option<u64>,
    /// The number of call-ups that it has missed.
    absences: u32,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct CallUp {
    /// The position among all call-ups of the run.
    pub(crate) number: u64,
    pub(crate) at: u64,
    pub(crate) lane: usize,
}

/// The simulation state.
pub(crate) struct Simulation<'a> {
    now: u64,
    end_ms: u64,
    arrivals: &'a [Arrival],
    models: &'a [LaneModel],
    conditions: Conditions,
    pub(crate) config: PlannerConfig,
    /// Whether the planner is given measured cycles, as in a new port, or the lanes' true means.
    pub(crate) measures_cycles: bool,
    seed: u64,
    lanes: Vec<Lane>,
    /// Unassigned containers, by their position in `arrivals`.
    waiting: BTreeSet<usize>,
    /// The number of containers in `waiting`, by the sensors that they need.
    waiting_by_needs: BTreeMap<&'a [Modality], usize>,
    /// When the first container with a deadline or a priority arrived that no plan includes yet.
    pub(crate) unplanned_urgency_since: Option<u64>,
    events: BinaryHeap<Reverse<(u64, Event)>>,
    rng: SeededRng,
    stats: RunStats,
    turns: Vec<Turn>,
}

impl<'a> Simulation<'a> {
    /// Prepares a run through `period`. Containers that were ready earlier wait at its start.
    pub(crate) fn new(
        arrivals: &'a [Arrival],
        models: &'a [LaneModel],
        conditions: Conditions,
        period: Range<u64>,
        seed: u64,
    ) -> Self {
        let mut simulation = Self {
            now: period.start,
            end_ms: period.end,
            arrivals,
            models,
            conditions,
            config: PlannerConfig::default(),
            measures_cycles: true,
            seed,
            lanes: vec![Lane::default(); models.len()],
            waiting: BTreeSet::new(),
            waiting_by_needs: BTreeMap::new(),
            unplanned_urgency_since: None,
            events: BinaryHeap::new(),
            rng: SeededRng::new(seed, 4),
            stats: RunStats::default(),
            turns: vec![Turn::default(); arrivals.len()],
        };
        // Schedule failures up front, so that they are identical for every strategy.
        for (lane, outage) in conditions.breakdowns.draw(arrivals, models.len(), period.end, seed) {
            simulation.schedule(outage.start, Event::LaneFailed(lane));
            simulation.schedule(outage.end, Event::LaneRepaired(lane));
        }
        for closure in models.iter().flat_map(|model| &model.closures_ms) {
            simulation.schedule(closure.end, Event::LaneMayStart);
        }
        for (number, arrival) in arrivals.iter().enumerate() {
            simulation.schedule(arrival.ready_ms, Event::ContainerArrived(number));
        }
        simulation
    }

    /// Runs until every container is scanned or the period is over. `dispatch` assigns containers after each change.
    pub(crate) fn play(&mut self, dispatch: impl Fn(&mut Self)) {
        let mut completed = 0;
        while let Some(&Reverse((at, event))) = self.events.peek() {
            if at > self.end_ms || completed == self.arrivals.len() {
                break;
            }
            self.events.pop();
            self.advance_to(at);
            completed += usize::from(self.handle_event(event));
            // Containers that arrive together are dispatched together.
            if self.events.peek().is_some_and(|Reverse((next_at, _))| *next_at == at) {
                continue;
            }
            self.start_passes();
            dispatch(self);
            if self.measures_cycles {
                self.measure_cycles();
            }
        }
    }

    /// Returns what became of each container.
    pub(crate) fn into_turns(self) -> Vec<Turn> {
        self.turns
    }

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
            let is_empty = !down && called_up.is_none() && current.is_none();
            is_empty && self.models[lane].next_open_ms(self.now) == self.now && (self.has_work_for(lane) || queued())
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
            Event::ContainerArrived(container) => {
                let Arrival { due_ms, priority, .. } = self.arrivals[container];
                if due_ms.is_some() || priority > 0 {
                    self.unplanned_urgency_since.get_or_insert(self.now);
                }
                self.add_waiting(container);
            }
            Event::LaneMayStart => {}
            Event::CallUpTimedOut(lane, container) => {
                if self.lanes[lane].called_up == Some((container, u64::MAX)) {
                    self.lanes[lane].called_up = None;
                    self.turns[container].absences += 1;
                    let (absences, due_at) = (
                        self.turns[container].absences,
                        self.arrivals[container].due_ms.map(Timestamp),
                    );
                    let back_at = self.now + pause_after_absence_ms(absences, Timestamp(self.now), due_at);
                    self.schedule(back_at, Event::ContainerArrived(container));
                }
            }
            Event::PassEnded(lane, pass) => {
                if self.lanes[lane].pass_number != pass {
                    return false;
                }
                if let Some((container, _)) = self.lanes[lane].current.take() {
                    self.turns[container].scanned_at = Some(self.now);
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
                requeued.chain(queue).for_each(|container| self.add_waiting(container));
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
            self.turns[container].first_pass_at.get_or_insert(self.now);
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

    /// Feeds each lane's meter as the ledger does.
    fn measure_cycles(&mut self) {
        for lane in &mut self.lanes {
            if lane.called_up.is_none() {
                lane.meter.record_idle();
            } else if lane.current.is_some_and(|(_, since)| since == self.now) && lane.measured_pass < lane.pass_number
            {
                lane.measured_pass = lane.pass_number;
                lane.meter.record_busy_call_up(Timestamp(self.now));
            }
        }
    }

    fn schedule(&mut self, at: u64, event: Event) {
        self.events.push(Reverse((at.max(self.now), event)));
    }

    /// Returns the statistics. A container without a pass has waited until now.
    pub(crate) fn into_stats(mut self) -> RunStats {
        for (arrival, turn) in self.arrivals.iter().zip(&self.turns) {
            let began = turn.first_pass_at.unwrap_or(self.now);
            self.stats.waits_ms.push(began.saturating_sub(arrival.ready_ms));
            if let Some(due) = arrival.due_ms {
                self.stats.with_deadline += 1;
                self.stats.late += u64::from(turn.scanned_at.is_none_or(|scanned_at| scanned_at > due));
            }
        }
        self.stats
    }

    // Interface for dispatch strategies.

    pub(crate) fn now_ms(&self) -> u64 {
        self.now
    }

    pub(crate) fn waiting(&self) -> impl Iterator<Item = (usize, &'a Arrival)> + '_ {
        self.waiting.iter().map(|number| (*number, &self.arrivals[*number]))
    }

    pub(crate) fn take_waiting(&mut self) -> BTreeSet<usize> {
        self.waiting_by_needs.clear();
        std::mem::take(&mut self.waiting)
    }

    pub(crate) fn add_waiting(&mut self, container: usize) {
        let count = self
            .waiting_by_needs
            .entry(&self.arrivals[container].needs)
            .or_default();
        *count += usize::from(self.waiting.insert(container));
    }

    fn remove_waiting(&mut self, container: usize) {
        let count = self
            .waiting_by_needs
            .entry(&self.arrivals[container].needs)
            .or_default();
        *count -= usize::from(self.waiting.remove(&container));
    }

    /// Returns whether the lane can scan an unassigned container.
    fn has_work_for(&self, lane: usize) -> bool {
        let can = &self.models[lane].can;
        let mut classes = self.waiting_by_needs.iter();
        classes.any(|(needs, count)| *count > 0 && needs.iter().all(|need| can.contains(need)))
    }

    /// Returns whether one of the calling lanes has nothing in its queue, although it could scan an unassigned container,
    /// or is idle beside one that another lane has not reached.
    pub(crate) fn has_unplanned_work(&self, calling: &[usize]) -> bool {
        let mut starved = calling.iter().filter(|lane| self.lanes[**lane].queue.is_empty());
        let is_queued = |lane: usize| {
            self.lanes
                .iter()
                .flat_map(|other| &other.queue)
                .any(|one| self.can_scan(lane, *one))
        };
        starved.any(|lane| self.has_work_for(*lane) || (self.lanes[*lane].current.is_none() && is_queued(*lane)))
    }

    /// Makes the containers in the lanes' queues unassigned again.
    pub(crate) fn dissolve_queues(&mut self) {
        for lane in 0..self.lanes.len() {
            for container in std::mem::take(&mut self.lanes[lane].queue) {
                self.add_waiting(container);
            }
        }
    }

    pub(crate) fn can_scan(&self, lane: usize, container: usize) -> bool {
        self.models[lane].can_scan(&self.arrivals[container])
    }

    /// Returns the lanes that have not broken down, as the scheduler would see them. A lane's id is its index.
    pub(crate) fn working_lanes(&self) -> Vec<CandidateLane> {
        let lanes = (0..).zip(self.lanes.iter().zip(self.models));
        let candidates = lanes.filter(|(_, (lane, _))| !lane.down).map(|(id, (lane, model))| {
            let (pass_s, free_at) = self.pace_of(id as usize);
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

    /// Returns a lane's cycle in seconds and the time at which it is free, as the scheduler would estimate them.
    fn pace_of(&self, number: usize) -> (u32, u64) {
        let lane = &self.lanes[number];
        let pass_s = lane
            .meter
            .mean_s()
            .unwrap_or((self.models[number].pass_ms / 1_000) as u32);
        let cycle_ms = u64::from(pass_s) * 1_000;
        let pass_ends_at = lane.current.map_or(0, |(_, since)| since + cycle_ms);
        match lane.called_up {
            Some(_) => (pass_s, pass_ends_at.max(lane.called_at) + cycle_ms),
            None => (pass_s, pass_ends_at.max(self.now)),
        }
    }

    /// Returns the lanes that can call up a container now, starting with the one that is free first.
    pub(crate) fn calling_lanes(&self) -> Vec<usize> {
        let has_slot = |lane: &usize| !self.lanes[*lane].down && self.lanes[*lane].called_up.is_none();
        let is_open = |lane: usize, at: u64| self.models[lane].next_open_ms(at) == at;
        let free = (0..self.lanes.len()).filter(has_slot);
        let mut lanes =
            Vec::from_iter(free.filter(|lane| is_open(*lane, self.now) && is_open(*lane, self.pace_of(*lane).1)));
        lanes.sort_by_key(|lane| self.pace_of(*lane).1);
        lanes
    }

    pub(crate) fn compatible_lanes(&self, container: usize) -> Vec<usize> {
        let is_open = |lane: &usize| !self.lanes[*lane].down && self.models[*lane].next_open_ms(self.now) == self.now;
        let open = (0..self.lanes.len()).filter(is_open);
        open.filter(|lane| self.can_scan(*lane, container)).collect()
    }

    pub(crate) fn sample_two(&mut self, lanes: &[usize]) -> Vec<usize> {
        let first = (self.rng.unit() * lanes.len() as f64) as usize;
        let other = (first + 1 + (self.rng.unit() * (lanes.len() - 1) as f64) as usize) % lanes.len();
        [first, other]
            .into_iter()
            .filter_map(|index| lanes.get(index).copied())
            .collect()
    }

    /// Returns the number of containers queued, called up or being scanned at `lane`.
    pub(crate) fn lane_load(&self, lane: usize) -> usize {
        let Lane {
            called_up,
            current,
            queue,
            ..
        } = &self.lanes[lane];
        queue.len() + usize::from(called_up.is_some()) + usize::from(current.is_some())
    }

    pub(crate) fn queue_at(&mut self, lane: usize, container: usize) {
        self.remove_waiting(container);
        self.lanes[lane].queue.push_back(container);
    }

    pub(crate) fn take_from_queues(&mut self) {
        for lane in self.calling_lanes() {
            if let Some(container) = self.lanes[lane].queue.pop_front() {
                self.call_up(lane, container);
            }
        }
    }

    pub(crate) fn call_up(&mut self, lane: usize, container: usize) {
        self.remove_waiting(container);
        let (number, at) = (self.stats.call_ups, self.now);
        self.turns[container].call_up = Some(CallUp { number, at, lane });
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
        (0..=self.turns[container].absences).all(|_| rng.chance(self.conditions.absent_share))
    }
}
