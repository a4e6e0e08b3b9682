//! Tests of the lane planner: the calling order, closures, windows, and its properties on random ports.

use std::collections::BTreeSet;

use portcullis_domain::evidence::Modality::{self, Nqr, Radiation, Radiography};
use portcullis_domain::id::{CommandNo, Epoch, InspectionNo, LaneId, Timestamp};
use portcullis_domain::schedule::{
    Assignment, CallUpWindow, CandidateLane, CycleMeter, PlannedPass, PlannerConfig, WaitingContainer,
    pause_after_absence_ms, plan, plan_ahead,
};
use proptest::prelude::*;

const MINUTE: i64 = 60;
const HOUR: i64 = 3_600;
const NOW: Timestamp = Timestamp(1_800_000_000_000);

/// Returns the time this many seconds after [`NOW`].
fn at(seconds: i64) -> Timestamp {
    Timestamp(NOW.0.checked_add_signed(seconds * 1000).unwrap())
}

fn container(no: u64, waited_s: i64, due_in_s: Option<i64>) -> WaitingContainer {
    WaitingContainer {
        inspection: InspectionNo(no),
        version: CommandNo(no),
        priority: 0,
        ready_at: at(-waited_s),
        due_at: due_in_s.map(at),
        needs: vec![Radiography],
    }
}

fn needing_portal(mut container: WaitingContainer) -> WaitingContainer {
    container.needs.push(Radiation);
    container
}

/// Returns containers numbered from 100, which have no deadline.
fn backlog(count: u64, waited_s: i64) -> Vec<WaitingContainer> {
    (100..100 + count).map(|no| container(no, waited_s, None)).collect()
}

fn lane(id: u32, can: &[Modality]) -> CandidateLane {
    CandidateLane {
        lane: LaneId(id),
        epoch: Epoch(1),
        can: can.to_vec(),
        free_at: NOW,
        pass_s: 120,
        slot_free: true,
        closures: Vec::new(),
    }
}

fn one_lane() -> [CandidateLane; 1] {
    [lane(1, &[Radiography])]
}

fn assignments(waiting: &[WaitingContainer], lanes: &[CandidateLane]) -> Vec<Assignment> {
    plan(NOW, waiting, lanes, &PlannerConfig::default())
}

/// Returns each assignment's container and lane.
fn calls(waiting: &[WaitingContainer], lanes: &[CandidateLane]) -> Vec<(u64, u32)> {
    let assignments = assignments(waiting, lanes);
    assignments
        .iter()
        .map(|call| (call.inspection.0, call.lane.0))
        .collect()
}

/// Plays the whole queue.
fn expected(waiting: &[WaitingContainer], lanes: &[CandidateLane]) -> Vec<PlannedPass> {
    plan_ahead(NOW, waiting, lanes, &PlannerConfig::default(), usize::MAX)
}

fn order(waiting: &[WaitingContainer], lanes: &[CandidateLane]) -> Vec<u64> {
    Vec::from_iter(expected(waiting, lanes).iter().map(|pass| pass.assignment.inspection.0))
}

/// Returns the containers that are scanned after their deadline or never.
fn lost(waiting: &[WaitingContainer], lanes: &[CandidateLane]) -> Vec<u64> {
    let passes = expected(waiting, lanes);
    let is_kept = |no, due_at| {
        passes
            .iter()
            .any(|pass| pass.assignment.inspection == no && pass.end <= due_at)
    };
    let late = waiting
        .iter()
        .filter(|one| one.due_at.is_some_and(|due_at| !is_kept(one.inspection, due_at)));
    late.map(|one| one.inspection.0).collect()
}

#[test]
fn order_is_priority_then_deadlines_that_cannot_wait_then_age() {
    let mut waiting = vec![
        container(1, MINUTE, Some(20 * HOUR)),
        container(2, HOUR, None),
        container(3, 0, Some(10 * MINUTE)),
        container(4, 0, None),
    ];
    waiting[3].priority = 1;
    assert_eq!(order(&waiting, &one_lane()), [4, 3, 2, 1]);
    assert_eq!(calls(&waiting, &one_lane()), [(4, 1)]);
}

