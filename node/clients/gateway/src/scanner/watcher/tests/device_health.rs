//! Faults, clocks and damaged logs, from a device's files to the scan that the log stores.

use std::os::unix::fs::FileExt as _;
use std::time::UNIX_EPOCH;

use portcullis_detectors::DeclaredContainer;
use portcullis_domain::command::{ExternalBody, ScanCommand};
use portcullis_domain::evidence::{DetectionCapability, Modality};
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::Policy;
use portcullis_domain::scan::{FileKind, Scan, ScannerSpec};
use portcullis_domain::version::Version;
use portcullis_driver::LedgerDriver;
use portcullis_ledger::Ledger;
use portcullis_scans::health::inspect_files;
use portcullis_scans::originals::{Originals, ScanSubject};
use portcullis_scans::{sensor_evidence, with_sample_numbers};

use super::*;

const LOG: &str = "device.log";
const SCALE: &str = "time = 'Time'\ntime_zone = 'UTC'\ngross_mass = 'Gross'\nmass_unit = 'kg'";
const HEADER: &str = "Time,Gross\n";

/// Converts seconds after a fixed noon to milliseconds since 1970.
fn at(second: i64) -> u64 {
    (1_772_366_400 + second).cast_unsigned() * 1000
}

fn line(tag: &str, count: i64, second: i64) -> String {
    format!(
        "{tag},{count},{count},{count},{count},{}\n",
        time::format_date_time(at(second))
    )
}

/// Returns the backgrounds and a pass that lasts for four seconds after `start`.
fn pass_with(start: i64, background: i64, gamma: fn(i64) -> i64) -> String {
    let mut text = line("NB", 2, start - 1) + &line("GB", background, start - 1);
    for index in 0..25 {
        text += &line("GS", gamma(index), start + index / 5);
        text.extend((index % 5 == 4).then(|| line("NS", 2, start + index / 5)));
    }
    text + "GX\n"
}

fn quiet(start: i64) -> String {
    pass_with(start, 400, |index| 70 + index % 7)
}

fn ticket(second: i64) -> String {
    format!("{},39900\n", time::format_date_time(at(second)))
}

fn intake(record: &v1::ScanRecord) -> Scan {
    intake_by(&LedgerDriver::at_version(Version::NEWEST).ledger, record)
}

fn intake_by(ledger: &Ledger, record: &v1::ScanRecord) -> Scan {
    let submission = decode_record(record.clone()).unwrap();
    let mut scan = submission.to_scan(Default::default(), false, ledger, Timestamp);
    let usual_rate = ledger.usual_background_rate(&scan.origin);
    inspect_files(
        &mut scan,
        &[(0, submission.files[0].kind, &record.files[0].content)],
        usual_rate,
        ledger.version(),
    );
    scan
}

fn detail_ids(scan: &Scan) -> String {
    String::from_iter(scan.findings.iter().map(|item| item.facts.as_ref().unwrap().id()))
}

fn codes(scan: &Scan) -> String {
    let mut codes = Vec::from_iter(scan.findings.iter().map(|finding| finding.code.as_str()));
    codes.dedup();
    codes.join(" ")
}

fn last_record(name: &str, text: &str) -> v1::ScanRecord {
    let mut fixture = Fixture::new("", 0);
    fixture.append(name, text);
    prepare(
        &fixture.poll().pop().unwrap(),
        &fixture.scanner,
        UploadLevel::Everything,
    )
    .unwrap()
    .record
}

impl Fixture {
    fn following(mapping: &str, text: &str) -> Self {
        let mut fixture = Self::new(mapping, 0);
        fixture.append_at(-100, text);
        fixture
    }

    fn log(&self) -> fs::File {
        fs::File::options()
            .write(true)
            .open(self.scanner.folder.join(LOG))
            .unwrap()
    }

    fn scans(&mut self) -> Vec<Scan> {
        self.deliver().iter().map(intake).collect()
    }

    fn append_at(&mut self, second: i64, text: &str) -> Vec<Scan> {
        self.append(LOG, text);
        self.log()
            .set_modified(UNIX_EPOCH + Duration::from_millis(at(second)))
            .unwrap();
        self.folder.clock.simulated_now_ms = Some(at(second));
        self.scans()
    }

    fn log_backgrounds(&mut self, offset_s: i64) {
        for second in (0..30).step_by(5) {
            self.append_at(second, &line("GB", 400 + second, second + offset_s));
        }
    }
}

