//! `portcullis policy show` and `policy diff`: prints and compares policies.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_config::PolicyFile;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::policy::{Policy, Scope, SensorKind};
use portcullis_proto::v1;
use serde_json::{Value, json};

use super::lookup::LoadedPolicy;
use super::registry::activated_by;
use crate::cli::json::to_json;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout, or_dash};
use crate::output::Output;

/// Converts a policy to JSON with the same structure as a policy file.
pub(crate) fn policy_json(policy: &Policy) -> Value {
    serde_json::to_value(PolicyFile::from(policy)).unwrap_or_default()
}

/// Prints a policy with its digest and, if it came from the cluster, its activation state.
pub(super) fn show(output: &mut Output, loaded: &LoadedPolicy) -> Result<Exit, Failure> {
    let LoadedPolicy {
        policy,
        record,
        redacted,
    } = loaded;
    let digest = match record {
        Some(record) => hex::encode(&record.sha256),
        None => policy.digest().to_string(),
    };
    output.print_document(
        || {
            let mut json = json!({ "digest": digest, "policy": policy_json(policy) });
            if let Some(record) = record {
                json["record"] = to_json("PolicyRecord", record);
            }
            if *redacted {
                json["selection_redacted"] = json!(true);
            }
            json
        },
        |layout| {
            let mut facts = cluster_facts(record.as_ref(), layout);
            facts.extend(redacted.then(|| ("selection", "withheld: reading it needs a customs role".to_owned())));
            render_policy(policy, &digest, &facts, layout)
        },
    )?;
    Ok(Exit::Ok)
}

/// Returns labelled values for the policy's state and activation in the cluster.
fn cluster_facts(record: Option<&v1::PolicyRecord>, layout: Layout) -> Vec<(&'static str, String)> {
    let Some(record) = record else { return Vec::new() };
    let state = if record.active { "active" } else { "not active" };
    let mut facts = vec![("state", state.to_owned())];
    if let Some(activation) = &record.activation {
        let time = layout.format_time(activation.at_ms);
        facts.push((
            "activated",
            format!("{time} by {}, log entry {}", activated_by(activation), activation.entry),
        ));
        facts.push(("reason", activation.reason.clone()));
    }
    facts
}

/// Formats a value stored in thousandths as whole units, such as milli-decibans as decibans.
fn format_thousandths(value: impl Into<f64>) -> String {
    format!("{:.3}", value.into() / 1000.0)
}

/// Lists the rulings that require four-eyes approval.
fn four_eyes_rules(policy: &Policy) -> String {
    let rulings = policy.two_officers.iter();
    let rulings = rulings.map(|rule| format!("{} after the recommendation {}", rule.ruling.as_str(), rule.concluded));
    rulings.collect::<Vec<_>>().join(", ")
}

