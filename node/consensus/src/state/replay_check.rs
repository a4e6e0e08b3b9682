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
use crate::decision_log::bundle::LEAVES;
use crate::state::checkpoint::Checkpoint;
use crate::state::replica::Replica;
use crate::state::roots::Agreement;
use crate::storage::encoding::invalid;

/// Waits until replay reaches the recorded checkpoint, and fails if the log does not match it.
pub(crate) async fn check_replay(replica: Arc<Replica>, noted: Checkpoint, stop: CancellationToken) -> io::Result<()> {
    let mut applied = replica.applied.subscribe();
    tokio::select! {
        reached = applied.wait_for(|applied| *applied > noted.raft_index) => if reached.is_err() {
            return Ok(());
        },
        () = stop.cancelled() => return Ok(()),
    }
    let found = match replica.check_root(noted.log_size, &noted.root) {
        Agreement::Same => return Ok(()),
        Agreement::Different | Agreement::Unknown => {
            let of = Arc::clone(&replica);
            replica.blocking.run(move || root_at(&of, noted.log_size)).await?
        }
    };
    let here = match found {
        // The replica started from a snapshot newer than the checkpoint, and snapshots are verified on load.
        RootAtSize::TooOld => return Ok(()),
        RootAtSize::Known(root) if root == noted.root => return Ok(()),
        RootAtSize::Known(root) => format!("has root {root} at this size"),
        RootAtSize::TooNew(size) => format!("has {size} entries only"),
    };
    Err(invalid(format!(
        "before the last restart the decision log had {} entries and root {} after Raft entry {}; now it {here}: this replica \
         differs from what it was; remove this node from the cluster and add a new one with a new id",
        noted.log_size, noted.root, noted.raft_index,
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

/// Computes the root at `size` entries from the replica's starting frontier and the leaves appended since.
fn root_at(replica: &Replica, size: u64) -> io::Result<RootAtSize> {
    let mut head = replica.origin();
    while head.size() < size {
        let want = (size - head.size()).min(LEAVES) as usize;
        match replica.decision_log.read(head.size(), want)? {
            FoundLeaves::Here(leaves) if leaves.is_empty() => return Ok(RootAtSize::TooNew(head.size())),
            FoundLeaves::Here(leaves) => {
                let leaves: Vec<&[u8]> = leaves.iter().map(|(_, leaf)| leaf.as_ref()).collect();
                head.extend(leaf_hashes(&leaves));
            }
            // A snapshot was installed meanwhile.
            FoundLeaves::InMissingBundle(_) => return Ok(RootAtSize::TooOld),
        }
    }
    Ok(match head.size() == size {
        true => RootAtSize::Known(head.root()),
        false => RootAtSize::TooOld,
    })
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::ClusterId;
    use portcullis_domain::ledger::Ledger;
    use portcullis_domain::merkle::{leaf_hash, root_of};

    use super::*;
    use crate::decision_log::DecisionLog;
    use crate::raft_log::types::log_id;
    use crate::snapshots::Snapshots;
    use crate::storage::blocking::Blocking;
    use crate::storage::disk::StdDisk;

    /// Builds a replica that has replayed `leaves` leaves, up to Raft entry 9.
    fn replayed(folder: &std::path::Path, leaves: u64) -> Arc<Replica> {
        let disk = Arc::new(StdDisk);
        let decision_log = DecisionLog::open(disk.clone(), folder.to_owned()).unwrap();
        let snapshots = Snapshots::new(disk, folder.to_owned(), ClusterId([1; 16]));
        let replica = Replica::new(Ledger::new(), None, decision_log, snapshots, Blocking::Threads);
        let leaf = |leaf: u64| bytes::Bytes::from(leaf.to_be_bytes().to_vec()).into();
        replica.decision_log.append((0..leaves).map(leaf));
        replica.progressed(Some(log_id(1, 1, 9)));
        Arc::new(replica)
    }

    fn noted(size: u64, leaves: u64) -> Checkpoint {
        Checkpoint {
            raft_index: 9,
            log_size: size,
            root: root_of((0..leaves).map(|leaf| leaf_hash(&leaf.to_be_bytes()))),
        }
    }

    #[tokio::test]
    async fn a_replay_that_gives_another_root_or_too_few_entries_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let replica = replayed(folder.path(), 700);
        let check = async |noted| check_replay(Arc::clone(&replica), noted, CancellationToken::new()).await;
        check(noted(700, 700)).await.unwrap();
        check(noted(300, 300)).await.unwrap();
        let error = check(noted(300, 299)).await.unwrap_err();
        assert!(error.to_string().contains("differs from what it was"), "{error}");
        let error = check(noted(701, 701)).await.unwrap_err();
        assert!(error.to_string().contains("700 entries only"), "{error}");
    }

    #[tokio::test]
    async fn nothing_is_said_before_the_replay_has_come_to_the_place() {
        let folder = tempfile::tempdir().unwrap();
        let replica = replayed(folder.path(), 5);
        let mut later = noted(7, 7);
        later.raft_index = 10;
        let stop = CancellationToken::new();
        let check = tokio::spawn(check_replay(Arc::clone(&replica), later, stop.clone()));
        tokio::task::yield_now().await;
        assert!(!check.is_finished());
        stop.cancel();
        check.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn a_snapshot_that_is_newer_than_the_note_settles_it() {
        let folder = tempfile::tempdir().unwrap();
        let replica = replayed(folder.path(), 600);
        let mut head = replica.origin();
        (0..512_u64).for_each(|leaf| head.append(leaf_hash(&leaf.to_be_bytes())));
        replica.set_origin(head);
        let check = async |noted| check_replay(Arc::clone(&replica), noted, CancellationToken::new()).await;
        check(noted(511, 3)).await.unwrap();
        check(noted(512, 512)).await.unwrap();
        assert!(check(noted(513, 512)).await.is_err());
    }
}
