//! Getting from other nodes what this replica lacks: bundles after a snapshot, blobs it never saw.
//!
//! Nothing is believed: a bundle must have the root that this replica knows from its own ledger, a blob its digest. Bundles
//! come in a stream; while some are on their way the ones before them are checked and made durable, a few at a time.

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
use crate::decision_log::bundle::{Bundle, FILE_BYTES};
use crate::network::leadership::members;
use crate::network::peers::{Peers, TrafficClass};
use crate::state::replica::Replica;
use crate::state::state_machine::Raft;

/// How long one node may be silent.
const PATIENCE: Duration = Duration::from_secs(10);
/// After no node had the missing bundles.
const RETRY: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(8));
/// One call asks for as many bundles as arrive in this time, up to `RANGE`. Readers get their turn between calls.
const CALL_DURATION: Duration = Duration::from_secs(1);
const RANGE: u64 = 1024;
/// What is made durable together: so many bundles or so many bytes.
const BATCH: usize = 8;
const BATCH_BYTES: usize = 16 << 20;
/// The largest blob that is accepted, bytes.
const BLOB_LIMIT: usize = 64 << 20;

/// Bundles on their way to the disk: number and file of each.
type Batch = Vec<(u64, Bytes)>;

/// Asks the other nodes.
#[derive(Clone)]
pub(crate) struct Fetcher {
    pub(crate) peers: Peers,
    pub(crate) raft: Raft,
    pub(crate) replica: Arc<Replica>,
    /// Held during a download of bundles, so that several readers do not fetch the same one.
    pub(crate) bundle_download: Arc<Mutex<()>>,
    pub(crate) bundle_activity: Activity,
}

