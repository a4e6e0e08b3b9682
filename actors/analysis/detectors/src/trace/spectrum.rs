//! Noise estimation, mobility calibration and peak detection for drift spectra.
//!
//! Within one spectrum, all ions share the same field, pressure and temperature, so reduced mobility times drift time
//! is constant (E. A. Mason and E. W. McDaniel, Transport Properties of Ions in Gases, 1988). The calibrant, a
//! reference ion of known mobility, determines this constant, which compensates for ambient conditions.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::reading::{DRIFT_POINTS_MAX, DriftSpectrum};

/// Minimum number of points in a spectrum.
const POINTS_MIN: usize = 64;
/// Upper bound on the drift time of any drift tube.
const DRIFT_MAX_NS: f64 = 1e9;
/// Relative search range around the calibrant's expected drift time. Pressure and temperature cause smaller shifts.
const CALIBRANT_TOLERANCE: f64 = 0.06;
/// Minimum signal-to-noise ratio of the calibrant's peak.
const CALIBRANT_SNR: f64 = 10.0;
/// Plausible range of drift time divided by full width at half maximum (FWHM).
const RESOLVING_POWER: std::ops::RangeInclusive<f64> = 10.0..=250.0;
/// Ratio of FWHM to standard deviation for a Gaussian peak.
const FWHM_PER_SIGMA: f64 = 2.354_82;
/// Relative search range on each side of an ion's mobility.
pub(super) const SEARCH_RADIUS: f64 = 0.04;
/// Number of positions tried on each side of an ion's mobility.
const SEARCH_STEPS: i32 = 54;
/// Valid reduced mobilities in a calibration, in cm²/(V s).
pub(super) const MOBILITIES: std::ops::RangeInclusive<f64> = 0.3..=4.0;
/// Upper bound on reduced mobility in air. The spectrum before the corresponding drift time contains only noise.
const MAX_ION_MOBILITY: f64 = 3.2;
/// Initial fraction of the noise-only region that is disturbed by the switching of the gate that lets ions into the
/// drift tube.
const GATE_TRANSIENT: f64 = 0.1;
/// Half-width of the peak filter (the local Gaussian fit in `fit_gaussian`), in standard deviations of the peak.
const FILTER_RADIUS: f64 = 3.5;
/// Minimum number of filter outputs for a noise estimate.
const NOISE_SAMPLES_MIN: usize = 12;

/// The reason a spectrum cannot be interpreted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SpectrumError {
    /// The spectrum is malformed.
    Spectrum(Detail),
    /// The calibrant was not found.
    Calibrant(Detail),
}

/// A peak near an ion.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Peak {
    /// Relative deviation from the ion's mobility.
    pub(super) offset: f64,
    /// In instrument units.
    pub(super) height: f64,
    /// Height divided by its standard deviation.
    pub(super) significance: f64,
    /// Whether the peak reaches the instrument's full scale.
    pub(super) saturated: bool,
}

/// A spectrum with its mobility scale and noise estimate.
#[derive(Debug, Clone)]
pub(super) struct ScaledSpectrum<'a> {
    spectrum: &'a DriftSpectrum,
    /// Standard deviation of one point in instrument units, assuming white noise. A lower bound if the spectrum is
    /// smoothed.
    noise: f64,
    /// Reduced mobility times drift time, in cm²/(V s) x ns.
    drift_constant: f64,
    resolving_power: f64,
}

impl<'a> ScaledSpectrum<'a> {
    /// Validates the spectrum, estimates its noise, and derives the scale and peak width from the calibrant.
    pub(super) fn new(spectrum: &'a DriftSpectrum) -> Result<Self, SpectrumError> {
        let points = &spectrum.intensities;
        if !(POINTS_MIN..=DRIFT_POINTS_MAX).contains(&points.len()) {
            let reason = detail!(
                "trace-points-unsupported",
                points = points.len(),
                min = POINTS_MIN,
                max = DRIFT_POINTS_MAX
            );
            return Err(SpectrumError::Spectrum(reason));
        }
        let end = spectrum.start_ns as f64 + f64::from(spectrum.step_ns) * points.len() as f64;
        if spectrum.step_ns == 0 || end > DRIFT_MAX_NS {
            let reason = detail!(
                "trace-drift-times-invalid",
                end_ms = Value::fixed(end / 1e6, 1),
                step_ns = spectrum.step_ns
            );
            return Err(SpectrumError::Spectrum(reason));
        }
        let Some(calibrant) = &spectrum.calibrant else {
            return Err(SpectrumError::Calibrant(detail!("trace-calibrant-missing")));
        };
        let mobility = f64::from(calibrant.reduced_mobility) / 1e4;
        if !MOBILITIES.contains(&mobility) {
            let reason = detail!(
                "trace-calibrant-mobility-implausible",
                mobility_cm2_per_v_s = Value::number(mobility)
            );
            return Err(SpectrumError::Calibrant(reason));
        }
        let mut scaled = Self {
            spectrum,
            noise: estimate_noise(points),
            drift_constant: 0.0,
            resolving_power: 0.0,
        };
        let (time, width) = scaled.highest_peak(calibrant.expected_ns as f64).map_err(|reason| {
            SpectrumError::Calibrant(detail!("trace-calibrant-not-found", calibrant = calibrant.name, reason))
        })?;
        scaled.drift_constant = mobility * time;
        scaled.resolving_power = time / width;
        let peak = scaled.fit_peak_at_offset(mobility, 0.0, scaled.filtered_noise(mobility));
        if peak.is_some_and(|peak| peak.significance < CALIBRANT_SNR) {
            let reason = detail!(
                "trace-calibrant-in-noise",
                calibrant = calibrant.name,
                time_ms = Value::fixed(time / 1e6, 2)
            );
            return Err(SpectrumError::Calibrant(reason));
        }
        Ok(scaled)
    }

