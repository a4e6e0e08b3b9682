//! Rule-based scoring: converts anomalies and the measured mass into weights of evidence, given the declaration.
//!
//! # Anomalies
//! The top anomaly score of a compliant load and the score of a visible threat are both modelled as log-logistic
//! (heavy-tailed). The weight is the ratio of their densities. Scores are already relative to the load's own clutter
//! (its normal variation), so the declared goods have little effect. Some threats are never visible, and others lie
//! where the beam did not reach, so a clean image is only weak evidence.
//!
//! For raw images, the distributions match the simulated port. 8-bit images hide most of a dense load and show the rest
//! faintly, so their rules are tuned to hold more containers for inspection: about one compliant load in seven. Their
//! weights therefore overstate the likelihood ratio in the simulated port.
//!
//! # Mass
//! The mass check uses the weighbridge's hypotheses, since both measure the same quantity. Only the measurement error
//! differs.

use portcullis_domain::evidence::ThreatFamily;

use super::anomaly::Anomaly;
use super::anomaly::greys::GreyDepth;
use super::assess::analysis::ImageAnalysis;
use super::goods::Packing;
use super::load::Load;
use super::locate::FloorSource;
use super::{MAX_USABLE_DARK_FRACTION, View, silhouette};
use crate::weighbridge;

/// A log-logistic distribution of scores.
#[derive(Clone, Copy)]
struct LogLogistic {
    median: f64,
    /// Higher values give a narrower distribution.
    shape: f64,
}

impl LogLogistic {
    /// Density over the logarithm of the score.
    fn density(self, score: f64) -> f64 {
        let odds = (score / self.median).powf(self.shape);
        self.shape * odds / (1.0 + odds).powi(2)
    }
}

/// The expected score distributions for one image.
#[derive(Clone, Copy)]
struct ScoreModel {
    /// Top score of a compliant load.
    compliant: LogLogistic,
    /// Score of a visible threat.
    threat: LogLogistic,
    /// Cap on the likelihood ratio, because the modelled tails are unreliable.
    ratio_max: f64,
}

impl ScoreModel {
    fn new(packing: Packing, grey_depth: GreyDepth) -> Self {
        let (median, shape) = match (grey_depth, packing) {
            (GreyDepth::Fine, Packing::Empty | Packing::Homogeneous) => (1.3, 6.0),
            (GreyDepth::Coarse, Packing::Empty) => (1.6, 6.0),
            (GreyDepth::Fine, Packing::Packed | Packing::Unknown) => (1.7, 4.5),
            (GreyDepth::Fine, Packing::Mixed) => (2.6, 3.5),
            (GreyDepth::Coarse, Packing::Mixed) => (1.9, 8.0),
            (GreyDepth::Coarse, _) => (1.33, 10.0),
        };
        let (threat_median, ratio_max) = match (grey_depth, packing) {
            (GreyDepth::Fine, Packing::Empty | Packing::Homogeneous) => (5.0, 100.0),
            // A compliant package is occasionally much heavier than the others.
            (GreyDepth::Fine, Packing::Packed | Packing::Unknown) => (5.0, 25.0),
            (GreyDepth::Fine, Packing::Mixed) => (5.0, 10.0),
            (GreyDepth::Coarse, _) => (3.5, 50.0),
        };
        Self {
            compliant: LogLogistic { median, shape },
            threat: LogLogistic {
                median: threat_median,
                shape: 2.5,
            },
            ratio_max,
        }
    }

    /// Returns the likelihood ratio of a score: visible threat versus compliant load.
    fn likelihood_ratio(self, score: f64) -> f64 {
        // Below the median the ratio would rise again, an artefact of the assumed tails.
        let score = score.clamp(self.compliant.median, 100.0);
        (self.threat.density(score) / self.compliant.density(score)).min(self.ratio_max)
    }
}

