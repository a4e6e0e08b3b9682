//! Tests that a release is valid for only one load and one exit (since cluster version 6).

use portcullis_domain::policy::{Difference, Policy, Response};
use portcullis_domain::report::ReportKind::{Document, GateOut};
use portcullis_driver::{from_v5, from_v6};

use super::reports::{
    a_move, alarm_kinds, at, moves, port, reporting, respond, revise, sealed, weighed, with_goods, with_import,
};
use super::*;
use crate::documents::{cancel, declare};

fn coffee(tonnes: u64) -> Manifest {
    with_goods(COFFEE, tonnes, manifest("1"))
}

fn listed(seal: &str, tonnes: u64) -> Manifest {
    let mut row = sealed(seal, goods("container-list/csv", "", COFFEE, tonnes, "BR"));
    row.document.as_mut().unwrap().reference = None;
    row
}

fn is_contradicted(port: &Port) -> bool {
    gate(port, BOX).contains(&Blocker::Contradiction)
}

fn amendment_stops(port: &mut Port, manifest: Manifest) -> bool {
    revise(port, manifest, Revision::Replacement);
    is_contradicted(port)
}

fn scan(port: &mut Port) {
    port.refer(BOX, Channel::Scan).unwrap();
    assert_eq!(port.pass(BOX, SCANNING), Ok(Stage::Released));
}

/// Creates a port where a container, declared in a CSV list, has exited while awaiting an officer's review.
pub(super) fn left_early(version: Version) -> Port {
    let mut port = port(version);
    send(&mut port, BOX, listed("S1", 12));
    scan(&mut port);
    assert_eq!(send(&mut port, BOX, plan("P", 20)), Stage::UnderReview);
    exit(&mut port, Collector::default()).unwrap();
    port
}

#[apply(from_v5!)]
fn small_amendments_add_up_before_and_after_a_scan(version: Version) {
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
            let mut port = with_import(version);
            if is_scanned {
                scan(&mut port);
            }
            let stops = steps.clone().map(|step| {
                port.check();
                amendment_stops(&mut port, step)
            });
            assert_eq!(stops, [false, version >= Version::V6], "{is_scanned} {steps:?}");
        }
    }
}

#[apply(from_v6!)]
fn a_scan_and_an_officers_release_each_cover_the_load_as_it_is_then(version: Version) {
    let mut port = with_import(version);
    assert_eq!(
        [7, 17].map(|tonnes| amendment_stops(&mut port, coffee(tonnes))),
        [false; 2]
    );
    scan(&mut port);
    for steps in [[22, 27], [32, 37]] {
        assert_eq!(
            steps.map(|tonnes| amendment_stops(&mut port, coffee(tonnes))),
            [false, true]
        );
        port.rule(BOX, Ruling::Release).unwrap();
    }
    assert_eq!(crate::replay::rederive(&port.leaves), Ok(()));
}

#[apply(from_v6!)]
fn consignments_that_are_added_after_the_scan_add_up(version: Version) {
    let mut port = with_import(version);
    scan(&mut port);
    let stops = [("A", 4), ("B", 5)].map(|(number, tonnes)| {
        let mut further = super::reports::house("1", number, COFFEE, tonnes);
        further.routing.bills.pop();
        amendment_stops(&mut port, further)
    });
    assert_eq!(stops, [false, true]);
}

#[apply(from_v6!)]
fn cancelling_between_the_steps_hides_nothing(version: Version) {
    for cancels in [[true, true], [true, false], [false, true]] {
        let mut port = port(version);
        send(&mut port, BOX, cuscar("M", COFFEE, 10));
        for (tonnes, is_cancelled) in [15, 20].into_iter().zip(cancels) {
            if is_cancelled {
                cancel(&mut port, "M").unwrap();
            }
            assert_eq!(
                amendment_stops(&mut port, cuscar("M", COFFEE, tonnes)),
                tonnes == 20,
                "{cancels:?}"
            );
        }
        port.check();
    }
}

