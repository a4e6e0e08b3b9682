//! The expected value of taking one more measurement (value of information).

use super::normal::{cdf, tail};

/// Costs, all in the same arbitrary unit.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Costs {
    /// Cost of releasing a threat.
    pub miss: f64,
    /// Cost of holding a compliant container.
    pub needless: f64,
    /// Cost of the measurement, including its duration and queueing.
    pub look: f64,
}

/// The expected costs and benefit of one additional sensor measurement.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct MeasurementValue {
    /// Expected cost of the best action without the measurement.
    pub cost_now: f64,
    /// The container is held if the measured score reaches this threshold.
    pub threshold: f64,
    /// False positive rate at the threshold.
    pub false_positive: f64,
    /// Detection probability at the threshold.
    pub pd: f64,
    /// Expected cost of the best action after the measurement, excluding the cost of measuring.
    pub cost_after: f64,
    /// Expected net saving. The measurement is worthwhile if this is positive.
    pub value: f64,
}

impl MeasurementValue {
    /// Evaluates a measurement by a sensor with `d_prime`, given a `prior` probability of a threat.
    ///
    /// The threshold is the score at which holding and releasing have equal expected cost: x = (ln((1 - p) c_needless /
    /// (p c_miss)) + d'^2 / 2) / d'.
    pub fn evaluate(prior: f64, d_prime: f64, costs: Costs) -> Self {
        let cost_now = (prior * costs.miss).min((1.0 - prior) * costs.needless);
        let ratio = (1.0 - prior) * costs.needless / (prior * costs.miss);
        let threshold = (libm::log(ratio) + d_prime * d_prime / 2.0) / d_prime;
        let (false_positive, pd) = (tail(threshold), cdf(d_prime - threshold));
        let cost_after = prior * costs.miss * (1.0 - pd) + (1.0 - prior) * costs.needless * false_positive;
        Self {
            cost_now,
            threshold,
            false_positive,
            pd,
            cost_after,
            value: cost_now - cost_after - costs.look,
        }
    }
}

// Former names, kept for compatibility with earlier releases.
#[doc(hidden)]
impl MeasurementValue {
    pub fn at(prior: f64, d_prime: f64, costs: Costs) -> Self {
        Self::evaluate(prior, d_prime, costs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const COSTS: Costs = Costs {
        miss: 1000.0,
        needless: 20.0,
        look: 1.3,
    };

    #[test]
    fn measurement_value_matches_published_values() {
        let common = MeasurementValue::evaluate(0.01, 2.84, COSTS);
        assert_eq!(format!("{:.1} {:.4}", common.cost_now, common.threshold), "10.0 1.6605");
        assert_eq!(
            format!("{:.4} {:.4}", common.false_positive, common.pd),
            "0.0484 0.8809"
        );
        assert_eq!(format!("{:.4} {:+.2}", common.cost_after, common.value), "2.1495 +6.55");
        let rare = MeasurementValue::evaluate(0.001, 2.84, COSTS);
        assert_eq!(format!("{:.1} {:.4}", rare.cost_now, rare.threshold), "1.0 2.4745");
        assert_eq!(format!("{:.4} {:.4}", rare.false_positive, rare.pd), "0.0067 0.6426");
        assert_eq!(format!("{:.4} {:+.2}", rare.cost_after, rare.value), "0.4907 -0.79");
        assert_eq!(
            format!("{:+.2}", MeasurementValue::evaluate(0.01, 1.0, COSTS).value),
            "+0.63"
        );
    }
}
