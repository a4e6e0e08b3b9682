//! Generates a port's traffic: the containers, their arrival times, their declarations and their real contents.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::codec::to_bytes;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::id::{Digest, InvalidId, TerminalId, Timestamp};
use portcullis_domain::manifest::{Amount, Announcement, Document, GoodsItem, Manifest, Party, PartyRole, Personal};

use crate::arrivals::{ArrivalTimes, Arrivals};
use crate::goods::{CATALOGUE, CargoCategory, Goods};
use crate::noise::SeededRng;
use crate::number;
use crate::truck::Truck;
use crate::truth::{GroundTruth, GroundTruthParams, threat_rate_permille};

/// The parameters of a simulated port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortOptions {
    /// The terminal that containers are announced at.
    pub terminal: TerminalId,
    /// The time on the simulated port's clock (port time) at the start of the plan.
    pub starts_at: Timestamp,
    /// The truck arrival process.
    pub arrivals: Arrivals,
    /// Threats per thousand containers, by family in the order of
    /// [`ThreatFamily::ALL`](portcullis_domain::evidence::ThreatFamily::ALL). Narcotics are four times as likely for
    /// some origins, and less likely for the others.
    pub threat_permille: [u32; 6],
    /// The share of laden containers whose declared mass is accidentally wrong by 5 to 18 %, per thousand.
    pub careless_permille: u32,
    /// The share of swapped containers, per thousand. Their painted number differs from the announced number, and the
    /// ground truth counts them as undeclared goods.
    pub swapped_permille: u32,
    /// Packing irregularity, in percent of the typical level. Scales the variation between packages, the number of
    /// atypical packages, and the variation in density between shipments.
    pub clutter_percent: u32,
}

impl PortOptions {
    /// Returns the default options for a terminal. Threats are more frequent than in reality (where most families are
    /// far below one in a thousand), so that 500 containers are enough to produce releases, reviews and examinations.
    pub fn new(terminal: TerminalId) -> Self {
        Self {
            terminal,
            // Thursday, 1 January 2026, 08:00 UTC: four hours before the peak of the week.
            starts_at: Timestamp(1_767_254_400_000),
            arrivals: Arrivals::default(),
            threat_permille: [10, 2, 14, 4, 4, 30],
            careless_permille: 80,
            swapped_permille: 2,
            clutter_percent: 100,
        }
    }

    /// Like [`PortOptions::new`], but parses the terminal id from `label`.
    ///
    /// # Errors
    /// Fails if `label` is not a valid terminal id.
    pub fn for_terminal(label: &str) -> Result<Self, InvalidId> {
        Ok(Self::new(TerminalId::new(label)?))
    }
}

impl PortOptions {
    /// Returns the probability that a container from `origin` carries a threat of `family`.
    fn threat_probability(&self, family: ThreatFamily, origin: &str) -> f64 {
        let concealment_probability = f64::from(threat_rate_permille(&self.threat_permille, family, origin)) / 1_000.0;
        match family {
            // A swapped container counts as undeclared goods too.
            ThreatFamily::Undeclared => {
                1.0 - (1.0 - concealment_probability) * (1.0 - f64::from(self.swapped_permille) / 1_000.0)
            }
            _ => concealment_probability,
        }
    }
}

/// One container's visit to the port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Visit {
    /// The 0-based position in the plan.
    pub index: u32,
    /// The announced container number.
    pub equipment: EquipmentId,
    /// The announcement sent by the terminal operating system.
    pub announcement: Announcement,
    /// The truck's arrival time, in milliseconds of port time after the start of the plan.
    pub ready_after_ms: u64,
    /// The ground truth, which must not be exposed to the system under test.
    pub truth: GroundTruth,
    /// The vehicle.
    pub truck: Truck,
}

impl Visit {
    /// Returns the announcement with its times shifted as if the plan started at `start`.
    pub fn announcement_for_start(&self, start: Timestamp) -> Announcement {
        let mut announcement = self.announcement.clone();
        let planned = announcement.ready_at;
        announcement.ready_at = Some(start.plus_millis(self.ready_after_ms));
        announcement.due_at = announcement
            .due_at
            .zip(planned)
            .map(|(due, ready)| start.plus_millis(self.ready_after_ms + due.millis_since(ready)));
        announcement
    }

