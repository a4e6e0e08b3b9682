//! `announce --declaration` for EDIFACT interchanges and container lists, which are parsed by the cluster rather than
//! the client.

use std::path::Path;

use portcullis_proto::v1;
use portcullis_proto::v1::ContainerOutcome;
use portcullis_wire::context::Context;
use serde_json::{Value, json};

use crate::cli::common::request::receipt_json;
use crate::cli::common::words;
use crate::cli::files;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// Maximum rows per table. With more containers than this, only those that need attention are shown.
const ROWS_MAX: usize = 40;

/// Submits the document. Errors are rewritten to refer to the file or command-line option at fault.
pub(super) async fn submit(
    cluster: &Cluster,
    path: &Path,
    request: &v1::SubmitDocumentRequest,
) -> Result<v1::SubmitDocumentResponse, Failure> {
    cluster
        .call(request)
        .await
        .map_err(|failure| match failure.field.as_deref() {
            Some("content") => Failure {
                reason: failure.reason,
                ..files::failure(path, failure.what).with_hint("nothing was announced")
            },
            Some("equipment_id") => failure.with_field("--equipment"),
            Some("column_mapping") => failure.with_field("--mapping"),
            Some("simulated") => failure.with_field("--simulated"),
            _ => failure,
        })
}

/// Prints the results. Returns `Exit::Precondition` if anything was refused.
pub(super) fn print_results(
    output: &mut Output,
    response: &v1::SubmitDocumentResponse,
    context: &Context,
) -> Result<Exit, Failure> {
    output.print_document(
        || render_json(response, context),
        |layout| render_text(response, layout),
    )?;
    Ok(match response.counts.unwrap_or_default().refused {
        0 => Exit::Ok,
        _ => Exit::Precondition,
    })
}

fn outcome_name(result: &v1::ContainerResult) -> String {
    let name = result.outcome().as_str_name();
    name.trim_start_matches("CONTAINER_OUTCOME_").to_lowercase()
}

fn format_name(response: &v1::SubmitDocumentResponse) -> String {
    let name = response.format().as_str_name();
    name.trim_start_matches("DOCUMENT_FORMAT_").to_lowercase()
}

fn findings_json(findings: &[v1::Finding]) -> Value {
    let json =
        |finding: &v1::Finding| json!({ "code": finding.code, "field": finding.field, "detail": finding.detail });
    findings.iter().map(json).collect()
}

fn refusal_json(refusal: Option<&v1::DocumentRefusal>) -> Value {
    refusal.map_or(
        Value::Null,
        |error| json!({ "reason": error.reason, "detail": error.detail }),
    )
}

/// Builds the JSON output. Entries in `announced` have the same fields as for a WCO declaration.
fn render_json(response: &v1::SubmitDocumentResponse, context: &Context) -> Value {
    let digest = hex::encode(&response.sha256);
    let (mut announced, mut others, mut messages) = (Vec::new(), Vec::new(), Vec::new());
    for (number, message) in response.messages.iter().enumerate() {
        messages.push(json!({
            "type": message.r#type,
            "message_reference": message.message_reference,
            "document_number": message.document_number,
            "function": message.function().as_str_name().trim_start_matches("MESSAGE_FUNCTION_").to_lowercase(),
            "findings": findings_json(&message.findings),
            "refusal": refusal_json(message.refusal.as_ref()),
        }));
        for result in &message.containers {
            let mut json = result
                .applied
                .map_or_else(|| json!({}), |applied| receipt_json(Some(applied), context));
            json["equipment_id"] = json!(result.equipment_id);
            json["outcome"] = json!(outcome_name(result));
            json["duplicate"] = json!(result.duplicate);
            json["message"] = json!(number);
            json["position"] = json!(result.position);
            json["inspection"] = json!(result.inspection);
            json["findings"] = findings_json(&result.findings);
            if matches!(
                result.outcome(),
                ContainerOutcome::Announced | ContainerOutcome::Amended | ContainerOutcome::Unchanged
            ) {
                json["known"] = json!(result.duplicate || result.outcome() != ContainerOutcome::Announced);
                json["stage"] = json!(result.inspection.map(|_| words::stage(result.stage)));
                json["unchanged_fields"] = json!(result.unchanged_fields);
                json["document_sha256"] = json!(digest);
                json["goods"] = json!(result.goods);
                announced.push(json);
            } else {
                json["refusal"] = refusal_json(result.refusal.as_ref());
                others.push(json);
            }
        }
    }
    let mut json = json!({
        "document_sha256": digest,
        "format": format_name(response),
        "counts": to_json("DocumentCounts", &response.counts.unwrap_or_default()),
        "findings": findings_json(&response.findings),
        "details_truncated": response.details_truncated,
    });
    (json["messages"], json["announced"], json["others"]) = (messages.into(), announced.into(), others.into());
    json
}

