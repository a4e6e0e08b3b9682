//! A port with known truth, its trucks and their mishaps. Draws stories from seeds, and simplifies them.

pub(crate) mod changes;
pub(crate) mod paperwork;

use std::collections::BTreeSet;
use std::fmt;

use portcullis_scans::noise::SeededRng;

use self::changes::Change;
use self::paperwork::{Format, Habit};
use crate::mishap::{Field, FileFault, Mishap, Source, TruckFault};

pub(crate) const LISTED_PARTY: &str = "Zarvenko Shipping LLC";
pub(crate) const HELD_BILL: &str = "EXLU77120458";
pub(crate) const TARGETED_COUNTRY: &str = "ID";
pub(crate) const GOODS_KG: usize = 12_000;
/// 2026-03-02T03:00:00Z, when the documents arrive.
pub(crate) const START_MS: u64 = 1_772_420_400_000;
/// The id of the truck with the threat.
pub(crate) const SUSPECT: usize = 3;
/// The id of a container that needs a scan and never comes to a lane.
pub(crate) const YARD: usize = 900;
/// Without mishaps, a compliant truck that is this far from all others must be released with all checks made.
pub(crate) const CLEAR_GAP_S: u64 = 100;
/// Few distinct gaps let runs share interpretations.
const GAPS_S: [u64; 8] = [15, 25, 40, 50, 50, 70, 100, 180];

