//! The client for the personal data replicas on other nodes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use futures::stream;
use portcullis_consensus::{Connector, Consensus};
use portcullis_domain::id::{ClusterId, Digest, NodeId};
use portcullis_domain::mutant;
use portcullis_identity::backup_key::BackupKeys;
use portcullis_identity::recovery_key::RecoveryKey;
use portcullis_ledger::replica_placement::Layout;
use portcullis_personal::{Lookup, Record};
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::personal_records_client::PersonalRecordsClient;
use portcullis_transfer::{Activity, PacedChannel};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{Instant, timeout};
use tonic::{Request, Status};

use super::pieces;
use super::replica_status::ReplicaReport;
use crate::heartbeat::Heartbeats;
use crate::platform::DiskSpace;

/// The metadata key with the sender's cluster id.
pub(super) const CLUSTER_ID_HEADER: &str = "portcullis-cluster";
pub(super) const MAX_IDS_PER_REQUEST: usize = 1024;
/// Maximum number of writes in flight to one node.
const MAX_CONCURRENT_WRITES: usize = 256;
/// Larger writes are not batched.
const BATCHED_BYTES_MAX: usize = 64 << 10;
/// After reaching a quorum, how often a write rechecks whether to keep waiting for another zone.
const ZONE_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Idle timeout of a fetch.
const FETCH_IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a peer that appears to be down has to start responding to a fetch.
const DOWN_PEER_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Clone)]
struct Peer {
    node: NodeId,
    address: String,
    client: PersonalRecordsClient<PacedChannel>,
    write_permits: Arc<Semaphore>,
    batch: Arc<Batch>,
}

type QueuedWrite = (Vec<Arc<Record>>, oneshot::Sender<Result<(), Status>>);

/// Small writes to one node. Those that arrive while a call is in flight share the next call.
#[derive(Default)]
struct Batch {
    queued: Mutex<Vec<QueuedWrite>>,
    in_flight: tokio::sync::Mutex<()>,
}

/// Whether a write may share a call with others. A photo or a watch list must not delay announcements.
pub(super) fn is_batchable(records: &[Arc<Record>]) -> bool {
    records.iter().map(|record| record.bytes().len()).sum::<usize>() <= BATCHED_BYTES_MAX
}

impl Peer {
    async fn put(&self, cluster: ClusterId, records: Vec<Arc<Record>>) -> Result<(), Status> {
        let _permit = self.write_permits.acquire().await;
        if !is_batchable(&records) {
            return self.send(cluster, records).await;
        }
        let queued = || self.batch.queued.lock().unwrap_or_else(PoisonError::into_inner);
        let (done, mut result) = oneshot::channel();
        queued().push((records, done));
        let interrupted = |_| Err(Status::aborted("the write was interrupted"));
        let _in_flight = tokio::select! {
            biased;
            result = &mut result => return result.unwrap_or_else(interrupted),
            guard = self.batch.in_flight.lock() => guard,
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
        self.client
            .clone()
            .put(request_with_cluster_id(cluster, pieces))
            .await
            .map(drop)
    }
}

fn request_with_cluster_id<T>(cluster: ClusterId, message: T) -> Request<T> {
    let mut request = Request::new(message);
    if let Ok(cluster) = cluster.to_string().parse() {
        request.metadata_mut().insert(CLUSTER_ID_HEADER, cluster);
    }
    request
}

pub(super) struct Peers {
    pub(super) cluster: ClusterId,
    consensus: Consensus,
    connector: Connector,
    heartbeats: Heartbeats,
    clients: Mutex<BTreeMap<u64, Peer>>,
}

impl Peers {
    pub(super) fn new(cluster: ClusterId, consensus: Consensus, connector: Connector, heartbeats: Heartbeats) -> Self {
        Self {
            cluster,
            consensus,
            connector,
            heartbeats,
            clients: Mutex::default(),
        }
    }

    /// Returns the other members, including learners. Live nodes sort first, and standbys sort last within each group.
    fn all(&self) -> Vec<Peer> {
        let mut members = self.consensus.members();
        members.remove(&self.consensus.node());
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        clients.retain(|node, peer| members.get(node).is_some_and(|member| member.address == peer.address));
        for (node, member) in members {
            clients.entry(node).or_insert_with(|| Peer {
                node: NodeId(node),
                client: PersonalRecordsClient::new(PacedChannel::new((self.connector)(&member.address, Some(node)))),
                address: member.address,
                write_permits: Arc::new(Semaphore::new(MAX_CONCURRENT_WRITES)),
                batch: Arc::default(),
            });
        }
        let mut all: Vec<Peer> = clients.values().cloned().collect();
        all.sort_by_cached_key(|peer| (!self.heartbeats.is_up(peer.node), self.is_standby(peer.node)));
        all
    }

    pub(super) fn is_standby(&self, node: NodeId) -> bool {
        self.consensus.with_ledger(|ledger| ledger.is_standby(node))
    }

    /// Whether any member, this one included, has a damaged or unwritable store.
    pub(super) fn any_store_impaired(&self) -> bool {
        self.consensus
            .members()
            .into_keys()
            .any(|node| self.heartbeats.has_impaired_personal_store(NodeId(node)))
    }