    fn drift_time_ns(&self, point: usize) -> f64 {
        self.spectrum.start_ns as f64 + f64::from(self.spectrum.step_ns) * point as f64
    }

    /// Returns the indices of the points between two drift times.
    fn index_range(&self, from: f64, to: f64) -> std::ops::Range<usize> {
        let point = |time: f64| {
            let at = ((time - self.spectrum.start_ns as f64) / f64::from(self.spectrum.step_ns)).ceil();
            (at.max(0.0) as usize).min(self.spectrum.intensities.len())
        };
        let from = point(from);
        from..point(to).max(from)
    }

    /// Returns the drift time and FWHM of the highest peak near the `expected` drift time.
    fn highest_peak(&self, expected: f64) -> Result<(f64, f64), Detail> {
        let range = self.index_range(
            expected * (1.0 - CALIBRANT_TOLERANCE),
            expected * (1.0 + CALIBRANT_TOLERANCE),
        );
        let points = &self.spectrum.intensities;
        let (Some(peak_index), Some(min_intensity)) = (
            range.clone().max_by_key(|index| points[*index]),
            points[range].iter().min(),
        ) else {
            return Err(detail!(
                "trace-no-drift-times",
                time_ms = Value::fixed(expected / 1e6, 2)
            ));
        };
        let base = f64::from(*min_intensity);
        let height = f64::from(points[peak_index]) - base;
        if height < CALIBRANT_SNR * self.noise {
            return Err(detail!("trace-no-peak", time_ms = Value::fixed(expected / 1e6, 2)));
        }
        let is_above_half_height = |index: &usize| f64::from(points[*index]) - base >= height / 2.0;
        let first = (0..=peak_index)
            .rev()
            .take_while(is_above_half_height)
            .last()
            .unwrap_or(peak_index);
        let last = (peak_index..points.len())
            .take_while(is_above_half_height)
            .last()
            .unwrap_or(peak_index);
        let (mut sum, mut moment) = (0.0, 0.0);
        for (index, point) in points.iter().enumerate().take(last + 1).skip(first) {
            let net_intensity = f64::from(*point) - base;
            sum += net_intensity;
            moment += net_intensity * self.drift_time_ns(index);
        }
        let (time, width) = (moment / sum, self.drift_time_ns(last + 1) - self.drift_time_ns(first));
        if !RESOLVING_POWER.contains(&(time / width)) {
            return Err(detail!(
                "trace-peak-width-implausible",
                time_ms = Value::fixed(time / 1e6, 2),
                width_ms = Value::fixed(width / 1e6, 2)
            ));
        }
        Ok((time, width))
    }

    /// Returns the peaks near `mobility` that reach `min_significance`, or `None` if the spectrum does not cover the
    /// search range.
    pub(super) fn peaks(&self, mobility: f64, min_significance: f64) -> Option<Vec<Peak>> {
        let search_range = self.index_range(
            self.drift_constant / mobility * (1.0 - SEARCH_RADIUS),
            self.drift_constant / mobility * (1.0 + SEARCH_RADIUS),
        );
        if search_range.len() < 6 || search_range.start == 0 || search_range.end == self.spectrum.intensities.len() {
            return None;
        }
        let noise = self.filtered_noise(mobility);
        let fits: Vec<Option<Peak>> = (-SEARCH_STEPS..=SEARCH_STEPS)
            .map(|step| {
                self.fit_peak_at_offset(
                    mobility,
                    f64::from(step) / f64::from(SEARCH_STEPS) * SEARCH_RADIUS,
                    noise,
                )
            })
            .collect();
        let snr_at = |index: usize| fits[index].map_or(0.0, |peak| peak.significance);
        let last = fits.len() - 1;
        let found = (1..last)
            .filter(|index| {
                snr_at(*index) > snr_at(index - 1)
                    && snr_at(*index) >= snr_at(index + 1)
                    && snr_at(*index) >= min_significance
            })
            .filter_map(|index| fits[index])
            .collect();
        Some(found)
    }

