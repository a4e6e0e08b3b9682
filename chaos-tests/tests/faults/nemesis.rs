//! Tests `portcullis-chaos nemesis`, which injects faults into a cluster that runs in network namespaces.
//!
//! The cluster must preserve its invariants, and the run must confirm that each fault took effect and was healed. A run
//! must also be cleaned up, no matter how it ends. These tests use only a few faults. A full run covers all faults,
//! singly and in pairs.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use portcullis_chaos::disk;
use portcullis_chaos::nemesis::sandbox;
use portcullis_chaos::program::node_binary;
use portcullis_test_support::{Missing, take_all_cluster_slots, take_cluster_slot};
use serde_json::Value;

/// A run that takes longer is killed, and the test fails.
const RUN_TIMEOUT: Duration = Duration::from_secs(480);
/// Time allowed for the processes of a stopped or killed run to exit.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(60);

/// Builds a `nemesis` command that uses `temp_dir` for its files. Reports a skip and returns `None` if a prerequisite
/// is missing.
fn nemesis_command(temp_dir: &Path, arguments: &[&str]) -> Option<Command> {
    let missing = sandbox::missing_prerequisites();
    if let Some(first) = missing.first() {
        // Every message except the FUSE one starts with the name of the prerequisite.
        let prerequisite = match first.split([':', ' ']).next().unwrap() {
            "root" => Missing::Root,
            "namespaces" => Missing::Namespaces,
            _ if disk::missing_prerequisite().as_ref() == Some(first) => Missing::Fuse,
            program => Missing::Program(program),
        };
        prerequisite.skip(missing.join("; "));
        return None;
    }
    take_cluster_slot();
    let mut command = Command::new(env!("CARGO_BIN_EXE_portcullis-chaos"));
    command
        .args(["nemesis", "--program"])
        .arg(node_binary().unwrap())
        .args(arguments)
        .env("TMPDIR", temp_dir)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    Some(command)
}

