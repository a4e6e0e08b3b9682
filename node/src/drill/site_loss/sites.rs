//! Manages the site-loss drill's nodes and gateways, all with TLS. The nodes are either three voters and a standby, or
//! a single machine and its replacement.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use portcullis_client::loopback::allocate_addresses;
use portcullis_config::PeerAddress;
use portcullis_domain::id::ClusterId;
use portcullis_local::certificates::Certificates;
use portcullis_local::link::Link;
use portcullis_local::process::Server;
use serde_json::Value;
use tokio::process::Command;

use super::{Options, STEP_TIMEOUT, retry_until, terminal};
use crate::failure::Exit;

const STANDBY_ID: u64 = 4;
pub(super) const OPERATOR: &str = "person-operator";
pub(super) const SYSTEM: &str = "system-demo";
const BACKUP_COMMAND: &str = "cluster backup --data-dir node-1/data --to";

pub(super) struct Sites {
    pub(super) main: Vec<Server>,
    /// The standby or, in single-machine mode, the node on which the backup is restored.
    pub(super) standby: Server,
    /// The EDI gateway. Its endpoint list has the main site first, then the standby.
    pub(super) gateway: Server,
    pub(super) link: Link,
    dir: PathBuf,
    endpoints: String,
    /// The ID of the cluster restored from the backup. Set only in single-machine mode.
    restored_cluster_id: Option<ClusterId>,
}

impl Sites {
    /// Starts everything, and waits until the standby has caught up.
    pub(super) async fn start(dir: &Path, options: Options) -> anyhow::Result<Self> {
        let Options {
            delay,
            bandwidth,
            single_machine,
            ..
        } = options;
        let restored_cluster_id = single_machine.then(|| ClusterId(rand::random()));
        let mut addresses = allocate_addresses(STANDBY_ID as u32, 0)?;
        addresses.retain(|id, _| !single_machine || [1, STANDBY_ID].contains(id));
        let certificates = Certificates::make(&dir.join("certificates"), addresses.keys().copied())?;
        let mut link = Link::start(addresses[&STANDBY_ID], delay)
            .await
            .context("starting the link")?;
        link.set_bandwidth(bandwidth);
        let mut proxies = BTreeMap::from([(STANDBY_ID, link.address)]);
        if bandwidth.is_some() {
            for (id, address) in addresses.range(..STANDBY_ID) {
                proxies.insert(*id, link.add_main_node(*address).await.context("starting the link")?);
            }
        }
        let mut nodes = Server::configure_nodes(dir, ClusterId(rand::random()), &addresses, &[], |config| {
            certificates.configure(config);
            // Allow for scheduling delays, since all nodes share one machine.
            config.raft.heartbeat = Duration::from_millis(100);
            config.raft.election_min = Duration::from_millis(400);
            config.raft.election_max = Duration::from_millis(600);
            if restored_cluster_id.is_some() && config.node.id.0 == STANDBY_ID {
                config.cluster.id = restored_cluster_id;
                config.cluster.peers.retain(|peer| peer.id.0 == STANDBY_ID);
                return;
            }
            config.cluster.peers.retain(|peer| peer.id.0 != STANDBY_ID);
            config.node.advertise = proxies.get(&config.node.id.0).copied().map(PeerAddress::from);
            for peer in &mut config.cluster.peers {
                if let Some(proxy) = proxies.get(&peer.id.0) {
                    peer.address = PeerAddress::from(*proxy);
                }
            }
            config.node.zone = Some("main".to_owned());
            if config.node.id.0 == STANDBY_ID {
                config.cluster.join = config.cluster.peers.drain(..).map(|peer| peer.address).collect();
                config.cluster.standby = true;
                config.node.zone = Some("second".to_owned());
            }
        })?;
        let endpoints = Vec::from_iter(addresses.values().map(ToString::to_string)).join(",");
        let mut sites = Self {
            standby: nodes.remove(&STANDBY_ID).context("the standby is not configured")?,
            main: nodes.into_values().collect(),
            gateway: gateway_process(dir, &endpoints, "edi", "--partners", terminal::write_partners(dir)?)?,
            link,
            dir: dir.to_owned(),
            endpoints,
            restored_cluster_id,
        };
        sites.main.iter_mut().rev().try_for_each(Server::start)?;
        certificates.grant_roles(&sites.main_addresses()).await?;
        if !single_machine {
            sites.start_standby()?;
        }
        sites.wait_for_standby().await?;
        sites.gateway.start()?;
        Ok(sites)
    }

    pub(super) fn main_addresses(&self) -> Vec<String> {
        self.main.iter().map(|node| node.address.clone()).collect()
    }

    pub(super) fn scanner_gateway(&self, config: PathBuf) -> anyhow::Result<Server> {
        gateway_process(&self.dir, &self.endpoints, "scanner", "--config", config)
    }

    fn start_standby(&mut self) -> anyhow::Result<()> {
        self.standby.start()?;
        self.link.set_standby_pid(self.standby.pid());
        Ok(())
    }

    /// Waits until the standby, if there is one, has the log and all readings.
    pub(super) async fn wait_for_standby(&self) -> anyhow::Result<()> {
        if self.restored_cluster_id.is_none() {
            let wait = format!("cluster wait --node {STANDBY_ID}");
            self.run_cli(&self.main[0], OPERATOR, &wait).await?;
        }
        Ok(())
    }

    /// Snapshots the readings that will survive on the standby or in the full backup. Later readings will be missing
    /// there.
    pub(super) async fn save_off_site_readings(&self) -> anyhow::Result<()> {
        if self.restored_cluster_id.is_some() {
            return self.back_up("full-backup").await;
        }
        self.wait_for_standby().await?;
        self.save_readings(STANDBY_ID).await
    }

