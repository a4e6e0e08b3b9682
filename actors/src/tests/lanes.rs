//! Tests of the lane actor, from summoning a container (the call-up) to telling the barrier whether to open (the
//! barrier order).

use std::sync::atomic::Ordering;
use std::time::Duration;

use portcullis_domain::command::{AbortCause, ExternalBody};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::fusion::Reason;
use portcullis_domain::id::{Epoch, InspectionNo};
use portcullis_domain::inspection::Stage;
use portcullis_domain::lane::{DeviceKind, LaneSpec};
use portcullis_domain::message::{DeviceReason, FromDevice, ToDevice};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::Tier;
use portcullis_domain::reading::ReadingContent;

use super::harness::*;

/// Returns whether the order opens the barrier, and its inspection, lane epoch and log entry.
fn barrier_fields(order: &ToDevice) -> (bool, InspectionNo, Epoch, u64) {
    match order {
        ToDevice::Barrier {
            open,
            inspection,
            lane_epoch,
            entry,
            ..
        } => (*open, *inspection, *lane_epoch, entry.0),
        other => panic!("not a barrier order: {other:?}"),
    }
}

const HAPPY_PATH_EVENTS: [&str; 6] = [
    "announced",
    "profiled",
    "assigned",
    "pass_started",
    "evidence_recorded",
    "concluded",
];

#[tokio::test(start_paused = true)]
async fn happy_path_releases_the_container_and_opens_the_barrier() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    let mut barrier_orders = spawn_lane_devices(&cluster, LANE).await;
    let inspection_no = cluster.announce(CONTAINER);
    cluster.wait_for_conclusion(inspection_no).await;
    let order = barrier_orders.recv().await.unwrap();

    let case = cluster.case(inspection_no);
    assert_eq!(case.stage, Stage::Released);
    assert_eq!(cluster.event_kinds(inspection_no), HAPPY_PATH_EVENTS);
    let epoch = cluster.ledger().placement(&ActorKey::Lane(LANE)).unwrap().epoch;
    assert_eq!(
        barrier_fields(&order),
        (true, inspection_no, epoch, case.conclusion.as_ref().unwrap().entry.0)
    );
    // The manifest and three sensors.
    assert_eq!(case.evidence.len(), 4);
    assert_eq!(cluster.ledger().fenced_command_count(), 0);
    let stored = cluster.blobs.lock().unwrap().len();
    assert_eq!(stored, 3, "expected one blob per sensor");
}

#[tokio::test(start_paused = true)]
async fn strong_radiation_source_does_not_stop_the_portal_early() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    let _barrier_orders = spawn_lane_devices(&cluster, LANE).await;
    let inspection_no = cluster.announce("HOTU1234562");
    cluster.wait_for_conclusion(inspection_no).await;

    let case = cluster.case(inspection_no);
    let portal = case
        .evidence
        .iter()
        .find(|recorded| recorded.evidence.modality == Modality::Radiation)
        .map(|recorded| recorded.evidence.clone())
        .unwrap();
    let range = portal.readings.clone().unwrap();
    let verdict = &case.conclusion.as_ref().unwrap().verdict;
    assert_eq!(verdict.tier, Tier::Exam, "{verdict:?}");
    assert!(range.last - range.first >= u64::from(PORTAL_SAMPLES), "{range:?}");
}

#[tokio::test(start_paused = true)]
async fn release_waits_until_the_portal_has_scanned_the_whole_vehicle() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    let _barrier_orders = spawn_lane_devices(&cluster, LANE).await;
    let inspection_no = cluster.announce(CONTAINER);
    cluster.wait_for_conclusion(inspection_no).await;

    let case = cluster.case(inspection_no);
    assert_eq!(case.stage, Stage::Released);
    assert_eq!(case.conclusion.as_ref().unwrap().verdict.at_sample.0, PORTAL_SAMPLES);
}

