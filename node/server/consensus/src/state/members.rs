//! Raft group membership.

use std::collections::BTreeMap;

use crate::raft_log::types::{Member, StoredMembership};

/// The membership that a replica has applied.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Members {
    /// The voting members, by node ID.
    pub voters: BTreeMap<u64, Member>,
    /// The members that replicate the log but do not vote, by node ID.
    pub learners: BTreeMap<u64, Member>,
}

impl Members {
    pub(crate) fn from_stored(stored: &StoredMembership) -> Self {
        let membership = stored.membership();
        let member = |id: u64| (id, membership.get_node(&id).cloned().unwrap_or_default());
        Members {
            voters: membership.voter_ids().map(member).collect(),
            learners: membership.non_write_voter_ids().map(member).collect(),
        }
    }

    /// Iterates over all voters and learners.
    pub fn all(&self) -> impl Iterator<Item = (u64, &Member)> {
        self.voters
            .iter()
            .chain(&self.learners)
            .map(|(id, member)| (*id, member))
    }

    /// Returns the voter or learner with this node ID.
    pub fn get(&self, node: u64) -> Option<&Member> {
        self.voters.get(&node).or_else(|| self.learners.get(&node))
    }

    /// Returns whether there are no members, which means that this node has never joined a cluster.
    pub fn is_empty(&self) -> bool {
        self.voters.is_empty() && self.learners.is_empty()
    }
}
