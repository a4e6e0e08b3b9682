//! Runs a third-party server so that it dies with the benchmark process, however that process exits. Portcullis nodes
//! do not need this, because they watch their standard input.

use std::convert::Infallible;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context, bail};
use portcullis_local::os;
use rustix::process::{Signal, getppid};

/// Replaces this process with `command`. On Linux, the kernel kills it when the parent process `parent_pid` exits.
///
/// # Errors
/// Fails if the command cannot be executed, or `parent_pid` is not the live parent of this process.
pub(super) fn run(parent_pid: u32, command: &[OsString]) -> anyhow::Result<Infallible> {
    os::signal_on_parent_exit(Signal::KILL).context("setting the parent death signal")?;
    // No signal is sent if the parent exited before the call above.
    if getppid().map(|pid| pid.as_raw_nonzero().get().unsigned_abs()) != Some(parent_pid) {
        bail!("process {parent_pid} is not the parent process, or has exited");
    }
    let (program, arguments) = command.split_first().context("no command")?;
    let error = Command::new(program).args(arguments).exec();
    Err(error).with_context(|| format!("running {}", program.display()))
}
