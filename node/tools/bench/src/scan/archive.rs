//! `bench scan --archive`: measures a gateway that watches a directory with many old files, and the time until outages
//! raise alarms.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, ensure};
use portcullis_command::failure::Exit;
use portcullis_command::global::{GlobalOptions, print_document};
use portcullis_command::time;
use portcullis_local::os;
use serde::Serialize;
use serde_json::json;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep, timeout};

use super::{OWNER_CODE, write_scan_files};
use crate::args::{ArchiveLayout, ScanBenchArgs};
use crate::cpu;
use crate::growth::node::NodeRunner;
use crate::harness::{Harness, Interrupt};

const SCANS_PER_DAY: u32 = 500;
/// Long enough to include the periodic full listing of a directory with 200,000 files.
const IDLE_WINDOW: Duration = Duration::from_secs(28);
/// The first polls read the whole archive.
const WARM_UP: Duration = Duration::from_secs(5);
const POLL_TIMEOUT: Duration = Duration::from_secs(90);
/// Maximum wait for the case to appear, and for each alarm.
const RESULT_TIMEOUT: Duration = Duration::from_secs(75);
/// A subdirectory whose open events are used to count the gateway's polls. It holds the newest file, so every version
/// of the gateway opens it once per poll.
const MARKER_DIR: &str = "latest";

/// The optional durations are `None` if they exceed [`RESULT_TIMEOUT`].
#[derive(Debug, Serialize)]
struct Measurement {
    old_files: u32,
    idle_polls: u32,
    idle_poll_cpu_ms: f64,
    idle_core_share: f64,
    peak_memory_mb: f64,
    scan_to_case_s: Option<f64>,
    /// Time from killing a gateway until the alarm is raised.
    dead_gateway_s: Option<f64>,
    /// Time from replacing a watched directory with an empty one until the alarm is raised.
    vanished_folder_s: Option<f64>,
}

pub(super) async fn run(global: &GlobalOptions, args: &ScanBenchArgs, images: &[PathBuf]) -> anyhow::Result<ExitCode> {
    let cluster_args = &args.bed;
    let measured = Harness::run(cluster_args.dir.as_deref(), async |harness| {
        Ok((measure(harness, args, images).await?, harness.machine.clone()))
    });
    let Some((row, machine)) = measured.await? else {
        return Ok(Exit::Interrupted.into());
    };
    let format_seconds =
        |time: Option<f64>| time.map_or(format!("over {} s", RESULT_TIMEOUT.as_secs()), |s| format!("{s:.1} s"));
    let mut facts = vec![
        ("old files", row.old_files.to_string()),
        (
            "idle poll",
            format!("{:.1} ms of CPU, mean of {}", row.idle_poll_cpu_ms, row.idle_polls),
        ),
        ("idle load", format!("{:.1}% of a core", row.idle_core_share * 100.0)),
        ("peak memory", format!("{:.0} MB", row.peak_memory_mb)),
        ("new scan to case", format_seconds(row.scan_to_case_s)),
        ("dead gateway to alarm", format_seconds(row.dead_gateway_s)),
        ("vanished folder to alarm", format_seconds(row.vanished_folder_s)),
    ];
    let program = args.bed.program.as_ref().map(|path| path.display().to_string());
    facts.extend(program.clone().map(|path| ("binary", path)));
    facts.extend(machine.summary_lines());
    print_document(
        global,
        || json!({ "results": [&row], "program": &program, "machine": &machine }),
        |layout| layout.key_values(&facts),
    )?;
    Ok(Exit::Ok.into())
}

/// Writes `files` old files, two per scan: an XML record and an empty image. The first scan is dated two days ago, and
/// each further scan is older.
fn write_archive(folder: &Path, files: u32, is_flat: bool, interrupt: &Interrupt) -> anyhow::Result<()> {
    for nth in 0..files {
        interrupt.check()?;
        let scan = nth / 2;
        let directory = folder.join(if is_flat {
            String::new()
        } else {
            format!("day-{}", scan / SCANS_PER_DAY)
        });
        fs::create_dir_all(&directory)?;
        let age = Duration::from_secs(86_400) / SCANS_PER_DAY * (scan + 2 * SCANS_PER_DAY);
        let record = format!(
            "<manifest><accession>old-{scan}</accession><createdate>{}</createdate><file type='XRAYJPEG'>old-{scan}.jpg</file></manifest>",
            time::format_rfc3339(time::now() - age.as_millis() as u64)
        );
        let (extension, content) = [("xml", record.as_str()), ("jpg", "")][nth as usize % 2];
        let mut file = File::create(directory.join(format!("old-{scan}.{extension}")))?;
        file.write_all(content.as_bytes())?;
        file.set_modified(SystemTime::now() - age)?;
    }
    Ok(())
}

