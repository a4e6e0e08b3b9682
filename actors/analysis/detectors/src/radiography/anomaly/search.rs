//! Slides windows of several sizes over the residual (the image minus its prediction). Scores each window against the
//! clutter, which is the normal variation of the goods at the same height.
//!
//! This is an ordered-statistic constant-false-alarm-rate (CFAR) detector. It finds faint objects in uniform loads, and
//! requires more contrast among tyres or machine parts.

use std::ops::Range;

use super::field::{Band, Field, IntegralImage, Window, flanks, quantile};
use super::scene::Scene;
use crate::radiography::sorted_blocks::{self, SortedBlock};

/// Window widths and heights, covering objects from a lead pot, bag or rifle up to a person or pallet.
pub(in crate::radiography) const WINDOW_SIZES_MM: [(f64, f64); 9] = [
    (90.0, 90.0),
    (150.0, 150.0),
    (240.0, 210.0),
    (420.0, 270.0),
    (600.0, 360.0),
    (900.0, 540.0),
    (600.0, 90.0),
    (420.0, 780.0),
    (780.0, 900.0),
];
/// The number of leading entries in `WINDOW_SIZES_MM` that count as small.
const SMALL_SIZE_COUNT: usize = 3;
/// Score multiplier for large windows. It compensates for small windows being far more numerous, which makes their best
/// score higher by chance.
const LARGE_WINDOW_BOOST: f32 = 1.2;
/// A window is compared with a strip of cells on each of its four sides. This gap between the window and the strips
/// allows for objects with soft edges.
const GUARD_CELLS: usize = 2;
/// The thickness of each surrounding strip.
const SURROUND_CELLS: usize = 3;
/// Clutter is this quantile of the deviations of the other windows at the same height.
const CLUTTER_QUANTILE: f32 = 0.8;
/// The clutter estimate uses windows whose mass is between these multiples of the local goods' mass.
const SIMILAR_MASS_RATIOS: (f32, f32) = (0.4, 2.0);
/// With fewer windows of similar mass, the clutter estimate falls back to all windows at that height.
const CLUTTER_WINDOWS_MIN: usize = 10;
/// If there are too few windows of similar mass, clutter is at least this fraction of the local goods' mass.
const FALLBACK_CLUTTER_FRACTION: f32 = 0.1;
/// Clutter is at least this many times the local texture.
const TEXTURE_FACTOR: f32 = 1.4;
/// Side length of a texture block. Each block's estimate includes its neighbours.
const TEXTURE_BLOCK_MM: f64 = 450.0;
/// Error from patches and dents in the walls, in g/cm². Applies to every window.
const WALL_ERROR: f32 = 0.7;
/// Error from small fittings such as lashing rings and gussets in a one-cell window, in g/cm². It decreases with window
/// size.
const FITTINGS_ERROR: f32 = 13.0;
/// Error in a window on the container's frame (castings, posts, rails and cross members), in g/cm².
const FRAME_ERROR: f32 = 11.0;
/// How far the frame reaches into the image: `(from each end, from the roof and floor)`.
const FRAME_MM: (f64, f64) = (120.0, 90.0);
/// The assumed offset between an edge and its prediction.
const MISALIGNMENT_CELLS: f32 = 0.2;
/// Quantisation error of a window's mean, in grey levels.
const ROUNDING_ERROR: f32 = 0.3;
/// The maximum number of windows scored for each height, size and sign.
const PEAKS_PER_ROW: usize = 2;

/// The direction in which a window deviates from the prediction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::radiography) enum Sign {
    Denser,
    Lighter,
}

impl Sign {
    pub(crate) const BOTH: [Self; 2] = [Self::Denser, Self::Lighter];

    pub(crate) fn factor(self) -> f32 {
        match self {
            Self::Denser => 1.0,
            Self::Lighter => -1.0,
        }
    }
}

/// A high-contrast window and its score.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::radiography) struct Peak {
    pub(crate) window: Window,
    /// Index into [`WINDOW_SIZES_MM`].
    pub(crate) size_index: usize,
    pub(crate) sign: Sign,
    /// Magnitude of the deviation, in g/cm². Always positive.
    pub(crate) contrast: f32,
    /// Typical deviation of comparable windows, in g/cm².
    pub(crate) clutter: f32,
    /// The signal-to-clutter ratio: contrast divided by the combined clutter and other errors.
    pub(crate) score: f32,
}

impl Peak {
    /// Returns contrast divided by clutter, ignoring the other errors.
    pub(crate) fn raw_score(&self) -> f32 {
        /// Noise floor, in g/cm².
        const NOISE: f32 = 0.2;
        self.contrast / (NOISE + self.clutter)
    }
}

