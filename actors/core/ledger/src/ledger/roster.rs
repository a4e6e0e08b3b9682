//! Queries on the roster of node ids.

use portcullis_domain::id::{Incarnation, NodeId};
use portcullis_domain::roster::Enrolment;

use super::Ledger;

impl Ledger {
    /// Returns every node that was ever granted an id or enrolled, in id order.
    pub fn roster(&self) -> impl Iterator<Item = (NodeId, &Enrolment)> {
        self.membership
            .roster()
            .iter()
            .map(|(node, enrolment)| (*node, enrolment))
    }

    /// Returns the roster entry for a node.
    pub fn enrolment(&self, node: NodeId) -> Option<&Enrolment> {
        self.membership.roster().get(&node)
    }

    /// Whether a node should run no actors because it is drained, being removed, or a standby.
    pub fn is_excluded_from_placement(&self, node: NodeId) -> bool {
        self.membership
            .roster()
            .get(&node)
            .is_some_and(|enrolment| enrolment.drained || enrolment.removed || self.is_standby(node))
    }

    /// Whether a node should hand over its actors: it is excluded from placement, and an eligible node is up.
    pub fn should_hand_over_actors(&self, node: NodeId) -> bool {
        self.is_excluded_from_placement(node)
            && self
                .nodes()
                .any(|(other, record)| record.up && !self.is_excluded_from_placement(other))
    }

    /// Returns the id and roster entry of the node whose data directory has the unique id `incarnation`.
    pub fn node_by_incarnation(&self, incarnation: Incarnation) -> Option<(NodeId, &Enrolment)> {
        self.roster()
            .find(|(_, enrolment)| enrolment.incarnation == Some(incarnation))
    }

    /// Returns the next node id that is greater than `highest_known_id` and than every id ever used.
    pub(super) fn next_unused_node_id(&self, highest_known_id: NodeId) -> NodeId {
        let id_or_zero = |last: Option<&NodeId>| last.map_or(0, |node| node.0);
        let max_enrolled = id_or_zero(self.membership.roster().get_max().map(|(node, _)| node));
        let max_seen = id_or_zero(self.membership.nodes().get_max().map(|(node, _)| node));
        NodeId(max_enrolled.max(max_seen).max(highest_known_id.0).saturating_add(1))
    }
}
