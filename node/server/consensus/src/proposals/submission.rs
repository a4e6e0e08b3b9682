//! Tracks commands that were submitted together. They complete individually, and the caller receives all results at
//! once.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, oneshot};
use tokio::time::{Instant, timeout_at};

use crate::errors::{NotAppliedReason, ProposeError};
use crate::proposals::command_result::CommandResult;
use crate::raft_log::proposal::EncodedCommand;

#[derive(Debug)]
enum CommandState {
    /// Waiting in this node's queue. It has had no effect.
    Queued,
    /// In flight, so it may take effect.
    Sent,
    /// The caller has stopped waiting, so the command must not be sent.
    Abandoned,
    Completed(CommandResult),
}

#[derive(Debug)]
struct Submission {
    states: Mutex<Vec<CommandState>>,
    /// Number of commands without a result.
    remaining: AtomicUsize,
    done_tx: Mutex<Option<oneshot::Sender<()>>>,
    submitted_at: Instant,
    deadline: Instant,
    /// Whether a peer forwarded these commands. If this node is not the leader, it does not forward them again. That
    /// peer retries them instead.
    forwarded: bool,
    /// Holds the queue slots until the caller and all commands are done.
    _permit: OwnedSemaphorePermit,
}

impl Submission {
    fn states(&self) -> MutexGuard<'_, Vec<CommandState>> {
        // Poisoning can be ignored, because each state is replaced in a single assignment.
        self.states.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn complete(&self, index: usize, result: CommandResult) {
        {
            let mut states = self.states();
            if let state @ (CommandState::Queued | CommandState::Sent) = &mut states[index] {
                *state = CommandState::Completed(result);
            }
        }
        if self.remaining.fetch_sub(1, Ordering::AcqRel) == 1 {
            let done_tx = self.done_tx.lock().unwrap_or_else(PoisonError::into_inner).take();
            if let Some(done_tx) = done_tx {
                // The caller may have stopped waiting.
                let _ = done_tx.send(());
            }
        }
    }
}

/// A queued or in-flight command. Dropping it without calling `finish` reports an unknown outcome.
#[derive(Debug)]
pub(crate) struct PendingCommand {
    pub(crate) encoded: EncodedCommand,
    /// Number of attempts so far.
    pub(crate) attempts: u32,
    /// An earlier attempt may have taken effect, so later errors must be reported as an unknown outcome.
    in_doubt: bool,
    index: usize,
    submission: Option<Arc<Submission>>,
}

impl PendingCommand {
    fn submission(&self) -> Option<&Submission> {
        self.submission.as_deref()
    }

    pub(crate) fn deadline(&self) -> Instant {
        self.submission()
            .map_or_else(Instant::now, |submission| submission.deadline)
    }

    pub(crate) fn submitted_at(&self) -> Instant {
        self.submission()
            .map_or_else(Instant::now, |submission| submission.submitted_at)
    }

    pub(crate) fn is_forwarded(&self) -> bool {
        self.submission().is_some_and(|submission| submission.forwarded)
    }

    /// Records that an attempt got no response. Returns whether the command is safe to retry.
    pub(crate) fn mark_in_doubt(&mut self) -> bool {
        self.in_doubt = true;
        self.encoded.idempotent
    }

    pub(crate) fn finish(mut self, result: CommandResult) {
        let result = match result {
            Err(ProposeError::NotApplied { detail, .. } | ProposeError::Stopped { detail }) if self.in_doubt => {
                Err(ProposeError::unknown(format!(
                    "the first attempt got no response, and the retry failed: {detail}"
                )))
            }
            result => result,
        };
        if let Some(submission) = self.submission.take() {
            submission.complete(self.index, result);
        }
    }

    /// Marks the command as sent. Returns `false` if its caller has already given up.
    pub(crate) fn try_mark_sent(&self) -> bool {
        let Some(submission) = self.submission() else {
            return false;
        };
        let mut states = submission.states();
        if self.in_doubt {
            return matches!(states[self.index], CommandState::Sent);
        }
        let queued = matches!(states[self.index], CommandState::Queued);
        if queued {
            states[self.index] = CommandState::Sent;
        }
        queued
    }

    /// Marks the command as queued again after an attempt that had no effect. An in-doubt command stays marked as sent.
    pub(crate) fn mark_requeued(&self) {
        if self.in_doubt {
            return;
        }
        if let Some(submission) = self.submission()
            && let state @ CommandState::Sent = &mut submission.states()[self.index]
        {
            *state = CommandState::Queued;
        }
    }
}

impl Drop for PendingCommand {
    fn drop(&mut self) {
        if let Some(submission) = self.submission.take() {
            let lost = Err(ProposeError::unknown(
                "the node stopped while the command was being applied",
            ));
            submission.complete(self.index, lost);
        }
    }
}

/// The caller's handle for awaiting a submission's results.
pub(crate) struct PendingResults {
    submission: Arc<Submission>,
    done_rx: oneshot::Receiver<()>,
}

