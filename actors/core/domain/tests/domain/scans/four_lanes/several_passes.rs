//! Tests for containers scanned on two lanes. The result must be the same whether each lane's devices are live
//! (connected over gRPC) or write files.

use super::*;

/// Each pair says whether the first lane and the second lane are live.
const TRANSPORT_COMBINATIONS: [[bool; 2]; 4] = [[false, false], [false, true], [true, false], [true, true]];

/// Creates a site where [`CONTAINER`] waits for a scan. The first two lanes have the given `sensors`, and the other
/// lanes have none.
fn site_with(sensors: [&[Modality]; 2], live: [bool; 2]) -> Site {
    let mut site = Site::without_image_review();
    site.change_policy(|policy| {
        policy.findings = vec![FindingRule {
            code: FindingCode::ReadingRefused,
            tier: Tier::Review,
        }];
    });
    for lane in LANES {
        for sensor in SENSORS {
            command(&mut site, ScanCommand::Remove(scanner_name(lane, sensor)));
        }
    }
    for ((lane, sensors), is_live) in LANES.into_iter().zip(sensors).zip(live) {
        if is_live {
            site.external("admin", ExternalBody::DefineLane(build::lane(lane, TERMINAL, sensors)))
                .unwrap();
        } else {
            sensors.iter().for_each(|sensor| site.install(lane, *sensor));
        }
    }
    site.declare_default_cargo(CONTAINER);
    site
}

/// Records a clean scan of [`CONTAINER`]: as evidence from the lane if `is_live` is set, and otherwise as a file
/// record.
fn scan_on(site: &mut Site, lane: LaneId, sensor: Modality, is_live: bool) {
    if is_live {
        let case = site.case(CONTAINER);
        let body = ActorBody::RecordEvidence {
            inspection: case.no,
            pass: case.next_scan_pass(),
            evidence: site.sensor_evidence(lane, Weights::ZERO),
            completes_pass: true,
        };
        site.actor(ActorKey::Lane(lane), body).unwrap();
        let scan = site.case(CONTAINER).scans[case.scans.len()].scan.id;
        site.loads.insert(scan, (vec![sensor], Load::default()));
    } else {
        let now = site.ledger.now();
        site.write_record_on(lane, sensor, &[CONTAINER], now, Load::default());
    }
    site.advance(JOIN_WAIT_MS);
}

/// Drives [`CONTAINER`] through the single-sensor lane that the scheduler assigned.
fn follow_instruction(site: &mut Site, lane: LaneId, sensor: Modality, is_live: bool) {
    if is_live {
        let inspection = site.case(CONTAINER).no;
        site.actor(ActorKey::Lane(lane), ActorBody::StartPass { inspection })
            .unwrap();
        let evidence = site.sensor_evidence(lane, Weights::ZERO);
        site.finish_pass(inspection, lane, evidence).unwrap();
        site.run_actors();
    } else {
        scan_on(site, lane, sensor, false);
    }
}

#[test]
fn policy_rescan_works_over_every_transport() {
    for live in TRANSPORT_COMBINATIONS {
        let mut site = site_with([&[Radiography], &[Weighbridge]], live);
        site.change_policy(|policy| {
            policy
                .required
                .retain(|requirement| requirement.modality == Radiography);
            // Rescan a container once a score reaches `from`, and then reduce the review thresholds by `lowers`.
            policy.look_again = Some(portcullis_domain::rescan::RescanPolicy {
                with: Weighbridge,
                from: -60_000,
                lowers: 0,
                makes_up_for: Radiography,
                wait_s: 1800,
            });
        });
        site.schedule();
        follow_instruction(&mut site, LANE, Radiography, live[0]);
        site.schedule();
        assert_eq!(
            site.instruction(CONTAINER),
            Some(Instruction::ScanAgain(Some(LANES[1]))),
            "{live:?}"
        );
        follow_instruction(&mut site, LANES[1], Weighbridge, live[1]);
        assert_eq!(
            (site.conclusion_sensors(CONTAINER), site.may_leave(CONTAINER)),
            (vec![Radiography, Weighbridge], true),
            "{live:?}"
        );
        site.assert_consistent();
    }
}

