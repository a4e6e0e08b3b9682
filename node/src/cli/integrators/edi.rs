//! `portcullis edi`: runs and manages the gateway that exchanges EDIFACT messages with partners.

use std::path::PathBuf;

use clap::Subcommand;
use portcullis_domain::id::ClusterId;
use portcullis_gateway::edi as gateway;
use portcullis_gateway::lease::FailoverArgs;
use portcullis_proto::v1;
use serde_json::json;

use crate::cli::GlobalOptions;
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// `portcullis edi`.
#[derive(Debug, Clone, Subcommand)]
pub enum EdiCommand {
    /// Submit the documents in each partner's inbox, and write acknowledgements, holds and releases to its outbox.
    Run {
        /// Partner file (TOML): directories, addresses and code tables.
        #[arg(long, value_name = "FILE")]
        partners: PathBuf,
        /// Process the directories once and exit, for example from cron.
        #[arg(long, conflicts_with = "member")]
        once: bool,
        /// Failover options.
        #[command(flatten)]
        failover: FailoverArgs,
    },
    /// Bind a stopped gateway to a cluster that it rejects, such as production after it reached a test restore.
    #[command(after_help = "\
Example:
  portcullis edi follow --partners partners.toml 5f0c1b7e9a3d4c62b8e1f4a7d2c9063b")]
    Follow {
        /// ID of the cluster, as shown by `cluster status`. The gateway rejects its previous cluster from then on.
        cluster_id: ClusterId,
        /// The gateway's partner file (TOML).
        #[arg(long, value_name = "FILE")]
        partners: PathBuf,
    },
    /// Stop expecting a gateway to deliver a terminal's holds. Running the gateway again undoes this.
    #[command(after_help = "\
Example:
  portcullis edi retire T1")]
    Retire {
        /// Terminal that no longer gets its statuses by EDIFACT.
        terminal: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

pub(crate) async fn run(global: &GlobalOptions, output: &mut Output, command: &EdiCommand) -> Result<Exit, Failure> {
    match command.clone() {
        EdiCommand::Run {
            partners,
            once,
            failover,
        } => {
            Box::pin(gateway::run(
                global,
                output,
                &gateway::EdiCommand::Run {
                    partners,
                    once,
                    failover,
                },
            ))
            .await
        }
        EdiCommand::Follow { cluster_id, partners } => {
            Box::pin(gateway::follow(global, output, &partners, cluster_id)).await
        }
        EdiCommand::Retire { terminal, options } => {
            let context = build_context(&options, None)?;
            let request = v1::RetireGatewayRequest {
                context: to_proto_context(&context),
                terminal: terminal.clone(),
            };
            let applied = global.cluster()?.call(&request).await?.applied;
            let message = format!("Holds that do not reach {terminal} by EDIFACT no longer raise an alarm");
            print_receipt(output, applied, &context, json!({ "terminal": terminal }), &message)
        }
    }
}
