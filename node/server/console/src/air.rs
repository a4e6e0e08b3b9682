//! Renders container air safety: the warning before an examination, and gas readings compared with their exposure
//! limits.

use maud::{Markup, html};
use portcullis_proto::v1::{self as pb, Exposure};

use crate::formatting::{capitalize, format_decibans, full_timestamp, person_name, threat_family_label};
use crate::input_format::localize_decimal;
use crate::language::{say, translate_code};

/// The unit of flammability: percent of the lower explosive limit.
pub(crate) const PERCENT_LEL: &str = "%LEL";

pub(crate) fn gas_name(gas: &str) -> String {
    translate_code("gas", gas, "").unwrap_or_else(|| capitalize(&gas.replace('_', " ")))
}

fn format_quantity(value: f64, unit: &str) -> String {
    format!("{}\u{a0}{unit}", localize_decimal((value * 1e3).round() as u64, 3))
}

fn format_ppm(ppm: f64) -> String {
    match ppm {
        100_000.0.. => format_quantity(ppm / 1e4, "%"),
        ..0.01 => format_quantity(ppm * 1e3, "ppb"),
        _ => format_quantity(ppm, "ppm"),
    }
}

fn detected_concentration(reading: &pb::GasReading) -> Option<f64> {
    reading.concentration.filter(|value| *value >= reading.detection_limit)
}

fn format_reading(reading: &pb::GasReading) -> String {
    let format_value = |value| {
        if reading.unit == PERCENT_LEL {
            format_quantity(value, PERCENT_LEL)
        } else {
            format_ppm(value)
        }
    };
    match detected_concentration(reading) {
        Some(value) if reading.over_range => format!(">\u{a0}{}", format_value(value)),
        Some(value) => format_value(value),
        None => format!("<\u{a0}{}", format_value(reading.detection_limit)),
    }
}

fn format_limit(gas: &pb::GasResult) -> Option<String> {
    Some(match (gas.limit_ppm, gas.maximum_ppm) {
        (Some(minimum), Some(maximum)) => format!("{} – {}", format_ppm(minimum), format_ppm(maximum)),
        (Some(minimum), None) if gas.limit_is_minimum => format!("≥\u{a0}{}", format_ppm(minimum)),
        (Some(ppm), None) => format_ppm(ppm),
        (None, _) => format_quantity(gas.limit_percent_lel?, PERCENT_LEL),
    })
}

/// Returns warnings for the hazards declared in the documents.
fn declared_hazards(air: &pb::ContainerAir) -> Vec<String> {
    let numbers = Vec::from_iter(air.gas_emitting_goods.iter().map(|number| format!("UN {number}"))).join(", ");
    let gas_emitting_warning = (!numbers.is_empty()).then(|| say!("air-emitting", numbers = numbers));
    air.fumigation_declared
        .then(|| say!("air-fumigated"))
        .into_iter()
        .chain(gas_emitting_warning)
        .collect()
}

fn exposure_label(exposure: Exposure) -> String {
    match exposure {
        Exposure::Hazardous => say!("air-hazardous"),
        Exposure::NotRuledOut => say!("air-not-ruled-out"),
        Exposure::Expired => say!("air-expired"),
        Exposure::NotMeasured | Exposure::Unspecified => say!("air-not-measured"),
        Exposure::NoLimit => say!("air-no-limit"),
        Exposure::WithinLimit => say!("air-within"),
    }
}

fn summary(air: &pb::ContainerAir) -> String {
    match air.exposure() {
        Exposure::Hazardous => say!("air-summary-hazardous"),
        Exposure::WithinLimit => say!("air-summary-within"),
        _ if air.measurements.is_empty() => say!("air-summary-not-measured"),
        _ => say!("air-summary-not-ruled-out"),
    }
}

fn is_urgent(air: &pb::ContainerAir) -> bool {
    air.exposure() == Exposure::Hazardous || air.people_suspected
}

