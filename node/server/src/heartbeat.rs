//! Node-to-node heartbeats outside Raft. They track each peer's liveness and log position, and detect log divergence
//! and clock skew.

mod clocks;
mod health;
mod indexes;
mod other_cluster;
pub(crate) mod rules;
pub(crate) mod standby;
mod succession;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use portcullis_config::LivenessSection;
use portcullis_consensus::{Connector, Consensus, Members, RootComparison};
use portcullis_domain::id::{BootId, ClusterId, Incarnation, NodeId};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::version::Version;
use portcullis_identity::Identity;
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::heartbeat_service_client::HeartbeatServiceClient;
use portcullis_proto::internal::v1::heartbeat_service_server::HeartbeatService;
use portcullis_proto::v1::IndexProgress;
use portcullis_wire::heartbeat::{
    Heartbeat, HeartbeatResponse, LogPoint, NodeLoad, decode_heartbeat, decode_heartbeat_response, encode_heartbeat,
    encode_heartbeat_response,
};
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Request, Response, Status};
use tonic_types::StatusExt as _;

use self::rules::{AdmissionState, Successor, avoids_two_voters};
pub(crate) use self::succession::transfer_leadership;
use crate::access::Caller;
use crate::archive::Archive;
use crate::clock::PortTime;
use crate::clock_guard::{ClockSample, ClockStatus, GuardedClock};
use crate::link::HostSlot;
use crate::neighbours::{Neighbours, PerNeighbour};
use crate::platform::DiskSpace;
use crate::promotion::{self, PromotionState};
use crate::store_health::StoreHealth;
use crate::tasks::{Tasks, supervise};

/// The latest heartbeat received from a node.
#[derive(Debug, Clone)]
pub struct ReceivedHeartbeat {
    /// The time of receipt.
    pub at: Instant,
    /// The heartbeat's content.
    pub heartbeat: Heartbeat,
    /// The node sends heartbeats, but is unreachable and its log is not advancing.
    send_only: bool,
    building_indexes: Vec<IndexProgress>,
}

/// Peer state, collected from incoming heartbeats and from responses to outgoing ones.
#[derive(Debug, Default)]
struct PeerTable {
    received: BTreeMap<NodeId, ReceivedHeartbeat>,
    responses: BTreeMap<NodeId, PeerResponse>,
    /// The peers whose decision log differs from this node's, each with the log size at which they were compared.
    diverged: BTreeMap<NodeId, u64>,
    other_clusters: other_cluster::Contacts,
    lag: health::Lag,
    /// On a standby: for each kind of data, a time `t` such that this node now has everything that the leader had at
    /// `t`.
    replicated: BTreeMap<standby::DataKind, Instant>,
}

#[derive(Debug, Clone, Copy)]
struct PeerResponse {
    /// The peer's clock, sampled when it responded.
    clock: ClockSample,
}

/// Sends and receives heartbeats, and runs the failure detector.
#[derive(Clone)]
pub struct Heartbeats {
    inner: Arc<Inner>,
}

struct Inner {
    cluster: ClusterId,
    node: NodeId,
    boot: BootId,
    address: String,
    listen_address: String,
    capacity: u32,
    /// The random ID of this node's data directory.
    incarnation: Incarnation,
    neighbours: watch::Receiver<Neighbours>,
    /// `beat` is the heartbeat interval. A peer no longer counts as up after `suspect` without a heartbeat, and no
    /// longer counts towards the quorum after `suspend` without a response.
    timing: LivenessSection,
    port_time: PortTime,
    guarded_clock: GuardedClock,
    clock_status: watch::Sender<ClockStatus>,
    started: Instant,
    log_size_at_start: u64,
    memory_usage: fn() -> u64,
    disk_space: watch::Receiver<DiskSpace>,
    consensus: Consensus,
    host: HostSlot,
    table: Mutex<PeerTable>,
    quorum: watch::Sender<bool>,
    connected: watch::Sender<bool>,
    devices: Arc<AtomicU32>,
    transferring_leadership: AtomicBool,
    identity: Option<Identity>,
    archive: Option<Archive>,
    tasks: Tasks,
    promotion: PromotionState,
    stores: StoreHealth,
}

