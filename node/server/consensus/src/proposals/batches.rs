//! Groups queued commands into batches and limits the number of batches in flight.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{Instant, timeout};

use crate::errors::{NotAppliedReason, ProposeError};
use crate::proposals::submission::PendingCommand;
use crate::raft_log::proposal::MAX_ENTRY_COMMANDS;

/// A commit waits for the leader's disk, a follower's disk and the network, so several batches are in flight at once.
/// With a limit of 2, a loaded machine was idle 20% of the time; a much higher limit would produce small batches.
const MAX_IN_FLIGHT: usize = 8;
const MAX_BATCH_COMMANDS: usize = 1024;
/// Limits the wait for more commands, because the in-flight batches may be stuck on a failed leader.
const MAX_LINGER: Duration = Duration::from_millis(20);

/// The consuming end of the proposal queue.
pub(crate) struct Batcher {
    queue: mpsc::UnboundedReceiver<PendingCommand>,
    next_batch: Vec<PendingCommand>,
    /// One permit per in-flight batch.
    permits: Arc<Semaphore>,
}

impl Batcher {
    pub(crate) fn new(queue: mpsc::UnboundedReceiver<PendingCommand>) -> Self {
        Batcher {
            queue,
            next_batch: Vec::new(),
            permits: Arc::new(Semaphore::new(MAX_IN_FLIGHT)),
        }
    }

    /// Waits until the next batch is ready. Returns an in-flight permit, which must be held until the batch completes.
    /// Cancel-safe.
    pub(crate) async fn gather(&mut self) -> Option<OwnedSemaphorePermit> {
        // The semaphore is never closed.
        let permit = Arc::clone(&self.permits).acquire_owned().await.ok()?;
        self.queue.recv_many(&mut self.next_batch, MAX_BATCH_COMMANDS).await;
        let can_wait = |command: &PendingCommand| command.encoded.from_client;
        let filling = fill_batch(&mut self.next_batch, &mut self.queue, &self.permits, can_wait);
        let _ = timeout(MAX_LINGER, filling).await;
        Some(permit)
    }

    /// Takes the gathered batch, excluding abandoned and expired commands.
    pub(crate) fn take_batch(&mut self) -> Vec<PendingCommand> {
        let now = Instant::now();
        let sendable = self.next_batch.drain(..).filter(PendingCommand::try_mark_sent);
        let (live, expired): (Vec<_>, Vec<_>) = sendable.partition(|command| command.deadline() > now);
        for command in expired {
            let detail = "the deadline passed while the command was queued";
            command.finish(Err(ProposeError::not_applied(NotAppliedReason::Deadline, detail)));
        }
        live
    }

    /// Closes the queue and fails all queued commands.
    pub(crate) fn stop(mut self) {
        self.queue.close();
        while let Ok(command) = self.queue.try_recv() {
            self.next_batch.push(command);
        }
        for command in self.next_batch {
            command.finish(Err(ProposeError::stopped("consensus was shut down")));
        }
    }
}

/// Extends `batch` until it fills a Raft entry, contains a command that cannot wait, or an in-flight batch completes.
/// This pays off because replicating an entry costs far more than an extra command in it.
///
/// The caller must hold one of the `permits`, and no other task may acquire any.
async fn fill_batch<T>(
    batch: &mut Vec<T>,
    queue: &mut mpsc::UnboundedReceiver<T>,
    permits: &Semaphore,
    can_wait: impl Fn(&T) -> bool,
) {
    let free = permits.available_permits();
    let none_in_flight = free + 1 == MAX_IN_FLIGHT;
    if none_in_flight {
        return;
    }
    // Asks for one permit more than is free, so this resolves when an in-flight batch releases its permit.
    let batch_completed = permits.acquire_many(free as u32 + 1);
    tokio::pin!(batch_completed);
    while batch.len() < MAX_ENTRY_COMMANDS && batch.iter().all(&can_wait) {
        tokio::select! {
            _ = &mut batch_completed => return,
            count = queue.recv_many(batch, MAX_BATCH_COMMANDS - batch.len()) => if count == 0 { return },
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn batch_is_ready_at_once_if_none_is_in_flight() {
        let permits = Semaphore::new(MAX_IN_FLIGHT);
        let _own = permits.acquire().await.unwrap();
        let (_sender, mut queue) = mpsc::unbounded_channel();
        let mut batch = vec![1];
        let filled = fill_batch(&mut batch, &mut queue, &permits, |_| true).now_or_never();
        assert!(filled.is_some());
        assert_eq!(batch, [1]);
    }

    #[tokio::test]
    async fn batch_grows_until_another_completes_or_entry_is_full() {
        let permits = Semaphore::new(MAX_IN_FLIGHT);
        let other = permits.acquire().await.unwrap();
        let _own = permits.acquire().await.unwrap();
        let (sender, mut queue) = mpsc::unbounded_channel();

        let mut batch = vec![1];
        {
            let mut filling = Box::pin(fill_batch(&mut batch, &mut queue, &permits, |_| true));
            assert!((&mut filling).now_or_never().is_none());
            sender.send(2).unwrap();
            assert!(
                (&mut filling).now_or_never().is_none(),
                "two commands do not fill an entry"
            );
            drop(other);
            assert!(filling.now_or_never().is_some());
        }
        assert_eq!(batch, [1, 2]);
        assert_eq!(
            permits.available_permits(),
            MAX_IN_FLIGHT - 1,
            "fill must not leak permits"
        );

        let _other = permits.acquire().await.unwrap();
        (0..MAX_ENTRY_COMMANDS).for_each(|number| sender.send(number).unwrap());
        let filled = fill_batch(&mut batch, &mut queue, &permits, |_| true).now_or_never();
        assert!(filled.is_some());
        assert!(batch.len() >= MAX_ENTRY_COMMANDS);
    }

    #[tokio::test]
    async fn urgent_command_flushes_the_batch() {
        let permits = Semaphore::new(MAX_IN_FLIGHT);
        let _other = permits.acquire().await.unwrap();
        let _own = permits.acquire().await.unwrap();
        let (sender, mut queue) = mpsc::unbounded_channel();
        let mut batch = vec!["client's"];
        let mut filling = Box::pin(fill_batch(&mut batch, &mut queue, &permits, |command| {
            *command == "client's"
        }));
        assert!((&mut filling).now_or_never().is_none());
        sender.send("actor's").unwrap();
        assert!(filling.now_or_never().is_some());
        assert_eq!(batch, ["client's", "actor's"]);
    }
}
