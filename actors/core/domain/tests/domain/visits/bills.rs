//! Tests masses and documents that belong to a whole bill of lading.

use portcullis_domain::air::words_explaining_carbon_dioxide;
use portcullis_domain::checks::{CheckKind, CheckState, NotMadeReason};
use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{Modality, SampleFinding};
use portcullis_domain::id::SampleNo;
use portcullis_domain::routing::BillNo;
use portcullis_driver::build;
use portcullis_ledger::overdue::{Deadlines, alarm_changes};

use super::reports::{RIFLES, alarm_kinds, house_manifest};
use super::*;

fn master_number() -> BillNo {
    "B-1".parse().unwrap()
}

pub(super) fn house(number: &str, code: &str, tonnes: u64) -> Manifest {
    let mut house = house_manifest("1", number, code, tonnes);
    house.parties = vec![party(PartyRole::Consignee, "Quillfeather")];
    house.join_by_bill(master_number());
    house
}

fn for_bill(manifest: Manifest, revision: Revision) -> ExternalBody {
    let announcement = Announcement {
        equipment: EquipmentId::for_bill(manifest.joined_bill().unwrap()),
        ..announcement(manifest)
    };
    ExternalBody::Document(DocumentCommand::Declare { announcement, revision })
}

pub(super) fn send_for_bill(port: &mut Port, manifest: Manifest) {
    port.external("forwarder", for_bill(manifest, Revision::Change))
        .unwrap();
}

fn cancel(port: &mut Port, equipment: EquipmentId, manifest: Manifest) {
    let reference = manifest.document.unwrap().reference.unwrap();
    port.external(
        "tos",
        ExternalBody::Document(DocumentCommand::Cancel { equipment, reference }),
    )
    .unwrap();
}

fn holds(port: &Port, container: &str, code: &str) -> bool {
    port.case(container)
        .manifest
        .goods
        .iter()
        .any(|item| item.commodity_code == code)
}

fn sharing(tonnes: u64) -> Manifest {
    let mut shared = manifest("1");
    (shared.gross_mass_g, shared.goods[0].gross_mass_g) = (None, None);
    shared.share_mass(Some(master_number()), tonnes * 1_000_000);
    shared
}

#[test]
fn a_house_bill_and_its_declaration_reach_every_container_of_the_master_in_any_order() {
    let mut entry = house("H1", RIFLES, 5);
    entry.document.as_mut().unwrap().format = "wco-dm/3.6".into();
    entry.routing.bills.remove(0);
    entry.join_by_bill("H1".parse().unwrap());
    for order in [[0, 1, 2, 3], [2, 3, 0, 1], [3, 2, 1, 0], [0, 3, 2, 1], [2, 0, 3, 1]] {
        let mut port = port_without_scan_budget(Version::NEWEST);
        for step in order {
            match step {
                2 => send_for_bill(&mut port, house("H1", RIFLES, 5)),
                3 => send_for_bill(&mut port, entry.clone()),
                _ => _ = send(&mut port, [CONTAINER, CONTAINER_2][step], manifest("1")),
            }
            port.assert_consistent();
        }
        for case in [CONTAINER, CONTAINER_2].map(|container| port.case(container)) {
            assert_eq!(
                (case.declarations.len(), case.manifest.parties.len()),
                (3, 2),
                "{order:?}"
            );
            assert_eq!(case.manifest.declared_mass_g(), Some(12_000_000));
        }
        assert_eq!(port.ledger.inspection_count(), 2);
        assert!(!String::from_utf8_lossy(&to_bytes(&port.ledger)).contains("Quillfeather"));
    }
}

