//! Scenario tests for routine terminal operations. The gateway's tests cover parsing a portal's daily file.

use portcullis_domain::command::VisitCommand;
use portcullis_domain::routing::Direction;
use portcullis_domain::targeting::Action;
use portcullis_domain::visit::{Agency, StopKey, StopTarget};

use super::*;
use crate::selection::port::NOTE;

/// Announces and scans a container, leaving its image waiting for an analyst.
fn announce_and_scan(site: &mut Site) {
    site.declare_default_cargo(CONTAINER);
    site.drive(CONTAINER);
    assert_eq!(release_blockers(site, CONTAINER), [Blocker::ImageReview]);
    assert_eq!(site.instruction(CONTAINER), Some(Instruction::Wait));
}

#[test]
fn an_analyst_clears_the_image_while_the_truck_waits() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        announce_and_scan(site);
        site.review_image(Clear);
        assert!(site.may_leave(CONTAINER));
        let clearance_entry = site.ledger.clearance_change_at_barrier(LANE, site.case(CONTAINER).no);
        let cause = clearance_entry.map(|entry| site.leaves[entry.0 as usize].event.kind());
        assert_eq!(
            cause,
            (site.transport != Transport::Files).then_some("image_review_settled")
        );
        site.depart(CONTAINER).unwrap();
        site.assert_no_officer_work();
    });
}

#[test]
fn eight_containers_are_spread_over_the_four_lanes() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        let containers = Vec::from_iter((0..8).map(container));
        containers
            .iter()
            .for_each(|container| site.declare_default_cargo(container));
        site.schedule();
        let sent_to = |lane| {
            containers
                .iter()
                .filter(|number| site.instruction(number) == Some(Instruction::GoToLane(Some(lane))))
                .count()
        };
        // A lane with live devices is assigned only one truck at a time. Lanes whose devices only write files share all
        // eight.
        assert_eq!(
            LANES.map(sent_to),
            [if site.transport == Transport::Files { 2 } else { 1 }; 4]
        );
    });
}

#[test]
fn a_lane_is_closed_for_maintenance_and_reopened() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        site.set_lane_open(LANE, false);
        site.declare_default_cargo(CONTAINER);
        site.schedule();
        assert_eq!(site.instruction(CONTAINER), Some(Instruction::GoToLane(Some(LANES[1]))));
        site.set_lane_open(LANE, true);
        site.declare_default_cargo(OTHER_CONTAINER);
        site.schedule();
        assert_eq!(
            site.instruction(OTHER_CONTAINER),
            Some(Instruction::GoToLane(Some(LANE)))
        );
        site.assert_no_officer_work();
    });
}

#[test]
fn records_from_all_sensors_are_fused_with_or_without_container_numbers() {
    for all_records_numbered in [true, false] {
        for_each_transport(ALL_TRANSPORTS, |site| {
            site.all_records_numbered = all_records_numbered;
            announce_and_scan(site);
            site.review_image(Clear);
            assert_eq!(
                (site.conclusion_sensors(CONTAINER), site.may_leave(CONTAINER)),
                (SENSORS.to_vec(), true)
            );
            assert_eq!(site.open_cases().len(), 1);
            site.assert_no_officer_work();
        });
    }
}

#[test]
fn overweight_container_is_stopped_despite_clear_image() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        site.declare_default_cargo(CONTAINER);
        site.drive_with(
            &[CONTAINER],
            Load {
                is_overweight: true,
                ..Load::default()
            },
        );
        site.review_image(Clear);
        // `clearances` lists the updates sent to the terminal, where `true` means that the container may leave.
        assert_eq!(
            (site.cases_awaiting_officer(), site.clearances(CONTAINER)),
            (vec![CONTAINER.to_owned()], vec![false])
        );
    });
}

#[test]
fn clear_rescan_ordered_by_one_officer_resolves_unreadable_image() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        announce_and_scan(site);
        site.review_image(Unreadable);
        site.refer(CONTAINER, Channel::Scan).unwrap();
        site.schedule();
        let advised_lane = (site.transport == Transport::Files).then_some(LANE);
        assert_eq!(site.instruction(CONTAINER), Some(Instruction::ScanAgain(advised_lane)));
        site.drive(CONTAINER);
        assert_eq!(site.instruction(CONTAINER), Some(Instruction::Wait));
        site.review_image(Clear);
        assert!(site.may_leave(CONTAINER));
        site.assert_no_officer_work();
    });
}

