//! Tests for missing evidence, late records and rescans ordered by an officer.

use super::*;

const PORTAL_DOWN: Load = Load {
    is_naturally_radioactive: false,
    vendor_alarm: None,
    clues: None,
    image_weight: None,
    has_radiation_source: false,
    is_overweight: false,
    excess_kg: None,
    is_opaque: false,
    is_image_defective: false,
    failed_sensor: Some(Radiation),
    camera_reads: &[],
};

/// Scans a container without a portal record and waits until it is referred to an officer. Returns the time of the
/// pass.
fn time_out_portal_record(site: &mut Site) -> Timestamp {
    site.declare_default_cargo(CONTAINER);
    site.drive_with(&[CONTAINER], PORTAL_DOWN);
    site.advance(4 * MINUTE_MS);
    site.schedule();
    assert_eq!(
        (site.stage(CONTAINER), site.instruction(CONTAINER)),
        (Stage::Queued, Some(Instruction::Wait))
    );
    site.advance(MINUTE_MS + 1000);
    assert_eq!(release_blockers(site, CONTAINER), [Blocker::MissingEvidence]);
    site.case(CONTAINER).scans[0].scan.captured_at
}

#[test]
fn two_officers_can_decide_while_a_required_device_is_down() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        site.declare_default_cargo(CONTAINER);
        site.drive_with(&[CONTAINER], PORTAL_DOWN);
        site.review_image(Clear);
        site.advance(5 * MINUTE_MS);
        assert_eq!(release_blockers(site, CONTAINER), [Blocker::MissingEvidence]);
        site.release("ana", CONTAINER, false).unwrap();
        assert_eq!(site.instruction(CONTAINER), Some(Instruction::ScanAgain(None)));
        site.release("ben", CONTAINER, false).unwrap();
        assert!(site.may_leave(CONTAINER));
    });
}

#[test]
fn late_record_releases_automatically_only_if_clean_and_case_is_not_held() {
    for (has_radiation_source, is_held) in [(false, false), (true, false), (false, true)] {
        let mut site = Site::without_image_review();
        let (passed_at, conclusion) = (
            time_out_portal_record(&mut site),
            site.case(CONTAINER).conclusion.clone(),
        );
        if is_held {
            site.adjudicate(CONTAINER, Ruling::Hold).unwrap();
        }
        site.write_record(
            Radiation,
            &[],
            passed_at,
            Load {
                has_radiation_source,
                ..Load::default()
            },
        );
        site.advance(JOIN_WAIT_MS);
        // `clearances` lists the updates sent to the terminal, where `true` means that the container may leave.
        assert_eq!(
            site.clearances(CONTAINER).contains(&true),
            !has_radiation_source && !is_held
        );
        assert_eq!(site.case(CONTAINER).conclusion, conclusion);
        site.assert_consistent();
    }
}

#[test]
fn release_is_revoked_when_late_record_is_reassigned_to_another_container() {
    let mut site = Site::without_image_review();
    let passed_at = time_out_portal_record(&mut site);
    let record = site.write_record(Radiation, &[], passed_at, Load::default());
    site.advance(JOIN_WAIT_MS);
    site.submit(
        &Scan {
            revision: Digest([9; 32]),
            ..record
        },
        &[OTHER_CONTAINER],
    );
    assert_eq!(site.clearances(CONTAINER), [false, true, false]);
    site.assert_consistent();
}

#[test]
fn a_gateway_that_is_catching_up_extends_the_deadline_to_half_an_hour() {
    let mut site = Site::without_image_review();
    let stuck_at = site.now;
    site.declare_default_cargo(CONTAINER);
    site.drive_with(&[CONTAINER], PORTAL_DOWN);
    let minutes_until_conclusion = (1..=40).find(|_| {
        site.wait(MINUTE_MS);
        site.heartbeat(LANE, Radiation, stuck_at);
        site.run_actors();
        site.case(CONTAINER).conclusion.is_some()
    });
    assert_eq!(minutes_until_conclusion, Some(30));
}

#[test]
fn a_lost_optional_record_only_delays_the_release() {
    let mut site = Site::without_image_review();
    site.make_optional(Weighbridge);
    site.declare_default_cargo(CONTAINER);
    site.drive_with(
        &[CONTAINER],
        Load {
            failed_sensor: Some(Weighbridge),
            ..Load::default()
        },
    );
    assert_eq!(site.instruction(CONTAINER), Some(Instruction::Wait));
    site.advance(90_000);
    assert_eq!(
        (site.conclusion_sensors(CONTAINER), site.may_leave(CONTAINER)),
        (vec![Radiation, Radiography], true)
    );
}