#[test]
fn new_deadline_passes_a_queue_of_any_length_and_age() {
    for waited_s in [2 * HOUR, 60 * HOUR] {
        let mut waiting = backlog(5_000, waited_s);
        waiting.push(container(1, 0, Some(15 * MINUTE)));
        assert_eq!(calls(&waiting, &one_lane()), [(1, 1)]);
    }
}

#[test]
fn many_distant_deadlines_start_early_enough() {
    let mut waiting = backlog(50, HOUR);
    waiting.extend((1..=90).map(|no| container(no, 0, Some(3 * HOUR))));
    assert_eq!(calls(&waiting, &one_lane()), [(1, 1)]);
    assert_eq!(lost(&waiting, &one_lane()), [0; 0]);
}

#[test]
fn lost_deadline_displaces_nobody() {
    let waiting = [
        container(1, 0, Some(MINUTE)),
        container(2, 0, Some(3 * MINUTE)),
        container(3, HOUR, None),
        needing_portal(container(4, HOUR, Some(HOUR))),
    ];
    assert_eq!(order(&waiting, &one_lane()), [2, 3, 1]);
    assert_eq!(lost(&waiting, &one_lane()), [1, 4]);
}

#[test]
fn rare_sensor_is_kept_while_it_is_the_bottleneck() {
    let mut lanes = [lane(1, &[Radiography, Radiation]), lane(2, &[Radiography])];
    assert_eq!(calls(&backlog(1, 0), &lanes), [(100, 2)]);
    lanes[1].slot_free = false;
    lanes[1].free_at = at(MINUTE);
    for (portal_containers, first) in [(30, 1), (5, 100)] {
        let mut waiting = backlog(20, HOUR);
        waiting.extend((1..=portal_containers).map(|no| needing_portal(container(no, 0, None))));
        assert_eq!(calls(&waiting, &lanes), [(first, 1)]);
    }
}

#[test]
fn deadline_is_not_left_to_a_stalled_lane_or_given_to_one_that_is_too_slow() {
    let waiting = [container(1, 0, Some(5 * MINUTE)), container(2, HOUR, None)];
    let mut lanes = [lane(1, &[Radiography]), lane(2, &[Radiography])];
    lanes[0].slot_free = false;
    lanes[1].free_at = at(MINUTE);
    assert_eq!(calls(&waiting, &lanes), [(1, 2)]);
    lanes[0].slot_free = true;
    lanes[0].pass_s = 600;
    assert_eq!(calls(&waiting, &lanes), [(2, 1), (1, 2)]);
}

#[test]
fn deadline_within_a_closure_is_served_before_it() {
    let mut waiting = backlog(20, HOUR);
    waiting.push(container(1, 0, Some(5 * HOUR)));
    let mut lanes = one_lane();
    assert_eq!(calls(&waiting, &lanes), [(100, 1)]);
    lanes[0].closures.push(at(10 * MINUTE)..at(8 * HOUR));
    assert_eq!(calls(&waiting, &lanes), [(1, 1)]);
    let starts = Vec::from_iter(expected(&waiting, &lanes)[3..7].iter().map(|pass| pass.start));
    assert_eq!(
        starts,
        [6 * MINUTE, 8 * MINUTE, 8 * HOUR, 8 * HOUR + 2 * MINUTE].map(at)
    );
    lanes[0].closures[0].start = NOW;
    assert_eq!(calls(&waiting, &lanes), []);
}

#[test]
fn cycle_is_measured_only_between_call_ups_of_a_busy_lane() {
    let mut meter = CycleMeter::default();
    meter.record_busy_call_up(at(0));
    assert_eq!(meter.mean_s(), None);
    meter.record_busy_call_up(at(70));
    meter.record_idle();
    meter.record_busy_call_up(at(HOUR));
    meter.record_busy_call_up(at(HOUR + 80));
    assert_eq!(meter.mean_s(), Some(75));
    meter.record_busy_call_up(at(9 * HOUR));
    assert_eq!(
        meter.mean_s(),
        Some((70 + 80 + 750) / 3),
        "an outage counts as ten cycles"
    );
}

