//! The drill's processes: three voters, a standby and an EDI gateway, all with TLS.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use portcullis_client::loopback::addresses;
use portcullis_config::PeerAddress;
use portcullis_domain::id::ClusterId;
use portcullis_local::certificates::Certificates;
use portcullis_local::link::Link;
use portcullis_local::process::Server;
use serde_json::Value;
use tokio::process::Command;

use super::{STEP_TIMEOUT, terminal};

const STANDBY: u64 = 4;

pub(super) struct Sites {
    pub(super) main: Vec<Server>,
    pub(super) standby: Server,
    /// It lists the main site first, then the standby.
    pub(super) gateway: Server,
    pub(super) link: Link,
    dir: PathBuf,
}

impl Sites {
    /// Starts everything, and waits until the standby has caught up.
    pub(super) async fn start(dir: &Path, delay: Duration, bandwidth: Option<f64>) -> anyhow::Result<Self> {
        let addresses = addresses(STANDBY as u32, 0)?;
        let certificates = Certificates::make(&dir.join("certificates"), addresses.keys().copied())?;
        let mut link = Link::to(addresses[&STANDBY], delay)
            .await
            .context("starting the link")?;
        link.set_bandwidth(bandwidth);
        let mut proxies = BTreeMap::from([(STANDBY, link.address)]);
        if bandwidth.is_some() {
            for (id, address) in addresses.range(..STANDBY) {
                proxies.insert(*id, link.add_main_node(*address).await.context("starting the link")?);
            }
        }
        let mut nodes = Server::nodes(dir, ClusterId(rand::random()), &addresses, &[], |config| {
            certificates.configure(config);
            // All nodes share one machine.
            config.raft.heartbeat = Duration::from_millis(100);
            config.raft.election_min = Duration::from_millis(400);
            config.raft.election_max = Duration::from_millis(600);
            config.cluster.peers.retain(|peer| peer.id.0 != STANDBY);
            config.node.advertise = proxies.get(&config.node.id.0).copied().map(PeerAddress::from);
            for peer in &mut config.cluster.peers {
                if let Some(proxy) = proxies.get(&peer.id.0) {
                    peer.address = PeerAddress::from(*proxy);
                }
            }
            config.node.zone = Some("main".to_owned());
            if config.node.id.0 == STANDBY {
                config.cluster.join = config.cluster.peers.drain(..).map(|peer| peer.address).collect();
                config.cluster.standby = true;
                config.node.zone = Some("second".to_owned());
            }
        })?;
        let endpoints = Vec::from_iter(addresses.values().map(ToString::to_string)).join(",");
        let mut arguments = Vec::from(["edi", "run", "--endpoint", &endpoints, "--partners"].map(Into::into));
        arguments.extend([
            terminal::write_partners(dir)?.into_os_string(),
            "--identity".into(),
            identity(dir, "system-demo").into(),
        ]);
        let mut sites = Self {
            standby: nodes.remove(&STANDBY).context("the standby is not configured")?,
            main: nodes.into_values().collect(),
            gateway: Server::new(
                0,
                String::new(),
                dir.join("gateway.txt"),
                std::env::current_exe()?,
                arguments,
            ),
            link,
            dir: dir.to_owned(),
        };
        sites.main.iter_mut().rev().try_for_each(Server::start)?;
        certificates.grant(&sites.main_addresses()).await?;
        sites.standby.start()?;
        sites.link.set_standby_pid(sites.standby.pid());
        let wait = format!("cluster wait --node {STANDBY}");
        sites.command(&sites.main[0], "person-operator", &wait).await?;
        sites.gateway.start()?;
        Ok(sites)
    }

    pub(super) fn main_addresses(&self) -> Vec<String> {
        self.main.iter().map(|node| node.address.clone()).collect()
    }

    /// Runs `cluster promote`, and returns the size of the log that the standby had.
    pub(super) async fn promote(&self) -> anyhow::Result<u64> {
        let config = self.dir.join(format!("node-{STANDBY}/node.toml"));
        let promoted = portcullis("cluster promote --config", config.as_os_str()).await?;
        promoted["log_size"]
            .as_u64()
            .context("`cluster promote` printed no log_size")
    }

    /// Runs a command against a node with somebody's certificate.
    pub(super) async fn command(&self, node: &Server, who: &str, words: &str) -> anyhow::Result<Value> {
        let words = format!("{words} --endpoint {} --identity", node.address);
        portcullis(&words, identity(&self.dir, who).as_os_str()).await
    }
}

fn identity(dir: &Path, who: &str) -> PathBuf {
    dir.join(format!("certificates/{who}.pem"))
}

/// Runs this binary with `words`, the last of which takes `file`.
async fn portcullis(words: &str, file: &OsStr) -> anyhow::Result<Value> {
    let mut command = Command::new(std::env::current_exe()?);
    command
        .args(words.split(' '))
        .arg(file)
        .args(["-o", "json", "--timeout", &format!("{}s", STEP_TIMEOUT.as_secs())]);
    let output = command.env_remove("PORTCULLIS_IDENTITY").kill_on_drop(true).output();
    let output = tokio::time::timeout(2 * STEP_TIMEOUT, output)
        .await
        .with_context(|| format!("`{words}` timed out"))??;
    ensure!(
        output.status.success(),
        "`{words}` failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    serde_json::from_slice(&output.stdout).with_context(|| format!("reading the output of `{words}`"))
}
