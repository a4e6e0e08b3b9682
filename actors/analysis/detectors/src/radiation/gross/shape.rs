//! Classifies the count rate profile along a vehicle as a distributed load or a point source.
//!
//! Three models are fitted by least squares: a load (a plateau with soft edges), a point source, and their sum. A level
//! is a count rate as a multiple of the empty-lane background. The vehicle blocks (shadows) part of the background,
//! which can produce any level below 1, so the data and the models are clamped to at least 1. Positions are fractions
//! of the pass.

use std::f64::consts::{LN_2, PI};
use std::ops::Range;

use super::baseline::SHADOW_MAX;
use super::profile::Profile;

/// A pass is fitted in at most this many bins, about a metre each.
const BINS_MAX: usize = 24;
/// Per-bin uncertainty caused by varying shadowing, as a fraction of the background.
const SHADOW_SIGMA: f64 = 0.025;
/// Per-bin uncertainty caused by uneven stowage, as a fraction of the excess over the background.
const STOWAGE_SIGMA: f64 = 0.05;
/// Maximum apparent width of a point source, as a fraction of the pass (about 4.8 m of 22 m).
const POINT_WIDTH: f64 = 0.22;
/// Maximum apparent width of a point source in seconds, at 7 km/h. The wider of the two limits applies.
const POINT_WIDTH_S: f64 = 2.4;
/// The load model must beat the point model by this much chi-squared.
const LOAD_MARGIN: f64 = 2.0;
/// Adding a point source to the load model must reduce chi-squared by this much to be significant.
const POINT_MARGIN: f64 = 11.0;
/// A peak is attributed to uneven stowage if its height is at most this fraction of the level on the load's plateau
/// (the background plus the load's height).
const STOWAGE_PEAK_MAX: f64 = 0.12;
/// Maximum chi-squared per bin for an acceptable load fit.
const MISFIT_MAX: f64 = 3.0;

/// The shape of the count rate profile along a vehicle.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Shape {
    /// A uniform load that spans these samples.
    Load(Range<usize>),
    /// No wider than a point source.
    Point,
    /// A load with a peak on it.
    PeakOnLoad,
    /// None of these.
    Irregular,
}

#[derive(Debug, Clone, Copy)]
struct Bin {
    position: f64,
    level: f64,
    sigma: f64,
}

/// How the detector response falls off with distance from a source. Collimators or cargo remove the long tails.
#[derive(Debug, Clone, Copy)]
enum DetectorResponse {
    Collimated,
    InverseSquare,
}

const RESPONSES: [DetectorResponse; 2] = [DetectorResponse::Collimated, DetectorResponse::InverseSquare];

impl DetectorResponse {
    /// Returns the response to a point source, normalised to a peak of 1. `offset` is in full widths at half maximum.
    fn point(self, offset: f64) -> f64 {
        let squared = 4.0 * offset * offset;
        match self {
            Self::Collimated => libm::exp(-LN_2 * squared),
            Self::InverseSquare => 1.0 / (1.0 + squared),
        }
    }

    /// The edge of a load, rising from 0 to 1.
    fn edge(self, offset: f64) -> f64 {
        match self {
            Self::Collimated => (offset + 0.5).clamp(0.0, 1.0),
            Self::InverseSquare => 0.5 + libm::atan(2.0 * offset) / PI,
        }
    }

    fn load(self, position: f64, [height, centre, length, blur]: [f64; 4]) -> f64 {
        let blur = blur.min(length / 1.3);
        height
            * (self.edge((position - centre + length / 2.0) / blur)
                - self.edge((position - centre - length / 2.0) / blur))
    }

    fn peak(self, position: f64, [height, centre, width]: [f64; 3]) -> f64 {
        height * self.point((position - centre) / width)
    }
}

/// Classifies `profile`. A load must span at least the fraction `length_min` of the pass.
pub(super) fn classify(profile: &Profile, length_min: f64) -> Shape {
    let Some(pass) = BinnedPass::new(profile, length_min) else {
        return Shape::Point;
    };
    let (load, point) = (pass.fit_load(), pass.fit_point());
    if point.chi_squared < load.chi_squared + LOAD_MARGIN {
        return Shape::Point;
    }
    let combined = pass.fit_load_with_peak(&load, &point);
    let [_, load_height, _, _, _, peak_height, _, _] = combined.parameters;
    if load.chi_squared - combined.chi_squared > POINT_MARGIN && peak_height > STOWAGE_PEAK_MAX * (1.0 + load_height) {
        return Shape::PeakOnLoad;
    }
    if load.chi_squared > MISFIT_MAX * pass.bins.len() as f64 {
        return Shape::Irregular;
    }
    let [_, _, centre, length, _] = load.parameters;
    let sample = |position: f64| (position.clamp(0.0, 1.0) * profile.total.len() as f64).round() as usize;
    Shape::Load(sample(centre - length / 2.0)..sample(centre + length / 2.0))
}

