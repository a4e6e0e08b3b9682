//! The metrics and traces of a port with lane 1 at terminal T1 and lane 2 at T2.

use std::collections::BTreeSet;

use portcullis_config::PortClock;
use portcullis_domain::evidence::{Modality, Weights};
use portcullis_domain::id::{DeviceId, EntryNo, InspectionNo, LaneId};
use portcullis_domain::lane::DeviceKind;
use portcullis_domain::policy::Policy;
use portcullis_driver::{LedgerDriver, Version, build};
use portcullis_ledger::IsAbsent;

use super::labels::SiteLabels;
use super::lane_gauges::LaneGauges;
use super::metric::{TextFormat, render};
use super::port::{PortMetrics, ResultCase};
use super::trace::{InspectionTracer, NodesByEpoch, ScanOrigins, Span};

const LANE: LaneId = LaneId(1);
const MINUTE_MS: u64 = 60_000;
const TRACER: InspectionTracer = InspectionTracer {
    cluster: build::CLUSTER,
    clock: PortClock::REAL,
    releases_percent: 100,
};

struct Port {
    driver: LedgerDriver,
    counted: PortMetrics,
    /// The number of leaves that `counted` has seen.
    seen: usize,
}

fn sensors() -> Vec<Modality> {
    let required = Vec::from_iter(Policy::initial().required.iter().map(|required| required.modality));
    Vec::from_iter(BTreeSet::from_iter(
        required.into_iter().filter(|one| one.is_measured()),
    ))
}

impl Port {
    fn new() -> Self {
        Self::with_lanes(2)
    }

    /// Puts all lanes but the first at T2.
    fn with_lanes(count: u32) -> Self {
        let mut driver = LedgerDriver::default();
        driver.tick_ms = 0;
        driver
            .bootstrap(build::CLUSTER, Policy::initial(), Version::NEWEST)
            .unwrap();
        let lanes = (1..=count).map(|id| build::lane(LaneId(id), if id == 1 { "T1" } else { "T2" }, &sensors()));
        driver.install_lanes(lanes).unwrap();
        Self {
            driver,
            counted: PortMetrics::new(None),
            seen: 0,
        }
    }

    fn queue(&mut self, number: u64, terminal: &str, due_in_minutes: u64) -> InspectionNo {
        let equipment = format!("TEST{number:07}").parse().unwrap();
        let mut announcement = build::announcement(equipment, terminal, build::coffee());
        announcement.due_at = Some(self.driver.now.plus_millis(due_in_minutes * MINUTE_MS));
        let no = self.driver.announce(announcement).unwrap();
        self.driver.record_manifest_weights(no, Weights::default()).unwrap();
        no
    }

    fn wait(&mut self, minutes: u64) {
        self.driver.now = self.driver.now.plus_millis(minutes * MINUTE_MS);
    }

    /// Makes a pass of one minute through lane 1, in which only the `working` sensors measure.
    fn pass(&mut self, no: InspectionNo, working: &[Modality]) {
        self.driver.start_pass(no, LANE).unwrap();
        self.wait(1);
        let mut evidence = self.driver.sensor_evidence(LANE, Weights::default());
        evidence.retain(|item| working.contains(&item.modality));
        self.driver.finish_pass(no, LANE, evidence).unwrap();
        self.driver.conclude(no).unwrap();
    }

    fn scrape(&mut self, is_absent: IsAbsent<'_>) -> String {
        let ledger = &self.driver.ledger;
        for leaf in self.driver.leaves.iter().skip(self.seen) {
            self.counted.record(leaf, ResultCase::of(leaf, ledger));
        }
        self.seen = self.driver.leaves.len();
        let labels = SiteLabels::new(ledger);
        let gauges = LaneGauges {
            ledger,
            labels: &labels,
            now: self.driver.now,
            is_absent,
        };
        let metrics = [gauges.metrics(), self.counted.metrics(ledger, &labels)].concat();
        render(&metrics, TextFormat::Plain)
    }

    fn trace(&self, no: InspectionNo) -> Vec<Span> {
        let own = self
            .driver
            .leaves
            .iter()
            .filter(|leaf| leaf.event.subjects().inspections.contains(&no));
        let mut entries = Vec::from_iter((0..).map(EntryNo).zip(own.cloned()));
        let concluded = entries.iter().position(|(_, leaf)| leaf.event.kind() == "concluded");
        entries.truncate(concluded.unwrap() + 1);
        TRACER.new_spans(&entries, &ScanOrigins::new(), &NodesByEpoch::new(), &self.driver.ledger)
    }
}

#[track_caller]
fn assert_samples(page: &str, samples: &[&str]) {
    for sample in samples {
        let line = format!("portcullis_{sample}");
        assert!(page.lines().any(|found| found == line), "no {line} in\n{page}");
    }
}

