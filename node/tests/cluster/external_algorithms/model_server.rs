//! Runs the model server from `actors/network`. Its neural network is trained once and shared by all tests.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_test_support::Missing;
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::OnceCell;

use super::path_str;
use crate::support::{BINARY_PATH, portcullis};

pub(super) const TRAINING_TIMEOUT: Duration = Duration::from_secs(900);

static MODEL: OnceCell<Vec<u8>> = OnceCell::const_new();

pub(super) struct ModelServer {
    process: Child,
    pub(super) url: String,
}

/// Generates the training data directory if it does not exist yet, and returns its path.
pub(super) async fn sample_site(dir: &Path) -> String {
    let site = dir.join("site");
    if !site.exists() {
        portcullis(
            &["sample-site", "--to", path_str(&site), "--containers", "24"],
            TRAINING_TIMEOUT,
        )
        .await
        .ok_json();
    }
    path_str(&site).to_owned()
}

fn network_command(arguments: &[&str]) -> Command {
    let mut command = Command::new(std::env::var_os("PORTCULLIS_TEST_PYTHON").unwrap_or_else(|| "python3".into()));
    command
        .args(["-m", "portcullis_network"])
        .args(arguments)
        .arg("--threads=1")
        .kill_on_drop(true);
    command
}

impl ModelServer {
    /// Serves the model `cargo:1`. Returns `None` if the Python package is not installed.
    pub(super) async fn start(dir: &Path, options: &[&str]) -> Option<Self> {
        if !network_command(&["--help"])
            .output()
            .await
            .is_ok_and(|output| output.status.success())
        {
            Missing::Python.skip("set PORTCULLIS_TEST_PYTHON to an interpreter with actors/network[train]");
            return None;
        }
        let file = dir.join("cargo.onnx");
        let model = MODEL.get_or_init(|| async {
            let mut train = network_command(&["train", "--steps=50", "--model-version=1", "--portcullis", BINARY_PATH]);
            train.args(["--from", &sample_site(dir).await, "--to", path_str(&file)]);
            let output = tokio::time::timeout(TRAINING_TIMEOUT, train.output())
                .await
                .unwrap()
                .unwrap();
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            std::fs::read(&file).unwrap()
        });
        std::fs::write(&file, model.await).unwrap();
        let mut serve = network_command(&["serve", path_str(&file), "--listen=127.0.0.1:0"]);
        let mut process = serve.args(options).stdout(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(process.stdout.take().unwrap()).lines().next_line().await;
        let line = line.unwrap().expect("the model server starts");
        let url = line.rsplit(' ').next().unwrap().to_owned();
        Some(Self { process, url })
    }

    pub(super) fn signal(&self, signal: Signal) {
        let pid = i32::try_from(self.process.id().unwrap()).unwrap();
        kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
    }
}
