//! Lane definitions, and helpers that take a container through a complete inspection.

use std::time::Duration;

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{LaneId, TerminalId};
use portcullis_domain::lane::{DeviceKind, LaneSpec};
use portcullis_domain::message::{FromDevice, ToDevice};
use portcullis_proto::v1 as pb;
use portcullis_simulator::{ReadingSource, SensorSet, Visit};
use portcullis_wire::announcement::encode_announcement;

use super::{Cluster, TestDevice, deadline, device_spec, request_context, sensor_spec};

const RPC_TIMEOUT: Duration = Duration::from_secs(5);

/// Lane 1 of terminal T1, with a controller and the sensors that the simulator has readings for.
pub(crate) fn full_lane() -> LaneSpec {
    let mut devices = vec![device_spec("lane-1-controller", DeviceKind::Controller)];
    devices.extend(
        SensorSet::Basic
            .modalities()
            .iter()
            .map(|modality| sensor_spec(1, *modality)),
    );
    LaneSpec {
        devices,
        scheduled: true,
        ..portal_only_lane()
    }
}

/// Lane 1 of terminal T1, with only a radiation portal. It is unscheduled, so it scans any container that arrives.
pub(crate) fn portal_only_lane() -> LaneSpec {
    LaneSpec {
        id: LaneId(1),
        terminal: TerminalId::new("T1").unwrap(),
        devices: vec![sensor_spec(1, Modality::Radiation)],
        nodes: Vec::new(),
        usual_pass_s: 90,
        scheduled: false,
    }
}

/// Builds the announcement for a visit. The container can be called to a lane immediately.
pub(crate) fn visit_announcement(visit: &Visit, request_id: &str) -> pb::AnnounceRequest {
    let mut announcement = encode_announcement(&visit.announcement);
    announcement.ready_at_ms = None;
    announcement.due_at_ms = None;
    pb::AnnounceRequest {
        context: request_context(request_id),
        announcement: Some(announcement),
    }
}

/// Announces a visit's container and returns its inspection number.
pub(crate) async fn announce_visit(cluster: &Cluster, visit: &Visit, request_id: &str) -> u64 {
    cluster
        .announce(&visit_announcement(visit, request_id))
        .await
        .inspection
}

/// Announces a visit's container, scans it on [`full_lane`] with [`scan_visit`], and returns its inspection.
pub(crate) async fn announce_and_scan(cluster: &Cluster, visit: &Visit, boot: u64) -> pb::Inspection {
    let number = announce_visit(cluster, visit, &format!("visit-{boot}")).await;
    scan_visit(cluster, number, visit, boot).await;
    cluster.inspection(1, number).await.inspection.unwrap()
}

/// Runs a complete pass on [`full_lane`] through node 1, until the lane sends its order to the barrier. `boot` is the
/// devices' boot number, and must increase with each call.
pub(crate) async fn scan_visit(cluster: &Cluster, inspection: u64, visit: &Visit, boot: u64) {
    let channel = cluster.nodes[&1].channel.clone();
    let source = ReadingSource::new(7, SensorSet::Basic);
    let mut controller = TestDevice::attach(&channel, 1, "lane-1-controller", boot).await;
    let mut sensors = Vec::new();
    for modality in SensorSet::Basic.modalities().iter().copied() {
        let sensor = TestDevice::attach(&channel, 1, &format!("lane-1-{modality}"), boot).await;
        sensors.push((modality, sensor));
    }
    let equipment = visit.equipment.clone();
    controller.send(FromDevice::Arrived { equipment }).await;
    let passes = sensors
        .iter_mut()
        .map(|(modality, sensor)| sensor.measure(*modality, &source, visit));
    futures::future::join_all(passes).await;
    controller
        .expect_message("an order to the barrier", |message| {
            // The lane resends its last order when a controller attaches, and that order may be for the previous
            // container.
            matches!(message, ToDevice::Barrier { inspection: number, .. } if number.0 == inspection).then_some(())
        })
        .await;
}

/// Releases a container. A second officer confirms the release if required, for example after a radiation alarm.
async fn release(cluster: &Cluster, inspection: u64, request_id: &str) {
    for officer in ["ana", "ben"] {
        let adjudicate = pb::AdjudicateRequest {
            context: request_context(&format!("{request_id}-{officer}")).map(|context| pb::RequestContext {
                principal: officer.to_owned(),
                ..context
            }),
            inspection,
            ruling: pb::Ruling::Release.into(),
            reason: "looked at".to_owned(),
            ..pb::AdjudicateRequest::default()
        };
        let response = cluster
            .inspection_client(1)
            .adjudicate(deadline(adjudicate, RPC_TIMEOUT))
            .await;
        if !response.unwrap().into_inner().awaits_officer {
            return;
        }
    }
    panic!("two officers have not released inspection {inspection}");
}

/// Releases the container if necessary, and reports its departure.
pub(crate) async fn release_and_depart(cluster: &Cluster, case: &pb::Inspection) {
    if case.stage() != pb::Stage::Released {
        release(cluster, case.number, &format!("release-{}", case.number)).await;
    }
    let depart = pb::ReportDepartureRequest {
        context: request_context(&format!("gone-{}", case.number)),
        equipment_id: case.equipment_id.clone(),
    };
    cluster
        .inspection_client(1)
        .report_departure(deadline(depart, RPC_TIMEOUT))
        .await
        .unwrap();
}
