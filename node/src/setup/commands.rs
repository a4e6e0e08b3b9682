//! Runs CLI commands against the installation, so that setup changes a cluster through the same code as a user does.

use std::process::Stdio;

use anyhow::{Context as _, ensure};
use serde_json::Value;
use tokio::process::Command;

use crate::installation::{CertificateHolder, Installation, ROOT_IDENTITY, Settings};

/// Builds a command that runs this binary in the configuration directory, with the cluster's endpoints and the identity
/// of `holder`.
pub(super) fn command_as(installation: &Installation, settings: &Settings, holder: CertificateHolder) -> Command {
    let current_exe = std::env::current_exe().ok().filter(|program| program.exists());
    let mut command = Command::new(current_exe.as_ref().unwrap_or(&settings.program));
    command
        .current_dir(&installation.config_dir)
        .env("PORTCULLIS_ENDPOINT", settings.endpoints().join(","))
        .env("PORTCULLIS_IDENTITY", installation.config_path(holder.file))
        .env_remove("PORTCULLIS_SERVER_NAME")
        .env_remove("PORTCULLIS_PRINCIPAL")
        .stdin(Stdio::null())
        .kill_on_drop(true);
    command
}

/// Runs commands with the certificate of `system/root`, the cluster identity of the machine's root user.
pub(super) struct RootShell<'a>(pub(super) &'a Installation, pub(super) &'a Settings);

impl RootShell<'_> {
    /// Runs a command and returns its JSON output. `subcommand` is split at spaces; `values` are passed verbatim.
    pub(super) async fn run(&self, subcommand: &str, values: &[&str]) -> anyhow::Result<Value> {
        let mut command = command_as(self.0, self.1, ROOT_IDENTITY);
        command
            .args(subcommand.split(' '))
            .args(values)
            .args(["--output=json", "--timeout=30s"]);
        let output = Box::pin(command.output()).await.context("starting portcullis")?;
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.success(),
            "`portcullis {subcommand}` failed: {}",
            errors.trim()
        );
        serde_json::from_slice(&output.stdout)
            .with_context(|| format!("reading the output of `portcullis {subcommand}`"))
    }
}
