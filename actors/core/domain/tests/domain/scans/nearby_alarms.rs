//! Tests for radiation portal records without a container number. An alarm stops every container that passed at about
//! that time; a clean record stops none.

use portcullis_domain::command::VisitCommand;
use portcullis_domain::evidence::{SampleFinding, ThreatFamily, Weights};
use portcullis_domain::id::{LaneId, SampleNo};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::scan::placeholder_number;

use super::*;
use crate::selection::port::CommandResult;

/// The lane of the X-ray scanner `north-1`.
const LANE: LaneId = LaneId(9001);
const SECOND_MS: i64 = 1000;

fn install_portal(port: &mut Port, lane: LaneId, offset_ms: Option<i64>, window_ms: Option<u64>) -> CommandResult {
    let spec = ScannerSpec {
        id: "portal".parse().unwrap(),
        terminal: "north".parse().unwrap(),
        public_key: None,
        quiet_ms: 0,
    };
    let (lane, sensors) = (Some(lane), vec![Modality::Radiation]);
    let install = ScanCommand::Install {
        spec,
        lane,
        sensors,
        offset_ms,
        window_ms,
    };
    let answer = port.external("ana", ExternalBody::Scan(install))?;
    // A due portal would stop every truck that lacks a record, with or without an alarm.
    change_duty(port, "portal".parse().unwrap(), DutyChange::MakeOptional);
    Ok(answer)
}

/// Creates a port that requires only an X-ray image and has a portal on the X-ray scanner's lane.
fn port_with_portal() -> Port {
    let mut port = port(Version::NEWEST, None);
    install_portal(&mut port, LANE, None, None).unwrap();
    port
}

fn after(at: Timestamp, ms: i64) -> Timestamp {
    Timestamp(at.0.saturating_add_signed(ms))
}

/// Submits a portal record without a container number. Returns the placeholder number assigned to it.
fn portal_record(port: &mut Port, record_seed: u64, captured_at: Timestamp, is_alarm: bool) -> String {
    portal_record_with(port, record_seed, captured_at, is_alarm, |_, _| {})
}

/// Like `portal_record`, but first applies `change` to the record and its evidence.
fn portal_record_with(
    port: &mut Port,
    record_seed: u64,
    captured_at: Timestamp,
    is_alarm: bool,
    change: impl FnOnce(&mut Scan, &mut Vec<Evidence>),
) -> String {
    let id = Digest::of(&to_bytes(&record_seed));
    let (scanner, equipment) = ("portal".parse().unwrap(), placeholder_number(id, 0));
    let mut scan = Scan {
        id,
        revision: id,
        origin: Origin::Scanner {
            id: "portal".parse().unwrap(),
            signed: true,
        },
        captured_at,
        named: equipment.clone(),
        fingerprint: None,
        ..scan_record(port, 0, CONTAINER)
    };
    let weight = if is_alarm { CONTRABAND } else { CLEAN };
    let mut evidence = Evidence {
        modality: Modality::Radiation,
        captured_at,
        ..image(port, "portal/portal", CLEAN)
    };
    evidence.steps[0].weights = Weights::ZERO.with_weight(ThreatFamily::Nuclear, weight);
    let alarm_findings = [
        (FindingCode::GammaAlarm, ""),
        (FindingCode::NuclideFound, "Cs137 5120 counts"),
    ];
    evidence.findings.extend(
        alarm_findings
            .into_iter()
            .filter(|_| is_alarm)
            .map(|(code, detail)| SampleFinding {
                sample: SampleNo(1),
                finding: Finding::new(code, "spectrum", detail),
            }),
    );
    command(
        port,
        ScanCommand::OpenVisit {
            scanner,
            equipment: equipment.clone(),
        },
    );
    let (case, mut evidence) = (port.case(equipment.as_str()), vec![evidence]);
    change(&mut scan, &mut evidence);
    let analysis = Analysis {
        evidence,
        manifest: case.manifest_digest(),
    };
    command(
        port,
        ScanCommand::Record {
            inspection: case.no,
            equipment: equipment.clone(),
            scan: Arc::new(scan),
            analysis,
        },
    );
    align_all(port);
    equipment.to_string()
}

