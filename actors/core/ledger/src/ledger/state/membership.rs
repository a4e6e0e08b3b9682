//! The cluster's nodes, and where its actors run.

use imbl::OrdMap;
use portcullis_domain::id::{EntryNo, Incarnation, NodeId, Timestamp};
use portcullis_domain::placement::{ActorKey, NodeRecord, Placement};
use portcullis_domain::roster::Enrolment;

/// The nodes, their data directories and the placements of actors.
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct Membership {
    pub(super) nodes: OrdMap<NodeId, NodeRecord>,
    pub(super) placements: OrdMap<ActorKey, Placement>,
    pub(super) roster: OrdMap<NodeId, Enrolment>,
    pub(super) zones: OrdMap<NodeId, String>,
    pub(super) standbys: OrdMap<NodeId, EntryNo>,
}

impl Membership {
    /// Returns every node that was ever up.
    pub(in crate::ledger) fn nodes(&self) -> &OrdMap<NodeId, NodeRecord> {
        &self.nodes
    }

    pub(in crate::ledger) fn placements(&self) -> &OrdMap<ActorKey, Placement> {
        &self.placements
    }

    pub(in crate::ledger) fn roster(&self) -> &OrdMap<NodeId, Enrolment> {
        &self.roster
    }

    pub(in crate::ledger) fn zone(&self, node: NodeId) -> &str {
        self.zones.get(&node).map_or("", String::as_str)
    }

    /// Whether the node was enrolled as a standby, even if it has been removed since.
    pub(in crate::ledger) fn is_standby(&self, node: NodeId) -> bool {
        self.standbys.contains_key(&node)
    }

    pub(in crate::ledger) fn mark_up(&mut self, node: NodeId, record: NodeRecord) {
        self.nodes.insert(node, record);
    }

    pub(in crate::ledger) fn mark_down(&mut self, node: NodeId, at: Timestamp) {
        if let Some(record) = self.nodes.get_mut(&node) {
            record.up = false;
            record.since = at;
        }
    }

    pub(in crate::ledger) fn place(&mut self, key: ActorKey, placement: Placement) {
        self.placements.insert(key, placement);
    }

    /// Ends an actor's placement. Its epoch stays, so that the next one is higher.
    pub(in crate::ledger) fn end_placement(&mut self, key: &ActorKey) {
        if let Some(placement) = self.placements.get_mut(key) {
            placement.live = false;
        }
    }

    pub(in crate::ledger) fn end_placements_on(&mut self, node: NodeId) {
        let placements = self.placements.iter();
        let lost = placements.filter(|(_, placement)| placement.node == node && placement.live);
        for key in Vec::from_iter(lost.map(|(key, _)| key.clone())) {
            self.end_placement(&key);
        }
    }

    pub(in crate::ledger) fn enrol(&mut self, node: NodeId, incarnation: Incarnation, address: String) {
        let enrolment = self.roster.entry(node).or_default();
        enrolment.incarnation = Some(incarnation);
        enrolment.address = address;
    }

    /// Makes an enrolled node a standby, by the log entry `entry`.
    pub(in crate::ledger) fn make_standby(&mut self, node: NodeId, entry: EntryNo) {
        // A standby must raise an alarm when it goes down, and drained nodes raise none.
        self.set_drained(node, false);
        self.standbys.insert(node, entry);
    }

    pub(in crate::ledger) fn set_drained(&mut self, node: NodeId, drained: bool) {
        self.roster.entry(node).or_default().drained = drained;
    }

    pub(in crate::ledger) fn remove(&mut self, node: NodeId) {
        self.roster.entry(node).or_default().removed = true;
    }

    pub(in crate::ledger) fn set_zone(&mut self, node: NodeId, zone: String) {
        self.zones.insert(node, zone);
    }

    /// Forgets the data directories of the cluster that was backed up. Their node ids stay taken.
    pub(in crate::ledger) fn forget_directories(&mut self) {
        self.roster.clear();
        self.standbys.clear();
    }

    pub(in crate::ledger) fn forget_zones(&mut self) {
        self.zones.clear();
    }
}
