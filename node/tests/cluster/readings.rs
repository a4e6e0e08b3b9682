//! Raw readings are replicated to two nodes, survive the loss of either, and are returned exactly as signed.

use std::path::Path;
use std::time::Duration;

use portcullis_domain::id::Digest;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_reading_request::Target;
use portcullis_proto::v1::reading_service_client::ReadingServiceClient;
use portcullis_simulator::{PortOptions, PortPlan, Visit};
use portcullis_wire::reading_blob::readings_to_blob;
use serde_json::{Value, json};
use tonic::{Code, Status};

use crate::support::{
    Cluster, CommandOutput, RpcRefusal, announce_and_scan, deadline, eventually, full_lane, healthy_status, portcullis,
    release_and_depart,
};

const RPC_TIMEOUT: Duration = Duration::from_secs(5);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

fn visits(count: u32) -> Vec<Visit> {
    PortPlan::new(7, count, PortOptions::for_terminal("T1").unwrap())
        .visits()
        .to_vec()
}

/// Fetches readings from `node`. With `local_only`, the node reads only its own disk.
async fn get_readings(
    cluster: &Cluster,
    node: u64,
    target: Target,
    local_only: bool,
) -> Result<Vec<pb::SignedReading>, Status> {
    let request = pb::GetReadingRequest {
        target: Some(target),
        here: local_only,
    };
    let mut client = ReadingServiceClient::new(cluster.nodes[&node].channel.clone());
    let mut responses = client.get_reading(deadline(request, RPC_TIMEOUT)).await?.into_inner();
    let (mut readings, mut count) = (Vec::new(), 0);
    while let Some(response) = responses.message().await? {
        count = response.count as usize;
        readings.extend(response.readings);
    }
    assert_eq!(readings.len(), count);
    Ok(readings)
}

/// Returns the digests of an inspection's raw readings.
fn reading_digests(inspection: &pb::Inspection) -> Vec<Digest> {
    let measured = inspection
        .evidence
        .iter()
        .filter(|evidence| evidence.readings.is_some());
    measured
        .map(|evidence| Digest(evidence.digest[..].try_into().unwrap()))
        .collect()
}

/// Returns the nodes that store an intact local copy of the readings.
async fn replica_nodes(cluster: &Cluster, digest: Digest) -> Vec<u64> {
    let mut replicas = Vec::new();
    for node in cluster.ids() {
        let target = Target::Digest(digest.0.to_vec().into());
        match get_readings(cluster, node, target, true).await {
            Ok(readings) => {
                assert_eq!(Digest::of(&readings_to_blob(&readings)), digest);
                replicas.push(node);
            }
            Err(status) => assert_eq!(status.code(), Code::NotFound, "{status}"),
        }
    }
    replicas
}

/// Waits until each digest is stored on at least two nodes.
async fn wait_until_replicated(cluster: &Cluster, digests: &[Digest]) {
    eventually("all readings are on two nodes", async || {
        for digest in digests {
            let replicas = replica_nodes(cluster, *digest).await;
            if replicas.len() < 2 {
                return Err(format!("{digest} is on {replicas:?}"));
            }
        }
        Ok(())
    })
    .await;
}

async fn run(cluster: &Cluster, node: u64, command: &[&str]) -> CommandOutput {
    let endpoint = cluster.endpoint(node);
    let mut arguments = command.to_vec();
    arguments.extend(["--endpoint", &endpoint, "-o", "json", "--timeout", "30s"]);
    portcullis(&arguments, COMMAND_TIMEOUT).await
}