/// Submits a clean X-ray image of a container.
fn x_ray(port: &mut Port, container: &str, captured_at: Timestamp) {
    let id = Digest::of(container.as_bytes());
    let scan = Scan {
        id,
        revision: id,
        captured_at,
        fingerprint: None,
        ..scan_record(port, 0, container)
    };
    submit(port, &scan, CLEAN);
    align_all(port);
}

fn is_stopped_for_radiation(port: &Port, container: &str) -> bool {
    release_blockers(port, container).contains(&Blocker::Radiation)
}

#[test]
fn an_alarm_before_the_image_stops_its_truck_until_two_officers_release_it() {
    let mut port = port_with_portal();
    declare(&mut port, CONTAINER, "M");
    let now = port.ledger.now();
    let unidentified = portal_record(&mut port, 1, after(now, -4 * SECOND_MS), true);
    x_ray(&mut port, CONTAINER, now);
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::UnderReview);
    assert_eq!(port.case(CONTAINER).radiation_alarm().unwrap().nuclides, ["Cs-137"]);
    assert!(alarms(&mut port).contains(&format!("radiation:{CONTAINER}")));
    let candidates = port.ledger.scan_candidates(&port.case(&unidentified));
    assert_eq!(candidates[0].1, id(CONTAINER));

    port.release("ana", CONTAINER, false).unwrap();
    assert!(port.depart(CONTAINER).is_err());
    port.release("ben", CONTAINER, false).unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::Released);
    port.assert_consistent();
}

#[test]
fn a_late_alarm_revokes_a_release_or_reports_that_the_container_has_left() {
    let mut port = port_with_portal();
    let now = port.ledger.now();
    for container in [CONTAINER, OTHER_CONTAINER] {
        declare(&mut port, container, container);
        x_ray(&mut port, container, now);
        assert_eq!(run_pipeline(&mut port, container), Stage::Released);
    }
    port.depart(OTHER_CONTAINER).unwrap();
    port.wait(HOUR_MS);
    portal_record(&mut port, 1, now, true);
    assert!(is_stopped_for_radiation(&port, CONTAINER));
    // The terminal is told that the container may no longer leave.
    assert_eq!(port.leaves.last().unwrap().event.clearance_change(), Some(false));
    assert!(alarms(&mut port).contains(&format!("late:{OTHER_CONTAINER}")));
    port.assert_consistent();
}

#[test]
fn alarm_applies_only_on_same_lane_even_beyond_its_window() {
    let seconds = |count: i64| Some(count * SECOND_MS);
    let cases = [
        (LANE, None, None, -30, true),
        (LANE, None, None, 30, true),
        (LANE, None, None, 31, true),
        (LANE, None, None, -1801, true),
        (SCANNING_LANE, None, None, 0, false),
        (LANE, seconds(-90), None, -100, true),
        (LANE, seconds(-90), None, 0, true),
        (LANE, None, Some(120_000), -100, true),
    ];
    for (lane, offset_ms, window_ms, alarm_after_image_s, is_stopped) in cases {
        for alarm_comes_first in [true, false] {
            let mut port = port(Version::NEWEST, None);
            install_portal(&mut port, lane, offset_ms, window_ms).unwrap();
            declare(&mut port, CONTAINER, "M");
            let now = port.ledger.now();
            for is_alarm in [alarm_comes_first, !alarm_comes_first] {
                match is_alarm {
                    true => drop(portal_record(
                        &mut port,
                        1,
                        after(now, alarm_after_image_s * SECOND_MS),
                        true,
                    )),
                    false => x_ray(&mut port, CONTAINER, now),
                }
            }
            port.wait(3 * 60 * 1000);
            assert_eq!(
                run_pipeline(&mut port, CONTAINER) != Stage::Released,
                is_stopped,
                "{offset_ms:?} {alarm_after_image_s}"
            );
            port.assert_consistent();
        }
    }
}

