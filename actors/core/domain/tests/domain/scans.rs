//! Tests scan records that a scanner submits outside a live pass on a lane. An acknowledged record must be logged
//! exactly once for each container (invariant P22). The tests cover how records satisfy a selection or revoke a
//! release, unannounced and misread containers, and the order of arrival.

mod candidates;
mod doubts;
mod four_lanes;
mod image_review;
mod lanes;
mod nearby_alarms;
mod suspicion;

use std::sync::Arc;

use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::{ActorBody, ClusterCommand, CommandBody, ExternalBody, ScanCommand};
use portcullis_domain::detail::legacy::downgraded;
use portcullis_domain::device_duty::DutyChange;
use portcullis_domain::event::Leaf;
use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality, ReadingRange};
use portcullis_domain::explanation::{HeadlineAudience, headline};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{Digest, InspectionNo, Timestamp};
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::manifest::Announcement;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::{Coefficient, Tier};
use portcullis_domain::scan::{Analysis, Fingerprint, ImageSetup, Origin, Scan, ScannerSpec};
use portcullis_domain::scans::ScanFlaw;
use portcullis_domain::selection::{Channel, SelectionPolicy};
use portcullis_domain::version::Version;
use portcullis_driver::build;
use portcullis_ledger::ScanTarget;
use portcullis_ledger::overdue::{Deadlines, alarm_changes};
use proptest::prelude::*;

use crate::documents::{announcement, cuscar};
use crate::golden::assert_strict_decoding;
use crate::selection::port::{Port, SCANNING_LANE, id, policy};

const CONTAINER: &str = "MSKU1234565";
/// `CONTAINER` with one digit misread.
const MISREAD: &str = "MSKU1284565";
const OTHER_CONTAINER: &str = "TCLU7654320";
const HOUR_MS: u64 = 3600 * 1000;
/// The weight of evidence, in milli-decibans, of an image that shows nothing suspicious.
pub(crate) const CLEAN: i32 = -1000;
/// The weight of evidence of an image that clearly shows contraband.
const CONTRABAND: i32 = 60_000;
/// The weight of evidence of an inconclusive image, in which the beam did not penetrate the load.
const SHIELDED: i32 = 0;

/// Returns a port that requires only an X-ray image. If `selection` is `None`, every container is scanned.
pub(crate) fn port(version: Version, selection: Option<SelectionPolicy>) -> Port {
    let mut port = Port::at_version(version, selection.clone());
    let mut xray_only = policy(selection);
    xray_only.required.retain(|item| item.modality == Modality::Radiography);
    xray_only
        .coefficients
        .retain(|item| item.modality != Modality::Radiography);
    xray_only.coefficients.push(Coefficient {
        modality: Modality::Radiography,
        permille: 1000,
    });
    xray_only.coefficients.sort_by_key(|item| item.modality);
    port.adopt(xray_only);
    let spec = ScannerSpec {
        id: "north-1".parse().unwrap(),
        terminal: "north".parse().unwrap(),
        public_key: None,
        // The scanner counts as down after this long without a record.
        quiet_ms: 2 * HOUR_MS,
    };
    command(&mut port, ScanCommand::Define(spec));
    port
}

fn command(port: &mut Port, command: ScanCommand) {
    port.external("gateway", ExternalBody::Scan(command)).unwrap();
}

/// Returns a scan record of `container`. Its id and image fingerprint are derived from `seed`.
fn scan_record(port: &Port, seed: u8, container: &str) -> Scan {
    let digest = Digest::of(&[seed]);
    Scan {
        id: digest,
        revision: digest,
        origin: Origin::Scanner {
            id: "north-1".parse().unwrap(),
            signed: true,
        },
        clues: Default::default(),
        copy_clues: Default::default(),
        background_rate: None,
        limited_to: None,
        captured_at: port.ledger.now(),
        // The container number as the scanner read it.
        named: id(container),
        position: 0,
        containers: 1,
        setup: ImageSetup::default(),
        fingerprint: Some(Fingerprint(std::array::from_fn(|at| digest.0[at % 32]))),
        files: Vec::new(),
        record: None,
        names: Vec::new(),
        findings: Vec::new(),
    }
}

