//! Tests that evidence survives or can be recovered after the permanent loss of nodes, zones and whole sites.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use portcullis_proto::v1 as pb;
use portcullis_simulator::{PortOptions, PortPlan};
use portcullis_test_support::Missing;
use serde_json::Value;

use crate::archive::s3_server;
use crate::certified::run;
use crate::monitoring::get;
use crate::support::{Cluster, Finished, announce, concluded, eventually, full_lane, program};

async fn at(cluster: &Cluster, node: u64, words: &[&str]) -> Finished {
    run(&[words, &["--endpoint", &cluster.endpoint(node), "--timeout", "30s"]].concat()).await
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

async fn scan(cluster: &Cluster, visits: std::ops::Range<usize>) -> Vec<pb::Inspection> {
    let plan = PortPlan::new(7, 8, PortOptions::for_terminal("T1").unwrap());
    let mut cases = Vec::new();
    for number in visits {
        cases.push(concluded(cluster, &plan.visits()[number], number as u64 + 1).await);
    }
    cases
}

async fn status_until(cluster: &Cluster, node: u64, what: &str, fits: impl Fn(&Value) -> bool) -> Value {
    eventually(what, async || {
        let status = at(cluster, node, &["cluster", "status"]).await;
        serde_json::from_str(&status.stdout)
            .ok()
            .filter(&fits)
            .ok_or(format!("{status:?}"))
    })
    .await
}

/// Asserts that the node can serve every reading of these cases.
async fn assert_readable(cluster: &Cluster, node: u64, cases: &[pb::Inspection]) {
    for case in cases {
        let to = tempfile::tempdir().unwrap();
        at(
            cluster,
            node,
            &[
                "inspection",
                "readings",
                &case.number.to_string(),
                "--to",
                text(to.path()),
            ],
        )
        .await
        .good();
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
async fn dead_nodes_with_the_only_copies_are_removed_by_force_alone_and_their_readings_are_imported_again() {
    let mut cluster = Cluster::start_with_short_timeouts(5, vec![full_lane()]).await;
    let cases = scan(&cluster, 0..1).await;
    let (holders, others): (Vec<u64>, Vec<u64>) = cluster
        .ids()
        .into_iter()
        .partition(|id| has_readings(&cluster.nodes[id].data()));
    for id in &holders[..2] {
        cluster.node(*id).kill().await;
    }
    // On a busy machine, a third node may store a fallback replica, even after the write was acknowledged. Delete such
    // replicas too.
    let extras: Vec<u64> = (holders[2..].iter().chain(&others).copied())
        .filter(|id| has_readings(&cluster.nodes[id].data()))
        .collect();
    for extra in &extras {
        cluster.node(*extra).kill().await;
    }
    for extra in &extras {
        std::fs::remove_dir_all(cluster.nodes[extra].data().join("blobs")).unwrap();
        cluster.node(*extra).start();
    }
    let (alive, dead) = (others[0], [holders[0].to_string(), holders[1].to_string()]);
    status_until(&cluster, alive, "both are down", |status| {
        status["troubles"].as_array().unwrap().len() == 2 && status["health"] == "degraded"
    })
    .await;
    let refused = at(&cluster, alive, &["cluster", "remove", &dead[0]]).await;
    assert!(
        refused.code == Some(6) && refused.stderr.contains("READINGS_AT_RISK"),
        "{refused:?}"
    );
    for node in &dead {
        at(&cluster, alive, &["cluster", "remove", node, "--force"])
            .await
            .good();
    }

    let count = cases[0].evidence.iter().filter(|one| one.readings.is_some()).count();
    let status = status_until(&cluster, alive, "all readings are lost", |status| {
        status["readings"]["lost"] == count
    })
    .await;
    assert_eq!(status["health"], "degraded");
    eventually("an alarm reports the lost readings", async || {
        let alarms = at(&cluster, alive, &["alarm", "ls"]).await.stdout;
        alarms.contains(&format!("lost:{count}")).then_some(()).ok_or(alarms)
    })
    .await;

    let disk = cluster.nodes[&holders[0]].data();
    let imported = at(&cluster, alive, &["cluster", "import-readings", "--from", text(&disk)])
        .await
        .good();
    assert_eq!(imported["imported"], count);
    status_until(&cluster, alive, "the cluster is healthy again", |status| {
        status["health"] == "healthy"
    })
    .await;
    assert_readable(&cluster, alive, &cases).await;
}

/// Removes the cluster ID and the other peers from a node's configuration, as on a new machine.
fn forget_cluster(config: &Path) {
    let read = portcullis_config::NodeConfig::load(Some(config), std::iter::empty(), &[]);
    let mut read = read.unwrap();
    (read.cluster.id, read.cluster.bootstrap) = (None, false);
    read.cluster.peers.retain(|peer| peer.id == read.node.id);
    std::fs::write(config, portcullis_config::to_toml(&read)).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn the_cluster_serves_without_a_whole_zone_and_is_restored_from_the_store_alone() {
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
        at(&cluster, id, &["cluster", "wait"]).await.good();
    }
    status_until(&cluster, 1, "all have a zone", |status| {
        status["nodes"]
            .as_array()
            .unwrap()
            .iter()
            .all(|node| node["zone"] != "")
    })
    .await;
    cluster.ready().await;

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
        None => (format!("file://{}", text(folder.path())), String::new()),
    };
    let with_store = async |words: &[&str]| {
        let ended = program()
            .args(words)
            .args(["-o", "json"])
            .env("AWS_ENDPOINT_URL", &endpoint)
            .output()
            .await
            .unwrap();
        assert!(ended.status.success(), "{ended:?}");
        serde_json::from_slice::<Value>(&ended.stdout).unwrap()
    };
    let config = cluster.nodes[&1].config.clone();
    let backup = ["cluster", "backup", "--config", text(&config), "--to", &url];
    let mut cases = scan(&cluster, 0..6).await;
    let first = with_store(&backup).await;

    for id in [4, 5] {
        cluster.node(id).kill().await;
    }
    status_until(&cluster, 1, "the zone is down", |status| {
        status["troubles"].as_array().unwrap().len() == 2 && status["health"] == "degraded"
    })
    .await;
    assert_readable(&cluster, 1, &cases).await;
    cases.extend(scan(&cluster, 6..7).await);
    let second = with_store(&backup).await;
    let uploaded = |made: &Value| made["uploaded_bytes"].as_u64().unwrap();
    assert!(
        uploaded(&second) < uploaded(&first),
        "the second backup is incremental: {first} {second}"
    );
    let (_, metrics) = get(&cluster.nodes[&1].address.to_string(), "/metrics").await.unwrap();
    assert!(metrics.contains("portcullis_backup_timestamp_seconds 1"), "{metrics}");
    // No zone holds all replicas of a reading, so `--force` is not needed.
    at(&cluster, 1, &["cluster", "remove", "5"]).await.good();
    for _ in 0..11 {
        with_store(&backup).await;
    }
    assert_eq!(
        with_store(&["cluster", "list-backups", "--from", &url]).await["backups"]
            .as_array()
            .unwrap()
            .len(),
        12
    );
    assert_eq!(
        with_store(&["cluster", "check-backup", "--from", &url]).await["readings_missing"],
        0
    );

    for id in 1..=3 {
        cluster.node(id).kill().await;
    }
    for node in cluster.nodes.values() {
        std::fs::remove_dir_all(node.data()).unwrap();
    }
    forget_cluster(&config);
    let restored = with_store(&["cluster", "restore", "--config", text(&config), "--from", &url]).await;
    assert_eq!(restored["readings_missing"], 0);
    assert_eq!(
        cluster.nodes[&1].data().metadata().unwrap().permissions().mode() & 0o077,
        0
    );
    cluster.node(1).start();
    at(&cluster, 1, &["cluster", "wait"]).await.good();
    assert_readable(&cluster, 1, &cases).await;

    with_store(&backup).await;
    let mut again = program();
    again.args(["cluster", "restore", "--config", text(&config), "--from", &url]);
    let refused = again.env("AWS_ENDPOINT_URL", &endpoint).output().await.unwrap();
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("several clusters"),
        "{refused:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn the_last_node_keeps_an_entry_that_it_did_not_know_to_be_committed() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let (leader, survivor) = (cluster.leader().await, cluster.follower().await);
    // Kill the third node first, so that every acknowledged entry must be on the survivor.
    let third = 6 - leader - survivor;
    cluster.node(third).kill().await;
    let last = cluster.announce(&announce("last", "MSKU1234565", "T9")).await;
    for id in [survivor, leader] {
        cluster.node(id).kill().await;
    }
    let config = cluster.nodes[&survivor].config.clone();
    let recovered = run(&["cluster", "recover", "--config", text(&config)]).await.good();
    assert!(
        recovered["next"]
            .to_string()
            .contains("Remove the other nodes from [[cluster.peers]]"),
        "{recovered}"
    );
    forget_cluster(&config);
    cluster.node(survivor).start();
    at(&cluster, survivor, &["cluster", "wait"]).await.good();
    let again = run(&["cluster", "recover", "--config", text(&config)]).await;
    assert!(again.stderr.contains("stop the node first"), "{again:?}");
    let shown = at(
        &cluster,
        survivor,
        &["inspection", "show", &last.inspection.to_string()],
    )
    .await;
    assert!(
        shown.code == Some(0) && shown.stdout.contains("MSKU1234565"),
        "{shown:?}"
    );
}
