//! Tests the lanes' calendars and measured cycles, call-up windows, and the workload that the outlook plays.

use portcullis_domain::calendar::{CalendarChange, LaneCalendar, LanePeriod, UtcOffsets, WeeklyHours};
use portcullis_domain::command::{ActorBody, ClusterCommand, ExternalBody, PlanningCommand, PlanningStep};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, Epoch, LaneId, Timestamp};
use portcullis_domain::inspection::Stage;
use portcullis_domain::lane::DeviceKind;
use portcullis_domain::outcome::RefusalReason::{InvalidArgument, VersionNotActive};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::Policy;
use portcullis_domain::rescan::RescanPolicy;
use portcullis_domain::schedule::{CallUpWindow, CandidateLane};
use portcullis_domain::version::Version;
use portcullis_driver::build;
use proptest::prelude::*;

use crate::selection::port::{CommandResult, PASSIVE_LANE, Port, SCANNING_LANE};

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;
/// A Monday at midnight, in UTC.
const MONDAY: u64 = 20_822 * DAY;
const LANE: LaneId = SCANNING_LANE;
const CONTAINERS: [&str; 4] = ["MSKU1234565", "CSQU3054383", "TGHU7599330", "HLXU1111117"];

fn port() -> Port {
    Port::at_version(Version::NEWEST, None)
}

fn utc() -> UtcOffsets {
    UtcOffsets(vec![(Timestamp(0), 0)])
}

fn change(port: &mut Port, change: CalendarChange) -> CommandResult {
    port.external(
        "olga",
        ExternalBody::Planning(PlanningCommand::ChangeCalendar { lane: LANE, change }),
    )
}

fn period(port: &Port, from_hours: u64, until_hours: u64, open: bool) -> CalendarChange {
    let now = port.ledger.now();
    CalendarChange::Add(LanePeriod {
        from: now.plus_millis(from_hours * HOUR),
        until: now.plus_millis(until_hours * HOUR),
        open,
        reason: "maintenance".to_owned(),
    })
}

fn step(port: &mut Port, step: PlanningStep) {
    port.cluster(ClusterCommand::Planning(step)).unwrap();
}

/// Lets time pass, acts as the leader, and returns whether the lane is open.
fn is_open_after(port: &mut Port, hours: u64) -> bool {
    port.wait(hours * HOUR);
    step(port, PlanningStep::FollowCalendar(LANE));
    assert_eq!(port.ledger.lanes_to_switch(port.ledger.now()).count(), 0);
    port.ledger.lane(LANE).unwrap().open
}

/// Returns a port at 09:00 whose lane works from 08:00 to 18:00.
fn day_port() -> Port {
    let mut port = port();
    port.wait(DAY - port.ledger.now().0 % DAY + 9 * HOUR);
    change(&mut port, CalendarChange::SetHours("8-18".parse().unwrap())).unwrap();
    step(&mut port, PlanningStep::SetUtcOffsets(utc()));
    port
}

#[test]
fn lane_closes_and_opens_by_its_hours_and_a_planned_closure() {
    let mut port = day_port();
    let maintenance = period(&port, 2, 4, false);
    change(&mut port, maintenance).unwrap();
    let hours = [0, 3, 2, 5, 14].map(|later| is_open_after(&mut port, later));
    assert_eq!(hours, [true, false, true, false, true]);
    port.assert_consistent();
}

#[test]
fn lane_that_a_person_closed_stays_closed_except_in_a_planned_opening() {
    let mut port = day_port();
    assert!(!is_open_after(&mut port, 10));
    port.external("olga", ExternalBody::CloseLane { lane: LANE }).unwrap();
    assert!(!is_open_after(&mut port, 14));
    let opening = period(&port, 0, 2, true);
    change(&mut port, opening).unwrap();
    assert_eq!([0, 3].map(|later| is_open_after(&mut port, later)), [true, false]);
    port.assert_consistent();
}

