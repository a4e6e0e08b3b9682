//! Membership changes and operator mistakes.

use std::net::SocketAddr;
use std::time::Duration;

use portcullis_consensus::Status;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::cluster_service_client::ClusterServiceClient;
use portcullis_wire::status::WriteFailure;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use rand_chacha::ChaCha8Rng;
use tonic::{Code, Request};

use super::{ActiveFault, Kind, can_lose_node_data, random_follower, random_node, serving_nodes};
use crate::control::{OPERATOR_HOST, TaskHandle};
use crate::network;
use crate::world::World;

const RPC_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(300);

pub(super) fn begin(world: &mut World, kind: Kind, rng: &mut ChaCha8Rng, _: Duration) -> Option<Box<dyn ActiveFault>> {
    let replace_nodes = |removed: &[u64], world: &mut World| -> Box<dyn ActiveFault> {
        let replacements: Vec<Replacement> = removed.iter().map(|id| Replacement::new(*id)).collect();
        let mut changes = MembershipChanges { replacements };
        changes.tick(world, Duration::ZERO);
        Box::new(changes)
    };
    match kind {
        Kind::Replace => {
            if !can_lose_node_data(world) {
                return None;
            }
            let victim = random_node(world, rng)?;
            world.kill(victim);
            let slot = world.slot(victim);
            slot.data_lost = true;
            slot.restart_blockers += 1;
            slot.machine.disk.wipe();
            Some(replace_nodes(&[victim], world))
        }
        Kind::RemoveLeader => {
            let leader = world.leader()?;
            can_lose_node_data(world).then(|| replace_nodes(&[leader], world))
        }
        Kind::TwoOperators => {
            let (leader_id, follower_id) = (world.leader()?, random_follower(world, rng)?);
            can_lose_node_data(world).then(|| replace_nodes(&[leader_id, follower_id], world))
        }
        Kind::Join => {
            let mut joining = Replacement::join_only();
            joining.tick(world);
            Some(Box::new(MembershipChanges {
                replacements: vec![joining],
            }))
        }
        Kind::Wiped => WipedNode::begin(world, rng),
        Kind::FoundedTwice => SecondBootstrap::begin(world, rng),
        Kind::HandOver => LeaderTransfers::begin(world, rng),
        Kind::Drain => Drain::begin(world, rng),
        Kind::ForcedSnapshot => ForcedSnapshot::begin(world),
        _ => None,
    }
}

/// Builds the context of an operator request.
fn operator_context(id: u64) -> Option<pb::RequestContext> {
    Some(pb::RequestContext {
        source: "desk".to_owned(),
        request_id: format!("{id:016x}"),
        principal: "operator".to_owned(),
    })
}

/// Returns the addresses of all members, which the operator tries in turn.
fn member_addresses(world: &World) -> Vec<SocketAddr> {
    world.members().into_iter().map(|id| world.address(id)).collect()
}

/// Retries an RPC on each node in turn. Returns the last error if it is permanent or the attempts run out.
async fn call_with_retries<T>(
    endpoints: Vec<SocketAddr>,
    meters: network::TrafficMeters,
    mut call: impl AsyncFnMut(ClusterServiceClient<tonic::transport::Channel>) -> Result<T, tonic::Status>,
) -> Result<T, String> {
    let connect = network::connector(OPERATOR_HOST, &meters);
    let mut last_error = String::new();
    for attempt in 0..60 {
        let client = ClusterServiceClient::new(connect(&endpoints[attempt % endpoints.len()].to_string(), None));
        match tokio::time::timeout(RPC_TIMEOUT, call(client)).await {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(status)) => {
                last_error = format!("{:?}: {}", status.code(), status.message());
                let retryable = WriteFailure::from_status(&status).retry_delay().is_some();
                // A change that the cluster rejects as unsafe now may be accepted later.
                if !retryable && status.code() != Code::FailedPrecondition {
                    return Err(last_error);
                }
            }
            Err(_) => "no answer".clone_into(&mut last_error),
        }
        tracing::info!(last = last_error, "retrying operator request");
        tokio::time::sleep(RETRY_DELAY).await;
    }
    Err(last_error)
}

