//! Runs `portcullis-sim` as a child process.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use serde::Deserialize;
use tokio::process::Command;

use super::outcome::Outcome;
use crate::program;

/// A kind of fault that the simulation can inject.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct FaultKind {
    /// The name used in plans and tables.
    pub name: String,
    /// The fault's category.
    pub family: String,
    /// Description of the fault.
    pub what: String,
}

/// Runs the simulator binary with a timeout per seed.
#[derive(Debug, Clone)]
pub struct Simulator {
    program: PathBuf,
    timeout: Duration,
    mutant: Option<String>,
}

impl Simulator {
    /// Uses the simulator binary of the current build profile, building it if it is missing or older than its sources.
    ///
    /// # Errors
    /// Fails if the binary cannot be built.
    pub fn find(timeout: Duration) -> anyhow::Result<Self> {
        Ok(Self::from_path(program::simulator_binary()?, timeout))
    }

    /// Uses the simulator binary at `program`.
    pub fn from_path(program: &Path, timeout: Duration) -> Self {
        Self {
            program: program.to_owned(),
            timeout,
            mutant: None,
        }
    }

    /// Returns a copy that enables the named mutant. Requires a binary built with the `mutants` feature.
    #[must_use]
    pub fn with_mutant(&self, name: &str) -> Self {
        Self {
            mutant: Some(name.to_owned()),
            ..self.clone()
        }
    }

    /// Runs one seed with all its faults, or only those numbered in `only`. A hang or a crash is reported as a
    /// violation.
    ///
    /// # Errors
    /// Fails if the binary cannot be started.
    pub async fn run(&self, seed: u64, only: Option<&[u32]>, trace: Option<&Path>) -> anyhow::Result<Outcome> {
        let mut command = self.command();
        command.arg("--seed").arg(seed.to_string());
        if let Some(mutant) = &self.mutant {
            command.arg("--mutant").arg(mutant);
        }
        if let Some(only) = only {
            let only: Vec<String> = only.iter().map(ToString::to_string).collect();
            command.arg(format!("--only={}", only.join(",")));
        }
        if let Some(trace) = trace {
            command.arg("--trace").arg(trace);
        }
        let failed = |violation: String| Outcome {
            seed,
            violations: vec![violation],
            ..Outcome::default()
        };
        let started = Instant::now();
        let output = match tokio::time::timeout(self.timeout, command.output()).await {
            Ok(output) => output.with_context(|| format!("running {}", self.program.display()))?,
            Err(_) => {
                return Ok(failed(format!(
                    "hang: the simulation did not end within {:?}",
                    self.timeout
                )));
            }
        };
        match serde_json::from_slice(&output.stdout) {
            Ok(outcome) => Ok(Outcome {
                real_s: started.elapsed().as_secs_f64(),
                ..outcome
            }),
            Err(_) => {
                let stderr = String::from_utf8_lossy(&output.stderr);
                let stderr: Vec<&str> = stderr.lines().rev().take(5).collect();
                Ok(failed(format!(
                    "bug: the simulation ended with {} and no result: {}",
                    output.status,
                    stderr.into_iter().rev().collect::<Vec<_>>().join(" | ")
                )))
            }
        }
    }

    /// Lists the supported fault kinds.
    ///
    /// # Errors
    /// Fails if the binary fails or prints invalid output.
    pub async fn fault_kinds(&self) -> anyhow::Result<Vec<FaultKind>> {
        self.list("--list-faults").await
    }

    /// Lists the coverage points in the node's code that a large sweep must reach.
    ///
    /// # Errors
    /// Fails if the binary fails or prints invalid output.
    pub async fn coverage_points(&self) -> anyhow::Result<Vec<String>> {
        self.list("--list-places").await
    }

    /// Runs the binary with `option` and parses its output as JSON lines.
    pub(super) async fn list<T: for<'a> Deserialize<'a>>(&self, option: &str) -> anyhow::Result<Vec<T>> {
        let output = self.command().arg(option).output().await;
        let output = output.with_context(|| format!("running {}", self.program.display()))?;
        if !output.status.success() {
            bail!(
                "{} {option}: {}",
                self.program.display(),
                String::from_utf8_lossy(&output.stderr).trim()
            );
        }
        let text = String::from_utf8_lossy(&output.stdout);
        let parse_line = |line: &str| serde_json::from_str(line).with_context(|| format!("{option}: {line}"));
        text.lines().map(parse_line).collect()
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.stdin(Stdio::null()).kill_on_drop(true);
        command
    }
}
