//! Runs a canary, in which a candidate policy applies to a subset of the containers. Assesses these containers under
//! the candidate policy before their inspections are concluded.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::id::{CommandNo, InspectionNo};
use portcullis_domain::inspection::Inspection;
use tokio::time::sleep;

use super::{POLL_INTERVAL, Runner};

/// The number of concurrent assessments allowed beyond one per lane. A live lane holds only one container, but many
/// scanned containers can become ready together, and this limit bounds the memory for their readings.
const EXTRA_ASSESSMENTS: usize = 16;

/// Runs assessments concurrently, up to the number of lanes plus [`EXTRA_ASSESSMENTS`].
pub(super) async fn assess_all(runner: &Runner<'_>, clock: &impl portcullis_actors::Clock) {
    let mut changes = runner.consensus.watch_log_size();
    let (mut in_flight, mut running) = (BTreeSet::new(), FuturesUnordered::new());
    // Track all unconcluded containers, because a container can become ready without any change to its inspection, for
    // example when an awaited scanner is removed.
    let (mut unconcluded, mut last_seen_command) = (BTreeSet::new(), CommandNo(0));
    loop {
        changes.mark_unchanged();
        let (now, mut awaits_deadline) = (clock.now(), false);
        let waiting: Vec<Arc<Inspection>> = runner.consensus.with_ledger(|ledger| {
            unconcluded.extend(ledger.changed_since(last_seen_command).map(|case| case.no));
            unconcluded.retain(|no| ledger.inspection(*no).is_some_and(|case| awaits_conclusion(case)));
            last_seen_command = ledger.last_command_no();
            let cases = unconcluded
                .difference(&in_flight)
                .filter_map(|no| ledger.inspection(*no));
            // Wait for all scan records: a later one would invalidate the assessment and count the container twice.
            let (incomplete, waiting): (Vec<_>, Vec<_>) = cases
                .filter(|case| ledger.awaits_canary_assessment(case))
                .partition(|case| ledger.awaits_records(case, now));
            awaits_deadline = !incomplete.is_empty();
            let free_slots = (ledger.lanes().count() + EXTRA_ASSESSMENTS).saturating_sub(in_flight.len());
            waiting.into_iter().take(free_slots).cloned().collect()
        });
        for case in waiting {
            in_flight.insert(case.no);
            running.push(try_assess(runner, case));
        }
        tokio::select! {
            biased;
            Some(no) = running.next() => drop(in_flight.remove(&no)),
            () = sleep(POLL_INTERVAL), if awaits_deadline => {}
            changed = changes.changed() => if changed.is_err() {
                return;
            },
        }
    }
}

/// Whether a container has been measured and announced, and has no conclusion yet.
fn awaits_conclusion(case: &Inspection) -> bool {
    let is_scanned = !case.scans.is_empty() && case.is_before_pass() && !case.is_unannounced();
    case.conclusion.is_none() && (case.pass_complete || is_scanned)
}

/// Assesses a container, and pauses if that fails. The caller retries until the fusion actor, which concludes the
/// inspection, stops waiting and uses the active policy instead.
async fn try_assess(runner: &Runner<'_>, case: Arc<Inspection>) -> InspectionNo {
    if let Err(error) = assess(runner, &case).await {
        tracing::info!(inspection = %case.no, error = format!("{error:#}"), "a canary assessment was not recorded");
        sleep(POLL_INTERVAL).await;
    }
    case.no
}

async fn assess(runner: &Runner<'_>, case: &Inspection) -> anyhow::Result<()> {
    let Some(evidence) = runner.candidate_evidence(case).await? else {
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
