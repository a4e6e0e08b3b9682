//! Shortlists templates (expected nuclide spectra) for a full fit. Each template gets a score test: the slope and
//! curvature of the log-likelihood at the current fit estimate how much adding the template would improve it.

use super::fit::{Fit, Observation};
use super::grid::cumulative_sums;
use super::model::{SCALE_DEVIATION, SCALE_MIN};
use super::nuclides::Nuclide;
use super::templates::Peaks;
use crate::linear_algebra::weighted_dot;

/// The background scale is the factor by which the fit multiplies the expected background. If the scale is already near
/// 1, screening uses this narrow prior standard deviation, which limits how far the scale can rise.
const SCALE_RISE_DEVIATION: f64 = 0.03;
/// The number of iterations in a `RigidFit`.
const RIGID_FIT_ITERATIONS: usize = 3;

/// A template that may explain the residuals.
#[derive(Debug, Clone, Copy)]
pub(super) struct Candidate {
    pub(super) template: usize,
    /// Initial counts for the full fit.
    pub(super) counts: f64,
    /// Approximate log-likelihood improvement from the whole template.
    pub(super) shape_score: f64,
    /// Approximate log-likelihood improvement from the peaks alone, ignoring the continuum.
    pub(super) peaks_score: f64,
}

/// The residuals of a fit, weighted by the inverse variance of each bin.
pub(super) struct Residuals<'o> {
    observation: &'o Observation<'o>,
    background_scale: f64,
    counts: Vec<f64>,
    /// The residual counts minus their local mean.
    peaks: Vec<f64>,
    weights: Vec<f64>,
}

impl<'o> Residuals<'o> {
    pub(super) fn new(observation: &'o Observation<'o>, fit: &Fit) -> Self {
        // Undo any increase of the background scale, which may have absorbed a source.
        let background_scale = fit.scale.min(1.0);
        let model = fit.expected.iter().zip(&observation.model.background);
        let expected =
            model.map(|(expected, background)| (expected - (fit.scale - background_scale) * background).max(1e-3));
        let residual = |((counts, bin_weight), expected): ((&f64, &f64), f64)| {
            let difference = counts - expected;
            // Weights that followed the random noise in the counts would bias a sparse spectrum. The variance is
            // therefore the expected counts, and only grows if the excess is too large to be noise.
            let beyond_noise = (difference - 2.0 * libm::sqrt(expected) - 1.0).max(0.0);
            (difference, bin_weight / (expected + beyond_noise / 3.0))
        };
        let bins = observation.counts.iter().zip(&observation.bin_weights).zip(expected);
        let (counts, weights): (Vec<f64>, Vec<f64>) = bins.map(residual).unzip();
        Self {
            peaks: high_pass(observation, &counts),
            observation,
            background_scale,
            counts,
            weights,
        }
    }

    /// Scores every template of the allowed nuclides.
    pub(super) fn candidates(&self, allowed: impl Fn(&Nuclide) -> bool) -> Vec<Candidate> {
        let (templates, gain) = (self.observation.templates(), self.observation.model.calibration.gain);
        let [counts, peaks, weights, background] = [
            &self.counts,
            &self.peaks,
            &self.weights,
            &self.observation.model.background,
        ]
        .map(|values| self.gain_corrected(values, gain));
        // A change of the background scale can explain some of the same counts as a template. The scores allow for such
        // a change, as far as the scale's prior permits.
        let deviation = if self.background_scale < 1.0 - SCALE_RISE_DEVIATION {
            SCALE_DEVIATION
        } else {
            SCALE_RISE_DEVIATION
        };
        let scale_curvature = weighted_dot(&weights, &background, &background) + 1.0 / (deviation * deviation);
        let scale_slope = weighted_dot(&weights, &background, &counts);
        let candidate = |template: usize| {
            let bins = templates.support(template);
            let shape = &templates.shape(template)[bins.clone()];
            let dot_shape = |values: &[f64]| weighted_dot(&weights[bins.clone()], shape, &values[bins.clone()]);
            let cross_term = dot_shape(&background);
            let slope = dot_shape(&counts) - cross_term * scale_slope / scale_curvature;
            let curvature = dot_shape(templates.shape(template)) - cross_term * cross_term / scale_curvature;
            let (shape_score, shape_counts) = score(slope, curvature);
            let (peaks_score, peaks_counts) = score_peaks(&templates.peaks()[template], &peaks, &weights);
            Candidate {
                template,
                counts: if shape_score >= peaks_score {
                    shape_counts
                } else {
                    peaks_counts
                },
                shape_score,
                peaks_score,
            }
        };
        let all = templates.templates.iter().enumerate();
        all.filter(|(_, template)| allowed(template.nuclide))
            .map(|(index, _)| candidate(index))
            .collect()
    }

