//! Implements openraft's network traits over gRPC.
//!
//! Entries use a long-lived stream with one response per request. Every call has a timeout, so that a lost response
//! cannot stall replication. For entries and snapshots this is an idle timeout rather than an overall deadline.

use std::future::Future;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::stream::Peekable;
use futures::{FutureExt as _, Stream, StreamExt, stream};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{
    Backoff, NetBackoff, NetSnapshot, NetStreamAppend, NetTransferLeader, NetVote, RPCOption, RaftNetworkFactory,
};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use openraft::{OptionalSend, RPCTypes};
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::raft_client::RaftClient;
use portcullis_proto::internal::v1::snapshot_progress::Progress;
use portcullis_transfer::{Activity, PacedChannel};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::{Code, Status};

use crate::network::messages::{self, WireError};
use crate::network::peers::{PIECE_BYTES, Peers, TrafficClass};
use crate::raft_log::record::Record;
use crate::raft_log::types::{Member, TypeConfig, Vote};
use crate::snapshots::SnapshotFile;
use crate::state::state_machine::RaftSnapshot;
use crate::storage::blocking::Blocking;
use crate::storage::disk::Disk;

/// How long a commit index update waits to piggyback on new entries.
const COALESCE_DELAY: Duration = Duration::from_millis(1);
/// Idle timeout for appends to a standby. It is long because the link also carries readings, and commits do not wait
/// for standbys.
const STANDBY_TIMEOUT: Duration = Duration::from_secs(15);
/// Payload limit for a request that probes for the end of a follower's log. At least one entry is always sent.
const MAX_PROBE_BYTES: usize = 8 << 10;

/// Creates openraft's per-peer clients.
#[derive(Debug, Clone)]
pub(crate) struct Network {
    pub(crate) peers: Peers,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) blocking: Blocking,
    /// How long an append may go without progress. Replaces openraft's own timeout, the heartbeat interval, which a
    /// slow fsync can exceed.
    pub(crate) append_idle_timeout: Duration,
    /// How long a voter may take to answer a heartbeat. openraft's own timeout is the heartbeat interval, so on a link
    /// with a longer round trip it would cancel every heartbeat. It sends no further heartbeat while one is unanswered,
    /// so this must leave time for another before the follower starts an election.
    pub(crate) heartbeat_timeout: Duration,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, node: &Member) -> Peer {
        self.peer(target, node, TrafficClass::Data)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Member) -> Peer {
        self.peer(target, node, TrafficClass::Control)
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &Member) -> Peer {
        self.peer(target, node, TrafficClass::Bulk)
    }
}

impl Network {
    fn peer(&self, target: u64, node: &Member, append_class: TrafficClass) -> Peer {
        Peer {
            network: self.clone(),
            target,
            address: node.address.clone(),
            append_class,
        }
    }
}

/// The Raft client for one peer.
#[derive(Debug, Clone)]
pub(crate) struct Peer {
    network: Network,
    target: u64,
    /// The address given by openraft. Used until the peer appears in the applied membership.
    address: String,
    append_class: TrafficClass,
}

impl Peer {
    /// Resolves the address on every call, because openraft caches its clients and addresses can change.
    fn client(&self, class: TrafficClass) -> RaftClient<PacedChannel> {
        let peers = &self.network.peers;
        let address = peers.address_of(self.target);
        peers.client(self.target, address.as_ref().unwrap_or(&self.address), class)
    }

    fn request<T>(&self, message: T) -> tonic::Request<T> {
        self.network.peers.request(self.target, message)
    }

    fn timeout_error(&self, action: RPCTypes, limit: Duration) -> RPCError<TypeConfig> {
        RPCError::Timeout(Timeout {
            action,
            id: self.network.peers.node(),
            target: self.target,
            timeout: limit,
        })
    }

    /// Runs a call on the control connection with a deadline.
    async fn control_call<T>(
        &self,
        action: RPCTypes,
        option: &RPCOption,
        call: impl Future<Output = Result<tonic::Response<T>, Status>>,
    ) -> Result<T, RPCError<TypeConfig>> {
        let limit = option.soft_ttl();
        match timeout(limit, call).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(rpc_error(&status)),
            Err(_) => Err(self.timeout_error(action, limit)),
        }
    }
}

