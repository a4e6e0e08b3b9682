//! Tests of the calling order on a running lane: long queues, measured rates, and trucks that are absent or slow.

use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::command::ExternalBody;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Amendment;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Stage;
use portcullis_domain::message::{DeviceReason, ToDevice};
use portcullis_ledger::Ledger;

use super::harness::*;

const MINUTE_MS: u64 = 60_000;

/// One lane whose trucks the test drives.
struct Port {
    cluster: Arc<TestCluster>,
    _node: Node,
    controller: TestDevice,
    /// In the order of their announcement.
    containers: Vec<InspectionNo>,
}

impl Port {
    async fn with_queue(length: usize) -> Self {
        let cluster = TestCluster::new();
        cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
        let _node = cluster.start_leader().await;
        for (name, modality) in [
            ("portal-1", Modality::Radiation),
            ("scale-1", Modality::Weighbridge),
            ("camera-1", Modality::Ocr),
        ] {
            spawn_sensor(TestDevice::attach(&cluster, LANE, name).await, modality);
        }
        let is_valid = |number: &String| EquipmentId::new(number).unwrap().findings().is_empty();
        let numbers = (0..).map(|digits| format!("TEMU{digits:07}")).filter(is_valid);
        let containers = Vec::from_iter(numbers.take(length).map(|number| cluster.announce(&number)));
        for no in &containers {
            let is_queued = |ledger: &Ledger| ledger.inspection(*no).unwrap().stage == Stage::Queued;
            cluster.wait_until("the queue", is_queued).await;
        }
        let controller = TestDevice::attach(&cluster, LANE, "controller-1").await;
        Self {
            cluster,
            _node,
            controller,
            containers,
        }
    }

    async fn next_call_up(&mut self) -> InspectionNo {
        let inspection = |message: &ToDevice| match message {
            ToDevice::CallUp { inspection, .. } => Some(*inspection),
            _ => None,
        };
        self.controller.expect_message("a call-up", inspection).await
    }

    async fn arrive_after(&self, drive_ms: u64, no: InspectionNo) {
        // The port's clock runs ten times as fast as Tokio's.
        tokio::time::sleep(Duration::from_millis(drive_ms / 10)).await;
        self.controller.report_arrival(&self.cluster.case(no).equipment).await;
    }

    fn set_deadline(&self, no: InspectionNo, in_ms: u64) {
        self.cluster.apply_external(ExternalBody::Amend {
            equipment: self.cluster.case(no).equipment.clone(),
            amendment: Amendment {
                due_at: Some(self.cluster.now().plus_millis(in_ms)),
                ..Amendment::default()
            },
            declaration: None,
            replaces: None,
            findings: Vec::new(),
        });
    }
}

#[tokio::test(start_paused = true)]
async fn deadline_at_the_end_of_a_long_queue_is_called_next() {
    let mut port = Port::with_queue(300).await;
    let (first, last) = (port.next_call_up().await, port.containers[299]);
    port.set_deadline(last, 10 * MINUTE_MS);
    port.arrive_after(MINUTE_MS, first).await;
    assert_eq!(port.next_call_up().await, last);
}

#[tokio::test(start_paused = true)]
async fn planner_uses_the_time_between_call_ups_as_the_rate() {
    let mut port = Port::with_queue(9).await;
    for _ in 0..3 {
        let called = port.next_call_up().await;
        port.arrive_after(4 * MINUTE_MS, called).await;
    }
    // The lane is configured with a minute for each pass, and its passes are shorter still. It needs four minutes for
    // each truck, so it can keep only the second deadline.
    let called = port.next_call_up().await;
    port.set_deadline(port.containers[7], 7 * MINUTE_MS);
    port.set_deadline(port.containers[8], 16 * MINUTE_MS);
    port.arrive_after(4 * MINUTE_MS, called).await;
    assert_eq!(port.next_call_up().await, port.containers[8]);
}

#[tokio::test(start_paused = true)]
async fn absent_truck_keeps_its_turn_three_times_with_growing_pauses() {
    let mut port = Port::with_queue(40).await;
    let absent = port.next_call_up().await;
    let waiting_since = port.cluster.case(absent).waiting_since();
    for (absences, pause_minutes) in [(1, 5), (2, 10), (3, 20)] {
        let called_at = port.cluster.now();
        let mut called = port.next_call_up().await;
        let freed_at = port.cluster.now();
        assert_eq!(
            freed_at.millis_since(called_at).div_ceil(10_000) / 6,
            5,
            "the lane is free after five minutes"
        );
        let case = port.cluster.case(absent);
        assert_eq!(
            (case.missed_call_ups(), case.waiting_since()),
            (absences, waiting_since)
        );
        while called != absent {
            port.arrive_after(2 * MINUTE_MS, called).await;
            called = port.next_call_up().await;
        }
        let paused_minutes = port.cluster.now().millis_since(freed_at) / MINUTE_MS;
        assert!(
            (pause_minutes..=pause_minutes + 2).contains(&paused_minutes),
            "{paused_minutes}"
        );
    }
    port.next_call_up().await;
    let case = port.cluster.case(absent);
    assert_eq!((case.missed_call_ups(), case.waiting_since()), (4, case.ready_at));
    let ledger = port.cluster.ledger();
    let restored: Ledger = from_bytes(&to_bytes(&*ledger)).unwrap();
    assert_eq!(restored.inspection(absent), Some(&case));
}

#[tokio::test(start_paused = true)]
async fn lane_waits_longer_once_a_truck_has_come_late() {
    let mut port = Port::with_queue(3).await;
    let (late, second) = (port.next_call_up().await, port.next_call_up().await);
    port.arrive_after(3 * MINUTE_MS, late).await;
    assert_eq!(
        port.controller.expect_refusal().await,
        DeviceReason::NotCalledUp.to_string()
    );
    port.arrive_after(5 * MINUTE_MS, second).await;
    assert_eq!(port.next_call_up().await, late);
    port.arrive_after(8 * MINUTE_MS, late).await;
    port.cluster.wait_for_conclusion(late).await;
    assert!(port.cluster.case(second).conclusion.is_some());
    assert_eq!(port.cluster.case(second).missed_call_ups(), 0);
}

#[tokio::test(start_paused = true)]
async fn lane_waits_longer_once_three_trucks_in_a_row_have_not_come() {
    let mut port = Port::with_queue(6).await;
    for _ in 0..3 {
        port.next_call_up().await;
    }
    let fourth = port.next_call_up().await;
    port.arrive_after(8 * MINUTE_MS, fourth).await;
    port.cluster.wait_for_conclusion(fourth).await;
}

#[tokio::test(start_paused = true)]
async fn a_lane_without_sensors_returns_its_container_to_the_queue() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    let no = cluster.announce("MSKU1234565");
    let is_queued = |ledger: &Ledger| ledger.inspection(no).unwrap().stage == Stage::Queued;
    cluster.wait_until("the queue", is_queued).await;
    let mut controller = TestDevice::attach(&cluster, LANE, "controller-1").await;
    controller.report_arrival(&cluster.case(no).equipment).await;
    assert_eq!(controller.expect_refusal().await, DeviceReason::LaneUnable.to_string());
    assert_eq!(cluster.case(no).stage, Stage::Queued);
}
