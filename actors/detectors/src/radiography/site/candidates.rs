//! Extracts the features that a site model uses to classify proposed windows.
//!
//! All features are left-right symmetric, so a mirrored scan gives the same evidence and training needs no flip
//! augmentation.

use std::f32::consts::TAU;
use std::sync::LazyLock;

use super::matching::{MATCHES, Rows};
use super::planes::{Blocks, Planes, greater};
use super::proposals::{MEASURES, SIZES_MM, Sweep, depth};
use crate::radiography::anomaly::field::{Field, Window, quantile};
use crate::radiography::anomaly::greys::Greys;
use crate::radiography::anomaly::scene::Scene;
use crate::radiography::grid::Grid;
use crate::radiography::outline::Bounds;

/// Number of features per candidate.
pub const FEATURES: usize = 7 + 3 * MEASURES + 30 + 13 + 5 + 3 * 2 + 4 * 3 + MATCHES;
/// A feature is stored as `asinh(value) * FEATURE_SCALE`.
const FEATURE_SCALE: f32 = 4_096.0;
/// Container fittings are visible only within this distance of either end.
const ENDS_MM: f64 = 900.0;
/// Minimum gap between a window and a matching patch.
const APART_MM: f64 = 300.0;
/// Number of rays cast to find an object's outline.
const RAYS: usize = 16;
/// Sine and cosine of each ray's angle.
static DIRECTIONS: LazyLock<[(f32, f32); RAYS]> =
    LazyLock::new(|| std::array::from_fn(|ray| libm::sincosf(TAU * (ray as f32 + 0.5) / RAYS as f32)));
/// Added to the denominator of contrast ratios, in g/cm².
const NOISE: f32 = 1.0;

/// A window that may show a hidden object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    /// Position in the image.
    pub bounds: Bounds,
    /// Feature values, compressed so that a contrast of 100 g/cm² is only slightly above one of 50.
    pub features: [i16; FEATURES],
}

/// Returns the candidates whose bounds pass `filter`, each with its window.
pub(in crate::radiography) fn find(
    grid: &Grid,
    scene: &Scene,
    residual: &Field,
    wanted: &dyn Fn(Bounds) -> bool,
) -> Vec<(Candidate, Window)> {
    let planes = Planes::of(scene, residual);
    let rows = Rows::of(&planes.smooth[0]);
    let mut ridges: Vec<f32> = planes.ridges[1].values.iter().step_by(3).copied().collect();
    let usual_ridge = quantile(&mut ridges, 0.99).max(0.0);
    let mut found = Vec::new();
    for (size_mm, sweep) in SIZES_MM
        .iter()
        .filter_map(|size| Some((size, Sweep::of(&planes, *size)?)))
    {
        for position in sweep.proposed() {
            let window = sweep.window(position);
            let bounds = scene.pixels(grid, &window);
            if !wanted(bounds) {
                continue;
            }
            let mut values = Vec::with_capacity(FEATURES);
            values.extend(setting(&planes, &window, *size_mm));
            values.extend(sweep.standing(position));
            contrasts(&planes, &window, &mut values);
            values.extend(texture(&planes, &window));
            values.extend(lines(&planes, &window, usual_ridge));
            values.extend(planes.smooth[1..].iter().flat_map(|field| spread(field, &window)));
            values.extend(planes.smooth.iter().flat_map(|field| outline(field, &window)));
            values.extend(rows.compare(&window, scene.cells((APART_MM, 0.0)).0));
            debug_assert_eq!(values.len(), FEATURES);
            let features = std::array::from_fn(|at| (libm::asinhf(values[at]) * FEATURE_SCALE) as i16);
            found.push((Candidate { bounds, features }, window));
        }
    }
    found
}

/// Returns the window's size, position and local attenuation.
fn setting(planes: &Planes<'_>, window: &Window, (width_mm, height_mm): (f64, f64)) -> [f32; 7] {
    let scene = planes.scene;
    let from_end = scene.from_end[window.columns.start].min(scene.from_end[window.columns.end - 1]);
    let blocks = Blocks::of(
        &planes.open,
        window,
        1,
        depth((window.columns.len(), window.rows.len())),
    );
    [
        width_mm as f32 / 200.0,
        height_mm as f32 / 200.0,
        2.0 * window.rows.start.midpoint(window.rows.end) as f32 / scene.mass.rows as f32,
        (from_end as f32 / scene.cells((ENDS_MM, 0.0)).0 as f32).min(1.0),
        blocks.inside() / 50.0,
        blocks.around() / 50.0,
        match scene.greys {
            Greys::Fine => 0.0,
            Greys::Coarse => scene.greys.level_worth(blocks.around()),
        },
    ]
}

