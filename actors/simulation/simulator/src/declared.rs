//! Generates the visit of an honest container from its declaration, for containers that are in no plan.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use portcullis_domain::manifest::{Announcement, GoodsItem, Manifest};

use crate::noise::SeededRng;
use crate::plan::Visit;
use crate::truck::Truck;
use crate::truth::GroundTruth;

/// The first character of an ISO 6346 size code, with its length in millimetres and its usual tare in kilograms.
const LENGTHS: [(char, u32, u64); 6] = [
    ('1', 2_991, 1_300),
    ('2', 6_058, 2_280),
    ('3', 9_125, 3_100),
    FORTY_FOOT,
    ('L', 13_716, 4_700),
    ('M', 14_630, 4_900),
];
const FORTY_FOOT: (char, u32, u64) = ('4', 12_192, 3_800);
const REEFER_EXTRA_TARE_KG: u64 = 900;
/// No truck carries more, whatever is declared.
const LOAD_MAX_G: u64 = 45_000_000;
const TARE_MAX_G: u64 = 12_000_000;
/// A mass that is declared for several containers together is enough for this many.
const CONTAINERS_PER_SHARED_MASS: u64 = 10;
/// The load consists of the heaviest kinds of goods, as many as a planned visit has.
const LOTS_MAX: usize = 3;

impl Visit {
    /// Returns a visit whose container holds what `announcement` declares, and nothing else. The visit's manifest
    /// describes that load, with usual values where the declaration has none. `index` selects the truck and the stowage.
    pub fn for_declaration(seed: u64, index: u32, mut announcement: Announcement) -> Self {
        let mut rng = SeededRng::for_visit(seed, "declared load", index.into());
        let mut manifest = Manifest::clone(&announcement.manifest);
        let (length_mm, tare_mass_g) = container_size(&manifest);
        manifest.goods = lots(&mut rng, &manifest);
        let true_mass_g: u64 = manifest.goods.iter().filter_map(|lot| lot.gross_mass_g).sum();
        announcement.manifest = manifest.into();
        Self {
            index,
            equipment: announcement.equipment.clone(),
            ready_after_ms: 0,
            truck: Truck::random(&mut rng, length_mm),
            truth: GroundTruth {
                families: BTreeSet::new(),
                concealed: Vec::new(),
                exchanged_for: None,
                true_mass_g,
                tare_mass_g,
                careless_mass: false,
                sources: Vec::new(),
                shadow_permille: GroundTruth::random_shadow_permille(&mut rng, true_mass_g),
                clutter_percent: 100,
                painted: announcement.equipment.clone(),
            },
            announcement,
        }
    }
}

/// Returns the length in millimetres and the tare in grams. Without a size code, a declared tare selects the length.
fn container_size(manifest: &Manifest) -> (u32, u64) {
    let (code, tare_g) = (manifest.size_type.as_str(), manifest.tare_mass_g);
    let by_code = LENGTHS.into_iter().find(|(first, ..)| code.starts_with(*first));
    let by_tare = tare_g.and_then(|tare_g| {
        let common = LENGTHS.into_iter().filter(|(first, ..)| matches!(first, '2' | '4'));
        common.min_by_key(|(.., usual_kg)| usual_kg.abs_diff(tare_g / 1_000))
    });
    let (_, length_mm, mut usual_kg) = by_code.or(by_tare).unwrap_or(FORTY_FOOT);
    if code.chars().nth(2) == Some('R') {
        usual_kg += REEFER_EXTRA_TARE_KG;
    }
    let tare_g = tare_g.filter(|tare_g| (1..=TARE_MAX_G).contains(tare_g));
    (length_mm, tare_g.unwrap_or(usual_kg * 1_000))
}