/// Adds a new node and then removes an old one.
pub(super) struct Replacement {
    node_to_remove: Option<u64>,
    removal_task: Option<TaskHandle<Result<pb::RemoveNodeResponse, String>>>,
    /// Set once the cluster has refused the removal for personal records that only the node's lost disk can have.
    force: bool,
    state: ReplacementState,
    /// The steps completed so far, for the report.
    summary: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReplacementState {
    /// Waiting for the new node to become a voter. `None` until its machine has been added.
    Joining(Option<u64>),
    /// Requesting the removal of the old node.
    Removing,
    /// The removal of this node was accepted, but the leader may still list it as a member.
    Leaving(u64),
    Done,
}

impl Replacement {
    /// Replaces node `removed`. The new node joins first, so the number of voters never drops below the original.
    pub(super) fn new(removed: u64) -> Self {
        Self {
            node_to_remove: Some(removed),
            removal_task: None,
            force: false,
            state: ReplacementState::Joining(None),
            summary: None,
        }
    }

    /// Adds a node without removing any.
    fn join_only() -> Self {
        Self {
            node_to_remove: None,
            ..Self::new(0)
        }
    }

    /// Advances the replacement. Returns `true` once it is complete.
    pub(super) fn tick(&mut self, world: &mut World) -> bool {
        match self.state {
            // Nodes join one at a time, so that a machine's number matches the node id it is granted.
            ReplacementState::Joining(None) if world.joining_node.is_some() => {}
            ReplacementState::Joining(None) => {
                world.joining_node = Some(world.add_joining_node());
                self.state = ReplacementState::Joining(world.joining_node);
            }
            ReplacementState::Joining(Some(new_node)) => {
                let is_voter = world
                    .statuses()
                    .values()
                    .any(|status| status.leader == Some(status.node) && status.voters.contains_key(&new_node));
                if is_voter {
                    world.joining_node = None;
                    self.state = match self.node_to_remove {
                        Some(_) => ReplacementState::Removing,
                        None => ReplacementState::Done,
                    };
                    self.summary = Some(format!("node {new_node} joined"));
                }
            }
            ReplacementState::Removing => self.remove(world),
            ReplacementState::Leaving(node) => self.shut_down_once_removed(world, node),
            ReplacementState::Done => {}
        }
        self.state == ReplacementState::Done
    }

    fn remove(&mut self, world: &mut World) {
        let Some(node) = self.node_to_remove else {
            self.state = ReplacementState::Done;
            return;
        };
        match &self.removal_task {
            None => {
                let (endpoints, meters) = (member_addresses(world), world.meters.clone());
                let request = pb::RemoveNodeRequest {
                    context: operator_context(world.rng.random()),
                    node,
                    force: self.force,
                };
                self.removal_task = Some(world.operator.spawn(call_with_retries(
                    endpoints,
                    meters,
                    async move |mut client| {
                        let mut request = Request::new(request.clone());
                        request.set_timeout(RPC_TIMEOUT);
                        Ok(client.remove_node(request).await?.into_inner())
                    },
                )));
            }
            Some(task) => match task.take() {
                None => {}
                // The removal is accepted, but the node's vote still counts, so it must not be killed yet.
                Some(Ok(_)) => self.state = ReplacementState::Leaving(node),
                // Retry, because the failure may be temporary.
                Some(Err(error)) => {
                    // The refusal tells the operator to do this. The check of P21 judges what was lost.
                    self.force |= world.slot(node).data_lost && error.contains("PERSONAL_DATA_UNAVAILABLE");
                    self.removal_task = None;
                }
            },
        }
    }
}

impl Replacement {
    fn shut_down_once_removed(&mut self, world: &mut World, node: u64) {
        let is_leader = |status: &Status| status.leader == Some(status.node);
        let lists_node = |status: &Status| status.voters.contains_key(&node) || status.learners.contains_key(&node);
        if !world
            .statuses()
            .values()
            .any(|status| is_leader(status) && !lists_node(status))
        {
            return;
        }
        let slot = world.slot(node);
        slot.removed = true;
        slot.restart_blockers += 1;
        world.kill(node);
        world.nodes.remove(node);
        self.state = ReplacementState::Done;
        let earlier_steps = self.summary.take().unwrap_or_default();
        self.summary = Some(format!("{earlier_steps} node {node} was removed").trim().to_owned());
    }
}

/// Membership changes that run concurrently with the workload.
struct MembershipChanges {
    replacements: Vec<Replacement>,
}

impl ActiveFault for MembershipChanges {
    fn tick(&mut self, world: &mut World, _: Duration) {
        for replacement in &mut self.replacements {
            replacement.tick(world);
        }
    }

