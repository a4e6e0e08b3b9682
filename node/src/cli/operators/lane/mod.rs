//! `portcullis lane`.
//!
//! | module | contents |
//! |---|---|
//! | `mod` | subcommand definitions; opening, closing and removing lanes |
//! | `list` | `ls` |
//! | `outlook` | `outlook` |
//! | `rehearsal` | `outlook` for port files and changes to try |
//! | `calendar` | weekly hours, planned periods and the service standard |
//! | `port_time` | times in the port's time zone |
//! | `define` | `show`, `define`, `set-device` and `remove-device` |
//! | `duty` | making devices optional or due, and waiving them |

mod add;
mod calendar;
mod define;
mod duty;
mod list;
mod outlook;
mod port_time;
mod rehearsal;

use std::path::PathBuf;

use clap::Subcommand;
use portcullis_domain::id::{DeviceId, LaneId};
use portcullis_proto::v1;
use serde_json::json;

use self::define::DeviceKindArg;
pub(crate) use self::list::list_lanes;
use super::replay::{self, ReplayArgs};
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// `portcullis lane`.
#[derive(Debug, Clone, Subcommand)]
pub enum LaneCommand {
    /// List lanes.
    Ls {
        /// Only lanes of this terminal.
        #[arg(long)]
        terminal: Option<String>,
    },
    /// Show each terminal's next 24 hours: when the queue clears, which deadlines will be missed, and what helps most.
    ///
    /// Options try a change, and change nothing. Port files play a week without a cluster; see docs/rehearsing.md.
    #[command(after_help = "\
Examples:
  portcullis lane outlook
  portcullis lane outlook --close 2=14:00..16:00
  portcullis lane outlook port.toml --add-lane 1
  portcullis lane outlook port.toml other.toml --to week.html")]
    Outlook(outlook::OutlookArgs),
    /// Show lane definitions: a table on a terminal, else the TOML that `lane define` reads.
    Show {
        /// Lane IDs, such as 3; by default all lanes.
        lanes: Vec<LaneId>,
        /// Print TOML on a terminal, too.
        #[arg(long)]
        toml: bool,
    },
    /// Create or update lanes from a file. Lanes that are not in the file are unchanged.
    #[command(after_help = "\
Example:
  portcullis lane show 3 > lane-3.toml
  portcullis lane define --file lane-3.toml")]
    Define {
        /// File with `[[lanes]]` tables, such as a node's configuration file; see docs/reference/configuration.md.
        #[arg(long, value_name = "FILE")]
        file: PathBuf,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Remove a lane and its devices. The lane must be closed and empty.
    Remove {
        /// Lane ID, such as 3.
        lane: LaneId,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Add a device to a lane or replace its key. The lane can stay in operation.
    #[command(after_help = "\
Example:
  portcullis lane set-device 3 l3-radiation --key l3-radiation.pub.pem")]
    SetDevice {
        /// Lane ID, such as 3.
        lane: LaneId,
        /// Device ID.
        device: DeviceId,
        /// Public key of the device (Ed25519): 64 hex digits, or a PEM file.
        #[arg(long)]
        key: String,
        /// Kind of a new device, such as radiation, controller or custom:NAME.
        #[arg(long)]
        kind: Option<DeviceKindArg>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Add a lane, with a new signing key for each of its devices.
    ///
    /// Writes DEVICE.key for each device. Copy it to the device, then delete the local file. If a device generates its
    /// own key, use `lane set-device`.
    #[command(after_help = "\
Example:
  portcullis lane add 1 --terminal T1 --device l1-radiation=radiation --device l1-xray=radiography")]
    Add(add::AddArgs),
    /// Remove a device from a lane. The lane must be empty.
    RemoveDevice {
        /// Lane ID, such as 3.
        lane: LaneId,
        /// Device ID.
        device: DeviceId,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Open a lane for containers, or plan an opening outside its hours.
    Open(SwitchArgs),
    /// Close a lane, or plan a closure. A container that is already on it completes its scan.
    #[command(after_help = "\
Example:
  portcullis lane close 3 --from 14:00 --until 16:00 --reason \"new X-ray tube\"")]
    Close(SwitchArgs),
    /// Weekly hours and the service standard.
    #[command(flatten)]
    Calendar(calendar::CalendarCommand),
    /// Make a lane observe-only: it records and recommends, but sends no barrier orders and releases nothing.
    #[command(after_help = "\
Example:
  portcullis lane observe 3 --reason \"trial beside the present process\"")]
    Observe(ModeArgs),
    /// End observe-only mode, so the lane releases and holds containers. Observed containers still in the port go to
    /// review.
    Enforce(ModeArgs),
    /// Optional and waived devices.
    #[command(flatten)]
    Duty(duty::DutyCommand),
    /// Replay a recorded portal pass or X-ray image of a container on an open lane.
    ///
    /// The command acts as the lane's radiation portal, its X-ray scanner, or both: it signs the recorded samples and sends them as the
    /// devices would.
    #[command(after_help = "\
Example, in a demo with eight lanes:
  portcullis announce --equipment MSKU1234565 --goods \"steel pipes\"
  portcullis lane replay --lane 9 --container MSKU1234565 --n42 scan.n42 --fast
  portcullis lane replay --lane 9 --container MSKU1234565 --n42 scan.n42 --image scan.png")]
    Replay(ReplayArgs),
}

