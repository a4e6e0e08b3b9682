//! Refines a dipole's position by damped least squares.
//!
//! Position and moment are fitted jointly: the profile is linear in the moment, and approximately linear in small
//! changes of position. Only the position is damped (K. Levenberg, Quarterly of Applied Mathematics 2 (1944) 164), and
//! a step is accepted only if it improves the fit. This converges in a few steps, where a step-halving search needs
//! dozens of evaluations.

use super::dipole::{Candidate, MIN_SEPARATION_M, distance};
use super::gradient::{Gradient, MIN_OBSERVABLE_FRACTION, Position};
use super::solve::{cholesky, solve};

/// Bounds on the lateral offset from the centre line.
const LATERAL_BOUNDS_M: (f64, f64) = (-1.2, 1.2);
/// Bounds on the height above the road.
const HEIGHT_BOUNDS_M: (f64, f64) = (1.1, 4.2);
/// Minimum distance from either end of the container.
const END_MARGIN_M: f64 = 0.2;
/// Convergence threshold. Shorter steps do not affect the reported result.
const MIN_STEP_M: f64 = 0.01;
/// Longer steps are truncated, because the linear approximation no longer holds.
const MAX_STEP_M: f64 = 0.4;
/// Iteration limit for a full refinement.
pub(super) const MAX_ITERATIONS: usize = 24;
/// Iteration limit when comparing starting points.
pub(super) const COARSE_ITERATIONS: usize = 2;
/// Damping is divided by this after an accepted step, and multiplied by it after a rejected one.
const DAMPING_FACTOR: f64 = 6.0;
/// Step size for numerical derivatives with respect to position.
const FINITE_DIFFERENCE_M: f64 = 1e-3;

/// Returns the position near `start` at which a dipole best fits the residual of `gradient`, the preprocessed magnetic
/// profile. Also returns the signal power that the dipole explains, relative to the noise. The position stays inside
/// the container and away from the dipoles at `others`.
pub(super) fn refine(
    gradient: &Gradient,
    start: Position,
    others: &[Position],
    max_iterations: usize,
) -> (Position, f64) {
    let bounds = [
        (END_MARGIN_M, gradient.length - END_MARGIN_M),
        LATERAL_BOUNDS_M,
        HEIGHT_BOUNDS_M,
    ];
    let mut best = Candidate::new(gradient, start);
    let mut power = best.fit().power();
    let mut damping = 1e-2;
    let mut system = NormalEquations::new(gradient, &best);
    for _ in 0..max_iterations {
        let Some(step) = system
            .as_ref()
            .and_then(|system| system.step(best.position, &bounds, damping))
        else {
            break;
        };
        let mut position = best.position;
        for ((position, step), (low, high)) in position.iter_mut().zip(step).zip(bounds) {
            *position = (*position + step).clamp(low, high);
        }
        let step_length = distance(position, best.position);
        if step_length < MIN_STEP_M {
            break;
        }
        let is_separated = others.iter().all(|other| distance(*other, position) > MIN_SEPARATION_M);
        let trial = is_separated.then(|| Candidate::new(gradient, position));
        match trial.map(|trial| (trial.fit().power(), trial)) {
            Some((trial_power, trial)) if trial_power > power => {
                (power, best) = (trial_power, trial);
                damping /= DAMPING_FACTOR;
                system = NormalEquations::new(gradient, &best);
            }
            _ => damping *= DAMPING_FACTOR,
        }
    }
    (best.position, power)
}

/// Normal equations for the moment (indices 0..3) and the position (3..6), scaled to a unit diagonal.
struct NormalEquations {
    products: [[f64; 6]; 6],
    rhs: [f64; 6],
    scales: [f64; 6],
}

impl NormalEquations {
    /// Linearises around the candidate's position and best-fitting moment. Returns `None` if no moment can be fitted.
    fn new(gradient: &Gradient, candidate: &Candidate) -> Option<Self> {
        let (moment, _) = candidate.fit().best_moment()?;
        // The derivative of the field with respect to each coordinate of the position.
        let slopes = std::array::from_fn(|axis| {
            let mut position = candidate.position;
            position[axis] += FINITE_DIFFERENCE_M;
            let shifted = gradient.dipole_response(position);
            let mut slope = vec![0.0; shifted[0].len()];
            for ((moment, current), shifted) in moment.iter().zip(&candidate.response.columns).zip(&shifted) {
                for ((slope, current), shifted) in slope.iter_mut().zip(current).zip(shifted) {
                    *slope += moment * (shifted - current) / FINITE_DIFFERENCE_M;
                }
            }
            slope
        });
        let slopes = gradient.project(slopes);
        let (moment_gram, position_gram) = (&candidate.gram, gradient.gram(&slopes));
        let cross_products = gradient.products(&candidate.response, &slopes);
        let product = |a: usize, b: usize| match (a.checked_sub(3), b.checked_sub(3)) {
            (None, None) => moment_gram.products[a][b],
            (None, Some(b)) => cross_products[a][b],
            (Some(a), None) => cross_products[b][a],
            (Some(a), Some(b)) => position_gram.products[a][b],
        };
        let rhs = [moment_gram.rhs, position_gram.rhs].concat();
        let raw_power = [moment_gram.raw_power, position_gram.raw_power].concat();
        let scales = std::array::from_fn(|a| {
            let power = product(a, a);
            if power > 0.0 && power >= MIN_OBSERVABLE_FRACTION * raw_power[a] {
                power.sqrt()
            } else {
                0.0
            }
        });
        let scaled = |value: f64, scale: f64| if scale > 0.0 { value / scale } else { 0.0 };
        let mut system = Self {
            products: [[0.0; 6]; 6],
            rhs: [0.0; 6],
            scales,
        };
        for a in 0..6 {
            let explained: f64 = (0..3).map(|b| product(a, b) * moment[b]).sum();
            system.rhs[a] = scaled(rhs[a] - explained, scales[a]);
            for b in 0..6 {
                system.products[a][b] = scaled(scaled(product(a, b), scales[a]), scales[b]);
            }
        }
        Some(system)
    }

    /// Returns the damped position step in metres, or `None` if the system is singular. A coordinate is held fixed if
    /// it is unobservable, or is at a bound and would move beyond it.
    fn step(&self, position: Position, bounds: &[(f64, f64); 3], damping: f64) -> Option<[f64; 3]> {
        let (mut products, mut rhs) = (self.products, self.rhs);
        for a in 0..6 {
            let is_at_bound = a >= 3 && {
                let ((low, high), position) = (bounds[a - 3], position[a - 3]);
                (position <= low && rhs[a] < 0.0) || (position >= high && rhs[a] > 0.0)
            };
            if is_at_bound || self.scales[a] == 0.0 {
                products[a] = [0.0; 6];
                products.iter_mut().for_each(|row| row[a] = 0.0);
                products[a][a] = 1.0;
                rhs[a] = 0.0;
            } else if a >= 3 {
                products[a][a] += damping;
            }
        }
        let (factor, _) = cholesky(products, 1e-12)?;
        let solved = solve(&factor, rhs);
        let step: [f64; 3] = std::array::from_fn(|axis| {
            let scale = self.scales[3 + axis];
            if scale > 0.0 { solved[3 + axis] / scale } else { 0.0 }
        });
        let length = distance(step, [0.0; 3]);
        let shrink = if length > MAX_STEP_M { MAX_STEP_M / length } else { 1.0 };
        Some(step.map(|part| part * shrink))
    }
}
