//! `portcullis vessel move` and `cancel`: moves or withdraws the containers expected from a vessel call.

use clap::Args;
use portcullis_proto::v1;
use serde_json::json;

use super::{NAMED_MAX, list};
use crate::cli::json::to_json;
use crate::cli::request::{RequestOptions, context, encode, report};
use crate::cli::visit::with_option;
use crate::cli::words;
use crate::client::Cluster;
use crate::failure::{Exit, Failure, plain};
use crate::output::Output;

/// The vessel call to move or cancel.
#[derive(Debug, Clone, Args)]
pub struct CallChangeArgs {
    /// The vessel, the voyage or both, as in `vessel show`, or the ID from `vessel ls`.
    call: String,
    /// Terminal where the vessel was expected, if it calls at several.
    #[arg(long)]
    terminal: Option<String>,
    /// Reason, recorded in the log.
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Request options.
    #[command(flatten)]
    options: RequestOptions,
}

/// Moves the vessel call to the terminal `to`, or cancels it if `to` is `None`.
pub(super) async fn run(
    cluster: &Cluster,
    output: &mut Output,
    args: CallChangeArgs,
    to: Option<String>,
) -> Result<Exit, Failure> {
    let context = context(&args.options, None)?;
    if args.call.is_empty() {
        return Err(Failure::usage("CALL", "it is empty").next("list the calls: portcullis vessel ls"));
    }
    let listed = list(cluster, &args.call, args.terminal.as_deref().unwrap_or_default())
        .await
        .map_err(with_option)?;
    let found = only_call(&args.call, listed.calls, to.as_deref())?;
    let (name, reason) = (plain(&name(&found)), args.reason);
    let v1::VesselCallSummary { call, terminal, .. } = found;
    let shown = call.as_ref().map(|call| to_json("VesselCall", call));
    let mut more = json!({ "call": shown, "terminal": terminal, "destination": to });
    let (applied, changed, unchanged, verb) = match to {
        Some(destination) => {
            let verb = format!("moved to {destination}");
            let request = v1::MoveVesselCallRequest {
                context: encode(&context),
                call,
                terminal,
                destination,
                reason,
            };
            let moved = cluster.ask(&request).await.map_err(with_option)?;
            (moved.applied, moved.changed, moved.unchanged, verb)
        }
        None => {
            let request = v1::CancelVesselCallRequest {
                context: encode(&context),
                call,
                terminal,
                reason,
            };
            let gone = cluster.ask(&request).await.map_err(with_option)?;
            (gone.applied, gone.changed, gone.unchanged, "withdrawn".to_owned())
        }
    };
    more["changed"] = json!(changed);
    more["unchanged"] = json!(unchanged);
    let done = format!(
        "{name}: {} {verb}, {unchanged} left unchanged",
        words::containers(changed)
    );
    report(output, applied, &context, more, &done)
}

fn name(one: &v1::VesselCallSummary) -> String {
    let call = one.call.as_ref().map(words::call).unwrap_or_default();
    format!("{call} at {}", one.terminal)
}

fn only_call(
    text: &str,
    mut calls: Vec<v1::VesselCallSummary>,
    to: Option<&str>,
) -> Result<v1::VesselCallSummary, Failure> {
    match calls.as_slice() {
        [] => {
            let what = format!("no call with open inspections matches {text:?}");
            Err(Failure::new(Exit::NotFound, what)
                .field("CALL")
                .next("it may be moved or cancelled already: portcullis vessel ls"))
        }
        [one] if Some(one.terminal.as_str()) == to => {
            let what = format!("the call is there already: {}", name(one));
            Err(Failure::new(Exit::Precondition, what)
                .field("--to")
                .next("list the calls: portcullis vessel ls"))
        }
        [_] => Ok(calls.remove(0)),
        several => {
            let failure = Failure::usage("CALL", format!("{} calls match {text:?}", several.len()));
            Err(several.iter().take(NAMED_MAX).fold(failure, |failure, one| {
                failure.next(format!("for {}, give {}", name(one), one.id))
            }))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unambiguous_call_is_changed() {
        let at = |terminal: &str| v1::VesselCallSummary {
            terminal: terminal.to_owned(),
            id: format!("STAR..1W.{terminal}"),
            ..Default::default()
        };
        assert_eq!(only_call("star", vec![at("T1")], Some("T2")).unwrap(), at("T1"));
        assert_eq!(only_call("star", vec![], None).unwrap_err().exit, Exit::NotFound);
        let told = only_call("star", vec![at("T1"), at("T3")], None)
            .unwrap_err()
            .to_string();
        assert!(told.contains("STAR..1W.T1") && told.contains("STAR..1W.T3"), "{told}");
    }
}
