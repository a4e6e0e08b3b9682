//! The leader's write path: timestamps commands, packs them into Raft entries, and returns their outcomes once applied.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt};
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::ClientWriteError;
use openraft::raft::{WriteOption, WriteResult};
use portcullis_domain::id::Timestamp;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};

use crate::errors::{NotAppliedReason, ProposeError};
use crate::proposals::command_result::too_large;
use crate::proposals::retry::{Retry, fail_as_unknown};
use crate::proposals::stages::Meters;
use crate::proposals::submission::PendingCommand;
use crate::raft_log::proposal::EntryBuilder;
use crate::raft_log::types::{EntryOutcomes, TypeConfig};
use crate::state::state_machine::Raft;

/// A leader has lost its quorum after this many election timeouts without an acknowledgement. A single timeout may be
/// due to load.
const QUORUM_LOSS_TIMEOUTS: u32 = 2;

/// Returns the current time for timestamping commands, or `None` while the clock is not trusted. Commands are always
/// timestamped by the leader's clock.
pub type Clock = Arc<dyn Fn() -> Option<Timestamp> + Send + Sync>;

/// Appends commands to the Raft log while this node is the leader.
pub(crate) struct Appender {
    raft: Raft,
    node: u64,
    /// The maximum election timeout, used to detect quorum loss.
    election_max: Duration,
    clock: Clock,
    retry: Arc<Retry>,
    pub(crate) meters: Meters,
}

impl Appender {
    pub(crate) fn new(raft: Raft, node: u64, election_max: Duration, clock: Clock, retry: Arc<Retry>) -> Self {
        Appender {
            raft,
            node,
            election_max,
            clock,
            retry,
            meters: Meters::default(),
        }
    }

    /// Returns whether this node is a leader that has lost its quorum. `false` for a new leader that awaits its first
    /// acknowledgement.
    pub(crate) fn has_lost_quorum(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let last_ack_age = metrics.last_quorum_acked.map(|at| at.elapsed());
        metrics.current_leader == Some(self.node)
            && last_ack_age.is_some_and(|age| age > self.election_max * QUORUM_LOSS_TIMEOUTS)
    }

    /// Submits a batch to Raft without waiting for the commit. `permit` is released once all results have been handled.
    pub(crate) async fn append(self: &Arc<Self>, batch: Vec<PendingCommand>, permit: OwnedSemaphorePermit) {
        let Some(now) = (self.clock)() else {
            let reason = "the clock of the leader is skewed, or has not been compared with the other nodes yet";
            return self.retry.requeue(batch, reason);
        };
        let dequeued_at = Instant::now();
        // `groups[i]` holds the commands of the Raft entry `proposals[i]`.
        let mut groups: Vec<Vec<PendingCommand>> = Vec::new();
        let mut proposals = Vec::new();
        let mut group = Vec::new();
        let mut entry = EntryBuilder::default();
        for command in batch {
            if let Err(size) = entry.push(&command.encoded) {
                command.finish(Err(too_large(size)));
                continue;
            }
            self.meters
                .queue
                .add(dequeued_at.saturating_duration_since(command.submitted_at()));
            group.push(command);
            if entry.is_full() {
                proposals.push(entry.finish(now));
                groups.push(std::mem::take(&mut group));
            }
        }
        if !group.is_empty() {
            proposals.push(entry.finish(now));
            groups.push(group);
        }
        let results = match self.raft.client_write_many(proposals, WriteOption::default()).await {
            Ok(results) => results,
            Err(fatal) => {
                for command in groups.into_iter().flatten() {
                    command.finish(Err(ProposeError::stopped(fatal.to_string())));
                }
                return;
            }
        };
        // Use the latest deadline: results arrive in order, and each caller enforces its own deadline.
        let until = groups
            .iter()
            .flatten()
            .map(PendingCommand::deadline)
            .max()
            .unwrap_or_else(Instant::now);
        let appender = Arc::clone(self);
        tokio::spawn(async move {
            match_results(groups, results, until, |group, result| match result {
                Ok(result) => appender.handle_write_result(dequeued_at, group, result),
                Err(reason) => fail_as_unknown(group, &reason),
            })
            .await;
            drop(permit);
        });
    }

