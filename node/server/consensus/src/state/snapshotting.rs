//! Schedules snapshots after a configured number of entries, deferring them up to a limit while the log is busy.
//!
//! openraft's own policy would not defer. But a snapshot costs CPU and disk I/O in proportion to the ledger's open
//! records, and all nodes take it at the same moment, which hurts most under heavy write load.
//!
//! Decision log entries count as well as Raft entries, because one Raft entry can hold dozens of commands to replay.
//!
//! If the last snapshot was large, the next one also waits for a proportional number of entries. With a fixed interval,
//! the snapshot bytes written per log entry would grow with the ledger.
//!
//! An activated cluster version gets a snapshot at once, so that no later start has to apply commands by older rules.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::storage::RaftStateMachine as _;
use portcullis_ledger::Ledger;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::decision_log::load::LogLoad;
use crate::errors::ChangeError;
use crate::state::replica::Replica;
use crate::state::state_machine::Raft;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A snapshot is deferred for at most this multiple of the configured number of Raft entries.
const MAX_DEFERRAL_FACTOR: u64 = 10;
/// Deferral also ends after this many decision log entries, which limits replay after a restart to a few seconds.
const MAX_REPLAY_ENTRIES: u64 = 500_000;
/// Limits the snapshot bytes written per decision log entry. A lower value saves writes, but lengthens the replay after a
/// restart in proportion to the ledger's size.
const SNAPSHOT_BYTES_PER_ENTRY: u64 = 4096;
/// A snapshot up to this size does not wait for the log to grow.
const SMALL_SNAPSHOT_BYTES: u64 = 4 << 20;
/// Delay before retrying a trigger that produced no snapshot. openraft ignores triggers until it has recorded the
/// previous snapshot as complete.
const TRIGGER_RETRY_DELAY: Duration = Duration::from_secs(5);
/// Poll interval while a caller waits for a snapshot.
const COMPLETION_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Waits for a snapshot that covers all entries applied so far, triggering one if needed.
pub(crate) async fn take(raft: &Raft, replica: &Replica) -> Result<(), ChangeError> {
    let applied = replica.ledger.checkpoint().raft_index;
    loop {
        if let Some(reason) = &*replica.fatal.borrow() {
            return Err(ChangeError::Stopped(reason.clone()));
        }
        let newest_snapshot_index = raft.metrics().borrow_watched().snapshot.map_or(0, |id| id.index);
        if newest_snapshot_index >= applied {
            return Ok(());
        }
        // Trigger on every iteration: openraft ignores triggers while it builds another snapshot, which may cover fewer
        // entries.
        let triggered = raft.trigger().snapshot().await;
        triggered.map_err(|fatal| ChangeError::Stopped(fatal.to_string()))?;
        tokio::time::sleep(COMPLETION_POLL_INTERVAL).await;
    }
}

/// Returns the Raft index and the file content of a snapshot of the current state, without storing it.
pub(crate) async fn encode(raft: &Raft) -> io::Result<(u64, Vec<u8>)> {
    let builder = raft.with_state_machine(|machine| Box::pin(machine.get_snapshot_builder()));
    let builder = builder.await.map_err(|fatal| io::Error::other(fatal.to_string()))?;
    Box::pin(builder.encode()).await
}