/// A way in which a port differs from the simplest one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Feature {
    Selective,
    PortalRequired,
    /// The policy is that of `node run` instead of that of `setup`.
    InitialPolicy,
    /// The X-ray writes nothing, and two officers have waived the terminal's scans.
    ScanWaiver,
    Analysts,
    /// The terminal reports each container's discharge, so a waiver covers it before a lane has seen it.
    ArrivalsReported,
    /// The portal writes an N42 file with the container's number in its name, instead of a daily log.
    PortalFiles,
    TicketsHaveNumbers,
    TicketsHavePlates,
    TrialLane,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cargo {
    Coffee,
    /// Compliant, and naturally radioactive.
    Tiles,
    GammaSource,
    NeutronSource,
    /// Only the portal's own alarm shows it.
    WeakGammaSource,
    WeakNeutronSource,
    HiddenObject,
    ExcessMass,
    /// Weighs a third of its declared mass.
    MissingMass,
    LoadInEmpty,
    ListedParty,
    HeldBill,
    /// A rule orders an examination for its commodity code, or for a word in its description.
    TargetedCode,
    TargetedWord,
    /// Heavier than a whole bill of two containers.
    MassBeyondBill,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Truck {
    /// Determines its number, plate, image and noise. Ids rise in the order of arrival.
    pub(crate) id: usize,
    /// When it reaches the portal, after the start.
    pub(crate) arrives_s: u64,
    pub(crate) cargo: Cargo,
    /// A rule selects it for a scan.
    pub(crate) is_targeted: bool,
    /// It passes again later, when only the faults of devices remain.
    pub(crate) returns: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Story {
    pub(crate) start_ms: u64,
    pub(crate) features: BTreeSet<Feature>,
    /// `None` stands for the plain list, whose fields can have mishaps.
    pub(crate) format: Option<Format>,
    pub(crate) habits: BTreeSet<Habit>,
    /// What happens to the load of the truck with the id [`SUSPECT`].
    pub(crate) change: Option<Change>,
    /// The devices that stream their readings instead of writing files.
    pub(crate) live_devices: &'static [Source],
    pub(crate) trucks: Vec<Truck>,
    /// Each with the id of its truck.
    pub(crate) mishaps: Vec<(usize, Mishap)>,
}

pub(crate) fn pick<T: Copy>(rng: &mut SeededRng, choices: &[T]) -> T {
    choices[(rng.unit() * choices.len() as f64) as usize % choices.len()]
}

/// Returns a valid ISO 6346 number. Those of different ids differ in most digits.
pub(crate) fn container_number(id: usize) -> String {
    let serial = format!("{:06}", (id + 1) * 372_413 % 1_000_000);
    let digits = serial.bytes().map(|digit| usize::from(digit - b'0'));
    let values = [31, 30, 31, 32].into_iter().chain(digits);
    let sum: usize = values.enumerate().map(|(place, value)| value << place).sum();
    format!("TSTU{serial}{}", sum % 11 % 10)
}

impl Cargo {
    const THREATS: [Self; 9] = [
        Self::GammaSource,
        Self::NeutronSource,
        Self::WeakGammaSource,
        Self::WeakNeutronSource,
        Self::HiddenObject,
        Self::ExcessMass,
        Self::LoadInEmpty,
        Self::ListedParty,
        Self::HeldBill,
    ];

    /// Returns the source whose file shows the threat, or `None` for compliant cargo.
    pub(crate) fn witness(self) -> Option<Source> {
        match self {
            Self::Coffee | Self::Tiles => None,
            Self::HiddenObject | Self::LoadInEmpty => Some(Source::Image),
            Self::ExcessMass | Self::MissingMass | Self::MassBeyondBill => Some(Source::Scale),
            Self::ListedParty | Self::HeldBill | Self::TargetedCode | Self::TargetedWord => Some(Source::Manifest),
            _ => Some(Source::Portal),
        }
    }

    /// Returns the threats that a mishap is most likely to hide.
    fn endangered_by(mishap: Mishap) -> &'static [Self] {
        match (mishap, mishap.source()) {
            (Mishap::Field(_, Field::Party, _), _) => &[Self::ListedParty],
            (Mishap::Field(_, Field::Bill, _), _) => &[Self::HeldBill],
            (Mishap::Field(_, Field::FullOrEmpty, _), _) => &[Self::LoadInEmpty],
            (Mishap::Field(_, Field::Mass | Field::SizeType, _), _) | (_, Some(Source::Scale)) => &[Self::ExcessMass],
            (_, Some(Source::Portal)) => &Self::THREATS[..4],
            (_, Some(Source::Image)) => &[Self::HiddenObject, Self::LoadInEmpty],
            (_, Some(Source::Manifest)) => &Self::THREATS[4..],
            _ => &[
                Self::GammaSource,
                Self::NeutronSource,
                Self::HiddenObject,
                Self::ExcessMass,
            ],
        }
    }
}

impl Truck {
    pub(crate) fn compliant(id: usize, arrives_s: u64) -> Self {
        Self {
            id,
            arrives_s,
            cargo: Cargo::Coffee,
            is_targeted: false,
            returns: false,
        }
    }
}

impl Story {
    pub(crate) fn new(trucks: Vec<Truck>) -> Self {
        Self {
            start_ms: START_MS,
            features: BTreeSet::new(),
            format: None,
            habits: BTreeSet::new(),
            change: None,
            live_devices: &[],
            trucks,
            mishaps: Vec::new(),
        }
    }

    /// Draws a story. Consecutive seeds take their first mishap from the catalogue in turn.
    pub(crate) fn draw(seed: u64) -> Self {
        let (mut story, rng) = (
            Self::draw_traffic(seed, &Mishap::catalogue()),
            &mut SeededRng::new(seed, 4),
        );
        for truck in &mut story.trucks {
            if truck.cargo == Cargo::ExcessMass && rng.chance(0.3) {
                truck.cargo = Cargo::MissingMass;
            }
        }
        story.features.extend(rng.chance(0.2).then_some(Feature::InitialPolicy));
        let sources = story.mishaps.iter().map(|(_, mishap)| mishap.source());
        let needs_xray = sources
            .chain(story.suspect().map(|truck| truck.cargo.witness()))
            .any(|source| matches!(source, Some(Source::Xray | Source::Image)));
        if !needs_xray && rng.chance(0.15) {
            story.features.insert(Feature::ScanWaiver);
            story
                .features
                .extend(rng.chance(0.5).then_some(Feature::ArrivalsReported));
        }
        story
    }

    /// Draws the lane, the trucks and up to two mishaps from `catalogue`, under the policy of `setup`.
    pub(crate) fn draw_traffic(seed: u64, catalogue: &[Mishap]) -> Self {
        use Feature::*;
        let rng = &mut SeededRng::new(seed, 0);
        let first = catalogue[(seed % catalogue.len() as u64) as usize];
        let threats = if rng.chance(0.85) {
            Cargo::endangered_by(first)
        } else {
            &Cargo::THREATS
        };
        let mut suspect = Truck {
            cargo: pick(rng, threats),
            is_targeted: rng.chance(0.4),
            returns: rng.chance(0.15),
            ..Truck::compliant(SUSPECT, pick(rng, &[600, 640]))
        };
        let mut story = Self::new(Vec::new());
        let (mut earlier_s, mut later_s) = (suspect.arrives_s, suspect.arrives_s);
        for distance in 1..=pick(rng, &[1, 1, 2, 3]) {
            earlier_s -= pick(rng, &GAPS_S);
            story.trucks.push(Truck::compliant(SUSPECT - distance, earlier_s));
        }
        for distance in 1..=pick(rng, &[0, 1, 1, 2]) {
            later_s += pick(rng, &GAPS_S);
            story.trucks.push(Truck::compliant(SUSPECT + distance, later_s));
        }
        let shares = [
            (Selective, 0.4),
            (PortalRequired, 0.3),
            (Analysts, 0.4),
            (PortalFiles, 0.25),
            (TicketsHaveNumbers, 0.2),
            (TicketsHavePlates, 0.2),
            (TrialLane, 0.05),
        ];
        for (feature, share) in shares {
            story.features.extend(rng.chance(share).then_some(feature));
        }
        let neighbours = Vec::from_iter(story.trucks.iter().map(|truck| truck.id));
        let target = |rng: &mut SeededRng, share| {
            if rng.chance(share) {
                SUSPECT
            } else {
                pick(rng, &neighbours)
            }
        };
        if rng.chance(0.7) {
            let sources = [None, suspect.cargo.witness(), Some(Source::Camera), Some(Source::Xray)];
            let (source, is_aimed) = (pick(rng, &sources), rng.chance(0.8));
            let choices = catalogue
                .iter()
                .filter(|mishap| **mishap != first && (!is_aimed || mishap.source() == source));
            story.add(target(rng, 0.7), pick(rng, &Vec::from_iter(choices.copied())));
        }
        story.add(target(rng, 0.9), first);
        story.mishaps.sort();
        suspect.cargo = match suspect.cargo {
            Cargo::WeakGammaSource if story.has(PortalFiles) => Cargo::GammaSource,
            Cargo::WeakNeutronSource if story.has(PortalFiles) => Cargo::NeutronSource,
            cargo => cargo,
        };
        suspect.is_targeted &= story.has(Selective);
        story.trucks.push(suspect);
        story.trucks.sort();
        story
    }

    /// Adds a mishap, and equips the port so that it can happen.
    pub(crate) fn add(&mut self, truck: usize, mishap: Mishap) {
        self.mishaps.push((truck, mishap));
        match mishap {
            Mishap::Field(Source::Portal, Field::Number, _) => self.features.insert(Feature::PortalFiles),
            Mishap::File(Source::Portal, FileFault::Rotated) => self.features.remove(&Feature::PortalFiles),
            Mishap::Field(Source::Scale, Field::Number, _) => self.features.insert(Feature::TicketsHaveNumbers),
            Mishap::Field(Source::Scale, Field::Plate, _) => self.features.insert(Feature::TicketsHavePlates),
            Mishap::Truck(TruckFault::TakesTrialLane) => self.features.insert(Feature::TrialLane),
            _ => false,
        };
    }

    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// Returns to the policy of `setup`, with a working X-ray.
    pub(crate) fn use_default_port(&mut self) {
        for feature in [Feature::InitialPolicy, Feature::ScanWaiver, Feature::ArrivalsReported] {
            self.features.remove(&feature);
        }
    }

    pub(crate) fn lanes(&self) -> std::ops::RangeInclusive<u32> {
        1..=1 + u32::from(self.has(Feature::TrialLane))
    }

    pub(crate) fn suspect(&self) -> Option<&Truck> {
        self.trucks.iter().find(|truck| truck.cargo.witness().is_some())
    }

    fn changed<T>(&self, change: impl FnOnce(&mut Self) -> T) -> Self {
        let mut story = self.clone();
        change(&mut story);
        story
    }

    /// Returns the story without each of its mishaps in turn.
    pub(crate) fn with_fewer_mishaps(&self) -> Vec<Self> {
        Vec::from_iter((0..self.mishaps.len()).map(|index| self.changed(|story| story.mishaps.remove(index))))
    }

    /// Returns the story without each of its mishaps and habits in turn.
    pub(crate) fn with_fewer_causes(&self) -> Vec<Self> {
        let plainer = self
            .habits
            .iter()
            .map(|habit| self.changed(|story| story.habits.remove(habit)));
        self.with_fewer_mishaps().into_iter().chain(plainer).collect()
    }

    /// Applies `simplify` for as long as one of its results still `fails`.
    pub(crate) fn shrink(mut self, simplify: fn(&Self) -> Vec<Self>, mut fails: impl FnMut(&Self) -> bool) -> Self {
        while let Some(simpler) = simplify(&self).into_iter().find(&mut fails) {
            self = simpler;
        }
        self
    }

    /// Returns the stories that are one step simpler.
    pub(crate) fn simplifications(&self) -> Vec<Self> {
        let mut simpler = Vec::new();
        for (index, truck) in self.trucks.iter().enumerate() {
            if truck.id != SUSPECT {
                simpler.push(self.changed(|story| {
                    story.trucks.remove(index);
                    story.mishaps.retain(|(id, _)| *id != truck.id);
                }));
            }
            simpler.push(self.changed(|story| story.trucks[index].returns = false));
        }
        simpler.extend(
            self.features
                .iter()
                .map(|feature| self.changed(|story| story.features.remove(feature))),
        );
        simpler.extend(self.with_fewer_causes());
        simpler.retain(|story| story != self);
        simpler
    }
}

impl fmt::Display for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "    port {:?}", self.features)?;
        if let Some(format) = self.format {
            writeln!(f, "    documents {format:?} {:?}", self.habits)?;
        }
        for truck in &self.trucks {
            write!(f, "    truck {} at {} s: {:?}", truck.id, truck.arrives_s, truck.cargo)?;
            if truck.is_targeted && self.has(Feature::Selective) {
                write!(f, ", targeted")?;
            }
            if let Some(change) = self.change_of(truck.id) {
                write!(f, ", {change:?}")?;
            }
            for (_, mishap) in self.mishaps.iter().filter(|(id, _)| *id == truck.id) {
                write!(f, ", {mishap:?}")?;
            }
            writeln!(f, "{}", if truck.returns { ", passes again" } else { "" })?;
        }
        Ok(())
    }
}