    fn end(&mut self, _: &mut World) {}

    fn poll_healed(&mut self, world: &mut World) -> bool {
        self.replacements.iter_mut().all(|replacement| replacement.tick(world))
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        let summaries: Vec<&str> = self
            .replacements
            .iter()
            .filter_map(|replacement| replacement.summary.as_deref())
            .collect();
        (!summaries.is_empty()).then(|| summaries.join(", "))
    }
}

/// Restarts a node under its old id with an empty disk. The cluster must reject it.
struct WipedNode {
    victim: u64,
    rejection: Option<String>,
    replacement: Option<Replacement>,
}

impl WipedNode {
    fn begin(world: &mut World, rng: &mut ChaCha8Rng) -> Option<Box<dyn ActiveFault>> {
        if !can_lose_node_data(world) {
            return None;
        }
        let victim = random_node(world, rng)?;
        world.lose_power(victim);
        let slot = world.slot(victim);
        slot.data_lost = true;
        slot.machine.disk.wipe();
        slot.machine.store.clear();
        // With `bootstrap` set, the wiped node would create a second cluster.
        slot.machine.configure(|config| config.cluster.bootstrap = false);
        world.start(victim);
        Some(Box::new(Self {
            victim,
            rejection: None,
            replacement: None,
        }))
    }
}

impl ActiveFault for WipedNode {
    fn tick(&mut self, world: &mut World, _: Duration) {
        if self.rejection.is_none()
            && let Some(crate::machine::ProcessExit::Failed(reason)) = world.slot(self.victim).machine.exit_status()
        {
            self.rejection = Some(reason);
        }
    }

    fn end(&mut self, world: &mut World) {
        world.kill(self.victim);
        world.slot(self.victim).restart_blockers += 1;
    }

    fn poll_healed(&mut self, world: &mut World) -> bool {
        let victim = self.victim;
        self.replacement
            .get_or_insert_with(|| Replacement::new(victim))
            .tick(world)
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        let reason = self.rejection.as_ref()?;
        Some(format!("node {} was turned away: {reason}", self.victim))
    }
}

/// A second bootstrap request, which must be rejected.
struct SecondBootstrap {
    task: TaskHandle<String>,
    response: Option<String>,
}

impl SecondBootstrap {
    fn begin(world: &mut World, rng: &mut ChaCha8Rng) -> Option<Box<dyn ActiveFault>> {
        let target = random_node(world, rng)?;
        let address = world.address(target).to_string();
        let meters = world.meters.clone();
        let request = pb::InitClusterRequest {
            context: operator_context(rng.random()),
            members: Vec::new(),
        };
        let task = world.operator.spawn(async move {
            let mut client = ClusterServiceClient::new(network::connector(OPERATOR_HOST, &meters)(&address, None));
            let mut request = Request::new(request);
            request.set_timeout(RPC_TIMEOUT);
            match tokio::time::timeout(RPC_TIMEOUT, client.init_cluster(request)).await {
                Ok(Ok(_)) => "founded".to_owned(),
                Ok(Err(status)) => format!("{:?}: {}", status.code(), status.message()),
                Err(_) => "no answer".to_owned(),
            }
        });
        Some(Box::new(Self { task, response: None }))
    }
}

impl ActiveFault for SecondBootstrap {
    fn end(&mut self, _: &mut World) {}

    fn poll_healed(&mut self, _: &mut World) -> bool {
        self.response = self.response.take().or_else(|| self.task.take());
        self.response.is_some()
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        self.response = self.response.take().or_else(|| self.task.take());
        self.response.clone().filter(|response| response != "no answer")
    }
}

/// Transfers leadership repeatedly.
struct LeaderTransfers {
    interval: Duration,
    next_at: Duration,
    pending: Vec<TaskHandle<bool>>,
    succeeded: u32,
}

impl LeaderTransfers {
    fn begin(world: &mut World, rng: &mut ChaCha8Rng) -> Option<Box<dyn ActiveFault>> {
        world.leader()?;
        Some(Box::new(Self {
            interval: Duration::from_millis(rng.random_range(150..1200)),
            next_at: Duration::ZERO,
            pending: Vec::new(),
            succeeded: 0,
        }))
    }

