//! Tests for installed scanners as lane devices: registration, upgrade from version 5, lane modes, health, drift and
//! canaries.

use portcullis_domain::command::{AbortCause, RolloutCommand};
use portcullis_domain::drift::ChartKey;
use portcullis_domain::id::{EntryNo, LaneId};
use portcullis_domain::lane::LaneSpec;
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::policy::{DriftBaseline, Policy, WeightBaseline};
use portcullis_domain::rollout::{Band, Canary};
use portcullis_driver::LedgerDriver;
use portcullis_ledger::{Scanner, ScannerState};

use super::*;
use crate::selection::port::{CommandResult, PASSIVE_LANE};

/// The lane created automatically when `north-1` is registered without one.
const AUTO_LANE: LaneId = LaneId(9001);
const GATE_LANE: LaneId = LaneId(30);
const MINUTE_MS: u64 = 60_000;

fn spec(name: &str, terminal: &str) -> ScannerSpec {
    ScannerSpec {
        id: name.parse().unwrap(),
        terminal: terminal.parse().unwrap(),
        public_key: None,
        // The scanner counts as down after this long without a record.
        quiet_ms: 2 * HOUR_MS,
    }
}

fn install(port: &mut Port, spec: ScannerSpec, lane: Option<LaneId>, sensors: &[Modality]) -> CommandResult {
    let sensors = sensors.to_vec();
    port.external(
        "ana",
        ExternalBody::Scan(ScanCommand::Install {
            spec,
            lane,
            sensors,
            offset_ms: None,
            window_ms: None,
        }),
    )
}

fn scanner<'a>(port: &'a Port, name: &str) -> &'a Scanner {
    port.ledger.scanner(&name.parse().unwrap()).unwrap()
}

fn first_scanner_state(port: &Port) -> ScannerState {
    port.ledger.scanner_state(scanner(port, "north-1"), port.ledger.now())
}

fn rollout(port: &mut Port, command: RolloutCommand) {
    port.external("ana", ExternalBody::Rollout(command)).unwrap();
}

/// Makes `lane` observe-only. Where that would make it a trial lane, the other lanes observe too.
pub(crate) fn start_pilot(port: &mut Port, lane: LaneId) {
    set_observe_only(port, lane);
    if port.ledger.is_trial_lane(lane) {
        for other in Vec::from_iter(port.ledger.lanes().map(|(id, _)| id)) {
            set_observe_only(port, other);
        }
    }
}

pub(super) fn set_observe_only(port: &mut Port, lane: LaneId) {
    let (observe_only, reason) = (true, "trial".to_owned());
    rollout(
        port,
        RolloutCommand::SetLaneMode {
            lane,
            observe_only,
            reason,
        },
    );
}

fn set_lane_open(port: &mut Port, lane: LaneId, open: bool) {
    let reason = "maintenance".to_owned();
    port.external("ana", ExternalBody::SwitchLane { lane, open, reason })
        .unwrap();
}

fn heartbeat(port: &mut Port, folder_readable: bool) {
    port.cluster(ClusterCommand::ScannerHeartbeat {
        scanner: "north-1".parse().unwrap(),
        valid_ms: MINUTE_MS,
        folder_readable,
        delivered_until: None,
    })
    .unwrap();
}

fn active_policy(port: &Port) -> Policy {
    Policy::clone(port.ledger.policy().unwrap().1)
}

/// Declares a container and selects it, so that it waits for a scan.
fn queue_for_scan(port: &mut Port, container: &str) {
    declare(port, container, container);
    assert_eq!(run_pipeline(port, container), Stage::Queued);
}

/// Records a clean scan from scanner `name` instead of `north-1`.
fn scan_by(port: &mut Port, name: &str, scan_seed: u8, container: &str) {
    let mut scan = scan_record(port, scan_seed, container);
    let (id, signed) = (name.parse().unwrap(), false);
    scan.origin = Origin::Scanner { id, signed };
    submit(port, &scan, CLEAN);
}

