//! A record counts for the vehicle that passed, whatever number or instant it carries.

use portcullis_domain::scan::{TimeSpan, VehicleClues};
use portcullis_domain::targeting::Action;

use super::waivers::{lift_police_hold, place_police_hold, waive};
use super::*;

const UNANNOUNCED: &str = "CSQU3054383";

/// A record on [`LANE`]: its sensor, numbers, time in seconds and load.
type Record<'a> = (Modality, &'a [&'a str], u64, Load);

fn clean() -> Load {
    Load::default()
}

fn source() -> Load {
    Load {
        has_radiation_source: true,
        ..clean()
    }
}

pub(super) fn ticket(payload_t: u32, is_overweight: bool) -> Load {
    Load {
        is_overweight,
        clues: Some(VehicleClues {
            payload_kg: Some(payload_t * 1000),
            ..Default::default()
        }),
        ..clean()
    }
}

fn lasting(seconds: u32, mut load: Load) -> Load {
    load.clues.get_or_insert_default().span = TimeSpan {
        before_ms: 0,
        after_ms: seconds * 1000,
    };
    load
}

/// A lane with a camera, on which only the X-ray is required or due.
fn empty_site(is_released_on_documents: bool) -> Site {
    let mut site = Site::without_image_review();
    site.install(LANE, Ocr);
    [Ocr, Radiation, Weighbridge]
        .into_iter()
        .for_each(|sensor| site.make_optional(sensor));
    site.change_policy(|policy| {
        policy.required.retain(|item| item.modality == Radiography);
        policy.selection = is_released_on_documents.then(|| SelectionPolicy::with_budget(0));
    });
    site
}

/// Like [`empty_site`], but both containers are declared with 12 t of goods.
fn site(is_released_on_documents: bool) -> Site {
    let mut site = empty_site(is_released_on_documents);
    site.declare_default_cargo(CONTAINER);
    site.declare_default_cargo(OTHER_CONTAINER);
    site
}

/// Checks the outcome of `records`, delivered in their order and in reverse.
fn check(is_released_on_documents: bool, records: &[Record<'_>], outcome: impl Fn(&mut Site)) {
    check_in_order(is_released_on_documents, records, &outcome);
    let reversed = Vec::from_iter(records.iter().rev().copied());
    check_in_order(is_released_on_documents, &reversed, &outcome);
}

/// The weighbridge is due if `records` has a ticket.
fn check_in_order(is_released_on_documents: bool, records: &[Record<'_>], outcome: impl Fn(&mut Site)) {
    let mut site = site(is_released_on_documents);
    if records.iter().any(|record| record.0 == Weighbridge) {
        site.change_duty(Weighbridge, DutyChange::MakeDue);
    }
    let start = site.now;
    site.wait(records.iter().map(|record| record.2).max().unwrap() * 1000);
    for &(sensor, numbers, second, load) in records {
        site.write_record(sensor, numbers, start.plus_millis(second * 1000), load);
        site.run_actors();
    }
    (0..4).for_each(|_| site.advance(JOIN_WAIT_MS));
    outcome(&mut site);
    site.assert_consistent();
}

fn has_radiation_alarm(site: &mut Site, container: &str) -> bool {
    release_blockers(site, container).contains(&Blocker::Radiation)
        && alarms(site).contains(&format!("radiation:{container}"))
}

#[test]
fn alarm_stops_a_truck_that_waited_before_the_x_ray_even_if_it_gets_the_next_trucks_record() {
    for wait_s in [50, 1200] {
        let records: [Record<'_>; 4] = [
            (Radiation, &[], 0, source()),
            (Radiation, &[], wait_s, clean()),
            (Radiography, &[CONTAINER], wait_s, clean()),
            (Radiography, &[OTHER_CONTAINER], wait_s + 50, clean()),
        ];
        let (mut site, _) = deliver_at(&records.map(|record| (record.2, record)));
        assert!(has_radiation_alarm(&mut site, CONTAINER), "{wait_s}");
    }
}

#[test]
fn record_is_joined_anywhere_in_its_interval() {
    let records: [Record<'_>; 3] = [
        (Radiation, &[], 0, lasting(49, clean())),
        (Weighbridge, &[], 0, lasting(60, ticket(25, true))),
        (Radiography, &[CONTAINER], 49, clean()),
    ];
    check(false, &records, |site| {
        assert_eq!(
            (site.conclusion_sensors(CONTAINER), site.may_leave(CONTAINER)),
            (SENSORS.to_vec(), false)
        );
    });
}

#[test]
fn container_with_a_similar_number_inherits_the_alarm_of_a_misread_one() {
    for portal_numbers in [&[][..], &[MISREAD]] {
        let records: [Record<'_>; 3] = [
            (Ocr, &[MISREAD], 0, clean()),
            (Radiation, portal_numbers, 1, source()),
            (Radiography, &[MISREAD], 5, clean()),
        ];
        check(true, &records, |site| {
            assert!(has_radiation_alarm(site, CONTAINER) && site.may_leave(OTHER_CONTAINER));
            site.release("ana", CONTAINER, false).unwrap();
            assert!(!site.may_leave(CONTAINER));
        });
    }
}

#[test]
fn possible_owner_of_an_image_that_an_analyst_flagged_needs_two_officers() {
    let mut site = Site::new(Transport::Files);
    site.enable_gate_scanning();
    site.declare_default_cargo(CONTAINER);
    let now = site.now;
    site.write_record(Radiography, &[MISREAD], now, clean());
    site.review_image(Suspicious);
    assert!(release_blockers(&site, CONTAINER).contains(&Blocker::SuspiciousImage));
    site.assert_consistent();
}

#[test]
fn conflicting_valid_numbers_release_nothing_until_an_officer_assigns_the_record() {
    let records: [Record<'_>; 2] = [
        (Ocr, &[CONTAINER], 0, clean()),
        (Radiography, &[OTHER_CONTAINER], 5, clean()),
    ];
    check(false, &records, |site| {
        assert!(!site.may_leave(CONTAINER) && !site.may_leave(OTHER_CONTAINER))
    });
    let records: [Record<'_>; 2] = [
        (Ocr, &[CONTAINER], 0, clean()),
        (Radiography, &[UNANNOUNCED], 5, clean()),
    ];
    check(true, &records, |site| {
        assert!(!site.may_leave(CONTAINER));
        site.reassign_first_scan(UNANNOUNCED, CONTAINER);
        site.run_actors();
        assert!(site.may_leave(CONTAINER) && site.cases_awaiting_officer().is_empty());
    });
}

#[test]
fn resolving_a_conflict_restores_no_release_before_the_vehicles_weighing_is_compared() {
    for is_overweight in [true, false] {
        let records: [Record<'_>; 3] = [
            (Ocr, &[CONTAINER], 0, clean()),
            (Weighbridge, &[], 2, ticket(15, is_overweight)),
            (Radiography, &[UNANNOUNCED], 5, clean()),
        ];
        check(true, &records, |site| {
            site.reassign_first_scan(UNANNOUNCED, CONTAINER);
            assert!(!site.may_leave(CONTAINER));
            site.advance(JOIN_WAIT_MS);
            assert_eq!(site.may_leave(CONTAINER), !is_overweight);
        });
    }
}

#[test]
fn first_record_of_a_second_pass_does_not_resolve_a_conflict_of_the_first() {
    let records: [Record<'_>; 4] = [
        (Radiation, &[UNANNOUNCED], 0, clean()),
        (Radiography, &[CONTAINER], 10, clean()),
        (Radiation, &[CONTAINER], 720, clean()),
        (Radiography, &[CONTAINER], 730, clean()),
    ];
    let (site, _) = deliver_at(&records.map(|record| (record.2, record)));
    assert_eq!(site.clearances(CONTAINER), [false, true, false]);
}

#[test]
fn trucks_that_wait_long_between_two_devices_have_no_conflict() {
    let records: [Record<'_>; 4] = [
        (Ocr, &[CONTAINER], 0, clean()),
        (Radiography, &[CONTAINER], 400, clean()),
        (Ocr, &[OTHER_CONTAINER], 410, clean()),
        (Radiography, &[OTHER_CONTAINER], 800, clean()),
    ];
    check(true, &records, |site| {
        assert!(site.may_leave(CONTAINER) && site.may_leave(OTHER_CONTAINER));
    });
}

#[test]
fn plate_reveals_a_conflict_beyond_the_window() {
    for has_same_plate in [true, false] {
        let mut site = site(true);
        site.make_optional(Radiography);
        let now = site.now;
        let read = site.write_record(Ocr, &[CONTAINER], now, clean());
        site.wait(90_000);
        site.same_plate.extend(has_same_plate.then_some(read.id));
        site.write_record(Radiography, &[OTHER_CONTAINER], now.plus_millis(90_000), clean());
        site.advance(3 * MINUTE_MS);
        assert_eq!(
            [CONTAINER, OTHER_CONTAINER].map(|number| site.may_leave(number)),
            [!has_same_plate; 2]
        );
    }
}

#[test]
fn lost_camera_read_of_a_close_truck_is_no_conflict() {
    let records: [Record<'_>; 3] = [
        (Radiography, &[CONTAINER], 0, clean()),
        (Ocr, &[OTHER_CONTAINER], 10, clean()),
        (Radiography, &[OTHER_CONTAINER], 15, clean()),
    ];
    for is_released_on_documents in [true, false] {
        check(is_released_on_documents, &records, |site| {
            assert!(site.may_leave(CONTAINER) && site.may_leave(OTHER_CONTAINER));
            site.assert_no_officer_work();
        });
    }
}

#[test]
fn alarm_counts_for_all_containers_of_its_vehicle() {
    let both = [CONTAINER, OTHER_CONTAINER];
    let trailer: [Record<'_>; 2] = [
        (Radiation, &[OTHER_CONTAINER], 0, source()),
        (Radiography, &both, 5, clean()),
    ];
    let wrong_number: [Record<'_>; 2] = [
        (Radiation, &[UNANNOUNCED], 0, source()),
        (Radiography, &[CONTAINER], 90, clean()),
    ];
    for records in [trailer, wrong_number] {
        check(true, &records, |site| assert!(has_radiation_alarm(site, CONTAINER)));
    }
}

#[test]
fn number_that_one_device_misreads_needs_no_officer_and_loses_no_weighing() {
    for [camera, x_ray] in [[MISREAD, CONTAINER], [CONTAINER, MISREAD]] {
        for is_overweight in [false, true] {
            let records: [Record<'_>; 3] = [
                (Ocr, &[camera], 0, clean()),
                (Weighbridge, &[], 2, ticket(15, is_overweight)),
                (Radiography, &[x_ray], 5, clean()),
            ];
            check(false, &records, |site| {
                assert_eq!(site.may_leave(CONTAINER), !is_overweight);
                assert_eq!(
                    site.cases_awaiting_officer(),
                    Vec::from_iter(is_overweight.then_some(CONTAINER))
                );
            });
        }
    }
}

#[test]
fn assigning_one_misread_record_moves_the_whole_pass() {
    let records: [Record<'_>; 3] = [
        (Ocr, &[MISREAD], 0, clean()),
        (Radiation, &[], 2, clean()),
        (Radiography, &[MISREAD], 5, clean()),
    ];
    check(false, &records, |site| {
        site.reassign_first_scan(MISREAD, CONTAINER);
        (0..4).for_each(|_| site.advance(JOIN_WAIT_MS));
        assert_eq!((site.case(CONTAINER).scans.len(), site.may_leave(CONTAINER)), (3, true));
        site.assert_no_officer_work();
    });
}

#[test]
fn excess_mass_stops_its_truck_although_the_weighing_is_ambiguous() {
    let heavy = ticket(24, true);
    let close: &[Record<'_>] = &[
        (Weighbridge, &[], 0, heavy),
        (Radiography, &[CONTAINER], 3, clean()),
        (Weighbridge, &[], 15, ticket(15, false)),
        (Radiography, &[OTHER_CONTAINER], 18, clean()),
    ];
    let weighed_twice: &[Record<'_>] = &[
        (Weighbridge, &[], 0, heavy),
        (Weighbridge, &[], 25, heavy),
        (Radiography, &[CONTAINER], 28, clean()),
    ];
    let slow: &[Record<'_>] = &[(Weighbridge, &[], 0, heavy), (Radiography, &[CONTAINER], 100, clean())];
    for records in [close, weighed_twice, slow] {
        check(false, records, |site| {
            site.advance(6 * MINUTE_MS);
            let is_sent_round = matches!(site.instruction(CONTAINER), Some(Instruction::ScanAgain(_)));
            assert!(is_sent_round || site.cases_awaiting_officer() == [CONTAINER]);
            assert!(!site.clearances(CONTAINER).contains(&true));
        });
    }
}

#[test]
fn heavy_vehicle_without_a_container_does_not_stop_a_truck_that_has_its_own_weighing() {
    let records: [Record<'_>; 3] = [
        (Weighbridge, &[], 0, ticket(28, true)),
        (Weighbridge, &[], 100, ticket(15, false)),
        (Radiography, &[CONTAINER], 103, clean()),
    ];
    check(false, &records, |site| assert!(site.may_leave(CONTAINER)));
}

#[test]
fn portals_own_alarm_is_a_radiation_alarm_unless_the_goods_explain_its_gamma_rays() {
    let cases = [
        (FindingCode::PortalAlarm, false, true),
        (FindingCode::PortalAlarm, true, true),
        (FindingCode::PortalGammaAlarm, false, true),
        (FindingCode::PortalGammaAlarm, true, false),
    ];
    for (code, is_naturally_radioactive, is_stopped) in cases {
        let load = Load {
            vendor_alarm: Some(code),
            is_naturally_radioactive,
            ..clean()
        };
        for is_released_on_documents in [true, false] {
            check(
                is_released_on_documents,
                &[(Radiation, &[], 0, load), (Radiography, &[CONTAINER], 5, clean())],
                |site| {
                    assert_eq!(
                        (has_radiation_alarm(site, CONTAINER), site.may_leave(CONTAINER)),
                        (is_stopped, !is_stopped)
                    );
                    if !is_stopped {
                        site.assert_no_officer_work();
                    }
                },
            );
        }
    }
}

#[test]
fn certain_join_frees_the_neighbour_and_ends_the_provisional_alarms() {
    for neighbour in [OTHER_CONTAINER, UNANNOUNCED] {
        let records: [Record<'_>; 4] = [
            (Radiation, &[], 0, source()),
            (Radiography, &[CONTAINER], 3, clean()),
            (Radiation, &[], 25, clean()),
            (Radiography, &[neighbour], 28, clean()),
        ];
        check_in_order(false, &records, |site| {
            assert_eq!(site.cases_awaiting_officer(), [CONTAINER]);
            assert_eq!(alarms(site), [format!("radiation:{CONTAINER}")]);
            assert_eq!(site.may_leave(neighbour), neighbour == OTHER_CONTAINER);
        });
    }
}

#[test]
fn assigning_an_alarm_frees_its_other_owners_only_if_that_is_plausible_and_never_in_silence() {
    for (apart_s, is_freed) in [(10, true), (1500, false)] {
        let mut site = site(true);
        let start = site.now;
        site.wait(apart_s * 1000);
        let now = site.now;
        for (number, at) in [(OTHER_CONTAINER, start), (CONTAINER, now)] {
            site.write_record(Radiography, &[number], at, clean());
        }
        let alarm = site.write_record(Radiation, &[], now, source());
        site.reassign_first_scan(alarm.named.as_str(), OTHER_CONTAINER);
        let is_reported = alarms(&mut site).contains(&format!("alone:{OTHER_CONTAINER}"));
        assert_eq!((site.may_leave(CONTAINER), is_reported), (is_freed, is_freed));
        site.assert_consistent();
    }
}

#[test]
fn suspicious_image_with_the_next_trucks_number_stops_the_truck_with_its_plate() {
    let mut site = site(true);
    let now = site.now;
    site.same_plate = vec![site.write_record(Ocr, &[CONTAINER], now, clean()).id];
    site.write_record(
        Radiography,
        &[OTHER_CONTAINER],
        now,
        Load {
            image_weight: Some(CONTRABAND),
            ..clean()
        },
    );
    site.write_record(Ocr, &[OTHER_CONTAINER], now.plus_millis(40_000), clean());
    assert!(!site.may_leave(CONTAINER));
}

#[test]
fn rewriting_a_record_neither_withdraws_its_alarm_nor_undoes_its_join() {
    for (sensor, first, second, may_leave) in [
        (Radiation, &[][..], CONTAINER, false),
        (Radiography, &[MISREAD], MISREAD, true),
    ] {
        let mut site = site(!may_leave);
        let now = site.now;
        site.write_record(Ocr, &[CONTAINER], now, clean());
        let record = site.write_record(sensor, first, now, source());
        (0..4 * usize::from(may_leave)).for_each(|_| site.advance(JOIN_WAIT_MS));
        site.loads.insert(record.id, (vec![sensor], clean()));
        site.submit(
            &Scan {
                revision: Digest([9; 32]),
                ..record
            },
            &[second],
        );
        site.advance(JOIN_WAIT_MS);
        assert_eq!(site.may_leave(CONTAINER), may_leave);
        site.assert_consistent();
    }
}

#[test]
fn similar_number_loses_an_inherited_alarm_with_the_misread_truck() {
    let records: [Record<'_>; 4] = [
        (Radiation, &[], 0, source()),
        (Radiography, &[OTHER_CONTAINER], 3, clean()),
        (Radiation, &[], 25, clean()),
        (Radiography, &[MISREAD], 28, clean()),
    ];
    check_in_order(true, &records, |site| {
        assert!(!has_radiation_alarm(site, CONTAINER) && has_radiation_alarm(site, OTHER_CONTAINER))
    });
}

#[test]
fn goods_that_explain_a_trailers_gamma_rays_free_their_container() {
    let tiles = Load {
        is_naturally_radioactive: true,
        ..clean()
    };
    check(
        true,
        &[
            (Radiation, &[UNANNOUNCED], 0, tiles),
            (Radiography, &[UNANNOUNCED, CONTAINER], 5, clean()),
        ],
        |site| {
            assert!(site.may_leave(CONTAINER));
            site.declare_default_cargo(UNANNOUNCED);
            assert!(site.may_leave(CONTAINER));
        },
    );
}

#[test]
fn many_alarms_leave_room_for_the_next_trucks_records() {
    let mut records = Vec::from_iter((0..40).map(|second| (Radiation, &[][..], second, source())));
    records.push((Radiography, &[CONTAINER], 100, clean()));
    check(false, &records, |site| {
        assert!(has_radiation_alarm(site, CONTAINER) && site.case(CONTAINER).scans.len() < 10)
    });
}

#[test]
fn alarm_counts_for_both_trucks_if_the_devices_disagree_about_their_order() {
    let records: [Record<'_>; 6] = [
        (Radiation, &[], 0, clean()),
        (Ocr, &[OTHER_CONTAINER], 5, clean()),
        (Radiography, &[OTHER_CONTAINER], 10, clean()),
        (Radiation, &[], 40, source()),
        (Ocr, &[CONTAINER], 0, clean()),
        (Radiography, &[CONTAINER], 50, clean()),
    ];
    check(false, &records, |site| assert!(has_radiation_alarm(site, CONTAINER)));
}

#[test]
fn suspicious_image_that_lost_its_record_stops_the_container_of_that_record() {
    let mut site = site(true);
    let now = site.now;
    site.lanes_are_stalled = true;
    let record = site.write_record(Radiography, &[CONTAINER], now, clean());
    site.loads.insert(record.id, (Vec::new(), clean()));
    site.write_record(
        Radiography,
        &[],
        now,
        Load {
            image_weight: Some(CONTRABAND),
            ..clean()
        },
    );
    site.drain_inboxes();
    assert!(site.case(CONTAINER).scans.iter().any(|item| item.scan.is_notice()) && !site.may_leave(CONTAINER));
}

#[test]
fn late_image_without_its_record_stops_the_earlier_container_that_lacks_one_only_if_suspicious() {
    for image_weight in [Some(CONTRABAND), clean().image_weight] {
        let mut site = site(true);
        site.make_optional(Radiography);
        let start = site.now;
        site.lanes_are_stalled = true;
        let record = site.write_record(Radiography, &[CONTAINER], start, clean());
        site.loads.insert(record.id, (Vec::new(), clean()));
        site.lanes_are_stalled = false;
        site.drain_inboxes();
        site.wait(200_000);
        let now = site.now;
        let image = site.write_record(
            Radiography,
            &[],
            now,
            Load {
                image_weight,
                ..clean()
            },
        );
        site.advance(JOIN_WAIT_MS);
        let is_clean = image_weight != Some(CONTRABAND);
        assert_eq!(site.may_leave(CONTAINER), is_clean);

        let (inspection, reason) = (site.case(image.named.as_str()).no, "gone".to_owned());
        let close = portcullis_domain::command::VisitCommand::Close { inspection, reason };
        site.external("ana", ExternalBody::Visit(close)).unwrap();
        site.wait(100_000);
        let now = site.now;
        site.write_record(Radiography, &[OTHER_CONTAINER], now, clean());
        assert_eq!(site.may_leave(CONTAINER), is_clean, "after the image's case has ended");
        assert!(site.may_leave(OTHER_CONTAINER));
        site.assert_consistent();
    }
}

#[test]
fn excess_mass_is_not_explained_by_another_containers_number_or_repeated_weighing() {
    let (heavy, usual) = (ticket(24, true), ticket(15, false));
    let trailer: &[Record<'_>] = &[
        (Weighbridge, &[OTHER_CONTAINER], 0, heavy),
        (Radiography, &[CONTAINER, OTHER_CONTAINER], 3, clean()),
    ];
    let repeated: &[Record<'_>] = &[
        (Weighbridge, &[], 0, usual),
        (Radiography, &[OTHER_CONTAINER], 20, clean()),
        (Weighbridge, &[], 25, usual),
        (Weighbridge, &[], 35, heavy),
        (Radiography, &[CONTAINER], 38, clean()),
    ];
    for records in [trailer, repeated] {
        check(false, records, |site| assert!(!site.may_leave(CONTAINER)));
    }
}

#[test]
fn released_container_waits_until_its_misread_pass_is_compared_with_its_documents() {
    for is_overweight in [false, true] {
        check(
            true,
            &[
                (Weighbridge, &[], 0, ticket(15, is_overweight)),
                (Radiography, &[MISREAD], 3, clean()),
            ],
            |site| assert_waits_for_misread_pass(site, is_overweight),
        );
    }
}

/// Drives an overweight or compliant truck through the lane, with its number read as [`MISREAD`].
fn drive_misread(site: &mut Site, is_overweight: bool) {
    let now = site.now;
    site.write_record(Weighbridge, &[], now, ticket(15, is_overweight));
    site.write_record(Radiography, &[MISREAD], now, clean());
    (0..4).for_each(|_| site.advance(JOIN_WAIT_MS));
}

/// Checks that [`CONTAINER`] stays until its misread pass is assigned, and afterwards only if it is overweight.
fn assert_waits_for_misread_pass(site: &mut Site, is_overweight: bool) {
    assert!(!site.may_leave(CONTAINER));
    site.reassign_first_scan(MISREAD, CONTAINER);
    site.advance(JOIN_WAIT_MS);
    assert_eq!(site.may_leave(CONTAINER), !is_overweight);
    site.assert_consistent();
}

#[test]
fn container_that_is_announced_after_its_misread_pass_is_not_released_before_the_comparison() {
    for is_overweight in [false, true] {
        let mut site = empty_site(true);
        drive_misread(&mut site, is_overweight);
        site.declare_default_cargo(CONTAINER);
        site.declare_default_cargo(OTHER_CONTAINER);
        assert!(site.may_leave(OTHER_CONTAINER));
        assert_eq!(site.clearances(CONTAINER), [false]);
        assert_waits_for_misread_pass(&mut site, is_overweight);
    }
}

#[test]
fn container_that_was_on_hold_during_its_misread_pass_still_waits_for_the_comparison() {
    for is_overweight in [false, true] {
        let mut site = site(true);
        place_police_hold(&mut site, CONTAINER);
        drive_misread(&mut site, is_overweight);
        lift_police_hold(&mut site, CONTAINER);
        assert_waits_for_misread_pass(&mut site, is_overweight);
    }
}

#[test]
fn container_whose_scan_is_waived_after_its_misread_pass_waits_for_the_comparison() {
    for (is_overweight, is_selected) in [(false, false), (true, false), (false, true), (true, true)] {
        let mut site = site(is_selected);
        if is_selected {
            site.refer(CONTAINER, Channel::Scan).unwrap();
        }
        drive_misread(&mut site, is_overweight);
        assert_eq!(release_blockers(&site, CONTAINER), [Blocker::Scan]);
        let inspection = site.case(CONTAINER).no;
        if is_selected {
            site.approve_by_two_officers(&Action::Waive { inspection }).unwrap();
        } else {
            waive(&mut site, &[CONTAINER, OTHER_CONTAINER]);
        }
        assert!(site.may_leave(OTHER_CONTAINER));
        assert_waits_for_misread_pass(&mut site, is_overweight);
    }
}

#[test]
fn record_of_an_earlier_pass_does_not_stand_in_for_a_misread_one() {
    let mut site = site(true);
    site.make_optional(Radiography);
    let now = site.now;
    site.write_record(Radiation, &[CONTAINER], now, clean());
    site.advance(120 * MINUTE_MS);
    assert!(site.may_leave(CONTAINER));
    drive_misread(&mut site, true);
    assert_waits_for_misread_pass(&mut site, true);
}

#[test]
fn misread_weighing_waits_for_documents_that_are_hours_late() {
    let mut site = empty_site(true);
    let now = site.now;
    site.write_record(Weighbridge, &[MISREAD], now, ticket(15, true));
    (0..3).for_each(|_| site.advance(60 * MINUTE_MS));
    assert!(!site.ledger.has_lapsed(&site.case(MISREAD), site.now));
    site.declare_default_cargo(CONTAINER);
    assert_waits_for_misread_pass(&mut site, true);
}

#[test]
fn misread_pass_does_not_stop_a_container_under_a_policy_that_scans_all() {
    for &transport in ALL_TRANSPORTS {
        let mut site = Site::new(transport);
        site.change_policy(|policy| policy.image_review = None);
        site.add_rule("CO", Channel::Scan).unwrap();
        site.install(LANES[1], Ocr);
        let now = site.now;
        site.write_record_on(LANES[1], Ocr, &[MISREAD], now, clean());
        site.advance(30 * MINUTE_MS);
        site.declare_default_cargo(CONTAINER);
        site.drive(CONTAINER);
        assert_eq!(release_blockers(&site, CONTAINER), [], "{transport:?}");
        assert!(site.case(MISREAD).is_unidentified());
        site.assert_consistent();
    }
}

#[test]
fn excess_mass_also_stops_the_truck_that_a_shifted_clock_leaves_without_a_weighing() {
    let records: [Record<'_>; 4] = [
        (Weighbridge, &[], 0, ticket(15, false)),
        (Radiography, &[OTHER_CONTAINER], 48, clean()),
        (Weighbridge, &[], 50, ticket(24, true)),
        (Radiography, &[CONTAINER], 98, clean()),
    ];
    check(false, &records, |site| assert!(!site.may_leave(CONTAINER)));
}

#[test]
fn excess_mass_stops_its_truck_although_the_ticket_has_a_misread_number_and_a_wrong_time() {
    for number in [MISREAD, &CONTAINER[..10], &CONTAINER[..9]] {
        for (ticket_s, truck_s) in [(0, 45), (45, 0), (0, 600), (0, 4200)] {
            for (payload_t, is_overweight) in [(15, false), (24, true)] {
                let records: [Record<'_>; 3] = [
                    (Ocr, &[CONTAINER], truck_s, clean()),
                    (Weighbridge, &[number], ticket_s, ticket(payload_t, is_overweight)),
                    (Radiography, &[CONTAINER], truck_s + 5, clean()),
                ];
                check(false, &records, |site| {
                    site.advance(6 * MINUTE_MS);
                    let instruction = site.instruction(CONTAINER);
                    let is_sent_round = matches!(instruction, Some(Instruction::ScanAgain(_)));
                    assert!(
                        site.may_leave(CONTAINER) != is_overweight
                            || (is_sent_round && (truck_s >= 600 || number.len() < 10)),
                        "{number} at {ticket_s} s, truck at {truck_s} s"
                    );
                });
            }
        }
    }
}

#[test]
fn neighbours_misread_ticket_does_not_hide_excess_mass() {
    let records: [Record<'_>; 4] = [
        (Weighbridge, &[&OTHER_CONTAINER[..10]], 0, ticket(15, false)),
        (Weighbridge, &[&CONTAINER[..10]], 25, ticket(24, true)),
        (Radiography, &[OTHER_CONTAINER], 48, clean()),
        (Radiography, &[CONTAINER], 73, clean()),
    ];
    check(false, &records, |site| assert!(!site.may_leave(CONTAINER)));
}

#[test]
fn mass_beyond_a_whole_bill_stops_its_truck_although_the_ticket_cannot_be_joined() {
    for (payload_t, is_overweight) in [(15, false), (37, true)] {
        let (mut site, number) = (site(false), container(1));
        let mut manifest = cuscar(&number, "090111", 12);
        (manifest.gross_mass_g, manifest.goods[0].gross_mass_g) = (None, None);
        manifest.share_mass(None, 24_000_000);
        site.declare(&number, manifest);
        let start = site.now;
        site.wait(48_000);
        site.write_record(Weighbridge, &[], start, ticket(payload_t, is_overweight));
        site.write_record(Radiography, &[&number], start.plus_millis(48_000), clean());
        (0..4).for_each(|_| site.advance(JOIN_WAIT_MS));
        assert_eq!(site.may_leave(&number), !is_overweight);
    }
}

#[test]
fn policy_needs_as_many_officers_for_a_possible_owner_as_for_the_image() {
    check(
        true,
        &[(
            Radiography,
            &[MISREAD],
            0,
            Load {
                image_weight: Some(CONTRABAND),
                ..clean()
            },
        )],
        |site| {
            site.change_policy(|policy| {
                policy.two_officers = vec![portcullis_domain::ruling::FourEyesRule {
                    concluded: Tier::Exam,
                    ruling: Ruling::Release,
                }]
            });
            for (officer, may_leave) in [("ana", false), ("ben", true)] {
                site.release(officer, CONTAINER, false).unwrap();
                assert_eq!(site.may_leave(CONTAINER), may_leave);
            }
        },
    );
}

#[test]
fn time_without_seconds_does_not_give_an_alarm_to_the_previous_truck() {
    let records: [Record<'_>; 6] = [
        (Radiation, &[], 0, lasting(8, clean())),
        (Ocr, &[OTHER_CONTAINER], 5, clean()),
        (Radiography, &[OTHER_CONTAINER], 10, clean()),
        (Radiation, &[], 40, source()),
        (Ocr, &[CONTAINER], 45, clean()),
        (Radiography, &[CONTAINER], 0, lasting(60, clean())),
    ];
    check(false, &records, |site| assert!(has_radiation_alarm(site, CONTAINER)));
}

#[test]
fn alarm_counts_for_both_trucks_if_the_order_of_their_records_is_unknown() {
    let records: [Record<'_>; 4] = [
        (Radiation, &[], 0, lasting(55, source())),
        (Radiation, &[], 30, clean()),
        (Radiography, &[OTHER_CONTAINER], 35, clean()),
        (Radiography, &[CONTAINER], 50, clean()),
    ];
    check(false, &records, |site| {
        assert!(has_radiation_alarm(site, CONTAINER) && has_radiation_alarm(site, OTHER_CONTAINER))
    });
}

#[test]
fn time_of_delivery_links_a_threat_to_its_truck_if_either_has_a_wrong_time() {
    let wrong_x_ray: [Record<'_>; 3] = [
        (Radiography, &[CONTAINER], 0, clean()),
        (Radiation, &[], 595, source()),
        (Ocr, &[], 600, clean()),
    ];
    check(false, &wrong_x_ray, |site| {
        assert!(has_radiation_alarm(site, CONTAINER))
    });
    for is_overweight in [false, true] {
        let weighing = ticket(if is_overweight { 24 } else { 15 }, is_overweight);
        let wrong_ticket: [Record<'_>; 2] = [
            (Weighbridge, &[], 0, weighing),
            (Radiography, &[CONTAINER], 4200, clean()),
        ];
        check(false, &wrong_ticket, |site| assert!(!site.may_leave(CONTAINER)));
    }
}

/// Delivers each record at the second that precedes it, to a lane whose containers are released on their documents.
/// Returns the site and the records in the order given.
fn deliver_at(records: &[(u64, Record<'_>)]) -> (Site, Vec<Scan>) {
    let mut site = site(true);
    site.declare_default_cargo(&container(1));
    let (start, mut scans) = (site.now, BTreeMap::new());
    let mut by_delivery = Vec::from_iter(records.iter().copied().enumerate());
    by_delivery.sort_by_key(|(_, (delivery_s, _))| *delivery_s);
    for (index, (delivery_s, (sensor, numbers, second, load))) in by_delivery {
        let wait_ms = start.plus_millis(delivery_s * 1000).millis_since(site.now);
        site.advance(wait_ms);
        scans.insert(
            index,
            site.write_record(sensor, numbers, start.plus_millis(second * 1000), load),
        );
    }
    (0..4).for_each(|_| site.advance(JOIN_WAIT_MS));
    (site, scans.into_values().collect())
}

#[test]
fn orphan_alarm_stops_a_pass_without_a_portal_record_whatever_its_clock_but_no_measured_one() {
    for alarm_delivery_s in [3600, 3620] {
        let records: [(u64, Record<'_>); 4] = [
            (3540, (Radiation, &[], 3540, clean())),
            (3545, (Radiography, &[OTHER_CONTAINER], 3545, clean())),
            (alarm_delivery_s, (Radiation, &[], 3600, source())),
            (3605, (Radiography, &[CONTAINER], 5, clean())),
        ];
        let (mut site, _) = deliver_at(&records);
        assert!(has_radiation_alarm(&mut site, CONTAINER) && !site.may_leave(CONTAINER));
        assert!(site.may_leave(OTHER_CONTAINER));
        assert!(
            !site
                .case(OTHER_CONTAINER)
                .scans
                .iter()
                .any(|item| item.scan.is_notice())
        );
        site.assert_consistent();
    }
}

#[test]
fn orphan_alarm_stops_no_pass_on_another_lane_or_long_before_it() {
    let records: [(u64, Record<'_>); 2] = [
        (5, (Radiography, &[CONTAINER], 5, clean())),
        (3600, (Radiation, &[], 3600, source())),
    ];
    let (mut site, scans) = deliver_at(&records);
    site.write_record_on(LANES[1], Radiography, &[OTHER_CONTAINER], scans[1].captured_at, clean());
    assert!(site.may_leave(CONTAINER) && site.may_leave(OTHER_CONTAINER));
}

#[test]
fn own_portal_record_ends_the_stop_for_an_orphan_alarm() {
    let records: [(u64, Record<'_>); 3] = [
        (3600, (Radiation, &[], 3600, source())),
        (3605, (Radiography, &[CONTAINER], 5, clean())),
        (3650, (Radiography, &[OTHER_CONTAINER], 200, clean())),
    ];
    let (mut site, scans) = deliver_at(&records);
    assert!(!site.may_leave(OTHER_CONTAINER));
    site.advance(10 * MINUTE_MS);
    site.write_record(Radiation, &[], scans[2].captured_at, clean());
    (0..4).for_each(|_| site.advance(JOIN_WAIT_MS));
    assert!(site.may_leave(OTHER_CONTAINER) && !site.may_leave(CONTAINER));
    site.assert_consistent();
}

#[test]
fn a_backlog_does_not_end_the_stop_for_an_orphan_alarm() {
    let backlog = Vec::from_iter((2..42).map(container));
    let backlog = Vec::from_iter(backlog.iter().map(|number| [number.as_str()]));
    let mut records: Vec<(u64, Record<'_>)> = vec![
        (2415, (Radiation, &[OTHER_CONTAINER], 2415, clean())),
        (2420, (Radiography, &[OTHER_CONTAINER], 2420, clean())),
        (3600, (Radiation, &[], 3600, source())),
        (3605, (Radiography, &[CONTAINER], 2400, clean())),
    ];
    for (second, numbers) in (2500..).step_by(10).zip(&backlog) {
        records.push((3650, (Radiography, numbers, second, clean())));
    }
    let (mut site, _) = deliver_at(&records);
    assert!(has_radiation_alarm(&mut site, CONTAINER) && !site.may_leave(CONTAINER));
    site.assert_consistent();
}

#[test]
fn a_portal_record_that_an_officer_moved_does_not_clear_its_first_visit_of_an_orphan_alarm() {
    let records: [(u64, Record<'_>); 2] = [
        (10, (Radiation, &[CONTAINER], 10, clean())),
        (300, (Radiography, &[OTHER_CONTAINER], 300, clean())),
    ];
    let (mut site, scans) = deliver_at(&records);
    site.reassign_first_scan(CONTAINER, OTHER_CONTAINER);
    site.advance(60 * MINUTE_MS);
    site.write_record(Radiation, &[], site.now, source());
    site.write_record(
        Radiography,
        &[CONTAINER],
        scans[0].captured_at.plus_millis(5000),
        clean(),
    );
    (0..4).for_each(|_| site.advance(JOIN_WAIT_MS));
    assert!(has_radiation_alarm(&mut site, CONTAINER) && !site.may_leave(CONTAINER));
    site.assert_consistent();
}

#[test]
fn alarm_stops_its_truck_although_a_slow_clock_puts_it_before_the_previous_one() {
    let follower = container(1);
    let follower = [follower.as_str()];
    for alarm_delivery_s in [609, 620] {
        let records: [(u64, Record<'_>); 7] = [
            (581, (Ocr, &[OTHER_CONTAINER], 580, clean())),
            (584, (Radiation, &[], 575, lasting(8, clean()))),
            (586, (Radiography, &[OTHER_CONTAINER], 585, clean())),
            (alarm_delivery_s, (Radiation, &[], 600, lasting(8, source()))),
            (611, (Radiography, &[CONTAINER], 565, clean())),
            (679, (Radiation, &[], 670, lasting(8, clean()))),
            (681, (Radiography, &follower, 635, clean())),
        ];
        // Without the follower, the alarm is joined to the wrong truck. With it, the alarm cannot be joined.
        for count in [5, 7] {
            let (mut site, _) = deliver_at(&records[..count]);
            assert!(has_radiation_alarm(&mut site, CONTAINER) && !site.may_leave(CONTAINER));
            site.assert_consistent();
        }
    }
}

#[test]
fn conflicting_numbers_take_two_officers_even_if_no_scan_is_needed() {
    let records: [Record<'_>; 2] = [
        (Ocr, &[CONTAINER], 0, clean()),
        (Weighbridge, &[UNANNOUNCED], 2, ticket(24, true)),
    ];
    check(true, &records, |site| {
        for (officer, may_leave) in [("ana", false), ("ben", true)] {
            site.release(officer, CONTAINER, false).unwrap();
            assert_eq!(site.may_leave(CONTAINER), may_leave);
        }
    });
}

#[test]
fn image_that_arrived_first_is_in_doubt_only_if_its_twin_was_captured_earlier() {
    for (second_s, may_leave) in [(0, false), (200, true)] {
        let mut site = site(false);
        let start = site.now;
        site.wait(200_000);
        for (container, second) in [(CONTAINER, 100), (OTHER_CONTAINER, second_s)] {
            let id = Digest::of(container.as_bytes());
            site.loads.insert(id, (vec![Radiography], clean()));
            let scan = Scan {
                id,
                revision: id,
                origin: Origin::Scanner {
                    id: scanner_name(LANE, Radiography),
                    signed: true,
                },
                captured_at: start.plus_millis(second * 1000),
                ..scan_record(&site, 1, container)
            };
            site.submit(&scan, &[container]);
            (0..4).for_each(|_| site.advance(JOIN_WAIT_MS));
        }
        let needs_rescan = release_blockers(&site, CONTAINER).contains(&Blocker::MissingEvidence);
        assert_eq!((site.may_leave(CONTAINER), needs_rescan), (may_leave, !may_leave));
        assert!(!site.may_leave(OTHER_CONTAINER));
        site.assert_consistent();
    }
}
