//! The nuisance subspace: the signal components that do not come from the load and are projected out before fitting. It
//! consists of the sensors' common mode and a set of orthonormal directions.
//!
//! Fitting a position needs only inner products of the remaining parts of its columns. If P projects onto the subspace,
//! then (a - Pa)(b - Pb) = ab - (Pa)(Pb), so those parts never have to be materialised.
#![allow(clippy::needless_range_loop, reason = "indices are clearer for small matrices")]

use multiversion::multiversion;

/// A vector with one value per sensor and sample, in sensor-major order.
pub(super) type Column = Vec<f64>;

/// One column for each axis of a dipole's moment.
pub(super) type Columns = [Column; 3];

/// A column is linearly independent if more than this fraction of its power remains after orthogonalisation.
pub(super) const INDEPENDENT: f64 = 1e-6;
/// Number of independent accumulators, which allow SIMD vectorisation.
const LANES: usize = 16;
/// Number of values processed against all directions at a time, so that they stay in the L1 cache.
const PART: usize = 512;

/// A basis of the nuisance subspace.
#[derive(Debug, Clone)]
pub(super) struct Nuisance {
    samples: usize,
    /// 1/noise for each value. This is also the direction of each sample's common mode after noise normalisation.
    inverse_noise: Column,
    /// Squared norm of each sample's common-mode direction. Empty if there is only one sensor.
    shared_power: Vec<f64>,
    /// Orthonormal, and orthogonal to the common mode.
    directions: Vec<Column>,
}

/// Columns together with their coordinates in the nuisance subspace.
#[derive(Debug, Clone)]
pub(super) struct Projected {
    pub(super) columns: Columns,
    /// Coordinates along each sample's normalised common-mode direction.
    shared: Columns,
    /// Coordinates along each of the nuisance `directions`.
    onto: Vec<[f64; 3]>,
}

/// The inner products needed to fit three columns to the residual.
#[derive(Debug, Clone, Copy)]
pub(super) struct Gram {
    /// Power of each column before the nuisance subspace is removed.
    pub(super) before: [f64; 3],
    /// Gram matrix after the nuisance subspace is removed.
    pub(super) products: [[f64; 3]; 3],
    /// Inner product of each column with the residual.
    pub(super) along: [f64; 3],
}

