//! Tests sensor drift detection in a running cluster. A control chart tracks each monitored device. When a chart raises
//! an alarm, the alarm is logged, and every node holds the affected containers until the chart is reset.

use std::time::Duration;

use portcullis_domain::evidence::Modality;
use portcullis_domain::policy::{DriftBaseline, Policy, Tier, WeightBaseline};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::policy_service_client::PolicyServiceClient;
use portcullis_simulator::{PortOptions, PortPlan};
use portcullis_wire::policy::encode_policy;
use tonic::{Code, Status};

use crate::support::{Cluster, RpcRefusal, announce_and_scan, deadline, full_lane, request_context};

const RPC_TIMEOUT: Duration = Duration::from_secs(5);
/// The name of the drift chart for the weighbridge of [`full_lane`].
const CHART: &str = "device:lane-1-weighbridge";

/// Returns a policy whose baseline for the weighbridge is far above any real result, so that the first container raises
/// a drift alarm.
fn drift_policy() -> Policy {
    Policy {
        name: "watching".to_owned(),
        watch: Some(DriftBaseline {
            shift_permille: 1_000,
            limit: 1_000_000,
            // The expected weight of evidence, in milli-decibans. This is not the container's mass.
            weights: vec![WeightBaseline {
                modality: Modality::Weighbridge,
                low: 400_000,
                high: 420_000,
                mean: 420_000,
                deviation: 1_000,
                // Subtracted for each container from the cumulative sums that detect a rising and a falling mean.
                rise_toll: 500_000,
                fall_toll: 500_000,
            }],
            // Do not monitor the rates of outcome categories.
            shares: Vec::new(),
            device_tier: Tier::Exam,
            port_tier: Tier::Review,
        }),
        ..Policy::initial()
    }
}

async fn list_charts(cluster: &Cluster, node: u64) -> pb::ListChartsResponse {
    let rpc = async |_| {
        let request = pb::ListChartsRequest {
            consistency: pb::Consistency::Quorum.into(),
        };
        PolicyServiceClient::new(cluster.nodes[&node].channel.clone())
            .list_charts(deadline(request, RPC_TIMEOUT))
            .await
    };
    cluster.call_with_retry("the charts are listed", rpc).await.unwrap()
}

async fn reset_chart(cluster: &Cluster, id: &str, chart: &str, reason: &str) -> Result<pb::ResetChartResponse, Status> {
    let request = pb::ResetChartRequest {
        context: request_context(id),
        chart: chart.to_owned(),
        reason: reason.to_owned(),
    };
    let rpc = async |channel| {
        PolicyServiceClient::new(channel)
            .reset_chart(deadline(request.clone(), RPC_TIMEOUT))
            .await
    };
    cluster.call_with_retry("the reset gets a response", rpc).await
}

async fn drifting_charts_and_devices(cluster: &Cluster, node: u64) -> (Vec<String>, Vec<String>) {
    let status = cluster.cluster_client(node).get_status(pb::GetStatusRequest {}).await;
    let request = pb::ListLanesRequest {
        terminal: String::new(),
        consistency: pb::Consistency::Quorum.into(),
    };
    let lanes = cluster
        .lane_client(node)
        .list_lanes(deadline(request, RPC_TIMEOUT))
        .await;
    let mut lanes = lanes.unwrap().into_inner().lanes;
    (status.unwrap().into_inner().adrift, lanes.remove(0).adrift)
}

