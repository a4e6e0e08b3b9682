//! `portcullis-chaos sim`: runs a range of seeds, replays one seed, or runs mutation tests.

use std::io::{IsTerminal as _, Write as _};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use portcullis_chaos::program;
use portcullis_chaos::simulation::{MutantResult, Outcome, Simulator, Summary, Sweep, reduce, sweep, test_mutants};

use crate::VERIFICATION_FAILED;

/// A sweep of at least this many seeds must exercise every fault kind and reach every coverage point.
const FULL_COVERAGE_SEEDS: u64 = 200;

/// Options of the `sim` command.
#[derive(Debug, Args)]
pub(crate) struct SimArgs {
    /// Number of seeds to run.
    #[arg(long, default_value_t = 20, conflicts_with_all = ["seed", "mutants"])]
    seeds: u64,
    /// First seed to run.
    #[arg(long, default_value_t = 1, conflicts_with_all = ["seed", "mutants"])]
    first_seed: u64,
    /// Run until an invariant is violated, ignoring --seeds.
    #[arg(long, conflicts_with_all = ["seed", "mutants"])]
    until_failure: bool,
    /// Stop starting new seeds after this many minutes.
    #[arg(long, conflicts_with_all = ["seed", "mutants"])]
    minutes: Option<u64>,
    /// Replay one seed and print its full result.
    #[arg(long, conflicts_with = "mutants")]
    seed: Option<u64>,
    /// Inject only the seed's faults with these numbers.
    #[arg(long, value_delimiter = ',', num_args = 0.., requires = "seed")]
    only: Option<Vec<u32>>,
    /// Write a trace to this file. RUST_LOG sets the level.
    #[arg(long, requires = "seed")]
    trace: Option<PathBuf>,
    /// Run mutation tests: build with deliberate bugs and report how many seeds it takes to catch each.
    #[arg(long)]
    mutants: bool,
    /// Test only the mutant with this name.
    #[arg(long, requires = "mutants")]
    mutant: Option<String>,
    /// Timeout per seed, in real seconds.
    #[arg(long, default_value_t = 300)]
    patience: u64,
}

/// Returns the exit code: 0 if all invariants held, any required fault coverage was reached, and no mutant survived.
pub(crate) async fn run(args: SimArgs) -> anyhow::Result<u8> {
    Ok(match run_checks(args).await? {
        true => 0,
        false => VERIFICATION_FAILED,
    })
}

async fn run_checks(args: SimArgs) -> anyhow::Result<bool> {
    let timeout = Duration::from_secs(args.patience);
    if args.mutants {
        return run_mutation_tests(
            &Simulator::from_path(&program::build_mutants_binary()?, timeout),
            args.mutant.as_deref(),
        )
        .await;
    }
    let simulator = Simulator::find(timeout)?;
    if let Some(seed) = args.seed {
        let outcome = simulator.run(seed, args.only.as_deref(), args.trace.as_deref()).await?;
        print_json(&outcome)?;
        return Ok(outcome.violations.is_empty());
    }
    run_sweep(&simulator, &args).await
}

