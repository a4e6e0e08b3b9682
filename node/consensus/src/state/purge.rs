//! Purges Raft log entries that are covered by snapshots.
//!
//! openraft's own policy retains a fixed number of entries. That is not enough: the log must reach back to the previous
//! snapshot in case the newest is lost, and the distance between snapshots depends on how long each takes.

use std::io;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::state::replica::Replica;
use crate::state::state_machine::Raft;

/// After each new snapshot, purges the entries that the previous snapshot covers. Retains at least `min_retained`
/// entries before the newest snapshot, so that a briefly offline node can catch up from the log.
pub(crate) async fn run(
    raft: Raft,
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
        let upto = previous.map_or(0, |previous| previous.min(newest.saturating_sub(min_retained)));
        // `mutant!` injects a deliberate bug for mutation testing. Production uses `upto` as is.
        #[allow(clippy::redundant_locals, reason = "redundant only in builds without mutants")]
        let upto = portcullis_domain::mutant!(PurgesTooMuch, newest, upto);
        // If Raft has stopped, the task that monitors it reports the cause.
        if upto > 0 && raft.trigger().purge_log(upto).await.is_err() {
            return Ok(());
        }
    }
}
