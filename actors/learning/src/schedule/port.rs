//! A discrete-event simulation of containers queueing for lanes that can fail.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, VecDeque};

use super::arrivals::{Arrival, LaneModel};
use super::sending::Sending;
use super::{SendingReport, Waits};
use crate::noise::Noise;

/// Time from call-up until the truck reaches the lane.
const DRIVE_MS: u64 = 30_000;
const FAILS_AFTER_MS: f64 = 8.0 * 3_600_000.0;
const REPAIR_MS: f64 = 20.0 * 60_000.0;
const MINUTE_MS: f64 = 60_000.0;
const DAY_MS: f64 = 86_400_000.0;
/// The simulation ends this long after the last arrival, even if containers are still waiting.
const CLOSING_MS: u64 = 2 * 86_400_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Comes(usize),
    /// The called-up truck has reached the given lane.
    Stands(usize),
    /// Holds the lane index and pass number.
    Ends(usize, u64),
    Fails(usize),
    Repaired(usize),
}

#[derive(Debug, Clone, Default)]
struct Lane {
    down: bool,
    /// The called-up container and the time it reaches the lane.
    next: Option<(usize, u64)>,
    /// The container being scanned and the start time of its pass.
    current: Option<(usize, u64)>,
    pass: u64,
    queue: VecDeque<usize>,
}

/// Statistics accumulated over one or more runs.
#[derive(Debug, Clone, Default)]
pub(super) struct Course {
    waits_ms: Vec<u64>,
    due: u64,
    late: u64,
    idle_ms: f64,
    lasted_ms: f64,
    sent: u64,
}

impl Course {
    pub(super) fn add(&mut self, other: Self) {
        self.waits_ms.extend(other.waits_ms);
        self.due += other.due;
        self.late += other.late;
        self.idle_ms += other.idle_ms;
        self.lasted_ms += other.lasted_ms;
        self.sent += other.sent;
    }

    pub(super) fn report(mut self, sending: Sending) -> SendingReport {
        self.waits_ms.sort_unstable();
        let count = self.waits_ms.len();
        let at = |share: f64| {
            let place = ((count as f64 * share) as usize).min(count.saturating_sub(1));
            self.waits_ms.get(place).map_or(0.0, |wait| *wait as f64 / MINUTE_MS)
        };
        let sum: u64 = self.waits_ms.iter().sum();
        SendingReport {
            sending: sending.as_str(),
            wait_minutes: Waits {
                mean: sum as f64 / count.max(1) as f64 / MINUTE_MS,
                p95: at(0.95),
                p99: at(0.99),
            },
            late: (self.due > 0).then(|| self.late as f64 / self.due as f64),
            idle_minutes_a_day: self.idle_ms / MINUTE_MS / (self.lasted_ms / DAY_MS).max(f64::MIN_POSITIVE),
            moves: (self.sent as f64 / count.max(1) as f64 - 1.0).max(0.0),
        }
    }
}

/// The simulation state.
pub(super) struct Port<'a> {
    now: u64,
    arrivals: &'a [Arrival],
    models: &'a [LaneModel],
    lanes: Vec<Lane>,
    /// Unassigned containers in arrival order.
    waiting: BTreeSet<usize>,
    events: BinaryHeap<Reverse<(u64, Event)>>,
    noise: Noise,
    course: Course,
    /// Start time of each container's first pass.
    began: Vec<Option<u64>>,
}

/// Simulates all arrivals under one dispatch strategy.
pub(super) fn run(sending: Sending, arrivals: &[Arrival], models: &[LaneModel], seed: u64) -> Course {
    let last = arrivals.last().map_or(0, |arrival| arrival.ready_ms) + CLOSING_MS;
    let mut port = Port {
        now: 0,
        arrivals,
        models,
        lanes: vec![Lane::default(); models.len()],
        waiting: BTreeSet::new(),
        events: BinaryHeap::new(),
        noise: Noise::new(seed, 4),
        course: Course::default(),
        began: vec![None; arrivals.len()],
    };
    // Schedule failures up front, so that they are identical for every strategy.
    for lane in 0..models.len() {
        let mut failures = Noise::new(seed, 100 + lane as u64);
        let mut exponential = |mean: f64| (-mean * libm::log(1.0 - failures.unit())) as u64 + 1;
        let mut at = exponential(FAILS_AFTER_MS);
        while at < last {
            port.events.push(Reverse((at, Event::Fails(lane))));
            at += exponential(REPAIR_MS);
            port.events.push(Reverse((at, Event::Repaired(lane))));
            at += exponential(FAILS_AFTER_MS);
        }
    }
    for (number, arrival) in arrivals.iter().enumerate() {
        port.events.push(Reverse((arrival.ready_ms, Event::Comes(number))));
    }
    let mut through = 0;
    while let Some(Reverse((at, event))) = port.events.pop() {
        if at > last || through == arrivals.len() {
            break;
        }
        port.pass_time(at);
        through += usize::from(port.happens(event));
        sending.send(&mut port);
        port.start_passes();
    }
    port.close()
}

impl<'a> Port<'a> {
    fn pass_time(&mut self, to: u64) {
        let lasted = (to - self.now) as f64;
        let idle = |lane: usize| {
            let Lane {
                down, next, current, ..
            } = &self.lanes[lane];
            let waits = |container: &usize| self.can(lane, *container);
            let queued = || self.lanes.iter().flat_map(|lane| &lane.queue).any(waits);
            !down && next.is_none() && current.is_none() && (self.waiting.iter().any(waits) || queued())
        };
        let idle = if lasted > 0.0 {
            (0..self.lanes.len()).filter(|lane| idle(*lane)).count()
        } else {
            0
        };
        self.course.idle_ms += lasted * idle as f64;
        self.course.lasted_ms += lasted;
        self.now = to;
    }

