//! Tests that invalid input is refused with a reason and field, is not written to the log, and leaves the cluster
//! working.

use std::time::Duration;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{ClusterId, EntryNo, InspectionNo, LaneId, PassNo, SampleNo, TerminalId};
use portcullis_domain::lane::{DeviceKind, LaneSpec};
use portcullis_domain::message::FromDevice;
use portcullis_domain::reading::{OcrCandidate, ReadingContent, Recognition, Weighing};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::lane_service_client::LaneServiceClient;
use portcullis_wire::status::WriteFailure;
use portcullis_wire::token::{FilterHash, encode_page_token, encode_resume_token};
use tonic::{Code, Response, Status};

use crate::support::{
    Cluster, RpcRefusal, TestDevice, announce_request, deadline, device_spec, portcullis, request_context, sensor_spec,
    sign_as,
};

const RPC_TIMEOUT: Duration = Duration::from_secs(5);
const TERMINAL_WITHOUT_LANES: &str = "T9";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn invalid_requests_are_refused_without_side_effects() {
    let cluster = Cluster::start(3, vec![weighbridge_and_ocr_lane(1)]).await;
    let accepted_request = announce_request("req-1", "MSKU1234565", TERMINAL_WITHOUT_LANES);
    let inspection = cluster.announce(&accepted_request).await.inspection;
    cluster.wait_for_stage(1, inspection, pb::Stage::Queued).await;
    let before = cluster.converged_log_head().await.size;

    check_invalid_announcements(&cluster, &accepted_request).await;
    check_invalid_tokens(&cluster).await;
    check_unknown_ids(&cluster).await;
    check_invalid_device_attachments(&cluster).await;
    check_size_limits(&cluster).await;

    // Only the cluster's internal events may have been logged in the meantime.
    let after = cluster.converged_log_head().await.size;
    for event in cluster.events(2, before, after).await {
        let is_external = matches!(
            event.actor.as_ref().and_then(|actor| actor.actor.as_ref()),
            Some(pb::actor::Actor::External(_))
        );
        assert!(
            !is_external && event.inspections.is_empty(),
            "a refused request left {event:?}"
        );
    }
    check_retry_after_expired_deadline(&cluster).await;
    let response = cluster
        .announce(&announce_request("req-good", "CSQU3054383", TERMINAL_WITHOUT_LANES))
        .await;
    assert!(!response.known && response.applied.unwrap().entry.is_some());
    cluster.wait_for_stage(3, response.inspection, pb::Stage::Queued).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn invalid_readings_become_findings_and_never_cause_a_release() {
    let cluster = Cluster::start(3, vec![weighbridge_and_ocr_lane(1)]).await;
    let channel = cluster.nodes[&2].channel.clone();
    let inspection = cluster
        .announce(&announce_request("req-1", "MSKU1234565", "T1"))
        .await
        .inspection;
    let mut scale = TestDevice::attach(&channel, 1, "lane-1-weighbridge", 5).await;
    let mut camera = TestDevice::attach(&channel, 1, "lane-1-ocr", 5).await;
    let mut controller = TestDevice::attach(&channel, 1, "lane-1-controller", 5).await;

    // A pass is one trip of a container through the lane. A reading sent before the pass starts is refused, and so is
    // the arrival of an unannounced container.
    let equipment = EquipmentId::new("MSKU1234565").unwrap();
    let first_pass = (InspectionNo(inspection), PassNo(1));
    let subject = Some((first_pass, &equipment));
    let early = scale.signed_reading(weighing(), subject, SampleNo(1));
    scale.send(FromDevice::Reading(early)).await;
    assert_eq!(scale.wait_for_refusal().await, (1, "NO_PASS".to_owned()));
    controller
        .send(FromDevice::Arrived {
            equipment: EquipmentId::new("TGHU7654322").unwrap(),
        })
        .await;
    assert_eq!(controller.wait_for_refusal().await.1, "UNKNOWN_CONTAINER");

    // Start a pass for the announced container.
    controller
        .send(FromDevice::Arrived {
            equipment: equipment.clone(),
        })
        .await;
    let (started_inspection, pass) = scale.wait_for_pass_start().await;
    assert_eq!(started_inspection.0, inspection);
    assert_eq!(camera.wait_for_pass_start().await, (started_inspection, pass));
    let before = cluster.converged_log_head().await.size;

    let mut forged = scale.signed_reading(weighing(), subject, SampleNo(1));
    forged.signature[10] ^= 1;
    scale.send(FromDevice::Reading(forged)).await;
    assert_eq!(scale.wait_for_refusal().await.1, "SIGNATURE_INVALID");
    // A weighbridge reading signed with the key of another device on the lane.
    let mut foreign = scale.signed_reading(weighing(), subject, SampleNo(1));
    sign_as("lane-1-ocr", &mut foreign);
    scale.send(FromDevice::Reading(foreign)).await;
    assert_eq!(scale.wait_for_refusal().await.1, "SIGNATURE_INVALID");
    let other = EquipmentId::new("TGHU7654322").unwrap();
    let wrong_container = scale.signed_reading(weighing(), Some((first_pass, &other)), SampleNo(1));
    scale.send(FromDevice::Reading(wrong_container)).await;
    assert_eq!(
        scale.wait_for_refusal().await,
        (4, "READING_FOR_ANOTHER_CONTAINER".to_owned())
    );
    let wrong_modality = scale.signed_reading(ocr_result(), subject, SampleNo(1));
    scale.send(FromDevice::Reading(wrong_modality)).await;
    assert_eq!(scale.wait_for_refusal().await, (5, "WRONG_MODALITY".to_owned()));
    let valid = scale.signed_reading(weighing(), subject, SampleNo(1));
    scale.send(FromDevice::Reading(valid.clone())).await;
    scale.send(FromDevice::Reading(valid)).await;
    assert_eq!(scale.wait_for_refusal().await, (6, "READING_REPLAYED".to_owned()));
    // Alarms and membership entries may be logged meanwhile.
    let size = cluster.converged_log_head().await.size;
    if size > before {
        let logged = cluster.events(2, before, size).await;
        let recorded = logged.iter().any(|event| event.kind.starts_with("evidence"));
        assert!(!recorded, "refused readings must not be logged: {logged:?}");
        let timeline = cluster.inspection(2, inspection).await.timeline;
        let changed = timeline.iter().any(|event| event.entry >= before);
        assert!(!changed, "no entry is about the inspection: {timeline:?}");
    }

    // The device streams remain usable after the refusals.
    let ocr_reading = camera.signed_reading(ocr_result(), subject, SampleNo(1));
    camera.send(FromDevice::Reading(ocr_reading)).await;
    camera
        .send(FromDevice::PassEnded {
            inspection: started_inspection,
            pass,
        })
        .await;
    scale
        .send(FromDevice::PassEnded {
            inspection: started_inspection,
            pass: PassNo(pass.0),
        })
        .await;
    let case = crate::support::eventually("the inspection is concluded", async || {
        let found = cluster.inspection(3, inspection).await.inspection.unwrap();
        if found.conclusion.is_some() {
            Ok(found)
        } else {
            Err(format!("{:?}", found.stage()))
        }
    })
    .await;
    let tier = case.conclusion.as_ref().unwrap().tier();
    assert!(
        matches!(tier, pb::Tier::Review | pb::Tier::Exam),
        "must not be released without radiation evidence: {tier:?}"
    );
    let weighbridge_evidence = case
        .evidence
        .iter()
        .find(|evidence| evidence.modality() == pb::Modality::Weighbridge)
        .unwrap();
    let reported: Vec<&str> = weighbridge_evidence
        .findings
        .iter()
        .filter_map(|reported| Some(reported.finding.as_ref()?.field.as_str()))
        .collect();
    for reason in ["SIGNATURE_INVALID", "READING_REPLAYED", "READING_FOR_ANOTHER_CONTAINER"] {
        assert!(
            reported.contains(&reason),
            "{reason} is not among the findings {reported:?}"
        );
    }
    crate::support::eventually("three forged readings raise an alarm", async || {
        let alarms = portcullis(&["alarm", "ls", "--endpoint", &cluster.endpoint(1)], RPC_TIMEOUT)
            .await
            .stdout;
        alarms.contains("security:forgery").then_some(()).ok_or(alarms)
    })
    .await;
}

#[tokio::test]
#[ignore = "slow: consensus"]
async fn errors_command_lists_node_and_lane_reasons() {
    let listed = portcullis(&["errors", "-o", "json"], RPC_TIMEOUT).await.ok_json();
    let known: Vec<&str> = listed["reasons"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|row| row["code"].as_str())
        .collect();
    let expected = [
        "ASSIGNED_ELSEWHERE",
        "COMMAND_UNREADABLE",
        "DEADLINE_BEFORE_SUBMIT",
        "ENTRY_BEYOND_HEAD",
        "ENTRY_NOT_HERE",
        "INVALID_ARGUMENT",
        "LANE_CLOSED",
        "LANE_ELSEWHERE",
        "LANE_NOT_RUNNING",
        "NODE_STOPPED",
        "NOT_PROFILED",
        "NO_LEADER",
        "NO_PASS",
        "NO_QUORUM",
        "OVERLOADED",
        "READING_REPLAYED",
        "REQUEST_ID_REUSED",
        "SIGNATURE_INVALID",
        "TOKEN_MALFORMED",
        "UNKNOWN_CONTAINER",
        "UNKNOWN_DEVICE",
    ];
    for reason in expected {
        assert!(known.contains(&reason), "{reason} is not among {known:?}");
    }
}

fn weighbridge_and_ocr_lane(lane: u32) -> LaneSpec {
    LaneSpec {
        id: LaneId(lane),
        terminal: TerminalId::new("T1").unwrap(),
        devices: vec![
            device_spec(&format!("lane-{lane}-controller"), DeviceKind::Controller),
            sensor_spec(lane, Modality::Weighbridge),
            sensor_spec(lane, Modality::Ocr),
        ],
        nodes: Vec::new(),
        usual_pass_s: 90,
        scheduled: false,
    }
}

fn weighing() -> ReadingContent {
    ReadingContent::Weighing(Weighing {
        gross_mass_kg: 32_000,
        vehicle_mass_kg: Some(14_000),
        sigma_kg: None,
        speed_mm_s: 0,
        axles_kg: Vec::new(),
    })
}

fn ocr_result() -> ReadingContent {
    let candidate = OcrCandidate {
        text: "MSKU1234565".to_owned(),
        confidence_permille: 990,
    };
    ReadingContent::Recognition(Recognition {
        candidates: vec![candidate],
        seal: None,
    })
}

fn refusal<T: std::fmt::Debug>(result: Result<Response<T>, Status>) -> RpcRefusal {
    RpcRefusal::from_status(&result.expect_err("the request should be refused"))
}

async fn check_invalid_announcements(cluster: &Cluster, accepted_request: &pb::AnnounceRequest) {
    let invalid = |field: &str| RpcRefusal::new(Code::InvalidArgument, "INVALID_ARGUMENT", field);
    let altered = |alter: &dyn Fn(&mut pb::AnnounceRequest)| {
        let mut request = announce_request("req-bad", "CSQU3054383", TERMINAL_WITHOUT_LANES);
        alter(&mut request);
        request
    };
    let mut cases: Vec<(pb::AnnounceRequest, RpcRefusal)> = [
        "",
        "ABCDEFGHIJKLMNOPQR",
        "MSKU\u{7}1234565",
        "MÜSKU123",
        // The first letter is Cyrillic.
        "\u{41c}SKU1234565",
        "MSKU_1234565",
    ]
    .into_iter()
    .map(|id| {
        (
            announce_request("req-bad", id, TERMINAL_WITHOUT_LANES),
            invalid("announcement.equipment_id"),
        )
    })
    .collect();
    cases.push((altered(&|request| request.context = None), invalid("context")));
    cases.push((
        altered(&|request| request.context.as_mut().unwrap().request_id.clear()),
        invalid("context.request_id"),
    ));
    cases.push((
        altered(&|request| request.context.as_mut().unwrap().source = "two words".to_owned()),
        invalid("context.source"),
    ));
    cases.push((
        altered(&|request| request.context.as_mut().unwrap().principal = "x".repeat(65)),
        invalid("context.principal"),
    ));
    cases.push((altered(&|request| request.announcement = None), invalid("announcement")));
    cases.push((
        altered(&|request| request.announcement.as_mut().unwrap().manifest = None),
        invalid("announcement.manifest"),
    ));
    cases.push((
        altered(&|request| request.announcement.as_mut().unwrap().priority = 256),
        invalid("announcement.priority"),
    ));
    cases.push((
        altered(&|request| request.announcement.as_mut().unwrap().terminal = "T 1".to_owned()),
        invalid("announcement.terminal"),
    ));
    // Every node refuses a request ID that is reused for another container.
    let mut reused = accepted_request.clone();
    reused.announcement.as_mut().unwrap().equipment_id = "CSQU3054383".to_owned();
    for _ in cluster.ids() {
        let expected = RpcRefusal::new(Code::AlreadyExists, "REQUEST_ID_REUSED", "context.request_id");
        cases.push((reused.clone(), expected));
    }
    let mut node_ids = cluster.ids().into_iter().cycle();
    for (request, expected) in cases {
        let id = node_ids.next().unwrap();
        let result = cluster
            .inspection_client(id)
            .announce(deadline(request.clone(), RPC_TIMEOUT))
            .await;
        assert_eq!(refusal(result), expected, "{request:?}");
    }
    let invalid_container = pb::ReportDepartureRequest {
        context: request_context("req-bad"),
        equipment_id: "*".to_owned(),
    };
    assert_eq!(
        refusal(cluster.inspection_client(1).report_departure(invalid_container).await),
        invalid("equipment_id")
    );
    let missing_target = pb::GetInspectionRequest::default();
    assert_eq!(
        refusal(cluster.inspection_client(1).get_inspection(missing_target).await),
        invalid("inspection")
    );
    let blank_reason = pb::AdjudicateRequest {
        context: request_context("req-bad"),
        inspection: 1,
        ruling: pb::Ruling::Hold.into(),
        reason: " ".to_owned(),
        ..pb::AdjudicateRequest::default()
    };
    assert_eq!(
        refusal(cluster.inspection_client(1).adjudicate(blank_reason).await),
        invalid("reason")
    );
}

async fn check_invalid_tokens(cluster: &Cluster) {
    let filter_hash = FilterHash([0; 8]);
    let other_cluster = ClusterId([9; 16]);
    let (invalid, out_of_range) = (Code::InvalidArgument, Code::OutOfRange);
    let tokens = [
        ("garbage".to_owned(), invalid, "TOKEN_MALFORMED"),
        ("ä".repeat(40), invalid, "TOKEN_MALFORMED"),
        ("A".repeat(5000), invalid, "TOKEN_MALFORMED"),
        (
            encode_page_token(other_cluster, InspectionNo(1), filter_hash),
            out_of_range,
            "TOKEN_OF_OTHER_CLUSTER",
        ),
        (
            encode_resume_token(cluster.id, EntryNo(1), filter_hash),
            invalid,
            "TOKEN_OF_OTHER_CALL",
        ),
        (
            encode_page_token(cluster.id, InspectionNo(1), filter_hash),
            invalid,
            "TOKEN_OF_OTHER_CONDITIONS",
        ),
    ];
    for (page_token, code, reason) in tokens {
        let request = pb::ListInspectionsRequest {
            page_token,
            ..pb::ListInspectionsRequest::default()
        };
        let result = cluster.inspection_client(1).list_inspections(request).await;
        assert_eq!(refusal(result), RpcRefusal::new(code, reason, "page_token"));
    }
    let tokens = [
        ("garbage".to_owned(), invalid, "TOKEN_MALFORMED"),
        (
            encode_resume_token(other_cluster, EntryNo(1), filter_hash),
            out_of_range,
            "TOKEN_OF_OTHER_CLUSTER",
        ),
        (
            encode_page_token(cluster.id, InspectionNo(1), filter_hash),
            invalid,
            "TOKEN_OF_OTHER_CALL",
        ),
    ];
    for (resume_token, code, reason) in tokens {
        let request = pb::WatchRequest {
            resume_token,
            ..pb::WatchRequest::default()
        };
        assert_eq!(
            refusal(cluster.inspection_client(2).watch(request).await),
            RpcRefusal::new(code, reason, "resume_token")
        );
    }
    let beyond_head = pb::WatchRequest {
        from_entry: Some(u64::MAX),
        ..pb::WatchRequest::default()
    };
    let expected = RpcRefusal::new(Code::OutOfRange, "ENTRY_BEYOND_HEAD", "entry");
    assert_eq!(refusal(cluster.inspection_client(2).watch(beyond_head).await), expected);
    let unknown_kind = pb::WatchRequest {
        kinds: vec!["conclude".to_owned()],
        ..pb::WatchRequest::default()
    };
    let expected = RpcRefusal::new(Code::InvalidArgument, "INVALID_ARGUMENT", "kinds[0]");
    assert_eq!(
        refusal(cluster.inspection_client(2).watch(unknown_kind).await),
        expected
    );
}

async fn check_unknown_ids(cluster: &Cluster) {
    let not_found = |reason: &str, field: &str| RpcRefusal::new(Code::NotFound, reason, field);
    for id in cluster.ids() {
        let request = pb::OpenLaneRequest {
            context: request_context("req-no-lane"),
            lane: 99,
            reason: String::new(),
        };
        let result = cluster.lane_client(id).open_lane(deadline(request, RPC_TIMEOUT)).await;
        assert_eq!(refusal(result), not_found("UNKNOWN_LANE", "lane"));
    }
    let by_number = pb::GetInspectionRequest {
        target: Some(pb::get_inspection_request::Target::Inspection(999_999)),
        ..pb::GetInspectionRequest::default()
    };
    let expected = not_found("UNKNOWN_INSPECTION", "inspection");
    assert_eq!(
        refusal(cluster.inspection_client(1).get_inspection(by_number).await),
        expected
    );
    let by_container = pb::GetInspectionRequest {
        target: Some(pb::get_inspection_request::Target::EquipmentId(
            "TGHU7654322".to_owned(),
        )),
        ..pb::GetInspectionRequest::default()
    };
    let expected = not_found("UNKNOWN_CONTAINER", "equipment_id");
    assert_eq!(
        refusal(cluster.inspection_client(2).get_inspection(by_container).await),
        expected
    );
    let departure = pb::ReportDepartureRequest {
        context: request_context("req-gone"),
        equipment_id: "TGHU7654322".to_owned(),
    };
    assert_eq!(
        refusal(cluster.inspection_client(3).report_departure(departure).await),
        expected
    );
    let ruling = pb::AdjudicateRequest {
        context: request_context("req-nothing"),
        inspection: 999_999,
        ruling: pb::Ruling::Hold.into(),
        reason: "suspicious".to_owned(),
        ..pb::AdjudicateRequest::default()
    };
    let expected = not_found("UNKNOWN_INSPECTION", "inspection");
    assert_eq!(refusal(cluster.inspection_client(1).adjudicate(ruling).await), expected);
}

async fn check_invalid_device_attachments(cluster: &Cluster) {
    let channel = || cluster.nodes[&1].channel.clone();
    let refused = async |lane, name: &str| {
        let result = TestDevice::try_attach(channel(), lane, name, 1).await;
        RpcRefusal::from_status(&result.err().expect("the device should be refused"))
    };
    let expected = RpcRefusal::new(Code::NotFound, "UNKNOWN_LANE", "hello.lane");
    assert_eq!(refused(99, "lane-1-ocr").await, expected);
    let expected = RpcRefusal::new(Code::InvalidArgument, "INVALID_ARGUMENT", "hello.device");
    assert_eq!(refused(1, "stranger").await, expected);
    // The first message must be `hello`.
    let pong = pb::DeviceMessage {
        message: Some(pb::device_message::Message::Pong(pb::Pong { nonce: 1 })),
    };
    let result = LaneServiceClient::new(channel())
        .attach(futures::stream::iter([pong]))
        .await;
    assert_eq!(
        refusal(result),
        RpcRefusal::new(Code::InvalidArgument, "INVALID_ARGUMENT", "message")
    );
    let empty = pb::DeviceMessage { message: None };
    let result = LaneServiceClient::new(channel())
        .attach(futures::stream::iter([empty]))
        .await;
    assert_eq!(
        refusal(result),
        RpcRefusal::new(Code::InvalidArgument, "INVALID_ARGUMENT", "message")
    );
}

async fn check_size_limits(cluster: &Cluster) {
    let mut request = announce_request("req-large", "CSQU3054383", TERMINAL_WITHOUT_LANES);
    request
        .announcement
        .as_mut()
        .unwrap()
        .manifest
        .as_mut()
        .unwrap()
        .size_type = "x".repeat(5 << 20);
    let status = cluster
        .inspection_client(2)
        .announce(deadline(request, RPC_TIMEOUT))
        .await
        .unwrap_err();
    assert!(
        matches!(status.code(), Code::OutOfRange | Code::ResourceExhausted),
        "{status:?}"
    );
    assert!(status.message().contains("4194304"), "the limit is named: {status:?}");
    // A field can exceed its own limit even if the message is small enough.
    let mut request = announce_request("req-long", "CSQU3054383", TERMINAL_WITHOUT_LANES);
    request.announcement.as_mut().unwrap().manifest.as_mut().unwrap().goods[0].description = "x".repeat(4_097);
    let result = cluster
        .inspection_client(2)
        .announce(deadline(request, RPC_TIMEOUT))
        .await;
    let field = "announcement.manifest.goods[0].description";
    assert_eq!(
        refusal(result),
        RpcRefusal::new(Code::InvalidArgument, "INVALID_ARGUMENT", field)
    );
}

async fn check_retry_after_expired_deadline(cluster: &Cluster) {
    let request = announce_request("req-hurry", "HLXU2008419", TERMINAL_WITHOUT_LANES);
    let follower = cluster.follower().await;
    let short_deadline = deadline(request.clone(), Duration::from_millis(1));
    if let Err(status) = cluster.inspection_client(follower).announce(short_deadline).await {
        let codes = [
            Code::DeadlineExceeded,
            Code::Cancelled,
            Code::Unknown,
            Code::Unavailable,
        ];
        assert!(codes.contains(&status.code()), "{status:?}");
        // The outcome is unknown, or the request expired before it was submitted. Both are safe to retry.
        let outcome = WriteFailure::from_status(&status);
        assert!(outcome.retry_delay().is_some(), "{status:?}");
    }
    let first = cluster.announce(&request).await;
    assert_eq!(
        cluster.announce(&request).await,
        first,
        "retries return the same response"
    );
    let read = pb::GetHeadRequest {
        consistency: pb::Consistency::Quorum.into(),
    };
    if let Err(status) = cluster
        .log_client(follower)
        .get_head(deadline(read, Duration::from_nanos(1)))
        .await
    {
        // Either side may detect the timeout first. If the node does, it reports that it was waiting for a quorum.
        let is_no_quorum = status.code() == Code::Unavailable && status.message().starts_with("NO_QUORUM");
        assert!(
            is_no_quorum || matches!(status.code(), Code::DeadlineExceeded | Code::Cancelled),
            "{status:?}"
        );
    }
}
