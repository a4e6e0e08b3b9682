//! Fetches missing data from peers: bundles (files of consecutive decision log entries) after a snapshot install, and
//! blobs that this replica never received.
//!
//! All data is verified: a bundle against the Merkle root known from the local ledger, and a blob against its digest.
//! Bundle downloads are pipelined: one batch is verified and synced while the next is received.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use portcullis_domain::backoff::Backoff;
use portcullis_domain::id::{Digest, NodeId};
use portcullis_proto::internal::v1 as pb;
use portcullis_transfer::Activity;
use tokio::sync::{Mutex, mpsc};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status, Streaming};

use crate::blobs::derived::blob_key;
use crate::decision_log::bundle::{Bundle, MAX_BUNDLE_BYTES};
use crate::network::leadership::members;
use crate::network::peers::{Peers, TrafficClass};
use crate::state::replica::Replica;
use crate::state::state_machine::Raft;

/// How long to wait for a peer that sends no data.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Used when no peer could supply the missing bundles.
const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(8));
/// Each call requests as many bundles as can be downloaded in about this time, up to `MAX_BUNDLES_PER_CALL`. Short
/// calls let a read of the log fetch the bundle that it needs in between.
const TARGET_CALL_DURATION: Duration = Duration::from_secs(1);
const MAX_BUNDLES_PER_CALL: u64 = 1024;
/// A batch is written and synced once it has this many bundles, or reaches `BATCH_BYTES`.
const BATCH_BUNDLES: usize = 8;
const BATCH_BYTES: usize = 16 << 20;
const MAX_BLOB_DOWNLOAD_BYTES: usize = 64 << 20;

/// Received bundles waiting to be written, as pairs of bundle number and file content.
type Batch = Vec<(u64, Bytes)>;

/// Downloads bundles and blobs from peers.
#[derive(Clone)]
pub(crate) struct Fetcher {
    pub(crate) peers: Peers,
    pub(crate) raft: Raft,
    pub(crate) replica: Arc<Replica>,
    /// Held during a download of bundles, so that several readers do not fetch the same one.
    pub(crate) bundle_download_lock: Arc<Mutex<()>>,
    pub(crate) bundle_activity: Activity,
}

impl Fetcher {
    /// Fetches missing bundles until `stop` is cancelled.
    pub(crate) async fn run(self, stop: CancellationToken) -> io::Result<()> {
        let mut changes = self.replica.log_size.subscribe();
        loop {
            let work = async {
                self.fetch_all().await;
                // Only a snapshot install can create a gap, and it also changes the log size.
                let _ = changes.changed().await;
            };
            tokio::select! {
                () = work => {}
                () = stop.cancelled() => return Ok(()),
            }
        }
    }

    async fn fetch_all(&self) {
        let (start, mut count, mut bytes) = (Instant::now(), 0, 0);
        let (mut backoff, mut request_size) = (RETRY_BACKOFF, 1);
        loop {
            let missing = self.replica.decision_log.bundles.first_missing_range(request_size);
            if missing.is_empty() {
                break;
            }
            let first = missing.start;
            match self.fetch_bundles(missing).await {
                Ok(stats) => {
                    count += stats.bundles;
                    bytes += stats.bytes;
                    request_size = stats.next_request_size();
                    backoff.reset();
                }
                Err(detail) => {
                    tracing::warn!(bundle = first, detail, "a bundle of the decision log is missing here");
                    tokio::time::sleep(backoff.next_delay()).await;
                }
            }
        }
        if count > 0 {
            let seconds = start.elapsed().as_secs_f64();
            let megabytes = bytes as f64 / 1e6;
            tracing::info!(count, megabytes, seconds, "all decision log bundles are present");
        }
    }

