//! The terminals' trucks, which bring every container that a lane calls up.
//!
//! Each container has a *turn* at its lane, as long as the lane's `usual_pass_s`. Turns follow the rules of the outlook's
//! simulator in port time, so a lane catches up the real time that the cluster spends between two passes.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{Digest, InspectionNo, LaneId, TerminalId, Timestamp};
use portcullis_domain::lane::LaneSpec;
use portcullis_domain::schedule::{CALL_UP_TIMEOUT_MS, PULL_FORWARD_MS};
use portcullis_proto::v1 as pb;
use portcullis_simulator::Visit;

use super::port::SimulatedPort;
use super::test_numbers::TestNumber;

/// A truck reaches its lane this long after its turn has begun, or after a third of a shorter turn.
const DRIVE_MS: u64 = 30_000;
/// A lane that calls up its next container within this real time has been busy without a break.
const CALL_UP_LATENCY: Duration = Duration::from_secs(2);
/// A lane waits at least this real time for an absent truck, however fast the port's clock runs.
const ABSENCE_WAIT_MIN: Duration = Duration::from_secs(10);
/// The sensors may hear of a pass only after the next truck has arrived.
const TURNS_KEPT: usize = 3;

/// The behaviour of the terminals' trucks.
#[derive(Debug, Clone, Default)]
pub struct Trucks {
    /// The share of call-ups to which no truck comes, from 0 to 1. It is 0 for other terminals.
    pub absent_share: BTreeMap<TerminalId, f64>,
}

impl Trucks {
    /// Returns whether the truck misses this call-up. The result is the same in every run with this seed.
    fn is_absent(&self, seed: u64, terminal: &TerminalId, case: &pb::Inspection) -> bool {
        if let Some(number) = TestNumber::parse(&case.equipment_id) {
            return number == TestNumber::Absent;
        }
        let call_up = format!("{seed} {} {}", case.equipment_id, case.missed_call_ups);
        let [a, b, c, d, ..] = Digest::of(call_up.as_bytes()).0;
        let draw = f64::from(u32::from_be_bytes([a, b, c, d])) / f64::from(u32::MAX);
        self.absent_share.get(terminal).is_some_and(|share| draw < *share)
    }
}

/// A container's turn at a lane.
#[derive(Debug, Clone)]
pub(super) struct Turn {
    pub(super) visit: Arc<Visit>,
    /// When the truck leaves the sensors.
    pub(super) ends_at: Timestamp,
}

/// The trucks at one lane. Its controller and its sensors share it.
pub(super) struct LaneTraffic {
    pub(super) lane: LaneId,
    terminal: TerminalId,
    timetable: Mutex<Timetable>,
    /// The latest turns, the newest first.
    turns: Mutex<VecDeque<Turn>>,
}

impl LaneTraffic {
    pub(super) fn new(lane: &LaneSpec, port: &SimulatedPort) -> Self {
        Self {
            lane: lane.id,
            terminal: lane.terminal.clone(),
            timetable: Mutex::new(Timetable::new(lane.usual_pass_s, port.clock.rate.speed)),
            turns: Mutex::default(),
        }
    }

    /// Returns the turn of a container that has arrived.
    pub(super) fn turn(&self, equipment: &EquipmentId) -> Option<Turn> {
        let turns = lock(&self.turns);
        turns.iter().find(|turn| turn.visit.equipment == *equipment).cloned()
    }

