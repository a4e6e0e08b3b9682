//! Assigns sequence numbers to an actor's commands, proposes them and retries them.
//!
//! Sequence numbers start at 1 in each placement epoch, that is, each time the actor is assigned to a node. The
//! commands that an actor submits while it handles one signal are proposed together. Each is retried under the same
//! number until it has an outcome. The ledger deduplicates by that number, so retries are idempotent.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use portcullis_domain::backoff::Backoff;
use portcullis_domain::command::{ActorBody, ActorCommand, CommandBody};
use portcullis_domain::id::{CommandNo, Epoch, Sequence};
use portcullis_domain::outcome::{Outcome, Refusal};
use portcullis_domain::placement::ActorKey;
use thiserror::Error;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tracing::{Instrument as _, debug};

use crate::services::{ProposeError, Proposer};

/// The ledger keeps this many outcomes per actor for deduplication, so at most this many commands may be in flight.
pub(crate) const IN_FLIGHT_MAX: usize = 64;

const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_secs(2));
/// How long in-flight commands are still retried after their actor has stopped.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(5);

/// The final result of a command.
pub(crate) type Completion = (Sequence, Result<Outcome, PermanentFailure>);
/// Receives the commands that have completed together.
pub(crate) type OutcomeCallback = Arc<dyn Fn(Vec<Completion>) + Send + Sync>;

/// A proposal failure that retrying cannot fix, such as an oversized command.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("this command can never be applied: {0}")]
pub(crate) struct PermanentFailure(String);

/// The result of matching an outcome to a pending command.
#[derive(Debug)]
pub(crate) enum Resolution<T> {
    /// The command is committed and will soon be visible in the local replica.
    Applied,
    /// The command had no effect. Carries its tag.
    Refused(T, Refusal),
    /// No pending command has this sequence number.
    NotPending,
}

struct PendingCommand<T> {
    tag: T,
    /// Set once the command is applied. The command stays pending until the local replica reaches this number.
    applied_as: Option<CommandNo>,
}

/// The commands of one actor in one placement epoch. Each carries a tag of type `T` that identifies its purpose to the
/// actor.
///
/// Dropping the stream ends all retries after [`SHUTDOWN_GRACE`].
pub(crate) struct CommandStream<T> {
    key: ActorKey,
    epoch: Epoch,
    next_sequence: u64,
    pending: BTreeMap<u64, PendingCommand<T>>,
    /// The pending commands that wait for [`Self::flush`].
    unsent: Vec<ActorCommand>,
    proposer: Arc<dyn Proposer>,
    on_outcome: OutcomeCallback,
    dropped: CancellationToken,
}

impl<T> CommandStream<T> {
    pub(crate) fn new(key: ActorKey, epoch: Epoch, proposer: Arc<dyn Proposer>, on_outcome: OutcomeCallback) -> Self {
        Self {
            key,
            epoch,
            next_sequence: 1,
            pending: BTreeMap::new(),
            unsent: Vec::new(),
            proposer,
            on_outcome,
            dropped: CancellationToken::new(),
        }
    }

    /// Returns whether another command may be submitted. [`IN_FLIGHT_MAX`] limits both the number of pending commands
    /// and the sequence-number distance to the oldest unresolved command.
    pub(crate) fn has_capacity(&self) -> bool {
        let oldest = self
            .pending
            .iter()
            .find(|(_, command)| command.applied_as.is_none())
            .map(|(sequence, _)| *sequence);
        let span = oldest.map_or(0, |oldest| self.next_sequence - oldest);
        self.pending.len() < IN_FLIGHT_MAX && span < IN_FLIGHT_MAX as u64
    }

    /// Queues a command for the next [`Self::flush`]. Returns `false` if the stream is at capacity; retry once a pending
    /// command has completed.
    pub(crate) fn submit(&mut self, body: ActorBody, tag: T) -> bool {
        if !self.has_capacity() {
            return false;
        }
        let sequence = Sequence(self.next_sequence);
        self.next_sequence += 1;
        self.pending
            .insert(sequence.0, PendingCommand { tag, applied_as: None });
        self.unsent.push(ActorCommand {
            key: self.key.clone(),
            epoch: self.epoch,
            sequence,
            body,
        });
        true
    }

    /// Starts proposing the queued commands, in one task.
    pub(crate) fn flush(&mut self, traceparent: &str) {
        if self.unsent.is_empty() {
            return;
        }
        let task = propose_with_retries(
            Arc::clone(&self.proposer),
            std::mem::take(&mut self.unsent),
            traceparent.to_owned(),
            Arc::clone(&self.on_outcome),
            self.dropped.clone(),
        );
        tokio::spawn(task.in_current_span());
    }