/// The local node's identity and the data sources for its heartbeats.
#[derive(Debug, Clone)]
pub struct HeartbeatSource {
    /// The cluster.
    pub cluster: ClusterId,
    /// The node.
    pub node: NodeId,
    /// The boot ID of this process.
    pub boot: BootId,
    /// The advertised address.
    pub address: String,
    /// The listen address.
    pub listens_on: String,
    /// This node's capacity for running actors, relative to the other nodes.
    pub capacity: u32,
    /// The heartbeat interval and failure detection timeouts.
    pub timing: LivenessSection,
    /// This node's source of port time.
    pub port_time: PortTime,
    /// The same clock with a skew guard, for timestamping log entries.
    pub stamps: GuardedClock,
    /// Returns the process's resident memory in bytes.
    pub memory: fn() -> u64,
    /// Free and total space on the data directory's disk.
    pub space: watch::Receiver<DiskSpace>,
    /// Number of devices attached to this node.
    pub devices: Arc<AtomicU32>,
    /// The node's TLS identity, if any.
    pub identity: Option<Identity>,
    /// The archive, if one is configured.
    pub archive: Option<Archive>,
    /// The clusters that this cluster has superseded.
    pub(crate) promotion: PromotionState,
}

impl Heartbeats {
    /// Starts the heartbeat senders and the failure detector, which run until `stop` is cancelled.
    pub fn start(
        source: HeartbeatSource,
        neighbours: watch::Receiver<Neighbours>,
        connector: &Connector,
        consensus: Consensus,
        host: HostSlot,
        stop: &CancellationToken,
    ) -> Self {
        let sole_voter = neighbours.borrow().voters == [source.node];
        let heartbeats = Self {
            inner: Arc::new(Inner {
                cluster: source.cluster,
                node: source.node,
                boot: source.boot,
                address: source.address,
                listen_address: source.listens_on,
                capacity: source.capacity,
                incarnation: consensus.incarnation(),
                neighbours: neighbours.clone(),
                timing: source.timing,
                port_time: source.port_time,
                guarded_clock: source.stamps,
                clock_status: watch::channel(ClockStatus::Unknown).0,
                started: Instant::now(),
                log_size_at_start: consensus.view().log_size,
                memory_usage: source.memory,
                disk_space: source.space,
                consensus,
                host,
                table: Mutex::default(),
                quorum: watch::channel(sole_voter).0,
                connected: watch::channel(sole_voter).0,
                devices: source.devices,
                transferring_leadership: AtomicBool::new(false),
                identity: source.identity,
                archive: source.archive,
                promotion: source.promotion,
                tasks: Tasks::current(),
                stores: StoreHealth::default(),
            }),
        };
        let tasks = heartbeats.tasks();
        supervise!(
            tasks,
            "heartbeats",
            stop,
            [heartbeats, neighbours, connector],
            heartbeats.send_to_all(neighbours, connector, stop)
        );
        supervise!(
            tasks,
            "failure-detector",
            stop,
            [heartbeats],
            heartbeats.run_failure_detector(stop)
        );
        heartbeats
    }

    /// Watches whether a quorum, including this node, has responded recently.
    pub fn quorum(&self) -> watch::Receiver<bool> {
        self.inner.quorum.subscribe()
    }

    /// Watches whether this node receives cluster updates: it has a quorum, and is either the leader or reachable by a
    /// peer.
    pub(crate) fn watch_connected(&self) -> watch::Receiver<bool> {
        self.inner.connected.subscribe()
    }

    /// Returns the latest heartbeat received from another node.
    pub(crate) fn last_received(&self, node: NodeId) -> Option<ReceivedHeartbeat> {
        self.table().received.get(&node).cloned()
    }

