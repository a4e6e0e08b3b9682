//! A standby at a second site: replication, promotion, and failing back.

use std::time::Duration;

use portcullis_domain::id::ClusterId;
use portcullis_proto::v1 as pb;
use portcullis_simulator::{PortOptions, PortPlan};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::monitoring::http_get;
use crate::support::{
    Cluster, CommandOutput, Node, announce_and_scan, announce_request, eventually, full_lane, portcullis, test_data,
};
use crate::tls_cluster::run;

const RETAINED_NAME: &str = "Yarrowden";
const ERASED_NAME: &str = "Brenholm";

async fn run_at(cluster: &Cluster, node: u64, command: &str) -> CommandOutput {
    let command = format!("{command} --endpoint {} --timeout 35s", cluster.endpoint(node));
    run(&Vec::from_iter(command.split(' '))).await
}

/// Runs a command with the configuration file of a node.
async fn run_with_config(node: &Node, command: &str) -> CommandOutput {
    run(&Vec::from_iter(
        command.split(' ').chain(["--config", node.config.to_str().unwrap()]),
    ))
    .await
}

fn assert_fails(output: &CommandOutput, text: &str) {
    assert!(output.code != Some(0) && output.stderr.contains(text), "{output:?}");
}

/// Adds node 2 as a standby to a single-node cluster.
async fn add_standby(cluster: &Cluster) -> Node {
    let mut config = cluster.join_config("standby", 1);
    (config.cluster.standby, config.node.zone) = (true, Some("inland".to_owned()));
    let standby = Node::spawn(&config);
    run_at(cluster, 1, "cluster wait --node 2").await.ok_json();
    standby
}

async fn announce_with_consignee(cluster: &Cluster, container: &str, consignee: &str) {
    // T2 has no lane.
    let mut request = announce_request(container, container, "T2");
    let manifest = request.announcement.as_mut().unwrap().manifest.as_mut().unwrap();
    manifest.parties.push(pb::Party {
        role: pb::PartyRole::Consignee.into(),
        identity: Some(pb::party::Identity::Value(consignee.to_owned())),
        ..Default::default()
    });
    cluster.announce(&request).await;
}

async fn assert_has_data(cluster: &Cluster, node: u64, scanned_cases: &[pb::Inspection]) {
    for case in scanned_cases {
        let directory = tempfile::tempdir().unwrap();
        let command = format!(
            "inspection readings {} --to {}",
            case.number,
            directory.path().display()
        );
        run_at(cluster, node, &command).await.ok_json();
        assert!(directory.path().read_dir().unwrap().count() >= 2);
    }
    for (name, container, found) in [
        (RETAINED_NAME, "MSKU1234565", true),
        (ERASED_NAME, "CSQU3054383", false),
    ] {
        let result = run_at(cluster, node, &format!("privacy search {name}")).await.ok_json();
        assert_eq!(result.to_string().contains(container), found, "{result}");
    }
}

async fn off_site_copy_state(node: &Node) -> Value {
    let report = run_with_config(node, "doctor").await.json();
    let mut findings = report["findings"].as_array().unwrap().iter();
    findings.find(|finding| finding["about"] == "off-site copy").unwrap()["state"].clone()
}

