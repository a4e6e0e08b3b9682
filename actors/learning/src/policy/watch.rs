//! Fits the baselines of a policy's CUSUM drift charts, on the held-out samples that also estimate its claimed rates.
//!
//! A weight chart tracks the sum of each evidence item's weights, clipped to three robust standard deviations from the
//! median. It needs the mean and standard deviation of the clipped sums, and a CUSUM allowance (`toll`) of ln E[e^(s
//! x)], where x is the standardised sum and s is the shift to detect. The allowance is computed from the empirical
//! distribution, so the false alarm rate holds whatever its shape.
//!
//! The mean has a standard error of 1 / sqrt(n) standard deviations. Two standard errors times the shift are added to
//! the allowance, so that sampling error is not mistaken for drift. For the same reason, rate charts use the upper
//! bound of the 95 % confidence interval as their baseline.

use portcullis_domain::drift::{Observed, weight};
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::fusion::Verdict;
use portcullis_domain::policy::{Policy, SUM_LIMIT, Share, ShareReference, Tier, Watch, WeightReference};

use super::scoring::{Looked, look};
use super::{Labelled, LearnOptions};
use crate::estimate;

/// The mean shift to detect, in standard deviations. A shift of 0.25 raises a 5 % tail to 8 % (provisional value).
const SHIFT: f64 = 0.25;
/// The relative increase in a rate to detect (provisional value).
const FACTOR: f64 = 1.5;
/// The increase to detect in the rate of suspected concealment. The rate is so low that a smaller increase would be
/// detected too late (provisional value).
const HIDING_FACTOR: f64 = 2.0;
/// Sums are clipped to this many robust standard deviations from the median, so that a few threats do not look like
/// drift.
const CUT: f64 = 3.0;
/// Number of standard errors of the mean added to the CUSUM allowance.
const ERRORS: f64 = 2.0;
/// Minimum effective sample size for a weight chart's baseline.
const SAMPLES_MIN: f64 = 100.0;
const MICRO: f64 = 1_000_000.0;

/// One container's screening result and sample weight.
struct ChartInput<'a> {
    weight: f64,
    looked: Looked<'a>,
}

/// Fits the drift charts of an otherwise final policy. Omits a modality or rate that has too few samples or never
/// varies.
pub(super) fn watch(policy: &Policy, samples: &[&Labelled], options: &LearnOptions) -> Watch {
    let seen: Vec<ChartInput<'_>> = samples
        .iter()
        .map(|sample| ChartInput {
            weight: sample.weight,
            looked: look(policy, sample),
        })
        .collect();
    let weights: Vec<WeightReference> = Modality::ALL
        .into_iter()
        .filter_map(|modality| weights_of(modality, &seen))
        .collect();
    let shares: Vec<ShareReference> = Share::ALL
        .into_iter()
        .filter_map(|share| share_of(share, &seen))
        .collect();
    // Each conclusion updates two charts per device that measured the container, and one chart per rate. Scaling the
    // limit by this count gives the target false alarm rate across all charts, regardless of the number of lanes.
    let charts = 2 * weights.len() + shares.len();
    Watch {
        shift_permille: (SHIFT * 1000.0) as u32,
        limit: (libm::log(charts.max(1) as f64 * options.false_alarm_every) * MICRO).ceil() as u32,
        weights,
        shares,
        device_tier: Tier::Review,
        port_tier: Tier::Review,
    }
}

fn weights_of(modality: Modality, seen: &[ChartInput<'_>]) -> Option<WeightReference> {
    let mut sums: Vec<(f64, f64)> = Vec::new();
    for one in seen {
        let Looked { verdict, evidence, .. } = &one.looked;
        let evidence = evidence.iter().filter(|evidence| evidence.modality == modality);
        sums.extend(evidence.filter_map(|evidence| Some((f64::from(weight(evidence, verdict)?), one.weight))));
    }
    let all: f64 = sums.iter().map(|(_, weight)| weight).sum();
    let squares: f64 = sums.iter().map(|(_, weight)| weight * weight).sum();
    // Kish's effective sample size.
    let n = all * all / squares.max(f64::MIN_POSITIVE);
    if n < SAMPLES_MIN {
        return None;
    }
    sums.sort_by(|a, b| a.0.total_cmp(&b.0));
    let at = |share: f64| {
        let mut below = 0.0;
        sums.iter()
            .find(|(_, weight)| {
                below += weight;
                below >= share * all
            })
            .map_or(0.0, |(sum, _)| *sum)
    };
    let (middle, width) = (at(0.5), ((at(0.84) - at(0.16)) / 2.0).max(1.0));
    let limit = f64::from(SUM_LIMIT);
    let (low, high) = (
        (middle - CUT * width).floor().max(-limit),
        (middle + CUT * width).ceil().min(limit),
    );
    let mean_of = |of: &dyn Fn(f64) -> f64| {
        sums.iter()
            .map(|(sum, weight)| weight * of(sum.clamp(low, high)))
            .sum::<f64>()
            / all
    };
    // The ledger stores integers, so compute the allowances from the rounded mean and standard deviation.
    let mean = mean_of(&|sum| sum).round();
    let deviation = libm::sqrt(mean_of(&|sum| (sum - mean) * (sum - mean))).round();
    if deviation < 1.0 {
        return None;
    }
    let toll = |sign: f64| {
        let tilted = mean_of(&|sum| libm::exp(sign * SHIFT * (sum - mean) / deviation));
        ((libm::log(tilted) + ERRORS * SHIFT / libm::sqrt(n)) * MICRO)
            .ceil()
            .max(1.0) as u32
    };
    Some(WeightReference {
        modality,
        low: low as i32,
        high: high as i32,
        mean: mean as i32,
        deviation: deviation as u32,
        rise_toll: toll(1.0),
        fall_toll: toll(-1.0),
    })
}

fn share_of(share: Share, seen: &[ChartInput<'_>]) -> Option<ShareReference> {
    let mut tally = estimate::Share::default();
    for one in seen {
        let Looked { verdict, evidence, .. } = &one.looked;
        tally.add(share.counts(evidence, verdict), one.weight);
    }
    let ppm = (tally.estimate().high * MICRO).ceil();
    if !(1.0..MICRO).contains(&ppm) {
        return None;
    }
    let p = ppm / MICRO;
    // The drifted rate is capped halfway between the baseline and 100 %.
    let factor = match share {
        Share::Held | Share::Examined | Share::Unseen => FACTOR,
        Share::Hiding => HIDING_FACTOR,
    };
    let grown = (p * factor).min((1.0 + p) / 2.0);
    let hit = libm::log(grown / p);
    let toll = libm::log((1.0 - p) / (1.0 - grown));
    Some(ShareReference {
        share,
        ppm: ppm as u32,
        hit: (hit * MICRO).floor() as u32,
        toll: (toll * MICRO).ceil() as u32,
    })
}

/// Converts a screened sample to the input of a cluster's drift charts.
pub(crate) fn observed<'a>(sample: &Labelled, evidence: &'a [&'a Evidence], verdict: &'a Verdict) -> Observed<'a> {
    Observed {
        inspection: portcullis_domain::id::InspectionNo(0),
        lane: None,
        at: sample.at,
        evidence,
        verdict,
    }
}

/// Returns the mean number of containers between false alarms, across all charts, that `watch` is configured for.
pub(crate) fn false_alarm_every(watch: &Watch) -> f64 {
    let charts = 2 * watch.weights.len() + watch.shares.len();
    libm::exp(f64::from(watch.limit) / MICRO) / charts.max(1) as f64
}
