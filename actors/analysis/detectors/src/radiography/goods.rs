//! Derives the expected materials and packing of a load from its manifest.

use std::collections::BTreeMap;

use portcullis_domain::manifest::{GoodsItem, Manifest};

use super::beam::Material;

/// How evenly goods fill a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Packing {
    /// The container is declared empty.
    Empty,
    /// One kind of goods in bulk or in bags. No dense spots are expected.
    Homogeneous,
    /// One kind of goods in cartons, bales or drums, or on pallets.
    Packed,
    /// Several kinds of goods, or machines and their parts, which are dense in places.
    Mixed,
    /// The goods have no usable commodity code.
    Unknown,
}

/// The properties of the declared goods that affect an X-ray image.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct DeclaredGoods {
    pub(super) packing: Packing,
    /// Materials and their mass fractions, which sum to 1. Empty if commodity codes are missing.
    pub(super) materials: Vec<(Material, f64)>,
}

impl DeclaredGoods {
    pub(super) fn from_manifest(manifest: &Manifest) -> Self {
        if manifest.empty {
            return Self {
                packing: Packing::Empty,
                materials: vec![(Material::Iron, 1.0)],
            };
        }
        let chapters = declared_chapters(manifest);
        if chapters.is_empty() {
            return Self {
                packing: Packing::Unknown,
                materials: Vec::new(),
            };
        }
        let materials = Material::ALL
            .into_iter()
            .filter_map(|material| {
                let share: f64 = chapters
                    .iter()
                    .filter(|(chapter, _)| material_of(*chapter) == material)
                    .map(|(_, share)| share)
                    .sum();
                (share > 0.0).then_some((material, share))
            })
            .collect();
        let packing = match chapters[..] {
            [(chapter, _)] if is_bulk(chapter) => Packing::Homogeneous,
            [(chapter, _)] if !is_machinery(chapter) => Packing::Packed,
            _ => Packing::Mixed,
        };
        Self { packing, materials }
    }

    /// Returns the relative standard deviation of the measured mass, due to composition, ray direction and scatter. The
    /// values are assumptions, checked in simulation.
    pub(super) fn relative_sigma(&self) -> f64 {
        match self.materials.len() {
            1 => 0.04,
            2 => 0.06,
            _ => 0.08,
        }
    }
}

/// Returns the goods that an image should show. Those that may be in another container count only if there are no others.
pub(super) fn expected_goods(manifest: &Manifest) -> impl Iterator<Item = &GoodsItem> {
    let has_certain = manifest.certain_goods().next().is_some();
    manifest
        .certain_goods()
        .chain(manifest.goods.iter().filter(move |_| !has_certain))
}

/// Returns the declared Harmonised System chapters (the first two digits of the commodity codes) and their mass
/// fractions. Empty unless every item has a valid chapter.
///
/// Items are weighted equally if any of them has no mass.
pub(super) fn declared_chapters(manifest: &Manifest) -> Vec<(u8, f64)> {
    let grams = |item: &GoodsItem| item.gross_mass_g.or(item.net_mass_g).filter(|grams| *grams > 0);
    let all_have_mass = expected_goods(manifest).all(|item| grams(item).is_some());
    let mut chapters: BTreeMap<u8, f64> = BTreeMap::new();
    for item in expected_goods(manifest) {
        let chapter = item.commodity_code.get(..2).and_then(|digits| digits.parse().ok());
        // The nomenclature ends at chapter 97. Chapters 98 and 99 are for national use and do not identify a kind of
        // goods.
        let Some(chapter @ 1..=97) = chapter else {
            return Vec::new();
        };
        *chapters.entry(chapter).or_default() += grams(item).filter(|_| all_have_mass).unwrap_or(1) as f64;
    }
    let total: f64 = chapters.values().sum();
    chapters
        .into_iter()
        .map(|(chapter, part)| (chapter, part / total))
        .collect()
}

/// Chapters of the Harmonised System whose goods fill a container evenly: cereals, flour, seeds, sugar, coffee, cocoa
/// beans, feed, salt and stone, ores, mineral fuels, fertilisers, wood pulp.
fn is_bulk(chapter: u8) -> bool {
    matches!(chapter, 9..=12 | 17 | 18 | 23 | 25..=27 | 31 | 47)
}

/// Articles of iron and steel, tools, machines, electrical goods, vehicles and instruments.
fn is_machinery(chapter: u8) -> bool {
    matches!(chapter, 73 | 82..=90)
}

/// Returns the predominant material of a Harmonised System chapter.
fn material_of(chapter: u8) -> Material {
    match chapter {
        // Meat, fish, milk, live plants, fresh fruit and vegetables, preserves; liquids; plastics and rubber.
        1..=8 | 15 | 16 | 20 | 21 | 27 | 33 | 34 | 39 | 40 => Material::Water,
        // Salt and stone; inorganic chemicals; fertilisers; stone, ceramics, glass; aluminium.
        25 | 28 | 31 | 68..=70 | 76 => Material::Mineral,
        // Ores; iron, copper, nickel and other metals; tools; machines, vehicles, arms.
        26 | 72..=75 | 78..=89 | 93 => Material::Iron,
        // Includes drinks: with a third of their mass in glass, their electron density matches cellulose.
        _ => Material::Cellulose,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest(items: &[(&str, u64)]) -> Manifest {
        let item = |(code, grams): &(&str, u64)| GoodsItem {
            commodity_code: (*code).into(),
            gross_mass_g: Some(*grams),
            ..GoodsItem::default()
        };
        Manifest {
            goods: items.iter().map(item).collect(),
            ..Manifest::default()
        }
    }

    #[test]
    fn packing_is_derived_from_commodity_codes() {
        assert_eq!(
            DeclaredGoods::from_manifest(&manifest(&[("100630", 1)])).packing,
            Packing::Homogeneous
        );
        assert_eq!(
            DeclaredGoods::from_manifest(&manifest(&[("950300", 1)])).packing,
            Packing::Packed
        );
        assert_eq!(
            DeclaredGoods::from_manifest(&manifest(&[("950300", 1), ("100630", 1)])).packing,
            Packing::Mixed
        );
        for unknown in [
            vec![],
            vec![("", 1)],
            vec![("x", 1)],
            vec![("000000", 1)],
            vec![("é", 1)],
            vec![("100630", 1), ("", 1)],
        ] {
            let declared = DeclaredGoods::from_manifest(&manifest(&unknown));
            assert_eq!(
                (declared.packing, declared.materials.len()),
                (Packing::Unknown, 0),
                "{unknown:?}"
            );
        }
        let empty = Manifest {
            empty: true,
            ..Manifest::default()
        };
        assert_eq!(DeclaredGoods::from_manifest(&empty).packing, Packing::Empty);
    }

    #[test]
    fn materials_are_weighted_by_mass() {
        let declared = DeclaredGoods::from_manifest(&manifest(&[("100630", 3), ("721049", 1)]));
        assert_eq!(
            declared.materials,
            [(Material::Cellulose, 0.75), (Material::Iron, 0.25)]
        );
    }
}