#[test]
fn pause_after_an_absence_grows_but_leaves_time_for_the_deadline() {
    let minutes = |absences, due_in_s: Option<i64>| pause_after_absence_ms(absences, NOW, due_in_s.map(at)) / 60_000;
    assert_eq!([1, 2, 5, 30].map(|absences| minutes(absences, None)), [5, 10, 80, 320]);
    assert_eq!(
        [HOUR, MINUTE, -HOUR].map(|due_in_s| minutes(5, Some(due_in_s))),
        [30, 5, 80]
    );
}

/// Prints the figure for `docs/measurements.md`.
#[test]
fn plans_ten_thousand_containers_on_fifty_lanes() {
    let sensors = [Radiography, Radiation, Nqr];
    let lanes = Vec::from_iter((0..50).map(|id| CandidateLane {
        pass_s: 45 + 5 * id,
        closures: vec![at(i64::from(id + 1) * 10 * MINUTE)..at(i64::from(id + 7) * 10 * MINUTE)],
        ..lane(id, &sensors[..=id as usize % 3])
    }));
    let waiting = Vec::from_iter((0..10_000).map(|no| WaitingContainer {
        needs: sensors[..[1, 1, 1, 1, 2, 2, 3][no as usize % 7]].to_vec(),
        ..container(
            no as u64,
            no * 7_919 % HOUR,
            (no % 2 == 0).then_some(HOUR + no * 104_729 % (12 * HOUR)),
        )
    }));
    let fastest = |work: &dyn Fn()| {
        let durations = (0..5).map(|_| {
            let start = std::time::Instant::now();
            work();
            start.elapsed()
        });
        durations.min().unwrap()
    };
    let plan_time = fastest(&|| assert_eq!(calls(&waiting, &lanes).len(), 50));
    println!("plan: {plan_time:?}");
}

fn any_sensors() -> impl Strategy<Value = Vec<Modality>> {
    proptest::sample::subsequence(vec![Radiography, Radiation, Nqr], 0..=3)
}

fn any_queue() -> impl Strategy<Value = Vec<WaitingContainer>> {
    let waited_s = prop_oneof![0..HOUR, 0..100 * HOUR];
    let fields = (waited_s, proptest::option::of(-HOUR..3 * HOUR), 0..3_u8, any_sensors());
    proptest::collection::vec(fields, 0..40).prop_map(|containers| {
        let numbered = (0..).zip(containers);
        Vec::from_iter(
            numbered.map(|(no, (waited_s, due_in_s, priority, needs))| WaitingContainer {
                priority,
                needs,
                ..container(no, waited_s, due_in_s)
            }),
        )
    })
}

fn any_lanes() -> impl Strategy<Value = Vec<CandidateLane>> {
    let closures = proptest::collection::btree_map(-HOUR..2 * HOUR, 1..HOUR, 0..3);
    let fields = (any_sensors(), -300..300_i64, 20..400_u32, any::<bool>(), closures);
    proptest::collection::vec(fields, 0..8).prop_map(|lanes| {
        let numbered = (0..).zip(lanes);
        Vec::from_iter(
            numbered.map(|(id, (can, free_in_s, pass_s, slot_free, closures))| CandidateLane {
                free_at: at(free_in_s),
                pass_s,
                slot_free,
                closures: Vec::from_iter(closures.into_iter().map(|(from, length)| at(from)..at(from + length))),
                ..lane(id, &can)
            }),
        )
    })
}