    /// Whether a live voter, other than this node, has reported enough free disk space for images.
    pub(super) fn any_voter_accepts_images(&self) -> bool {
        let has_room = |node: NodeId| {
            self.heartbeats.last_received(node).is_some_and(|received| {
                let load = &received.heartbeat.load;
                let (free, total) = (load.disk_free_bytes, load.disk_bytes);
                DiskSpace { free, total }.has_room_for_images()
            })
        };
        let voters = self.consensus.membership().borrow().voters.clone();
        voters
            .into_keys()
            .map(NodeId)
            .any(|node| self.is_up(node) && has_room(node))
    }

    pub(super) fn is_up(&self, node: NodeId) -> bool {
        self.heartbeats.is_up(node)
    }

    /// Sends records to every member. Returns once they are on a quorum (counting this node), and meet the same targets
    /// for copies and zones that are configured for raw sensor readings.
    ///
    /// Once there is a quorum, this does not wait for nodes that fail, are down or take more than half of `time_limit`.
    /// The remaining writes continue in the background until `time_limit`.
    pub(super) async fn replicate(&self, records: &[Arc<Record>], time_limit: Duration) -> Result<(), String> {
        // Mutation tests can inject this early return as a deliberate bug. Production builds omit it.
        mutant!(PersonalDataOnOneNode, return Ok(()));
        let voters: Vec<u64> = self.consensus.membership().borrow().voters.keys().copied().collect();
        let (peers, zone_deadline) = (self.all(), Instant::now() + time_limit / 2);
        let (done, mut results) = mpsc::channel(peers.len().max(1));
        let mut pending = Vec::new();
        for peer in peers {
            // Do not push large records to a standby. It fetches a record as soon as the log refers to it, so a push
            // that is still running then would transfer the record twice.
            if !voters.contains(&peer.node.0) && self.is_standby(peer.node) && !is_batchable(records) {
                continue;
            }
            // If the peer already has the maximum number of writes in flight, skip it if it is a standby or is down.
            // Such peers fetch missing records later.
            if peer.write_permits.available_permits() > 0 || (self.is_up(peer.node) && !self.is_standby(peer.node)) {
                pending.push(peer.node);
                let (done, cluster, records) = (done.clone(), self.cluster, records.to_vec());
                tokio::spawn(async move {
                    let result = timeout(time_limit, peer.put(cluster, records)).await;
                    let result = result.unwrap_or_else(|_| Err(Status::deadline_exceeded("timed out")));
                    let _ = done.try_send((peer.node, result));
                });
            }
        }
        drop(done);
        let (mut stored, mut failures) = (vec![NodeId(self.consensus.node())], String::new());
        loop {
            let votes = stored.iter().filter(|node| voters.contains(&node.0)).count();
            let result = if 2 * votes <= voters.len() {
                results.recv().await.ok_or_else(|| {
                    let voters = voters.len();
                    format!("only {votes} of {voters} nodes stored the personal data, which is not a quorum{failures}")
                })?
            } else if Instant::now() >= zone_deadline
                || is_sufficiently_replicated(self.consensus.replica_layout(), &stored, |node| {
                    pending.contains(&node) && self.is_up(node)
                })
            {
                return Ok(());
            } else {
                match timeout(ZONE_CHECK_INTERVAL, results.recv()).await {
                    Ok(Some(result)) => result,
                    Ok(None) => return Ok(()),
                    Err(_) => continue,
                }
            };
            pending.retain(|node| *node != result.0);
            match result {
                (node, Ok(())) => stored.push(node),
                (node, Err(status)) => failures += &format!("; {node}: {}", status.message()),
            }
        }
    }

    /// Fetches records from each peer in turn, up to about `max_bytes`. Returns the records found, and whether every
    /// queried peer responded in full.
    pub(super) async fn fetch(&self, ids: &[Digest], max_bytes: usize) -> (BTreeMap<Digest, Lookup<Record>>, bool) {
        let (mut found, mut bytes, mut all_responded) = (BTreeMap::new(), 0, true);
        for mut peer in self.all() {
            let missing = ids.iter().filter(|id| !found.contains_key(*id));
            let ids: Vec<Bytes> = missing
                .take(MAX_IDS_PER_REQUEST)
                .map(|id| Bytes::copy_from_slice(&id.0))
                .collect();
            if ids.is_empty() {
                break;
            }
            let time_limit = self.response_timeout(peer.node);
            let activity = Activity::default();
            let get = activity.track(request_with_cluster_id(self.cluster, pb::GetPersonalRequest { ids }));
            let call = peer.client.get(get);
            let Ok(Ok(response)) = timeout(time_limit, call).await else {
                all_responded = false;
                continue;
            };
            let mut records = response.into_inner();
            loop {
                let next = activity
                    .timeout(FETCH_IDLE_TIMEOUT, pieces::next_record_or_tombstone(&mut records))
                    .await;
                all_responded &= matches!(next, Ok(Ok(_)));
                let Ok(Ok(Some((id, record)))) = next else { break };
                if let Lookup::Found(record) = &record {
                    bytes += record.bytes().len();
                }
                found.insert(id, record);
                if bytes >= max_bytes {
                    return (found, all_responded);
                }
            }
        }
        (found, all_responded)
    }

