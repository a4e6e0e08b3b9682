//! `portcullis device check`: tests a vendor's driver against a local lane, using a phantom (a test object with known
//! readings).
//!
//! A temporary node runs a real lane. `tap` proxies and records the traffic between driver and lane, `checks` validates
//! that traffic, and `phantom` compares the measurements with the expected values.

mod checks;
mod phantom;
mod picture;
mod tap;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use ed25519_dalek::{SigningKey, VerifyingKey};
use portcullis_client::loopback::{allocate_addresses, free_port};
use portcullis_client::{call, channel};
use portcullis_config::PeerAddress;
use portcullis_domain::id::{ClusterId, DeviceId, LaneId, TerminalId};
use portcullis_domain::lane::{DeviceKind, DeviceSpec, LaneSpec};
use portcullis_local::process::{Server, stop_all};
use portcullis_proto::v1 as pb;
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;

use self::checks::{Check, Grade};
use self::phantom::Phantom;
use self::tap::Tap;
use crate::cli::{DeviceCheckArgs, GlobalOptions, print_document};
use crate::layout::Column;

const TERMINAL: &str = "T1";
const LANE: u32 = 1;
/// The phantom's container number.
const CONTAINER: &str = "MSKU1234565";
/// Time limit for the node to start and accept the container's announcement.
const READY_TIMEOUT: Duration = Duration::from_secs(30);
const RPC_TIMEOUT: Duration = Duration::from_secs(3);
/// How long to wait after the pass for the lane to send its order to the barrier. The driver may be waiting for that
/// message.
const BARRIER_ORDER_TIMEOUT: Duration = Duration::from_secs(10);

/// Checks a driver.
///
/// # Errors
/// Fails if the check cannot run. Problems with the driver are reported through the output and exit code instead.
pub(crate) async fn run(global: &GlobalOptions, args: DeviceCheckArgs) -> anyhow::Result<ExitCode> {
    let dir = args
        .dir
        .clone()
        .unwrap_or_else(|| std::env::temp_dir().join("portcullis-device-check"));
    std::fs::create_dir_all(&dir).with_context(|| format!("--dir: creating {}", dir.display()))?;
    let device = DeviceId::new(args.device.clone()).context("--device")?;
    let (key, key_file) = verifying_key(&args, &dir)?;
    let phantom = Phantom::for_modality(args.modality).filter(|_| !args.no_phantom);
    let phantom_file = phantom.as_ref().map(|phantom| phantom.write(&dir)).transpose()?;

    let address = *allocate_addresses(1, args.port)?
        .first_entry()
        .context("no address")?
        .get();
    let node_dir = tempfile::tempdir().context("creating a directory for the node")?;
    let spec = LaneSpec {
        id: LaneId(LANE),
        terminal: TerminalId::new(TERMINAL)?,
        devices: vec![DeviceSpec {
            id: device.clone(),
            kind: DeviceKind::Sensor(args.modality),
            public_key: key.to_bytes(),
        }],
        nodes: Vec::new(),
        usual_pass_s: 90,
        scheduled: false,
    };
    let node_address = free_port()?;
    let cluster = ClusterId(rand::random());
    let mut nodes = Server::configure_nodes(node_dir.path(), cluster, &[(1, node_address)].into(), &[], |config| {
        "device-check".clone_into(&mut config.cluster.name);
        config.lanes = vec![spec.clone()];
        // Advertise the tap's address, so that a driver that looks up the lane's node still connects through the tap.
        for peer in &mut config.cluster.peers {
            peer.address = PeerAddress::from(address);
        }
    })?;
    for node in nodes.values_mut() {
        node.start()?;
    }
    let outcome = async {
        let node = channel(node_address);
        announce(&node).await?;
        let tap = Tap::listen(address, node).await?;
        print_instructions(
            &args,
            &device,
            address,
            key_file.as_deref(),
            phantom_file.as_deref(),
            phantom.as_ref(),
        );
        let driver_timeout = args.patience;
        wait_for_pass(&tap, driver_timeout).await;
        anyhow::Ok(checks::run_checks(&tap.transcript(), &key, phantom.as_ref()))
    };
    let outcome = tokio::select! {
        outcome = outcome => outcome,
        () = portcullis_client::signal::shutdown_signal() => Ok(Vec::new()),
    };
    stop_all(nodes.values_mut()).await;
    let checks = outcome?;
    if checks.is_empty() {
        return Ok(ExitCode::from(130));
    }
    print(global, &args, &checks)?;
    Ok(match worst_grade(&checks) {
        Grade::Passed | Grade::Warning => ExitCode::SUCCESS,
        Grade::Failed => ExitCode::from(12),
    })
}

