//! Reinterprets a container's stored readings as a lane would: under a candidate policy, or against later documents.

use std::sync::Arc;

use portcullis_detectors::radiation::health;
use portcullis_detectors::radiography::ImageScoring;
use portcullis_detectors::{DeclaredContainer, LearnedModels, algorithm};
use portcullis_domain::codec::from_bytes;
use portcullis_domain::evidence::{DetectionCapability, EVIDENCE_FINDINGS_MAX, Evidence, Modality, SampleFinding};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Policy;
use portcullis_domain::reading::SignedReading;
use portcullis_ledger::Ledger;

use crate::algorithms::{AlgorithmInput, run_external_algorithms};
use crate::block_in_place::block_in_place;
use crate::fusion::manifest_evidence;
use crate::sensor_session::{PrePassBuffer, SensorSession, VerifiedReading};
use crate::services::{AlgorithmClient, ReadingDecoder};

/// Recomputes evidence under a candidate policy, for trials of that policy (shadow and canary runs). Must be recreated
/// when the active policy changes.
#[derive(Debug)]
pub struct Reinterpreter {
    policy: Arc<Policy>,
    models: LearnedModels,
    /// Whether the candidate scores images differently from the active policy.
    image_model_differs: bool,
    /// Whether the candidate scores manifests differently from the active policy.
    manifest_models_differ: bool,
}

impl Reinterpreter {
    /// Loads the candidate's models and compares it with the currently active policy.
    pub fn new(ledger: &Ledger, policy: Arc<Policy>) -> Self {
        let differs =
            |same: fn(&Policy, &Policy) -> bool| !ledger.policy().is_some_and(|(_, active)| same(active, &policy));
        Self {
            image_model_differs: differs(|a, b| a.image_model == b.image_model),
            manifest_models_differ: differs(|a, b| {
                a.manifest_models == b.manifest_models && a.exchange_rates == b.exchange_rates
            }),
            models: block_in_place(|| crate::models::load_models(ledger, &policy)),
            policy,
        }
    }

    /// Returns the candidate policy.
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// Returns the recorded evidence whose raw readings [`Self::changed_evidence`] needs.
    pub fn required_inputs<'a>(&self, case: &'a Inspection) -> Vec<&'a Evidence> {
        let evidence_set = case.evidence_at(&case.evidence_set());
        let inputs = evidence_set.iter().filter(|evidence| {
            self.needs_image_rescoring(evidence) || self.needs_external_scoring(evidence, &evidence_set)
        });
        inputs.copied().collect()
    }

    /// Returns whether this is image evidence and the candidate has a different image model.
    fn needs_image_rescoring(&self, recorded: &Evidence) -> bool {
        self.image_model_differs && matches!(recorded.modality, Modality::Radiography | Modality::RadiographyAbove)
    }

    /// Returns whether the candidate has an external algorithm for this sensor that has not scored its readings yet.
    fn needs_external_scoring(&self, sensor: &Evidence, evidence_set: &[&Evidence]) -> bool {
        algorithm::configured_in(&self.policy).any(|algorithm| {
            let mut from_same_readings = evidence_set
                .iter()
                .filter(|evidence| evidence.readings == sensor.readings);
            algorithm.input == sensor.modality
                && !from_same_readings
                    .any(|evidence| evidence.modality == algorithm.kind && self.policy.accepts_evidence(evidence))
        })
    }

    /// Returns the evidence that differs under the candidate. `stored` pairs each result of [`Self::required_inputs`] with its
    /// stored readings.
    ///
    /// # Errors
    /// Fails if the stored readings cannot be decoded or yield no evidence.
    pub async fn changed_evidence(
        &self,
        case: &Inspection,
        stored: &[(&Evidence, impl AsRef<[u8]>)],
        decoder: &dyn ReadingDecoder,
        algorithms: &dyn AlgorithmClient,
    ) -> Result<Vec<Evidence>, String> {
        let evidence_set = case.evidence_at(&case.evidence_set());
        let (mut evidence, mut inputs) = (Vec::new(), Vec::new());
        if self.manifest_models_differ && case.manifest_evidence().is_some() {
            evidence.push(manifest_evidence(case, &self.models.manifests));
        }
        for (recorded, bytes) in stored {
            let replay = Replay {
                case,
                images: &self.models.images,
                algorithm_policy: self
                    .needs_external_scoring(recorded, &evidence_set)
                    .then_some(&*self.policy),
                evidence_count: evidence_set.len().saturating_sub(1),
                decoder,
            };
            let mut session = block_in_place(|| replay.run(recorded, bytes.as_ref()))?;
            if self.needs_image_rescoring(recorded) {
                let mut rescored = session.evidence().ok_or("the stored readings give no evidence")?;
                rescored.readings.clone_from(&recorded.readings);
                evidence.push(rescored);
            }
            inputs.extend(session.take_algorithm_input().map(|mut input| {
                copy_provenance(&mut input.sensor, recorded);
                input
            }));
        }
        evidence.extend(run_external_algorithms(algorithms, &case.manifest, inputs).await);
        for updated in &mut evidence {
            let has_same_source =
                |other: &&&Evidence| other.modality == updated.modality && other.readings == updated.readings;
            if let Some(recorded) = evidence_set.iter().find(has_same_source) {
                copy_provenance(updated, recorded);
            }
        }
        evidence.retain(|updated| !evidence_set.contains(&updated));
        Ok(evidence)
    }
}

