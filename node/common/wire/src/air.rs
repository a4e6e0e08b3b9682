//! Protobuf conversions for container air measurements and their assessment, including unit conversion.

use portcullis_domain::air::{
    AirCheck, CarbonDioxideResult, Exposure, GasResult, Measurement, words_explaining_carbon_dioxide,
};
use portcullis_domain::command::{ExternalBody, ExternalCommand, VisitCommand};
use portcullis_domain::evidence::Score;
use portcullis_domain::gas::{FLAMMABILITY, GASES_MAX, Gas, GasReading};
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Policy;
use portcullis_proto::v1 as pb;

use crate::context::decode_context;
use crate::invalid::{self, InvalidField};
use crate::vocabulary::encode_family;

/// Litres of an ideal gas per mole at 25 °C and 101.325 kPa.
const MOLAR_VOLUME: f64 = 24.45;
/// A spectrometer's fit scatters around zero, so negative readings within this many detection limits count as zero.
/// Lower readings indicate a fault.
const NEGATIVE_NOISE_FACTOR: f64 = 3.0;
/// The abbreviations that gas meters use for the lower explosive limit (LEL), without the percent sign.
const LEL_UNITS: [&str; 4] = ["lel", "lfl", "ueg", "lie"];
/// Names under which gas meters report flammability, including the gases that they are calibrated with. Toxic gases are
/// left out, because even 1 %LEL of such a gas is far above its exposure limit.
const FLAMMABLE_NAMES: &str = "flammability flammable flammables flammable_gas flammable_gases combustible combustibles \
    combustible_gas comb ex methane ch4 propane c3h8 butane c4h10 pentane c5h12 hydrogen h2";

/// Returns the gas under which a reading is stored, and the factor that converts `unit` to that gas's unit.
fn resolve_gas_and_unit(gas: Gas, unit: &str) -> Result<(Gas, f64), InvalidField> {
    let refuse = |reason: &str| Err(InvalidField::new("unit", format!("{gas}: {reason}")));
    let is_named_lel = LEL_UNITS.contains(&gas.as_str());
    let is_in_lel =
        LEL_UNITS.contains(&unit.to_lowercase().trim_matches(['%', ' '])) || (is_named_lel && unit.trim() == "%");
    let is_flammable = is_named_lel || FLAMMABLE_NAMES.split(' ').any(|name| name == gas.as_str());
    match is_in_lel {
        true if is_flammable => Ok((invalid::parse("gas", FLAMMABILITY)?, 1.0)),
        true => refuse("use ppm for this gas, or record the %LEL reading as the gas \"flammability\""),
        false if gas.is_flammability() => refuse("use %LEL, percent of the lower explosive limit"),
        false => Ok((gas, ppm_per_unit(unit, gas)?)),
    }
}

fn ppm_per_unit(unit: &str, gas: Gas) -> Result<f64, InvalidField> {
    let refuse = |reason: String| InvalidField::new("unit", format!("{gas}: {reason}"));
    let mg_per_m3 = match unit.trim().to_lowercase().replace('³', "3").as_str() {
        "ppm" | "ppmv" | "ml/m3" => return Ok(1.0),
        "ppb" | "ppbv" => return Ok(1e-3),
        "%" | "vol%" | "%vol" => return Ok(1e4),
        "g/m3" => 1e3,
        "mg/m3" => 1.0,
        "ug/m3" | "\u{b5}g/m3" | "\u{3bc}g/m3" => 1e-3,
        _ => {
            return Err(refuse(
                "use ppm, ppb, %, g/m3, mg/m3 or ug/m3, or %LEL for flammability".to_owned(),
            ));
        }
    };
    let molar_mass = gas
        .molar_mass()
        .ok_or_else(|| refuse("its molar mass is not known; use ppm or ppb".to_owned()))?;
    Ok(mg_per_m3 * MOLAR_VOLUME * 100.0 / f64::from(molar_mass))
}