    /// Returns a node's latest heartbeat, or a fresh one for this node.
    pub fn latest(&self, node: NodeId) -> Option<Heartbeat> {
        match node == self.inner.node {
            true => Some(self.local_heartbeat()),
            false => self.last_received(node).map(|received| received.heartbeat),
        }
    }

    /// Picks the live voter, other than this node, with the most recent heartbeat. A voter that is drained or has a bad
    /// clock or certificate is chosen only as a last resort.
    pub(crate) fn best_successor(&self) -> Option<NodeId> {
        let view = self.inner.consensus.view();
        let voters = self.inner.neighbours.borrow().voters.clone();
        let live_voters: Vec<(NodeId, Instant)> = {
            let table = self.table();
            let received = table.received.iter().filter(|(_, received)| !received.send_only);
            received
                .map(|(node, received)| (*node, received.at))
                .filter(|(node, at)| at.elapsed() <= self.inner.timing.suspect && voters.contains(node))
                .collect()
        };
        let successors = live_voters.into_iter().map(|(node, last_heartbeat_at)| Successor {
            may_lead: self.may_lead(node),
            in_service: !view.ledger.is_excluded_from_placement(node) && self.can_screen(node),
            last_heartbeat_at,
            node,
        });
        successors.max().map(|best| best.node)
    }

    /// Returns the learners that could take over from a sole voter. Empty if there are several voters.
    fn possible_successors(&self, members: &Members) -> Vec<NodeId> {
        self.inner.consensus.with_ledger(|ledger| {
            if members.voters.len() > 1 || !avoids_two_voters(ledger) {
                return Vec::new();
            }
            let is_member = |node: &NodeId| ledger.enrolment(*node).is_some_and(|member| !member.removed);
            let learners = members.learners.keys().copied().map(NodeId);
            Vec::from_iter(learners.filter(|node| is_member(node) && !ledger.is_standby(*node)))
        })
    }

    /// Picks the live member that can take over from a sole voter, preferring one that is not drained.
    pub(crate) fn learner_successor(&self) -> Option<NodeId> {
        let ledger = &self.inner.consensus.view().ledger;
        let members = self.inner.consensus.membership().borrow().clone();
        self.possible_successors(&members)
            .into_iter()
            .filter(|node| self.is_up(*node) && !self.is_send_only(*node) && self.may_lead(*node))
            .min_by_key(|node| ledger.is_excluded_from_placement(*node))
    }

    /// Returns whether a node has sent a heartbeat recently. Always true for this node.
    pub fn is_up(&self, node: NodeId) -> bool {
        let received = || {
            let at = self.table().received.get(&node).map(|received| received.at);
            at.is_some_and(|at| at.elapsed() <= self.inner.timing.suspect)
        };
        node == self.inner.node || received()
    }

    /// Returns whether a node sends heartbeats but receives no log entries, so that it cannot count towards a quorum.
    pub(crate) fn is_send_only(&self, node: NodeId) -> bool {
        self.table()
            .received
            .get(&node)
            .is_some_and(|received| received.send_only)
    }

    /// Returns whether a node has recently responded at the address that this node dials. Always true for this node.
    pub(crate) fn is_responding(&self, node: NodeId) -> bool {
        let table = self.table();
        let response = table.responses.get(&node);
        node == self.inner.node
            || response.is_some_and(|response| response.clock.at.elapsed() <= self.inner.timing.suspend)
    }

    fn table(&self) -> std::sync::MutexGuard<'_, PeerTable> {
        self.inner.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the latest measurement of the data directory's disk.
    pub(crate) fn disk_space(&self) -> DiskSpace {
        *self.inner.disk_space.borrow()
    }

