//! Dot products and the Cholesky decomposition.

use multiversion::multiversion;

/// Number of independent accumulators. With a single accumulator, the floating-point additions would have to run in
/// order, which prevents vectorisation.
const SIMD_LANES: usize = 8;

/// Returns the sum of the element-wise products of three equal-length slices.
#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
pub(crate) fn weighted_dot(weights: &[f64], a: &[f64], b: &[f64]) -> f64 {
    let mut sums = [0.0; SIMD_LANES];
    let (weights, weights_tail) = weights.as_chunks::<SIMD_LANES>();
    let (a, a_tail) = a.as_chunks::<SIMD_LANES>();
    let (b, b_tail) = b.as_chunks::<SIMD_LANES>();
    for ((weights, a), b) in weights.iter().zip(a).zip(b) {
        for lane in 0..SIMD_LANES {
            sums[lane] += weights[lane] * a[lane] * b[lane];
        }
    }
    for ((weight, a), b) in weights_tail.iter().zip(a_tail).zip(b_tail) {
        sums[0] += weight * a * b;
    }
    sums.iter().sum()
}

/// The decomposition L L^T of a symmetric, positive definite matrix.
#[derive(Debug, Clone, PartialEq)]
pub struct Cholesky {
    rows: Vec<Vec<f64>>,
}

impl Cholesky {
    /// Factors the matrix whose lower triangle is given row by row. Returns `None` if it is not positive definite.
    pub(crate) fn factor(rows: Vec<Vec<f64>>) -> Option<Self> {
        Self::with_min_pivot(rows, 0.0_f64.next_up()).ok()
    }

    /// Factors the matrix whose lower triangle is given row by row.
    ///
    /// # Errors
    /// Returns the index of the first row whose pivot is below `min_pivot` or not finite.
    pub fn with_min_pivot(mut rows: Vec<Vec<f64>>, min_pivot: f64) -> Result<Self, usize> {
        for i in 0..rows.len() {
            let (earlier_rows, rest) = rows.split_at_mut(i);
            let row = rest.first_mut().ok_or(i)?;
            for (column, earlier_row) in earlier_rows.iter().enumerate() {
                row[column] = (row[column] - dot(&row[..column], earlier_row)) / earlier_row[column];
            }
            let pivot = row[i] - dot(&row[..i], &row[..i]);
            if !(pivot.is_finite() && pivot >= min_pivot) {
                return Err(i);
            }
            row[i] = libm::sqrt(pivot);
        }
        Ok(Self { rows })
    }

    /// The rows of L.
    pub fn rows(&self) -> &[Vec<f64>] {
        &self.rows
    }

    /// Solves L L^T x = `rhs` by forward and backward substitution. If the dimensions differ, uses the smaller.
    pub fn solve(&self, rhs: &[f64]) -> Vec<f64> {
        let size = rhs.len().min(self.rows.len());
        let (rows, mut solution) = (&self.rows[..size], rhs[..size].to_vec());
        for (i, row) in rows.iter().enumerate() {
            solution[i] = (solution[i] - dot(&solution[..i], row)) / row[i];
        }
        for (i, row) in rows.iter().enumerate().rev() {
            let known = solution[i] / row[i];
            solution[i] = known;
            for (unknown, factor) in solution[..i].iter_mut().zip(row) {
                *unknown -= factor * known;
            }
        }
        solution
    }

    /// Natural log of the matrix's determinant.
    pub(crate) fn log_determinant(&self) -> f64 {
        let diagonal = self.rows.iter().filter_map(|row| row.last());
        2.0 * diagonal.map(|value| libm::log(*value)).sum::<f64>()
    }
}

/// Returns the dot product over the length of the shorter slice.
pub(crate) fn dot(a: &[f64], b: &[f64]) -> f64 {
    a.iter().zip(b).map(|(a, b)| a * b).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn solves_known_system_and_rejects_indefinite_matrix() {
        let matrix = Cholesky::factor(vec![vec![4.0], vec![12.0, 37.0], vec![-16.0, -43.0, 98.0]]).unwrap();
        assert!((matrix.log_determinant() - 36.0_f64.ln()).abs() < 1e-9);
        for (actual, expected) in matrix.solve(&[-20.0, -43.0, 192.0]).iter().zip([1.0, 2.0, 3.0]) {
            assert!((actual - expected).abs() < 1e-9);
        }
        assert!(Cholesky::factor(vec![vec![1.0], vec![2.0, 1.0]]).is_none());
    }
}
