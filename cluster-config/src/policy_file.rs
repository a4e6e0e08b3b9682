//! The TOML format in which policies are stored, reviewed, compared and submitted to a cluster.
//!
//! ```toml
//! name = "calm"
//! algorithm = 1
//! passes_max = 8
//! image_model = "0b7c..."            # optional: digest of the X-ray image model, 64 hex digits
//! required = [{ modality = "radiation", scope = "every", degraded_is_enough = true, otherwise = "review" }]
//! findings = [{ code = "NEUTRON_ALARM", tier = "exam" }]
//! calibration = [{ score = -50000, ppm = 10 }, { score = 0, ppm = 500000 }]
//! [coefficients]                     # scale factor for each modality's weight, in thousandths
//! manifest = 1000
//! [families.narcotics]               # milli-decibans of posterior odds; one table per family
//! prior = -24000
//! review = -10000
//! exam = 5000
//! [maximum_ages]                     # seconds
//! radiation = 86400
//! [stopping]
//! least_samples = 5
//! release_margin = 14000
//! exam_margin = 6000
//! [manifest_models]                  # optional: trained models that score the manifest, by family
//! narcotics = "5f1d..."              # model digest, 64 hex digits
//! [[two_officers]]                   # optional: rulings that need four-eyes approval
//! concluded = "exam"
//! ruling = "release"
//! [look_again]                       # optional: rescan before referring a case to an officer
//! with = "radiography_above"
//! from = -20000                      # rescan threshold, in milli-decibans of posterior odds
//! lowers = 1500                      # reduction of the review thresholds after a rescan
//! makes_up_for = "radiography"
//! wait_s = 900
//! [exchange_rates]                   # optional
//! base = "EUR"
//! rates = [{ currency = "USD", from = 2026-01-01, to = 2026-01-31, per_base = 1.08 }]
//! [selection]                        # if omitted, all containers are scanned. Only `budget` is required
//! budget = 5.0                       # percent of all containers, including both random samples
//! random_scan = 0.5
//! random_examination = 0.5
//! passive = ["radiation"]            # sensors that every container passes
//! check_from = 9000                  # milli-decibans above the base rate; likewise scan_from and examine_from
//! find_rate = 10.0                   # percent of examinations that find something
//! history = 1000                     # scale factor for the weight of a trader's history, in thousandths
//! [image_review]                     # X-ray images that need an analyst's review before release (default: none)
//! share = 10.0                       # percent, at random; 100 for all
//! score_from = -16000                # milli-decibans of posterior odds
//! rules = ["reefers"]                # names of targeting rules
//! second_read = 5.0                  # percent that another analyst reads again
//! timeout_s = 600
//! overdue_s = 3600
//! [differences]                      # optional: responses to discrepancies between reports
//! seal = "stop"                      # or note, select_again
//! [sensor_kinds.bio_agent]           # optional: a custom modality, which also needs a coefficient
//! families = ["biological"]          # built in, or defined as [families.biological]
//! calibration = [{ score = 0.1, weight = -5000 }, { score = 0.9, weight = 40000 }]
//! algorithm = { model = "bio", version = "1", input = "opaque" }   # if omitted, the devices send scores
//! [watch]                            # optional: drift detection. A micro-nat is 1e-6 in natural log odds
//! shift_permille = 250               # shift to detect, in thousandths of a standard deviation
//! limit = 14150000                   # micro-nats
//! device_tier = "review"
//! port_tier = "review"
//! [watch.weights.radiation]          # milli-decibans, summed over families; tolls (CUSUM allowances) in micro-nats
//! low = -9000
//! high = 3000
//! mean = -3000
//! deviation = 1500
//! rise_toll = 31250
//! fall_toll = 31250
//! [watch.shares.unseen]              # or held, examined, hiding; hit and toll in micro-nats
//! ppm = 10000
//! hit = 405465
//! toll = 5063
//! ```
//! `scope` is `every`, `laden`, or a commodity code prefix such as `hs:3104`. The format is lossless: a policy
//! round-trips with the same digest, provided that its lists follow the order of [`Modality::ALL`] and
//! [`ThreatFamily::ALL`]. Parsing always produces that order.

mod differences;
mod drift_baseline;
mod exchange_rates;
mod gases;
mod image_review;
mod rescan;
mod selection;
mod sensor_kind;

use std::collections::BTreeMap;