    /// Returns the importance-sampling weight of a visit generated with the options `sampled`, for a port with the
    /// options `target`. The weight is the probability of exactly this visit's set of threats under `target`, divided
    /// by that probability under `sampled`.
    pub fn importance_weight(&self, sampled: &PortOptions, target: &PortOptions) -> f64 {
        let origin = self.announcement.manifest.dispatch_country.as_str();
        let ratio = |family: ThreatFamily| {
            let present = self.truth.families.contains(&family);
            let chance = |options: &PortOptions| {
                let chance = options.threat_probability(family, origin);
                if present { chance } else { 1.0 - chance }
            };
            chance(target) / chance(sampled)
        };
        ThreatFamily::ALL.into_iter().map(ratio).product()
    }

    /// Returns the time from when the truck is called to a lane until it arrives there, in milliseconds of port time.
    pub fn travel_ms(&self) -> u64 {
        self.truck.travel_ms
    }

    /// Returns the number of samples in a pass.
    pub fn pass_samples(&self) -> u32 {
        self.truck.pass_samples
    }
}

/// All visits to a simulated port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortPlan {
    seed: u64,
    options: PortOptions,
    visits: Vec<Visit>,
    by_equipment: BTreeMap<EquipmentId, usize>,
}

impl PortPlan {
    /// Generates `containers` visits with unique container numbers. The result is deterministic, and a shorter plan is
    /// a prefix of a longer plan.
    pub fn new(seed: u64, containers: u32, options: PortOptions) -> Self {
        let mut arrivals = ArrivalTimes::new(options.arrivals, seed, options.starts_at);
        let mut taken = BTreeSet::new();
        let visits: Vec<Visit> = (0..containers)
            .map(|index| {
                let ready_after_ms = arrivals.next_ms();
                plan_visit(seed, index, &options, ready_after_ms, &mut taken)
            })
            .collect();
        let by_equipment = visits
            .iter()
            .enumerate()
            .map(|(position, visit)| (visit.equipment.clone(), position))
            .collect();
        Self {
            seed,
            options,
            visits,
            by_equipment,
        }
    }

    /// Returns the seed.
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Returns the options used to generate the plan.
    pub fn options(&self) -> &PortOptions {
        &self.options
    }

    /// Returns all visits, in order of arrival.
    pub fn visits(&self) -> &[Visit] {
        &self.visits
    }

    /// Looks up a visit by its announced container number.
    pub fn visit(&self, equipment: &EquipmentId) -> Option<&Visit> {
        self.visits.get(*self.by_equipment.get(equipment)?)
    }
}

struct ContainerSize {
    /// The first two characters of the size and type code, which give length and height.
    code: &'static str,
    /// The share of containers with this size, per thousand.
    share: u32,
    length_mm: u32,
    tare_kg: u64,
    /// Relative frequencies of the gross mass classes 2, 4, ... 30 tonnes. The frequencies are stored multiplied by 2.
    mass_frequencies: [u32; 15],
}

const MASS_FREQUENCIES_20FT: [u32; 15] = [2, 2, 4, 5, 5, 6, 6, 6, 5, 5, 4, 4, 4, 2, 2];
const MASS_FREQUENCIES_40FT: [u32; 15] = [0, 4, 10, 12, 18, 22, 22, 18, 8, 6, 6, 6, 2, 2, 2];

/// Shares and mass classes are from the container flow generator conflowgen (MIT licence). As in real data, manifests
/// mix old all-digit size codes with current codes.
const SIZES: [ContainerSize; 5] = [
    ContainerSize {
        code: "22",
        share: 400,
        length_mm: 6_058,
        tare_kg: 2_280,
        mass_frequencies: MASS_FREQUENCIES_20FT,
    },
    ContainerSize {
        code: "42",
        share: 270,
        length_mm: 12_192,
        tare_kg: 3_750,
        mass_frequencies: MASS_FREQUENCIES_40FT,
    },
    ContainerSize {
        code: "45",
        share: 300,
        length_mm: 12_192,
        tare_kg: 3_900,
        mass_frequencies: MASS_FREQUENCIES_40FT,
    },
    ContainerSize {
        code: "L5",
        share: 29,
        length_mm: 13_716,
        tare_kg: 4_700,
        mass_frequencies: MASS_FREQUENCIES_40FT,
    },
    ContainerSize {
        code: "M5",
        share: 1,
        length_mm: 14_630,
        tare_kg: 4_900,
        mass_frequencies: MASS_FREQUENCIES_40FT,
    },
];

/// The share of each cargo category, per thousand containers.
const CARGO_SHARES: [(CargoCategory, u32); 4] = [
    (CargoCategory::Empty, 120),
    (CargoCategory::Reefer, 70),
    (CargoCategory::Dangerous, 81),
    (CargoCategory::Standard, 729),
];

const REEFER_EXTRA_TARE_KG: u64 = 900;

