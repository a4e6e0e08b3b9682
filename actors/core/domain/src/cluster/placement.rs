//! Actor placement: actor keys, the placements recorded in the ledger, and the planner that assigns actors to nodes.

use std::fmt;

use crate::base::codec::{Canonical, canonical};
use crate::base::id::{BootId, Epoch, LaneId, NodeId, TerminalId, Timestamp};

/// The number of fusion shards, fixed for the life of a cluster.
pub const FUSION_SHARDS: u8 = 64;

/// Identifies an actor whose placement is recorded in the ledger.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ActorKey {
    /// Runs the passes of a lane.
    Lane(LaneId),
    /// Scores the manifests and computes the verdicts of the inspections whose number modulo `FUSION_SHARDS` equals
    /// this shard.
    Fusion(u8),
    /// Assigns the containers of a terminal to its lanes.
    Scheduler(TerminalId),
    /// Places the other actors. Runs on the leader.
    Placement,
}

canonical!(enum ActorKey { 1 => Lane(id), 2 => Fusion(shard), 3 => Scheduler(terminal), 4 => Placement });

impl fmt::Display for ActorKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lane(id) => write!(f, "lane/{}", id.0),
            Self::Fusion(shard) => write!(f, "fusion/{shard}"),
            Self::Scheduler(terminal) => write!(f, "scheduler/{terminal}"),
            Self::Placement => f.write_str("placement"),
        }
    }
}

/// Returns the fusion shard responsible for an inspection.
pub fn shard_of(inspection: crate::base::id::InspectionNo) -> u8 {
    u8::try_from(inspection.0 % u64::from(FUSION_SHARDS)).unwrap_or(0)
}

/// The ledger's record of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeRecord {
    /// The boot id of the most recently registered process.
    pub boot: BootId,
    /// Whether the leader considers the node up.
    pub up: bool,
    /// Relative capacity for actors. A node with capacity 0 runs none.
    pub capacity: u32,
    /// The highest cluster version that the node supports.
    pub version: u32,
    /// The time at which the node last came up or went down.
    pub since: Timestamp,
}

canonical!(struct NodeRecord { boot, up, capacity, version, since });

/// The assignment of an actor to a node's process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Placement {
    /// The node.
    pub node: NodeId,
    /// The boot id of the node's process.
    pub boot: BootId,
    /// The version of this placement.
    pub epoch: Epoch,
    /// False once the process has been declared down. The actor does not run until it is placed again.
    pub live: bool,
}

canonical!(struct Placement { node, boot, epoch, live });

/// A node that can run actors: it is marked as up in the ledger, and its heartbeats have been received.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EligibleNode {
    /// The node.
    pub node: NodeId,
    /// The boot id of the node's process.
    pub boot: BootId,
    /// Relative capacity.
    pub capacity: u32,
    /// The node has missed heartbeats and may be down. It retains its actors but receives no new ones.
    pub suspect: bool,
}

/// The planner's input for one actor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlaceableActor {
    /// The actor's key.
    pub key: ActorKey,
    /// The current placement, if any.
    pub now: Option<Placement>,
    /// Preferred nodes. Ignored if empty or if none of them is eligible.
    pub prefers: Vec<NodeId>,
    /// The actor has work in progress that a move would abort.
    pub busy: bool,
}

/// A placement to propose.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    /// The actor to move.
    pub key: ActorKey,
    /// The actor's epoch at planning time, used as a compare-and-swap guard.
    pub expect: Epoch,
    /// The target node.
    pub node: NodeId,
    /// The boot id of the target process.
    pub boot: BootId,
}

/// Plans the moves from the current placement towards the desired one. This is a pure function, so every leader
/// computes the same plan.
///
/// Actors without a live placement are placed immediately, by rendezvous hashing with bounded load, so losing a node
/// moves only that node's actors.
///
/// An actor's *home* is the node that it would get if all actors were placed afresh. A running actor moves only to its
/// home, and only if that evens out the load or meets its preference, so a node that returns gets its former actors
/// back. For each kind of actor, one call moves at most a tenth of the running actors, or two if that is more. Busy
/// actors never move. Suspect nodes neither gain nor lose actors.
pub fn plan_moves(actors: &[PlaceableActor], nodes: &[EligibleNode]) -> Vec<Move> {
    let mut moves = Vec::new();
    for is_of_kind in [is_lane as fn(&ActorKey) -> bool, is_fusion, is_scheduler] {
        let group: Vec<&PlaceableActor> = actors.iter().filter(|actor| is_of_kind(&actor.key)).collect();
        plan_moves_for_kind(&group, nodes, &mut moves);
    }
    moves
}

