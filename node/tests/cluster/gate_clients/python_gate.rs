//! Runs `docs/gate.py` from stubs of `terminal.proto` alone.

use std::ffi::OsString;
use std::fs::{self, File};
use std::process::Stdio;

use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

use super::ROOT;
use crate::support::{DEADLINE, eventually};
use crate::tls_cluster::TestSeaport;

pub(super) struct PythonGate {
    process: Child,
    decisions: Lines<BufReader<ChildStdout>>,
    log: String,
}

impl PythonGate {
    /// Starts the gate of terminal T1. It first connects to node 1.
    pub(super) async fn start(python: &OsString, port: &TestSeaport) -> Self {
        let (folder, log) = (port.path(""), port.path("gate.log"));
        install(python, &folder).await;
        let mut process = Command::new(python)
            .args(["gate.py", "--terminal", "T1", "--identity", "system-tos-1.pem"])
            .args(&port.addresses)
            .current_dir(folder)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(&log).unwrap())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let decisions = BufReader::new(process.stdout.take().unwrap()).lines();
        Self {
            process,
            decisions,
            log,
        }
    }

    pub(super) async fn wait_for(&mut self, container: &str, expected: &str) {
        eventually(expected, async || {
            let stdin = self.process.stdin.as_mut().unwrap();
            stdin.write_all(format!("{container}\n").as_bytes()).await.unwrap();
            let decision = timeout(DEADLINE, self.decisions.next_line()).await.unwrap().unwrap();
            let decision = decision.unwrap_or_else(|| panic!("the gate ended: {}", self.log()));
            (decision == expected)
                .then_some(())
                .ok_or(format!("{decision}\n{}", self.log()))
        })
        .await;
    }

    pub(super) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }
}

/// Copies the gate and its contract into `folder`, and generates the stubs with the command in the gate's help.
pub(super) async fn install(python: &OsString, folder: &str) {
    let script = fs::read_to_string(format!("{ROOT}/docs/gate.py")).unwrap();
    fs::write(format!("{folder}/gate.py"), &script).unwrap();
    fs::copy(
        format!("{ROOT}/proto/portcullis/v1/terminal.proto"),
        format!("{folder}/terminal.proto"),
    )
    .unwrap();
    let line = script.lines().find(|line| line.contains("grpc_tools.protoc")).unwrap();
    let output = Command::new(python)
        .args(line.split_whitespace().skip(1))
        .current_dir(folder)
        .output()
        .await
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}