#[test]
fn police_hold_during_image_review_blocks_release_until_lifted() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        announce_and_scan(site);
        let key = StopKey {
            agency: Agency::Police,
            target: StopTarget::Container(id(CONTAINER)),
        };
        site.external(
            "pia",
            ExternalBody::Visit(VisitCommand::PlaceStop {
                key: key.clone(),
                note: NOTE,
            }),
        )
        .unwrap();
        site.review_image(Clear);
        for officer in ["pia", "paul"] {
            assert_eq!(site.instruction(CONTAINER), Some(Instruction::Wait));
            let lift = VisitCommand::LiftStop {
                key: key.clone(),
                reason: "resolved".to_owned(),
            };
            site.external(officer, ExternalBody::Visit(lift)).unwrap();
        }
        assert!(site.may_leave(CONTAINER));
    });
}

#[test]
fn customs_hold_during_image_review_requires_officer_release_after_lifting() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        announce_and_scan(site);
        site.hold(CONTAINER).unwrap();
        site.review_image(Clear);
        assert_eq!(site.instruction(CONTAINER), Some(Instruction::Wait));
        site.approve_by_two_officers(&Action::LiftHold {
            equipment: id(CONTAINER),
        })
        .unwrap();
        site.release("ana", CONTAINER, false).unwrap();
        assert!(site.may_leave(CONTAINER));
    });
}

#[test]
fn a_manifest_that_arrives_after_the_scan_is_compared_with_all_its_records() {
    for is_overweight in [false, true] {
        for_each_transport(ALL_TRANSPORTS, |site| {
            site.drive_with(
                &[CONTAINER],
                Load {
                    is_overweight,
                    ..Load::default()
                },
            );
            assert_eq!(site.instruction(CONTAINER), None);
            assert_eq!(site.cases_awaiting_officer(), [""; 0]);
            site.declare_default_cargo(CONTAINER);
            site.review_image(Clear);
            assert_eq!(
                (site.conclusion_sensors(CONTAINER), site.may_leave(CONTAINER)),
                (SENSORS.to_vec(), !is_overweight)
            );
        });
    }
}

#[test]
fn correcting_misread_number_moves_all_records_of_the_truck() {
    for_each_transport(FILES_ONLY, |site| {
        site.declare_default_cargo(CONTAINER);
        site.drive(MISREAD);
        assert_eq!(site.cases_awaiting_officer(), [MISREAD]);
        site.reassign_first_scan(MISREAD, CONTAINER);
        site.advance(JOIN_WAIT_MS);
        site.review_image(Clear);
        assert_eq!(
            (site.conclusion_sensors(CONTAINER), site.may_leave(CONTAINER)),
            (SENSORS.to_vec(), true)
        );
        site.assert_no_officer_work();
    });
}

#[test]
fn image_is_reassigned_when_analyst_signs_off() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        announce_and_scan(site);
        image_review::sign_on(site, "ivo");
        image_review::allocate(site);
        assert_eq!(image_review::allocated_reviews(site, "ivo").len(), 1);
        image_review::sign_off(site, "ivo");
        site.review_image(Clear);
        assert!(site.may_leave(CONTAINER));
        site.assert_no_officer_work();
    });
}

#[test]
fn an_export_that_is_scanned_at_the_gate_waits_for_its_declaration() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        let export = |mut manifest: Manifest| {
            manifest.routing.direction = Some(Direction::Export);
            manifest
        };
        site.drive(CONTAINER);
        site.declare(CONTAINER, export(Manifest::default()));
        site.review_image(Clear);
        site.advance(20 * HOUR_MS);
        site.schedule();
        assert_eq!(
            (release_blockers(site, CONTAINER), site.instruction(CONTAINER)),
            (vec![Blocker::Manifest], Some(Instruction::Wait))
        );
        site.declare(CONTAINER, export(cuscar("M", "090111", 12)));
        site.review_image(Clear);
        assert!(site.may_leave(CONTAINER));
        site.assert_no_officer_work();
    });
}

#[test]
fn a_portal_alarm_stops_a_container_whose_image_is_clear() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        site.declare_default_cargo(CONTAINER);
        site.drive_with(
            &[CONTAINER],
            Load {
                has_radiation_source: true,
                ..Load::default()
            },
        );
        site.review_image(Clear);
        assert_eq!(
            (site.stage(CONTAINER), site.instruction(CONTAINER)),
            (Stage::Held, Some(Instruction::Wait))
        );
        assert_eq!(
            (site.cases_awaiting_officer(), site.clearances(CONTAINER)),
            (vec![CONTAINER.to_owned()], vec![false])
        );
        assert!(alarms(site).contains(&format!("radiation:{CONTAINER}")));
    });
}

