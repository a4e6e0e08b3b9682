//! Groups queued commands into batches and limits the number of batches in flight.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{Instant, timeout};

use crate::errors::{ProposeError, Reason};
use crate::proposals::submission::PendingCommand;
use crate::raft_log::proposal::COMMANDS;

/// Each batch waits for two disks and the network, so batches are pipelined. With a limit of 2, a loaded machine was
/// idle 20% of the time; a much higher limit would produce small batches.
const ON_THEIR_WAY: usize = 8;
const BATCH: usize = 1024;
/// Limits the wait for more commands, because the in-flight batches may be stuck on a failed leader.
const GATHERING: Duration = Duration::from_millis(20);

/// The consuming end of the proposal queue.
pub(crate) struct Batches {
    queue: mpsc::UnboundedReceiver<PendingCommand>,
    gathered: Vec<PendingCommand>,
    /// One permit per in-flight batch.
    places: Arc<Semaphore>,
}

impl Batches {
    pub(crate) fn new(queue: mpsc::UnboundedReceiver<PendingCommand>) -> Self {
        Batches {
            queue,
            gathered: Vec::new(),
            places: Arc::new(Semaphore::new(ON_THEIR_WAY)),
        }
    }

    /// Waits until the next batch is ready. Returns an in-flight permit, which must be held until the batch completes.
    /// Cancel-safe.
    pub(crate) async fn gather(&mut self) -> Option<OwnedSemaphorePermit> {
        // The semaphore is never closed.
        let place = Arc::clone(&self.places).acquire_owned().await.ok()?;
        self.queue.recv_many(&mut self.gathered, BATCH).await;
        let can_wait = |command: &PendingCommand| command.encoded.by_client;
        let company = fill(&mut self.gathered, &mut self.queue, &self.places, can_wait);
        let _ = timeout(GATHERING, company).await;
        Some(place)
    }

    /// Takes the gathered batch, excluding abandoned and expired commands.
    pub(crate) fn take(&mut self) -> Vec<PendingCommand> {
        let now = Instant::now();
        let claimed = self.gathered.drain(..).filter(PendingCommand::claim);
        let (live, late): (Vec<_>, Vec<_>) = claimed.partition(|command| command.deadline() > now);
        for command in late {
            let why = "the deadline passed while the command was queued";
            command.finish(Err(ProposeError::not_applied(Reason::Deadline, why)));
        }
        live
    }

    /// Closes the queue and fails all queued commands.
    pub(crate) fn stop(mut self) {
        self.queue.close();
        while let Ok(command) = self.queue.try_recv() {
            self.gathered.push(command);
        }
        for command in self.gathered {
            command.finish(Err(ProposeError::stopped("consensus was shut down")));
        }
    }
}

/// Extends `batch` until it fills a Raft entry, contains a command that cannot wait, or an in-flight batch completes.
/// This pays off because replicating an entry costs far more than an extra command in it.
///
/// The caller must hold one of the `permits`, and no other task may acquire any.
async fn fill<T>(
    batch: &mut Vec<T>,
    queue: &mut mpsc::UnboundedReceiver<T>,
    places: &Semaphore,
    can_wait: impl Fn(&T) -> bool,
) {
    let free = places.available_permits();
    let alone = free + 1 == ON_THEIR_WAY;
    if alone {
        return;
    }
    let ended = places.acquire_many(free as u32 + 1);
    tokio::pin!(ended);
    while batch.len() < COMMANDS && batch.iter().all(&can_wait) {
        tokio::select! {
            _ = &mut ended => return,
            count = queue.recv_many(batch, BATCH - batch.len()) => if count == 0 { return },
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_lone_batch_waits_for_nobody() {
        let places = Semaphore::new(ON_THEIR_WAY);
        let _own = places.acquire().await.unwrap();
        let (_give, mut queue) = mpsc::unbounded_channel();
        let mut batch = vec![1];
        let filled = fill(&mut batch, &mut queue, &places, |_| true).now_or_never();
        assert!(filled.is_some());
        assert_eq!(batch, [1]);
    }

    #[tokio::test]
    async fn while_a_batch_is_on_its_way_the_next_grows_until_that_one_ends_or_an_entry_is_full() {
        let places = Semaphore::new(ON_THEIR_WAY);
        let other = places.acquire().await.unwrap();
        let _own = places.acquire().await.unwrap();
        let (give, mut queue) = mpsc::unbounded_channel();

        let mut batch = vec![1];
        {
            let mut filling = Box::pin(fill(&mut batch, &mut queue, &places, |_| true));
            assert!((&mut filling).now_or_never().is_none());
            give.send(2).unwrap();
            assert!((&mut filling).now_or_never().is_none(), "two commands do not fill an entry");
            drop(other);
            assert!(filling.now_or_never().is_some());
        }
        assert_eq!(batch, [1, 2]);
        assert_eq!(
            places.available_permits(),
            ON_THEIR_WAY - 1,
            "fill must not leak permits"
        );

        let _other = places.acquire().await.unwrap();
        (0..COMMANDS).for_each(|number| give.send(number).unwrap());
        let filled = fill(&mut batch, &mut queue, &places, |_| true).now_or_never();
        assert!(filled.is_some());
        assert!(batch.len() >= COMMANDS);
    }

    #[tokio::test]
    async fn what_cannot_wait_takes_along_all_that_have_gathered() {
        let places = Semaphore::new(ON_THEIR_WAY);
        let _other = places.acquire().await.unwrap();
        let _own = places.acquire().await.unwrap();
        let (give, mut queue) = mpsc::unbounded_channel();
        let mut batch = vec!["client's"];
        let mut filling = Box::pin(fill(&mut batch, &mut queue, &places, |command| *command == "client's"));
        assert!((&mut filling).now_or_never().is_none());
        give.send("actor's").unwrap();
        assert!(filling.now_or_never().is_some());
        assert_eq!(batch, ["client's", "actor's"]);
    }
}
