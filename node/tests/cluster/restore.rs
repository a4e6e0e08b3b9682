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

use crate::support::{
    Cluster, announce_request, channel, deadline, eventually, free_port, portcullis, portcullis_process,
};

const MANUAL: &str = include_str!("../../../docs/reference/without-setup.md");
const RPC_TIMEOUT: Duration = Duration::from_secs(5);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(40);

/// Returns the arguments of the manual's command that starts with `prefix`, after applying `substitutions`.
fn documented_args(prefix: &str, substitutions: &[(&str, &str)]) -> Vec<String> {
    let line = MANUAL.lines().find(|line| line.starts_with(prefix));
    let line = line.unwrap_or_else(|| panic!("the manual has no line {prefix:?}"));
    let line = line.split('#').next().unwrap();
    let substitute = |word: &str| {
        let replacement = substitutions.iter().find(|(original, _)| *original == word);
        replacement.map_or(word, |(_, replacement)| *replacement).to_owned()
    };
    line.split_whitespace().skip(1).map(substitute).collect()
}

/// Announces containers until `stop` is cancelled, and returns how many were acknowledged.
async fn announce_until_stopped(channel: Channel, stop: CancellationToken) -> u64 {
    let mut client = InspectionServiceClient::new(channel);
    let mut announced = 0;
    while !stop.is_cancelled() {
        let request = announce_request(&format!("load-{announced}"), &format!("LOAD{announced}"), "T9");
        // A failed request is retried with the same request ID.
        if client.announce(deadline(request, RPC_TIMEOUT)).await.is_ok() {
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
        let request = deadline(pb::GetEntryRequest { entry }, RPC_TIMEOUT);
        leaves.push(leaf_hash(&log.get_entry(request).await.unwrap().into_inner().leaf));
    }
    root_of(leaves)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn documented_commands_back_up_and_restore_a_node_under_load() {
    let mut cluster = Cluster::start(3, Vec::new()).await;
    let stop = CancellationToken::new();
    let load = tokio::spawn(announce_until_stopped(cluster.node(1).channel.clone(), stop.clone()));

    let data = cluster.node(3).data_dir();
    let path_string = |path: &Path| path.to_str().unwrap().to_owned();
    let (backup, restored) = (data.with_extension("backup"), data.with_extension("restored"));
    let address = free_port().unwrap();
    let substitutions = [
        ("data-3", path_string(&data)),
        ("backup-3", path_string(&backup)),
        ("restored-3", path_string(&restored)),
        ("127.0.0.1:7403", address.to_string()),
    ];
    let substitutions = substitutions
        .each_ref()
        .map(|(original, replacement)| (*original, replacement.as_str()));
    let run = async |prefix: &str, format: &str| {
        let mut args = documented_args(prefix, &substitutions);
        args.extend(["-o".to_owned(), format.to_owned()]);
        portcullis(&args.iter().map(String::as_str).collect::<Vec<_>>(), COMMAND_TIMEOUT).await
    };
    cluster.node(3).stop().await;
    let backup_summary = run("portcullis cluster backup", "json").await.ok_json();
    cluster.node(3).start();
    stop.cancel();
    assert!(load.await.unwrap() > 0, "the other nodes kept serving");
    cluster.kill_all().await;

    let output = run("portcullis cluster restore --from", "table").await;
    assert_eq!(output.code, Some(0), "{output:?}");
    let (_, settings) = output.stdout.split_once("these settings:\n").unwrap();
    assert!(settings.contains("id = 3\n"), "{settings}");
    let config = restored.with_extension("toml");
    let settings: Vec<&str> = settings.lines().map(str::trim).collect();
    std::fs::write(&config, settings.join("\n")).unwrap();

    let mut node = portcullis_process()
        .args(["node", "run", "--config"])
        .arg(&config)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let restored_channel = channel(address);
    let request = announce_request("after", "MSKU1234565", "T9");
    eventually("the restored node accepts an announcement", async || {
        if let Some(exit_status) = node.try_wait().unwrap() {
            panic!("the restored node exited: {exit_status}");
        }
        let response = InspectionServiceClient::new(restored_channel.clone())
            .announce(deadline(request.clone(), RPC_TIMEOUT))
            .await;
        response.map_err(|status| status.to_string())
    })
    .await;
    let root = root_at(restored_channel, backup_summary["log_size"].as_u64().unwrap()).await;
    assert_eq!(root.to_string(), backup_summary["log_root"].as_str().unwrap());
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
    let (config, url) = (path("node.toml"), format!("http://{}", receiver.local_addr().unwrap()));
    let settings = format!(
        "[cluster]\nbootstrap = true\n[node]\nid = 1\ndata_dir = {:?}\nlisten = {address:?}\n[webhooks]\nallow = [{url:?}]",
        path("data")
    );
    std::fs::write(&config, settings).unwrap();
    let _node = portcullis_process()
        .args(["node", "run", "--config", &config])
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let run = async |line: &str| {
        let args: Vec<&str> = line
            .split(' ')
            .chain(["--endpoint", &address, "--timeout", "30s"])
            .collect();
        portcullis(&args, COMMAND_TIMEOUT).await
    };
    std::fs::create_dir(path("store")).unwrap();
    let store = format!("file://{}", path("store"));
    let backup_command = format!("cluster backup --config {config} --to {store}");

    run("cluster wait").await.ok_json();
    run(&format!("webhook add tos {url}")).await.ok_json();
    let active = run("policy rollout").await.ok_json()["active_sha256"].take();
    let policy = run(&format!("policy export {} -o table", active.as_str().unwrap()))
        .await
        .stdout;
    std::fs::write(path("policy.toml"), policy + "\n[selection]\nbudget = 0.0\n").unwrap();
    run(&format!("policy activate {} --reason no-scans", path("policy.toml")))
        .await
        .ok_json();
    run("announce --equipment MSKU1234565 --goods pipes").await.ok_json();
    eventually("the container is released", async || {
        let shown = run("inspection show MSKU1234565").await.ok_json();
        (shown["inspection"]["stage"] == "released")
            .then_some(())
            .ok_or(shown.to_string())
    })
    .await;
    run("inspection note MSKU1234565 Quillfeather").await.ok_json();
    let older = run(&backup_command).await.ok_json();
    run("inspection refer MSKU1234565 --reason tip").await.ok_json();
    run("hold place CSQU3054383 --reason tip").await.ok_json();
    run("privacy erase Quillfeather --force --reason request-114")
        .await
        .ok_json();
    run(&format!("webhook add customs {url}/customs")).await.ok_json();
    let newer = run(&backup_command).await.ok_json();

    let restore = async |backup: &Value, to: &str, format: &str| {
        let (id, to) = (backup["id"].as_str().unwrap(), path(to));
        run(&format!(
            "cluster restore --rehearsal --from {store} --backup {id} --data-dir {to} --node-id 9 --address {address} -o {format}"
        ))
        .await
    };
    let undone = restore(&older, "a", "json").await.ok_json()["undone"].take();
    let changes = undone["changes"].as_array().unwrap();
    assert_eq!(
        Vec::from_iter(changes.iter().map(|change| change["detail"].as_str().unwrap())),
        [
            "referral of MSKU1234565",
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

    let undone = restore(&newer, "c", "json").await.ok_json()["undone"].take();
    assert_eq!(
        (&undone["changes"], &undone["newer_backup"]),
        (&json!([]), &Value::Null)
    );
    assert_eq!(undone["suspended_webhooks"], json!(["customs", "tos"]));

    // A damaged newer backup does not prevent the restore.
    let (cluster, id) = (newer["cluster_id"].as_str().unwrap(), newer["id"].as_str().unwrap());
    let record = std::fs::read(path(&format!("store/{cluster}/backups/{id}.json"))).unwrap();
    let deltas = serde_json::from_slice::<Value>(&record).unwrap()["state"]["deltas"].take();
    let last_delta = deltas.as_array().unwrap().last().unwrap()[0].as_str().unwrap();
    std::fs::write(path(&format!("store/{cluster}/state/1/{last_delta}")), "damaged").unwrap();
    let undone = restore(&older, "d", "json").await.ok_json()["undone"].take();
    assert!(undone["comparison_error"].is_string(), "{undone}");
    assert_eq!(undone["unknown_after_ms"], undone["restored_until_ms"]);
}