/// The means of a window and its surrounding strips. A strip outside the field is NaN.
struct Means {
    centre: f32,
    left: f32,
    right: f32,
    above: f32,
    below: f32,
}

impl Means {
    #[inline(always)]
    fn side_mean(&self) -> f32 {
        mean_ignoring_nan(self.left, self.right)
    }
}

#[inline(always)]
fn mean_ignoring_nan(a: f32, b: f32) -> f32 {
    0.5 * (a.min(b) + a.max(b))
}

/// Running sums for a window's rows and for the strips above and below.
struct Bands([Band; 3]);

impl Bands {
    fn new(sums: &IntegralImage, rows: &Range<usize>) -> Self {
        let [above, below] = flanks(rows, GUARD_CELLS, SURROUND_CELLS);
        Self([sums.band(rows), sums.band(&above), sums.band(&below)])
    }

    #[inline(always)]
    fn means(&self, columns: &Range<usize>) -> Means {
        let ([middle, above, below], [left, right]) = (&self.0, flanks(columns, GUARD_CELLS, SURROUND_CELLS));
        Means {
            centre: middle.mean(columns),
            left: middle.mean(&left),
            right: middle.mean(&right),
            above: above.mean(columns),
            below: below.mean(columns),
        }
    }
}

/// The measurements at one window position. All masses are in g/cm².
struct Probe {
    column: usize,
    /// Mean areal mass.
    mass: f32,
    /// Indexed by [`Sign`].
    contrasts: [f32; 2],
    /// Excess over the left and right strips only.
    row_contrast: f32,
    /// Absolute difference between the residuals of the window and its surroundings.
    deviation: f32,
    /// The expected error in a load without clutter.
    noise_floor: f32,
}

struct WindowSearch<'a> {
    scene: &'a Scene,
    mass: IntegralImage,
    residual: IntegralImage,
    texture: Texture,
    irregularity: f32,
    /// 1 in the columns where the frame at the container's ends may appear, and 0 elsewhere.
    end_mask: Band,
    /// 1 in the rows where the roof and floor rails may appear, and 0 elsewhere.
    rail_mask: Band,
}

/// The result of the sliding-window search.
#[derive(Debug, Clone, Default, PartialEq)]
pub(in crate::radiography) struct WindowScores {
    /// The best windows at each height, sorted by descending score.
    pub(crate) peaks: Vec<Peak>,
    /// The best score for each window size, among windows that lie on goods. This score is a window's excess over its
    /// left and right neighbours, divided by the clutter at that height. It does not allow for errors at edges or
    /// fittings, so the built-in rules ignore it. Trained models use it to find faint objects in uniform goods.
    pub(crate) row_scores: [f32; WINDOW_SIZES_MM.len()],
}

/// Runs the search over a scene and its residual. `irregularity` (at most 1) scales the tolerance for edges and rails.
pub(super) fn score_windows(scene: &Scene, residual: &Field, irregularity: f32) -> WindowScores {
    let (ends, rails) = scene.mm_to_cells(FRAME_MM);
    let build_mask = |length: usize, flagged: &dyn Fn(usize) -> bool| {
        IntegralImage::new(&Field::from_fn(length, 1, |at, _| f32::from(flagged(at)))).band(&(0..1))
    };
    let search = WindowSearch {
        scene,
        mass: IntegralImage::new(&scene.mass),
        residual: IntegralImage::new(residual),
        texture: Texture::new(scene, residual),
        irregularity,
        end_mask: build_mask(residual.columns, &|column| scene.distance_to_end[column] < ends),
        rail_mask: build_mask(residual.rows, &|row| row < rails || row + rails >= residual.rows),
    };
    let WindowScores {
        mut peaks,
        mut row_scores,
    } = WindowScores::default();
    for (size_index, size_mm) in WINDOW_SIZES_MM.into_iter().enumerate() {
        let window_size = scene.mm_to_cells(size_mm);
        let window_starts = |length: usize, window_length: usize| {
            let last = length.checked_sub(window_length);
            let step = window_length.div_ceil(4);
            last.into_iter()
                .flat_map(move |last| (0..last).step_by(step).chain([last]))
        };
        for row in window_starts(residual.rows, window_size.1) {
            let rows = row..row + window_size.1;
            let (mass, residual_bands) = (Bands::new(&search.mass, &rows), Bands::new(&search.residual, &rows));
            let probe = |column: usize| {
                let window = Window::new((column, row), window_size);
                search.probe(
                    &window,
                    size_index < SMALL_SIZE_COUNT,
                    &mass.means(&window.columns),
                    &residual_bands.means(&window.columns),
                )
            };
            let probes: Vec<Probe> = window_starts(residual.columns, window_size.0).map(probe).collect();
            row_scores[size_index] = row_scores[size_index].max(search.row_score(&probes, window_size.0));
            for sign in Sign::BOTH {
                search.collect_peaks(&probes, (size_index, row), sign, &mut peaks);
            }
        }
    }
    peaks.sort_by(|a, b| b.score.total_cmp(&a.score));
    WindowScores { peaks, row_scores }
}