#[apply(from_v6!)]
fn an_exit_and_a_late_amendment_are_compared_with_the_released_mass(version: Version) {
    for (leaves_with, alarm) in [(22, "exit"), (17, "late")] {
        let mut port = with_import(version);
        assert!(!amendment_stops(&mut port, coffee(17)));
        moves(&mut port, GateOut, weighed(leaves_with, a_move()));
        if alarm == "late" {
            declare(&mut port, coffee(22), Revision::Replacement).unwrap();
        }
        assert_eq!(alarm_kinds(&port), [alarm]);
        port.check();
    }
}

#[apply(from_v6!)]
fn weighings_cannot_creep_away_from_the_one_that_an_officer_accepted(version: Version) {
    let mut port = with_import(version);
    send(&mut port, BOX, plan("P", 20));
    port.rule(BOX, Ruling::Release).unwrap();
    let stages = [22, 24].map(|tonnes| send(&mut port, BOX, plan("P", tonnes)));
    assert_eq!(stages, [Stage::Released, Stage::UnderReview]);
}

#[apply(from_v5!)]
fn a_new_seal_stops_only_together_with_another_mass(version: Version) {
    for (tonnes, seal, kg, stops) in [
        (12, "S2", 13_200, false),
        (12, "S2", 13_300, true),
        (12, "S2", 10_700, true),
        (12, "s-1", 18_000, false),
        (2, "S2", 2_600, false),
    ] {
        let mut port = port(version);
        send(&mut port, BOX, sealed("S1", coffee(tonnes)));
        moves(
            &mut port,
            GateOut,
            Manifest {
                gross_mass_g: Some(kg * 1000),
                ..sealed(seal, a_move())
            },
        );
        assert_eq!(
            alarm_kinds(&port) == ["exit"],
            stops && version >= Version::V6,
            "{seal} {kg}"
        );
        port.check();
    }
}

#[apply(from_v6!)]
fn the_seal_and_the_mass_may_come_in_any_documents_and_order(version: Version) {
    for seal in [sealed("S2", a_move()), sealed("S2", coffee(12))] {
        for steps in [
            [seal.clone(), plan("P", 15)],
            [plan("P", 15), seal.clone()],
            [seal, sealed("S2", coffee(15))],
        ] {
            let mut port = with_import(version);
            assert_eq!(steps.map(|step| amendment_stops(&mut port, step)), [false, true]);
            port.check();
        }
    }
    assert!(amendment_stops(&mut with_import(version), listed("S2", 15)));
    let mut port = port(version);
    send(&mut port, BOX, listed("S1", 12));
    assert_eq!(send(&mut port, BOX, listed("S2", 15)), Stage::UnderReview);
}

#[apply(from_v6!)]
fn an_officer_a_better_weighing_or_the_policy_accepts_a_resealed_load(version: Version) {
    let resealed = |tonnes| sealed("S2", weighed(tonnes, a_move()));
    let [mut ruled, mut reweighed, mut lenient] = [(); 3].map(|()| with_import(version));
    moves(&mut ruled, Document, resealed(15));
    ruled.rule(BOX, Ruling::Release).unwrap();
    send(&mut reweighed, BOX, plan("P", 15));
    respond(&mut lenient, Difference::Reloaded, Response::Note);
    assert_eq!(Policy::since(lenient.ledger.policy().unwrap().1), Version::V6);
    for (mut port, tonnes) in [(ruled, 15), (reweighed, 12), (lenient, 15)] {
        assert!(matches!(
            moves(&mut port, GateOut, resealed(tonnes)),
            Answer::Exit { free: true, .. }
        ));
    }
}

#[apply(from_v6!)]
fn the_release_of_a_container_that_has_left_ends_its_visit(version: Version) {
    let mut port = left_early(version);
    let first = port.case(BOX).no;
    port.rule(BOX, Ruling::Release).unwrap();
    let ended = port.rebuilt(first);
    assert_eq!(
        (ended.stage, ended.visit.closure.as_deref()),
        (Stage::Departed, Some(&Closure::LeftEarly))
    );
    assert_eq!(port.leaves.last().unwrap().event.clearance(), Some(false));
    assert!(matches!(
        exit(&mut port, Collector::default()),
        Ok(Answer::Exit { free: false, .. })
    ));
    declare(&mut port, listed("S1", 12), Revision::Original).unwrap();
    assert_eq!(port.stage(BOX), Stage::Announced);
    port.check();
}

