//! The forward model of the spectral fit: predicts counts and their derivatives with respect to the parameters.
//!
//! Computed templates have errors that are correlated across neighbouring bins: crystal size, shielding thickness,
//! scatter from the surroundings, gain and resolution all differ in practice. Each is a nuisance parameter with a
//! normal prior. In a short measurement they stay near their priors. In a long one they absorb mismatches that would
//! otherwise be fitted with a spurious nuclide.
//!
//! Every parameter is in units of its prior's standard deviation, so all priors have unit variance. The constants from
//! `SCALE` to `FIRST_AMOUNT_INDEX` are indices into the parameter vector.

use std::ops::Range;

use super::grid::Grid;
use super::peak;
use super::response::{Detector, KNOT_INTERVALS};
use super::templates::Templates;

/// The background multiplier minus 1.
pub(super) const SCALE: usize = 0;
/// The vehicle's extra suppression of low-energy background relative to high-energy background.
const TILT: usize = 1;
/// The gain drift of the background that remains after gain tracking.
const DRIFT: usize = 2;
/// Broadening of the background's peaks, caused by remaining gain differences between panels.
const BLUR: usize = 3;
/// Shifts the sources' peaks in proportion to their energy.
const GAIN: usize = 4;
/// Shifts the sources' peaks by a constant energy.
const OFFSET: usize = 5;
/// Log of a factor on the width of the sources' peaks.
const WIDTH: usize = 6;
/// How the log of that width factor changes with log energy.
const WIDTH_SLOPE: usize = 7;
/// Log of a smooth correction factor on all source counts. The factor is interpolated between a few fixed energies
/// (knots), and has one parameter per knot.
const EFFICIENCY: usize = 8;
/// Like `EFFICIENCY`, but applied only to the continuum.
const SCATTER: usize = EFFICIENCY + KNOTS;
/// The start of the amount parameters, one per source. An amount is the log of the source's counts.
pub(super) const FIRST_AMOUNT_INDEX: usize = SCATTER + KNOTS;
/// The number of parameters in a background-only fit.
pub(super) const BACKGROUND_PARAMETERS: usize = GAIN;
/// The index of the first knot of each smooth factor.
pub(super) const SMOOTH_FACTOR_STARTS: [usize; 2] = [EFFICIENCY, SCATTER];
/// The number of knots per smooth factor.
pub(super) const KNOTS: usize = KNOT_INTERVALS + 1;

/// Prior standard deviation of the background multiplier. A vehicle suppresses the background by 20 to 50 %
/// (PNNL-14363, and one day's portal log), but the portal may also be empty.
pub(super) const SCALE_DEVIATION: f64 = 0.3;
/// The smallest background multiplier. A lower value means a dead detector rather than a truck.
pub(super) const SCALE_MIN: f64 = 0.2;
/// Prior standard deviation of the tilt across the spectrum, as a fraction of the background suppression.
const TILT_DEVIATION: f64 = 0.25;
/// Added to the suppression to allow some tilt in an empty portal, since weather also changes the background.
const MIN_SUPPRESSION: f64 = 0.03;
/// Prior standard deviation of the gain: a constant plus a fraction of the relative peak width at 662 keV.
const GAIN_DEVIATION: (f64, f64) = (0.001, 0.12);
/// Prior standard deviation of the offset in keV: a constant plus a fraction of the peak width at 662 keV.
/// Scintillators are non-linear at low energies.
const OFFSET_DEVIATION: (f64, f64) = (0.2, 0.04);
/// Prior standard deviation of the log peak width, if the detector type was declared.
const WIDTH_DEVIATION: f64 = 0.2;
/// Prior standard deviation of the log peak width, if the detector type had to be inferred.
const WIDTH_DEVIATION_ASSUMED: f64 = 0.45;
/// Prior standard deviation of the slope of the log peak width against log energy.
const WIDTH_SLOPE_DEVIATION: f64 = 0.1;
/// The minimum standard deviation of a peak, in bins.
const MIN_SIGMA_BINS: f64 = 0.15;
/// For the `EFFICIENCY` factor: the standard deviation of its log, and the correlation of neighbouring knots.
const EFFICIENCY_PRIOR: (f64, f64) = (0.25, 0.95);
/// For the `SCATTER` factor: the standard deviation of its log, and the correlation of neighbouring knots.
const SCATTER_PRIOR: (f64, f64) = (0.45, 0.92);
/// Prior standard deviation of a source's log counts. Covers everything from a trace to nearly all counts.
pub(super) const AMOUNT_DEVIATION: f64 = 2.5;
/// Lower bound on the expected counts in a bin.
const MIN_EXPECTED_COUNTS: f64 = 1e-6;

