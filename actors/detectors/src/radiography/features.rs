//! Feature extraction: the inputs that a trained model receives for an X-ray image.

use super::anomaly::greys::GreyDepth;
use super::anomaly::search::{SIZES_MM, Sign};
use super::anomaly::{Anomaly, Outliers};
use super::appearance::Appearance;
use super::assess::study::Study;
use super::goods::{self, Packing};

/// Inner width of a container, in centimetres: the beam's path length through the goods.
const WIDTH_CM: f64 = 235.0;
/// The minimum score of a counted anomaly.
const COUNTED_SCORE_MIN: f64 = 1.8;

/// The number of features from [`anomaly_features`].
const ANOMALY_FEATURES: usize = 3 * SIZES_MM.len() + 12;
/// The exclusive end index of each feature group.
const THICKER_END: usize = ANOMALY_FEATURES + SIZES_MM.len();
const THINNER_END: usize = THICKER_END + ANOMALY_FEATURES;
const BODIES_END: usize = THINNER_END + 4;
const LOAD_END: usize = BODIES_END + 7;
const DARK_END: usize = LOAD_END + 1;
const MACHINERY_END: usize = DARK_END + 2;
const MASS_END: usize = MACHINERY_END + 2;
/// The number of features that do not depend on per-chapter statistics. The last is the declared packing.
pub(super) const IMAGE_FEATURES: usize = MASS_END + 1;
/// The number of load statistics (traits) that are compared with typical values for the declared chapter.
pub const TRAITS: usize = 4;
/// Marks a missing feature. It is below all values, so that trees give it a branch of its own.
pub(super) const UNKNOWN: i32 = i32::MIN;
/// See [`Condition`].
pub(super) const CONDITIONS: usize = Condition::ALL.len();

/// A group of features, for explanations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FeatureGroup {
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

impl FeatureGroup {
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

    pub(super) fn label(self) -> &'static str {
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
    pub(super) fn for_index(feature: usize) -> Self {
        match feature {
            0..THICKER_END => Self::Thicker,
            THICKER_END..THINNER_END => Self::Thinner,
            THINNER_END..BODIES_END => Self::Bodies,
            BODIES_END..LOAD_END => Self::Load,
            LOAD_END..DARK_END => Self::Dark,
            DARK_END..MACHINERY_END => Self::Machinery,
            MACHINERY_END..MASS_END => Self::Mass,
            _ => Self::Kind,
        }
    }
}

/// An image property that must be within the training range for a model to score the image.
#[derive(Debug, Clone, Copy)]
pub(super) enum Condition {
    BitDepth,
    PixelSize,
    Thickness,
    Dark,
    Misfit,
}

impl Condition {
    pub(super) const ALL: [Self; 5] = [
        Self::BitDepth,
        Self::PixelSize,
        Self::Thickness,
        Self::Dark,
        Self::Misfit,
    ];

    /// Returns the condition's name, its unit and its tolerance beyond the training range.
    pub(super) fn describe(self) -> (&'static str, &'static str, f64) {
        match self {
            Self::BitDepth => ("grey depth", "bits", 0.0),
            Self::PixelSize => ("pixel size", "mm", 1.0),
            Self::Thickness => ("load thickness", "g/cm2", 10.0),
            Self::Dark => ("unpenetrated area", "%", 2.0),
            Self::Misfit => ("load irregularity", "g/cm2", 1.0),
        }
    }

    fn measure(self, study: &Study<'_>) -> f64 {
        match self {
            Self::BitDepth if study.scene.greys == GreyDepth::Coarse => 8.0,
            Self::BitDepth => 16.0,
            Self::PixelSize => study.grid.raster().column_mm(),
            Self::Thickness => study.load.median_areal,
            Self::Dark => 100.0 * study.load.dark_share,
            Self::Misfit => study.outliers.misfit,
        }
    }
}