#[test]
fn portal_alarms_and_faults_get_their_codes() {
    let with_n42 = |xml: &str| {
        let text = include_str!("../../../../../../../docs/samples/quiet.n42");
        last_record(
            "a.n42",
            &text.replace("</RadInstrumentData>", &format!("{xml}</RadInstrumentData>")),
        )
    };
    let alarm = |kind| {
        with_n42(&format!(
            "<RadAlarm><RadAlarmCategoryCode>{kind}</RadAlarmCategoryCode></RadAlarm>"
        ))
    };
    let fault = |kind| with_n42(&format!("<Fault><FaultSeverityCode>{kind}</FaultSeverityCode></Fault>"));
    let with_tag = |from, to| last_record(LOG, &quiet(0).replace(from, to));
    for (record, expected) in [
        (with_tag("GS", "GA"), "PORTAL_GAMMA_ALARM"),
        (with_tag("NS", "NA"), "PORTAL_ALARM"),
        (with_tag("S,", "A,"), "PORTAL_ALARM"),
        (with_tag("GB", "GL"), "DEVICE_FAULT"),
        (alarm("Gamma"), "PORTAL_GAMMA_ALARM"),
        (alarm("Neutron"), "PORTAL_ALARM"),
        (fault("Error"), "DEVICE_FAULT"),
        (fault("Warning"), ""),
    ] {
        let unobserved = v1::ScanRecord {
            observations: None,
            ..record
        };
        let scan = intake(&unobserved);
        assert_eq!(codes(&scan), expected);
        assert!(scan.clues.span.after_ms >= 5_000);
    }
}

#[test]
fn observations_are_signed_apart_from_their_record() {
    let mut record = last_record(LOG, &quiet(0));
    let original = decode_record(record.clone()).unwrap();
    record.observations.as_mut().unwrap().clock_offset_ms = 1;
    let changed = decode_record(record).unwrap();
    assert_eq!(original.signed_bytes(), changed.signed_bytes());
    assert_ne!(original.signed_observations(), changed.signed_observations());
}

#[test]
fn unflagged_faults_are_found() {
    for (text, expected) in [
        (quiet(0), ""),
        (pass_with(0, 400, |index| 1_600 + index / 8), "portal-counts-stuck"),
        (quiet(0).replace(&line("NB", 2, -1), ""), ""),
        (
            quiet(0)
                .replace(&line("NB", 2, -1), "")
                .replace(&line("NS", 2, 4), &line("NS", 40, 4)),
            "portal-neutron-burst",
        ),
        (line("GS", 0, 0) + "GX\n", "portal-counts-low"),
        (pass_with(0, 2_400, |index| 70 + index % 7), "portal-counts-low"),
        (pass_with(0, 400, |index| 900_000 + index), ""),
        (pass_with(0, 10, |index| index % 4), "portal-background-implausible"),
        (
            pass_with(0, 40_000, |index| 8_000 + index),
            "portal-background-implausible",
        ),
        (pass_with(0, 400, |_| 75), "portal-counts-stuck"),
        (
            pass_with(0, 400, |index| if index < 10 { 70 + index } else { 0 }),
            "portal-counts-low",
        ),
        (line("GB", 400, -5).repeat(60) + &quiet(0), "portal-background-stuck"),
        (
            quiet(0) + &quiet(60).replace("2,2,2,2", "0,0,0,0"),
            "portal-neutrons-stopped",
        ),
        (
            quiet(0).replace("GX", &(line("GS", 80, 8) + "GX")),
            "portal-pass-incomplete",
        ),
        (
            quiet(0).replace("GX", &(line("GS", 80, 20) + "GX")),
            "portal-pass-incomplete",
        ),
        (
            quiet(0).replace("GX", &(line("NH", 80, 4) + "GX")),
            "portal-reports-fault",
        ),
    ] {
        assert_eq!(detail_ids(&intake(&last_record(LOG, &text))), expected);
    }
}