#[test]
fn an_examination_replaces_the_scan_only_while_no_lane_can_scan() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        site.declare_default_cargo(CONTAINER);
        site.declare_default_cargo(OTHER_CONTAINER);
        site.refer(CONTAINER, Channel::Examination).unwrap();
        for lane in LANES {
            assert_eq!(site.stage(CONTAINER), Stage::Queued);
            site.set_lane_open(lane, false);
            site.run_actors();
        }
        assert_eq!(
            (site.instruction(CONTAINER), site.stage(OTHER_CONTAINER)),
            (Some(Instruction::GoToExamination), Stage::Queued)
        );
        assert_eq!(
            site.release("ana", CONTAINER, false),
            Err(RefusalReason::ControlOutstanding)
        );
        site.examine(CONTAINER, false).unwrap();
        site.release("ana", CONTAINER, false).unwrap();
        assert!(!site.may_leave(CONTAINER), "the policy also requires the portal");
        site.release("ben", CONTAINER, false).unwrap();
        assert!(site.may_leave(CONTAINER));
    });
}

#[test]
fn clear_rescan_does_not_remove_earlier_suspicion() {
    for (is_overweight, verdict) in [(true, Clear), (false, Suspicious)] {
        for_each_transport(ALL_TRANSPORTS, |site| {
            site.declare_default_cargo(CONTAINER);
            site.drive_with(
                &[CONTAINER],
                Load {
                    is_overweight,
                    ..Load::default()
                },
            );
            site.review_image(verdict);
            site.refer(CONTAINER, Channel::Scan).unwrap();
            site.drive(CONTAINER);
            site.review_image(Clear);
            assert!(!site.case(CONTAINER).awaits_rescan());
            assert_eq!(site.clearances(CONTAINER), [false]);
        });
    }
}

#[test]
fn rescan_order_revokes_release_until_new_records_arrive_or_two_officers_waive_it() {
    let mut site = Site::without_image_review();
    site.all_records_numbered = true;
    site.declare_default_cargo(CONTAINER);
    site.drive(CONTAINER);
    let first_pass_at = site.case(CONTAINER).scans[0].scan.captured_at;
    site.refer(CONTAINER, Channel::Scan).unwrap();
    for sensor in SENSORS {
        site.write_record(sensor, &[CONTAINER], first_pass_at, Load::default());
    }
    for officer in ["ana", "ben"] {
        assert_eq!(release_blockers(&site, CONTAINER), [Blocker::Rescan]);
        site.release(officer, CONTAINER, false).unwrap();
    }
    assert_eq!(site.clearances(CONTAINER), [false, true, false, true]);
    site.assert_consistent();
}

#[test]
fn a_rescan_on_an_observe_only_lane_releases_nothing() {
    let mut site = Site::without_image_review();
    time_out_portal_record(&mut site);
    site.refer(CONTAINER, Channel::Scan).unwrap();
    lanes::set_observe_only(&mut site, LANES[1]);
    site.advance(10 * MINUTE_MS);
    let now = site.now;
    for sensor in SENSORS {
        site.write_record_on(LANES[1], sensor, &[CONTAINER], now, Load::default());
    }
    assert!(site.case(CONTAINER).awaits_rescan());
    site.drive(CONTAINER);
    assert!(site.may_leave(CONTAINER));
    site.assert_consistent();
}

#[test]
fn rescan_does_not_release_case_with_pending_ruling() {
    let mut site = Site::without_image_review();
    time_out_portal_record(&mut site);
    site.refer(CONTAINER, Channel::Scan).unwrap();
    site.release("ana", CONTAINER, false).unwrap();
    site.drive(CONTAINER);
    assert!(!site.case(CONTAINER).awaits_rescan() && !site.may_leave(CONTAINER));
    site.release("ana", CONTAINER, false).unwrap();
    assert!(site.may_leave(CONTAINER));
    site.assert_consistent();
}

#[test]
fn a_missing_image_does_not_block_a_lane_with_a_live_portal() {
    for_each_transport(&[Transport::Mixed], |site| {
        site.declare_default_cargo(CONTAINER);
        site.drive_with(
            &[CONTAINER],
            Load {
                failed_sensor: Some(Radiography),
                ..Load::default()
            },
        );
        site.advance(MINUTE_MS);
        assert_eq!(release_blockers(site, CONTAINER), [Blocker::MissingEvidence]);
    });
}

#[test]
fn valid_image_automatically_replaces_defective_image_that_was_not_suspicious() {
    let cases = [
        (None, Clear),
        (None, Unreadable),
        (None, Suspicious),
        (Some(CONTRABAND), Clear),
    ];
    for (image_weight, verdict) in cases {
        for (is_revision, is_reviewed_before_replacement) in
            [(false, false), (false, true), (true, false), (true, true)]
        {
            for_each_transport(&[Transport::Files, Transport::Mixed], |site| {
                site.declare_default_cargo(CONTAINER);
                site.drive_with(
                    &[CONTAINER],
                    Load {
                        image_weight,
                        is_image_defective: true,
                        ..Load::default()
                    },
                );
                if is_reviewed_before_replacement {
                    site.review_image(verdict);
                }
                assert_eq!(site.clearances(CONTAINER), [false]);
                let defective = Scan::clone(&site.case(CONTAINER).scans[0].scan);
                if is_revision {
                    site.loads.insert(defective.id, (vec![Radiography], Load::default()));
                    site.submit(
                        &Scan {
                            revision: Digest([2; 32]),
                            findings: Vec::new(),
                            ..defective
                        },
                        &[CONTAINER],
                    );
                } else {
                    site.write_record(Radiography, &[CONTAINER], defective.captured_at, Load::default());
                }
                let defective_review = site.case(CONTAINER).image_reviews[0].id;
                for _ in usize::from(is_reviewed_before_replacement)..2 {
                    assert!(!site.may_leave(CONTAINER), "both images must be reviewed");
                    image_review::read_next_image(
                        site,
                        |review| if review == defective_review { verdict } else { Clear },
                    );
                }
                assert_eq!(
                    site.may_leave(CONTAINER),
                    image_weight.is_none() && verdict != Suspicious,
                    "{image_weight:?} {verdict:?} {is_revision} {is_reviewed_before_replacement}"
                );
            });
        }
    }
}