proptest! {
    #[test]
    fn no_able_lane_idles_beside_a_waiting_container(mut waiting in any_queue(), mut lanes in any_lanes()) {
        // Each commit wakes the scheduler, which plans again.
        while let calls @ [_, ..] = assignments(&waiting, &lanes).as_slice() {
            for call in calls {
                let position = waiting.iter().position(|container| container.inspection == call.inspection);
                let (container, lane) = (waiting.remove(position.unwrap()), &mut lanes[call.lane.0 as usize]);
                prop_assert!(lane.can_call_up(NOW) && lane.can_scan(&container.needs));
                lane.slot_free = false;
                lane.free_at = lane.free_at.max(NOW).plus_millis(u64::from(lane.pass_s) * 1000);
            }
            for lane in lanes.iter().filter(|lane| lane.free_at <= NOW && lane.can_call_up(NOW)) {
                prop_assert!(!waiting.iter().any(|container| lane.can_scan(&container.needs)));
            }
        }
        let is_idle = |lane: &&CandidateLane| lane.free_at <= NOW && lane.can_call_up(NOW);
        for lane in lanes.iter().filter(is_idle) {
            prop_assert!(!waiting.iter().any(|container| lane.can_scan(&container.needs)));
        }
    }

    #[test]
    fn replanning_an_unchanged_port_changes_nothing(mut waiting in any_queue(), lanes in any_lanes()) {
        let before = (assignments(&waiting, &lanes), expected(&waiting, &lanes));
        // A new leader may list the queue in another order.
        waiting.reverse();
        prop_assert_eq!((assignments(&waiting, &lanes), expected(&waiting, &lanes)), before);
    }

    #[test]
    fn whole_play_starts_with_the_plan_and_scans_everybody_once_on_an_open_lane(
        waiting in any_queue(),
        lanes in any_lanes(),
    ) {
        let passes = expected(&waiting, &lanes);
        let scannable = waiting.iter().filter(|container| lanes.iter().any(|lane| lane.can_scan(&container.needs)));
        let mut called = Vec::from_iter(passes.iter().map(|pass| pass.assignment.inspection));
        called.sort_unstable();
        prop_assert_eq!(called, Vec::from_iter(scannable.map(|container| container.inspection)));
        for pass in &passes {
            let lane = &lanes[pass.assignment.lane.0 as usize];
            prop_assert!(NOW <= pass.start && !lane.closures.iter().any(|closed| closed.contains(&pass.start)));
        }
        let next = passes.iter().filter(|pass| pass.is_next).map(|pass| pass.assignment);
        prop_assert_eq!(Vec::from_iter(next), assignments(&waiting, &lanes));
    }

    #[test]
    fn window_holds_the_call_up_is_narrow_and_stays(now_s in 0..HOUR, wait_s in 0..24 * HOUR, drift_s in -900..900_i64) {
        let (now, expected) = (at(now_s), at(now_s + wait_s));
        let window = CallUpWindow::revise(None, now, expected);
        prop_assert_eq!(window.is_some(), wait_s >= 10 * MINUTE);
        if let Some(CallUpWindow { from, until }) = window {
            prop_assert!(from <= expected && expected < until);
            prop_assert!(until.millis_since(from) <= (30 * MINUTE).max(wait_s / 3) as u64 * 1000);
            prop_assert_eq!(CallUpWindow::revise(window, now, at(now_s + wait_s + drift_s)), window);
            let late = until.plus_millis(600_000);
            prop_assert!(CallUpWindow::revise(window, now, late).is_some_and(|moved| late < moved.until));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    /// One urgent container arrives for every pass, so without the service standard the others would wait for ever.
    #[test]
    fn nobody_starves_behind_endless_urgent_cargo(count in 1..12_u64, priority in 0..2_u8, due_in_s in 120..600_i64) {
        let (config, mut waiting) = (PlannerConfig::default(), backlog(count, 0));
        let mut starving = BTreeSet::from_iter(waiting.iter().map(|container| container.inspection));
        // Five passes fit into the margin. More containers than that wait for up to twice the standard.
        let limit_s = if count <= 5 { 36 * HOUR } else { 72 * HOUR + 2 * MINUTE };
        for now_s in (0..=limit_s).step_by(120) {
            waiting.retain(|container| starving.contains(&container.inspection));
            waiting.push(WaitingContainer { priority, ..container(0, -now_s, Some(now_s + due_in_s)) });
            starving.remove(&plan(at(now_s), &waiting, &one_lane(), &config)[0].inspection);
        }
        prop_assert!(starving.is_empty());
    }
}
