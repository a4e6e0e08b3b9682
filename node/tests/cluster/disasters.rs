//! Tests that evidence survives or can be recovered after the permanent loss of nodes, zones and whole sites.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use portcullis_proto::v1 as pb;
use portcullis_simulator::{PortOptions, PortPlan};
use portcullis_test_support::Missing;
use serde_json::Value;

use crate::archive::s3_server;
use crate::monitoring::http_get;
use crate::support::{
    Cluster, CommandOutput, announce_and_scan, announce_request, eventually, full_lane, portcullis_process,
};
use crate::tls_cluster::run;

async fn run_on(cluster: &Cluster, node: u64, args: &[&str]) -> CommandOutput {
    run(&[args, &["--endpoint", &cluster.endpoint(node), "--timeout", "30s"]].concat()).await
}

fn path_str(path: &Path) -> &str {
    path.to_str().unwrap()
}

async fn scan(cluster: &Cluster, visits: std::ops::Range<usize>) -> Vec<pb::Inspection> {
    let plan = PortPlan::new(7, 8, PortOptions::for_terminal("T1").unwrap());
    let mut cases = Vec::new();
    for number in visits {
        cases.push(announce_and_scan(cluster, &plan.visits()[number], number as u64 + 1).await);
    }
    cases
}

async fn wait_for_status(cluster: &Cluster, node: u64, description: &str, predicate: impl Fn(&Value) -> bool) -> Value {
    eventually(description, async || {
        let status = run_on(cluster, node, &["cluster", "status"]).await;
        serde_json::from_str(&status.stdout)
            .ok()
            .filter(&predicate)
            .ok_or(format!("{status:?}"))
    })
    .await
}

/// Asserts that the node can serve every reading of these cases.
async fn assert_readable(cluster: &Cluster, node: u64, cases: &[pb::Inspection]) {
    for case in cases {
        let to = tempfile::tempdir().unwrap();
        run_on(
            cluster,
            node,
            &[
                "inspection",
                "readings",
                &case.number.to_string(),
                "--to",
                path_str(to.path()),
            ],
        )
        .await
        .ok_json();
        assert!(to.path().read_dir().unwrap().count() >= 2);
    }
}

