//! A replica's decision log. Its entries are the leaves of a Merkle tree. The newest leaves are in memory, and each
//! full bundle of 4096 leaves is in an immutable file.
//!
//! The state machine appends leaves in order, and a writer task persists each full bundle. Until then, the leaves can
//! be recovered from the Raft log and the tail stored in the snapshot. After a snapshot install, a replica has the
//! roots of older bundles but may lack their files, which [`crate::catch_up::fetch`] downloads.
//!
//! | module | purpose |
//! |---|---|
//! | `mod` | in-memory tail, bundle writer and local reads |
//! | `bundle` | file format for 4096 leaves |
//! | `bundle_store` | directory of bundle files |
//! | `merkle` | Merkle tree over leaves, pages and bundles |
//! | `leaf_cache` | cache of the newest decoded leaves |
//! | `load` | growth rate, for throttling background work |

pub(crate) mod bundle;
pub(crate) mod bundle_store;
pub(crate) mod leaf_cache;
pub(crate) mod load;
pub(crate) mod merkle;

use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::{Bytes, BytesMut};
use portcullis_domain::id::Digest;
use portcullis_ledger::Ledger;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use crate::decision_log::bundle::{BUNDLE_LEAVES, Bundle, HashedLeaf, PAGE_LEAVES};
use crate::decision_log::bundle_store::BundleStore;
use crate::storage::blocking::Blocking;
use crate::storage::disk::Disk;
use crate::storage::encoding::invalid;

/// Number of leaves retained in memory for readers that tail the log.
const MIN_TAIL_LEAVES: usize = 4096;
/// The state machine waits when the bundle writer is this far behind.
const MAX_UNWRITTEN_LEAVES: u64 = 64 * 1024;
/// Maximum number of bundles that are written and synced together.
const WRITE_BATCH_BUNDLES: usize = 4;
/// Size limit for one read. The first leaf is always returned, even if it is larger.
const MAX_READ_BYTES: usize = 1 << 20;

/// Consecutive leaves with their entry numbers.
pub(crate) type Leaves = Vec<(u64, Bytes)>;

/// The result of a local read.
#[derive(Debug)]
pub(crate) enum FoundLeaves {
    /// Leaves starting at the requested entry. Empty at the end of the log.
    Present(Leaves),
    /// The requested entry is in this bundle, which has not been fetched yet.
    InMissingBundle(u64),
}

/// The decision log, shared by the state machine, the bundle writer and all readers.
#[derive(Debug)]
pub(crate) struct DecisionLog {
    pub(crate) bundles: BundleStore,
    tail: Mutex<Tail>,
    bundle_filled: Notify,
    writer_progress: watch::Sender<WriterProgress>,
}

#[derive(Debug, Default)]
struct WriterProgress {
    /// Number of the next bundle to write. Earlier bundles are either durable or waiting to be fetched.
    next_bundle: u64,
    /// Set once the writer has exited.
    stop_reason: Option<String>,
}

/// Notifies waiters when the writer exits for any reason.
struct WriterGuard<'a>(&'a DecisionLog);

impl Drop for WriterGuard<'_> {
    fn drop(&mut self) {
        self.0.mark_writer_stopped("its writer stopped");
    }
}

#[derive(Debug, Default)]
struct Tail {
    /// Entry number of `leaves[0]`, always at a bundle boundary.
    first: u64,
    leaves: VecDeque<HashedLeaf>,
}

impl Tail {
    fn size(&self) -> u64 {
        self.first + self.leaves.len() as u64
    }

    fn leaves(&self, from: u64, count: usize) -> impl Iterator<Item = &HashedLeaf> {
        let at = (from - self.first) as usize;
        self.leaves.range(at..self.leaves.len().min(at.saturating_add(count)))
    }
}

/// Returns the size and Merkle root of a ledger's log.
pub(crate) fn log_size_and_root(ledger: &Ledger) -> (u64, Digest) {
    (ledger.log().size(), ledger.log().root())
}

impl DecisionLog {
    /// Opens the bundle directory. The log is empty until [`DecisionLog::install`] or `append` is called.
    pub(crate) fn open(disk: Arc<dyn Disk>, folder: PathBuf) -> io::Result<Self> {
        Ok(DecisionLog {
            bundles: BundleStore::open(disk, folder)?,
            tail: Mutex::default(),
            bundle_filled: Notify::new(),
            writer_progress: watch::channel(WriterProgress::default()).0,
        })
    }

