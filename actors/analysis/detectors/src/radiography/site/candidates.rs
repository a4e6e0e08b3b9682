//! Extracts the features from which a site model (see `site`) decides whether an image window shows a hidden object.
//!
//! All features are left-right symmetric, so a mirrored scan gives the same evidence and training needs no flip
//! augmentation.

use std::f32::consts::TAU;
use std::sync::LazyLock;

use super::matching::{MATCH_FEATURES, RowMajorField};
use super::planes::{BlockMeans, FeaturePlanes, fast_max};
use super::proposals::{MEASURES, PROPOSAL_SIZES_MM, Sweep, surround_depth};
use crate::radiography::anomaly::field::{Field, Window, quantile};
use crate::radiography::anomaly::greys::GreyDepth;
use crate::radiography::anomaly::scene::Scene;
use crate::radiography::grid::Grid;
use crate::radiography::outline::Bounds;

/// Number of features per candidate.
pub const CANDIDATE_FEATURE_COUNT: usize = 7 + 3 * MEASURES + 30 + 13 + 5 + 3 * 2 + 4 * 3 + MATCH_FEATURES;

/// A feature is stored as `asinh(value) * FEATURE_SCALE`.
const FEATURE_SCALE: f32 = 4_096.0;
/// Container fittings are visible only within this distance of either end.
const END_ZONE_MM: f64 = 900.0;
/// Minimum gap between a window and the similar image patches that it is compared with.
const MIN_MATCH_GAP_MM: f64 = 300.0;
/// Number of rays cast to find an object's outline.
const RAYS: usize = 16;
/// Sine and cosine of each ray's angle.
static DIRECTIONS: LazyLock<[(f32, f32); RAYS]> =
    LazyLock::new(|| std::array::from_fn(|ray| libm::sincosf(TAU * (ray as f32 + 0.5) / RAYS as f32)));
/// Added to the denominator of contrast ratios, in g/cm².
const NOISE_FLOOR: f32 = 1.0;

/// A window that may show a hidden object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    /// Position in the image.
    pub bounds: Bounds,
    /// Feature values, compressed so that a contrast of 100 g/cm² is only slightly above one of 50.
    pub features: [i16; CANDIDATE_FEATURE_COUNT],
}

/// Returns the candidates whose bounds pass `filter`, each with its window.
pub(in crate::radiography) fn find(
    grid: &Grid,
    scene: &Scene,
    residual: &Field,
    filter: &dyn Fn(Bounds) -> bool,
) -> Vec<(Candidate, Window)> {
    let planes = FeaturePlanes::new(scene, residual);
    let row_major_mass = RowMajorField::from_field(&planes.smooth[0]);
    let mut ridges: Vec<f32> = planes.ridges[1].values.iter().step_by(3).copied().collect();
    let ridge_p99 = quantile(&mut ridges, 0.99).max(0.0);
    let mut candidates = Vec::new();
    for (size_mm, sweep) in PROPOSAL_SIZES_MM
        .iter()
        .filter_map(|size| Some((size, Sweep::new(&planes, *size)?)))
    {
        for position in sweep.proposed_positions() {
            let window = sweep.window(position);
            let bounds = scene.pixel_bounds(grid, &window);
            if !filter(bounds) {
                continue;
            }
            let mut values = Vec::with_capacity(CANDIDATE_FEATURE_COUNT);
            values.extend(context_features(&planes, &window, *size_mm));
            values.extend(sweep.salience_features(position));
            push_contrasts(&planes, &window, &mut values);
            values.extend(texture_features(&planes, &window));
            values.extend(ridge_features(&planes, &window, ridge_p99));
            values.extend(
                planes.smooth[1..]
                    .iter()
                    .flat_map(|field| spread_features(field, &window)),
            );
            values.extend(planes.smooth.iter().flat_map(|field| outline_features(field, &window)));
            values.extend(row_major_mass.match_features(&window, scene.mm_to_cells((MIN_MATCH_GAP_MM, 0.0)).0));
            debug_assert_eq!(values.len(), CANDIDATE_FEATURE_COUNT);
            let features = std::array::from_fn(|at| (libm::asinhf(values[at]) * FEATURE_SCALE) as i16);
            candidates.push((Candidate { bounds, features }, window));
        }
    }
    candidates
}

