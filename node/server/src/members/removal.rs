//! Checks that removing a node preserves the quorum.

use portcullis_domain::detail;
use portcullis_domain::id::NodeId;
use portcullis_domain::outcome::{Refusal, RefusalReason};

use crate::heartbeat::rules::is_quorum;

/// Refuses to remove a voter unless a quorum of the remaining voters is available. A learner can always be removed.
pub(crate) fn check_quorum_without(
    node: NodeId,
    voters: &[NodeId],
    available: impl Fn(NodeId) -> bool,
) -> Result<(), Refusal> {
    let remaining_voters = || voters.iter().filter(|other| **other != node);
    let (remaining, up) = (
        remaining_voters().count(),
        remaining_voters().filter(|other| available(**other)).count(),
    );
    if !voters.contains(&node) || is_quorum(up, remaining) {
        return Ok(());
    }
    Err(Refusal::typed(
        RefusalReason::QuorumAtRisk,
        "node",
        detail!("removal-loses-quorum", node, voters = remaining, voters_up = up),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn may_remove(node: u64, voters: u64, down: &[u64]) -> bool {
        let voters: Vec<NodeId> = (1..=voters).map(NodeId).collect();
        check_quorum_without(NodeId(node), &voters, |node| !down.contains(&node.0)).is_ok()
    }

    #[test]
    fn only_the_failed_node_of_three_can_be_removed() {
        assert_eq!([1, 2, 3].map(|node| may_remove(node, 3, &[3])), [false, false, true]);
    }

    #[test]
    fn half_of_the_remaining_voters_are_not_enough() {
        assert!(may_remove(1, 5, &[5]) && !may_remove(1, 5, &[4, 5]));
    }

    #[test]
    fn learners_are_removable_but_the_last_voter_is_not() {
        assert!(!may_remove(1, 1, &[]) && may_remove(2, 2, &[]) && may_remove(4, 3, &[2, 3]));
    }
}
