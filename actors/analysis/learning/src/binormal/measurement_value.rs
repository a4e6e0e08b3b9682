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
    /// The threshold is the score at which holding and releasing have equal expected cost:
    /// `(ln((1 - prior) * false_hold_cost / (prior * miss_cost)) + d'^2 / 2) / d'`.
    pub fn evaluate(prior: f64, d_prime: f64, costs: Costs) -> Self {
        let (false_hold_cost, measurement_cost) = (costs.needless, costs.look);
        let cost_now = (prior * costs.miss).min((1.0 - prior) * false_hold_cost);
        let ratio = (1.0 - prior) * false_hold_cost / (prior * costs.miss);
        let threshold = (libm::log(ratio) + d_prime * d_prime / 2.0) / d_prime;
        let (false_positive, pd) = (tail(threshold), cdf(d_prime - threshold));
        let cost_after = prior * costs.miss * (1.0 - pd) + (1.0 - prior) * false_hold_cost * false_positive;
        Self {
            cost_now,
            threshold,
            false_positive,
            pd,
            cost_after,
            value: cost_now - cost_after - measurement_cost,
        }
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
        let common_threat = MeasurementValue::evaluate(0.01, 2.84, COSTS);
        assert_eq!(
            format!("{:.1} {:.4}", common_threat.cost_now, common_threat.threshold),
            "10.0 1.6605"
        );
        assert_eq!(
            format!("{:.4} {:.4}", common_threat.false_positive, common_threat.pd),
            "0.0484 0.8809"
        );
        assert_eq!(
            format!("{:.4} {:+.2}", common_threat.cost_after, common_threat.value),
            "2.1495 +6.55"
        );
        let rare_threat = MeasurementValue::evaluate(0.001, 2.84, COSTS);
        assert_eq!(
            format!("{:.1} {:.4}", rare_threat.cost_now, rare_threat.threshold),
            "1.0 2.4745"
        );
        assert_eq!(
            format!("{:.4} {:.4}", rare_threat.false_positive, rare_threat.pd),
            "0.0067 0.6426"
        );
        assert_eq!(
            format!("{:.4} {:+.2}", rare_threat.cost_after, rare_threat.value),
            "0.4907 -0.79"
        );
        assert_eq!(
            format!("{:+.2}", MeasurementValue::evaluate(0.01, 1.0, COSTS).value),
            "+0.63"
        );
    }
}
