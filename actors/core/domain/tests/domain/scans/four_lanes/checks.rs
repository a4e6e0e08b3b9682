//! A check that was not made never looks like one that passed.

use portcullis_domain::checks::CheckState::{Failed, NotApplicable, NotMade, Passed, Pending};
use portcullis_domain::checks::{Check, CheckKind, DeclaredValue, NotMadeReason};
use portcullis_domain::detail::Detail;
use portcullis_domain::explanation::{HeadlineAudience, headline};
use portcullis_domain::ruling::FourEyesRule;
use portcullis_domain::targeting::Action;

use super::*;

fn without(sensor: Modality) -> Load {
    Load {
        failed_sensor: Some(sensor),
        ..Load::default()
    }
}

fn check(site: &Site, kind: CheckKind) -> Check {
    let checks = site.ledger.checks(&site.case(CONTAINER));
    checks.into_iter().find(|check| check.kind == kind).unwrap()
}

/// Drives `CONTAINER` through the lane, and waits for every deadline.
fn drive_and_wait(site: &mut Site, load: Load) {
    site.drive_with(&[CONTAINER], load);
    site.advance(6 * MINUTE_MS);
}

#[test]
fn a_check_passes_only_with_evidence() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        let states = |site: &Site| {
            Vec::from_iter(
                site.ledger
                    .checks(&site.case(CONTAINER))
                    .iter()
                    .map(|check| check.state),
            )
        };
        site.declare_default_cargo(CONTAINER);
        assert_eq!(
            states(site)[..5],
            [NotApplicable, Pending, NotApplicable, NotApplicable, Pending]
        );
        site.drive_with(
            &[CONTAINER],
            Load {
                is_overweight: true,
                ..Load::default()
            },
        );
        assert_eq!(check(site, CheckKind::Image).state, Pending);
        site.review_image(Clear);
        assert_eq!(
            states(site),
            [Passed, Passed, NotApplicable, Failed, Passed, Passed, NotApplicable]
        );
        let evidence = check(site, CheckKind::Radiation).evidence;
        assert_eq!(site.case(CONTAINER).evidence_at(&evidence)[0].modality, Radiation);
    });
}

#[test]
fn a_sound_record_replaces_a_faulty_one_if_the_truck_returns_at_once() {
    let mut site = Site::new(Transport::Files);
    site.declare_default_cargo(CONTAINER);
    let faulty = Load {
        vendor_alarm: Some(FindingCode::DeviceFault),
        ..Load::default()
    };
    let now = site.ledger.now();
    site.write_record(Radiation, &[], now, faulty);
    site.write_record(Radiography, &[CONTAINER], now, Load::default());
    site.advance(JOIN_WAIT_MS);
    assert_eq!(site.case(CONTAINER).scans.len(), 2);

    site.drive(CONTAINER);
    let case = site.case(CONTAINER);
    assert_eq!(case.scans.len(), 5);
    assert!(case.scans[2..].iter().all(|scan| case.flaw_of(scan).is_none()));
}

#[test]
fn a_sound_record_is_not_joined_to_a_truck_that_may_own_a_faulty_one() {
    for faulty_numbers in [&[][..], &[CONTAINER]] {
        for is_faulty_first in [true, false] {
            let mut site = Site::new(Transport::Files);
            site.declare_default_cargo(CONTAINER);
            let now = site.ledger.now();
            site.advance(MINUTE_MS);
            site.write_record(Radiography, &[CONTAINER], now.plus_millis(20_000), Load::default());
            for is_faulty in [is_faulty_first, !is_faulty_first] {
                let load = Load {
                    vendor_alarm: is_faulty.then_some(FindingCode::DeviceFault),
                    ..Load::default()
                };
                match is_faulty {
                    true => site.write_record(Radiation, faulty_numbers, now, load),
                    false => site.write_record(Radiation, &[], now.plus_millis(40_000), load),
                };
                site.advance(JOIN_WAIT_MS);
            }
            let case = site.case(CONTAINER);
            let sound = case
                .scans
                .iter()
                .find(|item| item.scan.captured_at == now.plus_millis(40_000));
            assert_eq!(
                sound.map(|item| item.detached),
                (!is_faulty_first).then_some(true),
                "{faulty_numbers:?}"
            );
        }
    }
}