#[test]
fn a_join_suspends_the_release_and_follows_amendments_and_cancellations() {
    let mut port = port_without_scan_budget(Version::V7);
    assert_eq!(send(&mut port, CONTAINER, manifest("1")), Stage::Released);
    let first = port.leaves.len();
    send_for_bill(&mut port, house("H1", COFFEE, 12));
    let recorded = ("bill_cargo_recorded".to_owned(), port.leaves[first].clone());
    port.compare_golden(Version::V7, "bill-leaves.hex", &[recorded]);
    assert_eq!(port.stage(CONTAINER), Stage::Announced);
    assert_eq!(port.profile_and_select(CONTAINER), Stage::Released);
    let entries = port.leaves.len();
    send_for_bill(&mut port, house("H1", COFFEE, 12));
    assert_eq!(port.leaves.len(), entries);

    send_for_bill(&mut port, house("H1", RIFLES, 12));
    assert!(holds(&port, CONTAINER, RIFLES));
    cancel(
        &mut port,
        EquipmentId::for_bill(&master_number()),
        house("H1", RIFLES, 12),
    );
    assert!(!holds(&port, CONTAINER, RIFLES) && port.ledger.bill_cargo().next().is_none());
    port.profile_and_select(CONTAINER);
    assert!(blockers(&port, CONTAINER).contains(&Blocker::Contradiction));
    port.assert_consistent();
}

#[test]
fn cancelling_the_master_withdraws_the_container_and_the_house_bill_waits_again() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send_for_bill(&mut port, house("H1", RIFLES, 12));
    send(&mut port, CONTAINER, manifest("1"));
    cancel(&mut port, id(CONTAINER), manifest("1"));
    assert_eq!(port.ledger.inspection_count(), 0);
    send(&mut port, CONTAINER_2, manifest("1"));
    assert!(holds(&port, CONTAINER_2, RIFLES));
    port.assert_consistent();
}

#[test]
fn joined_house_bills_must_add_up_to_the_whole_master() {
    let (mut port, mut master) = (port_without_scan_budget(Version::NEWEST), sharing(12));
    master.routing.await_house_bills(&master_number());
    send(&mut port, CONTAINER, master);
    for (number, tonnes, stage) in [("H1", 7, Stage::Profiled), ("H2", 5, Stage::Released)] {
        send_for_bill(&mut port, house(number, COFFEE, tonnes));
        assert_eq!(port.profile_and_select(CONTAINER), stage);
    }
    assert_eq!(port.case(CONTAINER).manifest.mass_bound_g(), Some(12_000_000));
    port.assert_consistent();
}

#[test]
fn a_house_bill_for_a_departed_container_raises_the_late_alarm() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send(&mut port, CONTAINER, manifest("1"));
    port.depart(CONTAINER).unwrap();
    send_for_bill(&mut port, house("H1", RIFLES, 12));
    assert_eq!(alarm_kinds(&port), ["late"]);
    port.assert_consistent();
}

#[test]
fn a_later_part_of_a_bill_still_gets_the_house_bill() {
    let (mut port, number) = (
        port_without_scan_budget(Version::NEWEST),
        BillNo::new("LINE260001").unwrap(),
    );
    let mut cargo = house("H1", RIFLES, 12);
    cargo.join_by_bill(number.clone());
    send_for_bill(&mut port, cargo);
    for (container, voyage) in [(CONTAINER, "1"), (CONTAINER_2, "2")] {
        let mut master = manifest(voyage);
        master.routing.bills[0].number = number.clone();
        send(&mut port, container, master);
        assert!(holds(&port, container, RIFLES));
        port.depart(container).unwrap();
        port.wait(14 * DAY_MS);
    }
}

#[test]
fn waiting_cargo_expires() {
    for (days, is_joined) in [(59, true), (71, false)] {
        let mut port = port_without_scan_budget(Version::NEWEST);
        send_for_bill(&mut port, house("H1", RIFLES, 12));
        port.wait(days * DAY_MS);
        send(&mut port, CONTAINER, manifest("1"));
        assert_eq!(holds(&port, CONTAINER, RIFLES), is_joined);
        assert_eq!(port.ledger.bill_cargo_records().count() > 0, is_joined);
        port.assert_consistent();
    }
}