fn drift_reasons(case: &pb::Inspection) -> Vec<(String, pb::Tier)> {
    use pb::reason::Reason;
    let reasons = &case.conclusion.as_ref().expect("the case is concluded").reasons;
    let charts = reasons.iter().filter_map(|reason| match &reason.reason {
        Some(Reason::Drifting(chart)) => Some((chart.clone(), reason.tier())),
        _ => None,
    });
    charts.collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn drifting_device_raises_an_alarm_and_is_distrusted_until_reset() {
    let mut cluster = Cluster::start_with_short_timeouts(3, vec![full_lane()]).await;
    let plan = PortPlan::new(7, 4, PortOptions::for_terminal("T1").unwrap());
    let rpc = async |channel| {
        let request = pb::ActivatePolicyRequest {
            context: request_context("watching"),
            policy: Some(encode_policy(&drift_policy())),
            reason: "watch the scale".to_owned(),
        };
        PolicyServiceClient::new(channel)
            .activate_policy(deadline(request, RPC_TIMEOUT))
            .await
    };
    cluster.call_with_retry("the policy is active", rpc).await.unwrap();
    assert_eq!(list_charts(&cluster, 1).await.charts, []);

    // The alarm does not affect the container that triggers it, only later containers.
    let trigger = announce_and_scan(&cluster, &plan.visits()[0], 1).await;
    assert_eq!(drift_reasons(&trigger), []);
    let entry = trigger.conclusion.unwrap().entry;
    let event = cluster.events(2, entry + 1, entry + 2).await.remove(0);
    assert_eq!((event.kind.as_str(), event.lane), ("drift_alarmed", Some(1)));
    let detail: serde_json::Value = serde_json::from_str(&event.detail_json).unwrap();
    assert_eq!((&detail["chart"], &detail["trend"]), (&CHART.into(), &"falls".into()));
    assert_eq!(detail["raised_by_inspection"], trigger.number);
    let affected = announce_and_scan(&cluster, &plan.visits()[1], 2).await;
    assert_eq!(drift_reasons(&affected), [(CHART.to_owned(), pb::Tier::Exam)]);

    // Every node reports the alarm, even after a crash of the whole cluster.
    cluster.kill_all().await;
    for id in cluster.ids() {
        cluster.node(id).start();
    }
    cluster.wait_until_ready().await;
    for node in cluster.ids() {
        let listed = list_charts(&cluster, node).await;
        let [chart] = &listed.charts[..] else {
            panic!("{listed:?}")
        };
        let alarm = chart.alarm.as_ref().unwrap();
        assert_eq!((chart.chart.as_str(), chart.seen), (CHART, 1));
        assert_eq!((alarm.entry, alarm.trend()), (entry + 1, pb::DriftTrend::Falls));
        assert_eq!((alarm.inspection, alarm.tier()), (trigger.number, pb::Tier::Exam));
        let expected = (vec![CHART.to_owned()], vec!["lane-1-weighbridge".to_owned()]);
        assert_eq!(drifting_charts_and_devices(&cluster, node).await, expected);
    }

    // An operator checks the weighbridge and resets the chart.
    let invalid = |field: &str| RpcRefusal::new(Code::InvalidArgument, "INVALID_ARGUMENT", field);
    let refused = reset_chart(&cluster, "r-1", CHART, " ").await.unwrap_err();
    assert_eq!(RpcRefusal::from_status(&refused), invalid("reason"));
    let refused = reset_chart(&cluster, "r-2", "scale", "looked").await.unwrap_err();
    assert_eq!(RpcRefusal::from_status(&refused), invalid("chart"));
    let refused = reset_chart(&cluster, "r-3", "device:nobody", "looked")
        .await
        .unwrap_err();
    assert_eq!(
        RpcRefusal::from_status(&refused),
        RpcRefusal::new(Code::NotFound, "UNKNOWN_CHART", "chart")
    );
    let response = reset_chart(&cluster, "r-4", CHART, "weighed with test masses")
        .await
        .unwrap();
    let entry = response.applied.unwrap().entry.expect("the reset is logged");
    let retried = reset_chart(&cluster, "r-4", CHART, "weighed with test masses")
        .await
        .unwrap();
    assert_eq!(
        retried.applied.unwrap().entry,
        Some(entry),
        "a retry returns the same entry"
    );
    let event = cluster.events(3, entry, entry + 1).await.remove(0);
    assert_eq!(event.kind, "chart_reset");
    assert_eq!(event.actor.unwrap().text, "gate-clerk via tos-1");
    assert!(event.detail_json.contains("weighed with test masses"));
    assert_eq!(list_charts(&cluster, 2).await.charts, []);
    let after = announce_and_scan(&cluster, &plan.visits()[2], 3).await;
    assert_eq!(drift_reasons(&after), []);
}
