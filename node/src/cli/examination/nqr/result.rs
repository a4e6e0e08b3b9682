//! Formats the result of an NQR check as text and as JSON.

use portcullis_detectors::nqr::{Check, Detection, SubstanceResult};
use portcullis_domain::casework::NOTE_BYTES_MAX;
use portcullis_domain::visit::NqrStatus;
use serde_json::{Value, json};

const NAMED_MAX: usize = 8;

/// Lists the threat substances that were detected.
fn alarms(check: &Check) -> String {
    let alarms = check.alarms().take(NAMED_MAX);
    let alarms: Vec<String> = alarms.map(|one| format!("{} ({})", one.name, family(one))).collect();
    alarms.join(", ")
}

pub(super) fn headline(check: &Check, package: &str) -> String {
    let result = match check.verdict() {
        NqrStatus::Alarm => format!("ALARM, {}", alarms(check)),
        NqrStatus::Inconclusive | NqrStatus::Ordered => "inconclusive, nothing could be ruled out".to_owned(),
        NqrStatus::NoAlarm => {
            "no alarm within the limits below. This says nothing about the rest of the load".to_owned()
        }
    };
    format!("NQR check of {package}: {result}.")
}

/// Returns one line per detected or threat substance (detected ones first), followed by the findings that limited the
/// measurement.
pub(super) fn details(check: &Check) -> Vec<String> {
    let is_found = |one: &SubstanceResult| matches!(one.detection, Detection::Found { .. });
    let told = check
        .substances
        .iter()
        .filter(|one| one.family.is_some() || is_found(one));
    let mut told: Vec<&SubstanceResult> = told.collect();
    told.sort_by_key(|one| !is_found(one));
    let lines = told.into_iter().map(|one| {
        let what = match &one.detection {
            Detection::Found { hertz, .. } => {
                let kind = if one.declared { "declared" } else { family(one) };
                format!("found at {:.1} kHz ({kind})", hertz / 1e3)
            }
            Detection::NotFound { limit_kg } => format!("not found; detection limit {}", mass(*limit_kg)),
            Detection::Masked { by } => format!("not ruled out, masked by {by}"),
            Detection::NotChecked => "not checked".to_owned(),
        };
        format!("{}: {what}", one.name)
    });
    let findings = check.findings.iter();
    let findings = findings.map(|one| format!("{} ({}): {}", one.code.as_str(), one.field, one.detail));
    lines.chain(findings).collect()
}

/// Builds the case note, truncating the details to fit. `provenance` identifies the inputs of the result.
pub(super) fn note(check: &Check, headline: &str, source: &str) -> String {
    const SHORTENED: &str = "\n(shortened; the command printed the whole result)";
    let mut note = headline.to_owned();
    for line in details(check) {
        if note.len() + line.len() + SHORTENED.len() + source.len() + 2 > NOTE_BYTES_MAX {
            note += SHORTENED;
            break;
        }
        note = note + "\n" + &line;
    }
    note + "\n" + source
}

pub(super) fn json(check: &Check) -> Value {
    let substances = check.substances.iter().map(|one| {
        let mut json = match &one.detection {
            Detection::Found { hertz, score } => json!({ "result": "found", "hertz": hertz, "score": score }),
            Detection::NotFound { limit_kg } => json!({ "result": "not_found", "limit_kg": limit_kg }),
            Detection::Masked { by } => json!({ "result": "masked", "by": by }),
            Detection::NotChecked => json!({ "result": "not_checked" }),
        };
        json["substance"] = json!(one.name);
        json["family"] = json!(family(one));
        json["declared"] = json!(one.declared);
        json
    });
    let findings = check.findings.iter();
    let findings = findings.map(|one| json!({ "code": one.code.as_str(), "field": one.field, "detail": one.detail }));
    let result = match check.verdict() {
        NqrStatus::Alarm => "alarm",
        NqrStatus::NoAlarm => "no_alarm",
        NqrStatus::Inconclusive | NqrStatus::Ordered => "inconclusive",
    };
    json!({ "result": result, "substances": Vec::from_iter(substances), "findings": Vec::from_iter(findings) })
}

fn family(substance: &SubstanceResult) -> &'static str {
    substance.family.map_or("benign", |family| family.as_str())
}

/// Formats a detection limit, rounding up so as not to overstate the sensitivity.
fn mass(kg: f64) -> String {
    match kg < 1.0 {
        true => format!("{:.0} g", (kg * 100.0).ceil() * 10.0),
        false => format!("{:.0} kg", kg.ceil()),
    }
}
