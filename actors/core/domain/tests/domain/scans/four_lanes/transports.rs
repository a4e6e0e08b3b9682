//! An image gets the same safeguards in a live pass as in a file (invariant P24).

use portcullis_domain::command::ActorCommand;
use portcullis_domain::id::{PassNo, Sequence};
use portcullis_domain::scan::{ImageSketch, SketchRow, is_same_image};

use super::*;

const LIVE_LANE: LaneId = LANES[1];
/// Whether the first and the second image of a story are streamed.
const STREAMED: [[bool; 2]; 4] = [[false, false], [false, true], [true, false], [true, true]];

/// Creates a site with one X-ray that writes files and one that streams.
fn x_ray_site() -> Site {
    let mut site = Site::without_image_review();
    site.change_policy(|policy| policy.required.retain(|item| item.modality == Radiography));
    for lane in LANES {
        for sensor in SENSORS
            .into_iter()
            .filter(|sensor| (lane, *sensor) != (LANE, Radiography))
        {
            command(&mut site, ScanCommand::Remove(scanner_name(lane, sensor)));
        }
    }
    let lane = build::lane(LIVE_LANE, TERMINAL, &[Radiography]);
    site.external("admin", ExternalBody::DefineLane(lane)).unwrap();
    site
}

/// Returns the record of the image with this seed. Seeds from 100 have a sketch, and those from 200 are cropped copies
/// of the images with 100 less.
fn image_record(site: &Site, image: u8, container: &str) -> Scan {
    let mut scan = scan_record(site, image, container);
    let row = |index: u8| SketchRow {
        positive: u32::from_le_bytes(Digest::of(&[image % 100, index]).0[..4].try_into().unwrap()),
        textured: u32::MAX,
        faint: 0xffff,
    };
    scan.copy_clues.sketch = ImageSketch::new(vec![(0..16).map(row).collect()]).filter(|_| image >= 100);
    scan
}

fn live_pass(site: &Site, container: &str, pass: PassNo, image: u8, weight: i32) -> ActorBody {
    let (no, record) = (site.case(container).no, image_record(site, image, container));
    let mut scan = Scan::of_live_pass(LIVE_LANE, (no, pass), id(container), record.fingerprint);
    scan.copy_clues = record.copy_clues;
    ActorBody::live_pass(
        no,
        scan,
        site.sensor_evidence(LIVE_LANE, build::narcotics_weights(weight)),
    )
}

/// Delivers the image with this seed, after announcing the container if necessary.
fn send(site: &mut Site, is_live: bool, container: &str, image: u8, weight: i32) {
    if site.ledger.open_inspection(&id(container)).is_none() {
        site.declare_default_cargo(container);
    }
    site.advance(2 * MINUTE_MS);
    let case = site.case(container);
    if is_live {
        let mut pass = case.next_scan_pass();
        if !site.ledger.accepts_repeat_pass(&case) {
            site.start_pass(case.no, LIVE_LANE).unwrap();
            pass = site.case(container).passes;
        }
        let body = live_pass(site, container, pass, image, weight);
        site.actor(ActorKey::Lane(LIVE_LANE), body).unwrap();
    } else {
        let id = Digest::of(&to_bytes(&site.commands_sent()));
        let load = Load {
            image_weight: Some(weight),
            ..Load::default()
        };
        site.loads.insert(id, (vec![Radiography], load));
        let origin = Origin::Scanner {
            id: scanner_name(LANE, Radiography),
            signed: true,
        };
        let scan = Scan {
            id,
            revision: id,
            origin,
            ..image_record(site, image, container)
        };
        site.submit(&scan, &[container]);
    }
    site.advance(JOIN_WAIT_MS);
}

