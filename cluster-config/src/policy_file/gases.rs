//! The `[gases]` table of a policy file.

use std::collections::BTreeMap;

use portcullis_domain::evidence::{Score, ThreatFamily};
use portcullis_domain::gas::Gas;
use portcullis_domain::policy::GasRule;
use serde::{Deserialize, Serialize};

use super::PolicyFileError;
use super::sensor_kind::{PointEntry, invalid, parse_custom_name, read_points, write_points};

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct GasEntry {
    limit_ppm: Option<f64>,
    /// The limit for flammability, in percent of the lower explosive limit (LEL).
    limit_percent_lel: Option<f64>,
    required: Option<bool>,
    /// The threat family that this gas indicates.
    marker_of: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    calibration: Vec<PointEntry>,
}

impl GasEntry {
    fn limit(&self, gas: Gas, path: &str) -> Result<Option<Score>, PolicyFileError> {
        let refuse = |reason: &str| Err(PolicyFileError::Contradiction(format!("{path}: {reason}")));
        let limit = match (gas.is_flammability(), self.limit_ppm, self.limit_percent_lel) {
            (false, ppm, None) => ppm,
            (true, None, percent) if percent.is_none_or(|percent| percent > 0.0 && percent < 100.0) => percent,
            (true, ..) => return refuse("give limit_percent_lel, above 0 and below 100"),
            (false, ..) => return refuse("give limit_ppm; limit_percent_lel is only for flammability"),
        };
        limit
            .map(Score::from_f64)
            .transpose()
            .map_err(|error| invalid(&format!("{path}.limit_ppm"), &error))
    }
}

pub(super) fn read(table: &BTreeMap<String, GasEntry>) -> Result<Vec<GasRule>, PolicyFileError> {
    let rule = |(key, entry): (&String, &GasEntry)| {
        let path = format!("gases.{key}");
        let gas = key.parse().map_err(|error| invalid(&path, &error))?;
        let family = entry
            .marker_of
            .as_ref()
            .map(|name| parse_custom_name(&format!("{path}.marker_of"), name));
        Ok(GasRule {
            gas,
            limit: entry.limit(gas, &path)?,
            required: entry.required,
            marker_of: family.transpose()?.map(ThreatFamily::from_name),
            calibration: read_points(&path, &entry.calibration)?,
        })
    };
    table.iter().map(rule).collect()
}

pub(super) fn write(rules: &[GasRule]) -> BTreeMap<String, GasEntry> {
    let entry = |rule: &GasRule| GasEntry {
        limit_ppm: rule.limit.filter(|_| !rule.gas.is_flammability()).map(Score::to_f64),
        limit_percent_lel: rule.limit.filter(|_| rule.gas.is_flammability()).map(Score::to_f64),
        required: rule.required,
        marker_of: rule.marker_of.map(|family| family.to_string()),
        calibration: write_points(&rule.calibration),
    };
    rules.iter().map(|rule| (rule.gas.to_string(), entry(rule))).collect()
}

#[cfg(test)]
mod tests {
    use super::super::{policy_from_toml, policy_to_toml};
    use super::*;

    #[test]
    fn limits_round_trip_and_mistakes_are_refused_with_their_key() {
        let parse_rows = |rows: &str| {
            policy_from_toml(&format!(
                "{}\n[gases]\n{rows}",
                include_str!("../../policies/selective.toml")
            ))
        };
        let policy = parse_rows(
            "PH3 = { limit_ppm = 0.1 }\nbenzene = { required = false }\nflammability = { limit_percent_lel = 5 }",
        )
        .unwrap();
        assert_eq!(
            policy.exposure_limit("phosphine".parse().unwrap()),
            Some(Score(100_000))
        );
        assert_eq!(policy_from_toml(&policy_to_toml(&policy).unwrap()), Ok(policy));
        for (rows, expected) in [
            ("PH3 = { limit_ppm = 0 }", "gases.phosphine.limit_ppm"),
            ("flammability = { limit_ppm = 5000 }", "give limit_percent_lel"),
            ("PH3 = { limit_percent_lel = 5 }", "give limit_ppm"),
            ("O2 = { limit_ppm = 19.5 }", "195000"),
            ("PH3 = {}\nphosphine = {}", "named twice"),
            ("benzine = { required = false }", "correct its name"),
            (
                "limonene = { calibration = [{ score = 1, weight = 1 }] }",
                "sensor_kinds",
            ),
        ] {
            let error = parse_rows(rows).unwrap_err().to_string();
            assert!(error.contains(expected), "{rows}: {error}");
        }
    }
}
