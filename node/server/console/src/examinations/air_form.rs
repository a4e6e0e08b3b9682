//! The form for a measurement with an officer's gas meter.

use axum::extract::{Form, Path};
use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::air::{PERCENT_LEL, gas_name};
use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, forbidden, form_page, redirect_with_outcome};
use crate::frame::{Frame, View};
use crate::input_format;
use crate::language::say;

const RECORD_METHOD: &str = "ExaminationService/RecordAir";
const UNITS: [&str; 5] = ["ppm", "ppb", "%", "mg/m³", PERCENT_LEL];
/// Number of blank rows for additional gases.
const CUSTOM_ROWS: usize = 2;
const MAX_ROWS: usize = 128;

/// Renders the collapsed form, with a row for each required or measured gas.
pub(super) fn section(frame: &Frame, case: &pb::Inspection) -> Markup {
    let closed = matches!(
        case.stage(),
        pb::Stage::Departed | pb::Stage::Withdrawn | pb::Stage::Closed
    );
    let Some(air) = case.air.as_ref().filter(|_| !closed && frame.may_call(RECORD_METHOD)) else {
        return Markup::default();
    };
    let mut gases = Vec::from_iter(air.gases.iter().take(MAX_ROWS));
    gases.sort_by_cached_key(|entry| gas_name(&entry.gas));
    let fields = gases.iter().enumerate().flat_map(|(row, entry)| {
        // Flammable gases are measured in percent of the lower explosive limit (LEL).
        let unit = match entry.limit_percent_lel {
            Some(_) => PERCENT_LEL,
            None if entry.limit_is_minimum => "%",
            None => "ppm",
        };
        [
            (format!("gas-{row}"), entry.gas.clone()),
            (format!("unit-{row}"), unit.to_owned()),
        ]
    });
    let draft = FormDraft::new(fields.collect());
    html! { section.rule { details.more #measure { summary { (say!("air-record")) } (form(frame, case.number, &draft)) } } }
}

fn row_indices(draft: &FormDraft) -> std::ops::Range<usize> {
    let listed = (0..MAX_ROWS).take_while(|row| !draft.get(&format!("gas-{row}")).is_empty());
    0..listed.count() + CUSTOM_ROWS
}

/// Returns the form field names of a row: the listed gas, a gas that the user typed in, the measured value, the limit
/// of detection (`lod`) and the unit.
fn field_names(row: usize) -> [String; 5] {
    ["gas", "other", "value", "lod", "unit"].map(|name| format!("{name}-{row}"))
}

fn row(draft: &FormDraft, row: usize) -> Markup {
    let [gas, custom_gas, value, lod, unit] = field_names(row);
    let is_custom = draft.get(&gas).is_empty();
    let name = if is_custom {
        say!("air-other")
    } else {
        gas_name(draft.get(&gas))
    };
    let input = |field: &str, label: String| html! { input name=(field) value=(draft.get(field)) maxlength="16" autocomplete="off" aria-label=(format!("{name}: {label}")); };
    html! {
        @if is_custom {
            input name=(custom_gas) value=(draft.get(&custom_gas)) maxlength="32" placeholder=(name) aria-label=(name);
        }
        @else { span { (name) input type="hidden" name=(gas) value=(draft.get(&gas)); } }
        (input(&value, say!("air-value")))
        (input(&lod, say!("air-detection-limit")))
        select name=(unit) aria-label=(format!("{name}: {}", say!("air-unit"))) {
            @for choice in UNITS { option selected[choice == draft.get(&unit)] { (choice) } }
        }
    }
}

fn form(frame: &Frame, inspection: u64, draft: &FormDraft) -> Markup {
    html! {
        form.stacked #air-form method="post" action=(format!("/examinations/{inspection}/air")) {
            (draft.error_and_request_id())
            p.m { (say!("air-hint")) }
            div.gas-rows {
                @for title in [say!("air-gas"), say!("air-value"), say!("air-detection-limit"), say!("air-unit")] { small.m { (title) } }
                @for number in row_indices(draft) { (row(draft, number)) }
            }
            (draft.select("vented", &say!("air-taken"), &[("", say!("air-before-venting")), ("yes", say!("air-after-venting"))]))
            label { span { (say!("air-time")) } input type="datetime-local" name="measured" value=(draft.get("measured")); }
            (frame.name_field())
            div { button { (say!("air-save")) } }
        }
    }
}

/// Parses a number with a decimal point or comma. Rejects `1,200` and `1.200`, where the separator could mark
/// thousands.
fn parse_number(text: &str) -> Option<f64> {
    let text = text.trim().replace(',', ".");
    let may_be_thousands = text
        .split_once('.')
        .is_some_and(|(whole, rest)| rest.len() == 3 && !matches!(whole, "" | "0"));
    input_format::parse_decimal(&text, 6)
        .filter(|_| !may_be_thousands)
        .map(|millionths| millionths as f64 / 1e6)
}

fn parse_readings(draft: &FormDraft) -> Result<Vec<pb::GasReading>, FormError> {
    let mut gases = Vec::new();
    for row in row_indices(draft) {
        let [listed_gas, custom_gas, value, lod, unit] = field_names(row).map(|name| draft.get(&name));
        if [custom_gas, value, lod] == [""; 3] {
            continue;
        }
        let gas = if listed_gas.is_empty() { custom_gas } else { listed_gas };
        if gas.is_empty() {
            return Err(FormError::Input(say!("air-no-gas")));
        }
        let parse =
            |text: &str| parse_number(text).ok_or_else(|| FormError::Input(say!("air-no-number", gas = gas_name(gas))));
        let (concentration, detection_limit) = match value.strip_prefix('<') {
            Some(bound) if lod.is_empty() => (None, parse(bound)?),
            Some(bound) => (None, parse(bound)?.max(parse(lod)?)),
            None => (Some(parse(value.trim_start_matches('>'))?), parse(lod)?),
        };
        gases.push(pb::GasReading {
            gas: gas.to_owned(),
            concentration,
            detection_limit,
            unit: unit.to_owned(),
            over_range: value.starts_with('>'),
            not_detected: concentration.is_none(),
        });
    }
    if gases.is_empty() {
        return Err(FormError::Input(say!("air-no-gas")));
    }
    Ok(gases)
}

async fn submit_measurement(
    api: &ApiClient,
    frame: &Frame,
    inspection: u64,
    draft: &FormDraft,
) -> Result<(), FormError> {
    let invalid_time = || say!("input-no-date", text = draft.get("measured"));
    let request = pb::RecordAirRequest {
        context: draft.request_context(frame),
        inspection,
        gases: parse_readings(draft)?,
        vented: draft.get("vented") == "yes",
        measured_at_ms: draft.parse_optional("measured", input_format::parse_datetime_ms, invalid_time)?,
    };
    api.examinations().record_air(request).await?;
    Ok(())
}

pub(super) async fn record(
    api: ApiClient,
    frame: Frame,
    Path(inspection): Path<u64>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    if !frame.may_call(RECORD_METHOD) {
        return forbidden(&frame, View::Examinations, &say!("air-record"));
    }
    let mut draft = FormDraft::new(fields);
    match submit_measurement(&api, &frame, inspection, &draft).await {
        Ok(()) => return redirect_with_outcome(&format!("/examinations/{inspection}"), "air"),
        Err(error) => draft.error = Some(error),
    }
    draft.with_error_status(form_page(
        &frame,
        View::Examinations,
        &say!("air-record"),
        &form(&frame, inspection, &draft),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_meter_notation_and_rejects_ambiguous_or_partial_rows() {
        let read = |value, lod| {
            let fields = [
                ("gas-0", "benzene"),
                ("gas-1", "phosphine"),
                ("value-1", value),
                ("lod-1", lod),
            ];
            let [reading] = <[_; 1]>::try_from(parse_readings(&crate::controls::draft(&fields)).ok()?).unwrap();
            Some((reading.concentration, reading.detection_limit, reading.over_range))
        };
        assert_eq!(read("0,3", "0.005"), Some((Some(0.3), 0.005, false)));
        assert_eq!(read("< 0.1", ""), Some((None, 0.1, false)));
        assert_eq!(read(">20", "1"), Some((Some(20.0), 1.0, true)));
        for (value, lod) in [("1.200", "1"), ("1,200", "1"), ("0", ""), ("", "1"), ("", "")] {
            assert_eq!(read(value, lod), None, "{value} {lod}");
        }
    }
}