#[test]
fn an_offset_or_window_beyond_its_limit_is_refused() {
    let mut port = port(Version::NEWEST, None);
    for (offset_ms, window_ms) in [(Some(i64::MIN), None), (None, Some(0)), (None, Some(HOUR_MS))] {
        assert_eq!(
            install_portal(&mut port, LANE, offset_ms, window_ms),
            Err(RefusalReason::InvalidArgument)
        );
    }
}

#[test]
fn an_alarm_stops_a_container_whose_pass_on_the_same_lane_is_live() {
    let mut port = port(Version::NEWEST, None);
    install_portal(&mut port, SCANNING_LANE, None, None).unwrap();
    declare(&mut port, CONTAINER, "M");
    run_pipeline(&mut port, CONTAINER);
    let now = port.ledger.now();
    portal_record(&mut port, 1, now, true);
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Err(RefusalReason::EvidenceChanged));
    align_all(&mut port);
    let no = port.case(CONTAINER).no;
    port.conclude(no).unwrap();
    assert!(is_stopped_for_radiation(&port, CONTAINER));
    port.assert_consistent();
}

#[test]
fn an_alarm_stops_a_container_that_is_announced_only_later() {
    let mut port = port_with_portal();
    let now = port.ledger.now();
    x_ray(&mut port, CONTAINER, now);
    portal_record(&mut port, 1, now, true);
    declare(&mut port, CONTAINER, "M");
    assert_ne!(run_pipeline(&mut port, CONTAINER), Stage::Released);
    assert!(is_stopped_for_radiation(&port, CONTAINER));
    port.assert_consistent();
}

#[test]
fn alarm_applies_to_later_image_even_if_its_case_was_closed() {
    let mut port = port_with_portal();
    declare(&mut port, CONTAINER, "M");
    let now = port.ledger.now();
    let unidentified = portal_record(&mut port, 1, now, true);
    let (inspection, reason) = (port.case(&unidentified).no, "no container".to_owned());
    port.external("ana", ExternalBody::Visit(VisitCommand::Close { inspection, reason }))
        .unwrap();
    assert_eq!(port.ledger.open_inspection(&id(&unidentified)), None);
    x_ray(&mut port, CONTAINER, now);
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::UnderReview);
    assert!(is_stopped_for_radiation(&port, CONTAINER));
    port.assert_consistent();
}

#[test]
fn vendor_alarm_without_readings_stops_truck_and_worse_revision_revokes_release() {
    let mut port = port_with_portal();
    declare(&mut port, CONTAINER, "M");
    let now = port.ledger.now();
    x_ray(&mut port, CONTAINER, now);
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::Released);
    portal_record_with(&mut port, 1, now, false, |scan, evidence| {
        scan.findings
            .push(Finding::new(FindingCode::RecognitionAlarm, "record", "gamma"));
        evidence.clear();
    });
    assert_eq!(release_blockers(&port, CONTAINER), [Blocker::SuspiciousScan]);
    port.adjudicate(CONTAINER, Ruling::Release).unwrap();
    assert_eq!(port.stage(CONTAINER), Stage::Released);

    portal_record_with(&mut port, 1, now, true, |scan, _| scan.revision = Digest([9; 32]));
    assert!(is_stopped_for_radiation(&port, CONTAINER));
    port.assert_consistent();
}