#[test]
fn rescan_command_and_event_encodings_are_stable() {
    let mut site = Site::without_image_review();
    time_out_portal_record(&mut site);
    let (first_leaf, first_command) = (site.leaves.len(), site.commands.len());
    site.refer(CONTAINER, Channel::Scan).unwrap();
    site.schedule();
    site.drive(CONTAINER);
    assert!(site.may_leave(CONTAINER));
    let leaves = site.leaves[first_leaf..].iter().filter(|leaf| {
        matches!(
            leaf.event,
            Event::RescanOrdered { .. } | Event::LaneAdvised { .. } | Event::EvidenceCompleted { .. }
        )
    });
    let leaves = Vec::from_iter(leaves.map(|leaf| (leaf.event.kind().to_owned(), leaf.clone())));
    site.compare_golden(Version::V6, "lane-work-leaves.hex", &leaves);
    let commands = site.commands[first_command..]
        .iter()
        .filter(|command| command.body.required_version() == Version::V6);
    let commands = Vec::from_iter(
        ["advise", "receive", "record_pass"]
            .map(str::to_owned)
            .into_iter()
            .zip(commands.cloned()),
    );
    site.compare_golden(Version::V6, "lane-work-commands.hex", &commands);
    site.assert_consistent();
}

#[test]
fn rescan_has_same_optional_device_timeout_as_first_pass() {
    for failed_sensor in [None, Some(Weighbridge)] {
        let mut site = Site::without_image_review();
        site.make_optional(Weighbridge);
        site.declare_default_cargo(CONTAINER);
        site.drive(CONTAINER);
        site.refer(CONTAINER, Channel::Scan).unwrap();
        site.all_records_numbered = true;
        site.drive_with(
            &[CONTAINER],
            Load {
                is_overweight: true,
                failed_sensor,
                ..Load::default()
            },
        );
        assert_eq!(site.instruction(CONTAINER), Some(Instruction::Wait));
        assert_eq!(site.clearances(CONTAINER), [false, true, false]);
        site.advance(2 * MINUTE_MS);
        assert_eq!(
            (site.case(CONTAINER).awaits_rescan(), site.may_leave(CONTAINER)),
            (false, failed_sensor.is_some())
        );
        site.assert_consistent();
    }
    let inspection = InspectionNo(7);
    assert_eq!(
        to_bytes(&ActorBody::CompleteRescan { inspection }),
        [vec![80], to_bytes(&inspection)].concat()
    );
}

#[test]
fn rescan_completes_when_awaited_optional_device_is_removed_or_reconfigured() {
    for change in [None, Some((LANES[1], Weighbridge)), Some((LANE, Ocr))] {
        let mut site = Site::without_image_review();
        site.make_optional(Weighbridge);
        site.declare_default_cargo(CONTAINER);
        site.drive(CONTAINER);
        site.refer(CONTAINER, Channel::Scan).unwrap();
        site.all_records_numbered = true;
        site.drive_with(
            &[CONTAINER],
            Load {
                failed_sensor: Some(Weighbridge),
                ..Load::default()
            },
        );
        assert!(site.case(CONTAINER).awaits_rescan());
        let spec = site
            .ledger
            .scanner(&scanner_name(LANE, Weighbridge))
            .unwrap()
            .spec
            .clone();
        let body = match change {
            None => ScanCommand::Remove(spec.id),
            Some((lane, sensor)) => ScanCommand::Install {
                spec,
                lane: Some(lane),
                sensors: vec![sensor],
                offset_ms: None,
                window_ms: None,
            },
        };
        command(&mut site, body);
        site.advance(2 * MINUTE_MS);
        assert!(site.may_leave(CONTAINER), "{change:?}");
        site.assert_consistent();
    }
}

#[test]
fn second_pass_replaces_defective_image_but_keeps_suspicion() {
    for (image_weight, may_leave) in [(None, true), (Some(CONTRABAND), false)] {
        for_each_transport(ALL_TRANSPORTS, |site| {
            site.declare_default_cargo(CONTAINER);
            site.drive_with(
                &[CONTAINER],
                Load {
                    image_weight,
                    is_image_defective: true,
                    ..Load::default()
                },
            );
            site.review_image(Unreadable);
            site.drive(CONTAINER);
            assert!(!site.may_leave(CONTAINER), "the new image must be reviewed first");
            site.review_image(Clear);
            assert_eq!(site.may_leave(CONTAINER), may_leave);
        });
    }
}
