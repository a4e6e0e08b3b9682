//! Computes evidence and verdicts in the same way as a live screening lane. Only the final step of each piece of
//! evidence is kept, so that thousands of containers fit in memory.

use portcullis_detectors::radiography::ImageScoring;
use portcullis_detectors::{DeclaredContainer, LearnedModels};
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::reading::ReadingContent;

use super::RunContext;
use super::source::Container;
use super::survey::DatasetMember;
use crate::screening::{self, ScreeningInput};

/// One test case: a container as recorded, or with modified readings or manifest.
#[derive(Debug, Clone)]
pub(super) struct Trial<'a> {
    pub(super) member: &'a DatasetMember<'a>,
    /// Evidence computed for this trial. It replaces any evidence of the same modality in `member.evidence`.
    pub(super) evidence: Vec<Evidence>,
    /// The sensor under test.
    pub(super) sensor: Modality,
}

impl Trial<'_> {
    /// Evaluates all of the container's evidence. Ignores the policy's requirements for sources without readings.
    pub(super) fn verdict(&self, policy: &Policy, now: Timestamp) -> Verdict {
        let is_overridden = |other: &&Evidence| self.evidence.iter().any(|own| own.modality == other.modality);
        let inherited = self.member.evidence.iter().filter(|other| !is_overridden(other));
        let evidence: Vec<&Evidence> = inherited.chain(&self.evidence).collect();
        let is_available = |modality| modality == self.sensor || evidence.iter().any(|item| item.modality == modality);
        screening::fuse_evidence(policy, &self.member.container.manifest, &evidence, &is_available, now).1
    }

    pub(super) fn is_held(&self, policy: &Policy, now: Timestamp) -> bool {
        self.verdict(policy, now).tier != Tier::Release
    }

    pub(super) fn has_finding(&self, code: FindingCode) -> bool {
        let mut findings = self.evidence.iter().flat_map(|evidence| &evidence.findings);
        findings.any(|entry| entry.finding.code == code)
    }
}

/// Returns the evidence from the declaration, plus any recorded evidence from other sensors.
pub(super) fn manifest_and_recorded_evidence(run: &RunContext<'_>, container: &Container) -> Vec<Evidence> {
    let from_manifest = container.declared.as_ref().and_then(|equipment| {
        let manifest = &container.manifest;
        screening::manifest_evidence(DeclaredContainer { manifest, equipment }, run.models, run.options.now)
    });
    let recorded = container.recorded.iter().map(|evidence| Evidence {
        captured_at: run.options.now,
        ..evidence.clone()
    });
    from_manifest.into_iter().chain(recorded).map(keep_last_step).collect()
}

pub(super) fn portal_evidence(
    run: &RunContext<'_>,
    container: &Container,
    readings: Vec<ReadingContent>,
) -> Vec<Evidence> {
    let input = screening_input(&container.manifest, Modality::Radiation, readings);
    let evidence = screening::collect_evidence(run.policy, run.models, None, &input, run.options.now);
    evidence.into_iter().map(keep_last_step).collect()
}

/// Interprets a scan with the `images` model. Also runs the policy's external algorithms if `run_algorithms` is set.
pub(super) fn scan_evidence(
    run: &RunContext<'_>,
    images: &ImageScoring,
    run_algorithms: bool,
    manifest: &Manifest,
    readings: Vec<ReadingContent>,
) -> Vec<Evidence> {
    let models = LearnedModels {
        images: images.clone(),
        ..LearnedModels::none()
    };
    let input = screening_input(manifest, Modality::Radiography, readings);
    let scorer = run.scorer.filter(|_| run_algorithms);
    let mut evidence = screening::collect_evidence(run.policy, &models, scorer, &input, run.options.now);
    evidence.retain(|item| run_algorithms || item.modality == Modality::Radiography);
    evidence.into_iter().map(keep_last_step).collect()
}

fn screening_input(manifest: &Manifest, modality: Modality, readings: Vec<ReadingContent>) -> ScreeningInput {
    ScreeningInput {
        manifest: manifest.clone(),
        sensors: vec![(modality, readings)],
        ..ScreeningInput::default()
    }
}

/// Drops intermediate steps, because the verdict uses only the evidence at the end of the pass.
fn keep_last_step(mut evidence: Evidence) -> Evidence {
    evidence.steps = Vec::from_iter(evidence.steps.pop());
    evidence
}
