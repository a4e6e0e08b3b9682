//! The gRPC service that handles requests from peers.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use portcullis_domain::id::Digest;
use portcullis_proto::internal::v1 as pb;
use portcullis_proto::internal::v1::raft_server::{Raft as RaftService, RaftServer};
use portcullis_proto::internal::v1::reading_copies_server::ReadingCopiesServer;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::service::Routes;
use tonic::{Request, Response, Status, Streaming};

use crate::catch_up::receive_snapshot::receive_snapshot;
use crate::catch_up::send_bundles::send_bundles;
use crate::consensus::Consensus;
use crate::consensus::copies_server::MAX_CONCURRENT_UPLOADS;
use crate::consensus::log_coverage::LogCoverage;
use crate::consensus::read::Consistency;
use crate::errors::{NotAppliedReason, ProposeError};
use crate::network::messages::{self, WireError};
use crate::network::peers::{MAX_MESSAGE_BYTES, PIECE_BYTES};
use crate::proposals::command_result::{CommandResult, encode_result};
use crate::raft_log::proposal::EncodedCommand;

/// Limit per stream of forwarded proposals.
const MAX_IN_FLIGHT_BATCHES: usize = 64;
/// Upper bound on the timeout that a forwarded batch can request.
const MAX_PROPOSE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the leader tries to confirm a read.
const READ_INDEX_TIMEOUT: Duration = Duration::from_millis(800);

/// Implements the `Raft` and `ReadingCopies` gRPC services.
#[derive(Clone)]
pub(crate) struct PeerService {
    pub(super) consensus: Consensus,
    next_transfer_id: Arc<AtomicU64>,
    /// Limits concurrent uploads of readings from peers.
    pub(super) upload_permits: Arc<Semaphore>,
}

impl Consensus {
    /// Returns the peer-facing gRPC routes to mount on the node's server. They are type-erased so that only this crate
    /// compiles them.
    pub fn routes(&self) -> Routes {
        let service = PeerService {
            consensus: self.clone(),
            next_transfer_id: Arc::default(),
            upload_permits: Arc::new(Semaphore::new(MAX_CONCURRENT_UPLOADS)),
        };
        let reading_copies_server = ReadingCopiesServer::new(service.clone());
        let raft_server = RaftServer::new(service)
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES);
        Routes::new(raft_server).add_service(reading_copies_server)
    }
}

type Reply<T> = Result<Response<T>, Status>;
type ReplyStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

impl PeerService {
    /// Rejects a request if this node is stopping or the request's identity headers do not match.
    pub(super) fn check_request<T>(&self, request: &Request<T>) -> Result<(), Status> {
        if self.consensus.stop_token().is_cancelled() {
            return Err(Status::unavailable("this node is stopping"));
        }
        self.consensus
            .peers()
            .check_identity(request.metadata())
            .map_err(|mismatch| {
                if mismatch.fatal {
                    self.consensus.report_fatal_error(mismatch.status.message());
                }
                mismatch.status
            })
    }
}

fn invalid_argument(error: WireError) -> Status {
    Status::invalid_argument(error.to_string())
}

fn stopped(error: impl std::fmt::Display) -> Status {
    Status::unavailable(format!("consensus on this node has stopped: {error}"))
}

#[portcullis_macros::grpc_service]
impl RaftService for PeerService {
    type AppendStream = ReplyStream<pb::AppendResponse>;
    type ProposeStream = ReceiverStream<Result<pb::ProposeResult, Status>>;
    type InstallSnapshotStream = ReceiverStream<Result<pb::SnapshotProgress, Status>>;
    type GetBundlesStream = ReceiverStream<Result<pb::BundlePiece, Status>>;
    type GetBlobStream = ReplyStream<pb::BlobChunk>;

    async fn append(&self, request: Request<Streaming<pb::AppendRequest>>) -> Reply<Self::AppendStream> {
        self.check_request(&request)?;
        // An undecodable request ends the stream like a broken connection, and the sender reconnects.
        let requests = stream::unfold(request.into_inner(), |mut requests| async move {
            let request = requests.message().await.ok()??;
            match messages::decode_append_request(request) {
                Ok(request) => Some((request, requests)),
                Err(error) => {
                    tracing::error!(%error, "cannot decode an append request from another node");
                    None
                }
            }
        });
        // End the long-lived stream on shutdown.
        let stop = self.consensus.stop_token().clone().cancelled_owned();
        let responses = self.consensus.raft().stream_append(requests.boxed());
        let responses = responses.map(|response| match response {
            Ok(result) => Ok(messages::encode_append_response(&result)),
            Err(fatal) => Err(stopped(fatal)),
        });
        Ok(Response::new(Box::pin(responses.take_until(stop))))
    }

    async fn vote(&self, request: Request<pb::VoteRequest>) -> Reply<pb::VoteResponse> {
        self.check_request(&request)?;
        let request = messages::decode_vote_request(request.get_ref()).map_err(invalid_argument)?;
        self.consensus.wait_for_prior_leases().await;
        let response = self.consensus.raft().vote(request).await.map_err(stopped)?;
        Ok(Response::new(messages::encode_vote_response(&response)))
    }

    async fn pre_vote(&self, request: Request<pb::VoteRequest>) -> Reply<pb::VoteResponse> {
        self.check_request(&request)?;
        let request = messages::decode_vote_request(request.get_ref()).map_err(invalid_argument)?;
        self.consensus.wait_for_prior_leases().await;
        let response = self.consensus.raft().pre_vote(request).await.map_err(stopped)?;
        Ok(Response::new(messages::encode_vote_response(&response)))
    }

