//! Tests that a release is valid for only one load and one exit.

use portcullis_domain::policy::{Difference, Policy, Response};
use portcullis_domain::report::ReportKind::{Document, GateOut};

use super::reports::{
    alarm_kinds, move_report, port, port_with_import, report_command, revise, set_difference_response, submit_move,
    with_goods, with_mass, with_move_time, with_seal,
};
use super::*;
use crate::documents::{cancel, declare};

fn coffee(tonnes: u64) -> Manifest {
    with_goods(COFFEE, tonnes, manifest("1"))
}

fn container_list_row(seal: &str, tonnes: u64) -> Manifest {
    let mut row = with_seal(seal, goods_document("container-list/csv", "", COFFEE, tonnes, "BR"));
    row.document.as_mut().unwrap().reference = None;
    row
}

fn is_contradicted(port: &Port) -> bool {
    blockers(port, CONTAINER).contains(&Blocker::Contradiction)
}

fn amendment_blocks_release(port: &mut Port, manifest: Manifest) -> bool {
    revise(port, manifest, Revision::Replacement);
    is_contradicted(port)
}

fn scan(port: &mut Port) {
    port.refer(CONTAINER, Channel::Scan).unwrap();
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Released));
}

/// Creates a port where a container, declared in a CSV list, has exited while awaiting an officer's review.
pub(super) fn port_with_early_exit(version: Version) -> Port {
    let mut port = port(version);
    send(&mut port, CONTAINER, container_list_row("S1", 12));
    scan(&mut port);
    assert_eq!(send(&mut port, CONTAINER, stowage_plan("P", 20)), Stage::UnderReview);
    record_exit(&mut port, Collector::default()).unwrap();
    port
}

#[test]
fn small_amendments_add_up_before_and_after_a_scan() {
    let massless = Manifest {
        goods: vec![GoodsItem {
            gross_mass_g: None,
            ..coffee(0).goods.remove(0)
        }],
        ..coffee(0)
    };
    for steps in [
        [coffee(17), coffee(22)],
        [coffee(8), coffee(4)],
        [massless, coffee(25)],
        ["09", "090210"].map(|code| with_goods(code, 12, manifest("1"))),
    ] {
        for is_scanned in [false, true] {
            let mut port = port_with_import(Version::NEWEST);
            if is_scanned {
                scan(&mut port);
            }
            let is_blocked = steps.clone().map(|step| {
                port.assert_consistent();
                amendment_blocks_release(&mut port, step)
            });
            assert_eq!(is_blocked, [false, true], "{is_scanned} {steps:?}");
        }
    }
}

#[test]
fn scan_and_officer_release_each_reset_the_baseline_mass() {
    let mut port = port_with_import(Version::NEWEST);
    assert_eq!(
        [7, 17].map(|tonnes| amendment_blocks_release(&mut port, coffee(tonnes))),
        [false; 2]
    );
    scan(&mut port);
    for (round, steps) in [[22, 27], [32, 37]].into_iter().enumerate() {
        let contradictions = steps.map(|tonnes| {
            revise(&mut port, coffee(tonnes), Revision::Replacement);
            let findings = &port.case(CONTAINER).findings;
            findings
                .iter()
                .filter(|item| item.code == FindingCode::GoodsLate)
                .count()
        });
        assert_eq!(contradictions, [round, round + 1]);
        port.release_fully(CONTAINER);
    }
    assert_eq!(crate::replay::verify_by_replay(&port.leaves), Ok(()));
}

#[test]
fn consignments_added_after_scan_accumulate() {
    let mut port = port_with_import(Version::NEWEST);
    scan(&mut port);
    let is_blocked = [("A", 4), ("B", 5)].map(|(number, tonnes)| {
        let mut consignment = super::reports::house_manifest("1", number, COFFEE, tonnes);
        consignment.routing.bills.pop();
        amendment_blocks_release(&mut port, consignment)
    });
    assert_eq!(is_blocked, [false, true]);
}

#[test]
fn cancelling_between_amendments_does_not_reset_the_baseline_mass() {
    for cancel_before_step in [[true, true], [true, false], [false, true]] {
        let mut port = port(Version::NEWEST);
        send(&mut port, CONTAINER, cuscar("M", COFFEE, 10));
        for (tonnes, is_cancelled) in [15, 20].into_iter().zip(cancel_before_step) {
            if is_cancelled {
                cancel(&mut port, "M").unwrap();
            }
            assert_eq!(
                amendment_blocks_release(&mut port, cuscar("M", COFFEE, tonnes)),
                tonnes == 20,
                "{cancel_before_step:?}"
            );
        }
        port.assert_consistent();
    }
}

