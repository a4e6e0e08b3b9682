//! Feature extraction: the inputs that a trained model receives for an X-ray image.

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;

use super::anomaly::greys::GreyDepth;
use super::anomaly::search::{Sign, WINDOW_SIZES_MM};
use super::anomaly::{Anomaly, AnomalyResults};
use super::appearance::Appearance;
use super::assess::analysis::ImageAnalysis;
use super::goods::{self, Packing};

/// Inner width of a container, in centimetres: the beam's path length through the goods.
const CONTAINER_WIDTH_CM: f64 = 235.0;
/// Anomalies with a lower score are left out of the features for the number and total mass of anomalies.
const COUNTED_SCORE_MIN: f64 = 1.8;

/// The number of features from [`anomaly_features`].
const ANOMALY_FEATURE_COUNT: usize = 3 * WINDOW_SIZES_MM.len() + 12;
/// Each `*_END` constant is the exclusive end index of one [`FeatureGroup`] in the feature vector.
const DENSER_END: usize = ANOMALY_FEATURE_COUNT + WINDOW_SIZES_MM.len();
const LIGHTER_END: usize = DENSER_END + ANOMALY_FEATURE_COUNT;
const SILHOUETTES_END: usize = LIGHTER_END + 4;
const LOAD_END: usize = SILHOUETTES_END + 7;
const DARK_END: usize = LOAD_END + 1;
const MACHINERY_END: usize = DARK_END + 2;
const MASS_END: usize = MACHINERY_END + 2;
/// The number of features that do not depend on statistics for the declared category of goods (Harmonised System
/// chapter). The last of these features is the declared packing.
pub(super) const IMAGE_FEATURE_COUNT: usize = MASS_END + 1;
/// The number of load statistics (traits) that are compared with typical values for the declared chapter.
pub const LOAD_TRAIT_COUNT: usize = 4;

/// Marks a missing feature. It is below all values, so that trees give it a branch of its own.
pub(super) const MISSING_FEATURE: i32 = i32::MIN;
/// See [`ImageCondition`].
pub(super) const CONDITION_COUNT: usize = ImageCondition::ALL.len();

/// A group of features, for explanations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FeatureGroup {
    /// An anomaly that is denser than the goods.
    Denser,
    /// An anomaly that is less dense than the goods.
    Lighter,
    /// The amount and distribution of the load.
    Load,
    /// Areas that the beam does not penetrate.
    Dark,
    /// Human silhouettes.
    Silhouettes,
    /// Blocks in the reefer unit.
    Machinery,
    /// Measured versus declared mass.
    Mass,
    /// The load's appearance versus that of the declared goods.
    GoodsMismatch,
}

impl FeatureGroup {
    pub(super) const ALL: [Self; 8] = [
        Self::Denser,
        Self::Lighter,
        Self::Load,
        Self::Dark,
        Self::Silhouettes,
        Self::Machinery,
        Self::Mass,
        Self::GoodsMismatch,
    ];

    pub(super) fn label(self) -> Detail {
        match self {
            Self::Denser => detail!("factor-dense-anomaly"),
            Self::Lighter => detail!("factor-low-density-anomaly"),
            Self::Load => detail!("factor-load-distribution"),
            Self::Dark => detail!("factor-dark-areas"),
            Self::Silhouettes => detail!("factor-human-shapes"),
            Self::Machinery => detail!("factor-reefer-unit"),
            Self::Mass => detail!("factor-cargo-mass"),
            Self::GoodsMismatch => detail!("factor-goods-mismatch"),
        }
    }

    /// The group of the feature at an index.
    pub(super) fn for_index(feature: usize) -> Self {
        match feature {
            0..DENSER_END => Self::Denser,
            DENSER_END..LIGHTER_END => Self::Lighter,
            LIGHTER_END..SILHOUETTES_END => Self::Silhouettes,
            SILHOUETTES_END..LOAD_END => Self::Load,
            LOAD_END..DARK_END => Self::Dark,
            DARK_END..MACHINERY_END => Self::Machinery,
            MACHINERY_END..MASS_END => Self::Mass,
            _ => Self::GoodsMismatch,
        }
    }
}

/// An image property that must be within the training range for a model to score the image.
#[derive(Debug, Clone, Copy)]
pub(super) enum ImageCondition {
    BitDepth,
    PixelSize,
    Thickness,
    /// The percentage of the load that the beam does not penetrate.
    Dark,
    /// The load's irregularity: the median error when each column is predicted from similar columns.
    Misfit,
}

impl ImageCondition {
    pub(super) const ALL: [Self; 5] = [
        Self::BitDepth,
        Self::PixelSize,
        Self::Thickness,
        Self::Dark,
        Self::Misfit,
    ];

    /// Returns the condition's name, its unit and its tolerance beyond the training range.
    pub(super) fn describe(self) -> (Detail, &'static str, f64) {
        match self {
            Self::BitDepth => (detail!("image-condition-grey-depth"), "bits", 0.0),
            Self::PixelSize => (detail!("image-condition-pixel-size"), "mm", 1.0),
            Self::Thickness => (detail!("image-condition-load-thickness"), "g/cm2", 10.0),
            Self::Dark => (detail!("image-condition-unpenetrated-area"), "%", 2.0),
            Self::Misfit => (detail!("image-condition-load-irregularity"), "g/cm2", 1.0),
        }
    }

