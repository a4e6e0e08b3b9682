//! Runs a candidate policy in shadow: consumes the decision log and re-evaluates each concluded container. The results
//! affect no container. The cursor is stored in the ledger.

use anyhow::Context as _;
use portcullis_domain::codec;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::event::Event;
use portcullis_domain::fusion::Reason;
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::rebuilding::rebuild;
use portcullis_domain::rollout::Comparison;
use portcullis_ledger::{COMPARISONS_MAX, Ledger};
use tokio_util::sync::CancellationToken;

use super::Runner;
use crate::closed;
use crate::projection::{self, Batch, Consumer};

struct Shadow<'a>(&'a Runner<'a>);

pub(super) async fn compare_all(runner: &Runner<'_>, stop: &CancellationToken) {
    projection::run_consumer(Shadow(runner), runner.consensus, runner.run.0, stop).await;
}

impl Consumer for Shadow<'_> {
    async fn resume(&mut self, next: u64) -> anyhow::Result<u64> {
        Ok(self.0.cursor().map_or(next, |cursor| next.max(cursor.0)))
    }

    async fn consume(&mut self, batch: Batch) -> anyhow::Result<()> {
        let mut concluded = Vec::new();
        for (entry, bytes) in batch {
            if let Event::Concluded { inspection, .. } | Event::Observed { inspection, .. } =
                self.0.consensus.leaf_cache().decode(entry, &bytes)?.event
            {
                concluded.push((EntryNo(entry), inspection));
            }
        }
        for chunk in concluded.chunks(COMPARISONS_MAX) {
            let mut comparisons = Vec::new();
            for (entry, no) in chunk {
                comparisons.extend(self.compare(*entry, *no).await?);
            }
            if !comparisons.is_empty() {
                let run = self.0.run;
                self.0
                    .propose(ClusterCommand::CompareShadow { run, comparisons })
                    .await?;
            }
        }
        Ok(())
    }
}

impl Shadow<'_> {
    /// Compares the conclusion at `entry` with the candidate's verdict. Returns `None` for an exercise, which has no
    /// real container.
    async fn compare(&self, entry: EntryNo, no: InspectionNo) -> anyhow::Result<Option<Comparison>> {
        let case = self.inspection_at(entry, no).await?;
        let conclusion = case.conclusion.as_deref().filter(|logged| logged.entry == entry);
        let conclusion = conclusion.with_context(|| format!("the recommendation of {no} is not indexed yet"))?;
        if case.is_exercise() {
            return Ok(None);
        }
        let drifting_charts = conclusion.verdict.reasons.iter().filter_map(|reason| match reason {
            Reason::Drifting { chart, .. } => Some(chart.clone()),
            _ => None,
        });
        let drifting_charts: Vec<_> = drifting_charts.collect();
        let (at, rule) = (conclusion.at, self.0.consensus.with_ledger(Ledger::fusion_rule));
        let verdict = self.0.candidate_evidence(&case).await?.map(|evidence| {
            let case = case.with_evidence(&evidence, entry, at);
            case.compute_verdict(
                rule,
                self.0.candidate.policy(),
                &case.evidence_set(),
                at,
                &drifting_charts,
            )
        });
        let policy = self
            .0
            .consensus
            .with_ledger(|ledger| ledger.policy_by_digest(&conclusion.policy).cloned());
        let policy = policy.with_context(|| format!("the policy that concluded {no} is unknown"))?;
        let comparison = Comparison::from_verdicts(&case, entry, at, &policy, &conclusion.verdict, verdict.as_ref());
        Ok(Some(comparison))
    }

    /// Rebuilds the inspection as of entry `until`, because it may have changed or closed since.
    async fn inspection_at(&self, until: EntryNo, no: InspectionNo) -> anyhow::Result<Inspection> {
        let mut leaves = Vec::new();
        for (entry, bytes) in closed::load_events(self.0.consensus, no).await? {
            if entry <= until.0 {
                leaves.push((EntryNo(entry), codec::from_bytes(&bytes)?));
            }
        }
        Ok(rebuild(leaves)?)
    }
}
