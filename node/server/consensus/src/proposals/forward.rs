//! Forwards commands to the leader over one long-lived stream. Responses are matched to batches by id.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use portcullis_proto::internal::v1 as pb;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

use crate::errors::{NotAppliedReason, ProposeError};
use crate::network::leadership::{Leadership, address_of};
use crate::network::peers::{Peers, TrafficClass};
use crate::proposals::command_result::{CommandResult, decode_result, too_large};
use crate::proposals::retry::Retry;
use crate::proposals::submission::PendingCommand;
use crate::raft_log::proposal::MAX_COMMAND_BYTES;
use crate::state::state_machine::Raft;

/// Limit on the command bytes in one message. A message always holds at least one command.
const MAX_BATCH_BYTES: usize = 4 << 20;
const STREAM_OPEN_TIMEOUT: Duration = Duration::from_secs(1);

/// The result of forwarding a batch.
enum ForwardResult {
    /// The leader returned one result per command.
    Completed(Vec<CommandResult>),
    /// The batch was never sent.
    NotSent(String),
    /// The batch was sent, but no usable response arrived.
    Lost(String),
    /// The batch's only command exceeds the size limit. Holds its size in bytes.
    TooLarge(usize),
}

/// Forwards batches while another node is the leader.
pub(crate) struct Forwarder {
    raft: Raft,
    peers: Peers,
    leadership: watch::Receiver<Leadership>,
    retry: Arc<Retry>,
    stream: tokio::sync::Mutex<Option<Arc<LeaderStream>>>,
}

/// An open proposal stream to the leader.
struct LeaderStream {
    leader: u64,
    batches: mpsc::Sender<pb::ProposeBatch>,
    next_batch_id: AtomicU64,
    pending: Mutex<Option<HashMap<u64, oneshot::Sender<Vec<pb::ProposeAnswer>>>>>,
    closed: CancellationToken,
}

impl Forwarder {
    pub(crate) fn new(raft: Raft, peers: Peers, leadership: watch::Receiver<Leadership>, retry: Arc<Retry>) -> Self {
        Forwarder {
            raft,
            peers,
            leadership,
            retry,
            stream: tokio::sync::Mutex::default(),
        }
    }

    /// Sends commands to the leader, then completes or retries each of them.
    pub(crate) async fn forward(&self, leader: u64, commands: Vec<PendingCommand>) {
        for (commands, result) in self.send(leader, commands).await {
            match result {
                ForwardResult::Completed(responses) => {
                    let mut to_retry = Vec::new();
                    for (command, response) in commands.into_iter().zip(responses) {
                        match response {
                            Err(ProposeError::NotApplied {
                                reason: NotAppliedReason::NoLeader,
                                ..
                            })
                            | Err(ProposeError::Stopped { .. }) => to_retry.push(command),
                            response => command.finish(response),
                        }
                    }
                    self.retry.requeue(to_retry, "the leader changed");
                }
                ForwardResult::NotSent(detail) => self.retry.requeue(commands, &detail),
                ForwardResult::Lost(detail) => self.retry.requeue_if_idempotent(commands, &detail),
                ForwardResult::TooLarge(size) => {
                    for command in commands {
                        command.finish(Err(too_large(size)));
                    }
                }
            }
        }
    }

    async fn send(&self, leader: u64, commands: Vec<PendingCommand>) -> Vec<(Vec<PendingCommand>, ForwardResult)> {
        let stream = match self.get_or_open_stream(leader).await {
            Ok(stream) => stream,
            Err(detail) => return vec![(commands, ForwardResult::NotSent(detail))],
        };
        let mut results = Vec::new();
        let mut waiting = Vec::new();
        for (commands, batch) in split_into_messages(commands, &mut results) {
            match self.send_batch(&stream, &commands, batch).await {
                Ok(response_rx) => waiting.push((commands, response_rx)),
                Err(reason) => results.push((commands, ForwardResult::NotSent(reason.to_owned()))),
            }
        }
        for (commands, response_rx) in waiting {
            let result = self.wait_for_response(&stream, &commands, response_rx).await;
            results.push((commands, result));
        }
        results
    }

