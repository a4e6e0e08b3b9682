//! A replica's decision log. The newest leaves are in memory, and full bundles are in immutable files.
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
use portcullis_domain::ledger::Ledger;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use crate::decision_log::bundle::{Bundle, HashedLeaf, LEAVES, PAGE};
use crate::decision_log::bundle_store::BundleStore;
use crate::storage::blocking::Blocking;
use crate::storage::disk::Disk;
use crate::storage::encoding::invalid;

/// Number of leaves retained in memory for readers that tail the log.
const RECENT: usize = 4096;
/// The state machine waits when the bundle writer is this far behind.
const UNWRITTEN: u64 = 64 * 1024;
/// Maximum number of bundles that are written and synced together.
const ROUND: usize = 4;
/// Size limit for one read. The first leaf is always returned, even if it is larger.
const READ_BYTES: usize = 1 << 20;

/// Consecutive leaves with their entry numbers.
pub(crate) type Leaves = Vec<(u64, Bytes)>;

/// The result of a local read.
#[derive(Debug)]
pub(crate) enum FoundLeaves {
    /// Leaves starting at the requested entry. Empty at the end of the log.
    Here(Leaves),
    /// The requested entry is in this bundle, which has not been fetched yet.
    InMissingBundle(u64),
}

/// The decision log, shared by the state machine, the bundle writer and all readers.
#[derive(Debug)]
pub(crate) struct DecisionLog {
    pub(crate) bundles: BundleStore,
    tail: Mutex<Tail>,
    full: Notify,
    written: watch::Sender<WriterProgress>,
}

#[derive(Debug, Default)]
struct WriterProgress {
    /// Number of the next bundle to write. Earlier bundles are either durable or waiting to be fetched.
    next: u64,
    /// Set once the writer has exited.
    ended: Option<String>,
}

/// Notifies waiters when the writer exits for any reason.
struct WriterGuard<'a>(&'a DecisionLog);

