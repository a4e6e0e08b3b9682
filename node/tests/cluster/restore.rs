//! The manual's words about backup and restore, carried out as they are written: a node is backed up while the others work, and
//! comes back from that under its own number.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_domain::id::Digest;
use portcullis_domain::merkle::{leaf_hash, root_of};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::log_service_client::LogServiceClient;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;

use crate::support::{Cluster, announce, channel, deadline, eventually, free_port, portcullis, program};

const MANUAL: &str = include_str!("../../../docs/backup.md");
const CALL: Duration = Duration::from_secs(5);
const RUN: Duration = Duration::from_secs(40);

/// The manual's line that begins so, as arguments of the program, with other words in place of some.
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

/// Announces one container after another until it is stopped; how many were.
async fn announce_on(channel: Channel, stop: CancellationToken) -> u64 {
    let mut client = InspectionServiceClient::new(channel);
    let mut announced = 0;
    while !stop.is_cancelled() {
        let request = announce(&format!("load-{announced}"), &format!("LOAD{announced}"), "T9");
        // What had no answer is asked again under its id.
        if client.announce(deadline(request, CALL)).await.is_ok() {
            announced += 1;
        }
    }
    announced
}

/// The root over the first `size` leaves that a node has, computed here.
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
    assert!(load.await.unwrap() > 0, "the others worked meanwhile");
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
    eventually("the restored node takes an announcement", async || {
        if let Some(ended) = node.try_wait().unwrap() {
            panic!("the restored node ended: {ended}");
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