/// Registers scanner `name`, and starts a gateway that watches the directory of the same name.
async fn start_gateway(node: &NodeRunner, dir: &Path, name: &str) -> anyhow::Result<Child> {
    let (marker, config) = (dir.join(name).join(MARKER_DIR), format!("{name}.toml"));
    fs::create_dir_all(&marker)?;
    fs::write(marker.join("README.md"), "")?;
    fs::write(
        dir.join(&config),
        format!("state_dir = '{name}-state'\n[scanners.{name}]\nfolder = '{name}'\n"),
    )?;
    node.run_command(dir, &["scanner", "add", name, "--terminal", "T1"])
        .await?;
    // `bench tied` runs the gateway so that it exits when this process does.
    Command::new(std::env::current_exe()?)
        .args(["bench", "tied", "--to", &std::process::id().to_string()])
        .arg(&node.binary)
        .args(["scanner", "run", "--config", &config, "--endpoint", &node.address])
        .env_remove("PORTCULLIS_IDENTITY")
        .current_dir(dir)
        .stdout(File::create(dir.join(format!("{name}.out")))?)
        .stderr(File::create(dir.join(format!("{name}.log")))?)
        .kill_on_drop(true)
        .spawn()
        .context("starting the gateway")
}

/// Counts the gateway's polls, up to and including the first poll after `window` has elapsed.
async fn count_polls(open_events: &mut File, window: Duration) -> anyhow::Result<u32> {
    let (started, mut polls) = (Instant::now(), 0);
    loop {
        ensure!(
            started.elapsed() < window + POLL_TIMEOUT,
            "the gateway does not poll; keep its log with --dir"
        );
        if open_events.read(&mut [0; 1024]).is_ok_and(|bytes| bytes > 0) {
            polls += 1;
            if started.elapsed() >= window {
                return Ok(polls);
            }
        }
        sleep(Duration::from_millis(10)).await;
    }
}

async fn seconds_until(interval: Duration, condition: impl AsyncFn() -> bool) -> Option<f64> {
    let started = Instant::now();
    let wait = async {
        while !condition().await {
            sleep(interval).await;
        }
        started.elapsed().as_secs_f64()
    };
    timeout(RESULT_TIMEOUT, Box::pin(wait)).await.ok()
}

async fn has_active_alarm(node: &NodeRunner, dir: &Path, name: &str) -> bool {
    let output = node.run_command(dir, &["alarm", "ls"]).await.unwrap_or_default();
    let mut alarms = output["alarms"].as_array().into_iter().flatten();
    alarms.any(|alarm| alarm["name"] == name && alarm["returned_at_ms"].is_null())
}

async fn measure(harness: &mut Harness, args: &ScanBenchArgs, images: &[PathBuf]) -> anyhow::Result<Measurement> {
    let (node, dir) = (NodeRunner::new(args.bed.program.as_deref())?, harness.dir().to_owned());
    let (folder, old_files, is_flat) = (
        dir.join("large"),
        args.old_files,
        args.archive == Some(ArchiveLayout::Flat),
    );
    let target = folder.clone();
    harness
        .run_blocking(move |interrupt| write_archive(&target, old_files, is_flat, interrupt))
        .await
        .context("writing the archive")?;
    Box::pin(node.start(harness, &dir.join("node"), true)).await?;
    // The gateway "large" watches the archive. The gateway "small" exists only to lose its directory later.
    let _small_gateway = start_gateway(&node, &dir, "small").await?;
    let mut gateway = start_gateway(&node, &dir, "large").await?;
    let pid = gateway.id().context("the gateway has exited")?;

    let mut open_events = os::watch_opens(&folder.join(MARKER_DIR))?;
    for window in [Duration::ZERO, Duration::ZERO, WARM_UP] {
        count_polls(&mut open_events, window).await?;
    }
    let gateway_cpu = || cpu::process_time(pid).context("reading the gateway's CPU time");
    let (started, before) = (Instant::now(), gateway_cpu()?);
    let idle_polls = count_polls(&mut open_events, IDLE_WINDOW).await?;
    let (idle_s, cpu_s) = (
        started.elapsed().as_secs_f64(),
        gateway_cpu()?.saturating_sub(before).as_secs_f64(),
    );

    let today = folder.join(if is_flat { "" } else { "today" });
    fs::create_dir_all(&today)?;
    write_scan_files(&today, images, 0)?;
    let container = format!("{OWNER_CODE}0000000");
    let has_case = async || {
        // CLI commands compete with the gateway for CPU, so wait until the gateway has printed the submission.
        let is_submitted = fs::metadata(dir.join("large.out")).is_ok_and(|file| file.len() > 0);
        let show = ["inspection", "show", &container];
        is_submitted
            && node
                .run_command(&dir, &show)
                .await
                .is_ok_and(|output| output["inspection"]["scans"][0].is_object())
    };
    let scan_to_case_s = seconds_until(Duration::from_millis(50), has_case).await;
    let peak_memory_mb = cpu::peak_resident_mb(pid).context("the gateway has exited")?;

    gateway.kill().await?;
    fs::rename(dir.join("small"), dir.join("away"))?;
    fs::create_dir(dir.join("small"))?;
    let interval = Duration::from_millis(500);
    let (dead_gateway_s, vanished_folder_s) = tokio::join!(
        seconds_until(interval, async || has_active_alarm(&node, &dir, "scanner:large").await),
        seconds_until(interval, async || has_active_alarm(&node, &dir, "scanner:small").await),
    );
    Ok(Measurement {
        old_files,
        idle_polls,
        idle_poll_cpu_ms: cpu_s * 1e3 / f64::from(idle_polls),
        idle_core_share: cpu_s / idle_s,
        peak_memory_mb,
        scan_to_case_s,
        dead_gateway_s,
        vanished_folder_s,
    })
}
