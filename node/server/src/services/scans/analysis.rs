//! Derives evidence about one container from a scan by running the lane interpreters and then the policy's external
//! algorithms.

use bytes::Bytes;
use portcullis_actors::{AlgorithmInput, block_in_place, evaluate};
use portcullis_detectors::{Declared, algorithm};
use portcullis_domain::evidence::ReadingRange;
use portcullis_domain::id::Digest;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::scan::{Analysis, FINDINGS_MAX, Scan, Setup, sensor_device};
use portcullis_domain::version::Rule;
use portcullis_scans::originals::{Measured, Originals, Subject};
use portcullis_wire::status;
use tonic::Status;

use super::Scans;
use super::stored::{Original, Owner, copy_files};

/// Decodes the files that the interpreters read.
pub(super) fn read_originals(files: &[Original], setup: Setup) -> Originals {
    let files = Vec::from_iter(
        files
            .iter()
            .map(|(position, kind, content)| (*position, *kind, &content[..])),
    );
    block_in_place(|| Originals::read(&files, setup))
}

/// Updates a scan from its decoded files: adds their fingerprint, findings about defects, and any second container that
/// the record does not list.
pub(super) fn add_decoded(scan: &mut Scan, originals: &mut Originals) {
    block_in_place(|| {
        if scan.containers == 1 && originals.containers_shown() > 1 {
            scan.containers = 2;
            originals.forget_order();
        }
        (scan.setup, scan.fingerprint) = (originals.setup(), originals.fingerprint());
    });
    let new = Vec::from_iter(
        originals
            .findings
            .iter()
            .filter(|finding| !scan.findings.contains(finding))
            .cloned(),
    );
    scan.findings.extend(new);
    scan.findings.truncate(FINDINGS_MAX);
}

pub(super) fn declared(case: &Inspection) -> Declared<'_> {
    Declared {
        manifest: &case.manifest,
        equipment: &case.equipment,
    }
}

impl Scans {
    /// Stores a record's files and readings under a visit. Returns the scan, updated to reference the stored copies,
    /// and its analysis.
    pub(super) async fn store_and_analyse(
        &self,
        ledger: &Ledger,
        cases: (&Inspection, Option<&Inspection>),
        mut scan: Scan,
        (files, originals): (&[Original], &Originals),
    ) -> Result<(Scan, Analysis), Status> {
        let (case, _) = cases;
        let mut blobs = copy_files(&mut scan, case.no, files);
        let (analysis, readings) = self.analyse(ledger, cases, &scan, originals).await?;
        blobs.extend(readings);
        self.store(case.no, blobs).await?;
        Ok((scan, analysis))
    }

    /// Analyses a scan. Also returns the readings that the evidence references, which must be stored before the
    /// evidence is recorded.
    ///
    /// `neighbour` is the other container on the trailer. `scan.files` must reference this inspection's copies of the
    /// originals, because recipes refer to them.
    pub(super) async fn analyse(
        &self,
        ledger: &Ledger,
        (case, neighbour): (&Inspection, Option<&Inspection>),
        scan: &Scan,
        originals: &Originals,
    ) -> Result<(Analysis, Vec<(Digest, Bytes)>), Status> {
        let (Some((_, policy)), Some(scanner)) = (ledger.policy(), scan.origin.scanner()) else {
            return Err(status::internal("a scan needs a scanner and an active policy"));
        };
        let models = self.models.of(ledger);
        let subject = Subject {
            declared: declared(case),
            neighbour: neighbour.filter(|other| !other.lacks_goods()).map(declared),
            position: scan.position,
            containers: scan.containers,
            policy,
            images: &models.images,
            at: scan.captured_at,
        };
        let (mut all_evidence, mut inputs, mut blobs) = (Vec::new(), Vec::new(), Vec::new());
        for (mut measured, derivation) in block_in_place(|| originals.measure_with_derivations(&subject)) {
            if let Some(other) = ledger.trailer_neighbour(case, scan)
                && let Some(combined) = originals.explain_excess(&measured, &subject, declared(other))
            {
                measured = combined;
            }
            let Measured { mut evidence, readings } = measured;
            let device = sensor_device(scanner, evidence.modality);
            let owner = Owner {
                device: &device,
                inspection: case.no,
                captured_at: scan.captured_at,
            };
            let (digest, bytes) = block_in_place(|| owner.pack(&readings));
            let recipe = derivation
                .filter(|_| ledger.is_rule_active(Rule::ScannersBelongToLanes))
                .and_then(|derivation| owner.pack_recipe(digest, derivation, scan));
            blobs.push((digest, recipe.unwrap_or(bytes)));
            evidence.digest = digest;
            evidence.readings = Some(ReadingRange {
                device,
                boot: 1,
                first: 1,
                last: readings.len() as u64,
            });
            let algorithms = Vec::from_iter(algorithm::of(policy).filter(|spec| spec.input == evidence.modality));
            if !algorithms.is_empty() {
                inputs.push(AlgorithmInput {
                    algorithms,
                    sensor: evidence.clone(),
                    contents: readings,
                });
            }
            all_evidence.push(evidence);
        }
        algorithm::merge(
            &mut all_evidence,
            evaluate(&self.inference, &case.manifest, inputs).await,
        );
        let analysis = Analysis {
            evidence: all_evidence,
            manifest: case.manifest_digest(),
        };
        Ok((analysis, blobs))
    }
}