fn is_lane(key: &ActorKey) -> bool {
    matches!(key, ActorKey::Lane(_))
}

fn is_fusion(key: &ActorKey) -> bool {
    matches!(key, ActorKey::Fusion(_))
}

fn is_scheduler(key: &ActorKey) -> bool {
    matches!(key, ActorKey::Scheduler(_))
}

/// The number of actors of one kind on each node. Nodes are identified by their index in `nodes`.
struct Loads<'a> {
    nodes: &'a [EligibleNode],
    counts: Vec<u64>,
    actor_count: u64,
    total_capacity: u64,
}

impl<'a> Loads<'a> {
    fn empty(nodes: &'a [EligibleNode], actor_count: usize) -> Self {
        Self {
            nodes,
            counts: vec![0; nodes.len()],
            actor_count: actor_count as u64,
            total_capacity: nodes.iter().map(|host| u64::from(host.capacity)).sum(),
        }
    }

    fn capacity(&self, host: usize) -> u64 {
        u64::from(self.nodes[host].capacity)
    }

    /// Returns whether the node is below its limit, which is a quarter above its fair share, rounded up.
    fn has_room(&self, host: usize) -> bool {
        self.counts[host] < (self.actor_count * self.capacity(host) * 5).div_ceil(self.total_capacity * 4)
    }

    /// Chooses one of the nodes that `accepts`, and counts the actor there.
    fn place(&mut self, actor: &PlaceableActor, accepts: fn(&EligibleNode) -> bool) -> Option<usize> {
        let hosts = (0..self.nodes.len()).filter(|host| self.capacity(*host) > 0 && accepts(&self.nodes[*host]));
        let best = hosts.clone().filter(|host| self.has_room(*host)).max_by_key(|host| {
            let node = self.nodes[*host].node;
            (actor.prefers.contains(&node), rendezvous_score(&actor.key, node))
        });
        // Suspect nodes count towards the fair shares but accept no actors, so every other node may be at its limit.
        let host = best.or_else(|| hosts.min_by_key(|host| self.counts[*host]))?;
        self.counts[host] += 1;
        Some(host)
    }

    fn should_move(&self, actor: &PlaceableActor, from: usize, to: usize) -> bool {
        let is_preferred = |host: usize| actor.prefers.contains(&self.nodes[host].node);
        let evens_load = self.counts[from] * self.capacity(to) > (self.counts[to] + 1) * self.capacity(from);
        let meets_preference = is_preferred(to) && !is_preferred(from) && self.has_room(to);
        !self.nodes[from].suspect && !self.nodes[to].suspect && (evens_load || meets_preference)
    }
}

fn plan_moves_for_kind(actors: &[&PlaceableActor], nodes: &[EligibleNode], moves: &mut Vec<Move>) {
    let mut loads = Loads::empty(nodes, actors.len());
    for host in actors.iter().filter_map(|actor| current_host(actor, nodes)) {
        loads.counts[host] += 1;
    }
    for actor in actors.iter().filter(|actor| current_host(actor, nodes).is_none()) {
        let host = loads.place(actor, |host| !host.suspect);
        moves.extend(host.map(|host| move_to(actor, &nodes[host])));
    }
    let mut fresh_loads = Loads::empty(nodes, actors.len());
    let mut moves_left = (actors.len() / 10).max(2);
    for actor in actors {
        let home = fresh_loads.place(actor, |_| true);
        if let Some((host, home)) = current_host(actor, nodes).zip(home)
            && moves_left > 0
            && !actor.busy
            && loads.should_move(actor, host, home)
        {
            loads.counts[host] -= 1;
            loads.counts[home] += 1;
            moves_left -= 1;
            moves.push(move_to(actor, &nodes[home]));
        }
    }
}