    /// Downloads, verifies and stores consecutive bundles from the first peer that supplies any. Succeeds if at least
    /// one bundle was stored, or if the first requested bundle is already present.
    pub(crate) async fn fetch_bundles(&self, wanted: Range<u64>) -> Result<FetchStats, String> {
        // Proceed without the lock if its holder makes no progress. That happens, for example, if the holder is serving
        // a stream whose client has stopped reading.
        let _download = self
            .bundle_activity
            .timeout(IDLE_TIMEOUT, self.bundle_download_lock.lock())
            .await;
        let first_present = wanted
            .clone()
            .find(|number| self.replica.decision_log.bundles.contains(*number));
        let wanted = wanted.start..first_present.unwrap_or(wanted.end);
        if wanted.is_empty() {
            return Ok(FetchStats::default());
        }
        let mut errors = Vec::new();
        for (node, address) in self.peers_by_preference() {
            let fetched = self.fetch_bundles_from(node, &address, wanted.clone()).await;
            match fetched {
                (fetched, Ok(())) if fetched.bundles > 0 => return Ok(fetched),
                (fetched, Err(why)) if fetched.bundles > 0 => {
                    tracing::warn!(node, why, "a node stopped sending decision log bundles");
                    return Ok(fetched);
                }
                (_, Ok(())) => errors.push(format!("node {node} sent nothing")),
                (_, Err(why)) => errors.push(format!("node {node}: {why}")),
            }
        }
        Err(join_errors(errors))
    }

    async fn fetch_bundles_from(
        &self,
        node: u64,
        address: &str,
        wanted: Range<u64>,
    ) -> (FetchStats, Result<(), String>) {
        let mut client = self.peers.client(node, address, TrafficClass::Bulk);
        let request = pb::GetBundlesRequest {
            first: wanted.start,
            count: u32::try_from(wanted.end - wanted.start).unwrap_or(u32::MAX),
        };
        let (activity, start) = (&self.bundle_activity, Instant::now());
        let request = activity.track(self.peers.request(node, request));
        let pieces = match activity.timeout(IDLE_TIMEOUT, client.get_bundles(request)).await {
            Ok(Ok(response)) => response.into_inner(),
            Ok(Err(status)) => return (FetchStats::default(), Err(status.message().to_owned())),
            Err(_) => return (FetchStats::default(), Err(timeout_message())),
        };
        let (batch_tx, batch_rx) = mpsc::channel(1);
        let mut stats = FetchStats::default();
        // If storing fails, the channel closes, which also ends the download.
        let receiving = receive(pieces, activity, wanted, batch_tx);
        let (received, stored) = tokio::join!(receiving, self.store_batches(batch_rx, &mut stats));
        stats.elapsed = start.elapsed();
        (stats, stored.and(received))
    }

    /// Verifies received bundles and stores them durably.
    async fn store_batches(&self, mut batch_rx: mpsc::Receiver<Batch>, stats: &mut FetchStats) -> Result<(), String> {
        while let Some(batch) = batch_rx.recv().await {
            let replica = Arc::clone(&self.replica);
            let (count, bytes) = (
                batch.len() as u64,
                batch.iter().map(|(_, file)| file.len() as u64).sum::<u64>(),
            );
            let stored = self.replica.blocking.run(move || {
                let bundles = &replica.decision_log.bundles;
                let mut verified = Vec::with_capacity(batch.len());
                let mut mismatch = None;
                for (number, file) in batch {
                    let root = bundles.root(number).unwrap_or(Digest([0; 32]));
                    match Bundle::verify(number, root, file) {
                        Ok(bundle) => verified.push(bundle),
                        Err(error) => {
                            mismatch = Some(format!("its bundle {number} does not match the log: {error}"));
                            break;
                        }
                    }
                }
                bundles.write(&verified)?;
                Ok((verified.len() as u64, mismatch))
            });
            match stored.await {
                Ok((_, None)) => {
                    stats.bundles += count;
                    stats.bytes += bytes;
                }
                Ok((valid_count, Some(mismatch))) => {
                    stats.bundles += valid_count;
                    tracing::error!(bad = mismatch, "a node sent a bundle that is not in the log");
                    return Err(mismatch);
                }
                Err(error) => return Err(error.to_string()),
            }
        }
        Ok(())
    }