#[test]
fn queues_scans_waits_and_deadlines_belong_to_their_terminal_and_lane() {
    let mut port = Port::new();
    let [late, punctual, _overdue, _waiting] =
        [(1, 5), (2, 60), (3, 5), (4, 60)].map(|(number, due)| port.queue(number, "T1", due));
    port.wait(10);
    port.pass(late, &sensors());
    port.pass(punctual, &sensors());
    assert_samples(
        &port.scrape(&|_, _| false),
        &[
            r#"terminal_waiting{terminal="T1"} 2"#,
            r#"terminal_waiting{terminal="T2"} 0"#,
            r#"terminal_overdue{terminal="T1"} 1"#,
            r#"terminal_oldest_queued_seconds{terminal="T1"} 720"#,
            r#"lane_scans_total{terminal="T1",lane="1"} 2"#,
            r#"lane_scans_total{terminal="T2",lane="2"} 0"#,
            r#"lane_deadlines_missed_total{terminal="T1",lane="1"} 1"#,
            r#"lane_wait_seconds_sum{terminal="T1",lane="1"} 1260"#,
        ],
    );
}

#[test]
fn a_pass_without_a_reading_is_no_scan_and_its_checks_name_the_terminal() {
    let mut port = Port::new();
    let no = port.queue(1, "T1", 60);
    port.pass(no, &[]);
    let page = port.scrape(&|_, _| false);
    assert_samples(&page, &[r#"lane_scans_total{terminal="T1",lane="1"} 0"#]);
    let mut checks = page
        .lines()
        .filter(|line| line.starts_with("portcullis_checks_not_made_total"));
    assert!(checks.any(|line| line.contains(r#"terminal="T1",lane="1""#)), "{page}");
}

#[test]
fn a_lane_without_its_controller_does_not_count_as_working() {
    let controller = build::device_id(LANE, DeviceKind::Controller);
    let page = Port::new().scrape(&|_, device: &DeviceId| *device == controller);
    assert_samples(
        &page,
        &[
            r#"lane_state{terminal="T1",lane="1",state="working"} 0"#,
            r#"lane_state{terminal="T1",lane="1",state="unable"} 1"#,
            r#"lane_state{terminal="T2",lane="2",state="working"} 1"#,
            r#"terminal_capacity_per_hour{terminal="T1"} 0"#,
            &format!(r#"device_down{{terminal="T1",lane="1",device="{controller}"}} 1"#),
        ],
    );
    let down = page
        .lines()
        .filter(|line| line.starts_with("portcullis_device_down") && line.ends_with(" 1"));
    assert_eq!(down.count(), 1, "{page}");
}

#[test]
fn terminals_and_lanes_beyond_the_caps_are_summed() {
    let mut port = Port::with_lanes(205);
    for number in 0..60 {
        port.queue(number, &format!("A{number}"), 60);
    }
    let page = port.scrape(&|_, _| false);
    assert_samples(
        &page,
        &[
            r#"terminal_waiting{terminal="T1"} 0"#,
            r#"terminal_waiting{terminal="_other"} 12"#,
            r#"lane_state{terminal="T2",lane="200",state="working"} 1"#,
            r#"lane_state{terminal="T2",lane="_other",state="working"} 5"#,
        ],
    );
    assert!(!page.contains(r#"lane="201""#));
    let samples = page.lines().filter(|line| !line.starts_with('#'));
    let series = Vec::from_iter(samples.map(|line| line.rsplit_once(' ').unwrap().0));
    assert_eq!(BTreeSet::from_iter(&series).len(), series.len(), "a series is repeated");
}

#[test]
fn each_detector_has_a_span_in_the_scan_and_a_missing_one_fails() {
    let (mut port, sensors) = (Port::new(), sensors());
    let no = port.queue(1, "T1", 60);
    port.pass(no, &sensors[1..]);
    let spans = port.trace(no);
    let scan = spans.iter().find(|span| span.name == "scan").unwrap();
    for (index, sensor) in sensors.iter().enumerate() {
        let span = spans.iter().find(|span| span.name == sensor.as_str()).unwrap();
        assert_eq!(
            (span.parent, span.failed.is_some()),
            (Some(scan.id.1), index == 0),
            "{span:?}"
        );
        let device = build::device_id(LANE, DeviceKind::Sensor(*sensor));
        assert!(
            span.about.contains(&("portcullis.device", device.to_string())),
            "{span:?}"
        );
        assert!(span.about.contains(&("portcullis.lane", "1".to_owned())), "{span:?}");
    }
    let ids = BTreeSet::from_iter(spans.iter().map(|span| span.id.1));
    assert_eq!(ids.len(), spans.len());
    assert!(
        spans
            .iter()
            .all(|span| span.parent.is_none_or(|parent| ids.contains(&parent)))
    );
}

#[test]
fn a_shut_barrier_has_a_span_only_if_its_trace_has_a_root() {
    let mut port = Port::new();
    let tracer = InspectionTracer {
        releases_percent: 0,
        ..TRACER
    };
    let no = port.queue(1, "T1", 60);
    // A container that is sent to a rescan has no conclusion yet, and may end as an unsampled release.
    assert!(!tracer.traces_barrier(no, false, port.driver.ledger.inspection(no).map(AsRef::as_ref)));
    port.pass(no, &[]);
    assert!(tracer.traces_barrier(no, false, port.driver.ledger.inspection(no).map(AsRef::as_ref)));
    assert!(TRACER.traces_barrier(no, true, None) && !tracer.traces_barrier(no, true, None));
}
