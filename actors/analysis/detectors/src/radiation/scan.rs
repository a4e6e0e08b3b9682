//! The likelihood ratio of a source that passes at an unknown time with an unknown strength.
//!
//! The count rate is modelled as the expected background times (background multiplier + source strength). The
//! multiplier accounts for changes in the background itself, such as the vehicle blocking (shadowing) part of it.

use std::collections::VecDeque;

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};

use super::{Rate, SummedCounts};
use crate::interpretation::log_sum_exp;

/// Window lengths, in samples.
const WIDTHS: [usize; 3] = [1, 4, 16];
const WIDTH_MAX: usize = 16;
/// Maximum number of background multipliers in a model.
const MULTIPLIERS_MAX: usize = 12;

/// Candidate source strengths, with their priors under the threat and no-threat hypotheses.
#[derive(Debug, Clone)]
pub(super) struct Hypotheses {
    /// One level per background multiplier.
    without_source: Vec<Level>,
    /// Indexed by source strength, then by background multiplier.
    with_source: Vec<Vec<Level>>,
    /// Log prior of each strength, given nuclear material.
    threat_log_priors: Vec<f64>,
    /// Log prior of each strength, given no nuclear material.
    benign_log_priors: Vec<f64>,
    /// Log probability of no detectable emission, given nuclear material.
    log_p_undetectable: f64,
    /// Log probability of no emission, given no nuclear material.
    log_p_no_source: f64,
}

/// One level of counts, as a multiple of the expected background.
#[derive(Debug, Clone, Copy)]
struct Level {
    level: f64,
    /// Natural log of `level`, precomputed because every window uses it.
    log_level: f64,
    /// Log prior of this level's background multiplier.
    log_prior: f64,
}

impl Hypotheses {
    /// Returns the levels without and with a source. `background` holds `(multiplier, log prior)` pairs that model
    /// shadowing, weather and overdispersion. `strengths` are relative to the background.
    fn levels<const N: usize>(background: [(f64, f64); N], strengths: &[f64]) -> (Vec<Level>, Vec<Vec<Level>>) {
        const { assert!(N <= MULTIPLIERS_MAX) };
        let levels_for = |strength: f64| {
            Vec::from(background.map(|(multiplier, log_prior)| {
                let level = multiplier + strength;
                Level {
                    level,
                    log_level: level.ln(),
                    log_prior,
                }
            }))
        };
        (
            levels_for(0.0),
            strengths.iter().map(|strength| levels_for(*strength)).collect(),
        )
    }

    /// Returns the gamma model. About 4 to 5 % of containers alarm a portal, nearly all because of natural
    /// radioactivity. The 1 % for all other benign sources is deliberately generous. Half of all nuclear material is
    /// assumed to be shielded beyond detection.
    pub(super) fn gamma() -> Self {
        const P_NATURAL: f64 = 0.05;
        const P_OTHER_BENIGN: f64 = 0.01;
        const P_UNDETECTABLE: f64 = 0.5;
        let strengths = log_spaced(0.05, 100.0, 24);
        let uniform = 1.0 / strengths.len() as f64;
        // Natural goods rarely more than double the background, so the prior falls off quickly above that.
        let natural = |strength: f64| strength.max(1.0).powi(-2);
        let natural_sum: f64 = strengths.iter().map(|strength| natural(*strength)).sum();
        let harmless = strengths
            .iter()
            .map(|strength| (P_NATURAL * natural(*strength) / natural_sum + P_OTHER_BENIGN * uniform).ln());
        // The multipliers cover a shadow of up to 50 % in steps of 5 %, and a rise of 5 % caused by rain or drift.
        let background = to_log_priors([
            (1.05, 0.04),
            (1.0, 0.20),
            (0.95, 0.12),
            (0.90, 0.10),
            (0.85, 0.09),
            (0.80, 0.09),
            (0.75, 0.08),
            (0.70, 0.08),
            (0.65, 0.07),
            (0.60, 0.06),
            (0.55, 0.04),
            (0.50, 0.03),
        ]);
        let (without_source, with_source) = Self::levels(background, &strengths);
        Self {
            without_source,
            with_source,
            benign_log_priors: harmless.collect(),
            threat_log_priors: vec![((1.0 - P_UNDETECTABLE) * uniform).ln(); strengths.len()],
            log_p_undetectable: f64::ln(P_UNDETECTABLE),
            log_p_no_source: (1.0 - P_NATURAL - P_OTHER_BENIGN).ln(),
        }
    }

