//! Verifies that replay after a restart reproduces the replica's earlier decision log.
//!
//! The index store records the decision log's size and root. If replay yields a different root at that size, the
//! replica has diverged and stops. The store is opened while the node is already serving, so the check completes
//! shortly after the replay.

use std::io;
use std::sync::Arc;

use portcullis_domain::id::Digest;
use portcullis_domain::merkle::leaf_hashes;
use tokio_util::sync::CancellationToken;

use crate::decision_log::FoundLeaves;
use crate::decision_log::bundle::BUNDLE_LEAVES;
use crate::state::checkpoint::Checkpoint;
use crate::state::replica::Replica;
use crate::state::roots::RootComparison;
use crate::storage::encoding::invalid;

/// Waits until replay reaches the recorded checkpoint, and fails if the log does not match it.
pub(crate) async fn check_replay(
    replica: Arc<Replica>,
    recorded: Checkpoint,
    stop: CancellationToken,
) -> io::Result<()> {
    let mut applied = replica.applied.subscribe();
    tokio::select! {
        reached = applied.wait_for(|applied| *applied > recorded.raft_index) => if reached.is_err() {
            return Ok(());
        },
        () = stop.cancelled() => return Ok(()),
    }
    let found = match replica.check_root(recorded.log_size, &recorded.root) {
        RootComparison::Same => return Ok(()),
        RootComparison::Different | RootComparison::Unknown => {
            let shared = Arc::clone(&replica);
            replica
                .blocking
                .run(move || root_at(&shared, recorded.log_size))
                .await?
        }
    };
    let mismatch = match found {
        // The replica started from a snapshot newer than the checkpoint, and snapshots are verified on load.
        RootAtSize::TooOld => return Ok(()),
        RootAtSize::Known(root) if root == recorded.root => return Ok(()),
        RootAtSize::Known(root) => format!("has root {root} at this size"),
        RootAtSize::TooNew(size) => format!("has {size} entries only"),
    };
    Err(invalid(format!(
        "before the last restart the decision log had {} entries and root {} after Raft entry {}; now it {mismatch}: this replica \
         differs from what it was; remove this node from the cluster and add a new one with a new id",
        recorded.log_size, recorded.root, recorded.raft_index,
    )))
}

/// The result of computing the log root at a given size.
enum RootAtSize {
    Known(Digest),
    /// This process started from a snapshot with a larger log.
    TooOld,
    /// The log has only this many entries.
    TooNew(u64),
}

/// Computes the Merkle root at `size` entries. Starts from the frontier (the subtree roots needed to extend the tree)
/// of the snapshot that the replica last loaded, and adds the entries appended since.
fn root_at(replica: &Replica, size: u64) -> io::Result<RootAtSize> {
    let mut frontier = replica.base_frontier();
    while frontier.size() < size {
        let batch_size = (size - frontier.size()).min(BUNDLE_LEAVES) as usize;
        match replica.decision_log.read(frontier.size(), batch_size)? {
            FoundLeaves::Present(leaves) if leaves.is_empty() => return Ok(RootAtSize::TooNew(frontier.size())),
            FoundLeaves::Present(leaves) => {
                let leaves: Vec<&[u8]> = leaves.iter().map(|(_, leaf)| leaf.as_ref()).collect();
                frontier.extend(leaf_hashes(&leaves));
            }
            // A snapshot was installed meanwhile.
            FoundLeaves::InMissingBundle(_) => return Ok(RootAtSize::TooOld),
        }
    }
    Ok(match frontier.size() == size {
        true => RootAtSize::Known(frontier.root()),
        false => RootAtSize::TooOld,
    })
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::ClusterId;
    use portcullis_domain::merkle::{leaf_hash, root_of};
    use portcullis_ledger::Ledger;

    use super::*;
    use crate::decision_log::DecisionLog;
    use crate::raft_log::types::log_id;
    use crate::snapshots::Snapshots;
    use crate::storage::blocking::Blocking;
    use crate::storage::disk::StdDisk;

    /// Builds a replica that has replayed `leaves` leaves, up to Raft entry 9.
    fn replayed_replica(folder: &std::path::Path, leaves: u64) -> Arc<Replica> {
        let disk = Arc::new(StdDisk);
        let decision_log = DecisionLog::open(disk.clone(), folder.to_owned()).unwrap();
        let snapshots = Snapshots::new(disk, folder.to_owned(), ClusterId([1; 16]));
        let replica = Replica::new(Ledger::new(), None, decision_log, snapshots, Blocking::Threads);
        let leaf = |leaf: u64| bytes::Bytes::from(leaf.to_be_bytes().to_vec()).into();
        replica.decision_log.append((0..leaves).map(leaf));
        replica.notify_applied(Some(log_id(1, 1, 9)));
        Arc::new(replica)
    }

    fn checkpoint(recorded_size: u64, hashed_leaves: u64) -> Checkpoint {
        Checkpoint {
            raft_index: 9,
            log_size: recorded_size,
            root: root_of((0..hashed_leaves).map(|leaf| leaf_hash(&leaf.to_be_bytes()))),
        }
    }

    #[tokio::test]
    async fn fails_on_a_different_root_or_too_few_entries() {
        let folder = tempfile::tempdir().unwrap();
        let replica = replayed_replica(folder.path(), 700);
        let check = async |recorded| check_replay(Arc::clone(&replica), recorded, CancellationToken::new()).await;
        check(checkpoint(700, 700)).await.unwrap();
        check(checkpoint(300, 300)).await.unwrap();
        let error = check(checkpoint(300, 299)).await.unwrap_err();
        assert!(error.to_string().contains("differs from what it was"), "{error}");
        let error = check(checkpoint(701, 701)).await.unwrap_err();
        assert!(error.to_string().contains("700 entries only"), "{error}");
    }

    #[tokio::test]
    async fn waits_until_replay_reaches_the_checkpoint() {
        let folder = tempfile::tempdir().unwrap();
        let replica = replayed_replica(folder.path(), 5);
        let mut later = checkpoint(7, 7);
        later.raft_index = 10;
        let stop = CancellationToken::new();
        let check = tokio::spawn(check_replay(Arc::clone(&replica), later, stop.clone()));
        tokio::task::yield_now().await;
        assert!(!check.is_finished());
        stop.cancel();
        check.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn skips_a_checkpoint_older_than_the_snapshot() {
        let folder = tempfile::tempdir().unwrap();
        let replica = replayed_replica(folder.path(), 600);
        let mut frontier = replica.base_frontier();
        (0..512_u64).for_each(|leaf| frontier.append(leaf_hash(&leaf.to_be_bytes())));
        replica.set_base_frontier(frontier);
        let check = async |recorded| check_replay(Arc::clone(&replica), recorded, CancellationToken::new()).await;
        check(checkpoint(511, 3)).await.unwrap();
        check(checkpoint(512, 512)).await.unwrap();
        assert!(check(checkpoint(513, 512)).await.is_err());
    }
}
