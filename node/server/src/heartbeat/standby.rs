//! Standby replication lag. Each standby measures its own lag and reports it in heartbeats.

use portcullis_domain::id::NodeId;
use portcullis_wire::heartbeat::StandbyLag;
use tokio::time::Instant;

use super::Heartbeats;

/// The kinds of data that a standby replicates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DataKind {
    Log,
    Personal,
    Readings,
}

impl Heartbeats {
    /// The log size in the leader's last heartbeat, and when that arrived.
    pub(crate) fn leader_log_size(&self) -> Option<(u64, Instant)> {
        let table = self.table();
        let leaders = table.received.values().filter(|received| received.heartbeat.leads);
        let leader = leaders.max_by_key(|received| received.heartbeat.term)?;
        Some((leader.heartbeat.head.size, leader.at))
    }

    /// Records that this node has replicated all data of this `kind` that the leader had at time `at`.
    pub(crate) fn record_replicated(&self, kind: DataKind, at: Instant) {
        self.table().replicated.insert(kind, at);
    }

    pub(super) fn own_lag(&self) -> StandbyLag {
        let lag = |kind| self.table().replicated.get(&kind).copied().map(elapsed_ms);
        StandbyLag {
            log_ms: lag(DataKind::Log),
            personal_ms: lag(DataKind::Personal),
            readings_ms: lag(DataKind::Readings),
        }
    }

    /// The lag of a standby. The time since its last heartbeat is added to the lag that it reported, so the result
    /// grows while the standby is down.
    pub(crate) fn standby_lag(&self, node: NodeId) -> StandbyLag {
        if node == self.inner.node {
            return self.own_lag();
        }
        let Some(received) = self.last_received(node) else {
            return StandbyLag::default();
        };
        let lag = received.heartbeat.health.lag;
        let add_report_age = |ms: Option<u64>| ms.map(|ms| ms.saturating_add(elapsed_ms(received.at)));
        StandbyLag {
            log_ms: add_report_age(lag.log_ms),
            personal_ms: add_report_age(lag.personal_ms),
            readings_ms: add_report_age(lag.readings_ms),
        }
    }
}

fn elapsed_ms(since: Instant) -> u64 {
    u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX)
}
