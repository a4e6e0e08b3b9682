//! Injects scheduled and requested faults, and measures how long it takes for the failed node's work to resume.

use std::collections::BTreeSet;
use std::time::Duration;

use portcullis_domain::drill::DrillVerdict;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::placement::shard_of;
use portcullis_local::cluster::Cluster;
use portcullis_proto::v1 as pb;
use portcullis_wire::drill::encode_verdict;
use tokio::time::Instant;

use super::drill::Drill;
use super::event_tracker::EventTracker;
use crate::cli::{FaultKind, FaultSpec};
use crate::simulated_port::{Nodes, WatchedEvent, lane_host};

/// Maximum time from a fault to the verdict of its drill.
const VERDICT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a node stays down after a visitor killed it: long enough to see where its lanes went.
const REQUESTED_KILL_DURATION: Duration = Duration::from_secs(15);

pub(super) struct InjectedFault {
    pub(super) node: u64,
    kind: FaultKind,
    injected_at: Instant,
    /// How long the node stays killed or paused.
    duration: Duration,
    healed: bool,
    /// The running drill; `None` once it has ended or if it could not start.
    drill: Option<Drill>,
    /// The reason that the drill could not start, in which case the fault was injected with a signal.
    pub(super) drill_error: Option<String>,
    /// The node's work at the time of the fault. If `None`, any conclusion counts as recovery.
    affected_work: Option<NodeWork>,
    /// The first log entry at which a conclusion counts as recovery. Earlier conclusions were already in flight.
    recovery_from_entry: Option<u64>,
    pub(super) recovery_time: Option<Duration>,
}

/// Returns how long the node stays killed or paused.
fn fault_duration(kind: FaultKind) -> Duration {
    match kind {
        FaultKind::KillLeader | FaultKind::KillLaneHost => Duration::from_secs(5),
        FaultKind::PauseLaneHost => Duration::from_secs(10),
    }
}

/// Injects the fault. Returns `None` if no node is currently a suitable target.
///
/// # Errors
/// Fails if the process cannot be killed.
pub(super) async fn inject(
    spec: FaultSpec,
    cluster: &mut Cluster,
    nodes: &Nodes,
    status: &pb::GetStatusResponse,
    tracker: &EventTracker,
) -> anyhow::Result<Option<InjectedFault>> {
    let Some(leader) = status.leader else { return Ok(None) };
    let node = match spec.kind {
        FaultKind::KillLeader => Some(leader),
        FaultKind::KillLaneHost | FaultKind::PauseLaneHost => tracker
            .scanning_lanes()
            .filter_map(|lane| lane_host(lane, status))
            .find(|node| *node != leader),
    };
    let Some(node) = node else { return Ok(None) };
    let affected_work = (spec.kind != FaultKind::KillLeader).then(|| work_on_node(node, status, tracker));
    let Some(process) = cluster.nodes.get_mut(&node) else {
        return Ok(None);
    };
    // Real seconds times the clock speed in thousandths gives milliseconds on the port's clock.
    let ttl_ms = 2 * VERDICT_TIMEOUT.as_secs() * u64::from(status.port_speed_permille);
    let drill = Drill::begin(spec, fault_duration(spec.kind), ttl_ms, process, nodes).await;
    let injected_at = Instant::now();
    match spec.kind {
        // If the drill already made the node exit, `kill` just waits for the process.
        FaultKind::KillLeader | FaultKind::KillLaneHost => process.kill().await?,
        FaultKind::PauseLaneHost if drill.is_ok() => {}
        FaultKind::PauseLaneHost => process.pause(),
    }
    // A killed leader can no longer commit, so any entry beyond the survivors' current logs comes from the new leader.
    // A node that hosted a lane may still have commands in flight. For such a node, `observe` starts counting only once
    // the cluster has detected the failure.
    let recovery_from_entry = match spec.kind {
        FaultKind::KillLeader => Some(max_survivor_log_size(
            nodes.status().await.as_ref().unwrap_or(status),
            node,
        )),
        FaultKind::KillLaneHost | FaultKind::PauseLaneHost => None,
    };
    Ok(Some(InjectedFault {
        node,
        kind: spec.kind,
        injected_at,
        duration: fault_duration(spec.kind),
        healed: false,
        drill_error: drill.as_ref().err().map(|status| status.message().to_owned()),
        drill: drill.ok(),
        affected_work,
        recovery_from_entry,
        recovery_time: None,
    }))
}

/// Kills a node if the running drill is a visitor's request to do so.
///
/// # Errors
/// Fails if the process cannot be killed.
pub(super) async fn kill_on_request(
    cluster: &mut Cluster,
    nodes: &Nodes,
    status: &pb::GetStatusResponse,
    tracker: &EventTracker,
) -> anyhow::Result<Option<InjectedFault>> {
    let Some((drill, node)) = status.drill.as_ref().and_then(Drill::from_kill_request) else {
        return Ok(None);
    };
    let Some(process) = cluster.nodes.get_mut(&node).filter(|process| process.pid().is_some()) else {
        // If this write fails, the drill expires.
        let _ = drill
            .end(pb::DrillVerdict::Aborted, "the node is not running", nodes)
            .await;
        return Ok(None);
    };
    process.kill().await?;
    Ok(Some(InjectedFault {
        node,
        kind: FaultKind::KillLaneHost,
        injected_at: Instant::now(),
        duration: REQUESTED_KILL_DURATION,
        healed: false,
        drill: Some(drill),
        drill_error: None,
        affected_work: Some(work_on_node(node, status, tracker)),
        recovery_from_entry: None,
        recovery_time: None,
    }))
}