fn image(port: &Port, device: &str, weight: i32) -> Evidence {
    let (number, mut evidence) = (
        port.commands.len() as u64,
        build::evidence(
            Modality::Radiography,
            port.ledger.now(),
            build::narcotics_weights(weight),
        ),
    );
    if weight == SHIELDED {
        evidence.steps[0].ability = DetectionCapability::Shielded;
    }
    Evidence {
        readings: Some(ReadingRange {
            device: device.parse().unwrap(),
            boot: 1,
            first: number,
            last: number,
        }),
        ..evidence
    }
}

fn record_scan_on(port: &mut Port, no: InspectionNo, container: &str, scan: &Scan, weight: i32) {
    let analysis = Analysis {
        evidence: vec![image(port, "north-1", weight)],
        manifest: port
            .ledger
            .inspection(no)
            .map_or(Digest([0; 32]), |case| case.manifest_digest()),
    };
    let (inspection, equipment, scan) = (no, id(container), Arc::new(scan.clone()));
    command(
        port,
        ScanCommand::Record {
            inspection,
            equipment,
            scan,
            analysis,
        },
    );
}

/// Processes a submitted record as a node would.
fn submit(port: &mut Port, scan: &Scan, weight: i32) {
    match port
        .ledger
        .scan_target((scan.id, scan.revision), 0, &scan.named, scan.captured_at)
    {
        ScanTarget::Recorded(..) => {}
        ScanTarget::Visit(no, equipment) => record_scan_on(port, no, equipment.as_str(), scan, weight),
        ScanTarget::Unannounced(equipment) => {
            let scanner = "north-1".parse().unwrap();
            command(
                port,
                ScanCommand::OpenVisit {
                    scanner,
                    equipment: equipment.clone(),
                },
            );
            record_scan_on(port, port.case(equipment.as_str()).no, equipment.as_str(), scan, weight);
        }
    }
}

pub(crate) fn scan(port: &mut Port, seed: u8, container: &str, weight: i32) {
    submit(port, &scan_record(port, seed, container), weight);
}

fn declare(port: &mut Port, container: &str, document: &str) {
    let announcement = Announcement {
        equipment: id(container),
        terminal: "north".parse().unwrap(),
        ..announcement(cuscar(document, "090111", 12))
    };
    port.external("tos", ExternalBody::Announce(announcement)).unwrap();
}

fn change_duty(port: &mut Port, device: portcullis_domain::id::DeviceId, change: DutyChange) {
    let reason = "a test".to_owned();
    let command = portcullis_domain::command::TargetingCommand::ChangeDeviceDuty { device, change, reason };
    port.targeting("ana", command).unwrap();
}

/// Logs the alignments that a lane's actor would propose.
fn align(port: &mut Port, lane: portcullis_domain::id::LaneId) {
    while let Some(alignment) = port.ledger.alignment_due(lane, port.now) {
        let key = ActorKey::Lane(lane);
        if port.ledger.placement(&key).is_none() {
            let (expect, node, boot) = (portcullis_domain::id::Epoch::NONE, build::NODE, build::BOOT);
            let key = key.clone();
            port.cluster(ClusterCommand::Place {
                key,
                expect,
                node,
                boot,
            })
            .unwrap();
        }
        port.actor(key, alignment).unwrap();
    }
}

fn align_all(port: &mut Port) {
    for lane in Vec::from_iter(port.ledger.lanes().map(|(lane, _)| lane)) {
        align(port, lane);
    }
}

/// Runs profiling, reanalysis, selection and conclusion, and returns the resulting stage.
pub(crate) fn run_pipeline(port: &mut Port, container: &str) -> Stage {
    port.profile(container);
    while let case = port.case(container)
        && let Some(recorded_scan) = case.scan_to_reanalyse()
    {
        let analysis = Analysis {
            evidence: case.scan_evidence(recorded_scan).into_iter().cloned().collect(),
            manifest: case.manifest_digest(),
        };
        let (inspection, scan) = (case.no, recorded_scan.scan.id);
        port.cluster(ClusterCommand::ReanalyseScan {
            inspection,
            scan,
            analysis,
        })
        .unwrap();
    }
    align_all(port);
    port.profile_and_select(container);
    let case = port.case(container);
    if port.ledger.is_satisfied_by_scans(&case) {
        port.conclude(case.no).unwrap();
    }
    port.stage(container)
}

