//! Sensor ablation: measures each sensor's contribution to narcotics detection by scoring the same simulated containers
//! without it.

use portcullis_detectors::LearnedModels;
use portcullis_detectors::nqr::{LineTable, PackageCheck};
use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::id::InvalidId;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_simulator::sensors::Package;
use serde::Serialize;

use crate::estimate::{Estimate, Proportion};
use crate::lanes::{self, SampleSpec};
use crate::parallel;
use crate::policy::{LabelledSample, final_verdict};

/// The false positive rate at which narcotics scores are compared.
const FALSE_POSITIVE_RATE: f64 = 0.05;

/// Each entry is a description of what is left out, and the modalities to remove.
const ABLATIONS: [(&str, &[Modality]); 11] = [
    ("nothing", &[]),
    (
        "X-ray, both views",
        &[Modality::Radiography, Modality::RadiographyAbove],
    ),
    ("X-ray rescan", &[Modality::RadiographyAbove]),
    ("trace detector", &[Modality::Trace]),
    ("declaration", &[Modality::Manifest]),
    ("camera", &[Modality::Ocr]),
    ("weighbridge", &[Modality::Weighbridge]),
    ("radiation portal", &[Modality::Radiation]),
    ("magnetometer", &[Modality::Magnetometer]),
    ("NQR", &[Modality::Nqr]),
    ("both quantum sensors", &[Modality::Magnetometer, Modality::Nqr]),
];

/// Results of the sensor ablation.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SensorsReport {
    /// The policy's name.
    pub policy: String,
    /// The seeds.
    pub seeds: Vec<u64>,
    /// Total number of containers across all seeds.
    pub containers: usize,
    /// Number of containers with narcotics.
    pub with_narcotics: usize,
    /// Results with all sensors, followed by one row per ablation.
    pub without: Vec<AblationResult>,
    /// Among held containers with narcotics, the fraction for which an NQR check of an unloaded package raises an
    /// alarm.
    pub nqr_check_confirms: Estimate,
    /// Among held compliant containers, the fraction for which the NQR check raises an alarm.
    pub nqr_check_false_alarms: Estimate,
}

/// The policy's performance without some sensors. Their requirements are dropped, but the policy is not retrained.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct AblationResult {
    /// A description of the omitted sensors.
    pub left_out: &'static str,
    /// The fraction of containers with narcotics that are held, for any reason.
    pub narcotics_held: Estimate,
    /// `narcotics_held` for each seed.
    pub by_seed: Vec<f64>,
    /// The fraction of compliant containers that are held.
    pub innocent_held: Estimate,
    /// The fraction of containers with narcotics whose narcotics score exceeds that of 95 % of compliant containers.
    pub found_at_5_percent: Estimate,
}

struct SampledContainer {
    seed: u64,
    container: LabelledSample,
    package: Package,
}

/// Runs the ablation on `containers` containers per seed, each either compliant or carrying narcotics. `progress`
/// receives the number of completed containers and the total.
///
/// # Errors
/// Fails only if the simulated port's built-in names are invalid, which does not happen.
pub fn sensors(
    policy: &Policy,
    models: &LearnedModels,
    containers: u32,
    seeds: &[u64],
    progress: &dyn Fn(u64, u64),
) -> Result<SensorsReport, InvalidId> {
    let mut samples = Vec::new();
    for (&seed, seeds_done) in seeds.iter().zip(0_u64..) {
        let progress = |done: u64, total: u64| progress(seeds_done * total + done, seeds.len() as u64 * total);
        let batch = lanes::narcotics_samples(SampleSpec::new(containers, seed), models, &progress)?;
        samples.extend(batch.into_iter().map(|(container, package)| SampledContainer {
            seed,
            container,
            package,
        }));
    }
    let is_held =
        |(_, sample): &(usize, &SampledContainer)| final_verdict(policy, &sample.container).tier > Tier::Release;
    let held: Vec<(usize, &SampledContainer)> = samples.iter().enumerate().filter(is_held).collect();
    let raises_alarm = |(number, sample): &(usize, &SampledContainer)| {
        let readings = sample.package.readings(sample.seed, &number.to_string());
        let check = PackageCheck::from_readings(&readings, LineTable::built_in(), &sample.container.manifest);
        check.alarms().count() > 0
    };
    let (mut true_alarms, mut false_alarms) = (Proportion::default(), Proportion::default());
    for ((_, sample), alarm) in held.iter().zip(parallel::map(&held, &raises_alarm, &|_, _| ())) {
        match sample.container.content {
            Some(_) => true_alarms.add(alarm, sample.container.weight),
            None => false_alarms.add(alarm, sample.container.weight),
        }
    }
    Ok(SensorsReport {
        policy: policy.name.clone(),
        seeds: seeds.to_vec(),
        containers: samples.len(),
        with_narcotics: samples
            .iter()
            .filter(|sample| sample.container.content.is_some())
            .count(),
        without: ABLATIONS
            .map(|left_out| evaluate_without(policy, &samples, seeds, left_out))
            .to_vec(),
        nqr_check_confirms: true_alarms.estimate(),
        nqr_check_false_alarms: false_alarms.estimate(),
    })
}

