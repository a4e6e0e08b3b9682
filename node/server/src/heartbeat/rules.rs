//! Pure functions that evaluate heartbeats.

use portcullis_domain::id::{CommandNo, Incarnation, NodeId};
use portcullis_domain::outcome::Refusal;
use portcullis_domain::{roster, version};
use portcullis_ledger::Ledger;

/// Whether `count` of the voters are a quorum.
pub(crate) fn is_quorum(count: usize, voters: usize) -> bool {
    2 * count > voters
}

/// Whether a second member stays a learner. Two voters would stop the cluster when either fails. Before cluster
/// version 8, a leader with an older binary would promote it again.
pub(crate) fn avoids_two_voters(ledger: &Ledger) -> bool {
    ledger.version() >= version::Version::V8.number()
}

/// Whether a node receives the cluster's updates. Successful outbound heartbeats do not prove that it is reachable.
pub(super) fn is_connected(has_quorum: bool, is_reachable: bool, is_leader: bool) -> bool {
    has_quorum && (is_reachable || is_leader)
}

/// Whether a node must stop because its log differs from that of a quorum. Learners do not count.
pub(super) fn has_diverged(voters: &[NodeId], differs: impl Fn(NodeId) -> bool) -> bool {
    is_quorum(voters.iter().filter(|node| differs(**node)).count(), voters.len())
}

/// Detects a one-way partition: a peer's heartbeats arrive, but it is unreachable, and its log is behind
/// `local_applied` and has not advanced since its previous heartbeat. Such a peer receives no log entries and its lanes
/// stall, so it is treated as unresponsive.
pub(super) fn is_one_way_partitioned(
    reachable: bool,
    applied_before: Option<CommandNo>,
    applied: CommandNo,
    local_applied: CommandNo,
) -> bool {
    !reachable && applied < local_applied && applied_before == Some(applied)
}

/// The cluster state that a heartbeat's sender is checked against.
#[derive(Debug, Clone, Copy)]
pub(super) struct AdmissionState {
    /// The sender was removed from the ledger and has left the Raft group.
    pub(super) has_left: bool,
    /// The random ID of the data directory that is registered for the sender's node id.
    pub(super) incarnation: Option<Incarnation>,
    /// The active cluster version.
    pub(super) version: u32,
}

/// Refuses the heartbeat of a node that must stop: it was removed, its id belongs to another data directory, or its
/// binary is too old.
pub(super) fn admit(
    node: NodeId,
    incarnation: Incarnation,
    version: u32,
    expected: AdmissionState,
) -> Result<(), Refusal> {
    if expected.has_left {
        Err(roster::node_removed_refusal(node))
    } else if expected.incarnation.is_some_and(|expected| expected != incarnation) {
        Err(roster::node_id_used_refusal(node))
    } else if version < expected.version {
        Err(version::outdated_binary_refusal(expected.version))
    } else {
        Ok(())
    }
}

/// A candidate for leadership transfer. The best candidate compares greatest, so field order matters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Successor<T> {
    /// The node's clock is synchronized and its certificate is valid.
    pub(super) may_lead: bool,
    /// The node is not drained, and its personal data store works.
    pub(super) in_service: bool,
    /// When the node's last heartbeat arrived.
    pub(super) last_heartbeat_at: T,
    pub(super) node: NodeId,
}

#[cfg(test)]
mod tests {
    use portcullis_domain::outcome::RefusalReason;

    use super::*;

    #[test]
    fn quorum_needs_more_than_half_of_the_voters() {
        let min_quorum = |voters| (0..=voters).find(|count| is_quorum(*count, voters));
        assert_eq!(
            [0, 1, 2, 3, 4, 5].map(min_quorum),
            [None, Some(1), Some(2), Some(2), Some(3), Some(3)]
        );
    }

    #[test]
    fn unreachable_follower_is_disconnected_even_with_a_quorum() {
        assert!(!is_connected(true, false, false) && !is_connected(false, true, true));
        assert!(is_connected(true, true, false) && is_connected(true, false, true));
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
    fn one_way_partition_requires_a_lagging_and_stalled_log() {
        let partitioned = |reachable, before: Option<u64>, now| {
            is_one_way_partitioned(reachable, before.map(CommandNo), CommandNo(now), CommandNo(9))
        };
        assert!(partitioned(false, Some(5), 5));
        assert!(
            !partitioned(true, Some(5), 5)
                && !partitioned(false, Some(4), 5)
                && !partitioned(false, Some(9), 9)
                && !partitioned(false, None, 5)
        );
    }

    #[test]
    fn removed_reinstalled_and_outdated_nodes_are_refused() {
        let reason = |has_left, directory, version| {
            let expected = AdmissionState {
                has_left,
                incarnation: Some(Incarnation([1; 16])),
                version: 2,
            };
            admit(NodeId(1), Incarnation([directory; 16]), version, expected)
                .err()
                .map(|refusal| refusal.reason)
        };
        assert_eq!([reason(false, 1, 2), reason(false, 1, 3)], [None, None]);
        assert_eq!(reason(true, 1, 2), Some(RefusalReason::NodeRemoved));
        assert_eq!(reason(false, 2, 2), Some(RefusalReason::NodeIdUsed));
        assert_eq!(reason(false, 1, 1), Some(RefusalReason::ProgramOutdated));
    }

    #[test]
    fn successors_rank_by_eligibility_then_drain_state_then_last_heartbeat() {
        let successor = |may_lead, in_service, last_heartbeat_at| Successor {
            may_lead,
            in_service,
            last_heartbeat_at,
            node: NodeId(1),
        };
        assert!(
            [
                successor(false, true, 9),
                successor(true, false, 8),
                successor(true, true, 1),
                successor(true, true, 2)
            ]
            .is_sorted()
        );
    }
}
