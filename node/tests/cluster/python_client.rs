//! Tests the example Python client and device, which rely only on gRPC server reflection.

use std::ffi::OsString;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{LaneId, NodeId, TerminalId};
use portcullis_domain::lane::LaneSpec;
use portcullis_proto::v1 as pb;
use portcullis_test_support::Missing;
use serde_json::Value;
use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, Command};
use tokio::time::timeout;

use crate::support::{Cluster, Demo, announce_request, sensor_spec, signing_key_hex};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn the_python_script_announces_a_container_and_follows_it_to_its_conclusion() {
    let Some(python) = python_with_modules("grpc, grpc_reflection").await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(
        dir.path(),
        &[
            "--lanes",
            "1",
            "--containers",
            "1",
            "--sensors",
            "basic",
            "--speed",
            "100",
        ],
    )
    .await;
    let endpoint = demo.endpoints[1].trim_start_matches("http://").to_owned();
    let arguments = ["--endpoint", &endpoint, "--container", "CSQU3054383", "--timeout", "50"];
    let lines = Script::start(&python, "client.py", &arguments).finish().await;
    assert_eq!(lines[0]["announced"], "CSQU3054383");
    let kinds: Vec<&str> = lines[1..].iter().map(|line| line["kind"].as_str().unwrap()).collect();
    assert_eq!(
        (kinds.first(), kinds.last()),
        (Some(&"announced"), Some(&"concluded")),
        "{kinds:?}"
    );
    let entries: Vec<u64> = lines[1..].iter().map(|line| line["entry"].as_u64().unwrap()).collect();
    assert!(entries.is_sorted_by(|a, b| a < b), "{entries:?}");
    let (exit_status, _) = demo.interrupt().await;
    assert!(exit_status.success());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn python_device_completes_a_pass_across_a_lane_failover() {
    let Some(python) = python_with_modules("grpc, grpc_reflection, grpc_status, cryptography").await else {
        return;
    };
    let lane = LaneSpec {
        id: LaneId(1),
        terminal: TerminalId::new("T1").unwrap(),
        devices: vec![sensor_spec(1, Modality::Radiation)],
        nodes: vec![NodeId(2), NodeId(3)],
        usual_pass_s: 90,
        scheduled: false,
    };
    let mut cluster = Cluster::start_with_short_timeouts(3, vec![lane]).await;
    let request = announce_request("req-1", "CSQU3054383", "T1");
    let inspection = cluster.announce(&request).await.inspection;

    let dir = tempfile::tempdir().unwrap();
    let key = dir.path().join("radiation.key");
    std::fs::write(&key, signing_key_hex("lane-1-radiation")).unwrap();
    let address = |node| cluster.nodes[&node].address.to_string();
    let (first_address, failover_address) = (address(2), address(3));
    let arguments = [
        "--endpoint",
        &first_address,
        "--lane",
        "1",
        "--device",
        "lane-1-radiation",
        "--key",
        key.to_str().unwrap(),
        "--container",
        "CSQU3054383",
        "--timeout",
        "50",
    ];
    let mut device = Script::start(&python, "device.py", &arguments);
    // Each line holds seconds, gamma counts and neutron counts. An empty line starts the pass.
    let (background, half_a_pass) = ("0.5 400 1\n".repeat(20), "0.2 150 0\n0.2 147 0\n0.2 153 0\n".repeat(5));
    device.write_stdin(&format!("{background}\n{half_a_pass}")).await;
    cluster.wait_for_stage(1, inspection, pb::Stage::InPass).await;
    cluster.node(2).kill().await;
    device.write_stdin(&half_a_pass).await;

    let output = device.finish().await;
    let attached: Vec<&str> = output.iter().filter_map(|line| line["attached"].as_str()).collect();
    assert_eq!(
        attached,
        [&first_address, &failover_address],
        "the device follows its lane"
    );
    let barrier_order = output.last().unwrap();
    assert_eq!(
        (&barrier_order["inspection"], &barrier_order["samples"]),
        (&inspection.into(), &30.into())
    );

    let case = cluster.inspection(1, inspection).await.inspection.unwrap();
    let tier = case.conclusion.as_ref().expect("the case is concluded").tier();
    assert_eq!(barrier_order["barrier"] == "open", tier == pb::Tier::Release);
    let mut evidence = case.evidence.iter();
    let radiation = evidence.find(|evidence| evidence.modality() == pb::Modality::Radiation);
    let findings = &radiation.expect("radiation evidence exists").findings;
    assert!(findings.is_empty(), "unexpected findings: {findings:?}");
}

/// Returns a Python interpreter that can import `modules`. Otherwise reports a skip and returns `None`.
pub(super) async fn python_with_modules(modules: &str) -> Option<OsString> {
    let python = std::env::var_os("PORTCULLIS_TEST_PYTHON").unwrap_or_else(|| "python3".into());
    let imports = Command::new(&python)
        .args(["-c", &format!("import {modules}")])
        .stderr(Stdio::null())
        .status();
    if imports.await.is_ok_and(|status| status.success()) {
        return Some(python);
    }
    Missing::Python.skip(format_args!(
        "cannot import {modules}; set PORTCULLIS_TEST_PYTHON to an interpreter with the packages in .ci/run"
    ));
    None
}

/// A running Python script from `docs`.
pub(super) struct Script(Child);

impl Script {
    pub(super) fn start(python: &OsString, name: &str, arguments: &[&str]) -> Self {
        let child = Command::new(python)
            .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs").join(name))
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn();
        Self(child.unwrap())
    }

    pub(super) async fn write_stdin(&mut self, lines: &str) {
        self.0
            .stdin
            .as_mut()
            .unwrap()
            .write_all(lines.as_bytes())
            .await
            .unwrap();
    }

    /// Closes stdin, waits for a successful exit, and returns the JSON lines that the script printed.
    pub(super) async fn finish(self) -> Vec<Value> {
        let output = timeout(Duration::from_secs(60), self.0.wait_with_output())
            .await
            .expect("the script ends")
            .unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let stdout = String::from_utf8(output.stdout).unwrap();
        stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }
}