/// The detector properties that are known before the fit.
#[derive(Debug, Clone, Copy)]
pub(super) struct Calibration {
    /// The detector, with its declared resolution.
    pub(super) detector: Detector,
    /// Whether the detector type was declared rather than inferred.
    pub(super) declared: bool,
    /// The ratio of a line's apparent energy to its true energy.
    pub(super) gain: f64,
    /// Channel width in keV.
    pub(super) channel_kev: f64,
}

impl Calibration {
    /// Returns the calibration of a declared detector with unit gain and negligible channel width.
    pub(super) fn nominal(detector: Detector) -> Self {
        Self {
            detector,
            declared: true,
            gain: 1.0,
            channel_kev: 0.0,
        }
    }

    /// Returns the peak width in bins, rounded up. It is roughly independent of energy.
    pub(super) fn peak_bins(&self, grid: &Grid) -> usize {
        let bins = (self.detector.fwhm_662_kev / grid.width_kev(662.0)).max(self.channel_kev / grid.width_kev(186.0));
        (bins as usize).clamp(1, grid.bins()) + 1
    }

    /// Returns the standard deviation of the gain after tracking, which is a fraction of the peak width.
    pub(super) fn gain_deviation(&self) -> f64 {
        GAIN_DEVIATION.0 + GAIN_DEVIATION.1 * self.detector.fwhm_662_kev / 662.0
    }
}

/// Predicts the spectrum of a set of sources for a given background and detector.
#[derive(Debug, Clone)]
pub(super) struct Model<'t> {
    pub(super) templates: &'t Templates,
    pub(super) calibration: Calibration,
    /// Background counts in an empty portal.
    pub(super) background: Vec<f64>,
    /// Derivatives of the background with respect to `TILT`, `DRIFT` and `BLUR`.
    background_derivatives: [Vec<f64>; 3],
    /// The counts of a source whose amount parameter is 0.
    pub(super) reference_counts: f64,
}

/// A template adjusted to the detector's gain and resolution.
pub(super) struct Source {
    continuum: Vec<f64>,
    lines: Vec<Line>,
}

struct Line {
    kev: f64,
    count_fraction: f64,
    sigma_kev: f64,
    /// Log of the line's energy relative to 400 keV, where the resolution is best known.
    log_relative_energy: f64,
}

/// Expected counts, and one column of derivatives for each parameter.
pub(super) struct Prediction {
    pub(super) counts: Vec<f64>,
    pub(super) derivatives: Vec<f64>,
}

impl Prediction {
    /// Returns the total counts of each source.
    pub(super) fn source_counts(&self) -> Vec<f64> {
        let columns = self
            .derivatives
            .chunks_exact(self.counts.len())
            .skip(FIRST_AMOUNT_INDEX);
        columns
            .map(|column| column.iter().sum::<f64>() / AMOUNT_DEVIATION)
            .collect()
    }
}

impl<'t> Model<'t> {
    pub(super) fn new(
        templates: &'t Templates,
        calibration: Calibration,
        background: Vec<f64>,
        gross_counts: f64,
    ) -> Self {
        let grid = &templates.grid;
        let tilt = grid.centres_kev().zip(&background);
        let tilt = tilt.map(|(kev, counts)| TILT_DEVIATION * 0.5 * libm::log(kev / 250.0) * counts);
        let shifted = |sigmas: f64| grid.resampled(grid, &background, 1.0 + sigmas * calibration.gain_deviation());
        let (up, down) = (shifted(1.0), shifted(-1.0));
        let drift = up.iter().zip(&down).map(|(up, down)| 0.25 * (up - down));
        let blur = up.iter().zip(&down).zip(&background);
        let blur = blur.map(|((up, down), unshifted)| 0.25 * (up + down - 2.0 * unshifted));
        Self {
            templates,
            calibration,
            background_derivatives: [tilt.collect(), drift.collect(), blur.collect()],
            background,
            reference_counts: 0.3 * gross_counts.max(1.0),
        }
    }

    /// Adjusts a template to this model's gain and resolution.
    pub(super) fn source(&self, template: usize) -> Source {
        let (grid, calibration) = (&self.templates.grid, &self.calibration);
        let line = |(kev, count_fraction): &(f64, f64)| Line {
            kev: kev * calibration.gain,
            count_fraction: *count_fraction,
            sigma_kev: calibration.detector.sigma_kev(*kev),
            log_relative_energy: libm::log(kev / 400.0),
        };
        let peaks = self.templates.peaks().get(template);
        Source {
            continuum: grid.resampled(grid, &self.templates.continuum(template), calibration.gain),
            lines: peaks.map_or_else(Vec::new, |peaks| peaks.lines.iter().map(line).collect()),
        }
    }

