//! The simulated world: the machines, the port's clients, the operator's host, and the primitives for fault injection.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use object_store::ObjectStore;
use object_store::memory::InMemory;
use portcullis_chaos::invariants::Evidence;
use portcullis_chaos::port::{Counts, Nodes, Port};
use portcullis_config::{ArchiveSection, NodeConfig, Peer, PeerAddress, PortClock};
use portcullis_consensus::Status;
use portcullis_domain::id::{ClusterId, Digest, NodeId, Timestamp};
use portcullis_server::archive::OpenArchive;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use tokio_util::sync::CancellationToken;

use crate::control::{HostExecutor, OPERATOR_HOST};
use crate::machine::{EPOCH_MS, LISTEN_PORT, Machine, ProcessExit};
use crate::network::{self, TrafficMeters};
use crate::plan::Plan;

/// The host of the port's clients.
pub(crate) const CLIENT_HOST: &str = "port";
/// Delay before the simulated supervisor restarts a process that exited.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// Twice a second, each node scans the log for sensor readings that it is missing. This is how many entries that scan
/// may lag. The lag is harmless, because the readings of the newest entries were only just written to two nodes.
const MAX_REPLICA_SCAN_LAG_ENTRIES: u64 = 300;
/// Timeout for reading all logs.
const GATHER_TIMEOUT: Duration = Duration::from_secs(20);
pub(crate) const CLUSTER_ID: ClusterId = ClusterId([0x51; 16]);

/// The records on a node's disk at the time it reported its personal data store complete.
pub(crate) struct CompletenessClaim {
    pub(crate) node: u64,
    /// The number of log entries that the report covered.
    pub(crate) log_size: u64,
    pub(crate) stored: BTreeSet<Digest>,
}

/// A machine and its fault state.
pub(crate) struct MachineSlot {
    pub(crate) machine: Machine,
    /// The number of faults that prevent the process from restarting.
    pub(crate) restart_blockers: u32,
    /// The node's data is permanently lost, so the node must be replaced.
    pub(crate) data_lost: bool,
    /// The node was removed from the cluster and is never restarted.
    pub(crate) removed: bool,
    /// When the supervisor noticed that the process had exited.
    exited_at: Option<Duration>,
}

/// The complete state of a simulation.
pub(crate) struct World {
    pub(crate) sim: turmoil::Sim<'static>,
    /// Machines by number; `node-1` is number 1.
    pub(crate) slots: BTreeMap<u64, MachineSlot>,
    /// Network traffic counters.
    pub(crate) meters: TrafficMeters,
    /// Runs futures on the operator's host.
    pub(crate) operator: HostExecutor,
    /// Runs futures on the host of the port's clients.
    clients: HostExecutor,
    /// The nodes to which the port's clients send requests.
    pub(crate) nodes: Nodes,
    /// Randomness for fault injection.
    pub(crate) rng: ChaCha8Rng,
    /// The machine that is currently joining the cluster.
    pub(crate) joining_node: Option<u64>,
    /// Maximum message latency in the absence of faults.
    pub(crate) latency: Duration,
    /// The node and error message of each process that failed.
    pub(crate) failed_exits: Vec<(u64, String)>,
    /// Whether a node is restoring its lost personal data store from other nodes.
    pub(crate) is_repairing_store: bool,
    /// The store repairs that nodes have reported as complete.
    pub(crate) completeness_claims: Vec<CompletenessClaim>,
    workload: Arc<Mutex<Option<Port>>>,
    workload_stop_token: CancellationToken,
    evidence: Arc<Mutex<Option<anyhow::Result<Evidence>>>>,
    final_counts: Arc<Mutex<Counts>>,
    /// The template for every node's configuration.
    pub(crate) base_config: NodeConfig,
    /// Opens the object store for archived data, which all nodes share.
    archive: OpenArchive,
}