#[tokio::test(start_paused = true)]
async fn two_lanes_share_the_load_and_conclude_each_container_once() {
    let cluster = TestCluster::new();
    for lane in 1..=2 {
        cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(
            portcullis_domain::id::LaneId(lane),
        )));
    }
    let _node = cluster.start_leader().await;
    for lane in 1..=2 {
        let _ = spawn_lane_devices(&cluster, portcullis_domain::id::LaneId(lane)).await;
    }
    let inspections: Vec<_> = (0..20).map(|i| cluster.announce(&format!("TESU10000{i:02}"))).collect();
    for inspection_no in &inspections {
        cluster.wait_for_conclusion(*inspection_no).await;
        assert_eq!(cluster.event_kinds(*inspection_no), HAPPY_PATH_EVENTS);
    }
    assert_eq!(
        cluster.count_events(|event| matches!(event, Event::Concluded { .. })),
        inspections.len()
    );
    let assigned_to_second_lane = cluster.count_events(
        |event| matches!(event, Event::Assigned { lane, .. } if *lane == portcullis_domain::id::LaneId(2)),
    );
    assert!(
        (5..=15).contains(&assigned_to_second_lane),
        "{assigned_to_second_lane} of 20 went to the second lane"
    );
}

#[tokio::test(start_paused = true)]
async fn lost_and_delayed_proposals_do_not_change_the_log() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    let _barrier_orders = spawn_lane_devices(&cluster, LANE).await;
    let faults = [
        Fault::ResponseLost,
        Fault::RequestLost,
        Fault::NotApplied,
        Fault::ResponseLost,
        Fault::ResponseLost,
        Fault::Slow(Duration::from_millis(700)),
    ];
    for _ in 0..4 {
        cluster.faults.lock().unwrap().extend(faults);
    }
    let inspection_no = cluster.announce(CONTAINER);
    cluster.wait_for_conclusion(inspection_no).await;
    assert_eq!(cluster.event_kinds(inspection_no), HAPPY_PATH_EVENTS);
    assert!(cluster.faults.lock().unwrap().len() < 20);
}

#[tokio::test(start_paused = true)]
async fn lost_sensor_aborts_the_pass_and_the_container_is_scanned_again() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    let _scale = spawn_sensor(
        TestDevice::attach(&cluster, LANE, "scale-1").await,
        Modality::Weighbridge,
    );
    let _camera = spawn_sensor(TestDevice::attach(&cluster, LANE, "camera-1").await, Modality::Ocr);
    let _barrier_orders = spawn_controller(TestDevice::attach(&cluster, LANE, "controller-1").await);
    let mut portal = TestDevice::attach(&cluster, LANE, "portal-1").await;
    let inspection_no = cluster.announce(CONTAINER);
    let (inspection, _) = portal.expect_start().await;
    portal
        .send_reading(Some(inspection), 1, ReadingContent::Radiation(gamma_sample(500)))
        .await;
    portal.disconnect();
    cluster
        .wait_until("the abort", |_| cluster.event_kinds(inspection_no).contains(&"aborted"))
        .await;
    portal.reattach().await;
    let _portal = spawn_sensor(portal, Modality::Radiation);
    cluster.wait_for_conclusion(inspection_no).await;
    let case = cluster.case(inspection_no);
    assert_eq!(case.passes.0, 2);
    assert_eq!(case.conclusion.as_ref().unwrap().verdict.tier, Tier::Release);
    let is_device_lost = |event: &Event| {
        matches!(
            event,
            Event::Aborted {
                cause: AbortCause::DeviceLost,
                ..
            }
        )
    };
    assert_eq!(cluster.count_events(is_device_lost), 1);
}

