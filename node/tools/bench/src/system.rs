//! The systems under test: a Portcullis or etcd cluster started by the benchmark, or an existing Portcullis cluster.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail};
use portcullis_client::loopback::allocate_addresses;
use portcullis_domain::id::ClusterId;
use portcullis_local::certificates::Certificates;
use portcullis_local::process::{Server, stop_all};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::cluster_service_client::ClusterServiceClient;
use tokio::time::Instant;
use tonic::transport::Channel;

use super::grpc::connect;
use super::{cpu, etcd};
use crate::args::{ClientArgs, NodesArgs, Target};

const READY_TIMEOUT: Duration = Duration::from_secs(30);
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(60);
/// Replicas that still differ after this long are reported as diverged.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SystemKind {
    Portcullis,
    Etcd,
}

impl SystemKind {
    /// Returns the name shown in results.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Portcullis => "portcullis",
            Self::Etcd => "etcd",
        }
    }
}

/// A cluster under test.
pub(super) struct System {
    pub(super) kind: SystemKind,
    /// Node addresses, by node ID.
    pub(super) addresses: BTreeMap<u64, String>,
    /// The node processes. Empty for an existing cluster.
    pub(super) servers: BTreeMap<u64, Server>,
    /// The mTLS certificates of the nodes and of this process.
    certificates: Option<Certificates>,
}

impl System {
    /// Configures a Portcullis cluster in `dir`. Node 1 stores its data in `node-1/data`, and so on.
    pub(super) fn portcullis(dir: &Path, args: &NodesArgs, enable_actors: bool) -> anyhow::Result<Self> {
        let cluster = ClusterId(rand::random());
        let addresses = allocate_addresses(args.nodes, 0)?;
        let certificates = args
            .tls
            .then(|| Certificates::make(&dir.join("certificates"), addresses.keys().copied()));
        let certificates = certificates.transpose()?;
        let servers = Server::configure_nodes(dir, cluster, &addresses, &args.set, |config| {
            if let Some(certificates) = &certificates {
                certificates.configure(config);
            }
            "bench".clone_into(&mut config.cluster.name);
            if !enable_actors {
                config.node.capacity = 0;
            }
            "warn".clone_into(&mut config.log.filter);
        })?;
        Ok(Self {
            certificates,
            ..Self::from_servers(SystemKind::Portcullis, servers)
        })
    }

    /// Configures an etcd cluster in `dir`. `flags` override etcd's defaults.
    pub(super) fn etcd(dir: &Path, program: &Path, nodes: u32, flags: &[String]) -> anyhow::Result<Self> {
        let program = etcd::find_binary(program)?;
        Ok(Self::from_servers(
            SystemKind::Etcd,
            etcd::configure_cluster(dir, &program, nodes, flags)?,
        ))
    }

    /// Wraps a running Portcullis cluster. The real node IDs are unknown, so the endpoints are numbered from 1.
    pub(super) fn existing(endpoints: &[String]) -> Self {
        let addresses = (1..).zip(endpoints.iter().cloned()).collect();
        Self {
            kind: SystemKind::Portcullis,
            addresses,
            servers: BTreeMap::new(),
            certificates: None,
        }
    }

    pub(super) fn from_servers(kind: SystemKind, servers: BTreeMap<u64, Server>) -> Self {
        Self {
            kind,
            addresses: servers
                .values()
                .map(|server| (server.id, server.address.clone()))
                .collect(),
            servers,
            certificates: None,
        }
    }

    /// Starts the nodes and waits until the cluster is ready.
    ///
    /// # Errors
    /// Fails on timeout or if a node exits.
    pub(super) async fn start(&mut self) -> anyhow::Result<()> {
        for server in self.servers.values_mut() {
            server.start()?;
        }
        if let Some(certificates) = &self.certificates {
            let addresses: Vec<String> = self.addresses.values().cloned().collect();
            certificates.grant_roles(&addresses).await?;
        }
        self.wait_for_leader().await.map(drop)
    }

