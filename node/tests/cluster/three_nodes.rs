//! Tests three node processes through gRPC: every node serves requests, and crashes lose no data.

use std::time::Duration;

use portcullis_domain::id::{Digest, NodeId};
use portcullis_domain::lane::LaneSpec;
use portcullis_domain::merkle;
use portcullis_domain::merkle::leaf_hash;
use portcullis_domain::message::{FromDevice, ToDevice};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::watch_response::Item;
use portcullis_simulator::{PortOptions, PortPlan, ReadingSource, SensorSet};
use portcullis_wire::status::{LaneOwner, WriteFailure};
use prost::Message as _;
use tonic::Code;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;

use crate::support::{
    Cluster, DEADLINE, RpcRefusal, TestDevice, announce_request, announce_visit, deadline, eventually, full_lane,
    portal_only_lane, portcullis, request_context,
};

/// Containers announced for this terminal are never scanned, so their state is stable.
const LANELESS_TERMINAL: &str = "T9";
const RPC_TIMEOUT: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_respond_consistently_and_survive_leader_and_full_cluster_crashes() {
    let mut cluster = Cluster::start(3, vec![portal_only_lane()]).await;
    every_node_serves_status_health_and_reflection(&cluster).await;

    let first = announce_request("req-1", "MSKU1234565", LANELESS_TERMINAL);
    let response = write_through_follower_is_visible_to_linearizable_reads(&cluster, &first).await;
    assert_commands_read(&cluster, cluster.follower().await, true).await;
    let refused = refusals_are_identical_on_retry(&cluster, response.inspection).await;
    pagination_works_across_nodes(&cluster).await;
    a_lane_closes_and_opens(&cluster).await;
    verify_log(&cluster).await;
    let (resume_token, resume_entry) = watch_resumes_on_another_node_without_gaps_or_duplicates(&cluster).await;
    let head_before_crashes = cluster.converged_log_head().await;

    // The leader dies.
    let leader = cluster.leader().await;
    cluster.node(leader).kill().await;
    let retried = cluster.announce(&first).await;
    assert_eq!(
        retried.encode_to_vec(),
        response.encode_to_vec(),
        "a retry returns identical bytes"
    );
    let second = announce_request("req-2", "CSQU3054383", LANELESS_TERMINAL);
    let second_response = cluster.announce(&second).await;
    // `known` is set if the inspection already existed.
    assert!(!second_response.known);
    cluster.node(leader).start();
    cluster.wait_until_ready().await;

    // All nodes crash at once. Every acknowledged write must be on disk.
    cluster.kill_all().await;
    cluster.node(1).start();
    node_without_quorum_serves_only_local_reads(&cluster, 1).await;
    assert_commands_read(&cluster, 1, false).await;
    for id in [2, 3] {
        cluster.node(id).start();
    }
    cluster.wait_until_ready().await;
    for (request, response) in [(&first, &response), (&second, &second_response)] {
        let retried = cluster.announce(request).await;
        assert_eq!(
            retried.encode_to_vec(),
            response.encode_to_vec(),
            "a retry returns identical bytes"
        );
    }
    assert_eq!(
        refused_departure(&cluster, 3, "req-depart", "MSKU1234565").await,
        refused
    );
    let leaves_after_crashes = verify_log(&cluster).await;
    assert_eq!(
        root_of(&leaves_after_crashes[..usize::try_from(head_before_crashes.size).unwrap()]),
        head_before_crashes.root.as_ref(),
        "no entry has changed"
    );
    let resumed_events = watch(
        &cluster,
        2,
        pb::WatchRequest {
            resume_token,
            ..Default::default()
        },
        1,
    )
    .await;
    assert_eq!(resumed_events[0].0, resume_entry, "the resume token survives a restart");
}

