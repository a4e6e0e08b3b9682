//! Tests the outlook on invented terminals, and against the simulator's slow, exact play.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::calendar::{LaneCalendar, LanePeriod};
use portcullis_domain::detail;
use portcullis_domain::evidence::Modality::{Nqr, Radiation, Radiography};
use portcullis_domain::id::CommandNo;
use portcullis_domain::schedule::{CallUpWindow, WaitingContainer};
use portcullis_ledger::{CycleBasis, LaneIntake};
use portcullis_scans::noise::SeededRng;
use proptest::prelude::*;

use super::*;
use crate::arrivals::sample_duration_factor;
use crate::duties::alarm_causes;
use crate::port::Simulation;
use crate::{Arrival, Conditions, DispatchStrategy, LaneModel};

mod what_if;

const NOW: Timestamp = Timestamp(500_000 * HOUR_MS);

fn at(minutes: i64) -> Timestamp {
    Timestamp(NOW.0.saturating_add_signed(minutes * 60_000))
}

fn lane(id: u32, cycle_s: u32) -> WorkloadLane {
    WorkloadLane {
        lane: LaneId(id),
        working: vec![Radiography],
        repaired: vec![Radiography],
        cycle_s,
        basis: CycleBasis::Measured,
        intake: LaneIntake::CallUps,
        free_at: NOW,
        calendar: None,
        closures: Vec::new(),
        obstacle: None,
    }
}

fn closed(lane: WorkloadLane, from_minutes: i64, until_minutes: i64) -> WorkloadLane {
    let closure = LanePeriod {
        from: at(from_minutes),
        until: at(until_minutes),
        open: false,
        reason: String::new(),
    };
    WorkloadLane {
        closures: vec![closure],
        ..lane
    }
}

fn container(no: u64, ready_minutes: i64, due_minutes: Option<i64>) -> WorkloadContainer {
    WorkloadContainer {
        waiting: WaitingContainer {
            inspection: InspectionNo(no),
            version: CommandNo(no),
            priority: 0,
            ready_at: at(ready_minutes),
            due_at: due_minutes.map(at),
            needs: vec![Radiography],
        },
        callable_at: at(ready_minutes),
        is_certain: true,
        is_advised: false,
    }
}

fn workload(lanes: Vec<WorkloadLane>, containers: impl IntoIterator<Item = WorkloadContainer>) -> Workload {
    Workload {
        terminal: "T1".parse().unwrap(),
        now: NOW,
        service_standard_ms: 36 * HOUR_MS,
        lanes,
        containers: containers.into_iter().collect(),
        readings_ppm: 500_000,
    }
}

/// 200 containers that are due in two hours, for a lane that scans 60 an hour and one more lane.
fn overloaded(other_lane: WorkloadLane) -> Workload {
    workload(
        vec![lane(1, 60), other_lane],
        (0..200).map(|no| container(no, -10, Some(120))),
    )
}

#[test]
fn lane_for_rescans_adds_no_capacity() {
    let from_above = WorkloadLane {
        working: vec![Modality::RadiographyAbove],
        repaired: vec![Modality::RadiographyAbove],
        ..lane(2, 60)
    };
    let capacity = |lanes| QueuePoint::current(&workload(lanes, [])).capacity_per_hour;
    assert_eq!(capacity(vec![lane(1, 100), from_above.clone()]), 36);
    assert_eq!(capacity(vec![from_above]), 60);
}

#[test]
fn idle_port_has_no_queue_alarm_or_remedy() {
    let workload = workload(
        vec![lane(1, 60)],
        (0..20).map(|no| container(no, 10 + 30 * no as i64, None)),
    );
    let outlook = Outlook::play(&workload, Depth::Full);
    assert_eq!((outlook.clears_at, outlook.missed.high), (None, 0));
    assert!(outlook.remedies.is_empty() && alarm_causes(&workload, &outlook).is_empty());
}

#[test]
fn announced_vessel_shows_its_queue_its_end_and_the_analysts() {
    let lanes = Vec::from_iter((1..=3).map(|id| lane(id, 90)));
    let outlook = Outlook::play(
        &workload(lanes, (0..1_200).map(|no| container(no, 240, None))),
        Depth::Full,
    );
    let waiting = |hour: usize| outlook.queue[4 * hour].waiting.likely;
    assert_eq!([3, 4, 9, 15].map(waiting), [0, 1_194, 594, 0]);
    let clears_at = outlook.clears_at.unwrap();
    assert_eq!(clears_at.likely, at(14 * 60 - 3).0);
    assert!(clears_at.low < at(13 * 60 + 15).0 && at(14 * 60 + 45).0 < clears_at.high);
    assert_eq!(
        (outlook.queue[0].capacity_per_hour, outlook.hours[4].arriving),
        (120, 1_200)
    );
    assert_eq!(
        [3, 6].map(|hour| (outlook.hours[hour].scans, outlook.hours[hour].analysts)),
        [(0, 0), (120, 5)]
    );
}

