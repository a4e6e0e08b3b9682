//! The roster: which node ids belong to the cluster, each bound to one data folder for good.
//!
//! Raft must never meet a voter that has forgotten its votes. So a node id is granted once, to one incarnation of a data
//! folder, and neither another folder nor a removed node ever gets it again.

use crate::base::codec::canonical;
use crate::base::id::{Incarnation, NodeId};
use crate::base::refusal::{Refusal, RefusalReason};

/// The longest address of a node, bytes: a host name and a port.
pub const ADDRESS_MAX: usize = 261;

/// What the cluster knows of a node id, whether its node is up or not.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Enrolment {
    /// The data folder that the id belongs to; none until its node has said so.
    pub incarnation: Option<Incarnation>,
    /// Where the node is reached, `host:port`.
    pub address: String,
    /// It gets no actors and gives away those it has.
    pub drained: bool,
    /// It has left for good.
    pub removed: bool,
}

canonical!(struct Enrolment { incarnation, address, drained, removed });

/// The refusal of a node that has left.
pub fn has_left(node: NodeId) -> Refusal {
    Refusal::new(
        RefusalReason::NodeRemoved,
        "node",
        format!(
            "{node} was removed from the cluster and does not come back; join as a new node with an empty data folder"
        ),
    )
}

/// The refusal of a folder that comes under another's id.
pub fn taken(node: NodeId) -> Refusal {
    Refusal::new(
        RefusalReason::NodeIdUsed,
        "node.id",
        format!(
            "{node} belongs to another data folder; bring that folder back, or join as a new node: an empty data folder and \
             no node.id"
        ),
    )
}
