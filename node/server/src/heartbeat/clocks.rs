//! Measures clock skew from heartbeat responses, and transfers leadership away from a node that is unfit to lead.

use std::sync::atomic::Ordering;
use std::time::Duration;

use portcullis_domain::health_alarms::CLOCK_OFF_MS;
use portcullis_domain::id::NodeId;
use tokio::time::Instant;

use super::Heartbeats;
use crate::clock_guard::{Shown, Standing};

const HAND_OVER: Duration = Duration::from_secs(2);

impl Heartbeats {
    /// Returns how far `node`'s clock is ahead of the local clock, in milliseconds.
    pub fn clock_offset_ms(&self, node: NodeId) -> Option<i64> {
        let unix_ms = self.inner.port_time.unix_ms();
        let table = self.table();
        table
            .answered
            .get(&node)
            .map(|answered| answered.clock.ahead_of(unix_ms))
    }

    /// Returns how far `node`'s clock is ahead of the cluster's reference time, in milliseconds, if known.
    pub fn clock_error_ms(&self, node: NodeId) -> Option<i64> {
        let offset = match node == self.inner.node {
            true => 0,
            false => self.clock_offset_ms(node)?,
        };
        Some(offset.saturating_sub(self.right_clock_ms()?))
    }

    /// Returns how far the cluster's reference time is ahead of the local clock.
    fn right_clock_ms(&self) -> Option<i64> {
        match *self.inner.standing.borrow() {
            Standing::Right => Some(0),
            Standing::Off(right) => Some(right),
            Standing::Unknown => None,
        }
    }

    /// Returns true unless `node`'s clock is known to be skewed from the cluster's reference time.
    pub(super) fn has_right_clock(&self, node: NodeId) -> bool {
        let error = self.clock_error_ms(node);
        error.is_none_or(|error| error.unsigned_abs() <= CLOCK_OFF_MS)
    }

    /// Compares this node's clock with those of the other voters.
    pub(super) fn compare_clocks(&self) {
        let inner = &self.inner;
        let members = inner.consensus.membership();
        let voters: Vec<NodeId> = members.borrow().voters.keys().copied().map(NodeId).collect();
        // The quorum size is unknown until this node has applied the membership.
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

    /// Transfers leadership in the background if this node's clock is skewed or its certificate is invalid. Because the
    /// leader screens names, it also steps down if its personal data store is impaired and the successor's is not.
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

    /// Builds a clock sample from the response to a heartbeat that was sent at `sent_at`.
    pub(super) fn shown(sent: Instant, unix_ms: u64) -> Shown {
        Shown {
            // Assume that the peer read its clock halfway through the round trip.
            at: sent + sent.elapsed() / 2,
            unix_ms,
        }
    }
}
