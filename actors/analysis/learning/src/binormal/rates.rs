//! Detection metrics for a single score, the effect of base rates, and sample sizes for a miss-rate guarantee.

use super::normal::{cdf, quantile};

/// Probability of detection at a false-positive rate: Phi(d' - z(1 - FP)).
pub fn pd(d_prime: f64, false_positive: f64) -> f64 {
    cdf(d_prime + quantile(false_positive))
}

/// Area under the ROC curve: Phi(d' / sqrt 2).
pub fn auc(d_prime: f64) -> f64 {
    cdf(d_prime / std::f64::consts::SQRT_2)
}

/// The d' of a sensor with detection probability `pd` at the rate `false_positive`: z(Pd) - z(FP).
pub fn d_prime(pd: f64, false_positive: f64) -> f64 {
    quantile(pd) - quantile(false_positive)
}

/// 10 log10 of a likelihood ratio or of odds.
pub fn decibans(ratio: f64) -> f64 {
    10.0 * libm::log10(ratio)
}

/// Positive predictive value: the fraction of all positives that are true positives, by Bayes' rule.
pub fn ppv(pd: f64, false_positive: f64, prevalence: f64) -> f64 {
    let caught = pd * prevalence;
    caught / (caught + false_positive * (1.0 - prevalence))
}

/// Returns the largest number of misses among `n` positives such that (missed + 1) / (n + 1) <= alpha, or `None` if `n`
/// is too small for any guarantee. This is conformal risk control (arXiv 2208.02814) applied to the miss rate.
pub fn misses_allowed(n: u64, alpha: f64) -> Option<u64> {
    // The relative tolerance of 1e-12 stops exact integer products, such as 0.05 x 20, from being rounded down.
    let limit = (alpha * (n as f64 + 1.0) * (1.0 + 1e-12)).floor();
    (limit >= 1.0).then(|| (limit as u64 - 1).min(n))
}

/// Returns the minimum number of positives needed to guarantee a miss rate of `alpha`: 1 / alpha - 1.
pub fn positives_needed(alpha: f64) -> u64 {
    (1.0 / alpha * (1.0 - 1e-12)).ceil() as u64 - 1
}

/// Upper bound (one-sided 95 %) of the miss rate after `n` positives without a miss: 1 - 0.05^(1/n).
pub fn bound_after_no_miss(n: u64) -> f64 {
    1.0 - libm::pow(0.05, 1.0 / n as f64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::binormal::Correlation;

    fn assert_rounds_to(value: f64, text: &str) {
        let digits = text.split('.').nth(1).map_or(0, str::len);
        assert_eq!(format!("{value:.digits$}"), text);
    }

    #[test]
    fn detection_rates_match_reference_table() {
        let correlation = Correlation::uniform(4, 0.3).unwrap();
        let joint = |d: &[f64]| libm::sqrt(d.iter().map(|d| d * d).sum());
        let rows: [(f64, &str, [&str; 4]); 8] = [
            (d_prime(0.75, 0.20), "1.52", ["0.858", "0.21", "0.45", "0.59"]),
            (d_prime(0.95, 0.10), "2.93", ["0.981", "0.73", "0.90", "0.95"]),
            (d_prime(0.90, 0.06), "2.84", ["0.978", "0.69", "0.88", "0.94"]),
            (1.1, "1.10", ["0.782", "0.11", "0.29", "0.43"]),
            (joint(&[2.84, 1.1]), "3.05", ["0.984", "0.76", "0.92", "0.96"]),
            (joint(&[2.836, 1.1, 1.0]), "3.20", ["0.988", "0.81", "0.94", "0.97"]),
            (
                joint(&[2.836, 1.1, 1.0, 1.0]),
                "3.35",
                ["0.991", "0.85", "0.96", "0.98"],
            ),
            (
                correlation.joint_d_prime(&[2.84, 1.1, 1.0, 1.0]),
                "2.85",
                ["0.978", "0.70", "0.89", "0.94"],
            ),
        ];
        for (d, expected, [area, pd_at_1_percent, pd_at_5_percent, pd_at_10_percent]) in rows {
            assert_rounds_to(d, expected);
            assert_rounds_to(auc(d), area);
            assert_rounds_to(pd(d, 0.01), pd_at_1_percent);
            assert_rounds_to(pd(d, 0.05), pd_at_5_percent);
            assert_rounds_to(pd(d, 0.10), pd_at_10_percent);
        }
        // Combining the unrounded X-ray d' of 2.836 with the manifest's d' of 1.1 gives 3.04.
        assert_rounds_to(joint(&[d_prime(0.90, 0.06), 1.1]), "3.04");
    }

    #[test]
    fn ppv_depends_on_the_base_rate() {
        assert_rounds_to(decibans(9.5), "9.8");
        assert_rounds_to(100.0 * ppv(0.95, 0.10, 0.001), "0.94");
        assert_rounds_to(100.0 * ppv(0.95, 0.10, 0.01), "8.8");
        // The reference values were computed from the rounded d'.
        let target_d_prime = 2.93;
        for (fp, detected, ppv_if_rare, ppv_if_common) in [
            (0.01, "0.73", "0.07", "0.42"),
            (0.005, "0.64", "0.11", "0.56"),
            (0.001, "0.44", "0.30", "0.82"),
        ] {
            assert_rounds_to(pd(target_d_prime, fp), detected);
            assert_rounds_to(ppv(pd(target_d_prime, fp), fp, 0.001), ppv_if_rare);
            assert_rounds_to(ppv(pd(target_d_prime, fp), fp, 0.01), ppv_if_common);
        }
    }

    #[test]
    fn misses_allowed_follow_from_the_number_of_positives() {
        for (n, allowed) in [(19, 0), (78, 2), (200, 9), (500, 24)] {
            assert_eq!(misses_allowed(n, 0.05), Some(allowed));
        }
        assert_eq!(misses_allowed(18, 0.05), None);
        assert_eq!(positives_needed(0.05), 19);
        assert_eq!(positives_needed(0.01), 99);
        for (n, percent) in [(59, "5"), (100, "3"), (299, "1")] {
            assert_rounds_to(100.0 * bound_after_no_miss(n), percent);
        }
    }
}