/// Renders a policy as text, appending `extra_facts` to the summary at the top.
pub(crate) fn render_policy(policy: &Policy, digest: &str, extra_facts: &[(&str, String)], layout: Layout) -> String {
    let stopping = &policy.stopping;
    let rates = policy.exchange_rates.as_ref();
    let rates = rates.map(|table| format!("{} against {}", table.rates.len(), table.base));
    let facts = [
        ("name", policy.name.clone()),
        ("digest", digest.to_owned()),
        ("algorithm", policy.algorithm.to_string()),
        ("exchange rates", rates.unwrap_or_default()),
        (
            "scans stop early",
            format!(
                "from sample {}, once radiation and imaging are complete and each score is {} points below review or {} points above exam",
                stopping.least_samples,
                format_thousandths(stopping.release_margin),
                format_thousandths(stopping.exam_margin)
            ),
        ),
        ("four-eyes approval", four_eyes_rules(policy)),
    ];
    let facts: Vec<_> = facts.into_iter().chain(extra_facts.iter().cloned()).collect();
    let required = policy.required.iter().map(|entry| {
        let containers = match &entry.scope {
            Scope::Every => "every container".to_owned(),
            Scope::Laden => "every laden container".to_owned(),
            Scope::Commodity(prefix) => format!("containers with goods of code {prefix}"),
        };
        format!("{} for {containers}, otherwise {}", entry.modality, entry.otherwise)
    });
    let required = required.collect::<Vec<_>>().join("\n");
    let models = policy
        .manifest_models
        .iter()
        .map(|entry| format!("{} by {}", entry.family, entry.model));
    let models = models.collect::<Vec<_>>().join("\n");
    let rescan_policy = policy.look_again;
    let rescan = rescan_policy.map(|rescan| {
        let (rescan_modality, replaced_modality) = (rescan.with, rescan.makes_up_for);
        let (min_odds, review_threshold_reduction) = (rescan.from, rescan.lowers);
        format!(
            "by {} where {} could not see, or from odds of {} points; after a rescan, the review threshold is {} points lower. After {} s the first scan decides",
            rescan_modality,
            replaced_modality,
            format_thousandths(min_odds),
            format_thousandths(review_threshold_reduction),
            rescan.wait_s
        )
    });
    let image_model = policy.image_model.map(|model| model.to_string()).unwrap_or_default();
    [
        format!("{}\n", layout.key_values(&facts)),
        layout.section("Selection", |layout| render_selection(policy, layout)),
        layout.section("Images that analysts read", |layout| {
            render_image_review(policy, layout)
        }),
        layout.section("When reports differ", |layout| {
            render_conflict_responses(policy, layout)
        }),
        layout.section("Thresholds in points of posterior odds", |layout| {
            render_thresholds(policy, layout)
        }),
        layout.section("Share of each source's weight that counts", |layout| {
            render_coefficients(policy, layout)
        }),
        layout.section("Required evidence", |_| required),
        layout.section("Custom sensor kinds", |layout| render_sensor_kinds(policy, layout)),
        layout.section("Container air", |layout| render_gas_rules(policy, layout)),
        layout.section("Manifest models", |_| models),
        layout.section("X-ray image model", |_| image_model),
        layout.section("Rescans before referral to an officer", |layout| {
            rescan.map(|rescan| layout.paragraph(&rescan)).unwrap_or_default()
        }),
        layout.section("Drift monitoring", |layout| render_drift_monitoring(policy, layout)),
    ]
    .concat()
}

/// Renders the gas rules that the policy sets explicitly.
fn render_gas_rules(policy: &Policy, layout: Layout) -> String {
    let rows = policy.gases.iter().map(|rule| {
        let parts = [
            policy
                .exposure_limit(rule.gas)
                .map(|limit| format!("limit {limit} {}", rule.gas.unit())),
            policy
                .required_gases()
                .any(|gas| gas == rule.gas)
                .then(|| "required".to_owned()),
            rule.marker_of.map(|family| format!("marker of {family}")),
            (!rule.calibration.is_empty()).then(|| "calibrated".to_owned()),
        ];
        (
            rule.gas.as_str(),
            Vec::from_iter(parts.into_iter().flatten()).join(", "),
        )
    });
    layout.key_values(&Vec::from_iter(rows))
}

/// Renders the responses to conflicting reports that the policy sets explicitly, with their defaults.
fn render_conflict_responses(policy: &Policy, layout: Layout) -> String {
    let conflict_responses = &policy.differences;
    let rows = conflict_responses.iter().map(|(kind, response)| {
        let default = kind.default_response().as_str();
        (kind.as_str(), format!("{} (default: {default})", response.as_str()))
    });
    layout.key_values(&Vec::from_iter(rows))
}

fn render_image_review(policy: &Policy, layout: Layout) -> String {
    let Some(section) = &policy.image_review else {
        return String::new();
    };
    let stays_released_during_review = section.drive_on;
    let score = section
        .score_from
        .map(|score| format!("from {} points", format_thousandths(score)));
    layout.key_values(&[
        ("share of all", format_ppm_as_percent(section.share_ppm)),
        ("by score", score.unwrap_or_default()),
        (
            "by rule",
            Vec::from_iter(section.rules.iter().map(ToString::to_string)).join(", "),
        ),
        ("read twice", format_ppm_as_percent(section.second_read_ppm)),
        (
            "released containers",
            if stays_released_during_review { "drive on" } else { "" }.to_owned(),
        ),
        ("taken back after", format!("{} s", section.timeout_s)),
        ("overdue after", format!("{} s", section.overdue_s)),
    ])
}

