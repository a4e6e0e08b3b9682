//! Scenario tests for routine terminal operations. The gateway's tests cover parsing a portal's daily file.

use portcullis_domain::command::VisitCommand;
use portcullis_domain::routing::Direction;
use portcullis_domain::targeting::Action;
use portcullis_domain::visit::{Agency, StopKey, StopTarget};

use super::*;
use crate::selection::port::NOTE;

/// Announces and scans a container, leaving its image waiting for an analyst.
fn scanned(site: &mut Site) {
    site.land(BOX);
    site.drive(BOX);
    assert_eq!(gate(site, BOX), [Blocker::ImageReview]);
    assert_eq!(site.instruction(BOX), Some(Instruction::Wait));
}

#[test]
fn an_analyst_clears_the_image_while_the_truck_waits() {
    over(ALL, |site| {
        scanned(site);
        site.read(Clear);
        assert!(site.may_leave(BOX));
        let reopens = site.ledger.clearance_change_at_barrier(LANE, site.case(BOX).no);
        let cause = reopens.map(|entry| site.leaves[entry.0 as usize].event.kind());
        assert_eq!(
            cause,
            (site.transport != Transport::Files).then_some("image_review_settled")
        );
        site.depart(BOX).unwrap();
        site.assert_calm();
    });
}

#[test]
fn eight_containers_are_spread_over_the_four_lanes() {
    over(ALL, |site| {
        let containers = Vec::from_iter((0..8).map(container));
        containers.iter().for_each(|container| site.land(container));
        site.schedule();
        let sent_to = |lane| {
            containers
                .iter()
                .filter(|one| site.instruction(one) == Some(Instruction::GoToLane(Some(lane))))
                .count()
        };
        // A controller calls up one truck at a time.
        assert_eq!(
            LANES.map(sent_to),
            [if site.transport == Transport::Files { 2 } else { 1 }; 4]
        );
    });
}

#[test]
fn a_lane_is_closed_for_maintenance_and_reopened() {
    over(ALL, |site| {
        site.switch(LANE, false);
        site.land(BOX);
        site.schedule();
        assert_eq!(site.instruction(BOX), Some(Instruction::GoToLane(Some(LANES[1]))));
        site.switch(LANE, true);
        site.land(SECOND);
        site.schedule();
        assert_eq!(site.instruction(SECOND), Some(Instruction::GoToLane(Some(LANE))));
        site.assert_calm();
    });
}

#[test]
fn portal_x_ray_and_weighbridge_form_one_verdict_with_or_without_numbers() {
    for all_write_numbers in [true, false] {
        over(ALL, |site| {
            site.all_write_numbers = all_write_numbers;
            scanned(site);
            site.read(Clear);
            assert_eq!((site.weighed(BOX), site.may_leave(BOX)), (SENSORS.to_vec(), true));
            assert_eq!(site.open_cases().len(), 1);
            site.assert_calm();
        });
    }
}

#[test]
fn an_excess_on_the_weighbridge_stops_a_container_whose_image_is_clear() {
    over(ALL, |site| {
        site.land(BOX);
        site.drive_with(
            &[BOX],
            Load {
                is_overweight: true,
                ..Load::default()
            },
        );
        site.read(Clear);
        assert_eq!(
            (site.officers_cases(), site.clearances(BOX)),
            (vec![BOX.to_owned()], vec![false])
        );
    });
}

#[test]
fn an_unreadable_image_takes_one_officers_order_and_a_clear_rescan() {
    over(ALL, |site| {
        scanned(site);
        site.read(Unreadable);
        site.refer(BOX, Channel::Scan).unwrap();
        site.schedule();
        let advised = (site.transport == Transport::Files).then_some(LANE);
        assert_eq!(site.instruction(BOX), Some(Instruction::ScanAgain(advised)));
        site.drive(BOX);
        assert_eq!(site.instruction(BOX), Some(Instruction::Wait));
        site.read(Clear);
        assert!(site.may_leave(BOX));
        site.assert_calm();
    });
}

#[test]
fn a_police_hold_during_the_reading_keeps_the_container_until_it_is_lifted() {
    over(ALL, |site| {
        scanned(site);
        let key = StopKey {
            agency: Agency::Police,
            target: StopTarget::Container(id(BOX)),
        };
        site.external(
            "pia",
            ExternalBody::Visit(VisitCommand::PlaceStop {
                key: key.clone(),
                note: NOTE,
            }),
        )
        .unwrap();
        site.read(Clear);
        for by in ["pia", "paul"] {
            assert_eq!(site.instruction(BOX), Some(Instruction::Wait));
            let lift = VisitCommand::LiftStop {
                key: key.clone(),
                reason: "resolved".to_owned(),
            };
            site.external(by, ExternalBody::Visit(lift)).unwrap();
        }
        assert!(site.may_leave(BOX));
    });
}

