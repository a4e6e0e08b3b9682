//! The policy: a port's settings for evidence fusion and decisions. All numbers are integers, and a policy is
//! identified by its digest.

mod check;
mod differences;
mod drift_baseline;
mod encoding;
pub(crate) mod four_eyes;
mod gases;
pub(crate) mod image_review;
pub(crate) mod rescan;
mod selection;
mod sensor_kind;

use self::four_eyes::FourEyesRule;
use self::image_review::ImageReviewPolicy;
use self::rescan::RescanPolicy;
use crate::base::codec::{canonical, to_bytes};
use crate::base::finding::FindingCode;
use crate::base::id::Digest;
use crate::base::version::Version;
use crate::freight::exchange::ExchangeRates;
use crate::sensing::evidence::{Modality, ThreatFamily};

pub use check::{CALIBRATION_POINTS_MAX, InvalidPolicy, NAME_MAX, RULES_MAX};
pub use differences::{Difference, Response};
pub use drift_baseline::{DriftBaseline, Share, ShareBaseline, WEIGHT_SUM_LIMIT, WeightBaseline};
pub use gases::GasRule;
pub use selection::{CERTAIN_PPM, SelectionPolicy, TraderHistory};
pub use sensor_kind::{Algorithm, CUSTOM_FAMILIES_MAX, SCORE_POINTS_MAX, SENSOR_KINDS_MAX, ScorePoint, SensorKind};

/// The engine's recommendation, ordered by increasing severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::Display, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Tier {
    /// Release the container.
    Release,
    /// Have an officer review the evidence.
    Review,
    /// Open and examine the container.
    Exam,
}

canonical!(enum Tier { 1 => Release, 2 => Review, 3 => Exam });

impl Tier {
    /// Returns the name used in the API and logs.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// A scaling factor for a modality's weight, which compensates for its correlation with other modalities.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Coefficient {
    /// The modality.
    pub modality: Modality,
    /// The factor in thousandths; 1000 applies the full weight.
    pub permille: i32,
}

canonical!(struct Coefficient { modality, permille });

/// The prior and tier thresholds of a threat family, as log odds in milli-decibans (10,000 log10 of the odds).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FamilyRule {
    /// The family.
    pub family: ThreatFamily,
    /// Prior odds: 10,000 log10(p / (1 - p)).
    pub prior: i32,
    /// The posterior score at or above which the tier is at least Review.
    pub review: i32,
    /// The posterior score at or above which the tier is Exam.
    pub exam: i32,
}

canonical!(struct FamilyRule { family, prior, review, exam });

/// The containers that a requirement applies to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// All containers.
    Every,
    /// Containers that are not declared empty.
    Laden,
    /// Containers with goods whose commodity code has this prefix.
    Commodity(String),
}

canonical!(enum Scope { 1 => Every, 2 => Laden, 3 => Commodity(prefix) });

/// Evidence that is required for a release. It must be present, of sufficient quality, recent and authentic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Requirement {
    /// The required modality.
    pub modality: Modality,
    /// The containers that the requirement applies to.
    pub scope: Scope,
    /// Whether a degraded measurement satisfies the requirement.
    pub degraded_is_enough: bool,
    /// The minimum tier if the requirement is not met.
    pub otherwise: Tier,
}

canonical!(struct Requirement { modality, scope, degraded_is_enough, otherwise });

/// A finding that imposes a minimum tier regardless of the scores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FindingRule {
    /// The finding.
    pub code: FindingCode,
    /// The minimum tier.
    pub tier: Tier,
}

canonical!(struct FindingRule { code, tier });

/// The maximum age of a modality's evidence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MaximumAge {
    /// The modality.
    pub modality: Modality,
    /// The maximum time from capture to conclusion, in seconds of the port's clock.
    pub seconds: u32,
}

canonical!(struct MaximumAge { modality, seconds });

/// Early stopping settings. A pass may stop once every family is settled, meaning that its score is clearly low or
/// clearly high.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EarlyStopping {
    /// The earliest sample at which a pass may stop.
    pub least_samples: u32,
    /// A family is settled when its score is at least this far below the review threshold, in milli-decibans.
    pub release_margin: i32,
    /// A family is also settled when its score is at least this far above the exam threshold, in milli-decibans.
    pub exam_margin: i32,
}

canonical!(struct EarlyStopping { least_samples, release_margin, exam_margin });

