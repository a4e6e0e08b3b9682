//! Calls to the other nodes' replicas.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use futures::stream;
use portcullis_consensus::{Connector, Consensus};
use portcullis_domain::id::{ClusterId, Digest, NodeId};
use portcullis_personal::{Lookup, Record};
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::personal_records_client::PersonalRecordsClient;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Request, Status};

use super::pieces;
use crate::heartbeat::Heartbeats;

/// The metadata key with the sender's cluster id.
pub(super) const CLUSTER: &str = "portcullis-cluster";
/// The most ids in one request.
pub(super) const IDS_MAX: usize = 1024;
/// Writes in flight to one node.
const WRITES_MAX: usize = 256;
/// A larger write gets a call of its own.
const BATCHED_BYTES_MAX: usize = 16 << 10;
/// How long a node may take to send the next record, if it is up and if it seems down.
const RECORD_WITHIN: Duration = Duration::from_secs(10);
const DOWN_WITHIN: Duration = Duration::from_millis(500);

#[derive(Clone)]
struct Peer {
    node: NodeId,
    address: String,
    client: PersonalRecordsClient<Channel>,
    writes: Arc<Semaphore>,
    batch: Arc<Batch>,
}

type Queued = (Vec<Arc<Record>>, oneshot::Sender<Result<(), Status>>);

/// Small writes to one node. Those that arrive while a call is in flight share the next call.
#[derive(Default)]
struct Batch {
    queued: Mutex<Vec<Queued>>,
    in_flight: tokio::sync::Mutex<()>,
}

impl Peer {
    async fn put(&self, cluster: ClusterId, records: Vec<Arc<Record>>) -> Result<(), Status> {
        let _permit = self.writes.acquire().await;
        // A photo or a watch list must not delay announcements.
        if records.iter().map(|record| record.bytes().len()).sum::<usize>() > BATCHED_BYTES_MAX {
            return self.send(cluster, records).await;
        }
        let queued = || self.batch.queued.lock().unwrap_or_else(PoisonError::into_inner);
        let (done, mut result) = oneshot::channel();
        queued().push((records, done));
        let interrupted = |_| Err(Status::aborted("the write was interrupted"));
        let _in_flight = tokio::select! {
            biased;
            result = &mut result => return result.unwrap_or_else(interrupted),
            turn = self.batch.in_flight.lock() => turn,
        };
        let (records, waiting): (Vec<_>, Vec<_>) = queued().drain(..).unzip();
        if !waiting.is_empty() {
            let sent = self.send(cluster, records.concat()).await;
            for done in waiting {
                let _ = done.send(sent.clone());
            }
        }
        result.await.unwrap_or_else(interrupted)
    }

    async fn send(&self, cluster: ClusterId, records: Vec<Arc<Record>>) -> Result<(), Status> {
        let pieces = stream::iter(records.into_iter().flat_map(pieces::split));
        self.client.clone().put(request(cluster, pieces)).await.map(drop)
    }
}

fn request<T>(cluster: ClusterId, message: T) -> Request<T> {
    let mut request = Request::new(message);
    if let Ok(cluster) = cluster.to_string().parse() {
        request.metadata_mut().insert(CLUSTER, cluster);
    }
    request
}

pub(super) struct Peers {
    pub(super) cluster: ClusterId,
    consensus: Consensus,
    connector: Connector,
    heartbeats: Heartbeats,
    known: Mutex<BTreeMap<u64, Peer>>,
}

impl Peers {
    pub(super) fn new(cluster: ClusterId, consensus: Consensus, connector: Connector, heartbeats: Heartbeats) -> Self {
        Self {
            cluster,
            consensus,
            connector,
            heartbeats,
            known: Mutex::default(),
        }
    }

    /// The other members, learners included; those that are up come first.
    fn all(&self) -> Vec<Peer> {
        let mut members = self.consensus.members();
        members.remove(&self.consensus.node());
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        known.retain(|node, peer| members.get(node).is_some_and(|member| member.address == peer.address));
        for (node, member) in members {
            known.entry(node).or_insert_with(|| Peer {
                node: NodeId(node),
                client: PersonalRecordsClient::new((self.connector)(&member.address, Some(node))),
                address: member.address,
                writes: Arc::new(Semaphore::new(WRITES_MAX)),
                batch: Arc::default(),
            });
        }
        let mut all: Vec<Peer> = known.values().cloned().collect();
        all.sort_by_cached_key(|peer| !self.heartbeats.is_up(peer.node));
        all
    }

