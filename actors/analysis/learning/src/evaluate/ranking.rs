//! Ranking and calibration metrics for weighted samples.

use super::metrics::ScoredContainer;
use crate::estimate::{Estimate, Z_95};

/// Number of equal-sized bins for the expected calibration error.
const CALIBRATION_BINS: usize = 20;

/// Groups `(score, is_threat, weight)` rows by score, highest first. Returns `(score, threat weight, compliant weight)`
/// for each group.
pub(super) fn roc_steps(scores: impl Iterator<Item = (f64, bool, f64)>) -> Vec<(f64, f64, f64)> {
    let mut rows: Vec<(f64, bool, f64)> = scores.collect();
    rows.sort_by(|a, b| b.0.total_cmp(&a.0));
    rows.chunk_by(|a, b| a.0 == b.0)
        .map(|tied| {
            let sum = |threat: bool| tied.iter().filter(|row| row.1 == threat).map(|row| row.2).sum();
            (tied.first().map_or(0.0, |row| row.0), sum(true), sum(false))
        })
        .collect()
}

/// Returns the area under the ROC curve, counting ties as half. The interval follows Hanley and McNeil (1982), using
/// each class's effective sample size.
pub(super) fn auc(results: &[ScoredContainer]) -> Estimate {
    let steps = roc_steps(
        results
            .iter()
            .map(|result| (f64::from(result.score), result.threat.is_some(), result.weight)),
    );
    let compliant: f64 = steps.iter().map(|step| step.2).sum();
    let threats: f64 = steps.iter().map(|step| step.1).sum();
    let mut compliant_weight_below = compliant;
    let mut area = 0.0;
    for (_, caught, false_positives) in &steps {
        compliant_weight_below -= false_positives;
        area += caught * (compliant_weight_below + false_positives / 2.0);
    }
    if threats <= 0.0 || compliant <= 0.0 {
        return Estimate {
            value: 0.5,
            low: 0.0,
            high: 1.0,
        };
    }
    let a = area / (threats * compliant);
    let effective_size = |threat: bool| {
        let class_weights = || {
            results
                .iter()
                .filter(move |result| result.threat.is_some() == threat)
                .map(|result| result.weight)
        };
        let sum: f64 = class_weights().sum();
        sum * sum / class_weights().map(|weight| weight * weight).sum::<f64>()
    };
    let (n, m) = (effective_size(true), effective_size(false));
    let (q1, q2) = (a / (2.0 - a), 2.0 * a * a / (1.0 + a));
    let variance = (a * (1.0 - a) + (n - 1.0) * (q1 - a * a) + (m - 1.0) * (q2 - a * a)) / (n * m);
    let half_width = Z_95 * libm::sqrt(variance.max(0.0));
    Estimate {
        value: a,
        low: (a - half_width).max(0.0),
        high: (a + half_width).min(1.0),
    }
}

/// Returns the expected calibration error: the mean absolute difference between predicted and observed threat rates,
/// over bins of similar probability. Bins are weighted by their total sample weight.
pub(super) fn ece(results: &[ScoredContainer]) -> f64 {
    let mut sorted: Vec<&ScoredContainer> = results.iter().collect();
    sorted.sort_by_key(|result| (result.probability_ppm, result.score));
    let total_weight: f64 = sorted.iter().map(|result| result.weight).sum();
    let total_error: f64 = sorted
        .chunks(sorted.len().div_ceil(CALIBRATION_BINS).max(1))
        .map(|group| {
            let predicted: f64 = group
                .iter()
                .map(|result| result.weight * f64::from(result.probability_ppm) / 1_000_000.0)
                .sum();
            let observed: f64 = group
                .iter()
                .filter(|result| result.threat.is_some())
                .map(|result| result.weight)
                .sum();
            (predicted - observed).abs()
        })
        .sum();
    if total_weight > 0.0 {
        total_error / total_weight
    } else {
        0.0
    }
}

/// Returns the miss rate at `false_positive_rate`, if only the score decides which containers are held. `steps` comes
/// from [`roc_steps`].
pub(super) fn miss_rate_at(steps: &[(f64, f64, f64)], false_positive_rate: f64) -> f64 {
    let compliant: f64 = steps.iter().map(|step| step.2).sum();
    let threats: f64 = steps.iter().map(|step| step.1).sum();
    let mut remaining_budget = false_positive_rate * compliant;
    let mut caught = 0.0;
    for (_, threat_weight, compliant_weight) in steps {
        if *compliant_weight > remaining_budget {
            // Interpolate within a group of tied scores.
            caught += threat_weight * remaining_budget / compliant_weight;
            break;
        }
        remaining_budget -= compliant_weight;
        caught += threat_weight;
    }
    if threats > 0.0 { 1.0 - caught / threats } else { 0.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn miss_rate_follows_the_roc_curve() {
        let scores = (0..10).map(|i| (f64::from(i), i >= 5, 1.0));
        let perfect = roc_steps(scores.clone());
        assert_eq!(miss_rate_at(&perfect, 0.0), 0.0);
        let inverted = roc_steps(scores.map(|(score, threat, weight)| (-score, threat, weight)));
        assert_eq!(miss_rate_at(&inverted, 0.9), 1.0);
        // With all scores tied, holding half of the compliant containers catches half of the threats.
        let tied = roc_steps((0..10).map(|i| (0.0, i % 2 == 0, 1.0)));
        assert!((miss_rate_at(&tied, 0.5) - 0.5).abs() < 1e-12);
    }
}
