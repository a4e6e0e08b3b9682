//! Interprets the stored readings of a container again, as a lane would under a candidate policy.

use std::sync::Arc;

use portcullis_detectors::{Declared, LearnedModels, algorithm};
use portcullis_domain::codec::from_bytes;
use portcullis_domain::evidence::{Ability, EVIDENCE_FINDINGS_MAX, Evidence, Modality, Noted};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::policy::Policy;
use portcullis_domain::reading::SignedReading;

use crate::algorithms::evaluate;
use crate::block_in_place::block_in_place;
use crate::fusion::manifest_evidence;
use crate::ports::{Algorithms, ReadingDecoder};
use crate::source::{Authentic, Prelude, Source};

/// A candidate policy with its models.
#[derive(Debug)]
pub struct Reinterpreter {
    policy: Arc<Policy>,
    models: LearnedModels,
    /// It weighs images differently from the active policy.
    images: bool,
    /// And manifests.
    manifests: bool,
}

impl Reinterpreter {
    /// Reads the models of a candidate. It holds for as long as the active policy stays the same.
    pub fn new(ledger: &Ledger, policy: Arc<Policy>) -> Self {
        let differs = |same: fn(&Policy, &Policy) -> bool| !ledger.policy().is_some_and(|(_, it)| same(it, &policy));
        Self {
            images: differs(|a, b| a.image_model == b.image_model),
            manifests: differs(|a, b| a.manifest_models == b.manifest_models && a.exchange_rates == b.exchange_rates),
            models: block_in_place(|| crate::models::read(ledger, &policy)),
            policy,
        }
    }

    /// The candidate.
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// The recorded evidence whose raw readings [`Self::evidence`] needs.
    pub fn inputs<'a>(&self, case: &'a Inspection) -> Vec<&'a Evidence> {
        let set = case.evidence_at(&case.evidence_set());
        let inputs = set.iter().filter(|one| self.weighs(one) || self.scores(one, &set));
        inputs.copied().collect()
    }

    fn weighs(&self, recorded: &Evidence) -> bool {
        self.images && matches!(recorded.modality, Modality::Radiography | Modality::RadiographyAbove)
    }

    /// Whether an external algorithm of the candidate reads this sensor and has not scored it.
    fn scores(&self, sensor: &Evidence, set: &[&Evidence]) -> bool {
        algorithm::of(&self.policy).any(|algorithm| {
            let mut scored = set.iter().filter(|one| one.readings == sensor.readings);
            algorithm.input == sensor.modality
                && !scored.any(|one| one.modality == algorithm.kind && self.policy.accepts(one))
        })
    }

    /// The evidence that differs under the candidate, from each of [`Self::inputs`] with its stored readings.
    ///
    /// # Errors
    /// When stored readings cannot be decoded, or give no evidence.
    pub async fn evidence(
        &self,
        case: &Inspection,
        stored: &[(&Evidence, impl AsRef<[u8]>)],
        decoder: &dyn ReadingDecoder,
        algorithms: &dyn Algorithms,
    ) -> Result<Vec<Evidence>, String> {
        let set = case.evidence_at(&case.evidence_set());
        let (mut evidence, mut inputs) = (Vec::new(), Vec::new());
        if self.manifests && case.manifest_evidence().is_some() {
            evidence.push(manifest_evidence(case, &self.models.manifests));
        }
        for (recorded, bytes) in stored {
            let mut source = block_in_place(|| self.replay(case, recorded, &set, bytes.as_ref(), decoder))?;
            if self.weighs(recorded) {
                let mut weighed = source.evidence().ok_or("the stored readings give no evidence")?;
                weighed.readings.clone_from(&recorded.readings);
                evidence.push(weighed);
            }
            inputs.extend(source.take_input().map(|mut input| {
                keep_origin(&mut input.sensor, recorded);
                input
            }));
        }
        evidence.extend(evaluate(algorithms, &case.manifest, inputs).await);
        for one in &mut evidence {
            let same = |it: &&&Evidence| it.modality == one.modality && it.readings == one.readings;
            if let Some(recorded) = set.iter().find(same) {
                keep_origin(one, recorded);
            }
        }
        evidence.retain(|one| !set.contains(&one));
        Ok(evidence)
    }

    fn replay(
        &self,
        case: &Inspection,
        recorded: &Evidence,
        set: &[&Evidence],
        bytes: &[u8],
        decoder: &dyn ReadingDecoder,
    ) -> Result<Source, String> {
        let range = recorded.readings.as_ref().ok_or("the evidence has no readings")?;
        let declared = Declared {
            manifest: &case.manifest,
            equipment: &case.equipment,
        };
        let (prelude, sources) = (&mut Prelude::default(), set.len().saturating_sub(1));
        let mut source = Source::new(range.device.clone(), range.boot, recorded.modality, sources, prelude)
            .weighing_images(&self.models.images);
        if self.scores(recorded, set) {
            source = source.keeping_input_for(&self.policy);
        }
        for signed in from_bytes::<Vec<SignedReading>>(bytes).map_err(|error| error.to_string())? {
            let reading = decoder.decode(&signed.body)?;
            match reading.content.precedes_pass() {
                true => source.take_prelude(Authentic { signed, reading }),
                false => source.take_sample(Authentic { signed, reading }, declared, prelude),
            }
        }
        source.end(declared);
        Ok(source)
    }
}

/// Copies what only the lane knew: where the readings are stored, and which were refused or missing.
fn keep_origin(evidence: &mut Evidence, recorded: &Evidence) {
    evidence.readings.clone_from(&recorded.readings);
    (evidence.digest, evidence.captured_at) = (recorded.digest, recorded.captured_at);
    let about_delivery = |noted: &Noted| noted.finding.code.is_about_delivery();
    let doubts: Vec<Noted> = recorded
        .findings
        .iter()
        .filter(|it| about_delivery(it))
        .cloned()
        .collect();
    let incomplete = |noted: &Noted| {
        matches!(
            noted.finding.code,
            FindingCode::ReadingGap | FindingCode::ReadingRefused
        )
    };
    if doubts.iter().any(incomplete) && recorded.total().is_some_and(|step| step.ability > Ability::Clear) {
        for step in &mut evidence.steps {
            step.ability = step.ability.max(Ability::Degraded);
        }
    }
    evidence.findings.retain(|noted| !about_delivery(noted));
    evidence.findings.truncate(EVIDENCE_FINDINGS_MAX - doubts.len());
    evidence.findings.extend(doubts);
}
