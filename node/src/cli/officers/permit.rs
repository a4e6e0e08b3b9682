//! `portcullis permit`: manages standing permits to move containers between terminals.

use clap::Subcommand;
use portcullis_proto::v1;
use serde_json::json;

use super::visit::{parse_transit_time, with_option_name};
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::duration::format_duration;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// Subcommands of `portcullis permit`.
#[derive(Debug, Clone, Subcommand)]
pub enum PermitCommand {
    /// Allow transhipments and exports that need no officer's review to move between two terminals. This is not a
    /// release.
    #[command(after_help = "\
Example:
  portcullis permit add --from T1 --to T2 --within 4h --reason \"feeder connection\"")]
    Add {
        /// Terminal of origin.
        #[arg(long, value_name = "TERMINAL")]
        from: String,
        /// Destination terminal, which must report each arrival.
        #[arg(long, value_name = "TERMINAL")]
        to: String,
        /// Transit time from the gate-out, such as 90m or 4h, at most 3d. A later arrival raises an alarm.
        #[arg(long, value_name = "TIME", value_parser = parse_transit_time)]
        within: u64,
        /// Reason, recorded in the log.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// List the standing permits.
    #[command(after_help = "\
Example:
  portcullis permit ls")]
    Ls,
    /// Cancel a standing permit. Containers in transit keep their own permits.
    #[command(after_help = "\
Example:
  portcullis permit cancel --from T1 --to T2 --reason \"service ended\"")]
    Cancel {
        /// Terminal of origin.
        #[arg(long, value_name = "TERMINAL")]
        from: String,
        /// Destination terminal, which must report each arrival.
        #[arg(long, value_name = "TERMINAL")]
        to: String,
        /// Reason, recorded in the log.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: PermitCommand) -> Result<Exit, Failure> {
    match command {
        PermitCommand::Add {
            from,
            to,
            within,
            reason,
            options,
        } => {
            let (context, transit_time) = (build_context(&options, None)?, format_duration(within));
            let extra_fields = json!({ "origin": from, "destination": to, "within_ms": within });
            let message =
                format!("Routine transhipments and exports may move from {from} to {to} within {transit_time}");
            let request = v1::AddStandingPermitRequest {
                context: to_proto_context(&context),
                origin: from,
                destination: to,
                within_ms: within,
                reason,
            };
            let applied = cluster.call(&request).await.map_err(with_option_name)?.applied;
            print_receipt(output, applied, &context, extra_fields, &message)
        }
        PermitCommand::Cancel {
            from,
            to,
            reason,
            options,
        } => {
            let context = build_context(&options, None)?;
            let extra_fields = json!({ "origin": from, "destination": to });
            let message = format!("The standing permit from {from} to {to} is cancelled");
            let request = v1::CancelStandingPermitRequest {
                context: to_proto_context(&context),
                origin: from,
                destination: to,
                reason,
            };
            let applied = cluster.call(&request).await.map_err(with_option_name)?.applied;
            print_receipt(output, applied, &context, extra_fields, &message)
        }
        PermitCommand::Ls => {
            let consistency = v1::Consistency::Quorum.into();
            let response = cluster.call(&v1::ListStandingPermitsRequest { consistency }).await?;
            output.print_document(
                || to_json("ListStandingPermitsResponse", &response),
                |layout| render_table(&response.permits, layout),
            )?;
            Ok(Exit::Ok)
        }
    }
}

fn render_table(permits: &[v1::StandingPermit], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("FROM"),
        Column::key("TO"),
        Column::key("WITHIN"),
        Column::extra("ISSUED"),
        Column::main("OFFICER"),
        Column::main("REASON").wrapping(),
    ];
    if permits.is_empty() && !layout.is_csv() {
        return "There are no standing permits.".to_owned();
    }
    let rows = permits.iter().map(|permit| {
        vec![
            permit.origin.clone(),
            permit.destination.clone(),
            format_duration(permit.within_ms),
            layout.format_time(permit.issued_at_ms),
            permit.by.clone(),
            permit.reason.clone(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}