fn format_ppm_as_percent(ppm: u32) -> String {
    format!("{} %", f64::from(ppm) / 10_000.0)
}

/// Renders the selection section. The result is empty if the policy scans every container.
fn render_selection(policy: &Policy, layout: Layout) -> String {
    let Some(section) = &policy.selection else {
        return String::new();
    };
    let format_threshold = |risk: Option<i32>| {
        let risk = risk.map(|risk| format!("from {} points above the base rate", format_thousandths(risk)));
        risk.unwrap_or_default()
    };
    let passive_sensors: Vec<String> = section.passive.iter().map(ToString::to_string).collect();
    let history = format!(
        "{} of its weight, against a find rate of {}",
        format_ppm_as_percent(section.history_permille.saturating_mul(1000)),
        format_ppm_as_percent(section.find_rate_ppm)
    );
    layout.key_values(&[
        (
            "scan budget",
            format!(
                "{}, including both random samples",
                format_ppm_as_percent(section.budget_ppm)
            ),
        ),
        ("random scans", format_ppm_as_percent(section.random_scan_ppm)),
        (
            "random examinations",
            format_ppm_as_percent(section.random_examination_ppm),
        ),
        ("every container passes", passive_sensors.join(", ")),
        ("mandatory document check", format_threshold(section.check_from)),
        ("mandatory scan", format_threshold(section.scan_from)),
        ("mandatory examination", format_threshold(section.examine_from)),
        ("trader history", history),
    ])
}

fn render_thresholds(policy: &Policy, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("FAMILY"),
        Column::key("PRIOR").numeric(),
        Column::key("REVIEW").numeric(),
        Column::key("EXAM").numeric(),
    ];
    let rows = policy.family_rules().map(|rule| {
        let thresholds = [rule.prior, rule.review, rule.exam].map(format_thousandths);
        [rule.family.to_string()].into_iter().chain(thresholds).collect()
    });
    layout.table(&COLUMNS, rows.collect())
}

fn render_sensor_kinds(policy: &Policy, layout: Layout) -> String {
    let describe = |kind: &SensorKind| {
        let source = match &kind.algorithm {
            None => "scores from its devices".to_owned(),
            Some(algorithm) if algorithm.input == kind.modality() => {
                format!("model {} on opaque readings", algorithm.interpreter())
            }
            Some(algorithm) => format!("model {} on {}", algorithm.interpreter(), algorithm.input),
        };
        let families: Vec<&str> = kind.families.iter().map(ThreatFamily::name).collect();
        let points = kind.calibration.iter();
        let points = points.map(|point| format!("{} is {} points", point.score, format_thousandths(point.weight)));
        layout.paragraph(&format!(
            "{}: {source}, for {}. Calibration: {}",
            kind.name,
            families.join(", "),
            points.collect::<Vec<_>>().join(", ")
        ))
    };
    policy.sensor_kinds.iter().map(describe).collect::<Vec<_>>().join("\n")
}

fn render_coefficients(policy: &Policy, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 2] = [Column::key("MODALITY"), Column::key("SHARE").numeric()];
    let rows = policy.coefficients.iter().map(|coefficient| {
        let share = format!("{:.1} %", f64::from(coefficient.permille) / 10.0);
        vec![coefficient.modality.to_string(), share]
    });
    layout.table(&COLUMNS, rows.collect())
}

