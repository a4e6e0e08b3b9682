//! Filters out the drift of individual sensors, which remains after the signal that all sensors share (the common mode)
//! has been removed.
//!
//! Real sensor noise is mostly a random walk. Over a few metres it resembles a dipole, causing false detections if
//! white noise is assumed. The walk's step size is estimated from the profile itself. The measurement and the modelled
//! dipole responses are then both whitened by subtracting the prediction of a steady-state Kalman filter for a random
//! walk in white noise.

/// The median of a squared standard normal variable.
const CHI_SQUARED_MEDIAN: f64 = 0.455;
/// Drift is detected by taking fourth differences twice: over every second sample (lag two) and over consecutive
/// samples (lag one). The ratio of the two variances is 2 for a random walk and 1 for white noise. A ratio below this
/// threshold could be due to chance.
const MIN_VARIANCE_RATIO: f64 = 1.3;
/// The variance of a fourth difference of a random walk, as a multiple of the variance of one step.
const WALK_VARIANCE_FACTOR: f64 = 20.0;
/// The filter is used only if the walk's step size is at least this many picotesla. With smaller steps, the drift over
/// two metres is weaker than the field of a 1 A m2 dipole. Vehicle model errors then dominate, and the filter would
/// amplify them.
const MIN_STEP_PT: f64 = 3_000.0;

/// A whitening filter for a random walk.
#[derive(Debug, Clone, Copy)]
pub(super) struct DriftFilter {
    /// The Kalman gain.
    gain: f64,
    /// Standard deviation of the prediction, in picotesla.
    prediction_sigma: f64,
}

impl DriftFilter {
    /// Estimates the filter from the residual after vehicle and common-mode removal, and from its white noise. Both are
    /// in picotesla, with `samples` values per sensor. Returns `None` if there is no significant drift.
    pub(super) fn estimate(residual: &[f64], noise: &[f64], samples: usize) -> Option<Self> {
        let (lag_one, lag_two) = (
            fourth_difference_variance(residual, samples, 1)?,
            fourth_difference_variance(residual, samples, 2)?,
        );
        if lag_two <= MIN_VARIANCE_RATIO * lag_one {
            return None;
        }
        // Common-mode removal also removed one sensor's share of the variance.
        let sensors = (residual.len() / samples) as f64;
        let retained_fraction = if sensors > 1.0 { 1.0 - 1.0 / sensors } else { 1.0 };
        // A strong dipole inflates the lag-two variance far more than the lag-one variance. Cap the estimate, so that
        // the dipole is not mistaken for drift.
        let step_variance = (lag_two - lag_one).min(lag_one) / WALK_VARIANCE_FACTOR / retained_fraction;
        let white_variance = median(noise.iter().map(|noise| noise * noise).collect())?;
        let prediction_variance =
            0.5 * (step_variance + (step_variance * step_variance + 4.0 * step_variance * white_variance).sqrt());
        let gain = prediction_variance / (prediction_variance + white_variance);
        (step_variance >= MIN_STEP_PT.powi(2)).then(|| Self {
            gain,
            prediction_sigma: prediction_variance.sqrt(),
        })
    }

    /// Replaces each of a sensor's values with its prediction error.
    pub(super) fn whiten(self, row: &mut [f64]) {
        let mut predicted = 0.0;
        for value in row {
            *value -= predicted;
            predicted += self.gain * *value;
        }
    }

    /// Returns the noise of a value after whitening, given its original white noise.
    pub(super) fn whitened_noise(self, white_sigma: f64) -> f64 {
        white_sigma.hypot(self.prediction_sigma)
    }
}

/// Estimates the variance of fourth differences at `lag`. Uses the median, so that the load's smooth field has little
/// effect.
fn fourth_difference_variance(values: &[f64], samples: usize, lag: usize) -> Option<f64> {
    let squared = |window: &[f64]| {
        let weighted = window.iter().step_by(lag).zip([1.0, -4.0, 6.0, -4.0, 1.0]);
        weighted.map(|(value, weight)| value * weight).sum::<f64>().powi(2)
    };
    let windows = values.chunks(samples).flat_map(|row| row.windows(4 * lag + 1));
    Some(median(windows.map(squared).collect())? / CHI_SQUARED_MEDIAN)
}

fn median(mut values: Vec<f64>) -> Option<f64> {
    let middle = values.len().checked_sub(1)? / 2;
    Some(*values.select_nth_unstable_by(middle, f64::total_cmp).1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_noise::TestRng;

    const SAMPLES: usize = 4_000;
    const WHITE_PT: f64 = 5_000.0;

    /// Generates a random walk plus white noise. `step` is relative to the white noise.
    fn noisy_random_walk(step: f64) -> Vec<f64> {
        let (mut rng, mut level) = (TestRng(9), 0.0);
        let next = |_| {
            level += step * rng.normal();
            WHITE_PT * (level + rng.normal())
        };
        (0..SAMPLES).map(next).collect()
    }

    #[test]
    fn white_noise_needs_no_filter() {
        assert!(DriftFilter::estimate(&noisy_random_walk(0.0), &[WHITE_PT; SAMPLES], SAMPLES).is_none());
    }

    #[test]
    fn whitens_random_walk_to_predicted_noise_level() {
        let mut row = noisy_random_walk(3.0);
        let filter = DriftFilter::estimate(&row, &[WHITE_PT; SAMPLES], SAMPLES).unwrap();
        filter.whiten(&mut row);
        let power: f64 = row.iter().map(|value| value * value).sum();
        let correlation = row.windows(2).map(|pair| pair[0] * pair[1]).sum::<f64>() / power;
        let noise_ratio = (power / SAMPLES as f64).sqrt() / filter.whitened_noise(WHITE_PT);
        assert!(
            correlation.abs() < 0.1 && (0.85..1.15).contains(&noise_ratio),
            "{correlation} {noise_ratio}"
        );
    }
}
