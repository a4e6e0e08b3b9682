//! Tests that a lost image is listed, cannot get a `clear` verdict, and can be restored from the scanner's folder or an
//! old disk.

use std::fs;
use std::path::Path;

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::scan_service_client::ScanServiceClient;
use portcullis_proto::v1::upload_service_client::UploadServiceClient;
use serde_json::Value;

use super::verified::files_under;
use crate::support::{Cluster, CommandOutput, DEADLINE, eventually, portcullis, request_context};

const CONTAINER: &str = "MSKU1234565";
const CAPTURED_AT_MS: u64 = 1_700_000_000_000;
const IMAGE: &[u8] = include_bytes!("../../../../docs/samples/honest.png");
const POLICY: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../cluster-config/policies/x-ray-only.toml"
);

async fn run(cluster: &Cluster, line: &str) -> CommandOutput {
    let line = format!("{line} --endpoint {} --timeout 30s", cluster.endpoint(1));
    portcullis(&Vec::from_iter(line.split(' ')), DEADLINE).await
}

async fn run_until(cluster: &Cluster, line: &str, predicate: fn(&Value) -> bool) -> Value {
    eventually(line, async || {
        let output = run(cluster, line).await;
        let json = (output.code == Some(0)).then(|| output.json());
        json.filter(predicate).ok_or_else(|| format!("{output:?}"))
    })
    .await
}

/// Makes the node lose its readings, including images, by restoring it from a backup that omits them. Moves the former
/// data directory to `old_disk`.
async fn lose_readings(cluster: &mut Cluster, old_disk: &Path) {
    let (config, backup) = (cluster.nodes[&1].config.clone(), old_disk.with_extension("backup"));
    let (file, backup) = (config.display(), backup.display());
    run(
        cluster,
        &format!("cluster backup --config {file} --to {backup} --without-readings"),
    )
    .await
    .ok_json();
    cluster.kill_all().await;
    fs::rename(cluster.nodes[&1].data_dir(), old_disk).unwrap();
    let id = portcullis_domain::id::ClusterId(rand::random());
    let settings = fs::read_to_string(&config).unwrap();
    fs::write(&config, settings.replace(&cluster.id.to_string(), &id.to_string())).unwrap();
    run(
        cluster,
        &format!("cluster restore --config {file} --from {backup} --cluster-id {id}"),
    )
    .await
    .ok_json();
    cluster.id = id;
    cluster.node(1).start();
    run_until(cluster, "scanner lost", |json| {
        json["complete"] == true && json["lost"][0]["equipment_id"] == CONTAINER
    })
    .await;
}