    /// Drives a called-up container to the lane. Returns `None` if no truck comes, or the call-up has ended meanwhile.
    pub(super) async fn bring(&self, port: &SimulatedPort, trucks: &Trucks, inspection: InspectionNo) -> Option<()> {
        let now = port.clock.now();
        let case = port.inspection(inspection.0, pb::InspectionView::Basic).await?;
        let ready_at = Timestamp(case.ready_at_ms.max(case.announced_at_ms));
        if trucks.is_absent(port.plan.seed(), &self.terminal, &case) {
            lock(&self.timetable).record_absence(now, ready_at);
            return None;
        }
        let (starts_at, arrives_at) = lock(&self.timetable).next_turn(now, ready_at);
        port.sleep_until(arrives_at).await;
        let view = match port.plan.visit(&case.equipment_id.parse().ok()?) {
            Some(_) => pb::InspectionView::Basic,
            None => pb::InspectionView::Full,
        };
        let case = port.inspection(inspection.0, view).await?;
        if (case.stage(), case.lane) != (pb::Stage::Assigned, Some(self.lane.0)) {
            return None;
        }
        let visit = port.visit_of(case)?;
        let ends_at = lock(&self.timetable).record_arrival(port.clock.now(), starts_at);
        let mut turns = lock(&self.turns);
        turns.push_front(Turn { visit, ends_at });
        turns.truncate(TURNS_KEPT);
        Some(())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The times that a lane would keep if the cluster needed no real time. All are port time.
#[derive(Debug)]
struct Timetable {
    cycle_ms: u64,
    latency_ms: u64,
    absence_wait_ms: u64,
    /// When the lane can call up its next container.
    calls_at: Timestamp,
    /// The end of the latest turn.
    free_at: Timestamp,
    /// A later call-up follows a break, such as a closure or a failover, which the lane does not catch up.
    busy_until: Timestamp,
}

impl Timetable {
    fn new(usual_pass_s: u32, speed: f64) -> Self {
        let port_ms = |real: Duration| (real.as_secs_f64() * speed * 1_000.0) as u64;
        Self {
            cycle_ms: u64::from(usual_pass_s) * 1_000,
            latency_ms: port_ms(CALL_UP_LATENCY),
            absence_wait_ms: port_ms(ABSENCE_WAIT_MIN).max(CALL_UP_TIMEOUT_MS),
            calls_at: Timestamp(0),
            free_at: Timestamp(0),
            busy_until: Timestamp(0),
        }
    }

    /// Returns the time for which a call-up that is received at `now` was due.
    fn called_at(&self, now: Timestamp, ready_at: Timestamp) -> Timestamp {
        match now <= self.busy_until {
            true => self.calls_at.max(ready_at).min(now),
            false => now,
        }
    }

    /// Returns the start of the called-up container's turn, and the arrival of its truck.
    fn next_turn(&self, now: Timestamp, ready_at: Timestamp) -> (Timestamp, Timestamp) {
        let starts_at = self.called_at(now, ready_at).max(self.free_at);
        (starts_at, starts_at.plus_millis(DRIVE_MS.min(self.cycle_ms / 3)))
    }

    /// Returns the end of the turn.
    fn record_arrival(&mut self, now: Timestamp, starts_at: Timestamp) -> Timestamp {
        (self.calls_at, self.free_at) = (starts_at, starts_at.plus_millis(self.cycle_ms));
        self.busy_until = self.free_at.max(now).plus_millis(self.latency_ms);
        self.free_at
    }

    fn record_absence(&mut self, now: Timestamp, ready_at: Timestamp) {
        let timeout_at = self.called_at(now, ready_at).plus_millis(CALL_UP_TIMEOUT_MS);
        self.calls_at = timeout_at.max(self.free_at.plus_millis(PULL_FORWARD_MS));
        let given_up_at = self.calls_at.max(now.plus_millis(self.absence_wait_ms));
        self.busy_until = given_up_at.plus_millis(self.latency_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Timestamp = Timestamp(100_000_000);
    const SPEED: f64 = 600.0;
    /// A tenth of a real second.
    const LATENCY_MS: u64 = 60_000;

    /// Scans `count` containers that are ready at `ready_at`, the first called up at `now`. Returns when the lane calls up
    /// the next one.
    fn scan(timetable: &mut Timetable, mut now: Timestamp, ready_at: Timestamp, count: u32) -> Timestamp {
        for _ in 0..count {
            let (starts_at, arrives_at) = timetable.next_turn(now, ready_at);
            now = now.max(arrives_at);
            timetable.record_arrival(now, starts_at);
            now = now.plus_millis(LATENCY_MS);
        }
        now
    }

    #[test]
    fn latencies_do_not_add_up() {
        let mut timetable = Timetable::new(90, SPEED);
        let now = scan(&mut timetable, START, START, 100);
        assert_eq!(timetable.free_at, START.plus_millis(100 * 90_000));
        assert!(now <= timetable.free_at);
    }

    #[test]
    fn an_absent_truck_costs_the_call_up_timeout_at_any_speed() {
        let mut timetable = Timetable::new(180, SPEED);
        timetable.record_absence(START, START);
        let given_up_at = START.plus_millis(10 * 600_000);
        let now = scan(&mut timetable, given_up_at, START, 100);
        assert_eq!(timetable.free_at, START.plus_millis(CALL_UP_TIMEOUT_MS + 100 * 180_000));
        assert!(now <= timetable.free_at);
    }

    #[test]
    fn a_lane_catches_up_neither_idle_time_nor_a_closure() {
        let mut timetable = Timetable::new(90, SPEED);
        scan(&mut timetable, START, START, 1);
        let after_idling = START.plus_millis(600_000);
        assert_eq!(timetable.next_turn(after_idling, after_idling).0, after_idling);
        let after_closure = START.plus_millis(3_600_000);
        assert_eq!(timetable.next_turn(after_closure, START).0, after_closure);
    }

    #[test]
    fn the_terminals_share_of_call_ups_is_missed_but_none_of_a_test_number() {
        let (terminal, other) = (TerminalId::new("T1").unwrap(), TerminalId::new("T2").unwrap());
        let trucks = Trucks {
            absent_share: [(terminal.clone(), 0.2)].into(),
        };
        let missed = |terminal: &TerminalId, number: &str| {
            let cases = (0..1_000).map(|missed_call_ups| pb::Inspection {
                equipment_id: number.to_owned(),
                missed_call_ups,
                ..pb::Inspection::default()
            });
            cases.filter(|case| trucks.is_absent(1, terminal, case)).count()
        };
        assert!((160..240).contains(&missed(&terminal, "MSKU1234565")));
        assert_eq!(missed(&other, "MSKU1234565"), 0);
        assert_eq!(missed(&terminal, "CSQU3054383"), 0);
    }
}