fn plan_visit(
    seed: u64,
    index: u32,
    options: &PortOptions,
    ready_after_ms: u64,
    taken: &mut BTreeSet<EquipmentId>,
) -> Visit {
    let number = u64::from(index);
    let equipment = number::generate(seed, number, taken);
    taken.insert(equipment.clone());

    let mut rng = SeededRng::for_visit(seed, "cargo", number);
    let cargo = rng
        .pick(&CARGO_SHARES, |item| item.1)
        .map_or(CargoCategory::Standard, |item| item.0);
    let size = rng.pick(&SIZES, |size| size.share).unwrap_or(&SIZES[0]);
    let load = DeclaredLoad::random(&mut rng, cargo, size);
    let mut manifest = build_manifest(&mut rng, cargo, size, &load);

    let truck = Truck::random(&mut SeededRng::for_visit(seed, "truck", number), size.length_mm);
    let mut rng = SeededRng::for_visit(seed, "truth", number);
    let swapped = rng.chance(options.swapped_permille);
    let painted = if swapped {
        let painted = number::generate_painted(seed, number, taken);
        taken.insert(painted.clone());
        painted
    } else {
        equipment.clone()
    };
    let truth = GroundTruth::random(
        &mut rng,
        &GroundTruthParams {
            threat_permille: &options.threat_permille,
            mass_error_permille: options.careless_permille,
            cargo,
            goods: &load.goods,
            origin: load.origin,
            declared_tare_g: load.tare_g,
            truck: &truck,
            painted_number: painted,
            swapped,
            clutter_percent: options.clutter_percent,
        },
    );

    perturb_prices(&mut SeededRng::for_visit(seed, "prices", number), &mut manifest, &truth);
    // There is no source file, so use the digest of the encoded manifest as the document digest.
    manifest.document = Some(Document {
        digest: Digest::of(&to_bytes(&manifest)),
        format: "simulated/1".into(),
        reference: Some(format!("SIM-{:08}", number + 1).into()),
    });

    let mut rng = SeededRng::for_visit(seed, "times", number);
    let ready_at = options.starts_at.plus_millis(ready_after_ms);
    let has_deadline = rng.chance(350);
    let until_due_ms = rng.between(6, 48) * 3_600_000;
    let priority = if rng.chance(30) { rng.between(1, 3) as u8 } else { 0 };
    let announcement = Announcement {
        equipment: equipment.clone(),
        terminal: options.terminal.clone(),
        ready_at: Some(ready_at),
        due_at: has_deadline.then(|| ready_at.plus_millis(until_due_ms)),
        priority,
        manifest: manifest.into(),
        findings: Vec::new(),
    };
    Visit {
        index,
        equipment,
        announcement,
        ready_after_ms,
        truth,
        truck,
    }
}

/// Adds random variation to the declared prices. Misdeclared goods get an invented price, which is usually too low. The
/// magnitudes are assumptions.
fn perturb_prices(rng: &mut SeededRng, manifest: &mut Manifest, truth: &GroundTruth) {
    let is_misdeclared = truth.exchanged_for.is_some()
        || truth
            .concealed
            .iter()
            .any(|object| object.family == ThreatFamily::Undeclared);
    for amount in manifest.goods.iter_mut().filter_map(|item| item.amount.as_mut()) {
        let log_factor = 0.35 * rng.normal() + if is_misdeclared { 0.7 * rng.normal() - 0.5 } else { 0.0 };
        amount.hundredths = (amount.hundredths as f64 * libm::exp(log_factor)) as i64;
    }
}

