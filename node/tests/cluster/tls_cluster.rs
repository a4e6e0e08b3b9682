//! Test fixture: a cluster of node processes with mTLS, bootstrapped through the CLI.

use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;
use tokio::process::Child;

use crate::support::{CommandOutput, Timeouts, eventually, free_port, portcullis, portcullis_process};

pub(crate) const COMMAND_TIMEOUT: Duration = Duration::from_secs(40);

/// A seaport's three-node cluster with mTLS. Each node is a separate process.
pub(crate) struct TestSeaport {
    folder: TempDir,
    timeouts: Timeouts,
    /// Additional TOML appended to each node's configuration file.
    pub(crate) extra_config: String,
    pub(crate) addresses: Vec<String>,
    pub(crate) nodes: Vec<Child>,
}

impl TestSeaport {
    /// Creates a CA and certificates for three nodes, the users ana and ben, and a terminal system. The nodes will use
    /// [`Timeouts::Long`].
    pub(crate) async fn prepare() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let addresses = (0..3).map(|_| free_port().unwrap().to_string()).collect();
        let port = Self {
            folder,
            timeouts: Timeouts::Long,
            extra_config: String::new(),
            addresses,
            nodes: Vec::new(),
        };
        let pki = port.path("pki");
        run(&["pki", "init", "--dir", &pki, "--name", "north"]).await.ok_json();
        std::fs::copy(port.path("pki/authority.pem"), port.path("authorities.pem")).unwrap();
        for (kind, id) in [
            ("node", "1"),
            ("node", "2"),
            ("node", "3"),
            ("person", "ana"),
            ("person", "ben"),
            ("system", "tos-1"),
        ] {
            port.issue_certificate(&pki, kind, id).await;
        }
        port
    }

    /// Like `prepare`, but with [`Timeouts::Short`].
    pub(crate) async fn prepare_with_short_timeouts() -> Self {
        let mut port = Self::prepare().await;
        port.timeouts = Timeouts::Short;
        port
    }

    /// Starts the nodes, with or without TLS.
    pub(crate) fn start(&mut self, tls: bool) {
        self.nodes = (1..=3).map(|node| self.spawn_node(node, tls)).collect();
    }

    pub(crate) fn spawn_node(&self, node: usize, tls: bool) -> Child {
        let file = self.path(&format!("node-{node}.toml"));
        let mut text = String::new();
        for (key, ms) in self.timeouts.settings() {
            text += &format!("{key} = {ms}\n");
        }
        text += &format!(
            "[node]\nid = {node}\ndata_dir = {:?}\nlisten = {:?}\n",
            self.path(&format!("data-{node}")),
            self.addresses[node - 1],
        );
        if tls {
            text += &format!(
                "[tls]\ncertificate = {:?}\nauthorities = {:?}\nrevoked = {:?}\n[access]\nadministrator = \"person/ana\"\n",
                self.path(&format!("node-{node}.pem")),
                self.path("authorities.pem"),
                self.path("pki/revoked.pem"),
            );
        }
        text += &self.extra_config;
        std::fs::write(&file, text).unwrap();
        let log = std::fs::File::create(self.path(&format!("log-{node}"))).unwrap();
        let node = portcullis_process()
            .args(["node", "run", "--config", &file])
            .stderr(log)
            .spawn();
        node.unwrap()
    }

    pub(crate) async fn init(&self, identity: &[&str]) {
        let endpoints = self.addresses.join(",");
        let members = (1..)
            .zip(&self.addresses)
            .map(|(node, address): (u64, _)| format!("{node}={address}"));
        let members = members.collect::<Vec<_>>().join(",");
        let init = ["cluster", "init", "--members", &members, "--endpoint", &endpoints];
        eventually("the cluster is bootstrapped", async || {
            let output = run(&[&init, identity].concat()).await;
            if output.code == Some(0) {
                Ok(())
            } else {
                Err(output.stderr)
            }
        })
        .await;
    }

    pub(crate) async fn wait_for_administrator(&self) {
        eventually("ana is an administrator", async || {
            let grants = self.run_as("person-ana", &["access", "ls"]).await;
            if grants.stdout.contains("person/ana") {
                Ok(())
            } else {
                Err(grants.stderr)
            }
        })
        .await;
    }

    /// Starts and bootstraps a cluster with ana as its administrator.
    pub(crate) async fn launch() -> Self {
        Self::launch_with_config("").await
    }

    /// Like `launch`, but with [`Timeouts::Short`].
    pub(crate) async fn launch_with_short_timeouts() -> Self {
        Self::prepare_with_short_timeouts().await.bootstrap().await
    }

    /// Like [`TestSeaport::launch`], but appends `extra_config` to each node's configuration.
    pub(crate) async fn launch_with_config(extra_config: &str) -> Self {
        let mut port = Self::prepare().await;
        port.extra_config = extra_config.to_owned();
        port.bootstrap().await
    }

    async fn bootstrap(mut self) -> Self {
        self.start(true);
        self.init(&["--identity", &self.path("person-ana.pem")]).await;
        self.wait_for_administrator().await;
        self
    }

    pub(crate) async fn issue_certificate(&self, pki: &str, kind: &str, id: &str) {
        let to = self.path(&format!("{kind}-{id}.pem"));
        run(&[
            "pki",
            "issue",
            "--dir",
            pki,
            kind,
            id,
            "--address",
            "127.0.0.1",
            "--to",
            &to,
        ])
        .await
        .ok_json();
    }

    pub(crate) fn path(&self, name: &str) -> String {
        self.folder.path().join(name).to_str().unwrap().to_owned()
    }

    /// Runs a command with the certificate in `{name}.pem`.
    pub(crate) async fn run_as(&self, name: &str, args: &[&str]) -> CommandOutput {
        let identity = self.path(&format!("{name}.pem"));
        let endpoints = self.addresses.join(",");
        run(&[args, &["--identity", &identity, "--endpoint", &endpoints]].concat()).await
    }

    /// Returns the access log, once every node has responded in time.
    pub(crate) async fn access_log(&self, reader: &str, filter: &[&str]) -> Value {
        eventually("every node lists its access log", async || {
            let output = self.run_as(reader, &[&["access", "looks"], filter].concat()).await;
            (output.code == Some(0)).then(|| output.json()).ok_or(output.stderr)
        })
        .await
    }

    pub(crate) async fn grant(&self, name: &str, role: &str, extra_args: &[&str]) -> Value {
        let args = [&["access", "grant", name, role, "--reason", "works here"], extra_args].concat();
        self.run_as("person-ana", &args).await.ok_json()
    }
}

pub(crate) async fn run(args: &[&str]) -> CommandOutput {
    portcullis(args, COMMAND_TIMEOUT).await
}

pub(crate) fn assert_denied(output: &CommandOutput, reason: &str) {
    assert!(output.code == Some(4) && output.stderr.contains(reason), "{output:?}");
}