    /// Downloads and verifies one blob. `activity` records progress for the idle timeout. Downloads that may queue
    /// behind each other must share it, so that a waiting download does not time out while another one progresses.
    pub(crate) async fn fetch_blob(&self, digest: Digest, activity: &Activity) -> Result<Bytes, BlobFetchError> {
        let (mut errors, mut not_found) = (Vec::new(), 0);
        for (node, address) in self.peers_by_preference() {
            let mut client = self.peers.client(node, &address, TrafficClass::Bulk);
            let request = pb::GetBlobRequest {
                digest: Bytes::copy_from_slice(&digest.0),
            };
            let request = activity.track(self.peers.request(node, request));
            let call = async {
                let mut chunks = client.get_blob(request).await?.into_inner();
                let mut data = BytesMut::new();
                while let Some(chunk) = chunks.message().await? {
                    if data.len() + chunk.data.len() > MAX_BLOB_DOWNLOAD_BYTES {
                        return Err(Status::out_of_range(format!(
                            "more than {MAX_BLOB_DOWNLOAD_BYTES} bytes"
                        )));
                    }
                    data.extend_from_slice(&chunk.data);
                }
                Ok::<_, Status>(data.freeze())
            };
            match activity.timeout(IDLE_TIMEOUT, call).await {
                Ok(Ok(data)) if blob_key(&data) == digest => return Ok(data),
                Ok(Ok(_)) => errors.push(format!("node {node}: sent unexpected data")),
                Ok(Err(status)) if status.code() == Code::NotFound => not_found += 1,
                Ok(Err(status)) => errors.push(format!("node {node}: {}", status.message())),
                Err(_) => errors.push(format!("node {node}: {}", timeout_message())),
            }
        }
        Err(match errors.is_empty() {
            true => BlobFetchError::NotFound,
            false => BlobFetchError::Unavailable(format!("{not_found} nodes lack it; {}", errors.join("; "))),
        })
    }

    fn peers_by_preference(&self) -> Vec<(u64, String)> {
        let mut others: Vec<_> = members(&self.raft)
            .into_iter()
            .filter(|(id, _)| *id != self.peers.node())
            .map(|(id, member)| (id, self.peers.resolve_address(id, member.address)))
            .collect();
        // Start at a different peer on each node, to spread the load.
        let rotation = (self.peers.node() as usize) % others.len().max(1);
        others.rotate_left(rotation);
        // Try standbys last: they are remote, and may be slow or down.
        self.replica
            .ledger
            .read(|ledger| others.sort_by_key(|(node, _)| ledger.is_standby(NodeId(*node))));
        others
    }
}

/// Why a blob could not be fetched.
#[derive(Debug)]
pub(crate) enum BlobFetchError {
    /// Every peer reported that it does not have the blob.
    NotFound,
    /// No peer supplied the blob, but at least one that may have it did not respond or failed to read it.
    Unavailable(String),
}

/// Statistics of one bundle download.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct FetchStats {
    /// Number of bundles stored durably.
    pub(crate) bundles: u64,
    bytes: u64,
    elapsed: Duration,
}

impl FetchStats {
    /// How many bundles to request next.
    fn next_request_size(&self) -> u64 {
        let bundles_per_call =
            u128::from(self.bundles) * TARGET_CALL_DURATION.as_millis() / self.elapsed.as_millis().max(1);
        u64::try_from(bundles_per_call + 1)
            .unwrap_or(MAX_BUNDLES_PER_CALL)
            .min(MAX_BUNDLES_PER_CALL)
    }
}

