//! Tests backing up a running or stopped node, and restoring the backup as a new cluster with the same data.

mod lost_images;
mod verified;

use std::path::Path;
use std::time::Duration;

use portcullis_domain::id::ClusterId;
use portcullis_simulator::{PortOptions, PortPlan};
use prost::Message as _;
use serde_json::Value;

use crate::support::{Cluster, Finished, Node, announce, concluded, full_lane, portcullis};

const RUN: Duration = Duration::from_secs(40);

async fn run(words: &[&str], paths: &[(&str, &Path)]) -> Finished {
    let mut arguments = vec!["cluster"];
    arguments.extend(words);
    for (option, path) in paths {
        arguments.extend([*option, path.to_str().unwrap()]);
    }
    arguments.extend(["-o", "json"]);
    portcullis(&arguments, RUN).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn a_backup_is_restored_as_a_new_cluster_that_serves_what_the_old_one_knew() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let first = announce("req-1", "MSKU1234565", "T9");
    let kept = cluster.announce(&first).await;
    // Write enough entries to fill more than one log bundle.
    let more: Vec<_> = (0..2200)
        .map(|number| announce(&format!("more-{number}"), &format!("MORE{number}"), "T9"))
        .collect();
    for some in more.chunks(50) {
        futures::future::join_all(some.iter().map(|one| cluster.announce(one))).await;
    }
    let head = cluster.head().await;
    let data = cluster.node(2).data();
    let to = data.with_extension("backup");

    // Backing up a running node fails if its endpoint is unreachable.
    let alone = ["backup", "--endpoint", "127.0.0.1:1", "--timeout", "100ms"];
    let busy = run(&alone, &[("--data-dir", &data), ("--to", &to)]).await;
    assert!(busy.stderr.contains("node-2 is running, but the request"), "{busy:?}");
    for id in cluster.ids() {
        cluster.node(id).stop().await;
    }
    let made = run(&["backup"], &[("--data-dir", &data), ("--to", &to)]).await.good();
    assert!(made["log_size"].as_u64().unwrap() >= head.size, "{made}");

    nothing_is_left_of_a_backup_that_failed(&data).await;
    damage_is_refused_and_named(&to).await;

    // Restore as node 9, the only member of a new cluster.
    let address = crate::support::free_port().unwrap();
    let mut config = cluster.config("restored", 9, address);
    let cluster_id = ClusterId(rand::random());
    config.cluster.id = Some(cluster_id);
    let (number, listen, new) = (9.to_string(), address.to_string(), cluster_id.to_string());
    let words = [
        "restore",
        "--node-id",
        &number,
        "--address",
        &listen,
        "--cluster-id",
        &new,
    ];
    let paths = [("--from", to.as_path()), ("--data-dir", config.node.data_dir.as_path())];
    let restored = run(&words, &paths).await.good();
    assert_eq!(restored["log_root"], made["log_root"]);
    let again = run(&words, &paths).await;
    assert!(again.stderr.contains("is not empty"), "{again:?}");

    cluster.nodes.clear();
    cluster.id = cluster_id;
    cluster.nodes.insert(9, Node::started(&config));
    let answer = cluster.announce(&first).await;
    assert_eq!(
        answer.encode_to_vec(),
        kept.encode_to_vec(),
        "a retry returns the original response, byte for byte"
    );
    assert!(cluster.inspection(9, kept.inspection).await.inspection.is_some());
    cluster.ready().await;

    let size = made["log_size"].as_u64().unwrap();
    let event = cluster.events(9, size, size + 1).await.remove(0);
    assert_eq!(event.kind, "restored", "first event of the new cluster");
    let detail: Value = serde_json::from_str(&event.detail_json).unwrap();
    assert_eq!(detail["former_cluster_id"], made["cluster_id"]);
    assert_eq!(
        (&detail["former_size"], &detail["former_root"]),
        (&made["log_size"], &made["log_root"])
    );
    assert!(
        event.command_number > made["command_number"].as_u64().unwrap(),
        "command numbers continue from the backup"
    );

    // New nodes can join, and the old cluster's node IDs are not reused.
    assert_eq!(cluster.join("tenth", 9).await, 10);
    cluster.head().await;
}

