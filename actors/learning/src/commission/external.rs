//! Adds an external algorithm to the policy as a sensor kind, and calibrates its scores into weights of evidence.

use std::sync::OnceLock;

use portcullis_detectors::algorithm::{Failure, Input, Model, Output, Scorer};
use portcullis_domain::evidence::{CUSTOM_NAME_MAX, CustomName, Modality, Score};
use portcullis_domain::policy::{Algorithm, Policy, ScorePoint, SensorKind};
use portcullis_domain::reading::ImageStrip;

use super::judging::Trial;
use super::survey::Member;
use super::thresholds::OBJECTS;
use super::{Run, draft};
use crate::projection::{Shape, project};

/// The algorithm's weight is halved, because it uses the same image as the built-in model and their errors are
/// correlated.
const PERMILLE: i32 = 500;
/// Minimum number of scores per calibration bin (except the last).
const BIN_MIN: usize = 12;
const BINS_MAX: usize = 16;

/// Retries a failed request once. If the retry also fails, all later calls return that error without contacting the
/// server.
pub(super) struct Guarded<'a> {
    scorer: &'a dyn Scorer,
    failed: OnceLock<Failure>,
}

impl<'a> Guarded<'a> {
    pub(super) fn new(scorer: &'a dyn Scorer) -> Self {
        Self {
            scorer,
            failed: OnceLock::new(),
        }
    }

    pub(super) fn failure(&self) -> Option<&Failure> {
        self.failed.get()
    }
}

impl Scorer for Guarded<'_> {
    fn score(&self, model: &Model, input: &Input) -> Result<Output, Failure> {
        if let Some(failure) = self.failure() {
            return Err(failure.clone());
        }
        let scored = self
            .scorer
            .score(model, input)
            .or_else(|_| self.scorer.score(model, input));
        scored.inspect_err(|failure| _ = self.failed.set(failure.clone()))
    }
}

/// Returns the name of the policy's sensor kind for `model`. If there is none yet, derives an unused name from the
/// model's name.
pub(super) fn kind_name(policy: &Policy, model: &Model) -> CustomName {
    let names_it = |one: &Algorithm| one.model == model.name && one.input == Modality::Radiography;
    let mut kinds = policy.sensor_kinds.iter();
    if let Some(kind) = kinds.find(|kind| kind.algorithm.as_ref().is_some_and(names_it)) {
        return kind.name;
    }
    let plain: String = model
        .name
        .to_lowercase()
        .replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    let numbered = (1..).map(|number| format!("algorithm_{number}"));
    let candidates = [plain[..plain.len().min(CUSTOM_NAME_MAX)].to_owned()]
        .into_iter()
        .chain(numbered);
    let free = |name: &String| policy.modality(name).is_none() && !["custom", "controller"].contains(&name.as_str());
    let name = candidates.filter(free).find_map(|name| name.parse().ok());
    name.expect("there is always an unused, valid numbered name")
}

/// Adds the model to the policy, with zero weights until it is calibrated.
pub(super) fn add(policy: &mut Policy, model: &Model) {
    let name = kind_name(policy, model);
    let mut families = OBJECTS.to_vec();
    families.sort();
    policy.sensor_kinds.retain(|kind| kind.name != name);
    policy.sensor_kinds.push(SensorKind {
        name,
        algorithm: Some(Algorithm {
            model: model.name.clone(),
            version: model.version.clone(),
            input: Modality::Radiography,
        }),
        families,
        calibration: calibration(&[], &[]),
    });
    draft::set_coefficient(policy, Modality::Custom(name), PERMILLE);
    draft::require(policy, Modality::Custom(name));
    if let Some(watch) = &mut policy.watch {
        watch.weights.retain(|one| one.modality != Modality::Custom(name));
    }
}

pub(super) fn score_of(trial: &Trial<'_>, name: CustomName) -> Option<Score> {
    let mut evidence = trial.evidence.iter();
    evidence.find(|one| one.modality == Modality::Custom(name))?.score
}

/// Scores a scan with each training shape projected into it. These shapes are not used for testing.
pub(super) fn calibration_scores(run: &Run<'_>, member: &Member<'_>, strips: &[ImageStrip]) -> Vec<Score> {
    let Some((model, scorer)) = run.options.algorithm.as_ref().zip(run.scorer) else {
        return Vec::new();
    };
    let manifest = &member.container.manifest;
    let score = |(nth, shape): (u64, Shape)| {
        let projected = project(strips, manifest, shape, run.seed_of(member, nth))?;
        let input = Input::image(&projected.strips, Modality::Radiography, manifest).ok()?;
        Score::from_f64(scorer.score(model, &input).ok()?.score).ok()
    };
    (100..).zip(Shape::TRAINING).filter_map(score).collect()
}