impl World {
    /// Creates the world for a plan. Its hosts start at the first step.
    ///
    /// # Errors
    /// Fails if the plan's names or lanes are invalid.
    pub(crate) fn new(plan: &Plan) -> anyhow::Result<Self> {
        let mut builder = turmoil::Builder::new();
        builder
            .rng_seed(plan.seed)
            .tick_duration(Duration::from_millis(1))
            .min_message_latency(Duration::from_micros(200))
            .max_message_latency(plan.latency)
            .tcp_capacity(1 << 20)
            .ephemeral_ports(1024..=65_535)
            .simulation_duration(Duration::from_secs(1 << 20));
        if plan.shuffled {
            builder.enable_random_order();
        }
        let nodes = Nodes::default();
        let mut port = Port::new(plan.port.clone(), nodes.clone()).context("creating the port")?;
        let mut base_config = NodeConfig::with_defaults(
            NodeId(1),
            Path::new("/node"),
            SocketAddr::from(([127, 0, 0, 1], LISTEN_PORT)),
        )?;
        base_config.cluster.id = Some(CLUSTER_ID);
        if plan.has_installed_lane() {
            port.add_installed_lane(Timestamp(EPOCH_MS));
        }
        base_config.lanes = port.lanes();
        base_config.clock = PortClock {
            origin: Timestamp(EPOCH_MS),
            epoch_ms: EPOCH_MS,
            speed: plan.speed,
        };
        base_config.archive = Some(ArchiveSection {
            url: "memory:///".to_owned(),
            endpoint: None,
            region: None,
        });
        plan.apply_to(&mut base_config);
        let mut world = Self {
            sim: builder.build(),
            slots: BTreeMap::new(),
            meters: TrafficMeters::default(),
            operator: HostExecutor::default(),
            clients: HostExecutor::default(),
            nodes,
            rng: ChaCha8Rng::seed_from_u64(plan.seed ^ 0x5eed),
            joining_node: None,
            latency: plan.latency,
            failed_exits: Vec::new(),
            is_repairing_store: false,
            completeness_claims: Vec::new(),
            workload: Arc::default(),
            workload_stop_token: CancellationToken::new(),
            evidence: Arc::default(),
            final_counts: Arc::default(),
            base_config,
            archive: {
                let store: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
                Arc::new(move |_| Ok(Arc::clone(&store)))
            },
        };
        let peers = |world: &World, id: u64| Peer {
            id: NodeId(id),
            address: PeerAddress::from(world.address(id)),
        };
        world.base_config.cluster.peers = (1..=plan.nodes).map(|id| peers(&world, id)).collect();
        for id in 1..=plan.nodes {
            let mut config = world.base_config.clone();
            config.node.id = NodeId(id);
            config.cluster.bootstrap = id == 1;
            world.add_machine(id, config);
        }
        let operator = world.operator.clone();
        world.sim.host(OPERATOR_HOST, move || {
            let operator = operator.clone();
            async move {
                operator.run().await;
                Ok(())
            }
        });
        let (workload, nodes, meters) = (Arc::clone(&world.workload), world.nodes.clone(), world.meters.clone());
        let (stop, evidence, clients) = (
            world.workload_stop_token.clone(),
            Arc::clone(&world.evidence),
            world.clients.clone(),
        );
        let final_counts = Arc::clone(&world.final_counts);
        let addresses: Vec<(u64, SocketAddr)> = (1..=plan.nodes).map(|id| (id, world.address(id))).collect();
        world.sim.client(CLIENT_HOST, async move {
            let connect = network::connector(CLIENT_HOST, &meters);
            for (id, address) in addresses {
                nodes.add(id, connect(&address.to_string(), Some(id)));
            }
            port.start();
            *workload.lock().unwrap_or_else(PoisonError::into_inner) = Some(port);
            tokio::select! {
                () = stop.cancelled() => {}
                () = clients.run() => {}
            }
            let port = workload.lock().unwrap_or_else(PoisonError::into_inner).take();
            if let Some(port) = port {
                *final_counts.lock().unwrap_or_else(PoisonError::into_inner) = port.counts();
                let gathered = Evidence::gather(port.stop().await, &nodes, GATHER_TIMEOUT).await;
                *evidence.lock().unwrap_or_else(PoisonError::into_inner) = Some(gathered);
            }
            Ok(())
        });
        Ok(world)
    }

    /// Returns a machine's listen address.
    pub(crate) fn address(&self, id: u64) -> SocketAddr {
        (self.sim.lookup(host_name(id)), LISTEN_PORT).into()
    }

    /// Adds a machine and starts its process.
    pub(crate) fn add_machine(&mut self, id: u64, mut config: NodeConfig) {
        config.node.listen = self.address(id);
        config.node.data_dir = format!("/{}", host_name(id)).into();
        let seed = self.rng.random();
        let machine = Machine::new(&host_name(id), config, &self.meters, Arc::clone(&self.archive), seed);
        self.slots.insert(
            id,
            MachineSlot {
                machine: machine.clone(),
                restart_blockers: 0,
                data_lost: false,
                removed: false,
                exited_at: None,
            },
        );
        self.sim.host(host_name(id), move || {
            let machine = machine.clone();
            async move {
                machine.run().await;
                Ok(())
            }
        });
    }

