//! The physical rules: what anomalies and mass weigh, against what is declared.
//!
//! # Anomalies
//! The highest score of an honest load and the score of a threat that shows are both taken as log-logistic, whose tails are heavy.
//! The weight is the ratio of their densities. Scores are already relative to the clutter of their own load, so the declared
//! goods change little. Part of all threats never shows, and neither does what lies where the beam has not been, so seeing
//! nothing weighs little.
//!
//! For raw images the distributions follow the simulated port. Pictures in 8 bits hide most of a dense load and show the rest
//! faintly, so for them the rules are set to hold more: about one honest load in seven. Their weights overstate the likelihood ratio
//! that the simulated port would give.
//!
//! # Mass
//! The hypotheses are those of the weighbridge, which measures the same thing in another way; only the error differs.

use portcullis_domain::evidence::ThreatFamily;

use super::anomaly::Anomaly;
use super::anomaly::greys::Greys;
use super::assess::study::Study;
use super::goods::Order;
use super::load::Load;
use super::locate::Floor;
use super::{DARK_MAX, View, body};
use crate::weighbridge;

/// A log-logistic distribution of scores.
#[derive(Clone, Copy)]
struct Scores {
    median: f64,
    /// The greater, the narrower.
    shape: f64,
}

impl Scores {
    /// Density over the logarithm of the score.
    fn density(self, score: f64) -> f64 {
        let odds = (score / self.median).powf(self.shape);
        self.shape * odds / (1.0 + odds).powi(2)
    }
}

/// What scores are expected in one image.
#[derive(Clone, Copy)]
struct Expectation {
    /// The highest of an honest load.
    honest: Scores,
    /// That of a threat that shows.
    threat: Scores,
    /// No model of tails is to be trusted beyond this likelihood ratio.
    ratio_max: f64,
}

impl Expectation {
    fn of(order: Order, greys: Greys) -> Self {
        let (median, shape) = match (greys, order) {
            (Greys::Fine, Order::Empty | Order::Homogeneous) => (1.3, 6.0),
            (Greys::Coarse, Order::Empty) => (1.6, 6.0),
            (Greys::Fine, Order::Packed | Order::Unknown) => (1.7, 4.5),
            (Greys::Fine, Order::Mixed) => (2.6, 3.5),
            (Greys::Coarse, Order::Mixed) => (1.9, 8.0),
            (Greys::Coarse, _) => (1.33, 10.0),
        };
        let (threat, ratio_max) = match (greys, order) {
            (Greys::Fine, Order::Empty | Order::Homogeneous) => (5.0, 100.0),
            // Now and then an honest package is much heavier than the others.
            (Greys::Fine, Order::Packed | Order::Unknown) => (5.0, 25.0),
            (Greys::Fine, Order::Mixed) => (5.0, 10.0),
            (Greys::Coarse, _) => (3.5, 50.0),
        };
        Self {
            honest: Scores { median, shape },
            threat: Scores {
                median: threat,
                shape: 2.5,
            },
            ratio_max,
        }
    }

    /// How much more common a score is among threats that show than in honest loads.
    fn ratio(self, score: f64) -> f64 {
        // Below the median the ratio would rise again, which only says that the tails are assumed.
        let score = score.clamp(self.honest.median, 100.0);
        (self.threat.density(score) / self.honest.density(score)).min(self.ratio_max)
    }
}

