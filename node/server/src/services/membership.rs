//! Cluster membership: bootstrap, joining, draining and removing nodes, and leadership transfer.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use portcullis_actors::block_in_place;
use portcullis_consensus::{ChangeError, Member};
use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_domain::detail;
use portcullis_domain::id::{ClusterId, Incarnation, NodeId, Principal, RequestId, SourceId};
use portcullis_domain::outcome::{Answer, Applied, Refusal, RefusalReason};
use portcullis_domain::version::{self, Version};
use portcullis_ledger::Ledger;
use portcullis_proto::internal::v1 as internal;
use portcullis_proto::internal::v1::membership_service_client::MembershipServiceClient;
use portcullis_proto::internal::v1::membership_service_server::MembershipService;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::cluster_service_client::ClusterServiceClient;
use portcullis_wire::context::decode_context;
use portcullis_wire::invalid::{InvalidField, positive};
use portcullis_wire::status;
use portcullis_wire::upgrade::{encode_newly_due_devices, encode_unpassed_releases};
use tokio::time::{Instant, timeout_at};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use super::{Core, GrpcServices, RpcContext};
use crate::access::FORWARDED_HEADER;
use crate::heartbeat::transfer_leadership;
use crate::members::removal::check_quorum_without;

/// Polling interval while waiting for a node to restart.
const RESTART_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Retry delay suggested to clients, for example while a node is draining.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The location of the leader, which must execute the request.
pub(super) enum LeaderRoute {
    Local,
    Remote(Channel),
}

#[portcullis_macros::grpc_service]
impl MembershipService for GrpcServices {
    async fn join(&self, request: Request<internal::JoinRequest>) -> Result<Response<internal::JoinResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let core = &self.core;
        let join = request.into_inner();
        let invalid = |field: &str, detail: &str| status::invalid(&InvalidField::new(field, detail));
        if !join.cluster_id.is_empty() && join.cluster_id[..] != core.cluster.0 {
            return Err(invalid(
                "cluster_id",
                &format!("this is cluster {}; correct cluster.id or cluster.join", core.cluster),
            ));
        }
        let view = core.consensus.view();
        if join.version < view.ledger.version() {
            return Err(status::refused(&version::outdated_binary_refusal(
                view.ledger.version(),
            )));
        }
        // The incarnation identifies the joining node's data directory.
        let incarnation = <[u8; 16]>::try_from(&join.incarnation[..]).map(Incarnation);
        let incarnation = incarnation.map_err(|_| invalid("incarnation", "expected 16 bytes"))?;
        let members = core.consensus.membership().borrow().clone();
        let requested_id = join.node.map(NodeId);
        if let Some(requested_id) = requested_id {
            rpc.caller.require_node(requested_id)?;
        }
        // The joining node contacts only the members in the response, so an empty or outdated list would strand it.
        if members.get(core.consensus.node()).is_none() {
            return Err(Status::unavailable(
                "this node is not a member of the cluster yet; retry, or join through another node",
            ));
        }
        // The ledger does not know a member from the bootstrap configuration until that member has registered. So check
        // the Raft membership for whether the requested id is taken.
        if let Some(requested_id) = requested_id
            && view.ledger.node_by_incarnation(incarnation).is_none()
            && members.get(requested_id.0).is_some()
        {
            return Err(status::refused(&portcullis_domain::roster::node_id_used_refusal(
                requested_id,
            )));
        }
        // If the ledger allocates the id, it picks one above `highest_id`.
        let (highest_id, address) = (
            NodeId(members.all().map(|(node, _)| node).max().unwrap_or(0)),
            join.address,
        );
        let command = ExternalCommand {
            source: internal_id(SourceId::new("join"))?,
            request: internal_id(RequestId::new(format!("{:032x}", rand::random::<u128>())))?,
            principal: internal_id(Principal::new(format!("folder-{incarnation}")))?,
            body: match join.standby {
                true => ExternalBody::AddStandby {
                    wanted: requested_id,
                    above: highest_id,
                    incarnation,
                    address,
                },
                false => ExternalBody::AddNode {
                    wanted: requested_id,
                    above: highest_id,
                    incarnation,
                    address,
                },
            },
        };
        let applied = self.core.write(command, &rpc).await?;
        let Answer::Node { node } = applied.answer else {
            return Err(status::internal(
                "the ledger returned an unexpected outcome instead of a node",
            ));
        };
        tracing::info!(%node, "a node was granted its id");
        let member = |(node, member): (u64, &Member)| internal::ClusterMember {
            node,
            address: member.address.clone(),
            voter: members.voters.contains_key(&node),
        };
        Ok(Response::new(internal::JoinResponse {
            cluster_id: core.cluster.0.to_vec().into(),
            node: node.0,
            members: members.all().map(member).collect(),
        }))
    }

    async fn take_cluster_id(
        &self,
        request: Request<internal::TakeClusterIdRequest>,
    ) -> Result<Response<internal::TakeClusterIdResponse>, Status> {
        let core = &self.core;
        let cluster = <[u8; 16]>::try_from(&request.get_ref().cluster_id[..]).map(ClusterId);
        let cluster = cluster.map_err(|_| status::invalid(&InvalidField::new("cluster_id", "expected 16 bytes")))?;
        let local_node = core.config.node.id;
        if let Some(configured) = core.config.cluster.id {
            return Err(Status::failed_precondition(format!(
                "{local_node} is configured for cluster {configured}, not {cluster}: give all nodes the same cluster.id, or none"
            )));
        }
        if !core.consensus.members().is_empty() {
            let detail = format!(
                "{local_node} belongs to cluster {} already; see `cluster status`",
                core.cluster
            );
            return Err(Status::failed_precondition(detail));
        }
        self.members.cluster_id_tx.send_replace(Some(cluster));
        Ok(Response::new(internal::TakeClusterIdResponse {}))
    }
}