    /// Recomputes the shape scores with a Poisson fit of only the source counts and background scale. The score test is
    /// a quadratic approximation, which is poor for sources much stronger than the background.
    pub(super) fn rescore(&self, candidates: &mut [Candidate]) {
        let observation = self.observation;
        let gain = observation.model.calibration.gain;
        let [counts, bin_weights, background] = [
            &observation.counts,
            &observation.bin_weights,
            &observation.model.background,
        ]
        .map(|values| self.gain_corrected(values, gain));
        let mut rigid = RigidFit::new(&counts, &bin_weights, &background);
        let baseline_misfit = rigid.misfit(&background, self.background_scale, 0.0);
        let excess = counts
            .iter()
            .zip(&background)
            .map(|(counts, background)| counts - self.background_scale * background)
            .sum::<f64>();
        for candidate in candidates {
            let shape = observation.templates().shape(candidate.template);
            let (misfit, counts) = rigid.fit(shape, self.background_scale, candidate.counts.max(excess));
            candidate.shape_score = baseline_misfit - misfit;
            candidate.counts = counts;
        }
    }

    /// Returns whether any bin is more than two standard deviations above its local mean.
    pub(super) fn has_peaks(&self) -> bool {
        let mut bins = self.peaks.iter().zip(&self.weights);
        bins.any(|(peak, weight)| peak * libm::sqrt(*weight) > 2.0)
    }

    /// Returns the highest peak score of any template at `gain`, as an approximate log-likelihood improvement.
    pub(super) fn best_peak_score(&self, gain: f64) -> f64 {
        let [peaks, weights] = [&self.peaks, &self.weights].map(|values| self.gain_corrected(values, gain));
        let templates = self.observation.templates().peaks().iter();
        templates
            .map(|template| score_peaks(template, &peaks, &weights).0)
            .fold(0.0, f64::max)
    }

    /// Corrects `values` for `gain` by interpolating at each bin's apparent energy.
    fn gain_corrected(&self, values: &[f64], gain: f64) -> Vec<f64> {
        let grid = &self.observation.templates().grid;
        let interpolate = |kev: f64| {
            let position = (grid.position(kev * gain) - 0.5).max(0.0);
            let (bin, fraction) = (position as usize, position.fract());
            let value = |bin: usize| values.get(bin).copied().unwrap_or(0.0);
            (1.0 - fraction) * value(bin) + fraction * value(bin + 1)
        };
        grid.centres_kev().map(interpolate).collect()
    }
}

/// Fits one template plus the background by iteratively reweighted least squares. The fit is rigid in that only the two
/// amplitudes vary: it has no nuisance parameters, such as gain or resolution, that could change the shapes.
struct RigidFit<'r> {
    counts: &'r [f64],
    bin_weights: &'r [f64],
    background: &'r [f64],
    residuals: Vec<f64>,
    weights: Vec<f64>,
}

impl<'r> RigidFit<'r> {
    fn new(counts: &'r [f64], bin_weights: &'r [f64], background: &'r [f64]) -> Self {
        Self {
            counts,
            bin_weights,
            background,
            residuals: vec![0.0; counts.len()],
            weights: vec![0.0; counts.len()],
        }
    }

    /// Updates the residuals and weights. `variance` maps a bin's expected and observed counts to its variance.
    fn reweight(&mut self, shape: &[f64], scale: f64, source_counts: f64, variance: impl Fn(f64, f64) -> f64) {
        let bins = self.counts.iter().zip(self.bin_weights).zip(self.background).zip(shape);
        for ((((counts, bin_weight), background), shape), (residual, weight)) in
            bins.zip(self.residuals.iter_mut().zip(&mut self.weights))
        {
            let expected = scale * background + source_counts * shape;
            *residual = counts - expected;
            *weight = bin_weight / (variance(expected, *counts) + 1e-3);
        }
    }

