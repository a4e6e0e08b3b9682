//! Finds objects that are denser or lighter than the surrounding goods.
//!
//! 1. Remove gaps between pallets, and estimate the mass resolution of near-black grey levels (`scene`, `greys`).
//! 2. Predict each column from the most similar columns elsewhere in the load (`prediction`).
//! 3. Slide windows over the residual (image minus prediction), and score them against the clutter, which is the
//!    normal variation of the load (`search`).
//! 4. Grow the best windows to their object's outline, so that each object yields one anomaly.

pub(super) mod blobs;
pub(super) mod field;
pub(super) mod greys;
mod prediction;
pub(super) mod scene;
pub(super) mod search;

use field::{Field, Window, connected_regions, quantile};
use greys::GreyDepth;
use scene::Scene;
use search::{Peak, Sign, WindowScores};

use super::goods::Packing;
use super::grid::Grid;
use super::silhouette::{self, Silhouette};

/// Windows with a lower score are not grown into anomalies.
const SCORE_MIN: f32 = 1.0;
const MAX_ANOMALIES: usize = 12;
/// The maximum distance that an object can extend beyond its best window.
const MAX_GROWTH_MM: f64 = 450.0;
/// The misfit (median prediction error) of a typical load, in g/cm². A load with a lower misfit is more regular, so the
/// search allows proportionally less error at the edges of its goods.
const TYPICAL_MISFIT: f32 = 3.0;
/// Even the most regular load keeps this fraction of the error allowed at edges.
const IRREGULARITY_MIN: f32 = 0.25;
/// The misfit is only trusted if at least one cell in this many contains goods.
const MAX_CELLS_PER_GOODS_CELL: usize = 10;
/// The minimum width and height of a cavity in the goods.
const MIN_CAVITY_MM: (f64, f64) = (180.0, 180.0);
/// Parts that are at most this many cells apart are one object.
const MAX_GAP_CELLS: usize = 2;

/// An object that differs from the goods around it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Anomaly {
    /// The bounding box in the scene.
    pub(super) window: Window,
    /// Cellulose-equivalent mass above the prediction, in kilograms. Negative for a deficit.
    pub(super) excess_kg: f64,
    /// Areal mass above the prediction in the object's thicker part, in g/cm². Negative for a deficit.
    pub(super) contrast: f64,
    /// The predicted areal mass without the object, in g/cm².
    pub(super) background: f64,
    /// Signal-to-clutter ratio of its best window.
    pub(super) score: f64,
    /// The score without allowing for the errors that container fittings and the edges of goods cause.
    pub(super) raw_score: f64,
    /// Height of the lower edge above the floor, in millimetres. In a top view, the distance from the right wall.
    pub(super) clearance_mm: f64,
    /// The object's fraction of the total mass of the goods.
    pub(super) mass_fraction: f64,
    /// The beam did not penetrate a quarter or more of the object, so mass and contrast are lower bounds.
    pub(super) opaque: bool,
}

/// The result of the anomaly search.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct AnomalyResults {
    /// Sorted by descending score.
    pub(super) anomalies: Vec<Anomaly>,
    /// Possible people, largest first.
    pub(super) silhouettes: Vec<Silhouette>,
    /// All scored windows, including those too faint to become anomalies.
    pub(super) windows: WindowScores,
    /// Median absolute prediction error over the goods, in g/cm². High for irregular loads.
    pub(super) misfit: f64,
    /// The area of cavities that could hide a person, in cm². In a cavity, most of the predicted mass is missing, and
    /// the mass that is present is as thick as a limb or body.
    pub(super) cavity_cm2: f64,
}

/// Returns each cell's areal mass minus its prediction from similar columns, in g/cm².
pub(super) fn residual(scene: &Scene) -> Field {
    let expected = prediction::predict_mass(scene);
    expected.map_cells(|column, row| scene.mass.at(column, row) - expected.at(column, row))
}