    /// Applies an event. Returns `true` if it completed a container's scan.
    fn happens(&mut self, event: Event) -> bool {
        match event {
            Event::Comes(container) => self.wait(container),
            Event::Stands(_) => {}
            Event::Ends(lane, pass) => {
                if self.lanes[lane].pass != pass {
                    return false;
                }
                if let Some((container, _)) = self.lanes[lane].current.take() {
                    self.count(container, Some(self.now));
                    return true;
                }
            }
            Event::Fails(lane) => {
                let failed = Lane {
                    down: true,
                    // Invalidates the pending `PassEnded` event of any pass in progress.
                    pass: self.lanes[lane].pass + 1,
                    ..Lane::default()
                };
                let Lane {
                    next, current, queue, ..
                } = std::mem::replace(&mut self.lanes[lane], failed);
                let back = current.into_iter().chain(next).map(|(container, _)| container);
                self.waiting.extend(back.chain(queue));
            }
            Event::Repaired(lane) => self.lanes[lane].down = false,
        }
        false
    }

    fn start_passes(&mut self) {
        for (number, lane) in self.lanes.iter_mut().enumerate() {
            let stands = lane.next.filter(|(_, stands)| *stands <= self.now);
            let Some((container, _)) = stands.filter(|_| lane.current.is_none()) else {
                continue;
            };
            lane.next = None;
            lane.current = Some((container, self.now));
            lane.pass += 1;
            self.began[container].get_or_insert(self.now);
            let took = self.models[number].pass_ms as f64 * self.arrivals[container].effort;
            let ends = Event::Ends(number, lane.pass);
            self.events.push(Reverse((self.now + took as u64 + 1, ends)));
        }
    }

    fn count(&mut self, container: usize, through: Option<u64>) {
        let Arrival { ready_ms, due_ms, .. } = self.arrivals[container];
        let began = self.began[container].unwrap_or(self.now);
        self.course.waits_ms.push(began.saturating_sub(ready_ms));
        if let Some(due) = due_ms {
            self.course.due += 1;
            self.course.late += u64::from(through.is_none_or(|through| through > due));
        }
    }

    /// Records all remaining containers as never completed, and returns the statistics.
    fn close(mut self) -> Course {
        let lanes = std::mem::take(&mut self.lanes);
        let on_lanes = lanes.into_iter().flat_map(|lane| {
            let here = lane
                .next
                .into_iter()
                .chain(lane.current)
                .map(|(container, _)| container);
            here.chain(lane.queue).collect::<Vec<_>>()
        });
        let left: Vec<usize> = self.waiting.iter().copied().chain(on_lanes).collect();
        for container in left {
            self.count(container, None);
        }
        self.course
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

    pub(super) fn wait(&mut self, container: usize) {
        self.waiting.insert(container);
    }

    pub(super) fn can(&self, lane: usize, container: usize) -> bool {
        let can = &self.models[lane].can;
        self.arrivals[container].needs.iter().all(|need| can.contains(need))
    }

    /// Yields each working lane's index, model and expected free time, and whether its call-up slot is empty.
    pub(super) fn lanes_up(&self) -> impl Iterator<Item = (usize, &'a LaneModel, u64, bool)> + '_ {
        let up = self
            .lanes
            .iter()
            .zip(self.models)
            .enumerate()
            .filter(|(_, (lane, _))| !lane.down);
        up.map(|(number, (lane, model))| {
            let current = lane
                .current
                .map_or(self.now, |(_, since)| (since + model.pass_ms).max(self.now));
            let free = current + lane.next.map_or(0, |_| model.pass_ms);
            (number, model, free, lane.next.is_none())
        })
    }

    pub(super) fn able_lanes(&self, container: usize) -> Vec<usize> {
        let up = self.lanes_up().map(|(lane, ..)| lane);
        up.filter(|lane| self.can(*lane, container)).collect()
    }

    pub(super) fn two_of(&mut self, lanes: &[usize]) -> Vec<usize> {
        let first = (self.noise.unit() * lanes.len() as f64) as usize;
        let other = (first + 1 + (self.noise.unit() * (lanes.len() - 1) as f64) as usize) % lanes.len();
        [first, other]
            .into_iter()
            .filter_map(|at| lanes.get(at).copied())
            .collect()
    }

    /// Returns the number of containers queued, called up or being scanned at `lane`.
    pub(super) fn before(&self, lane: usize) -> usize {
        let Lane {
            next, current, queue, ..
        } = &self.lanes[lane];
        queue.len() + usize::from(next.is_some()) + usize::from(current.is_some())
    }

    pub(super) fn queue_at(&mut self, lane: usize, container: usize) {
        self.lanes[lane].queue.push_back(container);
    }

    pub(super) fn take_from_queues(&mut self) {
        for lane in 0..self.lanes.len() {
            if self.lanes[lane].next.is_none()
                && let Some(container) = self.lanes[lane].queue.pop_front()
            {
                self.call_up(lane, container);
            }
        }
    }

    pub(super) fn call_up(&mut self, lane: usize, container: usize) {
        self.waiting.remove(&container);
        self.course.sent += 1;
        let stands = self.now + DRIVE_MS;
        self.lanes[lane].next = Some((container, stands));
        self.events.push(Reverse((stands, Event::Stands(lane))));
    }
}
