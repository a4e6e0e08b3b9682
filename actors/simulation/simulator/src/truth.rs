//! Generates the ground truth of a container: its actual contents, mass and radiation sources.

use std::collections::BTreeSet;
use std::fmt;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::ThreatFamily;

use crate::goods::{CATALOGUE, CargoCategory, Goods, RADIOACTIVE_GOODS_CODE};
use crate::noise::SeededRng;
use crate::truck::Truck;

/// The kind of a radiation source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SourceKind {
    /// Natural radioactivity of the goods: potassium, thorium, uranium.
    NaturalGoods,
    /// A driver who recently had a nuclear medicine procedure.
    Medical,
    /// An industrial source.
    Industrial,
    /// Special nuclear material: plutonium, enriched uranium.
    SpecialNuclear,
}

impl fmt::Display for SourceKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NaturalGoods => "naturally radioactive goods",
            Self::Medical => "a driver after nuclear medicine",
            Self::Industrial => "an industrial source",
            Self::SpecialNuclear => "special nuclear material",
        })
    }
}

/// The location of a radiation source in the vehicle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceGeometry {
    /// Distributed throughout the load.
    Volume,
    /// A point source.
    Point {
        /// Distance behind the front bumper, in millimetres.
        behind_front_mm: u32,
        /// Share of the counts that reaches the left detectors, in thousandths. The right detectors receive the rest.
        left_permille: u32,
        /// Share of the counts that reaches the lower detectors, in thousandths. The upper detectors receive the rest.
        low_permille: u32,
    },
}

/// The shielding between a source and the portal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shielding {
    /// Only the walls of the container.
    None,
    /// Dense goods around the source.
    DenseCargo,
    /// A lead container.
    Lead,
    /// Lead and polyethylene, which also shields neutrons.
    LeadAndPolyethylene,
}

impl Shielding {
    /// Returns the gamma transmission, in thousandths.
    pub(crate) fn gamma_permille(self) -> u32 {
        match self {
            Self::None => 1_000,
            Self::DenseCargo => 300,
            Self::Lead => 20,
            Self::LeadAndPolyethylene => 15,
        }
    }

    /// Returns the neutron transmission, in thousandths.
    pub(crate) fn neutron_permille(self) -> u32 {
        match self {
            Self::None => 1_000,
            Self::DenseCargo => 600,
            Self::Lead => 850,
            Self::LeadAndPolyethylene => 60,
        }
    }

    /// Returns the mass that the shielding adds to the load.
    fn mass_g(self) -> u64 {
        match self {
            Self::None | Self::DenseCargo => 0,
            Self::Lead => 450_000,
            Self::LeadAndPolyethylene => 1_100_000,
        }
    }
}

/// A radiation source in the vehicle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RadiationSource {
    /// The kind of source.
    pub kind: SourceKind,
    /// Unshielded gamma rate at closest approach, summed over all gamma detectors, in counts per second.
    pub gamma_cps: u32,
    /// Unshielded neutron rate at closest approach, summed over all neutron detectors, in thousandths of a count per
    /// second.
    pub neutron_milli_cps: u32,
    /// Location in the vehicle.
    pub place: SourceGeometry,
    /// Shielding around the source.
    pub shielding: Shielding,
}

/// A hidden, undeclared item.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConcealedItem {
    /// The kind of threat.
    pub family: ThreatFamily,
    /// Mass including packaging, in grams.
    pub mass_g: u64,
}

/// The ground truth of a container: its actual contents and how they are concealed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroundTruth {
    /// The threats present. Empty for a compliant container.
    pub families: BTreeSet<ThreatFamily>,
    /// The hidden items. Substituting goods of equal mass or swapping the container adds no entry.
    pub concealed: Vec<ConcealedItem>,
    /// Commodity code of the goods that replace most of the declared goods, if any.
    pub exchanged_for: Option<&'static str>,
    /// Mass of the container's contents, in grams.
    pub true_mass_g: u64,
    /// Mass of the empty container, in grams.
    pub tare_mass_g: u64,
    /// Whether the declared mass is wrong through carelessness, which is not a threat.
    pub careless_mass: bool,
    /// All radiation sources, lawful and illicit.
    pub sources: Vec<RadiationSource>,
    /// Peak suppression of the radiation background by the vehicle, in thousandths (50 to 250).
    pub shadow_permille: u32,
    /// Unevenness of the packing, as a percentage of the typical value.
    pub clutter_percent: u32,
    /// The number painted on the container. Differs from the announced number if the container was swapped.
    pub painted: EquipmentId,
}

/// Inputs for generating a container's ground truth.
pub(crate) struct GroundTruthParams<'a> {
    pub(crate) threat_permille: &'a [u32; 6],
    pub(crate) mass_error_permille: u32,
    pub(crate) cargo: CargoCategory,
    /// Declared goods with their declared gross mass in grams.
    pub(crate) goods: &'a [(&'static Goods, u64)],
    pub(crate) origin: &'a str,
    pub(crate) declared_tare_g: u64,
    pub(crate) truck: &'a Truck,
    pub(crate) painted_number: EquipmentId,
    /// Whether a different container arrives than was announced.
    pub(crate) swapped: bool,
    pub(crate) clutter_percent: u32,
}

