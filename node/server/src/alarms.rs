//! Raises and clears alarms for conditions that are not log events: clock skew, disk and archive problems, lost
//! readings, and lanes that no node runs. The leader polls for them and proposes changes; the ledger stores the active
//! alarms.

use std::time::Duration;

use portcullis_consensus::Consensus;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::id::NodeId;
use portcullis_ledger::Ledger;
use portcullis_ledger::health_alarms::{
    HostHealth, ReadingStorageHealth, alarm_changes, host_and_lane_conditions, reading_conditions, store_conditions,
};
use tokio_util::sync::CancellationToken;

use crate::actor_ports::command_without_timestamp;
use crate::heartbeat::Heartbeats;
use crate::tasks::while_leader;

/// A condition must persist for two consecutive polls, which filters out transient ones.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
const OWN_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Monitors alarm conditions whenever this node is the leader, until `stop` is cancelled.
pub async fn watch(consensus: Consensus, heartbeats: Heartbeats, stop: CancellationToken) {
    let work = |term_ended| raise_and_clear(&consensus, &heartbeats, term_ended);
    while_leader(consensus.node(), consensus.leadership(), &stop, work).await;
}

/// Maintains an alarm about this node itself, until `stop` is cancelled. `change` returns the command that is due.
pub(crate) async fn watch_own(
    consensus: Consensus,
    stop: CancellationToken,
    change: impl Fn(&Ledger) -> Option<ClusterCommand> + Send + Sync,
) {
    while tokio::time::timeout(OWN_POLL_INTERVAL, stop.cancelled()).await.is_err() {
        let due = change(&consensus.view().ledger);
        if let Some(command) = due {
            // A failed proposal is retried in the next iteration.
            let command = command_without_timestamp(CommandBody::Cluster(command), String::new());
            stop.run_until_cancelled(consensus.propose(vec![command])).await;
        }
    }
}

async fn raise_and_clear(consensus: &Consensus, heartbeats: &Heartbeats, stop: CancellationToken) {
    let mut previous = None;
    while tokio::time::timeout(POLL_INTERVAL, stop.cancelled()).await.is_err() {
        let view = consensus.view();
        let mut current = host_and_lane_conditions(&view.ledger, |node| host_health(heartbeats, node));
        current.extend(reading_conditions(&view.ledger, |node| {
            storage_health(heartbeats, node)
        }));
        current.extend(store_conditions(&view.ledger, |node| {
            heartbeats
                .latest(node)
                .map(|heartbeat| heartbeat.health.store_faults)
                .unwrap_or_default()
        }));
        // A new leader's first poll only sets the baseline.
        let changes = previous
            .replace(current.clone())
            .map(|previous| alarm_changes(&view.ledger, &previous, &current));
        let commands: Vec<_> = changes
            .into_iter()
            .flatten()
            .map(|command| command_without_timestamp(CommandBody::Cluster(command), String::new()))
            .collect();
        if commands.is_empty() {
            continue;
        }
        for result in consensus.propose(commands).await {
            if let Err(error) = result {
                tracing::debug!(%error, "retrying an alarm proposal");
            }
        }
    }
}

fn host_health(heartbeats: &Heartbeats, node: NodeId) -> HostHealth {
    HostHealth {
        clock_error_ms: heartbeats.clock_error_ms(node),
        disk: heartbeats
            .latest(node)
            .map(|heartbeat| (heartbeat.load.disk_free_bytes, heartbeat.load.disk_bytes)),
    }
}

fn storage_health(heartbeats: &Heartbeats, node: NodeId) -> ReadingStorageHealth {
    let health = heartbeats
        .latest(node)
        .map(|heartbeat| heartbeat.health)
        .unwrap_or_default();
    ReadingStorageHealth {
        lost: health.readings_lost,
        archive_fails: health.archive_fails && heartbeats.is_up(node),
    }
}
