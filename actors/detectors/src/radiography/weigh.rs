//! Rule-based scoring: converts anomalies and the measured mass into weights of evidence, given the declaration.
//!
//! # Anomalies
//! The top anomaly score of a compliant load and the score of a visible threat are both modelled as log-logistic
//! (heavy-tailed). The weight is the ratio of their densities. Scores are already relative to the load's own clutter,
//! so the declared goods have little effect. Some threats are never visible, and others lie where the beam did not
//! reach, so a clean image is only weak evidence.
//!
//! For raw images, the distributions match the simulated port. 8-bit images hide most of a dense load and show the rest
//! faintly, so their rules are tuned to hold more: about one compliant load in seven. Their weights therefore overstate
//! the likelihood ratio in the simulated port.
//!
//! # Mass
//! The mass check uses the weighbridge's hypotheses, since both measure the same quantity. Only the measurement error
//! differs.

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
    /// Higher values give a narrower distribution.
    shape: f64,
}

impl Scores {
    /// Density over the logarithm of the score.
    fn density(self, score: f64) -> f64 {
        let odds = (score / self.median).powf(self.shape);
        self.shape * odds / (1.0 + odds).powi(2)
    }
}

/// The expected score distributions for one image.
#[derive(Clone, Copy)]
struct Expectation {
    /// Top score of a compliant load.
    honest: Scores,
    /// Score of a visible threat.
    threat: Scores,
    /// Cap on the likelihood ratio, because the modelled tails are unreliable.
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
            // A compliant package is occasionally much heavier than the others.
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

    /// Returns the likelihood ratio of a score: visible threat versus compliant load.
    fn ratio(self, score: f64) -> f64 {
        // Below the median the ratio would rise again, an artefact of the assumed tails.
        let score = score.clamp(self.honest.median, 100.0);
        (self.threat.density(score) / self.honest.density(score)).min(self.ratio_max)
    }
}

/// (Rank, score range). If the anomaly at this rank scores within the range, the anomalies are the load's texture (such
/// as tyres) and all scores are scaled down in proportion. Higher scores indicate many real objects and cause no
/// further reduction.
const CROWD: (usize, std::ops::RangeInclusive<f64>) = (5, 1.7..=2.6);
/// Start of the `CLUTTER` range for a load in an 8-bit image, where scores are lower.
const CROWD_COARSE: f64 = 1.4;
/// Minimum likelihood ratio for marking an anomaly in (raw, 8-bit) images. Ratios are overstated in the latter.
const RATIO_MARKED: (f64, f64) = (2.2, 5.0);
/// Likelihood ratio for narcotics given a thick block in a reefer unit's evaporator section. Units vary by
/// manufacturer.
pub(super) const RATIO_PACKETS: f64 = 15.0;
/// Score discount for a region that is lighter than the goods, which has many benign causes.
const LIGHTER: f64 = 0.5;
/// Score discount for a free-standing object such as a single package: less than `PALLET_MM` above the floor, with
/// surroundings thinner than `FREE_STANDING_MAX_BACKGROUND` times its own thickness.
const STANDING: f64 = 0.5;
const PALLET_MM: f64 = 200.0;
const FREE: f64 = 0.3;
/// (Maximum rows, minimum columns, score discount) for a long thin anomaly, which is usually a step in the surface of
/// the goods.
const SLIVER: (usize, usize, f64) = (2, 8, 0.5);
/// Height that chassis steelwork can reach above an estimated floor in millimetres, and the score discount for
/// anomalies that resemble it.
const STEELWORK: (f64, f64) = (260.0, 0.5);
/// Minimum mass in kilograms and minimum goods-to-object thickness ratio at which an object in uniform goods cannot be
/// a fitting or an edge.
const BURIED: (f64, f64) = (4.0, 10.0);
/// An anomaly with a larger share of the total mass is taken to be the declared load.
const SHARE_MAX: f64 = 0.25;
/// Maximum areal mass of a hidden organic block, in g/cm² (one metre of powder).
const ORGANIC_MAX: f64 = 100.0;
/// Minimum areal mass of a dense object, in g/cm² (4 cm of steel).
const DENSE_MIN: f64 = 30.0;
/// Minimum areal mass of shielding around nuclear material, in g/cm² (3 cm of lead on each side).
const SHIELD_MIN: f64 = 70.0;
/// Probability of seeing a load in a container declared empty: (if compliant, if it holds undeclared goods).
const LOAD_IN_EMPTY: (f64, f64) = (0.005, 0.8);
/// Relative mass error due to the fan beam, which magnifies objects closer to the source.
const FAN_SIGMA: f64 = 0.05;
/// Mass error due to pallets, dunnage and the visible floor.
const FITTINGS_KG: f64 = 300.0;
/// Relative mass error of an 8-bit image, whose grey scale is unknown and has few levels in dark areas.
const COARSE_SIGMA: f64 = 0.5;

