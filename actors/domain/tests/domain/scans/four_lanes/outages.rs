//! Tests for missing evidence, late records and rescans ordered by an officer.

use super::*;

const PORTAL_DOWN: Load = Load {
    object: None,
    has_source: false,
    is_overweight: false,
    is_image_defective: false,
    lost: Some(Radiation),
};

/// Scans a container without a portal record and waits until it is referred to an officer. Returns the time of the
/// pass.
fn overdue(site: &mut Site) -> Timestamp {
    site.land(BOX);
    site.drive_with(&[BOX], PORTAL_DOWN);
    site.advance(4 * MINUTE_MS);
    site.schedule();
    assert_eq!(
        (site.stage(BOX), site.instruction(BOX)),
        (Stage::Queued, Some(Instruction::Wait))
    );
    site.advance(MINUTE_MS);
    assert_eq!(gate(site, BOX), [Blocker::MissingEvidence]);
    site.case(BOX).scans[0].scan.captured_at
}

#[test]
fn an_officer_can_decide_while_a_required_device_is_down() {
    over(ALL, |site| {
        site.land(BOX);
        site.drive_with(&[BOX], PORTAL_DOWN);
        site.read(Clear);
        site.advance(5 * MINUTE_MS);
        assert_eq!(gate(site, BOX), [Blocker::MissingEvidence]);
        site.release("ana", BOX, false).unwrap();
        assert!(site.may_leave(BOX));
    });
}

#[test]
fn a_late_record_releases_without_an_officer_only_if_it_is_quiet_and_nothing_else_is_open() {
    for (has_source, is_held) in [(false, false), (true, false), (false, true)] {
        let mut site = Site::unattended();
        let (passed_at, conclusion) = (overdue(&mut site), site.case(BOX).conclusion.clone());
        if is_held {
            site.rule(BOX, Ruling::Hold).unwrap();
        }
        site.write(
            Radiation,
            &[],
            passed_at,
            Load {
                has_source,
                ..Load::default()
            },
        );
        site.advance(JOIN_MS);
        assert_eq!(site.clearances(BOX).contains(&true), !has_source && !is_held);
        assert_eq!(site.case(BOX).conclusion, conclusion);
        site.check();
    }
}

#[test]
fn a_release_on_a_late_record_is_revoked_when_that_record_names_another_container() {
    let mut site = Site::unattended();
    let passed_at = overdue(&mut site);
    let record = site.write(Radiation, &[], passed_at, Load::default());
    site.advance(JOIN_MS);
    site.submit(
        &Scan {
            revision: Digest([9; 32]),
            ..record
        },
        &[SECOND],
    );
    assert_eq!(site.clearances(BOX), [false, true, false]);
    site.check();
}

#[test]
fn a_gateway_that_is_catching_up_extends_the_deadline_to_half_an_hour() {
    let mut site = Site::unattended();
    let stuck_at = site.now;
    site.land(BOX);
    site.drive_with(&[BOX], PORTAL_DOWN);
    let concluded_after = (1..=40).find(|_| {
        site.wait(MINUTE_MS);
        site.heartbeat(LANE, Radiation, stuck_at);
        site.run_actors();
        site.case(BOX).conclusion.is_some()
    });
    assert_eq!(concluded_after, Some(30));
}

#[test]
fn a_lost_optional_record_only_delays_the_release() {
    let mut site = Site::unattended();
    site.land(BOX);
    site.drive_with(
        &[BOX],
        Load {
            lost: Some(Weighbridge),
            ..Load::default()
        },
    );
    assert_eq!(site.instruction(BOX), Some(Instruction::Wait));
    site.advance(90_000);
    assert_eq!(
        (site.weighed(BOX), site.may_leave(BOX)),
        (vec![Radiation, Radiography], true)
    );
}