fn evaluate_without(
    policy: &Policy,
    samples: &[SampledContainer],
    seeds: &[u64],
    left_out: (&'static str, &[Modality]),
) -> AblationResult {
    let (left_out, omitted_sensors) = left_out;
    let mut policy = policy.clone();
    policy.required.retain(|item| !omitted_sensors.contains(&item.modality));
    let (mut narcotics, mut compliant) = (Proportion::default(), Proportion::default());
    let mut by_seed = vec![Proportion::default(); seeds.len()];
    let (mut narcotics_scores, mut compliant_scores) = (Vec::new(), Vec::new());
    for item in samples {
        let mut container = item.container.clone();
        container
            .evidence
            .retain(|item| !omitted_sensors.contains(&item.modality));
        let rescan_evidence = &mut container.again;
        rescan_evidence.retain(|item| !omitted_sensors.contains(&item.modality));
        let verdict = final_verdict(&policy, &container);
        let (held, weight) = (verdict.tier > Tier::Release, container.weight);
        let score = (verdict.scores.for_family(ThreatFamily::Narcotics), weight);
        if container.content.is_none() {
            compliant.add(held, weight);
            compliant_scores.push(score);
            continue;
        }
        narcotics.add(held, weight);
        narcotics_scores.push(score);
        for (share, _) in by_seed.iter_mut().zip(seeds).filter(|(_, seed)| **seed == item.seed) {
            share.add(held, weight);
        }
    }
    let (threshold, mut detected) = (threshold(compliant_scores), Proportion::default());
    for (score, weight) in narcotics_scores {
        detected.add(score > threshold, weight);
    }
    AblationResult {
        left_out,
        narcotics_held: narcotics.estimate(),
        by_seed: by_seed.iter().map(Proportion::value).collect(),
        innocent_held: compliant.estimate(),
        found_at_5_percent: detected.estimate(),
    }
}

/// Returns the lowest score that is exceeded by at most [`FALSE_POSITIVE_RATE`] of the total weight.
fn threshold(mut scores: Vec<(i32, f64)>) -> i32 {
    scores.sort_by_key(|(score, _)| std::cmp::Reverse(*score));
    let mut remaining_budget = FALSE_POSITIVE_RATE * scores.iter().map(|(_, weight)| weight).sum::<f64>();
    let first_over_budget = scores.into_iter().find(|(_, weight)| {
        remaining_budget -= weight;
        remaining_budget < 0.0
    });
    first_over_budget.map_or(i32::MAX, |(score, _)| score)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_most_five_percent_of_the_weight_exceeds_the_threshold() {
        assert_eq!(threshold((1..=101).map(|score| (score, 1.0)).collect()), 96);
        assert_eq!(threshold(vec![(3, 10.0), (2, 1.0), (1, 89.0)]), 3);
    }

    #[test]
    fn omitted_sensor_adds_no_evidence_and_is_not_required() {
        let policy = Policy::initial();
        let report = sensors(&policy, &LearnedModels::none(), 8, &[1, 2], &|_, _| ()).unwrap();
        assert_eq!(report.containers, 16);
        assert!((1..16).contains(&report.with_narcotics), "{report:?}");
        assert!(
            report.without.iter().all(|row| row.innocent_held.value < 1.0),
            "{report:?}"
        );

        let samples = lanes::narcotics_samples(SampleSpec::new(8, 1), &LearnedModels::none(), &|_, _| ()).unwrap();
        let with_trace_hit_only = |(mut container, package): (LabelledSample, Package)| {
            container.content = Some(ThreatFamily::Narcotics);
            container
                .evidence
                .retain(|evidence| evidence.modality == Modality::Trace);
            for step in container.evidence.iter_mut().flat_map(|evidence| &mut evidence.steps) {
                step.ability = portcullis_domain::evidence::DetectionCapability::Clear;
                step.weights = step.weights.with_weight(ThreatFamily::Narcotics, 40_000);
            }
            SampledContainer {
                seed: 1,
                container,
                package,
            }
        };
        let samples: Vec<SampledContainer> = samples.into_iter().map(with_trace_hit_only).collect();
        let policy = Policy {
            required: Vec::new(),
            ..policy
        };
        let held = |sensor| evaluate_without(&policy, &samples, &[1], ("", &[sensor])).by_seed;
        assert_eq!((held(Modality::Nqr), held(Modality::Trace)), (vec![1.0], vec![0.0]));
    }
}
