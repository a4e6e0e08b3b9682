//! Formats the result of an NQR check as text and as JSON.

use portcullis_detectors::nqr::{Detection, PackageCheck, SubstanceResult};
use portcullis_domain::casework::NOTE_BYTES_MAX;
use portcullis_domain::visit::NqrStatus;
use serde_json::{Value, json};

const MAX_HEADLINE_SUBSTANCES: usize = 8;

/// Lists the threat substances that were detected.
fn describe_alarms(check: &PackageCheck) -> String {
    let alarms = check.alarms().take(MAX_HEADLINE_SUBSTANCES);
    let alarms: Vec<String> = alarms
        .map(|substance| format!("{} ({})", substance.name, family_name(substance)))
        .collect();
    alarms.join(", ")
}

pub(super) fn headline(check: &PackageCheck, package: &str) -> String {
    let result = match check.verdict() {
        NqrStatus::Alarm => format!("ALARM, {}", describe_alarms(check)),
        NqrStatus::Inconclusive | NqrStatus::Ordered => "inconclusive, nothing could be ruled out".to_owned(),
        NqrStatus::NoAlarm => {
            "no alarm within the limits below. This says nothing about the rest of the load".to_owned()
        }
    };
    format!("NQR check of {package}: {result}.")
}

/// Returns one line for each detected substance, then one for each threat substance that was not detected, and then the
/// findings that limited the measurement.
pub(super) fn details(check: &PackageCheck) -> Vec<String> {
    let is_found = |item: &SubstanceResult| matches!(item.detection, Detection::Found { .. });
    let relevant = check
        .substances
        .iter()
        .filter(|item| item.family.is_some() || is_found(item));
    let mut relevant: Vec<&SubstanceResult> = relevant.collect();
    relevant.sort_by_key(|item| !is_found(item));
    let lines = relevant.into_iter().map(|item| {
        let outcome = match &item.detection {
            Detection::Found { hertz, .. } => {
                let kind = if item.declared { "declared" } else { family_name(item) };
                format!("found at {:.1} kHz ({kind})", hertz / 1e3)
            }
            Detection::NotFound { limit_kg } => format!("not found; detection limit {}", format_limit(*limit_kg)),
            Detection::Masked { by } => format!("not ruled out, masked by {by}"),
            Detection::NotChecked => "not checked".to_owned(),
        };
        format!("{}: {outcome}", item.name)
    });
    let findings = check.findings.iter();
    let findings = findings.map(|item| format!("{} ({}): {}", item.code.as_str(), item.field, item.detail));
    lines.chain(findings).collect()
}

/// Builds the case note, truncating the details to fit. `provenance` identifies the inputs of the result.
pub(super) fn case_note(check: &PackageCheck, headline: &str, provenance: &str) -> String {
    const TRUNCATION_NOTICE: &str = "\n(shortened; the command printed the whole result)";
    let mut note = headline.to_owned();
    for line in details(check) {
        if note.len() + line.len() + TRUNCATION_NOTICE.len() + provenance.len() + 2 > NOTE_BYTES_MAX {
            note += TRUNCATION_NOTICE;
            break;
        }
        note = note + "\n" + &line;
    }
    note + "\n" + provenance
}

pub(super) fn json(check: &PackageCheck) -> Value {
    let substances = check.substances.iter().map(|item| {
        let mut json = match &item.detection {
            Detection::Found { hertz, score } => json!({ "result": "found", "hertz": hertz, "score": score }),
            Detection::NotFound { limit_kg } => json!({ "result": "not_found", "limit_kg": limit_kg }),
            Detection::Masked { by } => json!({ "result": "masked", "by": by }),
            Detection::NotChecked => json!({ "result": "not_checked" }),
        };
        json["substance"] = json!(item.name);
        json["family"] = json!(family_name(item));
        json["declared"] = json!(item.declared);
        json
    });
    let findings = check.findings.iter();
    let findings =
        findings.map(|item| json!({ "code": item.code.as_str(), "field": item.field, "detail": item.detail }));
    let result = match check.verdict() {
        NqrStatus::Alarm => "alarm",
        NqrStatus::NoAlarm => "no_alarm",
        NqrStatus::Inconclusive | NqrStatus::Ordered => "inconclusive",
    };
    json!({ "result": result, "substances": Vec::from_iter(substances), "findings": Vec::from_iter(findings) })
}

fn family_name(substance: &SubstanceResult) -> &'static str {
    substance.family.map_or("benign", |family| family.as_str())
}

/// Formats a detection limit, rounding up so as not to overstate the sensitivity.
fn format_limit(kg: f64) -> String {
    match kg < 1.0 {
        true => format!("{:.0} g", (kg * 100.0).ceil() * 10.0),
        false => format!("{:.0} kg", kg.ceil()),
    }
}