    /// Adds a machine that requests to join the cluster. Returns its number, which will also be its node id unless
    /// another node joins concurrently.
    pub(crate) fn add_joining_node(&mut self) -> u64 {
        let id = self.slots.keys().next_back().map_or(1, |last| last + 1);
        let mut config = self.base_config.clone();
        config.node.id = NodeId::NONE;
        config.cluster.join = self
            .slots
            .iter()
            .filter(|(_, slot)| !slot.removed && !slot.data_lost)
            .map(|(id, _)| PeerAddress::from(self.address(*id)))
            .collect();
        config.cluster.peers = vec![Peer {
            id: NodeId::NONE,
            address: PeerAddress::from(self.address(id)),
        }];
        self.add_machine(id, config);
        let (nodes, meters, address) = (self.nodes.clone(), self.meters.clone(), self.address(id).to_string());
        // A channel is bound to the host that creates it.
        self.clients
            .spawn(async move { nodes.add(id, network::connector(CLIENT_HOST, &meters)(&address, Some(id))) });
        id
    }

    /// Advances the simulation by one step.
    ///
    /// # Errors
    /// Fails if the simulation itself fails.
    pub(crate) fn step(&mut self) -> anyhow::Result<()> {
        self.sim
            .step()
            .map_err(|error| anyhow::anyhow!("the simulation failed: {error}"))?;
        Ok(())
    }

    /// Returns the time since the start of the simulation.
    pub(crate) fn now(&self) -> Duration {
        self.sim.elapsed()
    }

    /// Returns the slot of machine `id`.
    ///
    /// # Panics
    /// Panics if there is no such machine.
    pub(crate) fn slot(&mut self, id: u64) -> &mut MachineSlot {
        self.slots.get_mut(&id).expect("the machine exists")
    }

    pub(crate) fn is_running(&mut self, id: u64) -> bool {
        self.sim.is_host_running(host_name(id))
    }

    /// Returns the machines that have not been removed from the cluster.
    pub(crate) fn members(&self) -> Vec<u64> {
        self.slots
            .iter()
            .filter(|(_, slot)| !slot.removed)
            .map(|(id, _)| *id)
            .collect()
    }

    /// Returns the status of every serving node.
    pub(crate) fn statuses(&self) -> BTreeMap<u64, Status> {
        let serving = self.slots.iter().filter(|(_, slot)| !slot.removed);
        serving
            .filter_map(|(id, slot)| Some((*id, slot.machine.status()?)))
            .collect()
    }

    /// Returns the largest log size of any serving node.
    pub(crate) fn log_size(&self) -> u64 {
        self.statuses()
            .values()
            .map(|status| status.log_size)
            .max()
            .unwrap_or(0)
    }

    /// Returns the leader with the highest term.
    pub(crate) fn leader(&self) -> Option<u64> {
        let is_leader = |status: &Status| status.role == "Leader";
        let statuses = self.statuses();
        let leaders = statuses.iter().filter(|(_, status)| is_leader(status));
        leaders.max_by_key(|(_, status)| status.term).map(|(id, _)| *id)
    }

    /// Kills a process like `kill -9`. Returns `false` if it was not running.
    pub(crate) fn kill(&mut self, id: u64) -> bool {
        if !self.is_running(id) {
            return false;
        }
        self.sim.crash(host_name(id));
        let seed = self.rng.random();
        self.slot(id).machine.kill(seed);
        true
    }

    /// Cuts a machine's power. Returns `false` if its process was not running.
    pub(crate) fn lose_power(&mut self, id: u64) -> bool {
        let was_running = self.is_running(id);
        self.sim.crash(host_name(id));
        let (seed, now) = (self.rng.random(), self.now());
        self.slot(id).machine.lose_power(seed, now);
        was_running
    }

    /// Starts a node's process, unless it is running or the node was removed.
    pub(crate) fn start(&mut self, id: u64) {
        if !self.is_running(id) && !self.slot(id).removed {
            self.slot(id).exited_at = None;
            self.sim.bounce(host_name(id));
        }
    }