#[test]
fn a_rival_is_still_not_joined_after_a_faulty_record_has_lapsed() {
    let mut site = Site::new(Transport::Files);
    site.declare_default_cargo(CONTAINER);
    site.declare_default_cargo(OTHER_CONTAINER);
    let start = site.ledger.now();
    let at = |seconds: u64| start.plus_millis(seconds * 1000);
    let faulty = Load {
        vendor_alarm: Some(FindingCode::DeviceFault),
        ..Load::default()
    };
    site.advance(2 * MINUTE_MS);
    site.write_record(Radiography, &[OTHER_CONTAINER], at(20), Load::default());
    site.write_record(Radiography, &[CONTAINER], at(45), Load::default());
    site.write_record(Radiation, &[], at(10), Load::default());
    let lost = site.write_record(Radiation, &[], at(40), faulty);
    let rival = site.write_record(Radiation, &[], at(70), Load::default());
    site.advance(2 * 60 * MINUTE_MS);

    let source = site.ledger.inspections_with_scan(lost.id).next().unwrap();
    site.cluster(ClusterCommand::LapseVisit { inspection: source }).unwrap();
    site.advance(JOIN_WAIT_MS);
    assert!(site.ledger.inspection(source).is_none());
    assert!(site.case(CONTAINER).scan(rival.id).is_none());
}

#[test]
fn a_release_names_the_silent_optional_device_even_after_the_visit() {
    for is_gate_scan in [false, true] {
        for_each_transport(ALL_TRANSPORTS, |site| {
            site.make_optional(Weighbridge);
            if is_gate_scan {
                site.enable_gate_scanning();
            }
            site.declare_default_cargo(CONTAINER);
            drive_and_wait(site, without(Weighbridge));
            site.review_image(Clear);
            let (case, mass) = (site.case(CONTAINER), check(site, CheckKind::Mass));
            assert_eq!(
                (mass.state, mass.required, mass.lane),
                (NotMade(NotMadeReason::NoRecord), false, Some(LANE))
            );
            // Only the selective policy screens parties, and this manifest has none.
            let unchecked = if is_gate_scan { "mass, parties" } else { "mass" };
            let sentence = |audience| headline(&case, None, audience).sentence();
            let status = if is_gate_scan {
                "Released. No scan was required."
            } else {
                "Released."
            };
            assert_eq!(
                sentence(HeadlineAudience::Customs),
                format!("{status} Not checked: {unchecked}.")
            );
            assert_eq!(sentence(HeadlineAudience::Public), status);
            site.depart(CONTAINER).unwrap();
            assert!(site.ledger.checks(&site.rebuild_from_log(case.no)).contains(&mass));
        });
    }
}

#[test]
fn a_required_check_is_repeated_until_a_good_scan_releases_without_an_officer() {
    let defective = Load {
        is_image_defective: true,
        ..Load::default()
    };
    for load in [without(Radiography), without(Radiation), defective] {
        for is_referred in [false, true] {
            for_each_transport(ALL_TRANSPORTS, |site| {
                site.all_records_numbered = true;
                if is_referred {
                    site.enable_gate_scanning();
                }
                site.change_policy(|policy| policy.image_review = None);
                site.declare_default_cargo(CONTAINER);
                if is_referred {
                    site.refer(CONTAINER, Channel::Scan).unwrap();
                }
                for _ in 0..2 {
                    drive_and_wait(site, load);
                    assert_eq!(
                        release_blockers(site, CONTAINER),
                        [Blocker::MissingEvidence],
                        "{load:?}"
                    );
                    assert_eq!(site.instruction(CONTAINER), Some(Instruction::ScanAgain(None)));
                }
                site.drive(CONTAINER);
                assert!(site.may_leave(CONTAINER), "{load:?}");
                assert_eq!(check(site, CheckKind::Image).state, Passed);
            });
        }
    }
}

