//! How a load looks as a whole, in figures that a learned model weighs (`look`, `model`).
//!
//! How densely goods are packed, how much neighbouring packages differ, and how even their height is: the model knows what goods of
//! each chapter of the Harmonised System mostly look like.

use super::anomaly::field::quantile;
use super::anomaly::scene::Scene;

/// Packages that are compared with each other are so far apart, millimetres.
const NEIGHBOUR_MM: f64 = 380.0;

/// How a load looks.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Appearance {
    /// Share of the side that goods take.
    pub(super) filled: f64,
    /// How much neighbouring packages differ, as a share of their thickness.
    pub(super) uneven: f64,
    /// How much the height of the goods differs between columns, as a share of the container's.
    pub(super) ragged: f64,
    /// Area that goods take, cm².
    pub(super) area_cm2: f64,
}

impl Appearance {
    pub(super) fn of(scene: &Scene) -> Self {
        let mass = &scene.mass;
        let is_goods = |cell: &&f32| **cell > scene.goods_min;
        let goods = mass.values.iter().filter(is_goods).count() as f64;
        let mut heights: Vec<f32> = (0..mass.columns)
            .map(|column| mass.column(column).iter().filter(is_goods).count() as f32 / mass.rows as f32)
            .collect();
        let usual = quantile(&mut heights, 0.5);
        heights.iter_mut().for_each(|height| *height = (*height - usual).abs());
        let (apart, _) = scene.cells((NEIGHBOUR_MM, 0.0));
        let neighbours = mass.values.iter().zip(mass.values.iter().skip(apart * mass.rows));
        let mut differences: Vec<f32> = neighbours
            .step_by(7)
            .filter(|(one, other)| is_goods(one) && is_goods(other))
            .map(|(one, other)| (one - other).abs() / one)
            .collect();
        Self {
            filled: goods / mass.values.len() as f64,
            uneven: f64::from(quantile(&mut differences, 0.5)),
            ragged: f64::from(quantile(&mut heights, 0.5)),
            area_cm2: goods * scene.cell_cm2(),
        }
    }
}
