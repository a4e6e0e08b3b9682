//! Upgrades the stored single-node office of release 0.6.0.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::Value;
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio::sync::{Mutex, MutexGuard};

use super::{NEWEST_VERSION, released_file, unpack_release};
use crate::support::{BINARY_PATH, clean_env_command, eventually, portcullis_process};

/// The stored Raft membership contains this address, so only one office can run at a time.
const ADDRESS: &str = "127.0.0.1:23960";
static ADDRESS_LOCK: Mutex<()> = Mutex::const_new(());

/// A copy of the office. Only its node runs, so tests decide when records are submitted.
struct Office {
    node: Option<Child>,
    folder: TempDir,
    _address: MutexGuard<'static, ()>,
}

impl Office {
    /// Starts the office at cluster version 6, with the additional auditor `ana`.
    async fn open() -> Option<Self> {
        let archive = released_file("opening a stored office", "0.6.0/cluster.tar.xz")?;
        portcullis_test_support::take_cluster_slot();
        let mut office = Self {
            node: None,
            folder: tempfile::tempdir().unwrap(),
            _address: ADDRESS_LOCK.lock().await,
        };
        std::net::TcpListener::bind(ADDRESS).unwrap_or_else(|error| panic!("{ADDRESS} must be free: {error}"));
        unpack(&archive, office.folder.path()).await;
        for line in [
            "setup --dir office --renew",
            "pki issue --dir office/config/pki person ana --to office/config/ana.pem",
        ] {
            office.execute(Path::new(BINARY_PATH), line).await.unwrap();
        }
        office.start().await;
        office
            .run("root", "access grant person/ana auditor --reason test")
            .await;
        assert_eq!(office.run("root", "cluster upgrade status").await["cluster_version"], 6);
        eventually("the record in the stored inbox is decided", async || {
            let shown = office.run("ana", "inspection show TSTU0000056").await;
            (shown["inspection"]["stage"] == "observed")
                .then_some(())
                .ok_or(shown.to_string())
        })
        .await;
        Some(office)
    }

    async fn start(&mut self) {
        let mut command = portcullis_process();
        command
            .args([
                "node",
                "run",
                "--stop-with-stdin",
                "--config",
                "office/config/node.toml",
            ])
            .current_dir(self.folder.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::null());
        self.node = Some(command.spawn().unwrap());
        self.run("root", "cluster wait").await;
    }

    async fn stop(&mut self) {
        self.node.take().unwrap().kill().await.unwrap();
    }

    /// Runs `program` in the office's folder, and returns the JSON documents that it prints.
    async fn execute(&self, program: &Path, line: &str) -> Result<Vec<Value>, String> {
        let mut command = clean_env_command(program);
        let output = command
            .args(line.split(' '))
            .current_dir(self.folder.path())
            .output()
            .await
            .unwrap();
        if !output.status.success() {
            return Err(format!("{line}: {output:?}"));
        }
        let documents = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
        Ok(documents.map(Result::unwrap).collect())
    }

    async fn run(&self, identity: &str, line: &str) -> Value {
        self.execute(Path::new(BINARY_PATH), &as_identity(identity, line))
            .await
            .unwrap()
            .remove(0)
    }

    async fn finish_upgrade(&self) {
        let line = as_identity("root", "cluster upgrade finish");
        let finished = eventually("the upgrade is finished", async || {
            self.execute(Path::new(BINARY_PATH), &line).await
        })
        .await;
        assert_eq!(finished[0]["cluster_version"], NEWEST_VERSION);
    }

    async fn stages(&self) -> Vec<(Value, Value)> {
        let listed = self.run("ana", "inspection ls --limit 0").await;
        let cases = listed["inspections"].as_array().unwrap().iter();
        cases
            .map(|case| (case["number"].clone(), case["stage"].clone()))
            .collect()
    }

    async fn scan_ids(&self, container: &str) -> Vec<Value> {
        let shown = self.run("ana", &format!("scanner show {container}")).await;
        shown["scans"]
            .as_array()
            .unwrap()
            .iter()
            .map(|scan| scan["id"].clone())
            .collect()
    }