#[test]
fn two_containers_on_a_trailer_share_its_records() {
    for_each_transport(FILES_ONLY, |site| {
        site.declare_default_cargo(CONTAINER);
        site.declare_default_cargo(OTHER_CONTAINER);
        site.drive_with(&[CONTAINER, OTHER_CONTAINER], Load::default());
        site.review_image(Clear);
        site.review_image(Clear);
        for container in [CONTAINER, OTHER_CONTAINER] {
            assert_eq!(
                (site.conclusion_sensors(container), site.may_leave(container)),
                (SENSORS.to_vec(), true)
            );
        }
        assert_eq!(site.open_cases().len(), 2);
    });
}

#[test]
fn a_truck_waits_at_the_gate_while_one_of_its_two_containers_is_stopped() {
    for_each_transport(FILES_ONLY, |site| {
        site.declare_default_cargo(CONTAINER);
        site.declare_default_cargo(OTHER_CONTAINER);
        site.drive_with(&[CONTAINER, OTHER_CONTAINER], Load::default());
        site.review_image(Clear);
        site.review_image(Clear);
        let must_wait = |site: &Site| {
            site.ledger
                .shares_truck_with_stopped_container(&site.case(CONTAINER), site.now)
        };
        assert!(!must_wait(site));
        site.hold(OTHER_CONTAINER).unwrap();
        assert!(must_wait(site) && site.may_leave(CONTAINER));
        site.advance(2 * HOUR_MS);
        assert!(!must_wait(site), "it may have been put on another truck");
    });
}

#[test]
fn exit_of_unannounced_empty_container_closes_its_case() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        site.drive(CONTAINER);
        site.review_image(Clear);
        let exit = portcullis_domain::command::DocumentCommand::Exit {
            equipment: id(CONTAINER),
            gate: "north".to_owned(),
            empty: true,
            // The latest time at which the container can have passed the gate.
            latest: Some(site.now),
        };
        site.external("tos", ExternalBody::Document(exit)).unwrap();
        assert_eq!(site.open_cases(), []);
        site.assert_no_officer_work();
    });
}

#[test]
fn released_container_may_depart_during_image_review() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        site.enable_gate_scanning();
        site.declare_default_cargo(CONTAINER);
        site.drive(CONTAINER);
        assert_eq!(site.clearances(CONTAINER), [false, true]);
        site.depart(CONTAINER).unwrap();
        site.review_image(Clear);
        site.assert_no_officer_work();
    });
}

#[test]
fn suspicious_verdict_revokes_release_or_raises_alarm_after_departure() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        site.enable_gate_scanning();
        for container in [CONTAINER, OTHER_CONTAINER] {
            site.declare_default_cargo(container);
            site.drive(container);
        }
        site.depart(OTHER_CONTAINER).unwrap();
        site.review_image(Suspicious);
        site.review_image(Suspicious);
        assert_eq!(site.clearances(CONTAINER), [false, true, false]);
        assert_eq!(alarms(site), [format!("late:{OTHER_CONTAINER}")]);
    });
}

#[test]
fn container_selected_after_gate_scan_waits_for_verdict() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        site.enable_gate_scanning();
        let mut manifest = cuscar("M", "090111", 12);
        manifest.dispatch_country = "BR".into();
        site.declare(CONTAINER, manifest);
        site.drive(CONTAINER);
        site.add_rule("BR", Channel::Scan).unwrap();
        site.profile_and_select(CONTAINER);
        site.run_actors();
        assert_eq!(release_blockers(site, CONTAINER), [Blocker::ImageReview]);
        site.review_image(Clear);
        assert!(site.may_leave(CONTAINER));
    });
}

#[test]
fn resubmitted_or_rewritten_records_do_not_revoke_release() {
    for_each_transport(&[Transport::Files, Transport::Mixed], |site| {
        announce_and_scan(site);
        site.review_image(Clear);
        site.advance(HOUR_MS);
        let scans = site.case(CONTAINER).scans.clone();
        for scan in scans.iter().map(|recorded| &*recorded.scan) {
            let (numbers, log_size_before) = (if scan.is_joined() { &[][..] } else { &[CONTAINER] }, site.leaves.len());
            site.submit(scan, numbers);
            assert_eq!(site.leaves.len(), log_size_before);
            site.submit(
                &Scan {
                    revision: Digest([9; 32]),
                    ..scan.clone()
                },
                numbers,
            );
        }
        site.advance(JOIN_WAIT_MS);
        let case = site.case(CONTAINER);
        assert_eq!(
            (case.scans.len(), case.image_reviews.len(), site.open_cases().len()),
            (scans.len(), 1, 1)
        );
        assert_eq!(site.clearances(CONTAINER), [false, true]);
    });
}