    async fn transfer_leader(&self, request: Request<pb::TransferLeaderRequest>) -> Reply<pb::TransferLeaderResponse> {
        self.check_request(&request)?;
        let request = messages::decode_transfer_request(request.get_ref()).map_err(invalid_argument)?;
        let response = self
            .consensus
            .raft()
            .handle_transfer_leader(request)
            .await
            .map_err(stopped)?;
        Ok(Response::new(messages::encode_transfer_response(&response)))
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<pb::SnapshotChunk>>,
    ) -> Reply<Self::InstallSnapshotStream> {
        self.check_request(&request)?;
        let transfer_id = self.next_transfer_id.fetch_add(1, Ordering::Relaxed);
        let (progress, outgoing) = mpsc::channel(2);
        tokio::spawn(receive_snapshot(
            self.consensus.raft().clone(),
            Arc::clone(self.consensus.replica()),
            self.consensus.stop_token().clone(),
            transfer_id,
            request.into_inner(),
            progress,
        ));
        Ok(Response::new(ReceiverStream::new(outgoing)))
    }

    async fn propose(&self, request: Request<Streaming<pb::ProposeBatch>>) -> Reply<Self::ProposeStream> {
        self.check_request(&request)?;
        let mut batches = request.into_inner();
        let (results, outgoing) = mpsc::channel(MAX_IN_FLIGHT_BATCHES);
        let consensus = self.consensus.clone();
        tokio::spawn(async move {
            let stop = consensus.stop_token().clone();
            loop {
                // Reserve a response slot before reading, to apply back-pressure to a fast sender.
                let Ok(permit) = results.clone().reserve_owned().await else {
                    break;
                };
                let batch = tokio::select! {
                    batch = batches.message() => batch,
                    () = stop.cancelled() => break,
                };
                let Ok(Some(batch)) = batch else { break };
                let consensus = consensus.clone();
                tokio::spawn(async move {
                    let id = batch.id;
                    let answers = propose_forwarded_batch(&consensus, batch).await;
                    let answers = answers.into_iter().map(encode_result).collect();
                    permit.send(Ok(pb::ProposeResult { id, answers }));
                });
            }
        });
        Ok(Response::new(ReceiverStream::new(outgoing)))
    }

    async fn read_index(&self, request: Request<pb::ReadIndexRequest>) -> Reply<pb::ReadIndexResponse> {
        self.check_request(&request)?;
        let consistency = match request.get_ref().lease {
            true => Consistency::Lease,
            false => Consistency::Quorum,
        };
        match self
            .consensus
            .read_index(consistency, Instant::now() + READ_INDEX_TIMEOUT)
            .await
        {
            Some(index) => Ok(Response::new(pb::ReadIndexResponse { index })),
            None => Err(Status::unavailable("this node is not the leader or has no quorum")),
        }
    }

    async fn get_bundles(&self, request: Request<pb::GetBundlesRequest>) -> Reply<Self::GetBundlesStream> {
        self.check_request(&request)?;
        // Buffer one piece, so that sending overlaps with the next read.
        let (pieces, outgoing) = mpsc::channel(1);
        tokio::spawn(send_bundles(
            Arc::clone(self.consensus.replica()),
            self.consensus.stop_token().clone(),
            request.into_inner(),
            pieces,
        ));
        Ok(Response::new(ReceiverStream::new(outgoing)))
    }

    /// Reports how much of the decision log this node has on disk.
    async fn get_holding(&self, request: Request<pb::GetHoldingRequest>) -> Reply<pb::GetHoldingResponse> {
        self.check_request(&request)?;
        let LogCoverage { bundles, missing } = self.consensus.log_coverage();
        Ok(Response::new(pb::GetHoldingResponse { bundles, missing }))
    }

    async fn get_blob(&self, request: Request<pb::GetBlobRequest>) -> Reply<Self::GetBlobStream> {
        self.check_request(&request)?;
        let digest = <[u8; 32]>::try_from(&request.get_ref().digest[..])
            .map_err(|_| Status::invalid_argument("GetBlobRequest.digest: expected 32 bytes"))?;
        let content = self
            .consensus
            .readings()
            .get_local(Digest(digest))
            .await
            .map_err(|error| Status::data_loss(error.to_string()))?
            .ok_or_else(|| Status::not_found("the blob is not on this node"))?;
        let pieces = split_into_pieces(content).map(|data| Ok(pb::BlobChunk { data }));
        Ok(Response::new(Box::pin(stream::iter(pieces))))
    }
}

fn split_into_pieces(mut content: Bytes) -> impl Iterator<Item = Bytes> {
    std::iter::from_fn(move || {
        let size = content.len().min(PIECE_BYTES);
        (size > 0).then(|| content.split_to(size))
    })
}

async fn propose_forwarded_batch(consensus: &Consensus, batch: pb::ProposeBatch) -> Vec<CommandResult> {
    let timeout = Duration::from_millis(batch.patience_ms.into()).min(MAX_PROPOSE_TIMEOUT);
    let mut commands = Vec::with_capacity(batch.commands.len());
    let mut results: Vec<Option<CommandResult>> = Vec::with_capacity(batch.commands.len());
    for bytes in batch.commands {
        match EncodedCommand::validate(bytes) {
            Ok(command) => {
                commands.push(command);
                results.push(None);
            }
            Err(error) => results.push(Some(Err(ProposeError::not_applied(
                NotAppliedReason::Unreadable,
                format!("the leader cannot read the command: {error}"),
            )))),
        }
    }
    let mut submitted = consensus
        .proposer()
        .queue
        .submit(commands, timeout, true)
        .await
        .into_iter();
    results
        .into_iter()
        .map(|result| {
            result
                .or_else(|| submitted.next())
                .unwrap_or_else(|| Err(ProposeError::unknown("there is no response for the command")))
        })
        .collect()
}
