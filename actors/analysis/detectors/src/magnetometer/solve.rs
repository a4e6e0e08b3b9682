//! Solves small symmetric linear systems by Cholesky decomposition.

/// Returns the lower Cholesky factor of a symmetric matrix and its log-determinant, or `None` if a pivot does not
/// exceed `min_pivot`.
pub(super) fn cholesky<const N: usize>(matrix: [[f64; N]; N], min_pivot: f64) -> Option<([[f64; N]; N], f64)> {
    let mut factor = [[0.0; N]; N];
    let mut log_determinant = 0.0;
    for i in 0..N {
        for j in 0..=i {
            let sum: f64 = (0..j).map(|k| factor[i][k] * factor[j][k]).sum();
            let remainder = matrix[i][j] - sum;
            if i == j {
                if !remainder.is_finite() || remainder <= min_pivot {
                    return None;
                }
                factor[i][i] = remainder.sqrt();
                log_determinant += remainder.ln();
            } else {
                factor[i][j] = remainder / factor[j][j];
            }
        }
    }
    Some((factor, log_determinant))
}

/// Solves L L^T x = `rhs`, where L is `factor`.
pub(super) fn solve<const N: usize>(factor: &[[f64; N]; N], rhs: [f64; N]) -> [f64; N] {
    let mut x = rhs;
    for i in 0..N {
        for k in 0..i {
            x[i] -= factor[i][k] * x[k];
        }
        x[i] /= factor[i][i];
    }
    for i in (0..N).rev() {
        for k in i + 1..N {
            x[i] -= factor[k][i] * x[k];
        }
        x[i] /= factor[i][i];
    }
    x
}
