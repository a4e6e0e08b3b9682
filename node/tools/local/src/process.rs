//! Starts, kills, pauses and stops local server processes, for the demo and benchmarks.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use anyhow::Context;
use portcullis_config::{NodeConfig, Peer, PeerAddress, to_toml};
use portcullis_domain::id::{ClusterId, NodeId};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};
use tokio::time::Instant;

/// How long a server may take to stop before it is killed.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(8);

/// A server's command line and, while it runs, its child process.
pub struct Server {
    /// The server's ID in the cluster.
    pub id: u64,
    /// The address that clients connect to, as `host:port`.
    pub address: String,
    /// The file that receives the server's standard error.
    pub log: PathBuf,
    program: PathBuf,
    arguments: Vec<OsString>,
    child: Option<Child>,
    started: Instant,
}

impl Server {
    /// Creates a server without starting it.
    pub fn new(id: u64, address: String, log: PathBuf, program: PathBuf, arguments: Vec<OsString>) -> Self {
        Self {
            id,
            address,
            log,
            program,
            arguments,
            child: None,
            started: Instant::now(),
        }
    }

    /// Creates a node that runs the current executable and stops when this process exits for any reason. Each item of
    /// `overrides` is a `KEY=VALUE` configuration override, passed with `--set`.
    fn node(id: u64, address: String, log: PathBuf, config: &Path, overrides: &[String]) -> anyhow::Result<Self> {
        let program = std::env::current_exe().context("locating the portcullis binary")?;
        let mut arguments: Vec<OsString> = ["node", "run", "--stop-with-stdin", "--config"].map(Into::into).into();
        arguments.push(config.into());
        for setting in overrides {
            arguments.extend(["--set".into(), setting.into()]);
        }
        Ok(Self::new(id, address, log, program, arguments))
    }

    /// Writes the configuration files for a new cluster in `dir`, and returns its nodes. Node N stores its data in
    /// `node-N/data`, and node 1 bootstraps the cluster. `adjust` modifies each node's default configuration, and
    /// `overrides` holds `KEY=VALUE` settings that take precedence.
    pub fn configure_nodes(
        dir: &Path,
        cluster: ClusterId,
        addresses: &BTreeMap<u64, SocketAddr>,
        overrides: &[String],
        adjust: impl Fn(&mut NodeConfig),
    ) -> anyhow::Result<BTreeMap<u64, Self>> {
        let peer = |(id, address): (&u64, &SocketAddr)| Peer {
            id: NodeId(*id),
            address: PeerAddress::from(*address),
        };
        let peers: Vec<Peer> = addresses.iter().map(peer).collect();
        let mut nodes = BTreeMap::new();
        for (id, address) in addresses {
            let node_dir = dir.join(format!("node-{id}"));
            std::fs::create_dir_all(&node_dir).with_context(|| format!("creating {}", node_dir.display()))?;
            let mut config = NodeConfig::with_defaults(NodeId(*id), &node_dir.join("data"), *address)?;
            config.cluster.id = Some(cluster);
            config.cluster.bootstrap = *id == 1;
            config.cluster.peers.clone_from(&peers);
            adjust(&mut config);
            let path = node_dir.join("node.toml");
            std::fs::write(&path, to_toml(&config)).with_context(|| format!("writing {}", path.display()))?;
            let log = node_dir.join("log.txt");
            nodes.insert(*id, Self::node(*id, address.to_string(), log, &path, overrides)?);
        }
        Ok(nodes)
    }

    /// Replaces the binary that the next start runs.
    pub fn set_program(&mut self, program: PathBuf) {
        self.program = program;
    }

    /// Starts the process.
    pub fn start(&mut self) -> anyhow::Result<()> {
        let log = File::options()
            .create(true)
            .append(true)
            .open(&self.log)
            .with_context(|| format!("opening {}", self.log.display()))?;
        let child = Command::new(&self.program)
            .args(&self.arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(log)
            // Tells the node that it will be restarted if it exits. The demo acts as its supervisor.
            .env("PORTCULLIS_SUPERVISED", "1")
            .kill_on_drop(true)
            // With a separate process group, Ctrl-C reaches only this process, which then stops its servers gracefully.
            .process_group(0)
            .spawn()
            .with_context(|| format!("starting {}", self.program.display()))?;
        self.child = Some(child);
        self.started = Instant::now();
        Ok(())
    }

    /// Returns the process ID if the server is running.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().and_then(Child::id)
    }

    /// Returns the time since the server was last started.
    pub fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    /// Returns the exit status if the server exited unexpectedly or was killed externally. Each exit is reported once.
    ///
    /// # Errors
    /// Fails if the process status cannot be queried.
    pub fn take_exit_status(&mut self) -> anyhow::Result<Option<ExitStatus>> {
        let Some(child) = &mut self.child else { return Ok(None) };
        let status = child.try_wait()?;
        if status.is_some() {
            self.child = None;
        }
        Ok(status)
    }

    /// Kills the process and waits until it is gone.
    pub async fn kill(&mut self) -> anyhow::Result<()> {
        if let Some(mut child) = self.child.take() {
            child
                .kill()
                .await
                .with_context(|| format!("killing server {}", self.id))?;
        }
        Ok(())
    }

    /// Suspends the process with `SIGSTOP`, which it cannot intercept.
    pub fn pause(&self) {
        self.signal(Signal::STOP);
    }

    /// Resumes a paused process.
    pub fn resume(&self) {
        self.signal(Signal::CONT);
    }

    fn signal(&self, signal: Signal) {
        let pid = self
            .pid()
            .and_then(|pid| i32::try_from(pid).ok())
            .and_then(Pid::from_raw);
        if let Some(pid) = pid {
            // The child has not been reaped yet, so its PID cannot have been reused.
            let _ = kill_process(pid, signal);
        }
    }
}

/// Sends `SIGTERM` to every server, and kills those that do not exit in time.
pub async fn stop_all(servers: impl Iterator<Item = &mut Server>) {
    let mut servers: Vec<_> = servers.collect();
    for server in &servers {
        server.signal(Signal::CONT);
        server.signal(Signal::TERM);
    }
    for server in &mut servers {
        if let Some(mut child) = server.child.take()
            && tokio::time::timeout(SHUTDOWN_TIMEOUT, child.wait()).await.is_err()
        {
            let _ = child.kill().await;
        }
    }
}