/// Searches the scene for anomalies, silhouettes and cavities.
pub(super) fn find(grid: &Grid, scene: &Scene, residual: &Field, packing: Packing) -> AnomalyResults {
    let cells = scene.mass.values.iter().zip(&residual.values);
    let goods = cells.filter(|(mass, _)| **mass > scene.goods_threshold);
    let mut misfits: Vec<f32> = goods.map(|(_, residual)| residual.abs()).collect();
    let misfit = quantile(&mut misfits, 0.5);
    // A low misfit is not evidence of a regular load if there are few goods or they are uniformly black.
    let misfit_is_reliable =
        scene.grey_depth == GreyDepth::Fine && misfits.len() * MAX_CELLS_PER_GOODS_CELL >= residual.values.len();
    let irregularity = if misfit_is_reliable {
        (misfit / TYPICAL_MISFIT).clamp(IRREGULARITY_MIN, 1.0)
    } else {
        1.0
    };
    let windows = search::score_windows(scene, residual, irregularity);
    let mut anomalies: Vec<Anomaly> = Vec::new();
    for peak in windows.peaks.iter().take_while(|peak| peak.score >= SCORE_MIN) {
        let touches_existing = |window: &Window| {
            let near = window.grown(MAX_GAP_CELLS, residual);
            anomalies.iter().any(|existing| existing.window.overlaps(&near))
        };
        if anomalies.len() == MAX_ANOMALIES {
            break;
        }
        if !touches_existing(&peak.window) {
            let anomaly =
                grow_anomaly(peak, grid, scene, residual).filter(|anomaly| !touches_existing(&anomaly.window));
            anomalies.extend(anomaly);
        }
    }
    let cavities = residual.solid_regions(scene.mm_to_cells(MIN_CAVITY_MM), |column, row| {
        let mass = scene.mass.at(column, row);
        (scene.goods_threshold..silhouette::AREAL_MASS.end).contains(&mass) && mass < -residual.at(column, row)
    });
    AnomalyResults {
        cavity_cm2: cavities.iter().map(|region| region.cells.len()).sum::<usize>() as f64 * scene.cell_cm2(),
        anomalies,
        silhouettes: silhouette::find(scene, packing),
        windows,
        misfit: f64::from(misfit),
    }
}

/// Grows a window into an anomaly: the connected region of cells with at least half the window's contrast.
fn grow_anomaly(peak: &Peak, grid: &Grid, scene: &Scene, residual: &Field) -> Option<Anomaly> {
    let excess = |(column, row): (usize, usize)| peak.sign.factor() * residual.at(column, row);
    let mut window_excesses: Vec<f32> = peak.window.cells().map(excess).collect();
    let threshold = 0.5 * quantile(&mut window_excesses, 0.7).max(peak.contrast);
    let search_area = peak.window.grown(scene.mm_to_cells((MAX_GROWTH_MM, 0.0)).0, residual);
    let in_window =
        |(column, row): &&(usize, usize)| peak.window.columns.contains(column) && peak.window.rows.contains(row);
    let region = connected_regions(&search_area, |column, row| excess((column, row)) >= threshold)
        .into_iter()
        .max_by_key(|region| region.cells.iter().filter(in_window).count())?;
    let mut excesses: Vec<f32> = region.cells.iter().copied().map(excess).collect();
    let predicted = region
        .cells
        .iter()
        .map(|&(column, row)| scene.mass.at(column, row) - residual.at(column, row));
    let dark_cells = region.cells.iter().filter(|cell| scene.is_dark(grid, **cell)).count();
    let sign_factor = f64::from(peak.sign.factor());
    let total_excess = f64::from(excesses.iter().sum::<f32>());
    let total_goods_mass: f32 = scene
        .mass
        .values
        .iter()
        .filter(|mass| **mass > scene.goods_threshold)
        .sum();
    let space_below = Window {
        columns: region.bounds.columns.clone(),
        rows: region.bounds.rows.end..residual.rows,
    };
    Some(Anomaly {
        clearance_mm: scene.bounds_mm(&space_below)[3],
        mass_fraction: total_excess / f64::from(total_goods_mass).max(total_excess),
        excess_kg: sign_factor * total_excess * scene.cell_cm2() / 1_000.0,
        contrast: sign_factor * f64::from(quantile(&mut excesses, 0.7)),
        background: f64::from(quantile(&mut predicted.collect::<Vec<_>>(), 0.5)),
        score: f64::from(peak.score),
        raw_score: f64::from(search::size_factor(peak.size_index) * peak.raw_score()),
        opaque: peak.sign == Sign::Denser && dark_cells * 4 >= region.cells.len(),
        window: region.bounds,
    })
}
