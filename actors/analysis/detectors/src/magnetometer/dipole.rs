//! Fits dipoles at candidate positions and greedily searches a profile for the strongest ones.
//!
//! A `Gradient` is a preprocessed magnetic profile. Its nuisance subspace holds the signals that fits ignore, such as
//! the vehicle's field. A dipole's explained power is the amount by which it reduces the sum of squared residuals.

use super::gradient::{Gradient, MIN_OBSERVABLE_FRACTION, Position};
use super::nuisance::{Gram, ProjectedColumns};
use super::refine::{COARSE_ITERATIONS, MAX_ITERATIONS, refine};
use super::solve::{cholesky, solve};

/// Maximum number of dipoles to resolve.
pub(super) const DIPOLES_MAX: usize = 4;
/// Minimum ratio of a dipole's explained power to the noise power.
const DETECTION_THRESHOLD: f64 = 40.0;
/// Number of starting points per search. A strong dipole creates false local maxima, and the candidate grid is too
/// coarse to identify the true maximum.
const SEARCH_STARTS: usize = 3;
/// Dipoles closer together than this are treated as one.
pub(super) const MIN_SEPARATION_M: f64 = 1.2;

/// The least-squares normal equations for the moment of a dipole at a fixed position.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fit {
    /// Gram matrix of the dipole's three response columns.
    products: [[f64; 3]; 3],
    /// Inner products of the columns with the residual.
    rhs: [f64; 3],
}

/// A candidate position and the sensor response to a dipole there.
pub(super) struct Candidate {
    pub(super) position: Position,
    pub(super) response: ProjectedColumns,
    pub(super) gram: Gram,
}

impl Candidate {
    pub(super) fn new(gradient: &Gradient, position: Position) -> Self {
        let response = gradient.project(gradient.dipole_response(position));
        Self {
            position,
            gram: gradient.gram(&response),
            response,
        }
    }

    /// Fits the dipole to the residual of the gradient from which this candidate was created.
    pub(super) fn fit(&self) -> Fit {
        Fit::from_gram(&self.gram)
    }

    /// Fits the dipole to the residual of `gradient`. The candidate must come from `base`, and `gradient` must be
    /// `base` with further dipoles removed.
    fn refit(&self, base: &Gradient, gradient: &Gradient) -> Fit {
        Fit::from_gram(&gradient.updated_gram(base, &self.gram, &self.response.columns))
    }
}

/// A detected dipole.
#[derive(Debug, Clone, Copy)]
pub(super) struct Dipole {
    pub(super) position: Position,
    /// Moment along each axis, in A m2.
    pub(super) moment: [f64; 3],
    /// Explained power, relative to the noise power.
    pub(super) power: f64,
    /// Whether the signal appears in only one sensor.
    pub(super) is_single_sensor: bool,
}

impl Dipole {
    /// Returns the magnitude of the moment, in A m2.
    pub(super) fn magnitude(&self) -> f64 {
        self.moment.iter().map(|part| part * part).sum::<f64>().sqrt()
    }
}

impl Fit {
    /// Zeroes any axis whose column lies almost entirely in the nuisance subspace, because that axis is unobservable.
    fn from_gram(gram: &Gram) -> Self {
        let (mut products, mut rhs) = (gram.products, gram.rhs);
        for axis in 0..3 {
            if products[axis][axis] < MIN_OBSERVABLE_FRACTION * gram.raw_power[axis] {
                products[axis] = [0.0; 3];
                products.iter_mut().for_each(|row| row[axis] = 0.0);
                rhs[axis] = 0.0;
            }
        }
        Self { products, rhs }
    }

    /// Returns the least-squares moment in A m2, and its explained power. Unobservable axes get a moment of zero.
    /// Returns `None` if the columns are linearly dependent.
    pub(super) fn best_moment(&self) -> Option<([f64; 3], f64)> {
        let trace: f64 = (0..3).map(|axis| self.products[axis][axis]).sum();
        let mut products = self.products;
        for (axis, row) in products.iter_mut().enumerate() {
            if row[axis] <= 0.0 {
                row[axis] = trace;
            }
        }
        let (factor, _) = cholesky(products, 1e-9 * trace)?;
        let moment = solve(&factor, self.rhs);
        let power = moment.iter().zip(self.rhs).map(|(moment, rhs)| moment * rhs).sum();
        Some((moment, power))
    }

    pub(super) fn power(&self) -> f64 {
        self.best_moment().map_or(0.0, |(_, power)| power)
    }

    /// Returns the natural-log likelihood ratio of a dipole at this position versus none. Each component of the moment
    /// has a normal prior with standard deviation `scale`, in A m2. The noise power is `misfit` times its nominal
    /// value.
    pub(super) fn log_likelihood_ratio(&self, scale: f64, misfit: f64) -> f64 {
        let variance = scale * scale;
        let mut matrix = self.products;
        for (axis, row) in matrix.iter_mut().enumerate() {
            row.iter_mut().for_each(|product| *product *= variance / misfit);
            row[axis] += 1.0;
        }
        let Some((factor, log_determinant)) = cholesky(matrix, 0.0) else {
            return 0.0;
        };
        let rhs = self.rhs.map(|rhs| rhs / misfit);
        let solved = solve(&factor, rhs);
        let explained: f64 = solved.iter().zip(rhs).map(|(solved, rhs)| solved * rhs).sum();
        0.5 * variance * explained - 0.5 * log_determinant
    }

