//! The nuisance subspace: the signal components that do not come from the load and are projected out before fitting. It
//! consists of the common mode (the signal that all sensors share) and a set of orthonormal directions.
//!
//! Fitting a dipole uses only the parts of its response columns that lie outside the subspace, and needs only their
//! inner products. If P projects onto the subspace, then (a - Pa)(b - Pb) = ab - (Pa)(Pb), so those parts never have to
//! be computed.
#![allow(clippy::needless_range_loop, reason = "indices are clearer for small matrices")]

use multiversion::multiversion;

/// A vector with one value per sensor and sample, in sensor-major order.
pub(super) type Column = Vec<f64>;

/// One column for each axis of a dipole's moment.
pub(super) type Columns = [Column; 3];

/// A column is linearly independent if more than this fraction of its power remains after orthogonalisation.
pub(super) const INDEPENDENCE_TOLERANCE: f64 = 1e-6;
/// Number of independent accumulators, which allow SIMD vectorisation.
const SIMD_LANES: usize = 16;
/// Number of values processed against all directions at a time, so that they stay in the L1 cache.
const BLOCK_LEN: usize = 512;

/// A basis of the nuisance subspace.
#[derive(Debug, Clone)]
pub(super) struct NuisanceSubspace {
    samples: usize,
    /// 1/noise for each value. This is also the direction of each sample's common mode after noise normalisation.
    inverse_noise: Column,
    /// Squared norm of each sample's common-mode direction. Empty if there is only one sensor.
    common_mode_power: Vec<f64>,
    /// Orthonormal, and orthogonal to the common mode.
    directions: Vec<Column>,
}

/// Columns together with their coordinates in the nuisance subspace.
#[derive(Debug, Clone)]
pub(super) struct ProjectedColumns {
    pub(super) columns: Columns,
    /// Coordinates along each sample's normalised common-mode direction.
    common_mode: Columns,
    /// Coordinates along each of the nuisance `directions`.
    coordinates: Vec<[f64; 3]>,
}

/// The inner products needed to fit three columns to the residual.
#[derive(Debug, Clone, Copy)]
pub(super) struct Gram {
    /// Power of each column before the nuisance subspace is removed.
    pub(super) raw_power: [f64; 3],
    /// Gram matrix after the nuisance subspace is removed.
    pub(super) products: [[f64; 3]; 3],
    /// Inner product of each column with the residual.
    pub(super) rhs: [f64; 3],
}

impl NuisanceSubspace {
    /// Creates a subspace that contains only the common mode. `noise` must have one positive entry per value.
    pub(super) fn new(sensors: usize, noise: &[f64]) -> Self {
        let inverse_noise: Column = noise.iter().map(|noise| 1.0 / noise).collect();
        let samples = (noise.len() / sensors.max(1)).max(1);
        let mut common_mode_power = vec![0.0; if sensors > 1 { samples } else { 0 }];
        for sensor_row in inverse_noise.chunks(samples) {
            add_products(&mut common_mode_power, sensor_row, sensor_row);
        }
        Self {
            samples,
            common_mode_power,
            inverse_noise,
            directions: Vec::new(),
        }
    }

    /// Returns the number of directions, excluding the common mode.
    pub(super) fn len(&self) -> usize {
        self.directions.len()
    }

    /// Returns 1/noise for each value.
    pub(super) fn inverse_noise(&self) -> &[f64] {
        &self.inverse_noise
    }

    /// Returns the column's coordinate along each sample's normalised common-mode direction.
    fn common_mode(&self, column: &[f64]) -> Column {
        let mut common = vec![0.0; self.common_mode_power.len()];
        for (column, inverse) in column.chunks(self.samples).zip(self.inverse_noise.chunks(self.samples)) {
            add_products(&mut common, column, inverse);
        }
        for (common, power) in common.iter_mut().zip(&self.common_mode_power) {
            *common /= power.sqrt();
        }
        common
    }

    /// Returns `column` with its nuisance component removed.
    pub(super) fn project_out(&self, column: Column) -> Column {
        let mut column = self.remove_common_mode(column);
        for direction in &self.directions {
            subtract_projection(&mut column, direction);
        }
        column
    }

