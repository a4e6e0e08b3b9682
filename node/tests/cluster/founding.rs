//! Tests the documented ways to bootstrap a three-node cluster, and later address changes.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_config::{NodeConfig, Peer, PeerAddress};
use portcullis_domain::id::NodeId;
use portcullis_proto::v1 as pb;
use tokio::process::Child;

use crate::support::{Cluster, Finished, Node, announce, deadline, eventually, free_port, portcullis, program};

const CALL: Duration = Duration::from_secs(5);
const RUN: Duration = Duration::from_secs(40);

/// Runs `portcullis cluster status` against `address`, with table output.
async fn status(address: SocketAddr) -> Finished {
    let endpoint = format!("http://{address}");
    portcullis(&["cluster", "status", "--endpoint", &endpoint, "-o", "table"], RUN).await
}

async fn healthy(address: SocketAddr) {
    eventually("the cluster is healthy", async || {
        let status = status(address).await;
        match status.code {
            Some(0) => Ok(()),
            _ => Err(format!("{} {}", status.stdout, status.stderr)),
        }
    })
    .await;
}

fn ports(count: u64) -> BTreeMap<u64, SocketAddr> {
    (1..=count).map(|id| (id, free_port().unwrap())).collect()
}

fn peers(addresses: &BTreeMap<u64, SocketAddr>) -> Vec<Peer> {
    let peer = |(id, address): (&u64, &SocketAddr)| Peer {
        id: NodeId(*id),
        address: PeerAddress::from(*address),
    };
    addresses.iter().map(peer).collect()
}

/// Starts the nodes of an example configuration, substituting free ports and data directories under `dir`.
fn example(text: &str, place: &Path) -> (Vec<Child>, SocketAddr) {
    let addresses = ports(3);
    let mut text = text.replace("/var/lib/portcullis", place.to_str().unwrap());
    text = text.replace("\"portcullis-data\"", &format!("{:?}", place.join("data")));
    for (id, address) in &addresses {
        text = text.replace(&format!("127.0.0.1:740{id}"), &address.to_string());
    }
    let path = place.join("node.toml");
    std::fs::write(&path, text).unwrap();
    let config = NodeConfig::load(Some(&path), std::iter::empty(), &[]).unwrap();
    let shipped = NodeConfig::with_defaults(config.node.id, place, config.node.listen).unwrap();
    assert_eq!(config.raft, shipped.raft, "the examples test the default timeouts");
    let start = |peer: &Peer| {
        let mut command = program();
        if peer.id != config.node.id {
            command
                .env("PORTCULLIS_NODE__ID", peer.id.0.to_string())
                .env("PORTCULLIS_NODE__LISTEN", peer.address.to_string())
                .env("PORTCULLIS_NODE__DATA_DIR", place.join(peer.id.to_string()))
                .env("PORTCULLIS_CLUSTER__BOOTSTRAP", "false");
        }
        let command = command.args(["node", "run", "--config"]).arg(&path);
        command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
    };
    (config.cluster.peers.iter().map(start).collect(), config.node.listen)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn every_example_starts_with_the_shipped_election_timeouts() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster-config/examples");
    let mut started = 0;
    for entry in std::fs::read_dir(folder).unwrap() {
        let place = tempfile::tempdir().unwrap();
        let text = std::fs::read_to_string(entry.unwrap().path()).unwrap();
        let (nodes, first) = example(&text, place.path());
        healthy(first).await;
        for mut node in nodes {
            node.kill().await.unwrap();
            started += 1;
        }
    }
    assert!(started >= 7, "{started}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn nodes_without_a_common_id_are_founded_together_once_all_are_there_and_stay_together() {
    let mut cluster = Cluster::start_with_short_timeouts(0, Vec::new()).await;
    let addresses = ports(3);
    let named = |id: u64| format!("localhost:{}", addresses[&id].port());
    let members: Vec<String> = addresses.keys().map(|id| format!("{id}={}", named(*id))).collect();
    let members = members.join(",");
    let start = |cluster: &mut Cluster, id: u64| {
        let mut config = cluster.config(&format!("node-{id}"), id, addresses[&id]);
        config.cluster.id = None;
        config.cluster.peers[0].address = named(id).parse().unwrap();
        cluster.nodes.insert(id, Node::started(&config));
    };
    start(&mut cluster, 1);
    start(&mut cluster, 2);
    let endpoint = cluster.endpoint(1);
    let init = async |within: &str| {
        let words = ["cluster", "init", "--members", &members, "--endpoint", &endpoint];
        portcullis(&[&words[..], &["--timeout", within]].concat(), RUN).await
    };
    eventually("the error names the missing node", async || {
        let refused = init("2s").await;
        let says = format!(
            "The cluster was not bootstrapped: node-3 does not answer at {}. Start node-3 and retry",
            named(3)
        );
        match refused.stderr.contains(&says) {
            true => Ok(()),
            false => Err(refused.stderr),
        }
    })
    .await;

    start(&mut cluster, 3);
    eventually("the cluster is bootstrapped", async || {
        let founded = init("10s").await;
        match founded.code {
            Some(0) => Ok(()),
            _ => Err(founded.stderr),
        }
    })
    .await;
    cluster.ready().await;
    let kept = cluster.announce(&announce("req-1", "MSKU1234565", "T9")).await;
    cluster.kill_all().await;
    for id in cluster.ids() {
        cluster.node(id).start();
    }
    cluster.ready().await;
    assert!(cluster.inspection(2, kept.inspection).await.inspection.is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn nodes_that_all_return_at_other_addresses_find_each_other() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let kept = cluster.announce(&announce("req-1", "MSKU1234565", "T9")).await;
    cluster.kill_all().await;
    let mut moved = ports(3);
    // Node 1 takes over the old address of node 2.
    moved.insert(1, cluster.nodes[&2].address);
    for (id, address) in &moved {
        let mut config = cluster.config(&format!("node-{id}"), *id, *address);
        config.cluster.peers = peers(&moved);
        cluster.nodes.insert(*id, Node::started(&config));
    }
    cluster.ready().await;
    assert!(cluster.inspection(3, kept.inspection).await.inspection.is_some());
    // The membership now records the new addresses.
    healthy(moved[&3]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn a_node_that_was_founded_under_a_wrong_address_is_named_and_heals_when_its_configuration_is_right() {
    let mut cluster = Cluster::start_with_short_timeouts(0, Vec::new()).await;
    let right = ports(3);
    let mut wrong = right.clone();
    wrong.insert(3, free_port().unwrap());
    for (id, address) in &right {
        let mut config = cluster.config(&format!("node-{id}"), *id, *address);
        config.cluster.bootstrap = *id == 1;
        config.cluster.peers = peers(&wrong);
        cluster.nodes.insert(*id, Node::started(&config));
    }
    let says = format!(
        "the cluster expects node-3 at {}, but it listens on {}",
        wrong[&3], right[&3]
    );
    eventually("the wrong address is reported", async || {
        let status = status(right[&1]).await;
        match status.stdout.contains(&says) {
            true => Ok(()),
            false => Err(status.stdout),
        }
    })
    .await;

    cluster.node(3).stop().await;
    let mut config = cluster.config("node-3", 3, right[&3]);
    config.cluster.peers = peers(&right);
    cluster.nodes.insert(3, Node::started(&config));
    healthy(right[&1]).await;
    let request = deadline(pb::GetStatusRequest {}, CALL);
    let status = cluster.status_of(1).get_status(request).await.unwrap().into_inner();
    assert_eq!(status.nodes[2].address, right[&3].to_string());
}
