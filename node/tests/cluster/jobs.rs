//! A worker with its own certificate and role runs the background jobs of a three-node cluster.

use std::fs;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::security::{curl, has_program};
use crate::support::{eventually, portcullis, portcullis_process};
use crate::tls_cluster::{TestSeaport, assert_denied};

const TRAINING_TIMEOUT: Duration = Duration::from_secs(180);
const IDLE_TIMEOUT: Duration = Duration::from_secs(150);
const POLICY: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../cluster-config/policies/x-ray-only.toml"
);

async fn run_as_ana(port: &TestSeaport, line: &str) -> Value {
    port.run_as("person-ana", &Vec::from_iter(line.split(' ')))
        .await
        .ok_json()
}

/// Gets a page, or posts a form, on a node other than the worker's.
async fn console_request(port: &TestSeaport, path: &str, form: Option<&str>) -> String {
    let (identity, address) = (
        port.path("person-ana.pem"),
        format!("https://{}{path}", port.addresses[2]),
    );
    let mut args = vec!["--cert", identity.as_str(), address.as_str()];
    args.extend(form.into_iter().flat_map(|form| ["--data", form]));
    curl(port, &args).await
}

async fn post(port: &TestSeaport, path: &str, form: &str) {
    let response = console_request(port, path, Some(form)).await;
    assert_eq!(response.split(' ').nth(1), Some("303"), "{response}");
}

/// Returns the text between `start` and the closing quote of an HTML attribute.
fn attribute<'a>(page: &'a str, start: &str) -> &'a str {
    page.split_once(start)
        .and_then(|(_, rest)| rest.split('"').next())
        .unwrap_or_else(|| panic!("{start}: {page}"))
}

async fn scan_a_sample_site(port: &TestSeaport) {
    let site = port.path("site");
    portcullis(&["sample-site", "--to", &site], TRAINING_TIMEOUT)
        .await
        .ok_json();
    port.run_as("person-ana", &["policy", "activate", POLICY, "--reason", "pilot"])
        .await
        .ok_json();
    run_as_ana(port, "scanner add north --terminal T1").await;
    let files = fs::read_dir(&site).unwrap().map(|entry| entry.unwrap().file_name());
    let numbers = Vec::from_iter(files.filter_map(|file| Some(file.to_str()?.strip_suffix(".jpg")?.to_owned())));
    for number in &numbers {
        run_as_ana(
            port,
            &format!("announce --declaration {site}/{number}.xml --terminal T1"),
        )
        .await;
        let scan = port.path(&format!("{number}/{number}.jpg"));
        fs::create_dir(port.path(number)).unwrap();
        fs::copy(format!("{site}/{number}.jpg"), &scan).unwrap();
        run_as_ana(port, &format!("scanner submit {scan} --scanner north")).await;
    }
    for number in &numbers {
        eventually("the scan is assessed", async || {
            let case = run_as_ana(port, &format!("inspection show {number}")).await;
            case["inspection"]["conclusion"]
                .is_object()
                .then_some(())
                .ok_or_else(|| case.to_string())
        })
        .await;
    }
}

/// Starts a worker on node 1 that backs up to the directory `backup disk`, and lets Ana request its jobs.
async fn start_worker(port: &TestSeaport, backup_interval: &str) -> tokio::process::Child {
    port.issue_certificate(&port.path("pki"), "system", "worker").await;
    port.grant("system/worker", "worker", &[]).await;
    for role in ["analyst", "operator"] {
        port.grant("person/ana", role, &[]).await;
    }
    let mut command = portcullis_process();
    command
        .args(["worker", "--backup-interval", backup_interval])
        .kill_on_drop(true);
    for (flag, name) in [
        ("--config", "node-1.toml"),
        ("--identity", "system-worker.pem"),
        ("--backup-to", "backup disk"),
        ("--work-dir", "work"),
    ] {
        command.arg(flag).arg(port.path(name));
    }
    command.spawn().unwrap()
}

