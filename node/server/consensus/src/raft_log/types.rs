//! The openraft type configuration and its aliases.

use std::fmt;

use bytes::Bytes;
use openraft::impls::leader_id_adv::LeaderId;
use portcullis_domain::outcome::Outcome;
use tokio::time::Instant;

openraft::declare_raft_types!(
    /// The openraft types for the cluster's Raft group.
    pub(crate) TypeConfig:
        D = Proposal,
        R = EntryOutcomes,
        NodeId = u64,
        Node = Member,
);

/// Identifies a Raft group. There is only one, but every record and request carries the id, so that adding groups needs
/// no format change.
pub(crate) type GroupId = u16;

/// The only Raft group.
pub(crate) const GROUP: GroupId = 0;

pub(crate) type LogId = openraft::alias::LogIdOf<TypeConfig>;
pub(crate) type Vote = openraft::alias::VoteOf<TypeConfig>;
pub(crate) type Entry = openraft::alias::EntryOf<TypeConfig>;
pub(crate) type Payload = openraft::alias::PayloadOf<TypeConfig>;
pub(crate) type Membership = openraft::Membership<u64, Member>;
pub(crate) type StoredMembership = openraft::alias::StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;
pub(crate) type RaftLeaderId = LeaderId<u64, u64>;

pub(crate) fn log_id(term: u64, node: u64, index: u64) -> LogId {
    LogId {
        leader_id: RaftLeaderId { term, node_id: node },
        index,
    }
}

/// One entry of the Raft log: a batch of commands in the format of [`crate::raft_log::proposal`].
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Proposal(pub(crate) Bytes);

impl fmt::Debug for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Proposal({} bytes)", self.0.len())
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The state machine's response to one entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EntryOutcomes {
    /// One outcome per command, in order. Empty for entries without commands.
    pub(crate) outcomes: Vec<Outcome>,
    /// Timing for the latency metrics of the node that proposed the entry.
    pub(crate) timing: Option<ApplyTiming>,
}

/// When applying an entry started, and when its result became visible to readers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ApplyTiming {
    pub(crate) started_at: Instant,
    pub(crate) published_at: Instant,
}

/// A cluster member's network address.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Member {
    /// `host:port` of the node's internal gRPC listener.
    pub address: String,
}

impl Member {
    /// Creates a member with the given address.
    pub fn new(address: impl Into<String>) -> Self {
        Member {
            address: address.into(),
        }
    }
}