#[test]
fn a_pass_that_could_have_missed_a_source_is_faulty_from_version_8() {
    let mut driver = LedgerDriver::at_version(Version::NEWEST);
    let first = intake(&last_record(LOG, &quiet(0)));
    let (scanner, equipment) = (first.origin.scanner().unwrap().clone(), first.named.clone());
    let install = ScanCommand::Install {
        spec: ScannerSpec {
            id: scanner.clone(),
            terminal: "east".parse().unwrap(),
            public_key: None,
            quiet_ms: 0,
        },
        lane: None,
        sensors: vec![Modality::Radiation],
        offset_ms: None,
        window_ms: None,
    };
    let open = ScanCommand::OpenVisit {
        scanner,
        equipment: equipment.clone(),
    };
    for command in [install, open] {
        driver.send_external("admin", ExternalBody::Scan(command)).unwrap();
    }
    let receive = ScanCommand::Receive {
        inspection: driver.ledger.open_inspection(&equipment).unwrap().no,
        equipment: equipment.clone(),
        scan: first.into(),
        numbers: vec![equipment],
        same_plate: Vec::new(),
    };
    driver.send_external("admin", ExternalBody::Scan(receive)).unwrap();

    let samples = |count: i64| String::from_iter((0..count).map(|index| line("GS", 70 + index % 7, index / 5)));
    let gamma_only = |count| line("GB", 400, -1) + &samples(count) + "GX\n";
    for (text, expected) in [
        (pass_with(0, 2_400, |index| 420 + index % 7), "portal-background-raised"),
        // Rain, and the shadow of a dense load.
        (pass_with(0, 800, |index| 140 + index % 7), ""),
        (pass_with(0, 400, |index| 40 + index % 7), ""),
        (quiet(0).replace("2,2,2,2", "0,0,0,0"), "portal-neutrons-silent"),
        (quiet(0).replace("2,2,2,2", "2,0,2,0"), ""),
        (
            quiet(0).replace("NB,2", "NB,5").replace("NS,2", "NS,0"),
            "portal-neutrons-stopped",
        ),
        (gamma_only(25), ""),
        (gamma_only(5), "portal-pass-short"),
        // The last record of a split pass has two samples.
        (gamma_only(362), ""),
    ] {
        let record = last_record(LOG, &text);
        assert_eq!(detail_ids(&intake_by(&driver.ledger, &record)), expected, "{text}");
        let earlier = intake_by(&LedgerDriver::at_version(Version::V7).ledger, &record);
        assert_eq!((&*detail_ids(&earlier), earlier.background_rate), ("", None));
    }
}

#[test]
fn a_gamma_only_portal_may_log_zeros_for_neutrons() {
    let scans = Fixture::following("gamma_only = true", "").append_at(4, &quiet(0).replace("2,2,2,2", "0,0,0,0"));
    assert_eq!(Vec::from_iter(scans.iter().map(codes)), [""]);
}

#[test]
fn faulty_pass_is_inconclusive_keeps_its_alarm_and_follows_from_its_readings() {
    for (text, has_source) in [(quiet(0), false), (pass_with(0, 400, |index| 500 + index), true)] {
        let record = last_record(LOG, &text.replace("GB", "GH"));
        let scan = intake(&record);
        let subject = ScanSubject {
            declared: DeclaredContainer {
                manifest: &Default::default(),
                equipment: &scan.named,
            },
            neighbour: None,
            position: 0,
            containers: 1,
            policy: &Policy::initial(),
            images: &Default::default(),
            at: scan.captured_at,
        };
        let originals = Originals::read(&[(0, FileKind::Portal, &record.files[0].content)], scan.setup);
        let mut result = originals.measure(&subject).remove(0);
        result.apply_device_fault(&scan);
        let step = result.evidence.final_step().unwrap();
        assert_eq!(
            (step.ability, step.weights.0.iter().any(|weight| *weight != 0)),
            (DetectionCapability::Shielded, has_source)
        );
        let derived = sensor_evidence(
            Modality::Radiation,
            with_sample_numbers(&result.readings),
            subject.declared,
            subject.images,
            subject.at,
        );
        assert_eq!(derived, Some(result.evidence));
    }
}

#[test]
fn recorded_portal_days_show_no_fault() {
    for (name, expected) in [("S2-C0-NONE", ""), ("S2-C3-NORM2", "PORTAL_GAMMA_ALARM")] {
        let Some(text) = portcullis_test_support::read_external_xz(&format!("portal-rapiscan/{name}.csv.xz")) else {
            return;
        };
        let mut fixture = Fixture::new("", 0);
        fixture.append(LOG, text);
        assert_eq!(Vec::from_iter(fixture.scans().iter().map(codes)), [expected; 25]);
        assert_eq!(fixture.folder.unread_to_report, 0);
    }
}

#[test]
fn portal_clock_is_corrected_across_a_restart_until_it_is_right() {
    for (offset_s, before_ms) in [(180, 0), (-180, 180_000), (3_600, 0), (-3_600, 0), (-19_800, 0)] {
        let mut fixture = Fixture::following("", "");
        fixture.log_backgrounds(offset_s);
        let scan = fixture.append_at(44, &quiet(40 + offset_s)).remove(0);
        assert_eq!(
            (scan.captured_at.0, scan.clues.span.before_ms, &*codes(&scan)),
            (at(40), before_ms, "CLOCK_OFF")
        );
        fixture.restart();
        let backlog = fixture.append_at(904, &(quiet(100 + offset_s) + &quiet(900 + offset_s)));
        assert_eq!(
            Vec::from_iter(backlog.iter().map(|scan| scan.captured_at.0)),
            [at(100), at(900)]
        );
        let scan = fixture.append_at(1_004, &quiet(1_000)).remove(0);
        assert_eq!((scan.captured_at.0, &*codes(&scan)), (at(1_000), ""));
    }
}