fn port_with_released(version: Version, container: &str) -> Port {
    let mut port = port(version, None);
    declare(&mut port, container, "M");
    scan(&mut port, 1, container, CLEAN);
    assert_eq!(run_pipeline(&mut port, container), Stage::Released);
    port
}

fn release_blockers(port: &Port, container: &str) -> Vec<Blocker> {
    port.ledger.release_blockers(&port.case(container))
}

/// Runs the leader's periodic alarm check and returns the active alarms.
fn alarms(port: &mut Port) -> Vec<String> {
    let deadlines = Deadlines {
        manifest_ms: u64::MAX,
        storage_ms: u64::MAX,
    };
    for change in alarm_changes(&port.ledger, deadlines, port.ledger.now()) {
        port.cluster(change).unwrap();
    }
    let alarms = port.ledger.alarms();
    alarms
        .iter()
        .filter(|(key, _)| alarms.is_raised(key))
        .map(|(key, _)| key.to_string())
        .collect()
}

#[test]
fn suspicious_scan_revokes_release_despite_later_clean_scans() {
    let mut port = port_with_released(Version::NEWEST, CONTAINER);
    scan(&mut port, 2, CONTAINER, CONTRABAND);
    // `clearance_change` is `Some(true)` if the event lets the container leave, and `Some(false)` if it tells the
    // terminal that the container must stay.
    assert_eq!(
        (
            port.stage(CONTAINER),
            port.leaves.last().unwrap().event.clearance_change()
        ),
        (Stage::Held, Some(false))
    );
    scan(&mut port, 3, CONTAINER, CLEAN);
    let rewritten = Scan {
        revision: Digest([9; 32]),
        ..scan_record(&port, 2, CONTAINER)
    };
    submit(&mut port, &rewritten, CLEAN);
    assert_eq!(
        (run_pipeline(&mut port, CONTAINER), port.case(CONTAINER).scans.len()),
        (Stage::Held, 3)
    );
    assert!(release_blockers(&port, CONTAINER).contains(&Blocker::SuspiciousScan) && port.depart(CONTAINER).is_err());
    port.assert_consistent();
}

#[test]
fn vendor_alarm_needs_one_review_and_vendor_failure_needs_none() {
    for (code, stage) in [
        (FindingCode::RecognitionIncomplete, Stage::Released),
        (FindingCode::RecognitionAlarm, Stage::UnderReview),
    ] {
        let mut port = port_with_released(Version::NEWEST, CONTAINER);
        let mut flagged = scan_record(&port, 2, CONTAINER);
        flagged.findings.push(Finding::new(code, "record", "ARD"));
        submit(&mut port, &flagged, CLEAN);
        assert_eq!(port.stage(CONTAINER), stage);
        let _ = port.adjudicate(CONTAINER, Ruling::Release);
        flagged.revision = Digest([9; 32]);
        submit(&mut port, &flagged, CLEAN);
        assert_eq!(
            port.stage(CONTAINER),
            Stage::Released,
            "an update that shows nothing new"
        );
        port.assert_consistent();
    }
}

#[test]
fn a_late_suspicious_scan_stops_a_container_whose_exit_is_retracted() {
    for (weight, arrives_before_retraction) in [(CLEAN, true), (CONTRABAND, true), (CLEAN, false), (CONTRABAND, false)]
    {
        let mut port = port_with_released(Version::NEWEST, CONTAINER);
        let (inspection, late) = (port.case(CONTAINER).no, scan_record(&port, 2, CONTAINER));
        port.depart(CONTAINER).unwrap();
        if arrives_before_retraction {
            submit(&mut port, &late, weight);
        }
        let reason = "wrong number".to_owned();
        let retract = portcullis_domain::command::VisitCommand::RetractExit { inspection, reason };
        port.external("ana", ExternalBody::Visit(retract)).unwrap();
        run_pipeline(&mut port, CONTAINER);
        if !arrives_before_retraction {
            submit(&mut port, &late, weight);
        }
        let case = port.case(CONTAINER);
        assert_eq!(port.ledger.may_leave(&case), weight == CLEAN);
        assert_eq!(
            case.stage == Stage::Held || case.targeting.examination_due,
            weight == CONTRABAND
        );
        port.assert_consistent();
    }
}

