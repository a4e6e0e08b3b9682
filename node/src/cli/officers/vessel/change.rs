//! `portcullis vessel move` and `cancel`: moves or withdraws the containers expected from a vessel call.

use clap::Args;
use portcullis_proto::v1;
use serde_json::json;

use super::{MAX_SUGGESTIONS, fetch_vessel_calls};
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::cli::officers::visit::with_option_name;
use crate::client::Cluster;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::output::Output;

/// The vessel call to move or cancel.
#[derive(Debug, Clone, Args)]
pub struct CallChangeArgs {
    /// The vessel, the voyage or both, as in `vessel show`, or the ID from `vessel ls`.
    call: String,
    /// Terminal where the vessel was expected, if it calls at several.
    #[arg(long)]
    terminal: Option<String>,
    /// Reason, kept as an erasable note.
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Request options.
    #[command(flatten)]
    options: RequestOptions,
}

/// Moves the vessel call to the terminal `new_terminal`, or cancels it if `new_terminal` is `None`.
pub(super) async fn run(
    cluster: &Cluster,
    output: &mut Output,
    args: CallChangeArgs,
    new_terminal: Option<String>,
) -> Result<Exit, Failure> {
    let context = build_context(&args.options, None)?;
    if args.call.is_empty() {
        return Err(Failure::usage("CALL", "it is empty").with_hint("list the calls: portcullis vessel ls"));
    }
    let listed = fetch_vessel_calls(cluster, &args.call, args.terminal.as_deref().unwrap_or_default())
        .await
        .map_err(with_option_name)?;
    let found = unique_call(&args.call, listed.calls, new_terminal.as_deref())?;
    let (name, reason) = (sanitize_text(&call_label(&found)), args.reason);
    let v1::VesselCallSummary { call, terminal, .. } = found;
    let call_json = call.as_ref().map(|call| to_json("VesselCall", call));
    let mut extra_fields = json!({ "call": call_json, "terminal": terminal, "destination": new_terminal });
    let (applied, changed, unchanged, verb) = match new_terminal {
        Some(destination) => {
            let verb = format!("moved to {destination}");
            let request = v1::MoveVesselCallRequest {
                context: to_proto_context(&context),
                call,
                terminal,
                destination,
                reason,
            };
            let moved = cluster.call(&request).await.map_err(with_option_name)?;
            (moved.applied, moved.changed, moved.unchanged, verb)
        }
        None => {
            let request = v1::CancelVesselCallRequest {
                context: to_proto_context(&context),
                call,
                terminal,
                reason,
            };
            let cancelled = cluster.call(&request).await.map_err(with_option_name)?;
            (
                cancelled.applied,
                cancelled.changed,
                cancelled.unchanged,
                "withdrawn".to_owned(),
            )
        }
    };
    extra_fields["changed"] = json!(changed);
    extra_fields["unchanged"] = json!(unchanged);
    let message = format!(
        "{name}: {} {verb}, {unchanged} left unchanged",
        words::container_count(changed)
    );
    print_receipt(output, applied, &context, extra_fields, &message)
}

fn call_label(summary: &v1::VesselCallSummary) -> String {
    let call = summary.call.as_ref().map(words::vessel_call).unwrap_or_default();
    format!("{call} at {}", summary.terminal)
}

fn unique_call(
    text: &str,
    mut calls: Vec<v1::VesselCallSummary>,
    new_terminal: Option<&str>,
) -> Result<v1::VesselCallSummary, Failure> {
    match calls.as_slice() {
        [] => {
            let message = format!("no call with open inspections matches {text:?}");
            Err(Failure::new(Exit::NotFound, message)
                .with_field("CALL")
                .with_hint("it may be moved or cancelled already: portcullis vessel ls"))
        }
        [summary] if Some(summary.terminal.as_str()) == new_terminal => {
            let message = format!("the call is there already: {}", call_label(summary));
            Err(Failure::new(Exit::Precondition, message)
                .with_field("--to")
                .with_hint("list the calls: portcullis vessel ls"))
        }
        [_] => Ok(calls.remove(0)),
        several => {
            let failure = Failure::usage("CALL", format!("{} calls match {text:?}", several.len()));
            Err(several.iter().take(MAX_SUGGESTIONS).fold(failure, |failure, summary| {
                failure.with_hint(format!("for {}, give {}", call_label(summary), summary.id))
            }))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unambiguous_call_is_changed() {
        let call_at = |terminal: &str| v1::VesselCallSummary {
            terminal: terminal.to_owned(),
            id: format!("STAR..1W.{terminal}"),
            ..Default::default()
        };
        assert_eq!(
            unique_call("star", vec![call_at("T1")], Some("T2")).unwrap(),
            call_at("T1")
        );
        assert_eq!(unique_call("star", vec![], None).unwrap_err().exit, Exit::NotFound);
        let message = unique_call("star", vec![call_at("T1"), call_at("T3")], None)
            .unwrap_err()
            .to_string();
        assert!(
            message.contains("STAR..1W.T1") && message.contains("STAR..1W.T3"),
            "{message}"
        );
    }
}
