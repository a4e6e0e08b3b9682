//! Tests that readings are archived before they are deleted from the nodes' disks, and are fetched from the archive on
//! request.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_domain::id::Digest;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_reading_request::Target;
use portcullis_proto::v1::reading_service_client::ReadingServiceClient;
use portcullis_simulator::{PortOptions, PortPlan};
use portcullis_test_support::Missing;
use portcullis_wire::reading_blob::readings_to_blob;
use tonic::{Code, Status};

use crate::support::{
    Cluster, CommandOutput, announce_and_scan, deadline, eventually, free_port, full_lane, healthy_status, portcullis,
    release_and_depart,
};

const RPC_TIMEOUT: Duration = Duration::from_secs(10);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

async fn run(cluster: &Cluster, args: &[&str]) -> CommandOutput {
    let endpoint = cluster.endpoint(1);
    portcullis(
        &[args, &["--endpoint", &endpoint, "-o", "json"]].concat(),
        COMMAND_TIMEOUT,
    )
    .await
}

/// Fetches the readings stored under `digest` from a node, and returns the digest of the received data. With
/// `local_only`, the node reads only its own disk.
async fn fetch_and_hash(cluster: &Cluster, node: u64, digest: Digest, local_only: bool) -> Result<Digest, Status> {
    let request = pb::GetReadingRequest {
        target: Some(Target::Digest(digest.0.to_vec().into())),
        here: local_only,
    };
    let mut client = ReadingServiceClient::new(cluster.nodes[&node].channel.clone());
    let mut responses = client.get_reading(deadline(request, RPC_TIMEOUT)).await?.into_inner();
    let mut readings = Vec::new();
    while let Some(response) = responses.message().await? {
        readings.extend(response.readings);
    }
    Ok(Digest::of(&readings_to_blob(&readings)))
}

/// Scans a container, lets it depart, archives its readings and fetches them back. Returns their digests.
async fn archive_round_trip(archive_config: &str) -> Vec<Digest> {
    let mut cluster = Cluster::start_with_short_timeouts(2, vec![full_lane()]).await;
    let plan = PortPlan::new(7, 1, PortOptions::for_terminal("T1").unwrap());
    let inspection = announce_and_scan(&cluster, &plan.visits()[0], 1).await;
    release_and_depart(&cluster, &inspection).await;
    let set_retention = [
        "retention",
        "set",
        "--released",
        "1",
        "--held",
        "1",
        "--archive",
        "on",
        "--reason",
        "space",
    ];
    let refused = run(&cluster, &set_retention).await;
    assert!(refused.stderr.contains("archive.url"), "{refused:?}");
    for node in cluster.ids() {
        cluster.node(node).stop().await;
        cluster.node(node).advance_clock_days(3);
        cluster.node(node).append_config(archive_config);
        cluster.node(node).start();
    }
    cluster.wait_until_ready().await;
    run(&cluster, &set_retention).await.ok_json();

    let evidence = inspection
        .evidence
        .iter()
        .filter(|evidence| evidence.readings.is_some());
    let digests: Vec<Digest> = evidence
        .map(|evidence| Digest(evidence.digest[..].try_into().unwrap()))
        .collect();
    assert!(digests.len() >= 3);
    eventually("no node has the readings on its disk", async || {
        for node in cluster.ids() {
            match fetch_and_hash(&cluster, node, digests[0], true).await {
                Err(status) if status.code() == Code::NotFound => {}
                other => return Err(format!("{other:?}")),
            }
        }
        Ok(())
    })
    .await;
    for digest in &digests {
        for node in cluster.ids() {
            assert_eq!(fetch_and_hash(&cluster, node, *digest, false).await.unwrap(), *digest);
        }
    }
    let number = inspection.number.to_string();
    let folder = tempfile::tempdir().unwrap();
    let output_dir = folder.path().join("saved");
    let saved = run(
        &cluster,
        &["inspection", "readings", &number, "--to", output_dir.to_str().unwrap()],
    )
    .await;
    assert_eq!(saved.ok_json()["saved"].as_array().unwrap().len(), digests.len());
    let status = healthy_status(async || run(&cluster, &["cluster", "status"]).await).await;
    assert_eq!(status["readings"]["lost"], 0, "{status}");
    digests
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn readings_round_trip_through_a_directory_archive() {
    let folder = tempfile::tempdir().unwrap();
    let archive = format!("[archive]\nurl = \"file://{}\"", folder.path().display());
    for digest in archive_round_trip(&archive).await {
        let candidates = ["released", "held", "seized"].map(|kind| folder.path().join(kind).join(digest.to_string()));
        let file = candidates
            .iter()
            .find(|file| file.exists())
            .expect("each reading is stored in a file named by its digest");
        assert_eq!(Digest::of(&std::fs::read(file).unwrap()), digest);
    }
}

/// Needs the SeaweedFS binary in `PORTCULLIS_TEST_S3`, and dummy keys in the AWS environment variables.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn readings_round_trip_through_an_s3_archive() {
    let env_path = |name: &str| std::env::var_os(name).map(std::path::PathBuf::from);
    let (Some(server), Some(_)) = (env_path("PORTCULLIS_TEST_S3"), env_path("AWS_SECRET_ACCESS_KEY")) else {
        Missing::S3.skip("set PORTCULLIS_TEST_S3 and the AWS keys, as .ci/run does");
        return;
    };
    let (mut store, port, _folder) = s3_server(&server).await;
    let archive = format!("[archive]\nurl = \"s3://readings/north\"\nendpoint = \"http://127.0.0.1:{port}\"");
    archive_round_trip(&archive).await;
    store.kill().await.unwrap();
}

/// Starts SeaweedFS with the bucket `readings`. Returns the process, its port and its data directory.
pub(crate) async fn s3_server(server: &Path) -> (tokio::process::Child, u16, tempfile::TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let port = free_port().unwrap().port();
    let store = tokio::process::Command::new(server)
        .args([
            "mini",
            "-ip",
            "127.0.0.1",
            "-ip.bind",
            "127.0.0.1",
            "-bucket",
            "readings",
            "-webdav=false",
            "-master.telemetry=false",
        ])
        .arg(format!("-s3.port={port}"))
        .arg("-dir")
        .arg(folder.path())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    // SeaweedFS accepts connections before it has created the bucket.
    eventually("the bucket can be listed", async || {
        let mut list = crate::support::portcullis_process();
        list.args(["cluster", "list-backups", "--from", "s3://readings/empty"]);
        let output = list
            .env("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{port}"))
            .output()
            .await
            .unwrap();
        output.status.success().then_some(()).ok_or(format!("{output:?}"))
    })
    .await;
    (store, port, folder)
}
