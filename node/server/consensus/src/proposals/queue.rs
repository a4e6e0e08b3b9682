//! A node's proposal queue. Its capacity covers both queued and in-flight commands. Streaming clients wait for free
//! capacity, and may use only half of the queue. The other half stays available to all other callers, who do not wait
//! and are rejected when the queue is full.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::errors::{NotAppliedReason, ProposeError};
use crate::proposals::command_result::CommandResult;
use crate::proposals::submission::{self, PendingCommand};
use crate::raft_log::proposal::EncodedCommand;

/// Large commands take one extra slot per this many bytes, so that the slot count also bounds memory.
const BYTES_PER_SLOT: usize = 4096;

/// Queue capacity reserved by a streaming client. Released on drop.
#[derive(Debug)]
pub struct QueuePermit {
    _permit: Option<OwnedSemaphorePermit>,
}

/// The producing end of the proposal queue.
pub(crate) struct Queue {
    commands: mpsc::UnboundedSender<PendingCommand>,
    total_slots: SlotPool,
    stream_slots: SlotPool,
}

impl Queue {
    /// Creates a queue with `capacity` slots, and its receiver.
    pub(crate) fn new(capacity: usize) -> (Self, mpsc::UnboundedReceiver<PendingCommand>) {
        let (commands, queued) = mpsc::unbounded_channel();
        let queue = Queue {
            commands,
            total_slots: SlotPool::new(capacity),
            stream_slots: SlotPool::new(capacity.div_ceil(2)),
        };
        (queue, queued)
    }

    /// Enqueues commands and waits for their results. If they do not all fit, all are rejected.
    pub(crate) async fn submit(
        &self,
        commands: Vec<EncodedCommand>,
        timeout: Duration,
        forwarded: bool,
    ) -> Vec<CommandResult> {
        let count = commands.len();
        if count == 0 {
            return Vec::new();
        }
        let bytes = commands.iter().map(|command| command.bytes.len()).sum();
        let needed = self.total_slots.slots_needed(count, bytes);
        let Ok(permit) = Arc::clone(&self.total_slots.free).try_acquire_many_owned(needed) else {
            let detail = "too many commands are waiting on this node";
            return vec![Err(ProposeError::not_applied(NotAppliedReason::Overloaded, detail)); count];
        };
        let (commands, results) = submission::submit(commands, Instant::now() + timeout, forwarded, permit);
        for command in commands {
            self.enqueue(command);
        }
        results.wait_all().await
    }

    /// Enqueues or requeues a command whose slot is already reserved.
    pub(crate) fn enqueue(&self, command: PendingCommand) {
        if let Err(refused) = self.commands.send(command) {
            refused.0.finish(Err(ProposeError::stopped("consensus was shut down")));
        }
    }

    /// Waits for slots in the half of the queue that streams may use.
    pub(crate) async fn reserve(&self, commands: usize, bytes: usize) -> QueuePermit {
        let needed = self
            .stream_slots
            .slots_needed(commands.min(self.stream_slots.capacity), bytes);
        // The semaphore is never closed.
        QueuePermit {
            _permit: Arc::clone(&self.stream_slots.free)
                .acquire_many_owned(needed)
                .await
                .ok(),
        }
    }

    /// Like `reserve`, but returns `None` if too few slots are free or other callers are waiting.
    pub(crate) fn try_reserve(&self, commands: usize, bytes: usize) -> Option<QueuePermit> {
        let needed = self
            .stream_slots
            .slots_needed(commands.min(self.stream_slots.capacity), bytes);
        let permit = Arc::clone(&self.stream_slots.free)
            .try_acquire_many_owned(needed)
            .ok()?;
        Some(QueuePermit { _permit: Some(permit) })
    }
}

struct SlotPool {
    free: Arc<Semaphore>,
    capacity: usize,
}

impl SlotPool {
    fn new(capacity: usize) -> Self {
        SlotPool {
            free: Arc::new(Semaphore::new(capacity)),
            capacity,
        }
    }

    /// Returns the slots needed by `commands` commands totalling `bytes`. The extra slots for large commands never take
    /// the result above the capacity, so a very large command still fits in an empty queue.
    fn slots_needed(&self, commands: usize, bytes: usize) -> u32 {
        let by_size = commands.saturating_add(bytes / BYTES_PER_SLOT).min(self.capacity);
        u32::try_from(by_size.max(commands)).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft_log::proposal::MAX_COMMAND_BYTES;

    #[test]
    fn large_commands_need_more_slots_up_to_capacity() {
        let (large_pool, small_pool) = (SlotPool::new(1000), SlotPool::new(16));
        assert_eq!(
            large_pool.slots_needed(64, 64 * 60),
            64,
            "small commands take one slot each"
        );
        assert_eq!(large_pool.slots_needed(1, 40 * BYTES_PER_SLOT), 41);
        assert_eq!(small_pool.slots_needed(1, MAX_COMMAND_BYTES), 16);
        assert_eq!(small_pool.slots_needed(17, 0), 17, "too many commands do not fit");
    }
}
