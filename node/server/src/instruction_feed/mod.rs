//! The sequence of instruction changes, computed once per node for all subscribers.
//!
//! One task follows the ledger while anybody subscribes, and broadcasts the differences. A position in the sequence is a
//! log size, so it is valid on every node, however that node grouped the changes.

mod catch_up;
mod follower;
mod table;

use std::collections::BTreeSet;
use std::sync::Arc;

use portcullis_consensus::{Consensus, ReadError};
use portcullis_domain::id::TerminalId;
use portcullis_proto::v1 as pb;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{Mutex, broadcast, mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use self::follower::{Batch, Heartbeat, JoinRequest};
use self::table::Scope;
use crate::clock::PortTime;
use crate::tasks::{Tasks, supervise};

const JOIN_QUEUE_SIZE: usize = 64;

/// A handle to this node's sequence of changes.
#[derive(Clone)]
pub(crate) struct InstructionFeed {
    consensus: Consensus,
    port_time: PortTime,
    joins: mpsc::Sender<JoinRequest>,
}

/// One subscriber's position in the sequence.
pub(crate) struct Subscription {
    feed: InstructionFeed,
    scope: Scope,
    /// The snapshot or catch-up, until it is delivered.
    first: Option<(Update, Heartbeat)>,
    /// `None` after the subscriber has missed a batch.
    batches: Option<broadcast::Receiver<Arc<Batch>>>,
    log_size: u64,
}

/// Brings a subscriber's copy up to `log_size`.
pub(crate) struct Update {
    /// Whether `instructions` replace the whole copy.
    pub(crate) reset: bool,
    pub(crate) instructions: Vec<pb::ContainerInstruction>,
    pub(crate) log_size: u64,
    /// If set, the copy reflects every write acknowledged before this Unix time.
    pub(crate) heartbeat_at_ms: Option<u64>,
}

impl InstructionFeed {
    pub(crate) fn start(consensus: &Consensus, port_time: &PortTime, tasks: &Tasks, stop: &CancellationToken) -> Self {
        let (joins, requests) = mpsc::channel(JOIN_QUEUE_SIZE);
        // Shared, so that the queue survives a restart of the task.
        let requests = Arc::new(Mutex::new(requests));
        supervise!(
            tasks,
            "instruction-feed",
            stop,
            [consensus, port_time, requests],
            async move {
                let mut requests = requests.lock().await;
                stop.run_until_cancelled(follower::run(&consensus, &port_time, &mut requests))
                    .await;
            }
        );
        Self {
            consensus: consensus.clone(),
            port_time: port_time.clone(),
            joins,
        }
    }

    /// Subscribes to the containers at `terminals`, or at all with `None`. The first update has the changes after log
    /// size `since` if they can be determined, and is a snapshot otherwise. Fails without a quorum.
    pub(crate) async fn subscribe(
        &self,
        terminals: Option<BTreeSet<TerminalId>>,
        since: Option<u64>,
    ) -> Result<Subscription, ReadError> {
        // This also makes a lagging node apply everything that the subscriber has seen elsewhere.
        let heartbeat = Heartbeat::confirm(&self.consensus, &self.port_time).await?;
        let (request, response) = oneshot::channel();
        self.joins.send(request).await.map_err(|_| ReadError::Stopped)?;
        let (snapshot, batches) = response.await.map_err(|_| ReadError::Stopped)?;
        let scope = Scope(terminals);
        let changes = match since {
            Some(since) => Box::pin(catch_up::changes_since(&self.consensus, &snapshot, &scope, since)).await,
            None => None,
        };
        let first = Update {
            reset: changes.is_none(),
            instructions: changes.unwrap_or_else(|| {
                Vec::from_iter(snapshot.rows.values().filter_map(|row| row.shown_in(&scope)).cloned())
            }),
            log_size: snapshot.log_size,
            heartbeat_at_ms: None,
        };
        Ok(Subscription {
            feed: self.clone(),
            scope,
            first: Some((first, heartbeat)),
            batches: Some(batches),
            log_size: snapshot.log_size,
        })
    }
}

impl Subscription {
    /// Waits for the next change or heartbeat. A subscriber that has fallen behind catches up from the log. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Result<Update, ReadError> {
        loop {
            if let Some((mut first, heartbeat)) = self.first.take() {
                first.heartbeat_at_ms = heartbeat.time_if_fresh();
                return Ok(first);
            }
            let Some(batches) = &mut self.batches else {
                *self = self.feed.subscribe(self.scope.0.clone(), Some(self.log_size)).await?;
                continue;
            };
            let batch = match batches.recv().await {
                Ok(batch) => batch,
                Err(RecvError::Closed) => return Err(ReadError::Stopped),
                Err(RecvError::Lagged(_)) => {
                    self.batches = None;
                    continue;
                }
            };
            self.log_size = batch.log_size;
            let update = Update {
                reset: false,
                instructions: Vec::from_iter(batch.changes.iter().filter_map(|change| change.shown_in(&self.scope))),
                log_size: batch.log_size,
                heartbeat_at_ms: batch.heartbeat.and_then(Heartbeat::time_if_fresh),
            };
            if !update.instructions.is_empty() || update.heartbeat_at_ms.is_some() {
                return Ok(update);
            }
        }
    }
}