#[tokio::test(start_paused = true)]
async fn forged_replayed_and_misdirected_readings_are_rejected_with_findings() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    let _scale = spawn_sensor(
        TestDevice::attach(&cluster, LANE, "scale-1").await,
        Modality::Weighbridge,
    );
    let _camera = spawn_sensor(TestDevice::attach(&cluster, LANE, "camera-1").await, Modality::Ocr);
    let _barrier_orders = spawn_controller(TestDevice::attach(&cluster, LANE, "controller-1").await);
    let mut portal = TestDevice::attach(&cluster, LANE, "portal-1").await;
    let inspection_no = cluster.announce(CONTAINER);
    let (inspection, pass) = portal.expect_start().await;
    let mut refused = Vec::new();

    portal
        .send_reading(None, 0, ReadingContent::RadiationBackground(gamma_sample(500)))
        .await;
    let header = portal.next_header(Some(inspection), 1);
    let genuine = portal.sign(header, ReadingContent::Radiation(gamma_sample(500)));
    let mut forged = genuine.clone();
    forged.signature[3] ^= 1;
    portal.send(FromDevice::Reading(forged)).await;
    refused.push(portal.expect_refusal().await);
    portal.send(FromDevice::Reading(genuine.clone())).await;
    portal.send(FromDevice::Reading(genuine)).await;
    refused.push(portal.expect_refusal().await);
    portal
        .send_reading(
            Some(InspectionNo(99_999)),
            2,
            ReadingContent::Radiation(gamma_sample(500)),
        )
        .await;
    refused.push(portal.expect_refusal().await);
    portal.send_reading(Some(inspection), 2, weighbridge_reading()).await;
    refused.push(portal.expect_refusal().await);
    let header = portal.next_header(Some(inspection), 2);
    let mut garbage = portal.sign(header, ReadingContent::Radiation(gamma_sample(1)));
    garbage.body.push(0);
    portal.send(FromDevice::Reading(garbage)).await;
    refused.push(portal.expect_refusal().await);
    assert_eq!(
        refused,
        [
            "SIGNATURE_INVALID",
            "READING_REPLAYED",
            "READING_FOR_ANOTHER_CONTAINER",
            "WRONG_MODALITY",
            "SIGNATURE_INVALID"
        ]
    );
    for sample in 2..=12 {
        portal
            .send_reading(Some(inspection), sample, pass_sample(500, sample))
            .await;
    }
    portal.send(FromDevice::PassEnded { inspection, pass }).await;
    cluster.wait_for_conclusion(inspection_no).await;
    let case = cluster.case(inspection_no);
    let findings: Vec<_> = case
        .evidence
        .iter()
        .filter(|recorded| recorded.evidence.modality == Modality::Radiation)
        .flat_map(|recorded| &recorded.evidence.findings)
        .map(|item| (item.finding.code, item.finding.field.clone()))
        .collect();
    for (code, field) in [
        (FindingCode::ReadingRefused, "SIGNATURE_INVALID"),
        (FindingCode::ReadingStray, "READING_REPLAYED"),
        (FindingCode::ReadingStray, "READING_FOR_ANOTHER_CONTAINER"),
    ] {
        assert!(findings.contains(&(code, field.to_owned())), "{field}: {findings:?}");
    }
    assert_eq!(case.conclusion.as_ref().unwrap().verdict.tier, Tier::Review);
    // The reading with the invalid signature was never accepted, which leaves a gap in the sequence numbers.
    assert!(
        findings.iter().any(|(code, _)| *code == FindingCode::ReadingGap),
        "{findings:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn replay_is_rejected_after_the_lane_changes_owner() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let node = cluster.start_leader().await;
    let _barrier_orders = spawn_lane_devices(&cluster, LANE).await;
    let first = cluster.announce(CONTAINER);
    cluster.wait_for_conclusion(first).await;
    let last_recorded = cluster
        .ledger()
        .device_mark(&portcullis_domain::id::DeviceId::new("camera-1").unwrap())
        .unwrap();
    // A new owner knows only the sequence numbers in the ledger.
    cluster.place(ActorKey::Lane(LANE), &node);
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    let mut attacker = TestDevice::attach(&cluster, LANE, "camera-1").await;
    attacker.sequence = last_recorded.sequence - 1;
    attacker.send_reading(Some(first), 1, ocr_reading(CONTAINER)).await;
    assert_eq!(attacker.expect_refusal().await, "READING_REPLAYED");
}

