//! A test cluster of real node processes on loopback. Each node has its own directory, and can be killed and restarted.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use portcullis_config::{NodeConfig, Peer, PeerAddress, to_toml};
use portcullis_domain::id::{ClusterId, NodeId};
use portcullis_domain::lane::LaneSpec;
use portcullis_domain::placement::FUSION_SHARDS;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::alarm_service_client::AlarmServiceClient;
use portcullis_proto::v1::cluster_service_client::ClusterServiceClient;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::lane_service_client::LaneServiceClient;
use portcullis_proto::v1::log_service_client::LogServiceClient;
use portcullis_wire::status::WriteFailure;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Response, Status};

use super::{BINARY_PATH, Timeouts, channel, clean_env_command, deadline, eventually, free_port};

const RPC_TIMEOUT: Duration = Duration::from_secs(5);

/// A running test cluster. Dropping it kills the nodes and deletes their data.
pub(crate) struct Cluster {
    pub(crate) id: ClusterId,
    pub(crate) nodes: BTreeMap<u64, Node>,
    lanes: Vec<LaneSpec>,
    /// The number of actors for lanes and terminals that a test has added after the start.
    pub(crate) added_actors: usize,
    timeouts: Timeouts,
    // Declared last, so that the node processes are dropped before their directory.
    dir: TempDir,
}

/// A node process and its files.
pub(crate) struct Node {
    pub(crate) address: SocketAddr,
    pub(crate) channel: Channel,
    /// The binary to run on the next start.
    pub(crate) program: PathBuf,
    pub(crate) config: PathBuf,
    log: PathBuf,
    child: Option<Child>,
}

impl Cluster {
    /// Starts `nodes` nodes with [`Timeouts::Long`], and waits until all are serving and every actor is placed.
    pub(crate) async fn start(nodes: u64, lanes: Vec<LaneSpec>) -> Self {
        Self::launch(Path::new(BINARY_PATH), Timeouts::Long, nodes, lanes).await
    }

    /// Like `start`, with [`Timeouts::Short`].
    pub(crate) async fn start_with_short_timeouts(nodes: u64, lanes: Vec<LaneSpec>) -> Self {
        Self::launch(Path::new(BINARY_PATH), Timeouts::Short, nodes, lanes).await
    }

    /// Like `start`, with the binary of the previous release. Uses [`Timeouts::Short`], because an upgrade restarts every
    /// node.
    pub(crate) async fn start_with_binary(program: &Path, nodes: u64, lanes: Vec<LaneSpec>) -> Self {
        Self::launch(program, Timeouts::Short, nodes, lanes).await
    }

    async fn launch(program: &Path, timeouts: Timeouts, nodes: u64, lanes: Vec<LaneSpec>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let id = ClusterId(rand::random());
        let addresses: BTreeMap<u64, SocketAddr> = (1..=nodes).map(|id| (id, free_port().unwrap())).collect();
        let mut cluster = Self {
            id,
            nodes: BTreeMap::new(),
            lanes,
            added_actors: 0,
            timeouts,
            dir,
        };
        // Node 1 starts last: it campaigns at once, and would wait an election timeout if no peer were listening yet.
        for (number, address) in addresses.iter().rev() {
            let mut config = cluster.config(&format!("node-{number}"), *number, *address);
            config.cluster.bootstrap = *number == 1;
            let peer = |(id, address): (&u64, &SocketAddr)| Peer {
                id: NodeId(*id),
                address: PeerAddress::from(*address),
            };
            config.cluster.peers = addresses.iter().map(peer).collect();
            cluster.nodes.insert(*number, Node::spawn_with_binary(program, &config));
        }
        cluster.wait_until_ready().await;
        cluster
    }

    /// Returns the configuration for a node of this cluster, and creates the node's directory `name`.
    pub(crate) fn config(&self, name: &str, number: u64, address: SocketAddr) -> NodeConfig {
        let folder = self.dir.path().join(name);
        std::fs::create_dir_all(&folder).unwrap();
        let mut config = NodeConfig::with_defaults(NodeId(number), &folder.join("data"), address).unwrap();
        config.cluster.id = Some(self.id);
        config.lanes = self.lanes.clone();
        // Short enough to keep tests fast, but long enough to tolerate scheduling delays on a busy machine.
        config.liveness.beat = Duration::from_millis(200);
        config.liveness.suspect = Duration::from_millis(800);
        config.liveness.suspend = Duration::from_millis(1500);
        config.liveness.down = Duration::from_millis(2500);
        self.timeouts.apply(&mut config);
        config
    }

