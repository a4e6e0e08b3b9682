//! Queries on the roster of node ids.

use super::Ledger;
use crate::base::id::{Incarnation, NodeId};
use crate::cluster::roster::Enrolment;

impl Ledger {
    /// Every node id that was ever granted or enrolled, by id.
    pub fn roster(&self) -> impl Iterator<Item = (NodeId, &Enrolment)> {
        self.roster.iter().map(|(node, enrolment)| (*node, enrolment))
    }

    /// What is known of a node id.
    pub fn enrolment(&self, node: NodeId) -> Option<&Enrolment> {
        self.roster.get(&node)
    }

    /// Whether a node is to carry no actors: drained, on its way out, or a standby.
    pub fn carries_nothing(&self, node: NodeId) -> bool {
        self.roster
            .get(&node)
            .is_some_and(|enrolment| enrolment.drained || enrolment.removed || self.is_standby(node))
    }

    /// Whether a node is to give away what it carries: it is to carry nothing, and another one is up that may take it.
    pub fn gives_away(&self, node: NodeId) -> bool {
        self.carries_nothing(node)
            && self
                .nodes()
                .any(|(other, record)| record.up && !self.carries_nothing(other))
    }

    /// The node that a data folder belongs to, and what is known of it.
    pub fn node_of(&self, incarnation: Incarnation) -> Option<(NodeId, &Enrolment)> {
        self.roster()
            .find(|(_, enrolment)| enrolment.incarnation == Some(incarnation))
    }

    /// The first id above `above` that no node ever had.
    pub(super) fn fresh_node(&self, above: NodeId) -> NodeId {
        let highest = |last: Option<&NodeId>| last.map_or(0, |node| node.0);
        let enrolled = highest(self.roster.get_max().map(|(node, _)| node));
        let seen = highest(self.nodes.get_max().map(|(node, _)| node));
        NodeId(enrolled.max(seen).max(above.0).saturating_add(1))
    }
}
