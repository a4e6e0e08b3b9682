//! Filtered images of the cargo space, used to find windows that may show a hidden object and to compute their
//! features.

use std::ops::Range;

use crate::radiography::anomaly::field::{Field, IntegralImage, Window};
use crate::radiography::anomaly::scene::Scene;

/// Half-width of the morphological opening, which removes objects narrower than its full width.
const HALF_OPENING_MM: f64 = 600.0;
/// The size of the filter for ridges (thin, dense lines): `(half the line's length, distance to the rows above and
/// below that the line is compared with)`.
const RIDGE_MM: (f64, f64) = (240.0, 70.0);
/// Cap on one cell's contribution to a ridge, in g/cm².
const RIDGE_MAX: f32 = 15.0;
/// Slopes of the tilted ridges, in rows per column.
const SLOPES: [f32; 6] = [-0.45, -0.28, -0.13, 0.13, 0.28, 0.45];

/// Filtered versions of the areal mass in g/cm², mostly as summed-area tables.
pub(super) struct FeaturePlanes<'a> {
    pub(super) scene: &'a Scene,
    /// Areal mass as measured.
    pub(super) with_gaps: IntegralImage,
    /// Areal mass with the gaps between packages closed.
    pub(super) gaps_filled: IntegralImage,
    /// Areal mass not explained by the most similar columns.
    pub(super) residual: IntegralImage,
    pub(super) abs_residual: IntegralImage,
    /// Top-hat transform: the excess over the goods to the left and right.
    pub(super) top_hat: IntegralImage,
    /// Magnitude of the horizontal and vertical gradients.
    pub(super) gradients: [IntegralImage; 2],
    /// Magnitude of the mixed derivative, which is zero at horizontal and vertical edges.
    pub(super) oblique: IntegralImage,
    /// Filter responses to horizontal and tilted thin lines.
    pub(super) ridges: [Field; 2],
    /// Means of 3 x 3 cells of `with_gaps`, `gaps_filled` and `residual`.
    pub(super) smooth: [Field; 3],
}

impl<'a> FeaturePlanes<'a> {
    pub(super) fn new(scene: &'a Scene, residual: &Field) -> Self {
        let with_gaps = &scene.mass_with_gaps;
        let sums = [with_gaps, &scene.mass, residual].map(IntegralImage::new);
        let around = |column, row| Window::new((column, row), (1, 1)).grown(1, with_gaps);
        let smooth = sums
            .each_ref()
            .map(|sums| with_gaps.map_cells(|column, row| sums.mean(&around(column, row))));
        let opened = smooth[1].open_rows(scene.mm_to_cells((HALF_OPENING_MM, 0.0)).0);
        let gradient = |dx: usize, dy: usize| {
            IntegralImage::new(&with_gaps.map_cells(|column, row| {
                let after = with_gaps.at(
                    (column + dx).min(with_gaps.columns - 1),
                    (row + dy).min(with_gaps.rows - 1),
                );
                (after - with_gaps.at(column.saturating_sub(dx), row.saturating_sub(dy))).abs()
            }))
        };
        let [with_gaps_sums, gaps_filled, residual_sums] = sums;
        Self {
            scene,
            with_gaps: with_gaps_sums,
            gaps_filled,
            residual: residual_sums,
            abs_residual: IntegralImage::new(&with_gaps.map_cells(|column, row| residual.at(column, row).abs())),
            top_hat: IntegralImage::new(
                &with_gaps.map_cells(|column, row| smooth[1].at(column, row) - opened.at(column, row)),
            ),
            gradients: [gradient(1, 0), gradient(0, 1)],
            oblique: IntegralImage::new(&with_gaps.map_cells(|column, row| {
                let (right, below) = (
                    (column + 2).min(with_gaps.columns - 1),
                    (row + 2).min(with_gaps.rows - 1),
                );
                let at = |column, row| scene.mass.at(column, row);
                (at(column, row) - at(right, row) - at(column, below) + at(right, below)).abs()
            })),
            ridges: ridges(scene),
            smooth,
        }
    }
}

/// Means of a window and of the eight blocks around it, as `[left, middle, right][above, middle, below]`.
#[derive(Clone, Copy)]
pub(super) struct BlockMeans(pub(super) [[f32; 3]; 3]);

impl BlockMeans {
    /// Computes the means of blocks that are `gap` cells from the window and `depth` cells deep. A block outside the
    /// field is replaced by the opposite block.
    pub(super) fn new(sums: &IntegralImage, window: &Window, gap: usize, depth: (usize, usize)) -> Self {
        let (columns, rows) = sums.size();
        let (column_ranges, row_ranges) = (
            block_ranges(&window.columns, gap, depth.0, columns),
            block_ranges(&window.rows, gap, depth.1, rows),
        );
        let mut means = [[0.0; 3]; 3];
        for (means, &(left, right)) in means.iter_mut().zip(&column_ranges) {
            let (left_sums, right_sums) = (sums.prefix_sums(left), sums.prefix_sums(right));
            for (mean, &(top, bottom)) in means.iter_mut().zip(&row_ranges) {
                let sum = right_sums[bottom] - right_sums[top] - left_sums[bottom] + left_sums[top];
                *mean = sum as f32 / ((right - left) * (bottom - top)) as i32 as f32;
            }
        }
        Self(means)
    }