    fn collect_results(&mut self) {
        self.pending.retain(|task| match task.take() {
            Some(succeeded) => {
                self.succeeded += u32::from(succeeded);
                false
            }
            None => true,
        });
    }
}

impl ActiveFault for LeaderTransfers {
    fn tick(&mut self, world: &mut World, elapsed: Duration) {
        self.collect_results();
        let Some(leader) = world.leader().filter(|_| elapsed >= self.next_at) else {
            return;
        };
        self.next_at = elapsed + self.interval;
        let (address, meters) = (world.address(leader).to_string(), world.meters.clone());
        let others: Vec<u64> = serving_nodes(world).into_iter().filter(|id| *id != leader).collect();
        let request = pb::TransferLeaderRequest {
            context: operator_context(world.rng.random()),
            node: others.choose(&mut world.rng).copied(),
        };
        self.pending.push(world.operator.spawn(async move {
            let mut client = ClusterServiceClient::new(network::connector(OPERATOR_HOST, &meters)(&address, None));
            let mut request = Request::new(request);
            request.set_timeout(RPC_TIMEOUT);
            matches!(
                tokio::time::timeout(RPC_TIMEOUT, client.transfer_leader(request)).await,
                Ok(Ok(_))
            )
        }));
    }

    fn end(&mut self, _: &mut World) {}

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        self.collect_results();
        (self.succeeded > 0).then(|| format!("{} times", self.succeeded))
    }
}

/// Drains a node of its actors and later undrains it.
struct Drain {
    node: u64,
    drain_task: TaskHandle<Result<(), String>>,
    was_drained: bool,
    undrain_task: Option<TaskHandle<Result<(), String>>>,
}

impl Drain {
    fn begin(world: &mut World, rng: &mut ChaCha8Rng) -> Option<Box<dyn ActiveFault>> {
        let node = random_node(world, rng)?;
        let request = pb::DrainNodeRequest {
            context: operator_context(rng.random()),
            node,
        };
        let (endpoints, meters) = (member_addresses(world), world.meters.clone());
        let drain_task = world
            .operator
            .spawn(call_with_retries(endpoints, meters, async move |mut client| {
                let mut request = Request::new(request.clone());
                request.set_timeout(RPC_TIMEOUT);
                client.drain_node(request).await.map(|_| ())
            }));
        Some(Box::new(Self {
            node,
            drain_task,
            was_drained: false,
            undrain_task: None,
        }))
    }
}

impl ActiveFault for Drain {
    fn end(&mut self, world: &mut World) {
        self.was_drained |= matches!(self.drain_task.take(), Some(Ok(())));
        let request = pb::UndrainNodeRequest {
            context: operator_context(world.rng.random()),
            node: self.node,
        };
        let (endpoints, meters) = (member_addresses(world), world.meters.clone());
        self.undrain_task = Some(world.operator.spawn(call_with_retries(
            endpoints,
            meters,
            async move |mut client| {
                let mut request = Request::new(request.clone());
                request.set_timeout(RPC_TIMEOUT);
                client.undrain_node(request).await.map(|_| ())
            },
        )));
    }

    fn poll_healed(&mut self, _: &mut World) -> bool {
        self.undrain_task.as_ref().is_none_or(|task| task.take().is_some())
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        self.was_drained |= matches!(self.drain_task.take(), Some(Ok(())));
        self.was_drained.then(|| format!("node {} was drained", self.node))
    }
}

/// Triggers an unscheduled snapshot on every node.
struct ForcedSnapshot {
    tasks: Vec<TaskHandle<bool>>,
    snapshots_taken: u32,
}

impl ForcedSnapshot {
    fn begin(world: &mut World) -> Option<Box<dyn ActiveFault>> {
        let consensus: Vec<_> = world
            .slots
            .values()
            .filter_map(|slot| slot.machine.consensus())
            .collect();
        let tasks = consensus.into_iter().map(|consensus| {
            world
                .operator
                .spawn(async move { consensus.take_snapshot().await.is_ok() })
        });
        Some(Box::new(Self {
            tasks: tasks.collect(),
            snapshots_taken: 0,
        }))
    }
}

impl ActiveFault for ForcedSnapshot {
    fn end(&mut self, _: &mut World) {}

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        self.snapshots_taken += self.tasks.iter().filter(|task| task.take() == Some(true)).count() as u32;
        (self.snapshots_taken > 0).then(|| format!("on {} nodes", self.snapshots_taken))
    }
}