/// Starts a canary run, in which a candidate policy decides every container on `lanes` (on all lanes if the list is
/// empty). Returns the log entry that identifies the run.
fn start_canary(port: &mut Port, lanes: &[LaneId]) -> EntryNo {
    let policy = Arc::new(Policy {
        name: "candidate".to_owned(),
        ..active_policy(port)
    });
    let canary = Some(Canary {
        share_ppm: 1_000_000,
        lanes: lanes.to_vec(),
        band: Band {
            low_ppm: 0,
            high_ppm: 500_000,
        },
    });
    let (digest, evaluation, reason) = (policy.digest(), None, String::new());
    rollout(port, RolloutCommand::Propose { policy, evaluation });
    rollout(
        port,
        RolloutCommand::Start {
            policy: digest,
            canary,
            reason,
        },
    );
    port.ledger.rollout().running().unwrap().started.entry
}

/// Submits a canary assessment that rescores the container's image with `weight`.
fn assess(port: &mut Port, run: EntryNo, container: &str, weight: i32) {
    let case = port.case(container);
    let mut rescored = case.scan_evidence(case.contributing_scans().next().unwrap())[0].clone();
    rescored.steps[0].weights = build::narcotics_weights(weight);
    port.cluster(ClusterCommand::AssessCanary {
        run,
        inspection: case.no,
        pass: case.passes,
        evidence: vec![rescored],
    })
    .unwrap();
}

#[test]
fn automatic_lane_is_created_moved_and_removed_with_its_scanner() {
    let mut port = port(Version::NEWEST, None);
    let auto_lane = |port: &Port| {
        port.ledger
            .lane(AUTO_LANE)
            .map(|lane| (lane.spec.terminal.to_string(), lane.spec.scheduled))
    };
    assert_eq!(scanner(&port, "north-1").lane(), Some(AUTO_LANE));
    assert_eq!(auto_lane(&port), Some(("north".to_owned(), false)));

    set_observe_only(&mut port, AUTO_LANE);
    command(&mut port, ScanCommand::Define(spec("north-1", "south")));
    assert_eq!(auto_lane(&port), Some(("south".to_owned(), false)));
    assert!(port.ledger.is_observe_only(AUTO_LANE));

    command(&mut port, ScanCommand::Remove("north-1".parse().unwrap()));
    assert_eq!(auto_lane(&port), None);
    port.assert_consistent();
}

#[test]
fn scanners_can_share_a_lane_and_reinstall_preserves_omitted_settings() {
    for version in [Version::V6, Version::NEWEST] {
        let mut port = port(version, None);
        let (first_leaf, first_command) = (port.leaves.len(), port.commands.len());
        install(
            &mut port,
            spec("north-1", "north"),
            Some(GATE_LANE),
            &[Modality::Radiography],
        )
        .unwrap();
        install(
            &mut port,
            spec("portal", "north"),
            Some(GATE_LANE),
            &[Modality::Radiation],
        )
        .unwrap();
        assert_eq!(
            (port.ledger.scanners_of(GATE_LANE).count(), port.ledger.lane(AUTO_LANE)),
            (2, None)
        );

        let log_size_before = port.leaves.len();
        install(&mut port, spec("portal", "north"), Some(GATE_LANE), &[]).unwrap();
        install(&mut port, spec("portal", "north"), None, &[Modality::Radiation; 2]).unwrap();
        command(&mut port, ScanCommand::Define(spec("portal", "north")));
        assert_eq!(port.leaves.len(), log_size_before, "nothing has changed");
        assert_eq!(scanner(&port, "portal").sensors(), [Modality::Radiation]);

        heartbeat(&mut port, true);
        scan(&mut port, 1, CONTAINER, CLEAN);
        assert_eq!(port.case(CONTAINER).scans[0].scan.origin.lane(), Some(GATE_LANE));
        let leaves = port.leaves[first_leaf..].iter().enumerate();
        let leaves =
            Vec::from_iter(leaves.map(|(index, leaf)| (format!("{}-{index}", leaf.event.kind()), leaf.clone())));
        port.compare_golden(Version::V6, "scanner-lane-leaves.hex", &leaves);
        let commands = port.commands[first_command..]
            .iter()
            .filter(|applied| applied.body.required_version() == Version::V6);
        let commands = Vec::from_iter(
            commands
                .enumerate()
                .map(|(index, applied)| (format!("command-{index}"), applied.clone())),
        );
        port.compare_golden(Version::V6, "scanner-lane-commands.hex", &commands);
        port.assert_consistent();
    }
}

