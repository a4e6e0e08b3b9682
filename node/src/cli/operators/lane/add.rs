//! `portcullis lane add`: creates a lane and generates its device keys in one step.

use std::path::PathBuf;

use ed25519_dalek::SigningKey;
use portcullis_domain::id::{DeviceId, LaneId, TerminalId};
use portcullis_domain::lane::{DeviceKind, DeviceSpec, LaneSpec};
use portcullis_identity::authority::write_secret;
use serde_json::json;

use super::define::{DeviceKindArg, fetch_lanes, submit_definition};
use crate::cli::common::request::{RequestOptions, build_context, print_receipt};
use crate::cli::operators::replay::key;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// Typical duration of a container's pass through the lane. Matches the default in the configuration file.
const DEFAULT_PASS_SECS: u32 = 120;

/// `portcullis lane add`.
#[derive(Debug, Clone, clap::Args)]
pub struct AddArgs {
    /// Lane number, such as 1.
    lane: LaneId,
    /// Terminal of the lane.
    #[arg(long)]
    terminal: TerminalId,
    /// Device ID and kind, such as l1-radiation=radiation or l1-bio=custom:NAME. Repeatable.
    #[arg(long = "device", value_name = "ID=KIND", required = true, value_parser = parse_device)]
    devices: Vec<(DeviceId, DeviceKind)>,
    /// Exclude the lane from scheduling; trucks arrive without a call-up.
    #[arg(long)]
    unscheduled: bool,
    /// Directory for the keys. Existing keys are reused.
    #[arg(long, value_name = "DIR", default_value = ".")]
    keys: PathBuf,
    /// Request options.
    #[command(flatten)]
    options: RequestOptions,
}

fn parse_device(text: &str) -> Result<(DeviceId, DeviceKind), String> {
    let (id, kind) = text
        .split_once('=')
        .ok_or("expected ID=KIND, such as l1-radiation=radiation")?;
    if id.contains('/') {
        return Err("the ID is used as the name of its key file, so it cannot contain /".to_owned());
    }
    Ok((
        DeviceId::new(id).map_err(|error| error.to_string())?,
        kind.parse::<DeviceKindArg>()?.0,
    ))
}

pub(super) async fn add(cluster: &Cluster, output: &mut Output, args: &AddArgs) -> Result<Exit, Failure> {
    let context = build_context(&args.options, None)?;
    if fetch_lanes(cluster)
        .await?
        .iter()
        .any(|existing| existing.id == args.lane)
    {
        let failure = Failure::new(Exit::Precondition, format!("{} already exists", args.lane));
        return Err(failure.with_hint("change it with `portcullis lane set-device` or `lane define`"));
    }
    let (mut devices, mut files) = (Vec::new(), Vec::new());
    for (id, kind) in &args.devices {
        let file = args.keys.join(format!("{id}.key"));
        if !file.exists() {
            write_secret(&file, &format!("{}\n", hex::encode(rand::random::<[u8; 32]>())))?;
        }
        let key: SigningKey = key::load(&file, "--keys")?;
        devices.push(DeviceSpec {
            id: id.clone(),
            kind: *kind,
            public_key: key.verifying_key().to_bytes(),
        });
        files.push(file.display().to_string());
    }
    let spec = LaneSpec {
        id: args.lane,
        terminal: args.terminal.clone(),
        devices,
        nodes: Vec::new(),
        usual_pass_s: DEFAULT_PASS_SECS,
        scheduled: !args.unscheduled,
    };
    let applied = submit_definition(cluster, &context, &spec).await?;
    let message = format!("Added {}; copy each key to its device: {}", args.lane, files.join(", "));
    print_receipt(
        output,
        applied,
        &context,
        json!({ "lane": args.lane.0, "keys": files }),
        &message,
    )
}
