//! `portcullis bench`: benchmarks local multi-process clusters, optionally comparing with etcd under the same load in
//! the same run. This process generates the load, and each server is a separate process.
//!
//! Start with `args` for the list of benchmarks and `run` for the module that implements each. `harness` has the shared
//! setup and cleanup.

mod acknowledged_writes;
pub mod args;
mod audit;
mod body;
mod catch_up;
mod commit;
mod cpu;
mod cpu_meter;
mod disk;
mod document;
mod etcd;
mod failover;
mod growth;
mod grpc;
mod harness;
mod images;
mod inspect;
mod instructions;
mod kill_with_parent;
mod load;
mod machine;
mod metrics;
mod other_release;
mod report;
mod scan;
mod schedule;
mod stages;
mod standby;
mod stream_load;
mod submit;
mod system;
mod tally;
mod visits;
mod writers;

use std::path::Path;
use std::process::ExitCode;

use anyhow::Context;
use tokio::task::LocalSet;

use harness::Harness;
use report::Report;

use crate::args::BenchCommand;
use portcullis_command::failure::Exit;
use portcullis_command::global::{GlobalOptions, print_document};

/// Runs a benchmark and prints its result.
///
/// # Errors
/// Fails if the benchmark cannot be set up or completed.
pub fn run(global: &GlobalOptions, command: BenchCommand) -> anyhow::Result<ExitCode> {
    match command {
        BenchCommand::Tied {
            to: parent_pid,
            command,
        } => kill_with_parent::run(parent_pid, &command).map(|never| match never {}),
        BenchCommand::Commit(args) => block_on(measure(global, args.bed.dir.as_deref(), async |harness| {
            commit::run(harness, global, &args).await
        })),
        BenchCommand::Stream(args) => block_on(measure(global, args.bed.dir.as_deref(), async |harness| {
            submit::run(harness, global, &args).await
        })),
        BenchCommand::Instructions(args) => block_on(measure(global, args.bed.dir.as_deref(), async |harness| {
            Box::pin(instructions::run(harness, global, &args)).await
        })),
        BenchCommand::Failover(args) => block_on(measure(global, args.bed.dir.as_deref(), async |harness| {
            failover::run(harness, global, &args).await
        })),
        BenchCommand::Inspect(args) => block_on(measure(global, args.bed.dir.as_deref(), async |harness| {
            inspect::run(harness, global, &args).await
        })),
        BenchCommand::Audit(args) => block_on(audit::run(global, &args)),
        BenchCommand::Document(args) => block_on(document::run(global, &args)),
        BenchCommand::Scan(args) => block_on(scan::run(global, &args)),
        BenchCommand::Schedule(args) => schedule::run(global, &args),
        BenchCommand::Visits(args) => block_on(growth::run(global, &args)),
        BenchCommand::Standby(args) => block_on(standby::run(global, &args)),
    }
}

/// Runs a benchmark on one thread, because the load generator competes with the servers for cores.
fn block_on(benchmark: impl Future<Output = anyhow::Result<ExitCode>>) -> anyhow::Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("starting")?;
    runtime.block_on(LocalSet::new().run_until(benchmark))
}

/// Runs a benchmark in `dir`, and prints its report.
async fn measure(
    global: &GlobalOptions,
    dir: Option<&Path>,
    benchmark: impl AsyncFnOnce(&mut Harness) -> anyhow::Result<Report>,
) -> anyhow::Result<ExitCode> {
    let Some(report) = Harness::run(dir, benchmark).await? else {
        return Ok(Exit::Interrupted.into());
    };
    print_document(global, || report.to_json(), |layout| report.to_text(layout))?;
    for violation in &report.violations {
        eprintln!("portcullis: {violation}");
    }
    Ok(if report.violations.is_empty() {
        Exit::Ok
    } else {
        Exit::VerificationFailed
    }
    .into())
}