async fn direct_attach_is_redirected_to_the_lanes_node(cluster: &Cluster) {
    let attach = async |node: u64| {
        let channel = cluster.nodes[&node].channel.clone();
        TestDevice::try_attach_without_relay(channel, 1, "lane-1-controller", 1).await
    };
    let refused = attach(3).await.err().expect("another node runs the lane");
    assert_eq!(
        RpcRefusal::from_status(&refused),
        RpcRefusal::new(Code::FailedPrecondition, "LANE_ELSEWHERE", "hello.home_only")
    );
    let lane_host = LaneOwner::from_status(&refused).expect("the error names the node");
    assert_eq!(
        (lane_host.node, lane_host.address),
        (NodeId(2), cluster.nodes[&2].address.to_string())
    );
    let mut device = attach(2).await.expect("node 2 hosts the lane");
    let welcome = |message| matches!(message, ToDevice::Welcome { .. }).then_some(());
    device.expect_message("a welcome", welcome).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn devices_complete_a_pass_through_a_relaying_node() {
    let lane = LaneSpec {
        nodes: vec![NodeId(2)],
        ..full_lane()
    };
    let cluster = Cluster::start(3, vec![lane]).await;
    let status = cluster
        .cluster_client(1)
        .get_status(pb::GetStatusRequest {})
        .await
        .unwrap()
        .into_inner();
    let lane_host = status
        .placements
        .iter()
        .find(|placement| placement.text == "lane/1")
        .expect("the lane is placed");
    assert_eq!(lane_host.node, 2, "the lane runs on its configured node");
    let channel = cluster.nodes[&3].channel.clone();
    direct_attach_is_redirected_to_the_lanes_node(&cluster).await;

    let plan = PortPlan::new(7, 1, PortOptions::for_terminal("T1").unwrap());
    let visit = &plan.visits()[0];
    let source = ReadingSource::new(7, SensorSet::Basic);
    let mut controller = TestDevice::attach(&channel, 1, "lane-1-controller", 1).await;
    let mut sensors = Vec::new();
    for modality in SensorSet::Basic.modalities().iter().copied() {
        sensors.push((
            modality,
            TestDevice::attach(&channel, 1, &format!("lane-1-{modality}"), 1).await,
        ));
    }

    let inspection = announce_visit(&cluster, visit, "visit-0").await;
    let called = controller
        .expect_message("a call-up", |message| match message {
            ToDevice::CallUp {
                inspection, equipment, ..
            } => Some((inspection.0, equipment)),
            _ => None,
        })
        .await;
    assert_eq!(called, (inspection, visit.equipment.clone()));
    controller
        .send(FromDevice::Arrived {
            equipment: visit.equipment.clone(),
        })
        .await;
    let passes = sensors
        .iter_mut()
        .map(|(modality, sensor)| sensor.measure(*modality, &source, visit));
    futures::future::join_all(passes).await;
    let (open, barrier_inspection) = controller
        .expect_message("an order to the barrier", |message| match message {
            ToDevice::Barrier { open, inspection, .. } => Some((open, inspection.0)),
            _ => None,
        })
        .await;
    assert_eq!(barrier_inspection, inspection);

    let response = cluster.inspection(1, inspection).await;
    let case = response.inspection.unwrap();
    let conclusion = case.conclusion.clone().expect("the case is concluded");
    assert_eq!(
        open,
        conclusion.tier() == pb::Tier::Release,
        "the barrier opens for a release and for nothing else"
    );
    let mut modalities: Vec<_> = case.evidence.iter().map(pb::Evidence::modality).collect();
    modalities.sort_unstable();
    use pb::Modality::{Manifest, Ocr, Radiation, Weighbridge};
    assert_eq!(modalities, [Manifest, Radiation, Weighbridge, Ocr]);
    assert!(case.evidence.iter().all(|evidence| evidence.digest.len() == 32));
    let explanation = case.explanation.expect("the case has an explanation");
    assert_eq!(explanation.families.len(), 6);
    for family in &explanation.families {
        let contribution_sum: i32 = family.contributions.iter().map(|item| item.adds_milli_decibans).sum();
        assert_eq!(
            family.prior_milli_decibans + contribution_sum,
            family.score_milli_decibans,
            "{family:?}"
        );
    }
    let kinds: Vec<&str> = response.timeline.iter().map(|event| event.kind.as_str()).collect();
    let expected = [
        "announced",
        "profiled",
        "assigned",
        "pass_started",
        "evidence_recorded",
        "concluded",
    ];
    assert!(expected.iter().all(|kind| kinds.contains(kind)), "{kinds:?}");
}

async fn every_node_serves_status_health_and_reflection(cluster: &Cluster) {
    let leader = cluster.leader().await;
    for id in cluster.ids() {
        let status = cluster
            .cluster_client(id)
            .get_status(pb::GetStatusRequest {})
            .await
            .unwrap()
            .into_inner();
        assert_eq!(status.cluster_id, cluster.id.to_string());
        assert_eq!(
            (status.answering_node, status.leader, status.nodes.len()),
            (id, Some(leader), 3)
        );
        let node_status = cluster
            .cluster_client(id)
            .get_node_status(pb::GetNodeStatusRequest {})
            .await
            .unwrap()
            .into_inner();
        assert_eq!(node_status.node.as_ref().map(|node| node.id), Some(id));
        assert!(node_status.has_quorum);

        wait_for_health(cluster, id, ServingStatus::Serving).await;
        let channel = cluster.nodes[&id].channel.clone();
        let (services, has_descriptor) = reflect_v1(channel.clone()).await;
        assert_eq!(reflect_v1alpha(channel).await, (services.clone(), has_descriptor));
        for service in [
            "portcullis.v1.InspectionService",
            "portcullis.v1.LaneService",
            "grpc.health.v1.Health",
        ] {
            assert!(
                services.iter().any(|known| known == service),
                "{service} is not among {services:?}"
            );
        }
        assert!(has_descriptor, "reflection returns the symbol's descriptor");
    }
}

async fn wait_for_health(cluster: &Cluster, id: u64, wanted: ServingStatus) {
    eventually(&format!("node {id} is {wanted:?}"), async || {
        let mut client = HealthClient::new(cluster.nodes[&id].channel.clone());
        let response = client
            .check(HealthCheckRequest::default())
            .await
            .map_err(|status| status.to_string())?;
        let found = response.into_inner().status();
        if found == wanted {
            Ok(())
        } else {
            Err(format!("{found:?}"))
        }
    })
    .await;
}

/// Defines a client for one version of gRPC reflection. It returns the listed services, and whether a known symbol has
/// a descriptor.
macro_rules! reflect {
    ($name:ident, $version:ident) => {
        async fn $name(channel: tonic::transport::Channel) -> (Vec<String>, bool) {
            use pb::server_reflection_request::MessageRequest;
            use pb::server_reflection_response::MessageResponse;
            use tonic_reflection::pb::$version as pb;
            let request = |message| pb::ServerReflectionRequest {
                host: String::new(),
                message_request: Some(message),
            };
            let symbol = "portcullis.v1.AnnounceRequest".to_owned();
            let requests = [
                request(MessageRequest::ListServices(String::new())),
                request(MessageRequest::FileContainingSymbol(symbol)),
            ];
            let mut client = pb::server_reflection_client::ServerReflectionClient::new(channel);
            let responses = client
                .server_reflection_info(futures::stream::iter(requests))
                .await
                .unwrap();
            let mut responses = responses.into_inner();
            let (mut services, mut has_descriptor) = (Vec::new(), false);
            while let Some(response) = responses.message().await.unwrap() {
                match response.message_response.unwrap() {
                    MessageResponse::ListServicesResponse(list) => {
                        // Each version of reflection lists itself but not the other version. Exclude the reflection
                        // services, so that the two lists can be compared.
                        services = list.service.into_iter().map(|service| service.name).collect();
                        services.retain(|name| !name.starts_with("grpc.reflection."));
                        services.sort_unstable();
                    }
                    MessageResponse::FileDescriptorResponse(files) => {
                        has_descriptor = files
                            .file_descriptor_proto
                            .iter()
                            .any(|file| String::from_utf8_lossy(file).contains("AnnounceRequest"));
                    }
                    other => panic!("{other:?}"),
                }
            }
            (services, has_descriptor)
        }
    };
}

reflect!(reflect_v1, v1);
reflect!(reflect_v1alpha, v1alpha);

async fn write_through_follower_is_visible_to_linearizable_reads(
    cluster: &Cluster,
    request: &pb::AnnounceRequest,
) -> pb::AnnounceResponse {
    let follower = cluster.follower().await;
    let response = cluster
        .inspection_client(follower)
        .announce(deadline(request.clone(), RPC_TIMEOUT))
        .await
        .unwrap()
        .into_inner();
    assert!(!response.known && response.inspection > 0);
    let applied = response.applied.unwrap();
    assert_eq!(
        applied.command_number, response.inspection,
        "an inspection has the number of its command"
    );
    for id in cluster.ids() {
        let request = pb::GetInspectionRequest {
            target: Some(pb::get_inspection_request::Target::EquipmentId(
                "msku 123456-5".to_owned(),
            )),
            consistency: pb::Consistency::Quorum.into(),
            ..pb::GetInspectionRequest::default()
        };
        let found = cluster
            .inspection_client(id)
            .get_inspection(deadline(request, RPC_TIMEOUT))
            .await
            .unwrap()
            .into_inner();
        let point = found.read_point.unwrap();
        assert!(point.linearizable && point.node == id && point.command_number >= applied.command_number);
        assert_eq!(found.inspection.unwrap().number, response.inspection);
        assert_eq!(found.timeline[0].kind, "announced");
    }
    for id in cluster.ids() {
        let retried = cluster
            .inspection_client(id)
            .announce(deadline(request.clone(), RPC_TIMEOUT))
            .await
            .unwrap()
            .into_inner();
        assert_eq!(
            retried.encode_to_vec(),
            response.encode_to_vec(),
            "node {id}: a retry returns identical bytes"
        );
    }
    // A new request for the same container returns the existing open inspection.
    let duplicate = cluster
        .announce(&announce_request("req-1-again", "MSKU1234565", LANELESS_TERMINAL))
        .await;
    assert_eq!((duplicate.inspection, duplicate.known), (response.inspection, true));
    response
}

async fn refusals_are_identical_on_retry(cluster: &Cluster, inspection: u64) -> RpcRefusal {
    cluster.wait_for_stage(1, inspection, pb::Stage::Queued).await;
    let refused = refused_departure(cluster, 1, "req-depart", "MSKU1234565").await;
    assert_eq!(
        refused,
        RpcRefusal::new(Code::FailedPrecondition, "NOT_RELEASED", "equipment_id")
    );
    assert_eq!(
        refused_departure(cluster, 2, "req-depart", "MSKU1234565").await,
        refused
    );
    let request = pb::AdjudicateRequest {
        context: request_context("req-adjudicate"),
        inspection,
        ruling: pb::Ruling::Release.into(),
        reason: "looks fine".to_owned(),
        ..pb::AdjudicateRequest::default()
    };
    for id in cluster.ids() {
        let status = cluster
            .inspection_client(id)
            .adjudicate(deadline(request.clone(), RPC_TIMEOUT))
            .await
            .unwrap_err();
        assert_eq!(
            RpcRefusal::from_status(&status),
            RpcRefusal::new(Code::FailedPrecondition, "WRONG_STAGE", "inspection")
        );
    }
    refused
}

async fn refused_departure(cluster: &Cluster, node: u64, request_id: &str, equipment_id: &str) -> RpcRefusal {
    let request = pb::ReportDepartureRequest {
        context: request_context(request_id),
        equipment_id: equipment_id.to_owned(),
    };
    RpcRefusal::from_status(
        &cluster
            .inspection_client(node)
            .report_departure(deadline(request, RPC_TIMEOUT))
            .await
            .unwrap_err(),
    )
}

async fn pagination_works_across_nodes(cluster: &Cluster) {
    let mut announced = Vec::new();
    for number in 0..7 {
        let request = announce_request(&format!("page-{number}"), &format!("PAGE{number}"), "T8");
        announced.push(cluster.announce(&request).await.inspection);
    }
    let (mut listed, mut page_token, mut pages) = (Vec::new(), String::new(), 0);
    loop {
        let request = pb::ListInspectionsRequest {
            terminal: "T8".to_owned(),
            equipment_id_prefix: "page".to_owned(),
            page_size: 3,
            page_token,
            consistency: pb::Consistency::Quorum.into(),
            ..pb::ListInspectionsRequest::default()
        };
        let node = 1 + pages % 3;
        let page = cluster
            .inspection_client(node)
            .list_inspections(deadline(request, RPC_TIMEOUT))
            .await
            .unwrap()
            .into_inner();
        assert!(
            page.inspections.iter().all(|inspection| inspection.manifest.is_none()),
            "lists use the basic view"
        );
        listed.extend(page.inspections.iter().map(|inspection| inspection.number));
        page_token = page.next_page_token;
        pages += 1;
        if page_token.is_empty() {
            break;
        }
    }
    assert_eq!((listed, pages), (announced, 3));
}

async fn a_lane_closes_and_opens(cluster: &Cluster) {
    for (turn, open) in [false, true].into_iter().enumerate() {
        let node = 1 + turn as u64;
        let id = format!("lane-{open}");
        let applied = if open {
            let request = pb::OpenLaneRequest {
                context: request_context(&id),
                lane: 1,
                reason: String::new(),
            };
            cluster
                .lane_client(node)
                .open_lane(deadline(request, RPC_TIMEOUT))
                .await
                .unwrap()
                .into_inner()
                .applied
        } else {
            let request = pb::CloseLaneRequest {
                context: request_context(&id),
                lane: 1,
                reason: String::new(),
            };
            cluster
                .lane_client(node)
                .close_lane(deadline(request, RPC_TIMEOUT))
                .await
                .unwrap()
                .into_inner()
                .applied
        };
        assert!(applied.unwrap().entry.is_some());
        let request = pb::ListLanesRequest {
            consistency: pb::Consistency::Quorum.into(),
            ..pb::ListLanesRequest::default()
        };
        let lanes = cluster
            .lane_client(3)
            .list_lanes(deadline(request, RPC_TIMEOUT))
            .await
            .unwrap()
            .into_inner()
            .lanes;
        assert_eq!((lanes.len(), lanes[0].open), (1, open));
    }
}

/// Reads the whole log, round-robin over the nodes, checks its hashes, and returns the leaves.
async fn verify_log(cluster: &Cluster) -> Vec<Vec<u8>> {
    let head = cluster.converged_log_head().await;
    let mut leaves: Vec<Vec<u8>> = Vec::new();
    for entry in 0..head.size {
        let node = 1 + entry % 3;
        let request = pb::GetEntryRequest { entry };
        let found = cluster
            .log_client(node)
            .get_entry(deadline(request, RPC_TIMEOUT))
            .await
            .unwrap()
            .into_inner();
        assert_eq!(found.entry, entry);
        assert_eq!(found.leaf_hash.as_ref(), leaf_hash(&found.leaf).0, "entry {entry}");
        let event = found.event.unwrap();
        assert_eq!(event.entry, entry);
        serde_json::from_str::<serde_json::Value>(&event.detail_json).expect("the detail is JSON");
        leaves.push(found.leaf.to_vec());
    }
    assert_eq!(
        root_of(&leaves),
        head.root.as_ref(),
        "the root is that of the leaves (RFC 6962)"
    );
    let beyond = pb::GetEntryRequest {
        entry: head.size + 1000,
    };
    let status = cluster
        .log_client(1)
        .get_entry(deadline(beyond, RPC_TIMEOUT))
        .await
        .unwrap_err();
    assert_eq!(
        RpcRefusal::from_status(&status),
        RpcRefusal::new(Code::OutOfRange, "ENTRY_BEYOND_HEAD", "entry")
    );
    leaves
}

fn root_of(leaves: &[Vec<u8>]) -> [u8; 32] {
    let Digest(root) = merkle::root_of(leaves.iter().map(|leaf| leaf_hash(leaf)));
    root
}

/// Watches the first half of the log on one node and resumes on another. Returns the resume token and the entry at
/// which it resumes.
async fn watch_resumes_on_another_node_without_gaps_or_duplicates(cluster: &Cluster) -> (String, u64) {
    let size = cluster.converged_log_head().await.size;
    let half = usize::try_from(size / 2).unwrap();
    let from_start = pb::WatchRequest {
        from_entry: Some(0),
        ..pb::WatchRequest::default()
    };
    let first = watch(cluster, 1, from_start, half).await;
    let resume_token = first[half - 1].1.clone();
    let resume = pb::WatchRequest {
        resume_token: resume_token.clone(),
        ..pb::WatchRequest::default()
    };
    let rest = watch(cluster, 3, resume, usize::try_from(size).unwrap() - half).await;
    let entries: Vec<u64> = first.iter().chain(&rest).map(|(entry, _)| *entry).collect();
    assert_eq!(entries, (0..size).collect::<Vec<_>>());

    // A watch can also start from a timestamp, here on the third node.
    let events = cluster.events(1, 0, size).await;
    let start_ms = events[half].at_ms;
    let since = pb::WatchRequest {
        from_time_ms: Some(start_ms),
        ..pb::WatchRequest::default()
    };
    let expected_entry = events.iter().find(|event| event.at_ms >= start_ms).unwrap().entry;
    assert_eq!(watch(cluster, 2, since, 1).await[0].0, expected_entry);
    (resume_token, half as u64)
}

/// Returns the entry number and resume token of the first `count` events.
async fn watch(cluster: &Cluster, node: u64, request: pb::WatchRequest, count: usize) -> Vec<(u64, String)> {
    let mut stream = cluster
        .inspection_client(node)
        .watch(request)
        .await
        .unwrap()
        .into_inner();
    let mut events = Vec::new();
    let receive_all = async {
        while events.len() < count {
            let response = stream.message().await.unwrap().expect("the stream is open");
            if let Some(Item::Event(event)) = response.item {
                events.push((event.entry, response.resume_token));
            }
        }
    };
    tokio::time::timeout(DEADLINE, receive_all)
        .await
        .expect("the events come in time");
    events
}

async fn node_without_quorum_serves_only_local_reads(cluster: &Cluster, id: u64) {
    wait_for_health(cluster, id, ServingStatus::NotServing).await;
    let request = |consistency: pb::Consistency| pb::GetHeadRequest {
        consistency: consistency.into(),
    };
    // A local read succeeds, and is marked as not linearizable.
    let local = cluster
        .log_client(id)
        .get_head(deadline(request(pb::Consistency::Local), RPC_TIMEOUT))
        .await
        .unwrap()
        .into_inner();
    assert!(!local.read_point.unwrap().linearizable);
    let (mut log, mut inspections) = (cluster.log_client(id), cluster.inspection_client(id));
    let write = announce_request("req-alone", "HLXU2008419", LANELESS_TERMINAL);
    let (read, written) = tokio::join!(
        // The server responds before the client's deadline, so that the error carries a reason.
        log.get_head(deadline(request(pb::Consistency::Quorum), Duration::from_secs(2))),
        inspections.announce(deadline(write, Duration::from_secs(3))),
    );
    assert_eq!(
        RpcRefusal::from_status(&read.unwrap_err()),
        RpcRefusal::new(Code::Unavailable, "NO_QUORUM", "")
    );
    let outcome = WriteFailure::from_status(&written.unwrap_err());
    assert!(outcome.retry_delay().is_some(), "the write is retryable: {outcome:?}");
}

/// With a quorum, a command must not miss a write that another node acknowledged. Without one, it must still respond.
async fn assert_commands_read(cluster: &Cluster, node: u64, linearizable: bool) {
    let endpoint = cluster.endpoint(node);
    for command in ["inspection ls", "inspection show MSKU1234565", "lane ls"] {
        let arguments = Vec::from_iter(command.split(' ').chain(["-o", "json", "--endpoint", &endpoint]));
        // On a busy machine, the quorum may take longer than the command waits.
        eventually(command, async || {
            let output = portcullis(&arguments, DEADLINE).await;
            let response = output.ok_json();
            let is_linearizable = response["read_point"]["linearizable"] == true;
            assert_eq!(
                output.stderr.contains("may be out of date"),
                !is_linearizable,
                "{output:?}"
            );
            (is_linearizable == linearizable)
                .then_some(())
                .ok_or(response.to_string())
        })
        .await;
    }
}