    /// Returns the neutron model for a background of `cps`. One container in a thousand is assumed to hold a benign
    /// source (moisture or well-logging gauges). Uranium emits almost no neutrons, so most nuclear material is
    /// undetectable.
    pub(super) fn neutron(cps: f64) -> Self {
        const P_BENIGN: f64 = 0.001;
        const P_UNDETECTABLE: f64 = 0.6;
        let background_cps = cps.max(0.01);
        let strengths: Vec<f64> = log_spaced(0.3, 3_000.0, 20)
            .into_iter()
            .map(|excess| excess / background_cps)
            .collect();
        let uniform = 1.0 / strengths.len() as f64;
        let background = to_log_priors([
            (0.5, 0.03),
            (0.7, 0.10),
            (0.85, 0.20),
            (1.0, 0.34),
            (1.2, 0.18),
            (1.5, 0.09),
            (2.0, 0.045),
            (3.0, 0.015),
        ]);
        let (without_source, with_source) = Self::levels(background, &strengths);
        Self {
            without_source,
            with_source,
            benign_log_priors: vec![(P_BENIGN * uniform).ln(); strengths.len()],
            threat_log_priors: vec![((1.0 - P_UNDETECTABLE) * uniform).ln(); strengths.len()],
            log_p_undetectable: f64::ln(P_UNDETECTABLE),
            log_p_no_source: (1.0 - P_BENIGN).ln(),
        }
    }
}

/// Averages the likelihood ratios of all windows of a pass.
#[derive(Debug, Clone)]
pub(super) struct WindowScan {
    hypotheses: Hypotheses,
    background_rate: Rate,
    /// Relative variance that does not decrease with more counts.
    systematic_variance: f64,
    planned_samples: usize,
    /// Counts and expected counts of the last samples.
    recent: VecDeque<(f64, f64)>,
    samples: usize,
    /// The number of complete windows of each width.
    windows: [usize; WIDTHS.len()],
    /// For each width and strength: the log of the sum of likelihood ratios.
    sums: [Vec<f64>; WIDTHS.len()],
    peak_ratio_and_sample: (f64, usize),
    lowest_ratio: f64,
}

impl WindowScan {
    pub(super) fn new(hypotheses: Hypotheses, background_rate: Rate, planned_samples: usize) -> Self {
        /// Discretisation error. Background multipliers are 5 % apart, and half a step must not look like a source.
        const GRID_ERROR: f64 = 0.02;
        let empty = vec![f64::NEG_INFINITY; hypotheses.with_source.len()];
        Self {
            hypotheses,
            background_rate,
            systematic_variance: background_rate.relative_sigma * background_rate.relative_sigma
                + GRID_ERROR * GRID_ERROR,
            planned_samples,
            recent: VecDeque::with_capacity(WIDTH_MAX),
            samples: 0,
            windows: [0; WIDTHS.len()],
            sums: [empty.clone(), empty.clone(), empty],
            peak_ratio_and_sample: (0.0, 0),
            lowest_ratio: f64::INFINITY,
        }
    }

    /// Adds a sample. A sample with no live time or no detectors contributes no evidence.
    pub(super) fn push(&mut self, totals: &SummedCounts) {
        self.samples += 1;
        let detectors = f64::from(totals.detectors) / f64::from(self.background_rate.detectors.max(1));
        let expected = self.background_rate.cps * detectors * totals.live_us as f64 / 1e6;
        if expected <= 0.0 {
            return;
        }
        if self.recent.len() == WIDTH_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back((totals.counts as f64, expected));
        let ratio = totals.counts as f64 / expected;
        if ratio > self.peak_ratio_and_sample.0 {
            self.peak_ratio_and_sample = (ratio, self.samples);
        }
        for (index, width) in WIDTHS.into_iter().enumerate() {
            if self.recent.len() < width {
                continue;
            }
            let (counts, expected) = self
                .recent
                .iter()
                .rev()
                .take(width)
                .fold((0.0, 0.0), |sum, sample| (sum.0 + sample.0, sum.1 + sample.1));
            self.add_window(index, counts, expected);
        }
    }

