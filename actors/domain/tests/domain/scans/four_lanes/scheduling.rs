//! Advice for lanes of installed equipment.

use std::collections::VecDeque;

use super::*;

fn advised(site: &Site, container: &str) -> Option<LaneId> {
    match site.instruction(container) {
        Some(Instruction::GoToLane(lane)) => lane,
        _ => None,
    }
}

#[test]
fn advice_is_diverted_from_a_closed_or_silent_lane_and_a_pass_elsewhere_counts() {
    let mut site = Site::unattended();
    site.land(BOX);
    site.heartbeat(LANES[1], Radiation, site.now);
    site.schedule();
    assert_eq!(advised(&site, BOX), Some(LANES[0]));
    site.switch(LANES[0], false);
    site.schedule();
    assert_eq!(advised(&site, BOX), Some(LANES[1]));
    site.advance(2 * MINUTE_MS);
    site.schedule();
    assert_eq!((advised(&site, BOX), site.stage(BOX)), (Some(LANES[2]), Stage::Queued));
    site.check();
    site.drive(BOX);
    assert!(site.may_leave(BOX));
    site.check();
}

#[test]
fn trucks_that_never_come_do_not_keep_the_others_waiting() {
    let mut site = Site::unattended();
    (0..=60).for_each(|serial| site.land(&container(serial)));
    site.schedule();
    assert_eq!(site.instruction(&container(60)), Some(Instruction::Wait));
    site.advance(15 * MINUTE_MS);
    site.schedule();
    assert!((0..=60).all(|serial| advised(&site, &container(serial)).is_some()));
}

#[test]
fn without_a_scheduled_lane_a_container_may_go_to_any() {
    let mut site = Site::unattended();
    let announcement = build::announcement(id(BOX), "west", cuscar("M", "090111", 12));
    site.external("tos", ExternalBody::Announce(announcement)).unwrap();
    site.run_actors();
    assert_eq!(site.instruction(BOX), Some(Instruction::GoToLane(None)));
}

/// Four lanes that each scan a truck a minute, first come, first served. The first one fails for the second hour.
#[derive(Default)]
struct Yard {
    /// Each truck, with the minute at which it reaches the lane.
    queues: [VecDeque<(usize, u64)>; 4],
    missed_deadlines: usize,
}

impl Yard {
    const OUTAGE: std::ops::Range<u64> = 60..120;
    const DRIVE_MINUTES: u64 = 3;

    fn works(lane: usize, minute: u64) -> bool {
        lane > 0 || !Self::OUTAGE.contains(&minute)
    }

    fn send(&mut self, truck: usize, lane: Option<usize>, minute: u64) {
        self.queues
            .iter_mut()
            .for_each(|queue| queue.retain(|(other, _)| *other != truck));
        if let Some(lane) = lane {
            self.queues[lane].push_back((truck, minute + Self::DRIVE_MINUTES));
        }
    }

    /// Returns the lanes and trucks that are scanned in this minute.
    fn scan(&mut self, minute: u64, deadlines: &[u64]) -> Vec<(usize, usize)> {
        let mut scanned = Vec::new();
        for (lane, queue) in self
            .queues
            .iter_mut()
            .enumerate()
            .filter(|(lane, _)| Self::works(*lane, minute))
        {
            if let Some(&(truck, _)) = queue.front().filter(|(_, arrives)| *arrives <= minute) {
                queue.pop_front();
                self.missed_deadlines += usize::from(minute >= deadlines[truck]);
                scanned.push((lane, truck));
            }
        }
        scanned
    }
}

/// The missed deadlines with advice and with round robin. For four hours, trucks arrive at 95 % of the capacity, and are due within 10 to
/// 90 minutes. Round robin learns of the failure when the scheduler does, and then sends that lane's trucks elsewhere.
fn missed_deadlines(seed: u64) -> [usize; 2] {
    let (mut site, mut random, mut deadlines) = (Site::unattended(), Random(seed), Vec::new());
    let (start, mut by_advice, mut in_turn, mut turns) = (site.now, Yard::default(), Yard::default(), (0..4).cycle());
    let mut trucks = BTreeMap::new();
    for minute in 0..300 {
        site.now = start.plus_millis(minute * MINUTE_MS);
        if Yard::works(0, minute) {
            site.heartbeat(LANE, Radiography, site.now);
        }
        let arrivals = (0..100).filter(|_| minute < 240 && random.within(0..1000) < 38).count();
        let mut unsent = Vec::from_iter(deadlines.len()..deadlines.len() + arrivals);
        for &truck in &unsent {
            deadlines.push(minute + random.within(10..90).unsigned_abs());
            let number = container(truck);
            let announcement = Announcement {
                due_at: Some(start.plus_millis(deadlines[truck] * MINUTE_MS)),
                ..build::announcement(id(&number), TERMINAL, cuscar(&number, "090111", 12))
            };
            site.external("tos", ExternalBody::Announce(announcement)).unwrap();
            trucks.insert(id(&number), truck);
        }
        site.run_actors();
        let first_leaf = site.leaves.len();
        site.schedule();
        for leaf in &site.leaves[first_leaf..] {
            if let Event::LaneAdvised { equipment, lane, .. } = &leaf.event {
                by_advice.send(
                    trucks[equipment],
                    LANES.iter().position(|one| Some(*one) == *lane),
                    minute,
                );
            }
        }
        let scanner = site.ledger.scanner(&scanner_name(LANE, Radiography)).unwrap();
        let is_known_down = site.ledger.scanner_state(scanner, site.now) != portcullis_domain::ledger::ScannerState::Ok;
        unsent.splice(
            ..0,
            in_turn.queues[0]
                .iter()
                .filter(|_| is_known_down)
                .map(|(truck, _)| *truck),
        );
        for truck in unsent {
            in_turn.send(truck, turns.find(|lane| *lane > 0 || !is_known_down), minute);
        }
        in_turn.scan(minute, &deadlines);
        for (lane, truck) in by_advice.scan(minute, &deadlines) {
            for sensor in SENSORS {
                site.write_on(LANES[lane], sensor, &[&container(truck)], site.now, Load::default());
            }
            let no = site.case(&container(truck)).no;
            site.conclude(no).unwrap();
            site.depart(&container(truck)).unwrap();
        }
    }
    assert!(site.open_cases().is_empty() && in_turn.queues.iter().all(VecDeque::is_empty));
    [by_advice.missed_deadlines, in_turn.missed_deadlines]
}

#[test]
fn with_a_failing_lane_advice_misses_at_most_half_as_many_deadlines_as_round_robin() {
    let runs = [1, 2, 3].map(missed_deadlines);
    let [by_advice, in_turn] = [0, 1].map(|policy| runs.iter().map(|run| run[policy]).sum::<usize>());
    println!("missed deadlines: {by_advice} by advice, {in_turn} by round robin; {runs:?}");
    assert!(in_turn > 30 && 2 * by_advice <= in_turn);
}