impl WindowSearch<'_> {
    #[inline(always)]
    fn probe(&self, window: &Window, is_small: bool, mass: &Means, residual: &Means) -> Probe {
        // Require contrast above and below too, to distinguish an object from a whole stack of different goods.
        let side_residual = residual.side_mean();
        let denser_contrast = residual.centre - side_residual.max(residual.above).max(residual.below).max(0.0);
        let lighter_contrast = side_residual.min(residual.above).min(residual.below).min(0.0) - residual.centre;
        // Require contrast in the image too. A window that only stands out in the residual shows that the prediction is
        // too low there, and not that there is an object.
        let (min_left_right, min_above_below) = (mass.left.min(mass.right), mass.above.min(mass.below));
        let surround = if is_small {
            // The tip of a sack or the corner of a stack is small too, but has thicker goods on one side.
            mass.side_mean().max(mean_ignoring_nan(mass.above, mass.below))
        } else {
            min_left_right.max(min_above_below)
        };
        let denser_contrast = denser_contrast.min(mass.centre - surround);
        // A lighter region that is empty or open on one side is just a gap between goods.
        let lighter_contrast = lighter_contrast.min(min_left_right.min(min_above_below) - mass.centre);
        let lighter_contrast = if mass.centre > self.scene.goods_threshold {
            lighter_contrast
        } else {
            0.0
        };
        let (width, height) = (window.columns.len() as f32, window.rows.len() as f32);
        let edge_error = MISALIGNMENT_CELLS
            * self.irregularity
            * ((mass.above - residual.above - mass.below + residual.below)
                .abs()
                .max(0.0)
                / height
                + (mass.left - residual.left - mass.right + residual.right).abs().max(0.0) / width);
        let on_ends = self.end_mask.mean(&window.columns);
        let on_rails = self.rail_mask.mean(&window.rows);
        let frame_error = FRAME_ERROR * (on_ends + self.irregularity * on_rails);
        let steel_error = WALL_ERROR + FITTINGS_ERROR / (width * height).sqrt();
        let surrounding_residual = mean_ignoring_nan(side_residual, mean_ignoring_nan(residual.above, residual.below));
        Probe {
            column: window.columns.start,
            mass: mass.centre,
            contrasts: [denser_contrast, lighter_contrast],
            row_contrast: if on_ends > 0.0 {
                0.0
            } else {
                residual.centre - side_residual.max(0.0)
            },
            deviation: (residual.centre - surrounding_residual).abs().max(0.0),
            noise_floor: add_in_quadrature(steel_error, edge_error, frame_error),
        }
    }

    /// Computes [`WindowScores::row_scores`] for the windows of one width at one height.
    fn row_score(&self, probes: &[Probe], width: usize) -> f32 {
        /// Noise floor, in g/cm².
        const NOISE: f32 = 0.3;
        let on_goods = || {
            probes
                .iter()
                .filter(|probe| probe.mass - probe.row_contrast > self.scene.goods_threshold)
        };
        let Some(best) = on_goods().max_by(|a, b| a.row_contrast.total_cmp(&b.row_contrast)) else {
            return 0.0;
        };
        let others =
            on_goods().filter(|probe| probe.column.abs_diff(best.column) > width + GUARD_CELLS + SURROUND_CELLS);
        let mut deviations: Vec<f32> = others.map(|probe| probe.row_contrast.abs()).collect();
        if deviations.len() < CLUTTER_WINDOWS_MIN {
            return 0.0;
        }
        best.row_contrast / (NOISE + quantile(&mut deviations, CLUTTER_QUANTILE))
    }

    /// Scores the best of the windows of one size at one height.
    fn collect_peaks(&self, probes: &[Probe], (size_index, row): (usize, usize), sign: Sign, peaks: &mut Vec<Peak>) {
        let window_size = self.scene.mm_to_cells(WINDOW_SIZES_MM[size_index]);
        let contrast = |probe: &Probe| probe.contrasts[sign as usize];
        let are_far_apart = |first: &Probe, other: &Probe| {
            first.column.abs_diff(other.column) > window_size.0 + 2 * (GUARD_CELLS + SURROUND_CELLS)
        };
        let mut selected: Vec<&Probe> = Vec::new();
        while selected.len() < PEAKS_PER_ROW {
            let eligible = probes.iter().filter(|probe| contrast(probe) > 0.5 * probe.noise_floor);
            let eligible = eligible.filter(|probe| selected.iter().all(|other| are_far_apart(probe, other)));
            let Some(best) =
                eligible.max_by(|a, b| (contrast(a) / a.noise_floor).total_cmp(&(contrast(b) / b.noise_floor)))
            else {
                return;
            };
            selected.push(best);
            let window = Window::new((best.column, row), window_size);
            let goods_mass = best.mass - sign.factor() * contrast(best);
            let others = || probes.iter().filter(|probe| are_far_apart(probe, best));
            let similar_mass = SIMILAR_MASS_RATIOS.0 * goods_mass - self.scene.goods_threshold
                ..SIMILAR_MASS_RATIOS.1 * goods_mass + 3.0 * self.scene.goods_threshold;
            let similar_probes = others().filter(|probe| similar_mass.contains(&probe.mass));
            let mut deviations: Vec<f32> = similar_probes.map(|probe| probe.deviation).collect();
            let mut clutter = TEXTURE_FACTOR * self.texture.at(&window);
            if deviations.len() < CLUTTER_WINDOWS_MIN {
                clutter = clutter.max(FALLBACK_CLUTTER_FRACTION * goods_mass);
                deviations = others().map(|probe| probe.deviation).collect();
            }
            let clutter = clutter.max(quantile(&mut deviations, CLUTTER_QUANTILE));
            let rounding = ROUNDING_ERROR * self.scene.grey_depth.quantisation_step(goods_mass);
            peaks.push(Peak {
                window,
                size_index,
                sign,
                contrast: contrast(best),
                clutter,
                score: size_factor(size_index) * contrast(best)
                    / add_in_quadrature(clutter, best.noise_floor, rounding),
            });
        }
    }
}

