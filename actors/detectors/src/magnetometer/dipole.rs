//! Fits dipoles at candidate positions and greedily searches a profile for the strongest ones.

use super::gradient::{Gradient, Position, TOLD_APART};
use super::nuisance::{Gram, Projected};
use super::refine::{TRIED, TRIED_ROUGHLY, refine};
use super::solve::{cholesky, solve};

/// Maximum number of dipoles to resolve.
pub(super) const DIPOLES_MAX: usize = 4;
/// Minimum ratio of a dipole's explained power to the noise power.
const FOUND: f64 = 40.0;
/// Number of starting points per search. A strong dipole creates false local maxima, and the candidate grid is too
/// coarse to identify the true maximum.
const STARTS: usize = 3;
/// Dipoles closer together than this are treated as one.
pub(super) const APART_M: f64 = 1.2;

/// The least-squares normal equations for the moment of a dipole at a fixed position.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fit {
    /// Gram matrix of the dipole's three response columns.
    products: [[f64; 3]; 3],
    /// Inner products of the columns with the residual.
    along: [f64; 3],
}

/// A candidate position and the sensor response to a dipole there.
pub(super) struct Candidate {
    pub(super) place: Position,
    pub(super) dipole: Projected,
    pub(super) gram: Gram,
}

impl Candidate {
    pub(super) fn new(gradient: &Gradient, place: Position) -> Self {
        let dipole = gradient.project(gradient.dipole(place));
        Self {
            place,
            gram: gradient.gram(&dipole),
            dipole,
        }
    }

    /// Fits the dipole to the residual of the gradient from which this candidate was created.
    pub(super) fn fit(&self) -> Fit {
        Fit::of(&self.gram)
    }

    /// Fits the dipole to the residual of `gradient`. The candidate must come from `base`, and `gradient` must be
    /// `base` with further dipoles removed.
    fn fit_beyond(&self, base: &Gradient, gradient: &Gradient) -> Fit {
        Fit::of(&gradient.gram_beyond(base, &self.gram, &self.dipole.columns))
    }
}

/// A detected dipole.
#[derive(Debug, Clone, Copy)]
pub(super) struct Dipole {
    pub(super) place: Position,
    /// Moment along each axis, in A m2.
    pub(super) moment: [f64; 3],
    /// Explained power, relative to the noise power.
    pub(super) power: f64,
    /// Whether the signal appears in only one sensor.
    pub(super) one_row: bool,
}

impl Dipole {
    /// Returns the magnitude of the moment, in A m2.
    pub(super) fn size(&self) -> f64 {
        self.moment.iter().map(|part| part * part).sum::<f64>().sqrt()
    }
}

impl Fit {
    /// Zeroes any axis whose column lies almost entirely in the nuisance subspace, because that axis is unobservable.
    fn of(gram: &Gram) -> Self {
        let (mut products, mut along) = (gram.products, gram.along);
        for axis in 0..3 {
            if products[axis][axis] < TOLD_APART * gram.before[axis] {
                products[axis] = [0.0; 3];
                products.iter_mut().for_each(|row| row[axis] = 0.0);
                along[axis] = 0.0;
            }
        }
        Self { products, along }
    }

    /// Returns the least-squares moment in A m2, and its explained power. Unobservable axes get a moment of zero.
    /// Returns `None` if the columns are linearly dependent.
    pub(super) fn best(&self) -> Option<([f64; 3], f64)> {
        let trace: f64 = (0..3).map(|axis| self.products[axis][axis]).sum();
        let mut products = self.products;
        for (axis, row) in products.iter_mut().enumerate() {
            if row[axis] <= 0.0 {
                row[axis] = trace;
            }
        }
        let (factor, _) = cholesky(products, 1e-9 * trace)?;
        let moment = solve(&factor, self.along);
        let power = moment
            .iter()
            .zip(self.along)
            .map(|(moment, along)| moment * along)
            .sum();
        Some((moment, power))
    }

    pub(super) fn power(&self) -> f64 {
        self.best().map_or(0.0, |(_, power)| power)
    }

    /// Returns the natural-log likelihood ratio of a dipole at this position versus none. Each component of the moment
    /// has a normal prior with standard deviation `scale`, in A m2. The noise power is `misfit` times its nominal
    /// value.
    pub(super) fn log_ratio(&self, scale: f64, misfit: f64) -> f64 {
        let square = scale * scale;
        let mut spread = self.products;
        for (axis, row) in spread.iter_mut().enumerate() {
            row.iter_mut().for_each(|product| *product *= square / misfit);
            row[axis] += 1.0;
        }
        let Some((factor, log_determinant)) = cholesky(spread, 0.0) else {
            return 0.0;
        };
        let along = self.along.map(|along| along / misfit);
        let solved = solve(&factor, along);
        let explained: f64 = solved.iter().zip(along).map(|(solved, along)| solved * along).sum();
        0.5 * square * explained - 0.5 * log_determinant
    }

