//! Tests of a lane that has a controller, and whose sensors deliver files.

use std::sync::atomic::Ordering;
use std::time::Duration;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ExternalBody, ScanCommand};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::inspection::Stage;
use portcullis_domain::lane::{DeviceKind, LaneSpec};
use portcullis_domain::message::ToDevice;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::scan::{ImageSetup, Origin, Scan, ScannerSpec};
use tokio::time::sleep;

use super::harness::*;

const SCANNER: &str = "gantry";

/// Defines the lane and its scanner, and returns an inspection with a record in the lane's inbox. Leaves `store_full`
/// set, so that interpreting the record fails.
async fn receive_record(cluster: &TestCluster) -> InspectionNo {
    let lane = LaneSpec {
        devices: vec![device_spec("controller-1", DeviceKind::Controller)],
        scheduled: false,
        ..fully_equipped_lane(LANE)
    };
    cluster.apply_external(ExternalBody::DefineLane(lane.clone()));
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    cluster.apply_external(ExternalBody::Scan(ScanCommand::Install {
        spec: ScannerSpec {
            id: SCANNER.parse().unwrap(),
            terminal: lane.terminal,
            public_key: None,
            quiet_ms: 0,
        },
        lane: Some(LANE),
        sensors: vec![Modality::Radiation, Modality::Weighbridge, Modality::Ocr],
        offset_ms: None,
        window_ms: None,
    }));
    let inspection = cluster.announce(CONTAINER);
    cluster
        .wait_until("the queue", |_| cluster.case(inspection).stage == Stage::Queued)
        .await;
    let equipment = cluster.case(inspection).equipment.clone();
    let scan = Scan {
        id: Digest([1; 32]),
        revision: Digest([2; 32]),
        origin: Origin::Scanner {
            id: SCANNER.parse().unwrap(),
            signed: false,
        },
        clues: Default::default(),
        copy_clues: Default::default(),
        background_rate: None,
        limited_to: None,
        captured_at: cluster.ledger().now(),
        named: equipment.clone(),
        position: 0,
        containers: 1,
        setup: ImageSetup::default(),
        fingerprint: None,
        files: Vec::new(),
        record: None,
        names: Vec::new(),
        findings: Vec::new(),
    };
    cluster.store_full.store(true, Ordering::SeqCst);
    cluster.apply_external(ExternalBody::Scan(ScanCommand::Receive {
        inspection,
        numbers: vec![equipment.clone()],
        equipment,
        scan: scan.into(),
        same_plate: Vec::new(),
    }));
    inspection
}

#[tokio::test(start_paused = true)]
async fn next_owner_of_the_lane_interprets_a_stored_record_and_opens_the_barrier() {
    let cluster = TestCluster::new();
    let node = cluster.start_leader().await;
    let inspection = receive_record(&cluster).await;
    sleep(Duration::from_secs(5)).await;
    cluster.place(ActorKey::Lane(LANE), &node);
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    let mut controller = TestDevice::attach(&cluster, LANE, "controller-1").await;
    controller.report_arrival(&cluster.case(inspection).equipment).await;
    sleep(Duration::from_secs(2)).await;
    assert_eq!(cluster.event_kinds(inspection).last(), Some(&"record_received"));

    cluster.store_full.store(false, Ordering::SeqCst);
    let match_open_barrier = |message: &ToDevice| match message {
        ToDevice::Barrier { open: true, entry, .. } => Some(*entry),
        _ => None,
    };
    let entry = controller.expect_message("an open barrier", match_open_barrier).await;
    assert_eq!(entry, cluster.case(inspection).conclusion.as_ref().unwrap().entry);
    assert!(
        cluster
            .event_kinds(inspection)
            .ends_with(&["record_received", "scan_recorded", "concluded"])
    );
}

#[tokio::test(start_paused = true)]
async fn record_that_cannot_be_interpreted_is_retried_and_then_reported_as_unreadable() {
    let cluster = TestCluster::new();
    let _node = cluster.start_leader().await;
    let inspection = receive_record(&cluster).await;
    sleep(Duration::from_secs(15 * 60)).await;
    assert!(cluster.ledger().has_record_in_inbox(inspection));
    sleep(Duration::from_secs(2 * 60)).await;
    let case = cluster.case(inspection);
    assert_eq!(
        (case.stage, case.scans[0].scan.unreadable_finding().is_some()),
        (Stage::Queued, true)
    );
    assert!(
        cluster
            .ledger()
            .alarms()
            .is_raised(&AlarmKey::Record(SCANNER.parse().unwrap()))
    );
}
