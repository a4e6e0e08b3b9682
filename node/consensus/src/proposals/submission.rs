//! Commands that somebody waits for: handed in together, decided one by one, answered together.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, oneshot};
use tokio::time::{Instant, timeout_at};

use crate::errors::{ProposeError, Reason};
use crate::proposals::answer::Answer;
use crate::raft_log::proposal::EncodedCommand;

/// Where one command stands.
#[derive(Debug)]
enum Progress {
    /// In the queue of this node; nobody else has seen it.
    Queued,
    /// On its way: it may take effect.
    Sent,
    /// Its caller gave up while it was in the queue.
    Abandoned,
    Answered(Answer),
}

#[derive(Debug)]
struct Submission {
    progress: Mutex<Vec<Progress>>,
    /// Commands without an answer.
    left: AtomicUsize,
    answered: Mutex<Option<oneshot::Sender<()>>>,
    begun: Instant,
    deadline: Instant,
    /// Came from another node: not sent on, that node knows better.
    forwarded: bool,
    /// Holds the places in the queue as long as anybody can still use them.
    _places: OwnedSemaphorePermit,
}

impl Submission {
    fn progress(&self) -> MutexGuard<'_, Vec<Progress>> {
        // A state is replaced as a whole; a panic cannot leave half of one.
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
                // The caller may have gone.
                let _ = answered.send(());
            }
        }
    }
}

/// One command on its way. Dropped without an answer, it is answered with "unknown".
#[derive(Debug)]
pub(crate) struct PendingCommand {
    pub(crate) encoded: EncodedCommand,
    /// How often it was tried.
    pub(crate) attempts: u32,
    /// An earlier try may have taken effect, so that only an outcome says what became of it.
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

    /// When it was handed in.
    pub(crate) fn begun(&self) -> Instant {
        self.submission()
            .map_or_else(Instant::now, |submission| submission.begun)
    }

    pub(crate) fn forwarded(&self) -> bool {
        self.submission().is_some_and(|submission| submission.forwarded)
    }

    /// An answer to one of its tries did not come. Returns whether it is safe to try it again.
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

    /// Takes the command out of the queue. False when its caller gave up before.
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

    /// Puts it back: it certainly had no effect, unless an earlier try may have had one.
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

/// The answers to commands that were handed in together.
pub(crate) struct PendingAnswers {
    submission: Arc<Submission>,
    answered: oneshot::Receiver<()>,
}

/// Commands that are to be decided, and what waits for all of their answers.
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
    /// All of them, in the order of the commands, at the deadline at the latest.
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
            assert!(!command.doubt(), "the ledger does not know compare-and-set again");
            command.unclaim();
            assert!(command.claim(), "it may be tried again all the same");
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
        assert!(!commands[0].claim(), "its caller was told that it had no effect");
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
