//! Finds compact objects that are denser than both their surroundings and the median goods at their height.
//!
//! The other searches treat repeated patterns as goods, so several identical objects mask each other. This search uses
//! only medians and each object's immediate surroundings, which other objects barely affect.

use super::field::{Field, Region, Window, quantile};
use super::scene::Scene;

/// Half the length of a tier (a horizontal layer of goods), and half the height of a stack. Objects must be smaller
/// than a tier or stack.
const HALF_STACK_SIZE_MM: (f64, f64) = (720.0, 390.0);
/// An object's minimum width and height.
const SIZE_MIN_MM: (f64, f64) = (90.0, 90.0);
/// An object's minimum contrast, in g/cm².
const CONTRAST_MIN: f32 = 6.0;
/// How far the corner posts reach in from the container's ends, and how far pallets reach up from the floor.
const FITTINGS_MARGIN_MM: (f64, f64) = (90.0, 240.0);
/// A region with a greater height-to-width ratio is the wall of a tyre or drum.
const MAX_ASPECT_RATIO: f32 = 2.5;
/// A region is a free-standing package if the surrounding mass is below this fraction of its contrast.
const FREE_STANDING_RATIO: f32 = 0.25;
/// The maximum number of peaks around which an outline is traced.
const PEAKS_MAX: usize = 32;
/// The fractions of a peak's height at which to trace its outline, tried in order. Higher levels separate touching
/// objects.
const OUTLINE_LEVELS: [f32; 3] = [0.5, 0.75, 0.87];
/// An object is compared with the ring of cells at this distance from its bounding box.
const RING_RADIUS_CELLS: usize = 3;
/// Clutter, the normal variation of the goods, is estimated up to this distance from an object's bounding box.
const CLUTTER_RADIUS_CELLS: usize = 8;
/// An object must be denser than this quantile of its ring. The rest of the ring may overlap another object.
const RING_QUANTILE: f32 = 0.8;
/// The minimum clutter, in g/cm².
const CLUTTER_MIN: f32 = 2.0;
/// Clutter includes the goods' texture, measured as the difference between cells this many columns apart.
const TEXTURE_STEP: usize = 4;
/// Regions with a lower score are discarded.
const SCORE_MIN: f32 = 1.4;

/// An object among goods.
#[derive(Debug, Clone)]
pub(in crate::radiography) struct Blob {
    pub(crate) window: Window,
    /// The object's areal mass in excess of `background`, in g/cm².
    pub(crate) contrast: f32,
    /// The areal mass of the surrounding goods, in g/cm².
    pub(crate) background: f32,
    pub(crate) kg: f64,
    /// Signal-to-clutter ratio.
    pub(crate) score: f32,
}

struct BlobSearch<'a> {
    scene: &'a Scene,
    /// The smoothed areal mass.
    mass: Field,
    /// The median of the goods in each row.
    row_medians: Vec<f32>,
    /// Lighter cells count as air. `None` for an empty container, where objects are compared with air.
    goods_threshold: Option<f32>,
    /// The clutter of the whole load, in g/cm².
    clutter: f32,
}

/// Returns the blobs in the scene, sorted by descending score.
pub(in crate::radiography) fn find(scene: &Scene, declared_empty: bool) -> Vec<Blob> {
    let (search, half_stack) = (
        BlobSearch::new(scene, declared_empty),
        scene.mm_to_cells(HALF_STACK_SIZE_MM),
    );
    let mass = &search.mass;
    // Two contrast maps are searched. The top-hat transform (the image minus its morphological opening) outlines an
    // object however thick the goods around it are, but mistakes a cluster of objects for a stack of goods. The second
    // map is the excess over each row's median.
    let (tiers, stacks) = (mass.open_rows(half_stack.0), mass.transposed().open_rows(half_stack.1));
    let top_hat =
        mass.map_cells(|column, row| mass.at(column, row) - tiers.at(column, row).max(stacks.at(row, column)));
    let with_gaps = smoothed(&scene.mass_with_gaps);
    let row_excess = mass.map_cells(|column, row| with_gaps.at(column, row) - search.row_medians[row]);
    let mut blobs: Vec<Blob> = Vec::new();
    for (contrast_map, levels) in [(&top_hat, &OUTLINE_LEVELS[..1]), (&row_excess, &OUTLINE_LEVELS[..])] {
        for peak in peaks(contrast_map, scene.mm_to_cells(FITTINGS_MARGIN_MM).1 / 2) {
            let peak_cell = Window::new(peak, (1, 1));
            if !blobs.iter().any(|existing| existing.window.overlaps(&peak_cell)) {
                let outline = levels
                    .iter()
                    .find_map(|level| outline(contrast_map, peak, *level, half_stack.0));
                let blob = outline.and_then(|region| search.measure(contrast_map, &region));
                let is_new = |blob: &Blob| {
                    !blobs
                        .iter()
                        .any(|existing| existing.window.overlaps(&blob.window.centre_cell()))
                };
                let new_blob = blob.filter(is_new);
                blobs.extend(new_blob);
            }
        }
    }
    blobs.sort_by(|a, b| b.score.total_cmp(&a.score));
    blobs
}