#[test]
fn an_exit_and_a_late_amendment_are_compared_with_the_released_mass() {
    for (exit_tonnes, alarm) in [(22, "exit"), (17, "late")] {
        let mut port = port_with_import(Version::NEWEST);
        assert!(!amendment_blocks_release(&mut port, coffee(17)));
        submit_move(&mut port, GateOut, with_mass(exit_tonnes, move_report()));
        if alarm == "late" {
            declare(&mut port, coffee(22), Revision::Replacement).unwrap();
        }
        assert_eq!(alarm_kinds(&port), [alarm]);
        port.assert_consistent();
    }
}

#[test]
fn weighings_are_compared_with_mass_accepted_by_officer() {
    let mut port = port_with_import(Version::NEWEST);
    send(&mut port, CONTAINER, stowage_plan("P", 20));
    port.adjudicate(CONTAINER, Ruling::Release).unwrap();
    let stages = [22, 24].map(|tonnes| send(&mut port, CONTAINER, stowage_plan("P", tonnes)));
    assert_eq!(stages, [Stage::Released, Stage::UnderReview]);
}

#[test]
fn changed_seal_stops_container_only_if_mass_also_changed() {
    for (tonnes, seal, kg, is_blocked) in [
        (12, "S2", 13_200, false),
        (12, "S2", 13_300, true),
        (12, "S2", 10_700, true),
        (12, "s-1", 18_000, false),
        (2, "S2", 2_600, false),
    ] {
        let mut port = port(Version::NEWEST);
        send(&mut port, CONTAINER, with_seal("S1", coffee(tonnes)));
        submit_move(
            &mut port,
            GateOut,
            Manifest {
                gross_mass_g: Some(kg * 1000),
                ..with_seal(seal, move_report())
            },
        );
        assert_eq!(alarm_kinds(&port) == ["exit"], is_blocked, "{seal} {kg}");
        port.assert_consistent();
    }
}

#[test]
fn seal_and_mass_changes_are_detected_across_documents_in_any_order() {
    for seal in [with_seal("S2", move_report()), with_seal("S2", coffee(12))] {
        for steps in [
            [seal.clone(), stowage_plan("P", 15)],
            [stowage_plan("P", 15), seal.clone()],
            [seal, with_seal("S2", coffee(15))],
        ] {
            let mut port = port_with_import(Version::NEWEST);
            assert_eq!(
                steps.map(|step| amendment_blocks_release(&mut port, step)),
                [false, true]
            );
            port.assert_consistent();
        }
    }
    assert!(amendment_blocks_release(
        &mut port_with_import(Version::NEWEST),
        container_list_row("S2", 15)
    ));
    let mut port = port(Version::NEWEST);
    send(&mut port, CONTAINER, container_list_row("S1", 12));
    assert_eq!(
        send(&mut port, CONTAINER, container_list_row("S2", 15)),
        Stage::UnderReview
    );
}

#[test]
fn resealed_load_can_be_cleared_by_officer_reweighing_or_policy() {
    let resealed = |tonnes| with_seal("S2", with_mass(tonnes, move_report()));
    let [mut officer_released, mut reweighed, mut lenient] = [(); 3].map(|()| port_with_import(Version::NEWEST));
    submit_move(&mut officer_released, Document, resealed(15));
    officer_released.profile_and_select(CONTAINER);
    officer_released.adjudicate(CONTAINER, Ruling::Release).unwrap();
    send(&mut reweighed, CONTAINER, stowage_plan("P", 15));
    // `Reloaded` is a new seal together with a changed mass. This policy records it without stopping the container.
    set_difference_response(&mut lenient, Difference::Reloaded, Response::Note);
    assert_eq!(Policy::min_version(lenient.ledger.policy().unwrap().1), Version::V6);
    for (mut port, tonnes) in [(officer_released, 15), (reweighed, 12), (lenient, 15)] {
        assert!(matches!(
            submit_move(&mut port, GateOut, resealed(tonnes)),
            // `free` is whether the container was cleared to leave.
            Answer::Exit { free: true, .. }
        ));
    }
}

