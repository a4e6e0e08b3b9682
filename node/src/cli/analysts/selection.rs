//! `portcullis selection`: shows, waives and withdraws the selection of containers for customs controls.

mod order;
mod scan_waiver;
pub(crate) mod show;
mod status;
mod withdraw;

use clap::{Args, Subcommand};
use portcullis_proto::v1;
use serde_json::json;

pub(crate) use self::order::OrderScansArgs;
use self::scan_waiver::ScanWaiverArgs;
pub(crate) use self::withdraw::WithdrawCauseArgs;
use super::rule::with_option_name;
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::common::words;
use crate::cli::officers::inspection;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// Subcommands of `portcullis selection`.
#[derive(Debug, Clone, Subcommand)]
pub enum SelectionCommand {
    /// Show which controls a container was selected for and why, and verify its random draw locally.
    #[command(after_help = "\
Example:
  portcullis selection show MSKU1234565")]
    Show(SelectionTarget),
    /// Drop the outstanding controls of a container. It takes effect when a second officer runs the same command.
    #[command(after_help = "\
Example:
  portcullis selection waive MSKU1234565 --reason \"diplomatic consignment\"")]
    Waive {
        /// The target inspection.
        #[command(flatten)]
        target: SelectionTarget,
        /// Reason, stored as an erasable note.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Waive the scans of many containers while a scanner is down. Two officers sign once each.
    #[command(after_help = "\
Examples:
  portcullis selection scan-waiver propose --terminal T1 --all --reason \"X-ray is down\"
  portcullis selection scan-waiver confirm 812 --reason \"repair is ordered\"")]
    ScanWaiver(ScanWaiverArgs),
    /// Withdraw a wrong find or watch list from all containers that it stops. It takes effect when a second officer runs the same command.
    #[command(after_help = "\
Example:
  portcullis selection withdraw --find MSKU1234565 --reason \"laboratory result is negative\"")]
    Withdraw(WithdrawCauseArgs),
    /// Show today's and yesterday's selections against the scan budget, and the rates and the key of the random draw.
    #[command(after_help = "\
Example:
  portcullis selection status")]
    Status,
    /// List the requests that wait for a second officer.
    #[command(after_help = "\
Example:
  portcullis selection approvals")]
    Approvals,
    /// Order scans of the containers in a list, before or after their manifests. Exits with 6 if a row needs checking.
    #[command(after_help = "\
Example:
  portcullis selection order today.xlsx")]
    Order(OrderScansArgs),
}

/// Identifies the inspection that a command applies to.
#[derive(Debug, Clone, Args)]
pub struct SelectionTarget {
    /// Inspection number such as insp-7, or a container number for its latest visit.
    target: String,
    /// Treat the target as a container number, even if it has only digits.
    #[arg(long)]
    container: bool,
}

impl SelectionTarget {
    async fn resolve(&self, cluster: &Cluster) -> Result<u64, Failure> {
        inspection::resolve_latest(cluster, inspection::parse_target(&self.target, self.container)?).await
    }
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: SelectionCommand) -> Result<Exit, Failure> {
    match command {
        SelectionCommand::Show(target) => show::run(cluster, output, target.resolve(cluster).await?).await,
        SelectionCommand::Waive {
            target,
            reason,
            options,
        } => {
            let context = build_context(&options, None)?;
            let inspection = target.resolve(cluster).await?;
            let request = v1::WaiveSelectionRequest {
                context: to_proto_context(&context),
                inspection,
                reason,
            };
            let waived = cluster.call(&request).await.map_err(with_option_name)?;
            let message = match waived.awaits_officer {
                true => format!("insp-{inspection} stays selected until a second officer runs the same command"),
                false => format!("The selection of insp-{inspection} is waived"),
            };
            let extra_fields = json!({ "inspection": inspection, "awaits_officer": waived.awaits_officer });
            print_receipt(output, waived.applied, &context, extra_fields, &message)
        }
        SelectionCommand::ScanWaiver(args) => scan_waiver::run(cluster, output, args).await,
        SelectionCommand::Withdraw(args) => withdraw::run(cluster, output, args).await,
        SelectionCommand::Order(args) => order::run(cluster, output, args).await,
        SelectionCommand::Status => status::run(cluster, output).await,
        SelectionCommand::Approvals => crate::cli::officers::approvals::list(cluster, output).await,
    }
}

/// Returns the display name of a channel, which is the strictest customs control that a container was selected for.
pub(crate) fn channel_label(channel: i32) -> String {
    match v1::Channel::try_from(channel) {
        Ok(v1::Channel::Release) => "release on documents".to_owned(),
        Ok(v1::Channel::DocumentCheck) => "document check".to_owned(),
        Ok(v1::Channel::Scan) => "scan".to_owned(),
        Ok(v1::Channel::Examination) => "examination".to_owned(),
        Ok(v1::Channel::Unspecified) | Err(_) => format!("channel {channel}"),
    }
}

pub(crate) fn format_sensors(sensors: &[i32]) -> String {
    Vec::from_iter(sensors.iter().copied().map(words::modality)).join(", ")
}

/// Formats parts per million as a percentage, without rounding.
fn format_ppm_as_percent(ppm: u32) -> String {
    format!("{} %", f64::from(ppm) / 10_000.0)
}