fn has_readings(data_dir: &Path) -> bool {
    data_dir
        .join("blobs")
        .read_dir()
        .unwrap()
        .any(|pack| pack.unwrap().metadata().unwrap().len() > 1_000)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn removing_one_of_two_nodes_that_have_just_died_needs_force() {
    let mut cluster = Cluster::start(5, vec![full_lane()]).await;
    let leader = cluster.leader().await;
    wait_for_status(&cluster, leader, "all are up", |status| status["health"] == "healthy").await;
    let followers = Vec::from_iter(cluster.ids().into_iter().filter(|id| *id != leader));
    for id in &followers[..2] {
        cluster.node(*id).kill().await;
    }
    // Their last heartbeats are still recent.
    let refused = run_on(&cluster, leader, &["cluster", "remove", &followers[0].to_string()]).await;
    assert!(
        refused.code == Some(6) && refused.stderr.contains("READINGS_AT_RISK"),
        "{refused:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn removing_last_replicas_needs_force_and_readings_can_be_reimported() {
    let mut cluster = Cluster::start_with_short_timeouts(5, vec![full_lane()]).await;
    let cases = scan(&cluster, 0..1).await;
    let (replica_nodes, nodes_without_replica): (Vec<u64>, Vec<u64>) = cluster
        .ids()
        .into_iter()
        .partition(|id| has_readings(&cluster.nodes[id].data_dir()));
    for id in &replica_nodes[..2] {
        cluster.node(*id).kill().await;
    }
    // On a busy machine, a third node may store a fallback replica, even after the write was acknowledged. Delete such
    // replicas too.
    let extra_replica_nodes: Vec<u64> = (replica_nodes[2..].iter().chain(&nodes_without_replica).copied())
        .filter(|id| has_readings(&cluster.nodes[id].data_dir()))
        .collect();
    for extra in &extra_replica_nodes {
        cluster.node(*extra).kill().await;
    }
    for extra in &extra_replica_nodes {
        std::fs::remove_dir_all(cluster.nodes[extra].data_dir().join("blobs")).unwrap();
        cluster.node(*extra).start();
    }
    let (live_node, dead_nodes) = (
        nodes_without_replica[0],
        [replica_nodes[0].to_string(), replica_nodes[1].to_string()],
    );
    wait_for_status(&cluster, live_node, "both are down", |status| {
        status["troubles"].as_array().unwrap().len() == 2 && status["health"] == "degraded"
    })
    .await;
    let refused = run_on(&cluster, live_node, &["cluster", "remove", &dead_nodes[0]]).await;
    assert!(
        refused.code == Some(6) && refused.stderr.contains("READINGS_AT_RISK"),
        "{refused:?}"
    );
    for node in &dead_nodes {
        run_on(&cluster, live_node, &["cluster", "remove", node, "--force"])
            .await
            .ok_json();
    }

    let reading_count = cases[0]
        .evidence
        .iter()
        .filter(|evidence| evidence.readings.is_some())
        .count();
    let status = wait_for_status(&cluster, live_node, "all readings are lost", |status| {
        status["readings"]["lost"] == reading_count
    })
    .await;
    assert_eq!(status["health"], "degraded");
    eventually("an alarm reports the lost readings", async || {
        let alarms = run_on(&cluster, live_node, &["alarm", "ls"]).await.stdout;
        alarms
            .contains(&format!("lost:{reading_count}"))
            .then_some(())
            .ok_or(alarms)
    })
    .await;

    let disk = cluster.nodes[&replica_nodes[0]].data_dir();
    let imported = run_on(
        &cluster,
        live_node,
        &["cluster", "import-readings", "--from", path_str(&disk)],
    )
    .await
    .ok_json();
    assert_eq!(imported["imported"], reading_count);
    wait_for_status(&cluster, live_node, "the cluster is healthy again", |status| {
        status["health"] == "healthy"
    })
    .await;
    assert_readable(&cluster, live_node, &cases).await;
}

/// Removes the cluster ID and the other peers from a node's configuration, as on a new machine.
pub(crate) fn clear_cluster_config(config: &Path) {
    let loaded = portcullis_config::NodeConfig::load(Some(config), std::iter::empty(), &[]);
    let mut loaded = loaded.unwrap();
    (loaded.cluster.id, loaded.cluster.bootstrap) = (None, false);
    loaded.cluster.peers.retain(|peer| peer.id == loaded.node.id);
    std::fs::write(config, portcullis_config::to_toml(&loaded)).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn cluster_survives_zone_loss_and_restores_from_backup_store_alone() {
    let mut cluster = Cluster::start_with_short_timeouts(5, vec![full_lane()]).await;
    for (id, zone) in (1..).zip(["a", "b", "b", "c", "c"]) {
        let node = cluster.node(id);
        node.stop().await;
        let config = std::fs::read_to_string(&node.config).unwrap();
        std::fs::write(
            &node.config,
            config.replace("[node]\n", &format!("[node]\nzone = \"{zone}\"\n")),
        )
        .unwrap();
        node.start();
        run_on(&cluster, id, &["cluster", "wait"]).await.ok_json();
    }
    wait_for_status(&cluster, 1, "all have a zone", |status| {
        status["nodes"]
            .as_array()
            .unwrap()
            .iter()
            .all(|node| node["zone"] != "")
    })
    .await;
    cluster.wait_until_ready().await;

    // Use a real S3 server if one is available.
    let folder = tempfile::tempdir().unwrap();
    let s3 = match std::env::var_os("PORTCULLIS_TEST_S3") {
        Some(server) => Some(s3_server(Path::new(&server)).await),
        None => {
            Missing::S3.skip("PORTCULLIS_TEST_S3 is not set; backing up to a directory instead");
            None
        }
    };
    let (url, endpoint) = match &s3 {
        Some((_, port, _)) => ("s3://readings/backups".to_owned(), format!("http://127.0.0.1:{port}")),
        None => (format!("file://{}", path_str(folder.path())), String::new()),
    };
    let run_with_store = async |args: &[&str]| {
        let output = portcullis_process()
            .args(args)
            .args(["-o", "json"])
            .env("AWS_ENDPOINT_URL", &endpoint)
            .output()
            .await
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        serde_json::from_slice::<Value>(&output.stdout).unwrap()
    };
    let config = cluster.nodes[&1].config.clone();
    let backup = ["cluster", "backup", "--config", path_str(&config), "--to", &url];
    let mut cases = scan(&cluster, 0..6).await;
    let first = run_with_store(&backup).await;

    for id in [4, 5] {
        cluster.node(id).kill().await;
    }
    wait_for_status(&cluster, 1, "the zone is down", |status| {
        status["troubles"].as_array().unwrap().len() == 2 && status["health"] == "degraded"
    })
    .await;
    assert_readable(&cluster, 1, &cases).await;
    cases.extend(scan(&cluster, 6..7).await);
    let second = run_with_store(&backup).await;
    let uploaded = |report: &Value| report["uploaded_bytes"].as_u64().unwrap();
    assert!(
        uploaded(&second) < uploaded(&first),
        "the second backup is incremental: {first} {second}"
    );
    let (_, metrics) = http_get(&cluster.nodes[&1].address.to_string(), "/metrics")
        .await
        .unwrap();
    assert!(metrics.contains("portcullis_backup_timestamp_seconds 1"), "{metrics}");
    // No zone holds all replicas of a reading, so `--force` is not needed.
    run_on(&cluster, 1, &["cluster", "remove", "5"]).await.ok_json();
    for _ in 0..11 {
        run_with_store(&backup).await;
    }
    assert_eq!(
        run_with_store(&["cluster", "list-backups", "--from", &url]).await["backups"]
            .as_array()
            .unwrap()
            .len(),
        12
    );
    assert_eq!(
        run_with_store(&["cluster", "check-backup", "--from", &url]).await["readings_missing"],
        0
    );

    for id in 1..=3 {
        cluster.node(id).kill().await;
    }
    for node in cluster.nodes.values() {
        std::fs::remove_dir_all(node.data_dir()).unwrap();
    }
    clear_cluster_config(&config);
    let restored = run_with_store(&["cluster", "restore", "--config", path_str(&config), "--from", &url]).await;
    assert_eq!(restored["readings_missing"], 0);
    assert_eq!(
        cluster.nodes[&1].data_dir().metadata().unwrap().permissions().mode() & 0o077,
        0
    );
    cluster.node(1).start();
    run_on(&cluster, 1, &["cluster", "wait"]).await.ok_json();
    assert_readable(&cluster, 1, &cases).await;

    run_with_store(&backup).await;
    let mut second_restore = portcullis_process();
    second_restore.args(["cluster", "restore", "--config", path_str(&config), "--from", &url]);
    let refused = second_restore
        .env("AWS_ENDPOINT_URL", &endpoint)
        .output()
        .await
        .unwrap();
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("several clusters"),
        "{refused:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn recovery_keeps_entries_not_yet_known_to_be_committed() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let (leader, survivor) = (cluster.leader().await, cluster.follower().await);
    // Kill the third node first, so that every acknowledged entry must be on the survivor.
    // The three node IDs add up to 6.
    let third = 6 - leader - survivor;
    cluster.node(third).kill().await;
    let last = cluster.announce(&announce_request("last", "MSKU1234565", "T9")).await;
    for id in [survivor, leader] {
        cluster.node(id).kill().await;
    }
    let config = cluster.nodes[&survivor].config.clone();
    let recovered = run(&["cluster", "recover", "--config", path_str(&config)])
        .await
        .ok_json();
    assert!(
        recovered["next"]
            .to_string()
            .contains("Remove the other nodes from [[cluster.peers]]"),
        "{recovered}"
    );
    clear_cluster_config(&config);
    cluster.node(survivor).start();
    run_on(&cluster, survivor, &["cluster", "wait"]).await.ok_json();
    let while_running = run(&["cluster", "recover", "--config", path_str(&config)]).await;
    assert!(
        while_running.stderr.contains("stop the node first"),
        "{while_running:?}"
    );
    let output = run_on(
        &cluster,
        survivor,
        &["inspection", "show", &last.inspection.to_string()],
    )
    .await;
    assert!(
        output.code == Some(0) && output.stdout.contains("MSKU1234565"),
        "{output:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn old_nodes_that_return_after_a_recovery_freeze_and_their_successor_carries_on() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    cluster.kill_all().await;
    let config = cluster.nodes[&1].config.clone();
    run(&["cluster", "recover", "--config", path_str(&config)])
        .await
        .ok_json();
    clear_cluster_config(&config);
    cluster.node(1).start();
    run_on(&cluster, 1, &["cluster", "wait"]).await.ok_json();
    let confirm = |officer| ["recovery", "confirm", "--reason", "compared", "--principal", officer];
    for officer in ["ana", "ben"] {
        run_on(&cluster, 1, &confirm(officer)).await.ok_json();
    }

    for id in [2, 3] {
        cluster.node(id).start();
    }
    let wait_for_alarms = async |node, names: &[&str]| {
        eventually("the clusters have met", async || {
            let alarms = run_on(&cluster, node, &["alarm", "ls"]).await.stdout;
            names
                .iter()
                .all(|name| alarms.contains(name))
                .then_some(())
                .ok_or(alarms)
        })
        .await;
    };
    wait_for_alarms(2, &["split:2", "recovery:frozen"]).await;
    wait_for_alarms(1, &["split:1"]).await;
    for (node, is_frozen) in [(1, false), (2, true)] {
        let recovery = run_on(&cluster, node, &["recovery", "show"]).await.ok_json();
        assert_eq!(recovery["frozen"], is_frozen, "{recovery}");
    }
    let shown = run_on(&cluster, 2, &["recovery", "show", "-o", "table"]).await.stdout;
    assert!(shown.contains("FROZEN") && shown.contains("replaced"), "{shown}");
    let refused = run_on(&cluster, 2, &confirm("ana")).await;
    assert!(refused.stderr.contains("stop one of the two"), "{refused:?}");
}