    fn remove_common_mode(&self, mut column: Column) -> Column {
        let mut common = self.common_mode(&column);
        for (common, power) in common.iter_mut().zip(&self.common_mode_power) {
            *common /= power.sqrt();
        }
        for (column, inverse) in column
            .chunks_mut(self.samples)
            .zip(self.inverse_noise.chunks(self.samples))
        {
            for ((value, inverse), common) in column.iter_mut().zip(inverse).zip(&common) {
                *value -= common * inverse;
            }
        }
        column
    }

    /// Like [`NuisanceSubspace::project_out`], for three columns at once.
    fn project_out_each(&self, columns: Columns) -> Columns {
        let mut columns = columns.map(|column| self.remove_common_mode(column));
        let coordinates = coordinates_along_each(&columns, &self.directions);
        subtract_projections(&mut columns, &self.directions, &coordinates);
        columns
    }

    /// Extends the subspace with `column`. Returns false if the subspace already contains it.
    pub(super) fn add(&mut self, column: Column) -> bool {
        let raw_power = inner_product(&column, &column);
        let orthogonal = self.project_out(self.project_out(column));
        self.push_direction(orthogonal, INDEPENDENCE_TOLERANCE * raw_power)
    }

    /// Extends the subspace with each column that has more than `min_fraction` of its power outside it. Removes the new
    /// directions from `residual`.
    pub(super) fn add_each(&mut self, columns: Columns, min_fraction: f64, residual: &mut [f64]) {
        let first_new = self.directions.len();
        let raw_power = columns.each_ref().map(|column| inner_product(column, column));
        let orthogonal = self.project_out_each(self.project_out_each(columns));
        for (mut orthogonal, raw_power) in orthogonal.into_iter().zip(raw_power) {
            for _ in 0..2 {
                let new = &self.directions[first_new..];
                new.iter()
                    .for_each(|direction| subtract_projection(&mut orthogonal, direction));
            }
            if self.push_direction(orthogonal, min_fraction * raw_power)
                && let Some(direction) = self.directions.last()
            {
                subtract_projection(residual, direction);
            }
        }
    }

    /// Normalises `orthogonal` and adds it as a direction if its power exceeds `min_power`. The caller must have
    /// orthogonalised it twice, which leaves only rounding error (Giraud, Langou and Rozloznik, Computers and
    /// Mathematics with Applications 50 (2005) 1069).
    fn push_direction(&mut self, mut orthogonal: Column, min_power: f64) -> bool {
        let power = inner_product(&orthogonal, &orthogonal);
        let is_new = power.is_finite() && power > min_power;
        if is_new {
            let length = power.sqrt();
            orthogonal.iter_mut().for_each(|value| *value /= length);
            self.directions.push(orthogonal);
        }
        is_new
    }

    /// Precomputes the coordinates that [`NuisanceSubspace::products`] needs.
    pub(super) fn project(&self, columns: Columns) -> ProjectedColumns {
        ProjectedColumns {
            common_mode: columns.each_ref().map(|column| self.common_mode(column)),
            coordinates: coordinates_along_each(&columns, &self.directions),
            columns,
        }
    }

    /// Returns the pairwise inner products of two sets of columns, excluding their nuisance components.
    pub(super) fn products(&self, a: &ProjectedColumns, b: &ProjectedColumns) -> [[f64; 3]; 3] {
        let mut products = inner_products(&a.columns, &b.columns);
        for (products, common) in products.iter_mut().zip(inner_products(&a.common_mode, &b.common_mode)) {
            products
                .iter_mut()
                .zip(common)
                .for_each(|(product, common)| *product -= common);
        }
        for (a, b) in a.coordinates.iter().zip(&b.coordinates) {
            subtract_outer_product(&mut products, a, b);
        }
        products
    }

