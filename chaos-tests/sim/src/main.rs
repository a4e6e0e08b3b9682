//! Deterministic simulation of a cluster under faults. Each process runs one seed, and `portcullis-chaos sim` runs
//! many.
//!
//! Start with `plan`, which turns a seed into a scenario, and `run`, which executes it.

mod bandwidth;
mod control;
mod fault;
mod fault_kind;
mod instruction_watchers;
mod invariants;
mod log_coverage;
mod machine;
#[cfg(feature = "mutants")]
mod mutants;
mod network;
mod personal_data;
mod plan;
mod restore;
mod run;
mod timestamps;
mod world;

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::Parser;
use rand::SeedableRng as _;
use tracing::Level;
use tracing_subscriber::filter::{EnvFilter, filter_fn};
use tracing_subscriber::layer::{Layer as _, SubscriberExt as _};
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::fault_kind::Kind;
use crate::log_coverage::LogCoverage;
use crate::plan::Plan;

/// A run makes many small allocations, and would spend a fifth of its time in glibc's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Exit code for an invariant violation, the same as in `portcullis`.
const VERIFICATION_FAILED: u8 = 12;

/// Runs one seed and prints the result as a JSON object. Exits with 12 if an invariant was violated.
#[derive(Debug, Parser)]
#[command(name = "portcullis-sim", version)]
struct Cli {
    /// The seed that determines the whole run.
    #[arg(long)]
    seed: Option<u64>,
    /// Injects only the planned faults with these numbers. An empty list injects none.
    #[arg(long, value_delimiter = ',', num_args = 0..)]
    only: Option<Vec<u32>>,
    /// Writes a trace to this file, filtered by RUST_LOG.
    #[arg(long)]
    trace: Option<PathBuf>,
    /// Enables this mutant (a deliberate bug).
    #[cfg(feature = "mutants")]
    #[arg(long)]
    mutant: Option<String>,
    /// Lists the available mutants, one JSON object per line.
    #[cfg(feature = "mutants")]
    #[arg(long)]
    list_mutants: bool,
    /// Prints the plan without running it.
    #[arg(long)]
    plan: bool,
    /// Lists the fault kinds, one JSON object per line.
    #[arg(long)]
    list_faults: bool,
    /// Lists the log messages that a sweep of many seeds must trigger, one JSON string per line.
    #[arg(long)]
    list_places: bool,
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    match simulate(&cli) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(VERIFICATION_FAILED),
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "portcullis-sim: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn simulate(cli: &Cli) -> anyhow::Result<bool> {
    if cli.list_faults {
        for kind in Kind::ALL {
            let line =
                serde_json::json!({ "name": kind.name(), "family": kind.family().name(), "what": kind.description() });
            writeln!(std::io::stdout(), "{line}")?;
        }
        return Ok(true);
    }
    // The "places" are the code paths that a sweep must reach, each identified by its log message.
    if cli.list_places {
        for message in log_coverage::REQUIRED_MESSAGES {
            writeln!(std::io::stdout(), "{}", serde_json::json!(message))?;
        }
        return Ok(true);
    }
    #[cfg(feature = "mutants")]
    if mutants::list_or_enable(cli.mutant.as_deref(), cli.list_mutants)? {
        return Ok(true);
    }
    let seed = cli.seed.context("--seed is missing: specify the seed to run")?;
    let mut plan = Plan::from_seed(seed);
    if let Some(only) = &cli.only {
        plan.faults.retain(|planned| only.contains(&planned.number));
    }
    if cli.plan {
        writeln!(std::io::stdout(), "{plan:#?}")?;
        return Ok(true);
    }
    let coverage = LogCoverage::default();
    let layer = coverage
        .clone()
        .with_filter(filter_fn(LogCoverage::should_count).with_max_level_hint(Level::DEBUG));
    let trace = cli.trace.as_ref().map(|path| {
        let file = std::fs::File::create(path).with_context(|| format!("--trace: writing {}", path.display()))?;
        let layer = tracing_subscriber::fmt::layer()
            .with_ansi(false)
            .with_writer(std::sync::Mutex::new(std::io::BufWriter::new(file)))
            .with_filter(EnvFilter::from_default_env());
        anyhow::Ok(layer)
    });
    tracing_subscriber::registry()
        .with(layer)
        .with(trace.transpose()?)
        .init();
    run::install_panic_hook();
    // Use a fresh thread. Setting up a trace consumes randomness for hash maps, which must not affect the run.
    let simulation = std::thread::Builder::new()
        .name("simulation".to_owned())
        .spawn(move || {
            mad_turmoil::rand::set_rng(rand::rngs::StdRng::seed_from_u64(seed));
            let _clocks = mad_turmoil::time::SimClocksGuard::init();
            run::run(plan, &coverage)
        })?;
    let result = simulation
        .join()
        .map_err(|_| anyhow::anyhow!("the simulation panicked"))??;
    writeln!(std::io::stdout(), "{}", serde_json::to_string(&result)?)?;
    Ok(result.violations.is_empty())
}
