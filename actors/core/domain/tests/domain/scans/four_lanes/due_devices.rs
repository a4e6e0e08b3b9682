//! A container that is seen on a lane stays until each of the lane's devices has measured it, under every policy.

use portcullis_domain::command::VisitCommand;
use portcullis_domain::explanation::Status;
use portcullis_domain::visit::{Agency, StopKey, StopTarget};

use super::*;
use crate::selection::port::NOTE;

const WAIT: Option<Instruction> = Some(Instruction::Wait);

/// A site whose policy requires only the X-ray, or releases everything on its documents.
fn site_at(version: Version, transport: Transport, is_released_on_documents: bool) -> Site {
    let mut site = Site::at_version(version, transport);
    site.change_policy(|policy| {
        policy.image_review = None;
        policy.required.retain(|item| item.modality == Radiography);
        policy.selection = is_released_on_documents.then(|| SelectionPolicy::with_budget(0));
    });
    site.declare_default_cargo(CONTAINER);
    site
}

fn site(transport: Transport, is_released_on_documents: bool) -> Site {
    site_at(Version::NEWEST, transport, is_released_on_documents)
}

fn without(sensor: Modality) -> Load {
    Load {
        failed_sensor: Some(sensor),
        ..Load::default()
    }
}

/// Drives through the lane, and waits until a missing record is overdue.
fn drive_without(site: &mut Site, sensor: Modality) {
    site.drive_with(&[CONTAINER], without(sensor));
    site.advance(6 * MINUTE_MS);
}

fn must_scan_again(site: &Site) -> bool {
    matches!(site.instruction(CONTAINER), Some(Instruction::ScanAgain(_)))
}

#[test]
fn a_truck_without_a_devices_record_is_scanned_again_and_needs_no_officer() {
    for &transport in ALL_TRANSPORTS {
        for sensor in [Radiation, Weighbridge] {
            for is_released_on_documents in [false, true] {
                let mut site = site(transport, is_released_on_documents);
                drive_without(&mut site, sensor);
                assert!(
                    must_scan_again(&site),
                    "{transport:?} {sensor} {is_released_on_documents}"
                );
                assert_eq!(release_blockers(&site, CONTAINER), [Blocker::MissingEvidence]);
                site.assert_no_officer_work();
                let headline = headline(&site.case(CONTAINER), None, HeadlineAudience::Customs);
                assert_eq!((headline.status, headline.control), (Status::AwaitingScan, None));

                site.drive(CONTAINER);
                assert!(
                    site.may_leave(CONTAINER),
                    "{transport:?} {sensor} {is_released_on_documents}"
                );
                site.assert_no_officer_work();
                site.assert_consistent();
            }
        }
    }
}

#[test]
fn a_released_container_waits_from_its_first_record_until_its_ticket_is_compared() {
    for is_overweight in [false, true] {
        let mut site = site(Transport::Files, true);
        let load = Load {
            is_overweight,
            ..Load::default()
        };
        let now = site.now;
        for sensor in [Radiography, Radiation, Weighbridge] {
            site.write_record(
                sensor,
                if sensor == Weighbridge { &[] } else { &[CONTAINER] },
                now,
                load,
            );
            site.run_actors();
            assert_eq!(site.instruction(CONTAINER), WAIT);
            site.assert_no_officer_work();
        }
        site.advance(JOIN_WAIT_MS);
        let expected: &[bool] = if is_overweight {
            &[false, true, false]
        } else {
            &[false, true, false, true]
        };
        assert_eq!(site.clearances(CONTAINER), expected);
        site.assert_consistent();
    }
}

#[test]
fn a_late_record_releases_a_truck_that_was_to_be_scanned_again() {
    for is_released_on_documents in [false, true] {
        let mut site = site(Transport::Files, is_released_on_documents);
        drive_without(&mut site, Radiation);
        let passed_at = site.case(CONTAINER).scans[0].scan.captured_at;
        site.write_record(Radiation, &[], passed_at, Load::default());
        site.advance(JOIN_WAIT_MS);
        assert!(site.may_leave(CONTAINER));
        site.assert_consistent();
    }
}

