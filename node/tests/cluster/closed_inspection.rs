//! Tests that an inspection remains readable after its container departs, including after a restart and after losing
//! the index.

use std::time::Duration;

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_inspection_request::Target;
use portcullis_proto::v1::watch_response::Item;
use portcullis_simulator::{PortOptions, PortPlan, Visit};
use prost::Message as _;
use tonic::Code;

use crate::support::{
    Cluster, RpcRefusal, deadline, eventually, full_lane, release_and_depart, request_context, scan_visit,
    visit_announcement,
};

const RPC_TIMEOUT: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn departed_inspection_survives_restart_and_index_loss() {
    let mut cluster = Cluster::start_with_short_timeouts(1, vec![full_lane()]).await;
    let plan = PortPlan::new(7, 1, PortOptions::for_terminal("T1").unwrap());
    let visit = &plan.visits()[0];
    let request = visit_announcement(visit, "visit-0");
    let first_response = cluster.announce(&request).await;
    let inspection_no = first_response.inspection;
    scan_visit(&cluster, inspection_no, visit, 1).await;
    let before_departure = cluster.inspection(1, inspection_no).await;
    release_and_depart(&cluster, before_departure.inspection.as_ref().unwrap()).await;

    let by_number = fetch_inspection(&cluster, Target::Inspection(inspection_no)).await;
    let case = by_number.inspection.clone().unwrap();
    assert_eq!(case.stage(), pb::Stage::Departed);
    assert!(case.departed_at_ms.is_some());
    let mut expected = before_departure.inspection.clone().unwrap();
    expected.set_stage(pb::Stage::Departed);
    // `facts` is the number of the last command that changed a fact relevant to a decision.
    (expected.version, expected.facts) = (case.version, case.facts);
    (expected.may_leave, expected.instruction) = (Some(false), None);
    expected.departed_at_ms = case.departed_at_ms;
    expected.adjudications.clone_from(&case.adjudications);
    assert_ne!(case.headline, expected.headline, "the headline states the new status");
    expected.headline.clone_from(&case.headline);
    assert_eq!(
        case, expected,
        "manifest, evidence, conclusion and explanation are unchanged"
    );
    let event_kinds: Vec<&str> = by_number.timeline.iter().map(|event| event.kind.as_str()).collect();
    assert_eq!(
        (event_kinds[0], event_kinds[event_kinds.len() - 1]),
        ("announced", "departed")
    );
    assert_eq!(
        by_number.timeline[..before_departure.timeline.len()],
        before_departure.timeline,
        "earlier events are unchanged"
    );
    let by_container = fetch_inspection(&cluster, Target::EquipmentId(visit.equipment.to_string())).await;
    assert_eq!(by_container.inspection, by_number.inspection);
    assert_eq!(by_container.timeline, by_number.timeline);

    assert_eq!(
        list_inspection_numbers(&cluster, &[]).await,
        [0; 0],
        "no inspection is open"
    );
    assert_eq!(
        list_inspection_numbers(&cluster, &[pb::Stage::Departed]).await,
        [inspection_no]
    );
    let list_departed = async |equipment_id: &str| {
        let request = pb::ListInspectionsRequest {
            stages: vec![pb::Stage::Departed.into()],
            equipment_id: equipment_id.to_owned(),
            ..pb::ListInspectionsRequest::default()
        };
        let found = cluster.inspection_client(1).list_inspections(request).await.unwrap();
        let found = found.into_inner().inspections;
        found.iter().map(|inspection| inspection.number).collect::<Vec<_>>()
    };
    assert_eq!(list_departed(visit.equipment.as_str()).await, [inspection_no]);
    assert_eq!(list_departed("CSQU3054383").await, [0; 0]);
    let unknown = cluster
        .inspection_client(1)
        .get_inspection(get_request(Target::Inspection(inspection_no + 1)))
        .await;
    assert_eq!(
        RpcRefusal::from_status(&unknown.unwrap_err()),
        RpcRefusal::new(Code::NotFound, "UNKNOWN_INSPECTION", "inspection")
    );
    let watched = watch_events(&cluster, visit, by_number.timeline.len()).await;
    assert_eq!(
        watched, by_number.timeline,
        "a watch of the container finds all events of the visit"
    );

    for without_index in [false, true] {
        cluster.kill_all().await;
        let sled = cluster.node(1).data_dir().join("sled");
        assert!(sled.exists(), "the index is where this test expects it");
        if without_index {
            std::fs::remove_dir_all(sled).unwrap();
        }
        cluster.node(1).start();
        cluster.wait_until_ready().await;
        let after_restart = fetch_inspection(&cluster, Target::EquipmentId(visit.equipment.to_string())).await;
        assert_eq!(after_restart.inspection, by_number.inspection);
        assert_eq!(after_restart.timeline, by_number.timeline);
        let repeated = cluster.announce(&request).await;
        assert_eq!(
            repeated.encode_to_vec(),
            first_response.encode_to_vec(),
            "a retry returns the original response, byte for byte"
        );
    }
    let adjudicate = pb::AdjudicateRequest {
        context: request_context("too-late"),
        inspection: inspection_no,
        ruling: pb::Ruling::Hold.into(),
        reason: "something was found elsewhere".to_owned(),
        ..pb::AdjudicateRequest::default()
    };
    let refused = cluster
        .inspection_client(1)
        .adjudicate(deadline(adjudicate, RPC_TIMEOUT))
        .await;
    let refused = refused.unwrap_err();
    assert_eq!(
        RpcRefusal::from_status(&refused),
        RpcRefusal::new(Code::NotFound, "UNKNOWN_INSPECTION", "inspection")
    );
    assert!(refused.message().contains("has left"), "{refused}");
}