#[test]
fn cargo_stays_within_its_senders_terminal_and_a_short_number_within_its_voyage() {
    let (mut port, mut local) = (port_without_scan_budget(Version::NEWEST), house("H1", RIFLES, 12));
    local.routing.details.link.as_mut().unwrap().terminal_only = true;
    send_for_bill(&mut port, local);
    send_for_bill(&mut port, house("H2", "1806", 1));
    let mut next_voyage = manifest("1");
    next_voyage.routing.inbound = vessel_call("2");
    send(&mut port, CONTAINER, manifest("1"));
    send_at_terminal(&mut port, CONTAINER_2, "south", manifest("1"));
    send(&mut port, CONTAINER_3, next_voyage);
    let holders = |code| [CONTAINER, CONTAINER_2, CONTAINER_3].map(|container| holds(&port, container, code));
    assert_eq!(
        [holders(RIFLES), holders("1806")],
        [[true, false, false], [true, true, false]]
    );
    let replacement = for_bill(house("H2", COFFEE, 1), Revision::Replacement);
    assert!(port.ledger.scopes_of(&replacement).contains(&Scope::Port));
}

#[test]
fn a_container_that_cannot_take_another_document_goes_to_an_officer() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    for number in 0..64 {
        send_for_bill(&mut port, house(&format!("H{number}"), COFFEE, 1));
    }
    assert_eq!(send(&mut port, CONTAINER, manifest("1")), Stage::UnderReview);
    assert!(has_finding(&port, FindingCode::TextUnread));
}

#[test]
fn containers_from_before_the_upgrade_are_joined() {
    let mut port = port_without_scan_budget(Version::V6);
    send(&mut port, CONTAINER, manifest("1"));
    let early = port.external("tos", for_bill(house("H1", RIFLES, 12), Revision::Original));
    assert_eq!(early, Err(RefusalReason::VersionNotActive));
    port.external("admin", ExternalBody::FinishUpgrade { version: Version::V7 })
        .unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::Released);
    send_for_bill(&mut port, house("H1", RIFLES, 12));
    assert!(holds(&port, CONTAINER, RIFLES));
    port.assert_consistent();
}

fn port_with_weighbridge() -> Port {
    let mut port = Port::at_version(Version::NEWEST, None);
    let mut sensors = BTreeSet::from_iter(port.ledger.lane(SCANNING_LANE).unwrap().spec.modalities());
    sensors.insert(Modality::Weighbridge);
    let lane = build::lane(SCANNING_LANE, "north", &Vec::from_iter(sensors));
    port.external("admin", ExternalBody::DefineLane(lane)).unwrap();
    port
}

fn weigh(port: &mut Port, container: &str, measured_kg: u64) -> Stage {
    let detail = detail!(
        "weighing-within-bill",
        measured_kg,
        sigma_kg = 200_u64,
        bound_kg = 20_000_u64
    );
    let finding = Finding::typed(FindingCode::MassUnknown, "gross_mass_g", detail);
    port.pass_with(container, SCANNING_LANE, |evidence| {
        if evidence.modality == Modality::Weighbridge {
            evidence.findings.push(SampleFinding {
                sample: SampleNo(0),
                finding: finding.clone(),
            });
        }
    })
    .unwrap()
}

#[test]
fn the_loads_of_a_bill_may_be_uneven_but_not_exceed_it_together() {
    for (last_kg, stage, state) in [
        (2_500, Stage::Released, CheckState::NotMade(NotMadeReason::NotDeclared)),
        (9_000, Stage::UnderReview, CheckState::Failed),
    ] {
        let mut port = port_with_weighbridge();
        for container in [CONTAINER, CONTAINER_2, CONTAINER_3] {
            send(&mut port, container, sharing(20));
        }
        assert_eq!(weigh(&mut port, CONTAINER, 15_000), Stage::Released);
        port.depart(CONTAINER).unwrap();
        assert_eq!(weigh(&mut port, CONTAINER_2, 3_000), Stage::Released);
        assert_eq!(
            [weigh(&mut port, CONTAINER_3, last_kg), port.stage(CONTAINER_2)],
            [stage; 2]
        );
        let checks = port.ledger.checks(&port.case(CONTAINER_3));
        assert_eq!(
            checks.iter().find(|check| check.kind == CheckKind::Mass).unwrap().state,
            state
        );
        port.assert_consistent();
    }
}

