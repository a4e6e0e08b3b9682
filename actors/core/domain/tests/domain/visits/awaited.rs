//! Tests that input which is known to be missing suspends a release, and needs an officer only once it is overdue.

use portcullis_domain::checks::{CheckKind, CheckState};
use portcullis_domain::instruction::Instruction;
use portcullis_domain::report::ReportKind;

use super::bills::{alarm_count_after, house, send_for_bill, under};
use super::reports::{RIFLES, house_manifest, port, port_with_import, report_command, revise, with_goods, with_seal};
use super::*;

fn refuse(port: &mut Port, terminal: &str, content: Manifest) {
    port.external("tos", report_command(CONTAINER, terminal, ReportKind::Refused, content))
        .unwrap();
}

fn may_leave(port: &Port) -> bool {
    port.ledger.may_leave(&port.case(CONTAINER))
}

/// Asserts that the container waits, that the check says so, and that no officer is asked.
#[track_caller]
fn assert_waits(port: &Port, kind: CheckKind) {
    let case = port.case(CONTAINER);
    assert!(blockers(port, CONTAINER).contains(&Blocker::AwaitedInput));
    assert_eq!(port.ledger.instruction(&case, port.now), Some(Instruction::Wait));
    let check = port.ledger.checks(&case).into_iter().find(|check| check.kind == kind);
    assert_eq!(check.unwrap().state, CheckState::Pending);
    assert!(!port.ledger.awaits_officer(&case, port.now));
}

#[test]
fn a_refused_amendment_suspends_the_release_until_its_correction() {
    let mut port = port_with_import(Version::NEWEST);
    for _ in 0..2 {
        refuse(&mut port, "north", Manifest::default());
        assert_waits(&port, CheckKind::Goods);
        send(&mut port, CONTAINER, stowage_plan("P", 12));
        assert_waits(&port, CheckKind::Goods);
        revise(&mut port, with_seal("S1", manifest("1")), Revision::Replacement);
        assert!(may_leave(&port));
        port.assert_consistent();
    }
}

#[test]
fn a_correction_is_compared_like_any_amendment() {
    let mut port = port_with_import(Version::NEWEST);
    refuse(&mut port, "north", Manifest::default());
    revise(&mut port, with_goods(RIFLES, 12, manifest("1")), Revision::Replacement);
    assert!(!may_leave(&port) && blockers(&port, CONTAINER).contains(&Blocker::Contradiction));
}

#[test]
fn a_refused_plan_or_another_terminals_file_stops_nothing() {
    for (terminal, content) in [("north", stowage_plan("P", 12)), ("south", Manifest::default())] {
        let mut port = port_with_import(Version::NEWEST);
        refuse(&mut port, terminal, content);
        assert!(may_leave(&port), "{terminal}");
    }
}

#[test]
fn another_terminals_system_cannot_revoke_a_release_with_other_goods() {
    let mut port = port_with_import(Version::NEWEST);
    let grant = Grant {
        name: "system/south".parse().unwrap(),
        role: Role::System,
        terminal: "south".parse().ok(),
    };
    let reason = "its gate".to_owned();
    port.external("admin", ExternalBody::GrantRole { grant, reason })
        .unwrap();
    let rifles = with_goods(RIFLES, 12, manifest("1"));
    port.external(
        "system/south",
        report_command(CONTAINER, "south", ReportKind::Refused, rifles),
    )
    .unwrap();
    assert!(may_leave(&port) && !has_finding(&port, FindingCode::DocumentRefused));
    port.assert_consistent();
}

#[test]
fn a_wait_does_not_let_the_next_load_inherit_an_old_release() {
    let mut row = goods_document("container-list/csv", "", COFFEE, 12, "BR");
    row.document.as_mut().unwrap().reference = None;
    let mut port = port(Version::NEWEST);
    send(&mut port, CONTAINER, row.clone());
    port.wait(20 * DAY_MS);
    refuse(&mut port, "north", Manifest::default());
    row.document.as_mut().unwrap().digest.0[0] ^= 1;
    send(&mut port, CONTAINER, row);
    assert!(blockers(&port, CONTAINER).contains(&Blocker::Contradiction));
}