/// Renders the air safety tags for a card in the work list.
pub(crate) fn tags(case: &pb::Inspection) -> Markup {
    html! {
        @if let Some(air) = &case.air {
            @let hazardous = air.exposure() == Exposure::Hazardous;
            @let inconclusive = !hazardous && air.exposure() != Exposure::WithinLimit && !air.measurements.is_empty();
            @if air.people_suspected { b.tag.alert { (say!("air-tag-people")) } }
            b.tag.alert[hazardous].warn[inconclusive] { (summary(air)) }
            @for hazard in declared_hazards(air) { b.tag.warn { (hazard) } }
        }
    }
}

/// Renders the warning at the top of the case page. Known hazards are always shown. If the air is merely not known to
/// be safe, the warning is shown only while the container is held.
pub(crate) fn case_warning(case: &pb::Inspection) -> Markup {
    let held = case.stage() == pb::Stage::Held;
    let needs_warning = |air: &pb::ContainerAir| {
        is_urgent(air) || !declared_hazards(air).is_empty() || (held && air.exposure() != Exposure::WithinLimit)
    };
    html! { @if case.air.as_ref().is_some_and(needs_warning) { (warning(case)) } }
}

/// Renders the safety warning to read before opening the container.
pub(crate) fn warning(case: &pb::Inspection) -> Markup {
    let Some(air) = &case.air else { return Markup::default() };
    let hazards = air.gases.iter().filter(|gas| gas.exposure() == Exposure::Hazardous);
    let hazards = Vec::from_iter(hazards.filter_map(|gas| gas.reading.as_ref()).map(format_named_reading));
    let unassessed = air.gases.iter().filter(|gas| gas.exposure() == Exposure::NoLimit);
    let unassessed = unassessed
        .filter_map(|gas| gas.reading.as_ref())
        .filter(|gas| detected_concentration(gas).is_some());
    let unassessed = Vec::from_iter(unassessed.map(format_named_reading)).join("; ");
    let declared = declared_hazards(air);
    let is_safe = air.exposure() == Exposure::WithinLimit && declared.is_empty();
    html! {
        p.air-warning.urgent[is_urgent(air)].calm[is_safe] #air-warning {
            @if air.people_suspected { b { (say!("air-people")) } br; }
            @for hazard in &declared { b { (hazard) ". " } }
            b { (summary(air)) @if !hazards.is_empty() { ": " (hazards.join("; ")) } ". " }
            @match air.exposure() {
                Exposure::Hazardous if air.people_suspected => (say!("air-step-rescue")),
                Exposure::Hazardous => (say!("air-step-vent")),
                Exposure::WithinLimit => (say!("air-step-monitor")),
                Exposure::NoLimit => (say!("air-step-specialist")),
                _ => (say!("air-step-measure")),
            }
            @if !unassessed.is_empty() { " " (say!("air-unassessed", gases = unassessed)) }
            @if !air.measurements.is_empty() { " " a.noprint href="#air" { (say!("air-readings")) } }
        }
    }
}

fn format_named_reading(reading: &pb::GasReading) -> String {
    format!("{} {}", gas_name(&reading.gas), format_reading(reading))
}

fn row(gas: &pb::GasResult, reading: &pb::GasReading) -> Markup {
    // A marker is a gas whose presence points to a family of threats.
    let (exposure, is_marker) = (gas.exposure(), gas.marker_of() != pb::ThreatFamily::Unspecified);
    html! {
        tr {
            td { (gas_name(&gas.gas)) }
            td { (format_reading(reading)) }
            td { (format_limit(gas).unwrap_or_default()) }
            td {
                @match exposure {
                    Exposure::NoLimit if is_marker && detected_concentration(reading).is_none() => {},
                    Exposure::WithinLimit => (exposure_label(exposure)),
                    Exposure::Hazardous => { b.tag.alert { (exposure_label(exposure)) } },
                    _ => { b.tag.warn { (exposure_label(exposure)) } },
                }
                @if is_marker {
                    div.m {
                        @match gas.weight_milli_decibans {
                            Some(weight) => (say!("air-marker-weighed", family = threat_family_label(gas.marker_of()), weight = format_decibans(weight, true))),
                            None => (say!("air-marker", family = threat_family_label(gas.marker_of()))),
                        }
                    }
                }
            }
        }
    }
}