/// Where the anomaly of this rank has a score within this range, such places are the texture of the load, as in tyres, and all scores
/// are reduced in proportion. Beyond the range they are many objects.
const CROWD: (usize, std::ops::RangeInclusive<f64>) = (5, 1.7..=2.6);
/// For a load in 8 bits, where scores are lower, that range begins here.
const CROWD_COARSE: f64 = 1.4;
/// An anomaly is marked if it is this many times as common with a threat: in raw images, and in 8 bits, where ratios are overstated.
const RATIO_MARKED: (f64, f64) = (2.2, 5.0);
/// How much more common a thick block in the evaporator section of a reefer unit is with narcotics. Units differ by maker.
pub(super) const RATIO_PACKETS: f64 = 15.0;
/// Goods are lighter in places for many reasons, so such a score counts for this share.
const LIGHTER: f64 = 0.5;
/// So does the score of what stands free on the floor, as a single package does: no higher than a pallet (millimetres), and with
/// less than this share of its own thickness around it.
const STANDING: f64 = 0.5;
const PALLET_MM: f64 = 200.0;
const FREE: f64 = 0.3;
/// What is at most so many cells high and at least so many long is mostly a step in the surface of the goods, and counts for this share.
const SLIVER: (usize, usize, f64) = (2, 8, 0.5);
/// Steelwork of the chassis reaches this far above an estimated floor, millimetres; what looks like it counts for this share.
const STEELWORK: (f64, f64) = (260.0, 0.5);
/// An object of so many kilograms, in even goods that are so many times as thick, is no fitting and no edge.
const BURIED: (f64, f64) = (4.0, 10.0);
/// What holds more than this share of all mass is the declared load.
const SHARE_MAX: f64 = 0.25;
/// No hidden block of organic matter is thicker than this, g/cm²: a metre of powder.
const ORGANIC_MAX: f64 = 100.0;
/// Less is not dense, g/cm²: 4 cm of steel.
const DENSE_MIN: f64 = 30.0;
/// A shield of nuclear material adds at least this, g/cm²: 3 cm of lead on each side.
const SHIELD_MIN: f64 = 70.0;
/// Honest containers that are declared empty and hold a load, and those with undeclared goods in which it shows.
const LOAD_IN_EMPTY: (f64, f64) = (0.005, 0.8);
/// Relative error of a mass from the fan beam, which magnifies what is nearer to its source.
const FAN_SIGMA: f64 = 0.05;
/// Error of a mass from pallets, dunnage and the floor in view, kilograms.
const FITTINGS_KG: f64 = 300.0;
/// Relative error of a mass from a picture in 8 bits: its grey scale is unknown, and its dark parts have few levels.
const COARSE_SIGMA: f64 = 0.5;

impl Anomaly {
    /// Metal, or a thick block of something lighter, which one energy cannot tell apart.
    pub(super) fn is_dense(&self) -> bool {
        self.contrast >= DENSE_MIN
    }

    fn is_sliver(&self) -> bool {
        self.window.rows.len() <= SLIVER.0 && self.window.columns.len() >= SLIVER.1
    }

    /// In 8 bits a load hides the edge of the floor, so the lowest rows may show twist locks and cross members. What is a cell or
    /// two wide and much higher is an edge, a strap or a post.
    fn is_like_steelwork(&self, study: &Study<'_>) -> bool {
        let [_, _, _, height_mm] = study.scene.bounds_mm(&self.window);
        let (columns, rows) = (self.window.columns.len(), self.window.rows.len());
        let body = study
            .grid
            .body_at(study.scene.bounds_mm(&self.window)[0] / study.grid.cell_mm().0);
        let in_floor =
            body.is_some_and(|body| body.floor == Floor::Estimated) && self.clearance_mm + height_mm <= STEELWORK.0;
        study.scene.greys == Greys::Coarse && (in_floor || (columns <= SLIVER.0 && rows >= 3 * columns))
    }

    fn could_be(&self, family: ThreatFamily, order: Order) -> bool {
        match family {
            // Also goods that were taken out to make room for something lighter.
            ThreatFamily::Narcotics | ThreatFamily::Explosives => self.contrast < ORGANIC_MAX,
            ThreatFamily::Weapons => self.is_dense(),
            ThreatFamily::Nuclear => self.contrast >= SHIELD_MIN || (self.opaque && self.is_dense()),
            // In a container without goods, anything is.
            ThreatFamily::Undeclared => order == Order::Empty,
            ThreatFamily::People | ThreatFamily::Custom(_) => false,
        }
    }

    /// How much more common such an anomaly is among threats that show than in honest loads.
    fn ratio(&self, study: &Study<'_>) -> f64 {
        let goods = study.order != Order::Empty;
        let even = (study.order, study.scene.greys) == (Order::Homogeneous, Greys::Fine);
        let score = match () {
            () if goods && self.share > SHARE_MAX => 0.0,
            () if self.excess_kg < 0.0 => LIGHTER * self.score,
            () if goods && self.clearance_mm < PALLET_MM && self.around < FREE * self.contrast => STANDING * self.score,
            () if goods && self.is_like_steelwork(study) => STEELWORK.1 * self.score,
            () if goods && self.is_sliver() => SLIVER.2 * self.score,
            () if even && self.excess_kg >= BURIED.0 && self.around >= BURIED.1 * self.contrast => {
                self.score.max(self.bare_score)
            }
            () => self.score,
        };
        let crowd = study.outliers.anomalies.get(CROWD.0).map_or(0.0, |other| other.score);
        let least = match study.scene.greys {
            Greys::Coarse if goods => CROWD_COARSE,
            _ => *CROWD.1.start(),
        };
        let crowd = crowd.clamp(least, *CROWD.1.end()) / least;
        Expectation::of(study.order, study.scene.greys).ratio(score / crowd)
    }
}

