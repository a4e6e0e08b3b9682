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

use crate::control::{Control, DESK};
use crate::machine::{EPOCH_MS, Ended, Machine, PORT};
use crate::network::{self, Meters};
use crate::plan::Plan;

/// The host of the port's clients.
pub(crate) const CLIENTS: &str = "port";
/// Delay before the simulated supervisor restarts a process that exited.
const SUPERVISOR: Duration = Duration::from_secs(1);
/// How far a node's scan for missing readings, which runs twice a second, may lag behind the log. Readings of newer
/// entries were only just written to two nodes.
const LOOKED_THROUGH: u64 = 300;
/// Timeout for reading all logs.
const GATHER: Duration = Duration::from_secs(20);
pub(crate) const CLUSTER: ClusterId = ClusterId([0x51; 16]);

/// The records on a node's disk at the time it reported its personal data store complete.
pub(crate) struct Claim {
    pub(crate) node: u64,
    /// The number of log entries that the report covered.
    pub(crate) log_size: u64,
    pub(crate) stored: BTreeSet<Digest>,
}

/// A machine and its fault state.
pub(crate) struct Slot {
    pub(crate) machine: Machine,
    /// The number of faults that prevent the process from restarting.
    pub(crate) held: u32,
    /// The node's data is permanently lost, so the node must be replaced.
    pub(crate) spoiled: bool,
    /// The node was removed from the cluster and is never restarted.
    pub(crate) gone: bool,
    /// When the supervisor noticed that the process had exited.
    ended_at: Option<Duration>,
}