/// Waits until the worker has started no job for longer than its pause between backups. Returns the id of the last
/// good backup, which is the number of the log entry that requested it.
async fn wait_until_idle(port: &TestSeaport) -> u64 {
    let (started, mut changed_at, mut last) = (Instant::now(), Instant::now(), Value::Null);
    loop {
        let status = run_as_ana(port, "backup status").await;
        assert!(started.elapsed() < IDLE_TIMEOUT, "the worker is still busy: {status}");
        if status != last {
            (changed_at, last) = (Instant::now(), status);
        }
        let backup = &last["last_good_backup"];
        let field = |name: &str| backup[name].as_u64().unwrap_or(0);
        let pause = Duration::from_millis(4 * (field("finished_at_ms") - field("requested_at_ms")));
        if last["jobs"][0]["state"] == "succeeded" && changed_at.elapsed() > pause + Duration::from_secs(6) {
            return field("id");
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: jobs"]
async fn a_worker_backs_up_once_after_a_change_and_not_while_idle() {
    let port = TestSeaport::launch().await;
    fs::create_dir(port.path("backup disk")).unwrap();
    let _worker = start_worker(&port, "1s").await;
    let before = wait_until_idle(&port).await;
    port.grant("person/ben", "observer", &[]).await;
    // The earlier backup's three entries, and the grant.
    let changed_size = before + 4;
    let after = wait_until_idle(&port).await;
    assert!(after >= changed_size, "{before} {after}");

    let status = run_as_ana(&port, "backup status").await;
    let jobs = status["jobs"].as_array().unwrap();
    let newer = jobs
        .iter()
        .filter(|job| job["id"].as_u64() > Some(before) && job["kind"] == "backup");
    assert_eq!(newer.count(), 1, "{status}");
    let store = url::Url::from_file_path(port.path("backup disk")).unwrap();
    let listed = run_as_ana(&port, &format!("cluster list-backups --from {store}")).await;
    let newest = listed["backups"].as_array().unwrap().last().unwrap();
    assert!(newest["log_size"].as_u64() > Some(after), "{listed}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: jobs"]
async fn a_worker_backs_up_and_trains_and_only_a_person_activates() {
    if !has_program("curl").await {
        return;
    }
    let port = TestSeaport::launch().await;
    let _worker = start_worker(&port, "never").await;
    Box::pin(scan_a_sample_site(&port)).await;
    assert!(run_as_ana(&port, "scanner status").await.to_string().contains("north"));

    // The first backup is due immediately, but the backup disk is not mounted.
    eventually("the failed backup raises an alarm", async || {
        let alarms = run_as_ana(&port, "alarm ls").await.to_string();
        alarms.contains("backup:failed").then_some(()).ok_or(alarms)
    })
    .await;
    assert!(
        console_request(&port, "/equipment", None)
            .await
            .contains("mount its disk")
    );
    fs::create_dir(port.path("backup disk")).unwrap();
    assert_eq!(run_as_ana(&port, "backup").await["state"], "succeeded");
    eventually("the backup is tested", async || {
        let status = run_as_ana(&port, "backup status").await;
        status["last_good_test_restore"]
            .is_object()
            .then_some(())
            .ok_or_else(|| status.to_string())
    })
    .await;

    post(&port, "/policies/training", "request=train&hold_rate=20&quick=1").await;
    let started = Instant::now();
    let page = loop {
        let page = console_request(&port, "/policies/training", None).await;
        if page.contains("Read the report") {
            break page;
        }
        assert!(
            !page.contains(">Failed<") && started.elapsed() < TRAINING_TIMEOUT,
            "{page}"
        );
        tokio::time::sleep(Duration::from_secs(1)).await;
    };
    let (job, digest) = (attribute(&page, "data-job=\""), attribute(&page, "#policy-"));
    let report = console_request(&port, &format!("/policies/training/{job}/report"), None).await;
    assert!(report.contains("content-security-policy: sandbox;") && report.contains(&format!("trained-{job}")));

    let activate = ["policy", "activate", POLICY, "--reason", "unattended"];
    assert_denied(&port.run_as("system-worker", &activate).await, "NOT_PERMITTED");
    let settings = "/policies/second-readings";
    let form = console_request(&port, settings, None).await;
    let active = attribute(&form, "name=\"policy\" value=\"");
    post(
        &port,
        settings,
        &format!("request=raise&policy={active}&share=50&reason=audit"),
    )
    .await;
    let rollout = console_request(&port, "/rollout", None).await;
    assert!(rollout.contains("second readings from 50 % to 5 %"), "{rollout}");
    assert!(rollout.contains("Hold rate and training"), "{rollout}");
    for action in ["shadow", "activate"] {
        post(
            &port,
            "/rollout",
            &format!("request={action}&do={action}&policy={digest}&reason=trained"),
        )
        .await;
        let form = console_request(&port, settings, None).await;
        assert_eq!(form.contains("ends the trial run"), action == "shadow", "{form}");
    }
    // This form is refused unless it names the active policy.
    post(
        &port,
        settings,
        &format!("request=share&policy={digest}&share=25&reason=audit"),
    )
    .await;
    assert_eq!(
        attribute(&console_request(&port, settings, None).await, "name=\"share\" value=\""),
        "25"
    );
}
