//! The placement actor, which runs on the leader. Assigns the other actors to nodes and declares unresponsive nodes
//! down.
//!
//! All its commands are compare-and-set, so it is harmless if two instances overlap during a leadership change.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::id::{BootId, CommandNo, InspectionNo, LaneId, NodeId};
use portcullis_domain::outcome::{Outcome, Refusal};
use portcullis_domain::placement::{ActorKey, EligibleNode, FUSION_SHARDS, NodeRecord, PlaceableActor, plan_moves};
use portcullis_domain::version::Version;
use portcullis_ledger::Ledger;
use tokio::time::Instant;
use tracing::{debug, warn};

use crate::liveness::Liveness;
use crate::runner::{ActorBehaviour, ActorContext, ExitReason};
use crate::services::ProposeError;

/// First placements and rebalancing wait until the set of nodes has been stable for this long, so that nodes that start
/// together share the actors from the beginning.
const MEMBERSHIP_SETTLE_TIME: Duration = Duration::from_millis(500);
/// Minimum time between rounds of rebalancing, which moves actors whose node is still alive.
const REBALANCE_INTERVAL: Duration = Duration::from_secs(1);
const PROPOSALS_IN_FLIGHT_MAX: usize = 256;
/// Delay before planning again after a refused proposal.
const REPLAN_DELAY: Duration = Duration::from_millis(50);
/// Minimum delay before retrying a proposal that returned no outcome.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The result of one of the placement actor's proposals.
#[derive(Debug)]
pub(crate) struct PlacementMessage {
    subject: ProposalSubject,
    /// The command's number if it was applied. The local replica may not have reached it yet.
    applied_as: Option<CommandNo>,
}

/// The target of a proposal. At most one proposal per subject is in flight.
#[derive(Debug, Clone, PartialEq, Eq)]
enum ProposalSubject {
    Actor(ActorKey),
    NodeDown(NodeId, BootId),
}

/// Keeps every actor placed on a live node. Lives for one leadership term, and proposes nothing without a quorum.
pub(crate) struct PlacementActor {
    context: ActorContext<Self>,
    liveness: Arc<Mutex<Liveness>>,
    /// Proposals not yet visible in the local replica, each with its command number once applied.
    in_flight: Vec<(ProposalSubject, Option<CommandNo>)>,
    /// The processes that were available for placement at the last check.
    nodes: Vec<(NodeId, BootId)>,
    nodes_changed_at: Instant,
    last_rebalance: Instant,
}

impl ActorBehaviour for PlacementActor {
    type Message = PlacementMessage;
    type CommandTag = ();
    type Args = Arc<Mutex<Liveness>>;

    fn start(context: ActorContext<Self>, liveness: Arc<Mutex<Liveness>>) -> Self {
        let now = Instant::now();
        liveness
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .reset_timeouts(now);
        Self {
            context,
            liveness,
            in_flight: Vec::new(),
            nodes: Vec::new(),
            nodes_changed_at: now,
            last_rebalance: now,
        }
    }

    fn context(&mut self) -> &mut ActorContext<Self> {
        &mut self.context
    }

    fn on_wake(&mut self, _: BTreeSet<InspectionNo>) -> Result<(), ExitReason> {
        self.reconcile();
        Ok(())
    }

    fn on_message(&mut self, message: PlacementMessage) -> Result<(), ExitReason> {
        self.in_flight.retain(|(subject, _)| *subject != message.subject);
        if message.applied_as.is_some() {
            self.in_flight.push((message.subject, message.applied_as));
        }
        self.reconcile();
        Ok(())
    }

    fn on_refusal(&mut self, (): (), _: Refusal) -> Result<(), ExitReason> {
        Ok(())
    }
}