/// The complete state of a simulation.
pub(crate) struct World {
    pub(crate) sim: turmoil::Sim<'static>,
    /// Machines by number; `node-1` is number 1.
    pub(crate) slots: BTreeMap<u64, Slot>,
    /// Network traffic counters.
    pub(crate) meters: Meters,
    /// Runs futures on the operator's host.
    pub(crate) control: Control,
    /// Runs futures on the host of the port's clients.
    clients: Control,
    /// The nodes to which the port's clients send requests.
    pub(crate) nodes: Nodes,
    /// Randomness for fault injection.
    pub(crate) rng: ChaCha8Rng,
    /// The machine that is currently joining the cluster.
    pub(crate) joining: Option<u64>,
    /// Maximum message latency in the absence of faults.
    pub(crate) latency: Duration,
    /// The node and error message of each process that failed.
    pub(crate) ends: Vec<(u64, String)>,
    /// A node is refilling its personal data store.
    pub(crate) refilling: bool,
    /// Refills that nodes have reported as complete.
    pub(crate) claims: Vec<Claim>,
    port: Arc<Mutex<Option<Port>>>,
    stop_port: CancellationToken,
    evidence: Arc<Mutex<Option<anyhow::Result<Evidence>>>>,
    last_counts: Arc<Mutex<Counts>>,
    /// The template for every node's configuration.
    pub(crate) found: NodeConfig,
    /// Opens the port's archive, the same for every node.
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
        let mut found =
            NodeConfig::with_defaults(NodeId(1), Path::new("/node"), SocketAddr::from(([127, 0, 0, 1], PORT)))?;
        found.cluster.id = Some(CLUSTER);
        if plan.has_installed_lane() {
            port.add_installed_lane(Timestamp(EPOCH_MS));
        }
        found.lanes = port.lanes();
        found.clock = PortClock {
            origin: Timestamp(EPOCH_MS),
            epoch_ms: EPOCH_MS,
            speed: plan.speed,
        };
        found.archive = Some(ArchiveSection {
            url: "memory:///".to_owned(),
            endpoint: None,
            region: None,
        });
        plan.tune(&mut found);
        let mut world = Self {
            sim: builder.build(),
            slots: BTreeMap::new(),
            meters: Meters::default(),
            control: Control::default(),
            clients: Control::default(),
            nodes,
            rng: ChaCha8Rng::seed_from_u64(plan.seed ^ 0x5eed),
            joining: None,
            latency: plan.latency,
            ends: Vec::new(),
            refilling: false,
            claims: Vec::new(),
            port: Arc::default(),
            stop_port: CancellationToken::new(),
            evidence: Arc::default(),
            last_counts: Arc::default(),
            found,
            archive: {
                let store: Arc<dyn ObjectStore> = Arc::new(InMemory::new());
                Arc::new(move |_| Ok(Arc::clone(&store)))
            },
        };
        let peers = |world: &World, id: u64| Peer {
            id: NodeId(id),
            address: PeerAddress::from(world.address(id)),
        };
        world.found.cluster.peers = (1..=plan.nodes).map(|id| peers(&world, id)).collect();
        for id in 1..=plan.nodes {
            let mut config = world.found.clone();
            config.node.id = NodeId(id);
            config.cluster.bootstrap = id == 1;
            world.add(id, config);
        }
        let control = world.control.clone();
        world.sim.host(DESK, move || {
            let control = control.clone();
            async move {
                control.run().await;
                Ok(())
            }
        });
        let (slot, nodes, meters) = (Arc::clone(&world.port), world.nodes.clone(), world.meters.clone());
        let (stop, evidence, clients) = (
            world.stop_port.clone(),
            Arc::clone(&world.evidence),
            world.clients.clone(),
        );
        let last_counts = Arc::clone(&world.last_counts);
        let addresses: Vec<(u64, SocketAddr)> = (1..=plan.nodes).map(|id| (id, world.address(id))).collect();
        world.sim.client(CLIENTS, async move {
            let connect = network::connector(CLIENTS, &meters);
            for (id, address) in addresses {
                nodes.add(id, connect(&address.to_string(), Some(id)));
            }
            port.start();
            *slot.lock().unwrap_or_else(PoisonError::into_inner) = Some(port);
            tokio::select! {
                () = stop.cancelled() => {}
                () = clients.run() => {}
            }
            let port = slot.lock().unwrap_or_else(PoisonError::into_inner).take();
            if let Some(port) = port {
                *last_counts.lock().unwrap_or_else(PoisonError::into_inner) = port.counts();
                let gathered = Evidence::gather(port.stop().await, &nodes, GATHER).await;
                *evidence.lock().unwrap_or_else(PoisonError::into_inner) = Some(gathered);
            }
            Ok(())
        });
        Ok(world)
    }

    /// Returns a machine's listen address.
    pub(crate) fn address(&self, id: u64) -> SocketAddr {
        (self.sim.lookup(name(id)), PORT).into()
    }

    /// Adds a machine and starts its process.
    fn add(&mut self, id: u64, mut config: NodeConfig) {
        config.node.listen = self.address(id);
        config.node.data_dir = format!("/{}", name(id)).into();
        let seed = self.rng.random();
        let machine = Machine::new(&name(id), config, &self.meters, Arc::clone(&self.archive), seed);
        self.slots.insert(
            id,
            Slot {
                machine: machine.clone(),
                held: 0,
                spoiled: false,
                gone: false,
                ended_at: None,
            },
        );
        self.sim.host(name(id), move || {
            let machine = machine.clone();
            async move {
                machine.run().await;
                Ok(())
            }
        });
    }

    /// Adds a machine that requests to join the cluster. Returns its number, which will also be its node id unless
    /// another node joins concurrently.
    pub(crate) fn join(&mut self) -> u64 {
        let id = self.slots.keys().next_back().map_or(1, |last| last + 1);
        let mut config = self.found.clone();
        config.node.id = NodeId::NONE;
        config.cluster.join = self
            .slots
            .iter()
            .filter(|(_, slot)| !slot.gone && !slot.spoiled)
            .map(|(id, _)| PeerAddress::from(self.address(*id)))
            .collect();
        config.cluster.peers = vec![Peer {
            id: NodeId::NONE,
            address: PeerAddress::from(self.address(id)),
        }];
        self.add(id, config);
        let (nodes, meters, address) = (self.nodes.clone(), self.meters.clone(), self.address(id).to_string());
        // A channel is bound to the host that creates it.
        self.clients
            .ask(async move { nodes.add(id, network::connector(CLIENTS, &meters)(&address, Some(id))) });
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
    pub(crate) fn slot(&mut self, id: u64) -> &mut Slot {
        self.slots.get_mut(&id).expect("the machine exists")
    }

    pub(crate) fn runs(&mut self, id: u64) -> bool {
        self.sim.is_host_running(name(id))
    }

    /// Returns the machines that have not been removed from the cluster.
    pub(crate) fn members(&self) -> Vec<u64> {
        self.slots
            .iter()
            .filter(|(_, slot)| !slot.gone)
            .map(|(id, _)| *id)
            .collect()
    }

    /// Returns the status of every serving node.
    pub(crate) fn statuses(&self) -> BTreeMap<u64, Status> {
        let serving = self.slots.iter().filter(|(_, slot)| !slot.gone);
        serving
            .filter_map(|(id, slot)| Some((*id, slot.machine.status()?)))
            .collect()
    }

    /// Returns the leader with the highest term.
    pub(crate) fn leader(&self) -> Option<u64> {
        let leads = |status: &Status| status.role == "Leader";
        let statuses = self.statuses();
        let leaders = statuses.iter().filter(|(_, status)| leads(status));
        leaders.max_by_key(|(_, status)| status.term).map(|(id, _)| *id)
    }

    /// Kills a process like `kill -9`. Returns `false` if it was not running.
    pub(crate) fn kill(&mut self, id: u64) -> bool {
        if !self.runs(id) {
            return false;
        }
        self.sim.crash(name(id));
        let seed = self.rng.random();
        self.slot(id).machine.kill(seed);
        true
    }

    /// Cuts a machine's power. Returns `false` if its process was not running.
    pub(crate) fn lose_power(&mut self, id: u64) -> bool {
        let ran = self.runs(id);
        self.sim.crash(name(id));
        let (seed, now) = (self.rng.random(), self.now());
        self.slot(id).machine.lose_power(seed, now);
        ran
    }

    /// Starts a node's process, unless it is running or the node was removed.
    pub(crate) fn start(&mut self, id: u64) {
        if !self.runs(id) && !self.slot(id).gone {
            self.slot(id).ended_at = None;
            self.sim.bounce(name(id));
        }
    }

    /// Restarts processes that have exited, like a supervisor.
    pub(crate) fn supervise(&mut self) {
        let now = self.now();
        for id in self.members() {
            if self.runs(id) {
                continue;
            }
            let slot = self.slot(id);
            if slot.held > 0 {
                continue;
            }
            match slot.ended_at {
                None => {
                    slot.ended_at = Some(now);
                    if let Some(Ended::Failed(why)) = slot.machine.ended() {
                        self.ends.push((id, why));
                    }
                }
                Some(at) if now >= at + SUPERVISOR => self.start(id),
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
        let nodes = consensus.peek(|ledger| {
            let nodes = ledger.nodes().filter(|(_, record)| record.up);
            let nodes = nodes.map(|(node, _)| {
                let carries = ledger
                    .placements()
                    .filter(|(_, home)| home.live && home.node == node)
                    .count();
                let drained = if ledger.carries_nothing(node) {
                    ", drained"
                } else {
                    ""
                };
                format!("{node} runs {carries} actors{drained}")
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
    pub(crate) fn is_used(&self, id: u64) -> bool {
        let leader = self.leader().and_then(|leader| self.slots.get(&leader));
        let consensus = leader.and_then(|slot| slot.machine.consensus());
        consensus.is_some_and(|consensus| {
            consensus.peek(|ledger| ledger.nodes().any(|(node, record)| node == NodeId(id) && record.up))
        })
    }

    /// Returns whether any one node could be lost without losing a conclusion's readings, according to the status that
    /// an operator sees.
    pub(crate) fn readings_are_on_two_nodes(&self) -> bool {
        let serving = self.slots.values().filter(|slot| !slot.gone);
        let mut serving = serving.filter_map(|slot| slot.machine.consensus());
        serving.all(|consensus| {
            let (keepers, copies) = (consensus.keepers(), consensus.copies());
            let near = copies.checked + LOOKED_THROUGH >= consensus.peek(|ledger| ledger.log().size());
            let spoiled = |node: &NodeId| self.slots.get(&node.0).is_none_or(|slot| slot.spoiled);
            near && copies.missing == 0 && copies.keepers == keepers && !keepers.iter().any(spoiled)
        })
    }

    /// Returns the clients' current operation counts.
    pub(crate) fn counts(&self) -> Counts {
        let port = self.port.lock().unwrap_or_else(PoisonError::into_inner);
        port.as_ref().map(Port::counts).unwrap_or_default()
    }

    /// Returns the inspections that the clients have not seen concluded.
    pub(crate) fn open_inspections(&self) -> Vec<u64> {
        let port = self.port.lock().unwrap_or_else(PoisonError::into_inner);
        port.as_ref().map(Port::open).unwrap_or_default()
    }

    /// Returns `true` if no inspection is open and no request in flight could open one.
    pub(crate) fn is_settled(&self) -> bool {
        let port = self.port.lock().unwrap_or_else(PoisonError::into_inner);
        port.as_ref().is_some_and(Port::is_settled)
    }

    /// Winds down the workload, so that the clients stop misbehaving.
    pub(crate) fn calm(&self) {
        if let Some(port) = &*self.port.lock().unwrap_or_else(PoisonError::into_inner) {
            port.calm();
        }
    }

    /// Stops the clients and starts collecting their history and the nodes' logs, which takes several steps.
    pub(crate) fn stop_port(&self) {
        self.stop_port.cancel();
    }

    /// Takes the collected evidence, if collection has finished.
    pub(crate) fn evidence(&self) -> Option<anyhow::Result<Evidence>> {
        self.evidence.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Returns the clients' operation counts at the time they were stopped.
    pub(crate) fn last_counts(&self) -> Counts {
        self.last_counts.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

pub(crate) fn name(id: u64) -> String {
    format!("node-{id}")
}