/// `portcullis lane open` and `close`.
#[derive(Debug, Clone, clap::Args)]
pub struct SwitchArgs {
    /// Lane ID, such as 3.
    lane: LaneId,
    /// Reason, recorded in the log and shown next to the lane.
    #[arg(long, default_value = "", hide_default_value = true)]
    reason: String,
    /// The period, for a change that ends by itself.
    #[command(flatten)]
    period: calendar::PeriodArgs,
    /// Request options.
    #[command(flatten)]
    options: RequestOptions,
}

/// `portcullis lane observe` and `enforce`.
#[derive(Debug, Clone, clap::Args)]
pub struct ModeArgs {
    /// Lane ID, such as 3.
    lane: LaneId,
    /// Reason, recorded in the log.
    #[arg(long)]
    reason: String,
    /// Request options.
    #[command(flatten)]
    options: RequestOptions,
}

pub(crate) async fn run(cluster: &Cluster, output: &mut Output, command: LaneCommand) -> Result<Exit, Failure> {
    match command {
        LaneCommand::Ls { terminal } => list::ls(cluster, output, terminal).await,
        LaneCommand::Outlook(args) => outlook::run(cluster, output, args).await,
        LaneCommand::Show { lanes, toml } => define::show(cluster, output, &lanes, toml).await,
        LaneCommand::Define { file, options } => define::define(cluster, output, &file, &options).await,
        LaneCommand::Remove { lane, options } => remove(cluster, output, lane, &options).await,
        LaneCommand::Add(args) => add::add(cluster, output, &args).await,
        LaneCommand::SetDevice {
            lane,
            device,
            key,
            kind,
            options,
        } => define::set_device(cluster, output, lane, device, (&key, kind), &options).await,
        LaneCommand::RemoveDevice { lane, device, options } => {
            define::remove_device(cluster, output, lane, &device, &options).await
        }
        LaneCommand::Open(args) => set_open(cluster, output, args, true).await,
        LaneCommand::Close(args) => set_open(cluster, output, args, false).await,
        LaneCommand::Calendar(command) => calendar::run(cluster, output, command).await,
        LaneCommand::Observe(args) => set_mode(cluster, output, args, true).await,
        LaneCommand::Enforce(args) => set_mode(cluster, output, args, false).await,
        LaneCommand::Duty(command) => duty::run(cluster, output, command).await,
        LaneCommand::Replay(args) => Box::pin(replay::replay(cluster, output, args)).await,
    }
}

async fn set_open(cluster: &Cluster, output: &mut Output, args: SwitchArgs, open: bool) -> Result<Exit, Failure> {
    let (lane, reason, options) = (args.lane, args.reason, &args.options);
    if let Some(period) = args.period.resolve(cluster).await? {
        return calendar::plan(cluster, output, (lane, period), (open, reason), options).await;
    }
    let context = build_context(options, None)?;
    let (encoded_context, lane_id) = (to_proto_context(&context), lane.0);
    let applied = if open {
        let request = v1::OpenLaneRequest {
            context: encoded_context,
            lane: lane_id,
            reason,
        };
        cluster.call(&request).await?.applied
    } else {
        let request = v1::CloseLaneRequest {
            context: encoded_context,
            lane: lane_id,
            reason,
        };
        cluster.call(&request).await?.applied
    };
    let state = calendar::state_label(open);
    let extra_fields = json!({ "lane": lane.0, "open": open });
    print_receipt(output, applied, &context, extra_fields, &format!("{lane} is {state}"))
}

async fn set_mode(cluster: &Cluster, output: &mut Output, args: ModeArgs, observe_only: bool) -> Result<Exit, Failure> {
    let (lane, context) = (args.lane, build_context(&args.options, None)?);
    let request = v1::SetLaneModeRequest {
        context: to_proto_context(&context),
        lane: lane.0,
        observe_only,
        reason: args.reason,
    };
    let applied = cluster.call(&request).await?.applied;
    let mode = if observe_only { "observe-only" } else { "enforcing" };
    let extra_fields = json!({ "lane": lane.0, "observe_only": observe_only });
    print_receipt(output, applied, &context, extra_fields, &format!("{lane} is {mode}"))
}

async fn remove(
    cluster: &Cluster,
    output: &mut Output,
    lane: LaneId,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let request = v1::RemoveLaneRequest {
        context: to_proto_context(&context),
        lane: lane.0,
    };
    let applied = cluster.call(&request).await?.applied;
    print_receipt(
        output,
        applied,
        &context,
        json!({ "lane": lane.0 }),
        &format!("{lane} is removed"),
    )
}
