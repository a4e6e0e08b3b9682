//! Aggregates a policy's verdicts into performance metrics.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::fusion::Verdict;
use portcullis_domain::policy::{Policy, Tier};
use serde::Serialize;

use super::ranking::{auc, ece};
use crate::estimate::{ErrorRates, Estimate, Proportion};
use crate::policy::{ClaimedRates, highest_score};

/// A summary of one container's verdict, with its ground truth and sample weight.
#[derive(Debug, Clone, Copy)]
pub(super) struct ScoredContainer {
    pub(super) threat: Option<ThreatFamily>,
    pub(super) weight: f64,
    pub(super) tier: Tier,
    /// The highest family score, in milli-decibans.
    pub(super) score: i32,
    /// The threat probability from the policy's calibration table, in parts per million.
    pub(super) probability_ppm: u32,
    pub(super) minutes: f64,
    pub(super) stopped_early: bool,
    /// Required evidence was missing, inconclusive or stale, although the pass was not stopped early.
    pub(super) inconclusive: bool,
}

impl ScoredContainer {
    pub(super) fn new(
        threat: Option<ThreatFamily>,
        weight: f64,
        verdict: &Verdict,
        policy: &Policy,
        minutes: f64,
    ) -> Self {
        let score = highest_score(&verdict.scores);
        Self {
            threat,
            weight,
            tier: verdict.tier,
            score,
            probability_ppm: policy.probability_ppm(score),
            minutes,
            stopped_early: verdict.stopped,
            inconclusive: verdict.lacks_required_evidence(),
        }
    }
}

/// Lane time per container, in minutes.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct LaneMinutes {
    /// The mean.
    pub mean: f64,
    /// The 95th percentile.
    pub p95: f64,
}

/// A policy's performance metrics. Every rate has a 95 % confidence interval.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct PolicyMetrics {
    /// The fraction of threats that were released.
    pub missed: Estimate,
    /// The fraction of compliant containers that were sent to review, including those with inconclusive evidence.
    pub needless_review: Estimate,
    /// The fraction of compliant containers that were sent to examination.
    pub needless_exam: Estimate,
    /// The miss rate that was predicted ("claimed") for the policy, for comparison with `missed`.
    pub claimed_missed: Estimate,
    /// The predicted false positive rate, for comparison with the sum of `needless_review` and `needless_exam`.
    pub claimed_needless: Estimate,
    /// The fraction of compliant containers that were held because required evidence was missing or inconclusive. These
    /// false positives do not depend on any threshold.
    pub unseen: Estimate,
    /// Area under the ROC curve of the highest family score.
    pub auc: Estimate,
    /// Expected calibration error of the probability of a threat.
    pub ece: f64,
    /// Time in the lane.
    pub lane_minutes: LaneMinutes,
    /// The fraction of passes that were stopped early.
    pub stopped_early: Estimate,
    /// Positive predictive value: the fraction of held containers that carry a threat.
    pub ppv: Estimate,
}

/// Computes the metrics. If `claims` is `None`, the claimed rates are predicted from the policy's calibration table.
pub(super) fn compute_metrics(results: &[ScoredContainer], claims: Option<&ClaimedRates>) -> PolicyMetrics {
    let mut tally = ErrorRates::default();
    let (mut inconclusive, mut stopped) = (Proportion::default(), Proportion::default());
    for result in results {
        tally.add(result.threat, result.weight, result.tier);
        stopped.add(result.stopped_early, result.weight);
        if result.threat.is_none() {
            inconclusive.add(result.inconclusive, result.weight);
        }
    }
    let (claimed_missed, claimed_false_positives) = match claims {
        Some(claims) => (claims.missed, sum_rates(claims.needless_review, claims.needless_exam)),
        None => predicted_rates(results),
    };
    PolicyMetrics {
        missed: tally.missed.estimate(),
        needless_review: tally.false_review.estimate(),
        needless_exam: tally.false_exam.estimate(),
        claimed_missed,
        claimed_needless: claimed_false_positives,
        unseen: inconclusive.estimate(),
        auc: auc(results),
        ece: ece(results),
        lane_minutes: lane_minutes(results),
        stopped_early: stopped.estimate(),
        ppv: tally.ppv.estimate(),
    }
}

/// Adds the rates of mutually exclusive events. Their errors are nearly independent, so the half-widths add in
/// quadrature.
pub(super) fn sum_rates(a: Estimate, b: Estimate) -> Estimate {
    let value = a.value + b.value;
    let hypot = |x: f64, y: f64| libm::sqrt(x * x + y * y);
    Estimate {
        value,
        low: (value - hypot(a.value - a.low, b.value - b.low)).max(0.0),
        high: (value + hypot(a.high - a.value, b.high - b.value)).min(1.0),
    }
}

/// Predicts the miss and false positive rates from the calibrated probabilities, without using the ground truth.
fn predicted_rates(results: &[ScoredContainer]) -> (Estimate, Estimate) {
    let (mut missed, mut false_positives) = (Proportion::default(), Proportion::default());
    for result in results {
        let p = f64::from(result.probability_ppm) / 1_000_000.0;
        missed.add(result.tier == Tier::Release, result.weight * p);
        false_positives.add(result.tier != Tier::Release, result.weight * (1.0 - p));
    }
    (missed.estimate(), false_positives.estimate())
}

fn lane_minutes(results: &[ScoredContainer]) -> LaneMinutes {
    let mut sorted: Vec<&ScoredContainer> = results.iter().collect();
    sorted.sort_by(|a, b| a.minutes.total_cmp(&b.minutes));
    let total_weight: f64 = sorted.iter().map(|result| result.weight).sum();
    let mean =
        sorted.iter().map(|result| result.weight * result.minutes).sum::<f64>() / total_weight.max(f64::MIN_POSITIVE);
    let mut cumulative = 0.0;
    let p95 = sorted
        .iter()
        .find(|result| {
            cumulative += result.weight;
            cumulative >= 0.95 * total_weight
        })
        .map_or(0.0, |result| result.minutes);
    LaneMinutes { mean, p95 }
}