#[tokio::test(start_paused = true)]
async fn barrier_order_and_call_up_wait_for_a_quorum() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    let mut barrier_orders = spawn_lane_devices(&cluster, LANE).await;
    let inspection_no = cluster.announce(CONTAINER);
    cluster
        .wait_until("the pass", |_| {
            cluster.event_kinds(inspection_no).contains(&"pass_started")
        })
        .await;
    cluster.quorum.send_replace(false);
    cluster.wait_for_conclusion(inspection_no).await;
    let waiting = tokio::time::timeout(Duration::from_secs(30), barrier_orders.recv()).await;
    assert!(waiting.is_err(), "{waiting:?}");
    // Call-ups wait for the quorum too.
    let next = cluster.announce("TEMU3412100");
    cluster
        .wait_until("the assignment", |ledger| ledger.lane(LANE).unwrap().next == Some(next))
        .await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(cluster.case(next).stage, Stage::Assigned { lane: LANE });

    cluster.quorum.send_replace(true);
    assert_eq!(barrier_fields(&barrier_orders.recv().await.unwrap()).1, inspection_no);
    cluster.wait_for_conclusion(next).await;
}

#[tokio::test(start_paused = true)]
async fn arrival_without_a_call_up_is_claimed_once_the_manifest_is_scored() {
    let cluster = TestCluster::new();
    let replay = device_spec("replay-1", DeviceKind::Sensor(Modality::Radiation));
    cluster.apply_external(ExternalBody::DefineLane(LaneSpec {
        devices: vec![replay],
        scheduled: false,
        ..fully_equipped_lane(LANE)
    }));
    let node = cluster.start_node(1).await;
    cluster
        .wait_until("the node", |ledger| ledger.node(node.id).is_some())
        .await;
    cluster.place(ActorKey::Lane(LANE), &node);
    let mut device = TestDevice::attach(&cluster, LANE, "replay-1").await;
    // There is no leader yet, so no fusion shard is placed to score the manifest.
    let inspection_no = cluster.announce(CONTAINER);
    device.report_arrival(&EquipmentId::new(CONTAINER).unwrap()).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(cluster.case(inspection_no).stage, Stage::Announced);
    node.host.leader_changed(Some(1));
    let (inspection, pass) = device.expect_start().await;
    assert_eq!(inspection, inspection_no);
    for sample in 1..=20 {
        device
            .send_reading(Some(inspection_no), sample, pass_sample(500, sample))
            .await;
    }
    device.send(FromDevice::PassEnded { inspection, pass }).await;
    cluster.wait_for_conclusion(inspection_no).await;
    let verdict = cluster.case(inspection_no).conclusion.clone().unwrap().verdict.clone();
    // The required weighbridge and OCR evidence is missing.
    assert_eq!(verdict.tier, Tier::Review);
    assert!(
        verdict
            .reasons
            .iter()
            .any(|reason| matches!(reason, Reason::Missing { .. }))
    );
    // A lane without a controller sends the barrier order to its sensor.
    assert!(!barrier_fields(&device.expect_barrier().await).0);
}

