//! A canary: assesses each of its containers while that waits in the lane for its conclusion.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use tokio::time::sleep;

use super::{POLL, Runner};

/// At most one assessment for each lane runs at a time.
pub(super) async fn assess_all(runner: &Runner<'_>) {
    let mut changes = runner.consensus.changes();
    let (mut busy, mut running) = (BTreeSet::new(), FuturesUnordered::new());
    loop {
        changes.mark_unchanged();
        let waiting: Vec<Arc<Inspection>> = runner.consensus.peek(|ledger| {
            let in_lanes = ledger.lanes().filter_map(|(_, lane)| ledger.inspection(lane.current?));
            let waiting = in_lanes.filter(|case| !busy.contains(&case.no) && ledger.awaits_assessment(case));
            waiting.cloned().collect()
        });
        for case in waiting {
            busy.insert(case.no);
            running.push(attempt(runner, case));
        }
        tokio::select! {
            biased;
            Some(no) = running.next() => drop(busy.remove(&no)),
            changed = changes.changed() => if changed.is_err() {
                return;
            },
        }
    }
}

/// After a failure the container is retried until its fusion shard gives up and concludes under the active policy.
async fn attempt(runner: &Runner<'_>, case: Arc<Inspection>) -> InspectionNo {
    if let Err(error) = assess(runner, &case).await {
        tracing::info!(inspection = %case.no, error = format!("{error:#}"), "a canary assessment was not recorded");
        sleep(POLL).await;
    }
    case.no
}

async fn assess(runner: &Runner<'_>, case: &Inspection) -> anyhow::Result<()> {
    let Some(evidence) = runner.evidence(case).await? else {
        anyhow::bail!("its readings cannot be interpreted");
    };
    let command = ClusterCommand::AssessCanary {
        run: runner.run,
        inspection: case.no,
        pass: case.passes,
        evidence,
    };
    runner.propose(command).await
}
