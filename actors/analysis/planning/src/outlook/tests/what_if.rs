//! Tests changes that are tried on a live terminal.

use std::collections::BTreeSet;

use portcullis_domain::calendar::UtcOffsets;

use super::*;

fn changed(baseline: &Baseline, changes: &[Change]) -> Result<Workload, (usize, InvalidChange)> {
    let port_lanes = BTreeSet::from([1, 2, 3].map(LaneId));
    let offsets = UtcOffsets(vec![(NOW, 0)]);
    Ok(apply_changes(std::slice::from_ref(baseline), changes, port_lanes, &offsets)?.remove(0))
}

fn baseline(workload: Workload) -> Baseline {
    let unselected = Vec::new();
    Baseline { workload, unselected }
}

/// Lane 2 is closed until further notice, so that 80 of 200 deadlines are missed.
fn one_lane_closed() -> Baseline {
    baseline(overloaded(closed(lane(2, 60), 0, 24 * 60)))
}

fn period(lane: u32, open: bool, from_minutes: i64, until_minutes: i64) -> Change {
    let period = LanePeriod {
        from: at(from_minutes),
        until: at(until_minutes),
        open,
        reason: String::new(),
    };
    Change::Period(LaneId(lane), period)
}

#[test]
fn the_unchanged_figures_are_the_outlooks() {
    let mut workload = one_lane_closed().workload;
    workload
        .containers
        .extend((200..2_000).map(|no| container(no, 60, None)));
    let (outlook, figures) = (
        Outlook::play(&workload, Depth::Full),
        Rehearsal::of_outlook(&workload, HOUR_MS),
    );
    assert_eq!((figures.missed, figures.left_over), (outlook.missed, outlook.left_over));
    assert!(figures.missed.low < figures.missed.high && figures.left_over.low > 0);
}

#[test]
fn each_change_saves_or_costs_the_scans_that_it_adds_or_removes() {
    // `NOW` is 08:00 in UTC, and each lane scans one container a minute.
    let hours = |lane, text: &str| Change::Hours(LaneId(lane), text.parse().unwrap());
    for (changes, expected) in [
        (vec![], 80),
        (vec![period(1, false, 30, 60)], 110),
        (vec![period(2, true, 0, 45)], 35),
        (vec![hours(1, "09:00-18:00")], 140),
        (vec![Change::AddLane(LaneId(2))], 0),
        (vec![Change::AddLane(LaneId(1)), hours(4, "09:30-18:00")], 50),
    ] {
        let workload = changed(&one_lane_closed(), &changes).unwrap();
        let missed = Rehearsal::of_outlook(&workload, HOUR_MS).missed;
        assert!(missed.likely.abs_diff(expected) <= 2, "{changes:?}: {missed:?}");
    }
}

#[test]
fn a_lane_like_a_broken_one_works_and_takes_a_free_number() {
    let broken = WorkloadLane {
        working: Vec::new(),
        obstacle: Some(detail!("lane-lacks-devices", lane = LaneId(2))),
        ..lane(2, 60)
    };
    let workload = changed(&baseline(overloaded(broken)), &vec![Change::AddLane(LaneId(2)); 2]).unwrap();
    assert_eq!(
        Vec::from_iter(workload.lanes.iter().map(|lane| lane.lane.0)),
        [1, 2, 4, 5]
    );
    assert_eq!(Rehearsal::of_outlook(&workload, HOUR_MS).missed.high, 0);
}

#[test]
fn another_share_picks_among_the_announced_cargo_and_keeps_the_queue() {
    let waiting = (0..10).map(|no| container(no, -5, None));
    let selected = (10..30).map(|no| container(no, no as i64, None));
    let mut port = baseline(workload(vec![lane(1, 60)], waiting.chain(selected)));
    port.unselected
        .extend((30..110).map(|no| container(no, no as i64, None)));
    port.unselected.iter_mut().for_each(|one| one.waiting.needs.clear());
    assert_eq!(port.announced_and_selected(), (100, 20));
    assert_eq!(changed(&port, &[Change::Scanned(20.0)]).unwrap(), port.workload);
    for (percent, expected) in [(0.1, 10), (5.0, 15), (50.0, 60), (100.0, 110)] {
        let containers = changed(&port, &[Change::Scanned(percent)]).unwrap().containers;
        let numbers = BTreeSet::from_iter(containers.iter().map(|one| one.waiting.inspection));
        assert_eq!((containers.len(), numbers.len()), (expected, expected));
        assert_eq!(containers[..10], port.workload.containers[..10]);
        assert!(containers.iter().all(|one| one.waiting.needs == [Radiography]));
    }
}

#[test]
fn a_change_that_cannot_have_an_effect_is_refused_with_its_position() {
    let hours = Change::Hours(LaneId(2), "24/7".parse().unwrap());
    for (change, expected) in [
        (
            period(3, false, 0, 60),
            InvalidChange::UnknownLane(LaneId(3), "1, 2".to_owned()),
        ),
        (period(1, false, -60, 0), InvalidChange::OutsideOutlook),
        (period(1, false, 60, 30), InvalidChange::OutsideOutlook),
        (period(1, false, 24 * 60, 25 * 60), InvalidChange::OutsideOutlook),
        (hours, InvalidChange::SwitchedOff(LaneId(2))),
    ] {
        assert_eq!(
            changed(&one_lane_closed(), &[Change::Scanned(50.0), change]),
            Err((1, expected))
        );
    }
}