/// The lowest and highest value of a parameter.
type Bounds = (f64, f64);

/// Bounds on the shadowed background level beneath a source.
const FLOOR_BOUNDS: Bounds = (1.0 - SHADOW_MAX, 1.0);
const POSITION_BOUNDS: Bounds = (0.0, 1.0);
/// Bounds on the width of a load's edge, as a fraction of the pass.
const BLUR_BOUNDS: Bounds = (0.02, 0.2);
const INITIAL_BLUR: f64 = 0.15;
/// Initial values of the floor, the background level beneath a source: one for a deep shadow and one for a light one.
const START_FLOORS: [f64; 2] = [0.6, 0.95];

/// A binned pass, with the bounds of the fit parameters.
struct BinnedPass {
    bins: Vec<Bin>,
    /// The highest bin.
    highest_bin: Bin,
    height_bounds: Bounds,
    load_length: Bounds,
    point_width: Bounds,
}

impl BinnedPass {
    /// Returns `None` if no bin exceeds the empty-lane background.
    fn new(profile: &Profile, length_min: f64) -> Option<Self> {
        let bins = bins(profile);
        let highest_bin = *bins.iter().max_by(|a, b| a.level.total_cmp(&b.level))?;
        let width_max = (POINT_WIDTH_S / profile.total.duration_s(&profile.all_samples())).clamp(POINT_WIDTH, 1.0);
        (highest_bin.level > 1.0).then_some(Self {
            bins,
            highest_bin,
            height_bounds: (0.0, 3.0 * highest_bin.level),
            load_length: (length_min.max(width_max), 1.0),
            point_width: (0.04, width_max),
        })
    }

    /// Returns the centre and length of the range that covers the highest bin and all bins matching `predicate`.
    fn extent(&self, predicate: impl Fn(&Bin) -> bool) -> (f64, f64) {
        let positions = self.bins.iter().filter(|bin| predicate(bin)).map(|bin| bin.position);
        let (from, to) = positions.fold(
            (self.highest_bin.position, self.highest_bin.position),
            |(from, to), position| (from.min(position), to.max(position)),
        );
        (from.midpoint(to), to - from)
    }

    /// Fits `[floor, height, centre, length, blur]` of a load.
    fn fit_load(&self) -> Fit<5> {
        let (centre, length) = self.extent(|bin| bin.level - 1.0 >= (self.highest_bin.level - 1.0) / 3.0);
        let starts = START_FLOORS.map(|floor| [floor, self.highest_bin.level - floor, centre, length, INITIAL_BLUR]);
        let model =
            |response: DetectorResponse, position, [floor, load @ ..]: [f64; 5]| floor + response.load(position, load);
        self.fit(
            model,
            starts,
            [
                FLOOR_BOUNDS,
                self.height_bounds,
                POSITION_BOUNDS,
                self.load_length,
                BLUR_BOUNDS,
            ],
        )
    }

    /// Fits `[floor, height, centre, width]` of a point source.
    fn fit_point(&self) -> Fit<4> {
        let starts = START_FLOORS.map(|floor| {
            [
                floor,
                self.highest_bin.level - floor,
                self.highest_bin.position,
                self.point_width.1,
            ]
        });
        let model =
            |response: DetectorResponse, position, [floor, peak @ ..]: [f64; 4]| floor + response.peak(position, peak);
        self.fit(
            model,
            starts,
            [FLOOR_BOUNDS, self.height_bounds, POSITION_BOUNDS, self.point_width],
        )
    }

