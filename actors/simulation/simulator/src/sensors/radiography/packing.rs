//! Materials and packing densities of goods and contraband.
//!
//! The packing density of one Harmonised System (HS) chapter is assumed to vary by 25 % between containers.

use portcullis_domain::evidence::ThreatFamily;

use super::material::{
    ALUMINIUM, BOTTLES, CELLULOSE, LEAD, MACHINES, Material, POLYMER, POTASH, POWDER, SILICATE, STEEL, WATER_RICH,
    ZIRCON,
};
use crate::noise::SeededRng;
use crate::plan::Visit;

/// Packing properties of the goods of one HS chapter.
pub(super) struct Packing {
    pub(super) material: Material,
    /// Bulk density including air gaps, in g/cm3.
    pub(super) density: f64,
    /// Relative standard deviation of density between packages, averaged along a ray across the whole container.
    pub(super) unevenness: f64,
    /// Whether the goods are on pallets, which leave gaps.
    pub(super) pallets: bool,
}

fn chapter_packing(chapter: u32) -> Packing {
    let (material, density, unevenness, pallets) = match chapter {
        9 => (CELLULOSE, 0.62, 0.006, false),
        10 => (CELLULOSE, 0.78, 0.005, false),
        17 => (CELLULOSE, 0.85, 0.004, false),
        18 => (CELLULOSE, 0.55, 0.007, false),
        1..=8 | 16 | 20 => (WATER_RICH, 0.45, 0.02, true),
        22 => (BOTTLES, 0.75, 0.02, true),
        24 => (CELLULOSE, 0.40, 0.02, true),
        25 => (SILICATE, 0.90, 0.008, false),
        26 => (ZIRCON, 2.2, 0.006, false),
        28..=38 if chapter != 31 => (BOTTLES, 0.80, 0.02, true),
        31 => (POTASH, 1.05, 0.005, false),
        39 | 40 => (POLYMER, 0.55, 0.02, true),
        44 | 47 | 48 => (CELLULOSE, 0.60, 0.02, true),
        68 | 69 => (SILICATE, 1.60, 0.03, true),
        72 => (STEEL, 4.0, 0.05, true),
        73 => (STEEL, 1.0, 0.08, true),
        76 => (ALUMINIUM, 1.6, 0.04, true),
        84..=87 => (MACHINES, 0.40, 0.15, true),
        64 | 95 => (POLYMER, 0.18, 0.03, true),
        _ => (CELLULOSE, 0.25, 0.03, true),
    };
    Packing {
        material,
        density,
        unevenness,
        pallets,
    }
}

/// One kind of goods in a container, with its mass and packing.
pub(super) struct GoodsLot {
    pub(super) packing: Packing,
    pub(super) kg: f64,
    /// Four-digit HS heading, or 0 if unknown.
    pub(super) heading: u32,
}

impl GoodsLot {
    /// Returns the goods actually in the container, ordered from front to doors.
    pub(super) fn all_for_visit(rng: &mut SeededRng, visit: &Visit) -> Vec<Self> {
        let (truth, manifest) = (&visit.truth, &visit.announcement.manifest);
        let hidden_kg: f64 = truth.concealed.iter().map(|c| c.mass_g as f64 / 1e3).sum();
        let undeclared_kg: f64 = truth
            .concealed
            .iter()
            .filter(|c| c.family == ThreatFamily::Undeclared)
            .map(|c| c.mass_g as f64 / 1e3)
            .sum();
        let unconcealed_kg = (truth.true_mass_g as f64 / 1e3 - hidden_kg).max(0.0);
        let declared_g: u64 = manifest.goods.iter().filter_map(|item| item.gross_mass_g).sum();
        let mut lots: Vec<(u32, f64)> = manifest
            .goods
            .iter()
            .map(|item| {
                let share = item.gross_mass_g.unwrap_or(0) as f64 / declared_g.max(1) as f64;
                (heading_of(&item.commodity_code).unwrap_or(0), unconcealed_kg * share)
            })
            .collect();
        if undeclared_kg > 0.0 {
            // Undeclared goods are packed like generic cargo.
            lots.push((0, undeclared_kg));
        }
        if let Some(heading) = truth.exchanged_for.and_then(heading_of) {
            // Some of the declared goods remain at the doors as a cover load.
            let cover_fraction = rng.range(0.0, 0.3);
            lots.iter_mut().for_each(|(_, kg)| *kg *= cover_fraction);
            lots.insert(0, (heading, unconcealed_kg * (1.0 - cover_fraction)));
        }
        lots.retain(|(_, kg)| *kg > 0.0);
        let clutter = f64::from(truth.clutter_percent) / 100.0;
        lots.into_iter()
            .map(|(heading, kg)| Self::random(rng, heading, kg, clutter))
            .collect()
    }

    pub(super) fn random(rng: &mut SeededRng, heading: u32, kg: f64, clutter: f64) -> Self {
        const LOG_DENSITY_SD: f64 = 0.25;
        // The clamp is asymmetric: goods can always be packed more loosely, but never denser than their material.
        let mut packing = chapter_packing(heading / 100);
        packing.density *= libm::exp(clutter * LOG_DENSITY_SD * rng.normal().clamp(-2.5, 1.5));
        packing.unevenness *= clutter;
        packing.material = packing.material.with_random_variation(rng);
        Self { packing, kg, heading }
    }
}

/// Parses the HS heading of a commodity code. A code with only a chapter maps to that chapter's heading 00.
pub(super) fn heading_of(code: &str) -> Option<u32> {
    let digits = |at| code.get(at..at + 2)?.parse::<u32>().ok();
    Some(digits(0)? * 100 + digits(2).unwrap_or(0))
}

/// Physical properties of one threat family's contraband.
pub(super) struct Contraband {
    pub(super) material: Material,
    /// Packed density, in g/cm³.
    pub(super) density: f64,
    /// Maximum mass in one hiding place.
    pub(super) max_kg: f64,
}

impl Contraband {
    /// Returns `None` for custom families and for undeclared goods, which are stowed with the regular cargo.
    pub(super) fn for_family(family: ThreatFamily) -> Option<Self> {
        let (material, density, max_kg) = match family {
            ThreatFamily::Narcotics => (POWDER, 1.0, 120.0),
            ThreatFamily::Explosives => (POWDER, 1.5, 150.0),
            ThreatFamily::Weapons => (STEEL, 2.0, 200.0),
            ThreatFamily::People => (WATER_RICH, 1.0, 75.0),
            ThreatFamily::Nuclear => (LEAD, 11.3, 1_200.0),
            ThreatFamily::Undeclared | ThreatFamily::Custom(_) => return None,
        };
        Some(Self {
            material,
            density,
            max_kg,
        })
    }
}
