//! Region proposals: the windows of each size that stand out most from the clutter (the normal variation of the goods)
//! at their height.
//!
//! This stage is untrained. It passes a fixed number of windows to the classifier, so each scan yields a small set of
//! training examples that includes all its hard negatives: the harmless regions that look most like hidden objects.

use super::planes::{BlockMeans, FeaturePlanes, fast_max};
use crate::radiography::anomaly::field::{Field, Window, quantile};

/// Window widths and heights.
pub(super) const PROPOSAL_SIZES_MM: [(f64, f64); 10] = [
    (110.0, 110.0),
    (210.0, 180.0),
    (330.0, 70.0),
    (660.0, 100.0),
    (120.0, 450.0),
    (360.0, 270.0),
    (570.0, 330.0),
    (390.0, 720.0),
    (840.0, 540.0),
    (1_260.0, 750.0),
];
/// Number of contrast measures per window.
pub(super) const MEASURES: usize = 4;
/// Number of windows proposed for each size and measure.
const PROPOSALS_PER_MEASURE: usize = 12;
/// Clutter is this quantile of the absolute contrasts at one height, plus `CLUTTER_FLOOR`.
const CLUTTER_QUANTILE: f32 = 0.75;
/// The minimum clutter, in g/cm².
const CLUTTER_FLOOR: f32 = 0.7;
/// A window is only proposed above this salience, which is its contrast divided by the square root of the clutter.
const MIN_PROPOSAL_SALIENCE: f32 = 0.3;
/// A window's contrast is compared with that of other windows (its competitors) at least this far away. Closer windows
/// may show the same object.
const MIN_COMPETITOR_GAP_MM: f64 = 450.0;

/// Every window of one size, on a grid of positions.
pub(super) struct Sweep {
    pub(super) size: (usize, usize),
    stride: (usize, usize),
    /// Minimum distance to a competing window, in grid columns.
    min_separation: usize,
    measures: [ContrastMeasure; MEASURES],
}

/// One contrast measure, evaluated for every window of a sweep.
struct ContrastMeasure {
    /// In g/cm².
    contrast: Field,
    /// Indexed by grid row.
    clutter: Vec<f32>,
    /// The top signal-to-clutter ratios with their grid column and row, highest first.
    peaks: Vec<(f32, (usize, usize))>,
}

impl ContrastMeasure {
    fn from_contrast(contrast: Field) -> Self {
        let clutter_at = |row: usize| {
            let magnitudes = (0..contrast.columns).map(|column| contrast.at(column, row).abs());
            quantile(&mut magnitudes.collect::<Vec<_>>(), CLUTTER_QUANTILE) + CLUTTER_FLOOR
        };
        let clutter: Vec<f32> = (0..contrast.rows).map(clutter_at).collect();
        // The square root is a compromise: cluttered rows should get some proposals, but not all of them.
        let salience = contrast.map_cells(|column, row| contrast.at(column, row) / clutter[row].sqrt());
        let is_peak = |&(column, row): &(usize, usize)| {
            let cell_salience = salience.at(column, row);
            cell_salience > MIN_PROPOSAL_SALIENCE && {
                let Window { mut columns, rows } = Window::new((column, row), (1, 1)).grown(1, &salience);
                columns.all(|column| {
                    salience.column(column)[rows.clone()]
                        .iter()
                        .all(|near| *near <= cell_salience)
                })
            }
        };
        let maxima = salience.bounds().cells().filter(is_peak);
        let mut maxima: Vec<_> = maxima.map(|at| (salience.at(at.0, at.1), at)).collect();
        maxima.sort_by(|a, b| b.0.total_cmp(&a.0));
        let mut peaks: Vec<(f32, (usize, usize))> = Vec::new();
        for (value, at) in maxima {
            let overlaps = |(_, peak): &(f32, (usize, usize))| peak.0.abs_diff(at.0).max(peak.1.abs_diff(at.1)) < 3;
            if peaks.len() == PROPOSALS_PER_MEASURE {
                break;
            }
            if !peaks.iter().any(overlaps) {
                peaks.push((value, at));
            }
        }
        Self {
            contrast,
            clutter,
            peaks,
        }
    }
}

