//! Tests for portal records without a container number. An alarm stops every container that passed at about that time;
//! a clean record stops none.

use portcullis_domain::command::VisitCommand;
use portcullis_domain::evidence::{Noted, ThreatFamily, Weights};
use portcullis_domain::id::{LaneId, SampleNo};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::scan::placeholder;
use portcullis_driver::from_v6;

use super::*;
use crate::selection::port::Done;

/// The lane of the X-ray scanner `north-1`.
const LANE: LaneId = LaneId(9001);
const SECOND_MS: i64 = 1000;

fn install_portal(port: &mut Port, lane: LaneId, offset_ms: Option<i64>, window_ms: Option<u64>) -> Done {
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
    port.external("ana", ExternalBody::Scan(install))
}

/// Creates a port that requires only an X-ray image and has a portal on the X-ray scanner's lane.
fn port_with_portal(version: Version) -> Port {
    let mut port = port(version, None);
    install_portal(&mut port, LANE, None, None).unwrap();
    port
}

fn after(at: Timestamp, ms: i64) -> Timestamp {
    Timestamp(at.0.saturating_add_signed(ms))
}

/// Submits a portal record without a container number. Returns the placeholder number assigned to it.
fn portal_record(port: &mut Port, number: u64, captured_at: Timestamp, is_alarm: bool) -> String {
    changed_portal_record(port, number, captured_at, is_alarm, |_, _| {})
}

/// Like `portal_record`, but first applies `change` to the record and its evidence.
fn changed_portal_record(
    port: &mut Port,
    number: u64,
    captured_at: Timestamp,
    is_alarm: bool,
    change: impl FnOnce(&mut Scan, &mut Vec<Evidence>),
) -> String {
    let id = Digest::of(&to_bytes(&number));
    let (scanner, equipment) = ("portal".parse().unwrap(), placeholder(id, 0));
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
        ..record(port, 0, BOX)
    };
    let weight = if is_alarm { CONTRABAND } else { CLEAN };
    let mut evidence = Evidence {
        modality: Modality::Radiation,
        captured_at,
        ..image(port, "portal/portal", CLEAN)
    };
    evidence.steps[0].weights = Weights::ZERO.with(ThreatFamily::Nuclear, weight);
    let found = [
        (FindingCode::GammaAlarm, ""),
        (FindingCode::NuclideFound, "Cs137 5120 counts"),
    ];
    evidence
        .findings
        .extend(found.into_iter().filter(|_| is_alarm).map(|(code, detail)| Noted {
            sample: SampleNo(1),
            finding: Finding::new(code, "spectrum", detail),
        }));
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
        ..record(port, 0, container)
    };
    submit(port, &scan, CLEAN);
}

fn is_stopped_for_radiation(port: &Port, container: &str) -> bool {
    gate(port, container).contains(&Blocker::Radiation)
}

#[apply(from_v6!)]
fn an_alarm_before_the_image_stops_its_truck_until_two_officers_release_it(version: Version) {
    let mut port = port_with_portal(version);
    declare(&mut port, BOX, "M");
    let now = port.ledger.now();
    let unidentified = portal_record(&mut port, 1, after(now, -4 * SECOND_MS), true);
    x_ray(&mut port, BOX, now);
    assert_eq!(settle(&mut port, BOX), Stage::UnderReview);
    assert_eq!(port.case(BOX).radiation_alarm().unwrap().nuclides, ["Cs-137"]);
    assert!(alarms(&mut port).contains(&format!("radiation:{BOX}")));
    let candidates = port.ledger.scan_candidates(&port.case(&unidentified));
    assert_eq!(candidates[0].1, id(BOX));

    port.release("ana", BOX, false).unwrap();
    assert!(port.depart(BOX).is_err());
    port.release("ben", BOX, false).unwrap();
    assert_eq!(port.stage(BOX), Stage::Released);
    port.check();
}

#[apply(from_v6!)]
fn a_late_alarm_revokes_a_release_or_reports_that_the_container_has_left(version: Version) {
    let mut port = port_with_portal(version);
    let now = port.ledger.now();
    for container in [BOX, SECOND] {
        declare(&mut port, container, container);
        x_ray(&mut port, container, now);
        assert_eq!(settle(&mut port, container), Stage::Released);
    }
    port.depart(SECOND).unwrap();
    port.wait(HOUR_MS);
    portal_record(&mut port, 1, now, true);
    assert!(is_stopped_for_radiation(&port, BOX));
    assert_eq!(port.leaves.last().unwrap().event.clearance(), Some(false));
    assert!(alarms(&mut port).contains(&format!("late:{SECOND}")));
    port.check();
}