#[test]
fn scanner_must_have_a_lane_at_its_own_terminal() {
    let mut port = port(Version::NEWEST, None);
    install(&mut port, spec("portal", "north"), Some(AUTO_LANE), &[]).unwrap();
    set_lane_open(&mut port, AUTO_LANE, false);
    let moved = LaneSpec {
        terminal: "south".parse().unwrap(),
        ..port.ledger.lane(AUTO_LANE).unwrap().spec.clone()
    };
    let log_size_before = port.leaves.len();
    let refused = [
        install(&mut port, spec("south-1", "south"), Some(AUTO_LANE), &[]),
        install(&mut port, spec("scale", "north"), None, &[Modality::Nqr]),
        port.external("ana", ExternalBody::Scan(ScanCommand::Define(spec("portal", "south")))),
        port.external("ana", ExternalBody::DefineLane(moved)),
        port.external("ana", ExternalBody::RemoveLane { lane: AUTO_LANE }),
    ];
    assert_eq!(refused.map(Result::unwrap_err), [RefusalReason::InvalidArgument; 5]);
    assert_eq!(port.leaves.len(), log_size_before);
}

#[test]
fn the_upgrade_gives_every_scanner_a_lane_and_changes_no_case() {
    let mut port = port_with_released(Version::V5, CONTAINER);
    command(&mut port, ScanCommand::Define(spec("south-1", "south")));
    scan(&mut port, 2, OTHER_CONTAINER, CLEAN);
    let too_early = install(&mut port, spec("north-1", "north"), Some(GATE_LANE), &[]);
    assert_eq!(too_early, Err(RefusalReason::VersionNotActive));
    let before = [CONTAINER, OTHER_CONTAINER].map(|container| port.case(container));

    port.cluster(ClusterCommand::ActivateVersion { version: 6 }).unwrap();
    let installed = ["north-1", "south-1"].map(|name| {
        let scanner = scanner(&port, name);
        (scanner.lane().unwrap(), scanner.declared_sensors().to_vec())
    });
    assert_eq!(
        installed,
        [(AUTO_LANE, vec![Modality::Radiography]), (LaneId(9002), vec![])]
    );
    assert_eq!(
        [CONTAINER, OTHER_CONTAINER].map(|container| port.case(container)),
        before
    );

    // A scan from before the upgrade is attributed to the scanner's new lane.
    set_observe_only(&mut port, AUTO_LANE);
    declare(&mut port, OTHER_CONTAINER, "N");
    assert_eq!(run_pipeline(&mut port, OTHER_CONTAINER), Stage::Observed);
    port.assert_consistent();
}

#[test]
fn a_port_with_only_scanners_accepts_its_policy_and_the_containers_of_other_terminals() {
    let mut driver = LedgerDriver::at_version(Version::NEWEST);
    let define = ExternalBody::Scan(ScanCommand::Define(spec("north-1", "north")));
    driver.send_external("ana", define).unwrap();
    driver
        .activate_policy(policy(Some(SelectionPolicy::with_budget(0))))
        .unwrap();
    let announcement = Announcement {
        terminal: "south".parse().unwrap(),
        ..announcement(cuscar("M", "090111", 12))
    };
    let no = driver.announce(announcement).unwrap();
    let findings = &driver.inspection(no).findings;
    assert!(
        findings
            .iter()
            .all(|finding| finding.code != FindingCode::TerminalUnknown)
    );
}

#[test]
fn scanner_keeps_enforcing_when_other_lanes_are_observe_only() {
    let mut port = port(Version::NEWEST, None);
    set_observe_only(&mut port, PASSIVE_LANE);
    set_observe_only(&mut port, SCANNING_LANE);
    declare(&mut port, CONTAINER, "M");
    scan(&mut port, 1, CONTAINER, CLEAN);
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::Released);
    port.assert_consistent();
}

#[test]
fn a_container_is_observed_only_if_every_lane_that_scanned_it_is_observe_only() {
    let mut port = port(Version::NEWEST, None);
    install(&mut port, spec("enforcing", "north"), Some(GATE_LANE), &[]).unwrap();
    set_observe_only(&mut port, AUTO_LANE);
    queue_for_scan(&mut port, CONTAINER);
    scan(&mut port, 1, CONTAINER, CLEAN);
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::Queued);

    queue_for_scan(&mut port, OTHER_CONTAINER);
    scan_by(&mut port, "enforcing", 2, OTHER_CONTAINER);
    scan(&mut port, 3, OTHER_CONTAINER, CLEAN);
    assert_eq!(run_pipeline(&mut port, OTHER_CONTAINER), Stage::Released);
    port.assert_consistent();
}

