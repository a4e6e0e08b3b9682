//! `deploy/rolling-upgrade` from 0.2.0, under load and without pauses.

use std::path::Path;
use std::time::Duration;

use portcullis_client::nodes::Nodes;
use portcullis_proto::v1 as pb;
use tokio::process::Command;
use tokio_util::sync::CancellationToken;

use crate::certified::run;
use crate::support::{Cluster, PROGRAM, announce};
use crate::upgrade::release;

/// Runs the script over three nodes, the first endpoint last. Its command asks this test to restart a node, and returns at once like `systemctl restart` of a
/// simple service. Returns the nodes that were restarted, and what the script said if it failed.
async fn upgrade(cluster: &mut Cluster, wait: &str, broken: Option<u64>) -> (Vec<u64>, Result<(), String>) {
    let folder = tempfile::tempdir().unwrap();
    let endpoints: Vec<String> = cluster.ids().into_iter().map(|id| cluster.endpoint(id)).collect();
    let script = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/rolling-upgrade"))
        .args([
            env!("CARGO_PKG_VERSION"),
            "touch asked-$NODE; until [ -e done-$NODE ]; do sleep 0.01; done",
            "3",
            "2",
            "1",
        ])
        .env(
            "PATH",
            format!("{}:/usr/bin:/bin", Path::new(PROGRAM).parent().unwrap().display()),
        )
        .env("PORTCULLIS_ENDPOINT", endpoints.join(","))
        .env("WAIT", wait)
        .current_dir(folder.path())
        .kill_on_drop(true)
        .output();
    let mut script = std::pin::pin!(script);
    let mut restarted = Vec::new();
    loop {
        if let Ok(ended) = tokio::time::timeout(Duration::from_millis(10), &mut script).await {
            let ended = ended.unwrap();
            let said = String::from_utf8_lossy(&ended.stderr).into_owned();
            return (restarted, ended.status.success().then_some(()).ok_or(said));
        }
        let next = 3 - restarted.len() as u64;
        if folder.path().join(format!("asked-{next}")).exists() {
            let node = cluster.node(next);
            node.stop().await;
            node.program = PROGRAM.into();
            if broken == Some(next) {
                node.configure("[typo]");
            }
            node.start();
            restarted.push(next);
            std::fs::write(folder.path().join(format!("done-{next}")), "").unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_script_upgrades_from_the_last_release_under_load_and_every_write_is_acknowledged_and_kept() {
    let Some(released) = release("the rolling upgrade", "0.2.0/portcullis.xz").await else {
        return;
    };
    let mut cluster = Cluster::start_as(&released.program, 3, Vec::new()).await;
    let endpoints: Vec<String> = cluster.ids().into_iter().map(|id| cluster.endpoint(id)).collect();
    let nodes = Nodes::new(endpoints.iter().map(String::as_str), Duration::from_secs(30)).unwrap();
    let over = CancellationToken::new();
    let load = async {
        let mut acknowledged = Vec::new();
        while !over.is_cancelled() && acknowledged.len() < 20_000 {
            let container = format!("LOAD{}", acknowledged.len());
            nodes
                .ask(&announce(&container, &container, "T9"))
                .await
                .expect("no write fails");
            acknowledged.push(container);
        }
        acknowledged
    };
    let upgrading = async {
        let _ends_the_load = over.clone().drop_guard();
        let (restarted, ended) = upgrade(&mut cluster, "60s", None).await;
        assert_eq!((restarted, ended), (vec![3, 2, 1], Ok(())));
        run(&["cluster", "upgrade", "finish", "--endpoint", &endpoints.join(",")])
            .await
            .good();
    };
    let (acknowledged, ()) = tokio::join!(load, upgrading);
    let events = cluster.events(1, 0, cluster.head().await.size).await;
    let announced = events.iter().filter(|event| event.kind == "announced");
    let logged: Vec<&str> = announced.map(|event: &pb::Event| event.equipment_id.as_str()).collect();
    assert!(acknowledged.len() > 10);
    assert_eq!(logged, acknowledged);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_script_stops_at_a_node_that_does_not_start_and_the_cluster_keeps_its_quorum() {
    // Of the same version, so that only readiness can stop it.
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let (restarted, ended) = upgrade(&mut cluster, "12s", Some(3)).await;
    assert_eq!(restarted, [3]);
    let said = ended.unwrap_err();
    assert!(said.contains("node-3 is down"), "{said}");
    cluster.announce(&announce("after", "MSKU1234565", "T9")).await;
}
