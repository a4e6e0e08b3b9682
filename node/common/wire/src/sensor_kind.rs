//! Conversions for custom sensor kinds, gas rules and score readings.

use portcullis_domain::evidence::{DetectionCapability, Modality, Score, ThreatFamily};
use portcullis_domain::policy::{
    Algorithm, CUSTOM_FAMILIES_MAX, GasRule, NAME_MAX, SCORE_POINTS_MAX, ScorePoint, SensorKind,
};
use portcullis_domain::reading::ScoreReading;
use portcullis_proto::v1 as pb;

use crate::invalid::{self, InvalidField};
use crate::vocabulary::{decode_ability, decode_modality, encode_ability, encode_modality};

pub(crate) fn decode_kind(kind: pb::PolicySensorKind) -> Result<SensorKind, InvalidField> {
    let name = invalid::parse("name", &kind.name)?;
    let algorithm = |spec: pb::PolicyAlgorithm| {
        Ok::<_, InvalidField>(Algorithm {
            input: match spec.input() {
                pb::Modality::Custom => Modality::Custom(name),
                _ => decode_modality("algorithm.input", spec.input)?,
            },
            model: invalid::bounded_text("algorithm.model", spec.model, NAME_MAX)?,
            version: invalid::bounded_text("algorithm.version", spec.version, NAME_MAX)?,
        })
    };
    let families_max = ThreatFamily::ALL.len() + CUSTOM_FAMILIES_MAX;
    Ok(SensorKind {
        name,
        algorithm: kind.algorithm.map(algorithm).transpose()?,
        families: invalid::bounded_list("families", kind.families, families_max, |family| {
            invalid::parse("", &family).map(ThreatFamily::from_name)
        })?,
        calibration: decode_points(kind.calibration)?,
    })
}

pub(crate) fn encode_kind(kind: &SensorKind) -> pb::PolicySensorKind {
    pb::PolicySensorKind {
        name: kind.name.to_string(),
        algorithm: kind.algorithm.as_ref().map(|algorithm| pb::PolicyAlgorithm {
            model: algorithm.model.clone(),
            version: algorithm.version.clone(),
            input: encode_modality(algorithm.input).into(),
        }),
        families: kind.families.iter().map(ToString::to_string).collect(),
        calibration: encode_points(&kind.calibration),
    }
}

fn decode_points(points: Vec<pb::PolicyScorePoint>) -> Result<Vec<ScorePoint>, InvalidField> {
    invalid::bounded_list("calibration", points, SCORE_POINTS_MAX, |point| {
        Ok(ScorePoint {
            score: Score(point.score_millionths),
            weight: point.weight_milli_decibans,
        })
    })
}

fn encode_points(points: &[ScorePoint]) -> Vec<pb::PolicyScorePoint> {
    let point = |point: &ScorePoint| pb::PolicyScorePoint {
        score_millionths: point.score.0,
        weight_milli_decibans: point.weight,
    };
    points.iter().map(point).collect()
}

pub(crate) fn decode_gas_rule(rule: pb::PolicyGas) -> Result<GasRule, InvalidField> {
    let family = rule.marker_of.map(|name| invalid::parse("marker_of", &name));
    Ok(GasRule {
        gas: invalid::parse("gas", &rule.gas)?,
        limit: rule.limit_ppm_millionths.map(Score),
        required: rule.required,
        marker_of: family.transpose()?.map(ThreatFamily::from_name),
        calibration: decode_points(rule.calibration)?,
    })
}

pub(crate) fn encode_gas_rule(rule: &GasRule) -> pb::PolicyGas {
    pb::PolicyGas {
        gas: rule.gas.to_string(),
        limit_ppm_millionths: rule.limit.map(|limit| limit.0),
        required: rule.required,
        marker_of: rule.marker_of.map(|family| family.to_string()),
        calibration: encode_points(&rule.calibration),
    }
}

pub(crate) fn decode_score(reading: pb::ScoreReading) -> Result<ScoreReading, InvalidField> {
    // `ability` rates how well the sensor could measure. `Shielded` means that it could not measure at all.
    let ability = match reading.ability {
        0 => DetectionCapability::Clear,
        given => decode_ability("ability", given)?,
    };
    let score = reading.score.map(Score::from_f64).transpose();
    let score = score.map_err(|error| InvalidField::new("score", error.to_string()))?;
    if score.is_none() && ability != DetectionCapability::Shielded {
        let reason = "it is required; if the sensor could not measure, send ABILITY_SHIELDED";
        return Err(InvalidField::new("score", reason));
    }
    Ok(ScoreReading { score, ability })
}

pub(crate) fn encode_score(reading: &ScoreReading) -> pb::ScoreReading {
    pb::ScoreReading {
        score: reading.score.map(Score::to_f64),
        ability: encode_ability(reading.ability).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_score_is_a_finite_number_unless_the_sensor_reports_a_fault() {
        let decode = |score, ability: pb::Ability| {
            let ability = ability.into();
            decode_score(pb::ScoreReading { score, ability }).map_err(|invalid| invalid.field)
        };
        let clear = decode(Some(0.25), pb::Ability::Unspecified).unwrap();
        assert_eq!(
            (clear.score, clear.ability),
            (Some(Score(250_000)), DetectionCapability::Clear)
        );
        assert_eq!(decode_score(encode_score(&clear)), Ok(clear));
        assert_eq!(decode(None, pb::Ability::Shielded).unwrap().score, None);
        for score in [None, Some(f64::NAN), Some(f64::NEG_INFINITY), Some(2e9)] {
            assert_eq!(decode(score, pb::Ability::Clear), Err("score".to_owned()));
        }
    }
}