    /// Fits the floor, a load and a peak together. Tries two starting points: a small peak on the fitted load, and the
    /// fitted peak on a low, long load.
    fn fit_load_with_peak(&self, load: &Fit<5>, point: &Fit<4>) -> Fit<8> {
        let [floor, height, centre, length, blur] = load.parameters;
        let start_from_load = [
            floor,
            0.8 * height,
            centre,
            length,
            blur,
            0.3 * height,
            self.highest_bin.position,
            0.7 * self.point_width.1,
        ];

        let raised = |bin: &Bin| bin.level > 1.0 + 2.0 * bin.sigma;
        let mut levels: Vec<f64> = self
            .bins
            .iter()
            .filter(|bin| raised(bin))
            .map(|bin| bin.level)
            .collect();
        levels.sort_by(f64::total_cmp);
        let plateau = levels.get(levels.len() / 3).copied().unwrap_or(1.0);
        let (centre, length) = self.extent(raised);
        let ([_, _, peak_centre, width], floor) = (point.parameters, 0.8);
        let start_from_peak = [
            floor,
            plateau - floor,
            centre,
            length + 0.1,
            INITIAL_BLUR,
            self.highest_bin.level - plateau,
            peak_centre,
            0.7 * width,
        ];

        let model = |response: DetectorResponse, position, [floor, load @ .., height, peak_centre, width]: [f64; 8]| {
            floor + response.load(position, load) + response.peak(position, [height, peak_centre, width])
        };
        let bounds = [
            FLOOR_BOUNDS,
            self.height_bounds,
            POSITION_BOUNDS,
            self.load_length,
            BLUR_BOUNDS,
            self.height_bounds,
            POSITION_BOUNDS,
            self.point_width,
        ];
        self.fit(model, [start_from_load, start_from_peak], bounds)
    }

    /// Returns the best fit over both starting points and both response shapes.
    fn fit<const N: usize>(
        &self,
        model: impl Fn(DetectorResponse, f64, [f64; N]) -> f64,
        starts: [[f64; N]; 2],
        bounds: [Bounds; N],
    ) -> Fit<N> {
        let better = |[first, second]: [Fit<N>; 2]| {
            if first.chi_squared <= second.chi_squared {
                first
            } else {
                second
            }
        };
        better(RESPONSES.map(|response| {
            better(starts.map(|start| {
                least_squares(
                    &self.bins,
                    |position, parameters| model(response, position, parameters),
                    start,
                    bounds,
                )
            }))
        }))
    }
}

fn bins(profile: &Profile) -> Vec<Bin> {
    let samples = profile.total.len();
    let count = samples.min(BINS_MAX);
    let bin = |index: usize| {
        let run = index * samples / count..(index + 1) * samples / count;
        let tally = profile.total.series.sum_over(&run);
        let level = tally.level()?.max(1.0);
        let systematic = SHADOW_SIGMA.powi(2) + (STOWAGE_SIGMA * (level - 1.0)).powi(2);
        Some(Bin {
            position: (run.start + run.end) as f64 / (2 * samples) as f64,
            level,
            sigma: (profile.dispersion * level / tally.expected + systematic).sqrt(),
        })
    };
    (0..count).filter_map(bin).collect()
}

#[derive(Debug, Clone, Copy)]
struct Fit<const N: usize> {
    parameters: [f64; N],
    chi_squared: f64,
}

/// Solves a bounded least-squares problem by compass search. Each parameter's step grows after an improvement and
/// shrinks otherwise.
fn least_squares<const N: usize>(
    bins: &[Bin],
    model: impl Fn(f64, [f64; N]) -> f64,
    start: [f64; N],
    bounds: [Bounds; N],
) -> Fit<N> {
    const ROUNDS: usize = 60;
    let evaluate = |mut parameters: [f64; N]| {
        for (parameter, (low, high)) in parameters.iter_mut().zip(bounds) {
            *parameter = parameter.max(low).min(high);
        }
        let residual = |bin: &Bin| (bin.level - model(bin.position, parameters).max(1.0)) / bin.sigma;
        Fit {
            parameters,
            chi_squared: bins.iter().map(|bin| residual(bin).powi(2)).sum(),
        }
    };
    let mut best = evaluate(start);
    let mut steps = bounds.map(|(low, high)| (high - low) / 20.0);
    for _ in 0..ROUNDS {
        for (index, step) in steps.iter_mut().enumerate() {
            let try_step = |delta: f64| {
                evaluate(std::array::from_fn(|parameter| {
                    best.parameters[parameter] + if parameter == index { delta } else { 0.0 }
                }))
            };
            match [*step, -*step]
                .into_iter()
                .map(try_step)
                .find(|next| next.chi_squared < best.chi_squared)
            {
                Some(better) => (best, *step) = (better, *step * 1.5),
                None => *step /= 2.0,
            }
        }
    }
    best
}