/// The feature vector of an image of a whole load.
#[derive(Debug, Clone, PartialEq)]
pub struct ImageFeatures {
    /// The features of the image alone, in thousandths.
    pub(super) values: [i32; IMAGE_FEATURES],
    /// In thousandths, indexed by [`Condition`].
    pub(super) conditions: [i32; CONDITIONS],
    /// The load's log density, log thickness variation, log height variation and fill fraction. `None` unless goods and
    /// their mass are declared.
    pub traits: Option<[f64; TRAITS]>,
    /// Declared chapters of the Harmonised System with their shares of the mass, which add up to 1.
    pub chapters: Vec<(u8, f64)>,
}

#[doc(hidden)]
pub use self::ImageFeatures as Look;

impl ImageFeatures {
    pub(super) fn extract(study: &Study<'_>) -> Self {
        let Study { outliers, mass, .. } = study;
        let appearance = Appearance::measure(&study.scene);
        let largest = outliers.silhouettes.first();
        let mut required = anomaly_features(outliers, Sign::Denser);
        required.extend(outliers.windows.row_scores.map(f64::from));
        required.extend(anomaly_features(outliers, Sign::Lighter));
        required.extend([
            outliers.silhouettes.len() as f64,
            largest.map_or(0.0, |silhouette| silhouette.kg),
            largest.map_or(0.0, |silhouette| f64::from(silhouette.areal)),
            outliers.hollow_cm2 / 10_000.0,
            study.load.median_areal,
            appearance.fill_fraction,
            appearance.thickness_variation,
            appearance.height_variation,
            appearance.area_cm2 / 10_000.0,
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
            (study.packing != Packing::Unknown).then_some(f64::from(study.packing as u8)),
        ];
        let mut values = [UNKNOWN; IMAGE_FEATURES];
        for (slot, feature) in values.iter_mut().zip(required.into_iter().map(Some).chain(optional)) {
            *slot = feature.map_or(UNKNOWN, thousandths);
        }
        Self {
            values,
            conditions: Condition::ALL.map(|condition| thousandths(condition.measure(study))),
            traits: mass.as_ref().filter(|_| appearance.area_cm2 > 0.0).map(|mass| {
                let density = mass.declared_kg * 1_000.0 / (appearance.area_cm2 * WIDTH_CM);
                [
                    libm::log(density.max(0.001)),
                    libm::log(0.01 + appearance.thickness_variation),
                    libm::log(0.02 + appearance.height_variation),
                    appearance.fill_fraction,
                ]
            }),
            chapters: goods::chapters(study.manifest),
        }
    }

    /// Returns whether the image is an 8-bit export for display, with an unknown grey scale.
    pub fn is_coarse(&self) -> bool {
        self.conditions[Condition::BitDepth as usize] <= thousandths(8.0)
    }

    /// Removes the features that need a declared mass, to augment training data.
    #[must_use]
    pub fn without_mass(mut self) -> Self {
        self.values[MACHINERY_END..MASS_END].fill(UNKNOWN);
        self.traits = None;
        self
    }

    /// Removes the features that need commodity codes, to augment training data.
    #[must_use]
    pub fn without_codes(mut self) -> Self {
        if !self.chapters.is_empty() {
            self.values[MASS_END] = UNKNOWN;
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
        let peak_features = best.map_or([0.0; 3], |peak| [peak.score, peak.contrast, peak.raw_score()]);
        features.extend(peak_features.map(f64::from));
    }
    let has_sign = |anomaly: &&Anomaly| (anomaly.excess_kg > 0.0) == (sign == Sign::Denser);
    let anomalies: Vec<&Anomaly> = outliers.anomalies.iter().filter(has_sign).collect();
    features.extend(anomalies.first().map_or([0.0; 9], |best| {
        let aspect_ratio = best.window.columns.len() as f64 / best.window.rows.len() as f64;
        [
            best.score,
            best.contrast.abs(),
            best.excess_kg.abs(),
            best.background,
            aspect_ratio,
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