#[tokio::test(start_paused = true)]
async fn unannounced_or_out_of_turn_arrival_is_rejected_with_a_reason() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    let mut controller = TestDevice::attach(&cluster, LANE, "controller-1").await;
    let unannounced = EquipmentId::new("TEMU3412100").unwrap();
    controller.report_arrival(&unannounced).await;
    assert_eq!(controller.expect_refusal().await, "UNKNOWN_CONTAINER");

    for (name, modality) in [
        ("portal-1", Modality::Radiation),
        ("scale-1", Modality::Weighbridge),
        ("camera-1", Modality::Ocr),
    ] {
        spawn_sensor(TestDevice::attach(&cluster, LANE, name).await, modality);
    }
    let called = cluster.announce(CONTAINER);
    cluster
        .wait_until("the assignment", |ledger| {
            ledger.lane(LANE).unwrap().next == Some(called)
        })
        .await;
    cluster.announce(unannounced.as_str());
    controller.report_arrival(&unannounced).await;
    assert_eq!(controller.expect_refusal().await, "NOT_CALLED_UP");
}

#[tokio::test(start_paused = true)]
async fn closed_lane_requeues_its_call_up_and_rejects_arrivals() {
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
    let mut controller = TestDevice::attach(&cluster, LANE, "controller-1").await;
    let inspection_no = cluster.announce(CONTAINER);
    controller
        .expect_message("a call-up", |message| {
            matches!(message, ToDevice::CallUp { .. }).then_some(())
        })
        .await;
    cluster.apply_external(ExternalBody::CloseLane { lane: LANE });
    cluster
        .wait_until("the return to the queue", |ledger| {
            ledger.inspection(inspection_no).unwrap().stage == Stage::Queued
        })
        .await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(cluster.case(inspection_no).stage, Stage::Queued);
    controller.report_arrival(&cluster.case(inspection_no).equipment).await;
    assert_eq!(controller.expect_refusal().await, "LANE_CLOSED");
}

#[tokio::test(start_paused = true)]
async fn replacing_a_stolen_key_restarts_the_pass_and_admits_the_real_device() {
    let cluster = TestCluster::new();
    let mut lane_with_stolen_key = fully_equipped_lane(LANE);
    lane_with_stolen_key.devices[0].public_key = signing_key("thief").verifying_key().to_bytes();
    cluster.apply_external(ExternalBody::DefineLane(lane_with_stolen_key));
    let _node = cluster.start_leader().await;
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    let _barrier_orders = spawn_controller(TestDevice::attach(&cluster, LANE, "controller-1").await);
    for (name, modality) in [("scale-1", Modality::Weighbridge), ("camera-1", Modality::Ocr)] {
        spawn_sensor(TestDevice::attach(&cluster, LANE, name).await, modality);
    }
    let mut attacker = TestDevice::attach(&cluster, LANE, "portal-1").await;
    (attacker.key, attacker.boot) = (signing_key("thief"), 900);
    attacker.reattach().await;
    let inspection_no = cluster.announce(CONTAINER);
    let (inspection, _) = attacker.expect_start().await;
    attacker
        .send_reading(Some(inspection), 1, ReadingContent::Radiation(gamma_sample(300)))
        .await;

    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    attacker
        .expect_message("the detachment", |message| {
            let reason = DeviceReason::LaneRedefined;
            (*message == ToDevice::Detached { reason }).then_some(())
        })
        .await;
    spawn_sensor(
        TestDevice::attach(&cluster, LANE, "portal-1").await,
        Modality::Radiation,
    );
    cluster.wait_for_conclusion(inspection_no).await;
    let case = cluster.case(inspection_no);
    let portal = case
        .evidence
        .iter()
        .find(|recorded| recorded.evidence.modality == Modality::Radiation);
    assert_eq!(portal.unwrap().evidence.readings.as_ref().unwrap().boot, 1);
    assert!(
        cluster.event_kinds(inspection_no).contains(&"aborted"),
        "{:?}",
        cluster.event_kinds(inspection_no)
    );
}

