//! Fits the baselines of the CUSUM (cumulative sum) control charts with which a policy detects drift. Uses the same
//! held-out samples as the estimate of the policy's error rates.
//!
//! A weight chart monitors one sensor, or the manifests. For each piece of evidence, it sums the weights of all threat
//! families and clips the sum to three robust standard deviations from the median. The chart needs the mean and
//! standard deviation of the clipped sums, and a CUSUM allowance, which the policy calls `toll`. The allowance is
//! `ln E[e^(s*x)]`, where x is the standardised sum and s is the shift to detect. It is computed from the empirical
//! distribution of the sums, so the false alarm rate is met whatever the shape of that distribution.
//!
//! The mean has a standard error of 1 / sqrt(n) standard deviations. Two standard errors times the shift are added to
//! the allowance, so that sampling error is not mistaken for drift. For the same reason, a rate chart, which monitors
//! how often an outcome such as a hold occurs, uses the upper bound of the 95 % confidence interval as its baseline.

use portcullis_domain::drift::{DriftObservation, charted_weight};
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::fusion::Verdict;
use portcullis_domain::policy::{DriftBaseline, Policy, Share, ShareBaseline, Tier, WEIGHT_SUM_LIMIT, WeightBaseline};

use super::scoring::{ScreeningResult, screen_sample};
use super::{LabelledSample, LearnOptions};
use crate::estimate;

/// The mean shift to detect, in standard deviations. A shift of 0.25 raises a 5 % tail to 8 % (provisional value).
const TARGET_SHIFT: f64 = 0.25;
/// The relative increase in a rate to detect (provisional value).
const TARGET_RATE_FACTOR: f64 = 1.5;
/// The increase to detect in the rate of suspected shielding. The rate is so low that a smaller increase would be
/// detected too late (provisional value).
const SHIELDING_RATE_FACTOR: f64 = 2.0;
/// Sums are clipped to this many robust standard deviations from the median, so that a few threats do not look like
/// drift.
const CLIP_DEVIATIONS: f64 = 3.0;
/// Number of standard errors of the mean added to the CUSUM allowance.
const ALLOWED_STANDARD_ERRORS: f64 = 2.0;
/// Minimum effective sample size for a weight chart's baseline.
const SAMPLES_MIN: f64 = 100.0;
const MILLION: f64 = 1_000_000.0;

/// One container's screening result and sample weight.
struct ChartInput<'a> {
    weight: f64,
    result: ScreeningResult<'a>,
}

/// Fits the drift charts of an otherwise final policy. Omits a modality or rate that has too few samples or never
/// varies.
pub(super) fn fit(policy: &Policy, samples: &[&LabelledSample], options: &LearnOptions) -> DriftBaseline {
    let inputs: Vec<ChartInput<'_>> = samples
        .iter()
        .map(|sample| ChartInput {
            weight: sample.weight,
            result: screen_sample(policy, sample),
        })
        .collect();
    let weights: Vec<WeightBaseline> = Modality::ALL
        .into_iter()
        .filter_map(|modality| weight_baseline(modality, &inputs))
        .collect();
    let rates: Vec<ShareBaseline> = Share::ALL
        .into_iter()
        .filter_map(|category| rate_baseline(category, &inputs))
        .collect();
    // Each screened container updates two charts (rise and fall) per device that measured it, and one chart per rate.
    // Scaling the alarm limit by this count gives the target false alarm rate across all charts, regardless of the
    // number of lanes.
    let chart_count = 2 * weights.len() + rates.len();
    DriftBaseline {
        shift_permille: (TARGET_SHIFT * 1000.0) as u32,
        limit: (libm::log(chart_count.max(1) as f64 * options.false_alarm_every) * MILLION).ceil() as u32,
        weights,
        shares: rates,
        device_tier: Tier::Review,
        port_tier: Tier::Review,
    }
}