impl Sweep {
    /// Returns `None` if the window does not fit in the cargo space.
    pub(super) fn new(planes: &FeaturePlanes<'_>, size_mm: (f64, f64)) -> Option<Self> {
        let (scene, size) = (planes.scene, planes.scene.mm_to_cells(size_mm));
        let stride = ((size.0 / 4).max(2), (size.1 / 4).max(1));
        let columns = scene.mass.columns.checked_sub(size.0)? / stride.0 + 1;
        let rows = scene.mass.rows.checked_sub(size.1)? / stride.1 + 1;
        let mut values: [Vec<f32>; MEASURES] = Default::default();
        for (column, row) in Window::new((0, 0), (columns, rows)).cells() {
            let window = Window::new((column * stride.0, row * stride.1), size);
            let blocks = BlockMeans::new(&planes.gaps_filled, &window, 1, surround_depth(size));
            let [vs_thicker_side, vs_thinner_side, vs_above, vs_below] = blocks.contrasts();
            let middle = (window.columns.start + size.0 / 2, window.rows.start + size.1 / 2);
            let measured = [
                // Elongated windows target bars, which are rarely horizontal.
                if size.0 > 3 * size.1 {
                    planes.ridges[1].at(middle.0, middle.1)
                } else {
                    vs_thicker_side
                },
                planes.residual.mean(&window),
                0.5 * (vs_thicker_side + vs_thinner_side).min(vs_above + vs_below),
                0.25 * blocks.corner_contrasts().iter().sum::<f32>(),
            ];
            values
                .iter_mut()
                .zip(measured)
                .for_each(|(series, value)| series.push(value));
        }
        Some(Self {
            size,
            stride,
            min_separation: (size.0 + scene.mm_to_cells((MIN_COMPETITOR_GAP_MM, 0.0)).0).div_ceil(stride.0),
            measures: values.map(|values| ContrastMeasure::from_contrast(Field { columns, rows, values })),
        })
    }

    /// Returns the grid positions of the proposed windows.
    pub(super) fn proposed_positions(&self) -> Vec<(usize, usize)> {
        let peaks = self.measures.iter().flat_map(|measure| &measure.peaks);
        let mut positions: Vec<(usize, usize)> = peaks.map(|(_, at)| *at).collect();
        positions.sort_unstable();
        positions.dedup();
        positions
    }

    pub(super) fn window(&self, (column, row): (usize, usize)) -> Window {
        Window::new((column * self.stride.0, row * self.stride.1), self.size)
    }

    /// Returns three ratios per measure: the window's contrast relative to the clutter at its height, to the strongest
    /// competing window at that height, and to the third-best peak elsewhere. Normal structure repeats, whereas a
    /// hidden object is unique.
    pub(super) fn salience_features(&self, (column, row): (usize, usize)) -> impl Iterator<Item = f32> {
        self.measures.iter().flat_map(move |measure| {
            let ContrastMeasure { contrast, clutter, .. } = measure;
            let window_contrast = contrast.at(column, row);
            let rows = row.saturating_sub(1)..(row + 2).min(contrast.rows);
            let is_far = |other: &usize| other.abs_diff(column) >= self.min_separation;
            let competitors = (0..contrast.columns).filter(is_far);
            let best_competitor = competitors.fold(0.0, |best, other| {
                let near = &contrast.column(other)[rows.clone()];
                fast_max(best, near.iter().copied().fold(0.0, fast_max))
            });
            let third_best_peak = measure.peaks.iter().filter(|(_, at)| is_far(&at.0)).nth(2);
            let third_best_peak = third_best_peak.map_or(0.0, |(salience, _)| *salience);
            [
                window_contrast / clutter[row],
                window_contrast / (best_competitor + CLUTTER_FLOOR),
                window_contrast / clutter[row].sqrt() / (third_best_peak + CLUTTER_FLOOR),
            ]
        })
    }
}

/// Returns the depth of the blocks around a window, in cells.
pub(super) fn surround_depth((width, height): (usize, usize)) -> (usize, usize) {
    ((width / 2).clamp(3, 8), (height / 2).clamp(2, 6))
}
