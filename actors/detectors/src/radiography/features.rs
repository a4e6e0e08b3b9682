//! Feature extraction: the inputs that a trained model receives for an X-ray image.

use super::anomaly::greys::Greys;
use super::anomaly::search::{SIZES_MM, Sign};
use super::anomaly::{Anomaly, Outliers};
use super::appearance::Appearance;
use super::assess::study::Study;
use super::goods::{self, Order};

/// Inner width of a container, in centimetres: the beam's path length through the goods.
const WIDTH_CM: f64 = 235.0;
/// The minimum score of a counted anomaly.
const COUNTED_SCORE_MIN: f64 = 1.8;

/// The number of features from [`anomaly_features`].
const ANOMALY_FEATURES: usize = 3 * SIZES_MM.len() + 12;
/// The exclusive end index of each feature group.
const THICKER: usize = ANOMALY_FEATURES + SIZES_MM.len();
const THINNER: usize = THICKER + ANOMALY_FEATURES;
const BODIES: usize = THINNER + 4;
const LOAD: usize = BODIES + 7;
const DARK: usize = LOAD + 1;
const MACHINERY: usize = DARK + 2;
const MASS: usize = MACHINERY + 2;
/// The number of features that do not depend on per-chapter statistics. The last is the declared packing.
pub(super) const IMAGE_FEATURES: usize = MASS + 1;
/// The number of load statistics (traits) that are compared with typical values for the declared chapter.
pub const TRAITS: usize = 4;
/// Marks a missing feature. It is below all values, so that trees give it a branch of its own.
pub(super) const UNKNOWN: i32 = i32::MIN;
/// See [`Condition`].
pub(super) const CONDITIONS: usize = Condition::ALL.len();

/// A group of features, for explanations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    /// An anomaly that is denser than the goods.
    Thicker,
    /// An anomaly that is less dense than the goods.
    Thinner,
    /// The amount and distribution of the load.
    Load,
    /// Areas that the beam does not penetrate.
    Dark,
    /// Human silhouettes.
    Bodies,
    /// Blocks in the reefer unit.
    Machinery,
    /// Measured versus declared mass.
    Mass,
    /// The load's appearance versus that of the declared goods.
    Kind,
}

impl Subject {
    pub(super) const ALL: [Self; 8] = [
        Self::Thicker,
        Self::Thinner,
        Self::Load,
        Self::Dark,
        Self::Bodies,
        Self::Machinery,
        Self::Mass,
        Self::Kind,
    ];

    pub(super) fn words(self) -> &'static str {
        match self {
            Self::Thicker => "dense anomaly",
            Self::Thinner => "low-density anomaly",
            Self::Load => "load distribution",
            Self::Dark => "dark areas",
            Self::Bodies => "human shapes",
            Self::Machinery => "reefer unit",
            Self::Mass => "cargo mass",
            Self::Kind => "mismatch with declared goods",
        }
    }

    /// The group of the feature at an index.
    pub(super) fn of(feature: usize) -> Self {
        match feature {
            0..THICKER => Self::Thicker,
            THICKER..THINNER => Self::Thinner,
            THINNER..BODIES => Self::Bodies,
            BODIES..LOAD => Self::Load,
            LOAD..DARK => Self::Dark,
            DARK..MACHINERY => Self::Machinery,
            MACHINERY..MASS => Self::Mass,
            _ => Self::Kind,
        }
    }
}

/// An image property that must be within the training range for a model to score the image.
#[derive(Debug, Clone, Copy)]
pub(super) enum Condition {
    Depth,
    Pitch,
    Thickness,
    Dark,
    Misfit,
}

impl Condition {
    pub(super) const ALL: [Self; 5] = [Self::Depth, Self::Pitch, Self::Thickness, Self::Dark, Self::Misfit];

    /// Returns the condition's name, its unit and its tolerance beyond the training range.
    pub(super) fn describe(self) -> (&'static str, &'static str, f64) {
        match self {
            Self::Depth => ("grey depth", "bits", 0.0),
            Self::Pitch => ("pixel size", "mm", 1.0),
            Self::Thickness => ("load thickness", "g/cm2", 10.0),
            Self::Dark => ("unpenetrated area", "%", 2.0),
            Self::Misfit => ("load irregularity", "g/cm2", 1.0),
        }
    }

    fn of(self, study: &Study<'_>) -> f64 {
        match self {
            Self::Depth if study.scene.greys == Greys::Coarse => 8.0,
            Self::Depth => 16.0,
            Self::Pitch => study.grid.raster().column_mm(),
            Self::Thickness => study.load.typical,
            Self::Dark => 100.0 * study.load.dark_share,
            Self::Misfit => study.outliers.misfit,
        }
    }
}

/// The feature vector of an image of a whole load.
#[derive(Debug, Clone, PartialEq)]
pub struct Look {
    /// The features of the image alone, in thousandths.
    pub(super) own: [i32; IMAGE_FEATURES],
    /// In thousandths, indexed by [`Condition`].
    pub(super) conditions: [i32; CONDITIONS],
    /// The load's log density, log thickness variation, log height variation and fill fraction. `None` unless goods and
    /// their mass are declared.
    pub traits: Option<[f64; TRAITS]>,
    /// Declared chapters of the Harmonised System with their shares of the mass, which add up to 1.
    pub chapters: Vec<(u8, f64)>,
}

