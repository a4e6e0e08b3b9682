//! Adds an external image algorithm to the policy as if it were another kind of sensor, and calibrates its scores into
//! weights of evidence.

use std::sync::OnceLock;

use portcullis_detectors::algorithm::{Failure, Input, Model, Output, Scorer};
use portcullis_domain::evidence::{CUSTOM_NAME_MAX, CustomName, Modality, Score};
use portcullis_domain::policy::{Algorithm, Policy, ScorePoint, SensorKind};
use portcullis_domain::reading::ImageStrip;

use super::scoring::Trial;
use super::survey::DatasetMember;
use super::thresholds::OBJECT_FAMILIES;
use super::{RunContext, draft};
use crate::projection::{Shape, project};

/// The algorithm's weight is halved, because it uses the same image as the built-in model and their errors are
/// correlated.
const COEFFICIENT_PERMILLE: i32 = 500;
/// Minimum number of scores per calibration bin (except the last).
const BIN_SIZE_MIN: usize = 12;
const BINS_MAX: usize = 16;

/// Retries a failed request once. If the retry also fails, all later calls return that error without contacting the
/// server.
pub(super) struct RetryingScorer<'a> {
    scorer: &'a dyn Scorer,
    permanent_failure: OnceLock<Failure>,
}

impl<'a> RetryingScorer<'a> {
    pub(super) fn new(scorer: &'a dyn Scorer) -> Self {
        Self {
            scorer,
            permanent_failure: OnceLock::new(),
        }
    }

    pub(super) fn failure(&self) -> Option<&Failure> {
        self.permanent_failure.get()
    }
}

impl Scorer for RetryingScorer<'_> {
    fn score(&self, model: &Model, input: &Input) -> Result<Output, Failure> {
        if let Some(failure) = self.failure() {
            return Err(failure.clone());
        }
        let scored = self
            .scorer
            .score(model, input)
            .or_else(|_| self.scorer.score(model, input));
        scored.inspect_err(|failure| _ = self.permanent_failure.set(failure.clone()))
    }
}

/// Returns the name of the policy's sensor kind for `model`. If there is none yet, derives an unused name from the
/// model's name.
pub(super) fn kind_name(policy: &Policy, model: &Model) -> CustomName {
    let uses_model = |algorithm: &Algorithm| algorithm.model == model.name && algorithm.input == Modality::Radiography;
    let mut kinds = policy.sensor_kinds.iter();
    if let Some(kind) = kinds.find(|kind| kind.algorithm.as_ref().is_some_and(uses_model)) {
        return kind.name;
    }
    let sanitised: String = model
        .name
        .to_lowercase()
        .replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    let numbered = (1..).map(|number| format!("algorithm_{number}"));
    let candidates = [sanitised[..sanitised.len().min(CUSTOM_NAME_MAX)].to_owned()]
        .into_iter()
        .chain(numbered);
    let is_available =
        |name: &String| policy.modality(name).is_none() && !["custom", "controller"].contains(&name.as_str());
    let name = candidates.filter(is_available).find_map(|name| name.parse().ok());
    name.expect("there is always an unused, valid numbered name")
}

/// Adds the model to the policy, with zero weights until it is calibrated.
pub(super) fn add_to_policy(policy: &mut Policy, model: &Model) {
    let name = kind_name(policy, model);
    let mut families = OBJECT_FAMILIES.to_vec();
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
    draft::set_coefficient(policy, Modality::Custom(name), COEFFICIENT_PERMILLE);
    draft::require(policy, Modality::Custom(name));
    if let Some(drift_baseline) = &mut policy.watch {
        drift_baseline
            .weights
            .retain(|chart| chart.modality != Modality::Custom(name));
    }
}

pub(super) fn score_of(trial: &Trial<'_>, name: CustomName) -> Option<Score> {
    let mut evidence = trial.evidence.iter();
    evidence.find(|item| item.modality == Modality::Custom(name))?.score
}

