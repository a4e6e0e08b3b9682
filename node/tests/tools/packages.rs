//! Tests the container image and Compose file in `deploy`: three nodes under load, with a crash, a network partition
//! and an upgrade.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use portcullis_test_support::{Missing, take_all_cluster_slots};
use rustix::process::getuid;
use tokio::process::Command;

use crate::support::{BINARY_PATH, eventually};

fn deploy_path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy").join(file)
}

/// Runs a command and returns its stdout. On failure, the error includes both stdout and stderr.
async fn run(command: &mut Command) -> Result<String, String> {
    let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await;
    let output = output.map_err(|error| format!("{command:?}: {error}"))?;
    let stdout = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    match output.status.success() {
        true => Ok(stdout),
        false => Err(format!(
            "{command:?}: {stdout} {}",
            String::from_utf8_lossy(&output.stderr)
        )),
    }
}

/// A cluster started from `deploy/compose`.
#[derive(Clone)]
struct ComposeCluster {
    compose: &'static [&'static str],
    project: String,
    image: String,
}

impl ComposeCluster {
    async fn new(project: String, image: String) -> Self {
        let has_standalone_compose = run(Command::new("docker-compose").arg("version")).await.is_ok();
        Self {
            compose: if has_standalone_compose {
                &["docker-compose"]
            } else {
                &["docker", "compose"]
            },
            project,
            image,
        }
    }

    fn command(&self, line: &str) -> std::process::Command {
        let mut command = std::process::Command::new(self.compose[0]);
        command.args(&self.compose[1..]);
        command
            .args(["--project-name", &self.project, "--file"])
            .arg(deploy_path("compose/compose.yaml"));
        // Port 0 selects a free port.
        command.env("PORTCULLIS_IMAGE", &self.image).env("PORTCULLIS_PORT", "0");
        command.args(line.split(' '));
        command
    }

    async fn compose(&self, line: &str) -> Result<String, String> {
        run(&mut Command::from(self.command(line))).await
    }

    /// Runs a CLI command in a separate container on the nodes' network.
    async fn run_cli(&self, line: &str) -> Result<String, String> {
        let (network, volume) = (
            format!("{}_default", self.project),
            format!("{}_certificates:/certificates:ro", self.project),
        );
        let mut command = Command::new("docker");
        command.args(["run", "--rm", "--network", &network, "--volume", &volume]);
        command.args(["--env", "PORTCULLIS_IDENTITY=/certificates/person-admin.pem"]);
        command.args([
            "--env",
            "PORTCULLIS_ENDPOINT=node-1:7401,node-2:7401,node-3:7401",
            &self.image,
        ]);
        run(command.args(line.split(' '))).await
    }

    async fn wait_until_healthy(&self) {
        eventually("the cluster in containers is healthy", async || {
            self.run_cli("cluster status").await
        })
        .await;
    }
}

/// Removes the cluster and its images on drop, even if the test panics.
struct CleanupGuard {
    cluster: ComposeCluster,
    images: [String; 2],
}

impl Drop for CleanupGuard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let _ = self.cluster.command("logs --tail 20").status();
        }
        let _ = self.cluster.command("down --volumes --timeout 5").output();
        let _ = std::process::Command::new("docker")
            .arg("rmi")
            .args(&self.images)
            .output();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: deployment"]
async fn compose_cluster_survives_crash_partition_upgrade_and_drill() {
    if !getuid().is_root() {
        Missing::Root.skip("the cluster in containers needs root");
        return;
    }
    if let Err(error) = run(Command::new("docker").arg("ps")).await {
        Missing::Docker.skip(error);
        return;
    }
    // The nodes use the election timeouts from `deploy/compose`, which would expire if other tests shared the CPU.
    take_all_cluster_slots();
    let project = format!("portcullis-test-{}", std::process::id());
    let images = [format!("{project}:first"), format!("{project}:second")];
    run(Command::new(deploy_path("container/build")).args([BINARY_PATH, &images[0]]))
        .await
        .unwrap();
    run(Command::new("docker").arg("tag").args(&images)).await.unwrap();
    let mut cluster = ComposeCluster::new(project, images[0].clone()).await;
    let _cleanup = CleanupGuard {
        cluster: cluster.clone(),
        images: images.clone(),
    };
    cluster.compose("up --detach").await.unwrap();
    cluster.wait_until_healthy().await;
    eventually("the operator role is granted", async || {
        cluster
            .run_cli("access grant person/admin operator --reason test")
            .await
    })
    .await;

    let (stop, announced) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
    let load = tokio::spawn({
        let (stop, announced) = (Arc::clone(&stop), Arc::clone(&announced));
        let cluster = cluster.clone();
        async move {
            while !stop.load(Ordering::Relaxed) {
                let number = announced.load(Ordering::Relaxed);
                let announce =
                    format!("announce --equipment C{number} --goods tea --terminal T1 --request-id load-{number}");
                cluster.run_cli(&announce).await.unwrap();
                announced.fetch_add(1, Ordering::Relaxed);
            }
        }
    });
    let wait_for_writes = async |count| {
        let target = announced.load(Ordering::Relaxed) + count;
        eventually("containers are announced", async || {
            match announced.load(Ordering::Relaxed) >= target {
                true => Ok(()),
                false => Err(format!("{announced:?}")),
            }
        })
        .await;
    };
    wait_for_writes(2).await;

    cluster.compose("kill node-2").await.unwrap();
    wait_for_writes(3).await;
    cluster.compose("start node-2").await.unwrap();
    cluster.wait_until_healthy().await;

    let (network, container) = (
        format!("{}_default", cluster.project),
        cluster.compose("ps --quiet node-3").await.unwrap(),
    );
    run(Command::new("docker").args(["network", "disconnect", &network, &container]))
        .await
        .unwrap();
    wait_for_writes(3).await;
    run(Command::new("docker").args(["network", "connect", "--alias", "node-3", &network, &container]))
        .await
        .unwrap();
    cluster.wait_until_healthy().await;

    cluster.image.clone_from(&images[1]);
    for node in 1..=3 {
        cluster
            .compose(&format!("up --detach --no-deps node-{node}"))
            .await
            .unwrap();
        cluster.wait_until_healthy().await;
        wait_for_writes(1).await;
    }
    stop.store(true, Ordering::Relaxed);
    load.await.unwrap();
    // In a container the node is PID 1, which a signal from inside the container cannot kill. The drill must still
    // work.
    eventually("a drill may begin", async || {
        cluster.run_cli("drill plan leader-lost").await
    })
    .await;
    cluster.compose("run --rm node-1 drill run leader-lost").await.unwrap();
    let head: serde_json::Value = serde_json::from_str(&cluster.run_cli("log head -o json").await.unwrap()).unwrap();
    assert!(
        head["size"].as_u64().unwrap() >= announced.load(Ordering::Relaxed),
        "{head}"
    );
}
