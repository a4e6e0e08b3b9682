//! Reanalyses stored scans against documents that arrived later. Selection and conclusion wait for the result.
//!
//! The fusion shards, which are the actors that conclude inspections, trigger the reanalysis.

use anyhow::Context as _;
use portcullis_actors::reanalyse_pass;
use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality};
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::scan::{Analysis, FileKind, Scan};
use portcullis_ledger::Ledger;

use super::Scans;
use super::analysis::decode_originals;
use crate::actor_ports::ProtobufReadingDecoder;

impl Scans {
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
}