use drift_baseline::DriftBaselineEntry;
use exchange_rates::RatesEntry;
use image_review::ImageReviewEntry;
use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::Digest;
use portcullis_domain::inspection::Ruling;
use portcullis_domain::policy::{
    CalibrationPoint, Coefficient, EarlyStopping, FamilyRule, FindingRule, ManifestModel, MaximumAge, Policy,
    Requirement, Scope, SensorKind, Tier,
};
use portcullis_domain::ruling::FourEyesRule;
use portcullis_domain::text_file::{self, TextDecodeError};
use rescan::RescanEntry;
use selection::SelectionEntry;
pub use selection::percent_to_ppm;
use sensor_kind::SensorKindEntry;
use serde::{Deserialize, Serialize};
use thiserror::Error;

const COMMODITY_SCOPE_PREFIX: &str = "hs:";

/// The shipped policy for lanes with every detector, trained on simulated lanes.
const ALL_DETECTORS: &str = include_str!("../policies/all-detectors.toml");

/// The policy for a real port with a scan budget of 5 %.
const SELECTIVE: &str = include_str!("../policies/selective.toml");

/// The shipped model that scores manifests for narcotics.
const NARCOTICS_MODEL: &[u8] = include_bytes!("../models/narcotics.model");
/// The shipped model that scores manifests for undeclared goods.
const UNDECLARED_MODEL: &[u8] = include_bytes!("../models/undeclared.model");
/// The shipped model that scores X-ray images.
const IMAGE_MODEL: &[u8] = include_bytes!("../models/images.model");

/// An error in a policy file.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PolicyFileError {
    /// The file cannot be decoded as text.
    #[error(transparent)]
    Text(TextDecodeError),
    /// The file is not valid TOML, or a key is unknown, missing or of the wrong type.
    #[error("{0}")]
    Shape(String),
    /// A value is not among those allowed for its key.
    #[error("{key} = {value:?}: expected {expected}")]
    Word {
        /// The key path, including any list index.
        key: String,
        /// The rejected value.
        value: String,
        /// A description of the allowed values.
        expected: String,
    },
    /// The policy is inconsistent.
    #[error("{0}")]
    Contradiction(String),
}

impl PolicyFileError {
    /// Appends an alternative to the list of allowed values.
    fn or_expected(mut self, alternative: &str) -> Self {
        if let Self::Word { expected, .. } = &mut self {
            *expected = format!("{expected}, or {alternative}");
        }
        self
    }
}