/// Takes a snapshot whenever one is due, normally after `interval_entries` entries. `snapshot_version` is the cluster
/// version of the snapshot from which the node started, or 0 without one.
pub(crate) async fn run(
    raft: Raft,
    replica: Arc<Replica>,
    interval_entries: u64,
    mut snapshot_version: u32,
    stop: CancellationToken,
) -> io::Result<()> {
    let mut load = LogLoad::new(replica.ledger.checkpoint().log_size);
    let newest_snapshot_index = || {
        let (meta, _) = replica.current_snapshot()?;
        meta.last_log_id.map(|id| id.index)
    };
    // The newest snapshot's Raft index, and the decision log's size at that snapshot. For later snapshots, the loop
    // records the size when it notices them, which is slightly too high.
    let (mut snapshot_index, mut size_at_snapshot) = (newest_snapshot_index(), replica.base_frontier().size());
    let mut triggered_at: Option<Instant> = None;
    let mut snapshot_bytes = newest_snapshot_bytes(&replica).await;
    loop {
        tokio::select! {
            () = tokio::time::sleep(POLL_INTERVAL) => {}
            () = stop.cancelled() => return Ok(()),
        }
        let served_version = |ledger: &Ledger| ledger.is_served().then(|| ledger.version());
        if let Some(version) = replica
            .ledger
            .read(served_version)
            .filter(|version| *version > snapshot_version)
        {
            if !matches!(stop.run_until_cancelled(take(&raft, &replica)).await, Some(Ok(()))) {
                return Ok(());
            }
            snapshot_version = version;
        }
        let head = replica.ledger.checkpoint();
        let busy = load.check_busy(head.log_size);
        let newest_snapshot_index = newest_snapshot_index();
        if newest_snapshot_index != snapshot_index {
            (snapshot_index, size_at_snapshot, triggered_at) = (newest_snapshot_index, head.log_size, None);
            snapshot_bytes = newest_snapshot_bytes(&replica).await;
        }
        let raft_entries = head.raft_index.saturating_sub(snapshot_index.unwrap_or(0));
        let pending = triggered_at.is_some_and(|triggered_at| triggered_at.elapsed() < TRIGGER_RETRY_DELAY);
        if pending
            || !is_due(
                raft_entries,
                head.log_size.saturating_sub(size_at_snapshot),
                interval_entries,
                busy,
                snapshot_bytes,
            )
        {
            continue;
        }
        triggered_at = Some(Instant::now());
        // If Raft has stopped, the task that monitors it reports the cause.
        if raft.trigger().snapshot().await.is_err() {
            return Ok(());
        }
    }
}

/// The size of the newest snapshot; 0 if it is missing or unreadable, so that the next one does not wait.
async fn newest_snapshot_bytes(replica: &Replica) -> u64 {
    let Some((_, file)) = replica.current_snapshot() else {
        return 0;
    };
    let snapshots = replica.snapshots.clone();
    replica.blocking.run(move || snapshots.size(&file)).await.unwrap_or(0)
}

/// Returns whether a snapshot is due, given the Raft and decision log entries since the last snapshot and that
/// snapshot's size.
fn is_due(raft_entries: u64, log_entries: u64, interval_entries: u64, busy: bool, snapshot_bytes: u64) -> bool {
    let overdue =
        raft_entries >= interval_entries.saturating_mul(MAX_DEFERRAL_FACTOR) || log_entries >= MAX_REPLAY_ENTRIES;
    let amortized = snapshot_bytes
        <= log_entries
            .saturating_mul(SNAPSHOT_BYTES_PER_ENTRY)
            .max(SMALL_SNAPSHOT_BYTES);
    raft_entries.max(log_entries) >= interval_entries && (overdue || (amortized && !busy))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshot_is_deferred_under_load_up_to_a_limit() {
        assert!(!is_due(99, 99, 100, false, SMALL_SNAPSHOT_BYTES));
        assert!(is_due(100, 100, 100, false, SMALL_SNAPSHOT_BYTES));
        assert!(!is_due(100, 100, 100, true, SMALL_SNAPSHOT_BYTES));
        assert!(!is_due(999, MAX_REPLAY_ENTRIES - 1, 100, true, SMALL_SNAPSHOT_BYTES));
        assert!(is_due(1000, 1000, 100, true, SMALL_SNAPSHOT_BYTES));
        assert!(is_due(100, MAX_REPLAY_ENTRIES, 100, true, SMALL_SNAPSHOT_BYTES));
    }

    #[test]
    fn batched_commands_do_not_lengthen_the_replay() {
        let interval = |batch| (1..).find(|entries| is_due(*entries / batch, *entries, 10_000, false, 0));
        assert_eq!([1, 64].map(interval), [Some(10_000); 2]);
    }

    #[test]
    fn interval_grows_with_snapshot_size_up_to_a_limit() {
        let interval = |bytes| (1..).find(|entries| is_due(*entries, *entries, 10_000, false, bytes));
        assert_eq!(
            [0, 40_000_000, 102_400_000, 500_000_000].map(interval),
            [10_000, 10_000, 25_000, 100_000].map(Some)
        );
        assert!(is_due(10_000, MAX_REPLAY_ENTRIES, 10_000, false, u64::MAX));
    }
}