/// Checks the stage and conditions of [`CONTAINER`], and the kinds of the raised alarms.
#[track_caller]
fn assert_state(site: &mut Site, stage: Stage, conditions: &[Blocker], alarm_kinds: &[&str]) {
    let raised = alarms(site);
    let kinds = Vec::from_iter(raised.iter().filter_map(|key| key.split(':').next()));
    assert_eq!(
        (
            site.stage(CONTAINER),
            &release_blockers(site, CONTAINER)[..],
            &kinds[..]
        ),
        (stage, conditions, alarm_kinds)
    );
    site.assert_consistent();
}

#[test]
fn another_containers_image_needs_a_new_scan_and_an_officer() {
    for [first, second] in STREAMED {
        let site = &mut x_ray_site();
        send(site, first, OTHER_CONTAINER, 1, CLEAN);
        send(site, second, CONTAINER, 1, CLEAN);
        assert!(site.may_leave(OTHER_CONTAINER));
        assert_eq!(
            site.case(CONTAINER).scans[0].copy_of,
            Some(site.case(OTHER_CONTAINER).no)
        );
        assert_state(
            site,
            Stage::Queued,
            &[Blocker::SuspiciousScan, Blocker::Scan, Blocker::MissingEvidence],
            &["scan"],
        );
        send(site, second, CONTAINER, 2, CLEAN);
        assert_state(site, Stage::UnderReview, &[Blocker::SuspiciousScan], &[]);
    }
}

#[test]
fn a_cropped_copy_is_recognised_by_its_sketch() {
    for [first, second] in STREAMED {
        for (image, is_copy) in [(201, true), (102, false)] {
            let site = &mut x_ray_site();
            send(site, first, OTHER_CONTAINER, 101, CLEAN);
            send(site, second, CONTAINER, image, CLEAN);
            let original = site.case(CONTAINER).scans.first().and_then(|scan| scan.copy_of);
            assert_eq!(original, is_copy.then_some(site.case(OTHER_CONTAINER).no));
            assert_eq!(site.may_leave(CONTAINER), !is_copy);
            site.assert_consistent();
        }
    }
}

#[test]
fn a_loose_match_of_fingerprints_counts_unless_the_sketches_refute_it() {
    let site = x_ray_site();
    let [own, other] = [101, 102].map(|image| image_record(&site, image, CONTAINER).copy_clues.sketch);
    let matches = |differing_bytes: usize, sketch: Option<&ImageSketch>| {
        let similar = Fingerprint(std::array::from_fn(|at| if at < differing_bytes { 0xff } else { 0 }));
        is_same_image((&Fingerprint([0; 64]), sketch), (&similar, own.as_ref()))
    };
    assert!(matches(15, None) && matches(15, own.as_ref()) && matches(12, other.as_ref()));
    assert!(!matches(15, other.as_ref()) && !matches(17, None));
}

#[test]
fn a_repeat_pass_can_be_the_original_or_the_copy() {
    for [first, second] in STREAMED {
        let site = &mut x_ray_site();
        for (is_live, container, image) in [(first, OTHER_CONTAINER, 1), (second, CONTAINER, 2)] {
            send(site, is_live, container, image, CLEAN);
            send(site, is_live, container, 3, CLEAN);
        }
        assert!(site.may_leave(OTHER_CONTAINER));
        assert_state(site, Stage::UnderReview, &[Blocker::SuspiciousScan], &[]);
    }
}

#[test]
fn the_first_image_is_no_rescan() {
    for [first, second] in STREAMED {
        let site = &mut x_ray_site();
        send(site, first, CONTAINER, 1, CLEAN);
        site.refer(CONTAINER, Channel::Scan).unwrap();
        send(site, second, CONTAINER, 1, CLEAN);
        assert_state(site, Stage::UnderReview, &[Blocker::Rescan], &[]);
        send(site, second, CONTAINER, 2, CLEAN);
        assert_state(site, Stage::Released, &[], &[]);
    }
}