#[tokio::test(start_paused = true)]
async fn closed_empty_lane_can_be_removed_and_its_id_reused() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let node = cluster.start_leader().await;
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    let epoch = cluster.ledger().placement(&ActorKey::Lane(LANE)).unwrap().epoch;
    cluster.apply_external(ExternalBody::CloseLane { lane: LANE });
    cluster.apply_external(ExternalBody::RemoveLane { lane: LANE });
    cluster
        .wait_until("the removal of the lane", |ledger| ledger.lane(LANE).is_none())
        .await;
    while node.runs(&ActorKey::Lane(LANE)) {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    cluster
        .wait_until("a new placement", |ledger| {
            let placement = ledger.placement(&ActorKey::Lane(LANE)).unwrap();
            placement.live && placement.epoch > epoch
        })
        .await;
    let _barrier_orders = spawn_lane_devices(&cluster, LANE).await;
    let inspection_no = cluster.announce(CONTAINER);
    cluster.wait_for_conclusion(inspection_no).await;
}

/// Spawns the lane's three sensors, but no controller.
async fn spawn_sensors(cluster: &std::sync::Arc<TestCluster>) {
    for (name, modality) in [
        ("portal-1", Modality::Radiation),
        ("scale-1", Modality::Weighbridge),
        ("camera-1", Modality::Ocr),
    ] {
        spawn_sensor(TestDevice::attach(cluster, LANE, name).await, modality);
    }
}

#[tokio::test(start_paused = true)]
async fn no_show_frees_the_lane_and_is_called_up_again_or_claimed_on_arrival() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    spawn_sensors(&cluster).await;
    let mut controller = TestDevice::attach(&cluster, LANE, "controller-1").await;
    let late = cluster.announce(CONTAINER);
    let match_call_up = |message: &ToDevice| match message {
        ToDevice::CallUp { inspection, .. } => Some(*inspection),
        _ => None,
    };
    assert_eq!(controller.expect_message("a call-up", match_call_up).await, late);
    let other = cluster.announce("TEMU3412100");
    assert_eq!(
        controller.expect_message("the next call-up", match_call_up).await,
        other
    );
    let is_no_show = |event: &Event| {
        matches!(
            event,
            Event::Aborted {
                cause: AbortCause::Absent,
                ..
            }
        )
    };
    assert_eq!(cluster.count_events(is_no_show), 1);
    controller.report_arrival(&cluster.case(other).equipment).await;
    cluster.wait_for_conclusion(other).await;
    // The first container is called up again and misses that call-up too.
    assert_eq!(controller.expect_message("a second call-up", match_call_up).await, late);
    cluster
        .wait_until("the second no-show", |_| cluster.count_events(is_no_show) == 2)
        .await;
    assert_eq!(cluster.case(late).stage, Stage::Profiled);
    controller.report_arrival(&cluster.case(late).equipment).await;
    cluster.wait_for_conclusion(late).await;
    assert_eq!(cluster.case(late).passes.0, 1);
}

#[tokio::test(start_paused = true)]
async fn new_owner_reissues_the_barrier_order_despite_another_call_up() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let node = cluster.start_leader().await;
    spawn_sensors(&cluster).await;
    let mut controller = TestDevice::attach(&cluster, LANE, "controller-1").await;
    let first = cluster.announce(CONTAINER);
    let match_call_up = |message: &ToDevice| matches!(message, ToDevice::CallUp { .. }).then_some(());
    controller.expect_message("a call-up", match_call_up).await;
    controller.report_arrival(&cluster.case(first).equipment).await;
    cluster
        .wait_until("the pass", |_| cluster.event_kinds(first).contains(&"pass_started"))
        .await;
    // Drop the quorum, so that the order is not sent before the lane changes owner.
    cluster.quorum.send_replace(false);
    cluster.wait_for_conclusion(first).await;
    cluster.place(ActorKey::Lane(LANE), &node);
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    cluster.quorum.send_replace(true);
    controller.reattach().await;
    let next = cluster.announce("TEMU3412100");
    controller.expect_message("the next call-up", match_call_up).await;
    controller.report_arrival(&cluster.case(first).equipment).await;
    assert_eq!(barrier_fields(&controller.expect_barrier().await).1, first);
    assert_eq!(cluster.ledger().lane(LANE).unwrap().next, Some(next));
}