async fn submit_clear_verdict(cluster: &Cluster) -> CommandOutput {
    let work = run_until(cluster, "images start --principal ida", |json| {
        json["work"]["tasks"][0].is_object()
    })
    .await;
    let review = &work["work"]["tasks"][0]["review"];
    run(cluster, &format!("images verdict {review} clear --principal ida")).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn a_lost_image_cannot_be_cleared_until_its_folder_or_an_old_disk_restores_it() {
    let mut cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    let [folder, saved, first_old_disk, second_old_disk, third_old_disk] =
        ["scans", "saved", "first", "second", "third"].map(|name| cluster.nodes[&1].data_dir().with_file_name(name));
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
        run(&cluster, &line).await.ok_json();
    }
    run_until(&cluster, "images start --principal ida", |json| {
        json["work"]["tasks"][0].is_object()
    })
    .await;

    Box::pin(lose_readings(&mut cluster, &first_old_disk)).await;
    for refused in [submit_clear_verdict(&cluster).await, run(&cluster, &save).await] {
        assert!(
            refused.code != Some(0) && refused.stderr.contains("is lost"),
            "{refused:?}"
        );
    }
    for result in ["restored", "known"] {
        assert_eq!(run(&cluster, &submit).await.ok_json()["result"], result);
    }
    run_until(&cluster, "scanner lost", |json| json["lost"][0].is_null()).await;

    Box::pin(lose_readings(&mut cluster, &second_old_disk)).await;
    let upload = pb::UploadScanRequest {
        context: request_context("upload"),
        scanner: "north".to_owned(),
        files: vec![pb::UploadedFile {
            name: format!("{CONTAINER}.png"),
            content: IMAGE.into(),
        }],
        captured_at_ms: Some(CAPTURED_AT_MS),
        ..Default::default()
    };
    let uploaded = eventually("the channel has reconnected", async || {
        let mut client = UploadServiceClient::new(cluster.nodes[&1].channel.clone());
        client
            .upload_scan(upload.clone())
            .await
            .map_err(|status| status.to_string())
    })
    .await
    .into_inner();
    // `known` means that the scan was already recorded for this container.
    assert!(uploaded.restored > 0 && uploaded.parts[0].known, "{uploaded:?}");

    Box::pin(lose_readings(&mut cluster, &third_old_disk)).await;
    // Remove the original image from the backup, so that the node refuses the readings derived from it.
    let store = third_old_disk.with_file_name("store");
    fs::create_dir(&store).unwrap();
    let url = format!("file://{}", store.display());
    run(
        &cluster,
        &format!("cluster backup --data-dir {} --to {url}", third_old_disk.display()),
    )
    .await
    .ok_json();
    for file in files_under(&store) {
        if file.iter().any(|part| part == "readings") && file.metadata().unwrap().len() >= IMAGE.len() as u64 {
            fs::remove_file(file).unwrap();
        }
    }
    let skipped = run(&cluster, &format!("cluster import --from {url}")).await;
    assert!(skipped.stderr.contains("Skipping a reading"), "{skipped:?}");
    assert_eq!(skipped.json()["still_lost"], 2);
    let imported = run(&cluster, &format!("cluster import --from {}", third_old_disk.display()))
        .await
        .ok_json();
    assert_eq!(imported["still_lost"], 0);
    run(&cluster, &save).await.ok_json();
    assert!(fs::read(saved.join(format!("1-1-{CONTAINER}.png"))).unwrap() == IMAGE);
    submit_clear_verdict(&cluster).await.ok_json();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn a_resubmitted_record_does_not_undo_an_erasure() {
    use pb::scan_file::Kind;
    const PLATE: &str = "ZZZ0Z06";
    let cluster = Cluster::start_with_short_timeouts(1, Vec::new()).await;
    run(&cluster, "scanner add north --terminal T1").await.ok_json();
    let file = |name: &str, kind: Kind, content: &'static [u8]| pb::ScanFile {
        name: name.to_owned(),
        kind: kind.into(),
        content: content.into(),
        ..Default::default()
    };
    let request = pb::SubmitScanRequest {
        context: request_context("scan"),
        record: Some(pb::ScanRecord {
            scanner: "north".to_owned(),
            record_id: "7".to_owned(),
            captured_at_ms: CAPTURED_AT_MS,
            containers: vec![CONTAINER.to_owned()],
            plates: vec![PLATE.to_owned()],
            files: vec![
                file("scan.png", Kind::Image, IMAGE),
                file("truck.png", Kind::Photo, IMAGE),
                file("record.txt", Kind::Record, PLATE.as_bytes()),
            ],
            ..Default::default()
        }),
        ..Default::default()
    };
    let mut client = ScanServiceClient::new(cluster.nodes[&1].channel.clone());
    client.submit_scan(request.clone()).await.unwrap();
    let show = format!("scanner show {CONTAINER}");
    run_until(&cluster, &show, |json| json["records"][0]["plates"][0] == PLATE).await;
    run(&cluster, &format!("privacy erase {PLATE} --force --reason request"))
        .await
        .ok_json();

    let resubmitted = client.submit_scan(request).await.unwrap().into_inner();
    assert!(
        resubmitted.parts[0].known && resubmitted.restored == 0,
        "{resubmitted:?}"
    );
    assert!(!run(&cluster, &show).await.ok_json().to_string().contains(PLATE));
}
