//! `portcullis selection scan-waiver`: proposes, lists, confirms and ends scan waivers.

use clap::{Args, Subcommand};
use portcullis_proto::v1;
use serde_json::json;

use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

const COLUMNS: [Column<'_>; 9] = [
    Column::key("ID"),
    Column::key("STATE"),
    Column::main("UNTIL"),
    Column::key("TERMINAL"),
    Column::key("HOURS").numeric(),
    Column::main("CONTAINERS").wrapping(),
    Column::main("IN PORT").numeric(),
    Column::extra("OFFICERS"),
    Column::main("REASON").wrapping(),
];

/// Arguments of `portcullis selection scan-waiver`.
#[derive(Debug, Clone, Args)]
pub struct ScanWaiverArgs {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Clone, Subcommand)]
enum Command {
    /// List the waivers, and how many of their containers are still in the port.
    Ls,
    /// Propose a waiver. It lapses unless another officer confirms it within 8 hours.
    Propose {
        /// Up to 1,000 containers that are in the terminal.
        #[arg(value_delimiter = ',', required_unless_present = "all")]
        containers: Vec<String>,
        /// Cover every container once its arrival is reported or a lane sees it.
        #[arg(long, conflicts_with = "containers")]
        all: bool,
        /// Terminal whose scanner is down.
        #[arg(long)]
        terminal: String,
        /// Duration from the confirmation, 1 to 72.
        #[arg(long, default_value_t = 8)]
        hours: u32,
        #[command(flatten)]
        signature: Signature,
    },
    /// Confirm another officer's proposal, which releases the containers that wait only for their scan.
    Confirm {
        /// Waiver ID from `ls`.
        id: u64,
        #[command(flatten)]
        signature: Signature,
    },
    /// Reject a proposal, or end a waiver early.
    End {
        /// Waiver ID from `ls`.
        id: u64,
        /// Also revoke the releases of the containers that have not left.
        #[arg(long)]
        revoke: bool,
        #[command(flatten)]
        signature: Signature,
    },
}

#[derive(Debug, Clone, Args)]
struct Signature {
    /// Reason, kept as an erasable note.
    #[arg(long, value_name = "TEXT")]
    reason: String,
    #[command(flatten)]
    options: RequestOptions,
}

pub(super) async fn run(cluster: &Cluster, output: &mut Output, args: ScanWaiverArgs) -> Result<Exit, Failure> {
    let (context, applied, id, state) = match args.command {
        Command::Ls => {
            let consistency = v1::Consistency::Quorum.into();
            let list = cluster.call(&v1::ListScanWaiversRequest { consistency }).await?;
            output.print_document(
                || to_json("ListScanWaiversResponse", &list),
                |layout| format_waivers(&list.waivers, layout),
            )?;
            return Ok(Exit::Ok);
        }
        Command::Propose {
            containers,
            all,
            terminal,
            hours,
            signature,
        } => {
            let context = build_context(&signature.options, None)?;
            let terms = Some(v1::ScanWaiverTerms {
                terminal,
                equipment_ids: containers,
                whole_terminal: all,
                hours,
            });
            let request = v1::ProposeScanWaiverRequest {
                context: to_proto_context(&context),
                reason: signature.reason,
                terms,
            };
            let applied = cluster.call(&request).await?.applied;
            (
                context,
                applied,
                applied.unwrap_or_default().entry(),
                "waits for a second officer",
            )
        }
        Command::Confirm { id, signature } => {
            let context = build_context(&signature.options, None)?;
            let request = v1::ConfirmScanWaiverRequest {
                context: to_proto_context(&context),
                reason: signature.reason,
                waiver: id,
            };
            (context, cluster.call(&request).await?.applied, id, "is active")
        }
        Command::End { id, revoke, signature } => {
            let context = build_context(&signature.options, None)?;
            let request = v1::EndScanWaiverRequest {
                context: to_proto_context(&context),
                reason: signature.reason,
                waiver: id,
                revoke_releases: revoke,
            };
            let state = if revoke { "is revoked" } else { "has ended" };
            (context, cluster.call(&request).await?.applied, id, state)
        }
    };
    let message = format!("Scan waiver {id} {state}");
    print_receipt(output, applied, &context, json!({ "waiver": id }), &message)
}

fn format_waivers(waivers: &[v1::ScanWaiver], layout: Layout) -> String {
    if waivers.is_empty() && !layout.is_csv() {
        return "No scans are waived.".to_owned();
    }
    let rows = waivers.iter().map(|waiver| {
        let terms = waiver.terms.clone().unwrap_or_default();
        vec![
            waiver.id.to_string(),
            waiver.state.clone(),
            layout.format_time(waiver.ends_at_ms),
            terms.terminal,
            terms.hours.to_string(),
            match terms.whole_terminal {
                true => "all".to_owned(),
                false => terms.equipment_ids.join(" "),
            },
            waiver.waived_in_port.to_string(),
            format!("{} {}", waiver.proposed_by, waiver.confirmed_by),
            waiver.reason.clone(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}