#[test]
fn opening_by_hand_ends_a_closure_and_lasts_through_the_night() {
    let mut port = day_port();
    let maintenance = period(&port, 0, 5, false);
    change(&mut port, maintenance).unwrap();
    port.external("olga", ExternalBody::OpenLane { lane: LANE }).unwrap();
    assert_eq!([1, 9].map(|later| is_open_after(&mut port, later)), [true, false]);
    port.external("olga", ExternalBody::OpenLane { lane: LANE }).unwrap();
    assert_eq!(
        [8, 8, 8].map(|later| is_open_after(&mut port, later)),
        [true, true, false]
    );
    port.assert_consistent();
}

#[test]
fn calendar_survives_a_restore() {
    let mut port = day_port();
    let maintenance = period(&port, 2, 4, false);
    change(&mut port, maintenance).unwrap();
    let (restored, now) = (port.ledger.clone_for_restore(), port.ledger.now());
    let due = |hours: u64| restored.lanes_to_switch(now.plus_millis(hours * HOUR)).count();
    assert_eq!([1, 3, 5, 10].map(due), [0, 1, 0, 1]);
}

#[test]
fn bad_periods_and_standards_are_refused() {
    let mut port = port();
    for (from, until) in [(3, 2), (2, 2), (0, 401 * 24)] {
        let bad = period(&port, from, until, false);
        assert_eq!(change(&mut port, bad), Err(InvalidArgument));
    }
    let over = period(&port, 0, 1, false);
    port.wait(2 * HOUR);
    assert_eq!(change(&mut port, over), Err(InvalidArgument));
    for (terminal, standard_ms) in [("north", MINUTE), ("north", 15 * DAY), ("nowhere", HOUR)] {
        let terminal = terminal.parse().unwrap();
        let command = ExternalBody::Planning(PlanningCommand::SetServiceStandard { terminal, standard_ms });
        assert_eq!(port.external("olga", command), Err(InvalidArgument));
    }
    assert_eq!(port.ledger.lane_calendar(LANE), None);

    let mut old = Port::at_version(Version::V7, None);
    let closure = period(&old, 1, 2, false);
    assert_eq!(change(&mut old, closure), Err(VersionNotActive));
}

#[test]
fn window_lasts_until_the_call_up_and_new_entries_are_pinned() {
    let mut port = port();
    assert_eq!(port.announce(CONTAINERS[0], "BR"), Stage::Queued);
    let (inspection, now, first_leaf) = (port.case(CONTAINERS[0]).no, port.ledger.now(), port.leaves.len());
    let window = CallUpWindow::revise(None, now, now.plus_millis(HOUR));
    let terminal = port.case(CONTAINERS[0]).terminal.clone();
    let (standard_ms, hours) = (3 * HOUR, CalendarChange::SetHours("Mo-Fr 08:00-18:00".parse().unwrap()));
    let commands = [
        PlanningCommand::ChangeCalendar {
            lane: PASSIVE_LANE,
            change: hours,
        },
        PlanningCommand::ChangeCalendar {
            lane: LANE,
            change: period(&port, 1, 2, false),
        },
        PlanningCommand::SetServiceStandard {
            terminal: terminal.clone(),
            standard_ms,
        },
    ];
    let steps = [
        PlanningStep::SetUtcOffsets(utc()),
        PlanningStep::SetCallUpWindow { inspection, window },
    ];
    for command in &commands {
        port.external("olga", ExternalBody::Planning(command.clone())).unwrap();
    }
    steps.iter().for_each(|one| step(&mut port, one.clone()));
    assert_eq!(port.case(CONTAINERS[0]).call_up_window(), window);
    assert_eq!(port.ledger.service_standard_ms(&terminal), standard_ms);
    port.assert_consistent();
    let leaves = Vec::from_iter(
        port.leaves[first_leaf..]
            .iter()
            .map(|leaf| (leaf.event.kind().to_owned(), leaf.clone())),
    );
    port.compare_golden(Version::V8, "planning-leaves.hex", &leaves);
    port.compare_golden(
        Version::V8,
        "planning-commands.hex",
        &commands.map(|one| ("planning".to_owned(), ExternalBody::Planning(one))),
    );
    port.compare_golden(
        Version::V8,
        "planning-steps.hex",
        &steps
            .clone()
            .map(|one| ("step".to_owned(), ClusterCommand::Planning(one))),
    );

    call_up(&mut port, CONTAINERS[0]);
    step(&mut port, steps[1].clone());
    assert_eq!(port.case(CONTAINERS[0]).call_up_window(), None);
}

