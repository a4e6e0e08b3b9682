//! Tests that a scan counts only for the load and the arrival that it shows.

use portcullis_domain::command::ActorBody;
use portcullis_domain::instruction::Instruction;
use portcullis_domain::placement::{ActorKey, shard_of};
use portcullis_domain::policy::{Difference, Response};

use super::reports::{move_report, port_with_import, set_difference_response, with_mass, with_move_time, with_seal};
use super::*;
use crate::scans::{CLEAN, run_pipeline, scan};

/// Scans the container cleanly, completes any rescan, and returns whether it may leave.
fn scan_and_decide(port: &mut Port, seed: u8) -> bool {
    scan(port, seed, CONTAINER, CLEAN);
    run_pipeline(port, CONTAINER);
    let case = port.case(CONTAINER);
    if port.ledger.is_ready_to_complete_rescan(&case, port.now) {
        let complete = ActorBody::CompleteRescan { inspection: case.no };
        port.actor(ActorKey::Fusion(shard_of(case.no)), complete).unwrap();
    }
    may_leave(port)
}

/// Returns a port that scans everything, an hour after it has released a sealed import.
fn port_with_scanned_import(version: Version) -> Port {
    let mut port = crate::scans::port(version, None);
    send(&mut port, CONTAINER, with_seal("S1", manifest("1")));
    assert!(scan_and_decide(&mut port, 1));
    port.wait(HOUR_MS);
    port
}

fn may_leave(port: &Port) -> bool {
    port.ledger.may_leave(&port.case(CONTAINER))
}

fn needs_officer(port: &Port) -> bool {
    port.ledger.awaits_officer(&port.case(CONTAINER), port.now)
}

fn on_other_bill() -> Manifest {
    let mut other = with_seal("S1", manifest("1"));
    other.routing.bills[0].number = "B-9".parse().unwrap();
    other
}

#[test]
fn another_seal_mass_or_bill_takes_a_new_scan_and_no_officer() {
    for change in [
        with_seal("S2", move_report()),
        with_mass(15, move_report()),
        on_other_bill(),
    ] {
        let mut port = port_with_scanned_import(Version::NEWEST);
        send(&mut port, CONTAINER, change.clone());
        run_pipeline(&mut port, CONTAINER);
        let instruction = port.ledger.instruction(&port.case(CONTAINER), port.now);
        assert_eq!(instruction, Some(Instruction::ScanAgain(None)), "{change:?}");
        assert!(!may_leave(&port) && !needs_officer(&port), "{change:?}");

        port.wait(HOUR_MS);
        assert!(scan_and_decide(&mut port, 2), "{change:?}");
        send(&mut port, CONTAINER, change.clone());
        assert!(may_leave(&port), "a repeated report is no further change: {change:?}");
        port.assert_consistent();
    }
}

#[test]
fn the_same_seal_in_another_spelling_or_an_added_one_keeps_the_release() {
    let with_added_seal = Manifest {
        seals: vec!["S1".into(), "VET-7".into()],
        ..move_report()
    };
    for report in [
        with_seal("s-1", move_report()),
        with_added_seal,
        with_mass(13, move_report()),
    ] {
        let mut port = port_with_scanned_import(Version::NEWEST);
        send(&mut port, CONTAINER, report.clone());
        run_pipeline(&mut port, CONTAINER);
        assert!(may_leave(&port), "{report:?}");
    }
}

#[test]
fn a_new_seal_is_only_noted_by_choice_or_before_version_8() {
    let mut lenient = port_with_scanned_import(Version::NEWEST);
    set_difference_response(&mut lenient, Difference::Seal, Response::Note);
    for mut port in [lenient, port_with_scanned_import(Version::V7)] {
        send(&mut port, CONTAINER, with_seal("S2", move_report()));
        assert!(may_leave(&port) && has_finding(&port, FindingCode::SealChanged));
        port.assert_consistent();
    }
}

#[test]
fn a_load_that_an_officer_released_without_a_scan_returns_to_an_officer_if_it_changes() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    port.add_rule("BR", Channel::DocumentCheck).unwrap();
    let stage = send(&mut port, CONTAINER, with_seal("S1", manifest("1")));
    assert_eq!(stage, Stage::UnderReview);
    port.release_fully(CONTAINER);
    port.wait(HOUR_MS);
    let discharged = with_move_time(port.ledger.now(), discharge("1"));
    send(&mut port, CONTAINER, discharged);
    assert!(may_leave(&port));
    send(&mut port, CONTAINER, with_seal("S2", move_report()));
    assert!(!may_leave(&port) && needs_officer(&port));
    port.assert_consistent();
}

#[test]
fn a_replaced_customs_seal_needs_an_officer() {
    for (seal, is_stopped) in [("C-17", false), ("S1", false), ("S2", true)] {
        let mut port = port_with_import(Version::NEWEST);
        port.refer(CONTAINER, Channel::Examination).unwrap();
        port.examine(CONTAINER, false).unwrap();
        port.adjudicate(CONTAINER, Ruling::Release).unwrap();
        send(&mut port, CONTAINER, with_seal(seal, move_report()));
        assert_eq!(
            (!may_leave(&port), needs_officer(&port)),
            (is_stopped, is_stopped),
            "{seal}"
        );
        port.assert_consistent();
    }
}

#[test]
fn a_damaged_seal_needs_an_officer_unless_the_container_is_empty() {
    for (tonnes, is_stopped) in [(12, true), (0, false)] {
        let mut port = port_without_scan_budget(Version::NEWEST);
        if tonnes > 0 {
            send(&mut port, CONTAINER, with_seal("S1", manifest("1")));
        }
        let report = Announcement {
            findings: vec![Finding::new(FindingCode::SealBroken, "SEL", "damaged")],
            ..announcement(with_seal("S1", with_mass(tonnes, discharge("1"))))
        };
        port.external("tos", ExternalBody::Announce(report)).unwrap();
        port.profile_and_select(CONTAINER);
        assert_eq!(blockers(&port, CONTAINER).contains(&Blocker::Contradiction), is_stopped);
        port.assert_consistent();
    }
}

#[test]
fn a_scan_counts_only_after_the_stated_discharge_however_late_that_is_reported() {
    for (discharged_after_scan, reported_after_ms) in [(true, 0), (false, 0), (false, 3 * DAY_MS)] {
        let mut port = crate::scans::port(Version::NEWEST, None);
        port.wait(DAY_MS);
        let before_scan = port.ledger.now();
        send(&mut port, CONTAINER, manifest("1"));
        port.wait(HOUR_MS);
        assert!(scan_and_decide(&mut port, 1));
        port.wait(2 * HOUR_MS);
        let discharged_at = if discharged_after_scan {
            port.ledger.now()
        } else {
            before_scan
        };
        port.wait(reported_after_ms);
        send(&mut port, CONTAINER, with_move_time(discharged_at, discharge("1")));
        assert_eq!(may_leave(&port), !discharged_after_scan, "{reported_after_ms}");
        assert!(!needs_officer(&port) && scan_and_decide(&mut port, 2));
        port.assert_consistent();
    }
}

#[test]
fn a_gate_scan_just_before_the_gate_in_counts() {
    let mut port = crate::scans::port(Version::NEWEST, None);
    send(&mut port, CONTAINER, super::reports::outbound("2", manifest("2")));
    scan(&mut port, 1, CONTAINER, CLEAN);
    port.wait(HOUR_MS / 4);
    let gated_in = with_move_time(port.ledger.now(), with_seal("S1", gate_in()));
    send(&mut port, CONTAINER, gated_in);
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::Released);
    port.assert_consistent();
}
