//! Tests that the simulation is deterministic, that seeds differ, and that a few seeds violate no invariant. Use
//! `portcullis-chaos sim` to run more seeds.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

use portcullis_chaos::simulation::{Outcome, Simulator, Sweep, sweep};

const PROGRAM: &str = env!("CARGO_BIN_EXE_portcullis-sim");
/// Seeds that found a bug in the past. Each line starts with a seed.
const REGRESSIONS: &str = include_str!("../../regressions/seeds.txt");
/// Generous enough for a slow, busy machine.
const SEED_TIMEOUT: Duration = Duration::from_secs(600);

fn run_with_trace(seed: u64, trace: &Path) -> Output {
    Command::new(PROGRAM)
        .args(["--seed", &seed.to_string(), "--trace"])
        .arg(trace)
        .env("RUST_LOG", "info,turmoil=trace")
        .output()
        .unwrap()
}

#[test]
#[ignore = "slow: determinism"]
fn same_seed_produces_an_identical_trace() {
    let dir = tempfile::tempdir().unwrap();
    let [first, second] = ["first", "second"].map(|name| dir.path().join(name));
    let (first_run, second_run) = std::thread::scope(|scope| {
        let runs = [&first, &second].map(|trace| scope.spawn(move || run_with_trace(3, trace)));
        runs.map(|run| run.join().unwrap()).into()
    });
    assert_eq!(first_run.stdout, second_run.stdout);
    assert_eq!(serde_json::from_slice::<Outcome>(&first_run.stdout).unwrap().seed, 3);
    let (first, second) = (std::fs::read(first).unwrap(), std::fs::read(second).unwrap());
    assert!(first.len() > 100_000, "the trace is too short: {} bytes", first.len());
    assert!(
        first == second,
        "the traces differ from byte {:?} on",
        first.iter().zip(&second).position(|(a, b)| a != b)
    );
}

/// Asserts that the run exercised the selection of containers for customs controls, and that attempts to evade a
/// control were refused.
fn assert_selection_exercised(outcome: &Outcome) {
    let applied = [
        "add_rule",
        "place_hold",
        "lift_hold",
        "waive",
        "examine",
        "amend",
        "withdraw",
        "exit",
        "arrive",
        "close_visit",
    ];
    let refused = [("adjudicate", "CONTROL_OUTSTANDING"), ("lift_hold", "OWN_RULING")];
    for (call, response) in applied.map(|call| (call, "applied")).into_iter().chain(refused) {
        let responses = outcome.calls.get(call);
        assert!(
            responses.is_some_and(|all| all.contains_key(response)),
            "{call}: no {response} in {responses:?}"
        );
    }
}

/// The only seed that runs in every CI build.
#[tokio::test]
#[ignore = "slow: one-seed"]
async fn a_port_with_selection_and_faults_violates_no_invariant() {
    let simulator = Simulator::from_path(Path::new(PROGRAM), SEED_TIMEOUT);
    let outcome = simulator.run(3, None, None).await.unwrap();
    assert_eq!(outcome.violations, [""; 0]);
    assert_selection_exercised(&outcome);
    let count = |event: &str| outcome.events.get(event).copied().unwrap_or(0);
    for event in ["instruction Leave", "instruction VisitEnded", "release after a freeze"] {
        assert!(count(event) > 0, "no {event} in {:?}", outcome.events);
    }
    assert!(
        count("instruction watch") > count("instruction snapshot"),
        "no watch was resumed"
    );
}

#[tokio::test]
#[ignore = "slow: simulation"]
async fn a_port_with_image_analysts_violates_no_invariant() {
    let simulator = Simulator::from_path(Path::new(PROGRAM), SEED_TIMEOUT);
    let outcome = simulator.run(15, None, None).await.unwrap();
    assert_eq!(outcome.violations, [""; 0]);
    assert!(outcome.calls["submit_image_verdict"].contains_key("applied"));
}

#[tokio::test]
#[ignore = "slow: simulation"]
async fn first_seeds_violate_no_invariant() {
    let simulator = Simulator::from_path(Path::new(PROGRAM), SEED_TIMEOUT);
    let plan = Sweep {
        first: 1,
        seeds: Some(3),
        until_failure: true,
        // No time limit.
        at_most: None,
    };
    let mut digests = BTreeSet::new();
    let summary = sweep(&simulator, &plan, |outcome| {
        digests.insert(outcome.digest.clone());
        assert_eq!(outcome.violations, [""; 0], "seed {}", outcome.seed);
    });
    let summary = summary.await.unwrap();
    eprint!("{}", summary.table());
    assert!(summary.failed.is_empty());
    assert_eq!(digests.len(), 3, "each seed runs differently");
    // Guard against a vacuous pass.
    assert!(
        summary.seeds == 3 && summary.faults > 10 && summary.answered > 1000,
        "{summary:?}"
    );
}

#[tokio::test]
#[ignore = "slow: simulation"]
async fn regression_seeds_violate_no_invariant() {
    let simulator = Simulator::from_path(Path::new(PROGRAM), SEED_TIMEOUT);
    let seeds = REGRESSIONS
        .lines()
        .filter_map(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    let mut count = 0;
    for seed in seeds {
        let outcome = simulator.run(seed, None, None).await.unwrap();
        assert_eq!(outcome.violations, [""; 0], "seed {seed}");
        count += 1;
    }
    assert!(count > 0);
}