impl PlacementActor {
    fn reconcile(&mut self) {
        let ledger = self.context.ledger();
        // Without a quorum every proposal would fail and add a line to the node's log.
        if ledger.cluster().is_none() || !self.context.services.quorum.has_quorum() {
            return;
        }
        self.in_flight
            .retain(|(_, applied)| applied.is_none_or(|applied| applied > ledger.last_command_no()));
        let now = Instant::now();
        let live_nodes = self.check_nodes(&ledger, now);
        let nodes: Vec<(NodeId, BootId)> = live_nodes
            .iter()
            .map(|live_node| (live_node.node, live_node.boot))
            .collect();
        if nodes != self.nodes {
            self.nodes = nodes;
            self.nodes_changed_at = now;
        }
        self.place(&ledger, &live_nodes, now);
    }

    /// Declares down the nodes whose heartbeats have timed out, and returns the remaining nodes that are up. The result
    /// includes suspect nodes (silent, but not timed out yet) and excludes standby nodes.
    fn check_nodes(&mut self, ledger: &Ledger, now: Instant) -> Vec<EligibleNode> {
        let identity = self.context.config.identity;
        let mut overdue = Vec::new();
        let mut live_nodes = Vec::new();
        {
            let mut liveness = self.liveness.lock().unwrap_or_else(PoisonError::into_inner);
            let up = ledger.nodes().filter(|(_, record)| record.up);
            liveness.tick(now, up.map(|(node, record)| (node, record.boot)));
            for (node, record) in ledger.nodes().filter(|(_, record)| record.up) {
                let is_local = (node, record.boot) == (identity.node, identity.boot);
                if !is_local && liveness.is_overdue(node, record.boot, now) {
                    overdue.push((node, record.boot));
                } else if let Some(eligible) = eligible_node(ledger, node, record) {
                    let suspect = !is_local && liveness.is_suspect(node, record.boot, now);
                    live_nodes.push(EligibleNode { suspect, ..eligible });
                }
            }
        }
        for (node, boot) in overdue {
            // `mutant!` marks a deliberate bug that runs only in mutation tests.
            portcullis_domain::mutant!(NeverDown, continue);
            let subject = ProposalSubject::NodeDown(node, boot);
            if self.may_propose(&subject) {
                warn!(%node, %boot, "node is unresponsive, declaring it down");
                self.propose(subject, ClusterCommand::NodeDown { node, boot });
            }
        }
        live_nodes
    }

    /// Proposes the planner's moves. An actor that has lost its node moves immediately; first placements and
    /// rebalancing are delayed.
    fn place(&mut self, ledger: &Ledger, live_nodes: &[EligibleNode], now: Instant) {
        let actors = actors_to_place(ledger);
        let settled = now.saturating_duration_since(self.nodes_changed_at) >= MEMBERSHIP_SETTLE_TIME;
        let may_rebalance = settled && now.saturating_duration_since(self.last_rebalance) >= REBALANCE_INTERVAL;
        for planned_move in plan_moves(&actors, live_nodes) {
            let actor = actors.iter().find(|actor| actor.key == planned_move.key);
            let has_live_owner = |actor: &PlaceableActor| {
                let current_placement = actor.now;
                current_placement.is_some_and(|placement| {
                    placement.live
                        && live_nodes
                            .iter()
                            .any(|live_node| (live_node.node, live_node.boot) == (placement.node, placement.boot))
                })
            };
            let is_rebalance = actor.is_some_and(has_live_owner);
            let never_placed = actor.is_some_and(|actor| actor.now.is_none());
            if (is_rebalance && !may_rebalance) || (never_placed && !settled) {
                continue;
            }
            let subject = ProposalSubject::Actor(planned_move.key.clone());
            if !self.may_propose(&subject) {
                continue;
            }
            debug!(
                key = %planned_move.key,
                node = %planned_move.node,
                expect = planned_move.expect.0,
                voluntary = is_rebalance,
                "placing actor"
            );
            let (key, expected_epoch, node, boot) = (
                planned_move.key,
                planned_move.expect,
                planned_move.node,
                planned_move.boot,
            );
            // Rebalancing must not abort a pass that has started since this plan was made, so it uses `HandOver`
            // instead of `Place`.
            let command = if is_rebalance {
                ClusterCommand::HandOver {
                    key,
                    expect: expected_epoch,
                    node,
                    boot,
                }
            } else {
                ClusterCommand::Place {
                    key,
                    expect: expected_epoch,
                    node,
                    boot,
                }
            };
            self.propose(subject, command);
            if is_rebalance {
                self.last_rebalance = now;
            }
        }
    }

