//! When a snapshot is taken: after so many Raft entries, and beside a busy log only when it cannot wait any longer.
//!
//! openraft would take one at once. But a snapshot costs processor time and disk for everything that is open, and it comes
//! on all nodes at the same moment, when a log that is busy has the least of both to spare.
//!
//! A large snapshot also waits until the log has grown by about its size. At a fixed interval, the bytes written for each entry
//! would grow with the ledger.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::decision_log::load::LogLoad;
use crate::errors::ChangeError;
use crate::state::replica::Replica;
use crate::state::state_machine::Raft;

/// Time between looks.
const LOOK: Duration = Duration::from_millis(200);
/// A snapshot waits for a lull until so many times the usual number of Raft entries has come together ...
const PATIENCE: u64 = 10;
/// ... or this many entries of the decision log: what is applied again after a restart in the worst case, some seconds.
const ENTRIES_MOST: u64 = 500_000;
/// About what an entry of the decision log takes on disk.
const ENTRY_BYTES: u64 = 256;
/// A snapshot up to this size does not wait for the log to grow.
const SMALL_BYTES: u64 = 4 << 20;
/// One that was asked for and has not come is asked for again after this time: openraft leaves out what is asked of it while
/// it is about to note that the last one is done.
const ASK_AGAIN: Duration = Duration::from_secs(5);
/// Time between looks for a snapshot that somebody waits for.
const LOOK_FOR_IT: Duration = Duration::from_millis(20);

/// Takes a snapshot of everything that is applied by now, if there is none yet, and waits for it.
pub(crate) async fn take(raft: &Raft, replica: &Replica) -> Result<(), ChangeError> {
    let applied = replica.ledger.checkpoint().raft_index;
    loop {
        if let Some(reason) = &*replica.fatal.borrow() {
            return Err(ChangeError::Stopped(reason.clone()));
        }
        let newest = raft.metrics().borrow_watched().snapshot.map_or(0, |id| id.index);
        if newest >= applied {
            return Ok(());
        }
        // Again each time: openraft leaves out what is asked of it while it takes another one, which may be of less.
        let asked = raft.trigger().snapshot().await;
        asked.map_err(|fatal| ChangeError::Stopped(fatal.to_string()))?;
        tokio::time::sleep(LOOK_FOR_IT).await;
    }
}

/// Takes a snapshot whenever one is due: `every` so many Raft entries.
pub(crate) async fn run(raft: Raft, replica: Arc<Replica>, every: u64, stop: CancellationToken) -> io::Result<()> {
    let mut load = LogLoad::new(replica.ledger.checkpoint().log_size);
    let newest = || {
        let (meta, _) = replica.current_snapshot()?;
        meta.last_log_id.map(|id| id.index)
    };
    // Where the newest snapshot ends, and the size of the decision log there. Afterwards it is taken a little too large.
    let (mut snapshot, mut size_then) = (newest(), replica.origin().size());
    let mut asked: Option<Instant> = None;
    let mut bytes = newest_bytes(&replica).await;
    loop {
        tokio::select! {
            () = tokio::time::sleep(LOOK) => {}
            () = stop.cancelled() => return Ok(()),
        }
        let head = replica.ledger.checkpoint();
        let busy = load.busy(head.log_size);
        let newest = newest();
        if newest != snapshot {
            (snapshot, size_then, asked) = (newest, head.log_size, None);
            bytes = newest_bytes(&replica).await;
        }
        let since = head.raft_index.saturating_sub(snapshot.unwrap_or(0));
        let waits = asked.is_some_and(|asked| asked.elapsed() < ASK_AGAIN);
        if waits || !is_due(since, head.log_size.saturating_sub(size_then), every, busy, bytes) {
            continue;
        }
        asked = Some(Instant::now());
        // When Raft has stopped, whoever follows it says why.
        if raft.trigger().snapshot().await.is_err() {
            return Ok(());
        }
    }
}

/// The size of the newest snapshot; 0 if it is missing or unreadable, so that the next one does not wait.
async fn newest_bytes(replica: &Replica) -> u64 {
    let Some((_, file)) = replica.current_snapshot() else {
        return 0;
    };
    let snapshots = replica.snapshots.clone();
    replica.blocking.run(move || snapshots.size(&file)).await.unwrap_or(0)
}

/// Is a snapshot due, so many Raft entries and entries of the decision log after the last, which has `bytes`?
fn is_due(raft_entries: u64, entries: u64, every: u64, busy: bool, bytes: u64) -> bool {
    let late = raft_entries >= every.saturating_mul(PATIENCE) || entries >= ENTRIES_MOST;
    let amortized = bytes <= entries.saturating_mul(ENTRY_BYTES).max(SMALL_BYTES);
    raft_entries >= every && (late || (amortized && !busy))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_waits_for_a_lull_but_not_for_ever() {
        assert!(!is_due(99, 99, 100, false, SMALL_BYTES));
        assert!(is_due(100, 100, 100, false, SMALL_BYTES));
        assert!(!is_due(100, 100, 100, true, SMALL_BYTES));
        assert!(!is_due(999, ENTRIES_MOST - 1, 100, true, SMALL_BYTES));
        assert!(is_due(1000, 1000, 100, true, SMALL_BYTES));
        assert!(is_due(100, ENTRIES_MOST, 100, true, SMALL_BYTES));
        // A few Raft entries are applied again in no time, however large they are.
        assert!(!is_due(99, ENTRIES_MOST, 100, false, SMALL_BYTES));
    }

    #[test]
    fn a_large_snapshot_waits_for_as_much_log_but_the_replay_stays_bounded() {
        let interval = |bytes| (1..).find(|entries| is_due(*entries, *entries, 10_000, false, bytes));
        assert_eq!(
            [0, 4_000_000, 12_800_000, 500_000_000].map(interval),
            [10_000, 10_000, 50_000, 100_000].map(Some)
        );
        assert!(is_due(10_000, ENTRIES_MOST, 10_000, false, u64::MAX));
    }
}