/// Returns the window's size, position and local attenuation.
fn context_features(planes: &FeaturePlanes<'_>, window: &Window, (width_mm, height_mm): (f64, f64)) -> [f32; 7] {
    let scene = planes.scene;
    let from_end = scene.distance_to_end[window.columns.start].min(scene.distance_to_end[window.columns.end - 1]);
    let blocks = BlockMeans::new(
        &planes.with_gaps,
        window,
        1,
        surround_depth((window.columns.len(), window.rows.len())),
    );
    [
        width_mm as f32 / 200.0,
        height_mm as f32 / 200.0,
        2.0 * window.rows.start.midpoint(window.rows.end) as f32 / scene.mass.rows as f32,
        (from_end as f32 / scene.mm_to_cells((END_ZONE_MM, 0.0)).0 as f32).min(1.0),
        blocks.window_mean() / 50.0,
        blocks.surround_mean() / 50.0,
        match scene.grey_depth {
            GreyDepth::Fine => 0.0,
            GreyDepth::Coarse => scene.grey_depth.quantisation_step(blocks.surround_mean()),
        },
    ]
}

/// Appends the contrast against each side, both at the window's edge and further out.
fn push_contrasts(planes: &FeaturePlanes<'_>, window: &Window, values: &mut Vec<f32>) {
    let block_depth = surround_depth((window.columns.len(), window.rows.len()));
    let gaps_filled = BlockMeans::new(&planes.gaps_filled, window, 1, block_depth);
    values.extend(gaps_filled.contrasts());
    values.extend(gaps_filled.corner_contrasts());
    let near = BlockMeans::new(&planes.with_gaps, window, 0, (2, 2));
    values.extend(near.contrasts());
    values.extend(BlockMeans::new(&planes.with_gaps, window, 1, (2, 2)).corner_contrasts());
    let far = BlockMeans::new(&planes.with_gaps, window, block_depth.1, block_depth);
    values.extend(far.contrasts());
    values.extend(far.corner_contrasts());
    let residual = BlockMeans::new(&planes.residual, window, 1, block_depth);
    values.extend(residual.contrasts());
    values.extend([residual.window_mean(), planes.top_hat.mean(window)]);
}

/// Returns texture features. An added object leaves the texture of the goods unchanged, whereas an ordinary package has
/// its own texture.
fn texture_features(planes: &FeaturePlanes<'_>, window: &Window) -> [f32; 13] {
    let block_depth = surround_depth((window.columns.len(), window.rows.len()));
    let blocks = |sums| BlockMeans::new(sums, window, 2, block_depth);
    let [horizontal, vertical] = planes.gradients.each_ref().map(blocks);
    let (with_gaps, gaps_filled, abs_residual) = (
        blocks(&planes.with_gaps),
        blocks(&planes.gaps_filled),
        blocks(&planes.abs_residual),
    );
    let oblique = BlockMeans::new(&planes.oblique, &window.grown(2, &planes.scene.mass), 1, block_depth);
    let contrast = gaps_filled.window_mean() - gaps_filled.surround_mean();
    [
        horizontal.window_mean(),
        horizontal.surround_mean(),
        vertical.window_mean(),
        vertical.surround_mean(),
        gaps_filled.window_mean() - with_gaps.window_mean(),
        gaps_filled.surround_mean() - with_gaps.surround_mean(),
        abs_residual.surround_mean(),
        oblique.window_mean(),
        oblique.window_mean() / (oblique.surround_mean() + 0.3 * NOISE_FLOOR),
        oblique.window_mean() / (contrast.abs() + NOISE_FLOOR),
        planes.residual.mean(window) / (abs_residual.surround_mean() + NOISE_FLOOR),
        contrast / (horizontal.surround_mean() + vertical.surround_mean() + NOISE_FLOOR),
        planes.top_hat.mean(window) / (blocks(&planes.top_hat).surround_mean() + NOISE_FLOOR),
    ]
}