fn render_text(response: &v1::SubmitDocumentResponse, layout: Layout) -> String {
    const RESULTS: [Column<'_>; 4] = [
        Column::key("CONTAINER"),
        Column::key("RESULT"),
        Column::main("INSPECTION"),
        Column::main("DETAIL").wrapping(),
    ];
    const FINDINGS: [Column<'_>; 3] = [
        Column::key("FINDING"),
        Column::main("FIELD"),
        Column::main("DETAIL").wrapping(),
    ];
    let counts = response.counts.unwrap_or_default();
    let counts = [
        (counts.announced, "announced"),
        (counts.amended, "amended"),
        (counts.unchanged, "unchanged"),
        (counts.withdrawn, "withdrawn"),
        (counts.departed, "departed"),
        (counts.left_unreleased, "left without a release"),
        (counts.moving, "moving under a permit"),
        (counts.skipped, "skipped"),
        (counts.refused, "refused"),
        (counts.duplicates, "already applied"),
    ];
    let counts: Vec<String> = counts
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, label)| format!("{count} {label}"))
        .collect();
    let mut parts = vec![layout.key_values(&[
        (
            "document",
            format!("{}, sha256 {}", format_name(response), hex::encode(&response.sha256)),
        ),
        (
            "containers",
            if counts.is_empty() {
                "none".to_owned()
            } else {
                counts.join(", ")
            },
        ),
    ])];
    let mut results: Vec<&v1::ContainerResult> = response
        .messages
        .iter()
        .flat_map(|message| &message.containers)
        .collect();
    let total = results.len();
    if total > ROWS_MAX {
        results.retain(|result| {
            matches!(
                result.outcome(),
                ContainerOutcome::Refused | ContainerOutcome::LeftUnreleased
            )
        });
        results.truncate(ROWS_MAX);
    }
    if !results.is_empty() {
        parts.push(layout.table(&RESULTS, results.iter().copied().map(result_row).collect()));
    }
    if total > results.len() {
        parts.push(layout.paragraph(&format!("Use -o json for the results of all {total} containers.")));
    }
    let announces_without_goods = |message: &v1::DocumentMessage| {
        let is_plan = matches!(message.r#type.as_str(), "BAPLIE" | "COPRAR" | "COARRI");
        let mut results = message.containers.iter();
        results.any(|item| {
            item.outcome() == ContainerOutcome::Announced && !item.duplicate && (is_plan || item.goods == 0)
        })
    };
    if response.messages.iter().any(announces_without_goods) {
        parts.push(layout.paragraph(
            "Under a selective policy, a laden container is neither selected nor released until a manifest declares its goods.",
        ));
    }
    for message in response
        .messages
        .iter()
        .filter(|message| message.refusal.is_some())
        .take(ROWS_MAX)
    {
        let reason = message.refusal.as_ref().map_or("", |refusal| refusal.detail.as_str());
        parts.push(layout.paragraph(&sanitize_text(&format!(
            "{} {} was refused: {reason}.",
            message.r#type, message.document_number
        ))));
    }
    let all_findings = response
        .findings
        .iter()
        .chain(response.messages.iter().flat_map(|message| &message.findings));
    let rows: Vec<Vec<String>> = all_findings
        .take(ROWS_MAX)
        .map(|item| {
            vec![
                item.code.clone(),
                sanitize_text(&item.field),
                sanitize_text(&item.detail),
            ]
        })
        .collect();
    if !rows.is_empty() {
        parts.push(layout.table(&FINDINGS, rows));
    }
    parts
        .iter()
        .map(|part| part.trim_end())
        .collect::<Vec<_>>()
        .join("\n\n")
}

fn result_row(result: &v1::ContainerResult) -> Vec<String> {
    let mut details: Vec<String> = result.refusal.iter().map(|refusal| refusal.detail.clone()).collect();
    details.extend(result.findings.iter().map(|finding| finding.code.clone()));
    details.extend(
        result
            .unchanged_fields
            .iter()
            .map(|field| format!("{field} not changed")),
    );
    details.dedup();
    vec![
        sanitize_text(&result.equipment_id),
        match result.duplicate {
            true => "already applied".to_owned(),
            false => outcome_name(result).replace('_', " "),
        },
        result.inspection.map(|no| format!("insp-{no}")).unwrap_or_default(),
        sanitize_text(&details.join(", ")),
    ]
}