fn wait_until<T>(description: &str, timeout: Duration, mut probe: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + timeout;
    loop {
        if let Some(value) = probe() {
            return value;
        }
        assert!(Instant::now() < deadline, "{description}: timed out after {timeout:?}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Waits for the run to exit. Its output is drained meanwhile, so that it cannot block on a full pipe.
fn wait_for_output(child: Child) -> Output {
    let id = child.id();
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::spawn(move || sender.send(child.wait_with_output()));
    match receiver.recv_timeout(RUN_TIMEOUT) {
        Ok(output) => output.unwrap(),
        Err(_) => {
            kill(id, rustix::process::Signal::KILL);
            panic!("the run has not ended after {RUN_TIMEOUT:?}");
        }
    }
}

fn kill(process: u32, signal: rustix::process::Signal) {
    let pid = rustix::process::Pid::from_raw(i32::try_from(process).unwrap()).unwrap();
    rustix::process::kill_process(pid, signal).unwrap();
}

/// Lists the other processes whose command line contains `path`.
fn processes_using_path(path: &Path) -> Vec<String> {
    let path = path.to_str().unwrap();
    let mut found = Vec::new();
    for entry in std::fs::read_dir("/proc").unwrap().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let arguments = std::fs::read(entry.path().join("cmdline")).unwrap_or_default();
        let arguments = String::from_utf8_lossy(&arguments).replace('\0', " ");
        if name.parse() != Ok(std::process::id()) && arguments.contains(path) {
            found.push(format!("{name}: {arguments}"));
        }
    }
    found
}

/// Returns the host's mounts under `temp_dir` and its network devices.
fn mounts_and_devices(temp_dir: &Path) -> (BTreeSet<String>, BTreeSet<String>) {
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
    let temp_dir = temp_dir.to_str().unwrap();
    let mounts = mounts.lines().filter(|line| line.contains(temp_dir)).map(str::to_owned);
    let devices = std::fs::read_dir("/sys/class/net").unwrap().flatten();
    let devices = devices.map(|device| device.file_name().to_string_lossy().into_owned());
    (mounts.collect(), devices.collect())
}

fn list_dir(dir: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(dir)
        .unwrap()
        .flatten()
        .map(|entry| entry.path())
        .collect()
}

fn json_lines(output: &Output) -> Vec<Value> {
    let text = std::str::from_utf8(&output.stdout).unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Waits until the run has started all its node processes.
fn wait_for_nodes(temp_dir: &Path) {
    wait_until("the run starts its nodes", Duration::from_secs(60), || {
        let nodes = processes_using_path(temp_dir);
        (nodes.iter().filter(|line| line.contains("node run")).count() >= 3).then_some(())
    });
}

#[test]
#[ignore = "slow: nemesis"]
fn faults_are_injected_and_healed_without_violations_or_leaks() {
    take_all_cluster_slots();
    let temp_dir = tempfile::tempdir().unwrap();
    let faults = "isolate-leader,pause-long,sync-fails,torn-power-loss,reset,kill-all";
    let arguments = [
        "--faults",
        faults,
        "--steps",
        "7",
        "--seed",
        "3",
        "--control-kills",
        "1",
    ];
    let Some(mut command) = nemesis_command(temp_dir.path(), &arguments) else {
        return;
    };
    let before = mounts_and_devices(temp_dir.path());
    let output = wait_for_output(command.spawn().unwrap());
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "{stderr}\n{}",
        String::from_utf8_lossy(&output.stdout)
    );
    eprintln!("{stderr}");

    let lines = json_lines(&output);
    let report = &lines.last().unwrap()["report"];
    assert_eq!(report["passed"], true, "{report}");
    assert_eq!(report["violations"].as_array().unwrap().len(), 0);
    assert_eq!(report["not_reached"].as_array().unwrap().len(), 0);
    let rows = report["faults"].as_array().unwrap();
    assert_eq!(rows.len(), 6);
    // `done` counts a fault's injections, and `proven` counts those that were confirmed to have taken effect.
    for row in rows {
        assert!(row["done"].as_u64() >= Some(1), "{row}");
        assert_eq!(
            (&row["proven"], &row["reverted"]),
            (&row["done"], &row["done"]),
            "{row}"
        );
    }
    // Guard against a vacuous pass.
    assert!(report["writes"]["applied"].as_u64() > Some(300), "{report}");
    assert!(
        report["writes"]["unknown"].as_u64() > Some(0),
        "faults should affect some writes: {report}"
    );
    assert!(
        report["port"]["calls"]["announce"]["applied"].as_u64() > Some(10),
        "{report}"
    );
    assert!(report["port"]["events"]["barrier_open"].as_u64() > Some(0), "{report}");
    // `control` is the control experiment, which compares the failover times of Portcullis (`ours`) and etcd.
    assert_eq!(report["control"]["ours"]["count"], 1);
    match report["control"]["skipped"].as_str() {
        Some(reason) => Missing::Program("etcd").skip(reason),
        None => assert_eq!(report["control"]["etcd"]["count"], 1, "{report}"),
    }
    assert_eq!(lines.len(), 8, "expected one line per step, plus the report");

    assert_eq!(mounts_and_devices(temp_dir.path()), before);
    assert_eq!(processes_using_path(temp_dir.path()), [""; 0]);
    assert_eq!(list_dir(temp_dir.path()).len(), 0);
}

#[test]
#[ignore = "slow: nemesis"]
fn killed_and_interrupted_runs_are_cleaned_up() {
    let temp_dir = tempfile::tempdir().unwrap();
    let Some(mut command) = nemesis_command(temp_dir.path(), &["--minutes", "3", "--control-kills", "0"]) else {
        return;
    };
    let before = mounts_and_devices(temp_dir.path());
    let mut killed = command.spawn().unwrap();
    wait_for_nodes(temp_dir.path());
    assert_eq!(
        mounts_and_devices(temp_dir.path()),
        before,
        "a run must not add mounts or devices to the host"
    );
    killed.kill().unwrap();
    killed.wait().unwrap();
    wait_until("the run's processes exit", CLEANUP_TIMEOUT, || {
        processes_using_path(temp_dir.path()).is_empty().then_some(())
    });
    assert_eq!(mounts_and_devices(temp_dir.path()), before);
    let leftovers = list_dir(temp_dir.path());
    assert_eq!(
        leftovers.len(),
        1,
        "a killed run leaves its directory behind: {leftovers:?}"
    );

    let interrupted = command.spawn().unwrap();
    wait_for_nodes(temp_dir.path());
    assert!(!leftovers[0].exists(), "the next run should remove the stale directory");
    kill(interrupted.id(), rustix::process::Signal::INT);
    let output = wait_for_output(interrupted);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(130), "{stderr}");
    assert!(stderr.contains("interrupted"), "{stderr}");
    assert_eq!(processes_using_path(temp_dir.path()).len(), 0);
    assert_eq!(mounts_and_devices(temp_dir.path()), before);
    assert_eq!(list_dir(temp_dir.path()).len(), 0);
}