    /// Completes or retries the commands of one Raft entry, depending on the write result.
    fn handle_write_result(&self, dequeued_at: Instant, group: Vec<PendingCommand>, result: WriteResult<TypeConfig>) {
        match result {
            Ok(response) => {
                let EntryOutcomes { outcomes, timing } = response.response;
                if let Some(timing) = timing {
                    let took = |from: Instant, to: Instant| to.saturating_duration_since(from);
                    self.meters.replicate.add(took(dequeued_at, timing.started_at));
                    self.meters.apply.add(took(timing.started_at, timing.published_at));
                    self.meters.respond.add(timing.published_at.elapsed());
                }
                debug_assert_eq!(outcomes.len(), group.len());
                // `mutant!` injects a deliberate bug for mutation testing. Production uses `outcomes` as is.
                let ordered_outcomes = portcullis_domain::mutant!(
                    AnswersMixedUp,
                    outcomes.into_iter().rev().collect::<Vec<_>>(),
                    outcomes
                );
                for (command, outcome) in group.into_iter().zip(ordered_outcomes) {
                    command.finish(Ok(outcome));
                }
            }
            // Raft rejected the entry before appending it, so it had no effect.
            Err(ClientWriteError::ForwardToLeader(_)) if self.has_lost_quorum() => {
                for command in group {
                    command.finish(Err(ProposeError::not_applied(
                        NotAppliedReason::NoQuorum,
                        "the leader cannot reach a quorum",
                    )));
                }
            }
            Err(ClientWriteError::ForwardToLeader(_)) => {
                self.retry.requeue(group, "the leader has no quorum or just changed");
            }
            Err(error) => self.retry.requeue_if_idempotent(group, &error.to_string()),
        }
    }
}

/// Calls `on_result` with each group (the commands of one Raft entry) and its result. Results are matched by position
/// only. After one result fails or times out, all later groups fail too, because a late result could otherwise go to
/// the wrong group.
async fn match_results<G, T, E: Display>(
    groups: Vec<G>,
    mut results: impl Stream<Item = Result<T, E>> + Unpin,
    until: Instant,
    mut on_result: impl FnMut(G, Result<T, String>),
) {
    let mut first_error: Option<String> = None;
    for group in groups {
        let result = match &first_error {
            Some(reason) => Err(reason.clone()),
            None => match timeout_at(until, results.next()).await {
                Ok(Some(Ok(result))) => Ok(result),
                Ok(Some(Err(fatal))) => Err(format!("the node stopped: {fatal}")),
                Ok(None) => Err("the node stopped".to_owned()),
                Err(_) => Err("no quorum responded before the deadline".to_owned()),
            },
        };
        first_error = first_error.or_else(|| result.as_ref().err().cloned());
        on_result(group, result);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn late_result_is_not_matched_to_the_next_group() {
        let (results, stream) = futures::channel::mpsc::unbounded::<Result<&str, &str>>();
        let until = Instant::now() + Duration::from_millis(20);
        let mut settled = Vec::new();
        match_results(vec!["first", "second"], stream, until, |group, result| {
            // The first group's result arrives just after its timeout.
            results.unbounded_send(Ok("the outcome of the first")).unwrap();
            settled.push((group, result.is_ok()));
        })
        .await;
        assert_eq!(settled, [("first", false), ("second", false)]);
    }

    #[tokio::test]
    async fn each_group_gets_its_own_result_until_the_stream_breaks() {
        let stream = futures::stream::iter([Ok("1"), Ok("2"), Err("gone"), Ok("4")]);
        let mut settled = Vec::new();
        let until = Instant::now() + Duration::from_secs(5);
        match_results(vec!["1", "2", "3", "4"], stream, until, |group, result| {
            settled.push((group, result.ok()));
        })
        .await;
        assert_eq!(settled, [("1", Some("1")), ("2", Some("2")), ("3", None), ("4", None)]);
    }
}
