//! Standby replication lag. Each standby measures its own lag and reports it in heartbeats.

use portcullis_domain::id::NodeId;
use portcullis_wire::heartbeat::StandbyLag;
use tokio::time::Instant;

use super::Heartbeats;

/// The kinds of data that a standby replicates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Data {
    Log,
    Personal,
    Readings,
}

impl Heartbeats {
    /// The log size in the leader's last heartbeat, and when that arrived.
    pub(crate) fn leader_log_size(&self) -> Option<(u64, Instant)> {
        let table = self.table();
        let leaders = table.heard.values().filter(|heard| heard.heartbeat.leads);
        let leader = leaders.max_by_key(|heard| heard.heartbeat.term)?;
        Some((leader.heartbeat.head.size, leader.at))
    }

    /// Records that this node has replicated all `data` that the leader had at time `at`.
    pub(crate) fn note_replicated(&self, data: Data, at: Instant) {
        self.table().replicated.insert(data, at);
    }

    pub(super) fn own_lag(&self) -> StandbyLag {
        let lag = |data| self.table().replicated.get(&data).copied().map(elapsed_ms);
        StandbyLag {
            log_ms: lag(Data::Log),
            personal_ms: lag(Data::Personal),
            readings_ms: lag(Data::Readings),
        }
    }

    /// The lag of a standby. It includes the age of its report, and so grows while the standby is down.
    pub(crate) fn standby_lag(&self, node: NodeId) -> StandbyLag {
        if node == self.inner.node {
            return self.own_lag();
        }
        let Some(heard) = self.heard(node) else {
            return StandbyLag::default();
        };
        let lag = heard.heartbeat.health.lag;
        let aged = |ms: Option<u64>| ms.map(|ms| ms.saturating_add(elapsed_ms(heard.at)));
        StandbyLag {
            log_ms: aged(lag.log_ms),
            personal_ms: aged(lag.personal_ms),
            readings_ms: aged(lag.readings_ms),
        }
    }
}

fn elapsed_ms(since: Instant) -> u64 {
    u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX)
}