async fn run_sweep(simulator: &Simulator, args: &SimArgs) -> anyhow::Result<bool> {
    let shutdown = portcullis_client::signal::shutdown_signal();
    let plan = Sweep {
        first: args.first_seed,
        seeds: (!args.until_failure).then_some(args.seeds),
        until_failure: args.until_failure,
        at_most: args.minutes.map(|minutes| Duration::from_secs(minutes * 60)),
    };
    let bar = progress(plan.seeds);
    let mut failures: Vec<Outcome> = Vec::new();
    let mut simulated_s = 0.0;
    let summary = sweep(simulator, &plan, |outcome| {
        simulated_s += outcome.simulated_s;
        bar.inc(1);
        bar.set_message(format!("{simulated_s:.0} simulated s, {} failed", failures.len()));
        if !outcome.violations.is_empty() {
            failures.push(outcome.clone());
            bar.suspend(|| print_failure(outcome));
        }
    });
    let summary = tokio::select! {
        summary = summary => summary?,
        () = shutdown => anyhow::bail!("interrupted"),
    };
    bar.finish_and_clear();
    // Minimise only the first few failures, because each takes one run per fault.
    for failure in failures.iter().take(3) {
        let reduced = reduce(simulator, failure).await?;
        if std::io::stdout().is_terminal() {
            let mut out = std::io::stdout();
            writeln!(
                out,
                "seed {} still fails with {:?} alone:",
                reduced.seed, reduced.faults
            )?;
            for violation in &reduced.violations {
                writeln!(out, "  {violation}")?;
            }
            writeln!(out, "  at step {}; replay with: {}", reduced.step, reduced.replay)?;
        } else {
            print_json(&serde_json::json!({ "reduced": reduced }))?;
        }
    }
    print_summary(&summary)?;
    let untested_faults = summary.untested_faults();
    let unreached = summary.unreached_points();
    let has_required_coverage =
        summary.seeds < FULL_COVERAGE_SEEDS || (untested_faults.is_empty() && unreached.is_empty());
    if !has_required_coverage {
        eprintln!(
            "faults that never took effect: [{}]; coverage points not reached: {unreached:?}",
            untested_faults.join(", ")
        );
    }
    Ok(summary.failed.is_empty() && has_required_coverage)
}

async fn run_mutation_tests(simulator: &Simulator, only: Option<&str>) -> anyhow::Result<bool> {
    let is_terminal = std::io::stdout().is_terminal();
    let mut out = std::io::stdout();
    if is_terminal {
        writeln!(
            out,
            "{:<28} {:<6} {:>6} {:>7}  found",
            "mutant", "breaks", "seeds", "allowed"
        )?;
    }
    let results = test_mutants(simulator, only, |result| {
        let line = if is_terminal {
            format_row(result)
        } else {
            serde_json::to_string(result).unwrap_or_default()
        };
        // Stdout may be closed. The exit code still reports the result.
        let _ = writeln!(std::io::stdout(), "{line}");
    });
    let results = results.await?;
    let survived: Vec<&str> = results
        .iter()
        .filter(|mutant| mutant.seeds.is_none())
        .map(|mutant| mutant.name.as_str())
        .collect();
    if !survived.is_empty() {
        eprintln!("not caught: {}; the invariant checks have a gap", survived.join(", "));
    }
    Ok(survived.is_empty())
}

fn format_row(result: &MutantResult) -> String {
    let seeds = result.seeds.map_or_else(|| "-".to_owned(), |seeds| seeds.to_string());
    let (invariant, max_seeds) = (&result.promise, result.within);
    let first_violation: String = result.found.as_deref().unwrap_or("survived").chars().take(90).collect();
    format!(
        "{:<28} {:<6} {seeds:>6} {:>7}  {first_violation}",
        result.name, invariant, max_seeds
    )
}

fn progress(seeds: Option<u64>) -> ProgressBar {
    if !std::io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let bar = seeds.map_or_else(ProgressBar::new_spinner, ProgressBar::new);
    let style = ProgressStyle::with_template("{bar:30} {pos}/{len} seeds, {eta} left  {msg}");
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    bar
}

fn print_failure(outcome: &Outcome) {
    let faults: Vec<&str> = outcome.faults.iter().map(|fault| fault.kind.as_str()).collect();
    let line = match std::io::stdout().is_terminal() {
        true => format!(
            "seed {} ({}): {}",
            outcome.seed,
            faults.join(", "),
            outcome.violations.join("; ")
        ),
        false => {
            serde_json::json!({ "seed": outcome.seed, "faults": faults, "violations": outcome.violations }).to_string()
        }
    };
    let _ = writeln!(std::io::stdout(), "{line}");
}

fn print_summary(summary: &Summary) -> anyhow::Result<()> {
    match std::io::stdout().is_terminal() {
        true => write!(std::io::stdout(), "{}", summary.table())?,
        false => print_json(&serde_json::json!({ "summary": summary }))?,
    }
    Ok(())
}

fn print_json(value: &impl serde::Serialize) -> anyhow::Result<()> {
    let text = serde_json::to_string(value).context("writing JSON")?;
    writeln!(std::io::stdout(), "{text}")?;
    Ok(())
}