#[test]
fn a_customs_hold_during_the_reading_needs_one_release_after_it_is_lifted() {
    over(ALL, |site| {
        scanned(site);
        site.hold(BOX).unwrap();
        site.read(Clear);
        assert_eq!(site.instruction(BOX), Some(Instruction::Wait));
        site.approve_twice(&Action::LiftHold { equipment: id(BOX) }).unwrap();
        site.release("ana", BOX, false).unwrap();
        assert!(site.may_leave(BOX));
    });
}

#[test]
fn a_manifest_that_arrives_after_the_scan_is_compared_with_all_its_records() {
    for is_overweight in [false, true] {
        over(ALL, |site| {
            site.drive_with(
                &[BOX],
                Load {
                    is_overweight,
                    ..Load::default()
                },
            );
            assert_eq!(site.instruction(BOX), None);
            assert_eq!(site.officers_cases(), [""; 0]);
            site.land(BOX);
            site.read(Clear);
            assert_eq!(
                (site.weighed(BOX), site.may_leave(BOX)),
                (SENSORS.to_vec(), !is_overweight)
            );
        });
    }
}

#[test]
fn assigning_a_misread_image_brings_the_other_records_of_its_truck_along() {
    over(FILES, |site| {
        site.land(BOX);
        site.drive(MISREAD);
        assert_eq!(site.officers_cases(), [MISREAD]);
        site.identify(MISREAD, BOX);
        site.advance(JOIN_MS);
        site.read(Clear);
        assert_eq!((site.weighed(BOX), site.may_leave(BOX)), (SENSORS.to_vec(), true));
        site.assert_calm();
    });
}

#[test]
fn the_next_shift_gets_the_image_that_an_analyst_left() {
    over(ALL, |site| {
        scanned(site);
        image_review::sign_on(site, "ivo");
        image_review::allocate(site);
        assert_eq!(image_review::held(site, "ivo").len(), 1);
        image_review::sign_off(site, "ivo");
        site.read(Clear);
        assert!(site.may_leave(BOX));
        site.assert_calm();
    });
}

#[test]
fn an_export_that_is_scanned_at_the_gate_waits_for_its_declaration() {
    over(ALL, |site| {
        let export = |mut manifest: Manifest| {
            manifest.routing.direction = Some(Direction::Export);
            manifest
        };
        site.drive(BOX);
        site.declare(BOX, export(Manifest::default()));
        site.read(Clear);
        site.advance(20 * HOUR_MS);
        site.schedule();
        assert_eq!(
            (gate(site, BOX), site.instruction(BOX)),
            (vec![Blocker::Manifest], Some(Instruction::Wait))
        );
        site.declare(BOX, export(cuscar("M", "090111", 12)));
        site.read(Clear);
        assert!(site.may_leave(BOX));
        site.assert_calm();
    });
}

#[test]
fn a_portal_alarm_stops_a_container_whose_image_is_clear() {
    over(ALL, |site| {
        site.land(BOX);
        site.drive_with(
            &[BOX],
            Load {
                has_source: true,
                ..Load::default()
            },
        );
        site.read(Clear);
        assert_eq!(
            (site.stage(BOX), site.instruction(BOX)),
            (Stage::Held, Some(Instruction::Wait))
        );
        assert_eq!(
            (site.officers_cases(), site.clearances(BOX)),
            (vec![BOX.to_owned()], vec![false])
        );
        assert!(alarms(site).contains(&format!("radiation:{BOX}")));
    });
}

#[test]
fn two_containers_on_a_trailer_share_its_records() {
    over(FILES, |site| {
        site.land(BOX);
        site.land(SECOND);
        site.drive_with(&[BOX, SECOND], Load::default());
        site.read(Clear);
        site.read(Clear);
        for container in [BOX, SECOND] {
            assert_eq!(
                (site.weighed(container), site.may_leave(container)),
                (SENSORS.to_vec(), true)
            );
        }
        assert_eq!(site.open_cases().len(), 2);
    });
}

#[test]
fn an_unannounced_empty_leaves_no_case_behind() {
    over(ALL, |site| {
        site.drive(BOX);
        site.read(Clear);
        let exit = portcullis_domain::command::DocumentCommand::Exit {
            equipment: id(BOX),
            gate: "north".to_owned(),
            empty: true,
            latest: Some(site.now),
        };
        site.external("tos", ExternalBody::Document(exit)).unwrap();
        assert_eq!(site.open_cases(), []);
        site.assert_calm();
    });
}

#[test]
fn a_released_container_drives_on_while_its_image_is_read() {
    over(ALL, |site| {
        site.scan_at_the_gate();
        site.land(BOX);
        site.drive(BOX);
        assert_eq!(site.clearances(BOX), [false, true]);
        site.depart(BOX).unwrap();
        site.read(Clear);
        site.assert_calm();
    });
}

#[test]
fn a_suspicious_verdict_stops_a_container_that_drove_on_or_reports_that_it_has_left() {
    over(ALL, |site| {
        site.scan_at_the_gate();
        for container in [BOX, SECOND] {
            site.land(container);
            site.drive(container);
        }
        site.depart(SECOND).unwrap();
        site.read(Suspicious);
        site.read(Suspicious);
        assert_eq!(site.clearances(BOX), [false, true, false]);
        assert_eq!(alarms(site), [format!("late:{SECOND}")]);
    });
}

