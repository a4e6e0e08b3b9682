//! Formats a container's air quality: the safety warning shown before an examination, and gas readings with their
//! exposure limits.

use portcullis_domain::explanation::format_decibans;
use portcullis_proto::v1::{self, Exposure};

use crate::cli::common::words;
use crate::layout::{Column, Layout, or_dash};

fn safety_warning(air: &v1::ContainerAir) -> String {
    let people = air
        .people_suspected
        .then_some("PEOPLE MAY BE INSIDE: the declared goods do not explain the carbon dioxide.");
    let fumigated = air.fumigation_declared.then_some("FUMIGATION DECLARED.");
    let exposure = match air.exposure() {
        Exposure::Hazardous => {
            "HAZARDOUS AIR. Do not enter. Vent the container, then measure again (`inspection record-air --vented`)."
        }
        Exposure::WithinLimit => "The measured gases are within their limits. Cargo can release more during unloading.",
        Exposure::NoLimit => {
            "Toxic gas is not ruled out. Vent and measure again, or ask a gas specialist before entering."
        }
        _ if air.measurements.is_empty() => {
            "Air not measured. Measure before opening the doors (`inspection record-air`)."
        }
        _ => "Toxic gas is not ruled out. Measure before opening the doors.",
    };
    let un_numbers = Vec::from_iter(air.gas_emitting_goods.iter().map(|number| format!("UN {number}"))).join(", ");
    let emitting = (!un_numbers.is_empty()).then(|| format!("THE GOODS CAN MAKE THE AIR HAZARDOUS: {un_numbers}."));
    let unassessed = air.gases.iter().filter(|gas| {
        gas.exposure() == Exposure::NoLimit && gas.reading.as_ref().and_then(detected_concentration).is_some()
    });
    let names = Vec::from_iter(unassessed.map(|gas| gas.gas.as_str())).join(", ");
    let unassessed =
        (!names.is_empty()).then(|| format!("Detected but not assessed, because no limit is set: {names}."));
    let words = air.carbon_dioxide_explained_by.join(", ");
    let explained = (!words.is_empty()).then(|| {
        format!("Only the description explains the carbon dioxide: {words}. If the goods differ, search for people.")
    });
    Vec::from_iter(
        [
            people,
            explained.as_deref(),
            fumigated,
            emitting.as_deref(),
            Some(exposure),
            unassessed.as_deref(),
        ]
        .into_iter()
        .flatten(),
    )
    .join(" ")
}

fn format_result(gas: &v1::GasResult) -> String {
    let exposure = match gas.exposure() {
        Exposure::Hazardous => "HAZARDOUS",
        Exposure::NotRuledOut => "not ruled out",
        Exposure::Expired => "reading expired",
        Exposure::NotMeasured | Exposure::Unspecified => "not measured",
        Exposure::NoLimit => "not assessed: no limit set",
        Exposure::WithinLimit => "within limit",
    };
    // Some gases also indicate a threat, as carbon dioxide does for hidden people.
    if gas.marker_of() == v1::ThreatFamily::Unspecified {
        return exposure.to_owned();
    }
    let weight = gas
        .weight_milli_decibans
        .map(|weight| format!("{} points at a lane", format_decibans(weight.into())));
    format!(
        "{exposure}; marker of {}, {}",
        words::family(gas.marker_of),
        weight.as_deref().unwrap_or("not weighed")
    )
}

fn detected_concentration(reading: &v1::GasReading) -> Option<f64> {
    reading.concentration.filter(|value| *value >= reading.detection_limit)
}

fn format_reading(reading: &v1::GasReading) -> String {
    // %LEL is the percentage of the lower explosive limit.
    let unit = if reading.unit == "%LEL" { " %LEL" } else { "" };
    match detected_concentration(reading) {
        Some(value) if reading.over_range => format!(">{value}{unit}"),
        Some(value) => format!("{value}{unit}"),
        None => format!("<{}{unit}", reading.detection_limit),
    }
}

fn format_limit(gas: &v1::GasResult) -> Option<String> {
    Some(match (gas.limit_ppm, gas.maximum_ppm) {
        (Some(minimum), Some(maximum)) => format!("{minimum}-{maximum}"),
        (Some(minimum), None) if gas.limit_is_minimum => format!("min {minimum}"),
        (Some(ppm), None) => ppm.to_string(),
        (None, _) => format!("{} %LEL", gas.limit_percent_lel?),
    })
}

/// Renders the "Container air" section. Returns an empty string if there is no air data and no examination is due.
pub(crate) fn render_section(inspection: &v1::Inspection, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("GAS"),
        Column::key("PPM").numeric(),
        Column::main("LIMIT").numeric(),
        Column::key("RESULT").wrapping(),
        Column::main("MEASURED"),
        Column::extra("BY"),
    ];
    let is_examination_due = inspection.stage() == v1::Stage::Held
        || inspection.release_gate.iter().any(|entry| entry.kind == "examination");
    let is_relevant = |air: &&v1::ContainerAir| {
        is_examination_due
            || air.fumigation_declared
            || !air.gas_emitting_goods.is_empty()
            || !air.measurements.is_empty()
    };
    let Some(air) = inspection.air.as_ref().filter(is_relevant) else {
        return String::new();
    };
    layout.section("Container air", |layout| {
        let row = |gas: &v1::GasResult| {
            vec![
                gas.gas.clone(),
                or_dash(gas.reading.as_ref().map(format_reading)),
                or_dash(format_limit(gas)),
                format_result(gas),
                or_dash(gas.measured_at_ms.map(|at| layout.format_time(at))),
                gas.by.clone(),
            ]
        };
        let warning = layout.paragraph(&safety_warning(air));
        match air.measurements.is_empty() {
            true => warning,
            false => format!(
                "{warning}\n{}",
                layout.table(&COLUMNS, air.gases.iter().map(row).collect())
            ),
        }
    })
}