fn call_up(port: &mut Port, container: &str) {
    let case = port.case(container);
    let assign = ActorBody::Assign {
        inspection: case.no,
        expect: case.version,
        lane: LANE,
        lane_epoch: port.ledger.placement(&ActorKey::Lane(LANE)).unwrap().epoch,
    };
    let scheduler = ActorKey::Scheduler(case.terminal.clone());
    for place in build::placements([scheduler.clone()]) {
        _ = port.cluster(place);
    }
    port.actor(scheduler, assign).unwrap();
}

#[test]
fn workload_has_the_queue_and_names_a_lane_that_lacks_a_required_sensor() {
    let mut port = port();
    CONTAINERS
        .iter()
        .for_each(|container| assert_eq!(port.announce(container, "BR"), Stage::Queued));
    call_up(&mut port, CONTAINERS[0]);
    let (now, x_ray) = (
        port.ledger.now(),
        build::device_id(LANE, DeviceKind::Sensor(Modality::Radiography)),
    );
    let obstacle = |is_absent: &dyn Fn(LaneId, &DeviceId) -> bool| {
        let [workload] = &port.ledger.workloads(now, is_absent)[..] else {
            panic!("the port has one terminal");
        };
        assert_eq!(workload.containers.len(), 3);
        let lane = workload.lanes.iter().find(|lane| lane.lane == LANE).unwrap();
        lane.obstacle.as_ref().map(ToString::to_string)
    };
    assert_eq!(obstacle(&|_, _| false), None);
    assert!(obstacle(&|_, device| *device == x_ray).unwrap().contains("radiography"));
    assert!(obstacle(&|_, _| true).unwrap().contains("connected"));
}

#[test]
fn lane_without_a_due_sensor_leaves_its_work_to_a_complete_lane_if_there_is_one() {
    let (mut port, spare) = (port(), LaneId(3));
    let sensors = [Modality::Radiation, Modality::Radiography, Modality::Trace];
    let definition = ExternalBody::DefineLane(build::lane(spare, "north", &sensors));
    port.external("olga", definition).unwrap();
    for place in build::placements([ActorKey::Lane(spare)]) {
        _ = port.cluster(place);
    }
    let cases = CONTAINERS.map(|container| {
        port.announce(container, "BR");
        port.case(container)
    });
    let now = port.ledger.now();
    let called_to = |lanes: &[LaneId]| {
        let candidates = lanes.iter().map(|lane| CandidateLane {
            lane: *lane,
            epoch: Epoch(1),
            can: sensors[..2].to_vec(),
            free_at: now,
            pass_s: 60,
            slot_free: true,
            closures: Vec::new(),
        });
        let waiting = cases.each_ref().map(AsRef::as_ref);
        let commands = port
            .ledger
            .plan_lanes(&cases[0].terminal, &waiting, candidates.collect(), now);
        Vec::from_iter(commands.into_iter().filter_map(|command| match command {
            ActorBody::Assign { lane, .. } => Some(lane),
            _ => None,
        }))
    };
    assert_eq!(
        (called_to(&[LANE, spare]), called_to(&[spare])),
        (vec![LANE], vec![spare])
    );
    let trace = build::device_id(spare, DeviceKind::Sensor(Modality::Trace));
    let obstacles = port.ledger.lane_obstacles(now, &|_, device| *device == trace);
    assert!(obstacles[&spare].to_string().contains("(trace)"));
}

#[test]
fn lane_that_is_built_for_rescans_lacks_no_sensor() {
    let (mut port, rescans) = (port(), LaneId(3));
    let definition = ExternalBody::DefineLane(build::lane(rescans, "north", &[Modality::RadiographyAbove]));
    port.external("olga", definition).unwrap();
    for place in build::placements([ActorKey::Lane(rescans)]) {
        _ = port.cluster(place);
    }
    let is_unable = |port: &Port| {
        let obstacles = port.ledger.lane_obstacles(port.ledger.now(), &|_, _| false);
        obstacles.contains_key(&rescans)
    };
    assert!(is_unable(&port));

    let mut policy = Policy::clone(port.ledger.policy().unwrap().1);
    policy.look_again = Some(RescanPolicy {
        with: Modality::RadiographyAbove,
        from: -20_000,
        lowers: 0,
        makes_up_for: Modality::Radiography,
        wait_s: 600,
    });
    port.activate_policy(policy).unwrap();
    assert!(!is_unable(&port));
}

