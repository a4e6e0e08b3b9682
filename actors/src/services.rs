//! The actors' dependencies on the surrounding process, as traits over domain types.
//!
//! The server implements these traits, and tests substitute fakes.

use std::sync::Arc;
use std::time::Duration;

use portcullis_detectors::algorithm::{Failure, Input, Model, Output};
use portcullis_domain::command::CommandBody;
use portcullis_domain::id::{Digest, InspectionNo, NodeId, Timestamp};
use portcullis_domain::message::Envelope;
use portcullis_domain::outcome::Outcome;
use portcullis_domain::reading::Reading;
use portcullis_domain::scan::{Analysis, Scan};
use portcullis_ledger::{Ledger, RecordTask};
use thiserror::Error;
use tokio::sync::watch;

pub use futures::future::BoxFuture;

/// A proposal that returned no outcome.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ProposeError {
    /// The command definitely had no effect: there is no leader, a queue is full, or the command is too large.
    #[error(
        "not applied: {reason}{}",
        if retry_after.is_zero() { String::new() } else { format!("; try again after {retry_after:?}") }
    )]
    NotApplied {
        /// A human-readable cause.
        reason: String,
        /// The delay before a retry. Zero means that the failure is permanent: the actor then abandons the command and
        /// restarts from the ledger.
        retry_after: Duration,
    },
    /// The command may or may not take effect.
    #[error("the outcome is unknown; the command may still take effect")]
    Unknown,
    /// This process is shutting down and accepts no more proposals.
    #[error("the proposer has stopped")]
    Stopped,
}

/// Submits commands to the replicated log.
pub trait Proposer: Send + Sync + 'static {
    /// Proposes a command and waits for the ledger's outcome. Implementations must enforce a timeout.
    fn propose(&self, body: CommandBody, traceparent: String) -> BoxFuture<'_, Result<Outcome, ProposeError>>;
    /// Proposes commands together, and returns one result for each, in order.
    fn propose_all(
        &self,
        bodies: Vec<CommandBody>,
        traceparent: String,
    ) -> BoxFuture<'_, Vec<Result<Outcome, ProposeError>>> {
        let proposals = bodies.into_iter().map(|body| self.propose(body, traceparent.clone()));
        Box::pin(futures::future::join_all(proposals))
    }
}

/// Read access to the local replica of the ledger.
pub trait LedgerView: Send + Sync + 'static {
    /// Returns a snapshot of the current state. This is cheap.
    fn ledger(&self) -> Arc<Ledger>;
    /// Runs `read` on the current state. Cheaper than holding a snapshot, but blocks the next command until it returns.
    fn peek(&self, read: &mut dyn FnMut(&Ledger)) {
        read(&self.ledger());
    }
    /// Returns a receiver that is notified after each batch of applied commands. Its value has no meaning.
    fn changes(&self) -> watch::Receiver<u64>;
}

/// A message could not be sent to another node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum LinkError {
    /// The send queue to the node is full.
    #[error("the send queue to the node is full")]
    Overloaded,
    /// There is no link to the node.
    #[error("there is no link to the node")]
    Unreachable,
}

/// Sends messages to other nodes, with at-most-once delivery.
pub trait NodeLink: Send + Sync + 'static {
    /// Queues a message for `node` without blocking.
    ///
    /// # Errors
    /// Fails if the queue is full or the node is unreachable. The message is dropped.
    fn tell(&self, node: NodeId, envelope: Envelope) -> Result<(), LinkError>;
}

/// Raw readings could not be stored.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("readings could not be stored: {0}")]
pub struct BlobError(
    /// A human-readable cause.
    pub String,
);

/// Content-addressed storage for raw readings.
pub trait ReadingStore: Send + Sync + 'static {
    /// Stores an inspection's readings so that they survive the loss of a node. Each blob comes with its key, the
    /// SHA-256 of its bytes. Idempotent; the bytes are in an `Arc` so that callers can retry after a failure.
    fn put(&self, inspection: InspectionNo, blobs: Vec<(Digest, Arc<[u8]>)>) -> BoxFuture<'_, Result<(), BlobError>>;

    /// Decodes the stored files of a scanner's record, and compares them with the declarations of one container.
    /// Returns the decoded record, with that container's own copies of the files. Idempotent. The default
    /// implementation returns an error.
    fn interpret(&self, _task: RecordTask) -> BoxFuture<'_, Result<(Scan, Analysis), BlobError>> {
        Box::pin(async { Err(BlobError("this store cannot read the files of records".to_owned())) })
    }

    /// Compares the stored readings of a scan with the current declarations of its container. Idempotent. The default
    /// implementation returns an error.
    fn reanalyse(&self, _inspection: InspectionNo, _scan: Digest) -> BoxFuture<'_, Result<Analysis, BlobError>> {
        Box::pin(async { Err(BlobError("this store cannot read the readings of scans".to_owned())) })
    }
}

/// The source of port time: the sea port's clock as agreed by a majority of nodes. It may run faster than real time.
///
/// Capture times of readings are validated against it, so clock skew on a single machine must not cause valid readings
/// to be rejected.
pub trait Clock: Send + Sync + 'static {
    /// Returns the current port time.
    fn now(&self) -> Timestamp;
}

/// Reports whether this node can reach a quorum.
pub trait Quorum: Send + Sync + 'static {
    /// Returns `false` as soon as the node detects a network partition. Lanes must then let no container through.
    fn has_quorum(&self) -> bool;
    /// Returns a receiver that is notified when [`Self::has_quorum`] changes.
    fn changes(&self) -> watch::Receiver<bool>;
}

/// Decodes the body of a signed reading.
pub trait ReadingDecoder: Send + Sync + 'static {
    /// Decodes `body`.
    ///
    /// # Errors
    /// Fails with a human-readable description if `body` is malformed.
    fn decode(&self, body: &[u8]) -> Result<Reading, String>;
}

/// Runs external algorithms on model servers.
pub trait AlgorithmClient: Send + Sync + 'static {
    /// Scores `input` with `model`. Implementations must enforce a timeout.
    fn score<'a>(&'a self, model: &'a Model, input: &'a Input) -> BoxFuture<'a, Result<Output, Failure>>;
}

/// All dependencies of a [`Host`](crate::Host). Cheap to clone.
#[derive(Clone)]
pub struct HostServices {
    /// Submits commands to the replicated log.
    pub proposer: Arc<dyn Proposer>,
    /// The local replica of the ledger.
    pub ledger: Arc<dyn LedgerView>,
    /// Sends messages to other nodes.
    pub link: Arc<dyn NodeLink>,
    /// Stores raw readings.
    pub blobs: Arc<dyn ReadingStore>,
    /// The source of port time.
    pub clock: Arc<dyn Clock>,
    /// Reports whether this node has a quorum, without which lanes let no container through.
    pub quorum: Arc<dyn Quorum>,
    /// Decodes signed readings.
    pub decoder: Arc<dyn ReadingDecoder>,
    /// The client of the model servers.
    pub algorithms: Arc<dyn AlgorithmClient>,
}

impl std::fmt::Debug for HostServices {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("HostServices")
    }
}
