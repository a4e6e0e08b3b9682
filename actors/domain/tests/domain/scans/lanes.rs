//! Tests for installed scanners as lane devices: registration, upgrade from version 5, lane modes, health, drift and
//! canaries.

use portcullis_domain::command::{AbortCause, RolloutCommand};
use portcullis_domain::drift::ChartKey;
use portcullis_domain::id::{EntryNo, LaneId};
use portcullis_domain::lane::LaneSpec;
use portcullis_domain::ledger::{Scanner, ScannerState};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::policy::{Policy, Watch, WeightReference};
use portcullis_domain::rollout::{Band, Canary};
use portcullis_domain::version::Rule;
use portcullis_driver::{LedgerDriver, from_v6};

use super::*;
use crate::selection::port::{Done, PASSIVE};

/// The lane created automatically when `north-1` is registered without one.
const OWN: LaneId = LaneId(9001);
const GATE: LaneId = LaneId(30);
const MINUTE_MS: u64 = 60_000;

fn spec(name: &str, terminal: &str) -> ScannerSpec {
    ScannerSpec {
        id: name.parse().unwrap(),
        terminal: terminal.parse().unwrap(),
        public_key: None,
        quiet_ms: 2 * HOUR_MS,
    }
}

fn install(port: &mut Port, spec: ScannerSpec, lane: Option<LaneId>, sensors: &[Modality]) -> Done {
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

fn state(port: &Port) -> ScannerState {
    port.ledger.scanner_state(scanner(port, "north-1"), port.ledger.now())
}

fn rollout(port: &mut Port, command: RolloutCommand) {
    port.external("ana", ExternalBody::Rollout(command)).unwrap();
}

pub(super) fn observe(port: &mut Port, lane: LaneId) {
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

fn switch(port: &mut Port, lane: LaneId, open: bool) {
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
fn expect(port: &mut Port, container: &str) {
    declare(port, container, container);
    assert_eq!(settle(port, container), Stage::Queued);
}

/// Records a clean scan from scanner `name` instead of `north-1`.
fn scan_by(port: &mut Port, name: &str, number: u8, container: &str) {
    let mut scan = record(port, number, container);
    let (id, signed) = (name.parse().unwrap(), false);
    scan.origin = Origin::Scanner { id, signed };
    submit(port, &scan, CLEAN);
}

/// Starts a canary for all containers on `lanes`. Returns the log entry that identifies the run.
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
    let mut rescored = case.scan_evidence(case.weighed_scans().next().unwrap())[0].clone();
    rescored.steps[0].weights = build::narcotics(weight);
    port.cluster(ClusterCommand::AssessCanary {
        run,
        inspection: case.no,
        pass: case.passes,
        evidence: vec![rescored],
    })
    .unwrap();
}

#[apply(from_v6!)]
fn a_scanner_without_a_lane_gets_its_own_which_follows_it_and_goes_with_it(version: Version) {
    let mut port = port(version, None);
    let own = |port: &Port| {
        port.ledger
            .lane(OWN)
            .map(|lane| (lane.spec.terminal.to_string(), lane.spec.scheduled))
    };
    assert_eq!(scanner(&port, "north-1").lane(), Some(OWN));
    assert_eq!(own(&port), Some(("north".to_owned(), false)));

    observe(&mut port, OWN);
    command(&mut port, ScanCommand::Define(spec("north-1", "south")));
    assert_eq!(own(&port), Some(("south".to_owned(), false)));
    assert!(port.ledger.is_observe_only(OWN));

    command(&mut port, ScanCommand::Remove("north-1".parse().unwrap()));
    assert_eq!(own(&port), None);
    port.check();
}

#[apply(from_v6!)]
fn scanners_share_a_lane_and_keep_their_lane_and_kind_unless_these_are_given(version: Version) {
    let mut port = port(version, None);
    let (first_leaf, first_command) = (port.leaves.len(), port.commands.len());
    install(
        &mut port,
        spec("north-1", "north"),
        Some(GATE),
        &[Modality::Radiography],
    )
    .unwrap();
    install(&mut port, spec("portal", "north"), Some(GATE), &[Modality::Radiation]).unwrap();
    assert_eq!(
        (port.ledger.scanners_of(GATE).count(), port.ledger.lane(OWN)),
        (2, None)
    );

    let entries = port.leaves.len();
    install(&mut port, spec("portal", "north"), Some(GATE), &[]).unwrap();
    install(&mut port, spec("portal", "north"), None, &[Modality::Radiation; 2]).unwrap();
    command(&mut port, ScanCommand::Define(spec("portal", "north")));
    assert_eq!(port.leaves.len(), entries, "nothing has changed");
    assert_eq!(scanner(&port, "portal").sensors(), [Modality::Radiation]);

    heartbeat(&mut port, true);
    scan(&mut port, 1, BOX, CLEAN);
    assert_eq!(port.case(BOX).scans[0].scan.origin.lane(), Some(GATE));
    let leaves = port.leaves[first_leaf..].iter().enumerate();
    let leaves = Vec::from_iter(leaves.map(|(at, leaf)| (format!("{}-{at}", leaf.event.kind()), leaf.clone())));
    port.compare_golden(Version::V6, "scanner-lane-leaves.hex", &leaves);
    let commands = port.commands[first_command..]
        .iter()
        .filter(|one| one.body.needs() == Version::V6);
    let commands = Vec::from_iter(
        commands
            .enumerate()
            .map(|(at, one)| (format!("command-{at}"), one.clone())),
    );
    port.compare_golden(Version::V6, "scanner-lane-commands.hex", &commands);
    port.check();
}

#[apply(from_v6!)]
fn a_scanner_is_never_left_without_its_lane_or_at_another_terminal(version: Version) {
    let mut port = port(version, None);
    install(&mut port, spec("portal", "north"), Some(OWN), &[]).unwrap();
    switch(&mut port, OWN, false);
    let moved = LaneSpec {
        terminal: "south".parse().unwrap(),
        ..port.ledger.lane(OWN).unwrap().spec.clone()
    };
    let entries = port.leaves.len();
    let refused = [
        install(&mut port, spec("south-1", "south"), Some(OWN), &[]),
        install(&mut port, spec("scale", "north"), None, &[Modality::Nqr]),
        port.external("ana", ExternalBody::Scan(ScanCommand::Define(spec("portal", "south")))),
        port.external("ana", ExternalBody::DefineLane(moved)),
        port.external("ana", ExternalBody::RemoveLane { lane: OWN }),
    ];
    assert_eq!(refused.map(Result::unwrap_err), [RefusalReason::InvalidArgument; 5]);
    assert_eq!(port.leaves.len(), entries);
}

#[test]
fn the_upgrade_gives_every_scanner_a_lane_and_changes_no_case() {
    let mut port = released(Version::V5, BOX);
    command(&mut port, ScanCommand::Define(spec("south-1", "south")));
    scan(&mut port, 2, SECOND, CLEAN);
    let too_early = install(&mut port, spec("north-1", "north"), Some(GATE), &[]);
    assert_eq!(too_early, Err(RefusalReason::VersionNotActive));
    let before = [BOX, SECOND].map(|container| port.case(container));

    port.cluster(ClusterCommand::ActivateVersion { version: 6 }).unwrap();
    let installed = ["north-1", "south-1"].map(|name| {
        let scanner = scanner(&port, name);
        (scanner.lane().unwrap(), scanner.declared_sensors().to_vec())
    });
    assert_eq!(installed, [(OWN, vec![Modality::Radiography]), (LaneId(9002), vec![])]);
    assert_eq!([BOX, SECOND].map(|container| port.case(container)), before);

    // A scan from before the upgrade is attributed to the scanner's new lane.
    observe(&mut port, OWN);
    declare(&mut port, SECOND, "N");
    assert_eq!(settle(&mut port, SECOND), Stage::Observed);
    port.check();
}

#[apply(from_v5!)]
fn a_port_with_only_scanners_accepts_its_policy_and_the_containers_of_other_terminals(version: Version) {
    let mut driver = LedgerDriver::at(version);
    let define = ExternalBody::Scan(ScanCommand::Define(spec("north-1", "north")));
    driver.external("ana", define).unwrap();
    driver.adopt(policy(Some(SelectionPolicy::with_budget(0)))).unwrap();
    let announcement = Announcement {
        terminal: "south".parse().unwrap(),
        ..announcement(cuscar("M", "090111", 12))
    };
    let no = driver.announce(announcement).unwrap();
    let findings = &driver.inspection(no).findings;
    assert!(findings.iter().all(|one| one.code != FindingCode::TerminalUnknown));
}

#[apply(from_v5!)]
fn observing_other_lanes_does_not_switch_off_an_installed_scanner(version: Version) {
    let mut port = port(version, None);
    observe(&mut port, PASSIVE);
    observe(&mut port, SCANNING);
    declare(&mut port, BOX, "M");
    scan(&mut port, 1, BOX, CLEAN);
    let expected = match port.ledger.holds(Rule::ScannersBelongToLanes) {
        true => Stage::Released,
        false => Stage::Observed,
    };
    assert_eq!(settle(&mut port, BOX), expected);
    port.check();
}

#[apply(from_v6!)]
fn a_container_is_observed_only_if_every_lane_that_scanned_it_is_observe_only(version: Version) {
    let mut port = port(version, None);
    install(&mut port, spec("enforcing", "north"), Some(GATE), &[]).unwrap();
    observe(&mut port, OWN);
    expect(&mut port, BOX);
    scan(&mut port, 1, BOX, CLEAN);
    assert_eq!(settle(&mut port, BOX), Stage::Observed);

    expect(&mut port, SECOND);
    scan_by(&mut port, "enforcing", 2, SECOND);
    scan(&mut port, 3, SECOND, CLEAN);
    assert_eq!(settle(&mut port, SECOND), Stage::Released);
    port.check();
}

#[apply(from_v6!)]
fn a_pass_on_an_observe_only_lane_does_not_undo_a_scan_on_an_enforcing_one(version: Version) {
    let mut port = port(version, None);
    port.adopt(policy(None));
    observe(&mut port, SCANNING);
    expect(&mut port, BOX);
    scan(&mut port, 1, BOX, CLEAN);
    assert_eq!(port.pass(BOX, SCANNING), Ok(Stage::Released));
    port.check();
}

/// Starts a pass on the enforcing lane, and aborts it.
fn abort_pass(port: &mut Port, container: &str) {
    let inspection = port.case(container).no;
    port.start_pass(inspection, SCANNING).unwrap();
    let cause = AbortCause::DeviceLost;
    port.actor(ActorKey::Lane(SCANNING), ActorBody::Abort { inspection, cause })
        .unwrap();
}

#[apply(from_v6!)]
fn an_aborted_pass_on_an_enforcing_lane_does_not_fail_the_audit_of_an_observed_scan(version: Version) {
    let mut port = port(version, None);
    observe(&mut port, OWN);
    expect(&mut port, BOX);
    abort_pass(&mut port, BOX);
    scan(&mut port, 1, BOX, CLEAN);
    assert_eq!(settle(&mut port, BOX), Stage::Observed);
    port.check();
}

#[apply(from_v6!)]
fn a_scan_that_does_not_count_makes_no_container_observed(version: Version) {
    let mut port = port(version, None);
    observe(&mut port, OWN);
    expect(&mut port, BOX);
    let mut old = record(&port, 1, BOX);
    old.captured_at.0 -= 48 * HOUR_MS;
    submit(&mut port, &old, CLEAN);
    for _ in 0..active_policy(&port).passes_max {
        abort_pass(&mut port, BOX);
    }
    let no = port.case(BOX).no;
    port.conclude(no).unwrap();
    assert_eq!(port.stage(BOX), Stage::Held);
    port.check();
}

#[apply(from_v6!)]
fn a_canary_leaves_a_container_that_shares_its_image_to_the_active_policy(version: Version) {
    let mut port = port(version, None);
    start_canary(&mut port, &[]);
    expect(&mut port, BOX);
    let shared = Scan {
        containers: 2,
        ..record(&port, 1, BOX)
    };
    submit(&mut port, &shared, CLEAN);
    assert!(!port.ledger.awaits_assessment(&port.case(BOX)));
    assert_eq!(settle(&mut port, BOX), Stage::Released);
}

#[apply(from_v6!)]
fn a_suspicious_scan_stops_its_container_on_an_observe_only_lane_too(version: Version) {
    let mut port = port(version, None);
    observe(&mut port, OWN);
    expect(&mut port, BOX);
    scan(&mut port, 1, BOX, CONTRABAND);
    assert_eq!(settle(&mut port, BOX), Stage::Held);
    port.check();
}

#[apply(from_v6!)]
fn moving_a_scanner_to_an_observe_only_lane_raises_an_alarm_and_leaves_its_earlier_scans_binding(version: Version) {
    let mut port = port(version, None);
    observe(&mut port, SCANNING);
    let first = record(&port, 1, BOX);
    submit(&mut port, &first, CLEAN);
    assert_eq!(alarms(&mut port), [""; 0]);
    install(&mut port, spec("north-1", "north"), Some(SCANNING), &[]).unwrap();
    assert_eq!(alarms(&mut port), [format!("observe:{}", SCANNING.0)]);

    let revision = Digest([9; 32]);
    submit(&mut port, &Scan { revision, ..first }, CLEAN);
    declare(&mut port, BOX, "M");
    assert_eq!(settle(&mut port, BOX), Stage::Released);
    port.check();
}

#[apply(from_v6!)]
fn the_first_container_waits_for_a_declared_portal_that_has_not_delivered_yet(version: Version) {
    for (declared, waits) in [(&[][..], false), (&[Modality::Radiation], true)] {
        let mut port = port(version, None);
        for lane in [PASSIVE, SCANNING] {
            switch(&mut port, lane, false);
            port.external("ana", ExternalBody::RemoveLane { lane }).unwrap();
        }
        port.adopt(policy(None));
        install(&mut port, spec("portal", "north"), Some(OWN), declared).unwrap();
        expect(&mut port, BOX);
        scan(&mut port, 1, BOX, CLEAN);
        let expected = if waits { Stage::Queued } else { Stage::UnderReview };
        assert_eq!(settle(&mut port, BOX), expected);
        port.check();
    }
}

#[apply(from_v6!)]
fn a_closed_lane_still_records_scans_and_raises_no_alarm_until_it_has_been_open_for_its_quiet_limit(version: Version) {
    let mut port = port(version, None);
    switch(&mut port, OWN, false);
    expect(&mut port, BOX);
    scan(&mut port, 1, BOX, CONTRABAND);
    assert_eq!(settle(&mut port, BOX), Stage::Held);
    port.wait(9 * HOUR_MS);
    assert_eq!((state(&port), alarms(&mut port)), (ScannerState::Closed, vec![]));

    switch(&mut port, OWN, true);
    port.wait(HOUR_MS);
    assert_eq!((state(&port), alarms(&mut port)), (ScannerState::Ok, vec![]));
    port.wait(2 * HOUR_MS);
    assert_eq!(state(&port), ScannerState::Quiet);
    assert_eq!(alarms(&mut port), ["scanner:north-1"]);
    port.check();
}

#[apply(from_v6!)]
fn a_silent_gateway_and_an_unreadable_folder_raise_an_alarm_until_the_next_good_heartbeat(version: Version) {
    let mut port = port(version, None);
    port.wait(10 * MINUTE_MS);
    assert_eq!(state(&port), ScannerState::Ok, "a 0.5.0 gateway sends no heartbeats");
    let entries = port.leaves.len();
    heartbeat(&mut port, true);
    assert_eq!(port.leaves.len(), entries, "a heartbeat is not logged");
    let needed = |port: &Port, readable| scanner(port, "north-1").needs_heartbeat(port.ledger.now(), readable);
    assert_eq!((needed(&port, true), needed(&port, false)), (false, true));
    port.wait(MINUTE_MS / 2);
    assert_eq!((state(&port), needed(&port, true)), (ScannerState::Ok, true));

    port.wait(MINUTE_MS);
    assert_eq!(state(&port), ScannerState::GatewaySilent);
    assert_eq!(alarms(&mut port), ["scanner:north-1"]);
    heartbeat(&mut port, true);
    assert_eq!(alarms(&mut port), [""; 0]);
    heartbeat(&mut port, false);
    assert_eq!(state(&port), ScannerState::FolderUnreadable);
    assert_eq!(alarms(&mut port), ["scanner:north-1"]);
    port.check();
}

#[apply(from_v6!)]
fn a_scanners_drift_chart_names_its_lane_and_outlasts_changes_to_other_lanes(version: Version) {
    let mut port = port(version, None);
    let reference = WeightReference {
        modality: Modality::Radiography,
        low: -2_000,
        high: 2_000,
        mean: -800,
        deviation: 500,
        rise_toll: 500_000,
        fall_toll: 500_000,
    };
    let watch = Some(Watch {
        shift_permille: 1_000,
        limit: 3_000_000,
        weights: vec![reference],
        shares: Vec::new(),
        device_tier: Tier::Review,
        port_tier: Tier::Release,
    });
    port.adopt(Policy {
        watch,
        ..active_policy(&port)
    });
    expect(&mut port, BOX);
    scan(&mut port, 1, BOX, CLEAN);
    settle(&mut port, BOX);
    let key = ChartKey::Device("north-1".parse().unwrap());
    let chart_lane = |port: &Port| port.ledger.charts().get(&key).map(|chart| chart.lane);

    install(&mut port, spec("portal", "north"), Some(GATE), &[]).unwrap();
    assert_eq!(chart_lane(&port), Some(Some(OWN)));
    command(&mut port, ScanCommand::Remove("north-1".parse().unwrap()));
    assert_eq!(chart_lane(&port), None);
    port.check();
}

#[apply(from_v6!)]
fn a_canary_decides_about_the_scans_of_its_lanes(version: Version) {
    for (lanes, is_taken) in [(&[][..], true), (&[OWN], true), (&[SCANNING], false)] {
        let mut port = port(version, None);
        let run = start_canary(&mut port, lanes);
        expect(&mut port, BOX);
        assert!(!port.ledger.awaits_assessment(&port.case(BOX)));
        scan(&mut port, 1, BOX, CLEAN);
        assert_eq!(port.ledger.awaits_assessment(&port.case(BOX)), is_taken);
        if is_taken {
            assess(&mut port, run, BOX, CONTRABAND);
        }
        let (policy, _) = port.ledger.deciding_policy(&port.case(BOX)).unwrap();
        let no = port.case(BOX).no;
        port.conclude_under(no, policy).unwrap();
        let compared = port.ledger.rollout().running().unwrap().tally.containers();
        let expected = if is_taken {
            (Stage::Held, 1)
        } else {
            (Stage::Released, 0)
        };
        assert_eq!((port.stage(BOX), compared), expected);
        port.check();
    }
}

#[apply(from_v6!)]
fn a_canarys_assessment_of_one_scan_does_not_stand_for_a_later_one(version: Version) {
    let mut port = port(version, None);
    let run = start_canary(&mut port, &[]);
    expect(&mut port, BOX);
    scan(&mut port, 1, BOX, CLEAN);
    assess(&mut port, run, BOX, CLEAN - 1);
    assert!(!port.ledger.awaits_assessment(&port.case(BOX)));
    scan(&mut port, 2, BOX, CLEAN);
    assert!(port.ledger.awaits_assessment(&port.case(BOX)));
    port.check();
}

#[apply(from_v5!)]
fn a_candidates_further_algorithm_joins_the_evidence_of_a_scan_beside_the_manifest(version: Version) {
    let mut port = port(version, None);
    expect(&mut port, BOX);
    scan(&mut port, 1, BOX, CLEAN);
    let before_conclusion = port.case(BOX);
    settle(&mut port, BOX);
    let algorithm = Modality::Custom("vendor".parse().unwrap());
    for case in [before_conclusion, port.case(BOX)] {
        let scored = Evidence {
            modality: algorithm,
            ..case.scan_evidence(&case.scans[0])[0].clone()
        };
        let judged = case.with_evidence(&[scored], EntryNo(0), port.ledger.now());
        let weighed = judged.evidence_at(&judged.evidence_set());
        let weighed = Vec::from_iter(weighed.into_iter().map(|one| one.modality));
        assert_eq!(weighed, [Modality::Manifest, Modality::Radiography, algorithm]);
    }
}