#[test]
fn a_pass_on_an_observe_only_lane_does_not_undo_a_scan_on_an_enforcing_one() {
    let mut port = port(Version::NEWEST, None);
    port.adopt(policy(None));
    set_observe_only(&mut port, SCANNING_LANE);
    queue_for_scan(&mut port, CONTAINER);
    scan(&mut port, 1, CONTAINER, CLEAN);
    match port.ledger.is_trial_lane(SCANNING_LANE) {
        true => assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Err(RefusalReason::LaneUnable)),
        false => assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Released)),
    }
    port.assert_consistent();
}

/// Starts a pass on the enforcing lane, and aborts it.
fn abort_pass(port: &mut Port, container: &str) {
    let inspection = port.case(container).no;
    port.start_pass(inspection, SCANNING_LANE).unwrap();
    let cause = AbortCause::DeviceLost;
    port.actor(ActorKey::Lane(SCANNING_LANE), ActorBody::Abort { inspection, cause })
        .unwrap();
}

#[test]
fn an_aborted_pass_on_an_enforcing_lane_does_not_fail_the_audit_of_an_observed_scan() {
    let mut port = port(Version::NEWEST, None);
    set_observe_only(&mut port, AUTO_LANE);
    queue_for_scan(&mut port, CONTAINER);
    abort_pass(&mut port, CONTAINER);
    scan(&mut port, 1, CONTAINER, CLEAN);
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::Queued);
    port.assert_consistent();
}

#[test]
fn stale_scan_does_not_mark_container_observed() {
    let mut port = port(Version::NEWEST, None);
    set_observe_only(&mut port, AUTO_LANE);
    queue_for_scan(&mut port, CONTAINER);
    let mut old = scan_record(&port, 1, CONTAINER);
    old.captured_at.0 -= 48 * HOUR_MS;
    submit(&mut port, &old, CLEAN);
    for _ in 0..active_policy(&port).passes_max {
        abort_pass(&mut port, CONTAINER);
    }
    let no = port.case(CONTAINER).no;
    port.conclude(no).unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::Held);
    port.assert_consistent();
}

#[test]
fn canary_skips_containers_that_share_an_image() {
    let mut port = port(Version::NEWEST, None);
    start_canary(&mut port, &[]);
    queue_for_scan(&mut port, CONTAINER);
    let shared = Scan {
        containers: 2,
        ..scan_record(&port, 1, CONTAINER)
    };
    submit(&mut port, &shared, CLEAN);
    assert!(!port.ledger.awaits_canary_assessment(&port.case(CONTAINER)));
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::Released);
}

#[test]
fn a_suspicious_scan_stops_its_container_on_an_observe_only_lane_too() {
    let mut port = port(Version::NEWEST, None);
    start_pilot(&mut port, AUTO_LANE);
    queue_for_scan(&mut port, CONTAINER);
    scan(&mut port, 1, CONTAINER, CONTRABAND);
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::Held);
    port.assert_consistent();
}

#[test]
fn moving_scanner_to_observe_only_lane_raises_alarm_and_is_not_retroactive() {
    let mut port = port(Version::NEWEST, None);
    set_observe_only(&mut port, SCANNING_LANE);
    let first = scan_record(&port, 1, CONTAINER);
    submit(&mut port, &first, CLEAN);
    assert_eq!(alarms(&mut port), [""; 0]);
    install(&mut port, spec("north-1", "north"), Some(SCANNING_LANE), &[]).unwrap();
    assert_eq!(alarms(&mut port), [format!("observe:{}", SCANNING_LANE.0)]);

    let revision = Digest([9; 32]);
    submit(&mut port, &Scan { revision, ..first }, CLEAN);
    declare(&mut port, CONTAINER, "M");
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::Released);
    port.assert_consistent();
}

#[test]
fn the_first_container_waits_for_a_declared_portal_that_has_not_delivered_yet() {
    for (declared_sensors, waits) in [(&[][..], false), (&[Modality::Radiation], true)] {
        let mut port = port(Version::NEWEST, None);
        for lane in [PASSIVE_LANE, SCANNING_LANE] {
            set_lane_open(&mut port, lane, false);
            port.external("ana", ExternalBody::RemoveLane { lane }).unwrap();
        }
        port.adopt(policy(None));
        install(&mut port, spec("portal", "north"), Some(AUTO_LANE), declared_sensors).unwrap();
        queue_for_scan(&mut port, CONTAINER);
        scan(&mut port, 1, CONTAINER, CLEAN);
        let expected = if waits { Stage::Queued } else { Stage::UnderReview };
        assert_eq!(run_pipeline(&mut port, CONTAINER), expected);
        port.assert_consistent();
    }
}

