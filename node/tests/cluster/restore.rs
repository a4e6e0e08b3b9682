//! Runs the manual's backup and restore commands as written: a node is backed up while the others serve requests, and
//! is restored under the same node ID.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_domain::id::Digest;
use portcullis_domain::merkle::{leaf_hash, root_of};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::log_service_client::LogServiceClient;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;

use crate::support::{Cluster, announce, channel, deadline, eventually, free_port, portcullis, program};

const MANUAL: &str = include_str!("../../../docs/backup.md");
const CALL: Duration = Duration::from_secs(5);
const RUN: Duration = Duration::from_secs(40);

/// Returns the arguments of the manual's command that starts with `prefix`, after applying `substitutions`.
fn words_of_manual(begins: &str, instead: &[(&str, &str)]) -> Vec<String> {
    let line = MANUAL.lines().find(|line| line.starts_with(begins));
    let line = line.unwrap_or_else(|| panic!("the manual has no line {begins:?}"));
    let line = line.split('#').next().unwrap();
    let word = |word: &str| {
        let other = instead.iter().find(|(written, _)| *written == word);
        other.map_or(word, |(_, other)| *other).to_owned()
    };
    line.split_whitespace().skip(1).map(word).collect()
}

/// Announces containers until `stop` is cancelled, and returns how many were acknowledged.
async fn announce_on(channel: Channel, stop: CancellationToken) -> u64 {
    let mut client = InspectionServiceClient::new(channel);
    let mut announced = 0;
    while !stop.is_cancelled() {
        let request = announce(&format!("load-{announced}"), &format!("LOAD{announced}"), "T9");
        // A failed request is retried with the same request ID.
        if client.announce(deadline(request, CALL)).await.is_ok() {
            announced += 1;
        }
    }
    announced
}