/// Maps a gRPC status to an openraft error. `Unreachable` makes openraft back off before retrying.
fn rpc_error(status: &Status) -> RPCError<TypeConfig> {
    match status.code() {
        // An immediate retry would not help. `FailedPrecondition` means that the peer's identity check failed.
        Code::Unavailable | Code::FailedPrecondition | Code::Unimplemented => RPCError::Unreachable(
            Unreachable::from_string(format!("{:?}: {}", status.code(), status.message())),
        ),
        _ => RPCError::Network(NetworkError::from_string(format!(
            "{:?}: {}",
            status.code(),
            status.message()
        ))),
    }
}

fn decode_error(error: &WireError) -> RPCError<TypeConfig> {
    RPCError::Network(NetworkError::from_string(error))
}

impl NetBackoff<TypeConfig> for Peer {
    fn backoff(&self) -> Option<Backoff> {
        None
    }
}

type AppendRpcResult = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>;

impl NetStreamAppend<TypeConfig> for Peer {
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, AppendRpcResult>, RPCError<TypeConfig>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        let peer = self.clone();
        let standby = self.network.peers.is_standby(self.target);
        let idle_timeout = match self.append_class {
            TrafficClass::Control if standby => self.network.append_idle_timeout,
            TrafficClass::Control => option.hard_ttl().max(self.network.heartbeat_timeout),
            _ if standby => STANDBY_TIMEOUT,
            _ => option.soft_ttl().max(self.network.append_idle_timeout),
        };
        Box::pin(async move {
            let mut input = input.peekable();
            // Dial only once there is a request to send.
            let Some(mut first) = input.next().await else {
                let empty: BoxStream<'s, AppendRpcResult> = Box::pin(stream::empty());
                return Ok(empty);
            };
            truncate_probe(&mut first, &mut input);
            let in_flight = Arc::new(InFlightRequests::default());
            let requests = coalesced(stream::iter(Some(first)).chain(input))
                .map(|request| messages::encode_append_request(&request));
            let requests = Arc::clone(&in_flight).track(requests);
            let (requests, stream_guard) = until_dropped(requests);
            let mut client = peer.client(peer.append_class);
            let request = in_flight.activity.track(peer.request(requests));
            let responses = match in_flight.activity.timeout(idle_timeout, client.append(request)).await {
                Ok(Ok(response)) => response.into_inner(),
                Ok(Err(status)) => return Err(rpc_error(&status)),
                Err(_) => return Err(peer.timeout_error(RPCTypes::AppendEntries, idle_timeout)),
            };
            let results = stream::unfold(
                Some((responses, in_flight, peer, stream_guard)),
                move |state| async move {
                    let (mut responses, in_flight, peer, stream_guard) = state?;
                    match in_flight.next_response(&mut responses, idle_timeout).await {
                        Some(Ok(response)) => match messages::decode_append_response(&response) {
                            Ok(Ok(matched)) => {
                                Some((Ok(Ok(matched)), Some((responses, in_flight, peer, stream_guard))))
                            }
                            Ok(Err(refused)) => Some((Ok(Err(refused)), None)),
                            Err(error) => Some((Err(decode_error(&error)), None)),
                        },
                        Some(Err(Some(status))) => Some((Err(rpc_error(&status)), None)),
                        Some(Err(None)) => Some((Err(peer.timeout_error(RPCTypes::AppendEntries, idle_timeout)), None)),
                        None => None,
                    }
                },
            );
            let results: BoxStream<'s, AppendRpcResult> = Box::pin(results);
            Ok(results)
        })
    }
}

/// Shortens `first` to `MAX_PROBE_BYTES` if it is the only request of its stream. Keeps at least one entry.
///
/// openraft finds the end of a follower's log by bisection. Each probe is a stream with a single request that holds a
/// full batch of entries. The follower rejects or already has most of those entries, so sending the first few is
/// enough. openraft continues after the last entry that is acknowledged.
fn truncate_probe<S: Stream + Unpin>(first: &mut AppendEntriesRequest<TypeConfig>, rest: &mut Peekable<S>) {
    let mut bytes = 0;
    let first_over_limit = first.entries.iter().position(|entry| {
        bytes += Record::from_payload(&entry.payload).body.len() + size_of::<pb::RaftLogId>();
        bytes > MAX_PROBE_BYTES
    });
    if let Some(first_over_limit) = first_over_limit
        && matches!(Pin::new(rest).peek().now_or_never(), Some(None))
    {
        first.entries.truncate(first_over_limit.max(1));
    }
}