#[test]
fn an_examination_replaces_the_scan_only_while_no_lane_can_scan() {
    over(ALL, |site| {
        site.land(BOX);
        site.land(SECOND);
        site.refer(BOX, Channel::Examination).unwrap();
        for lane in LANES {
            assert_eq!(site.stage(BOX), Stage::Queued);
            site.switch(lane, false);
            site.run_actors();
        }
        assert_eq!(
            (site.instruction(BOX), site.stage(SECOND)),
            (Some(Instruction::GoToExamination), Stage::Queued)
        );
        assert_eq!(site.release("ana", BOX, false), Err(RefusalReason::ControlOutstanding));
        site.examine(BOX, false).unwrap();
        site.release("ana", BOX, false).unwrap();
        assert!(site.may_leave(BOX));
    });
}

#[test]
fn a_clear_rescan_lifts_no_suspicion() {
    for (is_overweight, verdict) in [(true, Clear), (false, Suspicious)] {
        over(ALL, |site| {
            site.land(BOX);
            site.drive_with(
                &[BOX],
                Load {
                    is_overweight,
                    ..Load::default()
                },
            );
            site.read(verdict);
            site.refer(BOX, Channel::Scan).unwrap();
            site.drive(BOX);
            site.read(Clear);
            assert!(!site.case(BOX).awaits_rescan());
            assert_eq!(site.clearances(BOX), [false]);
        });
    }
}

#[test]
fn a_rescan_revokes_a_release_until_new_records_come_or_two_officers_do_without() {
    let mut site = Site::unattended();
    site.land(BOX);
    site.drive(BOX);
    let first_pass_at = site.case(BOX).scans[0].scan.captured_at;
    site.refer(BOX, Channel::Scan).unwrap();
    for sensor in SENSORS {
        site.write(sensor, &[BOX], first_pass_at, Load::default());
    }
    for by in ["ana", "ben"] {
        assert_eq!(gate(&site, BOX), [Blocker::Rescan]);
        site.release(by, BOX, false).unwrap();
    }
    assert_eq!(site.clearances(BOX), [false, true, false, true]);
    site.check();
}

#[test]
fn a_rescan_on_an_observe_only_lane_releases_nothing() {
    let mut site = Site::unattended();
    overdue(&mut site);
    site.refer(BOX, Channel::Scan).unwrap();
    lanes::observe(&mut site, LANES[1]);
    site.advance(10 * MINUTE_MS);
    let now = site.now;
    for sensor in SENSORS {
        site.write_on(LANES[1], sensor, &[BOX], now, Load::default());
    }
    assert!(site.case(BOX).awaits_rescan());
    site.drive(BOX);
    assert!(site.may_leave(BOX));
    site.check();
}

#[test]
fn a_rescan_does_not_decide_a_case_that_officers_have_begun_to_decide() {
    let mut site = Site::unattended();
    overdue(&mut site);
    site.refer(BOX, Channel::Scan).unwrap();
    site.release("ana", BOX, false).unwrap();
    site.drive(BOX);
    assert!(!site.case(BOX).awaits_rescan() && !site.may_leave(BOX));
    site.release("ana", BOX, false).unwrap();
    assert!(site.may_leave(BOX));
    site.check();
}

#[test]
fn a_missing_image_does_not_block_a_lane_with_a_live_portal() {
    over(&[Transport::Mixed], |site| {
        site.land(BOX);
        site.drive_with(
            &[BOX],
            Load {
                lost: Some(Radiography),
                ..Load::default()
            },
        );
        site.advance(MINUTE_MS);
        assert_eq!(gate(site, BOX), [Blocker::MissingEvidence]);
    });
}

