//! The cluster service: cluster and node status, diagnostics and membership operations for SREs.

use std::collections::BTreeMap;
use std::sync::Arc;

use portcullis_actors::block_in_place;
use portcullis_consensus::{CommitStages, Consistency, StageTime};
use portcullis_domain::id::{BootId, NodeId, Timestamp};
use portcullis_domain::inspection::Stage;
use portcullis_domain::placement::{ActorKey, NodeRecord};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::cluster_service_server::ClusterService;
use portcullis_wire::audience::Audience;
use portcullis_wire::cluster::{encode_placement, encode_standby_lag};
use portcullis_wire::upgrade::encode_upgrade;
use portcullis_wire::vocabulary::encode_stage;
use portcullis_wire::write::encode_applied;
use portcullis_wire::{InvalidField, status};
use tonic::{Request, Response, Status};

use super::{Core, GrpcServices, RpcContext};
use crate::backup::current_state;
use crate::link::HostSlot;
use crate::telemetry::{metric, recent};

#[portcullis_macros::grpc_service]
impl ClusterService for GrpcServices {
    /// Writes this node's state to disk, so that its data directory can be backed up while it runs.
    async fn write_state(
        &self,
        request: Request<pb::WriteStateRequest>,
    ) -> Result<Response<pb::WriteStateResponse>, Status> {
        let consensus = &self.core.consensus;
        let pb::WriteStateRequest {
            node: requested_node,
            position,
            changes_only,
        } = request.into_inner();
        let local_node = consensus.node();
        if requested_node != local_node {
            let detail = format!(
                "this is {}, not {}; send the request to that node",
                NodeId(local_node),
                NodeId(requested_node)
            );
            return Err(status::invalid(&InvalidField::new("node", detail)));
        }
        let position = match position {
            0 => consensus.status().applied.unwrap_or(0),
            requested => requested,
        };
        let data_dir = self.core.config.node.data_dir.clone();
        let write = tokio::spawn(current_state::write(
            consensus.clone(),
            data_dir,
            position,
            changes_only,
        ));
        // Respond before the RPC times out. The write continues in the background.
        let written = match tokio::time::timeout(self.core.config.limits.call / 2, write).await {
            Ok(Ok(Ok(written))) => written,
            Ok(Ok(Err(error))) => return Err(status::internal(&format!("{error:#}"))),
            Ok(Err(panic)) => return Err(status::internal(&panic.to_string())),
            Err(_) => false,
        };
        Ok(Response::new(pb::WriteStateResponse { position, written }))
    }

    async fn get_status(
        &self,
        request: Request<pb::GetStatusRequest>,
    ) -> Result<Response<pb::GetStatusResponse>, Status> {
        let core = &self.core;
        let status = core.consensus.status();
        let view = core.consensus.view();
        let ledger = &view.ledger;

        let mut stages: BTreeMap<i32, u64> = BTreeMap::new();
        let is_customs = core.reader(&RpcContext::from_request(core, &request).caller).audience() == Audience::Customs;
        let (mut awaiting_analyst, now) = (0, core.now(ledger));
        block_in_place(|| {
            let inspections = ledger.inspections_from(portcullis_domain::id::InspectionNo(0));
            for inspection in inspections.filter(|inspection| !inspection.is_disclosed_exercise()) {
                let is_stopped = is_customs && matches!(inspection.stage, Stage::UnderReview | Stage::Held);
                if inspection.equipment.is_placeholder() && !is_stopped {
                    continue;
                }
                awaiting_analyst += u64::from(is_stopped && !ledger.awaits_officer(inspection, now));
                *stages
                    .entry(i32::from(encode_stage(ledger.stage_for_clients(inspection.stage))))
                    .or_default() += 1;
            }
        });
        if ledger.closed_count() > 0 {
            stages.insert(encode_stage(Stage::Departed).into(), ledger.closed_count());
        }
        let mut members: BTreeMap<NodeId, String> = status
            .voters
            .iter()
            .chain(&status.learners)
            .map(|(node, member)| (NodeId(*node), member.address.clone()))
            .collect();
        if members.is_empty() {
            members.extend(
                core.config
                    .cluster
                    .peers
                    .iter()
                    .map(|peer| (peer.id, peer.address.to_string())),
            );
        }
        let nodes = members
            .iter()
            .map(|(node, address)| self.node.describe_node(*node, address, &status));
        let has_quorum = *core.heartbeats.quorum().borrow();
        // A removed lane needs no actor, but its placement stays in the ledger to preserve its epoch.
        let is_needed = |key: &ActorKey| !matches!(key, ActorKey::Lane(lane) if ledger.lane(*lane).is_none());
        let needed = ledger.placements().filter(|(key, _)| is_needed(key));
        let placements = needed.map(|(key, placement)| {
            let mut placement = encode_placement(key, placement);
            // No node runs actors without a quorum.
            placement.live &= has_quorum;
            placement
        });
        Ok(Response::new(pb::GetStatusResponse {
            cluster_id: core.cluster.to_string(),
            cluster_version: ledger.version(),
            leader: status.leader.filter(|_| has_quorum),
            answering_node: core.config.node.id.0,
            role: parse_role(&status.role).into(),
            nodes: nodes.collect(),
            placements: placements.collect(),
            fenced_commands: ledger.fenced_command_count(),
            active_policy: ledger
                .policy()
                .map(|(_, policy)| portcullis_wire::cluster::encode_policy_name(policy)),
            stages: stages
                .into_iter()
                .map(|(stage, count)| pb::StageCount { stage, count })
                .collect(),
            port_time_ms: core.port_time.now().0,
            port_speed_permille: speed_permille(core.port_time.rate.speed),
            read_point: Some(self.core.read_point(&view, Consistency::Local)),
            has_quorum,
            awaiting_analyst,
            frozen: ledger.is_frozen(),
            observe_only_lanes: ledger.rollout().observing.keys().map(|lane| lane.0).collect(),
            // The drift monitoring charts that are in alarm.
            adrift: portcullis_wire::drift::encode_drifting_charts(ledger),
            upgrade: Some(encode_upgrade(ledger, members.into_keys())),
            time_zone: core.config.time_zone.clone(),
            drill: ledger
                .drill(self.core.now(ledger))
                .map(portcullis_wire::drill::encode_drill),
        }))
    }

