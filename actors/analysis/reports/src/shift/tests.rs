use jiff::tz::TimeZone;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ActorBody, ExternalBody, ScanCommand};
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::evidence::{Modality, ReadingRange, Weights};
use portcullis_domain::id::{CommandNo, Digest, EntryNo, InspectionNo, LaneId, Timestamp};
use portcullis_domain::lane::LaneSpec;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::Policy;
use portcullis_domain::scan::{Analysis, Origin, Scan, ScannerSpec};
use portcullis_domain::schedule::CallUpWindow;
use portcullis_domain::version::Version;
use portcullis_driver::{LedgerDriver, build};

use super::{Settings, Span, report};
use crate::document::{Cell, Document};
use crate::facts::TrackedInspection;
use crate::kpi;
use crate::period::{DAY_MS, HOUR_MS, Period};
use crate::source::MemorySource;

const LANE: LaneId = LaneId(1);
const MINUTE_MS: u64 = 60_000;
/// 06:00 in Berlin on 1 January 2026.
const SHIFT_START: Timestamp = Timestamp(1_767_225_600_000 + 5 * HOUR_MS);

fn minute(minutes: u64) -> Timestamp {
    SHIFT_START.plus_millis(minutes * MINUTE_MS)
}

fn berlin() -> Settings {
    Settings {
        time_zone: TimeZone::get("Europe/Berlin").unwrap(),
        shift_hours: 8,
        start_hour: 6,
        terminals: None,
    }
}

/// A port with lane 1 at terminal T1 and lane 2 at T2.
struct Port(LedgerDriver);

impl Port {
    fn new() -> Self {
        let mut driver = LedgerDriver::default();
        driver.tick_ms = 0;
        driver
            .bootstrap(build::CLUSTER, Policy::initial(), Version::NEWEST)
            .unwrap();
        let mut sensors = Vec::from_iter(Policy::initial().required.iter().map(|required| required.modality));
        sensors.retain(|sensor| sensor.is_measured());
        let lanes = [(LANE, "T1"), (LaneId(2), "T2")].map(|(id, terminal)| build::lane(id, terminal, &sensors));
        driver.install_lanes(lanes).unwrap();
        Self(driver)
    }

    fn place(&mut self, key: ActorKey) {
        self.0.send_as_leader(build::placements([key]).last().unwrap()).unwrap();
    }

    fn queue(&mut self, number: u64, at: Timestamp, due_at: Option<Timestamp>) -> InspectionNo {
        self.0.now = at;
        let equipment = format!("TEST{number:07}").parse().unwrap();
        let mut announcement = build::announcement(equipment, "T1", build::coffee());
        announcement.due_at = due_at;
        let no = self.0.announce(announcement).unwrap();
        self.0.record_manifest_weights(no, Weights::default()).unwrap();
        no
    }

    /// Makes a pass of one minute.
    fn pass(&mut self, inspection: InspectionNo, at: Timestamp, has_readings: bool) {
        self.0.now = at;
        let started = match self.0.inspection(inspection).is_waiting() {
            true => self.0.start_pass(inspection, LANE),
            false => self
                .0
                .send_as_actor(ActorKey::Lane(LANE), ActorBody::StartPass { inspection }),
        };
        started.unwrap();
        self.0.now = at.plus_millis(MINUTE_MS);
        let mut evidence = self.0.sensor_evidence(LANE, Weights::default());
        evidence.retain(|_| has_readings);
        self.0.finish_pass(inspection, LANE, evidence).unwrap();
        self.0.conclude(inspection).unwrap();
    }

