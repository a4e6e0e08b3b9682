//! On the leader: compares stored scans with the documents that have come since. Selection and conclusion wait for that.

use std::collections::BTreeMap;
use std::time::Duration;

use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::evidence::Ability;
use portcullis_domain::id::{CommandNo, InspectionNo};
use portcullis_domain::outcome::Outcome;
use portcullis_domain::scan::{Analysis, FileKind};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::Scans;
use super::analysis::read_originals;
use crate::actor_ports::unstamped;
use crate::tasks::while_leader;

const POLL: Duration = Duration::from_millis(250);
const RETRY_AFTER: Duration = Duration::from_secs(1);

impl Scans {
    pub(super) async fn reanalyse_while_leader(&self, stop: &CancellationToken) {
        let consensus = &self.core.consensus;
        let work = |ended: CancellationToken| async move {
            ended.run_until_cancelled(Box::pin(self.reanalyse_all())).await;
        };
        while_leader(consensus.node(), consensus.leadership(), stop, work).await;
    }

    async fn reanalyse_all(&self) {
        let (mut seen, mut due) = (CommandNo(0), BTreeMap::new());
        loop {
            let now = Instant::now();
            self.core.consensus.peek(|ledger| {
                let waiting = ledger
                    .changed_since(seen)
                    .filter(|case| case.scan_to_reanalyse().is_some());
                due.extend(waiting.map(|case| (case.no, now)));
                seen = ledger.number();
            });
            let ready = Vec::from_iter(
                due.iter()
                    .filter(|(_, not_before)| **not_before <= now)
                    .map(|(no, _)| *no),
            );
            if ready.is_empty() {
                sleep(POLL).await;
            }
            for no in ready {
                due.remove(&no);
                if let Err(error) = self.reanalyse(no).await {
                    tracing::info!(inspection = %no, error = format!("{error:#}"), "retrying the analysis of a scan");
                    due.insert(no, Instant::now() + RETRY_AFTER);
                }
            }
        }
    }

    async fn reanalyse(&self, no: InspectionNo) -> anyhow::Result<()> {
        let consensus = &self.core.consensus;
        let view = consensus.view();
        let ledger = &view.ledger;
        let Some((case, known)) = ledger
            .inspection(no)
            .and_then(|case| Some((case, case.scan_to_reanalyse()?)))
        else {
            return Ok(());
        };
        let (scan, _slot) = (&known.scan, self.slots.acquire().await);
        let files = self.originals(scan, FileKind::is_interpreted).await?;
        let originals = read_originals(&files.unwrap_or_default(), scan.setup);
        let neighbour = ledger.sharing_scan(scan.id, no).map(AsRef::as_ref);
        let (mut analysis, blobs) = self.analyse(ledger, (case, neighbour), scan, &originals).await?;
        if analysis.evidence.is_empty() {
            // Its suspicion stands, and it no longer counts as a look at the declared goods.
            tracing::warn!(inspection = %no, "a scan cannot be compared with its documents: its files are lost");
            let mut evidence = Vec::from_iter(case.scan_evidence(known).into_iter().cloned());
            let steps = evidence.iter_mut().flat_map(|one| &mut one.steps);
            steps.for_each(|step| step.ability = Ability::Shielded);
            analysis = Analysis { evidence, ..analysis };
        } else {
            consensus.keep_readings(no, blobs).await?;
        }
        let command = ClusterCommand::ReanalyseScan {
            inspection: no,
            scan: scan.id,
            analysis,
        };
        let command = unstamped(CommandBody::Cluster(command), String::new());
        match consensus.propose(vec![command]).await.pop() {
            Some(Ok(Outcome::Applied(_))) => Ok(()),
            Some(Ok(Outcome::Refused(refusal))) => anyhow::bail!("refused: {refusal}"),
            other => anyhow::bail!("not committed: {other:?}"),
        }
    }
}
