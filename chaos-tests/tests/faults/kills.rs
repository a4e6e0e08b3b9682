//! Tests that killing nodes never loses or changes an acknowledged write. `portcullis-chaos kills` runs a thousand such
//! cycles.

use std::process::Command;
use std::time::Duration;

use portcullis_chaos::campaign::{Campaign, CrashKind, Plan};
use portcullis_chaos::cluster::ClusterSpec;
use portcullis_chaos::program::node_binary;
use portcullis_test_support::take_cluster_slot;

const TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn acknowledged_writes_survive_twenty_kills_under_load() {
    take_cluster_slot();
    let dir = tempfile::tempdir().unwrap();
    let spec = ClusterSpec::new(node_binary().unwrap(), dir.path());
    let plan = |cycles| Plan {
        harm: CrashKind::Kill,
        cycles,
        seed: 7,
        // Timeout for the recovery after each crash.
        within: TIMEOUT,
        // Time limit for the whole campaign.
        at_most: Duration::MAX,
    };
    // Use two runs, so that the second resumes from the first run's write journal.
    let campaign = Campaign::start(plan(4), &spec, false).await.unwrap();
    let first_report = campaign.run(|_| {}).await.unwrap();
    let campaign = Campaign::start(plan(20), &spec, true).await.unwrap();
    let report = campaign.run(|cycle| eprintln!("{cycle:?}")).await.unwrap();

    assert_eq!(report.violations, [""; 0]);
    assert!(report.passed, "{report:?}");
    assert_eq!(report.cycles, 20);
    assert!(report.victims > 20, "some cycles should kill several nodes: {report:?}");
    // Guard against a vacuous pass.
    assert!(
        report.applied > first_report.applied && report.applied > 200,
        "{report:?}"
    );
    assert!(report.readings > 20, "lanes should keep scanning: {report:?}");
    eprintln!("{report:?}");
}

#[test]
#[ignore = "slow: consensus"]
fn timed_out_run_reports_progress_and_can_resume() {
    take_cluster_slot();
    let dir = tempfile::tempdir().unwrap();
    let run = |extra_args: &[&str]| {
        Command::new(env!("CARGO_BIN_EXE_portcullis-chaos"))
            .args(["kills", "--program"])
            .arg(node_binary().unwrap())
            .arg("--dir")
            .arg(dir.path())
            .args(extra_args)
            .output()
            .unwrap()
    };
    let unfinished = run(&["--cycles", "2", "--minutes", "0"]);
    let stderr = String::from_utf8_lossy(&unfinished.stderr);
    assert_eq!(unfinished.status.code(), Some(1), "{stderr}");
    assert!(
        stderr.contains("after 0 of 2 cycles") && stderr.contains("--resume"),
        "{stderr}"
    );
    let done = run(&["--cycles", "1", "--resume"]);
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
}
