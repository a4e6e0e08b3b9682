//! `portcullis selection withdraw`: withdraws an incorrect examination find or watch list, so that it no longer stops
//! any container.

use clap::Args;
use portcullis_proto::v1;
use portcullis_proto::v1::stop_cause::Cause;
use serde_json::json;

use super::SelectionTarget;
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// The find or watch list to withdraw.
#[derive(Debug, Clone, Args)]
pub struct WithdrawCauseArgs {
    /// Container or inspection, such as insp-7, whose find was wrong. Correct its examination or reverse its seizure first.
    #[arg(
        long,
        value_name = "TARGET",
        required_unless_present = "list",
        conflicts_with = "list"
    )]
    find: Option<String>,
    /// Watch list that was wrong. It is removed, and its open hits are dismissed.
    #[arg(long, value_name = "NAME")]
    list: Option<String>,
    /// Reason, stored as an erasable note.
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Request options.
    #[command(flatten)]
    options: RequestOptions,
}

pub(super) async fn run(cluster: &Cluster, output: &mut Output, args: WithdrawCauseArgs) -> Result<Exit, Failure> {
    let context = build_context(&args.options, None)?;
    let (option, cause) = match args.find {
        Some(target) => {
            let target = SelectionTarget {
                target,
                container: false,
            };
            ("--find", Some(Cause::Find(target.resolve(cluster).await?)))
        }
        None => ("--list", args.list.map(Cause::List)),
    };
    let cause = v1::StopCause { cause };
    let (name, cause_json) = (words::stop_cause(Some(&cause)), to_json("StopCause", &cause));
    let request = v1::WithdrawCauseRequest {
        context: to_proto_context(&context),
        cause: Some(cause),
        reason: args.reason,
    };
    let response = cluster
        .call(&request)
        .await
        .map_err(|failure| match failure.field.as_deref() {
            Some("reason") => failure.with_field("--reason"),
            Some("cause" | "cause.find" | "cause.list" | "inspection" | "name") => failure.with_field(option),
            _ => failure,
        })?;
    let stopped = words::container_count(response.containers);
    let message = match response.awaits_officer {
        true => format!("The {name} stops {stopped}, and stays until a second officer runs the same command"),
        false => format!("The {name} is withdrawn from {stopped}; any other reason to stop them remains"),
    };
    let extra_fields =
        json!({ "cause": cause_json, "awaits_officer": response.awaits_officer, "containers": response.containers });
    print_receipt(output, response.applied, &context, extra_fields, &message)
}
