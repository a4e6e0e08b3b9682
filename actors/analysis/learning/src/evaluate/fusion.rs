//! Evaluates a fusion policy on containers sampled from a simulated scenario.

use std::collections::BTreeMap;

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::{Policy, Tier};
use serde::Serialize;

use super::bayes_limit::{self, BayesLimit};
use super::drift::{self, Drift};
use super::metrics::{PolicyMetrics, ScoredContainer, compute_metrics};
use super::published_rates::{self, PublishedComparison};
use crate::estimate::{Estimate, Proportion};
use crate::policy::{ClaimedRates, LabelledSample, LearnOptions, final_verdict, naive};
use crate::world::{Container, StratifiedSample, World};

/// Sample size limit for calibrating the naive policy (a baseline that assumes independent sensors) and estimating its
/// error rates. Enough for a precision of 0.1 percentage points.
const NAIVE_CONTAINERS_MAX: u64 = 60_000;
/// Sample size limit for the drift charts.
const DRIFT_CONTAINERS_MAX: u64 = 20_000;

/// Parameters of a fusion evaluation.
#[derive(Debug, Clone)]
pub struct FusionInput<'a> {
    /// The scenario to sample from.
    pub world: &'a World,
    /// Number of containers to sample.
    pub containers: u64,
    /// The random seed. Use a different seed from the one used to train the policy.
    pub seed: u64,
    /// The policy's calibration scenario, used to count false drift alarms. Defaults to `world`. Drift and deliberate
    /// shielding are disabled for this count.
    pub calibrated_in: Option<&'a World>,
    /// The policy to evaluate.
    pub policy: &'a Policy,
    /// The error rates that were estimated when the policy was trained. Defaults to the rates that the policy's
    /// calibration table predicts for the sample.
    pub claims: Option<&'a ClaimedRates>,
    /// The false positive budget for reviews, used to calibrate the naive policy.
    pub needless_review: f64,
    /// The false positive budget for examinations, used to calibrate the naive policy.
    pub needless_exam: f64,
    /// Containers are sampled from this many hours of operation after sensor calibration.
    pub hours: f64,
}

impl<'a> FusionInput<'a> {
    /// Creates an input with the default false positive budgets (10 % for reviews, 2 % for examinations) and one day of
    /// operation.
    pub fn new(world: &'a World, policy: &'a Policy, containers: u64, seed: u64) -> Self {
        Self {
            world,
            containers,
            seed,
            policy,
            calibrated_in: None,
            claims: None,
            needless_review: 0.10,
            needless_exam: 0.02,
            hours: 24.0,
        }
    }
}

/// A policy's performance in a simulated scenario.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct FusionReport {
    /// The scenario's name.
    pub world: String,
    /// The policy's name.
    pub policy: String,
    /// Number of containers sampled.
    pub containers: u64,
    /// The seed.
    pub seed: u64,
    /// The policy's performance.
    #[serde(flatten)]
    pub measure: PolicyMetrics,
    /// Performance of a naive sum that assumes independent sensors, with thresholds set for the same budgets.
    pub naive: PolicyMetrics,
    /// The lowest possible miss rate on the same containers at the policy's false positive rate.
    pub bayes_limit_missed: Estimate,
    /// Results for each threat family in the sample.
    pub by_family: BTreeMap<&'static str, FamilyMetrics>,
    /// A comparison with published customs detection rates.
    #[serde(rename = "founding")]
    pub practice: Vec<PublishedComparison>,
    /// Drift detection results.
    pub drift: Drift,
}

/// A policy's results for one threat family.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct FamilyMetrics {
    /// Number of sampled containers with this threat.
    pub containers: u64,
    /// The fraction of those containers that were released.
    pub missed: Estimate,
    /// The fraction of those containers that were sent to examination.
    pub examined: Estimate,
}