    fn add_window(&mut self, index: usize, counts: f64, expected: f64) {
        if index > 0 {
            // Record suppression only if it exceeds the combined uncertainty of this window and the background.
            let background_sigma = self.background_rate.relative_sigma;
            let noise_margin = 3.0 * (background_sigma * background_sigma + 1.0 / expected).sqrt();
            let ratio = counts / expected;
            if 1.0 - ratio > noise_margin {
                self.lowest_ratio = self.lowest_ratio.min(ratio);
            }
        }
        // Quasi-Poisson likelihood: discount the counts by the systematic variance, so that a 2 % drift over ten
        // minutes does not become overwhelming evidence.
        let discount = 1.0 / (1.0 + self.systematic_variance * counts.max(expected));
        let likelihood = |levels: &[Level]| {
            let mut terms = [0.0; MULTIPLIERS_MAX];
            for (
                term,
                Level {
                    level,
                    log_level,
                    log_prior,
                },
            ) in terms.iter_mut().zip(levels)
            {
                *term = log_prior + discount * (counts * log_level - expected * level);
            }
            log_sum_exp(&terms[..levels.len()])
        };
        let without_source = likelihood(&self.hypotheses.without_source);
        self.windows[index] += 1;
        for (sum, levels) in self.sums[index].iter_mut().zip(&self.hypotheses.with_source) {
            *sum = log_sum_exp(&[*sum, likelihood(levels) - without_source]);
        }
    }

    /// Returns, for each strength, the log of the likelihood ratio averaged over widths and windows. Windows whose
    /// samples have not arrived yet have a ratio of 1.
    fn average_log_ratios(&self) -> impl Iterator<Item = f64> + '_ {
        let samples = self.planned_samples.max(self.samples);
        (0..self.hypotheses.with_source.len()).map(move |strength| {
            let mut terms = [f64::NEG_INFINITY; WIDTHS.len()];
            let mut widths = 0_u32;
            for (index, width) in WIDTHS.into_iter().enumerate() {
                // A pass too short for a window of this width will never have one.
                let Some(last_start) = samples.checked_sub(width) else {
                    continue;
                };
                let completed_windows = self.windows[index];
                let total = (last_start + 1).max(completed_windows);
                let log_remaining = ((total - completed_windows) as f64).ln();
                terms[index] = log_sum_exp(&[self.sums[index][strength], log_remaining]) - (total as f64).ln();
                widths += 1;
            }
            if widths == 0 {
                0.0
            } else {
                log_sum_exp(&terms) - f64::from(widths).ln()
            }
        })
    }

    /// Natural log of the likelihood ratio of nuclear material against none.
    pub(super) fn log_ratio(&self) -> f64 {
        let hypotheses = &self.hypotheses;
        let mut threat = vec![hypotheses.log_p_undetectable];
        let mut harmless = vec![hypotheses.log_p_no_source];
        for (index, average) in self.average_log_ratios().enumerate() {
            threat.push(hypotheses.threat_log_priors[index] + average);
            harmless.push(hypotheses.benign_log_priors[index] + average);
        }
        log_sum_exp(&threat) - log_sum_exp(&harmless)
    }

    /// Returns the natural log-likelihood ratio of any source, benign or not, against none.
    pub(super) fn any_source_log_ratio(&self) -> f64 {
        let averages: Vec<f64> = self.average_log_ratios().collect();
        log_sum_exp(&averages) - (averages.len() as f64).ln()
    }

    /// Describes the sample with the highest rate, for a finding.
    pub(super) fn describe_peak(&self) -> Detail {
        let (ratio, sample) = self.peak_ratio_and_sample;
        detail!(
            "radiation-peak",
            ratio = Value::fixed(ratio, 1),
            sample = Value::number(sample)
        )
    }

    /// Returns the lowest rate in a multi-sample window as a fraction of the background, if it is significantly
    /// suppressed.
    pub(super) fn suppression(&self) -> Option<f64> {
        (self.lowest_ratio < 0.9).then_some(self.lowest_ratio)
    }
}

fn log_spaced(low: f64, high: f64, count: usize) -> Vec<f64> {
    let step = (high / low).ln() / (count - 1) as f64;
    (0..count).map(|index| low * (step * index as f64).exp()).collect()
}

fn to_log_priors<const N: usize>(weights: [(f64, f64); N]) -> [(f64, f64); N] {
    let sum: f64 = weights.iter().map(|(_, weight)| weight).sum();
    weights.map(|(value, weight)| (value, (weight / sum).ln()))
}