    /// Submits a record of an installed scanner.
    fn record(&mut self, inspection: InspectionNo, scanner: &str, sensor: Modality, captured_at: Timestamp) {
        let (case, id) = (
            self.0.inspection(inspection),
            Digest::of(format!("{inspection} {scanner}").as_bytes()),
        );
        let scan = Scan {
            id,
            revision: id,
            origin: Origin::Scanner {
                id: scanner.parse().unwrap(),
                signed: false,
            },
            clues: Default::default(),
            copy_clues: Default::default(),
            background_rate: None,
            limited_to: None,
            captured_at,
            named: case.equipment.clone(),
            position: 0,
            containers: 1,
            setup: Default::default(),
            fingerprint: None,
            files: Vec::new(),
            record: None,
            names: Vec::new(),
            findings: Vec::new(),
        };
        let mut evidence = build::evidence(sensor, captured_at, Weights::default());
        evidence.readings = Some(ReadingRange {
            device: scanner.parse().unwrap(),
            ..build::reading(LANE, sensor, self.0.commands_sent())
        });
        let record = ScanCommand::Record {
            inspection,
            equipment: case.equipment.clone(),
            scan: scan.into(),
            analysis: Analysis {
                evidence: vec![evidence],
                manifest: case.manifest_digest(),
            },
        };
        self.0.send_external("gateway", ExternalBody::Scan(record)).unwrap();
    }

    fn switch(&mut self, at: Timestamp, open: bool, reason: &str) {
        self.0.now = at;
        let (lane, reason) = (LANE, reason.to_owned());
        self.0
            .send_external("ana", ExternalBody::SwitchLane { lane, open, reason })
            .unwrap();
    }

    /// Logs an event that the leader or the scheduler would.
    fn log(&mut self, at: Timestamp, event: Event) {
        self.0.leaves.push(Leaf {
            number: CommandNo(0),
            at,
            actor: Actor::Cluster,
            event,
            salt: None,
        });
    }

    fn source(&self) -> MemorySource {
        MemorySource::from_log(self.0.leaves.clone())
    }

    fn report(&self, now: Timestamp) -> Document {
        report(&self.source(), Span::Latest, &berlin(), now).unwrap()
    }
}

#[track_caller]
fn numbers<const N: usize>(document: &Document, section: &str, row: &str, columns: [&str; N]) -> [f64; N] {
    columns.map(|column| match document.cell(section, row, column) {
        Some(Cell::Count(count)) => *count as f64,
        Some(Cell::Measure(measure)) => measure.value,
        other => panic!("{section} {row} {column}: {other:?}"),
    })
}

fn text(document: &Document, section: &str, row: &str, column: &str) -> String {
    match document.cell(section, row, column) {
        Some(Cell::Text(text)) => text.clone(),
        other => panic!("{section} {row} {column}: {other:?}"),
    }
}

/// 30 containers wait from 06:00, and are due at 07:30. The lane takes one every four minutes, except during
/// maintenance from 07:00 to 08:00. The 20th pass gives no reading, and the last five still wait at 14:00.
fn shift_with_maintenance() -> Port {
    let mut port = Port::new();
    let queue = Vec::from_iter((0..30).map(|number| port.queue(number, minute(0), Some(minute(90)))));
    for (turn, no) in (0..15).zip(&queue) {
        port.pass(*no, minute(1 + 4 * turn), true);
    }
    port.switch(minute(60), false, "new tube");
    port.switch(minute(120), true, "done");
    for (turn, no) in (0..10).zip(&queue[15..]) {
        port.pass(*no, minute(121 + 4 * turn), turn != 4);
    }
    port
}

#[test]
fn the_handover_shows_the_queue_the_missed_deadlines_the_closure_and_the_rate() {
    let document = shift_with_maintenance().report(minute(8 * 60 + 5));
    assert_eq!((document.from, document.until), (minute(0), minute(8 * 60)));
    let flow = ["joined", "scans", "longest_queue", "waiting"];
    for (section, row, expected) in [
        ("hours:T1", "2026-01-01T05:00Z", [30.0, 15.0, 30.0, 15.0]),
        ("hours:T1", "2026-01-01T06:00Z", [0.0, 0.0, 15.0, 15.0]),
        ("hours:T1", "2026-01-01T07:00Z", [0.0, 9.0, 15.0, 5.0]),
        ("terminals", "terminal:T1", [30.0, 24.0, 30.0, 5.0]),
        ("terminals", "terminal:T2", [0.0; 4]),
        ("terminals", "total", [30.0, 24.0, 30.0, 5.0]),
    ] {
        assert_eq!(numbers(&document, section, row, flow), expected, "{row}");
    }
    assert_eq!(document.sections[1].rows[0].title, "2026-01-01 06:00");
    assert_eq!(
        numbers(&document, "terminals", "total", ["missed", "deadlines"]),
        [15.0, 30.0]
    );
    assert_eq!(document.sections.last().unwrap().rows.len(), 15);
    // The pass takes one minute, but the cycle four.
    let lane = numbers(
        &document,
        "lanes",
        "lane-1",
        ["availability", "scans", "without_reading", "rate"],
    );
    assert_eq!(lane, [7.0 / 8.0, 24.0, 1.0, 15.0]);
    let closure = ["from", "until", "by", "reason"].map(|column| text(&document, "closures", "lane-1:1", column));
    assert_eq!(closure, ["2026-01-01 07:00", "2026-01-01 08:00", "ana", "new tube"]);
}