/// Returns the goods in the container, each with its mass.
fn lots(rng: &mut SeededRng, manifest: &Manifest) -> Vec<GoodsItem> {
    if manifest.empty {
        return Vec::new();
    }
    let mut lots = manifest.goods.clone();
    lots.resize_with(lots.len().max(1), GoodsItem::default);
    let shared_g = (manifest.mass_bound_g()).map_or(u64::MAX, |bound_g| bound_g / CONTAINERS_PER_SHARED_MASS);
    let usual_g = (rng.between(6_000, 12_000) * 1_000).min(shared_g) / lots.len() as u64;
    let mass_g = |lot: &GoodsItem| (lot.gross_mass_g.or(lot.net_mass_g).unwrap_or(usual_g)).clamp(1, LOAD_MAX_G);
    let total_g = manifest.gross_mass_g.unwrap_or_else(|| lots.iter().map(mass_g).sum());
    lots.sort_by_key(|lot| Reverse(mass_g(lot)));
    lots.truncate(LOTS_MAX);
    let kept_g: u64 = lots.iter().map(mass_g).sum();
    for lot in &mut lots {
        lot.gross_mass_g = Some(total_g.min(LOAD_MAX_G) * mass_g(lot) / kept_g);
    }
    lots
}

#[cfg(test)]
mod tests {
    use portcullis_domain::evidence::Modality;

    use super::*;
    use crate::{PortOptions, PortPlan, ReadingSource, SensorSet};

    fn visit(manifest: Manifest) -> Visit {
        let plan = PortPlan::new(1, 1, PortOptions::for_terminal("T1").unwrap());
        let announcement = Announcement {
            manifest: manifest.into(),
            ..plan.visits()[0].announcement.clone()
        };
        Visit::for_declaration(1, 7, announcement)
    }

    fn manifest(size_type: &str, gross_mass_g: Option<u64>, item_masses_g: &[Option<u64>]) -> Manifest {
        let item = |gross_mass_g: &Option<u64>| GoodsItem {
            gross_mass_g: *gross_mass_g,
            ..GoodsItem::default()
        };
        Manifest {
            size_type: size_type.into(),
            gross_mass_g,
            goods: item_masses_g.iter().map(item).collect(),
            ..Manifest::default()
        }
    }

    fn load_kg_and_length_mm(manifest: Manifest) -> (u64, u32) {
        let Visit { truth, truck, .. } = visit(manifest);
        (truth.true_mass_g.div_ceil(1_000), truck.box_to_mm - truck.box_from_mm)
    }

    #[test]
    fn the_load_has_the_declared_mass_and_size() {
        let total = manifest("22G1", Some(19_000_000), &[None; 7]);
        assert_eq!(load_kg_and_length_mm(total), (19_000, 6_058));
        let by_item = manifest("L5G1", None, &[Some(2_000_000); 5]);
        assert_eq!(load_kg_and_length_mm(by_item), (10_000, 13_716));
        let empty_with_tare = Manifest {
            empty: true,
            tare_mass_g: Some(2_200_000),
            ..Manifest::default()
        };
        assert_eq!(load_kg_and_length_mm(empty_with_tare), (0, 6_058));
    }

    #[test]
    fn a_container_without_a_mass_is_laden_within_its_bills_total() {
        let (load_kg, length_mm) = load_kg_and_length_mm(manifest("", None, &[]));
        assert!((6_000..=12_000).contains(&load_kg) && length_mm == 12_192, "{load_kg}");
        let mut shared = manifest("", None, &[None]);
        shared.share_mass(None, 5_000_000);
        assert_eq!(load_kg_and_length_mm(shared).0, 500);
    }

    #[test]
    fn every_sensor_measures_an_absurd_declaration() {
        for manifest in [
            manifest("1", Some(u64::MAX), &[Some(u64::MAX); 999]),
            manifest("3é", Some(0), &[Some(0)]),
            manifest("M5R1", Some(1_000), &[Some(1), None]),
        ] {
            let visit = visit(manifest);
            for modality in SensorSet::Full.modalities().iter().chain([&Modality::RadiographyAbove]) {
                let readings = ReadingSource::new(1, SensorSet::Full).readings(*modality, &visit);
                assert!(readings.count() > 0, "{modality:?}");
            }
        }
    }
}