#[test]
fn taking_its_scan_from_a_container_whose_exit_is_retracted_needs_two_officers() {
    let mut port = port_with_released(Version::NEWEST, CONTAINER);
    let (inspection, scan) = (port.case(CONTAINER).no, scan_record(&port, 1, CONTAINER).id);
    port.depart(CONTAINER).unwrap();
    let reason = "wrong number".to_owned();
    let retract = portcullis_domain::command::VisitCommand::RetractExit { inspection, reason };
    port.external("ana", ExternalBody::Visit(retract)).unwrap();
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::Released);
    let equipment = id(CONTAINER);
    command(
        &mut port,
        ScanCommand::Detach {
            inspection,
            equipment,
            scan,
        },
    );
    port.release("ana", CONTAINER, false).unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::UnderReview);
    port.release("ben", CONTAINER, false).unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::Released);
    port.assert_consistent();
}

#[test]
fn a_suspicious_scan_after_the_departure_raises_an_alarm() {
    for (weight, expected) in [(CLEAN, vec![]), (CONTRABAND, vec![format!("late:{CONTAINER}")])] {
        let mut port = port_with_released(Version::NEWEST, CONTAINER);
        let late = scan_record(&port, 2, CONTAINER);
        port.depart(CONTAINER).unwrap();
        submit(&mut port, &late, weight);
        assert_eq!(
            (alarms(&mut port), port.ledger.open_inspection(&id(CONTAINER))),
            (expected, None)
        );
        port.assert_consistent();
    }
}

#[test]
fn flawed_scans_do_not_satisfy_selection() {
    let changes: [(fn(&mut Scan), _); 4] = [
        (|scan| scan.limited_to = "south".parse().ok(), ScanFlaw::OtherTerminal),
        (|scan| scan.captured_at.0 -= 48 * HOUR_MS, ScanFlaw::TooOld),
        (|scan| scan.captured_at.0 += 3 * HOUR_MS, ScanFlaw::Future),
        (
            |scan| scan.fingerprint = Some(Fingerprint(std::array::from_fn(|at| Digest::of(&[1]).0[at % 32] ^ 1))),
            ScanFlaw::Copy,
        ),
    ];
    for (change, flaw) in changes {
        let mut port = port_with_released(Version::NEWEST, OTHER_CONTAINER);
        declare(&mut port, CONTAINER, "M");
        let mut flawed = scan_record(&port, 2, CONTAINER);
        change(&mut flawed);
        submit(&mut port, &flawed, CLEAN);
        let stage = run_pipeline(&mut port, CONTAINER);
        let case = port.case(CONTAINER);
        assert_eq!((stage, case.flaw_of(&case.scans[0])), (Stage::Queued, Some(flaw)));
        let alarm = if flaw == ScanFlaw::Copy {
            format!("scan:{CONTAINER}")
        } else {
            "record:north-1".to_owned()
        };
        assert_eq!(alarms(&mut port), [alarm]);
        scan(&mut port, 3, CONTAINER, CLEAN);
        let expected = if flaw == ScanFlaw::Copy {
            Stage::UnderReview
        } else {
            Stage::Released
        };
        assert_eq!(run_pipeline(&mut port, CONTAINER), expected);
        port.assert_consistent();
    }
}

#[test]
fn unannounced_visit_waits_up_to_a_week_for_documents() {
    for version in [Version::V5, Version::NEWEST] {
        let mut port = port(version, None);
        scan(&mut port, 1, CONTAINER, CLEAN);
        scan(&mut port, 2, OTHER_CONTAINER, CLEAN);
        let no = port.case(CONTAINER).no;
        assert!(
            run_pipeline(&mut port, CONTAINER) != Stage::Released
                && release_blockers(&port, CONTAINER).contains(&Blocker::Manifest)
        );
        declare(&mut port, CONTAINER, "M");
        assert_eq!(
            (run_pipeline(&mut port, CONTAINER), port.case(CONTAINER).no),
            (Stage::Released, no)
        );
        port.wait(8 * 24 * HOUR_MS);
        assert_eq!(alarms(&mut port), ["scanner:north-1"]);
        assert_eq!(port.ledger.open_inspection(&id(OTHER_CONTAINER)), None);
        let leader_commands = port
            .commands
            .iter()
            .filter(|sent| matches!(sent.body, CommandBody::Cluster(_)) && sent.body.required_version() == Version::V5);
        port.compare_golden(
            Version::V5,
            "scan-leader-commands.hex",
            &Vec::from_iter(
                (0..)
                    .zip(leader_commands)
                    .map(|(index, sent)| (format!("command-{index}"), downgraded(sent))),
            ),
        );
        port.assert_consistent();
    }
}