impl<'a> BlobSearch<'a> {
    fn new(scene: &'a Scene, declared_empty: bool) -> Self {
        let (mass, goods_threshold) = (
            smoothed(&scene.mass),
            (!declared_empty).then_some(scene.goods_threshold),
        );
        let sampled_columns = || (TEXTURE_STEP..mass.columns).step_by(3);
        let row_median = |row| {
            median(
                sampled_columns()
                    .map(|column| mass.at(column, row))
                    .filter(|mass| Some(*mass) > goods_threshold),
            )
        };
        let row_medians = Vec::from_iter((0..mass.rows).map(row_median));
        let cells = sampled_columns().flat_map(|column| (0..mass.rows).step_by(2).map(move |row| (column, row)));
        let mut goods = Vec::from_iter(cells.map(|(column, row)| (column, row, mass.at(column, row))));
        goods.retain(|cell| Some(cell.2) > goods_threshold);
        // Exclude the thin upper edge of the goods. It is smooth in any load, so it would understate the clutter.
        let typical = median(goods.iter().map(|cell| cell.2));
        goods.retain(|cell| declared_empty || cell.2 > 0.3 * typical);
        let spread = median(goods.iter().map(|&(_, row, value)| (value - row_medians[row]).abs()));
        let texture = median(
            goods
                .iter()
                .map(|&(column, row, value)| (value - mass.at(column - TEXTURE_STEP, row)).abs()),
        );
        Self {
            scene,
            mass,
            row_medians,
            goods_threshold,
            clutter: CLUTTER_MIN + 0.5 * spread + texture,
        }
    }

    /// Measures a region as a blob. Returns `None` if it is a fitting, a package or too faint.
    fn measure(&self, contrast_map: &Field, Region { cells, bounds }: &Region) -> Option<Blob> {
        let Self {
            scene,
            mass,
            row_medians,
            ..
        } = self;
        let (Window { columns, rows }, min_size, fittings) = (
            bounds,
            scene.mm_to_cells(SIZE_MIN_MM),
            scene.mm_to_cells(FITTINGS_MARGIN_MM),
        );
        let compact = columns.len() >= min_size.0
            && (min_size.1..=(MAX_ASPECT_RATIO * columns.len() as f32) as usize).contains(&rows.len());
        let distance_to_end = scene.distance_to_end[columns.start].min(scene.distance_to_end[columns.end - 1]);
        if !compact || distance_to_end < fittings.0 || rows.start + fittings.1 >= mass.rows {
            return None;
        }
        let upper_quantile = |value: &dyn Fn(usize, usize) -> f32| {
            quantile(
                &mut Vec::from_iter(cells.iter().map(|&(column, row)| value(column, row))),
                0.7,
            )
        };
        let inner = &bounds.grown(RING_RADIUS_CELLS - 1, mass);
        let surrounding_cells = |radius: usize| {
            let near = bounds.grown(radius, mass).cells();
            let outside =
                near.filter(move |(column, row)| !inner.columns.contains(column) || !inner.rows.contains(row));
            outside.map(move |(column, row)| (row, mass.at(column, row)))
        };
        let mut ring = Vec::from_iter(surrounding_cells(RING_RADIUS_CELLS).map(|(_, cell_mass)| cell_mass));
        let (background, contrast) = (
            quantile(&mut ring, 0.5),
            upper_quantile(&|column, row| contrast_map.at(column, row)),
        );
        let ring_excess = upper_quantile(&|column, row| mass.at(column, row)) - quantile(&mut ring, RING_QUANTILE);
        let row_excess = upper_quantile(&|column, row| mass.at(column, row) - row_medians[row]);
        let signal = contrast.min(ring_excess).min(row_excess);
        if signal < SCORE_MIN * self.clutter
            || (self.goods_threshold.is_some()
                && background < scene.goods_threshold.max(FREE_STANDING_RATIO * contrast))
        {
            return None;
        }
        let goods =
            surrounding_cells(CLUTTER_RADIUS_CELLS).filter(|(_, cell_mass)| Some(*cell_mass) > self.goods_threshold);
        let spread = median(goods.map(|(row, cell_mass)| (cell_mass - row_medians[row]).abs()));
        let score = signal / (self.clutter + 0.4 * spread + 0.3 * scene.grey_depth.quantisation_step(background));
        let sum: f32 = cells.iter().map(|&(column, row)| contrast_map.at(column, row)).sum();
        (score >= SCORE_MIN).then(|| Blob {
            window: bounds.clone(),
            contrast,
            background,
            kg: f64::from(sum) * scene.cell_cm2() / 1_000.0,
            score,
        })
    }
}