/// Returns the largest log size among the nodes other than `killed_node`.
fn max_survivor_log_size(status: &pb::GetStatusResponse, killed_node: u64) -> u64 {
    status
        .nodes
        .iter()
        .filter(|node| node.id != killed_node)
        .map(|node| node.log_size)
        .max()
        .unwrap_or(0)
}

/// The work that depends on a node: the inspections on its lanes, and the fusion shards that it hosts. Each fusion
/// shard combines the evidence of a subset of inspections into conclusions.
struct NodeWork {
    on_lanes: BTreeSet<u64>,
    shards: BTreeSet<u32>,
}

impl NodeWork {
    fn contains(&self, inspection: u64) -> bool {
        self.on_lanes.contains(&inspection) || self.shards.contains(&shard_of(InspectionNo(inspection)).into())
    }
}

fn work_on_node(node: u64, status: &pb::GetStatusResponse, tracker: &EventTracker) -> NodeWork {
    let on_lanes = tracker
        .assignments()
        .filter(|(inspection, lane)| {
            // A completed pass depends only on its fusion shard, no longer on the lane.
            !tracker.has_complete_evidence(*inspection) && lane_host(*lane, status) == Some(node)
        })
        .map(|(inspection, _)| inspection);
    let shards: BTreeSet<u32> = status
        .placements
        .iter()
        .filter(|placement| placement.node == node && placement.live)
        .filter_map(|placement| match placement.key.as_ref()?.key.as_ref()? {
            pb::actor_key::Key::FusionShard(shard) => Some(*shard),
            _ => None,
        })
        .collect();
    NodeWork {
        on_lanes: on_lanes.collect(),
        shards,
    }
}

impl InjectedFault {
    /// Processes a log event, and records the recovery time at the first conclusion of affected work.
    pub(super) fn observe(&mut self, event: &WatchedEvent) {
        match (event.kind.as_str(), self.recovery_from_entry) {
            ("node_down" | "node_up", None) => self.recovery_from_entry = Some(event.entry),
            ("concluded", Some(from)) if event.entry >= from && self.recovery_time.is_none() => {
                let affected = |inspection: &u64| {
                    self.affected_work
                        .as_ref()
                        .is_none_or(|affected| affected.contains(*inspection))
                };
                if event.inspections.iter().any(affected) {
                    self.recovery_time = Some(self.injected_at.elapsed());
                }
            }
            _ => {}
        }
    }

    /// Restarts or resumes the node once the fault's duration has elapsed.
    ///
    /// # Errors
    /// Fails if the node's process cannot be started.
    pub(super) fn heal_when_due(&mut self, cluster: &mut Cluster) -> anyhow::Result<()> {
        if self.healed || self.injected_at.elapsed() < self.duration {
            return Ok(());
        }
        self.healed = true;
        if let Some(process) = cluster.nodes.get_mut(&self.node) {
            match self.kind {
                FaultKind::KillLeader | FaultKind::KillLaneHost => process.start()?,
                FaultKind::PauseLaneHost => process.resume(),
            }
        }
        Ok(())
    }

    /// Ends the drill of a healed fault once the verdict is known or `VERDICT_TIMEOUT` has elapsed, or immediately if
    /// `force` is set. Returns a message with the verdict.
    pub(super) async fn try_end_drill(&mut self, nodes: &Nodes, tracker: &EventTracker, force: bool) -> Option<String> {
        self.drill.as_ref().filter(|_| self.healed)?;
        let is_up = |status: pb::GetStatusResponse| status.nodes.iter().any(|node| node.id == self.node && node.up);
        let rejoined = nodes.status().await.is_ok_and(is_up);
        let (verdict, reason) = match self.recovery_time {
            _ if tracker.double_assigned() + tracker.double_concluded() > 0 => {
                (DrillVerdict::Failed, "a container was assigned or concluded twice")
            }
            Some(_) if rejoined => (
                DrillVerdict::Passed,
                "the node's work went on elsewhere, and it is back",
            ),
            _ if !force && self.injected_at.elapsed() < VERDICT_TIMEOUT => return None,
            _ if rejoined => (
                DrillVerdict::Inconclusive,
                "none of the node's work was concluded since",
            ),
            _ => (DrillVerdict::Failed, "the node is not back"),
        };
        let ended = self.drill.take()?.end(encode_verdict(verdict), reason, nodes).await;
        let write_error = ended
            .err()
            .map(|status| format!(" (not in the log: {})", status.message()));
        Some(format!(
            "drill {}: {reason}{}",
            verdict.as_str(),
            write_error.unwrap_or_default()
        ))
    }

    /// Returns whether the node has been restarted or resumed.
    pub(super) fn is_healed(&self) -> bool {
        self.healed
    }
}
