//! Screens a single container offline, with the same interpreters and fusion rule as a lane.

use portcullis_detectors::algorithm::{self, Scorer};
use portcullis_detectors::radiography::RadiographyInterpreter;
use portcullis_detectors::{Declared, LearnedModels, Trajectory, manifest};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{Ability, Evidence, Modality};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::fusion::{Case, FusionRule, Verdict};
use portcullis_domain::id::{SampleNo, Timestamp};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::reading::ReadingContent;
use portcullis_scans::{evidence_of, numbered, sensor_evidence};

/// The manifest and sensor readings of a container to screen.
#[derive(Debug, Clone, Default)]
pub struct Given {
    /// The container number, if known.
    pub equipment: Option<EquipmentId>,
    /// The manifest to compare the readings against.
    pub manifest: Manifest,
    /// Whether the manifest comes from a declaration and therefore counts as evidence.
    pub declared: bool,
    /// The readings of each sensor, in streaming order.
    pub sensors: Vec<(Modality, Vec<ReadingContent>)>,
}

/// The result of screening a container.
#[derive(Debug, Clone)]
pub struct Screening {
    /// One piece of evidence per source.
    pub evidence: Vec<Evidence>,
    /// The verdict from fusing the evidence.
    pub verdict: Verdict,
    /// The effective policy, which requires only the supplied sources.
    pub policy: Policy,
    /// Sources that the original policy weights or requires but that were not supplied.
    pub not_checked: Vec<Modality>,
    /// The tiers of the left and right containers, if the image shows two. Each uses that container's part of the image
    /// plus all other evidence. The verdict covers both.
    pub pair: Option<[Tier; 2]>,
}

/// Returns a valid container number for files that have none. It triggers no findings.
pub fn unnamed() -> EquipmentId {
    EquipmentId::new("XXXU0000002").expect("the placeholder container number is valid")
}

/// Screens a container, using the exchange rates at `now`. A supplied but inconclusive source is handled according to
/// the policy. A source that was not supplied is listed in `not_checked` and does not hold the container.
pub fn screen(policy: &Policy, models: &LearnedModels, given: &Given, now: Timestamp) -> Screening {
    screen_with(policy, models, None, given, now)
}

/// Like `screen`, with a scorer for the policy's external algorithms. Without a scorer, they count as inconclusive.
pub fn screen_with(
    policy: &Policy,
    models: &LearnedModels,
    scorer: Option<&dyn Scorer>,
    given: &Given,
    now: Timestamp,
) -> Screening {
    let evidence = evidence(policy, models, scorer, given, now);
    let is_given = |modality: Modality| match policy.sensor_for(modality) {
        Modality::Manifest => given.declared,
        wanted => given.sensors.iter().any(|(sensor, _)| *sensor == wanted),
    };
    let counts = |modality: Modality| {
        let rescan = policy.look_again.is_some_and(|again| again.with == modality);
        (policy.permille(modality) > 0 && !rescan) || policy.required.iter().any(|one| one.modality == modality)
    };
    let not_checked = policy
        .modalities()
        .filter(|one| counts(*one) && !is_given(*one))
        .collect();
    let (policy, verdict) = judge(policy, &given.manifest, &Vec::from_iter(&evidence), &is_given, now);
    let pair = each_of_pair(&evidence, models, given, now).map(|both| {
        both.map(|own| {
            let with_own = evidence
                .iter()
                .map(|one| if one.modality == own.modality { &own } else { one });
            judge(&policy, &given.manifest, &Vec::from_iter(with_own), &is_given, now)
                .1
                .tier
        })
    });
    Screening {
        pair,
        evidence,
        verdict,
        policy,
        not_checked,
    }
}

/// Returns whether two containers were located in the image.
pub(crate) fn shows_pair(evidence: &[Evidence]) -> bool {
    let mut findings = evidence
        .iter()
        .flat_map(|one| &one.findings)
        .map(|noted| &noted.finding);
    findings.any(|one| one.code == FindingCode::ContainerLocated && one.detail.starts_with("two containers"))
}

