//! The program as a person runs it.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use portcullis_test_support::{Missing, take_cluster_slot};
use serde_json::Value;
use tokio::process::Command;

use super::Timeouts;

/// A run that has ended.
#[derive(Debug)]
pub(crate) struct Finished {
    /// Exit code; none after a signal.
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
    pub(crate) took: Duration,
}

impl Finished {
    /// All of stdout as one JSON document.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("not one JSON document: {error}: {self:?}"))
    }

    /// The JSON document of a run that ended well.
    pub(crate) fn good(&self) -> Value {
        assert_eq!(self.code, Some(0), "{self:?}");
        self.json()
    }
}

/// The program that is tested.
pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_portcullis");

/// The program, with nothing in its environment that would configure it: what the machine of the test is set up for must
/// not matter.
pub(crate) fn program() -> Command {
    program_at(Path::new(PROGRAM))
}

/// The same for the binary of another release. Waits for a cluster slot first, as many commands start nodes.
pub(crate) fn program_at(path: &Path) -> Command {
    take_cluster_slot();
    let mut command = Command::new(path);
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("PORTCULLIS_")) {
            command.env_remove(name);
        }
    }
    command.stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// Runs the program to its end, which must come in time.
pub(crate) async fn portcullis(arguments: &[&str], within: Duration) -> Finished {
    finish(&mut program(), arguments, within).await
}

/// The same for a command that starts nodes, which get these timeouts.
pub(crate) async fn portcullis_with(timeouts: Timeouts, arguments: &[&str], within: Duration) -> Finished {
    finish(program().envs(timeouts.environment()), arguments, within).await
}

async fn finish(command: &mut Command, arguments: &[&str], within: Duration) -> Finished {
    let started = Instant::now();
    let output = tokio::time::timeout(within, command.args(arguments).output())
        .await
        .unwrap_or_else(|_| panic!("{arguments:?} did not end within {within:?}"))
        .unwrap();
    Finished {
        code: output.status.code(),
        stdout: String::from_utf8(output.stdout).unwrap(),
        stderr: String::from_utf8(output.stderr).unwrap(),
        took: started.elapsed(),
    }
}

/// Where public input files are; none, with a message, where they are not.
pub(crate) fn test_data(test: &str) -> Option<PathBuf> {
    let folder = std::env::var_os("PORTCULLIS_TEST_DATA")
        .map(PathBuf::from)
        .filter(|folder| folder.is_dir());
    if folder.is_none() {
        Missing::OutsideData.skip(format_args!("files for {test}"));
    }
    folder
}
