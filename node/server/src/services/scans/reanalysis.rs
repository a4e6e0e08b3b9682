//! Reanalyses stored scans against documents that arrived later. Selection and conclusion wait for the result.
//!
//! The fusion shards, which are the actors that conclude inspections, trigger the reanalysis. Before cluster version 6
//! the leader triggers it instead, because a shard may be on a node that still runs release 0.5.0.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context as _;
use portcullis_actors::reanalyse_pass;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality};
use portcullis_domain::id::{CommandNo, Digest, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::outcome::Outcome;
use portcullis_domain::scan::{Analysis, FileKind, Scan};
use portcullis_domain::version::Rule;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::Scans;
use super::analysis::decode_originals;
use crate::actor_ports::{ProtobufReadingDecoder, command_without_timestamp};
use crate::tasks::while_leader;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const RETRY_AFTER: Duration = Duration::from_secs(1);

impl Scans {
    pub(super) async fn reanalyse_while_leader(&self, stop: &CancellationToken) {
        let consensus = &self.core.consensus;
        let work = |term_stop: CancellationToken| async move {
            term_stop.run_until_cancelled(Box::pin(self.reanalyse_all())).await;
            term_stop.cancelled().await;
        };
        while_leader(consensus.node(), consensus.leadership(), stop, work).await;
    }

    async fn reanalyse_all(&self) {
        let (mut cursor, mut due) = (CommandNo(0), BTreeMap::new());
        while !self
            .core
            .consensus
            .with_ledger(|ledger| ledger.is_rule_active(Rule::LanesInterpretRecords))
        {
            let now = Instant::now();
            self.core.consensus.with_ledger(|ledger| {
                let waiting = ledger
                    .changed_since(cursor)
                    .filter(|case| case.scan_to_reanalyse().is_some());
                due.extend(waiting.map(|case| (case.no, now)));
                cursor = ledger.last_command_no();
            });
            let ready = Vec::from_iter(
                due.iter()
                    .filter(|(_, not_before)| **not_before <= now)
                    .map(|(no, _)| *no),
            );
            if ready.is_empty() {
                sleep(POLL_INTERVAL).await;
            }
            for no in ready {
                due.remove(&no);
                if let Err(error) = self.reanalyse_as_leader(no).await {
                    tracing::info!(inspection = %no, error = format!("{error:#}"), "retrying the analysis of a scan");
                    due.insert(no, Instant::now() + RETRY_AFTER);
                }
            }
        }
    }

    /// Reanalyses one scan. If its readings are lost, anything suspicious from the earlier analysis still counts, but
    /// the scan no longer counts as a check of the declared goods.
    pub(super) async fn reanalyse_scan(&self, no: InspectionNo, id: Digest) -> anyhow::Result<Analysis> {
        let _slot = self.decode_slots.acquire().await;
        let view = self.core.consensus.view();
        let ledger = &view.ledger;
        let (case, recorded) = ledger
            .inspection(no)
            .and_then(|case| Some((case, case.scan(id)?)))
            .context("the visit has ended")?;
        let mut evidence = match recorded.scan.origin.scanner() {
            Some(_) => self.reanalyse_files(ledger, case, &recorded.scan).await?,
            None => {
                self.reanalyse_readings(ledger, case, &case.scan_evidence(recorded))
                    .await?
            }
        };
        if evidence.is_empty() {
            tracing::warn!(inspection = %no, "a scan cannot be compared with its documents: its files are lost");
            evidence.extend(case.scan_evidence(recorded).into_iter().cloned());
            let steps = evidence.iter_mut().flat_map(|item| &mut item.steps);
            // `Shielded` marks the evidence as inconclusive.
            steps.for_each(|step| step.ability = DetectionCapability::Shielded);
        }
        Ok(Analysis {
            evidence,
            manifest: case.manifest_digest(),
        })
    }

    async fn reanalyse_files(&self, ledger: &Ledger, case: &Inspection, scan: &Scan) -> anyhow::Result<Vec<Evidence>> {
        let files = self.load_originals(scan, FileKind::is_interpreted).await?;
        let originals = decode_originals(&files.unwrap_or_default(), scan.setup);
        let neighbour = ledger.other_inspection_in_scan(scan.id, case.no).map(AsRef::as_ref);
        let (analysis, blobs) = self.analyse(ledger, (case, neighbour), scan, &originals).await?;
        self.store_blobs(case.no, blobs).await?;
        Ok(analysis.evidence)
    }

    async fn reanalyse_readings(
        &self,
        ledger: &Ledger,
        case: &Inspection,
        recorded: &[&Evidence],
    ) -> anyhow::Result<Vec<Evidence>> {
        // Skip an external algorithm's evidence if it references the same readings as its sensor.
        let is_custom = |item: &Evidence| matches!(item.modality, Modality::Custom(_));
        let mut stored = Vec::new();
        for &item in recorded {
            if is_custom(item)
                && recorded
                    .iter()
                    .any(|sensor| !is_custom(sensor) && sensor.digest == item.digest)
            {
                continue;
            }
            let Some(readings) = self.readings.load_blob(item.digest).await? else {
                return Ok(Vec::new());
            };
            stored.push((item, readings));
        }
        let ((_, policy), models) = (
            ledger.policy().context("no policy is active")?,
            self.models.for_active_policy(ledger),
        );
        let evidence = reanalyse_pass(
            case,
            &stored,
            (policy, &models.images),
            &ProtobufReadingDecoder,
            &self.inference,
        )
        .await;
        Ok(evidence
            .inspect_err(|reason| tracing::warn!(inspection = %case.no, why = reason, "stored readings are unusable"))
            .unwrap_or_default())
    }

    async fn reanalyse_as_leader(&self, inspection: InspectionNo) -> anyhow::Result<()> {
        let consensus = &self.core.consensus;
        let Some(scan) =
            consensus.with_ledger(|ledger| Some(ledger.inspection(inspection)?.scan_to_reanalyse()?.scan.id))
        else {
            return Ok(());
        };
        let analysis = self.reanalyse_scan(inspection, scan).await?;
        let command = ClusterCommand::ReanalyseScan {
            inspection,
            scan,
            analysis,
        };
        let command = command_without_timestamp(CommandBody::Cluster(command), String::new());
        match consensus.propose(vec![command]).await.pop() {
            Some(Ok(Outcome::Applied(_))) => Ok(()),
            Some(Ok(Outcome::Refused(refusal))) => anyhow::bail!("refused: {refusal}"),
            other => anyhow::bail!("not committed: {other:?}"),
        }
    }
}