    fn measure(self, analysis: &ImageAnalysis<'_>) -> f64 {
        match self {
            Self::BitDepth if analysis.scene.grey_depth == GreyDepth::Coarse => 8.0,
            Self::BitDepth => 16.0,
            Self::PixelSize => analysis.grid.raster().column_mm(),
            Self::Thickness => analysis.load.median_areal_mass,
            Self::Dark => 100.0 * analysis.load.dark_fraction,
            Self::Misfit => analysis.search_results.misfit,
        }
    }
}

/// The feature vector of an image of a whole load.
#[derive(Debug, Clone, PartialEq)]
pub struct ImageFeatures {
    /// The features of the image alone, in thousandths.
    pub(super) values: [i32; IMAGE_FEATURE_COUNT],
    /// In thousandths, indexed by [`ImageCondition`].
    pub(super) conditions: [i32; CONDITION_COUNT],
    /// The load's log density, log thickness variation, log height variation and fill fraction. `None` unless goods and
    /// their mass are declared.
    pub traits: Option<[f64; LOAD_TRAIT_COUNT]>,
    /// Declared chapters of the Harmonised System with their shares of the mass, which add up to 1.
    pub chapters: Vec<(u8, f64)>,
}

impl ImageFeatures {
    pub(super) fn extract(analysis: &ImageAnalysis<'_>) -> Self {
        let ImageAnalysis {
            search_results,
            mass_comparison: mass,
            ..
        } = analysis;
        let appearance = Appearance::measure(&analysis.scene);
        let largest_silhouette = search_results.silhouettes.first();
        let mut required = anomaly_features(search_results, Sign::Denser);
        required.extend(search_results.windows.row_scores.map(f64::from));
        required.extend(anomaly_features(search_results, Sign::Lighter));
        required.extend([
            search_results.silhouettes.len() as f64,
            largest_silhouette.map_or(0.0, |silhouette| silhouette.kg),
            largest_silhouette.map_or(0.0, |silhouette| f64::from(silhouette.areal_mass)),
            search_results.cavity_cm2 / 10_000.0,
            analysis.load.median_areal_mass,
            appearance.fill_fraction,
            appearance.thickness_variation,
            appearance.height_variation,
            appearance.area_cm2 / 10_000.0,
            search_results.misfit,
            f64::from(analysis.load.reefer_unit_columns.is_some()),
            analysis.load.dark_fraction,
        ]);
        let reefer_unit = analysis.machinery.as_ref();
        let optional = [
            reefer_unit.map(|reefer_unit| f64::from(reefer_unit.evaporator.areal_mass)),
            reefer_unit.map(|reefer_unit| f64::from(reefer_unit.compressor.areal_mass)),
            mass.as_ref().map(|mass| mass.log_ratio),
            mass.as_ref().map(|mass| mass.excess_kg / mass.sigma_kg),
            (analysis.packing != Packing::Unknown).then_some(f64::from(analysis.packing as u8)),
        ];
        let mut values = [MISSING_FEATURE; IMAGE_FEATURE_COUNT];
        for (slot, feature) in values.iter_mut().zip(required.into_iter().map(Some).chain(optional)) {
            *slot = feature.map_or(MISSING_FEATURE, to_thousandths);
        }
        Self {
            values,
            conditions: ImageCondition::ALL.map(|condition| to_thousandths(condition.measure(analysis))),
            traits: mass.as_ref().filter(|_| appearance.area_cm2 > 0.0).map(|mass| {
                let density = mass.declared_kg * 1_000.0 / (appearance.area_cm2 * CONTAINER_WIDTH_CM);
                [
                    libm::log(density.max(0.001)),
                    libm::log(0.01 + appearance.thickness_variation),
                    libm::log(0.02 + appearance.height_variation),
                    appearance.fill_fraction,
                ]
            }),
            chapters: goods::declared_chapters(analysis.manifest),
        }
    }

    /// Returns whether the image is an 8-bit export for display, with an unknown grey scale.
    pub fn is_8_bit_export(&self) -> bool {
        self.conditions[ImageCondition::BitDepth as usize] <= to_thousandths(8.0)
    }

    /// Removes the features that need a declared mass, to augment training data.
    #[must_use]
    pub fn without_mass(mut self) -> Self {
        self.values[MACHINERY_END..MASS_END].fill(MISSING_FEATURE);
        self.traits = None;
        self
    }

    /// Removes the features that need commodity codes, to augment training data.
    #[must_use]
    pub fn without_commodity_codes(mut self) -> Self {
        if !self.chapters.is_empty() {
            self.values[MASS_END] = MISSING_FEATURE;
            self.chapters.clear();
        }
        self
    }
}

/// Features of the best window of each size, the best anomaly, and the number of further anomalies.
fn anomaly_features(search_results: &AnomalyResults, sign: Sign) -> Vec<f64> {
    let mut features = Vec::new();
    for size in 0..WINDOW_SIZES_MM.len() {
        let best = search_results
            .windows
            .peaks
            .iter()
            .find(|peak| (peak.size_index, peak.sign) == (size, sign));
        let peak_features = best.map_or([0.0; 3], |peak| [peak.score, peak.contrast, peak.raw_score()]);
        features.extend(peak_features.map(f64::from));
    }
    let has_sign = |anomaly: &&Anomaly| (anomaly.excess_kg > 0.0) == (sign == Sign::Denser);
    let anomalies: Vec<&Anomaly> = search_results.anomalies.iter().filter(has_sign).collect();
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
            best.mass_fraction,
            best.score / (1.0 + search_results.misfit / 4.0),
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
pub(super) fn to_thousandths(value: f64) -> i32 {
    const LIMIT: f64 = 1e9;
    if value.is_nan() {
        return 0;
    }
    (value * 1_000.0).round().clamp(-LIMIT, LIMIT) as i32
}