#[test]
fn closed_lane_records_scans_and_idle_timeout_restarts_on_reopening() {
    let mut port = port(Version::NEWEST, None);
    set_lane_open(&mut port, AUTO_LANE, false);
    queue_for_scan(&mut port, CONTAINER);
    scan(&mut port, 1, CONTAINER, CONTRABAND);
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::Held);
    port.wait(9 * HOUR_MS);
    assert_eq!(
        (first_scanner_state(&port), alarms(&mut port)),
        (ScannerState::Closed, vec![])
    );

    set_lane_open(&mut port, AUTO_LANE, true);
    port.wait(HOUR_MS);
    assert_eq!(
        (first_scanner_state(&port), alarms(&mut port)),
        (ScannerState::Ok, vec![])
    );
    port.wait(2 * HOUR_MS);
    assert_eq!(first_scanner_state(&port), ScannerState::Quiet);
    assert_eq!(alarms(&mut port), ["scanner:north-1"]);
    port.assert_consistent();
}

#[test]
fn a_silent_gateway_and_an_unreadable_folder_raise_an_alarm_until_the_next_good_heartbeat() {
    let mut port = port(Version::NEWEST, None);
    port.wait(10 * MINUTE_MS);
    assert_eq!(
        first_scanner_state(&port),
        ScannerState::Ok,
        "a 0.5.0 gateway sends no heartbeats"
    );
    let log_size_before = port.leaves.len();
    heartbeat(&mut port, true);
    assert_eq!(port.leaves.len(), log_size_before, "a heartbeat is not logged");
    let should_replicate =
        |port: &Port, readable| scanner(port, "north-1").should_replicate_heartbeat(port.ledger.now(), readable);
    assert_eq!(
        (should_replicate(&port, true), should_replicate(&port, false)),
        (false, true)
    );
    port.wait(MINUTE_MS / 2);
    assert_eq!(
        (first_scanner_state(&port), should_replicate(&port, true)),
        (ScannerState::Ok, true)
    );

    port.wait(MINUTE_MS);
    assert_eq!(first_scanner_state(&port), ScannerState::GatewaySilent);
    assert_eq!(alarms(&mut port), ["scanner:north-1"]);
    heartbeat(&mut port, true);
    assert_eq!(alarms(&mut port), [""; 0]);
    heartbeat(&mut port, false);
    assert_eq!(first_scanner_state(&port), ScannerState::FolderUnreadable);
    assert_eq!(alarms(&mut port), ["scanner:north-1"]);
    port.assert_consistent();
}

#[test]
fn scanner_drift_chart_records_its_lane_and_survives_changes_to_other_lanes() {
    let mut port = port(Version::NEWEST, None);
    let weight_baseline = WeightBaseline {
        modality: Modality::Radiography,
        low: -2_000,
        high: 2_000,
        mean: -800,
        deviation: 500,
        // The tolls are CUSUM allowances: amounts that a drift chart subtracts for each container.
        rise_toll: 500_000,
        fall_toll: 500_000,
    };
    let drift_baseline = Some(DriftBaseline {
        shift_permille: 1_000,
        limit: 3_000_000,
        weights: vec![weight_baseline],
        // No outcome rates are monitored.
        shares: Vec::new(),
        device_tier: Tier::Review,
        port_tier: Tier::Release,
    });
    port.adopt(Policy {
        watch: drift_baseline,
        ..active_policy(&port)
    });
    queue_for_scan(&mut port, CONTAINER);
    scan(&mut port, 1, CONTAINER, CLEAN);
    run_pipeline(&mut port, CONTAINER);
    let key = ChartKey::Device("north-1".parse().unwrap());
    let chart_lane = |port: &Port| port.ledger.drift_charts().get(&key).map(|chart| chart.lane);

    install(&mut port, spec("portal", "north"), Some(GATE_LANE), &[]).unwrap();
    assert_eq!(chart_lane(&port), Some(Some(AUTO_LANE)));
    command(&mut port, ScanCommand::Remove("north-1".parse().unwrap()));
    assert_eq!(chart_lane(&port), None);
    port.assert_consistent();
}

