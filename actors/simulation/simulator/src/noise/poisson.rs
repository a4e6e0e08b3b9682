//! Poisson sampling, by multiplying uniform variates for small means and by transformed rejection otherwise (Hörmann
//! 1993, PTRS).

use super::SeededRng;

/// A Poisson distribution with precomputed constants, for drawing many samples with the same mean.
#[derive(Debug, Clone, Copy)]
pub(super) struct Poisson {
    mean: f64,
    /// Set only for the multiplication method.
    exp_neg_mean: f64,
    // The remaining fields are the constants of the PTRS algorithm, named as in Hörmann's paper.
    a: f64,
    b: f64,
    inverse_alpha: f64,
    v_r: f64,
}

impl Poisson {
    /// Smaller means use the multiplication method.
    const PTRS_MIN_MEAN: f64 = 10.0;

    /// Creates the distribution. If `mean` is not positive, every sample is 0.
    pub(super) fn new(mean: f64) -> Self {
        let mean = if mean > 0.0 { mean } else { 0.0 };
        let b = 0.931 + 2.53 * libm::sqrt(mean);
        Self {
            mean,
            exp_neg_mean: if mean < Self::PTRS_MIN_MEAN {
                libm::exp(-mean)
            } else {
                0.0
            },
            a: -0.059 + 0.024_83 * b,
            b,
            inverse_alpha: 1.123_9 + 1.132_8 / (b - 3.4),
            v_r: 0.927_7 - 3.622_4 / (b - 2.0),
        }
    }

    /// Draws one sample.
    pub(super) fn draw(&self, rng: &mut SeededRng) -> u64 {
        if self.mean <= 0.0 {
            return 0;
        }
        if self.mean < Self::PTRS_MIN_MEAN {
            let mut count = 0;
            let mut product = rng.unit();
            while product > self.exp_neg_mean {
                count += 1;
                product *= rng.unit();
            }
            return count;
        }
        let Self { mean, a, b, .. } = *self;
        loop {
            let u = rng.unit() - 0.5;
            let v = 1.0 - rng.unit();
            let us = 0.5 - libm::fabs(u);
            let k = (2.0 * a / us + b) * u + mean + 0.43;
            if us >= 0.07 && v <= self.v_r {
                // This branch is taken only near the mean, where `k` is positive, so truncation equals `floor`.
                return k as u64;
            }
            let k = libm::floor(k);
            if k < 0.0 || (us < 0.013 && v > us) {
                continue;
            }
            let log_scaled_v = libm::log(v * self.inverse_alpha / (a / (us * us) + b));
            if log_scaled_v <= k * libm::log(mean) - mean - log_factorial(k) {
                return k as u64;
            }
        }
    }
}

/// Returns ln k! for an integer k, from a table below 10 and from Stirling's series otherwise (error below 1e-10).
fn log_factorial(k: f64) -> f64 {
    const FACTORIALS: [f64; 10] = [1.0, 1.0, 2.0, 6.0, 24.0, 120.0, 720.0, 5_040.0, 40_320.0, 362_880.0];
    const HALF_LOG_TWO_PI: f64 = 0.918_938_533_204_672_7;
    if k < 10.0 {
        return FACTORIALS
            .get(k as usize)
            .map_or(0.0, |factorial| libm::log(*factorial));
    }
    let n = k + 1.0;
    let square = n * n;
    (n - 0.5) * libm::log(n) - n
        + HALF_LOG_TWO_PI
        + (1.0 / 12.0 - (1.0 / 360.0 - 1.0 / (1_260.0 * square)) / square) / n
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_factorial_agrees_with_the_sum_of_logarithms() {
        let mut sum = 0.0;
        for k in 1..200 {
            sum += f64::from(k).ln();
            assert!((log_factorial(f64::from(k)) - sum).abs() < 1e-9, "{k}");
        }
    }
}