/// One point of the table that maps scores to probabilities.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CalibrationPoint {
    /// The fused score, in milli-decibans.
    pub score: i32,
    /// Probability in millionths.
    pub ppm: u32,
}

canonical!(struct CalibrationPoint { score, ppm });

/// Returns the table that treats scores as exact log odds.
fn identity_calibration() -> [CalibrationPoint; 13] {
    [
        (-50_000, 10),
        (-40_000, 100),
        (-30_000, 999),
        (-20_000, 9_901),
        (-15_000, 30_653),
        (-10_000, 90_909),
        (-5_000, 240_253),
        (0, 500_000),
        (5_000, 759_747),
        (10_000, 909_091),
        (15_000, 969_347),
        (20_000, 990_099),
        (30_000, 999_001),
    ]
    .map(|(score, ppm)| CalibrationPoint { score, ppm })
}

/// A trained model that scores manifests for one family, instead of the built-in rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ManifestModel {
    /// The family that the model scores.
    pub family: ThreatFamily,
    /// The model's digest. The model must be in the ledger before the policy takes effect.
    pub model: Digest,
}

canonical!(struct ManifestModel { family, model });

/// The settings that turn evidence into a conclusion. Immutable, and identified by the digest of its canonical
/// encoding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Policy {
    /// A display name.
    pub name: String,
    /// The version of the fusion algorithm that the policy is for.
    pub algorithm: u16,
    /// The coefficient of each modality. Unlisted modalities have no weight.
    pub coefficients: Vec<Coefficient>,
    /// The prior and thresholds of each built-in family.
    pub families: Vec<FamilyRule>,
    /// The evidence required for a release.
    pub required: Vec<Requirement>,
    /// The findings that impose a minimum tier.
    pub findings: Vec<FindingRule>,
    /// The age limits for evidence. Unlisted modalities have no limit.
    pub maximum_ages: Vec<MaximumAge>,
    /// The early stopping settings.
    pub stopping: EarlyStopping,
    /// The number of aborted passes after which the container goes straight to examination.
    pub passes_max: u32,
    /// Maps scores to probabilities, ascending in both. For display only.
    pub calibration: Vec<CalibrationPoint>,
    /// The drift monitoring settings. `None` disables monitoring.
    pub watch: Option<DriftBaseline>,
    /// The manifest models, at most one per family. Other families are scored by rules.
    pub manifest_models: Vec<ManifestModel>,
    /// The rulings that need four-eyes approval.
    pub two_officers: Vec<FourEyesRule>,
    /// The digest of the trained model that scores X-ray images. With `None`, rules score them.
    pub image_model: Option<Digest>,
    /// The settings for automatic rescans before a case goes to an officer. With `None`, the first scan decides.
    pub look_again: Option<RescanPolicy>,
    /// Converts declared prices into a manifest model's currency. With `None`, prices in other currencies are ignored.
    pub exchange_rates: Option<ExchangeRates>,
    /// Selects the containers to scan. With `None`, all are scanned.
    pub selection: Option<SelectionPolicy>,
    /// The sensor kinds and external algorithms that the port defines.
    pub sensor_kinds: Vec<SensorKind>,
    /// The threat families that the port defines, each a [`ThreatFamily::Custom`].
    pub custom_families: Vec<FamilyRule>,
    /// Overrides the default responses when a new report differs from earlier documents. Sorted by kind of difference.
    pub differences: Vec<(Difference, Response)>,
    /// Selects the images that an analyst must read. `None` disables image review.
    pub image_review: Option<ImageReviewPolicy>,
    /// Overrides for exposure limits and for marker vapours (gases that indicate a threat). Unlisted gases use the
    /// defaults.
    pub gases: Vec<GasRule>,
}

/// The fusion algorithm version that this binary implements: see [`crate::fusion`].
pub const FUSION_ALGORITHM_VERSION: u16 = 1;

/// The maximum magnitude of a prior or threshold, in milli-decibans. Far above any sensible value, but low enough that
/// sums of weights cannot overflow.
pub const ODDS_LIMIT: u32 = 1_000_000;

impl Policy {
    /// Returns the digest that identifies the policy in the ledger.
    pub fn digest(&self) -> Digest {
        Digest::of(&to_bytes(self))
    }