const GRAMS_PER_KG: f64 = 1_000.0;

impl GroundTruth {
    /// Returns whether the container is free of threats.
    pub fn is_compliant(&self) -> bool {
        self.families.is_empty()
    }

    /// Returns a human-readable, one-line summary of the threats and radiation sources.
    pub fn summary(&self) -> String {
        let mut parts: Vec<String> = self
            .families
            .iter()
            .map(|family| {
                let mass_g: u64 = self
                    .concealed
                    .iter()
                    .filter(|c| c.family == *family)
                    .map(|c| c.mass_g)
                    .sum();
                if let Some(code) = self.exchanged_for.filter(|_| *family == ThreatFamily::Undeclared) {
                    format!("goods of code {code} in the place of the declared ones")
                } else if mass_g == 0 {
                    family.to_string()
                } else {
                    format!("{family} ({} kg)", mass_g / 1_000)
                }
            })
            .collect();
        parts.extend(self.sources.iter().map(|source| source.kind.to_string()));
        if self.careless_mass {
            parts.push("careless mass".to_owned());
        }
        if parts.is_empty() {
            "nothing but what is declared".to_owned()
        } else {
            parts.join(", ")
        }
    }

    pub(crate) fn random(rng: &mut SeededRng, params: &GroundTruthParams<'_>) -> Self {
        let declared_g: u64 = params.goods.iter().map(|(_, mass_g)| mass_g).sum();
        let careless_mass = declared_g > 0 && rng.chance(params.mass_error_permille);
        let mass_error = if careless_mass {
            rng.range(0.05, 0.18) * if rng.chance(600) { 1.0 } else { -1.0 }
        } else {
            0.008 * rng.normal()
        };
        let mut truth = Self {
            families: BTreeSet::new(),
            concealed: Vec::new(),
            exchanged_for: None,
            true_mass_g: round_to_whole_kg(declared_g as f64 * (1.0 + mass_error)),
            tare_mass_g: round_to_whole_kg(params.declared_tare_g as f64 * (1.0 + 0.01 * rng.normal())),
            careless_mass,
            sources: Vec::new(),
            shadow_permille: 0,
            clutter_percent: params.clutter_percent,
            painted: params.painted_number.clone(),
        };
        if params.swapped {
            truth.families.insert(ThreatFamily::Undeclared);
        }
        truth.add_lawful_sources(rng, params);
        for family in ThreatFamily::ALL {
            if rng.chance(threat_rate_permille(params.threat_permille, family, params.origin)) {
                truth.add_threat(rng, family, declared_g, params);
            }
        }
        let concealed_g: u64 = truth.concealed.iter().map(|c| c.mass_g).sum();
        truth.true_mass_g += concealed_g;
        truth.shadow_permille = Self::random_shadow_permille(rng, truth.true_mass_g);
        truth
    }

    /// A full container suppresses more background radiation than an empty one.
    pub(crate) fn random_shadow_permille(rng: &mut SeededRng, load_g: u64) -> u32 {
        let load_fraction = (load_g as f64 / (26_000.0 * GRAMS_PER_KG)).min(1.0);
        (50.0 + 150.0 * load_fraction + rng.range(0.0, 50.0)) as u32
    }

    fn add_lawful_sources(&mut self, rng: &mut SeededRng, params: &GroundTruthParams<'_>) {
        const FULL_LOAD_G: f64 = 22_000.0 * GRAMS_PER_KG;
        // `norm_cps` is a full load's count rate from naturally occurring radioactive material (NORM).
        let natural_cps: f64 = params
            .goods
            .iter()
            .map(|(goods, mass_g)| f64::from(goods.norm_cps) * *mass_g as f64 / FULL_LOAD_G)
            .sum();
        let factor = rng.log_uniform(0.5, 2.0);
        if natural_cps > 0.0 {
            self.sources.push(RadiationSource {
                kind: SourceKind::NaturalGoods,
                gamma_cps: (natural_cps * factor) as u32,
                neutron_milli_cps: 0,
                place: SourceGeometry::Volume,
                shielding: Shielding::None,
            });
        }
        if rng.chance(2) {
            self.sources.push(RadiationSource {
                kind: SourceKind::Medical,
                gamma_cps: rng.log_uniform(300.0, 20_000.0) as u32,
                neutron_milli_cps: 0,
                place: SourceGeometry::Point {
                    behind_front_mm: 1_800,
                    left_permille: 650,
                    low_permille: 450,
                },
                shielding: Shielding::None,
            });
        }
        if params.cargo == CargoCategory::Dangerous
            && params
                .goods
                .iter()
                .any(|(goods, _)| goods.code == RADIOACTIVE_GOODS_CODE)
        {
            let geometry = random_point_geometry(rng, params.truck);
            let neutrons = rng.chance(300);
            self.sources.push(RadiationSource {
                kind: SourceKind::Industrial,
                gamma_cps: rng.log_uniform(300.0, 4_000.0) as u32,
                neutron_milli_cps: if neutrons {
                    rng.log_uniform(8_000.0, 50_000.0) as u32
                } else {
                    0
                },
                place: geometry,
                shielding: Shielding::None,
            });
        }
    }

