//! The `portcullis-chaos` binary, with one subcommand for each long-running fault test.

use std::io::{IsTerminal as _, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{Args, Parser, Subcommand};
use indicatif::{ProgressBar, ProgressStyle};
use portcullis_chaos::campaign::{Campaign, CrashKind, Cycle, Plan};
use portcullis_chaos::cluster::ClusterSpec;
use portcullis_chaos::report::Report;
use portcullis_chaos::{disk, program};

mod nemesis_command;
mod sim;

use nemesis_command::NemesisArgs;
use sim::SimArgs;

/// Exit code for an invariant violation, the same as in `portcullis`.
const VERIFICATION_FAILED: u8 = 12;
/// Exit code for reaching the time limit before completion.
const UNFINISHED: u8 = 1;

/// Injects faults into real node processes and checks that no acknowledged write is lost or changed. Prints one JSON
/// line per cycle, then a report. Exits with 12 if an invariant was violated, and with 1 if the run did not finish.
#[derive(Debug, Parser)]
#[command(name = "portcullis-chaos", version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Repeatedly kill -9 the leader, a follower, two nodes or all nodes.
    Kills {
        /// Total number of cycles, including earlier cycles when resuming.
        #[arg(long, default_value_t = 1000)]
        cycles: u64,
        /// Resume the campaign in --dir.
        #[arg(long, requires = "dir")]
        resume: bool,
        #[command(flatten)]
        common: CampaignArgs,
    },
    /// Simulate power loss on one, two or all nodes, losing some or all unsynced writes. Needs FUSE and root.
    Power {
        /// Number of power losses.
        #[arg(long, default_value_t = 200)]
        losses: u64,
        #[command(flatten)]
        common: CampaignArgs,
    },
    /// Simulate a cluster with its network, disks and clocks, in one deterministic process per seed. The seed
    /// determines the faults.
    Sim(SimArgs),
    /// Inject process, network, disk and clock faults under load, singly and in pairs, and verify each injection and
    /// reversal. Each node has its own network namespace. Needs root, FUSE and nftables.
    Nemesis(NemesisArgs),
}

#[derive(Debug, Args)]
struct CampaignArgs {
    /// Seed for choosing victims and timing.
    #[arg(long, default_value_t = 7)]
    seed: u64,
    /// Working directory. Defaults to a temporary directory, which is removed if all cycles pass.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Stop after this many minutes, even if cycles remain.
    #[arg(long, default_value_t = 60)]
    minutes: u64,
    /// Time allowed for the cluster to recover, in seconds.
    #[arg(long, default_value_t = 20)]
    within: u64,
    /// Path to the portcullis binary. Defaults to the binary of the same build, which is built if necessary.
    #[arg(long)]
    program: Option<PathBuf>,
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    let result = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("starting the runtime")
        .and_then(|runtime| {
            runtime.block_on(async {
                match cli.command {
                    Command::Sim(args) => sim::run(args).await,
                    Command::Nemesis(nemesis) => nemesis_command::run(nemesis).await,
                    Command::Kills { cycles, resume, common } => {
                        run_campaign(CrashKind::Kill, cycles, resume, common).await
                    }
                    Command::Power { losses, common } => {
                        run_campaign(CrashKind::PowerLoss, losses, false, common).await
                    }
                }
            })
        });
    match result {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            eprintln!("portcullis-chaos: {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn run_campaign(crash_kind: CrashKind, cycles: u64, resume: bool, common: CampaignArgs) -> anyhow::Result<u8> {
    if crash_kind == CrashKind::PowerLoss
        && let Some(reason) = disk::missing_prerequisite()
    {
        bail!("cannot simulate power loss on this machine: {reason}");
    }
    let interrupted = portcullis_client::signal::shutdown_signal();
    let program = match common.program {
        Some(program) => program,
        None => program::node_binary()?.to_owned(),
    };
    let (dir, temporary) = match common.dir {
        Some(dir) => (dir, None),
        None => {
            let temporary = tempfile::Builder::new().prefix("portcullis-chaos-").tempdir()?;
            (temporary.path().to_owned(), Some(temporary))
        }
    };
    std::fs::create_dir_all(&dir).with_context(|| format!("creating {}", dir.display()))?;
    let dir = dir.canonicalize()?;
    let recovery_timeout = Duration::from_secs(common.within);
    let time_limit = Duration::from_secs(common.minutes * 60);
    let plan = Plan {
        harm: crash_kind,
        cycles,
        seed: common.seed,
        within: recovery_timeout,
        at_most: time_limit,
    };
    let cluster_spec = ClusterSpec {
        power: crash_kind == CrashKind::PowerLoss,
        ..ClusterSpec::new(&program, &dir)
    };
    let bar = progress_bar(cycles);
    let campaign = async {
        let campaign = Campaign::start(plan, &cluster_spec, resume).await?;
        campaign.run(|cycle| print_cycle(&bar, cycle)).await
    };
    let result = tokio::select! {
        result = campaign => result,
        () = interrupted => Err(anyhow::anyhow!("interrupted")),
    };
    bar.finish_and_clear();
    let preserve_dir = |temporary: Option<tempfile::TempDir>| {
        let dir = temporary.map_or(dir.clone(), tempfile::TempDir::keep);
        eprintln!("logs, data and the write journal are in {}", dir.display());
        dir
    };
    let report = match result {
        Ok(report) => report,
        Err(error) => {
            preserve_dir(temporary);
            return Err(error);
        }
    };
    print_report(&report)?;
    if report.passed {
        return Ok(0);
    }
    let dir = preserve_dir(temporary);
    if !report.violations.is_empty() {
        return Ok(VERIFICATION_FAILED);
    }
    let (done, dir) = (report.cycles, dir.display());
    let resume_hint = match crash_kind {
        CrashKind::Kill => format!("; continue with --resume --dir {dir}"),
        CrashKind::PowerLoss => String::new(),
    };
    eprintln!("time limit reached after {done} of {cycles} cycles, with no invariant violations{resume_hint}");
    Ok(UNFINISHED)
}

fn progress_bar(cycles: u64) -> ProgressBar {
    if !std::io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let bar = ProgressBar::new(cycles);
    let style = ProgressStyle::with_template("{bar:30} {pos}/{len} cycles, {eta} left  {msg}");
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    bar
}

fn print_cycle(bar: &ProgressBar, cycle: &Cycle) {
    bar.set_position(cycle.cycle);
    bar.set_message(format!(
        "{}: recovered after {} ms, {} entries",
        cycle.harm, cycle.serving_ms, cycle.entries
    ));
    let line = serde_json::to_string(cycle).unwrap_or_default();
    // Ignore a closed stdout, because the cycles are also saved in cycles.jsonl.
    let _ = bar.suspend(|| writeln!(std::io::stdout(), "{line}"));
}

fn print_report(report: &Report) -> anyhow::Result<()> {
    writeln!(std::io::stdout(), "{}", serde_json::json!({ "report": report }))?;
    Ok(())
}