    /// Waits until all nodes are up and agree on a leader, and returns the leader's ID.
    ///
    /// # Errors
    /// Fails on timeout or if a node exits.
    pub(super) async fn wait_for_leader(&mut self) -> anyhow::Result<u64> {
        if self.kind == SystemKind::Etcd {
            return etcd::wait_for_leader(&mut self.servers).await;
        }
        let deadline = Instant::now() + READY_TIMEOUT;
        loop {
            self.check_processes()?;
            match self.agreed_leader().await {
                Ok(leader) => return Ok(leader),
                Err(error) if Instant::now() > deadline => {
                    return Err(error.context(format!("the nodes were not ready after {} s", READY_TIMEOUT.as_secs())));
                }
                Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
            }
        }
    }

    /// Checks that no node has exited unexpectedly.
    ///
    /// # Errors
    /// Fails with the ID and exit status of the first such node.
    pub(super) fn check_processes(&mut self) -> anyhow::Result<()> {
        for server in self.servers.values_mut() {
            if let Some(status) = server.take_exit_status()? {
                bail!(
                    "{} {} exited ({status}); see {}",
                    self.kind.name(),
                    server.id,
                    server.log.display()
                );
            }
        }
        Ok(())
    }

    /// Returns the ID of a follower.
    pub(super) fn follower(&self, leader: u64) -> anyhow::Result<u64> {
        // Pick the next ID after the leader, wrapping around, so that leadership transfers rotate through all nodes.
        let next_after_leader = self.addresses.keys().find(|node| **node > leader);
        let first_follower = self.addresses.keys().find(|node| **node != leader);
        next_after_leader
            .or(first_follower)
            .copied()
            .context("a single-node cluster has no follower")
    }

    /// The process of a node.
    pub(super) fn server(&mut self, node: u64) -> anyhow::Result<&mut Server> {
        self.servers
            .get_mut(&node)
            .with_context(|| format!("there is no process of node {node}"))
    }

