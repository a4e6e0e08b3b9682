//! Finds silhouettes of people: regions with the thickness and size of a body that differ from the goods.
//!
//! A body is equivalent to 8 to 40 cm of water. Stowaways displace goods, so a body appears as a partly filled cavity
//! in a load, or as a dense region in free space. Both are handled the same way.
//!
//! The size limits cover adults and school-age children, who are 0.6 to 1 m high and at least 0.25 m deep or wide when
//! seated (ISO 7250-2 ranges, rounded outwards). People may huddle, so there is no maximum width. People lying down are
//! left to the anomaly search, because the soft upper edge of any load is a long band of the same thickness.

use super::View;
use super::anomaly::field::{IntegralImage, Region, Window, flanks, quantile};
use super::anomaly::scene::Scene;
use super::goods::Packing;

/// Areal mass of a body, in g/cm².
pub(super) const AREAL_MASS: std::ops::Range<f32> = 8.0..40.0;
/// The minimum width and height of a seated or standing person.
const MIN_SIZE_MM: (f64, f64) = (250.0, 600.0);
/// The maximum height of a person.
const HEIGHT_MAX_MM: f64 = 1_950.0;
/// Set low, because part of a child may be hidden by an adjacent pallet.
const MASS_MIN_KG: f64 = 20.0;
/// A region counts as goods if the ratio of the goods' thickness to the region's thickness is in this range.
const GOODS_THICKNESS_RATIO: std::ops::Range<f32> = 0.6..1.6;
/// A region counts as the gradually thinning top of the load (a soft edge) if its lower third is more than this many
/// times as thick as its upper third.
const SOFT_EDGE_RATIO: f32 = 1.6;
const MAX_SILHOUETTES: usize = 16;

/// An image region that may be a person.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Silhouette {
    pub(super) window: Window,
    /// Median areal mass, in g/cm².
    pub(super) areal_mass: f32,
    /// Estimated total mass.
    pub(super) kg: f64,
}

/// Returns possible people, heaviest first. Always empty for a top view.
pub(super) fn find(scene: &Scene, packing: Packing) -> Vec<Silhouette> {
    if scene.view == View::Above {
        return Vec::new();
    }
    let mass = &scene.mass;
    let regions = mass.solid_regions(scene.mm_to_cells(MIN_SIZE_MM), |column, row| {
        AREAL_MASS.contains(&mass.at(column, row))
    });
    let sums = IntegralImage::new(mass);
    let mut goods_masses: Vec<f32> = mass
        .values
        .iter()
        .copied()
        .filter(|mass| *mass > scene.goods_threshold)
        .collect();
    let median_goods_mass = (packing != Packing::Empty).then(|| quantile(&mut goods_masses, 0.5));
    let mut found: Vec<Silhouette> = regions
        .into_iter()
        .filter_map(|region| silhouette(region, scene, &sums, median_goods_mass))
        .collect();
    found.sort_by(|a, b| b.kg.total_cmp(&a.kg));
    found.truncate(MAX_SILHOUETTES);
    found
}

/// Converts a region to a silhouette. Returns `None` if it resembles goods or their edge, or is too tall or too light.
/// `median_goods_mass` is the median thickness of the goods.
fn silhouette(
    region: Region,
    scene: &Scene,
    sums: &IntegralImage,
    median_goods_mass: Option<f32>,
) -> Option<Silhouette> {
    let Region { cells, bounds } = region;
    let mut masses: Vec<f32> = cells.iter().map(|&(column, row)| scene.mass.at(column, row)).collect();
    let median_of_third = |from: usize| {
        let rows = from..from + bounds.rows.len() / 3;
        let part = cells.iter().zip(&masses).filter(|((_, row), _)| rows.contains(row));
        quantile(&mut part.map(|(_, mass)| *mass).collect::<Vec<_>>(), 0.5)
    };
    let uniform = median_of_third(bounds.rows.end - bounds.rows.len() / 3)
        <= SOFT_EDGE_RATIO * median_of_third(bounds.rows.start);
    let areal_mass = quantile(&mut masses, 0.5);
    let band = sums.band(&bounds.rows);
    let [left, right] = flanks(&bounds.columns, 2, 3).map(|side| band.mean(&side));
    let mut comparison_masses = [left, right].into_iter().chain(median_goods_mass);
    let differs_from_goods = !comparison_masses.any(|other| GOODS_THICKNESS_RATIO.contains(&(other / areal_mass)));
    let kg = f64::from(areal_mass) * cells.len() as f64 * scene.cell_cm2() / 1_000.0;
    let has_human_size = kg >= MASS_MIN_KG && scene.bounds_mm(&bounds)[3] <= HEIGHT_MAX_MM;
    (uniform && differs_from_goods && has_human_size).then_some(Silhouette {
        window: bounds,
        areal_mass,
        kg,
    })
}

/// Returns the natural-log likelihood ratio for people, given whether a silhouette was found.
///
/// Additional silhouettes add no weight, because an uneven load tends to produce several false positives.
pub(super) fn log_ratio(found: bool, packing: Packing, visible_fraction: f64) -> f64 {
    // Working estimates of the probability of a silhouette, without and with people inside.
    let (false_positive_rate, detection_rate): (f64, f64) = match packing {
        Packing::Empty => (0.005, 0.9),
        Packing::Homogeneous => (0.02, 0.7),
        Packing::Packed | Packing::Unknown => (0.04, 0.6),
        Packing::Mixed => (0.08, 0.5),
    };
    if found {
        (detection_rate / false_positive_rate).ln()
    } else {
        (1.0 - detection_rate * visible_fraction).ln()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weight_scales_with_visibility_and_load_uniformity() {
        let without_silhouette = |visible| log_ratio(false, Packing::Packed, visible);
        assert_eq!(without_silhouette(0.0), 0.0);
        assert!(without_silhouette(1.0) < without_silhouette(0.5) && without_silhouette(0.5) < 0.0);
        let weights = [Packing::Empty, Packing::Packed, Packing::Mixed].map(|packing| log_ratio(true, packing, 1.0));
        assert!(weights.is_sorted_by(|a, b| a > b) && weights[2] > 0.0, "{weights:?}");
    }
}