    fn tail(&self) -> MutexGuard<'_, Tail> {
        // Poisoning can be ignored, because no update can panic halfway.
        self.tail.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Number of leaves.
    pub(crate) fn size(&self) -> u64 {
        self.tail().size()
    }

    /// Returns the size of the leaves in memory.
    pub(crate) fn tail_bytes(&self) -> usize {
        self.tail().leaves.iter().map(|leaf| leaf.bytes.len()).sum()
    }

    /// Returns the leaves after the last full bundle, for inclusion in a snapshot.
    pub(crate) fn unbundled_leaves(&self) -> Vec<Bytes> {
        let tail = self.tail();
        let from = tail.size() / BUNDLE_LEAVES * BUNDLE_LEAVES;
        let leaves = tail.leaves(from, BUNDLE_LEAVES as usize);
        leaves.map(|leaf| leaf.bytes.clone()).collect()
    }

    /// Resets the log to a snapshot's state: the roots of all full bundles, and the leaves that follow them.
    pub(crate) fn install(&self, roots: Vec<Digest>, unbundled: Vec<Bytes>) -> io::Result<()> {
        if unbundled.len() as u64 >= BUNDLE_LEAVES {
            return Err(invalid(format!(
                "{} leaves outside of full bundles; there are at most {}",
                unbundled.len(),
                BUNDLE_LEAVES - 1
            )));
        }
        let next = roots.len() as u64;
        {
            let mut tail = self.tail();
            tail.first = next * BUNDLE_LEAVES;
            tail.leaves = unbundled.into_iter().map(HashedLeaf::from).collect();
            self.bundles.reset(roots);
        }
        self.writer_progress.send_modify(|progress| progress.next_bundle = next);
        Ok(())
    }

    /// Appends leaves, and wakes the writer if a bundle is now full.
    pub(crate) fn append(&self, leaves: impl IntoIterator<Item = HashedLeaf>) {
        let mut tail = self.tail();
        let full_bundles_before = tail.size() / BUNDLE_LEAVES;
        tail.leaves.extend(leaves);
        if tail.size() / BUNDLE_LEAVES > full_bundles_before {
            drop(tail);
            self.bundle_filled.notify_one();
        }
    }

    /// Waits until fewer than `MAX_UNWRITTEN_LEAVES` leaves are unwritten. Fails if the writer exits first.
    pub(crate) async fn wait_for_writer(&self) -> io::Result<()> {
        self.wait_for_progress(|next| self.size() < next * BUNDLE_LEAVES + MAX_UNWRITTEN_LEAVES)
            .await
    }

    /// Waits until all bundles below `number` are durable or known to be missing. Fails if the writer exits first.
    pub(crate) async fn wait_until_durable(&self, number: u64) -> io::Result<()> {
        self.wait_for_progress(|next| next >= number).await
    }

    async fn wait_for_progress(&self, is_done: impl Fn(u64) -> bool) -> io::Result<()> {
        let mut progress = self.writer_progress.subscribe();
        // `wait_for` cannot fail, because `self` owns the sender.
        let current = progress
            .wait_for(|progress| is_done(progress.next_bundle) || progress.stop_reason.is_some())
            .await
            .map_err(io::Error::other)?;
        match &current.stop_reason {
            Some(reason) if !is_done(current.next_bundle) => Err(io::Error::other(format!(
                "the decision log cannot be written: {reason}"
            ))),
            _ => Ok(()),
        }
    }

    /// Records that the writer has exited. The first reason wins.
    fn mark_writer_stopped(&self, reason: &str) {
        self.writer_progress.send_modify(|progress| {
            progress.stop_reason.get_or_insert_with(|| reason.to_owned());
        });
    }

    /// Writes full bundles until `stop` is cancelled. An error is fatal for the node.
    pub(crate) async fn write_bundles(self: Arc<Self>, blocking: Blocking, stop: CancellationToken) -> io::Result<()> {
        self.writer_progress.send_modify(|progress| progress.stop_reason = None);
        let _guard = WriterGuard(&self);
        let result = self.writer_loop(blocking, &stop).await;
        if let Err(error) = &result {
            self.mark_writer_stopped(&error.to_string());
        }
        result
    }