/// Ends a request stream when the returned guard is dropped.
///
/// HTTP/2 keeps polling the request stream after the response stream has ended. openraft hands each request to only one
/// stream, so an abandoned stream would swallow requests and block its successor. For example, a node that restarts
/// in-process leaves its old connection open, and would receive nothing more from an idle leader.
fn until_dropped<S: Stream>(requests: S) -> (impl Stream<Item = S::Item>, DropGuard) {
    let cancel = CancellationToken::new();
    (
        requests.take_until(cancel.clone().cancelled_owned()),
        cancel.drop_guard(),
    )
}

/// Delays a request that only updates the commit index, and drops it if a later request supersedes it.
///
/// Under load, a request with new entries soon carries the same commit index, so dropping the first request saves a
/// wake-up on both nodes. Followers apply entries at most `COALESCE_DELAY` later. Dropping is safe because openraft
/// treats a response as acknowledging all earlier requests.
fn coalesced<S>(input: S) -> impl Stream<Item = AppendEntriesRequest<TypeConfig>>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Unpin,
{
    enum Lookahead {
        Nothing,
        Request(AppendEntriesRequest<TypeConfig>),
        End,
    }
    stream::unfold((input, Lookahead::Nothing), |(mut input, lookahead)| async move {
        let mut request = match lookahead {
            Lookahead::Request(request) => return Some((request, (input, Lookahead::Nothing))),
            Lookahead::End => return None,
            Lookahead::Nothing => input.next().await?,
        };
        let until = Instant::now() + COALESCE_DELAY;
        while request.entries.is_empty() {
            match timeout_at(until, input.next()).await {
                Ok(Some(next)) if supersedes(&next, &request) => request = next,
                Ok(Some(next)) => return Some((request, (input, Lookahead::Request(next)))),
                Ok(None) => return Some((request, (input, Lookahead::End))),
                Err(_) => break,
            }
        }
        Some((request, (input, Lookahead::Nothing)))
    })
}

/// Returns whether `next` makes the preceding `empty` request redundant.
fn supersedes(next: &AppendEntriesRequest<TypeConfig>, empty: &AppendEntriesRequest<TypeConfig>) -> bool {
    next.vote == empty.vote && next.prev_log_id >= empty.prev_log_id && next.leader_commit >= empty.leader_commit
}

/// Tracks the number of unacknowledged requests and when the current wait began. The idle timeout only runs while that
/// number is nonzero.
#[derive(Debug, Default)]
struct InFlightRequests {
    state: Mutex<(u64, Option<Instant>)>,
    activity: Activity,
}

impl InFlightRequests {
    /// Counts each request as in flight. The end of the stream is counted like a request, so that a peer that never
    /// closes its response stream times out. Without that timeout, openraft would keep the closed replication task
    /// alive until the response stream ends.
    fn track<S: Stream>(self: Arc<Self>, requests: S) -> impl Stream<Item = S::Item> {
        let with_end = requests.map(Some).chain(stream::iter([None]));
        with_end
            .inspect(move |_| self.on_request())
            .filter_map(std::future::ready)
    }

    fn on_request(&self) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.0 += 1;
        state.1.get_or_insert_with(Instant::now);
    }

    fn on_response(&self) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.0 = state.0.saturating_sub(1);
        state.1 = (state.0 > 0).then(Instant::now);
    }

    fn waiting_since(&self) -> Option<Instant> {
        let since = self.state.lock().unwrap_or_else(PoisonError::into_inner).1?;
        Some(since).max(self.activity.latest())
    }

    /// Waits for the next response. Yields `Err(None)` after `idle_timeout` without progress.
    async fn next_response(
        &self,
        responses: &mut (impl Stream<Item = Result<pb::AppendResponse, Status>> + Unpin),
        idle_timeout: Duration,
    ) -> Option<Result<pb::AppendResponse, Option<Status>>> {
        loop {
            let until = self.waiting_since().unwrap_or_else(Instant::now) + idle_timeout;
            match timeout_at(until, responses.next()).await {
                Ok(None) => return None,
                Ok(Some(Ok(response))) => {
                    self.on_response();
                    return Some(Ok(response));
                }
                Ok(Some(Err(status))) => return Some(Err(Some(status))),
                Err(_) => match self.waiting_since() {
                    Some(since) if since.elapsed() >= idle_timeout => return Some(Err(None)),
                    _ => {}
                },
            }
        }
    }
}