#[test]
fn misread_number_is_reviewed_with_suggested_match() {
    for version in [Version::V5, Version::NEWEST] {
        let mut port = port(version, None);
        let (first_leaf, first_command) = (port.leaves.len() - 1, port.commands.len() - 1);
        declare(&mut port, CONTAINER, "M");
        run_pipeline(&mut port, CONTAINER);
        let misread = scan_record(&port, 1, MISREAD);
        submit(&mut port, &misread, CLEAN);
        let (misread_case, correct_inspection) = (port.case(MISREAD), port.case(CONTAINER).no);
        assert!(misread_case.stage == Stage::UnderReview && port.adjudicate(MISREAD, Ruling::Release).is_err());
        assert_eq!(
            port.ledger.scan_candidates(&misread_case),
            [(correct_inspection, id(CONTAINER), Some(1))]
        );
        let detach = |inspection, container| ScanCommand::Detach {
            inspection,
            equipment: id(container),
            scan: misread.id,
        };
        record_scan_on(&mut port, correct_inspection, CONTAINER, &misread, CLEAN);
        command(&mut port, detach(misread_case.no, MISREAD));
        assert_eq!(
            (
                run_pipeline(&mut port, CONTAINER),
                port.ledger.open_inspection(&id(MISREAD))
            ),
            (Stage::Released, None)
        );
        let log_size_before = port.leaves.len();
        submit(&mut port, &misread, CLEAN);
        assert_eq!(
            port.leaves.len(),
            log_size_before,
            "the gateway's retry must be a no-op"
        );

        // Detaching the scan revokes the release that was based on it.
        command(&mut port, detach(correct_inspection, CONTAINER));
        assert_eq!(port.stage(CONTAINER), Stage::UnderReview);
        command(&mut port, ScanCommand::Remove("north-1".parse().unwrap()));
        port.assert_consistent();

        let leaves = port.leaves[first_leaf..]
            .iter()
            .filter(|leaf| to_bytes(&leaf.event)[0] >= 153);
        let leaves = Vec::from_iter(
            (0..)
                .zip(leaves)
                .map(|(index, leaf)| (format!("{}-{index}", leaf.event.kind()), leaf.clone())),
        );
        port.compare_golden(Version::V5, "scan-leaves.hex", &leaves);
        leaves
            .iter()
            .for_each(|(name, leaf)| assert_strict_decoding::<Leaf>(name, &leaf.bytes()));
        let commands = port.commands[first_command..]
            .iter()
            .filter(|sent| sent.body.required_version() == Version::V5);
        port.compare_golden(
            Version::V5,
            "scan-commands.hex",
            &Vec::from_iter(
                (0..)
                    .zip(commands)
                    .map(|(index, sent)| (format!("command-{index}"), sent.clone())),
            ),
        );
    }
}

#[test]
fn a_repeat_pass_on_a_lane_can_revoke_a_release() {
    for (weight, stage) in [(CLEAN, Stage::Released), (CONTRABAND, Stage::Held)] {
        let mut port = port_with_released(Version::NEWEST, CONTAINER);
        let case = port.case(CONTAINER);
        let body = ActorBody::RecordEvidence {
            inspection: case.no,
            pass: case.next_scan_pass(),
            evidence: vec![image(&port, &format!("{SCANNING_LANE}-radiography"), weight)],
            completes_pass: true,
        };
        for device in Vec::from_iter(port.ledger.measuring_devices(SCANNING_LANE)) {
            change_duty(&mut port, device.id, DutyChange::MakeOptional);
        }
        port.actor(ActorKey::Lane(SCANNING_LANE), body).unwrap();
        assert_eq!(port.stage(CONTAINER), stage);
        port.assert_consistent();
    }
}