/// The state of another initial member during bootstrap.
enum BootstrapPeer {
    /// The peer has this cluster's id.
    Ready,
    /// The peer has a different cluster id and may be able to adopt ours.
    DifferentClusterId,
}

/// Converts a validation failure of a server-generated id into an internal error.
fn internal_id<T>(label: Result<T, portcullis_domain::id::InvalidId>) -> Result<T, Status> {
    label.map_err(|error| status::internal(&error.to_string()))
}

/// Bootstrap, membership changes and leadership transfer.
pub(super) struct MembershipManager {
    pub(super) core: Arc<Core>,
    /// This node's advertised address.
    pub(super) address: String,
    /// Publishes the cluster id to adopt when another node bootstraps a cluster that includes this node.
    pub(super) cluster_id_tx: tokio::sync::watch::Sender<Option<ClusterId>>,
}

impl MembershipManager {
    pub(super) async fn bootstrap(
        &self,
        request: Request<pb::InitClusterRequest>,
    ) -> Result<Response<pb::InitClusterResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let deadline = Instant::now() + rpc.timeout;
        let mut request = request.into_inner();
        let context = rpc.resolve_context(&mut request.context)?;
        let core = &self.core;
        let local_node = core.config.node.id;
        let mut members: BTreeMap<u64, Member> = BTreeMap::new();
        for (index, member) in request.members.into_iter().enumerate() {
            let field_path = |field: &str| format!("members[{index}].{field}");
            let node = positive(&field_path("node"), member.node).map_err(|invalid| status::invalid(&invalid))?;
            if !member.address.contains(':') || members.values().any(|existing| existing.address == member.address) {
                let detail = "expected host:port, without duplicates";
                return Err(status::invalid(&InvalidField::new(field_path("address"), detail)));
            }
            members.insert(node, Member::new(member.address));
        }
        if members.is_empty() {
            members.insert(local_node.0, Member::new(self.address.clone()));
        }
        if !members.contains_key(&local_node.0) {
            let detail =
                format!("{local_node} received the request but is not among the members; send it to one of them");
            return Err(status::invalid(&InvalidField::new("members", detail)));
        }
        let existing = core.consensus.members();
        if !existing.is_empty() && existing != members {
            let detail = detail!("node-already-in-cluster", node = local_node);
            return Err(status::refused(&Refusal::typed(
                RefusalReason::AlreadyFounded,
                "members",
                detail,
            )));
        }
        let others = || members.iter().filter(|(node, _)| **node != local_node.0);
        let mut needing_id = Vec::new();
        for (node, member) in others() {
            if let BootstrapPeer::DifferentClusterId =
                self.probe_bootstrap_peer(NodeId(*node), member, deadline).await?
            {
                needing_id.push((NodeId(*node), member));
            }
        }
        // Assign the id only after all peers have responded, so that a failed probe leaves every node unchanged.
        for (node, member) in needing_id {
            self.assign_cluster_id(node, member, deadline).await?;
        }
        tracing::info!(principal = %context.principal, ?members, "bootstrapping the cluster");
        core.consensus
            .initialize(members)
            .await
            .map_err(|error| change_error_status(&error))?;
        let mut changes = core.consensus.watch_log_size();
        let is_bootstrapped = || {
            core.consensus
                .with_ledger(|ledger| ledger.cluster().is_some() && ledger.is_served())
        };
        while !is_bootstrapped() {
            if !matches!(timeout_at(deadline, changes.changed()).await, Ok(Ok(()))) {
                return Err(status::unavailable(
                    "NO_LEADER",
                    "the members have not elected a leader yet",
                    RETRY_DELAY,
                ));
            }
        }
        Ok(Response::new(pb::InitClusterResponse {
            cluster_id: core.cluster.to_string(),
        }))
    }

    /// Checks that another initial member is reachable and has the expected node id.
    async fn probe_bootstrap_peer(
        &self,
        node: NodeId,
        member: &Member,
        deadline: Instant,
    ) -> Result<BootstrapPeer, Status> {
        let field = format!("members.{node}");
        let mut client = ClusterServiceClient::new((self.core.connector)(&member.address, Some(node.0)));
        let response = timeout_at(deadline, client.get_node_status(pb::GetNodeStatusRequest {})).await;
        let Ok(Ok(response)) = response else {
            let detail = format!(
                "The cluster was not bootstrapped: {node} does not answer at {}. Start {node} and retry",
                member.address
            );
            return Err(status::not_applied("MEMBER_UNREACHABLE", &detail, RETRY_DELAY));
        };
        let peer_status = response.into_inner();
        let id = peer_status.node.map_or(0, |node| node.id);
        if id != node.0 {
            let message = format!(
                "The cluster was not bootstrapped: node-{id} listens on {}, not {node}",
                member.address
            );
            return Err(status::invalid(&InvalidField::new(field, message)));
        }
        Ok(match peer_status.cluster_id == self.core.cluster.to_string() {
            true => BootstrapPeer::Ready,
            false => BootstrapPeer::DifferentClusterId,
        })
    }

    /// Assigns this cluster's id to an initial member that was started without one, and waits for that member to
    /// restart.
    async fn assign_cluster_id(&self, node: NodeId, member: &Member, deadline: Instant) -> Result<(), Status> {
        let request = internal::TakeClusterIdRequest {
            cluster_id: self.core.cluster.0.to_vec().into(),
        };
        let mut client = MembershipServiceClient::new((self.core.connector)(&member.address, Some(node.0)));
        match timeout_at(deadline, client.take_cluster_id(request)).await {
            Ok(Ok(_)) => {}
            Ok(Err(detail)) => {
                let detail = format!("The cluster was not bootstrapped: {}", detail.message());
                return Err(status::invalid(&InvalidField::new(format!("members.{node}"), detail)));
            }
            Err(_) => {
                return Err(status::unavailable(
                    "MEMBER_UNREACHABLE",
                    &format!("{node} does not respond"),
                    RETRY_DELAY,
                ));
            }
        }
        loop {
            match self.probe_bootstrap_peer(node, member, deadline).await {
                Ok(BootstrapPeer::Ready) => return Ok(()),
                Err(status) if Instant::now() >= deadline => return Err(status),
                // The peer is still restarting.
                _ => tokio::time::sleep(RESTART_POLL_INTERVAL).await,
            }
        }
    }

    pub(super) async fn drain(
        &self,
        rpc: &RpcContext,
        context: Option<pb::RequestContext>,
        node: u64,
        drained: bool,
    ) -> Result<Applied, Status> {
        let context = decode_context(context).map_err(|invalid| status::invalid(&invalid))?;
        let node = NodeId(positive("node", node).map_err(|invalid| status::invalid(&invalid))?);
        let body = match drained {
            true => ExternalBody::DrainNode { node },
            false => ExternalBody::UndrainNode { node },
        };
        self.core.write(context.command(body), rpc).await
    }

    pub(super) async fn finish_upgrade(
        &self,
        request: Request<pb::FinishUpgradeRequest>,
    ) -> Result<Response<pb::FinishUpgradeResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let context = decode_context(request.into_inner().context).map_err(|invalid| status::invalid(&invalid))?;
        let core = &self.core;
        let version = Version::NEWEST;
        // Initial members that have never started are in the Raft membership but not in the ledger.
        let members = core.consensus.members().into_keys().map(NodeId);
        let view = core.consensus.view();
        if view.ledger.version() < version.number()
            && let Some(blocker) = view.ledger.upgrade_blockers(version, members).first()
        {
            return Err(status::refused(&blocker.refusal()));
        }
        let command = context.command(ExternalBody::FinishUpgrade { version });
        let applied = self.core.write(command, &rpc).await?;
        let (view, audience) = (core.consensus.view(), core.reader(&rpc.caller).audience());
        let (unpassed_release_count, unpassed_releases) =
            block_in_place(|| encode_unpassed_releases(&view.ledger, audience));
        Ok(Response::new(pb::FinishUpgradeResponse {
            applied: Some(portcullis_wire::write::encode_applied(&applied)),
            cluster_version: version.number(),
            unpassed_release_count,
            unpassed_releases,
            newly_due: encode_newly_due_devices(&view.ledger),
        }))
    }

    pub(super) async fn remove(
        &self,
        request: Request<pb::RemoveNodeRequest>,
    ) -> Result<Response<pb::RemoveNodeResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let deadline = Instant::now() + rpc.timeout;
        let mut message = request.into_inner();
        let context = rpc.resolve_context(&mut message.context)?;
        let node = NodeId(positive("node", message.node).map_err(|invalid| status::invalid(&invalid))?);
        let core = &self.core;
        if core.consensus.is_leader() && node == core.config.node.id {
            self.check_quorum_without(node)?;
            self.check_log_survives_without(node, deadline).await?;
            // The leader cannot remove itself, so the next leader performs the removal.
            self.hand_over_leadership(None, deadline).await?;
        }
        // `passed_on` means that another node has already forwarded this request.
        if let LeaderRoute::Remote(channel) = self.route_to_leader(rpc.caller.passed_on)? {
            let request = forwarded_request(message, deadline);
            return ClusterServiceClient::new(channel).remove_node(request).await;
        }
        let ledger = core.consensus.view().ledger.clone();
        let members = core.consensus.membership();
        let already_removed = ledger.enrolment(node).is_some_and(|enrolment| enrolment.removed);
        if !already_removed {
            if members.borrow().get(node.0).is_none() && ledger.enrolment(node).is_none() {
                let detail = detail!("node-not-found", node);
                return Err(super::refusal_status(RefusalReason::UnknownNode, "node", detail));
            }
            self.check_quorum_without(node)?;
            self.check_log_survives_without(node, deadline).await?;
            if !message.force {
                core.check_removal_preserves_readings(node, deadline).await?;
                let timeout = deadline.saturating_duration_since(Instant::now()) / 2;
                core.personal.check_removal(node, timeout).await?;
            }
            self.drain_and_wait(node, &context, &rpc, deadline).await?;
        }
        let applied = self
            .core
            .write(context.command(ExternalBody::RemoveNode { node }), &rpc)
            .await?;
        let mut members = members;
        let departure = timeout_at(deadline, members.wait_for(|members| members.get(node.0).is_none())).await;
        Ok(Response::new(pb::RemoveNodeResponse {
            applied: Some(portcullis_wire::write::encode_applied(&applied)),
            left: matches!(departure, Ok(Ok(_))),
        }))
    }

    /// Demotes a voter to a standby. It remains a member, so other nodes can still fetch data that is stored only
    /// there.
    pub(super) async fn demote(
        &self,
        request: Request<pb::DemoteNodeRequest>,
    ) -> Result<Response<pb::DemoteNodeResponse>, Status> {
        let (core, rpc) = (&self.core, RpcContext::from_request(&self.core, &request));
        let deadline = Instant::now() + rpc.timeout;
        let mut message = request.into_inner();
        let context = rpc.resolve_context(&mut message.context)?;
        let node = NodeId(positive("node", message.node).map_err(|invalid| status::invalid(&invalid))?);
        let view = core.read_ledger(pb::Consistency::Quorum.into(), &rpc).await?.view;
        let member = view.ledger.enrolment(node).filter(|enrolment| !enrolment.removed);
        let Some((incarnation, address)) =
            member.and_then(|enrolment| Some((enrolment.incarnation?, enrolment.address.clone())))
        else {
            let detail = detail!("node-not-found", node);
            return Err(super::refusal_status(RefusalReason::UnknownNode, "node", detail));
        };
        let body = ExternalBody::AddStandby {
            wanted: Some(node),
            above: node,
            incarnation,
            address,
        };
        let command = context.clone().command(body);
        if !view.ledger.is_standby(node) {
            self.check_quorum_without(node)?;
            self.check_log_survives_without(node, deadline).await?;
            let timeout = deadline.saturating_duration_since(Instant::now()) / 2;
            core.personal.check_removal(node, timeout).await?;
            self.drain_and_wait(node, &context, &rpc, deadline).await?;
        }
        let applied = core.write(command, &rpc).await?;
        Ok(Response::new(pb::DemoteNodeResponse {
            applied: Some(portcullis_wire::write::encode_applied(&applied)),
        }))
    }

    /// Returns the voters, and the learner that would take over if `leaving` is the only one.
    fn voters_with_successor(&self, leaving: NodeId) -> Vec<NodeId> {
        let members = self.core.consensus.membership();
        let mut voters = Vec::from_iter(members.borrow().voters.keys().copied().map(NodeId));
        if voters == [leaving] {
            voters.extend(self.core.heartbeats.learner_successor());
        }
        voters
    }

    /// Fails unless a majority of the remaining voters are up.
    fn check_quorum_without(&self, node: NodeId) -> Result<(), Status> {
        let (core, voters) = (&self.core, self.voters_with_successor(node));
        let available = |other| core.heartbeats.is_up(other) && !core.heartbeats.is_send_only(other);
        check_quorum_without(node, &voters, available).map_err(|refusal| status::refused(&refusal))
    }

    /// Fails unless the remaining voters hold the decision log.
    async fn check_log_survives_without(&self, node: NodeId, deadline: Instant) -> Result<(), Status> {
        let core = &self.core;
        let voters = self.voters_with_successor(node).into_iter();
        let remaining_voters = voters.filter(|other| *other != node).map(|other| other.0).collect();
        let timeout = deadline.saturating_duration_since(Instant::now());
        core.consensus
            .check_log_coverage(&remaining_voters, timeout)
            .await
            .map_err(|cause| {
                status::refused(&Refusal::typed(
                    RefusalReason::LogAtRisk,
                    "node",
                    detail!("removal-loses-log", cause),
                ))
            })
    }

    /// Drains a live node and waits until it runs no actors.
    async fn drain_and_wait(
        &self,
        node: NodeId,
        context: &portcullis_wire::context::Context,
        rpc: &RpcContext,
        deadline: Instant,
    ) -> Result<(), Status> {
        let core = &self.core;
        let running_actors = || {
            let view = core.consensus.view();
            let up = view.ledger.node(node).is_some_and(|record| record.up);
            let keys = view
                .ledger
                .placements()
                .filter(|(_, placement)| placement.node == node && placement.live);
            let keys: Vec<String> = keys.map(|(key, _)| key.to_string()).collect();
            if up { keys } else { Vec::new() }
        };
        // During a migration no actors run, whatever the ledger still lists.
        if running_actors().is_empty() || core.consensus.with_ledger(Ledger::needs_migration) {
            return Ok(());
        }
        let mut changes = core.consensus.watch_log_size();
        loop {
            let keys = running_actors();
            if keys.is_empty() {
                return Ok(());
            }
            // The node may have been undrained in the meantime. Draining is idempotent, so each attempt uses a new
            // request id. A reused id would only return the cached result.
            if !core
                .consensus
                .with_ledger(|ledger| ledger.is_excluded_from_placement(node))
            {
                let mut drain = context.clone();
                drain.request = internal_id(RequestId::new(format!("drain-{:032x}", rand::random::<u128>())))?;
                self.core
                    .write(drain.command(ExternalBody::DrainNode { node }), rpc)
                    .await?;
            }
            if !matches!(timeout_at(deadline, changes.changed()).await, Ok(Ok(()))) {
                let detail = format!("{node} still runs {}", keys.join(", "));
                return Err(status::not_applied("DRAINING", &detail, RETRY_DELAY));
            }
        }
    }

    pub(super) async fn transfer_leader(
        &self,
        request: Request<pb::TransferLeaderRequest>,
    ) -> Result<Response<pb::TransferLeaderResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let deadline = Instant::now() + rpc.timeout;
        let mut message = request.into_inner();
        let context = rpc.resolve_context(&mut message.context)?;
        if let LeaderRoute::Remote(channel) = self.route_to_leader(rpc.caller.passed_on)? {
            let request = forwarded_request(message, deadline);
            return ClusterServiceClient::new(channel).transfer_leader(request).await;
        }
        tracing::info!(principal = %context.principal, to = ?message.node, "leadership is handed over on request");
        let (leader, write_pause) = self.hand_over_leadership(message.node.map(NodeId), deadline).await?;
        Ok(Response::new(pb::TransferLeaderResponse {
            leader: leader.0,
            held_us: u64::try_from(write_pause.as_micros()).unwrap_or(u64::MAX),
        }))
    }

    async fn hand_over_leadership(&self, to: Option<NodeId>, deadline: Instant) -> Result<(NodeId, Duration), Status> {
        let core = &self.core;
        let learner = core.heartbeats.learner_successor();
        let Some(to) = to.or_else(|| core.heartbeats.best_successor()).or(learner) else {
            return Err(status::refused(&Refusal::typed(
                RefusalReason::QuorumAtRisk,
                "node",
                detail!("leader-without-successor"),
            )));
        };
        if learner != Some(to) && !core.consensus.membership().borrow().voters.contains_key(&to.0) {
            let detail = detail!("node-not-voter", node = to);
            return Err(super::refusal_status(RefusalReason::UnknownNode, "node", detail));
        }
        let timeout = deadline.saturating_duration_since(Instant::now());
        let write_pause = transfer_leadership(&core.consensus, to, timeout).await;
        write_pause
            .map(|write_pause| (to, write_pause))
            .map_err(|error| change_error_status(&error))
    }

    pub(super) fn route_to_leader(&self, is_forwarded: bool) -> Result<LeaderRoute, Status> {
        let core = &self.core;
        if core.consensus.is_leader() {
            return Ok(LeaderRoute::Local);
        }
        let leader = core.consensus.leadership().borrow().leader;
        let leader_member = leader.and_then(|leader| Some((leader, core.consensus.members().remove(&leader)?)));
        match leader_member.filter(|_| !is_forwarded) {
            Some((leader, member)) => Ok(LeaderRoute::Remote((core.connector)(&member.address, Some(leader)))),
            None => Err(status::not_applied(
                "NO_LEADER",
                "no leader is known right now",
                RETRY_DELAY,
            )),
        }
    }
}

/// Builds a request for the leader that is marked as forwarded.
pub(super) fn forwarded_request<T>(message: T, deadline: Instant) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(deadline.saturating_duration_since(Instant::now()));
    request
        .metadata_mut()
        .insert(FORWARDED_HEADER, tonic::metadata::MetadataValue::from_static("1"));
    request
}

/// Converts a failed membership or leadership change to a gRPC status.
fn change_error_status(error: &ChangeError) -> Status {
    let detail = error.to_string();
    match error {
        ChangeError::NotLeader { .. } => status::not_applied("NO_LEADER", &detail, RETRY_DELAY),
        ChangeError::Refused(_) => status::not_applied("NOT_CHANGED", &detail, RETRY_DELAY),
        ChangeError::Stopped(_) => status::not_applied("NODE_STOPPED", &detail, RETRY_DELAY),
        ChangeError::Deadline { .. } | ChangeError::NotTaken { .. } | ChangeError::Unknown => {
            status::outcome_unknown(&detail)
        }
    }
}
