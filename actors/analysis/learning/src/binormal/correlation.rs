//! Models sensors with correlated errors. Computes their joint sensitivity index d', and the error rates that result
//! from summing their evidence as if they were independent.

use portcullis_detectors::linear_algebra::Cholesky;

use super::normal::{cdf, quantile};

/// A correlation matrix, positive definite, with its Cholesky factor L (R = L L^T, lower triangle).
#[derive(Debug, Clone, PartialEq)]
pub struct Correlation {
    rows: Vec<Vec<f64>>,
    factor: Cholesky,
}

/// The matrix is not a valid correlation matrix.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the correlations are inconsistent (the matrix must be symmetric and positive definite with a unit \
     diagonal; the first violation is in row {row}); move them closer to 0"
)]
pub struct NotPositiveDefinite {
    /// Zero-based index of the first invalid row.
    pub row: usize,
}

impl Correlation {
    /// Validates and factorises a matrix given as rows.
    pub fn new(rows: Vec<Vec<f64>>) -> Result<Self, NotPositiveDefinite> {
        let size = rows.len();
        for (i, row) in rows.iter().enumerate() {
            let is_symmetric = |(j, value): (usize, &f64)| rows.get(j).and_then(|other| other.get(i)) == Some(value);
            if row.len() != size || row.get(i) != Some(&1.0) || !row.iter().enumerate().all(is_symmetric) {
                return Err(NotPositiveDefinite { row: i });
            }
        }
        let lower = rows.iter().enumerate().map(|(i, row)| row[..=i].to_vec()).collect();
        // With a pivot below 1e-9, the matrix is so close to singular that its inverse would be rounding noise.
        let factor = Cholesky::with_min_pivot(lower, 1e-9).map_err(|row| NotPositiveDefinite { row })?;
        Ok(Self { rows, factor })
    }

    /// Creates a matrix for `size` sensors in which every pair has correlation `rho`.
    pub fn uniform(size: usize, rho: f64) -> Result<Self, NotPositiveDefinite> {
        let row = |i: usize| (0..size).map(|j| if i == j { 1.0 } else { rho }).collect();
        Self::new((0..size).map(row).collect())
    }

    /// Returns the number of sensors.
    pub fn size(&self) -> usize {
        self.rows.len()
    }

    /// Returns the correlation of sensors `i` and `j`, or 0 if an index is out of range.
    pub fn between(&self, i: usize, j: usize) -> f64 {
        self.rows.get(i).and_then(|row| row.get(j)).copied().unwrap_or(0.0)
    }

    /// Returns the submatrix for `sensors`, in the given order. A principal submatrix is always positive definite.
    pub fn submatrix(&self, sensors: &[usize]) -> Result<Self, NotPositiveDefinite> {
        Self::new(
            sensors
                .iter()
                .map(|i| sensors.iter().map(|j| self.between(*i, *j)).collect())
                .collect(),
        )
    }

    /// Transforms independent standard normal values z into correlated values L z.
    pub fn correlate(&self, independent: &[f64]) -> Vec<f64> {
        self.factor.rows().iter().map(|line| dot(line, independent)).collect()
    }

    /// Computes R^-1 v by forward and backward substitution.
    pub fn solve(&self, v: &[f64]) -> Vec<f64> {
        self.factor.solve(v)
    }

    /// Returns the d' of the optimal combination of all sensors: sqrt(d^T R^-1 d).
    pub fn joint_d_prime(&self, d_primes: &[f64]) -> f64 {
        libm::sqrt(dot(d_primes, &self.solve(d_primes)))
    }