fn decode_gas(reading: pb::GasReading) -> Result<GasReading, InvalidField> {
    let (gas, factor) = resolve_gas_and_unit(invalid::parse("gas", &reading.gas)?, &reading.unit)?;
    let ppm = |field: &str, value: f64| {
        Score::from_f64(value * factor)
            .map_err(|_| InvalidField::new(field, format!("{gas}: give a number between 0 and 100 %")))
    };
    if reading.concentration.is_some() == reading.not_detected {
        return Err(InvalidField::new(
            "concentration",
            format!("{gas}: give either a concentration or not_detected"),
        ));
    }
    let noise = -NEGATIVE_NOISE_FACTOR * reading.detection_limit..0.0;
    let value = reading
        .concentration
        .map(|value| if noise.contains(&value) { 0.0 } else { value });
    Ok(GasReading {
        gas,
        concentration: value.map(|value| ppm("concentration", value)).transpose()?,
        detection_limit: ppm("detection_limit", reading.detection_limit)?,
        over_range: reading.over_range,
    })
}

pub(crate) fn decode_gases(gases: Vec<pb::GasReading>) -> Result<Vec<GasReading>, InvalidField> {
    let gases = invalid::bounded_list("gases", gases, GASES_MAX, decode_gas)?;
    GasReading::check_all(&gases).map_err(|reason| InvalidField::new("gases", reason))?;
    Ok(gases)
}

/// Decodes an officer's air measurement.
///
/// # Errors
/// Fails on the first invalid field.
pub fn decode_record_air(request: pb::RecordAirRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    let inspection = InspectionNo(invalid::positive("inspection", request.inspection)?);
    let measured_at = request
        .measured_at_ms
        .map(|ms| invalid::timestamp("measured_at_ms", ms));
    let check = AirCheck {
        gases: decode_gases(request.gases)?,
        vented: request.vented,
        measured_at: measured_at.transpose()?,
    }
    .into();
    Ok(context.command(ExternalBody::Visit(VisitCommand::RecordAir { inspection, check })))
}

fn encode_gas(reading: &GasReading) -> pb::GasReading {
    pb::GasReading {
        gas: reading.gas.to_string(),
        concentration: reading.concentration.map(Score::to_f64),
        detection_limit: reading.detection_limit.to_f64(),
        unit: reading.gas.unit().to_owned(),
        over_range: reading.over_range,
        not_detected: reading.concentration.is_none(),
    }
}

pub(crate) fn encode_gases(gases: &[GasReading]) -> Vec<pb::GasReading> {
    gases.iter().map(encode_gas).collect()
}

fn encode_exposure(exposure: Exposure) -> pb::Exposure {
    match exposure {
        Exposure::WithinLimit => pb::Exposure::WithinLimit,
        Exposure::NoLimit => pb::Exposure::NoLimit,
        Exposure::NotMeasured => pb::Exposure::NotMeasured,
        Exposure::Expired => pb::Exposure::Expired,
        Exposure::NotRuledOut => pb::Exposure::NotRuledOut,
        Exposure::Hazardous => pb::Exposure::Hazardous,
    }
}

pub(crate) fn encode_measurement(measurement: &Measurement<'_>) -> pb::AirMeasurement {
    pb::AirMeasurement {
        gases: encode_gases(measurement.gases),
        by: measurement.by.to_owned(),
        measured_at_ms: measurement.at.0,
        vented: measurement.vented,
    }
}

