//! `portcullis device check`: tests a vendor's driver against a local lane, using a phantom (a test object with known
//! readings).
//!
//! A temporary node runs a real lane. `tap` proxies and records the traffic between driver and lane, `checks` validates
//! that traffic, and `phantom` compares the measurements with the expected values.

mod judge;
mod phantom;
mod picture;
mod tap;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use ed25519_dalek::{SigningKey, VerifyingKey};
use portcullis_client::loopback::{addresses, free_port};
use portcullis_client::{call, channel};
use portcullis_config::PeerAddress;
use portcullis_domain::id::{ClusterId, DeviceId, LaneId, TerminalId};
use portcullis_domain::lane::{DeviceKind, DeviceSpec, LaneSpec};
use portcullis_local::process::{Server, stop_all};
use portcullis_proto::v1 as pb;
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;

use self::judge::{Check, Grade};
use self::phantom::Phantom;
use self::tap::Tap;
use crate::cli::{DeviceCheckArgs, GlobalOptions, print_document};
use crate::layout::Column;

const TERMINAL: &str = "T1";
const LANE: u32 = 1;
/// The phantom's container number.
const CONTAINER: &str = "MSKU1234565";
/// Time limit for the node to start and accept the container's announcement.
const READY_WITHIN: Duration = Duration::from_secs(30);
const CALL: Duration = Duration::from_secs(3);
/// How long to wait after the pass for the barrier order, which the driver may be expecting.
const BARRIER_WITHIN: Duration = Duration::from_secs(10);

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
    let (key, key_file) = key(&args, &dir)?;
    let phantom = Phantom::of(args.modality).filter(|_| !args.no_phantom);
    let played = phantom.as_ref().map(|phantom| phantom.write(&dir)).transpose()?;

    let address = *addresses(1, args.port)?.first_entry().context("no address")?.get();
    let data = tempfile::tempdir().context("creating a directory for the node")?;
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
    let behind = free_port()?;
    let cluster = ClusterId(rand::random());
    let mut nodes = Server::nodes(data.path(), cluster, &[(1, behind)].into(), &[], |config| {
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
    let checked = async {
        let node = channel(behind);
        announce(&node).await?;
        let tap = Tap::listen(address, node).await?;
        tell(
            &args,
            &device,
            address,
            key_file.as_deref(),
            played.as_deref(),
            phantom.as_ref(),
        );
        watch(&tap, args.patience).await;
        anyhow::Ok(judge::judge(&tap.heard(), &key, phantom.as_ref()))
    };
    let checked = tokio::select! {
        checked = checked => checked,
        () = portcullis_client::signal::asked_to_stop() => Ok(Vec::new()),
    };
    stop_all(nodes.values_mut()).await;
    let checks = checked?;
    if checks.is_empty() {
        return Ok(ExitCode::from(130));
    }
    print(global, &args, &checks)?;
    Ok(match worst(&checks) {
        Grade::Good | Grade::Advice => ExitCode::SUCCESS,
        Grade::Wrong => ExitCode::from(12),
    })
}

/// Returns the key for verifying readings. Without `--public-key`, loads or generates a key pair and also returns the
/// path of the private key.
fn key(args: &DeviceCheckArgs, dir: &std::path::Path) -> anyhow::Result<(VerifyingKey, Option<PathBuf>)> {
    if let Some(text) = &args.public_key {
        let bytes = hex::decode(text.trim()).ok().and_then(|bytes| bytes.try_into().ok());
        let bytes: [u8; 32] = bytes.context("--public-key: an Ed25519 public key has 64 hexadecimal digits")?;
        let key = VerifyingKey::from_bytes(&bytes).context("--public-key: this is not a valid Ed25519 public key")?;
        return Ok((key, None));
    }
    let file = dir.join("device.key");
    let known = std::fs::read_to_string(&file).ok();
    let known = known.and_then(|text| hex::decode(text.trim()).ok()?.try_into().ok());
    let seed: [u8; 32] = known.unwrap_or_else(rand::random);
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
    let deadline = Instant::now() + READY_WITHIN;
    loop {
        match call(node, &request, CALL).await {
            Ok(_) => return Ok(()),
            Err(status) if Instant::now() > deadline => {
                return Err(anyhow::Error::new(status).context("the test node is not ready"));
            }
            Err(_) => sleep(Duration::from_millis(100)).await,
        }
    }
}

/// Prints instructions for starting the driver.
fn tell(
    args: &DeviceCheckArgs,
    device: &DeviceId,
    address: std::net::SocketAddr,
    key: Option<&std::path::Path>,
    played: Option<&std::path::Path>,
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
    if let (Some(file), Some(phantom)) = (played, phantom) {
        eprintln!(
            "Let it measure the phantom in {}:\n{}",
            file.display(),
            phantom.description()
        );
    }
}

/// Waits up to `time_limit` for a pass to end, then for the barrier order unless the pass was aborted.
async fn watch(tap: &Tap, patience: Duration) {
    if timeout(patience, tap.until(|heard| heard.report.is_some()))
        .await
        .is_ok()
    {
        let over = |heard: &tap::Heard| heard.ordered || heard.report.as_ref().is_some_and(|report| report.broke_off);
        let _ = timeout(BARRIER_WITHIN, tap.until(over)).await;
    }
}

fn worst(checks: &[Check]) -> Grade {
    checks.iter().map(|check| check.grade).max().unwrap_or(Grade::Wrong)
}

fn print(global: &GlobalOptions, args: &DeviceCheckArgs, checks: &[Check]) -> anyhow::Result<()> {
    let passed = worst(checks) < Grade::Wrong;
    print_document(
        global,
        || {
            let rows = checks.iter().map(|check| {
                json!({ "check": check.name, "result": check.grade.as_str(), "found": check.found, "mend": check.mend })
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
                Column::main("FOUND").prose(),
                Column::main("WHAT TO DO").prose(),
            ];
            let rows = checks.iter().map(|check| {
                vec![
                    check.name.to_owned(),
                    check.grade.as_str().to_owned(),
                    check.found.clone(),
                    check.mend.clone(),
                ]
            });
            let table = layout.table(&columns, rows.collect());
            let end = if passed {
                "The driver passed."
            } else {
                "The driver did not pass."
            };
            format!("{table}\n\n{end}")
        },
    )
}