    /// Submits a device's folder with the gateway's signature, and returns the result of each record.
    async fn submit(&self, program: &Path, device: &str) -> Vec<Value> {
        let line = format!(
            "scanner submit office/devices/{device} --scanner north-{device} --config office/config/gateway.toml"
        );
        let records = self.execute(program, &as_identity("gateway", &line)).await.unwrap();
        records.iter().map(|record| record["result"].clone()).collect()
    }

    async fn assert_audit_passes(&self) {
        self.run("ana", "audit export --to new-pack --no-readings").await;
        self.run("ana", "audit verify new-pack --key key.txt").await;
    }
}

fn as_identity(identity: &str, line: &str) -> String {
    format!("{line} --endpoint {ADDRESS} --identity office/config/{identity}.pem --timeout 60s")
}

/// Unpacks the office and adjusts its paths. The port's clock resumes where it stopped, so that nothing expires.
async fn unpack(archive: &Path, folder: &Path) {
    let mut tar = Command::new("tar");
    tar.args(["--no-same-owner", "-xJf"]).arg(archive).arg("-C").arg(folder);
    assert!(tar.status().await.unwrap().success());
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis();
    for file in fs::read_dir(folder.join("office/config")).unwrap() {
        let path = file.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "toml") {
            let mut config = fs::read_to_string(&path).unwrap();
            if let Some(epoch) = config.lines().find(|line| line.starts_with("epoch_ms")) {
                config = config.replace(epoch, &format!("epoch_ms = {now_ms}"));
            }
            fs::write(
                path,
                config.replace("/srv/office", folder.join("office").to_str().unwrap()),
            )
            .unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: upgrade"]
async fn the_stored_office_of_0_6_0_upgrades_without_a_changed_stage_and_passes_its_audit() {
    let Some(mut office) = Office::open().await else {
        return;
    };
    let before = office.stages().await;
    assert!(before.len() > 10, "{before:?}");
    office.finish_upgrade().await;
    assert_eq!(office.stages().await, before);
    office.stop().await;
    office.start().await;
    assert_eq!(office.stages().await, before);
    office.assert_audit_passes().await;
    office.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: upgrade"]
async fn records_resubmitted_across_the_upgrade_are_duplicates_or_revisions() {
    /// The id that 0.6.0 gives to the row in `later/read.csv`.
    const UNKEYED_ID: &str = "8d268d3e9f0bdeccbce0d7b9a9c7e9a44a5ee369d0f8cdcacc646d5e9d6836a0";
    let Some(old) = unpack_release("a gateway of 0.6.0", "0.6.0/portcullis.xz").await else {
        return;
    };
    let Some(mut office) = Office::open().await else {
        return;
    };
    let ids_before = office.scan_ids("EXLU1000042").await;
    office.finish_upgrade().await;
    // The scale's and the portal's records have no container number. Some are joined, and some still wait.
    for (device, records) in [("camera", 3), ("portal", 3), ("scale", 5), ("xray", 3)] {
        assert_eq!(
            office.submit(&old.program, device).await,
            vec!["known"; records],
            "{device}"
        );
    }

    // Correct the plate of EXLU1000042, and add a truck that was weighed before the upgrade.
    let [table, new_row] =
        ["office/devices/camera/reads.csv", "later/read.csv"].map(|path| office.folder.path().join(path));
    let corrected = fs::read_to_string(&table).unwrap().replace("XX-T 3", "XX-T 33");
    fs::write(table, corrected + &fs::read_to_string(new_row).unwrap()).unwrap();
    assert_eq!(
        office.submit(&old.program, "camera").await,
        ["known", "known", "recorded", "recorded"]
    );
    assert_eq!(office.submit(Path::new(BINARY_PATH), "camera").await, ["known"; 4]);
    assert_eq!(office.scan_ids("EXLU1000042").await, ids_before);
    let new_ids = eventually("the weighing has joined its truck", async || {
        let ids = office.scan_ids("TSTU0000061").await;
        if ids.len() == 2 {
            Ok(ids)
        } else {
            Err(format!("{ids:?}"))
        }
    })
    .await;
    assert!(!new_ids.contains(&UNKEYED_ID.into()));
    office.assert_audit_passes().await;
    office.stop().await;
}