    async fn get_node_status(
        &self,
        _: Request<pb::GetNodeStatusRequest>,
    ) -> Result<Response<pb::GetNodeStatusResponse>, Status> {
        Ok(Response::new(self.node.node_status()))
    }

    async fn get_diagnostics(
        &self,
        _: Request<pb::GetDiagnosticsRequest>,
    ) -> Result<Response<pb::GetDiagnosticsResponse>, Status> {
        let configuration = portcullis_config::to_toml(&self.core.config);
        Ok(Response::new(pb::GetDiagnosticsResponse {
            status: Some(self.node.node_status()),
            configuration: recent::redact_person_names(&configuration),
            // The node's metrics.
            figures: block_in_place(|| metric::render(&self.metrics.collect(), metric::TextFormat::OpenMetrics)),
            log: recent::lines(),
        }))
    }

    async fn init_cluster(
        &self,
        request: Request<pb::InitClusterRequest>,
    ) -> Result<Response<pb::InitClusterResponse>, Status> {
        self.members.bootstrap(request).await
    }

    async fn drain_node(
        &self,
        request: Request<pb::DrainNodeRequest>,
    ) -> Result<Response<pb::DrainNodeResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let applied = self.members.drain(&rpc, request.context, request.node, true).await?;
        Ok(Response::new(pb::DrainNodeResponse {
            applied: Some(encode_applied(&applied)),
        }))
    }

    async fn undrain_node(
        &self,
        request: Request<pb::UndrainNodeRequest>,
    ) -> Result<Response<pb::UndrainNodeResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let applied = self.members.drain(&rpc, request.context, request.node, false).await?;
        Ok(Response::new(pb::UndrainNodeResponse {
            applied: Some(encode_applied(&applied)),
        }))
    }

    async fn demote_node(
        &self,
        request: Request<pb::DemoteNodeRequest>,
    ) -> Result<Response<pb::DemoteNodeResponse>, Status> {
        self.members.demote(request).await
    }

    async fn remove_node(
        &self,
        request: Request<pb::RemoveNodeRequest>,
    ) -> Result<Response<pb::RemoveNodeResponse>, Status> {
        self.members.remove(request).await
    }

    async fn transfer_leader(
        &self,
        request: Request<pb::TransferLeaderRequest>,
    ) -> Result<Response<pb::TransferLeaderResponse>, Status> {
        self.members.transfer_leader(request).await
    }

    async fn finish_upgrade(
        &self,
        request: Request<pb::FinishUpgradeRequest>,
    ) -> Result<Response<pb::FinishUpgradeResponse>, Status> {
        self.members.finish_upgrade(request).await
    }
}

fn encode_stages(stages: &CommitStages) -> pb::CommitStages {
    let time = |stage: StageTime| {
        Some(pb::StageTime {
            count: stage.count,
            total_us: u64::try_from(stage.total.as_micros()).unwrap_or(u64::MAX),
        })
    };
    pb::CommitStages {
        queue: time(stages.queue),
        // Replication to a quorum.
        agree: time(stages.agree),
        apply: time(stages.apply),
        answer: time(stages.answer),
    }
}

/// The local node's state needed to serve status requests.
pub(super) struct LocalNode {
    pub(super) core: Arc<Core>,
    pub(super) address: String,
    pub(super) host: HostSlot,
    pub(super) started: tokio::time::Instant,
}