fn get_request(target: Target) -> tonic::Request<pb::GetInspectionRequest> {
    let request = pb::GetInspectionRequest {
        target: Some(target),
        consistency: pb::Consistency::Quorum.into(),
        ..pb::GetInspectionRequest::default()
    };
    deadline(request, RPC_TIMEOUT)
}

/// Fetches an inspection. Retries on `Unavailable`, which a node returns while its index catches up after a start.
async fn fetch_inspection(cluster: &Cluster, target: Target) -> pb::GetInspectionResponse {
    eventually("the inspection is shown", async || {
        match cluster
            .inspection_client(1)
            .get_inspection(get_request(target.clone()))
            .await
        {
            Ok(found) => Ok(found.into_inner()),
            Err(status) => {
                assert_eq!(status.code(), Code::Unavailable, "{status}");
                Err(status.to_string())
            }
        }
    })
    .await
}

async fn list_inspection_numbers(cluster: &Cluster, stages: &[pb::Stage]) -> Vec<u64> {
    let (mut numbers, mut page_token) = (Vec::new(), String::new());
    loop {
        let request = pb::ListInspectionsRequest {
            stages: stages.iter().map(|stage| *stage as i32).collect(),
            page_size: 1,
            page_token,
            consistency: pb::Consistency::Quorum.into(),
            ..pb::ListInspectionsRequest::default()
        };
        let page = cluster
            .inspection_client(1)
            .list_inspections(deadline(request, RPC_TIMEOUT))
            .await;
        let page = page.unwrap().into_inner();
        numbers.extend(page.inspections.iter().map(|inspection| inspection.number));
        if page.next_page_token.is_empty() {
            return numbers;
        }
        page_token = page.next_page_token;
    }
}

/// Returns a container's first `count` events, watching from the start of the log.
async fn watch_events(cluster: &Cluster, visit: &Visit, count: usize) -> Vec<pb::Event> {
    let request = pb::WatchRequest {
        from_entry: Some(0),
        equipment_ids: vec![visit.equipment.to_string()],
        ..pb::WatchRequest::default()
    };
    let stream = cluster.inspection_client(1).watch(request).await.unwrap();
    let mut stream = stream.into_inner();
    let mut events = Vec::new();
    while events.len() < count {
        let next = tokio::time::timeout(RPC_TIMEOUT, stream.message())
            .await
            .expect("timed out waiting for an event");
        if let Some(Item::Event(event)) = next.unwrap().expect("the stream should stay open").item {
            events.push(event);
        }
    }
    events
}