#[test]
fn a_suspicion_does_not_let_one_officer_waive_the_image() {
    for_each_transport(ALL_TRANSPORTS, |site| {
        site.change_policy(|policy| policy.image_review = None);
        site.declare_default_cargo(CONTAINER);
        drive_and_wait(
            site,
            Load {
                is_image_defective: true,
                image_weight: Some(CONTRABAND),
                ..Load::default()
            },
        );
        site.release("ana", CONTAINER, false).unwrap();
        assert!(!site.may_leave(CONTAINER));
        site.release("ana", CONTAINER, true).unwrap();
        assert!(site.may_leave(CONTAINER) && alarms(site).contains(&format!("alone:{CONTAINER}")));
    });
}

#[test]
fn an_image_of_another_container_leaves_the_check_open() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    site.declare_default_cargo(OTHER_CONTAINER);
    site.drive(CONTAINER);
    site.reassign_first_scan(CONTAINER, OTHER_CONTAINER);
    site.advance(JOIN_WAIT_MS);
    assert_eq!(check(&site, CheckKind::Image).state, NotMade(NotMadeReason::Ambiguous));
    site.release("ana", CONTAINER, false).unwrap();
    assert!(!site.may_leave(CONTAINER));
}

#[test]
fn the_image_check_states_the_share_that_the_beam_did_not_penetrate() {
    let mut port = port(Version::NEWEST, None);
    declare(&mut port, CONTAINER, "M");
    let (case, mut evidence) = (port.case(CONTAINER), image(&port, "north-1", CLEAN));
    let share = portcullis_domain::detail!("image-not-penetrated", percent = 12_u32);
    evidence.findings.push(SampleFinding {
        sample: SampleNo(1),
        finding: Finding::typed(FindingCode::NotPenetrated, "image", share),
    });
    let record = ScanCommand::Record {
        inspection: case.no,
        equipment: id(CONTAINER),
        scan: Arc::new(scan_record(&port, 1, CONTAINER)),
        analysis: Analysis {
            evidence: vec![evidence],
            manifest: case.manifest_digest(),
        },
    };
    command(&mut port, record);
    run_pipeline(&mut port, CONTAINER);
    let checks = port.ledger.checks(&port.case(CONTAINER));
    let mut stating = checks.iter().filter(|check| {
        check
            .detail
            .to_string()
            .starts_with("The beam did not penetrate 12 % of the load. ")
    });
    assert_eq!(
        stating.next().map(|check| (check.kind, check.state)),
        Some((CheckKind::Image, Passed))
    );
    assert_eq!(stating.next(), None);
}

#[test]
fn an_examination_replaces_the_image_but_not_the_radiation_check() {
    for (sensor, is_rescanned, takes_two) in [
        (Radiography, false, false),
        (Radiation, false, true),
        (Radiation, true, false),
    ] {
        for_each_transport(ALL_TRANSPORTS, |site| {
            site.all_records_numbered = true;
            site.change_policy(|policy| policy.image_review = None);
            site.declare_default_cargo(CONTAINER);
            drive_and_wait(site, without(sensor));
            site.refer(CONTAINER, Channel::Examination).unwrap();
            site.examine(CONTAINER, false).unwrap();
            if is_rescanned {
                site.refer(CONTAINER, Channel::Scan).unwrap();
                site.drive(CONTAINER);
            }
            site.release("ana", CONTAINER, false).unwrap();
            if takes_two {
                assert_eq!(release_blockers(site, CONTAINER), [Blocker::MissingEvidence]);
                site.release("ben", CONTAINER, false).unwrap();
            }
            assert!(site.may_leave(CONTAINER), "{sensor}, rescanned: {is_rescanned}");
        });
    }
}

#[test]
fn the_headline_of_a_queued_container_shows_an_inherited_radiation_alarm() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    let now = site.now;
    let source = Load {
        has_radiation_source: true,
        ..Load::default()
    };
    site.write_record(Radiation, &[MISREAD], now, source);
    assert_eq!(site.stage(CONTAINER), Stage::Queued);
    assert_eq!(
        headline(&site.case(CONTAINER), None, HeadlineAudience::Customs).reason(),
        "A gamma alarm is not explained by a harmless nuclide or by the declared goods."
    );
}

