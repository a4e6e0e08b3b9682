//! Tests that a cluster in network namespaces preserves its invariants under several faults, each verified as injected
//! and healed. Also tests that a run is cleaned up however it ends. `portcullis-chaos nemesis` covers all faults,
//! singly and in pairs.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use portcullis_chaos::disk;
use portcullis_chaos::nemesis::sandbox;
use portcullis_chaos::program::program;
use portcullis_test_support::{Missing, take_all_cluster_slots, take_cluster_slot};
use serde_json::Value;

/// A run that takes longer is killed, and the test fails.
const RUN_WITHIN: Duration = Duration::from_secs(480);
/// Time allowed for the processes of a stopped or killed run to exit.
const GONE_WITHIN: Duration = Duration::from_secs(60);

/// Builds a `nemesis` command that uses `temp_dir` for its files. Reports a skip and returns `None` if a prerequisite
/// is missing.
fn nemesis(place: &Path, arguments: &[&str]) -> Option<Command> {
    let missing = sandbox::missing();
    if let Some(first) = missing.first() {
        // Every message except the FUSE one starts with the name of the prerequisite.
        let prerequisite = match first.split([':', ' ']).next().unwrap() {
            "root" => Missing::Root,
            "namespaces" => Missing::Namespaces,
            _ if disk::unusable().as_ref() == Some(first) => Missing::Fuse,
            program => Missing::Program(program),
        };
        prerequisite.skip(missing.join("; "));
        return None;
    }
    take_cluster_slot();
    let mut command = Command::new(env!("CARGO_BIN_EXE_portcullis-chaos"));
    command
        .args(["nemesis", "--program"])
        .arg(program().unwrap())
        .args(arguments)
        .env("TMPDIR", place)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    Some(command)
}

fn until<T>(what: &str, within: Duration, mut probe: impl FnMut() -> Option<T>) -> T {
    let end = Instant::now() + within;
    loop {
        if let Some(value) = probe() {
            return value;
        }
        assert!(Instant::now() < end, "{what}: timed out after {within:?}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Waits for the run to exit. Its output is drained meanwhile, so that it cannot block on a full pipe.
fn output(child: Child) -> Output {
    let id = child.id();
    let (done, waited) = std::sync::mpsc::channel();
    std::thread::spawn(move || done.send(child.wait_with_output()));
    match waited.recv_timeout(RUN_WITHIN) {
        Ok(output) => output.unwrap(),
        Err(_) => {
            kill(id, rustix::process::Signal::KILL);
            panic!("the run has not ended after {RUN_WITHIN:?}");
        }
    }
}

fn kill(process: u32, signal: rustix::process::Signal) {
    let pid = rustix::process::Pid::from_raw(i32::try_from(process).unwrap()).unwrap();
    rustix::process::kill_process(pid, signal).unwrap();
}

/// Lists the other processes whose command line contains `path`.
fn processes_with(path: &Path) -> Vec<String> {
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
fn machine(place: &Path) -> (BTreeSet<String>, BTreeSet<String>) {
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
    let place = place.to_str().unwrap();
    let mounts = mounts.lines().filter(|line| line.contains(place)).map(str::to_owned);
    let devices = std::fs::read_dir("/sys/class/net").unwrap().flatten();
    let devices = devices.map(|device| device.file_name().to_string_lossy().into_owned());
    (mounts.collect(), devices.collect())
}

fn folders(place: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(place)
        .unwrap()
        .flatten()
        .map(|entry| entry.path())
        .collect()
}

fn lines(output: &Output) -> Vec<Value> {
    let text = std::str::from_utf8(&output.stdout).unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Waits until the run has started all its node processes.
fn is_up(place: &Path) {
    until("the run starts its nodes", Duration::from_secs(60), || {
        let nodes = processes_with(place);
        (nodes.iter().filter(|line| line.contains("node run")).count() >= 3).then_some(())
    });
}

#[test]
#[ignore = "slow: nemesis"]
fn faults_of_every_kind_are_proven_done_and_undone_break_no_promise_and_leave_nothing() {
    take_all_cluster_slots();
    let place = tempfile::tempdir().unwrap();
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
    let Some(mut command) = nemesis(place.path(), &arguments) else {
        return;
    };
    let before = machine(place.path());
    let output = output(command.spawn().unwrap());
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "{said}\n{}",
        String::from_utf8_lossy(&output.stdout)
    );
    eprintln!("{said}");

    let lines = lines(&output);
    let report = &lines.last().unwrap()["report"];
    assert_eq!(report["passed"], true, "{report}");
    assert_eq!(report["violations"].as_array().unwrap().len(), 0);
    assert_eq!(report["not_reached"].as_array().unwrap().len(), 0);
    let rows = report["faults"].as_array().unwrap();
    assert_eq!(rows.len(), 6);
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
    assert_eq!(report["control"]["ours"]["count"], 1);
    match report["control"]["skipped"].as_str() {
        Some(why) => Missing::Program("etcd").skip(why),
        None => assert_eq!(report["control"]["etcd"]["count"], 1, "{report}"),
    }
    assert_eq!(lines.len(), 8, "expected one line per step, plus the report");

    assert_eq!(machine(place.path()), before);
    assert_eq!(processes_with(place.path()), [""; 0]);
    assert_eq!(folders(place.path()).len(), 0);
}

#[test]
#[ignore = "slow: nemesis"]
fn a_run_that_is_told_to_stop_or_is_killed_leaves_no_process_mount_or_device_and_the_next_one_removes_its_folder() {
    let place = tempfile::tempdir().unwrap();
    let Some(mut command) = nemesis(place.path(), &["--minutes", "3", "--control-kills", "0"]) else {
        return;
    };
    let before = machine(place.path());
    let mut killed = command.spawn().unwrap();
    is_up(place.path());
    assert_eq!(
        machine(place.path()),
        before,
        "a run must not add mounts or devices to the host"
    );
    killed.kill().unwrap();
    killed.wait().unwrap();
    until("the run's processes exit", GONE_WITHIN, || {
        processes_with(place.path()).is_empty().then_some(())
    });
    assert_eq!(machine(place.path()), before);
    let left = folders(place.path());
    assert_eq!(left.len(), 1, "a killed run leaves its directory behind: {left:?}");

    let stopped = command.spawn().unwrap();
    is_up(place.path());
    assert!(!left[0].exists(), "the next run should remove the stale directory");
    kill(stopped.id(), rustix::process::Signal::INT);
    let output = output(stopped);
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(130), "{said}");
    assert!(said.contains("interrupted"), "{said}");
    assert_eq!(processes_with(place.path()).len(), 0);
    assert_eq!(machine(place.path()), before);
    assert_eq!(folders(place.path()).len(), 0);
}
