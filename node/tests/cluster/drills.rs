//! Tests drills, which deliberately inject faults into a running cluster: their reports, preconditions and cleanup.

mod devices;

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_client::{call, channel};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::drill_service_client::DrillServiceClient;
use serde_json::Value;

use crate::support::{Cluster, DEADLINE, Demo, deadline, eventually, portcullis, portcullis_process, test_data};

const RPC_TIMEOUT: Duration = Duration::from_secs(5);
const DRILL_TIMEOUT: Duration = Duration::from_secs(120);

/// Writes a custom drill with time limits long enough for a busy machine, and returns its path.
pub(crate) fn write_custom_drill(dir: &Path, body: &str) -> String {
    let file = dir.join("mine.toml");
    let limits = "[steady]\nanswers_within_ms = 2000\n[holds]\nsilent_at_most_ms = 15000\nback_within_s = 40\nlane_stands_at_most_s = 120";
    std::fs::write(&file, format!("name = \"mine\"\nabout = \"\"\n{body}\n{limits}\n")).unwrap();
    file.to_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: membership"]
async fn supervised_nodes_lose_no_writes_on_crash_stop_or_disk_failure() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    for node in cluster.nodes.values_mut() {
        node.kill().await;
        node.start_supervised();
    }
    cluster.wait_until_ready().await;
    let dir = tempfile::tempdir().unwrap();
    let (report_dir, endpoint) = (dir.path().to_str().unwrap(), cluster.endpoint(1));
    let faults =
        ["end", "failing-disk", "stop"].map(|kind| format!("[[faults]]\ndoes = \"{kind}\"\non = \"leader\"\n"));
    let drill_file = write_custom_drill(dir.path(), &faults.concat());
    wait_until_drill_can_start(&[&drill_file, "--endpoint", &endpoint]).await;
    let report = portcullis(
        &["drill", "run", &drill_file, "--to", report_dir, "--endpoint", &endpoint],
        DRILL_TIMEOUT,
    )
    .await
    .ok_json();
    assert_eq!(report["verdict"], "passed", "{report}");
    for fault in 0..3 {
        // Each fault must report the time until the first acknowledged write (`first_answer_ms`) and until the node was
        // back in service (`back_ms`).
        let fault = &report["faults"][fault];
        assert!(
            fault["first_answer_ms"].is_u64() && fault["back_ms"].is_u64(),
            "{report}"
        );
    }
    assert!(
        cluster
            .nodes
            .values()
            .any(|node| node.stderr().contains("made by a drill"))
    );
    let compared = portcullis(&["drill", "report", report_dir], DEADLINE).await.ok_json();
    assert_eq!(compared["reports"][0]["drill"], "mine");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: membership"]
async fn a_port_with_only_file_lanes_drills_a_gateway_instead_of_live_detectors() {
    let cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let endpoint = cluster.endpoint(1);
    let run = async |line: &str| {
        let arguments = Vec::from_iter(line.split(' ').chain(["--endpoint", endpoint.as_str()]));
        portcullis(&arguments, 2 * DRILL_TIMEOUT).await
    };
    run("scanner add north --terminal T1 --kind radiography")
        .await
        .ok_json();
    let dir = tempfile::tempdir().unwrap();
    let drill_file = write_custom_drill(dir.path(), "gateway = true");
    wait_until_drill_can_start(&[&drill_file, "--endpoint", &endpoint]).await;
    let refused = run("drill run detector-silent").await;
    assert!(
        refused.code != Some(0) && refused.stderr.contains("gateway-faults"),
        "{refused:?}"
    );

    let report = run(&format!("drill run {drill_file}")).await.ok_json();
    assert_eq!(report["verdict"], "passed", "{report}");
    assert!(
        report.to_string().contains("A silent gateway raised an alarm"),
        "{report}"
    );
    let lanes = run("lane ls").await.ok_json()["lanes"].take();
    assert_eq!(lanes.as_array().unwrap().len(), 1, "{lanes}");
}

/// Waits until every node agrees that the drill's preconditions are met.
pub(crate) async fn wait_until_drill_can_start(arguments: &[&str]) {
    eventually("the drill may begin", async || {
        let plan = portcullis(&[&["drill", "plan"], arguments].concat(), DEADLINE).await;
        (plan.code == Some(0)).then_some(()).ok_or(format!("{plan:?}"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: membership"]
async fn certificate_expires_during_ruling_with_roles_and_second_approver() {
    let dir = tempfile::tempdir().unwrap();
    let demo_args = [
        "--tls",
        "--sensors",
        "basic",
        "--lanes",
        "1",
        "--containers",
        "1",
        "--speed",
        "40",
    ];
    let demo = Demo::start_with_short_timeouts(&dir.path().join("demo"), &demo_args).await;
    let endpoints = demo.endpoints.join(",");
    let identity = |user: &str| format!("{}/certificates/{user}.pem", demo.dir.display());
    let run_as = async |user: &str, line: &str| {
        let identity = identity(user);
        let arguments: Vec<_> = line
            .split(' ')
            .chain(["--endpoint", &endpoints, "--identity", &identity])
            .collect();
        portcullis(&arguments, DRILL_TIMEOUT).await
    };
    let (administrator, operator) = ("system-demo", "person-operator");
    let drill_file = write_custom_drill(
        dir.path(),
        "[lanes]\ncontainers = 1\nofficer = true\n\
         [[faults]]\ndoes = \"certificate-over\"\non = \"leader\"\nduring = \"ruling\"\nlasts_s = 3",
    );
    let (run, approve) = (format!("drill run {drill_file}"), format!("drill approve {drill_file}"));
    run_as(administrator, "drill rules --second-person yes --reason test")
        .await
        .ok_json();
    let denied = run_as(operator, "drill rules --second-person no --reason test").await;
    assert!(denied.stderr.contains("administrator"), "{denied:?}");
    run_as(operator, &approve).await.ok_json();
    let refused = run_as(operator, &run).await;
    assert_eq!(refused.code, Some(16), "{refused:?}");
    assert!(
        refused.stderr.contains("second person") && refused.stderr.contains("lack a required role"),
        "{refused:?}"
    );

    for role in ["device", "officer"] {
        run_as(
            administrator,
            &format!("access grant person/operator {role} --terminal exercise --reason test"),
        )
        .await
        .ok_json();
    }
    run_as("person-officer-2", &approve).await.ok_json();
    wait_until_drill_can_start(&[&drill_file, "--endpoint", &endpoints, "--identity", &identity(operator)]).await;
    let denied = run_as("person-officer-2", "drill stop").await;
    assert!(denied.stderr.contains("the drill is still running"), "{denied:?}");
    let report = run_as(operator, &run).await.ok_json();
    assert!(
        report["checks"].to_string().contains("Every ruling counts once"),
        "{report}"
    );
    let start_entry = run_as(operator, &format!("log entry {}", report["entry"]))
        .await
        .ok_json();
    assert!(start_entry.to_string().contains("person/officer-2"), "{start_entry}");
    assert_eq!(run_as(operator, &run).await.code, Some(16), "an approval is single-use");

    if let Some(data) = test_data("a role at the terminal of exercises") {
        run_as(operator, "announce --equipment MSKU1234565 --goods tea")
            .await
            .ok_json();
        let (n42_file, key) = (
            data.join("n42/passthrough.n42"),
            demo.dir.join("keys/lane-2-radiation.key"),
        );
        let replay = format!(
            "lane replay --lane 2 --container MSKU1234565 --fast --n42 {} --key {}",
            n42_file.display(),
            key.display()
        );
        let denied = run_as(operator, &replay).await;
        assert!(
            denied.stderr.contains("a different scope"),
            "the role must not cover real lanes: {denied:?}"
        );
    }
    demo.interrupt().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: membership"]
async fn lanes_and_devices_fail_over_from_a_partitioned_follower() {
    assert_lanes_fail_over("cut-off").await;
    assert_lanes_fail_over("deaf").await;
}

async fn assert_lanes_fail_over(fault_kind: &str) {
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start_with_short_timeouts(
        &dir.path().join("demo"),
        &["--sensors", "basic", "--lanes", "6", "--containers", "1"],
    )
    .await;
    let endpoint = |node: u64| demo.endpoints[node as usize - 1].as_str();
    // Returns (lane, hosting node) for each lane whose devices are all attached.
    let fully_attached_lanes = async |node| -> Vec<(u32, u64)> {
        let listed = call(&channel(endpoint(node)), &pb::ListLanesRequest::default(), RPC_TIMEOUT)
            .await
            .unwrap_or_default();
        let fully_attached = listed.lanes.into_iter().filter(|lane| lane.absent.is_empty());
        fully_attached
            .filter_map(|lane| Some((lane.definition.filter(|defined| defined.lane <= 6)?.lane, lane.node?)))
            .collect()
    };
    let status = async |node| {
        call(&channel(endpoint(node)), &pb::GetStatusRequest {}, RPC_TIMEOUT)
            .await
            .unwrap_or_default()
    };
    let host = eventually("a follower runs a lane", async || {
        let leader = status(1).await.leader.ok_or("no leader")?;
        let mut hosts = fully_attached_lanes(1).await.into_iter().map(|(_, node)| node);
        hosts
            .find(|node| *node != leader)
            .ok_or("no follower runs a lane".to_owned())
    })
    .await;
    let other = host % 3 + 1;
    let drill_file = write_custom_drill(
        dir.path(),
        &format!("[[faults]]\ndoes = \"{fault_kind}\"\non = \"node-{host}\"\nlasts_s = 120"),
    );
    wait_until_drill_can_start(&[&drill_file, "--endpoint", endpoint(other)]).await;
    let mut drill_process = portcullis_process()
        .args(["drill", "run", &drill_file, "--endpoint", endpoint(other)])
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    eventually("all lanes and devices have moved to other nodes", async || {
        let (host_status, lanes) = (status(host).await, fully_attached_lanes(other).await);
        let load = host_status
            .nodes
            .iter()
            .find(|node| node.id == host)
            .and_then(|node| node.load);
        let moved = lanes.iter().filter(|(_, node)| *node != host).count() == 6;
        (moved && load.is_some_and(|load| load.devices == 0))
            .then_some(())
            .ok_or(format!("{fault_kind}: {lanes:?} {load:?}"))
    })
    .await;
    let remove = ["cluster", "remove", &other.to_string(), "--endpoint", endpoint(other)];
    let refused = portcullis(&remove, DEADLINE).await;
    assert!(refused.stderr.contains("QUORUM_AT_RISK"), "{fault_kind}: {refused:?}");
    drill_process.kill().await.unwrap();
    demo.interrupt().await;
}

/// Waits until `node` has `expected` active faults.
async fn wait_for_faults(cluster: &Cluster, node: u64, expected: usize) {
    let mut client = DrillServiceClient::new(cluster.nodes[&node].channel.clone());
    eventually(&format!("node {node} has {expected} faults"), async || {
        let response = client
            .get_drill(deadline(pb::GetDrillRequest::default(), RPC_TIMEOUT))
            .await;
        let state = response.map_err(|status| status.to_string())?.into_inner();
        let faults = state.faults.iter().filter(|fault| fault.left_ms > 0).count();
        (faults == expected).then_some(()).ok_or(format!("{state:?}"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: membership"]
async fn faults_are_cleared_when_the_drill_process_dies_or_the_quorum_margin_is_lost() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let endpoint = cluster.endpoint(1);
    let run = async |arguments: &[&str]| {
        let arguments: Vec<&str> = arguments.iter().copied().chain(["--endpoint", &endpoint]).collect();
        portcullis(&arguments, DRILL_TIMEOUT).await
    };
    let refused = run(&["drill", "run", "leader-lost"]).await;
    assert_eq!(refused.code, Some(16), "the nodes have no supervisor: {refused:?}");
    assert!(refused.stderr.contains("PORTCULLIS_SUPERVISED"), "{refused:?}");

    let dir = tempfile::tempdir().unwrap();
    let drill_file = write_custom_drill(
        dir.path(),
        "[[faults]]\ndoes = \"cut-off\"\non = \"follower\"\nlasts_s = 120",
    );
    wait_until_drill_can_start(&[&drill_file, "--endpoint", &endpoint]).await;
    let mut drill_process = portcullis_process()
        .args(["drill", "run", &drill_file, "--endpoint", &endpoint])
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    for node in 1..=3 {
        wait_for_faults(&cluster, node, 1).await;
    }
    drill_process.kill().await.unwrap();
    for node in 1..=3 {
        wait_for_faults(&cluster, node, 0).await;
    }
    cluster.wait_until_ready().await;

    let overlapping_drill = run(&["drill", "run", "slow-disks"]).await;
    assert_eq!(overlapping_drill.code, Some(16), "{overlapping_drill:?}");
    assert!(
        overlapping_drill.stderr.contains("is under way"),
        "{overlapping_drill:?}"
    );
    let mut client = DrillServiceClient::new(cluster.nodes[&1].channel.clone());
    let state = client
        .get_drill(deadline(pb::GetDrillRequest::default(), RPC_TIMEOUT))
        .await
        .unwrap();
    let unplanned = pb::SetFaultRequest {
        drill: state.into_inner().drill.unwrap().entry,
        fault: Some(pb::Fault {
            kind: Some(pb::fault::Kind::FullDisk(true)),
        }),
        lasts_ms: 1_000,
        number: 0,
    };
    let refused = client.set_fault(deadline(unplanned, RPC_TIMEOUT)).await.unwrap_err();
    assert!(refused.message().contains("no such fault"), "{refused}");
    let stopped: Value = run(&["drill", "stop"]).await.ok_json();
    assert_eq!(stopped["in_log"], true, "{stopped}");

    let drill_file = write_custom_drill(
        dir.path(),
        "[[faults]]\ndoes = \"slow-disk\"\non = \"node-1\"\nby_ms = 5\nlasts_s = 120",
    );
    wait_until_drill_can_start(&[&drill_file, "--endpoint", &endpoint]).await;
    let crash_another_node = async {
        wait_for_faults(&cluster, 1, 1).await;
        cluster.node(3).kill().await;
        wait_for_faults(&cluster, 1, 0).await;
        cluster.node(3).start();
    };
    let arguments = ["drill", "run", &drill_file];
    let (aborted, ()) = tokio::join!(run(&arguments), crash_another_node);
    assert_eq!(aborted.code, Some(15), "{aborted:?}");
    assert!(
        aborted.json()["reason"]
            .as_str()
            .unwrap()
            .contains("node-3 does not respond"),
        "{aborted:?}"
    );

    cluster.node(3).kill().await;
    eventually("an active alarm blocks the drill", async || {
        let refused = run(&arguments).await;
        (refused.code == Some(16) && refused.stderr.contains("node:3"))
            .then_some(())
            .ok_or(format!("{refused:?}"))
    })
    .await;
}
