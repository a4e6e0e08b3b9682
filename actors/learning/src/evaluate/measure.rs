//! Aggregates a policy's verdicts into performance metrics.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::fusion::Verdict;
use portcullis_domain::policy::{Policy, Tier};
use serde::Serialize;

use super::ranking::{auc, ece};
use crate::estimate::{Estimate, Share, Tally};
use crate::policy::{Claims, highest};

/// A summary of one container's verdict, with its ground truth and sample weight.
#[derive(Debug, Clone, Copy)]
pub(super) struct Judged {
    pub(super) content: Option<ThreatFamily>,
    pub(super) weight: f64,
    pub(super) tier: Tier,
    /// The highest family score, in milli-decibans.
    pub(super) score: i32,
    /// The threat probability from the policy's calibration table, in parts per million.
    pub(super) ppm: u32,
    pub(super) minutes: f64,
    pub(super) stopped: bool,
    /// Required evidence was missing, shielded or stale, although the pass was not stopped early.
    pub(super) unseen: bool,
}

impl Judged {
    pub(super) fn new(
        content: Option<ThreatFamily>,
        weight: f64,
        verdict: &Verdict,
        policy: &Policy,
        minutes: f64,
    ) -> Self {
        let score = highest(&verdict.scores);
        Self {
            content,
            weight,
            tier: verdict.tier,
            score,
            ppm: policy.probability_ppm(score),
            minutes,
            stopped: verdict.stopped,
            unseen: verdict.unseen(),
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
pub struct Measure {
    /// The fraction of threats that were released.
    pub missed: Estimate,
    /// The fraction of compliant containers that were sent to review, including those with inconclusive evidence.
    pub needless_review: Estimate,
    /// The fraction of compliant containers that were sent to examination.
    pub needless_exam: Estimate,
    /// The policy's claimed value for `missed`.
    pub claimed_missed: Estimate,
    /// The policy's claimed value for the sum of `needless_review` and `needless_exam`.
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
pub(super) fn measure(judged: &[Judged], claims: Option<&Claims>) -> Measure {
    let mut tally = Tally::default();
    let (mut unseen, mut stopped) = (Share::default(), Share::default());
    for one in judged {
        tally.add(one.content, one.weight, one.tier);
        stopped.add(one.stopped, one.weight);
        if one.content.is_none() {
            unseen.add(one.unseen, one.weight);
        }
    }
    let (claimed_missed, claimed_needless) = match claims {
        Some(claims) => (claims.missed, sum(claims.needless_review, claims.needless_exam)),
        None => by_table(judged),
    };
    Measure {
        missed: tally.missed.estimate(),
        needless_review: tally.needless_review.estimate(),
        needless_exam: tally.needless_exam.estimate(),
        claimed_missed,
        claimed_needless,
        unseen: unseen.estimate(),
        auc: auc(judged),
        ece: ece(judged),
        lane_minutes: lane_minutes(judged),
        stopped_early: stopped.estimate(),
        ppv: tally.ppv.estimate(),
    }
}

/// Adds the rates of mutually exclusive events. Their errors are nearly independent, so the half-widths add in
/// quadrature.
pub(super) fn sum(a: Estimate, b: Estimate) -> Estimate {
    let value = a.value + b.value;
    let root = |x: f64, y: f64| libm::sqrt(x * x + y * y);
    Estimate {
        value,
        low: (value - root(a.value - a.low, b.value - b.low)).max(0.0),
        high: (value + root(a.high - a.value, b.high - b.value)).min(1.0),
    }
}

/// Predicts the miss and false positive rates from the calibrated probabilities, without using the ground truth.
fn by_table(judged: &[Judged]) -> (Estimate, Estimate) {
    let (mut missed, mut needless) = (Share::default(), Share::default());
    for one in judged {
        let p = f64::from(one.ppm) / 1_000_000.0;
        missed.add(one.tier == Tier::Release, one.weight * p);
        needless.add(one.tier != Tier::Release, one.weight * (1.0 - p));
    }
    (missed.estimate(), needless.estimate())
}

fn lane_minutes(judged: &[Judged]) -> LaneMinutes {
    let mut order: Vec<&Judged> = judged.iter().collect();
    order.sort_by(|a, b| a.minutes.total_cmp(&b.minutes));
    let all: f64 = order.iter().map(|one| one.weight).sum();
    let mean = order.iter().map(|one| one.weight * one.minutes).sum::<f64>() / all.max(f64::MIN_POSITIVE);
    let mut so_far = 0.0;
    let p95 = order
        .iter()
        .find(|one| {
            so_far += one.weight;
            so_far >= 0.95 * all
        })
        .map_or(0.0, |one| one.minutes);
    LaneMinutes { mean, p95 }
}