#[tokio::test(start_paused = true)]
async fn barrier_order_is_resent_when_a_controller_reattaches_but_not_a_sensor() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    spawn_sensors(&cluster).await;
    let mut controller = TestDevice::attach(&cluster, LANE, "controller-1").await;
    let inspection_no = cluster.announce(CONTAINER);
    let match_call_up = |message: &ToDevice| matches!(message, ToDevice::CallUp { .. }).then_some(());
    controller.expect_message("a call-up", match_call_up).await;
    controller.report_arrival(&cluster.case(inspection_no).equipment).await;
    assert_eq!(barrier_fields(&controller.expect_barrier().await).1, inspection_no);
    let _camera = TestDevice::attach(&cluster, LANE, "camera-1").await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    let later_messages: Vec<_> = std::iter::from_fn(|| controller.incoming.try_recv().ok()).collect();
    assert!(
        !later_messages
            .iter()
            .any(|message| matches!(message, ToDevice::Barrier { .. })),
        "{later_messages:?}"
    );
    controller.reattach().await;
    assert_eq!(barrier_fields(&controller.expect_barrier().await).1, inspection_no);
    // Once another container has arrived, the order is no longer resent.
    controller
        .report_arrival(&EquipmentId::new("TGHU7654322").unwrap())
        .await;
    assert_eq!(controller.expect_refusal().await, "UNKNOWN_CONTAINER");
    controller.reattach().await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    let later_messages: Vec<_> = std::iter::from_fn(|| controller.incoming.try_recv().ok()).collect();
    assert!(
        !later_messages
            .iter()
            .any(|message| matches!(message, ToDevice::Barrier { .. })),
        "{later_messages:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn store_failure_aborts_the_pass_and_a_retry_succeeds() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    let _barrier_orders = spawn_lane_devices(&cluster, LANE).await;
    cluster.store_full.store(true, Ordering::SeqCst);
    let inspection_no = cluster.announce(CONTAINER);
    cluster
        .wait_until("the abort", |_| cluster.event_kinds(inspection_no).contains(&"aborted"))
        .await;
    cluster.store_full.store(false, Ordering::SeqCst);
    cluster.wait_for_conclusion(inspection_no).await;
    let case = cluster.case(inspection_no);
    assert_eq!(case.conclusion.as_ref().unwrap().verdict.tier, Tier::Release);
    assert!(case.passes.0 >= 2);
    let timed_out = |event: &Event| {
        matches!(
            event,
            Event::Aborted {
                cause: AbortCause::TimedOut,
                ..
            }
        )
    };
    assert_eq!(cluster.count_events(timed_out), 1);
}