    /// Returns half the deviance, approximated to third order.
    fn misfit(&mut self, shape: &[f64], scale: f64, source_counts: f64) -> f64 {
        self.reweight(shape, scale, source_counts, |expected, counts| {
            (2.0 * expected + counts) / 3.0
        });
        0.5 * weighted_dot(&self.weights, &self.residuals, &self.residuals)
    }

    /// Fits `shape` and returns the misfit and the fitted source counts.
    fn fit(&mut self, shape: &[f64], mut scale: f64, mut source_counts: f64) -> (f64, f64) {
        for _ in 0..RIGID_FIT_ITERATIONS {
            self.reweight(shape, scale, source_counts, |expected, _| expected);
            let dot = |a: &[f64], b: &[f64]| weighted_dot(&self.weights, a, b);
            let (curvature, cross_term) = (dot(shape, shape).max(f64::MIN_POSITIVE), dot(shape, self.background));
            let slope = dot(shape, &self.residuals);
            let prior = 1.0 / (SCALE_DEVIATION * SCALE_DEVIATION);
            let scale_slope =
                dot(self.background, &self.residuals) - cross_term * slope / curvature - prior * (scale - 1.0);
            let scale_curvature = dot(self.background, self.background) - cross_term * cross_term / curvature + prior;
            let next_scale = (scale + scale_slope / scale_curvature).clamp(SCALE_MIN, 1.0);
            source_counts =
                (source_counts + (slope - cross_term * (next_scale - scale)) / curvature).max(0.2 * source_counts);
            scale = next_scale;
        }
        (self.misfit(shape, scale, source_counts), source_counts)
    }
}

/// Returns the highest-scoring candidate of each nuclide, best first.
pub(super) fn best_per_nuclide(
    observation: &Observation<'_>,
    candidates: &[Candidate],
    score: impl Fn(&Candidate) -> f64,
) -> Vec<Candidate> {
    let name = |candidate: &Candidate| {
        observation
            .templates()
            .nuclide(candidate.template)
            .map(|nuclide| nuclide.name)
    };
    let nuclides = candidates.chunk_by(|a, b| name(a) == name(b));
    let best = nuclides.filter_map(|templates| templates.iter().max_by(|a, b| score(a).total_cmp(&score(b))));
    let mut best: Vec<Candidate> = best.copied().collect();
    best.sort_by(|a, b| score(b).total_cmp(&score(a)));
    best
}

/// Subtracts a moving average that spans a few peak widths.
fn high_pass(observation: &Observation<'_>, values: &[f64]) -> Vec<f64> {
    let (prefix_sums, bins) = (cumulative_sums(values), &observation.bins);
    let radius = 2 * observation.peak_bins();
    let subtract_mean = |(bin, value): (usize, &f64)| {
        let (from, to) = (
            bin.saturating_sub(radius).max(bins.start),
            (bin + radius + 1).min(bins.end),
        );
        if bins.contains(&bin) {
            value - (prefix_sums[to] - prefix_sums[from]) / (to - from) as f64
        } else {
            0.0
        }
    };
    values.iter().enumerate().map(subtract_mean).collect()
}

fn score_peaks(peaks: &Peaks, residuals: &[f64], weights: &[f64]) -> (f64, f64) {
    let (mut slope, mut curvature) = (0.0, 0.0);
    for (bin, share) in &peaks.bins {
        slope += weights[*bin] * share * residuals[*bin];
        curvature += weights[*bin] * share * share;
    }
    score(slope, curvature)
}

/// Maximises a quadratic log-likelihood over non-negative source counts. Returns the improvement and those counts.
fn score(slope: f64, curvature: f64) -> (f64, f64) {
    if slope > 0.0 && curvature > 0.0 {
        (0.5 * slope * slope / curvature, slope / curvature)
    } else {
        (0.0, 0.0)
    }
}