pub(crate) fn encode_air(case: &Inspection, policy: &Policy, now: Timestamp) -> pb::ContainerAir {
    let air = case.assess_air(policy, now);
    let result = |item: &GasResult<'_>| pb::GasResult {
        gas: item.gas.to_string(),
        exposure: encode_exposure(item.exposure).into(),
        limit_ppm: item.limit.filter(|_| !item.gas.is_flammability()).map(Score::to_f64),
        limit_percent_lel: item.limit.filter(|_| item.gas.is_flammability()).map(Score::to_f64),
        maximum_ppm: item.gas.max_safe_concentration().map(Score::to_f64),
        limit_is_minimum: item.gas.limit_is_minimum(),
        reading: item.reading.map(|(reading, _)| encode_gas(&reading)),
        by: item.reading.map_or("", |(_, measurement)| measurement.by).to_owned(),
        measured_at_ms: item.reading.map(|(_, measurement)| measurement.at.0),
        // The threat family that this gas indicates, if any.
        marker_of: item.marker_of.map_or(0, |family| encode_family(family).into()),
        weight_milli_decibans: item.weight,
    };
    pb::ContainerAir {
        exposure: encode_exposure(air.exposure).into(),
        gases: air.gases.iter().map(result).collect(),
        measurements: air.measurements.iter().map(encode_measurement).collect(),
        fumigation_declared: air.fumigation_declared,
        gas_emitting_goods: case.gas_emitting_goods().into_iter().map(u32::from).collect(),
        people_suspected: air.carbon_dioxide.suggests_people(),
        carbon_dioxide_explained: air.carbon_dioxide == CarbonDioxideResult::Explained,
        carbon_dioxide_explained_by: match air.carbon_dioxide {
            CarbonDioxideResult::Explained => Vec::from_iter(words_explaining_carbon_dioxide(&case.manifest)),
            CarbonDioxideResult::Unknown | CarbonDioxideResult::Excess(_) => Vec::new(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode_reading(
        gas: &str,
        concentration: Option<f64>,
        detection_limit: f64,
        unit: &str,
    ) -> Result<Vec<GasReading>, InvalidField> {
        decode_gases(vec![pb::GasReading {
            gas: gas.to_owned(),
            concentration,
            detection_limit,
            unit: unit.to_owned(),
            ..Default::default()
        }])
    }

    #[test]
    fn units_convert_to_ppm_and_round_trip() {
        for (gas, value, unit, ppm) in [
            ("PH3", 300.0, "ppb", 0.3),
            ("Methyl bromide", 3.89, "mg/m³", 1.0),
            ("HCHO", 123.0, "µg/m3", 0.1),
            ("O2", 20.9, "%", 209_000.0),
            ("benzene", -0.02, "PPM", 0.0),
        ] {
            let gases = decode_reading(gas, Some(value), 0.01, unit).unwrap();
            assert!(
                (gases[0].concentration.unwrap().to_f64() - ppm).abs() < 0.005,
                "{gases:?}"
            );
            assert_eq!(decode_gases(encode_gases(&gases)), Ok(gases));
        }
    }

    #[test]
    fn incomplete_or_impossible_readings_are_rejected() {
        for (gas, value, limit, unit, expected) in [
            ("PH3", None, 0.1, "ppm", "not_detected"),
            ("PH3", Some(0.0), 0.0, "ppm", "detection limit"),
            ("PH3", Some(-999.0), 0.1, "ppm", "between 0"),
            ("PH3", Some(f64::NAN), 0.1, "ppm", "between 0"),
            ("CO2", Some(400.0), 0.1, "%", "its unit"),
            ("PH3", Some(1.0), 0.1, "", "use ppm"),
            ("benzene", Some(5.0), 1.0, "%LEL", "use ppm for this gas"),
            ("flammability", Some(2.0), 0.1, "%", "use %LEL"),
            ("styrene", Some(1.0), 0.1, "mg/m3", "molar mass"),
        ] {
            let error = decode_reading(gas, value, limit, unit).unwrap_err();
            assert!(error.reason.contains(expected), "{error:?}");
        }
    }

    #[test]
    fn percent_lel_readings_decode_as_flammability() {
        for (gas, unit) in [
            ("flammable gas", "%LEL"),
            ("CH4", "% lel"),
            ("LEL", "%"),
            ("Ex", "%UEG"),
        ] {
            let gases = decode_reading(gas, Some(60.0), 1.0, unit).unwrap();
            let encoded = encode_gases(&gases);
            assert_eq!(
                (&*encoded[0].gas, encoded[0].concentration, &*encoded[0].unit),
                ("flammability", Some(60.0), "%LEL")
            );
            assert_eq!(decode_gases(encoded), Ok(gases));
        }
    }
}