#[test]
fn an_image_from_before_a_referral_does_not_satisfy_it() {
    for [first, second] in STREAMED {
        let site = &mut x_ray_site();
        site.change_policy(|policy| policy.selection = Some(SelectionPolicy::with_budget(0)));
        send(site, first, CONTAINER, 1, CLEAN);
        site.refer(CONTAINER, Channel::Scan).unwrap();
        send(site, second, CONTAINER, 1, CLEAN);
        assert_state(site, Stage::Queued, &[Blocker::Scan], &["record"]);
    }
}

#[test]
fn a_suspicious_image_opens_suspicious_scan_until_officers_release() {
    for is_live in [false, true] {
        let site = &mut x_ray_site();
        send(site, is_live, CONTAINER, 1, CONTRABAND);
        assert_state(site, Stage::Held, &[Blocker::SuspiciousScan], &[]);
        for officer in ["ana", "ben"] {
            if !site.may_leave(CONTAINER) {
                site.release(officer, CONTAINER, false).unwrap();
            }
        }
        site.refer(CONTAINER, Channel::Scan).unwrap();
        assert_state(site, Stage::UnderReview, &[Blocker::Rescan], &[]);
    }
}

#[test]
fn a_live_devices_own_alarm_outlasts_a_clear_image() {
    let cases = [
        (
            Radiography,
            FindingCode::RecognitionAlarm,
            &[Blocker::SuspiciousScan][..],
        ),
        (
            Radiation,
            FindingCode::PortalAlarm,
            &[Blocker::Radiation, Blocker::SuspiciousScan],
        ),
        (
            Radiation,
            FindingCode::PortalGammaAlarm,
            &[Blocker::Radiation, Blocker::SuspiciousScan],
        ),
    ];
    for (sensor, code, conditions) in cases {
        let mut site = Site::new(Transport::Live);
        site.declare_default_cargo(CONTAINER);
        let no = site.case(CONTAINER).no;
        site.start_pass(no, LANE).unwrap();
        let mut evidence = site.sensor_evidence(LANE, Weights::ZERO);
        let alarming = evidence.iter_mut().find(|item| item.modality == sensor).unwrap();
        alarming.findings.push(SampleFinding {
            sample: SampleNo(1),
            finding: Finding::new(code, "alarm", ""),
        });
        site.finish_pass(no, LANE, evidence).unwrap();
        site.run_actors();
        site.review_image(Clear);
        assert_eq!(release_blockers(&site, CONTAINER), conditions, "{code:?}");
        site.assert_consistent();
    }
}

#[test]
fn only_the_running_pass_is_accepted() {
    let site = &mut x_ray_site();
    send(site, true, OTHER_CONTAINER, 1, CLEAN);
    send(site, true, CONTAINER, 1, CLEAN);
    let no = site.case(CONTAINER).no;
    site.start_pass(no, LIVE_LANE).unwrap();
    for (pass, refusal) in [
        (1, Some(RefusalReason::WrongPass)),
        (3, Some(RefusalReason::WrongPass)),
        (2, None),
    ] {
        let body = live_pass(site, CONTAINER, PassNo(pass), 2, CLEAN);
        assert_eq!(site.actor(ActorKey::Lane(LIVE_LANE), body).err(), refusal);
    }
}

#[test]
fn records_with_new_content_need_version_7() {
    let site = &mut x_ray_site();
    site.declare_default_cargo(CONTAINER);
    let from_lane = |body| {
        CommandBody::Actor(ActorCommand {
            key: ActorKey::Lane(LANE),
            epoch: Epoch::NONE,
            sequence: Sequence(1),
            body,
        })
    };
    assert_eq!(
        from_lane(live_pass(site, CONTAINER, PassNo(1), 1, CLEAN)).required_version(),
        Version::V7
    );
    let changes: [fn(&mut Scan, &mut Evidence); 4] = [
        |scan, _| {
            let row = SketchRow {
                positive: 1,
                textured: u32::MAX,
                faint: u32::MAX,
            };
            scan.copy_clues.sketch = ImageSketch::new(vec![vec![row; 4]]);
        },
        |scan, _| scan.clues.payload_kg = Some(9000),
        |scan, _| scan.findings.push(Finding::new(FindingCode::PortalAlarm, "alarms", "")),
        |_, evidence| {
            evidence.findings.push(SampleFinding {
                sample: SampleNo(1),
                finding: Finding::new(FindingCode::DeviceFault, "faults", ""),
            })
        },
    ];
    for change in changes {
        let (mut scan, mut evidence) = (scan_record(site, 1, CONTAINER), image(site, "north-1", CLEAN));
        change(&mut scan, &mut evidence);
        let analysis = Analysis {
            evidence: vec![evidence],
            manifest: Digest([0; 32]),
        };
        let body = from_lane(ActorBody::RecordPass {
            inspection: InspectionNo(1),
            scan: Arc::new(scan),
            analysis,
        });
        assert_eq!(body.required_version(), Version::V7);
    }
}