impl LocalNode {
    fn node_status(&self) -> pb::GetNodeStatusResponse {
        let core = &self.core;
        let status = core.consensus.status();
        let view = core.consensus.view();
        let local_id = core.config.node.id;
        let address = self.address.clone();
        let running = self
            .host
            .load()
            .as_ref()
            .map(|host| host.running_actors())
            .unwrap_or_default();
        pb::GetNodeStatusResponse {
            cluster_id: core.cluster.to_string(),
            node: Some(self.describe_node(local_id, &address, &status)),
            leader: status.leader,
            running: running
                .iter()
                .filter_map(|(key, _)| Some(encode_placement(key, view.ledger.placement(key)?)))
                .collect(),
            port_time_ms: core.port_time.now().0,
            program_version: env!("CARGO_PKG_VERSION").to_owned(),
            uptime_ms: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
            has_quorum: *core.heartbeats.quorum().borrow(),
            commit_stages: Some(encode_stages(&core.consensus.commit_stages())),
            indexed: status.indexed,
            missing_bundle: status.missing_bundle,
        }
    }

    /// Builds a node's status from its ledger record and last heartbeat.
    fn describe_node(&self, id: NodeId, address: &str, status: &portcullis_consensus::Status) -> pb::Node {
        let core = &self.core;
        let view = core.consensus.view();
        let is_local = id == core.config.node.id;
        let received = core.heartbeats.last_received(id).filter(|_| !is_local);
        let heartbeat = if is_local {
            Some(core.heartbeats.local_heartbeat())
        } else {
            received.as_ref().map(|received| received.heartbeat.clone())
        };
        // A node that never came up has no record yet.
        let mut record = view.ledger.node(id).cloned().unwrap_or(NodeRecord {
            boot: heartbeat.as_ref().map_or(BootId(0), |heartbeat| heartbeat.boot),
            up: false,
            capacity: 0,
            version: 0,
            since: Timestamp::ZERO,
        });
        if view.ledger.needs_migration() {
            // The ledger tracks no processes until the actors run.
            record.boot = heartbeat.as_ref().map_or(record.boot, |heartbeat| heartbeat.boot);
            record.up = core.heartbeats.is_up(id);
        }
        let mut node = portcullis_wire::cluster::encode_node(id, &record, heartbeat.as_ref());
        node.address = address.to_owned();
        if is_local || record.up {
            node.building_indexes = core.heartbeats.building_indexes(id);
        }
        let current_address = core.consensus.resolve_address(id.0, address.to_owned());
        // `found_at` is the address at which the member is actually reached, if that differs from its registered
        // address. It is omitted for a member that is down.
        if !is_local && current_address != address && record.up {
            node.found_at = current_address;
        }
        if let Some(enrolment) = view.ledger.enrolment(id) {
            node.drained = enrolment.drained;
            node.leaving = enrolment.removed;
        }
        node.voter = status.voters.contains_key(&id.0);
        node.standby = view
            .ledger
            .is_standby(id)
            .then(|| encode_standby_lag(core.heartbeats.standby_lag(id)));
        view.ledger.zone(id).clone_into(&mut node.zone);
        // Without a quorum the ledger cannot record node failures, so use heartbeats.
        let has_quorum = *core.heartbeats.quorum().borrow();
        if !has_quorum {
            node.up = core.heartbeats.is_responding(id);
        }
        if is_local {
            // The local health is known even while the ledger still records this node's previous process.
            node.not_ready = heartbeat
                .as_ref()
                .map(|own| own.health.not_ready.clone())
                .unwrap_or_default();
        }
        node.role = if is_local {
            parse_role(&status.role)
        } else if status.leader == Some(id.0) && has_quorum {
            pb::NodeRole::Leader
        } else if node.voter {
            pb::NodeRole::Follower
        } else {
            pb::NodeRole::Learner
        }
        .into();
        node.heartbeat_age_ms = received
            .as_ref()
            .map(|received| u64::try_from(received.at.elapsed().as_millis()).unwrap_or(u64::MAX));
        node.clock_offset_ms = core.heartbeats.clock_offset_ms(id);
        node.clock_error_ms = core.heartbeats.clock_error_ms(id);
        node
    }
}

fn parse_role(text: &str) -> pb::NodeRole {
    match text {
        "Leader" => pb::NodeRole::Leader,
        "Follower" => pb::NodeRole::Follower,
        "Candidate" => pb::NodeRole::Candidate,
        "Learner" => pb::NodeRole::Learner,
        _ => pb::NodeRole::Stopped,
    }
}

fn speed_permille(speed: f64) -> u32 {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a speed lies between 0 and 10,000"
    )]
    let permille = (speed * 1000.0).round() as u32;
    permille
}