#[test]
fn a_rescan_after_an_unreadable_image_waits_for_the_weighing() {
    for is_image_defective in [false, true] {
        let mut site = Site::new(Transport::Files);
        site.make_optional(Weighbridge);
        site.declare_default_cargo(CONTAINER);
        site.drive_with(
            &[CONTAINER],
            Load {
                is_image_defective,
                ..Load::default()
            },
        );
        site.review_image(Unreadable);
        if !is_image_defective {
            site.refer(CONTAINER, Channel::Scan).unwrap();
        }
        site.all_records_numbered = true;
        site.drive_with(&[CONTAINER], without(Weighbridge));
        site.review_image(Clear);
        assert_eq!(site.instruction(CONTAINER), Some(Instruction::Wait));
        site.advance(2 * MINUTE_MS);
        assert!(site.may_leave(CONTAINER));
        site.assert_consistent();
    }
}

#[test]
fn a_lifted_hold_leaves_nothing_in_the_conclusion() {
    let mut site = Site::without_image_review();
    site.change_policy(|policy| {
        policy.two_officers = vec![FourEyesRule {
            concluded: Tier::Exam,
            ruling: Ruling::Release,
        }]
    });
    site.declare_default_cargo(CONTAINER);
    site.hold(CONTAINER).unwrap();
    site.drive(CONTAINER);
    site.approve_by_two_officers(&Action::LiftHold {
        equipment: id(CONTAINER),
    })
    .unwrap();
    assert_eq!(site.instruction(CONTAINER), Some(Instruction::Wait));
    site.release("ana", CONTAINER, false).unwrap();
    assert!(site.may_leave(CONTAINER));
    site.assert_consistent();
}

#[test]
fn a_pending_join_outlasts_a_busy_lane() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    let now = site.now;
    site.write_record(Radiation, &[CONTAINER], now, Load::default());
    site.write_record(Radiography, &[CONTAINER], now, Load::default());
    site.write_record(Weighbridge, &[], now, Load::default());
    site.wait(8 * MINUTE_MS);
    align(&mut site, LANE);
    assert!(!site.ledger.is_ready_to_conclude(&site.case(CONTAINER), site.now));
    site.run_actors();
    assert_eq!(site.conclusion_sensors(CONTAINER), SENSORS);
}

#[test]
fn one_officer_reads_an_unreadable_value_only_if_it_decides_a_check() {
    for (value, kind) in [
        (DeclaredValue::Status, CheckKind::FullOrEmpty),
        (DeclaredValue::Mass, CheckKind::Mass),
    ] {
        for (is_decisive, is_gate_scan) in [(false, false), (true, false), (true, true)] {
            for_each_transport(ALL_TRANSPORTS, |site| {
                if is_gate_scan {
                    site.enable_gate_scanning();
                }
                let mut manifest = cuscar(CONTAINER, "", 12);
                manifest.goods[0].description = "Conteneur vide".into();
                if is_decisive {
                    (manifest.gross_mass_g, manifest.goods[0].gross_mass_g) = (None, None);
                }
                let mut announcement = build::announcement(id(CONTAINER), TERMINAL, manifest);
                let detail = value.unreadable("Vide", Detail::verbatim("unknown"));
                announcement
                    .findings
                    .push(Finding::typed(FindingCode::CheckValueUnreadable, "cell", detail));
                site.external("tos", ExternalBody::Announce(announcement)).unwrap();
                site.run_actors();
                assert_eq!(site.may_leave(CONTAINER), is_gate_scan);
                site.drive(CONTAINER);
                site.review_image(Clear);
                if is_decisive {
                    assert_eq!(release_blockers(site, CONTAINER), [Blocker::UnreadValue]);
                    assert!(check(site, kind).detail.to_string().contains("\"Vide\""));
                    site.release("ana", CONTAINER, false).unwrap();
                }
                assert!(site.may_leave(CONTAINER));
            });
        }
    }
}