#[test]
fn required_sensors_can_be_split_across_two_lanes() {
    for live in TRANSPORT_COMBINATIONS {
        let mut site = site_with([&[Radiography], &[Radiation]], live);
        // A policy can be adopted even though no single lane has all the required sensors.
        site.change_policy(|policy| policy.name = "shared".to_owned());
        let accepts_partial_pass = |site: &Site, lane| {
            site.ledger
                .accepts_partial_pass(site.ledger.lane(lane).unwrap(), &site.case(CONTAINER))
        };
        assert_eq!(site.instruction(CONTAINER), Some(Instruction::GoToLane(None)));
        assert!(accepts_partial_pass(&site, LANE));
        scan_on(&mut site, LANE, Radiography, live[0]);
        site.schedule();
        let second_lane = LANES[1];
        assert_eq!(
            site.instruction(CONTAINER),
            Some(Instruction::GoToLane(Some(second_lane))),
            "{live:?}"
        );
        assert!(!accepts_partial_pass(&site, second_lane));
        follow_instruction(&mut site, second_lane, Radiation, live[1]);
        assert_eq!(
            (site.conclusion_sensors(CONTAINER), site.may_leave(CONTAINER)),
            (vec![Radiation, Radiography], true),
            "{live:?}"
        );
        site.assert_consistent();
    }
}

#[test]
fn clearest_image_is_used_without_discarding_findings_from_worse_image() {
    let images = [
        (0, None, true),
        (CONTRABAND, None, false),
        (0, Some(FindingCode::ReadingRefused), false),
    ];
    for live in TRANSPORT_COMBINATIONS {
        for (weight, code, may_leave) in images {
            let mut site = site_with([&[Radiography], &[Radiation, Radiography]], live);
            scan_on(&mut site, LANE, Radiography, live[0]);
            let (inspection, second_lane, now) = (site.case(CONTAINER).no, LANES[1], site.ledger.now());
            let degrade_image = |evidence: &mut [Evidence]| {
                let image = evidence.iter_mut().find(|item| item.modality == Radiography).unwrap();
                // `Shielded` means that the sensor could not see the load, so its result is inconclusive.
                image.steps[0].ability = DetectionCapability::Shielded;
                image.steps[0].weights = build::narcotics_weights(weight);
                image.findings.extend(code.map(|code| SampleFinding {
                    sample: SampleNo(1),
                    finding: Finding::new(code, "image", ""),
                }));
            };
            if live[1] {
                site.start_pass(inspection, second_lane).unwrap();
                let mut evidence = site.sensor_evidence(second_lane, Weights::ZERO);
                degrade_image(&mut evidence);
                site.finish_pass(inspection, second_lane, evidence).unwrap();
            } else {
                site.write_record_on(second_lane, Radiation, &[CONTAINER], now, Load::default());
                site.lanes_are_stalled = true;
                site.write_record_on(second_lane, Radiography, &[CONTAINER], now, Load::default());
                let task = site.ledger.records_to_interpret(second_lane).next().unwrap();
                let mut analysis = site.analysis(inspection, &task.scan);
                degrade_image(&mut analysis.evidence);
                let scan = task.scan.into();
                site.actor(
                    ActorKey::Lane(second_lane),
                    ActorBody::RecordPass {
                        inspection,
                        scan,
                        analysis,
                    },
                )
                .unwrap();
            }
            site.advance(JOIN_WAIT_MS);
            let case = site.case(CONTAINER);
            assert_eq!(case.evidence_set(), case.conclusion.as_ref().unwrap().evidence);
            assert_eq!(site.may_leave(CONTAINER), may_leave, "{live:?} {weight} {code:?}");
            site.assert_consistent();
        }
    }
}