impl Nuisance {
    /// Creates a subspace that contains only the common mode. `noise` must have one positive entry per value.
    pub(super) fn new(sensors: usize, noise: &[f64]) -> Self {
        let inverse_noise: Column = noise.iter().map(|noise| 1.0 / noise).collect();
        let samples = (noise.len() / sensors.max(1)).max(1);
        let mut shared_power = vec![0.0; if sensors > 1 { samples } else { 0 }];
        for of_sensor in inverse_noise.chunks(samples) {
            add_products(&mut shared_power, of_sensor, of_sensor);
        }
        Self {
            samples,
            shared_power,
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
    fn shared(&self, column: &[f64]) -> Column {
        let mut shared = vec![0.0; self.shared_power.len()];
        for (column, inverse) in column.chunks(self.samples).zip(self.inverse_noise.chunks(self.samples)) {
            add_products(&mut shared, column, inverse);
        }
        for (shared, power) in shared.iter_mut().zip(&self.shared_power) {
            *shared /= power.sqrt();
        }
        shared
    }

    /// Returns `column` with its nuisance component removed.
    pub(super) fn without(&self, column: Column) -> Column {
        let mut column = self.without_shared(column);
        for direction in &self.directions {
            take_out(&mut column, direction);
        }
        column
    }

    fn without_shared(&self, mut column: Column) -> Column {
        let mut shared = self.shared(&column);
        for (shared, power) in shared.iter_mut().zip(&self.shared_power) {
            *shared /= power.sqrt();
        }
        for (column, inverse) in column
            .chunks_mut(self.samples)
            .zip(self.inverse_noise.chunks(self.samples))
        {
            for ((value, inverse), shared) in column.iter_mut().zip(inverse).zip(&shared) {
                *value -= shared * inverse;
            }
        }
        column
    }

    /// Like [`Nuisance::project_out`], for three columns at once.
    fn without_each(&self, columns: Columns) -> Columns {
        let mut columns = columns.map(|column| self.without_shared(column));
        let onto = onto_each(&columns, &self.directions);
        take_out_each(&mut columns, &self.directions, &onto);
        columns
    }

    /// Extends the subspace with `column`. Returns false if the subspace already contains it.
    pub(super) fn add(&mut self, column: Column) -> bool {
        let before = inner(&column, &column);
        let rest = self.without(self.without(column));
        self.add_rest(rest, INDEPENDENT * before)
    }

    /// Extends the subspace with each column that has more than `min_fraction` of its power outside it. Removes the new
    /// directions from `residual`.
    pub(super) fn add_each(&mut self, columns: Columns, least: f64, left: &mut [f64]) {
        let known = self.directions.len();
        let before = columns.each_ref().map(|column| inner(column, column));
        let rest = self.without_each(self.without_each(columns));
        for (mut rest, before) in rest.into_iter().zip(before) {
            for _ in 0..2 {
                let new = &self.directions[known..];
                new.iter().for_each(|direction| take_out(&mut rest, direction));
            }
            if self.add_rest(rest, least * before)
                && let Some(direction) = self.directions.last()
            {
                take_out(left, direction);
            }
        }
    }

    /// Normalises `orthogonal` and adds it as a direction if its power exceeds `min_power`. The caller must have
    /// orthogonalised it twice, which leaves only rounding error (Giraud, Langou and Rozloznik, Computers and
    /// Mathematics with Applications 50 (2005) 1069).
    fn add_rest(&mut self, mut rest: Column, least: f64) -> bool {
        let power = inner(&rest, &rest);
        let is_new = power.is_finite() && power > least;
        if is_new {
            let length = power.sqrt();
            rest.iter_mut().for_each(|value| *value /= length);
            self.directions.push(rest);
        }
        is_new
    }

    /// Precomputes the coordinates that [`Nuisance::products`] needs.
    pub(super) fn project(&self, columns: Columns) -> Projected {
        Projected {
            shared: columns.each_ref().map(|column| self.shared(column)),
            onto: onto_each(&columns, &self.directions),
            columns,
        }
    }

    /// Returns the pairwise inner products of two sets of columns, excluding their nuisance components.
    pub(super) fn products(&self, a: &Projected, b: &Projected) -> [[f64; 3]; 3] {
        let mut products = inner_products(&a.columns, &b.columns);
        for (products, shared) in products.iter_mut().zip(inner_products(&a.shared, &b.shared)) {
            products
                .iter_mut()
                .zip(shared)
                .for_each(|(product, shared)| *product -= shared);
        }
        for (a, b) in a.onto.iter().zip(&b.onto) {
            take_out_products(&mut products, a, b);
        }
        products
    }

    /// Returns the columns' inner products with each other and with `residual`.
    pub(super) fn gram(&self, of: &Projected, left: &[f64]) -> Gram {
        Gram {
            before: of.columns.each_ref().map(|column| inner(column, column)),
            products: self.products(of, of),
            along: of.columns.each_ref().map(|column| inner(column, left)),
        }
    }

    /// Updates `gram` for the directions added from index `first` onwards. `residual` must already have those
    /// directions removed.
    pub(super) fn gram_from(&self, first: usize, gram: &Gram, columns: &Columns, left: &[f64]) -> Gram {
        let mut products = gram.products;
        for onto in onto_each(columns, &self.directions[first..]) {
            take_out_products(&mut products, &onto, &onto);
        }
        Gram {
            before: gram.before,
            products,
            along: columns.each_ref().map(|column| inner(column, left)),
        }
    }
}

/// Subtracts one direction's contribution from `products`, given both column sets' coordinates along it.
fn take_out_products(products: &mut [[f64; 3]; 3], a: &[f64; 3], b: &[f64; 3]) {
    for i in 0..3 {
        for j in 0..3 {
            products[i][j] -= a[i] * b[j];
        }
    }
}

/// Returns the dot product of two columns.
#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
pub(super) fn inner(left: &[f64], right: &[f64]) -> f64 {
    let mut sums = [0.0; LANES];
    let (left, left_over) = left.as_chunks::<LANES>();
    let (right, right_over) = right.as_chunks::<LANES>();
    for (left, right) in left.iter().zip(right) {
        for lane in 0..LANES {
            sums[lane] += left[lane] * right[lane];
        }
    }
    for ((sum, left), right) in sums.iter_mut().zip(left_over).zip(right_over) {
        *sum += left * right;
    }
    sums.iter().sum()
}

fn inner_products(a: &Columns, b: &Columns) -> [[f64; 3]; 3] {
    a.each_ref().map(|a| b.each_ref().map(|b| inner(a, b)))
}

/// Adds the element-wise product of `left` and `right` to `sums`.
#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
fn add_products(sums: &mut [f64], left: &[f64], right: &[f64]) {
    for ((sum, left), right) in sums.iter_mut().zip(left).zip(right) {
        *sum += left * right;
    }
}

/// Returns the inner products of the columns with each direction.
fn onto_each(columns: &Columns, directions: &[Column]) -> Vec<[f64; 3]> {
    directions.iter().map(|direction| onto(columns, direction)).collect()
}

/// Returns the inner products of the columns with one direction.
#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
fn onto(columns: &Columns, direction: &[f64]) -> [f64; 3] {
    let mut sums = [[0.0; LANES]; 3];
    let (direction, left_over) = direction.as_chunks::<LANES>();
    let [x, y, z] = columns.each_ref().map(|column| column.as_chunks::<LANES>());
    for (((x, y), z), direction) in x.0.iter().zip(y.0).zip(z.0).zip(direction) {
        for lane in 0..LANES {
            sums[0][lane] += x[lane] * direction[lane];
            sums[1][lane] += y[lane] * direction[lane];
            sums[2][lane] += z[lane] * direction[lane];
        }
    }
    for (sums, column) in sums.iter_mut().zip([x.1, y.1, z.1]) {
        for ((sum, value), direction) in sums.iter_mut().zip(column).zip(left_over) {
            *sum += value * direction;
        }
    }
    sums.map(|sums| sums.iter().sum())
}

/// Subtracts from each column its components along `directions`, given their precomputed `coordinates`.
#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
fn take_out_each(columns: &mut Columns, directions: &[Column], onto: &[[f64; 3]]) {
    let (fours, others) = directions.as_chunks::<4>();
    let (onto_fours, onto_others) = onto.as_chunks::<4>();
    let values = columns[0].len();
    for first in (0..values).step_by(PART) {
        let part = first..(first + PART).min(values);
        for (axis, column) in columns.iter_mut().enumerate() {
            let column = &mut column[part.clone()];
            for (directions, onto) in fours.iter().zip(onto_fours) {
                let [a, b, c, d] = directions.each_ref().map(|one| &one[part.clone()]);
                let [of_a, of_b, of_c, of_d] = onto.map(|onto| onto[axis]);
                for ((((value, a), b), c), d) in column.iter_mut().zip(a).zip(b).zip(c).zip(d) {
                    *value -= of_a * a + of_b * b + of_c * c + of_d * d;
                }
            }
            for (direction, onto) in others.iter().zip(onto_others) {
                for (value, along) in column.iter_mut().zip(&direction[part.clone()]) {
                    *value -= onto[axis] * along;
                }
            }
        }
    }
}

/// Subtracts from `column` its component along the unit vector `direction`.
fn take_out(column: &mut [f64], direction: &[f64]) {
    let along = inner(direction, column);
    for (value, direction) in column.iter_mut().zip(direction) {
        *value -= along * direction;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_noise::Noise;

    const SENSORS: usize = 3;
    const VALUES: usize = 60;

    fn column(noise: &mut Noise) -> Column {
        (0..VALUES).map(|_| noise.normal()).collect()
    }

    #[test]
    fn inner_products_are_those_of_columns_without_the_nuisance_however_many_directions_there_are() {
        let mut noise = Noise(5);
        let sigma: Column = (0..VALUES).map(|_| 1.0 + noise.unit()).collect();
        let mut nuisance = Nuisance::new(SENSORS, &sigma);
        let mut few = None;
        let columns = [0; 3].map(|_| column(&mut noise));
        let others = [0; 3].map(|_| column(&mut noise));
        for directions in 1..=10 {
            assert!(nuisance.add(column(&mut noise)));
            let left = nuisance.without(column(&mut noise));
            let projected = nuisance.project(columns.clone());
            let gram = nuisance.gram(&projected, &left);
            let with_others = nuisance.products(&projected, &nuisance.project(others.clone()));
            let rest = columns.clone().map(|column| nuisance.without(column));
            for a in 0..3 {
                for b in 0..3 {
                    assert!((gram.products[a][b] - inner(&rest[a], &rest[b])).abs() < 1e-9);
                    assert!((with_others[a][b] - inner(&rest[a], &others[b])).abs() < 1e-9);
                }
                assert!((gram.along[a] - inner(&rest[a], &left)).abs() < 1e-9);
            }
            if directions == 3 {
                few = Some(gram);
            } else if let Some(few) = &few {
                let later = nuisance.gram_from(3, few, &columns, &left);
                for a in 0..3 {
                    assert!(
                        (later.products[a][0] - gram.products[a][0]).abs() < 1e-9,
                        "{directions}"
                    );
                    assert!((later.along[a] - gram.along[a]).abs() < 1e-9);
                }
            }
        }
        assert_eq!(nuisance.len(), 10);
    }

    #[test]
    fn nothing_is_added_twice_and_what_all_share_is_nothing() {
        let mut noise = Noise(6);
        let sigma: Column = (0..VALUES).map(|_| 1.0 + noise.unit()).collect();
        let mut nuisance = Nuisance::new(SENSORS, &sigma);
        let first = column(&mut noise);
        assert!(nuisance.add(first.clone()));
        assert!(!nuisance.add(first));
        // A noise-normalised field that varies over time but is the same for all sensors.
        let drift: Column = (0..VALUES)
            .map(|at| ((at % (VALUES / SENSORS)) as f64).sin() / sigma[at])
            .collect();
        let left = nuisance.without(drift);
        assert!(inner(&left, &left) < 1e-20);
    }
}