    #[inline]
    pub(super) fn window_mean(&self) -> f32 {
        self.0[1][1]
    }

    /// Returns the mean of the four side blocks.
    #[inline]
    pub(super) fn surround_mean(&self) -> f32 {
        0.25 * (self.0[0][1] + self.0[2][1] + self.0[1][0] + self.0[1][2])
    }

    /// Returns the contrast against the thicker and the thinner horizontal neighbour, then against the blocks above and
    /// below.
    #[inline]
    pub(super) fn contrasts(&self) -> [f32; 4] {
        let [[_, left, _], [above, inside, below], [_, right, _]] = self.0;
        [
            inside - left.max(right),
            inside - left.min(right),
            inside - above,
            inside - below,
        ]
    }

    /// Returns one contrast per corner block: the window plus that block, minus the two side blocks next to it. This
    /// cancels anything that is constant along a row or column, such as rails, layers, gaps and the vertical gradient
    /// that the fan beam causes. The upper pair comes first, and each pair is in ascending order.
    #[inline]
    pub(super) fn corner_contrasts(&self) -> [f32; 4] {
        let corner_contrast =
            |column: usize, row: usize| self.0[1][1] - self.0[column][1] - self.0[1][row] + self.0[column][row];
        let [top_left, top_right, bottom_left, bottom_right] = [
            corner_contrast(0, 0),
            corner_contrast(2, 0),
            corner_contrast(0, 2),
            corner_contrast(2, 2),
        ];
        [
            top_left.min(top_right),
            top_left.max(top_right),
            bottom_left.min(bottom_right),
            bottom_left.max(bottom_right),
        ]
    }
}

/// A single-instruction [`f32::max`]. `best` must not be NaN.
#[inline(always)]
pub(super) fn fast_max(best: f32, other: f32) -> f32 {
    if other > best { other } else { best }
}

/// Returns the start and end of the block before `range`, of `range` itself, and of the block after it.
#[inline(always)]
fn block_ranges(range: &Range<usize>, gap: usize, depth: usize, end: usize) -> [(usize, usize); 3] {
    let before = (range.start.saturating_sub(gap + depth), range.start.saturating_sub(gap));
    let after = ((range.end + gap).min(end), (range.end + gap + depth).min(end));
    let middle = (range.start, range.end);
    match (before.0 < before.1, after.0 < after.1) {
        (true, true) => [before, middle, after],
        (false, true) => [after, middle, after],
        (true, false) => [before, middle, before],
        (false, false) => [middle; 3],
    }
}

/// Detects thin lines such as a tilted bar. Returns the mean excess over the rows on both sides, along a horizontal
/// line and along the best tilted line.
fn ridges(scene: &Scene) -> [Field; 2] {
    let (mass, (half_length, row_offset)) = (&scene.mass, scene.mm_to_cells(RIDGE_MM));
    let (last_column, last_row) = (mass.columns - 1, mass.rows - 1);
    let excess = mass.map_cells(|column, row| {
        let sides = mass
            .at(column, row.saturating_sub(row_offset))
            .max(mass.at(column, (row + row_offset).min(last_row)));
        (mass.at(column, row) - sides).clamp(-RIDGE_MAX, RIDGE_MAX)
    });
    let mean_along = |slope: f32| {
        let mut sums = mass.map_cells(|_, _| 0.0);
        for step in 0..=2 * half_length {
            let shift = (slope * (step as f32 - half_length as f32)).round() as isize;
            let (target_start, source_start) = (
                shift.min(0).unsigned_abs().min(last_row),
                shift.max(0).unsigned_abs().min(last_row),
            );
            for (column, sums) in sums.values.chunks_mut(mass.rows).enumerate() {
                let excess = excess.column((column + step).saturating_sub(half_length).min(last_column));
                for (sum, excess) in sums[target_start..].iter_mut().zip(&excess[source_start..]) {
                    *sum += excess;
                }
            }
        }
        sums.values
            .iter_mut()
            .for_each(|sum| *sum /= (2 * half_length + 1) as f32);
        sums
    };
    let (horizontal, mut tilted) = (mean_along(0.0), mean_along(SLOPES[0]));
    for other in SLOPES[1..].iter().map(|slope| mean_along(*slope)) {
        for (best, other) in tilted.values.iter_mut().zip(other.values) {
            *best = best.max(other);
        }
    }
    [horizontal, tilted]
}
