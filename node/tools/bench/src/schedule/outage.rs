//! Simulates a lane outage. Four lanes each scan one truck per minute in FIFO order, and one lane is down for the
//! second hour of a four-hour run.
//!
//! The same trucks are assigned to lanes by two strategies: the scheduler's advice, and round robin. Round robin
//! detects the failure at the same time as the scheduler, and then diverts the trucks queued at the failed lane.

use std::collections::VecDeque;
use std::ops::Range;

use portcullis_domain::outcome::Refusal;
use portcullis_scans::noise::SeededRng;

use super::terminal::{LANES, Terminal};

/// Arrivals as a share of the capacity of all lanes.
const UTILIZATION: f64 = 0.95;
const ARRIVAL_MINUTES: u64 = 240;
/// The time from a truck's arrival to its deadline.
const DUE_MINUTES: Range<u64> = 10..90;
const DRIVE_MINUTES: u64 = 3;
const FAILING_LANE: usize = 0;
const OUTAGE_MINUTES: Range<u64> = 60..120;

/// Sums over all runs. A truck that is never scanned has missed its deadline.
#[derive(Debug, Default)]
pub(super) struct Totals {
    pub(super) trucks: usize,
    pub(super) missed_by_advice: usize,
    pub(super) missed_by_round_robin: usize,
}

struct Truck {
    arrival_minute: u64,
    due_minute: u64,
}

/// The queues at the lanes under one strategy.
#[derive(Default)]
struct Yard {
    /// The `(truck, minute it reaches the lane)` pairs queued for each lane.
    queues: [VecDeque<(usize, u64)>; LANES.len()],
    scanned_in_time: usize,
}

impl Yard {
    fn assign(&mut self, truck: usize, lane: Option<usize>, minute: u64) {
        for queue in &mut self.queues {
            queue.retain(|(other, _)| *other != truck);
        }
        if let Some(lane) = lane {
            self.queues[lane].push_back((truck, minute + DRIVE_MINUTES));
        }
    }

    /// Advances the queues by one minute and returns the scanned `(lane, truck)` pairs.
    fn scan(&mut self, minute: u64, trucks: &[Truck]) -> Vec<(usize, usize)> {
        let mut scanned = Vec::new();
        for (lane, queue) in self.queues.iter_mut().enumerate() {
            if let Some(&(truck, at_lane_minute)) = queue.front()
                && at_lane_minute <= minute
                && is_working(lane, minute)
            {
                queue.pop_front();
                self.scanned_in_time += usize::from(minute < trucks[truck].due_minute);
                scanned.push((lane, truck));
            }
        }
        scanned
    }
}

fn is_working(lane: usize, minute: u64) -> bool {
    lane != FAILING_LANE || !OUTAGE_MINUTES.contains(&minute)
}

pub(super) fn simulate(seed: u64, runs: u32) -> Result<Totals, Refusal> {
    let mut totals = Totals::default();
    for run in 0..runs {
        run_strategies(&generate_trucks(SeededRng::new(seed, run.into())), &mut totals)?;
    }
    Ok(totals)
}

fn generate_trucks(mut random: SeededRng) -> Vec<Truck> {
    let mut trucks = Vec::new();
    for arrival_minute in 0..ARRIVAL_MINUTES {
        for _ in 0..random.poisson(UTILIZATION * LANES.len() as f64) as usize {
            let slack = (random.unit() * (DUE_MINUTES.end - DUE_MINUTES.start) as f64) as u64;
            trucks.push(Truck {
                arrival_minute,
                due_minute: arrival_minute + DUE_MINUTES.start + slack,
            });
        }
    }
    trucks
}

/// Runs both strategies until the last deadline has passed.
fn run_strategies(trucks: &[Truck], totals: &mut Totals) -> Result<(), Refusal> {
    let mut terminal = Terminal::new()?;
    let (mut advised, mut round_robin) = (Yard::default(), Yard::default());
    let mut lane_cycle = (0..LANES.len()).cycle();
    for minute in 0..ARRIVAL_MINUTES + DUE_MINUTES.end {
        terminal.set_clock(minute);
        if is_working(FAILING_LANE, minute) {
            terminal.heartbeat(FAILING_LANE)?;
        }
        let arrivals = (0..trucks.len()).filter(|truck| trucks[*truck].arrival_minute == minute);
        for truck in arrivals.clone() {
            terminal.announce(truck, trucks[truck].due_minute)?;
        }
        for (truck, lane) in terminal.schedule()? {
            advised.assign(truck, lane, minute);
        }

        let is_known_down = terminal.is_known_down(FAILING_LANE);
        let diverted = is_known_down.then(|| std::mem::take(&mut round_robin.queues[FAILING_LANE]));
        for truck in diverted.into_iter().flatten().map(|(truck, _)| truck).chain(arrivals) {
            let lane = lane_cycle.find(|lane| *lane != FAILING_LANE || !is_known_down);
            round_robin.assign(truck, lane, minute);
        }

        round_robin.scan(minute, trucks);
        for (lane, truck) in advised.scan(minute, trucks) {
            terminal.scan_and_depart(truck, lane)?;
        }
    }
    totals.trucks += trucks.len();
    totals.missed_by_advice += trucks.len() - advised.scanned_in_time;
    totals.missed_by_round_robin += trucks.len() - round_robin.scanned_in_time;
    Ok(())
}
