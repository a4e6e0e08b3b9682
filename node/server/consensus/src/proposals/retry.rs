//! Retries commands with exponential backoff until their deadline, if they are idempotent or definitely had no effect.

use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::backoff::Backoff;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::errors::ProposeError;
use crate::network::leadership::Leadership;
use crate::proposals::command_result::no_leader;
use crate::proposals::queue::Queue;
use crate::proposals::submission::PendingCommand;

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(80));

/// Puts commands back into the queue.
pub(crate) struct Retry {
    queue: Arc<Queue>,
    leadership: watch::Receiver<Leadership>,
    /// The node's fatal error, if any.
    fatal: watch::Receiver<Option<String>>,
}

impl Retry {
    pub(crate) fn new(
        queue: Arc<Queue>,
        leadership: watch::Receiver<Leadership>,
        fatal: watch::Receiver<Option<String>>,
    ) -> Self {
        Retry {
            queue,
            leadership,
            fatal,
        }
    }

    /// If the node has stopped, fails all commands and returns `None`. Otherwise returns them unchanged.
    pub(crate) fn fail_if_stopped(&self, commands: Vec<PendingCommand>) -> Option<Vec<PendingCommand>> {
        let Some(reason) = self.fatal.borrow().clone() else {
            return Some(commands);
        };
        for command in commands {
            command.finish(Err(ProposeError::stopped(reason.as_str())));
        }
        None
    }

    /// Requeues commands that definitely had no effect, after a backoff delay or as soon as leadership changes.
    pub(crate) fn requeue(&self, commands: Vec<PendingCommand>, reason: &str) {
        let Some(commands) = self.fail_if_stopped(commands) else {
            return;
        };
        let now = Instant::now();
        let mut pause = BACKOFF.max();
        let mut to_retry = Vec::with_capacity(commands.len());
        for mut command in commands {
            // A forwarded command is retried by the node that forwarded it, which may learn of the new leader before
            // this node does.
            if command.is_forwarded() || command.deadline() <= now + BACKOFF.initial() {
                command.finish(Err(no_leader(reason)));
                continue;
            }
            pause = pause.min(BACKOFF.delay(command.attempts));
            command.attempts += 1;
            command.mark_requeued();
            to_retry.push(command);
        }
        if to_retry.is_empty() {
            return;
        }
        let queue = Arc::clone(&self.queue);
        let mut leadership = self.leadership.clone();
        leadership.mark_unchanged();
        tokio::spawn(async move {
            let _ = timeout(pause, leadership.changed()).await;
            for command in to_retry {
                queue.enqueue(command);
            }
        });
    }

    /// Handles commands whose response was lost. Idempotent commands are retried, and get their original outcome if
    /// already applied. The others fail with an unknown outcome.
    pub(crate) fn requeue_if_idempotent(&self, commands: Vec<PendingCommand>, reason: &str) {
        let earliest_retry = Instant::now() + BACKOFF.initial();
        let (mut to_retry, mut to_fail) = (Vec::new(), Vec::new());
        for mut command in commands {
            // `mutant!` injects a deliberate bug for mutation testing. Production evaluates only the last argument.
            let idempotent = portcullis_domain::mutant!(LostIsRefused, true, command.mark_in_doubt());
            match idempotent && !command.is_forwarded() && command.deadline() > earliest_retry {
                true => to_retry.push(command),
                false => to_fail.push(command),
            }
        }
        fail_as_unknown(to_fail, reason);
        self.requeue(to_retry, reason);
    }
}

/// Fails commands that may or may not have been applied.
pub(crate) fn fail_as_unknown(commands: Vec<PendingCommand>, reason: &str) {
    for command in commands {
        command.finish(Err(ProposeError::unknown(reason)));
    }
}