    /// Returns the moment, in A m2, whose power equals the noise power along the axis of median sensitivity. Returns
    /// infinity if more than one axis is unobservable.
    pub(super) fn blur(&self, misfit: f64) -> f64 {
        let mut seen = [0, 1, 2].map(|axis: usize| self.products[axis][axis]);
        seen.sort_by(f64::total_cmp);
        if seen[1] > 0.0 {
            (misfit / seen[1]).sqrt()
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
        let behind = gradient.length * (f64::from(step) + 0.5) / f64::from(steps);
        for across in [-0.8, 0.0, 0.8] {
            for height in [1.6, 2.5, 3.4] {
                candidates.push(Candidate::new(gradient, [behind, across, height]));
            }
        }
    }
    candidates
}

/// Adds dipoles greedily, strongest first, until the residual is noise. After each addition, refines every position
/// given the other dipoles. Returns the dipoles, and the profile with them removed.
pub(super) fn find(base: &Gradient, candidates: &[Candidate]) -> (Vec<Dipole>, Gradient) {
    let mut places: Vec<Position> = Vec::new();
    let mut rest = base.clone();
    while places.len() < DIPOLES_MAX {
        let (place, power) = summit(base, &rest, candidates, &places);
        if power <= 0.0 {
            break;
        }
        let mut without = rest.clone();
        without.take_out_dipole(place);
        // Estimate the noise after removing this dipole, so that its own signal does not inflate the estimate.
        if power.is_nan() || power < FOUND * without.misfit().max(1.0) {
            break;
        }
        places.push(place);
        rest = without;
        if places.len() > 1 {
            for moved in 0..places.len() {
                let mut others = places.clone();
                let start = others.swap_remove(moved);
                (places[moved], _) = refine(&beside(base, &places, moved), start, &others, TRIED);
            }
            rest = beside(base, &places, usize::MAX);
        }
    }
    let misfit = rest.misfit().max(1.0);
    let dipoles = (0..places.len()).filter_map(|number| {
        let (place, beside) = (places[number], beside(base, &places, number));
        let (moment, power) = Candidate::new(&beside, place).fit().best()?;
        Some(Dipole {
            place,
            moment,
            power: power / misfit,
            one_row: beside.stands_in_one_row(place, misfit),
        })
    });
    // Drop spurious dipoles that fell below the threshold once the others were refined.
    (dipoles.filter(|dipole| dipole.power >= FOUND).collect(), rest)
}

/// Returns the best position for one more dipole, and its explained power. The power is zero if no position improves
/// the fit.
fn summit(base: &Gradient, rest: &Gradient, candidates: &[Candidate], places: &[Position]) -> (Position, f64) {
    let mut powers: Vec<(f64, Position)> = candidates
        .iter()
        .filter(|candidate| places.iter().all(|place| distance(*place, candidate.place) > APART_M))
        .map(|candidate| (candidate.fit_beyond(base, rest).power(), candidate.place))
        .collect();
    powers.sort_by(|a, b| b.0.total_cmp(&a.0));
    let mut starts: Vec<Position> = Vec::new();
    for (_, place) in powers {
        if starts.len() < STARTS && starts.iter().all(|start| distance(*start, place) > APART_M / 2.0) {
            starts.push(place);
        }
    }
    let rough = starts
        .into_iter()
        .map(|start| refine(rest, start, places, TRIED_ROUGHLY))
        .fold(
            ([0.0; 3], 0.0),
            |best, other| if other.1 > best.1 { other } else { best },
        );
    if rough.1 > 0.0 {
        refine(rest, rough.0, places, TRIED)
    } else {
        rough
    }
}

/// Returns the profile with every dipole removed except the one at index `except`.
fn beside(base: &Gradient, places: &[Position], but: usize) -> Gradient {
    let mut gradient = base.clone();
    for (_, place) in places.iter().enumerate().filter(|(number, _)| *number != but) {
        gradient.take_out_dipole(*place);
    }
    gradient
}

pub(super) fn distance(a: Position, b: Position) -> f64 {
    a.iter().zip(b).map(|(a, b)| (a - b).powi(2)).sum::<f64>().sqrt()
}