#[test]
fn a_good_file_replaces_a_defective_one_without_an_officer_unless_that_was_suspicious() {
    let findings = [
        (None, Clear),
        (None, Unreadable),
        (None, Suspicious),
        (Some(CONTRABAND), Clear),
    ];
    for (object, verdict) in findings {
        for (is_revision, is_read_first) in [(false, false), (false, true), (true, false), (true, true)] {
            over(&[Transport::Files, Transport::Mixed], |site| {
                site.land(BOX);
                site.drive_with(
                    &[BOX],
                    Load {
                        object,
                        is_image_defective: true,
                        ..Load::default()
                    },
                );
                if is_read_first {
                    site.read(verdict);
                }
                assert_eq!(site.clearances(BOX), [false]);
                let defective = Scan::clone(&site.case(BOX).scans[0].scan);
                if is_revision {
                    site.loads.insert(defective.id, (vec![Radiography], Load::default()));
                    site.submit(
                        &Scan {
                            revision: Digest([2; 32]),
                            findings: Vec::new(),
                            ..defective
                        },
                        &[BOX],
                    );
                } else {
                    site.write(Radiography, &[BOX], defective.captured_at, Load::default());
                }
                let first = site.case(BOX).image_reviews[0].id;
                for _ in usize::from(is_read_first)..2 {
                    assert!(!site.may_leave(BOX), "both images must be reviewed");
                    image_review::read_next(site, |review| if review == first { verdict } else { Clear });
                }
                assert_eq!(
                    site.may_leave(BOX),
                    object.is_none() && verdict != Suspicious,
                    "{object:?} {verdict:?} {is_revision} {is_read_first}"
                );
            });
        }
    }
}

#[test]
fn the_commands_and_events_of_a_rescan_keep_their_bytes() {
    let mut site = Site::unattended();
    overdue(&mut site);
    let (first_leaf, first_command) = (site.leaves.len(), site.commands.len());
    site.refer(BOX, Channel::Scan).unwrap();
    site.schedule();
    site.drive(BOX);
    assert!(site.may_leave(BOX));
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
        .filter(|one| one.body.needs() == Version::V6);
    let commands = Vec::from_iter(
        ["advise", "receive", "record_pass"]
            .map(str::to_owned)
            .into_iter()
            .zip(commands.cloned()),
    );
    site.compare_golden(Version::V6, "lane-work-commands.hex", &commands);
    site.check();
}

#[test]
fn a_rescan_waits_for_an_optional_device_as_long_as_a_first_pass() {
    for lost in [None, Some(Weighbridge)] {
        let mut site = Site::unattended();
        site.land(BOX);
        site.drive(BOX);
        site.refer(BOX, Channel::Scan).unwrap();
        site.all_write_numbers = true;
        site.drive_with(
            &[BOX],
            Load {
                is_overweight: true,
                lost,
                ..Load::default()
            },
        );
        assert_eq!(site.instruction(BOX), Some(Instruction::Wait));
        assert_eq!(site.clearances(BOX), [false, true, false]);
        site.advance(2 * MINUTE_MS);
        assert_eq!(
            (site.case(BOX).awaits_rescan(), site.may_leave(BOX)),
            (false, lost.is_some())
        );
        site.check();
    }
    let inspection = InspectionNo(7);
    assert_eq!(
        to_bytes(&ActorBody::CompleteRescan { inspection }),
        [vec![80], to_bytes(&inspection)].concat()
    );
}

#[test]
fn a_rescan_completes_when_the_optional_device_that_it_awaits_is_removed_moved_or_retyped() {
    for change in [None, Some((LANES[1], Weighbridge)), Some((LANE, Ocr))] {
        let mut site = Site::unattended();
        site.land(BOX);
        site.drive(BOX);
        site.refer(BOX, Channel::Scan).unwrap();
        site.all_write_numbers = true;
        site.drive_with(
            &[BOX],
            Load {
                lost: Some(Weighbridge),
                ..Load::default()
            },
        );
        assert!(site.case(BOX).awaits_rescan());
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
        assert!(site.may_leave(BOX), "{change:?}");
        site.check();
    }
}

#[test]
fn another_pass_replaces_a_defective_image_but_lifts_no_suspicion() {
    for (object, may_leave) in [(None, true), (Some(CONTRABAND), false)] {
        over(ALL, |site| {
            site.land(BOX);
            site.drive_with(
                &[BOX],
                Load {
                    object,
                    is_image_defective: true,
                    ..Load::default()
                },
            );
            site.read(Unreadable);
            site.drive(BOX);
            assert!(!site.may_leave(BOX), "the new image must be reviewed first");
            site.read(Clear);
            assert_eq!(site.may_leave(BOX), may_leave);
        });
    }
}