#[test]
fn exit_scan_stops_examined_container_only_for_new_findings() {
    let suspicious = Load {
        image_weight: Some(40_000),
        ..Load::default()
    };
    let exit_scans = [
        (suspicious, true),
        (
            Load {
                image_weight: Some(50_000),
                ..suspicious
            },
            false,
        ),
        (
            Load {
                is_overweight: true,
                ..suspicious
            },
            false,
        ),
        (
            Load {
                has_radiation_source: true,
                ..suspicious
            },
            false,
        ),
    ];
    for (exit_load, may_leave) in exit_scans {
        for_each_transport(ALL_TRANSPORTS, |site| {
            site.declare_default_cargo(CONTAINER);
            site.drive_with(&[CONTAINER], suspicious);
            site.review_image(Suspicious);
            assert_eq!(site.instruction(CONTAINER), Some(Instruction::GoToExamination));
            site.examine(CONTAINER, false).unwrap();
            site.release("ana", CONTAINER, false).unwrap();
            site.drive_with(&[CONTAINER], exit_load);
            assert_eq!(site.clearances(CONTAINER) == [false, true], may_leave, "{exit_load:?}");
        });
    }
}

#[test]
fn borderline_pass_triggers_policy_rescan() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        let (overhead_lane, rescan_modality) = (LaneId(20), Modality::RadiographyAbove);
        let mut lane = build::lane(overhead_lane, TERMINAL, &[Radiation, Radiography, rescan_modality]);
        lane.scheduled = true;
        site.external("admin", ExternalBody::DefineLane(lane)).unwrap();
        let (key, expect, node, boot) = (ActorKey::Lane(overhead_lane), Epoch::NONE, build::NODE, build::BOOT);
        site.cluster(ClusterCommand::Place {
            key,
            expect,
            node,
            boot,
        })
        .unwrap();
        site.change_policy(|policy| {
            policy.image_review = None;
            // Rescan a container once a score reaches `from`, and then reduce the review thresholds by `lowers`.
            policy.look_again = Some(portcullis_domain::rescan::RescanPolicy {
                with: rescan_modality,
                from: -60_000,
                lowers: 0,
                makes_up_for: Radiography,
                wait_s: 1800,
            });
        });
        site.declare_default_cargo(CONTAINER);
        site.drive(CONTAINER);
        let case = site.case(CONTAINER);
        // A rescan has been granted, so the case is not concluded yet.
        assert!(case.second_look.is_some() && case.conclusion.is_none());
        site.start_pass(case.no, overhead_lane).unwrap();
        let mut evidence = site.sensor_evidence(overhead_lane, Weights::ZERO);
        evidence.retain(|item| item.modality == rescan_modality);
        site.finish_pass(case.no, overhead_lane, evidence).unwrap();
        site.run_actors();
        assert_eq!(
            (site.conclusion_sensors(CONTAINER), site.may_leave(CONTAINER)),
            (SENSORS.to_vec(), true)
        );
    });
}

#[test]
fn observe_only_lane_holds_suspicious_container_but_raises_no_exit_alarm() {
    for (image_weight, stage) in [(None, Stage::Observed), (Some(CONTRABAND), Stage::Held)] {
        for_each_transport(ALL_TRANSPORTS, |site| {
            crate::scans::lanes::start_pilot(site, LANE);
            site.declare_default_cargo(CONTAINER);
            site.drive_with(
                &[CONTAINER],
                Load {
                    image_weight,
                    ..Load::default()
                },
            );
            assert_eq!(site.stage(CONTAINER), stage);
            let case = site.case(CONTAINER);
            assert_eq!(site.ledger.only_observes_stop(&case), stage == Stage::Held);
            let (equipment, gate) = (id(CONTAINER), String::new());
            site.external("gate", ExternalBody::RecordExit { equipment, gate })
                .unwrap();
            assert!(!alarms(site).contains(&format!("exit:{CONTAINER}")));
        });
    }
}

#[test]
fn a_suspicious_scan_after_the_ordinary_exit_of_an_unknown_container_raises_an_alarm() {
    let mut site = Site::new(Transport::Files);
    for lane in Vec::from_iter(site.ledger.lanes().map(|(lane, _)| lane)) {
        crate::scans::lanes::set_observe_only(&mut site, lane);
    }
    let (equipment, gate) = (id(CONTAINER), String::new());
    site.external("gate", ExternalBody::RecordExit { equipment, gate })
        .unwrap();
    assert!(!alarms(&mut site).contains(&format!("exit:{CONTAINER}")));
    site.drive_with(
        &[CONTAINER],
        Load {
            has_radiation_source: true,
            ..Load::default()
        },
    );
    assert!(alarms(&mut site).contains(&format!("late:{CONTAINER}")));
}
