//! Durability of personal data while stores are deleted and nodes join, leave and crash. Every personal record that the
//! log refers to must be stored on two nodes (invariant P21).

use std::path::{Path, PathBuf};
use std::time::Duration;

use portcullis_config::policy_to_toml;
use portcullis_domain::id::ClusterId;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use serde_json::Value;

use crate::support::{Cluster, CommandOutput, Node, eventually, free_port, portcullis};

const CONTAINER: &str = "MSKU1234565";
const PHOTOS: usize = 40;
const COMMAND_TIMEOUT: Duration = Duration::from_secs(300);

async fn run(line: &str) -> CommandOutput {
    portcullis(&Vec::from_iter(line.split_whitespace()), COMMAND_TIMEOUT).await
}

async fn run_at(cluster: &Cluster, node: u64, line: &str) -> CommandOutput {
    run(&format!("{line} --endpoint {} --timeout 60s", cluster.endpoint(node))).await
}

fn sorted_file_contents(directory: &Path) -> Vec<Vec<u8>> {
    let files = directory.read_dir().unwrap().map(|file| file.unwrap().path());
    let mut contents = Vec::from_iter(files.map(|file| std::fs::read(file).unwrap()));
    contents.sort();
    contents
}

/// Records an examination with photos, and returns the contents of the photos.
async fn examine_with_photos(cluster: &Cluster) -> Vec<Vec<u8>> {
    let directory = tempfile::tempdir().unwrap();
    let png = include_bytes!("../../../docs/samples/hidden.png");
    let mut line = format!("inspection examine {CONTAINER} --method full --nothing-found");
    for number in 0..PHOTOS {
        let file = directory.path().join(format!("{number}.png"));
        std::fs::write(&file, [&png[..], &[number as u8]].concat()).unwrap();
        line += &format!(" --photo {}", file.display());
    }
    // With a scan budget of 0 nothing is scanned, so no lane is needed.
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    let file = directory.path().join("selective.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    let activate = format!("policy activate {}", file.display());
    run_at(cluster, 1, &activate).await.ok_json();
    let announce = format!("announce --equipment {CONTAINER} --goods flour --terminal T1");
    run_at(cluster, 1, &announce).await.ok_json();
    eventually("the container is released on its documents", async || {
        let released = run_at(cluster, 1, "inspection ls --stage released").await.stdout;
        released.contains(CONTAINER).then_some(()).ok_or(released)
    })
    .await;
    let refer = format!("inspection refer {CONTAINER} --reason tip-off");
    run_at(cluster, 1, &refer).await.ok_json();
    run_at(cluster, 1, &line).await.ok_json();
    run_at(cluster, 1, "cluster wait").await.ok_json();
    let photos = download_photos(cluster, 1).await;
    assert_eq!(photos.len(), PHOTOS);
    photos
}

async fn download_photos(cluster: &Cluster, node: u64) -> Vec<Vec<u8>> {
    let directory = tempfile::tempdir().unwrap();
    let line = format!(
        "inspection examination {CONTAINER} --photos-to {}",
        directory.path().display()
    );
    run_at(cluster, node, &line).await.ok_json();
    sorted_file_contents(directory.path())
}

fn personal_store_path(cluster: &Cluster, node: u64) -> PathBuf {
    cluster.nodes[&node].data_dir().join("personal")
}

async fn wait_for_status(cluster: &Cluster, node: u64, description: &str, predicate: impl Fn(&Value) -> bool) -> Value {
    eventually(description, async || {
        let status = run_at(cluster, node, "cluster status").await;
        let parsed = serde_json::from_str(&status.stdout).ok();
        parsed.filter(&predicate).ok_or(format!("{status:?}"))
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn losing_the_only_replica_blocks_removal_and_is_reported_and_recoverable() {
    let mut cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    let expected = examine_with_photos(&cluster).await;
    let backups = tempfile::tempdir().unwrap();
    let url = format!("file://{}", backups.path().display());
    let back_up = async |cluster: &Cluster, node: u64| {
        let data = cluster.nodes[&node].data_dir();
        let line = format!("cluster backup --data-dir {} --to {url} --timeout 10s", data.display());
        run(&format!("{line} --endpoint {}", cluster.endpoint(node))).await
    };
    assert_eq!(back_up(&cluster, 1).await.ok_json()["personal_records_missing"], 0);
    let joined = [cluster.join("second", 1).await, cluster.join("third", 1).await];
    // The third node is listed as a voter before joint consensus ends. Until then nothing commits without node 1, so
    // wait before killing it.
    run_at(&cluster, 1, "cluster wait").await.ok_json();
    cluster.kill_all().await;
    for node in joined {
        std::fs::remove_dir_all(personal_store_path(&cluster, node)).unwrap();
        cluster.node(node).start();
    }
    let node = joined[0];
    let status = wait_for_status(&cluster, node, "both lack the photos", |status| {
        let lacks_photos =
            |index: usize| status["personal_data"]["nodes"][index]["missing"].as_u64() >= Some(PHOTOS as u64);
        lacks_photos(1) && lacks_photos(2) && status["health"] == "degraded" && status["nodes"][0]["up"] == false
    })
    .await;
    let missing = status["personal_data"]["nodes"][1]["missing"].clone();
    assert_eq!(status["personal_data"]["lost"], 0, "node 1 may return: {status}");
    let refused = run_at(&cluster, node, "cluster remove 1").await;
    assert!(
        refused.code == Some(6) && refused.stderr.contains("PERSONAL_DATA_UNAVAILABLE"),
        "{refused:?}"
    );

    let incomplete_backup = back_up(&cluster, node).await;
    assert_eq!(
        (
            incomplete_backup.code,
            &incomplete_backup.json()["personal_records_missing"]
        ),
        (Some(1), &missing)
    );
    let checked = run(&format!("cluster check-backup --from {url}")).await;
    assert_eq!(
        (checked.code, &checked.json()["personal_records_missing"]),
        (Some(12), &missing)
    );

    run_at(&cluster, node, "cluster remove 1 --force").await.ok_json();
    let alarm = format!("lost-personal:{missing}");
    eventually("an alarm reports the loss", async || {
        let alarms = run_at(&cluster, node, "alarm ls").await.stdout;
        alarms.contains(&alarm).then_some(()).ok_or(alarms)
    })
    .await;
    let status = run_at(&cluster, node, "cluster status").await;
    assert_eq!(
        (status.code, &status.json()["personal_data"]["lost"]),
        (Some(11), &missing)
    );
    let search = run_at(&cluster, node, "privacy search anybody").await.ok_json();
    assert_eq!(search["unavailable_records"], missing);
    let waited = run(&format!(
        "cluster wait --timeout 3s --endpoint {}",
        cluster.endpoint(node)
    ))
    .await;
    assert_eq!(waited.code, Some(3), "{waited:?}");
    run_at(&cluster, node, &format!("alarm ack {alarm} --reason disk"))
        .await
        .ok_json();
    run_at(&cluster, node, "cluster wait").await.ok_json();

    let removed_node_dir = cluster.nodes[&1].data_dir();
    let imported = run_at(
        &cluster,
        node,
        &format!("cluster import --from {}", removed_node_dir.display()),
    )
    .await;
    assert_eq!(imported.ok_json()["personal_data"]["imported"], missing);
    wait_for_status(&cluster, node, "nothing is lost", |status| {
        status["health"] == "healthy" && status["personal_data"]["lost"] == 0
    })
    .await;
    assert!(download_photos(&cluster, joined[1]).await == expected);

    // The newest backup has the longest log but lacks the photos. The restore must combine its log with the photos from
    // the older backup.
    let (address, id) = (free_port().unwrap(), ClusterId(rand::random()));
    let mut config = cluster.config("restored", 9, address);
    config.cluster.id = Some(id);
    let target_flags = format!(
        "--data-dir {} --node-id 9 --address {address}",
        config.node.data_dir.display()
    );
    let restored = run(&format!(
        "cluster restore --rehearsal --from {url} {target_flags} --cluster-id {id}"
    ))
    .await
    .ok_json();
    assert_eq!(restored["log_size"], incomplete_backup.json()["log_size"]);
    assert_eq!(restored["personal_records_missing"], 0, "{restored}");
    cluster.nodes.clear();
    cluster.id = id;
    cluster.nodes.insert(9, Node::spawn(&config));
    cluster.wait_until_ready().await;
    assert!(download_photos(&cluster, 9).await == expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn deleting_stores_one_at_a_time_loses_no_photos() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let expected = examine_with_photos(&cluster).await;
    let joined = cluster.join("fourth", 1).await;
    run_at(&cluster, 2, "cluster remove 1").await.ok_json();
    wait_for_status(&cluster, 2, "node 1 has left", |status| {
        status["nodes"].as_array().unwrap().len() == 3
    })
    .await;
    cluster.nodes.remove(&1);
    for node in [2, 3, joined] {
        cluster.node(node).kill().await;
        std::fs::remove_dir_all(personal_store_path(&cluster, node)).unwrap();
        cluster.node(node).start_supervised();
        run_at(&cluster, node, "cluster wait").await.ok_json();
    }
    assert!(download_photos(&cluster, 2).await == expected);

    let scratch = tempfile::tempdir().unwrap();
    let backup = scratch.path().join("backup");
    let line = format!(
        "--data-dir {} --to {}",
        cluster.nodes[&3].data_dir().display(),
        backup.display()
    );
    let summary = run_at(&cluster, 3, &format!("cluster backup {line}")).await.ok_json();
    assert_eq!(summary["personal_records_missing"], 0);
    let check = format!("cluster check-backup --from {}", backup.display());
    run(&check).await.ok_json();
    std::fs::write(backup.join("personal/records.sqlite.00000001"), "damaged").unwrap();
    assert_eq!(run(&check).await.code, Some(12));

    for alarm in run_at(&cluster, 2, "alarm ls").await.ok_json()["alarms"]
        .as_array()
        .unwrap()
    {
        run_at(
            &cluster,
            2,
            &format!("alarm ack {} --reason planned", alarm["name"].as_str().unwrap()),
        )
        .await;
    }
    let faults = "[[faults]]\ndoes = \"lose-store\"\non = \"each-node\"";
    let drill = crate::drills::write_custom_drill(scratch.path(), faults);
    crate::drills::wait_until_drill_can_start(&[&drill, "--endpoint", &cluster.endpoint(2)]).await;
    let report = run_at(&cluster, 2, &format!("drill run {drill}")).await.ok_json();
    assert_eq!(report["verdict"], "passed", "{report}");
    assert!(
        report["checks"].to_string().contains("No personal data is lost"),
        "{report}"
    );
    assert!(download_photos(&cluster, 2).await == expected);
}
