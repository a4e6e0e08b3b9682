//! Builds one compliance report section per policy and per model.

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::id::Digest;
use portcullis_domain::policy::Policy;

use super::Deployment;
use super::history::{History, PolicyRecord};
use super::table::{counts_by_kind, join_or, key_value_table, none, not_recorded, percent, short_digest};
use crate::document::Section;
use crate::texts::{keyword, verbatim};

pub(super) fn sections(history: &History, deployment: &Deployment) -> Vec<Section> {
    let policies = history.policies.iter().map(|record| policy_section(record, history));
    let models = history.models.iter();
    let models = models.map(|(digest, size, added_by)| model_section(digest, *size, added_by, history, deployment));
    policies.chain(models).collect()
}

fn policy_section(record: &PolicyRecord, history: &History) -> Section {
    let policy = &*record.policy;
    let status = match history.active_policy() {
        Some(active) if active.digest == record.digest => detail!("report-value-active-at-the-end-of-the-period"),
        _ if record.activations.is_empty() => detail!("report-value-never-active"),
        _ => detail!("report-value-replaced"),
    };
    let decibans = |milli: i32| f64::from(milli) / 1000.0;
    let thresholds = policy.families.iter().chain(&policy.custom_families).map(|entry| {
        let (review, exam) = (decibans(entry.review), decibans(entry.exam));
        detail!(
            "report-family-thresholds",
            family = keyword(entry.family),
            review = Value::number(review),
            examination = Value::number(exam)
        )
    });
    let inputs = policy.coefficients.iter().filter(|entry| entry.permille != 0);
    let inputs = inputs.map(|entry| {
        detail!(
            "report-input-weight",
            input = entry.modality,
            weight = Value::number(f64::from(entry.permille) / 1000.0)
        )
    });
    let algorithms = policy.sensor_kinds.iter().filter_map(|kind| {
        let name = kind.algorithm.as_ref()?.interpreter();
        Some(detail!("report-external-algorithm", name, record = not_recorded()))
    });
    let rows = vec![
        (verbatim("SHA-256"), verbatim(record.digest)),
        (detail!("report-status"), status),
        (detail!("report-submitted-by"), record.submitted_by.clone()),
        // A policy stores its coefficients, but not the data they were fitted to.
        (detail!("report-training-data"), not_recorded()),
        (detail!("report-selection"), describe_selection(policy)),
        (detail!("report-inputs-and-their-weights"), join_or(inputs, none())),
        (detail!("report-thresholds"), join_or(thresholds, none())),
        (
            detail!("report-models"),
            join_or(record.models().map(|model| short_digest(&model)), none()),
        ),
        (detail!("report-external-algorithms"), join_or(algorithms, none())),
        (
            detail!("report-evaluation"),
            describe_evaluation(record).unwrap_or_else(not_recorded),
        ),
        (
            detail!("report-fairness-check"),
            record.fairness.clone().unwrap_or_else(not_recorded),
        ),
        (
            detail!("report-shadow-and-canary-runs"),
            join_or(&record.rollout_events, none()),
        ),
        (detail!("report-approvals"), join_or(&record.approvals, not_recorded())),
        (
            detail!("report-activated-by"),
            join_or(&record.activations, detail!("report-value-nobody")),
        ),
        (
            detail!("report-incidents-while-in-use"),
            counts_by_kind(&record.incidents),
        ),
    ];
    let id = format!("policy_{}", short_digest(&record.digest));
    key_value_table(&id, detail!("report-annex-policy", policy = record.label()), None, rows)
}

fn model_section(digest: &Digest, size: u64, added_by: &Detail, history: &History, deployment: &Deployment) -> Section {
    let policies = history.policies.iter();
    let policies: Vec<&PolicyRecord> = policies
        .filter(|record| record.models().any(|model_digest| model_digest == *digest))
        .collect();
    let per_policy = |describe: fn(&PolicyRecord) -> Option<Detail>, fallback| {
        let records = policies.iter().filter_map(|record| {
            Some(detail!(
                "report-in-policy",
                policy = record.label(),
                record = describe(record)?
            ))
        });
        join_or(records, fallback)
    };
    let approvals =
        |record: &PolicyRecord| (!record.approvals.is_empty()).then(|| join_or(&record.approvals, not_recorded()));
    let card = deployment.models.get(digest).cloned().unwrap_or_default();
    let training_range = if card.records_range {
        detail!("report-value-recorded-in-the-model")
    } else {
        not_recorded()
    };
    let rows = vec![
        (
            verbatim("SHA-256"),
            detail!("report-model-file", digest, size_bytes = size),
        ),
        (
            detail!("report-kind"),
            Detail::from_fields(&card.kind, card.kind_facts.as_ref()),
        ),
        (detail!("report-added-by"), added_by.clone()),
        (detail!("report-training-data"), verbatim(card.training_data)),
        (detail!("report-range-of-the-training-data"), training_range),
        (
            detail!("report-labelling-and-cleaning-of-the-training-data"),
            not_recorded(),
        ),
        (
            detail!("report-inputs"),
            Detail::from_fields(&card.inputs, card.inputs_facts.as_ref()),
        ),
        (
            detail!("report-used-by"),
            join_or(
                policies.iter().map(|record| record.label()),
                detail!("report-value-no-policy"),
            ),
        ),
        (
            detail!("report-evaluation"),
            per_policy(describe_evaluation, not_recorded()),
        ),
        (detail!("report-approvals"), per_policy(approvals, not_recorded())),
        (
            detail!("report-incidents-while-in-use"),
            per_policy(describe_incidents, none()),
        ),
    ];
    let note = detail!("report-model-note");
    let short_id = short_digest(digest);
    key_value_table(
        &format!("model_{short_id}"),
        detail!("report-annex-model", model = short_id),
        note,
        rows,
    )
}

fn describe_selection(policy: &Policy) -> Detail {
    policy.selection.as_ref().map_or_else(
        || detail!("report-value-every-container-is-scanned"),
        |settings| {
            detail!(
                "report-selection-budget",
                budget = percent(settings.budget_ppm),
                random_scans = percent(settings.random_scan_ppm),
                random_examinations = percent(settings.random_examination_ppm)
            )
        },
    )
}

fn describe_evaluation(record: &PolicyRecord) -> Option<Detail> {
    let (result, submitted_by) = record.evaluation.as_ref()?;
    let compliant_containers = result.honest;
    Some(detail!(
        "report-evaluation-result",
        held = result.held,
        compliant = compliant_containers,
        detected = result.detected,
        threats = result.threats,
        digest = result.report,
        by = submitted_by
    ))
}

fn describe_incidents(record: &PolicyRecord) -> Option<Detail> {
    (!record.incidents.is_empty()).then(|| counts_by_kind(&record.incidents))
}