/// Creates the pending commands of a submission, and the handle for awaiting their results.
pub(crate) fn submit(
    commands: Vec<EncodedCommand>,
    deadline: Instant,
    forwarded: bool,
    permit: OwnedSemaphorePermit,
) -> (Vec<PendingCommand>, PendingResults) {
    let (done_tx, done_rx) = oneshot::channel();
    let submission = Arc::new(Submission {
        states: Mutex::new(commands.iter().map(|_| CommandState::Queued).collect()),
        remaining: AtomicUsize::new(commands.len()),
        done_tx: Mutex::new(Some(done_tx)),
        submitted_at: Instant::now(),
        deadline,
        forwarded,
        _permit: permit,
    });
    let commands = commands
        .into_iter()
        .enumerate()
        .map(|(index, encoded)| PendingCommand {
            encoded,
            attempts: 0,
            in_doubt: false,
            index,
            submission: Some(Arc::clone(&submission)),
        })
        .collect();
    (commands, PendingResults { submission, done_rx })
}

impl PendingResults {
    /// Waits until all commands complete or the deadline passes. Returns the results in submission order.
    pub(crate) async fn wait_all(self) -> Vec<CommandResult> {
        let PendingResults { submission, done_rx } = self;
        if submission.remaining.load(Ordering::Acquire) > 0 {
            let _ = timeout_at(submission.deadline, done_rx).await;
        }
        let mut states = submission.states();
        states
            .iter_mut()
            .map(|state| match std::mem::replace(state, CommandState::Abandoned) {
                CommandState::Completed(result) => result,
                CommandState::Queued | CommandState::Abandoned => Err(ProposeError::not_applied(
                    NotAppliedReason::NoLeader,
                    "no leader with a quorum accepted the command before its deadline",
                )),
                CommandState::Sent => Err(ProposeError::unknown("no response before the deadline")),
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use portcullis_domain::command::{ClusterCommand, Command, CommandBody};
    use portcullis_domain::id::{CommandNo, Timestamp};
    use portcullis_domain::outcome::{self, Outcome};
    use tokio::sync::Semaphore;

    use super::*;

    fn submit_three(timeout: Duration) -> (Vec<PendingCommand>, PendingResults) {
        let command = Command {
            at: Timestamp::ZERO,
            traceparent: String::new(),
            body: CommandBody::Cluster(ClusterCommand::ActivateVersion { version: 2 }),
        };
        let permit = Arc::new(Semaphore::new(3)).try_acquire_many_owned(3).unwrap();
        submit(
            EncodedCommand::encode_all(&vec![command; 3]),
            Instant::now() + timeout,
            false,
            permit,
        )
    }

    fn applied(number: u64) -> CommandResult {
        Ok(Outcome::Applied(outcome::Applied {
            number: CommandNo(number),
            entry: None,
            answer: outcome::Answer::Done,
        }))
    }

    #[tokio::test]
    async fn in_doubt_command_is_never_reported_as_not_applied() {
        let (commands, pending_results) = submit_three(Duration::from_secs(5));
        for (number, mut command) in commands.into_iter().enumerate() {
            assert!(command.try_mark_sent());
            assert!(!command.mark_in_doubt(), "compare-and-set commands are not idempotent");
            command.mark_requeued();
            assert!(command.try_mark_sent(), "an in-doubt command can be sent again");
            match number {
                0 => command.finish(applied(7)),
                1 => command.finish(Err(ProposeError::not_applied(NotAppliedReason::NoLeader, "gone"))),
                _ => command.finish(Err(ProposeError::stopped("gone"))),
            }
        }
        let results = pending_results.wait_all().await;
        assert_eq!(results[0], applied(7));
        for result in &results[1..] {
            assert!(matches!(result, Err(ProposeError::Unknown { .. })), "{result:?}");
        }
    }

    #[tokio::test]
    async fn results_are_in_submission_order() {
        let (mut commands, pending_results) = submit_three(Duration::from_secs(5));
        assert!(commands.iter().all(PendingCommand::try_mark_sent));
        commands.reverse();
        for (number, command) in commands.into_iter().enumerate() {
            command.finish(applied(number as u64));
        }
        assert_eq!(pending_results.wait_all().await, [applied(2), applied(1), applied(0)]);
    }

    #[tokio::test]
    async fn timeout_reports_sent_as_unknown_and_queued_as_not_applied() {
        let (commands, pending_results) = submit_three(Duration::from_millis(10));
        assert!(commands[1].try_mark_sent());
        assert!(commands[2].try_mark_sent());
        commands[2].mark_requeued();
        let results = pending_results.wait_all().await;
        assert!(matches!(results[0], Err(ProposeError::NotApplied { .. })));
        assert!(matches!(results[1], Err(ProposeError::Unknown { .. })));
        assert!(matches!(results[2], Err(ProposeError::NotApplied { .. })));
        assert!(
            !commands[0].try_mark_sent(),
            "a command reported as not applied must not be sent"
        );
    }

    #[tokio::test]
    async fn dropped_command_has_unknown_outcome() {
        let (commands, pending_results) = submit_three(Duration::from_secs(5));
        assert!(commands.iter().all(PendingCommand::try_mark_sent));
        drop(commands);
        let results = pending_results.wait_all().await;
        assert!(
            results
                .iter()
                .all(|result| matches!(result, Err(ProposeError::Unknown { .. })))
        );
    }
}
