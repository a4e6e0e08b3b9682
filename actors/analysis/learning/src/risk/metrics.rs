//! Ranking and calibration metrics with 95 % confidence intervals.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
use serde::Serialize;

use crate::estimate::{Estimate, Z_95};

const BOOTSTRAP_RESAMPLES: usize = 200;

/// Number of equal-width bins for comparing predicted and observed rates.
const CALIBRATION_BINS: usize = 10;

/// A 95 % confidence interval.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Interval {
    /// Lower bound.
    pub low: f64,
    /// Upper bound.
    pub high: f64,
}

/// Returns the area under the ROC curve with its DeLong (1988) confidence interval. Ties count as half.
pub(super) fn area_under_curve(scores: &[i32], outcomes: &[bool]) -> Estimate {
    let sorted_scores = |wanted: bool| {
        let mut picked: Vec<i32> = scores
            .iter()
            .zip(outcomes)
            .filter(|(_, outcome)| **outcome == wanted)
            .map(|(score, _)| *score)
            .collect();
        picked.sort_unstable();
        picked
    };
    let (positive, negative) = (sorted_scores(true), sorted_scores(false));
    if positive.is_empty() || negative.is_empty() {
        return Estimate {
            value: 0.5,
            low: 0.0,
            high: 1.0,
        };
    }
    // Fraction of `others` below `score`. Ties count as half.
    let fraction_below = |score: i32, others: &[i32]| {
        let count_below = others.partition_point(|other| *other < score);
        let count_at_or_below = others.partition_point(|other| *other <= score);
        (count_below + count_at_or_below) as f64 / (2.0 * others.len() as f64)
    };
    let positive_placements: Vec<f64> = positive.iter().map(|score| fraction_below(*score, &negative)).collect();
    let negative_placements: Vec<f64> = negative
        .iter()
        .map(|score| 1.0 - fraction_below(*score, &positive))
        .collect();
    let value = positive_placements.iter().sum::<f64>() / positive_placements.len() as f64;
    let variance_of_mean = |parts: &[f64]| {
        let count = parts.len() as f64;
        let sum: f64 = parts.iter().map(|part| (part - value) * (part - value)).sum();
        sum / (count - 1.0).max(1.0) / count
    };
    let half_width = Z_95 * libm::sqrt(variance_of_mean(&positive_placements) + variance_of_mean(&negative_placements));
    Estimate {
        value,
        low: (value - half_width).max(0.0),
        high: (value + half_width).min(1.0),
    }
}

/// Returns the mean squared error of the predicted probabilities (Brier 1950).
pub(super) fn brier(probabilities: &[f64], outcomes: &[bool], rows: &[usize]) -> f64 {
    let sum: f64 = rows
        .iter()
        .filter_map(|row| Some((probabilities.get(*row)?, outcomes.get(*row)?)))
        .map(|(probability, outcome)| {
            let error = probability - f64::from(u8::from(*outcome));
            error * error
        })
        .sum();
    sum / rows.len().max(1) as f64
}

/// Returns the expected calibration error (Naeini 2015): the gap between mean predicted probability and fraud rate in
/// ten equal-width bins, weighted by bin size.
pub(super) fn calibration_error(probabilities: &[f64], outcomes: &[bool], rows: &[usize]) -> f64 {
    let mut differences = [0.0; CALIBRATION_BINS];
    for row in rows {
        let (Some(probability), Some(outcome)) = (probabilities.get(*row), outcomes.get(*row)) else {
            continue;
        };
        let bin = ((probability * CALIBRATION_BINS as f64) as usize).min(CALIBRATION_BINS - 1);
        if let Some(difference) = differences.get_mut(bin) {
            *difference += probability - f64::from(u8::from(*outcome));
        }
    }
    differences.iter().map(|difference| difference.abs()).sum::<f64>() / rows.len().max(1) as f64
}