#[test]
fn an_unknown_master_within_a_carriers_series_stops_no_neighbour() {
    let mut port = port(Version::NEWEST);
    for (container, bill) in [
        (CONTAINER, "LINE260011"),
        (CONTAINER_2, "LINE260012"),
        (CONTAINER_3, "LINE260014"),
    ] {
        let mut master = manifest("1");
        master.routing.bills[0].number = bill.parse().unwrap();
        send(&mut port, container, master);
    }
    send_for_bill(&mut port, under("LINE260013", house("H1", COFFEE, 12)));
    assert!(may_leave(&port));
}

#[test]
fn an_overdue_correction_goes_to_an_officer() {
    let mut port = port_with_import(Version::NEWEST);
    refuse(&mut port, "north", Manifest::default());
    alarm_count_after(&mut port, 2);
    assert_waits(&port, CheckKind::Goods);
    alarm_count_after(&mut port, 48);
    assert!(port.ledger.awaits_officer(&port.case(CONTAINER), port.now));
    port.release("ana", CONTAINER, false).unwrap();
    assert!(may_leave(&port));
    refuse(&mut port, "north", Manifest::default());
    assert!(!may_leave(&port), "the release does not cover a further refusal");
    port.assert_consistent();
}

#[test]
fn a_master_that_describes_groupage_waits_for_its_house_bills() {
    for (description, waits) in [
        ("CONSOLIDATED CARGO AS PER HOUSE BILLS", true),
        ("Groupage", true),
        ("Coffee of Consolidated Growers Ltd", false),
    ] {
        let (mut port, mut master) = (port(Version::NEWEST), manifest("1"));
        master.goods[0].description = description.into();
        let mut body = declaration(CONTAINER, "north", master);
        port.ledger.read_goods_text(&mut body, || [1; 16]);
        port.external("tos", body).unwrap();
        port.profile_and_select(CONTAINER);
        assert_eq!(
            blockers(&port, CONTAINER) == [Blocker::HouseBills],
            waits,
            "{description}"
        );
        send(&mut port, CONTAINER, house_manifest("1", "H1", COFFEE, 12));
        assert!(may_leave(&port), "{description}");
        port.assert_consistent();
    }
}

#[test]
fn a_house_bill_with_a_mistyped_master_suspends_the_similar_bill_until_it_is_corrected() {
    let mut port = port(Version::NEWEST);
    for (container, bill) in [(CONTAINER, "LINE260012"), (CONTAINER_2, "LINE267755")] {
        let mut master = manifest("1");
        master.routing.bills[0].number = bill.parse().unwrap();
        send(&mut port, container, master);
    }
    send_for_bill(&mut port, under("LINE260021", house("H1", COFFEE, 12)));
    assert_waits(&port, CheckKind::Parties);
    assert_eq!(port.stage(CONTAINER_2), Stage::Released);

    send_for_bill(&mut port, under("LINE260012", house("H1", COFFEE, 12)));
    port.profile_and_select(CONTAINER);
    assert!(may_leave(&port));
    port.assert_consistent();
}

#[test]
fn goods_that_a_declaration_omits_are_awaited_unless_its_mass_includes_them() {
    const WHISKY: &str = "220830";
    for (declared_tonnes, waits) in [(9, true), (12, false)] {
        let (mut port, mut carried) = (port(Version::NEWEST), with_goods(COFFEE, 9, manifest("1")));
        carried.goods.extend(cuscar("", WHISKY, 3).goods);
        send(&mut port, CONTAINER, carried);
        send(
            &mut port,
            CONTAINER,
            goods_document("wco-dm/3.6", "D1", COFFEE, declared_tonnes, "BR"),
        );
        assert_eq!(may_leave(&port), !waits);
        if waits {
            assert_waits(&port, CheckKind::Goods);
            send(
                &mut port,
                CONTAINER,
                goods_document("wco-dm/3.6", "D2", WHISKY, 3, "BR"),
            );
            assert!(may_leave(&port));
        }
        port.assert_consistent();
    }
}
