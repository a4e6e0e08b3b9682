//! Measures clock skew from heartbeat responses.

use portcullis_domain::id::NodeId;
use portcullis_ledger::health_alarms::MAX_CLOCK_SKEW_MS;
use tokio::time::Instant;

use super::Heartbeats;
use crate::clock_guard::{ClockSample, ClockStatus};

impl Heartbeats {
    /// Returns how far `node`'s clock is ahead of the local clock, in milliseconds.
    pub fn clock_offset_ms(&self, node: NodeId) -> Option<i64> {
        let unix_ms = self.inner.port_time.unix_ms();
        let table = self.table();
        table
            .responses
            .get(&node)
            .map(|response| response.clock.millis_ahead_of(unix_ms))
    }

    /// Returns how far `node`'s clock is ahead of the cluster's reference time, in milliseconds, if known.
    pub fn clock_error_ms(&self, node: NodeId) -> Option<i64> {
        let offset = match node == self.inner.node {
            true => 0,
            false => self.clock_offset_ms(node)?,
        };
        Some(offset.saturating_sub(self.reference_offset_ms()?))
    }

    /// Returns how far the cluster's reference time is ahead of the local clock.
    fn reference_offset_ms(&self) -> Option<i64> {
        match *self.inner.clock_status.borrow() {
            // `Right` means that the local clock agrees with the cluster, and `Off` that it is skewed.
            ClockStatus::Right => Some(0),
            ClockStatus::Off(offset_ms) => Some(offset_ms),
            ClockStatus::Unknown => None,
        }
    }

    /// Returns true unless `node`'s clock is known to be skewed from the cluster's reference time.
    pub(super) fn has_synchronized_clock(&self, node: NodeId) -> bool {
        let error = self.clock_error_ms(node);
        error.is_none_or(|error| error.unsigned_abs() <= MAX_CLOCK_SKEW_MS)
    }

    /// Compares this node's clock with those of the other voters.
    pub(super) fn compare_clocks(&self) {
        let inner = &self.inner;
        let members = inner.consensus.membership().borrow().clone();
        let voters: Vec<NodeId> = members.voters.keys().copied().map(NodeId).collect();
        // The quorum size is unknown until this node has applied the membership.
        if voters.is_empty() {
            return;
        }
        // A sole voter and the second member compare with each other, or each clock would be a quorum by itself.
        let is_sole_voter = voters == [inner.node];
        let witnesses = match is_sole_voter {
            true => self.possible_successors(&members),
            false => voters.clone(),
        };
        let max_sample_age = inner.timing.suspend;
        let peer_clocks: Vec<ClockSample> = {
            let table = self.table();
            let clocks = witnesses
                .iter()
                .filter_map(|node| Some(table.responses.get(node)?.clock));
            clocks.filter(|clock| clock.at.elapsed() <= max_sample_age).collect()
        };
        let log_time = inner.consensus.with_ledger(|ledger| ledger.now());
        let startup_grace_elapsed = inner.started.elapsed() >= inner.timing.down;
        let clock_count = match is_sole_voter {
            true => 1 + peer_clocks.len(),
            false => voters.len().max(2),
        };
        let status = inner
            .guarded_clock
            .compare(clock_count, &peer_clocks, log_time, startup_grace_elapsed);
        let previous = inner.clock_status.send_replace(status);
        match (previous, status) {
            (ClockStatus::Off(_), ClockStatus::Off(_)) => {}
            (_, ClockStatus::Off(offset_ms)) => tracing::error!(
                behind_ms = offset_ms,
                "the clock of this machine is skewed from the other nodes: synchronize it, for example with NTP; \
                 until then this node cannot be the leader"
            ),
            (ClockStatus::Off(_), ClockStatus::Right) => {
                tracing::info!("the clock of this machine is synchronized again")
            }
            _ => {}
        }
    }

    /// Builds a clock sample from the response to a heartbeat that was sent at `sent_at`.
    pub(super) fn clock_sample(sent_at: Instant, unix_ms: u64) -> ClockSample {
        ClockSample {
            // Assume that the peer read its clock halfway through the round trip.
            at: sent_at + sent_at.elapsed() / 2,
            unix_ms,
        }
    }
}