    /// Sends a batch and returns the receiver for its response. An error means that it was definitely not sent.
    async fn send_batch(
        &self,
        stream: &LeaderStream,
        commands: &[PendingCommand],
        batch: pb::ProposeBatch,
    ) -> Result<oneshot::Receiver<Vec<pb::ProposeAnswer>>, &'static str> {
        let mut leadership = self.leadership.clone();
        let closed_reason = "the stream to the leader closed";
        // A stalled leader must not block callers past their deadline.
        let permit = tokio::select! {
            biased;
            () = stream.closed.cancelled() => return Err(closed_reason),
            permit = stream.batches.reserve() => permit.map_err(|_| closed_reason)?,
            _ = leadership.wait_for(|current| current.leader.is_some_and(|leader| leader != stream.leader)) => {
                return Err("the leader changed");
            }
            () = tokio::time::sleep_until(latest_deadline(commands)) => {
                return Err("the leader accepted nothing before the deadline");
            }
        };
        stream.send(permit, batch).ok_or(closed_reason)
    }

    async fn wait_for_response(
        &self,
        stream: &LeaderStream,
        commands: &[PendingCommand],
        responses: oneshot::Receiver<Vec<pb::ProposeAnswer>>,
    ) -> ForwardResult {
        let mut leadership = self.leadership.clone();
        let until = latest_deadline(commands);
        let lost = |reason: &str| ForwardResult::Lost(reason.to_owned());
        tokio::select! {
            biased;
            responses = responses => match responses {
                Ok(responses) if responses.len() == commands.len() => {
                    ForwardResult::Completed(responses.into_iter().map(decode_result).collect())
                }
                Ok(_) => lost("the leader returned the wrong number of responses"),
                Err(_) => lost("the connection to the leader was lost before it responded"),
            },
            // The outcome now depends on the new leader's log, so there is no point in waiting for the old leader.
            _ = leadership.wait_for(|current| current.leader.is_some_and(|leader| leader != stream.leader)) => {
                lost("the leader changed before it responded")
            }
            () = tokio::time::sleep_until(until) => lost("the leader did not respond before the deadline"),
        }
    }

    async fn get_or_open_stream(&self, leader: u64) -> Result<Arc<LeaderStream>, String> {
        let mut current = self.stream.lock().await;
        if let Some(stream) = &*current
            && stream.leader == leader
            && !stream.closed.is_cancelled()
        {
            return Ok(Arc::clone(stream));
        }
        if let Some(old) = current.take() {
            old.closed.cancel();
        }
        let address =
            address_of(&self.raft, leader).ok_or_else(|| format!("the address of node {leader} is not known"))?;
        let address = self.peers.resolve_address(leader, address);
        let (batches, outgoing) = mpsc::channel(16);
        let mut client = self.peers.client(leader, &address, TrafficClass::Forward);
        let request = self.peers.request(leader, ReceiverStream::new(outgoing));
        let responses = match timeout(STREAM_OPEN_TIMEOUT, client.propose(request)).await {
            Ok(Ok(response)) => response.into_inner(),
            Ok(Err(status)) => return Err(format!("the leader cannot be reached: {}", status.message())),
            Err(_) => return Err("the leader does not respond".to_owned()),
        };
        let stream = Arc::new(LeaderStream {
            leader,
            batches,
            next_batch_id: AtomicU64::new(0),
            pending: Mutex::new(Some(HashMap::new())),
            closed: CancellationToken::new(),
        });
        tokio::spawn(Arc::clone(&stream).receive(responses));
        *current = Some(Arc::clone(&stream));
        Ok(stream)
    }
}

impl LeaderStream {
    /// Returns `None`, without sending the batch, if the stream is closed.
    fn send(
        &self,
        permit: mpsc::Permit<'_, pb::ProposeBatch>,
        mut batch: pb::ProposeBatch,
    ) -> Option<oneshot::Receiver<Vec<pb::ProposeAnswer>>> {
        batch.id = self.next_batch_id.fetch_add(1, Ordering::Relaxed);
        let id = batch.id;
        let (response_tx, response_rx) = oneshot::channel();
        self.pending().as_mut()?.insert(id, response_tx);
        permit.send(batch);
        Some(response_rx)
    }

    async fn receive(self: Arc<Self>, mut responses: tonic::Streaming<pb::ProposeResult>) {
        loop {
            let response = tokio::select! {
                response = responses.message() => response,
                () = self.closed.cancelled() => break,
            };
            let Ok(Some(result)) = response else { break };
            let waiter = self.pending().as_mut().and_then(|pending| pending.remove(&result.id));
            if let Some(waiter) = waiter {
                // The caller may have stopped waiting.
                let _ = waiter.send(result.answers);
            }
        }
        self.closed.cancel();
        // Dropping the senders fails all pending batches.
        *self.pending() = None;
    }

    #[allow(clippy::type_complexity)]
    fn pending(&self) -> std::sync::MutexGuard<'_, Option<HashMap<u64, oneshot::Sender<Vec<pb::ProposeAnswer>>>>> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn latest_deadline(commands: &[PendingCommand]) -> Instant {
    commands
        .iter()
        .map(PendingCommand::deadline)
        .max()
        .unwrap_or_else(Instant::now)
}

/// Splits commands into messages of bounded size. Oversized commands are moved to `rejected`.
fn split_into_messages(
    commands: Vec<PendingCommand>,
    rejected: &mut Vec<(Vec<PendingCommand>, ForwardResult)>,
) -> Vec<(Vec<PendingCommand>, pb::ProposeBatch)> {
    let mut batches: Vec<(Vec<PendingCommand>, pb::ProposeBatch)> = Vec::new();
    let mut size = usize::MAX;
    let now = Instant::now();
    for command in commands {
        let bytes = command.encoded.bytes.clone();
        if bytes.len() > MAX_COMMAND_BYTES {
            rejected.push((vec![command], ForwardResult::TooLarge(bytes.len())));
            continue;
        }
        if size.saturating_add(bytes.len()) > MAX_BATCH_BYTES {
            batches.push((Vec::new(), pb::ProposeBatch::default()));
            size = 0;
        }
        size += bytes.len();
        if let Some((group, batch)) = batches.last_mut() {
            let timeout_ms = command.deadline().saturating_duration_since(now).as_millis();
            // `patience_ms` is the timeout that the leader applies to the whole batch.
            batch.patience_ms = batch.patience_ms.max(u32::try_from(timeout_ms).unwrap_or(u32::MAX));
            batch.commands.push(bytes);
            group.push(command);
        }
    }
    batches
}