#[test]
fn each_kind_of_remedy_saves_what_the_other_lane_can_scan() {
    let with_calendar = |lane: WorkloadLane, is_planned: bool| WorkloadLane {
        calendar: Some(LaneCalendar {
            periods: if is_planned { lane.closures.clone() } else { Vec::new() },
            ..LaneCalendar::default()
        }),
        ..lane
    };
    let broken = WorkloadLane {
        working: Vec::new(),
        obstacle: Some(detail!("lane-lacks-devices", lane = LaneId(2))),
        ..lane(2, 120)
    };
    for (other_lane, kind, from_minutes, missed, saved) in [
        (closed(lane(2, 120), 0, 1_440), RemedyKind::OpenLane, 0, 80, 60),
        (
            with_calendar(closed(lane(2, 120), 60, 600), false),
            RemedyKind::LongerHours,
            60,
            50,
            30,
        ),
        (
            with_calendar(closed(lane(2, 120), 60, 600), true),
            RemedyKind::PostponeClosure,
            60,
            50,
            30,
        ),
        (broken, RemedyKind::Repair, 0, 80, 60),
    ] {
        let workload = overloaded(other_lane);
        let outlook = Outlook::play(&workload, Depth::Full);
        let [remedy] = &outlook.remedies[..] else {
            panic!("{kind:?}: {:?}", outlook.remedies);
        };
        assert_eq!(
            (remedy.kind, remedy.lane, remedy.period.clone()),
            (kind, LaneId(2), at(from_minutes)..at(120))
        );
        assert_eq!(
            (outlook.missed.likely, remedy.saved.likely),
            (missed, saved),
            "{kind:?}"
        );
        assert!(remedy.saved.low < saved && saved < remedy.saved.high, "{remedy:?}");
        let alarms = alarm_causes(&workload, &outlook);
        assert!(alarms.contains_key(&AlarmKey::Outlook(workload.terminal.clone())));
        assert_eq!(
            alarms.contains_key(&AlarmKey::Unable(LaneId(2))),
            kind == RemedyKind::Repair
        );
    }
}

/// 60 deadlines an hour meet 80 passes an hour, and from 09:00 only 40, so at least 57 are lost.
#[test]
fn lasting_overload_loses_little_more_than_it_must_and_the_remedy_waits_for_the_queue() {
    let lanes = vec![
        lane(1, 90),
        closed(lane(2, 90), 180, 540),
        closed(lane(3, 90), 0, 1_440),
    ];
    let containers = (0..700).map(|no| (no, 120 + no as i64 / 2));
    let containers = containers.map(|(no, ready)| container(no, ready, (no % 2 == 0).then_some(ready + 60)));
    let outlook = Outlook::play(&workload(lanes, containers), Depth::Full);
    assert!((57..=80).contains(&outlook.missed.likely), "{:?}", outlook.missed);
    let opening = outlook.remedies.iter().find(|remedy| remedy.lane == LaneId(3)).unwrap();
    assert_eq!(
        (opening.period.start, opening.saved.likely),
        (at(120), outlook.missed.likely)
    );
}

#[test]
fn only_lane_with_a_needed_sensor_is_the_remedy_among_many_faster_ones() {
    let mut lanes = Vec::from_iter((2..12).map(|id| closed(lane(id, 60 - id), 0, 1_440)));
    let (working, repaired) = (vec![Radiography, Nqr], vec![Radiography, Nqr]);
    lanes.extend([
        lane(1, 60),
        closed(
            WorkloadLane {
                working,
                repaired,
                ..lane(12, 300)
            },
            0,
            1_440,
        ),
    ]);
    let mut workload = workload(lanes, (0..10).map(|no| container(no, 0, Some(120))));
    workload
        .containers
        .iter_mut()
        .for_each(|one| one.waiting.needs.push(Nqr));
    let remedies = Outlook::play(&workload, Depth::Full).remedies;
    assert_eq!(
        Vec::from_iter(remedies.iter().map(|one| (one.lane.0, one.saved.likely))),
        [(12, 10)]
    );
}

#[test]
fn service_standard_is_the_deadline_of_the_others_and_passed_deadlines_raise_no_alarm() {
    let mut workload = workload(vec![lane(1, 60)], (0..100).map(|no| container(no, 0, None)));
    workload.service_standard_ms = HOUR_MS;
    assert_eq!(Outlook::play(&workload, Depth::Brief).missed.likely, 40);
    workload.containers = vec![container(1, -30, Some(-1))];
    let outlook = Outlook::play(&workload, Depth::Brief);
    assert!(outlook.prospects[0].is_late && alarm_causes(&workload, &outlook).is_empty());
}

