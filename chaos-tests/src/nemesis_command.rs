//! The `nemesis` command. It prepares a sandbox and re-executes itself inside.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::Args;
use portcullis_chaos::nemesis::fault::{self, Fault};
use portcullis_chaos::nemesis::report::StepReport;
use portcullis_chaos::nemesis::run::{self, Run};
use portcullis_chaos::nemesis::sandbox;
use portcullis_chaos::program;

use crate::VERIFICATION_FAILED;

/// The shell's exit code for SIGINT.
const INTERRUPTED: u8 = 130;

#[derive(Debug, Args)]
pub(crate) struct NemesisArgs {
    /// Seed for choosing faults, victims and timing.
    #[arg(long, default_value_t = 7)]
    seed: u64,
    /// Start no new faults after this many minutes.
    #[arg(long, default_value_t = 5)]
    minutes: u64,
    /// Stop after this many steps, even if time remains.
    #[arg(long, default_value_t = u64::MAX, hide_default_value = true)]
    steps: u64,
    /// Comma-separated faults to inject. Defaults to all that this machine supports.
    #[arg(long, value_delimiter = ',', value_parser = Fault::from_name)]
    faults: Vec<Fault>,
    /// List the faults and exit.
    #[arg(long)]
    list: bool,
    /// Number of nodes, 3 to 9.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(3..=9))]
    nodes: u64,
    /// Number of leader kills in the final failover comparison with etcd.
    #[arg(long, default_value_t = 10)]
    control_kills: u32,
    /// Time allowed for the cluster to recover, in seconds.
    #[arg(long, default_value_t = 30)]
    within: u64,
    /// Working directory. Defaults to a temporary directory, which is removed unless the run fails.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Path to the portcullis binary. Defaults to the binary of the same build, which is built if necessary.
    #[arg(long)]
    program: Option<PathBuf>,
    /// Internal: marks the process that runs inside the sandbox.
    #[arg(long, hide = true, requires = "dir", requires = "program")]
    inside: bool,
}

/// Returns the exit code.
pub(crate) async fn run(args: NemesisArgs) -> anyhow::Result<u8> {
    match (args.list, args.inside) {
        (true, _) => list_faults(),
        (false, true) => run_inside(args).await,
        (false, false) => launch_sandbox(args).await,
    }
}

/// Lists all faults, marking those that this machine does not support.
fn list_faults() -> anyhow::Result<u8> {
    let mut out = std::io::stdout().lock();
    for fault in fault::ALL {
        let missing = fault
            .missing_prerequisite()
            .map(|reason| format!(" [{reason}]"))
            .unwrap_or_default();
        writeln!(out, "{:<16} {}{missing}", fault.name(), fault.description())?;
    }
    Ok(0)
}

/// Creates the working directory, and starts the run in its sandbox.
async fn launch_sandbox(args: NemesisArgs) -> anyhow::Result<u8> {
    let interrupted = portcullis_client::signal::shutdown_signal();
    let missing = sandbox::missing_prerequisites();
    if !missing.is_empty() {
        bail!("the nemesis cannot be run here; missing: {}", missing.join("; "));
    }
    let program = match args.program {
        Some(program) => program
            .canonicalize()
            .with_context(|| format!("finding {}", program.display()))?,
        None => program::node_binary()?.to_owned(),
    };
    let temporary = match &args.dir {
        Some(_) => None,
        None => Some(sandbox::create_work_dir()?),
    };
    let dir = match (&temporary, args.dir) {
        (Some(temporary), _) => temporary.path().to_owned(),
        (None, dir) => dir.context("--dir is missing")?,
    };
    std::fs::create_dir_all(&dir).with_context(|| format!("creating {}", dir.display()))?;
    let dir = dir.canonicalize()?;
    let mut arguments: Vec<OsString> = ["nemesis", "--inside", "--dir"].map(Into::into).into();
    arguments.extend([dir.clone().into(), "--program".into(), program.into()]);
    for (name, value) in [
        ("--seed", args.seed),
        ("--minutes", args.minutes),
        ("--steps", args.steps),
        ("--nodes", args.nodes),
        ("--control-kills", args.control_kills.into()),
        ("--within", args.within),
    ] {
        arguments.extend([name.into(), value.to_string().into()]);
    }
    if !args.faults.is_empty() {
        let names: Vec<&str> = args.faults.iter().map(|fault| fault.name()).collect();
        arguments.extend(["--faults".into(), names.join(",").into()]);
    }
    let code = sandbox::run_in_sandbox(&arguments, interrupted).await;
    if !matches!(code, Ok(0 | INTERRUPTED)) {
        let dir = match temporary {
            Some(temporary) => sandbox::preserve_work_dir(temporary)?,
            None => dir,
        };
        eprintln!("logs and the write journal are in {}", dir.display());
    }
    code
}

/// Executes the run inside the sandbox.
async fn run_inside(args: NemesisArgs) -> anyhow::Result<u8> {
    let stop = sandbox::init_inside_sandbox()?;
    let (Some(dir), Some(program)) = (args.dir, args.program) else {
        bail!("--inside needs --dir and --program");
    };
    let mut faults = args.faults;
    if faults.is_empty() {
        faults = fault::ALL.to_vec();
    }
    let mut skipped = BTreeMap::new();
    faults.retain(|fault| match fault.missing_prerequisite() {
        None => true,
        Some(reason) => {
            eprintln!("skipped: {}: {reason}", fault.name());
            skipped.insert(fault.name(), reason);
            false
        }
    });
    let time_limit = Duration::from_secs(args.minutes * 60);
    let recovery_timeout = Duration::from_secs(args.within);
    let plan = run::Plan {
        seed: args.seed,
        faults,
        nodes: args.nodes,
        at_most: time_limit,
        steps: args.steps,
        within: recovery_timeout,
        control_kills: args.control_kills,
    };
    let run = async { Run::start(plan, &program, &dir).await?.run(print_step).await };
    let mut report = tokio::select! {
        result = run => result?,
        _ = stop => {
            eprintln!("interrupted");
            return Ok(INTERRUPTED);
        }
    };
    report.skipped = skipped;
    writeln!(std::io::stdout(), "{}", serde_json::json!({ "report": report }))?;
    eprintln!("{}", report.table());
    Ok(match (report.violations.is_empty(), report.passed) {
        (false, _) => VERIFICATION_FAILED,
        (true, true) => 0,
        (true, false) => {
            eprintln!("inconclusive run: not every fault injection and reversal was confirmed");
            1
        }
    })
}

fn print_step(step: &StepReport) {
    // Standard output may be closed; the steps are in steps.jsonl as well.
    let _ = writeln!(std::io::stdout(), "{}", serde_json::json!({ "step": step }));
}