    async fn writer_loop(self: &Arc<Self>, blocking: Blocking, stop: &CancellationToken) -> io::Result<()> {
        let mut buffer = BytesMut::new();
        loop {
            let bundle_filled = self.bundle_filled.notified();
            let batch = self.next_write_batch();
            if batch.is_empty() {
                tokio::select! {
                    () = bundle_filled => continue,
                    () = stop.cancelled() => return Ok(()),
                }
            }
            let log = Arc::clone(self);
            buffer = blocking.run(move || log.write(batch, buffer)).await?;
        }
    }

    fn next_write_batch(&self) -> Vec<(u64, Vec<HashedLeaf>)> {
        let tail = self.tail();
        let full_bundles = tail.size() / BUNDLE_LEAVES;
        (self.bundles.count()..full_bundles)
            .take(WRITE_BATCH_BUNDLES)
            .map(|number| {
                let leaves = tail.leaves(number * BUNDLE_LEAVES, BUNDLE_LEAVES as usize);
                (number, leaves.cloned().collect())
            })
            .collect()
    }

    /// Writes a batch of bundles and trims the in-memory tail. Returns `buffer` for reuse.
    fn write(&self, batch: Vec<(u64, Vec<HashedLeaf>)>, mut buffer: BytesMut) -> io::Result<BytesMut> {
        let bundles: Vec<Bundle> = batch
            .into_iter()
            .map(|(number, leaves)| Bundle::from_hashed_leaves(number, &leaves, &mut buffer))
            .collect();
        for bundle in bundles.iter().filter(|bundle| self.bundles.contains(bundle.number)) {
            // Replay has regenerated a bundle that was written before the restart. The two must match.
            if self.bundles.root_on_disk(bundle.number)? != bundle.root {
                return Err(invalid(format!(
                    "{} does not match the replayed Raft log: this replica differs from its earlier state; remove \
                     this node from the cluster and add a new one with a new id",
                    self.bundles.path(bundle.number).display()
                )));
            }
        }
        self.bundles.write(&bundles)?;
        let written: Vec<_> = bundles.iter().map(|bundle| (bundle.number, bundle.root)).collect();
        let next = {
            let mut tail = self.tail();
            // A snapshot may have been installed during the write. That can only have advanced the log, and
            // `append_roots` skips the roots that the snapshot already added.
            self.bundles.append_roots(&written);
            let next = self.bundles.count();
            while tail.leaves.len() >= MIN_TAIL_LEAVES + BUNDLE_LEAVES as usize && tail.first / BUNDLE_LEAVES < next {
                tail.leaves.drain(..BUNDLE_LEAVES as usize);
                tail.first += BUNDLE_LEAVES;
            }
            next
        };
        self.writer_progress
            .send_modify(|progress| progress.next_bundle = progress.next_bundle.max(next));
        Ok(buffer)
    }

    /// Reads up to `max` leaves starting at `from`. Blocks on disk I/O if they are no longer in memory.
    pub(crate) fn read(&self, from: u64, max: usize) -> io::Result<FoundLeaves> {
        {
            let tail = self.tail();
            if from >= tail.size() {
                return Ok(FoundLeaves::Present(Vec::new()));
            }
            if from >= tail.first {
                let leaves = tail.leaves(from, max).map(|leaf| leaf.bytes.clone());
                return Ok(FoundLeaves::Present(number_and_limit_leaves(from, leaves)));
            }
        }
        let number = from / BUNDLE_LEAVES;
        if !self.bundles.contains(number) {
            return Ok(FoundLeaves::InMissingBundle(number));
        }
        let page = self.bundles.page_of(from)?;
        let leaves = page.iter().skip((from % PAGE_LEAVES) as usize);
        Ok(FoundLeaves::Present(number_and_limit_leaves(
            from,
            leaves.take(max).cloned(),
        )))
    }

    /// Returns whether a read starting at `from` needs no disk access.
    pub(crate) fn in_memory(&self, from: u64) -> bool {
        from >= self.tail().first
    }
}

fn number_and_limit_leaves(from: u64, leaves: impl Iterator<Item = Bytes>) -> Leaves {
    let mut bytes = 0;
    leaves
        .enumerate()
        .take_while(|(i, leaf)| {
            bytes += leaf.len();
            *i == 0 || bytes <= MAX_READ_BYTES
        })
        .map(|(i, leaf)| (from + i as u64, leaf))
        .collect()
}

#[cfg(test)]
mod tests {
    use portcullis_domain::merkle::leaf_hash;

    use super::*;
    use crate::storage::disk::StdDisk;

