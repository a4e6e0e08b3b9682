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
use crate::consensus::copies_server::AT_ONCE;
use crate::consensus::holding::Holding;
use crate::consensus::read::Consistency;
use crate::errors::{ProposeError, Reason};
use crate::network::messages::{self, WireError};
use crate::network::peers::{MESSAGE_BYTES, PIECE_BYTES};
use crate::proposals::answer::{Answer, put_answer};
use crate::raft_log::proposal::EncodedCommand;

/// Limit per stream of forwarded proposals.
const BATCHES: usize = 64;
/// Upper bound on the timeout that a forwarded batch can request.
const PATIENCE: Duration = Duration::from_secs(60);
/// How long the leader tries to confirm a read.
const READ_INDEX: Duration = Duration::from_millis(800);

/// Implements the `Raft` and `ReadingCopies` gRPC services.
#[derive(Clone)]
pub(crate) struct Service {
    pub(super) consensus: Consensus,
    incoming: Arc<AtomicU64>,
    /// Limits concurrent uploads of readings from peers.
    pub(super) keeping: Arc<Semaphore>,
}

impl Consensus {
    /// Returns the peer-facing gRPC routes to mount on the node's server. They are type-erased so that only this crate
    /// compiles them.
    pub fn routes(&self) -> Routes {
        let service = Service {
            consensus: self.clone(),
            incoming: Arc::default(),
            keeping: Arc::new(Semaphore::new(AT_ONCE)),
        };
        let copies = ReadingCopiesServer::new(service.clone());
        let server = RaftServer::new(service)
            .max_decoding_message_size(MESSAGE_BYTES)
            .max_encoding_message_size(MESSAGE_BYTES);
        Routes::new(server).add_service(copies)
    }
}

type Reply<T> = Result<Response<T>, Status>;
type Replies<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

impl Service {
    /// Rejects a request if this node is stopping or the request's identity headers do not match.
    pub(super) fn check<T>(&self, request: &Request<T>) -> Result<(), Status> {
        if self.consensus.stopped().is_cancelled() {
            return Err(Status::unavailable("this node is stopping"));
        }
        self.consensus.peers().check(request.metadata()).map_err(|refused| {
            if refused.impostor {
                self.consensus.stop_for(refused.status.message());
            }
            refused.status
        })
    }
}

fn bad(error: WireError) -> Status {
    Status::invalid_argument(error.to_string())
}

fn stopped(error: impl std::fmt::Display) -> Status {
    Status::unavailable(format!("consensus on this node has stopped: {error}"))
}

#[tonic::async_trait]
impl RaftService for Service {
    type AppendStream = Replies<pb::AppendResponse>;
    type ProposeStream = ReceiverStream<Result<pb::ProposeResult, Status>>;
    type InstallSnapshotStream = ReceiverStream<Result<pb::SnapshotProgress, Status>>;
    type GetBundlesStream = ReceiverStream<Result<pb::BundlePiece, Status>>;
    type GetBlobStream = Replies<pb::BlobChunk>;

    async fn append(&self, request: Request<Streaming<pb::AppendRequest>>) -> Reply<Self::AppendStream> {
        self.check(&request)?;
        // An undecodable request ends the stream like a broken connection, and the sender reconnects.
        let requests = stream::unfold(request.into_inner(), |mut requests| async move {
            let request = requests.message().await.ok()??;
            match messages::get_append(request) {
                Ok(request) => Some((request, requests)),
                Err(error) => {
                    tracing::error!(%error, "cannot decode an append request from another node");
                    None
                }
            }
        });
        // End the long-lived stream on shutdown.
        let stop = self.consensus.stopped().clone().cancelled_owned();
        let answers = self.consensus.raft().stream_append(requests.boxed());
        let answers = answers.map(|answer| match answer {
            Ok(result) => Ok(messages::put_appended(&result)),
            Err(fatal) => Err(stopped(fatal)),
        });
        Ok(Response::new(Box::pin(answers.take_until(stop))))
    }

    async fn vote(&self, request: Request<pb::VoteRequest>) -> Reply<pb::VoteResponse> {
        self.check(&request)?;
        let request = messages::get_vote_request(request.get_ref()).map_err(bad)?;
        self.consensus.keep_promises().await;
        let response = self.consensus.raft().vote(request).await.map_err(stopped)?;
        Ok(Response::new(messages::put_vote_response(&response)))
    }

    async fn pre_vote(&self, request: Request<pb::VoteRequest>) -> Reply<pb::VoteResponse> {
        self.check(&request)?;
        let request = messages::get_vote_request(request.get_ref()).map_err(bad)?;
        self.consensus.keep_promises().await;
        let response = self.consensus.raft().pre_vote(request).await.map_err(stopped)?;
        Ok(Response::new(messages::put_vote_response(&response)))
    }