#[apply(from_v6!)]
fn an_alarm_counts_on_its_own_lane_and_within_its_window_around_its_offset(version: Version) {
    let seconds = |count: i64| Some(count * SECOND_MS);
    let cases = [
        (LANE, None, None, -30, true),
        (LANE, None, None, 30, true),
        (LANE, None, None, 31, false),
        (SCANNING, None, None, 0, false),
        (LANE, seconds(-90), None, -100, true),
        (LANE, seconds(-90), None, 0, false),
        (LANE, None, Some(120_000), -100, true),
    ];
    for (lane, offset_ms, window_ms, portal_s, is_stopped) in cases {
        for alarm_comes_first in [true, false] {
            let mut port = port(version, None);
            install_portal(&mut port, lane, offset_ms, window_ms).unwrap();
            declare(&mut port, BOX, "M");
            let now = port.ledger.now();
            for is_alarm in [alarm_comes_first, !alarm_comes_first] {
                match is_alarm {
                    true => drop(portal_record(&mut port, 1, after(now, portal_s * SECOND_MS), true)),
                    false => x_ray(&mut port, BOX, now),
                }
            }
            assert_eq!(
                settle(&mut port, BOX) != Stage::Released,
                is_stopped,
                "{offset_ms:?} {portal_s}"
            );
            port.check();
        }
    }
}

#[apply(from_v6!)]
fn an_offset_or_window_beyond_its_limit_is_refused(version: Version) {
    let mut port = port(version, None);
    for (offset_ms, window_ms) in [(Some(i64::MIN), None), (None, Some(0)), (None, Some(HOUR_MS))] {
        assert_eq!(
            install_portal(&mut port, LANE, offset_ms, window_ms),
            Err(RefusalReason::InvalidArgument)
        );
    }
}

#[apply(from_v6!)]
fn an_alarm_stops_a_container_whose_pass_on_the_same_lane_is_live(version: Version) {
    let mut port = port(version, None);
    install_portal(&mut port, SCANNING, None, None).unwrap();
    declare(&mut port, BOX, "M");
    settle(&mut port, BOX);
    let now = port.ledger.now();
    portal_record(&mut port, 1, now, true);
    assert_eq!(port.pass(BOX, SCANNING), Ok(Stage::UnderReview));
    assert!(is_stopped_for_radiation(&port, BOX));
    port.check();
}

#[apply(from_v6!)]
fn an_alarm_stops_a_container_that_is_announced_only_later(version: Version) {
    let mut port = port_with_portal(version);
    let now = port.ledger.now();
    x_ray(&mut port, BOX, now);
    portal_record(&mut port, 1, now, true);
    declare(&mut port, BOX, "M");
    assert_ne!(settle(&mut port, BOX), Stage::Released);
    assert!(is_stopped_for_radiation(&port, BOX));
    port.check();
}

#[apply(from_v6!)]
fn closing_the_alarms_case_does_not_keep_it_from_an_image_that_arrives_later(version: Version) {
    let mut port = port_with_portal(version);
    declare(&mut port, BOX, "M");
    let now = port.ledger.now();
    let unidentified = portal_record(&mut port, 1, now, true);
    let (inspection, reason) = (port.case(&unidentified).no, "no container".to_owned());
    port.external("ana", ExternalBody::Visit(VisitCommand::Close { inspection, reason }))
        .unwrap();
    assert_eq!(port.ledger.open_inspection(&id(&unidentified)), None);
    x_ray(&mut port, BOX, now);
    assert_eq!(settle(&mut port, BOX), Stage::UnderReview);
    assert!(is_stopped_for_radiation(&port, BOX));
    port.check();
}

#[apply(from_v6!)]
fn a_vendors_alarm_without_readings_stops_its_truck_and_so_does_a_worse_revision_after_the_release(version: Version) {
    let mut port = port_with_portal(version);
    declare(&mut port, BOX, "M");
    let now = port.ledger.now();
    x_ray(&mut port, BOX, now);
    assert_eq!(settle(&mut port, BOX), Stage::Released);
    changed_portal_record(&mut port, 1, now, false, |scan, evidence| {
        scan.findings
            .push(Finding::new(FindingCode::RecognitionAlarm, "record", "gamma"));
        evidence.clear();
    });
    assert_eq!(gate(&port, BOX), [Blocker::SuspiciousScan]);
    port.rule(BOX, Ruling::Release).unwrap();
    assert_eq!(port.stage(BOX), Stage::Released);

    changed_portal_record(&mut port, 1, now, true, |scan, _| scan.revision = Digest([9; 32]));
    assert!(is_stopped_for_radiation(&port, BOX));
    port.check();
}

