//! A lost image is listed, cannot be cleared, and comes back from the scanner's folder or an old disk.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::support::{Cluster, DEADLINE, Finished, eventually, portcullis};

const CONTAINER: &str = "MSKU1234565";
const IMAGE: &[u8] = include_bytes!("../../../../docs/samples/honest.png");
const POLICY: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../cluster-config/policies/x-ray-only.toml"
);

async fn run(cluster: &Cluster, line: &str) -> Finished {
    let line = format!("{line} --endpoint {} --timeout 30s", cluster.endpoint(1));
    portcullis(&Vec::from_iter(line.split(' ')), DEADLINE).await
}

async fn when(cluster: &Cluster, line: &str, holds: fn(&Value) -> bool) -> Value {
    eventually(line, async || {
        let done = run(cluster, line).await;
        let shown = (done.code == Some(0)).then(|| done.json());
        shown.filter(holds).ok_or_else(|| format!("{done:?}"))
    })
    .await
}

/// Restores a backup without readings, and keeps the former data directory as `old`.
async fn lose_readings(cluster: &mut Cluster, old: &Path) {
    let (config, backup) = (cluster.nodes[&1].config.clone(), old.with_extension("backup"));
    let (file, backup) = (config.display(), backup.display());
    run(
        cluster,
        &format!("cluster backup --config {file} --to {backup} --without-readings"),
    )
    .await
    .good();
    cluster.kill_all().await;
    fs::rename(cluster.nodes[&1].data(), old).unwrap();
    let id = portcullis_domain::id::ClusterId(rand::random());
    let settings = fs::read_to_string(&config).unwrap();
    fs::write(&config, settings.replace(&cluster.id.to_string(), &id.to_string())).unwrap();
    run(
        cluster,
        &format!("cluster restore --config {file} --from {backup} --cluster-id {id}"),
    )
    .await
    .good();
    cluster.id = id;
    cluster.node(1).start();
    when(cluster, "scanner lost", |shown| {
        shown["complete"] == true && shown["lost"][0]["equipment_id"] == CONTAINER
    })
    .await;
}

async fn clear(cluster: &Cluster) -> Finished {
    let work = when(cluster, "images start --principal ida", |shown| {
        shown["work"]["tasks"][0].is_object()
    })
    .await;
    let review = &work["work"]["tasks"][0]["review"];
    run(cluster, &format!("images verdict {review} clear --principal ida")).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn a_lost_image_cannot_be_cleared_until_its_folder_or_an_old_disk_restores_it() {
    let mut cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    let [folder, saved, first, second] =
        ["scans", "saved", "first", "second"].map(|name| cluster.nodes[&1].data().with_file_name(name));
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join(format!("{CONTAINER}.png")), IMAGE).unwrap();
    let submit = format!("scanner submit {}", folder.display());
    let save = format!("scanner show {CONTAINER} --to {}", saved.display());
    for line in [
        "scanner add north --terminal T1 --kind radiography".to_owned(),
        format!("policy activate {POLICY} --reason test"),
        format!("announce --equipment {CONTAINER} --goods tea --terminal T1"),
        submit.clone(),
    ] {
        run(&cluster, &line).await.good();
    }
    when(&cluster, "images start --principal ida", |shown| {
        shown["work"]["tasks"][0].is_object()
    })
    .await;

    Box::pin(lose_readings(&mut cluster, &first)).await;
    for refused in [clear(&cluster).await, run(&cluster, &save).await] {
        assert!(
            refused.code != Some(0) && refused.stderr.contains("is lost"),
            "{refused:?}"
        );
    }
    for result in ["restored", "known"] {
        assert_eq!(run(&cluster, &submit).await.good()["result"], result);
    }
    when(&cluster, "scanner lost", |shown| shown["lost"][0].is_null()).await;

    Box::pin(lose_readings(&mut cluster, &second)).await;
    let imported = run(&cluster, &format!("cluster import --from {}", second.display()))
        .await
        .good();
    assert_eq!(imported["still_lost"], 0);
    run(&cluster, &save).await.good();
    assert!(fs::read(saved.join(format!("1-1-{CONTAINER}.png"))).unwrap() == IMAGE);
    clear(&cluster).await.good();
}