    async fn transfer_leader(&self, request: Request<pb::TransferLeaderRequest>) -> Reply<pb::TransferLeaderResponse> {
        self.check(&request)?;
        let request = messages::get_transfer(request.get_ref()).map_err(bad)?;
        let response = self
            .consensus
            .raft()
            .handle_transfer_leader(request)
            .await
            .map_err(stopped)?;
        Ok(Response::new(messages::put_transferred(&response)))
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<pb::SnapshotChunk>>,
    ) -> Reply<Self::InstallSnapshotStream> {
        self.check(&request)?;
        let number = self.incoming.fetch_add(1, Ordering::Relaxed);
        let (progress, outgoing) = mpsc::channel(2);
        tokio::spawn(receive_snapshot(
            self.consensus.raft().clone(),
            Arc::clone(self.consensus.replica()),
            self.consensus.stopped().clone(),
            number,
            request.into_inner(),
            progress,
        ));
        Ok(Response::new(ReceiverStream::new(outgoing)))
    }

    async fn propose(&self, request: Request<Streaming<pb::ProposeBatch>>) -> Reply<Self::ProposeStream> {
        self.check(&request)?;
        let mut batches = request.into_inner();
        let (results, outgoing) = mpsc::channel(BATCHES);
        let consensus = self.consensus.clone();
        tokio::spawn(async move {
            let stop = consensus.stopped().clone();
            loop {
                // Reserve a response slot before reading, to apply back-pressure to a fast sender.
                let Ok(place) = results.clone().reserve_owned().await else {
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
                    let answers = run_batch(&consensus, batch).await;
                    let answers = answers.into_iter().map(put_answer).collect();
                    place.send(Ok(pb::ProposeResult { id, answers }));
                });
            }
        });
        Ok(Response::new(ReceiverStream::new(outgoing)))
    }

    async fn read_index(&self, request: Request<pb::ReadIndexRequest>) -> Reply<pb::ReadIndexResponse> {
        self.check(&request)?;
        let consistency = match request.get_ref().lease {
            true => Consistency::Lease,
            false => Consistency::Quorum,
        };
        match self
            .consensus
            .read_index(consistency, Instant::now() + READ_INDEX)
            .await
        {
            Some(index) => Ok(Response::new(pb::ReadIndexResponse { index })),
            None => Err(Status::unavailable("this node is not the leader or has no quorum")),
        }
    }

    async fn get_bundles(&self, request: Request<pb::GetBundlesRequest>) -> Reply<Self::GetBundlesStream> {
        self.check(&request)?;
        // Buffer one piece, so that sending overlaps with the next read.
        let (pieces, outgoing) = mpsc::channel(1);
        tokio::spawn(send_bundles(
            Arc::clone(self.consensus.replica()),
            self.consensus.stopped().clone(),
            request.into_inner(),
            pieces,
        ));
        Ok(Response::new(ReceiverStream::new(outgoing)))
    }

    async fn get_holding(&self, request: Request<pb::GetHoldingRequest>) -> Reply<pb::GetHoldingResponse> {
        self.check(&request)?;
        let Holding { bundles, missing } = self.consensus.holding();
        Ok(Response::new(pb::GetHoldingResponse { bundles, missing }))
    }

    async fn get_blob(&self, request: Request<pb::GetBlobRequest>) -> Reply<Self::GetBlobStream> {
        self.check(&request)?;
        let digest = <[u8; 32]>::try_from(&request.get_ref().digest[..])
            .map_err(|_| Status::invalid_argument("GetBlobRequest.digest: expected 32 bytes"))?;
        let content = self
            .consensus
            .readings()
            .here(Digest(digest))
            .await
            .map_err(|error| Status::data_loss(error.to_string()))?
            .ok_or_else(|| Status::not_found("the blob is not on this node"))?;
        let pieces = pieces(content).map(|data| Ok(pb::BlobChunk { data }));
        Ok(Response::new(Box::pin(stream::iter(pieces))))
    }
}

fn pieces(mut content: Bytes) -> impl Iterator<Item = Bytes> {
    std::iter::from_fn(move || {
        let size = content.len().min(PIECE_BYTES);
        (size > 0).then(|| content.split_to(size))
    })
}

async fn run_batch(consensus: &Consensus, batch: pb::ProposeBatch) -> Vec<Answer> {
    let patience = Duration::from_millis(batch.patience_ms.into()).min(PATIENCE);
    let mut commands = Vec::with_capacity(batch.commands.len());
    let mut answers: Vec<Option<Answer>> = Vec::with_capacity(batch.commands.len());
    for bytes in batch.commands {
        match EncodedCommand::checked(bytes) {
            Ok(command) => {
                commands.push(command);
                answers.push(None);
            }
            Err(error) => answers.push(Some(Err(ProposeError::not_applied(
                Reason::Unreadable,
                format!("the leader cannot read the command: {error}"),
            )))),
        }
    }
    let mut submitted = consensus
        .proposer()
        .queue
        .submit(commands, patience, true)
        .await
        .into_iter();
    answers
        .into_iter()
        .map(|answer| {
            answer
                .or_else(|| submitted.next())
                .unwrap_or_else(|| Err(ProposeError::unknown("there is no response for the command")))
        })
        .collect()
}