impl NetVote<TypeConfig> for Peer {
    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let mut client = self.client(TrafficClass::Control);
        let call = client.vote(self.request(messages::encode_vote_request(&rpc)));
        let response = self.control_call(RPCTypes::Vote, &option, call).await?;
        messages::decode_vote_response(&response).map_err(|error| decode_error(&error))
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let mut client = self.client(TrafficClass::Control);
        let call = client.pre_vote(self.request(messages::encode_vote_request(&rpc)));
        let response = self.control_call(RPCTypes::Vote, &option, call).await?;
        messages::decode_vote_response(&response).map_err(|error| decode_error(&error))
    }
}

impl NetTransferLeader<TypeConfig> for Peer {
    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        let mut client = self.client(TrafficClass::Control);
        let call = client.transfer_leader(self.request(messages::encode_transfer_request(&request)));
        let response = self.control_call(RPCTypes::TransferLeader, &option, call).await?;
        messages::decode_transfer_response(&response).map_err(|error| decode_error(&error))
    }
}

impl NetSnapshot<TypeConfig> for Peer {
    type SnapshotData = SnapshotFile;

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let path = snapshot.snapshot.path;
        let disk = Arc::clone(&self.network.disk);
        let blocking = self.network.blocking;
        let length = {
            let path = path.clone();
            blocking.run(move || disk.len(&path)).await
        };
        let length = length.map_err(|error| snapshot_read_error(&error))?;

        let call = self.send_snapshot(&vote, path, length, option.soft_ttl());
        tokio::select! {
            sent = call => sent.map(SnapshotResponse::new).map_err(Into::into),
            closed = cancel => Err(closed.into()),
        }
    }
}

impl Peer {
    /// Sends a snapshot file and waits until it is installed, without an overall deadline. The future is boxed to hide
    /// the stream's type, which openraft's trait does not accept.
    fn send_snapshot(
        &self,
        vote: &Vote,
        path: PathBuf,
        length: u64,
        idle_timeout: Duration,
    ) -> BoxFuture<'static, Result<Vote, RPCError<TypeConfig>>> {
        let disk = Arc::clone(&self.network.disk);
        let blocking = self.network.blocking;
        let start = pb::SnapshotChunk {
            part: Some(pb::snapshot_chunk::Part::Start(pb::snapshot_chunk::SnapshotStart {
                vote: Some(messages::encode_vote(vote)),
                length,
            })),
        };
        let (pieces, outgoing) = mpsc::channel(4);
        // This task exits when the call ends, because the channel then closes.
        tokio::spawn(async move {
            let mut part = Some(start);
            let mut offset = 0;
            while let Some(chunk) = part.take() {
                if pieces.send(chunk).await.is_err() || offset >= length {
                    break;
                }
                let (disk, path) = (Arc::clone(&disk), path.clone());
                let data = blocking.run(move || disk.read_at(&path, offset, PIECE_BYTES)).await;
                // The receiver detects an early end by comparing with the announced length.
                match data {
                    Ok(data) if data.is_empty() => break,
                    Ok(data) => {
                        offset += data.len() as u64;
                        part = Some(data_chunk(data));
                    }
                    Err(error) => {
                        tracing::warn!(%error, "a snapshot cannot be read while it is being sent");
                    }
                }
            }
        });
        let mut client = self.client(TrafficClass::Bulk);
        let request = self.request(ReceiverStream::new(outgoing));
        let peer = self.clone();
        Box::pin(async move {
            let timed_out = || peer.timeout_error(RPCTypes::InstallSnapshot, idle_timeout);
            let call = timeout(idle_timeout, client.install_snapshot(request)).await;
            let mut progress = call
                .map_err(|_| timed_out())?
                .map_err(|status| rpc_error(&status))?
                .into_inner();
            loop {
                let message = timeout(idle_timeout, progress.message())
                    .await
                    .map_err(|_| timed_out())?;
                match message
                    .map_err(|status| rpc_error(&status))?
                    .map(|message| message.progress)
                {
                    Some(Some(Progress::Installed(vote))) => {
                        return messages::decode_vote("SnapshotProgress", Some(&vote))
                            .map_err(|error| decode_error(&error));
                    }
                    Some(_) => {}
                    None => {
                        return Err(rpc_error(&Status::aborted(
                            "the receiver of a snapshot closed the connection",
                        )));
                    }
                }
            }
        })
    }
}