/// Returns the score multiplier for a window size.
pub(super) fn size_factor(size_index: usize) -> f32 {
    if size_index < SMALL_SIZE_COUNT {
        1.0
    } else {
        LARGE_WINDOW_BOOST
    }
}

/// Combines independent errors.
#[inline(always)]
fn add_in_quadrature(a: f32, b: f32, c: f32) -> f32 {
    (a * a + b * b + c * c).sqrt()
}

/// Local clutter: the median absolute residual of the goods around each block. This covers cases such as one machine
/// among cartons, which row statistics miss.
struct Texture {
    block: (usize, usize),
    medians: Field,
}

impl Texture {
    fn new(scene: &Scene, residual: &Field) -> Self {
        let block = scene.mm_to_cells((TEXTURE_BLOCK_MM, TEXTURE_BLOCK_MM));
        let (columns, rows) = (residual.columns.div_ceil(block.0), residual.rows.div_ceil(block.1));
        let sorted_block = |at: usize| {
            let window = Window::new((at / rows * block.0, at % rows * block.1), block).grown(0, residual);
            let is_goods = |(column, row): &(usize, usize)| {
                scene.mass.at(*column, *row) - residual.at(*column, *row).max(0.0) > scene.goods_threshold
            };
            // In a block that is mostly air, the median would be that of an edge or of the object itself.
            let mostly_goods = window.cells().filter(is_goods).count() * 2 >= window.cells().count();
            let cells = window.cells().filter(|cell| mostly_goods && is_goods(cell));
            SortedBlock::from_magnitudes(cells.map(|(column, row)| residual.at(column, row)))
        };
        let blocks: Vec<SortedBlock> = (0..columns * rows).map(sorted_block).collect();
        let around = |at: usize, end: usize| at.saturating_sub(1)..(at + 2).min(end);
        let medians = Field::from_fn(columns, rows, |column, row| {
            let near = around(column, columns).flat_map(|column| &blocks[column * rows..][around(row, rows)]);
            sorted_blocks::median(near).unwrap_or(0.0)
        });
        Self { block, medians }
    }

    fn at(&self, window: &Window) -> f32 {
        let middle = |range: &Range<usize>| usize::midpoint(range.start, range.end - 1);
        self.medians.at(
            middle(&window.columns) / self.block.0,
            middle(&window.rows) / self.block.1,
        )
    }
}
