//! How many commands go together.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{Instant, timeout};

use crate::errors::{ProposeError, Reason};
use crate::proposals::submission::PendingCommand;
use crate::raft_log::proposal::COMMANDS;

/// Batches on their way at the same time. Each waits for two disks and the network, and what comes meanwhile should not: with two a
/// loaded machine idled for a fifth of the time. Many would be small.
const ON_THEIR_WAY: usize = 8;
/// Commands in one batch.
const BATCH: usize = 1024;
/// Longest time that a batch waits for company. Those before it may be stuck with a leader that is gone.
const GATHERING: Duration = Duration::from_millis(20);

/// The end of the queue from which it is emptied.
pub(crate) struct Batches {
    queue: mpsc::UnboundedReceiver<PendingCommand>,
    /// The next batch.
    gathered: Vec<PendingCommand>,
    /// Places of batches on their way.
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

    /// Waits until the next batch should go. Returns its place among those on their way, to be held until it is answered. Loses
    /// nothing when it is dropped before.
    pub(crate) async fn gather(&mut self) -> Option<OwnedSemaphorePermit> {
        // The semaphore is never closed.
        let place = Arc::clone(&self.places).acquire_owned().await.ok()?;
        self.queue.recv_many(&mut self.gathered, BATCH).await;
        let can_wait = |command: &PendingCommand| command.encoded.by_client;
        let company = fill(&mut self.gathered, &mut self.queue, &self.places, can_wait);
        let _ = timeout(GATHERING, company).await;
        Some(place)
    }

    /// The batch that was gathered, without those whose callers have given up.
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

    /// Takes nothing more. Answers everybody who waits in the queue.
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

/// Lets a batch of commands that can wait grow until it fills an entry or one of those on their way ends. An entry costs three nodes
/// far more than a command in it. The caller has one of the `places`, and nobody else takes one.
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
            assert!((&mut filling).now_or_never().is_none(), "two are no full entry");
            drop(other);
            assert!(filling.now_or_never().is_some());
        }
        assert_eq!(batch, [1, 2]);
        assert_eq!(
            places.available_permits(),
            ON_THEIR_WAY - 1,
            "all places are given back"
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