/// The index, in order of descending score, of the anomaly that measures clutter. If even this anomaly scores highly,
/// the anomalies are probably just the texture of the load, such as tyres.
const CLUTTER_ANOMALY_INDEX: usize = 5;
/// If the anomaly at `CLUTTER_ANOMALY_INDEX` exceeds the start of this range by some factor, all scores are divided by
/// that factor. A score beyond the end of the range indicates many real objects and causes no further reduction.
const CLUTTER_SCORE_RANGE: std::ops::RangeInclusive<f64> = 1.7..=2.6;
/// Replaces the start of `CLUTTER_SCORE_RANGE` for a load in an 8-bit image, where scores are lower.
const CLUTTER_START_8_BIT: f64 = 1.4;
/// Minimum likelihood ratio for highlighting an anomaly in a raw image.
const MIN_RATIO_TO_MARK_RAW: f64 = 2.2;
/// Minimum likelihood ratio for highlighting an anomaly in an 8-bit image, where ratios are overstated.
const MIN_RATIO_TO_MARK_8_BIT: f64 = 5.0;
/// Likelihood ratio for narcotics given a thick block in a reefer unit's evaporator section. The ratio is moderate
/// because units vary by manufacturer.
pub(super) const REEFER_PACKETS_RATIO: f64 = 15.0;
/// Score discount for a region that is lighter than the goods, which has many benign causes.
const LIGHT_REGION_FACTOR: f64 = 0.5;
/// Score discount for a free-standing object, such as a single package.
const FREE_STANDING_FACTOR: f64 = 0.5;
/// A free-standing object starts less than this far above the floor, which allows for a pallet.
const PALLET_MM: f64 = 200.0;
/// The surroundings of a free-standing object are thinner than this fraction of its own thickness.
const FREE_STANDING_MAX_BACKGROUND: f64 = 0.3;
/// The maximum thickness of a sliver: a long, thin anomaly, which is usually a step in the surface of the goods.
const SLIVER_MAX_THICKNESS_CELLS: usize = 2;
/// The minimum length of a sliver.
const SLIVER_MIN_COLUMNS: usize = 8;
/// Score discount for a sliver.
const SLIVER_FACTOR: f64 = 0.5;
/// If the floor's position is only estimated, the steelwork of the chassis can appear up to this far above it.
const STEELWORK_MAX_HEIGHT_MM: f64 = 260.0;
/// Score discount for an anomaly that resembles steelwork.
const STEELWORK_FACTOR: f64 = 0.5;
/// The minimum mass of an object that counts as buried in uniform goods. Such an object cannot be a container fitting
/// or an edge of the goods, so its score need not allow for them.
const BURIED_OBJECT_MIN_KG: f64 = 4.0;
/// The goods around a buried object are at least this many times as thick as the object.
const BURIED_OBJECT_MIN_BACKGROUND: f64 = 10.0;
/// An anomaly with a larger share of the total mass is taken to be the declared load.
const MASS_SHARE_MAX: f64 = 0.25;
/// Maximum areal mass of a hidden organic block, in g/cm² (one metre of powder).
const MAX_ORGANIC_CONTRAST: f64 = 100.0;
/// Minimum areal mass of a dense object, in g/cm² (4 cm of steel).
const MIN_DENSE_CONTRAST: f64 = 30.0;
/// Minimum areal mass of shielding around nuclear material, in g/cm² (3 cm of lead on each side).
const MIN_SHIELD_CONTRAST: f64 = 70.0;
/// Probability of seeing a load in a container that is correctly declared empty.
const LOAD_FALSE_POSITIVE_RATE: f64 = 0.005;
/// Probability of seeing a load in a container that is declared empty but holds undeclared goods.
const LOAD_DETECTION_RATE: f64 = 0.8;
/// Relative mass error due to the fan beam, which magnifies objects closer to the source.
const FAN_BEAM_SIGMA: f64 = 0.05;
/// Mass error due to pallets, dunnage and the visible floor.
const FITTINGS_KG: f64 = 300.0;
/// Relative mass error of an 8-bit image, whose grey scale is unknown and has few levels in dark areas.
const COARSE_SIGMA: f64 = 0.5;

impl Anomaly {
    /// Returns whether the anomaly is metal or a thick block of lighter material. An image taken at a single beam
    /// energy cannot distinguish them.
    pub(super) fn is_dense(&self) -> bool {
        self.contrast >= MIN_DENSE_CONTRAST
    }

    fn is_sliver(&self) -> bool {
        self.window.rows.len() <= SLIVER_MAX_THICKNESS_CELLS && self.window.columns.len() >= SLIVER_MIN_COLUMNS
    }

