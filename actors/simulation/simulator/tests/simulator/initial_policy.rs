//! Guards the default scenario: under the initial policy, most containers are released, some are reviewed and a few are
//! examined. The test uses its own simplified interpreters.

use std::collections::BTreeMap;

use portcullis_domain::evidence::{
    DetectionCapability, Evidence, Modality, ReadingRange, SampleFinding, Step, ThreatFamily, Weights,
};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::fusion::{FusionCase, judge};
use portcullis_domain::id::{DeviceId, Digest, SampleNo, Timestamp};
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::reading::{RadiationKind, RadiationSample, ReadingContent};
use portcullis_simulator::{Assessment, ReadingSource, SensorSet, Visit};

use crate::common::plan;

const NOW: Timestamp = Timestamp(1_000_000);

fn evidence(modality: Modality, findings: Vec<FindingCode>, steps: Vec<Step>) -> Evidence {
    let sample = steps.last().unwrap().sample;
    Evidence {
        modality,
        readings: Some(ReadingRange {
            device: DeviceId::new("d").unwrap(),
            boot: 1,
            first: 1,
            last: 1,
        }),
        digest: Digest::of(b""),
        interpreter: "rough/1".to_owned(),
        score: None,
        gases: Vec::new(),
        captured_at: NOW,
        findings: findings
            .into_iter()
            .map(|code| SampleFinding {
                sample,
                finding: Finding::new(code, "", ""),
            })
            .collect(),
        steps,
    }
}

fn step(sample: u32, ability: DetectionCapability, family: ThreatFamily, weight: i32) -> Step {
    Step {
        sample: SampleNo(sample),
        ability,
        weights: Weights::ZERO.with_weight(family, weight),
    }
}

fn count_rate(sample: &RadiationSample, kind: RadiationKind) -> f64 {
    let real_time_us = sample.real_time_us as f64;
    sample
        .detectors
        .iter()
        .filter(|detector| detector.kind == kind)
        .map(|d| {
            d.counts as f64 * 1e6
                / if d.live_time_us == 0 {
                    real_time_us
                } else {
                    d.live_time_us as f64
                }
        })
        .sum()
}

fn radiation_evidence(source: &ReadingSource, visit: &Visit) -> Evidence {
    let mut background = (0.0, 0.0);
    let (mut max_z_score, mut neutrons, mut expected_neutrons) = (0.0_f64, 0.0, 0.0);
    let mut steps = Vec::new();
    let mut findings = Vec::new();
    for (sample, content) in source.readings(Modality::Radiation, visit) {
        match content {
            ReadingContent::RadiationBackground(sample) => {
                background = (
                    count_rate(&sample, RadiationKind::Gamma),
                    count_rate(&sample, RadiationKind::Neutron),
                );
            }
            ReadingContent::Radiation(reading) => {
                let gamma = count_rate(&reading, RadiationKind::Gamma);
                max_z_score = max_z_score.max((gamma - background.0) / background.0.sqrt());
                neutrons += count_rate(&reading, RadiationKind::Neutron);
                expected_neutrons += background.1;
                // Naturally radioactive goods can explain a z-score from 5 to 150, but not a higher one.
                let weight = match max_z_score {
                    ..5.0 => -300 * i32::try_from(sample.0).unwrap(),
                    ..150.0 => 15_000,
                    _ => 30_000,
                };
                // The evidence is inconclusive (`Shielded`) until the whole vehicle has passed.
                let is_last_sample = sample.0 == visit.pass_samples();
                let ability = if is_last_sample {
                    DetectionCapability::Clear
                } else {
                    DetectionCapability::Shielded
                };
                steps.push(step(sample.0, ability, ThreatFamily::Nuclear, weight));
            }
            other => panic!("{other:?}"),
        }
    }
    if neutrons - expected_neutrons > 5.0 * f64::sqrt(expected_neutrons) {
        findings.push(FindingCode::NeutronAlarm);
    }
    evidence(Modality::Radiation, findings, steps)
}

fn weighing_evidence(source: &ReadingSource, visit: &Visit) -> Evidence {
    let Some((_, ReadingContent::Weighing(weighing))) = source.readings(Modality::Weighbridge, visit).next() else {
        panic!("no weighing")
    };
    let manifest = &visit.announcement.manifest;
    let declared_kg = (manifest.declared_mass_g().unwrap() + manifest.tare_mass_g.unwrap()) as f64 / 1_000.0;
    let vehicle_kg = weighing.vehicle_mass_kg.unwrap_or(14_500) as f64;
    let vehicle_sigma = if weighing.vehicle_mass_kg.is_some() {
        120.0
    } else {
        800.0
    };
    let excess_kg = weighing.gross_mass_kg as f64 - vehicle_kg - declared_kg;
    let sigma = f64::hypot(f64::from(weighing.sigma_kg.unwrap_or(300)), vehicle_sigma).hypot(0.015 * declared_kg);
    let weight = if excess_kg.abs() > 4.0 * sigma { 20_000 } else { -2_000 };
    evidence(
        Modality::Weighbridge,
        vec![],
        vec![step(1, DetectionCapability::Clear, ThreatFamily::Undeclared, weight)],
    )
}

fn ocr_evidence(source: &ReadingSource, visit: &Visit) -> Evidence {
    let Some((_, ReadingContent::Recognition(recognition))) = source.readings(Modality::Ocr, visit).next() else {
        panic!("no recognition")
    };
    let best = recognition.candidates.first();
    let ability = if best.is_none() {
        DetectionCapability::Shielded
    } else {
        DetectionCapability::Clear
    };
    let differs = best.is_some_and(|best| best.text != visit.equipment.as_str());
    let findings = if differs {
        vec![FindingCode::OcrMismatch]
    } else {
        vec![]
    };
    evidence(
        Modality::Ocr,
        findings,
        vec![step(1, ability, ThreatFamily::Undeclared, -500)],
    )
}

#[test]
fn initial_policy_releases_most_containers_and_examines_few() {
    let policy = Policy::initial();
    for seed in [1, 7, 42] {
        let plan = plan(seed, 1_000);
        let source = ReadingSource::new(seed, SensorSet::Basic);
        let tiers: BTreeMap<_, _> = plan
            .visits()
            .iter()
            .map(|visit| {
                let all = [
                    radiation_evidence(&source, visit),
                    weighing_evidence(&source, visit),
                    ocr_evidence(&source, visit),
                ];
                let case = FusionCase {
                    manifest: &visit.announcement.manifest,
                    evidence: &all.iter().collect::<Vec<_>>(),
                    passes: 1,
                    now: NOW,
                    // No sensor has a drift alarm.
                    adrift: &[],
                    findings: &[],
                };
                (visit.equipment.clone(), judge(&policy, &case).tier)
            })
            .collect();
        let count = |tier| tiers.values().filter(|decided| **decided == tier).count();
        let (released, reviewed, examined) = (count(Tier::Release), count(Tier::Review), count(Tier::Exam));
        let assessment = Assessment::from_decisions(&plan, |id| tiers.get(id).copied());
        eprintln!(
            "seed {seed}: {released} released, {reviewed} reviewed, {examined} examined; \
             honest {:?}, threats {:?}, {:?}",
            assessment.honest, assessment.threats, assessment.families
        );
        assert!((800..=920).contains(&released), "seed {seed}: {released} released");
        assert!((3..=40).contains(&examined), "seed {seed}: {examined} examined");
        let [threats_released, threats_reviewed, threats_examined] = assessment.threats;
        assert!(threats_reviewed + threats_examined > threats_released / 3);
    }
}
