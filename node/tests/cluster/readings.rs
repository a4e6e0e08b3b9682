//! Raw readings are replicated to two nodes, survive the loss of either, and are returned exactly as signed.

use std::path::Path;
use std::time::Duration;

use portcullis_domain::id::Digest;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_reading_request::Target;
use portcullis_proto::v1::reading_service_client::ReadingServiceClient;
use portcullis_simulator::{PortOptions, PortPlan, Visit};
use portcullis_wire::kept::decode_kept;
use serde_json::{Value, json};
use tonic::{Code, Status};

use crate::support::{Cluster, Finished, Refused, concluded, deadline, eventually, full_lane, left, portcullis};

const CALL: Duration = Duration::from_secs(5);
const RUN: Duration = Duration::from_secs(60);

fn visits(count: u32) -> Vec<Visit> {
    PortPlan::new(7, count, PortOptions::for_terminal("T1").unwrap())
        .visits()
        .to_vec()
}

/// Fetches readings from `node`. With `local_only`, the node reads only its own disk.
async fn get(cluster: &Cluster, node: u64, target: Target, here: bool) -> Result<Vec<pb::SignedReading>, Status> {
    let request = pb::GetReadingRequest {
        target: Some(target),
        here,
    };
    let mut client = ReadingServiceClient::new(cluster.nodes[&node].channel.clone());
    let mut answers = client.get_reading(deadline(request, CALL)).await?.into_inner();
    let (mut readings, mut count) = (Vec::new(), 0);
    while let Some(answer) = answers.message().await? {
        count = answer.count as usize;
        readings.extend(answer.readings);
    }
    assert_eq!(readings.len(), count);
    Ok(readings)
}

/// Returns the digests of an inspection's raw readings.
fn digests(inspection: &pb::Inspection) -> Vec<Digest> {
    let measured = inspection
        .evidence
        .iter()
        .filter(|evidence| evidence.readings.is_some());
    measured
        .map(|evidence| Digest(evidence.digest[..].try_into().unwrap()))
        .collect()
}

/// Returns the nodes that store an intact local copy of the readings.
async fn holders(cluster: &Cluster, digest: Digest) -> Vec<u64> {
    let mut holders = Vec::new();
    for node in cluster.ids() {
        let target = Target::Digest(digest.0.to_vec().into());
        match get(cluster, node, target, true).await {
            Ok(readings) => {
                assert_eq!(Digest::of(&decode_kept(&readings)), digest);
                holders.push(node);
            }
            Err(status) => assert_eq!(status.code(), Code::NotFound, "{status}"),
        }
    }
    holders
}

/// Waits until each digest is stored on at least two nodes.
async fn doubled(cluster: &Cluster, digests: &[Digest]) {
    eventually("all readings are on two nodes", async || {
        for digest in digests {
            let holders = holders(cluster, *digest).await;
            if holders.len() < 2 {
                return Err(format!("{digest} is on {holders:?}"));
            }
        }
        Ok(())
    })
    .await;
}

