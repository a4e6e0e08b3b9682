//! End-to-end tests of `portcullis demo`: its invariants hold with and without faults, and it cleans up on exit.

use std::fs::File;
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use crate::support::{Demo, Timeouts, eventually, healthy_status, portcullis, portcullis_with_timeouts};

/// Longer than a demo of this size takes on a busy machine.
const DEMO_TIMEOUT: Duration = Duration::from_secs(110);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: demo"]
async fn leader_crash_and_paused_lane_host_do_not_change_conclusions() {
    // Run the demos one after another, because each test is allowed only one cluster at a time.
    let (baseline, _) = run_demo(None).await;
    let leader_crash_reports = run_until_drill_passes("kill-leader@40", |_| true).await;
    // When the paused node resumes, its stale commands must be rejected (fenced). In about one run in ten it has no
    // command in flight, so retry until a command is fenced.
    let paused_host_reports = run_until_drill_passes("pause-lane-host@40", |report| {
        report["fenced_commands"].as_u64() > Some(0)
    })
    .await;
    for report in [&baseline]
        .into_iter()
        .chain(&leader_crash_reports)
        .chain(&paused_host_reports)
    {
        let containers = &report["containers"];
        assert_eq!(
            (&containers["announced"], &containers["concluded"]),
            (&320.into(), &320.into()),
            "{report}"
        );
        for violation in ["lost", "double_concluded", "double_assigned"] {
            assert_eq!(containers[violation], 0, "{violation}: {report}");
        }
        assert_eq!(report["replicas_agree"], true, "{report}");
        let replicas = report["replicas"].as_array().unwrap();
        assert_eq!(replicas.len(), 3, "{report}");
        for replica in replicas {
            assert_eq!(
                (&replica["root"], &replica["log_size"]),
                (&replicas[0]["root"], &replicas[0]["log_size"])
            );
        }
        let by_tier = report["decisions"].as_object().unwrap();
        assert_eq!(by_tier.values().filter_map(Value::as_u64).sum::<u64>(), 320, "{report}");
        assert_eq!(report["decisions_sha256"].as_str().unwrap().len(), 64);
        assert_eq!(
            report["decisions_sha256"], baseline["decisions_sha256"],
            "the same seed gives the same decisions: {report}"
        );
        assert!(
            report["conclusion_latency_ms"]["p99"].is_number() && report["elapsed_s"].is_number(),
            "{report}"
        );
    }
    for report in leader_crash_reports.iter().chain(&paused_host_reports) {
        assert!(report["recovery_ms"].as_u64().is_some(), "{report}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_a_scan_budget_the_rest_is_released_on_documents_and_every_threat_is_accounted_for() {
    let dir = tempfile::tempdir().unwrap();
    let line = "demo --scan-budget 30 --containers 200 --lanes 16 --sensors basic --speed 200 --tls --until-done";
    let mut arguments: Vec<&str> = line.split(' ').collect();
    arguments.extend(["--port", "0", "--dir", dir.path().to_str().unwrap(), "-o", "json"]);
    let report = portcullis_with_timeouts(Timeouts::Long, &arguments, DEMO_TIMEOUT)
        .await
        .ok_json();
    let count = |pointer: &str| report.pointer(pointer).and_then(Value::as_u64).unwrap();
    let sum = |values: &mut dyn Iterator<Item = &Value>| values.filter_map(Value::as_u64).sum::<u64>();
    let selection = &report["selection"];

    let scanned = count("/selection/random") + count("/selection/by_risk") + count("/selection/mandatory");
    assert_eq!(count("/containers/concluded"), scanned, "{report}");
    assert_eq!(count("/containers/on_documents"), 200 - scanned, "{report}");
    assert_eq!(sum(&mut selection["channels"].as_object().unwrap().values()), 200);
    // The sampling key is random, so the number of scans varies. It may deviate from the budget by at most 12
    // containers, which is 6 percentage points.
    let budget_used_percent = selection["budget_used_percent"].as_f64().unwrap();
    assert!((24.0..=36.0).contains(&budget_used_percent), "{report}");

    assert_eq!(count("/selection/examinations"), count("/decisions/exam"), "{report}");
    // `/truth/threats` counts the containers with a threat as `[released, reviewed, examined]`.
    assert_eq!(count("/selection/threats/found"), count("/truth/threats/2"), "{report}");
    let missed = count("/selection/threats/released_on_documents") + count("/selection/threats/released_after_scan");
    assert_eq!(missed, count("/truth/threats/0"), "{report}");
    let threats = sum(&mut report["truth"]["threats"].as_array().unwrap().iter());
    assert_eq!(sum(&mut selection["threats"].as_object().unwrap().values()), threats);
    assert!(threats > 0 && count("/selection/examinations") > 0, "{report}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: statistics"]
async fn outlook_agrees_with_the_real_run_of_the_small_ports_peak() {
    let dir = tempfile::tempdir().unwrap();
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../cluster-config/ports/small.toml");
    // One node and simple images, so that a busy machine keeps up with the clock.
    let options = "--until-done --speed 150 --nodes 1 --cargo blocks --port 0 -o json";
    let mut arguments = vec!["demo", file, "--dir", dir.path().to_str().unwrap()];
    arguments.extend(options.split(' '));
    let report = portcullis_with_timeouts(Timeouts::Long, &arguments, 2 * DEMO_TIMEOUT)
        .await
        .ok_json();
    assert_eq!(
        (&report["lanes"], &report["containers"]["lost"]),
        (&2.into(), &0.into())
    );
    let [peak] = &report["peaks"].as_array().unwrap()[..] else {
        panic!("expected one peak: {report}")
    };
    let [predicted, real] = ["predicted_minutes", "real_minutes"].map(|field| peak[field].as_f64().unwrap());
    // The vessel's containers wait from 06:00, and the lanes open at 08:00.
    assert!(
        peak["from"].as_str().unwrap().starts_with("Mon 06:") && real > 120.0,
        "{peak}"
    );
    assert!((predicted - real).abs() <= 0.1 * real, "{peak}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: demo"]
async fn default_port_has_healthy_lanes_and_a_peak_whose_remedy_works() {
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(dir.path(), &["--nodes", "1", "--speed", "1"]).await;
    let run = async |line: &str| {
        // The node is busy with the announcements.
        let options = ["--endpoint", &demo.endpoints[0], "--timeout", "60s", "-o", "json"];
        let arguments = line.split(' ').chain(options);
        portcullis(&Vec::from_iter(arguments), DEMO_TIMEOUT).await.ok_json()
    };
    demo.wait_for_line("lanes      11 in all").await;
    eventually("lanes 1 to 11 can take work", async || {
        let listed = run("lane ls").await;
        let lanes = listed["lanes"].as_array().unwrap().iter();
        let able = lanes.filter(|lane| lane["obstacle"].as_str().is_none_or(str::is_empty));
        let numbers = able.map(|lane| lane["definition"]["lane"].as_u64().unwrap());
        numbers.eq(1..=11).then_some(()).ok_or(listed.to_string())
    })
    .await;

    let outlook = async || run("lane outlook --terminal T1").await["terminals"][0].take();
    let missed = |outlook: &Value| outlook["missed_count"]["likely"].as_u64().unwrap();
    // A slow machine takes long to announce the morning, so the deadline restarts with any progress.
    let mut before = Value::Null;
    while before["expected"].as_u64() < Some(1_200) {
        before = eventually("more containers are announced", async || {
            let outlook = outlook().await;
            let has_grown = outlook["expected"].as_u64() > before["expected"].as_u64();
            has_grown.then_some(outlook).ok_or(before["expected"].to_string())
        })
        .await;
    }
    assert!(missed(&before) > 0, "{}", before["missed_count"]);
    assert_eq!(before["remedies"][0]["lane"], 8, "{}", before["remedies"]);
    run("lane open 8 --reason peak").await;
    assert_eq!(missed(&outlook().await), 0);
    assert!(demo.interrupt().await.0.success());
}

/// Reruns the demo until the drill that injects `fault` has passed at least once, and some report satisfies `accept`.
/// Returns the reports of all attempts, because the invariants must hold in each.
async fn run_until_drill_passes(fault: &str, accept: impl Fn(&Value) -> bool) -> Vec<Value> {
    let (mut reports, mut any_passed) = (Vec::new(), false);
    for _ in 0..4 {
        let (report, passed) = run_demo(Some(fault)).await;
        any_passed |= passed;
        reports.push(report);
        if any_passed && reports.iter().any(&accept) {
            return reports;
        }
    }
    panic!("{fault} did not have its effect in four runs (a drill passed: {any_passed}): {reports:?}");
}

/// Runs a demo to its end. Returns its report, which must be all of stdout, and whether a drill passed.
async fn run_demo(fault: Option<&str>) -> (Value, bool) {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().to_str().unwrap();
    let mut arguments = vec![
        "demo",
        // Enough load that a paused node has commands in flight, which it submits when it resumes.
        "--lanes",
        "16",
        "--containers",
        "320",
        "--seed",
        "7",
        "--sensors",
        "basic",
        "--until-done",
        "--port",
        "0",
        "--dir",
        dir,
        "-o",
        "json",
    ];
    arguments.extend(fault.into_iter().flat_map(|fault| ["--fault", fault]));
    let output = match fault {
        // A fault needs a quick failover, so keep the demo's own short election timeouts.
        Some(_) => portcullis(&arguments, DEMO_TIMEOUT).await,
        None => portcullis_with_timeouts(Timeouts::Long, &arguments, DEMO_TIMEOUT).await,
    };
    let report = output.ok_json();
    let passed = output.stderr.contains("drill passed");
    // On a busy machine the failure detector may suspect a node just as the drill is due. The cluster then refuses the
    // drill, and the demo injects the fault with a signal instead.
    let refused = output.stderr.contains("no drill can start");
    assert_eq!(passed || refused, fault.is_some(), "{output:?}");
    assert_eq!(report["faults"].as_array().unwrap().len(), usize::from(fault.is_some()));
    (report, passed)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: demo"]
async fn every_detector_contributes_evidence_to_the_explanation() {
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(dir.path(), &["--lanes", "2", "--containers", "6", "--speed", "40"]).await;
    let endpoint = demo.endpoints[0].clone();
    let deadline = tokio::time::Instant::now() + DEMO_TIMEOUT;
    let container = loop {
        let arguments = ["inspection", "ls", "--endpoint", &endpoint, "-o", "json"];
        let listed = portcullis(&arguments, DEMO_TIMEOUT).await.ok_json();
        let all = listed["inspections"].as_array().unwrap();
        let concluded = all.iter().find(|item| !item["conclusion"].is_null());
        if let Some(item) = concluded {
            break item["equipment_id"].as_str().unwrap().to_owned();
        }
        assert!(tokio::time::Instant::now() < deadline, "{listed}");
        tokio::time::sleep(Duration::from_millis(200)).await;
    };
    let arguments = ["inspection", "show", &container, "--endpoint", &endpoint, "-o", "json"];
    let shown = portcullis(&arguments, DEMO_TIMEOUT).await.ok_json();
    let inspection = &shown["inspection"];
    let evidence = inspection["evidence"].as_array().unwrap();
    let mut modalities: Vec<&str> = evidence.iter().map(|item| item["modality"].as_str().unwrap()).collect();
    modalities.sort_unstable();
    modalities.dedup();
    let all = [
        "magnetometer",
        "manifest",
        "nqr",
        "ocr",
        "radiation",
        "radiography",
        "trace",
        "weighbridge",
    ];
    assert_eq!(modalities, all, "{inspection}");
    let interpreters: Vec<&str> = evidence
        .iter()
        .map(|item| item["interpreter"].as_str().unwrap())
        .collect();
    assert!(interpreters.contains(&"radiation-spectral/3"), "{interpreters:?}");
    let explanation = &inspection["explanation"];
    assert_eq!(
        explanation["sources"].as_array().unwrap().len(),
        evidence.len(),
        "{explanation}"
    );
    assert_eq!(shown["sums_add_up"], true);
    let (exit_status, _) = demo.interrupt().await;
    assert!(exit_status.success(), "{exit_status}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: demo"]
async fn demo_locks_its_directory_and_sigint_stops_all_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(dir.path(), &["--lanes", "1", "--nodes", "3"]).await;
    assert_eq!(demo.endpoints.len(), 3);

    let arguments = [
        "demo",
        "--lanes",
        "1",
        "--port",
        "0",
        "--dir",
        dir.path().to_str().unwrap(),
    ];
    let second = portcullis(&arguments, Duration::from_secs(15)).await;
    assert_eq!(second.code, Some(1), "{second:?}");
    assert!(
        second.stderr.contains("another demo is running in") && second.stderr.contains("--dir"),
        "{second:?}"
    );
    let arguments = ["cluster", "status", "--endpoint", &demo.endpoints[2]];
    let status = healthy_status(async || portcullis(&arguments, Duration::from_secs(15)).await).await;
    assert_eq!(status["health"], "healthy", "the first demo is unaffected");

    let endpoints = demo.endpoints.clone();
    let (exit_status, printed) = demo.interrupt().await;
    assert!(exit_status.success(), "{exit_status}");
    assert_eq!(printed, "", "without --until-done there is nothing to report");
    for endpoint in endpoints {
        let address = endpoint.trim_start_matches("http://");
        assert!(
            TcpStream::connect(address).is_err(),
            "a process still listens on {address}"
        );
    }
    for node in ["node-1", "node-2", "node-3"] {
        assert!(
            is_unlocked(&dir.path().join(node).join("data/LOCK")),
            "{node} still runs"
        );
    }
}

/// A node holds this lock as long as its process lives.
fn is_unlocked(lock: &Path) -> bool {
    File::open(lock).unwrap().try_lock().is_ok()
}