    fn leaf(number: u64) -> Bytes {
        Bytes::from(format!("leaf {number}"))
    }

    fn open(folder: &std::path::Path) -> Arc<DecisionLog> {
        Arc::new(DecisionLog::open(Arc::new(StdDisk), folder.to_owned()).unwrap())
    }

    async fn fill(log: &Arc<DecisionLog>, count: u64) {
        let stop = CancellationToken::new();
        let writer = tokio::spawn(Arc::clone(log).write_bundles(Blocking::Threads, stop.clone()));
        log.append((log.size()..count).map(|number| leaf(number).into()));
        log.wait_until_durable(count / BUNDLE_LEAVES).await.unwrap();
        stop.cancel();
        writer.await.unwrap().unwrap();
    }

    fn read_everything(log: &DecisionLog) -> u64 {
        let mut next = 0;
        loop {
            let FoundLeaves::Present(leaves) = log.read(next, 100).unwrap() else {
                panic!("bundle missing at {next}");
            };
            if leaves.is_empty() {
                return next;
            }
            for (number, bytes) in leaves {
                assert_eq!(number, next);
                assert_eq!(bytes, leaf(number));
                next += 1;
            }
        }
    }

    #[tokio::test]
    async fn leaves_are_read_in_order_from_files_and_memory() {
        let folder = tempfile::tempdir().unwrap();
        let log = open(folder.path());
        fill(&log, 20_000).await;
        assert!(log.tail().first > 0, "old leaves should be evicted");
        assert!(!log.in_memory(0) && log.in_memory(19_999));
        assert_eq!(read_everything(&log), 20_000);
    }

    #[tokio::test]
    async fn divergent_replay_stops_the_writer() {
        let folder = tempfile::tempdir().unwrap();
        fill(&open(folder.path()), BUNDLE_LEAVES).await;

        let reopened = open(folder.path());
        fill(&reopened, BUNDLE_LEAVES).await;

        let diverged = open(folder.path());
        diverged.append((0..BUNDLE_LEAVES).map(|number| leaf(number + 1).into()));
        let error = Arc::clone(&diverged)
            .write_bundles(Blocking::Threads, CancellationToken::new())
            .await
            .unwrap_err();
        assert!(error.to_string().contains("differs"), "{error}");
        // Waiters receive the writer's error.
        let error = diverged.wait_until_durable(1).await.unwrap_err();
        assert!(error.to_string().contains("differs"), "{error}");
        assert!(diverged.wait_for_writer().await.is_ok());
    }

    #[tokio::test]
    async fn missing_bundles_are_reported_and_backfilled_after_snapshot() {
        let (a, b) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let size = 3 * BUNDLE_LEAVES + 700;
        let source = open(a.path());
        fill(&source, size).await;
        let target = open(b.path());
        let roots = source.bundles.roots(u64::MAX);
        let hashes: Vec<Digest> = (0..size).map(|number| leaf_hash(&leaf(number))).collect();
        assert_eq!(
            merkle::log_root(&roots, &source.unbundled_leaves()),
            merkle::root(&hashes)
        );
        target.install(roots, source.unbundled_leaves()).unwrap();
        assert_eq!(target.bundles.first_missing_range(u64::MAX), 0..3);
        assert_eq!(target.bundles.first_missing_range(2), 0..2);
        assert_eq!(target.bundles.missing_count(), 3);
        assert!(matches!(
            target.read(BUNDLE_LEAVES + 1, 1).unwrap(),
            FoundLeaves::InMissingBundle(1)
        ));

        for number in [1, 0, 2] {
            let file = source.bundles.read_file(number).unwrap().unwrap();
            let expected_root = target.bundles.root(number).unwrap();
            let bundle = Bundle::verify(number, expected_root, file).unwrap();
            target.bundles.write(&[bundle]).unwrap();
            if number == 1 {
                assert_eq!(target.bundles.first_missing_range(u64::MAX), 0..1);
                assert!(matches!(
                    target.read(BUNDLE_LEAVES + 1, 1).unwrap(),
                    FoundLeaves::Present(_)
                ));
            }
        }
        assert!(target.bundles.first_missing_range(u64::MAX).is_empty());
        assert_eq!(target.bundles.missing_count(), 0);
        assert_eq!(read_everything(&target), size);
        let too_many = vec![leaf(0); BUNDLE_LEAVES as usize];
        assert!(target.install(Vec::new(), too_many).is_err());
    }
}
