//! Pure functions that evaluate heartbeats.

use portcullis_domain::id::{CommandNo, Incarnation, NodeId};
use portcullis_domain::outcome::Refusal;
use portcullis_domain::{roster, version};

/// Whether `count` of the voters are a quorum.
pub(crate) fn is_quorum(count: usize, voters: usize) -> bool {
    2 * count > voters
}

/// Whether a node receives the cluster's updates. Successful outbound heartbeats do not prove that it is reachable.
pub(super) fn is_in_touch(has_quorum: bool, is_reached: bool, leads: bool) -> bool {
    has_quorum && (is_reached || leads)
}

/// Whether a node must stop because its log differs from that of a quorum. Learners do not count.
pub(super) fn has_diverged(voters: &[NodeId], differs: impl Fn(NodeId) -> bool) -> bool {
    is_quorum(voters.iter().filter(|node| differs(**node)).count(), voters.len())
}

/// Detects a one-way partition: a peer's heartbeats arrive, but it is unreachable, and its log is behind `own` and has
/// not advanced since its previous heartbeat. Such a peer receives no log entries and its lanes stall, so it is treated
/// as unresponsive.
pub(super) fn is_deaf(reachable: bool, applied_before: Option<CommandNo>, applied: CommandNo, own: CommandNo) -> bool {
    !reachable && applied < own && applied_before == Some(applied)
}

/// The cluster state that a heartbeat's sender is checked against.
#[derive(Debug, Clone, Copy)]
pub(super) struct Known {
    /// The sender was removed from the ledger and has left the Raft group.
    pub(super) has_left: bool,
    /// The data directory registered for the sender's node id.
    pub(super) incarnation: Option<Incarnation>,
    /// The active cluster version.
    pub(super) version: u32,
}

/// Refuses the heartbeat of a node that must stop.
pub(super) fn admit(node: NodeId, incarnation: Incarnation, version: u32, known: Known) -> Result<(), Refusal> {
    if known.has_left {
        Err(roster::has_left(node))
    } else if known.incarnation.is_some_and(|known| known != incarnation) {
        Err(roster::taken(node))
    } else if version < known.version {
        Err(version::outdated(known.version))
    } else {
        Ok(())
    }
}

/// A candidate for leadership transfer. The best candidate compares greatest, so field order matters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Successor<T> {
    /// The node's clock is synchronized and its certificate is valid.
    pub(super) may_lead: bool,
    /// The node is not drained.
    pub(super) in_service: bool,
    /// When the node's last heartbeat arrived.
    pub(super) heard_at: T,
    pub(super) node: NodeId,
}

#[cfg(test)]
mod tests {
    use portcullis_domain::outcome::RefusalReason;

    use super::*;

    #[test]
    fn half_of_the_voters_are_no_quorum() {
        let least = |voters| (0..=voters).find(|count| is_quorum(*count, voters));
        assert_eq!(
            [0, 1, 2, 3, 4, 5].map(least),
            [None, Some(1), Some(2), Some(2), Some(3), Some(3)]
        );
    }

    #[test]
    fn a_follower_that_nobody_reaches_is_out_of_touch_even_with_a_quorum() {
        assert!(!is_in_touch(true, false, false) && !is_in_touch(false, true, true));
        assert!(is_in_touch(true, true, false) && is_in_touch(true, false, true));
    }

    #[test]
    fn only_the_node_that_differs_from_a_quorum_of_voters_stops() {
        let diverged = |voters: u64, differing: &[u64]| {
            has_diverged(&(1..=voters).map(NodeId).collect::<Vec<_>>(), |node| {
                differing.contains(&node.0)
            })
        };
        assert!(diverged(3, &[2, 3]));
        assert!(!diverged(3, &[2]) && !diverged(2, &[2]) && !diverged(3, &[2, 4, 5]) && !diverged(0, &[]));
    }

    #[test]
    fn an_unreachable_node_is_deaf_only_if_its_log_is_behind_and_stands_still() {
        let deaf = |reachable, before: Option<u64>, now| {
            is_deaf(reachable, before.map(CommandNo), CommandNo(now), CommandNo(9))
        };
        assert!(deaf(false, Some(5), 5));
        assert!(
            !deaf(true, Some(5), 5) && !deaf(false, Some(4), 5) && !deaf(false, Some(9), 9) && !deaf(false, None, 5)
        );
    }

    #[test]
    fn removed_reinstalled_and_outdated_nodes_are_refused() {
        let reason = |has_left, directory, version| {
            let known = Known {
                has_left,
                incarnation: Some(Incarnation([1; 16])),
                version: 2,
            };
            admit(NodeId(1), Incarnation([directory; 16]), version, known)
                .err()
                .map(|refusal| refusal.reason)
        };
        assert_eq!([reason(false, 1, 2), reason(false, 1, 3)], [None, None]);
        assert_eq!(reason(true, 1, 2), Some(RefusalReason::NodeRemoved));
        assert_eq!(reason(false, 2, 2), Some(RefusalReason::NodeIdUsed));
        assert_eq!(reason(false, 1, 1), Some(RefusalReason::ProgramOutdated));
    }

    #[test]
    fn a_successor_is_chosen_by_fitness_then_service_then_freshness() {
        let one = |may_lead, in_service, heard_at| Successor {
            may_lead,
            in_service,
            heard_at,
            node: NodeId(1),
        };
        assert!(
            [
                one(false, true, 9),
                one(true, false, 8),
                one(true, true, 1),
                one(true, true, 2)
            ]
            .is_sorted()
        );
    }
}