#[test]
fn hours_are_read_as_people_write_them() {
    for (text, meaning) in [
        ("mon-fri 8-18", "Mo-Fr 08:00-18:00"),
        (
            "Mo-Sa 8:00 \u{2013} 12:00, 13:30-18:00; We off;",
            "Mo-Tu 08:00-12:00,13:30-18:00; Th-Sa 08:00-12:00,13:30-18:00",
        ),
        ("Saturday-Monday 22:00-06:00", "Mo 22:00-06:00; Sa-Su 22:00-06:00"),
        ("24/7; Su off", "Mo-Sa 00:00-24:00"),
        ("00:00-24:00", "24/7"),
    ] {
        assert_eq!(text.parse::<WeeklyHours>().unwrap().to_string(), meaning);
    }
    for (text, cause) in [
        ("", "never"),
        ("Lu 8-18", "\"lu\""),
        ("Mo 8", "start"),
        ("Mo 8-25", "start"),
        ("9:5-18", "start"),
        ("8-8", "start"),
    ] {
        assert!(text.parse::<WeeklyHours>().unwrap_err().why.contains(cause), "{text}");
    }
}

#[test]
fn night_shift_of_sunday_ends_on_monday() {
    let calendar = LaneCalendar {
        hours: "Su 22:00-06:00".parse().unwrap(),
        ..LaneCalendar::default()
    };
    let offsets = UtcOffsets(vec![(Timestamp(0), -5 * 3_600)]);
    assert!(calendar.is_open(Timestamp(MONDAY + 10 * HOUR), &offsets));
    assert_eq!(
        calendar.next_change(Timestamp(MONDAY + 10 * HOUR), &offsets),
        Some(Timestamp(MONDAY + 11 * HOUR))
    );
}

proptest! {
    #[test]
    fn any_text_is_refused_or_survives_a_round_trip(text in "((Mo|su|fri|é|off|24/7|[0-2]?[0-9](:[0-6]0)?)[-,; ]{0,2}){0,8}|\\PC{0,20}") {
        if let Ok(hours) = text.parse::<WeeklyHours>() {
            prop_assert_eq!(hours.to_string().parse::<WeeklyHours>().unwrap(), hours);
        }
    }

    #[test]
    fn closures_are_exactly_the_closed_times(
        (opens, closes, clocks_change, offset_hours) in (0..24_u64, 1..24_u64, 0..72_u64, -12..12_i32),
        periods in proptest::collection::vec((0..72_u64, 1..30_u64, proptest::option::of(any::<bool>())), 0..6),
    ) {
        let at = |hour: u64| Timestamp(MONDAY + hour * HOUR);
        let offsets = UtcOffsets(vec![(Timestamp(0), offset_hours * 3_600), (at(clocks_change), (offset_hours + 1) * 3_600)]);
        let hours = format!("Mo,We {opens}-{}", (opens + closes) % 24).parse().unwrap();
        let mut calendar = LaneCalendar { hours, ..LaneCalendar::default() };
        let mut planned = [None; 102];
        for (from, length, open) in periods {
            planned[from as usize..(from + length) as usize].fill(open);
            let (from, until) = (at(from), at(from + length));
            let add = |open| CalendarChange::Add(LanePeriod { from, until, open, reason: String::new() });
            calendar.apply(open.map_or(CalendarChange::Cancel { from, until }, add), at(0));
        }
        let closures = calendar.closures(at(0)..at(72), &offsets);
        for hour in 0..72 {
            let is_open = calendar.is_open(at(hour), &offsets);
            prop_assert_eq!(is_open, !closures.iter().any(|closure| closure.range().contains(&at(hour))));
            prop_assert_eq!(calendar.period_at(at(hour)).map(|period| period.open), planned[hour as usize]);
        }
    }
}