/// Whether an anomaly stands out far enough to be shown to an officer.
pub(super) fn is_suspect(anomaly: &Anomaly, study: &Study<'_>) -> bool {
    let least = match study.scene.greys {
        Greys::Fine => RATIO_MARKED.0,
        Greys::Coarse => RATIO_MARKED.1,
    };
    anomaly.ratio(study) >= least
}

/// Share of the threats of a family that show in an image of the whole load.
fn shown(family: ThreatFamily, order: Order) -> f64 {
    match (family, order) {
        // Only a shield shows.
        (ThreatFamily::Nuclear, _) => 0.4,
        (_, Order::Empty | Order::Homogeneous) => 0.8,
        (_, Order::Packed | Order::Unknown) => 0.7,
        (_, Order::Mixed) => 0.5,
    }
}

/// Natural-log likelihood ratio for a family; none if the image says nothing about it.
pub(super) fn by_rules(family: ThreatFamily, study: &Study<'_>) -> Option<f64> {
    // With so little that got through, what is left to compare is edges.
    let searched = study.load.dark_share <= DARK_MAX;
    match family {
        ThreatFamily::Undeclared => match &study.contents {
            Some(contents) if contents.is_load() => Some((LOAD_IN_EMPTY.1 / LOAD_IN_EMPTY.0).ln()),
            Some(_) => searched.then(|| by_anomalies(family, study)),
            None => study.mass.as_ref().map(|mass| mass.log_ratio),
        },
        // From above a body is not told from the goods around it.
        ThreatFamily::People => (searched && study.scene.view == View::Side).then(|| {
            let found = !study.outliers.silhouettes.is_empty();
            body::log_ratio(found, study.order, study.seen())
        }),
        ThreatFamily::Narcotics if study.machinery.as_ref().is_some_and(|unit| unit.packets().is_some()) => {
            Some(by_anomalies(family, study).max(RATIO_PACKETS.ln()))
        }
        _ => searched.then(|| by_anomalies(family, study)),
    }
}

fn by_anomalies(family: ThreatFamily, study: &Study<'_>) -> f64 {
    by_anomalies_among(study.outliers.anomalies.iter(), family, study)
}

/// Natural-log likelihood ratio for a family, if the image had only these anomalies.
pub(super) fn by_anomalies_among<'a>(
    anomalies: impl Iterator<Item = &'a Anomaly>,
    family: ThreatFamily,
    study: &Study<'_>,
) -> f64 {
    let fitting = anomalies.filter(|anomaly| anomaly.could_be(family, study.order));
    let ratio = fitting.map(|anomaly| anomaly.ratio(study)).fold(0.0, f64::max);
    // What stands out stands out however little was seen; what does not may lie elsewhere.
    let shown = shown(family, study.order) * if ratio < 1.0 { study.seen() } else { 1.0 };
    (1.0 - shown + shown * ratio).ln()
}

/// What the mass of the load is compared with, and what came of it.
pub(super) struct Mass {
    /// Declared mass of the part that was seen, kilograms.
    pub(super) declared_kg: f64,
    /// How much more is there, kilograms; negative for less.
    pub(super) excess_kg: f64,
    pub(super) sigma_kg: f64,
    /// Natural-log likelihood ratio for undeclared goods.
    pub(super) log_ratio: f64,
}

impl Mass {
    /// Compares the mass of the load with the declared one. Goods lie unevenly, so the declared mass of a part of the container
    /// is uncertain by half of what was not seen. Where the beam did not get through, there may be as much more as fits in.
    pub(super) fn of(load: &Load, greys: Greys, declared_kg: f64) -> Self {
        let part_kg = declared_kg * load.coverage;
        let relative = match greys {
            Greys::Fine => FAN_SIGMA.hypot(load.dark_share),
            Greys::Coarse => COARSE_SIGMA,
        };
        let sigma_kg = (load.sigma_kg)
            .hypot(0.5 * (1.0 - load.coverage) * part_kg)
            .hypot(relative * part_kg.max(load.goods_kg))
            .hypot(FITTINGS_KG);
        let measured = load.goods_kg - part_kg;
        // What is missing may be where the beam did not get through.
        let excess_kg = if measured < 0.0 {
            (measured + load.hidden_kg_max).min(0.0)
        } else {
            measured
        };
        Self {
            declared_kg: part_kg,
            excess_kg,
            sigma_kg,
            log_ratio: weighbridge::log_likelihood_ratio(excess_kg, part_kg, sigma_kg),
        }
    }

    /// Whether the difference is beyond both the error and the usual tolerance of 5 %.
    pub(super) fn differs(&self) -> bool {
        self.excess_kg.abs() > (3.0 * self.sigma_kg).max(0.05 * self.declared_kg)
    }
}