#[test]
fn canary_applies_only_to_scans_on_its_lanes() {
    for (lanes, is_in_canary) in [(&[][..], true), (&[AUTO_LANE], true), (&[SCANNING_LANE], false)] {
        let mut port = port(Version::NEWEST, None);
        let run = start_canary(&mut port, lanes);
        queue_for_scan(&mut port, CONTAINER);
        assert!(!port.ledger.awaits_canary_assessment(&port.case(CONTAINER)));
        scan(&mut port, 1, CONTAINER, CLEAN);
        assert_eq!(
            port.ledger.awaits_canary_assessment(&port.case(CONTAINER)),
            is_in_canary
        );
        if is_in_canary {
            assess(&mut port, run, CONTAINER, CONTRABAND);
        }
        let (policy, _) = port.ledger.deciding_policy(&port.case(CONTAINER)).unwrap();
        let no = port.case(CONTAINER).no;
        port.conclude_under(no, policy).unwrap();
        let compared = port.ledger.rollout().running().unwrap().tally.containers();
        let expected = if is_in_canary {
            (Stage::Held, 1)
        } else {
            (Stage::Released, 0)
        };
        assert_eq!((port.stage(CONTAINER), compared), expected);
        port.assert_consistent();
    }
}

#[test]
fn new_scan_needs_new_canary_assessment() {
    let mut port = port(Version::NEWEST, None);
    let run = start_canary(&mut port, &[]);
    queue_for_scan(&mut port, CONTAINER);
    scan(&mut port, 1, CONTAINER, CLEAN);
    assess(&mut port, run, CONTAINER, CLEAN - 1);
    assert!(!port.ledger.awaits_canary_assessment(&port.case(CONTAINER)));
    scan(&mut port, 2, CONTAINER, CLEAN);
    assert!(port.ledger.awaits_canary_assessment(&port.case(CONTAINER)));
    port.assert_consistent();
}

#[test]
fn candidate_algorithm_evidence_is_added_to_scan_and_manifest_evidence() {
    let mut port = port(Version::NEWEST, None);
    queue_for_scan(&mut port, CONTAINER);
    scan(&mut port, 1, CONTAINER, CLEAN);
    let before_conclusion = port.case(CONTAINER);
    run_pipeline(&mut port, CONTAINER);
    let algorithm = Modality::Custom("vendor".parse().unwrap());
    for case in [before_conclusion, port.case(CONTAINER)] {
        let scored = Evidence {
            modality: algorithm,
            ..case.scan_evidence(&case.scans[0])[0].clone()
        };
        let rescored = case.with_evidence(&[scored], EntryNo(0), port.ledger.now());
        let sources = rescored.evidence_at(&rescored.evidence_set());
        let sources = Vec::from_iter(sources.into_iter().map(|evidence| evidence.modality));
        assert_eq!(sources, [Modality::Manifest, Modality::Radiography, algorithm]);
    }
}

#[test]
fn faulty_records_raise_one_alarm_until_a_sound_record_arrives() {
    use portcullis_domain::{alarm::AlarmKey, codec, finding};

    let deadlines = Deadlines {
        manifest_ms: u64::MAX,
        storage_ms: u64::MAX,
    };
    for code in [FindingCode::DeviceFault, FindingCode::ClockOff] {
        let mut port = port(Version::NEWEST, None);
        let key = AlarmKey::Scanner("north-1".parse().unwrap());
        for (seed, is_faulty, change_count) in [(1, true, 1), (2, true, 0), (3, false, 1)] {
            let mut scan = scan_record(&port, seed, "MSKU1234565");
            scan.findings
                .extend(is_faulty.then(|| finding::Finding::new(code, "device", seed.to_string())));
            submit(&mut port, &scan, CLEAN);
            let changes = alarm_changes(&port.ledger, deadlines, port.ledger.now());
            assert_eq!(changes.len(), change_count, "{changes:?}");
            for change in changes {
                port.cluster(change).unwrap();
            }
            let alarm = port.ledger.alarms().get(&key);
            assert_eq!(alarm.is_some_and(|alarm| alarm.returned_at.is_none()), is_faulty);
            let restored: portcullis_ledger::Ledger = codec::from_bytes(&codec::to_bytes(&port.ledger)).unwrap();
            assert!(restored.scanners().eq(port.ledger.scanners()));
        }
    }
}