#[apply(from_v6!)]
fn a_record_that_could_not_see_goes_to_an_officer_and_stops_no_container(version: Version) {
    fn note(evidence: &mut Evidence, code: FindingCode) {
        let (sample, finding) = (SampleNo(1), Finding::new(code, "spectrum", ""));
        evidence.findings.push(Noted { sample, finding });
    }
    let doubts: [fn(&mut Evidence); 4] = [
        |evidence| evidence.steps[0].ability = Ability::Shielded,
        |evidence| note(evidence, FindingCode::BackgroundMissing),
        |evidence| note(evidence, FindingCode::DetectorSilent),
        |evidence| note(evidence, FindingCode::GammaAlarm),
    ];
    for doubt in doubts {
        let mut port = port_with_portal(version);
        declare(&mut port, BOX, "M");
        let now = port.ledger.now();
        x_ray(&mut port, BOX, now);
        let unidentified = changed_portal_record(&mut port, 1, now, false, |_, evidence| doubt(&mut evidence[0]));
        assert_eq!(
            (port.stage(&unidentified), settle(&mut port, BOX)),
            (Stage::UnderReview, Stage::Released)
        );
    }
}

#[apply(from_v6!)]
fn a_clean_record_that_comes_again_with_its_number_after_it_has_lapsed_is_no_copy(version: Version) {
    let mut port = port_with_portal(version);
    let (now, fingerprint) = (port.ledger.now(), Some(Fingerprint([7; 64])));
    changed_portal_record(&mut port, 1, now, false, |scan, _| scan.fingerprint = fingerprint);
    port.wait(HOUR_MS + 1000);
    alarms(&mut port);
    declare(&mut port, BOX, "M");
    let again = Scan {
        fingerprint,
        ..record(&port, 2, BOX)
    };
    submit(&mut port, &again, CLEAN);
    assert_eq!(settle(&mut port, BOX), Stage::Released);
}

#[apply(from_v6!)]
fn an_alarm_stops_a_container_whose_real_number_has_a_wrong_check_digit(version: Version) {
    let mut port = port_with_portal(version);
    let now = port.ledger.now();
    x_ray(&mut port, MISREAD, now);
    portal_record(&mut port, 1, now, true);
    declare(&mut port, MISREAD, "M");
    assert!(is_stopped_for_radiation(&port, MISREAD));
    port.check();
}

#[apply(from_v6!)]
fn a_nearby_alarm_cannot_be_detached_from_a_container(version: Version) {
    let mut port = port_with_portal(version);
    let now = port.ledger.now();
    x_ray(&mut port, BOX, now);
    portal_record(&mut port, 1, now, true);
    let case = port.case(BOX);
    assert_eq!(case.flaw_of(&case.scans[1]), Some(Flaw::Nearby));
    command(
        &mut port,
        ScanCommand::Detach {
            inspection: case.no,
            equipment: id(BOX),
            scan: case.scans[1].scan.id,
        },
    );
    assert_eq!(port.case(BOX), case);
}

#[apply(from_v6!)]
fn a_clean_record_needs_an_officer_only_if_it_is_required_and_no_other_device_can_name_its_container(version: Version) {
    let mut port = port_with_portal(version);
    let now = port.ledger.now();
    let optional = portal_record(&mut port, 1, now, false);
    assert_eq!(settle(&mut port, &optional), Stage::Profiled);
    port.wait(HOUR_MS + 1000);
    assert_eq!(alarms(&mut port), [""; 0]);
    assert_eq!(port.ledger.open_inspection(&id(&optional)), None);

    port.adopt(policy(None));
    let joinable = portal_record(&mut port, 3, now, false);
    assert_eq!(settle(&mut port, &joinable), Stage::Profiled);
    install_portal(&mut port, LaneId(30), None, None).unwrap();
    declare(&mut port, BOX, "M");
    let now = port.ledger.now();
    x_ray(&mut port, BOX, now);
    let required = portal_record(&mut port, 2, now, false);
    assert_eq!(
        (port.stage(&required), settle(&mut port, BOX)),
        (Stage::UnderReview, Stage::Queued)
    );
    port.check();
}
