//! Validates a parsed scenario file and converts it to a `World`.

use std::collections::BTreeMap;

use portcullis_domain::evidence::{Modality, ThreatFamily};

use super::file::{Dependence, File};
use super::{ByFamily, Sensor, World};
use crate::binormal::Correlation;

/// The offending key and the reason it is invalid.
type InvalidKey = (String, String);

pub(super) fn build_world(file: File) -> Result<World, InvalidKey> {
    if file.name.trim().is_empty() || file.name.len() > 64 {
        return invalid("name", "must be 1 to 64 bytes long");
    }
    let threat_share = parse_family_values("containers.threat_share", &file.containers.threat_share, check_fraction)?;
    if threat_share.iter().sum::<f64>() > 0.5 {
        return invalid(
            "containers.threat_share",
            "the threat families add up to more than half of all containers",
        );
    }
    let per_hour = file.containers.per_hour;
    if !(per_hour > 0.0 && per_hour.is_finite()) {
        return invalid("containers.per_hour", "must be greater than 0");
    }
    if file.sensor.is_empty() {
        return invalid("sensor", "at least one is required");
    }
    let mut sensors: Vec<Sensor> = Vec::new();
    for (index, raw) in file.sensor.into_iter().enumerate() {
        let key = |name: &str| format!("sensor[{index}].{name}");
        let modality = parse_modality(&key("modality"), &raw.modality)?;
        if sensors.iter().any(|other| other.modality == modality) {
            return invalid(
                key("modality"),
                format!("{modality} is listed twice; list each modality once"),
            );
        }
        sensors.push(Sensor {
            modality,
            d_prime: parse_family_values(&key("d_prime"), &raw.d_prime, check_d_prime)?,
            seconds: check_seconds(key("seconds"), raw.seconds)?,
            shielded_share: check_fraction(key("shielded_share"), raw.shielded_share)?,
            failed_share: check_fraction(key("failed_share"), raw.failed_share)?,
            drift_per_hour: check_drift(key("drift_per_hour"), raw.drift_per_hour)?,
        });
    }
    let mut deliberate_shielding_rates = vec![0.0; sensors.len()];
    for (modality_name, value) in file.adversary.shields {
        let key = format!("adversary.shields.{modality_name}");
        let position = sensor_index(&key, &modality_name, &sensors)?;
        if let Some(slot) = deliberate_shielding_rates.get_mut(position) {
            *slot = check_fraction(key, value)?;
        }
    }
    Ok(World {
        name: file.name,
        threat_share,
        per_hour,
        dependence: build_correlation(&file.dependence, &sensors)?,
        sensors,
        shields: deliberate_shielding_rates,
    })
}

fn build_correlation(pairs: &[Dependence], sensors: &[Sensor]) -> Result<Correlation, InvalidKey> {
    let mut rho_by_pair: BTreeMap<(usize, usize), f64> = BTreeMap::new();
    for (index, pair) in pairs.iter().enumerate() {
        let key = |name: &str| format!("dependence[{index}].{name}");
        let [a, b] = pair.sensors.as_slice() else {
            return invalid(key("sensors"), "specify two modalities");
        };
        let (a, b) = (
            sensor_index(&key("sensors"), a, sensors)?,
            sensor_index(&key("sensors"), b, sensors)?,
        );
        if a == b {
            return invalid(key("sensors"), "specify two different modalities");
        }
        if !(pair.rho > -1.0 && pair.rho < 1.0) {
            return invalid(key("rho"), format!("{} is not strictly between -1 and 1", pair.rho));
        }
        if rho_by_pair.insert((a.min(b), a.max(b)), pair.rho).is_some() {
            return invalid(key("sensors"), "this pair is listed twice; list each pair once");
        }
    }
    let rho = |i: usize, j: usize| {
        if i == j {
            1.0
        } else {
            rho_by_pair.get(&(i.min(j), i.max(j))).copied().unwrap_or(0.0)
        }
    };
    let size = sensors.len();
    Correlation::new((0..size).map(|i| (0..size).map(|j| rho(i, j)).collect()).collect())
        .map_err(|error| ("dependence.rho".to_owned(), error.to_string()))
}

fn sensor_index(key: &str, name: &str, sensors: &[Sensor]) -> Result<usize, InvalidKey> {
    let modality = parse_modality(key, name)?;
    sensors
        .iter()
        .position(|sensor| sensor.modality == modality)
        .ok_or_else(|| {
            (
                key.to_owned(),
                format!("this scenario has no sensor with modality {name}"),
            )
        })
}

fn parse_modality(key: &str, name: &str) -> Result<Modality, InvalidKey> {
    name.parse()
        .map_err(|error: portcullis_domain::id::InvalidId| (key.to_owned(), error.to_string()))
}

fn parse_family_values(
    key: &str,
    values: &BTreeMap<String, f64>,
    check: impl Fn(String, f64) -> Result<f64, InvalidKey>,
) -> Result<ByFamily, InvalidKey> {
    let mut all = ByFamily::default();
    for (name, value) in values {
        let key = format!("{key}.{name}");
        let family = ThreatFamily::ALL.into_iter().find(|family| family.as_str() == name);
        let Some(slot) = family.and_then(|family| all.get_mut(family.index())) else {
            let known = ThreatFamily::ALL.map(ThreatFamily::as_str).join(", ");
            return invalid(key, format!("unknown threat family; expected one of {known}"));
        };
        *slot = check(key, *value)?;
    }
    Ok(all)
}

fn check_fraction(key: String, value: f64) -> Result<f64, InvalidKey> {
    if (0.0..=1.0).contains(&value) {
        Ok(value)
    } else {
        invalid(key, format!("{value} is not a fraction from 0 to 1"))
    }
}

fn check_d_prime(key: String, value: f64) -> Result<f64, InvalidKey> {
    // Beyond 10 standard deviations, a Gaussian model does not describe any real sensor.
    if (0.0..=10.0).contains(&value) {
        Ok(value)
    } else {
        invalid(key, format!("{value} is not between 0 and 10 standard deviations"))
    }
}

fn check_seconds(key: String, value: f64) -> Result<f64, InvalidKey> {
    if (0.0..=86_400.0).contains(&value) {
        Ok(value)
    } else {
        invalid(key, format!("{value} is not between 0 and 86,400 seconds"))
    }
}

fn check_drift(key: String, value: f64) -> Result<f64, InvalidKey> {
    if value.abs() <= 10.0 {
        Ok(value)
    } else {
        invalid(key, format!("{value} is not between -10 and 10 standard deviations"))
    }
}

fn invalid<T>(key: impl Into<String>, reason: impl Into<String>) -> Result<T, InvalidKey> {
    Err((key.into(), reason.into()))
}
