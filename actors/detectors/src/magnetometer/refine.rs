//! Refines a dipole's position by damped least squares.
//!
//! Position and moment are fitted jointly: the profile is linear in the moment, and approximately linear in small
//! changes of position. Only the position is damped (K. Levenberg, Quarterly of Applied Mathematics 2 (1944) 164), and
//! a step is accepted only if it improves the fit. This converges in a few steps, where a step-halving search needs
//! dozens of evaluations.

use super::dipole::{APART_M, Candidate, distance};
use super::gradient::{Gradient, Position, TOLD_APART};
use super::solve::{cholesky, solve};

/// Bounds on the lateral offset from the centre line, and on the height above the road.
const ACROSS_M: (f64, f64) = (-1.2, 1.2);
const HEIGHT_M: (f64, f64) = (1.1, 4.2);
/// Minimum distance from either end of the container.
const END_M: f64 = 0.2;
/// Convergence threshold. Shorter steps do not affect the reported result.
const STEP_LEAST_M: f64 = 0.01;
/// Longer steps are truncated, because the linear approximation no longer holds.
const STEP_MOST_M: f64 = 0.4;
/// Iteration limit for a full refinement.
pub(super) const TRIED: usize = 24;
/// Iteration limit when comparing starting points.
pub(super) const TRIED_ROUGHLY: usize = 2;
/// Damping is divided by this after an accepted step, and multiplied by it after a rejected one.
const DAMPING_FACTOR: f64 = 6.0;
/// Step size for numerical derivatives with respect to position.
const SLOPE_M: f64 = 1e-3;

/// Returns the position near `start` that best fits the residual, and its explained power relative to the noise. The
/// position stays inside the container and away from the dipoles at `others`.
pub(super) fn refine(gradient: &Gradient, start: Position, others: &[Position], tried: usize) -> (Position, f64) {
    let bounds = [(END_M, gradient.length - END_M), ACROSS_M, HEIGHT_M];
    let mut best = Candidate::new(gradient, start);
    let mut power = best.fit().power();
    let mut damping = 1e-2;
    let mut system = System::new(gradient, &best);
    for _ in 0..tried {
        let Some(step) = system
            .as_ref()
            .and_then(|system| system.step(best.place, &bounds, damping))
        else {
            break;
        };
        let mut place = best.place;
        for ((place, step), (low, high)) in place.iter_mut().zip(step).zip(bounds) {
            *place = (*place + step).clamp(low, high);
        }
        let moved = distance(place, best.place);
        if moved < STEP_LEAST_M {
            break;
        }
        let apart = others.iter().all(|other| distance(*other, place) > APART_M);
        let other = apart.then(|| Candidate::new(gradient, place));
        match other.map(|other| (other.fit().power(), other)) {
            Some((there, other)) if there > power => {
                (power, best) = (there, other);
                damping /= DAMPING_FACTOR;
                system = System::new(gradient, &best);
            }
            _ => damping *= DAMPING_FACTOR,
        }
    }
    (best.place, power)
}

/// Normal equations for the moment (indices 0..3) and the position (3..6), scaled to a unit diagonal.
struct System {
    products: [[f64; 6]; 6],
    right: [f64; 6],
    units: [f64; 6],
}

impl System {
    /// Linearises around the candidate's position and best-fitting moment. Returns `None` if no moment can be fitted.
    fn new(gradient: &Gradient, at: &Candidate) -> Option<Self> {
        let (moment, _) = at.fit().best()?;
        // The derivative of the field with respect to each coordinate of the position.
        let slopes = std::array::from_fn(|axis| {
            let mut place = at.place;
            place[axis] += SLOPE_M;
            let there = gradient.dipole(place);
            let mut slope = vec![0.0; there[0].len()];
            for ((moment, here), there) in moment.iter().zip(&at.dipole.columns).zip(&there) {
                for ((slope, here), there) in slope.iter_mut().zip(here).zip(there) {
                    *slope += moment * (there - here) / SLOPE_M;
                }
            }
            slope
        });
        let slopes = gradient.project(slopes);
        let (by_moment, by_place) = (&at.gram, gradient.gram(&slopes));
        let across = gradient.products(&at.dipole, &slopes);
        let product = |a: usize, b: usize| match (a.checked_sub(3), b.checked_sub(3)) {
            (None, None) => by_moment.products[a][b],
            (None, Some(b)) => across[a][b],
            (Some(a), None) => across[b][a],
            (Some(a), Some(b)) => by_place.products[a][b],
        };
        let along = [by_moment.along, by_place.along].concat();
        let before = [by_moment.before, by_place.before].concat();
        let units = std::array::from_fn(|a| {
            let left = product(a, a);
            if left > 0.0 && left >= TOLD_APART * before[a] {
                left.sqrt()
            } else {
                0.0
            }
        });
        let scaled = |value: f64, unit: f64| if unit > 0.0 { value / unit } else { 0.0 };
        let mut system = Self {
            products: [[0.0; 6]; 6],
            right: [0.0; 6],
            units,
        };
        for a in 0..6 {
            let explained: f64 = (0..3).map(|b| product(a, b) * moment[b]).sum();
            system.right[a] = scaled(along[a] - explained, units[a]);
            for b in 0..6 {
                system.products[a][b] = scaled(scaled(product(a, b), units[a]), units[b]);
            }
        }
        Some(system)
    }

    /// Returns the damped position step in metres, or `None` if the system is singular. A coordinate is held fixed if
    /// it is unobservable, or is at a bound and would move beyond it.
    fn step(&self, place: Position, bounds: &[(f64, f64); 3], damping: f64) -> Option<[f64; 3]> {
        let (mut products, mut right) = (self.products, self.right);
        for a in 0..6 {
            let stays = a >= 3 && {
                let ((low, high), place) = (bounds[a - 3], place[a - 3]);
                (place <= low && right[a] < 0.0) || (place >= high && right[a] > 0.0)
            };
            if stays || self.units[a] == 0.0 {
                products[a] = [0.0; 6];
                products.iter_mut().for_each(|row| row[a] = 0.0);
                products[a][a] = 1.0;
                right[a] = 0.0;
            } else if a >= 3 {
                products[a][a] += damping;
            }
        }
        let (factor, _) = cholesky(products, 1e-12)?;
        let solved = solve(&factor, right);
        let step: [f64; 3] = std::array::from_fn(|axis| {
            let unit = self.units[3 + axis];
            if unit > 0.0 { solved[3 + axis] / unit } else { 0.0 }
        });
        let length = distance(step, [0.0; 3]);
        let cut = if length > STEP_MOST_M {
            STEP_MOST_M / length
        } else {
            1.0
        };
        Some(step.map(|part| part * cut))
    }
}
