//! Detection probability when some containers are shielded from one sensor, under two ways of scoring that sensor.

use super::normal::{cdf, tail};

/// How a sensor is scored on a container that is shielded from it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShieldedScoring {
    /// No evidence: a likelihood ratio of 1. This is the correct treatment.
    SaysNothing,
    /// The score of an average compliant container: -d'^2 / 2 nats. Models the mistake of treating "no alarm" as
    /// "clear".
    ReadAsClear,
}

/// Returns the detection probability over all containers. Shielded and unshielded containers share one threshold on the
/// log-likelihood ratio, which is set so that the overall false positive rate is `false_positive`.
///
/// A fraction `shielded_share` of containers, with or without a threat, is shielded from the sensor with `d_prime`. The
/// other sensors are independent of it and have a combined d' of `other_d_prime`. The threshold is found by bisection.
pub fn pd_with_shielding(
    d_prime: f64,
    other_d_prime: f64,
    shielded_share: f64,
    scoring: ShieldedScoring,
    false_positive: f64,
) -> f64 {
    let joint_d_prime = libm::sqrt(d_prime * d_prime + other_d_prime * other_d_prime);
    let shift = match scoring {
        ShieldedScoring::SaysNothing => 0.0,
        ShieldedScoring::ReadAsClear => d_prime * d_prime / 2.0,
    };
    // The log-likelihood ratio is normal with standard deviation d' and mean -d'^2 / 2 (compliant) or +d'^2 / 2
    // (threat).
    let false_positive_rate_at = |t: f64| {
        (1.0 - shielded_share) * tail((t + joint_d_prime * joint_d_prime / 2.0) / joint_d_prime)
            + shielded_share * tail((t + shift + other_d_prime * other_d_prime / 2.0) / other_d_prime)
    };
    let (mut low, mut high) = (-100.0, 100.0);
    for _ in 0..100 {
        let middle = (low + high) / 2.0;
        if false_positive_rate_at(middle) > false_positive {
            low = middle;
        } else {
            high = middle;
        }
    }
    let unshielded_pd = cdf((joint_d_prime * joint_d_prime / 2.0 - low) / joint_d_prime);
    let shielded_pd = cdf((other_d_prime * other_d_prime / 2.0 - low - shift) / other_d_prime);
    (1.0 - shielded_share) * unshielded_pd + shielded_share * shielded_pd
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detection_with_shielding_matches_reference_table() {
        let pd_permille_by_shielded_share = |scoring| {
            [0.0, 0.05, 0.10, 0.20, 0.30]
                .map(|shielded_share| 1000.0 * pd_with_shielding(2.836, 1.1, shielded_share, scoring, 0.10))
        };
        // Values are in thousandths. The reference table is rounded to 0.01, or in places to 0.005.
        for (value, expected) in pd_permille_by_shielded_share(ShieldedScoring::SaysNothing)
            .into_iter()
            .zip([960.0, 945.0, 925.0, 880.0, 830.0])
        {
            assert!((value - expected).abs() <= 5.0, "{value} is not {expected}");
        }
        for (value, expected) in pd_permille_by_shielded_share(ShieldedScoring::ReadAsClear)
            .into_iter()
            .zip([960.0, 920.0, 870.0, 780.0, 690.0])
        {
            assert!((value - expected).abs() <= 5.0, "{value} is not {expected}");
        }
    }
}