    /// Builds this node's current heartbeat.
    pub(crate) fn local_heartbeat(&self) -> Heartbeat {
        let inner = &self.inner;
        let view = inner.consensus.view();
        let leadership = *inner.consensus.leadership().borrow();
        let host = inner.host.load();
        let space = self.disk_space();
        let memory_bytes = (inner.memory_usage)();
        Heartbeat {
            cluster: inner.cluster,
            node: inner.node,
            boot: inner.boot,
            applied: view.ledger.last_command_no(),
            head: LogPoint {
                size: view.log_size,
                root: view.root,
            },
            checkpoints: Vec::new(),
            port_time: inner.port_time.now(),
            unix_time_ms: inner.port_time.unix_ms(),
            load: NodeLoad {
                actors: host
                    .as_ref()
                    .map_or(0, |host| u32::try_from(host.running_actors().len()).unwrap_or(u32::MAX)),
                devices: inner.devices.load(Ordering::Relaxed),
                memory_bytes,
                // A simulated node shares its process with other nodes and reports no memory usage, so it reports no
                // limit either.
                memory_limit_bytes: if memory_bytes == 0 {
                    0
                } else {
                    crate::memory::own_limit()
                },
                disk_free_bytes: space.free,
                disk_bytes: space.total,
            },
            term: leadership.term,
            leads: leadership.leader == Some(inner.node.0),
            address: inner.address.clone(),
            capacity: inner.capacity,
            incarnation: inner.incarnation,
            version: Version::NEWEST.number(),
            listens_on: inner.listen_address.clone(),
            absent: host.as_ref().map(|host| host.absent_devices()).unwrap_or_default(),
            health: self.health(),
        }
    }

    async fn send_to_all(
        self,
        mut neighbours: watch::Receiver<Neighbours>,
        connector: Connector,
        stop: CancellationToken,
    ) {
        // Cancel the per-peer senders when this task ends, even by a panic.
        let senders_stop = stop.child_token();
        let _cancel_guard = senders_stop.clone().drop_guard();
        let mut senders = PerNeighbour::new(&senders_stop);
        let mut members = self.inner.consensus.membership();
        loop {
            members.mark_unchanged();
            let others = neighbours.borrow_and_update().others.clone();
            {
                let mut table = self.table();
                table.responses.retain(|node, _| others.contains_key(node));
                table.diverged.retain(|node, _| others.contains_key(node));
            }
            senders.reconcile(&others, |node, address, stop| {
                let client = HeartbeatServiceClient::new(connector(address, Some(node.0)));
                let (heartbeats, connector, address) = (&self, &connector, &address.to_owned());
                supervise!(
                    self.tasks(),
                    "heartbeats",
                    stop,
                    [heartbeats, client, connector, address],
                    heartbeats.send(node, client, move || connector(&address, None), stop)
                );
            });
            self.update_quorum();
            self.compare_clocks();
            tokio::select! {
                () = stop.cancelled() => return,
                changed = neighbours.changed() => if changed.is_err() { return },
                changed = members.changed() => if changed.is_err() { return },
            }
        }
    }

