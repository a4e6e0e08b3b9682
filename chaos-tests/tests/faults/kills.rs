//! Tests that killing nodes never loses or changes an acknowledged write. `portcullis-chaos kills` runs a thousand such
//! cycles.

use std::process::Command;
use std::time::Duration;

use portcullis_chaos::campaign::{Campaign, Harm, Plan};
use portcullis_chaos::cluster::Blueprint;
use portcullis_chaos::program::program;
use portcullis_test_support::take_cluster_slot;

const WITHIN: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: consensus"]
async fn twenty_kills_under_load_lose_and_change_nothing_that_was_acknowledged() {
    take_cluster_slot();
    let place = tempfile::tempdir().unwrap();
    let blueprint = Blueprint::new(program().unwrap(), place.path());
    let plan = |cycles| Plan {
        harm: Harm::Kill,
        cycles,
        seed: 7,
        within: WITHIN,
        at_most: Duration::MAX,
    };
    // Use two runs, so that the second resumes from the first run's write journal.
    let campaign = Campaign::start(plan(4), &blueprint, false).await.unwrap();
    let first = campaign.run(|_| {}).await.unwrap();
    let campaign = Campaign::start(plan(20), &blueprint, true).await.unwrap();
    let report = campaign.run(|cycle| eprintln!("{cycle:?}")).await.unwrap();

    assert_eq!(report.violations, [""; 0]);
    assert!(report.passed, "{report:?}");
    assert_eq!(report.cycles, 20);
    assert!(report.victims > 20, "some cycles should kill several nodes: {report:?}");
    // Guard against a vacuous pass.
    assert!(report.applied > first.applied && report.applied > 200, "{report:?}");
    assert!(report.readings > 20, "lanes should keep scanning: {report:?}");
    eprintln!("{report:?}");
}

#[test]
#[ignore = "slow: consensus"]
fn a_run_whose_time_is_over_says_so_and_can_go_on() {
    take_cluster_slot();
    let place = tempfile::tempdir().unwrap();
    let run = |more: &[&str]| {
        Command::new(env!("CARGO_BIN_EXE_portcullis-chaos"))
            .args(["kills", "--program"])
            .arg(program().unwrap())
            .arg("--dir")
            .arg(place.path())
            .args(more)
            .output()
            .unwrap()
    };
    let unfinished = run(&["--cycles", "2", "--minutes", "0"]);
    let said = String::from_utf8_lossy(&unfinished.stderr);
    assert_eq!(unfinished.status.code(), Some(1), "{said}");
    assert!(
        said.contains("after 0 of 2 cycles") && said.contains("--resume"),
        "{said}"
    );
    let done = run(&["--cycles", "1", "--resume"]);
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
}