#[test]
fn inconclusive_record_needs_review_but_stops_no_container() {
    fn add_finding(evidence: &mut Evidence, code: FindingCode) {
        let (sample, finding) = (SampleNo(1), Finding::new(code, "spectrum", ""));
        evidence.findings.push(SampleFinding { sample, finding });
    }
    // `Shielded` means that the sensor could not see the load, so its result is inconclusive.
    let defects: [fn(&mut Evidence); 4] = [
        |evidence| evidence.steps[0].ability = DetectionCapability::Shielded,
        |evidence| add_finding(evidence, FindingCode::BackgroundMissing),
        |evidence| add_finding(evidence, FindingCode::DetectorSilent),
        |evidence| add_finding(evidence, FindingCode::GammaAlarm),
    ];
    for add_defect in defects {
        let mut port = port_with_portal();
        declare(&mut port, CONTAINER, "M");
        let now = port.ledger.now();
        x_ray(&mut port, CONTAINER, now);
        let unidentified = portal_record_with(&mut port, 1, now, false, |_, evidence| add_defect(&mut evidence[0]));
        assert_eq!(
            (port.stage(&unidentified), run_pipeline(&mut port, CONTAINER)),
            (Stage::UnderReview, Stage::Released)
        );
    }
}

#[test]
fn expired_clean_record_resubmitted_with_number_is_not_a_duplicate() {
    let mut port = port_with_portal();
    let (now, fingerprint) = (port.ledger.now(), Some(Fingerprint([7; 64])));
    portal_record_with(&mut port, 1, now, false, |scan, _| scan.fingerprint = fingerprint);
    port.wait(HOUR_MS + 1000);
    alarms(&mut port);
    declare(&mut port, CONTAINER, "M");
    let resubmitted = Scan {
        fingerprint,
        ..scan_record(&port, 2, CONTAINER)
    };
    submit(&mut port, &resubmitted, CLEAN);
    assert_eq!(run_pipeline(&mut port, CONTAINER), Stage::Released);
}

#[test]
fn an_alarm_stops_a_container_whose_real_number_has_a_wrong_check_digit() {
    let mut port = port_with_portal();
    let now = port.ledger.now();
    x_ray(&mut port, MISREAD, now);
    portal_record(&mut port, 1, now, true);
    declare(&mut port, MISREAD, "M");
    assert!(is_stopped_for_radiation(&port, MISREAD));
    port.assert_consistent();
}

#[test]
fn a_nearby_alarm_cannot_be_detached_from_a_container() {
    let mut port = port_with_portal();
    let now = port.ledger.now();
    x_ray(&mut port, CONTAINER, now);
    portal_record(&mut port, 1, now, true);
    let case = port.case(CONTAINER);
    assert_eq!(case.flaw_of(&case.scans[1]), Some(ScanFlaw::Nearby));
    command(
        &mut port,
        ScanCommand::Detach {
            inspection: case.no,
            equipment: id(CONTAINER),
            scan: case.scans[1].scan.id,
        },
    );
    assert_eq!(port.case(CONTAINER), case);
}

#[test]
fn clean_record_needs_officer_only_if_required_and_not_joinable() {
    let mut port = port_with_portal();
    let now = port.ledger.now();
    let optional = portal_record(&mut port, 1, now, false);
    assert_eq!(run_pipeline(&mut port, &optional), Stage::Profiled);
    port.wait(HOUR_MS + 1000);
    assert_eq!(alarms(&mut port), [""; 0]);
    assert_eq!(port.ledger.open_inspection(&id(&optional)), None);

    port.adopt(policy(None));
    let joinable = portal_record(&mut port, 3, now, false);
    assert_eq!(run_pipeline(&mut port, &joinable), Stage::Profiled);
    install_portal(&mut port, LaneId(30), None, None).unwrap();
    declare(&mut port, CONTAINER, "M");
    let now = port.ledger.now();
    x_ray(&mut port, CONTAINER, now);
    let required = portal_record(&mut port, 2, now, false);
    assert_eq!(
        (port.stage(&required), run_pipeline(&mut port, CONTAINER)),
        (Stage::UnderReview, Stage::Queued)
    );
    port.assert_consistent();
}