    /// Returns the minimum cluster version that supports this policy.
    pub fn min_version(&self) -> Version {
        if self.response_to(Difference::Bill).is_some() {
            return Version::V8;
        } else if self.response_to(Difference::Reloaded).is_some() {
            return Version::V6;
        }
        let modalities = self.referenced_modalities().map(|(_, modality)| modality);
        let modality_version = modalities.map(Modality::min_version).max().unwrap_or(Version::V1);
        if self.image_review.as_ref().is_some_and(|section| section.drive_on)
            || self.gases.iter().any(GasRule::needs_version_6)
        {
            return Version::V6;
        } else if !self.differences.is_empty() || self.image_review.is_some() || !self.gases.is_empty() {
            return Version::V5;
        } else if !self.sections().is_empty() {
            return modality_version.max(Version::V3);
        }
        match self.two_officers.is_empty() && self.image_model.is_none() && self.look_again.is_none() {
            true => modality_version,
            false => modality_version.max(Version::V2),
        }
    }

    /// Returns a modality's coefficient in thousandths, or 0 if it is unlisted.
    pub fn coefficient_permille(&self, modality: Modality) -> i32 {
        self.coefficients
            .iter()
            .find(|c| c.modality == modality)
            .map_or(0, |c| c.permille)
    }

    /// Returns the minimum tier for a finding, if the policy has a rule for it.
    pub fn tier_for_finding(&self, code: FindingCode) -> Option<Tier> {
        self.findings
            .iter()
            .find(|rule| rule.code == code)
            .map(|rule| rule.tier)
    }

    /// Seconds after which evidence of a modality is stale.
    pub fn maximum_age_s(&self, modality: Modality) -> Option<u32> {
        self.maximum_ages
            .iter()
            .find(|age| age.modality == modality)
            .map(|age| age.seconds)
    }

    /// Converts a score to a probability in millionths, interpolating linearly between calibration points and clamping
    /// outside them. Without a calibration table, treats the score as exact log odds.
    pub fn probability_ppm(&self, score: i32) -> u32 {
        let default_points = identity_calibration();
        let points: &[CalibrationPoint] = if self.calibration.is_empty() {
            &default_points
        } else {
            &self.calibration
        };
        let next_index = points.partition_point(|point| point.score <= score);
        match (
            next_index.checked_sub(1).and_then(|i| points.get(i)),
            points.get(next_index),
        ) {
            (None, None) => 0,
            (Some(last), None) => last.ppm,
            (None, Some(first)) => first.ppm,
            (Some(lower), Some(upper)) => {
                let span = i64::from(upper.score) - i64::from(lower.score);
                let rise = i64::from(upper.ppm) - i64::from(lower.ppm);
                let offset = i64::from(score) - i64::from(lower.score);
                let ppm = i64::from(lower.ppm) + rise * offset / span.max(1);
                u32::try_from(ppm).unwrap_or(0)
            }
        }
    }

    /// Sorts the lists keyed by modality, family and the like, so that the digest does not depend on the order in which
    /// they were written.
    #[must_use]
    pub fn normalized(mut self) -> Self {
        self.coefficients.sort_by_key(|entry| entry.modality);
        self.families.sort_by_key(|entry| entry.family);
        self.custom_families.sort_by_key(|entry| entry.family);
        self.sensor_kinds.sort_by_key(|entry| entry.name);
        for kind in &mut self.sensor_kinds {
            kind.families.sort_unstable();
        }
        self.gases.sort_by_key(|entry| entry.gas);
        self.maximum_ages.sort_by_key(|entry| entry.modality);
        self.manifest_models.sort_by_key(|entry| entry.family);
        if let Some(table) = &mut self.exchange_rates {
            table.rates.sort();
        }
        if let Some(selection) = &mut self.selection {
            selection.passive.sort_unstable();
        }
        if let Some(drift_baseline) = &mut self.watch {
            drift_baseline.weights.sort_by_key(|entry| entry.modality);
            // The baseline rates, sorted by outcome category.
            drift_baseline.shares.sort_by_key(|entry| entry.share);
        }
        self
    }

    /// Returns a new cluster's initial policy: [`Self::initial`] with the safeguards of the shipped policies. An analyst
    /// reads every image that a lane delivers, and two officers release a container that was concluded for examination.
    pub fn for_new_cluster() -> Self {
        Self {
            image_review: Some(ImageReviewPolicy {
                share_ppm: CERTAIN_PPM,
                second_read_ppm: CERTAIN_PPM / 20,
                ..ImageReviewPolicy::default()
            }),
            two_officers: vec![FourEyesRule::RELEASE_DESPITE_EXAM],
            ..Self::initial()
        }
    }