fn weight_baseline(modality: Modality, inputs: &[ChartInput<'_>]) -> Option<WeightBaseline> {
    let mut sums: Vec<(f64, f64)> = Vec::new();
    for input in inputs {
        let ScreeningResult { verdict, evidence, .. } = &input.result;
        let evidence = evidence.iter().filter(|evidence| evidence.modality == modality);
        sums.extend(
            evidence.filter_map(|evidence| Some((f64::from(charted_weight(evidence, verdict)?), input.weight))),
        );
    }
    let total_weight: f64 = sums.iter().map(|(_, weight)| weight).sum();
    let squares: f64 = sums.iter().map(|(_, weight)| weight * weight).sum();
    // Kish's effective sample size.
    let n = total_weight * total_weight / squares.max(f64::MIN_POSITIVE);
    if n < SAMPLES_MIN {
        return None;
    }
    sums.sort_by(|a, b| a.0.total_cmp(&b.0));
    let quantile = |share: f64| {
        let mut cumulative_weight = 0.0;
        sums.iter()
            .find(|(_, weight)| {
                cumulative_weight += weight;
                cumulative_weight >= share * total_weight
            })
            .map_or(0.0, |(sum, _)| *sum)
    };
    let (median, robust_deviation) = (quantile(0.5), ((quantile(0.84) - quantile(0.16)) / 2.0).max(1.0));
    let limit = f64::from(WEIGHT_SUM_LIMIT);
    let (low, high) = (
        (median - CLIP_DEVIATIONS * robust_deviation).floor().max(-limit),
        (median + CLIP_DEVIATIONS * robust_deviation).ceil().min(limit),
    );
    let mean_of = |transform: &dyn Fn(f64) -> f64| {
        sums.iter()
            .map(|(sum, weight)| weight * transform(sum.clamp(low, high)))
            .sum::<f64>()
            / total_weight
    };
    // The ledger stores integers, so compute the allowances from the rounded mean and standard deviation.
    let mean = mean_of(&|sum| sum).round();
    let deviation = libm::sqrt(mean_of(&|sum| (sum - mean) * (sum - mean))).round();
    if deviation < 1.0 {
        return None;
    }
    let allowance = |sign: f64| {
        let exponential_moment = mean_of(&|sum| libm::exp(sign * TARGET_SHIFT * (sum - mean) / deviation));
        ((libm::log(exponential_moment) + ALLOWED_STANDARD_ERRORS * TARGET_SHIFT / libm::sqrt(n)) * MILLION)
            .ceil()
            .max(1.0) as u32
    };
    Some(WeightBaseline {
        modality,
        low: low as i32,
        high: high as i32,
        mean: mean as i32,
        deviation: deviation as u32,
        rise_toll: allowance(1.0),
        fall_toll: allowance(-1.0),
    })
}

fn rate_baseline(category: Share, inputs: &[ChartInput<'_>]) -> Option<ShareBaseline> {
    let mut tally = estimate::Proportion::default();
    for input in inputs {
        let ScreeningResult { verdict, evidence, .. } = &input.result;
        tally.add(category.includes(evidence, verdict), input.weight);
    }
    let ppm = (tally.estimate().high * MILLION).ceil();
    if !(1.0..MILLION).contains(&ppm) {
        return None;
    }
    let p = ppm / MILLION;
    // The drifted rate is capped halfway between the baseline and 100 %.
    let factor = match category {
        // `Unseen` counts containers whose required evidence was missing, inconclusive or stale.
        Share::Held | Share::Examined | Share::Unseen => TARGET_RATE_FACTOR,
        Share::Hiding => SHIELDING_RATE_FACTOR,
    };
    let drifted = (p * factor).min((1.0 + p) / 2.0);
    let increment = libm::log(drifted / p);
    let allowance = libm::log((1.0 - p) / (1.0 - drifted));
    Some(ShareBaseline {
        share: category,
        ppm: ppm as u32,
        hit: (increment * MILLION).floor() as u32,
        toll: (allowance * MILLION).ceil() as u32,
    })
}

/// Converts a screened sample to the input of a cluster's drift charts.
pub(crate) fn drift_observation<'a>(
    sample: &LabelledSample,
    evidence: &'a [&'a Evidence],
    verdict: &'a Verdict,
) -> DriftObservation<'a> {
    DriftObservation {
        inspection: portcullis_domain::id::InspectionNo(0),
        lane: None,
        at: sample.at,
        evidence,
        verdict,
    }
}

/// Returns the mean number of containers between false alarms, across all charts, that `baseline` is configured for.
pub(crate) fn false_alarm_interval(baseline: &DriftBaseline) -> f64 {
    let chart_count = 2 * baseline.weights.len() + baseline.shares.len();
    libm::exp(f64::from(baseline.limit) / MILLION) / chart_count.max(1) as f64
}