fn path_str(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn readings_are_replicated_by_conclusion_and_survive_replacing_every_node() {
    let mut cluster = Cluster::start_with_short_timeouts(3, vec![full_lane()]).await;
    let mut all_digests = Vec::new();
    let mut inspections = Vec::new();
    for (boot, visit) in (1..).zip(visits(4)) {
        let inspection = announce_and_scan(&cluster, &visit, boot).await;
        let digests = reading_digests(&inspection);
        assert!(digests.len() >= 3, "{inspection:?}");
        for digest in &digests {
            assert!(
                replica_nodes(&cluster, *digest).await.len() >= 2,
                "readings are replicated before the conclusion"
            );
        }
        all_digests.extend(digests);
        inspections.push(inspection);
    }

    // Permanently lose two of the original nodes, one at a time, and replace each.
    for lost in [3, 2] {
        cluster.node(lost).kill().await;
        cluster.nodes.remove(&lost);
        let replacement_node = cluster.join(&format!("instead-of-{lost}"), 1).await;
        let removal = run(&cluster, 1, &["cluster", "remove", &lost.to_string()])
            .await
            .ok_json();
        assert_eq!(removal["readings"]["lost"], 0, "{removal}");
        wait_until_replicated(&cluster, &all_digests).await;
        cluster.wait_until_ready().await;
        assert!(cluster.ids().contains(&replacement_node));
    }

    // Removing a live node must not lose readings either.
    let removal = run(&cluster, 4, &["cluster", "remove", "1"]).await.ok_json();
    assert_eq!(
        (&removal["left"], &removal["readings"]["lost"]),
        (&true.into(), &0.into()),
        "{removal}"
    );
    let mut removed_node = cluster.nodes.remove(&1).unwrap();
    assert!(!removed_node.wait_for_exit().await, "a removed node stops itself");
    wait_until_replicated(&cluster, &all_digests).await;
    let status = healthy_status(async || run(&cluster, 5, &["cluster", "status"]).await).await;
    assert_eq!(
        (&status["readings"]["missing"], &status["readings"]["lost"]),
        (&0.into(), &0.into())
    );

    cli_saves_readings(&cluster, &inspections[0]).await;
    requests_for_missing_readings_fail(&cluster, &inspections[0]).await;
}

async fn cli_saves_readings(cluster: &Cluster, inspection: &pb::Inspection) {
    let folder = tempfile::tempdir().unwrap();
    let output_dir = folder.path().join("saved");
    let number = inspection.number.to_string();
    let saved = run(
        cluster,
        4,
        &["inspection", "readings", &number, "--to", path_str(&output_dir)],
    )
    .await
    .ok_json();
    let files = saved["saved"].as_array().unwrap();
    assert_eq!(files.len(), reading_digests(inspection).len(), "{saved}");
    for entry in files {
        let bytes = std::fs::read(output_dir.join(entry["files"][0].as_str().unwrap())).unwrap();
        assert_eq!(Digest::of(&bytes).to_string(), entry["sha256"].as_str().unwrap());
        let lines = std::fs::read_to_string(output_dir.join(entry["files"][1].as_str().unwrap())).unwrap();
        let readings: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(readings.len() as u64, entry["readings"].as_u64().unwrap());
        assert!(readings.iter().all(|reading| reading["device"] == entry["device"]));
    }
}

async fn requests_for_missing_readings_fail(cluster: &Cluster, inspection: &pb::Inspection) {
    let device = inspection
        .evidence
        .iter()
        .find_map(|item| item.readings.as_ref())
        .unwrap()
        .device
        .clone();
    let source = |device: &str, pass| {
        Target::Source(pb::ReadingSource {
            inspection: inspection.number,
            device: device.to_owned(),
            pass,
        })
    };
    for pass in [0, 1] {
        assert!(
            !get_readings(cluster, 5, source(&device, pass), false)
                .await
                .unwrap()
                .is_empty()
        );
    }
    let unknown = Target::Digest(vec![7; 32].into());
    for (target, field) in [
        (source(&device, 9), "source.device"),
        (source("nobody", 0), "source.device"),
        (unknown, "digest"),
    ] {
        let refused = RpcRefusal::from_status(&get_readings(cluster, 5, target, false).await.unwrap_err());
        assert_eq!(refused, RpcRefusal::new(Code::NotFound, "READING_MISSING", field));
    }
    let short_digest_error = get_readings(cluster, 5, Target::Digest(vec![7; 5].into()), false)
        .await
        .unwrap_err();
    assert_eq!(
        RpcRefusal::from_status(&short_digest_error),
        RpcRefusal::new(Code::InvalidArgument, "INVALID_ARGUMENT", "digest")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn unreplicated_readings_are_reported_and_copied_to_a_new_node() {
    let mut cluster = Cluster::start_with_short_timeouts(1, vec![full_lane()]).await;
    let visits = visits(2);
    let inspection = announce_and_scan(&cluster, &visits[0], 1).await;
    let digests = reading_digests(&inspection);
    eventually("the status counts the unreplicated readings", async || {
        let status = run(&cluster, 1, &["cluster", "status"]).await.json();
        match status["readings"]["alone"].as_u64() {
            Some(unreplicated) if unreplicated == digests.len() as u64 => Ok(()),
            _ => Err(status["readings"].to_string()),
        }
    })
    .await;
    cluster.join("second", 1).await;
    wait_until_replicated(&cluster, &digests).await;

    // Both nodes now store the same readings, so a backup of the new node is complete.
    let (data, backup_dir) = (
        cluster.node(2).data_dir(),
        cluster.node(2).data_dir().with_extension("backup"),
    );
    cluster.node(2).stop().await;
    let backup = run(
        &cluster,
        1,
        &[
            "cluster",
            "backup",
            "--data-dir",
            path_str(&data),
            "--to",
            path_str(&backup_dir),
        ],
    )
    .await
    .ok_json();
    assert_eq!(
        (&backup["readings"], &backup["readings_missing"]),
        (&digests.len().into(), &0.into()),
        "{backup}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn backup_fetches_readings_from_peers_or_reports_them_missing() {
    let mut cluster = Cluster::start_with_short_timeouts(3, vec![full_lane()]).await;
    let mut count = 0;
    for (boot, visit) in (1..).zip(visits(6)) {
        count += reading_digests(&announce_and_scan(&cluster, &visit, boot).await).len() as u64;
    }
    let data = cluster.node(3).data_dir();
    cluster.node(3).stop().await;
    let backup = async |cluster: &Cluster, name: &str| {
        let backup_dir = data.with_extension(name);
        let args = [
            "cluster",
            "backup",
            "--data-dir",
            path_str(&data),
            "--to",
            path_str(&backup_dir),
        ];
        let output = run(cluster, 1, &args).await;
        (backup_dir, output)
    };
    let (backup_dir, output) = backup(&cluster, "whole").await;
    let output = output.ok_json();
    assert_eq!(
        (&output["readings"], &output["readings_missing"]),
        (&count.into(), &0.into()),
        "{output}"
    );
    // The backup is self-contained.
    let target = data.with_extension("restored");
    let args = [
        "cluster",
        "restore",
        "--rehearsal",
        "--node-id",
        "9",
        "--address",
        "127.0.0.1:7401",
    ];
    let args = [
        &args[..],
        &["--from", path_str(&backup_dir), "--data-dir", path_str(&target)],
    ]
    .concat();
    let restored = run(&cluster, 1, &args).await.ok_json();
    assert_eq!(restored["readings_missing"], 0, "{restored}");

    cluster.node(1).stop().await;
    cluster.node(2).kill().await;
    // Replica placement depends on the inspection numbers, so node 3 may have all readings. Delete that node's readings
    // to make the backup incomplete.
    for pack in std::fs::read_dir(data.join("blobs")).unwrap() {
        std::fs::remove_file(pack.unwrap().path()).unwrap();
    }
    let (_, output) = backup(&cluster, "part").await;
    assert_eq!(output.code, Some(1), "an incomplete backup must fail: {output:?}");
    assert_eq!(output.json()["readings_missing"], count);
    let expected = format!("The backup lacks {count} of {count} raw readings");
    assert!(output.stderr.contains(&expected), "{output:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn retention_deletes_readings_but_preserves_evidence() {
    let mut cluster = Cluster::start_with_short_timeouts(2, vec![full_lane()]).await;
    let mut scanned = Vec::new();
    for (boot, visit) in (1..).zip(visits(2)) {
        scanned.push(announce_and_scan(&cluster, &visit, boot).await);
    }
    let [departed, in_port] = &scanned[..] else {
        panic!("two containers")
    };
    release_and_depart(&cluster, departed).await;
    for node in cluster.ids() {
        cluster.node(node).stop().await;
        cluster.node(node).advance_clock_days(3);
    }
    for node in cluster.ids() {
        cluster.node(node).start();
    }
    cluster.wait_until_ready().await;
    let settings = run(&cluster, 1, &["retention", "show"]).await.ok_json();
    assert_eq!(
        settings["retention"],
        json!({ "archive": false }),
        "nothing is deleted by default"
    );

    let set_retention = [
        "retention",
        "set",
        "--released",
        "1",
        "--held",
        "1",
        "--reason",
        "the code",
    ];
    run(&cluster, 1, &set_retention).await.ok_json();
    eventually("the readings of the container that left are deleted", async || {
        let mut remaining_copies = 0;
        for digest in reading_digests(departed) {
            remaining_copies += replica_nodes(&cluster, digest).await.len();
        }
        if remaining_copies == 0 {
            Ok(())
        } else {
            Err(format!("{remaining_copies} copies"))
        }
    })
    .await;
    wait_until_replicated(&cluster, &reading_digests(in_port)).await;

    let source = Target::Source(pb::ReadingSource {
        inspection: departed.number,
        device: "anything".to_owned(),
        pass: 0,
    });
    let refused = get_readings(&cluster, 2, source, false).await.unwrap_err();
    assert!(refused.message().contains("deleted by the port's rules"), "{refused}");
    let shown = cluster.inspection(2, departed.number).await;
    assert_eq!(
        shown.inspection.unwrap().evidence,
        departed.evidence,
        "the evidence is preserved"
    );
    assert_eq!(shown.timeline.last().unwrap().kind, "readings_deleted");
    let status = healthy_status(async || run(&cluster, 1, &["cluster", "status"]).await).await;
    assert_eq!(
        (&status["readings"]["missing"], &status["readings"]["lost"]),
        (&0.into(), &0.into()),
        "deleted readings do not count as lost"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn corrupted_readings_are_repaired_on_a_running_node() {
    let cluster = Cluster::start(3, vec![full_lane()]).await;
    let all_digests = reading_digests(&announce_and_scan(&cluster, &visits(1)[0], 1).await);
    run(&cluster, 1, &["cluster", "wait"]).await.ok_json();
    // Corrupt all copies but one.
    for node in &replica_nodes(&cluster, all_digests[0]).await[1..] {
        for file in cluster.nodes[node]
            .data_dir()
            .join("blobs")
            .read_dir()
            .unwrap()
            .map(Result::unwrap)
        {
            std::fs::write(file.path(), vec![0; file.metadata().unwrap().len() as usize]).unwrap();
        }
    }
    wait_until_replicated(&cluster, &all_digests).await;
}