/// Inserts each synthetic training shape into the scan in turn, and returns the algorithm's score for each. These
/// shapes are not used for testing.
pub(super) fn calibration_scores(
    run: &RunContext<'_>,
    member: &DatasetMember<'_>,
    strips: &[ImageStrip],
) -> Vec<Score> {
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

/// Returns the mapping from scores to weights for the policy, with negative weights clamped to zero. The mapping is
/// measured only on objects hidden in the load. A low score must therefore not cancel evidence from another sensor, or
/// the built-in model's evidence about a floor, wall or reefer unit.
pub(super) fn non_negative_calibration(compliant: &[Score], threats: &[Score]) -> Vec<ScorePoint> {
    let mut points = calibration(compliant, threats);
    points.iter_mut().for_each(|point| point.weight = point.weight.max(0));
    points
}

/// Estimates log-likelihood ratios in equal-sized bins, and makes them monotonic by pooling adjacent violators
/// (isotonic regression).
fn calibration(compliant: &[Score], threats: &[Score]) -> Vec<ScorePoint> {
    let mut labelled: Vec<(Score, bool)> = compliant.iter().map(|score| (*score, false)).collect();
    labelled.extend(threats.iter().map(|score| (*score, true)));
    labelled.sort_unstable();
    // Smooth both classes by the equivalent of half a compliant scan, so that a bin with only one class has a finite
    // weight.
    let smoothing = 0.5 / compliant.len().max(1) as f64;
    let likelihood_ratio = |bin: &[(Score, bool)]| {
        let threat_count = bin.iter().filter(|(_, threat)| *threat).count();
        let share = |count: usize, class: &[Score]| count as f64 / class.len().max(1) as f64 + smoothing;
        share(threat_count, threats) / share(bin.len() - threat_count, compliant)
    };
    let size = labelled.len().div_ceil(BINS_MAX).max(BIN_SIZE_MIN);
    let mut bins: Vec<std::ops::Range<usize>> = Vec::new();
    let mut start = 0;
    while start < labelled.len() {
        // Never split equal scores across bins.
        let last = labelled[(start + size).min(labelled.len()) - 1].0;
        let mut bin = start..labelled.partition_point(|(score, _)| *score <= last);
        start = bin.end;
        while let Some(previous) = bins.pop_if(|previous| {
            likelihood_ratio(&labelled[previous.clone()]) >= likelihood_ratio(&labelled[bin.clone()])
        }) {
            bin.start = previous.start;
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
        score: labelled[bin.start.midpoint(bin.end)].0,
        weight: (10_000.0 * libm::log10(likelihood_ratio(&labelled[bin]))).round() as i32,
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
    fn informative_scores_get_weight_but_constant_or_inverted_scores_do_not() {
        let points = calibration(&scores(0..60), &scores(40..160));
        assert!(
            points[0].weight < -8_000 && points.last().unwrap().weight > 8_000,
            "{points:?}"
        );
        assert!(points.is_sorted_by(|a, b| a.score < b.score && a.weight < b.weight));
        for (compliant, threats) in [
            (vec![Score(7); 30], vec![Score(7); 90]),
            (scores(100..130), scores(0..90)),
        ] {
            assert!(calibration(&compliant, &threats).iter().all(|point| point.weight == 0));
        }
    }

    #[test]
    fn low_scores_get_zero_weight() {
        let points = non_negative_calibration(&scores(0..60), &scores(40..160));
        assert!(
            points[0].weight == 0 && points.last().unwrap().weight > 8_000,
            "{points:?}"
        );
    }

    #[test]
    fn any_model_name_gives_a_valid_policy_and_a_new_version_replaces_the_old() {
        for name in ["Cargo-Net.v2", "3d", "radiation", &"x".repeat(40)] {
            let mut policy = Policy::initial();
            for version in ["1", "2"] {
                add_to_policy(&mut policy, &format!("{name}:{version}").parse().unwrap());
            }
            policy.check().unwrap();
            assert_eq!(policy.sensor_kinds.len(), 1);
            assert_eq!(policy.sensor_kinds[0].algorithm.as_ref().unwrap().version, "2");
        }
    }
}