/// Evaluates a policy. `progress` receives the number of completed containers and the total.
pub fn fusion(input: &FusionInput<'_>, progress: &dyn Fn(u64, u64)) -> FusionReport {
    let world = input.world;
    let options = LearnOptions {
        needless_review: input.needless_review,
        needless_exam: input.needless_exam,
        // Calibrate the naive policy on different containers from those evaluated below.
        seed: input.seed.wrapping_add(0x9e37_79b9_7f4a_7c15),
        ..LearnOptions::default()
    };
    let (naive_policy, naive_claims) = naive(
        world,
        input.policy,
        &options,
        input.containers.min(NAIVE_CONTAINERS_MAX),
    );
    let sample = StratifiedSample::new(world, input.containers, input.hours, input.seed);
    let mut optimal_scorer = BayesLimit::new(world);
    let (mut results, mut naive_results, mut ratios) = (Vec::new(), Vec::new(), Vec::new());
    for (done, drawn) in (1..).zip(sample.iter()) {
        let (container, labelled) = label_container(world, drawn.container, drawn.weight);
        results.push(score_container(world, input.policy, &labelled));
        naive_results.push(score_container(world, &naive_policy, &labelled));
        ratios.push((
            optimal_scorer.log_ratio(&container),
            container.content.is_some(),
            drawn.weight,
        ));
        if done % 1_000 == 0 || done == input.containers {
            progress(done, input.containers);
        }
    }
    let metrics = compute_metrics(&results, input.claims);
    let false_positive_rate = metrics.needless_review.value + metrics.needless_exam.value;
    FusionReport {
        world: world.name.clone(),
        policy: input.policy.name.clone(),
        containers: input.containers,
        seed: input.seed,
        naive: compute_metrics(&naive_results, Some(&naive_claims)),
        bayes_limit_missed: bayes_limit::miss_rate_at(&ratios, false_positive_rate),
        by_family: by_family(&results),
        practice: published_rates::compare(&results),
        drift: drift::monitor(
            world,
            &input.calibrated_in.unwrap_or(world).baseline(),
            input.policy,
            input.containers.min(DRIFT_CONTAINERS_MAX),
            input.seed,
        ),
        measure: metrics,
    }
}

/// Converts a simulated container to a labelled sample, and returns both.
pub(super) fn label_container(world: &World, container: Container, weight: f64) -> (Container, LabelledSample) {
    let labelled = LabelledSample {
        manifest: Manifest::default(),
        evidence: container.evidence(world),
        content: container.content,
        // Scenarios have no rescan evidence (`again`) and no concealment method (`hiding`).
        again: Vec::new(),
        hiding: None,
        weight,
        at: container.at(),
    };
    (container, labelled)
}

fn score_container(world: &World, policy: &Policy, container: &LabelledSample) -> ScoredContainer {
    let verdict = final_verdict(policy, container);
    let last_sample = if verdict.stopped {
        verdict.at_sample
    } else {
        world.last_sample()
    };
    ScoredContainer::new(
        container.content,
        container.weight,
        &verdict,
        policy,
        world.lane_minutes(last_sample),
    )
}

impl FamilyMetrics {
    /// Computes the miss and examination rates of these containers.
    pub(super) fn from_results<'a>(results: impl Iterator<Item = &'a ScoredContainer>) -> Self {
        let (mut missed, mut examined, mut containers) = (Proportion::default(), Proportion::default(), 0);
        for result in results {
            missed.add(result.tier == Tier::Release, result.weight);
            examined.add(result.tier == Tier::Exam, result.weight);
            containers += 1;
        }
        Self {
            containers,
            missed: missed.estimate(),
            examined: examined.estimate(),
        }
    }
}

pub(super) fn by_family(results: &[ScoredContainer]) -> BTreeMap<&'static str, FamilyMetrics> {
    ThreatFamily::ALL
        .into_iter()
        .filter_map(|family| {
            let metrics = FamilyMetrics::from_results(results.iter().filter(|result| result.threat == Some(family)));
            (metrics.containers > 0).then_some((family.as_str(), metrics))
        })
        .collect()
}
