//! Injects scheduled faults and measures how long it takes for the failed node's work to resume.

use std::collections::BTreeSet;
use std::time::Duration;

use portcullis_domain::drill::DrillVerdict;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::placement::shard_of;
use portcullis_local::cluster::Cluster;
use portcullis_proto::v1 as pb;
use portcullis_wire::drill::encode_verdict;
use tokio::time::Instant;

use super::course::Course;
use super::drill::Drill;
use crate::cli::{FaultKind, FaultSpec};
use crate::simulated_port::{Happened, Nodes, host_of};

/// Maximum time from a fault to the verdict of its drill.
const JUDGED_WITHIN: Duration = Duration::from_secs(60);

pub(super) struct Injected {
    pub(super) node: u64,
    kind: FaultKind,
    at: Instant,
    over: bool,
    /// The running drill; `None` once it has ended or if it could not start.
    drill: Option<Drill>,
    /// The reason that the drill could not start, in which case the fault was injected with a signal.
    pub(super) no_drill: Option<String>,
    /// The node's work at the time of the fault. If `None`, any conclusion counts as recovery.
    owned: Option<Work>,
    /// The first log entry at which a conclusion counts as recovery. Earlier conclusions were already in flight.
    from: Option<u64>,
    pub(super) recovery: Option<Duration>,
}

/// Returns how long the node stays killed or paused.
fn lasts(kind: FaultKind) -> Duration {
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
    course: &Course,
) -> anyhow::Result<Option<Injected>> {
    let Some(leader) = status.leader else { return Ok(None) };
    let node = match spec.kind {
        FaultKind::KillLeader => Some(leader),
        FaultKind::KillLaneHost | FaultKind::PauseLaneHost => course
            .scanning()
            .filter_map(|lane| host_of(lane, status))
            .find(|node| *node != leader),
    };
    let Some(node) = node else { return Ok(None) };
    let owned = (spec.kind != FaultKind::KillLeader).then(|| owned_by(node, status, course));
    let Some(process) = cluster.nodes.get_mut(&node) else {
        return Ok(None);
    };
    let on_record_ms = 2 * JUDGED_WITHIN.as_secs() * u64::from(status.port_speed_permille);
    let drill = Drill::begin(spec, lasts(spec.kind), on_record_ms, process, nodes).await;
    let at = Instant::now();
    match spec.kind {
        // If the drill already made the node exit, `kill` just waits for the process.
        FaultKind::KillLeader | FaultKind::KillLaneHost => process.kill().await?,
        FaultKind::PauseLaneHost if drill.is_ok() => {}
        FaultKind::PauseLaneHost => process.pause(),
    }
    // A killed leader is already dead, so only its successor can commit entries that the other nodes lack. A lane host
    // may still have commands in flight, so its work counts as recovered only after the cluster has detected the
    // failure.
    let from = match spec.kind {
        FaultKind::KillLeader => Some(survivors(nodes.status().await.as_ref().unwrap_or(status), node)),
        FaultKind::KillLaneHost | FaultKind::PauseLaneHost => None,
    };
    Ok(Some(Injected {
        node,
        kind: spec.kind,
        at,
        over: false,
        no_drill: drill.as_ref().err().map(|status| status.message().to_owned()),
        drill: drill.ok(),
        owned,
        from,
        recovery: None,
    }))
}

/// Returns the largest log size among the nodes other than `dead`.
fn survivors(status: &pb::GetStatusResponse, dead: u64) -> u64 {
    status
        .nodes
        .iter()
        .filter(|node| node.id != dead)
        .map(|node| node.log_size)
        .max()
        .unwrap_or(0)
}

/// The inspections on a node's lanes, and its fusion shards.
struct Work {
    on_lanes: BTreeSet<u64>,
    shards: BTreeSet<u32>,
}

impl Work {
    fn has(&self, no: u64) -> bool {
        self.on_lanes.contains(&no) || self.shards.contains(&shard_of(InspectionNo(no)).into())
    }
}

fn owned_by(node: u64, status: &pb::GetStatusResponse, course: &Course) -> Work {
    let on_lanes = course
        .on_lanes()
        .filter(|(no, lane)| {
            // A completed pass depends only on its fusion shard, no longer on the lane.
            !course.is_complete(*no) && host_of(*lane, status) == Some(node)
        })
        .map(|(no, _)| no);
    let shards: BTreeSet<u32> = status
        .placements
        .iter()
        .filter(|placed| placed.node == node && placed.live)
        .filter_map(|placed| match placed.key.as_ref()?.key.as_ref()? {
            pb::actor_key::Key::FusionShard(shard) => Some(*shard),
            _ => None,
        })
        .collect();
    Work {
        on_lanes: on_lanes.collect(),
        shards,
    }
}

impl Injected {
    /// Processes a log event, and records the recovery time at the first conclusion of affected work.
    pub(super) fn notice(&mut self, event: &Happened) {
        match (event.kind.as_str(), self.from) {
            ("node_down" | "node_up", None) => self.from = Some(event.entry),
            ("concluded", Some(from)) if event.entry >= from && self.recovery.is_none() => {
                let owned = |no: &u64| self.owned.as_ref().is_none_or(|owned| owned.has(*no));
                if event.inspections.iter().any(owned) {
                    self.recovery = Some(self.at.elapsed());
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
        if self.over || self.at.elapsed() < lasts(self.kind) {
            return Ok(());
        }
        self.over = true;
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
    pub(super) async fn judge(&mut self, nodes: &Nodes, course: &Course, last: bool) -> Option<String> {
        self.drill.as_ref().filter(|_| self.over)?;
        let is_up = |status: pb::GetStatusResponse| status.nodes.iter().any(|node| node.id == self.node && node.up);
        let back = nodes.status().await.is_ok_and(is_up);
        let (verdict, reason) = match self.recovery {
            _ if course.double_assigned() + course.double_concluded() > 0 => {
                (DrillVerdict::Failed, "a container was assigned or concluded twice")
            }
            Some(_) if back => (
                DrillVerdict::Passed,
                "the node's work went on elsewhere, and it is back",
            ),
            _ if !last && self.at.elapsed() < JUDGED_WITHIN => return None,
            _ if back => (
                DrillVerdict::Inconclusive,
                "none of the node's work was concluded since",
            ),
            _ => (DrillVerdict::Failed, "the node is not back"),
        };
        let ended = self.drill.take()?.end(encode_verdict(verdict), reason, nodes).await;
        let unwritten = ended
            .err()
            .map(|status| format!(" (not in the log: {})", status.message()));
        Some(format!(
            "drill {}: {reason}{}",
            verdict.as_str(),
            unwritten.unwrap_or_default()
        ))
    }

    /// Returns whether the node has been restarted or resumed.
    pub(super) fn is_over(&self) -> bool {
        self.over
    }
}