/// The serde representation of a policy file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PolicyFile {
    name: String,
    algorithm: u16,
    passes_max: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    image_model: Option<String>,
    #[serde(default)]
    required: Vec<RequiredEntry>,
    #[serde(default)]
    findings: Vec<FindingEntry>,
    #[serde(default)]
    calibration: Vec<PointEntry>,
    coefficients: BTreeMap<String, i32>,
    families: BTreeMap<String, FamilyEntry>,
    #[serde(default)]
    maximum_ages: BTreeMap<String, u32>,
    stopping: StoppingEntry,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    manifest_models: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    two_officers: Vec<TwoOfficersEntry>,
    /// The rescan settings.
    #[serde(skip_serializing_if = "Option::is_none")]
    look_again: Option<RescanEntry>,
    /// The baseline for drift detection.
    #[serde(skip_serializing_if = "Option::is_none")]
    watch: Option<DriftBaselineEntry>,
    #[serde(skip_serializing_if = "Option::is_none")]
    exchange_rates: Option<RatesEntry>,
    #[serde(skip_serializing_if = "Option::is_none")]
    selection: Option<SelectionEntry>,
    #[serde(skip_serializing_if = "Option::is_none")]
    image_review: Option<ImageReviewEntry>,
    /// The response to each kind of discrepancy between reports.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    differences: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    sensor_kinds: BTreeMap<String, SensorKindEntry>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    gases: BTreeMap<String, gases::GasEntry>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct TwoOfficersEntry {
    /// The tier that the system concluded for the case, such as `exam`.
    concluded: String,
    ruling: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct FamilyEntry {
    prior: i32,
    review: i32,
    exam: i32,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RequiredEntry {
    modality: String,
    scope: String,
    degraded_is_enough: bool,
    /// The minimum tier if the requirement is not met.
    otherwise: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct FindingEntry {
    code: String,
    tier: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct PointEntry {
    score: i32,
    ppm: u32,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoppingEntry {
    least_samples: u32,
    release_margin: i32,
    exam_margin: i32,
}

/// Parses and validates a policy from a string or from raw file contents.
///
/// # Errors
/// Returns a [`PolicyFileError`] that identifies the invalid line or key.
pub fn policy_from_toml(text: &(impl AsRef<[u8]> + ?Sized)) -> Result<Policy, PolicyFileError> {
    let text = text_file::decode(text.as_ref()).map_err(PolicyFileError::Text)?;
    let file: PolicyFile = toml::from_str(&text).map_err(|error| PolicyFileError::Shape(error.to_string()))?;
    let sensor_kinds = file.sensor_kinds.iter().map(|(key, entry)| entry.read(key));
    let sensor_kinds: Vec<SensorKind> = sensor_kinds.collect::<Result<_, _>>()?;
    // Validate these keys first, because the code below would silently skip unknown families.
    for key in file.manifest_models.keys() {
        parse_family(&format!("manifest_models.{key}"), key)?;
    }
    let coefficients = file.coefficients.iter().map(|(key, &permille)| {
        let modality = parse_any_modality(&format!("coefficients.{key}"), key, &sensor_kinds)?;
        Ok(Coefficient { modality, permille })
    });
    let families = file.families.iter().map(|(key, entry)| {
        let FamilyEntry { prior, review, exam } = *entry;
        let path = format!("families.{key}");
        let listed = sensor_kinds
            .iter()
            .flat_map(|kind| &kind.families)
            .find(|candidate| candidate.name() == key);
        let family = match listed {
            Some(listed) => *listed,
            None => parse_family(&path, key).map_err(|error| error.or_expected("a family that a sensor kind lists"))?,
        };
        Ok(FamilyRule {
            family,
            prior,
            review,
            exam,
        })
    });
    let families: Vec<FamilyRule> = families.collect::<Result<_, PolicyFileError>>()?;
    let (custom_families, families) = families
        .into_iter()
        .partition(|rule| rule.family.custom_name().is_some());
    let maximum_ages = file.maximum_ages.iter().map(|(key, &seconds)| {
        let modality = parse_any_modality(&format!("maximum_ages.{key}"), key, &sensor_kinds)?;
        Ok(MaximumAge { modality, seconds })
    });
    let manifest_models = ThreatFamily::ALL.into_iter().filter_map(|family| {
        let model = parse_digest(
            &format!("manifest_models.{family}"),
            file.manifest_models.get(family.as_str())?,
        );
        Some(model.map(|model| ManifestModel { family, model }))
    });
    let required = file.required.iter().enumerate().map(|(index, entry)| {
        Ok(Requirement {
            modality: parse_any_modality(&format!("required[{index}].modality"), &entry.modality, &sensor_kinds)?,
            scope: parse_scope(&format!("required[{index}].scope"), &entry.scope)?,
            degraded_is_enough: entry.degraded_is_enough,
            otherwise: parse_tier(&format!("required[{index}].otherwise"), &entry.otherwise)?,
        })
    });
    let findings = file.findings.iter().enumerate().map(|(index, entry)| {
        let code = entry.code.parse().map_err(|_| PolicyFileError::Word {
            key: format!("findings[{index}].code"),
            value: entry.code.clone(),
            expected: "the code of a finding, such as NEUTRON_ALARM".to_owned(),
        });
        let code: FindingCode = code?;
        let tier = parse_tier(&format!("findings[{index}].tier"), &entry.tier)?;
        Ok(FindingRule { code, tier })
    });
    let StoppingEntry {
        least_samples,
        release_margin,
        exam_margin,
    } = file.stopping;
    let policy = Policy {
        algorithm: file.algorithm,
        coefficients: coefficients.collect::<Result<_, _>>()?,
        families,
        custom_families,
        required: required.collect::<Result<_, _>>()?,
        findings: findings.collect::<Result<_, _>>()?,
        maximum_ages: maximum_ages.collect::<Result<_, _>>()?,
        stopping: EarlyStopping {
            least_samples,
            release_margin,
            exam_margin,
        },
        passes_max: file.passes_max,
        calibration: file
            .calibration
            .iter()
            .map(|point| CalibrationPoint {
                score: point.score,
                ppm: point.ppm,
            })
            .collect(),
        manifest_models: manifest_models.collect::<Result<_, _>>()?,
        watch: file
            .watch
            .as_ref()
            .map(|baseline| baseline.read(&sensor_kinds))
            .transpose()?,
        two_officers: file
            .two_officers
            .iter()
            .enumerate()
            .map(|(index, entry)| {
                Ok(FourEyesRule {
                    concluded: parse_tier(&format!("two_officers[{index}].concluded"), &entry.concluded)?,
                    ruling: parse_ruling(&format!("two_officers[{index}].ruling"), &entry.ruling)?,
                })
            })
            .collect::<Result<_, _>>()?,
        image_model: file
            .image_model
            .as_deref()
            .map(|model| parse_digest("image_model", model))
            .transpose()?,
        look_again: file.look_again.as_ref().map(RescanEntry::read).transpose()?,
        exchange_rates: file.exchange_rates.as_ref().map(RatesEntry::read).transpose()?,
        selection: file.selection.as_ref().map(SelectionEntry::read).transpose()?,
        differences: differences::read(&file.differences)?,
        image_review: file.image_review.as_ref().map(ImageReviewEntry::read).transpose()?,
        gases: gases::read(&file.gases)?,
        name: file.name,
        sensor_kinds,
    }
    .normalized();
    policy
        .check()
        .map_err(|error| PolicyFileError::Contradiction(error.to_string()))?;
    Ok(policy)
}

/// Returns the shipped policy for lanes with every detector: X-ray, radiation spectra, magnetometers, NQR, trace,
/// weighbridge and camera. It was trained on simulated lanes (`portcullis policy learn --lanes`), so its claimed error
/// rates apply to those lanes.
///
/// # Errors
/// Fails only if the embedded file is invalid, which the tests rule out.
pub fn all_detectors_policy() -> Result<Policy, PolicyFileError> {
    policy_from_toml(ALL_DETECTORS)
}

/// Returns the selective policy for a simulated port. It scans 5 % of containers and evaluates them like
/// [`all_detectors_policy`]. Unlike `selective.toml`, it includes the manifest models and drift baselines for simulated
/// trade.
///
/// # Errors
/// Fails only if an embedded file is invalid, which the tests rule out.
pub fn selective_policy() -> Result<Policy, PolicyFileError> {
    let simulated = all_detectors_policy()?;
    Ok(Policy {
        manifest_models: simulated.manifest_models,
        watch: simulated.watch,
        ..policy_from_toml(SELECTIVE)?
    })
}

/// Returns the models that the shipped policy references by digest. They were trained on declarations and images from
/// the simulated port (`portcullis risk train --simulated`, `portcullis risk train-images` and `train-exports`).
pub fn shipped_models() -> [&'static [u8]; 3] {
    [NARCOTICS_MODEL, UNDECLARED_MODEL, IMAGE_MODEL]
}

/// Serialises a policy as TOML.
///
/// # Errors
/// Does not fail for a policy that passes [`Policy::check`].
pub fn policy_to_toml(policy: &Policy) -> Result<String, PolicyFileError> {
    toml::to_string(&PolicyFile::from(policy)).map_err(|error| PolicyFileError::Shape(error.to_string()))
}

impl From<&Policy> for PolicyFile {
    fn from(policy: &Policy) -> Self {
        Self {
            name: policy.name.clone(),
            algorithm: policy.algorithm,
            passes_max: policy.passes_max,
            image_model: policy.image_model.map(|model| model.to_string()),
            exchange_rates: policy.exchange_rates.as_ref().map(RatesEntry::from),
            selection: policy.selection.as_ref().map(SelectionEntry::from),
            differences: differences::write(&policy.differences),
            image_review: policy.image_review.as_ref().map(ImageReviewEntry::from),
            gases: gases::write(&policy.gases),
            sensor_kinds: policy
                .sensor_kinds
                .iter()
                .map(|kind| (kind.name.to_string(), kind.into()))
                .collect(),
            look_again: policy.look_again.map(RescanEntry::from),
            required: policy
                .required
                .iter()
                .map(|requirement| RequiredEntry {
                    modality: requirement.modality.to_string(),
                    scope: match &requirement.scope {
                        Scope::Every => "every".to_owned(),
                        Scope::Laden => "laden".to_owned(),
                        Scope::Commodity(prefix) => format!("{COMMODITY_SCOPE_PREFIX}{prefix}"),
                    },
                    degraded_is_enough: requirement.degraded_is_enough,
                    otherwise: requirement.otherwise.to_string(),
                })
                .collect(),
            findings: policy
                .findings
                .iter()
                .map(|rule| FindingEntry {
                    code: rule.code.to_string(),
                    tier: rule.tier.to_string(),
                })
                .collect(),
            calibration: policy
                .calibration
                .iter()
                .map(|point| PointEntry {
                    score: point.score,
                    ppm: point.ppm,
                })
                .collect(),
            coefficients: policy
                .coefficients
                .iter()
                .map(|entry| (entry.modality.to_string(), entry.permille))
                .collect(),
            families: policy
                .family_rules()
                .map(|rule| {
                    let FamilyRule {
                        family,
                        prior,
                        review,
                        exam,
                    } = *rule;
                    (family.to_string(), FamilyEntry { prior, review, exam })
                })
                .collect(),
            maximum_ages: policy
                .maximum_ages
                .iter()
                .map(|age| (age.modality.to_string(), age.seconds))
                .collect(),
            stopping: StoppingEntry {
                least_samples: policy.stopping.least_samples,
                release_margin: policy.stopping.release_margin,
                exam_margin: policy.stopping.exam_margin,
            },
            manifest_models: policy
                .manifest_models
                .iter()
                .map(|entry| (entry.family.to_string(), entry.model.to_string()))
                .collect(),
            two_officers: policy
                .two_officers
                .iter()
                .map(|entry| TwoOfficersEntry {
                    concluded: entry.concluded.to_string(),
                    ruling: entry.ruling.as_str().to_owned(),
                })
                .collect(),
            watch: policy.watch.as_ref().map(DriftBaselineEntry::from),
        }
    }
}

fn parse_modality(key: &str, word: &str) -> Result<Modality, PolicyFileError> {
    let found = Modality::ALL.into_iter().find(|modality| modality.as_str() == word);
    found.ok_or_else(|| unknown_value(key, word, Modality::ALL.map(Modality::as_str)))
}

/// Parses a built-in modality or a sensor kind defined in the same file.
fn parse_any_modality(key: &str, word: &str, kinds: &[SensorKind]) -> Result<Modality, PolicyFileError> {
    match kinds.iter().find(|kind| kind.name.as_str() == word) {
        Some(kind) => Ok(kind.modality()),
        None => parse_modality(key, word).map_err(|error| error.or_expected("a name under [sensor_kinds]")),
    }
}

fn parse_family(key: &str, word: &str) -> Result<ThreatFamily, PolicyFileError> {
    let found = ThreatFamily::ALL.into_iter().find(|family| family.as_str() == word);
    found.ok_or_else(|| unknown_value(key, word, ThreatFamily::ALL.map(ThreatFamily::as_str)))
}

fn parse_digest(key: &str, text: &str) -> Result<Digest, PolicyFileError> {
    text.parse().map_err(|_| PolicyFileError::Word {
        key: key.to_owned(),
        value: text.to_owned(),
        expected: "the digest of a model: 64 hexadecimal digits".to_owned(),
    })
}

fn parse_tier(key: &str, word: &str) -> Result<Tier, PolicyFileError> {
    const TIERS: [Tier; 3] = [Tier::Release, Tier::Review, Tier::Exam];
    let found = TIERS.into_iter().find(|tier| tier.as_str() == word);
    found.ok_or_else(|| unknown_value(key, word, TIERS.map(Tier::as_str)))
}

fn parse_ruling(key: &str, word: &str) -> Result<Ruling, PolicyFileError> {
    const RULINGS: [Ruling; 3] = [Ruling::Release, Ruling::Hold, Ruling::Seize];
    let found = RULINGS.into_iter().find(|ruling| ruling.as_str() == word);
    found.ok_or_else(|| unknown_value(key, word, RULINGS.map(Ruling::as_str)))
}

fn parse_scope(key: &str, word: &str) -> Result<Scope, PolicyFileError> {
    match (word, word.strip_prefix(COMMODITY_SCOPE_PREFIX)) {
        ("every", _) => Ok(Scope::Every),
        ("laden", _) => Ok(Scope::Laden),
        (_, Some(prefix)) if !prefix.is_empty() && prefix.bytes().all(|byte| byte.is_ascii_digit()) => {
            Ok(Scope::Commodity(prefix.to_owned()))
        }
        _ => Err(unknown_value(key, word, ["every", "laden", "hs:<digits>"])),
    }
}

fn unknown_value<const N: usize>(key: &str, value: &str, allowed: [&str; N]) -> PolicyFileError {
    PolicyFileError::Word {
        key: key.to_owned(),
        value: value.to_owned(),
        expected: format!("one of {}", allowed.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::rescan::RescanPolicy;

    use super::*;

    fn initial_policy_toml() -> String {
        policy_to_toml(&Policy::initial()).unwrap()
    }

    #[test]
    fn accepts_crlf_bom_and_utf16() {
        let text = initial_policy_toml().replace('\n', "\r\n");
        let with_bom = format!("\u{feff}{text}");
        let utf16: Vec<u8> = with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes(), with_bom.as_bytes(), &utf16] {
            assert_eq!(policy_from_toml(bytes).unwrap(), Policy::initial());
        }
        let error = policy_from_toml(b"name = \"caf\xe9\"").unwrap_err().to_string();
        assert!(error.contains("line 1: byte 0xe9"), "{error}");
    }

    #[test]
    fn all_detectors_policy_is_valid_and_uses_every_modality() {
        let policy = all_detectors_policy().unwrap();
        policy.check().unwrap();
        for modality in Modality::ALL {
            assert!(policy.coefficient_permille(modality) > 0, "{modality}");
        }
        // The initial policy's finding rules carry over, except for `SubstanceFound`. Harmless ions can mimic a
        // substance, so that finding does not force a tier. It only counts through its weight of evidence.
        let is_judged_by_weight = |rule: &&FindingRule| rule.code == FindingCode::SubstanceFound;
        let initial_rules = Policy::initial().findings;
        assert!(initial_rules.iter().any(|rule| is_judged_by_weight(&rule)));
        for rule in initial_rules.iter().filter(|rule| !is_judged_by_weight(rule)) {
            assert!(policy.findings.contains(rule), "{rule:?}");
        }
        assert!(policy.watch.is_some(), "a trained policy must have drift baselines");
        let shipped = shipped_models().map(Digest::of);
        let referenced = policy.manifest_models.iter().map(|entry| entry.model);
        let referenced: Vec<Digest> = referenced.chain(policy.image_model).collect();
        assert_eq!(referenced, shipped, "the referenced models must be shipped");
    }

    #[test]
    fn policy_round_trips_with_the_same_digest() {
        let mut policy = Policy::initial();
        policy.required.push(Requirement {
            modality: Modality::Nqr,
            scope: Scope::Commodity("3602".to_owned()),
            degraded_is_enough: false,
            otherwise: Tier::Exam,
        });
        policy.look_again = Some(RescanPolicy {
            with: Modality::RadiographyAbove,
            from: -20_000,
            lowers: 1_500,
            makes_up_for: Modality::Radiography,
            wait_s: 900,
        });
        let parsed = policy_from_toml(&policy_to_toml(&policy).unwrap()).unwrap();
        assert_eq!(parsed, policy);
        assert_eq!(parsed.digest(), policy.digest());
    }

    #[test]
    fn errors_report_the_invalid_key() {
        let error_after_replacing = |from: &str, to: &str| {
            let text = initial_policy_toml();
            assert!(text.contains(from), "{text}");
            policy_from_toml(&text.replacen(from, to, 1)).unwrap_err().to_string()
        };
        for (from, to, expected) in [
            ("scope = \"every\"", "scope = \"some\"", "required[0].scope = \"some\""),
            ("scope = \"every\"", "scope = \"hs:x\"", "every, laden"),
            (
                "modality = \"radiation\"",
                "modality = \"radar\"",
                "required[0].modality",
            ),
            ("NEUTRON_ALARM", "NEUTRON", "findings[0].code = \"NEUTRON\""),
            ("tier = \"exam\"", "tier = \"maybe\"", "release, review, exam"),
            ("[families.people]", "[families.ghosts]", "families.ghosts"),
            ("manifest = 1000", "manifesto = 1000", "coefficients.manifesto"),
            ("manifest = 1000", "manifest = 3000", "between 0 and 2000"),
            ("passes_max = 8", "passes_max = 0", "passes_max"),
            ("passes_max = 8", "passes = 8", "unknown field `passes`"),
            ("passes_max = 8\n", "", "missing field `passes_max`"),
            ("passes_max = 8", "passes_max = \"many\"", "line"),
        ] {
            let error = error_after_replacing(from, to);
            assert!(error.contains(expected), "{from} -> {to}: {error}");
        }
    }
}