/// Returns separate image evidence for each container, if `evidence` shows two.
fn each_of_pair(evidence: &[Evidence], models: &LearnedModels, given: &Given, now: Timestamp) -> Option<[Evidence; 2]> {
    if !shows_pair(evidence) {
        return None;
    }
    let (modality, readings) = given
        .sensors
        .iter()
        .find(|(sensor, _)| *sensor == Modality::Radiography)?;
    let (mut interpreter, mut of_file) = (
        RadiographyInterpreter::new().weighed_by(models.images.clone()),
        Trajectory::default(),
    );
    for reading in readings {
        match reading {
            ReadingContent::ImageStrip(strip) => _ = interpreter.push_strip(strip),
            ReadingContent::ThreatReport(report) => interpreter.push_report(report),
            ReadingContent::SourceDocument(file) => file
                .findings
                .iter()
                .for_each(|one| of_file.note(SampleNo(0), one.clone())),
            _ => {}
        }
    }
    interpreter.finish();
    let [left, right] = interpreter.interpret_twins(&given.manifest)?.map(|own| {
        let mut known = of_file.clone();
        known.learn(SampleNo(1), own, Ability::Clear);
        evidence_of(&known, *modality, interpreter.version(), now)
    });
    Some([left?, right?])
}

/// Returns the evidence from each supplied source and from each algorithm that reads that source.
pub(crate) fn evidence(
    policy: &Policy,
    models: &LearnedModels,
    scorer: Option<&dyn Scorer>,
    given: &Given,
    now: Timestamp,
) -> Vec<Evidence> {
    let equipment = given.equipment.clone().unwrap_or_else(unnamed);
    let declared = Declared {
        manifest: &given.manifest,
        equipment: &equipment,
    };
    let papers = given.declared.then(|| manifest_evidence(declared, models, now));
    let mut evidence = Vec::from_iter(papers.flatten());
    for (modality, readings) in &given.sensors {
        let Some(sensor) = sensor_evidence(*modality, numbered(readings), declared, &models.images, now) else {
            continue;
        };
        let scored = algorithm::screen(policy, scorer, &sensor, readings, &given.manifest);
        evidence.push(sensor);
        algorithm::merge(&mut evidence, scored);
    }
    evidence
}

/// Fuses the evidence. Returns the effective policy, which requires only the supplied sources, and the verdict.
pub(crate) fn judge(
    policy: &Policy,
    manifest: &Manifest,
    evidence: &[&Evidence],
    is_given: &dyn Fn(Modality) -> bool,
    now: Timestamp,
) -> (Policy, Verdict) {
    let mut policy = policy.clone();
    policy.required.retain(|one| is_given(one.modality));
    let case = Case {
        manifest,
        evidence,
        passes: 0,
        now,
        adrift: &[],
        findings: &[],
    };
    // Early stopping does not apply, because files are always processed in full.
    let verdict = Verdict {
        stopped: false,
        ..FusionRule::AllEvidence.judge(&policy, &case)
    };
    (policy, verdict)
}

/// Interprets a declaration as evidence.
pub(crate) fn manifest_evidence(declared: Declared<'_>, models: &LearnedModels, at: Timestamp) -> Option<Evidence> {
    let mut known = Trajectory::default();
    let interpretation = manifest::interpret_at(declared.manifest, declared.equipment, &models.manifests, at);
    known.learn(SampleNo(0), interpretation, Ability::Clear);
    evidence_of(&known, Modality::Manifest, models.manifests.version(), at)
}

#[cfg(test)]
mod tests {
    use portcullis_domain::fusion::Reason;

    use super::*;

    #[test]
    fn the_number_of_an_unnamed_container_raises_no_finding() {
        assert_eq!(unnamed().findings(), []);
    }

    #[test]
    fn a_sensor_that_was_not_given_is_listed_and_one_that_saw_nothing_holds_the_container() {
        let screened = |given: &Given| screen(&Policy::first(), &LearnedModels::none(), given, Timestamp(1));
        let mut given = Given {
            declared: true,
            ..Given::default()
        };
        given.manifest.empty = true;
        let papers = screened(&given);
        assert_eq!(papers.verdict.tier, Tier::Release);
        assert!(papers.not_checked.contains(&Modality::Radiation) && !papers.not_checked.contains(&Modality::Manifest));

        given.sensors.push((Modality::Radiation, Vec::new()));
        let silent = screened(&given);
        assert_eq!(
            silent.verdict.reasons,
            [Reason::Missing {
                modality: Modality::Radiation,
                tier: Tier::Review
            }]
        );
        assert!(!silent.not_checked.contains(&Modality::Radiation));
    }
}