#[test]
fn a_plans_mass_is_limited_by_the_bill_and_by_the_other_goods_in_the_container() {
    for has_other_goods in [false, true] {
        let (mut port, mut other) = (
            port_without_scan_budget(Version::NEWEST),
            house_manifest("1", "H9", "1806", 18),
        );
        other.routing.bills[0].number = "B-9".parse().unwrap();
        send(&mut port, CONTAINER, sharing(8));
        if has_other_goods {
            send(&mut port, CONTAINER, other);
        }
        let stage = send(&mut port, CONTAINER, inbound("1", stowage_plan("P", 24)));
        assert_eq!(stage == Stage::Released, has_other_goods);
        assert_eq!(has_finding(&port, FindingCode::PlanDiffers), !has_other_goods);
        port.assert_consistent();
    }
}

#[test]
fn an_impossible_mass_is_reported_and_an_officer_reads_it_after_a_weighing() {
    let mut port = port_with_weighbridge();
    let mut request = declaration(CONTAINER, "north", cuscar("M", COFFEE, 115));
    port.ledger.discard_impossible_mass(&mut request);
    port.external("tos", request).unwrap();
    port.profile_and_select(CONTAINER);
    assert!(has_finding(&port, FindingCode::MassImpossible));
    assert_eq!(port.case(CONTAINER).manifest.declared_mass_g(), None);
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::UnderReview));
    let mut flat_rack = Manifest {
        size_type: "42P3".into(),
        ..cuscar("M", COFFEE, 48)
    };
    assert_eq!(flat_rack.discard_impossible_mass(), None);
}

#[test]
fn amending_to_an_impossible_mass_revokes_the_release() {
    let mut port = port_with_weighbridge();
    send(&mut port, CONTAINER, manifest("1"));
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Released));
    let mut request = ExternalBody::Document(DocumentCommand::Declare {
        announcement: announcement(Manifest {
            gross_mass_g: Some(115_000_000),
            ..manifest("1")
        }),
        revision: Revision::Replacement,
    });
    port.ledger.discard_impossible_mass(&mut request);
    port.external("tos", request).unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::UnderReview);
    port.assert_consistent();
}

const TILES: &str = "690721";

fn carrying(code: &str) -> Manifest {
    let mut master = manifest("1");
    master.goods[0].commodity_code = code.into();
    master
}

fn entry_for_master(code: &str, tonnes: u64) -> Manifest {
    let mut entry = house("E1", code, tonnes);
    entry.document.as_mut().unwrap().format = "wco-dm/3.6".into();
    entry.routing.bills.truncate(1);
    entry
}

#[test]
fn joined_goods_explain_carbon_dioxide_only_in_a_container_that_must_hold_them() {
    let containers = [CONTAINER, CONTAINER_2, CONTAINER_3];
    for (count, tonnes, explains) in [(1, 5, true), (2, 5, false), (2, 24, true), (3, 24, false)] {
        for position in 0..=count {
            let (mut port, mut fruit) = (port_without_scan_budget(Version::NEWEST), house("H1", "", tonnes));
            fruit.goods[0].description = "FRESH BANANAS".into();
            for container in &containers[..position] {
                send(&mut port, container, carrying(TILES));
            }
            send_for_bill(&mut port, fruit);
            for container in &containers[position..count] {
                send(&mut port, container, carrying(TILES));
            }
            for case in containers[..count].iter().map(|container| port.case(container)) {
                let words = words_explaining_carbon_dioxide(&case.manifest);
                assert_eq!(
                    (case.manifest.goods.len(), !words.is_empty()),
                    (2, explains),
                    "{count} {tonnes} {position}"
                );
            }
            port.assert_consistent();
        }
    }
}

