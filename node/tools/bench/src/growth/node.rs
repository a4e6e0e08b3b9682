//! Runs the binary under test as a node or as a CLI client. Only one node runs at a time, always at the same address.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use portcullis_client::loopback::allocate_addresses;
use portcullis_local::process::Server;
use tokio::process::Command;
use tokio::time::{sleep, timeout};

use super::calendar::Calendar;
use crate::harness::Harness;
use crate::other_release::find_program;
use crate::system::{System, SystemKind, wait_for_status};

/// The data directory, within a node's directory.
pub(super) const DATA_DIR: &str = "data";
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(1800);
/// Lets the system calls of a paused process finish.
const PAUSE_DELAY: Duration = Duration::from_millis(200);

pub(crate) struct NodeRunner {
    pub(crate) binary: PathBuf,
    pub(crate) address: String,
    /// Without a calendar, the binary runs in real time.
    pub(super) calendar: Option<Calendar>,
}

impl NodeRunner {
    pub(crate) fn new(binary: Option<&Path>) -> anyhow::Result<Self> {
        let binary = match binary {
            Some(path) => find_program(path)?,
            None => std::env::current_exe().context("locating the portcullis binary")?,
        };
        let address = allocate_addresses(1, 0)?[&1].to_string();
        Ok(Self {
            binary,
            address,
            calendar: None,
        })
    }

    /// Returns the program and the leading arguments that run the binary.
    fn launcher(&self) -> (PathBuf, Vec<OsString>) {
        match &self.calendar {
            Some(calendar) => (
                "env".into(),
                [calendar.env_arguments(), vec![self.binary.clone().into()]].concat(),
            ),
            None => (self.binary.clone(), Vec::new()),
        }
    }

    /// Starts a node in `dir`, waits until it becomes leader, and returns its process ID.
    pub(crate) async fn start(&self, harness: &mut Harness, dir: &Path, bootstrap: bool) -> anyhow::Result<u32> {
        // Write a minimal configuration, because an older binary would reject newer keys.
        let (config, address) = (dir.join("node.toml"), &self.address);
        let data = serde_json::to_string(&dir.join(DATA_DIR)).context("--dir: expected a UTF-8 path")?;
        let text =
            format!("[cluster]\nbootstrap = {bootstrap}\n[node]\nid = 1\ndata_dir = {data}\nlisten = '{address}'\n");
        std::fs::create_dir_all(dir)
            .and_then(|()| std::fs::write(&config, text))
            .with_context(|| format!("writing {}", config.display()))?;
        let (program, mut arguments) = self.launcher();
        arguments.extend(["node", "run", "--stop-with-stdin", "--config"].map(OsString::from));
        arguments.push(config.into());
        let mut server = Server::new(1, address.clone(), dir.join("log.txt"), program, arguments);
        server.start()?;
        let pid = server.pid().context("the node has exited")?;
        harness.systems = vec![System::from_servers(SystemKind::Portcullis, [(1, server)].into())];
        wait_for_status(&mut harness.systems[0], address, STEP_TIMEOUT, |status| {
            status.has_quorum && status.leader.is_some()
        })
        .await?;
        Ok(pid)
    }

    /// Runs a subcommand of `portcullis cluster` in `dir`, and returns its output.
    pub(super) async fn run_cluster_command(
        &self,
        dir: &Path,
        arguments: &[&str],
    ) -> anyhow::Result<serde_json::Value> {
        self.run_command(dir, &[&["cluster"], arguments].concat()).await
    }

    /// Runs a `portcullis` command in `dir`, and returns its JSON output.
    pub(crate) async fn run_command(&self, dir: &Path, arguments: &[&str]) -> anyhow::Result<serde_json::Value> {
        let (program, leading_arguments) = self.launcher();
        let mut command = Command::new(program);
        command
            .args(leading_arguments)
            .args(arguments)
            .args(["-o", "json"])
            .current_dir(dir)
            .kill_on_drop(true)
            .env("PORTCULLIS_ENDPOINT", &self.address)
            .env("PORTCULLIS_TIMEOUT", format!("{}s", STEP_TIMEOUT.as_secs()))
            .env_remove("PORTCULLIS_IDENTITY");
        let name = format!("`portcullis {}`", arguments.join(" "));
        let output = timeout(STEP_TIMEOUT, command.output())
            .await
            .with_context(|| format!("{name} timed out"))??;
        ensure!(
            output.status.success(),
            "{name} failed: {}",
            String::from_utf8_lossy(&output.stderr).trim()
        );
        serde_json::from_slice(&output.stdout).with_context(|| format!("reading the output of {name}"))
    }
}

/// Pauses the running node, copies its data directory and resumes it.
pub(super) async fn copy_data(harness: &mut Harness, from: &Path, to: &Path) -> anyhow::Result<()> {
    let server = harness.systems[0].server(1)?;
    server.pause();
    sleep(PAUSE_DELAY).await;
    let copied = copy_tree(&from.join(DATA_DIR), &to.join(DATA_DIR));
    server.resume();
    copied.with_context(|| format!("copying the node's data to {}", to.display()))
}

fn copy_tree(from: &Path, to: &Path) -> std::io::Result<()> {
    if !from.is_dir() {
        std::fs::copy(from, to)?;
        // Otherwise the first syncs of the restarted node would pay for the copy.
        return std::fs::File::open(to)?.sync_all();
    }
    std::fs::create_dir_all(to)?;
    std::fs::read_dir(from)?.try_for_each(|entry| {
        let name = entry?.file_name();
        copy_tree(&from.join(&name), &to.join(&name))
    })
}