#[test]
fn a_pass_without_a_reading_is_no_scan_in_the_key_figures() {
    let request = kpi::Request {
        period: Period::last_days(1, minute(600)),
        lanes: Default::default(),
        comparison: None,
    };
    let document = kpi::report(&shift_with_maintenance().source(), &request, None, minute(600)).unwrap();
    assert_eq!(numbers(&document, "counts", "scanned", ["value"]), [24.0]);
}

#[test]
fn containers_of_an_earlier_shift_still_wait_and_pass_the_terminals_standard() {
    let mut port = shift_with_maintenance();
    let (terminal, standard_ms) = ("T1".parse().unwrap(), 10 * HOUR_MS);
    port.log(minute(500), Event::ServiceStandardSet { terminal, standard_ms });
    let document = port.report(minute(12 * 60));
    let columns = ["joined", "waiting", "missed", "past_standard"];
    assert_eq!(
        numbers(&document, "terminals", "terminal:T1", columns),
        [0.0, 5.0, 0.0, 5.0]
    );
    assert_eq!(document.cell("closures", "lane-1:1", "from"), None);
}

#[test]
fn a_call_up_is_measured_against_its_first_window() {
    let mut port = Port::new();
    let [kept, moved, short_wait] = [1, 2, 3].map(|number| port.queue(number, minute(0), None));
    for (inspection, from) in [(kept, 60), (moved, 70), (moved, 130)] {
        let window = Some(CallUpWindow {
            from: minute(from),
            until: minute(from + 20),
        });
        let equipment = port.0.inspection(inspection).equipment.clone();
        port.log(
            minute(1),
            Event::CallUpWindowSet {
                inspection,
                equipment,
                window,
            },
        );
    }
    let scheduler = ActorKey::Scheduler("T1".parse().unwrap());
    port.place(scheduler.clone());
    for (inspection, at) in [(short_wait, 5), (kept, 65), (moved, 135)] {
        port.0.now = minute(at);
        let call_up = ActorBody::Assign {
            inspection,
            expect: port.0.inspection(inspection).version,
            lane: LANE,
            lane_epoch: port.0.ledger.placement(&ActorKey::Lane(LANE)).unwrap().epoch,
        };
        port.0.send_as_actor(scheduler.clone(), call_up).unwrap();
        port.pass(inspection, minute(at + 1), true);
    }
    let document = port.report(minute(200));
    let Some(Cell::Measure(share)) = document.cell("terminals", "total", "in_window") else {
        panic!("{document:?}")
    };
    assert_eq!((share.events, share.total), (Some(1), Some(2)));
}

#[test]
fn a_lane_that_cannot_take_work_or_follows_its_calendar_is_unavailable() {
    let mut port = Port::new();
    let alarm = AlarmKey::Unable(LANE);
    let raised = Event::AlarmRaised {
        alarm: alarm.clone(),
        detail: "no weighbridge".to_owned(),
        facts: None,
    };
    port.log(minute(60), raised);
    port.log(minute(120), Event::AlarmCleared { alarm });
    let (lane, open, reason) = (LANE, false, "cleaning".to_owned());
    port.log(minute(420), Event::LaneSwitched { lane, open, reason });
    let document = port.report(minute(485));
    assert_eq!(numbers(&document, "lanes", "lane-1", ["availability"]), [0.75]);
    assert_eq!(
        text(&document, "closures", "lane-1:1", "reason"),
        "Alarm: no weighbridge"
    );
    let closure = ["until", "by", "reason"].map(|column| text(&document, "closures", "lane-1:2", column));
    assert_eq!(closure, ["not ended", "calendar", "cleaning"]);
}