/// Returns a vessel that is discharged in three hours, of which a quarter is due four hours after its discharge.
fn peak(seed: u64, count: u64, lanes: u32) -> Workload {
    let (mut rng, sensors) = (SeededRng::new(seed, 7), [Radiography, Radiation, Nqr]);
    let lanes = (0..lanes).map(|id| WorkloadLane {
        working: sensors[..=id as usize % 3].to_vec(),
        ..closed(
            lane(id, 60 + 10 * (id % 7)),
            60 * i64::from(id + 1),
            60 * i64::from(id + 2),
        )
    });
    let containers = (0..count).map(|no| {
        let ready = (no * 180 / count) as i64;
        let mut container = container(no, ready, rng.chance(0.25).then_some(ready + 240));
        container.waiting.needs = sensors[..[1, 1, 1, 1, 2, 2, 3][(rng.unit() * 7.0) as usize]].to_vec();
        container
    });
    workload(lanes.collect(), containers)
}

/// Plays a workload as the real port would: with a plan for each call-up, varying cycles and a drive.
fn real_call_ups(workload: &Workload, seed: u64) -> Vec<Timestamp> {
    let mut rng = SeededRng::new(seed, 8);
    let arrivals = Vec::from_iter(workload.containers.iter().map(|one| Arrival {
        ready_ms: one.waiting.ready_at.0,
        due_ms: one.waiting.due_at.map(|due_at| due_at.0),
        needs: one.waiting.needs.clone(),
        priority: 0,
        effort: sample_duration_factor(&mut rng),
    }));
    let models = Vec::from_iter(workload.lanes.iter().map(|lane| LaneModel {
        can: lane.working.clone(),
        pass_ms: u64::from(lane.cycle_s) * 1_000,
        closures_ms: Vec::from_iter(lane.closures.iter().map(|closure| closure.from.0..closure.until.0)),
    }));
    let conditions = Conditions {
        random_cycles: true,
        ..Conditions::STEADY
    };
    let mut simulation = Simulation::new(&arrivals, &models, conditions, NOW.0..NOW.0 + OUTLOOK_MS, seed);
    simulation.play(|simulation| DispatchStrategy::Planner.dispatch(simulation));
    Vec::from_iter(
        simulation
            .into_turns()
            .iter()
            .map(|turn| Timestamp(turn.call_up.unwrap().at)),
    )
}

/// Prints figures for `docs/measurements.md`.
#[test]
fn outlook_foretells_the_end_of_a_peak_and_its_call_ups() {
    for seed in 0..3 {
        let workload = peak(seed, 2_000, 6);
        let (outlook, real) = (Outlook::play(&workload, Depth::Full), real_call_ups(&workload, seed));
        let (expected, ended) = (outlook.clears_at.unwrap(), real.iter().max().unwrap().0);
        let error = expected.likely.abs_diff(ended) as f64 / (ended - NOW.0) as f64;
        let hits = Vec::from_iter(outlook.prospects.iter().filter_map(|prospect| {
            let earliest = workload.containers[prospect.index].callable_at;
            let window = CallUpWindow::revise(None, earliest, prospect.call_up?.0)?;
            Some((window.from..window.until).contains(&real[prospect.index]))
        }));
        let inside = hits.iter().filter(|hit| **hit).count() as f64 / hits.len() as f64;
        println!(
            "time to clear: off by {error:.3}; inside the first window: {inside:.3} of {}",
            hits.len()
        );
        assert!(error < 0.1 && (expected.low..=expected.high).contains(&ended));
        assert!(inside >= 0.8 && hits.len() > 1_500);
    }
}

/// Prints the figure for `docs/measurements.md`.
#[test]
fn plays_ten_thousand_containers_on_fifty_lanes() {
    let (workload, began) = (peak(1, 10_000, 50), std::time::Instant::now());
    let outlook = Outlook::play(&workload, Depth::Full);
    println!("outlook: {:?}", began.elapsed());
    assert_eq!(outlook.hours.iter().map(|hour| hour.scans).sum::<u32>(), 10_000);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// The port goes on exactly as played, and the leader plays it again.
    #[test]
    fn replanning_an_unchanged_port_moves_no_window(count in 50..300_u64, cycles_s in proptest::collection::vec(60..240_u32, 1..4), later in 0..60_i64) {
        let lanes = Vec::from_iter((0..).zip(cycles_s).map(|(id, cycle_s)| lane(id, cycle_s)));
        let mut workload = workload(lanes, (0..count).map(|no| container(no, no as i64 / 10 - 30, None)));
        let first = Outlook::play(&workload, Depth::Brief);
        prop_assert_eq!(&Outlook::play(&workload, Depth::Brief), &first);
        let remaining = Vec::from_iter(first.prospects.iter().filter(|one| one.call_up.unwrap().0 > at(later)));
        workload.containers.retain(|one| remaining.iter().any(|prospect| prospect.inspection == one.waiting.inspection));
        workload.now = at(later);
        for lane in &mut workload.lanes {
            lane.free_at = workload.now.plus_millis(u64::from(lane.cycle_s) * 1_500);
        }
        for again in Outlook::play(&workload, Depth::Brief).prospects {
            let before = remaining.iter().find(|one| one.inspection == again.inspection).unwrap();
            let window = CallUpWindow::revise(None, NOW, before.call_up.unwrap().0);
            if window.is_some() {
                prop_assert_eq!(CallUpWindow::revise(window, workload.now, again.call_up.unwrap().0), window);
            }
        }
    }
}