#[test]
fn a_called_up_pass_may_resemble_the_image_from_before_its_referral() {
    let site = &mut x_ray_site();
    site.change_policy(|policy| policy.selection = Some(SelectionPolicy::with_budget(0)));
    send(site, true, CONTAINER, 1, CLEAN);
    site.refer(CONTAINER, Channel::Scan).unwrap();
    let no = site.case(CONTAINER).no;
    site.start_pass(no, LIVE_LANE).unwrap();
    let mut body = live_pass(site, CONTAINER, PassNo(1), 1, CLEAN);
    if let ActorBody::RecordPass { scan, .. } = &mut body {
        Arc::make_mut(scan).fingerprint.as_mut().unwrap().0[0] ^= 0xff;
    }
    site.actor(ActorKey::Lane(LIVE_LANE), body).unwrap();
    site.advance(JOIN_WAIT_MS);
    assert_state(site, Stage::Released, &[], &[]);
}

/// Streams a pass of every sensor, with the image and the counts of these seeds.
fn stream_all_sensors(site: &mut Site, container: &str, image: u8, counts: u8) {
    if site.ledger.open_inspection(&id(container)).is_none() {
        site.declare_default_cargo(container);
    }
    site.advance(2 * MINUTE_MS);
    let no = site.case(container).no;
    site.start_pass(no, LIVE_LANE).unwrap();
    let mut body = live_pass(site, container, site.case(container).passes, image, CLEAN);
    if let ActorBody::RecordPass { scan, .. } = &mut body {
        Arc::make_mut(scan).copy_clues.counts = Some(Digest::of(&[counts]));
    }
    site.actor(ActorKey::Lane(LIVE_LANE), body).unwrap();
    site.advance(JOIN_WAIT_MS);
}

#[test]
fn a_streamed_copy_stops_its_container_and_voids_only_its_own_sensor() {
    for (image, counts, stage, states) in [
        (2, 2, Stage::Released, ["passed", "passed"]),
        (2, 1, Stage::UnderReview, ["passed", "not_made"]),
        (1, 2, Stage::Queued, ["failed", "passed"]),
        (1, 1, Stage::Queued, ["failed", "not_made"]),
    ] {
        let site = &mut x_ray_site();
        let lane = build::lane(LIVE_LANE, TERMINAL, &SENSORS);
        site.external("admin", ExternalBody::DefineLane(lane)).unwrap();
        stream_all_sensors(site, OTHER_CONTAINER, 1, 1);
        stream_all_sensors(site, CONTAINER, image, counts);
        let checks = site.ledger.checks(&site.case(CONTAINER));
        let state = |name| {
            checks
                .iter()
                .find(|check| check.kind.name() == name)
                .unwrap()
                .state
                .as_str()
        };
        assert_eq!(
            (site.stage(CONTAINER), ["image", "radiation"].map(state)),
            (stage, states)
        );
        assert!(site.may_leave(OTHER_CONTAINER));
        if stage == Stage::Queued {
            stream_all_sensors(site, CONTAINER, 3, 3);
            assert_eq!(site.stage(CONTAINER), Stage::UnderReview);
        }
        site.assert_consistent();
    }
}