#[test]
fn a_second_failure_goes_to_two_officers_whose_release_stands() {
    for &transport in ALL_TRANSPORTS {
        let mut site = site(transport, false);
        drive_without(&mut site, Weighbridge);
        drive_without(&mut site, Weighbridge);
        assert_eq!(site.instruction(CONTAINER), WAIT, "{transport:?}");
        assert_eq!(site.cases_awaiting_officer(), [CONTAINER]);
        for (officer, may_leave) in [("ana", false), ("ben", true)] {
            site.release(officer, CONTAINER, false).unwrap();
            assert_eq!(site.may_leave(CONTAINER), may_leave);
        }
        drive_without(&mut site, Weighbridge);
        assert!(site.may_leave(CONTAINER));
        site.assert_consistent();
    }
}

#[test]
fn an_officers_release_covers_no_check_that_is_lost_later() {
    let mut site = site(Transport::Files, true);
    site.drive(CONTAINER);
    site.adjudicate(CONTAINER, Ruling::Hold).unwrap();
    site.adjudicate(CONTAINER, Ruling::Release).unwrap();
    assert!(site.may_leave(CONTAINER));
    let passed_at = site.case(CONTAINER).scans[0].scan.captured_at;
    site.write_record(
        Radiography,
        &[OTHER_CONTAINER],
        passed_at.plus_millis(12_000),
        Load::default(),
    );
    site.advance(6 * MINUTE_MS);
    assert!(release_blockers(&site, CONTAINER).contains(&Blocker::MissingEvidence));
    site.assert_consistent();
}

#[test]
fn a_truck_goes_to_officers_while_every_lane_is_closed() {
    let mut site = site(Transport::Files, true);
    drive_without(&mut site, Radiation);
    LANES.into_iter().for_each(|lane| site.set_lane_open(lane, false));
    assert_eq!(site.cases_awaiting_officer(), [CONTAINER]);
}

#[test]
fn a_scan_waiver_spares_the_x_ray_and_no_other_device() {
    for is_released_on_documents in [false, true] {
        for has_portal_record in [false, true] {
            let mut site = site(Transport::Files, is_released_on_documents);
            site.declare_default_cargo(OTHER_CONTAINER);
            waivers::waive(
                &mut site,
                &[if is_released_on_documents {
                    OTHER_CONTAINER
                } else {
                    CONTAINER
                }],
            );
            let now = site.now;
            site.write_record(Weighbridge, &[CONTAINER], now, Load::default());
            if has_portal_record {
                site.write_record(Radiation, &[], now, Load::default());
            }
            site.advance(6 * MINUTE_MS);
            assert_eq!(site.may_leave(CONTAINER), has_portal_record);
            site.assert_consistent();
        }
    }
}

#[test]
fn excess_mass_after_a_scan_waiver_takes_two_officers() {
    let mut site = site(Transport::Files, false);
    waivers::waive(&mut site, &[CONTAINER]);
    let now = site.now;
    site.write_record(Radiation, &[CONTAINER], now, Load::default());
    site.write_record(Weighbridge, &[CONTAINER], now, vehicles::ticket(24, true));
    site.advance(JOIN_WAIT_MS);
    for (officer, may_leave) in [("ana", false), ("ben", true)] {
        site.release(officer, CONTAINER, false).unwrap();
        assert_eq!(site.may_leave(CONTAINER), may_leave);
    }
}

#[test]
fn the_weighbridge_is_not_due_without_a_declared_mass() {
    let (mut site, mut manifest) = (site(Transport::Files, false), cuscar(OTHER_CONTAINER, "090111", 12));
    (manifest.gross_mass_g, manifest.goods[0].gross_mass_g) = (None, None);
    site.declare(OTHER_CONTAINER, manifest);
    site.drive_with(&[OTHER_CONTAINER], without(Weighbridge));
    site.advance(2 * MINUTE_MS);
    assert!(site.may_leave(OTHER_CONTAINER));
}