/// Compares the strongest ridges (thin, dense lines) through the window's centre with those in the whole image and at
/// the same height.
fn ridge_features(planes: &FeaturePlanes<'_>, window: &Window, ridge_p99: f32) -> [f32; 5] {
    let [horizontal, tilted] = &planes.ridges;
    let middle = window.columns.start.midpoint(window.columns.end);
    let radius = (window.columns.len() / 4).min(3);
    let strongest = |field: &Field| {
        let columns = (middle - radius..=middle + radius).map(|column| &field.column(column)[window.rows.clone()]);
        columns.flatten().copied().fold(f32::MIN, f32::max)
    };
    let (best_horizontal, best_tilted) = (strongest(horizontal), strongest(tilted));
    let row = window.rows.start.midpoint(window.rows.end);
    let mut row_responses: Vec<f32> = (0..horizontal.columns)
        .step_by(8)
        .map(|column| horizontal.at(column, row))
        .collect();
    let row_baseline = quantile(&mut row_responses, 0.8);
    [
        best_horizontal,
        best_tilted,
        best_tilted - best_horizontal,
        best_tilted / (ridge_p99 + 0.3 * NOISE_FLOOR),
        best_horizontal - row_baseline,
    ]
}

/// Returns three differences: the window's median minus its 10th percentile, its 90th percentile minus its median, and
/// its median minus the median of its surroundings.
fn spread_features(field: &Field, window: &Window) -> [f32; 3] {
    let step = (window.columns.len() * window.rows.len() / 48) | 1;
    let (first, top, height) = (window.columns.start, window.rows.start, window.rows.len());
    let cells = (0..window.columns.len() * height).step_by(step);
    let mut inside = Vec::from_iter(cells.map(|cell| field.at(first + cell / height, top + cell % height)));
    inside.sort_unstable_by(f32::total_cmp);
    let Window { columns, rows } = window.grown(4, field);
    let mut around = [columns.start, columns.end - 1]
        .map(|column| &field.column(column)[rows.clone()])
        .concat();
    for row in [rows.start, rows.end - 1] {
        around.extend(columns.clone().map(|column| field.at(column, row)));
    }
    let median = inside[inside.len() / 2];
    [
        median - inside[inside.len() / 10],
        inside[inside.len() * 9 / 10] - median,
        median - quantile(&mut around, 0.5),
    ]
}

/// Measures whether the window contains a closed outline of any shape. Finds the steepest fall and rise in mass along
/// each ray from the centre. Returns the second-smallest, lower-quartile and median fall, and the median rise.
fn outline_features(field: &Field, window: &Window) -> [f32; 4] {
    let half_size = (window.columns.len() as f32 / 2.0, window.rows.len() as f32 / 2.0);
    let middle = (
        window.columns.start as f32 + half_size.0,
        window.rows.start as f32 + half_size.1,
    );
    let (mut falls, mut rises) = ([0.0_f32; RAYS], [0.0_f32; RAYS]);
    for (ray, (fall, rise)) in falls.iter_mut().zip(&mut rises).enumerate() {
        let (sin, cos) = DIRECTIONS[ray];
        let (x, y) = (half_size.0 * cos, half_size.1 * sin);
        let radius = (x * x + y * y).sqrt();
        let sample_at = |distance: f32| {
            let (column, row) = (middle.0 + x * distance / radius, middle.1 + y * distance / radius);
            field.at(
                (column as usize).min(field.columns - 1),
                (row as usize).min(field.rows - 1),
            )
        };
        *fall = f32::MIN;
        for distance in (0.5 * radius) as usize..=(1.6 * radius) as usize {
            let step = sample_at(distance as f32 - 1.0) - sample_at(distance as f32 + 2.0);
            (*fall, *rise) = (fast_max(*fall, step), fast_max(*rise, -step));
        }
    }
    falls.sort_unstable_by(f32::total_cmp);
    rises.sort_unstable_by(f32::total_cmp);
    [falls[1], falls[RAYS / 4 + 1], falls[RAYS / 2 + 1], rises[RAYS / 2 + 1]]
}