/// Fetches a node's first `size` leaves and computes their Merkle root locally.
async fn root_at(channel: Channel, size: u64) -> Digest {
    let mut log = LogServiceClient::new(channel);
    let mut leaves = Vec::new();
    for entry in 0..size {
        let request = deadline(pb::GetEntryRequest { entry }, CALL);
        leaves.push(leaf_hash(&log.get_entry(request).await.unwrap().into_inner().leaf));
    }
    root_of(leaves)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn a_node_that_is_backed_up_under_load_is_restored_under_its_own_number_by_the_words_of_the_manual() {
    let mut cluster = Cluster::start(3, Vec::new()).await;
    let stop = CancellationToken::new();
    let load = tokio::spawn(announce_on(cluster.node(1).channel.clone(), stop.clone()));

    let data = cluster.node(3).data();
    let text = |path: &Path| path.to_str().unwrap().to_owned();
    let (backup, restored) = (data.with_extension("backup"), data.with_extension("restored"));
    let address = free_port().unwrap();
    let instead = [
        ("data-3", text(&data)),
        ("backup-3", text(&backup)),
        ("restored-3", text(&restored)),
        ("127.0.0.1:7403", address.to_string()),
    ];
    let instead = instead.each_ref().map(|(written, other)| (*written, other.as_str()));
    let run = async |begins: &str, format: &str| {
        let mut words = words_of_manual(begins, &instead);
        words.extend(["-o".to_owned(), format.to_owned()]);
        portcullis(&words.iter().map(String::as_str).collect::<Vec<_>>(), RUN).await
    };
    cluster.node(3).stop().await;
    let made = run("portcullis cluster backup", "json").await.good();
    cluster.node(3).start();
    stop.cancel();
    assert!(load.await.unwrap() > 0, "the other nodes kept serving");
    cluster.kill_all().await;

    let done = run("portcullis cluster restore --from", "table").await;
    assert_eq!(done.code, Some(0), "{done:?}");
    let (_, settings) = done.stdout.split_once("these settings:\n").unwrap();
    assert!(settings.contains("id = 3\n"), "{settings}");
    let config = restored.with_extension("toml");
    let settings: Vec<&str> = settings.lines().map(str::trim).collect();
    std::fs::write(&config, settings.join("\n")).unwrap();

    let mut node = program()
        .args(["node", "run", "--config"])
        .arg(&config)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let there = channel(address);
    let request = announce("after", "MSKU1234565", "T9");
    eventually("the restored node accepts an announcement", async || {
        if let Some(ended) = node.try_wait().unwrap() {
            panic!("the restored node exited: {ended}");
        }
        let answer = InspectionServiceClient::new(there.clone())
            .announce(deadline(request.clone(), CALL))
            .await;
        answer.map_err(|status| status.to_string())
    })
    .await;
    let root = root_at(there, made["log_size"].as_u64().unwrap()).await;
    assert_eq!(root.to_string(), made["log_root"].as_str().unwrap());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn a_restore_lists_the_holds_erasures_and_webhooks_that_it_undoes() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let (address, receiver) = (
        free_port().unwrap().to_string(),
        std::net::TcpListener::bind("127.0.0.1:0").unwrap(),
    );
    let (config, hook) = (path("node.toml"), format!("http://{}", receiver.local_addr().unwrap()));
    let settings = format!(
        "[cluster]\nbootstrap = true\n[node]\nid = 1\ndata_dir = {:?}\nlisten = {address:?}\n[webhooks]\nallow = [{hook:?}]",
        path("data")
    );
    std::fs::write(&config, settings).unwrap();
    let _node = program()
        .args(["node", "run", "--config", &config])
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let run = async |line: &str| {
        let words: Vec<&str> = line
            .split(' ')
            .chain(["--endpoint", &address, "--timeout", "30s"])
            .collect();
        portcullis(&words, RUN).await
    };
    std::fs::create_dir(path("store")).unwrap();
    let store = format!("file://{}", path("store"));
    let back_up = format!("cluster backup --config {config} --to {store}");

    run("cluster wait").await.good();
    run(&format!("webhook add tos {hook}")).await.good();
    let active = run("policy rollout").await.good()["active_sha256"].take();
    let policy = run(&format!("policy export {} -o table", active.as_str().unwrap()))
        .await
        .stdout;
    std::fs::write(path("policy.toml"), policy + "\n[selection]\nbudget = 0.0\n").unwrap();
    run(&format!("policy activate {} --reason no-scans", path("policy.toml")))
        .await
        .good();
    run("announce --equipment MSKU1234565 --goods pipes").await.good();
    eventually("the container is released", async || {
        let shown = run("inspection show MSKU1234565").await.good();
        (shown["inspection"]["stage"] == "released")
            .then_some(())
            .ok_or(shown.to_string())
    })
    .await;
    run("inspection note MSKU1234565 Quillfeather").await.good();
    let older = run(&back_up).await.good();
    run("inspection refer MSKU1234565 --reason tip").await.good();
    run("hold place CSQU3054383 --reason tip").await.good();
    run("privacy erase Quillfeather --force --reason request-114")
        .await
        .good();
    run(&format!("webhook add customs {hook}/customs")).await.good();
    let newer = run(&back_up).await.good();

    let restore = async |backup: &Value, to: &str, format: &str| {
        let (id, to) = (backup["id"].as_str().unwrap(), path(to));
        run(&format!(
            "cluster restore --from {store} --backup {id} --data-dir {to} --node-id 9 --address {address} -o {format}"
        ))
        .await
    };
    let undone = restore(&older, "a", "json").await.good()["undone"].take();
    let changes = undone["changes"].as_array().unwrap();
    assert_eq!(
        Vec::from_iter(changes.iter().map(|change| change["detail"].as_str().unwrap())),
        [
            "referral of MSKU1234565: tip",
            "hold on CSQU3054383",
            "erasure (records: 1): forced: request-114",
            "webhook customs added"
        ],
        "{undone}"
    );
    assert_eq!(undone["newer_backup"], newer["id"]);
    assert!(undone["unknown_after_ms"].as_u64() > undone["restored_until_ms"].as_u64());
    let text = restore(&older, "b", "table").await.stdout;
    for part in [
        "MSKU1234565 was held, and is now released",
        "hold on CSQU3054383",
        "webhook replay tos",
    ] {
        assert!(text.contains(part), "{text}");
    }

    let undone = restore(&newer, "c", "json").await.good()["undone"].take();
    assert_eq!(
        (&undone["changes"], &undone["newer_backup"]),
        (&json!([]), &Value::Null)
    );
    assert_eq!(undone["suspended_webhooks"], json!(["customs", "tos"]));

    // A damaged newer backup does not prevent the restore.
    let (cluster, id) = (newer["cluster_id"].as_str().unwrap(), newer["id"].as_str().unwrap());
    let record = std::fs::read(path(&format!("store/{cluster}/backups/{id}.json"))).unwrap();
    let deltas = serde_json::from_slice::<Value>(&record).unwrap()["state"]["deltas"].take();
    let last = deltas.as_array().unwrap().last().unwrap()[0].as_str().unwrap();
    std::fs::write(path(&format!("store/{cluster}/state/1/{last}")), "damaged").unwrap();
    let undone = restore(&older, "d", "json").await.good()["undone"].take();
    assert!(undone["comparison_error"].is_string(), "{undone}");
    assert_eq!(undone["unknown_after_ms"], undone["restored_until_ms"]);
}