#[apply(from_v6!)]
fn a_late_report_of_the_early_exit_is_no_second_exit(version: Version) {
    for (hours, is_same) in [(0, true), (5, false)] {
        let mut port = left_early(version);
        let report = at(port.ledger.now().plus_millis(hours * HOUR_MS), a_move());
        port.wait(DAY_MS);
        port.rule(BOX, Ruling::Release).unwrap();
        let answer = port.external("tos", reporting(BOX, "north", GateOut, report));
        assert!(
            matches!(answer, Ok(Answer::Exit { free, .. }) if free == is_same),
            "{hours}"
        );
    }
}

#[apply(from_v6!)]
fn the_next_load_opens_a_visit_even_if_the_last_is_undecided(version: Version) {
    let mut port = left_early(version);
    let first = port.case(BOX).no;
    assert_eq!(send(&mut port, BOX, listed("S2", 13)), Stage::Queued);
    assert!(port.case(BOX).no != first && !has_finding(&port, FindingCode::DepartureUnreported));
    port.check();
}

#[apply(from_v6!)]
fn a_container_that_is_back_and_examined_may_leave_once(version: Version) {
    for (is_back, leaves_again) in [(true, false), (false, false), (true, true)] {
        let mut port = left_early(version);
        if is_back {
            arrive(&mut port, "north", ArrivalMode::GateIn).unwrap();
        }
        port.refer(BOX, Channel::Examination).unwrap();
        port.examine(BOX, false).unwrap();
        if leaves_again {
            exit(&mut port, Collector::default()).unwrap();
        }
        port.rule(BOX, Ruling::Release).unwrap();
        assert_eq!(port.depart(BOX).is_ok(), is_back && !leaves_again);
        port.check();
    }
}

#[test]
fn the_upgrade_ends_the_releases_that_followed_an_exit_and_no_others() {
    let mut port = left_early(Version::V5);
    port.rule(BOX, Ruling::Release).unwrap();
    send(&mut port, SECOND, manifest("1"));
    assert!(port.ledger.may_leave(&port.case(BOX)));
    port.external("admin", ExternalBody::FinishUpgrade { version: Version::V6 })
        .unwrap();
    assert_eq!([BOX, SECOND].map(|one| port.depart(one).is_ok()), [false, true]);
    port.check();
}

fn arrive(port: &mut Port, terminal: &str, mode: ArrivalMode) -> Done {
    let (equipment, terminal) = (id(BOX), terminal.parse().unwrap());
    visit(
        port,
        "tos",
        VisitCommand::RecordArrival {
            equipment,
            terminal,
            mode,
        },
    )
}

#[apply(from_v6!)]
fn the_terminal_that_discharges_a_container_gets_its_visit_and_hold(version: Version) {
    for is_document in [true, false] {
        let mut port = port(version);
        send(&mut port, BOX, manifest("1"));
        port.hold(BOX).unwrap();
        let scopes = |port: &Port, terminal, voyage| {
            port.ledger
                .scopes_of(&declaration(BOX, terminal, discharge(voyage)))
                .len()
        };
        assert_eq!(["1", "2"].map(|voyage| scopes(&port, "south", voyage)), [1, 2]);
        match is_document {
            true => port.external("tos", declaration(BOX, "south", discharge("1"))).unwrap(),
            false => arrive(&mut port, "south", ArrivalMode::Discharge).unwrap(),
        };
        let case = port.case(BOX);
        assert!(case.terminal.as_str() == "south" && case.visit.arrival.is_some());
        assert!(gate(&port, BOX).contains(&Blocker::Hold) && !is_contradicted(&port));
        assert_eq!(scopes(&port, "east", "1"), 2);
        port.check();
    }
}