    /// Returns the bins in which the derivative with respect to `parameter` can be non-zero.
    pub(super) fn support(&self, parameter: usize) -> Range<usize> {
        if (EFFICIENCY..FIRST_AMOUNT_INDEX).contains(&parameter) {
            self.templates
                .support(self.templates.templates.len() + (parameter - EFFICIENCY) % KNOTS)
        } else {
            0..self.background.len()
        }
    }

    /// Converts an amount parameter to counts.
    pub(super) fn amount_to_counts(&self, amount: f64) -> f64 {
        self.reference_counts * libm::exp(AMOUNT_DEVIATION * amount)
    }

    /// Converts counts to an amount parameter.
    pub(super) fn counts_to_amount(&self, counts: f64) -> f64 {
        libm::log(counts.max(0.1) / self.reference_counts) / AMOUNT_DEVIATION
    }

    /// Computes the expected counts and their derivatives.
    pub(super) fn predict(&self, sources: &[Source], parameters: &[f64]) -> Prediction {
        let bins = self.background.len();
        let mut derivatives = vec![0.0; bins * parameters.len()];
        let mut counts = vec![0.0; bins];
        let (background_columns, source_columns) = derivatives.split_at_mut(bins * BACKGROUND_PARAMETERS);
        self.add_background(parameters, &mut counts, background_columns);
        if !sources.is_empty() {
            self.add_sources(sources, parameters, &mut counts, source_columns);
        }
        for (counts, background) in counts.iter_mut().zip(&self.background) {
            *counts = counts.max(0.1 * SCALE_MIN * background).max(MIN_EXPECTED_COUNTS);
        }
        Prediction { counts, derivatives }
    }

    /// Returns a template scaled to `counts`, with the fitted peak positions and widths but without the smooth factors.
    pub(super) fn uncorrected_spectrum(&self, template: usize, counts: f64, parameters: &[f64]) -> Vec<f64> {
        let source = self.source(template);
        let mut spectrum = Vec::from_iter(source.continuum.iter().map(|count_fraction| count_fraction * counts));
        let mut derivatives = vec![0.0; spectrum.len() * (EFFICIENCY - GAIN)];
        self.add_peaks(&source, counts, parameters, &mut spectrum, &mut derivatives);
        spectrum
    }

    fn add_background(&self, parameters: &[f64], counts: &mut [f64], derivatives: &mut [f64]) {
        let scale = background_scale(parameters);
        let suppression = (1.0 - scale).max(0.0) + MIN_SUPPRESSION;
        let mut columns = derivatives.chunks_exact_mut(counts.len());
        for ((counts, scale_derivative), background) in counts
            .iter_mut()
            .zip(columns.next().unwrap_or_default())
            .zip(&self.background)
        {
            *counts = scale * background;
            *scale_derivative = SCALE_DEVIATION * background;
        }
        let factors = [(TILT, suppression), (DRIFT, scale), (BLUR, scale)];
        for ((column, change), (parameter, factor)) in columns.zip(&self.background_derivatives).zip(factors) {
            for ((counts, derivative), change) in counts.iter_mut().zip(column).zip(change) {
                *derivative = factor * change;
                *counts += parameters[parameter] * *derivative;
            }
        }
    }

    fn add_sources(&self, sources: &[Source], parameters: &[f64], counts: &mut [f64], derivatives: &mut [f64]) {
        let bins = counts.len();
        let (peak_columns, rest) = derivatives.split_at_mut(bins * (EFFICIENCY - GAIN));
        let (knot_columns, amount_columns) = rest.split_at_mut(bins * 2 * KNOTS);
        let efficiency = self.smooth_factor(parameters, EFFICIENCY);
        let scatter = self.smooth_factor(parameters, SCATTER);
        // Total and continuum counts, summed over all sources.
        let (mut total, mut continuum) = (vec![0.0; bins], vec![0.0; bins]);
        for ((source, amount), column) in sources
            .iter()
            .zip(&parameters[FIRST_AMOUNT_INDEX..])
            .zip(amount_columns.chunks_exact_mut(bins))
        {
            let amount = self.amount_to_counts(*amount);
            self.add_peaks(source, amount, parameters, column, peak_columns);
            for bin in 0..bins {
                let scattered = amount * source.continuum[bin] * scatter[bin] * efficiency[bin];
                let source_counts = column[bin] * efficiency[bin] + scattered;
                continuum[bin] += scattered;
                total[bin] += source_counts;
                counts[bin] += source_counts;
                column[bin] = AMOUNT_DEVIATION * source_counts;
            }
        }
        for column in peak_columns.chunks_exact_mut(bins) {
            column
                .iter_mut()
                .zip(&efficiency)
                .for_each(|(derivative, efficiency)| *derivative *= efficiency);
        }
        for (parameter, column) in (EFFICIENCY..).zip(knot_columns.chunks_exact_mut(bins)) {
            let (part, factor) = if parameter < SCATTER {
                (&total, &efficiency)
            } else {
                (&continuum, &scatter)
            };
            let (kev, triangle) = &self.templates.continua[(parameter - EFFICIENCY) % KNOTS];
            let deviation = knot_deviation(parameter, *kev);
            let slope = deviation * libm::exp(deviation * parameters[parameter]);
            for bin in self.support(parameter) {
                column[bin] = slope * triangle[bin] * part[bin] / factor[bin];
            }
        }
    }