    /// Returns the moment, in A m2, whose power equals the noise power along the axis of median sensitivity. Returns
    /// infinity if more than one axis is unobservable.
    pub(super) fn detection_limit(&self, misfit: f64) -> f64 {
        let mut sensitivities = [0, 1, 2].map(|axis: usize| self.products[axis][axis]);
        sensitivities.sort_by(f64::total_cmp);
        if sensitivities[1] > 0.0 {
            (misfit / sensitivities[1]).sqrt()
        } else {
            f64::INFINITY
        }
    }
}

/// Returns a grid of candidates that fills the container, spaced about half a metre apart lengthwise.
pub(super) fn candidates(gradient: &Gradient) -> Vec<Candidate> {
    let steps = (gradient.length / 0.5).ceil().max(1.0) as u32;
    let mut candidates = Vec::new();
    for step in 0..steps {
        let from_front = gradient.length * (f64::from(step) + 0.5) / f64::from(steps);
        for across in [-0.8, 0.0, 0.8] {
            for height in [1.6, 2.5, 3.4] {
                candidates.push(Candidate::new(gradient, [from_front, across, height]));
            }
        }
    }
    candidates
}

/// Adds dipoles greedily, strongest first, until the residual is noise. After each addition, refines every position
/// given the other dipoles. Returns the dipoles, and the profile with them removed.
pub(super) fn find_dipoles(base: &Gradient, candidates: &[Candidate]) -> (Vec<Dipole>, Gradient) {
    let mut positions: Vec<Position> = Vec::new();
    let mut residual = base.clone();
    while positions.len() < DIPOLES_MAX {
        let (position, power) = best_next_position(base, &residual, candidates, &positions);
        if power <= 0.0 {
            break;
        }
        let mut next_residual = residual.clone();
        next_residual.remove_dipole(position);
        // Estimate the noise after removing this dipole, so that its own signal does not inflate the estimate.
        if power.is_nan() || power < DETECTION_THRESHOLD * next_residual.misfit().max(1.0) {
            break;
        }
        positions.push(position);
        residual = next_residual;
        if positions.len() > 1 {
            for index in 0..positions.len() {
                let mut other_positions = positions.clone();
                let start = other_positions.swap_remove(index);
                (positions[index], _) = refine(
                    &without_dipoles(base, &positions, index),
                    start,
                    &other_positions,
                    MAX_ITERATIONS,
                );
            }
            // No dipole has the index `usize::MAX`, so all of them are removed.
            residual = without_dipoles(base, &positions, usize::MAX);
        }
    }
    let misfit = residual.misfit().max(1.0);
    let dipoles = (0..positions.len()).filter_map(|index| {
        let (position, isolated) = (positions[index], without_dipoles(base, &positions, index));
        let (moment, power) = Candidate::new(&isolated, position).fit().best_moment()?;
        Some(Dipole {
            position,
            moment,
            power: power / misfit,
            is_single_sensor: isolated.is_single_sensor_signal(position, misfit),
        })
    });
    // Drop spurious dipoles that fell below the threshold once the others were refined.
    (
        dipoles.filter(|dipole| dipole.power >= DETECTION_THRESHOLD).collect(),
        residual,
    )
}

/// Returns the best position for one more dipole, and its explained power. The power is zero if no position improves
/// the fit.
fn best_next_position(
    base: &Gradient,
    residual: &Gradient,
    candidates: &[Candidate],
    positions: &[Position],
) -> (Position, f64) {
    let mut powers: Vec<(f64, Position)> = candidates
        .iter()
        .filter(|candidate| {
            positions
                .iter()
                .all(|position| distance(*position, candidate.position) > MIN_SEPARATION_M)
        })
        .map(|candidate| (candidate.refit(base, residual).power(), candidate.position))
        .collect();
    powers.sort_by(|a, b| b.0.total_cmp(&a.0));
    let mut starts: Vec<Position> = Vec::new();
    for (_, position) in powers {
        if starts.len() < SEARCH_STARTS
            && starts
                .iter()
                .all(|start| distance(*start, position) > MIN_SEPARATION_M / 2.0)
        {
            starts.push(position);
        }
    }
    let coarse = starts
        .into_iter()
        .map(|start| refine(residual, start, positions, COARSE_ITERATIONS))
        .fold(
            ([0.0; 3], 0.0),
            |best, other| if other.1 > best.1 { other } else { best },
        );
    if coarse.1 > 0.0 {
        refine(residual, coarse.0, positions, MAX_ITERATIONS)
    } else {
        coarse
    }
}

/// Returns the profile with every dipole removed except the one at index `except`.
fn without_dipoles(base: &Gradient, positions: &[Position], except: usize) -> Gradient {
    let mut gradient = base.clone();
    for (_, position) in positions.iter().enumerate().filter(|(index, _)| *index != except) {
        gradient.remove_dipole(*position);
    }
    gradient
}

pub(super) fn distance(a: Position, b: Position) -> f64 {
    a.iter().zip(b).map(|(a, b)| (a - b).powi(2)).sum::<f64>().sqrt()
}