/// Returns the key for verifying readings. Without `--public-key`, loads or generates a key pair and also returns the
/// path of the private key.
fn verifying_key(args: &DeviceCheckArgs, dir: &std::path::Path) -> anyhow::Result<(VerifyingKey, Option<PathBuf>)> {
    if let Some(text) = &args.public_key {
        let bytes = hex::decode(text.trim()).ok().and_then(|bytes| bytes.try_into().ok());
        let bytes: [u8; 32] = bytes.context("--public-key: an Ed25519 public key has 64 hexadecimal digits")?;
        let key = VerifyingKey::from_bytes(&bytes).context("--public-key: this is not a valid Ed25519 public key")?;
        return Ok((key, None));
    }
    let file = dir.join("device.key");
    let stored_seed = std::fs::read_to_string(&file).ok();
    let stored_seed = stored_seed.and_then(|text| hex::decode(text.trim()).ok()?.try_into().ok());
    let seed: [u8; 32] = stored_seed.unwrap_or_else(rand::random);
    std::fs::write(&file, hex::encode(seed)).with_context(|| format!("writing {}", file.display()))?;
    Ok((SigningKey::from_bytes(&seed).verifying_key(), Some(file)))
}

/// Announces the container, retrying until the node is ready.
async fn announce(node: &Channel) -> anyhow::Result<()> {
    let request = pb::AnnounceRequest {
        context: Some(pb::RequestContext {
            source: "device-check".to_owned(),
            request_id: "phantom".to_owned(),
            principal: "device-check".to_owned(),
        }),
        announcement: Some(pb::Announcement {
            equipment_id: CONTAINER.to_owned(),
            terminal: TERMINAL.to_owned(),
            manifest: Some(phantom::manifest()),
            ..pb::Announcement::default()
        }),
    };
    let deadline = Instant::now() + READY_TIMEOUT;
    loop {
        match call(node, &request, RPC_TIMEOUT).await {
            Ok(_) => return Ok(()),
            Err(status) if Instant::now() > deadline => {
                return Err(anyhow::Error::new(status).context("the test node is not ready"));
            }
            Err(_) => sleep(Duration::from_millis(100)).await,
        }
    }
}

/// Prints instructions for starting the driver.
fn print_instructions(
    args: &DeviceCheckArgs,
    device: &DeviceId,
    address: std::net::SocketAddr,
    key: Option<&std::path::Path>,
    phantom_file: Option<&std::path::Path>,
    phantom: Option<&Phantom>,
) {
    eprintln!("A lane waits for your {} driver. Start it with:", args.modality);
    eprintln!("  endpoint   {address}");
    eprintln!("  lane       {LANE}");
    eprintln!("  device     {device}");
    eprintln!("  container  {CONTAINER}");
    if let Some(key) = key {
        eprintln!(
            "  key        {} (Ed25519 seed, generated for this check)",
            key.display()
        );
    }
    if let (Some(file), Some(phantom)) = (phantom_file, phantom) {
        eprintln!(
            "Let it measure the phantom in {}:\n{}",
            file.display(),
            phantom.description()
        );
    }
}

/// Waits up to `time_limit` for a pass to end, then for the barrier order unless the pass was aborted.
async fn wait_for_pass(tap: &Tap, time_limit: Duration) {
    if timeout(time_limit, tap.wait_until(|transcript| transcript.report.is_some()))
        .await
        .is_ok()
    {
        let is_finished = |transcript: &tap::Transcript| {
            transcript.barrier_ordered || transcript.report.as_ref().is_some_and(|report| report.broke_off)
        };
        let _ = timeout(BARRIER_ORDER_TIMEOUT, tap.wait_until(is_finished)).await;
    }
}

fn worst_grade(checks: &[Check]) -> Grade {
    checks.iter().map(|check| check.grade).max().unwrap_or(Grade::Failed)
}

fn print(global: &GlobalOptions, args: &DeviceCheckArgs, checks: &[Check]) -> anyhow::Result<()> {
    let passed = worst_grade(checks) < Grade::Failed;
    print_document(
        global,
        || {
            let rows = checks.iter().map(|check| {
                // The "mend" key holds the suggested fix.
                json!({ "check": check.name, "result": check.grade.as_str(), "found": check.found, "mend": check.fix })
            });
            json!({
                "device": args.device,
                "modality": args.modality.as_str(),
                "passed": passed,
                "checks": rows.collect::<Vec<_>>(),
            })
        },
        |layout| {
            let columns = [
                Column::key("CHECK"),
                Column::key("RESULT"),
                Column::main("FOUND").wrapping(),
                Column::main("WHAT TO DO").wrapping(),
            ];
            let rows = checks.iter().map(|check| {
                vec![
                    check.name.to_owned(),
                    check.grade.as_str().to_owned(),
                    check.found.clone(),
                    check.fix.clone(),
                ]
            });
            let table = layout.table(&columns, rows.collect());
            let summary = if passed {
                "The driver passed."
            } else {
                "The driver did not pass."
            };
            format!("{table}\n\n{summary}")
        },
    )
}