async fn run(cluster: &Cluster, at: u64, words: &[&str]) -> Finished {
    let endpoint = cluster.endpoint(at);
    let mut arguments = words.to_vec();
    arguments.extend(["--endpoint", &endpoint, "-o", "json", "--timeout", "30s"]);
    portcullis(&arguments, RUN).await
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn readings_are_on_two_nodes_at_the_conclusion_and_outlive_every_node_one_after_the_other() {
    let mut cluster = Cluster::start_with_short_timeouts(3, vec![full_lane()]).await;
    let mut all = Vec::new();
    let mut inspections = Vec::new();
    for (boot, visit) in (1..).zip(visits(4)) {
        let inspection = concluded(&cluster, &visit, boot).await;
        let digests = digests(&inspection);
        assert!(digests.len() >= 3, "{inspection:?}");
        for digest in &digests {
            assert!(
                holders(&cluster, *digest).await.len() >= 2,
                "readings are replicated before the conclusion"
            );
        }
        all.extend(digests);
        inspections.push(inspection);
    }

    // Permanently lose two of the original nodes, one at a time, and replace each.
    for lost in [3, 2] {
        cluster.node(lost).kill().await;
        cluster.nodes.remove(&lost);
        let new = cluster.join(&format!("instead-of-{lost}"), 1).await;
        let done = run(&cluster, 1, &["cluster", "remove", &lost.to_string()]).await.good();
        assert_eq!(done["readings"]["lost"], 0, "{done}");
        doubled(&cluster, &all).await;
        cluster.ready().await;
        assert!(cluster.ids().contains(&new));
    }

    // Removing a live node must not lose readings either.
    let done = run(&cluster, 4, &["cluster", "remove", "1"]).await.good();
    assert_eq!(
        (&done["left"], &done["readings"]["lost"]),
        (&true.into(), &0.into()),
        "{done}"
    );
    let mut gone = cluster.nodes.remove(&1).unwrap();
    assert!(!gone.ended().await, "a removed node stops itself");
    doubled(&cluster, &all).await;
    let status = run(&cluster, 5, &["cluster", "status"]).await.good();
    assert_eq!(
        (&status["readings"]["missing"], &status["readings"]["lost"]),
        (&0.into(), &0.into())
    );

    the_command_line_saves_them(&cluster, &inspections[0]).await;
    what_is_not_there_is_refused(&cluster, &inspections[0]).await;
}

async fn the_command_line_saves_them(cluster: &Cluster, inspection: &pb::Inspection) {
    let folder = tempfile::tempdir().unwrap();
    let to = folder.path().join("saved");
    let number = inspection.number.to_string();
    let saved = run(cluster, 4, &["inspection", "readings", &number, "--to", text(&to)])
        .await
        .good();
    let files = saved["saved"].as_array().unwrap();
    assert_eq!(files.len(), digests(inspection).len(), "{saved}");
    for one in files {
        let kept = std::fs::read(to.join(one["files"][0].as_str().unwrap())).unwrap();
        assert_eq!(Digest::of(&kept).to_string(), one["sha256"].as_str().unwrap());
        let lines = std::fs::read_to_string(to.join(one["files"][1].as_str().unwrap())).unwrap();
        let readings: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(readings.len() as u64, one["readings"].as_u64().unwrap());
        assert!(readings.iter().all(|reading| reading["device"] == one["device"]));
    }
}

async fn what_is_not_there_is_refused(cluster: &Cluster, inspection: &pb::Inspection) {
    let device = inspection
        .evidence
        .iter()
        .find_map(|one| one.readings.as_ref())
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
        assert!(!get(cluster, 5, source(&device, pass), false).await.unwrap().is_empty());
    }
    let unknown = Target::Digest(vec![7; 32].into());
    for (target, field) in [
        (source(&device, 9), "source.device"),
        (source("nobody", 0), "source.device"),
        (unknown, "digest"),
    ] {
        let refused = Refused::of(&get(cluster, 5, target, false).await.unwrap_err());
        assert_eq!(refused, Refused::new(Code::NotFound, "READING_MISSING", field));
    }
    let short = get(cluster, 5, Target::Digest(vec![7; 5].into()), false)
        .await
        .unwrap_err();
    assert_eq!(
        Refused::of(&short),
        Refused::new(Code::InvalidArgument, "INVALID_ARGUMENT", "digest")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn one_node_keeps_readings_alone_says_so_and_a_second_one_copies_them() {
    let mut cluster = Cluster::start_with_short_timeouts(1, vec![full_lane()]).await;
    let visits = visits(2);
    let inspection = concluded(&cluster, &visits[0], 1).await;
    let digests = digests(&inspection);
    eventually("the status counts the unreplicated readings", async || {
        let status = run(&cluster, 1, &["cluster", "status"]).await.good();
        match status["readings"]["alone"].as_u64() {
            Some(alone) if alone == digests.len() as u64 => Ok(()),
            _ => Err(status["readings"].to_string()),
        }
    })
    .await;
    cluster.join("second", 1).await;
    doubled(&cluster, &digests).await;

    // Both nodes now store the same readings, so a backup of the new node is complete.
    let (data, to) = (cluster.node(2).data(), cluster.node(2).data().with_extension("backup"));
    cluster.node(2).stop().await;
    let made = run(
        &cluster,
        1,
        &["cluster", "backup", "--data-dir", text(&data), "--to", text(&to)],
    )
    .await
    .good();
    assert_eq!(
        (&made["readings"], &made["readings_missing"]),
        (&digests.len().into(), &0.into()),
        "{made}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn a_backup_has_the_readings_of_the_port_if_others_run_and_says_what_it_lacks_if_none_does() {
    let mut cluster = Cluster::start_with_short_timeouts(3, vec![full_lane()]).await;
    let mut count = 0;
    for (boot, visit) in (1..).zip(visits(6)) {
        count += digests(&concluded(&cluster, &visit, boot).await).len() as u64;
    }
    let data = cluster.node(3).data();
    cluster.node(3).stop().await;
    let backup = async |cluster: &Cluster, name: &str| {
        let to = data.with_extension(name);
        let words = ["cluster", "backup", "--data-dir", text(&data), "--to", text(&to)];
        let made = run(cluster, 1, &words).await;
        (to, made)
    };
    let (to, made) = backup(&cluster, "whole").await;
    let made = made.good();
    assert_eq!(
        (&made["readings"], &made["readings_missing"]),
        (&count.into(), &0.into()),
        "{made}"
    );
    // The backup is self-contained.
    let target = data.with_extension("restored");
    let words = ["cluster", "restore", "--node-id", "9", "--address", "127.0.0.1:7401"];
    let words = [&words[..], &["--from", text(&to), "--data-dir", text(&target)]].concat();
    let restored = run(&cluster, 1, &words).await.good();
    assert_eq!(restored["readings_missing"], 0, "{restored}");

    cluster.node(1).stop().await;
    cluster.node(2).kill().await;
    // Replica placement depends on the inspection numbers, so this node may have all readings. Delete them to make the
    // backup incomplete.
    for pack in std::fs::read_dir(data.join("blobs")).unwrap() {
        std::fs::remove_file(pack.unwrap().path()).unwrap();
    }
    let (_, made) = backup(&cluster, "part").await;
    assert_eq!(made.code, Some(1), "an incomplete backup must fail: {made:?}");
    assert_eq!(made.json()["readings_missing"], count);
    let says = format!("The backup lacks {count} of {count} raw readings");
    assert!(made.stderr.contains(&says), "{made:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn readings_go_when_the_ports_rules_say_so_and_the_decision_can_still_be_explained() {
    let mut cluster = Cluster::start_with_short_timeouts(2, vec![full_lane()]).await;
    let mut scanned = Vec::new();
    for (boot, visit) in (1..).zip(visits(2)) {
        scanned.push(concluded(&cluster, &visit, boot).await);
    }
    let [gone, stays] = &scanned[..] else {
        panic!("two containers")
    };
    left(&cluster, gone).await;
    for node in cluster.ids() {
        cluster.node(node).stop().await;
        cluster.node(node).move_clock(3);
    }
    for node in cluster.ids() {
        cluster.node(node).start();
    }
    cluster.ready().await;
    let kept = run(&cluster, 1, &["retention", "show"]).await.good();
    assert_eq!(
        kept["retention"],
        json!({ "archive": false }),
        "nothing is deleted by default"
    );

    let rule = [
        "retention",
        "set",
        "--released",
        "1",
        "--held",
        "1",
        "--reason",
        "the code",
    ];
    run(&cluster, 1, &rule).await.good();
    eventually("the readings of the container that left are deleted", async || {
        let mut left = 0;
        for digest in digests(gone) {
            left += holders(&cluster, digest).await.len();
        }
        if left == 0 {
            Ok(())
        } else {
            Err(format!("{left} copies"))
        }
    })
    .await;
    doubled(&cluster, &digests(stays)).await;

    let source = Target::Source(pb::ReadingSource {
        inspection: gone.number,
        device: "anything".to_owned(),
        pass: 0,
    });
    let refused = get(&cluster, 2, source, false).await.unwrap_err();
    assert!(refused.message().contains("deleted by the port's rules"), "{refused}");
    let shown = cluster.inspection(2, gone.number).await;
    assert_eq!(
        shown.inspection.unwrap().evidence,
        gone.evidence,
        "the evidence is preserved"
    );
    assert_eq!(shown.timeline.last().unwrap().kind, "readings_deleted");
    let status = run(&cluster, 1, &["cluster", "status"]).await.good();
    assert_eq!(
        (&status["readings"]["missing"], &status["readings"]["lost"]),
        (&0.into(), &0.into()),
        "deleted readings do not count as lost"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn readings_that_are_damaged_under_a_running_node_are_copied_again() {
    let cluster = Cluster::start(3, vec![full_lane()]).await;
    let all = digests(&concluded(&cluster, &visits(1)[0], 1).await);
    run(&cluster, 1, &["cluster", "wait"]).await.good();
    // Corrupt all copies but one.
    for node in &holders(&cluster, all[0]).await[1..] {
        for file in cluster.nodes[node]
            .data()
            .join("blobs")
            .read_dir()
            .unwrap()
            .map(Result::unwrap)
        {
            std::fs::write(file.path(), vec![0; file.metadata().unwrap().len() as usize]).unwrap();
        }
    }
    doubled(&cluster, &all).await;
}
