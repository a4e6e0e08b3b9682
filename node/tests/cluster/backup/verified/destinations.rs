//! Backups to protected buckets and to faulty mounts, and their alarms.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_test_support::Missing;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;

use super::{PERSON_NAME, Site, files_under};
use crate::archive::s3_server;
use crate::support::{BINARY_PATH, clean_env_command, eventually, portcullis_process};

const BACKUP_FAILED_ALARM: &str = "backup:node:1";
const ERASURE_BLOCKED_ALARM: &str = "backup:erasure:1";

async fn wait_for_alarm(site: &Site, name: &str, active: bool) {
    eventually(name, async || {
        let listed = site.run("alarm ls").await.json();
        let mut alarms = listed["alarms"].as_array().into_iter().flatten();
        // `returned_at_ms` is set once the alarm's cause has cleared.
        let is_active = alarms.any(|alarm| alarm["name"] == name && alarm["returned_at_ms"].is_null());
        (is_active == active).then_some(()).ok_or(listed.to_string())
    })
    .await;
}

async fn configure_bucket(endpoint: &str, method: &str, setting: &str, body: &str) {
    let keys = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"].map(|name| std::env::var(name).unwrap());
    let output = Command::new("curl")
        .args(["-fsS", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3"])
        .args(["-H", "x-amz-content-sha256:UNSIGNED-PAYLOAD"])
        .args(["-H", "content-type:text/plain"])
        .args(["-u", &keys.join(":"), "-X", method, "-d", body])
        .arg(format!("{endpoint}/readings?{setting}="))
        .output()
        .await
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn a_protected_bucket_keeps_taking_backups_and_reports_a_blocked_erasure() {
    let Some(server) = std::env::var_os("PORTCULLIS_TEST_S3") else {
        Missing::S3.skip("set PORTCULLIS_TEST_S3 and the AWS keys, as .ci/run does");
        return;
    };
    let site = Site::start(1).await;
    let (_server, port, _directory) = s3_server(Path::new(&server)).await;
    let endpoint = format!("http://127.0.0.1:{port}");
    let run = async |line: &str| {
        let mut command = portcullis_process();
        command.args(site.args(line)).env("AWS_ENDPOINT_URL", &endpoint);
        // SeaweedFS does not apply a bucket's policy to its administrator's bulk deletes.
        let output = command.env("AWS_DISABLE_BULK_DELETE", "true").output().await.unwrap();
        assert!(output.status.success(), "{output:?}");
        serde_json::from_slice::<Value>(&output.stdout).unwrap()
    };
    let policy = r#"{"Version":"2012-10-17","Statement":[
        {"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::readings/*"}]}"#;
    configure_bucket(&endpoint, "PUT", "policy", policy).await;
    let backup = "cluster backup --data-dir $DATA --to s3://readings/backups --keep-days 0";
    let first = run(backup).await;
    site.run(&format!("privacy erase {PERSON_NAME} --force --reason request"))
        .await
        .ok_json();
    // The newest 12 backups are always retained. Only the 13th tries to prune the first, which has the erased name.
    for backup_count in 2..=13 {
        site.write_access_log(1, 1..4 + backup_count);
        let report = run(backup).await;
        assert!(report["pruned"] == 0 && report["delete_error"].is_string(), "{report}");
        assert_eq!(report["erasure_blocked"], backup_count == 13, "{report}");
    }
    wait_for_alarm(&site, ERASURE_BLOCKED_ALARM, true).await;
    let id = first["id"].as_str().unwrap();
    run(&format!(
        "cluster check-backup --from s3://readings/backups --backup {id}"
    ))
    .await;

    configure_bucket(&endpoint, "DELETE", "policy", "").await;
    assert_eq!(run(backup).await["pruned"], 2);
    wait_for_alarm(&site, ERASURE_BLOCKED_ALARM, false).await;

    let versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    configure_bucket(&endpoint, "PUT", "versioning", versioning).await;
    assert_eq!(run(backup).await["versioned"], true);
    wait_for_alarm(&site, ERASURE_BLOCKED_ALARM, true).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn a_hung_mount_fails_the_backup_with_an_alarm() {
    let traced = Command::new("strace").args(["-o", "/dev/null", "true"]).status().await;
    if !traced.is_ok_and(|status| status.success()) {
        Missing::Ptrace.skip("needs strace, and the permission to trace");
        return;
    }
    let site = Site::start(1).await;
    // Every system call on the store's directory blocks.
    let mut backup = clean_env_command(Path::new("strace"))
        .args([
            "-f",
            "-qq",
            "-o",
            "/dev/null",
            "-e",
            "inject=all:delay_enter=200s",
            "-P",
        ])
        .arg(site.path("store"))
        .arg(BINARY_PATH)
        .args(site.args("cluster backup --data-dir $DATA --to $STORE"))
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(backup.stderr.take().unwrap()).lines();
    let reported = async { while !lines.next_line().await.unwrap().unwrap().contains("has not responded") {} };
    tokio::time::timeout(Duration::from_secs(150), reported).await.unwrap();
    wait_for_alarm(&site, BACKUP_FAILED_ALARM, true).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn the_packaged_units_raise_the_alarm_and_back_up_the_readings_of_one_machine() {
    let unit_setting = |unit: &str, prefix: &str| {
        let units = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/systemd");
        let text = std::fs::read_to_string(units.join(unit)).unwrap();
        text.lines()
            .find_map(|line| line.strip_prefix(prefix))
            .unwrap()
            .replace("$$", "$")
    };
    let site = Site::start(1).await;
    let on_failure = unit_setting(&unit_setting("portcullis-backup.service", "OnFailure="), "ExecStart=");
    let status = Command::new("sh")
        .args(["-c", &on_failure])
        .env("DATA_DIR", site.data_dir())
        .status()
        .await;
    assert!(status.unwrap().success());
    wait_for_alarm(&site, BACKUP_FAILED_ALARM, true).await;

    let options = unit_setting("portcullis-backup.service", "Environment=BACKUP_OPTIONS=");
    let backup = site
        .run(&format!("cluster backup --data-dir $DATA --to $STORE {options}"))
        .await;
    assert_eq!(backup.ok_json()["with_readings"], true);
    wait_for_alarm(&site, BACKUP_FAILED_ALARM, false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: backup"]
async fn an_empty_mount_point_fails_the_backup_with_an_alarm_until_it_is_marked_as_new() {
    let site = Site::start(1).await;
    let systemd_backup_command = "cluster backup --data-dir $DATA --to $STORE --without-replicated-readings";
    assert_eq!(site.run(systemd_backup_command).await.ok_json()["with_readings"], true);
    std::fs::remove_dir_all(site.store_objects_dir()).unwrap();
    let refused = site.back_up().await;
    assert!(
        refused.code == Some(1) && refused.stderr.contains("mount its disk"),
        "{refused:?}"
    );
    assert!(files_under(&site.path("store")).is_empty());
    wait_for_alarm(&site, BACKUP_FAILED_ALARM, true).await;

    std::fs::write(site.path("store/portcullis-new-store"), "").unwrap();
    site.back_up().await.ok_json();
    wait_for_alarm(&site, BACKUP_FAILED_ALARM, false).await;
    site.assert_restores_completely("$STORE").await;
}
