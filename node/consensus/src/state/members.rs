//! Who belongs to the Raft group.

use std::collections::BTreeMap;

use crate::raft_log::types::{Member, StoredMembership};

/// The members as a replica has applied them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Members {
    /// Who votes.
    pub voters: BTreeMap<u64, Member>,
    /// Who receives everything and does not vote.
    pub learners: BTreeMap<u64, Member>,
}

impl Members {
    pub(crate) fn of(stored: &StoredMembership) -> Self {
        let membership = stored.membership();
        let member = |id: u64| (id, membership.get_node(&id).cloned().unwrap_or_default());
        Members {
            voters: membership.voter_ids().map(member).collect(),
            learners: membership.non_write_voter_ids().map(member).collect(),
        }
    }

    /// All members, voters and learners.
    pub fn all(&self) -> impl Iterator<Item = (u64, &Member)> {
        self.voters
            .iter()
            .chain(&self.learners)
            .map(|(id, member)| (*id, member))
    }

    /// A member.
    pub fn get(&self, node: u64) -> Option<&Member> {
        self.voters.get(&node).or_else(|| self.learners.get(&node))
    }

    /// Nobody: this node has not been part of a cluster yet.
    pub fn is_empty(&self) -> bool {
        self.voters.is_empty() && self.learners.is_empty()
    }
}