#[test]
fn volume_and_downtime_use_capture_time() {
    let mut port = port_with_released(Version::NEWEST, CONTAINER);
    port.wait(10 * HOUR_MS);
    let metrics = |port: &Port| {
        let (scanner, now) = (port.ledger.scanners().next().unwrap(), port.ledger.now());
        let gaps = scanner.downtime(Timestamp(0), now, now);
        (
            scanner.scan_count(Timestamp(0), now),
            Vec::from_iter(gaps.iter().map(|gap| gap.until.millis_since(gap.from) / HOUR_MS)),
        )
    };
    assert_eq!(
        (metrics(&port), alarms(&mut port)),
        ((1, vec![9]), vec!["scanner:north-1".to_owned()])
    );
    let mut buffered = scan_record(&port, 2, CONTAINER);
    buffered.captured_at.0 -= 8 * HOUR_MS;
    submit(&mut port, &buffered, CLEAN);
    assert_eq!((metrics(&port), alarms(&mut port)), ((2, vec![7]), vec![]));
}

/// Returns all permutations of `0..count`.
fn permutations(count: usize) -> Vec<Vec<usize>> {
    (0..count).fold(vec![Vec::new()], |shorter, step| {
        let insert = |order: &Vec<usize>, at| [&order[..at], &[step], &order[at..]].concat();
        shorter
            .iter()
            .flat_map(|order| (0..=step).map(move |at| insert(order, at)))
            .collect()
    })
}

/// The steps are two scans, an update of the first scan, and the manifest twice. `run_pipeline` optionally runs after
/// each step.
#[test]
fn scans_and_documents_give_the_same_controls_in_every_order() {
    let config = ProptestConfig {
        rng_seed: prop::test_runner::RngSeed::Fixed(22),
        ..ProptestConfig::with_cases(32)
    };
    proptest!(config, |(
        weights in prop::array::uniform2(prop_oneof![Just(CLEAN), 12_000..18_000, 0..CONTRABAND]),
        rule in prop::option::of(prop::sample::select(vec![Channel::DocumentCheck, Channel::Scan, Channel::Examination])),
        selective in any::<bool>(),
        run_pipeline_after in any::<[bool; 5]>()
    )| {
        let mut results = std::collections::BTreeMap::new();
        for order in permutations(5) {
            let mut port = port(Version::NEWEST, selective.then(|| SelectionPolicy::with_budget(0)));
            if let Some(channel) = rule {
                port.add_rule("BR", channel).unwrap();
            }
            for &step in &order {
                match step {
                    0 | 1 => scan(&mut port, step as u8, CONTAINER, weights[step]),
                    2 => {
                        let update = Scan { revision: Digest([9; 32]), ..scan_record(&port, 0, CONTAINER) };
                        submit(&mut port, &update, weights[0]);
                    }
                    _ => declare(&mut port, CONTAINER, "M"),
                }
                if run_pipeline_after[step] {
                    run_pipeline(&mut port, CONTAINER);
                }
            }
            let (stage, case) = (run_pipeline(&mut port, CONTAINER), port.case(CONTAINER));
            let controls = case.targeting.selection.as_ref().map(|selection| selection.channel());
            prop_assert_eq!(stage == Stage::Released, release_blockers(&port, CONTAINER).is_empty());
            prop_assert!(case.suspicion() == Tier::Release || stage != Stage::Released);
            results.insert(format!("{stage} {controls:?} {} {}", case.suspicion(), case.scans.len()), order);
        }
        prop_assert_eq!(results.len(), 1, "{:?}", results);
    });
}

#[test]
fn terminal_is_notified_once_unannounced_container_is_stopped_or_declared() {
    let mut port = port(Version::NEWEST, None);
    let last_clearance = |port: &Port| port.leaves.last().unwrap().event.clearance_change();
    scan(&mut port, 1, CONTAINER, CLEAN);
    assert_eq!(last_clearance(&port), None);
    declare(&mut port, CONTAINER, "M");
    assert_eq!(last_clearance(&port), Some(false));
    scan(&mut port, 2, OTHER_CONTAINER, CONTRABAND);
    assert_eq!(last_clearance(&port), Some(false));
    port.assert_consistent();
}

