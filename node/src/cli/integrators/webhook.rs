//! `portcullis webhook`: manages the webhooks that deliver events to external systems.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use portcullis_proto::v1;
use portcullis_wire::webhook::{Secret, decode_secret, encode_secret};
use serde_json::{Value, json};

use crate::cli::common::request::{
    RequestOptions, build_context, log_entry_label, print_receipt, receipt_json, to_proto_context,
};
use crate::cli::files;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout, or_dash};
use crate::output::{Output, print_stderr};

/// Subcommands of `portcullis webhook`.
#[derive(Debug, Clone, Subcommand)]
pub enum WebhookCommand {
    /// Add a webhook. Its URL must be on the nodes' allow list, webhooks.allow.
    #[command(after_help = "\
Example:
  portcullis webhook add tos https://tos.port.example/hooks --subscriber system/tos-1 --kind clearance_changed")]
    Add {
        /// Name: letters, digits, -, _ or dots.
        name: String,
        /// The receiver's endpoint.
        url: String,
        /// Identity whose roles and terminals determine which events are delivered, such as system/tos-1. Required in a
        /// cluster with TLS.
        #[arg(long, value_name = "NAME")]
        subscriber: Option<String>,
        /// Only events of this kind; clearance_changed means all holds and releases. Repeatable.
        /// instruction_changed, alone, delivers the current instructions and their changes.
        #[arg(long)]
        kind: Vec<String>,
        /// Log entry to start at; by default the next event.
        #[arg(long, value_name = "ENTRY")]
        from: Option<u64>,
        /// The secret.
        #[command(flatten)]
        secret: SecretOption,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// List the webhooks, their lag and their last errors.
    Ls,
    /// Send one signed test event. The exit code is 1 if events cannot be delivered.
    #[command(after_help = "\
Example:
  portcullis webhook test tos")]
    Test {
        /// Name of the webhook.
        name: String,
    },
    /// Redeliver events with their original IDs, or resume a suspended webhook. No event is ever skipped.
    #[command(after_help = "\
Examples:
  portcullis webhook replay tos --from 5200
  portcullis webhook replay tos")]
    Replay {
        /// Name of the webhook.
        name: String,
        /// Log entry to rewind to. If omitted or later than the committed cursor, the cursor is used.
        #[arg(long, value_name = "ENTRY")]
        from: Option<u64>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Replace a webhook's secret. Deliveries carry both signatures during the overlap.
    #[command(after_help = "\
Examples:
  portcullis webhook rotate tos
  portcullis webhook rotate tos --overlap-hours 0 --secret-file tos.secret")]
    Rotate {
        /// Name of the webhook.
        name: String,
        /// Hours for which deliveries are also signed with the old secret. Use 0 if it has leaked.
        #[arg(long, value_name = "HOURS", default_value_t = 24, value_parser = clap::value_parser!(u64).range(..=720))]
        overlap_hours: u64,
        /// The new secret.
        #[command(flatten)]
        secret: SecretOption,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Remove a webhook and its alarm.
    #[command(after_help = "\
Example:
  portcullis webhook remove tos")]
    Remove {
        /// Name of the webhook.
        name: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

/// The source of a webhook's signing secret.
#[derive(Debug, Clone, Args)]
pub struct SecretOption {
    /// File with the secret: whsec_ and the base64 of 24 to 64 random bytes. By default one is generated and printed once.
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
}

impl SecretOption {
    fn read_or_generate(&self, options: &RequestOptions) -> Result<String, Failure> {
        let Some(file) = &self.secret_file else {
            return match options.request_id {
                Some(_) => Err(Failure::usage("--request-id", "a retry would generate another secret")
                    .with_hint("add --secret-file, or leave --request-id out")),
                None => Ok(encode_secret(&Secret(rand::random::<[u8; 32]>().to_vec()))),
            };
        };
        let secret = decode_secret(files::read_text(file)?.trim());
        Ok(encode_secret(
            &secret.map_err(|invalid| files::failure(file, invalid.reason))?,
        ))
    }

    /// Prints the result of a write. The secret is included only if it was generated.
    fn print_result(&self, output: &mut Output, mut json: Value, message: &str, secret: &str) -> Result<Exit, Failure> {
        let generated = self.secret_file.is_none();
        if generated {
            json["secret"] = json!(secret);
        }
        output.print_document(
            || json,
            |layout| match generated {
                true => {
                    let notice = format!("{message}. Give the receiver this secret; it cannot be shown again:");
                    format!("{}\n{secret}", layout.paragraph(&notice))
                }
                false => layout.paragraph(message),
            },
        )?;
        Ok(Exit::Ok)
    }

    /// Adjusts a failure's advice. If the outcome of the write is unknown, a generated secret is lost, so suggest a
    /// rotation instead of a retry.
    fn with_advice(&self, failure: Failure) -> Failure {
        let mut failure = with_option_name(failure);
        if self.secret_file.is_none() && failure.exit == Exit::Unreachable {
            failure.next = vec![
                "check `portcullis webhook ls`; if the webhook exists, run `portcullis webhook rotate`".to_owned(),
            ];
        }
        failure
    }
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: WebhookCommand) -> Result<Exit, Failure> {
    match command {
        WebhookCommand::Add {
            name,
            url,
            subscriber,
            kind,
            from,
            secret,
            options,
        } => {
            let context = build_context(&options, None)?;
            let request = v1::AddWebhookRequest {
                context: to_proto_context(&context),
                name: name.clone(),
                target: Some(v1::WebhookTarget {
                    url,
                    subscriber: subscriber.unwrap_or_default(),
                    kinds: kind,
                }),
                secret: secret.read_or_generate(&options)?,
                from_entry: from,
            };
            let applied = cluster
                .call(&request)
                .await
                .map_err(|failure| secret.with_advice(failure))?
                .applied;
            let mut json = receipt_json(applied, &context);
            json["name"] = json!(name);
            cluster.warn_if_observe_only().await;
            let message = format!("Added webhook {name} ({})", log_entry_label(applied));
            secret.print_result(output, json, &message, &request.secret)
        }
        WebhookCommand::Ls => list(cluster, output).await,
        WebhookCommand::Test { name } => send_test_event(cluster, output, name).await,
        WebhookCommand::Replay { name, from, options } => {
            let context = build_context(&options, None)?;
            let request = v1::ReplayWebhookRequest {
                context: to_proto_context(&context),
                name: name.clone(),
                from_entry: from,
            };
            let applied = cluster.call(&request).await.map_err(with_option_name)?.applied;
            let message = match from {
                Some(entry) => {
                    format!("Webhook {name} resumes at entry {entry}, or at its committed cursor if that is earlier")
                }
                None => format!("Webhook {name} resumes at its committed cursor"),
            };
            print_receipt(output, applied, &context, json!({ "name": name }), &message)
        }
        WebhookCommand::Rotate {
            name,
            overlap_hours,
            secret,
            options,
        } => {
            let context = build_context(&options, None)?;
            let request = v1::RotateWebhookSecretRequest {
                context: to_proto_context(&context),
                name: name.clone(),
                secret: secret.read_or_generate(&options)?,
                overlap_ms: overlap_hours * 3_600_000,
            };
            let applied = cluster
                .call(&request)
                .await
                .map_err(|failure| secret.with_advice(failure))?
                .applied;
            let mut json = receipt_json(applied, &context);
            json["name"] = json!(name);
            let old_secret_state = match overlap_hours {
                0 => "no longer signs".to_owned(),
                hours => format!("also signs for {hours} h"),
            };
            let message = format!(
                "Webhook {name} has a new secret, and the old one {old_secret_state} ({})",
                log_entry_label(applied)
            );
            secret.print_result(output, json, &message, &request.secret)
        }
        WebhookCommand::Remove { name, options } => {
            let context = build_context(&options, None)?;
            let request = v1::RemoveWebhookRequest {
                context: to_proto_context(&context),
                name: name.clone(),
            };
            let applied = cluster.call(&request).await?.applied;
            print_receipt(
                output,
                applied,
                &context,
                json!({ "name": name }),
                &format!("Webhook {name} is removed"),
            )
        }
    }
}

/// Replaces the API field name in a failure with the corresponding command-line option.
fn with_option_name(failure: Failure) -> Failure {
    let option = match failure.field.as_deref() {
        Some("target.url") => "URL",
        Some("target.subscriber") => "--subscriber",
        Some("from_entry") => "--from",
        Some(field) if field.starts_with("target.kinds") => "--kind",
        _ => return failure,
    };
    failure.with_field(option)
}

async fn send_test_event(cluster: &Cluster, output: &mut Output, name: String) -> Result<Exit, Failure> {
    let response = cluster.call(&v1::TestWebhookRequest { name }).await?;
    let text = match (
        response.ok,
        response.http_status.filter(|status| (200..300).contains(status)),
    ) {
        (true, status) => format!(
            "The receiver accepted a test event from node-{} with status {}.",
            response.node,
            or_dash(status)
        ),
        (false, Some(_)) => format!(
            "The receiver accepted a test event from node-{}, but {}.",
            response.node, response.problem
        ),
        (false, None) => format!("The test from node-{} failed: {}.", response.node, response.problem),
    };
    output.print_document(
        || to_json("TestWebhookResponse", &response),
        |layout| layout.paragraph(&text),
    )?;
    Ok(if response.ok { Exit::Ok } else { Exit::Error })
}

async fn list(cluster: &Cluster, output: &mut Output) -> Result<Exit, Failure> {
    let response = cluster
        .read_latest(|consistency| v1::ListWebhooksRequest { consistency })
        .await?;
    // `live` means that the status came from the leader.
    if !response.live && !response.webhooks.is_empty() {
        print_stderr("warning: the leader did not respond, so this shows the committed cursors");
    }
    output.print_document(
        || to_json("ListWebhooksResponse", &response),
        |layout| render_webhooks(&response.webhooks, layout),
    )?;
    Ok(Exit::Ok)
}

fn render_webhooks(webhooks: &[v1::Webhook], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 8] = [
        Column::key("NAME"),
        Column::key("STATE"),
        Column::extra("FIRST").numeric(),
        Column::main("NEXT").numeric(),
        Column::key("LAG").numeric(),
        Column::main("SUBSCRIBER"),
        Column::extra("KINDS"),
        Column::main("URL"),
    ];
    if webhooks.is_empty() && !layout.is_csv() {
        return "No webhooks; add one with `portcullis webhook add`.".to_owned();
    }
    let rows = webhooks.iter().map(|webhook| {
        let target = webhook.target.clone().unwrap_or_default();
        let state = webhook.state().as_str_name().trim_start_matches("WEBHOOK_STATE_");
        vec![
            webhook.name.clone(),
            state.to_ascii_lowercase(),
            webhook.first_entry.to_string(),
            webhook.next_entry.to_string(),
            webhook.lag_entries.to_string(),
            or_dash(Some(target.subscriber).filter(|name| !name.is_empty())),
            if target.kinds.is_empty() {
                "all".to_owned()
            } else {
                target.kinds.join(",")
            },
            target.url,
        ]
    });
    let mut lines = vec![layout.table(&COLUMNS, rows.collect())];
    for webhook in webhooks {
        let describe_overlap = |until| format!("the previous secret also signs until {}", layout.format_time(until));
        let problem = Some(webhook.problem.clone()).filter(|problem| !problem.is_empty());
        let notes = problem
            .into_iter()
            .chain(webhook.previous_secret_until_ms.map(describe_overlap));
        lines.extend(notes.map(|note| layout.paragraph(&format!("{}: {note}", webhook.name))));
    }
    lines.join("\n")
}