    /// Returns the wrapping key of the first peer that responds with one.
    pub(super) async fn fetch_wrapping_key(&self) -> Option<RecoveryKey> {
        let responses = self.fetch_keys().await;
        responses.iter().find_map(|(_, keys)| keys.key.parse().ok())
    }

    /// Returns the backup keys of each peer that responds with some.
    pub(super) async fn fetch_backup_keys(&self) -> Vec<(NodeId, BackupKeys)> {
        let responses = self.fetch_keys().await.into_iter();
        Vec::from_iter(responses.filter_map(|(node, keys)| Some((node, keys.backup_key.parse().ok()?))))
    }

    async fn fetch_keys(&self) -> Vec<(NodeId, pb::GetWrappingKeyResponse)> {
        let requests = self.all().into_iter().map(|mut peer| async move {
            let request = request_with_cluster_id(self.cluster, pb::GetWrappingKeyRequest {});
            let response = timeout(self.response_timeout(peer.node), peer.client.get_wrapping_key(request)).await;
            Some((peer.node, response.ok()?.ok()?.into_inner()))
        });
        Vec::from_iter(futures::future::join_all(requests).await.into_iter().flatten())
    }

    fn response_timeout(&self, node: NodeId) -> Duration {
        match self.heartbeats.is_up(node) {
            true => FETCH_IDLE_TIMEOUT,
            false => DOWN_PEER_TIMEOUT,
        }
    }

    /// Returns the peers that do not confirm all erasures up to `log_size` in time, each with a flag that is true if
    /// its store is faulty.
    pub(super) async fn unconfirmed_erasures(&self, log_size: u64, time_limit: Duration) -> Vec<(NodeId, bool)> {
        let requests = self.all().into_iter().map(|mut peer| async move {
            let call = peer.client.confirm_erasure(request_with_cluster_id(
                self.cluster,
                pb::ConfirmErasureRequest { log_size },
            ));
            match timeout(time_limit, call).await {
                Ok(Ok(_)) => None,
                Ok(Err(status)) => Some((peer.node, status.code() == tonic::Code::DataLoss)),
                Err(_) => Some((peer.node, false)),
            }
        });
        join_all(requests).await.into_iter().flatten().collect()
    }

    /// Requests each peer's replica report, which is `None` if the peer is down or fails to respond within
    /// `time_limit`. A peer may wait up to `wait` for the log and for records in flight.
    pub(super) async fn replica_reports(
        &self,
        log_size: u64,
        wait: Duration,
        time_limit: Duration,
    ) -> Vec<(NodeId, Option<ReplicaReport>)> {
        let wait_ms = Some(u32::try_from(wait.as_millis()).unwrap_or(u32::MAX));
        let requests = self.all().into_iter().map(|mut peer| async move {
            if !self.is_up(peer.node) {
                return (peer.node, None);
            }
            let call = peer.client.refill(request_with_cluster_id(
                self.cluster,
                pb::RefillRequest { log_size, wait_ms },
            ));
            let response = timeout(time_limit, call).await.ok().and_then(Result::ok);
            let report = response.map(tonic::Response::into_inner).map(|response| ReplicaReport {
                checked_log_size: response.checked(),
                missing: response.missing,
                lost: response.lost,
            });
            (peer.node, report)
        });
        join_all(requests).await
    }
}

/// Whether the nodes in `stored` meet the targets for copies and zones. The targets are lowered to what could be
/// reached if every pending write succeeded.
fn is_sufficiently_replicated(layout: Layout, stored: &[NodeId], is_pending: impl Fn(NodeId) -> bool) -> bool {
    let layout = layout.filter_nodes(|node| stored.contains(&node) || is_pending(node));
    let mut holders = layout.nodes();
    holders.retain(|node| stored.contains(node));
    layout.can_hold_all_copies(&holders)
}

#[cfg(test)]
mod tests {
    use portcullis_domain::codec::{from_bytes, to_bytes};

    use super::*;

    #[test]
    fn single_zone_quorum_waits_for_another_zone_unless_it_is_down() {
        let zones = [(1, "east"), (2, "east"), (3, "west")].map(|(node, zone)| (NodeId(node), zone.to_owned()));
        let layout: Layout = from_bytes(&to_bytes(&(zones.to_vec(), 2_u64))).unwrap();
        let is_replicated = |stored: &[u64], pending: u64| {
            let stored = Vec::from_iter(stored.iter().copied().map(NodeId));
            is_sufficiently_replicated(layout.clone(), &stored, |node| node.0 == pending)
        };
        assert!(!is_replicated(&[1, 2], 3) && is_replicated(&[1, 3], 2));
        assert!(is_replicated(&[1, 2], 0), "the other zone is down");
        assert!(
            !is_replicated(&[1, 9], 3),
            "node 9 is leaving, so its copy does not count"
        );
    }
}