async fn nothing_is_left_of_a_backup_that_failed(data: &Path) {
    let to = data.with_extension("failed");
    let bundle = std::fs::read_dir(data.join("tlog"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .find(|path| path.extension().is_some_and(|extension| extension == "bundle"))
        .unwrap();
    let whole = std::fs::read(&bundle).unwrap();
    let mut damaged = whole.clone();
    *damaged.last_mut().unwrap() ^= 1;
    std::fs::write(&bundle, damaged).unwrap();
    let refused = run(&["backup"], &[("--data-dir", data), ("--to", &to)]).await;
    assert_ne!(refused.code, Some(0), "{refused:?}");
    let says = format!("{} is damaged", bundle.display());
    assert!(refused.stderr.contains(&says), "{refused:?}");
    assert!(!to.exists(), "a partial backup would block the next one");
    std::fs::write(&bundle, whole).unwrap();
}

async fn damage_is_refused_and_named(backup: &Path) {
    let folder = backup.join("snap");
    let file = std::fs::read_dir(&folder).unwrap().next().unwrap().unwrap().path();
    let whole = std::fs::read(&file).unwrap();
    let mut damaged = whole.clone();
    let middle = damaged.len() / 2;
    damaged[middle] ^= 1;
    std::fs::write(&file, damaged).unwrap();
    let target = backup.with_extension("target");
    let words = ["restore", "--node-id", "9", "--address", "127.0.0.1:7401"];
    let refused = run(&words, &[("--from", backup), ("--data-dir", &target)]).await;
    assert!(refused.code.is_some_and(|code| code != 0), "{refused:?}");
    let name = file.file_name().unwrap().to_str().unwrap();
    assert!(
        refused.stderr.contains(name) && refused.stderr.contains("is damaged"),
        "{refused:?}"
    );
    assert!(!target.exists(), "a failed restore leaves no files");
    std::fs::write(&file, whole).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn a_node_is_backed_up_while_containers_come_and_restored_under_its_own_number() {
    let mut cluster = Cluster::start_with_short_timeouts(3, vec![full_lane()]).await;
    let plan = PortPlan::new(7, 1, PortOptions::for_terminal("T1").unwrap());
    let visit = &plan.visits()[0];
    let scanned = concluded(&cluster, visit, 1).await;
    let data = cluster.node(2).data();
    let to = data.with_extension("backup");
    let endpoint = cluster.endpoint(1);
    let announcing = async {
        let mut number = 0;
        loop {
            let requests = (number..number + 50).map(|no| announce(&format!("load-{no}"), &format!("LOAD{no}"), "T9"));
            let requests: Vec<_> = requests.collect();
            let answers = requests.iter().map(|one| cluster.announce(one));
            futures::future::join_all(answers).await;
            number += 50;
        }
    };
    let words = ["backup", "--endpoint", &endpoint, "--timeout", "20s"];
    let paths = [("--data-dir", data.as_path()), ("--to", to.as_path())];
    let made = tokio::select! {
        made = run(&words, &paths) => made.good(),
        () = announcing => unreachable!("the load loop never ends"),
    };
    assert_eq!(made["readings_missing"], 0, "{made}");
    assert!(made["readings"].as_u64().unwrap() >= 3, "{made}");
    let checked = run(&["check-backup"], &[("--from", &to)]).await.good();
    assert_eq!(checked["log_root"], made["log_root"]);
    let size = made["log_size"].as_u64().unwrap();
    let last = cluster.events(2, size - 1, size).await;
    cluster.kill_all().await;

    let address = crate::support::free_port().unwrap();
    let mut config = cluster.config("restored", 2, address);
    let cluster_id = ClusterId(rand::random());
    config.cluster.id = Some(cluster_id);
    let (listen, new) = (address.to_string(), cluster_id.to_string());
    let words = ["restore", "--node-id", "2", "--address", &listen, "--cluster-id", &new];
    let paths = [("--from", to.as_path()), ("--data-dir", config.node.data_dir.as_path())];
    let restored = run(&words, &paths).await.good();
    assert_eq!(restored["log_root"], made["log_root"]);
    cluster.nodes.clear();
    cluster.id = cluster_id;
    cluster.nodes.insert(2, Node::started(&config));
    cluster.ready().await;
    assert_eq!(cluster.events(2, size - 1, size).await, last);
    let again = cluster.inspection(2, scanned.number).await.inspection.unwrap();
    assert_eq!(again.evidence, scanned.evidence);
}