    /// Finds the highest index that any node has applied, and waits until `node` has applied it too. If `node` is
    /// `None`, waits for every node.
    ///
    /// # Errors
    /// Fails on timeout or if a node exits.
    pub(super) async fn wait_for_catch_up(&mut self, node: Option<u64>) -> anyhow::Result<()> {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        let mut target = 0;
        for address in self.addresses.values() {
            target = target.max(self.applied_index(address).await.unwrap_or(0));
        }
        for (id, address) in self.addresses.clone() {
            if node.is_some_and(|node| node != id) {
                continue;
            }
            while self
                .applied_index(&address)
                .await
                .is_none_or(|applied| applied < target)
            {
                if Instant::now() > deadline {
                    bail!("node {id} has not caught up after {} s", CATCH_UP_TIMEOUT.as_secs());
                }
                self.check_processes()?;
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        }
        Ok(())
    }

    async fn applied_index(&self, address: &str) -> Option<u64> {
        match self.kind {
            SystemKind::Portcullis => Some(node_status(address).await?.node?.applied_command),
            SystemKind::Etcd => Some(etcd::status(address).await?.raft_applied_index),
        }
    }

    /// Returns whether all replicas converge, comparing log roots for Portcullis and store hashes for etcd.
    pub(super) async fn replicas_agree(&self) -> anyhow::Result<bool> {
        if self.kind == SystemKind::Etcd {
            return etcd::replicas_agree(self.addresses.values()).await;
        }
        let deadline = Instant::now() + CONVERGENCE_TIMEOUT;
        loop {
            let mut states = Vec::new();
            for address in self.addresses.values() {
                let node = node_status(address).await.and_then(|status| status.node);
                states.extend(node.map(|node| (node.applied_command, node.log_size, node.root)));
            }
            let agree = states.len() == self.addresses.len() && states.windows(2).all(|pair| pair[0] == pair[1]);
            if agree || Instant::now() > deadline {
                return Ok(agree);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn agreed_leader(&self) -> anyhow::Result<u64> {
        let mut leader_reports = Vec::new();
        for (endpoint_id, address) in &self.addresses {
            let mut client = ClusterServiceClient::new(connect(address)?);
            let call = tokio::time::timeout(STATUS_TIMEOUT, client.get_status(pb::GetStatusRequest {}));
            let status = call
                .await
                .with_context(|| format!("{address} does not respond"))?
                .map_err(|status| anyhow::anyhow!("{address}: {}", status.message()))?
                .into_inner();
            if let Some(down) = status.nodes.iter().find(|node| !node.up) {
                bail!("node {} is not up", down.id);
            }
            let leader = status.leader.with_context(|| format!("{address} knows no leader"))?;
            leader_reports.push((leader, status.answering_node, *endpoint_id));
        }
        let leader = leader_reports.first().context("there are no nodes")?.0;
        if leader_reports.iter().any(|(other, ..)| *other != leader) {
            bail!("the nodes disagree about the leader");
        }
        // Translate the leader's node ID into its key in `addresses`. The leader of an existing cluster may be missing
        // there, because only the nodes given with --endpoint are known.
        leader_reports
            .iter()
            .find(|(_, node, _)| *node == leader)
            .map(|(_, _, endpoint_id)| *endpoint_id)
            .with_context(|| {
                format!("node {leader} is the leader but is not among the endpoints; add it with --endpoint")
            })
    }

    pub(super) fn address(&self, node: u64) -> anyhow::Result<&str> {
        let address = self.addresses.get(&node);
        address
            .map(String::as_str)
            .with_context(|| format!("there is no node {node}"))
    }

    /// Creates the connections that the benchmark clients share.
    pub(super) fn connections(&self, leader: u64, args: &ClientArgs, clients: u32) -> anyhow::Result<Vec<Channel>> {
        let targets: Vec<&String> = match args.target {
            Target::Leader => self.addresses.get(&leader).into_iter().collect(),
            Target::All => self.addresses.values().collect(),
        };
        targets
            .iter()
            .cycle()
            .take(args.connections.min(clients) as usize)
            .map(|address| connect(address))
            .collect()
    }

    /// Returns the total CPU time of the nodes, or `None` if the benchmark did not start them.
    pub(super) fn cpu_time(&self) -> Option<Duration> {
        if self.servers.is_empty() {
            return None;
        }
        self.servers
            .values()
            .filter_map(Server::pid)
            .map(cpu::process_time)
            .sum()
    }

    /// Stops the node processes.
    pub(super) async fn stop(&mut self) {
        stop_all(self.servers.values_mut()).await;
    }
}

/// Polls a node until its status satisfies `condition`.
pub(super) async fn wait_for_status(
    system: &mut System,
    address: &str,
    max_wait: Duration,
    condition: impl Fn(&pb::GetNodeStatusResponse) -> bool,
) -> anyhow::Result<()> {
    let started = Instant::now();
    loop {
        let status = node_status(address).await;
        if status.as_ref().is_some_and(&condition) {
            return Ok(());
        }
        if started.elapsed() > max_wait {
            bail!(
                "after {} s the node at {address} reports: {status:?}",
                max_wait.as_secs()
            );
        }
        system.check_processes()?;
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Returns the status of a Portcullis node, or `None` if it does not respond.
pub(super) async fn node_status(address: &str) -> Option<pb::GetNodeStatusResponse> {
    let mut client = ClusterServiceClient::new(connect(address).ok()?);
    let call = client.get_node_status(pb::GetNodeStatusRequest {});
    Some(
        tokio::time::timeout(STATUS_TIMEOUT, call)
            .await
            .ok()?
            .ok()?
            .into_inner(),
    )
}