#[test]
fn a_terminals_operator_sees_no_other_terminal() {
    let settings = Settings {
        terminals: Some(["T2".parse().unwrap()].into()),
        ..berlin()
    };
    let document = report(&shift_with_maintenance().source(), Span::Latest, &settings, minute(400)).unwrap();
    let all = format!("{document:?}");
    assert!(
        all.contains("lane-2") && !all.contains(":T1") && !all.contains("lane-1"),
        "{all}"
    );
}

#[test]
fn resuming_from_a_stored_row_gives_the_same_waits_and_passes() {
    let port = shift_with_maintenance();
    for (no, expected) in port.source().rows {
        let leaves = (0..).map(EntryNo).zip(port.0.leaves.iter().cloned());
        let mut leaves = leaves.filter(|(_, leaf)| leaf.event.subjects().inspections.contains(&no));
        let (entry, first) = leaves.next().unwrap();
        let mut tracked = TrackedInspection::open(entry, first).unwrap();
        for (entry, leaf) in leaves {
            tracked = TrackedInspection::resume(tracked.case.clone(), tracked.facts());
            tracked.advance(entry, leaf);
        }
        assert_eq!(tracked.facts().unwrap().lane_use, expected.lane_use);
    }
}

#[test]
fn a_lane_of_installed_scanners_has_one_scan_for_the_records_of_each_pass() {
    let (mut port, lane) = (Port::new(), LaneId(3));
    let devices = [("portal", Modality::Radiation), ("xray", Modality::Radiography)];
    let spec = LaneSpec {
        devices: Vec::new(),
        ..build::lane(lane, "T1", &[])
    };
    port.0.send_external("ana", ExternalBody::DefineLane(spec)).unwrap();
    port.place(ActorKey::Lane(lane));
    for (name, sensor) in devices {
        let spec = ScannerSpec {
            id: name.parse().unwrap(),
            terminal: "T1".parse().unwrap(),
            public_key: None,
            quiet_ms: 0,
        };
        let install = ScanCommand::Install {
            spec,
            lane: Some(lane),
            sensors: vec![sensor],
            offset_ms: None,
            window_ms: None,
        };
        port.0.send_external("ana", ExternalBody::Scan(install)).unwrap();
    }
    let queue = Vec::from_iter((0..10).map(|number| port.queue(number, minute(0), Some(minute(20)))));
    // The files arrive an hour late, which does not make the containers late.
    port.0.now = minute(90);
    for (turn, no) in (1..=8).zip(&queue) {
        for (name, sensor) in devices {
            port.record(*no, name, sensor, minute(3 * turn));
        }
    }
    let document = port.report(minute(100));
    assert_eq!(
        numbers(&document, "lanes", "lane-3", ["availability", "scans", "rate"]),
        [1.0, 8.0, 20.0]
    );
    assert_eq!(
        numbers(&document, "hours:T1", "2026-01-01T05:00Z", ["scans", "waiting"]),
        [8.0, 2.0]
    );
    assert_eq!(numbers(&document, "terminals", "total", ["missed"]), [4.0]);
}

#[test]
fn shifts_follow_local_time_and_a_period_has_at_most_31_days() {
    let source = Port::new().source();
    let hours = |span, now| report(&source, span, &berlin(), now).map(|document| document.sections[1].rows.len());
    // The night shift that ends at 06:00 on 29 March has seven hours.
    let end_of_night = Timestamp(SHIFT_START.0 + 87 * DAY_MS - HOUR_MS);
    assert_eq!(hours(Span::Latest, end_of_night.plus_millis(MINUTE_MS)).unwrap(), 7);
    assert_eq!(
        hours(Span::Latest, end_of_night.plus_millis(90 * MINUTE_MS)).unwrap(),
        2
    );
    assert_eq!(hours(Span::Until(minute(0)), end_of_night).unwrap(), 8);
    let too_long = hours(Span::Period(Period::last_days(32, end_of_night)), end_of_night);
    assert!(too_long.unwrap_err().to_string().contains("at most 31 days"));
}
