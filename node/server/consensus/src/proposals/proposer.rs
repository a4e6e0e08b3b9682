//! Routes each batch: the leader appends it, and other nodes forward it. If there is no leader, the batch is requeued.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, MutexGuard, OwnedSemaphorePermit, watch};
use tokio_util::sync::CancellationToken;

use crate::network::leadership::Leadership;
use crate::network::peers::Peers;
use crate::proposals::append::{Appender, Clock};
use crate::proposals::batches::Batcher;
use crate::proposals::command_result::no_leader;
use crate::proposals::forward::Forwarder;
use crate::proposals::queue::Queue;
use crate::proposals::retry::Retry;
use crate::proposals::submission::PendingCommand;
use crate::state::state_machine::Raft;

/// Accepts commands on any node and dispatches them to the leader.
pub(crate) struct Proposer {
    pub(crate) queue: Arc<Queue>,
    pub(crate) appender: Arc<Appender>,
    forwarder: Arc<Forwarder>,
    retry: Arc<Retry>,
    node: u64,
    leadership: watch::Receiver<Leadership>,
    /// Held while a batch is dispatched, and during a leadership transfer.
    dispatch_lock: Mutex<()>,
}

impl Proposer {
    /// Creates a proposer that queues up to `capacity` commands, and the batcher to pass to [`Proposer::run`]. `fatal`
    /// receives the node's fatal error, if one occurs.
    pub(crate) fn new(
        raft: Raft,
        peers: Peers,
        leadership: watch::Receiver<Leadership>,
        fatal: watch::Receiver<Option<String>>,
        clock: Clock,
        capacity: usize,
        election_max: Duration,
    ) -> (Self, Batcher) {
        let (queue, commands) = Queue::new(capacity);
        let queue = Arc::new(queue);
        let retry = Arc::new(Retry::new(Arc::clone(&queue), leadership.clone(), fatal));
        let node = peers.node();
        let forwarder = Forwarder::new(raft.clone(), peers, leadership.clone(), Arc::clone(&retry));
        let proposer = Proposer {
            queue,
            appender: Arc::new(Appender::new(raft, node, election_max, clock, Arc::clone(&retry))),
            forwarder: Arc::new(forwarder),
            retry,
            node,
            leadership,
            dispatch_lock: Mutex::default(),
        };
        (proposer, Batcher::new(commands))
    }

    /// Pauses dispatching until the guard is dropped, so that commands wait instead of failing. On the leader, earlier
    /// batches have reached Raft when this returns.
    pub(crate) async fn pause(&self) -> MutexGuard<'_, ()> {
        self.dispatch_lock.lock().await
    }

    /// Dispatches batches until `stop` is cancelled.
    pub(crate) async fn run(&self, mut batcher: Batcher, stop: CancellationToken) {
        while let Some(Some(permit)) = stop.run_until_cancelled(batcher.gather()).await {
            let Some(_guard) = stop.run_until_cancelled(self.dispatch_lock.lock()).await else {
                break;
            };
            let batch = batcher.take_batch();
            if !batch.is_empty() {
                self.dispatch(batch, permit).await;
            }
        }
        batcher.stop();
    }

    /// Hands off a batch without waiting for its results.
    async fn dispatch(&self, batch: Vec<PendingCommand>, permit: OwnedSemaphorePermit) {
        let Some(batch) = self.retry.fail_if_stopped(batch) else {
            return;
        };
        let leader = self.leadership.borrow().leader;
        match leader {
            Some(leader) if leader == self.node => self.appender.append(batch, permit).await,
            Some(leader) => {
                let (from_peers, local): (Vec<_>, Vec<_>) = batch.into_iter().partition(PendingCommand::is_forwarded);
                for command in from_peers {
                    command.finish(Err(no_leader("the contacted node is not the leader")));
                }
                if !local.is_empty() {
                    let forwarder = Arc::clone(&self.forwarder);
                    tokio::spawn(async move {
                        forwarder.forward(leader, local).await;
                        drop(permit);
                    });
                }
            }
            None => self.retry.requeue(batch, "no leader is known"),
        }
    }
}