    /// Returns the equivalent white noise at the output of an ion's peak filter. Instruments smooth their spectra, so
    /// the noise is measured by running the filter over the noise-only region, or over the whole spectrum if that
    /// region is too short.
    fn filtered_noise(&self, mobility: f64) -> f64 {
        let sigma = self.drift_constant / mobility / self.resolving_power / FWHM_PER_SIGMA;
        let points = self.spectrum.intensities.len();
        let filter_outputs = |from: f64, to: f64| -> Vec<f64> {
            let centres = (0..points).map(|step| from + (FILTER_RADIUS + step as f64) * sigma);
            let centres = centres.take_while(|centre| centre + FILTER_RADIUS * sigma <= to);
            centres
                .filter_map(|centre| Some(self.fit_gaussian(centre, sigma, 1.0)?.significance.abs()))
                .collect()
        };
        let earliest_ion_ns = self.drift_constant / MAX_ION_MOBILITY;
        let mut samples = filter_outputs(
            self.drift_time_ns(0).max(GATE_TRANSIENT * earliest_ion_ns),
            earliest_ion_ns,
        );
        if samples.len() < NOISE_SAMPLES_MIN {
            samples = filter_outputs(self.drift_time_ns(0), self.drift_time_ns(points));
        }
        samples.sort_by(f64::total_cmp);
        let Some(median) = samples.get(samples.len() / 2).copied() else {
            return self.noise;
        };
        // Discard peaks and spikes: samples beyond five standard deviations, estimated from the median.
        samples.retain(|sample| *sample <= 5.0 * 1.4826 * median);
        let count = samples.len() as f64;
        let deviation = (samples.iter().map(|sample| sample * sample).sum::<f64>() / count).sqrt();
        // The deviation is only an estimate, so the detection threshold of z = 5 should follow Student's t
        // distribution. For n independent samples, that raises it by a factor of about `1 + (z² + 1) / 4n`. Only every
        // second output is independent, so n is `count / 2` and the factor is `1 + 13 / count`.
        (deviation * (1.0 + 13.0 / count)).max(self.noise)
    }

    fn fit_peak_at_offset(&self, mobility: f64, offset: f64, noise: f64) -> Option<Peak> {
        let centre = self.drift_constant / (mobility * (1.0 + offset));
        let peak = self.fit_gaussian(centre, centre / self.resolving_power / FWHM_PER_SIGMA, noise)?;
        Some(Peak { offset, ..peak })
    }

    /// Fits a Gaussian peak of known position and width over a linear baseline by least squares.
    fn fit_gaussian(&self, centre: f64, sigma: f64, noise: f64) -> Option<Peak> {
        let range = self.index_range(centre - FILTER_RADIUS * sigma, centre + FILTER_RADIUS * sigma);
        if range.len() < 6 {
            return None;
        }
        let points = &self.spectrum.intensities[range.clone()];
        // Gram-Schmidt: project the linear baseline out of the peak shape.
        let count = range.len() as f64;
        let x: Vec<f64> = range.map(|at| (self.drift_time_ns(at) - centre) / sigma).collect();
        let shape: Vec<f64> = x.iter().map(|x| (-0.5 * x.powi(2)).exp()).collect();
        let mean_x = x.iter().sum::<f64>() / count;
        let mean_shape = shape.iter().sum::<f64>() / count;
        let spread: f64 = x.iter().map(|x| (x - mean_x).powi(2)).sum();
        let pairs = shape.iter().zip(&x);
        let slope = pairs.clone().map(|(shape, x)| shape * (x - mean_x)).sum::<f64>() / spread;
        let (mut norm, mut product) = (0.0, 0.0);
        for ((shape, x), point) in pairs.zip(points) {
            let residual = shape - mean_shape - slope * (x - mean_x);
            norm += residual * residual;
            product += residual * f64::from(*point);
        }
        let peak = Peak {
            offset: 0.0,
            height: product / norm,
            significance: product / norm.sqrt() / noise,
            saturated: self
                .spectrum
                .full_scale
                .is_some_and(|full| points.iter().any(|point| *point >= full)),
        };
        peak.significance.is_finite().then_some(peak)
    }
}

/// Estimates the Gaussian noise per point from the median absolute difference of neighbours, which is robust to peaks.
/// The result is at least the quantisation noise.
fn estimate_noise(points: &[u32]) -> f64 {
    let mut differences: Vec<u32> = points.windows(2).map(|pair| pair[0].abs_diff(pair[1])).collect();
    let middle = differences.len() / 2;
    let median = *differences.select_nth_unstable(middle).1;
    (f64::from(median) * 1.4826 / std::f64::consts::SQRT_2).max(0.5)
}
