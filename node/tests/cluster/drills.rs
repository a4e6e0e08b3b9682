//! Drills on a running cluster: reports, preconditions and cleanup.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_client::{call, channel};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::drill_service_client::DrillServiceClient;
use serde_json::Value;

use crate::support::{Cluster, DEADLINE, Demo, deadline, eventually, portcullis, program, test_data};

const CALL: Duration = Duration::from_secs(5);
const DRILL: Duration = Duration::from_secs(120);

/// Writes a custom drill with time limits long enough for a busy machine, and returns its path.
pub(crate) fn own(dir: &Path, what: &str) -> String {
    let file = dir.join("mine.toml");
    let holds = "[steady]\nanswers_within_ms = 2000\n[holds]\nsilent_at_most_ms = 15000\nback_within_s = 40\nlane_stands_at_most_s = 120";
    std::fs::write(&file, format!("name = \"mine\"\nabout = \"\"\n{what}\n{holds}\n")).unwrap();
    file.to_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: membership"]
async fn supervised_nodes_end_stop_and_lose_their_disks_and_the_log_proves_that_nothing_was_lost() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    for node in cluster.nodes.values_mut() {
        node.kill().await;
        node.start_supervised();
    }
    cluster.ready().await;
    let dir = tempfile::tempdir().unwrap();
    let (to, endpoint) = (dir.path().to_str().unwrap(), cluster.endpoint(1));
    let faults =
        ["end", "failing-disk", "stop"].map(|does| format!("[[faults]]\ndoes = \"{does}\"\non = \"leader\"\n"));
    let mine = own(dir.path(), &faults.concat());
    may_begin(&[&mine, "--endpoint", &endpoint]).await;
    let report = portcullis(&["drill", "run", &mine, "--to", to, "--endpoint", &endpoint], DRILL)
        .await
        .good();
    assert_eq!(report["verdict"], "passed", "{report}");
    for fault in 0..3 {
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
            .any(|node| node.said().contains("made by a drill"))
    );
    let compared = portcullis(&["drill", "report", to], DEADLINE).await.good();
    assert_eq!(compared["reports"][0]["drill"], "mine");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: membership"]
async fn a_port_with_only_file_lanes_drills_a_gateway_instead_of_live_detectors() {
    let cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let endpoint = cluster.endpoint(1);
    let run = async |line: &str| {
        let arguments = Vec::from_iter(line.split(' ').chain(["--endpoint", endpoint.as_str()]));
        portcullis(&arguments, 2 * DRILL).await
    };
    run("scanner add north --terminal T1 --kind radiography").await.good();
    let dir = tempfile::tempdir().unwrap();
    let mine = own(dir.path(), "gateway = true");
    may_begin(&[&mine, "--endpoint", &endpoint]).await;
    let refused = run("drill run detector-silent").await;
    assert!(
        refused.code != Some(0) && refused.stderr.contains("gateway-faults"),
        "{refused:?}"
    );

    let report = run(&format!("drill run {mine}")).await.good();
    assert_eq!(report["verdict"], "passed", "{report}");
    assert!(
        report.to_string().contains("A silent gateway raised an alarm"),
        "{report}"
    );
    let lanes = run("lane ls").await.good()["lanes"].take();
    assert_eq!(lanes.as_array().unwrap().len(), 1, "{lanes}");
}

/// Waits until every node agrees that the drill's preconditions are met.
pub(crate) async fn may_begin(arguments: &[&str]) {
    eventually("the drill may begin", async || {
        let plan = portcullis(&[&["drill", "plan"], arguments].concat(), DEADLINE).await;
        (plan.code == Some(0)).then_some(()).ok_or(format!("{plan:?}"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: membership"]
async fn with_roles_and_a_second_person_a_certificate_ends_while_an_officer_rules() {
    let dir = tempfile::tempdir().unwrap();
    let port = [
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
    let demo = Demo::start_with_short_timeouts(&dir.path().join("demo"), &port).await;
    let endpoints = demo.endpoints.join(",");
    let identity = |who: &str| format!("{}/certificates/{who}.pem", demo.dir.display());
    let by = async |who: &str, words: &str| {
        let identity = identity(who);
        let arguments: Vec<_> = words
            .split(' ')
            .chain(["--endpoint", &endpoints, "--identity", &identity])
            .collect();
        portcullis(&arguments, DRILL).await
    };
    let (administrator, operator) = ("system-demo", "person-operator");
    let mine = own(
        dir.path(),
        "[lanes]\ncontainers = 1\nofficer = true\n\
         [[faults]]\ndoes = \"certificate-over\"\non = \"leader\"\nduring = \"ruling\"\nlasts_s = 3",
    );
    let (run, approve) = (format!("drill run {mine}"), format!("drill approve {mine}"));
    by(administrator, "drill rules --second-person yes --reason test")
        .await
        .good();
    let denied = by(operator, "drill rules --second-person no --reason test").await;
    assert!(denied.stderr.contains("administrator"), "{denied:?}");
    by(operator, &approve).await.good();
    let refused = by(operator, &run).await;
    assert_eq!(refused.code, Some(16), "{refused:?}");
    assert!(
        refused.stderr.contains("second person") && refused.stderr.contains("lack a required role"),
        "{refused:?}"
    );

    for role in ["device", "officer"] {
        by(
            administrator,
            &format!("access grant person/operator {role} --terminal exercise --reason test"),
        )
        .await
        .good();
    }
    by("person-officer-2", &approve).await.good();
    may_begin(&[&mine, "--endpoint", &endpoints, "--identity", &identity(operator)]).await;
    let denied = by("person-officer-2", "drill stop").await;
    assert!(denied.stderr.contains("the drill is still running"), "{denied:?}");
    let report = by(operator, &run).await.good();
    assert!(
        report["checks"].to_string().contains("Every ruling counts once"),
        "{report}"
    );
    let began = by(operator, &format!("log entry {}", report["entry"])).await.good();
    assert!(began.to_string().contains("person/officer-2"), "{began}");
    assert_eq!(by(operator, &run).await.code, Some(16), "an approval is single-use");

    if let Some(data) = test_data("a role at the terminal of exercises") {
        by(operator, "announce --equipment MSKU1234565 --goods tea")
            .await
            .good();
        let (pass, key) = (
            data.join("n42/passthrough.n42"),
            demo.dir.join("keys/lane-2-radiation.key"),
        );
        let replay = format!(
            "lane replay --lane 2 --container MSKU1234565 --fast --n42 {} --key {}",
            pass.display(),
            key.display()
        );
        let denied = by(operator, &replay).await;
        assert!(
            denied.stderr.contains("another place"),
            "the role must not cover real lanes: {denied:?}"
        );
    }
    demo.interrupt().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: membership"]
async fn lanes_and_their_devices_leave_a_follower_that_is_cut_off_or_deaf() {
    lanes_leave("cut-off").await;
    lanes_leave("deaf").await;
}

async fn lanes_leave(does: &str) {
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start_with_short_timeouts(
        &dir.path().join("demo"),
        &["--sensors", "basic", "--lanes", "6", "--containers", "1"],
    )
    .await;
    let endpoint = |node: u64| demo.endpoints[node as usize - 1].as_str();
    // Returns (lane, hosting node) for each lane whose devices are all attached.
    let whole_at = async |node| -> Vec<(u32, u64)> {
        let listed = call(&channel(endpoint(node)), &pb::ListLanesRequest::default(), CALL)
            .await
            .unwrap_or_default();
        let whole = listed.lanes.into_iter().filter(|lane| lane.absent.is_empty());
        whole
            .filter_map(|lane| Some((lane.definition.filter(|defined| defined.lane <= 6)?.lane, lane.node?)))
            .collect()
    };
    let status = async |node| {
        call(&channel(endpoint(node)), &pb::GetStatusRequest {}, CALL)
            .await
            .unwrap_or_default()
    };
    let host = eventually("a follower runs a lane", async || {
        let leader = status(1).await.leader.ok_or("no leader")?;
        let mut hosts = whole_at(1).await.into_iter().map(|(_, node)| node);
        hosts.find(|node| *node != leader).ok_or("no follower runs a lane".to_owned())
    })
    .await;
    let other = host % 3 + 1;
    let mine = own(
        dir.path(),
        &format!("[[faults]]\ndoes = \"{does}\"\non = \"node-{host}\"\nlasts_s = 120"),
    );
    may_begin(&[&mine, "--endpoint", endpoint(other)]).await;
    let mut leads = program()
        .args(["drill", "run", &mine, "--endpoint", endpoint(other)])
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    eventually("all lanes and devices have moved to other nodes", async || {
        let (there, lanes) = (status(host).await, whole_at(other).await);
        let load = there
            .nodes
            .iter()
            .find(|node| node.id == host)
            .and_then(|node| node.load);
        let moved = lanes.iter().filter(|(_, node)| *node != host).count() == 6;
        (moved && load.is_some_and(|load| load.devices == 0))
            .then_some(())
            .ok_or(format!("{does}: {lanes:?} {load:?}"))
    })
    .await;
    let remove = ["cluster", "remove", &other.to_string(), "--endpoint", endpoint(other)];
    let refused = portcullis(&remove, DEADLINE).await;
    assert!(refused.stderr.contains("QUORUM_AT_RISK"), "{does}: {refused:?}");
    leads.kill().await.unwrap();
    demo.interrupt().await;
}

/// Waits until `node` has `expected` active faults.
async fn faults_at(cluster: &Cluster, node: u64, wanted: usize) {
    let mut client = DrillServiceClient::new(cluster.nodes[&node].channel.clone());
    eventually(&format!("node {node} has {wanted} faults"), async || {
        let answer = client.get_drill(deadline(pb::GetDrillRequest::default(), CALL)).await;
        let known = answer.map_err(|status| status.to_string())?.into_inner();
        let faults = known.faults.iter().filter(|fault| fault.left_ms > 0).count();
        (faults == wanted).then_some(()).ok_or(format!("{known:?}"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: membership"]
async fn nothing_stays_behind_when_whoever_leads_a_drill_is_gone_or_the_margin_is() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let endpoint = cluster.endpoint(1);
    let run = async |arguments: &[&str]| {
        let arguments: Vec<&str> = arguments.iter().copied().chain(["--endpoint", &endpoint]).collect();
        portcullis(&arguments, DRILL).await
    };
    let refused = run(&["drill", "run", "leader-lost"]).await;
    assert_eq!(refused.code, Some(16), "the nodes have no supervisor: {refused:?}");
    assert!(refused.stderr.contains("PORTCULLIS_SUPERVISED"), "{refused:?}");

    let dir = tempfile::tempdir().unwrap();
    let mine = own(
        dir.path(),
        "[[faults]]\ndoes = \"cut-off\"\non = \"follower\"\nlasts_s = 120",
    );
    may_begin(&[&mine, "--endpoint", &endpoint]).await;
    let mut leads = program()
        .args(["drill", "run", &mine, "--endpoint", &endpoint])
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    for node in 1..=3 {
        faults_at(&cluster, node, 1).await;
    }
    leads.kill().await.unwrap();
    for node in 1..=3 {
        faults_at(&cluster, node, 0).await;
    }
    cluster.ready().await;

    let second = run(&["drill", "run", "slow-disks"]).await;
    assert_eq!(second.code, Some(16), "{second:?}");
    assert!(second.stderr.contains("is under way"), "{second:?}");
    let mut client = DrillServiceClient::new(cluster.nodes[&1].channel.clone());
    let known = client
        .get_drill(deadline(pb::GetDrillRequest::default(), CALL))
        .await
        .unwrap();
    let unplanned = pb::SetFaultRequest {
        drill: known.into_inner().drill.unwrap().entry,
        fault: Some(pb::Fault {
            kind: Some(pb::fault::Kind::FullDisk(true)),
        }),
        lasts_ms: 1_000,
        number: 0,
    };
    let refused = client.set_fault(deadline(unplanned, CALL)).await.unwrap_err();
    assert!(refused.message().contains("no such fault"), "{refused}");
    let stopped: Value = run(&["drill", "stop"]).await.good();
    assert_eq!(stopped["in_log"], true, "{stopped}");

    let mine = own(
        dir.path(),
        "[[faults]]\ndoes = \"slow-disk\"\non = \"node-1\"\nby_ms = 5\nlasts_s = 120",
    );
    may_begin(&[&mine, "--endpoint", &endpoint]).await;
    let another_is_lost = async {
        faults_at(&cluster, 1, 1).await;
        cluster.node(3).kill().await;
        faults_at(&cluster, 1, 0).await;
        cluster.node(3).start();
    };
    let arguments = ["drill", "run", &mine];
    let (aborted, ()) = tokio::join!(run(&arguments), another_is_lost);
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