impl Drop for WriterGuard<'_> {
    fn drop(&mut self) {
        self.0.end("its writer stopped");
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
pub(crate) fn head_of(ledger: &Ledger) -> (u64, Digest) {
    (ledger.log().size(), ledger.log().root())
}

impl DecisionLog {
    /// Opens the bundle directory. The log is empty until [`DecisionLog::install`] or `append` is called.
    pub(crate) fn open(disk: Arc<dyn Disk>, folder: PathBuf) -> io::Result<Self> {
        Ok(DecisionLog {
            bundles: BundleStore::open(disk, folder)?,
            tail: Mutex::default(),
            full: Notify::new(),
            written: watch::channel(WriterProgress::default()).0,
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

    /// Returns the leaves after the last full bundle, for inclusion in a snapshot.
    pub(crate) fn open_leaves(&self) -> Vec<Bytes> {
        let tail = self.tail();
        let from = tail.size() / LEAVES * LEAVES;
        let leaves = tail.leaves(from, LEAVES as usize);
        leaves.map(|leaf| leaf.bytes.clone()).collect()
    }

    /// Resets the log to a snapshot's state: the roots of all full bundles, and the leaves that follow them.
    pub(crate) fn install(&self, roots: Vec<Digest>, open: Vec<Bytes>) -> io::Result<()> {
        if open.len() as u64 >= LEAVES {
            return Err(invalid(format!(
                "{} leaves outside of full bundles; there are at most {}",
                open.len(),
                LEAVES - 1
            )));
        }
        let next = roots.len() as u64;
        {
            let mut tail = self.tail();
            tail.first = next * LEAVES;
            tail.leaves = open.into_iter().map(HashedLeaf::from).collect();
            self.bundles.reset(roots);
        }
        self.written.send_modify(|written| written.next = next);
        Ok(())
    }

    /// Appends leaves, and wakes the writer if a bundle is now full.
    pub(crate) fn append(&self, leaves: impl IntoIterator<Item = HashedLeaf>) {
        let mut tail = self.tail();
        let full = tail.size() / LEAVES;
        tail.leaves.extend(leaves);
        if tail.size() / LEAVES > full {
            drop(tail);
            self.full.notify_one();
        }
    }

    /// Waits until fewer than `MAX_UNWRITTEN_LEAVES` leaves are unwritten. Fails if the writer exits first.
    pub(crate) async fn wait_for_writer(&self) -> io::Result<()> {
        self.reached(|next| self.size() < next * LEAVES + UNWRITTEN).await
    }

    /// Waits until all bundles below `number` are durable or known to be missing. Fails if the writer exits first.
    pub(crate) async fn durable(&self, number: u64) -> io::Result<()> {
        self.reached(|next| next >= number).await
    }

    async fn reached(&self, enough: impl Fn(u64) -> bool) -> io::Result<()> {
        let mut written = self.written.subscribe();
        // The sender lives as long as self.
        let now = written
            .wait_for(|written| enough(written.next) || written.ended.is_some())
            .await
            .map_err(io::Error::other)?;
        match &now.ended {
            Some(why) if !enough(now.next) => Err(io::Error::other(format!("the decision log cannot be written: {why}"))),
            _ => Ok(()),
        }
    }

    /// Records that the writer has exited. The first reason wins.
    fn end(&self, why: &str) {
        self.written.send_modify(|written| {
            written.ended.get_or_insert_with(|| why.to_owned());
        });
    }

    /// Writes full bundles until `stop` is cancelled. An error is fatal for the node.
    pub(crate) async fn write_bundles(self: Arc<Self>, blocking: Blocking, stop: CancellationToken) -> io::Result<()> {
        self.written.send_modify(|written| written.ended = None);
        let _writing = WriterGuard(&self);
        let result = self.write_full(blocking, &stop).await;
        if let Err(error) = &result {
            self.end(&error.to_string());
        }
        result
    }

    async fn write_full(self: &Arc<Self>, blocking: Blocking, stop: &CancellationToken) -> io::Result<()> {
        let mut memory = BytesMut::new();
        loop {
            let full = self.full.notified();
            let round = self.next_full();
            if round.is_empty() {
                tokio::select! {
                    () = full => continue,
                    () = stop.cancelled() => return Ok(()),
                }
            }
            let log = Arc::clone(self);
            memory = blocking.run(move || log.write(round, memory)).await?;
        }
    }

    fn next_full(&self) -> Vec<(u64, Vec<HashedLeaf>)> {
        let tail = self.tail();
        let full = tail.size() / LEAVES;
        (self.bundles.count()..full)
            .take(ROUND)
            .map(|number| {
                let leaves = tail.leaves(number * LEAVES, LEAVES as usize);
                (number, leaves.cloned().collect())
            })
            .collect()
    }

    /// Writes a batch of bundles and trims the in-memory tail. Returns `buffer` for reuse.
    fn write(&self, round: Vec<(u64, Vec<HashedLeaf>)>, mut memory: BytesMut) -> io::Result<BytesMut> {
        let bundles: Vec<Bundle> = round
            .into_iter()
            .map(|(number, leaves)| Bundle::of_hashed(number, &leaves, &mut memory))
            .collect();
        for bundle in bundles.iter().filter(|bundle| self.bundles.holds(bundle.number)) {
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
            // A snapshot may have been installed meanwhile; it never moves the log back.
            self.bundles.grow(&written);
            let next = self.bundles.count();
            while tail.leaves.len() >= RECENT + LEAVES as usize && tail.first / LEAVES < next {
                tail.leaves.drain(..LEAVES as usize);
                tail.first += LEAVES;
            }
            next
        };
        self.written
            .send_modify(|written| written.next = written.next.max(next));
        Ok(memory)
    }

    /// Reads up to `max` leaves starting at `from`. Blocks on disk I/O if they are no longer in memory.
    pub(crate) fn read(&self, from: u64, max: usize) -> io::Result<FoundLeaves> {
        {
            let tail = self.tail();
            if from >= tail.size() {
                return Ok(FoundLeaves::Here(Vec::new()));
            }
            if from >= tail.first {
                let leaves = tail.leaves(from, max).map(|leaf| leaf.bytes.clone());
                return Ok(FoundLeaves::Here(numbered(from, leaves)));
            }
        }
        let number = from / LEAVES;
        if !self.bundles.holds(number) {
            return Ok(FoundLeaves::InMissingBundle(number));
        }
        let page = self.bundles.page_of(from)?;
        let leaves = page.iter().skip((from % PAGE) as usize);
        Ok(FoundLeaves::Here(numbered(from, leaves.take(max).cloned())))
    }

    /// Returns whether a read starting at `from` needs no disk access.
    pub(crate) fn in_memory(&self, from: u64) -> bool {
        from >= self.tail().first
    }
}

fn numbered(from: u64, leaves: impl Iterator<Item = Bytes>) -> Leaves {
    let mut bytes = 0;
    leaves
        .enumerate()
        .take_while(|(i, leaf)| {
            bytes += leaf.len();
            *i == 0 || bytes <= READ_BYTES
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
        log.durable(count / LEAVES).await.unwrap();
        stop.cancel();
        writer.await.unwrap().unwrap();
    }

    fn read_everything(log: &DecisionLog) -> u64 {
        let mut next = 0;
        loop {
            let FoundLeaves::Here(leaves) = log.read(next, 100).unwrap() else {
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
    async fn a_bundle_that_replay_makes_differently_stops_the_writer() {
        let folder = tempfile::tempdir().unwrap();
        fill(&open(folder.path()), LEAVES).await;

        let again = open(folder.path());
        fill(&again, LEAVES).await;

        let other = open(folder.path());
        other.append((0..LEAVES).map(|number| leaf(number + 1).into()));
        let error = Arc::clone(&other)
            .write_bundles(Blocking::Threads, CancellationToken::new())
            .await
            .unwrap_err();
        assert!(error.to_string().contains("differs"), "{error}");
        // Waiters receive the writer's error.
        let error = other.durable(1).await.unwrap_err();
        assert!(error.to_string().contains("differs"), "{error}");
        assert!(other.wait_for_writer().await.is_ok());
    }

    #[tokio::test]
    async fn a_log_put_in_place_by_a_snapshot_names_what_it_lacks_and_takes_it_from_another() {
        let (a, b) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let size = 3 * LEAVES + 700;
        let whole = open(a.path());
        fill(&whole, size).await;
        let lacking = open(b.path());
        let roots = whole.bundles.roots(u64::MAX);
        let hashes: Vec<Digest> = (0..size).map(|number| leaf_hash(&leaf(number))).collect();
        assert_eq!(merkle::log_root(&roots, &whole.open_leaves()), merkle::root(&hashes));
        lacking.install(roots, whole.open_leaves()).unwrap();
        assert_eq!(lacking.bundles.missing(u64::MAX), 0..3);
        assert_eq!(lacking.bundles.missing(2), 0..2);
        assert_eq!(lacking.bundles.missing_count(), 3);
        assert!(matches!(
            lacking.read(LEAVES + 1, 1).unwrap(),
            FoundLeaves::InMissingBundle(1)
        ));

        for number in [1, 0, 2] {
            let file = whole.bundles.file(number).unwrap().unwrap();
            let wanted = lacking.bundles.root(number).unwrap();
            let bundle = Bundle::checked(number, wanted, file).unwrap();
            lacking.bundles.write(&[bundle]).unwrap();
            if number == 1 {
                assert_eq!(lacking.bundles.missing(u64::MAX), 0..1);
                assert!(matches!(lacking.read(LEAVES + 1, 1).unwrap(), FoundLeaves::Here(_)));
            }
        }
        assert!(lacking.bundles.missing(u64::MAX).is_empty());
        assert_eq!(lacking.bundles.missing_count(), 0);
        assert_eq!(read_everything(&lacking), size);
        let too_many = vec![leaf(0); LEAVES as usize];
        assert!(lacking.install(Vec::new(), too_many).is_err());
    }
}