#[test]
fn a_further_container_revokes_a_release_that_joined_goods_explained() {
    for (is_explained, stage) in [(true, Stage::UnderReview), (false, Stage::Released)] {
        let mut port = port_with_weighbridge();
        send_for_bill(&mut port, house("H1", TILES, 5));
        send(&mut port, CONTAINER, manifest("1"));
        let passed = port.pass_with(CONTAINER, SCANNING_LANE, |evidence| {
            evidence.findings.extend(is_explained.then(|| SampleFinding {
                sample: SampleNo(0),
                finding: Finding::typed(FindingCode::NaturalExplained, "gamma", detail!("gamma-consistent")),
            }));
        });
        assert_eq!(passed, Ok(Stage::Released));
        send(&mut port, CONTAINER_2, manifest("1"));
        assert_eq!(port.stage(CONTAINER), stage);
        port.assert_consistent();
    }
}

#[test]
fn a_declaration_of_part_of_a_bill_does_not_contradict_its_other_containers() {
    for (code, tonnes, stage) in [
        (TILES, 12, Stage::Released),
        (TILES, 24, Stage::Queued),
        (RIFLES, 12, Stage::Queued),
    ] {
        for has_left in [false, true] {
            let mut port = port_without_scan_budget(Version::NEWEST);
            send(&mut port, CONTAINER, manifest("1"));
            send(&mut port, CONTAINER_2, carrying(TILES));
            if has_left {
                port.depart(CONTAINER_2).unwrap();
            }
            send_for_bill(&mut port, entry_for_master(code, tonnes));
            assert_eq!(port.profile_and_select(CONTAINER), stage, "{code} {tonnes} {has_left}");
            assert_eq!(
                blockers(&port, CONTAINER).contains(&Blocker::Contradiction),
                stage == Stage::Queued
            );
            assert_eq!(port.case(CONTAINER).manifest.parties.len(), 1);
            port.assert_consistent();
        }
    }
}

pub(super) fn alarm_count_after(port: &mut Port, hours: u64) -> usize {
    let deadlines = Deadlines {
        manifest_ms: DAY_MS,
        storage_ms: 90 * DAY_MS,
    };
    let now = port.ledger.now().plus_millis(hours * DAY_MS / 24);
    for change in alarm_changes(&port.ledger, deadlines, now) {
        port.cluster(change).unwrap();
    }
    port.ledger
        .alarms()
        .iter()
        .filter(|(key, _)| key.kind() == "manifest")
        .count()
}

pub(super) fn under(bill: &str, mut manifest: Manifest) -> Manifest {
    manifest.routing.bills[0].number = bill.parse().unwrap();
    manifest.join_by_bill(bill.parse().unwrap());
    manifest
}

#[test]
fn a_bill_that_its_vessels_manifest_lacks_has_an_alarm_until_it_arrives() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    for number in ["H1", "H2"] {
        send_for_bill(&mut port, under("LINE260001", house(number, COFFEE, 6)));
    }
    assert_eq!(alarm_count_after(&mut port, 2), 0);
    send(&mut port, CONTAINER, manifest("1"));
    assert_eq!([0, 2].map(|hours| alarm_count_after(&mut port, hours)), [0, 1]);
    let mut master = manifest("1");
    master.routing.bills[0].number = "LINE260001".parse().unwrap();
    send(&mut port, CONTAINER_2, master);
    assert_eq!(alarm_count_after(&mut port, 2), 0);
    port.depart(CONTAINER_2).unwrap();
    port.wait(40 * DAY_MS);
    send(&mut port, CONTAINER_3, manifest("2"));
    assert_eq!(alarm_count_after(&mut port, 2), 0, "the cargo outlives the visit");
    port.assert_consistent();
}

#[test]
fn overdue_bills_have_few_alarms_and_break_bulk_has_none() {
    let mut port = port_without_scan_budget(Version::NEWEST);
    send_for_bill(&mut port, under("B-1", manifest("1")));
    send_for_bill(&mut port, entry_for_master(COFFEE, 12));
    assert_eq!(alarm_count_after(&mut port, 25), 0);
    for number in 0..25 {
        send_for_bill(&mut port, under(&format!("X-{number}"), house("H1", COFFEE, 1)));
    }
    assert_eq!(
        [23, 25, 26].map(|hours| alarm_count_after(&mut port, hours)),
        [0, 20, 20]
    );
    port.assert_consistent();
}
