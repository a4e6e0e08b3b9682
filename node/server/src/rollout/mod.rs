//! Runs a rollout's candidate policy on the leader. Reinterprets stored readings with the candidate's models and
//! proposes the results, which the ledger tallies and acts on. No state carries over between leader terms.

mod canary;
mod shadow;

use std::sync::Arc;
use std::time::Duration;

use portcullis_actors::Reinterpreter;
use portcullis_consensus::Consensus;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::evidence::Evidence;
use portcullis_domain::id::EntryNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::Outcome;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tonic::Code;

use crate::actor_ports::{ProtobufReadingDecoder, command_without_timestamp};
use crate::clock_guard::AgreedClock;
use crate::inference::Inference;
use crate::services::ReadingExpander;
use crate::tasks::{self, Tasks, supervise, while_leader};

/// How often the leader checks whether a run has started or ended.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Executes one run on the leader. A shadow run only compares the candidate policy's verdicts with the real ones. A
/// canary run applies the candidate policy to a subset of the containers.
struct Runner<'a> {
    consensus: &'a Consensus,
    inference: Inference,
    expander: &'a ReadingExpander,
    /// The log entry that started the run.
    run: EntryNo,
    candidate: Reinterpreter,
}

/// Starts the task that runs candidates.
pub(crate) fn start(
    tasks: &Tasks,
    consensus: &Consensus,
    inference: &Inference,
    expander: &ReadingExpander,
    clock: &AgreedClock,
    stop: &CancellationToken,
) {
    supervise!(
        tasks,
        "rollout",
        stop,
        [consensus, inference, expander, clock],
        async move {
            let (consensus, inference, expander, clock) = (&consensus, &inference, &expander, &clock);
            while_leader(
                consensus.node(),
                consensus.leadership(),
                &stop,
                |term_stop| async move {
                    term_stop
                        .run_until_cancelled(Box::pin(run_as_leader(
                            consensus, inference, expander, clock, &term_stop,
                        )))
                        .await;
                    tasks::set_idle();
                },
            )
            .await;
        }
    );
}

async fn run_as_leader(
    consensus: &Consensus,
    inference: &Inference,
    expander: &ReadingExpander,
    clock: &AgreedClock,
    term_stop: &CancellationToken,
) {
    loop {
        if let Some((runner, is_canary)) = Runner::for_active_run(consensus, inference, expander) {
            let run_ended = async {
                while runner.cursor().is_some() {
                    sleep(POLL_INTERVAL).await;
                }
            };
            tokio::select! {
                biased;
                () = run_ended => {}
                () = canary::assess_all(&runner, clock), if is_canary => {}
                () = shadow::compare_all(&runner, term_stop), if !is_canary => {}
            }
            tasks::set_idle();
        }
        sleep(POLL_INTERVAL).await;
    }
}

impl<'a> Runner<'a> {
    /// Returns a runner for the active run, and whether that run is a canary.
    fn for_active_run(
        consensus: &'a Consensus,
        inference: &Inference,
        expander: &'a ReadingExpander,
    ) -> Option<(Self, bool)> {
        let ledger = consensus.with_ledger(|ledger| ledger.rollout().running().map(|_| ledger.clone()))?;
        let run = ledger.rollout().running()?;
        let runner = Self {
            consensus,
            // Containers wait for canary results, so only shadow runs use background inference.
            inference: match run.canary {
                Some(_) => inference.clone(),
                None => inference.background(),
            },
            expander,
            run: run.started.entry,
            candidate: Reinterpreter::new(&ledger, Arc::clone(ledger.policy_by_digest(&run.policy)?)),
        };
        Some((runner, run.canary.is_some()))
    }

    /// Returns the first entry that has not been compared yet, or `None` once the run has ended.
    fn cursor(&self) -> Option<EntryNo> {
        self.consensus.with_ledger(|ledger| {
            let run = ledger.rollout().running()?;
            (run.started.entry == self.run).then_some(run.cursor)
        })
    }

    /// Returns the evidence that differs under the candidate, or `None` if the readings are missing or unusable.
    async fn candidate_evidence(&self, case: &Inspection) -> anyhow::Result<Option<Vec<Evidence>>> {
        let skip = |reason: &str| {
            tracing::warn!(inspection = %case.no, why = reason, "the candidate policy cannot judge a container");
            Ok(None)
        };
        let mut stored = Vec::new();
        for recorded in self.candidate.required_inputs(case) {
            let Some(blob) = self.consensus.reading(recorded.digest).await? else {
                return skip("its raw readings are on no node");
            };
            match self.expander.expand(blob).await {
                Ok(readings) => stored.push((recorded, readings)),
                Err(status) if status.code() == Code::Unavailable => return Err(status.into()),
                Err(status) => return skip(status.message()),
            }
        }
        match self
            .candidate
            .changed_evidence(case, &stored, &ProtobufReadingDecoder, &self.inference)
            .await
        {
            Ok(evidence) => Ok(Some(evidence)),
            Err(reason) => skip(&reason),
        }
    }

    async fn propose(&self, command: ClusterCommand) -> anyhow::Result<()> {
        let command = command_without_timestamp(CommandBody::Cluster(command), String::new());
        match self.consensus.propose(vec![command]).await.pop() {
            Some(Ok(Outcome::Applied(_))) => Ok(()),
            Some(Ok(Outcome::Refused(refusal))) => anyhow::bail!("refused: {refusal}"),
            other => anyhow::bail!("not committed: {other:?}"),
        }
    }
}