    async fn send(
        self,
        to: NodeId,
        mut client: HeartbeatServiceClient<tonic::transport::Channel>,
        connect_to_any_node: impl Fn() -> tonic::transport::Channel,
        stop: CancellationToken,
    ) {
        let mut occupant = None;
        let mut last_rejection: Option<String> = None;
        let mut ticks = tokio::time::interval(self.inner.timing.beat);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                _ = ticks.tick() => {}
            }
            let mut request = Request::new(encode_heartbeat(&self.local_heartbeat()));
            request.get_mut().building_indexes = self.building_indexes(self.inner.node);
            let rpc_timeout = self.inner.timing.beat.max(Duration::from_millis(100)) * 2;
            request.set_timeout(rpc_timeout);
            let sent_at = Instant::now();
            let response = match tokio::time::timeout(rpc_timeout, client.beat(request)).await {
                Ok(Ok(response)) => response,
                Ok(Err(status)) => {
                    if let Some(reason) =
                        fatal_rejection(&status).or_else(|| self.inner.promotion.record_if_superseded(&status))
                    {
                        self.inner.consensus.report_fatal_error(reason);
                        return;
                    }
                    self.record_if_other_cluster(to, &status);
                    // A successor that was restored at this address has another node id. Only its rejection counts.
                    if is_other_identity(&status) {
                        let occupant =
                            occupant.get_or_insert_with(|| HeartbeatServiceClient::new(connect_to_any_node()));
                        let probe = occupant.beat(encode_heartbeat(&self.local_heartbeat()));
                        if let Ok(Err(rejection)) = tokio::time::timeout(rpc_timeout, probe).await {
                            self.record_if_other_cluster(to, &rejection);
                        }
                    }
                    // Connection errors are normal while a node is down, but a rejection indicates misconfiguration.
                    let misconfigured = matches!(status.code(), Code::FailedPrecondition | Code::InvalidArgument);
                    if misconfigured && last_rejection.as_deref() != Some(status.message()) {
                        tracing::warn!(%to, why = status.message(), "the heartbeat was rejected");
                        last_rejection = Some(status.message().to_owned());
                    }
                    continue;
                }
                Err(_) => continue,
            };
            last_rejection = None;
            let Ok(reply) = decode_heartbeat_response(response.into_inner()) else {
                continue;
            };
            // Ignore responses from a different node that has taken over this address.
            if reply.node != to {
                continue;
            }
            let clock = Self::clock_sample(sent_at, reply.unix_time_ms);
            self.table().responses.insert(to, PeerResponse { clock });
            self.update_quorum();
            self.compare_clocks();
        }
    }

    /// Returns the number of responding voters, including this node, and the total number of voters.
    pub(crate) fn responding_voters(&self) -> (usize, usize) {
        let voters = self.inner.neighbours.borrow().voters.clone();
        (
            voters.iter().filter(|node| self.is_responding(**node)).count(),
            voters.len(),
        )
    }

    /// Recomputes the quorum and connectivity flags from recent heartbeats and responses.
    fn update_quorum(&self) {
        let (responding, voters) = self.responding_voters();
        let has_quorum = rules::is_quorum(responding, voters);
        let received = self.table().received.values().map(|received| received.at).max();
        let is_reachable = received.unwrap_or(self.inner.started).elapsed() <= self.inner.timing.suspend;
        let connected = rules::is_connected(has_quorum, is_reachable, self.inner.consensus.is_leader());
        for (flag, value) in [(&self.inner.quorum, has_quorum), (&self.inner.connected, connected)] {
            flag.send_if_modified(|flag| std::mem::replace(flag, value) != value);
        }
    }

    /// Periodically checks for unresponsive peers, clock skew, and divergence from the majority's log.
    async fn run_failure_detector(self, stop: CancellationToken) {
        let mut ticks = tokio::time::interval(self.inner.timing.beat);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut was_responding = BTreeMap::new();
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                _ = ticks.tick() => {}
            }
            self.update_quorum();
            self.log_liveness_changes(&mut was_responding);
            let voters = self.inner.neighbours.borrow().voters.clone();
            if rules::has_diverged(&voters, |node| self.table().diverged.contains_key(&node)) {
                self.inner.consensus.report_fatal_error(
                    "the decision log of this node differs from that of the majority; keep its data directory for the \
                     auditors, remove the node from the cluster and add a new one with a new id",
                );
                return;
            }
            self.compare_clocks();
            self.step_down_if_unfit();
        }
    }

    /// Logs when a peer stops or resumes responding. `was_responding` holds each peer's state at the previous check.
    fn log_liveness_changes(&self, was_responding: &mut BTreeMap<NodeId, bool>) {
        let others = self.inner.neighbours.borrow().others.clone();
        was_responding.retain(|node, _| others.contains_key(node));
        for (node, address) in others {
            let responding = self.is_responding(node);
            match (was_responding.insert(node, responding), responding) {
                (Some(true), false) => tracing::warn!(%node, address, "a node stopped responding"),
                (Some(false), true) => tracing::info!(%node, address, "a node is responding"),
                _ => {}
            }
        }
    }
}