/// Compares the readings that a lane's sensors streamed during a pass with the container's current documents. `stored`
/// pairs the recorded evidence of each sensor with its readings.
///
/// # Errors
/// Fails if the stored readings cannot be decoded or yield no evidence.
pub async fn reanalyse_pass(
    case: &Inspection,
    stored: &[(&Evidence, impl AsRef<[u8]>)],
    (policy, images): (&Policy, &ImageScoring),
    decoder: &dyn ReadingDecoder,
    algorithms: &dyn AlgorithmClient,
) -> Result<Vec<Evidence>, String> {
    let replay = Replay {
        case,
        images,
        algorithm_policy: Some(policy),
        evidence_count: stored.len() + algorithm::configured_in(policy).count(),
        decoder,
    };
    let (mut evidence, mut inputs) = (Vec::new(), Vec::new());
    for (recorded, bytes) in stored {
        let mut session = block_in_place(|| replay.run(recorded, bytes.as_ref()))?;
        let mut updated = session.evidence().ok_or("the stored readings give no evidence")?;
        copy_provenance(&mut updated, recorded);
        inputs.extend(session.take_algorithm_input().map(|input| AlgorithmInput {
            sensor: updated.clone(),
            ..input
        }));
        evidence.push(updated);
    }
    algorithm::merge(
        &mut evidence,
        run_external_algorithms(algorithms, &case.manifest, inputs).await,
    );
    Ok(evidence)
}

/// The settings with which stored readings are interpreted again.
#[derive(Clone, Copy)]
struct Replay<'a> {
    case: &'a Inspection,
    images: &'a ImageScoring,
    /// The policy whose external algorithms need the readings, if any do.
    algorithm_policy: Option<&'a Policy>,
    /// The number of evidence items that share one log entry. Determines the size limit of each item.
    evidence_count: usize,
    decoder: &'a dyn ReadingDecoder,
}

impl Replay<'_> {
    /// Feeds the stored readings in `bytes` through a new sensor session.
    fn run(self, recorded: &Evidence, bytes: &[u8]) -> Result<SensorSession, String> {
        let Self {
            case,
            images,
            algorithm_policy,
            evidence_count,
            decoder,
        } = self;
        let range = recorded.readings.as_ref().ok_or("the evidence has no readings")?;
        let declared = DeclaredContainer {
            manifest: &case.manifest,
            equipment: &case.equipment,
        };
        let pre_pass = &mut PrePassBuffer::default();
        let mut session = SensorSession::new(
            range.device.clone(),
            range.boot,
            recorded.modality,
            evidence_count,
            pre_pass,
        )
        .with_image_scoring(images);
        if let Some(policy) = algorithm_policy {
            session = session.with_algorithms_of(policy);
        }
        for signed in from_bytes::<Vec<SignedReading>>(bytes).map_err(|error| error.to_string())? {
            let reading = decoder.decode(&signed.body)?;
            match reading.content.precedes_pass() {
                true => session.push_pre_pass(VerifiedReading { signed, reading }),
                false => session.push_sample(VerifiedReading { signed, reading }, declared, pre_pass),
            }
        }
        // The health check may have used the background of an earlier pass, so it is not repeated.
        for item in recorded
            .findings
            .iter()
            .filter(|item| item.finding.field == health::FIELD)
        {
            session.add_finding_at(item.sample, item.finding.clone());
        }
        session.end(declared);
        Ok(session)
    }
}

/// Copies what a replay cannot reproduce: where the readings are stored, and which ones the lane rejected or missed.
fn copy_provenance(evidence: &mut Evidence, recorded: &Evidence) {
    evidence.readings.clone_from(&recorded.readings);
    (evidence.digest, evidence.captured_at) = (recorded.digest, recorded.captured_at);
    let is_delivery_finding = |item: &SampleFinding| item.finding.code.is_about_delivery();
    let delivery_findings: Vec<SampleFinding> = recorded
        .findings
        .iter()
        .filter(|item| is_delivery_finding(item))
        .cloned()
        .collect();
    let is_missing_reading =
        |item: &SampleFinding| matches!(item.finding.code, FindingCode::ReadingGap | FindingCode::ReadingRefused);
    if delivery_findings.iter().any(is_missing_reading)
        && recorded
            .final_step()
            .is_some_and(|step| step.ability > DetectionCapability::Clear)
    {
        for step in &mut evidence.steps {
            step.ability = step.ability.max(DetectionCapability::Degraded);
        }
    }
    evidence.findings.retain(|item| !is_delivery_finding(item));
    evidence
        .findings
        .truncate(EVIDENCE_FINDINGS_MAX - delivery_findings.len());
    evidence.findings.extend(delivery_findings);
}