#[test]
fn a_device_that_keeps_missing_checks_gets_one_alarm() {
    let mut site = Site::without_image_review();
    let key = "record:weighbridge-11".parse().unwrap();
    for missed in 1..=12 {
        site.declare_default_cargo(&container(missed));
        site.drive_with(&[&container(missed)], without(Weighbridge));
        site.advance(6 * MINUTE_MS);
        assert_eq!(
            site.ledger.alarms().get(&key).map(|alarm| alarm.times),
            (missed >= 8).then_some(1)
        );
    }
    site.assert_consistent();
}

#[test]
fn a_container_is_not_sent_round_while_no_lane_has_the_sensor() {
    let mut site = Site::without_image_review();
    site.declare_default_cargo(CONTAINER);
    drive_and_wait(&mut site, without(Radiation));
    for lane in LANES {
        command(&mut site, ScanCommand::Remove(scanner_name(lane, Radiation)));
    }
    assert_eq!(site.instruction(CONTAINER), Some(Instruction::Wait));
    site.install(LANES[1], Radiation);
    site.schedule();
    assert_eq!(
        site.instruction(CONTAINER),
        Some(Instruction::ScanAgain(Some(LANES[1])))
    );
}

#[test]
fn a_release_with_an_unpassed_check_is_listed_until_the_container_leaves() {
    let unpassed = |site: &Site, container| {
        let checks = site.ledger.unpassed_checks_of_release(&site.case(container));
        Vec::from_iter(checks.iter().map(|check| (check.kind, check.state)))
    };
    let mut site = Site::new(Transport::Files);
    site.make_optional(Weighbridge);
    site.declare_default_cargo(CONTAINER);
    drive_and_wait(&mut site, without(Weighbridge));
    assert_eq!(unpassed(&site, CONTAINER), [], "it still waits for its analyst");
    site.review_image(Clear);
    assert_eq!(
        unpassed(&site, CONTAINER),
        [(CheckKind::Mass, NotMade(NotMadeReason::NoRecord))]
    );

    site.declare_default_cargo(OTHER_CONTAINER);
    site.drive_with(&[OTHER_CONTAINER], Load::default());
    site.advance(6 * MINUTE_MS);
    site.review_image(Clear);
    assert_eq!(site.case(OTHER_CONTAINER).stage, Stage::Released);
    assert_eq!(unpassed(&site, OTHER_CONTAINER), []);

    let no = site.case(CONTAINER).no;
    site.depart(CONTAINER).unwrap();
    assert_eq!(site.ledger.unpassed_checks_of_release(&site.rebuild_from_log(no)), []);
}

#[test]
fn nqr_does_not_apply_to_a_steel_container() {
    use portcullis_domain::evidence::DetectionCapability;
    for (code, state) in [
        (FindingCode::NqrMetalLoad, NotApplicable),
        (FindingCode::NqrBlind, NotMade(NotMadeReason::Inconclusive)),
    ] {
        let mut site = Site::new(Transport::Live);
        let lane = build::lane(LANE, TERMINAL, &[Radiation, Radiography, Weighbridge, Modality::Nqr]);
        site.external("admin", ExternalBody::DefineLane(lane)).unwrap();
        site.declare_default_cargo(CONTAINER);
        let no = site.case(CONTAINER).no;
        site.start_pass(no, LANE).unwrap();
        let mut evidence = site.sensor_evidence(LANE, Weights::ZERO);
        let nqr = evidence.iter_mut().find(|item| item.modality == Modality::Nqr).unwrap();
        nqr.steps[0].ability = DetectionCapability::Shielded;
        nqr.findings.push(SampleFinding {
            sample: SampleNo(1),
            finding: Finding::new(code, "quality_factor", ""),
        });
        site.finish_pass(no, LANE, evidence).unwrap();
        assert_eq!(check(&site, CheckKind::Sensor(Modality::Nqr)).state, state);
    }
}