/// Returns the highest local maxima after non-maximum suppression, ignoring the bottom `floor_rows` rows.
fn peaks(contrast_map: &Field, floor_rows: usize) -> Vec<(usize, usize)> {
    let height = |(column, row): (usize, usize)| contrast_map.at(column, row);
    let mut maxima = Vec::new();
    for column in 1..contrast_map.columns - 1 {
        let near = [column, column - 1, column + 1].map(|at| contrast_map.column(at));
        let is_peak = |row: &usize| {
            let centre = near[0][*row];
            centre >= CONTRAST_MIN
                && near
                    .iter()
                    .all(|cells| cells[row - 1].max(cells[*row]).max(cells[row + 1]) <= centre)
        };
        maxima.extend(
            (1..contrast_map.rows.saturating_sub(floor_rows.max(1)))
                .filter(is_peak)
                .map(|row| (column, row)),
        );
    }
    maxima.sort_by(|a, b| height(*b).total_cmp(&height(*a)));
    let mut kept: Vec<(usize, usize)> = Vec::new();
    for peak in maxima {
        if kept.len() < PEAKS_MAX
            && kept
                .iter()
                .all(|other| other.0.abs_diff(peak.0).max(other.1.abs_diff(peak.1)) > CLUTTER_RADIUS_CELLS)
        {
            kept.push(peak);
        }
    }
    kept
}

/// Flood-fills from `peak` over cells of at least `level` times its height. Returns `None` if the region reaches
/// `radius` or a higher peak.
fn outline(contrast_map: &Field, peak: (usize, usize), level: f32, radius: usize) -> Option<Region> {
    let peak_height = contrast_map.at(peak.0, peak.1);
    let mut bounds = Window::new(peak, (1, 1));
    let (mut cells, mut next) = (vec![peak], 0);
    let index = |(column, row): (usize, usize)| (column + radius - peak.0) * (2 * radius + 1) + row + radius - peak.1;
    let mut visited = vec![false; (2 * radius + 1).pow(2)];
    visited[index(peak)] = true;
    while let Some(&(column, row)) = cells.get(next) {
        if column.abs_diff(peak.0).max(row.abs_diff(peak.1)) == radius
            || contrast_map.at(column, row) > 1.1 * peak_height
        {
            return None;
        }
        next += 1;
        bounds = bounds.union(&Window::new((column, row), (1, 1)));
        for cell in [
            (column.wrapping_sub(1), row),
            (column + 1, row),
            (column, row.wrapping_sub(1)),
            (column, row + 1),
        ] {
            let inside = cell.0 < contrast_map.columns
                && cell.1 < contrast_map.rows
                && contrast_map.at(cell.0, cell.1) >= level * peak_height;
            if inside && !std::mem::replace(&mut visited[index(cell)], true) {
                cells.push(cell);
            }
        }
    }
    Some(Region { cells, bounds })
}

/// Applies a 3×3 box filter.
fn smoothed(field: &Field) -> Field {
    let mut values = Vec::with_capacity(field.values.len());
    for column in 0..field.columns {
        let [a, b, c] =
            [column.saturating_sub(1), column, (column + 1).min(field.columns - 1)].map(|at| field.column(at));
        let mut sums = Vec::from_iter(a.iter().zip(b).zip(c).map(|((a, b), c)| a + b + c));
        sums.insert(0, sums[0]);
        sums.push(sums[field.rows]);
        values.extend(sums.windows(3).map(|near| (near[0] + near[1] + near[2]) / 9.0));
    }
    Field { values, ..*field }
}

fn median(values: impl Iterator<Item = f32>) -> f32 {
    quantile(&mut Vec::from_iter(values), 0.5)
}