#[portcullis_macros::grpc_service]
impl HeartbeatService for Heartbeats {
    async fn beat(&self, request: Request<pb::BeatRequest>) -> Result<Response<pb::BeatResponse>, Status> {
        let (caller, is_listed) = (
            Caller::from_request(&request),
            crate::access::refuse_stranger(request.extensions()),
        );
        let mut request = request.into_inner();
        let building_indexes = std::mem::take(&mut request.building_indexes);
        let heartbeat = decode_heartbeat(request);
        let heartbeat = heartbeat.map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        caller.require_node(heartbeat.node)?;
        if self.inner.promotion.supersedes(heartbeat.cluster) {
            return Err(promotion::superseded_error(self.inner.node, self.inner.cluster));
        }
        if heartbeat.cluster != self.inner.cluster {
            return Err(self.reject_other_cluster(heartbeat.node, heartbeat.cluster));
        }
        is_listed?;
        let (node, boot) = (heartbeat.node, heartbeat.boot);
        let view = self.inner.consensus.view();
        let enrolment = view.ledger.enrolment(node);
        let is_member = self.inner.neighbours.borrow().others.contains_key(&node);
        let recorded = AdmissionState {
            has_left: enrolment.is_some_and(|enrolment| enrolment.removed) && !is_member,
            incarnation: enrolment.and_then(|enrolment| enrolment.incarnation),
            version: view.ledger.version(),
        };
        rules::admit(node, heartbeat.incarnation, heartbeat.version, recorded)
            .map_err(|refusal| portcullis_wire::status::refused(&refusal))?;
        match self
            .inner
            .consensus
            .check_root(heartbeat.head.size, &heartbeat.head.root)
        {
            RootComparison::Different => {
                tracing::error!(%node, size = heartbeat.head.size, "the decision logs of two nodes differ");
                self.table().diverged.insert(node, heartbeat.head.size);
            }
            RootComparison::Same => {
                self.table().diverged.remove(&node);
            }
            RootComparison::Unknown => {}
        }
        let previous = self.last_received(node).map(|previous| previous.heartbeat.applied);
        let send_only = rules::is_one_way_partitioned(
            self.is_responding(node),
            previous,
            heartbeat.applied,
            view.ledger.last_command_no(),
        );
        self.table()
            .lag
            .record_peer_position(heartbeat.applied, view.ledger.last_command_no());
        if heartbeat.leads && heartbeat.term >= self.inner.consensus.leadership().borrow().term {
            self.table()
                .lag
                .record_leader_position(heartbeat.applied, view.ledger.last_command_no());
        }
        self.table().received.insert(
            node,
            ReceivedHeartbeat {
                at: Instant::now(),
                heartbeat,
                send_only,
                building_indexes,
            },
        );
        if let Some(host) = self.inner.host.load_full().filter(|_| !send_only) {
            host.record_heartbeat(node, boot);
        }
        Ok(Response::new(encode_heartbeat_response(&HeartbeatResponse {
            node: self.inner.node,
            boot: self.inner.boot,
            port_time: self.inner.port_time.now(),
            unix_time_ms: self.inner.port_time.unix_ms(),
        })))
    }
}

/// Returns whether a call failed because the server's certificate is another node's.
fn is_other_identity(status: &Status) -> bool {
    let mut causes = std::iter::successors(std::error::Error::source(status), |cause| cause.source());
    causes.any(|cause| {
        let error = cause.downcast_ref::<std::io::Error>();
        error.is_some_and(|error| error.kind() == std::io::ErrorKind::PermissionDenied)
    })
}

/// Returns the message if a rejection means that this node must stop: it was removed, its ID is bound to another data
/// directory, or its binary is too old for the cluster version.
fn fatal_rejection(status: &Status) -> Option<String> {
    let details = status.get_error_details();
    let reason = &details.error_info()?.reason;
    let fatal = [
        RefusalReason::NodeRemoved,
        RefusalReason::NodeIdUsed,
        RefusalReason::ProgramOutdated,
    ];
    let fatal = fatal.iter().any(|fatal| fatal.as_str() == reason);
    fatal.then(|| status.message().to_owned())
}