#[test]
fn moving_a_suspicious_scan_away_from_a_valid_number_raises_an_alarm() {
    let mut port = port_with_released(Version::NEWEST, OTHER_CONTAINER);
    let suspicious = scan_record(&port, 2, CONTAINER);
    submit(&mut port, &suspicious, CONTRABAND);
    let to = port.case(OTHER_CONTAINER).no;
    record_scan_on(&mut port, to, OTHER_CONTAINER, &suspicious, CONTRABAND);
    // The `alone` alarm reports that a single person made a decision that needs two.
    assert!(alarms(&mut port).contains(&format!("alone:{CONTAINER}")));
    port.assert_consistent();
}

#[test]
fn suspicious_repeat_pass_recorded_after_exit_raises_alarm() {
    let mut port = port_with_released(Version::NEWEST, CONTAINER);
    let case = port.case(CONTAINER);
    port.depart(CONTAINER).unwrap();
    let body = ActorBody::RecordEvidence {
        inspection: case.no,
        pass: case.next_scan_pass(),
        evidence: vec![image(&port, &format!("{SCANNING_LANE}-radiography"), CONTRABAND)],
        completes_pass: true,
    };
    port.actor(ActorKey::Lane(SCANNING_LANE), body).unwrap();
    assert_eq!(alarms(&mut port), [format!("late:{CONTAINER}")]);
    port.assert_consistent();
}

/// Returns a port in which the container is called up: it is assigned to a lane, but its pass has not started. If
/// `needs_portal` is set, the policy also requires evidence from a radiation portal.
fn port_with_call_up(needs_portal: bool) -> Port {
    let mut port = port(Version::NEWEST, None);
    let mut active = (**port.ledger.policy().unwrap().1).clone();
    let mut portal = active.required[0].clone();
    portal.modality = Modality::Radiation;
    if needs_portal {
        active.required.push(portal);
        active.required.sort_by_key(|requirement| requirement.modality);
        port.adopt(active);
    }
    declare(&mut port, CONTAINER, "M");
    run_pipeline(&mut port, CONTAINER);
    let inspection = port.case(CONTAINER).no;
    port.actor(ActorKey::Lane(SCANNING_LANE), ActorBody::Claim { inspection })
        .unwrap();
    port
}

#[test]
fn scan_concludes_called_up_container_unless_more_evidence_is_needed() {
    let waiting = Stage::Assigned { lane: SCANNING_LANE };
    for (needs_portal, weight, stage) in [
        (false, CLEAN, Stage::Released),
        (false, CONTRABAND, Stage::Held),
        (true, CLEAN, waiting),
        (true, CONTRABAND, Stage::Held),
    ] {
        let mut port = port_with_call_up(needs_portal);
        scan(&mut port, 1, CONTAINER, weight);
        assert_eq!(run_pipeline(&mut port, CONTAINER), stage);
        assert_eq!(port.ledger.lane(SCANNING_LANE).unwrap().is_busy(), stage == waiting);
        port.assert_consistent();
    }
}

#[test]
fn suspicious_scan_of_called_up_container_raises_alarm() {
    let mut port = port_with_call_up(true);
    let mut flagged = scan_record(&port, 1, CONTAINER);
    flagged
        .findings
        .push(Finding::new(FindingCode::RecognitionAlarm, "record", "ARD"));
    submit(&mut port, &flagged, CLEAN);
    assert_eq!(alarms(&mut port), [format!("scan:{CONTAINER}")]);
}

#[test]
fn shielded_load_is_neither_reported_clean_nor_released() {
    for (weight, is_clean) in [(CLEAN, true), (SHIELDED, false)] {
        let mut port = port(Version::NEWEST, None);
        scan(&mut port, 1, CONTAINER, weight);
        let cause = headline(&port.case(CONTAINER), None, HeadlineAudience::Customs).cause;
        assert_eq!(cause.is_some(), is_clean);
        declare(&mut port, CONTAINER, "M");
        assert_eq!(run_pipeline(&mut port, CONTAINER) == Stage::Released, is_clean);
    }
}
