//! Runs the leader's rounds on a real ledger.

use portcullis_domain::calendar::{CalendarChange, LanePeriod};
use portcullis_domain::command::{ExternalBody, PlanningCommand};
use portcullis_domain::event::Amendment;
use portcullis_domain::evidence::Modality::{Ocr, Radiation, Radiography, Weighbridge};
use portcullis_domain::manifest::Announcement;
use portcullis_domain::version::Version;
use portcullis_driver::{LedgerDriver, build};

use super::*;

const LANE: LaneId = LaneId(1);
const HOUR_MS: u64 = 60 * MINUTE_MS;

struct Port {
    driver: LedgerDriver,
    reviewer: Reviewer,
    containers: Vec<InspectionNo>,
    start: Timestamp,
}

impl Port {
    /// One lane, and 60 waiting containers that it can just scan before their deadline.
    fn new(scheduled: bool, due_in_ms: Option<u64>) -> Self {
        let mut driver = LedgerDriver::at_version(Version::NEWEST);
        let mut lane = build::lane(LANE, "T1", &[Radiography, Radiation, Weighbridge, Ocr]);
        (lane.scheduled, lane.usual_pass_s) = (scheduled, 60);
        driver.install_lanes([lane]).unwrap();
        let start = driver.ledger.now();
        let containers = Vec::from_iter((0..60).map(|no| {
            let announcement = Announcement {
                due_at: due_in_ms.map(|ms| start.plus_millis(ms)),
                ..build::announcement(format!("TEST{no:07}").parse().unwrap(), "T1", build::coffee())
            };
            let inspection = driver.announce(announcement).unwrap();
            driver
                .record_manifest_weights(inspection, build::narcotics_weights(0))
                .unwrap();
            inspection
        }));
        Self {
            driver,
            reviewer: Reviewer::default(),
            containers,
            start,
        }
    }

    /// Runs two rounds at a time after the start, and returns the number of commands and the raised alarms.
    fn review(&mut self, after_ms: u64, is_connected: bool) -> (usize, Vec<String>) {
        let mut count = 0;
        for _ in 0..2 {
            let ledger = &self.driver.ledger;
            let workloads = ledger.workloads(self.start.plus_millis(after_ms), &|_, _| !is_connected);
            for command in self.reviewer.review(ledger, &workloads).commands {
                self.driver.send_as_leader(command).unwrap();
                count += 1;
            }
        }
        let alarms = self.driver.ledger.alarms();
        let raised = alarms.iter().map(|(key, _)| key).filter(|key| alarms.is_raised(key));
        (count, raised.map(ToString::to_string).collect())
    }

    fn close_for(&mut self, length_ms: u64) {
        let change = CalendarChange::Add(LanePeriod {
            from: self.start,
            until: self.start.plus_millis(length_ms),
            open: false,
            reason: String::new(),
        });
        let command = ExternalBody::Planning(PlanningCommand::ChangeCalendar { lane: LANE, change });
        self.driver.send_external("olga", command).unwrap();
    }

    fn window(&self, index: usize) -> Option<CallUpWindow> {
        self.driver.inspection(self.containers[index]).call_up_window()
    }
}

#[test]
fn a_reconnecting_lane_raises_nothing_and_a_broken_one_both_alarms() {
    let mut port = Port::new(true, Some(3 * HOUR_MS));
    assert_eq!(port.review(10 * MINUTE_MS, false), (0, vec![]));
    assert_eq!(port.review(11 * MINUTE_MS, true), (0, vec![]));
    assert_eq!(port.review(12 * MINUTE_MS, false), (0, vec![]));
    assert_eq!(port.review(15 * MINUTE_MS, false).1, ["outlook:T1", "unable:1"]);
    assert_eq!(port.review(16 * MINUTE_MS, true).1, ["outlook:T1"]);
    assert_eq!(port.review(25 * MINUTE_MS, true).1, [""; 0]);
}

#[test]
fn an_office_whose_trucks_come_uncalled_is_not_held_to_the_service_standard() {
    let almost_ms = 36 * HOUR_MS - 10 * MINUTE_MS;
    assert_eq!(Port::new(false, None).review(almost_ms, true), (0, vec![]));
    assert_eq!(Port::new(true, None).review(almost_ms, true).1, ["outlook:T1"]);
    assert_eq!(
        Port::new(true, Some(200 * HOUR_MS)).review(almost_ms, true).1,
        ["outlook:T1"]
    );
}

#[test]
fn a_deadline_that_no_lane_could_keep_raises_no_alarm() {
    assert_eq!(
        Port::new(true, Some(HOUR_MS)).review(HOUR_MS - 30_000, true),
        (0, vec![])
    );
}

#[test]
fn windows_are_published_once_within_twenty_hours_and_withdrawn_when_the_cargo_is_postponed() {
    let mut port = Port::new(true, None);
    port.close_for(22 * HOUR_MS);
    assert_eq!(port.review(HOUR_MS, true).0, 0);
    assert_eq!(port.review(4 * HOUR_MS, true).0, 60);
    assert_eq!(port.review(5 * HOUR_MS, true).0, 0);
    let (window, opens_at) = (port.window(0).unwrap(), port.start.plus_millis(22 * HOUR_MS));
    assert!((window.from..window.until).contains(&opens_at));

    let postponement = ExternalBody::Amend {
        equipment: port.driver.inspection(port.containers[0]).equipment.clone(),
        amendment: Amendment {
            ready_at: Some(port.start.plus_millis(72 * HOUR_MS)),
            ..Amendment::default()
        },
        declaration: None,
        replaces: None,
        findings: Vec::new(),
    };
    port.driver.send_external("tos", postponement).unwrap();
    assert_eq!((port.review(5 * HOUR_MS, true).0, port.window(0)), (1, None));
}
