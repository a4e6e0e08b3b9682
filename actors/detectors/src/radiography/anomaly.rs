//! Objects that are denser or lighter than the goods around them.
//!
//! 1. Gaps between pallets are closed, and grey levels near black are given their worth (`scene`, `greys`).
//! 2. Each column is predicted from the most similar columns elsewhere (`like`).
//! 3. Windows slide over what is left, and are scored against the clutter of the load (`search`).
//! 4. The best windows are grown to the outline of their object, so that one object is one anomaly.

pub(super) mod field;
pub(super) mod greys;
mod like;
pub(super) mod scene;
pub(super) mod search;

use field::{Field, Window, quantile, regions};
use scene::Scene;
use search::{Peak, Sign};

use super::body::{self, Silhouette};
use super::goods::Order;
use super::grid::Grid;

/// A window with a lower score is not worth an outline.
const SCORE_MIN: f32 = 1.0;
/// The most anomalies that are kept.
const KEPT: usize = 12;
/// An object reaches at most this far beyond its best window, millimetres.
const REACH_MM: f64 = 450.0;
/// Parts that are at most this many cells apart are one object.
const TOUCHING: usize = 2;

/// An object that differs from the goods around it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Anomaly {
    /// Its outline in the scene.
    pub(super) window: Window,
    /// Mass more than its likes have, as cellulose, kilograms; negative for less.
    pub(super) excess_kg: f64,
    /// Areal mass more than its likes have in its thicker part, g/cm²; negative for less.
    pub(super) contrast: f64,
    /// Areal mass of its likes, g/cm².
    pub(super) around: f64,
    /// Signal-to-clutter ratio of its best window.
    pub(super) score: f64,
    /// The beam did not get through a good part of it, so that mass and contrast are lower bounds.
    pub(super) opaque: bool,
}

/// What stands out in a load.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Outliers {
    /// The highest score first.
    pub(super) anomalies: Vec<Anomaly>,
    /// What could be people, the largest first.
    pub(super) silhouettes: Vec<Silhouette>,
    /// The windows that the anomalies come from, and fainter ones; the highest score first.
    pub(super) peaks: Vec<Peak>,
    /// Median difference between the goods and their likes, g/cm²: how little the load repeats.
    pub(super) misfit: f64,
}

/// Everything that stands out.
pub(super) fn find(grid: &Grid, scene: &Scene, order: Order) -> Outliers {
    let expected = like::expected(scene);
    let residual = expected.with(|column, row| scene.mass.at(column, row) - expected.at(column, row));
    let peaks = search::peaks(scene, &residual);
    let mut anomalies: Vec<Anomaly> = Vec::new();
    for peak in peaks.iter().take_while(|peak| peak.score >= SCORE_MIN) {
        let touching = |window: &Window| {
            let near = window.grown(TOUCHING, &residual);
            anomalies.iter().any(|known| known.window.overlaps(&near))
        };
        if anomalies.len() == KEPT {
            break;
        }
        if !touching(&peak.window) {
            let anomaly = outlined(peak, grid, scene, &residual).filter(|anomaly| !touching(&anomaly.window));
            anomalies.extend(anomaly);
        }
    }
    let cells = scene.mass.values.iter().zip(&residual.values);
    let goods = cells.filter(|(mass, _)| **mass > scene.goods_min);
    let mut misfits: Vec<f32> = goods.map(|(_, residual)| residual.abs()).collect();
    Outliers {
        anomalies,
        silhouettes: body::find(scene, order),
        peaks,
        misfit: f64::from(quantile(&mut misfits, 0.5)),
    }
}

/// The object in a window: the cells with at least half its contrast that hang together with those in the window.
fn outlined(peak: &Peak, grid: &Grid, scene: &Scene, residual: &Field) -> Option<Anomaly> {
    let excess = |(column, row): (usize, usize)| peak.sign.factor() * residual.at(column, row);
    let mut inside: Vec<f32> = peak.window.cells().map(excess).collect();
    let edge = 0.5 * quantile(&mut inside, 0.7).max(peak.contrast);
    let reach = peak.window.grown(scene.cells((REACH_MM, 0.0)).0, residual);
    let in_window =
        |(column, row): &&(usize, usize)| peak.window.columns.contains(column) && peak.window.rows.contains(row);
    let region = regions(&reach, |column, row| excess((column, row)) >= edge)
        .into_iter()
        .max_by_key(|region| region.cells.iter().filter(in_window).count())?;
    let mut excesses: Vec<f32> = region.cells.iter().copied().map(excess).collect();
    let likes = region
        .cells
        .iter()
        .map(|&(column, row)| scene.mass.at(column, row) - residual.at(column, row));
    let dark = region.cells.iter().filter(|cell| scene.is_dark(grid, **cell)).count();
    let factor = f64::from(peak.sign.factor());
    Some(Anomaly {
        excess_kg: factor * f64::from(excesses.iter().sum::<f32>()) * scene.cell_cm2() / 1_000.0,
        contrast: factor * f64::from(quantile(&mut excesses, 0.7)),
        around: f64::from(quantile(&mut likes.collect::<Vec<_>>(), 0.5)),
        score: f64::from(peak.score),
        opaque: peak.sign == Sign::Denser && dark * 4 >= region.cells.len(),
        window: region.bounds,
    })
}
