//! `portcullis lane optional`, `due`, `waive`, `confirm-waiver` and `end-waiver`.

use clap::Subcommand;
use portcullis_domain::device_duty::DutyChange;
use portcullis_domain::id::{DeviceId, EntryNo};
use portcullis_proto::v1;
use portcullis_wire::device_duty::encode_duty_change;
use serde_json::json;

use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// The subcommands that decide whether containers wait for a device.
#[derive(Debug, Clone, Subcommand)]
pub enum DutyCommand {
    /// Make a device optional: its missed checks are listed and stop nothing.
    ///
    /// A sensor that the policy requires stays required.
    #[command(after_help = "\
Example:
  portcullis lane optional north-scale --reason \"only some trucks are weighed\"")]
    Optional(DutyArgs),
    /// Make an optional device due again: a container that it misses is scanned again.
    Due(DutyArgs),
    /// Propose to waive a broken device for a period. A second officer must confirm it.
    #[command(after_help = "\
Example:
  portcullis lane waive north-scale --hours 8 --reason \"load cell broken\"")]
    Waive {
        /// The device and the reason.
        #[command(flatten)]
        args: DutyArgs,
        /// Hours from now until the waiver ends, 1 to 72.
        #[arg(long)]
        hours: u32,
    },
    /// Start the waiver of a device that another officer proposed.
    ConfirmWaiver {
        /// The device and the reason.
        #[command(flatten)]
        args: DutyArgs,
        /// ID of the proposed waiver, as `lane ls` shows it.
        #[arg(long, value_name = "ID")]
        waiver: u64,
    },
    /// End a device's waiver early, and reject any proposed one.
    EndWaiver(DutyArgs),
}

/// The arguments of every [`DutyCommand`].
#[derive(Debug, Clone, clap::Args)]
pub struct DutyArgs {
    /// Name of an installed scanner, or ID of a lane's sensor.
    device: DeviceId,
    /// Reason, recorded in the log.
    #[arg(long)]
    reason: String,
    /// Request options.
    #[command(flatten)]
    options: RequestOptions,
}

pub(super) async fn run(cluster: &Cluster, output: &mut Output, command: DutyCommand) -> Result<Exit, Failure> {
    let (args, change) = match command {
        DutyCommand::Optional(args) => (args, DutyChange::MakeOptional),
        DutyCommand::Due(args) => (args, DutyChange::MakeDue),
        DutyCommand::Waive { args, hours } => (args, DutyChange::ProposeWaiver { hours }),
        DutyCommand::ConfirmWaiver { args, waiver } => (args, DutyChange::ConfirmWaiver(EntryNo(waiver))),
        DutyCommand::EndWaiver(args) => (args, DutyChange::EndWaiver),
    };
    let (device, context) = (&args.device, build_context(&args.options, None)?);
    let request = v1::ChangeDeviceDutyRequest {
        context: to_proto_context(&context),
        change: Some(encode_duty_change(device, change, &args.reason)),
    };
    let applied = cluster.call(&request).await?.applied;
    let mut fields = json!({ "device": device.as_str() });
    let message = match change {
        DutyChange::MakeOptional => format!("{device} is optional, except for sensors that the policy requires"),
        DutyChange::MakeDue => format!("{device} is due, unless it is waived"),
        DutyChange::ProposeWaiver { .. } => {
            let id = applied.as_ref().and_then(|applied| applied.entry).unwrap_or_default();
            fields["waiver"] = json!(id);
            format!("A second officer must run `portcullis lane confirm-waiver {device} --waiver {id} --reason TEXT`")
        }
        DutyChange::ConfirmWaiver(_) => format!("{device} is waived"),
        DutyChange::EndWaiver => format!("{device} is not waived"),
    };
    print_receipt(output, applied, &context, fields, &message)
}
