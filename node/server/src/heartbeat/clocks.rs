//! Clocks of the nodes, by the answers to heartbeats: how far each is off, and who leads by a clock that is right.

use std::sync::atomic::Ordering;
use std::time::Duration;

use portcullis_domain::health_alarms::CLOCK_OFF_MS;
use portcullis_domain::id::NodeId;
use tokio::time::Instant;

use super::Heartbeats;
use crate::clock_guard::{Shown, Standing};

/// How long handing leadership over may take.
const HAND_OVER: Duration = Duration::from_secs(2);

impl Heartbeats {
    /// How far another node's clock is ahead of this one's, milliseconds.
    pub fn clock_offset_ms(&self, node: NodeId) -> Option<i64> {
        let unix_ms = self.inner.port_time.unix_ms();
        let table = self.table();
        table
            .answered
            .get(&node)
            .map(|answered| answered.clock.ahead_of(unix_ms))
    }

    /// How far a node's clock is ahead of those that the cluster goes by, milliseconds, if that is known.
    pub fn clock_error_ms(&self, node: NodeId) -> Option<i64> {
        let offset = match node == self.inner.node {
            true => 0,
            false => self.clock_offset_ms(node)?,
        };
        Some(offset.saturating_sub(self.right_clock_ms()?))
    }

    /// How far the clocks that the cluster goes by are ahead of this one, milliseconds.
    fn right_clock_ms(&self) -> Option<i64> {
        match *self.inner.standing.borrow() {
            Standing::Right => Some(0),
            Standing::Off(right) => Some(right),
            Standing::Unknown => None,
        }
    }

    /// Whether the cluster goes by a node's clock, as far as anybody can tell.
    pub(super) fn has_right_clock(&self, node: NodeId) -> bool {
        let error = self.clock_error_ms(node);
        error.is_none_or(|error| error.unsigned_abs() <= CLOCK_OFF_MS)
    }

    /// Compares this node's clock with those of the other voters.
    pub(super) fn compare_clocks(&self) {
        let inner = &self.inner;
        let members = inner.consensus.membership();
        let voters: Vec<NodeId> = members.borrow().voters.keys().copied().map(NodeId).collect();
        // Before the members are applied here nobody can say what a majority is.
        if voters.is_empty() {
            return;
        }
        let others: Vec<Shown> = {
            let table = self.table();
            let clocks = voters.iter().filter_map(|node| Some(table.answered.get(node)?.clock));
            clocks
                .filter(|clock| clock.at.elapsed() <= inner.timing.suspend)
                .collect()
        };
        let log = inner.consensus.peek(|ledger| ledger.now());
        let waited = inner.started.elapsed() >= inner.timing.down;
        let standing = inner.stamps.compare(voters.len(), &others, log, waited);
        let before = inner.standing.send_replace(standing);
        match (before, standing) {
            (Standing::Off(_), Standing::Off(_)) => {}
            (_, Standing::Off(right)) => tracing::error!(
                behind_ms = right,
                "the clock of this machine is skewed from the other nodes: synchronize it, for example with NTP; \
                 until then this node cannot be the leader"
            ),
            (Standing::Off(_), Standing::Right) => tracing::info!("the clock of this machine is synchronized again"),
            _ => {}
        }
    }

    /// Hands leadership over, in a task of its own, when the cluster does not go by this node's clock or refuses its certificate.
    /// The leader screens names, so it also yields to a node with a working personal data store.
    pub(super) fn yield_if_unfit(&self) {
        let off = matches!(*self.inner.standing.borrow(), Standing::Off(_)) || self.has_invalid_certificate();
        let unfit = off || self.is_impaired(self.inner.node);
        if !unfit || !self.inner.consensus.leads() || self.inner.yielding.swap(true, Ordering::Relaxed) {
            return;
        }
        let heartbeats = self.clone();
        tokio::spawn(async move {
            let to = heartbeats
                .freshest()
                .filter(|node| heartbeats.may_lead(*node) && (off || !heartbeats.is_impaired(*node)));
            if let Some(to) = to {
                let why = if off {
                    "whose clock is right and whose certificate is valid"
                } else {
                    "whose personal data store works"
                };
                tracing::warn!(%to, "leadership goes to a node {why}");
                let moved = heartbeats.inner.consensus.transfer_leader(to.0, HAND_OVER).await;
                if let Err(error) = moved {
                    tracing::warn!(%error, "leadership transfer failed");
                }
            }
            heartbeats.inner.yielding.store(false, Ordering::Relaxed);
        });
    }

    /// What another node's clock showed in its answer to a heartbeat that was sent at a moment.
    pub(super) fn shown(sent: Instant, unix_ms: u64) -> Shown {
        Shown {
            // Halfway there and back.
            at: sent + sent.elapsed() / 2,
            unix_ms,
        }
    }
}