    fn may_propose(&self, subject: &ProposalSubject) -> bool {
        self.in_flight.len() < PROPOSALS_IN_FLIGHT_MAX && !self.in_flight.iter().any(|(pending, _)| pending == subject)
    }

    fn propose(&mut self, subject: ProposalSubject, command: ClusterCommand) {
        self.in_flight.push((subject.clone(), None));
        let proposer = Arc::clone(&self.context.services.proposer);
        self.context.spawn_task(async move {
            let result = proposer.propose(CommandBody::Cluster(command), String::new()).await;
            let applied = match result {
                Ok(Outcome::Applied(applied)) => Some(applied.number),
                Ok(Outcome::Refused(refusal)) => {
                    debug!(about = ?subject, %refusal, "cluster command refused");
                    // The plan was based on outdated state. The next reconciliation plans again.
                    tokio::time::sleep(REPLAN_DELAY).await;
                    None
                }
                Err(error) => {
                    debug!(about = ?subject, %error, "cluster command has no outcome");
                    let delay = match error {
                        ProposeError::NotApplied { retry_after, .. } => retry_after,
                        _ => Duration::ZERO,
                    };
                    tokio::time::sleep(delay.max(MIN_RETRY_DELAY)).await;
                    None
                }
            };
            PlacementMessage {
                subject,
                applied_as: applied,
            }
        });
    }
}

/// Returns the planner's record of a node, unless it is down or a standby.
fn eligible_node(ledger: &Ledger, node: NodeId, record: &NodeRecord) -> Option<EligibleNode> {
    (record.up && !ledger.is_standby(node)).then(|| EligibleNode {
        node,
        boot: record.boot,
        capacity: if ledger.is_excluded_from_placement(node) {
            0
        } else {
            record.capacity
        },
        suspect: false,
    })
}

/// Returns the lanes that the leader will move next, once they are idle.
pub(crate) fn lanes_to_move(ledger: &Ledger) -> Vec<LaneId> {
    // Until then, the leader may run an older binary with another planner.
    if ledger.version() < Version::V8.number() {
        return Vec::new();
    }
    let nodes = ledger
        .nodes()
        .filter_map(|(node, record)| eligible_node(ledger, node, record));
    let lanes = ledger
        .lanes()
        .map(|(id, lane)| placeable(ledger, ActorKey::Lane(id), lane.spec.nodes.clone(), false));
    let moves = plan_moves(&Vec::from_iter(lanes), &Vec::from_iter(nodes));
    Vec::from_iter(moves.into_iter().filter_map(|planned_move| match planned_move.key {
        ActorKey::Lane(lane) => Some(lane),
        _ => None,
    }))
}

fn placeable(ledger: &Ledger, key: ActorKey, prefers: Vec<NodeId>, busy: bool) -> PlaceableActor {
    PlaceableActor {
        now: ledger.placement(&key).copied(),
        key,
        prefers,
        busy,
    }
}

/// Returns all actors that need a placement, as the planner's [`PlaceableActor`] records.
fn actors_to_place(ledger: &Ledger) -> Vec<PlaceableActor> {
    let lanes = ledger
        .lanes()
        .map(|(id, lane)| placeable(ledger, ActorKey::Lane(id), lane.spec.nodes.clone(), lane.is_busy()));
    let shards = (0..FUSION_SHARDS).map(|shard| placeable(ledger, ActorKey::Fusion(shard), Vec::new(), false));
    let schedulers = ledger
        .terminals()
        .into_iter()
        .map(|terminal| placeable(ledger, ActorKey::Scheduler(terminal), Vec::new(), false));
    lanes.chain(shards).chain(schedulers).collect()
}