/// Returns the policy's calibration, with negative weights clamped to zero. It is measured on objects in the load only,
/// so a low score must not cancel evidence from another sensor, or from the built-in model about a floor, wall or
/// reefer unit.
pub(super) fn weights(honest: &[Score], threats: &[Score]) -> Vec<ScorePoint> {
    let mut points = calibration(honest, threats);
    points.iter_mut().for_each(|point| point.weight = point.weight.max(0));
    points
}

/// Estimates log-likelihood ratios in equal-sized bins, and makes them monotonic by pooling adjacent violators
/// (isotonic regression).
fn calibration(honest: &[Score], threats: &[Score]) -> Vec<ScorePoint> {
    let mut all: Vec<(Score, bool)> = honest.iter().map(|score| (*score, false)).collect();
    all.extend(threats.iter().map(|score| (*score, true)));
    all.sort_unstable();
    // Smooth both classes by the equivalent of half a compliant scan, so that a bin with only one class has a finite
    // weight.
    let prior = 0.5 / honest.len().max(1) as f64;
    let ratio = |bin: &[(Score, bool)]| {
        let of_threats = bin.iter().filter(|(_, threat)| *threat).count();
        let share = |count: usize, of: &[Score]| count as f64 / of.len().max(1) as f64 + prior;
        share(of_threats, threats) / share(bin.len() - of_threats, honest)
    };
    let size = all.len().div_ceil(BINS_MAX).max(BIN_MIN);
    let mut bins: Vec<std::ops::Range<usize>> = Vec::new();
    let mut start = 0;
    while start < all.len() {
        // Never split equal scores across bins.
        let last = all[(start + size).min(all.len()) - 1].0;
        let mut bin = start..all.partition_point(|(score, _)| *score <= last);
        start = bin.end;
        while let Some(before) = bins.pop_if(|before| ratio(&all[before.clone()]) >= ratio(&all[bin.clone()])) {
            bin.start = before.start;
        }
        bins.push(bin);
    }
    if bins.len() < 2 {
        return [0, 1]
            .map(|score| ScorePoint {
                score: Score(score),
                weight: 0,
            })
            .to_vec();
    }
    let point = |bin: std::ops::Range<usize>| ScorePoint {
        score: all[bin.start.midpoint(bin.end)].0,
        weight: (10_000.0 * libm::log10(ratio(&all[bin]))).round() as i32,
    };
    bins.into_iter().map(point).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scores(range: std::ops::Range<i64>) -> Vec<Score> {
        range.map(Score).collect()
    }

    #[test]
    fn a_score_that_separates_gets_weight_and_a_constant_or_inverted_one_gets_none() {
        let points = calibration(&scores(0..60), &scores(40..160));
        assert!(
            points[0].weight < -8_000 && points.last().unwrap().weight > 8_000,
            "{points:?}"
        );
        assert!(points.is_sorted_by(|a, b| a.score < b.score && a.weight < b.weight));
        for (honest, threats) in [
            (vec![Score(7); 30], vec![Score(7); 90]),
            (scores(100..130), scores(0..90)),
        ] {
            assert!(calibration(&honest, &threats).iter().all(|point| point.weight == 0));
        }
    }

    #[test]
    fn a_low_score_cancels_no_other_evidence() {
        let points = weights(&scores(0..60), &scores(40..160));
        assert!(
            points[0].weight == 0 && points.last().unwrap().weight > 8_000,
            "{points:?}"
        );
    }

    #[test]
    fn any_model_name_gives_a_valid_policy_and_a_new_version_replaces_the_old() {
        for name in ["Cargo-Net.v2", "3d", "radiation", &"x".repeat(40)] {
            let mut policy = Policy::first();
            for version in ["1", "2"] {
                add(&mut policy, &format!("{name}:{version}").parse().unwrap());
            }
            policy.check().unwrap();
            assert_eq!(policy.sensor_kinds.len(), 1);
            assert_eq!(policy.sensor_kinds[0].algorithm.as_ref().unwrap().version, "2");
        }
    }
}