/// Renders a table with the reading that counts for each gas, followed by all measurements. Renders nothing if there
/// are no measurements.
pub(crate) fn section(case: &pb::Inspection) -> Markup {
    let Some(air) = case.air.as_ref().filter(|air| !air.measurements.is_empty()) else {
        return Markup::default();
    };
    let missing = air.gases.iter().filter(|item| item.reading.is_none());
    let missing = Vec::from_iter(missing.map(|item| gas_name(&item.gas)));
    html! {
        section.rule #air {
            header { h2 { (say!("air-title")) } }
            table {
                thead { tr { th { (say!("air-gas")) } th { (say!("air-value")) } th { (say!("air-limit")) } th { (say!("exams-result")) } } }
                tbody { @for gas in &air.gases { @if let Some(reading) = &gas.reading { (row(gas, reading)) } } }
            }
            @if !missing.is_empty() { p { b.tag.warn { (exposure_label(Exposure::NotMeasured)) } " " (missing.join(", ")) } }
            @if !air.carbon_dioxide_explained_by.is_empty() {
                p { (say!("air-respiring-words", words = air.carbon_dioxide_explained_by.join(", "))) }
            } @else if air.carbon_dioxide_explained { p.m { (say!("air-respiring")) } }
            @for item in air.measurements.iter().rev() {
                details.more {
                    summary { (full_timestamp(item.measured_at_ms)) ", " (person_name(&item.by)) @if item.vented { ", " (say!("air-after-venting")) } }
                    p { (Vec::from_iter(item.gases.iter().map(format_named_reading)).join("; ")) }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn warns_of_hazards_always_and_of_unmeasured_air_only_when_held() {
        let render = |stage: pb::Stage, exposure: Exposure| {
            let reading = pb::GasReading {
                gas: "phosphine".to_owned(),
                concentration: Some(0.4),
                ..Default::default()
            };
            let gas = pb::GasResult {
                exposure: exposure.into(),
                reading: Some(reading),
                ..Default::default()
            };
            let air = pb::ContainerAir {
                exposure: exposure.into(),
                gases: vec![gas],
                ..Default::default()
            };
            case_warning(&pb::Inspection {
                stage: stage.into(),
                air: Some(air),
                ..Default::default()
            })
            .into_string()
        };
        assert_eq!(render(pb::Stage::Released, Exposure::NotMeasured), "");
        assert!(render(pb::Stage::Held, Exposure::NotMeasured).contains("Air not measured"));
        let hazard = || render(pb::Stage::Released, Exposure::Hazardous);
        assert!(hazard().contains("Phosphine 0.4\u{a0}ppm"));
        assert!(in_german(hazard).contains("Phosphin 0,4\u{a0}ppm"));
    }

    #[test]
    fn warning_lists_flammability_gas_emitting_goods_and_unassessed_gases() {
        let gas = |gas: &str, value, unit: &str, exposure: Exposure| pb::GasResult {
            exposure: exposure.into(),
            reading: Some(pb::GasReading {
                gas: gas.to_owned(),
                concentration: Some(value),
                detection_limit: 1.0,
                unit: unit.to_owned(),
                ..Default::default()
            }),
            ..Default::default()
        };
        let air = pb::ContainerAir {
            exposure: Exposure::Hazardous.into(),
            gases: vec![
                gas("flammability", 60.0, PERCENT_LEL, Exposure::Hazardous),
                gas("styrene", 80.0, "ppm", Exposure::NoLimit),
                gas("xylene", 0.0, "ppm", Exposure::NoLimit),
            ],
            gas_emitting_goods: vec![2211],
            ..Default::default()
        };
        let rendered = warning(&pb::Inspection {
            air: Some(air),
            ..Default::default()
        })
        .into_string();
        for part in ["Flammability 60\u{a0}%LEL", "UN 2211", "not assessed", "Styrene 80"] {
            assert!(rendered.contains(part), "{part}: {rendered}");
        }
        assert!(!rendered.contains("Xylene"), "{rendered}");
    }
}