#[test]
fn records_that_name_one_container_of_a_trailer_count_for_both() {
    let mut site = site(Transport::Files, false);
    site.declare_default_cargo(OTHER_CONTAINER);
    let now = site.now;
    site.write_record(Radiography, &[CONTAINER, OTHER_CONTAINER], now, Load::default());
    for sensor in [Radiation, Weighbridge] {
        site.write_record(sensor, &[CONTAINER], now, Load::default());
    }
    site.advance(JOIN_WAIT_MS);
    assert!(site.may_leave(CONTAINER) && site.may_leave(OTHER_CONTAINER));
    site.assert_consistent();
}

#[test]
fn a_test_of_the_portal_stops_no_truck_that_has_its_own_record() {
    let mut site = site(Transport::Files, false);
    let source = Load {
        has_radiation_source: true,
        ..Load::default()
    };
    let now = site.now;
    let alarm = site.write_record(Radiation, &[], now, source);
    site.drive(CONTAINER);
    site.advance(3 * MINUTE_MS);
    assert!(site.may_leave(CONTAINER));
    assert_eq!(site.cases_awaiting_officer(), [alarm.named.to_string()]);
    assert!(!alarms(&mut site).contains(&format!("radiation:{CONTAINER}")));
    site.assert_consistent();
}

#[test]
fn an_x_ray_that_repeats_the_previous_number_stops_only_the_new_truck() {
    let mut site = site(Transport::Files, false);
    site.install(LANE, Ocr);
    site.declare_default_cargo(OTHER_CONTAINER);
    for number in [CONTAINER, OTHER_CONTAINER] {
        site.advance(2 * MINUTE_MS);
        let now = site.now;
        site.same_plate = vec![site.write_record(Ocr, &[number], now, Load::default()).id];
        site.write_record(Radiography, &[CONTAINER], now, Load::default());
        site.write_record(Radiation, &[], now, Load::default());
        site.write_record(Weighbridge, &[], now, Load::default());
        site.advance(JOIN_WAIT_MS);
    }
    site.advance(6 * MINUTE_MS);
    assert_eq!(site.clearances(CONTAINER), [false, true]);
    assert!(!site.may_leave(OTHER_CONTAINER));
    site.assert_no_officer_work();
    site.assert_consistent();
}

#[test]
fn nothing_is_released_on_an_alignment_that_lags_behind_the_lanes_records() {
    let mut site = site(Transport::Files, false);
    site.all_records_numbered = true;
    let now = site.now;
    for sensor in SENSORS {
        site.write_record(sensor, &[CONTAINER], now, Load::default());
    }
    site.lanes_are_stalled = true;
    let mut stale = None;
    for _ in 0..2 {
        stale = site.ledger.alignment_due(LANE, site.now);
        site.write_record(Radiation, &[], now, Load::default());
        let task = site.ledger.records_to_interpret(LANE).next().unwrap();
        site.interpret(LANE, task).unwrap();
    }
    let (no, lane) = (site.case(CONTAINER).no, ActorKey::Lane(LANE));
    assert_eq!(site.actor(lane, stale.unwrap()).err(), Some(RefusalReason::StalePlan));
    assert_eq!(site.conclude(no).unwrap_err().reason, RefusalReason::EvidenceChanged);
    site.run_actors();
    assert!(site.may_leave(CONTAINER));
    site.assert_consistent();
}

