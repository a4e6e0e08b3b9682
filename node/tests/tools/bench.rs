//! Smoke tests for `portcullis bench` at small sizes: each benchmark terminates, reports the expected fields, passes
//! its own checks, and cleans up.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_test_support::{Missing, take_all_cluster_slots};
use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::support::{Timeouts, eventually, portcullis, portcullis_process};

/// Long enough for any of these benchmarks on a busy machine.
const BENCH_TIMEOUT: Duration = Duration::from_secs(150);
const ETCD: &str = "/usr/bin/etcd";

/// Runs `bench` with a private `TMPDIR`, asserts that it leaves no files there, and returns its report.
async fn bench(arguments: &[&str]) -> Value {
    let dir = tempfile::tempdir().unwrap();
    let mut command = portcullis_process();
    command
        .arg("bench")
        .args(arguments)
        .args(["-o", "json"])
        .env("TMPDIR", dir.path());
    let settings = match arguments[0] {
        // These benchmarks start at most one node, so election timeouts do not matter.
        "audit" | "schedule" | "visits" => &[],
        // This cluster has a single voter.
        "standby" => &[],
        "failover" => Timeouts::Short.settings(),
        _ => Timeouts::Long.settings(),
    };
    for (key, ms) in settings {
        command.args(["--set", &format!("{key}={ms}")]);
    }
    let output = tokio::time::timeout(BENCH_TIMEOUT, command.output())
        .await
        .expect("the benchmark finishes in time")
        .unwrap();
    assert!(
        output.status.success(),
        "{arguments:?}: {}\n{}\n{}",
        output.status,
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
    let leftovers: Vec<_> = std::fs::read_dir(dir.path())
        .unwrap()
        .flatten()
        .map(|entry| entry.path())
        .collect();
    assert!(leftovers.is_empty(), "{leftovers:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn number_field(row: &Value, key: &str) -> f64 {
    row[key]
        .as_f64()
        .unwrap_or_else(|| panic!("{key} is not a number in {row}"))
}

/// Asserts that a result row has the given parameters, no failures, and consistent latency percentiles.
fn assert_valid_row(row: &Value, system: &str, mode: &str, clients: u64, batch: u64) {
    assert_eq!(
        (
            &row["system"],
            &row["mode"],
            &row["clients"],
            &row["batch"],
            &row["failed"]
        ),
        (&system.into(), &mode.into(), &clients.into(), &batch.into(), &0.into()),
        "{row}"
    );
    assert!(number_field(row, "ops_per_s") > 0.0, "{row}");
    let (p50, p99, max) = (
        number_field(row, "p50_us"),
        number_field(row, "p99_us"),
        number_field(row, "max_us"),
    );
    assert!(0.0 < p50 && p50 <= p99 && p99 <= max, "{row}");
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn instructions_bench_compares_delivery_with_acknowledgement() {
    let report = bench(&["instructions", "--clients", "6", "--seconds", "3", "--rounds", "1"]).await;
    let (acknowledged, delivered) = (&report["rows"][0], &report["rows"][1]);
    assert_valid_row(acknowledged, "portcullis", "acknowledged", 1, 1);
    assert_valid_row(delivered, "portcullis", "delivered", 6, 1);
    let ratio = number_field(delivered, "p99_us") / number_field(acknowledged, "p99_us");
    assert!(
        (number_field(&report["ratios"][0], "p99") - ratio).abs() < 0.001,
        "{report}"
    );
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn commit_bench_reports_each_client_count_and_the_machine() {
    let report = bench(&[
        "commit",
        "--clients",
        "1,4",
        "--seconds",
        "1",
        "--rounds",
        "2",
        "--warm-up",
        "100ms",
    ])
    .await;
    let rows = report["rows"].as_array().unwrap();
    assert_eq!(rows.len(), 2, "{report}");
    assert_valid_row(&rows[0], "portcullis", "commit", 1, 1);
    assert_valid_row(&rows[1], "portcullis", "commit", 4, 1);
    assert!(number_field(&rows[0], "server_cpu_us") > 0.0, "{report}");
    assert_eq!(report["ratios"], Value::Array(Vec::new()), "no baseline was requested");
    let machine = &report["machine"];
    for key in ["cpu", "kernel", "file_system", "directory", "program", "rustc"] {
        assert!(!machine[key].as_str().unwrap().is_empty(), "{key}: {machine}");
    }
    for key in ["cores", "memory_mb", "fdatasync_p50_us", "fdatasync_p99_us"] {
        assert!(number_field(machine, key) > 0.0, "{key}: {machine}");
    }
}

#[tokio::test]
#[ignore = "slow: consensus"]
async fn a_standby_catches_up_over_a_slow_link_without_repeated_transfers() {
    let report = bench(&["standby", "--containers", "600", "--scans", "2"]).await;
    let result = &report["results"][0];
    assert_eq!(result["limited"]["caught_up"], true, "{result}");
    assert!(
        number_field(&result["limited"], "bytes_sent") > 2e6,
        "the scans bypassed the link: {result}"
    );
    assert!(number_field(result, "ratio") < 1.5, "{result}");
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn commit_bench_respects_the_target_rate() {
    let report = bench(&[
        "commit",
        "--clients",
        "8",
        "--rate",
        "40",
        "--seconds",
        "3",
        "--rounds",
        "1",
    ])
    .await;
    let row = &report["rows"][0];
    assert_valid_row(row, "portcullis", "commit", 8, 1);
    let rate = number_field(row, "ops_per_s");
    assert!((20.0..=45.0).contains(&rate), "{row}");
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn stream_bench_counts_the_cpu_time_of_the_binary_that_it_was_given() {
    // A script stands for another release, and records that the nodes were started through it.
    let dir = tempfile::tempdir().unwrap();
    let (script, starts) = (dir.path().join("other-release"), dir.path().join("starts"));
    let binary = env!("CARGO_BIN_EXE_portcullis");
    let text = format!("#!/bin/sh\necho >> '{}'\nexec '{binary}' \"$@\"\n", starts.display());
    std::fs::write(&script, text).unwrap();
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).unwrap();
    let line = "stream --window 4 --batch 16 --parties --seconds 3 --rounds 1 --warm-up 100ms --program";
    let report = bench(&Vec::from_iter(line.split(' ').chain(script.to_str()))).await;
    let row = &report["rows"][0];
    assert_valid_row(row, "portcullis", "stream", 4, 16);
    assert!(
        number_field(row, "server_cpu_us") > 0.0 && row["catch_up_s"].is_number(),
        "{row}"
    );
    assert_eq!(std::fs::read_to_string(starts).unwrap().lines().count(), 3);
    assert_eq!(report["machine"]["nodes_program"].as_str(), script.to_str());
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn killing_the_leader_loses_no_acknowledged_write() {
    let report = bench(&["failover", "--kills", "2", "--writers", "4"]).await;
    let row = &report["rows"][0];
    assert_eq!(
        (&row["rounds"], &row["acked_lost"], &row["failed"]),
        (&2.into(), &0.into(), &0.into()),
        "{row}"
    );
    assert_eq!(
        (&row["applied_twice"], &row["replicas_agree"]),
        (&0.into(), &true.into()),
        "{row}"
    );
    assert!(number_field(row, "acked") >= 40.0, "{row}");
    let (p50, p99, max) = (
        number_field(row, "p50_ms"),
        number_field(row, "p99_ms"),
        number_field(row, "max_ms"),
    );
    assert!(0.0 < p50 && p50 <= p99 && p99 <= max, "{row}");
    assert!(number_field(row, "disk_max_ms") > 0.0, "{row}");
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn inspect_bench_keeps_up_with_the_announcement_rate() {
    let report = bench(&["inspect", "--rate", "5", "--seconds", "5", "--lanes", "8"]).await;
    let rows = report["rows"].as_array().unwrap();
    assert_eq!(rows.len(), 2, "{report}");
    assert_valid_row(&rows[0], "portcullis", "inspect", 8, 1);
    assert_valid_row(&rows[1], "portcullis", "inspect, from record", 8, 1);
    assert!(
        number_field(&rows[1], "p50_us") <= number_field(&rows[0], "p50_us"),
        "{report}"
    );
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn the_audit_verifies_a_draw_for_each_container_that_a_budget_selects() {
    for (selection, draws) in [("portal", 300), ("documents", 300), ("none", 0)] {
        let report = bench(&["audit", "--inspections", "300", "--selection", selection]).await;
        assert_eq!(
            (&report["inspections"], &report["draws"]),
            (&300.into(), &draws.into()),
            "{report}"
        );
    }
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn sigterm_ends_a_benchmark_that_is_writing_its_log_and_leaves_no_file() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = portcullis_process();
    command.args(["bench", "audit"]).env("TMPDIR", dir.path());
    let mut child = command.stdout(Stdio::null()).spawn().unwrap();
    eventually("the benchmark writes its log", async || {
        has_directory(dir.path(), ".incomplete-pack-")
            .then_some(())
            .ok_or_else(|| "there is no pack yet".to_owned())
    })
    .await;
    let pid = Pid::from_raw(i32::try_from(child.id().unwrap()).unwrap()).unwrap();
    kill_process(pid, Signal::TERM).unwrap();
    let status = tokio::time::timeout(Duration::from_secs(30), child.wait()).await;
    assert_eq!(status.unwrap().unwrap().code(), Some(130));
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

fn has_directory(root: &Path, prefix: &str) -> bool {
    let mut entries = std::fs::read_dir(root).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name().to_string_lossy().starts_with(prefix) || has_directory(&entry.path(), prefix))
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn etcd_is_measured_in_the_same_run_where_it_is_installed() {
    if !Path::new(ETCD).exists() {
        Missing::Program("etcd").skip(format_args!("{ETCD} not found (Debian: apt-get install etcd-server)"));
        return;
    }
    let short_run_args = [
        "--seconds",
        "4",
        "--rounds",
        "2",
        "--warm-up",
        "100ms",
        "--beside",
        "etcd",
        "--etcd",
        ETCD,
    ];
    let report = bench(&[&["commit", "--clients", "4"][..], &short_run_args].concat()).await;
    let rows = report["rows"].as_array().unwrap();
    assert_valid_row(&rows[0], "portcullis", "commit", 4, 1);
    assert_valid_row(&rows[1], "etcd", "commit", 4, 1);
    let ratio = &report["ratios"][0];
    let expected = number_field(&rows[0], "ops_per_s") / number_field(&rows[1], "ops_per_s");
    assert!((number_field(ratio, "ops_per_s") - expected).abs() < 0.01, "{report}");
    assert!(
        number_field(ratio, "p50") > 0.0 && number_field(ratio, "p99") > 0.0,
        "{report}"
    );
    assert!(
        report["machine"]["etcd"].as_str().unwrap().starts_with("etcd 3."),
        "{report}"
    );

    let stream_args = ["stream", "--nodes", "1", "--window", "2", "--batch", "4"];
    let report = bench(&[&stream_args[..], &short_run_args].concat()).await;
    assert_valid_row(&report["rows"][1], "etcd", "commit", 8, 1);
    assert_valid_row(&report["rows"][2], "etcd", "txn", 2, 4);
    assert_eq!(report["ratios"][1]["mode"], "stream / txn", "{report}");
    assert!(number_field(&report["ratios"][1], "server_cpu") > 0.0, "{report}");

    let report = bench(&[
        "failover",
        "--kills",
        "1",
        "--writers",
        "4",
        "--beside",
        "etcd",
        "--etcd",
        ETCD,
    ])
    .await;
    let row = &report["rows"][1];
    assert_eq!(
        (&row["system"], &row["acked_lost"]),
        (&"etcd".into(), &0.into()),
        "{row}"
    );
    assert_eq!(row["replicas_agree"], true, "{row}");
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn missing_etcd_error_has_install_instructions() {
    let run = portcullis(
        &["bench", "commit", "--beside", "etcd", "--etcd", "no-such-etcd"],
        BENCH_TIMEOUT,
    )
    .await;
    assert_eq!(run.code, Some(1), "{run:?}");
    assert!(run.stderr.contains("apt-get install etcd-server"), "{run:?}");
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn invalid_options_are_rejected_before_starting() {
    for (arguments, code, expected) in [
        (&["failover", "--nodes", "2"][..], 1, "3 nodes or more"),
        (
            &["inspect", "--node-down", "--seconds", "20"],
            1,
            "--seconds 25 or more",
        ),
        (&["inspect", "--beside", "etcd"], 2, "--beside"),
        (&["commit", "--program", "no-such-binary"], 1, "--program"),
    ] {
        let run = portcullis(&[&["bench"], arguments].concat(), BENCH_TIMEOUT).await;
        assert_eq!(run.code, Some(code), "{run:?}");
        assert!(run.stderr.contains(expected), "{run:?}");
    }
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn non_empty_directory_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("letter"), "dear").unwrap();
    let run = portcullis(
        &["bench", "commit", "--dir", dir.path().to_str().unwrap()],
        BENCH_TIMEOUT,
    )
    .await;
    assert_eq!(run.code, Some(1), "{run:?}");
    assert!(
        run.stderr.contains("--dir") && run.stderr.contains("not empty"),
        "{run:?}"
    );
    assert!(dir.path().join("letter").exists());
}

/// Starts a long benchmark and waits until its nodes are running. Returns the benchmark process and the nodes' PIDs.
async fn start_long_benchmark(dir: &TempDir) -> (tokio::process::Child, Vec<Pid>) {
    let mut command = portcullis_process();
    command
        .args(["bench", "commit", "--clients", "1", "--seconds", "600"])
        .env("TMPDIR", dir.path());
    let child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let parent = i32::try_from(child.id().unwrap()).unwrap();
    let mut nodes = Vec::new();
    eventually("three nodes run", async || {
        nodes = children(parent);
        (nodes.len() == 3).then_some(()).ok_or_else(|| format!("{nodes:?}"))
    })
    .await;
    (child, nodes)
}

fn children(parent: i32) -> Vec<Pid> {
    std::fs::read_to_string(format!("/proc/{parent}/task/{parent}/children"))
        .unwrap_or_default()
        .split_ascii_whitespace()
        .filter_map(|pid| Pid::from_raw(pid.parse().ok()?))
        .collect()
}

async fn wait_until_exited(nodes: &[Pid]) {
    eventually("the nodes are gone", async || {
        let alive: Vec<_> = nodes.iter().filter(|pid| test_kill_process(**pid).is_ok()).collect();
        alive.is_empty().then_some(()).ok_or_else(|| format!("{alive:?}"))
    })
    .await;
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn sigint_stops_a_benchmark_and_leaves_no_processes_or_files() {
    let dir = tempfile::tempdir().unwrap();
    let (mut child, nodes) = start_long_benchmark(&dir).await;
    let pid = Pid::from_raw(i32::try_from(child.id().unwrap()).unwrap()).unwrap();
    kill_process(pid, Signal::INT).unwrap();
    let status = tokio::time::timeout(Duration::from_secs(30), child.wait())
        .await
        .expect("the benchmark exits")
        .unwrap();
    assert_eq!(status.code(), Some(130));
    wait_until_exited(&nodes).await;
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn nodes_exit_when_the_benchmark_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let (mut child, nodes) = start_long_benchmark(&dir).await;
    child.kill().await.unwrap();
    wait_until_exited(&nodes).await;
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn a_document_is_measured_until_its_last_container_is_selected() {
    let report = bench(&["document", "--containers", "200", "--nodes", "1"]).await;
    assert_eq!(report["results"][2]["containers"], 200, "{report}");
    let row = &report["results"][0];
    assert_eq!([&row["containers"], &row["list_entries"]], [200, 1000], "{report}");
    assert!(
        number_field(row, "selected_s") > 0.0 && number_field(&row["lanes_before"], "count") > 0.0,
        "{report}"
    );
    let selected = number_field(row, "selected_per_s") * number_field(row, "selected_s");
    assert!((selected - 200.0).abs() < 0.01, "{report}");
    assert!(
        number_field(row, "caught_up_cpu_s") >= number_field(row, "server_cpu_s"),
        "{report}"
    );
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn scans_are_measured_one_at_a_time_and_as_a_backlog() {
    let images = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/samples");
    let report = bench(&["scan", "--images", images, "--scans", "4", "--nodes", "1"]).await;
    let row = &report["results"][0];
    assert_eq!(row["backlog_scans"], 4, "{report}");
    // The gateway waits for a second before it reads a file.
    assert!(
        number_field(row, "single_median_s") >= 1.0 && number_field(row, "decode_ms") > 0.0,
        "{report}"
    );
}

#[tokio::test]
#[ignore = "slow: backup"]
async fn visits_are_measured_with_restart_backups_and_restore() {
    let report = bench(&["visits", "--at", "200", "--batch", "100"]).await;
    let row = &report["results"][0];
    assert_eq!(
        [&row["window"]["start"], &row["visits"], &row["window"]["end"]],
        [100, 200, 300],
        "{report}"
    );
    for key in [
        "cpu_ms_per_visit",
        "resident_mb",
        "restart_s",
        "incremental_mean_mb",
        "restore_serving_s",
    ] {
        assert!(number_field(row, key) > 0.0, "{key}: {report}");
    }
    assert!(number_field(&row["disk_mb"], "personal") > 0.1, "{report}");
    assert!(
        number_field(row, "incremental_mean_mb") < number_field(row, "full_backup_mb"),
        "{report}"
    );
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn visits_follow_a_calendar_with_open_visits_and_scans() {
    let mut library_dirs = std::fs::read_dir("/usr/lib").unwrap().flatten();
    if !library_dirs.any(|dir| dir.path().join("faketime").is_dir()) {
        return Missing::Program("faketime").skip("libfaketime is not installed");
    }
    let images = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/samples");
    let line = "visits --at 20 --batch 10 --per-day 10 --stay-days 2 --scan-percent 4 --no-restore --images";
    // The benchmark fails unless the node's clock follows, and every container leaves with a release.
    let report = bench(&Vec::from_iter(line.split(' ').chain([images]))).await;
    let row = &report["results"][0];
    assert_eq!(
        [&row["days"], &row["open_visits"], &row["events"]["scan_recorded"]],
        [4.0, 20.0, 2.0],
        "{report}"
    );
    assert_eq!(row["restarts_s"].as_array().unwrap().len(), 2, "{report}");
    assert!(row["restore_serving_s"].is_null(), "{report}");
    assert!(row["memory_mb"].as_object().unwrap().len() > 2, "{report}");
    assert!(!row["memory_items"].as_object().unwrap().is_empty(), "{report}");
    for key in ["memory_ratio", "restart_ratio", "incremental_time_ratio"] {
        assert_eq!(report[key], 1.0, "{key}: {report}");
    }
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn scheduler_misses_at_most_half_as_many_deadlines_as_round_robin_when_a_lane_fails() {
    // The simulation takes a minute of CPU time.
    take_all_cluster_slots();
    let report = bench(&["schedule"]).await;
    let row = &report["results"][0];
    assert!(number_field(row, "missed_by_round_robin") > 300.0, "{row}");
    assert!(number_field(row, "ratio") <= 0.5, "{row}");
}

#[tokio::test]
#[ignore = "slow: demo"]
async fn options_without_effect_are_rejected() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    for (line, expected) in [
        ("bench inspect --tls", "--tls"),
        ("bench visits --restore-at 7", "--restore-at"),
        ("bench visits --endpoint ADDRESS", "--endpoint"),
        ("bench commit --endpoint ADDRESS --program other", "--program"),
        ("bench commit --endpoint ADDRESS --tls", "--tls"),
        ("bench commit --endpoint ADDRESS --set raft.heartbeat_ms=40", "--set"),
        ("bench stream --endpoint ADDRESS --nodes 5", "--nodes"),
        ("bench commit --etcd etcd", "--beside"),
    ] {
        let line = line.replace("ADDRESS", &address);
        let output = portcullis(&Vec::from_iter(line.split(' ')), BENCH_TIMEOUT).await;
        assert_ne!(output.code, Some(0), "{line}");
        assert!(output.stderr.contains(expected), "{line}: {output:?}");
    }
}