impl Fetcher {
    /// Fetches what is missing until stopped.
    pub(crate) async fn run(self, stop: CancellationToken) -> io::Result<()> {
        let mut changes = self.replica.changes.subscribe();
        loop {
            let work = async {
                self.fetch_all().await;
                // Only a snapshot opens a gap, and it changes the size.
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
        let (mut backoff, mut range) = (RETRY, 1);
        loop {
            let missing = self.replica.decision_log.bundles.missing(range);
            if missing.is_empty() {
                break;
            }
            let first = missing.start;
            match self.bundles(missing).await {
                Ok(kept) => {
                    count += kept.bundles;
                    bytes += kept.bytes;
                    range = kept.next_range();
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

    /// Gets bundles in a row from the first node that has any of them, checks them and keeps them. Ok when at least one was
    /// kept, or the first has arrived meanwhile.
    pub(crate) async fn bundles(&self, wanted: Range<u64>) -> Result<Kept, String> {
        // Goes on without the lock if its holder has stalled, such as a stream that its client does not read.
        let _download = self
            .bundle_activity
            .timeout(PATIENCE, self.bundle_download.lock())
            .await;
        let present = wanted
            .clone()
            .find(|number| self.replica.decision_log.bundles.holds(*number));
        let wanted = wanted.start..present.unwrap_or(wanted.end);
        if wanted.is_empty() {
            return Ok(Kept::default());
        }
        let mut said = Vec::new();
        for (node, member) in self.others() {
            let kept = self.bundles_from(node, &member, wanted.clone()).await;
            match kept {
                (kept, Ok(())) if kept.bundles > 0 => return Ok(kept),
                (kept, Err(why)) if kept.bundles > 0 => {
                    tracing::warn!(node, why, "a node stopped sending decision log bundles");
                    return Ok(kept);
                }
                (_, Ok(())) => said.push(format!("node {node} sent nothing")),
                (_, Err(why)) => said.push(format!("node {node}: {why}")),
            }
        }
        Err(refusals(said))
    }

    async fn bundles_from(&self, node: u64, member: &str, wanted: Range<u64>) -> (Kept, Result<(), String>) {
        let mut client = self.peers.client(node, member, TrafficClass::Bulk);
        let request = pb::GetBundlesRequest {
            first: wanted.start,
            count: u32::try_from(wanted.end - wanted.start).unwrap_or(u32::MAX),
        };
        let (activity, start) = (&self.bundle_activity, Instant::now());
        let request = activity.track(self.peers.request(node, request));
        let pieces = match activity.timeout(PATIENCE, client.get_bundles(request)).await {
            Ok(Ok(response)) => response.into_inner(),
            Ok(Err(status)) => return (Kept::default(), Err(status.message().to_owned())),
            Err(_) => return (Kept::default(), Err(silent())),
        };
        let (batches, arrived) = mpsc::channel(1);
        let mut kept = Kept::default();
        // Receiving ends when keeping fails, because nobody takes the batches any more.
        let receiving = receive(pieces, activity, wanted, batches);
        let (received, stored) = tokio::join!(receiving, self.keep(arrived, &mut kept));
        kept.elapsed = start.elapsed();
        (kept, stored.and(received))
    }

    /// Checks bundles and makes them durable.
    async fn keep(&self, mut arrived: mpsc::Receiver<Batch>, kept: &mut Kept) -> Result<(), String> {
        while let Some(batch) = arrived.recv().await {
            let replica = Arc::clone(&self.replica);
            let (count, bytes) = (
                batch.len() as u64,
                batch.iter().map(|(_, file)| file.len() as u64).sum::<u64>(),
            );
            let stored = self.replica.blocking.run(move || {
                let bundles = &replica.decision_log.bundles;
                let mut checked = Vec::with_capacity(batch.len());
                let mut bad = None;
                for (number, file) in batch {
                    let root = bundles.root(number).unwrap_or(Digest([0; 32]));
                    match Bundle::checked(number, root, file) {
                        Ok(bundle) => checked.push(bundle),
                        Err(error) => {
                            bad = Some(format!("its bundle {number} is not the one in the log: {error}"));
                            break;
                        }
                    }
                }
                bundles.write(&checked)?;
                Ok((checked.len() as u64, bad))
            });
            match stored.await {
                Ok((_, None)) => {
                    kept.bundles += count;
                    kept.bytes += bytes;
                }
                Ok((whole, Some(bad))) => {
                    kept.bundles += whole;
                    tracing::error!(bad, "a node sent a bundle that is not in the log");
                    return Err(bad);
                }
                Err(error) => return Err(error.to_string()),
            }
        }
        Ok(())
    }

    /// Gets one blob and checks it. Downloads that may queue behind each other share their `activity`.
    pub(crate) async fn blob(&self, digest: Digest, activity: &Activity) -> Result<Bytes, NoBlob> {
        let (mut said, mut lack) = (Vec::new(), 0);
        for (node, member) in self.others() {
            let mut client = self.peers.client(node, &member, TrafficClass::Bulk);
            let request = pb::GetBlobRequest {
                digest: Bytes::copy_from_slice(&digest.0),
            };
            let request = activity.track(self.peers.request(node, request));
            let call = async {
                let mut chunks = client.get_blob(request).await?.into_inner();
                let mut data = BytesMut::new();
                while let Some(chunk) = chunks.message().await? {
                    if data.len() + chunk.data.len() > BLOB_LIMIT {
                        return Err(Status::out_of_range(format!("more than {BLOB_LIMIT} bytes")));
                    }
                    data.extend_from_slice(&chunk.data);
                }
                Ok::<_, Status>(data.freeze())
            };
            match activity.timeout(PATIENCE, call).await {
                Ok(Ok(data)) if blob_key(&data) == digest => return Ok(data),
                Ok(Ok(_)) => said.push(format!("node {node}: sent unexpected data")),
                Ok(Err(status)) if status.code() == Code::NotFound => lack += 1,
                Ok(Err(status)) => said.push(format!("node {node}: {}", status.message())),
                Err(_) => said.push(format!("node {node}: {}", silent())),
            }
        }
        Err(match said.is_empty() {
            true => NoBlob::Nowhere,
            false => NoBlob::Unanswered(format!("{lack} nodes lack it; {}", said.join("; "))),
        })
    }

    fn others(&self) -> Vec<(u64, String)> {
        let mut others: Vec<_> = members(&self.raft)
            .into_iter()
            .filter(|(id, _)| *id != self.peers.node())
            .map(|(id, member)| (id, self.peers.current(id, member.address)))
            .collect();
        // Not all nodes to the same one.
        let turn = (self.peers.node() as usize) % others.len().max(1);
        others.rotate_left(turn);
        // A standby is far away, and may be slow or down.
        self.replica
            .ledger
            .read(|ledger| others.sort_by_key(|(node, _)| ledger.is_standby(NodeId(*node))));
        others
    }
}

/// Why a blob could not be had.
#[derive(Debug)]
pub(crate) enum NoBlob {
    /// Every other member says that it does not have it.
    Nowhere,
    /// Nobody gave it, and somebody may have it who did not answer or could not read it.
    Unanswered(String),
}

/// What came of a call for bundles.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Kept {
    /// Bundles that are durable here now.
    pub(crate) bundles: u64,
    bytes: u64,
    elapsed: Duration,
}

impl Kept {
    /// How many bundles to request next.
    fn next_range(&self) -> u64 {
        let fitting = u128::from(self.bundles) * CALL_DURATION.as_millis() / self.elapsed.as_millis().max(1);
        u64::try_from(fitting + 1).unwrap_or(RANGE).min(RANGE)
    }
}

/// Puts the pieces of files together and hands on whole files.
async fn receive(
    mut pieces: Streaming<pb::BundlePiece>,
    activity: &Activity,
    wanted: Range<u64>,
    batches: mpsc::Sender<Batch>,
) -> Result<(), String> {
    let mut batch = Batch::new();
    let mut bytes = 0;
    let mut next = wanted.start;
    let mut part = BytesMut::new();
    let ended = loop {
        let piece = match activity.timeout(PATIENCE, pieces.message()).await {
            Ok(Ok(Some(piece))) => piece,
            Ok(Ok(None)) if part.is_empty() => break Ok(()),
            Ok(Ok(None)) => break Err(format!("the transfer of bundle {next} was interrupted")),
            Ok(Err(status)) => break Err(status.message().to_owned()),
            Err(_) => break Err(silent()),
        };
        let length = part.len() as u64 + piece.data.len() as u64;
        if piece.bundle != next || !wanted.contains(&next) || piece.length > FILE_BYTES || length > piece.length {
            break Err(format!(
                "sent {length} of {} bytes of bundle {}, but bundle {next} was expected",
                piece.length, piece.bundle
            ));
        }
        let file = if part.is_empty() && length == piece.length {
            piece.data
        } else {
            part.extend_from_slice(&piece.data);
            if length < piece.length {
                continue;
            }
            part.split().freeze()
        };
        bytes += file.len();
        batch.push((next, file));
        next += 1;
        if batch.len() == BATCH || bytes >= BATCH_BYTES {
            bytes = 0;
            if batches.send(std::mem::take(&mut batch)).await.is_err() {
                return Ok(());
            }
        }
    };
    // What is whole is kept, however it ended.
    if !batch.is_empty() {
        let _ = batches.send(batch).await;
    }
    ended
}

fn silent() -> String {
    format!("no response within {} s", PATIENCE.as_secs())
}

fn refusals(said: Vec<String>) -> String {
    match said.is_empty() {
        true => "there is no other node to ask".to_owned(),
        false => said.join("; "),
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use portcullis_domain::id::ClusterId;

    use super::*;
    use crate::decision_log::bundle::LEAVES;
    use crate::{Consensus, Settings, tcp_connector};

    #[tokio::test]
    async fn a_fetch_shares_the_result_of_another_unless_that_stalls() {
        let folder = tempfile::tempdir().unwrap();
        let settings = Settings::new(folder.path(), ClusterId([9; 16]), 1, Arc::new(|| None));
        let node = Consensus::open(settings, tcp_connector()).await.unwrap();
        let fetcher = node.fetcher();
        let other = fetcher.bundle_download.lock().await;
        let mut waiting = Box::pin(fetcher.bundles(0..1));
        assert!(waiting.as_mut().now_or_never().is_none());
        let bundle = Bundle::of(0, &vec![Bytes::from_static(b"leaf"); LEAVES as usize]);
        fetcher.replica.decision_log.bundles.write(&[bundle]).unwrap();
        drop(other);
        // There is no other node, so a request would fail.
        assert_eq!(waiting.await.unwrap().bundles, 0);

        let _stalled = fetcher.bundle_download.lock().await;
        let mut waiting = Box::pin(fetcher.bundles(1..2));
        assert!(waiting.as_mut().now_or_never().is_none());
        tokio::time::pause();
        tokio::time::advance(2 * PATIENCE).await;
        tokio::time::resume();
        assert!(tokio::time::timeout(PATIENCE, waiting).await.unwrap().is_err());
        node.shutdown().await;
    }

    #[test]
    fn the_range_of_a_call_follows_the_speed_of_the_last() {
        for (bundles, ms, expected) in [(0, 0, 1), (4, 20_000, 1), (10, 100, 101), (500, 1, RANGE)] {
            let kept = Kept {
                bundles,
                bytes: 0,
                elapsed: Duration::from_millis(ms),
            };
            assert_eq!(kept.next_range(), expected);
        }
    }
}
