//! A node's proposal queue. Its capacity covers both queued and in-flight commands. Streaming clients may use half of
//! it, which leaves the rest for callers that are rejected when the queue is full.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::errors::{ProposeError, Reason};
use crate::proposals::answer::Answer;
use crate::proposals::submission::{self, PendingCommand};
use crate::raft_log::proposal::EncodedCommand;

/// Large commands take one extra slot per this many bytes, so that the slot count also bounds memory.
const PLACE: usize = 4096;

/// Queue capacity reserved by a streaming client. Released on drop.
#[derive(Debug)]
pub struct Room {
    _places: Option<OwnedSemaphorePermit>,
}

/// The producing end of the proposal queue.
pub(crate) struct Queue {
    commands: mpsc::UnboundedSender<PendingCommand>,
    all: Places,
    streams: Places,
}

impl Queue {
    /// Creates a queue with `capacity` slots, and its receiver.
    pub(crate) fn new(capacity: usize) -> (Self, mpsc::UnboundedReceiver<PendingCommand>) {
        let (commands, queued) = mpsc::unbounded_channel();
        let queue = Queue {
            commands,
            all: Places::new(capacity),
            streams: Places::new(capacity.div_ceil(2)),
        };
        (queue, queued)
    }

    /// Enqueues commands and waits for their results. If they do not all fit, all are rejected.
    pub(crate) async fn submit(
        &self,
        commands: Vec<EncodedCommand>,
        patience: Duration,
        forwarded: bool,
    ) -> Vec<Answer> {
        let count = commands.len();
        if count == 0 {
            return Vec::new();
        }
        let bytes = commands.iter().map(|command| command.bytes.len()).sum();
        let wanted = self.all.wanted(count, bytes);
        let Ok(places) = Arc::clone(&self.all.free).try_acquire_many_owned(wanted) else {
            let why = "too many commands are waiting on this node";
            return vec![Err(ProposeError::not_applied(Reason::Overloaded, why)); count];
        };
        let (commands, answers) = submission::submit(commands, Instant::now() + patience, forwarded, places);
        for command in commands {
            self.put(command);
        }
        answers.all().await
    }

    /// Enqueues or requeues a command whose slot is already reserved.
    pub(crate) fn put(&self, command: PendingCommand) {
        if let Err(refused) = self.commands.send(command) {
            refused.0.finish(Err(ProposeError::stopped("consensus was shut down")));
        }
    }

    /// Waits for slots in the half of the queue that streams may use.
    pub(crate) async fn room(&self, commands: usize, bytes: usize) -> Room {
        let wanted = self.streams.wanted(commands.min(self.streams.capacity), bytes);
        // The semaphore is never closed.
        Room {
            _places: Arc::clone(&self.streams.free).acquire_many_owned(wanted).await.ok(),
        }
    }

    /// Like `reserve`, but returns `None` if too few slots are free or other callers are waiting.
    pub(crate) fn room_now(&self, commands: usize, bytes: usize) -> Option<Room> {
        let wanted = self.streams.wanted(commands.min(self.streams.capacity), bytes);
        let places = Arc::clone(&self.streams.free).try_acquire_many_owned(wanted).ok()?;
        Some(Room { _places: Some(places) })
    }
}

struct Places {
    free: Arc<Semaphore>,
    capacity: usize,
}

impl Places {
    fn new(capacity: usize) -> Self {
        Places {
            free: Arc::new(Semaphore::new(capacity)),
            capacity,
        }
    }

    /// Returns the slots needed by `commands` commands totalling `bytes`. The charge for size is capped at the
    /// capacity, so that a very large command still fits in an empty queue.
    fn wanted(&self, commands: usize, bytes: usize) -> u32 {
        let by_size = commands.saturating_add(bytes / PLACE).min(self.capacity);
        u32::try_from(by_size.max(commands)).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft_log::proposal::COMMAND_BYTES;

    #[test]
    fn large_commands_take_more_places_but_never_more_than_there_are() {
        let (many, few) = (Places::new(1000), Places::new(16));
        assert_eq!(many.wanted(64, 64 * 60), 64, "small commands take one slot each");
        assert_eq!(many.wanted(1, 40 * PLACE), 41);
        assert_eq!(few.wanted(1, COMMAND_BYTES), 16);
        assert_eq!(few.wanted(17, 0), 17, "too many commands do not fit");
    }
}