/// The declared contents of a container.
struct DeclaredLoad {
    /// Goods with their declared gross mass in grams.
    goods: Vec<(&'static Goods, u64)>,
    origin: &'static str,
    tare_g: u64,
}

impl DeclaredLoad {
    fn random(rng: &mut SeededRng, cargo: CargoCategory, size: &ContainerSize) -> Self {
        let extra_kg = if cargo == CargoCategory::Reefer {
            REEFER_EXTRA_TARE_KG
        } else {
            0
        };
        let tare_kg = size.tare_kg + extra_kg;
        let classes: Vec<(u64, u32)> = (1..=15).map(|class| class * 2_000).zip(size.mass_frequencies).collect();
        let class_kg = rng.pick(&classes, |class| class.1).map_or(14_000, |class| class.0);
        let gross_kg = class_kg - 1_000 + rng.below(2_000);
        let goods_kg = gross_kg.saturating_sub(tare_kg).max(500);
        let kinds = match rng.below(100) {
            0..=69 => 1,
            70..=89 => 2,
            _ => 3,
        };
        let goods = if cargo == CargoCategory::Empty {
            Vec::new()
        } else {
            pick_goods(rng, cargo, goods_kg, kinds)
        };
        let origin = goods
            .first()
            .and_then(|(goods, _)| rng.pick(goods.origins, |_| 1))
            .copied()
            .or_else(|| rng.pick(&["NL", "DE", "GB", "BE", "FR"], |_| 1).copied())
            .unwrap_or("ZZ");
        Self {
            goods,
            origin,
            tare_g: tare_kg * 1_000,
        }
    }
}

/// Splits a mass among up to `kinds` different goods.
fn pick_goods(rng: &mut SeededRng, cargo: CargoCategory, goods_kg: u64, kinds: u32) -> Vec<(&'static Goods, u64)> {
    let candidates: Vec<&'static Goods> = CATALOGUE.iter().filter(|goods| goods.cargo == cargo).collect();
    let mut goods: Vec<(&'static Goods, u64)> = Vec::new();
    let mut remaining_kg = goods_kg;
    for kind in 1..=kinds {
        let Some(chosen) = rng.pick(&candidates, |goods| goods.share) else {
            break;
        };
        let share_kg = if kind == kinds {
            remaining_kg
        } else {
            remaining_kg * rng.between(400, 800) / 1_000
        };
        remaining_kg -= share_kg;
        match goods.iter_mut().find(|(existing, _)| existing.code == chosen.code) {
            Some((_, mass_g)) => *mass_g += share_kg * 1_000,
            None => goods.push((chosen, share_kg * 1_000)),
        }
    }
    goods
}

fn build_manifest(rng: &mut SeededRng, cargo: CargoCategory, size: &ContainerSize, load: &DeclaredLoad) -> Manifest {
    // Prices are always in euros. This unused draw must stay so that a seed generates the same port in every release.
    rng.pick(&[(); 3], |_| 1);
    let goods: Vec<GoodsItem> = load
        .goods
        .iter()
        .zip(1..)
        .map(|((goods, mass_g), sequence)| {
            let packaging_permille = rng.between(20, 80);
            let factor = rng.range(0.8, 1.25);
            let hundredths = *mass_g as f64 / 1_000.0 * f64::from(goods.cents_per_kg) * factor;
            // A third of the codes include the two extra digits of the Combined Nomenclature.
            let code = if rng.chance(333) {
                format!("{}00", goods.code)
            } else {
                goods.code.to_owned()
            };
            GoodsItem {
                sequence,
                commodity_code: code.into(),
                description: goods.description.into(),
                gross_mass_g: Some(*mass_g),
                net_mass_g: Some(*mass_g / 1_000 * (1_000 - packaging_permille)),
                packages: Some(u32::try_from(mass_g / rng.between(8_000, 25_000)).unwrap_or(1).max(1)),
                origin: load.origin.into(),
                amount: Some(Amount {
                    hundredths: hundredths as i64,
                    currency: "EUR".into(),
                }),
                dangerous_goods: goods.un_number,
            }
        })
        .collect();
    let kind = match cargo {
        CargoCategory::Reefer => "R1",
        _ => "G1",
    };
    let uses_old_code = rng.chance(60) && size.code.bytes().all(|byte| byte.is_ascii_digit());
    let size_type = if uses_old_code && kind == "G1" {
        format!("{}10", size.code)
    } else {
        format!("{}{kind}", size.code)
    };
    let seals = (0..if cargo == CargoCategory::Empty {
        0
    } else {
        rng.between(1, 2)
    })
        .map(|_| format!("SL{:07}", rng.below(10_000_000)).into())
        .collect();
    let parties = [
        (PartyRole::Importer, "IM", 4_000),
        (PartyRole::Declarant, "DE", 300),
        (PartyRole::Carrier, "CA", 60),
    ]
    .map(|(role, prefix, party_count)| {
        let value = format!("{prefix}{:06}", rng.below(party_count));
        let mut salt = [0; 16];
        salt[..8].copy_from_slice(&rng.bits().to_be_bytes());
        salt[8..].copy_from_slice(&rng.bits().to_be_bytes());
        Party {
            role,
            identity: Personal::Open { salt, value },
        }
    })
    .to_vec();
    Manifest {
        document: None,
        gross_mass_g: Some(load.goods.iter().map(|(_, mass_g)| mass_g).sum()),
        goods,
        tare_mass_g: Some(load.tare_g),
        size_type: size_type.into(),
        empty: cargo == CargoCategory::Empty,
        dispatch_country: load.origin.into(),
        seals,
        parties,
        ..Manifest::default()
    }
}
