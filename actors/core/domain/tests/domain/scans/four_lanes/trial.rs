//! A trial lane beside three enforcing ones.

use portcullis_domain::command::RolloutCommand;

use super::*;

const TRIAL: LaneId = LANES[3];

fn with_trial_lane(scenario: impl Fn(&mut Site)) {
    for_each_transport(ALL_TRANSPORTS, |site| {
        lanes::set_observe_only(site, TRIAL);
        site.declare_default_cargo(CONTAINER);
        scenario(site);
    });
}

fn drive_trial(site: &mut Site, load: Load) {
    site.advance(2 * MINUTE_MS);
    let (case, now) = (site.case(CONTAINER), site.ledger.now());
    let (live, files): (Vec<_>, Vec<_>) = SENSORS.into_iter().partition(|sensor| site.transport.is_live(*sensor));
    if !live.is_empty() {
        assert!(
            site.ledger
                .accepts_partial_pass(site.ledger.lane(TRIAL).unwrap(), &case)
        );
        let evidence = live.iter().map(|&sensor| Evidence {
            readings: Some(build::reading(TRIAL, sensor, site.commands_sent())),
            ..site.evidence(sensor, load, true)
        });
        let pass = ActorBody::RecordEvidence {
            inspection: case.no,
            pass: case.next_scan_pass(),
            evidence: evidence.collect(),
            completes_pass: true,
        };
        site.actor(ActorKey::Lane(TRIAL), pass).unwrap();
        let scan = site.case(CONTAINER).scans[case.scans.len()].scan.id;
        site.loads.insert(scan, (live, load));
    }
    for sensor in files {
        site.write_record_on(
            TRIAL,
            sensor,
            if sensor == Radiography { &[CONTAINER] } else { &[] },
            now,
            load,
        );
    }
    site.advance(JOIN_WAIT_MS);
    site.advance(10 * MINUTE_MS);
}

fn release(site: &mut Site) {
    site.drive(CONTAINER);
    site.review_image(Clear);
    assert!(site.may_leave(CONTAINER));
}

/// Loads that an enforcing lane would stop, each with an analyst's verdict that does not bind.
fn loads() -> [(Load, ImageVerdict); 3] {
    let clean = Load::default();
    [
        (
            Load {
                is_overweight: true,
                ..clean
            },
            Clear,
        ),
        (
            Load {
                image_weight: Some(CONTRABAND),
                ..clean
            },
            Clear,
        ),
        (
            Load {
                is_image_defective: true,
                ..clean
            },
            Unreadable,
        ),
    ]
}

#[test]
fn no_container_is_sent_to_a_trial_lane_even_if_the_others_are_closed() {
    with_trial_lane(|site| {
        LANES[..3].iter().for_each(|lane| site.set_lane_open(*lane, false));
        site.schedule();
        assert_eq!(site.instruction(CONTAINER), Some(Instruction::Wait));
        let claim = ActorBody::Claim {
            inspection: site.case(CONTAINER).no,
        };
        assert_eq!(site.actor(ActorKey::Lane(TRIAL), claim), Err(RefusalReason::LaneUnable));
        site.set_lane_open(LANE, true);
        site.schedule();
        assert_eq!(site.instruction(CONTAINER), Some(Instruction::GoToLane(Some(LANE))));
    });
}

#[test]
fn a_trial_pass_satisfies_nothing_and_an_enforcing_lane_then_releases() {
    for (load, verdict) in loads().into_iter().chain([(Load::default(), Clear)]) {
        with_trial_lane(|site| {
            drive_trial(site, load);
            site.review_image(verdict);
            let case = site.case(CONTAINER);
            assert_eq!(
                (case.stage, case.flaw_of(&case.scans[0])),
                (Stage::Queued, Some(ScanFlaw::Trial))
            );
            release(site);
        });
    }
}

#[test]
fn a_trial_pass_does_not_suspend_a_release() {
    for (load, verdict) in loads() {
        with_trial_lane(|site| {
            release(site);
            drive_trial(site, load);
            assert!(site.may_leave(CONTAINER));
            site.review_image(verdict);
            assert_eq!(site.clearances(CONTAINER), [false, true]);
        });
    }
}

#[test]
fn radiation_and_an_analysts_suspicion_bind_on_a_trial_lane() {
    for (has_radiation_source, verdict, blocker) in [
        (true, Clear, Blocker::Radiation),
        (false, Suspicious, Blocker::SuspiciousImage),
    ] {
        for is_released in [false, true] {
            with_trial_lane(|site| {
                if is_released {
                    release(site);
                }
                drive_trial(
                    site,
                    Load {
                        has_radiation_source,
                        ..Load::default()
                    },
                );
                site.review_image(verdict);
                assert!(release_blockers(site, CONTAINER).contains(&blocker));
                assert_eq!(site.clearances(CONTAINER).last(), Some(&false));
            });
        }
    }
}

#[test]
fn enforcing_the_lane_later_does_not_make_its_trial_passes_count() {
    with_trial_lane(|site| {
        drive_trial(site, Load::default());
        let enforce = RolloutCommand::SetLaneMode {
            lane: TRIAL,
            observe_only: false,
            reason: "passed".to_owned(),
        };
        site.external("ana", ExternalBody::Rollout(enforce)).unwrap();
        site.declare(CONTAINER, cuscar("second", "090111", 1));
        assert_eq!(site.stage(CONTAINER), Stage::Queued);
    });
}

#[test]
fn the_only_lane_with_a_required_sensor_is_no_trial_lane() {
    let mut port = Port::at_version(Version::NEWEST, None);
    lanes::set_observe_only(&mut port, SCANNING_LANE);
    port.announce(CONTAINER, "DE");
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Observed));
}

#[test]
fn a_misread_trial_image_stops_no_similar_number_and_is_no_original() {
    let mut site = Site::without_image_review();
    lanes::set_observe_only(&mut site, TRIAL);
    site.declare_default_cargo(CONTAINER);
    let fingerprint = scan_record(&site, 1, CONTAINER).fingerprint;
    for (seed, lane, number, image_weight) in [(1, TRIAL, MISREAD, Some(CONTRABAND)), (2, LANE, CONTAINER, None)] {
        let origin = Origin::Scanner {
            id: scanner_name(lane, Radiography),
            signed: true,
        };
        let scan = Scan {
            origin,
            fingerprint,
            ..scan_record(&site, seed, number)
        };
        site.loads.insert(
            scan.id,
            (
                SENSORS.to_vec(),
                Load {
                    image_weight,
                    ..Load::default()
                },
            ),
        );
        site.submit(&scan, &[number]);
        site.advance(10 * MINUTE_MS);
    }
    assert!(site.may_leave(CONTAINER), "{:?}", release_blockers(&site, CONTAINER));
    site.assert_consistent();
}