    /// Adds a source's peaks and their derivatives with respect to position and width.
    fn add_peaks(&self, source: &Source, amount: f64, parameters: &[f64], peaks: &mut [f64], derivatives: &mut [f64]) {
        let (grid, calibration, bins) = (&self.templates.grid, &self.calibration, peaks.len());
        let (gain_deviation, offset_deviation) = (
            calibration.gain_deviation(),
            OFFSET_DEVIATION.0 + OFFSET_DEVIATION.1 * calibration.detector.fwhm_662_kev,
        );
        let (width_deviation, slope_deviation) = (
            if calibration.declared {
                WIDTH_DEVIATION
            } else {
                WIDTH_DEVIATION_ASSUMED
            },
            WIDTH_SLOPE_DEVIATION,
        );
        for line in &source.lines {
            let kev = line.kev * (1.0 + gain_deviation * parameters[GAIN]) + offset_deviation * parameters[OFFSET];
            let log_width = width_deviation * parameters[WIDTH]
                + slope_deviation * line.log_relative_energy * parameters[WIDTH_SLOPE];
            let intrinsic_sigma = line.sigma_kev * libm::exp(log_width.clamp(-2.0, 2.0));
            // Channel width broadens a peak. A peak much narrower than a bin would also give the fit no gradient.
            let sigma = libm::hypot(
                intrinsic_sigma,
                (0.4 * calibration.channel_kev).max(MIN_SIGMA_BINS * grid.width_kev(line.kev)),
            );
            let (counts, intrinsic_fraction) = (
                amount * line.count_fraction,
                intrinsic_sigma * intrinsic_sigma / (sigma * sigma),
            );
            for peak_bin in peak::bin_shares(grid, kev, sigma) {
                let (d_centre, d_width) = (
                    counts * peak_bin.centre_derivative,
                    counts * peak_bin.width_derivative * intrinsic_fraction,
                );
                peaks[peak_bin.bin] += counts * peak_bin.counts;
                derivatives[peak_bin.bin] += d_centre * gain_deviation * line.kev;
                derivatives[(OFFSET - GAIN) * bins + peak_bin.bin] += d_centre * offset_deviation;
                derivatives[(WIDTH - GAIN) * bins + peak_bin.bin] += d_width * width_deviation;
                derivatives[(WIDTH_SLOPE - GAIN) * bins + peak_bin.bin] +=
                    d_width * slope_deviation * line.log_relative_energy;
            }
        }
    }

    /// Evaluates, for each bin, the smooth factor whose knots start at index `first`.
    fn smooth_factor(&self, parameters: &[f64], first: usize) -> Vec<f64> {
        let mut factor = vec![0.0; self.background.len()];
        for (parameter, (kev, triangle)) in (first..).zip(&self.templates.continua) {
            let height = libm::exp(knot_deviation(parameter, *kev) * parameters[parameter]);
            for bin in self.support(parameter) {
                factor[bin] += height * triangle[bin];
            }
        }
        factor
    }
}

/// Returns the background multiplier.
pub(super) fn background_scale(parameters: &[f64]) -> f64 {
    1.0 + SCALE_DEVIATION * parameters[SCALE]
}

/// Returns the prior standard deviation of the log of a smooth factor at a knot. It is larger below 100 keV, because of
/// detector housings and thresholds.
fn knot_deviation(parameter: usize, kev: f64) -> f64 {
    let base = if parameter < SCATTER {
        EFFICIENCY_PRIOR.0
    } else {
        SCATTER_PRIOR.0
    };
    base * (100.0 / kev).max(1.0)
}

/// Returns the correlation between neighbouring knots of the smooth factor that starts at index `first`.
pub(super) fn knot_correlation(first: usize) -> f64 {
    if first == EFFICIENCY {
        EFFICIENCY_PRIOR.1
    } else {
        SCATTER_PRIOR.1
    }
}