    /// Returns the configuration for a new node that joins through the member `via`.
    pub(crate) fn join_config(&self, name: &str, via: u64) -> NodeConfig {
        let mut config = self.config(name, 1, free_port().unwrap());
        config.node.id = NodeId::NONE;
        config.cluster.join = vec![PeerAddress::from(self.nodes[&via].address)];
        config.cluster.peers.clear();
        config
    }

    /// Starts a new node that joins through `via`, and returns its assigned ID. Waits until it is a voter, or as a
    /// second member until it is ready.
    pub(crate) async fn join(&mut self, name: &str, via: u64) -> u64 {
        let node = Node::spawn(&self.join_config(name, via));
        let mut client = self.cluster_client(via);
        let id = eventually("the new node has joined", async || {
            let status = call_with_timeout(client.get_status(deadline(pb::GetStatusRequest {}, RPC_TIMEOUT))).await?;
            let address = node.address.to_string();
            let new = status.nodes.iter().find(|new| new.address == address);
            let serving = status
                .nodes
                .iter()
                .filter(|node| node.standby.is_none() && !node.leaving);
            let is_second = serving.count() == 2;
            match new {
                Some(new) if new.up && (new.voter || (is_second && new.not_ready.is_empty())) => Ok(new.id),
                other => Err(format!("{other:?}; {}", last_lines(&node.log))),
            }
        })
        .await;
        self.nodes.insert(id, node);
        id
    }

    pub(crate) fn node(&mut self, id: u64) -> &mut Node {
        self.nodes.get_mut(&id).unwrap()
    }