    /// Returns whether the anomaly resembles steelwork in an 8-bit image. In such images, a load hides the floor edge,
    /// so the lowest rows may show twist locks and cross members. A tall anomaly one or two cells wide is an edge, a
    /// strap or a post.
    fn resembles_steelwork(&self, analysis: &ImageAnalysis<'_>) -> bool {
        let [_, _, _, height_mm] = analysis.scene.bounds_mm(&self.window);
        let (columns, rows) = (self.window.columns.len(), self.window.rows.len());
        let body = analysis
            .grid
            .body_at(analysis.scene.bounds_mm(&self.window)[0] / analysis.grid.cell_mm().0);
        let in_floor = body.is_some_and(|body| body.floor_source == FloorSource::Estimated)
            && self.clearance_mm + height_mm <= STEELWORK_MAX_HEIGHT_MM;
        analysis.scene.grey_depth == GreyDepth::Coarse
            && (in_floor || (columns <= SLIVER_MAX_THICKNESS_CELLS && rows >= 3 * columns))
    }

    fn could_be(&self, family: ThreatFamily, packing: Packing) -> bool {
        match family {
            // Includes negative contrast, where goods were removed to make room for something lighter.
            ThreatFamily::Narcotics | ThreatFamily::Explosives => self.contrast < MAX_ORGANIC_CONTRAST,
            ThreatFamily::Weapons => self.is_dense(),
            ThreatFamily::Nuclear => self.contrast >= MIN_SHIELD_CONTRAST || (self.opaque && self.is_dense()),
            // In a container declared empty, any object is undeclared.
            ThreatFamily::Undeclared => packing == Packing::Empty,
            ThreatFamily::People | ThreatFamily::Custom(_) => false,
        }
    }

    /// Returns the anomaly's likelihood ratio: visible threat versus compliant load.
    fn likelihood_ratio(&self, analysis: &ImageAnalysis<'_>) -> f64 {
        let has_goods = analysis.packing != Packing::Empty;
        let uniform = (analysis.packing, analysis.scene.grey_depth) == (Packing::Homogeneous, GreyDepth::Fine);
        let score = match () {
            () if has_goods && self.mass_fraction > MASS_SHARE_MAX => 0.0,
            () if self.excess_kg < 0.0 => LIGHT_REGION_FACTOR * self.score,
            () if has_goods
                && self.clearance_mm < PALLET_MM
                && self.background < FREE_STANDING_MAX_BACKGROUND * self.contrast =>
            {
                FREE_STANDING_FACTOR * self.score
            }
            () if has_goods && self.resembles_steelwork(analysis) => STEELWORK_FACTOR * self.score,
            () if has_goods && self.is_sliver() => SLIVER_FACTOR * self.score,
            () if uniform
                && self.excess_kg >= BURIED_OBJECT_MIN_KG
                && self.background >= BURIED_OBJECT_MIN_BACKGROUND * self.contrast =>
            {
                self.score.max(self.raw_score)
            }
            () => self.score,
        };
        let clutter_score = analysis
            .search_results
            .anomalies
            .get(CLUTTER_ANOMALY_INDEX)
            .map_or(0.0, |other| other.score);
        let clutter_start = match analysis.scene.grey_depth {
            GreyDepth::Coarse if has_goods => CLUTTER_START_8_BIT,
            _ => *CLUTTER_SCORE_RANGE.start(),
        };
        let clutter_factor = clutter_score.clamp(clutter_start, *CLUTTER_SCORE_RANGE.end()) / clutter_start;
        ScoreModel::new(analysis.packing, analysis.scene.grey_depth).likelihood_ratio(score / clutter_factor)
    }
}

/// Returns whether an anomaly is strong enough to show to an officer.
pub(super) fn is_suspect(anomaly: &Anomaly, analysis: &ImageAnalysis<'_>) -> bool {
    let threshold = match analysis.scene.grey_depth {
        GreyDepth::Fine => MIN_RATIO_TO_MARK_RAW,
        GreyDepth::Coarse => MIN_RATIO_TO_MARK_8_BIT,
    };
    anomaly.likelihood_ratio(analysis) >= threshold
}

/// Returns the share of a family's threats that are visible in an image of the whole load.
fn threat_visibility(family: ThreatFamily, packing: Packing) -> f64 {
    match (family, packing) {
        // Only the shielding is visible.
        (ThreatFamily::Nuclear, _) => 0.4,
        (_, Packing::Empty | Packing::Homogeneous) => 0.8,
        (_, Packing::Packed | Packing::Unknown) => 0.7,
        (_, Packing::Mixed) => 0.5,
    }
}