    /// Returns the columns' inner products with each other and with `residual`.
    pub(super) fn gram(&self, projected: &ProjectedColumns, residual: &[f64]) -> Gram {
        Gram {
            raw_power: projected.columns.each_ref().map(|column| inner_product(column, column)),
            products: self.products(projected, projected),
            rhs: projected
                .columns
                .each_ref()
                .map(|column| inner_product(column, residual)),
        }
    }

    /// Updates `gram` for the directions added from index `first` onwards. `residual` must already have those
    /// directions removed.
    pub(super) fn updated_gram(&self, first: usize, gram: &Gram, columns: &Columns, residual: &[f64]) -> Gram {
        let mut products = gram.products;
        for coordinates in coordinates_along_each(columns, &self.directions[first..]) {
            subtract_outer_product(&mut products, &coordinates, &coordinates);
        }
        Gram {
            raw_power: gram.raw_power,
            products,
            rhs: columns.each_ref().map(|column| inner_product(column, residual)),
        }
    }
}

/// Subtracts one direction's contribution from `products`, given both column sets' coordinates along it.
fn subtract_outer_product(products: &mut [[f64; 3]; 3], a: &[f64; 3], b: &[f64; 3]) {
    for i in 0..3 {
        for j in 0..3 {
            products[i][j] -= a[i] * b[j];
        }
    }
}

/// Returns the dot product of two columns.
#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
pub(super) fn inner_product(left: &[f64], right: &[f64]) -> f64 {
    let mut sums = [0.0; SIMD_LANES];
    let (left, left_tail) = left.as_chunks::<SIMD_LANES>();
    let (right, right_tail) = right.as_chunks::<SIMD_LANES>();
    for (left, right) in left.iter().zip(right) {
        for lane in 0..SIMD_LANES {
            sums[lane] += left[lane] * right[lane];
        }
    }
    for ((sum, left), right) in sums.iter_mut().zip(left_tail).zip(right_tail) {
        *sum += left * right;
    }
    sums.iter().sum()
}

fn inner_products(a: &Columns, b: &Columns) -> [[f64; 3]; 3] {
    a.each_ref().map(|a| b.each_ref().map(|b| inner_product(a, b)))
}

/// Adds the element-wise product of `left` and `right` to `sums`.
#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
fn add_products(sums: &mut [f64], left: &[f64], right: &[f64]) {
    for ((sum, left), right) in sums.iter_mut().zip(left).zip(right) {
        *sum += left * right;
    }
}

/// Returns the inner products of the columns with each direction.
fn coordinates_along_each(columns: &Columns, directions: &[Column]) -> Vec<[f64; 3]> {
    directions
        .iter()
        .map(|direction| coordinates_along(columns, direction))
        .collect()
}

/// Returns the inner products of the columns with one direction.
#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
fn coordinates_along(columns: &Columns, direction: &[f64]) -> [f64; 3] {
    let mut sums = [[0.0; SIMD_LANES]; 3];
    let (direction, tail) = direction.as_chunks::<SIMD_LANES>();
    let [x, y, z] = columns.each_ref().map(|column| column.as_chunks::<SIMD_LANES>());
    for (((x, y), z), direction) in x.0.iter().zip(y.0).zip(z.0).zip(direction) {
        for lane in 0..SIMD_LANES {
            sums[0][lane] += x[lane] * direction[lane];
            sums[1][lane] += y[lane] * direction[lane];
            sums[2][lane] += z[lane] * direction[lane];
        }
    }
    for (sums, column) in sums.iter_mut().zip([x.1, y.1, z.1]) {
        for ((sum, value), direction) in sums.iter_mut().zip(column).zip(tail) {
            *sum += value * direction;
        }
    }
    sums.map(|sums| sums.iter().sum())
}