    fn add_threat(
        &mut self,
        rng: &mut SeededRng,
        family: ThreatFamily,
        declared_g: u64,
        params: &GroundTruthParams<'_>,
    ) {
        self.families.insert(family);
        let mass_kg = match family {
            // No simulated sensor responds to custom threats.
            ThreatFamily::Custom(_) => return,
            ThreatFamily::Narcotics => rng.log_uniform(20.0, 900.0),
            ThreatFamily::Explosives => rng.log_uniform(30.0, 600.0),
            ThreatFamily::Weapons => rng.log_uniform(40.0, 1_500.0),
            ThreatFamily::People => 75.0 * rng.between(1, 14) as f64,
            ThreatFamily::Undeclared if declared_g > 0 && rng.chance(300) => {
                // Substituted goods have the same mass, so the weighbridge cannot detect them.
                self.exchanged_for = pick_substitute_goods(rng, params.goods);
                return;
            }
            ThreatFamily::Undeclared => {
                (declared_g as f64 / GRAMS_PER_KG * rng.range(0.08, 0.35)).max(rng.range(800.0, 3_000.0))
            }
            ThreatFamily::Nuclear => {
                let source = illicit_source(rng, params.truck);
                self.sources.push(source);
                5.0 + source.shielding.mass_g() as f64 / GRAMS_PER_KG
            }
        };
        self.concealed.push(ConcealedItem {
            family,
            mass_g: round_to_whole_kg(mass_kg * GRAMS_PER_KG),
        });
    }
}

/// Picks the commodity code of dry goods from a tariff chapter that is not in `declared`.
fn pick_substitute_goods(rng: &mut SeededRng, declared: &[(&Goods, u64)]) -> Option<&'static str> {
    let chapter = |goods: &Goods| goods.code.get(..2);
    let is_eligible_substitute = |goods: &&Goods| {
        goods.cargo == CargoCategory::Standard && declared.iter().all(|(known, _)| chapter(known) != chapter(goods))
    };
    let candidates: Vec<&'static Goods> = CATALOGUE.iter().filter(is_eligible_substitute).collect();
    rng.pick(&candidates, |goods| goods.share).map(|goods| goods.code)
}

/// Returns the rate of a threat family per thousand containers with goods from `origin`.
pub(crate) fn threat_rate_permille(threat_permille: &[u32; 6], family: ThreatFamily, origin: &str) -> u32 {
    let permille = threat_permille[family.index()].saturating_mul(origin_factor_permille(family, origin)) / 1_000;
    permille.min(1_000)
}

/// Returns the multiplier on a family's base rate for goods from `origin`, in thousandths.
fn origin_factor_permille(family: ThreatFamily, origin: &str) -> u32 {
    match (family, origin) {
        (ThreatFamily::Narcotics, "EC" | "CO" | "CR" | "PA" | "BR") => 4_000,
        (ThreatFamily::Narcotics, _) => 700,
        _ => 1_000,
    }
}

fn illicit_source(rng: &mut SeededRng, truck: &Truck) -> RadiationSource {
    let geometry = random_point_geometry(rng, truck);
    let shielding = match rng.below(100) {
        0..=44 => Shielding::None,
        45..=69 => Shielding::DenseCargo,
        70..=89 => Shielding::Lead,
        _ => Shielding::LeadAndPolyethylene,
    };
    if rng.chance(500) {
        let gamma_cps = rng.log_uniform(1_000.0, 60_000.0) as u32;
        return RadiationSource {
            kind: SourceKind::Industrial,
            gamma_cps,
            neutron_milli_cps: 0,
            place: geometry,
            shielding,
        };
    }
    // Plutonium emits neutrons; uranium emits very few.
    let plutonium = rng.chance(600);
    let gamma_cps = rng.log_uniform(60.0, 1_500.0) as u32;
    let neutrons = rng.log_uniform(8_000.0, 120_000.0) as u32;
    RadiationSource {
        kind: SourceKind::SpecialNuclear,
        gamma_cps,
        neutron_milli_cps: if plutonium { neutrons } else { 300 },
        place: geometry,
        shielding,
    }
}

fn random_point_geometry(rng: &mut SeededRng, truck: &Truck) -> SourceGeometry {
    let from = u64::from(truck.box_from_mm) + 500;
    let to = u64::from(truck.box_to_mm).saturating_sub(500);
    SourceGeometry::Point {
        behind_front_mm: rng.between(from, to) as u32,
        left_permille: rng.between(250, 750) as u32,
        low_permille: rng.between(300, 700) as u32,
    }
}

fn round_to_whole_kg(mass_g: f64) -> u64 {
    libm::round(mass_g.max(0.0) / GRAMS_PER_KG) as u64 * 1_000
}
