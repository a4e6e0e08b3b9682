//! Moves leadership to another member.

use std::sync::atomic::Ordering;
use std::time::Duration;

use portcullis_consensus::{ChangeError, Consensus};
use portcullis_domain::id::NodeId;

use super::{Heartbeats, rules};
use crate::clock_guard::ClockStatus;

const LEADER_TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

/// Transfers leadership to a voter, or with the sole vote to a learner. Returns how long proposals were paused.
pub(crate) async fn transfer_leadership(
    consensus: &Consensus,
    to: NodeId,
    timeout: Duration,
) -> Result<Duration, ChangeError> {
    let is_learner = consensus.membership().borrow().learners.contains_key(&to.0);
    match is_learner {
        true => consensus.transfer_sole_vote(to.0, timeout).await,
        false => consensus.transfer_leader(to.0, timeout).await,
    }
}

impl Heartbeats {
    /// Transfers leadership in the background if another member is fitter to lead.
    pub(super) fn step_down_if_unfit(&self) {
        if !self.inner.consensus.is_leader() {
            return;
        }
        let Some((to, reason)) = self.fitter_successor() else {
            return;
        };
        if self.inner.transferring_leadership.swap(true, Ordering::Relaxed) {
            return;
        }
        let inner = self.inner.clone();
        tokio::spawn(async move {
            tracing::warn!(%to, "leadership goes to a node {reason}");
            if let Err(error) = transfer_leadership(&inner.consensus, to, LEADER_TRANSFER_TIMEOUT).await {
                tracing::warn!(%error, "leadership transfer failed");
            }
            inner.transferring_leadership.store(false, Ordering::Relaxed);
        });
    }

    /// Returns the member that should lead instead of this node, and why. A leader needs inbound connections, a right
    /// clock, a valid certificate, and its personal data store, to check names against watch lists.
    fn fitter_successor(&self) -> Option<(NodeId, &'static str)> {
        if let Some(to) = self.successor_of_unreachable_leader() {
            return Some((to, "that the others can reach"));
        }
        let has_bad_clock_or_certificate =
            matches!(*self.inner.clock_status.borrow(), ClockStatus::Off(_)) || self.has_invalid_certificate();
        if !has_bad_clock_or_certificate && self.can_screen(self.inner.node) {
            return None;
        }
        let successor = self.best_successor().or_else(|| self.learner_successor());
        let to = successor.filter(|node| self.may_lead(*node))?;
        if has_bad_clock_or_certificate {
            return Some((to, "whose clock is right and whose certificate is valid"));
        }
        self.can_screen(to).then_some((to, "whose personal data store works"))
    }

    /// Picks a successor if a quorum of other voters answers this node's heartbeats while theirs do not arrive. They
    /// cannot forward commands to this leader, which would also declare them all down.
    fn successor_of_unreachable_leader(&self) -> Option<NodeId> {
        let voters = self.inner.neighbours.borrow().voters.clone();
        let unheard = Vec::from_iter(
            voters
                .iter()
                .copied()
                .filter(|node| self.is_answering_but_unheard(*node)),
        );
        if !rules::is_quorum(unheard.len(), voters.len()) {
            return None;
        }
        let ledger = &self.inner.consensus.view().ledger;
        let candidates = unheard.into_iter().filter(|node| self.may_lead(*node));
        candidates.min_by_key(|node| ledger.is_excluded_from_placement(*node))
    }

    fn is_answering_but_unheard(&self, node: NodeId) -> bool {
        let table = self.table();
        let heard_at = table.received.get(&node).map(|received| received.at);
        let heard_at = heard_at.unwrap_or(self.inner.started);
        let suspect = self.inner.timing.suspect;
        table.responses.get(&node).is_some_and(|response| {
            response.clock.at.elapsed() <= suspect && response.clock.at.saturating_duration_since(heard_at) > suspect
        })
    }
}
