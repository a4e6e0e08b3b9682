//! Builds one compliance report section per policy and per model.

use portcullis_domain::id::Digest;
use portcullis_domain::policy::Policy;
use portcullis_domain::rollout::Percent;

use super::Deployment;
use super::history::{History, PolicyRecord};
use super::table::{NOT_RECORDED, join_or, key_value_table, short_digest};
use crate::document::Section;

pub(super) fn sections(history: &History, deployment: &Deployment) -> Vec<Section> {
    let policies = history.policies.iter().map(|record| policy_section(record, history));
    let models = history.models.iter();
    let models = models.map(|(digest, size, added_by)| model_section(digest, *size, added_by, history, deployment));
    policies.chain(models).collect()
}

fn policy_section(record: &PolicyRecord, history: &History) -> Section {
    let policy = &*record.policy;
    let status = match history.active_policy() {
        Some(active) if active.digest == record.digest => "active at the end of the period",
        _ if record.activations.is_empty() => "never active",
        _ => "replaced",
    };
    let decibans = |milli: i32| f64::from(milli) / 1000.0;
    let thresholds = policy.families.iter().chain(&policy.custom_families).map(|entry| {
        let (review, exam) = (decibans(entry.review), decibans(entry.exam));
        format!(
            "{}: review from a risk score of {review}, examination from {exam}",
            entry.family
        )
    });
    let inputs = policy.coefficients.iter().filter(|entry| entry.permille != 0);
    let inputs = inputs.map(|entry| format!("{} × {}", entry.modality, f64::from(entry.permille) / 1000.0));
    let algorithms = policy.sensor_kinds.iter().filter_map(|kind| {
        let name = kind.algorithm.as_ref()?.interpreter();
        Some(format!("{name} (training data and its own evaluation: {NOT_RECORDED})"))
    });
    let rows = vec![
        ("SHA-256", record.digest.to_string()),
        ("Status", status.to_owned()),
        ("Submitted by", record.submitted_by.clone()),
        // A policy stores its coefficients, but not the data they were fitted to.
        ("Training data", String::new()),
        ("Selection", describe_selection(policy)),
        ("Inputs and their weights", join_or(inputs, "none")),
        ("Thresholds", join_or(thresholds, "none")),
        (
            "Models",
            join_or(record.models().map(|model| short_digest(&model)), "none"),
        ),
        ("External algorithms", join_or(algorithms, "none")),
        ("Evaluation", describe_evaluation(record).unwrap_or_default()),
        ("Fairness check", record.fairness.clone().unwrap_or_default()),
        ("Shadow and canary runs", join_or(&record.rollout_events, "none")),
        ("Approvals", join_or(&record.approvals, "")),
        ("Activated by", join_or(&record.activations, "nobody")),
        (
            "Incidents while in use",
            describe_incidents(record).unwrap_or_else(|| "none".to_owned()),
        ),
    ];
    let id = format!("policy_{}", short_digest(&record.digest));
    key_value_table(&id, &format!("Annex IV 2: policy {}", record.label()), "", rows)
}

fn model_section(digest: &Digest, size: u64, added_by: &str, history: &History, deployment: &Deployment) -> Section {
    let policies = history.policies.iter();
    let policies: Vec<&PolicyRecord> = policies
        .filter(|record| record.models().any(|model_digest| model_digest == *digest))
        .collect();
    let per_policy = |describe: fn(&PolicyRecord) -> Option<String>, fallback| {
        let records = policies
            .iter()
            .filter_map(|record| Some(format!("in {}: {}", record.label(), describe(record)?)));
        join_or(records, fallback)
    };
    let approvals = |record: &PolicyRecord| (!record.approvals.is_empty()).then(|| join_or(&record.approvals, ""));
    let card = deployment.models.get(digest).cloned().unwrap_or_default();
    let training_range = if card.records_range {
        "recorded in the model"
    } else {
        ""
    };
    let rows = vec![
        ("SHA-256", format!("{digest}, {size} bytes")),
        ("Kind", card.kind),
        ("Added by", added_by.to_owned()),
        ("Training data", card.training_data),
        ("Range of the training data", training_range.to_owned()),
        ("Labelling and cleaning of the training data", String::new()),
        ("Inputs", card.inputs),
        (
            "Used by",
            join_or(policies.iter().map(|record| record.label()), "no policy"),
        ),
        ("Evaluation", per_policy(describe_evaluation, "")),
        ("Approvals", per_policy(approvals, "")),
        ("Incidents while in use", per_policy(describe_incidents, "none")),
    ];
    let note = "A model is evaluated and approved only as part of a policy.";
    let short_id = short_digest(digest);
    key_value_table(
        &format!("model_{short_id}"),
        &format!("Annex IV 2: model {short_id}"),
        note,
        rows,
    )
}

fn describe_selection(policy: &Policy) -> String {
    policy.selection.as_ref().map_or_else(
        || "every container is scanned".to_owned(),
        |settings| {
            format!(
                "scan budget {}, including random scans of {} and random examinations of {}",
                Percent(settings.budget_ppm),
                Percent(settings.random_scan_ppm),
                Percent(settings.random_examination_ppm)
            )
        },
    )
}

fn describe_evaluation(record: &PolicyRecord) -> Option<String> {
    let (result, submitted_by) = record.evaluation.as_ref()?;
    let compliant_containers = result.honest;
    Some(format!(
        "held {} of {} compliant containers and {} of {} threats, report SHA-256 {}, as stated by {submitted_by}",
        result.held, compliant_containers, result.detected, result.threats, result.report
    ))
}

fn describe_incidents(record: &PolicyRecord) -> Option<String> {
    let counts = record.incidents.iter().map(|(kind, count)| format!("{kind}: {count}"));
    (!record.incidents.is_empty()).then(|| join_or(counts, ""))
}
