//! Purges Raft log entries that are covered by snapshots.
//!
//! openraft's own policy retains a fixed number of entries. That is not enough: the log must reach back to the previous
//! snapshot in case the newest is lost, and the distance between snapshots depends on how long each takes.

use std::io;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::raft_log::LogStore;
use crate::state::replica::Replica;
use crate::state::state_machine::Raft;

/// Limits the entries retained for offline nodes, because a restart reads the whole log and entries can be large.
const MAX_RETAINED_BYTES: u64 = 64 << 20;

/// After each new snapshot, purges the entries that the previous snapshot covers. Retains `min_retained` entries before
/// the newest snapshot, within `MAX_RETAINED_BYTES`, so that a briefly offline node can catch up from the log.
pub(crate) async fn run(
    raft: Raft,
    log: LogStore,
    replica: Arc<Replica>,
    min_retained: u64,
    stop: CancellationToken,
) -> io::Result<()> {
    let mut snapshot_index = replica.last_built_snapshot.subscribe();
    loop {
        tokio::select! {
            changed = snapshot_index.changed() => if changed.is_err() { return Ok(()) },
            () = stop.cancelled() => return Ok(()),
        }
        let newest = *snapshot_index.borrow_and_update();
        let snapshots = replica.snapshots.clone();
        let previous = replica.blocking.run(move || snapshots.previous_index(newest)).await?;
        let oversized = log.last_index_beyond(MAX_RETAINED_BYTES).unwrap_or(0);
        let expendable = newest.saturating_sub(min_retained).max(oversized);
        let upto = previous.map_or(0, |previous| previous.min(expendable));
        // `mutant!` injects a deliberate bug for mutation testing. Production uses `upto` as is.
        #[allow(clippy::redundant_locals, reason = "redundant only in builds without mutants")]
        let upto = portcullis_domain::mutant!(PurgesTooMuch, newest, upto);
        // If Raft has stopped, the task that monitors it reports the cause.
        if upto > 0 && raft.trigger().purge_log(upto).await.is_err() {
            return Ok(());
        }
    }
}