/// Reassembles bundle files from the stream and sends them to `batches`.
async fn receive(
    mut pieces: Streaming<pb::BundlePiece>,
    activity: &Activity,
    wanted: Range<u64>,
    batches: mpsc::Sender<Batch>,
) -> Result<(), String> {
    let mut batch = Batch::new();
    let mut bytes = 0;
    let mut next_bundle = wanted.start;
    let mut partial_file = BytesMut::new();
    let result = loop {
        let piece = match activity.timeout(IDLE_TIMEOUT, pieces.message()).await {
            Ok(Ok(Some(piece))) => piece,
            Ok(Ok(None)) if partial_file.is_empty() => break Ok(()),
            Ok(Ok(None)) => break Err(format!("the transfer of bundle {next_bundle} was interrupted")),
            Ok(Err(status)) => break Err(status.message().to_owned()),
            Err(_) => break Err(timeout_message()),
        };
        let length = partial_file.len() as u64 + piece.data.len() as u64;
        if piece.bundle != next_bundle
            || !wanted.contains(&next_bundle)
            || piece.length > MAX_BUNDLE_BYTES
            || length > piece.length
        {
            break Err(format!(
                "sent {length} of {} bytes of bundle {}, but bundle {next_bundle} was expected",
                piece.length, piece.bundle
            ));
        }
        let file = if partial_file.is_empty() && length == piece.length {
            piece.data
        } else {
            partial_file.extend_from_slice(&piece.data);
            if length < piece.length {
                continue;
            }
            partial_file.split().freeze()
        };
        bytes += file.len();
        batch.push((next_bundle, file));
        next_bundle += 1;
        if batch.len() == BATCH_BUNDLES || bytes >= BATCH_BYTES {
            bytes = 0;
            if batches.send(std::mem::take(&mut batch)).await.is_err() {
                return Ok(());
            }
        }
    };
    // Store the complete bundles even if the stream failed.
    if !batch.is_empty() {
        let _ = batches.send(batch).await;
    }
    result
}

fn timeout_message() -> String {
    format!("no response within {} s", IDLE_TIMEOUT.as_secs())
}

fn join_errors(errors: Vec<String>) -> String {
    match errors.is_empty() {
        true => "there is no other node to ask".to_owned(),
        false => errors.join("; "),
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use portcullis_domain::id::ClusterId;

    use super::*;
    use crate::decision_log::bundle::BUNDLE_LEAVES;
    use crate::{Consensus, Settings, tcp_connector};

    #[tokio::test]
    async fn fetch_reuses_concurrent_download_unless_it_stalls() {
        let folder = tempfile::tempdir().unwrap();
        let settings = Settings::new(folder.path(), ClusterId([9; 16]), 1, Arc::new(|| None));
        let node = Consensus::open(settings, tcp_connector()).await.unwrap();
        let fetcher = node.fetcher();
        let other_download = fetcher.bundle_download_lock.lock().await;
        let mut waiting = Box::pin(fetcher.fetch_bundles(0..1));
        assert!(waiting.as_mut().now_or_never().is_none());
        let bundle = Bundle::from_leaves(0, &vec![Bytes::from_static(b"leaf"); BUNDLE_LEAVES as usize]);
        fetcher.replica.decision_log.bundles.write(&[bundle]).unwrap();
        drop(other_download);
        // There is no other node, so a request would fail.
        assert_eq!(waiting.await.unwrap().bundles, 0);

        let _stalled = fetcher.bundle_download_lock.lock().await;
        let mut waiting = Box::pin(fetcher.fetch_bundles(1..2));
        assert!(waiting.as_mut().now_or_never().is_none());
        tokio::time::pause();
        tokio::time::advance(2 * IDLE_TIMEOUT).await;
        tokio::time::resume();
        assert!(tokio::time::timeout(IDLE_TIMEOUT, waiting).await.unwrap().is_err());
        node.shutdown().await;
    }

    #[test]
    fn request_size_adapts_to_download_speed() {
        for (bundles, ms, expected) in [
            (0, 0, 1),
            (4, 20_000, 1),
            (10, 100, 101),
            (500, 1, MAX_BUNDLES_PER_CALL),
        ] {
            let stats = FetchStats {
                bundles,
                bytes: 0,
                elapsed: Duration::from_millis(ms),
            };
            assert_eq!(stats.next_request_size(), expected);
        }
    }
}