/// Computes `statistic` over all rows with a 95 % confidence interval. Uses the basic (reverse percentile) bootstrap,
/// which corrects for resampling bias.
pub(super) fn bootstrap(rows: usize, seed: u64, statistic: impl Fn(&[usize]) -> f64) -> Estimate {
    let all: Vec<usize> = (0..rows).collect();
    let value = statistic(&all);
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut replicates: Vec<f64> = (0..BOOTSTRAP_RESAMPLES)
        .map(|_| {
            let resample: Vec<usize> = (0..rows)
                .map(|_| ((u128::from(rng.next_u64()) * rows as u128) >> 64) as usize)
                .collect();
            statistic(&resample)
        })
        .collect();
    replicates.sort_by(f64::total_cmp);
    let replicate_at = |index: usize| replicates.get(index).copied().unwrap_or(value);
    let (low, high) = (
        replicate_at(BOOTSTRAP_RESAMPLES / 40),
        replicate_at(BOOTSTRAP_RESAMPLES - 1 - BOOTSTRAP_RESAMPLES / 40),
    );
    Estimate {
        value,
        low: (2.0 * value - high).clamp(0.0, value),
        high: (2.0 * value - low).max(value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_near(actual: f64, expected: f64) {
        assert!((actual - expected).abs() < 5e-4, "{actual} is not {expected}");
    }

    #[test]
    fn proportions_use_wilson_intervals() {
        let estimate = Estimate::from_counts(8, 10);
        assert_near(estimate.value, 0.8);
        assert_near(estimate.low, 0.4902);
        assert_near(estimate.high, 0.9433);
        let none = Estimate::from_counts(0, 100);
        assert_near(none.low, 0.0);
        assert_near(none.high, 0.0370);
        assert_eq!(Estimate::from_counts(0, 0).high, 1.0);
    }

    #[test]
    fn auc_counts_ties_as_half() {
        let outcomes = [true, true, false, false];
        assert_near(area_under_curve(&[3, 2, 1, 0], &outcomes).value, 1.0);
        assert_near(area_under_curve(&[3, 1, 1, 0], &outcomes).value, 0.875);
        assert_near(area_under_curve(&[1, 1, 1, 1], &outcomes).value, 0.5);
    }

    #[test]
    fn auc_interval_matches_delong() {
        // The three positives outrank 1, 2/3 and 1/3 of the negatives (V10 in the paper). The negatives are outranked
        // by the same fractions of the positives (V01). So the area is 2/3, and its variance is 2 x (1/9) / 3.
        let auc = area_under_curve(&[6, 4, 2, 5, 3, 1], &[true, true, true, false, false, false]);
        assert_near(auc.value, 2.0 / 3.0);
        assert_near(auc.low, 2.0 / 3.0 - Z_95 * libm::sqrt(2.0 / 27.0));
        assert_near(auc.high, 1.0);
    }

    #[test]
    fn calibration_error_and_brier_match_known_values() {
        let probabilities = [0.9, 0.9, 0.9, 0.9, 0.1, 0.1];
        let outcomes = [true, true, false, false, false, false];
        let rows = [0, 1, 2, 3, 4, 5];
        assert_near(
            calibration_error(&probabilities, &outcomes, &rows),
            (4.0 * 0.4 + 2.0 * 0.1) / 6.0,
        );
        assert_near(
            brier(&probabilities, &outcomes, &rows),
            (2.0 * 0.01 + 2.0 * 0.81 + 2.0 * 0.01) / 6.0,
        );
    }

    #[test]
    fn bootstrap_interval_of_mean_matches_standard_error() {
        let values: Vec<f64> = (0..1000).map(|i| f64::from(i % 2)).collect();
        let mean = |rows: &[usize]| rows.iter().filter_map(|row| values.get(*row)).sum::<f64>() / rows.len() as f64;
        let estimate = bootstrap(values.len(), 3, mean);
        let half_width = Z_95 * 0.5 / libm::sqrt(1000.0);
        assert!(
            (estimate.high - estimate.low - 2.0 * half_width).abs() < 0.5 * half_width,
            "{estimate:?}"
        );
        assert_eq!(estimate, bootstrap(values.len(), 3, mean), "must be deterministic");
    }
}
