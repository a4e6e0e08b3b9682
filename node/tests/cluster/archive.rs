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
use portcullis_wire::kept::decode_kept;
use tonic::{Code, Status};

use crate::support::{Cluster, Finished, concluded, deadline, eventually, free_port, full_lane, left, portcullis};

const CALL: Duration = Duration::from_secs(10);
const RUN: Duration = Duration::from_secs(60);

async fn run(cluster: &Cluster, words: &[&str]) -> Finished {
    let endpoint = cluster.endpoint(1);
    portcullis(&[words, &["--endpoint", &endpoint, "-o", "json"]].concat(), RUN).await
}

/// Fetches the readings stored under `digest` from a node, and returns the digest of the received data. With
/// `local_only`, the node reads only its own disk.
async fn get(cluster: &Cluster, node: u64, digest: Digest, here: bool) -> Result<Digest, Status> {
    let request = pb::GetReadingRequest {
        target: Some(Target::Digest(digest.0.to_vec().into())),
        here,
    };
    let mut client = ReadingServiceClient::new(cluster.nodes[&node].channel.clone());
    let mut answers = client.get_reading(deadline(request, CALL)).await?.into_inner();
    let mut readings = Vec::new();
    while let Some(answer) = answers.message().await? {
        readings.extend(answer.readings);
    }
    Ok(Digest::of(&decode_kept(&readings)))
}

/// Scans a container, lets it depart, archives its readings and fetches them back. Returns their digests.
async fn moved_and_back(archive: &str) -> Vec<Digest> {
    let mut cluster = Cluster::start_with_short_timeouts(2, vec![full_lane()]).await;
    let plan = PortPlan::new(7, 1, PortOptions::for_terminal("T1").unwrap());
    let inspection = concluded(&cluster, &plan.visits()[0], 1).await;
    left(&cluster, &inspection).await;
    let rule = [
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
    let refused = run(&cluster, &rule).await;
    assert!(refused.stderr.contains("archive.url"), "{refused:?}");
    for node in cluster.ids() {
        cluster.node(node).stop().await;
        cluster.node(node).move_clock(3);
        cluster.node(node).configure(archive);
        cluster.node(node).start();
    }
    cluster.ready().await;
    run(&cluster, &rule).await.good();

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
            match get(&cluster, node, digests[0], true).await {
                Err(status) if status.code() == Code::NotFound => {}
                other => return Err(format!("{other:?}")),
            }
        }
        Ok(())
    })
    .await;
    for digest in &digests {
        for node in cluster.ids() {
            assert_eq!(get(&cluster, node, *digest, false).await.unwrap(), *digest);
        }
    }
    let number = inspection.number.to_string();
    let folder = tempfile::tempdir().unwrap();
    let to = folder.path().join("saved");
    let saved = run(
        &cluster,
        &["inspection", "readings", &number, "--to", to.to_str().unwrap()],
    )
    .await;
    assert_eq!(saved.good()["saved"].as_array().unwrap().len(), digests.len());
    let status = run(&cluster, &["cluster", "status"]).await.good();
    assert_eq!(status["readings"]["lost"], 0, "{status}");
    digests
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn readings_move_to_a_folder_and_come_back_from_it() {
    let folder = tempfile::tempdir().unwrap();
    let archive = format!("[archive]\nurl = \"file://{}\"", folder.path().display());
    for digest in moved_and_back(&archive).await {
        let kinds = ["released", "held", "seized"].map(|kind| folder.path().join(kind).join(digest.to_string()));
        let file = kinds
            .iter()
            .find(|file| file.exists())
            .expect("each reading is stored in a file named by its digest");
        assert_eq!(Digest::of(&std::fs::read(file).unwrap()), digest);
    }
}

/// Needs the SeaweedFS binary in `PORTCULLIS_TEST_S3`, and dummy keys in the AWS environment variables.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn readings_move_to_an_s3_bucket_and_come_back_from_it() {
    let variable = |name: &str| std::env::var_os(name).map(std::path::PathBuf::from);
    let (Some(server), Some(_)) = (variable("PORTCULLIS_TEST_S3"), variable("AWS_SECRET_ACCESS_KEY")) else {
        Missing::S3.skip("set PORTCULLIS_TEST_S3 and the AWS keys, as .ci/run does");
        return;
    };
    let (mut store, port, _folder) = s3_server(&server).await;
    let archive = format!("[archive]\nurl = \"s3://readings/north\"\nendpoint = \"http://127.0.0.1:{port}\"");
    moved_and_back(&archive).await;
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
        let mut list = crate::support::program();
        list.args(["cluster", "list-backups", "--from", "s3://readings/empty"]);
        let ended = list
            .env("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{port}"))
            .output()
            .await
            .unwrap();
        ended.status.success().then_some(()).ok_or(format!("{ended:?}"))
    })
    .await;
    (store, port, folder)
}
