//! Expresses the field of a dipole along a straight line in terms of Anderson functions.
//!
//! Let R be the distance at closest approach, and w the distance along the line from that point, in units of R. Every
//! component of the field is a linear combination of w^n / (1 + w^2)^(5/2) for n = 0, 1, 2 (J. E. Anderson, Magnetic
//! airborne detector frequency responses, Naval Air Development Center, 1949).
//!
//! Orthonormalised over the whole line, these functions form the basis for energy detection of a passing dipole
//! (Ginzburg, Frumkis and Kaplan, Sensors and Actuators A 102 (2002) 67).

use multiversion::multiversion;

/// Evaluates the three Anderson functions at `w`.
#[inline(always)]
fn anderson_functions(w: f64) -> [f64; 3] {
    let distance_squared = 1.0 + w * w;
    let first = 1.0 / (distance_squared * distance_squared * distance_squared.sqrt());
    [first, first * w, first * w * w]
}

/// Evaluates the Anderson functions after orthonormalisation over the whole line. The product of two of the original
/// functions has a power of w as its numerator. For the powers 0, 2 and 4, it integrates to 35 pi/128, 5 pi/128 and 3
/// pi/128 respectively. Gram-Schmidt removes the third function's component along the first.
pub(super) fn orthonormal(w: f64) -> [f64; 3] {
    use std::f64::consts::PI;
    let [first, second, third] = anderson_functions(w);
    [
        first * (128.0 / (35.0 * PI)).sqrt(),
        second * (128.0 / (5.0 * PI)).sqrt(),
        (third - first / 7.0) * (56.0 / PI).sqrt(),
    ]
}

/// A dipole that passes a sensor on a straight line.
pub(super) struct PassingDipole {
    /// For each axis, the coefficients of the three functions for a moment of 1 A m2, in picotesla.
    coefficients: [[f64; 3]; 3],
    /// Distance at closest approach, in metres.
    closest_distance: f64,
}

impl PassingDipole {
    /// Derives the coefficients from B = mu0/4pi (3 r (m r) / r^5 - m / r^3), with mu0/4pi = 1e-7 T m / A. Returns
    /// `None` if the dipole lies on the sensor's line.
    ///
    /// `across` is the offset from the dipole to the sensor perpendicular to the lane, in metres. `earth` is the
    /// direction along which the field is measured.
    pub(super) fn new(across: [f64; 2], earth: [f64; 3]) -> Option<Self> {
        let closest_distance = across[0].hypot(across[1]);
        if closest_distance.is_nan() || closest_distance < 0.05 {
            return None;
        }
        let unit = [0.0, across[0] / closest_distance, across[1] / closest_distance];
        let earth_across = earth[1] * unit[1] + earth[2] * unit[2];
        let scale = 1e5 / closest_distance.powi(3);
        let axis_coefficients = |axis: usize| {
            let along = f64::from(u8::from(axis == 0));
            [
                scale * (3.0 * unit[axis] * earth_across - earth[axis]),
                scale * 3.0 * (along * earth_across + unit[axis] * earth[0]),
                scale * (3.0 * along * earth[0] - earth[axis]),
            ]
        };
        Some(Self {
            coefficients: [axis_coefficients(0), axis_coefficients(1), axis_coefficients(2)],
            closest_distance,
        })
    }

    /// Fills `columns` with the noise-normalised field of a unit moment along each axis, for each container position.
    /// `closest_position` is the position at closest approach. Positions are in metres.
    pub(super) fn field(
        &self,
        closest_position: f64,
        positions: &[f64],
        inverse_noise: &[f64],
        columns: [&mut [f64]; 3],
    ) {
        write_field(self, closest_position, positions, inverse_noise, columns);
    }
}

#[multiversion(targets("x86_64+avx512f", "x86_64+avx2"))]
fn write_field(
    dipole: &PassingDipole,
    closest_position: f64,
    positions: &[f64],
    inverse_noise: &[f64],
    columns: [&mut [f64]; 3],
) {
    let PassingDipole {
        coefficients,
        closest_distance,
    } = dipole;
    let [x, y, z] = columns;
    let values = x.iter_mut().zip(y).zip(z);
    for ((((x, y), z), position), inverse_noise) in values.zip(positions).zip(inverse_noise) {
        let [first, second, third] = anderson_functions((closest_position - position) / closest_distance)
            .map(|function| function * inverse_noise);
        let [field_x, field_y, field_z] = coefficients.map(|row| row[0] * first + row[1] * second + row[2] * third);
        (*x, *y, *z) = (field_x, field_y, field_z);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orthonormal_functions_are_orthonormal() {
        let step = 1e-3;
        let mut products = [[0.0; 3]; 3];
        for number in -60_000..60_000 {
            let values = orthonormal((f64::from(number) + 0.5) * step);
            for (row, left) in products.iter_mut().zip(values) {
                for (sum, right) in row.iter_mut().zip(values) {
                    *sum += left * right * step;
                }
            }
        }
        for (i, row) in products.iter().enumerate() {
            for (j, product) in row.iter().enumerate() {
                let expected = f64::from(u8::from(i == j));
                assert!((product - expected).abs() < 1e-4, "{i} {j}: {product}");
            }
        }
    }

    #[test]
    fn expansion_matches_dipole_field() {
        let earth = [0.36, 0.1, -0.928_8];
        let moment = [3.0, -7.0, 11.0];
        let across = [1.3, -0.8];
        let PassingDipole {
            coefficients,
            closest_distance,
        } = PassingDipole::new(across, earth).unwrap();
        for x in [-4.0, -1.0, 0.0, 0.3, 2.5] {
            let r: [f64; 3] = [x, across[0], across[1]];
            let distance = r.iter().map(|part| part * part).sum::<f64>().sqrt();
            let dot = |a: [f64; 3], b: [f64; 3]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>();
            let direct =
                1e5 * (3.0 * dot(moment, r) * dot(earth, r) / distance.powi(5) - dot(moment, earth) / distance.powi(3));
            let values = anderson_functions(x / closest_distance);
            let summed: f64 = coefficients
                .iter()
                .zip(moment)
                .map(|(row, moment)| moment * row.iter().zip(values).map(|(c, f)| c * f).sum::<f64>())
                .sum();
            assert!(
                (direct - summed).abs() < 1e-6 * direct.abs().max(1.0),
                "{x}: {direct} {summed}"
            );
        }
    }
}