#[test]
fn first_ticket_is_corrected_if_ahead_in_another_zone_or_on_the_portals_clock() {
    for (offset_s, portal_offset_s) in [(0, 0), (180, 0), (-7_200, 0), (-180, -180), (0, -180)] {
        let (mut portal, mut scale) = (Fixture::following("", ""), Fixture::following(SCALE, HEADER));
        (scale.scanner.name, scale.scanner.clock_offsets) =
            ("scale".to_owned(), Arc::clone(&portal.scanner.clock_offsets));
        portal.log_backgrounds(portal_offset_s);
        let scan = scale.append_at(40, &ticket(40 + offset_s)).remove(0);
        assert_eq!(
            (scan.captured_at.0, scan.clues.span, scan.clues.payload_kg),
            (at(40), Default::default(), Some(24_900))
        );
    }
}

#[test]
fn only_a_steady_lag_is_an_offset() {
    for (lags_s, correct_clock, offset_s) in [
        ([300; 3], true, 300),
        ([300; 3], false, 0),
        ([60; 3], true, 0),
        ([900, 600, 300], true, 0),
        ([4_200, 3_900, 3_600], true, 0),
    ] {
        let mut scale = Fixture::following(SCALE, HEADER);
        scale.scanner.correct_clock = correct_clock;
        for (index, second) in [0, 100, 200].into_iter().enumerate() {
            let stated = second - lags_s[index];
            let scan = scale.append_at(second, &ticket(stated)).remove(0);
            assert_eq!(
                scan.captured_at.0,
                at(stated + if index == 2 { offset_s } else { 0 }),
                "{lags_s:?}"
            );
        }
    }
}

#[test]
fn image_and_alarm_from_one_fast_computer_stay_together() {
    let (mut portal, mut x_ray) = (Fixture::new("", 0), Fixture::new("", 0));
    let started_ms = time::now();
    let ahead_ms = started_ms + 180_000;
    portal.append(
        LOG,
        quiet((ahead_ms.cast_signed() - at(4).cast_signed()) / 1000).replace("GS", "GA"),
    );
    x_ray.append("a.png", "image");
    let image = fs::File::open(x_ray.scanner.folder.join("a.png")).unwrap();
    image
        .set_modified(UNIX_EPOCH + Duration::from_millis(ahead_ms))
        .unwrap();
    for captured in [portal.scans()[0].captured_at.0, captured_at_ms(&x_ray.poll()[0])] {
        assert!((started_ms - 5_000..=time::now()).contains(&captured));
    }
}

#[test]
fn rotated_log_is_followed_with_or_without_leading_zeros() {
    for zeros in [0, 40_001] {
        for (mapping, before, after, expected) in [
            ("", quiet(-104), quiet(0).replace("NS", "NA"), "PORTAL_ALARM"),
            (SCALE, HEADER.to_owned() + &ticket(-100), ticket(0), ""),
        ] {
            let mut fixture = Fixture::following(mapping, &before);
            fixture.log().set_len(0).unwrap();
            assert!(fixture.poll().is_empty());
            fixture.log().set_len(zeros).unwrap();
            assert_eq!(
                Vec::from_iter(fixture.append_at(4, &after).iter().map(codes)),
                [expected]
            );
            assert_eq!(fixture.folder.unread_to_report, 0);
        }
    }
}

#[test]
fn log_that_stops_being_readable_is_reported_once() {
    for is_replaced in [false, true] {
        let mut fixture = Fixture::following("", &quiet(-104));
        if is_replaced {
            fixture.log().set_len(0).unwrap();
        }
        for second in 0..3 {
            fixture.append_at(second, &"unknown format\n".repeat(20));
        }
        assert_eq!(fixture.folder.unread_to_report, 1);
    }
}

#[test]
fn gap_is_reported_and_its_alarm_is_read_once_filled() {
    let (first, alarm) = (quiet(-104), quiet(0).replace("GS", "GA"));
    let mut fixture = Fixture::following("", &first);
    let scans = fixture.append_at(64, &("\0".repeat(alarm.len()) + &quiet(60)));
    assert_eq!(
        (&*codes(&scans[0]), fixture.folder.unread_to_report),
        ("DEVICE_FAULT", 1)
    );
    fixture
        .log()
        .write_all_at(alarm.as_bytes(), first.len() as u64)
        .unwrap();
    assert_eq!(
        Vec::from_iter(fixture.append_at(64, "").iter().map(codes)),
        ["PORTAL_GAMMA_ALARM"]
    );
}