fn data_chunk(data: Vec<u8>) -> pb::SnapshotChunk {
    let piece = pb::snapshot_chunk::Piece {
        crc: crc32fast::hash(&data),
        data: data.into(),
    };
    pb::SnapshotChunk {
        part: Some(pb::snapshot_chunk::Part::Piece(piece)),
    }
}

fn snapshot_read_error(error: &std::io::Error) -> RPCError<TypeConfig> {
    // The file may have been pruned after a newer snapshot. openraft retries with the current snapshot.
    RPCError::Unreachable(Unreachable::from_string(format!(
        "the snapshot to send cannot be read: {error}"
    )))
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use openraft::entry::RaftEntry as _;

    use super::*;
    use crate::raft_log::types::{Entry, log_id};

    /// Builds a request with `entries` blank entries after index `prev`, and commit index `commit`.
    fn request(prev: u64, entries: u64, commit: u64) -> AppendEntriesRequest<TypeConfig> {
        AppendEntriesRequest {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(log_id(1, 1, prev)),
            entries: (1..=entries)
                .map(|after| Entry::new(log_id(1, 1, prev + after), EntryPayload::Blank))
                .collect(),
            leader_commit: Some(log_id(1, 1, commit)),
        }
    }

    async fn coalesce_and_summarize(requests: Vec<AppendEntriesRequest<TypeConfig>>) -> Vec<(u64, usize, u64)> {
        let index = |id: Option<crate::raft_log::types::LogId>| id.map_or(0, |id| id.index);
        coalesced(stream::iter(requests))
            .map(|request| {
                (
                    index(request.prev_log_id),
                    request.entries.len(),
                    index(request.leader_commit),
                )
            })
            .collect()
            .await
    }

    #[tokio::test]
    async fn dropping_the_guard_stops_consuming_requests() {
        let (sender, mut receiver) = futures::channel::mpsc::unbounded();
        {
            let (requests, guard) = until_dropped(&mut receiver);
            let mut requests = Box::pin(requests);
            sender.unbounded_send(1).unwrap();
            assert_eq!(requests.next().await, Some(1));
            sender.unbounded_send(2).unwrap();
            drop(guard);
            assert_eq!(requests.next().await, None);
        }
        assert_eq!(receiver.next().await, Some(2), "it is left for the next stream");
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_does_not_close_a_finished_stream_times_out() {
        let in_flight = Arc::new(InFlightRequests::default());
        assert_eq!(Arc::clone(&in_flight).track(stream::iter([1])).count().await, 1);
        let mut responses = stream::iter([Ok(pb::AppendResponse::default())]).chain(stream::pending());
        let limit = Duration::from_secs(1);
        assert!(matches!(
            in_flight.next_response(&mut responses, limit).await,
            Some(Ok(_))
        ));
        let end = timeout(3 * limit, in_flight.next_response(&mut responses, limit)).await;
        assert!(matches!(end, Ok(Some(Err(None)))), "{end:?}");
    }

    #[tokio::test]
    async fn commit_update_is_merged_into_next_append() {
        let requests = vec![request(5, 1, 5), request(6, 0, 6), request(6, 0, 6), request(6, 2, 6)];
        assert_eq!(coalesce_and_summarize(requests).await, [(5, 1, 5), (6, 2, 6)]);
    }

    #[tokio::test]
    async fn commit_update_is_sent_unless_superseded() {
        // The second request starts at an earlier index, as after a conflict.
        let requests = vec![request(6, 0, 6), request(3, 1, 6), request(4, 0, 4)];
        assert_eq!(
            coalesce_and_summarize(requests).await,
            [(6, 0, 6), (3, 1, 6), (4, 0, 4)]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn commit_update_is_sent_after_coalesce_delay() {
        let mut requests = Box::pin(coalesced(stream::iter([request(6, 0, 6)]).chain(stream::pending())));
        let begun = Instant::now();
        assert!(requests.next().await.is_some_and(|request| request.entries.is_empty()));
        assert_eq!(begun.elapsed(), COALESCE_DELAY);
    }

    #[test]
    fn only_a_stream_of_one_request_is_shortened() {
        let mut first = request(5, 1000, 5);
        truncate_probe(&mut first, &mut stream::pending::<()>().peekable());
        truncate_probe(&mut first, &mut stream::iter([()]).peekable());
        assert_eq!(first.entries.len(), 1000);
        truncate_probe(&mut first, &mut stream::empty::<()>().peekable());
        assert!((1..500).contains(&first.entries.len()));
    }
}
