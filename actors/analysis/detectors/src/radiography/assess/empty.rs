//! Tells an empty container from a loaded one.
//!
//! Total mass is unreliable: walls vary, the fan beam projects the roof and floor as bands, and the grey scale may be
//! unknown. These effects are constant along the container, however. A load is therefore detected as an excess over its
//! row's baseline, or as a band of rows thicker than any roof or floor.

use crate::radiography::View;
use crate::radiography::anomaly::field::{Window, quantile};
use crate::radiography::anomaly::greys::GreyDepth;
use crate::radiography::anomaly::scene::Scene;
use crate::radiography::load::Load;

/// The fraction of each row that is assumed to be free of goods.
const BASELINE_QUANTILE: f32 = 0.15;
/// Gussets, door gear and a reefer's baffle plate reach this far in from the container's ends.
const END_MARGIN_MM: f64 = 330.0;
/// Rails, fork pockets and the gooseneck tunnel (a recess in the floor) reach this far in from the top and bottom
/// edges.
const RAIL_MARGIN_MM: f64 = 210.0;
/// The maximum height of the floor's projection in the fan beam.
const FLOOR_MM: f64 = 450.0;
/// Goods must exceed their row's baseline by this mass, in g/cm².
const MIN_GOODS_EXCESS: f32 = 8.0;
/// The minimum width and height of a region of goods.
const MIN_GOODS_SIZE_MM: f64 = 150.0;
/// Goods that overlap the container's frame must exceed the baseline by this mass, in g/cm².
const MIN_EXCESS_ON_FRAME: f32 = 50.0;
/// The minimum height of goods that overlap the container's frame.
const MIN_HEIGHT_ON_FRAME_MM: f64 = 90.0;
/// Upper bound on the walls' excess over their nominal mass at any grey scale, in g/cm².
const WALLS_EXCESS_MAX: f32 = 12.0;
/// Upper bound on the mass of the visible floor and frame.
const MAX_FLOOR_KG: f64 = 700.0;
/// Anything lighter is dunnage (packing material), or is left to the anomaly search.
const LOAD_MIN_KG: f64 = 100.0;
/// A load of this mass per metre of container cannot be overlooked, at any grey scale.
const EVIDENT_KG_PER_M: f64 = 600.0;

/// Goods in a container that should have none.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::radiography) struct Contents {
    /// Cellulose-equivalent mass.
    pub(crate) kg: f64,
    /// The bounding box of the largest part, if any.
    pub(crate) largest_part: Option<Window>,
}

impl Contents {
    pub(crate) fn measure(scene: &Scene, load: &Load) -> Self {
        let mass = &scene.mass;
        let baselines = row_baselines(scene);
        let (end_columns, rail_rows) = scene.mm_to_cells((END_MARGIN_MM, RAIL_MARGIN_MM));
        let excess = |column: usize, row: usize| mass.at(column, row) - baselines[row];
        let (min_size_mm, min_size_on_frame_mm) = (
            (MIN_GOODS_SIZE_MM, MIN_GOODS_SIZE_MM),
            (2.0 * MIN_GOODS_SIZE_MM, MIN_HEIGHT_ON_FRAME_MM),
        );
        let between_ends = |column: usize| scene.distance_to_end[column] >= end_columns;
        let mut parts = mass.solid_regions(scene.mm_to_cells(min_size_mm), |column, row| {
            between_ends(column)
                && row >= rail_rows
                && row + rail_rows < mass.rows
                && excess(column, row) > MIN_GOODS_EXCESS
        });
        parts.extend(
            mass.solid_regions(scene.mm_to_cells(min_size_on_frame_mm), |column, row| {
                between_ends(column) && row + rail_rows >= mass.rows && excess(column, row) > MIN_EXCESS_ON_FRAME
            }),
        );
        let cells = parts.iter().flat_map(|part| &part.cells);
        let sum: f32 = cells.map(|&(column, row)| excess(column, row)).sum();
        // A thin layer across the whole floor forms no region, but it still shows in the total mass if the image has
        // raw, high-resolution grey levels.
        let total_is_significant =
            scene.grey_depth == GreyDepth::Fine && load.goods_kg > MAX_FLOOR_KG + 4.0 * load.sigma_kg;
        let total_kg = if total_is_significant { load.goods_kg } else { 0.0 };
        Self {
            kg: (f64::from(sum) * scene.cell_cm2() / 1_000.0).max(total_kg),
            largest_part: parts
                .into_iter()
                .max_by_key(|part| part.cells.len())
                .map(|part| part.bounds),
        }
    }

    /// Returns whether the container shows no load, although one of `declared_kg` would be evident.
    pub(crate) fn lacks_load(scene: &Scene, load: &Load, declared_kg: f64) -> bool {
        let (columns_per_10_m, _) = scene.mm_to_cells((10_000.0, 0.0));
        let length_m = 10.0 * scene.mass.columns as f64 / columns_per_10_m as f64;
        declared_kg >= EVIDENT_KG_PER_M * length_m
            && load.goods_kg + load.hidden_kg_max < declared_kg / 4.0
            && !Self::measure(scene, load).is_load()
    }

    pub(crate) fn is_load(&self) -> bool {
        self.kg >= LOAD_MIN_KG
    }
}

/// Estimates each row's mass in the empty container, in g/cm² above the nominal walls.
fn row_baselines(scene: &Scene) -> Vec<f32> {
    let mass = &scene.mass;
    let row_level = |row: usize| {
        let mut cells: Vec<f32> = (0..mass.columns).map(|column| mass.at(column, row)).collect();
        quantile(&mut cells, BASELINE_QUANTILE)
    };
    let levels: Vec<f32> = (0..mass.rows).map(row_level).collect();
    let wall_level = quantile(&mut levels.clone(), BASELINE_QUANTILE).min(WALLS_EXCESS_MAX);
    let (_, floor_rows) = scene.mm_to_cells((0.0, FLOOR_MM));
    let baseline = |(row, level): (usize, &f32)| {
        let on_floor = scene.view == View::Side && row + floor_rows >= mass.rows;
        let max_structure_excess = if on_floor {
            MIN_EXCESS_ON_FRAME
        } else {
            MIN_GOODS_EXCESS
        };
        if *level > wall_level + max_structure_excess {
            wall_level
        } else {
            *level
        }
    };
    levels.iter().enumerate().map(baseline).collect()
}