#[test]
fn the_release_of_a_container_that_has_left_ends_its_visit() {
    let mut port = port_with_early_exit(Version::NEWEST);
    let first = port.case(CONTAINER).no;
    port.release_fully(CONTAINER);
    let ended = port.rebuild_from_log(first);
    assert_eq!(
        (ended.stage, ended.visit.closure.as_deref()),
        (Stage::Departed, Some(&Closure::LeftEarly))
    );
    assert_eq!(port.leaves.last().unwrap().event.clearance_change(), Some(false));
    assert!(matches!(
        record_exit(&mut port, Collector::default()),
        Ok(Answer::Exit { free: false, .. })
    ));
    declare(&mut port, container_list_row("S1", 12), Revision::Original).unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::Announced);
    port.assert_consistent();
}

#[test]
fn delayed_report_of_early_exit_is_not_a_second_exit() {
    for (hours, is_same_exit) in [(0, true), (5, false)] {
        let mut port = port_with_early_exit(Version::NEWEST);
        let report = with_move_time(port.ledger.now().plus_millis(hours * HOUR_MS), move_report());
        port.wait(DAY_MS);
        port.release_fully(CONTAINER);
        let answer = port.external("tos", report_command(CONTAINER, "north", GateOut, report));
        assert!(
            matches!(answer, Ok(Answer::Exit { free, .. }) if free == is_same_exit),
            "{hours}"
        );
    }
}

#[test]
fn next_load_opens_new_visit_even_if_previous_visit_is_undecided() {
    let mut port = port_with_early_exit(Version::NEWEST);
    let first = port.case(CONTAINER).no;
    assert_eq!(send(&mut port, CONTAINER, container_list_row("S2", 13)), Stage::Queued);
    assert!(port.case(CONTAINER).no != first && !has_finding(&port, FindingCode::DepartureUnreported));
    port.assert_consistent();
}

#[test]
fn returned_and_examined_container_may_leave_once() {
    for (has_returned, leaves_again) in [(true, false), (false, false), (true, true)] {
        let mut port = port_with_early_exit(Version::NEWEST);
        if has_returned {
            arrive(&mut port, "north", ArrivalMode::GateIn).unwrap();
        }
        port.refer(CONTAINER, Channel::Examination).unwrap();
        port.examine(CONTAINER, false).unwrap();
        if leaves_again {
            record_exit(&mut port, Collector::default()).unwrap();
        }
        port.release_fully(CONTAINER);
        assert_eq!(port.depart(CONTAINER).is_ok(), has_returned && !leaves_again);
        port.assert_consistent();
    }
}

#[test]
fn upgrade_invalidates_only_releases_granted_after_exit() {
    let mut port = port_with_early_exit(Version::V5);
    port.adjudicate(CONTAINER, Ruling::Release).unwrap();
    send(&mut port, CONTAINER_2, manifest("1"));
    assert!(port.ledger.may_leave(&port.case(CONTAINER)));
    port.external("admin", ExternalBody::FinishUpgrade { version: Version::V6 })
        .unwrap();
    assert_eq!(
        [CONTAINER, CONTAINER_2].map(|container| port.depart(container).is_ok()),
        [false, true]
    );
    port.assert_consistent();
}

fn arrive(port: &mut Port, terminal: &str, mode: ArrivalMode) -> CommandResult {
    let (equipment, terminal) = (id(CONTAINER), terminal.parse().unwrap());
    visit_command(
        port,
        "tos",
        VisitCommand::RecordArrival {
            equipment,
            terminal,
            mode,
        },
    )
}

#[test]
fn visit_and_hold_move_to_discharging_terminal() {
    for is_document in [true, false] {
        let mut port = port(Version::NEWEST);
        send(&mut port, CONTAINER, manifest("1"));
        port.hold(CONTAINER).unwrap();
        // The scopes are the terminals at which the sender of a request needs a role.
        let scope_count = |port: &Port, terminal, voyage| {
            port.ledger
                .scopes_of(&declaration(CONTAINER, terminal, discharge(voyage)))
                .len()
        };
        assert_eq!(["1", "2"].map(|voyage| scope_count(&port, "south", voyage)), [1, 2]);
        match is_document {
            true => port
                .external("tos", declaration(CONTAINER, "south", discharge("1")))
                .unwrap(),
            false => arrive(&mut port, "south", ArrivalMode::Discharge).unwrap(),
        };
        let case = port.case(CONTAINER);
        assert!(case.terminal.as_str() == "south" && case.visit.arrival.is_some());
        assert!(blockers(&port, CONTAINER).contains(&Blocker::Hold) && !is_contradicted(&port));
        assert_eq!(scope_count(&port, "east", "1"), 2);
        port.assert_consistent();
    }
}
