//! Tests changes to an announced container: additional declarations, amendments, and unauthorised exits with their
//! alarms.

use std::time::Duration;

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::alarm_service_client::AlarmServiceClient;
use portcullis_simulator::{PortOptions, PortPlan};
use tonic::Code;

use crate::support::{Cluster, RpcRefusal, deadline, full_lane, request_context, scan_visit, visit_announcement};

const RPC_TIMEOUT: Duration = Duration::from_secs(5);

fn document(reference: &str) -> pb::Document {
    pb::Document {
        sha256: vec![reference.len() as u8; 32].into(),
        format: "wco-dm/3.6".to_owned(),
        reference: Some(reference.to_owned()),
    }
}

/// Builds a declaration with one goods item.
fn declaration(reference: &str, code: &str, mass_kg: u64) -> pb::Manifest {
    pb::Manifest {
        document: Some(document(reference)),
        goods: vec![pb::GoodsItem {
            sequence: 1,
            commodity_code: code.to_owned(),
            gross_mass_g: Some(mass_kg * 1000),
            ..pb::GoodsItem::default()
        }],
        ..pb::Manifest::default()
    }
}

fn announcement(request_id: &str, manifest: pb::Manifest) -> pb::AnnounceRequest {
    pb::AnnounceRequest {
        context: request_context(request_id),
        announcement: Some(pb::Announcement {
            equipment_id: "GRPU1000010".to_owned(),
            terminal: "T1".to_owned(),
            manifest: Some(manifest),
            ..pb::Announcement::default()
        }),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn declarations_are_merged_and_can_be_amended_and_withdrawn() {
    let cluster = Cluster::start(1, vec![full_lane()]).await;
    let first = cluster
        .announce(&announcement("a", declaration("A-1", "0901", 1_300)))
        .await;
    // `known` is true if the container already had an inspection.
    assert!(!first.known);
    let second = announcement("b", declaration("B-7", "850760", 9_900));
    let merged = cluster.announce(&second).await;
    assert_eq!((merged.known, merged.inspection), (true, first.inspection));
    assert_eq!(merged.stage(), pb::Stage::Announced);
    assert_eq!(
        cluster.announce(&second).await,
        merged,
        "a retry returns the same response"
    );

    let case = cluster.inspection(1, first.inspection).await.inspection.unwrap();
    let manifest = case.manifest.unwrap();
    assert_eq!((manifest.goods.len(), manifest.gross_mass_g), (2, Some(11_200_000)));
    assert_eq!(case.declarations.len(), 2);

    let other_terminal = pb::AnnounceRequest {
        context: request_context("c"),
        announcement: Some(pb::Announcement {
            terminal: "T9".to_owned(),
            ..announcement("", declaration("A-1", "0901", 1_300))
                .announcement
                .unwrap()
        }),
    };
    assert_eq!(cluster.announce(&other_terminal).await.unchanged_fields, ["terminal"]);
    let amend = pb::AmendAnnouncementRequest {
        context: request_context("d"),
        equipment_id: "GRPU1000010".to_owned(),
        terminal: Some("T9".to_owned()),
        priority: Some(7),
        ..pb::AmendAnnouncementRequest::default()
    };
    let amended = cluster
        .inspection_client(1)
        .amend_announcement(deadline(amend, RPC_TIMEOUT))
        .await
        .unwrap()
        .into_inner();
    assert_eq!(amended.findings[0].code, "TERMINAL_UNKNOWN");
    let case = cluster.inspection(1, first.inspection).await.inspection.unwrap();
    assert_eq!((case.terminal.as_str(), case.priority), ("T9", 7));

    let withdraw = pb::WithdrawAnnouncementRequest {
        context: request_context("e"),
        equipment_id: "GRPU1000010".to_owned(),
        reason: "it goes by another ship".to_owned(),
    };
    cluster
        .inspection_client(1)
        .withdraw_announcement(deadline(withdraw, RPC_TIMEOUT))
        .await
        .unwrap();
    cluster.wait_for_stage(1, first.inspection, pb::Stage::Withdrawn).await;
    let reannounced = cluster
        .announce(&announcement("f", declaration("A-1", "0901", 1_300)))
        .await;
    assert!(!reannounced.known, "a withdrawn container can be announced anew");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn unauthorised_exit_raises_an_alarm_and_released_container_can_be_held() {
    let cluster = Cluster::start(1, vec![full_lane()]).await;
    let plan = PortPlan::new(7, 1, PortOptions::for_terminal("T1").unwrap());
    let visit = &plan.visits()[0];
    let inspection_no = cluster.announce(&visit_announcement(visit, "visit-0")).await.inspection;
    let equipment_id = visit.equipment.to_string();
    let exit_request = |request: &str| {
        let request = pb::RecordExitRequest {
            context: request_context(request),
            equipment_id: equipment_id.clone(),
            gate: "west".to_owned(),
            ..pb::RecordExitRequest::default()
        };
        deadline(request, RPC_TIMEOUT)
    };
    // In the response, `was_free` tells whether the container was cleared to leave.
    let unauthorised_exit = cluster
        .inspection_client(1)
        .record_exit(exit_request("exit-1"))
        .await
        .unwrap()
        .into_inner();
    assert_eq!(
        (unauthorised_exit.was_free, unauthorised_exit.inspection),
        (false, Some(inspection_no))
    );
    let mut alarms = cluster.alarm_client(1);
    let list_alarms = async |alarms: &mut AlarmServiceClient<_>| {
        let request = pb::ListAlarmsRequest {
            consistency: pb::Consistency::Quorum.into(),
            with_shelved: true,
        };
        let message = alarms.list_alarms(deadline(request, RPC_TIMEOUT)).await.unwrap();
        message.into_inner().alarms
    };
    let name = format!("exit:{equipment_id}");
    let active = list_alarms(&mut alarms).await;
    assert_eq!(active.iter().map(|alarm| &alarm.name).collect::<Vec<_>>(), [&name]);
    let ack_request = |request: &str, alarm: &str| {
        let request = pb::AcknowledgeAlarmRequest {
            seen_entry: None,
            context: request_context(request),
            alarm: alarm.to_owned(),
            reason: "it was brought back".to_owned(),
        };
        deadline(request, RPC_TIMEOUT)
    };
    alarms.acknowledge_alarm(ack_request("ack-1", &name)).await.unwrap();
    let unknown = alarms
        .acknowledge_alarm(ack_request("ack-2", "exit:MSKU1234565"))
        .await
        .unwrap_err();
    assert_eq!(
        RpcRefusal::from_status(&unknown),
        RpcRefusal::new(Code::NotFound, "UNKNOWN_ALARM", "alarm")
    );

    // The container is brought back and scanned.
    scan_visit(&cluster, inspection_no, visit, 1).await;
    let adjudicate = async |request: &str, ruling: pb::Ruling| {
        let request = pb::AdjudicateRequest {
            context: request_context(request),
            inspection: inspection_no,
            ruling: ruling.into(),
            reason: "looked at".to_owned(),
            ..pb::AdjudicateRequest::default()
        };
        cluster
            .inspection_client(1)
            .adjudicate(deadline(request, RPC_TIMEOUT))
            .await
            .map(drop)
    };
    let case = cluster.inspection(1, inspection_no).await.inspection.unwrap();
    assert_ne!(
        case.stage(),
        pb::Stage::Released,
        "after that exit, only an officer releases it"
    );
    adjudicate("release-1", pb::Ruling::Release).await.unwrap();
    adjudicate("hold", pb::Ruling::Hold).await.unwrap();
    adjudicate("release-2", pb::Ruling::Release).await.unwrap();
    let authorised_exit = cluster
        .inspection_client(1)
        .record_exit(exit_request("exit-2"))
        .await
        .unwrap()
        .into_inner();
    assert!(authorised_exit.was_free);
    let departed = pb::ReportDepartureRequest {
        context: request_context("gone"),
        equipment_id: equipment_id.clone(),
    };
    cluster
        .inspection_client(1)
        .report_departure(deadline(departed, RPC_TIMEOUT))
        .await
        .expect("reporting a departure is idempotent");
    assert_eq!(list_alarms(&mut alarms).await, []);

    let events = cluster.events(1, 0, cluster.converged_log_head().await.size).await;
    let may_leave_history: Vec<bool> = events.iter().filter_map(|event| event.may_leave).collect();
    assert!(
        may_leave_history.ends_with(&[true, false, true, false]),
        "{may_leave_history:?}"
    );
}