#[test]
fn compressed_log_yields_only_undelivered_records() {
    let mut fixture = Fixture::following("", &quiet(-104));
    for (name, text, count) in [
        ("a.txt.gz", quiet(-104), 0),
        ("a.log.1.gz", quiet(-104) + &quiet(-90), 1),
    ] {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(text.as_bytes()).unwrap();
        fixture.append(name, encoder.finish().unwrap());
        assert_eq!((fixture.poll().len(), fixture.folder.unread_to_report), (count, 0));
    }
}

#[test]
fn row_without_a_time_lies_between_the_previous_row_and_the_write() {
    let scans = Fixture::following(SCALE, HEADER).append_at(200, &format!("{}??,39900\n{}", ticket(0), ticket(199)));
    assert_eq!(
        (scans[1].captured_at.0, scans[1].clues.span.before_ms),
        (at(200), 200_000)
    );
}

#[test]
#[ignore = "slow: scanners"]
fn large_table_of_old_rows_is_left_out() {
    let mut fixture = Fixture::new(SCALE, at(1));
    fixture.append(LOG, HEADER.to_owned() + &ticket(0).repeat(60_000));
    assert!(fixture.poll().is_empty());
}

#[test]
fn table_with_other_columns_does_not_inherit_the_header() {
    let mut fixture = Fixture::following(SCALE, HEADER);
    fixture.log().set_len(0).unwrap();
    assert!(fixture.append_at(0, &format!("Time,Net\n{}", ticket(0))).is_empty());
    assert_eq!(fixture.folder.unread_to_report, 1);
}

#[test]
fn only_a_portal_confirms_the_offset_of_a_slow_writer() {
    for (is_from_log, before_ms) in [(true, 0), (false, 300_000)] {
        let mut scale = Fixture::following(SCALE, HEADER);
        scale
            .scanner
            .clock_offsets
            .lock()
            .unwrap()
            .insert("other".to_owned(), (-300_000, is_from_log));
        let scan = scale.append_at(70, &ticket(-300)).remove(0);
        assert_eq!((scan.captured_at.0, scan.clues.span.before_ms), (at(0), before_ms));
    }
}

#[test]
fn stored_offset_outlasts_a_backlog_but_not_a_new_time_zone() {
    for (zone, expected) in [("UTC", 100), ("Europe/London", 3_700)] {
        let mut scale = Fixture::following(SCALE, HEADER);
        scale.append_at(0, &ticket(3_600));
        scale.scanner.mapping = Some(Mapping::parse(&SCALE.replace("UTC", zone)).unwrap());
        scale.restart();
        assert_eq!(scale.append_at(3_700, &ticket(3_700))[0].captured_at.0, at(expected));
    }
}

#[test]
fn table_without_a_header_takes_that_of_its_rotated_copy() {
    let mut fixture = Fixture::new(SCALE, 0);
    fixture.append("device.log.1", HEADER);
    fixture.append(LOG, ticket(0));
    assert_eq!(fixture.scans()[0].clues.payload_kg, Some(24_900));
}

#[test]
fn log_without_readable_times_keeps_its_alarm() {
    assert_eq!(
        last_record(LOG, "NA,60,60,60,60,????\nGX\n").alarms,
        ["the portal's neutron alarm"]
    );
}

#[test]
fn ticket_that_is_older_than_the_previous_one_lasts_until_it_was_written() {
    for (stated, after_ms) in [(115, 0), (105, 0), (70, 45_000), (-500, 0)] {
        let mut scale = Fixture::following(SCALE, HEADER);
        scale.append_at(100, &ticket(100));
        let scan = scale.append_at(115, &ticket(stated)).remove(0);
        assert_eq!((scan.captured_at.0, scan.clues.span.after_ms), (at(stated), after_ms));
    }
}

#[test]
fn third_equal_weighing_is_a_fault_unless_its_row_is_only_doubled() {
    let mut scale = Fixture::following(SCALE, HEADER);
    for (second, kg, expected) in [
        (0, "39900", ""),
        (60, "39900", ""),
        (60, "39900", ""),
        (120, "39900", "DEVICE_FAULT"),
        (180, "39920", ""),
    ] {
        let scans = scale.append_at(second, &ticket(second).replace("39900", kg));
        assert_eq!(codes(&scans[0]), expected, "at {second} s");
    }
}
