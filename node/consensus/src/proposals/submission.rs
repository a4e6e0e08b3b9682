//! Tracks commands that were submitted together. They complete individually, and the caller receives all results at
//! once.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, oneshot};
use tokio::time::{Instant, timeout_at};

use crate::errors::{ProposeError, Reason};
use crate::proposals::answer::Answer;
use crate::raft_log::proposal::EncodedCommand;

#[derive(Debug)]
enum Progress {
    /// Waiting in this node's queue. It has had no effect.
    Queued,
    /// In flight, so it may take effect.
    Sent,
    /// The caller has stopped waiting, so the command must not be sent.
    Abandoned,
    Answered(Answer),
}

#[derive(Debug)]
struct Submission {
    progress: Mutex<Vec<Progress>>,
    /// Number of commands without a result.
    left: AtomicUsize,
    answered: Mutex<Option<oneshot::Sender<()>>>,
    begun: Instant,
    deadline: Instant,
    /// Whether a peer forwarded these commands. They are not forwarded again: the origin retries instead.
    forwarded: bool,
    /// Holds the queue slots until the caller and all commands are done.
    _places: OwnedSemaphorePermit,
}

impl Submission {
    fn progress(&self) -> MutexGuard<'_, Vec<Progress>> {
        // Poisoning can be ignored, because each state is replaced in a single assignment.
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn answer(&self, index: usize, answer: Answer) {
        {
            let mut progress = self.progress();
            if let state @ (Progress::Queued | Progress::Sent) = &mut progress[index] {
                *state = Progress::Answered(answer);
            }
        }
        if self.left.fetch_sub(1, Ordering::AcqRel) == 1 {
            let answered = self.answered.lock().unwrap_or_else(PoisonError::into_inner).take();
            if let Some(answered) = answered {
                // The caller may have stopped waiting.
                let _ = answered.send(());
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
    doubtful: bool,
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

    pub(crate) fn begun(&self) -> Instant {
        self.submission()
            .map_or_else(Instant::now, |submission| submission.begun)
    }

    pub(crate) fn forwarded(&self) -> bool {
        self.submission().is_some_and(|submission| submission.forwarded)
    }

    /// Records that an attempt got no response. Returns whether the command is safe to retry.
    pub(crate) fn doubt(&mut self) -> bool {
        self.doubtful = true;
        self.encoded.idempotent
    }

    pub(crate) fn finish(mut self, answer: Answer) {
        let answer = match answer {
            Err(ProposeError::NotApplied { detail, .. } | ProposeError::Stopped { detail }) if self.doubtful => {
                Err(ProposeError::unknown(format!(
                    "the first attempt got no response, and the retry failed: {detail}"
                )))
            }
            answer => answer,
        };
        if let Some(submission) = self.submission.take() {
            submission.answer(self.index, answer);
        }
    }

    /// Marks the command as sent. Returns `false` if its caller has already given up.
    pub(crate) fn claim(&self) -> bool {
        let Some(submission) = self.submission() else {
            return false;
        };
        let mut progress = submission.progress();
        if self.doubtful {
            return matches!(progress[self.index], Progress::Sent);
        }
        let queued = matches!(progress[self.index], Progress::Queued);
        if queued {
            progress[self.index] = Progress::Sent;
        }
        queued
    }

    /// Marks the command as queued again after an attempt that had no effect. An in-doubt command stays marked as sent.
    pub(crate) fn unclaim(&self) {
        if self.doubtful {
            return;
        }
        if let Some(submission) = self.submission()
            && let state @ Progress::Sent = &mut submission.progress()[self.index]
        {
            *state = Progress::Queued;
        }
    }
}

impl Drop for PendingCommand {
    fn drop(&mut self) {
        if let Some(submission) = self.submission.take() {
            let lost = Err(ProposeError::unknown(
                "the node stopped while the command was being applied",
            ));
            submission.answer(self.index, lost);
        }
    }
}

/// The caller's handle for awaiting a submission's results.
pub(crate) struct PendingAnswers {
    submission: Arc<Submission>,
    answered: oneshot::Receiver<()>,
}

/// Creates the pending commands of a submission, and the handle for awaiting their results.
pub(crate) fn submit(
    commands: Vec<EncodedCommand>,
    deadline: Instant,
    forwarded: bool,
    places: OwnedSemaphorePermit,
) -> (Vec<PendingCommand>, PendingAnswers) {
    let (answer, answered) = oneshot::channel();
    let submission = Arc::new(Submission {
        progress: Mutex::new(commands.iter().map(|_| Progress::Queued).collect()),
        left: AtomicUsize::new(commands.len()),
        answered: Mutex::new(Some(answer)),
        begun: Instant::now(),
        deadline,
        forwarded,
        _places: places,
    });
    let commands = commands
        .into_iter()
        .enumerate()
        .map(|(index, encoded)| PendingCommand {
            encoded,
            attempts: 0,
            doubtful: false,
            index,
            submission: Some(Arc::clone(&submission)),
        })
        .collect();
    (commands, PendingAnswers { submission, answered })
}

impl PendingAnswers {
    /// Waits until all commands complete or the deadline passes. Returns the results in submission order.
    pub(crate) async fn all(self) -> Vec<Answer> {
        let PendingAnswers { submission, answered } = self;
        if submission.left.load(Ordering::Acquire) > 0 {
            let _ = timeout_at(submission.deadline, answered).await;
        }
        let mut progress = submission.progress();
        progress
            .iter_mut()
            .map(|state| match std::mem::replace(state, Progress::Abandoned) {
                Progress::Answered(answer) => answer,
                Progress::Queued | Progress::Abandoned => Err(ProposeError::not_applied(
                    Reason::NoLeader,
                    "no leader with a quorum accepted the command before its deadline",
                )),
                Progress::Sent => Err(ProposeError::unknown("no response before the deadline")),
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

    fn three(patience: Duration) -> (Vec<PendingCommand>, PendingAnswers) {
        let command = Command {
            at: Timestamp::ZERO,
            traceparent: String::new(),
            body: CommandBody::Cluster(ClusterCommand::ActivateVersion { version: 2 }),
        };
        let places = Arc::new(Semaphore::new(3)).try_acquire_many_owned(3).unwrap();
        submit(
            EncodedCommand::all(&vec![command; 3]),
            Instant::now() + patience,
            false,
            places,
        )
    }

    fn applied(number: u64) -> Answer {
        Ok(Outcome::Applied(outcome::Applied {
            number: CommandNo(number),
            entry: None,
            answer: outcome::Answer::Done,
        }))
    }

    #[tokio::test]
    async fn what_may_have_taken_effect_is_not_called_without_effect_later() {
        let (commands, waiting) = three(Duration::from_secs(5));
        for (number, mut command) in commands.into_iter().enumerate() {
            assert!(command.claim());
            assert!(!command.doubt(), "compare-and-set commands are not idempotent");
            command.unclaim();
            assert!(command.claim(), "an in-doubt command can be claimed again");
            match number {
                0 => command.finish(applied(7)),
                1 => command.finish(Err(ProposeError::not_applied(Reason::NoLeader, "gone"))),
                _ => command.finish(Err(ProposeError::stopped("gone"))),
            }
        }
        let answers = waiting.all().await;
        assert_eq!(answers[0], applied(7));
        for answer in &answers[1..] {
            assert!(matches!(answer, Err(ProposeError::Unknown { .. })), "{answer:?}");
        }
    }

    #[tokio::test]
    async fn each_command_gets_its_own_answer_in_whatever_order_they_are_decided() {
        let (mut commands, waiting) = three(Duration::from_secs(5));
        assert!(commands.iter().all(PendingCommand::claim));
        commands.reverse();
        for (number, command) in commands.into_iter().enumerate() {
            command.finish(applied(number as u64));
        }
        assert_eq!(waiting.all().await, [applied(2), applied(1), applied(0)]);
    }

    #[tokio::test]
    async fn at_the_deadline_what_was_sent_is_unknown_and_what_was_not_had_no_effect() {
        let (commands, waiting) = three(Duration::from_millis(10));
        assert!(commands[1].claim());
        assert!(commands[2].claim());
        commands[2].unclaim();
        let answers = waiting.all().await;
        assert!(matches!(answers[0], Err(ProposeError::NotApplied { .. })));
        assert!(matches!(answers[1], Err(ProposeError::Unknown { .. })));
        assert!(matches!(answers[2], Err(ProposeError::NotApplied { .. })));
        assert!(!commands[0].claim(), "a command reported as not applied must not be sent");
    }

    #[tokio::test]
    async fn what_is_dropped_is_unknown() {
        let (commands, waiting) = three(Duration::from_secs(5));
        assert!(commands.iter().all(PendingCommand::claim));
        drop(commands);
        let answers = waiting.all().await;
        assert!(
            answers
                .iter()
                .all(|answer| matches!(answer, Err(ProposeError::Unknown { .. })))
        );
    }
}