#[tokio::test(start_paused = true)]
async fn mid_pass_background_does_not_invalidate_the_next_pass() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let _node = cluster.start_leader().await;
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    spawn_sensor(
        TestDevice::attach(&cluster, LANE, "scale-1").await,
        Modality::Weighbridge,
    );
    spawn_sensor(TestDevice::attach(&cluster, LANE, "camera-1").await, Modality::Ocr);
    let _barrier_orders = spawn_controller(TestDevice::attach(&cluster, LANE, "controller-1").await);
    let mut portal = TestDevice::attach(&cluster, LANE, "portal-1").await;
    let inspections = [cluster.announce(CONTAINER), cluster.announce("TEMU3412100")];
    for inspection_no in inspections {
        let (inspection, pass) = portal.expect_start().await;
        assert_eq!(inspection, inspection_no);
        for sample in 1..=12 {
            if sample == 1 || sample == 6 {
                let background = ReadingContent::RadiationBackground(gamma_sample(500));
                portal.send_reading(None, 0, background).await;
            }
            let counts = pass_sample(500, sample);
            portal.send_reading(Some(inspection), sample, counts).await;
        }
        portal.send(FromDevice::PassEnded { inspection, pass }).await;
        cluster.wait_for_conclusion(inspection_no).await;
        assert_eq!(cluster.case(inspection_no).passes.0, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn container_goes_to_exam_when_all_its_passes_abort() {
    let cluster = TestCluster::new();
    let portal = device_spec("portal-1", DeviceKind::Sensor(Modality::Radiation));
    let mut spec = fully_equipped_lane(LANE);
    spec.devices
        .retain(|device| device.kind != DeviceKind::Sensor(Modality::Radiation));
    spec.devices.push(portal);
    cluster.apply_external(ExternalBody::DefineLane(spec));
    let _node = cluster.start_leader().await;
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    spawn_sensor(
        TestDevice::attach(&cluster, LANE, "scale-1").await,
        Modality::Weighbridge,
    );
    spawn_sensor(TestDevice::attach(&cluster, LANE, "camera-1").await, Modality::Ocr);
    let _barrier_orders = spawn_controller(TestDevice::attach(&cluster, LANE, "controller-1").await);
    let mut portal = TestDevice::attach(&cluster, LANE, "portal-1").await;
    let inspection_no = cluster.announce(CONTAINER);
    for _ in 0..8 {
        portal.expect_start().await;
        portal.reattach().await;
    }
    cluster.wait_for_conclusion(inspection_no).await;
    let case = cluster.case(inspection_no);
    assert_eq!(case.stage, Stage::Held);
    assert!(
        case.conclusion
            .as_ref()
            .unwrap()
            .verdict
            .reasons
            .contains(&Reason::PassesExhausted { passes: 8 })
    );
}

#[tokio::test(start_paused = true)]
async fn crashed_lane_restarts_under_a_new_epoch_and_scans_again() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let node = cluster.start_leader().await;
    let _barrier_orders = spawn_lane_devices(&cluster, LANE).await;
    let inspection_no = cluster.announce(CONTAINER);
    cluster
        .wait_until("the pass", |_| {
            cluster.event_kinds(inspection_no).contains(&"pass_started")
        })
        .await;
    let before = cluster.ledger().placement(&ActorKey::Lane(LANE)).unwrap().epoch;
    cluster.clock_panics.store(true, Ordering::SeqCst);
    while cluster.clock_panics.load(Ordering::SeqCst) {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    // Change the ledger to wake the actors.
    cluster.apply_external(ExternalBody::OpenLane { lane: LANE });
    // The actor must not restart under its old epoch: its sequence numbers would repeat and return the old outcomes.
    for _ in 0..15 {
        tokio::time::sleep(Duration::from_millis(10)).await;
        assert!(!node.runs(&ActorKey::Lane(LANE)));
    }
    cluster
        .wait_until("a new epoch", |ledger| {
            ledger.placement(&ActorKey::Lane(LANE)).unwrap().epoch > before
        })
        .await;
    cluster.wait_for_conclusion(inspection_no).await;
    assert!(node.runs(&ActorKey::Lane(LANE)));
    assert_eq!(cluster.case(inspection_no).passes.0, 2);
    assert_eq!(
        cluster.count_events(|event| matches!(event, Event::Concluded { .. })),
        1
    );
}

#[tokio::test(start_paused = true)]
async fn stopping_the_host_detaches_its_devices() {
    let cluster = TestCluster::new();
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    let node = cluster.start_leader().await;
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    let mut camera = TestDevice::attach(&cluster, LANE, "camera-1").await;
    camera
        .expect_message("welcome", |message| {
            matches!(message, ToDevice::Welcome { .. }).then_some(())
        })
        .await;
    node.host.stop().await;
    camera
        .expect_message("detached", |message| {
            matches!(message, ToDevice::Detached { .. }).then_some(())
        })
        .await;
    assert_eq!(camera.incoming.recv().await, None);
    assert_eq!(node.host.running_actors(), []);
}