#[test]
fn lifting_a_hold_releases_nothing_while_the_alignment_lags() {
    for has_radiation_source in [false, true] {
        let mut site = site(Transport::Files, false);
        let key = StopKey {
            agency: Agency::Police,
            target: StopTarget::Container(id(CONTAINER)),
        };
        site.drive(CONTAINER);
        let place = VisitCommand::PlaceStop {
            key: key.clone(),
            note: NOTE,
        };
        site.external("pia", ExternalBody::Visit(place)).unwrap();
        site.lanes_are_stalled = true;
        let load = Load {
            has_radiation_source,
            ..Load::default()
        };
        let passed_at = site.case(CONTAINER).scans[0].scan.captured_at;
        site.write_record(Radiation, &[], passed_at.plus_millis(2_000), load);
        let task = site.ledger.records_to_interpret(LANE).next().unwrap();
        site.interpret(LANE, task).unwrap();
        for officer in ["pia", "paul"] {
            let (key, reason) = (key.clone(), "resolved".to_owned());
            let lift = VisitCommand::LiftStop { key, reason };
            site.external(officer, ExternalBody::Visit(lift)).unwrap();
        }
        assert_eq!(site.clearances(CONTAINER), [false, true, false]);
        site.advance(JOIN_WAIT_MS);
        let releases = site.clearances(CONTAINER).into_iter().filter(|may_leave| *may_leave);
        assert_eq!(releases.count(), if has_radiation_source { 1 } else { 2 });
        site.assert_consistent();
    }
}

#[test]
fn the_upgrade_revokes_no_release_and_completes_the_joins_in_flight() {
    let mut site = site_at(Version::V7, Transport::Files, false);
    drive_without(&mut site, Radiation);
    assert!(site.may_leave(CONTAINER));
    site.declare_default_cargo(OTHER_CONTAINER);
    let now = site.now;
    for sensor in SENSORS {
        site.write_record(
            sensor,
            if sensor == Radiography { &[OTHER_CONTAINER] } else { &[] },
            now,
            Load::default(),
        );
    }
    let finish = ExternalBody::FinishUpgrade { version: Version::V8 };
    site.external("admin", finish).unwrap();
    site.advance(JOIN_WAIT_MS);
    assert_eq!(site.clearances(CONTAINER), [false, true]);
    assert_eq!(site.conclusion_sensors(OTHER_CONTAINER), SENSORS);
    site.assert_consistent();
}

#[test]
fn a_backlog_beyond_the_work_bound_is_aligned_in_parts() {
    let mut site = site(Transport::Files, false);
    command(&mut site, ScanCommand::Remove(scanner_name(LANE, Weighbridge)));
    let (start, numbers) = (site.now, Vec::from_iter((0..260).map(container)));
    site.wait(5 * HOUR_MS);
    site.lanes_are_stalled = true;
    for (truck, number) in (0..).zip(&numbers) {
        let announcement = build::announcement(id(number), TERMINAL, cuscar(number, "090111", 12));
        site.external("tos", ExternalBody::Announce(announcement)).unwrap();
        let at = start.plus_millis(truck * 65_000);
        site.write_record(Radiography, &[number], at, Load::default());
        site.write_record(Radiation, &[], at, Load::default());
    }
    while let Some(task) = Vec::from_iter(site.ledger.records_to_interpret(LANE).take(1)).pop() {
        site.interpret(LANE, task).unwrap();
    }
    site.advance(JOIN_WAIT_MS);
    assert_eq!(
        Vec::from_iter(numbers.iter().filter(|number| !site.may_leave(number))),
        [""; 0]
    );
}

#[test]
fn alignment_encodings_are_stable() {
    let mut site = site(Transport::Files, true);
    site.drive(CONTAINER);
    let of_kind = |kind: &str| {
        let leaf = site.leaves.iter().rfind(|leaf| leaf.event.kind() == kind);
        (kind.to_owned(), leaf.unwrap().clone())
    };
    let leaves = ["records_aligned", "checks_changed"].map(of_kind);
    site.compare_golden(Version::V8, "alignment-leaves.hex", &leaves);
    let mut commands = site.commands.iter();
    let command = commands.rfind(|sent| sent.body.required_version() == Version::V8);
    let commands = [("align".to_owned(), command.unwrap().clone())];
    site.compare_golden(Version::V8, "alignment-commands.hex", &commands);
}
