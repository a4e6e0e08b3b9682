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

use crate::support::{
    Cluster, CommandOutput, Node, announce_request, deadline, eventually, free_port, portcullis, portcullis_process,
};

const RPC_TIMEOUT: Duration = Duration::from_secs(5);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(40);

/// Runs `portcullis cluster status` against `address`, with table output.
async fn status(address: SocketAddr) -> CommandOutput {
    let endpoint = format!("http://{address}");
    portcullis(
        &["cluster", "status", "--endpoint", &endpoint, "-o", "table"],
        COMMAND_TIMEOUT,
    )
    .await
}

async fn wait_until_healthy(address: SocketAddr) {
    eventually("the cluster is healthy", async || {
        let status = status(address).await;
        match status.code {
            Some(0) => Ok(()),
            _ => Err(format!("{} {}", status.stdout, status.stderr)),
        }
    })
    .await;
}

fn free_addresses(count: u64) -> BTreeMap<u64, SocketAddr> {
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
fn start_example(text: &str, dir: &Path) -> (Vec<Child>, SocketAddr) {
    let addresses = free_addresses(3);
    let mut text = text.replace("/var/lib/portcullis", dir.to_str().unwrap());
    text = text.replace("\"portcullis-data\"", &format!("{:?}", dir.join("data")));
    for (id, address) in &addresses {
        text = text.replace(&format!("127.0.0.1:740{id}"), &address.to_string());
    }
    let path = dir.join("node.toml");
    std::fs::write(&path, text).unwrap();
    let config = NodeConfig::load(Some(&path), std::iter::empty(), &[]).unwrap();
    let defaults = NodeConfig::with_defaults(config.node.id, dir, config.node.listen).unwrap();
    assert_eq!(config.raft, defaults.raft, "the examples test the default timeouts");
    let start = |peer: &Peer| {
        let mut command = portcullis_process();
        if peer.id != config.node.id {
            command
                .env("PORTCULLIS_NODE__ID", peer.id.0.to_string())
                .env("PORTCULLIS_NODE__LISTEN", peer.address.to_string())
                .env("PORTCULLIS_NODE__DATA_DIR", dir.join(peer.id.to_string()))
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
        let dir = tempfile::tempdir().unwrap();
        let text = std::fs::read_to_string(entry.unwrap().path()).unwrap();
        let (nodes, first_address) = start_example(&text, dir.path());
        wait_until_healthy(first_address).await;
        for mut node in nodes {
            node.kill().await.unwrap();
            started += 1;
        }
    }
    assert!(started >= 7, "{started}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn init_without_a_cluster_id_needs_all_members_and_survives_restart() {
    let mut cluster = Cluster::start_with_short_timeouts(0, Vec::new()).await;
    let addresses = free_addresses(3);
    let host_and_port = |id: u64| format!("localhost:{}", addresses[&id].port());
    let members: Vec<String> = addresses
        .keys()
        .map(|id| format!("{id}={}", host_and_port(*id)))
        .collect();
    let members = members.join(",");
    let start = |cluster: &mut Cluster, id: u64| {
        let mut config = cluster.config(&format!("node-{id}"), id, addresses[&id]);
        config.cluster.id = None;
        config.cluster.peers[0].address = host_and_port(id).parse().unwrap();
        cluster.nodes.insert(id, Node::spawn(&config));
    };
    start(&mut cluster, 1);
    start(&mut cluster, 2);
    let endpoint = cluster.endpoint(1);
    let init = async |timeout: &str| {
        let args = ["cluster", "init", "--members", &members, "--endpoint", &endpoint];
        portcullis(&[&args[..], &["--timeout", timeout]].concat(), COMMAND_TIMEOUT).await
    };
    eventually("the error names the missing node", async || {
        let refused = init("2s").await;
        let expected = format!(
            "The cluster was not bootstrapped: node-3 does not answer at {}. Start node-3 and retry",
            host_and_port(3)
        );
        match refused.stderr.contains(&expected) {
            true => Ok(()),
            false => Err(refused.stderr),
        }
    })
    .await;

    start(&mut cluster, 3);
    eventually("the cluster is bootstrapped", async || {
        let output = init("10s").await;
        match output.code {
            Some(0) => Ok(()),
            _ => Err(output.stderr),
        }
    })
    .await;
    cluster.wait_until_ready().await;
    let announced = cluster.announce(&announce_request("req-1", "MSKU1234565", "T9")).await;
    cluster.kill_all().await;
    for id in cluster.ids() {
        cluster.node(id).start();
    }
    cluster.wait_until_ready().await;
    assert!(cluster.inspection(2, announced.inspection).await.inspection.is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn cluster_recovers_when_all_nodes_restart_at_new_addresses() {
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let announced = cluster.announce(&announce_request("req-1", "MSKU1234565", "T9")).await;
    cluster.kill_all().await;
    let mut new_addresses = free_addresses(3);
    // Node 1 takes over the old address of node 2.
    new_addresses.insert(1, cluster.nodes[&2].address);
    for (id, address) in &new_addresses {
        let mut config = cluster.config(&format!("node-{id}"), *id, *address);
        config.cluster.peers = peers(&new_addresses);
        cluster.nodes.insert(*id, Node::spawn(&config));
    }
    cluster.wait_until_ready().await;
    assert!(cluster.inspection(3, announced.inspection).await.inspection.is_some());
    // The membership now records the new addresses.
    wait_until_healthy(new_addresses[&3]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn wrong_bootstrap_address_is_reported_and_fixed_by_reconfiguring() {
    let mut cluster = Cluster::start_with_short_timeouts(0, Vec::new()).await;
    let actual = free_addresses(3);
    let mut wrong = actual.clone();
    wrong.insert(3, free_port().unwrap());
    for (id, address) in &actual {
        let mut config = cluster.config(&format!("node-{id}"), *id, *address);
        config.cluster.bootstrap = *id == 1;
        config.cluster.peers = peers(&wrong);
        cluster.nodes.insert(*id, Node::spawn(&config));
    }
    let expected = format!(
        "the cluster expects node-3 at {}, but it listens on {}",
        wrong[&3], actual[&3]
    );
    eventually("the wrong address is reported", async || {
        let status = status(actual[&1]).await;
        match status.stdout.contains(&expected) {
            true => Ok(()),
            false => Err(status.stdout),
        }
    })
    .await;

    cluster.node(3).stop().await;
    let mut config = cluster.config("node-3", 3, actual[&3]);
    config.cluster.peers = peers(&actual);
    cluster.nodes.insert(3, Node::spawn(&config));
    wait_until_healthy(actual[&1]).await;
    let request = deadline(pb::GetStatusRequest {}, RPC_TIMEOUT);
    let status = cluster
        .cluster_client(1)
        .get_status(request)
        .await
        .unwrap()
        .into_inner();
    assert_eq!(status.nodes[2].address, actual[&3].to_string());
}
