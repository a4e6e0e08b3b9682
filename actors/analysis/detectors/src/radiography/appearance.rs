//! Whole-load statistics used as inputs to the trained model (see `features` and `model`).
//!
//! They describe packing density, variation between neighbouring packages and variation in height. The model compares
//! them with typical values for each category of goods (Harmonised System chapter).

use super::anomaly::field::quantile;
use super::anomaly::scene::Scene;

/// The assumed distance between neighbouring packages.
const PACKAGE_SPACING_MM: f64 = 380.0;

/// Summary statistics of a load.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Appearance {
    /// The fraction of the cargo space's area covered by goods.
    pub(super) fill_fraction: f64,
    /// Median relative difference in thickness between neighbouring packages.
    pub(super) thickness_variation: f64,
    /// Median absolute deviation of the load's height, as a fraction of the container's height.
    pub(super) height_variation: f64,
    /// The area covered by goods.
    pub(super) area_cm2: f64,
}

impl Appearance {
    pub(super) fn measure(scene: &Scene) -> Self {
        let mass = &scene.mass;
        let is_goods = |cell: &&f32| **cell > scene.goods_threshold;
        let goods_cells = mass.values.iter().filter(is_goods).count() as f64;
        let mut heights: Vec<f32> = (0..mass.columns)
            .map(|column| mass.column(column).iter().filter(is_goods).count() as f32 / mass.rows as f32)
            .collect();
        let median_height = quantile(&mut heights, 0.5);
        heights
            .iter_mut()
            .for_each(|height| *height = (*height - median_height).abs());
        let (spacing_columns, _) = scene.mm_to_cells((PACKAGE_SPACING_MM, 0.0));
        let neighbours = mass
            .values
            .iter()
            .zip(mass.values.iter().skip(spacing_columns * mass.rows));
        let mut differences: Vec<f32> = neighbours
            .step_by(7)
            .filter(|(left, right)| is_goods(left) && is_goods(right))
            .map(|(left, right)| (left - right).abs() / left)
            .collect();
        Self {
            fill_fraction: goods_cells / mass.values.len() as f64,
            thickness_variation: f64::from(quantile(&mut differences, 0.5)),
            height_variation: f64::from(quantile(&mut heights, 0.5)),
            area_cm2: goods_cells * scene.cell_cm2(),
        }
    }
}
