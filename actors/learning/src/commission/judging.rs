//! Computes evidence and verdicts the same way as a lane. Evidence is trimmed so that thousands of containers fit in
//! memory.

use portcullis_detectors::radiography::ImageWeighing;
use portcullis_detectors::{Declared, LearnedModels};
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::reading::ReadingContent;

use super::Run;
use super::source::Container;
use super::survey::Member;
use crate::screening::{self, Given};

/// One test case: a container as recorded, or with modified readings or manifest.
#[derive(Debug, Clone)]
pub(super) struct Trial<'a> {
    pub(super) member: &'a Member<'a>,
    /// Overrides the member's evidence for the same modalities.
    pub(super) evidence: Vec<Evidence>,
    /// The sensor under test.
    pub(super) sensor: Modality,
}

impl Trial<'_> {
    /// Evaluates all of the container's evidence. Ignores the policy's requirements for sources without readings.
    pub(super) fn verdict(&self, policy: &Policy, now: Timestamp) -> Verdict {
        let replaced = |other: &&Evidence| self.evidence.iter().any(|own| own.modality == other.modality);
        let others = self.member.evidence.iter().filter(|other| !replaced(other));
        let evidence: Vec<&Evidence> = others.chain(&self.evidence).collect();
        let is_given = |modality| modality == self.sensor || evidence.iter().any(|one| one.modality == modality);
        screening::judge(policy, &self.member.container.manifest, &evidence, &is_given, now).1
    }

    pub(super) fn is_held(&self, policy: &Policy, now: Timestamp) -> bool {
        self.verdict(policy, now).tier != Tier::Release
    }

    pub(super) fn has(&self, code: FindingCode) -> bool {
        let mut findings = self.evidence.iter().flat_map(|one| &one.findings);
        findings.any(|noted| noted.finding.code == code)
    }
}

/// Returns the evidence from the declaration, plus any recorded evidence from other sensors.
pub(super) fn of_documents(run: &Run<'_>, container: &Container) -> Vec<Evidence> {
    let papers = container.declared.as_ref().and_then(|equipment| {
        let manifest = &container.manifest;
        screening::manifest_evidence(Declared { manifest, equipment }, run.models, run.options.now)
    });
    let recorded = container.recorded.iter().map(|evidence| Evidence {
        captured_at: run.options.now,
        ..evidence.clone()
    });
    papers.into_iter().chain(recorded).map(trimmed).collect()
}

pub(super) fn of_pass(run: &Run<'_>, container: &Container, readings: Vec<ReadingContent>) -> Vec<Evidence> {
    let given = given(&container.manifest, Modality::Radiation, readings);
    let evidence = screening::evidence(run.draft, run.models, None, &given, run.options.now);
    evidence.into_iter().map(trimmed).collect()
}

/// Interprets a scan with the `images` model. Also runs the policy's external algorithms if `run_algorithms` is set.
pub(super) fn of_scan(
    run: &Run<'_>,
    images: &ImageWeighing,
    algorithms: bool,
    manifest: &Manifest,
    readings: Vec<ReadingContent>,
) -> Vec<Evidence> {
    let models = LearnedModels {
        images: images.clone(),
        ..LearnedModels::none()
    };
    let given = given(manifest, Modality::Radiography, readings);
    let scorer = run.scorer.filter(|_| algorithms);
    let mut evidence = screening::evidence(run.draft, &models, scorer, &given, run.options.now);
    evidence.retain(|one| algorithms || one.modality == Modality::Radiography);
    evidence.into_iter().map(trimmed).collect()
}

fn given(manifest: &Manifest, modality: Modality, readings: Vec<ReadingContent>) -> Given {
    Given {
        manifest: manifest.clone(),
        sensors: vec![(modality, readings)],
        ..Given::default()
    }
}

/// Drops intermediate steps, because the verdict uses only the evidence at the end of the pass.
fn trimmed(mut evidence: Evidence) -> Evidence {
    evidence.steps = Vec::from_iter(evidence.steps.pop());
    evidence
}
