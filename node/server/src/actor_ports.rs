//! Adapters that implement the actors' dependency traits with this node's components.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use portcullis_actors::{BlobError, LedgerView, ProposeError, Proposer, Quorum, ReadingDecoder, ReadingStore};
use portcullis_consensus::Consensus;
use portcullis_domain::command::{Command, CommandBody};
use portcullis_domain::id::{Digest, InspectionNo, Timestamp};
use portcullis_domain::outcome::Outcome;
use portcullis_domain::reading::Reading;
use portcullis_ledger::Ledger;
use tokio::sync::watch;

/// Gives actors access to proposals, the ledger and reading storage through `Consensus`.
#[derive(Debug, Clone)]
pub struct ConsensusAdapter(pub Consensus);

/// Builds a command without a timestamp, which the leader assigns.
pub fn command_without_timestamp(body: CommandBody, traceparent: String) -> Command {
    Command {
        at: Timestamp::ZERO,
        traceparent,
        body,
    }
}

impl Proposer for ConsensusAdapter {
    fn propose(&self, body: CommandBody, traceparent: String) -> BoxFuture<'_, Result<Outcome, ProposeError>> {
        Box::pin(async move {
            let mut results = self.propose_all(vec![body], traceparent).await;
            results.pop().unwrap_or(Err(ProposeError::Unknown))
        })
    }

    fn propose_all(
        &self,
        bodies: Vec<CommandBody>,
        traceparent: String,
    ) -> BoxFuture<'_, Vec<Result<Outcome, ProposeError>>> {
        let commands = bodies
            .into_iter()
            .map(|body| command_without_timestamp(body, traceparent.clone()));
        let results = self.0.propose(commands.collect());
        Box::pin(async move { Vec::from_iter(results.await.into_iter().map(|result| result.map_err(actor_error))) })
    }
}

fn actor_error(error: portcullis_consensus::ProposeError) -> ProposeError {
    match error {
        portcullis_consensus::ProposeError::NotApplied {
            reason,
            detail,
            retry_after,
        } => ProposeError::NotApplied {
            reason: format!("{}: {detail}", reason.as_str()),
            retry_after,
        },
        portcullis_consensus::ProposeError::Stopped { .. } => ProposeError::Stopped,
        portcullis_consensus::ProposeError::Unknown { .. } => ProposeError::Unknown,
    }
}

impl LedgerView for ConsensusAdapter {
    fn ledger(&self) -> Arc<Ledger> {
        Arc::clone(&self.0.view().ledger)
    }

    fn peek(&self, read: &mut dyn FnMut(&Ledger)) {
        self.0.with_ledger(read);
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.0.watch_applied()
    }
}

impl ReadingStore for ConsensusAdapter {
    fn put(&self, inspection: InspectionNo, blobs: Vec<(Digest, Arc<[u8]>)>) -> BoxFuture<'_, Result<(), BlobError>> {
        Box::pin(async move {
            let blobs = blobs
                .into_iter()
                .map(|(digest, content)| (digest, Bytes::from_owner(content)))
                .collect();
            let stored = self.0.store_readings(inspection, blobs).await;
            stored.map_err(|error| BlobError(error.to_string()))
        })
    }
}

/// Tracks whether this node is in contact with a quorum, counting itself.
#[derive(Debug, Clone)]
pub struct QuorumWatch(pub watch::Receiver<bool>);

impl Quorum for QuorumWatch {
    fn has_quorum(&self) -> bool {
        *self.0.borrow()
    }

    fn changes(&self) -> watch::Receiver<bool> {
        self.0.clone()
    }
}

/// Decodes readings from the API's protobuf format.
#[derive(Debug, Clone, Copy)]
pub struct ProtobufReadingDecoder;

impl ReadingDecoder for ProtobufReadingDecoder {
    fn decode(&self, body: &[u8]) -> Result<Reading, String> {
        portcullis_wire::reading::decode_reading(body).map_err(|error| error.to_string())
    }
}
