//! Tests `portcullis device check` with correct and faulty drivers.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_client::channel;
use portcullis_domain::id::SampleNo;
use portcullis_domain::message::{FromDevice, ToDevice};
use portcullis_domain::reading::{OcrCandidate, ReadingContent, Recognition};
use serde_json::Value;
use tokio::process::{Child, Command};
use tokio::time::timeout;

use super::python_client::{Script, python_with_modules};
use crate::support::{BINARY_PATH, TestDevice, device_spec, free_port};

/// A running `device check` process.
struct CheckProcess {
    child: Child,
    address: String,
}

impl CheckProcess {
    fn start(arguments: &[&str]) -> Self {
        let address = free_port().unwrap();
        let child = Command::new(BINARY_PATH)
            .args(["device", "check", "-o", "json", "--port", &address.port().to_string()])
            .args(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn();
        Self {
            child: child.unwrap(),
            address: address.to_string(),
        }
    }

    /// Waits for the process to exit, and returns its JSON report and exit code.
    async fn finish(self) -> (Value, Option<i32>) {
        let output = timeout(Duration::from_secs(60), self.child.wait_with_output())
            .await
            .expect("the check timed out")
            .unwrap();
        let report = serde_json::from_slice(&output.stdout);
        let report = report.unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&output.stderr)));
        (report, output.status.code())
    }
}

fn checks_with_result(report: &Value, result: &str) -> Vec<String> {
    let checks = report["checks"].as_array().unwrap().iter();
    let matching = checks.filter(|check| check["result"] == result);
    matching
        .map(|check| format!("{}: {}", check["check"], check["found"]))
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn correct_driver_passes_and_wrong_unit_is_reported() {
    let key = hex::encode(device_spec("camera-1", portcullis_domain::lane::DeviceKind::Controller).public_key);
    for (confidence_permille, should_pass) in [(970, true), (97, false)] {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().to_str().unwrap();
        let arguments = [
            "--modality",
            "ocr",
            "--device",
            "camera-1",
            "--public-key",
            &key,
            "--dir",
            folder,
        ];
        let check = CheckProcess::start(&arguments);
        let mut camera = TestDevice::attach(&channel(&check.address), 1, "camera-1", 5).await;
        // This driver does not report the container's arrival, so `device check` reports it and thereby starts the
        // pass.
        let (equipment, pass) = camera
            .expect_message("start", |message| match message {
                ToDevice::Start {
                    inspection,
                    pass,
                    equipment,
                    ..
                } => Some((equipment, (inspection, pass))),
                _ => None,
            })
            .await;
        let candidates = vec![OcrCandidate {
            text: equipment.to_string(),
            confidence_permille,
        }];
        let content = ReadingContent::Recognition(Recognition { candidates, seal: None });
        let reading = camera.signed_reading(content, Some((pass, &equipment)), SampleNo(1));
        camera.send(FromDevice::Reading(reading)).await;
        let (inspection, pass) = pass;
        camera.send(FromDevice::PassEnded { inspection, pass }).await;
        let (output, code) = check.finish().await;
        assert_eq!(output["passed"], should_pass, "{output:#}");
        assert_eq!(code, Some(if should_pass { 0 } else { 12 }));
        let failures = checks_with_result(&output, "wrong");
        let mentions_unit = failures.iter().any(|failure| failure.contains("per cent"));
        assert_eq!(
            (failures.is_empty(), mentions_unit),
            (should_pass, !should_pass),
            "{failures:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn the_python_device_passes_the_check() {
    let Some(python) = python_with_modules("grpc, grpc_reflection, grpc_status, cryptography").await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let check = CheckProcess::start(&["--modality", "radiation", "--dir", dir.path().to_str().unwrap()]);
    let key = dir.path().join("device.key");
    let arguments = [
        "--endpoint",
        &check.address,
        "--lane",
        "1",
        "--device",
        "device-1",
        "--key",
        key.to_str().unwrap(),
        "--container",
        "MSKU1234565",
        "--timeout",
        "50",
    ];
    wait_until_listening(&check.address).await;
    let mut driver = Script::start(&python, "device.py", &arguments);
    driver.write_stdin(&phantom_text(dir.path())).await;
    driver.finish().await;
    let (report, code) = check.finish().await;
    assert_eq!(checks_with_result(&report, "wrong"), [""; 0], "{report:#}");
    assert_eq!(code, Some(0));
}

/// Reads the description of the phantom, the test object with known properties that the driver must measure.
fn phantom_text(dir: &Path) -> String {
    std::fs::read_to_string(dir.join("phantom.txt")).unwrap()
}

async fn wait_until_listening(address: &str) {
    crate::support::eventually("the check listens", async || {
        tokio::net::TcpStream::connect(address)
            .await
            .map_err(|error| error.to_string())
    })
    .await;
}
