//! Tests `portcullis device check` with correct and faulty drivers.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_client::channel;
use portcullis_domain::id::SampleNo;
use portcullis_domain::message::{FromDevice, ToDevice};
use portcullis_domain::reading::{Candidate, ReadingContent, Recognition};
use serde_json::Value;
use tokio::process::{Child, Command};
use tokio::time::timeout;

use super::python_client::{Script, interpreter};
use crate::support::{Attached, PROGRAM, device, free_port};

/// A running `device check` process.
struct Check {
    child: Child,
    address: String,
}

impl Check {
    fn start(arguments: &[&str]) -> Self {
        let address = free_port().unwrap();
        let child = Command::new(PROGRAM)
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
    async fn end(self) -> (Value, Option<i32>) {
        let output = timeout(Duration::from_secs(60), self.child.wait_with_output())
            .await
            .expect("the check timed out")
            .unwrap();
        let found = serde_json::from_slice(&output.stdout);
        let found = found.unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&output.stderr)));
        (found, output.status.code())
    }
}

fn results(found: &Value, result: &str) -> Vec<String> {
    let checks = found["checks"].as_array().unwrap().iter();
    let with = checks.filter(|check| check["result"] == result);
    with.map(|check| format!("{}: {}", check["check"], check["found"]))
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn a_driver_is_told_its_mistakes_in_words_and_one_without_any_passes() {
    let key = hex::encode(device("camera-1", portcullis_domain::lane::DeviceKind::Controller).public_key);
    for (confidence_permille, passes) in [(970, true), (97, false)] {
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
        let check = Check::start(&arguments);
        let mut camera = Attached::attach(&channel(&check.address), 1, "camera-1", 5).await;
        // The driver does not report the container's arrival, so the check does.
        let (equipment, pass) = camera
            .expect("start", |message| match message {
                ToDevice::Start {
                    inspection,
                    pass,
                    equipment,
                    ..
                } => Some((equipment, (inspection, pass))),
                _ => None,
            })
            .await;
        let candidates = vec![Candidate {
            text: equipment.to_string(),
            confidence_permille,
        }];
        let read = ReadingContent::Recognition(Recognition { candidates, seal: None });
        let reading = camera.reading(read, Some((pass, &equipment)), SampleNo(1));
        camera.say(FromDevice::Reading(reading)).await;
        let (inspection, pass) = pass;
        camera.say(FromDevice::PassEnded { inspection, pass }).await;
        let (found, code) = check.end().await;
        assert_eq!(found["passed"], passes, "{found:#}");
        assert_eq!(code, Some(if passes { 0 } else { 12 }));
        let wrong = results(&found, "wrong");
        let named = wrong.iter().any(|found| found.contains("per cent"));
        assert_eq!((wrong.is_empty(), named), (passes, !passes), "{wrong:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn the_python_device_passes_the_check() {
    let Some(python) = interpreter("grpc, grpc_reflection, grpc_status, cryptography").await else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let check = Check::start(&["--modality", "radiation", "--dir", dir.path().to_str().unwrap()]);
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
    listens(&check.address).await;
    let mut driver = Script::start(&python, "device.py", &arguments);
    driver.hear(&lines(dir.path())).await;
    driver.end().await;
    let (found, code) = check.end().await;
    assert_eq!(results(&found, "wrong"), [""; 0], "{found:#}");
    assert_eq!(code, Some(0));
}

fn lines(dir: &Path) -> String {
    std::fs::read_to_string(dir.join("phantom.txt")).unwrap()
}

async fn listens(address: &str) {
    crate::support::eventually("the check listens", async || {
        tokio::net::TcpStream::connect(address)
            .await
            .map_err(|error| error.to_string())
    })
    .await;
}
