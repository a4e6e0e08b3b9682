//! Tests that a container on a consolidated master bill is not released until its house bills arrive.
//! A master bill is the carrier's bill of lading for the whole load, and each house bill describes one
//! consignment within it.

use portcullis_domain::document::MANIFEST_FORMAT_PREFIX;
use portcullis_domain::instruction::Instruction;

use super::reports::{RIFLES, house_manifest, revise};
use super::*;

/// Marks `manifest` as part of the file `number` from the ASYCUDA customs system.
fn in_asycuda_file(number: &str, mut manifest: Manifest) -> Manifest {
    let document = manifest.document.as_mut().unwrap();
    document.format = format!("{MANIFEST_FORMAT_PREFIX}asycuda").into();
    document.reference = Some(MessageReference::format(&[number], "OFFICE", Some("1")).into());
    manifest
}

/// Returns a master bill for 12 tonnes of coffee, marked as awaiting house bills.
fn master_bill() -> Manifest {
    let mut master = in_asycuda_file("M", manifest("1"));
    master.routing.await_house_bills(&"B-1".parse().unwrap());
    master
}

fn house_consignment(number: &str, code: &str, tonnes: u64) -> Manifest {
    in_asycuda_file("M B-1", house_manifest("1", number, code, tonnes))
}

fn send_change(port: &mut Port, manifest: Manifest) -> Stage {
    revise(port, manifest, Revision::Change)
}

#[test]
fn a_master_waits_for_all_house_bills_in_any_order_and_across_reloads() {
    let files = [
        master_bill(),
        house_consignment("H1", COFFEE, 7),
        house_consignment("H2", "1806", 5),
    ];
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0]] {
        let mut port = port_without_scan_budget(Version::NEWEST);
        for index in [order[0], order[1], order[1]] {
            send_change(&mut port, files[index].clone());
        }
        // File 0 is the master bill. Unless it comes last, it has arrived and one house bill is still missing.
        if order[2] != 0 {
            assert_eq!(blockers(&port, CONTAINER), [Blocker::HouseBills], "{order:?}");
            let instruction = port.ledger.instruction(&port.case(CONTAINER), port.ledger.now());
            assert_eq!(
                (port.stage(CONTAINER), instruction),
                (Stage::Profiled, Some(Instruction::Wait))
            );
        }
        for index in [order[2], 0, 1, 2] {
            assert_eq!(
                send_change(&mut port, files[index].clone()),
                Stage::Released,
                "{order:?}"
            );
        }
        assert_eq!(port.case(CONTAINER).manifest.declared_mass_g(), Some(12_000_000));
        send_change(&mut port, house_consignment("H2", RIFLES, 5));
        assert!(blockers(&port, CONTAINER).contains(&Blocker::Contradiction));
        port.assert_consistent();
    }
}

#[test]
fn early_house_bills_wait_for_their_master_bill() {
    for master in [master_bill(), in_asycuda_file("M", manifest("1"))] {
        let mut port = port_without_scan_budget(Version::NEWEST);
        for mut house_bill in [house_consignment("H1", COFFEE, 7), house_consignment("H2", "1806", 5)] {
            house_bill.routing.await_house_bills(&"B-1".parse().unwrap());
            assert_eq!(send_change(&mut port, house_bill), Stage::Profiled);
            assert_eq!(blockers(&port, CONTAINER), [Blocker::HouseBills]);
        }
        assert_eq!(send_change(&mut port, master), Stage::Released);
        port.assert_consistent();
    }
}

#[test]
fn scan_all_policy_waits_for_house_bills_and_accepts_one_identical_to_master() {
    let mut port = Port::at_version(Version::NEWEST, None);
    assert_eq!(send_change(&mut port, master_bill()), Stage::Profiled);
    assert_eq!(
        send_change(&mut port, house_consignment("H1", COFFEE, 12)),
        Stage::Queued
    );
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Released));
    port.assert_consistent();
}

#[test]
fn same_bill_in_two_formats_is_counted_once() {
    let mut other = in_asycuda_file("M", manifest("1"));
    other.document.as_mut().unwrap().reference = Some(MessageReference::format(&["M"], "OFFICE", Some("P1/1")).into());
    other.goods[0].gross_mass_g = Some(12_001_000);
    let mut port = port_without_scan_budget(Version::NEWEST);
    assert_eq!(send_change(&mut port, manifest("1")), Stage::Released);
    assert_eq!(send_change(&mut port, other), Stage::Released);
    assert!(port.case(CONTAINER).manifest.declared_mass_g().unwrap() <= 12_001_000);
    port.assert_consistent();
}

#[test]
fn house_bills_under_their_masters_reference_do_not_add_to_its_mass() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    let houses = [house_consignment("H1", COFFEE, 7), house_consignment("H2", COFFEE, 5)]
        .map(|consignment| in_asycuda_file("M", consignment));
    for file in [master_bill()].into_iter().chain(houses).chain([master_bill()]) {
        send_change(&mut port, file);
        assert_eq!(port.case(CONTAINER).manifest.declared_mass_g(), Some(12_000_000));
    }
    port.assert_consistent();
}

#[test]
fn overdue_house_bills_refer_case_to_an_officer() {
    for mut port in [
        port_without_scan_budget(Version::NEWEST),
        Port::at_version(Version::NEWEST, None),
    ] {
        send_change(&mut port, master_bill());
        let deadlines = Deadlines {
            manifest_ms: DAY_MS,
            storage_ms: u64::MAX,
        };
        let commands_after =
            |port: &Port, ms| alarm_changes(&port.ledger, deadlines, port.ledger.now().plus_millis(ms));
        let expiry = ClusterCommand::ExpireWaits {
            inspection: port.case(CONTAINER).no,
        };
        assert!(
            !commands_after(&port, HOUR_MS).contains(&expiry) && commands_after(&port, 2 * DAY_MS).contains(&expiry)
        );
        assert_eq!(
            to_bytes(&expiry),
            [vec![48], to_bytes(&port.case(CONTAINER).no)].concat()
        );
        port.cluster(expiry).unwrap();
        if port.profile_and_select(CONTAINER) == Stage::Queued {
            port.pass(CONTAINER, SCANNING_LANE).unwrap();
        }
        assert_eq!(
            (port.stage(CONTAINER), blockers(&port, CONTAINER)),
            (Stage::UnderReview, vec![Blocker::HouseBills])
        );
        port.release("ana", CONTAINER, false).unwrap();
        send_change(&mut port, master_bill());
        assert!(port.ledger.may_leave(&port.case(CONTAINER)));
        port.assert_consistent();
    }
}

#[test]
fn marking_bill_as_consolidated_revokes_release() {
    for (mut port, expected) in [
        (port_without_scan_budget(Version::NEWEST), Stage::Profiled),
        (Port::at_version(Version::NEWEST, None), Stage::UnderReview),
    ] {
        if send_change(&mut port, in_asycuda_file("M", manifest("1"))) == Stage::Queued {
            port.pass(CONTAINER, SCANNING_LANE).unwrap();
        }
        assert_eq!(port.stage(CONTAINER), Stage::Released);
        assert_eq!(send_change(&mut port, master_bill()), expected);
        assert!(blockers(&port, CONTAINER).contains(&Blocker::HouseBills));
        port.assert_consistent();
    }
}
