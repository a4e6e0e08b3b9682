//! Detection probability when some containers are shielded from one sensor, under two ways of scoring that sensor.

use super::normal::{cdf, tail};

/// How a sensor is scored on a container that is shielded from it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hidden {
    /// No evidence: a likelihood ratio of 1. This is the correct treatment.
    SaysNothing,
    /// The score of an average compliant container: -d'^2 / 2 nats. Models the mistake of treating "no alarm" as
    /// "clear".
    ReadAsClear,
}

/// Returns the overall detection probability at the single log-likelihood-ratio threshold that gives an overall rate of
/// `false_positive`.
///
/// A fraction `shielded_share` of containers, with or without a threat, is shielded from the sensor with `d_prime`. The
/// other sensors are independent of it and have a combined d' of `other_d_prime`. The threshold is found by bisection.
pub fn hidden_pd(d_prime: f64, rest: f64, hidden: f64, reading: Hidden, false_positive: f64) -> f64 {
    let joint = libm::sqrt(d_prime * d_prime + rest * rest);
    let shift = match reading {
        Hidden::SaysNothing => 0.0,
        Hidden::ReadAsClear => d_prime * d_prime / 2.0,
    };
    // The log-likelihood ratio is normal with standard deviation d' and mean -d'^2 / 2 (compliant) or +d'^2 / 2
    // (threat).
    let false_positives = |t: f64| {
        (1.0 - hidden) * tail((t + joint * joint / 2.0) / joint) + hidden * tail((t + shift + rest * rest / 2.0) / rest)
    };
    let (mut low, mut high) = (-100.0, 100.0);
    for _ in 0..100 {
        let middle = (low + high) / 2.0;
        if false_positives(middle) > false_positive {
            low = middle;
        } else {
            high = middle;
        }
    }
    let seen = cdf((joint * joint / 2.0 - low) / joint);
    let unseen = cdf((rest * rest / 2.0 - low - shift) / rest);
    (1.0 - hidden) * seen + hidden * unseen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_of_boxes_that_cannot_be_seen_comes_out() {
        let row =
            |reading| [0.0, 0.05, 0.10, 0.20, 0.30].map(|hidden| 1000.0 * hidden_pd(2.836, 1.1, hidden, reading, 0.10));
        // Values are in thousandths. The reference table is rounded to 0.01, or in places to 0.005.
        for (value, shown) in row(Hidden::SaysNothing)
            .into_iter()
            .zip([960.0, 945.0, 925.0, 880.0, 830.0])
        {
            assert!((value - shown).abs() <= 5.0, "{value} is not {shown}");
        }
        for (value, shown) in row(Hidden::ReadAsClear)
            .into_iter()
            .zip([960.0, 920.0, 870.0, 780.0, 690.0])
        {
            assert!((value - shown).abs() <= 5.0, "{value} is not {shown}");
        }
    }
}
