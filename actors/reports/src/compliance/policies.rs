//! Builds one compliance report section per policy and per model.

use portcullis_domain::id::Digest;
use portcullis_domain::policy::Policy;
use portcullis_domain::rollout::Percent;

use super::Deployment;
use super::history::{History, PolicyRecord};
use super::table::{NOT_RECORDED, facts, list, short_digest};
use crate::document::Section;

pub(super) fn sections(history: &History, deployment: &Deployment) -> Vec<Section> {
    let policies = history.policies.iter().map(|record| policy_section(record, history));
    let models = history.models.iter();
    let models = models.map(|(digest, size, added)| model_section(digest, *size, added, history, deployment));
    policies.chain(models).collect()
}

fn policy_section(record: &PolicyRecord, history: &History) -> Section {
    let policy = &*record.policy;
    let status = match history.active() {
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
        ("Submitted by", record.submitted.clone()),
        // A policy stores its coefficients, but not the data they were fitted to.
        ("Training data", String::new()),
        ("Selection", selection(policy)),
        ("Inputs and their weights", list(inputs, "none")),
        ("Thresholds", list(thresholds, "none")),
        (
            "Models",
            list(record.models().map(|model| short_digest(&model)), "none"),
        ),
        ("External algorithms", list(algorithms, "none")),
        ("Evaluation", evaluation(record).unwrap_or_default()),
        ("Fairness check", record.fairness.clone().unwrap_or_default()),
        ("Shadow and canary runs", list(&record.trials, "none")),
        ("Approvals", list(&record.approvals, "")),
        ("Activated by", list(&record.activations, "nobody")),
        (
            "Incidents while in use",
            incidents(record).unwrap_or_else(|| "none".to_owned()),
        ),
    ];
    let id = format!("policy_{}", short_digest(&record.digest));
    facts(&id, &format!("Annex IV 2: policy {}", record.label()), "", rows)
}

fn model_section(digest: &Digest, size: u64, added: &str, history: &History, deployment: &Deployment) -> Section {
    let users = history.policies.iter();
    let users: Vec<&PolicyRecord> = users
        .filter(|record| record.models().any(|model_digest| model_digest == *digest))
        .collect();
    let per_policy = |describe: fn(&PolicyRecord) -> Option<String>, fallback| {
        let records = users
            .iter()
            .filter_map(|record| Some(format!("in {}: {}", record.label(), describe(record)?)));
        list(records, fallback)
    };
    let approvals = |record: &PolicyRecord| (!record.approvals.is_empty()).then(|| list(&record.approvals, ""));
    let card = deployment.models.get(digest).cloned().unwrap_or_default();
    let range = if card.records_range {
        "recorded in the model"
    } else {
        ""
    };
    let rows = vec![
        ("SHA-256", format!("{digest}, {size} bytes")),
        ("Kind", card.kind),
        ("Added by", added.to_owned()),
        ("Training data", card.training_data),
        ("Range of the training data", range.to_owned()),
        ("Labelling and cleaning of the training data", String::new()),
        ("Inputs", card.inputs),
        ("Used by", list(users.iter().map(|record| record.label()), "no policy")),
        ("Evaluation", per_policy(evaluation, "")),
        ("Approvals", per_policy(approvals, "")),
        ("Incidents while in use", per_policy(incidents, "none")),
    ];
    let note = "A model is evaluated and approved only as part of a policy.";
    let short_id = short_digest(digest);
    facts(
        &format!("model_{short_id}"),
        &format!("Annex IV 2: model {short_id}"),
        note,
        rows,
    )
}

fn selection(policy: &Policy) -> String {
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

fn evaluation(record: &PolicyRecord) -> Option<String> {
    let (result, by) = record.evaluation.as_ref()?;
    Some(format!(
        "held {} of {} compliant containers and {} of {} threats, report SHA-256 {}, as stated by {by}",
        result.held, result.honest, result.detected, result.threats, result.report
    ))
}

fn incidents(record: &PolicyRecord) -> Option<String> {
    let counts = record.incidents.iter().map(|(kind, count)| format!("{kind}: {count}"));
    (!record.incidents.is_empty()).then(|| list(counts, ""))
}