    pub(crate) fn ids(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    pub(crate) fn endpoint(&self, id: u64) -> String {
        format!("http://{}", self.nodes[&id].address)
    }

    pub(crate) fn alarm_client(&self, id: u64) -> AlarmServiceClient<Channel> {
        AlarmServiceClient::new(self.nodes[&id].channel.clone())
    }

    pub(crate) fn inspection_client(&self, id: u64) -> InspectionServiceClient<Channel> {
        InspectionServiceClient::new(self.nodes[&id].channel.clone())
    }

    pub(crate) fn lane_client(&self, id: u64) -> LaneServiceClient<Channel> {
        LaneServiceClient::new(self.nodes[&id].channel.clone())
    }

    pub(crate) fn log_client(&self, id: u64) -> LogServiceClient<Channel> {
        LogServiceClient::new(self.nodes[&id].channel.clone())
    }

    pub(crate) fn cluster_client(&self, id: u64) -> ClusterServiceClient<Channel> {
        ClusterServiceClient::new(self.nodes[&id].channel.clone())
    }

    /// Waits until every node reports a leader, a quorum, all nodes up and all actors running.
    pub(crate) async fn wait_until_ready(&self) {
        let terminals: BTreeSet<_> = self.lanes.iter().map(|lane| &lane.terminal).collect();
        let expected_actors = self.lanes.len() + usize::from(FUSION_SHARDS) + terminals.len() + self.added_actors;
        eventually("the cluster is ready", async || {
            for id in self.nodes.keys() {
                let mut client = self.cluster_client(*id);
                let status = call_with_timeout(client.get_status(deadline(pb::GetStatusRequest {}, RPC_TIMEOUT)))
                    .await
                    .map_err(|error| format!("{error}; {}", self.log_tails()))?;
                let up = status.nodes.iter().filter(|node| node.up).count();
                let running = status.placements.iter().filter(|placement| placement.live).count();
                if up != self.nodes.len() || running != expected_actors || status.leader.is_none() || !status.has_quorum
                {
                    return Err(format!(
                        "node {id} sees {up} nodes up, {running} of {expected_actors} actors, leader {:?}; see {}",
                        status.leader,
                        self.log_tails()
                    ));
                }
            }
            Ok(())
        })
        .await;
    }

    /// Waits until a majority of the nodes report the same leader, and returns its ID.
    pub(crate) async fn leader(&self) -> u64 {
        eventually("there is a leader", async || {
            let mut votes: BTreeMap<u64, usize> = BTreeMap::new();
            for id in self.nodes.keys() {
                let mut client = self.cluster_client(*id);
                if let Ok(status) =
                    call_with_timeout(client.get_status(deadline(pb::GetStatusRequest {}, RPC_TIMEOUT))).await
                    && let Some(leader) = status.leader.filter(|_| status.has_quorum)
                {
                    *votes.entry(leader).or_default() += 1;
                }
            }
            let leader = votes.iter().find(|(_, votes)| **votes > self.nodes.len() / 2);
            leader.map(|(leader, _)| *leader).ok_or_else(|| format!("{votes:?}"))
        })
        .await
    }

    /// Returns the ID of a follower.
    pub(crate) async fn follower(&self) -> u64 {
        let leader = self.leader().await;
        self.ids().into_iter().find(|id| *id != leader).unwrap()
    }

    /// Calls `rpc` on each node in turn, as a client would, until it succeeds or fails with a non-retryable error.
    pub(crate) async fn call_with_retry<T>(
        &self,
        description: &str,
        mut rpc: impl AsyncFnMut(Channel) -> Result<Response<T>, Status>,
    ) -> Result<T, Status> {
        let mut node_ids = self.ids().into_iter().cycle();
        eventually(description, async || {
            let id = node_ids.next().unwrap();
            match rpc(self.nodes[&id].channel.clone()).await {
                Ok(response) => Ok(Ok(response.into_inner())),
                Err(status) => match WriteFailure::from_status(&status).retry_delay() {
                    Some(_) => Err(format!("node {id}: {status}")),
                    None => Ok(Err(status)),
                },
            }
        })
        .await
    }

    /// Announces a container through any available node.
    pub(crate) async fn announce(&self, request: &pb::AnnounceRequest) -> pb::AnnounceResponse {
        self.call_with_retry("the announcement gets a response", async |channel| {
            InspectionServiceClient::new(channel)
                .announce(deadline(request.clone(), RPC_TIMEOUT))
                .await
        })
        .await
        .unwrap()
    }

    /// Fetches an inspection from `node` with a linearizable read.
    pub(crate) async fn inspection(&self, node: u64, number: u64) -> pb::GetInspectionResponse {
        eventually("the inspection is read", async || {
            let request = pb::GetInspectionRequest {
                target: Some(pb::get_inspection_request::Target::Inspection(number)),
                consistency: pb::Consistency::Quorum.into(),
                ..pb::GetInspectionRequest::default()
            };
            call_with_timeout(
                self.inspection_client(node)
                    .get_inspection(deadline(request, RPC_TIMEOUT)),
            )
            .await
        })
        .await
    }

    /// Waits until an inspection is at a stage.
    pub(crate) async fn wait_for_stage(&self, node: u64, number: u64, stage: pb::Stage) -> pb::Inspection {
        eventually(&format!("inspection {number} is at {stage:?}"), async || {
            let found = self.inspection(node, number).await.inspection.unwrap();
            if found.stage() == stage {
                Ok(found)
            } else {
                Err(format!("{:?}", found.stage()))
            }
        })
        .await
    }

    /// Waits until all nodes have the same log head, and returns it.
    pub(crate) async fn converged_log_head(&self) -> pb::GetHeadResponse {
        eventually("all nodes have the same log", async || {
            let mut heads = Vec::new();
            for id in self.nodes.keys() {
                let request = deadline(
                    pb::GetHeadRequest {
                        consistency: pb::Consistency::Quorum.into(),
                    },
                    RPC_TIMEOUT,
                );
                heads.push(call_with_timeout(self.log_client(*id).get_head(request)).await?);
            }
            let same = heads
                .windows(2)
                .all(|pair| pair[0].size == pair[1].size && pair[0].root == pair[1].root);
            if same {
                Ok(heads.remove(0))
            } else {
                Err(format!("{heads:?}"))
            }
        })
        .await
    }

    /// The events of entries `from..to`.
    pub(crate) async fn events(&self, node: u64, from: u64, to: u64) -> Vec<pb::Event> {
        let mut events = Vec::new();
        for entry in from..to {
            // Retry, because a follower may apply the entry slightly later than the node that handled the write.
            let event = eventually("the node has the entry", async || {
                let request = deadline(pb::GetEntryRequest { entry }, RPC_TIMEOUT);
                let response = self.log_client(node).get_entry(request).await;
                response.map_err(|status| status.message().to_owned())
            });
            events.push(event.await.into_inner().event.unwrap());
        }
        events
    }

    /// Kills every node at once.
    pub(crate) async fn kill_all(&mut self) {
        for node in self.nodes.values_mut() {
            node.child.as_mut().unwrap().start_kill().unwrap();
        }
        for node in self.nodes.values_mut() {
            node.kill().await;
        }
    }

    /// Returns the last lines of each node's log, for failure messages.
    fn log_tails(&self) -> String {
        self.nodes
            .values()
            .map(|node| last_lines(&node.log))
            .collect::<Vec<_>>()
            .join("\n--\n")
    }
}

impl Node {
    /// Writes `config` next to the data directory and starts a node with it.
    pub(crate) fn spawn(config: &NodeConfig) -> Self {
        Self::spawn_with_binary(Path::new(BINARY_PATH), config)
    }