    /// Returns the claimed and actual rates when log-likelihood ratios are summed as if the sensors were independent.
    ///
    /// The sum is proportional to d^T x. Its assumed variance is d^T d and its actual variance is d^T R d. A threat
    /// shifts its mean by d^T d in both cases.
    pub fn naive_sum(&self, d_primes: &[f64], claimed_false_positive: f64) -> NaiveSum {
        let assumed_variance = dot(d_primes, d_primes);
        let actual_variance: f64 = self
            .rows
            .iter()
            .zip(d_primes)
            .map(|(row, d)| d * dot(row, d_primes))
            .sum();
        let (assumed_deviation, actual_deviation) = (libm::sqrt(assumed_variance), libm::sqrt(actual_variance));
        let threshold = -quantile(claimed_false_positive) * assumed_deviation;
        NaiveSum {
            claimed_pd: cdf((assumed_variance - threshold) / assumed_deviation),
            false_positive: cdf(-threshold / actual_deviation),
            pd: cdf((assumed_variance - threshold) / actual_deviation),
        }
    }
}

/// Claimed and actual rates of a sum that ignores correlation.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct NaiveSum {
    /// The detection probability if the sensors were independent.
    pub claimed_pd: f64,
    /// The actual false positive rate.
    pub false_positive: f64,
    /// The actual detection probability.
    pub pd: f64,
}

/// Returns the dot product, ignoring extra elements of the longer slice.
pub(crate) fn dot(a: &[f64], b: &[f64]) -> f64 {
    a.iter().zip(b).map(|(a, b)| a * b).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SENSOR_D_PRIMES: [f64; 4] = [2.84, 1.1, 1.0, 1.0];

    #[test]
    fn naive_sum_rates_match_published_values() {
        let rows = [
            (
                0.01,
                [("1.7", ".85", ".83"), ("3.5", ".85", ".79"), ("5.3", ".85", ".76")],
            ),
            (
                0.05,
                [("6.8", ".96", ".94"), ("9.9", ".96", ".91"), ("12.6", ".96", ".88")],
            ),
            (
                0.10,
                [("12.2", ".98", ".97"), ("15.8", ".98", ".95"), ("18.6", ".98", ".93")],
            ),
        ];
        for (target_rate, cells) in rows {
            for (rho, (false_positive, claimed, real)) in [0.1, 0.3, 0.5].into_iter().zip(cells) {
                let sum = Correlation::uniform(4, rho)
                    .unwrap()
                    .naive_sum(&SENSOR_D_PRIMES, target_rate);
                assert_eq!(
                    format!("{:.1}", 100.0 * sum.false_positive),
                    false_positive,
                    "{target_rate} {rho}"
                );
                assert_eq!(
                    format!("{:.2}", sum.claimed_pd),
                    format!("0{claimed}"),
                    "{target_rate} {rho}"
                );
                assert_eq!(format!("{:.2}", sum.pd), format!("0{real}"), "{target_rate} {rho}");
            }
        }
    }

    #[test]
    fn four_weakly_correlated_sensors_have_joint_d_prime_near_three() {
        let joint = Correlation::uniform(4, 0.1).unwrap().joint_d_prime(&SENSOR_D_PRIMES);
        assert_eq!(format!("{joint:.2}"), "3.08");
    }

    #[test]
    fn solve_inverts_multiplication() {
        let r = Correlation::new(vec![vec![1.0, 0.5, -0.2], vec![0.5, 1.0, 0.3], vec![-0.2, 0.3, 1.0]]).unwrap();
        let x = r.solve(&[1.0, 2.0, 3.0]);
        for (i, expected) in [1.0, 2.0, 3.0].into_iter().enumerate() {
            let product: f64 = x.iter().enumerate().map(|(j, x)| r.between(i, j) * x).sum();
            assert!((product - expected).abs() < 1e-12);
        }
    }

    #[test]
    fn invalid_matrices_are_rejected() {
        assert!(Correlation::uniform(3, -0.6).is_err());
        assert!(Correlation::uniform(2, 1.0).is_err());
        assert!(Correlation::new(vec![vec![1.0, 0.2], vec![0.3, 1.0]]).is_err());
        assert!(Correlation::new(vec![vec![1.0, 0.2]]).is_err());
        assert!(Correlation::uniform(2, f64::NAN).is_err());
    }
}