impl Anomaly {
    /// Returns whether the anomaly is metal or a thick block of lighter material. A single energy cannot distinguish
    /// them.
    pub(super) fn is_dense(&self) -> bool {
        self.contrast >= DENSE_MIN
    }

    fn is_sliver(&self) -> bool {
        self.window.rows.len() <= SLIVER.0 && self.window.columns.len() >= SLIVER.1
    }

    /// Returns whether the anomaly resembles steelwork in an 8-bit image. There, a load hides the floor edge, so the
    /// lowest rows may show twist locks and cross members. A tall anomaly one or two cells wide is an edge, a strap or
    /// a post.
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
            // Includes negative contrast, where goods were removed to make room for something lighter.
            ThreatFamily::Narcotics | ThreatFamily::Explosives => self.contrast < ORGANIC_MAX,
            ThreatFamily::Weapons => self.is_dense(),
            ThreatFamily::Nuclear => self.contrast >= SHIELD_MIN || (self.opaque && self.is_dense()),
            // In a container declared empty, any object is undeclared.
            ThreatFamily::Undeclared => order == Order::Empty,
            ThreatFamily::People | ThreatFamily::Custom(_) => false,
        }
    }

    /// Returns the anomaly's likelihood ratio: visible threat versus compliant load.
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

/// Returns whether an anomaly is strong enough to show to an officer.
pub(super) fn is_suspect(anomaly: &Anomaly, study: &Study<'_>) -> bool {
    let least = match study.scene.greys {
        Greys::Fine => RATIO_MARKED.0,
        Greys::Coarse => RATIO_MARKED.1,
    };
    anomaly.ratio(study) >= least
}

/// Returns the share of a family's threats that are visible in an image of the whole load.
fn shown(family: ThreatFamily, order: Order) -> f64 {
    match (family, order) {
        // Only the shielding is visible.
        (ThreatFamily::Nuclear, _) => 0.4,
        (_, Order::Empty | Order::Homogeneous) => 0.8,
        (_, Order::Packed | Order::Unknown) => 0.7,
        (_, Order::Mixed) => 0.5,
    }
}

/// Returns the natural-log likelihood ratio for a family, or `None` if the image gives no evidence on it.
pub(super) fn by_rules(family: ThreatFamily, study: &Study<'_>) -> Option<f64> {
    // If too much of the load is opaque, only edges remain to compare.
    let searched = study.load.dark_share <= DARK_MAX;
    match family {
        ThreatFamily::Undeclared => match &study.contents {
            Some(contents) if contents.is_load() => Some((LOAD_IN_EMPTY.1 / LOAD_IN_EMPTY.0).ln()),
            Some(_) => searched.then(|| by_anomalies(family, study)),
            None => study.mass.as_ref().map(|mass| mass.log_ratio),
        },
        // In the top view, a person is indistinguishable from the surrounding goods.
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

/// Returns the natural-log likelihood ratio for a family, considering only the given anomalies.
pub(super) fn by_anomalies_among<'a>(
    anomalies: impl Iterator<Item = &'a Anomaly>,
    family: ThreatFamily,
    study: &Study<'_>,
) -> f64 {
    let fitting = anomalies.filter(|anomaly| anomaly.could_be(family, study.order));
    let ratio = fitting.map(|anomaly| anomaly.ratio(study)).fold(0.0, f64::max);
    // Partial coverage weakens only negative evidence, because a threat may lie in the unseen part.
    let shown = shown(family, study.order) * if ratio < 1.0 { study.seen() } else { 1.0 };
    (1.0 - shown + shown * ratio).ln()
}

/// The result of comparing the measured mass of the load with the declared mass.
pub(super) struct Mass {
    /// Declared mass of the scanned part.
    pub(super) declared_kg: f64,
    /// Measured minus declared mass.
    pub(super) excess_kg: f64,
    pub(super) sigma_kg: f64,
    /// Natural-log likelihood ratio for undeclared goods.
    pub(super) log_ratio: f64,
}

impl Mass {
    /// Compares the load's mass with the declared mass. Goods are unevenly distributed, so the declared mass of a
    /// partial scan has a relative error of half the unscanned fraction. Opaque regions may hide as much mass as fits
    /// in them.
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
        // A shortfall may be hidden in opaque regions.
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

    /// Returns whether the difference exceeds both three standard errors and the usual 5 % tolerance.
    pub(super) fn differs(&self) -> bool {
        self.excess_kg.abs() > (3.0 * self.sigma_kg).max(0.05 * self.declared_kg)
    }
}