    /// Restarts processes that have exited, like a supervisor.
    pub(crate) fn supervise(&mut self) {
        let now = self.now();
        for id in self.members() {
            if self.is_running(id) {
                continue;
            }
            let slot = self.slot(id);
            if slot.restart_blockers > 0 {
                continue;
            }
            match slot.exited_at {
                None => {
                    slot.exited_at = Some(now);
                    if let Some(ProcessExit::Failed(error)) = slot.machine.exit_status() {
                        self.failed_exits.push((id, error));
                    }
                }
                Some(at) if now >= at + RESTART_DELAY => self.start(id),
                Some(_) => {}
            }
        }
    }

    /// Describes the cluster as seen by the first serving node, for error messages.
    pub(crate) fn describe(&self) -> String {
        let consensus = self.slots.values().find_map(|slot| slot.machine.consensus());
        let Some(consensus) = consensus else {
            return "no node is serving".to_owned();
        };
        let nodes = consensus.with_ledger(|ledger| {
            let nodes = ledger.nodes().filter(|(_, record)| record.up);
            let nodes = nodes.map(|(node, _)| {
                let actor_count = ledger
                    .placements()
                    .filter(|(_, placement)| placement.live && placement.node == node)
                    .count();
                let drained = if ledger.is_excluded_from_placement(node) {
                    ", drained"
                } else {
                    ""
                };
                format!("{node} runs {actor_count} actors{drained}")
            });
            nodes.collect::<Vec<_>>().join("; ")
        });
        format!(
            "nodes up: {nodes}; leader {:?}, voters {:?}",
            self.leader(),
            consensus.status().voters.keys().collect::<Vec<_>>()
        )
    }

    /// Returns whether the leader's ledger marks this node as up, so that actors can be placed on it.
    pub(crate) fn is_marked_up(&self, id: u64) -> bool {
        let leader = self.leader().and_then(|leader| self.slots.get(&leader));
        let consensus = leader.and_then(|slot| slot.machine.consensus());
        consensus.is_some_and(|consensus| {
            consensus.with_ledger(|ledger| ledger.nodes().any(|(node, record)| node == NodeId(id) && record.up))
        })
    }

    /// Returns whether any one node could be lost without losing the sensor readings behind any verdict, according to
    /// the status that an operator sees.
    pub(crate) fn readings_are_on_two_nodes(&self) -> bool {
        let serving = self.slots.values().filter(|slot| !slot.removed);
        let mut serving = serving.filter_map(|slot| slot.machine.consensus());
        serving.all(|consensus| {
            let (replicas, replication) = (consensus.reading_replicas(), consensus.reading_replication_status());
            let caught_up = replication.checked + MAX_REPLICA_SCAN_LAG_ENTRIES
                >= consensus.with_ledger(|ledger| ledger.log().size());
            let lost_data = |node: &NodeId| self.slots.get(&node.0).is_none_or(|slot| slot.data_lost);
            // `keepers` lists the nodes that store readings, according to this status.
            caught_up && replication.missing == 0 && replication.keepers == replicas && !replicas.iter().any(lost_data)
        })
    }

    /// Returns the clients' current operation counts.
    pub(crate) fn counts(&self) -> Counts {
        let port = self.workload.lock().unwrap_or_else(PoisonError::into_inner);
        port.as_ref().map(Port::counts).unwrap_or_default()
    }

    /// Returns the inspections that the clients have not seen concluded.
    pub(crate) fn open_inspections(&self) -> Vec<u64> {
        let port = self.workload.lock().unwrap_or_else(PoisonError::into_inner);
        port.as_ref().map(Port::open_inspections).unwrap_or_default()
    }

    /// Returns `true` if no inspection is open and no request in flight could open one.
    pub(crate) fn is_settled(&self) -> bool {
        let port = self.workload.lock().unwrap_or_else(PoisonError::into_inner);
        port.as_ref().is_some_and(Port::is_settled)
    }

    /// Winds down the workload, so that the clients stop misbehaving.
    pub(crate) fn wind_down_clients(&self) {
        if let Some(port) = &*self.workload.lock().unwrap_or_else(PoisonError::into_inner) {
            port.wind_down();
        }
    }

    /// Stops the clients and starts collecting their history and the nodes' logs, which takes several steps.
    pub(crate) fn stop_workload(&self) {
        self.workload_stop_token.cancel();
    }

    /// Takes the collected evidence, if collection has finished.
    pub(crate) fn take_evidence(&self) -> Option<anyhow::Result<Evidence>> {
        self.evidence.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Returns the clients' operation counts at the time they were stopped.
    pub(crate) fn final_counts(&self) -> Counts {
        self.final_counts.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

pub(crate) fn host_name(id: u64) -> String {
    format!("node-{id}")
}
