//! Tests that a container on a consolidated master bill is not released until its house bills arrive (since cluster
//! version 6).

use portcullis_domain::document::{MANIFEST_FORMAT, check_format};
use portcullis_domain::instruction::Instruction;
use portcullis_driver::from_v6;

use super::reports::{RIFLES, house, revise};
use super::*;
use crate::documents::declare;

fn in_file(number: &str, mut manifest: Manifest) -> Manifest {
    let document = manifest.document.as_mut().unwrap();
    document.format = format!("{MANIFEST_FORMAT}asycuda").into();
    document.reference = Some(MessageReference::write(&[number], "OFFICE", Some("1")).into());
    manifest
}

/// Returns a master bill for 12 tonnes of coffee, marked as awaiting house bills.
fn master() -> Manifest {
    let mut master = in_file("M", manifest("1"));
    master.routing.await_house_bills(&"B-1".parse().unwrap());
    master
}

fn lot(number: &str, code: &str, tonnes: u64) -> Manifest {
    in_file("M B-1", house("1", number, code, tonnes))
}

fn load(port: &mut Port, manifest: Manifest) -> Stage {
    revise(port, manifest, Revision::Change)
}

#[apply(from_v6!)]
fn a_master_waits_for_all_house_bills_in_any_order_and_across_reloads(version: Version) {
    let files = [master(), lot("H1", COFFEE, 7), lot("H2", "1806", 5)];
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0]] {
        let mut port = selective(version);
        for at in [order[0], order[1], order[1]] {
            load(&mut port, files[at].clone());
        }
        if order[2] != 0 {
            assert_eq!(gate(&port, BOX), [Blocker::HouseBills], "{order:?}");
            let instruction = port.ledger.instruction(&port.case(BOX), port.ledger.now());
            assert_eq!(
                (port.stage(BOX), instruction),
                (Stage::Profiled, Some(Instruction::Wait))
            );
        }
        for at in [order[2], 0, 1, 2] {
            assert_eq!(load(&mut port, files[at].clone()), Stage::Released, "{order:?}");
        }
        assert_eq!(port.case(BOX).manifest.declared_mass_g(), Some(12_000_000));
        load(&mut port, lot("H2", RIFLES, 5));
        assert!(gate(&port, BOX).contains(&Blocker::Contradiction));
        port.check();
    }
}

#[apply(from_v6!)]
fn house_bills_that_mark_their_master_wait_for_it(version: Version) {
    for last in [master(), in_file("M", manifest("1"))] {
        let mut port = selective(version);
        for mut early in [lot("H1", COFFEE, 7), lot("H2", "1806", 5)] {
            early.routing.await_house_bills(&"B-1".parse().unwrap());
            assert_eq!(load(&mut port, early), Stage::Profiled);
            assert_eq!(gate(&port, BOX), [Blocker::HouseBills]);
        }
        assert_eq!(load(&mut port, last), Stage::Released);
        port.check();
    }
}

#[apply(from_v6!)]
fn a_port_that_scans_everything_waits_too_and_one_house_bill_may_repeat_the_master(version: Version) {
    let mut port = Port::at(version, None);
    assert_eq!(load(&mut port, master()), Stage::Profiled);
    assert_eq!(load(&mut port, lot("H1", COFFEE, 12)), Stage::Queued);
    assert_eq!(port.pass(BOX, SCANNING), Ok(Stage::Released));
    port.check();
}

#[apply(from_v6!)]
fn one_bill_in_two_formats_is_one_load_on_one_voyage(version: Version) {
    let mut other = in_file("M", manifest("1"));
    other.document.as_mut().unwrap().reference = Some(MessageReference::write(&["M"], "OFFICE", Some("P1/1")).into());
    other.goods[0].gross_mass_g = Some(12_001_000);
    let mut port = selective(version);
    assert_eq!(load(&mut port, manifest("1")), Stage::Released);
    assert_eq!(load(&mut port, other), Stage::Released);
    assert!(port.case(BOX).manifest.declared_mass_g().unwrap() <= 12_001_000);
    port.check();
}

#[apply(from_v6!)]
fn house_bills_under_their_masters_reference_do_not_add_to_its_mass(version: Version) {
    let mut port = selective(version);
    let houses = [lot("H1", COFFEE, 7), lot("H2", COFFEE, 5)].map(|one| in_file("M", one));
    for file in [master()].into_iter().chain(houses).chain([master()]) {
        load(&mut port, file);
        assert_eq!(port.case(BOX).manifest.declared_mass_g(), Some(12_000_000));
    }
    port.check();
}

#[apply(from_v6!)]
fn after_the_deadline_an_officer_decides(version: Version) {
    for mut port in [selective(version), Port::at(version, None)] {
        load(&mut port, master());
        let deadlines = Deadlines {
            manifest_ms: DAY_MS,
            storage_ms: u64::MAX,
        };
        let after = |port: &Port, ms| alarm_changes(&port.ledger, deadlines, port.ledger.now().plus_millis(ms));
        let expiry = ClusterCommand::ExpireHouseBills {
            inspection: port.case(BOX).no,
        };
        assert!(!after(&port, HOUR_MS).contains(&expiry) && after(&port, 2 * DAY_MS).contains(&expiry));
        assert_eq!(to_bytes(&expiry), [vec![48], to_bytes(&port.case(BOX).no)].concat());
        port.cluster(expiry).unwrap();
        if port.settle(BOX) == Stage::Queued {
            port.pass(BOX, SCANNING).unwrap();
        }
        assert_eq!(
            (port.stage(BOX), gate(&port, BOX)),
            (Stage::UnderReview, vec![Blocker::HouseBills])
        );
        port.release("ana", BOX, false).unwrap();
        load(&mut port, master());
        assert!(port.ledger.may_leave(&port.case(BOX)));
        port.check();
    }
}

#[apply(from_v6!)]
fn a_mark_that_comes_after_the_release_revokes_it(version: Version) {
    for (mut port, expected) in [
        (selective(version), Stage::Profiled),
        (Port::at(version, None), Stage::UnderReview),
    ] {
        if load(&mut port, in_file("M", manifest("1"))) == Stage::Queued {
            port.pass(BOX, SCANNING).unwrap();
        }
        assert_eq!(port.stage(BOX), Stage::Released);
        assert_eq!(load(&mut port, master()), expected);
        assert!(gate(&port, BOX).contains(&Blocker::HouseBills));
        port.check();
    }
}

#[test]
fn the_further_formats_need_cluster_version_6() {
    let refused = declare(&mut selective(Version::V5), lot("H1", COFFEE, 7), Revision::Change);
    assert_eq!(refused, Err(RefusalReason::VersionNotActive));
    let format = format!("{MANIFEST_FORMAT}ifcsum/d99b");
    assert!(check_format(&format, 5).is_err() && check_format(&format, 6).is_ok());
    assert!(check_format("edifact/cuscar/d95b", 5).is_ok());
}