    /// Records the outcome of a command.
    pub(crate) fn resolve(&mut self, sequence: Sequence, outcome: Outcome) -> Resolution<T> {
        match outcome {
            Outcome::Applied(applied) => match self.pending.get_mut(&sequence.0) {
                Some(command) => {
                    command.applied_as = Some(applied.number);
                    Resolution::Applied
                }
                None => Resolution::NotPending,
            },
            Outcome::Refused(refusal) => match self.pending.remove(&sequence.0) {
                Some(command) => Resolution::Refused(command.tag, refusal),
                None => Resolution::NotPending,
            },
        }
    }

    /// Removes the commands applied up to `number`, the local replica's position.
    pub(crate) fn prune_applied(&mut self, number: CommandNo) {
        self.pending
            .retain(|_, command| command.applied_as.is_none_or(|applied| applied > number));
    }

    /// Returns the tags of the commands that are in flight, or applied but not yet visible in the local replica.
    pub(crate) fn pending(&self) -> impl Iterator<Item = &T> {
        self.pending.values().map(|command| &command.tag)
    }
}

impl<T> Drop for CommandStream<T> {
    fn drop(&mut self) {
        self.dropped.cancel();
    }
}

/// Proposes commands until each has an outcome or fails permanently, or the proposer stops.
///
/// Retries continue for [`SHUTDOWN_GRACE`] after the actor has stopped. If the actor was replaced, the ledger refuses
/// the command because of its outdated epoch, and records the refusal. After a graceful shutdown, the command still
/// takes effect.
async fn propose_with_retries(
    proposer: Arc<dyn Proposer>,
    mut commands: Vec<ActorCommand>,
    traceparent: String,
    on_outcome: OutcomeCallback,
    dropped: CancellationToken,
) {
    let mut backoff = RETRY_BACKOFF;
    let mut deadline: Option<Instant> = None;
    let bodies = commands.iter().cloned().map(CommandBody::Actor).collect();
    let mut results = proposer.propose_all(bodies, traceparent.clone()).await;
    loop {
        let (mut completed, mut requested_delay) = (Vec::new(), Duration::ZERO);
        for (command, result) in std::mem::take(&mut commands).into_iter().zip(results) {
            match result {
                Ok(outcome) => completed.push((command.sequence, Ok(outcome))),
                Err(ProposeError::Stopped) => {}
                Err(ProposeError::NotApplied { reason, retry_after }) if retry_after.is_zero() => {
                    completed.push((command.sequence, Err(PermanentFailure(reason))));
                }
                Err(error) => {
                    debug!(sequence = %command.sequence, %error, "command has no outcome yet");
                    if let ProposeError::NotApplied { retry_after, .. } = error {
                        requested_delay = requested_delay.max(retry_after);
                    }
                    commands.push(command);
                }
            }
        }
        if !completed.is_empty() {
            on_outcome(completed);
        }
        if commands.is_empty() {
            return;
        }
        // `mutant!` marks a deliberate bug that runs only in mutation tests.
        portcullis_domain::mutant!(RetriesStop, return);
        let delay = requested_delay.max(backoff.next_delay()).min(RETRY_BACKOFF.max());
        if deadline.is_none() {
            tokio::select! {
                () = tokio::time::sleep(delay) => {}
                () = dropped.cancelled() => deadline = Some(Instant::now() + SHUTDOWN_GRACE),
            }
        } else {
            tokio::time::sleep(delay).await;
        }
        if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            return;
        }
        // Retry separately, because a queue with too little room for all commands refuses them all.
        let bodies = commands.iter().cloned().map(CommandBody::Actor);
        let retries = Vec::from_iter(bodies.map(|body| proposer.propose(body, traceparent.clone())));
        results = join_all(retries).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use portcullis_domain::id::InspectionNo;
    use portcullis_domain::outcome::{Answer, Applied, RefusalReason};
    use portcullis_domain::placement::ActorKey;

    use super::*;
    use crate::services::BoxFuture;

    /// Records the proposed sequence numbers, and responds according to the number of calls so far.
    struct ScriptedProposer {
        proposed: Mutex<Vec<u64>>,
        respond: fn(usize) -> Result<Outcome, ProposeError>,
    }

    impl Proposer for ScriptedProposer {
        fn propose(&self, body: CommandBody, _: String) -> BoxFuture<'_, Result<Outcome, ProposeError>> {
            Box::pin(async move {
                let CommandBody::Actor(command) = body else {
                    panic!("an actor's command was expected")
                };
                let count = {
                    let mut proposed = self.proposed.lock().unwrap();
                    proposed.push(command.sequence.0);
                    proposed.len()
                };
                (self.respond)(count)
            })
        }
    }

    fn applied(number: u64) -> Outcome {
        Outcome::Applied(Applied {
            number: CommandNo(number),
            entry: None,
            answer: Answer::Done,
        })
    }

    type Outcomes = Arc<Mutex<Vec<Vec<Completion>>>>;

    fn stream(
        respond: fn(usize) -> Result<Outcome, ProposeError>,
    ) -> (CommandStream<u32>, Arc<ScriptedProposer>, Outcomes) {
        let proposer = Arc::new(ScriptedProposer {
            proposed: Mutex::default(),
            respond,
        });
        let outcomes = Outcomes::default();
        let sink = Arc::clone(&outcomes);
        let on_outcome: OutcomeCallback = Arc::new(move |completed| sink.lock().unwrap().push(completed));
        let stream = CommandStream::new(ActorKey::Fusion(0), Epoch(5), proposer.clone(), on_outcome);
        (stream, proposer, outcomes)
    }

    fn body() -> ActorBody {
        ActorBody::Enqueue {
            inspection: InspectionNo(1),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn retries_under_the_same_sequence_number_until_there_is_an_outcome() {
        let (mut stream, proposer, outcomes) = stream(|count| {
            if count < 4 {
                Err(ProposeError::Unknown)
            } else {
                Ok(applied(9))
            }
        });
        assert!(stream.submit(body(), 1));
        stream.flush("");
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!(*proposer.proposed.lock().unwrap(), [1, 1, 1, 1]);
        assert_eq!(*outcomes.lock().unwrap(), [[(Sequence(1), Ok(applied(9)))]]);
    }

    #[tokio::test(start_paused = true)]
    async fn commands_complete_together_and_only_those_without_an_outcome_are_retried() {
        let (mut stream, proposer, outcomes) = stream(|count| match count {
            2 => Err(ProposeError::Unknown),
            _ => Ok(applied(9)),
        });
        assert!((1..=3).all(|tag| stream.submit(body(), tag)));
        stream.flush("");
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!(*proposer.proposed.lock().unwrap(), [1, 2, 3, 2]);
        let done = |sequence| (Sequence(sequence), Ok(applied(9)));
        assert_eq!(*outcomes.lock().unwrap(), [vec![done(1), done(3)], vec![done(2)]]);
    }

    #[tokio::test(start_paused = true)]
    async fn permanent_failure_is_reported_without_a_retry() {
        let (mut stream, proposer, outcomes) = stream(|_| {
            Err(ProposeError::NotApplied {
                reason: "too large".to_owned(),
                retry_after: Duration::ZERO,
            })
        });
        stream.submit(body(), 1);
        stream.flush("");
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!(*proposer.proposed.lock().unwrap(), [1]);
        let failure = Err(PermanentFailure("too large".to_owned()));
        assert_eq!(*outcomes.lock().unwrap(), [[(Sequence(1), failure)]]);
    }

    #[tokio::test(start_paused = true)]
    async fn in_flight_commands_are_limited_to_the_deduplication_window() {
        let (mut stream, ..) = stream(|_| Err(ProposeError::Unknown));
        let accepted = (0..100).filter(|tag| stream.submit(body(), *tag)).count();
        assert_eq!(accepted, IN_FLIGHT_MAX);
        // Outcomes of later commands free no capacity while the first command is in flight.
        for sequence in 2..=64 {
            assert!(matches!(
                stream.resolve(Sequence(sequence), applied(sequence)),
                Resolution::Applied
            ));
        }
        stream.prune_applied(CommandNo(64));
        assert!(!stream.has_capacity());
        stream.resolve(Sequence(1), applied(65));
        stream.prune_applied(CommandNo(65));
        assert!(stream.has_capacity());
    }

    #[tokio::test(start_paused = true)]
    async fn applied_command_stays_pending_until_the_replica_has_it() {
        let (mut stream, ..) = stream(|_| Ok(applied(7)));
        stream.submit(body(), 42);
        stream.resolve(Sequence(1), applied(7));
        stream.prune_applied(CommandNo(6));
        assert_eq!(stream.pending().copied().collect::<Vec<_>>(), [42]);
        stream.prune_applied(CommandNo(7));
        assert_eq!(stream.pending().count(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn refusal_returns_the_tag() {
        let (mut stream, ..) = stream(|_| Err(ProposeError::Stopped));
        stream.submit(body(), 42);
        let refusal = Refusal::new(RefusalReason::WrongStage, "inspection", "gone");
        let resolution = stream.resolve(Sequence(1), Outcome::Refused(refusal));
        assert!(matches!(resolution, Resolution::Refused(42, _)));
    }

    #[tokio::test(start_paused = true)]
    async fn retries_end_after_the_shutdown_grace_period() {
        let (mut stream, proposer, _) = stream(|_| Err(ProposeError::Unknown));
        stream.submit(body(), 1);
        stream.flush("");
        tokio::time::sleep(Duration::from_millis(1)).await;
        drop(stream);
        tokio::time::sleep(SHUTDOWN_GRACE * 2).await;
        let attempts = proposer.proposed.lock().unwrap().len();
        assert!((3..20).contains(&attempts), "{attempts}");
        tokio::time::sleep(SHUTDOWN_GRACE * 2).await;
        assert_eq!(proposer.proposed.lock().unwrap().len(), attempts);
    }
}