/// Waits until all actors run on voting nodes, and returns the IDs of the voters. The wait is needed because actors
/// move away from a lost site only after its nodes time out.
async fn voters(cluster: &Cluster, node: u64) -> Vec<u64> {
    eventually("only voters run actors", async || {
        let status = cluster
            .cluster_client(node)
            .get_status(pb::GetStatusRequest {})
            .await
            .unwrap()
            .into_inner();
        let actor_hosts = Vec::from_iter(
            status
                .placements
                .iter()
                .filter(|actor| actor.live)
                .map(|actor| actor.node),
        );
        assert!(
            status
                .nodes
                .iter()
                .all(|node| node.voter || !actor_hosts.contains(&node.id)),
            "{status:?}"
        );
        let voters = Vec::from_iter(status.nodes.iter().filter(|node| node.voter).map(|node| node.id));
        let settled = actor_hosts.iter().all(|host| voters.contains(host));
        settled
            .then_some(voters)
            .ok_or(format!("actors are on {actor_hosts:?}"))
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: recovery"]
async fn a_hung_standby_stops_nothing_and_all_data_survives_promotion_and_failback() {
    let mut cluster = Cluster::start_with_short_timeouts(1, vec![full_lane()]).await;
    let plan = PortPlan::new(7, 8, PortOptions::for_terminal("T1").unwrap());
    let mut scanned_cases = vec![announce_and_scan(&cluster, &plan.visits()[0], 1).await];
    announce_with_consignee(&cluster, "CSQU3054383", ERASED_NAME).await;
    assert_eq!(off_site_copy_state(&cluster.nodes[&1]).await, "doubtful");
    let standby = add_standby(&cluster).await;
    assert_eq!(off_site_copy_state(&cluster.nodes[&1]).await, "good");
    assert_eq!(voters(&cluster, 1).await, [1]);
    assert_fails(&run_with_config(&standby, "cluster promote").await, "still responds");
    assert_fails(
        &run_with_config(&cluster.nodes[&1], "cluster promote").await,
        "not a standby",
    );
    assert_fails(&run_at(&cluster, 1, "cluster demote 1").await, "QUORUM_AT_RISK");

    // If the hung standby were a voter or a synchronous replica, all of the following steps would block.
    standby.signal(Signal::STOP);
    announce_with_consignee(&cluster, "MSKU1234565", RETAINED_NAME).await;
    scanned_cases.push(announce_and_scan(&cluster, &plan.visits()[1], 2).await);
    run_at(&cluster, 1, "cluster wait").await.ok_json();
    let erased = run(&[
        "privacy",
        "erase",
        "--force",
        ERASED_NAME,
        "--reason",
        "request",
        "--endpoint",
        &cluster.endpoint(1),
    ])
    .await;
    assert_eq!(erased.json()["unconfirmed_nodes"], json!([2]), "{erased:?}");
    eventually("every lag grows, and the status shows it", async || {
        let metrics = http_get(&cluster.nodes[&1].address.to_string(), "/metrics").await?.1;
        let lags = metrics
            .lines()
            .filter(|line| line.starts_with("portcullis_standby_lag_seconds{"));
        let lags = Vec::from_iter(lags.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()));
        let health = run_at(&cluster, 1, "cluster status").await.json()["health"].take();
        let shown = lags.len() == 3 && lags.iter().all(|lag| *lag > 3.0) && health == "degraded";
        shown.then_some(()).ok_or(format!("{lags:?}, {health}"))
    })
    .await;
    standby.signal(Signal::CONT);
    run_at(&cluster, 1, "cluster wait --node 2").await.ok_json();

    let mut old_primary = cluster.nodes.remove(&1).unwrap();
    old_primary.kill().await;
    let promoted = run_with_config(&standby, "cluster promote").await.ok_json();
    cluster.id = promoted["cluster_id"].as_str().unwrap().parse::<ClusterId>().unwrap();
    cluster.nodes.insert(2, standby);
    assert_has_data(&cluster, 2, &scanned_cases).await;
    old_primary.start();
    assert!(
        !old_primary.wait_for_exit().await && old_primary.stderr().contains("CLUSTER_SUPERSEDED"),
        "{}",
        old_primary.stderr()
    );

    let failback_node = cluster.join("home", 2).await;
    run_at(&cluster, failback_node, "cluster demote 2").await.ok_json();
    run_at(&cluster, failback_node, "cluster wait --node 2").await.ok_json();
    assert_eq!(voters(&cluster, failback_node).await, [failback_node]);
    cluster.node(2).kill().await;
    assert_has_data(&cluster, failback_node, &scanned_cases).await;
    run_at(&cluster, failback_node, "hold place MSKU1234565 --reason tip")
        .await
        .ok_json();
    // The old node has persisted that it was superseded, so it refuses to start even with the promoted node
    // unreachable.
    assert_fails(&run_with_config(&old_primary, "node run").await, "superseded");
    assert_fails(&run_with_config(&old_primary, "cluster recover").await, "superseded");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: recovery"]
async fn a_refused_promotion_changes_nothing_and_a_forced_one_stops_the_main_site() {
    let mut cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    let mut standby = add_standby(&cluster).await;
    standby.kill().await;
    assert_fails(&run_with_config(&standby, "cluster promote").await, "still responds");
    announce_with_consignee(&cluster, "MSKU1234565", RETAINED_NAME).await;
    standby.start();
    run_at(&cluster, 1, "cluster wait --node 2").await.ok_json();

    standby.kill().await;
    assert_eq!(
        run_with_config(&standby, "cluster promote --force").await.ok_json()["serving"],
        false
    );
    assert_fails(
        &run_with_config(&standby, "cluster promote --force").await,
        "already promoted",
    );
    standby.start();
    assert!(!cluster.node(1).wait_for_exit().await && cluster.nodes[&1].stderr().contains("CLUSTER_SUPERSEDED"));
    cluster.nodes.insert(2, standby);
    run_at(&cluster, 2, "cluster wait").await.ok_json();
    assert_eq!(run_at(&cluster, 2, "recovery show").await.json()["frozen"], true);
    assert_has_data(&cluster, 2, &[]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: recovery"]
async fn the_site_loss_drill_releases_no_stopped_container_and_meets_its_objectives() {
    portcullis_test_support::take_all_cluster_slots();
    let drill = portcullis(&["drill", "site-loss", "--containers", "60"], Duration::from_secs(300)).await;
    let report = drill.ok_json();
    let count = |name: &str| report[name].as_u64().unwrap();
    assert_eq!(report["released_wrongly"], json!([]), "{report}");
    assert!(
        count("recovery_point_ms") <= 2_000 && count("recovery_time_ms") <= 60_000,
        "{report}"
    );
    assert!(count("holds_reported_by_gateway") >= 2, "{report}");
    assert!(
        count("containers_stopped") >= 10 && count("containers_released") >= 40,
        "{report}"
    );
}

/// Runs the site-loss drill with real scans. The drill fails at the first step with a wrong outcome.
async fn drill_with_scans(flag: &str) -> Option<Value> {
    let scans = format!("--scans={}", test_data("site loss")?.join("scans/images").display());
    portcullis_test_support::take_all_cluster_slots();
    let command = ["drill", "site-loss", "--containers=30", &scans, flag];
    let report = portcullis(&command, Duration::from_secs(300)).await.ok_json();
    assert_eq!(report["released_wrongly"], json!([]), "{report}");
    let counts = ["stopped", "released", "images_identical", "images_listed_as_lost"]
        .map(|name| report["scans"][name].as_array().unwrap().len());
    assert_eq!(counts, [3, 4, 7, 1], "{report}");
    Some(report)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: outages"]
async fn holds_and_real_scans_survive_a_site_loss_over_a_slow_link() {
    if let Some(report) = drill_with_scans("--bandwidth=2").await {
        assert_eq!(report["link_bandwidth_mbit"], 2.0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: outages"]
async fn holds_and_real_scans_survive_the_restore_of_a_single_machine() {
    if let Some(report) = drill_with_scans("--single-machine").await {
        assert_eq!(report["link_bytes_to_standby"], 0);
    }
}

#[tokio::test]
#[ignore = "slow: outages"]
async fn the_site_loss_drill_refuses_a_directory_without_scans() {
    let dir = tempfile::tempdir().unwrap();
    let refused = run(&["drill", "site-loss", "--scans", dir.path().to_str().unwrap()]).await;
    assert!(
        refused.code == Some(2) && refused.stderr.contains("at least 8"),
        "{refused:?}"
    );
}