/// Subtracts from each column its components along `directions`, given their precomputed `coordinates`.
#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
fn subtract_projections(columns: &mut Columns, directions: &[Column], coordinates: &[[f64; 3]]) {
    let (quads, tail) = directions.as_chunks::<4>();
    let (quad_coordinates, tail_coordinates) = coordinates.as_chunks::<4>();
    let values = columns[0].len();
    for first in (0..values).step_by(BLOCK_LEN) {
        let block = first..(first + BLOCK_LEN).min(values);
        for (axis, column) in columns.iter_mut().enumerate() {
            let column = &mut column[block.clone()];
            for (directions, coordinates) in quads.iter().zip(quad_coordinates) {
                let [a, b, c, d] = directions.each_ref().map(|vector| &vector[block.clone()]);
                let [scale_a, scale_b, scale_c, scale_d] = coordinates.map(|coordinates| coordinates[axis]);
                for ((((value, a), b), c), d) in column.iter_mut().zip(a).zip(b).zip(c).zip(d) {
                    *value -= scale_a * a + scale_b * b + scale_c * c + scale_d * d;
                }
            }
            for (direction, coordinates) in tail.iter().zip(tail_coordinates) {
                for (value, element) in column.iter_mut().zip(&direction[block.clone()]) {
                    *value -= coordinates[axis] * element;
                }
            }
        }
    }
}

/// Subtracts from `column` its component along the unit vector `direction`.
fn subtract_projection(column: &mut [f64], direction: &[f64]) {
    let coordinate = inner_product(direction, column);
    for (value, direction) in column.iter_mut().zip(direction) {
        *value -= coordinate * direction;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_noise::TestRng;

    const SENSORS: usize = 3;
    const VALUES: usize = 60;

    fn random_column(rng: &mut TestRng) -> Column {
        (0..VALUES).map(|_| rng.normal()).collect()
    }

    #[test]
    fn inner_products_match_explicit_projection() {
        let mut rng = TestRng(5);
        let sigma: Column = (0..VALUES).map(|_| 1.0 + rng.uniform()).collect();
        let mut nuisance = NuisanceSubspace::new(SENSORS, &sigma);
        let mut gram_at_three_directions = None;
        let columns = [0; 3].map(|_| random_column(&mut rng));
        let others = [0; 3].map(|_| random_column(&mut rng));
        for directions in 1..=10 {
            assert!(nuisance.add(random_column(&mut rng)));
            let residual = nuisance.project_out(random_column(&mut rng));
            let projected = nuisance.project(columns.clone());
            let gram = nuisance.gram(&projected, &residual);
            let with_others = nuisance.products(&projected, &nuisance.project(others.clone()));
            let orthogonal = columns.clone().map(|column| nuisance.project_out(column));
            for a in 0..3 {
                for b in 0..3 {
                    assert!((gram.products[a][b] - inner_product(&orthogonal[a], &orthogonal[b])).abs() < 1e-9);
                    assert!((with_others[a][b] - inner_product(&orthogonal[a], &others[b])).abs() < 1e-9);
                }
                assert!((gram.rhs[a] - inner_product(&orthogonal[a], &residual)).abs() < 1e-9);
            }
            if directions == 3 {
                gram_at_three_directions = Some(gram);
            } else if let Some(gram_at_three_directions) = &gram_at_three_directions {
                let updated = nuisance.updated_gram(3, gram_at_three_directions, &columns, &residual);
                for a in 0..3 {
                    assert!(
                        (updated.products[a][0] - gram.products[a][0]).abs() < 1e-9,
                        "{directions}"
                    );
                    assert!((updated.rhs[a] - gram.rhs[a]).abs() < 1e-9);
                }
            }
        }
        assert_eq!(nuisance.len(), 10);
    }

    #[test]
    fn rejects_duplicate_direction_and_removes_common_mode() {
        let mut rng = TestRng(6);
        let sigma: Column = (0..VALUES).map(|_| 1.0 + rng.uniform()).collect();
        let mut nuisance = NuisanceSubspace::new(SENSORS, &sigma);
        let first = random_column(&mut rng);
        assert!(nuisance.add(first.clone()));
        assert!(!nuisance.add(first));
        // A noise-normalised field that varies over time but is the same for all sensors.
        let drift: Column = (0..VALUES)
            .map(|index| ((index % (VALUES / SENSORS)) as f64).sin() / sigma[index])
            .collect();
        let residual = nuisance.project_out(drift);
        assert!(inner_product(&residual, &residual) < 1e-20);
    }
}
