//! Silhouettes of people: as thick as a body, as large as one, and not what goods are.
//!
//! A body is water, 8 to 40 cm of it. Whoever hides among goods takes some out, so a body shows as a hole that is not empty, and
//! as a spot where there is nothing else; which of the two does not matter here. Sizes are those of adults and of
//! children from school age on: sitting they are 0.6 to 1 m high and at least 0.25 m deep or wide (ranges of ISO 7250-2, rounded
//! outwards). They may huddle, so a silhouette has no greatest width. Somebody who lies is left to the anomaly search, because
//! the soft upper edge of every load is a long band of that thickness.

use super::View;
use super::anomaly::field::{Region, Sums, Window, quantile};
use super::anomaly::scene::Scene;
use super::goods::Order;

/// Areal mass of a body, g/cm².
const AREAL: std::ops::Range<f32> = 8.0..40.0;
/// Least width and height of somebody who sits or stands, millimetres.
const UPRIGHT_MM: (f64, f64) = (250.0, 600.0);
/// Nobody is taller, millimetres.
const HEIGHT_MAX_MM: f64 = 1_950.0;
/// Least mass, kilograms: a part of a child may be hidden by its own side of a pallet.
const MASS_MIN_KG: f64 = 20.0;
/// What is this near to the thickness of the goods, as a share of it, is goods.
const LIKE_GOODS: std::ops::Range<f32> = 0.6..1.6;
/// The lower third of a soft edge is more than this many times as thick as the upper third.
const SLOPE_MAX: f32 = 1.6;
/// The most that are kept.
const KEPT: usize = 16;

/// A part of the image that a body could fill.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Silhouette {
    pub(super) window: Window,
    /// Median areal mass, g/cm².
    pub(super) areal: f32,
    /// Mass of what fills it, kilograms.
    pub(super) kg: f64,
}

/// What could be people, the largest first. From above there is none.
pub(super) fn find(scene: &Scene, order: Order) -> Vec<Silhouette> {
    if scene.view == View::Above {
        return Vec::new();
    }
    let mass = &scene.mass;
    let regions = mass.solid_regions(scene.cells(UPRIGHT_MM), |column, row| {
        AREAL.contains(&mass.at(column, row))
    });
    let sums = Sums::of(mass);
    let mut goods: Vec<f32> = mass
        .values
        .iter()
        .copied()
        .filter(|mass| *mass > scene.goods_min)
        .collect();
    let goods = (order != Order::Empty).then(|| quantile(&mut goods, 0.5));
    let mut found: Vec<Silhouette> = regions
        .into_iter()
        .filter_map(|region| silhouette(region, scene, &sums, goods))
        .collect();
    found.sort_by(|a, b| b.kg.total_cmp(&a.kg));
    found.truncate(KEPT);
    found
}

/// None if a region is goods of this typical thickness, their edge, or too tall or light.
fn silhouette(region: Region, scene: &Scene, sums: &Sums, goods: Option<f32>) -> Option<Silhouette> {
    let Region { cells, bounds } = region;
    let mut masses: Vec<f32> = cells.iter().map(|&(column, row)| scene.mass.at(column, row)).collect();
    let third = |from: usize| {
        let rows = from..from + bounds.rows.len() / 3;
        let part = cells.iter().zip(&masses).filter(|((_, row), _)| rows.contains(row));
        quantile(&mut part.map(|(_, mass)| *mass).collect::<Vec<_>>(), 0.5)
    };
    let level = third(bounds.rows.end - bounds.rows.len() / 3) <= SLOPE_MAX * third(bounds.rows.start);
    let areal = quantile(&mut masses, 0.5);
    let [left, right, ..] = bounds.sides(2, 3).map(|side| sums.mean(&side));
    let mut others = [left, right].into_iter().chain(goods);
    let distinct = !others.any(|other| LIKE_GOODS.contains(&(other / areal)));
    let kg = f64::from(areal) * cells.len() as f64 * scene.cell_cm2() / 1_000.0;
    let fits = kg >= MASS_MIN_KG && scene.bounds_mm(&bounds)[3] <= HEIGHT_MAX_MM;
    (level && distinct && fits).then_some(Silhouette {
        window: bounds,
        areal,
        kg,
    })
}

/// Natural-log likelihood ratio for people of finding a silhouette, or none, when this share of the load was seen.
///
/// Several weigh no more than one, because a load that makes one by its unevenness makes more.
pub(super) fn log_ratio(found: bool, order: Order, seen: f64) -> f64 {
    // Shares of containers with a silhouette: of honest ones, and of those with people. Working values.
    let (honest, shown): (f64, f64) = match order {
        Order::Empty => (0.005, 0.9),
        Order::Homogeneous => (0.02, 0.7),
        Order::Packed | Order::Unknown => (0.04, 0.6),
        Order::Mixed => (0.08, 0.5),
    };
    if found {
        (shown / honest).ln()
    } else {
        (1.0 - shown * seen).ln()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeing_nobody_weighs_less_the_less_was_seen_and_somebody_weighs_most_in_even_goods() {
        let nobody = |seen| log_ratio(false, Order::Packed, seen);
        assert_eq!(nobody(0.0), 0.0);
        assert!(nobody(1.0) < nobody(0.5) && nobody(0.5) < 0.0);
        let weights = [Order::Empty, Order::Packed, Order::Mixed].map(|order| log_ratio(true, order, 1.0));
        assert!(weights.is_sorted_by(|a, b| a > b) && weights[2] > 0.0, "{weights:?}");
    }
}