    /// Like `spawn`, with the binary of the previous release.
    pub(crate) fn spawn_with_binary(program: &Path, config: &NodeConfig) -> Self {
        let folder = config.node.data_dir.parent().unwrap();
        let path = folder.join("node.toml");
        let mut text = to_toml(config);
        if program != Path::new(BINARY_PATH) {
            // The previous release refuses keys that it does not know.
            text = text.replace(&format!("call_up_ms = {}\n", config.limits.call_up.as_millis()), "");
        }
        std::fs::write(&path, text).unwrap();
        let mut node = Self {
            address: config.node.listen,
            channel: channel(config.node.listen),
            program: program.to_owned(),
            config: path,
            log: folder.join("log.txt"),
            child: None,
        };
        node.start();
        node
    }

    /// Returns everything that the node has written to stderr, across restarts.
    pub(crate) fn stderr(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }

    pub(crate) fn data_dir(&self) -> PathBuf {
        self.config.parent().unwrap().join("data")
    }

    /// Sets the node's simulated clock `days` ahead, effective from the next start.
    pub(crate) fn advance_clock_days(&self, days: u64) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64;
        // Round down to the hour, so that successive calls give all nodes the same values.
        let epoch = now - now % (3600 * 1000);
        let origin = epoch + days * 24 * 3600 * 1000;
        let text = std::fs::read_to_string(&self.config).unwrap();
        let updated_text = text.replace(
            "[clock]\n",
            &format!("[clock]\norigin_ms = {origin}\nepoch_ms = {epoch}\n"),
        );
        assert_ne!(text, updated_text, "the configuration has a [clock] section");
        std::fs::write(&self.config, updated_text).unwrap();
    }

    /// Appends to the configuration file. Takes effect on the next start or reload.
    pub(crate) fn append_config(&self, toml: &str) {
        let text = std::fs::read_to_string(&self.config).unwrap();
        std::fs::write(&self.config, format!("{text}\n{toml}\n")).unwrap();
    }

    /// Waits for the process to exit on its own, and returns whether it succeeded.
    pub(crate) async fn wait_for_exit(&mut self) -> bool {
        let mut child = self.child.take().unwrap();
        // Keep stdin open: `wait` would close it, which makes the node stop.
        let _stdin = child.stdin.take();
        let status = tokio::time::timeout(super::DEADLINE, child.wait()).await;
        status.unwrap().unwrap().success()
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.as_ref().unwrap().id().unwrap()
    }

    pub(crate) fn signal(&self, signal: Signal) {
        let child = self.child.as_ref().unwrap();
        let pid = i32::try_from(child.id().unwrap()).unwrap();
        kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
    }

    /// Sends SIGTERM and waits for a clean exit.
    pub(crate) async fn stop(&mut self) {
        self.signal(Signal::TERM);
        assert!(
            self.wait_for_exit().await,
            "the node exits cleanly: {}",
            last_lines(&self.log)
        );
    }

    /// Starts the node's process. It exits when the test process does.
    pub(crate) fn start(&mut self) {
        self.start_with_command(clean_env_command(&self.program));
    }

    /// Like `start`, under a supervisor that mimics systemd: it restarts the node a second after each exit, for five
    /// runs in total.
    pub(crate) fn start_supervised(&mut self) {
        let supervisor = r#"for _ in 1 2 3 4 5; do sh -c 'SYSTEMD_EXEC_PID=$$ exec "$@"' - "$@"; sleep 1; done"#;
        let mut command = clean_env_command(Path::new("sh"));
        command.args(["-c", supervisor, "-"]).arg(&self.program);
        self.start_with_command(command);
    }

    fn start_with_command(&mut self, mut command: Command) {
        let log = File::options().create(true).append(true).open(&self.log).unwrap();
        let child = command
            .args(["node", "run", "--stop-with-stdin", "--config"])
            .arg(&self.config)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .unwrap();
        self.child = Some(child);
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub(crate) async fn kill(&mut self) {
        self.child.take().unwrap().kill().await.unwrap();
    }
}

async fn call_with_timeout<T>(rpc: impl Future<Output = Result<Response<T>, Status>>) -> Result<T, String> {
    match tokio::time::timeout(RPC_TIMEOUT, rpc).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) => Err(status.to_string()),
        Err(_) => Err("timed out".to_owned()),
    }
}

fn last_lines(path: &Path) -> String {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(5)..].join("\n")
}
