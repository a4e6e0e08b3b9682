//! Derives evidence about one container from a scan by running the built-in detectors and then the policy's external
//! algorithms.

use bytes::Bytes;
use portcullis_actors::{AlgorithmInput, block_in_place, run_external_algorithms};
use portcullis_detectors::{DeclaredContainer, algorithm};
use portcullis_domain::evidence::ReadingRange;
use portcullis_domain::id::Digest;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::scan::{Analysis, FINDINGS_MAX, FileKind, ImageSetup, Scan, sensor_device};
use portcullis_ledger::Ledger;
use portcullis_scans::originals::{Originals, ScanSubject, SensorResult};
use portcullis_wire::status;
use tonic::Status;

use super::Scans;
use super::stored::{OriginalFile, ReadingOrigin, copy_files};

/// Decodes the files that the detectors read.
pub(super) fn decode_originals(files: &[OriginalFile], setup: ImageSetup) -> Originals {
    block_in_place(|| Originals::read(&borrow_files(files), setup))
}

pub(super) fn borrow_files(files: &[OriginalFile]) -> Vec<(usize, FileKind, &[u8])> {
    files
        .iter()
        .map(|(position, kind, content)| (*position, *kind, &content[..]))
        .collect()
}

/// Updates a scan from its decoded files: adds their fingerprint, findings about defects, and any second container that
/// the record does not list.
pub(super) fn update_from_originals(scan: &mut Scan, originals: &mut Originals) {
    block_in_place(|| {
        if scan.containers == 1 && originals.containers_shown() > 1 {
            scan.containers = 2;
            originals.set_order_unknown();
        }
        (scan.setup, scan.fingerprint) = (originals.setup(), originals.fingerprint());
        scan.copy_clues.sketch = originals.sketch();
    });
    let new_findings = Vec::from_iter(
        originals
            .findings
            .iter()
            .filter(|finding| !scan.findings.contains(finding))
            .cloned(),
    );
    scan.findings.extend(new_findings);
    scan.findings.truncate(FINDINGS_MAX);
}

pub(super) fn declaration_of(case: &Inspection) -> DeclaredContainer<'_> {
    DeclaredContainer {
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
        (files, originals): (&[OriginalFile], &Originals),
    ) -> Result<(Scan, Analysis), Status> {
        let (case, _) = cases;
        let mut blobs = copy_files(&mut scan, case.no, files);
        let (analysis, readings) = self.analyse(ledger, cases, &scan, originals).await?;
        blobs.extend(readings);
        self.store_blobs(case.no, blobs).await?;
        Ok((scan, analysis))
    }

    /// Analyses a scan. Also returns the readings that the evidence references, which must be stored before the
    /// evidence is recorded.
    ///
    /// `neighbour` is the other container on the trailer. `scan.files` must reference this inspection's copies of the
    /// originals, because an image may be stored as a recipe for recomputing it from those copies.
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
        let models = self.models.for_active_policy(ledger);
        let subject = ScanSubject {
            declared: declaration_of(case),
            neighbour: neighbour
                .filter(|other| !other.lacks_goods_declaration())
                .map(declaration_of),
            position: scan.position,
            containers: scan.containers,
            policy,
            images: &models.images,
            at: scan.captured_at,
        };
        let (mut all_evidence, mut inputs, mut blobs) = (Vec::new(), Vec::new(), Vec::new());
        for (mut measured, derivation) in block_in_place(|| originals.measure_with_derivations(&subject)) {
            if let Some(other) = ledger.trailer_neighbour(case, scan)
                && let Some(combined) = originals.explain_excess_mass(&measured, &subject, declaration_of(other))
            {
                measured = combined;
            }
            measured.apply_device_fault(scan);
            let SensorResult { mut evidence, readings } = measured;
            let device = sensor_device(scanner, evidence.modality);
            let origin = ReadingOrigin {
                device: &device,
                inspection: case.no,
                captured_at: scan.captured_at,
            };
            let (digest, bytes) = block_in_place(|| origin.pack(&readings));
            let recipe = derivation.and_then(|derivation| origin.pack_recipe(digest, derivation, scan));
            blobs.push((digest, recipe.unwrap_or(bytes)));
            evidence.digest = digest;
            evidence.readings = Some(ReadingRange {
                device,
                boot: 1,
                first: 1,
                last: readings.len() as u64,
            });
            let algorithms =
                Vec::from_iter(algorithm::configured_in(policy).filter(|spec| spec.input == evidence.modality));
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
            run_external_algorithms(&self.inference, &case.manifest, inputs).await,
        );
        let analysis = Analysis {
            evidence: all_evidence,
            manifest: case.manifest_digest(),
        };
        Ok((analysis, blobs))
    }
}
