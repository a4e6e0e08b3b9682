//! Sets up a demo cluster's configuration, keys and directories, and manages its node processes.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use ed25519_dalek::SigningKey;
use portcullis_client::loopback::allocate_addresses;
use portcullis_config::PortClock;
use portcullis_domain::id::{ClusterId, DeviceId};
use portcullis_domain::lane::LaneSpec;

use crate::certificates::Certificates;
use crate::process::{Server, stop_all};
use crate::simulated_port::SimulatedLanes;

/// A node that exits sooner than this is treated as having failed to start.
const MIN_UPTIME: Duration = Duration::from_secs(3);

/// Settings for a demo cluster.
pub struct ClusterSpec {
    /// The root directory for the cluster's files.
    pub dir: PathBuf,
    /// The number of nodes.
    pub nodes: u32,
    /// The lanes.
    pub lanes: SimulatedLanes,
    /// The first TCP port, or 0 to pick free ports.
    pub port: u16,
    /// The clock of the simulated port.
    pub clock: PortClock,
    /// Shortens the liveness timeouts, so that nodes are declared down sooner than in production.
    pub hasty: bool,
    /// Node configuration overrides, as `KEY=VALUE`.
    pub set: Vec<String>,
    /// Enables mTLS for all nodes and clients.
    pub tls: bool,
}

/// A demo cluster whose nodes run as child processes.
pub struct Cluster {
    /// The cluster id.
    pub id: ClusterId,
    /// The root directory for the cluster's files.
    pub dir: PathBuf,
    /// The processes, by node id.
    pub nodes: BTreeMap<u64, Server>,
    /// The configured lanes.
    pub lanes: Vec<LaneSpec>,
    /// The signing keys of the lanes' devices.
    pub keys: BTreeMap<DeviceId, SigningKey>,
    /// The cluster's certificates, or `None` if TLS is disabled.
    pub certificates: Option<Certificates>,
    // Held while the demo runs, so that two demos cannot share a directory.
    _lock: File,
}

impl Cluster {
    /// Creates the directories, keys and configuration files, removing those of an earlier demo.
    pub fn prepare(spec: &ClusterSpec) -> anyhow::Result<Self> {
        let dir = &spec.dir;
        std::fs::create_dir_all(dir).with_context(|| format!("--dir: creating {}", dir.display()))?;
        let lock = File::create(dir.join("lock")).with_context(|| format!("--dir: writing to {}", dir.display()))?;
        if lock.try_lock().is_err() {
            bail!(
                "another demo is running in {}; stop it, or choose another directory with --dir",
                dir.display()
            );
        }
        for old in std::fs::read_dir(dir)?.flatten() {
            let name = old.file_name();
            let is_demo_data = name
                .to_str()
                .is_some_and(|name| name == "keys" || name.starts_with("node-"));
            if is_demo_data && old.path().is_dir() {
                std::fs::remove_dir_all(old.path())
                    .with_context(|| format!("--dir: removing {} of an earlier demo", old.path().display()))?;
            }
        }
        let (lanes, keys) = (spec.lanes.specs.clone(), spec.lanes.keys.clone());
        let key_dir = dir.join("keys");
        std::fs::create_dir_all(&key_dir)?;
        for (device, key) in &keys {
            std::fs::write(key_dir.join(format!("{device}.key")), hex::encode(key.to_bytes()))?;
        }
        let addresses = allocate_addresses(spec.nodes, spec.port)?;
        let cluster = ClusterId(rand::random());
        let certificates = spec
            .tls
            .then(|| Certificates::make(&dir.join("certificates"), addresses.keys().copied()));
        let certificates = certificates.transpose()?;
        let nodes = Server::configure_nodes(dir, cluster, &addresses, &spec.set, |config| {
            "demo".clone_into(&mut config.cluster.name);
            config.clock = spec.clock;
            config.lanes.clone_from(&lanes);
            if let Some(certificates) = &certificates {
                certificates.configure(config);
            }
            // All nodes and the simulated port share one machine, which may have only two cores. The timeouts detect
            // failures sooner than in production, but still tolerate a process that is waiting for a CPU.
            config.raft.heartbeat = Duration::from_millis(100);
            config.raft.election_min = Duration::from_millis(400);
            config.raft.election_max = Duration::from_millis(600);
            let fast_failure_detection = spec.hasty;
            if fast_failure_detection {
                config.liveness.beat = Duration::from_millis(200);
                config.liveness.suspect = Duration::from_millis(800);
                config.liveness.suspend = Duration::from_millis(1500);
                config.liveness.down = Duration::from_millis(2500);
            }
        })?;
        Ok(Self {
            id: cluster,
            dir: dir.clone(),
            nodes,
            lanes,
            keys,
            certificates,
            _lock: lock,
        })
    }

    /// Starts every node's process.
    pub fn start_all(&mut self) -> anyhow::Result<()> {
        for node in self.nodes.values_mut() {
            node.start()?;
        }
        Ok(())
    }

    /// The addresses of all nodes.
    pub fn addresses(&self) -> Vec<String> {
        self.nodes.values().map(|node| node.address.clone()).collect()
    }

    /// Returns the nodes that exited unexpectedly or were killed externally. Each exit is reported once.
    ///
    /// # Errors
    /// Fails if a node exited right after starting, because a restart would fail too. The node's log has the cause.
    pub fn reap_exited(&mut self) -> anyhow::Result<Vec<u64>> {
        let mut exited = Vec::new();
        for node in self.nodes.values_mut() {
            let Some(status) = node.take_exit_status()? else {
                continue;
            };
            if node.uptime() < MIN_UPTIME {
                bail!(
                    "node {} exited right after it started ({status}); see {}",
                    node.id,
                    node.log.display()
                );
            }
            exited.push(node.id);
        }
        Ok(exited)
    }

    /// Stops all nodes gracefully, and kills those that do not exit in time.
    pub async fn stop_all(&mut self) {
        stop_all(self.nodes.values_mut()).await;
    }
}

/// Returns the default directory for a demo's files.
pub fn default_dir() -> PathBuf {
    std::env::temp_dir().join("portcullis-demo")
}

/// Returns the path of a device's key file in the demo directory `dir`.
pub fn key_file(dir: &Path, device: &str) -> PathBuf {
    dir.join("keys").join(format!("{device}.key"))
}