/// Returns the index of the node whose current process runs the actor.
fn current_host(actor: &PlaceableActor, nodes: &[EligibleNode]) -> Option<usize> {
    let placement = actor.now.filter(|placement| placement.live)?;
    nodes
        .iter()
        .position(|host| host.node == placement.node && host.boot == placement.boot)
}

fn move_to(actor: &PlaceableActor, host: &EligibleNode) -> Move {
    Move {
        key: actor.key.clone(),
        expect: actor.now.map_or(Epoch::NONE, |placement| placement.epoch),
        node: host.node,
        boot: host.boot,
    }
}

/// Returns the rendezvous hashing score of `node` for `key`, which may identify an actor or any other placed item. The
/// highest score wins.
pub fn rendezvous_score(key: &(impl Canonical + Clone), node: NodeId) -> u64 {
    let digest = crate::base::id::Digest::of(&crate::base::codec::to_bytes(&(key.clone(), node)));
    digest.0[..8]
        .iter()
        .fold(0, |value, byte| (value << 8) | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn eligible_nodes(nodes: &[u64]) -> Vec<EligibleNode> {
        nodes
            .iter()
            .map(|node| EligibleNode {
                node: NodeId(*node),
                boot: BootId(*node),
                capacity: 100,
                suspect: false,
            })
            .collect()
    }

    fn shards(placement_of: impl Fn(u8) -> Option<Placement>) -> Vec<PlaceableActor> {
        (0..FUSION_SHARDS)
            .map(|shard| PlaceableActor {
                key: ActorKey::Fusion(shard),
                now: placement_of(shard),
                prefers: vec![],
                busy: false,
            })
            .collect()
    }

    fn plan_until_stable(mut actors: Vec<PlaceableActor>, nodes: &[EligibleNode]) -> (Vec<PlaceableActor>, usize) {
        let mut moved = 0;
        for _ in 0..100 {
            let moves = plan_moves(&actors, nodes);
            if moves.is_empty() {
                return (actors, moved);
            }
            for planned_move in moves {
                moved += 1;
                let actor = actors.iter_mut().find(|actor| actor.key == planned_move.key).unwrap();
                let epoch = Epoch(planned_move.expect.0 + 1);
                actor.now = Some(Placement {
                    node: planned_move.node,
                    boot: planned_move.boot,
                    epoch,
                    live: true,
                });
            }
        }
        panic!("the plan never settles");
    }

    fn count_on_node(actors: &[PlaceableActor], node: u64) -> usize {
        actors
            .iter()
            .filter(|actor| actor.now.is_some_and(|placement| placement.node == NodeId(node)))
            .count()
    }

    #[test]
    fn placement_converges_within_the_load_bound() {
        let (actors, _) = plan_until_stable(shards(|_| None), &eligible_nodes(&[1, 2, 3]));
        for node in 1..=3 {
            assert!(
                (1..=27).contains(&count_on_node(&actors, node)),
                "{}",
                count_on_node(&actors, node)
            );
        }
    }

    #[test]
    fn losing_a_node_moves_only_its_actors() {
        let (actors, _) = plan_until_stable(shards(|_| None), &eligible_nodes(&[1, 2, 3]));
        let lost = count_on_node(&actors, 3);
        let (after, moved) = plan_until_stable(actors, &eligible_nodes(&[1, 2]));
        assert_eq!(count_on_node(&after, 3), 0);
        assert_eq!(moved, lost);
    }

    #[test]
    fn suspect_node_neither_gains_nor_loses_actors() {
        let (actors, _) = plan_until_stable(shards(|_| None), &eligible_nodes(&[1, 2, 3]));
        let kept = count_on_node(&actors, 2);
        let mut with_suspect = eligible_nodes(&[1, 2, 3]);
        with_suspect[1].suspect = true;
        assert_eq!(
            plan_moves(&actors, &with_suspect),
            [],
            "suspicion alone must not move actors"
        );
        // Node 3 now fails, and all its actors go to the only node that is not suspect.
        let (after, _) = plan_until_stable(actors, &with_suspect[..2]);
        assert_eq!(count_on_node(&after, 2), kept);
        assert_eq!(count_on_node(&after, 1), usize::from(FUSION_SHARDS) - kept);
    }

    #[test]
    fn node_restart_places_all_its_actors_again() {
        let (actors, _) = plan_until_stable(shards(|_| None), &eligible_nodes(&[1]));
        let restarted = [EligibleNode {
            node: NodeId(1),
            boot: BootId(99),
            capacity: 100,
            suspect: false,
        }];
        assert_eq!(plan_moves(&actors, &restarted).len(), usize::from(FUSION_SHARDS));
    }

    #[test]
    fn rebalancing_is_gradual_and_skips_busy_actors() {
        let (mut actors, _) = plan_until_stable(shards(|_| None), &eligible_nodes(&[1, 2]));
        for actor in &mut actors {
            actor.busy = count_on_node(std::slice::from_ref(actor), 1) == 1;
        }
        let first = plan_moves(&actors, &eligible_nodes(&[1, 2, 3]));
        assert!(first.len() <= 6, "{}", first.len());
        assert!(
            first
                .iter()
                .all(|planned_move| { actors.iter().any(|actor| actor.key == planned_move.key && !actor.busy) })
        );
    }

    fn lanes(count: u32, prefers: impl Fn(u32) -> Vec<NodeId>) -> Vec<PlaceableActor> {
        Vec::from_iter((1..=count).map(|id| PlaceableActor {
            key: ActorKey::Lane(LaneId(id)),
            now: None,
            prefers: prefers(id),
            busy: false,
        }))
    }

    fn hosts(actors: &[PlaceableActor]) -> Vec<u64> {
        Vec::from_iter(actors.iter().map(|actor| actor.now.unwrap().node.0))
    }

    /// Returns the placement before the node `lost` fails, and after it has returned.
    fn lose_and_return(actors: Vec<PlaceableActor>, lost: u64) -> (Vec<PlaceableActor>, Vec<PlaceableActor>) {
        let all = eligible_nodes(&[1, 2, 3]);
        let survivors = Vec::from_iter(all.iter().copied().filter(|host| host.node != NodeId(lost)));
        let (before, _) = plan_until_stable(actors, &all);
        let (meanwhile, _) = plan_until_stable(before.clone(), &survivors);
        (before, plan_until_stable(meanwhile, &all).0)
    }

    #[test]
    fn a_node_that_returns_gets_its_actors_back_until_the_load_is_even() {
        let ports = (1..=50).map(|count| lanes(count, |_| vec![]));
        for actors in ports.chain([shards(|_| None)]) {
            for lost in 1..=3 {
                let (before, after) = lose_and_return(actors.clone(), lost);
                for (home, host) in hosts(&before).into_iter().zip(hosts(&after)) {
                    let is_even = count_on_node(&after, host) <= count_on_node(&after, home) + 1;
                    assert!(is_even, "node {lost}: {:?} became {:?}", hosts(&before), hosts(&after));
                }
            }
        }
    }

    #[test]
    fn lanes_return_to_the_node_that_they_prefer() {
        for count in 1..=9 {
            let (before, after) = lose_and_return(lanes(count, |id| vec![NodeId(u64::from(id % 3 + 1))]), 2);
            assert_eq!(hosts(&after), hosts(&before));
        }
    }

    #[test]
    fn a_node_without_capacity_gives_up_all_its_actors() {
        let mut nodes = eligible_nodes(&[1, 2, 3]);
        let (actors, _) = plan_until_stable(lanes(8, |_| vec![NodeId(1)]), &nodes);
        nodes[0].capacity = 0;
        assert_eq!(count_on_node(&plan_until_stable(actors, &nodes).0, 1), 0);
    }

    #[test]
    fn lanes_are_placed_on_their_preferred_nodes() {
        let lanes = lanes(3, |id| vec![NodeId(u64::from(id))]);
        for planned_move in plan_moves(&lanes, &eligible_nodes(&[1, 2, 3])) {
            let ActorKey::Lane(lane) = planned_move.key else {
                panic!("expected a lane")
            };
            assert_eq!(u64::from(lane.0), planned_move.node.0);
        }
    }
}
