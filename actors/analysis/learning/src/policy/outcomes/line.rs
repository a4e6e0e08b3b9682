//! Parses and validates one line of an outcomes file. Each line holds one container's evidence and examination result.

use std::collections::BTreeMap;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{
    DetectionCapability, Evidence, Modality, ReadingRange, SampleFinding, Step, ThreatFamily, WEIGHT_LIMIT, Weights,
};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{DeviceId, Digest, SampleNo, Timestamp};
use portcullis_domain::manifest::{GoodsItem, Manifest};
use serde::Deserialize;

/// A field path and an error message.
type FieldError = (String, String);

/// Maximum number of evidence entries per container.
const EVIDENCE_MAX: usize = 64;
/// Maximum number of goods items per container.
const GOODS_MAX: usize = 999;
/// With a lower sampling probability, one sample would represent more containers than a port handles.
const PROBABILITY_MIN: f64 = 1e-6;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Line {
    container: String,
    #[serde(default)]
    at_ms: u64,
    selection: Selection,
    sampling_probability: f64,
    /// The threat families that the examination found.
    content: Vec<String>,
    #[serde(default)]
    empty: bool,
    #[serde(default)]
    commodity_codes: Vec<String>,
    evidence: Vec<EvidenceEntry>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Selection {
    Random,
    Targeted,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct EvidenceEntry {
    modality: String,
    /// How well the sensor could observe the load: `clear`, `degraded` or `shielded`.
    ability: String,
    weights: BTreeMap<String, i64>,
    /// The time step of the pass at which the evidence became available.
    sample: Option<u32>,
    #[serde(default)]
    findings: Vec<String>,
}

/// A container with its examination result.
#[derive(Debug, Clone)]
pub(super) struct Outcome {
    pub(super) container: String,
    pub(super) at: Timestamp,
    /// Whether the container was selected at random, regardless of risk.
    pub(super) random: bool,
    /// The probability that such a container is selected for examination: above 0 and at most 1.
    pub(super) sampling_probability: f64,
    /// The threat families found, without duplicates.
    pub(super) threats: Vec<ThreatFamily>,
    pub(super) manifest: Manifest,
    pub(super) evidence: Vec<Evidence>,
}

impl Outcome {
    /// Parses one line of JSON.
    pub(super) fn parse(line: &[u8]) -> Result<Self, FieldError> {
        // An empty field path refers to the whole line. Serde's message already names any missing or unknown field.
        let line: Line = serde_json::from_slice(line).map_err(|error| (String::new(), error.to_string()))?;
        let container =
            EquipmentId::new(&line.container).map_err(|error| field_error("container", error.to_string()))?;
        let probability = line.sampling_probability;
        if !(PROBABILITY_MIN..=1.0).contains(&probability) {
            return Err(field_error(
                "sampling_probability",
                format!(
                    "{probability} is not between {PROBABILITY_MIN} and 1; it is the probability that such a \
                     container was selected for examination"
                ),
            ));
        }
        let mut threats = Vec::new();
        for (index, name) in line.content.iter().enumerate() {
            let field = format!("content[{index}]");
            let family = parse_family(&field, name)?;
            if threats.contains(&family) {
                return Err(field_error(
                    field,
                    format!("{family} is listed twice; list each family once"),
                ));
            }
            threats.push(family);
        }
        if line.commodity_codes.len() > GOODS_MAX {
            return Err(field_error(
                "commodity_codes",
                format!("there are more than {GOODS_MAX} items"),
            ));
        }
        if line.evidence.len() > EVIDENCE_MAX {
            return Err(field_error(
                "evidence",
                format!("there are more than {EVIDENCE_MAX} pieces of evidence"),
            ));
        }
        let at = Timestamp(line.at_ms);
        let evidence = line
            .evidence
            .into_iter()
            .enumerate()
            .map(|(index, entry)| parse_evidence(&format!("evidence[{index}]"), entry, at))
            .collect::<Result<Vec<_>, _>>()?;
        Ok(Self {
            container: container.as_str().to_owned(),
            at,
            random: line.selection == Selection::Random,
            sampling_probability: probability,
            threats,
            manifest: manifest(line.empty, line.commodity_codes),
            evidence,
        })
    }
}

/// Builds a manifest with only the fields that policy requirements and their scopes depend on.
fn manifest(empty: bool, commodity_codes: Vec<String>) -> Manifest {
    Manifest {
        empty,
        goods: commodity_codes
            .into_iter()
            .zip(1..)
            .map(|(commodity_code, sequence)| GoodsItem {
                sequence,
                commodity_code: commodity_code.into(),
                ..GoodsItem::default()
            })
            .collect(),
        ..Manifest::default()
    }
}

fn parse_evidence(path: &str, entry: EvidenceEntry, at: Timestamp) -> Result<Evidence, FieldError> {
    let field = |name: &str| format!("{path}.{name}");
    let modality: Modality = entry
        .modality
        .parse()
        .map_err(|error: portcullis_domain::id::InvalidId| field_error(field("modality"), error.to_string()))?;
    let abilities = [
        DetectionCapability::Clear,
        DetectionCapability::Degraded,
        DetectionCapability::Shielded,
    ];
    let ability = abilities
        .into_iter()
        .find(|ability| ability.as_str() == entry.ability)
        .ok_or_else(|| {
            field_error(
                field("ability"),
                format!("{:?} is not one of clear, degraded, shielded", entry.ability),
            )
        })?;
    let mut weights = Weights::ZERO;
    for (name, value) in &entry.weights {
        let field = field(&format!("weights.{name}"));
        let family = parse_family(&field, name)?;
        let weight = i32::try_from(*value)
            .ok()
            .filter(|weight| weight.unsigned_abs() <= WEIGHT_LIMIT.unsigned_abs())
            .ok_or_else(|| {
                field_error(
                    field,
                    format!("{value} exceeds the limit of {WEIGHT_LIMIT} milli-decibans"),
                )
            })?;
        weights = weights.with_weight(family, weight);
    }
    // Manifest evidence is available before the pass, so it defaults to sample 0.
    let is_manifest = modality == Modality::Manifest;
    let sample = SampleNo(entry.sample.unwrap_or(u32::from(!is_manifest)));
    let findings = entry
        .findings
        .iter()
        .enumerate()
        .map(|(index, name)| {
            let code: FindingCode = name.parse().map_err(|error: portcullis_domain::id::InvalidId| {
                field_error(field(&format!("findings[{index}]")), error.to_string())
            })?;
            Ok(SampleFinding {
                sample,
                finding: Finding::new(code, "", ""),
            })
        })
        .collect::<Result<Vec<_>, FieldError>>()?;
    let device = DeviceId::new(modality.as_str()).ok().filter(|_| !is_manifest);
    let evidence = Evidence {
        modality,
        readings: device.map(|device| ReadingRange {
            device,
            boot: 1,
            first: 1,
            last: 1,
        }),
        // The file has no raw readings to hash.
        digest: Digest([0; 32]),
        interpreter: "outcomes/1".to_owned(),
        score: None,
        gases: Vec::new(),
        captured_at: at,
        findings,
        steps: vec![Step {
            sample,
            ability,
            weights,
        }],
    };
    evidence.check().map_err(|error| field_error(path, error.to_string()))?;
    Ok(evidence)
}

fn parse_family(field: &str, name: &str) -> Result<ThreatFamily, FieldError> {
    ThreatFamily::ALL
        .into_iter()
        .find(|family| family.as_str() == name)
        .ok_or_else(|| {
            let known = ThreatFamily::ALL.map(ThreatFamily::as_str).join(", ");
            field_error(
                field,
                format!("{name:?} is not a threat family; expected one of {known}"),
            )
        })
}

fn field_error(field: impl Into<String>, reason: impl Into<String>) -> FieldError {
    (field.into(), reason.into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const VALID_LINE: &str = r#"{"container":"CBHU6192031","at_ms":5,"selection":"random","sampling_probability":0.01,
        "content":["narcotics"],"empty":false,"commodity_codes":["180400"],"evidence":[
        {"modality":"manifest","ability":"clear","weights":{"undeclared":-1000}},
        {"modality":"ocr","ability":"degraded","sample":2,"weights":{},"findings":["OCR_MISMATCH"]}]}"#;

    #[test]
    fn parses_a_valid_line() {
        let outcome = Outcome::parse(VALID_LINE.as_bytes()).unwrap();
        assert_eq!(outcome.threats, [ThreatFamily::Narcotics]);
        assert_eq!(outcome.evidence[0].steps[0].sample, SampleNo(0));
        assert_eq!(
            outcome.evidence[0].steps[0]
                .weights
                .for_family(ThreatFamily::Undeclared),
            -1_000
        );
        assert_eq!(outcome.evidence[1].findings[0].finding.code, FindingCode::OcrMismatch);
        assert_eq!(outcome.manifest.goods[0].commodity_code, "180400");
    }

    #[test]
    fn invalid_values_are_rejected_with_their_field_path() {
        for (from, to, field) in [
            ("CBHU6192031", "CBHU,", "container"),
            (":0.01", ":0", "sampling_probability"),
            (":0.01", ":1.5", "sampling_probability"),
            (":0.01", ":-1e-9", "sampling_probability"),
            ("\"narcotics\"", "\"drugs\"", "content[0]"),
            ("[\"narcotics\"]", "[\"people\",\"people\"]", "content[1]"),
            ("\"ocr\"", "\"sniffer\"", "evidence[1].modality"),
            ("\"degraded\"", "\"dim\"", "evidence[1].ability"),
            ("-1000", "70001", "evidence[0].weights.undeclared"),
            ("-1000", "-9223372036854775808", "evidence[0].weights.undeclared"),
            ("\"undeclared\":", "\"tax\":", "evidence[0].weights.tax"),
            ("OCR_MISMATCH", "OCR", "evidence[1].findings[0]"),
            ("\"random\"", "\"chosen\"", ""),
            ("\"at_ms\"", "\"at\"", ""),
            ("-1000", "-1000.5", ""),
        ] {
            assert!(VALID_LINE.contains(from), "{from}");
            let invalid = VALID_LINE.replacen(from, to, 1);
            let (found, reason) = Outcome::parse(invalid.as_bytes()).unwrap_err();
            assert_eq!(found, field, "{to}: {reason}");
            assert!(!reason.is_empty());
        }
    }

    proptest! {
        #[test]
        fn arbitrary_input_never_panics(bytes in prop::collection::vec(any::<u8>(), 0..200), cut in 0..400_usize) {
            let _ = Outcome::parse(&bytes);
            let _ = Outcome::parse(VALID_LINE.as_bytes().get(..cut).unwrap_or_default());
        }
    }
}