/// Renders the drift monitoring settings. The result is empty if the policy has none.
fn render_drift_monitoring(policy: &Policy, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("MODALITY"),
        Column::key("MEAN WEIGHT, POINTS").numeric(),
        Column::key("DEVIATION").numeric(),
        Column::main("COUNTED FROM, TO"),
    ];
    let Some(drift_baseline) = &policy.watch else {
        return String::new();
    };
    let weights = drift_baseline.weights.iter().map(|baseline| {
        vec![
            baseline.modality.to_string(),
            format_thousandths(baseline.mean),
            format_thousandths(baseline.deviation),
            format!(
                "{}, {}",
                format_thousandths(baseline.low),
                format_thousandths(baseline.high)
            ),
        ]
    });
    let weights = layout.table(&COLUMNS, weights.collect());
    let outcome_rates = drift_baseline.shares.iter().map(|baseline| {
        let outcome_category = baseline.share;
        let percent = f64::from(baseline.ppm) / 10_000.0;
        format!("{outcome_category} at most {percent:.2} %")
    });
    let alarm_effects = format!(
        "The alarm threshold is {:.2} nats. While a device is drifting, decisions that rely on it go to {} at least; while the port is drifting, every container goes to {} at least.",
        f64::from(drift_baseline.limit) / 1_000_000.0,
        drift_baseline.device_tier,
        drift_baseline.port_tier,
    );
    let outcome_rates = layout.paragraph(&format!("Shares: {}", outcome_rates.collect::<Vec<_>>().join(", ")));
    [weights, outcome_rates, layout.paragraph(&alarm_effects)].join("\n")
}

/// Prints the values that differ between two policies.
pub(super) fn diff(output: &mut Output, old: &Policy, new: &Policy) -> Result<Exit, Failure> {
    let (before, after) = (flatten_json(&policy_json(old)), flatten_json(&policy_json(new)));
    let keys: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    let changed: Vec<_> = keys
        .into_iter()
        .map(|key| (key, before.get(key), after.get(key)))
        .filter(|(_, before, after)| before != after)
        .collect();
    output.print_document(
        || {
            let rows: Vec<Value> = changed
                .iter()
                .map(|(key, before, after)| json!({ "key": key, "old": before, "new": after }))
                .collect();
            json!({ "changed": rows })
        },
        |layout| {
            const COLUMNS: [Column<'_>; 3] = [
                Column::key("KEY"),
                Column::key("OLD").wrapping(),
                Column::key("NEW").wrapping(),
            ];
            let rows = changed
                .iter()
                .map(|(key, before, after)| vec![(*key).clone(), or_dash(*before), or_dash(*after)]);
            match changed.is_empty() {
                true => "The policies have the same rules.".to_owned(),
                false => layout.table(&COLUMNS, rows.collect()),
            }
        },
    )?;
    Ok(Exit::Ok)
}

/// Flattens JSON into a map from paths, such as `required[0].modality`, to scalar values.
fn flatten_json(value: &Value) -> BTreeMap<String, Value> {
    fn walk(path: &str, value: &Value, flattened: &mut BTreeMap<String, Value>) {
        let child_path = |key: &str| match path.is_empty() {
            true => key.to_owned(),
            false => format!("{path}.{key}"),
        };
        match value {
            Value::Object(fields) => fields
                .iter()
                .for_each(|(key, value)| walk(&child_path(key), value, flattened)),
            Value::Array(items) => items
                .iter()
                .enumerate()
                .for_each(|(index, value)| walk(&format!("{path}[{index}]"), value, flattened)),
            value => {
                flattened.insert(path.to_owned(), value.clone());
            }
        }
    }
    let mut flattened = BTreeMap::new();
    walk("", value, &mut flattened);
    flattened
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flatten_json_keys_values_by_path() {
        let flat = flatten_json(&policy_json(&Policy::initial()));
        assert_eq!(flat["families.nuclear.prior"], json!(-37_000));
        assert_eq!(flat["required[0].modality"], json!("radiation"));
    }

    #[test]
    fn a_selective_policy_shows_its_budget_and_samples() {
        let mut policy = Policy::initial();
        assert_eq!(render_selection(&policy, Layout::unbounded()), "");
        policy.selection = Some(portcullis_domain::policy::SelectionPolicy::with_budget(25_000));
        let text = render_policy(&policy, "d", &[], Layout::unbounded());
        assert!(
            text.contains(" 2.5 %, including") && text.contains(" 0.25 %\n"),
            "{text}"
        );
    }

    #[test]
    fn a_policy_is_shown_with_its_thresholds_in_decibans() {
        let policy = Policy::initial();
        let text = render_policy(&policy, "d", &[("state", "active".to_owned())], Layout::unbounded());
        assert!(text.contains("nuclear") && text.contains("-37.000"), "{text}");
        assert!(
            text.contains("radiation for every container, otherwise review"),
            "{text}"
        );
        assert!(text.contains("state             active\n"), "{text}");
    }
}