    /// Returns the untrained weights, thresholds and requirements, without analysts or second officers.
    ///
    /// The priors are of the order of magnitude published for sea ports, and one strong source is enough for Review.
    /// Radiation and OCR are required for every container, and weighing for laden ones. Drift monitoring is off,
    /// because the policy is untrained and has no baseline.
    pub fn initial() -> Self {
        let family = |family, prior, review, exam| FamilyRule {
            family,
            prior,
            review,
            exam,
        };
        let required = |modality, scope| Requirement {
            modality,
            scope,
            degraded_is_enough: true,
            otherwise: Tier::Review,
        };
        Self {
            name: "first".to_owned(),
            algorithm: FUSION_ALGORITHM_VERSION,
            coefficients: [
                (Modality::Manifest, 1000),
                (Modality::Radiography, 1000),
                (Modality::Radiation, 1000),
                (Modality::Magnetometer, 700),
                (Modality::Nqr, 1000),
                (Modality::Trace, 800),
                (Modality::Weighbridge, 800),
                (Modality::Ocr, 900),
            ]
            .map(|(modality, permille)| Coefficient { modality, permille })
            .to_vec(),
            families: vec![
                family(ThreatFamily::Narcotics, -24_000, -10_000, 5_000),
                family(ThreatFamily::Explosives, -37_000, -22_000, -5_000),
                family(ThreatFamily::Nuclear, -37_000, -25_000, -12_000),
                family(ThreatFamily::Weapons, -30_000, -14_000, 2_000),
                family(ThreatFamily::People, -33_000, -17_000, -2_000),
                family(ThreatFamily::Undeclared, -17_000, -6_000, 8_000),
            ],
            required: vec![
                required(Modality::Radiation, Scope::Every),
                required(Modality::Weighbridge, Scope::Laden),
                required(Modality::Ocr, Scope::Every),
            ],
            findings: vec![
                FindingRule {
                    code: FindingCode::NeutronAlarm,
                    tier: Tier::Exam,
                },
                FindingRule {
                    code: FindingCode::OcrMismatch,
                    tier: Tier::Review,
                },
                // These findings always need an officer's review, however rare the threat is.
                FindingRule {
                    code: FindingCode::SubstanceFound,
                    tier: Tier::Review,
                },
                FindingRule {
                    code: FindingCode::LoadInEmpty,
                    tier: Tier::Review,
                },
                // The sensor or its connection may have been tampered with.
                FindingRule {
                    code: FindingCode::ReadingRefused,
                    tier: Tier::Review,
                },
            ],
            maximum_ages: [Modality::Radiation, Modality::Weighbridge, Modality::Ocr]
                .map(|modality| MaximumAge {
                    modality,
                    seconds: 24 * 3600,
                })
                .to_vec(),
            stopping: EarlyStopping {
                least_samples: 5,
                // For the nuclear and undeclared families, the prior is less than this margin below the review
                // threshold. An early release therefore needs favourable evidence from the radiation portal,
                // weighbridge and camera.
                release_margin: 14_000,
                exam_margin: 6_000,
            },
            passes_max: 8,
            calibration: identity_calibration().to_vec(),
            watch: None,
            manifest_models: Vec::new(),
            two_officers: Vec::new(),
            image_model: None,
            look_again: None,
            exchange_rates: None,
            selection: None,
            sensor_kinds: Vec::new(),
            custom_families: Vec::new(),
            differences: Vec::new(),
            image_review: None,
            gases: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probability_is_interpolated_and_clamped() {
        let policy = Policy::initial();
        assert_eq!(policy.probability_ppm(i32::MIN), 10);
        assert_eq!(policy.probability_ppm(0), 500_000);
        assert_eq!(policy.probability_ppm(2_500), 629_873);
        assert_eq!(policy.probability_ppm(i32::MAX), 999_001);
    }

    #[test]
    fn sorting_makes_digest_independent_of_list_order() {
        let first = Policy::initial();
        assert_eq!(first.clone().normalized(), first);
        let mut other = first.clone();
        other.coefficients.reverse();
        other.families.reverse();
        other.maximum_ages.reverse();
        assert_ne!(other.digest(), first.digest());
        assert_eq!(other.normalized().digest(), first.digest());
    }
}