/// Returns the natural-log likelihood ratio for a family, or `None` if the image gives no evidence on it.
pub(super) fn family_log_ratio(family: ThreatFamily, analysis: &ImageAnalysis<'_>) -> Option<f64> {
    // If too much of the load is opaque, only edges remain to compare.
    let searchable = analysis.load.dark_fraction <= MAX_USABLE_DARK_FRACTION;
    match family {
        ThreatFamily::Undeclared => match &analysis.contents {
            Some(contents) if contents.is_load() => Some((LOAD_DETECTION_RATE / LOAD_FALSE_POSITIVE_RATE).ln()),
            Some(_) => searchable.then(|| anomaly_log_ratio(family, analysis)),
            None => analysis.mass_comparison.as_ref().map(|mass| mass.log_ratio),
        },
        // In the top view, a person is indistinguishable from the surrounding goods.
        ThreatFamily::People => (searchable && analysis.scene.view == View::Side).then(|| {
            let found = !analysis.search_results.silhouettes.is_empty();
            silhouette::log_ratio(found, analysis.packing, analysis.visible_fraction())
        }),
        ThreatFamily::Narcotics
            if analysis
                .machinery
                .as_ref()
                .is_some_and(|unit| unit.suspected_packets().is_some()) =>
        {
            Some(anomaly_log_ratio(family, analysis).max(REEFER_PACKETS_RATIO.ln()))
        }
        _ => searchable.then(|| anomaly_log_ratio(family, analysis)),
    }
}

fn anomaly_log_ratio(family: ThreatFamily, analysis: &ImageAnalysis<'_>) -> f64 {
    log_ratio_for_anomalies(analysis.search_results.anomalies.iter(), family, analysis)
}

/// Returns the natural-log likelihood ratio for a family, considering only the given anomalies.
pub(super) fn log_ratio_for_anomalies<'a>(
    anomalies: impl Iterator<Item = &'a Anomaly>,
    family: ThreatFamily,
    analysis: &ImageAnalysis<'_>,
) -> f64 {
    let relevant = anomalies.filter(|anomaly| anomaly.could_be(family, analysis.packing));
    let ratio = relevant
        .map(|anomaly| anomaly.likelihood_ratio(analysis))
        .fold(0.0, f64::max);
    // If only part of the load is visible, finding nothing is weaker evidence, because a threat may lie in the unseen
    // part. Evidence for a threat keeps its full weight.
    let visibility =
        threat_visibility(family, analysis.packing) * if ratio < 1.0 { analysis.visible_fraction() } else { 1.0 };
    (1.0 - visibility + visibility * ratio).ln()
}

/// The result of comparing the measured mass of the load with the declared mass.
pub(super) struct MassComparison {
    /// Declared mass of the scanned part.
    pub(super) declared_kg: f64,
    /// Measured minus declared mass.
    pub(super) excess_kg: f64,
    pub(super) sigma_kg: f64,
    /// Natural-log likelihood ratio for undeclared goods.
    pub(super) log_ratio: f64,
}

impl MassComparison {
    /// Compares the load's mass with the declared mass. For a partial scan, the declared mass is reduced in proportion.
    /// Goods are unevenly distributed, so the reduced mass has a relative error of half the unscanned fraction. Opaque
    /// regions may hide as much mass as fits in them.
    pub(super) fn new(load: &Load, grey_depth: GreyDepth, declared_kg: f64) -> Self {
        let declared_scanned_kg = declared_kg * load.coverage;
        let relative_sigma = match grey_depth {
            GreyDepth::Fine => FAN_BEAM_SIGMA.hypot(load.dark_fraction),
            GreyDepth::Coarse => COARSE_SIGMA,
        };
        let sigma_kg = (load.sigma_kg)
            .hypot(0.5 * (1.0 - load.coverage) * declared_scanned_kg)
            .hypot(relative_sigma * declared_scanned_kg.max(load.goods_kg))
            .hypot(FITTINGS_KG);
        let difference_kg = load.goods_kg - declared_scanned_kg;
        // A shortfall may be hidden in opaque regions.
        let excess_kg = if difference_kg < 0.0 {
            (difference_kg + load.hidden_kg_max).min(0.0)
        } else {
            difference_kg
        };
        Self {
            declared_kg: declared_scanned_kg,
            excess_kg,
            sigma_kg,
            log_ratio: weighbridge::log_likelihood_ratio(excess_kg, declared_scanned_kg, sigma_kg),
        }
    }

    /// Returns whether the difference exceeds both three standard errors and the usual 5 % tolerance.
    pub(super) fn is_significant(&self) -> bool {
        self.excess_kg.abs() > (3.0 * self.sigma_kg).max(0.05 * self.declared_kg)
    }
}