/// Appends the contrast against each side, both at the window's edge and further out.
fn contrasts(planes: &Planes<'_>, window: &Window, values: &mut Vec<f32>) {
    let deep = depth((window.columns.len(), window.rows.len()));
    let closed = Blocks::of(&planes.closed, window, 1, deep);
    values.extend(closed.contrasts());
    values.extend(closed.corners());
    let near = Blocks::of(&planes.open, window, 0, (2, 2));
    values.extend(near.contrasts());
    values.extend(Blocks::of(&planes.open, window, 1, (2, 2)).corners());
    let far = Blocks::of(&planes.open, window, deep.1, deep);
    values.extend(far.contrasts());
    values.extend(far.corners());
    let residual = Blocks::of(&planes.residual, window, 1, deep);
    values.extend(residual.contrasts());
    values.extend([residual.inside(), planes.top_hat.mean(window)]);
}

/// Returns texture features. An added object leaves the texture of the goods unchanged, whereas an ordinary package has
/// its own texture.
fn texture(planes: &Planes<'_>, window: &Window) -> [f32; 13] {
    let deep = depth((window.columns.len(), window.rows.len()));
    let blocks = |sums| Blocks::of(sums, window, 2, deep);
    let [along, down] = planes.gradients.each_ref().map(blocks);
    let (open, closed, misfit) = (
        blocks(&planes.open),
        blocks(&planes.closed),
        blocks(&planes.residual_size),
    );
    let oblique = Blocks::of(&planes.oblique, &window.grown(2, &planes.scene.mass), 1, deep);
    let contrast = closed.inside() - closed.around();
    [
        along.inside(),
        along.around(),
        down.inside(),
        down.around(),
        closed.inside() - open.inside(),
        closed.around() - open.around(),
        misfit.around(),
        oblique.inside(),
        oblique.inside() / (oblique.around() + 0.3 * NOISE),
        oblique.inside() / (contrast.abs() + NOISE),
        planes.residual.mean(window) / (misfit.around() + NOISE),
        contrast / (along.around() + down.around() + NOISE),
        planes.top_hat.mean(window) / (blocks(&planes.top_hat).around() + NOISE),
    ]
}

/// Compares the strongest thin lines through the window's centre with those in the whole image and at the same height.
fn lines(planes: &Planes<'_>, window: &Window, usual: f32) -> [f32; 5] {
    let [level, tilted] = &planes.ridges;
    let middle = window.columns.start.midpoint(window.columns.end);
    let reach = (window.columns.len() / 4).min(3);
    let strongest = |field: &Field| {
        let columns = (middle - reach..=middle + reach).map(|column| &field.column(column)[window.rows.clone()]);
        columns.flatten().copied().fold(f32::MIN, f32::max)
    };
    let (flat, oblique) = (strongest(level), strongest(tilted));
    let row = window.rows.start.midpoint(window.rows.end);
    let mut along: Vec<f32> = (0..level.columns)
        .step_by(8)
        .map(|column| level.at(column, row))
        .collect();
    let rail = quantile(&mut along, 0.8);
    [
        flat,
        oblique,
        oblique - flat,
        oblique / (usual + 0.3 * NOISE),
        flat - rail,
    ]
}

/// Returns the distances from the window's median to its 10th and 90th percentiles, and its median minus that of its
/// surroundings.
fn spread(field: &Field, window: &Window) -> [f32; 3] {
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

/// Measures whether the window contains a closed outline of any shape. Finds the steepest fall and rise along each ray
/// from the centre. Returns the second-smallest, lower-quartile and median fall, and the median rise.
fn outline(field: &Field, window: &Window) -> [f32; 4] {
    let half = (window.columns.len() as f32 / 2.0, window.rows.len() as f32 / 2.0);
    let middle = (window.columns.start as f32 + half.0, window.rows.start as f32 + half.1);
    let (mut falls, mut rises) = ([0.0_f32; RAYS], [0.0_f32; RAYS]);
    for (ray, (fall, rise)) in falls.iter_mut().zip(&mut rises).enumerate() {
        let (sin, cos) = DIRECTIONS[ray];
        let (x, y) = (half.0 * cos, half.1 * sin);
        let radius = (x * x + y * y).sqrt();
        let at = |distance: f32| {
            let (column, row) = (middle.0 + x * distance / radius, middle.1 + y * distance / radius);
            field.at(
                (column as usize).min(field.columns - 1),
                (row as usize).min(field.rows - 1),
            )
        };
        *fall = f32::MIN;
        for distance in (0.5 * radius) as usize..=(1.6 * radius) as usize {
            let step = at(distance as f32 - 1.0) - at(distance as f32 + 2.0);
            (*fall, *rise) = (greater(*fall, step), greater(*rise, -step));
        }
    }
    falls.sort_unstable_by(f32::total_cmp);
    rises.sort_unstable_by(f32::total_cmp);
    [falls[1], falls[RAYS / 4 + 1], falls[RAYS / 2 + 1], rises[RAYS / 2 + 1]]
}
