//! The `[sensor_kinds.NAME]` tables of a policy file.

use portcullis_domain::evidence::{CustomName, Modality, Score, ThreatFamily};
use portcullis_domain::id::InvalidId;
use portcullis_domain::policy::{Algorithm, ScorePoint, SensorKind};
use serde::{Deserialize, Serialize};

use super::{PolicyFileError, unknown_value};

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SensorKindEntry {
    families: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    algorithm: Option<AlgorithmEntry>,
    calibration: Vec<PointEntry>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct AlgorithmEntry {
    model: String,
    version: String,
    input: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PointEntry {
    score: f64,
    weight: i32,
}

/// The `input` value for an algorithm that consumes readings from the sensor kind's own devices.
const OPAQUE: &str = "opaque";

pub(super) fn parse_custom_name(key: &str, text: &str) -> Result<CustomName, PolicyFileError> {
    text.parse().map_err(|error| invalid(key, &error))
}

pub(super) fn invalid(key: &str, error: &InvalidId) -> PolicyFileError {
    PolicyFileError::Shape(format!("{key}: {error}"))
}

pub(super) fn read_points(path: &str, points: &[PointEntry]) -> Result<Vec<ScorePoint>, PolicyFileError> {
    let calibration = points.iter().enumerate().map(|(index, point)| {
        let score = Score::from_f64(point.score);
        Ok(ScorePoint {
            score: score.map_err(|error| invalid(&format!("{path}.calibration[{index}].score"), &error))?,
            weight: point.weight,
        })
    });
    calibration.collect()
}

pub(super) fn write_points(points: &[ScorePoint]) -> Vec<PointEntry> {
    let point = |point: &ScorePoint| PointEntry {
        score: point.score.to_f64(),
        weight: point.weight,
    };
    points.iter().map(point).collect()
}

impl SensorKindEntry {
    pub(super) fn read(&self, key: &str) -> Result<SensorKind, PolicyFileError> {
        let path = format!("sensor_kinds.{key}");
        let kind_name = parse_custom_name(&path, key)?;
        let algorithm = self.algorithm.as_ref().map(|entry| {
            let input = match entry.input.parse() {
                Ok(images @ (Modality::Radiography | Modality::RadiographyAbove)) => images,
                _ if entry.input == OPAQUE => Modality::Custom(kind_name),
                _ => {
                    let inputs = ["radiography", "radiography_above", OPAQUE];
                    return Err(unknown_value(&format!("{path}.algorithm.input"), &entry.input, inputs));
                }
            };
            Ok(Algorithm {
                model: entry.model.clone(),
                version: entry.version.clone(),
                input,
            })
        });
        let families = self.families.iter();
        let families =
            families.map(|family| parse_custom_name(&format!("{path}.families"), family).map(ThreatFamily::from_name));
        Ok(SensorKind {
            name: kind_name,
            algorithm: algorithm.transpose()?,
            families: families.collect::<Result<_, _>>()?,
            calibration: read_points(&path, &self.calibration)?,
        })
    }
}

impl From<&SensorKind> for SensorKindEntry {
    fn from(kind: &SensorKind) -> Self {
        Self {
            families: kind.families.iter().map(ToString::to_string).collect(),
            algorithm: kind.algorithm.as_ref().map(|algorithm| AlgorithmEntry {
                model: algorithm.model.clone(),
                version: algorithm.version.clone(),
                input: algorithm
                    .input
                    .custom_name()
                    .map_or(algorithm.input.as_str(), |_| OPAQUE)
                    .to_owned(),
            }),
            calibration: write_points(&kind.calibration),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{policy_from_toml, policy_to_toml};

    const EXAMPLE: &str = include_str!("../../policies/bio-agent.toml");
    const FAMILIES: &str = r#"families = ["biological"]"#;

    fn with_input(input: &str) -> String {
        format!(
            r#"algorithm = {{ model = "net", version = "2", input = "{input}" }}{}{FAMILIES}"#,
            '\n'
        )
    }

    #[test]
    fn sensor_kinds_round_trip_with_each_source() {
        for source in [FAMILIES.to_owned(), with_input("opaque"), with_input("radiography")] {
            let policy = policy_from_toml(&EXAMPLE.replace(FAMILIES, &source)).unwrap();
            assert_eq!(policy.sensor_kinds[0].algorithm.is_some(), source != FAMILIES);
            assert_eq!(policy_from_toml(&policy_to_toml(&policy).unwrap()), Ok(policy));
        }
    }

    #[test]
    fn errors_report_the_invalid_key() {
        for (from, to, expected) in [
            (r#"= "bio_agent""#, r#"= "bio_agnet""#, "required[0].modality"),
            ("bio_agent = 1000", "bio = 1000", "or a name under [sensor_kinds]"),
            ("bio_agent = 1000", "", "coefficients.bio_agent"),
            ("biological = {", "biologic = {", "families.biologic"),
            ("sensor_kinds.bio_agent", "sensor_kinds.Bio-Agent", "a-z, 0-9 and _"),
            ("score = 0.5", "score = nan", "calibration[1].score"),
            ("score = 0.5", "score = 1", "calibration[2]: scores must ascend"),
            (FAMILIES, &with_input("trace"), "algorithm.input"),
        ] {
            let error = policy_from_toml(&EXAMPLE.replace(from, to)).unwrap_err().to_string();
            assert!(error.contains(expected), "{to}: {error}");
        }
    }
}