    /// Sends records to every member, and returns once they and this node are a quorum. The other writes go on until `within`.
    pub(super) async fn replicate(&self, records: &[Arc<Record>], within: Duration) -> Result<(), String> {
        let voters: Vec<u64> = self.consensus.membership().borrow().voters.keys().copied().collect();
        let peers = self.all();
        let (done, mut results) = mpsc::channel(peers.len().max(1));
        for peer in peers {
            // Writes do not queue up for a node that is down: it fetches what it lacks when it returns.
            let skip = peer.writes.available_permits() == 0 && !self.heartbeats.is_up(peer.node);
            if !skip {
                let (done, cluster, records) = (done.clone(), self.cluster, records.to_vec());
                tokio::spawn(async move {
                    let result = timeout(within, peer.put(cluster, records)).await;
                    let result = result.unwrap_or_else(|_| Err(Status::deadline_exceeded("timed out")));
                    let _ = done.try_send((peer.node, result));
                });
            }
        }
        drop(done);
        let mut stored = usize::from(voters.contains(&self.consensus.node()));
        let mut failures = String::new();
        while 2 * stored <= voters.len() {
            match results.recv().await {
                Some((node, Ok(()))) => stored += usize::from(voters.contains(&node.0)),
                Some((node, Err(status))) => failures += &format!("; {node}: {}", status.message()),
                None => {
                    let voters = voters.len();
                    return Err(format!(
                        "only {stored} of {voters} nodes stored the personal data, which is no quorum{failures}"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Asks one node after the other for records, until about `max_bytes` have come. Those that no node returned are left out.
    /// Also returns whether every node that was asked has responded in full.
    pub(super) async fn fetch(&self, ids: &[Digest], max_bytes: usize) -> (BTreeMap<Digest, Lookup<Record>>, bool) {
        let (mut found, mut bytes, mut responded) = (BTreeMap::new(), 0, true);
        for mut peer in self.all() {
            let missing = ids.iter().filter(|id| !found.contains_key(*id));
            let ids: Vec<Bytes> = missing.take(IDS_MAX).map(|id| Bytes::copy_from_slice(&id.0)).collect();
            if ids.is_empty() {
                break;
            }
            let within = if self.heartbeats.is_up(peer.node) {
                RECORD_WITHIN
            } else {
                DOWN_WITHIN
            };
            let call = peer.client.get(request(self.cluster, pb::GetPersonalRequest { ids }));
            let Ok(Ok(response)) = timeout(within, call).await else {
                responded = false;
                continue;
            };
            let mut records = response.into_inner();
            loop {
                let next = timeout(RECORD_WITHIN, pieces::next(&mut records)).await;
                responded &= matches!(next, Ok(Ok(_)));
                let Ok(Ok(Some((id, record)))) = next else { break };
                if let Lookup::Found(record) = &record {
                    bytes += record.bytes().len();
                }
                found.insert(id, record);
                if bytes >= max_bytes {
                    return (found, responded);
                }
            }
        }
        (found, responded)
    }

    /// The other members that do not confirm in time that they have carried out all erasures up to `log_size`.
    pub(super) async fn unconfirmed(&self, log_size: u64, within: Duration) -> Vec<NodeId> {
        let asked = self.all().into_iter().map(|mut peer| async move {
            let call = peer
                .client
                .confirm_erasure(request(self.cluster, pb::ConfirmErasureRequest { log_size }));
            (!matches!(timeout(within, call).await, Ok(Ok(_)))).then_some(peer.node)
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// Has the other members that are up fetch what they lack. Returns how many records each still lacks, if it said so in time.
    pub(super) async fn refill(&self, log_size: u64, within: Duration) -> Vec<(NodeId, Option<u64>)> {
        let up = self.all().into_iter().filter(|peer| self.heartbeats.is_up(peer.node));
        let asked = up.map(|mut peer| async move {
            let response = timeout(
                within,
                peer.client
                    .refill(request(self.cluster, pb::RefillRequest { log_size })),
            )
            .await;
            (
                peer.node,
                response
                    .ok()
                    .and_then(Result::ok)
                    .map(|response| response.into_inner().missing),
            )
        });
        join_all(asked).await
    }
}
