//! A node that cannot start exits immediately, with an error that gives the cause, its location and a fix.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Child;

use crate::support::{CommandOutput, eventually, free_port, portcullis, portcullis_process};

/// Generous enough for a busy machine. These commands normally exit immediately.
const EXIT_TIMEOUT: Duration = Duration::from_secs(15);
const CLUSTER_ID: &str = "00112233445566778899aabbccddeeff";

/// A temporary directory for the configuration and data of a single-node cluster.
struct Fixture {
    dir: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        Self {
            dir: tempfile::tempdir().unwrap(),
        }
    }

    fn data_dir(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    /// Writes a configuration file with the given cluster ID, listen address and extra TOML, and returns its path.
    fn write_config(&self, name: &str, cluster: &str, listen: impl std::fmt::Display, extra: &str) -> PathBuf {
        let path = self.dir.path().join(name);
        let text = format!(
            "[cluster]\nid = \"{cluster}\"\nbootstrap = true\n\n[node]\nid = 1\ndata_dir = {data:?}\nlisten = \
             \"{listen}\"\n\n{extra}",
            data = self.data_dir(),
        );
        std::fs::write(&path, text).unwrap();
        path
    }
}

/// Runs a node and asserts that it exits with an error.
async fn run_failing_node(config: &Path) -> CommandOutput {
    let output = portcullis(&["node", "run", "--config", config.to_str().unwrap()], EXIT_TIMEOUT).await;
    assert!(output.code.is_some_and(|code| code != 0), "{output:?}");
    assert_eq!(output.stdout, "", "errors must not go to stdout");
    assert!(!output.stderr.contains("panicked"), "{output:?}");
    output
}

fn assert_stderr_contains(output: &CommandOutput, phrases: &[&str]) {
    for phrase in phrases {
        assert!(
            output.stderr.contains(phrase),
            "{phrase:?} is missing in:\n{}",
            output.stderr
        );
    }
}

/// Starts a node and waits until it is healthy.
async fn start_node(config: &Path, address: SocketAddr) -> Child {
    let child = portcullis_process()
        .args(["node", "run", "--stop-with-stdin", "--config"])
        .arg(config)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    eventually("the node is healthy", async || {
        let endpoint = format!("http://{address}");
        let status = portcullis(&["cluster", "status", "--endpoint", &endpoint], EXIT_TIMEOUT).await;
        if status.code == Some(0) {
            Ok(())
        } else {
            Err(status.stderr)
        }
    })
    .await;
    child
}

#[tokio::test]
async fn unknown_key_error_has_a_location_and_a_suggestion() {
    let fixture = Fixture::new();
    let config = fixture.write_config(
        "node.toml",
        CLUSTER_ID,
        free_port().unwrap(),
        "[raft]\nhartbeat_ms = 100\n",
    );
    let output = run_failing_node(&config).await;
    let line = format!("{}:11:1", config.display());
    assert_stderr_contains(&output, &[&line, "raft.hartbeat_ms", "did you mean raft.heartbeat_ms?"]);
    assert!(!fixture.data_dir().exists(), "no data directory is created");
}

#[tokio::test]
async fn missing_config_file_error_names_the_file() {
    let fixture = Fixture::new();
    let missing = fixture.dir.path().join("no-such.toml");
    let output = run_failing_node(&missing).await;
    assert_stderr_contains(
        &output,
        &[
            "cannot read the configuration file",
            missing.to_str().unwrap(),
            "No such file",
        ],
    );
}

#[tokio::test]
async fn an_address_that_is_not_loopback_is_refused() {
    let fixture = Fixture::new();
    let output = run_failing_node(&fixture.write_config("node.toml", CLUSTER_ID, "0.0.0.0:7401", "")).await;
    assert_stderr_contains(
        &output,
        &["node.listen", "0.0.0.0:7401", "only loopback addresses", "127.0.0.1"],
    );
}

#[tokio::test]
async fn port_in_use_error_names_the_address_and_the_setting() {
    let fixture = Fixture::new();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap();
    let output = run_failing_node(&fixture.write_config("node.toml", CLUSTER_ID, address, "")).await;
    assert_stderr_contains(
        &output,
        &["node.listen", &address.to_string(), "in use", "--set node.listen="],
    );
}

#[tokio::test]
async fn data_directory_is_locked_and_bound_to_its_cluster_and_node() {
    let fixture = Fixture::new();
    let address = free_port().unwrap();
    let config = fixture.write_config("node.toml", CLUSTER_ID, address, "");
    let mut first = start_node(&config, address).await;

    let second = fixture.write_config("second.toml", CLUSTER_ID, free_port().unwrap(), "");
    let folder = fixture.data_dir();
    let folder = folder.to_str().unwrap();
    let output = run_failing_node(&second).await;
    assert_stderr_contains(
        &output,
        &[
            folder,
            "in use by another process",
            "stop that process or choose another",
        ],
    );

    // The node stops when its stdin is closed.
    drop(first.stdin.take());
    let status = tokio::time::timeout(EXIT_TIMEOUT, first.wait())
        .await
        .expect("the node exits")
        .unwrap();
    assert!(status.success(), "{status}");

    let other = "ffeeddccbbaa99887766554433221100";
    let output = run_failing_node(&fixture.write_config("other.toml", other, free_port().unwrap(), "")).await;
    assert_stderr_contains(
        &output,
        &[
            folder,
            &format!("belongs to cluster {CLUSTER_ID}"),
            other,
            "correct the cluster id",
        ],
    );
    let node_2_config = fixture.write_config("two.toml", CLUSTER_ID, free_port().unwrap(), "");
    let text = std::fs::read_to_string(&node_2_config)
        .unwrap()
        .replace("\nid = 1\n", "\nid = 2\n");
    std::fs::write(&node_2_config, text).unwrap();
    let output = run_failing_node(&node_2_config).await;
    assert_stderr_contains(
        &output,
        &[
            folder,
            "belongs to node 1",
            "configured as node 2",
            "correct the node id",
        ],
    );

    // The failed starts have not damaged the data directory.
    let restarted = start_node(&config, address).await;
    drop(restarted);
}