impl Look {
    pub(super) fn of(study: &Study<'_>) -> Self {
        let Study { outliers, mass, .. } = study;
        let seen = Appearance::of(&study.scene);
        let largest = outliers.silhouettes.first();
        let mut known = anomaly_features(outliers, Sign::Denser);
        known.extend(outliers.windows.faint.map(f64::from));
        known.extend(anomaly_features(outliers, Sign::Lighter));
        known.extend([
            outliers.silhouettes.len() as f64,
            largest.map_or(0.0, |one| one.kg),
            largest.map_or(0.0, |one| f64::from(one.areal)),
            outliers.hollow_cm2 / 10_000.0,
            study.load.typical,
            seen.filled,
            seen.uneven,
            seen.ragged,
            seen.area_cm2 / 10_000.0,
            outliers.misfit,
            f64::from(study.load.machinery.is_some()),
            study.load.dark_share,
        ]);
        let unit = study.machinery.as_ref();
        let optional = [
            unit.map(|unit| f64::from(unit.evaporator.areal)),
            unit.map(|unit| f64::from(unit.compressor.areal)),
            mass.as_ref().map(|mass| mass.log_ratio),
            mass.as_ref().map(|mass| mass.excess_kg / mass.sigma_kg),
            (study.order != Order::Unknown).then_some(f64::from(study.order as u8)),
        ];
        let mut own = [UNKNOWN; IMAGE_FEATURES];
        for (slot, feature) in own.iter_mut().zip(known.into_iter().map(Some).chain(optional)) {
            *slot = feature.map_or(UNKNOWN, thousandths);
        }
        Self {
            own,
            conditions: Condition::ALL.map(|condition| thousandths(condition.of(study))),
            traits: mass.as_ref().filter(|_| seen.area_cm2 > 0.0).map(|mass| {
                let density = mass.declared_kg * 1_000.0 / (seen.area_cm2 * WIDTH_CM);
                [
                    libm::log(density.max(0.001)),
                    libm::log(0.01 + seen.uneven),
                    libm::log(0.02 + seen.ragged),
                    seen.filled,
                ]
            }),
            chapters: goods::chapters(study.manifest),
        }
    }

    /// Returns whether the image is an 8-bit export for display, with an unknown grey scale.
    pub fn is_coarse(&self) -> bool {
        self.conditions[Condition::Depth as usize] <= thousandths(8.0)
    }

    /// Removes the features that need a declared mass, to augment training data.
    #[must_use]
    pub fn without_mass(mut self) -> Self {
        self.own[MACHINERY..MASS].fill(UNKNOWN);
        self.traits = None;
        self
    }

    /// Removes the features that need commodity codes, to augment training data.
    #[must_use]
    pub fn without_codes(mut self) -> Self {
        if !self.chapters.is_empty() {
            self.own[MASS] = UNKNOWN;
            self.chapters.clear();
        }
        self
    }
}

/// Features of the best window of each size, the best anomaly, and the number of further anomalies.
fn anomaly_features(outliers: &Outliers, sign: Sign) -> Vec<f64> {
    let mut features = Vec::new();
    for size in 0..SIZES_MM.len() {
        let best = outliers
            .windows
            .peaks
            .iter()
            .find(|peak| (peak.size, peak.sign) == (size, sign));
        let of_best = best.map_or([0.0; 3], |peak| [peak.score, peak.contrast, peak.bare_score()]);
        features.extend(of_best.map(f64::from));
    }
    let of_sign = |anomaly: &&Anomaly| (anomaly.excess_kg > 0.0) == (sign == Sign::Denser);
    let anomalies: Vec<&Anomaly> = outliers.anomalies.iter().filter(of_sign).collect();
    features.extend(anomalies.first().map_or([0.0; 9], |best| {
        let shape = best.window.columns.len() as f64 / best.window.rows.len() as f64;
        [
            best.score,
            best.contrast.abs(),
            best.excess_kg.abs(),
            best.around,
            shape,
            f64::from(best.opaque),
            best.clearance_mm / 1_000.0,
            best.share,
            best.score / (1.0 + outliers.misfit / 4.0),
        ]
    }));
    let counted = || anomalies.iter().filter(|anomaly| anomaly.score >= COUNTED_SCORE_MIN);
    features.extend([
        anomalies.get(1).map_or(0.0, |second| second.score),
        counted().count() as f64,
        counted().map(|anomaly| anomaly.excess_kg.abs()).sum(),
    ]);
    features
}

/// Converts to thousandths, the fixed-point format of the trees.
pub(super) fn thousandths(value: f64) -> i32 {
    const LIMIT: f64 = 1e9;
    if value.is_nan() {
        return 0;
    }
    (value * 1_000.0).round().clamp(-LIMIT, LIMIT) as i32
}
