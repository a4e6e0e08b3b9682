//! Wald's sequential probability ratio test (SPRT), which takes measurements ("looks") until the evidence crosses a
//! bound.

use super::normal::quantile;
use crate::noise::SeededRng;

/// A sequential test that classifies a container as clear or as a threat from independent measurements.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct SequentialTest {
    /// Target false positive rate.
    pub alpha: f64,
    /// Target false negative rate.
    pub beta: f64,
    /// The d' of a single measurement.
    pub d_prime: f64,
}

/// The mean number of measurements that a test takes.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct MeanMeasurements {
    /// Mean for clear containers.
    pub clear: f64,
    /// Mean for containers with a threat.
    pub threat: f64,
}

impl SequentialTest {
    /// Returns Wald's bounds on the summed log-likelihood ratio, in nats: ln(beta / (1 - alpha)) and ln((1 - beta) /
    /// alpha). A sum below the first means clear, and a sum above the second means a threat.
    pub fn bounds(&self) -> (f64, f64) {
        (
            libm::log(self.beta / (1.0 - self.alpha)),
            libm::log((1.0 - self.beta) / self.alpha),
        )
    }

    /// Returns the mean number of measurements by Wald's identity, ignoring the final overshoot of the bound.
    pub fn mean_measurements(&self) -> MeanMeasurements {
        let (lower, upper) = self.bounds();
        let mean_evidence_per_measurement = self.d_prime * self.d_prime / 2.0;
        MeanMeasurements {
            clear: -(self.alpha * upper + (1.0 - self.alpha) * lower) / mean_evidence_per_measurement,
            threat: ((1.0 - self.beta) * upper + self.beta * lower) / mean_evidence_per_measurement,
        }
    }

    /// Returns the number of measurements that a fixed-size test needs for the same error rates: ((z(1 - alpha) + z(1 -
    /// beta)) / d')^2.
    pub fn fixed_size_measurements(&self) -> f64 {
        let root = (quantile(self.alpha) + quantile(self.beta)) / self.d_prime;
        root * root
    }

    /// Simulates the test on `containers` clear containers and as many threats. Measurements of one container have
    /// pairwise correlation `rho` (0 to 1). After `max_measurements`, the sign of the sum determines the result.
    pub fn simulate(&self, rho: f64, containers: u32, max_measurements: u32, seed: u64) -> SequentialTestResults {
        let (lower, upper) = self.bounds();
        let run = |mean: f64, stream: u64| {
            let mut rng = SeededRng::new(seed, stream);
            let (mut measurements, mut alarms) = (0_u64, 0_u64);
            for _ in 0..containers {
                let shared_noise = rng.normal() * libm::sqrt(rho);
                let mut sum = 0.0;
                for _ in 0..max_measurements {
                    let score = mean + shared_noise + rng.normal() * libm::sqrt(1.0 - rho);
                    sum += self.d_prime * score - self.d_prime * self.d_prime / 2.0;
                    measurements += 1;
                    if sum <= lower || sum >= upper {
                        break;
                    }
                }
                alarms += u64::from(sum > 0.0);
            }
            let containers = f64::from(containers.max(1));
            (measurements as f64 / containers, alarms as f64 / containers)
        };
        let (clear, false_positive) = run(0.0, 0);
        let (threat, pd) = run(self.d_prime, 1);
        SequentialTestResults {
            looks: MeanMeasurements { clear, threat },
            false_positive,
            missed: 1.0 - pd,
        }
    }
}

/// The results of simulating a sequential test.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct SequentialTestResults {
    /// Mean number of measurements, including the effect of the final overshoot.
    pub looks: MeanMeasurements,
    /// Fraction of clear containers classified as threats.
    pub false_positive: f64,
    /// Fraction of threats classified as clear.
    pub missed: f64,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sprt(d_prime: f64) -> SequentialTest {
        SequentialTest {
            alpha: 0.001,
            beta: 0.05,
            d_prime,
        }
    }

    #[test]
    fn bounds_and_mean_measurements_match_published_values() {
        let (lower, upper) = sprt(1.0).bounds();
        assert_eq!(
            format!("{upper:+.2} {:.1}", upper * 10.0 / std::f64::consts::LN_10),
            "+6.86 29.8"
        );
        // The reference rounds -2.9947 to -2.99.
        assert_eq!(
            format!("{lower:.2} {:.1}", lower * 10.0 / std::f64::consts::LN_10),
            "-2.99 -13.0"
        );
        for (d_prime, clear, threat, fixed) in [
            (0.5, "23.9", "50.9", "89.7"),
            (1.0, "6.0", "12.7", "22.4"),
            (1.5, "2.7", "5.7", "10.0"),
            (2.0, "1.5", "3.2", "5.6"),
        ] {
            let measurements = sprt(d_prime).mean_measurements();
            assert_eq!(
                format!("{:.1} {:.1}", measurements.clear, measurements.threat),
                format!("{clear} {threat}")
            );
            assert_eq!(format!("{:.1}", sprt(d_prime).fixed_size_measurements()), fixed);
        }
    }

    #[test]
    fn simulation_meets_error_targets_and_slightly_exceeds_wald_mean() {
        let wald = sprt(0.5).mean_measurements();
        let simulated = sprt(0.5).simulate(0.0, 4_000, 10_000, 1);
        assert_eq!(simulated, sprt(0.5).simulate(0.0, 4_000, 10_000, 1));
        assert!(
            simulated.false_positive <= 0.003 && simulated.missed <= 0.055,
            "{simulated:?}"
        );
        assert!(
            simulated.looks.clear > wald.clear && simulated.looks.clear < 1.2 * wald.clear,
            "{simulated:?}"
        );
        assert!(
            simulated.looks.threat > wald.threat && simulated.looks.threat < 1.2 * wald.threat,
            "{simulated:?}"
        );
    }

    #[test]
    fn correlated_measurements_exceed_the_false_positive_target() {
        let simulated = sprt(1.0).simulate(0.3, 4_000, 100, 2);
        assert!(simulated.false_positive > 0.02, "{simulated:?}");
    }
}