    /// Snapshots the readings that will survive on the main site's disks. Later readings will be missing there.
    pub(super) async fn save_old_disks(&self) -> anyhow::Result<()> {
        for node in &self.main {
            self.save_readings(node.id).await?;
        }
        Ok(())
    }

    async fn save_readings(&self, node: u64) -> anyhow::Result<()> {
        let (live, saved) = self.reading_directories(node);
        // Retry, because the node may replace a file during the copy.
        retry_until(&format!("the readings of node-{node} are copied"), async || {
            fs::create_dir_all(&saved)?;
            for entry in fs::read_dir(&live)? {
                let entry = entry?;
                fs::copy(entry.path(), saved.join(entry.file_name()))?;
            }
            Ok(())
        })
        .await
    }

    /// Returns the node's live readings directory and the directory for the drill's copy.
    fn reading_directories(&self, node: u64) -> (PathBuf, PathBuf) {
        (
            self.dir.join(format!("node-{node}/data/blobs")),
            self.dir.join(format!("disk-{node}/blobs")),
        )
    }

    async fn back_up(&self, target: &str) -> anyhow::Result<()> {
        self.run_cli(&self.main[0], SYSTEM, &format!("{BACKUP_COMMAND} {target}"))
            .await
            .map(drop)
    }

    pub(super) async fn import_full_backup(&self) -> anyhow::Result<()> {
        if self.restored_cluster_id.is_some() {
            self.run_cli(&self.standby, OPERATOR, "cluster import --from full-backup")
                .await?;
        }
        Ok(())
    }

    pub(super) async fn import_old_disks(&self) -> anyhow::Result<()> {
        for node in &self.main {
            let import = format!("cluster import --from disk-{}", node.id);
            self.run_cli(&self.standby, OPERATOR, &import).await?;
        }
        Ok(())
    }

    /// Cuts the link, or takes the last backup. Later writes will be lost.
    pub(super) async fn stop_replication(&self) -> anyhow::Result<()> {
        if self.restored_cluster_id.is_some() {
            return self.back_up("last-backup --without-readings").await;
        }
        self.link.set_connected(false);
        // Pause the standby too, because nodes on the same machine could bypass the link.
        self.standby.pause();
        Ok(())
    }

    /// Promotes the standby or restores the last backup, and returns the size of the log that survived.
    pub(super) async fn fail_over(&mut self) -> anyhow::Result<u64> {
        let (live, saved) = self.reading_directories(STANDBY_ID);
        if saved.exists() {
            // The drill needs log entries whose images never reached the standby. The link cannot be cut reliably
            // between an entry and its image, so roll the standby's images back to the saved copy instead.
            self.standby.kill().await?;
            fs::remove_dir_all(&live)?;
            fs::rename(saved, live)?;
        }
        let command = match self.restored_cluster_id {
            Some(id) => format!("cluster restore --from last-backup --cluster-id {id}"),
            None => "cluster promote".to_owned(),
        };
        let config = self.dir.join(format!("node-{STANDBY_ID}/node.toml"));
        let output = run_binary(&self.dir, &format!("{command} --config"), &config).await?;
        if self.standby.pid().is_none() {
            self.start_standby()?;
            retry_until("the new cluster serves", async || {
                self.run_cli(&self.standby, OPERATOR, "scanner ls").await
            })
            .await?;
        }
        output["log_size"]
            .as_u64()
            .with_context(|| format!("`{command}` printed no log_size"))
    }

    /// Runs a CLI command against `node` with the certificate of `principal`. Paths are relative to the drill's
    /// directory.
    pub(super) async fn run_cli(&self, node: &Server, principal: &str, args: &str) -> anyhow::Result<Value> {
        let args = format!("{args} --endpoint {} --identity", node.address);
        Box::pin(run_binary(&self.dir, &args, &identity_path(&self.dir, principal))).await
    }
}

fn gateway_process(dir: &Path, endpoints: &str, kind: &str, flag: &str, config: PathBuf) -> anyhow::Result<Server> {
    let mut arguments = Vec::from([kind, "run", "--endpoint", endpoints, flag].map(Into::into));
    arguments.extend([
        config.into_os_string(),
        "--identity".into(),
        identity_path(dir, SYSTEM).into(),
    ]);
    let log = dir.join(format!("{kind}-gateway.txt"));
    Ok(Server::new(0, String::new(), log, std::env::current_exe()?, arguments))
}

fn identity_path(dir: &Path, principal: &str) -> PathBuf {
    dir.join(format!("certificates/{principal}.pem"))
}

/// Runs this binary with `args` followed by `file`, and parses the JSON output. Treats `Exit::Degraded` as success,
/// because commands exit with that code when images are lost.
async fn run_binary(dir: &Path, args: &str, file: &Path) -> anyhow::Result<Value> {
    let mut command = Command::new(std::env::current_exe()?);
    command.current_dir(dir).args(args.split(' ')).arg(file).args([
        "-o",
        "json",
        "--timeout",
        &format!("{}s", STEP_TIMEOUT.as_secs()),
    ]);
    let output = command.env_remove("PORTCULLIS_IDENTITY").kill_on_drop(true).output();
    let output = tokio::time::timeout(2 * STEP_TIMEOUT, output)
        .await
        .with_context(|| format!("`{args}` timed out"))??;
    ensure!(
        output.status.success() || (output.status.code() == Some(Exit::Degraded as i32) && !output.stdout.is_empty()),
        "`{args}` failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    serde_json::from_slice(&output.stdout).with_context(|| format!("reading the output of `{args}`"))
}