#[test]
fn a_container_that_is_selected_after_it_drove_on_waits_for_the_verdict() {
    over(ALL, |site| {
        site.scan_at_the_gate();
        let mut manifest = cuscar("M", "090111", 12);
        manifest.dispatch_country = "BR".into();
        site.declare(BOX, manifest);
        site.drive(BOX);
        site.add_rule("BR", Channel::Scan).unwrap();
        site.settle(BOX);
        site.run_actors();
        assert_eq!(gate(site, BOX), [Blocker::ImageReview]);
        site.read(Clear);
        assert!(site.may_leave(BOX));
    });
}

#[test]
fn records_that_are_sent_again_or_rewritten_leave_the_release_standing() {
    over(&[Transport::Files, Transport::Mixed], |site| {
        scanned(site);
        site.read(Clear);
        site.advance(HOUR_MS);
        let scans = site.case(BOX).scans.clone();
        for scan in scans.iter().map(|one| &*one.scan) {
            let (numbers, entries) = (if scan.is_joined() { &[][..] } else { &[BOX] }, site.leaves.len());
            site.submit(scan, numbers);
            assert_eq!(site.leaves.len(), entries);
            site.submit(
                &Scan {
                    revision: Digest([9; 32]),
                    ..scan.clone()
                },
                numbers,
            );
        }
        site.advance(JOIN_MS);
        let case = site.case(BOX);
        assert_eq!(
            (case.scans.len(), case.image_reviews.len(), site.open_cases().len()),
            (scans.len(), 1, 1)
        );
        assert_eq!(site.clearances(BOX), [false, true]);
    });
}

#[test]
fn an_examined_container_leaves_through_the_scanner_unless_it_shows_something_new() {
    let marked = Load {
        object: Some(40_000),
        ..Load::default()
    };
    let ways_out = [
        (marked, true),
        (
            Load {
                object: Some(50_000),
                ..marked
            },
            false,
        ),
        (
            Load {
                is_overweight: true,
                ..marked
            },
            false,
        ),
        (
            Load {
                has_source: true,
                ..marked
            },
            false,
        ),
    ];
    for (way_out, may_leave) in ways_out {
        over(ALL, |site| {
            site.land(BOX);
            site.drive_with(&[BOX], marked);
            site.read(Suspicious);
            assert_eq!(site.instruction(BOX), Some(Instruction::GoToExamination));
            site.examine(BOX, false).unwrap();
            site.release("ana", BOX, false).unwrap();
            site.drive_with(&[BOX], way_out);
            assert_eq!(site.clearances(BOX) == [false, true], may_leave, "{way_out:?}");
        });
    }
}

#[test]
fn a_doubtful_pass_gets_the_second_look_that_the_policy_asks_for() {
    over(ALL, |site| {
        let (overhead, with) = (LaneId(20), Modality::RadiographyAbove);
        let mut lane = build::lane(overhead, TERMINAL, &[Radiation, Radiography, with]);
        lane.scheduled = true;
        site.external("admin", ExternalBody::DefineLane(lane)).unwrap();
        let (key, expect, node, boot) = (ActorKey::Lane(overhead), Epoch::NONE, build::NODE, build::BOOT);
        site.cluster(ClusterCommand::Place {
            key,
            expect,
            node,
            boot,
        })
        .unwrap();
        site.change_policy(|policy| {
            policy.image_review = None;
            policy.look_again = Some(portcullis_domain::rescan::LookAgain {
                with,
                from: -60_000,
                lowers: 0,
                makes_up_for: Radiography,
                wait_s: 1800,
            });
        });
        site.land(BOX);
        site.drive(BOX);
        let case = site.case(BOX);
        assert!(case.second_look.is_some() && case.conclusion.is_none());
        site.start_pass(case.no, overhead).unwrap();
        let mut evidence = site.measure(overhead, Weights::ZERO);
        evidence.retain(|one| one.modality == with);
        site.finish_pass(case.no, overhead, evidence).unwrap();
        site.run_actors();
        assert_eq!((site.weighed(BOX), site.may_leave(BOX)), (SENSORS.to_vec(), true));
    });
}

#[test]
fn an_observe_only_lane_stops_a_suspicious_container_and_expects_its_exit() {
    for (object, stage) in [(None, Stage::Observed), (Some(CONTRABAND), Stage::Held)] {
        over(ALL, |site| {
            crate::scans::lanes::observe(site, LANE);
            site.land(BOX);
            site.drive_with(
                &[BOX],
                Load {
                    object,
                    ..Load::default()
                },
            );
            assert_eq!(site.stage(BOX), stage);
            let (equipment, gate) = (id(BOX), String::new());
            site.external("gate", ExternalBody::RecordExit { equipment, gate })
                .unwrap();
            assert!(!alarms(site).contains(&format!("exit:{BOX}")));
        });
    }
}
